"""Group the judged impacts of failures under their root causes, and rank those. Start with ``find_root_causes``."""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, StrEnum
from typing import Annotated, NamedTuple

from msgspec import structs

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, FailedConnections, Meaning
from gxsim.analysis.failures.outage.impact import Impact, is_election, is_route
from gxsim.analysis.failures.targets.applications import CONTROL_PLANE_APPLICATION, Application, ApplicationKind
from gxsim.analysis.failures.targets.importance import ORDINARY, ImportanceNumber, ImportanceReason, Rating
from gxsim.analysis.failures.targets.judge import Judge, Judgement, Status
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    CONTROL_PLANE,
    ENTRY,
    GROUP,
    PATH,
    PROVIDER_NAMES,
    SERVICE,
    Vertex,
)
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text

Estimated = Annotated[bool, "Whether the downtime is that of similar pods in the run of another failure"]


class RootCauseRow(Row, frozen=True):
    """One row per root cause and kind of failure, with what it takes down. Open causes come first, ranked by lost
    data and by who notices.
    """

    object: Annotated[ObjectRef, "The workload, quorum or other object in which the harm begins"]
    kind: Annotated[str, "Kind of that object, such as StatefulSet or ConsensusGroup"]
    application: Annotated[str, "The application that it belongs to, as a suite names it"]
    harm: Annotated[str, "data_loss, outage, overload, down_now or other"]
    failure: Annotated[str, "node, zone or drain; empty for any other event"]
    failed: Annotated[tuple, "The nodes or zones whose failure sets it off, worst first; empty for a drain"]
    downtime_s: Annotated[float | None, "How long the object is affected; inf if that is permanent; empty if unknown"]
    permanent: Annotated[bool, "Whether it lasts until repair"]
    certain: Annotated[bool, "False if it rests on an inferred dependency or setting"]
    status: Annotated[Status, "The worst status of the object and of what it takes down"]
    target_s: Annotated[float | None, "The limit that decides the status; may be empty"]
    cause: Annotated[str, "Why the object is affected for that long"]
    remedy: Annotated[str, "What ends it, where the cause alone decides that; otherwise empty"]
    takes_down: Annotated[tuple, "The other applications that it takes down, as a suite names them"]
    may_take_down: Annotated[tuple, "Further applications that may depend on it"]
    degrades: Annotated[tuple, "Further applications that are slow or lack an optional dependency because of it"]
    hosts: Annotated[tuple, "The hosts and routes that it affects"]
    users: Annotated[tuple, "The populations whose requests fail; all stands for the request paths"]
    estimated: Estimated
    importance: ImportanceNumber
    importance_reason: ImportanceReason


ROOT_CAUSES = TableSchema.of(
    RootCauseRow,
    "root_causes",
    given_by=(
        "gxsim survive",
        "gxsim lose",
        "gxsim drain",
        "gxsim drain --all",
        "gxsim run",
        "gxsim check",
        "gxsim whatif",
    ),
)


class Harm(StrEnum):
    """The kind of harm that begins in an object. One object can be the root cause of several kinds."""

    DATA_LOSS = "data_loss"
    OUTAGE = "outage"
    OVERLOAD = "overload"
    DOWN_NOW = "down_now"  # without any failure
    OTHER = "other"


class Consequence(IntEnum):
    """The effect of a root cause on another object. Larger is worse."""

    DEGRADED = 0
    MAY_BE_DOWN = 1
    DOWN = 2

    @classmethod
    def of(cls, judgement: Judgement) -> Consequence:
        impact = judgement.impact
        if not impact.is_downtime or impact.counts_as is Meaning.DEGRADATION:
            return cls.DEGRADED
        return cls.DOWN if impact.is_certain else cls.MAY_BE_DOWN


