"""Word the applications that a recovery target covers but that were not simulated, and the step that settles each."""

from collections.abc import Collection
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.applications import without_users
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fixes.advice.needs import group_unseen_needs, list_backend_needs, list_undecided, without_unseen
from gxsim.analysis.inputs.gaps.unseen_workloads import UnseenWorkload
from gxsim.model.base.notes import GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.gaps import build_gap_blocks, list_uncounted_caveats, with_input_blocks
from gxsim.report.common.risk_list import RiskList
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Grid, Heading, row

CAUSES = {
    GapReason.PODS_NOT_IN_INPUT: "its pods are not in the input",
    GapReason.UNRENDERED: "not rendered",
    GapReason.SKIPPED_WORKLOAD: "invalid, so skipped",
}
EXPLANATIONS = {
    GapReason.PODS_NOT_IN_INPUT: "An operator creates the pods of {name}, and they are not in the input.",
    GapReason.UNRENDERED: "{name} was not rendered, so its pods are unknown.",
    GapReason.SKIPPED_WORKLOAD: "{name} is invalid, and was skipped.",
}
MAX_NAMED = 2
MAX_NAMED_HOSTS = 4


def describe_unseen(workload: UnseenWorkload) -> str:
    """Name *workload* and say why it is not simulated."""
    return f"{workload.ref.kind} {workload.ref.name}: {CAUSES[workload.reason]}"


def explain_unseen(workload: UnseenWorkload) -> str:
    """Say in a sentence why *workload* is not simulated."""
    return EXPLANATIONS[workload.reason].format(name=workload.ref.with_kind)


def with_unseen(answer: Answer, assessment: Assessment) -> Answer:
    """Return *answer* with the undecided applications as its headline, unless it has found something worse."""
    workloads = list_undecided(assessment)
    if not workloads or answer.beginning is None:
        return answer
    count = len({outcome.application for outcome in assessment.unseen if outcome.status is Status.UNDECIDED})
    share = f"{count} of {counted(len(without_users(assessment.applications)), 'application')}"
    consequence = plural(count, "was not simulated, so its target is", "were not simulated, so their targets are")
    sentence = f"{share} {consequence} undecided."
    with_block = {risk.subject for risk in RiskList.of(answer.risks).blocks}
    blocks = _build_blocks(assessment, with_block)
    if answer.verdict is not Verdict.UNKNOWN:
        return with_input_blocks(replace(answer, foot=Foot(not_checked=[sentence]) + answer.foot), blocks)
    others = without_unseen(answer.beginning.gaps, assessment)
    blocks += build_gap_blocks(others, answer.beginning)
    answer = replace(
        answer,
        headline=with_undecided(sentence, len(assessment.undecided) - count),
        foot=Foot(not_checked=list_uncounted_caveats(others)) + answer.foot,
        explains_gaps=True,
    )
    return with_input_blocks(answer, blocks)


def _build_blocks(assessment: Assessment, with_block: Collection[ObjectRef]) -> list[Block]:
    """Build a block for each group of unseen workloads, unless all of them are *with_block* already."""
    blocks = []
    for workloads, needs in group_unseen_needs(assessment):
        if group := [workload for workload in workloads if workload.ref not in with_block]:
            names = listed([str(workload.ref) for workload in group], MAX_NAMED)
            targets = plural(len(group), "its target is", "their targets are")
            why = " ".join(map(explain_unseen, group[:MAX_NAMED]))
            blocks.append(Block(title=f"{names}: not simulated, so {targets} undecided", why=why, fixes=needs))
    return blocks


def with_undecided(sentence: str, count: int) -> str:
    """Add to *sentence*, which counts applications, that *count* others are undecided."""
    return f"{sentence} {count} more {plural(count, 'is', 'are')} undecided." if count > 0 else sentence


def absent_backends_clause(assessment: Assessment) -> str:
    """Return the clause that follows "All recovery targets are met, but"; "" if the input has every backend."""
    count = len(assessment.absent_backends)
    return f"the input lacks {counted(count, 'backend')}" if count else ""


def with_absent_backends(answer: Answer, assessment: Assessment) -> Answer:
    """Return *answer* with the backends that the input lacks. Beside a worse finding, they are only a caveat."""
    hosts = [backend.host for backend in assessment.absent_backends]
    if not hosts:
        return answer
    names = listed(hosts, MAX_NAMED_HOSTS)
    if answer.verdict is not Verdict.WARNING:
        sentence = f"{names} {plural(len(hosts), 'is', 'are')} not in the input, and so assumed to stay up."
        return replace(answer, foot=answer.foot + Foot(assumed=[sentence]))
    why = f"Workloads call {plural(len(hosts), 'that backend', 'those backends')}, which gxsim assumes to stay up."
    block = Block(title=f"{names}: not in the input", why=why, fixes=list_backend_needs(assessment))
    return with_input_blocks(answer, [block])


def absent_backends_grid(assessment: Assessment) -> Grid:
    """Tabulate the backends that the input lacks, with their callers."""
    label = assessment.judge.applications.label
    rows = tuple(
        row(item.host, item.service, ", ".join(map(label, item.callers))) for item in assessment.absent_backends
    )
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Host", "Service", "Called by"))
    return Grid(name="absent_backends", title="Backends that the input lacks", columns=columns, rows=rows)


def unseen_grid(assessment: Assessment) -> Grid:
    """Tabulate every unseen workload that a target covers, with its place in the input."""
    rows = []
    for outcome in assessment.unseen:
        workload = outcome.workload
        cause = workload.problem or CAUSES[workload.reason]
        rows.append(row(workload.ref.with_kind, workload.source, cause, workload.reason.value, str(outcome.status)))
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Object", "Source", "Cause", "Rule", "Status"))
    return Grid(name="unseen", title="Not simulated", columns=columns, rows=tuple(rows))
