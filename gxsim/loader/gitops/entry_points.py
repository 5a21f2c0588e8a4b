"""Find where the cluster in a GitOps folder begins, and refuse a folder that holds several clusters."""

import os
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.gitops.builder import RenderContext
from gxsim.loader.gitops.flux import BOOTSTRAP
from gxsim.loader.gitops.releases import Key, Release, ReleaseKind, release_kind
from gxsim.loader.gitops.sources import included_files
from gxsim.loader.gitops.targets import CLUSTERS, find_repository, target_folders
from gxsim.loader.render.checkout import Checkout
from gxsim.loader.render.folders import find_gitops_declarations, read_small_file, several_clusters_error, walk_folders
from gxsim.loader.render.kustomization import kustomization_in
from gxsim.loader.render.options import current_render_options
from gxsim.loader.render.subcharts import CHART
from gxsim.util.graph_search import reachable
from gxsim.util.nested_fields import text_at


@dataclass(slots=True)
class EntryPoints:
    """Input applied to the cluster directly: ``files``, and ``folders`` with a kustomization or a chart.

    ``deployed`` are the absolute paths of the folders to which releases point.
    """

    checkout: Checkout
    files: list[Path] = field(default_factory=list)
    folders: list[Path] = field(default_factory=list)
    deployed: set[Path] = field(default_factory=set)


def find_entry_points(given: Path, context: RenderContext) -> EntryPoints:
    """Return the entry points of the folder *given*. Raises ScenarioError if it holds several clusters."""
    declarations = [*find_gitops_declarations(given)]
    charts = [path for path in declarations if path.is_dir()]
    around = find_repository(given, ())
    by_file = {
        file: _read_releases(around.confine(file, str(file)), context) for file in declarations if file.is_file()
    }
    checkout = find_repository(given, [document for documents in by_file.values() for document in documents])
    releases = {file: [Release(document, checkout) for document in documents] for file, documents in by_file.items()}
    entries = EntryPoints(checkout)
    if cluster := _find_cluster_folder(given, releases, context):
        releases = {file: inner for file, inner in releases.items() if _is_within(file, cluster)}
        given, charts = cluster, [chart for chart in charts if _is_within(chart, cluster)]
    targets = {
        file: {_absolute(folder) for release in inner for folder in target_folders(release, context)}
        for file, inner in releases.items()
    }
    entries.deployed = set().union(*targets.values())
    roots = _find_roots(targets, checkout)
    charts = [chart for chart in charts if _absolute(chart) not in entries.deployed]
    entries.folders += _choose_charts(given, charts)
    _add_surroundings(entries, given, {file: releases[file] for file in roots})
    _check_alternatives(given, {file: releases[file] for file in entries.files if file in releases})
    return entries


def _read_releases(file: Path, context: RenderContext) -> list[Document]:
    try:
        return [document for document in context.files.read(file) if release_kind(document)]
    except ScenarioError:
        if b"{{" in read_small_file(file):  # a template of another tool
            return []
        raise


def _absolute(path: Path) -> Path:
    return Path(os.path.abspath(path))


def _is_within(path: Path, folder: Path) -> bool:
    return _absolute(path).is_relative_to(_absolute(folder))


def _find_cluster_folder(given: Path, releases: dict[Path, list[Release]], context: RenderContext) -> Path | None:
    """Return the folder of the only cluster in *given*, or None if nothing marks one. Raises ScenarioError.

    A cluster's folder is the path of the Kustomization that ``flux bootstrap`` writes, or else is in ``clusters``.
    """
    bootstrapped = {
        folder
        for inner in releases.values()
        for release in inner
        if (release.kind, release.name) == (ReleaseKind.KUSTOMIZATION, BOOTSTRAP)
        if "${" not in text_at(release.spec, "path")
        for folder in target_folders(release, context)
        if _is_within(folder, given)
    }
    conventional = set[Path]()
    for parts in (file.relative_to(given).parts for file, inner in releases.items() if inner):
        names = (_absolute(given).name, *parts[:-2])
        if CLUSTERS in names:
            conventional.add(given.joinpath(*parts[: names.index(CLUSTERS) + 1]))
    conventional = {
        folder
        for folder in conventional
        if folder.name not in ("base", "common", "shared")
        and not any(_is_within(folder, other) or _is_within(other, folder) for other in bootstrapped)
    }
    if len(clusters := sorted(bootstrapped | conventional)) > 1:
        raise several_clusters_error(given, [("-f", folder) for folder in clusters])
    is_inside = bootstrapped and any(_is_within(file, clusters[0]) for file in releases)
    return given / os.path.relpath(clusters[0], given) if is_inside else None


