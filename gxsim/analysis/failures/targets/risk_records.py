"""The risks of a result as data: what is harmed, and what is at stake. These get fixes, and reports word them.

``list_cause_risks`` has those of a sweep of failures, and ``event_risks`` those of one event.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from itertools import groupby
from typing import Protocol

from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.targets.applications import ALL_USERS, CONTROL_PLANE_APPLICATION, DNS_APPLICATION
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge, Judgement
from gxsim.analysis.failures.targets.root_causes import Consequence, RootCause, find_workload, focus_on_victim
from gxsim.analysis.failures.targets.stakes import Stake, weigh_cause
from gxsim.analysis.failures.targets.tiers import Tier
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Disruption

WHOLE_APPLICATIONS = (DNS_APPLICATION, CONTROL_PLANE_APPLICATION, ALL_USERS)  # their parts are no victims of each other


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class RiskRecord:
    """The *impacts* on *subject* that have one cause, worst first.

    Attributes
    ----------
    cause, origin
        The root cause as the subject suffers it, and as it begins. These differ if it begins in a storage system.
    trouble
        What needs a fix, where that is neither the origin nor the first impact.
    worst
        The judgement that decides its status.
    dependants
        The judgements on what else it takes down.
    keys, victims
        The names of the subject and its impacts, and those of the other workloads that it takes down.
    fallout
        Equal for risks that break the same things, apart from their names.
    """

    subject: ObjectRef
    stake: Stake
    impacts: tuple[Impact, ...] = field(repr=False)
    cause: RootCause | None = field(default=None, repr=False)
    origin: RootCause | None = field(default=None, repr=False)
    trouble: RootCause | Impact | None = field(default=None, repr=False)
    worst: Judgement | None = field(default=None, repr=False)
    dependants: tuple[Judgement, ...] = field(default=(), repr=False)
    keys: frozenset[str] = frozenset()
    victims: frozenset[str] = frozenset()
    fallout: Hashable = field(default=frozenset(), repr=False)

    @property
    def key(self) -> str:
        """The name by which ``Fix.subjects`` refers to it."""
        impact = self.impacts[0]
        origin = [self.origin.object.with_kind, self.origin.harm, self.origin.failure] if self.origin else []
        parts: list[Hashable] = [impact.object.with_kind, impact.effect.value, impact.is_preexisting, *origin]
        return ":".join(map(str, parts))


class AnyRisk(Protocol):
    """A ``RiskRecord``, or the risk that a report has made of it."""

    @property
    def subject(self) -> ObjectRef: ...

    @property
    def stake(self) -> Stake: ...

    @property
    def keys(self) -> frozenset[str]: ...

    @property
    def victims(self) -> frozenset[str]: ...

    @property
    def fallout(self) -> Hashable: ...


def has_like_victims(risk: AnyRisk, other: AnyRisk) -> bool:
    """Return True unless the two risks take down different things, which one block would mix up."""
    is_chain = bool(risk.keys & other.victims or other.keys & risk.victims)
    if risk.victims and other.victims:
        # Within a namespace, they are rather parts of one whole, such as a primary and its read replica.
        are_copies = risk.fallout == other.fallout and risk.subject.namespace != other.subject.namespace
        return is_chain or are_copies
    return is_chain or not (risk.victims or other.victims)


def identify_fallout(judge: Judge, dependants: Iterable[Judgement]) -> Hashable:
    """Return a value that is equal for *dependants* that run the same images and suffer the same."""
    worst: dict[ObjectRef, Consequence] = {}
    for judgement in dependants:
        ref = judgement.impact.object
        worst[ref] = max(Consequence.of(judgement), worst.get(ref, Consequence.DEGRADED))
    counts = Counter[Hashable]()
    for ref, consequence in worst.items():
        workloads = filter(None, map(judge.applications.find_workload, judge.applications.workloads(ref)))
        images = frozenset(container.image_name for item in workloads for container in item.template.containers)
        counts[ref.kind, images, judge.importance.of(ref).is_minor, consequence] += 1
    return frozenset(counts.items())


def build_record(judge: Judge, impacts: Sequence[Impact], stake: Stake, cause: RootCause | None = None) -> RiskRecord:
    """Return the risk to the workload behind the first of *impacts*. Pass *cause* through ``focus_on_victim`` first."""
    subject = find_workload(judge, impacts[0].object)
    keys = list_keys(judge, [subject, *(impact.object for impact in impacts)])
    application = judge.applications.of(subject)
    dependants = []
    for judgement in cause.dependants if cause else ():
        is_own_part = application in WHOLE_APPLICATIONS and judgement.application == application
        if is_route(judgement.impact) or not (is_own_part or str(judgement.impact.object) in keys):
            dependants.append(judgement)
    clients = [judgement.impact.object for judgement in dependants if not is_route(judgement.impact)]
    return RiskRecord(
        subject=subject,
        stake=stake,
        impacts=tuple(impacts),
        cause=cause,
        origin=cause,
        worst=cause.worst if cause else None,
        dependants=tuple(dependants),
        keys=keys,
        victims=list_keys(judge, clients),
        fallout=identify_fallout(judge, dependants),
    )


def list_keys(judge: Judge, refs: Iterable[ObjectRef]) -> frozenset[str]:
    """Return the names of *refs* and of the workloads behind them."""
    keys = set()
    for ref in refs:
        keys.add(str(ref))
        keys.update(workload.key for workload in judge.applications.workloads(ref))
    return frozenset(keys)


def find_repeats[Ranked: AnyRisk](ranked: Iterable[Ranked]) -> set[Ranked]:
    """Return the outages for which an earlier one has the same name and harm in another namespace."""
    namespaces: dict[Hashable, str] = {}
    repeats = set()
    for risk in ranked:
        subject, stake = risk.subject, risk.stake
        harm = stake.tier, stake.urgency, stake.is_permanent, stake.rating.importance_class
        first_namespace = namespaces.setdefault((subject.kind, subject.name, harm), subject.namespace)
        if first_namespace != subject.namespace and stake.tier in (Tier.MISSED, Tier.FAILURE):
            repeats.add(risk)
    return repeats


def defer_repeats[Ranked: AnyRisk](ranked: Sequence[Ranked]) -> list[Ranked]:
    """Move the repeats to the end of their tier. Tenants that cannot share a block would otherwise fill the screen."""
    repeats = find_repeats(ranked)
    tiers = groupby(ranked, key=lambda risk: risk.stake.tier)
    return [risk for _, risks in tiers for risk in sorted(risks, key=repeats.__contains__)]


def rank_records(risks: Iterable[RiskRecord]) -> list[RiskRecord]:
    """Sort *risks* by their stake. Ties keep their order."""
    return sorted(risks, key=lambda risk: risk.stake.rank)


def record_cause(assessment: Assessment, cause: RootCause) -> RiskRecord:
    """Return the risk that *cause* is among the failures of *assessment*."""
    judge = assessment.judge
    suffered = focus_on_victim(judge, cause)
    impacts = list(dict.fromkeys(judgement.impact for judgement in suffered.own))
    stake = replace(weigh_cause(judge, suffered), needs_zone_failure=not assessment.counts(cause.worst))
    return replace(build_record(judge, impacts, stake, suffered), origin=cause)


def list_cause_risks(assessment: Assessment, zones: Collection[str] = ()) -> list[RiskRecord]:
    """Return the open causes of *assessment*, and the outages that only the failure of one of *zones* causes."""
    causes = [cause for cause in assessment.open_causes if not is_screened_client(assessment, cause)]
    return [record_cause(assessment, cause) for cause in (*causes, *list_zone_causes(assessment, zones))]


def is_screened_client(assessment: Assessment, cause: RootCause) -> bool:
    """Return True if *cause* is only a client of other open causes. Without a simulation, it looks like a root."""
    if cause.lead.impact.reason or not cause.own or assessment.mechanisms.of_cause(cause).reasons:
        return False
    for judgement in cause.own:
        roots = assessment.open_causes_by_dependant.get(judgement.impact.object, [])
        if all(root is cause for root in roots):
            return False
    return True


def list_zone_causes(assessment: Assessment, zones: Collection[str]) -> list[RootCause]:
    """Return the outages and overloads that only the failure of one of *zones* causes, without a target."""
    known, causes = {cause.key for cause in assessment.open_causes}, []
    for cause in assessment.root_causes:
        if cause.failure is not Disruption.ZONE or cause.key in known or cause.failed[0] not in zones:
            continue
        impact = cause.lead.impact
        is_open = not (assessment.counts(cause.worst) or cause.worst.is_settled)
        if is_open and (impact.is_felt or impact.is_overload) and cause.own:
            causes += [cause] if assessment.mechanisms.of_cause(cause).reasons else []
    return causes
