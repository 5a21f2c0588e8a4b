"""The causes for which ``propose_fix`` names a fix, and how to find the cause of an outage after a failure."""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from msgspec import Struct

from gxsim.analysis.base.runs.failures import Failure, FailureKind
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.preemption import Preemptor, find_preemptors
from gxsim.kube.state import PENDING, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.volume_nodes import pinning_volumes
from gxsim.loader.node_pools.membership import name_pools
from gxsim.model.k8s.cluster import PodDisruptionBudget, Volume, Workload
from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS, Constraint, FitError
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.node_pool import PoolRefusal
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import GROUP, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.reasons import list_reasons
from gxsim.simulation.results.events import is_out_of_memory
from gxsim.simulation.results.overloads import Shortage
lazy from gxsim.analysis.failures.targets.root_causes import RootCause  # the capacity commands do not load the judge


class TooFewPods(NamedTuple):
    """One failure takes the *failed* pods, and too few of the *pods* behind a Service, workload or quorum remain.

    Both are rows of ready pods. *is_zonal* if a zone fails, and not a node or pod. If it *gets_node*, another step adds
    a node that its pods may use. *is_drained_in_turn* if further nodes are drained after that of the failed pods.
    """

    pods: Sequence[int]
    failed: Sequence[int]
    is_zonal: bool = False
    is_quorum: bool = False
    gets_node: bool = False
    is_drained_in_turn: bool = False


class Unavailability(NamedTuple):
    """The rows of *nodes* that fail or are drained together. *is_zonal* if a new node in their zones would fail too.

    If *pending* pods are given, they need a node, and not the pods that run on *nodes*. A new node also fails if it
    matches the *selector*. *pool* is the name of the pool that fails as a whole, if one does. *is_reclaim* if the
    provider takes Spot nodes back, and *has_notice* if they are drained on its notice.
    """

    nodes: Nodes = ()
    is_zonal: bool = False
    pending: Sequence[int] = ()
    selector: LabelSelector | None = None
    pool: str = ""
    is_reclaim: bool = False
    has_notice: bool = False

    def defeats_any_placement(self, state: ClusterState) -> bool:
        """Return True if all nodes of *state* fail, and not because it has only one node or one zone."""
        rows = [row for row in range(len(state.nodes)) if state.node_exists[row]]
        zones = {zone_of(state.nodes[row]) for row in rows}
        is_one_domain = len(zones if self.is_zonal else rows) == 1
        return not is_one_domain and set(rows) <= set(self.nodes)

    def takes_down(self, state: ClusterState, new_node: Node) -> bool:
        """Return True if *new_node* would fail together with these nodes of *state*."""
        if self.selector and self.selector.matches(new_node.labels):
            return True
        if self.pool and name_pools([*state.nodes, new_node], state.cluster)[-1] == self.pool:
            return True
        zone = zone_of(new_node)
        return self.is_zonal and any(zone_of(state.nodes[row]) == zone for row in self.nodes)


class Unschedulable(NamedTuple):
    """No node fits a pod of the workload *name* while the nodes with the rows *failed* are down.

    *volumes* are the PVs that tie it to some nodes. *is_zonal* if the whole zone of the failed nodes is down. If a
    new node helps, *new_nodes* of them are needed. One that matches the *selector* fails too. *refusal* is
    why no pool adds one, if that shows only once other pods have got theirs.
    """

    name: str
    template: PodTemplate
    volumes: Sequence[Volume]
    fit_error: FitError
    failed: Collection[int] = ()
    is_daemon: bool = False
    is_zonal: bool = False
    new_nodes: int = 1
    selector: LabelSelector | None = None
    refusal: PoolRefusal | None = None

    @property
    def failure(self) -> Unavailability:
        return Unavailability(tuple(self.failed), self.is_zonal, selector=self.selector)

    def during(self, failure: Unavailability) -> Unschedulable:
        """Return the same cause while the nodes of *failure* are down."""
        return self._replace(failed=failure.nodes, is_zonal=failure.is_zonal, selector=failure.selector)

    @classmethod
    def of_pod(cls, state: ClusterState, pod: int, error: FitError, failed: Collection[int] = ()) -> Unschedulable:
        name, is_daemon = pod_workload_key(state, pod), pod_workload_kind(state, pod) == "DaemonSet"
        return cls(name, state.template_of(pod), pinning_volumes(state, pod), error, failed, is_daemon)

    @classmethod
    def of_workload(cls, state: ClusterState, workload: Workload, error: FitError) -> Unschedulable:
        """Describe a Pending pod of *workload*, or else one that its template would create."""
        for pod in state.pending_pods():
            if pod_workload_key(state, pod) == workload.key:
                # a rollout keeps the volumes that were provisioned before it
                return cls.of_pod(state, pod, error)._replace(volumes=pinning_volumes(state, pod, with_new=True))
        return cls(workload.key, workload.template, (), error, is_daemon=workload.kind == "DaemonSet")


class Confined(NamedTuple):
    """A *rule*, such as taints, leaves the pods of *workload* only the *nodes* in these rows, or none.

    *is_zonal* if these are several nodes of one zone.
    """

    workload: Workload
    rule: str
    nodes: Collection[int] = ()
    is_zonal: bool = False


class Preempted(NamedTuple):
    """Other pods take the place of those of *name*: they are preempted *by* them, or else only scheduled later.

    If pods stay Pending, *new_nodes* can name the node that each new node must copy for all of them to run.
    """

    name: str
    by: Preemptor | None
    new_nodes: tuple[str, ...] = ()


class NodeOutOfMemory(Struct, frozen=True):
    """Rescheduled pods use more memory than their new node has."""


class ExceedsMemory(NamedTuple):
    """The pods of *workload* use more memory than they may."""

    workload: Workload