class JudgedFailure(NamedTuple):
    """The *judgements* on the failure *name*. If it *is_incomplete*, it may have further impacts."""

    name: str
    kind: Disruption | None
    judgements: tuple[Judgement, ...]
    is_incomplete: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class RootCause:
    """The harm that begins in one object in one kind of failure, and all that follows from it.

    Attributes
    ----------
    object, application
        The workload, quorum or other object in which the harm begins, and the application that it belongs to.
    harm, failure
        The kind of harm, and the kind of failure that sets it off.
    failed
        The nodes or zones whose failure sets it off, worst first. Empty for a drain, and without any failure.
    own
        The judgements on the object and its Services, worst first. Empty if only others suffer, or if the object is
        outside the namespace.
    dependants
        The judgements on the clients, hosts and users that it takes down or may take down, worst first. An object
        appears once for each failure. One that has several causes appears under each of them.
    rating
        How much the object matters.
    """

    object: ObjectRef
    application: Application
    harm: Harm
    failure: Disruption | None
    failed: tuple[str, ...]
    own: tuple[Judgement, ...]
    dependants: tuple[Judgement, ...]
    rating: Rating = ORDINARY

    @property
    def key(self) -> tuple[ObjectRef, Harm]:
        """The identity of the cause across kinds of failure."""
        return self.object, self.harm

    @property
    def judgements(self) -> tuple[Judgement, ...]:
        return *self.own, *self.dependants

    @property
    def lead(self) -> Judgement:
        """The judgement whose downtime and reason stand for the cause."""
        return self.judgements[0]

    @property
    def worst(self) -> Judgement:
        """The judgement that decides the status, which may be that of a client with a tighter target."""
        return max(self.judgements, key=lambda judgement: judgement.status)

    @property
    def status(self) -> Status:
        return self.worst.status

    @property
    def loses_data(self) -> bool:
        return any(judgement.loses_data for judgement in self.own)

    @property
    def is_pause(self) -> bool:
        """True if it is no worse than a pause of background software."""
        return all(item.impact.is_background and not (item.fails or item.loses_data) for item in self.judgements)

    @property
    def remedy(self) -> str:
        """The action that ends the harm, if the reason alone decides it."""
        impact = self.lead.impact
        if self.own and impact.obstacle:
            return str(impact.obstacle.remedy)
        if not (self.own and isinstance(impact.reason, Reason)):
            return ""
        reasons = impact.reason.details["reasons"] if impact.reason.code is ReasonCode.SEVERAL else [impact.reason]
        return next((reason.remedy for reason in reasons if reason.remedy), "")

    @property
    def applications(self) -> list[Application]:
        """The other applications that it affects, apart from users. Those that are down come first."""
        clients = (item for item in self.dependants if not is_route(item.impact))
        ordered = sorted(clients, key=Consequence.of, reverse=True)
        affected = dict.fromkeys(item.application for item in ordered)
        return [other for other in affected if other != self.application and other.kind is not ApplicationKind.USERS]

    @property
    def hosts(self) -> list[ObjectRef]:
        """The hosts, and the routes without one, that it affects."""
        return [*dict.fromkeys(item.impact.object for item in self.judgements if is_route(item.impact))]

    @property
    def users(self) -> list[Application]:
        """The populations whose requests it affects."""
        affected = dict.fromkeys(item.application for item in self.judgements)
        return [application for application in affected if application.kind is ApplicationKind.USERS]

    def consequence_for(self, affected: Application | ObjectRef) -> Consequence:
        """Return the worst effect on one of ``applications``, ``users`` or ``hosts``."""
        if isinstance(affected, ObjectRef):
            return max(Consequence.of(item) for item in self.judgements if item.impact.object == affected)
        clients = (item for item in self.judgements if not is_route(item.impact))
        return max(Consequence.of(item) for item in clients if item.application == affected)


