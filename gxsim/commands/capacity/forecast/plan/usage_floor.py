"""Make a plan for ``--growth`` count what pods use, where that is more than they request.

The scheduler looks only at requests, so a plan by requests alone can leave nodes without memory. Each pool counts the
larger of two sums: the requests of its pods, and their usage at its peak. Taking the larger for each pod instead would
ignore that one pod uses what another leaves idle, and would buy nodes for a healthy cluster.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.capacity.load_relief import is_tied_to_node
from gxsim.analysis.fixes.edits.demand_growth import group_growing_pods
from gxsim.analysis.fixes.edits.load import resolve_load_scope
from gxsim.commands.capacity.forecast.timeline import DemandTimeline
from gxsim.errors import Argument
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.scheduler import place
from gxsim.kube.state import CPU, MEMORY, PENDING, ClusterState, pod_workload_key
from gxsim.kube.state.usage import PodUsage
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import find_pools
from gxsim.model.k8s.metrics import CpuSeries
from gxsim.model.k8s.pod import PodTemplate

COLUMNS = {"cpu": CPU, "memory": MEMORY}

PodsByWorkload = Mapping[str, Sequence[int]]


class UsageExcess(NamedTuple):
    """Pods of ``pool`` have ``used`` more of a ``resource`` than they have ``requested``, in millicores or bytes."""

    pool: str
    resource: str
    requested: int
    used: int


class _PodsOfScope(NamedTuple):
    pool: str
    is_growing: bool
    workloads: PodsByWorkload


class _PeakUsage(NamedTuple):
    """The peak of each workload's pods, and the ``total`` of all at one time, which may be less than their sum."""

    by_workload: Mapping[str, float]
    total: float


def raise_requests_to_usage(
    state: ClusterState, case: Case, growth: DemandTimeline
) -> tuple[ClusterState, list[UsageExcess]]:
    """Return *state* with requests that add up to at least the usage, and where they had to be raised.

    The scopes of *growth* grow at different rates, so their pods are summed separately. Pods that do not grow may use
    what the others leave idle, because that never shrinks. Only the scheduler sees the new requests. Quotas and HPAs
    read those of the containers, which stay as they are.
    """
    if not (case.model.usage or state.cluster.measured.table):
        return state, []
    meter, added = _UsageMeter(state, case), defaultdict[int, dict[str, int]](dict)
    excesses: dict[tuple[str, str], UsageExcess] = {}
    idle = Counter[tuple[str, str]]()  # by pool and resource
    for pool, is_growing, workloads in _group_pods(state, growth):
        for resource, usage in (("cpu", meter.measure_cpu(workloads)), ("memory", meter.measure_memory(workloads))):
            column = COLUMNS[resource]
            requests = {key: int(state.requests_of(workloads[key])[:, column].sum()) for key in usage.by_workload}
            requested, used = sum(requests.values()), round(usage.total)
            lacking = used - requested - (0 if is_growing else idle[pool, resource])
            idle[pool, resource] += max(requested - used, 0)
            if lacking <= 0:
                continue
            for key, amount in _divide_excess(lacking, usage.by_workload, requests).items():
                for pod in workloads[key]:
                    added[pod][resource] = math.floor(amount / len(workloads[key]))
            before = excesses.get((pool, resource), UsageExcess(pool, resource, 0, 0))
            excesses[pool, resource] = before._replace(requested=before.requested + requested, used=before.used + used)
    if not added:
        return state, []
    worst_first = sorted(excesses.values(), key=lambda excess: excess.requested / excess.used)
    return _recreate_pods(state, case, added), worst_first


def _divide_excess(excess: int, peaks: Mapping[str, float], requests: Mapping[str, int]) -> dict[str, float]:
    """Divide *excess* among the workloads whose *peaks* are above their *requests*, in proportion to the difference."""
    differences = {key: peak - requests[key] for key, peak in peaks.items() if peak > requests[key]}
    total = sum(differences.values())
    return {key: excess * difference / total for key, difference in differences.items()}


