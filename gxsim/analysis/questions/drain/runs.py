"""The parts that drain and upgrade plans share: their impacts and verdict, and how several runs are merged."""

from collections import ChainMap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self

from gxsim.analysis.base.fix_table import FixRow
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.impact import Impact, impacts_table, worst_verdict
from gxsim.analysis.failures.outage.overloads import with_process_gap
from gxsim.analysis.failures.outage.races import RACES, RaceRow
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.root_causes import JudgedFailure, RootCause, root_causes_table
from gxsim.analysis.failures.targets.severe_harm import SevereImpact, find_severe_impacts
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.analysis.fixes.advice.needs import with_needs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.drain.fail_on import DrainFailure, parse_failures
from gxsim.analysis.questions.drain.impacts import Observations, find_plan_impacts, limit_to_namespace
from gxsim.analysis.questions.drain.jobs import DRAIN_JOBS, DrainJobRow, widen_jobs
from gxsim.analysis.questions.drain.outages import QUORUMS, UpgradeQuorumRow, build_quorums_table, build_services_table
from gxsim.analysis.questions.drain.pod_timings import merge_assumed
from gxsim.analysis.questions.drain.ranges import max_duration_s, min_duration_s
from gxsim.model.base.table import AnyTable, Table
from gxsim.model.spec.suite import Disruption


