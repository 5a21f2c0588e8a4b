"""Declare and fill the tables of ``gxsim audit``."""

import os
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated

from msgspec import structs

from gxsim.commands.studies.audit.judging import ContradictionRow, JudgedAssertion, JudgedClaim
from gxsim.commands.studies.audit.record import NOT_RECORDED, RecordVerdict
from gxsim.loader.scenario.kinds import bundled_folder
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.util.grouping import group_by

Records = Mapping[str, RecordVerdict]  # by claim ID
_BY = ("gxsim audit",)
_Id = Annotated[str, "Name of the statement", "Statement"]
_Verdict = Annotated[str, "holds, contradicted, or depends", "Verdict"]
_Stated = Annotated[str, "What the documentation states", "Stated"]
_Value = Annotated[str, "Value that gxsim finds; unknown if the input lacks it", "Found"]
_Evidence = Annotated[str, "How the value was derived", "Evidence"]
_DependsOn = Annotated[str, "What is missing to verify the statement", "Depends on"]
_Command = Annotated[str, "The command that shows the value", "Command"]
_RecordVerdict = Annotated[str, "Verdict on the recorded cluster, or: not recorded", "Record's verdict"]
_RecordValue = Annotated[str, "Value in the recorded cluster; empty if not recorded", "Recorded"]
_RecordEvidence = Annotated[str, "How the value was derived", "Evidence"]
_RecordSource = Annotated[str, "Where it is recorded", "Source"]
_RecordCommand = Annotated[str, "The command that shows the value of the record", "Command"]
_UNRECORDED = dict.fromkeys(("record_value", "record_evidence", "record_source", "record_command"), "")
_UNRECORDED["record_verdict"] = NOT_RECORDED


class ClaimRow(Row, frozen=True):
    """Each statement, with the evidence of the first assertion that decides its verdict."""

    id: _Id
    section: Annotated[str, "Where the documentation states it", "Section"]
    verdict: _Verdict
    stated: _Stated
    value: _Value
    evidence: _Evidence
    depends_on: _DependsOn
    command: _Command
    unit: Annotated[str, "Unit given in the Claims file, for display"]
    says: Annotated[str, "Quotation from the documentation, if given"]
    file: Annotated[str, "The Claims file"]
    line: Annotated[int, "Line of the statement in that file"]
    record_verdict: _RecordVerdict
    record_value: _RecordValue
    record_evidence: _RecordEvidence
    record_source: _RecordSource
    record_command: _RecordCommand


class AssertionRow(Row, frozen=True):
    """Each individual value of a statement."""

    id: _Id
    part: Annotated[str, "The keys or words of the statement's value that lead to it", "Part"]
    measure: Annotated[str, "Measure that it is checked against; empty if none is given", "Measure"]
    is_condition: Annotated[bool, "Whether it is a condition that defines the stated words"]
    verdict: _Verdict
    stated: _Stated
    value: _Value
    evidence: _Evidence
    depends_on: _DependsOn
    command: _Command
    read_from: Annotated[str, "File and line of the fields that give a value which no other command prints"]
    record_verdict: _RecordVerdict
    record_value: _RecordValue
    record_evidence: _RecordEvidence
    record_source: _RecordSource
    record_command: _RecordCommand


CLAIMS = TableSchema.of(ClaimRow, "claims", given_by=_BY)
ASSERTIONS = TableSchema.of(AssertionRow, "assertions", given_by=_BY)
CONTRADICTIONS = TableSchema.of(ContradictionRow, "contradictions", given_by=_BY)


def claims_table(claims: Iterable[JudgedClaim], records: Records, audit_command: str) -> Table[ClaimRow]:
    """Build the ``claims`` table. *audit_command* repeats the audit, for values that no other command shows."""
    rows = []
    for judged in claims:
        file, _, line = judged.claim.source.rpartition(":")
        stated, value = summarize_values([*_assertion_rows(judged, audit_command)])
        row = ClaimRow(
            section=judged.claim.section,
            unit=judged.claim.unit,
            says=judged.claim.says,
            file=_portable_path(file),
            line=int(line),
            **_verdict_cells(judged, judged.deciding[0], audit_command),
            **_UNRECORDED,
        )
        if recorded := records.get(judged.claim.id):
            _, recorded_value = summarize_values([*_assertion_rows(recorded.judged, audit_command)])
            cells = _record_cells(recorded, recorded.judged.deciding[0], audit_command)
            row = structs.replace(row, **cells | {"record_value": recorded_value})
        rows.append(structs.replace(row, stated=stated, value=value))
    return CLAIMS.build(rows)


