"""Warn of signs of strain: OOM kills, memory near its limit, restarts, an HPA at its maximum and filling disks."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.fit.placement.memory_pressure import describe_overrun, find_full_nodes
from gxsim.analysis.fixes.edits.replica_growth import ReplicaCap, describe_raising_maximum
from gxsim.analysis.fixes.remediation.node_pressure import propose_higher_request
from gxsim.analysis.fixes.remediation.unready_pods import build_logs_command, propose_for_oom_kill
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.measurements import (
    HPA_AT_MAX,
    MEMORY_LIMIT,
    NEAR_LIMIT,
    find_load_caps,
    find_slow_starters,
    load_cap_finding,
    memory_hpa_findings,
    slow_start_finding,
)
from gxsim.commands.changes.review.findings import WARNING, Finding, Key, qualified_name
from gxsim.kube.datastores.container_settings import objects_in
from gxsim.kube.demand.containers import find_memory_peaks
from gxsim.kube.state import ClusterState
from gxsim.loader.objects.hpa import KIND as HPA_KIND
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.metrics import MeasuredUsage
from gxsim.model.k8s.pod import Pod, PodTemplate
from gxsim.simulation.bootstrap.snapshot import is_crash_looping, to_simulation_time_s
from gxsim.util.sentences import Sentence
from gxsim.util.units import counted, human_bytes, human_duration
lazy from gxsim.commands.capacity.forecast.trends import (
    FULL_WITHIN_DAYS,
    LimitKind,
    describe_storage_fix,
    find_storage_limits,
)

OOM_KILLED, FLAPPING, DISK_FULL, NODE_MEMORY = "oom-killed", "flapping", "disk-full", "node-memory"
NAMES = OOM_KILLED, NODE_MEMORY, MEMORY_LIMIT, FLAPPING, HPA_AT_MAX, DISK_FULL

OOM_MECHANISM = "The kernel kills a container that exceeds its memory limit, or whose node runs out of memory."
RECENT_S = 24 * 3600.0
MIN_RESTARTS = 5
START_UP_S = 15 * 60.0  # new pods often restart until their dependencies are up
SETTLED_INTERVALS = 3  # a pod has settled once it has run for this many of its mean intervals between restarts


def warning_sign_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report the warning signs of each workload that the snapshot or the usage shows."""
    state, reported = inspection.state, {pod.key: pod for pod in inspection.cluster.pods if not pod.placed}
    on_memory, slow_starters = memory_hpa_findings(inspection.side), dict(find_slow_starters(inspection.side))
    on_load = {key: load_cap_finding(inspection.side, cap) for key, cap in find_load_caps(inspection.side).items()}
    for workload, rows in inspection.side.pods.items():
        pods = [reported[key] for key in map(state.pod_key, rows) if key in reported]
        template = inspection.side.workloads[workload].workload.template
        observed = slow_starters.get(workload)
        findings = (
            _oom_kills(state, workload, pods),
            _memory_near_limit(inspection.cluster.measured, workload, pods[-1].template if pods else template),
            _frequent_restarts(state, workload, pods),
            on_memory.get(workload)
            or on_load.get(workload)
            or (_hpa_at_maximum(inspection, workload) if pods else None),
            slow_start_finding(workload, template, observed) if observed and observed.response_s(template) else None,
        )
        yield from map(inspection.with_cause_location, filter(None, findings))
    yield from map(inspection.with_cause_location, _full_nodes(inspection))
    if inspection.cluster.measured.volumes or inspection.cluster.measured.node_disks:
        yield from map(inspection.with_cause_location, _filling_disks(inspection))


def _full_nodes(inspection: Inspection) -> Iterator[Finding]:
    state, case = inspection.state, inspection.side.placed.case
    for full in find_full_nodes(state, case.model):
        yield Finding.on(
            ("Node", "", full.node),
            NODE_MEMORY,
            WARNING,
            f"uses {full.share:.0%} of its memory",
            why=describe_overrun(full.overrun),
            fix=propose_higher_request(state, case.model, case.profile, full.overrun) if full.overrun else "",
            weight=full.share,
        )


def _filling_disks(inspection: Inspection) -> Iterator[Finding]:
    """Warn of the PVCs and node disks that may fill soon, or are nearly full without a history that says otherwise."""
    for limit in find_storage_limits(inspection.state, inspection.side.placed.case):
        (earliest_days, days, _), size_bytes = limit.days, limit.limit + limit.reserved_bytes
        share, full = limit.level / size_bytes, "at its eviction threshold" if limit.reserved_bytes else "full"
        noun = {LimitKind.VOLUME: "PVC", LimitKind.QUOTA: "etcd quota"}.get(limit.kind, "disk")
        why = f"{human_bytes(limit.level)} of {human_bytes(size_bytes)} used"
        if not days:
            text = f"{noun} is {full}"
        elif limit.trend and earliest_days <= FULL_WITHIN_DAYS and days <= 2 * FULL_WITHIN_DAYS:
            when = counted(round(days), "day") if days >= 2 else counted(math.ceil(24 * days), "hour")
            text = f"{noun} is {full} in about {when}"
            why += f", growing {human_bytes(limit.trend.per_day[1])} a day"
        elif limit.is_erratic:
            text, why = f"{noun} may be {full} within two weeks", f"{why}; usage varies too much for a date"
        elif limit.is_too_short and share >= NEAR_LIMIT:
            text, why = f"{noun} is {math.floor(100 * share)}% full", f"{why}; the history is too short for a date"
        else:
            continue
        key = limit.object.kind, limit.object.namespace, limit.object.name
        fix = describe_storage_fix(limit)
        yield Finding.on(key, DISK_FULL, WARNING, text, why=why, fix=fix, weight=1 / (1 + days))


