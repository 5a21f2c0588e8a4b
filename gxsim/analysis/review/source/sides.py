"""Load the old and new side of a change as Cases, from named inputs or from git."""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Protocol

from gxsim.analysis.core.case import Input
from gxsim.analysis.review.findings import FieldPath
from gxsim.analysis.review.source.chart_dependencies import resolve_dependencies
from gxsim.analysis.review.source.chart_releases import (
    ReleaseOptions,
    check_releases,
    infer_namespace,
    notes_on_namespaces,
    resolve_releases,
)
from gxsim.analysis.review.source.deterministic_charts import make_deterministic
from gxsim.analysis.review.source.drift import Drift, align_redactions, reconcile_with_snapshot
from gxsim.analysis.review.source.repository import BaseTree, checkout_base, share_ignored, with_inputs
from gxsim.analysis.review.source.source_lines import RenderedSources
from gxsim.analysis.review.source.unreadable_base import repair_base
from gxsim.analysis.review.source.unused_values import notes_on_unused_values
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.existing import with_existing_objects
from gxsim.loader.case import Case
from gxsim.loader.files.default_namespace import use_default_namespace
from gxsim.loader.files.documents import Document, read_documents
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.file_names import portable_names
from gxsim.loader.files.files import KUSTOMIZATIONS, FolderOverride, nearest_file, override_folders
from gxsim.loader.render.helm_capabilities import HelmCapabilities, detect_capabilities
from gxsim.loader.render.placeholders import (
    ABOUT_PLACEHOLDERS,
    missing_variables,
    placeholder_note,
    prominent_assumption,
)
from gxsim.loader.render.rendering import (
    Rendering,
    check_tools,
    files_to_render,
    folder_override,
    mask_random_values,
    render_all,
    to_render_folder,
)
from gxsim.loader.render.subcharts import CHART, read_entries
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS

Variables = Mapping[str, str] | None
NO_RELEASES = ReleaseOptions()


class SideLoader(Protocol):
    """A function that loads one side."""

    def __call__(
        self, side: Input, /, *, variables: Variables, former_nodes: Collection[str] = (), rolls_out: bool = True
    ) -> Case: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeInputs:
    """The input before and after a change. Manifests beside a snapshot are rolled out on the *old* side only.

    *file_names* maps files to the names shown in stored results; if the sides come from git, these are relative to the
    repository root. *notes* say how the sides were read.
    """

    old: Case
    new: Case
    file_names: Mapping[str, str]
    notes: tuple[Note, ...] = ()
    drift: Drift = field(default_factory=Drift)
    is_in_git: bool = False
    sources: RenderedSources = field(default_factory=RenderedSources)

    def locate(self, document: Document, path: FieldPath) -> tuple[str, int | None]:
        """Return the file and line of the field at *path* in a *document* of either side.

        The line is None if unknown.
        """
        file, _, text = document.at(path).rpartition(":")
        file, line = self.sources.locate(document, path) or (file, int(text))
        return self.file_names.get(file, file) if self.is_in_git or Path(file).is_absolute() else file, line


def load_sides(
    old: Input,
    new: Input,
    load: SideLoader,
    values: Sequence[Path] = (),
    variables: Variables = None,
    releases: ReleaseOptions = NO_RELEASES,
) -> ChangeInputs:
    """Load the two inputs that the user named, rendering charts with *values*. Raises ScenarioError if invalid."""
    old, new = (side if isinstance(side, Case) else [*map(to_render_folder, as_list(side))] for side in (old, new))
    old_paths, new_paths = ([] if isinstance(side, Case) else as_list(side) for side in (old, new))
    old_values, new_values = _split_values(values, [Path(path) for path in (*old_paths[-1:], *new_paths[-1:])])
    check_tools(new_paths, new_values)
    old_cluster = _capabilities([old_paths, new_paths], variables, releases)
    new_cluster = _capabilities([new_paths, old_paths], variables, releases)
    installed = render_all(old_paths, old_values, releases.given, old_cluster, lambda _: True)
    sources = RenderedSources(
        installed, render_all(new_paths, new_values, releases.given, new_cluster, partial(_is_among, installed))
    )
    _check_values(values, sources)
    chart_notes = (*notes_on_unused_values(sources), *_finalise_charts(sources, old_paths, releases, variables))
    before, after, notes = _load_both(old, new, sources, load, variables=variables, asked=releases.namespace)
    before, after = align_redactions(before, after), align_redactions(after, before)
    before, after, drift = (
        reconcile_with_snapshot(before, after) if old_paths[1:] and new_paths[1:] else (before, after, Drift())
    )
    names = portable_names([*before.file_names, *after.file_names, *_files(sources)], [*old_paths, *new_paths])
    return ChangeInputs(
        old=before, new=after, file_names=names, notes=(*chart_notes, *notes), drift=drift, sources=sources
    )


