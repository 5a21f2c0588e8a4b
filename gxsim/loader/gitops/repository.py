"""Read the user's input with all charts, kustomizations and GitOps releases rendered. Start with ``RenderedInput``."""

import os
import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.cache import cache_for, shared_load_cache
from gxsim.loader.files.default_namespace import (
    current_default_namespace,
    in_namespace,
    read_scopes,
    use_default_namespace,
    with_declared_scope,
)
from gxsim.loader.files.documents import Document
from gxsim.loader.files.files import SUFFIXES, FolderOverride, current_override, override_folders, read_file_head
from gxsim.loader.files.reader import read_documents
from gxsim.loader.files.skipped_files import note_skipped_file
from gxsim.loader.gitops.builder import Builder, RenderContext
from gxsim.loader.gitops.entry_points import EntryPoints, find_entry_points
from gxsim.loader.gitops.reach import has_manifest, reach_of
from gxsim.loader.gitops.reconcile import (
    Reconciler,
    at_own_line,
    created_namespaces,
    describe_gaps,
    describe_releases,
    select_cluster,
)
from gxsim.loader.gitops.rejections import add_rejections
from gxsim.loader.gitops.releases import Key, Release, key_of, release_kind
from gxsim.loader.gitops.substitution import substitute_known
from gxsim.loader.gitops.targets import find_repository
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.render.chart_releases import check_releases, parse_release, resolve_releases
from gxsim.loader.render.checkout import Checkout, find_checkout
from gxsim.loader.render.folders import (
    find_broken_kustomizations,
    find_helmfiles,
    find_roots,
    is_export,
    is_gitops_folder,
    several_clusters_error,
    unlisted_manifests,
    walk_folders,
)
from gxsim.loader.render.helm_capabilities import detect_capabilities
from gxsim.loader.render.kustomization import RenderedObject, kustomization_in
from gxsim.loader.render.options import current_render_options, is_excluded
from gxsim.loader.render.provenance import RenderedDocument, find_chart
from gxsim.loader.render.random_values import make_deterministic
from gxsim.loader.render.rendering import (
    RenderedFolders,
    Rendering,
    check_one_cluster,
    prepare_rendering,
)
from gxsim.loader.render.subcharts import CHART, template_inputs
from gxsim.loader.render.tools import digest_file, digest_files, digest_of, kustomize_command
from gxsim.loader.render.unread import UnreadPath, check_kustomization, find_encrypted_files, notes_on_unread
from gxsim.loader.render.unrendered import ANYWHERE, Unrendered, UnrenderedCause, identify_object, may_hide
from gxsim.model.base.notes import LOCAL_ACTIONS, NO_EFFECT, Note
from gxsim.model.base.origin import OwningRelease
from gxsim.model.spec.suite import SUITE
from gxsim.util.units import listed
lazy from gxsim.loader.gitops.secret_values import SecretNames

_WORKLOAD = re.compile(rb"^kind: *(Deployment|StatefulSet|DaemonSet|CronJob|Rollout|HelmRelease)\b", re.MULTILINE)
_OVERLAYS = "overlays"


