"""The memory that pods and nodes use over a run: usage, leaks and faults, as ``kubelet.memory`` accounts for them."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.kubelet.memory import Stress, Stresses, share_of
from gxsim.kube.state.usage import PodUsage, host_usage
from gxsim.model.base.table import SOONEST_S
from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, constant, counter, total, within
from gxsim.monitoring.exporters.hosts import at_most, lasting, pods_on

# Assumed. OOM kills use the full request, but that would show every Guaranteed pod at its limit.
QUIET_SHARE = 0.5
ASSUMED_MEMORY = (
    "memory usage comes from the Model or the snapshot; otherwise a host uses none and a pod uses half its request, "
    "or all of it during a memory-stress, as for OOM kills and evictions"
)


class AllStresses(NamedTuple):
    """All memory stress faults of a run, by pod row and by node row."""

    pods: Mapping[int, list[Stress]]
    hosts: Mapping[int, list[Stress]]


def capacity_bytes(run: Run, node: int) -> int:
    """Return the memory capacity of *node*, or 0 if it reports none."""
    node_spec = run.state.nodes[node]
    return node_spec.capacity.get("memory", node_spec.allocatable.get("memory", 0))


def pod_bytes(run: Run, pod: int) -> Signal:
    """Return the working set of *pod*, which is 0 while it is not running."""
    return _working_set(run, pod, _while_open(run.once(_stresses).pods.get(pod, ())))


def node_bytes(run: Run, node: int) -> Signal:
    """Return the memory in use on *node* by its host and its pods."""
    stresses, pods = run.once(_stresses), pods_on(run, node)
    hogs = stresses.hosts.get(node, [])
    is_stressed = _while_open([*hogs, *(stress for pod in pods for stress in stresses.pods.get(pod, ()))])
    host = constant(run.once(_host_bytes)[node])
    used = total([host, *(_taken(hog, ()) for hog in hogs), *(_working_set(run, pod, is_stressed) for pod in pods)])
    return at_most(used, capacity_bytes(run, node) or np.inf)


def _working_set(run: Run, pod: int, is_stressed: Signal) -> Signal:
    """Return the working set of *pod*.

    Without a known usage it is half the request, or all of it while *is_stressed* is 1.
    """
    usage = run.once(_usage).of_pod(run.state, pod)
    share = share_of(template_of(run, pod), usage)
    if usage is None:
        used = is_stressed.scaled((1 - QUIET_SHARE) * share.used_bytes, QUIET_SHARE * share.used_bytes)
    else:
        used = constant(share.used_bytes)
    growing = [_taken(stress, run.starts_s(pod)) for stress in run.once(_stresses).pods.get(pod, ())]
    if share.rate_bytes_per_s:
        growing.append(_grown(0.0, share.rate_bytes_per_s, run.starts_s(pod)))
    used = at_most(total([used, *growing]), share.limit_bytes) if growing else used
    return used.during(run.column("pod_running", pod), 0.0)


def _taken(stress: Stress, starts_s: Iterable[float]) -> Signal:
    """Return the bytes that *stress* holds. Gradual growth restarts from 0 at each of *starts_s*."""
    if not stress.over_s:
        return lasting(stress.begins_s, stress.ends_s, stress.size_bytes)
    grown = _grown(stress.begins_s, stress.size_bytes / stress.over_s, starts_s)
    return at_most(grown, stress.size_bytes).during(lasting(stress.begins_s, stress.ends_s), 0.0)


def _grown(begins_s: float, rate_bytes: float, starts_s: Iterable[float]) -> Signal:
    """Return an amount that grows by *rate_bytes* per second from *begins_s*, but not before t = 0.

    It resets to 0 at each of *starts_s*.
    """
    return counter(lasting(max(begins_s, SOONEST_S), np.inf, rate_bytes), [*starts_s])


def _while_open(stresses: Iterable[Stress]) -> Signal:
    return within((stress.begins_s, stress.ends_s) for stress in stresses)


def _stresses(run: Run) -> AllStresses:
    record = run.state.records.take(Stresses)
    return AllStresses(_by_row(record.over_in_pods, record.pods), _by_row(record.over_in_hosts, record.hosts))


def _by_row(
    finished: Iterable[tuple[int, Stress]], by_fault: Mapping[int, Mapping[str, Stress]]
) -> dict[int, list[Stress]]:
    """Merge the *finished* stresses with the still active ones in *by_fault*, by pod or node row."""
    by_row = defaultdict(list, {row: [*stresses.values()] for row, stresses in by_fault.items()})
    for row, stress in finished:
        by_row[row].append(stress)
    return by_row


def _usage(run: Run) -> PodUsage:
    return PodUsage(run.case.model.usage)


def _host_bytes(run: Run) -> NDArray[np.int64]:
    return host_usage(run.state, run.case.model.host_usage)[:, 1]