def load_rendered_case(
    paths: Sequence[str | Path],
    load: Callable[[Input], Case],
    values: Sequence[Path] = (),
    releases: ReleaseOptions = NO_RELEASES,
) -> Case:
    """Load *paths* as one Case, rendering kustomizations and charts deterministically. Raises ScenarioError."""
    paths = [*map(to_render_folder, paths)]
    check_tools(paths, values)
    renderings = render_all(paths, values, releases.given, _capabilities([paths], None, releases))
    sources = RenderedSources(old=renderings)
    _check_values(values, sources)
    notes = _finalise_charts(sources, paths, releases, None)
    if not renderings:
        return load(paths)
    make_deterministic(renderings)
    with override_folders(folder_override(renderings)):
        case = load(paths)
    notes += [note for rendering in renderings for note in rendering.notes]
    return replace(case, notes=(*case.notes, *dict.fromkeys(notes)))


def _split_values(values: Sequence[Path], folders: Sequence[Path]) -> tuple[list[Path], list[Path]]:
    """Return the values files for the old and new of two *folders*.

    A file that lies in either folder, or is named relative to it, is taken from each. Any other is used on both sides.
    """
    old, new, tops = list[Path](), list[Path](), [folder.resolve() for folder in folders]
    for file in values:
        inner = next((file.resolve().relative_to(top) for top in tops if top in file.resolve().parents), file)
        per_side = [folder / inner for folder in folders]
        if len(per_side) < 2 or not any(path.is_file() for path in per_side):
            per_side = [file, file]
        if not any(path.is_file() for path in per_side):
            raise ScenarioError(Argument("values", str(file)), "no such file" + nearest_file(file))
        for side, path in zip((old, new), per_side, strict=True):
            if path.is_file():
                side.append(path)
    return old, new


def _is_among(renderings: Sequence[Rendering], chart: Rendering) -> bool:
    return any(other.chart == chart.chart or other.release == chart.release for other in renderings)


def _capabilities(
    sides: Sequence[Sequence[str | Path]], variables: Variables, releases: ReleaseOptions
) -> HelmCapabilities:
    """Return the capabilities of the first of *sides* that shows a Kubernetes version, else of the first."""
    detected = []
    for paths in sides:
        detected.append(detect_capabilities(_read_beside_charts(paths, variables), releases.api_versions))
        if detected[-1].kube_version:
            return detected[-1]
    return detected[0]


def _read_beside_charts(paths: Sequence[str | Path], variables: Variables) -> list[Document]:
    """Read the documents in *paths* that need no rendering, such as a snapshot. Return [] if *paths* have no chart."""
    with suppress(ScenarioError):  # raised again when the side is loaded
        files_by_input = files_to_render(paths)
        files = [file for input_files in files_by_input.values() for file in input_files]
        if any(
            file.name == CHART or (file.name in KUSTOMIZATIONS and read_entries(file, "helmCharts")) for file in files
        ):
            unread = frozenset(path.resolve() for path in (*files_by_input, *files))
            with override_folders(FolderOverride(unread, {Path(path): () for path in paths})):
                return read_documents(paths, variables=variables, notes=[])
    return []


def _check_values(values: Sequence[Path], sources: RenderedSources) -> None:
    """Raise ScenarioError if *values* files are given but neither side has a Helm chart."""
    if values and not any(rendering.release for side in sources for rendering in side):
        raise ScenarioError(
            Argument("values", str(values[0])), "applies to Helm charts, but no folder has a Chart.yaml"
        )


