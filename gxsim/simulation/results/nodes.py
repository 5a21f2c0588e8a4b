"""Node load over time: requests, limits and actual usage, compared with allocatable resources."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Annotated, NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.demand.workloads import LoadedUsage
from gxsim.kube.state import CPU, MEMORY, PENDING, PHASE_RUNNING, STORAGE, ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.usage import UsageCoverage, has_host_usage, host_usage
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.loader.nodes.unknown_sizes import has_made_up_size
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.util.kernels.intervals import at, combine, count

KINDS_OF_LOAD = ("requests", "limits", "usage")
GIVE_DISK_SIZE = "set ephemeral-storage in the Node's status.allocatable"


class ResourceLoad(NamedTuple):
    """The load of a node in one resource, in millicores or bytes."""

    requests: int
    limits: int
    usage: int | None
    allocatable: int | None


class NodeLoadRow(Row, frozen=True):
    """Requests, limits, usage and allocatable resources of each node before, during and after the faults."""

    node: Annotated[str, "Name of the node", "Node"]
    moment: Annotated[str, "before (the start), during (just before the first failed node recovers) or after (the end)"]
    time_s: Annotated[float, "Time of the sample"]
    pods: Annotated[int, "Pods on the node"]
    requests_cpu_milli: Annotated[int, "Total CPU requests"]
    requests_memory_bytes: Annotated[int, "Total memory requests"]
    most_requests_cpu_milli: Annotated[int, "Peak CPU requests so far"]
    most_requests_memory_bytes: Annotated[int, "Peak memory requests so far"]
    limits_cpu_milli: Annotated[int, "Total CPU limits"]
    limits_memory_bytes: Annotated[int, "Total memory limits"]
    usage_cpu_milli: Annotated[int | None, "Known CPU usage of the node and its running pods; empty if unknown"]
    usage_memory_bytes: Annotated[int | None, "Known memory usage of the node and its running pods; empty if unknown"]
    volumes_bytes: Annotated[int, "Total size of the node's local volumes"]
    allocatable_cpu_milli: Annotated[int | None, "Allocatable CPU; empty if unknown"]
    allocatable_memory_bytes: Annotated[int | None, "Allocatable memory; empty if unknown"]
    allocatable_disk_bytes: Annotated[int | None, "Allocatable ephemeral storage; empty if unknown"]
    pods_running: Annotated[int, "Running pods"]
    pods_with_usage: Annotated[int, "Running pods with configured or measured usage; others count as 0"]

    @property
    def cpu(self) -> ResourceLoad:
        return ResourceLoad(
            self.requests_cpu_milli, self.limits_cpu_milli, self.usage_cpu_milli, self.allocatable_cpu_milli
        )

    @property
    def memory(self) -> ResourceLoad:
        return ResourceLoad(
            self.requests_memory_bytes, self.limits_memory_bytes, self.usage_memory_bytes, self.allocatable_memory_bytes
        )


NODES = TableSchema.of(NodeLoadRow, "nodes")


class DocumentedLoadRow(Row, frozen=True):
    """Documented load of each node, compared with the modelled usage and requests of its pods."""

    node: Annotated[str, "Name of the node", "Node"]
    documented_cpu_milli: Annotated[int, "CPU usage from the Model's `nodeUsage`"]
    modelled_cpu_milli: Annotated[int | None, "Modelled CPU usage of the node and its pods; empty if unknown"]
    requests_cpu_milli: Annotated[int, "Total CPU requests"]
    allocatable_cpu_milli: Annotated[int | None, "Allocatable CPU; empty if unknown"]
    documented_memory_bytes: Annotated[int, "Memory usage from the Model's `nodeUsage`"]
    modelled_memory_bytes: Annotated[int | None, "Modelled memory usage of the node and its pods; empty if unknown"]
    requests_memory_bytes: Annotated[int, "Total memory requests"]
    allocatable_memory_bytes: Annotated[int | None, "Allocatable memory; empty if unknown"]
    source: Annotated[str, "Source of the documented load", "Source"]


DOCUMENTED_LOAD = TableSchema.of(DocumentedLoadRow, "documented_load")


class NodeLoad(Struct, frozen=True, kw_only=True):
    """The load of each node at several times.

    ``loads`` maps ``requests``, ``limits`` and ``usage`` to (moments, nodes, 2) arrays of CPU and memory. Requests and
    limits count bound pods, as the scheduler does. Usage counts serving pods, plus the host's own usage while it is up.
    """

    times_s: NDArray
    loads: Mapping[str, NDArray]
    peak_requests: Callable[[], NDArray]  # (moments, nodes, 2) peak CPU and memory requests so far
    pods: NDArray  # (moments, nodes) bound pods
    running: NDArray  # (moments, nodes) serving pods
    with_usage: NDArray  # (moments, nodes) serving pods with known usage
    has_usage: NDArray  # (moments, nodes) whether any usage is known

    def usage(self, moment: int, node: int) -> tuple[int | None, int | None]:
        """Return the CPU (millicores) and memory (bytes) in use on *node* at the index *moment*; None if unknown."""
        cpu, memory = self.loads["usage"][moment, node].tolist()
        return (cpu, memory) if self.has_usage[moment, node] else (None, None)


def node_load(timeline: Timeline, model: Model, times_s: NDArray) -> NodeLoad:
    """Compute the load of every node at each of *times_s*."""
    state = timeline.state
    limits = state.template_limits[state.pod_template]
    requests = state.template_requests[:, [CPU, MEMORY]][state.pod_template]
    usage, is_known = LoadedUsage(model.usage).for_all_pods(state)
    host = host_usage(state, model.host_usage)
    shape = (len(times_s), len(state.nodes), 2)
    loads = {kind: np.zeros(shape, np.int64) for kind in KINDS_OF_LOAD}
    pods, running, with_usage = np.zeros((3, *shape[:2]), np.int64)
    for moment, time_s in enumerate(times_s):
        node = timeline.at("pod_node", time_s)
        exists = timeline.at("pod_exists", time_s).astype(bool)
        bound = exists & (node != PENDING) & (timeline.at("pod_phase", time_s) <= PHASE_RUNNING)
        serving = timeline.at("pod_serving", time_s).astype(bool)
        for kind, amounts, counted in (
            ("requests", requests, bound),
            ("limits", limits, bound),
            ("usage", usage, bound & serving),
        ):
            for resource in range(2):  # one column at a time is ten times faster
                np.add.at(loads[kind][moment, :, resource], node[counted], amounts[:, resource][counted])
        loads["usage"][moment] += host * (timeline.at("node_down", time_s) == 0)[:, None]
        np.add.at(pods[moment], node[bound], 1)
        np.add.at(running[moment], node[bound & serving], 1)
        np.add.at(with_usage[moment], node[bound & serving & is_known], 1)
    is_idle = (running == 0) & with_usage.any(axis=0)  # the node has lost the pods with known usage
    return NodeLoad(
        times_s=np.asarray(times_s, float),
        loads=loads,
        peak_requests=partial(_peak_requests, timeline, requests, times_s),
        pods=pods,
        running=running,
        with_usage=with_usage,
        has_usage=(with_usage > 0) | is_idle | has_host_usage(state, model.host_usage),
    )


def _peak_requests(timeline: Timeline, requests: NDArray, until_s: NDArray) -> NDArray:
    """Return each node's peak CPU and memory requests up to each time in *until_s*, with shape (times, nodes, 2).

    *requests* holds the requests of each pod, with shape (pods, 2).
    """
    changes = [timeline.changes(quantity) for quantity in ("pod_node", "pod_exists", "pod_phase")]
    times_s, pods, values = combine(
        [(change.times_s, change.rows, change.values) for change in changes], [PENDING, 0, 0]
    )
    node = np.where((values[:, 1] > 0) & (values[:, 2] <= PHASE_RUNNING), values[:, 0], PENDING).astype(np.int64)
    before = np.where(np.diff(pods, prepend=-1) == 0, np.roll(node, 1), PENDING)
    moves = np.flatnonzero(node != before)
    nodes, steps_s = np.append(node[moves], before[moves]), np.tile(times_s[moves], 2)
    steps = np.concatenate([requests[pods[moves]], -requests[pods[moves]]])
    order = np.argsort(nodes, kind="stable")
    peaks = np.zeros((len(until_s), len(timeline.state.nodes), 2), np.int64)
    for index, (first, past) in enumerate(pairwise(np.searchsorted(nodes[order], np.arange(peaks.shape[1] + 1)))):
        for resource in range(2):
            changes_s, sums = count(steps_s[order[first:past]], steps[order[first:past], resource])
            peaks[:, index, resource] = at(changes_s, np.maximum.accumulate(sums), until_s)
    return peaks


def _volume_bytes(state: ClusterState) -> NDArray:
    """Return, for each node, the total size of the volumes that are only on its disks at the end of the run."""
    total = np.zeros(len(state.nodes), np.int64)
    for volume in state.storage.volumes.values():
        nodes = disk_nodes(state, volume)
        if len(nodes) == 1:
            total[nodes[0]] += volume.size_bytes
    return total


def allocatable_resources(state: ClusterState) -> NDArray:
    """Return the (nodes, 3) allocatable CPU, memory and ephemeral storage."""
    return state.allocatable[:, [CPU, MEMORY, STORAGE]]


def has_known_size(state: ClusterState) -> NDArray[np.bool_]:
    """Return a mask of the nodes whose allocatable resources come from the input."""
    return np.array([not has_made_up_size(node) for node in state.nodes], bool)


def list_allocatable(state: ClusterState) -> list[tuple[int | None, int | None]]:
    """Return the allocatable CPU and memory of each node. They are None if the size is made up."""
    return [
        (None, None) if has_made_up_size(node) else (cpu, memory)
        for node, (cpu, memory) in zip(state.nodes, state.allocatable[:, [CPU, MEMORY]].tolist(), strict=True)
    ]


def has_disk_size(state: ClusterState) -> NDArray[np.bool_]:
    """Return a mask of the nodes that report ephemeral storage. The scheduler assumes that others have none."""
    return (state.allocatable[:, STORAGE] > 0) & has_known_size(state)


def node_table(state: ClusterState, load: NodeLoad, moments: tuple[str, ...]) -> Table[NodeLoadRow]:
    """Build the table ``nodes``, with one row per node and time in *load*. *moments* labels those times."""
    allocatable, has_size, peak_requests = list_allocatable(state), has_disk_size(state), load.peak_requests()
    rows, volumes_bytes = [], _volume_bytes(state).tolist()
    for node, node_object in enumerate(state.nodes):
        for moment, label in enumerate(moments):
            requests, limits = (load.loads[kind][moment, node].tolist() for kind in ("requests", "limits"))
            peak, usage = peak_requests[moment, node].tolist(), load.usage(moment, node)
            row = NodeLoadRow(
                node=node_object.name,
                moment=label,
                time_s=float(load.times_s[moment]),
                pods=int(load.pods[moment, node]),
                requests_cpu_milli=requests[0],
                requests_memory_bytes=requests[1],
                most_requests_cpu_milli=peak[0],
                most_requests_memory_bytes=peak[1],
                limits_cpu_milli=limits[0],
                limits_memory_bytes=limits[1],
                usage_cpu_milli=usage[0],
                usage_memory_bytes=usage[1],
                volumes_bytes=volumes_bytes[node],
                allocatable_cpu_milli=allocatable[node][0],
                allocatable_memory_bytes=allocatable[node][1],
                allocatable_disk_bytes=int(state.allocatable[node, STORAGE]) if has_size[node] else None,
                pods_running=int(load.running[moment, node]),
                pods_with_usage=int(load.with_usage[moment, node]),
            )
            rows.append(row)
    return NODES.build(rows)


def initial_usage_coverage(loads: Sequence[NodeLoadRow]) -> UsageCoverage:
    """Return how many running pods have known usage at the first moment of *loads*."""
    initial = [load for load in loads if load.moment == loads[0].moment]
    known, pods = sum(load.pods_with_usage for load in initial), sum(load.pods_running for load in initial)
    return UsageCoverage(known, pods, any(load.usage_cpu_milli is not None for load in loads))


def documented_load_table(state: ClusterState, load: NodeLoad, model: Model) -> Table[DocumentedLoadRow]:
    """Build the table ``documented_load``, which compares the Model's ``nodeUsage`` with the initial load."""
    allocatable = list_allocatable(state)
    rows = []
    for entry in model.node_usage:
        node = state.node_index.get(entry.node)
        if node is None:
            continue
        cpu, memory = load.usage(0, node)
        requests = load.loads["requests"][0, node].tolist()
        rows.append(
            DocumentedLoadRow(
                node=entry.node,
                documented_cpu_milli=entry.cpu_milli,
                modelled_cpu_milli=cpu,
                requests_cpu_milli=requests[0],
                documented_memory_bytes=entry.memory_bytes,
                modelled_memory_bytes=memory,
                requests_memory_bytes=requests[1],
                allocatable_cpu_milli=allocatable[node][0],
                allocatable_memory_bytes=allocatable[node][1],
                source=entry.source,
            )
        )
    return DOCUMENTED_LOAD.build(rows)
