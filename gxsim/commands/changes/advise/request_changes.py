"""Try to add headroom by lowering the requests of workloads that use much less than they request."""

import shlex
from collections.abc import Iterator
from functools import partial

from gxsim.analysis.base.change import Change
from gxsim.analysis.capacity.copies.quality import measure_quality
from gxsim.analysis.capacity.copies.requested_increment import median_pod
from gxsim.analysis.capacity.requests.container_requests import Requests
from gxsim.analysis.capacity.requests.request_advice import LOWER, UsageAdviceRow
from gxsim.analysis.capacity.requests.right_sizing import (
    RequestSizer,
    Resize,
    requests_assignments,
    requests_patch,
    sum_requests,
)
from gxsim.analysis.capacity.sizing.verification import SavingsVerifier
from gxsim.analysis.fit.placement.increments import PodIncrement
from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.lookup import WORKLOADS
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.safety import check_edit
from gxsim.commands.changes.advise.cost_changes import find_survived_failures
from gxsim.commands.changes.advise.trials import (
    HARMS,
    HEADROOM,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    NOT_VERIFIED,
    TRY_LIMIT_HINT,
    UNKNOWN,
    GainRow,
    NoAdvice,
    Recommendation,
    Trial,
)
from gxsim.errors import ScenarioError
from gxsim.model.base.table import Joined, Table
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import human_bytes, human_cpu, listed


def try_lower_requests(
    verifier: SavingsVerifier, original: Revision, usage: Table[UsageAdviceRow], *, tries: int
) -> Iterator[Trial]:
    """Try lower requests for up to *tries* workloads of the table *usage*, in its order.

    Yield a recommendation or a rejection for each workload whose requests *usage* advises lowering. *original* is the
    unchanged cluster in editable form.
    """
    rows = [row for row in usage.records() if LOWER in (row.cpu_advice, row.memory_advice)]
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
        sizer = RequestSizer(original.case)
        for row in rows:
            if (workload := workloads.get(row.workload)) is None:
                why = "no Deployment, StatefulSet or DaemonSet in the input sets the requests of its pods"
                yield NoAdvice(HEADROOM, verdict=NONE_APPLIES, why=why, object=row.workload)
                continue
            resize, decision = sizer.propose(workload, row)
            if not resize.lowered:
                yield _explain_kept_requests(cluster, decision)
            elif tried >= tries:
                change = _describe_requests(workload, resize.requests)
                yield NoAdvice(HEADROOM, verdict=NOT_TRIED, why=TRY_LIMIT_HINT, object=row.workload, change=change)
            else:
                yield _evaluate_requests(verifier, original, decision, resize.requests, median=median, room=room)
                tried += 1


def _explain_kept_requests(cluster: Cluster, decision: Resize) -> NoAdvice:
    workload = decision.workload
    if decision.hold:
        change = _describe_requests(workload, decision.requests)
        return NoAdvice(
            HEADROOM, verdict=NONE_APPLIES, why=f"your decision: {decision.hold}", object=workload.key, change=change
        )
    why = "its peaks need the requests, or they come from init containers or admission"
    if cluster.find_hpas(workload):
        why = "with lower requests, its HPA would add pods or no longer scale down"
    return NoAdvice(HEADROOM, verdict=NONE_APPLIES, why=why, object=workload.key)


def _measure_headroom(revision: Revision, median: PodIncrement) -> tuple[int, int]:
    """Count how many more pods of the *median* size fit now and at N-1, as ``whatif`` does."""
    metrics = measure_quality(revision.placed, median).metrics
    return int(metrics["headroom"]), int(metrics["headroom_n1"])


def _describe_requests(workload: Workload, requests: Requests) -> str:
    """Describe the change for all containers together, as in ``lower requests to 250m CPU (from 2)``."""
    parts, verb = [], "lower"
    for name in requests:
        old, new = sum_requests(workload, name, requests)
        human, noun = (human_cpu, " CPU") if name == "cpu" else (human_bytes, "")
        parts.append(f"{human(new)}{noun} (from {human(old)})")
        if new > old:
            verb = "set"
    return f"{verb} requests to {' and '.join(parts)}"


def _caveats(cluster: Cluster, decision: Resize) -> Iterator[str]:
    """Yield what to check before lowering the requests of a workload, of which those in *decision* stay."""
    if decision.hold:
        yield f"its memory stays: {decision.hold}"
    if cluster.find_hpas(decision.workload):
        yield "adjust its HPA target, which is relative to these requests"


def _evaluate_requests(
    verifier: SavingsVerifier,
    original: Revision,
    decision: Resize,
    requests: Requests,
    *,
    median: PodIncrement,
    room: tuple[int, int],
) -> Trial:
    """Roll out *requests* on the workload of *decision*, and recommend them if headroom grows and nothing gets worse.

    *room* is the number of *median* pods that fit before the change, now and at N-1.
    """
    workload, caveats = decision.workload, list(_caveats(original.case.cluster, decision))
    description, assignments = _describe_requests(workload, requests), requests_assignments(workload, requests)
    no_advice = partial(NoAdvice, HEADROOM, object=workload.key, change=description)
    try:
        changed = original.apply_edits(parse_edits({"set": assignments}))
        rollout = changed.rolled_out
    except ScenarioError as error:
        return no_advice(verdict=NONE_APPLIES, why=f"cannot be simulated: {error}")
    if rejection := next(iter(changed.refused.values()), None):
        return no_advice(verdict=HARMS, why=f"the API server rejects it: {rejection.why}")
    if rollout.unready:
        return no_advice(verdict=HARMS, why="its rollout does not finish")
    headroom, headroom_n1 = _measure_headroom(changed, median)
    if (headroom_n1, headroom) <= room[::-1]:
        why = "its rollout is paused or waits for pods to be deleted" if rollout.held else "no more pods fit"
        return no_advice(verdict=NO_GAIN, why=why)
    verification = verifier.verify(verifier.prepare(changed.case), find_survived_failures(original))
    if verification.added:
        return no_advice(verdict=HARMS, why=str(verification.added))
    if verification.unknown:
        return no_advice(verdict=UNKNOWN, why=NOT_VERIFIED)
    if interrupted := [gap.name for gap in rollout.interrupted]:
        caveats = [f"the rollout briefly takes down {listed(interrupted, 2)}", *caveats]
    row = GainRow(
        goal=HEADROOM,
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
    return Recommendation(
        row,
        (headroom_n1 - room[1], headroom - room[0]),
        [requests_patch(workload, requests, (f"Fix: {description}", *(f"Note: {text}" for text in caveats)))],
        changes=tuple(Change("set", text) for text in assignments),
    )
