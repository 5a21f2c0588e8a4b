"""Derive requests from measured usage: for one workload in ``advise``, and for all of them in ``size --usage``."""

import math
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.core.edit import Edit, Patch
from gxsim.analysis.edits.edits import WORKLOADS
from gxsim.analysis.headroom.request_advice import (
    LOWER,
    MAX_REQUEST_TO_USAGE,
    RAISE,
    RESOURCES,
    reference_usage,
    request_advice,
)
from gxsim.analysis.placement.place import Placed
from gxsim.analysis.remediation.changes import Change
from gxsim.analysis.remediation.patches import has_unsafe_surge, template_spec
from gxsim.analysis.remediation.plan import Step
from gxsim.analysis.remediation.safety import check_edit
from gxsim.kube.state.usage import UsageCoverage, usage_coverage
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.loader.snapshot.missing_nodes import FINISHED
from gxsim.loader.usage.pod_workloads import owning_workloads, workload_owners
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.hpa import UTILIZATION, HorizontalPodAutoscaler
from gxsim.model.k8s.metrics import CpuSeries
from gxsim.model.k8s.pod import Container

MARGIN = 1.25  # assumed ratio of a new request to the usage
KEEP_FOR_PEAK = "stays"  # the advice for a request that only a peak justifies
DAY_S = 86_400
MAX_SCALE_DOWN_RATIO = 0.85  # of usage to target; an HPA ignores ratios from 0.9, its default tolerance
MEBIBYTE = 2**20
ROUNDING_STEPS = {"cpu": 10, "memory": 16 * MEBIBYTE}  # requests are rounded up to these millicores and bytes
Requests = dict[str, dict[str, int]]  # by resource and container

NEW_REQUESTS = TableSchema(
    "requests",
    "With --usage: the workloads whose requests the plan changes",
    (
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("cpu_milli", int, "CPU that its containers request today", "CPU"),
        Column("new_cpu_milli", int, "CPU that they request in the plan", "New CPU"),
        Column("memory_bytes", int, "Memory that its containers request today", "Memory"),
        Column("new_memory_bytes", int, "Memory that they request in the plan", "New memory"),
        Column("peak_memory_bytes", int, "Highest measured memory of a pod", "Peak memory"),
        Column("has_history", bool, "Whether its usage has enough samples for a 95th percentile"),
        Column("option", str, "The flags that apply it in whatif", "Option"),
    ),
    given_by=("gxsim size",),
)


class Resize(NamedTuple):
    """The new ``requests`` of a ``workload``, and the ``row`` of the ``usage`` table from which they follow."""

    workload: Workload
    requests: Requests
    row: Mapping[str, Any]


@dataclass(frozen=True, slots=True, kw_only=True)
class RightSizing:
    """The ``resizes`` that usage calls for, and the number of pods whose ``usage`` is known."""

    resizes: Sequence[Resize]
    usage: UsageCoverage

    @property
    def steps(self) -> tuple[Step, ...]:
        return tuple(map(_build_step, self.resizes))

    @property
    def edits(self) -> list[Edit]:
        """One edit that sets all new requests, or none if they are right already."""
        patches = [patch for step in self.steps for patch in step.patches]
        return [Edit.from_patches("right-size requests", patches)] if patches else []

    @property
    def table(self) -> Table:
        """The table ``requests``."""
        return NEW_REQUESTS.table(map(_build_row, self.resizes))


def plan_right_sizing(placed: Placed, kept: Collection[str] = ()) -> RightSizing:
    """Lower the requests that are far above usage, and raise those below it, except in the workloads *kept*.

    Workloads that an operator manages keep theirs. So does the memory of a workload that was OOMKilled, whose real peak
    was never measured.
    """
    state, configured = placed.state, placed.case.model.usage
    cluster = state.cluster
    editable = (workload for workload in cluster.workloads if workload.kind in WORKLOADS and not check_edit(workload))
    workloads = {workload.key: workload for workload in editable if workload.key not in kept}
    hpas, oom_killed = {hpa.target: hpa for hpa in cluster.autoscalers}, set(_find_oom_killed(cluster))
    resizes = []
    for usage in request_advice(state, configured).rows():
        if (workload := workloads.get(usage["workload"])) is None:
            continue
        row = with_peaks(usage, cluster, hpas.get(workload.full_key))
        if workload.key in oom_killed and row["memory_advice"] == LOWER:
            row["memory_advice"] = KEEP_FOR_PEAK
        if requests := propose_requests(workload, row, hpas.get(workload.full_key), advice=(LOWER, RAISE)):
            resizes.append(Resize(workload, requests, row))
    return RightSizing(resizes=resizes, usage=usage_coverage(state, configured))


