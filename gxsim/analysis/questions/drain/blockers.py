"""Find the pods that block a drain or are harmed by it, each with its cause and fix."""

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.runner import CompletedRun, SimulationStart, simulate_failures
from gxsim.analysis.base.state.pdb_eviction import explain_pdb
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.lost_files import LostFiles, find_lost_files
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.out_of_memory import find_memory_kills
from gxsim.analysis.failures.outage.quorum_loss import lost_quorums_table
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node, rescheduling_blocker
from gxsim.analysis.fit.placement.new_node import is_fargate_pod
from gxsim.analysis.fit.placement.unschedulable import (
    explain_denial,
    explain_new_node,
    why_no_node_fits,
)
from gxsim.analysis.fixes.remediation.causes import Unschedulable, find_fit_error
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_fix
from gxsim.analysis.fixes.remediation.recovery_actions import taint_command
from gxsim.analysis.fixes.remediation.safety import check_edit, check_ephemeral_data
from gxsim.analysis.fixes.remediation.unblock import Unblocker, can_use_new_node
from gxsim.analysis.questions.drain.evictions import (
    NEW_NODE,
    NOT_ON_UNCORDON,
    UNCORDON,
    EvictionRow,
    find_evicted_pods,
    index_pod_outcomes,
)
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.datastores.seals import is_sealed
from gxsim.kube.kubelet.node_local_data import (
    IN_CONTAINER,
    required_paths,
)
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.scheduler.plugins.node_unschedulable import CORDON
from gxsim.kube.state import ClusterState, pod_top_owners, pod_workload_key, pod_workload_kind
from gxsim.kube.state.operators import returns_with_node
from gxsim.kube.state.ownership import describe_unsimulated_owner, pod_workload
from gxsim.kube.state.selection import pods_on_nodes, service_pod_mask
from gxsim.loader.case import Case
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.fit_error import FitError
from gxsim.simulation.dependencies.graph import CONTROL_PLANE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.quorum_stores import count_required, find_quorum_stores, member_count
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.simulation.reasons.causes import ADMISSION_CAUSES, UNSEAL
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import PODS, PodFateRow
from gxsim.simulation.results.services import SERVICES
from gxsim.util.kernels.intervals import at
lazy from gxsim.analysis.fixes.remediation.drain_remedies import pdb_remedy

# Simulation time at which a drain starts. Time 0 holds the initial state; a plan's times count from here.
BEGIN_S = 1.0
LOCAL_DATA, HOST_PATH = "emptyDir", "hostPath"
NO_CAPACITY = "nothing fits"
LOST_VOTER = "lost voter"
LOST_MAJORITY = "majority"
LOST_WEBHOOK = "webhook"
NODE_DOWN = "node down"
NO_API_SERVER = "no API server"
PREEMPTED = "preempted"
OUT_OF_MEMORY = "out of memory"
TOLERATES_CORDON = "tolerates cordon"
NARROW_TOLERATIONS = f"narrow its tolerations, so that none matches {CORDON.key}"


class Obstacle(Row, frozen=True):
    """Pods that block the drain or are harmed by it, with fixes."""

    node: Annotated[str, "Name of the node", "Node"]
    pod: Annotated[str, "Namespace and name of the pod; empty: no pod is the cause"]
    cause: Annotated[str, "Category of the cause", "Cause"]
    why: Annotated[Reason | str, "The cause in a sentence", "Why"]
    remedy: Annotated[Proposal | str, "How to fix it; empty if the cause does not determine that", "Fix"]
    blocks: Annotated[bool, "Whether it blocks the drain"] = False


