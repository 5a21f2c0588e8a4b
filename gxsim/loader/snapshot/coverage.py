"""Find gaps in an export: kinds that cover only some namespaces, and replicas that no status counts."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.loader.files.documents import Document, describe_document, value_at
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.export_command import POD_NAMESPACE_KINDS
from gxsim.model.k8s.snapshot_header import UNKNOWN_KIND
from gxsim.util.units import counted


def find_partial_kinds(documents: Iterable[Document]) -> dict[str, frozenset[str]]:
    """Map each kind that was exported for only some namespaces to the omitted namespaces that have pods.

    A ``gxsim snapshot`` file declares its scope. Any other file with pods covers the namespaces of its objects, as with
    ``kubectl get -n``. A file without pods is assumed to cover all, because its scope is unknown.
    """
    files: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    origins = {}
    for document in documents:
        if document.is_live and document.kind in POD_NAMESPACE_KINDS:
            files[document.file][document.kind].add(object_namespace(document.outline))
            origins[document.file] = document.origin
    with_pods = {namespace for kinds in files.values() for namespace in kinds.get("Pod", ())}
    lacking: dict[str, frozenset[str]] = {}
    for file, kinds in files.items():
        origin, names = origins[file], {*kinds}
        covered = set().union(*kinds.values()) if "Pod" in kinds else with_pods
        if origin is not None:
            names |= {*origin.kinds, *(kind for kind, why in origin.not_listed.items() if why == UNKNOWN_KIND)}
            covered = {origin.namespace} if origin.namespace else with_pods
        for name in POD_NAMESPACE_KINDS & names:
            lacking[name] = lacking.get(name, frozenset(with_pods)) - covered
    return {name: namespaces for name, namespaces in lacking.items() if namespaces}


def notes_on_edited_replicas(cluster: Cluster, documents: Iterable[Document]) -> Iterator[Note]:
    """Yield a note for each exported workload with more replicas in its spec than in its status, as after an edit.

    There is none if the status explains the gap, or if manifests start a rollout, which creates those pods.
    """
    if cluster.changes_snapshot:
        return
    for document in (document for document in documents if document.kind in ("Deployment", "StatefulSet")):
        desired, present = (value_at(document.value, (part, "replicas")) for part in ("spec", "status"))
        if not (desired.isdecimal() and present.isdecimal() and int(present) < int(desired)):
            continue
        key = (document.kind, object_namespace(document.value), value_at(document.value, ("metadata", "name")))
        workload = next((workload for workload in cluster.workloads if workload.full_key == key), None)
        if workload and workload.created_unix_s is not None and not (workload.refused and workload.refused.problem):
            reason = f"starts with the {counted(int(present), 'pod')} in its status, not the {desired} in spec.replicas"
            reason += "; remove status, uid and creationTimestamp to treat it as a manifest"
            yield Note(category=ASSUMED, subject=describe_document(document), reason=reason, source=document.source)
