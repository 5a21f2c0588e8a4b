"""``kind: Claims``: the statements of a cluster's documentation, and what each is measured by."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import read
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.scenario.kinds import check_header, scenario_names
from gxsim.monitoring.config.parts import Part

KIND = "Claims"
OF_KEY = "#"  # between the id of a statement and one key of its value
_FIELDS = ("id", "section", "value", "unit", "says", "derive", "measure", "scenario", "followsFrom", "chosen", "record")
NO_RECORD = "none"


@dataclass(frozen=True, slots=True, kw_only=True)
class OnRecord:
    """That the record *applies* to a statement, or to *only* some keys of its value, by *source*.

    *scenario* is the file of an incident to measure in, *measure* stands for that of the statement. With *as given*
    the source records the input on which the value would else depend, such as a placement.
    """

    applies: bool = True
    source: str = ""
    only: tuple[str, ...] = ()
    scenario: str = ""
    measure: Part | None = None
    as_given: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Claim:
    """One statement, at *source*. *value*, *measure*, *scenario* and *follows_from* keep their places for errors."""

    id: str
    section: str
    unit: str
    says: str
    chosen: Mapping[str, str]
    source: str
    value: Part
    measure: Part
    scenario: Part
    follows_from: Part
    record: OnRecord | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Claims:
    """The *claims* of one *file*; *inputs* and *record* are the files of the cluster as documented and as recorded."""

    name: str
    file: str
    inputs: tuple[str, ...]
    claims: tuple[Claim, ...]
    record: tuple[str, ...] = ()
    record_note: str = ""


def read_claims(path: str | Path) -> Claims:
    """The document of the kind Claims at *path*, or a bare list of its entries; raises ScenarioError."""
    entries = [Part.of(document) for document in read([path])]  # the items of a bare list are documents
    inputs, name = tuple[str, ...](), Path(path).stem
    record, record_note = tuple[str, ...](), ""
    if len(entries) == 1 and {"apiVersion", "kind", "spec"}.intersection(entries[0].names()):
        (whole,) = entries
        check_header(whole.document, KIND)
        whole["spec"].check_names(("input", "record", "recordNote", "claims"))
        entries, name = whole["spec"]["claims"].entries(), whole["metadata"]["name"].text(name)
        inputs, record = _files(whole["spec"]["input"]), _files(whole["spec"]["record"])
        record_note = whole["spec"]["recordNote"].text()
    claims: dict[str, Claim] = {}
    for entry in entries:
        claim = _claim(entry)
        if claims.setdefault(claim.id, claim) is not claim:
            raise entry["id"].error(f"duplicate id {claim.id!r}, first used at {claims[claim.id].source}")
    if not claims:
        raise ScenarioError(str(path), "expected a list of statements, each with id, value and measure")
    for other in (other for claim in claims.values() for other in claim.follows_from.entries()):
        meant, _, key = other.text().partition(OF_KEY)
        if meant not in claims:
            raise other.error(f"no statement has the id {meant!r}; {unknown_name(meant, claims)}")
        if key and key not in (keys := [*map(str, claims[meant].value.names())]):
            raise other.error(f"the value of {meant} has no key {key!r}; {unknown_name(key, keys)}")
    return Claims(
        name=name, file=str(path), inputs=inputs, claims=tuple(claims.values()), record=record, record_note=record_note
    )


def _files(named: Part) -> tuple[str, ...]:
    return tuple(map(file_named_by, [named] if isinstance(named.value, str) else named.entries()))


def _claim(entry: Part) -> Claim:
    entry.check_names(_FIELDS)
    if entry["value"].value in (None, "", [], {}):
        raise entry["value"].error("expected what the documentation states, such as 4, 500m or [20, 50]")
    return Claim(
        id=entry["id"].required_text("a name of the statement"),
        section=entry["section"].text(),
        unit=entry["unit"].text(),
        says=entry["says"].text(),
        chosen=_chosen(entry["chosen"], entry["value"]),
        source=entry.source,
        value=entry["value"],
        measure=entry["measure"],
        scenario=entry["scenario"],
        follows_from=entry["followsFrom"],
        record=_on_record(entry["record"], entry["value"]),
    )


def _on_record(record: Part, value: Part) -> OnRecord | None:
    if not record:
        return None
    if record.value == NO_RECORD:
        return OnRecord(applies=False)
    if not isinstance(record.value, dict):
        raise record.error(f"expected {NO_RECORD}, or a mapping such as {{source: the audit of 13 December}}")
    record.check_names(("source", "only", "scenario", "measure", "asGiven"))
    keys = [*map(str, value.value)] if isinstance(value.value, dict | list) else []
    for key in record["only"].entries():
        if key.text() not in keys:
            raise key.error(f"the value has no key {key.text()!r}; {unknown_name(key.text(), keys)}")
    return OnRecord(
        source=record["source"].required_text("where it is recorded"),
        only=record["only"].texts(),
        scenario=file_named_by(record["scenario"]) if record["scenario"] else "",
        measure=record["measure"] or None,
        as_given=record["asGiven"].flag(),
    )


def _chosen(chosen: Part, value: Part) -> dict[str, str]:
    """What is chosen by the key or item of *value* that it concerns; under the empty text, for all."""
    if not isinstance(chosen.value, dict):
        return {"": chosen.text()} if chosen else {}
    chosen.check_names([*value.value] if isinstance(value.value, dict | list) else [])
    return {str(key): text for key, text in chosen.labels().items()}


def file_named_by(name: Part) -> str:
    """The file or folder that *name* means from where it is written, or a bundled scenario; raises ScenarioError."""
    text = name.required_text("a file")
    file = Path(name.document.file).parent / text
    if not (file.exists() or text in ("gx", *scenario_names())):
        raise name.error(f"there is no file {str(file)!r}")
    return str(file) if file.exists() else text


def with_measures_of(claims: Sequence[Claim], others: Sequence[Claim]) -> tuple[Claim, ...]:
    """*claims*, of which one without a measure is measured as that of *others* with its id."""
    by_id = {other.id: other for other in others}
    return tuple(_measured_as(one, by_id[one.id]) if one.id in by_id and not one.measure else one for one in claims)


def _measured_as(claim: Claim, other: Claim) -> Claim:
    scenario, chosen = claim.scenario or other.scenario, claim.chosen or other.chosen
    return replace(
        claim,
        measure=other.measure,
        scenario=scenario,
        follows_from=other.follows_from,
        chosen=chosen,
        record=claim.record or other.record,
    )
