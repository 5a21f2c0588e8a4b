"""What a peer has to work with over a run: CPUs, threads that validate, its disk, and the way to its CouchDB."""

import math
import re
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.dependencies.settings import SettingsReader, objects_in
from gxsim.kernels.intervals import at
from gxsim.model.cluster import Service
from gxsim.model.model import Model
from gxsim.model.pod import PodTemplate
from gxsim.state.degradation import change_times
from gxsim.state.links import links_at, write_delays
from gxsim.timeline import Timeline
from gxsim.traffic.endpoints import Replicas, service_endpoints
from gxsim.traffic.processors import Cores, replica_cores

ASSUMED_CPUS = 8  # of a peer without a limit on a node of unknown size; as the machines of most measurements
GATEWAY_LIMIT = 500  # peer.limits.concurrency.gatewayService in sampleconfig/core.yaml, since Fabric 2.4
GATEWAY_SINCE = (2, 4)


@dataclass(frozen=True, slots=True, kw_only=True)
class Resources:
    """Of one peer at one time; ``validators`` check the transactions of a block side by side.

    ``write_delay_s`` is what a slow disk adds to a synchronous write. ``version`` is the major and minor one of Fabric.
    """

    cpus: float = ASSUMED_CPUS
    validators: int = ASSUMED_CPUS
    has_known_cpus: bool = True
    database_cpus: float = math.inf
    database_round_trip_s: float = 0.0
    write_delay_s: float = 0.0
    gateway_limit: int = GATEWAY_LIMIT
    version: tuple[int, int] | None = None


UNKNOWN = Resources(has_known_cpus=False)
ResourceHistory = tuple[tuple[float, Resources], ...]  # each from its time on; the first from the beginning


def resources_at(history: ResourceHistory, time_s: float) -> Resources:
    """What holds at *time_s*."""
    return next((resources for from_s, resources in reversed(history) if from_s <= time_s), history[0][1])


@dataclass(frozen=True, slots=True)
class _Pods:
    """The lives of the pods behind a Service, with the cores of each."""

    service: Service
    replicas: Replicas
    cores: tuple[Cores, ...]

    def at(self, time_s: float) -> tuple[int, float]:
        """The life that serves at *time_s*, else the next one or the last, and its cores."""
        lasting = np.flatnonzero(self.replicas.end_s > time_s)
        life = int(lasting[self.replicas.begin_s[lasting].argmin()] if len(lasting) else self.replicas.end_s.argmax())
        times_s, cores = np.array(self.cores[life]).T
        return life, float(at(times_s, cores, time_s, blank=cores[0]))


def resource_history(model: Model, timeline: Timeline, names: tuple[str, str], delays_s: NDArray) -> ResourceHistory:
    """Of a peer, by the *names* of its Service and that of its CouchDB; *delays_s* is (nodes, nodes), one way."""
    peer, database = (_pods(model, timeline, name) for name in names)
    if peer is None:
        return ((-math.inf, UNKNOWN),)
    parties = [peer] if database is None else [peer, database]
    times_s = {time_s for pods in parties for cores in pods.cores for time_s, _ in cores}
    times_s |= {0.0, *change_times(timeline.degradations).tolist()}
    history: list[tuple[float, Resources]] = []
    for time_s in sorted(filter(math.isfinite, times_s)):
        resources = _resources(timeline, peer, time_s)
        if database is not None:
            round_trip_s = _round_trip_s(timeline, parties, time_s, delays_s)
            resources = replace(resources, database_cpus=database.at(time_s)[1], database_round_trip_s=round_trip_s)
        if not history or resources != history[-1][1]:
            history.append((time_s if history else -math.inf, resources))
    return tuple(history)


def _pods(model: Model, timeline: Timeline, name: str) -> _Pods | None:
    for service in timeline.state.cluster.services:
        if f"{service.namespace}/{service.name}" == name:
            replicas = service_endpoints(timeline, service).replicas
            cores = replica_cores(model, timeline, service, replicas=replicas, threads=ASSUMED_CPUS)
            return _Pods(service, replicas, cores) if cores and all(cores) else None
    return None


def _resources(timeline: Timeline, peer: _Pods, time_s: float) -> Resources:
    """Without ``peer.validatorPoolSize`` there are as many validators as the node has CPUs (core/peer/config.go)."""
    state, (life, cpus) = timeline.state, peer.at(time_s)
    template = state.templates[state.pod_template[peer.replicas.pod[life]]]
    node, container = state.nodes[peer.replicas.node[life]], peer.service.container_in(template)
    node_cpus = math.ceil(node.capacity.get("cpu", node.allocatable.get("cpu", 0)) / 1000)
    threads = node_cpus or max(ASSUMED_CPUS, math.ceil(cpus))
    numbers, version = _numbers(timeline, template, container.name), _version(container.image)
    default_limit = GATEWAY_LIMIT if version is None or version >= GATEWAY_SINCE else 0
    ends = peer.replicas.node[[life]], peer.replicas.pod[[life]]
    return Resources(
        cpus=cpus,
        validators=min(numbers.get("CORE_PEER_VALIDATORPOOLSIZE") or threads, threads),
        has_known_cpus=bool(node_cpus or container.limits.get("cpu")),
        write_delay_s=float(write_delays(timeline.degradations, time_s, *ends)[0]),
        gateway_limit=numbers.get("CORE_PEER_LIMITS_CONCURRENCY_GATEWAYSERVICE", default_limit),
        version=version,
    )


def _numbers(timeline: Timeline, template: PodTemplate, container: str) -> dict[str, int]:
    """The variables of a container that are whole numbers."""
    spec, reader = template.manifest.get("spec") or {}, SettingsReader(timeline.state.cluster.configurations)
    for written in objects_in(spec.get("containers")):
        if written.get("name") == container:
            variables = reader.settings(written, spec, template.namespace).variables
            return {name: int(text) for name, text in variables.items() if re.fullmatch(r"[0-9]{1,9}", text.strip())}
    return {}


def _version(image: str) -> tuple[int, int] | None:
    """By the tag of Fabric's own image; the tags of others say nothing about Fabric."""
    match = re.search(r"(?:^|/)fabric-peer:(?:[a-z0-9_]+-)?v?([1-9])\.([0-9]+)", image)
    return (int(match[1]), int(match[2])) if match else None


def _round_trip_s(timeline: Timeline, parties: list[_Pods], time_s: float, delays_s: NDArray) -> float:
    lives = [(pods.replicas, pods.at(time_s)[0]) for pods in parties]
    node, pod = np.array([(replicas.node[life], replicas.pod[life]) for replicas, life in lives]).T
    added_s = links_at(timeline.degradations, time_s, node, pod).delay_s
    return float(delays_s[node[0], node[1]] + delays_s[node[1], node[0]] + added_s[0, 1] + added_s[1, 0])
