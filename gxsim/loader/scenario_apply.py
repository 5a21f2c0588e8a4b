"""Manifests that an operator applies while a scenario runs, as the API server of its cluster would store them."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from operator import attrgetter
from pathlib import Path

from gxsim.loader.apply.immutable_fields import refused_updates
from gxsim.loader.apply.pod_security import SUBJECT as POD_SECURITY
from gxsim.loader.case import Case, admitted_objects
from gxsim.loader.files.bundled_files import carried
from gxsim.loader.files.documents import Document, read
from gxsim.loader.files.problems import refuse_left_out
from gxsim.loader.objects.precedence import identity_of
from gxsim.loader.scenario.kinds import named_in
from gxsim.loader.scenario_apply_checks import check_changes
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.fault import Fault

APPLY, DELETE_POLICY = ("Operation", "apply"), ("Operation", "delete-policy")
AT_ONCE = (
    Note(  # left to the plugin by "NetworkPolicy's impact on existing connections" in the Kubernetes documentation
        category=ASSUMED,
        subject="network policy changes",
        reason="apply immediately, including to open connections; some plugins keep those open",
    )
)


def with_later_manifests(case: Case, variables: Mapping[str, str], *, strict: bool = False) -> Case:
    """*case* with what the files that its faults apply make of its objects, each file by itself.

    Raises ScenarioError for a file that cannot be read, or with a change that a run does not follow; *strict* as for
    ``case_of``.
    """
    if case.document is None:
        return case
    taken, notes, digests, names = dict[str, list[Document]](), list[Note](), dict(case.digests), dict(case.file_names)
    for name in dict.fromkeys(_files(sorted(case.scenario.faults, key=attrgetter("at_s")))):
        path, read_now = Path(case.document.file).parent / name, dict[str, str]()
        with named_in(case.document, "faults"):
            documents = carried("manifests", path, partial(read, [path], read_now, variables, notes))
        for file, digest in read_now.items():
            names[file] = f"{name}{file.removeprefix(str(path))}"
            digests[names[file]] = digest
        taken[name], refused = _taken(_with_created(case, taken.values()), documents, strict=strict)
        notes += refused
    if any((fault.kind, fault.action) == DELETE_POLICY for fault in _with_steps(case.scenario.faults)):
        case = replace(case, notes=(*case.notes, AT_ONCE))
    if not taken:
        return case
    later = dict[str, Cluster]()
    for name, documents in taken.items():
        start = _with_classes(case, documents, taken.values())
        later[name], admission = admitted_objects(start, documents, strict=strict, merged=True)
        later[name] = _without_known_namespaces(later[name], documents, [case.cluster, *list(later.values())[:-1]])
        notes += [note for note in admission if note.category == LEFT_OUT or note.subject.startswith(POD_SECURITY)]
    notes += check_changes(case, {name: (taken[name], later[name]) for name in taken})
    if AT_ONCE not in case.notes and any(objects.network_policies for objects in later.values()):
        notes.append(AT_ONCE)
    cluster = replace(case.cluster, later_manifests=later)
    return replace(case, cluster=cluster, notes=(*case.notes, *notes), digests=digests, file_names=names)


def _with_steps(faults: Sequence[Fault]) -> Iterator[Fault]:
    for fault in faults:
        yield from _with_steps(fault.steps)
        yield fault


def _files(faults: Sequence[Fault]) -> Iterator[str]:
    for fault in _with_steps(faults):
        if (fault.kind, fault.action) == APPLY and fault.parameters.get("file"):
            yield str(fault.parameters["file"])


def _without_known_namespaces(objects: Cluster, documents: Sequence[Document], before: Sequence[Cluster]) -> Cluster:
    """*objects* without the namespaces that are there *before* and that *documents* only use: their labels stay."""
    described = {key[3] for key in map(identity_of, documents) if key and key[1] == "Namespace"}
    kept = {name for cluster in before for name in cluster.namespaces} - described
    return replace(objects, namespaces={name: own for name, own in objects.namespaces.items() if name not in kept})


def _with_created(case: Case, earlier: Iterable[Sequence[Document]]) -> list[Document]:
    """The objects of *case*, and those that the *earlier* files create."""
    present = set(map(identity_of, case.objects))
    return [*case.objects, *(document for file in earlier for document in file if identity_of(document) not in present)]


def _taken(
    present: Sequence[Document], documents: Sequence[Document], *, strict: bool
) -> tuple[list[Document], list[Note]]:
    """*documents* without the updates of *present* objects that the API server refuses, and the notes on those."""
    objects = [document for document in documents if isinstance(document.value, dict)]
    refused = {row.document: row for row in refused_updates(present, [*present, *objects]).values()}
    notes = [
        Note(category=LEFT_OUT, subject=row.subject, reason=row.why, source=document.source, first=True)
        for document, row in refused.items()
    ]
    if strict:
        refuse_left_out(notes)
    return [document for document in documents if document not in refused], notes


def _with_classes(case: Case, documents: Sequence[Document], files: Iterable[Sequence[Document]]) -> Case:
    """*case* with the PriorityClasses of *files* that single pods among *documents* name.

    Whether they exist by the time of such a pod is judged in the run.
    """
    specs = (obj.get("spec") for obj in (document.value for document in documents) if _kind(obj) == "Pod")
    named = {str(spec.get("priorityClassName")) for spec in specs if isinstance(spec, dict)}
    named -= {priority_class.name for priority_class in case.cluster.priority_classes}
    classes = [
        document
        for file in files
        for document in file
        if file is not documents and (key := identity_of(document)) and key[1] == "PriorityClass" and key[3] in named
    ]
    return replace(case, objects=(*case.objects, *classes))


def _kind(value: object) -> object:
    return value.get("kind") if isinstance(value, dict) else None
