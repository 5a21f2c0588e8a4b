"""Turn what a plan leaves into narrow, expiring exceptions that a team can adopt."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.remediation.plan import PatchPlan
from gxsim.analysis.targets import quorum_warnings
from gxsim.analysis.targets.judge import Judgement, Status, can_be_accepted
from gxsim.analysis.targets.proposals import (
    OpenFinding,
    choose_last_day,
    explain_cause,
    list_acceptable_gaps,
    propose_exceptions,
)
from gxsim.analysis.targets.root_causes import JudgedFailure
from gxsim.analysis.targets.suite import Suite
from gxsim.analysis.targets.unseen import NO_ENDPOINT
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.targets import with_assessment
from gxsim.model.spec.suite import Accepted, Disruption
from gxsim.simulation.dependencies.graph import Vertex

Rerun = Callable[[Suite], Survival]  # asks ``survive`` about one placement under a suite
MAX_ROUNDS = 3  # each can only add the failures that the last one left unsimulated
JITTER_S = 10.0  # the default period of a probe, by which a replacement pod may become Ready later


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
