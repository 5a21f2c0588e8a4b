"""Present the result of an objective as an observation and as a finding."""

import math

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.targets.judge import Status
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.findings import ERROR, EXPECTATION, NOT_JUDGED, WARNING, Finding, TargetMiss
from gxsim.commands.changes.review.suite.acceptance import accept
from gxsim.commands.changes.review.suite.downtimes import Observation
from gxsim.model.spec.suite import ANSWERED, Disruption
lazy from gxsim.analysis.latency.objectives import ObjectiveResult


def observe_objective(result: ObjectiveResult) -> Observation:
    """Return *result* with a value that satisfies its objective only if that is surely met."""
    objective = result.objective
    value = -math.inf if objective.measure == ANSWERED else math.inf
    if result.estimate and (result.status is Status.MET or not objective.holds(result.estimate.value)):
        value = result.estimate.value
    return Observation(value, result.describe(), is_known=result.status is not Status.UNDECIDED, objective=result)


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
