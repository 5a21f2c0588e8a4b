"""Infer a workload from pods whose controller is a custom resource, or is missing from the input.

The simulated controllers and the CPU demand both use it, so that they agree on its kind and name.
"""

import re
from collections.abc import Sequence
from dataclasses import replace

from gxsim.kube.state.operators import returns_with_node
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL, OwnerReference, Pod, PodTemplate
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement
from gxsim.util.grouping import group_by

Key = tuple[str, str, str]  # kind, namespace, name
REPLICATED = ("ReplicaSet", "ReplicationController")  # their pods have generated names
TERMINAL_PHASES = ("Succeeded", "Failed")


def list_operator_workloads(cluster: Cluster) -> list[Workload]:
    """List the long-running workloads of operators that create pods themselves, as CloudNativePG and Strimzi do.

    Those that share their ``namespace/name`` with a workload of the input, such as their stand-in, are left out.
    """
    stand_ins = {workload.owner_key for workload in cluster.workloads if workload.stand_in}
    inferred = []
    for key, pods in group_by(filter(is_live_pod, cluster.pods), _find_operator_key).items():
        if key is not None and key not in stand_ins:
            workload = infer_workload(key, infer_kind(key, pods), pods)
            if not cluster.find_workloads(workload.key):
                inferred.append(workload)
    return inferred


def _find_operator_key(pod: Pod) -> Key | None:
    """Return the key of the custom resource whose operator keeps *pod* running on any node, if there is one."""
    template = pod.template
    owner = pod.owner or (pod.other_owner if template.recreation else None)
    if owner is None or pod.static or not owner.is_custom_resource:
        return None
    is_one_off = returns_with_node(template) if template.recreation else template.runs_to_completion
    return None if is_one_off else (owner.kind, template.namespace, owner.name)


def is_live_pod(pod: Pod) -> bool:
    """Return True if *pod* counts towards the replicas of its controller."""
    return pod.phase not in TERMINAL_PHASES and not pod.terminating


def infer_kind(key: Key, pods: Sequence[Pod]) -> str:
    """Return the built-in kind that the controller *key* of the live *pods* resembles."""
    kind = key[0]
    if recreation := pods[0].template.recreation:
        return recreation.like
    if kind == "Job":
        return kind
    if kind == "DaemonSet" or all(pinned_node(pod) for pod in pods):
        return "DaemonSet"
    has_fixed_names = kind not in REPLICATED and (_parse_ordinals(pods) or all(pod.has_fixed_name for pod in pods))
    return "StatefulSet" if has_fixed_names else "ReplicaSet"


def infer_workload(key: Key, assumed_kind: str, pods: Sequence[Pod]) -> Workload:
    """Build a workload of *assumed_kind* that could have created the *pods* of the controller *key*."""
    kind, namespace, name = key
    template, ordinals = build_shared_template(pods), list[int]()
    if assumed_kind == "StatefulSet":
        template = replace(template, claims=())  # further pods get their own PVCs
        ordinals = find_ordinals(pods)
    return Workload(
        kind=assumed_kind,
        namespace=namespace,
        name=pods[0].name.rpartition("-")[0] if ordinals else name,
        template=_restrict_to_nodes(template, pods) if assumed_kind == "DaemonSet" else template,
        replicas=len(pods),
        completions=len(pods),
        parallelism=len(pods),
        owner=OwnerReference(kind=kind, name=name),
        pod_management_policy="Parallel",
        update_strategy="OnDelete",
        first_ordinal=min(ordinals, default=0),
    )


def find_ordinals(pods: Sequence[Pod]) -> list[int]:
    """Return the ordinals of *pods* if they are named like those of a StatefulSet, or else an empty list."""
    is_padded = any(re.search(r"-0\d+$", pod.name) for pod in pods)  # store-0001 is a name, and no ordinal
    return [] if is_padded else _parse_ordinals(pods)


def _parse_ordinals(pods: Sequence[Pod]) -> list[int]:
    """Return the numeric suffixes of the pod names if they share one stem; empty for generated names."""
    names = [pod.name.rpartition("-") for pod in pods]
    if len({stem for stem, _, _ in names}) != 1 or not all(end.isdecimal() and len(end) < 5 for _, _, end in names):
        return []
    return [int(end) for _, _, end in names]


def find_newest(pods: Sequence[Pod]) -> Pod:
    return max(pods, key=lambda pod: (pod.created_unix_s or 0.0, pod.name))


def build_shared_template(pods: Sequence[Pod]) -> PodTemplate:
    """Return the newest pod's template without the labels that some of *pods* lack, such as ``role: primary``."""
    template = find_newest(pods).template
    labels = {
        name: value
        for name, value in template.labels.items()
        if name in (HASH_LABEL, REVISION_LABEL) or all(pod.template.labels.get(name) == value for pod in pods)
    }
    return template if labels == template.labels else replace(template, labels=labels)


def pinned_node(pod: Pod) -> str:
    """Return the node that *pod* requires by ``metadata.name``, as DaemonSet pods do; "" if there is none."""
    terms = pod.template.node_affinity.terms if pod.template.node_affinity else ()
    fields = [field for term in terms for field in term.fields if field.key == "metadata.name"]
    return next((field.values[0] for field in fields if len(field.values) == 1), "")


def _restrict_to_nodes(template: PodTemplate, pods: Sequence[Pod]) -> PodTemplate:
    """Return *template* with a node affinity for exactly the nodes on which *pods* run."""
    nodes = tuple(sorted({pod.node_name or pinned_node(pod) for pod in pods}))
    field = Requirement("metadata.name", "In", nodes)
    return replace(template, node_affinity=NodeSelector((NodeSelectorTerm((), (field,)),)))
