"""Parse usage from CSV: with a row per pod and time, or with a column per pod as Grafana exports it.

A week of a large cluster has millions of rows, so cells become arrays part by part. Units are decided at the end, from
the cells, the heading and the file's name, in this order.

A heading counts as usage only if all of its words are known, so that a request, limit or percentage never does.
"""

import math
import re
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from operator import itemgetter
from pathlib import PurePath
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.loader.usage_formats.series import (
    CLUSTER_LABELS,
    CPU,
    LOOKBACK_S,
    MAX_USAGE,
    MEMORY,
    UsageFile,
    UsageSeries,
    UsageSubject,
    counter_rates,
    find_clusters,
)
from gxsim.loader.usage_formats.timestamps import join_date_and_time, parse_times_s
from gxsim.model.spec.request_paths import DAY_S
from gxsim.util.csv_table import MAX_TITLE_LINES, SEPARATORS, CsvTable, parse_in_parts, split_line
from gxsim.util.units import listed

NOT_KNOWN = frozenset(("<unknown>", "unknown", "", "-", "na", "nan", "none", "null", "undefined", "n/a", "#n/a"))
MAX_PAUSE_DAYS = 3660  # between two samples; beyond that, one of them is a stray
# Heuristics. Values beyond these bounds are probably in another unit.
MIN_STATED_BYTES, MIN_UNSTATED_BYTES, MAX_WHOLE_CORES = 2**16, 2**22, 16
# A manifest may embed a table. These begin JSON, or a comment, list item, key or indented block of YAML.
_JSON = re.compile(r'\s*(?:\{|\[\s*[{\["])')
_YAML_LINE = re.compile(r"[ #]|- |[^,;\t|]*:(?:\s|$)")
_AMOUNT = re.compile(r"(\d[\d.]*(?:e[+-]?\d+)?)([A-Za-z]*)")
_PLAIN = -1  # the resource of a cell without a unit
_CELL = np.dtype([("value", float), ("resource", np.int8)])  # With a unit, the value is in millicores or bytes.
_BINARY = {prefix: 1024.0**power for power, prefix in enumerate("kmgt", 1)}
# Millicores or bytes per unit, by resource and lower-case spelling.
UNITS: Mapping[int, Mapping[str, float]] = {
    CPU: {
        **dict.fromkeys(("core", "cores", "vcpu", "vcpus"), 1000.0),
        **dict.fromkeys(("m", "mc", "mcpu", "mcore", "mcores", "milli", "millis", "millicpu"), 1.0),
        **dict.fromkeys(("millicore", "millicores", "milicores"), 1.0),
        **dict.fromkeys(("u", "microcores"), 1e-3),
        **dict.fromkeys(("n", "nano", "nanocores"), 1e-6),
    },
    MEMORY: {
        **dict.fromkeys(("b", "byte", "bytes"), 1.0),
        **{prefix + suffix: size for prefix, size in _BINARY.items() for suffix in ("i", "ib")},
        **{prefix + suffix: 1000.0**power for power, prefix in enumerate("kmgt", 1) for suffix in ("", "b")},
        "mebibytes": _BINARY["m"],
    },
}
# Scripts strip the Mi from kubectl top and call the column MB. The binary unit is also the cautious reading.
LOOSE_UNITS = {"kb": "KiB", "mb": "MiB", "megabytes": "MiB", "gb": "GiB"}
_RESOURCES = {"cpu": CPU, "mcpu": CPU, "millicores": CPU, "memory": MEMORY, "mem": MEMORY, "ram": MEMORY}
_PREFERRED = frozenset(("working", "workingset", "wss", "max", "peak"))
_NEUTRAL = _PREFERRED | frozenset(
    "usage used use consumption actual current raw value in set avg average mean total sum pod container k8s".split()
)
_NEEDS_UNIT = frozenset(("utilization", "utilisation", "util", "rate", "load"))  # Without one, these are shares.
_NOT_USAGE = re.compile(
    r"(request|limit|quota|throttl|percent|capacit|allocat|recommend|network|bandwidth|receive|transmit)\w*"
    r"|req|lim|pct|ratio|cache|swap|free|available|disk|volume|storage|pvc"
)
# Dashboards draw these lines beside the usage of pods.
_REFERENCE_LINE = re.compile(r"(?i)\s*(requests?|requested|limits?|quota|capacity|allocatable)\s*")
TIME, DATE, SERIES, METRIC, VALUE, NAME = "time", "date", "series", "metric", "value", "name"
SUBJECT_ROLES = frozenset(("pod", "workload", "node", "container", NAME))
_ROLES = {
    **dict.fromkeys(("pod", "podname", "pod_id", "namespace_pod"), "pod"),
    **dict.fromkeys(("namespace", "ns", "pod_namespace"), "namespace"),
    **dict.fromkeys(("workload", "deployment", "statefulset", "service", "app"), "workload"),
    **{role: role for role in ("container", "node", "unit", DATE, SERIES, METRIC, VALUE, NAME)},
    "resource": METRIC,
}
_TIME_WORDS = frozenset(("time", "timestamp", "datetime", "ts", "epoch", "unix", "elapsed"))
_TIME_DETAILS = frozenset("date stamp utc iso iso8601 local sample s sec seconds ms ns".split())
_LABEL = re.compile(r'(\w+)="([^"]*)"')
_OBJECT_NAME = re.compile(r"[a-z0-9][a-z0-9.-]*")


