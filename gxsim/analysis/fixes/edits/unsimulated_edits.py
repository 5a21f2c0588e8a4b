"""Find the edits whose effect gxsim does not simulate, and tell them from those that cannot affect any pod.

``whatif`` and ``diff`` ask about the change itself, so such an edit makes them UNKNOWN. Other commands ask about the
cluster afterwards, and name it beside their answer.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from gxsim.analysis.fixes.edits.unread_fields import edited_unread_fields, is_ordinary_field
from gxsim.analysis.inputs.gaps.vpa_gaps import VPA, find_vpa_target, is_idle_vpa
from gxsim.loader.apply.injection_notes import find_pending_injections
from gxsim.loader.case import Case
from gxsim.loader.custom_resources.generated import find_unread_template_edits
from gxsim.loader.custom_resources.operator_workloads import list_template_inputs
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.objects.ingresses import ROUTE_KINDS
from gxsim.loader.objects.not_modelled import NO_SOURCE
from gxsim.loader.objects.objects import PARTLY_MODELLED
from gxsim.model.base.notes import ABOUT_SERVICES, NOT_MODELLED, NoGap, Note, NoteCode
from gxsim.model.catalogue.custom_resources import runs_no_pods
from gxsim.model.k8s.cluster import KIND_NOT_MODELLED, Cluster, Unmodelled
from gxsim.util.nested_fields import mapping_at, text_at

Key = tuple[str, str, str]  # kind, namespace, name
SCALED_KINDS = ("Deployment", "StatefulSet", "ReplicaSet")
# Unsimulated pod fields that only shift the timing of a rollout, or whose fault the rollout itself shows.
ORDINARY_FIELDS = ("preStop", "postStart", "sizeLimit", "limits", "containers")
# Operators take commands through annotations, such as cnpg.io/hibernation and autoscaling.keda.sh/paused-replicas.
COMMAND_WORDS = ("paus", "suspend", "hibernat", "fenc", "replicas", "stop", "restart", "rolling", "delete", "next-node")


class UnsimulatedParts:
    """What gxsim does not simulate on the two sides of a change. A document is None on the side that lacks it."""

    def __init__(self, before: Case, after: Case):
        cases = before, after
        old, new = ({(part.kind, part.name, part.reason): part for part in case.cluster.unmodelled} for case in cases)
        self._unknown_kinds = {(kind, name) for kind, name, reason in old | new if reason == KIND_NOT_MODELLED}
        self._added = [part for identity, part in new.items() if identity not in old]
        self._dropped = [part for identity, part in old.items() if identity not in new]
        self._template_inputs = {document for case in cases for document in list_template_inputs(case.objects)}
        self._without_pods = _find_workloads_without_pods(after.cluster)

    def can_affect_pods(self, key: Key, old: Document | None, new: Document | None) -> bool:
        """Return False for an edit that concerns no pod, such as a VPA for a workload without replicas."""
        documents = list(filter(None, (old, new)))
        if key[0] == VPA:
            return not all(is_idle_vpa(vpa) or find_vpa_target(vpa) in self._without_pods for vpa in documents)
        group = text_at(documents[-1].value, "apiVersion").partition("/")[0]
        return key not in self._without_pods and not runs_no_pods(group, key[0])

    def is_template_input(self, old: Document | None, new: Document | None) -> bool:
        """Return True for an operator's resource from which gxsim generates objects."""
        return self._template_inputs.issuperset(filter(None, (old, new)))

    def has_unknown_kind(self, key: Key) -> bool:
        return any((key[0], name) in self._unknown_kinds for name in _list_names(key))

    def list_added(self, key: Key, *, is_new: bool) -> list[str]:
        """List the unsimulated parts that the object *key* gains."""
        return _list_reasons(self._added, key, is_new=is_new)

    def list_dropped(self, key: Key) -> list[str]:
        """List the unsimulated parts that the object *key* loses."""
        return _list_reasons(self._dropped, key, is_new=False)


