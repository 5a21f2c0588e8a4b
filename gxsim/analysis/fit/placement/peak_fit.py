"""Place the peak of one workload on the cluster as it is, and find the pods that it preempts.

Peaks need not coincide, so each is tried by itself. Most are settled by counting free capacity, without a trial.
"""

from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.base.state.service_status import find_unready_services
from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.analysis.fit.placement.later_pods import WorkloadPeak
from gxsim.analysis.fit.placement.new_node import NewNodePredictor
from gxsim.analysis.fit.placement.scale_up import ReplicaFactory
from gxsim.analysis.fit.placer import Rescheduler
from gxsim.kube.controllers.admission.admission import AdmissionError
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import PENDING, ClusterState, pod_top_owners, pod_workload_key
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.quorum_stores import count_required
from gxsim.simulation.reasons import Reason

PREEMPTIONS_PER_ROUND = 25  # Preemption is slow to simulate, so a trial ends with the first round that does damage.


@dataclass(frozen=True, slots=True, kw_only=True)
class PeakFit:
    """The outcome when a workload reaches its ``peak``.

    Attributes
    ----------
    without_preemption
        How many of its pods fit on the existing nodes while all other pods stay.
    waiting, why
        How many stay Pending, and the scheduler's reason if it was asked. None do if nodes may be added for them, or if
        admission rejects them first.
    victims
        The ``namespace/name`` of each workload whose pods it preempts.
    preemptor
        Why it preempts them.
    displaced
        The victims whose replacements stay Pending, with no prospect of a new node.
    down_services
        The Services that lose all their ready endpoints to preemption, and the datastores that lose their quorum.
    """

    peak: WorkloadPeak
    without_preemption: int
    waiting: int = 0
    why: Reason | str = ""
    victims: tuple[str, ...] = ()
    preemptor: Preemptor | None = None
    displaced: tuple[str, ...] = ()
    down_services: tuple[str, ...] = ()

    @property
    def fits(self) -> bool:
        """True if no pod stays Pending and no Service goes down."""
        return not (self.waiting or self.displaced or self.down_services)


