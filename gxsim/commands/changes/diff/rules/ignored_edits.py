"""Report edits that have no effect: unknown fields and apiVersions, and overridden definitions."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from gxsim.commands.changes.check.rules.manifest_rules import (
    api_version_findings,
    unknown_field_finding,
    unknown_fields,
)
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.edits import differing_path
from gxsim.commands.changes.review.base.pdb_status import PDB_KIND
from gxsim.commands.changes.review.findings import WARNING, Finding, Key, qualified_name
from gxsim.commands.changes.review.source.both_sides import ChangeInputs
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, describe_document, value_at
from gxsim.loader.objects.hooks import HOOKS, is_deploy_hook
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.model.base.notes import ASSUMED, Note, NoteCode

# Objects that belong to one workload. Shared ones, such as Namespaces and roles, are often repeated on purpose.
COPIED_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "CronJob", "Service", PDB_KIND, AUTOSCALER)


def schema_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report removed apiVersions and unknown fields that the change introduces."""
    for key, (old, new) in change.edits.items():
        if new and not new.is_live and key not in change.refused and key[0] != "Node":
            if not old or old.value["apiVersion"] != new.value["apiVersion"]:
                version, before = new.value["apiVersion"], old.value["apiVersion"] if old else ""
                in_use = (other.value.get("apiVersion") for other in change.sides.old.objects if other.kind == key[0])
                yield from api_version_findings(
                    change.new.placed, key, version, before=before, is_in_use=version in in_use
                )
            known = unknown_fields(old) if old else {}
            for name, field in unknown_fields(new).items():
                if name not in known:
                    yield unknown_field_finding(key, field, new.release)


def duplicate_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of new definitions that have no effect, because another one has the same name."""
    yield from _overridden_findings(change.sides)
    yield from _unrenamed_copy_findings(change.sides)


def _unrenamed_copy_findings(sides: ChangeInputs) -> Iterator[Finding]:
    """Warn of each new exact copy of a manifest beside its original. Its author probably meant another object."""
    new = _definitions(sides.new)
    repeated = {key: documents for key, documents in new.items() if documents[1:] and key[0] in COPIED_KINDS and key[2]}
    old = _definitions(sides.old) if repeated else {}
    for key, documents in repeated.items():
        original, copy = documents[-2:]
        is_new_copy = len(documents) > len(old.get(key, ())) and original.value == copy.value
        # With the same source, one file was only read twice.
        if not is_new_copy or original.source == copy.source or not _is_beside(sides, original, copy):
            continue
        first, second = sides.locate(original, ()), sides.locate(copy, ())
        yield Finding.on(
            key,
            "duplicate",
            WARNING,
            f"the {key[0]} is defined twice, in {first} and {second}, so only one is created",
            summary=f"{key[0]} {qualified_name(key)} is defined twice",
            problem=f"the {key[0]} is defined twice",
            explanation=f"{second} is an exact copy of {first}, so only one {key[0]} is created.",
            fix=f"Give the copy of {qualified_name(key)} its own name and selector, or delete it",
            location=second,
        )


def _is_beside(sides: ChangeInputs, first: Document, second: Document) -> bool:
    """Return True if two manifests are applied together. Other releases and folders may go to other clusters."""
    unit = sides.find_deploy_unit(first)
    if unit != sides.find_deploy_unit(second):
        return False
    if unit is not None or first.file == second.file:
        return True
    # A file that the user names overrides earlier inputs on purpose.
    return not (first.named or second.named) and Path(first.file).parent == Path(second.file).parent


def _overridden_findings(sides: ChangeInputs) -> Iterator[Finding]:
    """Warn of each new or edited definition that a later, different definition of the same object overrides."""
    subjects = {note.subject for note in sides.new.notes if note.code is NoteCode.DUPLICATE}
    if not subjects:
        return
    old, new = (_definitions(case) for case in (sides.old, sides.new))
    for key, (*overridden, last) in new.items():
        known = [last.value, *(definition.value for definition in old.get(key, ()))]
        for document in overridden:
            if document.value in known or describe_document(document) not in subjects:
                continue
            location = sides.locate(document, differing_path(last.value, document.value))
            other = sides.locate(last, ())
            yield Finding.on(
                key,
                "duplicate",
                WARNING,
                f"the {key[0]} is defined twice, and {other} overrides this edit",
                after=f"overridden by {other}",
                summary=f"{key[0]} {qualified_name(key)} is defined twice, in {location.file} and {other}",
                location=location,
            )


def demote_hook_notes(change: ReviewedChange, notes: Iterable[Note]) -> tuple[Note, ...]:
    """Return *notes* so that only the edited hooks that no rule judges, such as tests, are shown as skipped."""
    hooks = {
        describe_document(document)
        for document in change.sides.new.objects
        if document.kind in ("Job", "Pod")
        and not document.is_live
        and any(value_at(document.value, ("metadata", "annotations", name)) for name in HOOKS)
        and document.identity
        and (is_deploy_hook(document) or document.identity[1:] not in change.edits)
    }

    def rank(note: Note) -> Note:
        if note.code is not NoteCode.HOOK:
            return note
        return replace(note, category=ASSUMED) if note.subject in hooks else replace(note, first=True)

    return tuple(map(rank, notes))


def _definitions(case: Case) -> dict[Key, list[Document]]:
    manifests = defaultdict[Key, list[Document]](list)
    for document in case.objects:
        if not document.is_live and (identity := document.identity):
            manifests[identity[1:]].append(document)
    return manifests
