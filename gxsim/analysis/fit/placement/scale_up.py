"""Add replicas to a cluster through admission and the scheduler, without the simulation's clock."""

from collections import Counter
from dataclasses import replace

from gxsim.analysis.fit.outcomes import pending_reason
from gxsim.analysis.fit.placement.increments import find_pod_creators
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.controllers.workloads.missing_pods import next_pod
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.state import ClusterState, pod_top_owners


class ReplicaFactory:
    """Creates further replicas in a state, through admission. Workloads are owner indices."""

    def __init__(self, state: ClusterState):
        self._state, self._admission, self._creators = state, Admission(state), find_pod_creators(state)
        self._created = Counter[int]()

    def create(self, row: int) -> int:
        """Create the next pod of the workload *row* and return its row. Raises AdmissionError."""
        state, pod = self._state, self._next_pod(row)
        for pvc in pod.claims:
            self._admission.create_claim(state, pvc)
        created = self._admission.create_pod(
            state, pod.name, pod.template, now=0.0, owner=pod.owner, ordinal=pod.ordinal
        )
        if pod.claims or pod.template.ephemeral_volumes:
            bind_immediately(state)
        self._created[row] += 1
        return created

    def _next_pod(self, row: int) -> NewPod:
        owner = self._state.owners[row]
        if owner.kind == "StatefulSet":
            highest = (owner.ordinals or [owner.workload.first_ordinal - 1])[-1]
            return next_pod(self._state, row, highest + 1 + self._created[row])
        creator = self._creators[row]
        name = f"{owner.name}-peak-{self._created[row]}"
        return NewPod(owner=creator, name=name, template=self._state.owners[creator].template)


class ScaleUp:
    """Adds pods to the workloads of a state.

    By owner index, ``added`` counts the new pods and ``stopped`` says why the next one failed.
    """

    def __init__(self, state: ClusterState, profile: SchedulerProfile):
        self.state, self.factory = state, ReplicaFactory(state)
        self.framework = Framework(state, replace(profile, preemption=False))
        self.holders = VolumeHolders(state, state.bound_pods().tolist())
        self.bound_before = Counter(pod_top_owners(state)[state.bound_pods()].tolist())
        self.added, self.stopped, self.unplaced = Counter[int](), dict[int, str](), 0

    def add(self, wanted: dict[int, int]) -> None:
        """Add the *wanted* number of pods to each workload (by owner index), highest priority first.

        Workloads of equal priority take turns, so that the first does not use up all capacity.
        """
        remaining = {row: count for row, count in wanted.items() if count > 0}
        priority = {row: self.state.owners[row].template.priority for row in remaining}
        while remaining:
            highest = max(priority[row] for row in remaining)
            for row in [row for row in remaining if priority[row] == highest]:
                if problem := self._place(row):
                    self.stopped[row] = problem
                    self.unplaced += remaining.pop(row)
                    continue
                self.added[row] += 1
                remaining[row] -= 1
                if not remaining[row]:
                    del remaining[row]

    def _place(self, workload: int) -> str:
        """Create, schedule and bind a pod of *workload*. Return why it is rejected or cannot start, or else ""."""
        try:
            row = self.factory.create(workload)
        except AdmissionError as rejection:
            return rejection.denial.problem
        decision = self.framework.decide(row)
        if not decision.scheduled:
            return str(pending_reason(decision))
        self.framework.bind(row, decision.node)
        holder = self.holders.take(row)
        return "" if holder is None else f"its ReadWriteOnce volume is attached to {self.state.nodes[holder].name}"