def is_csv(head: bytes) -> bool:
    """Return True if *head* has the header of a table of usage."""
    text = head.decode(errors="replace").lstrip()
    if _JSON.match(text):
        return False
    lines = [line for line in text.splitlines() if line.strip()][: MAX_TITLE_LINES + 1]
    candidates = (line for line in lines if not _YAML_LINE.match(line))
    return any(_is_header(split_line(line, separator)) for line in candidates for separator in SEPARATORS)


def _is_header(cells: Sequence[str]) -> bool:
    roles = set(map(find_role, cells)) if len(cells) > 1 else set()
    has_time = not roles.isdisjoint((TIME, DATE))
    if roles & SUBJECT_ROLES or SERIES in roles:
        has_subject = (
            has_time or not roles.isdisjoint(("pod", "workload", "node", "namespace")) or "CPU(cores)" in cells
        )
        return (has_subject and any(map(names_resource, cells))) or (has_time and VALUE in roles)
    if not has_time:
        return False
    legends = [cell for cell in cells if not find_role(cell) and parse_legend(cell)]
    is_from_grafana = cells[0] == "Time" and len(legends) > 1
    return is_from_grafana or any(map(names_resource, cells)) or any("-" in cell or "{" in cell for cell in legends)


def read_csv(file: str, text: str) -> UsageFile:
    """Parse a table that satisfies ``is_csv``. Raises ScenarioError."""
    parts = parse_in_parts(file, text, _is_header)
    reader = _Reader(next(parts))
    for part in parts:
        reader.add(part)
    return reader.finish()


class _Column(NamedTuple):
    """A column of values, with the ``labels`` and the ``measure`` in its heading, and the ``parts`` of its cells."""

    heading: str
    labels: Mapping[str, str]
    measure: UsageMeasure
    parts: list[NDArray]


class _Samples(NamedTuple):
    """The ``cells`` of one subject under one ``heading``, whose unit is still open."""

    subject: UsageSubject
    heading: str
    times_s: NDArray[np.float64]
    cells: NDArray


class _Distinct:
    """Numbers the distinct ``values`` of some columns, and keeps the number of each row and the first line of each."""

    def __init__(self) -> None:
        self.values: dict[Any, int] = {}
        self.lines: list[int] = []
        self._parts = [np.zeros(0, np.int32)]

    def add(self, part: CsvTable, values: Iterable[Hashable]) -> None:
        codes = np.fromiter((self.values.setdefault(value, len(self.values)) for value in values), np.int32)
        seen, first_rows = np.unique(codes, return_index=True)
        self.lines += [part.rows[row][0] for row in first_rows[seen >= len(self.lines)].tolist()]
        self._parts.append(codes)

    def by_row(self) -> NDArray[np.int32]:
        return np.concatenate(self._parts)


