"""What the structure of a cluster assumes, and why that cluster may be down for longer than it says."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

from gxsim.analysis.availability import rates as kinds
from gxsim.analysis.availability.components import Failure
from gxsim.analysis.availability.data import has_data_in_host_path
from gxsim.analysis.availability.doubts import Doubt, DoubtCode
from gxsim.analysis.availability.drift import drifts
from gxsim.analysis.availability.fault_tree.histories import YEAR_S
from gxsim.analysis.availability.gates import waiting_in_cycles
from gxsim.analysis.availability.ingress_caveats import doubts_of_entries
from gxsim.analysis.availability.single_failures import Played
from gxsim.analysis.availability.words import minutes_text
from gxsim.analysis.outage.lost_data import claims_of
from gxsim.analysis.outage.volume_replicas import only_nodes
from gxsim.kube.datastores.catalog import keeps_data
from gxsim.kube.kubelet.empty_dirs import data_directories, empty_dirs
from gxsim.kube.kubelet.host_paths import required_paths
from gxsim.kube.state import PENDING, workload_of
from gxsim.kube.state.selection import pods_on_unknown_nodes
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.spec.dependencies import ALIVE, ANSWER
from gxsim.model.spec.storage import store_in_force
from gxsim.simulation.dependencies.file_servers import file_servers, server_in_cluster
from gxsim.simulation.dependencies.graph import ENTRY, EXTERNAL, GROUP, service_vertex
from gxsim.util.units import counted, human_duration, listed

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


def notes(played: Played) -> Iterator[tuple[str, str]]:
    """What is assumed of this cluster, as subject and assumption."""
    if changed := played.rest.changed:
        yield "failure start", f"{human_duration(played.rest.at_s)} into the run, once {listed(changed)} settled"
    if played.start.case.scenario.faults:
        yield "faults of the Scenario", "not simulated"
    yield from ASSUMED.items()
    if played.model.dns and played.graph.of_kind(ENTRY):
        yield "DNS failover", "users reach another node after half the cache TTL"
    names = listed([vertex.key for vertex in played.subjects.product], 3)
    yield "overall availability", f"down while any of {names} is down; what is already down is excluded"
    services = (service_vertex(service.key) for service in played.state.cluster.services)
    if others := sorted(vertex.key for vertex in services if vertex not in played.subjects.all):
        yield listed(others), "not listed, because they have no long-running pods"
    lasting = (played.failures[part] for part in played.never_back)
    if disks := [failure.title for failure in lasting if failure.part.kind == kinds.DISK]:
        yield listed(disks), "recovery is manual; the repair and any known restore time are counted"
    if groups := sorted({group for recovery in played.seen for group in recovery.shrunk}):
        yield listed(groups), "a member that lost its log is added again during the repair"
    crowded_out = (pod for pod, pairs in played.replicas.crowding.pending.items() if pairs)
    if crowded := sorted({workload_of(played.state, pod) for pod in crowded_out}):
        yield listed(crowded), "Pending after two consecutive failures; simultaneous failures may hit other pods"
    if hidden := int(pods_on_unknown_nodes(played.state).sum()):
        yield f"nodes of {counted(hidden, 'pod')}", "unknown, so the simulated scheduler chose them"


def doubts(played: Played) -> Iterator[Doubt]:
    """Why this cluster may be down for longer than is counted."""
    for of_one_kind in (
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
        yield from of_one_kind(played)


def _share_down(failure: Failure) -> float:
    return failure.part.mean_repair_s / (failure.part.mtbf_s + failure.part.mean_repair_s)


def _a_year(share: float) -> str:
    return f"{minutes_text(share * YEAR_S / 60)} a year"


def _doubts_of_return(played: Played) -> Iterator[Doubt]:
    if parts := [part for part in played.never_back if played.failures[part].part.kind != kinds.DISK]:
        titles = [played.failures[part].title for part in parts]
        names = sorted(set().union(*(played.never_back[part] for part in parts)))
        yield Doubt(
            DoubtCode.MANUAL_RECOVERY, f"{listed(names, 2)} may need manual recovery after {listed(titles, 2)} fails"
        )
    with_disks = (seen for one, seen in zip(played.failures, played.seen, strict=True) if one.part.kind != kinds.DISK)
    if groups := sorted({group for recovery in with_disks for group in recovery.shrunk}):
        yield Doubt(
            DoubtCode.LOST_CONSENSUS_LOG,
            f"members of {listed(groups, 2)} restart without their log, so separate failures can cost quorum",
        )
    pods = (places[0].pod for owner, places in played.places.items() if owner in played.graph.workloads and places)
    admitted = (need for pod in pods for need in played.webhooks(pod))
    if waiting := [workload.key for workload in waiting_in_cycles(played.graph, admitted)]:
        yield Doubt(
            DoubtCode.STARTUP_CYCLE,
            f"a startup or probe cycle can keep {listed(waiting, 2)} down until an operator steps in",
        )


def _doubts_of_runs(played: Played) -> Iterator[Doubt]:
    longest_s = max((failure.duration_s + failure.starts_s for failure in played.failures), default=0.0)
    later = played.beyond_quiet(played.recoveries.read(played.recoveries.health((), longest_s), 0.0))
    if names := [vertex.key for vertex in played.subjects.asked if vertex in later.vertices]:
        yield Doubt(DoubtCode.BASELINE_OUTAGES, f"outages of {listed(names, 2)} without any failure are not counted")


def _doubts_of_needs(played: Played) -> Iterator[Doubt]:
    servers = played.start.roles.nodes
    of_servers = {part for node in servers for part in played.replicas.refuges.parts_of(node)}
    causes = ((need, played.probes.parts[need.source]) for need in played.probing)
    if names := sorted({n.source.key for n, parts in causes if (parts if n.kind == ALIVE else parts & of_servers)}):
        yield Doubt(
            DoubtCode.FAILING_PROBES, f"failing probes of {listed(names, 2)} are simulated for single failures only"
        )


def _doubts_of_routes(played: Played) -> Iterator[Doubt]:
    graph, services = played.graph, played.state.cluster.services
    local = (service_vertex(one.key) for one in services if one.internal_traffic_policy == "Local")
    called = {need.target for need in graph.dependencies if need.kind == ANSWER or need.acts_on_pods}
    if names := sorted(service.key for service in local if service in called):
        yield Doubt(DoubtCode.LOCAL_TRAFFIC_POLICY, f"internalTrafficPolicy: Local of {listed(names, 2)} is ignored")
    yield from doubts_of_entries(played.subjects)


def _doubts_of_outside(played: Played) -> Iterator[Doubt]:
    graph, services = played.graph, played.state.cluster.services
    without_pods = {service_vertex(one.key) for one in services if not one.selector}.difference(played.subjects.all)
    needs = (need for vertex in graph.with_dependencies(played.subjects.asked) for need in graph.needs(vertex))
    called = {need.target for need in needs if need.is_certain and (need.kind == ANSWER or need.acts_on_pods)}
    outside = (one for one in called if one.kind == EXTERNAL or (one in without_pods and not graph.needs(one)))
    state = played.state
    hosts = {host for pod in played.pods for host in file_servers(state, state.templates[state.pod_template[pod]])}
    servers = (
        f"NFS server {host or 'of unknown address'}" for host in hosts if not server_in_cluster(state.cluster, host)
    )
    if names := sorted([*(one.key for one in outside), *servers]):
        yield Doubt(
            DoubtCode.EXTERNAL_DEPENDENCY, f"external dependencies are assumed never to fail: {listed(names, 2)}"
        )
    for part, lost in played.replicas.refuges.lost.items():
        failure, has_all = played.failures[part], len(lost) == (played.state.node_down == 0).sum()
        if failure.part.kind == kinds.LINK and has_all and not played.seen[part].vertices:
            downtime = _a_year(_share_down(failure))
            yield Doubt(
                DoubtCode.CLUSTER_UNREACHABLE,
                f"users cannot reach the cluster while {failure.title} is down ({downtime}, not counted)",
            )


def _doubts_of_replicas(played: Played) -> Iterator[Doubt]:
    state, promoted, unknown = played.state, list[str](), list[str]()
    voters = {place.pod for group in played.graph.of_kind(GROUP) for place in played.places.get(group, ())}
    for workload in sorted(one for one in played.graph.workloads if len(played.places.get(one, ())) > 1):
        pod = played.places[workload][0].pod
        store = store_in_force(played.model.stores, workload.namespace, workload.name)
        if store and store.replicas and (store.failover_s[1] if store.failover_s else pod not in voters):
            promoted.append(workload.key)
        elif not store and pod not in voters and keeps_data(state.templates[state.pod_template[pod]]):
            unknown.append(workload.key)
    if promoted:
        yield Doubt(DoubtCode.FAILOVER_TIME, f"the failover time of {listed(promoted, 2)} is not counted")
    if unknown:
        yield Doubt(
            DoubtCode.UNKNOWN_REPLICATION,
            f"the pods of {listed(unknown, 2)} are assumed to share all data; set stores in the Model",
        )


def _doubts_of_room(played: Played) -> Iterator[Doubt]:
    if names := sorted({workload_of(played.state, pod) for pod in played.replicas.crowding.preempted}):
        yield Doubt(
            DoubtCode.PREEMPTION, f"multiple failures preempt {listed(names, 2)}; the victims vary between runs"
        )
    if overfilling := played.replicas.crowding.overfilling:
        titles = [played.failures[part].title for part in overfilling]
        yield Doubt(DoubtCode.OUT_OF_MEMORY, f"OOM kills after the failure of {listed(titles, 2)} are not counted")
    if untried := played.replicas.crowding.untried:
        yield Doubt(
            DoubtCode.UNTESTED_CAPACITY,
            f"capacity was not tested for some pairs of failures ({_a_year(min(untried, 1.0))})",
        )


def _doubts_of_data(played: Played) -> Iterator[Doubt]:
    if unrestored := [workload for workload, is_known in played.restores().items() if not is_known]:
        yield Doubt(
            DoubtCode.UNKNOWN_RESTORE, f"a disk failure erases {listed(unrestored, 2)}; the restore time is not counted"
        )


def _doubts_of_moves(played: Played) -> Iterator[Doubt]:
    state, away = played.state, defaultdict[int, float](float)  # by pod, the share of the time on another node
    for failure, recovery in zip(played.failures, played.seen, strict=True):
        for pod in (pod for pod, node in recovery.moved.items() if node not in (PENDING, state.pod_node[pod])):
            away[pod] += _share_down(failure)

    def names(pods: Iterable[int]) -> str:
        return listed(sorted({workload_of(state, pod) for pod in pods}), 2)

    if pods := [pod for pod in away if has_data_in_host_path(state, pod) or required_paths(state, pod)]:
        downtime = _a_year(max(away[pod] for pod in pods))
        yield Doubt(
            DoubtCode.HOST_PATH, f"the hostPath of {names(pods)} stays on the failed node ({downtime}, not counted)"
        )
    replaced = {pod for recovery in played.seen for pod in recovery.moved}
    if pods := [pod for pod in replaced if data_directories(state, pod, empty_dirs(state, pod))]:
        yield Doubt(DoubtCode.EPHEMERAL_DATA, f"{names(pods)} may restart empty, which is counted as recovered")


def _doubts_of_copies(played: Played) -> Iterator[Doubt]:
    state, lost = played.state, played.replicas.refuges.lost
    claims = {claim for pod in played.pods for claim in claims_of(state, pod)}
    volumes = [one for one in state.storage.volumes.values() if one.claim in claims and not disk_nodes(state, one)]
    for part, nodes in lost.items():
        copies = only_nodes(state, volumes, nodes) if len(nodes) < len(state.nodes) else {}
        if names := sorted(volume.claim for volume in volumes if copies.get(volume.name, []) != []):
            title = played.failures[part].title
            yield Doubt(
                DoubtCode.VOLUME_REPLICAS, f"the failure of {title} may take all volume replicas of {listed(names, 2)}"
            )
            return


def _doubts_of_drift(played: Played) -> Iterator[Doubt]:
    asked = set(played.graph.with_dependencies(played.subjects.asked))
    felt = (drift for drift in drifts(played) if drift.vertex in asked and drift.share * YEAR_S >= 1)
    if found := sorted(felt, key=lambda drift: -drift.share):
        names = list(dict.fromkeys(drift.vertex.key for drift in found))
        downtime = _a_year(found[0].share)
        yield Doubt(
            DoubtCode.COLOCATED_REPLICAS,
            f"a failure can leave the replicas of {listed(names, 2)} co-located (adds {downtime})",
        )
