"""Build a Cluster from documents: the objects that an API server would hold after ``kubectl apply``.

Objects are validated one by one, so that one bad object does not hide a cluster. An object that the server would reject
is left out with a note. An error is raised only if leaving it out would make the answer wrong, as for an unreadable
Node. Live objects are not validated again, because their own server already admitted them.
"""

import hashlib
import marshal
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from difflib import get_close_matches
from itertools import count, filterfalse
from pathlib import Path
from typing import Any, cast

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import (
    AdmissionContext,
    build_admission_context,
    missing_priority_class,
    object_name,
    object_namespace,
)
from gxsim.kube.apiserver.apply import apply_manifest as applied_to
from gxsim.kube.apiserver.apply import validate_update
from gxsim.kube.apiserver.decoding import drop_unknown_fields, find_decoding_errors
from gxsim.kube.apiserver.defaulting import default_and_mutate, default_fields
from gxsim.kube.apiserver.field_errors import FORBIDDEN, UNDECODABLE, FieldError
from gxsim.kube.apiserver.kinds import KINDS, Identity, lookup_kind, suggest_kind
from gxsim.kube.apiserver.merge import last_applied
from gxsim.kube.apiserver.pod_references import ACCOUNT
from gxsim.kube.apiserver.pod_security import validate_pod_security_labels
from gxsim.kube.apiserver.validate import validate_object
from gxsim.kube.apiserver.validation.services import taken_node_port_violations
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.kube.decode.pods import WRITTEN
from gxsim.loader.apply.existing import existing_objects
from gxsim.loader.apply.hooks import HOOKS, recreating_tool
from gxsim.loader.apply.kept_fields import describe_kept_fields
from gxsim.loader.apply.object_quotas import find_over_quota
from gxsim.loader.apply.required_objects import find_complete_lists
from gxsim.loader.apply.service_lb import create_service_lb_daemon_sets, sync_service_lb
from gxsim.loader.control_plane.flags import (
    notes_on_feature_gates,
    read_flags,
    select_control_plane_objects,
    with_default_tolerations,
)
from gxsim.loader.control_plane.releases import tolerates_extended_resources
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.documents import Document, PodDocument, describe_document
from gxsim.loader.files.files import KUSTOMIZATIONS
from gxsim.loader.files.live_pods import DecodedPod
from gxsim.loader.files.monitoring_files import is_rule_test
from gxsim.loader.files.problems import ProblemCollector
from gxsim.loader.files.size_limits import check_size
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.hpa import find_hpa_violation as autoscaler_refusal
from gxsim.loader.objects.hpa import parse_hpas
from gxsim.loader.objects.network_policies import notes_on_missing_namespaces
from gxsim.loader.objects.objects import (
    READ_ERRORS,
    READERS,
    WORKLOADS,
    assemble_cluster,
    parse_node,
    parse_service,
    parse_workload,
)
from gxsim.loader.objects.precedence import in_apply_order, is_from_server, is_live
from gxsim.loader.objects.priorities import (
    find_priority_or_overhead_denial,
    infer_priority_classes,
    notes_on_explicit_priorities,
)
from gxsim.loader.objects.unmodelled_pod_fields import notes_on_missing_runtime_classes
from gxsim.loader.operators.detection import with_operators
from gxsim.loader.operators.documents import is_operator_profile
from gxsim.loader.usage.metrics import is_metrics, with_metrics
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NO_EFFECT, Note, NoteCode
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Cluster, Workload
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.rbac import RBAC_KINDS
from gxsim.model.k8s.snapshot_header import UNKNOWN_KIND, SnapshotHeader

Object = dict[str, Any]
Applied = dict[Identity, tuple[Document, Object]]

# These kinds supply defaults to other objects. They are validated first, so that an invalid one supplies none.
_CONTEXT_KINDS = ("StorageClass", "PriorityClass", "RuntimeClass", "IngressClass", "LimitRange")
_RUNNING_KINDS = (*WORKLOADS, "Pod")
_ACCESS_KINDS = frozenset({*RBAC_KINDS, ACCOUNT, "CustomResourceDefinition"})
# Annotation and label prefixes: helm pkg/action/validate.go, argo-cd common/common.go,
# fluxcd.io/flux/components/kustomize.
_DEPLOY_TOOL_PREFIXES = (
    "meta.helm.sh/",
    "argocd.argoproj.io/",
    "kustomize.toolkit.fluxcd.io/",
    "helm.toolkit.fluxcd.io/",
)
# The letters that an API server appends to a generateName (k8s.io/apimachinery/pkg/util/rand).
_SUFFIX_LETTERS = "bcdfghjklmnpqrstvwxz2456789"


