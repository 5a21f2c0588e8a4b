"""Find updates that an API server rejects, such as a new volume size in a StatefulSet."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import reduce
from typing import Any, NamedTuple

from gxsim.kube.apiserver import limit_range
from gxsim.kube.apiserver.admission_context import context_of
from gxsim.kube.apiserver.apply import applied, refused_changes
from gxsim.kube.apiserver.decoding import readable
from gxsim.kube.apiserver.defaulting import default
from gxsim.kube.apiserver.field_errors import Violation
from gxsim.kube.apiserver.kinds import Identity, identity, kind_of
from gxsim.kube.apiserver.quota import Used, add_usage, charged, demands, exceeded, growth, quota_of
from gxsim.kube.apiserver.validation.updates import resize_violations
from gxsim.kube.apiserver.versions import in_current_version
from gxsim.loader.apply.hooks import remaking_tool
from gxsim.loader.files.documents import Document, steps, subject_of, value_at
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.loader.objects.precedence import is_live
from gxsim.model.base.notes import LEFT_OUT, Note
from gxsim.model.k8s.cluster import REPLACING_PODS

Object = dict[str, Any]
Key = tuple[str, str, str]  # kind, namespace, name
CLAIM = "PersistentVolumeClaim"
CHARGED = (CLAIM, "Service")  # an update of these can use more quota
POLICIES = ("ResourceQuota", "LimitRange", "StorageClass")  # these decide whether such an update is admitted


class RefusedUpdate(NamedTuple):
    """A manifest that the API server rejects.

    ``subject`` names the object and ``why`` is the server's message. ``exists`` is True for an update, which leaves the
    object unchanged, and False for a creation.
    """

    document: Document
    subject: str
    why: str
    exists: bool = True
    field_path: tuple[str | int, ...] = ()


def refused_updates(before: Sequence[Document], after: Sequence[Document]) -> dict[Key, RefusedUpdate]:
    """Return the rejected updates from *before* to *after*, except for objects that a tool recreates."""
    return {key: update for key, update in _refused(before, after) if not remaking_tool(update.document.value)}


def remade_objects(before: Sequence[Document], after: Sequence[Document]) -> Iterator[tuple[Key, str]]:
    """Yield the key and tool of each workload or PVC that is recreated because its update would be rejected."""
    kinds = (*REPLACING_PODS, CLAIM)
    if not any(document.kind in kinds and not document.is_live and remaking_tool(document.value) for document in after):
        return
    for key, update in _refused(before, after):
        if key[0] in kinds and (tool := remaking_tool(update.document.value)):
            yield key, tool


def left_out_objects(
    before: Sequence[Document], after: Sequence[Document], notes: Iterable[Note]
) -> dict[Key, RefusedUpdate]:
    """Return the new or changed objects of *after* that the loader's *notes* list as rejected."""
    left_out = {note.subject: note for note in notes if note.category == LEFT_OUT and note.first}
    old = {
        subject: document.value
        for document in (before if left_out else ())
        if (subject := subject_of(document)) in left_out
    }
    new = {
        subject: document for document in (after if left_out else ()) if (subject := subject_of(document)) in left_out
    }
    known = {_key(document) for document in before} if new else set()
    return {
        key[1:]: RefusedUpdate(
            document,
            _subject(key),
            left_out[subject].rejection or left_out[subject].reason,
            key in known,
            left_out[subject].field_path,
        )
        for subject, document in new.items()
        if (key := _key(document)) and old.get(subject) != document.value
    }


def said_once(notes: Iterable[Note], rejected: Mapping[Key, RefusedUpdate]) -> Iterator[Note]:
    """Yield *notes* with ``first`` cleared on those about *rejected* objects, which the verdict already leads with."""
    subjects = {subject_of(update.document) for update in rejected.values()}
    return (replace(note, first=False) if note.subject in subjects else note for note in notes)


def _subject(key: Identity) -> str:
    return f"{key[1]} {'/'.join(filter(None, key[2:]))}"


def _is_made_anew(old: Object, new: Object) -> bool:
    """Return True if both objects have a uid and the uids differ, so *new* is a replacement and not an update."""
    uids = [value_at(obj, ("metadata", "uid")) for obj in (old, new)]
    return all(uids) and uids[0] != uids[1]


