"""Account for every file that a change touches.

A file was rendered, or nothing deploys it, or something that was not rendered could read it. In the last case the
change cannot be judged, and the entry of that release names the file.
"""

import filecmp
import os
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import NamedTuple

from gxsim.commands.changes.review.source.render_command import CommandOutput
from gxsim.commands.changes.review.source.source_lines import RenderedSources
from gxsim.errors import ScenarioError
from gxsim.loader.files.manifest_signs import PROGRAM_SUFFIXES
from gxsim.loader.files.reader import read_documents
from gxsim.loader.gitops.reach import ReachIndex, has_manifest
from gxsim.loader.gitops.targets import CLUSTERS
from gxsim.loader.render.folders import is_gitops_folder
from gxsim.loader.render.kustomization import kustomization_in
from gxsim.loader.render.options import is_excluded
from gxsim.loader.render.path_patterns import is_unrelated
from gxsim.loader.render.placeholders import ABOUT_PLACEHOLDERS
from gxsim.loader.render.subcharts import CHART, VALUES
from gxsim.loader.render.unrendered import Unrendered, UnrenderedCause
from gxsim.model.base.notes import NO_EFFECT, Note

_TEMPLATE_SUFFIXES = (".j2", ".jinja", ".jinja2", ".tpl", ".tmpl", ".template", ".erb", ".in", ".envsubst")
_TEST_FOLDERS = frozenset({"ci", "test", "tests", "example", "examples"})
_CHART_FOLDERS = {"templates", "crds", "charts"}  # subfolders of a chart


class ChangedFile(NamedTuple):
    """A file that differs, with its ``name`` in reports and its absolute path on each side. One may not exist."""

    name: str
    old: Path
    new: Path


class SideFiles(NamedTuple):
    """The ``inputs`` of one side, the files that were ``read`` for it, and what was left ``unrendered``."""

    inputs: Sequence[Path]
    read: Iterable[str | Path]
    unrendered: Sequence[Unrendered]


def compare_sides(old: SideFiles, new: SideFiles) -> list[ChangedFile]:
    """Return the files that differ between two sides outside git: in their last inputs, and in their repositories."""
    roots = {entry.key: entry.reach.checkout.root for entry in old.unrendered if entry.reach}
    pairs = {
        (roots[entry.key], entry.reach.checkout.root) for entry in new.unrendered if entry.reach and entry.key in roots
    }
    pairs.update(zip(old.inputs[-1:], new.inputs[-1:], strict=False))
    folders = [
        (before, after) for before, after in sorted(pairs) if before != after and before.is_dir() and after.is_dir()
    ]
    return [*dict.fromkeys(file for pair in folders for file in _compare_folders(*pair))]


def is_touched(path: Path, changed: Iterable[ChangedFile]) -> bool:
    """Return True if *path*, on either side, is one of the *changed* files or a folder above one."""
    absolute = _absolute(path)
    return any(_absolute(side).is_relative_to(absolute) for file in changed for side in (file.old, file.new))


def build_change_test(sides: Sequence[Path]) -> Callable[[Path], bool]:
    """Return a function that tells whether a path is in one of the two *sides*, and is not the same in the other."""

    @cache
    def list_changed() -> list[ChangedFile]:
        return [*_compare_folders(*sides)]

    def differs(path: Path) -> bool:
        if not any(_absolute(path).is_relative_to(side.resolve()) for side in sides):
            return False
        if len(sides) < 2 or not all(side.is_dir() for side in sides):
            return True
        return is_touched(path, list_changed())

    return differs


def _compare_folders(old: Path, new: Path) -> Iterator[ChangedFile]:
    """Yield the files that differ between two folders, except those in hidden subfolders."""
    names = set[Path]()
    for top in (old, new):
        for folder, subfolders, files in os.walk(top):
            subfolders[:] = [name for name in subfolders if not name.startswith(".")]
            names.update(Path(folder, name).relative_to(top) for name in files)
    for name in sorted(names):
        before, after = old / name, new / name
        if not (before.is_file() and after.is_file() and filecmp.cmp(before, after, shallow=False)):
            yield ChangedFile((after if after.exists() else before).as_posix(), _absolute(before), _absolute(after))