@dataclass(slots=True)
class RenderedInput:
    """Renders one input in two steps: `read_folder` for each folder, then `finish` with all objects.

    Rendering waits for the second step, because a snapshot among the inputs gives the cluster's version and APIs.
    ``digests``, ``notes``, ``unrendered`` and ``releases`` are added to. ``has_charts`` says whether Helm was needed.
    """

    variables: Mapping[str, str]
    digests: dict[str, str]
    notes: list[Note]
    unrendered: list[Unrendered]
    releases: list[OwningRelease]
    has_charts: bool = False
    _context: RenderContext = field(default_factory=RenderContext)
    _folders: list[tuple[Path, Path]] = field(default_factory=list)  # each input, and a folder in it to render
    _entry_points: dict[Path, EntryPoints] = field(default_factory=dict)
    _given: dict[Path, int] = field(default_factory=dict)  # the number of objects before each input folder
    _unread: list[UnreadPath] = field(default_factory=list)

    def read_folder(self, given: Path, digests: dict[str, str], position: int = 0) -> list[Document]:
        """Return the documents in *given* that need no rendering. *digests* receives their files.

        The rendered ones will be inserted at *position*, so that later inputs override them.
        """
        self._given.setdefault(given, position)
        override = current_override() or FolderOverride(frozenset(), {})
        if is_gitops_folder(given):
            with use_default_namespace(""):
                entries = self._entry_points[given] = find_entry_points(given, self._context)
            broken = _find_broken_entry_points(given, entries)
            skipped = {entry.path for entry in broken}
            self._folders += [(given, folder) for folder in entries.folders if folder not in skipped]
            loose = {*entries.files, *filter(_describes_cluster, _visible_files(given))}
            for file in (file for file in loose if file.is_symlink() and file.suffix in SUFFIXES):
                entries.checkout.confine(file, str(file))
            hidden = [path for path in given.rglob("*") if path not in loose and not path.is_dir()]
        else:
            roots = {} if current_override() else _renderable_roots(given)
            self._folders += [(given, folder) for folder in roots]
            hidden = [path for folder, files in roots.items() for path in (folder, *files)]
            hidden += [*(current_render_options().values if roots else ()), *self._skip_escaping_links(given)]
            hidden += self._skip_helmfiles(given)
            if current_render_options().excluded.patterns:
                hidden += [path for path in given.rglob("*") if is_excluded(path) and not path.is_dir()]
            broken = find_broken_kustomizations(given)
            hidden += [path for entry in broken for path in entry.path.rglob("*") if not path.is_dir()]
        paths = override.paths.union(map(Path.resolve, hidden))
        encrypted = find_encrypted_files(_list_plain_files(given, FolderOverride(paths, {})))
        self._unread += [*broken, *encrypted]
        self.notes += notes_on_unread([*broken, *encrypted])
        if hidden or encrypted or given in self._entry_points:
            paths = paths.union(entry.path.resolve() for entry in encrypted)
            override = FolderOverride(paths, {given: (), **override.texts})
        with override_folders(override):
            documents = read_documents([given], digests, self.variables, self.notes)
        # A Suite also applies from within a chart or a kustomization, which does not list it.
        unread = (file for file in _visible_files(given) if str(file) not in digests) if override.paths else ()
        for file in filter(_is_suite, unread):
            documents += (suite for suite in read_documents([file], digests, self.variables) if suite.kind == SUITE)
        return documents

    def _skip_escaping_links(self, given: Path) -> list[Path]:
        """Return, and note as skipped, the links to files outside the repository that holds the folder *given*."""
        checkout = find_checkout(given)
        if checkout is None or not checkout.contains(given):
            return []
        links = [path for path in sorted(given.rglob("*")) if path.is_symlink() and path.is_file()]
        escaping = [link for link in links if not checkout.contains(link)]
        reason = "symbolic link out of the repository; pass it with -f to include it"
        self.notes += [note_skipped_file(str(link), reason) for link in escaping if link.suffix in SUFFIXES]
        return escaping

    def finish(self, objects: Sequence[Document], earlier: Sequence[Document] = ()) -> list[Document]:
        """Return *objects* and all that is rendered, with each release replaced by what it deploys.

        *earlier* objects may describe the cluster. Raises ScenarioError.
        """
        override, namespace = current_override(), current_default_namespace()
        context = self._context
        context.variables = self.variables
        with use_default_namespace(""), _own_cache():
            context.capabilities = detect_capabilities([*earlier, *objects])
            documents, rendered = [*objects], self._render_folders([*earlier, *objects])
            for given, position in reversed(self._given.items()):
                documents[position:position] = rendered.get(given, ())
            if isinstance(override, RenderedFolders):
                documents = self._trace_releases(documents, override.renderings)
            documents = self._follow_releases(self._without_skipped(documents, override), earlier)
        if self._unread and not any(map(_may_run_pods, documents)):  # the question is about what was not read
            raise self._unread[0].to_error()
        scopes = read_scopes([*earlier, *documents])
        for index, document in enumerate(documents if scopes else ()):
            chart = find_chart(document)
            documents[index] = with_declared_scope(document, chart.namespace if chart else "", scopes)
        if not namespace:
            return documents
        return [
            document if document.is_live else document.with_value(in_namespace(document.value, namespace, scopes))
            for document in documents
        ]

    def _render_folders(self, objects: Sequence[Document]) -> dict[Path, list[Document]]:
        """Render the charts and kustomizations that `read_folder` found, by input folder."""
        options, context = current_render_options(), self._context
        releases, renderings = [*map(parse_release, options.releases)], list[Rendering]()
        for given, folder in self._folders:
            if any(folder.resolve() == other.folder.resolve() for other in renderings):
                continue
            rendering = prepare_rendering(given, folder, options.values, releases, context.capabilities)
            if rendering.tree and rendering.tree.only_lists_files and given in self._entry_points:  # needs no tool
                rendering.gaps = rendering.tree.gaps
                rendering.objects = [
                    RenderedObject(value=document.value, source=file)
                    for file in rendering.tree.manifests
                    for document in context.files.read(file)
                    if document.kind
                ]
            elif rendering.is_deployable:
                rendering.objects = rendering.render()
            renderings.append(rendering)
        check_one_cluster(renderings)
        self.has_charts |= any(rendering.runs_helm for rendering in renderings)
        if current_override() is None:
            check_releases(releases, [renderings])
        live = [document for document in objects if document.is_live and document.kind != "Node"]
        self.notes += resolve_releases([renderings], live, "")
        make_deterministic(renderings)
        by_input = dict[Path, list[Document]]()
        for rendering in renderings:
            self._record(rendering)
            self.notes += rendering.notes
            by_input.setdefault(rendering.given, []).extend(
                document.with_value(substitute_known(document.value, self.variables))
                for document in context.files.trace(rendering, rendering.objects)
            )
        return by_input

    def _record(self, rendering: Rendering) -> None:
        self._add_digests(rendering.files)
        kind, _, name = _key_of(rendering)
        file = next((file for file in rendering.files if file.parent == rendering.folder), rendering.folder)
        if not rendering.gaps:
            return
        files, settings = _gap_inputs(rendering)
        digest = digest_of(settings, digest_files(files, rendering.folder))
        reach = reach_of(find_repository(rendering.given, ()), [*files, *rendering.values])
        self.unrendered += [
            Unrendered(
                kind=kind,
                name=name,
                file=str(file),
                cause=gap.cause,
                detail=gap.detail,
                remote=gap.remote,
                target_namespace=rendering.namespace,
                digest=digest,
                rendered=frozenset(identify_object(rendered.value) for rendered in rendering.objects),
                reach=reach,
            )
            for gap in dict.fromkeys(rendering.gaps)
        ]

    def _skip_helmfiles(self, given: Path) -> list[Path]:
        """Record the helmfiles in the folder *given* as unrendered, and return their templates and values files."""
        skipped = list[Path]()
        for helmfile in find_helmfiles(given):
            checkout = find_repository(given, ())
            folder = Path(os.path.relpath(helmfile.parent, checkout.root)).as_posix()
            entry = Unrendered(
                kind="file",
                name=Path(os.path.relpath(helmfile, given)).as_posix(),
                file=str(helmfile),
                cause=UnrenderedCause.HELMFILE,
                reach=reach_of(checkout, [helmfile], [ANYWHERE if folder == "." else folder]),
            )
            self.unrendered.append(entry)
            files = _visible_files(helmfile.parent)
            skipped += [helmfile, *(file for file in files if not self._is_plain_manifest(file))]
        return [path for path in skipped if not path.is_dir() and not _describes_cluster(path)]

    def _is_plain_manifest(self, file: Path) -> bool:
        try:
            return has_manifest(file) and (b"{{" not in read_file_head(file) or bool(self._context.files.read(file)))
        except ScenarioError:
            return False

    def _add_digests(self, files: Iterable[Path]) -> None:
        self.digests |= {str(file): digest_file(file) for file in files if str(file) not in self.digests}

    def _trace_releases(self, documents: Sequence[Document], renderings: Sequence[Rendering]) -> list[Document]:
        """Give their true source to the releases among *documents* that the caller's *renderings* made."""
        traced = dict[tuple[str, str, str], Document]()
        for rendering in renderings:
            objects = [rendered for rendered in rendering.objects if release_kind(Document(rendered.value, ""))]
            if objects or rendering.gaps:
                self._record(rendering)
            for rendered, document in zip(objects, self._context.files.trace(rendering, objects), strict=True):
                traced[rendering.display_name(rendered.source), *rendered.identity[::2]] = document
        return [
            original.with_value(document.value)
            if release_kind(document) and (original := traced.get((document.file, *key_of(document)[::2])))
            else document
            for document in documents
        ]

    def _without_skipped(self, documents: Sequence[Document], override: FolderOverride | None) -> list[Document]:
        """Drop the output of the caller's renderings that the other side of a diff could not render."""
        skip = current_render_options().skip
        renderings = override.renderings if isinstance(override, RenderedFolders) else ()
        hidden = {
            (rendering.display_name(rendered.source), identify_object(rendered.value))
            for rendering in (renderings if skip else ())
            for rendered in rendering.objects
            if may_hide(skip, _key_of(rendering), rendered.value)
        }
        files = {file for file, _ in hidden}
        return [
            document
            for document in documents
            if document.file not in files or (document.file, identify_object(document.value)) not in hidden
        ]

    def _follow_releases(self, documents: Sequence[Document], earlier: Sequence[Document]) -> list[Document]:
        declared = [at_own_line(document) for document in documents if release_kind(document)]
        if not declared:
            return [*documents]
        context, checkouts = self._context, dict[Path, Checkout]()
        context.objects |= {key_of(document): document for document in documents if document.kind != "Pod"}
        for folder in map(self._input_folder, declared):
            if folder not in checkouts:
                checkouts[folder] = find_repository(folder, declared)
        reconciler = Reconciler(context)
        reconciler.run([Release(document, checkouts[self._input_folder(document)]) for document in declared])
        builders = select_cluster([*reconciler.builders.values()])
        scopes = {**read_scopes(earlier), **read_scopes(context.objects.values())}
        for builder in builders:
            builder.documents = [with_declared_scope(item, builder.namespace, scopes) for item in builder.documents]
        add_rejections(builders, [*reconciler.builders.values()], context)
        self.releases += describe_releases(reconciler.builders.values())
        for builder in reconciler.builders.values():
            self._add_digests(builder.files)
            self.has_charts |= builder.has_charts
        for builder in builders:
            self.unrendered += describe_gaps(builder)
            self.notes += [note for note in dict.fromkeys(builder.notes) if note not in self.notes]
        self.unrendered[:] = [
            entry
            for entry in self.unrendered
            if entry.kind not in ("chart", "kustomization") or not reconciler.has_read(entry.file)
        ]
        has_pods = any(_may_deploy_pods(builder) for builder in reconciler.builders.values())
        self._note_undeployed_files(is_gap=not has_pods)
        return self._without_secret_names(_merge(documents, builders, reconciler), earlier, reconciler)

    def _without_secret_names(
        self, documents: list[Document], earlier: Sequence[Document], reconciler: Reconciler
    ) -> list[Document]:
        """Return *documents* with pseudonyms for the names that the releases took from Secrets. Gaps get them too."""
        values = {value for builder in reconciler.builders.values() for value in builder.secret_values}
        if not values:
            return documents
        holders = {item: None for item in documents if isinstance(item, RenderedDocument) or item.kind == "Secret"}
        names = SecretNames(values, [*holders], [*earlier, *(item for item in documents if item not in holders)])
        self.unrendered[:] = map(names.replace_in_gap, self.unrendered)
        return [names.replace_in_object(item) if item in holders else item for item in documents]

    def _input_folder(self, document: Document) -> Path:
        """Return the input folder that holds *document*, or else its own folder."""
        file = Path(document.file)
        return next((given for given in self._given if file.is_relative_to(given)), file.parent)

    def _note_undeployed_files(self, *, is_gap: bool) -> None:
        """Name the workloads and charts in GitOps folders that nothing deploys, since the user may expect them.

        Most are disabled on purpose. With *is_gap*, the releases deploy no pods, so these are deployed in another way.
        """
        read = {os.path.abspath(file) for file in self.digests}
        for given, entries in self._entry_points.items():
            names = [
                str((file.parent if file.name == CHART else file).relative_to(given))
                for file in _visible_files(given)
                if os.path.abspath(file) not in read and entries.checkout.contains(file) and _defines_workload(file)
            ]
            if names:
                reason = "no Flux or Argo CD object deploys it; pass it with -f to include it"
                note = Note(category=NO_EFFECT, subject=listed(names, 2), reason=reason, first=True)
                self.notes.append(note.as_gap(spares=LOCAL_ACTIONS) if is_gap else note)


