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
from gxsim.analysis.review.source.chart_releases import (
    Releases,
    check_releases,
    namespace_of_manifests,
    notes_on_namespaces,
    settle_releases,
)
from gxsim.analysis.review.source.deterministic_charts import fix_chance
from gxsim.analysis.review.source.drift import Drift, align_redactions, beside_snapshot
from gxsim.analysis.review.source.fetched_charts import settle_dependencies
from gxsim.analysis.review.source.repository import BaseTree, base_tree, on_each_side, share_ignored
from gxsim.analysis.review.source.sources import Sources
from gxsim.analysis.review.source.unreadable_base import repair_base
from gxsim.analysis.review.source.unused_values import notes_on_unused_values
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.existing import applied_after
from gxsim.loader.case import Case
from gxsim.loader.files.default_namespace import applied_in
from gxsim.loader.files.documents import Document, read
from gxsim.loader.files.fields import items_of
from gxsim.loader.files.file_names import names_in_documents
from gxsim.loader.files.files import KUSTOMIZATIONS, Substitute, nearest_file, substituted
from gxsim.loader.render.helm_capabilities import Capabilities, detect_capabilities
from gxsim.loader.render.placeholders import ABOUT_STAND_INS, doubt, missing_variables, stand_in_note
from gxsim.loader.render.rendering import (
    Rendering,
    check_tools,
    files_to_render,
    folder_meant,
    remove_chance,
    renderings_of,
    substitute_of,
)
from gxsim.loader.render.subcharts import CHART, entries_in
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import REPLACING_PODS

Variables = Mapping[str, str] | None
NO_RELEASES = Releases()


class Load(Protocol):
    """A function that loads one side."""

    def __call__(
        self, side: Input, /, *, variables: Variables, former_nodes: Collection[str] = (), rolls_out: bool = True
    ) -> Case: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Sides:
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
    sources: Sources = field(default_factory=Sources)

    def locate(self, document: Document, path: FieldPath) -> tuple[str, int | None]:
        """Return the file and line of the field at *path* in a *document* of either side.

        The line is None if unknown.
        """
        file, _, text = document.at(path).rpartition(":")
        file, line = self.sources.locate(document, path) or (file, int(text))
        return self.file_names.get(file, file) if self.is_in_git or Path(file).is_absolute() else file, line


def named_sides(
    old: Input,
    new: Input,
    load: Load,
    values: Sequence[Path] = (),
    variables: Variables = None,
    releases: Releases = NO_RELEASES,
) -> Sides:
    """Load the two inputs that the user named, rendering charts with *values*. Raises ScenarioError if invalid."""
    old, new = (side if isinstance(side, Case) else [*map(folder_meant, items_of(side))] for side in (old, new))
    old_paths, new_paths = ([] if isinstance(side, Case) else items_of(side) for side in (old, new))
    old_values, new_values = _values_of_sides(values, [Path(path) for path in (*old_paths[-1:], *new_paths[-1:])])
    check_tools(new_paths, new_values)
    old_cluster = _capabilities([old_paths, new_paths], variables, releases)
    new_cluster = _capabilities([new_paths, old_paths], variables, releases)
    installed = renderings_of(old_paths, old_values, releases.given, old_cluster, lambda _: True)
    sources = Sources(
        installed, renderings_of(new_paths, new_values, releases.given, new_cluster, partial(_is_among, installed))
    )
    _check_values(values, sources)
    chart_notes = (*notes_on_unused_values(sources), *_settled(sources, old_paths, releases, variables))
    before, after, notes = _loaded(old, new, sources, load, variables=variables, asked=releases.namespace)
    before, after = align_redactions(before, after), align_redactions(after, before)
    before, after, drift = (
        beside_snapshot(before, after) if old_paths[1:] and new_paths[1:] else (before, after, Drift())
    )
    names = names_in_documents([*before.file_names, *after.file_names, *_files(sources)], [*old_paths, *new_paths])
    return Sides(old=before, new=after, file_names=names, notes=(*chart_notes, *notes), drift=drift, sources=sources)


