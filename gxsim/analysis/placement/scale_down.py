"""What keeps the cluster autoscaler from removing a node that could be emptied.

The rules are those of cluster-autoscaler's FAQ, "What types of pods can prevent CA from removing a node?"
(github.com/kubernetes/autoscaler cluster-autoscaler/FAQ.md), with its flags as they are by default. Of Karpenter only
its annotation counts.
"""

from collections import Counter
from collections.abc import Iterator

import numpy as np

from gxsim.analysis.core.reschedule import belongs_to_node
from gxsim.kube.controllers.disruption.pdb import covering
from gxsim.kube.kubelet.empty_dirs import IN_MEMORY
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import counted

# PodSafeToEvictKey and SafeToEvictLocalVolumesKey in cluster-autoscaler/utils/drain/drain.go.
SAFE = "cluster-autoscaler.kubernetes.io/safe-to-evict"
SAFE_VOLUMES = f"{SAFE}-local-volumes"
# Of nodes: ScaleDownDisabledKey in cluster-autoscaler/core/scaledown/eligibility/eligibility.go.
SCALE_DOWN_DISABLED = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
# Of nodes and pods, those of DaemonSets too: DoNotDisruptAnnotationKey in karpenter pkg/apis/v1/labels.go, and
# IsDisruptable in pkg/utils/pod/scheduling.go. Only "true" counts here, not the duration that a pod may have instead.
DO_NOT_DISRUPT = "karpenter.sh/do-not-disrupt"
SYSTEM = "kube-system"
LOCAL = "with an emptyDir or hostPath"
MARKED = "marked as not safe to evict"
UNDISRUPTED = f"with {DO_NOT_DISRUPT}"
UNGUARDED = f"of {SYSTEM} without a PDB"


def keeps_node(state: ClusterState, node: int) -> str:
    """Which annotations and pods keep *node* from being removed although it could be emptied; empty where none do.

    Bare pods, and those that fit nowhere else or that a budget holds, keep it from being emptied at all.
    """
    here = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
    annotations = state.nodes[node].annotations
    own = [f"its annotation {key}" for key in (SCALE_DOWN_DISABLED, DO_NOT_DISRUPT) if annotations.get(key) == "true"]
    pods = Counter(reason for pod in here for reason in _reasons(state, pod))
    return ", ".join((*own, *(f"{counted(count, 'pod')} {reason}" for reason, count in pods.items())))


def _reasons(state: ClusterState, pod: int) -> Iterator[str]:
    template = state.templates[state.pod_template[pod]]
    if template.annotations.get(DO_NOT_DISRUPT) == "true":
        yield UNDISRUPTED
    if belongs_to_node(state, pod):
        return
    marked = template.annotations.get(SAFE)
    if marked == "false":
        yield MARKED
    elif marked != "true":
        if has_local_volume(template):
            yield LOCAL
        if template.namespace == SYSTEM and not covering(state, pod):
            yield UNGUARDED


def has_local_volume(template: PodTemplate) -> bool:
    """Whether *template* has a volume on the node's disk whose contents may matter."""
    safe = template.annotations.get(SAFE_VOLUMES, "").split(",")
    return any(
        "hostPath" in volume or (volume.get("emptyDir") or {}).get("medium", "") != IN_MEMORY
        for volume in template.volumes
        if volume["name"] not in safe and ("hostPath" in volume or "emptyDir" in volume)
    )
