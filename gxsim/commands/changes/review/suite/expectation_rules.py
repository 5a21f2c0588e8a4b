"""Report the expectations of a suite that a cluster fails, or that a change breaks or worsens."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Annotated

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.base.runs.failures import FailureKey
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.copies.requested_increment import median_pod
from gxsim.analysis.failures.outage.effects import Effect, Overloaded, Pauses
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.targets.exceptions import RULE_FAILURES
from gxsim.analysis.failures.targets.judge import Judge, Judgement, Status
from gxsim.analysis.failures.targets.suite import Suite, Target
from gxsim.analysis.fixes.remediation.effect_remedies import propose_declaration
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_for_target
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.failure_causes import NODE_TIMING_TOLERANCE_S, get_causes
from gxsim.commands.changes.review.findings import (
    ACCEPTED,
    CLUSTER,
    ERROR,
    EXPECTATION,
    NOT_JUDGED,
    WARNING,
    Finding,
    TargetMiss,
)
from gxsim.commands.changes.review.suite.acceptance import accept, create_judge
from gxsim.commands.changes.review.suite.downtimes import NO_OUTAGE, Observation, is_bounded
from gxsim.commands.changes.review.suite.expectations import ExpectationEvaluator, badness, rank_observations
from gxsim.errors import raise_all
from gxsim.model.base.model_options import CORRECT_GRAPH
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.base.table import Row, TableSchema
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.placement_metrics import METRICS
from gxsim.model.spec.suite import SERVICE_METRICS, UNAVAILABLE, Disruption, is_objective, is_reserve, is_target
from gxsim.simulation.dependencies.graph import SERVICE, service_vertex
from gxsim.util.sentences import Sentence
from gxsim.util.units import human_duration
lazy from gxsim.analysis.questions.latency.objectives import ObjectiveResult

HOLDS, BROKEN, AS_BEFORE = "holds", "broken", "as before"
NO_OBJECT, UNDECIDED = "no object", "undecided"
BEST_FIRST = (HOLDS, ACCEPTED, UNDECIDED, AS_BEFORE, BROKEN)
ADD_NODES = "Add all Nodes, with their zone labels, to the input"
SEE_DRAIN = "Run gxsim drain --all, and resolve what it reports"


class ExpectedRow(Row, frozen=True):
    """Expectations of the suite after the change; empty if the change has no effect."""

    expectation: Annotated[str, "Expectation as written in the suite", "Expectation"]
    verdict: Annotated[
        str,
        "holds, broken (by the change), as before (fails, but no worse), accepted (by an exception), undecided "
        "(part of it could not be simulated) or no object (nothing matches)",
        "Verdict",
    ]
    object: Annotated[str, "Worst Service, consensus group, pool or path, or cluster", "Object"]
    observed: Annotated[str, "Value after the change", "Observed"]


EXPECTED = TableSchema.of(ExpectedRow, "expected", given_by=("gxsim diff",))


def check_expectations(side: ClusterView, judge: Judge) -> list[Finding]:
    """Report each object that fails an expectation. Raises ScenarioError for one that matches nothing."""
    evaluator, findings = ExpectationEvaluator(side, judge), list[Finding]()
    for expectation in _list_expectations(judge.suite, [evaluator]):
        _, failing = rank_observations(expectation, evaluator.observe(expectation))
        findings += (expectation_finding(side, expectation, name, now) for name, now in failing if not _is_data(now))
    # Only a run shows how long an outage lasts, and which of several causes it is put down to.
    needs_runs = any(item.max_downtime_s is not None or item.takes_down for item in judge.suite.exceptions)
    if needs_runs or judge.suite.awaits_exceptions:
        evaluator.downtimes.judge_failures(Disruption.NODE)
    return findings


def compare_expectations(
    change: ReviewedChange, judge: Judge, *, has_effect: bool
) -> tuple[list[Finding], list[ExpectedRow]]:
    """Evaluate the expectations other than targets and objectives on both sides. *judge* is that of the new one.

    Nothing is measured unless the change *has_effect*. Raises ScenarioError for any expectation or target that matches
    nothing on either side.
    """
    suite, typical = judge.suite, median_pod(change.restarted.state, change.new.state)  # one size for both sides
    old = ExpectationEvaluator(change.restarted, create_judge(suite, change.restarted), typical=typical)
    new = ExpectationEvaluator(change.new, judge, typical=typical)
    findings, rows = list[Finding](), list[ExpectedRow]()
    for expectation in _list_expectations(suite, [new, old]):
        if is_target(expectation) or is_objective(expectation) or not has_effect:
            continue
        ordered, failing = rank_observations(expectation, new.observe(expectation))
        before = old.observe(expectation) if failing else {}
        worse = {name: now for name, now in failing if _is_worse(expectation, now, before.get(name))}
        for name, now in worse.items():
            was = before[name].text if name in before else ""
            findings.append(with_old_value(expectation_finding(change.new, expectation, name, now), was))
        candidates = (
            *((BROKEN, name, now) for name, now in worse.items()),
            *((AS_BEFORE, name, now) for name, now in failing),
            *((HOLDS, name, now) for name, now in ordered),
            (NO_OBJECT, "", Observation(0.0, "nothing matches any more")),
        )
        verdict, name, observed = candidates[0]
        rows.append(ExpectedRow(expectation.text, verdict, name, observed.text))
    return findings, rows


def summarise_target(
    judge: Judge,
    target: Target,
    observations: Iterable[Observation],
    worse: Sequence[Observation],
    *,
    is_complete: bool,
) -> ExpectedRow:
    """Build the row of *target* from the worst of the *observations* that it bounds.

    *worse* are those that the change is to blame for. Unless the evaluation *is_complete*, it cannot hold.
    """
    names = [str(ref) for ref in judge.applications.objects if ref.kind == SERVICE and target.matches([str(ref)])]
    unharmed = NO_OUTAGE.text if target.measure == UNAVAILABLE else "no lost writes"
    candidates = [(HOLDS, -1.0, min(names, default=target.pattern), unharmed)]
    if not is_complete:
        candidates.append((UNDECIDED, 0.0, CLUSTER, "not everything could be simulated"))
    for observation in observations:
        judgement = observation.judgement
        if judgement is None or not is_bounded(judge, judgement, target):
            continue
        if target.allows(observation.value):
            verdict = HOLDS
        elif judgement.exception:
            verdict = ACCEPTED
        elif judgement.unknown_start:
            verdict = UNDECIDED
        else:
            verdict = BROKEN if any(observation is other for other in worse) else AS_BEFORE
        candidates.append((verdict, observation.value, judgement.impact.name, observation.text))
    verdict, _, name, text = max(candidates, key=lambda candidate: (BEST_FIRST.index(candidate[0]), candidate[1]))
    return ExpectedRow(target.text, verdict, name, text)


def with_target_fixes(findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield *findings*. One that leaves a workload's outage to a decision gets the change that meets its target."""
    changes = {
        (finding.failure, finding.fix.name): finding.fix
        for finding in findings
        if finding.rule == EXPECTATION and isinstance(finding.fix, Proposal) and finding.fix.changes
    }
    for finding in findings:
        if finding.rule in RULE_FAILURES and isinstance(finding.fix, Proposal) and finding.fix.needs_judgement:
            yield replace(finding, fix=changes.get((RULE_FAILURES[finding.rule], finding.fix.name), finding.fix))
        else:
            yield finding