def _find_roots(targets: dict[Path, set[Path]], checkout: Checkout) -> list[Path]:
    """Return the files from whose *targets* all others are reached. A file in a target folder counts as reached."""
    included = {folder: included_files(folder, checkout) for folder in set().union(*targets.values())}
    places = {file: (_absolute(file), set(_absolute(file).parents)) for file in targets}
    reaches = {}
    for file, folders in targets.items():
        files = set[Path]().union(*(included[folder] for folder in folders))
        reaches[file] = {other for other, (path, parents) in places.items() if path in files or folders & parents}
    deployed = {other for file, others in reaches.items() for other in others if other != file}
    # Files in a cycle come last, and those that deploy themselves or most others come first among them.
    candidates = sorted(targets, key=lambda file: (file in deployed, file not in reaches[file], -len(reaches[file])))
    roots, reached = list[Path](), set[Path]()
    for file in candidates:
        if file not in reached:
            roots.append(file)
            reached.update(reachable([file], reaches.__getitem__))
    return sorted(roots)


def _check_alternatives(given: Path, releases: dict[Path, list[Release]]) -> None:
    """Raise ScenarioError if several entry files declare the same release differently."""
    variants = defaultdict[Key, dict[Path, Release]](dict)
    for file, inner in releases.items():
        for release in inner:
            variants[release.key][file] = release
    for by_file in variants.values():
        first, *others = by_file.values()
        if any(other.spec != first.spec for other in others):
            folders = [*dict.fromkeys(file.parent for file in by_file)]
            choices = folders if len(folders) == len(by_file) and given not in folders else by_file
            raise several_clusters_error(given, [("-f", path) for path in choices], f"each declares {first.label}")


def _choose_charts(given: Path, charts: Sequence[Path]) -> list[Path]:
    """Return the app-of-apps *charts* to render. Raises ScenarioError if one has values for several environments."""
    if values := current_render_options().values:
        return [chart for chart in charts if any(_is_within(file, chart) for file in values)] or [*charts]
    for chart in charts:
        if len(variants := sorted(chart.glob("values[-.]*.y*ml"))) > 1:
            raise several_clusters_error(given, [("-f", chart, "--values", file) for file in variants])
    return [*charts]


def _add_surroundings(entries: EntryPoints, given: Path, roots: dict[Path, list[Release]]) -> None:
    """Add the *roots*, or the kustomizations that include them, and whatever else is evidently applied with them.

    That is everything in their folders, or in *given*, if no release points into these. Otherwise it is only the
    files beside them.
    """
    checkout = entries.checkout

    def is_deployed(path: Path) -> bool:
        return not entries.deployed.isdisjoint((_absolute(path), *_absolute(path).parents))

    def is_pointed_into(folder: Path) -> bool:
        return any(_absolute(folder) in target.parents for target in entries.deployed)

    scopes = [folder for folder in (given, *(file.parent for file in roots)) if not is_pointed_into(folder)]
    scopes = [] if entries.folders else scopes
    tree = dict(walk_folders(given))
    trees = {
        folder: included_files(folder, checkout)
        for folder in tree
        if kustomization_in(folder) and (not is_deployed(folder) or any(_is_within(file, folder) for file in roots))
    }
    includers = {folder for folder, files in trees.items() if not files.isdisjoint(map(_absolute, roots))}
    inner = {path for folder, files in trees.items() for path in files if path.parent != _absolute(folder)}
    for folder, names in tree.items():
        is_in_scope = any(folder.is_relative_to(scope) for scope in scopes) and not is_deployed(folder)
        is_enclosed = any(parent in trees for parent in folder.parents)
        if file := kustomization_in(folder):
            if _absolute(file) not in inner and (folder in includers or (is_in_scope and not is_enclosed)):
                entries.folders.append(folder)
        elif CHART in names:
            entries.folders += [folder] if is_in_scope and not is_enclosed else []
        elif not is_enclosed and (is_in_scope or any(root.parent == folder for root in roots)):
            entries.files += [folder / name for name in names]
    # An Application that no kustomization lists is applied by hand. A Flux Kustomization is disabled in that way.
    listed = set[Path]().union(*trees.values())
    for file, releases in roots.items():
        is_argo = any(release.kind is not ReleaseKind.KUSTOMIZATION for release in releases)
        if is_argo and file not in entries.files and _absolute(file) not in listed:
            entries.files.append(file)
    entries.files = [file for file in entries.files if _absolute(file) not in listed]
