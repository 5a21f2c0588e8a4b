"""Render the kustomizations and Helm charts in the input folders with the user's own tools."""

import json
import os
import re
import shlex
import shutil
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import takewhile
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

lazy import yaml

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.default_namespace import in_namespace
from gxsim.loader.files.field_effects import find_dropped_value, is_decisive
from gxsim.loader.files.files import KUSTOMIZATIONS, FolderOverride, InputText, nearest_file
from gxsim.loader.files.syntax_problems import note_overridden_key
from gxsim.loader.files.yaml_values import YamlError, yaml_documents
from gxsim.loader.objects.unread_values import note_unread_value
from gxsim.loader.render.chart_cache import cache_folder
from gxsim.loader.render.checkout import find_checkout
from gxsim.loader.render.folders import find_roots, is_component, read_small_file, several_clusters_error
from gxsim.loader.render.helm_capabilities import (
    UNKNOWN_CLUSTER,
    HelmCapabilities,
    find_tested_apis,
    versions_near,
    violated_kube_version,
)
from gxsim.loader.render.kustomization import (
    KustomizationTree,
    RenderedObject,
    build_kustomization,
    kustomization_in,
    resolve_charts,
    scan_kustomization,
)
from gxsim.loader.render.placeholders import (
    ValuePath,
    find_placeholders,
    placeholder_for,
    placeholder_note,
    placeholder_values_json,
    prominent_assumption,
    read_templates,
    repair_placeholders,
    required_values,
)
from gxsim.loader.render.subcharts import (
    CHART,
    VALUES,
    chart_files,
    copy_chart,
    find_remote_charts,
    read_mapping,
    template_file,
)
from gxsim.loader.render.tools import (
    MISSING_TOOL,
    digest_file,
    digest_files,
    digest_of,
    kustomize_command,
    parse_objects,
    run_once,
    run_tool,
    to_json,
)
from gxsim.loader.render.unrendered import UnrenderedPart
from gxsim.model.base.notes import ASSUMED, FILE, NO_EFFECT, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.release import LATEST_PATCH
from gxsim.util.memory_files import find_memory_file
from gxsim.util.nested_fields import mapping_at
from gxsim.util.sentences import Option, Sentence

_ONCE_PER_CLUSTER = ("Deployment", "StatefulSet", "DaemonSet", "HelmRelease", "Kustomization", "Application")
_LOOKUP = re.compile(r'\blookup\s+"')
_RELEASE_STATE = re.compile(r"\bIs(?:Upgrade|Install)\b")
_SOURCE = re.compile(r"^---\n# Source: [^/\n]+/(.+)\n", re.MULTILINE)  # helm pkg/action/action.go


class ChartRelease(NamedTuple):
    """The release ``namespace`` and ``name`` of a ``chart``. An empty ``chart`` is the default for all charts."""

    chart: str = ""
    namespace: str = ""
    name: str = ""

    def __str__(self) -> str:
        chart = f"{self.chart}=" if self.chart else ""
        name = f"/{self.name}" if self.name else ""
        return f"{chart}{self.namespace}{name}"


