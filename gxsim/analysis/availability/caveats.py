"""List the assumptions of the availability analysis, and detect downtime that it does not count."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from enum import Enum, auto
from typing import NamedTuple

from gxsim.analysis.availability import rates as kinds
from gxsim.analysis.availability.components import Failure, has_data_in_host_path
from gxsim.analysis.availability.fault_tree.histories import YEAR_S
from gxsim.analysis.availability.gates import waiting_in_cycles
from gxsim.analysis.availability.single_failures import Played
from gxsim.analysis.availability.subjects import Subjects
from gxsim.analysis.availability.words import minutes_text
from gxsim.analysis.outage.ingress_paths import closed_text
from gxsim.analysis.outage.lost_data import claims_of
from gxsim.analysis.outage.volume_replicas import only_nodes
from gxsim.kube.datastores.catalog import keeps_data
from gxsim.kube.kubelet.empty_dirs import data_directories, empty_dirs, required_paths
from gxsim.kube.state import PENDING, workload_of
from gxsim.kube.state.selection import pods_on_unknown_nodes
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.loader.objects.ingress_annotations import CALLING_OTHERS
from gxsim.model.spec.dependencies import ALIVE, ANSWER
from gxsim.model.spec.storage import store_in_force
from gxsim.simulation.dependencies.entry_points import EXPOSED
from gxsim.simulation.dependencies.file_servers import file_servers, server_in_cluster
from gxsim.simulation.dependencies.graph import ENTRY, EXTERNAL, GROUP, SERVICE, Vertex, service_vertex
from gxsim.util.units import counted, human_duration, listed


class DoubtCode(Enum):
    """Identifies a source of downtime that is not counted."""

    MANUAL_RECOVERY = auto()
    LOST_CONSENSUS_LOG = auto()
    STARTUP_CYCLE = auto()
    BASELINE_OUTAGES = auto()
    FAILING_PROBES = auto()
    LOCAL_TRAFFIC_POLICY = auto()
    EXTERNAL_DEPENDENCY = auto()
    CLUSTER_UNREACHABLE = auto()
    FAILOVER_TIME = auto()
    UNKNOWN_REPLICATION = auto()
    PREEMPTION = auto()
    OUT_OF_MEMORY = auto()
    UNTESTED_CAPACITY = auto()
    UNKNOWN_RESTORE = auto()
    HOST_PATH = auto()
    EPHEMERAL_DATA = auto()
    VOLUME_REPLICAS = auto()
    COLOCATED_REPLICAS = auto()
    BLOCKED_INGRESS = auto()
    UNKNOWN_INGRESS_CONTROLLER = auto()
    UNKNOWN_ROUTES = auto()
    INGRESS_ANNOTATION = auto()
    EXTERNAL_IPS = auto()
    PARTIAL_PORT = auto()


class Doubt(NamedTuple):
    """Downtime that is not counted. ``text`` is a clause without a final period."""

    code: DoubtCode
    text: str


# Kinds from Istio, Traefik, OpenShift, Contour and the Gateway API that route to Services.
OTHER_ROUTES = frozenset("VirtualService IngressRoute Route HTTPProxy GRPCRoute TCPRoute TLSRoute".split())


def doubts_of_entries(subjects: Subjects) -> Iterator[Doubt]:
    """Yield the caveats about the entry points through which users reach the product."""
    for check in (_of_closed_ways, _of_controllers, _of_annotations, _of_addresses, _of_ports):
        yield from check(subjects)


def _of_closed_ways(subjects: Subjects) -> Iterator[Doubt]:
    """Yield a caveat for blocked entry points that are not already reported as down."""
    if blocked := [
        blocked_entry for blocked_entry in subjects.closed if blocked_entry not in subjects.shut_out.values()
    ]:
        yield Doubt(DoubtCode.BLOCKED_INGRESS, closed_text(blocked))


def _of_controllers(subjects: Subjects) -> Iterator[Doubt]:
    """Yield caveats for unknown ingress controllers, and for possible entry points that are not counted."""
    entries = subjects.ways.entries
    if names := sorted({route.service for route in subjects.routes if not route.proxy} - entries.products.keys()):
        yield Doubt(
            DoubtCode.UNKNOWN_INGRESS_CONTROLLER,
            f"the ingress controller of {listed(names, 2)} is unknown and assumed never to fail",
        )
    unsupported = sorted({resource.kind for resource in entries.state.cluster.unmodelled} & OTHER_ROUTES)
    exposed = (key for key, service in entries.services.items() if unsupported and service.type in EXPOSED)
    uncounted = [key for key in (*entries.products, *exposed) if service_vertex(key) not in subjects.below_product]
    if uncounted and (unsupported or not entries.backends):
        reason = f"{unsupported[0]} is not supported" if unsupported else "no Ingress or HTTPRoute"
        yield Doubt(DoubtCode.UNKNOWN_ROUTES, f"{uncounted[0]} may be an entry point but is not counted ({reason})")


def _of_annotations(subjects: Subjects) -> Iterator[Doubt]:
    """Yield a caveat for the first route with an annotation that may call an unknown Service."""
    for entry in (route for route in subjects.routes if subjects.ways.entries.authenticating(route) is None):
        for key, _ in entry.route.annotations if entry.route else ():
            if (name := key.partition("/")[2]) in CALLING_OTHERS:
                yield Doubt(
                    DoubtCode.INGRESS_ANNOTATION, f"{entry.why} may depend on an unknown Service for its {name}"
                )
                return


def _of_addresses(subjects: Subjects) -> Iterator[Doubt]:
    """Yield a caveat for the first Service that the product depends on and that has ``externalIPs``."""
    for service in (vertex for vertex in subjects.below_product if vertex.kind == SERVICE):
        document = subjects.ways.written.document(*service)
        if document and (document.value.get("spec") or {}).get("externalIPs"):
            yield Doubt(
                DoubtCode.EXTERNAL_IPS, f"the externalIPs of {service.key} are assumed to survive node failures"
            )
            return


def _of_ports(subjects: Subjects) -> Iterator[Doubt]:
    """Yield a caveat for the first Service port that only some of the Service's pods have."""
    entries = subjects.ways.entries
    for key in (key for key in entries.services if service_vertex(key) in subjects.below_product):
        service, templates = entries.services[key], [entries.templates[workload] for workload in entries.workloads(key)]
        for port in service.ports:
            if len({port.is_port_of(template) for template in templates if service.reaches(template)}) > 1:
                yield Doubt(
                    DoubtCode.PARTIAL_PORT,
                    f"any pod of {key} counts as an endpoint, but only some have port {port.port}",
                )
                return


