"""Render the kustomizations and Helm charts in the input folders with the user's own tools."""

import json
import os
import re
import shlex
import shutil
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.hooks import RENAMED_PER_RELEASE
from gxsim.loader.files.default_namespace import in_namespace
from gxsim.loader.files.files import KUSTOMIZATIONS, SUFFIXES, FolderOverride, InputText
from gxsim.loader.render.helm_capabilities import (
    UNKNOWN_CLUSTER,
    HelmCapabilities,
    find_tested_apis,
    versions_near,
    violated_kube_version,
)
from gxsim.loader.render.placeholders import (
    DECRYPTION_PLUGINS,
    ValuePath,
    copy_below,
    missing_secrets,
    path_below,
    placeholder_for,
    placeholder_note,
    placeholder_values_json,
    prominent_assumption,
    read_templates,
    required_values,
)
from gxsim.loader.render.subcharts import (
    CHART,
    SUBCHARTS,
    VALUES,
    chart_files,
    read_entries,
    read_mapping,
    template_file,
    vendor_dependencies,
)
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note
from gxsim.model.k8s.release import LATEST_PATCH

MISSING_TOOL = "which is not on the PATH"
_OUTSIDE = "is not in or below"  # kustomize api/internal/loader/loadrestrictions.go
_PLUGINS = ("generators", "transformers", "validators")  # kustomization fields whose files reference further files
_ORIGIN = "config.kubernetes.io/origin"  # kustomize api/internal/utils/annotations.go
_DATED_NAME = re.compile(r"^ {1,4}name:(.*\{\{.*(?:\.Release\.Revision|\bnow\b).*)", re.MULTILINE)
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
class RenderedObject:
    """An object printed by Helm or kustomize, and the ``source`` file that the tool attributes it to."""

    value: dict[str, Any]
    source: Path

    @property
    def identity(self) -> tuple[str, str, str]:
        """The kind, namespace and name."""
        metadata = self.value.get("metadata")
        metadata = metadata if isinstance(metadata, dict) else {}
        return str(self.value.get("kind")), str(metadata.get("namespace") or ""), str(metadata.get("name"))


@dataclass(slots=True, kw_only=True)
class Rendering:
    """One chart or kustomization in ``folder``, within the input folder ``given``, and its rendered ``objects``.

    ``files`` are all of its source files. ``number`` distinguishes the renderings of one input, which may share
    sources. ``chart``, ``release`` and ``namespace`` are empty for a kustomization. ``named`` is the user's release
    setting, if any. ``missing_values`` got placeholders, which ``notes`` list. Charts are rendered for ``capabilities``
    and ``kube_version``, or Helm's default if that is empty.
    """

    given: Path
    folder: Path
    files: list[Path]
    number: int
    chart: str = ""
    release: str = ""
    namespace: str = ""
    named: ChartRelease | None = None
    values: Sequence[Path] = ()
    kube_version: str = ""
    capabilities: HelmCapabilities = UNKNOWN_CLUSTER
    is_upgrade: bool = False
    # only an install could be rendered, and the templates distinguish it from an upgrade
    is_upgrade_unknown: bool = False
    objects: list[RenderedObject] = field(default_factory=list)
    missing_values: list[ValuePath] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list)

    @property
    def match_key(self) -> tuple[Path, str]:
        """The relative folder and chart name, which identify the counterpart on the other side of a diff."""
        return self.folder.relative_to(self.given), self.chart

    @property
    def runs_helm(self) -> bool:
        """True for a chart, or for a kustomization with ``helmCharts``."""
        return bool(self.release) or any(_charts_in(file) for file in self.files if file.name in KUSTOMIZATIONS)

    def display_name(self, source: Path) -> str:
        """Return the name for the rendered output of *source*.

        It is marked because its lines differ from the file's.
        """
        suffix = f" {self.number}" if self.number > 1 else ""
        return f"{source} (rendered{suffix})"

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
        producers = dict[tuple[str, str, str], Path]()
        for folder, files in _roots(given).items():
            if any(folder.resolve() == other.folder.resolve() for other in renderings):
                continue
            rendering = Rendering(
                given=given, folder=folder, files=files, number=len(renderings) + 1, capabilities=capabilities
            )
            rendering.kube_version = capabilities.kube_version
            if not _kustomization_in(folder):
                rendering.chart, rendering.values = str(read_mapping(folder / CHART).get("name") or folder.name), values
                rendering.named = _find_release(releases, rendering)
                _, rendering.namespace, name = rendering.named or ChartRelease()
                rendering.release = name or _default_release_name(folder)
                rendering.files += values
                rendering.is_upgrade = is_installed(rendering)
                if read_mapping(folder / CHART).get("type") == "library":
                    renderings.append(rendering)
                    continue
            elif _is_component(folder) and folder != given:
                file, reason = str(files[0]), "a Component that no kustomization uses"
                rendering.notes.append(Note(category=NO_EFFECT, subject=file, reason=reason, files=(file,)))
                renderings.append(rendering)
                continue
            rendering.objects = rendering.render()
            for rendered in rendering.objects:
                other = producers.setdefault(rendered.identity, folder)
                if other != folder and rendered.identity[0] in ("Deployment", "StatefulSet", "DaemonSet"):
                    what = f"{other} and {folder} both produce {rendered.identity[0]} {rendered.identity[2]}"
                    raise ScenarioError(str(given), f"{what}; pass only the one for this cluster")
            renderings.append(rendering)
    return renderings


