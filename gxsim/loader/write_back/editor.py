"""Decide in which file a change of an object belongs, and edit a copy of its text."""

import os
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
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
    CannotWrite,
    FieldChange,
    ObjectChange,
    Obstacle,
    apply_changes,
    find_changes,
)
from gxsim.loader.write_back.chart_values import ValueSearch, settable_field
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

_OVERRIDING_FIELDS = ("patches", "patchesStrategicMerge", "patchesJson6902", "replicas", "components", "transformers")


class BareChart(NamedTuple):
    """A chart that has no values file of its own in the input, and the name of its release."""

    folder: Path
    namespace: str
    release: str


class Place(NamedTuple):
    """The file or bare chart that takes a change, and the Helm ``values`` that it sets."""

    target: Path | BareChart
    values: tuple[str, ...] = ()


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
        self._searches = dict[int, ValueSearch]()
        self._files = {Path(os.path.abspath(file)) for file in case.file_names}
        charts = {id(chart): chart for chart in map(find_chart, case.loaded_objects) if chart}
        self._value_file_users = Counter(file for chart in charts.values() for file in chart.values)

    def fork(self) -> "SourceEditor":
        """Return an editor with the same edits so far. What is known about charts stays shared."""
        forked = copy(self)
        forked.texts, forked.chart_values = dict(self.texts), dict(self.chart_values)
        return forked

    def change(self, change: ObjectChange) -> Place:
        """Write *change* where its object is defined. Raises CannotWrite."""
        document, producer = change.document, producer_of(change.document)
        if producer and producer.rendering.release:
            return self._set_values(producer, [*self._find_values(producer.rendering, change)])
        if producer and (tree := producer.rendering.tree) and self._needs_overlay(tree, document):
            return self._patch_in_overlay(tree, change)
        manifest = _manifest_of(document)
        return self._edit_object(manifest, change.fields)

    def add_pdb(self, workload: Document, pdb: Mapping[str, Any]) -> Place:
        """Write the new object *pdb* beside *workload*. Raises CannotWrite."""
        producer = producer_of(workload)
        if producer and producer.rendering.release:
            value = self._search(producer.rendering).find_new_pdb(workload.value, pdb["spec"]["maxUnavailable"])
            return self._set_values(producer, [value])
        if producer and (tree := producer.rendering.tree) and self._needs_overlay(tree, workload):
            return self._add_to_overlay(tree, pdb)
        manifest = _manifest_of(workload)
        if not key_of(manifest)[1]:
            pdb = apply_changes(pdb, [FieldChange(("metadata", "namespace"), removes=True)])
        with self._editing(Path(manifest.file)) as file:
            self.texts[file] = append_document(self._text(file), pdb)
        return Place(file)

    # ---- files ------------------------------------------------------------------------------------------------------

    def _is_editable(self, file: Path) -> bool:
        return Path(os.path.abspath(file)) in self._files and file.is_file()

    @contextmanager
    def _editing(self, file: Path) -> Iterator[Path]:
        """Yield the path under which *file* is edited, and turn a failed edit into CannotWrite."""
        if not self._is_editable(file):
            raise CannotWrite(Obstacle.NOT_EDITABLE, str(file))
        try:
            yield Path(os.path.realpath(file))
        except (YamlEditError, UnicodeDecodeError, OSError):
            raise CannotWrite(Obstacle.NOT_EDITABLE, str(file)) from None

    def _text(self, file: Path) -> str:
        return self.texts[file] if file in self.texts else file.read_bytes().decode()

    def _edit(self, file: Path, at: FieldPath, changes: Sequence[FieldChange]) -> None:
        located = [change._replace(path=(*at, *change.path)) for change in changes]
        self.texts[file] = edit_yaml(self._text(file), located)

    def _edit_object(self, manifest: Document, changes: Sequence[FieldChange]) -> Place:
        with self._editing(Path(manifest.file)) as file:
            self._edit(file, locate_object(file.read_bytes().decode(), manifest.line), changes)
        return Place(file)

    # ---- kustomize --------------------------------------------------------------------------------------------------

    def _needs_overlay(self, tree: KustomizationTree, document: Document) -> bool:
        """Return True if the manifest of *document* is in a base, which others may share, or may be overridden."""
        kustomization = kustomization_in(tree.folder)
        if kustomization is None or not self._is_editable(kustomization):
            return False
        manifest = document.written_at(())[0]
        is_own = manifest.kind == document.kind and Path(manifest.file).resolve().is_relative_to(tree.folder.resolve())
        return not is_own or any(content.get(name) for content in tree.contents.values() for name in _OVERRIDING_FIELDS)

    def _patch_in_overlay(self, tree: KustomizationTree, change: ObjectChange) -> Place:
        """Add a JSON patch to the kustomization. A count under ``replicas`` overrides patches, so it is set there."""
        kind, namespace, name = key_of(change.document)
        with self._editing(kustomization_in(tree.folder) or tree.folder) as file:
            content = field_at(read_values(self._text(file)), 0)
            name = name.removeprefix(text_at(content, "namePrefix")).removesuffix(text_at(content, "nameSuffix"))
            names = (name, key_of(change.document.written_at(())[0])[2])
            counts = [
                index for index, entry in enumerate(list_at(content, "replicas")) if text_at(entry, "name") in names
            ]
            edits, operations = list[FieldChange](), []
            for field in change.fields:
                if field.path == REPLICAS and counts:
                    edits.append(FieldChange(("replicas", counts[-1], "count"), field.value))
                else:
                    operations.append(_json_patch_operation(change.document.value, field))
            if operations:
                target = {"kind": kind, "name": name.replace(".", r"\.")}  # kustomize reads a regular expression
                if any(key[::2] == (kind, name) and key[1] != namespace for key in self._source_keys()):
                    target["namespace"] = namespace
                edits.append(_add_json_patch(content, target, dump_yaml(operations, like=self._text(file))))
            self._edit(file, (0,), edits)
        return Place(file)

    def _source_keys(self) -> Iterator[tuple[str, str, str]]:
        return (key_of(document) for document in self.case.loaded_objects if not document.is_live)

    def _add_to_overlay(self, tree: KustomizationTree, obj: Mapping[str, Any]) -> Place:
        name = re.sub(r"[^\w.-]", "-", f"{obj['metadata']['name']}-pdb.yaml")
        with self._editing(kustomization_in(tree.folder) or tree.folder) as file:
            if (added := file.parent / name).exists() or added in self.texts:
                raise CannotWrite(Obstacle.NOT_EDITABLE, str(added))
            self._edit(file, (0,), [_appended(field_at(read_values(self._text(file)), 0), "resources", name)])
            self.texts[added] = dump_yaml(obj, like=self._text(file))
        return Place(added)

    # ---- Helm -------------------------------------------------------------------------------------------------------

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
        own_files = [file for file in chart.values if self._is_editable(file) and self._value_file_users[file] == 1]
        manifest, path = _find_inline_values(release, chart) if release else (None, ())
        has_inline_values = manifest is not None and bool(field_at(manifest.value, *path))
        if manifest and (has_inline_values or not own_files or manifest.kind == "HelmRelease"):
            return Place(self._merge_values(Path(manifest.file), manifest.line, path, values), names)
        if own_files and own_files[-1] == chart.values[-1]:
            return Place(self._merge_values(own_files[-1], None, (), values), names)
        if release:
            return Place(self._merge_values(chart.folder / VALUES, None, (), values), names)
        bare = BareChart(chart.folder, chart.namespace, chart.release)
        self.chart_values[bare] = merge_values(self.chart_values.get(bare, {}), values)
        self.searches[bare] = self._search(chart)
        return Place(bare, names)

    def _merge_values(self, source: Path, line: int | None, path: FieldPath, values: Mapping[str, Any]) -> Path:
        """Merge *values* into *path* of the object at *line* of *source*, or into a values file without a *line*."""
        with self._editing(source) as file:
            at = (0,) if line is None else locate_object(file.read_bytes().decode(), line)
            current = field_at(read_values(self._text(file)), *at, *path)
            if isinstance(current, str):  # YAML within YAML
                embedded = edit_yaml(current, _merge_changes(field_at(read_values(current), 0), values, (0,)))
                self._edit(file, at, [FieldChange(path, embedded)])
            else:
                self._edit(file, at, _merge_changes(current, values, path))
        return file