class _Reader:
    """Collects the parts of the table whose header is in *table*."""

    def __init__(self, table: CsvTable):
        self._table, self._title = table, parse_title(PurePath(table.file).stem)
        self._assumed, self._unknown = list[str](), list[str]()
        roles = [find_role(heading) for heading in table.header]
        self._time_columns = [roles.index(role) for role in (DATE, TIME) if role in roles]
        self._label_columns = {role: roles.index(role) for role in roles if role not in ("", DATE, TIME, VALUE)}
        if "pod" in roles and "NAME" in table.header:  # as in kubectl top pods --containers
            self._label_columns.setdefault("container", self._label_columns.pop(NAME))
        self._has_row_subjects = bool(SUBJECT_ROLES.intersection(roles)) or SERIES in roles
        self._columns = self._find_resource_columns(roles) if self._has_row_subjects else self._find_pod_columns(roles)
        self._times, self._labels = _Distinct(), _Distinct()

    def _find_resource_columns(self, roles: Sequence[str]) -> dict[int, _Column]:
        """Choose the best column for CPU and for memory, or else the one that is just called value."""
        header, columns = self._table.header, {}
        measures = {index: parse_measure(heading) for index, heading in enumerate(header) if names_resource(heading)}
        for resource in (CPU, MEMORY):
            choices = [(index, m) for index, m in measures.items() if m and m.resource == resource]
            if choices:
                index, measure = min(choices, key=lambda pair: _rank(pair[1]))
                columns[index] = _Column(header[index], {}, measure, [])
                if len(choices) > 1:
                    self._assumed.append(f"of {len(choices)} similar columns, {header[index]!r} is read")
        if not columns and VALUE in roles:
            return {roles.index(VALUE): _Column(header[roles.index(VALUE)], {}, UsageMeasure(), [])}
        if len(columns) < 2 and (others := [repr(header[index]) for index, m in measures.items() if m is None]):
            problem = f"{listed(others, 2)}: not usage in cores or bytes"
            if not columns:
                remedy = "expected a CPU column or a memory column, such as cpu_cores, cpu_milli or memory_mib"
                raise self._table.error(self._table.header_line, f"{problem}; {remedy}")
            self._unknown.append(f"skipped {problem}")
        return columns

    def _find_pod_columns(self, roles: Sequence[str]) -> dict[int, _Column]:
        headings = {index: heading for index, heading in enumerate(self._table.header) if not roles[index]}
        columns = {i: _Column(text, *legend, []) for i, text in headings.items() if (legend := parse_legend(text))}
        if any(map(names_resource, headings.values())) and not (self._title and self._title.resource is not None):
            stated = {index: column for index, column in columns.items() if column.measure.resource is not None}
            columns = stated or {index: column for index, column in columns.items() if "-" in column.heading}
        if not columns:
            problem = "no column says which pod was measured; add a column pod, or name each column after its pod"
            raise self._table.error(self._table.header_line, problem)
        if skipped := [repr(heading) for index, heading in headings.items() if heading and index not in columns]:
            self._assumed.append(f"skipped {listed(skipped, 3)}: not the usage of a pod")
        return columns

    def add(self, part: CsvTable) -> None:
        """Convert the cells of *part*. Scripts repeat the header of kubectl top, and Grafana repeats legends."""
        first = {heading: index for index, heading in reversed(list(enumerate(part.header)))}
        header = [text if first[text] == index else f"{text} #{index + 1}" for index, text in enumerate(part.header)]
        lines = [row for row in part.rows if "CPU(cores)" not in row[1]]
        part = replace(part, header=header, asked=[header[index] for index in self._columns], rows=lines)
        rows = [cells for _, cells in lines]
        for distinct, indices in ((self._times, self._time_columns), (self._labels, [*self._label_columns.values()])):
            columns = [map(itemgetter(index), rows) for index in indices]
            distinct.add(part, zip(*columns, strict=True) if columns else [()] * len(rows))
        for index, column in self._columns.items():
            column.parts.append(_parse_cells(part, header[index], column.measure.resource))

    def finish(self) -> UsageFile:
        """Return the series of all parts."""
        by_measure, label_sets = defaultdict[UsageMeasure, list[_Samples]](list), []
        for labels, measure, samples in self._split_series():
            label_sets.append(labels)
            by_measure[self._complete(measure, samples)].append(samples)
        # A table of several metrics may have two for one resource.
        best = {measure.resource: _rank(measure)[:2] for measure in sorted(by_measure, key=_rank, reverse=True)}
        measures = [m for m in by_measure if m.resource is not None and _rank(m)[:2] == best[m.resource]]
        series = [entry for measure in measures for entry in self._convert(measure, by_measure[measure])]
        has_bare_names = any(labels.keys().isdisjoint(("pod", "workload")) for labels in label_sets)
        return UsageFile(
            series=series,
            has_times=bool(self._time_columns),
            has_bare_names=has_bare_names,
            may_be_containers=has_bare_names and "namespace" not in self._label_columns,
            assumed=tuple(self._assumed),
            unknown=tuple(self._unknown),
            clusters=find_clusters(label_sets),
        )

    def _split_series(self) -> Iterator[tuple[Mapping[str, str], UsageMeasure, _Samples]]:
        """Yield each combination of a column and the labels of rows. Without times, each further row is later."""
        codes = self._labels.by_row()
        if not len(codes):
            return
        all_times_s = self._parse_times_s()[self._times.by_row()] if self._time_columns else None
        groups = np.split(np.argsort(codes, kind="stable"), np.cumsum(np.bincount(codes))[:-1])
        columns = [(column, np.concatenate(column.parts)) for column in self._columns.values()]
        for values, line, rows in zip(self._labels.values, self._labels.lines, groups, strict=True):
            times_s = np.arange(len(rows), dtype=float) * LOOKBACK_S if all_times_s is None else all_times_s[rows]
            in_row = {role: value for role, value in zip(self._label_columns, values, strict=True) if value}
            for column, cells in columns:
                labels, measure = _describe_series(column, in_row)
                subject = _subject(labels)
                if measure and subject:
                    yield labels, measure, _Samples(subject, column.heading, times_s, cells[rows])
                elif measure and not np.isnan(cells["value"][rows]).all():
                    raise self._table.error(line, "the row has no pod, workload or node")

    def _parse_times_s(self) -> NDArray[np.float64]:
        """Return the Unix seconds of each distinct time."""
        texts, heading = list(map(join_date_and_time, self._times.values)), self._table.header[self._time_columns[-1]]
        times_s = parse_times_s(texts, are_dates="date" in heading.lower() or "timestamp" in heading.lower())
        for index in np.flatnonzero(np.isnan(times_s))[:1]:
            problem = f"expected a timestamp such as 2026-03-09T21:00:00Z or Unix seconds, got {texts[index]!r}"
            raise self._table.error(self._times.lines[index], problem)
        if (days := np.diff(np.sort(times_s)).max(initial=0) / DAY_S) > MAX_PAUSE_DAYS:
            stray = int(np.abs(times_s - np.median(times_s)).argmax())
            problem = f"the time {texts[stray]!r} is {days:,.0f} days from the others; correct or remove the row"
            raise self._table.error(self._times.lines[stray], problem)
        is_offset_ms = heading.rstrip(")]").endswith("ms") and times_s.max() < 1e9
        return times_s / 1000 if is_offset_ms else times_s

    def _complete(self, measure: UsageMeasure, samples: _Samples) -> UsageMeasure:
        """Return *measure* with the resource that the cells or the file's name state, unless it has no values."""
        if measure.resource is not None or not (samples.cells["value"] >= 0).any():
            return measure
        resources = set(np.unique(samples.cells["resource"]).tolist()) - {_PLAIN}
        if self._title and self._title.resource is not None and resources <= {self._title.resource}:
            return self._title
        if self._title and len(resources) == 1 and self._title.resource is None:
            return UsageMeasure(resources.pop())
        if not np.nanmax(samples.cells["value"]):
            return measure
        problem = f"column {samples.heading!r} does not say whether it is CPU or memory usage"
        remedy = "name the file cpu_cores.csv, cpu_milli.csv, memory_bytes.csv or memory_mib.csv"
        raise self._table.error(self._table.header_line, f"{problem}; {remedy}")

    def _convert(self, measure: UsageMeasure, all_samples: Sequence[_Samples]) -> Iterator[UsageSeries]:
        """Yield *all_samples* in millicores or bytes."""
        resource = CPU if measure.resource == CPU else MEMORY
        scale = UNITS[resource][self._choose_unit(measure, all_samples)]
        for subject, heading, times_s, cells in all_samples:
            values = np.where(cells["resource"] == _PLAIN, scale * cells["value"], cells["value"])
            if measure.is_counter:
                order = np.argsort(times_s)
                times_s, values = counter_rates(times_s[order], values[order])
                if not self._time_columns or (values < 0).sum() > 1 + len(values) / 10:
                    problem = f"column {heading!r} is no counter over time; if it is a rate, name it cpu_cores"
                    raise self._table.error(self._table.header_line, problem)
            yield UsageSeries(subject, resource, times_s, values)

    def _choose_unit(self, measure: UsageMeasure, all_samples: Sequence[_Samples]) -> str:
        """Return the unit of the cells that have none. Raises ScenarioError if it is ambiguous or implausible."""
        heading, base = all_samples[0].heading, "cores" if measure.resource == CPU else "bytes"
        if measure.unit in LOOSE_UNITS:
            self._assumed.append(f"{heading!r} is read as {LOOSE_UNITS[measure.unit]}, which kubectl top prints")
            return LOOSE_UNITS[measure.unit].lower()
        if measure.unit not in ("", base) or measure.is_counter:
            return measure.unit
        cells = np.concatenate([samples.cells for samples in all_samples])
        values = cells["value"][cells["value"] > 0]
        if not len(values) or (cells["resource"] != _PLAIN).any():  # Kubernetes writes 1 beside 250m.
            return base
        is_stated = bool(measure.unit) or heading.lower() == "cpu"
        if measure.resource == CPU:
            is_plausible, examples = _may_be_cores(values, is_stated=is_stated), ("250m", "cpu_milli or cpu_cores")
        else:
            is_plausible = values.max() >= (MIN_STATED_BYTES if is_stated else MIN_UNSTATED_BYTES)
            examples = "512Mi", "memory_mib or memory_kib"
        if not is_plausible:
            place = "column" if names_resource(heading) else "file"
            problem = f"the unit of {heading!r} is unclear: values up to {values.max():g} may not be {base}"
            remedy = f"add a unit ({examples[0]}), or name the {place} {examples[1]}"
            raise self._table.error(self._table.header_line, f"{problem}; {remedy}")
        if not is_stated and measure.resource == CPU:
            self._assumed.append("states no unit for CPU; assumed to be cores from the size of the values")
        return base


