"""Decide in which file a change of an object belongs, and edit a copy of its text.

The change goes to the innermost place that only this environment uses: the manifest, an overlay, or the Flux
Kustomization or Application that deploys it. A change of such a release is placed in the same way.
"""

import os
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from copy import copy
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.gitops.releases import ReleaseKind, key_of, merge_values, release_kind
from gxsim.loader.render.kustomization import KustomizationTree, kustomization_in
from gxsim.loader.render.provenance import Producer, find_chart, producer_of, sources_of
from gxsim.loader.render.rendering import Rendering
from gxsim.loader.render.subcharts import VALUES
from gxsim.loader.write_back.changes import (
    PDB,
    REPLICAS,
    TOLERATIONS,
    CannotWrite,
    FieldChange,
    ObjectChange,
    Obstacle,
    apply_changes,
    find_changes,
)
from gxsim.loader.write_back.chart_values import (
    TOLERATIONS_VALUE,
    ValueSearch,
    find_template,
    settable_field,
    with_tolerations_value,
)
from gxsim.loader.write_back.environments import OtherEnvironments, real_path
from gxsim.loader.write_back.kustomize_patches import (
    append_item,
    append_patch,
    build_target,
    find_own_variable,
    format_operations,
    list_variables,
    may_patch_kind,
    set_field,
)
from gxsim.loader.write_back.shareable_lines import find_private_change
from gxsim.loader.write_back.yaml_text import (
    YamlEditError,
    append_document,
    dump_yaml,
    edit_yaml,
    locate_object,
    read_values,
)
from gxsim.model.base.origin import FieldPath
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at
from gxsim.util.units import listed

_POST_RENDERERS: FieldPath = ("spec", "postRenderers")
_OVERRIDING_FIELDS = ("patches", "patchesStrategicMerge", "patchesJson6902", "replicas", "components", "transformers")


class BareChart(NamedTuple):
    """A chart that has no values file of its own in the input, and the name of its release."""

    folder: Path
    namespace: str
    release: str


class Place(NamedTuple):
    """The file or bare chart that takes a change, the Helm ``values`` that it sets, and an edited ``template``."""

    target: Path | BareChart
    values: tuple[str, ...] = ()
    template: Path | None = None