OBSTACLES = TableSchema.of(Obstacle, "obstacles", given_by=("gxsim drain", "gxsim drain --all"))
RESOLVED_BY_UNCORDON = (NO_CAPACITY, "volume", "volume zone")  # causes that end when the node is uncordoned
UNCORDON_DOES_NOT_HELP = "resolve the cause first; uncordoning {node} does not help"
SPREAD_MEMBERS = "spread at least three members across nodes"
PINNED_BY_OPERATOR = "none: its operator pins it to this node"
WAITS_FOR_PDB = "none: it is evicted as soon as the PDB allows it"
REMEDIES = {  # for a node that returns after maintenance
    NEW_NODE: "none: it starts on a new node",
    HOST_PATH: "copy the data first, unless the nodes share it",
    LOCAL_DATA: "back up the data first, unless it is replicated",
    Cause.UNSIMULATED_OWNER: "check whether its owner recreates it",
    "bare pod": "run it under a controller, or recreate it afterwards",
    Cause.FAILED_JOB: "wait for the Job to finish, or recreate it afterwards",
    "one-off pod": "wait for the pod to finish",
    OUT_OF_MEMORY: "raise memory requests to match usage, or add a node",
    LOST_VOTER: "put the Raft log on a PV, or re-add each member before the next drain",
    LOST_MAJORITY: "wait until all members are Ready, and drain one node at a time",
    NODE_DOWN: f"power off the machine, then run {' '.join(taint_command('{node}'))}",
}
KEEP_EMPTY_DIRS = "bring the node back and save the data in its emptyDirs, which the out-of-service taint would erase"
WITHOUT_NODE = (NO_CAPACITY, "volume zone", PREEMPTED)  # ``with_scheduling_fixes`` gives these their remedy
WITHOUT_CONTROLLER = frozenset({Cause.BARE_POD, Cause.UNSIMULATED_OWNER})  # kubectl drain needs --force


def confirm_obstacles(obstacles: Sequence[Obstacle], pods: Table[EvictionRow]) -> Iterator[Obstacle]:
    """Filter predicted *obstacles* by what the simulation showed in the eviction table *pods*.

    Drop pods that found a node after all, because others had moved by then. Also drop pods that stay down after
    uncordon; ``find_unrecovered_pods`` reports those.
    """
    rescheduled = {row.pod for row in pods.records() if row.successor_node}
    unrecovered = {row.pod for row in pods.records() if row.until == NOT_ON_UNCORDON}
    return (
        obstacle
        for obstacle in obstacles
        if not (obstacle.cause in (NO_CAPACITY, Cause.VOLUME_ZONE) and obstacle.pod in rescheduled)
        and not (obstacle.cause in RESOLVED_BY_UNCORDON and obstacle.pod in unrecovered)
    )


def find_unpredicted_pods(
    predicted: Sequence[Obstacle], pods: Table[EvictionRow], run: CompletedRun
) -> Iterator[Obstacle]:
    """Yield an obstacle for each pod in the eviction table *pods* that finds no node, but is not among *predicted*.

    Where pods compete for the last capacity, the prediction and the *run* may leave different ones Pending.
    """
    known = {obstacle.pod for obstacle in predicted}
    reasons = {fate.pod_key: fate.why for fate in PODS.read(run.tables) if fate.cause == NO_CAPACITY}
    for row in pods.records():
        if row.cause == NO_CAPACITY and row.until == UNCORDON and row.pod not in known:
            yield Obstacle(row.node, row.pod, NO_CAPACITY, reasons[row.pod], remedy="")


def find_unrecovered_pods(
    pods: Table[EvictionRow], uncordoned: CompletedRun, profile: SchedulerProfile
) -> Iterator[Obstacle]:
    """Yield an obstacle for each pod in the eviction table *pods* that stays down after uncordon.

    *uncordoned* is the run that continues past ``kubectl uncordon``.
    """
    state, outcomes = uncordoned.state, index_pod_outcomes(uncordoned, BEGIN_S)
    silent = np.flatnonzero(state.pod_active & ~state.pod_answering).tolist()
    sealed = {state.pod_key(pod) for pod in silent if is_sealed(state, pod)}
    for row in pods.records():
        if row.until == NOT_ON_UNCORDON:
            outcome = outcomes[row.pod, row.evicted_s]
            if outcome.successor_key in sealed:
                yield Obstacle(row.node, row.pod, outcome.cause, Reason(ReasonCode.SEALED), UNSEAL)
                continue
            why = _explain_missing_replacement(uncordoned, profile, outcome)
            remedy = UNCORDON_DOES_NOT_HELP.format(node=shlex.quote(row.node))
            yield Obstacle(row.node, row.pod, outcome.cause, why, remedy)


