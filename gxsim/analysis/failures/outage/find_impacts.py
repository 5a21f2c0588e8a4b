"""Turn what a run shows into impacts: add the entry points that go down, classify, limit to a namespace and rank.

Each command collects its observations with ``outage_impacts`` and its own finders, and passes them to ``find_impacts``.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import pairwise
from typing import NamedTuple

from msgspec import structs

from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import DeniedLink, Effect, Meaning, OtherRuns, Overloaded
from gxsim.analysis.failures.outage.impact import (
    HOST,
    MAX_ELECTION_S,
    WORKLOAD,
    Impact,
    ImpactClass,
    is_route,
    object_ref,
    sort_impacts,
)
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier, Route
from gxsim.analysis.failures.outage.races import (
    JUDGED_OUTAGES,
    SERVICE_OUTCOMES,
    RaceRow,
    find_blocked_share,
    find_outage_share,
    find_pending_share,
)
from gxsim.analysis.failures.outage.roles import may_follow_role
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.model import Model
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
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, is_selector
from gxsim.simulation.dependencies.root_cause import CausalStep, RootCauseFinder, immediate_reason
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results import ranges
from gxsim.simulation.results.denied_connections import DeniedConnectionRow
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.ranges import RangeRow
from gxsim.simulation.results.scope import is_in_scope

MIN_PROLONGATION_S = 60.0  # assumed: a shorter wait for a dependency is part of starting up
WITHOUT_OUTAGE = (ServiceStatus.UNUSED, ServiceStatus.UNKNOWN, ServiceStatus.PLANNED)
# What another seed may add to the first run, by measure of the table ``ranges``.
OTHER_RUN_VERDICTS = {
    **dict.fromkeys((ranges.UNAVAILABLE, ranges.NO_ENDPOINT, ranges.NO_POD, ranges.NO_MAJORITY), Verdict.OUTAGE),
    ranges.NOT_BACK: Verdict.PERMANENT_OUTAGE,
    **dict.fromkeys((ranges.PODS_DOWN, ranges.OUT_OF_MEMORY, ranges.STUCK_ROLLOUT, ranges.REFUSED), Verdict.DEGRADED),
    ranges.LOST_VOTER: Verdict.AT_RISK,
    ranges.MAY_FAIL_FOR: Verdict.UNKNOWN,
    ranges.FAILED: Verdict.WARNING,
}


class StartupWait(NamedTuple):
    """The *target* for which a pod waits, and the time at which that pod got its node."""

    target: Vertex
    bound_s: float


class StartupWaits:
    """The pods that still wait at the end of the run of *health*."""

    def __init__(self, health: Health):
        self._health = health

    def find(self, vertex: Vertex) -> StartupWait | None:
        """Return what keeps a pod of the Service or workload *vertex* from starting, if that is a dependency."""
        health = self._health
        if vertex.kind != SERVICE and vertex not in health.graph.workloads:
            return None
        for pod in health.intrinsic.pods(vertex):
            for dependency in health.graph.direct_dependencies(health.intrinsic.pod_workloads[pod]):
                if not dependency.blocks_startup or health.states.overall(dependency.target).states[-1] != FAILS:
                    continue
                reason = self._reasons.explain_pod(pod) if health.timeline.state.pod_exists[pod] else None
                if reason and reason.code is ReasonCode.STARTUP_DEPENDENCY_DOWN:
                    times_s, nodes = health.timeline.changes("pod_node").for_row(pod)
                    return StartupWait(dependency.target, float(times_s[nodes >= 0][0]))
        return None

    @cached_property
    def _reasons(self) -> PodReasons:
        return PodReasons(self._health.timeline, self._health)


def find_impacts(observed: Iterable[Impact], classifier: ImpactClassifier, namespace: str = "") -> tuple[Impact, ...]:
    """Return the impacts on *namespace*, or on the whole cluster, worst first.

    *observed* must hold the outages of all namespaces, because a host goes down with a proxy in another one. The
    verdict of the result is ``worst_verdict``.
    """
    impacts = list(observed)
    overloads = {impact.vertex: impact for impact in impacts if impact.is_overload and not impact.is_preexisting}
    impacts = _without_hidden_overloads(impacts, classifier)
    impacts = list(_judge_as_groups(impacts, classifier))
    impacts += _route_impacts(impacts, classifier)
    impacts += _overloaded_hosts(impacts, classifier)
    if overloads:
        impacts = [_extend_by_overload(impact, overloads, classifier) for impact in impacts]
    in_scope = filter_impacts(impacts, namespace, classifier.model)
    classified = map(classifier.classify_impact, in_scope)
    return sort_impacts(impact for impact in classified if not _only_ends_a_session(impact, classifier))


def _only_ends_a_session(impact: Impact, classifier: ImpactClassifier) -> bool:
    """Return True if *impact* harms only a dump's collector or a debug pod. Such a pod can still block a drain."""
    return impact.vertex in classifier.graph.diagnostics and impact.verdict is not Verdict.BLOCKED


