"""Simulate one rolling upgrade: order the nodes, upgrade them, and find the obstacles.

The next drain starts as soon as a node is Ready and uncordoned, so only a PDB protects a datastore. Pods that block a
drain are deleted after the timeout, because skipping the node would hide the effect of its reboot on quorum. A surge
works as on GKE and EKS: the new node joins first, then the old one is deleted with its local volumes. AKS reimages the
old node instead, which loses the same data. Node pools and zones are not upgraded separately, but the nodes of a
managed pool are drained with their provider's timeout.
"""

import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from msgspec import Struct, structs

from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, create_simulation
from gxsim.analysis.base.runs.tables import RunTables
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.fixes.remediation.drain_remedies import pdb_remedy
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.questions.drain.blockers import (
    BEGIN_S,
    RESOLVED_BY_UNCORDON,
    Obstacle,
    build_terminating_obstacle,
    explain_blocked_eviction,
    find_lost_file_obstacles,
    find_pod_obstacles,
    find_side_effects,
    find_unrecovered_pods,
    observe_drain_run,
    with_scheduling_fixes,
)
from gxsim.analysis.questions.drain.evictions import NOT_ON_UNCORDON, EvictionRow, index_pod_outcomes
from gxsim.kube.controllers.disruption.eviction import NodeDrain
from gxsim.kube.datastores.seals import is_sealed
from gxsim.kube.node_pools.upgrades import DrainPolicy
from gxsim.kube.state import ClusterState, Event, pod_top_owner, pod_top_owners
from gxsim.loader.case import Case
from gxsim.loader.nodes.cloned_nodes import with_cloned_nodes
from gxsim.model.base.table import Table
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.node import Node
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.raft.members import member_nodes
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.causes import UNSEAL
from gxsim.simulation.results.pods import PodFateRow
from gxsim.simulation.upgrade import REPLACED, NodeUpgrade, RollingUpgrade
from gxsim.util.grouping import group_by
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams


class UpgradeMethod(Struct, frozen=True, kw_only=True):
    """The settings of a rolling node upgrade. If *only* names nodes, the others are not upgraded.

    *surge* workers are replaced at a time, or 0 to reboot in place. A node takes *away_s* to reboot or join, which may
    be the default (*is_away_assumed*). A drain may take *timeout_s*, unless its node is among the *policies* of managed
    nodes, by name. For *routine_jobs_until_s*, see ``Setup``.
    """

    away_s: float
    timeout_s: float
    is_away_assumed: bool = False
    only: frozenset[str] = frozenset()
    surge: int = 0
    policies: Mapping[str, DrainPolicy] = {}
    routine_jobs_until_s: float = math.inf


class UpgradeOrder(Struct, frozen=True, kw_only=True):
    """The order of an upgrade, as node indices.

    ``batches`` are upgraded one after another, and ``skipped`` nodes are not Ready. ``replacements`` maps each replaced
    worker to its surge node. ``start`` contains these surge nodes, which have not joined yet.
    """

    start: SimulationStart
    batches: tuple[tuple[int, ...], ...]
    control_plane_nodes: tuple[int, ...]
    skipped: tuple[int, ...]
    replacements: Mapping[int, int]


def plan_upgrade_order(start: SimulationStart, surge: int, only: Collection[str] = ()) -> UpgradeOrder:
    """Order the nodes for an upgrade: control-plane nodes one at a time, then workers, each group by name.

    If *only* names some nodes, the others are left alone.

    Workers are replaced *surge* at a time, or rebooted one at a time if *surge* is 0. kubeadm
    (kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade) and K3s (docs.k3s.io/upgrades/automated) also
    upgrade the control plane first. A surge upgrades as many nodes at a time as it adds, in an undefined order
    (UpgradeSettings in the GKE API, with maxUnavailable 0).
    """
    state = start.state
    rows = sorted(range(len(state.nodes)), key=lambda node: state.nodes[node].name)
    if only:
        rows = [node for node in rows if state.nodes[node].name in only]
    ready = [node for node in rows if state.nodes[node].ready]
    control_plane = [node for node in ready if node in start.roles.nodes]
    # Nodes that are consensus group members reboot in place: their replacements would count as extra members.
    members = (
        {node for group in start.case.model.consensus_groups for node in member_nodes(state, group)} if surge else ()
    )
    in_place = [
        *control_plane,
        *(node for node in ready if node not in control_plane and (not surge or node in members)),
    ]
    replaced = [node for node in ready if node not in in_place]
    surges = (tuple(replaced[first : first + surge]) for first in range(0, len(replaced), surge or 1))
    return UpgradeOrder(
        start=with_replacements(start, [state.nodes[node] for node in replaced]) if replaced else start,
        batches=(*((node,) for node in in_place), *surges),
        control_plane_nodes=tuple(control_plane),
        skipped=tuple(node for node in rows if not state.nodes[node].ready),
        replacements={node: len(state.nodes) + number for number, node in enumerate(replaced)},
    )