@dataclass(slots=True, kw_only=True)
class Rendering:
    """One chart or kustomization in ``folder``, within the input folder ``given``, and its rendered ``objects``.

    ``files`` are all of its source files. ``number`` distinguishes the renderings of one input, which may share
    sources. ``chart``, ``release`` and ``namespace`` are empty for a kustomization. ``named`` is the user's release
    setting, if any. ``missing_values`` got placeholders, which ``notes`` list. Charts are rendered for ``capabilities``
    and ``kube_version``, or Helm's default if that is empty. ``inline_values`` and then the options in ``settings``
    override the ``values`` files. ``gaps`` are the parts that could not be rendered.
    """

    given: Path
    folder: Path
    files: list[Path]
    number: int = 1
    is_deployable: bool = True  # False for a library chart or an unused Component
    chart: str = ""
    release: str = ""
    namespace: str = ""
    named: ChartRelease | None = None
    values: Sequence[Path] = ()
    uses_default_values: bool = True  # False if ``values`` replace the chart's values.yaml
    inline_values: Sequence[Mapping[str, Any]] = ()
    settings: Sequence[str] = ()
    tree: KustomizationTree | None = None
    kube_version: str = ""
    capabilities: HelmCapabilities = UNKNOWN_CLUSTER
    is_upgrade: bool = False
    # only an install could be rendered, and the templates distinguish it from an upgrade
    is_upgrade_unknown: bool = False
    objects: list[RenderedObject] = field(default_factory=list)
    missing_values: list[ValuePath] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list)
    gaps: list[UnrenderedPart] = field(default_factory=list)
    attempt: int = 0  # renderings of equal input share their output if this is equal too

    @property
    def match_key(self) -> tuple[Path, str]:
        """The relative folder and chart name, which identify the counterpart on the other side of a diff."""
        return self.folder.relative_to(self.given), self.chart

    @property
    def runs_helm(self) -> bool:
        """True for a chart, or for a kustomization with ``helmCharts``."""
        return bool(self.release or (self.tree and self.tree.charts))

    @property
    def all_value_files(self) -> list[Path]:
        """The chart's own values file, if it applies, and then ``values``."""
        return [self.folder / VALUES, *self.values] if self.uses_default_values else [*self.values]

    @property
    def digest(self) -> str:
        """A hash of the files and settings, which does not depend on their location."""
        if self.tree:
            return self.tree.digest
        files = digest_files((file for file in self.files if file not in self.values), self.folder)
        values = [*map(digest_file, self.values), *self.inline_values, *self.settings]
        return digest_of(files, values, self.uses_default_values, self.release, self.namespace)

    def display_name(self, source: Path) -> str:
        """Return the name for the rendered output of *source*.

        It is marked because its lines differ from the file's.
        """
        suffix = f" {self.number}" if self.number > 1 else ""
        return f"{source} (rendered{suffix})"

    def render_again(self) -> list[RenderedObject]:
        """Run the tool a second time, which shows the random parts of its output. Raises ScenarioError."""
        self.attempt = 1
        try:
            return self.render()
        finally:
            self.attempt = 0

    def render(self) -> list[RenderedObject]:
        """Run the tool and return the objects. Raises ScenarioError.

        If a chart's ``kubeVersion`` excludes the cluster's version, retry with one that it allows and add a note.
        """
        render_objects, cluster_version = _render_chart if self.release else _render_kustomization, self.kube_version
        try:
            return [*render_objects(self)]
        except ScenarioError as error:
            first_error, constraint = error, violated_kube_version(str(error))
        for self.kube_version in versions_near(constraint):
            try:
                objects = [*render_objects(self)]
            except ScenarioError as error:
                if violated_kube_version(str(error)):
                    continue
                raise
            subject = f"Kubernetes version for {f'chart {self.chart}' if self.chart else 'helmCharts'}"
            reason = f"assumed {self.kube_version} to satisfy kubeVersion {constraint}"
            if cluster_version:
                shown_version = cluster_version.removesuffix(f".{LATEST_PATCH}")
                self.notes.append(
                    prominent_assumption(
                        subject, f"{reason}; Helm would reject the chart on this cluster, which runs {shown_version}"
                    )
                )
            else:
                self.notes.append(Note(category=ASSUMED, subject=subject, reason=reason))
            return objects
        raise first_error


@dataclass(frozen=True, slots=True)
class RenderedFolders(FolderOverride):
    """An override of folders by the output of ``renderings``."""

    renderings: Sequence[Rendering] = ()


def render_all(
    paths: Sequence[str | Path],
    values: Sequence[Path] = (),
    releases: Sequence[ChartRelease] = (),
    capabilities: HelmCapabilities = UNKNOWN_CLUSTER,
    is_installed: Callable[[Rendering], bool] = lambda _: False,
) -> list[Rendering]:
    """Render the kustomizations and charts in *paths*. Raises ScenarioError.

    Charts get the *values* files. A chart for which *is_installed* returns True is rendered as an upgrade.
    """
    renderings = list[Rendering]()
    for given in (Path(path) for path in paths if Path(path).is_dir()):
        for folder in find_roots(given):
            if not any(folder.resolve() == other.folder.resolve() for other in renderings):
                rendering = prepare_rendering(given, folder, values, releases, capabilities)
                rendering.number, rendering.is_upgrade = len(renderings) + 1, is_installed(rendering)
                rendering.objects = rendering.render() if rendering.is_deployable else []
                renderings.append(rendering)
    check_one_cluster(renderings)
    return renderings