class Drift(NamedTuple):
    """Extra downtime of *vertex*, as a *share* of time, once the failure of *part* has co-located its replicas."""

    share: float
    vertex: Vertex
    part: int


def drifts(single_failures: Played) -> Iterator[Drift]:
    """Yield the cases in which one failure moves the replicas of a subject onto one node or zone.

    Kubernetes does not spread them again after the repair. Each later outage is assumed to last as long as the observed
    rescheduling.
    """
    failover_nodes, parts = single_failures.replicas.refuges, single_failures.replicas.parts

    def fatal_parts(nodes: Iterable[int], spare: int) -> set[int]:
        counts = Counter(part for node in nodes for part in failover_nodes.parts_of(node))
        return {part for part, count in counts.items() if count > spare}

    for vertex in single_failures.subjects.all:
        replicas, spare = single_failures.steady(vertex) if vertex in single_failures.places else ([], 0)
        nodes = {replica.pod: int(single_failures.state.pod_node[replica.pod]) for replica in replicas}
        fatal_today = fatal_parts(nodes.values(), spare)
        for part in sorted(
            {part for replica in replicas for part in single_failures.events.moving.get(replica, ())} - fatal_today
        ):
            recovery = single_failures.seen[part]
            if (
                newly_fatal := fatal_parts((recovery.moved.get(pod, node) for pod, node in nodes.items()), spare)
                - fatal_today
            ):
                moved_s = min(recovery.places[replica][0].to_s for replica in replicas if replica in recovery.places)
                share = sum(
                    min(moved_s, parts[fatal_part].mean_repair_s) / parts[fatal_part].mtbf_s
                    for fatal_part in sorted(newly_fatal)
                )
                yield Drift(share, vertex, part)


