"""Load the two sides of a change so that they are comparable: same placeholders, namespace and unrendered parts."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Protocol

from gxsim.analysis.inputs.case import Input
from gxsim.analysis.inputs.edit import WITH_SOURCE
from gxsim.commands.changes.review.file_line import NOWHERE, FileLine
from gxsim.commands.changes.review.findings import FieldPath
from gxsim.commands.changes.review.source.drift import SnapshotDrift
from gxsim.commands.changes.review.source.source_lines import RenderedSources
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.apply.existing import with_existing_objects
from gxsim.loader.case import Case
from gxsim.loader.files.default_namespace import use_default_namespace
from gxsim.loader.files.documents import Document
from gxsim.loader.files.files import override_folders
from gxsim.loader.files.skipped_files import record_skipped, skipped_files
from gxsim.loader.nodes import cloned_nodes, node_shape
from gxsim.loader.objects.unread_values import VariableOrigin, notes_on_unread_variables
from gxsim.loader.render.namespaces import (
    infer_namespace,
    notes_on_namespaces,
)
from gxsim.loader.render.options import prefer_namespace, use_render_options
from gxsim.loader.render.placeholders import (
    ABOUT_PLACEHOLDERS,
    missing_variables,
    placeholder_note,
    prominent_assumption,
)
from gxsim.loader.render.rendering import folder_override
from gxsim.loader.render.unrendered import Unrendered, UnrenderedCause
from gxsim.model.base.notes import LEFT_OUT, NO_EFFECT, Note, NoteCode

Variables = Mapping[str, str] | None
OPTION_SOURCES = (WITH_SOURCE, node_shape.SOURCE, cloned_nodes.CLONE_SOURCE)  # these name no file


class SideLoader(Protocol):
    """A function that loads one side."""

    def __call__(
        self, side: Input, /, *, variables: Variables, former_nodes: Collection[str] = (), rolls_out: bool = True
    ) -> Case: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeInputs:
    """The input before and after a change. Manifests beside a snapshot are rolled out on the *old* side only.

    *file_names* maps files to the names shown in stored results; if the sides come from git, these are relative to the
    repository root. *notes* say how the sides were read. *repaired* are the releases that render on the new side only.
    """

    old: Case
    new: Case
    file_names: Mapping[str, str] = field(default_factory=dict)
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


def load_both_sides(
    old: Input,
    new: Input,
    sources: RenderedSources,
    load: SideLoader,
    *,
    variables: Variables,
    asked: str,
    naming_old: Callable[[], AbstractContextManager[None]],
) -> ChangeInputs:
    """Load both sides.

    Unset variables that an object needs get placeholder values. Manifests without a namespace get the one that a
    snapshot shows, or else *asked*. What one side cannot render of a release is left out of the other too, so that its
    objects do not appear to be added or removed.
    """
    old_skipped, new_skipped = list[Unrendered](), list[Unrendered]()

    def old_case(given: Variables) -> Case:
        with naming_old(), override_folders(folder_override(sources.old)), use_render_options(skip=old_skipped):
            return load(old, variables=given)

    def new_case(given: Variables, former_nodes: Collection[str] = ()) -> Case:
        with override_folders(folder_override(sources.new)), use_render_options(skip=new_skipped):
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

    with prefer_namespace(DEFAULT_NAMESPACE):  # one side alone may not show the namespace
        before, after = both(variables)
    repaired = _find_repaired(before.unrendered, after.unrendered)
    old_gaps = tuple(entry for entry in before.unrendered if entry not in repaired)
    new_gaps = after.unrendered
    old_skipped, new_skipped = _gaps_only_in(new_gaps, old_gaps), _gaps_only_in(old_gaps, new_gaps)
    missing, applied = dict[str, str](), None
    if not isinstance(old, Case) and not isinstance(new, Case):
        missing = missing_variables(before.objects, before.notes, after.objects)
        missing |= missing_variables(after.objects, after.notes, before.objects)
        applied = infer_namespace([*before.objects, *after.objects], asked)
    namespace, *notes = applied or ("",)
    unset_names = (re.split("[:=-]", inner)[0] for inner in missing)
    unset = {name: VariableOrigin(name, "which is not set") for name in unset_names}
    notes += [note for document in after.objects for note in notes_on_unread_variables(document, unset)]
    is_doubled = any(notes_on_namespaces(after.objects))  # then the loader tries each folder by itself
    if missing or namespace or is_doubled or old_skipped or new_skipped:
        with use_default_namespace(namespace), prefer_namespace(asked):
            before, after = both({**missing, **(variables or {})})
    notes += [note for rendering in (*sources.new, *sources.old) for note in rendering.notes]
    notes += [placeholder_note(f"${{{name}}}", text, "--set-var") for name, text in missing.items()]
    notes += notes_on_namespaces(after.objects)
    reason = "the old version cannot be rendered, so its objects count as new"
    notes += [prominent_assumption(entry.subject, reason) for entry in repaired]
    before, after = replace(before, unrendered=old_gaps), replace(after, unrendered=new_gaps)
    return ChangeInputs(old=before, new=after, notes=tuple(dict.fromkeys(notes)), sources=sources, repaired=repaired)


def _gaps_only_in(gaps: Sequence[Unrendered], others: Sequence[Unrendered]) -> list[Unrendered]:
    """Return the *gaps* that have no counterpart in *others*. Another version of the same chart is one."""

    def part(entry: Unrendered) -> tuple[object, ...]:
        return entry.key, entry.remote.chart if entry.remote else entry.cause

    surplus = Counter(map(part, gaps)) - Counter(map(part, others))
    return [entry for entry in gaps if part(entry) in surplus]


def _find_repaired(old: Sequence[Unrendered], new: Sequence[Unrendered]) -> tuple[Unrendered, ...]:
    """Return the *old* entries of the broken releases that the change repairs or removes. They must not block it."""
    remaining = {entry.key for entry in new}
    return tuple(entry for entry in old if entry.cause is UnrenderedCause.RENDER_FAILED and entry.key not in remaining)


def notes_on_ignored(old: Iterable[Note], new: Sequence[Note]) -> list[Note]:
    """Return the *new* notes on skipped or ineffective input that the *old* side lacks, marked to be shown first."""
    known = {comparison_key(note) for note in old if is_about_skipped(note)}
    added = (note for note in new if is_about_skipped(note) and comparison_key(note) not in known)
    return [replace(note, about=ABOUT_PLACEHOLDERS, first=True) for note in added]


def is_about_skipped(note: Note) -> bool:
    """Return True if *note* says that some input was skipped or has no effect."""
    return note.category in (LEFT_OUT, NO_EFFECT) or note.code is NoteCode.SKIPPED_FILE


def without_old_copies(old: Iterable[Note], new: Sequence[Note]) -> tuple[Note, ...]:
    """Return the *old* notes without those on unread files that the *new* side has too, so that each counts once."""
    shared = {(Path(note.subject).name, note.spares): note for note in new if note.is_file_gap}
    new_counts = [note for note in new if note.code is NoteCode.NO_OBJECTS]
    kept = []
    for note in old:
        if note.code is NoteCode.NO_OBJECTS and new_counts and note not in new_counts:
            continue
        copy = shared.get((Path(note.subject).name, note.spares)) if note.is_file_gap else None
        if copy is None or copy == note:
            kept.append(note)
    return tuple(kept)


@contextmanager
def name_skipped_by_commit(folder: Path, base: str) -> Iterator[None]:
    """Record skipped files of the temporary *folder* as ``main:apps/web.yaml``, unless the new side skips them too."""
    notes = list[Note]()
    try:
        with skipped_files() as notes:
            yield
    finally:
        old = [note for note in notes if str(folder) in note.subject]
        new = [note for note in notes if str(folder) not in note.subject]
        for note in (*new, *without_old_copies(old, new)):
            subject, reason = (name_by_commit(text, folder, base) for text in (note.subject, note.reason))
            record_skipped(replace(note, subject=subject, reason=reason))


def name_by_commit(text: str, folder: Path, base: str) -> str:
    """Name the files of the temporary *folder* in *text* as git does."""
    return re.sub(re.escape(str(folder)) + "/?", lambda _: f"{base}:", text)


def comparison_key(note: Note) -> tuple[str, tuple[bytes, ...]]:
    """Return a key for comparing *note* between sides: its text without folders and lines, and skipped content."""
    text = f"{note.subject}: {note.reason}"
    for file in note.files:
        text = re.sub(rf"{re.escape(file)}(:\d+)?", Path(file).name.replace("\\", "/"), text)
    if note.subject in note.files:
        with suppress(OSError):
            path = Path(note.subject)
            return text, tuple(file.read_bytes() for file in (path, *sorted(path.rglob("*"))) if file.is_file())
    return text, ()