def _find_oom_killed(cluster: Cluster) -> Iterator[str]:
    parents = workload_owners(cluster)
    for pod in cluster.pods:
        if pod.oom_killed_unix_s is not None and pod.phase not in FINISHED:
            yield from owning_workloads(pod, parents)


def with_peaks(row: Mapping[str, Any], cluster: Cluster, hpa: HorizontalPodAutoscaler | None) -> dict[str, Any]:
    """Add the peaks per pod to a usage *row*, and withdraw the advice to lower a request that they need.

    A pod that lacks CPU is only slow, so a CPU peak counts if it recurs. One that lacks memory is evicted or killed.
    """
    peak_bytes = cluster.measured.max_memory_bytes.get(row["workload"], 0)
    peak_bytes = max(peak_bytes, row["usage_memory_bytes"], reference_usage(row, "memory_bytes"))
    peak_milli, quiet_milli = float(reference_usage(row, "cpu_milli")), 0.0
    if series := cluster.measured.cpu_series.get(row["workload"]):
        series = series.for_replicas(row["pods"])
        assert series.pods is not None
        pod_milli = series.total_milli / np.maximum(series.pods, 1)
        quiet_milli = float(pod_milli.min())
        if hpa and _hpa_request_ratio(hpa, "cpu"):  # more replicas carry the peak
            pod_milli = series.total_milli / hpa.max_replicas
        peak_milli = max(peak_milli, _find_recurring_peak(CpuSeries(times_s=series.times_s, total_milli=pod_milli)))
    extended = {**row, "peak_bytes": peak_bytes, "peak_milli": peak_milli, "quiet_milli": quiet_milli}
    for (amount, (_, resource, _)), peak in zip(RESOURCES.items(), (peak_milli, peak_bytes), strict=True):
        if row[f"{resource}_advice"] == LOWER and row[f"requests_{amount}"] <= MAX_REQUEST_TO_USAGE * peak:
            extended[f"{resource}_advice"] = KEEP_FOR_PEAK
    return extended


