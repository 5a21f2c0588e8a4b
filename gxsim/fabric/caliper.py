"""The rounds of a report of Hyperledger Caliper: report.html, or its table in a log, in Markdown or in CSV.

Columns and formulas are those of packages/caliper-core/lib/manager/report/report.js, from version 0.1 to 0.6.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.files import STDIN, nearest_file, text_of, texts
from gxsim.loader.files.yaml_values import YamlError, yaml_documents
from gxsim.util.csv_table import CsvTable, split_line

NAME, SUCCEEDED, FAILED, SEND_RATE, THROUGHPUT = "Name", "Succ", "Fail", "Send Rate", "Throughput"
MAX_LATENCY, MIN_LATENCY, MEAN_LATENCY = "Max Latency", "Min Latency", "Avg Latency"
REQUIRED = (SUCCEEDED, FAILED, SEND_RATE, MEAN_LATENCY, THROUGHPUT)
RATE_STEP, LATENCY_STEP_S = 0.1, 0.01  # to which Caliper rounds
_TITLES = {  # of their letters alone, with the words that users put in when they copy the table
    NAME: r"(test)?(round)?(name|label)|(test)?round",
    SUCCEEDED: r"succ(ess(es|ful)?|eeded)?(txn?s?|transactions)?",
    FAILED: r"fail(ed|s|ures)?(txn?s?|transactions)?",
    SEND_RATE: r"sendrate(tps)?",
    MAX_LATENCY: r"max(imum)?lat(ency)?(m?s|sec)?",
    MIN_LATENCY: r"min(imum)?lat(ency)?(m?s|sec)?",
    MEAN_LATENCY: r"(avg|average|mean)lat(ency)?(m?s|sec)?",
    THROUGHPUT: r"throughput(tps)?",
}
_NO_FIGURE = ("-", "–", "n/a", "nan", "infinity", "-infinity")  # of a round with no successful transaction, or only one
_RATE_UNIT = re.compile(r"(?<=[\dyN])\s*(tps)$", re.IGNORECASE)
_TIME_UNIT = re.compile(r"(?<=[\dyN])\s*(ms|s)$")
_COLOUR = re.compile(r"(?:\x1b|\\u001b|\^\[)\[[0-9;]*[A-Za-z]")
_BORDER = re.compile(r"[-=─]{3}[-+|:┼┬┴┤┐┘\s]*$|^[-|:\s]*-[-|:\s]*$")
_OTHER_LEDGERS = ("ethereum", "besu", "fisco-bcos", "sawtooth", "iroha", "burrow")  # of Caliper's connectors
_MOST_VALUE = 1e12
_EXPECTED = f"expected Caliper's report.html, or its table with the columns {', '.join(REQUIRED)}"

Row = tuple[int, list[str]]  # the line, and the cells


@dataclass(frozen=True, slots=True, kw_only=True)
class RoundConfig:
    """What the benchmark config says of a round; empty or None where it does not.

    ``workloads`` are the names of its module and of the functions that it calls, ``rate`` is that of ``fixed-rate``.
    """

    controller: str = ""
    rate: float | None = None
    is_read_only: bool | None = None
    workloads: tuple[str, ...] = ()
    arguments: Mapping[str, Any] = field(default_factory=dict)
    channel: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Round:
    """One row of the table; a figure is None where Caliper had none. Latencies are of successful transactions.

    ``counts_failed`` says whether ``throughput`` does, as from Caliper 0.4 on; None where the report does not show it.
    """

    number: int
    name: str
    line: int
    succeeded: int
    failed: int
    send_rate: float | None
    throughput: float | None
    min_latency_s: float | None = None
    mean_latency_s: float | None
    max_latency_s: float | None = None
    counts_failed: bool | None = None
    config: RoundConfig = field(default_factory=RoundConfig)

    @property
    def counted(self) -> int:
        """The transactions that ``throughput`` counts."""
        return self.succeeded + self.failed * (self.counts_failed is not False)

    @property
    def rate(self) -> float:
        """Successful transactions per second."""
        return (self.throughput or 0.0) * self.succeeded / self.counted if self.succeeded else 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class CaliperReport:
    """The rounds in their order; ``config_problem`` says why the benchmark config in the file was not read."""

    file: str
    rounds: tuple[Round, ...]
    config_problem: str = ""


@dataclass(slots=True)
class _Table:
    line: int
    header: list[str]
    separator: str = "|"
    rows: list[Row] = field(default_factory=list)


def read_report(path: str | Path) -> CaliperReport:
    """The report in the file *path*, or on standard input for ``-``; raises ScenarioError with file and line."""
    file, text = _text(path)
    page = _Page()
    if re.search("<table", text, re.IGNORECASE):
        page.read(file, text)
    tables = [table for table in page.tables if _is_header(table.header)] or list(_text_tables(text))
    if not tables:
        raise ScenarioError(file, f"{_EXPECTED}; {_what_it_is(text)}")
    complete = [table for table in tables if set(REQUIRED) <= _columns(table.header).keys()]
    if not complete:
        missing = next(column for column in REQUIRED if column not in _columns(tables[0].header))
        raise ScenarioError(f"{file}:{tables[0].line}", f"there is no column {missing!r}; {_EXPECTED}")
    figures = _once([list(_figures(file, table)) for table in complete])
    if not figures:
        raise ScenarioError(f"{file}:{complete[0].line}", "expected a row for each round below the header, got none")
    config, problem = _config(page)
    has_units = not any("(" in title for title in complete[0].header) and " tps" in str(complete[0].rows)
    return CaliperReport(file=file, rounds=tuple(_rounds(figures, config, is_old=has_units)), config_problem=problem)


def _text(path: str | Path) -> tuple[str, str]:
    """The name of the file, and its text with one kind of line end."""
    if str(path) != STDIN and not Path(path).exists():
        raise ScenarioError(str(path), f"no such file{nearest_file(Path(path))}")
    if str(path) == STDIN:
        piped = next(texts(STDIN, []))
        file, text = piped.name, piped.data.decode()
    else:
        file, text = str(path), text_of(Path(path), otherwise="latin-1")
    return file, re.sub(r"\r+\n?", "\n", text)


def _what_it_is(text: str) -> str:
    if not text.strip():
        return "the file is empty"
    if "rateControl" in text and "<html" not in text:
        return "this is the config of a benchmark, not its result"
    if "Caliper report" in text or "Benchmark finished" in text:
        return "the table is missing because no round finished"
    return "it has no such table"


# ---- tables of a page and of a text ---------------------------------------------------------------------------------


class _Page(HTMLParser):
    """The tables of report.html, and the benchmark config in it."""

    def __init__(self) -> None:
        super().__init__()
        self.tables: list[_Table] = []
        self.config, self.config_line = "", 0
        self._is_new_table = self._is_in_cell = self._is_in_config = False
        self._cells: list[str] = []

    def read(self, file: str, text: str) -> None:
        """Raises ScenarioError for a report about another ledger than Fabric."""
        ledger = re.search(r"<li>DLT:[^<]*<span[^>]*>([^<]*)<", text)
        if ledger and ledger[1].strip().lower() in _OTHER_LEDGERS:
            line = text.count("\n", 0, ledger.start()) + 1
            raise ScenarioError(f"{file}:{line}", f"DLT: expected fabric, got {ledger[1].strip()!r}")
        self.feed(text.replace("<![", "<!--["))  # the parser fails on sections that it does not know
        self.close()
        for table in self.tables:
            table.rows = [(line, [" ".join(cell.split()) for cell in cells]) for line, cells in table.rows]

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        line = self.getpos()[0]
        if tag == "table":
            self._is_new_table = True
        elif tag == "tr":
            self._cells, self._is_in_cell = [], False
            if self._is_new_table or not self.tables:
                self.tables.append(_Table(line, self._cells))
            else:
                self.tables[-1].rows.append((line, self._cells))
            self._is_new_table = False
        elif tag in ("td", "th"):
            self._cells.append("")
            self._is_in_cell = True
        elif ("id", "benchmarkInfo") in attrs and not self.config_line:
            self._is_in_config, self.config_line = True, line

    def handle_endtag(self, tag: str) -> None:
        self._is_in_cell &= tag not in ("td", "th", "tr", "table")
        self._is_in_config &= tag != "pre"

    def handle_data(self, data: str) -> None:
        if self._is_in_cell:
            self._cells[-1] += data
        elif self._is_in_config:
            self.config += data


def _text_tables(text: str) -> Iterator[_Table]:
    """The tables with Caliper's columns; other lines of a log may stand between the rows of one."""
    table, is_adjacent = None, False
    for number, line in _lines(text):
        if header := _header(number, line):
            yield from [table] if table else ()
            table, is_adjacent = header, True
        elif table and _BORDER.search(line) and not re.search(r"\|\s*\d+\s*\|", line):
            is_adjacent &= not table.rows or "+-" not in line
        elif table:
            cells = _cells(line, table.separator)
            is_adjacent &= len(cells) >= (4 if table.separator == "|" else 2) and any(cells)
            if table.separator == "|" and len(cells) > len(table.header):  # a prefix may have bars of its own
                cells = cells[-len(table.header) :]
            if is_adjacent or _is_round(cells, table.header):
                table.rows.append((number, cells))
            elif len(cells) >= 4 and not any(cell[:1].isdigit() for cell in cells[-3:]) and any(cells):
                yield table  # the header of another table, such as that of the resources
                table = None
    yield from [table] if table else ()


