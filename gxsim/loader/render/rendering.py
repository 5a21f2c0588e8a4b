"""Kustomizations and charts in the folders of an input, rendered by the user's own tools."""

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
from gxsim.loader.apply.hooks import NAMED_ANEW
from gxsim.loader.files.default_namespace import in_namespace
from gxsim.loader.files.files import KUSTOMIZATIONS, SUFFIXES, Substitute, Text
from gxsim.loader.render.helm_capabilities import (
    UNKNOWN_CLUSTER,
    Capabilities,
    find_tested_apis,
    refusing_constraint,
    versions_near,
)
from gxsim.loader.render.placeholders import (
    DECRYPTING,
    ValuePath,
    copy_below,
    doubt,
    missing_secrets,
    path_below,
    required_values,
    stand_in,
    stand_in_note,
    templates_of,
    values_text,
)
from gxsim.loader.render.subcharts import (
    CHART,
    SUBCHARTS,
    VALUES,
    chart_files,
    entries_in,
    mapping_in,
    template_file,
    with_dependencies,
)
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note
from gxsim.model.k8s.release import LATEST_PATCH

MISSING_TOOL = "which is not on the PATH"
_OUTSIDE = "is not in or below"  # kustomize api/internal/loader/loadrestrictions.go
_PLUGINS = ("generators", "transformers", "validators")  # fields of a kustomization whose files name further files
_ORIGIN = "config.kubernetes.io/origin"  # kustomize api/internal/utils/annotations.go
_DATED_NAME = re.compile(r"^ {1,4}name:(.*\{\{.*(?:\.Release\.Revision|\bnow\b).*)", re.MULTILINE)
_LOOKUP = re.compile(r'\blookup\s+"')
_RELEASE_STATE = re.compile(r"\bIs(?:Upgrade|Install)\b")
_SOURCE = re.compile(r"^---\n# Source: [^/\n]+/(.+)\n", re.MULTILINE)  # helm pkg/action/action.go


class ChartRelease(NamedTuple):
    """The *namespace* and *name* that a *chart* is installed under; without a chart, each that has no other."""

    chart: str = ""
    namespace: str = ""
    name: str = ""

    def __str__(self) -> str:
        return f"{self.chart}=" * bool(self.chart) + self.namespace + f"/{self.name}" * bool(self.name)


@dataclass(slots=True, kw_only=True)
class Rendered:
    """An object as a tool printed it, and the *source* that the tool names for it."""

    value: dict[str, Any]
    source: Path

    @property
    def identity(self) -> tuple[str, str, str]:
        """Kind, namespace and name."""
        metadata = self.value.get("metadata")
        metadata = metadata if isinstance(metadata, dict) else {}
        return str(self.value.get("kind")), str(metadata.get("namespace") or ""), str(metadata.get("name"))


