"""What blocks a drain or stays away with its node, and what helps."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.core.edit import Patch
from gxsim.analysis.core.reschedule import (
    Disruption,
    belongs_to_node,
    rescheduling_blocker,
    simulate_rescheduling,
)
from gxsim.analysis.core.runner import Future, Start, play
from gxsim.analysis.drain.evictions import LONGER, NEW_NODE, evicted_pods, fates_since
from gxsim.analysis.outage.failed_jobs import controller, returns
from gxsim.analysis.outage.quorum_loss import lost_majorities
from gxsim.analysis.placement.unschedulable import gets_own_node, new_node, who_refuses, why_no_node_fits
from gxsim.analysis.remediation.drain_remedies import Remedy, budget_remedy, spread_remedy
from gxsim.analysis.remediation.recovery_actions import taint_command
from gxsim.analysis.remediation.safety import check_edit
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.kubelet.empty_dirs import IN_CONTAINER, data_directories, empty_dirs
from gxsim.kube.kubelet.host_paths import host_paths, required_paths
from gxsim.kube.scheduler import Profile
from gxsim.kube.state import NO_OWNER, ClusterState, kind_of, root_of, roots, workload_of
from gxsim.kube.state.selection import selected
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.fit_error import Constraint, FitError
from gxsim.simulation.dependencies.graph import CONTROL_PLANE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.states import FAILS
from gxsim.simulation.dependencies.stores import member_count, stores
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.causes import ADMISSION_CAUSES
from gxsim.simulation.reasons.causes import REMEDIES as CAUSES
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import key_of_pod
from gxsim.simulation.results.warning_events import memory_events
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.quorum import majority

BEGIN_S = 1.0  # on the clock of the run, whose change-points at 0 are its start; the plan's own times count from here
LOCAL_DATA = "emptyDir"
NO_ROOM = "nothing fits"
LOST_VOTER = "lost voter"
LOST_MAJORITY = "majority"
LOST_WEBHOOK = "webhook"
NODE_DOWN = "node down"
NO_API_SERVER = "no API server"
PREEMPTED = "preempted"
OUT_OF_MEMORY = "out of memory"
OBSTACLES = TableSchema(
    "obstacles",
    "Pods that block the drain or are harmed by it, with fixes",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("pod", str, "Namespace and name of the pod; empty: no pod is the cause"),
        Column("cause", str, "Category of the cause", "Cause"),
        Column("why", str, "The cause in a sentence", "Why"),
        Column("remedy", str, "How to fix it", "Fix"),
        Column("blocks", bool, "Whether it blocks the drain"),
    ),
    given_by=("gxsim drain", "gxsim drain --all"),
)
UNTIL_NODE_IS_BACK = (NO_ROOM, "volume", "volume zone")  # causes that an uncordoned node settles
NOT_BY_UNCORDON = "resolve the cause first; uncordoning {node} does not help"
SELECTED = "widen the node selector, or add a matching node"
SATISFY_POD_RULES = "add a node that the pod affinity rules allow; larger nodes do not help"
SPREAD_MEMBERS = "spread at least three members across nodes"
PINNED_BY_OPERATOR = "none: its operator pins it to this node"
WAITS_FOR_PDB = "none: it is evicted as soon as the PDB allows it"
REMEDIES = {  # for a node that will come back
    "volume": "move the data first, or keep the maintenance short",
    NEW_NODE: "none: it starts on a new node",
    "volume zone": "add a node in {area}",
    "hostPath": "copy the data first, unless the nodes share it",
    LOCAL_DATA: "back up the data first, unless it is replicated",
    "bare pod": "start the pod on another node first",
    Cause.FAILED_JOB: "wait for the Job to finish, or recreate it afterwards",
    "node name": CAUSES["node name"],
    "one-off pod": "wait for the pod to finish",
    OUT_OF_MEMORY: "raise memory requests to match usage, or add a node",
    LOST_VOTER: "put the Raft log on a PV, or re-add each member before the next drain",
    LOST_MAJORITY: "wait until all members are Ready, and drain one node at a time",
    LOST_WEBHOOK: "run a second webhook replica on another node, and add a PDB",
    NODE_DOWN: f"power off the machine, then run {' '.join(taint_command('{node}'))}",
    NO_ROOM: "add a node or free up capacity first",
}
NO_ACTION = (PINNED_BY_OPERATOR, WAITS_FOR_PDB, REMEDIES[NEW_NODE])


class Obstacle(NamedTuple):
    """A pod that *blocks* the drain of its node, or stays away with it."""

    node: str
    pod: str
    cause: str
    why: Reason | str
    remedy: str
    blocks: bool = False
    patches: tuple[Patch, ...] = ()

    @property
    def cells(self) -> dict[str, Any]:
        """The row of the table ``obstacles``."""
        return {column.name: getattr(self, column.name) for column in OBSTACLES.columns}


def as_played(obstacles: Sequence[Obstacle], pods: Table) -> Iterator[Obstacle]:
    """*obstacles* less those of *pods* that found a node after all, as others had moved by then, or never find one."""
    settled = {row["pod"] for row in pods.rows() if row["successor_node"]}
    longer = {row["pod"] for row in pods.rows() if row["until"] == LONGER}
    return (
        row
        for row in obstacles
        if not (row.cause == NO_ROOM and row.pod in settled)
        and not (row.cause in UNTIL_NODE_IS_BACK and row.pod in longer)
    )


def not_by_uncordon(pods: Table, uncordoned: Future, profile: Profile) -> Iterator[Obstacle]:
    """Those of *pods* that stay away once their node is *uncordoned*, as it would refuse them, too."""
    fates = fates_since(uncordoned, BEGIN_S)
    for row in pods.rows():
        if row["until"] == LONGER:
            fate = fates[row["pod"], row["evicted_s"]]
            why, remedy = _why_away(uncordoned, profile, fate), NOT_BY_UNCORDON.format(node=shlex.quote(row["node"]))
            yield Obstacle(row["node"], row["pod"], fate["cause"], why, remedy)


def _why_away(future: Future, profile: Profile, fate: Mapping[str, Any]) -> Reason | str:
    """What keeps the successor of a pod from running, by its *fate* in *future*."""
    state = future.state
    if fate["cause"] in ADMISSION_CAUSES:
        names = [workload_of(state, pod) for pod in range(len(state.pod_names))]
        denial = PodReasons(future.timeline).denial(int(roots(state)[names.index(fate["workload"])]))
        return who_refuses(denial) if denial else str(fate["why"])
    if fate["cause"] != NO_ROOM:
        return str(fate["why"])
    key = key_of_pod(fate, "successor")
    pod = next(pod for pod in np.flatnonzero(state.pod_active).tolist() if state.pod_key(pod) == key)
    return why_no_node_fits(state, profile, pod, ()).also(new_node(state, pod))


def not_gone(state: ClusterState, given_up_s: Mapping[int, float], future: Future) -> Iterator[Obstacle]:
    """Pods that are evicted and still there when the drain of their node is given up; *given_up_s* is by node.

    ``kubectl drain`` waits for each of them to be gone (``waitForDelete`` in pkg/drain/drain.go), also for one that was
    being deleted before. On a node that does not answer, no kubelet says that they ended.
    """
    then = future.state
    for pod in sorted(evicted_pods(future)) if given_up_s else ():
        if (node := int(then.pod_node[pod])) not in given_up_s:
            continue
        if not state.nodes[node].ready:
            name, why = state.nodes[node].name, Reason(ReasonCode.DRAIN_NODE_DOWN)
            yield Obstacle(
                name, then.pod_key(pod), NODE_DOWN, why, REMEDIES[NODE_DOWN].format(node=shlex.quote(name)), blocks=True
            )
        elif at(*future.timeline.changes("pod_exists").of(pod), np.nextafter(given_up_s[node], 0.0)):
            yield still_stopping(then, pod)


def without_api_server(given_up_s: Mapping[int, float], health: Health) -> Iterator[Obstacle]:
    """One obstacle without a pod for each node whose drain is given up while the control plane is down."""
    for node, time_s in given_up_s.items():
        if health.own(CONTROL_PLANE).at(np.nextafter(time_s, 0.0)) == FAILS:
            why, name = Reason(ReasonCode.DRAIN_CONTROL_PLANE_DOWN), health.timeline.state.nodes[node].name
            yield Obstacle(name, "", NO_API_SERVER, why, "restore the control plane first", blocks=True)


def still_stopping(state: ClusterState, pod: int) -> Obstacle:
    """An evicted *pod* that is not gone when its drain is given up."""
    grace_s = state.templates[state.pod_template[pod]].termination_grace_period_s
    why = Reason(ReasonCode.STILL_TERMINATING, details={"grace_s": grace_s})
    remedy = "raise --timeout"
    return Obstacle(
        state.nodes[state.pod_node[pod]].name, state.pod_key(pod), "still stopping", why, remedy, blocks=True
    )


def without_majority(state: ClusterState, order: Sequence[int], future: Future, health: Health) -> Iterator[Obstacle]:
    """Evicted members of a store that is left without a majority, such as Ceph's monitors when one was away before."""
    lost = {row["workload"]: row for row in lost_majorities(health, BEGIN_S).rows()}
    evicted, root = evicted_pods(future), roots(state)
    for store in stores(state) if lost else ():
        members = np.isin(root, store.voters) & state.pod_active & np.isin(state.pod_node, order)
        for pod in np.flatnonzero(members).tolist() if store.name in lost else ():
            if pod in evicted:
                why = Reason(ReasonCode.EVICTION_BREAKS_QUORUM, store.name, lost[store.name])
                node, total = state.pod_node[pod], member_count(state, store)
                elsewhere = total - np.count_nonzero(members & (state.pod_node == node))
                remedy = SPREAD_MEMBERS if elsewhere < majority(total) else REMEDIES[LOST_MAJORITY]
                yield Obstacle(state.nodes[node].name, state.pod_key(pod), LOST_MAJORITY, why, remedy)


