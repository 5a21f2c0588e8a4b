"""Advice for one run, as tables and patches that are computed when first read."""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from math import inf
from typing import Any, NamedTuple

from gxsim.analysis.advice.goals import Goals
from gxsim.analysis.advice.planner import Planner
from gxsim.analysis.advice.scopes import ASKED, AllFailures, OneRun
from gxsim.analysis.advice.trial import Trial
from gxsim.analysis.inputs.edit import Patch
from gxsim.analysis.outage.find_impacts import find_impacts
from gxsim.analysis.outage.impact import IMPACTS, ImpactClass
from gxsim.analysis.outage.impact_classes import ImpactClassifier, get_classifier
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.analysis.outage.outages import API, WORKLOAD, OutageSubject, RunSubjects
from gxsim.analysis.outage.simulated_failure import PERMANENT_FAILURE_HORIZON_S, failure_horizon_s
from gxsim.analysis.remediation.candidates import STOPPING_EFFECTS
from gxsim.analysis.remediation.control_plane import ControlPlaneLayout
from gxsim.analysis.remediation.fixes import Objection, ObjectionCode, Shorthand, ambiguous_workloads, format_options
from gxsim.analysis.remediation.outcomes import Outcomes
from gxsim.analysis.remediation.plan import Advice, Plan
from gxsim.analysis.remediation.recovery_actions import (
    RECOVERY_ACTIONS,
    SUBJECT_COLUMNS,
    find_failed_hosts,
    is_stranded,
    recovery_actions_table,
)
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.runs.failures import BEGIN_S
from gxsim.analysis.runs.runner import CompletedRun, RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.runs.work_budget import WorkBudget, count_work, is_large_cluster
from gxsim.analysis.targets.judge import Judge
from gxsim.analysis.targets.suite import Suite
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.model.base.table import Column, Joined, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.spec.fault import FaultEffect
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed

RECOVERY_COST = 40  # in runs; far more than they take, since the default output omits those of a simulated failure
ADVICE = TableSchema(
    "advice",
    "For each outage, the smallest change that avoids or shortens it. All tried changes are simulated together",
    (
        *SUBJECT_COLUMNS,
        Column("is_tried", bool, "Whether changes were simulated; --advise does so for all outages"),
        Column("workload", str, "The workload to change; empty if there is none"),
        Column("change", str, "The fix, only proposed unless is_tried; empty if no candidate helps"),
        Column("none_s", float, "Downtime; inf if permanent"),
        Column("none_with_change_s", float, "Downtime with the fix; inf if permanent; empty if none was simulated"),
        Column("options", str, "The options that simulate the fix"),
        Column("caveat", str, "Preconditions and side effects of the fix, or why none was tried"),
        Column("tried", str, "Other safe changes that were simulated, each with the reason against it"),
        Column(
            "lost_before",
            str,
            "For an outage in the snapshot, the failed nodes; empty if the simulated faults cause it",
        ),
        IMPACTS["impact_class"],
    ),
    given_by=("gxsim lose", "gxsim run", "gxsim drain", "gxsim paths"),
)


