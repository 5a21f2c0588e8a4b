"""Name the edits whose effect is unknown: they are not simulated, run no pod, or need an object that the input lacks.

What a program does with its variables, arguments, files and privileges is taken on trust, as with a new image. Such an
edit is an ordinary rollout unless it touches something outside the container: a dependency, a persistent volume or a
port.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any

from gxsim.analysis.fit.placement.later_pods import find_autoscaled_workloads
from gxsim.analysis.fixes.edits.unread_fields import (
    MOUNTS,
    NETWORK_HANDLERS,
    PROBE_HANDLERS,
    SETTINGS,
    edited_unread_fields,
    is_ordinary_field,
)
from gxsim.analysis.fixes.edits.unsimulated_edits import (
    UnsimulatedParts,
    edits_only_metadata,
    list_unread_resource_fields,
)
from gxsim.analysis.inputs.gaps.assumed_cluster import STORAGE_CLASS
from gxsim.analysis.inputs.input_summary import collect_notes
from gxsim.commands.changes.check.rules.reference_rules import PRIORITY
from gxsim.commands.changes.diff.rules.hooks import find_missing_hook_pvcs, find_queue_of_resized_job
from gxsim.commands.changes.diff.rules.requests import node_selection
from gxsim.commands.changes.diff.rules.service import RouteEdits
from gxsim.commands.changes.diff.rules.workload import PROBES, WorkloadChange
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.edits import ObjectEdit
from gxsim.commands.changes.review.base.pdb_status import PDB_KIND
from gxsim.commands.changes.review.findings import (
    ERROR,
    NOT_JUDGED,
    WARNING,
    Finding,
    Key,
    find_unready_workloads,
    qualified_name,
)
from gxsim.kube.datastores.container_settings import objects_in
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.loader.apply.assumed_storage import find_assumed_static_volumes
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.apply.injection_notes import find_pending_injections
from gxsim.loader.custom_resources.argo_rollouts import ROLLOUT, rollout_strategy
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.partial_objects import is_partial
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.ingresses import GATEWAY, GATEWAY_GROUP, ROUTE_KINDS
from gxsim.loader.objects.objects import READ_ERRORS, pod_spec_path
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.cluster_dns_names import host_vertex
from gxsim.simulation.dependencies.graph import UNRESOLVED
from gxsim.simulation.dependencies.references import TELEMETRY, Reference, ReferenceFinder
from gxsim.util.nested_fields import field_at, mapping_at
from gxsim.util.units import counted

REFERENCE_GRANT = "ReferenceGrant"
TRANSIENT_VOLUMES = frozenset({"configMap", "secret", "projected", "downwardAPI", "emptyDir"})


def describe_unsimulated_edits(
    change: ReviewedChange, routes: RouteEdits, causes: Collection[Key | None]
) -> Iterator[str]:
    """Describe the edited objects whose kind, or a new part of which, gxsim does not simulate.

    For objects that are not among the *causes* of findings, removed parts and edited unread fields are named too.
    """
    sides = change.sides.old, change.sides.new
    parts, unrendered = UnsimulatedParts(*sides), {entry.key for case in sides for entry in case.unrendered}
    for key, edit in change.edits.items():
        if key in unrendered or not parts.can_affect_pods(key, *edit):
            continue
        if _adds_gateway_object(edit, REFERENCE_GRANT):
            continue  # it only permits references, and those of routes are already assumed to be permitted
        if _adds_gateway_object(edit, GATEWAY) and change.has_assumed_nodes:
            continue  # it takes no requests from others, and the capacity for its proxies is not judged
        subject = f"{key[0]} {qualified_name(key) or 'without a name'}"
        strategies = [*map(rollout_strategy, edit)]
        if all(strategies) and strategies[0] != strategies[1]:
            yield f"{ROLLOUT} {qualified_name(key)} (strategy)"
            continue
        if key[0] in ROUTE_KINDS:
            unknown = routes.describe_unknown(key)
        elif parts.is_template_input(*edit):
            unknown = list_unread_resource_fields(*edit)
        elif parts.has_unknown_kind(key):
            if not edits_only_metadata(*edit):
                yield subject
            continue
        else:
            unknown = parts.list_added(key, is_new=edit.old is None)
            if edit.new and key not in causes and not unknown:
                unread = edited_unread_fields(*edit, replaces_pods=key in change.replaced)
                unknown = describe_unknown_fields(change, key, unread) or parts.list_dropped(key)
        if queue := find_queue_of_resized_job(change, key):
            unknown = [*unknown, f"admission by Kueue queue {queue}"]
        if unknown:
            yield f"{subject} ({', '.join(unknown)})"
    injections = find_pending_injections(change.old.state.cluster, change.new.state.cluster)
    sidecars = {
        pending.workload.namespace for pending in injections if not (pending.lacks_injector or change.has_assumed_nodes)
    }
    yield from (f"the sidecars that pods in {namespace} get at their next restart" for namespace in sorted(sidecars))


def _adds_gateway_object(edit: ObjectEdit, kind: str) -> bool:
    """Return True if *edit* adds an object of this *kind* of the Gateway API."""
    if edit.old or not edit.new or edit.new.kind != kind:
        return False
    return value_at(edit.new.value, ("apiVersion",)).startswith(GATEWAY_GROUP)


def describe_missing_input(change: ReviewedChange, missing: Sequence[Key]) -> Iterator[str]:
    """Describe what the edits depend on and the input lacks: the *missing* objects, chart lookups and Job states."""
    for key in missing:
        if not (change.has_assumed_nodes and key[0] == STORAGE_CLASS):
            yield f"{key[0]} {qualified_name(key)}"
    if change.has_assumed_nodes:
        yield from _describe_assumed_input(change)
    yield from (f"{PVC_KIND} {key}" for key in find_missing_hook_pvcs(change))
    yield from _describe_missing_patch_targets(change)
    yield from _describe_missing_hpa_targets(change)
    for pending in find_pending_injections(change.old.state.cluster, change.new.state.cluster):
        if pending.lacks_injector:  # existing workloads now ask for its sidecar
            yield f"an injector for the {pending.sidecar} in namespace {pending.workload.namespace}"
    for chart in change.sides.sources.unrendered_upgrades():
        yield f"the objects that chart {chart} reads with lookup"
    old, new = ([note for note in collect_notes(side.placed.case) if note.missing] for side in (change.old, change.new))
    known_kinds = {kind for note in old for kind in note.missing} | {key[0] for key in missing}
    yield from (note.subject for note in new if known_kinds.isdisjoint(note.missing) and PRIORITY not in note.missing)
    yield from (f"the ttlSecondsAfterFinished state of Job {qualified_name(key)}" for key in change.expired)


def _describe_assumed_input(change: ReviewedChange) -> Iterator[str]:
    """Yield what an edit newly needs from the assumed cluster.

    That cluster satisfies even a misspelt node label or PVC name, so an edit of either proves nothing.
    """
    old, new = change.sides.old.cluster, change.sides.new.cluster
    in_use = [node_selection(template) for template in old.templates]
    in_use += [node_selection(hook.template) for hook in old.hook_jobs]
    for key in (key for key in change.edits if key in change.new.workloads_and_hooks):
        selection = node_selection(change.new.workloads_and_hooks[key].workload.template)
        if change.old_key(key) in change.old.workloads_and_hooks and any(selection) and selection not in in_use:
            yield f"the nodes that {qualified_name(key)} now selects"
    known = {claim.key for claim in old.claims}
    yield from (f"{PVC_KIND} {claim.key}" for claim in new.claims if claim.assumed and claim.key not in known)
    for name, storage_class in sorted(find_assumed_static_volumes(new) - find_assumed_static_volumes(old)):
        yield f"a free PV of class {storage_class} for {name}"


def _describe_missing_patch_targets(change: ReviewedChange) -> Iterator[str]:
    """Yield the objects of which the input has only an edited patch, such as a taint for a Node."""
    for key, edit in change.edits.items():
        documents = list(filter(None, edit))
        if all(map(is_partial, documents)):
            versions = (other for other in change.sides.new.objects if other.identity == documents[0].identity)
            if all(map(is_partial, versions)):
                yield f"{key[0]} {qualified_name(key)}"


def _describe_missing_hpa_targets(change: ReviewedChange) -> Iterator[str]:
    """Yield the workloads that new HPAs scale and that the input lacks, perhaps because a name is misspelt."""
    known = {hpa.key for hpa in change.old.state.cluster.autoscalers}
    scaled = {hpa.key for _, hpa in find_autoscaled_workloads(change.new.state)}
    for hpa in change.new.state.cluster.autoscalers:
        if hpa.key not in known and hpa.key not in scaled and hpa.target not in change.new.workloads:
            yield f"{hpa.target[0]} {qualified_name(hpa.target)}"


def describe_unknown_fields(change: ReviewedChange, key: Key, fields: Sequence[str]) -> list[str]:
    """Describe what is not ordinary about the edit of the unread *fields* of the object *key*."""
    if not fields:
        return []
    edit = change.edits[key]
    old, new = _find_template(change.old, change.old_key(key), edit.old), _find_template(change.new, key, edit.new)
    if old is None or new is None:
        return list(fields)
    unknown = [name for name in fields if not is_ordinary_field(name)]
    if not SETTINGS.isdisjoint(fields):
        unknown += [f"dependency on {host}" for host in _unverified_dependencies(change, old, new)]
    if not PROBE_HANDLERS.isdisjoint(fields):
        unknown += [f"probe of undeclared port {port}" for port in sorted(_probed_ports(new) - _known_ports(old, new))]
    if MOUNTS in fields:
        names = {name for name, *_ in _persistent_mounts(old) - _persistent_mounts(new)}
        unknown += [f"mount of volume {name}" for name in sorted(names)]
    return unknown


def _find_template(side: ClusterView, key: Key, document: Document | None) -> PodTemplate | None:
    """Return the pod template of the object *key*. That of a finished Job or a bare Pod is only in its *document*."""
    if key in side.workloads_and_hooks:
        return side.workloads_and_hooks[key].workload.template
    if document and (path := pod_spec_path(document.kind)):
        pod = mapping_at(document.value, *path[:-1])
        with suppress(*READ_ERRORS):  # the loader reports malformed objects
            return decode_pod_template(key[1], mapping_at(pod, "metadata"), mapping_at(pod, "spec"))
    return None


def _references(side: ClusterView, template: PodTemplate) -> dict[tuple[str, str], Reference]:
    """Index the hosts that *template* needs by namespace and name. Telemetry is not needed."""
    finder = ReferenceFinder(side.state.cluster.services, side.state.cluster.configurations)
    needed = (reference for reference in finder.find(template) if reference.kind != TELEMETRY)
    return {(reference.namespace, reference.name): reference for reference in needed}


def _is_in_cluster(reference: Reference) -> bool:
    """Return True for a Service, and for a name that only a Service could have."""
    return bool(reference.namespace) or "." not in reference.name or host_vertex(reference.name).kind == UNRESOLVED


def _unverified_dependencies(change: ReviewedChange, old: PodTemplate, new: PodTemplate) -> list[str]:
    """Name the hosts that the pods call instead of others, and the new cluster hosts or ports that the input lacks."""
    before, after = _references(change.old, old), _references(change.new, new)
    replaced_settings = {reference.setting for target, reference in before.items() if target not in after}
    drops_cluster_host = any(_is_in_cluster(before[target]) for target in before.keys() - after.keys())
    hosts = []
    for reference in (after[target] for target in after if target not in before):
        is_missing = _is_in_cluster(reference) and not reference.namespace
        if is_missing or drops_cluster_host or reference.setting in replaced_settings:
            hosts.append(reference.name)
    for service in change.new.state.cluster.services:
        if (service.namespace, service.name) in after and service.ports:
            added = _called_ports(new, service.name) - _called_ports(old, service.name)
            hosts += [f"{service.name}:{port}" for port in sorted(added - {port.port for port in service.ports})]
    return hosts


def _called_ports(template: PodTemplate, service: str) -> set[int]:
    """Return the ports that follow a DNS name of *service* in the variables and arguments of *template*."""
    settings = str([container.get(name) for container in _containers(template) for name in SETTINGS])
    return {int(port) for port in re.findall(rf"(?<![\w-]){re.escape(service)}(?:\.[\w.-]+)?:(\d{{1,5}})\b", settings)}


def _containers(template: PodTemplate) -> list[Any]:
    spec = template.manifest.get("spec") or {}
    return [*objects_in(spec.get("containers")), *objects_in(spec.get("initContainers"))]


def _probed_ports(template: PodTemplate) -> set[str]:
    """Return the port numbers that probes connect to. The simulation itself checks port names."""
    probes = objects_in([container.get(name) for container in _containers(template) for name in PROBES.values()])
    handlers = objects_in([probe.get(name) for probe in probes for name in NETWORK_HANDLERS])
    return {port for handler in handlers if (port := str(handler.get("port"))).isdecimal()}


def _known_ports(old: PodTemplate, new: PodTemplate) -> set[str]:
    """Return the numbers that the pods probed before, declare as ports or mention in their settings."""
    ports = _probed_ports(old)
    for container in _containers(new):
        ports.update(re.findall(r"\d+", str([container.get(name) for name in ("ports", *SETTINGS)])))
    return ports


def _persistent_mounts(template: PodTemplate) -> set[tuple[str, ...]]:
    """Return the volume name and the location of each mount whose data outlives the pod."""
    transient = {volume.get("name") for volume in template.volumes if TRANSIENT_VOLUMES & volume.keys()}
    mounts = (mount for container in _containers(template) for mount in objects_in(container.get(MOUNTS)))
    return {
        tuple(str(mount.get(name) or "") for name in ("name", "mountPath", "subPath", "readOnly"))
        for mount in mounts
        if mount.get("name") not in transient
    }


def unchecked_workload_findings(change: ReviewedChange, known: Sequence[Finding]) -> Iterator[Finding]:
    """Warn that edits to workloads that run no pod before or after the change cannot be checked.

    Added replicas are reported as Pending, unless a *known* finding already does.
    """
    reported = find_unready_workloads(known)
    for key, (status, why) in change.workloads_without_pods.items():
        if (cause := _find_related_edit(change, key)) is None:
            continue
        pair = WorkloadChange(change, key)
        old, new = pair.old.replicas, pair.new.replicas
        if key[0] in SCALABLE_KINDS and new > old and key not in reported:
            text = f"{counted(new - old, 'more pod')} Pending"
            detail = f"{old} → {new} replicas"
            yield pair.finding("not-ready", ERROR, (str(old), str(new)), text, detail=detail, cause=cause)
        yield Finding.on_workload(
            key,
            NOT_JUDGED,
            WARNING,
            f"not checked: {status}",
            before="no pod runs",
            after="no pod runs",
            why="" if key in reported else why,  # the error on its pods gives the cause
            summary=f"{qualified_name(key)} is not checked: {status}",
            cause=cause,
        )


def _find_related_edit(change: ReviewedChange, key: Key) -> Key | None:
    """Return the edited object that may affect the workload: itself, or its Service, PDB or HPA; else None."""
    if key in change.edits and not change.is_harmless(key):
        return key
    for other in (*_related_objects(change.new, key), *_related_objects(change.old, key)):
        specs = [document and field_at(document.value, "spec") for document in change.edits.get(other, (None, None))]
        if specs[0] != specs[1]:
            return other
    return None


def _related_objects(side: ClusterView, key: Key) -> Iterator[Key]:
    """Yield the Services and PDBs that select the pods of the workload *key*, and its HPA."""
    cluster, labels = side.state.cluster, side.workloads[key].workload.template.labels
    selectors = [("Service", service.namespace, service.name, service.selector) for service in cluster.services]
    selectors += [(PDB_KIND, pdb.namespace, pdb.name, pdb.selector) for pdb in cluster.disruption_budgets]
    for kind, namespace, name, selector in selectors:
        if namespace == key[1] and selector is not None and selector.matches(labels):
            yield kind, namespace, name
    yield from ((AUTOSCALER, key[1], hpa.name) for hpa in cluster.autoscalers if hpa.target == key)
