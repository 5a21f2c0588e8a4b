"""The controller of all node pools: it launches nodes for Pending pods, and replaces failed and interrupted ones.

An Auto Scaling group launches instances in other zones while one is down, and redistributes them evenly when it is back
(EC2 Auto Scaling user guide, "Suspend and resume a process", AZRebalance). Here the nodes that return stand for the new
instances in that zone, and their replacements leave.
"""

import math
from collections.abc import Sequence
from functools import cache

import numpy as np

from gxsim.kube.controllers.common.informer import TOLERANCE_S, next_tick_s
from gxsim.kube.controllers.disruption.eviction import Eviction
from gxsim.kube.kubelet.kubelet import Kubelet
from gxsim.kube.node_pools.capacity import PoolUsage
from gxsim.kube.node_pools.disruption import pods_to_move
from gxsim.kube.node_pools.instances import terminate_instance
from gxsim.kube.node_pools.repair import give_up_node, launch_replacement, repair_time_s
from gxsim.kube.node_pools.scale_up import can_trigger_scale_up, is_running, plan_scale_up, record_launch
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import NO_OWNER, NOT_READY, PENDING, PHASE_RUNNING, READY, ClusterState, Event
from gxsim.kube.state.control_plane import ControlPlaneStatus, NodeReservations, SchedulingQueue
from gxsim.kube.state.node_pools import INSTANCE_TERMINATED, Launch, PoolActivity
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.fit_error import NODE_AFFINITY_CONSTRAINTS, Constraint
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.node_pool import Cloud, NodeAutoscaler, NodePool, PoolRefusal, RefusalCause, Scaler, find_pool
from gxsim.model.k8s.selectors import NodeSelector

# A pod that is still Pending after this many nodes were launched for it will not run on another one either.
MAX_LAUNCHES_PER_POD = 5
# Each join rebuilds the simulation's caches. Once MAX_EXACT_JOINS nodes have joined, a node therefore waits for those
# that are ready within JOIN_WINDOW_S. That is short beside the 10 s per node over which a zone's evictions are spread.
MAX_EXACT_JOINS, JOIN_WINDOW_S = 10, 60.0
# Assumed. Nodes register one after another, so the scheduler fills the first and may leave the last for consolidation.
# Only a replay does so; other runs save the extra joins.
STAGGER_S = 0.2
# Mismatches between a pod and a pool that no other pod can resolve.
STATIC_CONSTRAINTS = frozenset({Constraint.TAINT, *NODE_AFFINITY_CONSTRAINTS})
# Mismatches that last as long as the pod keeps its volumes.
VOLUME_CONSTRAINTS = frozenset({Constraint.VOLUME_NODE_AFFINITY, Constraint.VOLUME_ZONE})
TERMINATION_HANDLER = "node-termination-handler"  # in the name of AWS's workload that drains interrupted nodes
# EKS drains such a node, and terminates it after this time whatever PDBs say (EKS user guide, "Managed node groups").
REBALANCE_DRAIN_S = 900.0


