"""List the assumptions of the availability analysis, and detect downtime that it does not count."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum, auto
from typing import NamedTuple

from gxsim.analysis.base.state.volume_replicas import find_sole_replica_nodes
from gxsim.analysis.failures.outage.ingress_paths import describe_blocked_ingress
from gxsim.commands.failures.availability import rates as kinds
from gxsim.commands.failures.availability.components import PartFailure, has_data_in_host_path
from gxsim.commands.failures.availability.fault_tree.histories import YEAR_S
from gxsim.commands.failures.availability.formatting import format_downtime
from gxsim.commands.failures.availability.gates import find_startup_cycles
from gxsim.commands.failures.availability.single_failures import SingleFailures
from gxsim.commands.failures.availability.subjects import SubjectSelection
from gxsim.kube.datastores.catalog import keeps_data
from gxsim.kube.datastores.resolution import index_declared_stores
from gxsim.kube.kubelet.node_local_data import data_directories, empty_dirs, required_paths
from gxsim.kube.state import PENDING, pod_workload_key
from gxsim.kube.state.selection import pods_on_unknown_nodes
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.kube.state.workloads import Jobs
from gxsim.loader.objects.ingress_annotations import EXTERNAL_CALL_NAMES
from gxsim.model.spec.dependencies import ALIVE, ANSWER
from gxsim.simulation.dependencies.graph import ENTRY, EXTERNAL, GROUP, SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.infrastructure import find_server_in_cluster, nfs_hosts
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.util.units import counted, human_duration, listed


class CaveatCode(Enum):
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


class Caveat(NamedTuple):
    """Downtime that is not counted. ``text`` is a clause without a final period."""

    code: CaveatCode
    text: str


# Kinds from Istio, Traefik, OpenShift, Contour and the Gateway API that route to Services.
UNSUPPORTED_ROUTE_KINDS = frozenset("VirtualService IngressRoute Route HTTPProxy GRPCRoute TCPRoute TLSRoute".split())


def find_ingress_caveats(subjects: SubjectSelection) -> Iterator[Caveat]:
    """Yield the caveats about the entry points through which users reach the product."""
    yield from _check_blocked_ingress(subjects)
    yield from _check_ingress_controllers(subjects)
    yield from _check_ingress_annotations(subjects)
    yield from _check_external_ips(subjects)
    yield from _check_partial_ports(subjects)


def _check_blocked_ingress(subjects: SubjectSelection) -> Iterator[Caveat]:
    """Yield a caveat for blocked entry points that are not already reported as down."""
    if blocked := [
        blocked_entry for blocked_entry in subjects.closed if blocked_entry not in subjects.shut_out.values()
    ]:
        yield Caveat(CaveatCode.BLOCKED_INGRESS, describe_blocked_ingress(blocked))


def _check_ingress_controllers(subjects: SubjectSelection) -> Iterator[Caveat]:
    """Yield caveats for unknown ingress controllers, and for possible entry points that are not counted."""
    entries = subjects.ways.entries
    if names := sorted({route.service for route in subjects.routes if not route.proxy} - entries.products.keys()):
        yield Caveat(
            CaveatCode.UNKNOWN_INGRESS_CONTROLLER,
            f"the ingress controller of {listed(names, 2)} is unknown and assumed never to fail",
        )
    unsupported = sorted({resource.kind for resource in entries.state.cluster.unmodelled} & UNSUPPORTED_ROUTE_KINDS)
    exposed = (key for key, service in entries.services.items() if unsupported and service.type in EXPOSED)
    uncounted = [
        key for key in (*entries.products, *exposed) if service_vertex(key) not in subjects.product_dependencies
    ]
    if uncounted and (unsupported or not entries.backends):
        reason = f"{unsupported[0]} is not supported" if unsupported else "no Ingress or HTTPRoute"
        yield Caveat(CaveatCode.UNKNOWN_ROUTES, f"{uncounted[0]} may be an entry point but is not counted ({reason})")


def _check_ingress_annotations(subjects: SubjectSelection) -> Iterator[Caveat]:
    """Yield a caveat for the first route with an annotation that may call an unknown Service."""
    for entry in (route for route in subjects.routes if subjects.ways.entries.auth_service(route) is None):
        for key, _ in entry.route.annotations if entry.route else ():
            if (name := key.partition("/")[2]) in EXTERNAL_CALL_NAMES:
                yield Caveat(
                    CaveatCode.INGRESS_ANNOTATION, f"{entry.why} may depend on an unknown Service for its {name}"
                )
                return


def _check_external_ips(subjects: SubjectSelection) -> Iterator[Caveat]:
    """Yield a caveat for the first Service that the product depends on and that has ``externalIPs``."""
    for service in (vertex for vertex in subjects.product_dependencies if vertex.kind == SERVICE):
        document = subjects.ways.written.document(*service)
        if document and (document.value.get("spec") or {}).get("externalIPs"):
            yield Caveat(
                CaveatCode.EXTERNAL_IPS, f"the externalIPs of {service.key} are assumed to survive node failures"
            )
            return


def _check_partial_ports(subjects: SubjectSelection) -> Iterator[Caveat]:
    """Yield a caveat for the first Service port that only some of the Service's pods have."""
    entries = subjects.ways.entries
    for key in (key for key in entries.services if service_vertex(key) in subjects.product_dependencies):
        service, templates = entries.services[key], entries.templates[key]
        for port in service.ports:
            if len({port.is_port_of(template) for template in templates if service.reaches(template)}) > 1:
                yield Caveat(
                    CaveatCode.PARTIAL_PORT,
                    f"any pod of {key} counts as an endpoint, but only some have port {port.port}",
                )
                return


