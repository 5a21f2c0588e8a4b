"""Load the old and new side of a change as Cases, from named inputs or from git.

A named file that git does not track, such as a snapshot, belongs to both sides. So do the git-ignored files of a chart
or kustomization. Any other untracked file is new. If the old side does not parse or render, both sides use the files
that repair it.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.inputs.case import Input, Scheduler
from gxsim.commands.changes.review.source.both_sides import (
    ChangeInputs,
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

NO_RELEASES = ReleaseOptions()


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
                    yield Sides(old, new, files, variables, releases)
                    return
                if len(folders) < 2:
                    raise ScenarioError(Argument("render_command"), "needs folders as OLD and NEW")
                output = render_sides(render, *folders)
                old, new = [*_paths_of(old)[:-1], output.old.name], [*_paths_of(new)[:-1], output.new.name]
                with mounted(output.old, output.new):
                    yield Sides(old, new, files, variables, releases, output)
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


class Sides:
    """The *old* and *new* input as the user named them, before they are loaded. Charts are rendered with *values*."""

    untracked: Sequence[Path] = ()  # the inputs that git does not track, and that are therefore used on both sides

    def __init__(
        self,
        old: Input,
        new: Input,
        values: Sequence[Path] = (),
        variables: Variables = None,
        releases: ReleaseOptions = NO_RELEASES,
        output: CommandOutput | None = None,
    ):
        self._old, self._new = (
            side if isinstance(side, Case) else [*map(to_render_folder, as_list(side))] for side in (old, new)
        )
        self._old_paths, self._new_paths = _paths_of(self._old), _paths_of(self._new)
        self._values, self.variables, self._releases, self._output = values, variables, releases, output

    @property
    def paths(self) -> tuple[list[Path], list[Path]]:
        """The old and the new inputs. A side that is already loaded has none."""
        return [*map(Path, self._old_paths)], [*map(Path, self._new_paths)]

    @cached_property
    def rendered(self) -> RenderedSides:
        """The charts and kustomizations among the inputs, rendered once. Raises ScenarioError."""
        old_values, new_values = _split_values(self._values, [path for side in self.paths for path in side[-1:]])
        check_tools(self._new_paths, new_values)
        sources, notes = self._render_both(old_values, new_values)
        return RenderedSides(sources, tuple(notes), [*find_unused_values(sources)])

    def account(self, old: SideFiles, new: SideFiles) -> tuple[tuple[Unrendered, ...], tuple[Unrendered, ...]]:
        """Return what is unrendered on each side, with the changed files that it could read."""
        unused = () if self._values else self.rendered.unused_values
        return account_for(self._list_changed(old, new), old, new, unused_values=unused, output=self._output)

    def find_old_versions(self, files: Sequence[Path]) -> list[Path]:
        """Return what the *files* of an option were before the change, without those that it adds."""
        if not (self._old_paths and self._new_paths):
            return list(files)
        old, new = (paths[-1].resolve() for paths in self.paths)
        inner = {file: old / file.resolve().relative_to(new) for file in files if new in file.resolve().parents}
        return [inner.get(file, file) for file in files if file not in inner or inner[file].exists()]

    def load(self, load: SideLoader) -> ChangeInputs:
        """Load both sides. Raises ScenarioError."""
        sides = self._load_both(load)
        old, new = align_redactions(sides.old, sides.new), align_redactions(sides.new, sides.old)
        drift = SnapshotDrift()
        if self._old_paths[1:] and self._new_paths[1:]:
            old, new, drift = reconcile_with_snapshot(old, new)
        files = [*old.file_names, *new.file_names, *_files(sides.sources)]
        names = portable_names(files, [*self._old_paths, *self._new_paths])
        return replace(sides, old=old, new=new, drift=drift, file_names=names)

    def _load_both(self, load: SideLoader) -> ChangeInputs:
        """Load both sides as they are, without their drift and the names of their files."""
        sources, chart_notes, unused = self.rendered
        variables, asked = self.variables, self._releases.namespace
        sides = load_both_sides(
            self._old, self._new, sources, load, variables=variables, asked=asked, naming_old=self._naming_old
        )
        old, new = self._with_changed_files(sides.old, sides.new)
        on_values = notes_on_unused_values(unused, new.unrendered)
        notes = (*chart_notes, *on_values, *self._notes_on_untracked(new), *sides.notes)
        return replace(sides, old=old, new=new, notes=notes)

    def _with_changed_files(self, old: Case, new: Case) -> tuple[Case, Case]:
        """Return both cases with the changed files that their unrendered releases could read."""

        def list_files(paths: Sequence[Path], case: Case) -> SideFiles:
            read = [file for file, name in case.file_names.items() if name in case.digests]
            return SideFiles(paths, [*read, *_files(self.rendered.sources)], case.unrendered)

        old_gaps, new_gaps = self.account(list_files(self.paths[0], old), list_files(self.paths[1], new))
        old_notes, new_notes = (
            without_accounted_templates(case.notes, has_render_command=self._output is not None) for case in (old, new)
        )
        return replace(old, unrendered=old_gaps, notes=old_notes), replace(new, unrendered=new_gaps, notes=new_notes)

    def _naming_old(self) -> AbstractContextManager[None]:
        """Return a context in which errors name the old files as the user knows them."""
        return nullcontext()

    def _list_changed(self, old: SideFiles, new: SideFiles) -> Sequence[ChangedFile]:
        return compare_sides(old, new)

    def _notes_on_untracked(self, case: Case) -> Iterable[Note]:
        return ()

    def _render_both(
        self, old_values: Sequence[Path], new_values: Sequence[Path]
    ) -> tuple[RenderedSources, list[Note]]:
        installed = self._render_old(old_values)
        sources = RenderedSources(installed, self._render_new(new_values, installed))
        return sources, _finalise_charts(sources, self._old_paths, self._values, self._releases, self.variables)

    def _render_old(self, values: Sequence[Path]) -> list[Rendering]:
        cluster = _capabilities([self._old_paths, self._new_paths], self.variables, self._releases)
        return render_all(self._old_paths, values, self._releases.given, cluster, lambda _: True)

    def _render_new(self, values: Sequence[Path], installed: Sequence[Rendering] = ()) -> list[Rendering]:
        cluster = _capabilities([self._new_paths, self._old_paths], self.variables, self._releases)
        return render_all(self._new_paths, values, self._releases.given, cluster, partial(_is_among, installed))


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
    notes = _finalise_charts(sources, paths, values, releases, None)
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


def _files(sources: RenderedSources) -> list[str]:
    """List the source files of all charts and kustomizations of both sides."""
    renderings = (*sources.old, *sources.new)
    return [
        str(file)
        for rendering in renderings
        for file in (*rendering.files, *(rendered.source for rendered in rendering.objects))
    ]


def _finalise_charts(
    sources: RenderedSources,
    old: Sequence[str | Path],
    values: Sequence[Path],
    releases: ReleaseOptions,
    variables: Variables,
) -> list[Note]:
    """Resolve the release of each chart, using any snapshot in *old*, and remove random differences between sides.

    Returns notes on the chosen releases. Raises ScenarioError if there are *values* files, but no chart.
    """
    if values and not any(rendering.release for side in sources for rendering in side):
        raise ScenarioError(
            Argument("values", str(values[0])), "applies to Helm charts, but no folder has a Chart.yaml"
        )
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


class GitSides(Sides):
    """The inputs of *tree* at the merge base of *base* and HEAD, and as they are now."""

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
        super().__init__(tree.old, tree.new, values, variables, releases, output)
        self._base, self._tree, self._values_tree, self._changed = base, tree, with_inputs(tree, values), changed
        if missing := next((file for file in self._values_tree.new if not file.is_file()), None):
            raise ScenarioError(Argument("values", str(missing)), "no such file" + nearest_file(missing))
        check_tools(tree.new, self._values_tree.new)
        self._to_render = files_to_render(tree.new)
        self._files = [file for files in self._to_render.values() for file in files]
        ignored = [file for entry in self._to_render.items() for file in share_ignored(tree, *entry)]
        self._notes = [*_notes_on_paths(tree, self._values_tree), *resolve_dependencies(tree, self._files, ignored)]
        if scheduler and isinstance(scheduler, str | Path):
            self._notes += _notes_on_scheduler(tree, Path(scheduler))
        self.untracked = (*tree.shared, *self._values_tree.shared, *ignored)

    @cached_property
    def rendered(self) -> RenderedSides:
        with self._naming_old():
            sources, chart_notes = self._render_both(self._values_tree.old, self._values_tree.new)
        unused = [*find_unused_values(sources, [(self._tree.folder, self._tree.top)])]
        return RenderedSides(sources, (*self._notes, *chart_notes), unused)

    def find_old_versions(self, files: Sequence[Path]) -> list[Path]:
        on_disk = [file for file in files if file.exists()]
        return [*with_inputs(self._tree, on_disk).old, *(file for file in files if file not in on_disk)]

    def load(self, load: SideLoader) -> ChangeInputs:
        try:
            sides = self._load_both(load)
        except ScenarioError:
            if not self._repair_old_side(load):
                raise
            vars(self).pop("rendered", None)  # the old side has other files now
            sides = self._load_both(load)
        old, new, drift = reconcile_with_snapshot(sides.old, sides.new)
        names = {
            file: self._tree.relative_name(file) or name for file, name in {**old.file_names, **new.file_names}.items()
        }
        names |= {file: self._tree.relative_name(file) or file for file in _files(sides.sources)}
        return replace(sides, old=old, new=new, drift=drift, file_names=names, is_in_git=True)

    @contextmanager
    def _naming_old(self) -> Iterator[None]:
        """Rewrite errors so that files of the old tree are named as git does, such as ``main:apps/web.yaml``."""
        try:
            yield
        except ScenarioError as error:
            folder, base = self._tree.folder, self._base
            named = (name_by_commit(part, folder, base) if isinstance(part, str) else part for part in error.args)
            raise ScenarioError(*named) from None

    def _list_changed(self, old: SideFiles, new: SideFiles) -> Sequence[ChangedFile]:
        return self._changed

    def _repair_old_side(self, load: SideLoader) -> bool:
        """Replace old files that cannot be read with their new versions, and return True if that helps.

        Raises ScenarioError if the new side cannot be read either.
        """

        def read_old() -> None:
            with override_folders(folder_override(self._render_old(self._values_tree.old))):
                load(self._tree.old, variables=self.variables)

        with override_folders(folder_override(self._render_new(self._values_tree.new))):
            load(self._tree.new, variables=self.variables, rolls_out=False)
        repairs = repair_base(self._tree, _old_and_new_files(self._tree, self._values_tree, self._files), read_old)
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
