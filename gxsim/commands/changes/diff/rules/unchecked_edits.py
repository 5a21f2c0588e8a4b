"""Name the edits that make the verdict UNKNOWN, because gxsim does not simulate them or the input lacks an object."""

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from gxsim.analysis.gaps.assumed_cluster import STORAGE_CLASS
from gxsim.analysis.gaps.vpa_gaps import is_idle_vpa
from gxsim.analysis.inputs.input_summary import collect_notes
from gxsim.analysis.placement.later_pods import find_autoscaled_workloads
from gxsim.commands.changes.check.rules.reference_rules import PRIORITY
from gxsim.commands.changes.diff.rules.hooks import find_missing_hook_pvcs
from gxsim.commands.changes.diff.rules.jobs import find_queue_of_resized_job
from gxsim.commands.changes.diff.rules.ordinary_edits import describe_unknown_fields
from gxsim.commands.changes.diff.rules.requests import node_selection
from gxsim.commands.changes.diff.rules.route_edits import RouteEdits
from gxsim.commands.changes.diff.rules.unread_fields import edited_unread_fields
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.edits import ObjectEdit, at_path
from gxsim.commands.changes.review.findings import Key, qualified_name
from gxsim.kube.controllers.admission.sidecar_injection import find_requested_injectors, inject_sidecars
from gxsim.loader.apply.assumed_storage import find_assumed_static_volumes
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.custom_resources.argo_rollouts import ROLLOUT, rollout_strategy
from gxsim.loader.custom_resources.generated import find_unread_template_edits
from gxsim.loader.custom_resources.operator_workloads import list_template_inputs
from gxsim.loader.files.documents import value_at
from gxsim.loader.files.partial_objects import is_partial
from gxsim.loader.objects.ingresses import GATEWAY, GATEWAY_GROUP, ROUTE_KINDS
from gxsim.loader.objects.not_modelled import NO_SOURCE
from gxsim.loader.objects.objects import PARTLY_MODELLED
from gxsim.model.base.notes import ABOUT_SERVICES
from gxsim.model.catalogue.custom_resources import runs_no_pods
from gxsim.model.k8s.cluster import KIND_NOT_MODELLED, Unmodelled

REFERENCE_GRANT = "ReferenceGrant"
# Unsimulated pod fields that only shift the timing of a rollout, or whose fault the rollout itself shows.
ORDINARY_FIELDS = ("preStop", "postStart", "sizeLimit", "limits", "containers")
# Operators take commands through annotations, such as cnpg.io/hibernation and autoscaling.keda.sh/paused-replicas.
COMMAND_WORDS = ("paus", "suspend", "hibernat", "fenc", "replicas", "stop", "restart", "rolling", "delete", "next-node")


def describe_unsimulated_edits(
    change: ReviewedChange, routes: RouteEdits, causes: Collection[Key | None]
) -> Iterator[str]:
    """Describe the edited objects whose kind, or a new part of which, gxsim does not simulate.

    For objects that are not among the *causes* of findings, removed parts and edited unread fields are named too.
    """
    sides = change.sides.old, change.sides.new
    old, new = ({(part.kind, part.name, part.reason): part for part in case.cluster.unmodelled} for case in sides)
    unknown_kinds = {(kind, name) for kind, name, reason in old | new if reason == KIND_NOT_MODELLED}
    added = [part for identity, part in new.items() if identity not in old]
    dropped = [part for identity, part in old.items() if identity not in new]
    unrendered = {entry.key for case in sides for entry in case.unrendered}
    simulated = {document for case in sides for document in list_template_inputs(case.objects)}
    for key, edit in change.edits.items():
        if key in unrendered or _runs_no_pods(edit) or all(map(is_idle_vpa, filter(None, edit))):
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
        elif simulated.issuperset(filter(None, edit)):
            unknown = _unread_resource_fields(edit)
        elif {(key[0], qualified_name(key)), (key[0], key[2])} & unknown_kinds:
            if not _edits_only_metadata(edit):
                yield subject
            continue
        else:
            unknown = _reasons(added, key, edit)
            if edit.new and key not in causes and not unknown:
                unread = edited_unread_fields(edit, replaces_pods=key in change.replaced)
                unknown = describe_unknown_fields(change, key, unread) or _reasons(dropped, key, edit)
        if queue := find_queue_of_resized_job(change, key):
            unknown = [*unknown, f"admission by Kueue queue {queue}"]
        if unknown:
            yield f"{subject} ({', '.join(unknown)})"
    for namespace in () if change.has_assumed_nodes else sorted(set(_find_namespaces_with_later_sidecars(change))):
        yield f"the sidecars that pods in {namespace} get at their next restart"