def _lines(text: str) -> Iterator[tuple[int, str]]:
    """Without colours; caliper.log has a whole table in one line of JSON."""
    for number, line in enumerate(_COLOUR.sub("", text).replace("│", "|").split("\n"), 1):
        yield from ((number, part) for part in line.split("\\n"))


def _header(number: int, line: str) -> _Table | None:
    if THROUGHPUT.lower() not in line.lower():
        return None
    for separator in "|,;\t":
        cells = _cells(line, separator)
        if _is_header(cells):
            columns = _columns(cells)
            first = min(columns.values()) - (NAME not in columns)  # what stands before may be the prefix of a log
            return _Table(number, cells[max(first, 0) :] if separator == "|" else cells, separator)
    return None


def _cells(line: str, separator: str) -> list[str]:
    if separator == "|":
        cells = re.split(r"(?<!\\)\|", line.strip().removeprefix("|").removesuffix("|"))
        return [cell.strip().strip("*`").replace("\\_", "_").replace("\\|", "|") for cell in cells]
    return split_line(line, separator)


def _columns(header: Sequence[str]) -> dict[str, int]:
    """Where each of Caliper's columns stands; of two the last, as a prefix or a number comes first."""
    letters = [re.sub("[^a-z%]", "", title.lower()) for title in header]
    places = (
        (column, i) for i, title in enumerate(letters) for column in _TITLES if re.fullmatch(_TITLES[column], title)
    )
    return dict(places)


