"""Word the impacts of one event as risks, for ``lose``, ``drain`` and ``run``. Start with ``EventRisks``."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.impact import Impact, is_route
from gxsim.analysis.outage.roles import affects_only_reads
from gxsim.analysis.targets.applications import CONTROL_PLANE_APPLICATION
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.judge import Judgement, Status
from gxsim.analysis.targets.mechanisms import find_protected_workload
from gxsim.analysis.targets.root_causes import RootCause, find_workload, focus_on_victim
from gxsim.analysis.targets.stakes import weigh_impact
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.risk import Risk, rank_risks
from gxsim.report.failures.cause_risks import describe_target, with_status
from gxsim.report.failures.impact_rows import ImpactRow
from gxsim.report.failures.impacts import full_title
from gxsim.report.failures.risks import build_risk, name_subject
from gxsim.report.text.formatting import listed
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, DNS, GROUP, PATH

Identity = tuple[ObjectRef, Effect]
MAX_SETTLED_NAMES = 3


class EventRisks:
    """The risks among *impacts*, which *assessment* has judged and *describe* words.

    An impact that another one's root cause takes down is only named under Breaks.
    """

    def __init__(self, impacts: Sequence[Impact], assessment: Assessment, describe: Callable[[Impact], ImpactRow]):
        self._impacts, self._assessment, self._describe = impacts, assessment, describe
        self._judge = assessment.judge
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
    def all(self) -> list[Risk]:
        """The risks without their fixes, most important first."""
        risks = [self._build(group) for group in self._group(self._list_roots())]
        down = {risk.subject for risk in risks if risk.stake.is_permanent}
        risks = [risk for risk in risks if risk.subject not in down or not _is_implied_by_outage(risk)]
        victims = {key for risk in risks for key in risk.victims}  # their containers exit for want of a dependency
        return rank_risks(
            risk for risk in risks if risk.impacts[0].effect is not Effect.RESTARTS or victims.isdisjoint(risk.keys)
        )

    @property
    def open(self) -> list[Risk]:
        """The risks that need a fix. No target or exception allows them, and no other members make up for them."""
        return [] if self._pauses else self._unsettled

    @cached_property
    def _unsettled(self) -> list[Risk]:
        return [risk for risk in self.all if risk.stake.status > Status.ACCEPTED and not self._is_spare(risk)]

    @property
    def _pauses(self) -> list[Risk]:
        """The pauses of background workloads if nothing worse happens. A fix would suggest that they matter."""
        return self._unsettled if all(map(_is_passing_pause, self._unsettled)) else []

    def describe_settled(self) -> Iterator[str]:
        """Yield a sentence on each kind of risk that needs no fix."""
        if names := [risk.impacts[0].object.name for risk in self.all if self._is_spare(risk)]:
            yield f"Other members take over from {listed(names, MAX_SETTLED_NAMES)}."
        if names := list(dict.fromkeys(f"{risk.short_name} ({risk.outcome})" for risk in self._pauses)):
            yield f"Paused in the background: {listed(names, MAX_SETTLED_NAMES)}."
        for status, title in ((Status.MET, "Within target"), (Status.ACCEPTED, "Accepted by an exception")):
            risks = (risk for risk in self.all if risk.stake.status is status and not self._is_spare(risk))
            if names := list(dict.fromkeys(f"{risk.short_name} ({risk.outcome})" for risk in risks)):
                yield f"{title}: {listed(names, MAX_SETTLED_NAMES)}."

    def _is_spare(self, risk: Risk) -> bool:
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

    def _build(self, impacts: Sequence[Impact]) -> Risk:
        keys, row = list(map(_identify, impacts)), self._describe(impacts[0])
        cause, origin = next((self._causes[key] for key in keys if key in self._causes), (None, None))
        worst = cause.worst if cause else self._judgements.get(keys[0])
        dependants = [judgement.impact for judgement in cause.dependants] if cause else []
        stake = weigh_impact(
            self._judge, row.impact, worst.status if worst else Status.UNTARGETED, [*impacts, *dependants]
        )
        risk = build_risk(
            self._judge,
            impacts,
            stake,
            harm=row.effect,
            downtimes_s=row.downtimes_s,
            mechanism=row.mechanism,
            cause=cause,
        )
        remarks = [row.remark, self._describe_target(worst, keys)]
        risk = replace(risk, trigger=" ".join(filter(None, remarks)), trouble=origin or risk.trouble)
        if protected := find_protected_workload(self._judge, row.mechanism):
            application, name = self._judge.applications.of(protected), name_subject(self._judge, protected)
            risk = replace(risk, subject=protected, application=application, name=name)
        elif is_route(row.impact) or affects_only_reads(row.impact):
            risk = replace(risk, name=full_title(row.impact))
        return with_status(self._judge, risk, cause) if cause and not cause.worst.is_settled else risk

    def _describe_target(self, worst: Judgement | None, keys: Sequence[Identity]) -> str:
        if worst is None or not worst.fails:
            return ""
        return f"({describe_target(worst, is_own=_identify(worst.impact) in keys)})"


def _identify(impact: Impact) -> Identity:
    return impact.object, impact.effect


def _is_passing_pause(risk: Risk) -> bool:
    """Return True if background software recovers by itself, and neither misses a target nor harms anything else."""
    is_harmless = risk.stake.status is Status.UNTARGETED and not (risk.stake.is_permanent or risk.victims)
    return is_harmless and all(impact.is_pause and not impact.is_permanent for impact in risk.impacts)


def _rank_within_workload(impact: Impact) -> tuple[float, bool]:
    """Return a sort key that puts the longest outage first, and a cause before what depends on it."""
    return -round(min(max(impact.downtimes_s, default=0.0), 1e9)), impact.dependency is not None


def _is_implied_by_outage(risk: Risk) -> bool:
    """Return True if *risk* adds nothing to a permanent outage of its subject, as missing pods do not."""
    impact = risk.impacts[0]
    is_lesser = impact.missing_pods > 0 or impact.is_downtime or impact.effect is Effect.LOSES_MEMBER
    return is_lesser and not risk.stake.is_permanent