@dataclass(frozen=True, kw_only=True, eq=False)
class AdviceTables(Mapping[str, Table]):
    """The tables ``advice`` and ``recovery_actions`` for one run, computed on first access.

    Attributes
    ----------
    case, made
        The input, and the fixes of a plan that were applied to it for the run. Further fixes join their rollout.
    loss, health
        The faults of the run, and its outcome.
    from_s, namespace, left_out
        Only outages from this time on, in this namespace and not named in ``left_out`` get advice.
    advise
        False plans nothing. None simulates the fixes against the same faults within ``budget``, and proposes the rest.
        True has no limit, and also checks them against every node and zone failure and drain.
    start
        The initial state of the run, if it is at hand.
    suite, is_asked
        The targets to aim at. Unless the user asked about this run, only those that name its kind of failure count.
    shortens
        Whether fixes that only shorten an outage are advised even if it has no target.
    charges_fixes, has_trials
        As for ``Planner``.
    selector
        The labels by which the failed nodes were chosen, if they were.
    is_drain, is_upgrade
        The run drains some nodes, or all nodes in turn. Neither reports a workload without a Service that recovers.
    drain_node
        If the run drains some nodes, the function that drains the node in another row instead.
    """

    case: Case
    made: Sequence[Shorthand] = ()
    loss: RunSpec
    health: Health
    from_s: float
    advise: bool | None
    budget: WorkBudget = field(default_factory=WorkBudget)
    start: SimulationStart | None = None
    suite: Suite = field(default_factory=Suite)
    is_asked: bool = True
    shortens: bool = True
    charges_fixes: bool = False
    has_trials: bool = True
    namespace: str = ""
    left_out: Collection[str] = ()
    is_zonal: bool = False
    selector: LabelSelector | None = None
    is_drain: bool = False
    is_upgrade: bool = False
    drain_node: Callable[[SimulationStart, int], Health] | None = None
    replay: Callable[[SimulationStart], CompletedRun] | None = (
        None  # for faults that depend on the cluster, as those of a drain or a zone do
    )
    _cache: dict[str, Table] = field(default_factory=dict, init=False)

    def __getitem__(self, name: str) -> Table:
        if name not in self._cache:
            build = {ADVICE.name: self._advice, RECOVERY_ACTIONS.name: self._recovery_actions}[name]
            with step(SIMULATE, "advice"):
                self._cache[name] = build()
        return self._cache[name]

    def __contains__(self, name: object) -> bool:
        return name in (ADVICE.name, RECOVERY_ACTIONS.name)

    def __iter__(self) -> Iterator[str]:
        return iter((ADVICE.name, RECOVERY_ACTIONS.name))

    def __len__(self) -> int:
        return 2

    @cached_property
    def _outages(self) -> RunSubjects:
        return RunSubjects(ObservedRun(self._base.start, self.health, self.from_s))

    @cached_property
    def _subjects(self) -> list[OutageSubject]:
        """The Services, workloads and quorums that are down and get advice, longest downtime first."""
        if self.advise is False:
            return []
        outages = self._outages
        proxies = self._classifier.proxies_of(self.namespace) if self.namespace else ()
        subjects = [
            subject
            for subject in outages.downtime_s
            if subject.name not in self.left_out
            and (is_in_namespace(subject.name, self.namespace) or subject.name in proxies)
            and outages.is_desired(subject)
            and not outages.is_implied(subject)
            and not self._is_lost_redundancy(subject)
        ]
        return _reported_by_drain(outages, subjects) if self.is_drain or self.is_upgrade else subjects

    def _is_lost_redundancy(self, subject: OutageSubject) -> bool:
        """Return True if *subject* is one member of groups that stay up."""
        groups = self._classifier.groups_covering(self._outages.vertex(subject))
        return bool(groups) and all(FAILS not in self._outages.health.status(group).states for group in groups)

    @cached_property
    def _base(self) -> Trial:
        return Trial(self.case, tuple(self.made), self.start)

    @cached_property
    def _classifier(self) -> ImpactClassifier:
        return get_classifier(self.start) if self.start else ImpactClassifier(self.case, self._outages.state)

    def _new_budget(self) -> WorkBudget:
        """Return a budget for one table, so that its content does not depend on the order of access."""
        return WorkBudget(inf if self.advise else self.budget.remaining)

    @cached_property
    def plan(self) -> Plan | None:
        """The plan against the outages that the faults cause; None if there are none, or no advice is wanted."""
        if self.advise is False or not (self.is_upgrade or self.health.timeline.fault_events):
            return None
        outages = self._outages
        subjects = list(filter(outages.was_up_before, self._subjects))
        if outages.api_downtime_s and not self.is_upgrade:
            failed = {outages.state.nodes[node].name for node in outages.faulted_nodes(*STOPPING_EFFECTS)}
            subjects += [API] if failed.intersection(ControlPlaneLayout.from_start(self._base.start).names) else []
        if not subjects:
            return None
        goals = self._find_goals(outages, self._classifier)
        scope = OneRun(
            self._base,
            outages,
            subjects,
            self.rerun,
            self._classifier,
            goals,
            is_zonal=self.is_zonal,
            is_upgrade=self.is_upgrade,
            selector=self.selector,
        )
        return self._plan(self._base, scope)

    @property
    def only_stops_nodes(self) -> bool:
        """True if nothing happens in the run but that nodes stop, and perhaps return."""
        return all(event.effect is FaultEffect.STOPS_NODES for event in self.health.timeline.fault_events)

    @property
    def is_plain_failure(self) -> bool:
        """True if nothing happens in the run but that nodes stop at one time, until repair."""
        events = self.health.timeline.fault_events
        is_permanent = all(fault.duration_s is None for fault in self.loss.faults)
        return self.only_stops_nodes and is_permanent and len({event.time_s for event in events}) == 1

    def rerun(self, start: SimulationStart) -> Health:
        """Simulate the same faults from another initial state."""
        return Health(self.replay(start).timeline, start.case.model) if self.replay else _rerun(self.loss, start)

    def _find_goals(self, run: RunSubjects, classifier: ImpactClassifier) -> Goals:
        kind = Disruption.ZONE if self.is_zonal else Disruption.NODE
        if self.is_drain or self.is_upgrade:
            kind = Disruption.DRAIN
        impacts = find_impacts(run.impacts, classifier)
        judgements = Judge(self.suite, classifier).judge(impacts, kind, is_asked=self.is_asked)
        return Goals(judgement for judgement in judgements if self.is_asked or judgement.target)

    def _plan(self, base: Trial, scope: OneRun) -> Plan:
        guard = AllFailures(Outcomes(base.start, self.suite)) if self.advise else None
        budget = self._new_budget()
        return Planner(
            base,
            scope,
            budget,
            guard=guard,
            shortens=self.shortens,
            charges_fixes=self.charges_fixes,
            has_trials=self.has_trials,
        ).plan()

    @property
    def patches(self) -> list[Patch]:
        """The patches of ``plan``, and those that would have prevented an ongoing outage of other workloads."""
        steps = {step.target: step for plan in (self._ongoing.plan, self.plan) if plan for step in plan.steps}
        return [patch for step in steps.values() for patch in step.patches]

    def _advice(self) -> Table:
        ongoing, rows = self._ongoing, []
        failed_nodes = Joined(tuple(fix.target.name for fix in ongoing.repairs))
        ambiguous = ambiguous_workloads(self.case.cluster)
        for advice in ongoing.advice:
            options = format_options([*ongoing.repairs, *advice.fixes], ambiguous) if advice.fixes else ""
            rows.append(advice_row(advice) | {"lost_before": failed_nodes, "options": options})
        return ADVICE.table([*rows, *map(advice_row, self.plan.advice if self.plan else ())])

    @cached_property
    def _ongoing(self) -> _OngoingAdvice:
        """Advise on outages that the snapshot already shows, by repairing their nodes and failing them again."""
        if not self._subjects:
            return _OngoingAdvice()
        outages = self._outages
        down = (subject for subject in self._subjects if not outages.was_up_before(subject))
        failed = {subject: rows for subject in down if (rows := find_failed_hosts(outages, subject))}
        if not failed:
            return _OngoingAdvice()
        names = [outages.state.nodes[row].name for row in sorted(set[int]().union(*failed.values()))]
        repairs = tuple(Shorthand.for_node(Remedy.NODE_UP, name) for name in names)
        base = Trial(self.case, (*self.made, *repairs))
        spec = RunSpec(faults=(node_stop_fault(names, BEGIN_S, None),), horizon_s=failure_horizon_s(BEGIN_S, None))

        def unexplained(subject: OutageSubject, obstacle: Objection) -> Advice:
            down_s, impact_class = outages.downtime_s[subject], outages.impact_class(subject, self._classifier)
            return Advice(
                subject=subject, failure=ASKED, downtime_s=down_s, impact_class=impact_class, obstacle=obstacle
            )

        try:
            before = RunSubjects.simulate(base.start, spec, BEGIN_S)
        except ScenarioError as error:  # a Placement or another fix may name the pods as they are now
            obstacle = Objection(ObjectionCode.INVALID, str(error))
            return _OngoingAdvice(repairs, [unexplained(subject, obstacle) for subject in failed])
        reproduced = [subject for subject in before.downtime_s if subject in failed and before.was_up_before(subject)]
        classifier = ImpactClassifier(self.case, before.state)
        goals = self._find_goals(before, classifier)
        plan = self._plan(base, OneRun(base, before, reproduced, partial(_rerun, spec), classifier, goals))
        results = {advice.subject: advice for advice in plan.advice}
        for subject in failed.keys() - results.keys():
            code = ObjectionCode.NOT_REPRODUCED if before.was_up_before(subject) else ObjectionCode.DOWN_BEFORE
            results[subject] = unexplained(subject, Objection(code, listed(names, 2)))
        return _OngoingAdvice(repairs, [results[subject] for subject in failed], plan)

    def _recovery_actions(self) -> Table:
        """Build the table ``recovery_actions``.

        Ongoing outages are simulated without further faults, and regardless of the budget.
        """
        if not self._subjects:
            return RECOVERY_ACTIONS.table(())
        outages = self._outages
        ongoing = [
            subject
            for subject in self._subjects
            if not outages.was_up_before(subject) and is_stranded(outages, subject)
        ]
        # Powering off a node is out of proportion to a pause of background software.
        felt = [
            subject
            for subject in self._subjects
            if subject not in ongoing and outages.impact_class(subject, self._classifier) > ImpactClass.BACKGROUND
        ]
        is_affordable = self._new_budget().can_afford(RECOVERY_COST * count_work(outages.timeline))
        upcoming = felt if is_affordable and self.loss.faults else []
        tables = [recovery_actions_table(outages, upcoming, lambda: self._base.start, self.loss)]
        if ongoing:
            baseline = RunSpec(faults=(), horizon_s=PERMANENT_FAILURE_HORIZON_S)
            waiting = RunSubjects.simulate(self._base.start, baseline, 0.0)
            tables.insert(0, recovery_actions_table(waiting, ongoing, lambda: self._base.start, baseline))
        return Table.stacked(tables)


