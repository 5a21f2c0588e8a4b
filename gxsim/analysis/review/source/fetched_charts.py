"""Handle chart dependencies whose archives git ignores, so that a clone has only those of the new side."""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from gxsim.analysis.review.source.repository import BaseTree
from gxsim.errors import ScenarioError
from gxsim.loader.render.placeholders import doubt
from gxsim.loader.render.subcharts import (
    CHART,
    SUBCHARTS,
    Dependency,
    archives_of,
    dependencies_of,
    entries_in,
    file_of_dependencies,
    local_dependencies,
    mapping_in,
)
from gxsim.model.base.notes import Note


def settle_dependencies(tree: BaseTree, files: Sequence[Path], ignored: Sequence[Path]) -> list[Note]:
    """Adapt the old side of each chart among *files* to the *ignored* archives, and note what is thus unchecked."""
    notes = list[Note]()
    for new in dict.fromkeys(file.parent for file in files if file.name == CHART):
        old = tree.old_path(new)
        if old and (old / CHART).is_file():
            with suppress(ScenarioError):  # raised again when the chart is rendered
                notes += _settle(tree, old, new, ignored)
    return notes


def _settle(tree: BaseTree, old: Path, new: Path, ignored: Sequence[Path]) -> Iterator[Note]:
    """Edit the dependency list of the *old* chart so that it renders with the archives that are available."""
    before, after, local = dependencies_of(old), dependencies_of(new), local_dependencies(old)
    for name in {dependency.name for dependency in after} - {dependency.name for dependency in before}:
        for file in (file for file in archives_of(new, name) if file in ignored):
            (old / SUBCHARTS / file.name).unlink(missing_ok=True)  # Helm also renders unlisted archives
    file, kept = file_of_dependencies(old), []
    entries = entries_in(file)
    for dependency, entry in zip(before, entries, strict=True):
        subject = f"dependency {dependency.alias or dependency.name} of chart {tree.name_of(str(new))}"
        same_name = [other for other in after if other.name == dependency.name]
        current = max(same_name, key=lambda other: other.alias == dependency.alias, default=None)
        content = _packed(old, dependency.name)
        is_shared = bool(content) and content == _packed(new, dependency.name)
        if current and _origin(current) == _origin(dependency):
            kept.append(entry)
        elif not content and dependency not in local:
            yield doubt(
                subject, f"not checked: this clone lacks the old version {dependency.locked or dependency.version}"
            )
        elif is_shared and not current and dependency not in local:
            kept.append(entry)
            yield doubt(subject, "removal not checked: the archive is still there; run helm dependency build")
        elif is_shared and current and dependency not in local and current not in local_dependencies(new):
            kept.append(
                entry | {"version": current.version}
            )  # Helm ignores the alias and condition if the version differs
            change = next(
                f"{a or 'none'} to {b or 'none'}"
                for a, b in zip(_origin(dependency), _origin(current), strict=True)
                if a != b
            )
            yield doubt(subject, f"the change from {change} is not checked: both sides use the current archive")
        else:
            kept.append(entry)
    if kept != entries:
        tree.write(file, json.dumps(mapping_in(file) | {"dependencies": kept}, default=str).encode())


def _packed(chart: Path, name: str) -> list[bytes]:
    """Return the bytes that identify the dependency *name* in *chart*: its archives, or its unpacked Chart.yaml."""
    unpacked = (file for file in sorted(chart.glob(f"{SUBCHARTS}/*/{CHART}")) if mapping_in(file).get("name") == name)
    return [file.read_bytes() for file in (*archives_of(chart, name), *unpacked)]


def _origin(dependency: Dependency) -> tuple[str, str, str]:
    return dependency.version, dependency.locked, dependency.repository