def rendered_case(
    paths: Sequence[str | Path],
    load: Callable[[Input], Case],
    values: Sequence[Path] = (),
    releases: Releases = NO_RELEASES,
) -> Case:
    """Load *paths* as one Case, rendering kustomizations and charts deterministically. Raises ScenarioError."""
    paths = [*map(folder_meant, paths)]
    check_tools(paths, values)
    renderings = renderings_of(paths, values, releases.given, _capabilities([paths], None, releases))
    sources = Sources(old=renderings)
    _check_values(values, sources)
    notes = _settled(sources, paths, releases, None)
    if not renderings:
        return load(paths)
    fix_chance(renderings)
    with substituted(substitute_of(renderings)):
        case = load(paths)
    notes += [note for rendering in renderings for note in rendering.notes]
    return replace(case, notes=(*case.notes, *dict.fromkeys(notes)))


def _values_of_sides(values: Sequence[Path], folders: Sequence[Path]) -> tuple[list[Path], list[Path]]:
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


def _capabilities(sides: Sequence[Sequence[str | Path]], variables: Variables, releases: Releases) -> Capabilities:
    """Return the capabilities of the first of *sides* that shows a Kubernetes version, else of the first."""
    detected = []
    for paths in sides:
        detected.append(detect_capabilities(_read_beside_charts(paths, variables), releases.api_versions))
        if detected[-1].kube_version:
            return detected[-1]
    return detected[0]


def _read_beside_charts(paths: Sequence[str | Path], variables: Variables) -> list[Document]:
    """Read the documents in *paths* that need no rendering; none if there is no chart."""
    with suppress(ScenarioError):  # raised again when the side is loaded
        files_by_input = files_to_render(paths)
        files = [file for input_files in files_by_input.values() for file in input_files]
        if any(
            file.name == CHART or (file.name in KUSTOMIZATIONS and entries_in(file, "helmCharts")) for file in files
        ):
            unread = frozenset(path.resolve() for path in (*files_by_input, *files))
            with substituted(Substitute(unread, {Path(path): () for path in paths})):
                return read(paths, variables=variables, notes=[])
    return []


def _check_values(values: Sequence[Path], sources: Sources) -> None:
    if values and not any(rendering.release for side in sources for rendering in side):
        raise ScenarioError(
            Argument("values", str(values[0])), "applies to Helm charts, but no folder has a Chart.yaml"
        )


