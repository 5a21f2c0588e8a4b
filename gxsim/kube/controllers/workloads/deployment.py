"""The Deployment controller, which rolls pods from old ReplicaSets to a new one (pkg/controller/deployment)."""

import math
from collections.abc import Callable, Sequence

import numpy as np

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.count_quotas import admit_owner
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, WorkQueue
from gxsim.kube.controllers.common.names import revision_name, template_hash
from gxsim.kube.controllers.workloads.replica_set import available_s, build_replica_set, is_available
from gxsim.kube.state import PHASE_RUNNING, ClusterState, Event, Owner
from gxsim.kube.state.control_plane import ControlPlaneStatus
from gxsim.kube.state.ownership import children_of
from gxsim.kube.state.workloads import RolloutProgress, Rollouts
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.control_plane import ControlPlane

# API writes between two rollout steps (rolloutRolling). Scaling down writes the ReplicaSet. After scaling up, the
# Deployment's status and the old ReplicaSet are also written before victims are picked, so the new pods are bound by
# then.
WRITES_DOWN, WRITES_UP = 1, 3


class Deployment:
    """Implements the RollingUpdate and Recreate strategies.

    In the methods below, *new* is the row of the current ReplicaSet (None if it does not exist yet) and *old* holds the
    rows of the others. The methods return True if they changed anything.
    """

    watches = frozenset({"Deployment"})

    def __init__(
        self,
        control_plane: ControlPlane,
        *,
        informer: Informer,
        admission: Admission,
        processes: ControlPlaneStatus | None = None,
    ):
        """Create the controller. *processes* provides the API write latency, which is 0 by default."""
        self.control_plane, self.informer, self.admission = control_plane, informer, admission
        self.processes = processes or ControlPlaneStatus()
        self.queue = WorkQueue("Deployment", control_plane)

    def reconcile(self, state: ClusterState, now: float) -> bool:
        self.informer.sync(state)
        return self.queue.work(state, now, self._sync)

    def due(self, state: ClusterState, now: float) -> float:
        return self.queue.due_s

    def _sync(self, state: ClusterState, deployment: int, now: float) -> bool:
        """Scale, roll out or clean up the Deployment's ReplicaSets by one step. Return True if any changed."""
        controller = state.owners[deployment]
        children = children_of(state, deployment)
        replica_sets = [rs for rs in children if state.owners[rs].kind == "ReplicaSet" and not state.owners[rs].deleted]
        if controller.deleted:
            for row in replica_sets:
                state.delete_owner(row)
            return bool(replica_sets)
        new = find_new_replica_set(state, controller, replica_sets)
        old = [rs for rs in replica_sets if rs != new]
        if new is not None:  # A reused ReplicaSet gets the next revision (getNewReplicaSet).
            state.records.get_or_create(Rollouts).revisions[new] = controller.revision
        desired = state.records.get_or_create(Rollouts).desired
        previous_replicas, desired[deployment] = desired.get(deployment, controller.replicas), controller.replicas
        if controller.workload.paused:  # A paused Deployment is scaled but never rolled (syncDeployment).
            changed = self._scale(state, deployment, new, old, previous_replicas, now)
            return self._clean_up_history(state, controller, old) or changed
        scaled = previous_replicas != controller.replicas and any(state.owners[rs].replicas for rs in old)
        # Scaling precedes the rollout (isScalingEvent).
        if scaled and self._scale(state, deployment, new, old, previous_replicas, now):
            return True
        self._watch_progress(state, deployment, new, old, now)
        changed = self._update(state, deployment, new, old, now)
        complete = new is not None and state.records.get_or_create(Rollouts).complete.get(deployment) == new
        return (complete and self._clean_up_history(state, controller, old)) or changed

    def _update(self, state: ClusterState, deployment: int, new: int | None, old: Sequence[int], now: float) -> bool:
        """Run one step of the Deployment's update strategy."""
        controller = state.owners[deployment]
        if controller.workload.update_strategy == "Recreate":
            return self._recreate(state, deployment, new, old, now)
        if new is None:
            new = self._create_replica_set(state, deployment, now)
            if new is not None:
                self._scale_up(state, deployment, new, old, now)
            return new is not None
        return self._rolling_update(state, deployment, new, old, now)

    def _create_replica_set(self, state: ClusterState, deployment: int, now: float) -> int | None:
        """Create the ReplicaSet for the current template and return its row.

        If a quota rejects it, queue a retry and return None.
        """
        replica_set = build_replica_set(state, deployment, state.owners[deployment].template, now)
        if not admit_owner(state, replica_set, self.admission, now):
            self.queue.retry(state, deployment, now)
            return None
        self.queue.forget(deployment)
        return state.add_owner(replica_set)

    def _clean_up_history(self, state: ClusterState, controller: Owner, old: Sequence[int]) -> bool:
        """Delete the oldest empty ReplicaSets beyond ``revisionHistoryLimit`` (cleanupDeployment)."""
        limit = controller.workload.revision_history_limit
        limit = self.control_plane.revision_history_limit if limit is None else limit
        empty = [rs for rs in old if state.owners[rs].replicas == 0 and not self.informer.by_owner.get(rs)]
        empty.sort(key=lambda row: last_revision(state, row))
        excess = empty[: max(0, len(empty) - limit)]
        for row in excess:
            state.delete_owner(row)
        return bool(excess)

    # ---- progress -----------------------------------------------------------------------------------------------

    def _watch_progress(
        self, state: ClusterState, deployment: int, new: int | None, old: Sequence[int], now: float
    ) -> None:
        """Emit ProgressDeadlineExceeded once if the rollout stalls for ``progressDeadlineSeconds``.

        Nothing is rolled back.
        """
        controller, rollouts = state.owners[deployment], state.records.get_or_create(Rollouts)
        old_replicas = sum(state.owners[rs].replicas for rs in old)
        updated = state.owners[new].replicas if new is not None else 0
        available = self._count_available(state, new, deployment, now) if new is not None else 0
        if new is not None and old_replicas == 0 and updated == available == controller.replicas:
            rollouts.progress.pop(deployment, None)
            rollouts.complete[deployment] = new
        if new is not None and rollouts.complete.get(deployment) == new:
            return  # Losing pods after a completed rollout does not exceed the deadline.
        status = self._measure_progress(state, deployment, new, old, now)
        deadline_s = controller.workload.progress_deadline_s
        known, since_s = rollouts.progress.get(deployment, ((), now))
        rollouts.progress[deployment] = (status, since_s)
        if not known or any(current > previous for current, previous in zip(status, known, strict=True)):
            rollouts.progress[deployment] = (status, now)
            self.queue.add([deployment], now + deadline_s)
        elif now >= since_s + deadline_s - TOLERANCE_S:
            rollouts.progress[deployment] = (status, math.inf)
            message = f'ReplicaSet "{state.owners[new].name}" has timed out progressing.' if new is not None else ""
            name = controller.key
            state.emit(Event(now, "Deployment", name, "ProgressDeadlineExceeded", message))

    def _measure_progress(
        self, state: ClusterState, deployment: int, new: int | None, old: Sequence[int], now: float
    ) -> RolloutProgress:
        """Return the values whose increase restarts the progress deadline (DeploymentProgressing).

        They count pods and not desired replicas. Losing a new, Ready or available pod is no progress.
        """
        replicas = {rs: self.informer.replicas_of(state, rs) for rs in (*old, new) if rs is not None}
        return (
            state.owners[deployment].revision,
            -sum(len(replicas[rs].active) for rs in old),
            0 if new is None else len(replicas[new].active),
            sum(len(pods.ready) for pods in replicas.values()),
            sum(self._count_available(state, rs, deployment, now) for rs in replicas),
        )

    # ---- strategies ---------------------------------------------------------------------------------------------

    def _scale(
        self,
        state: ClusterState,
        deployment: int,
        new: int | None,
        old: Sequence[int],
        previous_replicas: int,
        now: float,
    ) -> bool:
        """Resize the existing ReplicaSets to the Deployment's replica count without advancing a rollout (scale)."""
        controller = state.owners[deployment]
        replica_sets = list(old) if new is None else [*old, new]
        active = [rs for rs in replica_sets if state.owners[rs].replicas]
        if len(active) <= 1:  # FindActiveOrLatest
            sizes = dict.fromkeys(active or replica_sets[-1:], controller.replicas)
        elif new is not None and controller.replicas == state.owners[new].replicas == self._count_available(
            state, new, deployment, now
        ):  # IsSaturated
            sizes = dict.fromkeys((rs for rs in active if rs != new), 0)
        elif controller.workload.update_strategy == "Recreate":
            return False
        else:
            return self._scale_proportionally(state, deployment, replica_sets, previous_replicas)
        changed = [rs for rs, size in sizes.items() if size != state.owners[rs].replicas]
        for row in changed:
            state.scale(row, sizes[row])
        return bool(changed)

    def _scale_proportionally(
        self, state: ClusterState, deployment: int, replica_sets: Sequence[int], previous_replicas: int
    ) -> bool:
        """Distribute a replica change during a rollout among the ReplicaSets in proportion to their size (scale)."""
        controller = state.owners[deployment]
        surge, _ = resolve_fenceposts(controller.replicas, controller.workload)
        surge_before, _ = resolve_fenceposts(previous_replicas, controller.workload)
        allowed = controller.replicas + surge if controller.replicas else 0
        active = [rs for rs in replica_sets if state.owners[rs].replicas]
        to_add = allowed - sum(state.owners[rs].replicas for rs in active)
        order = sorted(active, key=lambda rs: (-state.owners[rs].replicas, -rs if to_add > 0 else rs))
        sizes: dict[int, int] = {}
        for row in order:
            size = state.owners[row].replicas
            change = _round_half_away(size * allowed / (previous_replicas + surge_before)) - size
            remainder = to_add - sum(sizes[rs] - state.owners[rs].replicas for rs in sizes)
            sizes[row] = size + (min(change, remainder) if to_add > 0 else max(change, remainder))
        if order:
            remainder = to_add - sum(sizes[rs] - state.owners[rs].replicas for rs in sizes)
            sizes[order[0]] = max(0, sizes[order[0]] + remainder)
        changed = [rs for rs, size in sizes.items() if size != state.owners[rs].replicas]
        for row in changed:
            state.scale(row, sizes[row])
        return bool(changed)

    def _recreate(self, state: ClusterState, deployment: int, new: int | None, old: Sequence[int], now: float) -> bool:
        """Run one Recreate step: scale the old ReplicaSets to 0, and scale up the new one once their pods are gone."""
        running = [rs for rs in old if state.owners[rs].replicas > 0]
        for row in running:
            state.scale(row, 0)
        if running:
            return True
        if any(state.pod_phase[pod] <= PHASE_RUNNING for rs in old for pod in self.informer.pods_of(rs)):
            return False
        if new is None and (new := self._create_replica_set(state, deployment, now)) is None:
            return False
        return self._match_replicas(state, deployment, new)

    def _rolling_update(self, state: ClusterState, deployment: int, new: int, old: Sequence[int], now: float) -> bool:
        """Run one RollingUpdate step, which scales the new ReplicaSet up or else the old ones down."""
        if not any(state.owners[rs].replicas for rs in old):
            return self._match_replicas(state, deployment, new)
        return self._scale_up(state, deployment, new, old, now) or self._scale_down(state, deployment, new, old, now)

    def _wait_for_writes(self, deployment: int, writes: int, now: float) -> None:
        """Delay the next step by the latency of *writes* API writes, so that each step picks its victims separately."""
        if self.processes.write_latency_s:
            self.queue.hold(deployment, now + writes * self.processes.write_latency_s)

    def _match_replicas(self, state: ClusterState, deployment: int, new: int) -> bool:
        """Scale the ReplicaSet *new* to the Deployment's replica count, and return True if that changed it."""
        if state.owners[new].replicas == state.owners[deployment].replicas:
            return False
        state.scale(new, state.owners[deployment].replicas)
        return True

    def _scale_up(self, state: ClusterState, deployment: int, new: int, old: Sequence[int], now: float) -> bool:
        """Scale the new ReplicaSet toward the desired replicas, as far as maxSurge allows."""
        controller = state.owners[deployment]
        surge, _ = resolve_fenceposts(controller.replicas, controller.workload)
        total = sum(state.owners[rs].replicas for rs in (new, *old))
        current = state.owners[new].replicas
        desired = controller.replicas if current > controller.replicas else current
        if total < controller.replicas + surge:
            desired = min(controller.replicas, max(desired, current + controller.replicas + surge - total))
        if desired == current:
            return False
        state.scale(new, desired)
        self._wait_for_writes(deployment, WRITES_UP, now)
        return True

    def _scale_down(self, state: ClusterState, deployment: int, new: int, old: Sequence[int], now: float) -> bool:
        """Scale down the old ReplicaSets, unhealthy pods first, within maxUnavailable (reconcileOldReplicaSets)."""
        controller = state.owners[deployment]
        _, unavailable = resolve_fenceposts(controller.replicas, controller.workload)
        min_available = controller.replicas - unavailable
        available = {rs: self._count_available(state, rs, deployment, now) for rs in (new, *old)}
        total = sum(state.owners[rs].replicas for rs in (new, *old))
        new_unavailable = state.owners[new].replicas - available[new]
        max_scale_down = total - min_available - new_unavailable
        if max_scale_down <= 0:
            return False
        changed = False
        for row in old:
            count = state.owners[row].replicas
            unhealthy = min(max_scale_down, max(0, count - available[row]))
            if unhealthy:
                state.scale(row, count - unhealthy)
                max_scale_down -= unhealthy
                changed = True
        spare = sum(available.values()) - min_available
        if self._is_first_report(state, new, now):
            spare = min(spare, 1)
        for row in old:
            count = state.owners[row].replicas
            removed = min(spare, count)
            if removed > 0:
                state.scale(row, count - removed)
                spare -= removed
                changed = True
        if changed:
            self._wait_for_writes(deployment, WRITES_DOWN, now)
        return changed

    def _is_first_report(self, state: ClusterState, new: int, now: float) -> bool:
        """Return True if API writes take time and pods of *new* have just become Ready.

        This step then sees only one of them, because the first status update triggers the ReplicaSet's sync (updatePod
        in kubernetes pkg/controller/replicaset/replica_set.go). The others count in the next step.
        """
        ready = (pod for pod in self.informer.pods_of(new) if state.pod_ready[pod])
        return self.processes.write_latency_s > 0 and any(
            state.pod_ready_since_s[pod] >= now - TOLERANCE_S for pod in ready
        )

    def _count_available(self, state: ClusterState, replica_set: int, deployment: int, now: float) -> int:
        """Count the available pods of *replica_set*, queueing a sync for each pod within minReadySeconds."""
        min_ready_s = state.owners[deployment].workload.min_ready_s
        ready = self.informer.replicas_of(state, replica_set).ready
        if not min_ready_s:
            return len(ready)
        rows = np.fromiter(ready, np.intp, len(ready))
        # API timestamps are whole seconds.
        recent = rows[state.pod_ready_since_s[rows] + min_ready_s > now - 1.0].tolist()
        waiting = [pod for pod in recent if not is_available(state, pod, now, min_ready_s)]
        for pod in waiting:
            self.queue.add([deployment], available_s(state, pod, min_ready_s))
        return len(ready) - len(waiting)


