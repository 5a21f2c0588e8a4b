"""Find the other environments of the repository that holds the input, and the files that they read.

An environment is a cluster's folder, a file with Flux or Argo CD releases, a kustomize overlay, another values file of
a chart, or another destination of Argo CD. Start with ``OtherEnvironments``.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextvars import Context
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.gitops.flux import BOOTSTRAP
from gxsim.loader.gitops.reach import ReachIndex, reach_of
from gxsim.loader.gitops.sources import included_files
from gxsim.loader.gitops.targets import CLUSTERS
from gxsim.loader.render.checkout import Checkout, find_checkout
from gxsim.loader.render.folders import declares_paths, walk_folders
from gxsim.loader.render.kustomization import HEADER, kustomization_in
from gxsim.loader.render.options import RenderOptions, use_render_options
from gxsim.loader.render.provenance import find_chart, producer_of
from gxsim.loader.render.subcharts import read_mapping
from gxsim.loader.scenario.inputs import InputDocuments

MAX_RENDERED_CLUSTERS = 8  # of further ones, the paths are followed without rendering
SHARED_FOLDERS = ("base", "common", "shared")  # below clusters/, these are no cluster


class RenderSource(NamedTuple):
    """The input *paths* with the *options* and *variables* that render them, and the *files* that this reads.

    *live* are the objects of a snapshot, which give the cluster's version and APIs.
    """

    paths: Sequence[Path]
    files: Sequence[Path]
    options: RenderOptions
    variables: Mapping[str, str]
    has_releases: bool
    live: Sequence[Document] = ()


class EnvironmentKind(Enum):
    """The way in which a repository defines an environment."""

    CLUSTER = auto()
    RELEASES = auto()
    OVERLAY = auto()
    VALUES = auto()
    DESTINATION = auto()


class _Reading(NamedTuple):
    source: RenderSource
    used_files: frozenset[Path]  # real paths


@dataclass(eq=False)
class Environment:
    """The *paths* and *options* that select another environment. *could_read* tests a file without rendering."""

    name: str
    kind: EnvironmentKind
    paths: Sequence[Path]
    could_read: Callable[[Path], bool]
    options: RenderOptions = RenderOptions()
    is_always_rendered: bool = False

    def reads(self, file: Path) -> bool:
        """Return True if it uses the real path *file*. If it cannot be rendered, the paths that it names decide."""
        if not (self.is_always_rendered or self.could_read(file)):
            return False
        return file in self._reading.used_files if self._reading else self.could_read(file)

    @property
    def source(self) -> RenderSource | None:
        """Its input, or None if that cannot be rendered."""
        return self._reading.source if self._reading else None

    @cached_property
    def _reading(self) -> _Reading | None:
        try:
            return Context().run(self._read)  # the user's options apply only to the user's input
        except ScenarioError:
            return None

    def _read(self) -> _Reading:
        inputs, options = InputDocuments({}), self.options
        with use_render_options(values=options.values, releases=options.releases, destination=options.destination):
            documents = inputs.read_rendered(self.paths, ())
        files = [Path(file) for file in inputs.digests if os.path.isfile(file)]
        renderings = {
            id(producer.rendering): producer.rendering for producer in map(producer_of, documents) if producer
        }
        used = {Path(file) for file in {document.file for document in documents}}
        unused = set[Path]()
        for rendering in renderings.values():
            if rendering.tree:
                used.update(rendering.tree.files)
            else:  # a chart's folder may hold the values of every environment
                used.update(rendering.all_value_files)
                unused.update(file for file in rendering.files if "templates" not in file.parts)
        if self.kind is not EnvironmentKind.DESTINATION:  # the files of all destinations are read
            used.update(set(files) - unused)
        return _Reading(
            RenderSource(self.paths, files, options, {}, bool(inputs.releases)), frozenset(map(real_path, used))
        )


def real_path(path: str | Path) -> Path:
    return Path(os.path.realpath(path))


class OtherEnvironments:
    """The environments beside that of *case*. They are found and rendered on first use."""

    def __init__(self, case: Case):
        self._case = case
        self._inputs = [*map(real_path, case.paths), *map(real_path, case.render_options.values)]
        self._files = {real_path(file) for file in case.file_names}
        self._users = dict[Path, list[Environment]]()

    def find_users(self, file: Path) -> list[Environment]:
        """Return the environments that read *file*, except the one that deploys the input itself."""
        file = real_path(file)
        if file not in self._users:
            readers = [environment for environment in self.all if environment.reads(file)]
            deployers = [environment for environment in readers if self._may_deploy_input(environment, file)]
            if len(deployers) == 1:
                readers.remove(deployers[0])
            self._users[file] = readers
        return self._users[file]

    def may_be_base(self, file: Path) -> bool:
        """Return True if there are other clusters, and the path of *file* does not tie it to the one in the input."""
        file = real_path(file)
        clusters = [other.paths[0] for other in self.all if other.kind is EnvironmentKind.CLUSTER]
        for given in () if self.is_in_input(file) else self._inputs:
            if siblings := [folder for folder in clusters if given.is_relative_to(folder.parent)]:
                own_words = _words(given.relative_to(siblings[0].parent)).difference(
                    *(_words(Path(folder.name)) for folder in siblings)
                )
                path_words = _words(file.relative_to(os.path.commonpath([given, file])))
                return not any(word.startswith(own) or own.startswith(word) for word in path_words for own in own_words)
        return False

    def list_related(self, files: Iterable[Path]) -> list[Environment]:
        """Return the other clusters, and the other environments that use one of *files*."""
        users = {environment for file in set(files) for environment in self.find_users(file)}
        return [environment for environment in self.all if environment in users or self._is_other_cluster(environment)]

    def _is_other_cluster(self, environment: Environment) -> bool:
        if environment.kind is EnvironmentKind.CLUSTER:
            return any(path.is_relative_to(environment.paths[0].parent) for path in self._inputs)
        return environment.kind is EnvironmentKind.DESTINATION

    def is_in_input(self, path: Path) -> bool:
        """Return True if the user named the real *path*, or a folder around it."""
        return any(path.is_relative_to(given) for given in self._inputs)

    def _may_deploy_input(self, environment: Environment, file: Path) -> bool:
        """Return True if *environment* may be the one that was asked about, as a cluster is for its own overlay."""
        if environment.kind is EnvironmentKind.VALUES or self._is_other_cluster(environment):
            return False
        folder = environment.paths[0]
        if environment.kind is EnvironmentKind.OVERLAY and not (file.is_relative_to(folder) or _only_collects(folder)):
            return False
        return any(environment.reads(own) for own in sorted(self._files) if self.is_in_input(own))

    @cached_property
    def all(self) -> list[Environment]:
        """All environments, in a fixed order."""
        environments = [*self._list_destinations(), *self._list_value_files()]
        for root in self._find_roots():
            environments += Context().run(self._list_in_repository, root)
        return environments

    def _find_roots(self) -> list[Path]:
        """Return the repositories of the input. Without Git, that is the folder around all that it refers to."""
        sources = {real_path(document.file) for document in self._case.loaded_objects if not document.is_live}
        referenced = [file for file in sources & self._files if not self.is_in_input(file)]
        roots = set[Path]()
        for path in self._inputs:
            if checkout := find_checkout(path):
                roots.add(real_path(checkout.root))
            elif referenced and path.is_dir():
                roots.add(Path(os.path.commonpath([path, *referenced])))
        return sorted(root for root in roots if root != root.parent)

    def _list_destinations(self) -> Iterator[Environment]:
        options = self._case.render_options
        if not options.destination:  # then only one cluster gets workloads
            return
        paths = [path for path in map(real_path, self._case.paths) if path.exists()]
        for name in sorted({release.cluster for release in self._case.releases} - {options.destination}):
            chosen = options._replace(destination=name)
            yield Environment(
                f"destination {name}", EnvironmentKind.DESTINATION, paths, self._files.__contains__, chosen
            )

    def _list_value_files(self) -> Iterator[Environment]:
        """Yield the values files beside the defaults of each chart in the input, such as ``values-staging.yaml``."""
        charts = filter(None, map(find_chart, self._case.loaded_objects))
        for folder in sorted({real_path(chart.folder) for chart in charts}):
            for file in sorted(folder.glob("values[-._]*.y*ml")) if self.is_in_input(folder) else ():
                if file not in self._inputs:
                    could_read = partial(Path.is_relative_to, other=folder)
                    yield Environment(file.name, EnvironmentKind.VALUES, [folder], could_read, RenderOptions((file,)))

    def _list_in_repository(self, root: Path) -> list[Environment]:
        """List the clusters, and then the releases and overlays that neither the input nor a cluster includes."""
        checkout = find_checkout(root) or Checkout(root)
        declarations, overlays = list[Path](), list[Path]()
        for folder, names in walk_folders(root):
            files = [folder / name for name in names if self._is_foreign(folder / name)]
            declarations += filter(declares_paths, files)
            if kustomization_in(folder) in files:
                overlays.append(folder)

        def build(kind: EnvironmentKind, path: Path, index: ReachIndex, *, is_rendered: bool = False) -> Environment:
            could_read = partial(index.could_read, reach_of(checkout, [path]))
            return Environment(
                path.relative_to(root).as_posix(), kind, [path], could_read, is_always_rendered=is_rendered
            )

        whole = ReachIndex(checkout, (), ())
        clusters = [
            build(EnvironmentKind.CLUSTER, folder, whole, is_rendered=number < MAX_RENDERED_CLUSTERS)
            for number, folder in enumerate(self._find_cluster_folders(root, declarations))
        ]

        def is_in_cluster(file: Path) -> bool:
            return any(file.is_relative_to(cluster.paths[0]) or cluster.reads(file) for cluster in clusters)

        declarations = [file for file in declarations if not is_in_cluster(file)]
        # Each file of releases answers for itself, so that a parent of several environments does not hide them.
        shallow = ReachIndex(checkout, (), {*declarations, *filter(self.is_in_input, self._files)})
        releases = [build(EnvironmentKind.RELEASES, file, shallow) for file in declarations]
        environments = [*clusters, *releases]
        for folder in _outermost(overlays, checkout):
            file = kustomization_in(folder) or folder
            if not (is_in_cluster(file) or any(release.could_read(file) for release in releases)):
                environments.append(build(EnvironmentKind.OVERLAY, folder, shallow))
        return environments

    def _is_foreign(self, file: Path) -> bool:
        return file not in self._files and not self.is_in_input(file)

    def _find_cluster_folders(self, root: Path, declarations: Iterable[Path]) -> list[Path]:
        """Return the folders that ``flux bootstrap`` wrote to, and others below ``clusters``, except the input's."""
        bootstrapped, conventional = set[Path](), set[Path]()
        for file in declarations:
            parts = file.relative_to(root).parts
            if file.parent.name == BOOTSTRAP and file.name == "gotk-sync.yaml":
                bootstrapped.add(file.parent.parent)
            elif CLUSTERS in parts[:-2]:
                conventional.add(root.joinpath(*parts[: parts.index(CLUSTERS) + 2]))
        for folder in conventional:
            is_related = any(folder.is_relative_to(other) or other.is_relative_to(folder) for other in bootstrapped)
            if not is_related and folder.name not in SHARED_FOLDERS:
                bootstrapped.add(folder)
        return sorted(
            folder for folder in bootstrapped if not any(path.is_relative_to(folder) for path in self._inputs)
        )


def _words(path: Path) -> set[str]:
    """Return the words in *path*, such as ``eu`` and ``prod`` in ``eu-prod/apps.yaml``."""
    return set(re.findall(r"[a-z0-9]{2,}", path.as_posix().lower().removesuffix(".yaml")))


def _outermost(folders: Sequence[Path], checkout: Checkout) -> list[Path]:
    """Return the kustomizations among *folders* that no other includes."""
    included = set[Path]()
    for folder in folders:
        included.update(file for file in included_files(folder, checkout) if file.parent != folder)
    return [folder for folder in folders if kustomization_in(folder) not in included]


def _only_collects(folder: Path) -> bool:
    """Return True if the kustomization in *folder* does no more than list resources and set their namespace."""
    try:
        content = read_mapping(kustomization_in(folder) or folder)
    except ScenarioError:
        return False
    return not content.keys() - HEADER - {"resources", "namespace"}
