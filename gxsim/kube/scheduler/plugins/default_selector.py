"""Build the selector for the default topology spread constraints from a pod's Services and controller."""

from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.kube.state.selection import get_service_lookup
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, Requirement

_HASH = "pod-template-hash"
_SELECTING = ("ReplicationController", "ReplicaSet", "StatefulSet")
_PER_POD_LABELS = ("controller-revision-hash", "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index")


def default_selector(state: ClusterState, template: PodTemplate, owner: int) -> LabelSelector | None:
    """Combine the selectors of the pod's Services and its controller, or return None if there are none."""
    requirements: list[Requirement] = []
    for service in get_service_lookup(state).find_selecting(template):
        if service.selector is not None:
            requirements += service.selector.requirements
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