def find_root_causes(
    judge: Judge, failures: Iterable[JudgedFailure], is_listed: Callable[[Judgement], bool]
) -> list[RootCause]:
    """Group those judgements of *failures* for which *is_listed* holds under their root causes, worst first."""
    tracer = _Tracer(judge)
    groups = defaultdict[tuple[ObjectRef, Harm, Disruption | None], list[tuple[Judgement, str]]](list)
    for failure in failures:
        parts = [part for judgement in failure.judgements for part in judgement.parts or (judgement,)]
        listed = list(filter(is_listed, parts))
        for judgement in (*listed, *tracer.find_further_causes(listed)):
            subject = tracer.find_subject(tracer.find_root(judgement, listed))
            harm = Harm.DATA_LOSS if judgement.loses_data else classify_harm(judgement.impact)
            groups[subject, harm, judgement.failure].append((judgement, failure.name))

    causes = []
    for (subject, harm, kind), group in groups.items():
        group.sort(key=lambda pair: rank_judgement(pair[0]), reverse=True)
        own = [pair for pair in group if tracer.find_subject(pair[0].impact.object) == subject]
        dependants = [pair for pair in group if tracer.find_subject(pair[0].impact.object) != subject]
        failed = dict.fromkeys(name for _, name in (*own, *dependants) if name and kind is not Disruption.DRAIN)
        cause = RootCause(
            object=subject,
            application=judge.applications.of(subject),
            harm=harm,
            failure=kind,
            failed=tuple(failed),
            own=tuple(judgement for judgement, _ in own),
            dependants=tuple(judgement for judgement, _ in dependants),
            rating=judge.importance.of(subject),
        )
        causes.append(cause)
    causes.sort(key=lambda cause: (cause.object.namespace, cause.object.name))
    return sorted(causes, key=_rank_cause, reverse=True)


def find_workload(judge: Judge, ref: ObjectRef) -> ObjectRef:
    """Return the only workload behind *ref*, which stands for all of its Services, or else *ref*."""
    workloads = judge.applications.workloads(ref)
    return ObjectRef(*workloads[0]) if len(workloads) == 1 else ref


def focus_on_victim(judge: Judge, cause: RootCause) -> RootCause:
    """Return *cause* as the problem of the most important workload that suffers, if it begins in a storage system.

    Nobody knows a pool or a storage daemon by its name. The same holds for any cause that shows only in others.
    """
    victims = [item for item in cause.dependants if _needs_storage(item)]
    # The clients of a database lack its storage too, but the fix belongs to the database.
    victims = [item for item in victims if not _needs_any(judge, item, victims)] or victims
    if cause.own and not victims:
        return cause
    victims = victims or [item for item in cause.dependants if not is_route(item.impact)][:1] or [cause.lead]
    victim = min(victims, key=lambda item: judge.importance.of(item.impact.object).rank)
    subject = find_workload(judge, victim.impact.object)
    own = [item for item in cause.dependants if find_workload(judge, item.impact.object) == subject]
    return replace(
        cause,
        object=subject,
        application=victim.application,
        own=tuple(own),
        dependants=tuple(item for item in cause.dependants if find_workload(judge, item.impact.object) != subject),
        rating=judge.importance.of(subject),
    )


def _needs_storage(judgement: Judgement) -> bool:
    dependency = judgement.impact.dependency
    return dependency is not None and dependency.kind in PROVIDER_NAMES and not is_route(judgement.impact)


def _needs_any(judge: Judge, judgement: Judgement, others: Sequence[Judgement]) -> bool:
    """Return True if the workload behind *judgement* depends on another workload, which one of *others* is about."""
    subject = find_workload(judge, judgement.impact.object)
    needed = set(judge.classifier.graph.serving_closure(judgement.impact.vertex))
    return any(item.impact.vertex in needed and find_workload(judge, item.impact.object) != subject for item in others)


def root_causes_table(
    causes: Iterable[RootCause], find_remedy: Callable[[RootCause], str] | None = None
) -> Table[RootCauseRow]:
    """Build the table ``root_causes``. *find_remedy* is asked for the causes whose reason implies none."""
    rows = []
    for cause in causes:
        row = _build_row(cause)
        if find_remedy and not row.remedy:
            row = structs.replace(row, remedy=find_remedy(cause))
        rows.append(row)
    return ROOT_CAUSES.build(rows)


