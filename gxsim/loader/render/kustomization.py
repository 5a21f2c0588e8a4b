"""Build a kustomization from untrusted files.

kustomize runs on a temporary copy that holds only the referenced files. In that copy every reference is rewritten to
a local relative path. Remote bases come from the cache or are removed, and so are plugins. The fields are those of
kustomize api/types.

kustomize's own load restrictor is no substitute. It forbids files that Flux allows, and still fetches remote bases.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.files import KUSTOMIZATIONS
from gxsim.loader.render.chart_cache import cached_chart
from gxsim.loader.render.checkout import Checkout, UnsafeInput
from gxsim.loader.render.placeholders import (
    DECRYPTION_PLUGINS,
    copy_below,
    missing_secrets,
    path_below,
    placeholder_note,
)
from gxsim.loader.render.remote_bases import is_url, open_remote
from gxsim.loader.render.subcharts import CHART, SUBCHARTS, chart_files, copy_chart, find_remote_charts, read_mapping
from gxsim.loader.render.tools import digest_files, digest_of, parse_objects, run_kustomize, run_once, to_json
from gxsim.loader.render.unrendered import CannotRender, RemoteSource, UnrenderedCause, UnrenderedPart
from gxsim.model.base.notes import Note
from gxsim.util.graph_search import reachable
from gxsim.util.nested_fields import list_at, mapping_at

MAX_DEPTH = 32
HEADER = frozenset({"apiVersion", "kind", "metadata"})
_ORIGIN = "config.kubernetes.io/origin"  # kustomize api/internal/utils/annotations.go
_CHART_HOME = "gxsim-charts"
_REMOTE_HOME = "gxsim-remote"

# Field names are in lower case, because kustomize matches them as Go's encoding/json does.
_RESOURCES = ("resources", "bases", "components")
_PLUGINS = ("generators", "transformers", "validators")
_GENERATOR_FILES = (("files",), ("envs",), ("env",))
_FILES = (
    ("crds",),
    ("configurations",),
    ("openapi", "path"),
    *((name, "path") for name in ("patches", "patchesjson6902", "replacements")),
    *((name, *path) for name in ("configmapgenerator", "secretgenerator") for path in _GENERATOR_FILES),
)
_BUILT_IN_PLUGIN_FILES = (("path",), ("replacements", "path"), ("targetfilepath",), *_GENERATOR_FILES)
_CHART_SETTINGS = (
    *("releaseName", "namespace", "nameTemplate", "valuesInline", "valuesMerge"),
    *("includeCRDs", "skipHooks", "skipTests", "apiVersions", "kubeVersion"),
)


@dataclass(slots=True, kw_only=True)
class RenderedObject:
    """An object printed by Helm or kustomize, and the ``source`` file that the tool attributes it to."""

    value: dict[str, Any]
    source: Path

    @property
    def identity(self) -> tuple[str, str, str]:
        """The kind, namespace and name."""
        metadata = mapping_at(self.value, "metadata")
        return str(self.value.get("kind")), str(metadata.get("namespace") or ""), str(metadata.get("name"))


@dataclass(slots=True)
class KustomizationTree:
    """The kustomization in ``folder`` with all that it references. Create it with `scan_kustomization`.

    ``files`` are its local files, starting with the kustomization itself. ``contents`` are the rewritten
    kustomizations. ``charts`` maps each place in the copy to the chart that goes there: a folder, or a remote chart.
    ``remote`` does the same for remote bases and files, which are looked up only if the tree ``uses_cache``.

    ``references`` are the files that each kustomization names, including other kustomizations. Those that are
    ``incomplete`` have a gap. Those that are ``left_out`` are built as if they were empty.
    """

    folder: Path
    checkout: Checkout | None
    files: dict[Path, None] = field(default_factory=dict)
    manifests: dict[Path, None] = field(default_factory=dict)  # the files that are listed as resources
    contents: dict[Path, dict[str, Any]] = field(default_factory=dict)
    charts: dict[Path, Path | RemoteSource] = field(default_factory=dict)
    missing_secrets: list[Path] = field(default_factory=list)
    missing_files: list[tuple[Path, str]] = field(default_factory=list)  # a kustomization, and its reference
    gaps: list[UnrenderedPart] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list)
    uses_cache: bool = False
    remote: dict[Path, KustomizationTree] = field(default_factory=dict)
    references: dict[Path, list[Path]] = field(default_factory=dict)
    repeated: list[Path] = field(default_factory=list)  # resources that are listed a second time
    incomplete: set[Path] = field(default_factory=set)
    left_out: set[Path] = field(default_factory=set)

    @property
    def only_lists_files(self) -> bool:
        """True if no kustomization changes or generates anything, so the result is the content of ``manifests``."""
        return not self.remote and not any(map(_has_settings, self.contents.values()))

    @property
    def digest(self) -> str:
        remote = [tree.digest for tree in self.remote.values()]
        return digest_of(digest_files(self.files, self.folder), [*self.contents.values()], self.gaps, remote)

    def with_parents(self, kustomizations: Iterable[Path]) -> set[Path]:
        """Return *kustomizations* and all that include one of them, directly or not."""
        closure = set(kustomizations)
        while parents := {file for file, named in self.references.items() if closure.intersection(named)} - closure:
            closure |= parents
        return closure

    def gap_inputs(self) -> tuple[list[Path], str]:
        """Return the files that can affect the part that is missing from the build, and a hash of the settings.

        Those are the patches and other settings above a gap, and all that is ``left_out``. Manifests beside a gap and
        other branches of the tree cannot affect it.
        """
        left_out = self._with_children(self.left_out, lambda _: True)
        above = self._with_children(
            self.with_parents(self.incomplete), lambda content: content.get("kind") == "Component"
        )
        files, settings = list[Path](), list[Mapping[str, Any]]()
        for kustomization, content in self.contents.items():
            named = [file for file in self.references[kustomization] if file not in self.contents]
            if kustomization in left_out:
                files += [kustomization, *named]
            elif kustomization in above and _has_settings(content):
                files += [file for file in named if file not in self.manifests]
                settings.append(content | {"resources": None})
        return files, digest_of(settings, self.gaps)

    def _with_children(self, parents: set[Path], is_wanted: Callable[[Mapping[str, Any]], bool]) -> set[Path]:
        wanted = {file for file, content in self.contents.items() if is_wanted(content)}
        return set(reachable(parents, lambda parent: wanted.intersection(self.references[parent])))


def _has_settings(content: Mapping[str, Any]) -> bool:
    """Return True if the kustomization *content* does more than list resources."""
    return bool(content.keys() - HEADER - {"resources"})


def kustomization_in(folder: Path) -> Path | None:
    """Return the kustomization file of *folder*, or None."""
    return next((folder / name for name in KUSTOMIZATIONS if os.path.isfile(folder / name)), None)


def scan_kustomization(
    folder: Path, checkout: Checkout | None, content: Mapping[str, Any] | None = None, *, uses_cache: bool = False
) -> KustomizationTree:
    """Follow the references of the kustomization in *folder*, or of *content* in its place.

    Raises UnsafeInput for a cycle or a reference that leaves *checkout*, and ScenarioError for invalid YAML.
    """
    tree = KustomizationTree(folder, checkout, uses_cache=uses_cache)
    _Scanner(tree, kustomization_in(folder) or folder / KUSTOMIZATIONS[0], ()).scan(content)
    return tree


@dataclass(frozen=True, slots=True)
class _Scanner:
    """Adds one kustomization ``file`` to ``tree``. ``parents`` are the kustomizations that include it."""

    tree: KustomizationTree
    file: Path
    parents: tuple[Path, ...]

    def scan(self, content: Mapping[str, Any] | None = None) -> None:
        tree, file = self.tree, self.file
        if file in self.parents:
            chain = " → ".join(str(parent.parent) for parent in (*self.parents[self.parents.index(file) :], file))
            raise UnsafeInput(str(self.parents[-1]), f"cycle of kustomizations: {chain}; remove one of the references")
        if len(self.parents) >= MAX_DEPTH:
            raise UnsafeInput(str(file), f"kustomizations are nested more than {MAX_DEPTH} levels deep")
        if file in tree.contents:
            tree.repeated.append(file)
            return
        if os.path.isfile(file):
            tree.files[self._resolve(file.name)] = None
        rewritten: Any = dict(read_mapping(file) if content is None else content)
        tree.contents[file], tree.references[file] = {}, []
        for missing in missing_secrets(file, rewritten):
            tree.missing_secrets.append(self._resolve(os.path.relpath(missing, file.parent)))
            tree.notes.append(placeholder_note(f"file {missing.name}", "empty"))
        for name in _RESOURCES:
            rewritten = _rewrite(rewritten, (name,), self._add_resource)
        for name in _PLUGINS:
            rewritten = _rewrite(rewritten, (name,), self._add_plugin)
        for path in _FILES:
            rewritten = _rewrite(rewritten, path, self._add_source if path[-1] == "files" else self._add_file)
        rewritten = _rewrite(rewritten, ("patchesstrategicmerge",), self._add_patch)
        tree.contents[file] = self._with_local_charts(rewritten)

    def _resolve(self, reference: str) -> Path:
        """Return the path of *reference*, with links to folders resolved as kustomize resolves them."""
        folder = self.file.parent
        if "\0" in reference:
            raise ScenarioError(str(self.file), f"invalid path {reference!r}")
        path, real = Path(os.path.normpath(folder / reference)), os.path.realpath(folder / reference)
        if self.tree.checkout:
            self.tree.checkout.confine(path, str(self.file))
        if os.path.isdir(real) or os.path.realpath(path) != real:
            path = Path(os.path.normpath(folder / os.path.relpath(real, os.path.realpath(folder))))
            path = path if os.path.realpath(path) == real else Path(real)
        return self.tree.checkout.confine(path, str(self.file)) if self.tree.checkout else path

    def _relative(self, path: Path) -> str:
        return f"./{os.path.relpath(path, self.file.parent)}"  # the prefix keeps kustomize from reading it as a URL

    def _is_remote(self, reference: str) -> bool:
        return is_url(reference) and not os.path.exists(self.file.parent / reference)

    def _add_gap(self, gap: UnrenderedPart) -> None:
        self.tree.gaps.append(gap)
        self.tree.incomplete.add(self.file)

    def _add_files(self, files: Iterable[Path]) -> None:
        for file in files:
            self.tree.files[file] = None
            self.tree.references[self.file].append(file)

    def _add_remote(self, url: str, *, may_be_folder: bool) -> list[str]:
        """Return a reference to the copy of *url*, or record a gap. Its own references must stay in its repository."""
        source = RemoteSource(repository=url)
        if not self.tree.uses_cache:
            self._add_gap(UnrenderedPart(UnrenderedCause.REMOTE_BASE, remote=source))
            return []
        try:
            checkout, path = open_remote(url, may_be_folder=may_be_folder)
        except CannotRender as error:
            self._add_gap(error.gap)
            return []
        remote = KustomizationTree(path, checkout, uses_cache=True)
        if inner := kustomization_in(path):
            _Scanner(remote, inner, (*self.parents, self.file)).scan()
        elif path.is_file():
            remote.files[path] = None
        else:
            remote.gaps.append(UnrenderedPart(UnrenderedCause.MISSING_SOURCE, "no kustomization at that path", source))
        if remote.charts:
            remote.gaps.append(UnrenderedPart(UnrenderedCause.UNSUPPORTED, "helmCharts in a remote base", source))
        for gap in remote.gaps:
            self._add_gap(gap)
        if remote.gaps:
            return []
        place = self.file.parent / _REMOTE_HOME / digest_of(url)[:16]
        self.tree.remote[place] = remote
        return [self._relative(path_below(place, path))]

    def _add_file(self, reference: str) -> list[str]:
        if not reference:
            return []
        if self._is_remote(reference):
            return self._add_remote(reference, may_be_folder=False)
        path = self._resolve(reference)
        if os.path.isfile(path):
            self._add_files([path])
        elif not os.path.exists(path) and path not in self.tree.missing_secrets:
            self.tree.missing_files.append((self.file, reference))
        return [self._relative(path)]

    def _add_source(self, reference: str) -> list[str]:
        """Add a generator's ``[KEY=]PATH``."""
        key, equals, name = reference.rpartition("=")
        if not equals and self._is_remote(name):  # the cached copy has another name
            key, equals = name.rpartition("/")[2], "="
        return [f"{key}{equals}{path}" for path in self._add_file(name)]

    def _add_patch(self, reference: str) -> list[str]:
        inline = self._inline_objects(reference)
        return [to_json(patch).decode() for patch in inline] if inline else self._add_file(reference)

    def _add_resource(self, reference: str) -> list[str]:
        if self._is_remote(reference):
            return self._add_remote(reference, may_be_folder=True)
        path = self._resolve(reference)
        if inner := kustomization_in(path):
            self.tree.references[self.file].append(inner)
            _Scanner(self.tree, inner, (*self.parents, self.file)).scan()
        elif path in self.tree.manifests:
            self.tree.repeated.append(path)
        else:
            self.tree.manifests[path] = None
        return self._add_file(reference)

    def _inline_objects(self, reference: str) -> list[dict[str, Any]]:
        with suppress(ScenarioError):
            return parse_objects(reference, self.file)
        return []

    def _add_plugin(self, reference: str) -> list[str]:
        """Return the built-in plugins that *reference* configures, inline. Others are dropped."""
        configurations = []
        for plugin in self._inline_objects(reference) or self._read_plugins(reference):
            kind = plugin.get("kind")
            if kind in DECRYPTION_PLUGINS:
                self.tree.notes.append(placeholder_note(f"key for the Secrets of {reference}", "unnecessary"))
            elif plugin.get("apiVersion") != "builtin" or str(kind).startswith("Helm") or "items" in plugin:
                self._add_gap(UnrenderedPart(UnrenderedCause.PLUGIN, str(kind)))
            else:
                rewritten = _rewrite(plugin, ("paths",), self._add_patch)
                for path in _BUILT_IN_PLUGIN_FILES:
                    rewritten = _rewrite(rewritten, path, self._add_source if path == ("files",) else self._add_file)
                configurations.append(to_json(rewritten).decode())
        return configurations

    def _read_plugins(self, reference: str) -> Iterator[dict[str, Any]]:
        """Yield the plugin configurations in a file, or in a kustomization that only lists such files."""
        if self._is_remote(reference):
            self._add_gap(UnrenderedPart(UnrenderedCause.PLUGIN, remote=RemoteSource(repository=reference)))
            return
        path = self._resolve(reference)
        listing = KustomizationTree(path, self.tree.checkout, files={path: None}, manifests={path: None})
        if inner := kustomization_in(path):
            listing = KustomizationTree(path, self.tree.checkout)
            _Scanner(listing, inner, (*self.parents, self.file)).scan()
        self._add_files(listing.files)
        if listing.gaps or not listing.only_lists_files:
            self._add_gap(UnrenderedPart(UnrenderedCause.PLUGIN, f"{reference} generates plugin configurations"))
            return
        for file in listing.manifests:
            if not os.path.isfile(file):
                raise ScenarioError(str(self.file), f"no such file: {file}")
            yield from parse_objects(file.read_text("utf-8", "replace"), file)

    def _with_local_charts(self, content: Mapping[str, Any]) -> dict[str, Any]:
        """Return *content* with ``helmCharts`` that name no repository, so that kustomize pulls nothing."""
        helm = {str(key).casefold(): value for key, value in content.items() if str(key).casefold().startswith("helm")}
        others = {key: value for key, value in content.items() if str(key).casefold() not in helm}
        if helm.get("helmchartinflationgenerator"):
            self._add_gap(
                UnrenderedPart(UnrenderedCause.UNSUPPORTED, "replace helmChartInflationGenerator by helmCharts")
            )
        entries, settings = helm.get("helmcharts"), helm.get("helmglobals")
        if not isinstance(entries, list):
            return others
        home = str((isinstance(settings, dict) and settings.get("chartHome")) or SUBCHARTS)
        charts = [self._add_chart(entry, home) for entry in entries if isinstance(entry, dict)]
        return others | {"helmGlobals": {"chartHome": _CHART_HOME}, "helmCharts": charts}

    def _add_chart(self, entry: Mapping[str, Any], home: str) -> dict[str, Any]:
        """Add one of the ``helmCharts``. Source: kustomize api/internal/builtins/HelmChartInflationGenerator.go."""
        remote = RemoteSource(*(str(entry.get(key) or "") for key in ("name", "version", "repo")))
        pulled = f"{remote.chart}-{remote.version}" if remote.repository and remote.version else ""
        local = self._resolve(os.path.join(home, pulled, remote.chart))
        name = f"{re.sub(r'[^A-Za-z0-9]', '_', remote.chart)}-{len(self.tree.charts)}"
        is_local = (local / CHART).is_file() or not remote.repository
        self.tree.charts[self.file.parent / _CHART_HOME / name] = local if is_local else remote
        if is_local:
            self._add_files(chart_files(local, self.tree.checkout))
        kept = {key: entry[key] for key in (*_CHART_SETTINGS, "valuesFile", "additionalValuesFiles") if key in entry}
        more_values = list_at(kept, "additionalValuesFiles")
        # Helm would read the first as an option, and split the second into several paths.
        if str(kept.get("releaseName")).startswith("-") or any("," in str(file) for file in more_values):
            raise UnsafeInput(str(self.file), f"invalid releaseName or additionalValuesFiles for chart {remote.chart}")
        for key in ("valuesfile", "additionalvaluesfiles"):
            kept = _rewrite(kept, (key,), self._add_file)
        return {"name": name, **kept}