def build_cluster(
    documents: Iterable[Document],
    *,
    overlays: Iterable[Document] = (),
    strict: bool = False,
    allow_all_rejected: bool = False,
) -> Cluster:
    """Build the Cluster that *documents* describe, with the API server's defaults applied.

    If an object is given twice, the later one wins and a note says so. *overlays* are applied last, without such a
    note. Objects that the server would reject are left out with a note. With *strict*, they raise a ScenarioError with
    file, line and path, as an unreadable Node always does. An input without a valid object also raises, unless
    *allow_all_rejected* is set.
    """
    documents, overlays, cached = list(documents), list(overlays), cache_for("cluster")
    flaws = ProblemCollector(strict=strict, allow_all_rejected=allow_all_rejected)
    if cached is None:
        return _build_uncached(documents, overlays, flaws)
    key = tuple(in_apply_order(documents)), tuple(overlays), strict, allow_all_rejected
    if key not in cached:
        cached[key] = _build_uncached(documents, overlays, flaws)
    return cast(Cluster, cached[key])


def _build_uncached(documents: list[Document], overlays: list[Document], flaws: ProblemCollector) -> Cluster:
    """Merge, admit and convert the documents. Notes and rejections are collected in *flaws*."""
    replaced: Applied = {}
    profiles = list(filter(is_operator_profile, (*documents, *overlays)))
    documents, overlays = (list(filterfalse(is_operator_profile, part)) for part in (documents, overlays))
    metrics = list(filter(is_metrics, documents))
    documents = list(filterfalse(is_metrics, documents)) if metrics else documents
    documents = in_apply_order(documents, flaws.notes)
    applied = _index_objects(documents, overlays, flaws, replaced)
    if existing := existing_objects():
        applied = dict(sorted(applied.items(), key=lambda item: item[0] not in existing))
    autoscalers = tuple(parse_hpas([*documents, *overlays]))
    scaled = {autoscaler.target for autoscaler in autoscalers}
    for key, live in tuple(replaced.items()):
        applied[key] = _apply_manifest(live, *applied[key], flaws, autoscaled=key[1:] in scaled)
        if applied[key] is live:
            del replaced[key]
    sync_service_lb(applied, replaced)
    if any(is_live(obj) for _, obj in applied.values()):
        namespaces = {key[3] for key in applied if key[1] == "Namespace"}
        for key, entry in _from_manifests(applied, replaced).items():
            if not _can_create(*entry, key[2], namespaces, flaws):
                del applied[key]
    written, servers = _from_manifests(applied, replaced), list(select_control_plane_objects(applied.values()))
    context, stored, flags = AdmissionContext(), dict[Identity, Object](), read_flags(servers)
    for defaulting in (True, False):
        for key, (document, obj) in applied.items():
            if (key[1] in _CONTEXT_KINDS) != defaulting:
                continue
            if key[1] not in WORKLOADS and key not in written:
                stored[key] = obj
            elif (admitted := _admit(document, obj, context, flaws)) is not None:
                stored[key] = admitted
                if key[1] == "Service" and (ports := _node_ports([admitted])):
                    context = replace(context, taken_node_ports=context.taken_node_ports | ports)
        if defaulting:
            classes = [obj for obj in stored.values() if obj["kind"] == "PriorityClass"]
            inferred_classes = infer_priority_classes([obj for _, obj in applied.values()], classes)
            context = with_default_tolerations(build_admission_context([*stored.values(), *inferred_classes]), flags)
            context = replace(
                context,
                taken_node_ports=_live_node_ports(applied),
                tolerates_extended_resources=tolerates_extended_resources(obj for _, obj in servers),
            )
    _reject_over_quota(written, replaced, stored, flaws)
    pod_sources = [
        key
        for key, obj in stored.items()
        if (key[1] in WORKLOADS or (key[1] == "Pod" and key in written)) and _is_modelled(obj)
    ]
    new = [key for key in pod_sources if key in replaced or (key in written and not is_from_server(applied[key][1]))]
    before, origins = applied | replaced, _snapshot_headers(applied)
    live_pod_sources = [
        obj for document, obj in before.values() if document.is_live and document.kind in _RUNNING_KINDS
    ]
    exported = _exported_kinds(before)
    runtime_classes = frozenset(map(object_name, context.runtime_classes)) if "RuntimeClass" in exported else None
    if runtime_classes is None:
        flaws.notes += notes_on_missing_runtime_classes([stored[key] for key in new], context, live_pod_sources)
    flaws.notes += notes_on_feature_gates(servers)
    denials = {
        key: denial
        for key in new
        if (denial := find_priority_or_overhead_denial(applied[key][1], context, has_snapshot=bool(live_pod_sources)))
        and (key not in replaced or _pod_template(applied[key][1]) != _pod_template(replaced[key][1]))
    }
    flaws.notes += notes_on_explicit_priorities(
        (applied[k] for k in pod_sources if k not in denials), context, rejected=False
    )
    flaws.notes += notes_on_explicit_priorities((applied[k] for k in denials if k[1] != "Pod"), context, rejected=True)
    for key in [key for key in denials if key[1] == "Pod"]:
        flaws.reject(applied[key][0], [FieldError("", denials[key].problem, FORBIDDEN)])
        del stored[key]
    objects = [(document, stored[key]) for key, (document, _) in applied.items() if key in stored]
    for index, daemon_set, note in create_service_lb_daemon_sets([obj for _, obj in objects]):
        objects.append((objects[index][0], with_admitted_template(default_and_mutate(daemon_set, context), context)))
        flaws.notes.append(note)

    def leave_out(index: int, error: Exception) -> None:
        document, obj = objects.pop(index)
        flaws.reject(document, _explain_read_error(_without_written(obj), error), needed=obj["kind"] == "Node")

    result = assemble_cluster([_decoded_or_located(document, obj) for document, obj in objects], leave_out)
    result = _with_denials(result, denials)
    check_size(result)
    result = with_metrics(result, metrics, flaws)
    flaws.raise_if_nothing_left(len(objects))
    flaws.notes += notes_on_missing_namespaces(result, (document for document, _ in objects))
    if replaced:
        result = _link_live_versions(result, replaced, stored, context)
    result = with_operators(result, profiles, (document for document, _ in objects))
    return replace(
        result,
        autoscalers=autoscalers,
        flags=flags,
        exported_kinds=exported,
        runtime_classes=runtime_classes,
        access_objects=tuple((obj, document) for document, obj in objects if obj["kind"] in _ACCESS_KINDS),
        accounts=frozenset(key[2:] for key in stored if key[1] == ACCOUNT),
        whole_lists=find_complete_lists(objects),
        terminating_namespaces=frozenset(
            object_name(obj)
            for _, obj in objects
            if obj["kind"] == "Namespace" and obj["metadata"].get("deletionTimestamp")
        ),
        not_listed={kind: reason for origin in origins for kind, reason in origin.not_listed.items()},
        applied_kinds=_applied_kinds(applied, written, replaced),
        exported_namespaces=_exported_namespaces(applied),
        has_all_pods=any("Pod" in origin.kinds and not origin.namespace for origin in origins),
        notes=(*flaws.notes, *result.notes),
    )


