"""Resolve chart dependencies. Local ones (``file://``) are taken from their folders, not from their archives."""

import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.loader.files.documents import read_documents

CHART, VALUES, SUBCHARTS = "Chart.yaml", "values.yaml", "charts"
_LOCAL = "file://"  # helm.sh/docs/helm/helm_dependency


class ChartDependency(NamedTuple):
    """An entry of ``dependencies``. ``locked`` is the version in the lock file."""

    name: str
    alias: str
    version: str
    repository: str
    locked: str


def read_mapping(file: Path) -> dict[str, Any]:
    """Return the first mapping in *file*, or {}. Raises ScenarioError."""
    return next((document.value for document in read_documents([file]) if isinstance(document.value, dict)), {})


def dependencies_file(chart: Path) -> Path:
    """Return the file that lists the dependencies: requirements.yaml in apiVersion v1, otherwise Chart.yaml."""
    return chart / "requirements.yaml" if (chart / "requirements.yaml").is_file() else chart / CHART


def read_entries(file: Path, key: str = "dependencies") -> list[dict[str, Any]]:
    """Return the mappings that *file* lists under *key*, or [] if the file is missing or empty."""
    entries = read_mapping(file).get(key) if file.is_file() and file.read_bytes().strip() else None
    return [entry for entry in entries if isinstance(entry, dict)] if isinstance(entries, list) else []


def read_dependencies(chart: Path) -> list[ChartDependency]:
    """Return the dependencies of the chart in the folder *chart*. Raises ScenarioError."""
    file = dependencies_file(chart)
    locked = {str(entry.get("name")): str(entry.get("version")) for entry in read_entries(file.with_suffix(".lock"))}
    fields = ([str(entry.get(key) or "") for key in ChartDependency._fields[:-1]] for entry in read_entries(file))
    return [ChartDependency(name, alias, version, url, locked.get(name, "")) for name, alias, version, url in fields]


def find_archives(chart: Path, name: str) -> list[Path]:
    """Return the archives of the dependency *name* in *chart*, in any version."""
    pattern = re.compile(rf"{re.escape(name)}-v?\d+(\.\d+)*([-+].*)?\.tgz")
    return [file for file in sorted((chart / SUBCHARTS).glob("*.tgz")) if pattern.fullmatch(file.name)]


def local_dependencies(chart: Path) -> dict[ChartDependency, Path]:
    """Map each ``file://`` dependency of *chart* to its folder, if that holds a chart."""
    named = (dependency for dependency in read_dependencies(chart) if dependency.repository.startswith(_LOCAL))
    folders = {
        dependency: Path(os.path.normpath(chart / dependency.repository.removeprefix(_LOCAL))) for dependency in named
    }
    return {dependency: folder for dependency, folder in folders.items() if (folder / CHART).is_file()}


def chart_files(chart: Path, ancestors: tuple[Path, ...] = ()) -> list[Path]:
    """Return the files of *chart*, then those of its local dependencies. *ancestors* guards against cycles."""
    if chart.resolve() in ancestors:
        return []
    files = sorted(path for path in chart.rglob("*") if path.is_file() and ".git" not in path.relative_to(chart).parts)
    for owner in (chart, *_subchart_folders(chart)):
        for dependency, folder in local_dependencies(owner).items():
            replaced = find_archives(owner, dependency.name)
            files = [file for file in files if file not in replaced] + chart_files(
                folder, (*ancestors, chart.resolve())
            )
    return [*dict.fromkeys(files)]


def _subchart_folders(chart: Path) -> Iterator[Path]:
    """Yield the unpacked subcharts of *chart*, at any depth."""
    for file in sorted(chart.glob(f"{SUBCHARTS}/*/{CHART}")):
        yield file.parent
        yield from _subchart_folders(file.parent)


def vendor_dependencies(chart: Path, copy: Path) -> Path:
    """Return the folder to render: *chart*, or a new *copy* that includes its local dependencies if it has any."""
    if not any(map(local_dependencies, (chart, *_subchart_folders(chart)))):
        return chart
    _copy_chart(chart, copy, ())
    return copy


def _copy_chart(chart: Path, copy: Path, ancestors: tuple[Path, ...]) -> None:
    """Copy *chart* to *copy*, replacing the archives of local dependencies with their folders."""
    if chart.resolve() in ancestors:
        return
    local = local_dependencies(chart)
    inner = {folder.resolve(): folder.name for folder in _subchart_folders(chart) if folder.parent.parent == chart}
    replaced = {file.name for dependency in local for file in find_archives(chart, dependency.name)} | {*inner.values()}

    def left_out(folder: str, names: list[str]) -> set[str]:
        broken = {name for name in names if not Path(folder, name).exists()}
        return {".git", *broken, *(replaced if Path(folder) == chart / SUBCHARTS else ())}

    shutil.copytree(chart, copy, ignore=left_out, copy_function=shutil.copyfile, dirs_exist_ok=True)
    names = {dependency.name for dependency in local}
    folders = [folder for folder, name in inner.items() if name not in names] + [*map(Path.resolve, local.values())]
    # Helm identifies a subchart by its Chart.yaml, not its folder
    for number, folder in enumerate(dict.fromkeys(folders)):
        _copy_chart(
            folder,
            copy / SUBCHARTS / inner.get(folder, f"{folder.name.lstrip('._')}-{number}"),
            (*ancestors, chart.resolve()),
        )


def template_file(chart: Path, name: str) -> Path:
    """Return the source file of the template that Helm calls *name*, or the enclosing Chart.yaml if it is packed."""
    if match := re.fullmatch(rf"{SUBCHARTS}/([^/]+)/(.+)", name):
        folders = {
            dependency.alias or dependency.name: folder for dependency, folder in local_dependencies(chart).items()
        }
        folder = folders.get(match[1], chart / SUBCHARTS / match[1])
        if (folder / CHART).is_file():
            return template_file(folder, match[2])
    return chart / name if (chart / name).is_file() else chart / CHART
