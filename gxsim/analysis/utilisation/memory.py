"""The memory of pods against their limits and their nodes. It grows with load where a series shows that."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.utilisation.table import Limit, LimitReading, Pods
from gxsim.kube.demand.containers import find_memory_peaks
from gxsim.kube.demand.memory_growth import MemoryGrowth, fit_memory_growth
from gxsim.kube.demand.supply import NO_ROW, CpuModel
from gxsim.kube.demand.workloads import CpuDemand
from gxsim.kube.state import MEMORY
from gxsim.kube.state.usage import PodUsage, host_usage, max_pod_memory, usable_memory_bytes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.metrics import WHOLE_POD, MeasuredUsage
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model
from gxsim.simulation.results.overloads import Basis, Resource


def fit_memory_growths(demand: CpuDemand, measured: MeasuredUsage) -> dict[int, MemoryGrowth]:
    """Return how memory follows load, for the rows of *demand* whose series can tell."""
    growths = demand.known_growths
    for row, entry in enumerate(demand.entries):
        if entry.series and row not in growths:
            growths[row] = fit_memory_growth(measured.table[entry.workload.key])
    return {row: growth for row, growth in growths.items() if growth}


class GrowingContainer(NamedTuple):
    """A container of the workload in ``row`` of the demand, whose memory grows once its pod needs ``busy_milli``."""

    limit: Limit
    row: int
    peak_bytes: float
    limit_bytes: float
    bytes_per_milli: float
    busy_milli: float


def find_growing_containers(cpu: CpuModel, growths: Mapping[int, MemoryGrowth]) -> Iterator[GrowingContainer]:
    """Yield the containers with a memory limit among *growths*. A peak above it is a crash, not a matter of load."""
    state = cpu.state
    for row, growth in growths.items():
        if not (growth.bytes_per_milli and len(pods := np.flatnonzero(cpu.rows == row))):
            continue
        workload, template = cpu.demand.entries[row].workload, state.template_of(pods[-1])
        for name, peak in find_memory_peaks(state.cluster.measured.table[workload.key], template).items():
            slope = growth.bytes_per_milli.get(WHOLE_POD if peak.is_assumed else name)
            if slope and peak.limit_bytes < np.inf:
                limit = Limit(ObjectRef(*workload.full_key), Resource.MEMORY_LIMIT, name, Basis.MEASURED_USAGE)
                peak_bytes = min(peak.peak_bytes, peak.limit_bytes)
                yield GrowingContainer(limit, row, peak_bytes, peak.limit_bytes, slope, growth.busy_milli)


def measure_containers(
    containers: Sequence[GrowingContainer], cpu: CpuModel, serving: NDArray[np.bool_], wanted_milli: NDArray
) -> Iterator[LimitReading]:
    """Yield the memory of each of *containers* in the *serving* pod that needs the most CPU."""
    if not containers:
        return
    pods = np.flatnonzero(serving & (cpu.rows != NO_ROW))
    pods = pods[np.argsort(wanted_milli[pods], kind="stable")]
    counts, busiest = np.bincount(cpu.rows[pods], minlength=len(cpu.demand)), np.zeros(len(cpu.demand), np.intp)
    busiest[cpu.rows[pods]] = pods  # The last pod written for a row is its busiest.
    for container in containers:
        pod, count = int(busiest[container.row]), int(counts[container.row])
        added_bytes = container.bytes_per_milli * max(float(wanted_milli[pod]) - container.busy_milli, 0.0)
        yield (
            LimitReading(container.peak_bytes + added_bytes, container.limit_bytes, count, pod)
            if count
            else LimitReading()
        )


class NodeMemory:
    """The memory of the nodes, with one limit for each workload of *cpu*. Pods of unknown usage count as 0.

    Each node is charged to the pod that exceeds its request most, among the workloads that *follow* the load.
    """

    def __init__(self, cpu: CpuModel, model: Model, growths: Mapping[int, MemoryGrowth], follows: NDArray[np.bool_]):
        self._cpu, self._state, self._model = cpu, cpu.state, model
        self._growths = {row: growth for row, growth in growths.items() if growth.bytes_per_milli}
        self._follows = np.append(follows, False)[cpu.rows]
        self._usage = PodUsage(model.usage)
        self._peaks_bytes: dict[tuple[int, ...], float] = {}  # by the pods of a node

    @cached_property
    def _max_bytes(self) -> NDArray[np.float64]:
        return np.nan_to_num(max_pod_memory(self._state, self._model.usage))

    @cached_property
    def _usable_bytes(self) -> list[float]:
        host_bytes = host_usage(self._state, self._model.host_usage)[:, 1].tolist()
        return list(map(usable_memory_bytes, self._state.nodes, host_bytes, strict=True))

    def measure(self, pods: Pods, new_nodes: Sequence[Node], wanted_milli: NDArray) -> list[LimitReading]:
        """Return the fullest node of each workload. Series are summed only where the pods' own peaks are too much."""
        state, added_bytes = self._state, self._find_added_bytes(pods.serving, wanted_milli)
        usable_bytes = np.array([*self._usable_bytes, *map(usable_memory_bytes, new_nodes)]).clip(min=1.0)
        max_bytes = self._max_bytes + added_bytes
        used_bytes = np.bincount(pods.nodes[pods.running], max_bytes[pods.running], len(usable_bytes))
        for node in np.flatnonzero(used_bytes > usable_bytes).tolist():
            on_node = np.flatnonzero(pods.running & (pods.nodes == node))
            used_bytes[node] = self._find_peak_bytes(tuple(on_node.tolist())) + added_bytes[on_node].sum()
        candidates = np.flatnonzero(pods.running & self._follows)
        spare_bytes = state.template_requests[state.pod_template[candidates], MEMORY] - max_bytes[candidates]
        candidates = candidates[np.argsort(spare_bytes, kind="stable")]
        nodes, firsts = np.unique(pods.nodes[candidates], return_index=True)
        readings = [LimitReading()] * len(self._cpu.demand)
        for position in np.argsort((used_bytes / usable_bytes)[nodes], kind="stable").tolist():
            node, pod = nodes[position], int(candidates[firsts[position]])
            readings[self._cpu.rows[pod]] = LimitReading(float(used_bytes[node]), float(usable_bytes[node]), 1, pod)
        return readings

    def _find_added_bytes(self, serving: NDArray[np.bool_], wanted_milli: NDArray) -> NDArray[np.float64]:
        """Return what each pod needs beyond its usage, which includes any earlier change of load."""
        added_bytes, loaded_bytes = np.zeros(len(serving)), self._state.cluster.measured.loaded_memory_bytes
        for row, growth in self._growths.items():
            pods = np.flatnonzero(serving & (self._cpu.rows == row))
            counted_bytes = loaded_bytes.get(self._cpu.demand.entries[row].workload.key, {}).get(WHOLE_POD, 0.0)
            extra_bytes = growth.bytes_per_milli.get(WHOLE_POD, 0.0) * (wanted_milli[pods] - growth.busy_milli)
            added_bytes[pods] = np.fmax(extra_bytes - counted_bytes, 0.0)
        return added_bytes

    def _find_peak_bytes(self, pods: tuple[int, ...]) -> float:
        if pods not in self._peaks_bytes:
            self._peaks_bytes[pods] = self._usage.peak_memory_bytes(self._state, pods)
        return self._peaks_bytes[pods]
