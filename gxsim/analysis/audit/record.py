"""A statement held against the cluster as it was recorded."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.audit.assertions import Assertion, assertions_of
from gxsim.analysis.audit.claims_file import Claim, OnRecord, file_named_by
from gxsim.analysis.audit.judging import JudgedClaim, measured_on
from gxsim.analysis.audit.measure import not_measured
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.audit.verdicts import Judged, judged
from gxsim.errors import ScenarioError
from gxsim.loader.scenario.bases import layers_of
from gxsim.loader.scenario.kinds import CLUSTER, find_scenario, scenario_names

NOT_RECORDED = "not recorded"
_NO_VALUE = not_measured("Not recorded.", lacking="the values that were not recorded")


class Record(NamedTuple):
    """The cluster as recorded. One that *inherits* has values of its base, which are no record.

    The ``record`` of a statement speaks of the list's record, so it counts only where this one *is of the list*.
    """

    subject: Subject
    inherits: bool
    is_of_list: bool


class Recorded(NamedTuple):
    """A statement as *judged* on the record, from *source*; *parts* has None for each value that is not recorded."""

    judged: JudgedClaim
    source: str
    parts: tuple[Judged | None, ...]


def record_of(subject: Subject, of_list: Sequence[str]) -> Record:
    """The record in *subject*, where the list names *of_list*; raises ScenarioError."""
    _ = subject.placed  # a record that cannot be read is an error, and no verdict
    bases = _bases(subject)
    files = {_file(path) for path in (*subject.paths, *bases)}
    return Record(subject, inherits=bool(bases), is_of_list=files >= {*map(_file, of_list)})


def on_record(claim: Claim, record: Record) -> Recorded | None:
    """*claim* held against *record*; None where that has nothing on it. Raises ScenarioError."""
    entry = claim.record if record.is_of_list else None
    if entry is None and not record.inherits:
        entry = OnRecord()
    if entry is None or not entry.applies or (subject := _subject(claim, entry, record)) is None:
        return None
    assertions = assertions_of(claim)
    parts = tuple(_judged(one, subject, entry) if one else None for one in _recorded_assertions(claim, entry))
    if not any(parts):
        return None
    whole = tuple(part or judged(one, _NO_VALUE) for one, part in zip(assertions, parts, strict=True))
    return Recorded(JudgedClaim(claim, subject, whole), entry.source or subject.name, parts)


def _subject(claim: Claim, entry: OnRecord, record: Record) -> Subject | None:
    """An incident, else the record in the scenario of the statement; one with a cluster of its own is no record."""
    if entry.scenario:
        return record.subject.with_scenario(entry.scenario)
    if not claim.scenario:
        return record.subject
    subject = record.subject.with_scenario(file_named_by(claim.scenario))
    if subject.paths[:-1] == record.subject.paths:
        return subject
    return record.subject if entry.source else None


def _recorded_assertions(claim: Claim, entry: OnRecord) -> Iterator[Assertion | None]:
    """For each assertion of *claim* the one to hold against the record, if that has something on it."""
    by_label = defaultdict[str, list[Assertion]](list)
    for one in assertions_of(replace(claim, measure=entry.measure or claim.measure)):
        if one.call and (not entry.only or any(f"{one.label} ".startswith(f"{key} ") for key in entry.only)):
            by_label[one.label].append(one)
    for one in assertions_of(claim):
        yield by_label[one.label].pop(0) if by_label[one.label] else None


def _judged(assertion: Assertion, subject: Subject, entry: OnRecord) -> Judged:
    """A measure that is written for the model may name what the record lacks; that is no error."""
    _ = subject.placed
    try:
        measured = measured_on(assertion, subject)
    except ScenarioError as error:
        if entry.measure:
            raise
        why = str(error.__cause__ or error).partition("; ")[0]
        return judged(assertion, not_measured(f"In the record {why}.", lacking="what the record lacks"))
    is_given = entry.as_given and measured.value is not None and not measured.unmatched
    return judged(assertion, replace(measured, depends_on="", bounds=None) if is_given else measured)


def _file(path: str | Path) -> Path:
    is_bundled = not Path(path).exists() and str(path) in (CLUSTER, *scenario_names())
    return Path(find_scenario(path) if is_bundled else path).resolve()


def _bases(subject: Subject) -> list[str]:
    """The files of the scenarios that *subject* builds on."""
    scenarios = (one for one in subject.case.own_documents if one.kind == "Scenario")
    return [layer.document.file for one in scenarios for layer in layers_of(one)[:-1]]
