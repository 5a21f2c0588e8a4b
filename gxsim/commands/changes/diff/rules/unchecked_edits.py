"""Name the edits that make the verdict UNKNOWN, because gxsim does not simulate them or the input lacks an object."""

from collections.abc import Collection, Iterator, Sequence

from gxsim.analysis.edits.unread_fields import edited_unread_fields
from gxsim.analysis.edits.unsimulated_edits import UnsimulatedParts, edits_only_metadata, list_unread_resource_fields
from gxsim.analysis.gaps.assumed_cluster import STORAGE_CLASS
from gxsim.analysis.inputs.input_summary import collect_notes
from gxsim.analysis.placement.later_pods import find_autoscaled_workloads
from gxsim.commands.changes.check.rules.reference_rules import PRIORITY
from gxsim.commands.changes.diff.rules.hooks import find_missing_hook_pvcs
from gxsim.commands.changes.diff.rules.jobs import find_queue_of_resized_job
from gxsim.commands.changes.diff.rules.ordinary_edits import describe_unknown_fields
from gxsim.commands.changes.diff.rules.requests import node_selection
from gxsim.commands.changes.diff.rules.route_edits import RouteEdits
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.edits import ObjectEdit
from gxsim.commands.changes.review.findings import Key, qualified_name
from gxsim.loader.apply.assumed_storage import find_assumed_static_volumes
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.apply.injection_notes import PendingInjection, find_pending_injections
from gxsim.loader.custom_resources.argo_rollouts import ROLLOUT, rollout_strategy
from gxsim.loader.files.documents import value_at
from gxsim.loader.files.partial_objects import is_partial
from gxsim.loader.objects.ingresses import GATEWAY, GATEWAY_GROUP, ROUTE_KINDS

REFERENCE_GRANT = "ReferenceGrant"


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
    sidecars = {
        pending.workload.namespace
        for pending in _find_pending_injections(change)
        if not (pending.lacks_injector or change.has_assumed_nodes)
    }
    yield from (f"the sidecars that pods in {namespace} get at their next restart" for namespace in sorted(sidecars))


def _find_pending_injections(change: ReviewedChange) -> Iterator[PendingInjection]:
    return find_pending_injections(change.old.state.cluster, change.new.state.cluster)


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
    for pending in _find_pending_injections(change):
        if pending.lacks_injector:
            yield f"an injector for the {pending.sidecar} in namespace {pending.workload.namespace}"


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
