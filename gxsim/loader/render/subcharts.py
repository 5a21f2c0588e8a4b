"""Resolve chart dependencies.

Local ones (``file://``) are taken from their folders, not from their archives. Remote ones that a chart does not
include come from the chart cache.

An archive in ``charts/`` takes precedence over the cache. If git ignores that archive, both sides of a diff use it, so
a version bump is not evaluated.
"""

import os
import re
import shutil
import tarfile
from collections.abc import Iterable, Iterator
from contextlib import suppress
from io import BytesIO
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.loader.files.reader import read_documents
from gxsim.loader.render.chart_cache import cached_chart, is_pinned
from gxsim.loader.render.checkout import Checkout, UnsafeInput, find_checkout
from gxsim.loader.render.path_patterns import is_unrelated
from gxsim.loader.render.unrendered import CannotRender, RemoteSource, UnrenderedPart
from gxsim.util.nested_fields import list_at

CHART, VALUES, SUBCHARTS = "Chart.yaml", "values.yaml", "charts"
_LOCAL = "file://"  # helm.sh/docs/helm/helm_dependency
_SCHEMA = "values.schema.json"
_EXTERNAL_REFERENCE = re.compile(
    rb'"\$(?:ref|dynamicRef|recursiveRef)"\s*:\s*"[^#]|"\$schema"\s*:\s*"(?!https?://json-schema\.org/)'
)
_MAX_ARCHIVE_DEPTH = 8


class ChartDependency(NamedTuple):
    """An entry of ``dependencies``. ``locked`` is the version in the lock file."""

    name: str
    alias: str
    version: str
    repository: str
    locked: str


class RemoteCharts(NamedTuple):
    """The cached ``folders`` of remote dependencies, and the ``gaps`` of those that are unavailable."""

    folders: list[Path]
    gaps: list[UnrenderedPart]


def read_mapping(file: Path) -> dict[str, Any]:
    """Return the first mapping in *file*, or {}. Raises ScenarioError."""
    if os.path.isfile(file) and not file.read_bytes().strip():
        return {}
    return next((document.value for document in read_documents([file]) if isinstance(document.value, dict)), {})


def dependencies_file(chart: Path) -> Path:
    """Return the file that lists the dependencies: requirements.yaml in apiVersion v1, otherwise Chart.yaml."""
    return chart / "requirements.yaml" if (chart / "requirements.yaml").is_file() else chart / CHART


def read_entries(file: Path, key: str = "dependencies") -> list[dict[str, Any]]:
    """Return the mappings that *file* lists under *key*, or [] if the file is missing or empty."""
    entries = list_at(read_mapping(file), key) if file.is_file() else []
    return [entry for entry in entries if isinstance(entry, dict)]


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


def chart_files(chart: Path, checkout: Checkout | None = None, ancestors: tuple[Path, ...] = ()) -> list[Path]:
    """Return the files of *chart*, then those of its local dependencies. *ancestors* guards against cycles.

    Raises UnsafeInput if a link or dependency leaves *checkout*, which defaults to the repository around *chart*.
    """
    if chart.resolve() in ancestors:
        return []
    checkout = checkout or find_checkout(chart)
    if checkout:
        checkout.confine(chart, str(dependencies_file(ancestors[-1])) if ancestors else str(chart))
    files = sorted(_walk_files(chart, checkout, ()))
    for owner in (chart, *_subchart_folders(chart)):
        for dependency, folder in local_dependencies(owner).items():
            replaced = find_archives(owner, dependency.name)
            files = [file for file in files if file not in replaced]
            files += chart_files(folder, checkout, (*ancestors, chart.resolve()))
    return [*dict.fromkeys(files)]


def template_inputs(files: Iterable[Path]) -> list[Path]:
    """Return those *files* of charts that affect every release: all but documentation and alternative values."""
    return [file for file in files if not is_unrelated(file) and not _is_alternative_values(file)]


def _is_alternative_values(file: Path) -> bool:
    return bool(re.fullmatch(r"values[-._].+\.ya?ml", file.name)) and (file.parent / CHART).is_file()