def _decoded_or_located(document: Document, obj: Object) -> DecodedPod | tuple[Object, str]:
    """Return the decoded pod if *obj* is its unchanged outline, and otherwise *obj* with its source."""
    if isinstance(document, PodDocument) and obj is document.outline:
        return document.decoded
    return obj, document.source


def _from_manifests(applied: Applied, replaced: Applied) -> Applied:
    """Return the entries of *applied* that a manifest adds or changes. All others are live objects.

    *replaced* has the live objects that manifests supersede.
    """
    return {key: entry for key, entry in applied.items() if not entry[0].is_live or (replaced and key in replaced)}


def _with_denials(loaded: Cluster, denials: dict[Identity, Denial]) -> Cluster:
    """Return the cluster with each admission denial recorded on its workload's pod template."""
    reasons = {key[1:]: denial for key, denial in denials.items()}
    workloads = []
    for owner in loaded.workloads:
        if owner.full_key in reasons:
            owner = replace(owner, template=replace(owner.template, refusal=reasons[owner.full_key]))
        workloads.append(owner)
    return replace(loaded, workloads=tuple(workloads))


def _exported_kinds(objects: Applied) -> frozenset[str]:
    """Return the kinds that the snapshots cover, including those of which they record that none exist.

    Every object in a file with a live object counts as exported, because its server-set fields may have been stripped.
    """
    files = {document.file for document, obj in objects.values() if document.is_live or _was_in_cluster(obj)}
    origins = _snapshot_headers(objects)
    listed = {kind for origin in origins for kind in origin.kinds}
    listed |= {kind for origin in origins for kind, why in origin.not_listed.items() if why == UNKNOWN_KIND}
    return frozenset((*listed, *(key[1] for key, (document, _) in objects.items() if document.file in files)))


def _exported_namespaces(objects: Applied) -> frozenset[str]:
    """Return the namespaces that the pod snapshots were limited to. Empty means unlimited or unknown."""
    origins = (document.origin for document, _ in objects.values() if document.kind == "Pod")
    names = frozenset(origin.namespace if origin else "" for origin in origins)
    return frozenset() if "" in names else names


