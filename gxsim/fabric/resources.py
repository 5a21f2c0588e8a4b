"""Track each peer's resources over a run: CPUs, validator threads, disk, and the connection to its CouchDB."""

import math
import re
from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.container_settings import SettingsReader, objects_in
from gxsim.kube.demand.supply import CpuModel, build_cpu_model
from gxsim.kube.state import ClusterState
from gxsim.kube.state.degradation import change_times, links_at, write_delays
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.spec.ledger import COUCHDB, Ledger
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.references import ReferenceFinder
from gxsim.traffic.topology.cpu_shares import CoreSchedule, fair_share_milli, replica_cores
from gxsim.traffic.topology.endpoints import ReplicaLifetimes, service_replicas
from gxsim.util.kernels.intervals import at

ASSUMED_CPUS = 8  # for a peer without a limit on a node of unknown size, as in most benchmarks
GATEWAY_LIMIT = 500  # peer.limits.concurrency.gatewayService in sampleconfig/core.yaml, since Fabric 2.4
GATEWAY_SINCE = (2, 4)
COUCHDB_ADDRESS = "CORE_LEDGER_STATE_COUCHDBCONFIG_COUCHDBADDRESS"
# patterns for image names, as in hyperledger/fabric-peer
PEER_IMAGE, COUCHDB_IMAGE = r"(.*-)?peer", r"(.*-)?couchdb[0-9]*"


@dataclass(frozen=True, slots=True)
class PeerHost:
    """A node, with the CPUs that its other pods leave for a channel's peers and databases."""

    name: str
    cpus: float


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerResources:
    """The resources of one peer at one time. ``validators`` is the number of transactions validated in parallel.

    ``write_delay_s`` is what a slow disk adds to a synchronous write. ``version`` is Fabric's (major, minor) version.
    """

    cpus: float = ASSUMED_CPUS
    validators: int = ASSUMED_CPUS
    has_known_cpus: bool = True
    has_known_database: bool = True
    database_cpus: float = math.inf
    database_round_trip_s: float = 0.0
    write_delay_s: float = 0.0
    database_write_delay_s: float = 0.0
    shares_cpus: bool = False  # whether other channels reduce its CPUs
    gateway_limit: int = GATEWAY_LIMIT
    shares_gateway: bool = False  # whether other channels reduce its gateway limit
    uses_couchdb: bool = False
    host: PeerHost | None = None
    database_host: PeerHost | None = None
    version: tuple[int, int] | None = None


UNKNOWN = PeerResources(has_known_cpus=False)
# (start time, resources); the first also holds before its time
ResourceHistory = tuple[tuple[float, PeerResources], ...]


def resources_at(history: ResourceHistory, time_s: float) -> PeerResources:
    """Return the entry of *history* that applies at *time_s*."""
    return next((resources for from_s, resources in reversed(history) if from_s <= time_s), history[0][1])


@dataclass(frozen=True, slots=True)
class _ServicePods:
    """The pods that have served one Service over a run, with the CPU cores that each could use over time."""

    container_in: Callable[[PodTemplate], Container]
    replicas: ReplicaLifetimes
    cores: tuple[CoreSchedule, ...]

    def at(self, time_s: float) -> tuple[int, float]:
        """Return the index and cores of the replica that serves at *time_s*, or else of the next or the last one."""
        remaining = np.flatnonzero(self.replicas.end_s > time_s)
        replica = int(
            remaining[self.replicas.begin_s[remaining].argmin()] if len(remaining) else self.replicas.end_s.argmax()
        )
        times_s, cores = np.array(self.cores[replica]).T
        return replica, float(at(times_s, cores, time_s, blank=cores[0]))

    def locate(self, time_s: float) -> tuple[int, int]:
        """Return the node index and pod index of the replica at *time_s*."""
        replica = self.at(time_s)[0]
        return int(self.replicas.node[replica]), int(self.replicas.pod[replica])


