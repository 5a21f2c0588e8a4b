"""Run Karpenter's loop of decide, evict and schedule without a clock, until nothing changes.

The waits of ``consolidateAfter`` are assumed to have passed.
"""

from collections.abc import Container, Hashable, Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.kube.node_pools.candidates import PriceList, RemovalPrecheck, instance_type
from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.node_pools.consolidation import Command, Consolidator
from gxsim.kube.node_pools.disruption import (
    FAILED_TRIAL,
    Blocker,
    KeepCause,
    NodeDecision,
    Scope,
    evacuate,
    pods_on,
    pods_to_move,
)
from gxsim.kube.node_pools.karpenter import harden
from gxsim.kube.node_pools.scale_up import PlannedNode, plan_scale_up, record_launch
from gxsim.kube.node_pools.trial import Trial
from gxsim.kube.scheduler import SchedulerProfile, place, trial_state
from gxsim.kube.state import ClusterState
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.model.k8s.node_pool import NodePool

TRIALS_PER_NODE = 2  # on average: one to remove it, and one that fails


def decide(
    state: ClusterState, pools: Sequence[NodePool], profile: SchedulerProfile, scope: Scope
) -> Iterator[NodeDecision]:
    """Yield what has become of each node of *pools* in *scope* once Karpenter has settled."""
    members = {node: pool for pool in pools for node in pool_members(state, pool) if node in scope.nodes}
    loop = _Loop(state, members, pools, profile, scope)
    loop.run()
    for node, pool in members.items():
        yield loop.explain(NodeDecision(node=node, pool=pool))


