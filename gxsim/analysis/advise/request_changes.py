"""Try to add headroom by lowering the requests of workloads that use much less than they request."""

import shlex
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from gxsim.analysis.advise.cost_changes import find_survived_failures
from gxsim.analysis.advise.trials import (
    HARMS,
    HEADROOM,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    NOT_VERIFIED,
    TRY_LIMIT_HINT,
    UNKNOWN,
    NoAdvice,
    Trial,
    build_recommendation,
)
from gxsim.analysis.edits.edits import WORKLOADS, parse_edits
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.headroom.quality import measure_quality
from gxsim.analysis.headroom.request_advice import LOWER
from gxsim.analysis.headroom.requested_increment import median_pod
from gxsim.analysis.placement.increments import PodIncrement
from gxsim.analysis.remediation.safety import check_edit
from gxsim.analysis.size.right_sizing import (
    KEEP_FOR_PEAK,
    ROUNDING_STEPS,
    Requests,
    propose_requests,
    requests_assignments,
    requests_patch,
    with_peaks,
)
from gxsim.analysis.size.verification import SavingsVerifier
from gxsim.errors import ScenarioError
from gxsim.model.base.table import Joined, Table
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import human_bytes, human_cpu, listed


def try_lower_requests(verifier: SavingsVerifier, original: Revision, usage: Table, *, tries: int) -> Iterator[Trial]:
    """Try lower requests for up to *tries* workloads of the table *usage*, in its order.

    Yield a recommendation or a rejection for each workload whose requests *usage* advises lowering. *original* is the
    unchanged cluster in editable form.
    """
    rows = [row for row in usage.rows() if LOWER in (row["cpu_advice"], row["memory_advice"])]
    if not rows:
        return
    cluster, median, tried = original.case.cluster, median_pod(original.placed.state), 0
    workloads = {
        workload.key: workload
        for workload in cluster.workloads
        if workload.kind in WORKLOADS and not check_edit(workload)
    }
    with step(SIMULATE, "lower requests", lambda: tried / min(tries, len(rows))):
        room = _measure_headroom(original, median)
        hpas = {f"{hpa.target[1]}/{hpa.target[2]}": hpa for hpa in cluster.autoscalers}
        for row in (with_peaks(row, cluster, hpas.get(row["workload"])) for row in rows):
            if (workload := workloads.get(row["workload"])) is None:
                why = "no Deployment, StatefulSet or DaemonSet in the input sets the requests of its pods"
                yield NoAdvice(HEADROOM, NONE_APPLIES, why, row["workload"])
            elif LOWER not in (row["cpu_advice"], row["memory_advice"]):
                yield NoAdvice(HEADROOM, NONE_APPLIES, _explain_request_kept(row), row["workload"])
            elif not (requests := propose_requests(workload, row, hpas.get(workload.key))):
                why = "most of its request comes from init containers, sidecars or admission"
                if workload.key in hpas:
                    why = "with lower requests, its HPA would add pods or no longer scale down"
                yield NoAdvice(HEADROOM, NONE_APPLIES, why, row["workload"])
            elif tried >= tries:
                yield NoAdvice(
                    HEADROOM, NOT_TRIED, TRY_LIMIT_HINT, row["workload"], _describe_requests(workload, requests)
                )
            else:
                caveats = [*_caveats(cluster, workload, row)]
                yield _evaluate_requests(
                    verifier, original, workload, requests=requests, median=median, room=room, caveats=caveats
                )
                tried += 1


def _explain_request_kept(row: Mapping[str, Any]) -> str:
    if row["memory_advice"] != KEEP_FOR_PEAK:
        request, peak = human_cpu(row["requests_cpu_milli"]), human_cpu(round(row["peak_milli"]))
        return f"its CPU stays at {request} for a peak of {peak}"
    request, peak = human_bytes(row["requests_memory_bytes"]), human_bytes(row["peak_bytes"])
    return f"its memory stays at {request} for a peak of {peak}"