def filter_impacts(impacts: Iterable[Impact], namespace: str, model: Model) -> tuple[Impact, ...]:
    """Keep the impacts on the objects of *namespace* and on cluster-wide ones."""

    def is_kept(impact: Impact) -> bool:
        if impact.object.kind in (GROUP, PATH, CHANNEL):  # these belong to each namespace in which they have a part
            return is_in_scope(namespace, impact.object.kind, impact.name, model)
        return not namespace or impact.object.namespace in ("", namespace)

    return tuple(filter(is_kept, impacts))


def outage_impacts(outages: Iterable[Outage], health: Health) -> Iterator[Impact]:
    """Yield an impact, with its root cause, for each of the *outages* in *health*. Paths without requests have none."""
    causes, waits = RootCauseFinder(health), StartupWaits(health)
    idle_paths = {path.name for path in health.model.paths if not path.share}
    for outage in outages:
        if outage.vertex.kind != PATH or outage.name not in idle_paths:
            yield _with_role_undecided(_outage_impact(outage, health, causes, waits), health)


def _with_role_undecided(impact: Impact, health: Health) -> Impact:
    """Make *impact* undecided if it begins in a Service whose role label may move to a pod that still serves.

    A short outage stays certain, because a failover would take as long.
    """
    root, outage = impact.root_object, impact.outage
    if not (impact.is_down and outage and root.kind == SERVICE) or outage.downtime_s <= MAX_ELECTION_S:
        return impact
    if not may_follow_role(health.timeline, str(root), outage.start_s + MAX_ELECTION_S):
        return impact
    return replace(impact, severity=Verdict.UNKNOWN)


def _outage_impact(outage: Outage, health: Health, causes: RootCauseFinder, waits: StartupWaits) -> Impact:
    longest = max(outage.intervals, key=lambda interval: interval.to_s - interval.from_s)
    # A dependent may lose several dependencies at once. The one that it still lacks halfway is the main cause.
    time_s = longest.from_s if outage.is_direct else (longest.from_s + longest.to_s) / 2
    chain = causes.chain(outage.vertex, time_s)
    if external := causes.external_cause(outage.vertex):
        chain = [external]  # it outlasts the restart of the pods
    may_not_end = external and health.external_states[outage.vertex].states[-1] == MAY_FAIL and outage.is_certain
    needed = [step.vertex for step in chain[1:] if step.vertex.kind in (SERVICE, GROUP, *PROVIDER_NAMES)]
    has_dependency = bool(needed) and any(step.dependency for step in chain)
    origin, own_outage = find_origin(chain, health), None
    if origin is None and (own := _find_own_outage(outage, longest, health)):
        waits_from_s = max(own.intervals[-1].to_s, longest.from_s)
        later = causes.chain(outage.vertex, (waits_from_s + longest.to_s) / 2)
        origin = find_origin(later, health)
        own_outage = own if origin else None
        if origin and (storage := _find_own_storage(later)):  # its volume failed with its pod
            needed, has_dependency = [storage], True
    if outage.is_permanent and not outage.is_preexisting:
        if origin is None and outage.is_direct and (own := _find_outage_until_bound(outage, waits)):
            origin, own_outage = ObjectRef(*outage.vertex), own
        if origin:
            origin = _follow_startup_waits(origin, causes, waits)
    return Impact(
        ObjectRef(*outage.vertex),
        Effect.DOWN if outage.is_certain else Effect.AT_RISK,
        immediate_reason(chain) if chain else "",
        downtime_s=outage.downtime_s,
        downtime_range_s=(outage.downtime_s, math.inf) if may_not_end else (),
        dependency=ObjectRef(*needed[-1]) if has_dependency else None,
        origin=origin,
        own_outage=own_outage,
        is_preexisting=outage.is_preexisting,
        outage=outage,
        root_cause=chain[-1] if chain else None,
        extensions=(_outage_impact(outage.risk, health, causes, waits),) if outage.risk else (),
    )