def _manifest_of(document: Document) -> Document:
    """Return the object as its file has it. Raises CannotWrite if something generates it."""
    manifest = document.written_at(())[0]
    if manifest.kind != document.kind:
        raise CannotWrite(Obstacle.NOT_EDITABLE, document.file)
    return manifest


def _merge_changes(current: Any, values: Mapping[str, Any], path: FieldPath) -> list[FieldChange]:
    return [*find_changes(current, merge_values(mapping_at(current), values), path)]


def _appended(content: Any, name: str, item: Any) -> FieldChange:
    items = list_at(content, name)
    return FieldChange((name, len(items)), item) if items else FieldChange((name,), [item])


def _add_json_patch(kustomization: Any, target: Mapping[str, str], operations: str) -> FieldChange:
    """Add *operations* after all patches of *kustomization*, as part of the last one if that has the same *target*."""
    patches = list_at(kustomization, "patches")
    last = text_at(patches, -1, "patch")
    if field_at(patches, -1, "target") == target and last.startswith("- op:") and last.endswith("\n"):
        return FieldChange(("patches", len(patches) - 1, "patch"), last + operations)
    return _appended(kustomization, "patches", {"target": target, "patch": operations})


def _json_patch_operation(obj: Any, change: FieldChange) -> dict[str, Any]:
    """Return *change* of *obj* as an operation of RFC 6902."""
    steps = [str(step).replace("~", "~0").replace("/", "~1") for step in change.path]
    if change.removes:
        return {"op": "remove", "path": f"/{'/'.join(steps)}"}
    is_item = isinstance(change.path[-1], int)
    exists = field_at(obj, *change.path) is not None
    if is_item and not exists:
        steps[-1] = "-"
    return {"op": "replace" if exists else "add", "path": f"/{'/'.join(steps)}", "value": change.value}


def _find_inline_values(release: Document, chart: Rendering) -> tuple[Document | None, FieldPath]:
    """Return the manifest of *release* that has the last word on its values, and their path in it.

    That is an overlay's patch if one sets values. The manifest is None if the release is generated.
    """
    kind, _, name = key_of(release)
    documents = (index.document for index in sources_of(release))
    manifests = [document for document in documents if key_of(document)[::2] == (kind, name)]
    if not manifests:
        return None, ()
    if release_kind(release) is ReleaseKind.HELM_RELEASE:
        path: FieldPath = ("spec", "values")
    else:
        source = _find_application_source(release, chart)
        helm = mapping_at(release.value, *source, "helm")
        path = (*source, "helm", "values" if helm.get("values") and not helm.get("valuesObject") else "valuesObject")
    with_values = [manifest for manifest in manifests if field_at(manifest.value, *path)]
    return with_values[-1] if with_values else manifests[0], path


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
