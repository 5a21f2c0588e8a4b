"""Check out the merge base of a git repository, map inputs between the two trees, and make the old one readable.

The merge base is used rather than the tip of the branch, so that what others merged since causes no findings.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from difflib import SequenceMatcher
from functools import cache
from itertools import takewhile
from operator import eq
from pathlib import Path
from tempfile import TemporaryDirectory
from textwrap import shorten
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.files import KUSTOMIZATIONS, SUFFIXES, has_manifests
from gxsim.loader.render.placeholders import prominent_assumption
from gxsim.loader.render.subcharts import (
    CHART,
    SUBCHARTS,
    ChartDependency,
    dependencies_file,
    find_archives,
    local_dependencies,
    read_dependencies,
    read_entries,
    read_mapping,
)
from gxsim.loader.render.tools import MISSING_TOOL
from gxsim.loader.render.unrendered import mask_urls
from gxsim.model.base.notes import Note

EMPTY_LIST = '{"apiVersion": "v1", "kind": "List", "items": []}'
SUBMODULE = "160000 "  # file mode of a submodule in the index (gitformat-index)

MIN_LINE_SIMILARITY = 0.5  # share of equal lines; the default of git diff --find-renames
MIN_WORD_SIMILARITY = 0.25  # share of equal words, for files with the same name
_RENDERED = (*KUSTOMIZATIONS, CHART)
MAX_SINGLE_ATTEMPTS = 8  # files tried singly per error; each attempt renders the old side
MAX_NAMED = 5


def repository_path(file: str) -> str | None:
    """Return the path of *file* from the root of its git repository, or None if it is in none.

    The repository of the working directory takes precedence over a submodule in it. git itself is not needed.
    """
    path = Path(file).resolve()
    for start in (Path.cwd().resolve(), path.parent):
        root = next((folder for folder in (start, *start.parents) if os.path.exists(folder / ".git")), None)
        if root is not None and path.is_relative_to(root):
            return path.relative_to(root).as_posix()
    return None


class BaseTree(NamedTuple):
    """The merge base checked out in *folder*, and the root of the working tree in *top*.

    *old* and *new* are the inputs of each side. *shared* inputs are untracked, and used on both. *moved* maps old paths
    to their new ones, and *added* inputs have no old version.
    """

    top: Path
    folder: Path
    old: list[Path]
    new: list[Path]
    shared: list[Path]
    commit: str
    moved: dict[Path, Path]
    added: list[Path]

    def relative_name(self, file: str) -> str | None:
        """Return the repository-relative path of a *file* in either tree, or None if it is in neither."""
        path = Path(file).resolve()
        return next((path.relative_to(top).as_posix() for top in (self.folder, self.top) if top in path.parents), None)

    def old_path(self, path: Path) -> Path | None:
        """Return where *path* of the working tree is, or would be, in the old tree; None if it is outside."""
        if not path.resolve().is_relative_to(self.top):
            return None
        name = path.resolve().relative_to(self.top)
        origins = (old / name.relative_to(new) for old, new in self.moved.items() if name.is_relative_to(new))
        return self.folder / next(origins, name)

    def write(self, file: Path, content: bytes | None) -> None:
        """Write *content* to a *file* of the old tree, or delete it if None.

        Symlinks out of the tree are not followed.
        """
        if file.parent.resolve().is_relative_to(self.folder) and not file.is_dir():
            file.unlink(missing_ok=True)
            if content is not None:
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(content)


@contextmanager
def checkout_base(base: str, paths: Sequence[Path]) -> Iterator[BaseTree]:
    """Check out the merge base of *base* and HEAD for the duration of the context, with *paths* as the inputs.

    Raises ScenarioError outside a repository, or if the clone lacks the commit.
    """
    where = Argument("base", base)
    result = _git("rev-parse", "--show-toplevel")
    if result.returncode:
        raise ScenarioError(where, f"must run inside a git repository: {result.stderr.strip()}")
    top, commit = Path(result.stdout.removesuffix("\n")).resolve(), _merge_base(base)
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        folder, index = Path(temporary).resolve() / "base", Path(temporary) / "index"
        _check_out(top, commit, folder, index=index, inputs=[path.resolve() for path in paths], where=where)
        tree, empty = BaseTree(top, folder, [], [], [], commit, {}, []), Path(temporary) / "nothing.json"
        empty.write_text(EMPTY_LIST, encoding="utf-8")
        for path in paths:
            _add_input(tree, path, paths)
        yield tree._replace(old=tree.old or [empty], new=tree.new or [empty])


def _check_out(top: Path, commit: str, folder: Path, *, index: Path, inputs: Sequence[Path], where: Argument) -> None:
    """Check out *commit* of the repository at *top* into *folder*, with the submodules that the clone has."""
    index.unlink(missing_ok=True)
    # Not git archive, which leaves out what .gitattributes marks export-ignore.
    for arguments in (("read-tree", commit), ("checkout-index", "--all", f"--prefix={folder}/")):
        if (done := _git("-C", str(top), *arguments, index=index)).returncode:
            raise ScenarioError(where, f"git {arguments[0]} failed: {done.stderr.strip()}")
    if not (folder / ".gitmodules").is_file():
        return
    now = _submodules(top)
    for name, old in _submodules(top, index).items():
        submodule = top / name
        is_cloned = (submodule / ".git").exists()
        if is_cloned and not _git("-C", str(submodule), "cat-file", "-e", f"{old}^{{commit}}").returncode:
            _check_out(submodule, old, folder / name, index=index, inputs=inputs, where=where)
        elif now.get(name, old) != old and any(
            submodule.is_relative_to(path) or path.is_relative_to(submodule) for path in inputs
        ):
            command = ["-C", str(submodule), "fetch", "origin", old] if is_cloned else ["submodule", "update", "--init"]
            advice = f"fetch it with: {shlex.join(['git', *command])}"
            raise ScenarioError(where, f"this clone lacks the old commit of the submodule {name}; {advice}")


def _submodules(top: Path, index: Path | None = None) -> dict[str, str]:
    """Map the path of each submodule to its commit in *index*, or in the user's index by default."""
    entries = _git("-C", str(top), "ls-files", "--stage", "-z", index=index).stdout.split("\0")
    links = (entry.partition("\t") for entry in entries if entry.startswith(SUBMODULE))
    return {name: fields.split()[1] for fields, _, name in links}