ASSUMED = {
    "failures": "components fail independently",
    "placement": "pods return to their current nodes after each failure",
    "regions": "a region fails zone by zone; one that has all nodes is cut off only at a rate set in the Model",
    "network partitions": "the side that loses the control plane is down",
    "capacity": "tested for every pair of node failures, and for three failures in small clusters only",
    "overlapping failures": "a replica that a second failure blocks is down for the mean overlap of the two",
    "downtime": "no pod answers, or the only pod with some data is down; overload, request errors, elections, "
    "full disks, rollouts and human error are not counted",
}


def notes(single_failures: Played) -> Iterator[tuple[str, str]]:
    """Yield the assumptions made for this cluster, as (subject, assumption) pairs."""
    if changed := single_failures.rest.changed:
        yield (
            "failure start",
            f"{human_duration(single_failures.rest.at_s)} into the run, once {listed(changed)} settled",
        )
    if single_failures.start.case.scenario.faults:
        yield "faults of the Scenario", "not simulated"
    yield from ASSUMED.items()
    if single_failures.model.dns and single_failures.graph.of_kind(ENTRY):
        yield "DNS failover", "users reach another node after half the cache TTL"
    names = listed([vertex.key for vertex in single_failures.subjects.product], 3)
    yield "overall availability", f"down while any of {names} is down; what is already down is excluded"
    services = (service_vertex(service.key) for service in single_failures.state.cluster.services)
    if others := sorted(vertex.key for vertex in services if vertex not in single_failures.subjects.all):
        yield listed(others), "not listed, because they have no long-running pods"
    permanent = (single_failures.failures[part] for part in single_failures.never_back)
    if disks := [failure.title for failure in permanent if failure.part.kind == kinds.DISK]:
        yield listed(disks), "recovery is manual; the repair and any known restore time are counted"
    if groups := sorted({group for recovery in single_failures.seen for group in recovery.shrunk}):
        yield listed(groups), "a member that lost its log is added again during the repair"
    pending_pods = (pod for pod, pairs in single_failures.replicas.crowding.pending.items() if pairs)
    if pending_workloads := sorted({workload_of(single_failures.state, pod) for pod in pending_pods}):
        yield (
            listed(pending_workloads),
            "Pending after two consecutive failures; simultaneous failures may hit other pods",
        )
    if hidden := int(pods_on_unknown_nodes(single_failures.state).sum()):
        yield f"nodes of {counted(hidden, 'pod')}", "unknown, so the simulated scheduler chose them"


def doubts(single_failures: Played) -> Iterator[Doubt]:
    """Yield the reasons why this cluster may be down for longer than the analysis counts."""
    for check in (
        _doubts_of_return,
        _doubts_of_runs,
        _doubts_of_needs,
        _doubts_of_routes,
        _doubts_of_outside,
        _doubts_of_replicas,
        _doubts_of_room,
        _doubts_of_data,
        _doubts_of_moves,
        _doubts_of_copies,
        _doubts_of_drift,
    ):
        yield from check(single_failures)


def _share_down(failure: Failure) -> float:
    """Return the long-run fraction of time during which the part of *failure* is down."""
    return failure.part.mean_repair_s / (failure.part.mtbf_s + failure.part.mean_repair_s)


