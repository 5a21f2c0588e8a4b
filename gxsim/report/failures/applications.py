"""The table of applications, and the sentences on recovery targets that ``survive``, ``lose`` and ``drain`` share."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import PurePath
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.targets.applications import Application, without_users
from gxsim.analysis.failures.targets.assessment import APPLICATIONS, ApplicationOutcome, Assessment
from gxsim.analysis.failures.targets.exceptions import EXCEPTIONS, EXPIRED
from gxsim.analysis.failures.targets.judge import Judge, Judgement, Status
from gxsim.analysis.failures.targets.mechanisms import Mechanism
from gxsim.analysis.failures.targets.root_causes import RootCause, focus_on_victim
from gxsim.analysis.failures.targets.stakes import rank_applications
from gxsim.analysis.fixes.advice.needs import list_dependency_needs
from gxsim.loader.scenario.kinds import bundled_name
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import UNAVAILABLE, Disruption, is_target
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.gaps import with_input_blocks
from gxsim.report.common.risk import Risk, split_risks
from gxsim.report.failures.connection_errors import describe_share
from gxsim.report.failures.data_recovery import describe_workload_loss
from gxsim.report.failures.impacts import (
    dependency_name,
    describe_dependency,
    entry_point_name,
)
from gxsim.report.failures.luck import describe_downtime, describe_luck
from gxsim.report.failures.mechanisms import describe_mechanism
from gxsim.report.failures.overloads import describe_lack
from gxsim.report.failures.unknown_starts import (
    build_start_blocks,
    describe_backoffs,
    describe_unknown_start,
    unknown_starts_grid,
)
from gxsim.report.failures.unseen import (
    absent_backends_grid,
    describe_unseen,
    unseen_grid,
    with_absent_backends,
    with_undecided,
    with_unseen,
)
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, counted, duration, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, Wrapping, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, DNS, PROVIDER_NAMES, Vertex
from gxsim.util.sentences import Option, Sentence, gxsim_command, join_sentences, with_remark, without_full_stop

FULL_TABLE_WIDTH = 120  # below this, failures without a target may be hidden
NO_LOSS = "no loss"
TITLES = {Disruption.NODE: "Node fails", Disruption.ZONE: "Zone fails", Disruption.DRAIN: "Drain", None: "Downtime"}
Outcomes = Mapping[Disruption | None, ApplicationOutcome]


def applications_grid(
    assessment: Assessment, owners: Callable[[Iterable[Impact]], Sequence[str]] | None = None
) -> Grid:
    """Tabulate the applications that suffer anything, worst first. *owners* adds a column."""
    rows = []
    for application in list_shown(assessment):
        cells = [Cell(assessment.judge.applications.label(application))]
        if doubt := describe_doubt(assessment, application):
            cells += [*doubt.outcomes, doubt.status, *([Cell("–")] if owners else [])]
            rows.append(row(*cells, doubt.cause))
            continue
        outcomes = assessment.outcomes[application]
        worst = next(iter(outcomes.values())).worst
        cells += (outcome_cell(assessment, outcomes.get(kind)) for kind in assessment.kinds)
        if assessment.judge.suite:
            cells.append(target_cell(assessment, worst))
        if owners:
            impacts = (judgement.impact for outcome in outcomes.values() for judgement in outcome.judgements)
            cells.append(Cell(", ".join(owners(impacts)) or "–"))
        rows.append(row(*cells, explain_outcome(assessment, outcomes[worst.failure])))
    columns = application_columns(assessment, has_owners=owners is not None)
    return Grid(name=APPLICATIONS.name, title="Applications", columns=columns, rows=tuple(rows))


def application_columns(assessment: Assessment, *, has_owners: bool) -> tuple[Heading, ...]:
    """Return the columns of a table by application: one for each kind of failure, the target and the cause."""
    leading = {next(iter(outcomes)) for outcomes in assessment.outcomes.values() if not only_pauses(outcomes)}
    columns = [Heading("Application", wrapping=Wrapping.NEVER)]
    for kind in assessment.kinds:
        is_optional = kind is Disruption.ZONE and Disruption.NODE in leading and not assessment.is_targeted(kind)
        width = FULL_TABLE_WIDTH if is_optional else 0
        columns.append(Heading(TITLES[kind], min_terminal_width=width, keep_if_constant=True, wrapping=Wrapping.NEVER))
    if assessment.judge.suite:
        columns.append(Heading("Target", keep_if_constant=True, wrapping=Wrapping.NEVER))
    if has_owners:
        columns.append(Heading("Owners", keep_if_constant=True, wrapping=Wrapping.WORDS))
    columns.append(Heading("Cause", keep_if_constant=True, wrapping=Wrapping.WORDS))
    return tuple(columns)


class UndecidedCells(NamedTuple):
    """The cells of an application whose status does not follow from a simulated impact."""

    outcomes: list[Cell]
    status: Cell
    cause: str


def list_shown(assessment: Assessment) -> list[Application]:
    """List the applications that have a row, worst first."""
    shown = [
        application
        for application in rank_applications(assessment)
        if application in assessment.outcomes or describe_doubt(assessment, application)
    ]
    return sorted(shown, key=partial(_is_minor, assessment))


def _is_minor(assessment: Assessment, application: Application) -> bool:
    return only_pauses(assessment.outcomes.get(application, {})) and not describe_doubt(assessment, application)


def describe_doubt(assessment: Assessment, application: Application) -> UndecidedCells | None:
    """Describe the part of *application* that was not simulated or is lucky, unless a simulated one is worse."""
    outcomes = assessment.outcomes.get(application, {}).values()
    if any(outcome.worst.fails for outcome in outcomes):
        return None
    unseen = assessment.find_unseen(application)
    is_undecided = any(outcome.status is Status.UNDECIDED for outcome in unseen)
    if application in assessment.lucky_applications and not (is_undecided or assessment.incomplete):
        return _describe_lucky(assessment, application)
    if not unseen or (outcomes and not is_undecided):
        return None
    status = Cell(str(unseen[0].status), "warn" if unseen[0].status is Status.UNDECIDED else "good")
    cause = listed([describe_unseen(outcome.workload) for outcome in unseen], 2)
    return UndecidedCells([Cell("unknown", "quiet") for _ in assessment.kinds], status, cause)


def _describe_lucky(assessment: Assessment, application: Application) -> UndecidedCells:
    cells = []
    for kind in assessment.kinds:
        if luck := assessment.find_luck(application, kind):
            cells.append(Cell(describe_downtime(luck), "warn"))
        else:
            cells.append(outcome_cell(assessment, assessment.outcomes.get(application, {}).get(kind)))
    worst = assessment.lucky_applications[application][0]
    component = shorten_part(assessment.judge, application, worst.workload.name)
    prefix = f"{component}: " if component else ""
    status = "needs luck" if application in assessment.unmet else "met by luck"
    return UndecidedCells(cells, Cell(status, "warn"), f"{prefix}{describe_luck(worst)}")


def explain_doubt(assessment: Assessment, application: Application) -> str:
    """Say why the status of *application* does not follow from the simulation alone; "" if it does."""
    doubt = describe_doubt(assessment, application)
    return doubt.cause if doubt else ""


def only_pauses(outcomes: Outcomes) -> bool:
    """Return True if *outcomes* are no worse than a pause of background software."""
    judgements = (judgement for outcome in outcomes.values() for judgement in outcome.judgements)
    return all(item.impact.is_background and not (item.fails or item.loses_data) for item in judgements)


def outcome_cell(assessment: Assessment, outcome: ApplicationOutcome | None) -> Cell:
    """Show the downtime or other harm of *outcome*, coloured if it counts against the verdict."""
    if outcome is None:
        return Cell("–", "quiet")
    worst = outcome.worst
    tone: Tone = "bad" if worst.status is Status.VIOLATED or outcome.stays_down else "warn"
    if worst.verdict is Verdict.OK or not assessment.counts(worst):
        tone = ""
    return Cell(describe_harm(_find_timed(outcome)), tone)


def _find_timed(outcome: ApplicationOutcome) -> Judgement:
    """Return the worst judgement, or the longest outage if that one has no duration to show."""
    worst = outcome.worst
    has_duration = worst.downtime_s != 0 or worst.impact.recovery
    return worst if has_duration else outcome.outage or worst


def explain_outcome(assessment: Assessment, outcome: ApplicationOutcome) -> str:
    """Name the worst component and its cause, after those of the downtime if that belongs to another component."""
    causes = {
        name_component(assessment, item): describe_cause(assessment, item)
        for item in (_find_timed(outcome), outcome.worst)
    }
    return "; ".join(f"{component}: {cause}" if component else cause for component, cause in causes.items())


def describe_harm(judgement: Judgement) -> str:
    """Say in a few words how long an impact lasts, or else what it is."""
    impact, downtime_s, target = judgement.impact, judgement.downtime_s, judgement.target
    if judgement.loses_data and impact.recovery:
        return f"{'loses' if impact.is_certain else 'may lose'} {describe_workload_loss(impact.recovery)}"
    if judgement.loses_data:
        return "data loss"
    if impact.is_preexisting:
        return "maybe down" if impact.effect is Effect.AT_RISK else "down now"
    if judgement.unknown_start and judgement.fails:
        return f"{approximate_duration(downtime_s)} plus start-up" if downtime_s else "start-up"
    if downtime_s == 0:
        return "may go down" if impact.effect is Effect.MAY_GO_DOWN else "degraded"
    if not impact.is_certain:
        return f"maybe {approximate_duration(downtime_s)}" if downtime_s and downtime_s < math.inf else "may go down"
    if downtime_s is None:
        return "down" if impact.is_down else "may go down"
    if impact.is_overload and downtime_s == math.inf:
        return "overloaded"
    text = approximate_duration(downtime_s, "stays down" if judgement.failure is Disruption.DRAIN else UNTIL_REPAIR)
    if target and text == approximate_duration(target.limit_s):  # rounding would hide on which side it is
        text = duration(downtime_s)
    return f"{text} ({describe_share(impact)} errors)" if impact.effect is Effect.CONNECTIONS_FAIL else text


def target_cell(assessment: Assessment, worst: Judgement) -> Cell:
    """Show the target that is missed, or else the status. No part of an application reads met unless all of it is."""
    is_unmet = worst.application in assessment.unmet
    if not assessment.counts(worst):
        has_target = assessment.judge.find_application_target(worst.application, Disruption.NODE)
        return Cell("met", "good") if has_target and not (is_unmet or assessment.incomplete) else Cell("–", "quiet")
    if worst.status is Status.VIOLATED:
        is_other_kind = worst.failure is not assessment.kinds[0]
        return Cell(f"{_describe_limit(worst)} ({worst.failure})" if is_other_kind else _describe_limit(worst), "bad")
    if is_unmet and worst.target and worst.status in (Status.MET, Status.UNTARGETED):
        return Cell("–", "quiet")
    if worst.status is Status.UNTARGETED:
        return Cell("met" if worst.target else "none", "quiet")
    if worst.status is Status.MET and worst.target is None:
        return Cell("background", "quiet")
    return Cell(str(worst.status), "warn" if worst.fails else "good")


def status_cell(assessment: Assessment, application: Application) -> Cell:
    """Show the status of any *application* together with its target, as a page has room for both."""
    if doubt := describe_doubt(assessment, application):
        return doubt.status
    outcome = next(iter(assessment.outcomes.get(application, {}).values()), None)
    if outcome and assessment.counts(outcome.worst):
        cell, target = target_cell(assessment, outcome.worst), outcome.worst.target
        if outcome.worst.status is Status.VIOLATED:
            unit = " of writes" if target and target.measure != UNAVAILABLE else ""
            is_erased = _describe_limit(outcome.worst) == NO_LOSS
            return Cell("missed: loses data" if is_erased else f"exceeds {cell.text}{unit}", cell.tone)
        if outcome.worst.status is not Status.MET or target is None:
            return cell
    else:
        find_target = partial(assessment.judge.find_application_target, application, is_asked=assessment.is_asked)
        target = next(filter(None, map(find_target, assessment.kinds)), None)
    if target is None:
        return Cell("none", "quiet")
    if any(map(assessment.is_targeted, assessment.incomplete_kinds)):
        return Cell(str(Status.UNDECIDED), "warn")
    if assessment.gaps:
        return Cell("no miss found", "quiet")
    return Cell(f"within {duration(target.limit_s)}", "good")


def unharmed_cell(assessment: Assessment, kind: Disruption | None) -> Cell:
    """Show that failures of a *kind* do no known harm, or that not all of them were evaluated."""
    is_complete = kind in assessment.kinds and kind not in assessment.incomplete_kinds
    return Cell("none found", "good") if is_complete else Cell("unknown", "quiet")


def _describe_limit(judgement: Judgement) -> str:
    target = judgement.target
    if target is None or (judgement.loses_data and target.measure == UNAVAILABLE):
        return NO_LOSS
    return duration(target.limit_s)


def name_component(assessment: Assessment, judgement: Judgement) -> str:
    """Name the affected part without the prefix that it shares with its application; "" if it is the whole."""
    if is_route(judgement.impact):
        return entry_point_name(judgement.impact)
    return name_part(assessment.judge, judgement.application, judgement.impact.object)


def name_part(judge: Judge, application: Application, ref: ObjectRef) -> str:
    """Name the workload behind *ref* within *application*; "" if it is the whole."""
    vertex = Vertex(ref.kind, ref.namespace, ref.name)
    if vertex in (DNS, CONTROL_PLANE):
        return ""
    workloads = judge.applications.workloads(ref)
    name = judge.applications.name_without_node(workloads[0] if len(workloads) == 1 else vertex)
    return shorten_part(judge, application, name)


def shorten_part(judge: Judge, application: Application, name: str) -> str:
    """Drop the name of *application* from *name*, with what precedes it unless that tells the parts apart."""
    before, separator, component = name.rpartition(f"{application.name}-")
    if before:
        names = (part.name for part in judge.applications.parts.get(application, ()))
        if any(other != name and other.endswith(separator + component) for other in names):
            return before.removesuffix("-")
    return "" if component == application.name else component


def describe_root_cause(assessment: Assessment, cause: RootCause) -> str:
    """Say how *cause* comes about."""
    suffered = focus_on_victim(assessment.judge, cause)
    return _explain(suffered.lead, assessment.mechanisms.of_cause(suffered), for_chart=False)


def describe_cause(assessment: Assessment, judgement: Judgement, *, for_chart: bool = False) -> str:
    """Say why the object of *judgement* is affected. A chart has space only for the first step."""
    return _explain(judgement, assessment.mechanisms.of_impact(judgement.impact), for_chart=for_chart)


def _explain(judgement: Judgement, mechanism: Mechanism, *, for_chart: bool) -> str:
    """Return the words for a table cell or a label, without the last full stop."""
    impact = judgement.impact
    if judgement.unknown_start and judgement.fails:
        return describe_unknown_start(judgement, judgement.unknown_start)
    if impact.outage and impact.outage.crash_backoff_s and impact.dependency and not is_route(impact):
        return f"may crash-loop without {dependency_name(impact.dependency)}"
    if judgement.is_extended and impact.is_overload:
        return f"down, then {describe_lack([impact])}"
    needs_storage = impact.dependency is not None and impact.dependency.kind in PROVIDER_NAMES
    if not needs_storage and (dependency := describe_dependency(impact)):
        return dependency
    if impact.is_overload:
        return describe_lack([impact])
    if for_chart:
        mechanism = replace(mechanism, reasons=mechanism.reasons[:1])
    text = without_full_stop(describe_mechanism(mechanism))
    return text or ("not simulated" if judgement.downtime_s is None else impact.effect.kind.phrase)


def _count_subjects(subjects: Sequence[Application], total: str) -> tuple[str, int]:
    """Return a subject such as "Users and 2 of 5 applications", and its grammatical number."""
    count = len(without_users(subjects))
    if count == len(subjects):
        return f"{count} of {total}", count
    return (f"Users and {count} of {total}" if count else "Users"), 2


def targets_sentence(assessment: Assessment) -> str:
    """Say how many applications miss their recovery target. Return "" if no target applies."""
    applications = len(without_users(assessment.applications))
    total = counted(applications, "application")
    if violated := assessment.applications_with(Status.VIOLATED):
        subject, number = _count_subjects(violated, total)
        sentence = f"{subject} {plural(number, 'misses its', 'miss their')} recovery target."
        return with_undecided(sentence, len(without_users(assessment.undecided)))
    if undecided := assessment.applications_with(Status.UNDECIDED):
        subject, number = _count_subjects(undecided, total)
        return f"{subject} may miss {plural(number, 'its', 'their')} recovery target."
    if incomplete := assessment.incomplete:
        return f"The recovery targets are undecided for {listed([failure.name for failure in incomplete], 2)}."
    if not assessment.has_targets:
        return ""
    covered = len(without_users(assessment.covered))
    scope = total if covered == applications else f"{covered} of {total}"
    if assessment.covered and not covered:
        scope = "users"
    unaccepted = set(assessment.covered).difference(assessment.applications_with(Status.ACCEPTED))
    if len(unaccepted) == len(assessment.covered):
        return f"All recovery targets are met for {scope}."
    met = len(without_users(unaccepted))
    if not met:
        return f"Targets cover {scope}, and each miss has an exception."
    sentence = f"{met} of {total} {plural(met, 'meets its', 'meet their')} recovery target"
    excepted = f"{covered - met} {plural(covered - met, 'has', 'have')}" if covered > met else "users have"
    return f"{sentence}; {excepted} an exception."


def with_accepted_risks(sentence: str, assessment: Assessment) -> str:
    """Add the number of accepted risks to a verdict's *sentence*."""
    if not assessment.accepted_risks:
        return sentence
    return with_remark(sentence, counted(assessment.accepted_risks, "accepted risk"))