class _OngoingAdvice(NamedTuple):
    """The *advice* on the outages in a snapshot, found after the *repairs* of its failed nodes."""

    repairs: tuple[Shorthand, ...] = ()
    advice: Sequence[Advice] = ()
    plan: Plan | None = None


def advice_row(advice: Advice) -> dict[str, Any]:
    """Return the row of the table ``advice``."""
    caveats = advice.caveats if advice.is_tried or not advice.obstacle else (str(advice.obstacle),)
    if advice.has_longer_indirect_outage:
        caveats += ("it still goes down when a dependency does",)
    return {
        "object": advice.subject.name,
        "kind": advice.subject.kind,
        "is_tried": advice.is_tried,
        "workload": advice.target.key if advice.target else "",
        "change": advice.change,
        "none_s": advice.downtime_s,
        "none_with_change_s": advice.after_s if advice.fixes else None,
        "options": advice.options,
        "caveat": Joined(caveats, "; "),
        "tried": advice.tried,
        "lost_before": "",
        "impact_class": advice.impact_class,
    }


def limit_to_quick_trials(advice: Mapping[str, Table]) -> Mapping[str, Table]:
    """Return the ``advice`` attribute of a result for a reader who is waiting. Large fixes may be only proposed."""
    return replace(advice, charges_fixes=True) if isinstance(advice, AdviceTables) else advice