def _find_namespaces_with_later_sidecars(change: ReviewedChange) -> Iterator[str]:
    """Yield the namespace of each workload whose sidecars will request more, although no rollout starts."""
    clusters = change.old.state.cluster, change.new.state.cluster
    if clusters[0].injection == clusters[1].injection:
        return
    for key, owner in change.new.workloads.items():
        if key in change.old.workloads and key not in change.replaced:
            old, new = (inject_sidecars(cluster, owner.workload.template).requests for cluster in clusters)
            if any(amount > old.get(resource, 0) for resource, amount in new.items()):
                yield owner.workload.namespace


def _runs_no_pods(edit: ObjectEdit) -> bool:
    document = edit.new or edit.old
    assert document
    return runs_no_pods(value_at(document.value, ("apiVersion",)).partition("/")[0], document.kind)


def _adds_gateway_object(edit: ObjectEdit, kind: str) -> bool:
    """Return True if *edit* adds an object of this *kind* of the Gateway API."""
    if edit.old or not edit.new or edit.new.kind != kind:
        return False
    return value_at(edit.new.value, ("apiVersion",)).startswith(GATEWAY_GROUP)


def _unread_resource_fields(edit: ObjectEdit) -> list[str]:
    """List the edited fields of an operator's resource that do not show in the objects generated from it."""
    if not (edit.old and edit.new):
        return []
    return [*find_unread_template_edits(edit.old, edit.new), *_edited_commands(edit.old.value, edit.new.value)]


def _edits_only_metadata(edit: ObjectEdit) -> bool:
    """Return True if only labels and annotations differ, and none of those annotations looks like a command."""
    if not (edit.old and edit.new):
        return False
    old, new = edit.old.value, edit.new.value
    return {**old, "metadata": None} == {**new, "metadata": None} and not _edited_commands(old, new)


def _edited_commands(old: Any, new: Any) -> list[str]:
    """List the annotations that differ between two manifests, and look like commands to an operator."""
    before, after = _annotations(old), _annotations(new)
    edited = sorted(str(name) for name in {*before, *after} if before.get(name) != after.get(name))
    return [name for name in edited if any(word in name.lower() for word in COMMAND_WORDS)]


def _annotations(manifest: Any) -> dict[Any, Any]:
    annotations = at_path(manifest, ("metadata", "annotations"))
    return annotations if isinstance(annotations, dict) else {}


def _reasons(parts: Sequence[Unmodelled], key: Key, edit: ObjectEdit) -> list[str]:
    """Return what is not simulated about those *parts* that belong to the object *key* and matter to its *edit*.

    How a new Service routes, and what a new PVC is filled from, cannot make anything worse than it was.
    """
    reasons = []
    for part in parts:
        if part.kind != key[0] or part.name not in (qualified_name(key), key[2]) or part.field in ORDINARY_FIELDS:
            continue
        if part.reason in PARTLY_MODELLED.values():  # true of every such object, and its bounds are judged
            continue
        if edit.old or not (part.about == ABOUT_SERVICES or part.reason == NO_SOURCE):
            reasons.append(part.reason)
    return reasons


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
    yield from _describe_missing_injectors(change)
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


def _describe_missing_injectors(change: ReviewedChange) -> Iterator[str]:
    """Yield the injectors whose sidecars existing workloads now ask for, and which the snapshot does not have."""
    old, new = change.old.state.cluster, change.new.state.cluster
    for key, owner in change.new.workloads.items() if new.injection.absent else ():
        if key in change.old.workloads:
            known = list(find_requested_injectors(old, change.old.workloads[key].workload.template))
            for injector in find_requested_injectors(new, owner.workload.template):
                if injector.container in new.injection.absent and injector not in known:
                    yield f"an injector for the {injector.name} in namespace {owner.workload.namespace}"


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
