"""Reconcile manifests with a snapshot that both sides share: report drift, and prune what the change removes."""

import json
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.analysis.fixes.overlay.rebuild import build_edited_cluster
from gxsim.commands.changes.review.findings import Key, parse_key, qualified_name
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.merge import LAST_APPLIED, last_applied, three_way_merge
from gxsim.kube.apiserver.redaction import has_digests, has_redactions, keep_redactions
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.case import Case
from gxsim.loader.custom_resources.generated import is_stand_in
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import READ_ERRORS, WORKLOADS
from gxsim.loader.objects.precedence import snapshot_files
from gxsim.loader.scenario_apply import is_no_op
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note, NoteCode
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS

# Kinds that count as drift if only the snapshot has them. The cluster creates most other kinds by itself.
USER_MANAGED_KINDS = (*POD_REPLACING_KINDS, "CronJob", "PodDisruptionBudget", "HorizontalPodAutoscaler")
SECRET_KINDS = ("Secret", "ConfigMap")  # a snapshot may omit their contents, and a repository may encrypt them


class SnapshotDrift(NamedTuple):
    """The objects, such as ``Deployment shop/web``, in which the snapshot and the old manifests differ."""

    different: tuple[str, ...] = ()
    only_in_manifests: tuple[str, ...] = ()
    only_in_snapshot: tuple[str, ...] = ()

    def differs(self, key: Key) -> bool:
        """Return True if the snapshot has another version of the object *key* than the old manifests."""
        return _subject(key) in self.different


def reconcile_with_snapshot(old: Case, new: Case) -> tuple[Case, Case, SnapshotDrift]:
    """Return both sides and the drift between their shared snapshot and the old manifests.

    Objects and fields that the change removes from the manifests are pruned from the new side's snapshot, and notes
    that repeat the drift are dropped. Sides that share no snapshot are returned unchanged.
    """
    snapshots = [{document.file for document in side.objects if document.is_live} for side in (old, new)]
    if not snapshots[0] or snapshots[0] != snapshots[1]:
        return old, new, SnapshotDrift()
    files = snapshot_files(old.objects)  # all their objects are live, even if a tool stripped the metadata
    before, after = (
        index_by_key(document for document in side.objects if not (document.is_live or document.file in files))
        for side in (old, new)
    )
    if not before:
        return old, new, SnapshotDrift()
    live = index_by_key(document for document in new.objects if document.is_live or document.file in files)
    drift = _find_drift(old, before, live)
    drifted = {*drift.different, *drift.only_in_manifests}
    old, new = (
        replace(
            side, notes=tuple(note for note in side.notes if not (note.subject in drifted and _is_manifest_note(note)))
        )
        for side in (old, new)
    )
    return old, _prune(new, before, after, live), drift


def align_redactions(case: Case, other: Case) -> Case:
    """Return *case* with the same values redacted as in a different snapshot in *other*, so they compare equal."""
    files = {document.file for document in case.objects}
    snapshot = index_by_key(document for document in other.objects if document.is_live and document.file not in files)
    aligned = {}
    for document in case.objects if snapshot else ():
        counterpart = snapshot.get(document.identity[1:]) if document.identity else None
        if counterpart and counterpart.value != document.value:
            value = keep_redactions(counterpart.value, document.value)
            if value != document.value and _is_adjusted(document, counterpart):
                aligned[document] = document.with_value(value)
    if not aligned:
        return case
    documents = tuple(aligned.get(document, document) for document in case.objects)
    cluster = build_edited_cluster(case.cluster, case.objects, documents, model=case.model)
    return replace(case, objects=documents, cluster=cluster)


def _is_adjusted(document: Document, other: Document) -> bool:
    """Return True if *document* is the one to adjust. The caller asks for both sides, and only one may move."""
    if has_digests(document.value):  # The same value may keep other words, since these depend on the cluster's names.
        return has_digests(other.value) and document.file < other.file
    return has_digests(other.value) or not has_redactions(document.value)


def drop_duplicate_notes(notes: Sequence[Note], case: Case) -> tuple[Note, ...]:
    """Drop the notes that a manifest duplicates an object of the snapshot, which is expected."""
    repeated = [note for note in notes if note.code is NoteCode.DUPLICATE]
    files = snapshot_files(case.objects) if repeated else set()
    expected = [note for note in repeated if note.source.rpartition(":")[0] in files and files.isdisjoint(note.files)]
    return tuple(note for note in notes if note not in expected)


def index_by_key(documents: Iterable[Document]) -> dict[Key, Document]:
    """Index *documents* by kind, namespace and name, leaving out those without an identity."""
    return {identity[1:]: document for document in documents if (identity := document.identity)}


def _subject(key: Key) -> str:
    return f"{key[0]} {qualified_name(key)}"


