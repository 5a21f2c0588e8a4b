"""The tables ``advice`` and ``recovery_actions`` of one run. Each is computed when first read."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from math import inf
from typing import Annotated, Any

from gxsim.analysis.base.change import format_options
from gxsim.analysis.base.fix_table import Fix, Label, list_fixes, select_fixes
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget, count_work
from gxsim.analysis.failures.outage.impact import ImpactClass
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier, get_classifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.outages import WORKLOAD, OutageSubject, RunSubjects
from gxsim.analysis.failures.outage.simulated_failure import PERMANENT_FAILURE_HORIZON_S
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.failures.targets.importance import Importance
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode
from gxsim.analysis.fixes.remediation.recovery_actions import (
    RECOVERY_ACTIONS,
    OutageObject,
    OutageObjectKind,
    RecoveryActionRow,
    find_failed_hosts,
    is_stranded,
    recovery_actions_table,
)
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import AnyTable, Joined, Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.util.progress import SIMULATE, step

RECOVERY_COST = 40  # in runs; far more than they take, since the default output omits those of a simulated failure


class AdviceRow(Row, frozen=True):
    """For each outage, its row of the table fixes."""

    object: OutageObject
    kind: OutageObjectKind
    is_tried: Annotated[bool, "Whether the change was simulated; --advise does so for all outages"]
    workload: Annotated[str, "The workload to change; empty if there is none"]
    change: Annotated[str, "The fix, only proposed unless is_tried; empty if there is none"]
    none_s: Annotated[float, "Downtime; inf if permanent"]
    none_with_change_s: Annotated[float | None, "Downtime with the fix; inf if permanent; empty if none was simulated"]
    options: Annotated[str, "The options that simulate the fix"]
    caveat: Annotated[str, "What the fix assumes, or the root cause whose fix is needed"]
    tried: Annotated[str, "The change that failed in a simulation, and why"]
    lost_before: Annotated[
        Joined, "For an outage in the snapshot, the failed nodes; empty if the simulated faults cause it"
    ]
    impact_class: Annotated[ImpactClass, "critical, ordinary or background"]


ADVICE = TableSchema.of(AdviceRow, "advice", given_by=("gxsim lose", "gxsim run", "gxsim drain", "gxsim paths"))


@dataclass(frozen=True, kw_only=True, eq=False)
class AdviceTables(Mapping[str, AnyTable]):
    """The tables ``advice`` and ``recovery_actions`` for one run, computed when their cells are first read.

    Attributes
    ----------
    case
        The input.
    loss, health
        The faults of the run, and its outcome.
    from_s, namespace, left_out
        Only outages from this time on, in this namespace and not named in ``left_out`` get advice.
    advise
        False gives no advice. None simulates the recovery actions within ``budget``, and True has no limit.
    start
        The initial state of the run, if it is at hand.
    fixes
        Those of the result, of which ``advice`` is a view.
    is_drain, is_upgrade
        The run drains some nodes, or all nodes in turn. Neither reports a workload without a Service that recovers.
    """

    case: Case
    loss: RunSpec
    health: Health
    from_s: float
    advise: bool | None
    budget: WorkBudget = field(default_factory=WorkBudget)
    start: SimulationStart | None = None
    fixes: LazyFixes = field(default_factory=LazyFixes)
    namespace: str = ""
    left_out: Collection[str] = ()
    is_drain: bool = False
    is_upgrade: bool = False
    _cache: dict[str, AnyTable] = field(default_factory=dict, init=False)

    def __getitem__(self, name: str) -> AnyTable:
        schema = dict[str, TableSchema[Any]]({ADVICE.name: ADVICE, RECOVERY_ACTIONS.name: RECOVERY_ACTIONS})[name]
        if not self._subjects:
            return schema.build(())
        return self._cache[name] if name in self._cache else schema.deferred(lambda: self._build(name))

    def _build(self, name: str) -> AnyTable:
        if name not in self._cache:
            with step(SIMULATE, "advice"):
                self._cache[name] = self._advice() if name == ADVICE.name else self._recovery_actions()
        return self._cache[name]

    def __contains__(self, name: object) -> bool:
        return name in (ADVICE.name, RECOVERY_ACTIONS.name)

    def __iter__(self) -> Iterator[str]:
        return iter((ADVICE.name, RECOVERY_ACTIONS.name))

    def __len__(self) -> int:
        return 2

    @cached_property
    def _outages(self) -> RunSubjects:
        return RunSubjects(ObservedRun(self._start, self.health, self.from_s))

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
    def _start(self) -> SimulationStart:
        return self.start or SimulationStart(self.case)

    @cached_property
    def _classifier(self) -> ImpactClassifier:
        return get_classifier(self.start) if self.start else ImpactClassifier(self.case, self._outages.state)

    def _advice(self) -> Table[AdviceRow]:
        fixes, roots = list_fixes(self.fixes.table), self._outages.find_root_causes(self._subjects)
        subjects = _sort_outages(self._outages, self._subjects, self._classifier, is_upgrade=self.is_upgrade)
        rows = (self._build_row(item, select_fixes(fixes, [item.name]), roots.get(item)) for item in subjects)
        return ADVICE.build(rows)

    def _build_row(self, subject: OutageSubject, fixes: Sequence[Fix], root: OutageSubject | None) -> AdviceRow:
        outages = self._outages
        failed = [fix.text for fix in fixes if fix.label is Label.NO_FIX]
        fix = next((fix for fix in fixes if fix.label is not Label.NO_FIX), Fix(Label.NO_FIX, ""))
        downtimes_s = [item.after or 0.0 for item in fix.findings if item.measure.column]
        hosts = () if outages.was_up_before(subject) else sorted(find_failed_hosts(outages, subject))
        dependency = [str(Objection(ObjectionCode.DEPENDENT, root.name))] if root else []
        return AdviceRow(
            object=subject.name,
            kind=subject.kind,
            is_tried=fix.label is Label.FIX or bool(failed),
            workload=next((f"{namespace}/{name}" for _, namespace, name in outages.workloads(subject)), ""),
            change=str(fix),
            none_s=outages.downtime_s[subject],
            none_with_change_s=max(downtimes_s, default=0.0) if fix.label is Label.FIX else None,
            options=format_options(fix.changes),
            caveat="; ".join([*fix.assumes, *dependency]),
            tried=" ".join(failed),
            lost_before=Joined(tuple(map(outages.state.node_name, hosts))),
            impact_class=outages.impact_class(subject, self._classifier),
        )

    def _recovery_actions(self) -> Table[RecoveryActionRow]:
        """Build the table ``recovery_actions``.

        Ongoing outages are simulated without further faults, and regardless of the budget.
        """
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
        budget = WorkBudget(inf if self.advise else self.budget.remaining)
        is_affordable = budget.can_afford(RECOVERY_COST * count_work(outages.timeline))
        upcoming = felt if is_affordable and self.loss.faults else []
        tables = [recovery_actions_table(outages, upcoming, lambda: self._start, self.loss)]
        if ongoing:
            baseline = RunSpec(faults=(), horizon_s=PERMANENT_FAILURE_HORIZON_S)
            waiting = RunSubjects.simulate(self._start, baseline, 0.0)
            tables.insert(0, recovery_actions_table(waiting, ongoing, lambda: self._start, baseline))
        return Table.stacked(tables)


def with_fixes(advice: Mapping[str, AnyTable], fixes: LazyFixes) -> Mapping[str, AnyTable]:
    """Return the ``advice`` attribute of a result as a view of its *fixes*."""
    return replace(advice, fixes=fixes) if isinstance(advice, AdviceTables) else advice


def _reported_by_drain(outages: RunSubjects, subjects: Sequence[OutageSubject]) -> list[OutageSubject]:
    """Drop the workloads without a Service from *subjects*, unless they stay down or take down a Service or quorum."""
    causes = {cause for subject, cause in outages.find_root_causes(subjects).items() if subject.kind != WORKLOAD}
    return [
        subject
        for subject in subjects
        if subject.kind != WORKLOAD or outages.downtime_s[subject] == inf or subject in causes
    ]


def _sort_outages(
    run: RunSubjects, subjects: Sequence[OutageSubject], classifier: ImpactClassifier, *, is_upgrade: bool
) -> list[OutageSubject]:
    """Order by importance and hosts, then by dependents. An upgrade puts the longest outages first instead."""
    ordered = run.sort_by_dependents(subjects, run.find_root_causes(subjects))
    if is_upgrade:
        ordered.sort(key=lambda subject: -run.downtime_s[subject])
    ordered.sort(key=lambda subject: -run.count_hosts(subject, classifier))
    importance = Importance(classifier, Applications(classifier))
    return sorted(ordered, key=lambda subject: importance.of(ObjectRef(*run.vertex(subject))).importance_class)