def _find_broken_entry_points(given: Path, entries: EntryPoints) -> list[UnreadPath]:
    """Return the kustomizations below the GitOps folder *given* that are applied directly, and cannot be built."""
    folders = (folder for folder in entries.folders if folder != given and kustomization_in(folder))
    return list(filter(None, (check_kustomization(folder, entries.checkout) for folder in folders)))


def _list_plain_files(given: Path, replaced: FolderOverride) -> list[Path]:
    """List the manifests in *given* that are read as they are, and so are not *replaced*."""
    return [file for file in _visible_files(given) if not (replaced.has(file) or replaced.surrounds(file, given))]


def _may_run_pods(document: Document) -> bool:
    return document.kind in ("Pod", *WORKLOADS) or bool(release_kind(document))


def _may_deploy_pods(builder: Builder) -> bool:
    kinds = {document.kind for document in builder.documents}
    return bool(builder.gaps) or builder.is_skipped or not kinds.isdisjoint(("Pod", *WORKLOADS))


def _defines_workload(file: Path) -> bool:
    """Return True if *file* has a workload, or is the Chart.yaml of a chart whose templates have one."""
    files = (file.parent / "templates").rglob("*") if file.name == CHART else [file]
    return any(_WORKLOAD.search(read_file_head(path)) for path in files)