def _explain_missing_replacement(run: CompletedRun, profile: SchedulerProfile, outcome: PodFateRow) -> Reason | str:
    """Explain why the replacement of an evicted pod does not run.

    *outcome* is the pod's row in the ``pods`` table of *run*.
    """
    state = run.state
    if outcome.cause in ADMISSION_CAUSES:
        names = [pod_workload_key(state, pod) for pod in range(len(state.pod_names))]
        denial = PodReasons(run.timeline).denial(int(pod_top_owners(state)[names.index(outcome.workload)]))
        return explain_denial(denial) if denial else str(outcome.why)
    if outcome.cause == Cause.LOCAL_IMAGE:
        return Reason(ReasonCode.IMAGE_IN_NO_REGISTRY, details={"message": str(outcome.why)})
    if outcome.cause == Cause.CONTROL_PLANE and (stopped := explain_stopped_component(state)):
        return stopped
    if outcome.cause != NO_CAPACITY:
        return str(outcome.why)
    key = outcome.successor_key
    pod = next(pod for pod in np.flatnonzero(state.pod_active).tolist() if state.pod_key(pod) == key)
    return why_no_node_fits(state, profile, pod, ()).also(explain_new_node(state, pod))


def find_terminating_pods(
    state: ClusterState, timed_out_s: Mapping[int, float], run: CompletedRun
) -> Iterator[Obstacle]:
    """Yield an obstacle for each evicted pod that still exists when its drain times out.

    *timed_out_s* maps node indices to the time of the timeout. ``kubectl drain`` waits for every pod to be deleted
    (``waitForDelete`` in pkg/drain/drain.go), including pods that were already Terminating. On an unreachable node, no
    kubelet confirms the deletion.
    """
    if not timed_out_s:
        return
    final_state = run.state
    for pod in sorted(find_evicted_pods(run)):
        node = int(final_state.pod_node[pod])
        if node not in timed_out_s:
            continue
        if not state.nodes[node].ready:
            name, why = state.nodes[node].name, Reason(ReasonCode.DRAIN_NODE_DOWN)
            remedy = REMEDIES[NODE_DOWN].format(node=shlex.quote(name))
            pods = np.flatnonzero(state.pod_exists & (state.pod_node == node)).tolist()
            if any(check_ephemeral_data(state, other) for other in pods):
                remedy = KEEP_EMPTY_DIRS
            yield Obstacle(name, final_state.pod_key(pod), NODE_DOWN, why, remedy, blocks=True)
        elif at(*run.timeline.changes("pod_exists").for_row(pod), np.nextafter(timed_out_s[node], 0.0)):
            yield build_terminating_obstacle(final_state, pod)


def find_control_plane_blockers(timed_out_s: Mapping[int, float], health: Health) -> Iterator[Obstacle]:
    """Yield an obstacle, without a pod, for each drain that times out while the control plane is down.

    *timed_out_s* maps node indices to the time of the timeout.
    """
    for node, time_s in timed_out_s.items():
        if health.intrinsic(CONTROL_PLANE).at(np.nextafter(time_s, 0.0)) == FAILS:
            why, name = Reason(ReasonCode.DRAIN_CONTROL_PLANE_DOWN), health.timeline.state.nodes[node].name
            yield Obstacle(name, "", NO_API_SERVER, why, "restore the control plane first", blocks=True)


def build_terminating_obstacle(state: ClusterState, pod: int) -> Obstacle:
    """Build the obstacle for an evicted *pod* that is still Terminating when its drain times out."""
    grace_s = state.template_of(pod).termination_grace_period_s
    why = Reason(ReasonCode.STILL_TERMINATING, details={"grace_s": grace_s})
    remedy = "raise --timeout"
    return Obstacle(
        state.nodes[state.pod_node[pod]].name, state.pod_key(pod), "still stopping", why, remedy, blocks=True
    )


