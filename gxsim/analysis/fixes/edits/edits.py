"""Edit the input's documents: add or remove nodes, scale or grow workloads, set fields and apply files."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from itertools import groupby, takewhile
from pathlib import Path
from typing import Any, TypedDict

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.fixes.edits.documents import merge_documents, nodes_as_documents, with_change, with_changes
from gxsim.analysis.fixes.edits.field_values import FieldValue, assign_value, has_operand, split_assignment
from gxsim.analysis.fixes.edits.load import parse_load
from gxsim.analysis.fixes.edits.lookup import (
    DocumentLookup,
    find_document,
    find_node_documents,
    find_node_set,
    index_documents,
    is_pool_or_location,
    read_spec,
)
from gxsim.analysis.fixes.edits.replica_growth import SYSTEM_NAMESPACE, GrowthBasis, grow_replicas, parse_growth
from gxsim.analysis.fixes.overlay.resource_edits import follow_resource_edits
from gxsim.analysis.inputs.edit import Documents, Edit, ReadFiles, apply_in_turn
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.admission import check_change
from gxsim.loader.case import Case
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import as_list, suggest_name
from gxsim.loader.files.in_memory import OneOrMoreDocuments, expand_home
from gxsim.loader.files.reader import is_suggested_patch
from gxsim.loader.node_pools.node_sets import (
    NodeSet,
    NodeSetKind,
    find_nodes,
    list_existing_nodes,
    names_several_nodes,
    resolve_shape,
    split_node_set,
)
from gxsim.loader.nodes.cloned_nodes import (
    clone_node_documents,
    documents_by_name,
    is_clone_shape,
    parse_clone_shape,
)
from gxsim.loader.nodes.node_shape import build_nodes, split_shape
from gxsim.loader.render.options import MODEL_PREFIX, preferred_namespace
from gxsim.loader.scenario.field_paths import FieldPath, parse_field_path, with_field
from gxsim.loader.scenario.inputs import is_manifest, read_additions
from gxsim.loader.scenario.plan_files import list_paths_to_apply
from gxsim.loader.snapshot.same_cluster import check_same_cluster
from gxsim.model.base.notes import Note
from gxsim.model.k8s.node import Node
from gxsim.util.units import listed
lazy from gxsim.analysis.fit.buying.copies import choose_copied_nodes
lazy from gxsim.analysis.fixes.edits.shorthands import build_shorthand_edit

JOINABLE_OPTIONS = ("add_node", "apply", "set", "scale")  # these only edit documents


class Changes(TypedDict, total=False):
    """The kinds of change, in the order in which every command applies them.

    Each takes the text of the CLI option of the same name, or a list of them.
    """

    add_node: str | Sequence[str]  # Added later, nodes would stay empty while new pods crowd onto the old ones.
    apply: OneOrMoreDocuments
    set: str | Sequence[str]
    scale: str | Sequence[str]
    changes: str | Sequence[str]  # the values of ``--with``
    grow: str | Sequence[str]
    load: str | Sequence[str]
    remove_node: str | Sequence[str]


CHANGE_ORDER = tuple(Changes.__annotations__)


def list_changes(changes: Mapping[str, Any] | Iterable[Change]) -> list[Change]:
    """Return *changes* in the order in which they are applied. Raises TypeError for a key that ``Changes`` lacks."""
    if isinstance(changes, Mapping):
        unknown = next((name for name in changes if name not in CHANGE_ORDER), None)
        if unknown is not None:
            hint = suggest_name(unknown, [*CHANGE_ORDER, "node_shapes", "scheduler", "variables", "strict"])
            raise TypeError(f"got an unexpected keyword argument {unknown!r}; {hint}")
        given = {option: expand_home(values) if option == "apply" else values for option, values in changes.items()}
        changes = [Change(option, str(value)) for option, values in given.items() for value in as_list(values)]
    return sorted(changes, key=lambda change: CHANGE_ORDER.index(change.option))


def parse_edits(
    changes: Mapping[str, Any] | Iterable[Change], variables: Mapping[str, str] | None = None, *, namespace: str = ""
) -> list[Edit]:
    """Turn *changes* into edits, in the order in which they are applied.

    *variables* replace ``${NAME}`` in applied files, and ``--with`` looks for names in *namespace* first. Raises
    TypeError for a key that is not in ``Changes``.
    """
    unread = list[Note]()
    read_files = partial(_read_files, variables, unread)
    functions: dict[str, Callable[..., Documents]] = {
        "add_node": _add_nodes,
        "apply": partial(_apply_path, read_files, unread),
        "set": partial(_set, unread),
        "scale": partial(_scale, unread),
        "grow": _grow,
        "load": _check_load,
        "remove_node": _remove_nodes,
    }
    edits = []
    for option, group in groupby(list_changes(changes), key=lambda change: change.option):
        given = tuple(group)
        if option == WITH:
            shorthand = build_shorthand_edit([change.value for change in given], namespace or preferred_namespace())
            edits.append(replace(shorthand, changes=given))
            continue
        for change in given:
            text = change.value
            edit = Edit(
                name=f"{option.replace('_', ' ')} {change.masked_value}",
                apply=partial(functions[option], text),
                option=option,
                changes=(change,),
                read=partial(read_files, text) if option == "apply" else None,
                assignment=text if option == "set" else "",
                growth=text if option == "grow" else None,
                nodes=text if option in ("add_node", "remove_node") else "",
                load=text if option == "load" else "",
                unread=unread,
            )
            edits.append(edit)
    return edits


def _set_argument(text: str) -> Argument:
    return Argument("set", Change("set", text).masked_value)


def resolve_node_sets(edits: Sequence[Edit], get_case: Callable[[], Case]) -> list[Edit]:
    """Return *edits* with the nodes that their pools, locations and patterns stand for. Raises ScenarioError.

    Documents alone do not tell, because pods decide the names of some pools. *get_case* returns the cluster before the
    edits, so a pool that is retired does not include the nodes that are added to take its place.
    """
    resolved, copied = [], list[Node]()
    for edit in edits:
        if edit.option == "add_node" and split_node_set(edit.nodes)[0]:
            edit = _resolve_copies(edit, get_case(), copied)
        elif edit.option == "remove_node" and not edit.node_set and names_several_nodes(edit.nodes):
            edit = _resolve_removal(edit, get_case())
        elif not edit.node_set and is_pool_or_location(edit.assignment):
            name, where = edit.assignment.partition(":")[0], _set_argument(edit.assignment)
            edit = replace(edit, node_set=find_node_set(get_case(), name, where))
        resolved.append(edit)
    return resolved


def _resolve_copies(edit: Edit, case: Case, copied: list[Node]) -> Edit:
    """Choose the nodes that *edit* copies, and append them to those that earlier edits have *copied*."""
    if ("count", "0") in split_shape(edit.nodes):
        return edit
    where = Argument("add_node", edit.nodes)
    originals = choose_copied_nodes(edit.nodes, where, case.cluster, case.model.failure_domains, copied)
    copied += originals
    zone = dict(split_shape(edit.nodes)).get("zone")
    counts = Counter(node.name for node in originals)
    shapes = [f"like={name},count={count}" + (f",zone={zone}" if zone else "") for name, count in counts.items()]
    return replace(edit, nodes="", apply=partial(_with_shapes, shapes, where))


def _resolve_removal(edit: Edit, case: Case) -> Edit:
    where, domains = Argument("remove_node", edit.nodes), case.model.failure_domains
    node_set = find_nodes(case.cluster, edit.nodes, where, domains=domains, allow_empty=True)
    name = f"remove node {node_set.name}" if node_set.kind is NodeSetKind.NODE else f"remove {node_set.label}"
    return replace(edit, name=name, node_set=node_set, apply=partial(_without_nodes, node_set.node_names))


def split_edits(edits: Sequence[Edit], *, before: str) -> tuple[Sequence[Edit], Sequence[Edit]]:
    """Cut the *edits* that ``parse_edits`` returned in two, where those of the option *before* begin."""
    earlier_options = CHANGE_ORDER[: CHANGE_ORDER.index(before)]
    count = next((index for index, edit in enumerate(edits) if edit.option not in earlier_options), len(edits))
    return edits[:count], edits[count:]


def join_edits(name: str, edits: Sequence[Edit]) -> Edit:
    """Join *edits* of documents into one with a single rollout, so that each pod moves only once."""
    return Edit(name=name, apply=partial(apply_in_turn, [edit.apply for edit in edits]))


def join_removals(name: str, nodes: Collection[str]) -> Edit:
    """Return one edit that removes the existing *nodes*. Unlike ``join_edits``, it reads the documents only once."""
    return Edit(name=name, apply=partial(_without_nodes, frozenset(nodes)))


def next_edit(pending: Sequence[Edit], documents: Documents) -> tuple[Edit, list[Edit]]:
    """Return the next of the *pending* edits to apply to *documents*, and the remaining ones.

    Assignments to the same objects are merged, as in one ``kubectl patch``: a request and its limit may only be valid
    together. Setting a field a second time starts a new edit. The copy of a node that does not exist yet waits for the
    applied files, which may define it. Raises ScenarioError for an invalid assignment.
    """
    first, *others = pending
    next_file = next((edit for edit in others if edit.option == "apply" and not edit.batch), None)
    if first.option == "add_node" and next_file and not _can_apply(first, documents):
        return next_file, [edit for edit in pending if edit is not next_file]
    if first.batch and first.option in JOINABLE_OPTIONS:
        batch = _take_batch(pending)
        return _join_batch(batch), list(pending[len(batch) :])
    if not first.assignment:
        return first, others
    indexes, steps, _ = _parse_assignment(first.assignment, documents, first.node_set)
    merged, paths, rest, repeated = [first], [steps], [], False
    for edit in others:
        if edit.batch or not edit.assignment:
            rest.append(edit)
            continue
        targets, steps, _ = _parse_assignment(edit.assignment, documents, edit.node_set)
        if targets == indexes:
            repeated |= steps in paths
        else:  # a pattern may cover some of the same objects, and later assignments must not overtake it
            repeated |= not set(targets).isdisjoint(indexes)
        if targets == indexes and not repeated:
            merged.append(edit)
            paths.append(steps)
        else:
            rest.append(edit)
    texts = [Change("set", edit.assignment).masked_value for edit in merged]
    assignments = [(edit.assignment, edit.node_set) for edit in merged]
    apply = partial(_set_together, first.unread, assignments)
    changes = tuple(change for edit in merged for change in edit.changes)
    return Edit(name=f"set {' and '.join(texts)}", apply=apply, changes=changes, unread=first.unread), rest


def _take_batch(pending: Sequence[Edit]) -> list[Edit]:
    """Return the first of *pending* that share a rollout. A workload that is stopped starts again only in the next."""
    batch, stopped = list[Edit](), set[str]()
    for edit in takewhile(lambda edit: edit.batch == pending[0].batch, pending):
        if edit.option == "scale":
            workload, _, replicas = edit.changes[0].value.partition("=")
            if workload in stopped:
                break
            stopped.update([workload] if replicas == "0" else [])
        batch.append(edit)
    return batch


def _join_batch(batch: Sequence[Edit]) -> Edit:
    first, steps = batch[0], [edit.apply for edit in batch]
    if first.assignment:
        by_target: dict[str, list[tuple[str, NodeSet | None]]] = {}
        for edit in batch:
            by_target.setdefault(edit.assignment.partition(":")[0], []).append((edit.assignment, edit.node_set))
        steps = [partial(_set_together, first.unread, assignments) for assignments in by_target.values()]
    elif all(edit.read for edit in batch):
        steps = [partial(_apply_files, [edit.read for edit in batch if edit.read], first.unread)]
    return Edit(
        name=listed([edit.name for edit in batch], 2),
        apply=partial(apply_in_turn, steps),
        option=first.option,
        changes=tuple(change for edit in batch for change in edit.changes),
        unread=first.unread,
    )


def _can_apply(edit: Edit, documents: Documents) -> bool:
    try:
        edit.apply(documents)
    except ScenarioError:
        return False
    return True


# ---- nodes ----------------------------------------------------------------------------------------------------------


def _apply_path(read: Callable[..., ReadFiles], unread: list[Note], path: str, documents: Documents) -> Documents:
    return _apply_files([partial(read, path)], unread, documents)


def _apply_files(
    readers: Sequence[Callable[[Documents], ReadFiles]], unread: list[Note], documents: Documents
) -> Documents:
    """Return *documents* plus the files of *readers*. gxsim's own patches are merged as by ``kubectl patch``."""
    batches = [read(documents) for read in readers]
    patches = {patch for batch in batches for patch in batch.patches}
    return merge_documents([batch.documents for batch in batches], patches.__contains__, unread, documents)