def _snapshot_headers(objects: Applied) -> list[SnapshotHeader]:
    """Return the distinct headers of the snapshots that *objects* came from."""
    return list({id(document.origin): document.origin for document, _ in objects.values() if document.origin}.values())


def _applied_kinds(applied: Applied, written: Applied, replaced: Applied) -> frozenset[str]:
    """Return the kinds that manifests add to a snapshot or change in it. The set is empty without a snapshot.

    *applied* has all objects, *written* those from manifests, and *replaced* the live objects that they supersede.
    """
    if not any(is_live(obj) for _, obj in applied.values()):
        return frozenset()
    return frozenset(key[1] for key, (_, obj) in written.items() if key in replaced or not _was_in_cluster(obj))


def _was_in_cluster(obj: Object) -> bool:
    """Return True if *obj* came from a cluster, even if its uid and resourceVersion were stripped."""
    metadata = obj.get("metadata")  # may be of any type in another tool's file
    return isinstance(metadata, dict) and (is_from_server(obj) or bool(metadata.get("creationTimestamp")))


def _link_live_versions(
    cluster: Cluster, replaced: Applied, stored: Mapping[Identity, Object], context: AdmissionContext
) -> Cluster:
    """Link each workload and Service that a manifest changed to its snapshot version, and record new node taints.

    *replaced* has the live objects that manifests supersede, and *stored* the admitted objects after the change. Both
    versions go through the same admission, so fields that admission adds do not count as changes.
    """
    live: dict[tuple[str, str, str], tuple[Workload, bool]] = {}
    for key, (document, before) in replaced.items():
        if key not in stored or before["kind"] not in POD_REPLACING_KINDS:
            continue
        old = _admit(document, before, context, ProblemCollector(strict=False))
        if old is None:
            continue
        same_pods = _pod_template(old) == _pod_template(stored[key])
        if not same_pods or old["spec"].get("replicas") != stored[key]["spec"].get("replicas"):
            live[key[1:]] = parse_workload(old, document.source), same_pods
    workloads = []
    for new in cluster.workloads:
        live_workload, same_pods = live.get(new.full_key, (None, False))
        if live_workload and same_pods:
            live_workload = replace(live_workload, template=new.template)
        workloads.append(replace(new, live=live_workload) if live_workload else new)
    others = [
        (old, document.source)
        for key, (document, before) in replaced.items()
        if key in stored
        and key[1] in ("Node", "Service")
        and (old := _admit(document, before, context, ProblemCollector(strict=False)))
    ]
    services = [parse_service(old, source) for old, source in others if old["kind"] == "Service"]
    nodes = [parse_node(old, source) for old, source in others if old["kind"] == "Node"]
    return replace(cluster, workloads=tuple(workloads)).as_update_of(services, nodes)


def _apply_manifest(
    live: tuple[Document, Object], document: Document, manifest: Object, flaws: ProblemCollector, *, autoscaled: bool
) -> tuple[Document, Object]:
    """Apply *manifest* to the *live* object and return the stored entry, which is *live* itself if nothing changes.

    A no-op without notes is cached, so it is not applied to the same object again.
    """
    no_ops = cache_for("unchanged")
    key, note_count = (id(live[1]), id(manifest), autoscaled), len(flaws.notes)
    if no_ops and key in no_ops:
        return live
    result = _apply_manifest_uncached(live, document, manifest, flaws, autoscaled=autoscaled)
    if no_ops is not None and result is live and len(flaws.notes) == note_count:
        no_ops[key] = live[1], manifest  # keep both alive so that their ids are not reused
    return result