def lost_webhooks(state: ClusterState, order: Sequence[int], future: Future) -> Iterator[Obstacle]:
    """Pods on the drained nodes whose eviction leaves a webhook without an endpoint.

    The first successors are created while the endpoint is withdrawn. The clock lets them pass; a cluster may not.
    """
    lost = {row["service"] for row in future.tables["services"].rows() if row["none_s"]}
    services, leaving = {s.key: s for s in state.cluster.services}, state.pod_ready & np.isin(state.pod_node, order)
    for webhook in state.cluster.webhooks_of(lost):
        for pod in np.flatnonzero(leaving & selected(state, services[webhook.service])).tolist():
            why = Reason(ReasonCode.WEBHOOK_LOSES_ENDPOINTS, webhook.name)
            template = state.templates[state.pod_template[pod]]
            if webhook.matches(template.namespace, template.labels, state.cluster.namespaces):
                why = why.wrap(ReasonCode.WEBHOOK_LOCKS_ITSELF_OUT)
            yield Obstacle(
                state.nodes[state.pod_node[pod]].name, state.pod_key(pod), LOST_WEBHOOK, why, REMEDIES[LOST_WEBHOOK]
            )


def lost_voters(future: Future, first: str) -> Iterator[Obstacle]:
    """Members of consensus groups that start anew without their log; *first* is drained first."""
    evicted = {key_of_pod(row, "successor"): row["node"] for row in future.tables["pods"].rows()}
    for event in future.timeline.events:
        if event.reason == VOTER_LOST:
            why = Reason(ReasonCode.VOTER_LOST, event.related, {"message": event.message})
            yield Obstacle(evicted.get(event.name, first), event.name, LOST_VOTER, why, REMEDIES[LOST_VOTER])


