"""What ``audit`` shows."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.report.answer import Answer
from gxsim.report.document import tables_document
from gxsim.report.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.statements.audit import Audit
from gxsim.statements.tables import ASSERTIONS, CLAIMS, CONTRADICTIONS, joined_values
from gxsim.statements.verdicts import CONTRADICTED, DEPENDS, HOLDS, VERDICTS
from gxsim.units import counted

Row = Mapping[str, Any]
TONES: dict[str, Tone] = {CONTRADICTED: "bad", DEPENDS: "warn", HOLDS: "good"}
TITLES = {CONTRADICTED: "Contradicted", DEPENDS: "Depends on what the input leaves open", HOLDS: "Holds"}
MOST_PARTS = 3  # of a statement in its row


def audit_answer(audit: Audit) -> Answer:
    """How many statements have each verdict, then the statements, the worst first, and the pairs."""
    return Answer(
        sentences=_sentences(audit),
        grids=lambda: [grid for grid in (*_of_verdicts(audit), _of_pairs(audit)) if grid.rows],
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


def _of_verdicts(audit: Audit) -> list[Grid]:
    deciding = defaultdict[tuple[str, str], list[Row]](list)
    for part in audit.assertions.rows():
        deciding[part["id"], part["verdict"]].append(part)
    return [
        Grid(
            name=CLAIMS.name,
            title=TITLES[verdict],
            columns=(*headings(CLAIMS, "id", "stated", "value"), Heading("Evidence and command")),
            rows=tuple(
                _of_claim(one, deciding[one["id"], verdict]) for one in audit.claims.rows() if one["verdict"] == verdict
            ),
        )
        for verdict in VERDICTS
    ]


def _of_claim(claim: Row, parts: Sequence[Row]) -> tuple[Cell, ...]:
    """The row of a statement, with the first of the *parts* that decide its verdict."""
    shown = parts[:MOST_PARTS]
    more = f"; {len(parts) - len(shown)} more" * (len(parts) > len(shown))
    stated, value = (joined_values((part["part"], part[name]) for part in shown) for name in ("stated", "value"))
    depends = f" Depends on {claim['depends_on']}." * bool(claim["depends_on"])
    name = claim["id"] + f" (§{claim['section']})" * bool(claim["section"])
    evidence = f"{claim['evidence']}{depends} {claim['command']}"
    return row(name, stated + more, Cell(value, TONES[claim["verdict"]]), evidence)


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