def with_suite_notes(answer: Answer, assessment: Assessment) -> Answer:
    """Add to *answer* which suites judge it, what they leave out, and what would decide the undecided targets."""
    suites = list(map(_name_suite, assessment.judge.suite.names)) if assessment.judge.suite.files else []
    foot = Foot(
        findings=[*_describe_idle_exceptions(assessment)],
        checked=[f"Targets and exceptions come from {', '.join(suites)}."] if suites else [],
        not_checked=[*describe_backoffs(assessment), *_list_unjudged(assessment)],
    )
    blocks = [*build_start_blocks(assessment, answer.risks), *_build_dependency_blocks(assessment)]
    return with_input_blocks(replace(answer, foot=answer.foot + foot), blocks)


def _name_suite(path: str) -> str:
    """Name a suite without the folders of this machine, because reports are forwarded."""
    return bundled_name(path) or (PurePath(path).name if PurePath(path).is_absolute() else path)


def _describe_idle_exceptions(assessment: Assessment) -> Iterator[str]:
    suite = assessment.judge.suite
    if expired := [row.object for row in assessment.judge.exceptions.table().records() if row.state == EXPIRED]:
        yield f"Exceptions have expired for {listed(expired, 2)}."
    if suite.exceptions and assessment.fails and (unmatched := assessment.judge.unmatched_exceptions()):
        yield f"Exceptions that match no object: {listed([*dict.fromkeys(item.object for item in unmatched)], 2)}."


