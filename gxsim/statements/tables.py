"""The tables of an audit."""

import shlex
from collections.abc import Iterable, Sequence
from pathlib import Path

from gxsim.loader.own_kinds import bundled
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.statements.contradictions import Contradiction
from gxsim.statements.judging import JudgedClaim
from gxsim.statements.verdicts import Judged

_BY = ("gxsim audit",)
_ID = Column("id", str, "Name of the statement", "Statement")
_JUDGED = (
    Column("verdict", str, "holds, contradicted, or depends", "Verdict"),
    Column("stated", str, "What the documentation states", "Stated"),
    Column("value", str, "What gxsim finds; unknown where the input does not give it", "gxsim"),
    Column("evidence", str, "How that value comes about", "Evidence"),
    Column("depends_on", str, "What would decide a verdict of depends", "Depends on"),
    Column("command", str, "The command that shows the value", "Command"),
)
CLAIMS = TableSchema(
    "claims",
    "Each statement of the list, with the evidence of the first assertion that decides its verdict",
    (
        _ID,
        Column("section", str, "Where the documentation states it", "Section"),
        *_JUDGED,
        Column("says", str, "The documentation's words, if the list has them"),
        Column("file", str, "The list"),
        Column("line", int, "The line of the statement in it"),
    ),
    given_by=_BY,
)
ASSERTIONS = TableSchema(
    "assertions",
    "Each single value of a statement",
    (
        _ID,
        Column("part", str, "The keys or words of the statement's value that lead to it", "Part"),
        Column("measure", str, "The measure that it is held against; empty where the list names none", "Measure"),
        *_JUDGED,
    ),
    given_by=_BY,
)
CONTRADICTIONS = TableSchema(
    "contradictions",
    "Pairs of statements that do not go together",
    (
        Column("first", str, "Name of one statement", "First"),
        Column("second", str, "Name of the other", "Second"),
        Column("why", str, "What each of them says", "Why"),
    ),
    given_by=_BY,
)


def claims_table(claims: Iterable[JudgedClaim], again: str) -> Table:
    """*again* is the command of the whole audit, which shows what no other command does."""
    rows = []
    for one in claims:
        file, _, line = one.claim.source.rpartition(":")
        own = {
            "id": one.claim.id,
            "section": one.claim.section,
            "stated": _joined(one.parts, [part.assertion.text for part in one.parts]),
            "value": _joined(one.parts, [part.value for part in one.parts]),
            "says": one.claim.says,
            "file": _in_documents(file),
            "line": int(line),
        }
        rows.append(_row(one, one.deciding[0], again) | own)
    return CLAIMS.table(rows)


def assertions_table(claims: Iterable[JudgedClaim], again: str) -> Table:
    """*again* is as for ``claims_table``."""
    return ASSERTIONS.table(
        _row(one, part, again) | {"part": part.assertion.label, "measure": str(part.assertion.call or "")}
        for one in claims
        for part in one.parts
    )


def contradictions_table(pairs: Iterable[Contradiction]) -> Table:
    """*pairs* as a table."""
    return CONTRADICTIONS.table(pair._asdict() for pair in pairs)


def _row(claim: JudgedClaim, part: Judged, again: str) -> dict[str, object]:
    return {
        "id": claim.claim.id,
        "verdict": part.verdict,
        "stated": part.assertion.text,
        "value": part.value,
        "evidence": part.measured.evidence,
        "depends_on": part.depends_on,
        "command": part.measured.command or f"{again} --only {shlex.quote(claim.claim.id)} -v",
    }


def _joined(parts: Sequence[Judged], texts: Sequence[str]) -> str:
    return joined_values((part.assertion.label, text) for part, text in zip(parts, texts, strict=True))


def joined_values(texts: Iterable[tuple[str, str]]) -> str:
    """Labels and values as ``cpu: 500m, 1; memory: 1Gi, 2Gi``."""
    by_label: dict[str, list[str]] = {}
    for label, text in texts:
        by_label.setdefault(label, []).append(text)
    return "; ".join(f"{label}{': ' * bool(label)}{', '.join(own)}" for label, own in by_label.items())


def _in_documents(file: str) -> str:
    """The bundled list has the same name wherever gxsim is installed."""
    return str(Path(file).relative_to(bundled().parent)) if Path(file).is_relative_to(bundled()) else file