def _find_own_storage(chain: Sequence[CausalStep]) -> Vertex | None:
    """Return the storage in *chain* if its first object needs that itself, and not through another Service."""
    needed = (step.vertex for step in chain[1:] if step.vertex.kind in (SERVICE, GROUP, *PROVIDER_NAMES))
    first = next(needed, None)
    return first if first and first.kind in PROVIDER_NAMES else None


def find_origin(chain: Sequence[CausalStep], health: Health) -> ObjectRef | None:
    """Return the last Service, quorum, entry point, storage or called workload in *chain*; None without dependency."""
    if not any(step.dependency for step in chain):
        return None
    origin = None
    for step, following in pairwise(chain):
        is_called = step.dependency is not None and not is_selector(step.dependency)
        is_called_workload = is_called and following.vertex in health.graph.workloads
        if is_called_workload or following.vertex.kind in (SERVICE, GROUP, ENTRY, *PROVIDER_NAMES):
            origin = ObjectRef(*following.vertex)
    return origin


def _find_own_outage(outage: Outage, longest: HealthInterval, health: Health) -> Outage | None:
    """Return the time in which the object of *outage* lacks its own pods, if its *longest* interval outlasts that."""
    vertex = outage.vertex
    has_pods = vertex.kind == SERVICE or vertex in health.graph.workloads
    if not (has_pods and outage.is_direct and outage.is_certain) or outage.is_preexisting:
        return None
    if health.unpropagated(vertex).states.any():  # lacking data or an eligible node is its own outage too
        return None
    intervals = health.unhealthy_intervals(health.intrinsic(vertex), outage.start_s)
    own = tuple(interval for interval in intervals if interval.state == FAILS)
    if not own or own[-1].to_s + MIN_PROLONGATION_S > longest.to_s:
        return None
    return replace(outage, intervals=own, is_permanent=False, risk=None)


def _find_outage_until_bound(outage: Outage, waits: StartupWaits) -> Outage | None:
    """Return the part of a permanent *outage* before its replacement pod begins to wait for a dependency."""
    wait, last = waits.find(outage.vertex), outage.intervals[-1]
    if wait is None or not outage.is_certain or wait.bound_s <= last.from_s:
        return None
    intervals = (*outage.intervals[:-1], last._replace(to_s=wait.bound_s))
    return replace(outage, intervals=intervals, is_permanent=False, risk=None)


def _follow_startup_waits(origin: ObjectRef, causes: RootCauseFinder, waits: StartupWaits) -> ObjectRef:
    """Return the object that keeps the pods of *origin* from starting, through any number of waiting clients."""
    seen = {origin}
    while wait := waits.find(Vertex(origin.kind, origin.namespace, origin.name)):
        chain = causes.chain(wait.target, causes.timeline.horizon_s)
        following = find_origin(chain, causes.health) or ObjectRef(*wait.target)
        if following in seen:
            break
        seen.add(following)
        origin = following
    return origin


def judge_preexisting(
    impacts: Iterable[Impact], statuses: Mapping[str, ServiceStatus], cluster: Cluster, from_s: float
) -> Iterator[Impact]:
    """Yield *impacts* without those on Services that *statuses* shows as unused, unknown or planned all along.

    A *cluster* with NotReady nodes is in an incident. Its outages that are under way at *from_s* then count towards the
    verdict, even if the simulated failure adds nothing.
    """
    has_failed_nodes = not all(node.ready for node in cluster.nodes)
    for impact in impacts:
        if not (impact.is_preexisting and impact.effect is Effect.DOWN and impact.outage):
            yield impact
        elif impact.object.kind != SERVICE or statuses.get(impact.name) not in WITHOUT_OUTAGE:
            yield replace(impact, is_incident=has_failed_nodes and impact.outage.start_s <= from_s)