def _walk_files(folder: Path, checkout: Checkout | None, ancestors: tuple[str, ...]) -> Iterator[Path]:
    """Yield the files in *folder*, following symbolic links as Helm does."""
    real = os.path.realpath(folder)
    if real in ancestors:
        raise UnsafeInput(str(folder), "cycle of symbolic links; remove the link")
    for entry in os.scandir(folder) if os.path.isdir(folder) else ():
        path = folder / entry.name
        if checkout and entry.is_symlink() and os.path.exists(path):
            checkout.confine(path, str(path))
        if entry.name != ".git" and os.path.isdir(path):
            yield from _walk_files(path, checkout, (*ancestors, real))
        elif entry.name != ".git" and os.path.isfile(path):
            yield path


def find_remote_charts(chart: Path, ancestors: tuple[Path, ...] = ()) -> RemoteCharts:
    """Look up the remote dependencies that *chart* and its local dependencies do not include."""
    remote = _own_remote_charts(chart)
    for folder in local_dependencies(chart).values():
        if folder.resolve() not in (*ancestors, chart.resolve()):
            inner = find_remote_charts(folder, (*ancestors, chart.resolve()))
            remote = RemoteCharts(remote.folders + inner.folders, remote.gaps + inner.gaps)
    return remote


def _own_remote_charts(chart: Path) -> RemoteCharts:
    remote = RemoteCharts([], [])
    dependencies = [entry for entry in read_dependencies(chart) if entry.repository and _LOCAL not in entry.repository]
    unpacked = {read_mapping(file).get("name") for file in chart.glob(f"{SUBCHARTS}/*/{CHART}") if dependencies}
    for name, _, version, repository, locked in dependencies:
        if name not in unpacked and not find_archives(chart, name):
            source = RemoteSource(name, version if is_pinned(version) else locked or version, repository)
            try:
                remote.folders.append(cached_chart(source))
            except CannotRender as error:
                remote.gaps.append(error.gap)
    return remote


def _subchart_folders(chart: Path) -> Iterator[Path]:
    """Yield the unpacked subcharts of *chart*, at any depth."""
    for file in sorted(chart.glob(f"{SUBCHARTS}/*/{CHART}")):
        yield file.parent
        yield from _subchart_folders(file.parent)


def copy_chart(chart: Path, copy: Path) -> None:
    """Copy *chart* with its dependencies, omitting the schemas that would make Helm read URLs or other files."""
    _copy_chart(chart, copy, ())
    for file in [*copy.rglob(_SCHEMA)]:
        if file.is_file() and _has_external_reference(file.read_bytes()):
            file.unlink()
    for file in (file for file in copy.rglob("*.tgz") if file.is_file()):
        file.write_bytes(_without_external_schemas(file.read_bytes(), 0))


def _has_external_reference(schema: bytes) -> bool:
    """Return True if *schema* may refer to another one. Escapes could hide a reference."""
    return bool(_EXTERNAL_REFERENCE.search(schema) or re.search(rb"\\u00(24|[4-7])", schema))


def _without_external_schemas(archive: bytes, depth: int) -> bytes:
    """Return the chart *archive* without schemas that refer to others. An unreadable one is left for Helm to reject."""
    if depth > _MAX_ARCHIVE_DEPTH:
        return b""
    output = BytesIO()
    with suppress(tarfile.TarError, OSError, EOFError), tarfile.open(fileobj=BytesIO(archive)) as packed:
        with tarfile.open(fileobj=output, mode="w:gz", compresslevel=1) as repacked:
            for member in packed:
                content = stream.read() if member.isfile() and (stream := packed.extractfile(member)) else b""
                if member.name.endswith(".tgz"):
                    content = _without_external_schemas(content, depth + 1)
                if not (member.name.endswith(_SCHEMA) and _has_external_reference(content)):
                    member.size = len(content)
                    repacked.addfile(member, BytesIO(content))
        return output.getvalue()
    return archive


def _copy_chart(chart: Path, copy: Path, ancestors: tuple[Path, ...]) -> None:
    """Copy *chart* to *copy*, with the folders of its local and cached dependencies as subcharts."""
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
    folders += _own_remote_charts(chart).folders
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
