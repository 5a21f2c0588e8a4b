"""Word the applications that a recovery target covers but that were not simulated, and the step that settles each."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.gaps.unseen_workloads import UnseenWorkload
from gxsim.analysis.targets.applications import without_users
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.exceptions import SUGGESTED_VALIDITY
from gxsim.analysis.targets.judge import Status
from gxsim.analysis.targets.proposals import OpenFinding, propose_exceptions
from gxsim.analysis.targets.unseen import NO_ENDPOINT
from gxsim.loader.render.unrendered import UnrenderedCause
from gxsim.model.base.notes import GapReason
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.exception_entries import format_entry
from gxsim.report.common.gaps import build_gap_blocks, build_need, describe_uncounted, with_needs
from gxsim.report.common.risk_list import RiskList
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import Option, Sentence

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


def list_undecided(assessment: Assessment) -> list[UnseenWorkload]:
    """List the unseen workloads that no exception accepts."""
    return [outcome.workload for outcome in assessment.unseen if outcome.status is Status.UNDECIDED]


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
    blocks = _build_blocks(assessment, [workload for workload in workloads if workload.ref not in with_block])
    if answer.verdict is not Verdict.UNKNOWN:
        return with_needs(replace(answer, foot=Foot(not_checked=[sentence]) + answer.foot), blocks)
    shown = {workload.ref for workload in workloads}
    others = [gap for gap in answer.beginning.gaps if not (gap.objects and shown.issuperset(gap.objects))]
    blocks += build_gap_blocks(others, answer.beginning)
    answer = replace(
        answer,
        headline=with_undecided(sentence, len(assessment.undecided) - count),
        foot=Foot(not_checked=[Essential(describe_uncounted(others))]) + answer.foot,
        explains_gaps=True,
    )
    return with_needs(answer, blocks)


def _build_blocks(assessment: Assessment, workloads: Sequence[UnseenWorkload]) -> list[Block]:
    blocks = []
    for group in _group_by_step(workloads):
        names = listed([str(workload.ref) for workload in group], MAX_NAMED)
        title = f"{names}: not simulated, so {plural(len(group), 'its target is', 'their targets are')} undecided"
        why = " ".join(map(explain_unseen, group[:MAX_NAMED]))
        blocks.append(build_need(title, why, *_list_fixes(assessment, group)))
    return blocks


def _group_by_step(workloads: Sequence[UnseenWorkload]) -> list[list[UnseenWorkload]]:
    groups: dict[tuple[GapReason, str], list[UnseenWorkload]] = {}
    for workload in workloads:
        groups.setdefault((workload.reason, workload.fix), []).append(workload)
    return list(groups.values())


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
    service = assessment.absent_backends[0].service
    subject, accepted = ("that backend", service) if len(hosts) == 1 else ("those backends", "each Service")
    need = Sentence(f"Add {subject} with ", Option("-f"), f", or accept {accepted} in a Suite (rule {NO_ENDPOINT}).")
    why = f"Workloads call {subject}, which gxsim assumes to stay up."
    return with_needs(answer, [build_need(f"{names}: not in the input", why, need)])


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


def _list_fixes(assessment: Assessment, workloads: Sequence[UnseenWorkload]) -> Iterator[str]:
    """Yield one step for each group of *workloads* that the same step settles."""
    for group in _group_by_step(workloads):
        reason, fix = group[0].reason, group[0].fix
        names = listed([workload.ref.with_kind for workload in group], MAX_NAMED)
        if reason is GapReason.SKIPPED_WORKLOAD:
            yield from (f"Correct {item.ref.with_kind} at {item.source}: {item.problem}." for item in group)
        elif reason is GapReason.PODS_NOT_IN_INPUT:
            yield f"Add a snapshot that has the pods of {names}, or {_describe_exception(assessment, group)}"
        elif fix == UnrenderedCause.NOT_CACHED.fix:
            yield f"To render {names}, {fix}."
        else:
            yield f"To render {names}, {fix}. Otherwise, {_describe_exception(assessment, group)}"


def _describe_exception(assessment: Assessment, workloads: Sequence[UnseenWorkload]) -> str:
    """Word the exception that accepts the first of *workloads*, as an entry to paste into a Suite."""
    first = workloads[0]
    gap, last_day = OpenFinding(str(first.ref), first.reason.value, "Reviewed"), assessment.judge.suite.day
    (exception,) = propose_exceptions(assessment.judge, (), [gap], last_day=str(last_day + SUGGESTED_VALIDITY))
    entry = format_entry(exception)
    if len(workloads) == 1:
        return f"accept it under exceptions in a Suite: {entry}"
    return f"accept each under exceptions in a Suite, as in {entry}"
