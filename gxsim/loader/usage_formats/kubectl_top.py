"""Parse the output of ``kubectl top``, whose columns follow k8s.io/kubectl pkg/metricsutil/metrics_printer.go."""

import math
import re
from collections.abc import Sequence
from functools import lru_cache

from gxsim.errors import ScenarioError
from gxsim.loader.usage_formats.series import MAX_USAGE, UsageFile, UsageRows, UsageSubject
from gxsim.util.units import parse_quantity

# Lines between tables: kubectl messages, shell prompts, and the output of date in a loop.
_MESSAGE = r"(?:[WEI]\d{4} |Warning: |[$#>] |PS |\d{10}\b|[^\n]{0,30}?\d:\d\d:\d\d)[^\n]*"
_CPU_CELL = re.compile(r"\d+m|<unknown>")
_HEADINGS = r"(?:(?:NAMESPACE|POD|NAME)[ \t]+){1,3}CPU\(cores\)"
_ROW = r"(?:[a-z0-9][\w.-]*[ \t]+){1,2}(?:[\w.-]+[ \t]+)?(?:\d+m|<unknown>)[ \t]+(?:\d+(?:Mi|%)|<unknown>)"
_TOP = re.compile(rf"\s*(?>{_MESSAGE}\n\s*)*(?:{_HEADINGS}|{_ROW})".encode())
_NO_ROW = re.compile(rf"\s*(?:{_MESSAGE}|[_\s]*|\d+m\s+\d+Mi(?:\s+\d+Mi)?\s*)")  # --sum adds a rule and the totals
_TOP_FIELDS = {1: ("pod",), 2: ("namespace", "pod"), 3: ("namespace", "pod", "container")}


def is_top(head: bytes) -> bool:
    """Return True if a file that starts with *head* is ``kubectl top`` output."""
    return bool(_TOP.match(head))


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


@lru_cache(maxsize=1 << 14)
def _amount(cell: str, scale: int) -> float:
    """Parse a quantity and multiply it by *scale*. Return NaN if it is unknown. Raises ValueError."""
    if cell == "<unknown>":
        return math.nan
    if not 0 <= (amount := scale * parse_quantity(cell)) < MAX_USAGE:
        raise ValueError(f"implausible usage value {cell!r}")
    return float(amount)
