"""Load the manifests that a Scenario's ``apply`` operations use, as the cluster's API server would store them."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from operator import attrgetter
from pathlib import Path

from gxsim.loader.apply.immutable_fields import find_rejected_updates
from gxsim.loader.apply.pod_security import SUBJECT as POD_SECURITY
from gxsim.loader.case import Case, admit_manifests
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.files.documents import Document
from gxsim.loader.files.problems import note_rejection, raise_if_any_left_out
from gxsim.loader.files.reader import read_documents
from gxsim.loader.scenario.kinds import attribute_errors_to
from gxsim.loader.scenario_apply_checks import check_changes
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, GapReason, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.fault import Fault

APPLY, DELETE_POLICY = ("Operation", "apply"), ("Operation", "delete-policy")
POLICY_CHANGE_NOTE = Note(  # up to the plugin: "NetworkPolicy's impact on existing connections" in the Kubernetes docs
    category=ASSUMED,
    subject="network policy changes",
    reason="apply immediately, including to open connections; some plugins keep those open",
)


def with_scenario_manifests(case: Case, variables: Mapping[str, str], *, strict: bool = False) -> Case:
    """Return *case* with ``later_manifests`` set: the admitted objects of each file that a fault applies.

    Raises ScenarioError for an unreadable file or a change that a run cannot simulate. *strict* is as for
    ``load_case``.
    """
    if case.document is None:
        return case
    accepted = dict[str, list[Document]]()
    notes = list[Note]()
    digests = dict(case.digests)
    names = dict(case.file_names)
    for name in dict.fromkeys(_applied_files(sorted(case.scenario.faults, key=attrgetter("at_s")))):
        path = Path(case.document.file).parent / name
        with attribute_errors_to(case.document, "faults"):
            documents, file_digests, file_notes = read_bundled("manifests", path, partial(_read, path, variables))
        notes += file_notes
        for file, digest in file_digests.items():
            names[file] = f"{name}{file.removeprefix(str(path))}"
            digests[names[file]] = digest
        accepted[name], rejections = _drop_rejected_updates(
            _with_created(case, accepted.values()), documents, strict=strict
        )
        notes += rejections
    if any((fault.kind, fault.action) == DELETE_POLICY for fault in _flatten_faults(case.scenario.faults)):
        case = replace(case, notes=(*case.notes, POLICY_CHANGE_NOTE))
    if not accepted:
        return case
    later = dict[str, Cluster]()
    for name, documents in accepted.items():
        start = _with_priority_classes(case, documents, accepted.values())
        later[name], admission = admit_manifests(start, documents, strict=strict, merged=True)
        later[name] = _without_known_namespaces(later[name], documents, [case.cluster, *list(later.values())[:-1]])
        for note in admission:
            is_misread = note.gap is not None and note.gap.reason is GapReason.SKIPPED_OBJECT
            if is_misread or note.category == LEFT_OUT or note.subject.startswith(POD_SECURITY):
                notes.append(note)
    notes += check_changes(case, {name: (accepted[name], later[name]) for name in accepted})
    if POLICY_CHANGE_NOTE not in case.notes and any(objects.network_policies for objects in later.values()):
        notes.append(POLICY_CHANGE_NOTE)
    cluster = replace(case.cluster, later_manifests=later)
    return replace(case, cluster=cluster, notes=(*case.notes, *notes), digests=digests, file_names=names)


def _flatten_faults(faults: Sequence[Fault]) -> Iterator[Fault]:
    for fault in faults:
        yield from _flatten_faults(fault.steps)
        yield fault


def _read(path: Path, variables: Mapping[str, str]) -> tuple[list[Document], dict[str, str], list[Note]]:
    """Return the documents at *path*, the digests of their files, and the notes on them."""
    digests, notes = dict[str, str](), list[Note]()
    return read_documents([path], digests, variables, notes), digests, notes


def _applied_files(faults: Sequence[Fault]) -> Iterator[str]:
    for fault in _flatten_faults(faults):
        if (fault.kind, fault.action) == APPLY and fault.parameters.get("file"):
            yield str(fault.parameters["file"])


def _without_known_namespaces(objects: Cluster, documents: Sequence[Document], before: Sequence[Cluster]) -> Cluster:
    """Return *objects* without the namespaces that already exist in a cluster in *before*, so that their labels stay.

    Namespaces that *documents* define with a Namespace object are kept.
    """
    described = {key[3] for document in documents if (key := document.identity) and key[1] == "Namespace"}
    kept = {name for cluster in before for name in cluster.namespaces} - described
    return replace(
        objects, namespaces={name: labels for name, labels in objects.namespaces.items() if name not in kept}
    )


def _with_created(case: Case, earlier: Iterable[Sequence[Document]]) -> list[Document]:
    """Return the objects of *case* plus those that the *earlier* files create."""
    present = {document.identity for document in case.objects}
    return [*case.objects, *(document for file in earlier for document in file if document.identity not in present)]


def _drop_rejected_updates(
    present: Sequence[Document], documents: Sequence[Document], *, strict: bool
) -> tuple[list[Document], list[Note]]:
    """Return *documents* without the updates to *present* objects that the API server rejects, and a note for each."""
    objects = [document for document in documents if isinstance(document.value, dict)]
    rejected = {update.document: update for update in find_rejected_updates(present, [*present, *objects]).values()}
    notes = [note_rejection(update.subject, update.why, document.source) for document, update in rejected.items()]
    if strict:
        raise_if_any_left_out(notes)
    return [document for document in documents if document not in rejected], notes


def _with_priority_classes(case: Case, documents: Sequence[Document], files: Iterable[Sequence[Document]]) -> Case:
    """Return *case* with the PriorityClasses from other *files* that bare pods in *documents* name.

    The run checks whether each class exists by the time its pod is created.
    """
    specs = (document.value.get("spec") for document in documents if document.kind == "Pod")
    named = {str(spec.get("priorityClassName")) for spec in specs if isinstance(spec, dict)}
    named -= {priority_class.name for priority_class in case.cluster.priority_classes}
    classes = [
        document
        for file in files
        for document in file
        if file is not documents and (key := document.identity) and key[1] == "PriorityClass" and key[3] in named
    ]
    return replace(case, objects=(*case.objects, *classes))
