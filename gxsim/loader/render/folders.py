"""Find what the input folders hold: charts, kustomizations, and the objects that make them GitOps repositories."""

import os
import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.files import LARGE_BYTES, SUFFIXES
from gxsim.loader.render.checkout import find_checkout
from gxsim.loader.render.kustomization import HEADER, kustomization_in, scan_kustomization
from gxsim.loader.render.options import current_render_options
from gxsim.loader.render.subcharts import CHART, SUBCHARTS, chart_files, dependencies_file, read_entries, read_mapping
from gxsim.loader.render.tools import kustomize_command
from gxsim.loader.render.unread import UnreadPath, check_kustomization
from gxsim.util.output_record import DOCUMENT, RECORD, find_output_files

YAML_SUFFIXES = (".yaml", ".yml")
APP_OF_APPS_CHART = "argocd-apps"  # github.com/argoproj/argo-helm
HELMFILE = re.compile(r"helmfile[\w.-]*\.(ya?ml|gotmpl)|helmfile\.d")
_HEADER = rb"""(?:^ {0,2}|[{,] *)"?%s"?: *["']?%s"""
_FLUX_KUSTOMIZATION = re.compile(_HEADER % (b"apiVersion", rb"kustomize\.toolkit\.fluxcd\.io/"), re.MULTILINE)
_APPLICATION = re.compile(_HEADER % (b"kind", rb"Application(Set)?\b"), re.MULTILINE)
_LIVE = re.compile(rb'^ +"?(uid|resourceVersion)"?: ', re.MULTILINE)


def walk_folders(top: Path) -> Iterator[tuple[Path, list[str]]]:
    """Yield each visible folder in *top* with the names of its visible files, in order.

    Charts are not entered, and excluded paths and gxsim's own output are left out.
    """
    output = dict[Path, str]()
    for name, subfolders, files in os.walk(top):
        folder = Path(name)
        subfolders[:] = [] if CHART in files else _visible(folder, subfolders)
        output |= find_output_files(folder / file for file in files if file in (RECORD, DOCUMENT))
        yield folder, [file for file in _visible(folder, files) if not output or folder / file not in output]


def _visible(folder: Path, names: Sequence[str]) -> list[str]:
    excluded = current_render_options().excluded
    visible = sorted(name for name in names if not name.startswith("."))
    return [name for name in visible if not excluded.has(folder / name)] if excluded.patterns else visible


def find_helmfiles(top: Path) -> list[Path]:
    """Return the helmfiles and ``helmfile.d`` folders in *top*."""
    paths = (path for folder, names in walk_folders(top) for path in (folder, *map(folder.joinpath, names)))
    return [path for path in paths if HELMFILE.fullmatch(path.name)]


def read_small_file(file: Path) -> bytes:
    """Return the content of *file*, or nothing if it is unreadable or too large to be written by hand."""
    with suppress(OSError):
        if file.is_file() and file.stat().st_size < LARGE_BYTES:
            return file.read_bytes()
    return b""


def is_export(text: bytes) -> bool:
    """Return True if *text* has objects that an API server returned."""
    return bool(_LIVE.search(text)) and b"creationTimestamp" in text


def declares_paths(file: Path) -> bool:
    """Return True if *file* has a Flux Kustomization, or an Argo CD Application or ApplicationSet."""
    text = read_small_file(file) if file.suffix in YAML_SUFFIXES else b""
    is_flux = b"kustomize.toolkit" in text and _FLUX_KUSTOMIZATION.search(text)
    is_argo = b"argoproj.io/v1alpha1" in text and _APPLICATION.search(text)
    return bool(is_flux or is_argo) and not is_export(text)


def _is_app_of_apps(chart: Path) -> bool:
    """Return True if the templates of *chart* declare releases, or it wraps a chart that does."""
    is_wrapper = re.search(rb"name: *%s\b" % APP_OF_APPS_CHART.encode(), read_small_file(chart / CHART))
    return bool(is_wrapper) or any(map(declares_paths, (chart / "templates").rglob("*")))