class SourceEditor:
    """Collects edits of the files that *case* was read from.

    ``texts`` has the new text of each edited file, and ``chart_values`` the values for each bare chart. ``planned``
    are all the changes that are to be written, so that equal ones can share a Helm value.
    """

    def __init__(self, case: Case):
        self.case = case
        self.planned: Sequence[ObjectChange] = ()
        self.texts = dict[Path, str]()
        self.chart_values = dict[BareChart, Mapping[str, Any]]()
        self.searches = dict[BareChart, ValueSearch]()
        self.environments = OtherEnvironments(case)
        self._edited = dict[Document, Any]()  # the objects with all changes so far
        self._searches = dict[int, ValueSearch]()
        self._files = {Path(os.path.abspath(file)) for file in case.file_names}
        charts = {id(chart): chart for chart in map(find_chart, case.loaded_objects) if chart}
        self._value_file_users = Counter(file for chart in charts.values() for file in chart.values)
        self._tree_file_users = _count_deploying_releases(case.loaded_objects)

    def fork(self) -> SourceEditor:
        """Return an editor with the same edits so far. What is known about charts stays shared."""
        forked = copy(self)
        forked.texts, forked.chart_values = dict(self.texts), dict(self.chart_values)
        forked._edited = dict(self._edited)
        return forked

    def change(self, change: ObjectChange) -> Place:
        """Write *change* where its object is defined. Raises CannotWrite."""
        producer = producer_of(change.document)
        if producer and producer.rendering.release:
            return self._change_chart_output(producer, change)
        return self._change_object(change.document, change.fields)

    def add_pdb(self, workload: Document, pdb: Mapping[str, Any]) -> Place:
        """Write the new object *pdb* beside *workload*. Raises CannotWrite."""
        producer = producer_of(workload)
        if producer and producer.rendering.release:
            value = self._search(producer.rendering).find_new_pdb(workload.value, pdb["spec"]["maxUnavailable"])
            return self._set_values(producer, [value])
        tree = producer.rendering.tree if producer else None
        if tree and (overlay := self._find_overlay(tree)) and not self._can_edit_in_place(workload, ()):
            self._reject_shared(overlay)
            return self._add_to_overlay(overlay, pdb)
        manifest = _manifest_of(workload)
        self._reject_shared(Path(manifest.file))
        if not key_of(manifest)[1]:
            pdb = apply_changes(pdb, [FieldChange(("metadata", "namespace"), removes=True)])
        with self._editing(Path(manifest.file)) as file:
            self._store(file, append_document(self._text(file), pdb))
        return Place(file)

    def _change_object(self, document: Document, changes: Sequence[FieldChange]) -> Place:
        """Write *changes* of an object that no chart renders: to its manifest if possible, or else as a patch."""
        if self._can_edit_in_place(document, changes):
            place = self._edit_object(_manifest_of(document), changes)
        else:
            place = self._override(document, changes)
        self._record(document, changes)
        return place

    def _current(self, document: Document) -> Any:
        return self._edited.get(document, document.value)

    def _record(self, document: Document, changes: Sequence[FieldChange]) -> None:
        self._edited[document] = apply_changes(self._current(document), changes)

    # ---- files ------------------------------------------------------------------------------------------------------

    def _is_editable(self, file: Path) -> bool:
        return Path(os.path.abspath(file)) in self._files and file.is_file()

    def _is_shared(self, file: Path) -> bool:
        """Return True if another environment, or several releases of this one, use *file*."""
        return self._tree_file_users[real_path(file)] > 1 or bool(self.environments.find_users(file))

    def _reject_shared(self, file: Path) -> None:
        if self._is_shared(file):
            names = [environment.name for environment in self.environments.find_users(file)]
            raise CannotWrite(Obstacle.SHARED_FILE, listed(names, 3) or "another release")

    @contextmanager
    def _editing(self, file: Path) -> Iterator[Path]:
        """Yield the path under which *file* is edited, and turn a failed edit into CannotWrite."""
        if not self._is_editable(file):
            raise CannotWrite(Obstacle.NOT_EDITABLE, str(file))
        try:
            yield Path(os.path.realpath(file))
        except YamlEditError, UnicodeDecodeError, OSError:
            raise CannotWrite(Obstacle.NOT_EDITABLE, str(file)) from None

    def _text(self, file: Path) -> str:
        return self.texts[file] if file in self.texts else file.read_bytes().decode()

    def _reject_private(self, file: Path, text: str) -> None:
        """Raise CannotWrite if the diff that gives *file* the content *text* could not be shared."""
        if line := find_private_change(file.read_bytes().decode() if file.exists() else "", text):
            raise CannotWrite(Obstacle.PRIVATE_LINE, f"line {line} of {file.name}")

    def _store(self, file: Path, text: str) -> None:
        self._reject_private(file, text)
        self.texts[file] = text

    def _edit(self, file: Path, at: FieldPath, changes: Sequence[FieldChange]) -> None:
        located = [change._replace(path=(*at, *change.path)) for change in changes]
        values = read_values(self._text(file))
        for change in located:
            if lost := list_variables(field_at(values, *change.path)) - list_variables(change.value):
                raise CannotWrite(Obstacle.VARIABLE, f"${{{min(lost)}}}")
        self._store(file, edit_yaml(self._text(file), located))

    def _edit_object(self, manifest: Document, changes: Sequence[FieldChange]) -> Place:
        with self._editing(Path(manifest.file)) as file:
            self._edit(file, locate_object(file.read_bytes().decode(), manifest.line), changes)
        return Place(file)

    # ---- kustomize --------------------------------------------------------------------------------------------------

    def _can_edit_in_place(self, document: Document, changes: Sequence[FieldChange]) -> bool:
        """Return False if the manifest of *document* may be shared, or if a patch or a variable may set the fields."""
        producer = producer_of(document)
        tree = producer.rendering.tree if producer else None
        if tree is None:
            return True
        manifest, is_release = document.written_at(())[0], bool(release_kind(document))
        if manifest.kind != document.kind or not self._is_own(manifest, tree):
            return False
        if not is_release and any(
            content.get(name) for content in tree.contents.values() for name in _OVERRIDING_FIELDS
        ):
            return False
        paths = (_compared_path(change.path, is_release=is_release) for change in changes)
        return all(field_at(manifest.value, *path) == field_at(document.value, *path) for path in paths)

    def _is_own(self, manifest: Document, tree: KustomizationTree | None) -> bool:
        """Return True if *manifest* is neither in a base of *tree* nor known to be shared."""
        file = Path(manifest.file)
        is_in_base = tree is not None and not real_path(file).is_relative_to(real_path(tree.folder))
        if tree and manifest.kind != "Kustomization":  # that is where a cluster's own settings go
            is_in_base |= self.environments.may_be_base(file)
        return self._is_editable(file) and not is_in_base and not self._is_shared(file)

    def _find_overlay(self, tree: KustomizationTree) -> Path | None:
        file = kustomization_in(tree.folder)
        return file if file and self._is_editable(file) else None

    def _override(self, document: Document, changes: Sequence[FieldChange]) -> Place:
        """Write *changes* to the overlay or the release that builds *document*, or as a last resort to its manifest."""
        producer = producer_of(document)
        if producer is None or producer.rendering.tree is None:
            return self._edit_object(_manifest_of(document), changes)
        rendering, release = producer
        if release and (variables := self._as_variables(document, changes, producer.rendering.tree, release)):
            return self._change_object(release, variables)
        overlay = self._find_overlay(producer.rendering.tree)
        if release and (path := _find_patches_path(release, rendering)):
            is_overridden = may_patch_kind(list_at(release.value, *path), document.kind)
            if overlay is None or is_overridden or self._is_shared(overlay) or self.environments.may_be_base(overlay):
                try:
                    return self._patch_in_release(release, path, document, changes, rendering)
                except CannotWrite as error:
                    is_own_file = error.obstacle is Obstacle.NOT_EDITABLE and _is_written(release)
                    if is_own_file and self._is_shared(overlay or Path(document.written_at(())[0].file)):
                        raise  # the shared file is no way out, so name the one that should have taken the change
        if overlay:
            return self._patch_in_overlay(overlay, document, changes, rendering)
        return self._edit_object(_manifest_of(document), changes)

    def _as_variables(
        self, document: Document, changes: Sequence[FieldChange], tree: KustomizationTree, release: Document
    ) -> list[FieldChange]:
        """Return the change of the Flux Kustomization *release* that makes *changes* through a variable, if any."""
        if len(changes) != 1 or not isinstance(changes[0].value, int):
            return []
        written = field_at(document.written_at(())[0].value, *changes[0].path)
        name = find_own_variable(written, tree, release)
        if not name:
            return []
        return [set_field(self._current(release), ("spec", "postBuild", "substitute", name), str(changes[0].value))]

    def _patch_in_release(
        self,
        release: Document,
        path: FieldPath,
        document: Document,
        changes: Sequence[FieldChange],
        rendering: Rendering,
    ) -> Place:
        """Add a JSON patch for *document* to the list at *path* of *release*."""
        operations = format_operations(self._current(document), changes)
        may_merge = self._can_edit_in_place(release, [FieldChange(path)])
        target = build_target(document, rendering)
        patch = append_patch(self._current(release), path, target, operations, may_merge=may_merge)
        return self._change_object(release, [patch])

    def _patch_in_overlay(
        self, overlay: Path, document: Document, changes: Sequence[FieldChange], rendering: Rendering
    ) -> Place:
        """Add a JSON patch to the kustomization. A count under ``replicas`` overrides patches, so it is set there."""
        target = build_target(document, rendering)
        with self._editing(overlay) as file:
            content = field_at(read_values(self._text(file)), 0)
            names = (target["name"].replace("\\", ""), key_of(document.written_at(())[0])[2])
            counts = [
                index for index, entry in enumerate(list_at(content, "replicas")) if text_at(entry, "name") in names
            ]
            edits, patched = list[FieldChange](), list[FieldChange]()
            for change in changes:
                if change.path == REPLICAS and counts:
                    edits.append(FieldChange(("replicas", counts[-1], "count"), change.value))
                else:
                    patched.append(change)
            if patched:
                operations = format_operations(self._current(document), patched, self._text(file))
                edits.append(append_patch(content, ("patches",), target, operations, may_merge=True))
            self._edit(file, (0,), edits)
        return Place(file)

    def _add_to_overlay(self, overlay: Path, obj: Mapping[str, Any]) -> Place:
        name = re.sub(r"[^\w.-]", "-", f"{obj['metadata']['name']}-pdb.yaml")
        with self._editing(overlay) as file:
            if (added := file.parent / name).exists() or added in self.texts:
                raise CannotWrite(Obstacle.NOT_EDITABLE, str(added))
            self._edit(file, (0,), [append_item(field_at(read_values(self._text(file)), 0), ("resources",), name)])
            self.texts[added] = dump_yaml(obj, like=self._text(file))
        return Place(added)

    # ---- Helm -------------------------------------------------------------------------------------------------------

    def _change_chart_output(self, producer: Producer, change: ObjectChange) -> Place:
        """Set the values behind *change*. Tolerations without a value go to a post-renderer or to the template."""
        chart, release = producer
        try:
            values = [*self._find_values(chart, change)]
        except CannotWrite:
            has_tolerations = any(settable_field(field.path) == TOLERATIONS for field in change.fields)
            if has_tolerations and release and release_kind(release) is ReleaseKind.HELM_RELEASE:
                return self._post_render(release, change, chart)
            if place := self._add_tolerations_value(producer, change):
                return place
            raise
        return self._set_values(producer, values)

    def _add_tolerations_value(self, producer: Producer, change: ObjectChange) -> Place | None:
        """Make the user's own template take tolerations from a value, and set that. Return None if it cannot."""
        template = find_template(producer.rendering, change.document)
        has_other_fields = any(settable_field(field.path) != TOLERATIONS for field in change.fields)
        if has_other_fields or not (template and self._is_editable(template)):
            return None
        with self._editing(template) as file:
            text = with_tolerations_value(self._text(file))
        if text is None:
            return None
        present = list_at(change.document.value, *TOLERATIONS)
        added = [toleration for toleration in list_at(change.wanted, *TOLERATIONS) if toleration not in present]
        self._reject_private(file, text)
        place = self._set_values(producer, [FieldChange(TOLERATIONS_VALUE, added)])
        self.texts[file] = text
        return place._replace(template=file)

    def _post_render(self, release: Document, change: ObjectChange, chart: Rendering) -> Place:
        """Add a JSON patch to the last post-renderer of the HelmRelease *release*."""
        current = self._current(release)
        operations = format_operations(change.document.value, change.fields)
        patch = {"target": build_target(change.document, chart), "patch": operations}
        last = (*_POST_RENDERERS, len(list_at(current, *_POST_RENDERERS)) - 1, "kustomize", "patches")
        if list_at(current, *last):
            return self._change_object(release, [append_item(current, last, patch)])
        renderer = {"kustomize": {"patches": [patch]}}
        return self._change_object(release, [append_item(current, _POST_RENDERERS, renderer)])

    def _search(self, chart: Rendering) -> ValueSearch:
        return self._searches.setdefault(id(chart), ValueSearch(chart))

    def _find_values(self, chart: Rendering, change: ObjectChange) -> Iterator[FieldChange]:
        search, obj, wanted = self._search(chart), change.document.value, change.wanted
        if change.document.kind == PDB:
            name, limit = text_at(obj, "metadata", "name"), field_at(wanted, "spec", "maxUnavailable")
            yield search.find_pdb(lambda pdb: text_at(pdb, "metadata", "name") == name, limit)
            return
        siblings = [other.wanted for other in self.planned if find_chart(other.document) is chart]
        for path in dict.fromkeys(settable_field(field.path) for field in change.fields):
            content = field_at(wanted, *path)
            alike = [sibling for sibling in siblings if field_at(sibling, *path) == content]
            yield search.find_field(obj, path, content, alike)

    def _set_values(self, producer: Producer, assignments: Sequence[FieldChange]) -> Place:
        """Write values where they override all others of the release, preferring a place that it uses already."""
        chart, release = producer
        values, names = apply_changes({}, assignments), tuple(dotted_path(change.path) for change in assignments)
        own_files = [
            file
            for file in chart.values
            if self._is_editable(file) and self._value_file_users[file] == 1 and not self._is_shared(file)
        ]
        if release and _is_written(release):
            path = _find_values_path(release, chart)
            has_last_word = bool(own_files) and own_files[-1] == chart.values[-1]
            if field_at(release.value, *path) or not has_last_word or release.kind == "HelmRelease":
                return self._set_inline_values(release, path, values)._replace(values=names)
        if own_files and own_files[-1] == chart.values[-1]:
            return Place(self._merge_values(own_files[-1], None, (), values), names)
        if release:
            return Place(self._merge_values(chart.folder / VALUES, None, (), values), names)
        bare = BareChart(chart.folder, chart.namespace, chart.release)
        self.chart_values[bare] = merge_values(self.chart_values.get(bare, {}), values)
        self.searches[bare] = self._search(chart)
        return Place(bare, names)

    def _set_inline_values(self, release: Document, path: FieldPath, values: Mapping[str, Any]) -> Place:
        """Merge *values* into *path* of *release*: in the manifest that has the last word on them, or by a patch."""
        changes = _value_changes(self._current(release), path, values)
        manifest = _find_values_manifest(release, path)
        if manifest and self._can_take_values(manifest, release, changes):
            place = Place(self._merge_values(Path(manifest.file), manifest.line, path, values))
        else:
            place = self._override(release, changes)
        self._record(release, changes)
        return place

    def _can_take_values(self, manifest: Document, release: Document, changes: Sequence[FieldChange]) -> bool:
        """Return True if *manifest*, which is that of *release* or an overlay's patch, is the place for *changes*."""
        producer = producer_of(release)
        if not self._is_own(manifest, producer.rendering.tree if producer else None):
            return False
        is_patch = manifest.source != release.source
        for change in changes:
            written = field_at(manifest.value, *change.path)
            if written != field_at(release.value, *change.path) and not (is_patch and written is None):
                return False
        return True

    def _merge_values(self, source: Path, line: int | None, path: FieldPath, values: Mapping[str, Any]) -> Path:
        """Merge *values* into *path* of the object at *line* of *source*, or into a values file without a *line*."""
        with self._editing(source) as file:
            at = (0,) if line is None else locate_object(file.read_bytes().decode(), line)
            self._edit(file, at, _value_changes(field_at(read_values(self._text(file)), *at), path, values))
        return file