def measure_age_s(state: ClusterState, unix_s: float | None) -> float:
    """Return how long before the snapshot *unix_s* was. An unknown time is long ago."""
    return -to_simulation_time_s(state, unix_s)


def _is_recently_oom_killed(state: ClusterState, pod: Pod) -> bool:
    return pod.oom_killed_unix_s is not None and measure_age_s(state, pod.oom_killed_unix_s) <= RECENT_S


def _oom_kills(state: ClusterState, workload: Key, pods: Sequence[Pod]) -> Finding | None:
    killed = [pod for pod in pods if _is_recently_oom_killed(state, pod)]
    if not killed:
        return None
    age_s = min(measure_age_s(state, pod.oom_killed_unix_s) for pod in killed)
    when = f"{human_duration(age_s)} before the snapshot" if age_s >= 1 else "just before the snapshot"
    is_looping = any(is_crash_looping(state, pod) for pod in killed)  # then both findings are one problem
    return Finding.on_workload(
        workload,
        OOM_KILLED,
        WARNING,
        f"{counted(len(killed), 'pod')} OOMKilled, last {when}",
        problem=f"{len(killed)} of {counted(len(pods), 'pod')} recently OOMKilled",
        explanation=f"The last kill was {when}. {OOM_MECHANISM}",
        fix=propose_for_oom_kill(killed[0], qualified_name(workload)),
        root_cause=workload if is_looping else None,
        path=(*pod_spec_path(workload[0]), "containers"),
        weight=len(killed),
    )


def _memory_near_limit(measured: MeasuredUsage, workload: Key, template: PodTemplate) -> Finding | None:
    usage = measured.table.get(qualified_name(workload))
    peaks = find_memory_peaks(usage, template).values() if usage else ()
    peak = max(peaks, key=lambda peak: peak.peak_bytes / peak.limit_bytes, default=None)
    if peak is None or (share := peak.peak_bytes / peak.limit_bytes) < NEAR_LIMIT:
        return None
    return Finding.on_workload(
        workload,
        MEMORY_LIMIT,
        WARNING,
        f"uses {math.floor(100 * min(share, 1))}% of its {human_bytes(peak.limit_bytes)} memory limit",
        why=f"usage is per pod, and assumed to be that of container {peak.container}" if peak.is_assumed else "",
        path=(*pod_spec_path(workload[0]), "containers"),
        weight=share,
    )


def _frequent_restarts(state: ClusterState, workload: Key, pods: Sequence[Pod]) -> Finding | None:
    flapping = [pod for pod in pods if _is_flapping(state, pod)]
    if not flapping:
        return None
    worst = max(flapping, key=lambda pod: pod.restarts)
    age = human_duration(measure_age_s(state, worst.start_s or worst.created_unix_s))
    return Finding.on_workload(
        workload,
        FLAPPING,
        WARNING,
        f"{counted(len(flapping), 'pod')} restarting often, up to {worst.restarts} times in {age}",
        problem=f"restarted {worst.restarts} times in {age}",
        fix=Sentence("Run ", build_logs_command(worst), " to read why it exits"),
        weight=worst.restarts,
    )


def _is_flapping(state: ClusterState, pod: Pod) -> bool:
    """Return True if *pod* restarts often and has not settled. Crash loops and OOM kills have their own rules."""
    if pod.restarts < MIN_RESTARTS or is_crash_looping(state, pod) or _is_recently_oom_killed(state, pod):
        return False
    age_s = measure_age_s(state, pod.start_s or pod.created_unix_s)
    since_exit_s = measure_age_s(state, pod.exited_unix_s or pod.started_unix_s)
    interval_s = age_s / pod.restarts
    has_settled = since_exit_s > min(SETTLED_INTERVALS * interval_s, RECENT_S)
    return interval_s <= RECENT_S and age_s - since_exit_s > START_UP_S and not has_settled


def _hpa_at_maximum(inspection: Inspection, workload: Key) -> Finding | None:
    hpa = inspection.autoscalers.get(workload)
    if hpa is None or hpa.max_replicas <= max(hpa.min_replicas, 1):  # a fixed size, or only on and off
        return None
    owner = inspection.side.workloads[workload]
    if not owner.workload.uid or owner.replicas < hpa.max_replicas or _is_within_range(inspection, hpa):
        return None
    return Finding.on_workload(
        workload,
        HPA_AT_MAX,
        WARNING,
        f"HPA is at its maximum of {hpa.max_replicas} replicas",
        fix=describe_raising_maximum(hpa),
        cause=(HPA_KIND, hpa.target[1], hpa.name),
        path=("spec", "maxReplicas"),
        weight=hpa.max_replicas,
    )


def replica_cap_finding(cap: ReplicaCap) -> Finding:
    """Warn that growth asks for more replicas than an HPA allows."""
    hpa = cap.hpa
    text = f"growth needs {cap.wanted} replicas, but its HPA allows {hpa.max_replicas}"
    fix = f"{describe_raising_maximum(hpa)} to {cap.wanted}"
    return Finding.on_workload(hpa.target, HPA_AT_MAX, WARNING, text, fix=fix, weight=cap.wanted)


def _is_within_range(inspection: Inspection, hpa: HorizontalPodAutoscaler) -> bool:
    """Return True if the HPA's status says that it wants no more replicas than its maximum."""
    conditions = objects_in(inspection.read_field((HPA_KIND, hpa.target[1], hpa.name), "status", "conditions"))
    return any(entry.get("type") == "ScalingLimited" and entry.get("status") == "False" for entry in conditions)