def preempted(first: str, future: Future) -> Iterator[Obstacle]:
    """Pods of other nodes that make room for evicted ones and find none themselves; *first* is drained first."""
    fates = [row for row in future.tables["pods"].rows() if row["evicted_s"] is not None]
    evicted = {key_of_pod(row, "successor"): row for row in fates}
    preemptors = {event.name: event.related for event in future.timeline.events if event.reason == "Preempted"}
    for row in fates:
        preemptor = preemptors.get(key_of_pod(row))
        if preemptor and row["serving_s"] is None and row["outcome"] != "no longer wanted":
            origin = evicted.get(preemptor, {"node": first, "workload": preemptor})
            node = origin["node"]
            why = Reason(ReasonCode.PREEMPTED_AND_PENDING, origin["workload"], {"node": row["node"]})
            yield Obstacle(node, key_of_pod(row), PREEMPTED, why, REMEDIES[NO_ROOM].format(node=shlex.quote(node)))


def out_of_memory(start: Start, first: str, future: Future) -> Iterator[Obstacle]:
    """Pods that run out of memory once the evicted ones have moved, and not without that; *first* is drained first."""
    events = memory_events(future.timeline, BEGIN_S)
    anyway = memory_events(next(play(start, [], [future.loss], ("pods",))).timeline, BEGIN_S) if events else {}
    for (node, workload), own in events.items():
        if (node, workload) not in anyway:
            why = Reason(ReasonCode.NODE_OUT_OF_MEMORY, node, {"workload": workload})
            yield Obstacle(first, own[0].name, OUT_OF_MEMORY, why, REMEDIES[OUT_OF_MEMORY])