def _load_both(
    old: Input,
    new: Input,
    sources: RenderedSources,
    load: SideLoader,
    *,
    variables: Variables,
    asked: str,
    naming_old: Callable[[], AbstractContextManager[None]] = nullcontext,
) -> tuple[Case, Case, tuple[Note, ...]]:
    """Load both sides, and return them with notes on how they were read.

    Unset variables that an object needs get placeholder values. Manifests without a namespace get the one that a
    snapshot shows, or else *asked*.
    """

    def old_case(given: Variables) -> Case:
        with naming_old(), override_folders(folder_override(sources.old)):
            return load(old, variables=given)

    def new_case(given: Variables, former_nodes: Collection[str] = ()) -> Case:
        with override_folders(folder_override(sources.new)):
            return load(new, variables=given, former_nodes=former_nodes, rolls_out=False)

    def both(given: Variables) -> tuple[Case, Case]:
        """Load the old and the new case with the variables *given*.

        If the new case fails to load, retry with the node names of the old one.
        """
        try:
            before = old_case(given)
        except ScenarioError:
            new_case(given)  # report a fault of both sides in the new files, where it can be fixed
            raise
        with with_existing_objects(before.objects, before.notes):
            try:
                return before, new_case(given)
            except ScenarioError:  # for example, a Placement or static pod names a removed node
                return before, new_case(given, [node.name for node in before.cluster.nodes])

    before, after = both(variables)
    missing, applied = dict[str, str](), None
    if not isinstance(old, Case) and not isinstance(new, Case):
        missing = missing_variables(before.objects, before.notes, after.objects)
        missing |= missing_variables(after.objects, after.notes, before.objects)
        applied = infer_namespace([*before.objects, *after.objects], asked)
    namespace, *notes = applied or ("",)
    if missing or namespace:
        with use_default_namespace(namespace):
            before, after = both({**missing, **(variables or {})})
    notes += [note for rendering in (*sources.new, *sources.old) for note in rendering.notes]
    notes += [placeholder_note(f"${{{name}}}", text, "--set-var") for name, text in missing.items()]
    notes += notes_on_namespaces(after.objects)
    return before, after, tuple(dict.fromkeys(notes))


def _files(sources: RenderedSources) -> list[str]:
    """List the source files of all charts and kustomizations of both sides."""
    renderings = (*sources.old, *sources.new)
    return [
        str(file)
        for rendering in renderings
        for file in (*rendering.files, *(rendered.source for rendered in rendering.objects))
    ]


def _finalise_charts(
    sources: RenderedSources, old: Sequence[str | Path], releases: ReleaseOptions, variables: Variables
) -> list[Note]:
    """Resolve the release of each chart, using any snapshot in *old*, and remove random differences between sides.

    Returns notes on the chosen releases.
    """
    check_releases(releases.given, sources)
    live = list[Document]()
    if any(rendering.chart for side in sources for rendering in side):
        with (
            suppress(ScenarioError),
            override_folders(folder_override(sources.old)),
        ):  # raised again when the side is loaded
            live = [
                document
                for document in read_documents(old, variables=variables, notes=[])
                if document.is_live and document.kind != "Node"
            ]
    notes = resolve_releases(sources, live, releases.namespace)
    mask_random_values(*sources)
    return notes


@contextmanager
def _named_by_commit(folder: Path, base: str) -> Iterator[None]:
    """Rewrite errors so that files in the temporary *folder* are named as git does, such as ``main:apps/web.yaml``."""
    try:
        yield
    except ScenarioError as error:
        inner = re.compile(re.escape(str(folder)) + "/?")
        named = (inner.sub(lambda _: f"{base}:", part) if isinstance(part, str) else part for part in error.args)
        raise ScenarioError(*named) from None