def _list_expectations(suite: Suite, sides: Sequence[ExpectationEvaluator]) -> list[Expectation]:
    """List the expectations of *suite* and ``--max-downtime``. Raises ScenarioError if one fits none of *sides*."""
    expectations, errors = [], []
    for file in suite.files:
        for position, expectation in enumerate(file.suite.expectations):
            if expectation.measure in METRICS and has_assumed_nodes(sides[0].state.cluster):
                problem = f"{expectation.measure} depends on the nodes; add them with -f or --node-shape"
                errors.append(file.document.error(("spec", "expect", position), problem))
            elif not any(side.matching_objects(expectation) for side in sides):
                errors.append(file.document.error(("spec", "expect", position), sides[0].explain_no_match(expectation)))
            expectations.append(expectation)
    raise_all(errors)
    if suite.default:
        expectations.append(suite.default.expectation)
    return list(dict.fromkeys(expectations))


def notes_on_cases(suite: Suite) -> list[Note]:
    """Return a note for each case of *suite* that has expectations of its own."""
    cases = (case for file in suite.files for case in file.suite.cases if case.expect)
    reason = "only gxsim bench checks them"
    return [
        Note(category=NO_EFFECT, subject=f"expectations of case {case.name}", reason=reason, first=True)
        for case in cases
    ]


def _is_data(observation: Observation) -> bool:
    """Return True for data that a simulated failure loses, which has a rule of its own."""
    return bool(observation.failure and observation.judgement and observation.judgement.loses_data)


def _is_worse(expectation: Expectation, now: Observation, before: Observation | None) -> bool:
    """Return True if an object that fails *expectation* met it *before*, or now misses it by more."""
    if before is None or expectation.holds(before.value):
        return True
    tolerance = NODE_TIMING_TOLERANCE_S if expectation.measure == UNAVAILABLE else 0.0
    return badness(expectation, now.value) > badness(expectation, before.value) + tolerance


def with_old_value(finding: Finding, was: str) -> Finding:
    """Return *finding* with what its object *was* before the change, which is empty for a new object."""
    remark = f"was {was}" if was else "new"
    return replace(finding, before=was, message=f"{finding.message} ({remark})")