def list_changed_files(tree: BaseTree) -> list[str]:
    """Return the paths that differ from the merge base. Untracked files count unless git ignores them."""
    queries = (
        ("diff", "--name-only", "--no-renames", "-z", tree.commit, "--"),
        ("ls-files", "--others", "--exclude-standard", "-z"),
    )
    names = set[str]()
    for arguments in queries:
        if (done := _git("-C", str(tree.top), *arguments)).returncode:
            raise ScenarioError(Argument("base"), f"git {arguments[0]} failed: {done.stderr.strip()}")
        names.update(done.stdout.split("\0"))
    return sorted(names - {""})


def with_inputs(tree: BaseTree, paths: Sequence[Path]) -> BaseTree:
    """Return a copy of *tree* with *paths* as its inputs."""
    other = tree._replace(old=[], new=[], shared=[], moved={}, added=[])
    for path in paths:
        _add_input(other, path, paths)
    return other


def share_ignored(tree: BaseTree, folder: Path, files: Sequence[Path]) -> list[Path]:
    """Copy the git-ignored *files* of *folder* into the old tree, if it has that folder, and return those copied."""
    old = tree.old_path(folder)
    if old is None or not old.is_dir():
        return []
    shared = []
    for file in files:
        name, copy = tree.relative_name(str(file)), tree.old_path(file)
        if not name or not copy or os.path.lexists(copy) or tree.folder not in copy.resolve().parents:
            continue
        if _is_ignored(tree, name):
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(file, copy)
            shared.append(file)
    return shared


def _is_ignored(tree: BaseTree, name: str) -> bool:
    return not _git("-C", str(tree.top), "check-ignore", "--quiet", "--", name).returncode


def _add_input(tree: BaseTree, path: Path, inputs: Sequence[Path]) -> None:
    """Append *path*, one of *inputs*, to ``tree.old`` and ``tree.new`` where it exists, following git moves.

    An untracked path is added to both.
    """
    name = "." if path.resolve() == tree.top else tree.relative_name(str(path))
    old = _resolve_in_old_tree(tree, path)
    is_new = has_manifests(path) and not (old and has_manifests(old))
    if name is not None and is_new and (origins := _origins(tree, name)):
        others = [other for input_path in inputs if (other := _resolve_in_old_tree(tree, input_path))]
        for origin, part in origins.items():
            if not any((tree.folder / origin).is_relative_to(other) for other in (*others, *tree.old) if other != old):
                tree.old.append(tree.folder / origin)
                tree.moved[origin] = part
        tree.new.append(path)
        return
    if old and has_manifests(path) != has_manifests(old):
        side, existing = (tree.new, path) if is_new else (tree.old, old)
        side.append(existing)
        return
    if old:
        tree.old.append(old)
    elif name is not None and _git("-C", str(tree.top), "ls-files", "--", f":(literal){name}").stdout:
        tree.added.append(path)
    else:
        tree.old.append(path)
        tree.shared.append(path)
    if path.exists() or not old:
        tree.new.append(path)