@contextmanager
def load_sides_from_git(
    base: str,
    paths: Sequence[str | Path],
    load: SideLoader,
    values: Sequence[Path] = (),
    variables: Variables = None,
    releases: ReleaseOptions = NO_RELEASES,
    *,
    scheduler: str | Path | None = None,
) -> Iterator[ChangeInputs]:
    """Load *paths* at the merge base of *base* and HEAD, and as they are now.

    The old files exist for the duration of the context. Raises ScenarioError for invalid input.
    """
    with checkout_base(base, [*dict.fromkeys(Path(to_render_folder(path)) for path in paths)]) as tree:
        values_tree = with_inputs(tree, values)
        if missing := next((file for file in values_tree.new if not file.is_file()), None):
            raise ScenarioError(Argument("values", str(missing)), "no such file" + nearest_file(missing))
        check_tools(tree.new, values_tree.new)
        to_render = files_to_render(tree.new)
        files = [file for input_files in to_render.values() for file in input_files]
        ignored = [file for entry in to_render.items() for file in share_ignored(tree, *entry)]
        file_notes = [*_notes_on_paths(tree, values_tree), *resolve_dependencies(tree, files, ignored)]
        file_notes += _notes_on_scheduler(tree, Path(scheduler)) if scheduler else ()
        naming_old = partial(_named_by_commit, tree.folder, base)
        new_cluster = _capabilities([tree.new, tree.old], variables, releases)
        new_renderings = partial(render_all, tree.new, values_tree.new, releases.given, new_cluster)

        def old_renderings() -> list[Rendering]:
            old_cluster = _capabilities([tree.old, tree.new], variables, releases)
            return render_all(tree.old, values_tree.old, releases.given, old_cluster, lambda _: True)

        def read_side(inputs: Sequence[Path], rendered: Callable[[], list[Rendering]], *, rolls_out: bool) -> None:
            with override_folders(folder_override(rendered())):
                load(inputs, variables=variables, rolls_out=rolls_out)

        def read_both() -> tuple[RenderedSources, list[Note], tuple[Case, Case, tuple[Note, ...]]]:
            """Render and load both sides. Return the renderings, chart notes and (old case, new case, notes)."""
            with naming_old():
                installed = old_renderings()
                sources = RenderedSources(installed, new_renderings(partial(_is_among, installed)))
                _check_values(values, sources)
                chart_notes = _finalise_charts(sources, tree.old, releases, variables)
            loaded = _load_both(
                tree.old, tree.new, sources, load, variables=variables, asked=releases.namespace, naming_old=naming_old
            )
            return sources, chart_notes, loaded

        try:
            sources, chart_notes, (before, after, load_notes) = read_both()
        except ScenarioError:
            read_side(tree.new, new_renderings, rolls_out=False)  # a fault on the new side is fatal
            read_old = partial(read_side, tree.old, old_renderings, rolls_out=True)
            if not (repairs := repair_base(tree, _old_and_new_files(tree, values_tree, files), read_old)):
                raise
            file_notes += repairs
            sources, chart_notes, (before, after, load_notes) = read_both()
        unused = [*notes_on_unused_values(sources, [(tree.folder, tree.top)])]
        before, after, drift = reconcile_with_snapshot(before, after)
        names = {
            file: tree.relative_name(file) or name for case in (before, after) for file, name in case.file_names.items()
        }
        names |= {file: tree.relative_name(file) or file for file in _files(sources)}
        reason = "not tracked by git, so used on both sides"
        notes = (
            Note(
                category=ASSUMED,
                subject=path.name,
                reason=reason,
                about=ABOUT_PLACEHOLDERS if path in tree.shared and _has_workloads(after, path, to_render) else "",
                first=not _is_snapshot(after, path),
            )
            for path in (*tree.shared, *values_tree.shared, *ignored)
        )
        all_notes = (*file_notes, *unused, *notes, *chart_notes, *load_notes)
        yield ChangeInputs(
            old=before, new=after, file_names=names, notes=all_notes, drift=drift, is_in_git=True, sources=sources
        )


def _notes_on_paths(tree: BaseTree, values: BaseTree) -> Iterator[Note]:
    """Note the inputs and *values* files that were moved, and the values files that are new."""
    for old, new in (tree.moved | values.moved).items():
        yield prominent_assumption(new.as_posix(), f"moved from {old.as_posix()}")
    for file in values.added:
        yield prominent_assumption(
            tree.relative_name(str(file)) or file.name, "new file, so the old side is rendered without it"
        )


def _notes_on_scheduler(tree: BaseTree, file: Path) -> Iterator[Note]:
    """Note that an edit of the scheduler configuration in *file* is unchecked, because both sides use the new one."""
    config_tree = with_inputs(tree, [file])
    if (
        file.is_file()
        and not config_tree.shared
        and [old.read_bytes() for old in config_tree.old] != [file.read_bytes()]
    ):
        yield prominent_assumption(
            tree.relative_name(str(file)) or file.name, "changes are not checked; both sides use the current file"
        )


def _old_and_new_files(tree: BaseTree, values: BaseTree, to_render: Sequence[Path]) -> dict[Path, Path]:
    """Map each input file in the old tree to its new version. Either one may not exist."""

    def files_in(paths: Sequence[Path]) -> list[Path]:
        return [
            file for path in paths for file in (path, *path.rglob("*")) if file.is_file() and ".git" not in file.parts
        ]

    both = tree._replace(moved=tree.moved | values.moved)
    old_files = [file for file in files_in([*tree.old, *values.old]) if file.is_relative_to(tree.folder)]
    pairs = {file: tree.top / file.relative_to(tree.folder) for file in old_files}
    new = files_in([path for path in (*tree.new, *values.new) if path not in (*tree.shared, *values.shared)])
    return pairs | {old: file for file in (*new, *to_render) if (old := both.old_path(file))}


def _has_workloads(case: Case, path: Path, rendered: Collection[Path]) -> bool:
    """Return True if *path* contains workload manifests or a *rendered* folder."""
    files = {
        document.file for document in case.objects if not document.is_live and document.kind in POD_REPLACING_KINDS
    }
    return any(file.is_relative_to(path) for file in (*map(Path, files), *rendered))


def _is_snapshot(case: Case, path: Path) -> bool:
    return any(document.is_live and document.file == str(path) for document in case.objects)