def _rewrite(value: Any, path: Sequence[str], replace: Callable[[str], list[str]]) -> Any:
    """Return *value* with each string at *path* replaced by any number of others. Lists on the way are traversed."""
    if isinstance(value, dict) and path:
        return {
            key: _rewrite(item, path[1:], replace) if str(key).casefold() == path[0] else item
            for key, item in value.items()
        }
    if isinstance(value, list) and path:
        return [_rewrite(item, path, replace) for item in value]
    if isinstance(value, list):
        return [new for item in value for new in (replace(item) if isinstance(item, str) else [item])]
    return next(iter(replace(value)), "") if isinstance(value, str) and not path else value


def resolve_charts(tree: KustomizationTree) -> tuple[dict[Path, Path], list[UnrenderedPart]]:
    """Return the folder of each available chart of *tree* by its place in the copy, and the gaps of the others."""
    folders, gaps = {}, list[UnrenderedPart]()
    for place, chart in tree.charts.items():
        try:
            folder = chart if isinstance(chart, Path) else cached_chart(chart)
        except CannotRender as error:
            missing = [error.gap]
        else:
            missing = find_remote_charts(folder).gaps
        if missing:
            gaps += missing
            tree.incomplete.update(file for file in tree.contents if file.parent == place.parent.parent)
        else:
            folders[place] = folder
    return folders, gaps