def _rank(measure: UsageMeasure) -> tuple[bool, bool, bool]:
    """Order the measures of one resource, best first."""
    return measure.is_counter, not measure.is_preferred, not measure.unit


def _may_be_cores(values: NDArray[np.float64], *, is_stated: bool) -> bool:
    """Return False if *values* look like millicores or percentages. Measured cores are hardly ever whole numbers."""
    if not is_stated:
        return bool(np.median(values) < 1 and values.max() <= MAX_WHOLE_CORES)
    return bool((values % 1).any() or values.max() <= MAX_WHOLE_CORES or len(np.unique(values)) < 3)


def _parse_cells(part: CsvTable, heading: str, resource: int | None) -> NDArray:
    """Return the column *heading* as an array of ``_CELL``. Raises ScenarioError."""
    if (numbers := part.plain_numbers(heading)) is not None:
        plain = np.empty(len(numbers), _CELL)
        plain["value"], plain["resource"] = numbers, _PLAIN
        if not (plain["value"] >= MAX_USAGE).any():
            return plain
    texts, cells = part.amounts(heading), {}
    for text in dict.fromkeys(texts):
        try:
            cells[text] = _parse_cell(text, resource)
        except ValueError as error:
            raise part.error(part.rows[texts.index(text)][0], f"column {heading!r}: {error}") from None
    return np.array([cells[text] for text in texts], _CELL)


