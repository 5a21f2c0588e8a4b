"""Find ServiceAccounts, ConfigMaps and Secrets that new pods reference but the input lacks.

Such an object is missing only if the input lists that kind completely for the namespace. Otherwise it is assumed to
exist, with a note.

Every namespace has the ServiceAccount ``default`` and the ConfigMap ``kube-root-ca.crt`` (kubernetes
pkg/controller/serviceaccount and pkg/controller/certificates/rootcacertpublisher), so an export that includes one is
assumed complete for that kind. A file's Secrets are complete if they include most of those that running pods needed to
start. The file's own pods count, or those of other files if it has none. A file with a single Secret was fetched by
name and is not complete.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import cache

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.pod_references import (
    ACCOUNT,
    IN_EACH_NAMESPACE,
    FieldPath,
    Object,
    RequiredObject,
    _keys_in,
    find_absent_references,
    find_references,
    has_missing_reference,
    is_missing,
    referenced_name,
)
from gxsim.loader.files.documents import Document
from gxsim.loader.files.problems import note_rejection
from gxsim.loader.objects.precedence import is_from_server
from gxsim.model.base.notes import ABOUT_START_UPS, ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.denial import SERVICE_ACCOUNT_NAME, Denial
from gxsim.model.k8s.pod import Pod, PodTemplate

Key = tuple[str, str, str]  # kind, namespace, name


def find_complete_lists(objects: Iterable[tuple[Document, Object]]) -> frozenset[tuple[str, str]]:
    """Return the (kind, namespace) pairs for which the input has every object, so that an absent one does not exist.

    A kind counts as complete if the export includes the object of that kind that every namespace has. Secrets count as
    complete if one file has more than half of those that the namespace's running pods need. ``gxsim snapshot`` keeps
    only some ConfigMaps.
    """
    lists = set[tuple[str, str]]()
    secrets, pods = defaultdict[tuple[str, str], set[str]](set), defaultdict[tuple[str, str], list[Object]](list)
    all_pods, sizes = defaultdict[str, list[Object]](list), Counter[str]()
    for document, obj in objects:
        kind = obj["kind"]
        sizes[document.file] += 1
        if not (
            kind in ("Pod", "Secret") or (kind in IN_EACH_NAMESPACE and object_name(obj) == IN_EACH_NAMESPACE[kind])
        ):
            continue
        if not (kind in document.origin.kinds if document.origin else is_from_server(obj)):
            continue
        if kind == "Secret":
            secrets[document.file, object_namespace(obj)].add(object_name(obj))
        elif kind == "Pod":
            pods[document.file, object_namespace(obj)].append(obj)
            all_pods[object_namespace(obj)].append(obj)
        else:
            lists.add((kind, object_namespace(obj)))
    needed_by_all = cache(lambda namespace: _needed_secrets(all_pods[namespace]))
    for (file, namespace), names in secrets.items():
        file_pods = pods[file, namespace]
        needed = _needed_secrets(file_pods) if file_pods else needed_by_all(namespace)
        if sizes[file] > 1 and 2 * len(needed & names) > len(needed):
            lists.add(("Secret", namespace))
    return frozenset(lists)


def _needed_secrets(pods: Iterable[Object]) -> set[str]:
    """Return the names of the non-optional Secrets that the Running pods among *pods* reference."""
    specs = (pod.get("spec") or {} for pod in pods if (pod.get("status") or {}).get("phase") == "Running")
    references = (reference for spec in specs for kind, reference, _ in find_references(spec) if kind == "Secret")
    return {referenced_name(reference) for reference in references if not reference.get("optional")}


def with_required_objects(
    cluster: Cluster, edited: Collection[Key] = (), before: Iterable[Workload] = ()
) -> tuple[Cluster, list[Note]]:
    """Mark the new pod templates that reference a missing object. Return the cluster and a note per absent object.

    Templates are new if they come from a manifest or an *edited* object. Objects that running pods or the workloads
    *before* the edit already referenced are checked at pod creation instead.
    """
    workloads = [
        workload for workload in cluster.workloads if workload.full_key in edited or _has_new_template(workload)
    ]
    pods = [pod for pod in cluster.pods if not pod.node_name and not pod.uid and pod.owner is None]
    users: list[Workload | Pod] = [*workloads, *pods]
    absent_by_template = {user.template: [*find_absent_references(cluster, user.template)] for user in users}
    namespaces = {template.namespace for template, lacking in absent_by_template.items() if lacking}
    old = {workload.template for workload in before} | {
        workload.live.template for workload in workloads if workload.live
    }
    old |= {pod.template for pod in cluster.pods if namespaces and pod.node_name and pod.ready}
    old_templates = [template for template in old if template.namespace in namespaces and not _is_marked(template)]
    used = {required for template in old_templates for required in find_absent_references(cluster, template)}
    notes, changed = dict[RequiredObject, Note](), _unmark_satisfied(cluster)
    for user in users:
        for required in (required for required in absent_by_template[user.template] if required not in used):
            missing = is_missing(cluster, required)
            notes.setdefault(required, _note(required, user.source, missing=missing, first=bool(old)))
            if missing:
                changed.setdefault(user.template, _mark_missing(user.template, required))
    if changed:
        cluster = replace(
            cluster, workloads=_with_templates(cluster.workloads, changed), pods=_with_templates(cluster.pods, changed)
        )
    rejected = [pod for pod in cluster.pods if changed and pod.template.refusal and pod.owner is None]
    cluster = replace(cluster, pods=tuple(pod for pod in cluster.pods if pod not in rejected)) if rejected else cluster
    return cluster, [*map(_left_out_note, rejected), *notes.values()]


def _with_templates[User: (Workload, Pod)](
    users: Iterable[User], changed: Mapping[PodTemplate, PodTemplate]
) -> tuple[User, ...]:
    return tuple(replace(user, template=changed[user.template]) if user.template in changed else user for user in users)


def _is_marked(template: PodTemplate) -> bool:
    """Return True if *template* is marked as referencing a missing ServiceAccount, ConfigMap or Secret."""
    return bool(template.unconfigured or (template.refusal and template.refusal.pod_field == SERVICE_ACCOUNT_NAME))


def _unmark_satisfied(cluster: Cluster) -> dict[PodTemplate, PodTemplate]:
    """Map each marked template whose missing object has since been added to an unmarked copy."""
    marked = (workload.template for workload in cluster.workloads if _is_marked(workload.template))
    return {
        template: replace(template, unconfigured="", refusal=template.refusal if template.unconfigured else None)
        for template in marked
        if not has_missing_reference(cluster, template)
    }


def reference_path(template: PodTemplate, required: RequiredObject) -> FieldPath:
    """Return the path, relative to the pod spec, of the field that references *required*, or () if none does."""
    for kind, reference, path in find_references(template.manifest["spec"]):
        if (kind, referenced_name(reference)) != (required.kind, required.name) or reference.get("optional"):
            continue
        if required.key in ("", *_keys_in(reference)):
            return path
    return ()


def _has_new_template(workload: Workload) -> bool:
    return workload.live.template is not workload.template if workload.live else not workload.uid


def _mark_missing(template: PodTemplate, required: RequiredObject) -> PodTemplate:
    """Return *template* marked so that its pods are rejected (no ServiceAccount) or cannot start (other kinds)."""
    if required.kind == ACCOUNT:
        denial = Denial(problem=required.message, pod_field=SERVICE_ACCOUNT_NAME)
        return replace(template, refusal=template.refusal or denial)
    return replace(template, unconfigured=required.message)


def _note(required: RequiredObject, source: str, *, missing: bool, first: bool) -> Note:
    """Build the note that the object *required* is known to be *missing*, or else assumed to exist.

    The note is shown first if the object is missing or *first* is set.
    """
    effect = "are rejected" if required.kind == ACCOUNT else "cannot start"
    if missing:
        reason = f"not among the {required.kind}s of its namespace; new pods that need it {effect}"
    else:
        reason = f"not in the input but assumed to exist; otherwise new pods {effect}"
    about = "" if missing or first or required.kind == ACCOUNT else ABOUT_START_UPS
    return Note(
        category=ASSUMED, subject=required.subject, reason=reason, source=source, about=about, first=missing or first
    )


def _left_out_note(pod: Pod) -> Note:
    return note_rejection(f"Pod {pod.key}", f'pods "{pod.name}" is forbidden: {pod.template.refusal}', pod.source)