def _apply_manifest_uncached(
    live: tuple[Document, Object], document: Document, manifest: Object, flaws: ProblemCollector, *, autoscaled: bool
) -> tuple[Document, Object]:
    """Merge *manifest* into the *live* object. Return *live* itself if nothing changes or the update is rejected.

    Unknown fields cause a rejection unless the live object has them too, because ``--validate=strict`` is the default
    (AddValidateFlags in kubectl pkg/cmd/util/helpers.go). A manifest may be invalid only in combination with leftover
    live fields. It is then taken as written if a tool such as Helm manages the workload and there is no last-applied
    record, because the tool removes those fields.
    """
    if lookup_kind(live[1]) is None:
        return document, manifest
    before, live_unknown = drop_unknown_fields(live[1])
    if problems := find_decoding_errors(manifest):
        known_fields, unknown = {field.path for field in live_unknown}, drop_unknown_fields(manifest)[1]
        problems = [field for field in unknown if field.path not in known_fields and before["kind"] != "Node"]
        if not problems:
            manifest, problems = _drop_unknown_fields(document, manifest, flaws)
    if not problems:
        after = applied_to(before, manifest)
        if after == before:
            _add_assumption(document, describe_kept_fields(before, manifest, after, autoscaled=autoscaled), flaws)
            return live
        old_problem_paths = {violation.path for violation in _decode_and_validate(before, AdmissionContext())[1]}
        problems = [
            violation
            for violation in _decode_and_validate(after, AdmissionContext())[1]
            if violation.path not in old_problem_paths
        ]
        replaces_spec = before["kind"] in WORKLOADS and last_applied(before) is None and _is_tool_managed(before)
        if problems and replaces_spec and not _decode_and_validate(manifest, AdmissionContext())[1]:
            problems, after = [], {**after, "spec": default_fields(manifest)["spec"]}
        if not recreating_tool(manifest):
            problems = problems or validate_update(before, after)
        elif problems and not _decode_and_validate(manifest, AdmissionContext())[1]:
            problems, after = [], {**after, **default_fields(manifest), "metadata": after["metadata"]}
    if problems:
        flaws.reject(document, problems, is_update=True, needed=before["kind"] == "Node")
        return live
    _add_assumption(document, describe_kept_fields(before, manifest, after, autoscaled=autoscaled), flaws)
    if before["kind"] == "Node":
        _add_assumption(document, "a manifest changes this Node from the snapshot", flaws, NoteCode.MANIFEST_CHANGES)
    return document, after


def _add_assumption(document: Document, reason: str, flaws: ProblemCollector, code: NoteCode | None = None) -> None:
    """Add a note to *flaws* that *reason* was assumed about *document*. Do nothing if *reason* is empty."""
    if reason:
        flaws.notes.append(
            Note(
                category=ASSUMED, subject=describe_document(document), reason=reason, source=document.source, code=code
            )
        )


def _is_tool_managed(live: Object) -> bool:
    """Return True if Helm, Argo CD or Flux manages *live*. These keep their own record of what they applied."""
    metadata = live["metadata"]
    return any(
        name.startswith(_DEPLOY_TOOL_PREFIXES)
        for name in (*(metadata.get("annotations") or ()), *(metadata.get("labels") or ()))
    )


def _can_create(
    document: Document, obj: Object, namespace: str, namespaces: Collection[str], flaws: ProblemCollector
) -> bool:
    """Return True if ``kubectl apply`` would create *obj* in a running cluster; otherwise record the rejection.

    Unknown fields and missing namespaces are rejected. *namespaces* counts as complete only if it includes kube-system,
    which every cluster has.
    """
    if is_live(obj) or obj["kind"] == "Node":
        return True
    problems = drop_unknown_fields(obj)[1]
    if namespace and "kube-system" in namespaces and namespace not in namespaces:
        hint = f"add its manifest, or run kubectl create namespace {namespace}"
        problems.append(FieldError("metadata.namespace", f'namespaces "{namespace}" not found', "", hint))
    if problems:
        flaws.reject(document, problems)
    return not problems


def _reject_over_quota(
    written: Applied, replaced: Applied, stored: dict[Identity, Object], flaws: ProblemCollector
) -> None:
    """Remove the new objects that exceed a ResourceQuota from *stored*, and record the rejections in *flaws*.

    *written* has the objects from manifests. Those in *replaced* update a live object, so they are not new.
    """
    if not any(key[1] == "ResourceQuota" for key in stored):
        return
    created = written.keys() - existing_objects() - replaced.keys()
    new = {key: obj for key, obj in stored.items() if key in created and not is_live(written[key][1])}
    live = {key: obj for key, obj in stored.items() if key not in new}
    for key, reason in find_over_quota(live, new).items():
        flaws.reject(written[key][0], [FieldError("", reason, FORBIDDEN)])
        del stored[key]


def _pod_template(obj: Object) -> tuple[Any, ...]:
    """Return the labels, annotations and spec of a workload's pod template."""
    template = obj["spec"].get("template") or {}
    metadata = template.get("metadata") or {}
    return metadata.get("labels") or {}, metadata.get("annotations") or {}, template.get("spec")


