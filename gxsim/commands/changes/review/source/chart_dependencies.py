"""Handle chart dependencies whose archives git ignores, so that a clone has only those of the new side."""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from gxsim.commands.changes.review.source.repository import BaseTree
from gxsim.errors import ScenarioError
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
from gxsim.loader.render.unrendered import mask_urls
from gxsim.model.base.notes import Note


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