class NodePoolController:
    """Karpenter, cluster-autoscaler and the cloud, acting on the pools of ``state.cluster``.

    It only requests nodes. The simulation adds them to the state at ``next_join_s``.
    """

    def __init__(
        self,
        state: ClusterState,
        profile: SchedulerProfile,
        *,
        status: ControlPlaneStatus,
        evictions: Eviction,
        kubelets: Kubelet,
    ):
        self._profile, self._status, self._evictions, self._kubelets = profile, status, evictions, kubelets
        self._pools = state.cluster.node_pools
        self._autoscalers = list({pool.scaler: pool.autoscaler for pool in self._pools if pool.autoscaler}.values())
        self._activity = state.records.get_or_create(PoolActivity)
        self._health_seen: tuple[object, ...] = ()
        self._pods_seen: tuple[object, ...] = ()
        self._repairs_s: dict[int, float] = {}  # node -> when its pool gives up on it

    @property
    def is_active(self) -> bool:
        return bool(self._pools or self._activity.interrupted)

    def is_scaling(self, state: ClusterState) -> bool:
        """Return True if nodes are starting or leaving, or Pending pods may ask for one."""
        activity = self._activity
        has_pending_pods = self._autoscalers and state.records.read(SchedulingQueue).unschedulable
        return bool(activity.starting or activity.draining or activity.interrupted or has_pending_pods)

    @property
    def next_join_s(self) -> float:
        """The time at which the next starting node registers, or inf."""
        activity = self._activity
        if not activity.starting:
            return math.inf
        times_s = [launch.ready_s for launch in activity.starting]
        last_s = min(times_s) + (JOIN_WINDOW_S if len(activity.joined) >= MAX_EXACT_JOINS else 0.0)
        return max(time_s for time_s in times_s if time_s <= last_s)

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Terminate the instances that are due, and request nodes. Return True if an instance was terminated."""
        changed = bool(self._activity.interrupted) and self._end_interrupted(state, now)
        changed |= bool(self._activity.out_of_reach or self._activity.surplus) and self._rebalance(state, now)
        self._track_health(state, now)
        for node in [node for node, time_s in self._repairs_s.items() if time_s <= now + TOLERANCE_S]:
            del self._repairs_s[node]
            changed |= self._repair(state, node, now)
        if self._autoscalers:
            self._scale_up(state, now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        activity = self._activity
        return min(
            [activity.plan_s, *self._repairs_s.values(), *activity.interrupted.values(), *activity.surplus.values()]
        )

    def take_joining(self, now: float) -> list[Launch]:
        """Return the launches whose nodes register at *now*. Those in a zone that has gone down never do."""
        activity = self._activity
        due = [launch for launch in activity.starting if launch.ready_s <= now + TOLERANCE_S]
        activity.starting = [launch for launch in activity.starting if launch.ready_s > now + TOLERANCE_S]
        joining = [launch._replace(ready_s=now) for launch in due if not activity.is_zone_down(launch.offering.zone)]
        activity.replaced -= {launch.replaces for launch in due if activity.is_zone_down(launch.offering.zone)}
        activity.joined += joining
        return joining

    # ---- Pending pods

    def _scale_up(self, state: ClusterState, now: float) -> None:
        """Plan nodes once the autoscalers next look at the Pending pods, if anything has changed for them."""
        activity = self._activity
        queue = state.records.read(SchedulingQueue).unschedulable
        if not (queue or activity.draining or activity.planned_for):
            return
        seen = len(state.touched), state.node_revision, len(queue), self._status.api_up, self._health_seen
        if seen != self._pods_seen:
            self._pods_seen = seen
            pods = self._waiting_pods(state)
            if {pod for launch in activity.starting for pod in launch.pods}.issuperset(pods):
                pods = []
            running = [is_running(state, autoscaler) for autoscaler in self._autoscalers if pods]
            situation = (*pods, state.node_revision, *running, *seen[3:])
            if not pods:
                activity.planned_for, activity.plan_s, activity.batch_s = (), math.inf, math.inf
            elif situation != activity.planned_for:
                activity.planned_for, activity.batch_s = situation, min(activity.batch_s, now)
                activity.plan_s = min(self._next_look_s(autoscaler, now) for autoscaler in self._autoscalers)
        if activity.plan_s <= now + TOLERANCE_S:
            activity.plan_s = activity.batch_s = math.inf
            if self._status.api_up:
                self._launch_for(state, self._waiting_pods(state), now)

    def _next_look_s(self, autoscaler: NodeAutoscaler, now: float) -> float:
        """Return the end of Karpenter's batch window, or the time of cluster-autoscaler's next scan."""
        if autoscaler.scaler is Scaler.KARPENTER:
            return min(now + autoscaler.batch_idle_s, self._activity.batch_s + autoscaler.batch_max_s)
        flags = autoscaler.flags
        first_s = max(now, self._activity.batch_s + flags.new_pod_scale_up_delay_s)
        return float(next_tick_s(0.0, max(flags.scan_interval_s, 1.0), first_s))

    def _waiting_pods(self, state: ClusterState) -> list[int]:
        """List the unschedulable pods that wait for no preemption, and the pods that Karpenter is about to evict."""
        nominated = state.records.read(NodeReservations).nominated
        pods = [pod for pod in state.records.read(SchedulingQueue).unschedulable if pod not in nominated]
        pods = [pod for pod in pods if state.pod_exists[pod] and state.pod_node[pod] == PENDING]
        for node in self._activity.draining:
            if (pool := find_pool(self._pools, state.nodes[node])) and pool.scaler is Scaler.KARPENTER:
                on_node = state.pod_exists & (state.pod_node == node) & (state.pod_phase <= PHASE_RUNNING)
                pods += [pod for pod in np.flatnonzero(on_node).tolist() if _awaits_replacement(state, pod)]
        launches = self._activity.launches_by_pod
        return sorted(pod for pod in pods if can_trigger_scale_up(state, pod) and launches[pod] < MAX_LAUNCHES_PER_POD)

    def _launch_for(self, state: ClusterState, pods: Sequence[int], now: float) -> None:
        activity = self._activity
        pods = self._skip_still_refused(state, pods)
        plan = plan_scale_up(state, pods, self._profile, leaving=activity.draining)
        planned_for = set(pods)
        activity.refusals = {pod: refusals for pod, refusals in activity.refusals.items() if pod not in planned_for}
        activity.refusals |= plan.refusals
        activity.refused_volumes |= {pod: _list_volumes(state, pod) for pod in plan.refusals}
        for position, planned in enumerate(plan.nodes):
            is_staggered = state.cluster.is_replay and planned.pool.scaler is Scaler.KARPENTER
            delay_s = planned.delay_s + (position * STAGGER_S if is_staggered else 0.0)
            activity.launches_by_pod.update(planned.pods)
            record_launch(state, planned.pool, planned.offering, now + delay_s, pods=planned.pods)

    def _skip_still_refused(self, state: ClusterState, pods: Sequence[int]) -> Sequence[int]:
        """Drop those of *pods* that the last plan refused for reasons that still hold in every pool.

        Such pods cannot change a plan, unless they could take the capacity of a node that is starting.
        """
        activity = self._activity
        if not activity.refusals:
            return pods
        starting = {launch.pool for launch in activity.starting}
        pools = {pool.name: pool for pool in self._pools}
        is_full = cache(lambda name: PoolUsage(state, pools[name], activity.draining).is_full)

        @cache
        def is_in_failed_zone(affinity: NodeSelector) -> bool:
            zones = {zone_of(state.nodes[row]) for row in state.node_lookup.selected(affinity)}
            return bool(zones) and all(map(activity.is_zone_down, zones))

        def still_holds(pod: int, refusal: PoolRefusal) -> bool:
            if refusal.cause is RefusalCause.MISMATCH:
                constraint = refusal.violations[0].constraint if refusal.violations else None
                if constraint in VOLUME_CONSTRAINTS:
                    return activity.refused_volumes.get(pod) == _list_volumes(state, pod)
                return constraint in STATIC_CONSTRAINTS
            if refusal.cause is RefusalCause.ZONE_DOWN:  # A spread rule may come to allow another zone; a volume not.
                affinities = (volume.node_affinity for volume in _list_volumes(state, pod))
                return any(map(is_in_failed_zone, filter(None, affinities)))
            if refusal.pool in starting:
                return False
            return refusal.cause is RefusalCause.FIXED_SIZE or (
                refusal.cause is RefusalCause.AT_LIMIT and is_full(refusal.pool)
            )

        def is_refused(pod: int) -> bool:
            return pod in activity.refusals and all(still_holds(pod, refusal) for refusal in activity.refusals[pod])

        return [pod for pod in pods if not is_refused(pod)]

    # ---- failed nodes

    def _track_health(self, state: ClusterState, now: float) -> None:
        """Note since when each node is stopped or not Ready, and schedule what its pool does about it."""
        activity = self._activity
        columns = state.node_down, state.node_ready, state.node_exists
        seen = *(column.tobytes() for column in columns), *activity.lost_zones.values()
        if seen == self._health_seen:
            return
        self._health_seen = seen
        zones = {zone_of(state.nodes[row]) for row in self._status.cut_off} - {""}
        if zones:
            zones -= {zone_of(node) for row, node in enumerate(state.nodes) if row not in self._status.cut_off}
        activity.cut_off_zones = frozenset(zones)
        down = np.flatnonzero(state.node_exists & (state.node_down > 0)).tolist()
        stopped = [node for node in down if state.node_down[node] > (node in self._status.cut_off)]
        unready = np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()
        activity.stopped_s = {
            node: activity.stopped_s.get(node, now) for node in stopped if node not in activity.rebooting
        }
        activity.unready_s = {node: activity.unready_s.get(node, now) for node in unready}
        failed = sorted({*activity.stopped_s, *activity.unready_s, *activity.terminated} - activity.replaced)
        self._repairs_s = {node: repair_time_s(state, node) for node in failed}

    def _repair(self, state: ClusterState, node: int, now: float) -> bool:
        """Let the pool of the failed *node* give up on it. Return True if its instance was terminated."""
        pool = find_pool(self._pools, state.nodes[node])
        if pool is None or not give_up_node(state, pool, node, now, api_up=self._status.api_up):
            return False
        state.emit(Event(now, "Node", state.nodes[node].name, INSTANCE_TERMINATED, f"by pool {pool.name}"))
        terminate_instance(state, node, now)
        return True

    def _rebalance(self, state: ClusterState, now: float) -> bool:
        """Drain and terminate the nodes that stood in for a zone that is back. Return True if a node changed."""
        activity, surplus = self._activity, take_back_returned_nodes(state)
        for node in surplus:
            activity.surplus[node] = now
            if self._status.api_up and handles_notices(state, find_pool(self._pools, state.nodes[node])):
                activity.surplus[node] += REBALANCE_DRAIN_S
                activity.draining.add(node)
                state.cordon(node)
                self._evictions.drain(state, node, now)
        in_use = set(state.pod_node[pods_to_move(state, activity.surplus)].tolist()) if activity.surplus else set()
        ended = [node for node, ends_s in activity.surplus.items() if ends_s <= now + TOLERANCE_S or node not in in_use]
        for node in ended:
            del activity.surplus[node]
            self._end_instance(state, node, now, "by its group, as the failed zone is back")
        return bool(surplus or ended)

    def _end_instance(self, state: ClusterState, node: int, now: float, cause: str) -> None:
        state.emit(Event(now, "Node", state.nodes[node].name, INSTANCE_TERMINATED, cause))
        self._evictions.stop_drain(node)
        self._kubelets.shut_down(state, node, now)
        terminate_instance(state, node, now)
        self._activity.draining.discard(node)

    # ---- Spot interruptions

    def interrupt(self, state: ClusterState, node: int, now: float, ends_s: float) -> None:
        """Give notice that the instance of *node* ends at *ends_s*. Whatever handles notices drains it at once.

        In GKE, the kubelet starts a graceful node shutdown instead. Sources: karpenter-provider-aws
        pkg/controllers/interruption; EKS user guide, "Managed node group capacity types"; GKE documentation,
        "Termination and graceful shutdown of Spot VMs".
        """
        activity, pool = self._activity, find_pool(self._pools, state.nodes[node])
        if node in activity.terminated or node in activity.interrupted:
            return
        activity.interrupted[node] = ends_s
        if state.nodes[node].is_spot and self._kubelets.shut_down(state, node, now):
            state.report_ready(node, NOT_READY)  # or its next status would make it Ready again
        if self._status.api_up and handles_notices(state, pool):
            activity.draining.add(node)
            state.cordon(node)
            self._evictions.drain(state, node, now)
        if pool and pool.keeps_size and pool.cloud is Cloud.EKS:
            launch_replacement(state, pool, node, now)

    def _end_interrupted(self, state: ClusterState, now: float) -> bool:
        """Terminate the instances whose notice has run out, whatever PDBs say. Return True if there were any."""
        activity = self._activity
        ended = [node for node, ends_s in activity.interrupted.items() if ends_s <= now + TOLERANCE_S]
        for node in ended:
            del activity.interrupted[node]
            self._end_instance(state, node, now, "by the Spot interruption")
        return bool(ended)


def _list_volumes(state: ClusterState, pod: int) -> tuple[Volume, ...]:
    keys = state.template_of(pod).claim_keys
    return tuple(volume for key in keys for volume in state.storage.volumes_for_claim(key))


def handles_notices(state: ClusterState, pool: NodePool | None) -> bool:
    """Return True if Karpenter, EKS or a termination handler drains the nodes of *pool* on an interruption notice."""
    if any(TERMINATION_HANDLER in workload.name for workload in state.cluster.workloads):
        return True
    if pool and pool.autoscaler and pool.scaler is Scaler.KARPENTER:
        return pool.autoscaler.has_interruption_queue and is_running(state, pool.autoscaler)
    return pool is not None and "eks.amazonaws.com/nodegroup" in pool.node_selector


def _awaits_replacement(state: ClusterState, pod: int) -> bool:
    """Return True if the controller of the bound *pod* has yet to create its replacement.

    Source: IsReschedulable in karpenter pkg/utils/pod/scheduling.go.
    """
    owner = int(state.pod_owner[pod])
    return owner != NO_OWNER and (not state.pod_terminating[pod] or state.owners[owner].kind == "StatefulSet")


def take_back_returned_nodes(state: ClusterState) -> list[int]:
    """Count the replaced nodes that are Ready again towards their groups, and return the nodes that are now surplus.

    A replacement that has not joined yet is cancelled.
    """
    activity, surplus = state.records.get_or_create(PoolActivity), []
    is_healthy = state.node_exists & (state.node_down == 0) & (state.node_ready == READY)
    for node in sorted(activity.out_of_reach.intersection(np.flatnonzero(is_healthy).tolist())):
        activity.out_of_reach.discard(node)
        if node in activity.terminated or node not in activity.replaced:
            continue
        activity.replaced.discard(node)
        if (replacement := _release_replacement(state, activity, node)) is not None:
            surplus.append(replacement)
    return surplus


def _release_replacement(state: ClusterState, activity: PoolActivity, node: int) -> int | None:
    """Take the node that stands in for *node* out of its group, and return it. It may replace an earlier stand-in."""
    while not any(launch.replaces == node for launch in activity.starting):
        names = [launch.node.name for launch in activity.joined if launch.replaces == node]
        if not names or names[-1] not in state.node_index:
            return None
        node = state.node_index[names[-1]]
        if node not in activity.replaced:
            activity.replaced.add(node)
            return node if state.node_exists[node] and node not in activity.terminated else None
    activity.starting = [launch for launch in activity.starting if launch.replaces != node]
    return None