def build_kustomization(
    tree: KustomizationTree,
    command: Sequence[str],
    charts: Mapping[Path, Path],
    chart_defaults: Mapping[str, Any],
    attempt: int = 0,
) -> list[RenderedObject]:
    """Build *tree* with the available *charts*. Raises ScenarioError.

    *chart_defaults* apply to all ``helmCharts``. Each *attempt* is cached separately.
    """
    root = next(iter(tree.contents))
    contents = {file: _with_charts(file, content, charts, chart_defaults) for file, content in tree.contents.items()}
    for file in tree.left_out:
        contents[file] = {"resources": [], **{name: contents[file][name] for name in HEADER & contents[file].keys()}}
    options = ["--load-restrictor", "LoadRestrictionsNone", *(["--enable-helm"] if charts else [])]

    def run() -> str:
        with TemporaryDirectory(prefix="gxsim-") as temporary:
            top = Path(temporary).resolve()
            _copy_tree(tree, contents, top)
            for place, chart in charts.items():
                copy_chart(chart, path_below(top, place))
            folder = str(path_below(top, tree.folder))
            for metadata in ({"buildMetadata": ["originAnnotations"]}, {}):  # kustomize before 4.5 lacks the field
                path_below(top, root).write_bytes(to_json(contents[root] | metadata))
                try:
                    return run_kustomize([*command, *options, folder], tree.folder)
                except ScenarioError as error:
                    problem = error.problem.replace(str(top), "")
                    if "buildMetadata" not in problem:
                        break
            raise ScenarioError(str(tree.folder), problem)

    key = digest_of(tree.digest, [*contents.values()], attempt)
    return [_with_source(value, root) for value in parse_objects(run_once(key, tree.folder, run), tree.folder)]


