"""The HorizontalPodAutoscaler (HPA) controller (pkg/controller/podautoscaler).

Metrics derive from the Model's request rate or a workload's CPU demand rather than from simulated requests, so HPAs
work in every command. The real controller syncs each HPA once per period. This one uses the same times but skips syncs
that would repeat the previous decision.

Not modeled: the delay of metrics (real HPAs react 15 to 60 s later), CPU used by idle or starting pods, and load added
by retries.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Mapping, Set
from dataclasses import dataclass, replace
from functools import cache
from typing import ClassVar, NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S, LogCursor, next_tick_s
from gxsim.kube.controllers.hpa.load import ConfiguredLoad, WorkloadLoad, find_targets
from gxsim.kube.controllers.hpa.metrics import PodMetrics, can_serve_cpu_metrics, find_metrics_server
from gxsim.kube.controllers.hpa.replica_calculator import Recommendation
from gxsim.kube.controllers.hpa.scaling_behavior import ScalingBehavior
from gxsim.kube.controllers.hpa.steady_state import find_steady_state
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.state import NO_OWNER, ClusterState, Event, pod_top_owner
from gxsim.kube.state.autoscaling import MAX_REPLICAS, HPAStatus, ScalingDecision, SyncHistories, SyncHistory
from gxsim.kube.state.records import CONTROLLERS
from gxsim.model.k8s.cluster import Cluster, Service
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.spec.model import Model

RESCALED = "SuccessfulRescale"  # Event reasons and messages follow reconcileAutoscaler in horizontal.go.
ALL_BELOW = "All metrics below target"


def rescale_event(hpa: HorizontalPodAutoscaler, replicas: int, reason: str, now: float) -> Event:
    """Build the SuccessfulRescale Event for an HPA that sets *replicas*."""
    return Event(now, "HorizontalPodAutoscaler", hpa.key, RESCALED, f"New size: {replicas}; reason: {reason}")


def out_of_bounds_reason(hpa: HorizontalPodAutoscaler, replicas: int) -> str:
    """Return the rescale reason if *replicas* is outside the HPA's minimum and maximum, otherwise an empty string."""
    if replicas > hpa.max_replicas:
        return "Current number of replicas above Spec.MaxReplicas"
    return "Current number of replicas below Spec.MinReplicas" if replicas < hpa.min_replicas else ""


def interrupt_syncs(state: ClusterState, control_plane: ControlPlane, now: float) -> None:
    """Stop renewing the HPAs' last recommendations at *now*, because the API server has become unavailable.

    Syncs that would only repeat a recommendation are not simulated, but normally count as renewing it.
    """
    histories = state.records.get_or_create(SyncHistories)
    histories.due_s = -math.inf
    for history in histories.by_key.values():
        _catch_up(history, control_plane.horizontal_pod_autoscaler_sync_period_s, now)
        history.wake_s = now


def _catch_up(history: SyncHistory, period_s: float, now: float) -> None:
    """Move the last recommendation's timestamp to the latest sync before *now* that would have repeated it."""
    if history.stands:
        last_s = max(history.synced_s, float(next_tick_s(history.phase_s, period_s, now)) - period_s)
        history.recommendations[-1] = last_s, history.recommendations[-1][1]
    history.stands = False


class TrackedHPA(NamedTuple):
    """An HPA that is simulated because at least one of its metrics is known."""

    autoscaler: HorizontalPodAutoscaler
    load: WorkloadLoad
    behavior: ScalingBehavior
    history: SyncHistory


@dataclass(frozen=True, slots=True)
class RestingHPAs:
    """The inputs of the last check that found no HPA to sync. *revised* is the position in the revision log."""

    model: Model
    cluster: Cluster
    revised: int
    targets: Mapping[int, tuple[object, bool]]
    target_keys: Set[tuple[str, str, str]]
    replicas: Mapping[int, int]


class KnownHPAs(Struct):
    """State record from which a run on a copy of the state resumes without examining every HPA again."""

    process: ClassVar[str] = CONTROLLERS
    resting: RestingHPAs | None = None