def with_replacements(start: SimulationStart, nodes: Sequence[Node]) -> SimulationStart:
    """Return *start* with a clone of each of *nodes* appended. The clones have not joined the cluster yet."""
    larger = with_cloned_nodes(start.case.cluster, nodes)
    return SimulationStart(
        replace(start.case, cluster=larger), absent=range(len(larger.nodes) - len(nodes), len(larger.nodes))
    )


FORCED = "forced"  # the cause of an obstacle
SETTLE_S = 1800.0  # simulated after the last node; an outage that remains by then is permanent
MAX_SCHEDULER_BACKOFF_S = 10.0  # a pod that is Pending for less than this is not reported
LOST_VOLUME = Reason(ReasonCode.VOLUME_LOST_WITH_NODE)
KEEP_VOLUME = "move the data first, or reboot in place without --surge"
SPEED_UP = "let the PDB allow more evictions at a time, or make the pods start faster"


class UpgradeRun(Struct, frozen=True, kw_only=True):
    """One simulated upgrade, with the pods that blocked its drains."""

    turns: list[NodeUpgrade]
    policy_for: Callable[[int], DrainPolicy]
    run: CompletedRun
    health: Health
    obstacles: list[Obstacle]

    def observe(self, start: SimulationStart) -> ObservedRun:
        """Pair the run, which began at *start*, with its baseline."""
        return observe_drain_run(start, self.run, self.health, (pod for turn in self.turns for pod in turn.pods))


def rerun_upgrade(method: UpgradeMethod, start: SimulationStart) -> CompletedRun:
    """Simulate the upgrade from another initial state."""
    order = plan_upgrade_order(start, method.surge, method.only)
    return simulate_upgrade(order.start, order=order, method=method, subject="drains in another order").run


def simulate_upgrade(
    start: SimulationStart,
    *,
    order: UpgradeOrder,
    method: UpgradeMethod,
    subject: str = "drains",
    progress: Callable[[float], None] = lambda fraction: None,
    with_details: bool = False,
) -> UpgradeRun:
    """Simulate the whole upgrade once. *subject* names the run in the progress display.

    With *with_details*, also record the blocking pods and build the ``pods`` and ``services`` tables.
    """
    state, streams, obstacles = start.state.copy(), Streams(start.seed), list[Obstacle]()
    engine = create_simulation(start, state, streams, (), routine_jobs_until_s=method.routine_jobs_until_s)
    away_s, timeout_s, policies = method.away_s, method.timeout_s, method.policies
    operator = RollingUpgrade(
        run=engine, batches=order.batches, replacements=order.replacements, away_s=away_s, timeout_s=timeout_s
    )
    operator.policies = {row: policies[node.name] for row, node in enumerate(state.nodes) if node.name in policies}

    def record_blockers(drain: NodeDrain, batch: Sequence[int]) -> None:
        forces = operator.policy_for(drain.node).forces
        for obstacle in _find_blockers(state, drain, batch, start.case):
            obstacles.append(structs.replace(obstacle, blocks=False, cause=FORCED) if forces else obstacle)

    if with_details:
        operator.on_blocked = record_blockers
    count = max(1, sum(map(len, order.batches)))

    def is_over(now: float) -> bool:
        progress(len(operator.turns) / count)
        return operator.over_s is not None and now >= operator.over_s + SETTLE_S

    operator.begin(BEGIN_S)
    with step(SIMULATE, subject, lambda: len(operator.turns) / count):
        timeline = engine.run(math.inf, is_over=is_over)
    engine.close()
    tables = RunTables(start.case, timeline)
    run = CompletedRun(
        spec=RunSpec(faults=(), horizon_s=timeline.horizon_s, routine_jobs_until_s=method.routine_jobs_until_s),
        state=state,
        timeline=timeline,
        tables={name: tables[name] for name in ("pods", "services") if with_details},
        streams=streams,
    )
    return UpgradeRun(
        turns=operator.turns, policy_for=operator.policy_for, run=run, health=tables.health, obstacles=obstacles
    )