def _a_year(share: float) -> str:
    """Format a fraction of time as yearly downtime, such as ``~13m a year``."""
    return f"{minutes_text(share * YEAR_S / 60)} a year"


def _doubts_of_return(single_failures: Played) -> Iterator[Doubt]:
    """Yield caveats for workloads that may not recover after a repair: manual recovery, lost logs, startup cycles."""
    if parts := [part for part in single_failures.never_back if single_failures.failures[part].part.kind != kinds.DISK]:
        titles = [single_failures.failures[part].title for part in parts]
        names = sorted(set().union(*(single_failures.never_back[part] for part in parts)))
        yield Doubt(
            DoubtCode.MANUAL_RECOVERY, f"{listed(names, 2)} may need manual recovery after {listed(titles, 2)} fails"
        )
    disks_intact = (
        recovery
        for failure, recovery in zip(single_failures.failures, single_failures.seen, strict=True)
        if failure.part.kind != kinds.DISK
    )
    if groups := sorted({group for recovery in disks_intact for group in recovery.shrunk}):
        yield Doubt(
            DoubtCode.LOST_CONSENSUS_LOG,
            f"members of {listed(groups, 2)} restart without their log, so separate failures can cost quorum",
        )
    pods = (
        replicas[0].pod
        for owner, replicas in single_failures.places.items()
        if owner in single_failures.graph.workloads and replicas
    )
    admission_dependencies = (dependency for pod in pods for dependency in single_failures.webhooks(pod))
    if waiting := [workload.key for workload in waiting_in_cycles(single_failures.graph, admission_dependencies)]:
        yield Doubt(
            DoubtCode.STARTUP_CYCLE,
            f"a startup or probe cycle can keep {listed(waiting, 2)} down until an operator steps in",
        )


def _doubts_of_runs(single_failures: Played) -> Iterator[Doubt]:
    """Yield a caveat for subjects that go down later in a run without any failure."""
    longest_s = max((failure.duration_s + failure.starts_s for failure in single_failures.failures), default=0.0)
    later = single_failures.beyond_quiet(
        single_failures.recoveries.read(single_failures.recoveries.health((), longest_s), 0.0)
    )
    if names := [vertex.key for vertex in single_failures.subjects.asked if vertex in later.vertices]:
        yield Doubt(DoubtCode.BASELINE_OUTAGES, f"outages of {listed(names, 2)} without any failure are not counted")


def _doubts_of_needs(single_failures: Played) -> Iterator[Doubt]:
    """Yield a caveat for probes whose effect under several failures is only approximated.

    These are liveness probes that a failure can trip, and readiness probes that a control-plane node failure can trip.
    """
    failover_nodes = single_failures.replicas.refuges
    control_plane_parts = {part for node in single_failures.start.roles.nodes for part in failover_nodes.parts_of(node)}
    workloads = set[str]()
    for dependency in single_failures.probing:
        parts = single_failures.probes.parts[dependency.source]
        if dependency.kind != ALIVE:
            parts = parts & control_plane_parts
        if parts:
            workloads.add(dependency.source.key)
    if names := sorted(workloads):
        yield Doubt(
            DoubtCode.FAILING_PROBES, f"failing probes of {listed(names, 2)} are simulated for single failures only"
        )


def _doubts_of_routes(single_failures: Played) -> Iterator[Doubt]:
    """Yield caveats for ``internalTrafficPolicy: Local`` and for entry points."""
    graph, services = single_failures.graph, single_failures.state.cluster.services
    local = (service_vertex(service.key) for service in services if service.internal_traffic_policy == "Local")
    called = {
        dependency.target for dependency in graph.dependencies if dependency.kind == ANSWER or dependency.acts_on_pods
    }
    if names := sorted(service.key for service in local if service in called):
        yield Doubt(DoubtCode.LOCAL_TRAFFIC_POLICY, f"internalTrafficPolicy: Local of {listed(names, 2)} is ignored")
    yield from doubts_of_entries(single_failures.subjects)