def _is_header(cells: Sequence[str]) -> bool:
    columns = _columns(cells)
    return THROUGHPUT in columns and len(columns) >= 3


def _is_round(cells: Sequence[str], header: Sequence[str]) -> bool:
    counts = [i for column, i in _columns(header).items() if column in (SUCCEEDED, FAILED)]
    return len(cells) == len(header) and all(re.fullmatch(r"\d[\d,.]*", cells[i]) for i in counts)


# ---- figures --------------------------------------------------------------------------------------------------------


def _figures(file: str, table: _Table) -> Iterator[tuple[int, dict[str, Any]]]:
    """The line of each round, and its name and figures by column."""
    columns = _columns(table.header)
    name = columns.pop(NAME, min(columns.values()) - 1)
    rows = [(line, cells) for line, cells in table.rows if any(cells) and not _is_sum(cells[: max(name, 0) + 1])]
    for line, cells in rows:
        if len(cells) < len(table.header) or any(cells[len(table.header) :]):
            raise ScenarioError(
                f"{file}:{line}", f"expected {len(table.header)} cells as in the header, got {len(cells)}"
            )
    parts = [[_cell(column, table.header[i], cells[i]) for column, i in columns.items()] for _, cells in rows]
    numbers = CsvTable(
        file=file,
        field="",
        asked=list(columns),
        header=list(columns),
        header_line=table.line,
        separator=table.separator,
        rows=[(line, [text for text, _ in row]) for (line, _), row in zip(rows, parts, strict=True)],
    )
    values = [(numbers.whole_numbers if one in (SUCCEEDED, FAILED) else numbers.numbers)(one) for one in columns]
    for (line, cells), row, row_values in zip(rows, parts, zip(*values, strict=True), strict=True):
        figures: dict[str, Any] = {NAME: cells[name] if name >= 0 else ""}
        for column, (text, unit), value in zip(columns, row, row_values, strict=True):
            if value > _MOST_VALUE:
                raise numbers.error(line, f"column {column!r}: expected at most {_MOST_VALUE:,.0f}, got {text}")
            figures[column] = None if unit is None else value * unit
        yield line, figures


def _is_sum(cells: Sequence[str]) -> bool:
    return any(cell.casefold() in ("total", "totals", "sum") for cell in cells)