def to_render_folder(path: str | Path) -> str | Path:
    """Return the parent folder if *path* is a kustomization file or Chart.yaml, otherwise *path*."""
    return Path(path).parent if Path(path).name in (*KUSTOMIZATIONS, CHART) and Path(path).is_file() else path


def files_to_render(paths: Sequence[str | Path]) -> dict[Path, list[Path]]:
    """Return the source files of each kustomization and chart in *paths*, by folder."""
    return {folder: files for path in paths if Path(path).is_dir() for folder, files in _roots(Path(path)).items()}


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
    return FolderOverride(
        frozenset(path.resolve() for rendering in renderings for path in (rendering.folder, *rendering.files)), texts
    )


def _serialize(value: dict[str, Any]) -> bytes:
    """Serialise *value* as JSON, or as YAML if it has a variable, so that ``${REPLICAS}`` can become a number."""
    text = json.dumps(value, default=str)
    if "${" not in text:
        return text.encode()
    import yaml  # start-up time

    return yaml.safe_dump(json.loads(text), sort_keys=False).encode()


def _roots(given: Path) -> dict[Path, list[Path]]:
    """Return the files of each chart and kustomization in *given* that needs rendering and that no other includes."""
    files_by_folder = dict[Path, list[Path]]()
    for name, subfolders, _ in os.walk(given):
        folder = Path(name)
        subfolders[:] = sorted(subfolder for subfolder in subfolders if not subfolder.startswith("."))
        if file := _kustomization_in(folder):
            files_by_folder[folder] = _collect_files(file, [])
            subfolders.clear()
        elif (folder / CHART).is_file():
            files_by_folder[folder] = chart_files(folder)
            subfolders.clear()
    included = {path.resolve() for files in files_by_folder.values() for path in files[1:]}
    roots = {folder: files for folder, files in files_by_folder.items() if files[0].resolve() not in included}
    return {folder: files for folder, files in roots.items() if _is_component(folder) or not _is_plain(folder)}


def _is_component(folder: Path) -> bool:
    file = _kustomization_in(folder)
    return file is not None and read_mapping(file).get("kind") == "Component"


def _kustomization_in(folder: Path) -> Path | None:
    return next((folder / name for name in KUSTOMIZATIONS if os.path.isfile(folder / name)), None)


def _collect_files(kustomization: Path, files: list[Path]) -> list[Path]:
    """Append *kustomization* and every file that it references, recursively, to *files*, and return that list."""
    files.append(kustomization)
    content = read_mapping(kustomization)
    for key, value in content.items():
        for word in _strings_in(value):
            path = Path(os.path.normpath(kustomization.parent / word.rpartition("=")[2]))
            inner = _kustomization_in(path) if key in ("resources", "bases", "components", *_PLUGINS) else None
            if inner and inner.resolve() not in map(Path.resolve, files):
                _collect_files(inner, files)
            elif os.path.isfile(path) and path not in files:
                files.append(path)
                plugin_words = _strings_in(read_mapping(path)) if key in _PLUGINS else ()
                referenced = (kustomization.parent / text.rpartition("=")[2] for text in plugin_words)
                files += [Path(os.path.normpath(file)) for file in referenced if os.path.isfile(file)]
    for chart in _charts_in(kustomization):
        files += [file for file in chart_files(chart) if file not in files]
    return files