class RolloutDowntime(NamedTuple):
    """A rollout of *workload* takes all its pods down at once."""

    workload: Workload


class BlockingPdb(NamedTuple):
    """*pdb* allows no eviction of the pods of *workload*. Unless it *has_room*, several replicas get no further one."""

    workload: Workload
    pdb: PodDisruptionBudget
    has_room: bool = True


Cause = (
    TooFewPods
    | Unschedulable
    | Confined
    | Preempted
    | NodeOutOfMemory
    | ExceedsMemory
    | Shortage
    | RolloutDowntime
    | BlockingPdb
)


def find_worst_failure(state: ClusterState, cause: RootCause) -> Unavailability:
    """Return the node or zone of *state* whose failure is worst for *cause*."""
    is_zonal = cause.failure is Disruption.ZONE
    domains = (zone_of(node) if is_zonal else node.name for node in state.nodes)
    return Unavailability(tuple(row for row, domain in enumerate(domains) if domain in cause.failed[:1]), is_zonal)


def find_too_few_pods(
    points: SinglePoints, down: Iterable[Vertex], failed_pods: Collection[int], *, is_zonal: bool = False
) -> TooFewPods | None:
    """Return the cause for the first of *down*, or else of their dependencies, that cannot spare *failed_pods*."""
    subjects = list(down)
    dependencies = (needed for vertex in subjects for needed in points.graph.serving_closure(vertex))
    for vertices in (subjects, dependencies):
        for vertex in (vertex for vertex in vertices if vertex in points.members):
            pods, spare = points.members[vertex]
            failed = [pod for pod in pods if pod in failed_pods]
            if 0 <= spare < len(failed) and not _is_member_of_group(points, vertex, failed[0]):
                return TooFewPods(pods, failed, is_zonal, is_quorum=vertex.kind == GROUP)
    return None


def _is_member_of_group(points: SinglePoints, vertex: Vertex, pod: int) -> bool:
    """Return True if *vertex* is a workload that is redundant only with other workloads.

    A Ceph OSD shares its group with others of its operator. A static pod of etcd has its peers on other nodes.
    """
    if vertex not in points.graph.workloads:
        return False
    if points.state.pod_static[pod]:
        return any(members.spare > 0 and pod in members.pods for members in points.members.values())
    return points.state.template_of(pod).managed is not None


def find_outage_cause(
    start: ClusterState, health: Health, outage: Outage, outages: Sequence[Outage], failure: Failure
) -> Cause | None:
    """Return the cause of *outage*, one of the *outages* in the run *health* of *failure* from *start*.

    An outage that is due to a dependency has the cause of that dependency.
    """
    if not outage.is_direct:
        needed = set(health.graph.serving_closure(outage.vertex))
        outage = next((other for other in outages if other.is_direct and other.vertex in needed), outage)
    members, is_up = health.intrinsic.pods(outage.vertex), start.pod_active & start.pod_ready
    pods = [pod for pod in members if pod < len(is_up) and is_up[pod]]
    failed = [pod for pod in pods if start.pod_node[pod] in failure.nodes]
    is_quorum = outage.vertex.kind == GROUP
    if len(failed) < len(pods) and (displacement := find_displacement(health.timeline, members)):
        return displacement
    if not (outage.is_direct and failed):
        return None
    if outage.is_permanent and (shortage := _find_shortage(health.timeline, members, failure.nodes)):
        return shortage._replace(is_zonal=failure.kind is FailureKind.ZONE)
    return TooFewPods(pods, failed, failure.kind is FailureKind.ZONE, is_quorum)


def _find_shortage(timeline: Timeline, pods: Iterable[int], failed: Collection[int]) -> Unschedulable | None:
    """Return why one of *pods* is Pending at the end of the run, if a new node would take it."""
    state = timeline.state
    pending = {state.pod_key(pod): pod for pod in pods if state.pod_active[pod] and state.pod_node[pod] == PENDING}
    for event in reversed(timeline.events) if pending else ():
        if event.name in pending and (error := event.fit_error):
            cause = Unschedulable.of_pod(state, pending[event.name], error, failed)
            is_full = error.constraints & CAPACITY_CONSTRAINTS - {Constraint.HOST_PORT}
            return cause if is_full and not (cause.volumes or cause.template.names_its_nodes) else None
    return None


def find_displacement(timeline: Timeline, pods: Iterable[int]) -> Preempted | NodeOutOfMemory | None:
    """Return why rescheduled pods stopped one of *pods* in the run *timeline*, if they did."""
    state = timeline.state
    rows = {state.pod_key(pod): pod for pod in pods}
    for event in timeline.list_events_about(rows):
        if event.reason == "Preempted":
            preemptors = find_preemptors(state, timeline.list_events_about({event.name, event.related}))
            victim = next(pod for pod in preemptors if state.pod_key(pod) == event.name)
            return Preempted(pod_workload_key(state, victim), preemptors[victim])
        if is_out_of_memory(event):
            return NodeOutOfMemory()
    return None


def find_fit_error(reason: object) -> FitError | None:
    """Return the failed scheduling attempt that *reason*, or a reason inside it, records."""
    errors = (part.fit_error or part.attempt for part in list_reasons(reason))
    return next(filter(None, errors), None)


def lacks_node(reason: object) -> bool:
    """Return True if *reason* records a pod that no node fits, or whose volume's zone has no node left."""
    return bool(find_fit_error(reason)) or any(part.details.get("is_zonal") for part in list_reasons(reason))


def is_quota_full(reason: object) -> bool:
    """Return True if *reason* records a pod or PVC that exceeds a ResourceQuota."""
    return any(part.denial and part.denial.exceeded_quota for part in list_reasons(reason))
