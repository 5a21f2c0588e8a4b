"""What ``audit`` shows."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from gxsim.report.advice_text import AdviceList
from gxsim.report.answer import Answer
from gxsim.report.document import tables_document
from gxsim.report.grid import Cell, Grid, Tone, headings, row
from gxsim.statements.audit import Audit
from gxsim.statements.tables import ASSERTIONS, CLAIMS, CONTRADICTIONS, joined_values
from gxsim.statements.verdicts import CONTRADICTED, DEPENDS, HOLDS, VERDICTS
from gxsim.units import counted

Row = Mapping[str, Any]
TONES: dict[str, Tone] = {CONTRADICTED: "bad", DEPENDS: "warn", HOLDS: "good"}
TITLES = {CONTRADICTED: "Contradicted", DEPENDS: "Depends on what the input leaves open", HOLDS: "Holds"}
MOST_PARTS = 3  # of a statement in its row


class _Shown(NamedTuple):
    """A statement with the first of the values that decide its verdict."""

    name: str
    stated: str
    value: str
    evidence: str
    command: str


def audit_answer(audit: Audit, *, as_text: bool = False, full: bool = False) -> Answer:
    """How many statements have each verdict, then the statements, the worst first, and the pairs.

    *as_text* gives each statement lines of its own, which fit a narrow terminal; one that holds only with *full*.
    """
    shown = {verdict: own for verdict in VERDICTS if (own := _with_verdict(audit, verdict))}
    in_lines = [verdict for verdict in shown if as_text and (full or verdict != HOLDS)]
    grids = [_grid(verdict, own, is_brief=as_text) for verdict, own in shown.items() if verdict not in in_lines]
    return Answer(
        sentences=_sentences(audit),
        advice=[AdviceList(f"{TITLES[verdict]}:", [*map(_in_lines, shown[verdict])]) for verdict in in_lines],
        grids=lambda: [grid for grid in (*grids, _of_pairs(audit)) if grid.rows],
        details=lambda: [_of_assertions(audit)],
        document=lambda: tables_document("AuditResult", audit.tables.values(), passed=not audit.fails),
        main_table=CLAIMS.name,
        beginning=audit.beginning,
    )


def _sentences(audit: Audit) -> list[str]:
    counts = Counter(audit.claims.columns["verdict"])
    forms = {CONTRADICTED: ("is contradicted", "are contradicted"), DEPENDS: ("depends", "depend")}
    forms[HOLDS] = "holds", "hold"
    parts = [f"{counts[one]} {forms[one][counts[one] > 1]}" for one in VERDICTS if counts[one]]
    pairs = len(audit.contradictions)
    return [
        f"Of {counted(counts.total(), 'statement')}, {', '.join(parts)}.",
        *[f"In {counted(pairs, 'pair')} the documentation contradicts itself."] * bool(pairs),
    ]


def _with_verdict(audit: Audit, verdict: str) -> list[_Shown]:
    deciding = defaultdict[str, list[Row]](list)
    for part in (part for part in audit.assertions.rows() if part["verdict"] == verdict):
        deciding[part["id"]].append(part)
    return [_shown(one, deciding[one["id"]]) for one in audit.claims.rows() if one["verdict"] == verdict]


def _shown(claim: Row, parts: Sequence[Row]) -> _Shown:
    first = parts[:MOST_PARTS] if len(parts) > MOST_PARTS + 1 else parts
    more = f"; {len(parts) - len(first)} more" * (len(parts) > len(first))
    stated, value = (joined_values((part["part"], part[name]) for part in first) for name in ("stated", "value"))
    name = claim["id"] + f" (§{claim['section']})" * bool(claim["section"])
    depends = f" Depends on {claim['depends_on']}." * bool(claim["depends_on"])
    return _Shown(name, stated + more, value, claim["evidence"] + depends, claim["command"])


def _in_lines(one: _Shown) -> tuple[str, list[str]]:
    return f"{one.name}: stated {one.stated}. gxsim: {one.value}. {one.evidence}", [one.command]


def _grid(verdict: str, statements: Sequence[_Shown], *, is_brief: bool) -> Grid:
    columns = headings(CLAIMS, "id", "stated", "value", *(() if is_brief else ("evidence", "command")))
    rows = (row(*one[:2], Cell(one.value, TONES[verdict]), *one[3 : len(columns)]) for one in statements)
    note = "-v has the evidence and the command of each." * is_brief
    return Grid(name=CLAIMS.name, title=TITLES[verdict], note=note, columns=columns, rows=tuple(rows))


def _of_pairs(audit: Audit) -> Grid:
    names = [column.name for column in CONTRADICTIONS.columns]
    rows = tuple(row(*(pair[name] for name in names)) for pair in audit.contradictions.rows())
    title = "Statements that contradict each other"
    return Grid(name=CONTRADICTIONS.name, title=title, columns=headings(CONTRADICTIONS, *names), rows=rows)


def _of_assertions(audit: Audit) -> Grid:
    rows = (
        row(one["id"], one["measure"], one["stated"], Cell(one["value"], TONES[one["verdict"]]), one["evidence"])
        for one in audit.assertions.rows()
    )
    columns = headings(ASSERTIONS, "id", "measure", "stated", "value", "evidence")
    return Grid(name=ASSERTIONS.name, title="Each single value", columns=columns, rows=tuple(rows))
