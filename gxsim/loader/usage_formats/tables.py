"""Parse usage from ``kubectl top`` output and CSV.

The ``kubectl top`` columns follow k8s.io/kubectl pkg/metricsutil/metrics_printer.go.
"""

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import lru_cache

from gxsim.errors import ScenarioError
from gxsim.loader.usage_formats.series import CPU, MAX_USAGE, MEMORY, UsageFile, UsageRows, UsageSubject
from gxsim.util.csv_table import MAX_TITLE_LINES, SEPARATORS, parse_table, split_line
from gxsim.util.units import parse_quantity

NOT_KNOWN = ("<unknown>", "unknown", "", "nan", "null", "n/a", "#n/a")
MIN_MEMORY_BYTES = 2**16  # heuristic: no process uses less, so smaller values are in another unit
# Lines between tables: kubectl messages, shell prompts, and the output of date in a loop.
_MESSAGE = r"(?:[WEI]\d{4} |Warning: |[$#>] |PS |\d{10}\b|[^\n]{0,30}?\d:\d\d:\d\d)[^\n]*"
_CPU_CELL = re.compile(r"\d+m|<unknown>")
_HEADINGS = r"(?:(?:NAMESPACE|POD|NAME)[ \t]+){1,3}CPU\(cores\)"
_ROW = r"(?:[a-z0-9][\w.-]*[ \t]+){1,2}(?:[\w.-]+[ \t]+)?(?:\d+m|<unknown>)[ \t]+(?:\d+(?:Mi|%)|<unknown>)"
_TOP = re.compile(rf"\s*(?>{_MESSAGE}\n\s*)*(?:{_HEADINGS}|{_ROW})".encode())
_NO_ROW = re.compile(rf"\s*(?:{_MESSAGE}|[_\s]*|\d+m\s+\d+Mi(?:\s+\d+Mi)?\s*)")  # --sum adds a rule and the totals
_TOP_FIELDS = {1: ("pod",), 2: ("namespace", "pod"), 3: ("namespace", "pod", "container")}
# A manifest may embed a table. These begin JSON, or a comment, list item, key or indented block of YAML.
_JSON = re.compile(r'\s*(?:\{|\[\s*[{\["])')
_YAML_LINE = re.compile(r"[ #]|- |[^,;\t|]*:(?:\s|$)")
_TIMES = ("time", "timestamp")
# The resource of each CSV column, and its unit in millicores or bytes.
_AMOUNTS = {
    "cpu": (CPU, 1000),
    "cpu_cores": (CPU, 1000),
    "cpu_milli": (CPU, 1),
    "cpu_millicores": (CPU, 1),
    "memory": (MEMORY, 1),
    "memory_bytes": (MEMORY, 1),
    "memory_mib": (MEMORY, 2**20),
    "memory_gib": (MEMORY, 2**30),
}


def is_top(head: bytes) -> bool:
    """Return True if a file that starts with *head* is ``kubectl top`` output."""
    return bool(_TOP.match(head))


def is_csv(head: bytes) -> bool:
    """Return True if *head* has a CSV header that names what was measured, and CPU or memory."""
    text = head.decode(errors="replace").lstrip()
    if _JSON.match(text):
        return False
    lines = [line for line in text.splitlines() if line.strip()][: MAX_TITLE_LINES + 1]
    candidates = (line for line in lines if not _YAML_LINE.match(line))
    return any(_is_header(split_line(line, separator)) for line in candidates for separator in SEPARATORS)


def _is_header(cells: Sequence[str]) -> bool:
    names = set(_headings(cells))
    return bool(names & {"pod", "workload", "node"}) and any(name.startswith(("cpu", "mem")) for name in names)


def read_top(file: str, text: str) -> UsageFile:
    """Parse the output of one or more ``kubectl top`` calls for pods, containers or nodes. Raises ScenarioError."""
    rows, headings, is_unsure = UsageRows(), list[str](), False
    for number, line in enumerate(text.splitlines(), 1):
        cells = line.split()
        if "CPU(cores)" in cells:
            headings = cells
            continue
        if _NO_ROW.fullmatch(line) and not re.search(_ROW, line):
            continue
        first = next((index for index, cell in enumerate(cells) if index and _CPU_CELL.fullmatch(cell)), 0)
        names, amounts = cells[:first], cells[first:]
        is_node = first == 1 and len(amounts) >= 4
        if first not in _TOP_FIELDS or len(amounts) < 2 or not (is_node or amounts[1].endswith(("i", ">"))):
            problem = f"expected a kubectl top row such as 'shop web-0 250m 512Mi', got {line.strip()[:80]!r}"
            raise ScenarioError(f"{file}:{number}", problem)
        fields: Sequence[str] = ("node",) if is_node else _TOP_FIELDS[first]
        if first == 2:
            fields = ("pod", "container") if headings[:1] == ["POD"] else fields
            is_unsure |= not headings
        try:
            used = _amount(amounts[0], 1000), _amount(amounts[2 if is_node else 1], 1)
        except ValueError as error:
            raise ScenarioError(f"{file}:{number}", str(error)) from None
        rows.add(UsageSubject(**dict(zip(fields, names, strict=True))), None, used)
    return UsageFile(series=rows.series(), has_times=False, may_be_containers=is_unsure)