def prepare_rendering(
    given: Path, folder: Path, values: Sequence[Path], releases: Sequence[ChartRelease], capabilities: HelmCapabilities
) -> Rendering:
    """Describe the chart or kustomization in *folder* of the input *given*, without rendering it."""
    rendering = Rendering(
        given=given, folder=folder, files=[], capabilities=capabilities, kube_version=capabilities.kube_version
    )
    if kustomization_in(folder):
        rendering.tree = scan_kustomization(folder, find_checkout(given), uses_cache=True)
        rendering.files = [*rendering.tree.files]
        if is_component(folder) and folder != given:
            file, reason = str(rendering.files[0]), "a Component that no kustomization uses"
            rendering.notes.append(Note(category=NO_EFFECT, subject=file, reason=reason, files=(file,)))
            rendering.is_deployable = False
        return rendering
    if missing := next((path for path in values if not (path.is_file() or find_memory_file(path))), None):
        raise ScenarioError(Argument("values", str(missing)), "no such file" + nearest_file(missing))
    # Helm cannot open a file in memory. Later files are inlined too, because their order decides.
    on_disk = [*takewhile(Path.is_file, values)]
    rendering.files, rendering.values = [*chart_files(folder), *on_disk], on_disk
    rendering.inline_values = [*map(read_mapping, values[len(on_disk) :])]
    metadata = read_mapping(folder / CHART)
    rendering.chart = str(metadata.get("name") or folder.name)
    rendering.is_deployable = metadata.get("type") != "library"
    rendering.named = _find_release(releases, rendering)
    _, rendering.namespace, name = rendering.named or ChartRelease()
    rendering.release = name or _default_release_name(folder)
    return rendering


def check_one_cluster(renderings: Sequence[Rendering]) -> None:
    """Raise ScenarioError if several folders of one input produce the same workload or release."""
    producers = dict[tuple[Path, tuple[str, str, str]], dict[Path, None]]()
    for rendering in renderings:
        for identity in (rendered.identity for rendered in rendering.objects):
            if identity[0] in _ONCE_PER_CLUSTER:
                producers.setdefault((rendering.given, identity), {})[rendering.folder] = None
    for (given, (kind, _, name)), folders in producers.items():
        if len(folders) > 1:
            first, second, *_ = folders
            evidence = f"{first} and {second} both produce {kind} {name}"
            raise several_clusters_error(given, [("-f", folder) for folder in folders], evidence)


def to_render_folder(path: str | Path) -> str | Path:
    """Return the parent folder if *path* is a kustomization file or Chart.yaml, otherwise *path*."""
    return Path(path).parent if Path(path).name in (*KUSTOMIZATIONS, CHART) and Path(path).is_file() else path


def files_to_render(paths: Sequence[str | Path]) -> dict[Path, list[Path]]:
    """Return the source files of each kustomization and chart in *paths*, by folder."""
    return {folder: files for path in paths if Path(path).is_dir() for folder, files in find_roots(Path(path)).items()}


def check_tools(paths: Sequence[str | Path], values: Sequence[Path]) -> None:
    """Raise ScenarioError, with the command to run by hand, if *paths* need a tool that is not installed."""
    for folder in files_to_render(paths):
        _render_command(folder, values)


def folder_override(renderings: Sequence[Rendering]) -> FolderOverride:
    """Build the override that makes the loader read the rendered objects instead of their source files."""
    texts = dict[Path, list[InputText]]()
    for rendering in renderings:
        texts.setdefault(rendering.given, []).extend(
            InputText(rendering.display_name(rendered.source), _serialize(rendered.value), named=False)
            for rendered in rendering.objects
        )
    paths = frozenset(path.resolve() for rendering in renderings for path in (rendering.folder, *rendering.files))
    return RenderedFolders(paths, texts, renderings)


def _serialize(value: dict[str, Any]) -> bytes:
    """Serialise *value* as JSON, or as YAML if it has a variable, so that ``${REPLICAS}`` can become a number."""
    text = json.dumps(value, default=str)
    if "${" not in text:
        return text.encode()
    return yaml.safe_dump(json.loads(text), sort_keys=False).encode()


def _default_release_name(folder: Path) -> str:
    """Return the chart's name if it is a valid release name, otherwise the default of ``helm template``."""
    name = str(read_mapping(folder / CHART).get("name") or "").lower()
    return name if re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,51}[a-z0-9])?", name) else "release-name"


def _find_release(releases: Sequence[ChartRelease], chart: Rendering) -> ChartRelease | None:
    """Return the release setting for *chart*: by folder, or else by name, or else the default, or None."""
    folder = chart.folder.resolve()
    matching = [release for release in releases if Path(release.chart).parts and folder.match(release.chart)]
    matching += [release for name in (chart.chart, "") for release in releases if release.chart == name]
    return next(iter(matching), None)