def denial_impact(link: DeniedConnectionRow, namespace: str) -> Impact:
    """Return the impact of a row of the table ``refused_connections``. It concerns the namespaces at both ends."""
    end = link.caller if namespace in ("", object_ref(link.caller).namespace) else link.target
    denial = DeniedLink(link.caller, link.target, link.port, link.policy, link.source, link.from_s)
    subject, details = object_ref(end), structs.asdict(link)
    return Impact(subject, Effect.DENIED, link.why, denial, is_inferred=not link.is_certain, extra_details=details)


def race_impacts(races: Table[RaceRow]) -> Iterator[Impact]:
    """Yield an impact for each outcome in the table *races*, which depends on the order in which pods are scheduled."""
    for race in races.records():
        effect = Effect.MAY_GO_DOWN if race.outcome in SERVICE_OUTCOMES else Effect.DEPENDS_ON_ORDER
        yield Impact(object_ref(race.object, race.kind), effect, Reason(ReasonCode.SCHEDULING_ORDER))


def with_order_shares(impacts: Sequence[Impact], races: Table[RaceRow]) -> tuple[Impact, ...]:
    """Give each of *impacts* that only some scheduling orders cause its share, from the table *races*."""
    if not len(races):
        return tuple(impacts)
    shared = []
    for impact in impacts:
        share = None
        if impact.verdict is Verdict.BLOCKED:
            share = find_blocked_share(races)
        elif impact.is_down:
            # A host, cluster DNS or a request path has no row, but the object in which its outage begins does.
            has_row = impact.outage is not None and impact.outage.kind in JUDGED_OUTAGES and not is_route(impact)
            name = impact.name if has_row else str(impact.root_object)
            share = find_outage_share(races, [name], is_permanent=impact.is_permanent)
        elif impact.missing_pods:
            share = find_pending_share(races, [impact.name])
        shared.append(replace(impact, order_share=share))
    return tuple(shared)


def other_run_impacts(metrics: Table[RangeRow] | None, runs: int) -> Iterator[Impact]:
    """Yield what occurs in some of *runs* but not in the first. *metrics* is the table ``ranges``, if any."""
    for metric in metrics.records() if metrics else ():
        verdict = OTHER_RUN_VERDICTS.get(metric.measure)
        if verdict and metric.high and not metric.first and metric.kind != ranges.EXPECTATION:
            kind = metric.kind if metric.kind in (SERVICE, GROUP, CHANNEL, PATH, CONTROL_PLANE.kind) else WORKLOAD
            downtimes_s = {Verdict.OUTAGE: metric.high, Verdict.PERMANENT_OUTAGE: math.inf}
            subject = object_ref(metric.object, kind)
            yield Impact(
                subject,
                Effect.IN_OTHER_RUNS,
                "",
                OtherRuns(metric.measure, runs, metric.runs_above_zero, metric.high_seed),
                extra_details=structs.asdict(metric),
                downtime_s=downtimes_s.get(verdict),
                severity=verdict,
            )


def add_impacts(
    impacts: Iterable[Impact], observed: Iterable[Impact], classifier: ImpactClassifier, namespace: str = ""
) -> tuple[Impact, ...]:
    """Return *impacts*, a result of ``find_impacts``, together with what follows from further observations."""
    return sort_impacts([*impacts, *find_impacts(observed, classifier, namespace)])


def is_race(impact: Impact) -> bool:
    """Return True if *impact* comes from the table ``races``, which reports show separately."""
    return isinstance(impact.reason, Reason) and impact.reason.code is ReasonCode.SCHEDULING_ORDER