def failed_jobs(pods: Table) -> list[Obstacle]:
    """Evicted *pods* whose Job counts that as a failure, and one too many."""
    why = Reason(ReasonCode.EVICTION_FAILS_JOB)
    failed = (row for row in pods.rows() if row["cause"] == Cause.FAILED_JOB)
    return [Obstacle(row["node"], row["pod"], Cause.FAILED_JOB, why, REMEDIES[Cause.FAILED_JOB]) for row in failed]


def obstacles_on(start: Start, node: int, leaving: tuple[int, ...]) -> list[Obstacle]:
    """What a drain of all *leaving* nodes meets on *node*, before it begins."""
    state = start.state
    loss = simulate_rescheduling(state, leaving, start.case.profile, disruption=Disruption.DRAIN)
    errors = {loss.state.pod_key(decision.pod): decision.fit_error for decision in loss.pending}
    pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
    return [row for pod in pods if (row := obstacle_of(state, pod, leaving, errors.get(state.pod_key(pod)), start))]


def obstacle_of(
    state: ClusterState, pod: int, leaving: Sequence[int], error: FitError | None, start: Start | None = None
) -> Obstacle | None:
    """What a drain of the *leaving* nodes means for *pod*; *error* is the scheduler's where no other node fits.

    Remedies that need a trial are tried on *start*.
    """
    kind, key, area = kind_of(state, pod), state.pod_key(pod), ""
    blocker = rescheduling_blocker(state, pod, leaving, Disruption.DRAIN)
    if belongs_to_node(state, pod):  # daemonSetFilter, mirrorPodFilter in pkg/drain/filters.go
        return None
    if kind == "Pod" and returns(state, pod):
        return None
    if kind == "Pod" and controller(state, pod):
        why = Reason(ReasonCode.UNKNOWN_CONTROLLER, controller(state, pod))
        cause = "one-off pod"
    elif kind == "Pod":  # unreplicatedFilter
        cause, why = "bare pod", Reason(ReasonCode.DRAIN_BARE_POD)
    elif blocker and blocker.code is ReasonCode.NODE_NAME:
        cause, why = "node name", Reason(ReasonCode.DRAIN_NODE_NAME)
    elif blocker:
        area = blocker.details.get("zone", "")
        cause, why = "volume", Reason(ReasonCode.DRAIN_LOCAL_VOLUME)
        if area:
            cause, why = "volume zone", Reason(ReasonCode.DRAIN_ZONAL_VOLUME, area).also(new_node(state, pod))
    elif error and gets_own_node(state, pod):
        cause, why = NEW_NODE, Reason(ReasonCode.FARGATE_STARTS_NODE)
    elif error:
        cause, why = NO_ROOM, Reason.unschedulable(error).also(new_node(state, pod))
    elif paths := host_paths(state, pod):
        cause, why = "hostPath", Reason(ReasonCode.HOST_PATH_DATA_LEFT, details={"paths": paths})
        if missing := required_paths(state, pod):
            why = Reason(ReasonCode.HOST_PATH_REQUIRED, details={"paths": missing})
    elif paths := data_directories(state, pod, empty_dirs(state, pod)):
        cause, why = LOCAL_DATA, Reason(ReasonCode.EMPTY_DIR_DELETED, details={"paths": paths})
        if IN_CONTAINER in paths:
            why = Reason(ReasonCode.CONTAINER_DATA_DELETED)
    else:
        return None
    template, row = state.templates[state.pod_template[pod]], root_of(state, pod)
    workload = None if row == NO_OWNER else state.owners[row].workload
    is_operated, remedy = workload and check_edit(workload), Remedy(REMEDIES[cause])
    if cause == NO_ROOM and state.nodes[len(leaving) :] and allowed_nodes(template, state.nodes) <= set(leaving):
        why = Reason(ReasonCode.SELECTOR_MATCHES_NO_NODE, details={"noun": "other node"}).also(new_node(state, pod))
        remedy = Remedy(PINNED_BY_OPERATOR if is_operated else SELECTED)
    elif cause == "node name" and is_operated:
        remedy = Remedy(PINNED_BY_OPERATOR)
    elif cause == NO_ROOM and start and workload and error and Constraint.TOPOLOGY_SPREAD in error.constraints:
        remedy = spread_remedy(start.state, workload, leaving, start.case.profile)
    elif cause == NO_ROOM and error and error.is_blocked_by_pod_rules:
        remedy = Remedy(SATISFY_POD_RULES)
    name = state.nodes[state.pod_node[pod]].name
    return Obstacle(
        name, key, cause, why, remedy.text.format(node=shlex.quote(name), area=area), patches=remedy.patches
    )


