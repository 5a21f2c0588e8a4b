"""Render the folders and charts of one release into documents that point to the files that the user edits."""

import os
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.default_namespace import in_namespace
from gxsim.loader.files.documents import Document
from gxsim.loader.files.files import SUFFIXES
from gxsim.loader.files.manifest_signs import may_hold_manifest
from gxsim.loader.files.reader import read_documents
from gxsim.loader.gitops.releases import Key, Object, Release, key_of
from gxsim.loader.objects.unread_values import VariableOrigin
from gxsim.loader.render.checkout import Checkout
from gxsim.loader.render.folders import YAML_SUFFIXES, read_small_file, walk_folders
from gxsim.loader.render.helm_capabilities import UNKNOWN_CLUSTER, HelmCapabilities
from gxsim.loader.render.kustomization import (
    HEADER,
    KustomizationTree,
    RenderedObject,
    kustomization_in,
    scan_kustomization,
)
from gxsim.loader.render.options import current_render_options, is_excluded
from gxsim.loader.render.path_patterns import is_unrelated
from gxsim.loader.render.provenance import FieldIndex, Producer, RenderedDocument, anchor, sources_of
from gxsim.loader.render.random_values import mask_random_values
from gxsim.loader.render.rendering import Rendering
from gxsim.loader.render.subcharts import CHART, chart_files, read_mapping, template_inputs
from gxsim.loader.render.tools import digest_files, kustomize_command
from gxsim.loader.render.unrendered import CannotRender, UnrenderedCause, UnrenderedPart
from gxsim.model.base.notes import Note
from gxsim.model.base.origin import Rejection

_FLUX_GROUPS = b".toolkit.fluxcd.io/"
SKIP_SCHEMA = "--skip-schema-validation"  # an option of helm template


@dataclass(slots=True)
class SourceFiles:
    """Parses each source file once for all releases. ``gap_notes`` are on what that drops, such as duplicate keys."""

    gap_notes: dict[Path, list[Note]] = field(default_factory=dict)
    _documents: dict[Path, list[Document]] = field(default_factory=dict)
    _indices: dict[Path, list[FieldIndex]] = field(default_factory=dict)
    _texts: dict[Path, dict[Path, bytes]] = field(default_factory=dict)

    def read(self, file: Path) -> list[Document]:
        """Return the documents in *file*. Raises ScenarioError."""
        if file not in self._documents:
            is_empty = file.is_file() and not file.read_bytes().strip()
            notes = list[Note]()
            self._documents[file] = [] if is_empty else read_documents([file], notes=notes, whole=True)
            self.gap_notes[file] = [note for note in notes if note.gap and not note.is_file_gap]
        return self._documents[file]

    def index(self, files: Iterable[Path]) -> list[FieldIndex]:
        """Index the YAML and JSON among *files*, skipping those that do not parse."""
        indices = list[FieldIndex]()
        for file in files:
            if file not in self._indices and file.suffix in (*SUFFIXES, ""):
                with suppress(ScenarioError):
                    self._indices[file] = [*map(FieldIndex, self.read(file))]
            indices += self._indices.get(file, ())
        return indices

    def search_flux_files(self, checkout: Checkout, *words: bytes) -> list[Document]:
        """Return the objects in those files of *checkout* that mention Flux and contain all *words*."""
        if checkout.root not in self._texts:
            files = (folder / name for folder, names in walk_folders(checkout.root) for name in names)
            manifests = (file for file in files if file.suffix in YAML_SUFFIXES and checkout.contains(file))
            texts = ((file, read_small_file(file)) for file in manifests)
            self._texts[checkout.root] = {file: text for file, text in texts if _FLUX_GROUPS in text}
        matches = (file for file, text in self._texts[checkout.root].items() if all(word in text for word in words))
        return [index.document for index in self.index(matches)]

    def trace(
        self,
        rendering: Rendering,
        objects: Iterable[RenderedObject],
        release: Document | None = None,
        more_sources: Sequence[FieldIndex] = (),
    ) -> list[Document]:
        """Return a document for each of the *objects* of *rendering*, which *release* asked for, if any."""
        inherited = (*more_sources, *sources_of(release)) if release else ()
        names = {key_of(release)[2], *getattr(release, "names", ())} if release else set()
        if tree := rendering.tree:
            patches = (file for file in tree.files if file not in tree.manifests and "templates" not in file.parts)
            sources = (*self.index(reversed([*patches])), *inherited)
        else:
            sources = (*self.index(rendering.all_value_files), *inherited)
        in_release = anchor(release) if release and not tree else None
        producer = Producer(rendering, release)
        return [
            RenderedDocument(
                rendered.value, in_release or self._original(rendered, rendering), sources, names, producer
            )
            for rendered in objects
        ]

    def _original(self, rendered: RenderedObject, rendering: Rendering) -> Document:
        """Return the manifest from which kustomize made *rendered*, or else the start of its source file."""
        kind, namespace, name = rendered.identity
        is_manifest = rendering.tree and rendered.source in rendering.tree.manifests
        candidates = [index.document for index in self.index([rendered.source] if is_manifest else ())]

        def likeness(document: Document) -> tuple[int, bool]:
            _, original_namespace, original_name = key_of(document)
            return len(original_name) if original_name in name else 0, original_namespace == namespace

        same_kind = (document for document in candidates if document.kind == kind)
        return max(same_kind, key=likeness, default=Document({}, str(rendered.source)))


