"""Find where an input file or folder was moved from, if the old side of a change lacks it."""

import os
from collections import Counter
from collections.abc import Mapping
from difflib import SequenceMatcher
from functools import cache
from itertools import takewhile
from operator import eq
from pathlib import Path

from gxsim.loader.files.files import KUSTOMIZATIONS, SUFFIXES, has_manifests
from gxsim.loader.render.subcharts import CHART

MIN_LINE_SIMILARITY = 0.5  # share of equal lines; the default of git diff --find-renames
MIN_WORD_SIMILARITY = 0.25  # share of equal words, for files with the same name
_RENDERED = (*KUSTOMIZATIONS, CHART)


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