def _find_blockers(state: ClusterState, drain: NodeDrain, batch: Sequence[int], case: Case) -> Iterator[Obstacle]:
    """Yield an obstacle for each pod that *drain* is still waiting for when it times out."""
    rejections = sorted(
        (event for event in state.events if event.reason == "EvictionRefused"),
        key=lambda event: event.last_s or event.time_s,
    )
    messages, node = {event.name: event.message for event in rejections}, state.nodes[drain.node].name
    pods = (state.pod_active & (state.pod_node == drain.node)).nonzero()[0].tolist()
    for pod in (pod for pod in pods if pod in drain.next_try_s or state.pod_key(pod) in drain.failed):
        key = state.pod_key(pod)
        remedy: Proposal | str = pdb_remedy(state, pod, batch, case)
        why = explain_blocked_eviction(state, pod, messages.get(key, ""))
        if any(is_sealed(state, row) for row in _list_unready_siblings(state, pod)):
            why, remedy = why.also(Reason(ReasonCode.SEALED)), UNSEAL
        elif _awaits_starting_pods(state, pod):
            remedy = SPEED_UP
        yield Obstacle(node, key, "budget", why, remedy, blocks=True)
    yield from (build_terminating_obstacle(state, pod) for pod in drain.evicted)


def _list_unready_siblings(state: ClusterState, pod: int) -> list[int]:
    is_sibling = state.pod_active & (pod_top_owners(state) == pod_top_owner(state, pod))
    return (is_sibling & ~state.pod_ready).nonzero()[0].tolist()


def _awaits_starting_pods(state: ClusterState, pod: int) -> bool:
    """Return True if the workload of *pod* lacks only replacement pods that run, and have yet to become Ready."""
    unready = _list_unready_siblings(state, pod)
    return bool(unready) and all(
        state.pod_created_s[row] >= BEGIN_S
        and state.pod_running[row]
        and not state.pod_restarts[row]
        and not state.template_of(row).why_never_ready
        for row in unready
    )


def collect_obstacles(
    order: UpgradeOrder, simulated: UpgradeRun, observed: ObservedRun, pods: Table[EvictionRow]
) -> list[Obstacle]:
    """Collect all obstacles of a *simulated* upgrade, without duplicates. *pods* is its eviction table."""
    start, run = order.start, simulated.run
    nodes = [turn.node for turn in simulated.turns]
    if not nodes:
        return []
    drain_obstacles = [*simulated.obstacles, *_find_eviction_obstacles(order, simulated, pods)]
    pods_with_lost_volume = {obstacle.pod for obstacle in drain_obstacles if obstacle.why == LOST_VOLUME}
    unrecovered = find_unrecovered_pods(pods, run, start.case.profile)
    obstacles = [
        *drain_obstacles,
        *find_lost_file_obstacles(observed),
        *(obstacle for obstacle in unrecovered if obstacle.pod not in pods_with_lost_volume),
        *find_side_effects(start, nodes, run, pods),
    ]
    return with_scheduling_fixes(list(dict.fromkeys(obstacles)), start, order.batches, run.state)


def _find_eviction_obstacles(
    order: UpgradeOrder, simulated: UpgradeRun, pods: Table[EvictionRow]
) -> Iterator[Obstacle]:
    """Yield the obstacles of each pod on each drained node.

    Pods that stay down after their node returns are left to ``find_unrecovered_pods``.
    """
    state, batches = simulated.run.state, {node: batch for batch in order.batches for node in batch}
    outcomes = {(fate.node, fate.pod_key): fate for fate in index_pod_outcomes(simulated.run, BEGIN_S).values()}
    unrecovered = {(row.node, row.pod) for row in pods.records() if row.until == NOT_ON_UNCORDON}
    failed = (event for event in simulated.run.timeline.events if event.reason == "FailedScheduling")
    scheduling_failures = group_by(failed, lambda event: event.name)
    for turn in simulated.turns:
        for pod in turn.pods:
            key = state.nodes[turn.node].name, state.pod_key(pod)
            error = _find_fit_error(outcomes[key], scheduling_failures) if key in outcomes else None
            for obstacle in find_pod_obstacles(state, pod, batches[turn.node], error):
                if obstacle.cause == "volume" and turn.outcome == REPLACED:
                    yield structs.replace(obstacle, why=LOST_VOLUME, remedy=KEEP_VOLUME)
                elif not (obstacle.cause in RESOLVED_BY_UNCORDON and key in unrecovered):
                    yield obstacle


def _find_fit_error(outcome: PodFateRow, scheduling_failures: Mapping[str, Sequence[Event]]) -> FitError | None:
    """Return the scheduler's error for a pod's replacement, or None if the replacement was scheduled promptly.

    *outcome* is the pod's row in the ``pods`` table. *scheduling_failures* holds the FailedScheduling events by pod
    key.
    """
    bound_s = math.inf if outcome.bound_s is None else outcome.bound_s
    if outcome.created_s is None or bound_s - outcome.created_s < MAX_SCHEDULER_BACKOFF_S:
        return None
    events = scheduling_failures.get(outcome.successor_key, ())
    return next((event.fit_error for event in events if (event.last_s or event.time_s) >= outcome.created_s), None)