@dataclass(slots=True)
class RenderContext:
    """Shared input: the cluster's ``capabilities``, the user's ``variables``, and the ``objects`` so far.

    ``guessed_variables`` has the variables that an object defines with a guessed value, and where that may be.
    ``placeholders`` has the made-up values that were substituted into an object.
    """

    capabilities: HelmCapabilities = UNKNOWN_CLUSTER
    variables: Mapping[str, str] = field(default_factory=dict)
    objects: dict[Key, Document] = field(default_factory=dict)
    files: SourceFiles = field(default_factory=SourceFiles)
    guessed_variables: dict[Key, dict[str, VariableOrigin]] = field(default_factory=dict)
    placeholders: dict[Key, list[str]] = field(default_factory=dict)

    def find(self, key: Key) -> Document | None:
        """Return the object *key*, or else one with that kind and name that leaves its namespace to the tool."""
        kind, namespace, name = key
        if document := self.objects.get(key) or self.objects.get((kind, "", name)):
            return document
        return None if namespace else next((self.objects[k] for k in self.objects if k[::2] == (kind, name)), None)


@dataclass(slots=True)
class Builder:
    """Collects the output of one ``release``.

    ``files`` are the source files in the user's repository, and ``inputs`` all that determines its ``gaps``, among
    it the ``input_files``. The files of the ``scanned`` folders are all known. ``source_paths`` replace the paths in
    the release if those are not paths of the repository.
    ``namespace`` and ``cluster`` say where it goes. ``used`` are the objects that only serve to locate its sources.
    ``installation`` and ``rejections`` are those of its `OwningRelease`. ``unbuilt`` are the kustomizations that only
    list manifests, and so were read without kustomize.
    """

    release: Release
    context: RenderContext
    cluster: str
    namespace: str = ""
    creates_namespace: bool = False
    has_charts: bool = False
    documents: list[Document] = field(default_factory=list)
    files: dict[Path, None] = field(default_factory=dict)
    inputs: list[Any] = field(default_factory=list)
    input_files: list[Path] = field(default_factory=list)
    scanned: list[Path] = field(default_factory=list)
    source_paths: list[str] | None = None
    used: list[Document] = field(default_factory=list)
    gaps: list[UnrenderedPart] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list)
    installation: tuple[str, ...] = ()
    rejections: list[Rejection] = field(default_factory=list)
    unbuilt: list[KustomizationTree] = field(default_factory=list)
    undefined_variables: dict[str, Document] = field(default_factory=dict)  # each with an object that uses it
    secret_values: set[str] = field(default_factory=set)  # what the output may have taken from Secrets

    @property
    def is_skipped(self) -> bool:
        """True if output is left out, because the other side of a diff could not render all of this release."""
        return any(entry.key == self.release.key for entry in current_render_options().skip)

    def add_files(self, files: Iterable[Path], source: Checkout, relevant: Iterable[Path] | None = None) -> None:
        """Record that the output depends on *files* of *source*. Only the *relevant* ones can affect a gap."""
        files = [*files]
        relevant = [file for file in (files if relevant is None else relevant) if not is_unrelated(file)]
        self.inputs.append(digest_files(relevant, source.root))
        if source is self.release.checkout:
            self.files |= dict.fromkeys(files)
            self.input_files += relevant

    def read_manifests(
        self, files: Iterable[Path], source: Checkout, producer: Producer | None = None
    ) -> list[Document]:
        """Return the objects in *files* as they are. Raises ScenarioError."""
        files = [source.confine(file, str(file)) for file in files]
        self.add_files(files, source)
        release, documents = self.release.document, list[Document]()
        inherited = sources_of(release)
        for document in (document for file in files for document in self.context.files.read(file)):
            if document.kind:
                base = document if source is self.release.checkout else anchor(release)
                documents.append(RenderedDocument(document.value, base, inherited, producer=producer))
            elif may_hold_manifest(document.file, document.value):
                detail = f"{Path(document.file).name} has a document without apiVersion and kind"
                self.gaps.append(UnrenderedPart(UnrenderedCause.RENDER_FAILED, detail))
        for file in files:
            self.notes += self.context.files.gap_notes[file]
        return documents

    def build_kustomization(self, folder: Path, source: Checkout, content: Object) -> list[Document]:
        """Build the kustomization *content* as if it were in *folder*. Raises ScenarioError."""
        tree = scan_kustomization(folder, source, content, uses_cache=True)
        self.scanned.append(folder)
        earlier_inputs, earlier_files = [*self.inputs], [*self.input_files]
        self.add_files(tree.files, source)
        if tree.only_lists_files or not kustomize_command():
            documents = self._read_unbuilt(tree, source)
        else:
            documents = self._render(Rendering(given=folder, folder=folder, files=[*tree.files], tree=tree), source)
        if documents and all(gap.cause is not UnrenderedCause.MISSING_TOOL for gap in self.gaps):
            files, settings = tree.gap_inputs()  # an edit of the rendered part is seen anyway
            self.inputs, self.input_files = [*earlier_inputs, settings], earlier_files
            self.add_files(files, source)
        return documents

    def _read_unbuilt(self, tree: KustomizationTree, source: Checkout) -> list[Document]:
        """Return the manifests of *tree* without kustomize. Any change other than the namespace is a gap."""
        root, *others = tree.contents.values()
        self.gaps += tree.gaps
        if tree.remote or any(
            content.keys() - HEADER - {"resources"} for content in (_without(root, "namespace"), *others)
        ):
            self.gaps.append(UnrenderedPart(UnrenderedCause.MISSING_TOOL, "kustomize"))
        rendering = Rendering(given=tree.folder, folder=tree.folder, files=[*tree.files], tree=tree)
        documents = self.read_manifests(tree.manifests, source, Producer(rendering, self.release.document))
        rendering.objects = [RenderedObject(value=document.value, source=Path(document.file)) for document in documents]
        if tree.only_lists_files and source is self.release.checkout:
            self.unbuilt.append(tree)
        if namespace := str(root.get("namespace") or ""):
            return [document.with_value(_moved(document.value, namespace)) for document in documents]
        return documents

    def kustomization_content(self, folder: Path, source: Checkout) -> dict[str, Any] | None:
        """Return the content of the kustomization in *folder*, or None if it has none."""
        file = kustomization_in(folder)
        return dict(read_mapping(source.confine(file, str(file)))) if file else None

    def render_chart(
        self,
        folder: Path,
        source: Checkout,
        name: str,
        *,
        values: Sequence[Path] = (),
        uses_default_values: bool = True,
        inline_values: Sequence[Object] = (),
        settings: Sequence[str] = (),
        value_objects: Sequence[Document] = (),
    ) -> list[Document]:
        """Render the chart in *folder* as the release *name*. *value_objects* are the ConfigMaps that hold values."""
        if is_excluded(folder):
            return []
        if not (folder / CHART).is_file():
            raise CannotRender(UnrenderedCause.MISSING_SOURCE, f"{os.path.relpath(folder, source.root)} is not a chart")
        files = chart_files(folder, source)
        self.scanned.append(folder)
        self.add_files(files, source, template_inputs(files))
        if any("," in str(file) for file in values):
            raise CannotRender(UnrenderedCause.UNSUPPORTED, "a comma in the name of a values file")
        if not shutil.which("helm"):
            raise CannotRender(UnrenderedCause.MISSING_TOOL, "helm")
        rendering = Rendering(
            given=folder,
            folder=folder,
            files=files,
            chart=str(read_mapping(folder / CHART).get("name") or folder.name),
            release=name,
            namespace=self.namespace,
            values=values,
            uses_default_values=uses_default_values,
            inline_values=inline_values,
            settings=settings,
        )
        return self._render(rendering, source, [index for document in value_objects for index in sources_of(document)])

    def _render(self, rendering: Rendering, source: Checkout, more: Sequence[FieldIndex] = ()) -> list[Document]:
        self.has_charts |= rendering.runs_helm
        rendering.capabilities = self.context.capabilities
        rendering.kube_version = rendering.capabilities.kube_version
        try:
            rendering.objects = rendering.render()
        finally:
            self.gaps += rendering.gaps
        self._mask_random_values(rendering)
        # With dozens of releases, only placeholders are worth a place beside the verdict.
        self.notes += [replace(note, first=False) if "APIs" in note.subject else note for note in rendering.notes]
        release, traced = self.release.document, list[Document]()
        for document in self.context.files.trace(rendering, rendering.objects, release, more):
            assert isinstance(document, RenderedDocument)
            if source is not self.release.checkout:  # the user cannot edit those files
                own = [index for index in document.sources if not source.contains(Path(index.document.file))]
                document = RenderedDocument(document.value, anchor(release), own, document.names, document.producer)
            traced.append(document)
        return traced

    def _mask_random_values(self, rendering: Rendering) -> None:
        """Give the random parts of *rendering* the values that they had on the old side of a diff, if there is one."""
        earlier = cache_for("releases")
        if earlier is not None and rendering.runs_helm:
            old = earlier.setdefault((self.release.key, len(self.inputs)), rendering)
            with suppress(ScenarioError, OSError):  # the old files may be gone
                mask_random_values([old], [rendering])


def _without(mapping: Object, key: str) -> dict[str, Any]:
    return {name: value for name, value in mapping.items() if name != key}


def _moved(value: Any, namespace: str) -> Any:
    """Return the object *value* in *namespace*, unless it is cluster-scoped."""
    if not isinstance(value.get("metadata"), dict):
        return value
    return in_namespace(value | {"metadata": _without(value["metadata"], "namespace")}, namespace)