def _parse_cell(text: str, resource: int | None) -> tuple[float, int]:
    """Return the value of a cell and the resource that its unit implies, which must be *resource* if that is known."""
    if text.lower() in NOT_KNOWN:
        return math.nan, _PLAIN
    if text.endswith("%"):
        raise ValueError(f"{text!r} is a share of an unknown amount; export cores or bytes instead")
    if match := _AMOUNT.fullmatch(text):
        value, unit = float(match[1]), match[2].lower()
        implied = CPU if unit in UNITS[CPU] and match[2] != "M" else MEMORY
        if not unit and value < MAX_USAGE:
            return value, _PLAIN
        if resource in (None, implied) and value * UNITS[implied].get(unit, math.nan) < MAX_USAGE:
            return value * UNITS[implied][unit], implied
    raise ValueError(
        f"implausible usage {text[:40]!r}; expected a value such as {'512Mi' if resource == MEMORY else '250m'}"
    )


def _describe_series(column: _Column, in_row: Mapping[str, str]) -> tuple[dict[str, str], UsageMeasure | None]:
    """Combine what *column* and the labels *in_row* say. The measure is None if the values are not usage."""
    labels = {**in_row, **column.labels}
    if column.measure.resource is not None:
        return labels, column.measure
    if SERIES in labels:
        more, measure = parse_legend(labels[SERIES]) or ({}, None)
        return labels | more, measure
    return labels, parse_measure(f"{in_row.get(METRIC, '')} {in_row.get('unit', '')}")


