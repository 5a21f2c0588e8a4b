"""The impact of a failure, a drain or a scenario on one object, and the resulting verdict and order."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import IntEnum
from typing import Annotated, Any

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, Meaning, MissingPods, Pauses, Payload, PodObstacle, StoreLoss
from gxsim.analysis.failures.outage.races import OrderShare
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema, TypedCell
from gxsim.model.k8s.names import split_key
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, DNS, ENTRY, GROUP, PATH, SERVICE, Vertex
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.root_cause import CausalStep
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text, list_reasons
from gxsim.simulation.storage.surviving_copies import Recovery

HOST = "Host"  # a host name of a route, in the route's namespace
WORKLOAD = "Workload"  # a workload known only by name; ``find_impacts`` fills in its kind
MAX_ELECTION_S = 60.0  # assumed: a shorter loss of quorum is a leader election
# Among the impacts of one class, these kinds come first and in this order.
LEADING_KINDS = (CONTROL_PLANE.kind, PATH, ENTRY, HOST, GROUP, DNS.kind, CHANNEL)


class ImpactClass(TypedCell, IntEnum):
    """Who notices that an object is down. Larger is more important."""

    BACKGROUND = 0  # known controllers and exporters that recover by themselves while nothing waits for them
    ORDINARY = 1  # everything else, including all unknown workloads
    CRITICAL = 2  # entry points, what they need, DNS, quorums and the control plane

    def __str__(self) -> str:
        return self.name.lower()


_POSITIONS = {effect: position for position, effect in enumerate(Effect)}
_NEVER_SOFTENED = (Verdict.BLOCKED, Verdict.DATA_LOSS)


@dataclass(frozen=True, slots=True)
class Impact:
    """One effect on one object.

    Attributes
    ----------
    object, effect
        What is affected, and how.
    reason
        Why. It is plain text only where Kubernetes or the Model supplies the message.
    downtime_s
        How long the effect lasts: inf if it is permanent, None if that is unknown or does not apply.
    downtime_range_s
        The shortest and the longest downtime over several runs or pod timings; empty if there was only one.
    targeted_s
        The downtime that a target judges in a drain, whose range also covers the slowest conceivable pod timings.
    dependency
        The Service, quorum or storage whose outage causes this impact, if any.
    origin
        The object in which the impact begins, if that is neither ``dependency`` nor ``object``. See ``root_object``.
    own_outage
        The part of ``outage`` in which the object, or the backend of a host, lacks its own pods. It is set only if
        ``origin`` keeps the object down for longer.
    is_preexisting
        The object is in this state without the failure, so the impact does not count towards the verdict.
    is_incident
        A pre-existing outage that counts all the same, because nodes are NotReady or the input's changes cause it.
    severity
        Replaces the usual verdict of ``effect`` where the circumstances make it milder or worse.
    is_inferred
        The impact rests on a guess, such as an inferred dependency.
    estimate_margin_s
        How far off the downtime may be, if it is that of similar pods in the run of another failure. Otherwise 0.
    payload
        Further values, such as a number of pods, in a named tuple whose type depends on ``effect``.
    obstacle
        The evicted or blocking pod, if the impact is a row of a drain's table ``obstacles``.
    extra_details
        Values that gxsim itself does not read, such as the table row behind the impact.
    details
        The values of ``payload``, ``obstacle`` and ``extra_details`` by name.
    outage, root_cause
        The simulated downtime, and the last step of its causal chain.
    stalls_s
        The start and end of each period in which a channel that is not down may commit nothing.
    extensions
        The overload and the possible downtime that add to this outage. Each lasts only the time that it adds.
    impact_class, is_entry_point
        Set by ``find_impacts``. An entry point is a host, a route without one, or a LoadBalancer Service.
    order_share
        How often the impact occurs, if that depends on the order in which pods are scheduled.
    """

    object: ObjectRef
    effect: Effect
    reason: Reason | str = ""
    payload: Payload | None = field(default=None, hash=False)
    downtime_s: float | None = field(default=None, kw_only=True)
    downtime_range_s: tuple[float, ...] = field(default=(), kw_only=True)
    targeted_s: float | None = field(default=None, kw_only=True)
    dependency: ObjectRef | None = field(default=None, kw_only=True)
    origin: ObjectRef | None = field(default=None, kw_only=True, compare=False)
    own_outage: Outage | None = field(default=None, kw_only=True, repr=False, compare=False)
    is_preexisting: bool = field(default=False, kw_only=True)
    is_incident: bool = field(default=False, kw_only=True)
    severity: Verdict | None = field(default=None, kw_only=True)
    is_inferred: bool = field(default=False, kw_only=True)
    estimate_margin_s: float = field(default=0.0, kw_only=True)
    obstacle: PodObstacle | None = field(default=None, kw_only=True, hash=False)
    extra_details: Mapping[str, Any] | None = field(default=None, kw_only=True, repr=False, compare=False)
    outage: Outage | None = field(default=None, kw_only=True, repr=False, compare=False)
    root_cause: CausalStep | None = field(default=None, kw_only=True, repr=False, compare=False)
    stalls_s: tuple[tuple[float, float], ...] = field(default=(), kw_only=True, repr=False, compare=False)
    extensions: tuple[Impact, ...] = field(default=(), kw_only=True, repr=False, compare=False)
    impact_class: ImpactClass = field(default=ImpactClass.ORDINARY, kw_only=True)
    is_entry_point: bool = field(default=False, kw_only=True)
    order_share: OrderShare | None = field(default=None, kw_only=True)

    def payload_as[PayloadType](self, payload_type: type[PayloadType]) -> PayloadType:
        """Return the payload, which must be of *payload_type*."""
        assert isinstance(self.payload, payload_type), f"{self.effect} has no {payload_type.__name__}"
        return self.payload

    @property
    def details(self) -> Mapping[str, Any]:
        if self.extra_details is not None and self.payload is None and self.obstacle is None:
            return self.extra_details
        details: dict[str, Any] = {"is_certain": not self.is_inferred}
        for values in (self.payload, self.obstacle):
            if values is not None:
                details |= values._asdict()
        details.update(self.extra_details or {})
        return details

    @property
    def root_object(self) -> ObjectRef:
        """The object in which the impact begins, such as the database behind the backend of a host."""
        if self.effect is Effect.LOSES_MEMBER:  # its dependency is the group that carries on
            return self.object
        return self.origin or self.dependency or self.object

    @property
    def own_part(self) -> Impact | None:
        """The outage as it would be without the dependency that prolongs it; None if there is no such dependency."""
        if self.own_outage is None:
            return None
        return replace(
            self,
            reason=_without_startup_wait(self.reason),
            dependency=self.dependency if is_route(self) else None,  # a route has no pods, but needs its proxy
            origin=None,
            own_outage=None,
            outage=self.own_outage,
            downtime_s=self.own_outage.downtime_s,
            downtime_range_s=(),
            targeted_s=None,
            extensions=(),
        )

    @property
    def recovery(self) -> Recovery | None:
        """The loss and recovery of a store whose disk is lost; None for any other impact."""
        return self.payload.recovery if isinstance(self.payload, StoreLoss) else None

    @property
    def missing_pods(self) -> int:
        """The number of pods that the object lacks."""
        return self.payload.pods if isinstance(self.payload, MissingPods) else 0

    @property
    def counts_as(self) -> Meaning:
        """The meaning of the impact for recovery targets."""
        meaning = self.effect.kind.counts_as
        if meaning is Meaning.DEGRADATION and self.verdict is Verdict.OK:
            return Meaning.NONE
        if self.effect is Effect.IN_OTHER_RUNS and self.downtime_s is not None:
            return Meaning.DOWNTIME
        return meaning

    @property
    def is_downtime(self) -> bool:
        """True if the duration of the impact counts against a recovery target."""
        return self.counts_as in (Meaning.DOWNTIME, Meaning.POSSIBLE_DOWNTIME, Meaning.DEGRADATION)

    @property
    def is_certain(self) -> bool:
        """False if the impact rests on a guess."""
        is_possible = self.counts_as is Meaning.POSSIBLE_DOWNTIME or self.severity is Verdict.UNKNOWN
        return not (is_possible or self.is_inferred)

    @property
    def loses_files(self) -> bool:
        """True if the object loses data or files, which may be disposable."""
        return self.counts_as in (Meaning.LOST_DATA, Meaning.LOST_FILES)

    @property
    def is_undecided_failover(self) -> bool:
        """True if the input leaves open whether the datastore fails over at all."""
        return isinstance(self.payload, Pauses) and self.payload.question is not None

    @property
    def awaits_unsealing(self) -> bool:
        """True if the impact lasts because a pod has restarted sealed."""
        return any(reason.code is ReasonCode.SEALED for reason in list_reasons(self.reason))

    @property
    def is_harm(self) -> bool:
        """True unless the impact changes nothing for the worse, like a drain that finishes."""
        return self.verdict is not Verdict.OK or self.is_downtime or self.missing_pods > 0

    @property
    def is_side_effect(self) -> bool:
        """True for detected harm and lasting errors, but not for outages, missing pods, or what a dependency causes."""
        kind = self.effect.kind
        if self.effect is Effect.CONNECTIONS_FAIL:
            return self.verdict.is_error and self.root_object == self.object
        if not kind.detector or kind.needs_failure:
            return False
        return self.is_harm and not (self.dependency or self.is_background)

    @property
    def name(self) -> str:
        """The name used in result tables, such as ``shop/cart``."""
        return str(self.object)

    @property
    def vertex(self) -> Vertex:
        """The object as the dependency graph names it."""
        return Vertex(self.object.kind, self.object.namespace, self.object.name)

    @property
    def is_estimated(self) -> bool:
        """True if the downtime comes from the run of another failure."""
        return self.estimate_margin_s > 0

    @property
    def is_down(self) -> bool:
        """True if the failure certainly takes the object down, whatever its class."""
        return self.effect is Effect.DOWN and not self.is_preexisting

    @property
    def is_overload(self) -> bool:
        """True if the object is overloaded for long enough to count."""
        return self.effect is Effect.OVERLOADED and self.verdict is not Verdict.OK

    @property
    def is_permanent(self) -> bool:
        return self.downtime_s == math.inf

    @property
    def observed_s(self) -> float:
        """The simulated downtime until the end of the run; 0 if there is none."""
        return self.outage.observed_s if self.outage else 0.0

    @property
    def is_felt(self) -> bool:
        """True if the failure takes the object down and somebody notices."""
        return self.is_down and not self.is_background

    @property
    def is_background(self) -> bool:
        """True if the impact is on background software, and of a kind that nobody else notices."""
        return self.impact_class is ImpactClass.BACKGROUND and self._harm not in (Verdict.OK, *_NEVER_SOFTENED)

    @property
    def is_pause(self) -> bool:
        """True if background software is down or may be. Reports fold these into one line."""
        is_outage = self.effect in (Effect.DOWN, Effect.MAY_GO_DOWN, Effect.AT_RISK)
        return is_outage and self.is_background and not self.is_preexisting

    @property
    def downtimes_s(self) -> tuple[float, ...]:
        """The range of the downtime, or else its only value. Empty if it is unknown."""
        return self.downtime_range_s or (() if self.downtime_s is None else (self.downtime_s,))

    @property
    def verdict(self) -> Verdict:
        """The verdict for this impact alone."""
        if self.is_preexisting and not self.is_incident:
            return Verdict.OK
        return Verdict.WARNING if self.is_background else self._harm

    @property
    def _harm(self) -> Verdict:
        """The verdict regardless of class and cause."""
        verdict = self.effect.kind.verdict if self.severity is None else self.severity
        return Verdict.PERMANENT_OUTAGE if verdict is Verdict.OUTAGE and self.is_permanent else verdict


def _without_startup_wait(reason: Reason | str) -> Reason | str:
    """Return only where the pods ran, if *reason* goes on to say that their replacements wait for a dependency."""
    if not (isinstance(reason, Reason) and reason.code is ReasonCode.BECAUSE):
        return reason
    other = reason.details["other"]
    is_waiting = isinstance(other, Reason) and other.code is ReasonCode.STARTUP_DEPENDENCY_DOWN
    return reason.details["reason"] if is_waiting else reason


def object_ref(key: str, kind: str = WORKLOAD) -> ObjectRef:
    """Return the reference to the object of a *kind* that result tables call *key*, such as ``shop/cart``."""
    return ObjectRef(kind, *split_key(key))


def worst_verdict(impacts: Iterable[Impact]) -> Verdict:
    """Return the verdict that follows from *impacts*."""
    return max((impact.verdict for impact in impacts), default=Verdict.OK)


def sort_impacts(impacts: Iterable[Impact]) -> tuple[Impact, ...]:
    """Sort worst first: data loss, blockers, outages by class, lesser effects, and what was already so."""
    distinct = list(dict.fromkeys(impacts))
    dependents = Counter(impact.dependency for impact in distinct if impact.is_down)

    def rank(impact: Impact) -> tuple[Any, ...]:
        verdict, downtime_s = impact.verdict, min(impact.downtime_s or 0.0, 1e9)
        return (
            impact.is_preexisting,
            verdict is not Verdict.DATA_LOSS,
            verdict is not Verdict.BLOCKED,
            -min(verdict, Verdict.OUTAGE),
            impact.is_background,
            _POSITIONS[impact.effect],
            [-part for part in impact.recovery.severity] if impact.recovery else [],
            -impact.impact_class,
            _kind_position(impact),
            not impact.is_permanent,
            -dependents[impact.object],
            impact.dependency is not None,
            impact.object.kind != SERVICE,
            -round(downtime_s / 60),
            impact.name,
        )

    return tuple(sorted(distinct, key=rank))


def _kind_position(impact: Impact) -> int:
    """Return the position in ``LEADING_KINDS``, where a route without a host name counts as a host."""
    kind = HOST if is_route(impact) else impact.object.kind
    return LEADING_KINDS.index(kind) if kind in LEADING_KINDS else len(LEADING_KINDS)


def is_route(impact: Impact) -> bool:
    """Return True if *impact* is on a host, or on a route that has no host name."""
    return impact.is_entry_point and impact.object.kind != SERVICE


def is_behind_proxy(impact: Impact) -> bool:
    """Return True if *impact* is on a host whose proxy is down."""
    return isinstance(impact.reason, Reason) and impact.reason.code is ReasonCode.PROXY_DOWN


def is_election(impact: Impact) -> bool:
    """Return True if *impact* is a loss of quorum that is no longer than a leader election."""
    is_quorum = impact.object.kind in (GROUP, CONTROL_PLANE.kind)
    return is_quorum and impact.downtime_s is not None and impact.downtime_s <= MAX_ELECTION_S


class ImpactSummaryRow(Row, frozen=True):
    """What happens to each affected object, worst first. The verdict of the answer follows from these rows."""

    object: Annotated[ObjectRef, "Namespace and name of the object. A host has the namespace of its route"]
    kind: Annotated[str, "Kind of the object, such as Host, Service, Deployment, ConsensusGroup or ControlPlane"]
    impact_class: Annotated[ImpactClass, "critical, ordinary or background"]
    entry_point: Annotated[bool, "Whether it is a host, a route or a LoadBalancer Service"]
    effect: Annotated[str, "What happens to it, such as down, at_risk, pods_missing or data_lost"]
    verdict: Annotated[str, "The verdict that this row alone gives"]
    downtime_s: Annotated[
        float | None, "How long the effect lasts; inf if permanent; empty if unknown or not applicable"
    ]
    permanent: Annotated[bool, "Whether it lasts until someone intervenes"]
    reason: Annotated[str, "Code of the reason, such as only_pod_affected; empty if it has none"]
    message: Annotated[str, "The reason in words"]
    depends_on: Annotated[ObjectRef | str, "The Service, quorum or storage whose outage causes it, if any"]
    preexisting: Annotated[bool, "Whether it is so without the failure"]


IMPACTS = TableSchema.of(
    ImpactSummaryRow, "impacts", given_by=("gxsim lose", "gxsim drain", "gxsim drain --all", "gxsim run")
)


def impact_row(impact: Impact) -> ImpactSummaryRow:
    """Return the row of the table ``impacts``."""
    return ImpactSummaryRow(
        object=impact.object,
        kind=impact.object.kind,
        impact_class=impact.impact_class,
        entry_point=impact.is_entry_point,
        effect=impact.effect.value,
        verdict=str(impact.verdict),
        downtime_s=impact.downtime_s,
        permanent=impact.is_permanent,
        reason=impact.reason.code.name.lower() if isinstance(impact.reason, Reason) else "",
        message=brief_text(impact.reason),
        depends_on=impact.dependency or "",
        preexisting=impact.is_preexisting,
    )


def impacts_table(impacts: Iterable[Impact]) -> Table[ImpactSummaryRow]:
    """Build the table ``impacts``."""
    return IMPACTS.build(map(impact_row, impacts))