def _count_deploying_releases(documents: Sequence[Document]) -> Counter[Path]:
    """Count, for the real path of each file, the Flux and Argo CD releases whose kustomization includes it."""
    trees = dict[int, KustomizationTree]()
    for document in documents:
        producer = producer_of(document)
        while producer and producer.release:
            if tree := producer.rendering.tree:
                trees[id(tree)] = tree
            producer = producer_of(producer.release)
    return Counter(real_path(file) for tree in trees.values() for file in tree.files)


def _compared_path(path: FieldPath, *, is_release: bool) -> FieldPath:
    """Return the field that a manifest must have as it is rendered, so that *path* means the same in both."""
    indices = [depth for depth, step in enumerate(path) if isinstance(step, int)]
    if is_release and indices:
        return path[: indices[0]]
    return path[:-1] if isinstance(path[-1], int) else path


def _manifest_of(document: Document) -> Document:
    """Return the object as its file has it. Raises CannotWrite if something generates it."""
    manifest = document.written_at(())[0]
    if manifest.kind != document.kind:
        raise CannotWrite(Obstacle.NOT_EDITABLE, document.file)
    return manifest


def _merge_changes(current: Any, values: Mapping[str, Any], path: FieldPath) -> list[FieldChange]:
    return [*find_changes(current, merge_values(mapping_at(current), values), path)]