def _resolve_in_old_tree(tree: BaseTree, path: Path) -> Path | None:
    """Resolve *path* in the old tree, where symlinks may have pointed elsewhere; None if it did not exist."""
    for whole in (path.absolute(), path.resolve()):
        if whole.is_relative_to(tree.top):
            old = Path(os.path.realpath(tree.folder / whole.relative_to(tree.top)))
            if old.exists() and old.is_relative_to(tree.folder):
                return old
    return None


def _origins(tree: BaseTree, name: str) -> dict[Path, Path]:
    """Map the old paths that were moved to *name*, by commits or in the working tree, to their new paths."""
    arguments = ("diff", "--name-status", "-z", "--find-renames", "--diff-filter=DR", tree.commit, "--")
    fields, gone = iter(_git("-C", str(tree.top), *arguments).stdout.split("\0")[:-1]), dict[Path, Path | None]()
    for status in fields:
        file = Path(next(fields))
        gone[file] = Path(next(fields)) if status.startswith("R") else None
    if not gone or _is_ignored(tree, name):
        return {}
    return find_origins(Path(name), old=tree.folder, new=tree.top, gone=gone)


def _merge_base(base: str) -> str:
    """Return the merge base of *base* and HEAD. Raises ScenarioError, with the fetch command if that would help."""
    where = Argument("base", base)
    is_shallow = _git("rev-parse", "--is-shallow-repository").stdout.strip() == "true"
    remote, _, branch = base.partition("/")
    is_remote = bool(branch) and remote in _git("remote").stdout.split()
    source = [remote, f"+refs/heads/{branch}:refs/remotes/{base}"] if is_remote else ["origin", base]
    options = ["--unshallow"] if is_shallow else []
    fetch = shlex.join(["git", "fetch", *options, *source])
    commit = _git("rev-parse", "--verify", "--quiet", "--end-of-options", f"{base}^{{commit}}")
    if commit.returncode:
        raise ScenarioError(where, f"this clone does not have that commit; fetch it with: {fetch}")
    common = _git("merge-base", commit.stdout.strip(), "HEAD")
    if common.returncode and is_shallow:
        raise ScenarioError(where, f"this clone lacks the merge base with HEAD; fetch it with: {fetch}")
    if common.returncode:
        raise ScenarioError(where, "it has no commit in common with HEAD")
    return common.stdout.strip()


def _git(*arguments: str, index: Path | None = None) -> subprocess.CompletedProcess[str]:
    """Run git and capture its output. With *index*, that file is used instead of the user's index.

    The output is decoded as file names are. On Windows that is UTF-8, whatever the locale.
    """
    environment = os.environ | ({"GIT_INDEX_FILE": str(index)} if index else {})
    try:
        return subprocess.run(
            ["git", *arguments],
            capture_output=True,
            encoding=sys.getfilesystemencoding(),
            errors="surrogateescape",
            env=environment,
            check=False,
        )
    except FileNotFoundError:
        raise ScenarioError(Argument("base"), "needs git, which is not on the PATH; or name OLD and NEW") from None