def _judge_as_groups(impacts: Sequence[Impact], classifier: ImpactClassifier) -> Iterator[Impact]:
    """Yield *impacts*, with the outage of a redundant member as lost redundancy if its groups outlast it.

    A failover is dropped where the object is down for longer anyway.
    """
    downtimes_s = {impact.vertex: impact.downtime_s or math.inf for impact in impacts if impact.effect is Effect.DOWN}
    for impact in impacts:
        downtime_s = impact.downtime_s or math.inf
        if impact.effect is Effect.FAILS_OVER and downtimes_s.get(impact.vertex, 0.0) >= downtime_s:
            continue
        groups = classifier.groups_covering(impact.vertex)
        is_outage = impact.effect in (Effect.DOWN, Effect.DOWN_AS_PLACED, Effect.MAY_GO_DOWN, Effect.AT_RISK)
        is_covered = groups and all(downtimes_s.get(group, 0.0) < downtime_s for group in groups)
        if is_outage and is_covered and not impact.is_preexisting:
            yield replace(impact, effect=Effect.LOSES_MEMBER, dependency=ObjectRef(*groups[0]), severity=None)
        else:
            yield impact


def _route_impacts(impacts: Sequence[Impact], classifier: ImpactClassifier) -> list[Impact]:
    """Return the worst impact on each host whose proxy or backend is down or may be."""
    by_host = dict[ObjectRef, Impact]()
    not_inherited = (Effect.IN_OTHER_RUNS, Effect.CONNECTIONS_FAIL)  # a host has an error series of its own
    downtimes = [impact for impact in impacts if impact.is_downtime and impact.effect not in not_inherited]
    for effect in sorted({impact.effect for impact in downtimes}, key=list(Effect).index):
        down = dict[Vertex, Impact]()
        for impact in downtimes:
            is_superseded = impact.is_preexisting and impact.vertex in down
            if impact.effect is effect and not (is_race(impact) or is_superseded):
                down[impact.vertex] = impact
        for host in classifier.hosts_behind(down) if down else ():
            if host not in by_host:
                for name, broken in _find_broken_routes(host, classifier.routes_by_host[host], down).items():
                    by_host.setdefault(name, _route_impact(name, broken, down))
    return list(by_host.values())


def _find_broken_routes(
    host: ObjectRef, routes: Sequence[Route], down: Mapping[Vertex, Impact]
) -> dict[ObjectRef, list[Route]]:
    """Group the *routes* that need a Service in *down* under their *host*, or under their path if others still work."""
    broken = [route for route in routes if route.proxy in down or route.backend in down]
    # A path that was unreachable all along cannot go down.
    newly_broken = [route for route in broken if not _is_always_down(route, down)]
    by_name = defaultdict[ObjectRef, list[Route]](list)
    for route in newly_broken or broken:
        is_whole_host = len(broken) == len(routes) or host.kind != HOST or route.path in ("", "/")
        by_name[host if is_whole_host else replace(host, name=host.name + route.path)].append(route)
    return by_name


def _without_hidden_overloads(impacts: Sequence[Impact], classifier: ImpactClassifier) -> list[Impact]:
    """Drop the overloads of workloads that are down, or all of whose Services are, for at least as long."""
    downtimes_s = {impact.vertex: impact.downtime_s or 0.0 for impact in impacts if impact.is_down}

    def is_hidden(overload: Impact) -> bool:
        subjects = classifier.graph.services_selecting(overload.vertex) or [overload.vertex]
        return min(downtimes_s.get(subject, -1.0) for subject in subjects) >= (overload.downtime_s or 0.0)

    return [impact for impact in impacts if not (impact.effect is Effect.OVERLOADED and is_hidden(impact))]


def _extend_by_overload(impact: Impact, overloads: Mapping[Vertex, Impact], classifier: ImpactClassifier) -> Impact:
    """Add to the ``extensions`` of an outage the longest of the *overloads* of the workloads that serve its object."""
    if not impact.is_down or impact.outage is None:
        return impact
    services = classifier.list_needed(impact)
    workloads = (workload for service in services for workload in classifier.graph.backends.get(service, [service]))
    causes = [overloads[workload] for workload in workloads if workload in overloads]
    if not causes:
        return impact
    longest = max(causes, key=lambda cause: cause.downtime_s or 0.0)
    overload = longest.payload_as(Overloaded).overload
    overlap_s = sum(
        max(0.0, min(end_s, down.to_s) - max(start_s, down.from_s))
        for start_s, end_s in overload.periods_s
        for down in impact.outage.intervals
    )
    extension = replace(longest, downtime_s=overload.duration_s - overlap_s, downtime_range_s=())
    return replace(impact, extensions=(extension, *impact.extensions))


