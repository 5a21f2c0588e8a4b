"""Do what an operator does when its custom resource is edited. An edit whose effect gxsim cannot tell is a gap.

A profile reads its settings when the cluster is built again. This module changes the objects that the operator owns:
it generates them again, scales a workload, or adds and removes the copies of a volume.
"""

from collections import Counter
from collections.abc import Sequence

from gxsim.analysis.inputs.edit import Documents
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.kinds import unqualified_kind
from gxsim.loader.custom_resources import cloudnative_pg
from gxsim.loader.custom_resources.generated import is_read_by_generator, with_generated_objects
from gxsim.loader.custom_resources.keda import with_raised_hpa_bounds
from gxsim.loader.custom_resources.scaled_workloads import is_custom_resource, list_remedies, scale_workloads
from gxsim.loader.files.documents import Document
from gxsim.loader.files.reader import is_suggested_patch
from gxsim.loader.operators.detection import records_health
from gxsim.loader.operators.documents import read_profiles, resource_name, value_at
from gxsim.loader.scenario.field_paths import parse_field_path, with_field
from gxsim.model.base.notes import NOT_MODELLED, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.custom_resources import runs_pods
from gxsim.model.k8s.operator_profile import Component, OperatorProfile, ReplicaResources
from gxsim.model.k8s.remedy_entry import VOLUME_DOWN
from gxsim.util.nested_fields import find_differences, mapping_at, text_at
from gxsim.util.units import listed

ResourceKey = tuple[str, str, str]  # Kind.group, namespace, name
UNREAD = "gxsim does not know what its operator does then"
NOT_SETTINGS = ("apiVersion", "kind", "metadata", "status")


def follow_resource_edits(before: Documents, after: Documents, notes: list[Note]) -> Documents:
    """Return *after* with the operators' reactions to the custom resources that differ from *before*.

    *notes* receives a gap for each resource with an edited field that nothing reads.
    """
    after, unchanged = with_raised_hpa_bounds(after, before), set(before)
    edited = [document for document in after if document not in unchanged and is_custom_resource(document)]
    kinds = {document.kind for document in edited}
    earlier = {resource_key(document): document for document in before if document.kind in kinds}
    for new in edited:
        if (old := earlier.get(resource_key(new))) is None:
            if is_suggested_patch(new):  # a snapshot leaves out some kinds, such as Longhorn's Volume
                after = react_to_edit(after, new, _list_edited_fields(build_resource(resource_key(new), ""), new))[0]
            continue
        after, unread = react_to_edit(after, new, _list_edited_fields(old, new))
        # A snapshot keeps few fields of a resource, so a manifest always seems to change the others.
        if unread and old.is_live == new.is_live:
            ref = ObjectRef(unqualified_kind(new.value), *resource_key(new)[1:])
            subject = f"the change of {listed(unread, 3)} in {ref.with_kind}"
            notes.append(Note(category=NOT_MODELLED, subject=subject, reason=UNREAD, first=True))
    return after


def react_to_edit(documents: Documents, resource: Document, fields: Sequence[str]) -> tuple[Documents, list[str]]:
    """Return *documents* after the operator has seen the edited *fields* of *resource*, and those without an effect.

    The resource itself need not be among the documents.
    """
    profiles = read_profiles(documents)
    unread = [field for field in fields if not _is_read_by_profile(profiles, resource, field)]
    sections = {field.removeprefix("spec.").partition(".")[0] for field in unread}
    if cloudnative_pg.is_postgres_cluster(resource) and sections & cloudnative_pg.READ_FIELDS:
        manifest = cloudnative_pg.infer_cluster_manifest(resource, documents)
        documents = [*(document for document in documents if document is not resource or document.is_live), manifest]
        resource = manifest
    if not resource.is_live and resource in documents:
        documents = with_generated_objects(documents, [resource])
        unread = [field for field in unread if not is_read_by_generator(resource, field, documents)]
    for component, entry in list_remedies(profiles):
        count = value_at(resource.value, entry.scales)
        if entry.resource != resource_name(resource.value) or entry.scales not in unread or type(count) is not int:
            continue
        if component and entry.when.risk == VOLUME_DOWN:
            scaled = _scale_copies(documents, resource, component, count)
        else:
            scaled = scale_workloads(documents, resource, count)
        if scaled is not None:
            documents = scaled
            unread.remove(entry.scales)
    return documents, unread if _belongs_to_operator(profiles, resource) else []