def resource_histories(
    model: Model, timeline: Timeline, ledger: Ledger, delays_s: NDArray
) -> dict[str, ResourceHistory]:
    """Return the resources over time of each peer that has had a pod, by Service.

    *delays_s* holds the one-way delays between nodes, with shape (nodes, nodes).
    """
    demand = build_cpu_model(timeline.state, model)
    parties = {name: pods for name in ledger.peers if (pods := _peer_and_database(demand, timeline, ledger, name))}
    all_pods = [pods for pair in parties.values() for pods in pair]
    times_s = {time_s for pods in all_pods for cores in pods.cores for time_s, _ in cores}
    times_s |= {end_s for pods in all_pods for end_s in pods.replicas.end_s.tolist()}  # the next pod takes over
    times_s |= {0.0, *change_times(timeline.degradations).tolist()}
    histories = {name: list[tuple[float, PeerResources]]() for name in parties}
    for time_s in sorted(filter(math.isfinite, times_s)):
        hosts = _hosts(demand, timeline, all_pods, time_s)
        for name, (peer, *databases) in parties.items():
            resources = replace(_peer_resources(timeline, peer, time_s), host=hosts.get(peer.locate(time_s)[0]))
            resources = replace(resources, has_known_database=bool(databases))
            for database in databases:
                resources = replace(
                    resources,
                    database_cpus=database.at(time_s)[1],
                    database_round_trip_s=_round_trip_s(timeline, parties[name], time_s, delays_s),
                    database_write_delay_s=_write_delay_s(timeline, database, time_s),
                    database_host=hosts.get(database.locate(time_s)[0]),
                )
            if not histories[name] or resources != histories[name][-1][1]:
                histories[name].append((time_s if histories[name] else -math.inf, resources))
    return {name: tuple(history) for name, history in histories.items()}


def _peer_and_database(demand: CpuModel, timeline: Timeline, ledger: Ledger, name: str) -> list[_ServicePods]:
    """Return the pods of the peer *name*, followed by those of its CouchDB if known. Empty if the peer has no pods.

    The CouchDB is the one that the Model names, a sidecar, or the one in the peer's configuration, in that order.
    """
    peer = _service_pods(demand, timeline, name, PEER_IMAGE)
    if peer is None:
        return []
    database_name = ledger.state_databases.get(name) or _find_database(timeline.state, name, peer)
    database = _service_pods(demand, timeline, database_name, COUCHDB_IMAGE)
    return [peer] if database is None else [peer, database]


def _find_database(state: ClusterState, name: str, peer: _ServicePods) -> str:
    """Return the Service of the CouchDB that the pods of the peer *name* have or name, or ""."""
    template = state.template_of(peer.replicas.pod[0])
    if _find_container(template, COUCHDB_IMAGE):
        return name
    references = ReferenceFinder(state.cluster.services, state.cluster.configurations).find(template)
    addresses = (reference for reference in references if reference.setting == COUCHDB_ADDRESS)
    return next((f"{address.namespace}/{address.name}" for address in addresses), "")


def _service_pods(demand: CpuModel, timeline: Timeline, name: str, image: str) -> _ServicePods | None:
    """Return the pods of the Service *name*, or None if it has none.

    The container that counts is the one whose image matches *image*, or else the one with the Service's port.
    """
    service = next((candidate for candidate in timeline.state.cluster.services if candidate.key == name), None)
    if service is None:
        return None

    def container_in(template: PodTemplate) -> Container:
        return _find_container(template, image) or service.serving_container(template)

    replicas = service_replicas(timeline, service)
    cores = replica_cores(demand, timeline, container_in, replicas=replicas, threads=ASSUMED_CPUS)
    return _ServicePods(container_in, replicas, cores) if cores and all(cores) else None


def _find_container(template: PodTemplate, pattern: str) -> Container | None:
    return next((container for container in template.containers if re.fullmatch(pattern, container.image_name)), None)


