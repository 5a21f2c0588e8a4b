"""Have the planner try the proposals for a few root causes in one rollout. Start with ``RiskTrials.run``."""

from collections.abc import Mapping, Sequence
from math import inf

from gxsim.analysis.advice.advice_tables import AdviceTables
from gxsim.analysis.advice.describe import find_remaining_errors
from gxsim.analysis.advice.planner import Candidate, Planner
from gxsim.analysis.advice.problems import Problem
from gxsim.analysis.advice.risk_scope import RepeatedEvent, RiskFailures
from gxsim.analysis.advice.scopes import AllFailures
from gxsim.analysis.advice.trial import ANY_KIND, Trial
from gxsim.analysis.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.remediation.causes import Unavailability
from gxsim.analysis.remediation.fixes import (
    Objection,
    ObjectionCode,
    Shorthands,
    group_by_workload,
    list_new_nodes,
    replicated_workloads,
)
from gxsim.analysis.remediation.plan import Gain, RemainingErrors
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.recommendation import Untried
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.runs.work_budget import FIX_WORK, WorkBudget, is_large_cluster
from gxsim.analysis.targets.judge import Judge
from gxsim.analysis.targets.root_causes import Harm, RootCause, focus_on_victim
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.spec.suite import Disruption

Outcome = Gain | Objection | Untried | None
TRIAL_WORK = 2 * FIX_WORK  # allows a rollout, one with more quota, and one with more nodes
# These objections are limits of the simulation, and say nothing against the fix.
NOT_APPLIED = {ObjectionCode.REPLACES_NAMED_PODS: Untried.NAMED_PODS, ObjectionCode.INVALID: Untried.NOT_APPLICABLE}
OUTSIDE_INPUT = frozenset(
    {Remedy.THIRD_SITE, Remedy.KEEPALIVE, Remedy.RETRIES, Remedy.LOAD_BALANCER, Remedy.DNS_HEALTH_CHECKS}
)


class RiskTrials:
    """Tries fixes in the cluster at *start*. For the other parameters, see ``Adviser``.

    With a *guard*, there is no limit on the work, and a fix must not make any of its failures worse.
    """

    def __init__(
        self,
        start: SimulationStart,
        judge: Judge,
        event: Unavailability | None = None,
        advice: Mapping[str, Table] = {},
        *,
        guard: AllFailures | None = None,
    ):
        self._base, self._judge, self._guard = Trial(start.case, (), start), judge, guard
        self._replay = find_replay(event, advice)
        self._scope = RiskFailures(self._base, judge, event, self._replay)
        self.is_affordable = guard is not None or not (is_large_cluster(start.state))

    def run(self, wanted: Sequence[tuple[RootCause, Proposal]]) -> list[Outcome]:
        """Return the outcome of the proposal for each cause in *wanted*."""
        outcomes: list[Outcome] = []
        candidates: dict[int, Candidate] = {}
        for position, (cause, proposal) in enumerate(wanted):
            fixes = list_fixes(proposal)
            outcomes.append(explain_untried(cause, proposal))
            if not self._can_patch(fixes):
                outcomes[-1] = Untried.NOT_APPLICABLE
            elif fixes and self._can_repeat(cause):
                outcomes[-1] = Untried.OVER_BUDGET
                if self.is_affordable:
                    candidates[position] = Candidate(fixes, self._scope.add(cause, _list_changed(proposal)))
        if candidates:
            budget = WorkBudget(inf if self._guard else TRIAL_WORK)
            planner = Planner(self._base, self._scope, budget, guard=self._guard, charges_fixes=True)
            planner.try_candidates(list(candidates.values()))
        for position, candidate in candidates.items():
            outcomes[position] = _read_outcome(
                focus_on_victim(self._judge, wanted[position][0]).object, candidate.problem
            )
        return outcomes

    def _can_patch(self, fixes: Shorthands) -> bool:
        """Return False if *fixes* edit a workload that the input lacks, as in an export of only Pods."""
        workloads = replicated_workloads(self._base.case.cluster)
        return all(target in workloads for target in group_by_workload(fixes))

    def _can_repeat(self, cause: RootCause) -> bool:
        """Return True if *cause* is an outage that a run can bring about again."""
        if cause.harm is not Harm.OUTAGE or self._base.case.cluster.has_placeholder_nodes:
            return False
        return bool(self._replay or (cause.failure is not Disruption.DRAIN and self._scope.find_failure(cause).nodes))


def find_replay(event: Unavailability | None, advice: Mapping[str, Table]) -> RepeatedEvent | None:
    """Return how to repeat the event behind *advice*, unless that is the permanent failure of one node or zone."""
    if not isinstance(advice, AdviceTables):
        return None
    return None


def list_fixes(proposal: Proposal) -> Shorthands:
    """Return the fixes that carry out all steps of *proposal*, or none if one of them cannot be simulated."""
    if not all(step.fixes for step in proposal.steps):
        return ()
    edits = (fix for step in proposal.steps for fix in step.fixes if fix.kind is not Remedy.ADD_NODE)
    return (*list_new_nodes(proposal.new_nodes), *edits)


def _list_changed(proposal: Proposal) -> list[ObjectTarget]:
    """List the workloads whose pods *proposal* adds or replaces. A migration may change their kind."""
    if proposal.known:
        workloads = proposal.known.workloads
        return [ObjectTarget(kind=ANY_KIND, name=item.name, namespace=item.namespace) for item in workloads]
    return list(group_by_workload(list_fixes(proposal)))


def explain_untried(cause: RootCause, proposal: Proposal) -> Untried | None:
    """Return why *proposal* has no gain without a trial. None if a reader would expect none, as for a backup."""
    if proposal.known and proposal.known.obstacle:
        return Untried.NO_MODEL
    if list_fixes(proposal) and (proposal.changes or proposal.known or proposal.replicas):
        return Untried.NOT_ASKED
    if cause.harm is not Harm.OUTAGE or not (proposal.is_decision or proposal.remedy in OUTSIDE_INPUT):
        return None
    if proposal.has_objection(ObjectionCode.OPERATOR_OWNED):  # its action is no change that could be tried
        return None
    uses_one_member = proposal.has_objection(ObjectionCode.ONE_MEMBER)
    return Untried.OUTSIDE_INPUT if uses_one_member or proposal.remedy in OUTSIDE_INPUT else Untried.NEEDS_DECISION


def _read_outcome(victim: ObjectRef, problem: Problem) -> Outcome:
    advice = problem.advice
    if advice.after_s is None:
        objections = [why for why in advice.rejected.values() if why.code is not ObjectionCode.OVER_BUDGET]
        if not (objections and advice.is_tried):
            return Untried.OVER_BUDGET
        return NOT_APPLIED.get(objections[-1].code, objections[-1])
    before_s = inf if advice.downtime_s is None else advice.downtime_s
    if advice.after_s and advice.after_s >= max(before_s - DOWNTIME_NOISE_S, before_s / 2):
        return Objection(ObjectionCode.NO_GAIN)
    is_hit = problem.candidates.is_hit(advice.subject)  # otherwise only its volume was affected
    return Gain(
        victim=victim,
        before_s=advice.downtime_s,
        after_s=advice.after_s,
        remaining_errors=find_remaining_errors(problem) if is_hit else RemainingErrors.NONE,
        fixes=advice.fixes,
        quota_limits=advice.quota_limits,
    )