def _read_files(variables: Mapping[str, str] | None, unread: list[Note], path: str, documents: Documents) -> ReadFiles:
    """Read the file or folder at *path*. Workloads may come from another cluster than *documents*, but Nodes may not.

    *unread* receives the notes on skipped files that may hold more. Raises ScenarioError if *path* holds no manifest.
    """
    added, patches, notes = read_bundled("apply", Path(path), partial(_read_applied, path, variables, documents))
    unread += (note for note in notes if note.gap)
    if not any(map(is_manifest, added)):
        problem = "nothing to apply: it holds no Kubernetes object; pass manifests, or the plan that --out writes"
        raise ScenarioError(Argument("apply", path), problem)
    if any(document.is_live and document.value["kind"] == "Node" for document in added):
        check_same_cluster([*documents, *added], [])
    return ReadFiles(added, patches)


def _read_applied(
    path: str, variables: Mapping[str, str] | None, earlier: Documents
) -> tuple[list[Document], set[Document], list[Note]]:
    """Return the documents at *path*, those of them that are gxsim's patches, and the notes on them."""
    notes = list[Note]()
    documents = read_additions(list_paths_to_apply(path), variables, earlier, notes)
    added = [document for document in documents if document.named or is_manifest(document)]
    return added, set(filter(is_suggested_patch, added)), notes