def account_for(
    changed: Iterable[ChangedFile],
    old: SideFiles,
    new: SideFiles,
    *,
    unused_values: Collection[Path],
    output: CommandOutput | None,
) -> tuple[tuple[Unrendered, ...], tuple[Unrendered, ...]]:
    """Return what is unrendered on the *old* and *new* side, each entry with the *changed* files that it could read.

    A changed template or one of the *unused_values* within the input gets an entry of its own. What the *output* of a
    render command covers is no longer unrendered.
    """
    files = [file for file in changed if not (is_unrelated(file.new) or is_excluded(file.new) or is_excluded(file.old))]
    old_read, new_read = ({*map(_absolute, side.read)} if files else set() for side in (old, new))
    unread = {file for file in files if (file.new not in new_read if file.new.exists() else file.old not in old_read)}
    before = _with_changed_files(old, {file.old: file for file in files}, unread, old_read)
    after = _with_changed_files(new, {file.new: file for file in files}, unread, new_read)
    named = {name for entry in (*before, *after) for name in entry.changed_files}
    values = {*map(_absolute, unused_values)}
    for file in (file for file in files if file.name not in named):
        path, inputs = (file.new, new.inputs) if file.new.exists() else (file.old, old.inputs)
        if path in values and _is_deployed_values(path, inputs):
            after.append(_entry_for(file, UnrenderedCause.UNUSED_VALUES))
        elif file in unread and _is_template(path) and _is_loose_input(path, inputs):
            after.append(_entry_for(file, UnrenderedCause.OTHER_TOOL))
    if output:
        before, after = ([entry for entry in side if not output.covers(entry)] for side in (before, after))
    return tuple(before), tuple(after)


def without_accounted_templates(notes: Iterable[Note], *, has_render_command: bool) -> tuple[Note, ...]:
    """Return *notes* without the gaps about skipped templates that a diff accounts for in another way.

    A changed template counts as unrendered, and a render command stands for all of them.
    """
    kept = []
    for note in notes:
        is_changed = not note.spares
        if not (note.is_file_gap and (is_changed or has_render_command) and _is_template(Path(note.subject))):
            kept.append(note)
    return tuple(kept)


def _absolute(path: str | Path) -> Path:
    """Return *path* as git sees it: with links to folders resolved, but not a link to the file."""
    folder, name = os.path.split(os.path.abspath(path))
    return Path(os.path.realpath(folder), name)


def _with_changed_files(
    side: SideFiles, changed: dict[Path, ChangedFile], unread: Collection[ChangedFile], read: Collection[Path]
) -> list[Unrendered]:
    """Return the unrendered entries of *side* with the *changed* files, by their path on that side, in their reach."""
    existing = {path: file for path, file in changed.items() if os.path.lexists(path)}
    candidates = {path: file for path, file in existing.items() if file in unread}
    indices, entries = dict[Path, ReachIndex](), list[Unrendered]()
    for entry in side.unrendered:
        if entry.reach is None or not existing:
            entries.append(entry)
            continue
        checkout = entry.reach.checkout
        if checkout.root not in indices:
            indices[checkout.root] = ReachIndex(checkout, _other_clusters(side.inputs), read)
        paths = existing.keys() & {*map(_absolute, entry.reach.files)}
        paths.update(path for path in candidates if indices[checkout.root].could_read(entry.reach, path))
        entries.append(replace(entry, changed_files=tuple(sorted(existing[path].name for path in paths))))
    return entries


def _other_clusters(inputs: Sequence[Path]) -> set[str]:
    """Return the names of the clusters beside those that *inputs* are in, as in ``clusters/staging``."""
    folders = {folder for path in map(_absolute, inputs) for folder in (path, *path.parents)}
    clusters = {folder for folder in folders if folder.parent.name == CLUSTERS}
    siblings = {path for cluster in clusters for path in cluster.parent.iterdir() if path.is_dir()}
    return {path.name for path in siblings - clusters} - {"base", "common", "shared"}