class Colocation(NamedTuple):
    """Extra downtime of *vertex*, as a *share* of time, once the failure of *part* has co-located its replicas."""

    share: float
    vertex: Vertex
    part: int


def find_colocations(single_failures: SingleFailures) -> Iterator[Colocation]:
    """Yield the cases in which one failure moves the replicas of a subject onto one node or zone.

    Kubernetes does not spread them again after the repair. Each later outage is assumed to last as long as the observed
    rescheduling.
    """
    failover_nodes, parts = single_failures.replicas.failover_nodes, single_failures.replicas.parts

    def fatal_parts(nodes: Iterable[int], spare: int) -> set[int]:
        """Return the parts whose failure takes down more than *spare* replicas, given the node of each replica."""
        counts = Counter(part for node in nodes for part in failover_nodes.parts_affecting(node))
        return {part for part, count in counts.items() if count > spare}

    for vertex in single_failures.subjects.all:
        replicas, spare = (
            single_failures.healthy_replicas(vertex) if vertex in single_failures.replica_slots else ([], 0)
        )
        nodes = {replica.pod: int(single_failures.state.pod_node[replica.pod]) for replica in replicas}
        fatal_today = fatal_parts(nodes.values(), spare)
        moving = {part for replica in replicas for part in single_failures.events.moving.get(replica, ())}
        for part in sorted(moving - fatal_today):
            recovery = single_failures.observed[part]
            new_nodes = (recovery.moved.get(pod, node) for pod, node in nodes.items())
            if newly_fatal := fatal_parts(new_nodes, spare) - fatal_today:
                moved_s = min(
                    recovery.replicas[replica][0].to_s for replica in replicas if replica in recovery.replicas
                )
                share = sum(
                    min(moved_s, parts[fatal_part].mean_repair_s) / parts[fatal_part].mtbf_s
                    for fatal_part in sorted(newly_fatal)
                )
                yield Colocation(share, vertex, part)


GENERAL_ASSUMPTIONS = {
    "failures": "components fail independently",
    "placement": "pods return to their current nodes after each failure",
    "regions": "a region fails zone by zone; one that has all nodes is cut off only at a rate set in the Model",
    "network partitions": "the side that loses the control plane is down",
    "capacity": "tested for every pair of node failures, and for three failures in small clusters only",
    "overlapping failures": "a replica that a second failure blocks is down for the mean overlap of the two",
    "downtime": "no pod answers, or the only pod with some data is down; overload, request errors, elections, "
    "full disks, rollouts and human error are not counted",
}


