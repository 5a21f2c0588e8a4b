"""Try the fixes of ``survive`` for all node and zone failures, and turn their plan into the rows of ``advise``."""

import shlex
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, partial

from msgspec import structs

from gxsim.analysis.base.change import format_options
from gxsim.analysis.base.fix_table import Fix, Label, MeasuredFinding, select_fixes
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.runs.failures import FailureKey
from gxsim.analysis.failures.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.outage.simulated_failure import PERMANENT_FAILURE_HORIZON_S
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.risk_records import RiskRecord, list_cause_risks, rank_records, record_cause
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.failure_trials import FailureTrials
from gxsim.analysis.fixes.advice.risk_fixes import RiskFixes
from gxsim.analysis.fixes.advice.try_fix import TrialBudget
from gxsim.analysis.fixes.advice.whole_plan import PlanChecker, WholePlan, list_steps
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode
from gxsim.analysis.fixes.remediation.outcomes import NODE
from gxsim.analysis.fixes.remediation.plan import PatchPlan
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.advise.trials import (
    HARMS,
    NO_GAIN,
    NONE_APPLIES,
    NOT_TRIED,
    OUTAGE,
    TRY_LIMIT_HINT,
    GainRow,
    NoAdvice,
    Recommendation,
    Trial,
    build_cost_cells,
)
from gxsim.model.base.table import Joined
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.graph import ENTRY, GROUP, SERVICE

RELIEVED_LATER = "the change for the goal overload ends it"
WAITS_FOR_DEPENDENCY = "it helps only once its dependencies stay up"