def _build_dependency_blocks(assessment: Assessment) -> Iterator[Block]:
    """Yield the blocks on targets that are undecided only because a dependency is unknown."""
    for names, need, is_for_routes in list_dependency_needs(assessment):
        if is_for_routes:
            problem, why = "not in the input", "A route sends requests there, so its target is undecided."
        else:
            problem, why = "may miss a recovery target", "gxsim only infers a dependency on what goes down."
        yield Block(title=f"{listed(names, 2)}: {problem}", why=why, fixes=[need])


def _list_unjudged(assessment: Assessment) -> Iterator[str]:
    """Yield what the suite states and this answer does not judge."""
    suite = assessment.judge.suite
    if suite.has_targets and not assessment.has_targets:
        yield Sentence("The suite has no target for this event; use ", Option("--max-downtime"), ".")
    if others := [expectation.text for expectation in suite.expectations if not is_target(expectation)]:
        yield Sentence("Left to ", gxsim_command("check"), f": {listed(others, 2)}.")


def exceptions_grid(assessment: Assessment) -> Grid:
    """Tabulate the exceptions, and whether each is used."""
    table = assessment.judge.exceptions.table()
    return draw_table(table, "Exceptions", *table.columns)


def suite_fields(assessment: Assessment) -> dict[str, object]:
    """Return what a JSON document says about the suite; nothing if there is none."""
    suite = assessment.judge.suite
    if not suite:
        return {}
    return {
        "suites": [bundled_name(name) or name for name in suite.names],
        "max_downtime_s": suite.default.limit_s if suite.default else None,
        "accepted_risks": assessment.accepted_risks,
    }