def find_origins(name: Path, *, old: Path, new: Path, gone: Mapping[Path, Path | None]) -> dict[Path, Path]:
    """Map the paths in the tree *old* that became *name*, or a part of it, to their paths in the tree *new*.

    *gone* maps the files that only *old* has to their new name according to git, if any. Git's rename detection is not
    enough: it misses short edited files, and may pick a file of another environment that has the new content.
    """
    candidates = [file for file in gone if _is_input_file(file) and (old / file).is_file()]

    @cache
    def parts(file: Path, *, words: bool) -> Counter[bytes]:
        return Counter(file.read_bytes().split() if words else filter(None, file.read_bytes().splitlines()))

    def similarity(before: Path, after: Path, *, words: bool) -> float:
        """Return the share (0 to 1) of lines, or of *words*, that an old and a new file have in common."""
        small, large = sorted(file.stat().st_size for file in (old / before, new / after))
        if large > 100 * small:  # avoids reading a snapshot
            return 0.0
        old_parts, new_parts = parts(old / before, words=words), parts(new / after, words=words)
        return 2 * (old_parts & new_parts).total() / max(old_parts.total() + new_parts.total(), 1)

    def origin(file: Path) -> Path | None:
        """Return the removed file that most likely became *file*, or None if none is similar enough."""

        def fit(candidate: Path) -> tuple[int, bool, float]:
            """Score *candidate* as the origin of the file; higher is better.

            Compare the number of equal trailing path parts, then whether one differing name contains the other, then
            the similarity of paths and content.
            """
            common_suffix = [*takewhile(bool, map(eq, candidate.parts[::-1], file.parts[::-1], strict=False))]
            only_old = "/".join(part for part in candidate.parts if part not in file.parts)
            only_new = "/".join(part for part in file.parts if part not in candidate.parts)
            short, long = sorted((Path(only_old).stem, Path(only_new).stem), key=len)  # as in prod and production
            return (
                len(common_suffix),
                bool(short) and short in long,
                SequenceMatcher(None, only_old, only_new).ratio() + similarity(candidate, file, words=True),
            )

        same_name = [path for path in candidates if path.name == file.name]
        similar = [path for path in same_name if similarity(path, file, words=True) >= MIN_WORD_SIMILARITY]
        similar += [path for path in candidates if gone[path] == file]
        similar = similar or [path for path in candidates if similarity(path, file, words=False) >= MIN_LINE_SIMILARITY]
        return max(similar, key=fit, default=None)

    if not candidates:
        return {}
    if (new / name).is_file():
        return {before: name} if (before := origin(name)) else {}
    origins = dict[Path, Path]()
    for folder, subfolders, names in os.walk(new / name):
        subfolders[:] = sorted(subfolder for subfolder in subfolders if not subfolder.startswith("."))
        files = [
            Path(folder, file_name).relative_to(new) for file_name in sorted(names) if Path(folder, file_name).is_file()
        ]
        heads = [(before, file) for file in files if file.name in _RENDERED and (before := origin(file))]
        if heads := [pair for pair in heads if pair[0].name in _RENDERED][:1]:
            subfolders.clear()
        pairs = heads or [(before, file) for file in files if _is_input_file(file) and (before := origin(file))]
        origins.update(pair for move in pairs if (pair := _widen_to_folders(*move, name=name, old=old, new=new)))
    return {
        before: after for before, after in origins.items() if not any(parent in origins for parent in before.parents)
    }


def _is_input_file(file: Path) -> bool:
    return file.suffix in SUFFIXES or file.name in _RENDERED


def _widen_to_folders(before: Path, after: Path, *, name: Path, old: Path, new: Path) -> tuple[Path, Path] | None:
    """Widen the move of the file *before* to the largest folders that moved with it, up to *name*.

    Returns None if the file was part of a chart that stayed in place.
    """
    for folder in before.parents:
        heads = [folder / file_name for file_name in _RENDERED if (old / folder / file_name).is_file()]
        if heads and not (new / heads[0]).exists() and (before.name not in _RENDERED or before.parent == folder):
            before, after = (
                folder,
                after.parents[min(len(before.relative_to(folder).parts), len(after.relative_to(name).parts)) - 1],
            )
            break
        if folder / CHART in heads:
            return None
    while after != name and before.parent.parts and not has_manifests(new / before.parent):
        if (old / before).is_dir() and before.name != after.name:
            break
        before, after = before.parent, after.parent
    return before, after


def resolve_dependencies(tree: BaseTree, files: Sequence[Path], ignored: Sequence[Path]) -> list[Note]:
    """Edit the old copy of each chart among *files* so that it renders with the available dependency archives.

    *ignored* are the git-ignored archives, which exist only in the working tree. Return notes on what is thus
    unchecked.
    """
    notes = list[Note]()
    for new in dict.fromkeys(file.parent for file in files if file.name == CHART):
        old = tree.old_path(new)
        if old and (old / CHART).is_file():
            with suppress(ScenarioError):  # raised again when the chart is rendered
                notes += _adapt_old_chart(tree, old, new, ignored)
    return notes