def _loaded(
    old: Input,
    new: Input,
    sources: Sources,
    load: Load,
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
        with naming_old(), substituted(substitute_of(sources.old)):
            return load(old, variables=given)

    def new_case(given: Variables, former_nodes: Collection[str] = ()) -> Case:
        with substituted(substitute_of(sources.new)):
            return load(new, variables=given, former_nodes=former_nodes, rolls_out=False)

    def both(given: Variables) -> tuple[Case, Case]:
        try:
            before = old_case(given)
        except ScenarioError:
            new_case(given)  # report a fault of both sides in the new files, where it can be fixed
            raise
        with applied_after(before.objects, before.notes):
            try:
                return before, new_case(given)
            except ScenarioError:  # for example, a Placement or static pod names a removed node
                return before, new_case(given, [node.name for node in before.cluster.nodes])

    before, after = both(variables)
    missing, applied = dict[str, str](), None
    if not isinstance(old, Case) and not isinstance(new, Case):
        missing = missing_variables(before.objects, before.notes, after.objects)
        missing |= missing_variables(after.objects, after.notes, before.objects)
        applied = namespace_of_manifests([*before.objects, *after.objects], asked)
    namespace, *notes = applied or ("",)
    if missing or namespace:
        with applied_in(namespace):
            before, after = both({**missing, **(variables or {})})
    notes += [note for rendering in (*sources.new, *sources.old) for note in rendering.notes]
    notes += [stand_in_note(f"${{{name}}}", text, "--set-var") for name, text in missing.items()]
    notes += notes_on_namespaces(after.objects)
    return before, after, tuple(dict.fromkeys(notes))


def _files(sources: Sources) -> list[str]:
    renderings = (*sources.old, *sources.new)
    return [
        str(file)
        for rendering in renderings
        for file in (*rendering.files, *(rendered.source for rendered in rendering.objects))
    ]


def _settled(sources: Sources, old: Sequence[str | Path], releases: Releases, variables: Variables) -> list[Note]:
    """Resolve the release of each chart, using any snapshot in *old*, and remove random differences between sides.

    Returns notes on the chosen releases.
    """
    check_releases(releases.given, sources)
    live = list[Document]()
    if any(rendering.chart for side in sources for rendering in side):
        with suppress(ScenarioError), substituted(substitute_of(sources.old)):  # raised again when the side is loaded
            live = [
                document
                for document in read(old, variables=variables, notes=[])
                if document.is_live and document.kind != "Node"
            ]
    notes = settle_releases(sources, live, releases.namespace)
    remove_chance(*sources)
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
def sides_in_git(
    base: str,
    paths: Sequence[str | Path],
    load: Load,
    values: Sequence[Path] = (),
    variables: Variables = None,
    releases: Releases = NO_RELEASES,
    *,
    scheduler: str | Path | None = None,
) -> Iterator[Sides]:
    """Load *paths* at the merge base of *base* and HEAD, and as they are now.

    The old files exist for the duration of the context. Raises ScenarioError for invalid input.
    """
    with base_tree(base, [*dict.fromkeys(Path(folder_meant(path)) for path in paths)]) as tree:
        values_tree = on_each_side(tree, values)
        if missing := next((file for file in values_tree.new if not file.is_file()), None):
            raise ScenarioError(Argument("values", str(missing)), "no such file" + nearest_file(missing))
        check_tools(tree.new, values_tree.new)
        to_render = files_to_render(tree.new)
        files = [file for input_files in to_render.values() for file in input_files]
        ignored = [file for entry in to_render.items() for file in share_ignored(tree, *entry)]
        file_notes = [*_notes_on_paths(tree, values_tree), *settle_dependencies(tree, files, ignored)]
        file_notes += _notes_on_scheduler(tree, Path(scheduler)) if scheduler else ()
        naming_old = partial(_named_by_commit, tree.folder, base)
        new_cluster = _capabilities([tree.new, tree.old], variables, releases)
        new_renderings = partial(renderings_of, tree.new, values_tree.new, releases.given, new_cluster)

        def old_renderings() -> list[Rendering]:
            old_cluster = _capabilities([tree.old, tree.new], variables, releases)
            return renderings_of(tree.old, values_tree.old, releases.given, old_cluster, lambda _: True)

        def read_side(inputs: Sequence[Path], rendered: Callable[[], list[Rendering]], *, rolls_out: bool) -> None:
            with substituted(substitute_of(rendered())):
                load(inputs, variables=variables, rolls_out=rolls_out)

        def read_both() -> tuple[Sources, list[Note], tuple[Case, Case, tuple[Note, ...]]]:
            with naming_old():
                installed = old_renderings()
                sources = Sources(installed, new_renderings(partial(_is_among, installed)))
                _check_values(values, sources)
                chart_notes = _settled(sources, tree.old, releases, variables)
            loaded = _loaded(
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
        before, after, drift = beside_snapshot(before, after)
        names = {file: tree.name_of(file) or name for case in (before, after) for file, name in case.file_names.items()}
        names |= {file: tree.name_of(file) or file for file in _files(sources)}
        reason = "not tracked by git, so used on both sides"
        notes = (
            Note(
                category=ASSUMED,
                subject=path.name,
                reason=reason,
                about=ABOUT_STAND_INS if path in tree.shared and _has_workloads(after, path, to_render) else "",
                first=not _is_snapshot(after, path),
            )
            for path in (*tree.shared, *values_tree.shared, *ignored)
        )
        all_notes = (*file_notes, *unused, *notes, *chart_notes, *load_notes)
        yield Sides(
            old=before, new=after, file_names=names, notes=all_notes, drift=drift, is_in_git=True, sources=sources
        )


def _notes_on_paths(tree: BaseTree, values: BaseTree) -> Iterator[Note]:
    """Note the inputs and *values* files that were moved, and the values files that are new."""
    for old, new in (tree.moved | values.moved).items():
        yield doubt(new.as_posix(), f"moved from {old.as_posix()}")
    for file in values.added:
        yield doubt(tree.name_of(str(file)) or file.name, "new file, so the old side is rendered without it")


def _notes_on_scheduler(tree: BaseTree, file: Path) -> Iterator[Note]:
    """Note that an edit of the scheduler configuration in *file* is unchecked, because both sides use the new one."""
    config_tree = on_each_side(tree, [file])
    if (
        file.is_file()
        and not config_tree.shared
        and [old.read_bytes() for old in config_tree.old] != [file.read_bytes()]
    ):
        yield doubt(tree.name_of(str(file)) or file.name, "changes are not checked; both sides use the current file")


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
    files = {document.file for document in case.objects if not document.is_live and document.kind in REPLACING_PODS}
    return any(file.is_relative_to(path) for file in (*map(Path, files), *rendered))


def _is_snapshot(case: Case, path: Path) -> bool:
    return any(document.is_live and document.file == str(path) for document in case.objects)