def _copy_tree(tree: KustomizationTree, contents: Mapping[Path, Mapping[str, Any]], top: Path) -> None:
    """Copy the files of *tree* below *top*, with *contents* as its kustomizations."""
    copy_below(top, [file for file in tree.files if os.path.isfile(file)], tree.missing_secrets)
    for file, content in contents.items():
        path_below(top, file).parent.mkdir(parents=True, exist_ok=True)
        path_below(top, file).write_bytes(to_json({"resources": [], **content}))  # kustomize rejects an empty one
    for place, remote in tree.remote.items():
        _copy_tree(remote, remote.contents, path_below(top, place))


def _with_charts(
    file: Path, content: Mapping[str, Any], charts: Mapping[Path, Path], defaults: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the kustomization *content* with only the ``helmCharts`` that are among *charts*."""
    entries = [entry for entry in content.get("helmCharts", ()) if file.parent / _CHART_HOME / entry["name"] in charts]
    available = {"helmCharts": [{**defaults, **entry} for entry in entries]} if "helmCharts" in content else {}
    return {"resources": [], **content, **available}


def _with_source(value: dict[str, Any], root: Path) -> RenderedObject:
    """Remove the origin annotation from *value*, and return the file that it names, or else the *root* file."""
    metadata = dict(value.get("metadata") or {})
    annotations = dict(metadata.pop("annotations", None) or {})
    origin = next(iter(parse_objects(annotations.pop(_ORIGIN, ""), root)), {})
    path = origin.get("path") or origin.get("configuredIn")
    if _REMOTE_HOME in str(path):  # the user cannot edit that file
        path = kustomization_in(root.parent / str(path).partition(_REMOTE_HOME)[0])
        path = path and os.path.relpath(path, root.parent)
    metadata |= {"annotations": annotations} if annotations else {}
    source = Path(os.path.normpath(root.parent / str(path))) if path else root
    return RenderedObject(value=value | {"metadata": metadata}, source=source)
