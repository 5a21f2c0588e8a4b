"""Apply manifests to the live objects of a snapshot, and link each changed object to its live version."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from gxsim.kube.apiserver.admission_context import AdmissionContext, Object
from gxsim.kube.apiserver.apply import apply_manifest, normalize_for_comparison, validate_update
from gxsim.kube.apiserver.decoding import drop_unknown_fields, find_decoding_errors
from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.apiserver.kinds import Identity, lookup_kind
from gxsim.kube.apiserver.merge import last_applied
from gxsim.loader.apply.admission import admit, drop_and_note_unknown_fields, find_new_violations, find_violations
from gxsim.loader.apply.object_index import Applied
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.files.problems import ProblemCollector
from gxsim.loader.objects.hooks import recreating_tool
from gxsim.loader.objects.objects import WORKLOADS, parse_node, parse_service, parse_workload
from gxsim.model.base.notes import ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Cluster, Workload
from gxsim.util.nested_fields import mapping_at
from gxsim.util.units import listed

# Annotation and label prefixes: helm pkg/action/validate.go, argo-cd common/common.go,
# fluxcd.io/flux/components/kustomize.
_DEPLOY_TOOL_PREFIXES = (
    "meta.helm.sh/",
    "argocd.argoproj.io/",
    "kustomize.toolkit.fluxcd.io/",
    "helm.toolkit.fluxcd.io/",
)
# Pod spec fields that decide where a pod can run and that the API server never defaults.
_PLACEMENT_FIELDS = (
    *("nodeName", "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints"),
    *("priorityClassName", "runtimeClassName", "hostNetwork"),
)
# Volume sources whose data or path exists only on some nodes.
_NODE_BOUND_SOURCES = ("persistentVolumeClaim", "ephemeral", "hostPath")


def link_live_versions(
    cluster: Cluster, replaced: Applied, stored: Mapping[Identity, Object], context: AdmissionContext
) -> Cluster:
    """Link each workload and Service that a manifest changed to its snapshot version, and record new node taints.

    *replaced* has the live objects that manifests supersede, and *stored* the admitted objects after the change. Both
    versions go through the same admission, so fields that admission adds do not count as changes.
    """
    live: dict[tuple[str, str, str], tuple[Workload, bool]] = {}
    services, nodes = [], []
    for key, (document, before) in replaced.items():
        is_linked = key in stored and key[1] in (*POD_REPLACING_KINDS, "Service", "Node")
        if not is_linked or (old := admit(document, before, context, ProblemCollector())) is None:
            continue
        if key[1] == "Service":
            services.append(parse_service(old, document.source))
        elif key[1] == "Node":
            nodes.append(parse_node(old, document.source))
        else:
            same_pods = has_same_pod_template(old, stored[key])
            if not same_pods or old["spec"].get("replicas") != stored[key]["spec"].get("replicas"):
                live[key[1:]] = parse_workload(old, document.source), same_pods
    workloads = []
    for new in cluster.workloads:
        live_workload, same_pods = live.get(new.full_key, (None, False))
        if live_workload and same_pods:
            live_workload = replace(live_workload, template=new.template)
        workloads.append(replace(new, live=live_workload) if live_workload else new)
    return replace(cluster, workloads=tuple(workloads)).as_update_of(services, nodes)


def update_live_object(
    live: tuple[Document, Object], document: Document, manifest: Object, flaws: ProblemCollector, *, autoscaled: bool
) -> tuple[Document, Object]:
    """Apply *manifest* to the *live* object and return the stored entry, which is *live* itself if nothing changes.

    A no-op without notes is cached, so it is not applied to the same object again.
    """
    no_ops = cache_for("unchanged")
    key, note_count = (id(live[1]), id(manifest), autoscaled), len(flaws.notes)
    if no_ops and key in no_ops:
        return live
    result = _update_uncached(live, document, manifest, flaws, autoscaled=autoscaled)
    if no_ops is not None and result is live and len(flaws.notes) == note_count:
        no_ops[key] = live[1], manifest  # keep both alive so that their ids are not reused
    return result


def _update_uncached(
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
            manifest, problems = drop_and_note_unknown_fields(document, manifest, flaws)
    if not problems:
        after = apply_manifest(before, manifest)
        if after == before:
            _add_assumption(document, describe_kept_fields(before, manifest, after, autoscaled=autoscaled), flaws)
            return live
        problems = find_new_violations(before, after)
        replaces_spec = before["kind"] in WORKLOADS and last_applied(before) is None and _is_tool_managed(before)
        if problems and replaces_spec and not find_violations(manifest):
            problems, after = [], {**after, "spec": default_fields(manifest)["spec"]}
        if not recreating_tool(document):
            problems = problems or validate_update(before, after)
        elif problems and not find_violations(manifest):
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


def has_same_pod_template(workload: Object, other: Object) -> bool:
    """Return True if two workloads create the same pods."""
    return _pod_template(workload) == _pod_template(other)


def _pod_template(obj: Object) -> tuple[Any, ...]:
    """Return the labels, annotations and spec of a workload's pod template."""
    template = obj["spec"].get("template") or {}
    metadata = template.get("metadata") or {}
    return metadata.get("labels") or {}, metadata.get("annotations") or {}, template.get("spec")


# ---- fields that a live object keeps --------------------------------------------------------------------------------
# Webhooks and operators also write to live objects, and a snapshot rarely includes Helm's last release. Without a
# record of who set a field, gxsim keeps it and says so.


def describe_kept_fields(live: Object, manifest: Object, after: Object, *, autoscaled: bool) -> str:
    """Describe the fields of *live* that survive applying *manifest* but that Helm might remove. Return "" if none do.

    *after* is the merged object. Only fields that affect the replica count or placement are reported, and replicas are
    ignored if the workload is *autoscaled*. ``kubectl apply`` removes what it applied before. ``helm upgrade`` removes
    what the last release had (``createPatch`` in helm pkg/kube/client.go), which only ``managedFields`` reveal.
    """
    if live["kind"] not in POD_REPLACING_KINDS or last_applied(live) is not None:
        return ""
    written, stored = (default_fields(dict(obj)) for obj in (manifest, after))
    if written["spec"] == stored["spec"]:
        return ""
    old, new = (normalize_for_comparison(obj, live["kind"])["spec"] for obj in (written, stored))
    names = [] if autoscaled or old.get("replicas") == new.get("replicas") else ["replicas"]
    names += _kept_pod_fields(mapping_at(old, "template", "spec"), mapping_at(new, "template", "spec"))
    if not names:
        return ""
    return (
        f"keeps {listed(names)} although the manifest omits it, as kubectl apply does; to simulate helm upgrade, "
        "take the snapshot with --show-managed-fields"
    )


def _kept_pod_fields(manifest: Mapping[str, Any], after: Mapping[str, Any]) -> Iterator[str]:
    """Yield the placement fields, containers and volumes that the pod spec *after* has beyond *manifest*."""
    yield from (name for name in _PLACEMENT_FIELDS if after.get(name) != manifest.get(name))
    for field in ("initContainers", "containers"):
        known = {container.get("name"): container for container in manifest.get(field) or ()}
        for container in after.get(field) or ():
            if container.get("name") not in known:
                yield f"container {container['name']}"
            elif container.get("resources") != known[container.get("name")].get("resources"):
                yield f"resources of container {container['name']}"
    volumes = {volume.get("name") for volume in manifest.get("volumes") or ()}
    for volume in after.get("volumes") or ():
        if volume.get("name") not in volumes and any(source in volume for source in _NODE_BOUND_SOURCES):
            yield f"volume {volume['name']}"
