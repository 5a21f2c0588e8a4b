"""Find updates that an API server rejects, such as a new volume size in a StatefulSet."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import reduce
from typing import Any, NamedTuple

from gxsim.kube.apiserver import limit_range
from gxsim.kube.apiserver.admission_context import build_admission_context
from gxsim.kube.apiserver.apply import apply_manifest, validate_update
from gxsim.kube.apiserver.decoding import drop_unknown_fields
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.kinds import Identity, identity, lookup_kind
from gxsim.kube.apiserver.quota import (
    UsageByQuota,
    add_usage,
    check_exceeded,
    object_usage,
    parse_quota,
    usage_by_quota,
    usage_increase,
)
from gxsim.kube.apiserver.validation.updates import resize_violations
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import Document, describe_document, split_path, value_at
from gxsim.loader.files.monitoring_files import is_generated
from gxsim.loader.objects.hooks import recreating_tool
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.loader.objects.precedence import is_live
from gxsim.model.base.notes import LEFT_OUT, Note
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, STAND_IN

Object = dict[str, Any]
Key = tuple[str, str, str]  # kind, namespace, name
PVC_KIND = "PersistentVolumeClaim"
QUOTA_CHARGED_KINDS = (PVC_KIND, "Service")  # an update of these can use more quota
POLICY_KINDS = ("ResourceQuota", "LimitRange", "StorageClass")  # these decide whether such an update is admitted


class RejectedUpdate(NamedTuple):
    """A manifest that the API server rejects.

    ``subject`` names the object and ``why`` is the server's message. ``exists`` is True for an update, which leaves the
    object unchanged, and False for a creation.

    With ``is_forbidden_edit``, the existing object may not change in this way.
    """

    document: Document
    subject: str
    why: str
    exists: bool = True
    field_path: tuple[str | int, ...] = ()
    is_forbidden_edit: bool = False


def find_rejected_updates(before: Sequence[Document], after: Sequence[Document]) -> dict[Key, RejectedUpdate]:
    """Return the updates from *before* to *after* that the API server would reject, by object key.

    Objects that a deployment tool deletes and recreates are left out, and so are stand-ins for custom resources.
    """
    return {
        key: update
        for key, update in _iter_rejected_updates(before, after)
        if not recreating_tool(update.document) and not _is_stand_in(update)
    }


def _is_stand_in(update: RejectedUpdate) -> bool:
    annotation = value_at(update.document.value, ("metadata", "annotations", STAND_IN))
    return bool(annotation) or is_generated(update.document)  # The Prometheus Operator recreates its StatefulSets.


def find_recreated_objects(before: Sequence[Document], after: Sequence[Document]) -> Iterator[tuple[Key, str]]:
    """Yield the key and tool of each workload or PVC that is recreated because its update would be rejected."""
    kinds = (*POD_REPLACING_KINDS, PVC_KIND)
    if not any(document.kind in kinds and not document.is_live and recreating_tool(document) for document in after):
        return
    for key, update in _iter_rejected_updates(before, after):
        if key[0] in kinds and not _is_stand_in(update) and (tool := recreating_tool(update.document)):
            yield key, tool


def find_left_out_objects(
    before: Sequence[Document], after: Sequence[Document], notes: Iterable[Note]
) -> dict[Key, RejectedUpdate]:
    """Return the new or changed objects of *after* that the loader's *notes* list as rejected."""
    left_out = {note.subject: note for note in notes if note.category == LEFT_OUT and note.first}
    if not left_out:
        return {}
    old = {subject: document.value for document in before if (subject := describe_document(document)) in left_out}
    new = {subject: document for document in after if (subject := describe_document(document)) in left_out}
    known = {_api_identity(document) for document in before} if new else set()
    return {
        key[1:]: RejectedUpdate(
            document,
            _subject(key),
            left_out[subject].rejection or left_out[subject].reason,
            key in known,
            left_out[subject].field_path,
        )
        for subject, document in new.items()
        if (key := _api_identity(document)) and old.get(subject) != document.value
    }


def demote_rejection_notes(notes: Iterable[Note], rejected: Mapping[Key, RejectedUpdate]) -> Iterator[Note]:
    """Yield *notes*, with those about *rejected* objects no longer shown first. The verdict already reports them."""
    subjects = {describe_document(update.document) for update in rejected.values()}
    return (replace(note, first=False) if note.subject in subjects else note for note in notes)


def _subject(key: Identity) -> str:
    return f"{key[1]} {'/'.join(filter(None, key[2:]))}"


def _has_new_uid(old: Object, new: Object) -> bool:
    """Return True if both objects have a uid and the uids differ, so *new* is a replacement and not an update."""
    uids = [value_at(obj, ("metadata", "uid")) for obj in (old, new)]
    return all(uids) and uids[0] != uids[1]


