"""Find the data and work that are lost when nodes are removed permanently."""

from collections.abc import Collection, Iterator
from weakref import WeakKeyDictionary

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart
from gxsim.analysis.base.runs.tables import RunTables
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.lost_files import predict_lost_files
from gxsim.analysis.failures.targets.severe_harm import SevereHarm, classify_severe_harm
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.placement.place import BATCH_KINDS
from gxsim.analysis.fit.placement.scale_down import describe_scale_down_blockers
from gxsim.analysis.fixes.edits.rollout_result import NodeRemoval, RolloutResult
from gxsim.analysis.fixes.edits.rollout_tables import DriftedNodeRow
from gxsim.analysis.inputs.case import with_settled_hpas
from gxsim.analysis.questions.drain.blockers import (
    BEGIN_S,
    OUT_OF_MEMORY,
    Obstacle,
    build_lost_file_obstacle,
    find_blocked_evictions,
    find_lost_file_obstacles,
    find_pod_obstacles,
    find_quorum_losses,
    find_side_effects,
    observe_drain_run,
)
from gxsim.analysis.questions.drain.drain_run import find_drain_blockers
from gxsim.analysis.questions.drain.evictions import build_eviction_table
from gxsim.kube.kubelet.node_local_data import required_paths
from gxsim.kube.node_pools.disruption import pods_to_move
from gxsim.kube.state import NO_OWNER, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.ownership import describe_unsimulated_owner
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.results.pod_reasons import volume_blocker
from gxsim.simulation.upgrade import TIMEOUT_S, NodeUpgrade
from gxsim.util.rng import Streams
from gxsim.util.units import listed
lazy from gxsim.analysis.questions.drain.drain import find_drain_obstacles
lazy from gxsim.analysis.questions.drain.impacts import find_obstacle_impact, obstacle_verdict
lazy from gxsim.analysis.questions.drain.outages import is_unreplicated_database

MAX_SIMULATED_DRAINS = 10  # per change
PROMPT_DRAIN_S = TIMEOUT_S / 3  # assumed: in no other order of the nodes would such a drain time out
_VERDICTS: WeakKeyDictionary[NodeRemoval, dict[Obstacle, Verdict]] = WeakKeyDictionary()  # each may take a simulation


def judge_removal(removal: NodeRemoval) -> dict[Obstacle, Verdict]:
    """Return everything that blocks the drains of *removal* or is lost with its nodes, with its verdict, worst first.

    Only if something went wrong in its run does ``drain`` simulate the drains again, for its explanations and fixes.
    Beyond ``MAX_SIMULATED_DRAINS`` nodes, only what blocks the drains is looked for.
    """
    if removal not in _VERDICTS:
        _VERDICTS[removal] = _judge_obstacles(removal)
    return _VERDICTS[removal]


def list_drain_obstacles(change: RolloutResult) -> list[Obstacle]:
    """Return everything that blocks the drains of the nodes that *change* removes, or is lost with them."""
    return [obstacle for removal in change.removals for obstacle in judge_removal(removal)]


def list_drifted_nodes(change: RolloutResult) -> list[DriftedNodeRow]:
    """Return the rows of ``DRIFTED_NODES`` for *change*, with what each replaced node loses."""
    rows = []
    for drift in change.drifts:
        for row in drift.nodes:
            losses = _describe_drift_losses(drift.state, row.node) if row.replaced else ()
            rows.append(structs.replace(row, loses="; ".join(losses)))
    return rows


def _judge_obstacles(removal: NodeRemoval) -> dict[Obstacle, Verdict]:
    start, state, names = removal.start, removal.start.state, removal.names
    lost = [*_find_lost_data(state, names), *_find_failing_jobs(start, names)]
    verdicts = {obstacle: max(obstacle_verdict(state, obstacle), Verdict.WARNING) for obstacle in lost}
    if len(names) > MAX_SIMULATED_DRAINS:
        verdicts |= {obstacle: obstacle_verdict(state, obstacle) for obstacle in _find_blockers(removal)}
    elif not _is_uneventful(removal):
        for obstacle in find_drain_obstacles(start.case, names):
            verdicts[obstacle] = obstacle_verdict(state, obstacle)
    verdicts |= dict.fromkeys(_find_lost_databases(state, names), Verdict.DATA_LOSS)
    verdicts |= {obstacle: Verdict.DATA_LOSS for obstacle in verdicts if _is_severe_loss(state, obstacle)}
    ranked = sorted(verdicts.items(), key=lambda entry: -entry[1])
    return {obstacle: verdict for obstacle, verdict in ranked if verdict > Verdict.OK}