def find_new_replica_set(state: ClusterState, controller: Owner, replica_sets: Sequence[int]) -> int | None:
    """Return the row of the ReplicaSet for the Deployment's current template, or None (FindNewReplicaSet).

    It is matched by the revision name from the snapshot, or else by the template's content.
    """
    name = revision_name(controller)
    new_set = next((rs for rs in replica_sets if revision_name(state.owners[rs]) == name), None)
    if new_set is not None or controller.template is controller.named_template:
        return new_set
    return next((rs for rs in replica_sets if template_hash(state.owners[rs].template) == name), None)


def last_revision(state: ClusterState, replica_set: int) -> int:
    """Return the most recent Deployment revision that used the template of *replica_set*."""
    return state.records.get_or_create(Rollouts).revisions.get(replica_set, state.owners[replica_set].revision)


def _round_half_away(amount: float) -> int:
    """Round to the nearest integer, with halves away from zero."""
    return math.floor(abs(amount) + 0.5) * (1 if amount >= 0 else -1)


def resolve_fenceposts(replicas: int, workload: Workload) -> tuple[int, int]:
    """Resolve maxSurge (rounded up) and maxUnavailable (rounded down) to pod counts (ResolveFenceposts).

    If both are 0, maxUnavailable becomes 1.
    """
    surge = resolve_int_or_percent(workload.max_surge, replicas, math.ceil)
    unavailable = resolve_int_or_percent(workload.max_unavailable, replicas, math.floor)
    return (surge, 1) if surge == unavailable == 0 else (surge, min(unavailable, replicas))


def resolve_int_or_percent(value: int | str, total: int, rounding: Callable[[float], int]) -> int:
    """Convert an integer, or a percentage of *total* such as ``"25%"``, to an integer using *rounding*."""
    if isinstance(value, str) and value.endswith("%"):
        return rounding(total * int(value[:-1]) / 100)
    return int(value)
