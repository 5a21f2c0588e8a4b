"""A cluster whose documents were edited, with all that was not edited as it is now."""

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import filterfalse

from gxsim.kube.apiserver.admission_context import context_of
from gxsim.kube.apiserver.identity import Identity
from gxsim.kube.state.selection import shown_namespaces
from gxsim.loader.apply.manifests import cluster_of
from gxsim.loader.apply.missing_claims import with_missing_storage
from gxsim.loader.apply.pod_security import Before, with_pod_security, without_refused_pods
from gxsim.loader.apply.required_objects import with_required_objects
from gxsim.loader.apply.service_lb import served_by
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.nodes.node_shape import SOURCE
from gxsim.loader.nodes.typed_nodes import notes_on_types, notes_on_zones
from gxsim.loader.objects.fractional_bytes import notes_on_fractional_bytes
from gxsim.loader.objects.hpa import KIND
from gxsim.loader.objects.node_autoscalers import unmodelled_autoscalers
from gxsim.loader.objects.pod_fields import assumed_runtime_classes
from gxsim.loader.objects.priorities import notes_on_priorities
from gxsim.loader.usage.metrics import is_metrics
from gxsim.model.base.notes import ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.hpa import Autoscaler
from gxsim.model.spec.model import Model
from gxsim.util.units import counted

Key = tuple[str, str, str]  # kind, namespace, name


def edited_cluster(
    present: Cluster,
    before: Sequence[Document],
    after: Sequence[Document],
    *,
    model: Model,
    strict: bool = False,
    running: Before | None = None,
) -> Cluster:
    """The cluster of the documents *after* an edit of those *before*.

    They say what a snapshot and its manifests hold. What the manifests made of the snapshot until now, such as fewer
    pods, only *present* has: it holds for all that the edit does not concern. *strict* raises a ScenarioError for what
    an API server refuses. *running* is the cluster as its pods were made, where *present* is edited already.
    """
    edited = _edited(before, after)
    cluster = _with_usage(present, before, after, strict=strict)
    cluster = replace(  # what the snapshot showed stays known, also where its last pods go with a node
        cluster,
        partial_kinds=present.partial_kinds,
        shown_namespaces=shown_namespaces(present),
        exported_kinds=cluster.exported_kinds | present.exported_kinds,
    )
    edited |= _balancers(edited, (*present.workloads, *cluster.workloads))
    nodes = (replace(node, source=SOURCE) if node.source == f"{SOURCE}:1" else node for node in cluster.nodes)
    cluster, notes = with_missing_storage(replace(cluster, nodes=tuple(nodes)))
    notes += [*notes_on_priorities(cluster), *notes_on_fractional_bytes(cluster), *notes_on_types(cluster.nodes)]
    notes += notes_on_zones(cluster.nodes)
    if cluster.runtime_classes is None:
        notes += _notes_on_runtime_classes(before, after)
    now = {workload.full_key: workload for workload in present.workloads}
    pods = {(pod.template.namespace, pod.name) for pod in present.pods}
    workloads = {workload.full_key: workload for workload in cluster.workloads}
    gone = edited - workloads.keys()
    unchanged = {key: one for key, one in now.items() if key not in edited and _owner_key(one) not in gone}
    workloads |= unchanged
    scaled = _scaled_by_hand(before, after)
    notes += [note for note in present.notes if note.code is NoteCode.SCALED_UNDER_HPA and note.first]  # earlier edits
    for autoscaler in cluster.autoscalers:
        key, subject = autoscaler.target, f"{autoscaler.target[0]} {'/'.join(autoscaler.target[1:])}"
        if key not in workloads or {key, (KIND, key[1], autoscaler.name)}.isdisjoint(edited):
            continue
        if key in scaled:
            reason = _beside_autoscaler(autoscaler, workloads[key].replicas)
            bounded = autoscaler.replicas(workloads[key].replicas, 0)
            is_undone, workloads[key] = bounded != workloads[key].replicas, replace(workloads[key], replicas=bounded)
            notes.append(
                Note(category=ASSUMED, subject=subject, reason=reason, first=is_undone, code=NoteCode.SCALED_UNDER_HPA)
            )
        else:
            replicas = autoscaler.replicas(workloads[key].replicas, now[key].replicas if key in now else 0)
            workloads[key] = replace(workloads[key], replicas=replicas)
    cluster = replace(cluster, workloads=tuple(workloads.values()))
    cluster, required = with_required_objects(cluster, edited, present.workloads)
    cluster = with_pod_security(cluster, model, after, running or Before(present, before))
    cluster = without_refused_pods(cluster, {pod.key for pod in present.pods})
    return replace(
        cluster,
        notes=(*cluster.notes, *notes, *required),
        unmodelled=(*unmodelled_autoscalers(cluster), *cluster.unmodelled),
        pods=tuple(
            pod
            for pod in cluster.pods
            if (pod.template.namespace, pod.name) in pods or ("Pod", pod.template.namespace, pod.name) in edited
        ),
    )


