"""Report changes that contradict a measurement: of peak memory, of memory under an HPA, or of start times."""

import math
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.measurements import (
    MEMORY_LIMIT,
    NEAR_LIMIT,
    find_load_caps,
    find_slow_starters,
    load_cap_finding,
    memory_hpa_findings,
    slow_start_finding,
)
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, qualified_name
from gxsim.kube.demand.containers import MemoryPeak, find_memory_peaks, long_running_containers
from gxsim.kube.kubelet.slow_starts import find_start_deadline
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.metrics import WorkloadUsage
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import find_usage
from gxsim.util.units import human_bytes


class MemoryCut(NamedTuple):
    """The lower memory limit that a container of the workload *key* gets, and what that container requested before."""

    key: Key
    limit_bytes: float
    old_request_bytes: int

    @property
    def workload(self) -> str:
        """The namespace and name of the workload."""
        return qualified_name(self.key)


def measured_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report lowered memory limits, HPAs that memory now drives higher, and probes that now allow less time."""
    table, configured = change.old.state.cluster.measured.table, change.new.placed.case.model.usage
    slow_starters = dict(find_slow_starters(change.old))
    for key, old, new in _pair_templates(change):
        old_key = change.old_key(key)
        if (usage := table.get(qualified_name(old_key))) and not find_usage(configured, *key[1:]):
            yield from _memory_limit_findings(key, usage, old, new)
        if old_key in slow_starters and _is_stricter(old, new):
            yield from filter(None, [slow_start_finding(key, new, slow_starters[old_key])])
    before = memory_hpa_findings(change.old)
    for key, finding in memory_hpa_findings(change.new).items():
        if key not in before or before[key].weight < finding.weight:
            yield replace(finding, cause=None, path=())  # The edit may be in the HPA or in the workload.
    yield from _load_cap_findings(change)


def _pair_templates(change: ReviewedChange) -> Iterator[tuple[Key, PodTemplate, PodTemplate]]:
    """Yield the old and new template of each workload that may have another one than before."""
    for key, new in change.new.workloads.items():
        old = change.old.workloads.get(change.old_key(key))
        if old and old.workload.template is not new.workload.template:
            yield key, old.workload.template, new.workload.template


def _load_cap_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of each HPA that lacks more replicas for its load than it did before."""
    caps = find_load_caps(change.new)
    old_caps = find_load_caps(change.old) if caps else {}
    for key, cap in caps.items():
        old = old_caps.get(change.old_key(key))
        if old is None or old.wanted - old.hpa.max_replicas < cap.wanted - cap.hpa.max_replicas:
            yield replace(load_cap_finding(change.new, cap), cause=None, path=())


def find_unmeasured_cuts(change: ReviewedChange) -> Iterator[MemoryCut]:
    """Yield the containers that get a lower memory limit, or their first one, in workloads without any usage."""
    table, configured = change.old.state.cluster.measured.table, change.new.placed.case.model.usage
    for key, old, new in _pair_templates(change):
        if table.get(qualified_name(change.old_key(key))) or find_usage(configured, *key[1:]):
            continue
        old_limits = _list_memory_limits(old)
        old_requests = {spec.name: spec.requests.get("memory", 0) for spec in long_running_containers(old)}
        for name, limit_bytes in _list_memory_limits(new).items():
            if limit_bytes < old_limits.get(name, 0):
                yield MemoryCut(key, limit_bytes, old_requests[name])


def notes_on_memory_cuts(cuts: Iterable[MemoryCut]) -> Iterator[Note]:
    """Yield a gap for each of *cuts* below the old request. Only usage can show that the pods still fit."""
    for cut in cuts:
        if cut.limit_bytes < cut.old_request_bytes:
            ref = ObjectRef(*cut.key)
            cause = f"{human_bytes(cut.limit_bytes)}, below its old request of {human_bytes(cut.old_request_bytes)}"
            gap = Gap((ref,), GapReason.UNMEASURED_LIMIT, cause)
            yield Note(category=UNKNOWN, subject=ref.with_kind, reason="whether it fits in its memory limit", gap=gap)


def _list_memory_limits(template: PodTemplate) -> dict[str, float]:
    return {spec.name: spec.limits.get("memory") or math.inf for spec in long_running_containers(template)}


def _is_stricter(old: PodTemplate, new: PodTemplate) -> bool:
    """Return True if a starting pod gets less time than before, or must respond on another endpoint."""
    before, after = find_start_deadline(old), find_start_deadline(new)
    if before is None or after is None:
        return after is not None
    return after.latest_s < before.latest_s or before.endpoint not in ((), after.endpoint)


def _memory_limit_findings(key: Key, usage: WorkloadUsage, old: PodTemplate, new: PodTemplate) -> Iterator[Finding]:
    before, after = find_memory_peaks(usage, old), find_memory_peaks(usage, new)
    for name, peak in after.items():
        old_bytes = before[name].limit_bytes if name in before else math.inf
        if peak.limit_bytes < old_bytes and peak.peak_bytes >= NEAR_LIMIT * peak.limit_bytes:
            yield _limit_finding(key, new, peak, old_bytes)
    old_limits = _list_memory_limits(old)
    for spec in long_running_containers(new):
        limit_bytes, pod_bytes = spec.limits.get("memory") or math.inf, usage.pod.peak_memory_bytes or math.inf
        if spec.name not in after and limit_bytes < min(old_limits.get(spec.name, 0), pod_bytes):
            text = f"the memory limit of {spec.name} falls to {human_bytes(limit_bytes)}, and its usage is not measured"
            fix = "Add memory per container: kubectl top pods -A --containers, or --prometheus URL"
            yield Finding.on_workload(key, MEMORY_LIMIT, WARNING, text, fix=fix)


def _limit_finding(key: Key, template: PodTemplate, peak: MemoryPeak, old_bytes: float) -> Finding:
    limit, used = human_bytes(peak.limit_bytes), human_bytes(peak.peak_bytes)
    is_exceeded, names = peak.peak_bytes > peak.limit_bytes, [container.name for container in template.containers]
    path = pod_spec_path(key[0])
    if peak.container in names:
        path = (*path, "containers", names.index(peak.container), "resources", "limits", "memory")
    why = f"container {peak.container}" if peak.container and len(long_running_containers(template)) > 1 else ""
    return Finding.on_workload(
        key,
        MEMORY_LIMIT,
        ERROR if is_exceeded else WARNING,
        f"the memory limit of {limit} is {'below' if is_exceeded else 'close to'} the measured peak of {used}",
        before=human_bytes(old_bytes) if old_bytes < math.inf else "none",
        after=limit,
        why=f"usage is per pod, and assumed to be that of {why}" if peak.is_assumed else why,
        fix=f"Keep the memory limit of {qualified_name(key)} well above {used}, or its pods are OOMKilled",
        path=path,
        weight=peak.peak_bytes / peak.limit_bytes,
        effect=Verdict.DEGRADED,
    )