@dataclass(frozen=True)
class OutageAdvice:
    """The fixes for the outages in *namespace* that the *checker* knows of. Unless 0, *tries* limits the risks."""

    checker: PlanChecker
    namespace: str
    tries: int

    @cached_property
    def assessment(self) -> Assessment:
        return self.checker.before.assess(self.namespace)

    @cached_property
    def risks(self) -> list[RiskRecord]:
        """The open outages and overloads, most important first. Assumed zones count only where a target names them."""
        before = self.checker.before
        ignores_zones = before.suite.relaxes or has_assumed_nodes(before.start.state.cluster)
        risks = list_cause_risks(self.assessment, () if ignores_zones else before.zones)
        return rank_records(risk for risk in risks if _get_cause(risk).harm is not Harm.DATA_LOSS)

    @cached_property
    def _tried(self) -> list[RiskRecord]:
        return self.risks[: self.tries or None]

    @cached_property
    def fixes(self) -> list[Fix]:
        before, assessment, budget = self.checker.before, self.assessment, TrialBudget.unlimited()
        risks = [record_cause(assessment, _get_cause(risk)) for risk in self._tried]
        trials = FailureTrials(assessment, before.start, before.sweep)
        return RiskFixes(risks, assessment, Adviser(assessment.judge, budget=budget), trials, budget).find()

    @cached_property
    def whole(self) -> WholePlan:
        """The plan of the ``fixes``."""
        return self.checker.build(list_steps(self.fixes))

    @cached_property
    def background(self) -> frozenset[str]:
        """The names of the background software that failures only pause, and that misses no target."""
        paused = (judgement.impact for judgement in self.assessment.judgements if judgement.impact.is_background)
        return frozenset(_display_name(impact) for impact in paused if _is_outage(impact)).difference(self.victims)

    @cached_property
    def settled(self) -> frozenset[str]:
        """The names, other than of background software, whose outages all meet their targets or are accepted."""
        settled = (judgement.impact for judgement in self.assessment.judgements if judgement.is_settled)
        names = frozenset(_display_name(impact) for impact in settled if _is_outage(impact))
        return names.difference(self.victims, self.background)

    @cached_property
    def victims(self) -> list[str]:
        """The names of all that the ``risks`` affect, most important first."""
        return list(dict.fromkeys(name for risk in self.risks for name in _list_victims(risk)))

    def select_overloads(self, workloads: Collection[str]) -> list[RiskRecord]:
        """Return those of the ``risks`` that are overloads of *workloads*."""
        return [
            risk for risk in self.risks if _get_cause(risk).harm is Harm.OVERLOAD and str(risk.subject) in workloads
        ]

    def list_trials(self, relieved: Collection[RiskRecord]) -> Iterator[Trial]:
        """Yield a recommendation for each risk that the plan shortens, and the reason for each other outage.

        A later step of the plan ends the *relieved* ones.
        """
        for name in sorted(self.checker.before.sweep.down_now.difference(self.victims)):
            if is_in_namespace(name, self.namespace):
                yield NoAdvice(OUTAGE, verdict=NONE_APPLIES, why="it is already down; repair it first", object=name)
        for rank, risk in enumerate(self.risks):
            trial = self._judge(risk, rank)
            if isinstance(trial, NoAdvice) and risk in relieved:
                trial = structs.replace(trial, why=RELIEVED_LATER)
            yield trial
            if isinstance(trial, NoAdvice):  # a recommendation names them in its own row
                root, *others = _list_victims(risk)
                why = str(Objection(ObjectionCode.DEPENDENT, root))
                yield from (NoAdvice(OUTAGE, verdict=NONE_APPLIES, why=why, object=name) for name in others)
        for names, code in ((self.background, ObjectionCode.BACKGROUND), (self.settled, ObjectionCode.SETTLED)):
            yield from (NoAdvice(OUTAGE, verdict=NONE_APPLIES, why=code.value, object=name) for name in sorted(names))

    def _judge(self, risk: RiskRecord, rank: int) -> Trial:
        name, failure = _list_victims(risk)[0], _find_failure(risk)
        lost, fixes = failure.label if failure else "", select_fixes(self.fixes, [risk.key])
        no_advice = partial(NoAdvice, OUTAGE, object=name, lost=lost)
        if risk not in self._tried:
            return no_advice(verdict=NOT_TRIED, why=TRY_LIMIT_HINT)
        left_out = dict(self.whole.left_out)
        for fix in fixes:
            if fix in left_out:
                return no_advice(verdict=HARMS, why=str(left_out[fix]), change=str(fix.action))
            if fix.label is Label.NO_FIX and fix.changes:
                return no_advice(verdict=HARMS if fix.does_harm else NO_GAIN, why=str(fix))
            if failure and (downtime := _find_downtime(fix, risk)):
                if self._waits_for_dependency(risk):
                    return no_advice(verdict=NO_GAIN, why=WAITS_FOR_DEPENDENCY, change=str(fix.action))
                return self._recommend(risk, fix, downtime, failure, rank)
        return no_advice(verdict=NONE_APPLIES, why=" ".join(map(str, fixes)))

    def _list_inherited_outages(self, risk: RiskRecord) -> Iterator[tuple[FailureKey, Impact]]:
        """Yield the outages that the object of *risk* still has with the whole plan, through a dependency."""
        after = self.whole.outcomes
        for damage in after.damages(NODE) if after else ():
            for impact in damage.outages:
                if impact.dependency and impact.object == risk.impacts[0].object:
                    yield damage.failure.key, impact

    def _waits_for_dependency(self, risk: RiskRecord) -> bool:
        """Return True if the failure behind *risk* takes as long with the plan, because a dependency is down too."""
        own_s = _get_cause(risk).lead.downtime_s or 0.0
        return any(
            failure == _find_failure(risk) and (impact.downtime_s or 0.0) >= own_s - DOWNTIME_NOISE_S
            for failure, impact in self._list_inherited_outages(risk)
        )

    def list_patches(self, plan: PatchPlan) -> tuple[Patch, ...]:
        """Return the patches of *plan*, without those that gain nothing as long as a dependency goes down."""
        futile = {str(risk.subject) for risk in self._tried if self._waits_for_dependency(risk)}
        steps = (step for step in plan.steps if step.target.key not in futile)
        return tuple(patch for step in steps for patch in step.patches)

    def _recommend(
        self, risk: RiskRecord, fix: Fix, downtime: MeasuredFinding, failure: FailureKey, rank: int
    ) -> Recommendation:
        name, *others = _list_victims(risk)
        before_s, after_s = (min(time_s or 0.0, PERMANENT_FAILURE_HORIZON_S) for time_s in downtime[1:])
        callers = {item.impact.object for item in risk.dependants if item.impact.object.kind == SERVICE}
        caveats = list(map(str, fix.conditions))
        if any(self._list_inherited_outages(risk)):
            caveats.append("it still goes down with a dependency")
        row = GainRow(
            goal=OUTAGE,
            **build_cost_cells(self.checker.before.start.state.cluster, fix),
            object=name,
            workload=str(risk.subject) if risk.subject.namespace else "",
            change=str(fix.action),
            caveat=Joined(tuple(caveats), "; "),
            options=format_options(fix.changes),
            lost=failure.label,
            none_s=downtime.before,
            none_with_change_s=downtime.after,
            gain_s=before_s - after_s,
            also_helps=tuple(others),
            callers=len(callers),
            command=shlex.join(["lose", failure.target]),
        )
        return Recommendation(row, (-rank,), changes=fix.changes)


def _get_cause(risk: RiskRecord) -> RootCause:
    assert risk.origin is not None
    return risk.origin


def _find_failure(risk: RiskRecord) -> FailureKey | None:
    cause = _get_cause(risk)
    return FailureKey(str(cause.failure), cause.failed[0]) if cause.failed else None


def _find_downtime(fix: Fix, risk: RiskRecord) -> MeasuredFinding | None:
    """Return the downtime of *risk* without and with *fix*, if its trial has measured that."""
    names = {str(_get_cause(risk).object), *risk.keys}
    timed = (finding for finding in fix.findings if finding.measure.column)
    return next((finding for finding in timed if dict(finding.measure.where).get("object") in names), None)


def _list_victims(risk: RiskRecord) -> Sequence[str]:
    """Name the object of *risk*, and then what else goes down with it."""
    others: list[Impact] = [*risk.impacts[1:], *(judgement.impact for judgement in risk.dependants)]
    return list(dict.fromkeys(map(_display_name, [risk.impacts[0], *filter(_is_outage, others)])))


def _is_outage(impact: Impact) -> bool:
    return impact.is_down and not is_route(impact)


def _display_name(impact: Impact) -> str:
    """Return the ``object`` cell for *impact*. Programs select rows by it."""
    prefixes = {GROUP: "the majority of ", ENTRY: "users in "}
    return prefixes.get(impact.object.kind, "") + impact.name