def _add_nodes(shape: str, documents: Documents) -> Documents:
    """Return *documents* plus the Nodes that *shape*, a node shape or machine type, describes."""
    if ("count", "0") in split_shape(shape):  # the first point of a loop over node counts
        return documents
    where = Argument("add_node", shape)
    return _with_shapes(resolve_shape(where, list_existing_nodes(documents)), where, documents)


def _with_shapes(shapes: Sequence[str], where: Argument, documents: Documents) -> Documents:
    for shape in shapes:
        documents = _with_nodes(shape, documents, where)
    return documents


def _with_nodes(shape: str, documents: Documents, where: Argument) -> Documents:
    """Return *documents* plus the Nodes of one *shape*.

    The shape gives allocatable resources, or is ``like=NAME[,count=2]`` to clone a node and its CSINode.
    """
    if is_clone_shape(shape):
        clones = parse_clone_shape(Argument(where.name, shape))
        original = documents[find_node_documents(documents, clones.like, where)[0]]
        return [*documents, *clone_node_documents(documents, original, clones.count, clones.zone)]
    try:
        return [*documents, *nodes_as_documents(build_nodes(shape, documents_by_name(documents, "Node")))]
    except ScenarioError as error:
        raise ScenarioError(where, *error.args[1:]) from None


def cordon_nodes(names: Iterable[str], documents: Documents) -> Documents:
    """Return *documents* with the Nodes *names* cordoned. Skip unknown ones, which a later edit may add."""
    for name in names:
        with suppress(ScenarioError):
            for index in find_node_documents(documents, name, Argument("remove_node", name)):
                if not read_spec(documents[index]).get("unschedulable"):
                    cordoned = with_field(documents[index], [("spec", None), ("unschedulable", None)], True)
                    documents = with_change(documents, index, cordoned)
    return documents


