"""Place pods in a state that the caller may change: without preemption, or with it and its victims."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from gxsim.analysis.fit.displaced_pods import stays_terminating
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.scheduler import Decision, Framework, SchedulerProfile
from gxsim.kube.scheduler.plugin import POD_ADDED
from gxsim.kube.scheduler.plugins.priority_sort import sorted_queue
from gxsim.kube.scheduler.registry import retry_on
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState
from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.model.k8s.fit_error import FitError
from gxsim.util.rng import Streams


class PodPlacer:
    """Schedules the pods of *state* in place. It never preempts, and does not work out where preemption would help."""

    def __init__(self, state: ClusterState, profile: SchedulerProfile):
        self.state, self.profile = state, profile
        self.framework = Framework(state, replace(profile, preemption=False))

    def place_pending(self, pods: Sequence[int] | None = None) -> list[int]:
        """Schedule *pods*, by default all Pending ones, until no more of them fit. Return the others."""
        state = self.state
        waiting = state.pending_pods() if pods is None else list(pods)
        while waiting:
            for batch in self.framework.decide_batches(sorted_queue(state, waiting)):
                self.framework.bind_all(batch)
            left = [pod for pod in waiting if state.pod_node[pod] == PENDING]
            if len(left) == len(waiting):
                break
            waiting = left
        return waiting


class Rescheduler:
    """Evict pods and schedule their replacements, changing the state in place."""

    def __init__(
        self,
        state: ClusterState,
        profile: SchedulerProfile,
        unreachable: Iterable[int] = (),
        ties: Streams | None = None,
    ):
        self._state = state
        self._framework = Framework(state, profile, ties)
        self._unreachable = set(unreachable)
        self._queue: list[int] = []
        self._originals: dict[int, int] = {}  # by replacement
        self.decided: dict[int, int] = {}  # nodes that the scheduler is known to choose, by original pod
        self.placed: dict[int, int] = {}  # bound replacements, by original pod
        self.pending: list[Decision] = []
        self.preemptors: list[int] = []
        self.preemption_errors: list[FitError | None] = []  # why each of them found no node without victims
        self.victims: list[int] = []  # the pods that they preempted

    def add(self, pod: int) -> bool:
        """Bind a new pod, and queue replacements for any that it preempts. Return False if it stays Pending."""
        self._originals[pod] = pod
        return self._schedule_one(pod)

    def reschedule_victims(self) -> list[int]:
        """Schedule the replacements that ``add`` has queued, and return those that stay Pending."""
        self.pending.clear()
        self.schedule()
        return [decision.pod for decision in self.pending]

    def evict(self, pod: int, *, is_replaced: bool) -> None:
        """Evict the pod. On an unreachable node it stays Terminating, and still counts for inter-pod affinity."""
        state = self._state
        if state.pod_node[pod] in self._unreachable and stays_terminating(state, pod, is_replaced=is_replaced):
            state.terminate(pod, LONG_AGO_S)  # past its grace period, so that quotas no longer count it
            state.release_ephemeral_claims(pod)  # the replacement has the same name, and so do its PVCs
        else:
            state.delete(pod)
        original = self._originals.pop(pod, pod)
        self.placed.pop(original, None)
        if is_replaced:
            replacement = _create_replacement(state, pod)
            self._originals[replacement] = original
            self._queue.append(replacement)

    def schedule_arrivals(self) -> None:
        """Schedule the queue in the order of eviction, and queue the pods that are preempted or may fit on a retry."""
        arrivals, self._queue = self._queue, []
        for pod in arrivals:
            self._schedule_one(pod)
        self._queue_retries()

    def schedule(self) -> None:
        """Schedule the queue, then preempted pods, then Pending pods that the new placements may have helped.

        This ends because victims have a lower priority than their preemptor, and each retry follows a placement.
        """
        has_placed = False
        while self._queue:
            queue, self._queue = sorted_queue(self._state, self._queue), []
            for pod in queue:
                has_placed |= self._schedule_one(pod)
            if has_placed and not self._queue:
                self._queue_retries()
                has_placed = False

    def _queue_retries(self) -> None:
        """Queue the Pending pods that the placement of another pod may have helped."""
        self._queue += [decision.pod for decision in self.pending if POD_ADDED in retry_on(decision.plugins)]
        self.pending = [decision for decision in self.pending if POD_ADDED not in retry_on(decision.plugins)]

    def _schedule_one(self, pod: int) -> bool:
        """Bind the pod, preempting others if necessary. Return False if it stays Pending."""
        if (original := self._originals[pod]) in self.decided:
            self._framework.bind(pod, self.decided.pop(original))
            self.placed[original] = pod
            return True
        decision = self._framework.decide(pod)
        if nomination := self._framework.preempt(pod, decision):
            self.preemptors.append(pod)
            self.preemption_errors.append(decision.fit_error)
            self.victims += nomination.victims
            for victim in nomination.victims:
                self.evict(victim, is_replaced=self._state.pod_owner[victim] != NO_OWNER)
            decision = self._framework.decide(pod)
        if decision.scheduled:
            self._framework.bind(pod, decision.node)
            self.placed[self._originals[pod]] = pod
        else:
            self.pending.append(decision)
        return decision.scheduled


def recreate(state: ClusterState, pod: int) -> int:
    """Delete the pod and return the row of its unscheduled replacement."""
    state.delete(pod)
    return _create_replacement(state, pod)


def _create_replacement(state: ClusterState, pod: int) -> int:
    """Create an unscheduled pod with the name, template, owner and ordinal of *pod*, and return its row."""
    template = state.template_of(pod)
    owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
    return create_trial_pod(state, state.pod_names[pod], template, owner=owner, ordinal=ordinal)
