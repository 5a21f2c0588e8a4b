"""The sentences and the table on pods whose start time is unknown."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Label
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judgement, Status
from gxsim.analysis.failures.targets.unknown_starts import UnknownStart
from gxsim.analysis.fixes.advice.needs import group_start_needs
from gxsim.report.common.answer import Essential
from gxsim.report.common.block import Block
from gxsim.report.common.risk import Risk
from gxsim.report.text.formatting import duration, listed, plural
from gxsim.report.text.grid import Grid, Heading, row


def describe_unprobed(services: Sequence[str]) -> str:
    """Say that *services* send requests to new pods which may not listen yet."""
    verb = plural(len(services), "has", "have")
    return f"{listed(services, 2)} {verb} no readiness probe, so requests may also fail while new pods start."


def describe_unknown_start(judgement: Judgement, start: UnknownStart) -> str:
    """Say in a few words why a start time is unknown, and whose it is if it belongs to a dependency."""
    return f"{start.workload.name}: {start.cause}" if judgement.impact.dependency else start.cause


def describe_backoffs(assessment: Assessment) -> Iterator[str]:
    """Yield a sentence on the targets that only a crash back-off leaves undecided."""
    callers = [judgement.application for judgement in assessment.judgements if _may_miss_by_backoff(judgement)]
    if callers and not assessment.applications_with(Status.VIOLATED):
        names = listed([*dict.fromkeys(map(assessment.judge.applications.label, callers))], 2)
        yield Essential(f"If a liveness probe checks the backend, CrashLoopBackOff prolongs the outage of {names}.")


def build_start_blocks(assessment: Assessment, risks: Sequence[Risk]) -> Iterator[Block]:
    """Yield a block on the first target that an unknown start time leaves undecided, unless *risks* begin with it."""
    for start, need in group_start_needs(assessment).items():
        leading = [risk for risk in risks[:1] if str(start.workload) in risk.keys]
        if not any(fix.label is Label.NEEDS for risk in leading for fix in risk.fixes):
            why = f"Its target depends on that time, which is unknown: {start.cause}."
            yield Block(title=f"{start.workload}: takes an unknown time to start", why=why, fixes=[need])


def _may_miss_by_backoff(judgement: Judgement) -> bool:
    outage, target, downtime_s = judgement.impact.outage, judgement.target, judgement.downtime_s
    if not (judgement.fails and outage and outage.crash_backoff_s and target and downtime_s):
        return False
    return target.allows(downtime_s - outage.crash_backoff_s)


def unknown_starts_grid(assessment: Assessment) -> Grid:
    """Tabulate how soon the pods with an unknown start time must listen for their targets to be met."""
    rows = []
    for (application, kind), judgement in assessment.unknown_starts.items():
        if start := judgement.unknown_start:
            limit = duration(round(judgement.start_within_s or 0.0))
            name = assessment.judge.applications.label(application)
            rows.append(row(name, str(kind or ""), str(start.workload), limit, start.cause))
    columns = [Heading("Application", keep_if_constant=True), Heading("Failure")]
    columns += (Heading(title, keep_if_constant=True) for title in ("Workload", "Must listen within", "Why"))
    return Grid(name="unknown_starts", title="Unknown start times", columns=tuple(columns), rows=tuple(rows))
