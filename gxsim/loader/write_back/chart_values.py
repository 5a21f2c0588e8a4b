"""Find the Helm value behind a field by rendering.

Each plausibly named value gets a number of its own. One rendering then shows which number reaches which object.
"""

import re
import tarfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.gitops.releases import key_of, merge_values
from gxsim.loader.render.kustomization import RenderedObject
from gxsim.loader.render.placeholders import read_templates
from gxsim.loader.render.rendering import Rendering
from gxsim.loader.render.subcharts import (
    SUBCHARTS,
    VALUES,
    chart_files,
    copy_chart,
    find_archives,
    find_remote_charts,
    local_dependencies,
    read_dependencies,
    read_mapping,
)
from gxsim.loader.render.tools import parse_objects
from gxsim.loader.write_back.changes import (
    PDB,
    POD_SPEC,
    REPLICAS,
    SPREAD,
    TOLERATIONS,
    CannotWrite,
    FieldChange,
    Obstacle,
    apply_changes,
    contains,
    find_changes,
    is_pdb_of,
)
from gxsim.loader.write_back.yaml_text import dump_yaml
from gxsim.model.base.origin import FieldPath
from gxsim.util.nested_fields import field_at, mapping_at, text_at

ValueKey = tuple[str, ...]
Values = Mapping[str, Any]
FIRST_MARK = 11  # marks are odd, as charts of quorums demand, and above the usual defaults
MAX_RENDERINGS_PER_FIELD = 16  # a chart that rejects a mark is asked again with half of the values
_REFERENCE = re.compile(r"\.Values\.([\w.]*\w)")
_PDB_SWITCHES = ("enabled", "enable", "create")
TOLERATIONS_VALUE = ("global", "nodeFailureTolerations")
_CONTAINERS = re.compile(r"^( +)containers: *\n", re.MULTILINE)
# As in the templates of helm create: the list comes from one value, and is left out if that is empty.
_FROM_VALUE = re.compile(r"\{\{- with (?P<value>\$?\.Values[\w.]+) \}\}\n +tolerations:\n +\{\{-? toYaml \. ")


class ChartField(NamedTuple):
    """A field that charts expose: the ``names`` of such values as a pattern, and a ``mark`` that holds a number."""

    names: str
    mark: Callable[[int], Any]


def _spread_mark(number: int) -> Any:
    return [{"maxSkew": number, "topologyKey": "mark", "whenUnsatisfiable": "DoNotSchedule"}]


def _affinity_mark(number: int) -> Any:
    term = {"weight": 1, "preference": {"matchExpressions": [{"key": f"mark{number}", "operator": "Exists"}]}}
    return {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}