def _find_blockers(removal: NodeRemoval) -> list[Obstacle]:
    """Return what blocks the drains. That takes one more run, and only if some drain was not prompt."""
    if all(map(_is_prompt, removal.turns)):
        return []
    return find_drain_blockers(removal.start, [turn.node for turn in removal.turns]) or []


def _is_uneventful(removal: NodeRemoval) -> bool:
    """Return True if every drain was prompt, every evicted pod was replaced, and nothing else came to harm."""
    start, state, order = removal.start, removal.start.state, [turn.node for turn in removal.turns]
    if len(order) < len(removal.names) or not all(map(_is_prompt, removal.turns)):
        return False
    if start.case.model.populations or with_settled_hpas(start.case) is not start.case:
        return False  # the run had today's pods and no requests, whereas ``drain`` lets HPAs follow the load
    tables = RunTables(start.case, removal.timeline)
    run = CompletedRun(
        spec=RunSpec(faults=(), horizon_s=removal.timeline.horizon_s),
        state=removal.timeline.state,
        timeline=removal.timeline,
        tables={name: tables[name] for name in ("pods", "services")},
        streams=Streams(start.seed),
    )
    pods = build_eviction_table(run, BEGIN_S)
    if any(pod.until for pod in pods.records()):
        return False
    observed = observe_drain_run(start, run, tables.health, pods_on_nodes(state, order))
    obstacles = [*find_lost_file_obstacles(observed), *find_quorum_losses(state, order, run, tables.health)]
    obstacles += find_side_effects(start, order, run, pods)
    obstacles += find_blocked_evictions(state, order, run, start.case)
    for pod in _find_displaced_pods(state, removal.names):
        obstacles += find_pod_obstacles(state, pod, order, None)
    return all(obstacle_verdict(state, obstacle) is Verdict.OK for obstacle in obstacles)


def _is_prompt(turn: NodeUpgrade) -> bool:
    return turn.drained_s is not None and turn.drained_s - turn.starts_s < PROMPT_DRAIN_S


def describe_data_loss(state: ClusterState, names: Collection[str]) -> Iterator[tuple[str, str]]:
    """Yield a node name and a description for each loss of data or work on the nodes *names*, without simulating."""
    return (
        (obstacle.node, describe_obstacle(obstacle.node, obstacle.pod, obstacle.why))
        for obstacle in _find_lost_data(state, names)
    )


def find_severe_loss(state: ClusterState, names: Collection[str]) -> SevereHarm | None:
    """Return LOST_DATA if a datastore or a PV loses its data with the nodes *names*, without simulating."""
    is_severe = any(_is_severe_loss(state, obstacle) for obstacle in _find_lost_data(state, names))
    return SevereHarm.LOST_DATA if is_severe else None


def _is_severe_loss(state: ClusterState, obstacle: Obstacle) -> bool:
    return classify_severe_harm(state, find_obstacle_impact(state, obstacle)) is SevereHarm.LOST_DATA


def describe_obstacle(node: str, pod: str, why: Reason | str) -> str:
    """Describe in one sentence an obstacle that does not block the drain of *node*."""
    return f"{pod} is on {node}: {why}" if pod else str(why)


def describe_drain_side_effect(obstacle: Obstacle) -> str:
    """Describe an *obstacle* that does not block the drain in one sentence."""
    if obstacle.cause == OUT_OF_MEMORY:
        return f"after the drain, {obstacle.why}"
    return describe_obstacle(obstacle.node, obstacle.pod, obstacle.why)


def _describe_drift_losses(state: ClusterState, name: str) -> Iterator[str]:
    """Describe the local data, bare pods and running Jobs that are lost with the node *name*."""
    node = state.node_index[name]
    yield from (loss for _, loss in describe_data_loss(state, [name]))
    for pod in (pod for pod in pods_to_move(state, [node]) if pod_workload_kind(state, pod) == "Pod"):
        owner = describe_unsimulated_owner(state, pod)
        fate = f"may not be recreated by {owner}" if owner else "has no controller and is not recreated"
        yield f"{state.pod_key(pod)} {fate}"
    jobs = sorted(find_running_jobs(state, [name]).get(name, ()))
    yield from (f"a pod of {job} loses its work unless it finishes first" for job in jobs)


