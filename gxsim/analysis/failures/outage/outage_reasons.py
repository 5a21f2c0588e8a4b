"""Explain why a Service or workload is down after a failure, as ``Reason`` values."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import chain
from operator import itemgetter
from typing import NamedTuple

import numpy as np

from gxsim.analysis.failures.outage.lost_data import LostData
from gxsim.analysis.failures.outage.roles import explain_failover, failover_remarks
from gxsim.analysis.failures.outage.simulated_failure import (
    PERMANENT_FAILURE_HORIZON_S,
    RECOVERY_S,
    SPOT_INTERRUPTION,
    KindAndKey,
    SimulatedFailure,
    identify_workload,
)
from gxsim.analysis.fit.placement.new_node import NewNodePredictor
from gxsim.analysis.fit.placement.unschedulable import (
    explain_blockers,
    explain_denial,
    explain_node_autoscaling,
    explain_prediction,
)
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.kubelet.replication_slots import ReplicationSlotStates
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import ClusterState, pod_top_owners, pod_workload_key, pod_workload_kind
from gxsim.kube.state.operators import managed_groups
from gxsim.kube.state.ownership import describe_unsimulated_owner
from gxsim.kube.state.roles import follows_role
from gxsim.kube.state.selection import all_member_pods, get_service_table, long_running_services, service_membership
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.names import is_in_namespace, name_in
from gxsim.model.k8s.pod import DEFAULT_TOLERATION_S
from gxsim.simulation.dependencies.endpoints import ready_series, series_since
from gxsim.simulation.dependencies.graph import Vertex, service_vertex
from gxsim.simulation.dependencies.outages import OutageKind
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.dependencies.root_cause import immediate_reason as first_reason
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import blames_stopped_component
from gxsim.simulation.results.events import is_out_of_memory
from gxsim.simulation.results.health import FailingRow
from gxsim.simulation.results.node_pools import recorded_refusals, refusal_table, uncertain_workloads
from gxsim.simulation.results.pods import find_cached_image_recoveries
from gxsim.simulation.results.services import ServiceEndpointsRow, service_table
from gxsim.simulation.results.unrecovered import UnrecoveredRow
from gxsim.util.units import listed

MAX_REASONS = 3


def summarise_unready_pods(unrecovered: Iterable[UnrecoveredRow]) -> Reason | None:
    """Summarise why the pods in the typed rows of the table ``unrecovered`` are not serving, or return None.

    Pods with the same reason are grouped. Existing pods come before those that were never created.
    """
    existing, missing = defaultdict[Reason, list[str]](list), Counter[Reason]()
    for row in unrecovered:
        if isinstance(row.why, Reason) and row.pod:
            existing[row.why].append(row.pod)
        elif isinstance(row.why, Reason):
            missing[row.why] += row.pods
    parts = [reason.wrap(ReasonCode.PODS_NOT_SERVING, pods=tuple(pods)) for reason, pods in existing.items()]
    for reason, count in missing.items():
        code = ReasonCode.PODS_WAIT_FOR_ORDINAL if reason.cause is Cause.ORDER else ReasonCode.PODS_NOT_CREATED
        parts.append(reason.wrap(code, reason.object, count=count))
    return parts[0].also(*parts[1:MAX_REASONS]) if parts else None


IMMEDIATE_S = 2.0  # an outage that begins within this time is a direct effect of the failure
AFTER_REPAIR_CHECKS_S = (120.0, 600.0)  # assumed: what is down this long after the repair is not merely starting
# assumed: a Service that is down this long despite an endpoint is not just waiting for others to start
DEPENDENCY_GRACE_S = 60.0
MIN_DELAY_SHARE = 0.1  # delays below this fraction of the downtime are not mentioned
MIN_STARTUP_S = 60  # nor is a shorter start of a pod, unless it is most of the downtime
CAUSE_SUMMARIES = {
    Cause.TERMINATION: ReasonCode.REPLACEMENT_WAITS_FOR_NODE,
    Cause.BARE_POD: ReasonCode.NO_CONTROLLER,
    Cause.QUORUM: ReasonCode.NO_CONTROL_PLANE,
    Cause.CONTROL_PLANE: ReasonCode.NO_CONTROL_PLANE,
    Cause.NOT_EVICTED: ReasonCode.TOO_MANY_NODES_DOWN,
    Cause.NODE_NAME: ReasonCode.PINNED_BY_NODE_NAME,
}
# For these causes the pod's own reason is shown.
DETAILED_CAUSES = {
    Cause.IMAGE,
    Cause.IMAGE_NEVER_PULLED,
    Cause.LOCAL_IMAGE,
    Cause.REGISTRY,
    Cause.IMAGE_DISK,
    Cause.POD_NETWORK,
    Cause.DATA_LOST,
    Cause.MISSING_PVC,
    Cause.ORDER,
    Cause.NOT_READY,
    Cause.GATED,
    Cause.DEPENDENCY,
    Cause.PROBE,
}
# These imply where the pods ran.
SELF_CONTAINED_CODES = {
    ReasonCode.VOLUMES_AFFECTED,
    ReasonCode.VOLUMES_ASSUMED_AFFECTED,
    ReasonCode.NO_NODES,
    ReasonCode.NO_NODE_FITS,
    ReasonCode.SELECTOR_MATCHES_NO_NODE,
}


class EndpointLoss(NamedTuple):
    """Why a Service or workload has no ready pod for a time, the *workloads* behind it, and whether that lasts."""

    why: Reason
    workloads: frozenset[str]
    is_permanent: bool


def find_endpoint_losses(failure: SimulatedFailure) -> dict[Vertex, EndpointLoss]:
    """Explain each outage in the failure's namespace in which a Service or workload loses its last ready pod."""
    state, intrinsic = failure.state, failure.health.intrinsic
    outages = [o for o in failure.outages if o.is_direct and is_in_namespace(o.name, failure.namespace)]
    workloads = {o.name: intrinsic.pods(o.vertex) for o in outages if o.kind is OutageKind.WORKLOAD}
    of_workloads = {series.name: series for series in ready_series(failure.timeline, workloads)} if workloads else {}
    series_by_kind = {OutageKind.SERVICE: intrinsic.series, OutageKind.WORKLOAD: of_workloads}
    services = {outage.name for outage in outages if outage.kind is OutageKind.SERVICE}
    members = long_running_services(state, get_service_table(state).find(services))
    remarks = failover_remarks(state, services, failure.surviving_pods())
    reasons, losses = OutageReasons(failure, LostData(failure)), {}
    for outage in outages:
        if not (series := series_by_kind.get(outage.kind, {}).get(outage.name)):
            continue
        series = series_since(series, failure.lost_s)
        if not (series.answering_at_start or outage.is_preexisting):  # the failure interrupts its start-up
            series = replace(series, answering_at_start=1)
        (row,) = service_table([series], failure.timeline.horizon_s).records()
        is_service = outage.kind is OutageKind.SERVICE
        pods = all_member_pods(members[outage.name]) if is_service else workloads[outage.name]
        if why := reasons.explain(pods, row):
            if is_service and outage.name in remarks:
                why = why.also(remarks[outage.name])
            owners = frozenset(pod_workload_key(state, pod) for pod in pods)
            losses[outage.vertex] = EndpointLoss(why, owners, is_permanent=row.none_to_s is None)
    return losses