def _render_command(folder: Path, values: Sequence[Path] = (), release: str = "", namespace: str = "") -> list[str]:
    """Return the command that renders *folder*, without the path. Raises ScenarioError if the tool is missing."""
    if not release and kustomization_in(folder):
        tool, command = "kustomize or kubectl", kustomize_command() or ["kubectl", "kustomize"]
    else:
        options = [word for file in values for word in ("--values", str(file))]
        if namespace:
            options += ["--namespace", namespace]
        tool, command = "helm", ["helm", "template", *options, release or _default_release_name(folder)]
    if not shutil.which(command[0]):
        instead = f"render both sides and compare the two files: {shlex.join([*command, str(folder)])} > new.yaml"
        raise ScenarioError(str(folder), f"requires {tool}, {MISSING_TOOL}; install it, or {instead}")
    return command


def _render_kustomization(rendering: Rendering) -> list[RenderedObject]:
    """Build a kustomization and return its objects with their source files. Raises ScenarioError."""
    tree = rendering.tree
    assert tree
    command = kustomize_command() or _render_command(rendering.folder)
    charts, missing_charts = resolve_charts(tree)
    rendering.gaps = [*tree.gaps, *missing_charts]
    rendering.notes += [note for note in tree.notes if note not in rendering.notes]
    defaults = dict[str, Any]()
    if charts:
        if not shutil.which("helm"):
            raise ScenarioError(str(rendering.folder), f"helmCharts requires helm, {MISSING_TOOL}; install it")
        files = [file for chart in charts.values() for file in chart_files(chart)]
        settings = {"kubeVersion": rendering.kube_version, "apiVersions": _resolve_api_versions(rendering, files)}
        defaults = {name: value for name, value in settings.items() if value}
    build = partial(build_kustomization, tree, command, charts, defaults, rendering.attempt)
    try:
        return build()
    except ScenarioError as error:
        if not rendering.gaps or "kubeVersion" in error.problem:
            raise
        return _build_around_gaps(tree, build)


def _build_around_gaps(tree: KustomizationTree, build: Callable[[], list[RenderedObject]]) -> list[RenderedObject]:
    """Leave out the kustomizations of *tree* whose patches may need a missing object, and *build* the rest."""
    root = next(iter(tree.contents))
    for left_out in dict.fromkeys(map(frozenset, (tree.incomplete, tree.with_parents(tree.incomplete)))):
        tree.left_out = set(left_out) - {root}
        if tree.left_out:
            with suppress(ScenarioError):
                return build()
    tree.left_out = set()
    return []


def _resolve_api_versions(rendering: Rendering, files: Sequence[Path]) -> list[str]:
    """Return the APIs to declare to Helm, and note those that are only assumed to be served or absent."""
    capabilities = rendering.capabilities
    templates = (text for _, text in read_templates(files, rendering.folder))
    tested = {api: capabilities.availability(api) for api in find_tested_apis(templates)}
    assumptions = []
    for is_served, state in ((True, "served"), (False, "absent")):
        if apis := [api for api, status in tested.items() if status.is_assumed and status.is_served == is_served]:
            assumptions.append(f"{', '.join(apis)} assumed {state}")
    if assumptions:
        subject = f"APIs for chart {rendering.chart}" if rendering.chart else "APIs for helmCharts"
        rendering.notes.append(prominent_assumption(subject, f"{'; '.join(assumptions)}; set them with --api-versions"))
    served = {api for api, status in tested.items() if status.is_served}
    return sorted(served | capabilities.api_versions | capabilities.used_versions)


