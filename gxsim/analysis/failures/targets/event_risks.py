"""Group the impacts of one event into risks, for ``lose``, ``drain`` and ``run``. Start with ``EventRecords``."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.outage.roles import affects_only_reads
from gxsim.analysis.failures.targets.applications import CONTROL_PLANE_APPLICATION
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.risk_records import RiskRecord, build_record, rank_records
from gxsim.analysis.failures.targets.root_causes import RootCause, find_workload, focus_on_victim
from gxsim.analysis.failures.targets.stakes import weigh_impact
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, DNS, GROUP, PATH

Identity = tuple[ObjectRef, Effect]


class EventRecords:
    """The risks among *impacts*, which *assessment* has judged.

    An impact that another one's root cause takes down is only a victim of that.
    """

    def __init__(self, impacts: Sequence[Impact], assessment: Assessment):
        self._impacts, self.assessment, self._judge = impacts, assessment, assessment.judge
        self._judgements = {_identify(judgement.impact): judgement for judgement in assessment.judgements}
        self._causes: dict[Identity, tuple[RootCause, RootCause]] = {}  # as its victim has it, and as it begins
        self._dependants = set[Identity]()
        shown = set(map(_identify, impacts))
        for cause in assessment.root_causes:
            suffered = focus_on_victim(self._judge, cause)
            own = shown.intersection(_identify(judgement.impact) for judgement in suffered.own)
            if own and not cause.is_pause:
                self._dependants.update(_identify(judgement.impact) for judgement in suffered.dependants)
                for key in own:
                    self._causes.setdefault(key, (suffered, cause))

    @cached_property
    def all(self) -> list[RiskRecord]:
        """The risks, most important first."""
        risks = [self._build(group) for group in self._group(self._list_roots())]
        down = {risk.subject for risk in risks if risk.stake.is_permanent}
        risks = [risk for risk in risks if risk.subject not in down or not _is_implied_by_outage(risk)]
        risks = [risk for risk in risks if not _repeats_outage(risk, risks)]
        victims = {key for risk in risks for key in risk.victims}  # their containers exit for want of a dependency
        restarting = {risk for risk in risks if risk.impacts[0].effect is Effect.RESTARTS}
        return rank_records(risk for risk in risks if risk not in restarting or victims.isdisjoint(risk.keys))

    @property
    def open(self) -> list[RiskRecord]:
        """The risks that need a fix. No target or exception allows them, and no other members make up for them."""
        return [] if self.pauses else self._unsettled

    @cached_property
    def _unsettled(self) -> list[RiskRecord]:
        return [risk for risk in self.all if risk.stake.status > Status.ACCEPTED and not self.is_spare(risk)]

    @property
    def pauses(self) -> list[RiskRecord]:
        """The pauses of background workloads if nothing worse happens. A fix would suggest that they matter."""
        return self._unsettled if all(map(_is_passing_pause, self._unsettled)) else []

    def is_spare(self, risk: RiskRecord) -> bool:
        """Return True for a member whose group has no outage."""
        impact = risk.impacts[0]
        return impact.effect is Effect.LOSES_MEMBER and (impact.dependency, Effect.DOWN) not in self._judgements

    def _list_roots(self) -> Iterator[Impact]:
        """Yield the impacts that no root cause explains. One that a dependency prolongs counts as it is on its own."""
        objects = {impact.object for impact in self._impacts}
        members = {impact.object for impact in self._impacts if impact.effect is Effect.LOSES_MEMBER}
        groups = (impact.object for impact in self._impacts if impact.is_down and impact.object.kind == GROUP)
        lacks_etcd = CONTROL_PLANE_APPLICATION in map(self._judge.applications.of, groups)
        for impact in self._impacts:
            key = _identify(impact)
            if impact.vertex == CONTROL_PLANE and lacks_etcd:
                continue
            # Nothing else shows that members take a channel down together.
            is_down_by_members = impact.object.kind == CHANNEL and impact.dependency in members
            is_explained = key in self._dependants and key not in self._causes and not is_down_by_members
            if not (is_explained or (impact.vertex == DNS and impact.dependency in objects)):
                # The storage that prolongs an outage has no risk of its own.
                yield impact if is_route(impact) or impact.dependency else impact.own_part or impact

    def _group(self, impacts: Iterable[Impact]) -> list[list[Impact]]:
        """Group the *impacts* with one effect on one workload, or on request paths. Each group has its worst first."""
        groups: dict[Hashable, list[Impact]] = {}
        for impact in impacts:
            subject: Hashable = impact.object
            if impact.object.kind == PATH:
                subject = PATH
            elif not (is_route(impact) or affects_only_reads(impact)):
                subject = find_workload(self._judge, impact.object)
            groups.setdefault((subject, impact.effect, impact.is_preexisting), []).append(impact)
        return [sorted(group, key=_rank_within_workload) for group in groups.values()]

    def _build(self, impacts: Sequence[Impact]) -> RiskRecord:
        keys = list(map(_identify, impacts))
        cause, origin = next((self._causes[key] for key in keys if key in self._causes), (None, None))
        worst = cause.worst if cause else self._judgements.get(keys[0])
        dependants = [judgement.impact for judgement in cause.dependants] if cause else []
        status = worst.status if worst else Status.UNTARGETED
        stake = weigh_impact(self._judge, impacts[0], status, [*impacts, *dependants])
        return replace(build_record(self._judge, impacts, stake, cause), origin=origin, worst=worst)


def _identify(impact: Impact) -> Identity:
    return impact.object, impact.effect


def _is_passing_pause(risk: RiskRecord) -> bool:
    """Return True if background software recovers by itself, and neither misses a target nor harms anything else."""
    is_harmless = risk.stake.status is Status.UNTARGETED and not (risk.stake.is_permanent or risk.victims)
    return is_harmless and all(impact.is_pause and not impact.is_permanent for impact in risk.impacts)


def _rank_within_workload(impact: Impact) -> tuple[float, bool]:
    """Return a sort key that puts the longest outage first, and a cause before what depends on it."""
    return -round(min(max(impact.downtimes_s, default=0.0), 1e9)), impact.dependency is not None


def _repeats_outage(risk: RiskRecord, risks: Iterable[RiskRecord]) -> bool:
    """Return True if *risk* only says that a Service may fail with its own workload, which one of *risks* has down."""
    impact = risk.impacts[0]
    if impact.effect is not Effect.AT_RISK or impact.dependency is None:
        return False
    outages = (other for other in risks if other.subject == risk.subject and other.stake.is_down)
    return any(outage.impacts[0].object == impact.dependency for outage in outages)


def _is_implied_by_outage(risk: RiskRecord) -> bool:
    """Return True if *risk* adds nothing to a permanent outage of its subject, as missing pods do not."""
    impact = risk.impacts[0]
    is_lesser = impact.missing_pods > 0 or impact.is_downtime or impact.effect is Effect.LOSES_MEMBER
    return is_lesser and not risk.stake.is_permanent