def find_side_effects(
    start: SimulationStart,
    order: Sequence[int],
    run: CompletedRun,
    pods: Table[EvictionRow],
    uncordoned: CompletedRun | None = None,
) -> Iterator[Obstacle]:
    """Yield the harm that draining the nodes *order* does in *run*, except blockers, Pending pods and lost quorums.

    *pods* is its eviction table, and *uncordoned* the same run continued past ``kubectl uncordon``.
    """
    first_node = start.state.nodes[order[0]].name
    yield from find_webhook_outages(start.state, order, run)
    yield from find_lost_voters(uncordoned or run, first_node)
    yield from find_returning_pods(run.state, pods)
    yield from find_preempted_pods(first_node, run)
    yield from find_job_failures(pods)
    yield from find_out_of_memory_pods(start, first_node, run)


def find_quorum_losses(
    state: ClusterState, order: Sequence[int], run: CompletedRun, health: Health
) -> Iterator[Obstacle]:
    """Yield an obstacle for each evicted member of a datastore that loses quorum while nodes are drained.

    *order* holds the indices of the drained nodes. An example is a member that is evicted while another is
    already down.
    """
    without_quorum = {row.workload: row for row in lost_quorums_table(health, BEGIN_S).records()}
    evicted, root = find_evicted_pods(run), pod_top_owners(state)
    if not without_quorum:
        return
    for store in find_quorum_stores(state):
        if store.name not in without_quorum:
            continue
        members = np.isin(root, store.voters) & state.pod_active & np.isin(state.pod_node, order)
        for pod in np.flatnonzero(members).tolist():
            if pod in evicted:
                why = Reason(ReasonCode.EVICTION_BREAKS_QUORUM, store.name, structs.asdict(without_quorum[store.name]))
                node, total = state.pod_node[pod], member_count(state, store)
                elsewhere = total - np.count_nonzero(members & (state.pod_node == node))
                remedy = SPREAD_MEMBERS if elsewhere < count_required(state, store) else REMEDIES[LOST_MAJORITY]
                yield Obstacle(state.nodes[node].name, state.pod_key(pod), LOST_MAJORITY, why, remedy)


def find_webhook_outages(state: ClusterState, order: Sequence[int], run: CompletedRun) -> Iterator[Obstacle]:
    """Yield an obstacle for each pod whose eviction leaves an admission webhook without an endpoint.

    *order* holds the indices of the drained nodes. The first replacement pods are created while the endpoint is being
    withdrawn. The simulation admits them, but a real cluster may reject them.
    """
    down_services = {row.service for row in SERVICES.read(run.tables) if row.none_s}
    services = {service.key: service for service in state.cluster.services}
    leaving = state.pod_ready & np.isin(state.pod_node, order)
    for webhook in state.cluster.webhooks_calling(down_services):
        for pod in np.flatnonzero(leaving & service_pod_mask(state, services[webhook.service])).tolist():
            why = Reason(ReasonCode.WEBHOOK_LOSES_ENDPOINTS, webhook.name)
            template = state.template_of(pod)
            if webhook.matches(template.namespace, template.labels, state.cluster.namespaces):
                why = why.wrap(ReasonCode.WEBHOOK_LOCKS_ITSELF_OUT)
            yield Obstacle(state.nodes[state.pod_node[pod]].name, state.pod_key(pod), LOST_WEBHOOK, why, remedy="")


def find_lost_voters(run: CompletedRun, first_node: str) -> Iterator[Obstacle]:
    """Yield an obstacle for each consensus group member that restarts without its Raft log.

    A member that was not evicted is attributed to *first_node*, the name of the first drained node.
    """
    evicted = {row.successor_key: row.node for row in PODS.read(run.tables)}
    for event in run.timeline.events:
        if event.reason == VOTER_LOST:
            why = Reason(ReasonCode.VOTER_LOST, event.related, {"message": event.message})
            yield Obstacle(evicted.get(event.name, first_node), event.name, LOST_VOTER, why, REMEDIES[LOST_VOTER])


def find_preempted_pods(first_node: str, run: CompletedRun) -> Iterator[Obstacle]:
    """Yield an obstacle for each pod that is preempted during the drain and is not replaced.

    It is attributed to the node that its preemptor was evicted from, or else to *first_node*.
    """
    outcomes = [row for row in PODS.read(run.tables) if row.evicted_s is not None]
    evicted = {row.successor_key: row for row in outcomes}
    preemptors = {event.name: event.related for event in run.timeline.events if event.reason == "Preempted"}
    for row in outcomes:
        preemptor = preemptors.get(row.pod_key)
        if preemptor and row.serving_s is None and row.outcome != "no longer wanted":
            origin = evicted.get(preemptor)
            node, workload = (origin.node, origin.workload) if origin else (first_node, preemptor)
            why = Reason(ReasonCode.PREEMPTED_AND_PENDING, workload, {"node": row.node})
            yield Obstacle(node, row.pod_key, PREEMPTED, why, remedy="")