def rank_duration(judgement: Judgement) -> float:
    """Return the downtime in whole seconds. An unknown one ranks below all others."""
    return 0.5 if judgement.downtime_s is None else math.ceil(round(min(judgement.downtime_s, 1e9), 6))


def rank_judgement(judgement: Judgement) -> tuple[float, ...]:
    """Return a key that is larger for a worse judgement. Among equal ones, a cause comes before its consequences."""
    impact = judgement.impact
    return (
        judgement.status,
        judgement.loses_data,
        not impact.is_background,
        impact.is_certain,
        rank_duration(judgement),
        impact.dependency is None,
        not is_route(impact),
        impact.object.kind == GROUP,
        impact.is_entry_point,
        impact.payload.series.peak if isinstance(impact.payload, FailedConnections) else 1.0,
    )


def describe_reason(impact: Impact) -> str:
    """Return the text of a column ``cause``. An outage that a dependency prolongs is put down to that dependency."""
    if impact.own_outage and not is_route(impact):
        return f"it depends on {impact.root_object.with_kind}"
    return brief_text(impact.reason) or impact.effect.replace("_", " ")


class _Tracer:
    """Traces the impacts on the cluster of *judge* to the objects in which they begin."""

    def __init__(self, judge: Judge):
        self._judge, self._classifier = judge, judge.classifier
        self._subjects: dict[ObjectRef, ObjectRef] = {}
        self._reach: dict[Vertex, dict[Vertex, int]] = {}

    def find_subject(self, ref: ObjectRef) -> ObjectRef:
        if ref not in self._subjects:
            self._subjects[ref] = find_workload(self._judge, ref)
        return self._subjects[ref]

    def find_root(self, judgement: Judgement, others: Iterable[Judgement]) -> ObjectRef:
        """Return the object in which *judgement* begins. *others* are the judgements on the same failure.

        The control plane and its etcd are one risk, even if no run has traced the one to the other.
        """
        impact = judgement.impact
        if impact.root_object == ObjectRef(*CONTROL_PLANE) and impact.is_down:
            for other in others:
                is_etcd = other.impact.object.kind == GROUP and other.application == CONTROL_PLANE_APPLICATION
                is_alike = classify_harm(other.impact) is classify_harm(impact)
                if is_etcd and is_alike and other.impact.is_down and not is_election(other.impact):
                    return other.impact.root_object
        return impact.root_object

    def find_further_causes(self, judgements: Sequence[Judgement]) -> Iterator[Judgement]:
        """Yield the open outages of one failure again, for each further root cause that would suffice for them.

        A run records one cause for each outage, but a client that lacks two databases needs both fixed.
        """
        outages = [item for item in judgements if _is_open_outage(item)]
        known = {(item.impact.object, self.find_subject(item.impact.root_object)) for item in outages}
        positions = defaultdict[Vertex, list[int]](list)
        for position, outage in enumerate(outages):
            for vertex in self._classifier.list_needed(outage.impact):
                positions[vertex].append(position)
        for root in outages:
            if not (root.impact.is_down and root.impact.root_object == root.impact.object):
                continue
            subject = self.find_subject(root.impact.object)
            reach, states = self._find_reach(root.impact.vertex), defaultdict[int, int](int)
            for vertex, state in reach.items() if len(reach) > 1 else ():
                for position in positions[vertex]:
                    states[position] = max(states[position], state)
            for position, state in sorted(states.items()):
                outage = outages[position]
                ref = outage.impact.object
                suffices = state >= (FAILS if outage.impact.is_certain else MAY_FAIL)
                if not suffices or (ref, subject) in known or self.find_subject(ref) == subject:
                    continue
                known.add((ref, subject))
                if share := _attribute(outage, root):
                    yield share

    def _find_reach(self, vertex: Vertex) -> dict[Vertex, int]:
        if vertex not in self._reach:
            self._reach[vertex] = propagate_failure(self._classifier.graph, [vertex])
        return self._reach[vertex]