def _value_changes(holder: Any, path: FieldPath, values: Mapping[str, Any]) -> list[FieldChange]:
    """Return the changes that merge *values* into *path* of *holder*. Raises CannotWrite."""
    current = field_at(holder, *path)
    if current is None and path:
        return [set_field(holder, path, values)]
    if not isinstance(current, str):
        return _merge_changes(current, values, path)
    try:  # YAML within YAML
        return [FieldChange(path, edit_yaml(current, _merge_changes(field_at(read_values(current), 0), values, (0,))))]
    except YamlEditError:
        raise CannotWrite(Obstacle.NOT_EDITABLE, dotted_path(path)) from None


def _list_manifests(release: Document) -> list[Document]:
    """Return the manifest of *release* and the overlays' patches for it, the most specific last."""
    names = {key_of(release)[2], key_of(release.written_at(())[0])[2]}
    documents = (index.document for index in sources_of(release))
    return [document for document in documents if document.kind == release.kind and key_of(document)[2] in names]


def _is_written(release: Document) -> bool:
    """Return True if *release* has a manifest or can be patched, unlike one that a chart or a generator makes."""
    producer = producer_of(release)
    return bool(_list_manifests(release) or (producer and producer.rendering.tree))


def _find_values_manifest(release: Document, path: FieldPath) -> Document | None:
    """Return the manifest of *release* that has the last word on the values at *path*. It may be an overlay's patch."""
    manifests = _list_manifests(release)
    with_values = [manifest for manifest in manifests if field_at(manifest.value, *path)]
    return with_values[-1] if with_values else next(iter(manifests), None)