def _measure_headroom(revision: Revision, median: PodIncrement) -> tuple[int, int]:
    """Count how many more pods of the *median* size fit now and at N-1, as ``whatif`` does."""
    metrics = measure_quality(revision.placed, median).metrics
    return int(metrics["headroom"]), int(metrics["headroom_n1"])


def _describe_requests(workload: Workload, requests: Requests) -> str:
    """Describe the change for all containers together, as in ``lower requests to 250m CPU (from 2)``."""
    parts = []
    for name, by_container in requests.items():
        old = sum(container.requests.get(name, 0) for container in workload.template.containers)
        new = sum(
            by_container.get(container.name, container.requests.get(name, 0))
            for container in workload.template.containers
        )
        human, noun = (human_cpu, " CPU") if name == "cpu" else (human_bytes, "")
        parts.append(f"{human(new)}{noun} (from {human(old)})")
    return f"lower requests to {' and '.join(parts)}"


def _caveats(cluster: Cluster, workload: Workload, row: Mapping[str, Any]) -> Iterator[str]:
    """Yield what to check before lowering the requests of *workload*."""
    containers = workload.template.containers
    if row["p95_cpu_milli"] is None:
        yield "usage is a single sample; check that its peaks are no higher"
    if row["memory_advice"] == KEEP_FOR_PEAK:
        yield _explain_request_kept(row)
    if containers[1:]:
        yield "its containers keep their proportions, whatever each uses"
    if cluster.find_hpas(workload):
        yield "adjust its HPA target, which is relative to these requests"
    if all(
        container.requests.get(name) == container.limits.get(name, -1)
        for container in containers
        for name in ROUNDING_STEPS
    ):
        yield "its pods are no longer Guaranteed"


def _evaluate_requests(
    verifier: SavingsVerifier,
    original: Revision,
    workload: Workload,
    *,
    requests: Requests,
    median: PodIncrement,
    room: tuple[int, int],
    caveats: list[str],
) -> Trial:
    """Roll out *requests* on *workload*, and recommend them if headroom grows and nothing gets worse.

    *room* is the number of *median* pods that fit before the change, now and at N-1.
    """
    description, assignments = _describe_requests(workload, requests), requests_assignments(workload, requests)
    no_advice = partial(NoAdvice, HEADROOM, object=workload.key, change=description)
    try:
        changed = original.apply_edits(parse_edits({"set": assignments}))
        rollout = changed.rolled_out
    except ScenarioError as error:
        return no_advice(NONE_APPLIES, f"cannot be simulated: {error}")
    if rejection := next(iter(changed.refused.values()), None):
        return no_advice(HARMS, f"the API server rejects it: {rejection.why}")
    if rollout.unready:
        return no_advice(HARMS, "its rollout does not finish")
    headroom, headroom_n1 = _measure_headroom(changed, median)
    if (headroom_n1, headroom) <= room[::-1]:
        why = "its rollout is paused or waits for pods to be deleted" if rollout.held else "no more pods fit"
        return no_advice(NO_GAIN, why)
    verification = verifier.verify(verifier.prepare(changed.case), find_survived_failures(original))
    if verification.added:
        return no_advice(HARMS, str(verification.added))
    if verification.unknown:
        return no_advice(UNKNOWN, NOT_VERIFIED)
    if interrupted := [gap.name for gap in rollout.interrupted]:
        caveats = [f"the rollout briefly takes down {listed(interrupted, 2)}", *caveats]
    return build_recommendation(
        HEADROOM,
        (headroom_n1 - room[1], headroom - room[0]),
        [requests_patch(workload, requests, (f"Fix: {description}", *(f"Note: {text}" for text in caveats)))],
        object=workload.key,
        workload=workload.key,
        change=description,
        checked=verification.scope,
        room=room[0],
        room_with_change=headroom,
        room_n1=room[1],
        room_n1_with_change=headroom_n1,
        caveat=Joined(tuple(caveats), "; "),
        command="whatif",
        options=shlex.join(word for text in assignments for word in ("--set", text)),
    )