def _key_of(rendering: Rendering) -> Key:
    return ("kustomization", "", rendering.folder.resolve().name) if rendering.tree else ("chart", "", rendering.chart)


def _gap_inputs(rendering: Rendering) -> tuple[list[Path], object]:
    """Return the files and the other settings on which the missing part of *rendering* depends."""
    if rendering.tree and rendering.objects:
        return rendering.tree.gap_inputs()
    files = template_inputs(file for file in rendering.files if file not in rendering.values)
    return files, ([*map(digest_file, rendering.values)], rendering.release, rendering.namespace)


def _own_cache() -> AbstractContextManager[None]:
    """Return a context in which equal charts are downloaded and rendered once, unless one is already active."""
    return shared_load_cache() if cache_for("render") is None else nullcontext()


def _merge(documents: Sequence[Document], builders: Sequence[Builder], reconciler: Reconciler) -> list[Document]:
    """Replace the releases in *documents*, and the files that they read, by the output of *builders*.

    The output takes the place of the last release, so that later inputs still override it.
    """
    output = [*created_namespaces(builders, reconciler.context)]
    for builder in builders:
        output += [document for document in builder.documents if not release_kind(document)]
        output += [builder.release.document] if builder.gaps or builder.is_skipped else []
    end = max(number for number, document in enumerate(documents) if release_kind(document))
    before, after = (
        [document for document in part if not _is_replaced(document, reconciler)]
        for part in (documents[:end], documents[end:])
    )
    sources = {key_of(source) for builder in builders for source in builder.used}
    return [document for document in (*before, *output, *after) if document.is_live or key_of(document) not in sources]


