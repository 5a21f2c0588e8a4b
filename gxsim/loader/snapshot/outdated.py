"""Reconcile exports of one cluster from different times. The newest state wins, and deleted objects are dropped.

An export may be filtered by namespace, label, phase or node. A pod that only an older file has is therefore assumed
deleted only if the newer file's filter would have matched it. If a workload has more pods than it wants, the newest
file with its pods decides which exist. A node is assumed deleted only if no pod is left on it, because a separate file
of Nodes may be a selection that was exported for editing.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from msgspec import Struct

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.apiserver.kinds import Identity, identity
from gxsim.loader.apply.inferred_workloads import TERMINAL_PHASES
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.objects.objects import READ_ERRORS, newest_unix_s
from gxsim.loader.objects.pod_owners import Key, workload_key
from gxsim.loader.snapshot.cluster_files import KINDS_WITH_GENERATION, is_earlier_state, is_unedited
from gxsim.loader.snapshot.same_cluster import ClusterFile
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL
from gxsim.util.grouping import group_by
from gxsim.util.units import listed

_REVISION_LABELS = (HASH_LABEL, REVISION_LABEL, "pod-template-generation")  # labels that differ between revisions
_WORKLOADS = ("Deployment", "ReplicaSet", "StatefulSet")  # their pod count does not depend on the nodes

Object = Mapping[str, Any]


@dataclass(slots=True)
class _Export:
    """The live objects of one file, by kind and identity, and their newest timestamp."""

    file: str
    newest_unix_s: float = 0.0
    kinds: dict[str, dict[Identity, Document]] = field(default_factory=lambda: defaultdict(dict))

    @property
    def pods(self) -> dict[Identity, Document]:
        return self.kinds.get("Pod", {})

    @property
    def is_snapshot(self) -> bool:
        """True if it has both Nodes and Pods, which no filtered export would."""
        return "Node" in self.kinds and "Pod" in self.kinds


class _Outdated(Struct, frozen=True):
    """A ``document`` of the ``older`` export that ``newer`` supersedes. ``gone`` means that the object was deleted."""

    document: Document
    older: _Export
    newer: _Export
    gone: bool


def drop_outdated(documents: Sequence[Document], notes: list[Note], files: Mapping[str, ClusterFile]) -> list[Document]:
    """Return *documents* without the objects and states that a newer file of the same cluster supersedes.

    *notes* receives the deletions and superseded snapshots. *files* has the cluster evidence of each file.
    """
    if len({document.file for document in documents if document.is_live}) < 2:
        return list(documents)
    exports = _exports(documents)
    earlier = {id(entry.document): entry for entry in _find_earlier_states(exports)}
    earlier |= {id(entry.document): entry for entry in _find_objects_of_earlier_exports(exports, earlier)}
    if not earlier and sum("Pod" in export.kinds or "Node" in export.kinds for export in exports) < 2:
        return list(documents)
    for export in exports:
        export.newest_unix_s = _newest_unix_s(export)
    _order_by_generation(earlier.values())
    exports.sort(key=lambda export: export.newest_unix_s)
    outdated = earlier | {id(entry.document): entry for entry in _find_superseded(exports)}
    # A single pod may have been fetched by name.
    for newer in (export for export in exports if export.is_snapshot or len(export.pods) > 1):
        for older in exports:
            if older.newest_unix_s < newer.newest_unix_s and _are_comparable(older, newer, files):
                missing = (document for document in _find_deleted(older, newer) if id(document) not in outdated)
                outdated |= {id(document): _Outdated(document, older, newer, gone=True) for document in missing}
    outdated |= {id(entry.document): entry for entry in _find_surplus_pods(exports, outdated)}
    outdated |= {id(entry.document): entry for entry in _find_emptied_workloads(exports, outdated)}
    nodes = list(_missing_nodes(exports, outdated, files))
    outdated |= {id(node.document): node for node in nodes if node.gone}
    notes += (*_notes(outdated.values()), *_notes_on_kept_nodes(node for node in nodes if not node.gone))
    return [document for document in documents if id(document) not in outdated]


def _exports(documents: Iterable[Document]) -> list[_Export]:
    """Group the live objects in *documents* by file."""
    by_file: dict[str, _Export] = {}
    for document in documents:
        if document.is_live:
            export = by_file.setdefault(document.file, _Export(document.file))
            export.kinds[document.value["kind"]][identity(document.value)] = document
    return list(by_file.values())


def _newest_unix_s(export: _Export) -> float:
    newest = 0.0
    for document in (document for objects in export.kinds.values() for document in objects.values()):
        with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
            newest = max(newest, newest_unix_s(document.value))
    return newest


def _are_comparable(older: _Export, newer: _Export, files: Mapping[str, ClusterFile]) -> bool:
    """Return True if an object that *older* has and *newer* lacks may have been deleted.

    Two files of Nodes may just hold different node pools, so *files* must prove that they show the same cluster.
    """
    if "Node" not in older.kinds or "Node" not in newer.kinds:
        return True
    older_file, newer_file = files.get(older.file), files.get(newer.file)  # overlays are not in files
    return older_file is not None and newer_file is not None and older_file.is_same_cluster(newer_file)


def _find_earlier_states(exports: Sequence[_Export]) -> Iterator[_Outdated]:
    """Yield the unedited workloads for which another file has a later state."""
    states = defaultdict[Identity, list[tuple[_Export, Document]]](list)
    for export in exports:
        for kind in KINDS_WITH_GENERATION:
            for key, document in export.kinds.get(kind, {}).items():
                states[key].append((export, document))
    for versions in states.values():
        for export, document in versions:
            for newer, later in versions:
                is_state = newer.is_snapshot or is_unedited(later.value)  # otherwise it is a manifest to apply
                if newer is not export and is_state and is_earlier_state(document.value, later.value):
                    yield _Outdated(document, export, newer, gone=False)
                    break


def _order_by_generation(earlier: Iterable[_Outdated]) -> None:
    """Make each file that has a later state of a workload count as newer, by raising its ``newest_unix_s``.

    *earlier* has the outdated workloads, each with its older and newer file. Two files that each have a later state of
    some workload are not reordered.
    """
    pairs = {(entry.older.file, entry.newer.file): entry for entry in earlier}
    for (older, newer), entry in pairs.items():
        if (newer, older) not in pairs:
            entry.newer.newest_unix_s = max(entry.newer.newest_unix_s, entry.older.newest_unix_s + 1.0)


def _find_objects_of_earlier_exports(
    exports: Sequence[_Export], earlier: Mapping[int, _Outdated]
) -> Iterator[_Outdated]:
    """Yield the remaining objects that a newer file supersedes, in files that have both pods and outdated workloads.

    *earlier* has those workloads, by document id. Such a file is an old export rather than an edited one, because
    nobody exports pods to edit them.
    """
    for export in exports:
        newer = next((entry.newer for entry in earlier.values() if entry.older is export), None)
        if newer is None or export.is_snapshot or not export.pods:
            continue
        common = [
            (document, newer.kinds[kind][key])
            for kind, objects in export.kinds.items()
            for key, document in objects.items()
            if kind != "Pod" and id(document) not in earlier and key in newer.kinds.get(kind, {})
        ]
        workloads = [pair for pair in common if pair[0].value["kind"] in KINDS_WITH_GENERATION]
        if all(document.value.get("spec") == later.value.get("spec") for document, later in workloads):
            yield from (_Outdated(document, export, newer, gone=False) for document, _ in common)


def _find_superseded(exports: Sequence[_Export]) -> Iterator[_Outdated]:
    """Yield the older states of the objects that several files have.

    Only pods and the objects of an older snapshot are superseded. Any other older copy may be an export that was edited
    to be applied.
    """
    states = defaultdict[Identity, list[tuple[_Export, Document]]](list)
    for export in exports:
        for kind, objects in export.kinds.items():
            if kind in ("Node", "Pod") or export.is_snapshot:
                for key, document in objects.items():
                    states[key].append((export, document))
    for versions in states.values():
        newest = versions[-1][0]
        for export, document in versions:
            is_older = export.newest_unix_s < newest.newest_unix_s
            if is_older and (export.is_snapshot or document.value["kind"] == "Pod"):
                yield _Outdated(document, export, newest, gone=False)


def _find_deleted(older: _Export, newer: _Export) -> Iterator[Document]:
    """Yield the objects of *older* that *newer* would contain if they still existed."""
    if older.is_snapshot and newer.is_snapshot:
        for kind, objects in older.kinds.items():
            known = newer.kinds.get(kind, {})
            namespaces = {key[2] for key in known}
            yield from (document for key, document in objects.items() if key not in known and key[2] in namespaces)
    elif newer.pods:
        pods = [document.value for document in newer.pods.values()]
        namespaces, phases = {key[2] for key in newer.pods}, {_phase(pod) for pod in pods}
        common = set() if newer.is_snapshot else set.intersection(*map(_selector_terms, pods))
        for key, document in older.pods.items():
            pod = document.value
            if (
                key not in newer.pods
                and key[2] in namespaces
                and _phase(pod) in phases
                and common <= _selector_terms(pod)
            ):
                yield document


def _missing_nodes(
    exports: Sequence[_Export], outdated: Mapping[int, _Outdated], files: Mapping[str, ClusterFile]
) -> Iterator[_Outdated]:
    """Yield the Nodes that a newer file of Nodes lacks, with ``gone`` set on those that were evidently deleted.

    A deleted Node has no current pods. It also has outdated pods, or has all labels common to the newer file's Nodes,
    so that no selector excluded it. *outdated* is keyed by document id.
    """
    vacated, occupied = set[str](), set[str]()
    for export in exports:
        for pod in export.pods.values():
            (vacated if id(pod) in outdated else occupied).add((pod.value.get("spec") or {}).get("nodeName") or "")
    seen = set(outdated)
    for newer in reversed(exports):
        nodes = newer.kinds.get("Node", {})
        if len(nodes) < 2 and not newer.is_snapshot:  # a single Node may have been fetched by name
            continue
        common = (
            set() if newer.is_snapshot else set.intersection(*(_selector_terms(node.value) for node in nodes.values()))
        )
        for older in exports:
            if older.newest_unix_s < newer.newest_unix_s and _are_comparable(older, newer, files):
                for key, node in older.kinds.get("Node", {}).items():
                    if key not in nodes and id(node) not in seen:
                        seen.add(id(node))
                        is_covered = key[3] in vacated or common <= _selector_terms(node.value)
                        yield _Outdated(node, older, newer, gone=key[3] not in occupied and is_covered)


def _phase(pod: Object) -> Any:
    return (pod.get("status") or {}).get("phase")


def _selector_terms(obj: Object) -> set[tuple[str, str]]:
    """Return the labels and node name by which ``kubectl get`` may have selected *obj*."""
    labels = obj["metadata"].get("labels") or {}
    terms = {(str(name), str(value)) for name, value in labels.items() if name not in _REVISION_LABELS}
    return {*terms, ("spec.nodeName", str((obj.get("spec") or {}).get("nodeName")))}


def _find_surplus_pods(exports: Sequence[_Export], outdated: Collection[int]) -> Iterator[_Outdated]:
    """Yield the pods from older files, as deleted, for each workload that has more pods than replicas.

    *outdated* has the ids of the documents that are already superseded and do not count.
    """
    desired = defaultdict[Key, int](int)
    for _, document in _workloads(exports):
        if id(document) not in outdated:
            key = _key(document.value)
            desired[key] = max(desired[key], _replicas(document.value))
    for key, pods in _pods_by_workload(exports).items():
        present = [(export, document) for export, document in pods if id(document) not in outdated]
        if key in desired and len(present) > desired[key]:
            newest = present[-1][0]
            for export, document in present:
                if export.newest_unix_s < newest.newest_unix_s:
                    yield _Outdated(document, export, newest, gone=True)


def _find_emptied_workloads(exports: Sequence[_Export], outdated: Mapping[int, _Outdated]) -> Iterator[_Outdated]:
    """Yield the workloads that only one file has and whose pods are all gone. They were deleted or scaled to 0."""
    pods = _pods_by_workload(exports)
    workloads = defaultdict[Key, list[tuple[_Export, Document]]](list)
    for export, document in _workloads(exports):
        owner = _owner_key(document.value) if document.value["kind"] == "ReplicaSet" else None
        workloads[owner or _key(document.value)].append((export, document))
    for key, objects in workloads.items():
        gone = [outdated.get(id(document)) for _, document in pods.get(key, ())]
        if gone and all(pod and pod.gone for pod in gone) and len({export.file for export, _ in objects}) == 1:
            last = gone[-1]
            assert last is not None
            for export, document in objects:
                if export is last.older and id(document) not in outdated:
                    yield _Outdated(document, export, last.newer, gone=True)


def _workloads(exports: Iterable[_Export]) -> Iterator[tuple[_Export, Document]]:
    for export in exports:
        for kind in _WORKLOADS:
            yield from ((export, document) for document in export.kinds.get(kind, {}).values())


def _pods_by_workload(exports: Sequence[_Export]) -> dict[Key, list[tuple[_Export, Document]]]:
    """Group the active pods by workload, with those of the newest file last."""
    sets = (document.value for _, document in _workloads(exports) if document.value["kind"] == "ReplicaSet")
    parents = {_key(replica_set): _owner_key(replica_set) for replica_set in sets}
    pods = defaultdict[Key, list[tuple[_Export, Document]]](list)
    for export in exports:
        for document in export.pods.values():
            owner = _owner_key(document.value)
            if owner and is_active(document.value):
                hashed = (document.value["metadata"].get("labels") or {}).get(HASH_LABEL, "")
                pods[workload_key(owner, hashed, parents)].append((export, document))
    return pods


def _key(obj: Object) -> Key:
    return obj["kind"], object_namespace(obj), str(obj["metadata"].get("name"))


def _owner_key(obj: Object) -> Key | None:
    """Return the key of the controller of *obj*, or None."""
    for owner in obj["metadata"].get("ownerReferences") or ():
        if owner.get("controller"):
            return str(owner.get("kind")), object_namespace(obj), str(owner.get("name"))
    return None


def _replicas(workload: Object) -> int:
    """Return the larger of a workload's desired and current replicas, which differ during a rollout."""
    counts = ((workload.get(part) or {}).get("replicas") for part in ("spec", "status"))
    return max((number for number in counts if isinstance(number, int)), default=1)