def _is_template(file: Path) -> bool:
    """Return True if another tool makes manifests from *file*."""
    is_manifest_template = file.suffix in _TEMPLATE_SUFFIXES and has_manifest(file)
    return file.suffix in PROGRAM_SUFFIXES or is_manifest_template


def _is_loose_input(file: Path, inputs: Sequence[Path]) -> bool:
    """Return True if *file* is in one of the *inputs*, and no release, chart or kustomization decides on its use."""
    for folder in (folder for folder in map(Path.resolve, inputs) if folder in file.parents):
        name = file.relative_to(folder)
        is_listed = any(kustomization_in(folder / part) or (folder / part / CHART).is_file() for part in name.parents)
        if not (is_listed or any(part.startswith(".") for part in name.parts) or is_gitops_folder(folder)):
            return True
    return False


def _is_deployed_values(file: Path, inputs: Sequence[Path]) -> bool:
    folders = (folder for folder in map(Path.resolve, inputs) if folder in file.parents)
    return any(_TEST_FOLDERS.isdisjoint(file.relative_to(folder).parts) for folder in folders)


def _entry_for(file: ChangedFile, cause: UnrenderedCause) -> Unrendered:
    return Unrendered(kind="file", name=file.name, file=file.name, cause=cause, changed_files=(file.name,))


def notes_on_unused_values(files: Sequence[Path], unrendered: Sequence[Unrendered]) -> Iterator[Note]:
    """Yield a note for each of the unused values *files*, unless one of the *unrendered* entries names it already."""
    named = [Path(name).parts for entry in unrendered for name in entry.changed_files]
    for file in files:
        if not any(file.resolve().parts[-len(parts) :] == parts for parts in named):
            shown, reason = os.path.relpath(file), "changed but unused; pass it with --values"
            yield Note(
                category=NO_EFFECT, subject=shown, reason=reason, about=ABOUT_PLACEHOLDERS, files=(shown,), first=True
            )


def find_unused_values(sources: RenderedSources, tops: Sequence[tuple[Path, Path]] = ()) -> Iterator[Path]:
    """Yield each edited Helm values file that no chart was rendered with.

    The charts' input folders are searched, and so are the further (old, new) folder pairs in *tops*.
    """
    pairs = [(old, new) for old in sources.old for new in sources.new if old.chart and old.match_key == new.match_key]
    if not pairs:
        return
    charts = {rendering.folder.resolve() for side in sources for rendering in side if rendering.chart}
    used = {
        file.resolve()
        for side in sources
        for rendering in side
        for file in (*rendering.values, rendering.folder / VALUES)
    }
    default_keys = {key for pair in pairs for rendering in pair for key in _keys(rendering.folder / VALUES)}
    for old, new in dict.fromkeys([*((old.given, new.given) for old, new in pairs), *tops]):
        for name in _yaml_files(new if (old, new) not in tops else old, charts):
            before, file = old / name, new / name
            if file.resolve() in used or not file.is_file() or is_excluded(file):
                continue
            used.add(file.resolve())
            if before.is_file() and before.read_bytes() == file.read_bytes():
                continue
            file_keys = _keys(file)
            is_like_values = "values" in name.as_posix() or (file_keys and file_keys <= default_keys)
            if is_like_values and not {"apiVersion", "kind"} & file_keys:
                yield file


def _yaml_files(top: Path, charts: set[Path]) -> Iterator[Path]:
    """Yield the YAML files below *top* as relative paths, skipping chart subfolders and charts not in *charts*."""
    for name, subfolders, files in os.walk(top):
        if CHART in files and Path(name).resolve() not in charts:
            subfolders.clear()
            continue
        subfolders[:] = sorted(
            folder
            for folder in subfolders
            if not folder.startswith(".") and not (CHART in files and folder in _CHART_FOLDERS)
        )
        yield from (Path(name, file).relative_to(top) for file in sorted(files) if file.endswith((".yaml", ".yml")))


def _keys(file: Path) -> set[str]:
    """Return the top-level keys of a YAML file; none if it cannot be read."""
    with suppress(ScenarioError):
        return {*document.value for document in read_documents([file]) if isinstance(document.value, dict)}
    return set()
