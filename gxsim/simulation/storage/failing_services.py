"""The Services that fail with a volume or a disk that gets full, as the dependency graph says."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from dataclasses import dataclass

import numpy as np

from gxsim.kube.kubelet.disks import NETWORK
from gxsim.kube.state import ClusterState, roots
from gxsim.kube.state.selection import selected
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import NODE, SERVICE, Vertex, group_vertex, service_vertex
from gxsim.simulation.dependencies.states import FAILS, MAY_FAIL, failing_without
from gxsim.simulation.dependencies.stores import member_count, stores, voting_groups
from gxsim.simulation.dependencies.workloads import workloads_of_pods
from gxsim.simulation.raft.members import member_pods, nodes_of_voters
from gxsim.simulation.storage.forecast import Forecast
from gxsim.simulation.storage.volume_locations import Place, places
from gxsim.util.kernels.quorum import majority

EVICTED = "the kubelet evicts its pods, and those with local volumes cannot be rescheduled"


@dataclass(frozen=True, slots=True, kw_only=True)
class Outage:
    """What follows when *rows* of a forecast are full: one disk, or claims that grow alike.

    *fails* and *may_fail* are Services as ``namespace/name``, *what* says what the programs there do.
    """

    rows: tuple[int, ...]
    what: str
    fails: tuple[str, ...]
    may_fail: tuple[str, ...]


def outages(state: ClusterState, model: Model, forecast: Forecast) -> list[Outage]:
    """One for each disk and group of claims that is full within the horizon in one of ten draws, the soonest first.

    Each is taken alone. Services fail with a disk or a network volume; with a claim on a node they may fail, as its
    size may not be enforced, and so they do
    with a program that runs on and refuses or drops writes.
    """
    groups: dict[tuple[object, ...], list[int]] = {}
    for i in np.lexsort(forecast.dates[1, :, :2].T).tolist():
        row = forecast.rows[i]
        if row.kind in ("node", "volume") and np.isfinite(forecast.dates[1, i, 0]):
            key = (i,) if row.kind == "node" else (row.holds, row.size_bytes, forecast.levels_bytes[i].tobytes())
            groups.setdefault(key, []).append(i)
    if not groups:
        return []
    consumers = _Consumers(state, model)
    return [_outage(model, forecast, rows, consumers) for rows in groups.values()]


def _outage(model: Model, forecast: Forecast, rows: list[int], consumers: "_Consumers") -> Outage:
    first = forecast.rows[rows[0]]
    is_disk = first.kind == "node"
    there = (
        consumers.on_node[first.name] if is_disk else [consumers.places[forecast.rows[i].name] for i in sorted(rows)]
    )
    evicts = is_disk and max(model.kubelet.nodefs_available, model.kubelet.imagefs_available) > 0
    ended = [
        place for place in there if (is_disk or place.node == NETWORK) and (evicts or place.software.at_full == "ends")
    ]
    hit = [place for place in there if evicts or place.software.at_full != "runs"]
    hosts = [Vertex(NODE, "", first.name)] if is_disk else []
    certain = failing_without(consumers.graph, list(consumers.lost_with(ended)))
    possible = failing_without(consumers.graph, [*hosts, *consumers.lost_with(hit)])
    fails = _services(certain, FAILS)
    programs = dict.fromkeys(f"{place.software.name}: {place.software.what}" for place in hit)
    return Outage(
        rows=tuple(rows),
        what=EVICTED if evicts else "; ".join(programs),
        fails=fails,
        may_fail=tuple(sorted(set(_services(possible, MAY_FAIL)).difference(fails))),
    )


def _services(states: dict[Vertex, int], least: int) -> tuple[str, ...]:
    return tuple(sorted(vertex.key for vertex, state in states.items() if vertex.kind == SERVICE and state >= least))


class _Consumers:
    """The pods of each claim, and the workloads, Services and groups that each pod is a member of."""

    def __init__(self, state: ClusterState, model: Model):
        self._state, self.graph = state, graph_of(state, model)
        self.places = {place.claim: place for place in places(state, network=True)}
        self.on_node = defaultdict[str, list[Place]](list)
        for place in self.places.values():
            self.on_node[place.node_name(state)].append(place)
        self._pods = defaultdict[str, list[int]](list)
        for pod, index in enumerate(state.pod_template.tolist()):
            for key in state.templates[index].claim_keys:
                self._pods[key].append(pod)
        self._ready = state.pod_active & state.pod_ready
        self._groups = {group.name: group for group in voting_groups(state, model)}
        self._groups_of = defaultdict[int, list[str]](list)
        for name, group in self._groups.items():
            for pod in np.flatnonzero(member_pods(state, group)).tolist():
                self._groups_of[pod].append(name)
        self._spare: dict[Vertex, int] = {}  # how many of its ready pods each can do without
        self._members_of = defaultdict[int, list[Vertex]](list)
        for vertex, pods, needed in self._members(state):
            ready = [pod for pod in pods if self._ready[pod]]
            self._spare[vertex] = len(ready) - needed
            for pod in ready:
                self._members_of[pod].append(vertex)

    def _members(self, state: ClusterState) -> Iterator[tuple[Vertex, list[int], int]]:
        """Each workload, Service and datastore without a group, with its pods and how many of them it needs."""
        by_workload = defaultdict[Vertex, list[int]](list)
        for pod, workload in enumerate(workloads_of_pods(state, self.graph)):
            by_workload[workload].append(pod)
        yield from ((workload, pods, 1) for workload, pods in by_workload.items())
        for service in state.cluster.services:
            yield service_vertex(service.key), np.flatnonzero(selected(state, service)).tolist(), 1
        root = roots(state)
        for store in (store for store in stores(state) if store.name not in self._groups):
            pods = np.flatnonzero(np.isin(root, store.voters)).tolist()
            yield group_vertex(store.name), pods, int(majority(member_count(state, store)))

    def lost_with(self, claims: Collection[Place]) -> Iterator[Vertex]:
        """The workloads and Services that have no ready pod without *claims*, and the groups that have no majority."""
        pods = {pod for place in claims for pod in self._pods[place.claim]}
        hits = Counter(vertex for pod in pods for vertex in self._members_of[pod])
        yield from (vertex for vertex, count in hits.items() if count > self._spare[vertex])
        for name in {name for pod in pods for name in self._groups_of[pod]}:
            without = np.isin(np.arange(len(self._ready)), list(pods))
            nodes, voters = nodes_of_voters(self._state, self._groups[name], without)
            if len(nodes) < majority(voters):
                yield group_vertex(name)
