"""Write the patches at the source, and ask ``survive`` again about exactly those, and about the whole plan."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from msgspec import Struct

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets import quorum_warnings
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judgement, Status, can_be_accepted
from gxsim.analysis.failures.targets.proposals import (
    OpenFinding,
    choose_last_day,
    explain_cause,
    list_acceptable_gaps,
    propose_exceptions,
)
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.failures.targets.unseen import NO_ENDPOINT
from gxsim.analysis.fixes.advice.standing import summarise_standing
from gxsim.analysis.fixes.advice.whole_plan import Standings, WholePlan
from gxsim.analysis.fixes.edits.at_source import SourceChange, WorkloadEdit, is_deployed, write_at_source
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.changes import format_changes
from gxsim.analysis.fixes.remediation.fixes import Shorthand, list_fix_changes
from gxsim.analysis.fixes.remediation.outcomes import count_affordable_nodes
from gxsim.analysis.fixes.remediation.plan import Decision, MeasuredTrial, PatchPlan, WorkloadFixes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.failures.survive.assess import AssessOptions, assess, create_sweep, with_assessment
from gxsim.commands.failures.survive.result import Survival
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.spec.suite import Accepted, Disruption
from gxsim.simulation.dependencies.graph import Vertex

OTHER_SEEDS = 2  # placements of the same manifests for which the exceptions must hold too
Rerun = Callable[[Suite], Survival]  # asks ``survive`` about one placement under a suite
MAX_ROUNDS = 3  # each can only add the failures that the last one left unsimulated
JITTER_S = 10.0  # the default period of a probe, by which a replacement pod may become Ready later


class WrittenPlan(Struct, frozen=True, kw_only=True):
    """The plan that ``survive --out`` writes.

    Attributes
    ----------
    full, change
        The plan behind ``patches/``, and its edits of the source.
    plan
        The part of it that the source takes, with the standing before and after. Without a source, that is all of it.
    whole, assessment
        The plan behind ``plan.yaml``, which also has what is not safe to apply, and the outcomes with it.
    by_hand
        The workloads and resources with a safe fix that only ``patches/`` has. No exception accepts what it ends.
    exceptions, verdict
        What accepts the rest, and the verdict of ``survive`` once all of this is adopted.
    """

    full: PatchPlan
    change: SourceChange
    plan: PatchPlan
    whole: WholePlan
    assessment: Assessment
    by_hand: tuple[ObjectTarget, ...]
    exceptions: tuple[Accepted, ...]
    verdict: Verdict

    @property
    def previews(self) -> tuple[WorkloadFixes, ...]:
        """The steps whose source is not in the input, if ``plan`` leaves them out because that of others is."""
        counted = {step.target for step in self.plan.steps}
        pairs = _pair(self.full, self.change)
        return tuple(step for step, edit in pairs if edit.lacks_source and step.target not in counted)


def write_plan(result: Survival, *, most: int = 0) -> WrittenPlan:
    """Write the plan of *result*, in memory. *most* is the argument with which ``survive`` gave it."""
    assert result.planning is not None
    full = result.planning.planned.patches
    change = write_at_source(full.case, full.patches, full)
    options, suite = _repeat_options(result, most), result.judge.suite
    measured = _find_measured_trial(full, change)
    nodes = [fix for fix in full.fixes if fix.target.kind == "Node"]
    unwritten = [step for step, edit in _pair(full, change) if not (edit.places or edit.is_harmful)]
    previews = [fix for step in unwritten for fix in step.fixes]
    previews += (fix for fix in full.fixes if fix.kind is Remedy.KNOWN)
    has_source = not all(edit.lacks_source for edit in change.edits)
    merged, delivered = change.merge(full.case), nodes if has_source else nodes + previews

    if change.written or delivered:
        rerun = _prepare_rerun(merged, delivered, suite, options, measured)
        after = rerun(suite)
    else:
        rerun = _prepare_rerun(full.case, (), suite, options, MeasuredTrial((), result.planning.outcomes))
        after = result
    plan = replace(
        _as_written(full, change) if has_source else full,
        before=summarise_standing(result.assessment, result.damages),
        after=summarise_standing(after.assessment, after.damages),
    )
    if has_source and previews:  # what a patch fixes is not to be accepted
        rerun = _prepare_rerun(merged, nodes + previews, suite, options, measured)
        after = rerun(suite)
    whole, assessment = _compare_whole_plan(result, after, options)
    other_seeds = (_prepare_rerun(case, nodes + previews, suite, options) for case in _list_other_seeds(after, merged))
    exceptions, verdict = propose_for_plan([rerun, *other_seeds], suite, plan)
    edited = (setting.known.target for setting in full.settings if setting.manifest)
    by_hand = tuple(step.target for step in unwritten)
    by_hand += tuple(ObjectTarget(kind=ref.kind, name=ref.name, namespace=ref.namespace) for ref in edited)
    return WrittenPlan(
        full=full,
        change=change,
        plan=plan,
        whole=whole,
        assessment=assessment,
        by_hand=by_hand,
        exceptions=exceptions,
        verdict=verdict,
    )


def compare_plan(result: Survival, *, most: int = 0) -> WholePlan:
    """Return the whole plan of *result* without writing anything. *most* is as for ``write_plan``."""
    assert result.planning is not None
    patches = result.planning.planned.patches
    options, suite = _repeat_options(result, most), result.judge.suite
    patched = result
    if patches.fixes:
        patched = _prepare_rerun(patches.case, patches.fixes, suite, options, patches.measured)(suite)
    return _compare_whole_plan(result, patched, options)[0]


def _repeat_options(result: Survival, most: int) -> AssessOptions:
    return AssessOptions(
        label=result.region_label,
        with_zones=True,
        horizon_s=result.horizon_s,
        duration_s=result.duration_s,
        most=most,
        namespace=result.namespace,
        has_drift=True,
        has_estimates=True,
    )


def _compare_whole_plan(result: Survival, patched: Survival, options: AssessOptions) -> tuple[WholePlan, Assessment]:
    """Return the whole plan, and what ``survive`` says with it. *patched* is what it says with the patches alone."""
    assert result.planning is not None
    whole = result.planning.planned.whole
    if whole.outcomes is None:
        return whole, result.assessment
    suite, measured = result.judge.suite, MeasuredTrial((), whole.outcomes)
    options = replace(options, drops_unmatched_targets=True)  # a migration may replace what a target names
    planned = _prepare_rerun(whole.outcomes.start.case, (), suite, options, measured)(suite)
    standings = (summarise_standing(item.assessment, item.damages) for item in (result, patched, planned))
    return replace(whole, standings=Standings(*standings)), planned.assessment


def _find_measured_trial(plan: PatchPlan, change: SourceChange) -> MeasuredTrial | None:
    """Return the trial that began with the cluster that *change* leaves, if there was one."""
    if not change.written:
        return plan.measured
    is_placed_alike = is_deployed(plan.case)  # manifests alone are placed afresh, but were verified in a rollout
    return change.verification.measured if change.verification and is_placed_alike else None


def _prepare_rerun(
    case: Case, fixes: Sequence[Shorthand], suite: Suite, options: AssessOptions, measured: MeasuredTrial | None = None
) -> Rerun:
    """Return a function that asks ``survive`` about *case* with *fixes*, under *suite* with further exceptions.

    Its calls share their runs. A trial of *case* with the same fixes lends its rollout and runs too.
    """
    outcomes = measured.outcomes if measured and set(measured.fixes) == set(fixes) else None
    fixed = outcomes.start.case if outcomes else apply_changes(case, list_fix_changes(fixes, case.cluster))
    sweep = create_sweep(fixed if outcomes else fixed.as_trial(), suite, options, outcomes.start if outcomes else None)
    if outcomes:
        outcomes.lend_runs(sweep)
    return lambda extended: assess(fixed, extended, options, sweep).survival


def _pair(plan: PatchPlan, change: SourceChange) -> Iterator[tuple[WorkloadFixes, WorkloadEdit]]:
    edits = {edit.workload: edit for edit in change.edits}
    for step in plan.steps:
        if edit := edits.get(step.object):
            yield step, edit


def _as_written(plan: PatchPlan, change: SourceChange) -> PatchPlan:
    """Return *plan* with only the changes that the source takes. A step that it rejects becomes a decision."""
    steps, decisions = [], list(plan.decisions)
    for step, edit in _pair(plan, change):
        if edit.places:
            omitted = {omission.detail for omission in edit.omissions}
            written = (item for item in step.changes if omitted.isdisjoint((item.field, item.object.kind)))
            steps.append(step._replace(changes=tuple(written)))
        elif not edit.lacks_source:
            cause = f"changing {format_changes(step.changes)} would help, but {edit.omissions[0]}"
            decisions.append(Decision(step.object, (), cause, step.position, misses_target=step.misses_target))
    kept = {step.target for step in steps}
    fixes = tuple(fix for fix in plan.fixes if fix.target in kept or fix.target.kind == "Node")
    return replace(plan, steps=tuple(steps), fixes=fixes, decisions=tuple(decisions))


def _list_other_seeds(first: Survival, case: Case) -> list[Case]:
    """Return *case* with other placements, if the seed places the pods and the work budget covers all nodes."""
    if is_deployed(case) or count_affordable_nodes(first.start) < len(first.nodes):
        return []
    return [case.with_seed(case.scenario.seed + offset) for offset in range(1, 1 + OTHER_SEEDS)]


def propose_for_plan(reruns: Sequence[Rerun], suite: Suite, plan: PatchPlan) -> tuple[tuple[Accepted, ...], Verdict]:
    """Return the exceptions that accept all that is open in *reruns*, and the verdict of the first with them.

    The reruns differ only in their seed. The decisions of *plan* give the reasons. ``survive`` searches further once
    exceptions accept its first errors, so the proposal is tried, and extended by what that shows.
    """
    results = [rerun(suite.awaiting_exceptions()) for rerun in reruns]
    exceptions, verdict = tuple[Accepted, ...](), results[0].verdict
    for _ in range(MAX_ROUNDS):
        if (proposed := _propose(results, plan)) == exceptions:
            break
        exceptions = proposed
        trials = [rerun(suite.with_exceptions(exceptions)) for rerun in reruns]
        verdict = trials[0].verdict
        if all(trial.verdict is Verdict.OK for trial in trials):
            break
        results = [_with_failures_of(result, trial) for result, trial in zip(results, trials, strict=True)]
    return exceptions, verdict


def _with_failures_of(result: Survival, trial: Survival) -> Survival:
    """Return *result* with the runs of *trial*, which are judged without the exceptions of that trial."""
    runs = replace(result, damages=trial.damages, at_risk=trial.at_risk, uncompared=trial.uncompared)
    return with_assessment(replace(runs, beginning=trial.beginning))


def _propose(results: Sequence[Survival], plan: PatchPlan) -> tuple[Accepted, ...]:
    """Return the exceptions for *results*. Those for zones come last, since few gates need them."""
    failures = list[JudgedFailure]()
    for result in results:
        for failure in result.assessment.failures:
            failures.append(failure._replace(judgements=tuple(filter(result.assessment.counts, failure.judgements))))
        failures += result.area_warnings
    reasons = {}
    for luck in results[0].assessment.lucky:
        failures.append(JudgedFailure("", luck.failure, luck.missed))
        reasons[luck.subject.key] = "its HPA may leave one pod" if luck.hpa else "no hard rule keeps its pods apart"
    for decision in plan.decisions:
        if decision.cause:
            subject = decision.object
            services = results[0].judge.classifier.graph.services_selecting(
                Vertex(subject.kind, subject.namespace, subject.name)
            )
            reasons |= dict.fromkeys([decision.name, *(service.key for service in services)], decision.cause)
    exceptions = propose_exceptions(
        results[0].judge,
        failures,
        [finding for result in results for finding in _list_findings(result)],
        last_day=choose_last_day(),
        is_open=_is_open,
        explain=partial(explain_cause, reasons=reasons),
    )
    return tuple(sorted(exceptions, key=lambda exception: exception.failure == Disruption.ZONE))


def _is_open(judgement: Judgement) -> bool:
    """Return True if *judgement* keeps the answer from being OK, or would with slightly other timing."""
    if judgement.status is Status.MET and judgement.target and judgement.downtime_s:
        return not judgement.target.allows(judgement.downtime_s + JITTER_S)
    return judgement.verdict is not Verdict.OK or can_be_accepted(judgement)


def _list_findings(result: Survival) -> Iterator[OpenFinding]:
    """Yield whatever else stands between *result* and OK."""
    for warning in result.quorum_warnings:
        yield OpenFinding(warning.name, quorum_warnings.RULE, "one zone or domain holds its quorum", Disruption.ZONE)
    yield from (OpenFinding(name, NO_ENDPOINT, "it selects no pod of the input") for name in result.without_pods)
    yield from (OpenFinding(name, "restart", str(result.never_replaced[name])) for name in result.cannot_restart)
    for backend in result.assessment.absent_backends:
        yield OpenFinding(backend.service, NO_ENDPOINT, "it is not in the input, and has to be checked separately")
    for workload in (outcome.workload for outcome in result.assessment.unseen if outcome.status is Status.UNDECIDED):
        if workload.is_preview:
            yield OpenFinding(str(workload.ref), workload.reason.value, "it deploys previews of open pull requests")
    yield from list_acceptable_gaps(result.assessment.gaps)
