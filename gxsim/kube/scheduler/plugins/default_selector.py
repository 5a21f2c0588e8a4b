"""Build the selector for the default topology spread constraints from a pod's Services and controller."""

from dataclasses import dataclass, field

from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.kube.state.label_index import LabelIndex, pod_index_keys
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, Requirement

_HASH = "pod-template-hash"
_SELECTING = ("ReplicationController", "ReplicaSet", "StatefulSet")
_PER_POD_LABELS = ("controller-revision-hash", "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index")


@dataclass(slots=True)
class KnownServices:
    """State record that indexes Services by their selector. Copies of the state share the index."""

    services: tuple[Service, ...] = ()
    index: LabelIndex = field(default_factory=LabelIndex)

    def catch_up(self, state: ClusterState) -> None:
        """Rebuild the index if the state's Services have changed."""
        if self.services is not state.cluster.services:
            self.services, self.index = state.cluster.services, LabelIndex()
            for position, service in enumerate(self.services):
                if service.selector is not None:
                    self.index.add(position, self.index.selector_keys(service.namespace, service.selector))

    def selectors(self, state: ClusterState, template: PodTemplate) -> list[LabelSelector]:
        """Return the selectors of the Services that select pods of *template*."""
        self.catch_up(state)
        return [
            selector
            for position in self.index.lookup(pod_index_keys(template.namespace, template.labels))
            if (selector := self.services[position].selector) is not None and selector.matches(template.labels)
        ]


def default_selector(state: ClusterState, template: PodTemplate, owner: int) -> LabelSelector | None:
    """Combine the selectors of the pod's Services and its controller, or return None if there are none."""
    requirements: list[Requirement] = []
    for selector in state.records.get_or_create(KnownServices).selectors(state, template):
        requirements += selector.requirements
    if owner != NO_OWNER:
        requirements += _controller_requirements(state.owners[owner], template)
    return LabelSelector(tuple(dict.fromkeys(requirements))) if requirements else None


def _controller_requirements(owner: Owner, template: PodTemplate) -> tuple[Requirement, ...]:
    """Return the controller's selector requirements, including the template hash for a Deployment."""
    if owner.kind not in _SELECTING:
        return ()
    if owner.workload.selector is None:
        return _inferred_requirements(owner)
    requirements = owner.workload.selector.requirements
    if owner.workload.kind == "Deployment" and _HASH in template.labels:
        return (*requirements, Requirement(_HASH, "In", (template.labels[_HASH],)))
    return requirements


def _inferred_requirements(owner: Owner) -> tuple[Requirement, ...]:
    """Approximate the selector of a controller that is missing from the input by its pods' shared labels.

    kube-scheduler ignores controllers of other kinds (DefaultSelector in kubernetes
    pkg/scheduler/framework/plugins/helper/spread.go).
    """
    reference = owner.workload.owner
    if reference is None or reference.kind not in _SELECTING:
        return ()
    labels = owner.template.labels.items()
    return tuple(Requirement(name, "In", (value,)) for name, value in labels if name not in _PER_POD_LABELS)