def find_out_of_memory_pods(start: SimulationStart, first_node: str, run: CompletedRun) -> Iterator[Obstacle]:
    """Yield an obstacle for each workload that runs out of memory during the drain but not in the baseline.

    All are attributed to *first_node*, the name of the first drained node.
    """
    for (node, workload), events in find_memory_kills(observe_drain_run(start, run)).items():
        why = Reason(ReasonCode.NODE_OUT_OF_MEMORY, node, {"workload": workload})
        yield Obstacle(first_node, events[0].name, OUT_OF_MEMORY, why, REMEDIES[OUT_OF_MEMORY])


def observe_drain_run(
    start: SimulationStart, run: CompletedRun, health: Health | None = None, drained_pods: Iterable[int] = ()
) -> ObservedRun:
    """Pair the *run* of a drain or an upgrade with its baseline. Pass its *health* if that is at hand.

    *drained_pods* are the pods that are on a node when its drain begins.
    """

    def simulate_baseline() -> ObservedRun:
        undisturbed = next(simulate_failures(start, (), [run.spec]))  # the drains are not part of the spec
        return ObservedRun(start, Health(undisturbed.timeline, start.case.model), BEGIN_S)

    health = health or Health(run.timeline, start.case.model)
    pods_to_evict = (pod for pod in drained_pods if not belongs_to_node(run.state, pod))
    return ObservedRun(start, health, BEGIN_S, simulate_baseline, pods_to_evict=pods_to_evict)


def find_job_failures(pods: Table[EvictionRow]) -> list[Obstacle]:
    """Return an obstacle for each pod in the eviction table *pods* whose eviction fails its Job."""
    why = Reason(ReasonCode.EVICTION_FAILS_JOB)
    failed = (row for row in pods.records() if row.cause == Cause.FAILED_JOB)
    return [Obstacle(row.node, row.pod, Cause.FAILED_JOB, why, REMEDIES[Cause.FAILED_JOB]) for row in failed]


def predict_obstacles(start: SimulationStart, node: int, drained_nodes: tuple[int, ...]) -> list[Obstacle]:
    """Predict which pods on *node* block its drain or are harmed when all *drained_nodes* are drained.

    Only the scheduler is consulted; nothing is simulated.
    """
    state = start.state
    rescheduled = FitChecker(state, start.case.profile, NodeDisruption.DRAIN).reschedule(drained_nodes)
    errors = {rescheduled.state.pod_key(decision.pod): decision.fit_error for decision in rescheduled.pending}
    return [
        obstacle
        for pod in pods_on_nodes(state, [node])
        for obstacle in find_pod_obstacles(state, pod, drained_nodes, errors.get(state.pod_key(pod)))
    ]


def find_pod_obstacles(
    state: ClusterState, pod: int, drained_nodes: Sequence[int], error: FitError | None
) -> Iterator[Obstacle]:
    """Yield why *pod* does not move in a drain of *drained_nodes*.

    *error* is the scheduler's error if the pod fits on no other node.
    """
    if belongs_to_node(state, pod):  # daemonSetFilter, mirrorPodFilter in pkg/drain/filters.go
        return
    if pod_workload_kind(state, pod) == "Pod" and returns_with_node(state.template_of(pod)):
        return
    if obstacle := _find_move_obstacle(state, pod, drained_nodes, error):
        yield obstacle


def find_lost_file_obstacles(run: ObservedRun) -> list[Obstacle]:
    """Return an obstacle for each drained pod whose replacement lacks its files."""
    lost = (files for files in run.derive(find_lost_files) if files.pod in run.pods_to_evict)
    return [build_lost_file_obstacle(run.state, files) for files in lost]