def _is_open_outage(judgement: Judgement) -> bool:
    impact = judgement.impact
    return impact.effect in (Effect.DOWN, Effect.AT_RISK) and not (judgement.is_settled or impact.is_preexisting)


def _attribute(outage: Judgement, root: Judgement) -> Judgement | None:
    """Return the part of *outage* that *root* would cause alone, or None if that meets its target."""
    downtime_s = min((item.downtime_s for item in (outage, root) if item.downtime_s is not None), default=None)
    if outage.target and downtime_s is not None and outage.target.allows(downtime_s):
        return None
    impact = replace(outage.impact, origin=root.impact.object, downtime_s=downtime_s, downtime_range_s=())
    if _needs_storage(outage) and root.impact.object.kind == SERVICE:  # that storage belongs to the other cause
        impact = replace(impact, dependency=root.impact.object)
    return replace(outage, impact=impact, downtime_s=downtime_s)


def classify_harm(impact: Impact) -> Harm:
    """Return the kind of harm under which *impact* is grouped."""
    if impact.loses_files:
        return Harm.DATA_LOSS
    if impact.is_preexisting:
        return Harm.DOWN_NOW
    if impact.effect is Effect.OVERLOADED:
        return Harm.OVERLOAD
    return Harm.OUTAGE if impact.is_downtime or impact.root_object != impact.object else Harm.OTHER


def _rank_cause(cause: RootCause) -> tuple[float, ...]:
    """Return a key that is larger for a worse cause: open ones, lost data, then who notices and for how long."""
    certain = [item.impact for item in cause.judgements if item.impact.is_certain]
    is_outage = any(impact.verdict >= Verdict.OUTAGE for impact in certain)
    impacts = (item.impact for item in cause.judgements)
    reaches_users = any(impact.is_entry_point or impact.object.kind in (PATH, ENTRY, CHANNEL) for impact in impacts)
    stops_requests = cause.lead.downtime_s == math.inf and any(impact.object.kind == PATH for impact in certain)
    return (
        max(cause.status, Status.ACCEPTED) if cause.status < Status.UNDECIDED else Status.VIOLATED,
        not cause.is_pause,
        cause.loses_data and cause.lead.verdict is Verdict.DATA_LOSS,
        any(impact.verdict is Verdict.BLOCKED for impact in certain),
        stops_requests and is_outage,
        cause.loses_data,  # such as the emptyDir of a store that no target covers
        bool(certain),
        is_outage,
        reaches_users,
        cause.lead.downtime_s == math.inf,
        any(impact.object.kind == PATH for impact in certain),
        cause.object.kind == ENTRY,
        -cause.rating.importance_class,
        len({impact.object for impact in certain if impact.is_entry_point}),
        len(cause.applications),
        round(rank_duration(cause.lead) / 60),
        cause.status,
    )


def _build_row(cause: RootCause) -> RootCauseRow:
    lead, target = cause.lead, cause.worst.target
    affected = defaultdict[Consequence, list[str]](list)
    for application in cause.applications:
        affected[cause.consequence_for(application)].append(application.selector)
    return RootCauseRow(
        object=cause.object,
        kind=cause.object.kind,
        application=cause.application.selector,
        harm=str(cause.harm),
        failure=str(cause.failure or ""),
        failed=cause.failed,
        downtime_s=lead.downtime_s,
        permanent=lead.downtime_s == math.inf,
        certain=lead.impact.is_certain,
        status=cause.status,
        target_s=target.limit_s if target else None,
        cause=describe_reason(lead.impact) if cause.own else "",
        remedy=cause.remedy,
        takes_down=tuple(affected[Consequence.DOWN]),
        may_take_down=tuple(affected[Consequence.MAY_BE_DOWN]),
        degrades=tuple(affected[Consequence.DEGRADED]),
        hosts=tuple(host.name for host in cause.hosts),
        users=tuple(users.name for users in cause.users),
        estimated=lead.impact.is_estimated,
        **cause.rating.cells,
    )
