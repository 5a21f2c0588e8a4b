"""Find what prevents the Cluster Autoscaler from removing a node that could be emptied.

The rules are from its FAQ, "What types of pods can prevent CA from removing a node?" (github.com/kubernetes/autoscaler
cluster-autoscaler/FAQ.md), with default flags. For Karpenter, only its annotation is checked.
"""

from collections import Counter
from collections.abc import Iterator

import numpy as np

from gxsim.analysis.core.reschedule import belongs_to_node
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.kubelet.node_local_data import IN_MEMORY
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import counted

# PodSafeToEvictKey and SafeToEvictLocalVolumesKey in cluster-autoscaler/utils/drain/drain.go.
SAFE_TO_EVICT = "cluster-autoscaler.kubernetes.io/safe-to-evict"
SAFE_TO_EVICT_VOLUMES = f"{SAFE_TO_EVICT}-local-volumes"
# On nodes: ScaleDownDisabledKey in cluster-autoscaler/core/scaledown/eligibility/eligibility.go.
SCALE_DOWN_DISABLED = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
# On nodes and pods, including DaemonSet pods: DoNotDisruptAnnotationKey in karpenter pkg/apis/v1/labels.go, and
# IsDisruptable in pkg/utils/pod/scheduling.go. Only "true" is recognised here, not a duration.
DO_NOT_DISRUPT = "karpenter.sh/do-not-disrupt"
SYSTEM_NAMESPACE = "kube-system"
WITH_LOCAL_VOLUME = "with an emptyDir or hostPath"
NOT_SAFE_TO_EVICT = "marked as not safe to evict"
WITH_DO_NOT_DISRUPT = f"with {DO_NOT_DISRUPT}"
SYSTEM_WITHOUT_PDB = f"of {SYSTEM_NAMESPACE} without a PDB"


def describe_scale_down_blockers(state: ClusterState, node: int) -> str:
    """Describe the annotations and pods that block the scale-down of *node*, or return an empty string.

    Bare pods, pods that fit nowhere else and pods that a PDB protects are not listed. They prevent emptying the node in
    the first place.
    """
    node_pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
    annotations = state.nodes[node].annotations
    node_blockers = [
        f"its annotation {key}" for key in (SCALE_DOWN_DISABLED, DO_NOT_DISRUPT) if annotations.get(key) == "true"
    ]
    pods = Counter(reason for pod in node_pods for reason in _find_pod_blockers(state, pod))
    return ", ".join((*node_blockers, *(f"{counted(count, 'pod')} {reason}" for reason, count in pods.items())))


def _find_pod_blockers(state: ClusterState, pod: int) -> Iterator[str]:
    """Yield each reason why *pod* blocks the scale-down of its node."""
    template = state.templates[state.pod_template[pod]]
    if template.annotations.get(DO_NOT_DISRUPT) == "true":
        yield WITH_DO_NOT_DISRUPT
    if belongs_to_node(state, pod):
        return
    marked = template.annotations.get(SAFE_TO_EVICT)
    if marked == "false":
        yield NOT_SAFE_TO_EVICT
    elif marked != "true":
        if has_local_volume(template):
            yield WITH_LOCAL_VOLUME
        if template.namespace == SYSTEM_NAMESPACE and not pdbs_for_pod(state, pod):
            yield SYSTEM_WITHOUT_PDB


def has_local_volume(template: PodTemplate) -> bool:
    """Return True if *template* has a hostPath or disk-backed emptyDir that is not annotated as safe to evict."""
    safe = template.annotations.get(SAFE_TO_EVICT_VOLUMES, "").split(",")
    return any(
        "hostPath" in volume or (volume.get("emptyDir") or {}).get("medium", "") != IN_MEMORY
        for volume in template.volumes
        if volume["name"] not in safe and ("hostPath" in volume or "emptyDir" in volume)
    )
