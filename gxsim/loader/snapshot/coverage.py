"""What exported objects do not cover: namespaces that only some files hold, and pods that no status counts."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.loader.files.documents import Document, subject_of, value_at
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.export_command import BESIDE_PODS
from gxsim.model.k8s.snapshot_header import UNKNOWN_KIND
from gxsim.util.units import counted


def partial_kinds(documents: Iterable[Document]) -> dict[str, frozenset[str]]:
    """The kinds that the snapshots among *documents* have for some namespaces only, and with pods in which they do not.

    A file of ``gxsim snapshot`` says what it covers. Any other that has pods covers the namespaces of its objects, as
    ``kubectl get -n`` writes it; one without pods covers all, as what it was limited to cannot be known.
    """
    files: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    origins = {}
    for document in documents:
        if document.is_live and document.kind in BESIDE_PODS:
            files[document.file][document.kind].add(namespace_of(document.value))
            origins[document.file] = document.origin
    with_pods = {namespace for kinds in files.values() for namespace in kinds.get("Pod", ())}
    lacking: dict[str, frozenset[str]] = {}
    for file, kinds in files.items():
        origin, names = origins[file], {*kinds}
        covered = set().union(*kinds.values()) if "Pod" in kinds else with_pods
        if origin is not None:
            names |= {*origin.kinds, *(kind for kind, why in origin.not_listed.items() if why == UNKNOWN_KIND)}
            covered = {origin.namespace} if origin.namespace else with_pods
        for name in BESIDE_PODS & names:
            lacking[name] = lacking.get(name, frozenset(with_pods)) - covered
    return {name: namespaces for name, namespaces in lacking.items() if namespaces}


def notes_on_lacking_pods(cluster: Cluster, documents: Iterable[Document]) -> Iterator[Note]:
    """A note for each exported workload that asks for more replicas than its status counts, as after an edit.

    There is none where the status says why, and beside manifests, whose rollout also makes these pods.
    """
    if cluster.changes_snapshot:
        return
    for document in (one for one in documents if one.kind in ("Deployment", "StatefulSet")):
        desired, present = (value_at(document.value, (part, "replicas")) for part in ("spec", "status"))
        if not (desired.isdecimal() and present.isdecimal() and int(present) < int(desired)):
            continue
        key = (document.kind, namespace_of(document.value), value_at(document.value, ("metadata", "name")))
        workload = next((one for one in cluster.workloads if one.full_key == key), None)
        if workload and workload.created_unix_s is not None and not (workload.refused and workload.refused.problem):
            reason = f"starts with the {counted(int(present), 'pod')} in its status, not the {desired} in spec.replicas"
            reason += "; remove status, uid and creationTimestamp to treat it as a manifest"
            yield Note(category=ASSUMED, subject=subject_of(document), reason=reason, source=document.source)