def _remove_nodes(text: str, documents: Documents) -> Documents:
    """Return *documents* without the Nodes that *text* names."""
    indexes = find_node_documents(documents, text, Argument("remove_node", text))
    return _without_nodes([documents[index].value["metadata"]["name"] for index in indexes], documents)


def _without_nodes(names: Collection[str], documents: Documents) -> Documents:
    """Return *documents* without the Nodes *names* and the pods bound to them. Controllers recreate theirs later."""
    removed = set[int]()
    for target, indexes in index_documents(documents, "Node").items():
        if target.name in names:
            removed.update(indexes)  # several snapshots may contain the node
    return [
        document
        for index, document in enumerate(documents)
        if index not in removed and read_spec(document).get("nodeName") not in names
    ]


# ---- workloads ------------------------------------------------------------------------------------------------------


def _scale(unread: list[Note], text: str, documents: Documents) -> Documents:
    """Return *documents* with the replica count set as in *text*, such as ``deploy/web=5``."""
    name, equals, count = (part.strip() for part in text.rpartition("="))
    if not equals or not count.isdecimal():
        raise ScenarioError(Argument("scale", text), "expected a workload and a number, for example deploy/web=5")
    where, scaled = Argument("scale", text), dict[int, Document]()
    for index in DocumentLookup(documents, where).find_all(name):
        if documents[index].kind == "DaemonSet":
            raise ScenarioError(where, "a DaemonSet has no replicas: it runs one pod on each node")
        scaled[index] = with_field(documents[index], [("spec", None), ("replicas", None)], int(count))
    return follow_resource_edits(documents, with_changes(documents, scaled), unread)


