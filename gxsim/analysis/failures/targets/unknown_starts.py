"""Find the unknown start time that may prolong an impact. ``Judge`` then leaves a tight target undecided."""

from typing import NamedTuple

from gxsim.analysis.failures.outage.effects import DrainOutage, Effect, FailedConnections, UnprobedPods
from gxsim.analysis.failures.outage.impact import Impact, is_election
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.kube.kubelet.pod_timing import PodLifecycles, StartEvidence, find_start_evidence
from gxsim.model.base.model_options import ADD_START_TIME
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.util.sentences import Sentence

# These last until a pod responds, so any start time adds to them.
OUTAGES = (Effect.DOWN, Effect.DOWN_AS_PLACED, Effect.MAY_GO_DOWN, Effect.AT_RISK)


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
            return Sentence(f"Add a readiness probe to {self.workload}, or give its start time: ", ADD_START_TIME)
        return Sentence(f"Use a snapshot in which {self.workload} runs, or give its start time: ", ADD_START_TIME)


class UnknownStarts:
    """The workloads with an unknown start time in the cluster that *classifier* describes."""

    def __init__(self, classifier: ImpactClassifier, applications: Applications):
        self._state, self._graph, self._applications = classifier.state, classifier.graph, applications
        self._timings = PodLifecycles(classifier.model.kubelet, classifier.model.pod_timings)
        self._by_object: dict[ObjectRef, list[UnknownStart]] = {}

    def find_behind(self, impact: Impact, error_share: float) -> UnknownStart | None:
        """Return an unknown start that may prolong *impact*, for a target that counts errors from *error_share* on."""
        if impact.is_preexisting:
            return None
        if impact.effect in OUTAGES:
            starts = [start for ref in _list_restarted(impact) for start in self._list_starts(ref)]
            return max(starts, key=lambda start: start.is_unprobed, default=None)
        # Other pods keep serving, so only a pod that gets requests before it listens adds to the errors.
        starts = [start for ref in _list_error_sources(impact, error_share) for start in self._list_starts(ref)]
        return next((start for start in starts if start.is_unprobed), None)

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


def _list_restarted(outage: Impact) -> list[ObjectRef]:
    """List the objects whose new pods end *outage*. A leader election needs none."""
    if is_election(outage) and not isinstance(outage.payload, DrainOutage):
        return []
    has_own_cause = outage.outage is not None and outage.outage.is_direct
    return [outage.root_object, outage.object] if has_own_cause else [outage.root_object]


def _list_error_sources(impact: Impact, error_share: float) -> list[ObjectRef]:
    """List the Services whose replaced pods make *error_share* or more of the connections in *impact* fail."""
    if isinstance(impact.payload, UnprobedPods) and impact.payload.share >= error_share:
        return [impact.root_object]
    if isinstance(impact.payload, FailedConnections) and impact.payload.count_s(error_share):
        return list(impact.payload.sources)
    return []
