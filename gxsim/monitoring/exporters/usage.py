"""The CPU, memory and disk space that pods and nodes use over a run, including leaks and faults.

Memory is accounted as in ``kubelet.memory``.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.demand.supply import HOST_WEIGHT, CpuModel, build_cpu_model
from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.kubelet.memory import MemoryStress, Stresses, pod_memory
from gxsim.kube.state.degradation import CPU_STRESS, Degradation
from gxsim.kube.state.usage import PodUsage, host_usage
from gxsim.model.base.table import SOONEST_S
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import (
    HISTORY_S,
    Signal,
    constant,
    counter,
    interval_signal,
    step_signal,
    sum_signals,
)
from gxsim.monitoring.exporters.hosts import cap, degradation_amount, pods_ever_on, pulse
from gxsim.simulation.storage.disk_levels import disk_levels
from gxsim.util.kernels.shares import fair_shares

ASSUMED_CPU = (
    "CPU usage comes from the Model or the snapshot, or else is 0; it does not vary with traffic, and only cpu-stress "
    "increases it"
)
# Assumed. OOM kills use the full request, but that would show every Guaranteed pod at its limit.
BASELINE_SHARE_OF_REQUEST = 0.5
ASSUMED_MEMORY = (
    "memory usage comes from the Model or the snapshot; otherwise a host uses none and a pod uses half its request, "
    "or all of it during a memory-stress, as for OOM kills and evictions"
)
BYTES_PER_INODE = 16384  # inode_ratio in misc/mke2fs.conf.in of e2fsprogs
ASSUMED_BYTES = (
    "disks and volumes are empty except for the Model's `growth` and `hostGrowth` and the data that faults write"
)
ASSUMED_INODES = "there is one inode per 16 KiB, as in ext4, and only disk-fill with `inodes` uses them"


class NodeCpu(NamedTuple):
    """The CPU of one node in cores: *demanded* within the limits, *busy*, and granted to each of its *pods* by row.

    Pods that never demand any CPU are omitted.
    """

    demanded: Signal
    busy: Signal
    pods: Mapping[int, Signal]


def baseline_demand(run: MonitoredRun) -> CpuModel:
    """Return the CPU demand of all pods and hosts without faults."""
    return build_cpu_model(run.state, run.case.model)


def node_cores(run: MonitoredRun, node: int) -> float:
    """Return the number of cores of *node*, or infinity if it reports none."""
    return float(run.cached(baseline_demand).capacity[node]) / 1000


def wanted_cores(run: MonitoredRun, pod: int) -> Signal:
    """Return the cores that *pod* would use without a limit on an idle node."""
    stresses = [
        pulse(stress.begin_s, stress.end_s, stress.amount) for stress in run.cached(_cpu_stresses_by_pod).get(pod, ())
    ]
    baseline = constant(run.cached(baseline_demand).used[pod] / 1000)
    return (sum_signals([baseline, *stresses]) if stresses else baseline).during(run.column("pod_running", pod), 0.0)


def node_cpu(run: MonitoredRun, node: int) -> NodeCpu:
    """Return the CPU cores that are demanded and busy on *node*, and those that each of its pods gets.

    Each pod gets what it wants up to its limit. If the node has too few cores, they are shared by requests.
    """
    demand, cores = run.cached(baseline_demand), node_cores(run, node)
    pods = [pod for pod in pods_ever_on(run, node) if demand.used[pod] or pod in run.cached(_cpu_stresses_by_pod)]
    wanted = [cap(run.cached(wanted_cores, pod), demand.limit[pod] / 1000) for pod in pods]
    host = degradation_amount(run, CPU_STRESS, node).scaled(1.0, demand.host[node] / 1000)
    demanded = sum_signals([host, *wanted])
    if not pods or demanded.values.max() <= cores:
        return NodeCpu(demanded, cap(demanded, cores), dict(zip(pods, wanted, strict=True)))
    times_s = np.unique(np.concatenate([signal.times_s for signal in (host, *wanted)]))
    demands = np.column_stack([signal.at(times_s) for signal in (host, *wanted)])
    weights = np.append(HOST_WEIGHT, demand.weight[pods])
    shares = np.array([fair_shares(cores, row, weights) for row in demands])
    return NodeCpu(
        demanded, cap(demanded, cores), {pod: step_signal(times_s, shares[:, i]) for i, pod in enumerate(pods, 1)}
    )


def _cpu_stresses_by_pod(run: MonitoredRun) -> Mapping[int, list[Degradation]]:
    by_pod = defaultdict(list)
    for degradation in run.timeline.degradations:
        for pod in degradation.near.pods if degradation.action == CPU_STRESS else ():
            by_pod[pod].append(degradation)
    return by_pod


class MemoryStresses(NamedTuple):
    """All memory stress faults of a run, by pod row and by node row."""

    pods: Mapping[int, list[MemoryStress]]
    hosts: Mapping[int, list[MemoryStress]]


def capacity_bytes(run: MonitoredRun, node: int) -> int:
    """Return the memory capacity of *node*, or 0 if it reports none."""
    node_spec = run.state.nodes[node]
    return node_spec.capacity.get("memory", node_spec.allocatable.get("memory", 0))


def pod_bytes(run: MonitoredRun, pod: int) -> Signal:
    """Return the working set of *pod*, which is 0 while it is not running."""
    return _working_set(run, pod, _any_active(run.cached(_memory_stresses).pods.get(pod, ())))


def node_bytes(run: MonitoredRun, node: int) -> Signal:
    """Return the memory in use on *node* by its host and its pods."""
    stresses, pods = run.cached(_memory_stresses), pods_ever_on(run, node)
    hogs = stresses.hosts.get(node, [])
    is_stressed = _any_active([*hogs, *(stress for pod in pods for stress in stresses.pods.get(pod, ()))])
    host = constant(run.cached(_host_bytes)[node])
    used = sum_signals(
        [host, *(_stress_bytes(hog, ()) for hog in hogs), *(_working_set(run, pod, is_stressed) for pod in pods)]
    )
    return cap(used, capacity_bytes(run, node) or np.inf)


def _working_set(run: MonitoredRun, pod: int, is_stressed: Signal) -> Signal:
    """Return the working set of *pod*.

    Without a known usage it is half the request, or all of it while *is_stressed* is 1.
    """
    usage = run.cached(_pod_usage).for_pod(run.state, pod)
    share = pod_memory(run.state.template_of(pod), usage)
    if usage is None:
        used = is_stressed.scaled(
            (1 - BASELINE_SHARE_OF_REQUEST) * share.used_bytes, BASELINE_SHARE_OF_REQUEST * share.used_bytes
        )
    else:
        used = constant(share.used_bytes)
    growing = [
        _stress_bytes(stress, run.container_starts_s(pod)) for stress in run.cached(_memory_stresses).pods.get(pod, ())
    ]
    if share.rate_bytes_per_s:
        growing.append(_growth(0.0, share.rate_bytes_per_s, run.container_starts_s(pod)))
    used = cap(sum_signals([used, *growing]), share.limit_bytes) if growing else used
    return used.during(run.column("pod_running", pod), 0.0)


def _stress_bytes(stress: MemoryStress, starts_s: Iterable[float]) -> Signal:
    """Return the bytes that *stress* holds. Gradual growth restarts from 0 at each of *starts_s*."""
    if not stress.over_s:
        return pulse(stress.begins_s, stress.ends_s, stress.size_bytes)
    grown = _growth(stress.begins_s, stress.size_bytes / stress.over_s, starts_s)
    return cap(grown, stress.size_bytes).during(pulse(stress.begins_s, stress.ends_s), 0.0)


def _growth(begins_s: float, rate_bytes: float, starts_s: Iterable[float]) -> Signal:
    """Return an amount that grows by *rate_bytes* per second from *begins_s*, but not before t = 0.

    It resets to 0 at each of *starts_s*.
    """
    return counter(pulse(max(begins_s, SOONEST_S), np.inf, rate_bytes), [*starts_s])


def _any_active(stresses: Iterable[MemoryStress]) -> Signal:
    return interval_signal((stress.begins_s, stress.ends_s) for stress in stresses)


def _memory_stresses(run: MonitoredRun) -> MemoryStresses:
    record = run.state.records.get_or_create(Stresses)
    return MemoryStresses(_by_row(record.over_in_pods, record.pods), _by_row(record.over_in_hosts, record.hosts))


def _by_row(
    finished: Iterable[tuple[int, MemoryStress]], by_fault: Mapping[int, Mapping[str, MemoryStress]]
) -> dict[int, list[MemoryStress]]:
    """Merge the *finished* stresses with the still active ones in *by_fault*, by pod or node row."""
    by_row = defaultdict(list, {row: [*stresses.values()] for row, stresses in by_fault.items()})
    for row, stress in finished:
        by_row[row].append(stress)
    return by_row


def _pod_usage(run: MonitoredRun) -> PodUsage:
    return PodUsage(run.case.model.usage)


def _host_bytes(run: MonitoredRun) -> NDArray[np.int64]:
    return host_usage(run.state, run.case.model.host_usage)[:, 1]


class FileSystem(NamedTuple):
    """The size of a file system, its used bytes, and the fraction of its inodes in use."""

    size_bytes: float
    used_bytes: Signal
    inodes_share: Signal

    @property
    def available_bytes(self) -> Signal:
        return self.used_bytes.scaled(-1.0, self.size_bytes)

    @property
    def inodes(self) -> float:
        return self.size_bytes // BYTES_PER_INODE

    @property
    def used_inodes(self) -> Signal:
        return self.inodes_share.scaled(self.inodes)

    @property
    def free_inodes(self) -> Signal:
        return self.inodes_share.scaled(-self.inodes, self.inodes)


def node_file_system(run: MonitoredRun, node: int) -> FileSystem | None:
    """Return the single file system of *node*, or None if the node reports no disk size."""
    name, size_bytes = run.state.nodes[node].name, float(run.cached(_disk_bytes)[node])
    if not size_bytes:
        return None
    return FileSystem(size_bytes, _used_bytes(run, name, size_bytes), run.level("inodes_used", name))


def network_file_system(run: MonitoredRun, claim: str, size_bytes: float) -> FileSystem:
    """Return the file system of the network volume behind the PVC *claim* (``namespace/name``)."""
    return FileSystem(size_bytes, _used_bytes(run, claim, size_bytes), constant(0.0))


def _used_bytes(run: MonitoredRun, name: str, size_bytes: float) -> Signal:
    """Return the bytes used on the disk or PVC *name*.

    Growth at t = 0 is extended back through the history, but not below empty.
    """
    levels = disk_levels(run.timeline, name, size_bytes)
    if levels is None:
        return constant(0.0)
    times_s, used, rates = levels.times_s, levels.used_bytes, levels.rate_bytes
    if times_s[0] == 0 and used[0] > 0:
        grown_s = min(HISTORY_S, used[0] / rates[0]) if rates[0] > 0 else HISTORY_S
        times_s, used = np.append(-grown_s, times_s[1:]), np.append(used[0] - rates[0] * grown_s, used[1:])
    if times_s[0] > -HISTORY_S:
        times_s, used, rates = np.append(-HISTORY_S, times_s), np.append(0.0, used), np.append(0.0, rates)
    return cap(Signal(times_s, used, rates), size_bytes)


def _disk_bytes(run: MonitoredRun) -> np.ndarray:
    return disk_bytes(run.state)