def _index_objects(
    documents: list[Document], overlays: list[Document], flaws: ProblemCollector, replaced: Applied
) -> dict[Identity, tuple[Document, Object]]:
    """Return the last object for each identity, in order of first appearance, named and in its current API version.

    Live objects that a manifest supersedes are added to *replaced*. A decoded pod needs no checks, and its outline
    stands for it.
    """
    objects: Applied = {}
    converted: dict[tuple[str, str], list[Document]] = defaultdict(list)
    for index, document in enumerate((*documents, *overlays)):
        if isinstance(document, PodDocument) and (key := document.identity) and key not in objects:
            objects[key] = document, document.outline
            continue
        if not _is_object(document, documents, flaws):
            continue
        obj = convert_to_current_version(document.value)
        if hook := _hook_reason(obj):
            flaws.notes.append(
                Note(category=LEFT_OUT, subject=describe_document(document), reason=hook, source=document.source)
            )
            continue
        if obj["kind"] == AUTOSCALER and (problem := autoscaler_refusal(obj)):
            flaws.reject(document, [problem])
            continue
        if obj is not document.value and _is_modelled(obj):
            reason = f"{document.value['apiVersion']} is read as {obj['apiVersion']}"
            converted[obj["kind"], reason].append(document)
        key = document.identity
        assert key is not None
        if not key[3]:
            key, obj = (
                _with_generated_name(key, obj, objects) if _is_modelled(obj) else ((*key[:3], document.source), obj)
            )
        before = objects.get(key)
        if before is not None and isinstance(before[0], PodDocument):
            before = before[0], before[0].value
        if before is not None and is_from_server(before[1]) and not is_from_server(obj):
            replaced[key] = before
        elif before is not None and index < len(documents) and before[1] != obj:
            _note_duplicate(before[0], document, flaws)
        objects[key] = document, obj
    for (kind, reason), old in converted.items():
        subject = describe_document(old[0]) if len(old) == 1 else f"{len(old)} {kind}s"
        flaws.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, source=old[0].source))
    return objects


def _is_object(document: Document, documents: Sequence[Document], flaws: ProblemCollector) -> bool:
    """Return True if *document* is a Kubernetes object.

    Otherwise note why not, or raise if the answer depends on it.
    """
    value = document.value
    if isinstance(value, str) and document.named:
        siblings = (other for other in documents if other.file == document.file)
        if not any(isinstance(other.value, dict) for other in siblings):
            expected = "Kubernetes objects in YAML or JSON, or usage data in CSV with a header such as pod,cpu,memory"
            raise ScenarioError(document.source, f"expected {expected}, got plain text")
    if not isinstance(value, dict):
        flaws.leave_out(document, (), f"expected a Kubernetes object, got {type(value).__name__}")
        return False
    version, kind = value.get("apiVersion"), value.get("kind")
    is_headless = document.file.endswith(KUSTOMIZATIONS) and not version  # a generated object has a version
    if is_headless or str(version).startswith("kustomize.config.k8s.io/"):
        _check_kustomization(document, documents)
        return False
    if is_rule_test(value):
        flaws.leave_out(document, (), "this is a rule test file; run it with gxsim alerts --test")
        return False
    for name in ("apiVersion", "kind"):
        if not isinstance(value.get(name), str):
            others = {str(key).lower(): key for key in value if key != name}
            near = get_close_matches(name.lower(), others, n=1, cutoff=0.85)
            hint = f"; unknown field {others[near[0]]!r}" if near and "metadata" in value else ""
            reason = f"expected the object's {name}, got {value.get(name)!r}{hint}"
            flaws.leave_out(document, (name,), reason, needed=bool(hint))
            return False
    version, kind = str(version), str(kind)
    if version.startswith("gxsim/"):
        raise document.error(("kind",), f"a gxsim {kind} is not a manifest; reference it from the scenario instead")
    list_kind = kind.capitalize() if kind.lower() == "list" else kind
    if list_kind.endswith("List") and list_kind.removesuffix("List") in ("", *KINDS, *READERS):
        if list_kind != kind:
            raise document.error(("kind",), f"unknown kind {kind!r}; did you mean {list_kind!r}?")
        if value.get("items", 0) in (None, []):
            return False  # an empty list, as `kubectl get` prints when it finds nothing
        raise document.error(("items",), f"expected a list of items in the {kind}{_misspelled_items_hint(value)}")
    intended = suggest_kind(version, kind)
    if intended is not None:
        raise document.error(("kind",), f"unknown kind {kind!r} in {version!r}; did you mean {intended!r}?")
    metadata = value.get("metadata")
    has_name = isinstance(metadata, dict) and (metadata.get("name") or metadata.get("generateName"))
    if not has_name and _is_modelled(value):
        flaws.leave_out(document, ("metadata",), "metadata.name is missing", needed=kind == "Node")
        return False
    return True


def _misspelled_items_hint(value: Mapping[str, Any]) -> str:
    """Return an error suffix that names a misspelled ``items`` field, or ""."""
    near = next((name for name in value if str(name).lower() in ("items", "item") and name != "items"), "")
    return f"; unknown field {near!r}" if near else ""


def _hook_reason(obj: Object) -> str:
    """Return why a Pod or Job manifest is left out as a Helm or Argo CD hook, or "" if it is not a hook.

    ``helm template`` prints hooks with the other manifests, but they are not part of the running release. Live objects
    are always kept.
    """
    if obj["kind"] not in ("Pod", "Job") or is_from_server(obj):
        return ""
    annotations = obj["metadata"].get("annotations")
    if not isinstance(annotations, dict):
        return ""
    hooks = ((tool, annotations[name]) for name, tool in HOOKS.items() if name in annotations)
    return next((f"{tool} hook that runs only at {event}" for tool, event in hooks), "")