def list_assumptions(single_failures: SingleFailures) -> Iterator[tuple[str, str]]:
    """Yield the assumptions made for this cluster, as (subject, assumption) pairs."""
    if changed := single_failures.steady_state.changed:
        start = human_duration(single_failures.steady_state.at_s)
        yield "failure start", f"{start} into the run, once {listed(changed)} settled"
    if single_failures.start.case.scenario.faults:
        yield "faults of the Scenario", "not simulated"
    if omitted := single_failures.state.records.read(Jobs).omitted:
        yield f"short Jobs of {counted(len(omitted), 'CronJob')}", "not simulated, so they take no capacity"
    yield from GENERAL_ASSUMPTIONS.items()
    if single_failures.model.dns and single_failures.graph.vertices_by_kind(ENTRY):
        yield "DNS failover", "users reach another node after half the cache TTL"
    names = listed([vertex.key for vertex in single_failures.subjects.product], 3)
    yield "overall availability", f"down while any of {names} is down; what is already down is excluded"
    services = (service_vertex(service.key) for service in single_failures.state.cluster.services)
    if others := sorted(vertex.key for vertex in services if vertex not in single_failures.subjects.all):
        yield listed(others), "not listed, because they have no long-running pods"
    permanent = (single_failures.failures[part] for part in single_failures.unrecovered)
    if disks := [failure.title for failure in permanent if failure.part.kind == kinds.DISK]:
        yield listed(disks), "recovery is manual; the repair and any known restore time are counted"
    if groups := sorted({group for recovery in single_failures.observed for group in recovery.shrunk}):
        yield listed(groups), "a member that lost its log is added again during the repair"
    pending_pods = (pod for pod, pairs in single_failures.replicas.capacity_conflicts.pending.items() if pairs)
    if pending_workloads := sorted({pod_workload_key(single_failures.state, pod) for pod in pending_pods}):
        yield (
            listed(pending_workloads),
            "Pending after two consecutive failures; simultaneous failures may hit other pods",
        )
    if hidden := int(pods_on_unknown_nodes(single_failures.state).sum()):
        yield f"nodes of {counted(hidden, 'pod')}", "unknown, so the simulated scheduler chose them"