def build_lost_file_obstacle(state: ClusterState, files: LostFiles) -> Obstacle:
    """Word *files* as an obstacle to the drain of their pod's node."""
    cause = HOST_PATH if files.effect is Effect.LEAVES_FILES else LOCAL_DATA
    if cause == LOCAL_DATA and IN_CONTAINER in files.paths:
        why = Reason(ReasonCode.CONTAINER_DATA_DELETED)
    elif cause == LOCAL_DATA:
        why = Reason(ReasonCode.EMPTY_DIR_DELETED, details={"paths": files.paths})
    elif required := required_paths(state, files.pod):
        why = Reason(ReasonCode.HOST_PATH_REQUIRED, details={"paths": required})
    else:
        why = Reason(ReasonCode.HOST_PATH_DATA_LEFT, details={"paths": files.paths})
    node = state.nodes[state.pod_node[files.pod]].name
    return Obstacle(node, state.pod_key(files.pod), cause, why, REMEDIES[cause])


def _find_move_obstacle(
    state: ClusterState, pod: int, drained_nodes: Sequence[int], error: FitError | None
) -> Obstacle | None:
    """Return why *pod* gets no replacement on another existing node, or None if it does."""
    kind, key = pod_workload_kind(state, pod), state.pod_key(pod)
    blocker = rescheduling_blocker(state, pod, drained_nodes, NodeDisruption.DRAIN)
    unsimulated = describe_unsimulated_owner(state, pod)
    if unsimulated and state.cluster.pods[pod].owner:
        cause, why = "one-off pod", Reason(ReasonCode.UNKNOWN_CONTROLLER, unsimulated)
    elif unsimulated:  # unreplicatedFilter looks only for a controller
        cause, why = Cause.UNSIMULATED_OWNER, Reason(ReasonCode.DRAIN_WITHOUT_CONTROLLER, unsimulated)
    elif kind == "Pod":  # unreplicatedFilter
        cause, why = "bare pod", Reason(ReasonCode.DRAIN_BARE_POD)
    elif blocker and blocker.code is ReasonCode.NODE_NAME:
        cause, why = "node name", Reason(ReasonCode.DRAIN_NODE_NAME)
    elif blocker and (zone := blocker.details.get("zone")):
        cause, why = "volume zone", Reason(ReasonCode.DRAIN_ZONAL_VOLUME, zone).also(explain_new_node(state, pod))
    elif blocker:
        cause, why = "volume", Reason(ReasonCode.DRAIN_LOCAL_VOLUME)
    elif error and is_fargate_pod(state, pod):
        cause, why = NEW_NODE, Reason(ReasonCode.FARGATE_STARTS_NODE)
    elif error:
        cause, why = NO_CAPACITY, Reason.unschedulable(error).also(explain_new_node(state, pod))
    else:
        return None
    template, workload = state.template_of(pod), pod_workload(state, pod)
    has_other_nodes = len(state.nodes) > len(drained_nodes)
    is_confined = cause == NO_CAPACITY and has_other_nodes and allowed_nodes(template, state.nodes) <= {*drained_nodes}
    if is_confined:
        why = Reason(ReasonCode.SELECTOR_MATCHES_NO_NODE, details={"noun": "other node"}, attempt=error)
        why = why.also(explain_new_node(state, pod))
    is_pinned = (is_confined or cause == "node name") and workload and check_edit(workload)
    remedy = PINNED_BY_OPERATOR if is_pinned or (cause == "volume" and template.managed) else REMEDIES.get(cause, "")
    return Obstacle(state.nodes[state.pod_node[pod]].name, key, cause, why, remedy)