def _cell(column: str, title: str, text: str) -> tuple[str, float | None]:
    """The number in a cell as text, and the factor of its unit; None for a cell that says that there is no figure."""
    if column in (SUCCEEDED, FAILED):
        return text, 1
    unit = (_RATE_UNIT if column in (SEND_RATE, THROUGHPUT) else _TIME_UNIT).search(text)
    number = text[: unit.start()] if unit else text
    if number.lower() in _NO_FIGURE or (not number and column not in REQUIRED):
        return "0", None
    if column == MIN_LATENCY and re.fullmatch(r"-\d+[.,]\d+", number):  # a worker's clock was set back
        return "0", None
    is_milli = unit[1] == "ms" if unit else bool(re.search(r"(?<![a-z])ms\b", title.lower()))
    return number, 0.001 if is_milli else 1.0


def _once(tables: Sequence[Sequence[tuple[int, dict[str, Any]]]]) -> list[tuple[int, dict[str, Any]]]:
    """Caliper writes each round twice: alone, and in the summary."""
    rows: list[tuple[int, dict[str, Any]]] = []
    known = Counter[tuple]()
    for table in tables:
        own = Counter[tuple]()
        for line, figures in table:
            key = tuple(sorted(figures.items()))
            own[key] += 1
            rows += [(line, figures)] if own[key] > known[key] else []
        known |= own
    return rows


def _rounds(rows: Sequence[tuple[int, dict[str, Any]]], config: Sequence[Mapping], *, is_old: bool) -> Iterator[Round]:
    """Caliper 0.4 put ``workload`` in place of ``callback``, and began to count failed transactions in Throughput."""
    is_old = is_old or any("callback" in one and "workload" not in one for one in config)
    counts_failed = False if is_old else True if config else None
    seen = Counter[str]()
    for number, (line, figures) in enumerate(rows, 1):
        name = figures[NAME]
        configs = [own for one in config if " ".join(str(one.get("label")).split()) == name for own in _configs(one)]
        total, sent, throughput = figures[SUCCEEDED] + figures[FAILED], figures[SEND_RATE], figures[THROUGHPUT]
        is_more = bool(sent and throughput) and (throughput - RATE_STEP) * total > sent * figures[SUCCEEDED]
        yield Round(
            number=number,
            name=name or str(number),
            line=line,
            succeeded=figures[SUCCEEDED],
            failed=figures[FAILED],
            send_rate=sent,
            throughput=throughput,
            min_latency_s=figures.get(MIN_LATENCY),
            mean_latency_s=figures[MEAN_LATENCY],
            max_latency_s=figures.get(MAX_LATENCY),
            counts_failed=True if counts_failed is None and is_more else counts_failed,
            config=configs[min(seen[name], len(configs) - 1)] if configs else RoundConfig(),
        )
        seen[name] += 1


# ---- the benchmark config -------------------------------------------------------------------------------------------


def _config(page: _Page) -> tuple[list[Mapping], str]:
    """The rounds of the config, which is YAML or, before Caliper 0.3, JSON; or why there are none."""
    if not page.config.strip():
        return [], ""
    try:
        documents = yaml_documents(page.config.encode())
    except YamlError as error:
        return [], f"line {page.config_line + (error.line or 1) - 1}: {error.problem}"
    config = _mapping(documents[0].value if documents else None)
    rounds = _mapping(config.get("test", config)).get("rounds")
    if not isinstance(rounds, list):
        return [], f"line {page.config_line}: expected a list under rounds"
    return [_mapping(one) for one in rounds], ""


def _configs(config: Mapping) -> Iterator[RoundConfig]:
    """One for each row of a round: before Caliper 0.3 it has a list of rate controls."""
    workload, controls = _mapping(config.get("workload")), config.get("rateControl")
    arguments = _mapping(workload.get("arguments") or config.get("arguments"))
    values = {str(key).lower(): value for key, value in (*config.items(), *arguments.items())}

    def stated(*keys: str) -> list[str]:
        return [values[key] for key in keys if isinstance(values.get(key), str)]

    module = str(workload.get("module") or config.get("callback") or "")
    is_read_only = values.get("readonly")
    for control in map(_mapping, controls if isinstance(controls, list) and controls else [controls]):
        controller, tps = str(control.get("type") or ""), str(_mapping(control.get("opts")).get("tps"))
        yield RoundConfig(
            controller=controller,
            rate=float(tps) if controller == "fixed-rate" and re.fullmatch(r"\d{1,9}(\.\d+)?", tps) else None,
            is_read_only=is_read_only if isinstance(is_read_only, bool) else None,
            workloads=(*stated("contractfunction", "chaincodefunction", "function"), re.split(r"[/\\]", module)[-1]),
            arguments=arguments,
            channel=next(iter(stated("channel", "channelname", "channelid")), ""),
        )


def _mapping(value: Any) -> Mapping:
    return value if isinstance(value, Mapping) else {}