def find_caveats(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield the reasons why this cluster may be down for longer than the analysis counts."""
    yield from _check_recovery(single_failures)
    yield from _check_baseline(single_failures)
    yield from _check_probes(single_failures)
    yield from _check_routing(single_failures)
    yield from _check_external_dependencies(single_failures)
    yield from _check_replication(single_failures)
    yield from _check_capacity(single_failures)
    yield from _check_restores(single_failures)
    yield from _check_node_local_data(single_failures)
    yield from _check_volume_replicas(single_failures)
    yield from _check_colocation(single_failures)


def _share_down(failure: PartFailure) -> float:
    """Return the long-run fraction of time during which the part of *failure* is down."""
    return failure.part.mean_repair_s / (failure.part.mtbf_s + failure.part.mean_repair_s)


def _format_yearly(share: float) -> str:
    """Format a fraction of time as yearly downtime, such as ``~13m a year``."""
    return f"{format_downtime(share * YEAR_S / 60)} a year"


def _check_recovery(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield caveats for workloads that may not recover after a repair: manual recovery, lost logs, startup cycles."""
    if parts := [
        part for part in single_failures.unrecovered if single_failures.failures[part].part.kind != kinds.DISK
    ]:
        titles = [single_failures.failures[part].title for part in parts]
        names = sorted(set().union(*(single_failures.unrecovered[part] for part in parts)))
        yield Caveat(
            CaveatCode.MANUAL_RECOVERY,
            f"{listed(names, 2)} may need manual recovery after the failure of {listed(titles, 2, 'or')}",
        )
    disks_intact = (
        recovery
        for failure, recovery in zip(single_failures.failures, single_failures.observed, strict=True)
        if failure.part.kind != kinds.DISK
    )
    if groups := sorted({group for recovery in disks_intact for group in recovery.shrunk}):
        yield Caveat(
            CaveatCode.LOST_CONSENSUS_LOG,
            f"members of {listed(groups, 2)} restart without their log, so separate failures can cost quorum",
        )
    pods = (
        replicas[0].pod
        for owner, replicas in single_failures.replica_slots.items()
        if owner in single_failures.graph.workloads and replicas
    )
    admission_dependencies = (dependency for pod in pods for dependency in single_failures.webhook_dependencies(pod))
    if waiting := [workload.key for workload in find_startup_cycles(single_failures.graph, admission_dependencies)]:
        yield Caveat(
            CaveatCode.STARTUP_CYCLE,
            f"a startup or probe cycle can keep {listed(waiting, 2)} down until an operator steps in",
        )


def _check_baseline(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield a caveat for subjects that go down later in a run without any failure."""
    longest_s = max((failure.duration_s + failure.starts_s for failure in single_failures.failures), default=0.0)
    simulator = single_failures.simulator
    later = single_failures.exclude_baseline(simulator.read(simulator.run_faults((), longest_s), 0.0))
    if names := [vertex.key for vertex in single_failures.subjects.reported if vertex in later.vertices]:
        yield Caveat(CaveatCode.BASELINE_OUTAGES, f"outages of {listed(names, 2)} without any failure are not counted")


def _check_probes(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield a caveat for probes whose effect under several failures is only approximated.

    These are liveness probes that a failure can trip, and readiness probes that a control-plane node failure can trip.
    """
    failover_nodes = single_failures.replicas.failover_nodes
    control_plane_parts = {*failover_nodes.parts_affecting(node) for node in single_failures.start.roles.nodes}
    workloads = set[str]()
    for dependency in single_failures.probed_dependencies:
        parts = single_failures.probes.parts[dependency.source]
        if dependency.kind != ALIVE:
            parts = parts & control_plane_parts
        if parts:
            workloads.add(dependency.source.key)
    if names := sorted(workloads):
        yield Caveat(
            CaveatCode.FAILING_PROBES, f"failing probes of {listed(names, 2)} are simulated for single failures only"
        )


def _check_routing(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield caveats for ``internalTrafficPolicy: Local`` and for entry points."""
    graph, services = single_failures.graph, single_failures.state.cluster.services
    local = (service_vertex(service.key) for service in services if service.internal_traffic_policy == "Local")
    called = {
        dependency.target for dependency in graph.dependencies if dependency.kind == ANSWER or dependency.affects_pods
    }
    if names := sorted(service.key for service in local if service in called):
        yield Caveat(CaveatCode.LOCAL_TRAFFIC_POLICY, f"internalTrafficPolicy: Local of {listed(names, 2)} is ignored")
    yield from find_ingress_caveats(single_failures.subjects)


def _check_external_dependencies(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield caveats for dependencies outside the cluster, and for links that cut users off from all nodes."""
    graph, services = single_failures.graph, single_failures.state.cluster.services
    without_pods = {service_vertex(service.key) for service in services if not service.selector}.difference(
        single_failures.subjects.all
    )
    needed = graph.with_dependencies(single_failures.subjects.reported)
    dependencies = (*graph.direct_dependencies(vertex) for vertex in needed)
    called = {
        dependency.target
        for dependency in dependencies
        if dependency.is_certain and (dependency.kind == ANSWER or dependency.affects_pods)
    }
    outside = (
        vertex
        for vertex in called
        if vertex.kind == EXTERNAL or (vertex in without_pods and not graph.direct_dependencies(vertex))
    )
    state = single_failures.state
    hosts = {host for pod in single_failures.pods for host in nfs_hosts(state, state.template_of(pod))}
    nfs_servers = (
        f"NFS server {host or 'of unknown address'}"
        for host in hosts
        if not find_server_in_cluster(state.cluster, host)
    )
    if names := sorted([*(vertex.key for vertex in outside), *nfs_servers]):
        yield Caveat(
            CaveatCode.EXTERNAL_DEPENDENCY, f"external dependencies are assumed never to fail: {listed(names, 2)}"
        )
    for part, failed_nodes in single_failures.replicas.failover_nodes.failed_nodes.items():
        failure, has_all = single_failures.failures[part], len(failed_nodes) == (state.node_down == 0).sum()
        if failure.part.kind == kinds.LINK and has_all and not single_failures.observed[part].vertices:
            downtime = _format_yearly(_share_down(failure))
            yield Caveat(
                CaveatCode.CLUSTER_UNREACHABLE,
                f"users cannot reach the cluster while {failure.title} is down ({downtime}, not counted)",
            )


def _check_replication(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield caveats for replicated stores whose failover time or replication is not modeled."""
    state, with_failover, unknown = single_failures.state, list[str](), list[str]()
    slots, groups = single_failures.replica_slots, single_failures.graph.vertices_by_kind(GROUP)
    voters = {replica.pod for group in groups for replica in slots.get(group, ())}
    stores = index_declared_stores(state, single_failures.model)
    replicated = (workload for workload in single_failures.graph.workloads if len(slots.get(workload, ())) > 1)
    for workload in sorted(replicated):
        pod = slots[workload][0].pod
        store = stores.get((workload.namespace, workload.name))
        if (group := state.template_of(pod).managed) and group.component.role:
            continue  # its failover is simulated
        if store and store.replicas and (store.failover_s[1] if store.failover_s else pod not in voters):
            with_failover.append(workload.key)
        elif not store and pod not in voters and keeps_data(state.template_of(pod)):
            unknown.append(workload.key)
    if with_failover:
        yield Caveat(CaveatCode.FAILOVER_TIME, f"the failover time of {listed(with_failover, 2)} is not counted")
    if unknown:
        yield Caveat(
            CaveatCode.UNKNOWN_REPLICATION,
            f"the pods of {listed(unknown, 2)} are assumed to share all data",
        )


def _check_capacity(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield caveats for preemption, OOM kills and untested capacity after multiple failures."""
    conflicts = single_failures.replicas.capacity_conflicts
    if names := sorted({pod_workload_key(single_failures.state, pod) for pod in conflicts.preempted}):
        yield Caveat(
            CaveatCode.PREEMPTION, f"multiple failures preempt {listed(names, 2)}; the victims vary between runs"
        )
    if oom_parts := conflicts.oom_parts:
        titles = [single_failures.failures[part].title for part in oom_parts]
        yield Caveat(CaveatCode.OUT_OF_MEMORY, f"OOM kills after the failure of {listed(titles, 2)} are not counted")
    if untested_share := conflicts.untested_share:
        yield Caveat(
            CaveatCode.UNTESTED_CAPACITY,
            f"capacity was not tested for some pairs of failures ({_format_yearly(min(untested_share, 1.0))})",
        )


def _check_restores(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield a caveat for data that a disk failure erases and whose restore time is unknown."""
    if text := describe_unknown_restores(single_failures.restores()):
        yield Caveat(CaveatCode.UNKNOWN_RESTORE, text)


def describe_unknown_restores(restores: Mapping[str, bool]) -> str:
    """Name the workloads whose restore time is not known according to *restores*; "" if there are none."""
    unrestored = [workload for workload, is_known in restores.items() if not is_known]
    return f"a disk failure erases {listed(unrestored, 2)}; the restore time is not counted" if unrestored else ""


def _check_node_local_data(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield caveats for pods that leave hostPath or emptyDir data behind when they are replaced."""
    state = single_failures.state
    moved_share = defaultdict[int, float](float)  # by pod: fraction of time on another node
    for failure, recovery in zip(single_failures.failures, single_failures.observed, strict=True):
        for pod in (pod for pod, node in recovery.moved.items() if node not in (PENDING, state.pod_node[pod])):
            moved_share[pod] += _share_down(failure)

    def workload_names(pods: Iterable[int]) -> str:
        return listed(sorted({pod_workload_key(state, pod) for pod in pods}), 2)

    if pods := [pod for pod in moved_share if has_data_in_host_path(state, pod) or required_paths(state, pod)]:
        downtime = _format_yearly(max(moved_share[pod] for pod in pods))
        yield Caveat(
            CaveatCode.HOST_PATH,
            f"the hostPath of {workload_names(pods)} stays on the failed node ({downtime}, not counted)",
        )
    replaced = {pod for recovery in single_failures.observed for pod in recovery.moved}
    if pods := [pod for pod in replaced if data_directories(state, pod, empty_dirs(state, pod))]:
        yield Caveat(
            CaveatCode.EPHEMERAL_DATA, f"{workload_names(pods)} may restart empty, which is counted as recovered"
        )


def _check_volume_replicas(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield a caveat for the first part whose failure may take down every replica of a volume."""
    state, failed_nodes = single_failures.state, single_failures.replicas.failover_nodes.failed_nodes
    pvcs = {pvc for pod in single_failures.pods for pvc in state.template_of(pod).persistent_claim_keys}
    volumes = [
        volume for volume in state.storage.volumes.values() if volume.claim in pvcs and not disk_nodes(state, volume)
    ]
    for part, nodes in failed_nodes.items():
        copies = find_sole_replica_nodes(state, volumes, nodes) if len(nodes) < len(state.nodes) else {}
        if names := sorted(volume.claim for volume in volumes if copies.get(volume.name, []) != []):
            title = single_failures.failures[part].title
            yield Caveat(
                CaveatCode.VOLUME_REPLICAS, f"the failure of {title} may take all volume replicas of {listed(names, 2)}"
            )
            return


def _check_colocation(single_failures: SingleFailures) -> Iterator[Caveat]:
    """Yield a caveat if replicas that a failure co-locates add at least one second of downtime per year."""
    relevant = set(single_failures.graph.with_dependencies(single_failures.subjects.reported))
    significant = (
        colocation
        for colocation in find_colocations(single_failures)
        if colocation.vertex in relevant and colocation.share * YEAR_S >= 1
    )
    if worst_first := sorted(significant, key=lambda colocation: -colocation.share):
        names = list(dict.fromkeys(colocation.vertex.key for colocation in worst_first))
        downtime = _format_yearly(worst_first[0].share)
        yield Caveat(
            CaveatCode.COLOCATED_REPLICAS,
            f"a failure can leave the replicas of {listed(names, 2)} co-located (adds {downtime})",
        )