def _is_manifest_note(note: Note) -> bool:
    return note.code in (NoteCode.MANIFEST_ADDS, NoteCode.MANIFEST_CHANGES)


def _find_drift(case: Case, manifests: dict[Key, Document], live: dict[Key, Document]) -> SnapshotDrift:
    """Compare *manifests* with the *live* objects.

    For kinds and namespaces that the snapshot lacks, only workloads are compared, through their pods.
    """
    cluster, left_out = case.cluster, {note.source for note in case.notes if note.category == LEFT_OUT}
    rolled_out = {parse_key(note.subject): note.code for note in case.notes if _is_manifest_note(note)}
    different, missing = list[Key](), list[Key]()
    kinds = {key[0] for key in live} - {"Job"}  # finished Jobs are deleted
    for key, document in sorted(manifests.items()):
        kind, namespace, _ = key
        if lookup_kind(convert_to_current_version(document.value)) is None:
            continue
        if key in live:
            if kind not in SECRET_KINDS and not is_no_op(document.value, live[key].value):
                different.append(key)
        elif key in rolled_out:
            (missing if rolled_out[key] is NoteCode.MANIFEST_ADDS else different).append(key)
        elif kind in kinds and not cluster.lacks(kind, namespace) and document.source not in left_out:
            is_covered = not cluster.exported_namespaces or namespace in ("", *cluster.exported_namespaces)
            if is_covered and not is_stand_in(document):
                missing.append(key)
    namespaces = {namespace for kind, namespace, _ in manifests if kind in WORKLOADS}
    running = (key for key in live if key[0] in USER_MANAGED_KINDS and key[1] in namespaces and key not in manifests)
    unowned = sorted(key for key in running if not _owners(live[key]))
    return SnapshotDrift(*(tuple(map(_subject, keys)) for keys in (different, missing, unowned)))


def _owners(document: Document) -> set[Key]:
    metadata = document.value["metadata"]
    owners = metadata.get("ownerReferences") or ()
    return {(owner.get("kind"), metadata.get("namespace") or "", owner.get("name")) for owner in owners}


def _prune(case: Case, before: dict[Key, Document], after: dict[Key, Document], live: dict[Key, Document]) -> Case:
    """Prune from the snapshot of *case* the objects and fields that the manifests had *before* but not *after*."""
    gone = (before.keys() - after.keys()) & live.keys()
    replaced: dict[Document, Document | None] = {
        document: None
        for key, document in (live.items() if gone else ())
        if key in gone or (key[0] != "Pod" and _owners(document) & gone)  # pods are deleted during the simulation
    }
    for key in before.keys() & after.keys() & live.keys():
        if before[key].value != after[key].value and lookup_kind(live[key].value):
            with suppress(*READ_ERRORS):  # the loader reports malformed objects
                # Only the old manifest can show that a redacted credential changes.
                is_redacted = has_redactions(live[key].value)
                if is_redacted or _loses_fields(live[key].value, before[key].value, after[key].value):
                    replaced[live[key]] = live[key].with_value(_with_last_applied(live[key].value, before[key].value))
    if not replaced:
        return case
    documents = tuple(filter(None, (replaced.get(document, document) for document in case.objects)))
    edited = {_subject(key) for key, document in live.items() if document in replaced}
    notes = (*(note for note in case.notes if note.subject not in edited or note.first), *_notes_on_deleted(gone))
    cluster = build_edited_cluster(case.cluster, case.objects, documents, model=case.model)
    return replace(case, objects=documents, cluster=cluster, notes=notes)


def _loses_fields(live: dict[str, Any], old: dict[str, Any], new: dict[str, Any]) -> bool:
    """Return True if applying *new* to *live* gives a different result once *old* is recorded as last applied."""
    results = (three_way_merge(base, convert_to_current_version(new)) for base in (live, _with_last_applied(live, old)))
    first, second = ({**result, "metadata": result["metadata"].get("labels")} for result in results)
    return first != second


def _with_last_applied(live: dict[str, Any], manifest: dict[str, Any]) -> dict[str, Any]:
    """Return *live* with *manifest* merged into its last-applied-configuration annotation."""
    last = three_way_merge({"metadata": {}} | (last_applied(live) or {}), convert_to_current_version(manifest))
    annotations = {**(live["metadata"].get("annotations") or {}), LAST_APPLIED: json.dumps(last, default=str)}
    return {**live, "metadata": {**live["metadata"], "annotations": annotations}}


def _notes_on_deleted(keys: Iterable[Key]) -> Iterator[Note]:
    reason = "deleted with its manifest, as Helm or pruning would do"
    return (Note(category=ASSUMED, subject=_subject(key), reason=reason) for key in sorted(keys))