def _find_lost_data(state: ClusterState, names: Collection[str]) -> Iterator[Obstacle]:
    """Yield the hostPath data, emptyDir data, one-off pods and unused local PVs on the nodes *names*."""
    for pod in _find_displaced_pods(state, names):
        obstacles = find_pod_obstacles(state, pod, (), None)
        yield from (obstacle for obstacle in obstacles if obstacle.cause == "one-off pod")
        if state.pod_owner[pod] != NO_OWNER:
            yield from (build_lost_file_obstacle(state, files) for files in predict_lost_files(state, pod))
    used = {pvc for pod in np.flatnonzero(state.pod_active).tolist() for pvc in state.template_of(pod).claim_keys}
    for pvc in state.storage.claims.values():  # a PVC that is in use is reported through its Pending pod
        if pvc.key not in used and (volume := state.storage.volumes.get(pvc.volume)):
            nodes = [state.nodes[node].name for node in disk_nodes(state, volume)]
            if nodes and all(name in names for name in nodes):
                why = Reason(ReasonCode.UNUSED_VOLUME_ON_NODE, pvc.key, {"nodes": nodes})
                yield Obstacle(nodes[0], "", "volume", why, "move the data first")


def _find_lost_databases(state: ClusterState, names: Collection[str]) -> Iterator[Obstacle]:
    """Yield the unreplicated databases whose local PV is deleted with the nodes *names*."""
    nodes = [state.node_index[name] for name in names]
    for pod in _find_displaced_pods(state, names):
        blocker = volume_blocker(state, pod, nodes)
        if blocker and blocker.code is ReasonCode.LOCAL_VOLUME and is_unreplicated_database(state, pod):
            node, why = state.nodes[state.pod_node[pod]].name, Reason(ReasonCode.VOLUME_LOST_WITH_NODE)
            yield Obstacle(node, state.pod_key(pod), "volume", why, "move the data first")


def _find_failing_jobs(start: SimulationStart, names: Collection[str]) -> Iterator[Obstacle]:
    """Yield the Jobs that fail when the nodes *names* are drained, assuming that no Job finishes first."""
    if nodes := sorted(find_running_jobs(start.state, names))[:MAX_SIMULATED_DRAINS]:
        for obstacle in find_drain_obstacles(start.with_endless_jobs().case, nodes):
            if obstacle.cause == Cause.FAILED_JOB:
                yield obstacle


def find_running_jobs(state: ClusterState, names: Collection[str]) -> dict[str, set[str]]:
    """Return the Jobs and CronJobs that have a pod on one of the nodes *names*, by node name."""
    jobs = dict[str, set[str]]()
    for pod in _find_displaced_pods(state, names):
        if pod_workload_kind(state, pod) in BATCH_KINDS:
            jobs.setdefault(state.nodes[state.pod_node[pod]].name, set()).add(pod_workload_key(state, pod))
    return jobs


def describe_removal_caveats(state: ClusterState, names: Collection[str]) -> Iterator[str]:
    """Yield caveats on removing the nodes *names*: interrupted Jobs, required hostPaths and scale-down blockers."""
    if jobs := sorted({job for node_jobs in find_running_jobs(state, names).values() for job in node_jobs}):
        yield f"running pods of {listed(jobs, 2)} lose their work unless they finish first"
    paths_by_workload = {
        pod_workload_key(state, pod): paths
        for pod in _find_displaced_pods(state, names)
        if (paths := required_paths(state, pod))
    }
    if paths_by_workload:
        paths = sorted({path for workload_paths in paths_by_workload.values() for path in workload_paths})
        yield f"only if the other nodes have {listed(paths, 2)} for {listed(sorted(paths_by_workload), 2)}"
    if kept := [
        f"{name} ({why})"
        for name in sorted(names)
        if (why := describe_scale_down_blockers(state, state.node_index[name]))
    ]:
        yield f"a node autoscaler would keep {listed(kept, 2)}"


def _find_displaced_pods(state: ClusterState, names: Collection[str]) -> list[int]:
    """Return the indices of the pods on the nodes *names*, except DaemonSet and static pods."""
    pods = pods_on_nodes(state, (state.node_index[name] for name in names))
    return [pod for pod in pods if not belongs_to_node(state, pod)]