def notes_on_unsimulated_edits(before: Case, after: Case) -> Iterator[Note]:
    """Yield a note on each edit from *before* to *after* that may do more than the simulation shows."""
    if before.cluster.nodes:  # Otherwise no pod runs yet, and all get their sidecars.
        yield from (pending.note for pending in find_pending_injections(before.cluster, after.cluster))
    previous = {document.identity: document for document in before.objects}
    known, parts = set(before.objects), UnsimulatedParts(before, after)
    for new in after.objects:
        if new in known or new.identity is None or new.kind in ROUTE_KINDS:
            continue
        key = new.identity[1:]
        old = previous.get(new.identity)
        if parts.can_affect_pods(key, old, new) and (reasons := _describe_edit(parts, key, old, new)):
            yield Note(
                category=NOT_MODELLED,
                subject=describe_document(new),
                reason=", ".join(reasons),
                first=True,
                code=NoteCode.UNSIMULATED_EDIT,
                no_gap=NoGap.NOT_ASKED,
            )


def _describe_edit(parts: UnsimulatedParts, key: Key, old: Document | None, new: Document) -> list[str]:
    if parts.is_template_input(old, new):
        return list_unread_resource_fields(old, new)
    if parts.has_unknown_kind(key):
        return [] if edits_only_metadata(old, new) else ["the change may do more"]
    unread = [name for name in edited_unread_fields(old, new, replaces_pods=True) if not is_ordinary_field(name)]
    return parts.list_added(key, is_new=old is None) or unread


def _find_workloads_without_pods(cluster: Cluster) -> set[Key]:
    """Return the workloads that are scaled to zero, and that no autoscaler may scale up."""
    stopped = (workload for workload in cluster.workloads if workload.kind in SCALED_KINDS and not workload.replicas)
    return {workload.full_key for workload in stopped} - {hpa.target for hpa in cluster.autoscalers}


def list_unread_resource_fields(old: Document | None, new: Document | None) -> list[str]:
    """List the edited fields of an operator's resource that do not show in the objects generated from it."""
    if not (old and new):
        return []
    return [*find_unread_template_edits(old, new), *_list_edited_commands(old.value, new.value)]


def edits_only_metadata(old: Document | None, new: Document | None) -> bool:
    """Return True if only labels and annotations differ, and none of those annotations looks like a command."""
    if not (old and new):
        return False
    is_same = {**old.value, "metadata": None} == {**new.value, "metadata": None}
    return is_same and not _list_edited_commands(old.value, new.value)


def _list_edited_commands(old: Any, new: Any) -> list[str]:
    """List the annotations that differ between two manifests, and look like commands to an operator."""
    before, after = (mapping_at(manifest, "metadata", "annotations") for manifest in (old, new))
    edited = sorted(str(name) for name in {*before, *after} if before.get(name) != after.get(name))
    return [name for name in edited if any(word in name.lower() for word in COMMAND_WORDS)]


def _list_names(key: Key) -> tuple[str, str]:
    """Return the name of the object *key* with and without its namespace."""
    return "/".join(filter(None, key[1:])), key[2]


def _list_reasons(parts: Sequence[Unmodelled], key: Key, *, is_new: bool) -> list[str]:
    """Return what is not simulated about those *parts* that belong to the object *key* and matter to its edit.

    How a new Service routes, and what a new PVC is filled from, cannot make anything worse than it was.
    """
    reasons = []
    for part in parts:
        if part.kind != key[0] or part.name not in _list_names(key) or part.field in ORDINARY_FIELDS:
            continue
        if part.reason in PARTLY_MODELLED.values():  # true of every such object, and its bounds are judged
            continue
        if not (is_new and (part.about == ABOUT_SERVICES or part.reason == NO_SOURCE)):
            reasons.append(part.reason)
    return reasons
