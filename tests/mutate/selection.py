"""Which lines are mutated, and which tests are near them. Paths are relative to the root of the checkout."""

import re
import subprocess
from collections.abc import Collection, Iterable
from pathlib import Path, PurePosixPath

from tests.mutate.mutants import Mutant, list_mutants

HUNK = re.compile(r"@@ -\S+ \+(?P<first>\d+)(?:,(?P<count>\d+))? @@")

CORPUS = "tests/commands/test_corpus.py"
CORPUS_SOURCES = ("gxsim/analysis/", "gxsim/commands/", "gxsim/report/")


def list_files(root: Path, paths: Iterable[str], pattern: str) -> list[str]:
    """List the files among *paths*, and those that match *pattern* in the folders among them."""
    files = set()
    for path in paths:
        files.update((root / path).rglob(pattern) if (root / path).is_dir() else [root / path])
    return sorted(file.relative_to(root).as_posix() for file in files)


def find_mutants(root: Path, paths: Collection[str], since: str | None) -> list[Mutant]:
    """Find the mutants in *paths*. With a commit *since*, keep those on lines that were changed after it."""
    changed = find_changed_lines(root, paths, since) if since else None
    mutants = []
    for path in list_files(root, paths, "*.py"):
        if changed is None or path in changed:
            mutants += list_mutants(path, (root / path).read_text("utf-8"))
    if changed is None:
        return mutants
    return [mutant for mutant in mutants if not changed[mutant.path].isdisjoint(mutant.lines)]


def find_changed_lines(root: Path, paths: Collection[str], since: str) -> dict[str, set[int]]:
    """Find the new and changed lines of each file, committed or not."""

    def git(*arguments: str) -> list[str]:
        output = subprocess.run(["git", *arguments], cwd=root, check=True, capture_output=True, encoding="utf-8")
        return output.stdout.splitlines()

    changed: dict[str, set[int]] = {}
    options = ("--unified=0", "--no-prefix", "--no-color", "--no-ext-diff", "--find-renames")
    for line in git("diff", *options, "--merge-base", since, "--", *paths):
        if line.startswith("+++ "):
            lines = changed.setdefault(line.removeprefix("+++ "), set())
        elif hunk := HUNK.match(line):
            first = int(hunk["first"])
            lines.update(range(first, first + int(hunk["count"] or 1)))
    for path in git("ls-files", "--others", "--exclude-standard", "--", *paths):
        changed[path] = set(range(1, (root / path).read_bytes().count(b"\n") + 2))
    return changed


def plan_tests(root: Path, sources: Collection[str], named: Collection[str]) -> dict[str, set[str]]:
    """Map each test file to the *sources* that it is to check. The nearest files come first.

    Without *named* tests, a source is checked by the files in its mirror folder and by those that import it.
    The corpus of answers comes last.
    """
    files = list_files(root, ["tests"], "test_*.py")
    folders = {PurePosixPath(file).parent for file in files}
    plan, ranks = {}, {}
    for file in list_files(root, named, "test_*.py") if named else files:
        text = (root / file).read_text("utf-8")
        nearness = {source: _measure_nearness(PurePosixPath(source), file, text, folders) for source in sources}
        near = {source for source, signs in nearness.items() if any(signs) or _is_in_corpus(source, file)}
        if named or near:
            plan[file] = set(sources) if named else near
            ranks[file] = max(nearness.values())
    return {file: plan[file] for file in sorted(plan, key=ranks.get, reverse=True)}


def _is_in_corpus(source: str, test_file: str) -> bool:
    return test_file == CORPUS and source.startswith(CORPUS_SOURCES)


def _measure_nearness(
    source: PurePosixPath, test_file: str, text: str, folders: Collection[PurePosixPath]
) -> tuple[bool, bool, bool]:
    """Tell whether a test file is named after *source*, lies in its mirror folder, and imports it."""
    mirror = PurePosixPath("tests", *source.parts[1:])
    nearest_folder = next((folder for folder in mirror.parents if folder in folders), None)
    is_in_mirror = PurePosixPath(test_file).parent == nearest_folder
    package, module = ".".join(source.parent.parts), source.stem
    imports = rf"{package}\.{module}\b|from {package} import (\([^)]*|.*)\b{module}\b"
    is_importer = package in text and re.search(imports, text) is not None
    return is_in_mirror and module in PurePosixPath(test_file).stem, is_in_mirror, is_importer