def _charts_in(kustomization: Path) -> list[Path]:
    """Return the folders in which kustomize looks for each of the ``helmCharts``, or into which it pulls them.

    Source: absChartHome in kustomize api/internal/builtins/HelmChartInflationGenerator.go.
    """
    settings = read_mapping(kustomization).get("helmGlobals")
    home = kustomization.parent / str((isinstance(settings, dict) and settings.get("chartHome")) or SUBCHARTS)
    folders = []
    for chart in read_entries(kustomization, "helmCharts"):
        pulled = f"{chart.get('name')}-{chart['version']}" if chart.get("repo") and chart.get("version") else ""
        folders.append(Path(os.path.normpath(home / pulled / str(chart.get("name")))))
    return folders


def _strings_in(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _strings_in(item)


def _is_plain(folder: Path) -> bool:
    """Return True if the kustomization in *folder* only lists the manifests there, so it needs no tool."""
    file = _kustomization_in(folder)
    if file is None or (content := read_mapping(file)).keys() - {"apiVersion", "kind", "metadata", "resources"}:
        return False
    present = {path for path in folder.rglob("*") if path.suffix in SUFFIXES} - {file}
    listed = {folder / name for name in _strings_in(content.get("resources"))}
    return listed == present or (listed <= present and not _kustomize_command())


def _kustomize_command() -> list[str]:
    """Return the installed command that builds a kustomization, or []."""
    return next((words for words in (["kustomize", "build"], ["kubectl", "kustomize"]) if shutil.which(words[0])), [])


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
    if _kustomization_in(folder):
        tool, command = "kustomize or kubectl", _kustomize_command() or ["kubectl", "kustomize"]
    else:
        options = [word for file in values for word in ("--values", str(file))]
        if namespace:
            options += ["--namespace", namespace]
        tool, command = "helm", ["helm", "template", *options, release or _default_release_name(folder)]
    if not shutil.which(command[0]):
        instead = f"render both sides and compare the two files: {shlex.join([*command, str(folder)])} > new.yaml"
        raise ScenarioError(str(folder), f"requires {tool}, {MISSING_TOOL}; install it, or {instead}")
    return command


def _render_kustomization(rendering: Rendering) -> Iterator[RenderedObject]:
    """Build a kustomization and yield its objects with their source files. Raises ScenarioError."""
    folder, command = rendering.folder, _render_command(rendering.folder)
    if rendering.runs_helm:
        command.append("--enable-helm")
    if rendering.runs_helm and not shutil.which("helm"):
        raise ScenarioError(str(folder), f"helmCharts requires helm, {MISSING_TOOL}; install it")
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        # A wrapper kustomization requests the origin annotations, so the user's files stay untouched.
        wrapper = Path(temporary).resolve() / "around"
        wrapper.mkdir()
        built = _prepare_build_folder(rendering, wrapper.parent / "copy")
        content = {"resources": [os.path.relpath(built, wrapper)], "buildMetadata": ["originAnnotations"]}
        (wrapper / KUSTOMIZATIONS[0]).write_text(json.dumps(content))
        printed = _run_kustomize(rendering, command, wrapper, built)
    for value in _parse_objects(printed, folder):
        metadata = value.get("metadata", {})
        origin = (metadata.get("annotations") or {}).pop(_ORIGIN, "")
        if not metadata.get("annotations"):
            metadata.pop("annotations", None)
        origin_fields = next(_parse_objects(origin, folder), {})
        path = origin_fields.get("path") or origin_fields.get("configuredIn")
        source = _kustomization_in(folder) or folder
        if path and "repo" not in origin_fields:
            source = Path(os.path.normpath(folder / os.path.relpath(wrapper / path, built)))
        yield RenderedObject(value=value, source=source)


def _run_kustomize(rendering: Rendering, command: Sequence[str], wrapper: Path, folder: Path) -> str:
    """Return the output of building the *wrapper* kustomization. If that fails, build *folder* directly.

    A build that fails because it reads files outside its folder is first retried with ``--load-restrictor
    LoadRestrictionsNone``, and a note is added to *rendering*.
    """
    try:
        return _run([*command, str(wrapper)], rendering.folder)
    except ScenarioError as error:
        if _OUTSIDE in str(error) and "--load-restrictor" not in command:
            reason = "reads files outside its folder, so it was built with --load-restrictor LoadRestrictionsNone"
            rendering.notes.append(Note(category=ASSUMED, subject="a kustomization", reason=reason))
            return _run_kustomize(rendering, [*command, "--load-restrictor", "LoadRestrictionsNone"], wrapper, folder)
    # This gives errors with the user's paths, and works with versions that lack origin annotations.
    return _run([*command, str(folder)], rendering.folder)


def _prepare_build_folder(rendering: Rendering, top: Path) -> Path:
    """Return the folder to build: the original, or a copy in *top* that needs no missing secrets or keys.

    A kustomization with charts is always copied, because kustomize pulls them into its folder.
    """
    contents = {file: read_mapping(file) for file in rendering.files if file.name in KUSTOMIZATIONS}
    missing = [path for file, content in contents.items() for path in missing_secrets(file, content)]
    plugins = {
        file: names
        for file, content in contents.items()
        if (
            names := [
                name for name in _strings_in(content.get("generators")) if _is_decryption_plugin(file.parent / name)
            ]
        )
    }
    if not missing and not plugins and not rendering.runs_helm:
        return rendering.folder.resolve()
    copy_below(top, rendering.files, missing)
    rendering.notes += [placeholder_note(f"file {path.name}", "empty") for path in missing]
    for file in (file for file in contents if _charts_in(file)):
        for chart in (chart for chart in _charts_in(file) if (chart / CHART).is_file()):
            vendor_dependencies(chart, path_below(top, chart))
        settings = {"kubeVersion": rendering.kube_version, "apiVersions": _resolve_api_versions(rendering)}
        if defaults := {name: value for name, value in settings.items() if value}:
            charts = [defaults | chart for chart in read_entries(file, "helmCharts")]
            contents[file] = contents[file] | {"helmCharts": charts}
            path_below(top, file).write_text(json.dumps(contents[file], default=str))
    for file, names in plugins.items():
        others = [name for name in _strings_in(contents[file]["generators"]) if name not in names]
        path_below(top, file).write_text(json.dumps(contents[file] | {"generators": others}, default=str))
        rendering.notes += [placeholder_note(f"key for the Secrets of {name}", "unnecessary") for name in names]
    return path_below(top, rendering.folder)


def _is_decryption_plugin(generator: Path) -> bool:
    return os.path.isfile(generator) and read_mapping(generator).get("kind") in DECRYPTION_PLUGINS


def _resolve_api_versions(rendering: Rendering) -> list[str]:
    """Return the APIs to declare to Helm, and note those that are only assumed to be served or absent."""
    capabilities = rendering.capabilities
    templates = (text for _, text in read_templates(rendering.files, rendering.folder))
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
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        file = Path(temporary) / "values.json"
        folder = os.path.abspath(vendor_dependencies(chart.folder, Path(temporary) / "chart"))
        cluster = ["--kube-version", chart.kube_version] if chart.kube_version else []
        cluster += [word for api in _resolve_api_versions(chart) for word in ("--api-versions", api)]
        if chart.is_upgrade:
            cluster.append("--is-upgrade")
        while True:
            file.write_text(placeholder_values_json(chart.missing_values))
            values = [*chart.values, file] if chart.missing_values else [*chart.values]
            *command, release = _render_command(chart.folder, values, chart.release, chart.namespace)
            try:
                return _run([*command, *cluster, release, folder], chart.folder)
            except ScenarioError as error:
                if (
                    violated_kube_version(str(error))
                    or "helm dependency" in str(error)
                    or "missing in charts/" in str(error)
                ):
                    raise
                asked = required_values(str(error), chart.files, chart.folder, chart.chart)
                path = next(
                    (path for path in asked if path not in chart.missing_values and _is_value_unset(chart, path)), None
                )
                if path is None:
                    remedy = "; if a value is missing, provide it with ", Argument("values", "FILE")
                    raise ScenarioError(*error.args, *remedy) from None
                chart.missing_values.append(path)
                subject = f"value {'.'.join(path)} of chart {chart.chart}"
                chart.notes.append(placeholder_note(subject, placeholder_for(path[-1]), "--values"))


def _is_value_unset(chart: Rendering, path: ValuePath) -> bool:
    """Return True if the value at *path* is absent, null or "" after applying the chart's values files."""
    for file in (*reversed(chart.values), chart.folder / VALUES):
        parent: Any = read_mapping(file) if file.is_file() and file.read_bytes().strip() else None
        for step in path[:-1]:
            parent = parent.get(step) if isinstance(parent, dict) else None
        if isinstance(parent, dict) and path[-1] in parent:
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
    parts = [CHART, *_SOURCE.split(output)]
    for name, text in zip(parts[::2], parts[1::2], strict=True):
        source = template_file(chart.folder, name)
        for value in _parse_objects(text, chart.folder):
            yield RenderedObject(value=in_namespace(value, chart.namespace), source=source)


def _run(command: Sequence[str], folder: Path) -> str:
    """Run *command* and return its standard output. Raises ScenarioError about *folder* if it fails."""
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace", check=False
        )
    except OSError as error:
        raise ScenarioError(str(folder), f"cannot run {command[0]}: {error.strerror}") from None
    if done.returncode:
        raise ScenarioError(str(folder), f"{command[0]} {command[1]} failed: {' '.join(done.stderr.split())}")
    return done.stdout