def _find_recurring_peak(series: CpuSeries) -> float:
    """Return the highest usage that two days reach, or that of the busy time, which may recur beyond the series."""
    _, firsts = np.unique((series.times_s - series.times_s[0]) // DAY_S, return_index=True)
    daily_milli = np.sort(np.maximum.reduceat(series.total_milli, firsts))
    return max(series.find_busy_time()[1], float(daily_milli[:-1].max(initial=0.0)))


def propose_requests(
    workload: Workload,
    row: Mapping[str, Any],
    hpa: HorizontalPodAutoscaler | None = None,
    *,
    advice: Sequence[str] = (LOWER,),
) -> Requests:
    """Compute the requests that the usage *row* calls for, where its advice is among *advice*.

    The target is ``MARGIN`` times the peak. Under an *hpa* with a utilization target, it is the request at which the
    peak meets that target, because a lower one would only add replicas. The HPA must also be able to scale down.
    """
    proposed = Requests()
    for amount, (_, resource, _) in RESOURCES.items():
        if (direction := row[f"{resource}_advice"]) not in advice:
            continue
        used = row["peak_bytes"] if resource == "memory" else row["peak_milli"]
        ratio = _hpa_request_ratio(hpa, resource) or MARGIN
        total = max(ratio, 1.0) * used if resource == "memory" else ratio * used
        if hpa and _hpa_request_ratio(hpa, resource) and (resource == "memory" or direction == LOWER):
            quiet = reference_usage(row, amount) if resource == "memory" else row["quiet_milli"]
            total = max(total, ratio * quiet / _find_scale_down_ratio(hpa))
        if changed := _divide_request(workload.template.containers, resource, total, is_raise=direction == RAISE):
            proposed[resource] = changed
    return proposed


def _hpa_request_ratio(hpa: HorizontalPodAutoscaler | None, resource: str) -> float | None:
    """Return the ratio of request to usage that *hpa* maintains for *resource*, or None if it has no such target."""
    metrics = hpa.metrics if hpa else ()
    targets = [metric.target for metric in metrics if (metric.name, metric.target_type) == (resource, UTILIZATION)]
    return 100 / min(targets) if targets else None


def _find_scale_down_ratio(hpa: HorizontalPodAutoscaler) -> float:
    """Return the ratio of usage to target up to which *hpa* returns to its minimum.

    It wants ceil(replicas * ratio) pods, so the last step down is the hardest.
    """
    fewest = max(hpa.min_replicas, 1)
    return min(fewest / (fewest + 1), MAX_SCALE_DOWN_RATIO)


def _divide_request(containers: Sequence[Container], resource: str, total: float, *, is_raise: bool) -> dict[str, int]:
    """Divide *total* among *containers* in today's proportions, or evenly if none has a request.

    Return only the requests that move in the wanted direction. None exceeds its container's limit.
    """
    old = {container.name: container.requests.get(resource, 0) for container in containers}
    weights = old if any(old.values()) else dict.fromkeys(old, 1)
    unit, changed = ROUNDING_STEPS[resource], {}
    for container in (container for container in containers if weights[container.name]):
        share = total * weights[container.name] / sum(weights.values())
        new = unit * max(1, math.ceil(share / unit))
        new = min(new, container.limits.get(resource) or new)
        if new != old[container.name] and is_raise == (new > old[container.name]):
            changed[container.name] = new
    return changed


def requests_assignments(workload: Workload, requests: Requests) -> list[str]:
    """Express *requests* as values of ``whatif --set``."""
    name = f"{workload.namespace}/{workload.kind.lower()}/{workload.name}"
    return [
        f"{name}:spec.template.spec.containers[{container}].resources.requests.{resource}="
        + _quantity(resource, amount)
        for resource, by_container in requests.items()
        for container, amount in by_container.items()
    ]


def requests_patch(workload: Workload, requests: Requests, notes: tuple[str, ...] = ()) -> Patch:
    """Build the strategic merge patch that sets *requests*."""
    by_container: dict[str, dict[str, str]] = {}
    for resource, amounts in requests.items():
        for name, amount in amounts.items():
            by_container.setdefault(name, {})[resource] = _quantity(resource, amount)
    containers = [{"name": name, "resources": {"requests": values}} for name, values in by_container.items()]
    return Patch(*workload.full_key, template_spec(workload, {"containers": containers}), "requests", notes=notes)


def _quantity(resource: str, amount: int) -> str:
    if resource == "cpu":
        return f"{amount}m"
    return str(amount) if amount % MEBIBYTE else f"{amount // MEBIBYTE}Mi"


def _build_step(resize: Resize) -> Step:
    workload, requests, _ = resize
    ref, changes = ObjectRef(*workload.full_key), []
    old = {container.name: container.requests for container in workload.template.containers}
    for resource, amounts in requests.items():
        for name, amount in amounts.items():
            field = f"{name}: requests.{resource}" if len(old) > 1 else f"requests.{resource}"
            current = _quantity(resource, old[name].get(resource, 0))
            changes.append(Change(ref, field, current, _quantity(resource, amount)))
    if has_unsafe_surge(workload):
        changes.append(Change(ref, "strategy", workload.update_strategy, "Recreate"))
    target = ObjectTarget(kind=workload.kind, name=workload.name, namespace=workload.namespace)
    return Step(target, (), (requests_patch(workload, requests, ("Fix: right-size requests",)),), (), tuple(changes))


def _build_row(resize: Resize) -> dict[str, Any]:
    workload, requests, usage = resize
    assignments = requests_assignments(workload, requests)
    row = {
        "workload": ObjectRef(*workload.full_key),
        "peak_memory_bytes": usage["peak_bytes"],
        "has_history": usage["p95_cpu_milli"] is not None,
        "option": shlex.join(word for text in assignments for word in ("--set", text)),
    }
    for amount, (_, resource, _) in RESOURCES.items():
        old = {container.name: container.requests.get(resource, 0) for container in workload.template.containers}
        row |= {amount: sum(old.values()), f"new_{amount}": sum((old | requests.get(resource, {})).values())}
    return row
