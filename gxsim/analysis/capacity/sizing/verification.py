"""Verify a saving before it is offered: it must add no violation at the peak, in a failure, or in a replay.

A violation is an error or a missed recovery target. Today's cluster is simulated only to tell whether one is new. Node
pools stand still on both sides, because nodes that come back are no saving.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto
from functools import cached_property
from typing import Annotated, NamedTuple

from gxsim.analysis.base.runs.failures import MAX_WARM_UP_S, Failure, zone_failures
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import SWEEP_WORK, WorkBudget
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.reserves import Reserves
from gxsim.analysis.failures.outage.comparison import Exemption, SweepImpacts, Tolerance, compare_sweeps
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect, Overloaded
from gxsim.analysis.failures.outage.failure_sweep import MAX_EXHAUSTIVE, FailureSweep
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.ongoing_outages import find_down_workloads, find_ongoing_outages
from gxsim.analysis.failures.outage.out_of_memory import detect_out_of_memory
from gxsim.analysis.failures.outage.overloads import overload_impacts
from gxsim.analysis.failures.targets.judge import Judge, Judgement, Status, disruption_of
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.edits.stand_ins import is_stand_in
from gxsim.analysis.inputs.case import with_settled_hpas, without_autoscaling
from gxsim.analysis.inputs.input_summary import summarise_input
from gxsim.analysis.inputs.replay_case import ReplayPeriod, choose_replay_period, prepare_replay
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.usage import find_worst_overuse
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.results.overloads import Bottleneck, Shortage
from gxsim.simulation.results.replay import USAGE_GAPS
from gxsim.util.units import counted, human_duration, listed
lazy from gxsim.analysis.failures.targets.assessment import judge_disks, needs_run
lazy from gxsim.analysis.questions.drain.targets import judge_upgrade
lazy from gxsim.analysis.questions.scenario.replay import replay

# Assumed: on other nodes, a violation that exists today may last this much longer through timing alone.
OTHER_NODES_NOISE = Tolerance(120.0)


class Situation(StrEnum):
    """The conditions under which a saving is checked."""

    PEAK = "peak"
    NODE = "node"
    NODES = "nodes"
    ZONE = "zone"
    DRAIN = "drain"
    REPLAY = "replay"


class CheckDoubt(Enum):
    """Why a check may have missed a violation."""

    NOT_SIMULATED = auto()
    NO_ZONES = auto()
    DRAIN_UNDECIDED = auto()
    USAGE_GAPS = auto()
    UNFOLLOWED_HPAS = auto()


class SavingCheckRow(Row, frozen=True):
    """What the saving was verified under, with node pools standing still. Only if there is a saving."""

    situation: Annotated[str, f"One of {', '.join(Situation)}. Failures and drains happen at the peak"]
    simulated: Annotated[int, "Runs"]
    proven: Annotated[int, "Failures whose outcome is proven without a run"]
    unknown: Annotated[int, "Failures or drains whose outcome is unknown"]
    duration_s: Annotated[float | None, "Length of the replay"]
    violations: Annotated[int, "Objects with an error or a missed target, including those that have it today"]


CHECKS = TableSchema.of(SavingCheckRow, "checks", given_by=("gxsim size",))
_NOUNS = {
    Situation.NODE: "single-node failure",
    Situation.NODES: "multi-node failure",
    Situation.ZONE: "zone failure",
    Situation.DRAIN: "rolling drain",
}
_OCCASIONS = {Situation.PEAK: "at the peak", Situation.DRAIN: "during drain --all", Situation.REPLAY: "in a replay"}


class SavingViolation(NamedTuple):
    """An ``impact`` that is an error or misses its target, and the name of the ``failure`` that causes it, if any."""

    situation: Situation
    impact: Impact
    failure: str = ""
    status: Status = Status.UNTARGETED

    def __str__(self) -> str:
        effect = self.impact.effect.kind.phrase
        if self.impact.is_permanent and self.failure:
            effect += " until repair"
        elif self.status is Status.VIOLATED:
            effect = "misses its recovery target"
        failure = f"zone {self.failure}" if self.situation is Situation.ZONE else self.failure
        return f"{self.impact.name} {effect} {_OCCASIONS.get(self.situation, f'without {failure}')}"


class Check(NamedTuple):
    """The ``violations`` in one ``situation``, and how many of its outcomes are simulated, proven and unknown."""

    situation: Situation
    violations: Sequence[SavingViolation]
    simulated: int = 1
    proven: int = 0
    unknown: int = 0
    error: str = ""  # why the cluster cannot be simulated
    doubt: CheckDoubt | None = None
    doubted: Sequence[str] = ()  # the workloads or HPAs that the doubt is about


@dataclass(frozen=True, slots=True, kw_only=True)
class SavingVerification:
    """The ``checks`` of a saving. They end at the first that finds ``new_violations``, which are sorted worst first."""

    checks: Sequence[Check]
    new_violations: Sequence[SavingViolation]
    period: ReplayPeriod | None
    has_targets: bool

    @property
    def added(self) -> SavingViolation | None:
        """The worst violation that the saving adds, if any."""
        return self.new_violations[0] if self.new_violations else None

    @property
    def unknown(self) -> int:
        """The number of failures and drains that may hide a violation."""
        return sum(check.unknown for check in self.checks)

    @property
    def doubtful(self) -> list[Check]:
        """The checks that may have missed a violation."""
        return [check for check in self.checks if check.doubt]

    @property
    def scope(self) -> str:
        """A summary of the checks, such as ``9 single-node failures and a replay of 7d``."""
        parts = []
        for check in self.checks:
            if check.situation is Situation.REPLAY and self.period:
                length = human_duration(self.period.duration_s)
                replay = "an incomplete replay" if check.doubt else "a replay"
                parts.append(f"{replay} of {length}" if self.period.is_whole else f"{replay} of the busiest {length}")
            elif check.situation in _NOUNS and check.simulated + check.proven:
                parts.append(counted(check.simulated + check.proven, _NOUNS[check.situation]))
        return listed(parts, len(parts)) if parts else "a run without failures"

    def names_with(self, status: Status) -> list[str]:
        """List the objects whose target has *status*."""
        violations = (violation for check in self.checks for violation in check.violations)
        return sorted({violation.impact.name for violation in violations if violation.status is status})

    @property
    def verdict(self) -> Verdict:
        """AT_RISK if a violation is new or a target is missed, and UNKNOWN if either may be so."""
        return derive_verdict(
            is_at_risk=bool(self.added or self.names_with(Status.VIOLATED)),
            is_uncertain=bool(self.unknown or self.doubtful or self.names_with(Status.UNDECIDED)),
        )

    @property
    def table(self) -> Table[SavingCheckRow]:
        """The table ``checks``."""
        return CHECKS.build(
            SavingCheckRow(
                situation=check.situation.value,
                simulated=check.simulated,
                proven=check.proven,
                unknown=check.unknown,
                duration_s=self.period.duration_s if self.period and check.situation is Situation.REPLAY else None,
                violations=len({violation.impact.object for violation in check.violations}),
            )
            for check in self.checks
        )


class CheckedCluster:
    """One cluster and its checks, which are simulated on first use. For *earlier*, see ``build_initial_state``."""

    def __init__(self, case: Case, suite: Suite, period: ReplayPeriod | None, earlier: ClusterState | None = None):
        self.case, self._suite, self._period = without_autoscaling(case), suite, period
        self._budget, self.earlier = WorkBudget(), earlier

    @cached_property
    def peak(self) -> SimulationStart:
        """The cluster with the replicas of its busy time."""
        return SimulationStart(with_settled_hpas(self.case), earlier=self.earlier)

    @cached_property
    def _sweep(self) -> FailureSweep:
        return FailureSweep(self.peak, warm_up_s=MAX_WARM_UP_S, tolerance=self._suite.error_tolerance)

    @cached_property
    def judge(self) -> Judge:
        return Judge(self._suite, self._sweep.classifier)

    def check(
        self,
        situation: Situation,
        survive: FailureTolerance,
        *,
        timed: Collection[ObjectRef] = (),
        most: int | None = None,
    ) -> Check:
        """Find the violations in *situation*, or in only its *most* riskiest failures.

        An outage of the objects *timed* counts only if it is simulated, so that its length is known.
        """
        match situation:
            case Situation.PEAK:
                return self._at_peak
            case Situation.DRAIN:
                return self._in_upgrade
            case Situation.REPLAY:
                return self._in_replay

        def is_wanted(damage: Damage) -> bool:
            is_timed = any(impact.object in timed for impact in damage.impacts)
            return is_timed or (bool(self._suite) and needs_run(self.judge, damage))

        failures = self._list_failures(situation, survive)
        if situation is Situation.ZONE and not failures:
            return Check(situation, (), simulated=0, unknown=1, doubt=CheckDoubt.NO_ZONES)
        damages = self._sweep.cover(failures[:most], self._budget, is_wanted)
        violations: list[SavingViolation] = []
        for damage in damages:
            impacts = [impact for impact in damage.impacts if damage.is_simulated or impact.object not in timed]
            judgements = self.judge.judge(impacts, disruption_of(damage.failure.kind))
            if situation is Situation.ZONE and not survive.zone:
                judgements = tuple(judgement for judgement in judgements if judgement.target)
            violations += _find_violations(situation, judgements, damage.failure.name)
        simulated, proven = sum(d.is_simulated for d in damages), sum(d.is_proven for d in damages)
        unknown = len(damages) - simulated - proven
        doubt = CheckDoubt.NOT_SIMULATED if unknown else None
        return Check(situation, violations, simulated, proven, unknown, doubt=doubt)

    def _list_failures(self, situation: Situation, survive: FailureTolerance) -> list[Failure]:
        if situation is Situation.ZONE:
            return zone_failures(self.peak.state, include_only_zone=True)
        size = 1 if situation is Situation.NODE else survive.nodes
        return self._sweep.rank(self._sweep.node_sets(size, MAX_EXHAUSTIVE))

    @cached_property
    def _at_peak(self) -> Check:
        run = ObservedRun(self.peak, self._sweep.baseline, 0.0)
        overloads = overload_impacts(run.start, run.timeline, self._sweep.begin_s)
        counted = [replace(impact, is_preexisting=False) for impact in overloads]
        judgements = self.judge.judge([*counted, *detect_out_of_memory(run)], None)
        return Check(Situation.PEAK, [*_find_violations(Situation.PEAK, [*judgements, *self._judge_baseline()])])

    def _judge_baseline(self) -> Iterator[Judgement]:
        """Judge the targets that need no simulated failure: on lost writes, and on what is down already."""
        if not self._suite.has_targets:
            return
        judgements = self.judge.judge(self.ongoing_outages, Disruption.NODE)
        yield from (judgement for judgement in judgements if judgement.target)
        for disk in judge_disks(self.judge):
            yield from disk.judgements

    @cached_property
    def ongoing_outages(self) -> list[Impact]:
        """The outages that the cluster has before any failure is simulated."""
        sweep, summary = self._sweep, summarise_input(self.peak.case, self.peak.state)
        outages = sweep.find_outages(sweep.baseline, include_preexisting=True)
        return [*find_ongoing_outages(sweep, outages, summary).values(), *find_down_workloads(sweep, outages)]

    @cached_property
    def _in_upgrade(self) -> Check:
        upgrade = judge_upgrade(self.peak.case, self.judge)
        violations = [*_find_violations(Situation.DRAIN, upgrade.judgements)]
        if upgrade.is_incomplete:
            return Check(Situation.DRAIN, violations, simulated=0, unknown=1, doubt=CheckDoubt.DRAIN_UNDECIDED)
        return Check(Situation.DRAIN, violations)

    @cached_property
    def _in_replay(self) -> Check:
        case = replace(self.case, scenario=replace(self.case.scenario, faults=(), expect=()))
        result = replay(prepare_replay(case, self._period))
        check = Check(Situation.REPLAY, [*_find_violations(Situation.REPLAY, self.judge.judge(result.impacts, None))])
        if workloads := sorted({gap.workload for gap in USAGE_GAPS.read(result.tables)}):
            return check._replace(doubt=CheckDoubt.USAGE_GAPS, doubted=workloads)
        replicas = {workload.full_key: workload.replicas for workload in case.cluster.workloads}
        growable = {hpa.key for hpa in case.cluster.autoscalers if replicas.get(hpa.target, 0) < hpa.max_replicas}
        if hpas := sorted(growable.intersection(result.unfollowed_hpas)):
            return check._replace(doubt=CheckDoubt.UNFOLLOWED_HPAS, doubted=hpas)
        return check


def _find_violations(
    situation: Situation, judgements: Iterable[Judgement], failure: str = ""
) -> Iterator[SavingViolation]:
    for judgement in judgements:
        if judgement.verdict > Verdict.WARNING and not is_stand_in(judgement.impact.name):
            impact = replace(judgement.impact, severity=judgement.verdict) if judgement.fails else judgement.impact
            yield SavingViolation(situation, impact, failure, judgement.status)


def _select_out_of_memory(check: Check) -> list[SavingViolation]:
    return [violation for violation in check.violations if violation.impact.effect is Effect.OUT_OF_MEMORY]


class SavingsVerifier:
    """Compares cheaper versions of the cluster *today* with it. Raises ScenarioError if a target matches nothing."""

    def __init__(self, today: Case, suite: Suite):
        self._suite, self._period = suite, choose_replay_period(today, SWEEP_WORK)
        self.today = self.prepare(today)
        self.reserves = Reserves.from_suite(suite)
        if suite.targets:
            self.today.judge.check_targets()

    def prepare(self, case: Case, earlier: ClusterState | None = None) -> CheckedCluster:
        return CheckedCluster(case, self._suite, self._period, earlier)

    def verify(self, changed: CheckedCluster, survive: FailureTolerance) -> SavingVerification:
        """Check *changed* under the failures that *survive* or the targets name, and then in a replay."""
        checks, added = [], list[SavingViolation]()
        for situation in self._list_situations(survive):
            try:
                check = changed.check(situation, survive, most=1)  # Most proposals that fail do so here.
            except ScenarioError as error:  # The Model may name a node that is gone.
                checks.append(Check(situation, (), simulated=0, unknown=1, error=str(error)))
                break
            if not (added := self._find_added(check, survive)):
                check = changed.check(situation, survive)
                added = self._find_added(check, survive) or self._find_lack_of_memory(changed, check, survive)
            checks.append(check)
            if added:
                break
        has_targets = self._suite.has_targets
        return SavingVerification(checks=checks, new_violations=added, period=self._period, has_targets=has_targets)

    def _list_situations(self, survive: FailureTolerance) -> list[Situation]:
        applies = {
            Situation.PEAK: True,
            Situation.NODE: survive.nodes > 0 or self._suite.asks_about(Disruption.NODE),
            Situation.NODES: survive.nodes > 1,
            Situation.ZONE: survive.zone or self._suite.asks_about(Disruption.ZONE),
            Situation.DRAIN: self._suite.asks_about(Disruption.DRAIN),
            Situation.REPLAY: self._period is not None,
        }
        return [situation for situation in Situation if applies[situation]]

    def _find_lack_of_memory(
        self, changed: CheckedCluster, check: Check, survive: FailureTolerance
    ) -> list[SavingViolation]:
        """Return a lack of memory that rules out giving up nodes, although the same workload lacks it today.

        No node may exceed its memory at the peak, and no more failures than today may exhaust it.
        """
        violations = _select_out_of_memory(check)
        remaining = {node.name for node in changed.case.cluster.nodes}
        if not violations or remaining.issuperset(node.name for node in self.today.case.cluster.nodes):
            return []
        if check.situation is Situation.PEAK:
            overuse = find_worst_overuse(changed.peak.state, changed.case.model.usage)
            return violations[:1] if overuse and overuse.resource == "memory" else []
        before = {violation.failure for violation in _select_out_of_memory(self.today.check(check.situation, survive))}
        if len({violation.failure for violation in violations}) <= len(before):
            return []
        return [violation for violation in violations if violation.failure not in before]

    def _find_added(self, check: Check, survive: FailureTolerance) -> list[SavingViolation]:
        """Return the violations of *check* that are new or worse than today, worst first."""
        if not check.violations:
            return []
        permanent = {violation.impact.object for violation in check.violations if violation.impact.is_permanent}
        today = self.today.check(check.situation, survive, timed=permanent)
        # A pod that crashes today is simulated as healthy once it is replaced, and only so can fail.
        is_failure = check.situation in (Situation.NODE, Situation.NODES, Situation.ZONE)
        down_now = {impact.name for impact in self.today.ongoing_outages} if is_failure else ()
        before = SweepImpacts([violation.impact for violation in today.violations], down_now=down_now)
        after = SweepImpacts([violation.impact for violation in check.violations])
        regressions = compare_sweeps(before, after, OTHER_NODES_NOISE, [Exemption.DOWN_ALREADY])
        worse = sorted((regression.after for regression in regressions), key=lambda impact: -impact.verdict)
        return [violation for impact in worse for violation in check.violations if violation.impact is impact]


def list_new_overloads(verification: SavingVerification | None) -> list[SavingViolation]:
    """List the overloads that a plan adds because its nodes lack CPU. They show that the nodes are too small or few."""
    violations = verification.new_violations if verification else ()
    overloads = (violation for violation in violations if violation.impact.effect is Effect.OVERLOADED)
    return [violation for violation in overloads if shortage_of(violation).bottleneck is Bottleneck.BUSY_NODES]


def shortage_of(overload: SavingViolation) -> Shortage:
    """Return what runs out in *overload*."""
    return overload.impact.payload_as(Overloaded).overload.cause
