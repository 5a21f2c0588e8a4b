"""Decide whether each of the user's changes had an effect, and record it for the answer."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import fields, is_dataclass
from typing import Any

from gxsim.analysis.base.change import Change
from gxsim.analysis.fixes.edits.load import parse_load
from gxsim.analysis.fixes.overlay.rebuild import build_edited_cluster
from gxsim.analysis.inputs.edit import Documents, Edit
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.monitoring_files import OPERATOR_GROUP
from gxsim.model.base.applied_change import AppliedChange, ChangeOutcome
from gxsim.model.catalogue.custom_resources import runs_no_pods
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS

# All that gxsim reads of these kinds is in the Cluster, except its own annotations.
DECODED_KINDS = (*POD_REPLACING_KINDS, "Job", "CronJob", "Node", "PodDisruptionBudget")
OWN_ANNOTATIONS = "gxsim/"
# These fields say where and how an object is written, and what is left out of the simulation.
DESCRIPTIVE_FIELDS = ("source", "notes", "unmodelled", "stored_manifests")
STRONGEST_FIRST = (ChangeOutcome.APPLIED, ChangeOutcome.NOT_SIMULATED, ChangeOutcome.UNCHANGED)


def judge_edit(edit: Edit, case: Case, before: Documents, after: Documents) -> ChangeOutcome:
    """Return what became of *edit*, which turns the documents *before* into *after*. *case* is the input.

    In doubt, the edit counts as applied: an answer must never call a change ineffective that it rests on.
    """
    if edit.load:
        return ChangeOutcome.UNCHANGED if parse_load(edit.load)[1] == 1 else ChangeOutcome.APPLIED
    retires_pool = edit.option == "remove_node" and bool(edit.node_set and edit.node_set.groups)
    edits_model = edit.edit_model is not None and edit.edit_model(case.model) != case.model
    if edit.amend or edits_model or retires_pool or len(after) < len(before):
        return ChangeOutcome.APPLIED
    previous = {document.identity: document for document in before}
    known = set(before)
    edited = [(previous.get(new.identity), new) for new in after if new not in known]
    edited = [(old, new) for old, new in edited if old is None or old.value != new.value]
    if not edited:
        return ChangeOutcome.UNCHANGED
    may_be_unread = all(change.option in ("apply", "set") for change in edit.changes)
    if not (may_be_unread and all(_is_decoded(old, new) for old, new in edited)):
        return ChangeOutcome.APPLIED
    clusters = [build_edited_cluster(case.cluster, before, side, model=case.model) for side in (before, after)]
    return ChangeOutcome.NOT_SIMULATED if _is_same(*clusters) else ChangeOutcome.APPLIED


def record_change(change: Change, outcomes: Iterable[ChangeOutcome]) -> AppliedChange:
    """Return the record of *change*, given the *outcomes* of the edits that it stands for."""
    outcome = min(outcomes, key=STRONGEST_FIRST.index, default=ChangeOutcome.UNCHANGED)
    return AppliedChange(change.flag, change.masked_value, outcome)


def _is_decoded(old: Document | None, new: Document) -> bool:
    """Return True if the Cluster shows every effect of the edit from *old* to *new*."""
    if _own_annotations(old) != _own_annotations(new):
        return False
    group = value_at(new.value, ("apiVersion",)).partition("/")[0]
    return new.kind in DECODED_KINDS or (runs_no_pods(group, new.kind) and group != OPERATOR_GROUP)


def _own_annotations(document: Document | None) -> dict[str, Any]:
    annotations = (document.value["metadata"].get("annotations") or {}) if document else {}
    return {key: value for key, value in annotations.items() if key.startswith(OWN_ANNOTATIONS)}


def _is_same(old: Any, new: Any) -> bool:
    """Compare by content. Pod templates compare by identity, and some fields of a Cluster are left out of ``==``."""
    if old is new:
        return True
    if type(old) is not type(new):
        return False
    if is_dataclass(old):
        names = (field.name for field in fields(old) if field.init and field.name not in DESCRIPTIVE_FIELDS)
        return all(_is_same(getattr(old, name), getattr(new, name)) for name in names)
    if isinstance(old, Mapping):
        return old.keys() == new.keys() and all(_is_same(old[key], new[key]) for key in old)
    if isinstance(old, Sequence) and not isinstance(old, str | bytes):
        return len(old) == len(new) and all(map(_is_same, old, new, strict=True))
    return bool(old == new)