def _group_pods(state: ClusterState, growth: DemandTimeline) -> list[_PodsOfScope]:
    """Group the pods by pool and by the scopes in which they grow, and put those that do not grow last.

    Pending pods count only if a scope covers them.
    """
    scopes = {name: resolve_load_scope(name, state.cluster, Argument("growth", name)) for name in growth.names}
    pool_of_node = {row: pool.name for pool in find_pools(state) for row in pool.nodes}
    pools = {pod: pool_of_node[int(state.pod_node[pod])] for pod in state.bound_pods().tolist()}
    covering = defaultdict[int, list[str]](list)
    for name in sorted(scopes, key=lambda name: (scopes[name].workload, scopes[name].namespace)):
        for pool, pods in group_growing_pods(state, [scopes[name]]):
            for pod in pods:
                pools[pod] = pool
                covering[pod].append(name)
    groups = defaultdict[tuple[str, tuple[str, ...]], dict[str, list[int]]](dict)
    for pod, pool in pools.items():
        if not state.details.pod_static[pod]:  # Only its kubelet can create it again.
            names = tuple(covering[pod]) if growth.has_growth(covering[pod]) else ()
            groups[pool, names].setdefault(pod_workload_key(state, pod), []).append(pod)
    grouped = (_PodsOfScope(pool, bool(names), workloads) for (pool, names), workloads in groups.items())
    return sorted(grouped, key=lambda group: not group.is_growing)


class _UsageMeter:
    """Measures groups of the pods of *state*. Workloads of unknown usage are left out, and keep their requests."""

    def __init__(self, state: ClusterState, case: Case):
        self._state, self._usage = state, PodUsage(case.model.usage)
        self._demand = get_demand(state, case.model.usage)
        self._pod_counts = Counter(pod_workload_key(state, pod) for pod in np.flatnonzero(state.pod_active).tolist())

    def measure_memory(self, workloads: PodsByWorkload) -> _PeakUsage:
        peaks, total = {}, np.zeros(1)
        for key, pods in workloads.items():
            used_bytes = self._usage.sum_memory(self._state, pods)
            if used_bytes.any():
                peaks[key], total = float(used_bytes.max()), total + used_bytes
        return _PeakUsage(peaks, float(total.max()))

    def measure_cpu(self, workloads: PodsByWorkload) -> _PeakUsage:
        peaks, histories, constant_milli = {}, list[CpuSeries](), 0.0
        for key, pods in workloads.items():
            if (row := self._demand.rows.get(key)) is None or not self._demand.cpu_milli[row]:
                continue
            entry, busy_milli = self._demand.entries[row], float(self._demand.cpu_milli[row])
            sharing_pods = self._pod_counts[key] if entry.shares_work else max(entry.pods, 1)
            peaks[key] = len(pods) * min(busy_milli / sharing_pods, entry.usable_milli(entry.workload.template))
            if entry.series:
                series = self._demand.loaded_series(row)
                histories.append(replace(series, total_milli=series.total_milli * peaks[key] / busy_milli))
            else:
                constant_milli += peaks[key]
        return _PeakUsage(peaks, min(constant_milli + _find_common_peak_milli(histories), sum(peaks.values())))


def _find_common_peak_milli(histories: Sequence[CpuSeries]) -> float:
    if not histories:
        return 0.0
    times_s = max((series.times_s for series in histories), key=len)
    total_milli: NDArray[np.float64] = np.sum([series.held_at(times_s) for series in histories], axis=0)
    return CpuSeries(times_s=times_s, total_milli=total_milli).find_busy_time()[1]


def _recreate_pods(state: ClusterState, case: Case, added: Mapping[int, Mapping[str, int]]) -> ClusterState:
    """Return a copy of *state* in which pods request the *added* amounts too.

    A pod that no longer fits its node moves, as it would if its requests were raised. If no node takes it, it stays,
    because it does run today.
    """
    state, templates = state.copy(), dict[tuple[object, ...], PodTemplate]()
    displaced: dict[int, int] = {}  # the node of each pod that tries to move
    for pod, amounts in sorted(added.items()):
        node, original = int(state.pod_node[pod]), state.template_of(pod)
        key = original, *amounts.items()
        if key not in templates:
            templates[key] = _with_added_requests(original, amounts)
        extra = state.vector(amounts)
        is_full = node != PENDING and ((extra > 0) & (state.requested[node] + extra > state.allocatable[node])).any()
        moves = is_full and not is_tied_to_node(state, pod)
        owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
        state.delete(pod, keep_claims=True)
        replacement = state.create(state.pod_names[pod], templates[key], owner=owner, ordinal=ordinal)
        if moves:
            displaced[replacement] = node
        elif node != PENDING:
            state.bind(replacement, node)
    place(state, list(displaced), profile=replace(case.profile, preemption=False))
    for pod, node in displaced.items():
        if state.pod_node[pod] == PENDING:
            state.bind(pod, node)
    return state


def _with_added_requests(template: PodTemplate, amounts: Mapping[str, int]) -> PodTemplate:
    requests = {resource: template.requests.get(resource, 0) + amount for resource, amount in amounts.items()}
    cpu_milli, memory_bytes = template.scored_requests
    scored = max(cpu_milli, requests.get("cpu", 0)), max(memory_bytes, requests.get("memory", 0))
    return replace(template, requests={**template.requests, **requests}, scored_requests=scored)
