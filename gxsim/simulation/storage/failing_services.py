"""Find the Services that go down when a disk or volume in a forecast fills up, using the dependency graph."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from dataclasses import dataclass

import numpy as np

from gxsim.kube.kubelet.disks import NETWORK
from gxsim.kube.state import ClusterState, pod_top_owners
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import NODE, PATH, SERVICE, Vertex, group_vertex, service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.dependencies.quorum_stores import count_required, find_quorum_stores, voting_groups
from gxsim.simulation.dependencies.workloads import pod_workload_vertices
from gxsim.simulation.raft.members import live_voter_nodes, member_pods
from gxsim.simulation.storage.forecast import Forecast
from gxsim.simulation.storage.volume_locations import VolumeLocation, find_volume_locations
from gxsim.util.grouping import group_by
from gxsim.util.kernels.quorum import majority

EVICTED = "the kubelet evicts its pods, and those with local volumes cannot be rescheduled"


@dataclass(frozen=True, slots=True, kw_only=True)
class FullDiskOutage:
    """The impact when the forecast *rows* are full: one disk, or PVCs that grow identically.

    *fails* and *may_fail* hold Service keys. *what* describes how the applications react. Requests fail on *paths*.
    """

    rows: tuple[int, ...]
    what: str
    fails: tuple[str, ...]
    may_fail: tuple[str, ...]
    paths: tuple[str, ...] = ()


def find_full_disk_outages(state: ClusterState, model: Model, forecast: Forecast) -> list[FullDiskOutage]:
    """Return the impact of each disk and PVC group that fills within the horizon at P10, soonest first.

    Each is evaluated alone. Services go down with a full disk or network volume. They are only at risk with a full
    node-local PVC, whose size may not be enforced, or if the application keeps running and rejects or drops writes.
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


def _outage(model: Model, forecast: Forecast, rows: list[int], consumers: _Consumers) -> FullDiskOutage:
    """Evaluate the impact of the forecast *rows* being full."""
    first = forecast.rows[rows[0]]
    is_disk = first.kind == "node"
    locations = (
        consumers.on_node[first.name] if is_disk else [consumers.places[forecast.rows[i].name] for i in sorted(rows)]
    )
    evicts = is_disk and max(model.kubelet.nodefs_available, model.kubelet.imagefs_available) > 0
    ended = [
        location
        for location in locations
        if (is_disk or location.node == NETWORK) and (evicts or location.software.at_full == "ends")
    ]
    hit = [location for location in locations if evicts or location.software.at_full != "runs"]
    hosts = [Vertex(NODE, "", first.name)] if is_disk else []
    certain = propagate_failure(consumers.graph, list(consumers.down_without(ended)))
    possible = propagate_failure(consumers.graph, [*hosts, *consumers.down_without(hit)])
    fails = _services(certain, FAILS)
    programs = dict.fromkeys(f"{location.software.name}: {location.software.what}" for location in hit)
    return FullDiskOutage(
        rows=tuple(rows),
        what=EVICTED if evicts else "; ".join(programs),
        fails=fails,
        may_fail=tuple(sorted(set(_services(possible, MAY_FAIL)).difference(fails))),
        paths=tuple(
            path.name for path in model.paths if path.share and certain.get(Vertex(PATH, "", path.name)) == FAILS
        ),
    )


def _services(states: dict[Vertex, int], min_state: int) -> tuple[str, ...]:
    """Return the sorted keys of the Services whose state is at least *min_state*."""
    return tuple(
        sorted(vertex.key for vertex, state in states.items() if vertex.kind == SERVICE and state >= min_state)
    )


class _Consumers:
    """The pods of each PVC, and the workloads, Services and consensus groups that each pod belongs to."""

    def __init__(self, state: ClusterState, model: Model):
        self._state, self.graph = state, get_graph(state, model)
        self.places = {location.claim: location for location in find_volume_locations(state, network=True)}
        self.on_node = group_by(self.places.values(), lambda location: location.node_name(state))
        self._pods = defaultdict[str, list[int]](list)
        for pod, index in enumerate(state.pod_template.tolist()):
            for key in state.templates[index].claim_keys:
                self._pods[key].append(pod)
        self._ready = state.pod_active & state.pod_ready
        self._groups = {group.name: group for group in voting_groups(state, model)}
        self._groups_by_pod = defaultdict[int, list[str]](list)
        for name, group in self._groups.items():
            for pod in np.flatnonzero(member_pods(state, group)).tolist():
                self._groups_by_pod[pod].append(name)
        self._spare: dict[Vertex, int] = {}  # how many Ready pods each can lose
        self._vertices_by_pod = defaultdict[int, list[Vertex]](list)
        for vertex, pods, needed in self._members(state):
            ready = [pod for pod in pods if self._ready[pod]]
            self._spare[vertex] = len(ready) - needed
            for pod in ready:
                self._vertices_by_pod[pod].append(vertex)

    def _members(self, state: ClusterState) -> Iterator[tuple[Vertex, list[int], int]]:
        """Yield (vertex, pod rows, pods needed) for each workload, Service and datastore without a group."""
        by_workload = group_by(range(len(state.pod_names)), pod_workload_vertices(state, self.graph).__getitem__)
        yield from ((workload, pods, 1) for workload, pods in by_workload.items())
        for service in state.cluster.services:
            yield service_vertex(service.key), np.flatnonzero(service_pod_mask(state, service)).tolist(), 1
        root = pod_top_owners(state)
        for store in (store for store in find_quorum_stores(state) if store.name not in self._groups):
            pods = np.flatnonzero(np.isin(root, store.voters)).tolist()
            yield group_vertex(store.name), pods, count_required(state, store)

    def down_without(self, pvcs: Collection[VolumeLocation]) -> Iterator[Vertex]:
        """Yield the workloads and Services left without a Ready pod if *pvcs* fail, and groups without quorum."""
        pods = {pod for location in pvcs for pod in self._pods[location.claim]}
        hits = Counter(vertex for pod in pods for vertex in self._vertices_by_pod[pod])
        yield from (vertex for vertex, count in hits.items() if count > self._spare[vertex])
        for name in {name for pod in pods for name in self._groups_by_pod[pod]}:
            without = np.isin(np.arange(len(self._ready)), list(pods))
            nodes, voters = live_voter_nodes(self._state, self._groups[name], without)
            if len(nodes) < majority(voters):
                yield group_vertex(name)