_RESOURCES = ChartField("resources", lambda number: {"requests": {"cpu": f"{number}m"}})
_PDB = ChartField("pdb|podDisruptionBudget|disruptionBudget|budget", lambda number: {"maxUnavailable": number})
_SETTINGS: Mapping[FieldPath, ChartField] = {
    REPLICAS: ChartField("replicas|replicaCount|replicasCount|count", int),
    ("spec", "minReplicas"): ChartField("minReplicas|minReplicaCount|autoscaleMin", int),
    ("spec", "minReplicaCount"): ChartField("minReplicas|minReplicaCount|autoscaleMin", int),
    ("spec", "replicas", "min"): ChartField("min|minReplicas|minReplicaCount", int),
    ("spec", "maxReplicas"): ChartField("maxReplicas|maxReplicaCount|autoscaleMax", int),
    ("spec", "strategy"): ChartField(
        "strategy|updateStrategy|deploymentStrategy",
        lambda number: {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": number}},
    ),
    SPREAD: ChartField("topologySpreadConstraints", _spread_mark),
    TOLERATIONS: ChartField("tolerations", lambda number: [{"key": f"mark{number}", "operator": "Exists"}]),
    (*POD_SPEC, "nodeSelector"): ChartField("nodeSelector", lambda number: {f"mark{number}": "mark"}),
    (*POD_SPEC, "affinity"): ChartField("affinity", _affinity_mark),
}


class _Probe(NamedTuple):
    """The ``objects`` that a chart renders when each value has the number in ``marks``."""

    marks: Mapping[ValueKey, int]
    objects: list[RenderedObject]


def settable_field(path: FieldPath) -> FieldPath:
    """Return the field that holds *path* and that a single value usually sets, or else *path*."""
    if path[:4] == (*POD_SPEC, "containers") and path[5:6] == ("resources",):
        return path[:6]
    return max((field for field in _SETTINGS if path[: len(field)] == field), key=len, default=path)


class ValueSearch:
    """Finds the values of the chart in *rendering*. One search per field serves all of its objects."""

    def __init__(self, rendering: Rendering):
        self.rendering = rendering
        self._probes = dict[ChartField, list[_Probe]]()

    def render(self, values: Values) -> list[RenderedObject]:
        """Render the chart with *values* on top of its own. Raises ScenarioError."""
        chart = self.rendering
        inline_values = [*chart.inline_values, values]
        return replace(chart, inline_values=inline_values, notes=[], missing_values=[*chart.missing_values]).render()

    def render_edited(self, values: Values, texts: Mapping[Path, str]) -> list[RenderedObject]:
        """Like ``render``, with the new *texts* of those files that belong to the chart."""
        folder = self.rendering.folder.resolve()
        own_texts = {file: text for file, text in texts.items() if file.is_relative_to(folder)}
        if not own_texts:
            return self.render(values)
        with TemporaryDirectory(prefix="gxsim-") as temporary:
            copy = Path(temporary) / folder.name
            copy_chart(self.rendering.folder, copy)
            for file, text in own_texts.items():
                (copy / file.relative_to(folder)).write_bytes(text.encode())
            return ValueSearch(replace(self.rendering, folder=copy, files=chart_files(copy))).render(values)

    def find_field(self, obj: Values, path: FieldPath, wanted: Any, alike: Sequence[Values] = ()) -> FieldChange:
        """Return the value that gives the field *path* of *obj* the content *wanted*. Raises CannotWrite.

        The value may also reach the objects in *alike*, which are to get the same content, but no others.
        """
        setting = _RESOURCES if path[-1] == "resources" else _SETTINGS.get(path)
        allowed, obstacle = set(map(_identify, (obj, *alike))), Obstacle.NO_VALUE
        for probe in self._probe(setting) if setting else ():
            for key, number in probe.marks.items():
                assert setting
                mark, objects = setting.mark(number), (rendered.value for rendered in probe.objects)
                reached = {_identify(other) for other in objects if contains(field_at(other, *path), mark)}
                if _identify(obj) in reached:
                    if reached <= allowed:
                        return self._assignment(key, wanted)
                    obstacle = Obstacle.SHARED_VALUE
        raise CannotWrite(obstacle, str(path[-1]))

    def find_pdb(self, is_wanted: Callable[[Values], bool], max_unavailable: Any) -> FieldChange:
        """Return the value that makes the one PDB that *is_wanted* allow *max_unavailable*. Raises CannotWrite."""
        for probe in self._probe(_PDB):
            pdbs = [rendered.value for rendered in probe.objects if rendered.identity[0] == PDB]
            for key, number in probe.marks.items():
                limits = {"maxUnavailable": number, "minAvailable": None}
                reached = [pdb for pdb in pdbs if contains(pdb.get("spec"), limits)]
                if len(reached) == 1 and is_wanted(reached[0]):
                    return FieldChange(key, self._pdb_value(key, max_unavailable))
        raise CannotWrite(Obstacle.NO_VALUE, PDB)

    def find_new_pdb(self, workload: Values, max_unavailable: Any) -> FieldChange:
        """Return the value that gives *workload* a PDB. Raises CannotWrite."""
        return self.find_pdb(lambda pdb: is_pdb_of(pdb, workload), max_unavailable)

    @cached_property
    def _values(self) -> Values:
        """The values with which the chart is rendered, including the defaults of its dependencies."""
        values = _dependency_values(self.rendering.folder, ())
        files = (read_mapping(file) for file in self.rendering.all_value_files if file.is_file())
        for layer in (*files, *self.rendering.inline_values):
            values = merge_values(values, layer)
        return values

    @cached_property
    def _keys(self) -> list[ValueKey]:
        """The keys that the values have, and those that only the chart's templates mention."""
        keys = [*_walk_keys(self._values, ())]
        subcharts = _dependency_values(self.rendering.folder, ())
        for name, text in read_templates(self.rendering.files, self.rendering.folder):
            references = [tuple(reference.split(".")) for reference in _REFERENCE.findall(text)]
            if name.startswith("/templates/"):
                keys += references
            if Path(name).name.startswith("_"):  # any subchart can include a named template, with its own values
                keys += ((subchart, *key) for subchart in subcharts for key in references if len(key) == 1)
        for key in [
            key[:-1] for key in keys if key[-1] == "containers"
        ]:  # generic charts have no defaults per workload
            keys += [(*key, "replicas"), (*key, "pod", "topologySpreadConstraints"), (*key, "pod", "tolerations")]
        return [*dict.fromkeys(keys)]

    def _candidates(self, setting: ChartField) -> list[ValueKey]:
        return [key for key in self._keys if re.fullmatch(setting.names, key[-1], re.IGNORECASE)]

    def _probe(self, setting: ChartField) -> list[_Probe]:
        """Render the chart with a mark in each value that *setting* names."""
        if setting in self._probes:
            return self._probes[setting]
        probes = self._probes[setting] = list[_Probe]()
        pending = [self._candidates(setting)]
        for _ in range(MAX_RENDERINGS_PER_FIELD):
            if not pending or not (keys := pending.pop(0)):
                break
            marks = {key: FIRST_MARK + 2 * index for index, key in enumerate(keys)}
            try:
                probes.append(_Probe(marks, self.render(self._marked_values(setting, marks))))
            except ScenarioError:
                pending += [keys[: len(keys) // 2], keys[len(keys) // 2 :]] if keys[1:] else []
        return probes

    def _marked_values(self, setting: ChartField, marks: Mapping[ValueKey, int]) -> Values:
        if setting is not _PDB:
            changes = [FieldChange(key, self._in_chart_form(key, setting.mark(mark))) for key, mark in marks.items()]
            return dict(apply_changes({}, changes))
        changes = [FieldChange(key, self._pdb_value(key, mark)) for key, mark in marks.items()]
        for probe in self._probe(_SETTINGS[REPLICAS]):  # many charts render a PDB only for several replicas
            changes += (FieldChange(key, FIRST_MARK) for key in probe.marks)
        return dict(apply_changes({}, changes))

    def _in_chart_form(self, key: ValueKey, value: Any) -> Any:
        """Return *value* as YAML text if the chart takes it as text."""
        is_text = isinstance(field_at(self._values, *key), str) and isinstance(value, dict | list)
        return dump_yaml(value) if is_text else value

    def _assignment(self, key: ValueKey, wanted: Any) -> FieldChange:
        """Set *key* to *wanted*. Helm merges mappings, so the entries that must go are set to null."""
        current = field_at(self._values, *key)
        if isinstance(current, Mapping) and isinstance(wanted, Mapping):
            removed = [FieldChange(change.path) for change in find_changes(current, wanted) if change.removes]
            wanted = apply_changes(wanted, removed)
        return FieldChange(key, self._in_chart_form(key, wanted))

    def _pdb_value(self, key: ValueKey, max_unavailable: Any) -> Values:
        current = mapping_at(self._values, *key)
        switches = [name for name in _PDB_SWITCHES if (*key, name) in self._keys and not current.get(name)]
        value = dict[str, Any](dict.fromkeys(switches, True), maxUnavailable=max_unavailable)
        return value | {"minAvailable": None} if current.get("minAvailable") not in (None, "") else value


def _identify(obj: Values) -> tuple[str, str]:
    return text_at(obj, "kind"), text_at(obj, "metadata", "name")


def _walk_keys(values: Values, parent: ValueKey) -> Iterator[ValueKey]:
    for name, value in values.items():
        yield (*parent, name)
        if isinstance(value, Mapping):
            yield from _walk_keys(value, (*parent, name))


def _dependency_values(chart: Path, ancestors: tuple[Path, ...]) -> dict[str, Any]:
    """Return the default values of the dependencies of *chart*, each under its alias or name."""
    if chart.resolve() in ancestors:
        return {}
    folders = [*chart.glob(f"{SUBCHARTS}/*/"), *local_dependencies(chart).values(), *find_remote_charts(chart).folders]
    by_name = dict[str, Values]()
    for folder in (folder for folder in folders if (folder / VALUES).is_file()):
        inner = _dependency_values(folder, (*ancestors, chart.resolve()))
        name = text_at(read_mapping(folder / "Chart.yaml"), "name")
        by_name[name] = merge_values(inner, read_mapping(folder / VALUES))
    dependencies = read_dependencies(chart)
    for dependency in dependencies:
        for archive in find_archives(chart, dependency.name):
            by_name.setdefault(dependency.name, _packed_values(archive, dependency.name))
    named = {entry.alias or entry.name: by_name[entry.name] for entry in dependencies if entry.name in by_name}
    return named or dict(by_name)


def _packed_values(archive: Path, name: str) -> Values:
    with suppress(tarfile.TarError, OSError, EOFError, KeyError, ScenarioError), tarfile.open(archive) as packed:
        if stream := packed.extractfile(f"{name}/{VALUES}"):
            return next(iter(parse_objects(stream.read().decode(errors="replace"), archive)), {})
    return {}


# ---- a value for tolerations in the user's own chart ----------------------------------------------------------------
# The value is unset by default, so every other release of the chart renders as before. It is global, so that the
# templates of subcharts can use it too.


def find_template(chart: Rendering, document: Document) -> Path | None:
    """Return the file from which *chart* renders *document*, or None."""
    kind_and_name = key_of(document)[::2]
    return next((rendered.source for rendered in chart.objects if rendered.identity[::2] == kind_and_name), None)


def with_tolerations_value(template: str) -> str | None:
    """Return *template* with further ``tolerations`` from the value, or None if its layout is not understood."""
    parent, name = TOLERATIONS_VALUE
    if name in template:
        return template
    matches = [*_CONTAINERS.finditer(template)]
    if len(matches) != 1:
        return None
    value = f"($.Values.{parent}).{name}"
    if block := _FROM_VALUE.search(template):
        both = f"concat ({block['value']} | default list) ({value} | default list)"
        return template[: block.start("value")] + both + template[block.end("value") :]
    if "tolerations" in template:
        return None
    indent, start = matches[0][1], matches[0].start()
    lines = [
        f"{{{{- with {value} }}}}",
        "tolerations:",
        f"  {{{{- toYaml . | nindent {len(indent) + 2} }}}}",
        "{{- end }}",
    ]
    return template[:start] + "".join(f"{indent}{line}\n" for line in lines) + template[start:]