def _check_kustomization(document: Document, documents: Sequence[Document]) -> None:
    """Raise ScenarioError unless the kustomization only lists files that are already among *documents*."""
    value, folder = document.value, Path(document.file).parent
    files = {str(Path(other.file)) for other in documents}
    listed = all(str(folder / str(name)) in files for name in value.get("resources") or ())
    if listed and not value.keys() - {"apiVersion", "kind", "metadata", "resources"}:
        return
    shown = folder if str(folder) != "." else "FOLDER"
    raise document.error((), f"build the folder first: kubectl kustomize {shown} | gxsim … -f -")


def _with_generated_name(key: Identity, obj: Object, taken: Mapping[Identity, Any]) -> tuple[Identity, Object]:
    """Give an object with ``generateName`` a deterministic name that is not *taken*. Return its key and the object."""
    prefix = str(obj["metadata"].get("generateName") or "")
    for name in _generated_names(prefix):
        if (*key[:3], name) not in taken:
            return (*key[:3], name), {**obj, "metadata": {**obj["metadata"], "name": name}}
    raise AssertionError("unreachable: the names are unbounded")


def _generated_names(prefix: str) -> Iterator[str]:
    for number in count():
        digest = hashlib.sha256(f"{prefix}/{number}".encode()).digest()
        yield prefix + "".join(_SUFFIX_LETTERS[byte % len(_SUFFIX_LETTERS)] for byte in digest[:5])


def _note_duplicate(before: Document, later: Document, flaws: ProblemCollector) -> None:
    """Add a note to *flaws* that an object is defined twice with different content, and that *later* is used."""
    resolution = (
        f"using the one in {later.file}" if later.file != before.file else f"using the last one, at {later.source}"
    )
    reason = f"defined twice with different content; {resolution}"
    subject, files = describe_document(before), (later.file,)
    note = Note(
        category=NO_EFFECT,
        subject=subject,
        reason=reason,
        source=before.source,
        files=files,
        first=True,
        code=NoteCode.DUPLICATE,
    )
    flaws.notes.append(note)


def _is_modelled(obj: Object) -> bool:
    return obj["kind"] in READERS and (obj["kind"] not in KINDS or lookup_kind(obj) is not None)


def _admit(document: Document, obj: Object, context: AdmissionContext, flaws: ProblemCollector) -> Object | None:
    """Return *obj* as the API server would store it, or None if it is rejected.

    A workload's template becomes the pod that admission would create from it. Other live objects were admitted when
    they were created and are returned unchanged.
    """
    if obj["kind"] == "Namespace" and not is_from_server(obj) and (problems := list(validate_pod_security_labels(obj))):
        flaws.reject(document, problems)
        return None
    if not _is_modelled(obj) or (is_from_server(obj) and obj["kind"] not in WORKLOADS):
        return obj
    cached = cache_for("stored")
    if cached is None:
        return _admit_uncached(document, obj, context, flaws)
    key, note_count = ("stored", _cache_key(obj)), len(flaws.notes)
    if key in cached and cached[key][0] == context:
        return cached[key][1]
    stored = _admit_uncached(document, obj, context, flaws)
    if len(flaws.notes) == note_count:
        cached[key] = context, stored, obj
    return stored


def _cache_key(obj: Object) -> bytes | int:
    """Return a key that equal manifests share, with 1 distinct from True. Any other object is keyed by its id."""
    with suppress(ValueError):
        if not is_from_server(obj):
            return marshal.dumps(obj, 2)  # later marshal versions also encode which parts are shared
    return id(obj)


def _admit_uncached(
    document: Document, obj: Object, context: AdmissionContext, flaws: ProblemCollector
) -> Object | None:
    """Validate and admit *obj* as ``_admit`` describes, recording any rejection in *flaws*."""
    if not is_from_server(obj):
        written, undecoded = _drop_unknown_fields(document, obj, flaws)
        obj, problems = (written, undecoded) if undecoded else _default_and_validate(written, context)
        problems = problems or _conflicts(obj, context)
        if problems:
            flaws.reject(document, problems, needed=obj["kind"] == "Node")
            return None
        if obj["kind"] == "Pod":
            return {**obj, WRITTEN: written["spec"]}
    if obj["kind"] not in WORKLOADS:
        return obj
    try:
        return with_admitted_template(obj, context)
    except READ_ERRORS as error:
        flaws.reject(document, _explain_read_error(obj, error))
        return None


