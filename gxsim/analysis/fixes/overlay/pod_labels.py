"""Give running pods the labels that were edited in their documents, as ``kubectl label`` does."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document
from gxsim.model.k8s.cluster import Cluster
from gxsim.util.nested_fields import mapping_at

PodLabels = Mapping[str, Mapping[str, str | None]]  # by the key of the pod; None removes a label


def find_edited_labels(before: Sequence[Document], after: Sequence[Document]) -> PodLabels:
    """Return the labels that differ between the documents of each Pod that both sides have."""
    edited = {document for document in {*before} ^ {*after} if document.kind == "Pod"}
    originals = {document.identity: document for document in before if document in edited}
    labels = {}
    for document in after:
        if document in edited and (original := originals.get(document.identity)):
            old, new = (mapping_at(side.value, "metadata", "labels") for side in (original, document))
            key = f"{object_namespace(document.value)}/{object_name(document.value)}"
            labels[key] = {name: new.get(name) for name in {**old, **new} if old.get(name) != new.get(name)}
    return labels


def relabel_pods(cluster: Cluster, labels: PodLabels) -> Cluster:
    """Return *cluster* with the edited *labels* on its pods. They keep those that they have got since the snapshot."""
    pods = []
    for pod in cluster.pods:
        if edited := labels.get(pod.key):
            merged = {name: value for name, value in {**pod.template.labels, **edited}.items() if value is not None}
            pod = replace(pod, template=replace(pod.template, labels=merged))
        pods.append(pod)
    return replace(cluster, pods=tuple(pods))