def _is_replaced(document: Document, reconciler: Reconciler) -> bool:
    if document.is_live:
        return False
    source = re.sub(r" \(rendered( \d+)?\)$", "", document.file)  # see Rendering.display_name
    return bool(release_kind(document)) or reconciler.has_read(source)


def _visible_files(folder: Path) -> list[Path]:
    return [inner / name for inner, names in walk_folders(folder) for name in names if name.endswith(SUFFIXES)]


def _describes_cluster(file: Path) -> bool:
    """Return True for a snapshot, a list of nodes or one of gxsim's own documents, which no release deploys."""
    head = read_file_head(file) if file.is_file() else b""
    return is_export(head) or bool(re.search(rb'apiVersion"?: *"?gxsim/|kind"?: *"?Node(List)?\b"?\s*[,\n]', head))


def _is_suite(file: Path) -> bool:
    if file.is_symlink() or is_excluded(file) or not file.is_file():
        return False
    head = read_file_head(file)
    return b"gxsim/" in head and bool(re.search(rb"""(?m)^[^#\n]*\bkind"?: *["']?Suite\b""", head))


def _can_render(folder: Path) -> bool:
    if kustomization_in(folder):
        return bool(kustomize_command()) and unlisted_manifests(folder) is None
    return bool(shutil.which("helm"))


def _renderable_roots(given: Path) -> dict[Path, list[Path]]:
    """Return the charts and kustomizations in a plain folder that need rendering and whose tool is installed.

    A kustomization that only lists manifests beside it needs none. Alternative overlays of a plain base are skipped.
    """
    roots = {folder: files for folder, files in find_roots(given).items() if _can_render(folder)}
    parts = {folder: folder.relative_to(given).parts for folder in roots}
    overlays = {
        folder: names[names.index(_OVERLAYS) + 1 :][:1] for folder, names in parts.items() if _OVERLAYS in names
    }
    if len(set(overlays.values())) < 2:
        return roots
    bases = (file.parent for folder in overlays for file in roots[folder] if _OVERLAYS not in file.parts)
    if any(kustomization_in(base) and unlisted_manifests(base) is None for base in bases):
        raise several_clusters_error(given, [("-f", folder) for folder in overlays])
    return {folder: files for folder, files in roots.items() if folder not in overlays}