def _overloaded_hosts(impacts: Sequence[Impact], classifier: ImpactClassifier) -> list[Impact]:
    """Return an impact for each host that stays reachable, but whose proxy or backend is overloaded."""
    overloads = {impact.vertex: impact for impact in impacts if impact.is_overload}
    down, backends = {impact.object for impact in impacts if impact.is_down}, classifier.graph.backends
    hosts = []
    for host, routes in classifier.routes_by_host.items() if overloads else ():
        services = (service for route in routes for service in route.services)
        causes = [overloads[key] for service in services for key in backends.get(service, ()) if key in overloads]
        if causes and host not in down:
            main = max(causes, key=lambda cause: (cause.verdict, cause.downtime_s))
            highest = max(route.impact_class for route in routes)
            hosts.append(replace(main, object=host, dependency=main.object, impact_class=highest, is_entry_point=True))
    return hosts


def _is_always_down(route: Route, down: Mapping[Vertex, Impact]) -> bool:
    causes = (down[vertex] for vertex in route.services if vertex in down)
    return any(cause.is_preexisting and cause.is_permanent for cause in causes)


def _route_impact(host: ObjectRef, routes: Sequence[Route], down: Mapping[Vertex, Impact]) -> Impact:
    """Build the impact on *host* from those on the proxies and backends of its broken *routes*."""
    proxies = dict.fromkeys(route.proxy for route in routes)
    vertices = dict.fromkeys((*proxies, *(route.backend for route in routes)))
    causes = [down[vertex] for vertex in vertices if vertex and vertex in down]
    if all(_is_always_down(route, down) for route in routes):
        causes = [cause for cause in causes if cause.is_preexisting]
    else:
        causes = [cause for cause in causes if not cause.is_preexisting] or causes
    main = max(causes, key=lambda cause: cause.downtime_s or 0.0)
    if main.counts_as is Meaning.DEGRADATION or not main.effect.kind.verdict.is_error:
        code = ReasonCode.PROXY_AT_RISK if main.vertex in proxies else ReasonCode.BACKEND_AT_RISK
    else:
        code = ReasonCode.PROXY_DOWN if main.vertex in proxies else ReasonCode.BACKEND_DOWN
    outage = _merge_outages(host, [cause.outage for cause in causes if cause.outage])
    downtime_s = main.downtime_s
    if outage and downtime_s is not None and not main.downtime_range_s:
        downtime_s = outage.downtime_s
    return replace(
        main,
        object=host,
        reason=Reason(code, main.name),
        downtime_s=downtime_s,
        targeted_s=None if main.targeted_s is None else max(cause.targeted_s or 0.0 for cause in causes),
        dependency=main.object,
        origin=main.origin or main.dependency,
        outage=outage,
        root_cause=None,
        impact_class=max((route.impact_class for route in routes), default=ImpactClass.CRITICAL),
        is_entry_point=True,
    )


def _merge_outages(host: ObjectRef, outages: Sequence[Outage]) -> Outage | None:
    """Return the outage of *host*, which is down whenever one of *outages* is under way."""
    merged: list[HealthInterval] = []
    for interval in sorted(interval for outage in outages for interval in outage.intervals):
        if merged and interval.from_s <= merged[-1].to_s:
            merged[-1] = merged[-1]._replace(to_s=max(merged[-1].to_s, interval.to_s))
        else:
            merged.append(interval)
    if not merged:
        return None
    return Outage(
        vertex=Vertex(host.kind, host.namespace, host.name),
        intervals=tuple(merged),
        is_permanent=any(outage.is_permanent for outage in outages),
        is_direct=False,
        is_preexisting=all(outage.is_preexisting for outage in outages),
        detection_margin_s=max(outage.detection_margin_s for outage in outages),
        crash_backoff_s=max(outage.crash_backoff_s for outage in outages),
    )