@dataclass(frozen=True, slots=True)
class RefusedEviction:
    """A pod that a budget held back, for good or for a while."""

    row: Obstacle
    remedy: Remedy


def refused_evictions(
    state: ClusterState, order: Sequence[int], future: Future, profile: Profile
) -> list[RefusedEviction]:
    """The pods on the nodes of *order* whose eviction a budget refused, and what helps."""
    refused = {e.name: e.message for e in future.timeline.events if e.reason == "EvictionRefused"}
    evicted, refusals = evicted_pods(future), []
    for pod in np.flatnonzero(state.pod_active & np.isin(state.pod_node, order)).tolist():
        key, node = state.pod_key(pod), state.nodes[state.pod_node[pod]].name
        if pod in evicted and key in refused:
            refusals.append(
                RefusedEviction(Obstacle(node, key, "budget", refused[key], WAITS_FOR_PDB), Remedy(WAITS_FOR_PDB))
            )
        elif key in refused:
            remedy = budget_remedy(future.state, pod, order, profile)
            why = Reason(ReasonCode.NEVER_EVICTED, details={"message": refused[key]})
            refusals.append(
                RefusedEviction(
                    Obstacle(node, key, "budget", why, remedy.text, blocks=True, patches=remedy.patches), remedy
                )
            )
    return refusals
