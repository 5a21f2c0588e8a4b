"""Give a known remedy the files that carry it out: a patch for a setting, and stages for a migration."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.stage import StageFile, StageFileRole
from gxsim.analysis.fixes.migration.files import (
    InputObjects,
    Migration,
    Object,
    StageDraft,
    build_header,
    build_patch_file,
    build_preview_file,
    chain_stages,
    nest_values,
)
from gxsim.analysis.fixes.migration.old_store import OldStore
from gxsim.analysis.fixes.migration.store_migration import plan_store_migration
from gxsim.analysis.fixes.migration.volume_migration import plan_volume_migration
from gxsim.analysis.fixes.remediation.fixes import Shorthand, to_change
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from gxsim.analysis.fixes.remediation.usable_nodes import find_tolerated_nodes
from gxsim.kube.state import ClusterState
from gxsim.loader.custom_resources.operator_workloads import find_generating_resource
from gxsim.loader.scenario.strategic_patch import DELETE, DIRECTIVE
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.new_stores.lookup import find_product
from gxsim.model.k8s.pod import STORE_ANNOTATION
from gxsim.model.k8s.remedy_entry import LOCAL_VOLUME, STORAGE_CLASS_KEY
from gxsim.util.nested_fields import text_at

# Why a plan lacks a migration. Each follows "not simulated, because".
UNCHECKED_OBJECTS = "gxsim cannot write the objects of the new store"
UNKNOWN_OBJECT = "the input lacks the object to edit"


def build_remedy_values(remedy: KnownRemedy) -> Object | None:
    """Return the values for the chart of *remedy*, or None if it has none."""
    return nest_values(remedy.values) if remedy.chart and remedy.values else None


def build_remedy_patch(remedy: KnownRemedy, objects: InputObjects) -> Object | None:
    """Return the patch for the target of *remedy*. None if only a chart has its keys, or its API version is unknown."""
    entry = remedy.entry
    if not entry.set or (remedy.chart and remedy.chart not in entry.chart_keys):
        return None
    version = objects.find_api_version(entry.resource) if entry.resource else "apps/v1"
    return build_header(remedy.target, version) | nest_values(entry.set) if version else None


def with_stages(remedy: KnownRemedy, state: ClusterState, objects: InputObjects) -> KnownRemedy:
    """Return *remedy* with its stages, if it is a migration that can be simulated."""
    migration = _plan_migration(remedy, state, objects)
    if migration is None:
        return remedy
    drafts = [draft for draft in migration.drafts if draft.files]
    if drafts:  # What must hold before the remedy must hold before its first stage.
        steps = "".join(f"First {step}. " for step in remedy.first_steps)
        drafts[0] = drafts[0]._replace(text=steps + drafts[0].text, assumes=(*remedy.conditions, *drafts[0].assumes))
    option = to_change(Shorthand.for_remedy(remedy.argument))
    return replace(
        remedy,
        stages=chain_stages(drafts, remedy.target, state.cluster, option),
        new_workloads=migration.workloads,
        conditions=(*remedy.conditions, *migration.conditions),
        unwritten=migration.unwritten,
    )


def _plan_migration(remedy: KnownRemedy, state: ClusterState, objects: InputObjects) -> Migration | None:
    entry = remedy.entry
    if entry.when.risk == LOCAL_VOLUME:
        migration = plan_volume_migration(remedy.workloads[0], remedy.pvcs, entry.set[STORAGE_CLASS_KEY])
        if required := remedy.requires:
            setting = _draft_setting("prepare", required, list(_list_setting_files(required, objects)))
            migration = migration._replace(drafts=(setting, *migration.drafts))
        return migration
    if product := find_product(entry):
        old = OldStore(objects, remedy.workloads, remedy.pvcs, product)
        nodes = [state.nodes[row] for row in find_tolerated_nodes(state, old.primary.template)]
        migration = plan_store_migration(old, entry, nodes)
        # A profile's author vouches for its preview. One from the catalogue would be all that the user gets.
        is_unchecked = entry.becomes and entry.becomes.images and old.primary.template.managed is None
        return migration._replace(unwritten=UNCHECKED_OBJECTS) if is_unchecked else migration
    return _plan_in_place(remedy, objects) if entry.is_migration and not remedy.obstacle else None


def _plan_in_place(remedy: KnownRemedy, objects: InputObjects) -> Migration:
    """Return the one stage of a store that keeps its pods, such as one whose topics get more copies."""
    entry, stand_in = remedy.entry, remedy.entry.becomes
    files = list(_list_setting_files(remedy, objects))
    if entry.resource and entry.set and not files:
        return Migration((), unwritten=UNKNOWN_OBJECT)
    if not remedy.workloads:
        return Migration([_draft_setting(remedy.name, remedy, files)])
    workload = ObjectRef(*remedy.workloads[0].full_key)
    document = objects.find(workload)
    if document is None:
        return Migration((), unwritten=UNKNOWN_OBJECT)
    preview = []  # what the chart or the action does
    if entry.replicas and not entry.resource:
        preview.append(build_header(workload) | {"spec": {"replicas": entry.replicas}})
    for other in remedy.workloads if stand_in and stand_in.removes else ():
        if stand_in and other.name.endswith(stand_in.removes):
            preview.append(build_header(ObjectRef(*other.full_key)) | {DIRECTIVE: DELETE})
    files += build_preview_file(preview)
    draft = _draft_setting(remedy.name, remedy, files)
    if stand_in and stand_in.store:
        holder = find_generating_resource(document) or workload  # Nobody can annotate a generated workload.
        patch = build_header(holder, objects.find_api_version(entry.resource) if holder != workload else "")
        declared = text_at(document.value, "metadata", "annotations", STORE_ANNOTATION)
        patch["metadata"]["annotations"] = {STORE_ANNOTATION: ", ".join(filter(None, (declared, stand_in.store)))}
        text = f"{draft.text} Then annotate {holder.with_kind}, because no object shows the result to gxsim."
        draft = draft._replace(text=text, files=[*files, build_patch_file(patch, name="annotation.yaml")])
    return Migration([draft])


def _draft_setting(kind: str, remedy: KnownRemedy, files: list[StageFile]) -> StageDraft:
    action = replace(remedy, first_steps=()).action
    return StageDraft(kind, f"{action[0].upper()}{action[1:]}.", files)


def _list_setting_files(remedy: KnownRemedy, objects: InputObjects) -> Iterator[StageFile]:
    if values := build_remedy_values(remedy):
        usage = f"Add to the values of release {remedy.release or remedy.chart}."
        yield StageFile("values.yaml", StageFileRole.VALUES, (values,), (usage,))
    if remedy.entry.resource and (patch := build_remedy_patch(remedy, objects)):
        yield build_patch_file(patch)