def expectation_finding(side: ClusterView, expectation: Expectation, name: str, now: Observation) -> Finding:
    """Build the error that the object *name* fails *expectation*, or may do so."""
    if now.objective:
        return objective_finding(side, now.objective)
    judgement, failure = now.judgement, now.failure
    is_undecided = not now.is_known or (judgement is not None and judgement.status is Status.UNDECIDED)
    next_step = SEE_DRAIN if expectation.failure == Disruption.DRAIN else ADD_NODES
    if expectation.ambiguity:
        next_step = "Write the bound with a percent sign"
    statement = f"{expectation.text} {'is undecided' if is_undecided else 'fails'}"
    finding = Finding(
        object=name,
        rule=EXPECTATION,
        severity=ERROR,
        after=now.text,
        message=f"{statement}: {now.text}",
        summary=f"expectation {statement}" + (f" for {name}" if expectation.argument and name != CLUSTER else ""),
        effect=Verdict.UNKNOWN if is_undecided else Verdict.AT_RISK,
        cause=service_vertex(name) if expectation.measure in SERVICE_METRICS else None,
        fix="" if now.is_known else next_step,
        workloads=now.workloads,
        group_objects=now.group_objects,
        miss=TargetMiss(),
    )
    if is_reserve(expectation) and now.is_known:
        fix = "Lower the requests, or add the nodes that gxsim size plans with this suite"
        return replace(finding, summary=f"{finding.summary}: {now.text}", fix=fix)
    if judgement is None or judgement.target is None:
        return finding
    is_real_node = judgement.failure is Disruption.NODE and not has_assumed_nodes(side.state.cluster)
    verb, limit = "may miss" if is_undecided else "misses", human_duration(float(expectation.value))
    return replace(
        finding,
        summary=f"{name} {verb} its {limit} target: {now.text}",
        problem=f"{verb} its {limit} {'data' if judgement.loses_data else judgement.failure} target",
        cause=judgement.impact.vertex,
        root_cause=None if judgement.loses_data else (judgement.failure, judgement.impact.vertex),
        fix=_propose_fix(side, judgement, failure, now.guess) or finding.fix,
        weight=0.0 if judgement.impact.dependency else now.value,  # a cause comes before its clients
        failed_node=failure.name if failure and is_real_node else "",
        impacts=(judgement.impact,),
        failure=judgement.failure,
    )


def _propose_fix(
    side: ClusterView, judgement: Judgement, failure: FailureKey | None, guess: Impact | None
) -> Proposal | str:
    """Return the fix for the cause of a missed target, or "" if none is known."""
    impact = judgement.impact
    if judgement.loses_data:
        return f"Keep a recent copy of the data of {impact.name} off its node"
    if judgement.unknown_start:
        return judgement.unknown_start.fix
    if is_route(impact) and impact.is_preexisting and impact.dependency:
        return f"Make sure that {impact.dependency} exists and serves the route, or correct the route"
    client = guess or impact
    if client.effect is Effect.AT_RISK and client.dependency:
        return Sentence(
            f"Shorten the outage of {client.dependency}, unless {client.name} does not need it. ", CORRECT_GRAPH
        )
    if isinstance(impact.payload, Pauses) and impact.payload.question:
        return propose_declaration(impact.payload.store, impact.payload.question)
    if is_race(impact):
        return f"Add capacity, so that no pod has to preempt those of {impact.name}"
    if impact.is_overload:
        return side.propose_fix(impact.payload_as(Overloaded).overload.cause)
    causes = get_causes(side.sweep.predict(side.failures[failure])) if failure in side.failures else {}
    backend = impact.dependency if is_route(impact) else None
    details = causes.get(service_vertex(str(backend)) if backend else impact.vertex)
    if not (details and details.cause and judgement.target):
        return ""
    excess_s = (judgement.downtime_s or math.inf) - judgement.target.limit_s
    return propose_for_target(details.cause, side.state, side.placed.case.model, excess_s)


def objective_finding(side: ClusterView, result: ObjectiveResult) -> Finding:
    """Build the finding that an objective is not met on *side*. A close call is no error."""
    objective, cause = result.objective, result.cause
    is_undecided = result.status is Status.UNDECIDED
    statement = f"{objective.text} {'is undecided' if is_undecided else 'fails'}"
    fix: Proposal | str = side.propose_fix(cause) if cause else ""
    if result.lost_steps:
        fix = f"Run {result.lost_steps[0]} on several nodes, or accept its outage with an exception for node-loss"
    elif result.is_close_call:
        fix = "Leave more margin between the value and its objective"
    elif is_undecided and objective.ambiguity:
        fix = "Write the bound with a percent sign"
    elif is_undecided:
        fix = "Add the input that the objective needs, or an exception"
    finding = Finding(
        object=result.name,
        rule=NOT_JUDGED if result.is_close_call else EXPECTATION,
        severity=WARNING if result.is_close_call else ERROR,
        after=result.value_text,
        message=f"{statement}: {result.describe()}",
        summary=f"objective {statement}: {result.why_unknown or result.describe()}",
        effect=max(result.verdict, Verdict.UNKNOWN),
        fix=fix,
        workloads=(cause.workload.full_key,) if cause and cause.workload else (),
        target_namespace="",
        failure=Disruption(objective.failure) if objective.failure else None,
        miss=None if result.is_close_call else TargetMiss(),
        assumption=None if result.lost_steps else find_assumed_load(side.placed.case.model).requests,
    )
    return accept(finding, result.exception) if result.exception else finding
