"""Find the document of a workload that a fix edits or copies."""

from gxsim.analysis.inputs.edit import WITH_SOURCE, Documents
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS
from gxsim.loader.files.documents import Document
from gxsim.model.k8s.cluster import Workload


def find_workload_document(documents: Documents, workload: Workload) -> Document:
    """Return the last document of *workload*. If a snapshot has only its pods, build one."""
    for document in reversed(documents):
        if document.identity and document.identity[1:] == workload.full_key:
            return document
    template = workload.template
    spec = {
        "replicas": workload.replicas,
        "selector": {"matchLabels": dict(template.labels)},
        "template": {"metadata": {"labels": dict(template.labels)}, "spec": template.manifest["spec"]},
    }
    metadata = {"name": workload.name, "namespace": workload.namespace}
    return Document({"apiVersion": "apps/v1", "kind": workload.kind, "metadata": metadata, "spec": spec}, WITH_SOURCE)


def list_own_labels(workload: Workload) -> dict[str, str]:
    """Return the labels of the pods of *workload*, without those that its controller adds."""
    return {key: value for key, value in workload.template.labels.items() if key not in CONTROLLER_LABELS}
