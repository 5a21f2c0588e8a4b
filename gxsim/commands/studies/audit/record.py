"""Test a claim against a recording of the real cluster.

A Model that was written from the documentation agrees with it even where both are wrong. A record, such as a
snapshot, is independent evidence.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from gxsim.commands.studies.audit.assertions import Assertion, parse_assertions
from gxsim.commands.studies.audit.claims_file import DocumentedClaim, RecordOptions, resolve_file
from gxsim.commands.studies.audit.judging import JudgedAssertion, JudgedClaim, evaluate_assertion, judge_assertion
from gxsim.commands.studies.audit.measure import not_measured
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.errors import ScenarioError
from gxsim.loader.scenario.bases import load_layers
from gxsim.loader.scenario.kinds import CLUSTER, find_scenario, scenario_names

NOT_RECORDED = "not recorded"
_NO_VALUE = not_measured("Not recorded.", lacking="the values that were not recorded")


class RecordedCluster(NamedTuple):
    """The recorded cluster. If it *inherits* from a base Scenario, the inherited values were never recorded.

    The ``record`` field of a claim describes the record that the Claims file names, so it applies only if
    *matches_claims_file*.
    """

    subject: AuditSubject
    inherits: bool
    matches_claims_file: bool


class RecordVerdict(NamedTuple):
    """A claim as *judged* on the record from *source*. *parts* has None for each value that is not recorded."""

    judged: JudgedClaim
    source: str
    parts: tuple[JudgedAssertion | None, ...]


def load_record(subject: AuditSubject, declared_files: Sequence[str]) -> RecordedCluster:
    """Load *subject* as a record. *declared_files* are the record files of the Claims file. Raises ScenarioError."""
    _ = subject.placed  # an unreadable record is an error, not a verdict
    bases = _base_files(subject)
    files = {_resolve_path(path) for path in (*subject.paths, *bases)}
    return RecordedCluster(
        subject, inherits=bool(bases), matches_claims_file=files >= {*map(_resolve_path, declared_files)}
    )


def judge_on_record(claim: DocumentedClaim, record: RecordedCluster) -> RecordVerdict | None:
    """Test *claim* against *record*. Return None if the record does not cover it. Raises ScenarioError."""
    entry = claim.record if record.matches_claims_file else None
    if entry is None and not record.inherits:
        entry = RecordOptions()
    if entry is None or not entry.applies or (subject := _record_subject(claim, entry, record)) is None:
        return None
    assertions = parse_assertions(claim)
    parts = tuple(
        _judge_assertion(assertion, subject, entry) if assertion else None
        for assertion in _recorded_assertions(claim, entry)
    )
    if not any(parts):
        return None
    whole = tuple(
        part or judge_assertion(assertion, _NO_VALUE) for assertion, part in zip(assertions, parts, strict=True)
    )
    return RecordVerdict(JudgedClaim(claim, subject, whole), entry.source or subject.name, parts)


def _record_subject(claim: DocumentedClaim, entry: RecordOptions, record: RecordedCluster) -> AuditSubject | None:
    """Choose what to measure *claim* on: its incident, or else the record within the claim's scenario.

    Return None if that scenario has its own cluster and the claim names no recorded source.
    """
    if entry.scenario:
        return record.subject.with_scenario(entry.scenario)
    if not claim.scenario:
        return record.subject
    subject = record.subject.with_scenario(resolve_file(claim.scenario))
    if subject.paths[:-1] == record.subject.paths:
        return subject
    return record.subject if entry.source else None


def _recorded_assertions(claim: DocumentedClaim, entry: RecordOptions) -> Iterator[Assertion | None]:
    """Yield, for each assertion of *claim*, its counterpart for the record, or None if it is not recorded."""
    by_label = defaultdict[str, list[Assertion]](list)
    for assertion in parse_assertions(replace(claim, measure=entry.measure or claim.measure)):
        if assertion.call and (
            not entry.only or any(f"{assertion.label} ".startswith(f"{key} ") for key in entry.only)
        ):
            by_label[assertion.label].append(assertion)
    for assertion in parse_assertions(claim):
        yield by_label[assertion.label].pop(0) if by_label[assertion.label] else None


def _judge_assertion(assertion: Assertion, subject: AuditSubject, entry: RecordOptions) -> JudgedAssertion:
    """Judge *assertion* on the recorded cluster *subject*.

    If a measure written for the model names something that the recording lacks, the verdict is "depends".
    """
    _ = subject.placed
    try:
        measured = evaluate_assertion(assertion, subject)
    except ScenarioError as error:
        if entry.measure:
            raise
        why = str(error.__cause__ or error).partition("; ")[0]
        return judge_assertion(assertion, not_measured(f"In the record {why}.", lacking="what the record lacks"))
    is_given = entry.as_given and measured.value is not None and not measured.unmatched
    return judge_assertion(assertion, replace(measured, depends_on="", bounds=None) if is_given else measured)


def _resolve_path(path: str | Path) -> Path:
    """Resolve a path or the name of a bundled scenario to an absolute path."""
    is_bundled = not Path(path).exists() and str(path) in (CLUSTER, *scenario_names())
    return Path(find_scenario(path) if is_bundled else path).resolve()


def _base_files(subject: AuditSubject) -> list[str]:
    """Return the files of the Scenarios that *subject* builds on."""
    scenarios = (document for document in subject.case.own_documents if document.kind == "Scenario")
    return [layer.document.file for document in scenarios for layer in load_layers(document)[:-1]]
