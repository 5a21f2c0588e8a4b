"""The memory that pods and nodes use over a run: usage, leaks and faults, as ``kubelet.memory`` accounts for them."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.kubelet.memory import MemoryStress, Stresses, pod_memory
from gxsim.kube.state.usage import PodUsage, host_usage
from gxsim.model.base.table import SOONEST_S
from gxsim.monitoring.base.addresses import pod_template
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, constant, counter, interval_signal, sum_signals
from gxsim.monitoring.exporters.hosts import cap, pods_ever_on, pulse

# Assumed. OOM kills use the full request, but that would show every Guaranteed pod at its limit.
BASELINE_SHARE_OF_REQUEST = 0.5
ASSUMED_MEMORY = (
    "memory usage comes from the Model or the snapshot; otherwise a host uses none and a pod uses half its request, "
    "or all of it during a memory-stress, as for OOM kills and evictions"
)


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
    return _working_set(run, pod, _any_active(run.cached(_stresses).pods.get(pod, ())))


def node_bytes(run: MonitoredRun, node: int) -> Signal:
    """Return the memory in use on *node* by its host and its pods."""
    stresses, pods = run.cached(_stresses), pods_ever_on(run, node)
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
    usage = run.cached(_usage).for_pod(run.state, pod)
    share = pod_memory(pod_template(run, pod), usage)
    if usage is None:
        used = is_stressed.scaled(
            (1 - BASELINE_SHARE_OF_REQUEST) * share.used_bytes, BASELINE_SHARE_OF_REQUEST * share.used_bytes
        )
    else:
        used = constant(share.used_bytes)
    growing = [_stress_bytes(stress, run.container_starts_s(pod)) for stress in run.cached(_stresses).pods.get(pod, ())]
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


def _stresses(run: MonitoredRun) -> MemoryStresses:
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


def _usage(run: MonitoredRun) -> PodUsage:
    return PodUsage(run.case.model.usage)


def _host_bytes(run: MonitoredRun) -> NDArray[np.int64]:
    return host_usage(run.state, run.case.model.host_usage)[:, 1]