def assertions_table(claims: Iterable[JudgedClaim], records: Records, audit_command: str) -> Table[AssertionRow]:
    """Build the ``assertions`` table. *audit_command* repeats the audit, for values that no other command shows."""
    rows = []
    for judged in claims:
        recorded = records.get(judged.claim.id)
        for index, row in enumerate(_assertion_rows(judged, audit_command)):
            part = recorded.parts[index] if recorded else None
            cells = _record_cells(recorded, part, audit_command) if recorded and part else {}
            rows.append(structs.replace(row, **cells))
    return ASSERTIONS.build(rows)


def _verdict_cells(claim: JudgedClaim, part: JudgedAssertion, audit_command: str) -> dict[str, str]:
    """Build the cells that describe the verdict on one *part* of *claim*."""
    return {
        "id": claim.claim.id,
        "verdict": part.verdict,
        "stated": part.assertion.text,
        "value": part.value,
        "evidence": part.measured.evidence,
        "depends_on": part.depends_on,
        "command": part.measured.command or f"{audit_command} --only {shlex.quote(claim.claim.id)} -v",
    }


def _record_cells(recorded: RecordVerdict, part: JudgedAssertion, audit_command: str) -> dict[str, str]:
    """Build the ``record_*`` cells for one *part* of a claim."""
    row = _verdict_cells(recorded.judged, part, audit_command)
    evidence = part.measured.evidence
    if part.depends_on:
        evidence += f" Depends on {part.depends_on}."
    extra = {"record_evidence": evidence, "record_source": recorded.source}
    return {f"record_{name}": row[name] for name in ("verdict", "value", "command")} | extra


def _assertion_rows(claim: JudgedClaim, audit_command: str) -> Iterator[AssertionRow]:
    """Yield a row of ``assertions``, without the record's cells, for each part of *claim*."""
    for part in claim.parts:
        locations = (_portable_path(os.path.normpath(location)) for location in part.measured.read_from)
        yield AssertionRow(
            part=part.assertion.label,
            measure=str(part.assertion.call or ""),
            is_condition=part.assertion.is_condition,
            read_from=", ".join(dict.fromkeys(locations)),
            **_verdict_cells(claim, part, audit_command),
            **_UNRECORDED,
        )


def summarize_values(assertions: Sequence[AssertionRow]) -> tuple[str, str]:
    """Summarize rows of ``assertions`` as in ``cpu: 500m, 1; memory: 1Gi, 2Gi``: the stated values, and the actual
    ones.

    Stated words stand for their conditions. An actual value is prefixed with its measure if the label does not imply
    it.
    """
    by_label = group_by(assertions, lambda row: row.part)
    stated, actual = [], []
    for label, rows in by_label.items():
        names = [row.measure.partition("(")[0] for row in rows]
        are_named = rows[0].is_condition or len(set(names)) > 1
        stated_values = ", ".join(row.stated for row in rows if not row.is_condition)
        stated.append(": ".join(filter(None, (label, stated_values))))
        prefixes = names if are_named else [""] * len(rows)
        values = ", ".join(f"{prefix} {row.value}".strip() for prefix, row in zip(prefixes, rows, strict=True))
        actual.append(f"{label}: {values}" if label and len(by_label) > 1 else values)
    return "; ".join(dict.fromkeys(stated)), "; ".join(actual)


def _portable_path(file: str) -> str:
    """Make the path of a bundled file independent of where gxsim is installed."""
    path = Path(file)
    return str(path.relative_to(bundled_folder().parent)) if path.is_relative_to(bundled_folder()) else file