def read_csv(file: str, text: str) -> UsageFile:
    """Parse a CSV table with one sample of a pod, container, workload or node per row. Raises ScenarioError."""
    table = parse_table(file, text, is_header=_is_header, pads_rows=False)
    headings = _headings(table.header)
    try:
        units = _amount_columns(headings)
    except ValueError as error:
        raise table.error(table.header_line, str(error)) from None
    table = replace(table, header=headings, asked=list(units))
    amounts = {name: table.amounts(name) for name in units}
    time = next((name for name in _TIMES if name in headings), "")
    rows = UsageRows()
    for index, (line, cells) in enumerate(table.rows):
        row = dict(zip(headings, cells, strict=True))
        used = [math.nan, math.nan]
        try:
            for name, (resource, scale) in units.items():
                used[resource] = _amount(amounts[name][index], scale)
            rows.add(_subject(row), _unix_s(row[time]) if time else None, used)
        except ValueError as error:
            raise table.error(line, str(error)) from None
    series = rows.series()
    memory = [entry.values for entry in series if entry.resource == MEMORY and (entry.values > 0).any()]
    if memory and not any((values >= MIN_MEMORY_BYTES).any() for values in memory):
        raise ScenarioError(
            file, "the memory values are too small to be bytes; add a unit (512Mi), or name the column memory_mib"
        )
    return UsageFile(series=series, has_times=bool(time))


def _headings(cells: Sequence[str]) -> list[str]:
    """Normalise headings, as in ``cpu_cores`` for ``CPU (cores)``. kubectl's NAME becomes ``pod`` or ``container``."""
    names = ["_".join(re.findall(r"[a-z0-9]+", cell.lower())) for cell in cells]
    if names[-3:] == ["name", "cpu_cores", "memory_bytes"]:
        names[-3] = "container" if "pod" in names else "pod"
    return names


def _amount_columns(headings: Sequence[str]) -> dict[str, tuple[int, int]]:
    """Map the CPU and memory *headings* to their resource and unit multiplier.

    Raises ValueError for none or duplicates.
    """
    columns = {name: _AMOUNTS[name] for name in headings if name in _AMOUNTS}
    resources = [_AMOUNTS[name][0] for name in headings if name in _AMOUNTS]
    if not resources or len(set(resources)) < len(resources):
        raise ValueError(f"expected one CPU column and one memory column, chosen from {', '.join(_AMOUNTS)}")
    return columns


def _subject(row: Mapping[str, str]) -> UsageSubject:
    """Return the pod, workload or node that *row* measures. Raises ValueError if it names none."""
    for name in ("pod", "workload"):
        if row.get(name):
            namespace, _, object_name = row[name].rpartition("/")
            namespace = row.get("namespace") or namespace
            return UsageSubject(namespace=namespace, container=row.get("container", ""), **{name: object_name})
    if not row.get("node"):
        raise ValueError("the row has no pod, workload or node")
    return UsageSubject(node=row["node"])


@lru_cache(maxsize=1 << 14)
def _amount(cell: str, scale: int) -> float:
    """Parse a number or quantity and multiply it by *scale*. Return NaN if it is unknown. Raises ValueError."""
    if cell.lower() in NOT_KNOWN:
        return math.nan
    cell = re.sub(r" ?([KMGT]i)B$", r"\1", cell) if cell.endswith("iB") else cell  # as Grafana exports them
    try:
        amount = float(cell)
    except ValueError:
        if scale not in (1, 1000) or (scale == 1 and cell.endswith("m")):
            raise ValueError(f"expected a plain number in the column's unit, got {cell!r}") from None
        amount = float(quantity) if (quantity := parse_quantity(cell)) < MAX_USAGE else MAX_USAGE
    if not 0 <= scale * amount < MAX_USAGE:
        raise ValueError(f"implausible usage value {cell!r}")
    return scale * amount


@lru_cache(maxsize=1 << 14)
def _unix_s(cell: str) -> float:
    """Parse ISO 8601 (UTC by default), Unix seconds or Unix milliseconds into Unix seconds. Raises ValueError."""
    if re.fullmatch(r"\d{1,10}(\.\d*)?|\d{10},\d+|\d{13}", cell):
        return float(cell.replace(",", ".")) / (1000 if cell.isdecimal() and len(cell) == 13 else 1)
    try:
        time = datetime.fromisoformat(cell.replace("/", "-"))
    except ValueError:
        raise ValueError(f"expected a timestamp such as 2026-03-09T21:00:00Z or Unix seconds, got {cell!r}") from None
    return (time if time.tzinfo else time.replace(tzinfo=UTC)).timestamp()
