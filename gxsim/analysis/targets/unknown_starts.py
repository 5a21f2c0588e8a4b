"""Find the unknown start time that may prolong an impact. ``Judge`` then leaves a tight target undecided."""

from typing import NamedTuple

from gxsim.analysis.outage.effects import DrainOutage, Effect
from gxsim.analysis.outage.impact import Impact, is_election
from gxsim.analysis.outage.impact_classes import ImpactClassifier
from gxsim.analysis.targets.applications import Applications
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.kubelet.start_evidence import StartEvidence, find_start_evidence
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import Vertex

# These last until a pod responds, so any start time adds to them.
OUTAGES = (Effect.DOWN, Effect.DOWN_AS_PLACED, Effect.MAY_GO_DOWN, Effect.AT_RISK)
# Other pods keep serving in these, so only a pod that gets requests before it listens adds to them.
PARTIAL_OUTAGES = (Effect.STARTS_UNPROBED,)


class UnknownStart(NamedTuple):
    """A *workload* whose start time is unknown. If it *is_unprobed*, its pods get requests while they start."""

    workload: ObjectRef
    is_unprobed: bool

    @property
    def cause(self) -> str:
        return "no readiness probe" if self.is_unprobed else "start time not measured"

    @property
    def fix(self) -> str:
        if self.is_unprobed:
            return f"Add a readiness probe to {self.workload}, or set its podTimings.ready in a Model"
        return f"Use a snapshot in which {self.workload} runs, or set its podTimings.ready in a Model"


class UnknownStarts:
    """The workloads with an unknown start time in the cluster that *classifier* describes."""

    def __init__(self, classifier: ImpactClassifier, applications: Applications):
        self._state, self._graph, self._applications = classifier.state, classifier.graph, applications
        self._timings = PodLifecycles(classifier.model.kubelet, classifier.model.pod_timings)
        self._by_object: dict[ObjectRef, list[UnknownStart]] = {}

    def find_behind(self, impact: Impact) -> UnknownStart | None:
        """Return an unknown start that *impact* may wait for: that of its root cause, or of its own pods."""
        is_leader_change = is_election(impact) and not isinstance(impact.payload, DrainOutage)
        if impact.effect not in (*OUTAGES, *PARTIAL_OUTAGES) or impact.is_preexisting or is_leader_change:
            return None
        restarted = [impact.root_object]
        if impact.outage and impact.outage.is_direct:
            restarted.append(impact.object)
        starts = [start for ref in restarted for start in self._list_starts(ref)]
        if impact.effect in PARTIAL_OUTAGES:
            starts = [start for start in starts if start.is_unprobed]
        return max(starts, key=lambda start: start.is_unprobed, default=None)

    def _list_starts(self, ref: ObjectRef) -> list[UnknownStart]:
        if ref not in self._by_object:
            self._by_object[ref] = list(filter(None, map(self._find_start, self._applications.workloads(ref))))
        return self._by_object[ref]

    def _find_start(self, workload: Vertex) -> UnknownStart | None:
        for row in self._graph.workloads.get(workload, ()):
            owner = self._state.owners[row]
            if owner.template.managed and owner.replicas > 1:  # the operator promotes a member that runs already
                continue
            evidence = find_start_evidence(self._state, self._timings, row, owner.template)
            if not evidence.is_known:
                return UnknownStart(ObjectRef(*workload), evidence is StartEvidence.UNPROBED)
        return None