def _doubts_of_outside(single_failures: Played) -> Iterator[Doubt]:
    """Yield caveats for dependencies outside the cluster, and for links that cut users off from all nodes."""
    graph, services = single_failures.graph, single_failures.state.cluster.services
    without_pods = {service_vertex(service.key) for service in services if not service.selector}.difference(
        single_failures.subjects.all
    )
    dependencies = (
        dependency
        for vertex in graph.with_dependencies(single_failures.subjects.asked)
        for dependency in graph.needs(vertex)
    )
    called = {
        dependency.target
        for dependency in dependencies
        if dependency.is_certain and (dependency.kind == ANSWER or dependency.acts_on_pods)
    }
    outside = (
        vertex for vertex in called if vertex.kind == EXTERNAL or (vertex in without_pods and not graph.needs(vertex))
    )
    state = single_failures.state
    hosts = {
        host for pod in single_failures.pods for host in file_servers(state, state.templates[state.pod_template[pod]])
    }
    nfs_servers = (
        f"NFS server {host or 'of unknown address'}" for host in hosts if not server_in_cluster(state.cluster, host)
    )
    if names := sorted([*(vertex.key for vertex in outside), *nfs_servers]):
        yield Doubt(
            DoubtCode.EXTERNAL_DEPENDENCY, f"external dependencies are assumed never to fail: {listed(names, 2)}"
        )
    for part, failed_nodes in single_failures.replicas.refuges.lost.items():
        failure, has_all = (
            single_failures.failures[part],
            len(failed_nodes) == (single_failures.state.node_down == 0).sum(),
        )
        if failure.part.kind == kinds.LINK and has_all and not single_failures.seen[part].vertices:
            downtime = _a_year(_share_down(failure))
            yield Doubt(
                DoubtCode.CLUSTER_UNREACHABLE,
                f"users cannot reach the cluster while {failure.title} is down ({downtime}, not counted)",
            )


def _doubts_of_replicas(single_failures: Played) -> Iterator[Doubt]:
    """Yield caveats for replicated stores whose failover time or replication is not modeled."""
    state, with_failover, unknown = single_failures.state, list[str](), list[str]()
    voters = {
        replica.pod
        for group in single_failures.graph.of_kind(GROUP)
        for replica in single_failures.places.get(group, ())
    }
    for workload in sorted(
        workload for workload in single_failures.graph.workloads if len(single_failures.places.get(workload, ())) > 1
    ):
        pod = single_failures.places[workload][0].pod
        store = store_in_force(single_failures.model.stores, workload.namespace, workload.name)
        if store and store.replicas and (store.failover_s[1] if store.failover_s else pod not in voters):
            with_failover.append(workload.key)
        elif not store and pod not in voters and keeps_data(state.templates[state.pod_template[pod]]):
            unknown.append(workload.key)
    if with_failover:
        yield Doubt(DoubtCode.FAILOVER_TIME, f"the failover time of {listed(with_failover, 2)} is not counted")
    if unknown:
        yield Doubt(
            DoubtCode.UNKNOWN_REPLICATION,
            f"the pods of {listed(unknown, 2)} are assumed to share all data; set stores in the Model",
        )


def _doubts_of_room(single_failures: Played) -> Iterator[Doubt]:
    """Yield caveats for preemption, OOM kills and untested capacity after multiple failures."""
    if names := sorted(
        {workload_of(single_failures.state, pod) for pod in single_failures.replicas.crowding.preempted}
    ):
        yield Doubt(
            DoubtCode.PREEMPTION, f"multiple failures preempt {listed(names, 2)}; the victims vary between runs"
        )
    if oom_parts := single_failures.replicas.crowding.overfilling:
        titles = [single_failures.failures[part].title for part in oom_parts]
        yield Doubt(DoubtCode.OUT_OF_MEMORY, f"OOM kills after the failure of {listed(titles, 2)} are not counted")
    if untested_share := single_failures.replicas.crowding.untried:
        yield Doubt(
            DoubtCode.UNTESTED_CAPACITY,
            f"capacity was not tested for some pairs of failures ({_a_year(min(untested_share, 1.0))})",
        )


