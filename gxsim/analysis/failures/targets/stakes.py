"""Put problems in the one order that screens, pages and charts share. Start with ``Stake.rank``.

What needs no failure comes first, then missed targets, other errors, and outages; see ``Tier``. Within a tier, reach
counts only in three bands. Otherwise a switchover of seconds with one more caller would precede an outage of minutes.
Result tables keep their own order, which breaks ties here. ``rank_failures`` orders whole failures.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, is_election
from gxsim.analysis.failures.outage.user_harms import find_user_harms, has_modelled_outage
from gxsim.analysis.failures.targets.applications import Application
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.importance import Importance, ImportanceClass, Rating
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.failures.targets.root_causes import RootCause
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.analysis.failures.targets.tiers import Tier
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, DNS, GROUP, PATH, SERVICE

BRIEF_S = 60.0  # a shorter outage yields to longer ones, whatever its reach
WIDE_REACH = 3  # replicated callers
# Zones fail less often than nodes, so even the control plane then yields to the workloads that have callers.
ZONE_STANDING = ImportanceClass.RELIED_ON, -0.5
MAX_RANKED_S = 1e9  # stands for a permanent outage, which cannot be rounded


class Urgency(Enum):
    """The kind of a problem, as far as it decides the order."""

    BROKEN_NOW = auto()
    BLOCKS_DRAIN = auto()  # the one that was asked about
    IMMINENT = auto()  # a warning that ends in harm without any failure, such as a disk that fills up
    BLOCKS_ANY_DRAIN = auto()  # it would hold up the upgrade of the whole cluster, whoever owns it
    ERROR = auto()  # of check or diff
    DATA_LOSS = auto()
    OUTAGE = auto()  # also a possible or a partial one
    SHORTAGE = auto()  # the pods of a failed node would not fit elsewhere
    EPHEMERAL_DATA_LOSS = auto()  # of data that never had a PVC
    WARNING = auto()


@dataclass(frozen=True, slots=True)
class Stake:
    """A problem of some *urgency*, in a workload with some *rating*.

    Attributes
    ----------
    status
        How the problem compares with the recovery targets.
    is_down
        The workload is certainly and completely down.
    is_permanent
        The outage lasts until repair.
    user_harm
        ``UserHarm.rank`` of what it does to the users of a Model. That is measured, and so precedes the guessed reach.
    downtime_s
        How long the harm lasts; 0 if that is unknown.
    severe_harm
        The drain or change that was asked about does this harm by itself. That fails the gate, and so leads its tier,
        except outside production, where it comes last.
    is_security
        It concerns permissions or hardening, and not availability.
    needs_zone_failure
        Only a zone failure sets it off, which no target or question asks about.
    needs_later_failure
        The change that was asked about does no such harm until a node or zone fails afterwards.
    """

    rating: Rating
    urgency: Urgency
    status: Status = Status.UNTARGETED
    is_down: bool = False
    is_permanent: bool = False
    user_harm: tuple[float, ...] = ()
    downtime_s: float = 0.0
    severe_harm: SevereHarm | None = None
    is_security: bool = False
    needs_zone_failure: bool = False
    needs_later_failure: bool = False

    @property
    def tier(self) -> Tier:
        """The group in which the problem is shown."""
        is_production = self.rating.importance_class is not ImportanceClass.NOT_PRODUCTION
        if self.is_security:
            return Tier.SECURITY
        if self.urgency is Urgency.BLOCKS_DRAIN or (self.severe_harm and self.is_error):
            return Tier.NOW
        if is_production and self.urgency in (Urgency.BROKEN_NOW, Urgency.IMMINENT):
            return Tier.NOW
        if self.status >= Status.UNDECIDED:
            return Tier.MISSED
        if self.is_minor:
            return Tier.TOOL if is_production else Tier.NOT_PRODUCTION
        if self.is_error:
            return Tier.ERROR
        if self.needs_zone_failure and self.rating.importance_class is not ImportanceClass.FOUNDATION:
            return Tier.WARNING
        return Tier.WARNING if self.urgency is Urgency.WARNING else Tier.FAILURE

    @property
    def rank(self) -> tuple[Any, ...]:
        """A sort key that is smaller for what comes first."""
        callers = self.rating.callers
        standing = self.rating.importance_class, -float((callers > 0) + (callers >= WIDE_REACH))
        if self.needs_zone_failure:
            standing = max(standing, ZONE_STANDING)
        is_production = self.rating.importance_class is not ImportanceClass.NOT_PRODUCTION
        return (
            self.status <= Status.ACCEPTED,
            self.tier,
            bool(self.severe_harm) and not is_production,
            -(self.severe_harm or 0),
            -max(self.status, Status.ACCEPTED),
            not self.is_error,
            self.is_minor,
            self.urgency is not Urgency.DATA_LOSS,
            not self.user_harm,
            tuple(-value for value in self.user_harm),
            not self.rating.is_key,
            not self.is_down,
            0 < self.downtime_s < BRIEF_S,
            standing,
            not self.is_permanent,
            -callers,
            -round(min(self.downtime_s, MAX_RANKED_S) / 60),
            self.rating.rank,
        )

    @property
    def is_minor(self) -> bool:
        """True if the problem concerns a tool or is not in production, and fails neither a target nor a gate."""
        if self.severe_harm:
            return False
        if self.status >= Status.UNDECIDED or self.urgency in (Urgency.BLOCKS_DRAIN, Urgency.BLOCKS_ANY_DRAIN):
            return False
        return self.rating.is_minor

    @property
    def is_error(self) -> bool:
        return self.urgency in (Urgency.BROKEN_NOW, Urgency.BLOCKS_DRAIN, Urgency.BLOCKS_ANY_DRAIN, Urgency.ERROR)

    @property
    def loses_data(self) -> bool:
        is_erased = self.severe_harm is SevereHarm.LOST_DATA
        return is_erased or self.urgency in (Urgency.DATA_LOSS, Urgency.EPHEMERAL_DATA_LOSS)


def weigh_cause(judge: Judge, cause: RootCause) -> Stake:
    """Return what is at stake in *cause*, with all that it takes down."""
    # An object appears once for each failure, and its worst judgement first.
    impacts = {judgement.impact.object: judgement.impact for judgement in reversed(cause.judgements)}
    impact = cause.lead.impact
    return Stake(
        cause.rating,
        _classify_urgency(impact),
        cause.status,
        is_down=impact.is_felt,
        is_permanent=impact.is_felt and cause.lead.downtime_s == math.inf,
        user_harm=_measure_user_harm(judge, impacts.values()),
        downtime_s=cause.lead.downtime_s or 0.0,
    )


def weigh_impact(judge: Judge, impact: Impact, status: Status, consequences: Iterable[Impact] = ()) -> Stake:
    """Return what is at stake in *impact*, which has *status* and brings about *consequences*."""
    return Stake(
        judge.importance.of(impact.object),
        _classify_urgency(impact),
        status,
        is_down=impact.is_felt,
        is_permanent=impact.is_felt and impact.is_permanent,
        user_harm=_measure_user_harm(judge, dict.fromkeys([impact, *consequences])),
        downtime_s=impact.downtime_s or 0.0,
    )


def rank_causes(judge: Judge, causes: Iterable[RootCause]) -> list[RootCause]:
    """Sort *causes* as screens show them."""
    return sorted(causes, key=lambda cause: weigh_cause(judge, cause).rank)


def rank_applications(assessment: Assessment) -> list[Application]:
    """Sort the applications of *assessment* as pages and charts show them. Those that suffer nothing come last."""
    judge = assessment.judge
    ranks: dict[Application, list[tuple[bool, tuple[Any, ...]]]] = {}
    for cause in assessment.open_causes:
        ranks.setdefault(cause.application, []).append((False, weigh_cause(judge, cause).rank))
    for application, outcomes in assessment.outcomes.items():
        worst = next(iter(outcomes.values())).worst
        stake = weigh_impact(judge, worst.impact, worst.status)
        ranks.setdefault(application, []).append((not assessment.counts(worst), stake.rank))
    # The table has put what is undecided or rests on luck in its place, although that has no outcome.
    harmed = (application for application in assessment.applications if application in ranks)
    ranked = iter(sorted(harmed, key=lambda application: min(ranks[application])))
    return [next(ranked) if application in ranks else application for application in assessment.applications]


def rank_failures(importance: Importance, damages: Iterable[Damage]) -> list[Damage]:
    """Sort *damages* worst first, keeping the order of equal ones."""
    return sorted(damages, key=lambda damage: weigh_failure(importance, damage.impacts), reverse=True)


def weigh_failure(importance: Importance, impacts: Sequence[Impact]) -> tuple[float, ...]:
    """Return a key that compares failures by their *impacts*. Larger is worse.

    The control plane, user requests, production quorums and DNS come first. Then outages of key workloads count before
    ordinary ones, and those before tools and what is not production. Downtime and lesser effects break ties.
    """
    key: list[Impact] = []
    ordinary: list[Impact] = []
    minor: list[Impact] = []
    for impact in impacts:
        if not impact.is_felt or is_election(impact):
            continue
        rating = importance.of(impact.object)
        if rating.is_key:
            key.append(impact)
        elif rating.is_minor:
            minor.append(impact)
        else:
            ordinary.append(impact)
    kinds = {impact.object.kind for impact in (*key, *ordinary)}
    weight: list[float] = [kind in kinds for kind in (CONTROL_PLANE.kind, PATH, GROUP, DNS.kind)]
    for outages in (key, ordinary, minor):
        weight += _count_outages(outages)
    counted = [impact for impact in impacts if not (impact.is_background or impact.is_preexisting)]
    weight.append(round(sum(impact.observed_s for impact in counted if impact.is_down)))
    overloads = [impact for impact in counted if impact.is_overload]
    weight += sum(impact.is_permanent for impact in overloads), len(overloads)
    weight.append(sum(impact.effect is Effect.AT_RISK for impact in counted))
    weight.append(sum(impact.missing_pods for impact in counted))
    weight.append(sum(impact.is_background and not impact.is_preexisting for impact in impacts))
    return tuple(weight)


def _count_outages(outages: Sequence[Impact]) -> tuple[int, ...]:
    """Count *outages* of one importance, beginning with the kind that matters most."""
    services = [impact for impact in outages if impact.object.kind == SERVICE]
    return (
        sum(impact.is_permanent for impact in services),
        sum(impact.is_entry_point for impact in outages),
        len(services),
        sum(impact.is_permanent for impact in outages),
        len(outages),
    )


def _classify_urgency(impact: Impact) -> Urgency:
    if impact.is_preexisting:
        return Urgency.BROKEN_NOW if impact.is_certain else Urgency.WARNING
    if impact.verdict is Verdict.BLOCKED or impact.effect is Effect.DELETED_BY_FORCE:
        return Urgency.BLOCKS_DRAIN
    if impact.loses_files:
        had_volume = impact.recovery is not None or impact.verdict is Verdict.DATA_LOSS
        return Urgency.DATA_LOSS if had_volume else Urgency.EPHEMERAL_DATA_LOSS
    is_unnoticed = impact.verdict in (Verdict.OK, Verdict.WARNING) or impact.effect is Effect.STARTS_UNPROBED
    return Urgency.OUTAGE if impact.is_downtime and not is_unnoticed else Urgency.WARNING


def _measure_user_harm(judge: Judge, impacts: Iterable[Impact]) -> tuple[float, ...]:
    if not judge.importance.has_modelled_users:
        return ()
    harms = find_user_harms(impacts, judge.classifier.model)
    return harms[0].rank if has_modelled_outage(harms) else ()