def _parse_objects(text: str, folder: Path) -> Iterator[dict[str, Any]]:
    from gxsim.loader.files.yaml_values import YamlError, yaml_documents  # start-up time

    try:
        yield from (value for value, *_ in yaml_documents(text.encode()) if isinstance(value, dict))
    except YamlError as error:
        raise ScenarioError(str(folder), f"the rendered output is invalid YAML: {error.problem}") from None


def mask_random_values(old: Sequence[Rendering], new: Sequence[Rendering]) -> None:
    """Hide the random parts of Helm output, such as passwords, times and checksums, from a diff of *old* and *new*.

    *old* is rendered a second time. Wherever its two outputs differ, *new* gets the value from *old*, in place. Jobs
    whose names change with every release are annotated on both sides.

    Render *old* before *new*. A time that differs between them then also differs in the second rendering of *old*.
    """
    for before, after in (
        (rendering, other) for rendering in old for other in new if rendering.objects and rendering.runs_helm
    ):
        if (before.chart, before.release) != (after.chart, after.release) or not (
            before.chart or before.match_key == after.match_key
        ):
            continue
        rerendered, by_position = _by_position(before.render(), before), _by_position(after.objects, after)
        by_identity = {rendered.identity: rendered for rendered in after.objects}
        for position, first in _by_position(before.objects, before).items():
            if second := rerendered.get(position):
                counterpart = (
                    by_identity.get(first.identity) if first.identity == second.identity else by_position.get(position)
                )
                if counterpart:
                    counterpart.value = _mask_differences(first.value, second.value, counterpart.value)
                if (
                    counterpart
                    and first.identity[0] == "Job"
                    and (first.identity != second.identity or _has_per_release_name(counterpart))
                ):
                    first.value, counterpart.value = _mark_renamed(first.value), _mark_renamed(counterpart.value)