def _refused(before: Sequence[Document], after: Sequence[Document]) -> Iterator[tuple[Key, RefusedUpdate]]:
    """Yield each update from *before* to *after* that validation, a quota or a LimitRange rejects, with its key."""
    unchanged_ids = {id(document) for document in before}
    changed = {key: document for document in after if id(document) not in unchanged_ids and (key := _key(document))}
    kinds = {key[1] for key in changed}
    old = {key: d.value for d in before if d.kind in kinds and (key := _key(d)) in changed}
    is_charged = any(key[1] in CHARGED and old[key] != changed[key].value for key in old)
    stored = {key: d.value for d in before if is_charged and d.kind in CHARGED and (key := _key(d))}
    policies = [*{key: d.value for d in after if is_charged and d.kind in POLICIES and (key := _key(d))}.values()]
    for key, document in changed.items():
        if key in old and old[key] != document.value and not _is_made_anew(old[key], document.value):
            with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
                live, manifest = _running(old[key]), readable(in_current_version(document.value))[0]
                result = applied(live, manifest) if is_live(live) and not is_live(manifest) else manifest
                if problems := refused_changes(live, result) or _not_resized(live, result, after):
                    hint = f" ({problems[0].hint})" if problems[0].hint else ""
                    why = f"{problems[0].path}: {problems[0].message}{hint}"
                    yield (
                        key[1:],
                        RefusedUpdate(document, _subject(key), why, field_path=tuple(steps(problems[0].path))),
                    )
                elif key[1] in CHARGED:
                    if why := _not_admitted(key, result, stored, policies):
                        yield key[1:], RefusedUpdate(document, _subject(key), why)
                    else:
                        stored[key] = result
        elif is_charged and key[1] in CHARGED and key not in old:
            with suppress(*READ_ERRORS):  # a rejected new object is left out when it is parsed
                if not _not_admitted(key, document.value, stored, policies):
                    stored[key] = document.value


def _not_admitted(key: Identity, result: Object, stored: Mapping[Identity, Object], policies: Sequence[Object]) -> str:
    """Return why *policies* reject storing *result* under *key* next to the *stored* objects, or "" if they admit it.

    A quota is charged only for what an update adds. LimitRanges are checked only if the object is new or resized.
    """
    namespace_policies = [obj for obj in policies if identity(obj)[2] == key[2]]
    if not namespace_policies:
        return ""
    context = context_of([obj for obj in policies if obj["kind"] == "StorageClass"])
    objects = {other: default(obj, context) for other, obj in stored.items() if other[1:3] == key[1:3]}
    result, quotas = (
        default(result, context),
        [quota_of(obj) for obj in namespace_policies if obj["kind"] == "ResourceQuota"],
    )
    usage_by_object = {other: demands(quotas, obj) for other, obj in objects.items()}
    used: Used = reduce(add_usage, usage_by_object.values(), {})
    sizes = [charged(obj).get("requests.storage") for obj in (objects.get(key), result) if obj]
    is_resized = len({size.value for size in sizes if size}) > 1 or key not in objects
    denial = (
        limit_range.refusal(result, [obj for obj in namespace_policies if obj["kind"] == "LimitRange"])
        if is_resized
        else None
    )
    denial = denial or exceeded(quotas, used, growth(usage_by_object.get(key, {}), demands(quotas, result)))
    return denial.problem if denial else ""


def _not_resized(live: Object, result: Object, documents: Sequence[Document]) -> list[Violation]:
    """Return the violations of resizing a PVC. The list is empty if its StorageClass is not in *documents*."""
    if live["kind"] != CLAIM:
        return []
    classes = {key[3]: d.value for d in documents if (key := _key(d)) and key[1] == "StorageClass"}
    name = default(live, context_of(classes.values()))["spec"].get("storageClassName")
    return list(resize_violations(live, result, classes.get(name, {}))) if name == "" or name in classes else []


def _key(document: Document) -> Identity | None:
    """Return the identity of a built-in API object, or None for any other document."""
    value = document.value
    with suppress(*READ_ERRORS):
        return identity(value) if kind_of(value) is not None else None
    return None


def _running(obj: Object) -> Object:
    """Return *obj* as a server holds it. A PVC without a status is assumed bound at its requested size."""
    obj = readable(in_current_version(obj))[0]
    if obj["kind"] != CLAIM or obj.get("status"):
        return obj
    return {**obj, "status": {"phase": "Bound", "capacity": (obj["spec"].get("resources") or {}).get("requests") or {}}}