def _drop_unknown_fields(document: Document, obj: Object, flaws: ProblemCollector) -> tuple[Object, list[FieldError]]:
    """Drop and note unknown fields. Return the remaining object and the violations that prevent decoding it."""
    if not find_decoding_errors(obj):
        return obj, []
    obj, dropped = drop_unknown_fields(obj)
    for field in dropped:
        flaws.drop_field(document, field)
    return obj, find_decoding_errors(obj)


def _decode_and_validate(obj: Object, context: AdmissionContext) -> tuple[Object, Sequence[FieldError]]:
    """Return *obj* with the server's defaults, and its decoding or validation violations."""
    unread = find_decoding_errors(obj)
    return (obj, unread) if unread else _default_and_validate(obj, context)


def _default_and_validate(obj: Object, context: AdmissionContext) -> tuple[Object, Sequence[FieldError]]:
    """Return a decodable *obj* with the server's defaults, and its validation violations."""
    try:
        completed = default_and_mutate(obj, context)
        return completed, validate_object(completed)
    except READ_ERRORS as error:
        return obj, _explain_read_error(obj, error)


def _conflicts(obj: Object, context: AdmissionContext) -> Sequence[FieldError]:
    """Return violations that depend on other objects: a Service's used node port or a Pod's missing PriorityClass.

    Pods of controllers are not checked here, because their controller keeps retrying.
    """
    if obj["kind"] == "Service":
        return list(taken_node_port_violations(obj, context.taken_node_ports))
    name = (obj["spec"].get("priorityClassName") or "") if obj["kind"] == "Pod" else ""
    missing = missing_priority_class(name, [object_name(priority_class) for priority_class in context.priority_classes])
    return [FieldError("spec.priorityClassName", missing, FORBIDDEN)] if missing else []


def _live_node_ports(applied: Applied) -> frozenset[int]:
    return _node_ports(obj for key, (_, obj) in applied.items() if key[1] == "Service" and is_from_server(obj))


def _node_ports(services: Iterable[Object]) -> frozenset[int]:
    ports = (port for obj in services if lookup_kind(obj) for port in (obj.get("spec") or {}).get("ports") or ())
    return frozenset(port["nodePort"] for port in ports if port.get("nodePort"))


def check_change(before: Document, after: Document) -> None:
    """Raise ScenarioError for validation errors that *after* has and *before* did not have.

    A changed live object is validated too, because it is no longer what the server returned.
    """
    if not _is_modelled(after.value):
        return
    old_problem_paths = {
        violation.path
        for violation in _decode_and_validate(convert_to_current_version(before.value), AdmissionContext())[1]
    }
    problems = _decode_and_validate(convert_to_current_version(after.value), AdmissionContext())[1]
    new = [violation for violation in problems if violation.path not in old_problem_paths]
    if new:
        ProblemCollector(strict=True).reject(after, new)


def _without_written(value: Any) -> Any:
    """Return *value* without the pre-admission pod specs that the loader adds, which are not API fields."""
    if not isinstance(value, dict):
        return value
    return {name: _without_written(part) for name, part in value.items() if name != WRITTEN or "spec" not in value}


def _explain_read_error(obj: Object, error: Exception) -> Sequence[FieldError]:
    """Turn an *error* raised while reading an unvalidated object into violations that name the cause."""
    if isinstance(error, ScenarioError):
        return [FieldError(str(error.path), error.problem, UNDECODABLE)]
    try:
        problems = find_decoding_errors(obj) or validate_object(default_fields(obj))
    except READ_ERRORS:
        problems = []
    missing = f"missing field {error}" if isinstance(error, KeyError) else str(error)
    return problems or [FieldError("", f"cannot be read: {missing}", UNDECODABLE)]


def with_admitted_template(workload: Object, context: AdmissionContext) -> Object:
    """Return *workload* with its template replaced by the admitted pod. The original spec is kept under WRITTEN.

    Admitting one pod per template makes creating pods in a simulation cheap.
    """
    spec = workload["spec"]
    owner_spec = spec["jobTemplate"]["spec"] if workload["kind"] == "CronJob" else spec
    template = owner_spec.get("template") or {}
    metadata = {**(template.get("metadata") or {}), "namespace": object_namespace(workload)}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template.get("spec") or {}}
    admitted = default_and_mutate(pod, context)
    owner_spec = {
        **owner_spec,
        "template": {"metadata": admitted["metadata"], "spec": admitted["spec"], WRITTEN: pod["spec"]},
    }
    if workload["kind"] == "CronJob":
        owner_spec = {**spec, "jobTemplate": {**spec["jobTemplate"], "spec": owner_spec}}
    return {**workload, "spec": owner_spec}