def _doubts_of_data(single_failures: Played) -> Iterator[Doubt]:
    """Yield a caveat for data that a disk failure erases and whose restore time is unknown."""
    if unrestored := [workload for workload, is_known in single_failures.restores().items() if not is_known]:
        yield Doubt(
            DoubtCode.UNKNOWN_RESTORE, f"a disk failure erases {listed(unrestored, 2)}; the restore time is not counted"
        )


def _doubts_of_moves(single_failures: Played) -> Iterator[Doubt]:
    """Yield caveats for pods that leave hostPath or emptyDir data behind when they are replaced."""
    state, moved_share = (
        single_failures.state,
        defaultdict[int, float](float),
    )  # by pod: fraction of time on another node
    for failure, recovery in zip(single_failures.failures, single_failures.seen, strict=True):
        for pod in (pod for pod, node in recovery.moved.items() if node not in (PENDING, state.pod_node[pod])):
            moved_share[pod] += _share_down(failure)

    def workload_names(pods: Iterable[int]) -> str:
        return listed(sorted({workload_of(state, pod) for pod in pods}), 2)

    if pods := [pod for pod in moved_share if has_data_in_host_path(state, pod) or required_paths(state, pod)]:
        downtime = _a_year(max(moved_share[pod] for pod in pods))
        yield Doubt(
            DoubtCode.HOST_PATH,
            f"the hostPath of {workload_names(pods)} stays on the failed node ({downtime}, not counted)",
        )
    replaced = {pod for recovery in single_failures.seen for pod in recovery.moved}
    if pods := [pod for pod in replaced if data_directories(state, pod, empty_dirs(state, pod))]:
        yield Doubt(
            DoubtCode.EPHEMERAL_DATA, f"{workload_names(pods)} may restart empty, which is counted as recovered"
        )


def _doubts_of_copies(single_failures: Played) -> Iterator[Doubt]:
    """Yield a caveat for the first part whose failure may take down every replica of a volume."""
    state, failed_nodes = single_failures.state, single_failures.replicas.refuges.lost
    pvcs = {pvc for pod in single_failures.pods for pvc in claims_of(state, pod)}
    volumes = [
        volume for volume in state.storage.volumes.values() if volume.claim in pvcs and not disk_nodes(state, volume)
    ]
    for part, nodes in failed_nodes.items():
        copies = only_nodes(state, volumes, nodes) if len(nodes) < len(state.nodes) else {}
        if names := sorted(volume.claim for volume in volumes if copies.get(volume.name, []) != []):
            title = single_failures.failures[part].title
            yield Doubt(
                DoubtCode.VOLUME_REPLICAS, f"the failure of {title} may take all volume replicas of {listed(names, 2)}"
            )
            return


def _doubts_of_drift(single_failures: Played) -> Iterator[Doubt]:
    """Yield a caveat if replicas that a failure co-locates add at least one second of downtime per year."""
    relevant = set(single_failures.graph.with_dependencies(single_failures.subjects.asked))
    significant = (
        colocation
        for colocation in drifts(single_failures)
        if colocation.vertex in relevant and colocation.share * YEAR_S >= 1
    )
    if worst_first := sorted(significant, key=lambda colocation: -colocation.share):
        names = list(dict.fromkeys(colocation.vertex.key for colocation in worst_first))
        downtime = _a_year(worst_first[0].share)
        yield Doubt(
            DoubtCode.COLOCATED_REPLICAS,
            f"a failure can leave the replicas of {listed(names, 2)} co-located (adds {downtime})",
        )
