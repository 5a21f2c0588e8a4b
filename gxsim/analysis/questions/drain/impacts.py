"""The impacts of a drain or an upgrade, from which its verdict follows."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from msgspec import structs

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.channel_stalls import with_channel_stalls
from gxsim.analysis.failures.outage.cluster_dns import KeptDns, find_kept_dns
from gxsim.analysis.failures.outage.connection_errors import find_stale_dns_errors
from gxsim.analysis.failures.outage.detectors import detect_run
from gxsim.analysis.failures.outage.effects import (
    DrainOutage,
    Effect,
    InterruptedJob,
    MissingPods,
    PodObstacle,
    UnselectedPods,
)
from gxsim.analysis.failures.outage.find_impacts import find_impacts, outage_impacts, race_impacts, with_order_shares
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.races import RaceRow
from gxsim.analysis.failures.outage.unprobed_starts import find_unprobed_starts
from gxsim.analysis.questions.drain import blockers
from gxsim.analysis.questions.drain.blockers import TOLERATES_CORDON, Obstacle
from gxsim.analysis.questions.drain.causes import DrainCauses
from gxsim.analysis.questions.drain.downtime import (
    DowntimeRange,
    QuorumDowntime,
    ServiceDowntime,
    measure_downtime,
    measure_quorums,
    measure_services,
    widen_quorums,
    widen_services,
)
from gxsim.analysis.questions.drain.evictions import NEW_NODE, NOT_ON_UNCORDON, UNCORDON, EvictionRow
from gxsim.analysis.questions.drain.jobs import DrainJobRow
from gxsim.analysis.questions.drain.outages import build_quorums_table, build_services_table, is_data_lost
from gxsim.analysis.questions.drain.upgrade_run import FORCED, LOST_VOLUME
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.selection import workloads_without_service
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, DNS, ENTRY, GROUP, NODE, PATH, SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.causes import format_cause
from gxsim.simulation.upgrade import NodeUpgrade, blocked_s

MODEL_KINDS = (PATH, ENTRY, CHANNEL)
TRAFFIC_KINDS = (*MODEL_KINDS, DNS.kind)
# Obstacles with any other cause leave a pod without a running replacement.
SIDE_EFFECTS = {
    blockers.HOST_PATH: Effect.LEAVES_FILES,
    blockers.LOCAL_DATA: Effect.STARTS_EMPTY,
    Cause.BARE_POD: Effect.POD_DELETED,
    Cause.UNSIMULATED_OWNER: Effect.POD_DELETED,
    "one-off pod": Effect.POD_DELETED,
    Cause.FAILED_JOB: Effect.JOB_FAILS,
    blockers.LOST_VOTER: Effect.LOSES_VOTER,
    blockers.LOST_MAJORITY: Effect.BREAKS_QUORUM,
    blockers.LOST_WEBHOOK: Effect.REJECTS_PODS,
    NEW_NODE: Effect.WAITS_FOR_NODE,
    Cause.PDB: Effect.EVICTION_DELAYED,
    TOLERATES_CORDON: Effect.RETURNS_TO_NODE,
    FORCED: Effect.DELETED_BY_FORCE,
    blockers.OUT_OF_MEMORY: Effect.OUT_OF_MEMORY,
}


@dataclass(frozen=True, slots=True)
class Observations:
    """The unclassified results of a plan's simulations: *outages*, effects on *pods*, and *unprobed* starts.

    *services* and *quorums* hold the ranges of their downtime. *kept_dns* is set only if every run has it.
    """

    outages: tuple[Impact, ...] = ()
    pods: tuple[Impact, ...] = ()
    unprobed: tuple[Impact, ...] = ()
    services: tuple[ServiceDowntime, ...] = ()
    quorums: tuple[QuorumDowntime, ...] = ()
    kept_dns: KeptDns | None = None
    classifier: ImpactClassifier | None = field(default=None, compare=False)  # kept for the first run only

    def hide_from_targets(self) -> Observations:
        """Return a copy whose downtime does not count against recovery targets."""
        return replace(
            self,
            outages=tuple(replace(impact, targeted_s=0.0) for impact in self.outages),
            services=tuple(replace(item, downtime=replace(item.downtime, targeted_s=0.0)) for item in self.services),
            quorums=tuple(replace(item, downtime=replace(item.downtime, targeted_s=0.0)) for item in self.quorums),
        )

    def merge(self, other: Observations, *, is_run: bool) -> Observations:
        """Add what only *other* shows, which used another seed if *is_run* is set, and otherwise other pod timings."""
        down = {impact.object for impact in self.outages}
        known = {(impact.object, impact.effect) for impact in self.pods}
        pods = [impact for impact in other.pods if (impact.object, impact.effect) not in known]
        if not is_run:  # damage that appears only with extreme start-up or shutdown times is possible, not certain
            pods = [replace(impact, severity=min(impact.verdict, Verdict.UNKNOWN)) for impact in pods]
        outages = (replace(impact, effect=Effect.MAY_GO_DOWN) for impact in other.outages if impact.object not in down)
        counterparts = {impact.object: impact for impact in other.outages if _has_own_range(impact)}
        widened = (_widen_downtime(impact, counterparts.get(impact.object)) for impact in self.outages)
        targeted = (impact for impact in other.outages if impact.targeted_s != 0)
        direct = {impact.object: impact for impact in targeted if impact.outage and impact.outage.is_direct}
        widened = (_widen_own_outage(impact, direct.get(impact.object)) for impact in widened)
        return replace(
            self,
            outages=(*widened, *outages),
            pods=(*self.pods, *pods),
            services=widen_services(self.services, other.services, is_run=is_run),
            quorums=widen_quorums(self.quorums, other.quorums, is_run=is_run),
            kept_dns=self.kept_dns if other.kept_dns else None,
        )


def _has_own_range(impact: Impact) -> bool:
    """Return True if the range of the downtime is kept in *impact*, because it is about no Service or quorum."""
    return isinstance(impact.payload, UnselectedPods | DrainOutage)


def _widen_downtime(impact: Impact, other: Impact | None) -> Impact:
    """Return *impact* with a range of downtime that covers *other*, unless either is permanent."""
    if other is None or not _has_own_range(impact) or impact.is_permanent or other.is_permanent:
        return impact
    downtimes_s = (*impact.downtimes_s, *other.downtimes_s)
    targeted_s = max(impact.targeted_s or 0.0, other.targeted_s or 0.0)
    return replace(impact, downtime_range_s=(min(downtimes_s), max(downtimes_s)), targeted_s=targeted_s)


def _widen_own_outage(impact: Impact, other: Impact | None) -> Impact:
    """Return *impact* with an ``own_outage`` that is at least as long as that in the run of *other*."""
    others = other and (other.own_outage or other.outage)
    if impact.own_outage and others and others.downtime_s > impact.own_outage.downtime_s:
        return replace(impact, own_outage=others)
    return impact


def observe_drains(
    run: ObservedRun,
    obstacles: Sequence[Obstacle],
    evictions: Table[EvictionRow],
    turns: Sequence[NodeUpgrade] | None = None,
) -> Observations:
    """Collect the impacts of one simulated drain, or of an upgrade with these *turns*."""
    is_upgrade = turns is not None
    start, health, outages = run.start, run.health, run.new_outages
    kinds = (SERVICE, *MODEL_KINDS) if is_upgrade else (SERVICE, *TRAFFIC_KINDS)
    judged = (outage for outage in outages if outage.vertex.kind in kinds)
    end = health.timeline.state
    workloads = {end.pod_key(pod): pod for pod in range(len(end.pod_names))} if obstacles or len(evictions) else {}
    ends = {eviction.pod: eviction.until for eviction in evictions.records()}

    def pod_impact(obstacle: Obstacle, effect: Effect) -> Impact:
        subject = object_ref(obstacle.pod) if obstacle.pod else ObjectRef(NODE, "", obstacle.node)
        if obstacle.pod in workloads:
            subject = object_ref(pod_workload_key(end, workloads[obstacle.pod]))
        return _obstacle_impact(subject, obstacle, effect, until=ends.get(obstacle.pod) or UNCORDON)

    pods = []
    for obstacle in obstacles:
        is_back_after_reboot = is_upgrade and ends.get(obstacle.pod) != NOT_ON_UNCORDON
        pods.append(pod_impact(obstacle, _obstacle_effect(start.state, obstacle, is_brief=is_back_after_reboot)))
    explained = {impact.obstacle.pod for impact in pods if impact.obstacle and impact.missing_pods}
    for eviction in evictions.records():
        is_missing = eviction.until in (UNCORDON, NOT_ON_UNCORDON)
        if is_missing and eviction.cause not in (NEW_NODE, Cause.DAEMON_SET) and eviction.pod not in explained:
            why = Reason(ReasonCode.EVICTED_POD_MISSING, details={"cause": format_cause(eviction.cause)})
            obstacle = Obstacle(eviction.node, eviction.pod, eviction.cause, why, remedy="")
            pods.append(pod_impact(obstacle, Effect.PODS_MISSING))
    pods += detect_run(run)
    deleted = {impact.name for impact in pods if impact.effect is Effect.POD_DELETED}
    unselected = _workload_outages(start.state, health, [outage for outage in outages if outage.name not in deleted])
    unselected = (_without_blocked_time(impact, health, turns or ()) for impact in unselected)
    down = with_channel_stalls(outage_impacts(judged, health), health, run.from_s, start.seed)
    if turns:
        down = [_as_upgrade_outage(impact, health, turns) for impact in down]
        pods += find_stale_dns_errors(run)
    causes = DrainCauses(run, [impact for impact in pods if _stops_pod(impact, is_upgrade=is_upgrade)])
    impacts = (_with_blocked_waits(causes.record(impact), turns or ()) for impact in (*down, *unselected))
    return Observations(
        outages=tuple(impacts),
        pods=tuple(pods),
        unprobed=tuple(find_unprobed_starts(health, run.from_s)),
        services=measure_services(health, outages, turns or ()),
        quorums=tuple(measure_quorums(health, turns or ())),
        kept_dns=find_kept_dns(health),
    )


def _stops_pod(impact: Impact, *, is_upgrade: bool) -> bool:
    """Return True if the obstacle of *impact* leaves its pod down, and does not only block or have a side effect."""
    if impact.obstacle is None or impact.obstacle.blocks:
        return False
    cause = impact.obstacle.cause
    is_deleted = cause in (Cause.BARE_POD, Cause.UNSIMULATED_OWNER, blockers.OUT_OF_MEMORY)
    return is_deleted or (is_upgrade and cause == TOLERATES_CORDON) or cause not in SIDE_EFFECTS


def _workload_outages(start: ClusterState, health: Health, outages: Iterable[Outage]) -> Iterator[Impact]:
    """Yield an impact for each of *outages* that takes down a workload without a Service."""
    down = [outage for outage in outages if outage.kind is OutageKind.WORKLOAD and outage.is_certain]
    members = workloads_without_service(start) if down else {}
    for outage in down:  # an input without Deployments has the pods under their ReplicaSets
        keys = [health.timeline.state.owners[row].key for row in health.graph.workloads.get(outage.vertex, ())]
        if outage.name not in members and keys and all(key in members for key in keys):
            members[outage.name] = [pod for key in keys for pod in members[key]]
    for impact in outage_impacts((outage for outage in down if outage.name in members), health):
        ready = (pod for pod in members[impact.name] if start.pod_active[pod] and start.pod_ready[pod])
        yield replace(impact, payload=UnselectedPods(tuple(map(start.pod_key, ready))), targeted_s=impact.downtime_s)


def _without_blocked_time(impact: Impact, health: Health, turns: Sequence[NodeUpgrade]) -> Impact:
    """Return the outage of a workload without the waits for blocked drains, which that of a Service omits too."""
    assert impact.outage is not None
    downtime = measure_downtime(health.timeline, impact.outage.intervals, turns)
    if impact.is_permanent or not downtime.blocked_nodes:
        return impact
    payload = impact.payload_as(UnselectedPods)._replace(blocked_nodes=downtime.blocked_nodes)
    return replace(impact, downtime_s=downtime.total_s, targeted_s=downtime.targeted_s, payload=payload)


def _as_upgrade_outage(impact: Impact, health: Health, turns: Sequence[NodeUpgrade]) -> Impact:
    """Count the outage of a path, population or channel like that of a Service: without waits for blocked drains."""
    if impact.object.kind not in MODEL_KINDS or not impact.is_down or impact.is_permanent:
        return impact
    assert impact.outage is not None
    downtime = measure_downtime(health.timeline, impact.outage.intervals, turns)
    if downtime.blocked_nodes:
        impact = replace(impact, downtime_s=downtime.total_s, downtime_range_s=())
    return replace(impact, targeted_s=max(impact.downtimes_s), payload=DrainOutage(downtime.blocked_nodes))


def _with_blocked_waits(impact: Impact, turns: Sequence[NodeUpgrade]) -> Impact:
    """Note the waits for blocked drains in each part of the outage of *impact*, since its root causes judge those."""
    given_up = [turn for turn in turns if turn.given_up_s is not None]
    if not (given_up and impact.outage):
        return impact

    def note_waits(outage: Outage) -> Outage:
        waits_s = (blocked_s(given_up, interval.from_s, interval.to_s) for interval in outage.intervals)
        return replace(outage, blocked_s=sum(waits_s))

    extensions = []
    for extension in impact.extensions:
        assert extension.outage is not None
        outage = note_waits(extension.outage)
        extensions.append(replace(extension, outage=outage, downtime_s=outage.downtime_s))
    own_outage = note_waits(impact.own_outage) if impact.own_outage else None
    return replace(impact, outage=note_waits(impact.outage), own_outage=own_outage, extensions=tuple(extensions))


def obstacle_verdict(state: ClusterState, obstacle: Obstacle) -> Verdict:
    """Return the verdict on the harm that *obstacle* does apart from outages and Pending pods, such as data loss."""
    effect = _obstacle_effect(state, obstacle, is_brief=False)
    return Verdict.OK if effect is Effect.PODS_MISSING else _obstacle_impact(CLUSTER, obstacle, effect).verdict


def find_obstacle_impact(state: ClusterState, obstacle: Obstacle) -> Impact:
    """Return the impact of *obstacle* on the workload of its pod in *state*, or on its node if it has no pod."""
    pod = next((pod for pod in state.bound_pods().tolist() if state.pod_key(pod) == obstacle.pod), None)
    subject = ObjectRef(NODE, "", obstacle.node) if pod is None else object_ref(pod_workload_key(state, pod))
    return _obstacle_impact(subject, obstacle, _obstacle_effect(state, obstacle, is_brief=False))


def _obstacle_impact(subject: ObjectRef, obstacle: Obstacle, effect: Effect, until: str = "") -> Impact:
    """Build the impact of *obstacle* on its workload *subject*. *until* is when the pod runs again."""
    # A lost voter can still be moved before the drain, and a lost quorum has its own impact.
    severity = Verdict.WARNING if effect is Effect.LOSES_VOTER else None
    payload = MissingPods(1) if effect is Effect.PODS_MISSING else None
    row = PodObstacle(**structs.asdict(obstacle), until=until)
    return Impact(subject, effect, obstacle.why, payload, severity=severity, obstacle=row, extra_details={"pods": 1})


def _obstacle_effect(start: ClusterState, obstacle: Obstacle, *, is_brief: bool) -> Effect:
    """Return what *obstacle* does to its pod. With *is_brief*, a pod that cannot move waits only for a reboot."""
    if obstacle.blocks:
        return Effect.BLOCKS_DRAIN
    is_unused_volume = isinstance(obstacle.why, Reason) and obstacle.why.code is ReasonCode.UNUSED_VOLUME_ON_NODE
    if obstacle.why == LOST_VOLUME or is_unused_volume or is_data_lost(start, obstacle):
        return Effect.DATA_LOST
    if obstacle.cause in SIDE_EFFECTS:
        return SIDE_EFFECTS[obstacle.cause]
    return Effect.WAITS_FOR_REBOOT if is_brief and obstacle.cause != blockers.PREEMPTED else Effect.PODS_MISSING


def find_plan_impacts(
    observed: Observations, *, jobs: Table[DrainJobRow], races: Table[RaceRow], course: Verdict
) -> tuple[Impact, ...]:
    """Return the impacts of a plan on the whole cluster, with the downtimes over all runs.

    *course* is the verdict on whether the drains finish.
    """
    assert observed.classifier is not None
    impacts = [*_service_impacts(observed.outages, observed.services), *_quorum_impacts(observed.quorums)]
    impacts += _without_repeats([*observed.pods, *map(_job_impact, jobs.records())])
    traffic = (impact for impact in observed.outages if impact.object.kind in TRAFFIC_KINDS)
    # A Service or quorum stands for the risk to a path or channel, but none does for that to an entry point.
    impacts += (impact for impact in traffic if impact.effect is Effect.DOWN or impact.object.kind == ENTRY)
    impacts += (impact for impact in observed.outages if isinstance(impact.payload, UnselectedPods))
    impacts += race_impacts(races)
    if course is not Verdict.OK:
        impacts.append(Impact(CLUSTER, Effect.DRAIN_BLOCKED, severity=course))
    return with_order_shares(find_impacts(impacts, observed.classifier), races)


def _job_impact(job: DrainJobRow) -> Impact:
    interrupted = InterruptedJob(job.kind, job.fewest_failed, job.assumed_run_s)
    return Impact(
        object_ref(job.object, job.kind), Effect.JOB_FAILS, payload=interrupted, extra_details=structs.asdict(job)
    )


def _without_repeats(impacts: Sequence[Impact]) -> list[Impact]:
    """Drop what a detector has found if an obstacle or a row of the table ``jobs`` says the same in more detail."""
    detailed, detected = [], []
    for impact in impacts:
        if impact.obstacle or isinstance(impact.payload, InterruptedJob):
            detailed.append(impact)
        else:
            detected.append(impact)
    known = {(impact.name, impact.effect) for impact in detailed}
    known_effects = {impact.effect for impact in detailed}
    without_files = {impact.name for impact in detailed if impact.loses_files}

    def is_repeat(impact: Impact) -> bool:
        if impact.object.kind == GROUP:  # its obstacles name the members
            return impact.effect in known_effects
        return (impact.name, impact.effect) in known or (impact.loses_files and impact.name in without_files)

    return [*detailed, *(impact for impact in detected if not is_repeat(impact))]


def limit_to_namespace(impacts: Iterable[Impact], namespace: str) -> tuple[Impact, ...]:
    """Drop the Services, hosts and Jobs of other namespaces. Blockers, side effects and quorums stay cluster-wide."""

    def is_kept(impact: Impact) -> bool:
        is_cluster_wide = impact.obstacle is not None or impact.object.kind == GROUP
        return is_cluster_wide or impact.object.namespace in ("", namespace)

    return tuple(filter(is_kept, impacts) if namespace else impacts)


def _service_impacts(outages: Iterable[Impact], services: Sequence[ServiceDowntime]) -> Iterator[Impact]:
    """Yield an impact for each of *services*, with the root cause that *outages* give."""
    by_object = {impact.object: impact for impact in outages}
    for service, details in zip(services, build_services_table(services).rows(), strict=True):
        downtime = service.downtime
        impact = _with_downtime(by_object[object_ref(service.name, SERVICE)], downtime)
        impact = replace(impact, payload=DrainOutage(downtime.blocked_nodes), extra_details=details)
        yield impact if service.is_certain else replace(impact, effect=Effect.AT_RISK)
        if service.at_risk_s == math.inf and downtime.fastest_s < math.inf:
            # That has a cause of its own, such as an inferred dependency that stays down.
            risk = next(iter(impact.extensions), Impact(impact.object, Effect.AT_RISK, impact.reason))
            yield replace(risk, downtime_s=math.inf)


def _quorum_impacts(quorums: Sequence[QuorumDowntime]) -> Iterator[Impact]:
    """Yield an impact for each consensus group without quorum, and for the API server if it goes down."""
    groups = [group for group in quorums if group.downtime.occurs]
    for group, details in zip(groups, build_quorums_table(groups).rows(), strict=True):
        subject = ObjectRef(*CONTROL_PLANE) if group.is_api_server else object_ref(group.name, GROUP)
        payload = DrainOutage(group.downtime.blocked_nodes, group.lowest_up, group.members)
        impact = Impact(subject, Effect.DOWN, "", payload, extra_details=details)
        if group.never_had_majority:
            yield replace(impact, is_preexisting=True, is_incident=True, severity=Verdict.WARNING)
        else:
            yield _with_downtime(impact, group.downtime)


def _with_downtime(impact: Impact, downtime: DowntimeRange) -> Impact:
    return replace(
        impact,
        effect=Effect.DOWN if downtime.outages else Effect.MAY_GO_DOWN,  # the latter with another seed or slower pods
        downtime_s=downtime.total_s if downtime.outages and downtime.slowest_s < math.inf else downtime.slowest_s,
        downtime_range_s=(downtime.fastest_s, downtime.slowest_s),
        targeted_s=downtime.targeted_s,
    )