def skip_trials_if_large(tables: Mapping[str, Table]) -> Mapping[str, Table]:
    """Return the ``advice`` or ``tables`` of a result for the default screen.

    In a large cluster the fixes are only proposed, unless the user has asked for advice.
    """
    if isinstance(tables, ChainMap):
        return ChainMap(*map(skip_trials_if_large, tables.maps))  # type: ignore[arg-type]  # never written to
    if not isinstance(tables, AdviceTables):
        return tables
    state = tables.start.state if tables.start else tables.health.timeline.state
    return skip_trials(tables) if is_large_cluster(state) else tables


def skip_trials(advice: Mapping[str, Table]) -> Mapping[str, Table]:
    """Return the ``advice`` attribute of a result with its fixes only proposed, unless the user has asked for them."""
    return replace(advice, has_trials=False) if isinstance(advice, AdviceTables) and advice.advise is None else advice


def has_skipped_trials(advice: Mapping[str, Table]) -> bool:
    """Return True if the ``advice`` attribute of a result only proposes its fixes."""
    return isinstance(advice, AdviceTables) and not advice.has_trials


def advised_plan(advice: Mapping[str, Table]) -> Plan | None:
    """Return the plan behind the ``advice`` attribute of a result, if it has one."""
    return advice.plan if isinstance(advice, AdviceTables) else None


def advised_patches(advice: Mapping[str, Table]) -> list[Patch]:
    """Return the patches behind the ``advice`` attribute of a result."""
    return advice.patches if isinstance(advice, AdviceTables) else []


def _reported_by_drain(outages: RunSubjects, subjects: Sequence[OutageSubject]) -> list[OutageSubject]:
    """Drop the workloads without a Service from *subjects*, unless they stay down or take down a Service or quorum."""
    causes = {cause for subject, cause in outages.find_root_causes(subjects).items() if subject.kind != WORKLOAD}
    return [
        subject
        for subject in subjects
        if subject.kind != WORKLOAD or outages.downtime_s[subject] == inf or subject in causes
    ]


def _rerun(spec: RunSpec, start: SimulationStart) -> Health:
    """Simulate the faults of *spec* from *start*, and return the status of every object in that run."""
    return Health(next(simulate_failures(start, (), [spec])).timeline, start.case.model)