def find_gitops_declarations(top: Path) -> Iterator[Path]:
    """Yield the files with a Flux Kustomization or an Argo CD Application, and the charts below *top* that make one."""
    for folder, names in walk_folders(top):
        if CHART not in names:
            yield from filter(declares_paths, (folder / name for name in names))
        elif folder != top and _is_app_of_apps(folder):
            yield folder


def is_gitops_folder(folder: Path) -> bool:
    """Return True if Flux or Argo CD objects in *folder* say which parts of it are deployed."""
    return any(find_gitops_declarations(folder))


def several_clusters_error(given: Path, choices: Sequence[Sequence[str | Path]], evidence: str = "") -> ScenarioError:
    """Build the error that lists the options that pick each of the clusters in the folder *given*."""
    reason = f" ({evidence})" if evidence else ""
    error = ScenarioError(str(given), f"holds {len(choices)} clusters{reason}; pick one:")
    for words in choices:
        error.add_note(f"  {shlex.join(map(str, words))}")
    return error


def _is_renderable_chart(folder: Path) -> bool:
    """Return True if *folder* is a chart that can yield objects. Files beside a lone Chart.yaml are manifests."""
    if not (folder / CHART).is_file():
        return False
    has_content = any((folder / name).is_dir() for name in ("templates", "crds", SUBCHARTS))
    return has_content or bool(read_entries(dependencies_file(folder)))


def find_roots(given: Path) -> dict[Path, list[Path]]:
    """Return the files of each chart and kustomization in *given* that needs rendering and that no other includes.

    A GitOps folder has none, because ``gxsim.loader.gitops`` decides what to render there. Those of
    ``find_broken_kustomizations`` are left out.
    """
    folders, checkout = _find_outermost_sources(given), find_checkout(given)
    if not folders or is_gitops_folder(given):
        return {}
    broken = {entry.path for entry in find_broken_kustomizations(given)}
    folders = [folder for folder in folders if folder not in broken]
    files_by_folder = {
        folder: [*scan_kustomization(folder, checkout).files] if kustomization_in(folder) else chart_files(folder)
        for folder in folders
    }
    included = set[Path]()
    for first, *others in files_by_folder.values():
        included |= set(map(Path.resolve, others)) - {first.resolve()}  # A chart may link to its own first file.
    roots = {folder: files for folder, files in files_by_folder.items() if files[0].resolve() not in included}
    return {folder: files for folder, files in roots.items() if is_component(folder) or not _is_plain(folder)}


def find_broken_kustomizations(given: Path) -> list[UnreadPath]:
    """Return the kustomizations below the plain folder *given* that cannot be built, and use only their own files."""
    broken, checkout = [], find_checkout(given)
    for folder in _find_outermost_sources(given):
        if folder != given and kustomization_in(folder):
            unread = check_kustomization(folder, checkout, is_isolated=True)
            if unread:
                broken.append(unread)
    return broken


def _find_outermost_sources(given: Path) -> list[Path]:
    """Return the folders of the charts and kustomizations in *given* that are not inside another."""
    folders = []
    for name, subfolders, _ in os.walk(given):
        subfolders[:] = _visible(Path(name), subfolders)
        if kustomization_in(Path(name)) or _is_renderable_chart(Path(name)):
            folders.append(Path(name))
            subfolders.clear()
    return folders


def is_component(folder: Path) -> bool:
    file = kustomization_in(folder)
    return file is not None and read_mapping(file).get("kind") == "Component"


def unlisted_manifests(folder: Path) -> set[Path] | None:
    """Return the manifests that the kustomization in *folder* omits, or None unless it only lists manifests there."""
    file = kustomization_in(folder)
    if file is None or (content := read_mapping(file)).keys() - HEADER - {"resources"}:
        return None
    resources = content.get("resources") or []
    paths = [*folder.rglob("*")]
    present = {path for path in paths if path.suffix in SUFFIXES} - {file}
    listed = {folder / str(name) for name in (resources if isinstance(resources, list) else [resources])}
    present -= find_output_files(paths).keys()
    return present - listed if listed <= present else None


def _is_plain(folder: Path) -> bool:
    """Return True if *folder* is read as it is: its kustomization lists all manifests, or no tool could omit any."""
    unlisted = unlisted_manifests(folder)
    return unlisted is not None and not (unlisted and kustomize_command())