class _Loop:
    def __init__(
        self,
        state: ClusterState,
        members: dict[int, NodePool],
        pools: Sequence[NodePool],
        profile: SchedulerProfile,
        scope: Scope,
    ):
        self._initial, self._state, self._pools, self._profile = state, state, pools, profile
        self._prices, self._now_unix_s = PriceList(pools), scope.now_unix_s
        self._trials_left = TRIALS_PER_NODE * scope.max_trials
        self._first_look = Consolidator(state, members, profile, self._prices, scope.now_unix_s)
        self._blockers: dict[int, tuple[Blocker, ...]] = {}  # in the current state
        self._failed: set[int] = set()  # nodes that are tried again only when nothing else is left
        self._candidates = {}
        for node, pool in members.items():
            if self._first_look.is_eligible(node):
                self._candidates[node] = pool
        self._new_nodes: dict[int, PlannedNode] = {}  # by row
        self._replaced: dict[int, list[int]] = {}  # new node -> the initial nodes that it stands in for
        self._removed: list[int] = []  # the other initial nodes that are gone
        self._seen = {_summarise(state)}

    def run(self) -> None:
        """Carry out commands until none is left.

        Karpenter looks again at once, while the last command still uses up the budget. The nodes that it nominated are
        no candidates for 20 s, which also covers the look after that (StartCommand in disruption/queue.go).
        """
        command = self._find_any_command()
        while command:
            deleting = [self._candidates[node].name for node in command.nodes]
            first_new = len(self._state.nodes)
            self._carry_out(command)
            busy = command.nominated.union(range(first_new, len(self._state.nodes)))
            command = self._find_command(busy, deleting) or self._find_command(busy) or self._find_any_command()

    def _look(self, busy: Container[int] = (), deleting: Sequence[str] = ()) -> Consolidator:
        candidates = {node: pool for node, pool in self._candidates.items() if node not in busy}
        # Pods that could be evicted at first can be again, once their replacements are Ready.
        return Consolidator(
            self._state,
            candidates,
            self._profile,
            self._prices,
            self._now_unix_s,
            checks_evictions=False,
            deleting=deleting,
        )

    def _find_command(self, busy: Container[int] = (), deleting: Sequence[str] = ()) -> Command | None:
        look = self._look(busy, deleting)
        command = look.find_command(self._failed) if self._trials_left > 0 else look.delete_empty()
        self._trials_left -= look.trial_count
        failed = {node: blockers for node, blockers in look.blockers.items() if blockers[0].cause in FAILED_TRIAL}
        self._failed.update(failed)
        self._blockers |= failed
        return command

    def _find_any_command(self) -> Command | None:
        """Also try the nodes that the precheck or an earlier trial has ruled out, and note what keeps each."""
        command, look = self._find_command(), self._look()
        for node in look.single_order:
            if command is None and node not in self._blockers and look.trial_count < self._trials_left:
                command = look.try_single(node)
        self._trials_left -= look.trial_count
        self._blockers |= look.blockers
        return command

    def _carry_out(self, command: Command) -> None:
        """Launch the replacement, evict and schedule the pods, and launch nodes for those that are left Pending.

        kube-scheduler may place pods otherwise than Karpenter planned. A command that then saves nothing is undone.
        """
        planned = [command.replacement] if command.replacement else []
        trial = self._join(self._state, planned, command.nodes)
        state = trial.state
        pending = self._schedule(state, [trial.unbind(pod) for pod in pods_to_move(state, command.nodes)])
        for pod in pods_on(state, command.nodes):
            state.delete(pod, keep_claims=True)
        trial.hide(command.nodes)
        if pending := self._schedule(state, pending):
            further = plan_scale_up(state, pending, self._profile, pools=self._pools).nodes
            planned += further
            state = self._join(state, further).state
            pending = self._schedule(state, pending)
        for node in command.nodes:
            del self._candidates[node]
        grows = len(planned) > len(command.nodes) + len(self._removed)
        if pending or grows or _summarise(state) in self._seen:
            self._blockers |= dict.fromkeys(command.nodes, (Blocker(KeepCause.RELAUNCHED),))
            return
        self._state = state
        self._blockers = {node: kept for node, kept in self._blockers.items() if node not in self._candidates}
        if planned:
            self._failed.clear()
        self._seen.add(_summarise(state))
        self._record(command.nodes, dict(enumerate(planned, len(state.nodes) - len(planned))))

    def _join(self, state: ClusterState, nodes: Sequence[PlannedNode], leaving: Sequence[int] = ()) -> Trial:
        """Return a trial whose state has *nodes* as its last rows."""
        state = trial_state(state, with_history=False)
        for node in nodes:
            record_launch(state, node.pool, node.offering, 0.0)
        trial = Trial(state, (), (), self._profile, leaving)
        trial.state.records.get_or_create(PoolActivity).starting = []
        return trial

    def _schedule(self, state: ClusterState, pods: list[int]) -> list[int]:
        """Let kube-scheduler bind *pods*, and return those that stay Pending."""
        decisions = place(state, pods, profile=replace(self._profile, preemption=False)) if pods else []
        return [decision.pod for decision in decisions if not decision.scheduled]

    def _record(self, gone: Sequence[int], added: dict[int, PlannedNode]) -> None:
        """Note which initial nodes each of the *added* nodes stands in for. Each gets at least one."""
        initial = [origin for node in gone for origin in self._replaced.pop(node, [node])]
        while len(initial) < len(added):
            initial.append(self._removed.pop())
        if not added:
            self._removed += initial
        for position, (row, node) in enumerate(added.items()):
            self._replaced[row] = initial[position :: len(added)]
            self._new_nodes[row], self._candidates[row] = node, node.pool

    def explain(self, decision: NodeDecision) -> NodeDecision:
        """Complete the *decision* on an initial node."""
        node = decision.node
        for row, replaced in self._replaced.items():
            if node in replaced:
                merged = tuple(sorted(replaced)) if len(replaced) > 1 else ()
                return replace(decision, replacement=self._new_nodes[row].offering, merged=merged)
        if node in self._removed:
            return decision
        if not self._first_look.is_eligible(node):
            return replace(decision, blockers=self._first_look.blockers[node])
        if node not in self._blockers:
            return replace(decision, blockers=(Blocker(KeepCause.NOT_CHECKED),))
        is_left_over = self._state is not self._initial and self._could_go_first(node)
        blockers = self._find_preferences(node) or self._blockers[node]
        return replace(decision, blockers=blockers, is_left_over=is_left_over)

    def _could_go_first(self, node: int) -> bool:
        return self._first_look.may_fit([node]) and self._first_look.try_single(node) is not None

    def _find_preferences(self, node: int) -> tuple[Blocker, ...]:
        """Return a blocker for each pod of *node* with a preference, if the node would be deleted without them."""
        state, pods = self._state, pods_to_move(self._state, [node])
        choosy = [pod for pod in pods if any(harden(state.templates[state.pod_template[pod]]))]
        if not choosy or self._blockers[node][0].cause not in FAILED_TRIAL:
            return ()
        if not RemovalPrecheck(state).may_fit([node]) or evacuate(state, [node], pods, self._profile, ()).left:
            return ()
        # A pod that has moved keeps its name and owner, but has another row.
        rows = {(self._initial.pod_owner[pod], name): pod for pod, name in enumerate(self._initial.pod_names)}
        return tuple(Blocker(KeepCause.PREFERENCE, rows[state.pod_owner[pod], state.pod_names[pod]]) for pod in choosy)


def _summarise(state: ClusterState) -> Hashable:
    """Return a key that is equal for clusters with the same instance types and requests."""
    rows = np.flatnonzero(state.node_exists).tolist()
    return tuple(sorted((instance_type(state.nodes[row]), state.requested[row].tobytes()) for row in rows))