def find_uncertain_workloads(failure: SimulatedFailure) -> frozenset[str]:
    """Return the workloads whose Pending pods may get a node from a pool that is not fully known."""
    state = failure.state
    return uncertain_workloads(refusal_table(state, recorded_refusals(state)) if state.cluster.node_pools else None)


def find_uncertain_recoveries(failure: SimulatedFailure) -> set[Vertex]:
    """Return the Services and workloads that stay down unless a pool that is not fully known adds a node."""
    uncertain, losses = failure.derive(find_uncertain_workloads), failure.derive(find_endpoint_losses)
    return {vertex for vertex, loss in losses.items() if loss.is_permanent and uncertain & loss.workloads}


class OutageReasons:
    """Explain the outages of one simulated failure.

    In its methods, *members* are the pod rows of a Service or workload, and *row* is its row of the table ``services``.
    """

    def __init__(self, failure: SimulatedFailure, data_loss: LostData):
        self.failure, self.data_loss, self.state, self.timeline = failure, data_loss, failure.state, failure.timeline

    def explain(self, members: Sequence[int], row: ServiceEndpointsRow) -> Reason | None:
        """Explain the downtime of a Service or workload, during the failure and after the repair.

        *members* are its pod rows, and *row* is its table row. Return None if it has no downtime.
        """
        if not row.none_s:
            return None
        return self._explain_during_failure(members, row).also(self.explain_after_repair(members, row.none_to_s))

    def explain_after_repair(self, members: Sequence[int], recovered_s: float | None) -> Reason | None:
        """Explain why *members* are still not serving well after the repair. Return None if they are.

        Their downtime ends at *recovered_s*, which is None if it lasts until the end of the run.
        """
        after_s = self._choose_check_delay_s(recovered_s)
        if after_s is None:
            return None
        workloads = {identify_workload(self.state, pod) for pod in members}
        names = {self.state.pod_names[pod] for pod in members}
        rows = [row for row in self.failure.unrecovered_after(after_s) if (row.kind, row.workload) in workloads]
        rows = [row for row in rows if row.pod in names or not row.pod] or rows
        if recovered_s is not None and all(row.cause == "starting" for row in rows):
            return None  # ``_slow_restart`` reports this
        summary = summarise_unready_pods(rows)
        return summary.wrap(ReasonCode.STILL_DOWN_AFTER_REPAIR, after_s=after_s) if summary else None

    def root_cause_after_repair(self, vertex: Vertex, failing: FailingRow) -> Reason | None:
        """Return the root cause of *vertex* well after the repair, if it differs from that in its *failing* row."""
        after_s = self._choose_check_delay_s(failing.to_s)
        causes = [] if after_s is None else self._root_causes.chain(vertex, self.failure.ends_s + after_s)
        if not causes or str(reason := first_reason(causes)) == str(failing.why):
            return None
        return reason.wrap(ReasonCode.AFTER_REPAIR)

    def root_cause_despite_endpoint(self, service: Vertex, recovered_s: float) -> Reason | None:
        """Return why *service* is still down well after it regained an endpoint at *recovered_s*, or None."""
        later_s = recovered_s + DEPENDENCY_GRACE_S
        is_down = later_s < self.timeline.horizon_s and self.failure.health.states.overall(service).at(later_s) == FAILS
        return first_reason(self._root_causes.chain(service, later_s)) if is_down else None

    def _choose_check_delay_s(self, to_s: float | None) -> float | None:
        """Choose how long after the repair to examine an outage that ends at *to_s* (None if it never does).

        Return None if there is no repair, or the outage ends soon after it or without it.
        """
        if self.failure.duration_s is None:
            return None
        if to_s is None:
            return RECOVERY_S
        if self.failure.is_repair_moot:
            return None
        return max((after_s for after_s in AFTER_REPAIR_CHECKS_S if self.failure.ends_s + after_s < to_s), default=None)

    @cached_property
    def _root_causes(self) -> RootCauseFinder:
        return RootCauseFinder(self.failure.health)

    @cached_property
    def _services_with_roles(self) -> dict[str | None, Service]:
        """The Services that follow a role of an operator's pods, by ``namespace/name``."""
        groups = [group for group in managed_groups(self.state) if group.component.role]
        services = self.state.cluster.services
        return {s.key: s for group in groups for s in services if follows_role(self.state, s, group)}

    def _explain_during_failure(self, members: Sequence[int], row: ServiceEndpointsRow) -> Reason:
        """Explain why none of *members* is ready while the failure lasts."""
        assert row.none_from_s is not None
        if external := self._root_causes.external_cause(service_vertex(row.service)):
            return external.reason
        if by_probe := self._root_causes.dependency_stop_reason(members, row.none_from_s):
            return by_probe
        if service := self._services_with_roles.get(row.service):
            if by_role := explain_failover(self.timeline, service, row.none_from_s):
                return by_role
            periods = service_membership(self.state, service)
            members = np.flatnonzero(periods.pods[periods.period(np.array(row.none_from_s))]).tolist()
        if row.none_from_s > self.failure.lost_s + IMMEDIATE_S and not self._are_reclaimed(members):
            return self._explain_delayed_outage(members, row.none_from_s)
        ready = [pod for pod in members if self.failure.ready[pod]]
        pods = ready or [pod for pod in members if self.failure.unready[pod]]
        if not pods:
            return Reason(ReasonCode.LAST_POD_NOT_READY)
        if self.failure.failed_pods.issuperset(pods):
            return Reason(ReasonCode.ALL_PODS_FAIL)
        if row.none_to_s is not None and (row.none_to_s < self.failure.ends_s or self.failure.is_repair_moot):
            placement = self._describe_placement(pods, members)
            if (created_s := self._find_first_creation_s(pods)) is not None:
                placement = placement.with_details(replaced_after_s=created_s - self.failure.lost_s)
            return placement.also(*self._list_caveats(pods), *self._replacement_delays(pods, row.none_s))
        pods_by_cause: dict[str, list[int]] = {}
        for pod in pods:
            if missing := self.failure.why_not_replaced(pod):
                pods_by_cause.setdefault(missing.cause, []).append(pod)
        why = self._describe_placement(pods, members)
        if len(pods_by_cause) > 1:
            why = why.also(*self._explain_groups(pods_by_cause.values()))
        elif pods_by_cause and (reason := self._explain_not_replaced(pods)):
            why = _combine_with_placement(why, reason)
        return why.also(*self._slow_restart(pods, row.none_s))

    def _are_reclaimed(self, members: Sequence[int]) -> bool:
        """Return True if all ready *members* ran on Spot nodes that got a notice, and so stop only after it."""
        is_reclaim = any(fault.action == SPOT_INTERRUPTION for fault in self.failure.run.spec.faults)
        ready = {pod for pod in members if self.failure.ready[pod]}
        return is_reclaim and ready.issubset(self.failure.pods_on_failed_nodes)

    def _explain_delayed_outage(self, members: Sequence[int], from_s: float) -> Reason:
        """Explain why the last of *members* stops some time after the failure, for example by preemption."""
        names = (self.state.pod_key(pod) for pod in members if self.failure.ready[pod])
        positions = [self._first_kills[name] for name in names if name in self._first_kills]
        if not positions:
            filled = {wal.primary.claim for wal in self.state.records.read(ReplicationSlotStates).fillings(from_s)}
            templates = (self.state.template_of(pod) for pod in members)
            is_filled = any(not filled.isdisjoint(template.claim_keys) for template in templates)
            return Reason(ReasonCode.SLOT_FILLS_VOLUME if is_filled else ReasonCode.LAST_POD_STOPS_LATER)
        event = self.timeline.events[min(positions)]
        if event.reason != "Preempted":
            return Reason(ReasonCode.DISPLACED_PODS_CAUSE_OOM)
        preemptor = self._pods_by_key.get(event.related)
        name = event.related if preemptor is None else pod_workload_key(self.state, preemptor)
        return Reason(ReasonCode.PREEMPTED_BY, name)

    @cached_property
    def _first_kills(self) -> dict[str, int]:
        """The position of each pod's first Event of a preemption or a lack of memory after the failure, by pod key."""
        positions: dict[str, int] = {}
        for position, event in enumerate(self.timeline.events):
            if event.time_s >= self.failure.lost_s and (event.reason == "Preempted" or is_out_of_memory(event)):
                positions.setdefault(event.name, position)
        return positions

    @cached_property
    def _pods_by_key(self) -> dict[str, int]:
        """The first pod row with each key."""
        return {self.state.pod_key(pod): pod for pod in reversed(range(len(self.state.pod_names)))}

    def _describe_placement(self, pods: Sequence[int], members: Sequence[int]) -> Reason:
        """State that the affected *pods*, out of all *members*, ran at the location of the failure."""
        state, before = self.state, self.failure.start.state
        is_active, owners_before = before.pod_active, pod_top_owners(before)
        at_start = {pod for pod in members if pod < len(is_active) and is_active[pod]}
        has_other_roles = any(  # the same workload has pods outside this Service
            not at_start.issuperset(np.flatnonzero(is_active & (owners_before == owner)).tolist())
            for owner in set(pod_top_owners(state)[list(pods)].tolist())
        )
        are_replicas = {pod_workload_kind(state, pod) for pod in pods} <= {"Deployment", "StatefulSet", "ReplicaSet"}
        noun = name_replica(state, pods[0]) if are_replicas and not has_other_roles else "pod"
        ready = "ready " if len(at_start) > len(pods) else ""
        code = {1: ReasonCode.ONLY_POD_AFFECTED, 2: ReasonCode.BOTH_PODS_AFFECTED}.get(len(pods))
        details = {"count": len(pods), "noun": f"{ready}{noun}", "place": self.failure.location_phrase}
        return Reason(code or ReasonCode.ALL_PODS_AFFECTED, details=details)

    def _replacement_delays(self, pods: Sequence[int], downtime_s: float) -> Iterator[Reason]:
        """Yield what delays the first replacement of *pods*, beyond detection and the default toleration.

        Only delays that make up a notable share of *downtime_s* count. Start-up counts if it takes more than half.
        """
        state, min_delay_s = self.state, MIN_DELAY_SHARE * downtime_s
        fates = {pod: self.failure.fates[pod] for pod in pods if pod in self.failure.fates}
        replaced = {pod: fate for pod, fate in fates.items() if fate.created_s is not None}
        serving_s = {pod: fate.serving_s for pod, fate in replaced.items() if fate.serving_s is not None}
        if not serving_s:
            return
        pod = min(serving_s, key=serving_s.__getitem__)
        fate = fates[pod]
        assert fate.created_s is not None
        assert fate.bound_s is not None
        replacement = f"{state.template_of(pod).namespace}/{fate.successor}"
        if fate.noticed_s is not None and fate.evicted_s is not None:
            stayed_s = fate.evicted_s - fate.noticed_s
            tolerated_s = self.failure.unreachable_toleration_s(pod)
            if DEFAULT_TOLERATION_S < tolerated_s <= stayed_s:
                yield Reason(ReasonCode.LONG_TOLERATION, details={"toleration_s": tolerated_s})
            if stayed_s - tolerated_s > min_delay_s:
                yield Reason(ReasonCode.EVICTIONS_RATE_LIMITED)
        is_created_late = fate.evicted_s is not None and fate.created_s - fate.evicted_s > min_delay_s
        if is_created_late and (denial := self.failure.pod_reasons.denial(int(pod_top_owners(state)[pod]))):
            yield explain_denial(denial)
        waited_s, events = fate.bound_s - fate.created_s, self.failure.pod_reasons.last_events
        if waited_s > min_delay_s and fate.successor_node not in self.failure.start.state.node_index:
            yield Reason(ReasonCode.WAITS_FOR_NEW_NODE, details={"pending_s": waited_s})
        elif waited_s > min_delay_s and ("Pod", replacement, "FailedScheduling") in events:
            yield Reason(ReasonCode.PENDING_FOR_A_TIME, details={"pending_s": waited_s})
            if new_node_hint := explain_node_autoscaling(state, pod):
                yield new_node_hint
        detach_s = self._find_detach_wait_s(replacement, fate.bound_s, serving_s[pod])
        if detach_s > min_delay_s:
            yield Reason(ReasonCode.WAITS_FOR_DETACH, details={"waited_s": detach_s})
        startup_s = serving_s[pod] - fate.bound_s - detach_s
        if startup_s > min(downtime_s / 2, max(min_delay_s, MIN_STARTUP_S)):
            yield Reason(ReasonCode.SLOW_REPLACEMENT, details={"startup_s": startup_s})

    def _find_detach_wait_s(self, pod_key: str, bound_s: float, serving_s: float) -> float:
        """Return how long a pod waited after its binding because another node still held its volume."""
        events = self.failure.pod_reasons.last_events
        attached = events.get(("Pod", pod_key, "SuccessfulAttachVolume"))
        if attached is None or ("Pod", pod_key, "FailedAttachVolume") not in events:
            return 0.0
        # A StatefulSet reuses the name, so the Event may be that of another pod.
        return attached.time_s - bound_s if bound_s <= attached.time_s <= serving_s else 0.0

    def _slow_restart(self, pods: Sequence[int], downtime_s: float) -> Iterator[Reason]:
        """Yield a reason if restarting *pods* after the repair takes a notable share of *downtime_s*."""
        repaired_s = self.failure.ends_s
        fates = (self.failure.fates[pod] for pod in pods if pod in self.failure.fates)
        recoveries = ((fate.serving_s, fate.bound_s) for fate in fates if fate.serving_s is not None)
        serving_s, bound_s = min(recoveries, key=itemgetter(0), default=(0.0, None))
        if serving_s > repaired_s:
            startup_s = serving_s - max(bound_s or repaired_s, repaired_s)
            if startup_s > MIN_DELAY_SHARE * downtime_s and startup_s > (serving_s - repaired_s) / 2:
                yield Reason(ReasonCode.SLOW_RESTART, details={"startup_s": startup_s})

    def _list_caveats(self, pods: Sequence[int]) -> Iterator[Reason]:
        """Yield what the recovery of *pods* rests on: reachable volumes, hostPaths on the new node, cached images."""
        if self.data_loss.is_topology_assumed(pods):
            yield Reason(ReasonCode.VOLUME_ASSUMED_REACHABLE)
        moved = {pod: self.failure.rescheduled[pod] for pod in pods if pod in self.failure.rescheduled}
        paths_by_pod = [self.data_loss.required_paths_by_pod.get(pod, []) for pod in moved]
        if paths_by_pod and all(paths_by_pod):
            paths = tuple(dict.fromkeys(chain(*paths_by_pod)))
            yield Reason(ReasonCode.REPLACEMENT_NEEDS_PATHS, details={"paths": paths})
        if self._has_cached_image_recoveries:
            for message in dict.fromkeys(find_cached_image_recoveries(self.timeline, moved.values()).values()):
                yield Reason(ReasonCode.RELIES_ON_CACHED_IMAGE, details={"message": message})

    @cached_property
    def _has_cached_image_recoveries(self) -> bool:
        return bool(find_cached_image_recoveries(self.timeline, self.failure.rescheduled.values()))

    def _find_first_creation_s(self, pods: Sequence[int]) -> float | None:
        """Return when the first replacement of *pods* is created, or None if none is."""
        times_s = (self.failure.fates[pod].created_s for pod in pods if pod in self.failure.fates)
        return min((created_s for created_s in times_s if created_s is not None), default=None)

    def _explain_fargate(self, pods: Sequence[int]) -> Reason:
        """State that Fargate starts a node, and when the first replacement pod is created."""
        first_s = self._find_first_creation_s(pods)
        reason = Reason(ReasonCode.FARGATE_STARTS_NODE)
        if first_s is None:
            return reason
        return reason.wrap(ReasonCode.CREATED_AFTER, after_s=first_s - self.failure.lost_s)

    def _explain_unschedulable(self, pods: Sequence[int]) -> Reason:
        """Explain why the scheduler finds no node for the replacements of *pods*."""
        decision = self._scheduler.decide(min(self._pending_replacements(pods)))
        failed_nodes = {self.state.nodes[node].name for node in self.failure.nodes}
        return explain_blockers(decision, failed_nodes).also(self._explain_no_new_node(pods))

    def _explain_no_new_node(self, pods: Sequence[int]) -> Reason | None:
        """Explain why no pool adds a node for the Pending replacements of *pods*. None if there are none."""
        waiting = self._pending_replacements(pods)
        return explain_prediction(self._new_nodes.predict(min(waiting))) if waiting else None

    def _pending_replacements(self, pods: Sequence[int]) -> list[int]:
        """Return the first Pending pod of each workload of *pods* just before the repair, where there is one."""
        workloads = {identify_workload(self.state, pod) for pod in pods}
        return [self._first_pending[workload] for workload in workloads if workload in self._first_pending]

    @cached_property
    def _first_pending(self) -> dict[KindAndKey, int]:
        state = self.failure.run_until_repair.state
        return {identify_workload(state, pod): pod for pod in reversed(state.pending_pods())}

    @cached_property
    def _scheduler(self) -> Framework:
        return Framework(self.failure.run_until_repair.state, self.failure.start.case.profile)

    @cached_property
    def _new_nodes(self) -> NewNodePredictor:
        return NewNodePredictor(self.failure.run_until_repair.state)

    def _explain_groups(self, groups: Collection[Sequence[int]]) -> Iterator[Reason]:
        """Yield why each group of pods is not replaced, labelled with its workloads or, if these overlap, its pods."""
        workloads = [{name_in(pod_workload_key(self.state, pod)) for pod in pods} for pods in groups]
        are_distinct = len(set().union(*workloads)) == sum(map(len, workloads))
        for pods, names in zip(groups, workloads, strict=True):
            names = names if are_distinct else {self.state.pod_names[pod] for pod in pods}
            if reason := self._explain_not_replaced(pods):
                yield reason.wrap(ReasonCode.ABOUT_OBJECT, listed(sorted(names)))

    def _explain_return(self, pods: Sequence[int]) -> Reason | None:
        """Return a reason if a toleration lets the scheduler bind the replacements of *pods* to a failed node."""
        state = self.failure.run_until_repair.state
        workloads = {identify_workload(self.state, pod) for pod in pods}
        is_new = state.pod_active & (state.pod_created_s > self.failure.lost_s)
        for pod in np.flatnonzero(is_new & np.isin(state.pod_node, self.failure.nodes)).tolist():
            template, node = state.template_of(pod), int(state.pod_node[pod])
            is_admitted = not first_untolerated([replace(UNREACHABLE, effect="NoSchedule")], template.tolerations)
            if identify_workload(state, pod) in workloads and is_admitted and not template.node_name:
                return Reason(ReasonCode.RETURNS_TO_FAILED_NODE, state.nodes[node].name)
        return None

    def _explain_not_replaced(self, pods: Sequence[int]) -> Reason | None:
        """Explain why pods that share a cause are not replaced while the failure lasts."""
        cause, why = next(missing for pod in pods if (missing := self.failure.why_not_replaced(pod)))
        if {pod_workload_kind(self.state, pod) for pod in pods} == {"Pod"}:
            if owner := describe_unsimulated_owner(self.state, pods[0]):
                return Reason(ReasonCode.UNSIMULATED_OWNER, owner)
            cause = Cause.BARE_POD
        if cause in (Cause.TOLERATION, Cause.TERMINATION) and (returning := self._explain_return(pods)):
            return returning
        match cause:
            case Cause.VOLUME | Cause.VOLUME_ZONE:
                count = len(self.data_loss.list_pvcs(pods))
                if cause is Cause.VOLUME:
                    location = self.failure.location_phrase
                else:
                    location = f"in {self.data_loss.describe_volume_zones(pods)}, where no node is left"
                is_assumed = self.data_loss.is_topology_assumed(pods)
                code = ReasonCode.VOLUMES_ASSUMED_AFFECTED if is_assumed else ReasonCode.VOLUMES_AFFECTED
                is_pooled = cause is Cause.VOLUME_ZONE and self.state.cluster.node_pools
                refusal = self._explain_no_new_node(pods) if is_pooled else None
                details = {"count": count, "place": location, "is_zonal": cause is Cause.VOLUME_ZONE}
                return Reason(code, details=details).also(refusal)
            case Cause.UNSCHEDULABLE:
                if self.failure.is_waiting_for_own_nodes(pods):
                    return self._explain_fargate(pods)
                return self._explain_unschedulable(pods)
            case Cause.QUOTA | Cause.ADMISSION | Cause.WEBHOOK | Cause.OPERATOR if (
                denial := self.failure.replacement_denial(pods)
            ):
                return explain_denial(denial)
            case Cause.TOLERATION:
                tolerated_s = min(self.failure.unreachable_toleration_s(pod) for pod in pods)
                if min(tolerated_s, self.failure.duration_s or PERMANENT_FAILURE_HORIZON_S) > DEFAULT_TOLERATION_S:
                    return Reason(ReasonCode.LONG_TOLERATION, details={"toleration_s": tolerated_s})
            case Cause.ATTACH:
                is_assumed = self.data_loss.is_topology_assumed(pods) or self.data_loss.is_attachment_assumed(pods)
                return Reason(ReasonCode.VOLUME_ASSUMED_ATTACHED if is_assumed else ReasonCode.VOLUME_STAYS_ATTACHED)
        if isinstance(why, Reason) and blames_stopped_component(why):
            return why
        if cause in CAUSE_SUMMARIES:
            return Reason(CAUSE_SUMMARIES[cause])
        return why if isinstance(why, Reason) and cause in DETAILED_CAUSES else None


def _combine_with_placement(placement: Reason, reason: Reason) -> Reason:
    """Combine where the pods ran with why they are not replaced."""
    leading = reason.details["reasons"][0] if reason.code is ReasonCode.SEVERAL else reason
    if leading.code in SELF_CONTAINED_CODES:
        return reason
    if reason.code is ReasonCode.NO_CONTROL_PLANE:
        return placement.wrap(ReasonCode.AND, other=reason)
    if reason.code is ReasonCode.PINNED_BY_NODE_NAME:
        return placement.wrap(ReasonCode.WITH_CLAUSE, other=reason)
    if reason.cause in DETAILED_CAUSES:
        return placement.wrap(ReasonCode.BECAUSE, other=reason)
    return placement.also(reason)


def name_replica(state: ClusterState, pod: int) -> str:
    """Return the noun for *pod* as a replica. Only a VM has a live migration."""
    managed = state.template_of(pod).managed
    return "VM" if managed and managed.component.migration else "replica"