def _run_helm(chart: Rendering) -> str:
    """Return the output of ``helm template``, retrying with a placeholder for each missing required value."""
    remote = find_remote_charts(chart.folder)
    chart.gaps = remote.gaps
    if remote.gaps:
        return ""
    chart.notes += [note for note in notes_on_duplicate_values(chart.all_value_files) if note not in chart.notes]
    files = [*chart.files, *(file for folder in remote.folders for file in chart_files(folder))]
    options = ["--kube-version", chart.kube_version] if chart.kube_version else []
    options += [word for api in _resolve_api_versions(chart, files) for word in ("--api-versions", api)]
    options += ["--is-upgrade"] if chart.is_upgrade else []
    digest = chart.digest
    while True:
        try:
            key = digest_of(digest, options, chart.missing_values, chart.attempt)
            return run_once(key, chart.folder, lambda: _template_copy(chart, options))
        except ScenarioError as error:
            problem = str(error)
            if violated_kube_version(problem) or "helm dependency" in problem or "missing in charts/" in problem:
                raise
            asked = required_values(problem, files, chart.folder, chart.chart)
            path = next(
                (path for path in asked if path not in chart.missing_values and _is_value_unset(chart, path)), None
            )
            if path is None:
                remedy = "; if a value is missing, provide it with ", Argument("values", "FILE")
                raise ScenarioError(*error.args, *remedy) from None
            chart.missing_values.append(path)
            subject = f"value {'.'.join(path)} of chart {chart.chart}"
            chart.notes.append(placeholder_note(subject, placeholder_for(path[-1]), "--values"))
            if is_decisive(path):
                reason = Sentence(f"the required value {'.'.join(path)} is not set; pass it with ", Option("--values"))
                chart.notes.append(note_unread_value(ObjectRef("chart", "", chart.chart), reason))


def _template_copy(chart: Rendering, options: Sequence[str]) -> str:
    """Run ``helm template`` on a copy of *chart* that includes its dependencies."""
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        copy, values = Path(temporary) / "chart", [*chart.values]
        copy_chart(chart.folder, copy)
        if not chart.uses_default_values:
            (copy / VALUES).unlink(missing_ok=True)
        placeholders = [placeholder_values_json(chart.missing_values).encode()] if chart.missing_values else []
        for number, text in enumerate([*map(to_json, chart.inline_values), *placeholders]):
            values.append(Path(temporary) / f"values-{number}.json")
            values[-1].write_bytes(text)
        *command, release = _render_command(chart.folder, values, chart.release, chart.namespace)
        try:
            return run_tool([*command, *options, *chart.settings, "--", release, str(copy)], chart.folder)
        except ScenarioError as error:
            problem = error.problem.replace(str(copy), os.path.abspath(chart.folder)).replace(f"{temporary}/", "")
            raise ScenarioError(error.path, problem) from None


def _is_value_unset(chart: Rendering, path: ValuePath) -> bool:
    """Return True if the value at *path* is absent, null or "" after applying the chart's values files."""
    files = (read_mapping(file) for file in chart.all_value_files if file.is_file())
    for values in reversed([*files, *chart.inline_values]):
        parent = mapping_at(values, *path[:-1])
        if path[-1] in parent:
            return parent[path[-1]] in (None, "")
    return True


def _render_chart(chart: Rendering) -> Iterator[RenderedObject]:
    """Render a chart and yield its objects with their template files. Raises ScenarioError."""
    try:
        output = _run_helm(chart)
    except ScenarioError as error:
        # An upgrade may depend on what lookup reads from the cluster, and under helm template it reads nothing.
        templates = [text for _, text in read_templates(chart.files, chart.folder)]
        uses_lookup = any(map(_LOOKUP.search, templates))
        if not (chart.is_upgrade and uses_lookup) or violated_kube_version(str(error)):
            raise
        chart.is_upgrade = False
        chart.is_upgrade_unknown = any(map(_RELEASE_STATE.search, templates))
        output = _run_helm(chart)
        reason = "rendered as an install because its lookup calls fail in helm template --is-upgrade"
        chart.notes.append(prominent_assumption(f"upgrade of chart {chart.chart}", reason))
    parts, sources = [CHART, *_SOURCE.split(output)], dict[str, Path]()
    placeholders = [placeholder_for(path[-1]) for path in chart.missing_values]
    for name, text in zip(parts[::2], parts[1::2], strict=True):
        if name not in sources:
            sources[name] = template_file(chart.folder, name)
        for value in parse_objects(text, chart.folder):
            value = repair_placeholders(value, find_placeholders(value, placeholders))
            yield RenderedObject(value=in_namespace(value, chart.namespace), source=sources[name])


def notes_on_duplicate_values(files: Iterable[Path]) -> Iterator[Note]:
    """Yield a gap for each of the *files* in which a duplicate key overrides replicas, resources or placement."""
    for file in files:
        if file.is_relative_to(cache_folder()):  # The user cannot edit a downloaded chart.
            continue
        with suppress(YamlError):  # Helm reports it.
            for document in yaml_documents(read_small_file(file)):
                if conflict := find_dropped_value(document.with_first_keys, document.value):
                    ref = ObjectRef(FILE, "", file.name)
                    yield note_overridden_key(str(file), document.repeated, conflict, ref, ref.with_kind)
