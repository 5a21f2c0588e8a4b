"""Simulate how Karpenter replaces drifted nodes: it starts their replacements, and then drains and deletes them.

It waits for nodes, not for pods, so a single replica is down while it restarts. Sources: drift.go and queue.go in
karpenter pkg/controllers/disruption.
"""

import math
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.node_pools.consolidation import forbids_disruption
from gxsim.kube.node_pools.disruption import Blocker, KeepCause, pods_to_move
from gxsim.kube.node_pools.drift import DriftedNode, drift_budget, find_drift_blockers
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.simulation.upgrade import POLL_INTERVAL_S, REMOVED, NodeUpgrade, Process, RollingUpgrade

DISRUPTION_POLL_S = 10.0  # pollingPeriod in karpenter pkg/controllers/disruption/controller.go


@dataclass(slots=True, kw_only=True)
class DriftReplacement(RollingUpgrade):
    """Replaces the nodes of *drifts*, which are keyed by node row, within the budgets of their pools.

    ``blockers`` holds why each remaining node stays, once nothing has progressed for ``timeout_s``.
    """

    drifts: Mapping[int, DriftedNode]
    profile: SchedulerProfile
    blockers: dict[int, tuple[Blocker, ...]] = field(default_factory=dict)
    _active: set[int] = field(default_factory=set)

    def _execute(self, at_s: float) -> Process:
        env, state = self.run.env, self.run.state
        yield env.timeout(at_s)
        waiting = sorted(self.drifts, key=lambda node: (bool(pods_to_move(state, [node])), state.nodes[node].name))
        budgets = {drift.pool.name: drift_budget(state, drift.pool) for drift in self.drifts.values()}
        seen, progress_s = None, self._now
        while self._active or (waiting and self._now < progress_s + self.timeout_s):
            situation = len(state.touched), state.node_revision, len(waiting), len(self._active)
            if situation != seen and (node := self._choose(waiting, budgets)) is not None:
                waiting.remove(node)
                self._active.add(node)
                env.process(self._replace_node(node))
            seen, progress_s = situation, self._now if self._active else progress_s
            yield env.timeout(DISRUPTION_POLL_S)
        self.over_s = self._now

    def _choose(self, waiting: list[int], budgets: Mapping[str, float]) -> int | None:
        """Return the first of the *waiting* nodes that can be replaced now, and record what blocks those before it."""
        busy = Counter(self.drifts[node].pool.name for node in self._active)
        for node in waiting:
            drift = self.drifts[node]
            if drift.is_forceful:
                return node
            if busy[drift.pool.name] < max(budgets[drift.pool.name], 1):
                self.blockers[node] = (
                    *find_drift_blockers(self.run.state, node, drift.pool, self.profile, self._active),
                )
                if not self.blockers[node]:
                    return node
        return None

    def _replace_node(self, node: int) -> Process:
        """Cordon *node*, wait for the nodes that its pods need, and drain and delete it (SimPy process)."""
        drift, turn = self.drifts[node], NodeUpgrade(node, self._now)
        activity = self.run.state.records.get_or_create(PoolActivity)
        self.turns.append(turn)
        if not drift.is_forceful:
            activity.draining.add(node)  # The pool controller then launches nodes for its pods.
        self._apply_node_fault("node-cordon", [node])
        if not drift.is_forceful and drift.pool.autoscaler:
            yield self.run.env.timeout(drift.pool.autoscaler.batch_idle_s + POLL_INTERVAL_S)
            yield from self._wait(lambda: activity.plan_s == math.inf)
            launches = {launch.node.name for launch in activity.starting}
            yield from self._wait(lambda: launches.isdisjoint(launch.node.name for launch in activity.starting))
        turn.cordoned_s = self._now
        if (yield from self._evict(turn)):
            turn.drained_s = self._now
            yield from self._wait(lambda: self._is_detached(node))
            self._apply_node_fault("node-delete", [node])
            turn.outcome, turn.ends_s = REMOVED, self._now
        activity.draining.discard(node)
        self._active.remove(node)

    def _evict(self, turn: NodeUpgrade) -> Process:
        """Evict the pods of the turn's node, and return False if some stay (SimPy process).

        Pods that a PDB or ``do-not-disrupt`` protects are deleted once the pool's ``terminationGracePeriod`` ends.
        """
        run, node, state = self.run, turn.node, self.run.state
        settings = self.drifts[node].pool.disruption
        grace_s = settings.termination_grace_period_s if settings else None
        turn.pods = tuple(pods_to_move(state, [node]))
        run.components.evictions.drain(state, node, self._now)
        drain = run.components.evictions.drains[node]
        for pod in (pod for pod in turn.pods if forbids_disruption(state, pod)):
            drain.next_try_s.pop(pod, None)
        run.settle()
        yield run.env.timeout(POLL_INTERVAL_S)
        yield from self._wait(lambda: not state.pod_exists[list(turn.pods)].any(), grace_s)
        run.components.evictions.stop_drain(node)
        left = [pod for pod in turn.pods if state.pod_active[pod]]
        if left and grace_s is None:
            causes = (KeepCause.DO_NOT_DISRUPT if forbids_disruption(state, pod) else KeepCause.PDB for pod in left)
            self.blockers[node] = tuple(map(Blocker, causes, left, strict=True))
            return False
        for pod in left:
            delete_pod(state, pod, self._now)
        run.settle()
        yield from self._wait(lambda: not state.pod_exists[list(turn.pods)].any())
        return True


@dataclass(slots=True, kw_only=True)
class ExpiryReplacement(DriftReplacement):
    """Drains each node when it expires, at the intervals at which the nodes were created (*created_s*, by row).

    Source: "Automated Forceful Methods" in Karpenter's documentation of disruption. An interval is cut to
    ``timeout_s``, by when the cluster has settled.
    """

    created_s: Mapping[int, float]

    def _execute(self, at_s: float) -> Process:
        env, drains, previous_s = self.run.env, [], min(self.created_s.values())
        yield env.timeout(at_s)
        for node in sorted(self.drifts, key=self.created_s.__getitem__):
            yield env.timeout(min(self.created_s[node] - previous_s, self.timeout_s))
            previous_s = self.created_s[node]
            self._active.add(node)
            drains.append(env.process(self._replace_node(node)))
        yield env.all_of(drains)
        self.over_s = self._now
