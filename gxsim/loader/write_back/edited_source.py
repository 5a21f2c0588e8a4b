"""Render the source with the edits of a SourceEditor, in a temporary copy, and report the objects that change."""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from contextvars import Context
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.kinds import Identity
from gxsim.loader.case import Case
from gxsim.loader.custom_resources.keda import with_raised_hpa_bounds
from gxsim.loader.files.cache import shared_load_cache
from gxsim.loader.files.documents import Document
from gxsim.loader.files.files import SUFFIXES
from gxsim.loader.render.checkout import as_checkout_of, find_checkout
from gxsim.loader.render.folders import walk_folders
from gxsim.loader.render.kustomization import RenderedObject
from gxsim.loader.render.options import use_render_options
from gxsim.loader.render.placeholders import copy_below, path_below
from gxsim.loader.render.random_values import mask_differences
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.loader.write_back.editor import SourceEditor
from gxsim.loader.write_back.environments import Environment, EnvironmentKind, RenderSource

Objects = dict[Identity, Any]


class RenderedEdits(NamedTuple):
    """The objects that edits change or remove as they were ``before``, and those that they change or add ``after``."""

    before: Objects
    after: Objects

    def apply(self, documents: Sequence[Document]) -> list[Document]:
        """Return *documents* with these differences made to their manifests."""
        edited = list[Document]()
        for document in documents:
            identity = None if document.is_live else document.identity
            if identity is None or identity not in self.before:
                edited.append(document)
            elif identity in self.after:
                edited.append(
                    document.with_value(_carry_over(self.before[identity], self.after[identity], document.value))
                )
        added = (value for identity, value in self.after.items() if identity not in self.before)
        edited += (Document(value, "the edited source") for value in added)
        return with_raised_hpa_bounds(edited, documents)


def render_edits(editor: SourceEditor) -> RenderedEdits:
    """Render the source without and with the edits of *editor*. Raises ScenarioError if that fails."""
    before, after = _render_edited_files(_source_of(editor.case), editor.texts) if editor.texts else ({}, {})
    for chart, values in editor.chart_values.items():
        search = editor.searches[chart]
        first, second = _by_identity(search.render({})), _by_identity(search.render({}))
        edited = _by_identity(search.render_edited(values, editor.texts))
        before |= first
        after |= {key: mask_differences(first.get(key), second.get(key), value) for key, value in edited.items()}
    changed = [identity for identity in before | after if before.get(identity) != after.get(identity)]
    return RenderedEdits(*({key: side[key] for key in changed if key in side} for side in (before, after)))


def _by_identity(objects: Iterable[RenderedObject | Document]) -> Objects:
    documents = (Document(obj.value, "") for obj in objects)
    return {document.identity: document.value for document in documents if document.identity and not document.is_live}


def find_changed_environments(editor: SourceEditor) -> dict[Environment, set[Path]]:
    """Return the other environments that do not render as before, each with the edited files that may cause that.

    One that reads no edited file cannot change. One that reads such a file but cannot be rendered counts as changed.
    """
    suspects = dict[Environment, set[Path]]()
    for file in editor.texts:
        for environment in editor.environments.find_users(file):
            suspects.setdefault(environment, set()).add(file)
    for environment in editor.environments.all if editor.texts else ():
        if environment.kind is EnvironmentKind.DESTINATION:  # it shares the releases of the input
            suspects.setdefault(environment, set(editor.texts))
    return {other: files for other, files in suspects.items() if not _renders_as_before(other, editor.texts)}


def _renders_as_before(environment: Environment, texts: Mapping[Path, str]) -> bool:
    if environment.source is None:
        return False
    try:
        before, after = Context().run(_render_edited_files, environment.source, texts)  # without the user's options
    except ScenarioError:
        return False
    return before == after


def _source_of(case: Case) -> RenderSource:
    """Return the input of *case* without its snapshots."""
    live = [document for document in case.loaded_objects if document.is_live]
    manifests = {document.file for document in case.loaded_objects if not document.is_live}
    snapshots = {document.file for document in live} - manifests
    files = [Path(file) for file in case.file_names if file not in snapshots and os.path.isfile(file)]
    paths = [path for path in _input_paths(case) if str(path) not in snapshots and path.exists()]
    return RenderSource(paths, files, case.render_options, case.variables, bool(case.releases), live)


def _render_edited_files(source: RenderSource, texts: Mapping[Path, str]) -> tuple[Objects, Objects]:
    """Render a copy of *source* as it is, and another with the new *texts*."""
    with (
        TemporaryDirectory(prefix="gxsim-") as temporary,
        shared_load_cache(),  # unedited releases are rendered once
        use_render_options(excluded=source.options.excluded),
    ):
        top = Path(temporary).resolve()
        return _render_copy(source, top / "before", {}), _render_copy(source, top / "after", texts)


def _render_copy(source: RenderSource, top: Path, texts: Mapping[Path, str]) -> Objects:
    """Copy *source* below *top*, write *texts* there, and return the objects that it renders."""
    files, options = [*source.files], source.options
    snapshots = {document.file for document in source.live}
    checkouts = {checkout.root: checkout for checkout in map(find_checkout, source.paths) if checkout}
    if source.has_releases:  # Flux's sources are looked up in the whole repository
        files += (file for root in checkouts for file in _manifest_files(root) if str(file) not in snapshots)
    copy_below(top, [*dict.fromkeys((*files, *options.values))], ())
    _write_texts(top, texts, files)
    copies = [copy for copy in (path_below(top, path) for path in source.paths) if copy.exists()]
    values = [path_below(top, file) for file in options.values]
    with (
        use_render_options(values=values, releases=options.releases, destination=options.destination),
        ExitStack() as stack,
    ):
        for checkout in checkouts.values():
            stack.enter_context(as_checkout_of(path_below(top, checkout.root), checkout.clone or checkout.root))
        try:
            return _by_identity(InputDocuments(source.variables).read_rendered(copies, source.live))
        except ScenarioError as error:
            raise ScenarioError(error.path.replace(str(top), ""), error.problem.replace(str(top), "")) from None


def _input_paths(case: Case) -> list[Path]:
    """Return the paths that the user named, and the manifests that a Scenario among them lists."""
    listed = [Path(case.document.file).parent / name for name in case.scenario.manifests] if case.document else []
    return [*map(Path, case.paths), *listed]


def _manifest_files(root: Path) -> Iterator[Path]:
    files = (folder / name for folder, names in walk_folders(root) for name in names if name.endswith(SUFFIXES))
    return (file for file in files if file.is_file() and not file.is_symlink())


def _write_texts(top: Path, texts: Mapping[Path, str], files: Sequence[Path]) -> None:
    """Write *texts*, which are keyed by real path, under each name by which the copy below *top* has them."""
    real_paths = {file: Path(os.path.realpath(file)) for file in files}
    for real, text in texts.items():
        copies = [file for file, other in real_paths.items() if other == real]
        beside = [file.parent / real.name for file, other in real_paths.items() if other.parent == real.parent]
        for file in copies or beside[:1]:
            path_below(top, file).write_bytes(text.encode())


def _carry_over(before: Any, after: Any, current: Any) -> Any:
    """Return *current* with the differences between *before* and *after*."""
    if before == after:
        return current
    if not (isinstance(before, dict) and isinstance(after, dict) and isinstance(current, dict)):
        return after
    kept = {key: value for key, value in current.items() if key in after or key not in before}
    changed = (key for key in after if before.get(key) != after[key])
    return kept | {key: _carry_over(before.get(key), after[key], current.get(key)) for key in changed}