def _adapt_old_chart(tree: BaseTree, old: Path, new: Path, ignored: Sequence[Path]) -> Iterator[Note]:
    """Edit the dependency list of the *old* chart so that it renders with the archives that are available."""
    before, after, local = read_dependencies(old), read_dependencies(new), local_dependencies(old)
    for name in {dependency.name for dependency in after} - {dependency.name for dependency in before}:
        for file in (file for file in find_archives(new, name) if file in ignored):
            (old / SUBCHARTS / file.name).unlink(missing_ok=True)  # Helm also renders unlisted archives
    file, kept = dependencies_file(old), []
    entries = read_entries(file)
    for dependency, entry in zip(before, entries, strict=True):
        subject = f"dependency {dependency.alias or dependency.name} of chart {tree.relative_name(str(new))}"
        same_name = [other for other in after if other.name == dependency.name]
        current = max(same_name, key=lambda other: other.alias == dependency.alias, default=None)
        content = _dependency_content(old, dependency.name)
        is_shared = bool(content) and content == _dependency_content(new, dependency.name)
        if current and _origin(current) == _origin(dependency):
            kept.append(entry)
        elif not content and dependency not in local:
            yield prominent_assumption(
                subject, f"not checked: this clone lacks the old version {dependency.locked or dependency.version}"
            )
        elif is_shared and not current and dependency not in local:
            kept.append(entry)
            yield prominent_assumption(
                subject, "removal not checked: the archive is still there; run helm dependency build"
            )
        elif is_shared and current and dependency not in local and current not in local_dependencies(new):
            # Helm ignores the alias and condition if the version differs.
            kept.append(entry | {"version": current.version})
            origins = zip(_origin(dependency), _origin(current), strict=True)
            change = next(f"{a or 'none'} to {b or 'none'}" for a, b in origins if a != b)
            yield prominent_assumption(
                subject, f"the change from {mask_urls(change)} is not checked: both sides use the current archive"
            )
        else:
            kept.append(entry)
    if kept != entries:
        tree.write(file, json.dumps(read_mapping(file) | {"dependencies": kept}, default=str).encode())


def _dependency_content(chart: Path, name: str) -> list[bytes]:
    """Return the bytes that identify the dependency *name* in *chart*: its archives, or its unpacked Chart.yaml."""
    unpacked = (file for file in sorted(chart.glob(f"{SUBCHARTS}/*/{CHART}")) if read_mapping(file).get("name") == name)
    return [file.read_bytes() for file in (*find_archives(chart, name), *unpacked)]


def _origin(dependency: ChartDependency) -> tuple[str, str, str]:
    return dependency.version, dependency.locked, dependency.repository


def repair_base(tree: BaseTree, files: Mapping[Path, Path], read_old: Callable[[], object]) -> list[Note]:
    """Replace old *files* with their new versions until *read_old* raises no ScenarioError.

    Returns a note that names the replaced files, or no note if that did not help.
    """

    def problem_now() -> str:
        try:
            read_old()
        except ScenarioError as error:
            return re.sub(r"\S*/gxsim-\w+/\w+/?", "", str(error))
        return ""

    def name_of(file: Path) -> str:
        return file.relative_to(tree.folder).as_posix()

    edited = {old: _content(new) for old, new in files.items() if _content(old) != _content(new)}
    replaced, problem = list[Path](), problem_now()
    first_problem = problem
    while problem and edited and MISSING_TOOL not in problem:
        ranks = {file: _suspicion(name_of(file), problem) for file in edited}
        suspects = sorted(edited, key=ranks.__getitem__, reverse=True)
        groups = [[file] for file in suspects[:MAX_SINGLE_ATTEMPTS]] + [
            [file for file in suspects if any(ranks[file])],
            suspects,
        ]
        for group in filter(None, groups):
            before = {file: _content(file) for file in group}
            for file in group:
                tree.write(file, edited[file])
            if (remaining_problem := problem_now()) != problem or group is suspects:
                break
            for file, content in before.items():
                tree.write(file, content)
        replaced, problem = replaced + group, remaining_problem
        edited = {file: content for file, content in edited.items() if file not in group}
    if problem or not replaced:
        return []
    names = ", ".join(map(name_of, replaced[:MAX_NAMED]))
    if len(replaced) > MAX_NAMED:
        names += f" and {len(replaced) - MAX_NAMED} more"
    cause = shorten(re.split(r" Use --debug|; if a value", first_problem)[0], 200, placeholder=" …")  # drop the advice
    return [prominent_assumption(names, f"not checked, because the old version cannot be read ({cause})")]


def _suspicion(name: str, problem: str) -> tuple[bool, bool, bool]:
    """Return whether the error *problem* mentions the file's path, its base name, and a folder that contains it."""
    return name in problem, os.path.basename(name) in problem, name.startswith(problem.partition(":")[0] + "/")


def _content(file: Path) -> bytes | None:
    return file.read_bytes() if file.is_file() else None