def with_assessment(answer: Answer, assessment: Assessment | None) -> Answer:
    """Add to the *answer* of ``lose`` or ``drain`` how its event compares with the suite."""
    if assessment is None:
        return answer
    sentences = (_describe_erased_data(assessment), answer.headline, targets_sentence(assessment))
    judged = replace(
        answer,
        headline=with_accepted_risks(join_sentences(sentences), assessment),
        foot=Foot(findings=[*_status_facts(assessment, answer.risks)]) + answer.foot,
        details=lambda: [
            applications_grid(assessment),
            unseen_grid(assessment),
            absent_backends_grid(assessment),
            unknown_starts_grid(assessment),
            exceptions_grid(assessment),
            *answer.details(),
        ],
        document=lambda: answer.document() | suite_fields(assessment),
        unfiltered_tables=(*answer.unfiltered_tables, APPLICATIONS.name, EXCEPTIONS.name),
    )
    return with_absent_backends(with_unseen(with_suite_notes(judged, assessment), assessment), assessment)


def _describe_erased_data(assessment: Assessment) -> str:
    """Name the stores whose lost files make the verdict DATA LOSS, if the event's own headline is about an outage."""
    lost = [item.impact for item in assessment.judgements if item.verdict is Verdict.DATA_LOSS]
    names = list(dict.fromkeys(impact.object.name for impact in lost if impact.verdict is not Verdict.DATA_LOSS))
    has_outage = any(item.impact.is_felt for item in assessment.judgements)
    return f"The data of {listed(names, 2)} is lost." if names and has_outage else ""


def _compare_with_target(judgement: Judgement) -> str:
    harm, limit = describe_harm(judgement), _describe_limit(judgement)
    return harm if limit == NO_LOSS else f"{harm}, target {limit}"


def _status_facts(assessment: Assessment, risks: Sequence[Risk]) -> Iterator[str]:
    """Yield a line on the applications of each status that needs attention, unless one of *risks* says so."""
    with_risk = {risk.application for risk in split_risks(risks) if risk.stake.status >= Status.UNDECIDED}
    worst = [next(iter(outcomes.values())).worst for outcomes in assessment.outcomes.values()]
    worst = [judgement for judgement in worst if not (judgement.fails and judgement.application in with_risk)]
    label = assessment.judge.applications.label
    for status, title in ((Status.VIOLATED, "Targets missed"), (Status.UNDECIDED, "Targets undecided")):
        names = [f"{label(item.application)} ({_compare_with_target(item)})" for item in worst if item.status is status]
        if names:
            yield f"{title}: {listed(names, 3)}."
    untargeted = [
        item for item in worst if item.status is Status.UNTARGETED and item.verdict.is_error and not item.target
    ]
    if untargeted and assessment.has_targets:
        yield f"No target covers the impact on {listed([label(item.application) for item in untargeted], 3)}."