def with_scheduling_fixes(
    obstacles: Sequence[Obstacle], start: SimulationStart, batches: Iterable[Sequence[int]], final_state: ClusterState
) -> list[Obstacle]:
    """Give all *obstacles* whose pods find no node the one fix after which all of them do.

    A setting in that fix is named only for the workloads that it edits. Each of *batches* holds the indices of nodes
    that are drained together. *final_state* is that after the last.
    """
    stranded = [obstacle for obstacle in obstacles if obstacle.cause in WITHOUT_NODE and not obstacle.remedy]
    if not stranded:
        return list(obstacles)
    rows = {final_state.pod_key(pod): pod for pod in range(len(final_state.pod_names))}
    pods = {obstacle: rows[obstacle.pod] for obstacle in stranded if obstacle.pod in rows}
    workloads = {pod_workload_key(final_state, pod) for pod in pods.values()}

    def is_wanted(after: ClusterState, pod: int) -> bool:
        is_reported = pod_workload_key(after, pod) in workloads
        return is_reported or (can_use_new_node(after, pod) and not after.template_of(pod).managed)

    state, case = start.state, start.case
    nodes = {state.node_index.get(obstacle.node) for obstacle in stranded}
    failures: list[Nodes] = [tuple(batch) for batch in batches if not nodes.isdisjoint(batch)]
    proposal = Unblocker(state, case.model, case.profile, NodeDisruption.DRAIN, is_wanted).propose_for_nodes(failures)
    for obstacle, pod in pods.items():
        if proposal is None and (error := find_fit_error(obstacle.why)):  # earlier drains of an upgrade left it no node
            cause = Unschedulable.of_pod(final_state, pod, error, [state.node_index[obstacle.node]])
            proposal = propose_fix(cause, state, case.model)
    if proposal is None:
        return list(obstacles)
    fixed = {}
    for obstacle in stranded:
        is_edited = obstacle in pods and pod_workload_key(final_state, pods[obstacle]) in proposal.edited
        fixed[obstacle] = structs.replace(obstacle, remedy=proposal if is_edited else proposal.without_setting())
    return [fixed.get(obstacle, obstacle) for obstacle in obstacles]


def find_blocked_evictions(state: ClusterState, order: Sequence[int], run: CompletedRun, case: Case) -> list[Obstacle]:
    """Return the pods whose eviction a PDB blocked during *run*. *order* holds the indices of the drained nodes."""
    messages = {event.name: event.message for event in run.timeline.events if event.reason == "EvictionRefused"}
    evicted, blocked = find_evicted_pods(run), []
    for pod in pods_on_nodes(state, order):
        key, node = state.pod_key(pod), state.nodes[state.pod_node[pod]].name
        if key in messages and pod in evicted:
            blocked.append(Obstacle(node, key, "budget", messages[key], WAITS_FOR_PDB))
        elif key in messages:
            remedy = pdb_remedy(run.state, pod, order, case)
            why = explain_blocked_eviction(run.state, pod, messages[key])
            blocked.append(Obstacle(node, key, "budget", why, remedy, blocks=True))
    return blocked


def explain_blocked_eviction(state: ClusterState, pod: int, message: str) -> Reason:
    """Return why *pod* is never evicted. The detail ``rule`` is what lies behind the API server's *message*."""
    rule = explain_pdb(state, pod)
    if rule.code in (ReasonCode.HOLDS_LAST_COPY, ReasonCode.COPY_CANNOT_MOVE):
        return rule
    return Reason(ReasonCode.NEVER_EVICTED, details={"message": message, "rule": rule})


def find_returning_pods(state: ClusterState, evictions: Table[EvictionRow]) -> Iterator[Obstacle]:
    """Yield an obstacle for each of *evictions* that tolerates the cordon, and returns to its node in *state*.

    ``kubectl drain`` waits only for the pods that it listed at first, so it succeeds although the node is not empty.
    """
    returns = [row for row in evictions.records() if row.successor_node == row.node]
    pods = {state.pod_key(pod): pod for pod in range(len(state.pod_names))} if returns else {}
    for eviction in returns:
        pod, node = pods[eviction.pod], state.node_index[eviction.node]
        template = state.template_of(pod)
        if belongs_to_node(state, pod) or not any(toleration.tolerates(CORDON) for toleration in template.tolerations):
            continue
        if rescheduling_blocker(state, pod, (node,), NodeDisruption.DRAIN):  # this has an obstacle of its own
            continue
        remedy = NARROW_TOLERATIONS
        if allowed_nodes(template, state.nodes) == {node}:
            remedy = f"allow it on other nodes, and {remedy}"
        yield Obstacle(eviction.node, eviction.pod, TOLERATES_CORDON, Reason(ReasonCode.RETURNS_TO_NODE), remedy)