@dataclass(frozen=True, slots=True, kw_only=True)
class MaintenancePlan(CommandResult):
    """The base of ``DrainPlan``, which describes the attributes, and of ``UpgradePlan``."""

    quorums: Table[UpgradeQuorumRow] = field(default_factory=lambda: QUORUMS.build(()))
    jobs: Table[DrainJobRow] = field(default_factory=lambda: DRAIN_JOBS.build(()))
    races: Table[RaceRow] = field(default_factory=lambda: RACES.build(()))
    beginning: InputSummary | None = None
    namespace: str = ""
    assumed: str = ""
    is_drawn: bool = False
    runs: int = 1
    done_runs: int = 0
    fastest_duration_s: float | None = None
    slowest_duration_s: float | None = None
    advice: Mapping[str, AnyTable] = field(default_factory=dict)
    cluster_impacts: tuple[Impact, ...] = field(default=(), repr=False)
    observed: Observations = field(default=Observations(), repr=False)
    assessment: Assessment | None = field(default=None, repr=False, compare=False)
    run_end: FinalState | None = field(default=None, repr=False, compare=False)  # only of the first run
    lazy_fixes: LazyFixes = field(default_factory=LazyFixes, repr=False, compare=False)

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice, which is tried on first access."""
        return with_needs(self.lazy_fixes.table, self.beginning, self.assessment, self.impacts)

    @property
    def impacts(self) -> tuple[Impact, ...]:
        """The impacts of the plan, worst first. Services, hosts and Jobs are limited to ``namespace``."""
        return limit_to_namespace(self.cluster_impacts, self.namespace)

    @property
    def final_state(self) -> FinalState:
        """The cluster at the end of the first run. The nodes of a drain are still cordoned."""
        assert self.run_end is not None
        return replace(self.run_end, notes=self.notes)

    @property
    def is_blocked(self) -> bool:
        """True if a drain does not complete in some run."""
        return self.done_runs < self.runs

    @property
    def loses_quorum(self) -> bool:
        """True if a consensus group is without quorum for any pod timing or seed."""
        return any(group.downtime.occurs and not group.is_api_server for group in self.observed.quorums)

    @property
    def is_forced(self) -> bool:
        """True if a provider ends a drain by deleting pods despite their PDB."""
        return False

    @property
    def severe_impacts(self) -> list[SevereImpact]:
        """The ``impacts`` that lose data or do not end, unless an exception accepts them. The worst comes first."""
        judged = self.judged
        return find_severe_impacts(judged.judge.classifier.state, judged.judgements)

    def for_cluster(self) -> Self:
        """Return the plan without its limit to ``namespace``."""
        if not self.namespace:
            return self
        plan = replace(self, namespace="")
        return plan.with_assessment(self.assessment.judge.suite) if self.assessment else plan

    def fails_on(self, fail_on: str | Sequence[str] | None = None) -> bool:
        """Return True if ``gxsim drain`` exits with 1 under these choices of ``--fail-on``, in any namespace.

        By default, that is if a drain is blocked, data is lost or an outage does not end. A violated or undecided
        recovery target fails under every choice but ``never``. Raises ScenarioError for an invalid choice.
        """
        failures, plan = parse_failures(fail_on), self.for_cluster()
        if DrainFailure.never in failures:
            return False
        if plan.assessment and plan.assessment.fails:
            return True
        occurs = {
            DrainFailure.blocked: plan.is_blocked or plan.is_forced,
            DrainFailure.severe: bool(plan.severe_impacts),
            DrainFailure.quorum: plan.loses_quorum,
        }
        occurs[DrainFailure.error] = plan.verdict.is_error or any(occurs.values())
        occurs[DrainFailure.warning] = occurs[DrainFailure.error] or plan.verdict >= Verdict.WARNING
        return any(occurs[failure] for failure in failures)

    @property
    def judged(self) -> Assessment:
        """The same as ``assessment``, but also without a suite."""
        return self.assessment or self.assess(Suite())

    @property
    def root_causes(self) -> tuple[RootCause, ...]:
        """The causes of ``impacts``, each with what it takes down, worst first."""
        return self.judged.root_causes

    @property
    def unprobed_starts(self) -> tuple[Impact, ...]:
        """The Services and hosts whose requests may reach a replacement pod before it listens."""
        if not (self.observed.unprobed and self.observed.classifier):
            return ()
        return find_impacts(self.observed.unprobed, self.observed.classifier, self.namespace)

    @property
    def judged_impacts(self) -> tuple[Impact, ...]:
        """The impacts that recovery targets judge. Without a target, ``unprobed_starts`` change no verdict."""
        return (*self.impacts, *self.unprobed_starts)

    @property
    def harm(self) -> Verdict:
        """The worst of ``impacts``, except those that are met or accepted."""
        return self.assessment.verdict if self.assessment else worst_verdict(self.impacts)

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The result's tables by name. ``advice`` and ``recovery_actions`` are computed on first access."""
        tables = dict(super(MaintenancePlan, self).tables)
        shared = {table.name: tables.pop(table.name) for table in (self.quorums, self.jobs, self.races)}
        shared |= tables_by_name(*(self.assessment.tables() if self.assessment else ()))
        shared |= tables_by_name(impacts_table(self.impacts), root_causes_table(self.root_causes), self.fixes)
        return ChainMap(self.advice, tables | shared)  # type: ignore[arg-type]  # only read

    def is_decided(self, namespace: str) -> bool:
        """Return True if other pod timings or scheduling orders cannot change the verdict on *namespace*.

        They only show risks, which an error outranks. Whether a quorum is lost has its own exit code, though.
        """
        has_groups = any(not group.is_api_server for group in self.observed.quorums)
        may_lose_quorum = has_groups and not self.loses_quorum
        return not may_lose_quorum and self.has_error(namespace)

    def has_error(self, namespace: str) -> bool:
        """Return True if the verdict on *namespace* is an error."""
        return replace(self, namespace=namespace).with_impacts().verdict.is_error

    def with_assessment(self, suite: Suite) -> Self:
        """Return a copy whose ``impacts`` are judged by *suite*, unless that is empty."""
        assert self.beginning is not None
        if not suite:
            return replace(self, beginning=with_process_gap(self.beginning, self.impacts))
        assessment = self.assess(suite)
        assessment, summary = assessment.with_gaps(with_process_gap(self.beginning, assessment.unsettled))
        return replace(self, assessment=assessment, beginning=summary)

    def assess(self, suite: Suite) -> Assessment:
        """Judge ``impacts`` by *suite*. An empty one only groups them by application."""
        assert self.observed.classifier is not None
        judge = Judge(suite, self.observed.classifier)
        judge.check_targets()
        judgements = judge.judge(self.judged_impacts, Disruption.DRAIN, is_asked=True)
        name = "a blocked drain" if self.is_blocked else "drain"
        drain = JudgedFailure(name, Disruption.DRAIN, judgements, self.is_blocked)
        return Assessment(judge, (drain,), self.namespace, is_asked=True)

    def with_impacts(self) -> Self:
        """Return a copy with the impacts that its runs show."""
        course = Verdict.OK
        if self.is_blocked:
            course = Verdict.BLOCKED
        elif self.slowest_duration_s is None:  # a drain times out only with the slowest pod timings
            course = Verdict.UNKNOWN
        impacts = find_plan_impacts(self.observed, jobs=self.jobs, races=self.races, course=course)
        return replace(self, cluster_impacts=impacts)


def widen_shared_fields(
    plan: MaintenancePlan, other: MaintenancePlan, *, services: str, is_run: bool
) -> dict[str, Any]:
    """Merge the fields that drain and upgrade plans share, so that their ranges cover both *plan* and *other*.

    *other* used another seed if *is_run* is set, and otherwise other pod timings. *services* names the field that holds
    the table of Service downtime, which is merged too. The result maps field names to their new values.
    """
    others = other.observed.hide_from_targets() if other.assumed and not is_run else other.observed
    observed = plan.observed.merge(others, is_run=is_run)
    return {
        "observed": observed,
        services: build_services_table(observed.services),
        "quorums": build_quorums_table(observed.quorums),
        "jobs": widen_jobs(plan.jobs, other.jobs, is_run=is_run),
        "assumed": merge_assumed(plan.assumed, other.assumed),
        "is_drawn": plan.is_drawn or other.is_drawn,
        "done_runs": plan.done_runs + (other.done_runs if is_run else 0),
        "fastest_duration_s": min_duration_s(plan.fastest_duration_s, other.fastest_duration_s),
        "slowest_duration_s": max_duration_s(plan.slowest_duration_s, other.slowest_duration_s),
    }