def _iter_rejected_updates(
    before: Sequence[Document], after: Sequence[Document]
) -> Iterator[tuple[Key, RejectedUpdate]]:
    """Yield each update from *before* to *after* that validation, a quota or a LimitRange rejects, with its key."""
    unchanged_ids = {id(document) for document in before}
    changed = {
        key: document for document in after if id(document) not in unchanged_ids and (key := _api_identity(document))
    }
    kinds = {key[1] for key in changed}
    old = {key: d.value for d in before if d.kind in kinds and (key := _api_identity(d)) in changed}
    is_charged = any(key[1] in QUOTA_CHARGED_KINDS and old[key] != changed[key].value for key in old)
    stored = {
        key: d.value for d in before if is_charged and d.kind in QUOTA_CHARGED_KINDS and (key := _api_identity(d))
    }
    policies = [
        *{key: d.value for d in after if is_charged and d.kind in POLICY_KINDS and (key := _api_identity(d))}.values()
    ]
    for key, document in changed.items():
        if key in old and old[key] != document.value and not _has_new_uid(old[key], document.value):
            with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
                live = _as_stored(old[key])
                manifest = drop_unknown_fields(convert_to_current_version(document.value))[0]
                result = apply_manifest(live, manifest) if is_live(live) and not is_live(manifest) else manifest
                if problems := validate_update(live, result) or _pvc_resize_violations(live, result, after):
                    hint = f" ({problems[0].hint})" if problems[0].hint else ""
                    why = f"{problems[0].path}: {problems[0].message}{hint}"
                    path = tuple(split_path(problems[0].path))
                    yield key[1:], RejectedUpdate(document, _subject(key), why, field_path=path, is_forbidden_edit=True)
                elif key[1] in QUOTA_CHARGED_KINDS:
                    if why := _admission_problem(key, result, stored, policies):
                        yield key[1:], RejectedUpdate(document, _subject(key), why)
                    else:
                        stored[key] = result
        elif is_charged and key[1] in QUOTA_CHARGED_KINDS and key not in old:
            with suppress(*READ_ERRORS):  # a rejected new object is left out when it is parsed
                if not _admission_problem(key, document.value, stored, policies):
                    stored[key] = document.value


def _admission_problem(
    key: Identity, result: Object, stored: Mapping[Identity, Object], policies: Sequence[Object]
) -> str:
    """Return why *policies* reject storing *result* under *key* next to the *stored* objects, or "" if they admit it.

    A quota is charged only for what an update adds. LimitRanges are checked only if the object is new or resized.
    """
    namespace_policies = [obj for obj in policies if identity(obj)[2] == key[2]]
    if not namespace_policies:
        return ""
    context = build_admission_context([obj for obj in policies if obj["kind"] == "StorageClass"])
    objects = {other: default_and_mutate(obj, context) for other, obj in stored.items() if other[1:3] == key[1:3]}
    result = default_and_mutate(result, context)
    quotas = [parse_quota(obj) for obj in namespace_policies if obj["kind"] == "ResourceQuota"]
    usage_by_object = {other: usage_by_quota(quotas, obj) for other, obj in objects.items()}
    used: UsageByQuota = reduce(add_usage, usage_by_object.values(), {})
    sizes = [object_usage(obj).get("requests.storage") for obj in (objects.get(key), result) if obj]
    is_resized = len({size.value for size in sizes if size}) > 1 or key not in objects
    limit_ranges = [obj for obj in namespace_policies if obj["kind"] == "LimitRange"]
    denial = limit_range.check_limit_ranges(result, limit_ranges) if is_resized else None
    denial = denial or check_exceeded(
        quotas, used, usage_increase(usage_by_object.get(key, {}), usage_by_quota(quotas, result))
    )
    return denial.problem if denial else ""


def _pvc_resize_violations(live: Object, result: Object, documents: Sequence[Document]) -> list[FieldError]:
    """Return the violations of resizing a PVC. The list is empty if its StorageClass is not in *documents*."""
    if live["kind"] != PVC_KIND:
        return []
    classes = {key[3]: d.value for d in documents if (key := _api_identity(d)) and key[1] == "StorageClass"}
    name = default_and_mutate(live, build_admission_context(classes.values()))["spec"].get("storageClassName")
    return list(resize_violations(live, result, classes.get(name, {}))) if name == "" or name in classes else []


def _api_identity(document: Document) -> Identity | None:
    """Return the identity of a built-in API object, or None for any other document."""
    value = document.value
    with suppress(*READ_ERRORS):
        return identity(value) if lookup_kind(value) is not None else None
    return None


def _as_stored(obj: Object) -> Object:
    """Return *obj* as a server holds it. A PVC without a status is assumed bound at its requested size."""
    obj = drop_unknown_fields(convert_to_current_version(obj))[0]
    if obj["kind"] != PVC_KIND or obj.get("status"):
        return obj
    return {**obj, "status": {"phase": "Bound", "capacity": (obj["spec"].get("resources") or {}).get("requests") or {}}}