def _with_usage(present: Cluster, before: Sequence[Document], after: Sequence[Document], *, strict: bool) -> Cluster:
    """The cluster of *after*. What was measured stays as *present* has it, also of pods and nodes that an edit ends."""
    if any(map(is_metrics, {*before} ^ {*after})):
        return cluster_of(after, strict=strict)
    return replace(cluster_of([*filterfalse(is_metrics, after)], strict=strict), measured=present.measured)


def as_edit_of(before: Sequence[Document], after: Sequence[Document]) -> list[Document]:
    """*after*, which was read by itself, with the documents of *before* in place of those that say the same."""
    known = defaultdict[Identity | None, list[Document]](list)
    for document in before:
        known[document.identity].append(document)
    return [next((old for old in known[new.identity] if old is new or old.value == new.value), new) for new in after]


def _balancers(edited: Container[Key], workloads: Iterable[Workload]) -> set[Key]:
    """The DaemonSets of ServiceLB among *workloads* whose Services are *edited*."""
    served = ((workload, served_by(workload.template.labels)) for workload in workloads)
    return {workload.full_key for workload, service in served if service and ("Service", *service) in edited}


def _owner_key(workload: Workload) -> Key | None:
    return (workload.owner.kind, workload.namespace, workload.owner.name) if workload.owner else None


def _notes_on_runtime_classes(before: Sequence[Document], after: Sequence[Document]) -> Iterator[Note]:
    """What is assumed of the RuntimeClasses that edited objects of a snapshot name."""
    old, new = ([d.value for d in documents if d.is_live] for documents in (before, {*after} - {*before}))
    classes = [d.value for d in after if d.kind == "RuntimeClass"]
    return assumed_runtime_classes(sorted(new, key=_key), context_of(classes), old)


def _beside_autoscaler(autoscaler: Autoscaler, replicas: int) -> str:
    """What is assumed of a workload that is scaled by hand to *replicas* although it has an *autoscaler*."""
    name, bounded = f"{KIND} {autoscaler.name}", autoscaler.replicas(replicas, 0)
    if bounded == replicas:
        return f"{name} is assumed to leave it at {replicas} replicas"
    bound = f"{'minimum' if bounded > replicas else 'maximum'} of {counted(bounded, 'replica')}"
    return f"{name} sets it back from {replicas} to its {bound}"


def _edited(before: Sequence[Document], after: Sequence[Document]) -> set[Key]:
    """What the documents that only one side has are about."""
    changed = (document.value for document in {*before} ^ {*after})
    return {_key(value) for value in changed if isinstance(value, dict)}


def _scaled_by_hand(before: Sequence[Document], after: Sequence[Document]) -> set[Key]:
    """The workloads whose documents got other ``replicas``; a manifest that is applied adds a document instead."""
    pairs = ((old.value, new.value) for old, new in zip(before, after, strict=False) if old is not new)
    scaled = ((old, new) for old, new in pairs if len(before) == len(after) and _replicas(old) != _replicas(new))
    return {_key(new) for old, new in scaled if _key(old) == _key(new)}


def _replicas(value: object) -> object:
    spec = value.get("spec") if isinstance(value, dict) else None
    return spec.get("replicas") if isinstance(spec, dict) else None


def _key(value: object) -> Key:
    namespace, name = (value_at(value, ("metadata", field)) for field in ("namespace", "name"))
    return value_at(value, ("kind",)), namespace or "default", name