def _subject(labels: Mapping[str, str]) -> UsageSubject | None:
    """Return the pod, workload or node that *labels* name. A container alone may be named after its workload."""
    for role in ("pod", NAME, "workload", "container"):
        if role in labels:
            namespace, _, name = labels[role].rpartition("/")
            subject = UsageSubject(namespace=labels.get("namespace", namespace), container=labels.get("container", ""))
            return subject._replace(workload=name) if role == "workload" else subject._replace(pod=name)
    return UsageSubject(node=labels["node"]) if "node" in labels else None


# ---- what a column holds, and in which unit -------------------------------------------------------------------------


class UsageMeasure(NamedTuple):
    """The ``resource`` and the ``unit`` of some values, as far as they are stated. A counter has CPU seconds."""

    resource: int | None = None
    unit: str = ""
    is_counter: bool = False
    is_preferred: bool = False  # over another column of the same resource


def split_words(text: str) -> list[str]:
    """Split *text* into lower-case words, as in ``cpu usage m`` for ``CpuUsage(m)``."""
    text = re.sub(r"[KMGT]iB|\bkB", lambda unit: f" {unit[0].lower()} ", text.replace("%", " percent "))
    text = re.sub(r"(?<=[a-z]{2})(?=[A-Z])|(?<=CPU)(?=[A-Z][a-z])", " ", text)
    return re.findall(r"[a-z0-9]+", text.lower())


