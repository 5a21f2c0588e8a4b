"""Read a ``kind: Claims`` file: the statements of a cluster's documentation, and the measure for each."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from msgspec import Struct

from gxsim.errors import ErrorCollector, ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.reader import read_documents
from gxsim.loader.scenario.kinds import check_header, scenario_names
from gxsim.monitoring.config.config_node import ConfigNode

KIND = "Claims"
KEY_SEPARATOR = "#"  # separates a claim's ID from a key of its value
_FIELDS = ("id", "section", "value", "unit", "says", "derive", "measure", "scenario", "followsFrom", "chosen", "record")
NO_RECORD = "none"


class RecordOptions(Struct, frozen=True, kw_only=True):
    """The ``record`` field of a claim: whether the record *applies* to it, or *only* to some keys, and its *source*.

    *scenario* is the file of an incident to measure in, and *measure* replaces the claim's measure. *as_given* means
    that the source also records the input on which the value would otherwise depend, such as a placement.
    """

    applies: bool = True
    source: str = ""
    only: tuple[str, ...] = ()
    scenario: str = ""
    measure: ConfigNode | None = None
    as_given: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentedClaim:
    """One documented statement, at ``file:line`` *source*. The YAML-typed fields keep their positions for errors."""

    id: str
    section: str
    unit: str
    says: str
    chosen: Mapping[str, str]
    source: str
    value: ConfigNode
    measure: ConfigNode
    scenario: ConfigNode
    follows_from: ConfigNode
    record: RecordOptions | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ClaimsFile:
    """The *claims* of one *file*.

    *inputs* are the files of the documented cluster, *record* those of the recorded one.
    """

    name: str
    file: str
    inputs: tuple[str, ...]
    claims: tuple[DocumentedClaim, ...]
    record: tuple[str, ...] = ()
    record_note: str = ""


def read_claims(path: str | Path) -> ClaimsFile:
    """Read the Claims document at *path*, or a bare list of its entries. Raises ScenarioError."""
    entries = [ConfigNode.root(document) for document in read_documents([path])]  # or the items of a bare list
    inputs, name = tuple[str, ...](), Path(path).stem
    record, record_note = tuple[str, ...](), ""
    if len(entries) == 1 and {"apiVersion", "kind", "spec"}.intersection(entries[0].names()):
        (root,) = entries
        check_header(root.document, KIND)
        root["spec"].check_names(("input", "record", "recordNote", "claims"))
        entries, name = root["spec"]["claims"].entries(), root["metadata"]["name"].text(name)
        inputs, record = _resolve_files(root["spec"]["input"]), _resolve_files(root["spec"]["record"])
        record_note = root["spec"]["recordNote"].text()
    claims: dict[str, DocumentedClaim] = {}
    errors = ErrorCollector()
    for entry in entries:
        with errors:
            claim = _parse_claim(entry)
            if claims.setdefault(claim.id, claim) is not claim:
                raise entry["id"].error(f"duplicate id {claim.id!r}, first used at {claims[claim.id].source}")
    errors.raise_if_any()
    if not claims:
        raise ScenarioError(str(path), "expected a list of statements, each with id, value and measure")
    for reference in (reference for claim in claims.values() for reference in claim.follows_from.entries()):
        claim_id, _, key = reference.text().partition(KEY_SEPARATOR)
        if claim_id not in claims:
            raise reference.error(f"no statement has the id {claim_id!r}; {suggest_name(claim_id, claims)}")
        if key and key not in (keys := [*map(str, claims[claim_id].value.names())]):
            raise reference.error(f"the value of {claim_id} has no key {key!r}; {suggest_name(key, keys)}")
    return ClaimsFile(
        name=name, file=str(path), inputs=inputs, claims=tuple(claims.values()), record=record, record_note=record_note
    )


def _resolve_files(named: ConfigNode) -> tuple[str, ...]:
    """Resolve a field that names one file or a list of files."""
    return tuple(map(resolve_file, [named] if isinstance(named.value, str) else named.entries()))


def _parse_claim(entry: ConfigNode) -> DocumentedClaim:
    """Parse one entry of a claims file. Raise an error for an unknown field, or a missing ``id`` or ``value``."""
    entry.check_names(_FIELDS)
    if entry["value"].value in (None, "", [], {}):
        raise entry["value"].error("expected what the documentation states, such as 4, 500m or [20, 50]")
    return DocumentedClaim(
        id=entry["id"].required_text("a name of the statement"),
        section=entry["section"].text(),
        unit=entry["unit"].text(),
        says=entry["says"].text(),
        chosen=_parse_assumptions(entry["chosen"], entry["value"]),
        source=entry.source,
        value=entry["value"],
        measure=entry["measure"],
        scenario=entry["scenario"],
        follows_from=entry["followsFrom"],
        record=_parse_record_options(entry["record"], entry["value"]),
    )


def _parse_record_options(record: ConfigNode, value: ConfigNode) -> RecordOptions | None:
    """Parse the ``record`` field of a claim with the given *value*. Return None if the field is absent."""
    if not record:
        return None
    if record.value == NO_RECORD:
        return RecordOptions(applies=False)
    if not isinstance(record.value, dict):
        raise record.error(f"expected {NO_RECORD}, or a mapping such as {{source: the audit of 13 December}}")
    record.check_names(("source", "only", "scenario", "measure", "asGiven"))
    keys = [*map(str, value.value)] if isinstance(value.value, dict | list) else []
    for key in record["only"].entries():
        if key.text() not in keys:
            raise key.error(f"the value has no key {key.text()!r}; {suggest_name(key.text(), keys)}")
    return RecordOptions(
        source=record["source"].required_text("where it is recorded"),
        only=record["only"].texts(),
        scenario=resolve_file(record["scenario"]) if record["scenario"] else "",
        measure=record["measure"] or None,
        as_given=record["asGiven"].flag(),
    )


def _parse_assumptions(chosen: ConfigNode, value: ConfigNode) -> dict[str, str]:
    """Parse the ``chosen`` field into its assumptions by key or item of *value*. The key "" applies to all."""
    if not isinstance(chosen.value, dict):
        return {"": chosen.text()} if chosen else {}
    chosen.check_names([*value.value] if isinstance(value.value, dict | list) else [])
    return {str(key): text for key, text in chosen.labels().items()}


def resolve_file(name: ConfigNode) -> str:
    """Resolve the path *name* relative to its own file, or else as a bundled scenario. Raises ScenarioError."""
    text = name.required_text("a file")
    file = Path(name.document.file).parent / text
    if not (file.exists() or text in ("gx", *scenario_names())):
        raise name.error(f"there is no file {str(file)!r}")
    return str(file) if file.exists() else text


def inherit_measure(claim: DocumentedClaim, other: DocumentedClaim | None) -> DocumentedClaim:
    """Return *claim*. If it has no measure, it gets the measure and premises of *other*, and the fields it lacks."""
    if other is None or claim.measure:
        return claim
    scenario, chosen = claim.scenario or other.scenario, claim.chosen or other.chosen
    return replace(
        claim,
        measure=other.measure,
        scenario=scenario,
        follows_from=other.follows_from,
        chosen=chosen,
        record=claim.record or other.record,
    )