def resource_key(document: Document) -> ResourceKey:
    return resource_name(document.value), object_namespace(document.value), object_name(document.value)


def _list_edited_fields(old: Document, new: Document) -> list[str]:
    """List the dotted paths that differ, without the indexes of lists."""
    paths = (path for path in find_differences(old.value, new.value) if path[0] not in NOT_SETTINGS)
    return sorted({".".join(step for step in path if isinstance(step, str)) for path in paths})


def _is_read_by_profile(profiles: Sequence[OperatorProfile], resource: Document, field: str) -> bool:
    kind, _, name = resource_key(resource)
    for component in (component for profile in profiles for component in profile.components):
        read = [item.field for item in component.overrides if item.resource == kind and item.name in ("", name)]
        if component.volumes and (copies := component.volumes.replicas) and copies.resource == kind:
            read += copies.read_fields
        if any(f"{field}.".startswith(f"{path}.") for path in read):
            return True
    return False


def _belongs_to_operator(profiles: Sequence[OperatorProfile], resource: Document) -> bool:
    """Return True if *resource* configures pods or volumes. Other kinds, such as routes, have their own readers."""
    name = resource_name(resource.value)
    kind, _, group = name.partition(".")
    has_remedy = any(entry.resource == name and entry.set for _, entry in list_remedies(profiles))
    return has_remedy or runs_pods(group, kind) or any(name in profile.resource_fields for profile in profiles)


def _scale_copies(documents: Documents, volume: Document, component: Component, count: int) -> Documents | None:
    """Give *volume* this *count* of copies, each on another node. Return None if the profile does not locate copies."""
    settings = component.volumes and component.volumes.replicas
    if not settings:
        return None
    _, namespace, name = resource_key(volume)
    kind = settings.resource.partition(".")[0]
    candidates = (document for document in documents if document.kind in (kind, settings.resource))
    copies = [copy for copy in candidates if resource_key(copy)[:2] == (settings.resource, namespace)]
    copies = [copy for copy in copies if not (settings.failed_field and value_at(copy.value, settings.failed_field))]
    own = [copy for copy in copies if value_at(copy.value, settings.volume_field) == name]
    if count <= len(own):
        return [document for document in documents if document not in own[count:]]
    taken = {value_at(copy.value, settings.node_field) for copy in own}
    load = Counter(value_at(copy.value, settings.node_field) for copy in copies)
    # A node that has no copy of any volume may have no disk either.
    free = sorted(
        _find_storage_nodes(documents, component) - taken, key=lambda node: (not load[node], load[node], node)
    )
    added = [_build_copy(volume, settings, node) for node in free[: count - len(own)]]
    if records_health(settings, (copy.value for copy in copies)):  # The new copies are complete when the run starts.
        added = [with_field(copy, parse_field_path(settings.healthy_field), "true") for copy in added]
    return [*documents, *added]


def _find_storage_nodes(documents: Documents, component: Component) -> set[str]:
    nodes = set()
    for pod in (document.outline for document in documents if document.kind == "Pod"):
        labels = mapping_at(pod, "metadata", "labels")
        if component.match.has_labels(labels):
            nodes.add(text_at(pod, "spec", "nodeName"))
    return nodes - {""}


def _build_copy(volume: Document, settings: ReplicaResources, node: str) -> Document:
    _, namespace, name = resource_key(volume)
    copy = build_resource((settings.resource, namespace, f"{name}-{node}"), volume.file)
    copy = with_field(copy, parse_field_path(settings.volume_field), name)
    return with_field(copy, parse_field_path(settings.node_field), node)


def build_resource(key: ResourceKey, file: str) -> Document:
    """Build a resource without settings, which stands for one that the input lacks. Nothing reads its version."""
    resource, namespace, name = key
    kind, _, group = resource.partition(".")
    return Document(
        {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": name, "namespace": namespace}}, file
    )
