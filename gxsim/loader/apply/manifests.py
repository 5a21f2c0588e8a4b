"""Build a Cluster from documents: the objects that an API server would hold after ``kubectl apply``.

Objects are validated one by one, so that one bad object does not hide a cluster. An object that the server would reject
is left out with a note. An error is raised only if leaving it out would make the answer wrong, as for an unreadable
Node. Live objects are not validated again, because their own server already admitted them.
"""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace
from itertools import filterfalse
from typing import Any, cast

from gxsim.kube.apiserver.admission_context import AdmissionContext, Object, build_admission_context, object_name
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.apiserver.field_errors import FORBIDDEN, FieldError
from gxsim.kube.apiserver.kinds import Identity
from gxsim.kube.apiserver.pod_references import ACCOUNT
from gxsim.kube.decode.pods import WRITTEN
from gxsim.loader.apply.admission import (
    AdmittedSpecs,
    admit,
    can_create,
    explain_read_error,
    node_ports,
    reject_over_quota,
    with_admitted_template,
)
from gxsim.loader.apply.existing import existing_objects
from gxsim.loader.apply.injection import with_injection
from gxsim.loader.apply.missing_status import with_assumed_status
from gxsim.loader.apply.object_index import Applied, index_objects, is_modelled
from gxsim.loader.apply.required_objects import find_complete_lists
from gxsim.loader.apply.server_version import apply_server_version
from gxsim.loader.apply.service_lb import create_service_lb_daemon_sets, sync_service_lb
from gxsim.loader.apply.settling import settle
from gxsim.loader.apply.updates import has_same_pod_template, link_live_versions, update_live_object
from gxsim.loader.control_plane.flags import (
    read_flags,
    select_control_plane_objects,
    with_default_tolerations,
)
from gxsim.loader.control_plane.releases import tolerates_extended_resources
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.documents import Document, PodDocument
from gxsim.loader.files.live_pods import DecodedPod
from gxsim.loader.files.monitoring_files import find_simulated_servers
from gxsim.loader.files.partial_objects import merge_partial_objects
from gxsim.loader.files.problems import ProblemCollector
from gxsim.loader.files.size_limits import check_size
from gxsim.loader.objects.hooks import always_recreating_tool, find_hook_key
from gxsim.loader.objects.hpa import parse_hpas
from gxsim.loader.objects.network_policies import notes_on_missing_namespaces
from gxsim.loader.objects.not_modelled import notes_on_missing_runtime_classes
from gxsim.loader.objects.objects import WORKLOADS, assemble_cluster
from gxsim.loader.objects.precedence import in_apply_order, is_from_server, is_live
from gxsim.loader.objects.priorities import (
    find_priority_or_overhead_denial,
    infer_priority_classes,
    notes_on_explicit_priorities,
)
from gxsim.loader.objects.replacements import find_replacements
from gxsim.loader.operators.detection import with_operators
from gxsim.loader.operators.documents import is_operator_profile
from gxsim.loader.operators.leader_labels import with_leader_labels_followed
from gxsim.loader.usage.metrics import is_metrics, with_metrics
from gxsim.model.base.notes import LEFT_OUT
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Cluster, Workload
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.rbac import RBAC_KINDS
from gxsim.model.k8s.snapshot_header import UNKNOWN_KIND, SnapshotHeader

# These kinds supply defaults to other objects. They are validated first, so that an invalid one supplies none.
_CONTEXT_KINDS = ("StorageClass", "PriorityClass", "RuntimeClass", "IngressClass", "LimitRange")
_RUNNING_KINDS = (*WORKLOADS, "Pod")
_ACCESS_KINDS = frozenset({*RBAC_KINDS, ACCOUNT, "CustomResourceDefinition"})