@dataclass(slots=True, kw_only=True)
class Rendering:
    """The *objects* of the kustomization or chart in *folder*, which lies in the folder that was *given*.

    *files* are all that it is made of. A *chart* is installed as *release* in *namespace*, which its user may have
    *named*; all are empty for a kustomization.
    *number* tells the renderings of one input apart, which may share their sources.
    *missing_values* of a chart have stand-ins; *notes* name these, and those for files.
    Charts are rendered for *kube_version*, else for Helm's default, and for the APIs of *capabilities*.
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
    capabilities: Capabilities = UNKNOWN_CLUSTER
    is_upgrade: bool = False
    is_upgrade_unknown: bool = False  # only an install could be rendered, and the templates tell the two apart
    objects: list[Rendered] = field(default_factory=list)
    missing_values: list[ValuePath] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list)

    @property
    def place(self) -> tuple[Path, str]:
        """What it has in common with its counterpart on the other side of a change."""
        return self.folder.relative_to(self.given), self.chart

    @property
    def runs_helm(self) -> bool:
        """Whether it is a chart, or a kustomization with charts."""
        return bool(self.release) or any(_charts_in(file) for file in self.files if file.name in KUSTOMIZATIONS)

    def name_of(self, source: Path) -> str:
        """What the text is called that *source* is rendered to; its lines are not those of the file."""
        return f"{source} (rendered{f' {self.number}' if self.number > 1 else ''})"

    def render(self) -> list[Rendered]:
        """The objects as the tool prints them now. Raises ScenarioError."""
        objects_of, known = _of_chart if self.release else _of_kustomization, self.kube_version
        try:
            return [*objects_of(self)]
        except ScenarioError as error:
            refusal, constraint = error, refusing_constraint(str(error))
        for self.kube_version in versions_near(constraint):
            try:
                objects = [*objects_of(self)]
            except ScenarioError as error:
                if refusing_constraint(str(error)):
                    continue
                raise
            subject = f"Kubernetes version for {f'chart {self.chart}' if self.chart else 'helmCharts'}"
            reason = f"assumed {self.kube_version} to satisfy kubeVersion {constraint}"
            if known:
                own = known.removesuffix(f".{LATEST_PATCH}")
                self.notes.append(
                    doubt(subject, f"{reason}; Helm would reject the chart on this cluster, which runs {own}")
                )
            else:
                self.notes.append(Note(category=ASSUMED, subject=subject, reason=reason))
            return objects
        raise refusal


def renderings_of(
    paths: Sequence[str | Path],
    values: Sequence[Path] = (),
    releases: Sequence[ChartRelease] = (),
    capabilities: Capabilities = UNKNOWN_CLUSTER,
    is_installed: Callable[[Rendering], bool] = lambda _: False,
) -> list[Rendering]:
    """Render the kustomizations and charts in *paths*. Raises ScenarioError.

    Charts get the files of *values*. A chart that *is_installed* already is rendered as an upgrade.
    """
    found = list[Rendering]()
    for given in (Path(path) for path in paths if Path(path).is_dir()):
        makers = dict[tuple[str, str, str], Path]()
        for folder, files in _roots(given).items():
            if any(folder.resolve() == other.folder.resolve() for other in found):
                continue
            one = Rendering(given=given, folder=folder, files=files, number=len(found) + 1, capabilities=capabilities)
            one.kube_version = capabilities.kube_version
            if not _kustomization_in(folder):
                one.chart, one.values = str(mapping_in(folder / CHART).get("name") or folder.name), values
                one.named = _release_among(releases, one)
                _, one.namespace, name = one.named or ChartRelease()
                one.release = name or _release(folder)
                one.files += values
                one.is_upgrade = is_installed(one)
                if mapping_in(folder / CHART).get("type") == "library":
                    found.append(one)
                    continue
            elif _is_component(folder) and folder != given:
                file, reason = str(files[0]), "a Component that no kustomization uses"
                one.notes.append(Note(category=NO_EFFECT, subject=file, reason=reason, files=(file,)))
                found.append(one)
                continue
            one.objects = one.render()
            for made in one.objects:
                other = makers.setdefault(made.identity, folder)
                if other != folder and made.identity[0] in ("Deployment", "StatefulSet", "DaemonSet"):
                    what = f"{other} and {folder} both produce {made.identity[0]} {made.identity[2]}"
                    raise ScenarioError(str(given), f"{what}; pass only the one for this cluster")
            found.append(one)
    return found


def folder_meant(path: str | Path) -> str | Path:
    """The folder of a kustomization or chart that *path* names by its first file; else *path*."""
    return Path(path).parent if Path(path).name in (*KUSTOMIZATIONS, CHART) and Path(path).is_file() else path


def files_to_render(paths: Sequence[str | Path]) -> dict[Path, list[Path]]:
    """The files of each kustomization and chart in *paths*, by its folder."""
    return {folder: files for path in paths if Path(path).is_dir() for folder, files in _roots(Path(path)).items()}


def check_tools(paths: Sequence[str | Path], values: Sequence[Path]) -> None:
    """Raise ScenarioError where *paths* need a tool that is missing, with the command to run instead."""
    for folder in files_to_render(paths):
        _command(folder, values)


def substitute_of(renderings: Sequence[Rendering]) -> Substitute:
    """What is read in place of the files of *renderings*."""
    texts = dict[Path, list[Text]]()
    for one in renderings:
        texts.setdefault(one.given, []).extend(
            Text(one.name_of(made.source), _text_of(made.value), named=False) for made in one.objects
        )
    return Substitute(frozenset(path.resolve() for one in renderings for path in (one.folder, *one.files)), texts)


def _text_of(value: dict[str, Any]) -> bytes:
    """*value* as JSON; with a variable as YAML, in which ``${REPLICAS}`` becomes a number once it is replaced."""
    text = json.dumps(value, default=str)
    if "${" not in text:
        return text.encode()
    import yaml  # start-up time

    return yaml.safe_dump(json.loads(text), sort_keys=False).encode()


def _roots(given: Path) -> dict[Path, list[Path]]:
    """The files of each kustomization and chart in *given* that is no part of another."""
    found = dict[Path, list[Path]]()
    for name, below, _ in os.walk(given):
        folder = Path(name)
        below[:] = sorted(one for one in below if not one.startswith("."))
        if file := _kustomization_in(folder):
            found[folder] = _files_of(file, [])
            below.clear()
        elif (folder / CHART).is_file():
            found[folder] = chart_files(folder)
            below.clear()
    parts = {path.resolve() for files in found.values() for path in files[1:]}
    roots = {folder: files for folder, files in found.items() if files[0].resolve() not in parts}
    return {folder: files for folder, files in roots.items() if _is_component(folder) or not _is_plain(folder)}


def _is_component(folder: Path) -> bool:
    file = _kustomization_in(folder)
    return file is not None and mapping_in(file).get("kind") == "Component"


def _kustomization_in(folder: Path) -> Path | None:
    return next((folder / name for name in KUSTOMIZATIONS if os.path.isfile(folder / name)), None)


def _files_of(kustomization: Path, files: list[Path]) -> list[Path]:
    """*files* with a *kustomization* and every file that it names, also through other kustomizations."""
    files.append(kustomization)
    content = mapping_in(kustomization)
    for key, value in content.items():
        for word in _words(value):
            path = Path(os.path.normpath(kustomization.parent / word.rpartition("=")[2]))
            inner = _kustomization_in(path) if key in ("resources", "bases", "components", *_PLUGINS) else None
            if inner and inner.resolve() not in map(Path.resolve, files):
                _files_of(inner, files)
            elif os.path.isfile(path) and path not in files:
                files.append(path)
                named = (
                    kustomization.parent / one.rpartition("=")[2]
                    for one in _words(key in _PLUGINS and mapping_in(path))
                )
                files += [Path(os.path.normpath(one)) for one in named if os.path.isfile(one)]
    for chart in _charts_in(kustomization):
        files += [file for file in chart_files(chart) if file not in files]
    return files


def _charts_in(kustomization: Path) -> list[Path]:
    """The folders in which *kustomization* looks for its ``helmCharts``, and into which it pulls those that it lacks.

    Source: absChartHome in kustomize api/internal/builtins/HelmChartInflationGenerator.go.
    """
    settings = mapping_in(kustomization).get("helmGlobals")
    home = kustomization.parent / str((isinstance(settings, dict) and settings.get("chartHome")) or SUBCHARTS)
    folders = []
    for chart in entries_in(kustomization, "helmCharts"):
        pulled = f"{chart.get('name')}-{chart['version']}" if chart.get("repo") and chart.get("version") else ""
        folders.append(Path(os.path.normpath(home / pulled / str(chart.get("name")))))
    return folders


def _words(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _words(item)


def _is_plain(folder: Path) -> bool:
    """Whether a kustomization only lists the manifests of its *folder*, so that it needs no tool."""
    file = _kustomization_in(folder)
    if file is None or (content := mapping_in(file)).keys() - {"apiVersion", "kind", "metadata", "resources"}:
        return False
    there = {path for path in folder.rglob("*") if path.suffix in SUFFIXES} - {file}
    listed = {folder / name for name in _words(content.get("resources"))}
    return listed == there or (listed <= there and not _kustomize())


def _kustomize() -> list[str]:
    """The command that builds a kustomization; empty where there is none."""
    return next((words for words in (["kustomize", "build"], ["kubectl", "kustomize"]) if shutil.which(words[0])), [])


def _release(folder: Path) -> str:
    """The chart's name; without one that can be a release's, the default of ``helm template``."""
    name = str(mapping_in(folder / CHART).get("name") or "").lower()
    return name if re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,51}[a-z0-9])?", name) else "release-name"


def _release_among(releases: Sequence[ChartRelease], chart: Rendering) -> ChartRelease | None:
    """The one of *releases* that names the folder of *chart*, else its name, else no chart."""
    folder = chart.folder.resolve()
    fitting = [one for one in releases if Path(one.chart).parts and folder.match(one.chart)]
    fitting += [one for name in (chart.chart, "") for one in releases if one.chart == name]
    return next(iter(fitting), None)


def _command(folder: Path, values: Sequence[Path] = (), release: str = "", namespace: str = "") -> list[str]:
    """The command that renders *folder*, up to its path. Raises ScenarioError."""
    if _kustomization_in(folder):
        tool, command = "kustomize or kubectl", _kustomize() or ["kubectl", "kustomize"]
    else:
        options = [word for file in values for word in ("--values", str(file))]
        options += ["--namespace", namespace] * bool(namespace)
        tool, command = "helm", ["helm", "template", *options, release or _release(folder)]
    if not shutil.which(command[0]):
        instead = f"render both sides and compare the two files: {shlex.join([*command, str(folder)])} > new.yaml"
        raise ScenarioError(str(folder), f"requires {tool}, {MISSING_TOOL}; install it, or {instead}")
    return command


def _of_kustomization(one: Rendering) -> Iterator[Rendered]:
    folder, command = one.folder, _command(one.folder) + ["--enable-helm"] * one.runs_helm
    if one.runs_helm and not shutil.which("helm"):
        raise ScenarioError(str(folder), f"helmCharts requires helm, {MISSING_TOOL}; install it")
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        # A kustomization around the user's asks for the origins, so that no file of theirs is written to.
        around = Path(temporary).resolve() / "around"
        around.mkdir()
        built = _with_stand_ins(one, around.parent / "copy")
        content = {"resources": [os.path.relpath(built, around)], "buildMetadata": ["originAnnotations"]}
        (around / KUSTOMIZATIONS[0]).write_text(json.dumps(content))
        printed = _built(one, command, around, built)
    for value in _objects(printed, folder):
        metadata = value.get("metadata", {})
        origin = (metadata.get("annotations") or {}).pop(_ORIGIN, "")
        if not metadata.get("annotations"):
            metadata.pop("annotations", None)
        named = next(_objects(origin, folder), {})
        path = named.get("path") or named.get("configuredIn")
        source = _kustomization_in(folder) or folder
        if path and "repo" not in named:
            source = Path(os.path.normpath(folder / os.path.relpath(around / path, built)))
        yield Rendered(value=value, source=source)


def _built(one: Rendering, command: Sequence[str], around: Path, folder: Path) -> str:
    """What *command* prints of the kustomization *around* that in *folder*, else of this one."""
    try:
        return _printed([*command, str(around)], one.folder)
    except ScenarioError as error:
        if _OUTSIDE in str(error) and "--load-restrictor" not in command:
            reason = "reads files outside its folder, so it was built with --load-restrictor LoadRestrictionsNone"
            one.notes.append(Note(category=ASSUMED, subject="a kustomization", reason=reason))
            return _built(one, [*command, "--load-restrictor", "LoadRestrictionsNone"], around, folder)
    # Says what is wrong in the user's terms, or works with a version that has no origins.
    return _printed([*command, str(folder)], one.folder)


def _with_stand_ins(one: Rendering, top: Path) -> Path:
    """The folder to build: that of *one*, or a copy below *top* that needs neither missing secrets nor a key.

    One with charts is always copied, as kustomize pulls them into its folder.
    """
    contents = {file: mapping_in(file) for file in one.files if file.name in KUSTOMIZATIONS}
    missing = [path for file, content in contents.items() for path in missing_secrets(file, content)]
    plugins = {
        file: names
        for file, content in contents.items()
        if (names := [name for name in _words(content.get("generators")) if _decrypts(file.parent / name)])
    }
    if not missing and not plugins and not one.runs_helm:
        return one.folder.resolve()
    copy_below(top, one.files, missing)
    one.notes += [stand_in_note(f"file {path.name}", "empty") for path in missing]
    for file in (file for file in contents if _charts_in(file)):
        for chart in (chart for chart in _charts_in(file) if (chart / CHART).is_file()):
            with_dependencies(chart, path_below(top, chart))
        settings = {"kubeVersion": one.kube_version, "apiVersions": _resolve_api_versions(one)}
        if defaults := {name: value for name, value in settings.items() if value}:
            charts = [defaults | chart for chart in entries_in(file, "helmCharts")]
            contents[file] = contents[file] | {"helmCharts": charts}
            path_below(top, file).write_text(json.dumps(contents[file], default=str))
    for file, names in plugins.items():
        others = [name for name in _words(contents[file]["generators"]) if name not in names]
        path_below(top, file).write_text(json.dumps(contents[file] | {"generators": others}, default=str))
        one.notes += [stand_in_note(f"key for the Secrets of {name}", "unnecessary") for name in names]
    return path_below(top, one.folder)


def _decrypts(generator: Path) -> bool:
    return os.path.isfile(generator) and mapping_in(generator).get("kind") in DECRYPTING


def _resolve_api_versions(rendering: Rendering) -> list[str]:
    """Return the APIs to declare to Helm, and note those that are only assumed to be served or absent."""
    capabilities = rendering.capabilities
    templates = (text for _, text in templates_of(rendering.files, rendering.folder))
    tested = {api: capabilities.availability(api) for api in find_tested_apis(templates)}
    assumptions = []
    for is_served, state in ((True, "served"), (False, "absent")):
        if apis := [api for api, status in tested.items() if status.is_assumed and status.is_served == is_served]:
            assumptions.append(f"{', '.join(apis)} assumed {state}")
    if assumptions:
        subject = f"APIs for chart {rendering.chart}" if rendering.chart else "APIs for helmCharts"
        rendering.notes.append(doubt(subject, f"{'; '.join(assumptions)}; set them with --api-versions"))
    served = {api for api, status in tested.items() if status.is_served}
    return sorted(served | capabilities.api_versions | capabilities.used_versions)


def _chart_text(chart: Rendering) -> str:
    """What helm prints of *chart*, which gets a stand-in for each value that it requires and lacks."""
    with TemporaryDirectory(prefix="gxsim-") as temporary:
        file = Path(temporary) / "values.json"
        folder = os.path.abspath(with_dependencies(chart.folder, Path(temporary) / "chart"))
        cluster = ["--kube-version", chart.kube_version] * bool(chart.kube_version)
        cluster += [word for api in _resolve_api_versions(chart) for word in ("--api-versions", api)]
        if chart.is_upgrade:
            cluster.append("--is-upgrade")
        while True:
            file.write_text(values_text(chart.missing_values))
            values = [*chart.values, *[file] * bool(chart.missing_values)]
            *command, release = _command(chart.folder, values, chart.release, chart.namespace)
            try:
                return _printed([*command, *cluster, release, folder], chart.folder)
            except ScenarioError as error:
                if (
                    refusing_constraint(str(error))
                    or "helm dependency" in str(error)
                    or "missing in charts/" in str(error)
                ):
                    raise
                asked = required_values(str(error), chart.files, chart.folder, chart.chart)
                path = next((path for path in asked if path not in chart.missing_values and _lacks(chart, path)), None)
                if path is None:
                    remedy = "; if a value is missing, provide it with ", Argument("values", "FILE")
                    raise ScenarioError(*error.args, *remedy) from None
                chart.missing_values.append(path)
                subject = f"value {'.'.join(path)} of chart {chart.chart}"
                chart.notes.append(stand_in_note(subject, stand_in(path[-1]), "--values"))


def _lacks(chart: Rendering, path: ValuePath) -> bool:
    """Whether the last file of values of *chart* that has *path* leaves it empty, or none has it."""
    for file in (*reversed(chart.values), chart.folder / VALUES):
        above: Any = mapping_in(file) if file.is_file() and file.read_bytes().strip() else None
        for step in path[:-1]:
            above = above.get(step) if isinstance(above, dict) else None
        if isinstance(above, dict) and path[-1] in above:
            return above[path[-1]] in (None, "")
    return True


def _of_chart(chart: Rendering) -> Iterator[Rendered]:
    try:
        output = _chart_text(chart)
    except ScenarioError as error:
        # An upgrade may depend on what lookup reads from the cluster, and under helm template it reads nothing.
        templates = [text for _, text in templates_of(chart.files, chart.folder)]
        uses_lookup = any(map(_LOOKUP.search, templates))
        if not (chart.is_upgrade and uses_lookup) or refusing_constraint(str(error)):
            raise
        chart.is_upgrade = False
        chart.is_upgrade_unknown = any(map(_RELEASE_STATE.search, templates))
        output = _chart_text(chart)
        reason = "rendered as an install because its lookup calls fail in helm template --is-upgrade"
        chart.notes.append(doubt(f"upgrade of chart {chart.chart}", reason))
    parts = [CHART, *_SOURCE.split(output)]
    for name, text in zip(parts[::2], parts[1::2], strict=True):
        source = template_file(chart.folder, name)
        for value in _objects(text, chart.folder):
            yield Rendered(value=in_namespace(value, chart.namespace), source=source)


def _printed(command: Sequence[str], folder: Path) -> str:
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace", check=False
        )
    except OSError as error:
        raise ScenarioError(str(folder), f"cannot run {command[0]}: {error.strerror}") from None
    if done.returncode:
        raise ScenarioError(str(folder), f"{command[0]} {command[1]} failed: {' '.join(done.stderr.split())}")
    return done.stdout


def _objects(text: str, folder: Path) -> Iterator[dict[str, Any]]:
    from gxsim.loader.files.yaml_values import YamlError, yaml_documents  # start-up time

    try:
        yield from (value for value, *_ in yaml_documents(text.encode()) if isinstance(value, dict))
    except YamlError as error:
        raise ScenarioError(str(folder), f"the rendered output is invalid YAML: {error.problem}") from None


def remove_chance(old: Sequence[Rendering], new: Sequence[Rendering]) -> None:
    """Give the charts of *new* the texts of *old* wherever two renderings of *old* differ: passwords, times, checksums.

    *old* has to be rendered first: a time that differs from that of *new* then differs in a further rendering, too.
    """
    for before, after in ((one, other) for one in old for other in new if one.objects and one.runs_helm):
        if (before.chart, before.release) != (after.chart, after.release) or not (
            before.chart or before.place == after.place
        ):
            continue
        again, by_place = _by_place(before.render(), before), _by_place(after.objects, after)
        by_identity = {made.identity: made for made in after.objects}
        for place, first in _by_place(before.objects, before).items():
            if second := again.get(place):
                same = by_identity.get(first.identity) if first.identity == second.identity else by_place.get(place)
                if same:
                    same.value = _without_chance(first.value, second.value, same.value)
                if same and first.identity[0] == "Job" and (first.identity != second.identity or _is_dated(same)):
                    first.value, same.value = _named_anew(first.value), _named_anew(same.value)


def _is_dated(made: Rendered) -> bool:
    """Whether the name of *made* fits one in its template that has the number of the release or the time in it."""
    names = _DATED_NAME.findall(made.source.read_text("utf-8", "replace")) if made.source.is_file() else []
    patterns = (".*".join(map(re.escape, re.split(r"\{\{.*?\}\}", name.strip().strip("\"'")))) for name in names)
    return any(re.fullmatch(pattern, made.identity[2]) for pattern in patterns)


def _named_anew(value: dict[str, Any]) -> dict[str, Any]:
    metadata = value.get("metadata")
    if not isinstance(metadata, dict) or not isinstance(annotations := metadata.get("annotations") or {}, dict):
        return value
    return {**value, "metadata": {**metadata, "annotations": {**annotations, NAMED_ANEW: "true"}}}


def _by_place(objects: Sequence[Rendered], chart: Rendering) -> dict[tuple[Path, str, int], Rendered]:
    """*objects* by template, kind and number: their names may depend on chance."""
    counts, found = Counter[tuple[Path, str]](), {}
    for made in objects:
        key = (Path(os.path.relpath(made.source, chart.folder)), made.identity[0])
        counts[key] += 1
        found[(*key, counts[key])] = made
    return found


def _without_chance(first: Any, second: Any, new: Any) -> Any:
    if first == second or not type(first) is type(second) is type(new):
        return new
    if isinstance(new, dict):
        return {key: _without_chance(first.get(key), second.get(key), value) for key, value in new.items()}
    if isinstance(new, list):
        return [*map(_without_chance, first, second, new), *new[min(len(first), len(second)) :]]
    return first