def _has_per_release_name(rendered: RenderedObject) -> bool:
    """Return True if the object's name matches a name in its template that uses the release revision or the time."""
    names = _DATED_NAME.findall(rendered.source.read_text("utf-8", "replace")) if rendered.source.is_file() else []
    patterns = (".*".join(map(re.escape, re.split(r"\{\{.*?\}\}", name.strip().strip("\"'")))) for name in names)
    return any(re.fullmatch(pattern, rendered.identity[2]) for pattern in patterns)


def _mark_renamed(value: dict[str, Any]) -> dict[str, Any]:
    """Return the object *value* with an annotation that says that its name changes with every release."""
    metadata = value.get("metadata")
    if not isinstance(metadata, dict) or not isinstance(annotations := metadata.get("annotations") or {}, dict):
        return value
    return {**value, "metadata": {**metadata, "annotations": {**annotations, RENAMED_PER_RELEASE: "true"}}}


def _by_position(objects: Sequence[RenderedObject], chart: Rendering) -> dict[tuple[Path, str, int], RenderedObject]:
    """Index *objects* by template, kind and ordinal, because their names may be random."""
    counts, by_position = Counter[tuple[Path, str]](), {}
    for rendered in objects:
        key = (Path(os.path.relpath(rendered.source, chart.folder)), rendered.identity[0])
        counts[key] += 1
        by_position[(*key, counts[key])] = rendered
    return by_position


def _mask_differences(first: Any, second: Any, new: Any) -> Any:
    """Return *new* with the value from *first* wherever *first* and *second* differ."""
    if first == second or not type(first) is type(second) is type(new):
        return new
    if isinstance(new, dict):
        return {key: _mask_differences(first.get(key), second.get(key), value) for key, value in new.items()}
    if isinstance(new, list):
        return [*map(_mask_differences, first, second, new), *new[min(len(first), len(second)) :]]
    return first