def find_role(heading: str) -> str:
    """Return what the column *heading* says about a sample, such as ``pod`` or TIME, or "" if nothing."""
    words = split_words(heading)
    if _TIME_WORDS.intersection(words) and _TIME_WORDS.union(_TIME_DETAILS).issuperset(words):
        return TIME
    if "_".join(words) in CLUSTER_LABELS:
        return "_".join(words)
    return _ROLES.get("_".join([word for word in words if word not in ("name", "k8s", "kubernetes")] or words), "")


def names_resource(text: str) -> bool:
    """Return True if *text* mentions CPU or memory."""
    return not _RESOURCES.keys().isdisjoint(split_words(text))


def parse_measure(heading: str) -> UsageMeasure | None:
    """Return the measure that *heading* states, or None if it has a word that does not belong to usage."""
    words = split_words(heading)
    resources = {_RESOURCES[word] for word in words if word in _RESOURCES}
    if not resources:
        resources = {CPU if word in UNITS[CPU] else MEMORY for word in words if word not in _NEUTRAL}
    if len(resources) != 1:
        return None if resources else UsageMeasure()
    (resource,) = resources
    units = [word for word in words if word in UNITS[resource] or (resource == MEMORY and word in LOOSE_UNITS)]
    rest = set(words).difference(units, _RESOURCES, _NEUTRAL, _NEEDS_UNIT if units else ())
    if resource == CPU and rest == {"seconds"}:
        return UsageMeasure(CPU, "cores", is_counter=True)
    # In "milli cores" and "MEMORY(bytes) Mi", the base unit says the least.
    units.sort(key=lambda unit: unit in ("core", "cores", "bytes"))
    return (
        None if rest else UsageMeasure(resource, units[0] if units else "", is_preferred=bool(_PREFERRED & set(words)))
    )


def parse_title(title: str) -> UsageMeasure | None:
    """Return the measure in a file's name, which may have any other words, or None if it is about something else."""
    words = split_words(re.sub(r"(?i)w.?o cache|without cache", "", title))
    if any(map(_NOT_USAGE.fullmatch, words)):
        return None
    resources = {_RESOURCES[word] for word in words if word in _RESOURCES}
    if len(resources) != 1:
        return UsageMeasure()
    (resource,) = resources
    unit = next((word for word in words if len(word) > 2 and word in UNITS[resource]), "")
    return UsageMeasure() if _NEEDS_UNIT & set(words) and not unit else UsageMeasure(resource, unit)


def parse_legend(legend: str) -> tuple[dict[str, str], UsageMeasure] | None:
    """Return the labels and the measure of one series, or None if it is not the usage of a named object.

    Examples are ``shop/web-0``, ``web-0 CPU (m)``, ``web-0_mem`` and ``{namespace="shop", pod="web-0"}``.
    """
    if labels := dict(_LABEL.findall(legend)):
        measure = parse_measure(labels.pop("__name__", "") or legend.partition("{")[0] or labels.get("resource", ""))
        roles = {find_role(label): value for label, value in labels.items() if label not in (NAME, "service")}
        return None if measure is None or not roles.keys() & {"pod", "workload", "node"} else (roles, measure)
    if _REFERENCE_LINE.fullmatch(legend):
        return None
    names, others = list[str](), list[str]()
    for part in filter(None, re.split(r"\s-\s|[\s_/:|,()\[\]]", legend)):
        is_known = "-" not in part and len(part) > 1 and parse_measure(part) is not None
        is_other = is_known or part == "m" or part in _NEEDS_UNIT or (names and _NOT_USAGE.fullmatch(part))
        if is_other or not _OBJECT_NAME.fullmatch(part):
            others.append(part)
        else:
            names.append(part)
    fields = {1: (NAME,), 2: ("namespace", NAME), 3: ("namespace", NAME, "container")}.get(len(names))
    measure = parse_measure(" ".join(others))
    if fields is None or measure is None or (len(names) > 1 and "_" in legend):
        return None
    return dict(zip(fields, names, strict=True)), measure
