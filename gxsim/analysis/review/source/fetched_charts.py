"""Dependencies of charts of which a clone has one archive for both sides of a change, as where git ignores it."""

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
    """Let the old side of each chart among *files* do with the *ignored* archives; says what is not judged for that."""
    notes = list[Note]()
    for new in dict.fromkeys(file.parent for file in files if file.name == CHART):
        old = tree.old_path(new)
        if old and (old / CHART).is_file():
            with suppress(ScenarioError):  # raised where the chart is rendered
                notes += _settle(tree, old, new, ignored)
    return notes


def _settle(tree: BaseTree, old: Path, new: Path, ignored: Sequence[Path]) -> Iterator[Note]:
    before, after, local = dependencies_of(old), dependencies_of(new), local_dependencies(old)
    for name in {one.name for one in after} - {one.name for one in before}:
        for file in (file for file in archives_of(new, name) if file in ignored):
            (old / SUBCHARTS / file.name).unlink(missing_ok=True)  # Helm renders an archive that is not listed, too
    file, kept = file_of_dependencies(old), []
    entries = entries_in(file)
    for one, entry in zip(before, entries, strict=True):
        subject = f"dependency {one.alias or one.name} of chart {tree.name_of(str(new))}"
        alike = [other for other in after if other.name == one.name]
        now = max(alike, key=lambda other: other.alias == one.alias, default=None)
        content = _packed(old, one.name)
        is_shared = bool(content) and content == _packed(new, one.name)
        if now and _origin(now) == _origin(one):
            kept.append(entry)
        elif not content and one not in local:
            yield doubt(subject, f"not checked: this clone lacks the old version {one.locked or one.version}")
        elif is_shared and not now and one not in local:
            kept.append(entry)
            yield doubt(subject, "removal not checked: the archive is still there; run helm dependency build")
        elif is_shared and now and one not in local and now not in local_dependencies(new):
            kept.append(entry | {"version": now.version})  # Helm drops the alias and condition of another version
            change = next(
                f"{a or 'none'} to {b or 'none'}" for a, b in zip(_origin(one), _origin(now), strict=True) if a != b
            )
            yield doubt(subject, f"the change from {change} is not checked: both sides use the current archive")
        else:
            kept.append(entry)
    if kept != entries:
        tree.write(file, json.dumps(mapping_in(file) | {"dependencies": kept}, default=str).encode())


def _packed(chart: Path, name: str) -> list[bytes]:
    """What tells the version of the dependency *name* in *chart*: its archives, or the Chart.yaml of its folder."""
    unpacked = (file for file in sorted(chart.glob(f"{SUBCHARTS}/*/{CHART}")) if mapping_in(file).get("name") == name)
    return [file.read_bytes() for file in (*archives_of(chart, name), *unpacked)]


def _origin(dependency: Dependency) -> tuple[str, str, str]:
    return dependency.version, dependency.locked, dependency.repository