def build_cluster(
    documents: Iterable[Document],
    *,
    overlays: Iterable[Document] = (),
    strict: bool = False,
    allow_all_rejected: bool = False,
) -> Cluster:
    """Build the Cluster that *documents* describe, with the API server's defaults applied.

    If an object is given twice, the later one wins. *overlays* are applied last. Objects that the server would reject
    are left out with a note. With *strict*, they raise a ScenarioError with file, line and path, as an unreadable Node
    always does. An input without a valid object also raises, unless *allow_all_rejected* is set.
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
    hooks: Applied = {}
    profiles = list(filter(is_operator_profile, (*documents, *overlays)))
    documents, overlays = (list(filterfalse(is_operator_profile, part)) for part in (documents, overlays))
    metrics = list(filter(is_metrics, documents))
    documents = list(filterfalse(is_metrics, documents)) if metrics else documents
    documents = merge_partial_objects(in_apply_order(documents, flaws.notes), flaws.notes)
    applied = index_objects(documents, overlays, flaws, replaced, hooks)
    apply_server_version(applied, replaced, flaws)
    if existing := existing_objects():
        applied = dict(sorted(applied.items(), key=lambda item: item[0] not in existing))
    autoscalers = tuple(parse_hpas([*documents, *overlays]))
    scaled = {autoscaler.target for autoscaler in autoscalers}
    for key, live in tuple(replaced.items()):
        applied[key] = update_live_object(live, *applied[key], flaws, autoscaled=key[1:] in scaled)
        if applied[key] is live:
            del replaced[key]
    sync_service_lb(applied, replaced)
    if any(is_live(obj) for _, obj in applied.values()):
        namespaces = {key[3] for key in applied if key[1] == "Namespace"}
        for key, entry in _from_manifests(applied, replaced).items():
            if not can_create(*entry, key[2], namespaces, flaws):
                del applied[key]
    written, servers = _from_manifests(applied, replaced), list(select_control_plane_objects(applied.values()))
    context, stored, flags = AdmissionContext(), dict[Identity, Object](), read_flags(servers)
    specs = AdmittedSpecs()
    for defaulting in (True, False):
        for key, (document, obj) in applied.items():
            if (key[1] in _CONTEXT_KINDS) != defaulting:
                continue
            if key[1] not in WORKLOADS and key not in written:
                stored[key] = obj
            elif (admitted := admit(document, obj, context, flaws, specs)) is not None:
                stored[key] = admitted
                if key[1] == "Service" and (ports := node_ports([admitted])):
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
    reject_over_quota(written, replaced, stored, flaws)
    pod_sources = [
        key
        for key, obj in stored.items()
        if (key[1] in WORKLOADS or (key[1] == "Pod" and key in written)) and is_modelled(obj)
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
    denials = {
        key: denial
        for key in new
        if (denial := find_priority_or_overhead_denial(applied[key][1], context, has_snapshot=bool(live_pod_sources)))
        and (key not in replaced or not has_same_pod_template(applied[key][1], replaced[key][1]))
    }
    flaws.notes += notes_on_explicit_priorities(
        (applied[k] for k in pod_sources if k not in denials), context, rejected=False
    )
    flaws.notes += notes_on_explicit_priorities((applied[k] for k in denials if k[1] != "Pod"), context, rejected=True)
    for key in [key for key in denials if key[1] == "Pod"]:
        flaws.reject(applied[key][0], [FieldError("", denials[key].problem, FORBIDDEN)])
        del stored[key]
    for key in find_simulated_servers(documents):
        stored.pop(key, None)
    objects = [(document, stored[key]) for key, (document, _) in applied.items() if key in stored]
    manifests = [(stored[key], document) for key, (document, _) in written.items() if key in stored]
    for index, daemon_set, note in create_service_lb_daemon_sets([obj for _, obj in objects]):
        objects.append((objects[index][0], with_admitted_template(default_and_mutate(daemon_set, context), context)))
        manifests.append(objects[-1][::-1])
        flaws.notes.append(note)

    def leave_out(index: int, error: Exception) -> None:
        document, obj = objects.pop(index)
        flaws.reject(document, explain_read_error(without_written(obj), error), needed=obj["kind"] == "Node")

    result = assemble_cluster([_decoded_or_located(document, obj) for document, obj in objects], leave_out)
    result = _with_deploy_facts(result, denials, documents)
    check_size(result)
    result = with_metrics(result, metrics, flaws)
    flaws.raise_if_nothing_left(len(objects))
    flaws.notes += notes_on_missing_namespaces(result, (document for document, _ in objects))
    if replaced:
        result = link_live_versions(result, replaced, stored, context)
    result = with_operators(result, profiles, (document for document, _ in objects))
    result = with_leader_labels_followed(result)
    result = replace(
        result,
        autoscalers=autoscalers,
        hook_jobs=read_hook_jobs(hooks, context, flaws),
        flags=flags,
        replacements=find_replacements(result, (obj for _, obj in objects)),
        exported_kinds=exported,
        runtime_classes=runtime_classes,
        access_objects=tuple((obj, document) for document, obj in objects if obj["kind"] in _ACCESS_KINDS),
        stored_manifests=tuple(manifests),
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
    result = with_injection(result, objects, (obj for document, obj in before.values() if document.is_live))
    return settle(with_assumed_status(result))


def _decoded_or_located(document: Document, obj: Object) -> DecodedPod | tuple[Object, Document]:
    """Return the decoded pod if *obj* is its unchanged outline, and otherwise *obj* with its document."""
    if isinstance(document, PodDocument) and obj is document.outline:
        return document.decoded
    return obj, document


def _from_manifests(applied: Applied, replaced: Applied) -> Applied:
    """Return the entries of *applied* that a manifest adds or changes. All others are live objects.

    *replaced* has the live objects that manifests supersede.
    """
    return {key: entry for key, entry in applied.items() if not entry[0].is_live or (replaced and key in replaced)}


def _with_deploy_facts(loaded: Cluster, denials: dict[Identity, Denial], documents: Iterable[Document]) -> Cluster:
    """Record on each workload its admission denial, the chart that fixes its replicas, and what recreates it."""
    changes = defaultdict[tuple[str, str, str], dict[str, Any]](dict)
    for document in documents:
        if not document.is_live and document.kind in WORKLOADS and document.identity:
            if chart := document.fixing_chart:
                changes[document.identity[1:]]["fixing_chart"] = chart
            if document.kind in POD_REPLACING_KINDS:
                changes[document.identity[1:]]["recreated_by"] = always_recreating_tool(document)
    refusals = {key[1:]: denial for key, denial in denials.items()}
    workloads = []
    for workload in loaded.workloads:
        if denial := refusals.get(workload.full_key):
            workload = replace(workload, template=replace(workload.template, refusal=denial))
        fields = changes[workload.full_key]
        workloads.append(replace(workload, **fields) if any(fields.values()) else workload)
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


def _live_node_ports(applied: Applied) -> frozenset[int]:
    return node_ports(obj for key, (_, obj) in applied.items() if key[1] == "Service" and is_from_server(obj))


def without_written(value: Any) -> Any:
    """Return *value* without the pre-admission pod specs that the loader adds, which are not API fields."""
    if not isinstance(value, dict):
        return value
    return {name: without_written(part) for name, part in value.items() if name != WRITTEN or "spec" not in value}


def read_hook_jobs(hooks: Applied, context: AdmissionContext, flaws: ProblemCollector) -> tuple[Workload, ...]:
    """Admit and convert *hooks*, each under its ``find_hook_key``. A Pod is read as a Job of one pod.

    Those that the API server rejects are noted in *flaws*. Other notes on hooks cannot change any answer.
    """
    jobs = []
    for document, obj in hooks.values():
        problems = ProblemCollector()
        admitted = admit(document, obj, context, problems)
        if admitted is None:
            flaws.notes += (note for note in problems.notes if note.category == LEFT_OUT)
        elif obj["kind"] == "Pod":
            admitted = admit(document, _as_job(obj), context, ProblemCollector())
        if admitted and (key := find_hook_key(document)):
            converted = assemble_cluster([(admitted, document)], on_error=lambda *_: None).workloads
            jobs += [replace(job, kind=key[0], name=key[2]) for job in converted]
    return tuple(jobs)


def _as_job(pod: Object) -> Object:
    template = {"metadata": {"labels": pod["metadata"].get("labels")}, "spec": pod["spec"] | {"restartPolicy": "Never"}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": pod["metadata"], "spec": {"template": template}}