def _find_values_path(release: Document, chart: Rendering) -> FieldPath:
    """Return the path of the inline values in *release*. Raises CannotWrite."""
    if release_kind(release) is ReleaseKind.HELM_RELEASE:
        return "spec", "values"
    source = _find_application_source(release, chart)
    helm = mapping_at(release.value, *source, "helm")
    return *source, "helm", "values" if helm.get("values") and not helm.get("valuesObject") else "valuesObject"


def _find_patches_path(release: Document, rendering: Rendering) -> FieldPath:
    """Return the path of the kustomize patches in *release*, or an empty one if it takes none."""
    if release_kind(release) is ReleaseKind.KUSTOMIZATION:
        return "spec", "patches"
    with suppress(CannotWrite):
        source = _find_application_source(release, rendering)
        if field_at(release.value, *source, "plugin") is None:
            return *source, "kustomize", "patches"
    return ()


def _find_application_source(application: Document, chart: Rendering) -> FieldPath:
    """Return the path of the source of *application* that names *chart*. Raises CannotWrite."""
    sources = list_at(application.value, "spec", "sources")
    if not sources:
        return "spec", "source"
    for index, source in enumerate(sources):
        location = text_at(source, "chart") or text_at(source, "path") or text_at(source, "repoURL")
        if Path(location).name in (chart.chart, chart.folder.name):
            return "spec", "sources", index
    raise CannotWrite(Obstacle.NOT_EDITABLE, application.file)