def _grow(text: str, documents: Documents, basis: GrowthBasis) -> Documents:
    """Return *documents* with replicas added, so that total requests grow by about ``20%`` or ``1.5x``.

    By default, the Deployments outside kube-system grow. ``NAME=20%`` selects one namespace or workload. A workload
    that must not be copied grows only if it is named.
    """
    where, (name, factor) = Argument("grow", text), parse_growth(text, "grow")
    known = index_documents(documents, "Deployment")
    targets = [
        candidate
        for candidate in known
        if (candidate.namespace == name if name else candidate.namespace != SYSTEM_NAMESPACE)
    ]
    if targets:
        targets = [target for target in targets if (target.kind, target.namespace, target.name) not in basis.uncopyable]
        if not targets:
            problem = "none of these Deployments can be copied safely; name one, as in shop/db=20%, or use size with "
            raise ScenarioError(where, problem, Argument("growth", text))
    elif name:
        index = find_document(documents, name, where)
        known = index_documents(documents, documents[index].kind)
        targets = [candidate for candidate, indexes in known.items() if index in indexes]
    if not targets:
        raise ScenarioError(
            where, f"the input has no Deployment outside {SYSTEM_NAMESPACE}; name a workload, as in shop/db=20%"
        )
    workloads = {workload.full_key: workload for workload in basis.cluster.workloads}
    autoscaled = {hpa.target for hpa in basis.cluster.autoscalers}
    targets.sort(key=lambda target: (target.namespace, target.name))
    replicas, requests = [], []
    for target in targets:
        workload = workloads.get((target.kind, target.namespace, target.name))
        written = (read_spec(documents[index]).get("replicas") for index in reversed(known[target]))
        count = next((count for count in written if isinstance(count, int)), 1)
        replicas.append(workload.replicas if workload and workload.full_key in autoscaled else count)
        requests.append(workload.template.requests if workload else {})
    grown = dict[int, Document]()
    for target, count in zip(targets, grow_replicas(replicas, requests, factor), strict=True):
        index = known[target][-1]
        grown[index] = with_field(documents[index], [("spec", None), ("replicas", None)], count)
    largest = max(grown, key=lambda index: read_spec(grown[index])["replicas"])
    check_change(documents[largest], grown[largest])  # all have the same kind, so checking the largest is enough
    return [grown.get(index, document) for index, document in enumerate(documents)]


def _check_load(text: str, documents: Documents) -> Documents:
    """Return *documents* unchanged, because load is no field of any object. Raises ScenarioError for a bad factor."""
    parse_load(text)
    return documents


def _set(unread: list[Note], text: str, documents: Documents) -> Documents:
    """Return *documents* with the assignment *text* (``WORKLOAD:PATH=VALUE``) applied."""
    return _set_together(unread, [(text, None)], documents)


def _set_together(unread: list[Note], given: Sequence[tuple[str, NodeSet | None]], documents: Documents) -> Documents:
    """Apply the *given* assignments, which all target the same objects. Only the final objects have to be valid."""
    texts = [text for text, _ in given]
    assignments = [_parse_assignment(text, documents, node_set) for text, node_set in given]
    indexes, _, _ = assignments[0]
    changed = dict[int, Document]()
    for text, (_, steps, value) in zip(texts, assignments, strict=True):
        current = {index: changed.get(index, documents[index]) for index in indexes}
        with _attribute_errors_to(text):
            # If no object has the field, the first one raises the error.
            targets = [index for index in indexes if has_operand(current[index], steps, value)] or indexes[:1]
            changed |= {index: assign_value(current[index], steps, value) for index in targets}
    with _attribute_errors_to(" and ".join(texts)):
        edited = with_changes(documents, changed)
    return follow_resource_edits(documents, edited, unread)


@contextmanager
def _attribute_errors_to(text: str) -> Iterator[None]:
    """Attribute any ScenarioError raised in the block to the assignment *text*."""
    try:
        yield
    except ScenarioError as error:
        raise ScenarioError(_set_argument(text), str(error)) from None


def _parse_assignment(
    text: str, documents: Documents, node_set: NodeSet | None
) -> tuple[list[int], FieldPath, FieldValue]:
    """Parse ``WORKLOAD:PATH=VALUE`` into the indexes of the documents, the field path and the value."""
    if text.startswith(MODEL_PREFIX):
        raise ScenarioError(
            _set_argument(text), "the Model is set while loading; use set or apply of gxsim.cluster(...)"
        )
    name, colon, assignment = text.partition(":")
    path, value = split_assignment(assignment)
    steps = parse_field_path(path)
    if not (value.operator and colon and steps):
        example = "deploy/web:spec.template.spec.containers[0].resources.requests.cpu=2"
        raise ScenarioError(_set_argument(text), f"expected WORKLOAD:PATH=VALUE, for example {example}")
    return DocumentLookup(documents, _set_argument(text)).find_all(name, node_set), steps, value
