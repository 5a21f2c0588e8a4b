"""Mark each impact as met, accepted, violated or undecided. Every command that has targets asks ``Judge.judge``.

The worse end of a range of downtimes counts, and an outage that outlasts the run never meets a target. A failed node is
assumed to be noticed as late as its heartbeats allow, and to stay down. A host without a target has that of its
backend. Background software that recovers by itself meets ``unavailable(*)`` and ``--max-downtime``, except for Argo
CD's web interface, which people use.
"""

import math
from collections.abc import Iterable, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from enum import IntEnum
from functools import cached_property

from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.data_recovery import DiskContents
from gxsim.analysis.failures.outage.effects import Effect, FailedConnections, Meaning, StoreLoss
from gxsim.analysis.failures.outage.impact import Impact, is_behind_proxy, is_route
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.overloads import list_undecided_workloads
from gxsim.analysis.failures.targets.applications import Application, Applications, is_comparable
from gxsim.analysis.failures.targets.exceptions import RULE_FAILURES, ExceptionTracker, takes_down
from gxsim.analysis.failures.targets.importance import Importance
from gxsim.analysis.failures.targets.suite import CATCH_ALL, Suite, Target
from gxsim.analysis.failures.targets.unknown_starts import UnknownStart, UnknownStarts
from gxsim.errors import raise_all
from gxsim.kube.datastores.catalog import has_store_files
from gxsim.kube.kubelet.pod_timing import ASSUMED_START_S
from gxsim.loader.objects.ingresses import find_backends
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from gxsim.model.base.table import TypedCell
from gxsim.model.spec.suite import DATA_LOSS, EXPLICIT_RULES, UNAVAILABLE, WRITES_LOST, Accepted, Disruption
from gxsim.simulation.dependencies.graph import SERVICE, service_vertex
from gxsim.simulation.storage.rpo_rto import Copy

ANY_FAILURE_RULE = "expectation"


class Status(TypedCell, IntEnum):
    """The result of comparing an impact with a suite. Larger is worse."""

    MET = 0
    ACCEPTED = 1
    UNTARGETED = 2  # the suite leaves it to the command's own rules
    UNDECIDED = 3
    VIOLATED = 4

    def __str__(self) -> str:
        return self.name.lower()


@dataclass(frozen=True, slots=True, kw_only=True)
class Judgement:
    """The ``status`` of one impact, with the ``target`` and the ``exception`` that decide it.

    ``downtime_s`` is what counts against the target: inf if the impact does not end, None if its duration is unknown,
    and 0 if it is no downtime. If it ``is_extended``, the impact is an outage together with its extensions.
    An outage with several causes has a judgement for each of them in ``parts``, and the status of the worst.
    ``unknown_start`` is set if the downtime is within the target, but leaves out a start time that nothing shows.
    """

    impact: Impact
    application: Application
    failure: Disruption | None
    status: Status = Status.UNTARGETED
    target: Target | None = None
    exception: Accepted | None = None
    downtime_s: float | None = 0.0
    loses_data: bool = False
    is_extended: bool = False
    parts: tuple[Judgement, ...] = field(default=(), repr=False, compare=False)
    unknown_start: UnknownStart | None = None

    @property
    def start_within_s(self) -> float | None:
        """The longest ``unknown_start`` that meets the target."""
        if self.unknown_start is None or self.target is None:
            return None
        return self.target.limit_s - (self.downtime_s or 0.0)

    @property
    def is_settled(self) -> bool:
        """True if the impact is met or accepted, and so needs no fix."""
        return self.status <= Status.ACCEPTED

    @property
    def fails(self) -> bool:
        """True if the impact is violated or undecided, either of which exits with 1."""
        return self.status >= Status.UNDECIDED

    @property
    def is_risk(self) -> bool:
        """True for a violation, and for an error that no target decides, such as an outage or a lack of memory.

        Lost redundancy is no error here, and neither is running without an optional dependency.
        """
        impact = self.impact
        if self.status is not Status.UNTARGETED:
            return self.status is Status.VIOLATED
        if impact.is_preexisting or impact.counts_as is Meaning.LOST_REDUNDANCY:
            return False
        if impact.is_felt or impact.effect is Effect.MAY_GO_DOWN:
            return True
        return impact.verdict.is_error and (impact.dependency is None or impact.effect is Effect.CONNECTIONS_FAIL)

    @property
    def verdict(self) -> Verdict:
        """The verdict on the failure for this impact alone."""
        if self.is_settled:
            return Verdict.OK
        if self.status is Status.UNDECIDED:
            return Verdict.UNKNOWN
        if self.status is Status.VIOLATED:
            return Verdict.DATA_LOSS if self.loses_data else max(self.impact.verdict, Verdict.AT_RISK)
        return self.impact.verdict


