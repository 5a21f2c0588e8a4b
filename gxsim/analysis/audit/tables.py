"""The tables of an audit."""

import os
import shlex
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from gxsim.analysis.audit.contradictions import Contradiction
from gxsim.analysis.audit.judging import JudgedClaim
from gxsim.analysis.audit.record import NOT_RECORDED, Recorded
from gxsim.analysis.audit.verdicts import Judged
from gxsim.loader.scenario.kinds import bundled
from gxsim.model.base.table import Column, Table, TableSchema

Row = Mapping[str, Any]
Records = Mapping[str, Recorded]  # by the id of the statement
_BY = ("gxsim audit",)
_ID = Column("id", str, "Name of the statement", "Statement")
_JUDGED = (
    Column("verdict", str, "holds, contradicted, or depends", "Verdict"),
    Column("stated", str, "What the documentation states", "Stated"),
    Column("value", str, "Value that gxsim finds; unknown if the input lacks it", "Found"),
    Column("evidence", str, "How the value was derived", "Evidence"),
    Column("depends_on", str, "What is missing to verify the statement", "Depends on"),
    Column("command", str, "The command that shows the value", "Command"),
)
_ON_RECORD = (
    Column("record_verdict", str, "Verdict on the recorded cluster, or: not recorded", "Record's verdict"),
    Column(
        "record_value",
        str,
        "Value in the recorded cluster; empty if not recorded",
        "Recorded",
    ),
    Column("record_evidence", str, "How the value was derived", "Evidence"),
    Column("record_source", str, "Where it is recorded", "Source"),
    Column("record_command", str, "The command that shows the value of the record", "Command"),
)
_UNRECORDED = {column.name: "" for column in _ON_RECORD} | {"record_verdict": NOT_RECORDED}
CLAIMS = TableSchema(
    "claims",
    "Each statement, with the evidence of the first assertion that decides its verdict",
    (
        _ID,
        Column("section", str, "Where the documentation states it", "Section"),
        *_JUDGED,
        Column("unit", str, "Unit given in the Claims file, for display"),
        Column("says", str, "Quotation from the documentation, if given"),
        Column("file", str, "The Claims file"),
        Column("line", int, "Line of the statement in that file"),
        *_ON_RECORD,
    ),
    given_by=_BY,
)
ASSERTIONS = TableSchema(
    "assertions",
    "Each individual value of a statement",
    (
        _ID,
        Column("part", str, "The keys or words of the statement's value that lead to it", "Part"),
        Column("measure", str, "Measure that it is checked against; empty if none is given", "Measure"),
        Column("is_condition", bool, "Whether it is a condition that defines the stated words"),
        *_JUDGED,
        Column("read_from", str, "File and line of the fields that give a value which no other command prints"),
        *_ON_RECORD,
    ),
    given_by=_BY,
)
CONTRADICTIONS = TableSchema(
    "contradictions",
    "Pairs of statements that cannot both be true",
    (
        Column("first", str, "Name of one statement", "First"),
        Column("second", str, "Name of the other", "Second"),
        Column("why", str, "What each of them says", "Why"),
    ),
    given_by=_BY,
)


def claims_table(claims: Iterable[JudgedClaim], records: Records, again: str) -> Table:
    """*again* is the command of the whole audit, which shows what no other command does."""
    rows = []
    for one in claims:
        file, _, line = one.claim.source.rpartition(":")
        stated, value = stated_and_found([*_of_parts(one, again)])
        texts = {"section": one.claim.section, "unit": one.claim.unit, "says": one.claim.says}
        own = {"stated": stated, "value": value, **texts, "file": _in_documents(file), "line": int(line)}
        rows.append(_row(one, one.deciding[0], again) | own | _of_record(records.get(one.claim.id), again))
    return CLAIMS.table(rows)


def assertions_table(claims: Iterable[JudgedClaim], records: Records, again: str) -> Table:
    """*again* is as for ``claims_table``."""
    rows = []
    for one in claims:
        recorded = records.get(one.claim.id)
        for place, row in enumerate(_of_parts(one, again)):
            part = recorded.parts[place] if recorded else None
            rows.append({**row, **(_record_row(recorded, part, again) if recorded and part else _UNRECORDED)})
    return ASSERTIONS.table(rows)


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


def _record_row(recorded: Recorded, part: Judged, again: str) -> dict[str, object]:
    row = _row(recorded.judged, part, again)
    evidence = part.measured.evidence + f" Depends on {part.depends_on}." * bool(part.depends_on)
    own = {"record_evidence": evidence, "record_source": recorded.source}
    return {f"record_{name}": row[name] for name in ("verdict", "value", "command")} | own


def _of_record(recorded: Recorded | None, again: str) -> dict[str, Any]:
    if recorded is None:
        return _UNRECORDED
    _, value = stated_and_found([*_of_parts(recorded.judged, again)])
    return _record_row(recorded, recorded.judged.deciding[0], again) | {"record_value": value}


def _of_parts(claim: JudgedClaim, again: str) -> Iterator[Row]:
    for part in claim.parts:
        one = part.assertion
        yield _row(claim, part, again) | {
            "part": one.label,
            "measure": str(one.call or ""),
            "is_condition": one.is_condition,
            "read_from": ", ".join(
                dict.fromkeys(_in_documents(os.path.normpath(at)) for at in part.measured.read_from)
            ),
        }


def stated_and_found(assertions: Sequence[Row]) -> tuple[str, str]:
    """Rows of ``assertions`` as ``cpu: 500m, 1; memory: 1Gi, 2Gi``, once as stated and once with gxsim's values.

    Words stand for their conditions. A value has the name of its measure before it where the label does not say it.
    """
    by_label = defaultdict[str, list[Row]](list)
    for row in assertions:
        by_label[row["part"]].append(row)
    stated, found = [], []
    for label, rows in by_label.items():
        names = [row["measure"].partition("(")[0] for row in rows]
        are_named = rows[0]["is_condition"] or len(set(names)) > 1
        own = ", ".join(row["stated"] for row in rows if not row["is_condition"])
        stated.append(": ".join(filter(None, (label, own))))
        values = ", ".join(f"{name * are_named} {row['value']}".strip() for name, row in zip(names, rows, strict=True))
        found.append(f"{label}: {values}" if label and len(by_label) > 1 else values)
    return "; ".join(dict.fromkeys(stated)), "; ".join(found)


def _in_documents(file: str) -> str:
    """A bundled file has the same name wherever gxsim is installed."""
    path = Path(file)
    return str(path.relative_to(bundled().parent)) if path.is_relative_to(bundled()) else file