def _hosts(demand: CpuModel, timeline: Timeline, all_pods: list[_ServicePods], time_s: float) -> dict[int, PeerHost]:
    """Return the nodes that host *all_pods* at *time_s*, by node index, with the CPUs that those pods get there.

    Nodes of unknown size are omitted.
    """
    by_node = defaultdict[int, set[int]](set)
    for node, pod in (pods.locate(time_s) for pods in all_pods):
        by_node[node].add(pod)
    return {
        node: PeerHost(
            timeline.node_names[node], fair_share_milli(demand, timeline, (node, sorted(pods)), size, time_s) / 1000
        )
        for node, pods in by_node.items()
        if (size := float(demand.capacity[node])) < math.inf
    }


def _peer_resources(timeline: Timeline, peer: _ServicePods, time_s: float) -> PeerResources:
    """Return the resources of *peer* at *time_s*, without its node and database.

    Without ``peer.validatorPoolSize``, there is one validator per CPU of the node (core/peer/config.go).
    """
    state, (replica, cpus) = timeline.state, peer.at(time_s)
    template = state.template_of(peer.replicas.pod[replica])
    node, container = state.nodes[peer.replicas.node[replica]], peer.container_in(template)
    node_cpus = math.ceil(node.capacity.get("cpu", node.allocatable.get("cpu", 0)) / 1000)
    threads = node_cpus or max(ASSUMED_CPUS, math.ceil(cpus))
    variables, version = _environment(timeline, template, container.name), _parse_fabric_version(container.image)
    numbers = {name: int(text) for name, text in variables.items() if re.fullmatch(r"[0-9]{1,9}", text.strip())}
    default_limit = GATEWAY_LIMIT if version is None or version >= GATEWAY_SINCE else 0
    max_procs = numbers.get("GOMAXPROCS") or threads  # threads that Go runs in parallel
    return PeerResources(
        cpus=min(cpus, max_procs),
        validators=min(numbers.get("CORE_PEER_VALIDATORPOOLSIZE") or threads, threads, max_procs),
        has_known_cpus=bool(node_cpus or container.limits.get("cpu")),
        write_delay_s=_write_delay_s(timeline, peer, time_s),
        gateway_limit=numbers.get("CORE_PEER_LIMITS_CONCURRENCY_GATEWAYSERVICE", default_limit),
        uses_couchdb=variables.get("CORE_LEDGER_STATE_STATEDATABASE") == COUCHDB,
        version=version,
    )


def _environment(timeline: Timeline, template: PodTemplate, container: str) -> Mapping[str, str]:
    """Return the environment variables of the named *container* in *template*."""
    spec, reader = template.manifest.get("spec") or {}, SettingsReader(timeline.state.cluster.configurations)
    written = next((entry for entry in objects_in(spec.get("containers")) if entry.get("name") == container), {})
    return reader.read(written, spec, template.namespace).variables


def _parse_fabric_version(image: str) -> tuple[int, int] | None:
    """Return Fabric's (major, minor) version from the tag of a fabric-peer *image*, or None for any other image."""
    match = re.search(r"(?:^|/)fabric-peer:(?:[a-z0-9_]+-)?v?([1-9])\.([0-9]+)", image)
    return (int(match[1]), int(match[2])) if match else None


def _write_delay_s(timeline: Timeline, pods: _ServicePods, time_s: float) -> float:
    """Return the delay that a slow disk adds to each synchronous write of *pods* at *time_s*."""
    node, pod = np.array([pods.locate(time_s)]).T
    return float(write_delays(timeline.degradations, time_s, node, pod)[0])


def _round_trip_s(timeline: Timeline, parties: list[_ServicePods], time_s: float, delays_s: NDArray) -> float:
    """Return the round-trip time between the two *parties*, a peer and its database, at *time_s*."""
    node, pod = np.array([pods.locate(time_s) for pods in parties]).T
    added_s = links_at(timeline.degradations, time_s, node, pod).delay_s
    return float(delays_s[node[0], node[1]] + delays_s[node[1], node[0]] + added_s[0, 1] + added_s[1, 0])
