"""Turn the errors of new connections into impacts, where they add to what is down anyway.

Nearly every node failure causes errors until the node is NotReady. These become impacts only if a recovery target is
short enough to be missed. Errors that outlast the detection are harm without a target too, and users whose requests
all fail have an outage.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, ErrorCause, FailedConnections, Pauses
from gxsim.analysis.failures.outage.impact import HOST, Impact
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier, Route, get_classifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.user_harms import MIN_WHOLE_SHARE
from gxsim.kube.kubelet.pod_timing import ASSUMED_START_S
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import DEFAULT_ERROR_SHARE
from gxsim.simulation.dependencies.connection_errors import ConnectionErrors, Errors
from gxsim.simulation.dependencies.detection import find_margin_s, list_detections, slowest_detection_s
from gxsim.simulation.dependencies.entry_nodes import active_populations, max_cached_s
from gxsim.simulation.dependencies.error_series import ErrorSeries, total_s
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, DNS, ENTRY, SERVICE, Vertex
from gxsim.simulation.dependencies.health import HealthInterval
from gxsim.simulation.dependencies.propagation import WORKING
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.kernels.uptime import NEVER, Windows, intersect_windows, subtract_windows, union_windows
from gxsim.util.units import listed
lazy from gxsim.analysis.failures.outage.failure_screen import FailureScreen

MIN_ADDED_S = 1.0  # assumed: endpoints reach kube-proxy within a second, so less than this is no finding
REASONS = {
    ErrorCause.DEAD_ENDPOINTS: ReasonCode.DEAD_ENDPOINTS,
    ErrorCause.KEPT_ENDPOINTS: ReasonCode.KEPT_ENDPOINTS,
    ErrorCause.KEPT_LEADER: ReasonCode.KEPT_LEADER,
    ErrorCause.FIXED_ENDPOINTS: ReasonCode.KEPT_ENDPOINTS,
    ErrorCause.UNDETECTED_ENDPOINTS: ReasonCode.KEPT_ENDPOINTS,
    ErrorCause.NO_CONTROL_PLANE: ReasonCode.STALE_ENDPOINTS,
    ErrorCause.CLUSTER_DNS: ReasonCode.DEAD_DNS_ENDPOINTS,
    ErrorCause.DNS_CACHE: ReasonCode.STALE_DNS_ANSWERS,
    ErrorCause.HEALTH_CHECKS: ReasonCode.NODE_STILL_BALANCED,
    ErrorCause.PARTITION: ReasonCode.CALLS_CROSS_PARTITION,
}
LASTING_CAUSES = (
    ErrorCause.KEPT_ENDPOINTS,
    ErrorCause.KEPT_LEADER,
    ErrorCause.FIXED_ENDPOINTS,
    ErrorCause.UNDETECTED_ENDPOINTS,
)


class ErrorTolerance(NamedTuple):
    """The lowest *share* of failed connections that any recovery target counts, and the shortest of the targets."""

    share: float = DEFAULT_ERROR_SHARE
    limit_s: float = math.inf

    def is_within(self, duration_s: float) -> bool:
        """Return True if errors that last *duration_s* cannot miss any target, even with an unknown start time."""
        return self.share >= 1 or (duration_s < self.limit_s and self.limit_s >= ASSUMED_START_S)


NO_TARGETS = ErrorTolerance()


def may_hide_errors(screen: FailureScreen, nodes: Nodes, tolerance: ErrorTolerance) -> bool:
    """Return False if the failure of *nodes* certainly gives no error impact on an object that stays up."""
    exposure = screen.error_exposure
    if not exposure.entry_nodes.isdisjoint(nodes):
        return True
    if not tolerance.is_within(exposure.detection_s):
        return exposure.has_users_anywhere or not exposure.endpoint_nodes.isdisjoint(nodes)
    return not exposure.kept_endpoint_nodes.isdisjoint(nodes)


class RunErrors:
    """The errors of new connections in *run*. Its *detected* impacts supply the failovers."""

    def __init__(
        self,
        run: ObservedRun,
        detected: Sequence[Impact],
        classifier: ImpactClassifier,
        tolerance: ErrorTolerance = NO_TARGETS,
    ):
        self._run, self._classifier, self._tolerance, self._model = run, classifier, tolerance, run.case.model
        self._errors = ConnectionErrors(run.health, run.from_s, _find_pauses(detected), classifier.routed_services)
        self._cuts = union_windows([np.array([[cut.begin_s, cut.end_s]]) for cut in self._errors.partitions])
        self._detections = list_detections(run.timeline)
        # Detection takes longer than the heartbeats imply if the controller manager has to fail over first.
        observed_s = (detection.noticed_s - detection.failed_s for detection in self._detections)
        self._detection_s = max([slowest_detection_s(self._model.control_plane), *observed_s])
        self._outages = {outage.vertex: outage for outage in run.outages}
        roots = (impact.root_object for impact in detected if impact.vertex == CONTROL_PLANE and impact.is_down)
        self._control_plane_root = next(roots, ObjectRef(*CONTROL_PLANE))

    def collect_series(self, namespace: str = "") -> dict[ObjectRef, ErrorSeries]:
        """Return the series of the users, hosts and Services that have errors, in this order and then worst first.

        A Service or host that is only ever up or down is left out. A host has the series of its worst route.
        """
        errors, everything = self._errors, dict[ObjectRef, ErrorSeries]()
        for users in active_populations(self._model):
            everything[ObjectRef(ENTRY, "", users.name)] = errors.of_users(users).series
        for host in self._classifier.hosts_behind(errors.services) if errors.services else ():
            routes = self._classifier.routes_by_host[host]
            by_route = (errors.of_services(*route.services).series for route in routes)
            everything[host] = max(by_route, key=_weigh)
        for service in errors.services:
            everything[ObjectRef(*service)] = errors.of_services(service).series
        kept = [
            (ref, series)
            for ref, series in everything.items()
            if (series if ref.kind == ENTRY else series.is_partial and namespace in ("", ref.namespace))
        ]
        kept.sort(key=lambda pair: (pair[0].kind != ENTRY, pair[0].kind == SERVICE, -_weigh(pair[1]), pair[0]))
        return dict(kept)

    def find_impacts(self) -> Iterator[Impact]:
        """Yield an impact for each Service, host and population whose errors add to its downtime."""
        services = self._select_services()
        for service in services:
            yield from self._examine(ObjectRef(*service), [service], partial(self._errors.of_services, service))
        for host in self._classifier.hosts_behind(services) if services else ():
            yield from self._examine_host(host, self._classifier.routes_by_host[host])
        for users in active_populations(self._model):
            entry = Vertex(ENTRY, "", users.name)
            if users.edge:
                may_lose_entry = self._run.health.intrinsic(entry) is not WORKING
            else:  # a load balancer notices a failed node sooner than the control plane
                may_lose_entry = not self._tolerance.is_within(self._detection_s)
            if services or may_lose_entry or self._errors.partitions:
                measure = partial(self._errors.of_users, users, has_outages=False)
                yield from self._examine(ObjectRef(*entry), [entry], measure)

    def _select_services(self) -> list[Vertex]:
        """List the Services whose errors may matter. For most failures and targets there are none."""
        disturbed = self._errors.disturbed
        if not len(disturbed):
            return []
        if self._is_lasting(disturbed) or not self._tolerance.is_within(self._count_s(disturbed)):
            return list(self._errors.services)
        selected = []
        for vertex in self._outages if self._tolerance.limit_s < math.inf else ():
            down = self._find_downtime([vertex], is_possible=True)
            adds_s = total_s(subtract_windows(disturbed, [down]))
            is_near_limit = adds_s >= MIN_ADDED_S and not self._tolerance.is_within(total_s(down) + self._detection_s)
            if vertex.kind == SERVICE and is_near_limit and vertex in self._errors.services:
                selected.append(vertex)
        return selected

    def _examine_host(self, host: ObjectRef, routes: Sequence[Route]) -> Iterator[Impact]:
        """Yield the errors of *host* by the name under which its outage would be reported."""
        worst: dict[tuple[ObjectRef, bool], Impact] = {}
        for route in routes:
            services = route.services
            for impact in self._examine(host, services, partial(self._errors.of_services, *services)):
                sources = impact.payload_as(FailedConnections).sources
                is_of_proxy = route.proxy is not None and sources == (ObjectRef(*route.proxy),)
                is_whole = is_of_proxy or len(routes) == 1 or host.kind != HOST or route.path in ("", "/")
                name = host if is_whole else replace(host, name=host.name + route.path)
                on_host = replace(
                    impact,
                    object=name,
                    dependency=sources[0] if is_of_proxy else ObjectRef(*route.backend),
                    origin=impact.origin or impact.dependency,
                    impact_class=route.impact_class,
                    is_entry_point=True,
                )
                key = name, impact.is_inferred
                worst[key] = max(worst.get(key, on_host), on_host, key=_rank)
        yield from worst.values()

    def _examine(self, ref: ObjectRef, parts: Sequence[Vertex], measure: Callable[..., Errors]) -> Iterator[Impact]:
        """Yield the certain errors of *ref*, and the possible ones if they last longer. It is down with its *parts*."""
        if any(part in self._outages and self._outages[part].is_preexisting for part in parts):
            return
        certain = NEVER
        for is_possible in (False, True):
            errors = measure(is_possible=is_possible)
            if not errors.series:
                continue
            known = [certain, self._find_downtime(parts, is_possible=is_possible)]
            severity = self._find_severity(ref, errors.series, known)
            if severity and is_possible:
                severity = Verdict.UNKNOWN
            share = min(self._tolerance.share, DEFAULT_ERROR_SHARE) if severity else self._tolerance.share
            failing = errors.series.windows(share)
            if not len(failing):
                continue
            added, certain = subtract_windows(failing, known), failing
            if total_s(added) < MIN_ADDED_S:
                continue
            cause = self._find_cause(ref, errors, added)
            is_reported = severity or cause is ErrorCause.DNS_CACHE or self._is_lasting(added)
            if is_reported or not self._tolerance.is_within(self._count_s(failing)):
                impact = self._build_impact(ref, parts, errors, added, cause, share)
                yield replace(impact, severity=severity, is_inferred=is_possible)

    def _find_severity(self, ref: ObjectRef, series: ErrorSeries, known: list[Windows]) -> Verdict | None:
        """Return the verdict on the errors outside the *known* periods; None if they are harm only under a target."""
        if ref.kind == ENTRY:
            locked_out = subtract_windows(series.windows(MIN_WHOLE_SHARE), known)
            if self._is_lasting(locked_out) or total_s(intersect_windows(locked_out, self._cuts)) >= MIN_ADDED_S:
                return Verdict.OUTAGE
        failing = subtract_windows(series.windows(DEFAULT_ERROR_SHARE), known)
        return Verdict.DEGRADED if self._is_lasting(failing) else None

    def _find_downtime(self, parts: Sequence[Vertex], *, is_possible: bool) -> Windows:
        """Return the periods in which other impacts say that one of *parts* is down, or else that it may be."""
        periods = [self._errors.pauses[part] for part in parts if part in self._errors.pauses]
        for outage in (self._outages[part] for part in parts if part in self._outages):
            for known in (outage, outage.risk):
                if known and (is_possible or known.is_certain):
                    periods.append(np.array([interval[:2] for interval in known.intervals]))
        return union_windows(periods) if periods else NEVER

    def _is_lasting(self, windows: Windows) -> bool:
        """Return True if one of *windows* is longer than the control plane may take to notice a failed node."""
        return bool((windows[:, 1] - windows[:, 0]).max(initial=0.0) > self._detection_s + MIN_ADDED_S)

    def _find_margin_s(self, windows: Windows) -> float:
        """Return how much longer the errors in *windows* last if a failed node is noticed as late as possible."""
        noticed_s = np.array([detection.noticed_s for detection in self._detections])
        intervals = [HealthInterval(from_s, to_s, 0) for from_s, to_s in windows.tolist()]
        waiting = [interval for interval in intervals if (abs(noticed_s - interval.to_s) <= MIN_ADDED_S).any()]
        return find_margin_s(waiting, self._detections, self._model.control_plane)

    def _count_s(self, windows: Windows) -> float:
        return total_s(windows) + self._find_margin_s(windows)

    def _find_cause(self, ref: ObjectRef, errors: Errors, added: Windows) -> ErrorCause:
        """Return what keeps connections failing in the periods *added*."""
        if len(intersect_windows(added, self._cuts)):
            return ErrorCause.PARTITION
        dead = union_windows([self._errors.dead.windows[source] for source in errors.sources])
        if ref.kind == ENTRY and self._has_stale_answers(ref.name, added, dead):
            return ErrorCause.DNS_CACHE
        if not len(dead):
            return ErrorCause.HEALTH_CHECKS
        if self._is_lasting(dead):
            unmanaged = intersect_windows(dead, self._find_downtime([CONTROL_PLANE], is_possible=False))
            return ErrorCause.NO_CONTROL_PLANE if len(unmanaged) else self._find_lasting_cause(errors.sources)
        is_dns = ref.kind != SERVICE or Vertex(SERVICE, ref.namespace, ref.name) not in self._dns_services
        return ErrorCause.CLUSTER_DNS if is_dns and errors.sources <= self._dns_services else ErrorCause.DEAD_ENDPOINTS

    def _find_lasting_cause(self, sources: Iterable[Vertex]) -> ErrorCause:
        """Return why the first of the Services *sources* with lasting dead endpoints keeps them."""
        dead = self._errors.dead
        lasting = [source for source in sorted(sources) if self._is_lasting(dead.windows[source])]
        service = self._run.health.intrinsic.services[min(lasting or sources).key]
        if service.selector is None:
            return ErrorCause.FIXED_ENDPOINTS
        if not dead.keeps_unready_pods(service):
            return ErrorCause.UNDETECTED_ENDPOINTS
        return ErrorCause.KEPT_LEADER if service.selects_leader else ErrorCause.KEPT_ENDPOINTS

    def _has_stale_answers(self, name: str, added: Windows, dead: Windows) -> bool:
        """Return True if the errors of the population *name* outlast the *dead* endpoints, because of DNS caches."""
        users = next(users for users in self._model.populations if users.name == name)
        outlasts = not len(dead) or added[-1, 1] > dead[-1, 1]
        return bool(outlasts and users.edge and max_cached_s(self._model, self._run.state.cluster, users))

    @cached_property
    def _dns_services(self) -> set[Vertex]:
        return {edge.target for edge in self._run.health.graph.direct_dependencies(DNS)}

    def _build_impact(
        self, ref: ObjectRef, parts: Sequence[Vertex], errors: Errors, added: Windows, cause: ErrorCause, share: float
    ) -> Impact:
        failing = errors.series.windows(share)
        dead = self._errors.dead.windows
        active = (source for source in errors.sources if len(intersect_windows(dead[source], added)))
        sources = sorted(ObjectRef(*source) for source in active)
        if cause in (ErrorCause.DNS_CACHE, ErrorCause.PARTITION):
            sources = []
        elif cause in LASTING_CAUSES:  # the other Services drop their dead endpoints once the node is noticed
            lasting = (source for source in errors.sources if self._is_lasting(dead[source]))
            alike = [ObjectRef(*source) for source in lasting if self._find_lasting_cause([source]) is cause]
            sources = [source for source in sources if source in alike] or sources
        paused = union_windows([self._errors.pauses.get(part, NEVER) for part in parts])
        pauses = tuple((from_s, to_s) for from_s, to_s in paused.tolist())
        payload = FailedConnections(
            errors.series,
            cause,
            tuple(sources),
            self._find_margin_s(failing),
            self._run.timeline.horizon_s,
            pauses,
            may_serve_peers=any(map(self._errors.dead.may_serve_peers, errors.sources)),
        )
        names = listed([source.name for source in sources], 2) if sources else ""
        if sources[1:] and cause not in LASTING_CAUSES:
            names = f"{len(sources)} Services"
        return Impact(
            ref,
            Effect.CONNECTIONS_FAIL,
            Reason(REASONS[cause], names),
            payload,
            downtime_s=payload.duration_s(share),
            dependency=sources[0] if sources and ref not in sources else None,
            origin=self._control_plane_root if cause is ErrorCause.NO_CONTROL_PLANE else None,
        )


def find_stale_dns_errors(run: ObservedRun) -> Iterator[Impact]:
    """Yield the errors of the populations whose DNS caches still point to a node that is down."""
    model = run.case.model
    if not any(users.edge and max_cached_s(model, run.state.cluster, users) for users in active_populations(model)):
        return
    for impact in RunErrors(run, (), get_classifier(run.start)).find_impacts():
        if impact.object.kind == ENTRY:
            yield impact


def _rank(impact: Impact) -> tuple[float, float]:
    return impact.downtime_s or 0.0, impact.payload_as(FailedConnections).series.peak


def _weigh(series: ErrorSeries) -> float:
    return round(series.failed_s, 6)


def _find_pauses(impacts: Iterable[Impact]) -> dict[Vertex, Windows]:
    """Return the periods in which each object certainly fails over."""
    pauses = defaultdict[Vertex, list[Windows]](list)
    for impact in impacts:
        if isinstance(impact.payload, Pauses) and impact.is_certain and impact.downtime_s:
            for start_s in impact.payload.starts_s:
                pauses[impact.vertex].append(np.array([[start_s, start_s + impact.downtime_s]]))
    return {vertex: union_windows(periods) for vertex, periods in pauses.items()}
