"""Load the old and new side of a change as Cases, from named inputs or from git.

A named file that git does not track, such as a snapshot, belongs to both sides. So do the git-ignored files of a chart
or kustomization. Any other untracked file is new. If the old side does not parse or render, both sides use the files
that repair it.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.inputs.case import Input, Scheduler
from gxsim.analysis.inputs.edit import WITH_SOURCE
from gxsim.commands.changes.review.file_line import NOWHERE, FileLine
from gxsim.commands.changes.review.findings import FieldPath
from gxsim.commands.changes.review.source.both_sides import (
    SideLoader,
    Variables,
    load_both_sides,
    name_by_commit,
    name_skipped_by_commit,
)
from gxsim.commands.changes.review.source.changed_files import (
    ChangedFile,
    SideFiles,
    account_for,
    build_change_test,
    compare_sides,
    find_unused_values,
    is_touched,
    notes_on_unused_values,
    without_accounted_templates,
)
from gxsim.commands.changes.review.source.drift import SnapshotDrift, align_redactions, reconcile_with_snapshot
from gxsim.commands.changes.review.source.render_command import CommandOutput, RenderCommand, render_sides
from gxsim.commands.changes.review.source.repository import (
    BaseTree,
    checkout_base,
    list_changed_files,
    repair_base,
    resolve_dependencies,
    share_ignored,
    with_inputs,
)
from gxsim.commands.changes.review.source.source_lines import RenderedSources
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.storage_classes import assume_platform_classes
from gxsim.loader.case import Case
from gxsim.loader.files.cache import shared_load_cache
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.file_names import portable_names
from gxsim.loader.files.files import KUSTOMIZATIONS, FolderOverride, nearest_file, override_folders
from gxsim.loader.files.reader import read_documents
from gxsim.loader.nodes import cloned_nodes, node_shape
from gxsim.loader.render.chart_releases import (
    ReleaseOptions,
    check_releases,
    parse_release,
    resolve_releases,
)
from gxsim.loader.render.checkout import as_checkout_of
from gxsim.loader.render.helm_capabilities import HelmCapabilities, detect_capabilities, parse_api_versions
from gxsim.loader.render.options import is_excluded, use_render_options
from gxsim.loader.render.path_patterns import parse_exclusions
from gxsim.loader.render.placeholders import (
    ABOUT_PLACEHOLDERS,
    prominent_assumption,
)
from gxsim.loader.render.random_values import make_deterministic, mask_random_values
from gxsim.loader.render.rendering import (
    Rendering,
    check_tools,
    files_to_render,
    folder_override,
    render_all,
    to_render_folder,
)
from gxsim.loader.render.subcharts import CHART, read_entries
from gxsim.loader.render.unread import require_reading
from gxsim.loader.render.unrendered import Unrendered
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.util.memory_files import mounted

BothUnrendered = tuple[tuple[Unrendered, ...], tuple[Unrendered, ...]]
NO_RELEASES = ReleaseOptions()
OPTION_SOURCES = (WITH_SOURCE, node_shape.SOURCE, cloned_nodes.CLONE_SOURCE)  # these name no file


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeInputs:
    """The input before and after a change. Manifests beside a snapshot are rolled out on the *old* side only.

    *file_names* maps files to the names shown in stored results; if the sides come from git, these are relative to the
    repository root. *notes* say how the sides were read. *repaired* are the releases that render on the new side only.
    """

    old: Case
    new: Case
    file_names: Mapping[str, str]
    notes: tuple[Note, ...] = ()
    drift: SnapshotDrift = field(default_factory=SnapshotDrift)
    is_in_git: bool = False
    sources: RenderedSources = field(default_factory=RenderedSources)
    repaired: tuple[Unrendered, ...] = ()

    def locate(self, document: Document, path: FieldPath) -> FileLine:
        """Return the file and line of the field at *path* in a *document* of either side.

        The line is None if unknown. A field that an option has set is located at its object, and an object that an
        option has created has no file.
        """
        if document.file in OPTION_SOURCES:
            return NOWHERE
        if document.written_at(path)[0].file in OPTION_SOURCES:
            path = ()
        file, _, text = document.at(path).rpartition(":")
        file, line = self.sources.locate(document, path) or (file, int(text))
        return FileLine(self.displayed_name(file), line)

    def find_deploy_unit(self, document: Document) -> object:
        """Return a value that is equal for the new manifests of one release, chart or kustomization.

        It is None for a plain manifest, of which it is unknown what is applied together with it.
        """
        if release := document.release or document.helm_release:
            return release.cluster, release.ref
        if rendering := self.sources.find_rendering(document):
            return id(rendering)
        return document.rendered_by or None

    def displayed_name(self, file: str) -> str:
        """Return the name under which findings show *file*."""
        return self.file_names.get(file, file) if self.is_in_git or Path(file).is_absolute() else file


class RenderedSides(NamedTuple):
    """The rendered charts and kustomizations of both sides, and *notes* on how they were found and rendered.

    *unused_values* are the edited values files that no chart is rendered with.
    """

    sources: RenderedSources
    notes: tuple[Note, ...]
    unused_values: Sequence[Path] = ()


@contextmanager
def open_sides(
    old: Input,
    new: Input | None = None,
    *,
    base: str = "",
    values: str | Path | Sequence[str | Path] = (),
    release: str | Sequence[str] = (),
    release_namespace: str = "",
    api_versions: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Variables = None,
    exclude: str | Sequence[str] = (),
    render: RenderCommand | None = None,
) -> Iterator[Sides]:
    """Find the sides of a change from the arguments of ``diff``. They can be loaded within this context.

    Equal files, objects and releases are read and rendered only once. Raises ScenarioError.
    """
    files, apis = [*map(Path, as_list(values))], parse_api_versions(as_list(api_versions))
    globs = [*map(str, as_list(exclude))]
    releases = ReleaseOptions([parse_release(str(text)) for text in as_list(release)], release_namespace, apis)
    with shared_load_cache(), assume_platform_classes():
        if not base:
            if new is None:
                raise ScenarioError("diff", "expected OLD and NEW, or ", Argument("base", "origin/main"))
            folders = [Path(path) for side in (old, new) for path in _paths_of(side)[-1:]]
            roots = [Path(), *map(Path, (*_paths_of(old), *_paths_of(new)))]
            with (
                use_render_options(excluded=parse_exclusions(globs, roots)),
                require_reading(build_change_test(folders)),
            ):
                if render is None:
                    yield NamedSides(old, new, files, variables, releases)
                    return
                if len(folders) < 2:
                    raise ScenarioError(Argument("render_command"), "needs folders as OLD and NEW")
                output = render_sides(render, *folders)
                old, new = [*_paths_of(old)[:-1], output.old.name], [*_paths_of(new)[:-1], output.new.name]
                with mounted(output.old, output.new):
                    yield NamedSides(old, new, files, variables, releases, output=output)
            return
        if new is not None or isinstance(old, Case):
            problem = "reads the old side from git; pass the files once, without NEW"
            raise ScenarioError(Argument("base", base), problem)
        paths = [*dict.fromkeys(Path(to_render_folder(path)) for path in as_list(old))]
        with checkout_base(base, paths) as tree, as_checkout_of(tree.folder, tree.top):
            changed = [ChangedFile(name, tree.folder / name, tree.top / name) for name in list_changed_files(tree)]
            folders = [tree.folder / Path.cwd().resolve().relative_to(tree.top), Path.cwd()]
            roots = [*folders, *(folder / path for folder in folders for path in paths)]
            command_output = render_sides(render, *folders) if render else None
            with (
                use_render_options(excluded=parse_exclusions(globs, roots)),
                name_skipped_by_commit(tree.folder, base),
                require_reading(partial(is_touched, changed=changed)),
                mounted(*(command_output[:2] if command_output else ())),
            ):
                yield GitSides(
                    base, tree, files, variables, releases, scheduler=scheduler, changed=changed, output=command_output
                )


def _paths_of(side: Input) -> list[str | Path]:
    return [] if isinstance(side, Case) else [*as_list(side)]


def _with_changed_files(sides: Sides, old: Case, new: Case, output: CommandOutput | None) -> tuple[Case, Case]:
    """Return both cases with the changed files that their unrendered releases could read."""

    def list_files(paths: Sequence[Path], case: Case) -> SideFiles:
        read = [file for file, name in case.file_names.items() if name in case.digests]
        return SideFiles(paths, [*read, *_files(sides.rendered.sources)], case.unrendered)

    old_gaps, new_gaps = sides.account(list_files(sides.paths[0], old), list_files(sides.paths[1], new))
    old_notes, new_notes = (
        without_accounted_templates(case.notes, has_render_command=output is not None) for case in (old, new)
    )
    return replace(old, unrendered=old_gaps, notes=old_notes), replace(new, unrendered=new_gaps, notes=new_notes)


class NamedSides:
    """The *old* and *new* input as the user named them. Charts are rendered with *values*."""

    untracked: Sequence[Path] = ()  # the inputs that git does not track, and that are therefore used on both sides

    def __init__(
        self,
        old: Input,
        new: Input,
        values: Sequence[Path] = (),
        variables: Variables = None,
        releases: ReleaseOptions = NO_RELEASES,
        *,
        output: CommandOutput | None = None,
    ):
        self._output = output
        self._old, self._new = (
            side if isinstance(side, Case) else [*map(to_render_folder, as_list(side))] for side in (old, new)
        )
        self._old_paths, self._new_paths = ([] if isinstance(side, Case) else side for side in (self._old, self._new))
        self._values, self.variables, self._releases = values, variables, releases

    @property
    def paths(self) -> tuple[list[Path], list[Path]]:
        """The old and the new inputs. A side that is already loaded has none."""
        return [*map(Path, self._old_paths)], [*map(Path, self._new_paths)]

    @cached_property
    def rendered(self) -> RenderedSides:
        """The charts and kustomizations among the inputs, rendered once. Raises ScenarioError."""
        old, new, variables, releases = self._old_paths, self._new_paths, self.variables, self._releases
        old_values, new_values = _split_values(self._values, [Path(path) for path in (*old[-1:], *new[-1:])])
        check_tools(new, new_values)
        old_cluster, new_cluster = (_capabilities(order, variables, releases) for order in ([old, new], [new, old]))
        installed = render_all(old, old_values, releases.given, old_cluster, lambda _: True)
        upgraded = render_all(new, new_values, releases.given, new_cluster, partial(_is_among, installed))
        sources = RenderedSources(installed, upgraded)
        _check_values(self._values, sources)
        unused = [*find_unused_values(sources)]
        return RenderedSides(sources, tuple(_finalise_charts(sources, old, releases, variables)), unused)

    def account(self, old: SideFiles, new: SideFiles) -> BothUnrendered:
        """Return what is unrendered on each side, with the changed files that it could read."""
        unused = () if self._values else self.rendered.unused_values
        return account_for(compare_sides(old, new), old, new, unused_values=unused, output=self._output)

    def find_old_versions(self, files: Sequence[Path]) -> list[Path]:
        """Return what the *files* of an option were before the change, without those that it adds."""
        if not (self._old_paths and self._new_paths):
            return list(files)
        old, new = (paths[-1].resolve() for paths in self.paths)
        inner = {file: old / file.resolve().relative_to(new) for file in files if new in file.resolve().parents}
        return [inner.get(file, file) for file in files if file not in inner or inner[file].exists()]

    def load(self, load: SideLoader) -> ChangeInputs:
        """Load both sides. Raises ScenarioError."""
        sources, chart_notes, unused = self.rendered
        before, after, notes, repaired = load_both_sides(
            self._old, self._new, sources, load, variables=self.variables, asked=self._releases.namespace
        )
        before, after = _with_changed_files(self, before, after, self._output)
        notes = (*notes_on_unused_values(unused, after.unrendered), *notes)
        before, after = align_redactions(before, after), align_redactions(after, before)
        drift = SnapshotDrift()
        if self._old_paths[1:] and self._new_paths[1:]:
            before, after, drift = reconcile_with_snapshot(before, after)
        files = [*before.file_names, *after.file_names, *_files(sources)]
        names = portable_names(files, [*self._old_paths, *self._new_paths])
        return ChangeInputs(
            old=before,
            new=after,
            file_names=names,
            notes=(*chart_notes, *notes),
            drift=drift,
            sources=sources,
            repaired=repaired,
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
                return read_documents(paths, variables=variables, notes=[], is_excluded=is_excluded)
    return []


def _check_values(values: Sequence[Path], sources: RenderedSources) -> None:
    """Raise ScenarioError if *values* files are given but neither side has a Helm chart."""
    if values and not any(rendering.release for side in sources for rendering in side):
        raise ScenarioError(
            Argument("values", str(values[0])), "applies to Helm charts, but no folder has a Chart.yaml"
        )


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
        # An error is raised again when the side is loaded.
        with suppress(ScenarioError), override_folders(folder_override(sources.old)):
            documents = read_documents(old, variables=variables, notes=[], is_excluded=is_excluded)
            live = [document for document in documents if document.is_live and document.kind != "Node"]
    notes = resolve_releases(sources, live, releases.namespace)
    mask_random_values(*sources)
    return notes


@contextmanager
def _named_by_commit(folder: Path, base: str) -> Iterator[None]:
    """Rewrite errors so that files in the temporary *folder* are named as git does, such as ``main:apps/web.yaml``."""
    try:
        yield
    except ScenarioError as error:
        named = (name_by_commit(part, folder, base) if isinstance(part, str) else part for part in error.args)
        raise ScenarioError(*named) from None


class GitSides:
    """The inputs of *tree* at the merge base of *base* and HEAD, and as they are now. Used like ``NamedSides``."""

    def __init__(
        self,
        base: str,
        tree: BaseTree,
        values: Sequence[Path],
        variables: Variables,
        releases: ReleaseOptions,
        *,
        scheduler: Scheduler | None,
        changed: Sequence[ChangedFile],
        output: CommandOutput | None,
    ):
        if output:
            tree = tree._replace(old=[*tree.old, Path(output.old.name)], new=[*tree.new, Path(output.new.name)])
        self._changed, self._output = changed, output
        self._tree, self._values, self.variables, self._releases = tree, with_inputs(tree, values), variables, releases
        self._given_values, self._naming_old = values, partial(_named_by_commit, tree.folder, base)
        if missing := next((file for file in self._values.new if not file.is_file()), None):
            raise ScenarioError(Argument("values", str(missing)), "no such file" + nearest_file(missing))
        check_tools(tree.new, self._values.new)
        self._to_render = files_to_render(tree.new)
        self._files = [file for files in self._to_render.values() for file in files]
        ignored = [file for entry in self._to_render.items() for file in share_ignored(tree, *entry)]
        self._notes = [*_notes_on_paths(tree, self._values), *resolve_dependencies(tree, self._files, ignored)]
        if scheduler and isinstance(scheduler, str | Path):
            self._notes += _notes_on_scheduler(tree, Path(scheduler))
        self.paths, self.untracked = (tree.old, tree.new), (*tree.shared, *self._values.shared, *ignored)

    @cached_property
    def rendered(self) -> RenderedSides:
        tree = self._tree
        with self._naming_old():
            installed = self._render_old()
            sources = RenderedSources(installed, self._render_new(installed))
            _check_values(self._given_values, sources)
            chart_notes = _finalise_charts(sources, tree.old, self._releases, self.variables)
        unused = [*find_unused_values(sources, [(tree.folder, tree.top)])]
        return RenderedSides(sources, (*self._notes, *chart_notes), unused)

    def account(self, old: SideFiles, new: SideFiles) -> BothUnrendered:
        unused = () if self._given_values else self.rendered.unused_values
        return account_for(self._changed, old, new, unused_values=unused, output=self._output)

    def find_old_versions(self, files: Sequence[Path]) -> list[Path]:
        on_disk = [file for file in files if file.exists()]
        return [*with_inputs(self._tree, on_disk).old, *(file for file in files if file not in on_disk)]

    def load(self, load: SideLoader) -> ChangeInputs:
        tree = self._tree
        load_both = partial(
            load_both_sides,
            tree.old,
            tree.new,
            load=load,
            variables=self.variables,
            asked=self._releases.namespace,
            naming_old=self._naming_old,
        )
        try:
            before, after, load_notes, repaired = load_both(self.rendered.sources)
        except ScenarioError:
            if not self._repair_old_side(load):
                raise
            vars(self).pop("rendered", None)  # the old side has other files now
            before, after, load_notes, repaired = load_both(self.rendered.sources)
        sources, notes, unused = self.rendered
        before, after = _with_changed_files(self, before, after, self._output)
        before, after, drift = reconcile_with_snapshot(before, after)
        names = {
            file: tree.relative_name(file) or name for case in (before, after) for file, name in case.file_names.items()
        }
        names |= {file: tree.relative_name(file) or file for file in _files(sources)}
        notes = (
            *notes,
            *notes_on_unused_values(unused, after.unrendered),
            *self._notes_on_untracked(after),
            *load_notes,
        )
        return ChangeInputs(
            old=before,
            new=after,
            file_names=names,
            notes=notes,
            drift=drift,
            is_in_git=True,
            sources=sources,
            repaired=repaired,
        )

    def _render_old(self) -> list[Rendering]:
        cluster = _capabilities([self._tree.old, self._tree.new], self.variables, self._releases)
        return render_all(self._tree.old, self._values.old, self._releases.given, cluster, lambda _: True)

    def _render_new(self, installed: Sequence[Rendering] = ()) -> list[Rendering]:
        cluster = _capabilities([self._tree.new, self._tree.old], self.variables, self._releases)
        is_installed = partial(_is_among, installed)
        return render_all(self._tree.new, self._values.new, self._releases.given, cluster, is_installed)

    def _repair_old_side(self, load: SideLoader) -> bool:
        """Replace old files that cannot be read with their new versions, and return True if that helps.

        Raises ScenarioError if the new side cannot be read either.
        """

        def read(paths: Sequence[Path], render: Callable[[], list[Rendering]], *, rolls_out: bool) -> None:
            with override_folders(folder_override(render())):
                load(paths, variables=self.variables, rolls_out=rolls_out)

        read(self._tree.new, self._render_new, rolls_out=False)
        files = _old_and_new_files(self._tree, self._values, self._files)
        repairs = repair_base(self._tree, files, partial(read, self._tree.old, self._render_old, rolls_out=True))
        self._notes += repairs
        return bool(repairs)

    def _notes_on_untracked(self, case: Case) -> Iterator[Note]:
        for path in self.untracked:
            hides_edits = path in self._tree.shared and _has_workloads(case, path, self._to_render)
            yield Note(
                category=ASSUMED,
                subject=path.name,
                reason="not tracked by git, so used on both sides",
                about=ABOUT_PLACEHOLDERS if hides_edits else "",
                first=not _is_snapshot(case, path),
            )


type Sides = NamedSides | GitSides  # the two sides of a change before they are loaded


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
    if not file.is_file() or config_tree.shared:
        return
    if [old.read_bytes() for old in config_tree.old] != [file.read_bytes()]:
        name = tree.relative_name(str(file)) or file.name
        yield prominent_assumption(name, "changes are not checked; both sides use the current file")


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
