"""Read the files that a Scenario and its bases reference: manifests, overlays, patches, Model and Placement."""

import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from gxsim.loader.files.documents import Document
from gxsim.loader.files.file_names import portable_names
from gxsim.loader.files.files import STDIN
from gxsim.loader.files.reader import read_one
from gxsim.loader.scenario.bases import ScenarioLayer
from gxsim.loader.scenario.inputs import SCHEDULER, Input, InputDocuments, note_on_replaced
from gxsim.loader.scenario.kinds import attribute_errors_to, bundled_folder
from gxsim.loader.scenario.model_changes import choose_layers, is_extension, list_layers, merge_models
from gxsim.loader.scenario.patches import notes_on_unused_patches, patch_gxsim_document, patch_objects, read_patches

# kind -> the Scenario field that references it
FIELDS = {"Model": "model", "Placement": "placement", SCHEDULER: "scheduler"}
BUNDLED = "gxsim/scenarios"  # the folder of a bundled base in stored results


@dataclass(slots=True)
class ScenarioFiles:
    """Reads the files of a Scenario's ``layers``, root first, into ``inputs``. Without a Scenario there are none."""

    inputs: InputDocuments
    layers: Sequence[ScenarioLayer] = ()
    _patches: list[list[Document]] = field(default_factory=list)

    def add_objects(self) -> list[Document]:
        """Add each layer's objects to the inputs and apply its patches. Return the overlay objects.

        A base's patches do not affect what later layers add. Raises ScenarioError.
        """
        inputs, overlays = self.inputs, list[Document]()
        self._patches = [read_patches(layer, inputs) for layer in self.layers]
        patch_files = {patch.file for patches in self._patches for patch in patches}
        references = (
            (layer.folder, getattr(layer.scenario, name)) for layer in self.layers for name in FIELDS.values()
        )
        own_files = [folder / name for folder, name in references if name]
        for layer, patches in zip(self.layers, self._patches, strict=True):
            with attribute_errors_to(layer.document, "manifests"):
                inputs.add_objects([_resolve(name, layer.folder) for name in layer.scenario.manifests], own_files)
            with attribute_errors_to(layer.document, "overlays"):
                paths = [_resolve(name, layer.folder) for name in layer.scenario.overlays]
                overlays += inputs.add_objects(paths, own_files)
            inputs.remove_files(patch_files)  # they may be inside a manifests folder
            changed = dict(zip(inputs.objects, patch_objects(inputs.objects, patches, inputs.notes), strict=True))
            for original, patched in changed.items():
                if patched is None and original.kind == "Node":
                    inputs.deleted_nodes.add(original.value["metadata"]["name"])
            inputs.objects = [*filter(None, changed.values())]
            overlays = [*filter(None, map(changed.get, overlays))]
        return overlays

    def choose(self, kind: str) -> Document | None:
        """Return the document of *kind*: the user's, or else the last that a layer references, or else one in a folder.

        Patches from the referencing layer onwards are applied, except to a document that the user named. A Model is
        merged into those that it extends.
        """
        named, file = self.inputs.explicitly_named(kind), self._referenced_file(kind)
        if any(map(is_extension, named)):
            return self._merge_named_models(named)
        if named and (chosen := self.inputs.choose(kind)):
            self.inputs.notes += notes_on_unused_patches(chosen, self._patches_of(kind))
            if file and os.path.realpath(file) != os.path.realpath(chosen.file):
                self.inputs.notes.append(note_on_replaced(kind, str(file), chosen, is_prominent=True))
            return chosen
        return self._read_default(kind)

    def _read_default(self, kind: str) -> Document | None:
        """Return the patched document of *kind* that a layer references, or else the one in a folder."""
        file = self._referenced_file(kind)
        if file is None:
            document = self.inputs.choose(kind)
        else:
            with attribute_errors_to(self.layers[self._last_referencing(kind)].document, FIELDS[kind]):
                document = read_one(file, self.inputs.digests)
        if document and is_extension(document):
            document = merge_models(list_layers(document, self.inputs.own[kind], self.inputs.digests))
        return patch_gxsim_document(document, kind, self._patches_of(kind))

    def _merge_named_models(self, named: Sequence[Document]) -> Document:
        """Merge the Models that the user *named* with their bases, and note those that none of them extends."""
        in_folders = [model for model in self.inputs.own["Model"] if model not in named]
        referenced = self._read_default("Model") if self._referenced_file("Model") else None
        candidates = [referenced] if referenced else []
        layers = choose_layers(named, [*self.inputs.needs, *in_folders, *candidates], self.inputs.digests)
        used_files = {os.path.realpath(layer.file) for layer in layers}
        for model in (*candidates, *self.inputs.own["Model"]):
            if os.path.realpath(model.file) not in used_files:
                note = note_on_replaced("Model", model.file, layers[-1], is_prominent=model not in in_folders)
                self.inputs.notes.append(note)
        return merge_models(layers)

    def _last_referencing(self, kind: str) -> int:
        """Return the index of the last layer that references a file of *kind*, or 0 if none does."""
        indices = [index for index, layer in enumerate(self.layers) if getattr(layer.scenario, FIELDS[kind])]
        return max(indices, default=0)

    def _referenced_file(self, kind: str) -> Path | None:
        if not self.layers:
            return None
        layer = self.layers[self._last_referencing(kind)]
        name = getattr(layer.scenario, FIELDS[kind])
        return layer.folder / name if name else None

    def _patches_of(self, kind: str) -> list[Document]:
        return [patch for patches in self._patches[self._last_referencing(kind) :] for patch in patches]

    def portable_names(self, files: Iterable[str], paths: Sequence[str]) -> dict[str, str]:
        """Map each of *files* to its name in stored results. *paths* are the user's arguments."""
        given = [path for path in paths if Path(path).exists()]
        if not self.layers:
            return portable_names([*files, *given], given)
        top, referenced = self.layers[-1], list[str]()
        folder = Path()  # the layer's folder, relative to the top scenario
        for layer in (layer for layer in reversed(self.layers) if not layer.is_bundled):
            referenced += [str(folder / name) for name in (*layer.paths, layer.scenario.base) if name]
            folder = (folder / layer.scenario.base).parent
        names = portable_names(files, given, top.folder, referenced)
        if self.layers[0].is_bundled and not os.path.samefile(top.folder, home := bundled_folder()):
            inside = (Path(file) for file in names if Path(file).is_relative_to(home))
            names |= {str(file): f"{BUNDLED}/{file.relative_to(home).as_posix()}" for file in inside}
        return names


def _resolve(name: str, folder: Path) -> Input:
    return name if name == STDIN else folder / name