class HorizontalAutoscaler:
    """Syncs the HPAs whose metrics can be derived from *load*.

    *share* maps an owner row to the fraction of a period before its first sync.
    """

    def __init__(self, control_plane: ControlPlane, load: ConfiguredLoad, share: Callable[[int], float]):
        self.control_plane, self.load, self.share = control_plane, load, share
        self.period_s = control_plane.horizontal_pod_autoscaler_sync_period_s
        self._tracked: list[TrackedHPA] = []
        self._cluster: Cluster | None = None
        self._metrics_server: Service | None = None
        self._pods, self._owners = LogCursor(), LogCursor()
        self._node_health: list[bytes] = []  # The columns that decide the heartbeats, as last seen.
        self._heartbeats = np.zeros(0, bool)
        self._targets: Mapping[int, tuple[object, bool]] = {}  # owner -> (template, is deleted) as last seen
        self._target_keys: Set[tuple[str, str, str]] = set()
        self._resting: Mapping[int, int] = {}  # owner -> replicas, for the HPAs that need no sync
        self._affected_cache: dict[tuple[int, int], list[TrackedHPA]] = {}  # Keyed by a pod's (template, owner).

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Sync the HPAs that are due, and return True if any of them changed its target's replica count."""
        if not state.cluster.autoscalers:
            return False
        if self._cluster is None:
            self._resume(state)
        histories, has_revisions = state.records.get_or_create(SyncHistories), self._owners.seen != len(state.revised)
        if has_revisions or state.cluster is not self._cluster:
            self._refresh_tracked(state, now)
        for tracked in self._find_affected(state, has_revisions=has_revisions) if self._tracked else ():
            tracked.history.wake_s, histories.due_s = now, -math.inf
        if self.due(state, now) > now + TOLERANCE_S:
            return False
        histories.due_s = -math.inf
        awake = (tracked for tracked in self._tracked if tracked.history.wake_s < now + self.period_s)
        due = [tracked for tracked in awake if self._next_s(tracked.history, now) <= now + TOLERANCE_S]
        return sum(self._sync(state, tracked, now) for tracked in due) > 0

    def due(self, state: ClusterState, now: float) -> float:
        if not self._tracked:
            return math.inf
        histories = state.records.get_or_create(SyncHistories)
        if histories.due_s < now:
            histories.due_s = self._find_next_sync_s(now)
        return histories.due_s

    def _find_next_sync_s(self, now: float) -> float:
        first_s = min([tracked.history.wake_s for tracked in self._tracked], default=math.inf)
        until_s = max(first_s, now) + 2 * self.period_s  # The HPA that wakes first has synced by then.
        awake = [tracked.history for tracked in self._tracked if tracked.history.wake_s < until_s]
        return min([self._next_s(history, now) for history in awake], default=math.inf)

    def keep_for_new_nodes(self, state: ClusterState, earlier: Cluster) -> None:
        """Continue with the same HPAs and timers, since only nodes were added to the cluster *earlier*."""
        if self._cluster is earlier:
            self._cluster = state.cluster

    def _next_s(self, history: SyncHistory, now: float) -> float:
        """Return the time of the HPA's next sync that could change anything."""
        from_s = max(history.wake_s, now, history.synced_s + self.period_s / 2)
        return float(next_tick_s(history.phase_s, self.period_s, from_s))

    # ---- changes that wake an HPA -------------------------------------------------------------------------------

    def _resume(self, state: ClusterState) -> None:
        """Continue from the controller that ran on this state or its original, if all HPAs were at rest."""
        resting = state.records.get_or_create(KnownHPAs).resting
        if resting and resting.cluster is state.cluster and resting.model is self.load.model:
            self._cluster, self._owners.seen = resting.cluster, resting.revised
            self._targets, self._target_keys, self._resting = resting.targets, resting.target_keys, resting.replicas

    def _refresh_tracked(self, state: ClusterState, now: float) -> None:
        """Rebuild the list of tracked HPAs if the HPAs, the Services or a target's template changed."""
        owners = state.owners
        revised = [(row, owners[row]) for row in self._owners.read_new(state.revised) if owners[row].parent == NO_OWNER]
        if state.cluster is not self._cluster:
            self._target_keys = {hpa.target for hpa in state.cluster.autoscalers}
        names = self._target_keys
        targets = {row: (owner.template, owner.deleted) for row, owner in revised if owner.workload.full_key in names}
        is_scaled = any(self._resting.get(row, owner.replicas) != owner.replicas for row, owner in revised)
        if state.cluster is self._cluster and targets.items() <= self._targets.items() and not is_scaled:
            return
        self._cluster, self._targets = state.cluster, {**self._targets, **targets}
        resting: dict[int, int] = {}
        self._tracked, self._resting, self._affected_cache = [], resting, {}
        self._metrics_server = find_metrics_server(state)
        state.records.get_or_create(SyncHistories).due_s = -math.inf
        histories, record = state.records.get_or_create(SyncHistories).by_key, state.records.get_or_create(HPAStatus)
        for hpa, owner in find_targets(state):
            if owner != NO_OWNER:
                record.first_replicas.setdefault(owner, state.owners[owner].replicas)
                if hpa.key not in histories and self._is_at_rest(state, hpa, owner):
                    resting[owner] = state.owners[owner].replicas
                    continue
            load = self.load.workload_load(state, hpa, owner)
            if not load.known:
                histories.pop(hpa.key, None)
                continue
            first = SyncHistory(phase_s=now + self.share(owner) * self.period_s, wake_s=now)
            if record.at_rest.pop(owner, None):  # The syncs that were skipped recommended the initial count.
                first.synced_s, first.recommendations = now - self.period_s, [(now, record.first_replicas[owner])]
            history = histories.setdefault(hpa.key, first)
            history.wake_s = now
            self._tracked.append(TrackedHPA(hpa, load, ScalingBehavior(hpa, self.control_plane), history))
        known = RestingHPAs(self.load.model, state.cluster, self._owners.seen, self._targets, names, resting)
        state.records.get_or_create(KnownHPAs).resting = None if self._tracked else known

    def _is_at_rest(self, state: ClusterState, hpa: HorizontalPodAutoscaler, row: int) -> bool:
        """Return True if the workload in *row* has its initial replicas, and they suffice for its constant demand.

        Failed pods do not change that: the HPA counts them as idle, so it sees the same total over as many pods.
        """
        owner, record = state.owners[row], state.records.get_or_create(HPAStatus)
        is_replayed = state.cluster.is_replay and owner.key in state.cluster.measured.cpu_series
        if self.load.populations or is_replayed or owner.replicas != record.first_replicas[row]:
            return False
        if record.at_rest.get(row) == (hpa, owner.template):
            return True
        workload = replace(owner.workload, template=owner.template, replicas=owner.replicas)
        steady = find_steady_state(hpa, workload, get_demand(state, self.load.model.usage), self.control_plane)
        if steady.wanted > owner.replicas or out_of_bounds_reason(hpa, owner.replicas):
            return False
        record.at_rest[row] = hpa, owner.template
        return True

    def _find_affected(self, state: ClusterState, *, has_revisions: bool) -> list[TrackedHPA]:
        """List the HPAs whose replica count, pods or pods' node heartbeats changed since the last call."""
        affected: list[TrackedHPA] = []
        for pod in self._pods.read_new(state.touched):
            if hpas := self._affected_by(state, pod):
                affected += hpas
                if state.pod_ready[pod]:
                    state.records.get_or_create(HPAStatus).were_ready.add(pod)
        for pod in self._read_heartbeats(state):
            affected += self._affected_by(state, pod)
        if has_revisions:
            owners = state.owners
            affected += [hpa for hpa in self._tracked if owners[hpa.load.owner].replicas != hpa.history.replicas]
        return affected

    def _read_heartbeats(self, state: ClusterState) -> list[int]:
        """Return the pods on the nodes whose heartbeats have stopped or resumed since the last call."""
        columns = state.node_down, state.node_kubelet_down, state.node_exists, state.degradations.silent
        if (health := [column.tobytes() for column in columns]) == self._node_health:
            return []
        before, self._heartbeats, self._node_health = self._heartbeats, state.node_heartbeats, health
        nodes = np.flatnonzero(self._heartbeats[: len(before)] != before)
        return np.flatnonzero(state.pod_exists & np.isin(state.pod_node, nodes)).tolist()

    def _affected_by(self, state: ClusterState, pod: int) -> list[TrackedHPA]:
        """Return the HPAs that *pod* affects: it is in their target, shares their traffic or runs metrics-server."""
        key = int(state.pod_template[pod]), int(state.pod_owner[pod])
        if key not in self._affected_cache:
            template, owner = state.templates[key[0]], pod_top_owner(state, pod)
            is_server = self._metrics_server is not None and self._metrics_server.reaches(template)
            self._affected_cache[key] = [
                tracked
                for tracked in self._tracked
                if is_server
                or tracked.load.owner == owner
                or (tracked.load.steps and any(step.service.reaches(template) for step in tracked.load.steps))
            ]
        return self._affected_cache[key]

    def _next_recommendation_change_s(
        self, pods: PodMetrics, tracked: TrackedHPA, replicas: int | None, now: float
    ) -> float:
        """Return when the request rate next changes the recommendation from *replicas*, or when the lookahead ends."""
        source = tracked.load.replayed or self.load
        times_s, until_s = source.changes_after(now + TOLERANCE_S)
        # A replay spends most of its time below minReplicas, where all recommendations have the same effect.
        floor = tracked.autoscaler.min_replicas if tracked.load.replayed else 0

        def is_different(rate: float) -> bool:
            other = _replicas(pods.recommendation(rate, tracked.behavior.tolerances))
            return other != replicas and (other is None or replicas is None or max(other, replicas) > floor)

        first = find_first_outside(source.rates(times_s + TOLERANCE_S), is_different)
        return float(times_s[first]) if first < len(times_s) else until_s

    # ---- one sync -----------------------------------------------------------------------------------------------

    def _sync(self, state: ClusterState, tracked: TrackedHPA, now: float) -> bool:
        """Run one HPA sync, and schedule the next one that could decide differently.

        Return True if the target's replica count changed.
        """
        hpa, load, behavior, history = tracked
        replicas = state.owners[load.owner].replicas
        _catch_up(history, self.period_s, now)
        behavior.forget(history, now)
        if math.isinf(history.synced_s):
            history.recommendations.append((now, replicas))  # recordInitialRecommendation
        history.synced_s, history.replicas, history.wake_s = now, replicas, math.inf
        if replicas == 0 and hpa.min_replicas != 0:
            return False  # ScalingDisabled
        rate = float((load.replayed or self.load).rates(np.array([now + TOLERANCE_S]))[0])
        if out_of_bounds_reason(hpa, replicas):
            return self._apply_decision(state, tracked, (hpa.replicas(replicas, replicas), ""), None, rate)
        initialization_s = self.control_plane.horizontal_pod_autoscaler_cpu_initialization_period_s
        has_cpu = can_serve_cpu_metrics(state, self._metrics_server)
        pods = PodMetrics(state, load, now, initialization_s, has_cpu=has_cpu)
        recommendation = pods.recommendation(rate, behavior.tolerances)
        if recommendation is not None:
            decision = behavior.desired(history, replicas, recommendation.replicas, now)
            earlier = [entry for entry in history.recommendations if entry[1] != recommendation.replicas]
            history.recommendations, history.stands = [*earlier, (now, recommendation.replicas)], True
            if self._apply_decision(state, tracked, decision, recommendation, rate):
                return True
        is_held = recommendation is not None and recommendation.replicas != replicas
        expiry_s = behavior.next_expiry_s(history, now) if is_held else math.inf
        other_s = self._next_recommendation_change_s(pods, tracked, _replicas(recommendation), now)
        history.wake_s = min(expiry_s, pods.changes_s, other_s)
        return False

    def _apply_decision(
        self,
        state: ClusterState,
        tracked: TrackedHPA,
        decision: tuple[int, str],
        recommendation: Recommendation | None,
        rate: float,
    ) -> bool:
        """Record and apply *decision*, a pair (desired replicas, limiting factor).

        *rate* is the current user requests per second. Return True if the replicas changed.
        """
        hpa, load, _, history = tracked
        (desired, limited_by), replicas, now = decision, history.replicas, history.synced_s
        record, recommended = state.records.get_or_create(HPAStatus), _replicas(recommendation)
        at_start = recommended if now <= self.period_s else None
        if record.first_recommended.setdefault(load.owner, at_start) != recommended:
            record.first_recommended[load.owner] = None
        newly_at_max = limited_by == MAX_REPLICAS != history.limited_by
        history.limited_by = limited_by
        if desired == replicas and not newly_at_max:
            return False
        reason = _reason(recommendation, replicas) if recommendation else out_of_bounds_reason(hpa, replicas)
        record.scalings.append(
            ScalingDecision(
                time_s=now,
                autoscaler=hpa.key,
                owner=load.owner,
                before=replicas,
                after=desired,
                recommended=recommended,
                limited_by=limited_by,
                reason=reason,
                metric=recommendation.metric if recommendation else None,
                value=recommendation.value if recommendation else None,
                rate=rate * sum(step.visits for step in load.steps),
                from_start=record.first_recommended[load.owner] is not None,
            )
        )
        if desired == replicas:
            return False
        state.scale(load.owner, desired)
        state.emit(rescale_event(hpa, desired, reason, now))
        history.changes.append((now, desired - replicas))
        history.replicas, history.wake_s = desired, now
        return True


def find_first_outside(rates: NDArray[np.float64], is_outside: Callable[[float], bool]) -> int:
    """Return the index of the first of *rates* that *is_outside* an interval, or their number if there is none.

    Recommendations rise with the rate, so the rates that lead to one of them form an interval. Only the extremes of
    each prefix then need a check.
    """
    lowest, highest = np.minimum.accumulate(rates).tolist(), np.maximum.accumulate(rates).tolist()
    is_outside = cache(is_outside)

    def has_left(last: int) -> bool:
        return is_outside(lowest[last]) or is_outside(highest[last])

    if not lowest or not has_left(len(lowest) - 1):
        return len(lowest)
    return bisect_left(range(len(lowest) - 1), True, key=has_left)


def _replicas(recommendation: Recommendation | None) -> int | None:
    return None if recommendation is None else recommendation.replicas


def _reason(recommendation: Recommendation, replicas: int) -> str:
    """Return the Event's reason. It follows the *recommendation* even if a stabilization window changed the outcome."""
    if recommendation.replicas == replicas:
        return ""
    return f"{recommendation.metric.event_name} above target" if recommendation.replicas > replicas else ALL_BELOW