def is_active(pod: Object) -> bool:
    """Return True if *pod* has not finished and is not being deleted."""
    return _phase(pod) not in TERMINAL_PHASES and not pod["metadata"].get("deletionTimestamp")


def _notes_on_kept_nodes(nodes: Iterable[_Outdated]) -> Iterator[Note]:
    """Yield a note for each newer file that lacks *nodes* which are assumed to still exist."""
    for file, missing in group_by(nodes, lambda node: node.newer.file).items():
        documents = [node.document for node in missing]
        names = listed([document.value["metadata"]["name"] for document in documents], 3)
        reason = f"missing from the newer {file}, which may be incomplete; assumed to still exist"
        subject = f"Nodes {names}" if len(documents) > 1 else f"Node {names}"
        yield Note(category=ASSUMED, subject=subject, reason=reason, source=documents[0].source, files=(file,))


def _notes(outdated: Iterable[_Outdated]) -> Iterator[Note]:
    """Yield a note for each deleted object, each superseded snapshot, and each file with superseded objects."""
    snapshots, states = dict[tuple[str, str], None](), defaultdict[tuple[str, str], list[Document]](list)
    for entry in outdated:
        if entry.older.is_snapshot and entry.newer.is_snapshot:
            snapshots[entry.older.file, entry.newer.file] = None
        elif not entry.gone and entry.document.value["kind"] not in ("Node", "Pod"):
            states[entry.older.file, entry.newer.file].append(entry.document)
        elif entry.gone and not (entry.document.value["kind"] == "ReplicaSet" and _owner_key(entry.document.value)):
            lacking = "has no pods" if entry.document.value["kind"] in _WORKLOADS else "not"
            reason = f"{lacking} in the newer {entry.newer.file}; assumed deleted"
            yield Note(
                category=ASSUMED,
                subject=describe_document(entry.document),
                reason=reason,
                source=entry.document.source,
                files=(entry.newer.file,),
            )
    for older, newer in snapshots:
        reason = f"superseded by a newer snapshot of the same cluster, {newer}"
        yield Note(category=NO_EFFECT, subject=older, reason=reason, files=(older, newer))
    for (older, newer), documents in states.items():
        names = listed([describe_document(document) for document in documents], 3)
        reason = f"superseded by {newer}"
        yield Note(category=NO_EFFECT, subject=f"{names} in {older}", reason=reason, files=(older, newer))
