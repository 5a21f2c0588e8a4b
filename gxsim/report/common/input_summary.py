"""The part of every JSON result that describes the input: what it lacks, its initial state, and its notes."""

from collections.abc import Collection, Iterable
from dataclasses import asdict
from typing import Any

from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.base.applied_change import AppliedChange
from gxsim.model.base.notes import Note
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import describe_missing_kinds, missing_kinds
from gxsim.report.common.document import to_json_types
from gxsim.report.common.gaps import gap_document

PUBLIC_NOTE_FIELDS = ("category", "subject", "reason", "value", "source", "about", "missing")


def answer_document(answer: Answer) -> dict[str, Any]:
    """Return the JSON document of *answer* with its sentences and the description of its input."""
    content = answer.json_document() | {"answer": list_statements(answer)}
    if answer.beginning is not None:
        notes = to_json_types(input_summary_document(answer.beginning, about=answer.about))
        content |= {name: value for name, value in notes.items() if name not in content}
    elif answer.case_changes:
        content["changed"] = _change_documents(change.with_portable_path() for change in answer.case_changes)
    return content


def list_statements(answer: Answer) -> list[str]:
    """Return the headline of *answer* and what it has found and checked, for the key ``answer`` in JSON."""
    return [str(sentence) for sentence in (answer.headline, *answer.foot.findings, *answer.foot.checked)]


def _change_documents(changes: Iterable[AppliedChange]) -> list[dict[str, Any]]:
    documents = []
    for change in changes:
        document: dict[str, Any] = {"option": change.flag, "value": change.value, "outcome": change.outcome}
        if change.plan:
            document["plan"] = {name: value for name, value in asdict(change.plan).items() if name != "file"}
        documents.append(document)
    return documents


def input_summary_document(beginning: InputSummary, *, about: Collection[str] = ()) -> dict[str, Any]:
    """Return the part of a JSON report that describes the input and the initial cluster state.

    ``missing`` says which object kinds the input lacks and how to export them; *about* selects the assumptions that
    matter for this. ``gaps`` lists what keeps the verdict from being OK. ``beginning`` has the pod counts and problems
    before any fault, and ``notes`` the notes on the input. ``changed`` lists the user's changes, if there are any.
    """
    counts = {"running": beginning.running, "given": beginning.given, "placed": beginning.placed}
    initial_state = {
        "pods": {"all": beginning.pods, **counts, "pending": len(beginning.pending)},
        "pending": list(beginning.pending.rows()),
        "refused": list(beginning.refused.rows()),
        "unreadyServices": list(beginning.unready_services),
        "unusedServices": beginning.services_with(ServiceStatus.UNUSED),
        "unknownServices": beginning.services_with(ServiceStatus.UNKNOWN),
        "takenDown": list(beginning.taken_down),
        "unknownNeeds": beginning.unknown_needs[0],
    }
    if planned := beginning.services_with(ServiceStatus.PLANNED):
        initial_state["plannedServices"] = planned
    if beginning.refused_needs:
        initial_state["refusedNeeds"] = [need.why for need in beginning.refused_needs]
    if beginning.separate_databases:
        declared_first = sorted(beginning.separate_databases, key=lambda databases: not databases.is_stated)
        initial_state["separateDatabases"] = [databases.sentences for databases in declared_first]
    portable = beginning.with_portable_paths()
    changed = _change_documents(portable.changes)
    return {
        **({"changed": changed} if changed else {}),
        "missing": str(describe_missing_kinds(beginning, missing_kinds(beginning, about))),
        "gaps": [gap_document(gap, portable) for gap in portable.gaps],
        "beginning": initial_state,
        "notes": [note_document(note) for note in portable.notes],
    }


def note_document(note: Note) -> dict[str, Any]:
    """Return the public fields of *note*."""
    return {name: getattr(note, name) for name in PUBLIC_NOTE_FIELDS}