class PeakFitter:
    """Fits peaks into *state*, which is not modified. Valid until the state changes."""

    def __init__(self, state: ClusterState, profile: SchedulerProfile):
        self._state, self._profile = state, profile

    def fit(self, peak: WorkloadPeak) -> PeakFit:
        """Return the outcome of *peak*."""
        return self._fit_by_counting(peak) or self.fit_by_trial(peak)

    # ---- by counting --------------------------------------------------------------------------------------------

    def _fit_by_counting(self, peak: WorkloadPeak) -> PeakFit | None:
        """Return the outcome if free capacity alone decides it, or else None."""
        state, factory, framework = self._samples
        try:
            pod = factory.create(peak.row)
        except AdmissionError:
            return None
        template = state.template_of(pod)
        if not self._needs_only_resources(template):
            return None
        requests = state.template_requests[state.pod_template[pod]]
        free = (state.allocatable - state.requested)[framework.feasible(pod)]
        slots = int((free[:, requests > 0] // requests[requests > 0]).min(axis=1).sum())
        fitting = slots + (self._count_bound(peak) if peak.hpa else 0)
        if fitting >= peak.pods:
            return PeakFit(peak=peak, without_preemption=peak.pods)
        is_running = peak.hpa is None and self._count_bound(peak) > 0
        if is_running or template.priority > self._lowest_priority or template.namespace in self._with_quota:
            return None
        gets_nodes = NewNodePredictor(self._state, self._profile).predict_for_template(template).is_possible
        return PeakFit(peak=peak, without_preemption=fitting, waiting=0 if gets_nodes else peak.pods - fitting)

    def _needs_only_resources(self, template: PodTemplate) -> bool:
        """Return True if one pod of *template* keeps the next off a node by its requests alone."""
        spreads = template.topology_spread_constraints or self._profile.default_spread
        return not (
            self._profile.has_custom_filter
            or template.scheduling_gates
            or template.host_ports
            or template.claims
            or template.resource_claims
            or template.pod_affinity.required
            or template.pod_anti_affinity.required
            or any(spread.when_unsatisfiable == "DoNotSchedule" for spread in spreads)
        )

    @cached_property
    def _samples(self) -> tuple[ClusterState, ReplicaFactory, Framework]:
        """A copy of the state in which one pod of each peak is admitted, and never bound."""
        state = trial_state(self._state)
        return state, ReplicaFactory(state), Framework(state, self._profile.without_scoring())

    def _count_bound(self, peak: WorkloadPeak) -> int:
        return int(np.count_nonzero(self._bound_owners == peak.row))

    @cached_property
    def _bound_owners(self) -> np.ndarray:
        return pod_top_owners(self._state)[self._state.bound_pods()]

    @cached_property
    def _lowest_priority(self) -> float:
        return find_lowest_priority(self._state)

    @cached_property
    def _with_quota(self) -> set[str]:
        return {quota["metadata"].get("namespace", "default") for quota in self._state.cluster.quotas}

    # ---- by trial -----------------------------------------------------------------------------------------------

    def fit_by_trial(self, peak: WorkloadPeak) -> PeakFit:
        """Create and schedule the pods of *peak* in a copy of the state, and then reschedule their victims."""
        state = trial_state(self._state)
        running = _clear_for_peak(state, peak)
        factory, scheduler = ReplicaFactory(state), Rescheduler(state, self._profile)
        fit = PeakFit(peak=peak, without_preemption=running)
        while running < peak.pods:
            try:
                pod = factory.create(peak.row)
            except AdmissionError:
                break
            if not scheduler.add(pod):
                if not NewNodePredictor(state, self._profile).predict(pod).is_possible:
                    fit = replace(fit, waiting=peak.pods - running, why=pending_reason(scheduler.pending[-1]) or "")
                break
            running += 1
            if not scheduler.victims:
                fit = replace(fit, without_preemption=running)
            elif len(scheduler.preemptors) % PREEMPTIONS_PER_ROUND == 0 and self._find_down_services(state):
                break
        return self._with_victims(fit, state, scheduler) if scheduler.victims else fit

    def _with_victims(self, fit: PeakFit, state: ClusterState, scheduler: Rescheduler) -> PeakFit:
        """Reschedule the preempted pods, and add their fate to *fit*."""
        pending = scheduler.reschedule_victims()
        predictor = NewNodePredictor(state, self._profile)
        stuck = [pod for pod in pending if not predictor.predict(pod).is_possible]
        return replace(
            fit,
            victims=tuple(sorted({pod_workload_key(state, pod) for pod in scheduler.victims})),
            preemptor=Preemptor.of_pod(state, scheduler.preemptors[0], scheduler.preemption_errors[0]),
            displaced=tuple(sorted({pod_workload_key(state, pod) for pod in stuck})),
            down_services=self._find_down_services(state),
        )

    def _find_down_services(self, state: ClusterState) -> tuple[str, ...]:
        """Return what preemption has taken down in *state*, where no replacement has started."""
        return tuple(sorted(_find_down(state) - self._down_before))

    @cached_property
    def _down_before(self) -> set[str]:
        return _find_down(self._state)


def _find_down(state: ClusterState) -> set[str]:
    """Name the Services without a ready endpoint, and the datastores with too few ready members to elect a leader."""
    down = set(find_unready_services(state))
    ready_owners = pod_top_owners(state)[state.pod_active & state.pod_ready]
    for store in find_stores(state):
        ready = np.isin(ready_owners, store.voters).sum()
        if store.has_elections and store.voters and ready < count_required(state, store):
            down.add(store.name)
    return down


def find_lowest_priority(state: ClusterState) -> float:
    """Return the priority that a pod must exceed to preempt any other; inf if no pod has a node."""
    rows = np.unique(state.pod_template[state.bound_pods()]).tolist()
    return min((state.templates[row].priority for row in rows), default=np.inf)


def _clear_for_peak(state: ClusterState, peak: WorkloadPeak) -> int:
    """Delete the Pending pods of a workload, or the current run of a CronJob. Return how many pods remain."""
    remaining = 0
    for pod in np.flatnonzero(state.pod_active & (pod_top_owners(state) == peak.row)).tolist():
        if peak.hpa is None or state.pod_node[pod] == PENDING:
            state.delete(pod)
        else:
            remaining += 1
    return remaining