def disruption_of(kind: str) -> Disruption | None:
    """Return what targets call a ``FailureKind``; None if they cannot name it."""
    return Disruption(kind) if kind in (FailureKind.NODE, FailureKind.ZONE) else None


def can_be_accepted(judgement: Judgement) -> bool:
    """Return False if *judgement* needs no exception, or is a blocked drain, which none accepts."""
    if judgement.impact.effect is Effect.PODS_MISSING and not judgement.is_settled:
        return True  # ``survive`` warns of them even if they only wait for the repair
    return judgement.verdict not in (Verdict.OK, Verdict.BLOCKED)


def is_indirect(impact: Impact) -> bool:
    """Return True if only a dependency causes *impact*. A host has no pods of its own."""
    return impact.dependency is not None and (is_route(impact) or not (impact.outage and impact.outage.is_direct))


def count_downtime_s(impact: Impact) -> float | None:
    """Return the worse end of the downtime of *impact*: inf if it is open at the horizon, None if it is unknown."""
    if not impact.is_downtime:
        return 0.0
    if impact.targeted_s is not None:
        return impact.targeted_s
    if impact.downtimes_s and impact.outage and impact.outage.is_permanent:
        return math.inf
    return max(impact.downtimes_s, default=None)


class Judge:
    """Applies a *suite* to the impacts on the cluster that *classifier* describes. Build it once for many failures."""

    def __init__(self, suite: Suite, classifier: ImpactClassifier):
        self.suite, self.classifier = suite, classifier
        self.applications, self.exceptions = Applications(classifier), ExceptionTracker(suite)
        self._starts = UnknownStarts(classifier, self.applications)
        self._targets: dict[ObjectRef, list[Target]] = {}

    @cached_property
    def importance(self) -> Importance:
        """The importance of each workload. A target raises that of its workloads, unless it matches all of them."""
        targets = [target for target in self.suite.targets if target.pattern not in CATCH_ALL]
        objects = self.applications.objects if targets else ()
        targeted = [ref for ref in objects if any(self._matches(target, ref) for target in targets)]
        return Importance(self.classifier, self.applications, targeted)

    def without_tracking(self) -> Judge:
        """Return a judge whose judgements mark no exception as used."""
        untracked = copy(self)
        untracked.exceptions = self.exceptions.without_tracking()
        return untracked

    def judge(
        self, impacts: Iterable[Impact], failure: Disruption | None, *, is_asked: bool = False
    ) -> tuple[Judgement, ...]:
        """Judge the *impacts* of one *failure*, which is None if targets cannot name its kind.

        ``--max-downtime`` bounds node failures, and with *is_asked* this failure whatever its kind.
        """
        is_main = is_asked or failure is Disruption.NODE
        return tuple(self._judge_impact(impact, failure, is_main=is_main) for impact in impacts)

    def judge_disk_loss(self, node: int, namespace: str = "") -> tuple[Judgement, ...]:
        """Judge what the stores with a ``writes_lost`` target would lose with the disk of *node*."""
        if not any(target.measure == WRITES_LOST for target in self.suite.targets):
            return ()
        impacts = map(self.classifier.classify_impact, self._disks.lose([node]))
        in_scope = (impact for impact in impacts if namespace in ("", impact.object.namespace))
        return self.judge(filter(self._find_data_target, in_scope), Disruption.NODE)

    def find_targets(self, ref: ObjectRef, failure: Disruption | None, measure: str = UNAVAILABLE) -> list[Target]:
        """List the targets that match *ref* in a *failure*, tightest first. ``--max-downtime`` is not among them."""
        if ref not in self._targets:
            self._targets[ref] = [target for target in self.suite.targets if self._matches(target, ref)]
        return [target for target in self._targets[ref] if target.failure is failure and target.measure == measure]

    def is_needed(self, service: str) -> bool:
        """Return True if *service* gets requests, is named after a workload, or is named by a target."""
        vertex, graph = service_vertex(service), self.classifier.graph
        targets = self.find_targets(ObjectRef(*vertex), Disruption.NODE)
        if service in self._routed or vertex in self.classifier.load_balancers:
            return True
        is_named = any(target.pattern not in CATCH_ALL for target in targets)
        return is_named or bool(graph.direct_dependents(vertex) or graph.workloads_named(service))

    @cached_property
    def _routed(self) -> set[str]:
        return {backend.service for backend in find_backends(self.classifier.case.objects)}

    def find_application_target(
        self, application: Application, failure: Disruption | None, *, is_asked: bool = False
    ) -> Target | None:
        """Return the tightest target that matches any part of *application*, or else the default if that applies."""
        parts = self.applications.parts.get(application, ())
        targets = (target for ref in parts for target in self.find_targets(ref, failure))
        default = self.suite.default if is_asked or failure is Disruption.NODE else None
        return min(targets, key=lambda target: target.limit_s, default=default)

    def unmatched_targets(self) -> list[Target]:
        """List the targets that match nothing in the cluster."""
        return [
            target
            for target in (*self.suite.targets, *self.suite.rollout_targets)
            if not any(self._matches(target, ref) for ref in self.applications.objects)
        ]

    def unmatched_exceptions(self) -> list[Accepted]:
        """List the exceptions for outages or lost data whose object is not in the cluster."""
        names = {name for ref in self.applications.objects for name in self.applications.names(ref)}
        return [
            exception
            for exception in self.suite.exceptions
            if exception.rule in ("*", DATA_LOSS, ANY_FAILURE_RULE, *RULE_FAILURES)
            and exception not in self.exceptions.used
            and not any(exception.names(name) for name in names if is_comparable(exception.object, name))
        ]

    def check_targets(self) -> None:
        """Raise ScenarioError, with file and line, if a target matches nothing."""
        raise_all(target.error(self.explain_no_match(target)) for target in self.unmatched_targets())

    def explain_no_match(self, target: Target) -> str:
        """Say that *target* matches nothing, and suggest the nearest name."""
        names = sorted({name for ref in self.applications.objects for name in self._names_for(target, ref)})
        return target.explain_no_match(names)

    def open_gaps(self, gaps: Iterable[Gap]) -> tuple[Gap, ...]:
        """Return *gaps* without the objects for which an exception names the gap's own rule."""
        remaining = []
        for gap in gaps:
            objects = [ref for ref in gap.objects or (CLUSTER,) if not self._accepts_gap(gap, ref)]
            if objects:
                remaining.append(replace(gap, objects=tuple(objects)) if gap.objects else gap)
        return tuple(remaining)

    def list_gap_names(self, ref: ObjectRef) -> list[str]:
        """List the names by which an exception accepts a gap about *ref*. A custom resource also has its API group."""
        names = [str(ref), *self.applications.names(ref)]
        if group := self.applications.api_groups.get(ref):
            names.append(group)
        return names

    def list_accepting_names(self, judgement: Judgement) -> list[str]:
        """List the names by which an exception accepts *judgement*. A host also has those of its backend."""
        names = self.applications.names(judgement.impact.object)
        backend, target = self._find_backend(judgement.impact), judgement.target
        if backend and (target is None or self._matches(target, backend)):  # unless the target is the host's own
            names += self.applications.names(backend)
        return names

    def _judge_impact(self, impact: Impact, failure: Disruption | None, *, is_main: bool) -> Judgement:
        """Judge *impact*. An outage must pass for each of its causes, and together with its extensions."""
        parts = [self._apply_exceptions(self._compare(impact, failure, is_main=is_main))]
        total_s = parts[0].downtime_s or 0.0
        if own_part := impact.own_part:
            parts.append(self._apply_exceptions(self._compare(own_part, failure, is_main=is_main)))
        for extension in impact.extensions if 0 < total_s < math.inf else ():
            total_s += extension.downtime_s or 0.0
            whole = replace(extension, object=impact.object, downtime_s=total_s)
            if is_route(impact):
                whole = replace(
                    whole,
                    dependency=impact.dependency,
                    origin=extension.origin or extension.dependency,
                    impact_class=impact.impact_class,
                    is_entry_point=True,
                )
            compared = self._compare(self.classifier.classify_impact(whole), failure, is_main=is_main)
            parts.append(replace(self._apply_exceptions(compared), is_extended=True))
        if len(parts) == 1:
            return parts[0]
        unsettled = (part for part in parts if not part.is_settled)
        return replace(next(unsettled, max(parts, key=lambda part: part.status)), parts=tuple(parts))

    def _allow_for_start(self, judgement: Judgement) -> Judgement:
        """Note the unknown start time on which a met target rests. One below ``ASSUMED_START_S`` is then undecided."""
        target = judgement.target
        if judgement.status is not Status.MET or target is None or not target.relaxes:
            return judgement
        start = self._starts.find_behind(judgement.impact, target.error_share)
        if start is None:
            return judgement
        status = Status.MET if target.limit_s >= ASSUMED_START_S else Status.UNDECIDED
        return replace(judgement, status=status, unknown_start=start)

    def _compare(self, impact: Impact, failure: Disruption | None, *, is_main: bool) -> Judgement:
        """Compare *impact* with its target. In the failure that *is_main*, objects without one are judged too."""
        if data_target := self._find_data_target(impact):
            return self._compare_data(impact, failure, data_target)
        matches = self._find_impact_targets(impact, failure)
        if impact.effect is Effect.LOSES_MEMBER and any(match.pattern == impact.name for match in matches):
            impact = replace(impact, effect=Effect.DOWN, dependency=None)  # its own target shows that it is needed
        default = self.suite.default if is_main else None
        target, downtime_s = next(iter(matches), default), count_downtime_s(impact)
        if self.suite and downtime_s and impact.downtime_s and impact.outage:  # as if the heartbeat were the slowest
            downtime_s = max(downtime_s, impact.downtime_s + impact.outage.detection_margin_s)
            downtime_s += impact.outage.crash_backoff_s
        if target and isinstance(impact.payload, FailedConnections):
            target, downtime_s = _count_errors(impact.payload, matches or [target])
        is_relaxed = default is not None or any(match.relaxes for match in matches)
        is_named = any(match.pattern not in CATCH_ALL or not match.relaxes for match in matches)
        is_covered = failure is Disruption.NODE or (is_main and self.suite.asks_about(failure))
        is_judged = is_relaxed or (self.suite.relaxes and is_covered)
        is_unnoticed = impact.is_background and not (is_named or self._stops_user_interface(impact))
        loses_data = self._loses_data(impact)

        if impact.is_preexisting and not (impact.is_incident or is_named):
            status = Status.UNTARGETED
        elif is_judged and loses_data:
            status = Status.VIOLATED
        elif is_judged and (impact.counts_as is Meaning.LOST_REDUNDANCY or is_unnoticed):
            status, target = Status.MET, None
        elif target is None or not impact.is_downtime:
            status, target = Status.UNTARGETED, None
        elif downtime_s is None:
            status = Status.UNDECIDED
        elif target.allows(downtime_s):
            status = Status.MET if is_relaxed else Status.UNTARGETED
        else:
            status = Status.VIOLATED if impact.is_certain else Status.UNDECIDED
        judgement = Judgement(
            impact=impact,
            application=self.applications.of(self._find_backend(impact) or impact.object),
            failure=failure,
            status=status,
            target=target,
            downtime_s=downtime_s,
            loses_data=loses_data,
        )
        return self._allow_for_start(judgement)

    def _compare_data(self, impact: Impact, failure: Disruption | None, target: Target) -> Judgement:
        """Compare the writes that a store loses with *target*. Only a declared copy, or its declared lack, decides."""
        recovery = impact.payload_as(StoreLoss).recovery
        if recovery.lost_s is not None and target.allows(recovery.lost_s):
            status = Status.MET
        elif recovery.copy in (Copy.UNDECLARED, Copy.INFERRED_REPLICA) or not impact.is_certain:
            status = Status.UNDECIDED
        else:
            status = Status.VIOLATED
        return Judgement(
            impact=impact,
            application=self.applications.of(impact.object),
            failure=failure,
            status=status,
            target=target,
            loses_data=status is not Status.MET,
        )

    def _find_data_target(self, impact: Impact) -> Target | None:
        if impact.recovery is None:
            return None
        return next(iter(self.find_targets(impact.object, Disruption.NODE, WRITES_LOST)), None)

    @cached_property
    def _disks(self) -> DiskContents:
        return DiskContents(self.classifier.state, self.classifier.model)

    @cached_property
    def _stores(self) -> set[str]:
        return {member.key for member in self._disks.members}

    def _apply_exceptions(self, judgement: Judgement) -> Judgement:
        if not (self.suite.exceptions and can_be_accepted(judgement)):
            return judgement
        impact = judgement.impact
        names, rules = self.list_accepting_names(judgement), list_rules(judgement)
        matches = self.exceptions.match(names, rules, judgement.failure, is_indirect=is_indirect(impact))
        has_duration = impact.is_downtime or (impact.counts_as is Meaning.LOST_REDUNDANCY and not judgement.loses_data)
        if not has_duration:  # a limit of 0 accepts it without accepting any outage
            matches = [match for match in matches if not match.max_downtime_s]
        if impact.root_object != impact.object and DATA_LOSS not in rules:
            on_cause = self.exceptions.match(self.applications.names(impact.root_object), rules, judgement.failure)
            matches += (match for match in on_cause if takes_down(match, names))
        if exception := self.exceptions.use(matches, judgement.downtime_s):
            return replace(judgement, status=Status.ACCEPTED, exception=exception)
        if matches and judgement.downtime_s is None:
            return replace(judgement, status=Status.UNDECIDED)
        return judgement

    def _find_impact_targets(self, impact: Impact, failure: Disruption | None) -> list[Target]:
        """List the targets for *impact*. A host without any has those of its backend."""
        targets = self.find_targets(impact.object, failure)
        if not targets and (backend := self._find_backend(impact)):
            targets = self.find_targets(backend, failure)
        is_service_outage = impact.object.kind == SERVICE and impact.effect is Effect.DOWN
        return [target for target in targets if target.relaxes or is_service_outage]

    def _find_backend(self, impact: Impact) -> ObjectRef | None:
        """Return the Service or workload whose trouble is the *impact* on a host. A proxy is not a backend."""
        if not is_route(impact) or impact.dependency is None or is_behind_proxy(impact):
            return None
        proxies = {pod for proxy in self.classifier.proxies for pod in self.applications.workloads(ObjectRef(*proxy))}
        return impact.dependency if proxies.isdisjoint(self.applications.workloads(impact.dependency)) else None

    def _matches(self, target: Target, ref: ObjectRef) -> bool:
        return target.matches(self._names_for(target, ref))

    def _names_for(self, target: Target, ref: ObjectRef) -> Sequence[str]:
        if target.measure == WRITES_LOST:
            return self.applications.affected_names(ref) if str(ref) in self._stores else []
        if target.relaxes:
            return self.applications.affected_names(ref)
        return [str(ref)] if ref.kind == SERVICE else []  # a BenchSuite bounds the outages of Services only

    def _stops_user_interface(self, impact: Impact) -> bool:
        workloads = self.applications.workloads(impact.object)
        return impact.is_certain and any(map(self.classifier.is_user_interface, workloads))

    def _loses_data(self, impact: Impact) -> bool:
        """Return True if *impact* erases the data of a store. The files of other software may be disposable."""
        if not impact.loses_files:
            return False
        workload = self.applications.find_workload(impact.vertex)
        is_store = workload is not None and has_store_files(workload.template)
        return is_store or impact.counts_as is Meaning.LOST_DATA

    def _accepts_gap(self, gap: Gap, ref: ObjectRef) -> bool:
        if not self.suite.exceptions or gap.reason.value not in EXPLICIT_RULES:
            return False
        matches = self.exceptions.match(self.list_gap_names(ref), [gap.reason.value], None)
        return self.exceptions.use(match for match in matches if match.rule == gap.reason.value) is not None


def _count_errors(errors: FailedConnections, targets: Sequence[Target]) -> tuple[Target, float]:
    """Return the first of *targets* that *errors* miss, or else the first, and the time that counts against it.

    Each target has its own share, so the tightest need not be the one that is missed.
    """
    counted = [(target, errors.count_s(target.error_share)) for target in targets]
    return next(((target, time_s) for target, time_s in counted if not target.allows(time_s)), counted[0])


def list_rules(judgement: Judgement) -> list[str]:
    """List the rules by which an exception accepts *judgement*, the usual one first."""
    impact = judgement.impact
    if impact.loses_files or judgement.loses_data:
        return [DATA_LOSS]
    if impact.is_preexisting:
        return ["no-endpoint", "no-quorum"]
    rules = [rule for rule, failure in RULE_FAILURES.items() if failure is judgement.failure]
    if impact.is_overload:
        rules.append("overload")
    if list_undecided_workloads([impact]):
        rules.append(GapReason.UNKNOWN_PROCESSES.value)
    return [*rules, ANY_FAILURE_RULE]
