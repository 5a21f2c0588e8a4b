"""Judge objects by the version of their cluster, where validation follows the newest one that gxsim knows.

An older API server rejects values that it lacks. A newer one may accept fields and values that gxsim lacks, so those
are gaps. The version is that of the Nodes, because the Model is read later.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any

from gxsim.kube.apiserver.admission_context import Object
from gxsim.kube.apiserver.decoding import drop_unknown_fields
from gxsim.kube.apiserver.field_errors import FieldError, invalid
from gxsim.loader.apply.admission import find_new_violations, find_violations
from gxsim.loader.apply.object_index import Applied, is_modelled
from gxsim.loader.control_plane.flags import read_flags, select_control_plane_objects
from gxsim.loader.control_plane.versions import RECREATE_RULE
from gxsim.loader.files.documents import Document, describe_document, split_path
from gxsim.loader.files.problems import SPARED_BY_KIND, ProblemCollector
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.model.base.notes import UNKNOWN, Action, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import RUNNING_KINDS
from gxsim.model.k8s.release import NEWEST_KNOWN_MINOR, Release
from gxsim.util.nested_fields import field_at

CREATED_KINDS = ("Pod", "ReplicaSet")  # live ones repeat the template of their owner


class ServerVersion:
    """What the API server of the cluster in *documents* accepts. Without a version, it is the newest known."""

    def __init__(self, documents: Sequence[Document]):
        self._documents = documents

    @cached_property
    def _release(self) -> Release | None:
        """The newest release of a kubelet, since none is newer than its API server."""
        releases = []
        for obj in (document.value for document in self._documents if document.kind == "Node"):
            with suppress(*READ_ERRORS):  # absent, or a simulated kubelet
                releases.append(Release.parse(obj["status"]["nodeInfo"]["kubeletVersion"]))
        return max(releases, key=lambda release: release.minor, default=None)

    @property
    def is_newer(self) -> bool:
        """True if the cluster may have fields and values that gxsim does not know."""
        return self._release is not None and self._release.minor > NEWEST_KNOWN_MINOR

    def find_gated_values(self, obj: Object) -> list[FieldError]:
        """Return the errors for the values in *obj* whose feature gate is off."""
        if not _recreates(obj) or self._allows_recreate:
            return []
        # ValidateStatefulSetSpec in kubernetes pkg/apis/apps/validation/validation.go
        return [invalid("spec.updateStrategy", obj["spec"]["updateStrategy"], "must be 'RollingUpdate' or 'OnDelete'")]

    @cached_property
    def _allows_recreate(self) -> bool:
        """True if the gate is on by default or by a flag, or a live StatefulSet shows that it is."""
        live = (document.value for document in self._documents if document.kind == "StatefulSet" and document.is_live)
        if self._release is None or any(map(_recreates, live)):
            return True
        servers = select_control_plane_objects((document, document.value) for document in self._documents)
        return RECREATE_RULE.is_enabled(self._release, read_flags(servers))


def apply_server_version(applied: Applied, replaced: Applied, flaws: ProblemCollector) -> None:
    """Reject the manifests in *applied* that the cluster is too old for, and note what gxsim is too old for.

    *replaced* has the live objects that manifests supersede. Both are changed in place.
    """
    server = ServerVersion([document for document, _ in (*applied.values(), *replaced.values())])
    for key in list(applied) if server.is_newer else [key for key in applied if key[1] == "StatefulSet"]:
        document, obj = applied[key]
        is_manifest = not document.is_live
        simulated: Object | None = obj
        if is_manifest and (problems := server.find_gated_values(obj)):
            flaws.reject(document, problems, is_update=key in replaced)
            simulated = None
        elif server.is_newer and (is_manifest or key[1] not in CREATED_KINDS) and is_modelled(obj):
            simulated = _read_newer_object(document, obj, flaws, is_manifest=is_manifest)
        if simulated is not None:
            applied[key] = applied[key] if simulated is obj else (document, simulated)
        elif key in replaced:
            applied[key] = replaced.pop(key)
        else:
            del applied[key]


def _recreates(obj: Object) -> bool:
    return obj.get("kind") == "StatefulSet" and field_at(obj, "spec", "updateStrategy", "type") == "Recreate"


def _read_newer_object(document: Document, obj: Object, flaws: ProblemCollector, *, is_manifest: bool) -> Object | None:
    """Note the unknown parts of *obj*. Return a manifest without them, or None if it is invalid without them."""
    known, fields = drop_unknown_fields(obj)
    values = [violation for violation in find_violations(known) if violation.is_unknown_value]
    if not is_manifest:  # A newer server adds fields by default, which say nothing about this object.
        flaws.notes += _note_unknown(document, values)
        return obj
    flaws.notes += _note_unknown(document, [*fields, *values])
    if not values:
        return known if fields else obj
    reduced = known
    for value in values:
        reduced = _without_field(reduced, split_path(value.path))
    paths = {value.path for value in values}
    is_needed = any(violation.path in paths for violation in find_violations(reduced))
    return None if is_needed or find_new_violations(known, reduced) else reduced


def _note_unknown(document: Document, errors: Sequence[FieldError]) -> Iterator[Note]:
    assert document.identity is not None
    subject = describe_document(document)
    # An answer touches workloads. A setting of another object may concern any of them.
    objects = (ObjectRef(*document.identity[1:]),) if document.kind in RUNNING_KINDS else ()
    for error in errors:
        yield Note(
            category=UNKNOWN,
            subject=subject,
            reason=f"{error.path} is not as in Kubernetes 1.{NEWEST_KNOWN_MINOR}: {error.message}",
            source=document.at(split_path(error.path)),
            gap=Gap(objects, GapReason.NEWER_VALUE, f"{error.path} of {subject}"),
            spares=SPARED_BY_KIND.get(document.kind, Action.NONE),
        )


def _without_field(value: Any, path: Sequence[str | int]) -> Any:
    """Return *value* without the field or list item at *path*. It shares the unchanged parts."""
    step, *rest = path
    if isinstance(value, dict) and step in value:
        others = {name: inner for name, inner in value.items() if name != step}
        return {**value, step: _without_field(value[step], rest)} if rest else others
    if isinstance(value, list) and isinstance(step, int) and step < len(value):
        inner = [_without_field(value[step], rest)] if rest else []
        return [*value[:step], *inner, *value[step + 1 :]]
    return value
