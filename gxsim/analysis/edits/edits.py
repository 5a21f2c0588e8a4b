"""Changes to the documents of an input: nodes come and go, workloads are scaled, fields are set, files applied."""

import copy
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import Any, TypedDict

from gxsim.analysis.core.edit import Documents, Edit
from gxsim.analysis.edits.replica_growth import grow_replicas
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.apply.manifests import check_change
from gxsim.loader.files.documents import Document, read
from gxsim.loader.files.fields import items_of, nearest_name, unknown_name
from gxsim.loader.nodes.cloned_nodes import asks_for_twins, by_name, name_and_count, plain_shapes, twins
from gxsim.loader.nodes.node_shape import SOURCE, nodes_of_shape
from gxsim.loader.scenario.targets import Target, choose
from gxsim.loader.snapshot.same_cluster import files_of_one_cluster
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node
from gxsim.util.units import listed

Steps = Sequence[tuple[str | None, str | None]]  # to a field: each a key of a mapping, or an item of a list
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")  # what a name without a kind may mean
REPLICATED = ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController")
SYSTEM = "kube-system"
REMOVED = object()  # in place of the value of a field
_GROWTH = re.compile(r"([+-]?\d{1,9}(?:\.\d{1,20})?) ?([%x])")
_STEP = re.compile(r"([^.\[\]]+)|\[([^\]]+)\]")


class Changes(TypedDict, total=False):
    """The changes that ``gxsim whatif`` takes, as its options of the same names: one text, or several."""

    apply: str | Path | Sequence[str | Path]
    set: str | Sequence[str]
    sets: str | Sequence[str]  # another name of ``set``
    scale: str | Sequence[str]
    grow: str | Sequence[str]
    add_node: str | Sequence[str]
    remove_node: str | Sequence[str]


def edits(changes: Mapping[str, Any], variables: Mapping[str, str] | None = None) -> list[Edit]:
    """All *changes* in the order they are made: files, fields, replicas, growth, new nodes, nodes that go.

    *variables* replace ``${NAME}`` in the files. Raises TypeError for a name that is not among ``Changes``.
    """
    unknown = next((name for name in changes if name not in Changes.__annotations__), None)
    if unknown is not None:
        names = [*Changes.__annotations__, "node_shapes", "scheduler", "variables", "strict"]
        raise TypeError(f"whatif() got an unexpected keyword argument {unknown!r}; {unknown_name(unknown, names)}")
    functions: dict[str, Callable[..., Documents]] = {
        "apply": partial(_apply, variables),
        "set": _set,
        "sets": _set,
        "scale": _scale,
        "grow": _grow,
        "add_node": _add_nodes,
        "remove_node": _remove_node,
    }
    return [
        Edit(
            name=f"{name.removesuffix('s').replace('_', ' ')} {text}",
            apply=partial(function, str(text)),
            assignment=str(text) if function is _set else "",
            is_relative=function is _grow,
        )
        for name, function in functions.items()
        for text in items_of(changes.get(name, ()))
    ]


def next_edit(waiting: Sequence[Edit], documents: Documents) -> tuple[Edit, list[Edit]]:
    """The first of the *waiting* edits of *documents*, and the others. Raises ScenarioError.

    Fields of one object are set together, as by one ``kubectl patch``. From a field that is set again on, they are a
    later change.
    """
    first, *others = waiting
    if not first.assignment:
        return first, others
    index, steps, _ = _assignment(first.assignment, documents)
    texts, paths, rest, repeated = [first.assignment], [steps], [], False
    for edit in others:
        target, steps, _ = _assignment(edit.assignment, documents) if edit.assignment else (None, [], None)
        repeated |= target == index and steps in paths
        if target == index and not repeated:
            texts.append(edit.assignment)
            paths.append(steps)
        else:
            rest.append(edit)
    return Edit(name=f"set {' and '.join(texts)}", apply=partial(_set_together, texts)), rest


# ---- nodes ----------------------------------------------------------------------------------------------------------


def _apply(variables: Mapping[str, str] | None, path: str, documents: Documents) -> Documents:
    """With the objects in the file at *path*. Workloads may be those of another cluster, Nodes may not."""
    added = read([path], variables=variables)
    if any(document.is_live and document.value["kind"] == "Node" for document in added):
        files_of_one_cluster([*documents, *added], [])
    return [*documents, *added]


def _add_nodes(shape: str, documents: Documents) -> Documents:
    """New nodes by their shape or machine type."""
    where = Argument("add_node", shape)
    for plain in plain_shapes(where, documents):
        documents = _with_nodes(plain, documents, where)
    return documents


def _with_nodes(shape: str, documents: Documents, where: Argument) -> Documents:
    """New nodes by their amounts, or ``like=NAME[,count=2]`` as twins of a node that is there, with its CSINode."""
    if asks_for_twins(shape):
        name, count = name_and_count(Argument(where.name, shape))
        return [*documents, *twins(documents, documents[index_of(documents, name, where, kind="Node")], count)]
    try:
        return [*documents, *nodes_as_documents(nodes_of_shape(shape, by_name(documents, "Node")))]
    except ScenarioError as error:
        raise ScenarioError(where, *error.args[1:]) from None


def nodes_as_documents(nodes: Iterable[Node]) -> Documents:
    """Those of *nodes* that a shorthand describes, as manifests."""
    return [Document(_manifest(node), node.source) for node in nodes if node.source == SOURCE]


def _manifest(node: Node) -> dict[str, Any]:
    amounts = {name: f"{amount}m" if name == "cpu" else str(amount) for name, amount in node.allocatable.items()}
    metadata = {"name": node.name, "labels": dict(node.labels), "annotations": dict(node.annotations)}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": metadata,
        "status": {"allocatable": amounts, "capacity": amounts},
    }


def _remove_node(name: str, documents: Documents) -> Documents:
    """Without the Node; pods that were bound to it are left to their controllers, bare ones are gone."""
    last = index_of(documents, name, Argument("remove_node", name), kind="Node")
    node = documents[last].value["metadata"]["name"]
    gone = next(indexes for indexes in _indexes(documents, "Node").values() if last in indexes)  # of several snapshots
    return [d for i, d in enumerate(documents) if i not in gone and _spec(d).get("nodeName") != node]


# ---- workloads ------------------------------------------------------------------------------------------------------


def _scale(text: str, documents: Documents) -> Documents:
    name, equals, count = (part.strip() for part in text.rpartition("="))
    if not equals or not count.isdecimal():
        raise ScenarioError(Argument("scale", text), "expected a workload and a number, for example deploy/web=5")
    index = index_of(documents, name, Argument("scale", text))
    if documents[index].kind == "DaemonSet":
        raise ScenarioError(Argument("scale", text), "a DaemonSet has no replicas: it runs one pod on each node")
    return _with_change(
        documents, index, with_field(documents[index], [("spec", None), ("replicas", None)], int(count))
    )


def _grow(text: str, documents: Documents, cluster: Cluster) -> Documents:
    """Add replicas so that demand grows by about ``20%`` or ``1.5x``.

    They are those of the Deployments outside kube-system; with ``NAME=20%`` those of a namespace, or of one workload.
    """
    where, (name, _, amount) = Argument("grow", text), (part.strip() for part in text.rpartition("="))
    if not (match := _GROWTH.fullmatch(amount)):
        raise ScenarioError(where, "expected a growth such as 20%, 1.5x or shop=20%")
    factor = 1 + Fraction(match[1]) / 100 if match[2] == "%" else Fraction(match[1])
    if factor <= 0:
        raise ScenarioError(where, "this leaves no replicas; expected more than -100%")
    known = _indexes(documents, "Deployment")
    chosen = [one for one in known if (one.namespace == name if name else one.namespace != SYSTEM)]
    if name and not chosen:
        index = index_of(documents, name, where)
        known = _indexes(documents, documents[index].kind)
        chosen = [one for one, indexes in known.items() if index in indexes]
    if not chosen:
        raise ScenarioError(where, f"the input has no Deployment outside {SYSTEM}; name a workload, as in shop/db=20%")
    workloads = {workload.full_key: workload for workload in cluster.workloads}
    autoscaled = {hpa.target for hpa in cluster.autoscalers}
    chosen.sort(key=lambda target: (target.namespace, target.name))
    replicas, requests = [], []
    for target in chosen:
        workload = workloads.get((target.kind, target.namespace, target.name))
        written = (_spec(documents[index]).get("replicas") for index in reversed(known[target]))
        count = next((count for count in written if isinstance(count, int)), 1)
        replicas.append(workload.replicas if workload and workload.full_key in autoscaled else count)
        requests.append(workload.template.requests if workload else {})
    grown = dict[int, Document]()
    for target, count in zip(chosen, grow_replicas(replicas, requests, factor), strict=True):
        index = known[target][-1]
        grown[index] = with_field(documents[index], [("spec", None), ("replicas", None)], count)
    largest = max(grown, key=lambda index: _spec(grown[index])["replicas"])
    check_change(documents[largest], grown[largest])  # all are of one kind, and differ in nothing else
    return [grown.get(index, document) for index, document in enumerate(documents)]


def notes_on_growth(texts: Sequence[str], cluster: Cluster) -> list[Note]:
    """The replicated workloads of *cluster* that the growths *texts* leave as they are, unless they were meant to."""
    amounts = {name.strip(): amount.strip() for name, _, amount in (text.rpartition("=") for text in texts)}
    replicated = (one for one in cluster.workloads if one.kind in REPLICATED and one.replicas and one.owner is None)
    targets = [Target(kind=one.kind, name=one.name, namespace=one.namespace) for one in replicated]
    namespaces = {one.namespace for one in targets if one.kind == "Deployment"} & amounts.keys()
    named = {choose(name, targets, Argument("grow", name)) for name in amounts.keys() - namespaces - {""}}
    meant = (one for one in targets if one not in named and ("" in amounts or one.namespace in namespaces))
    staying = [one for one in meant if one.kind != "Deployment" or one.namespace in {SYSTEM} - namespaces]
    if not staying:
        return []
    staying.sort(key=lambda one: (one.namespace == SYSTEM, one.namespace, one.name))
    first, names = staying[0], [f"{one.kind} {one.key}" for one in staying]
    example = f"{first.key}={amounts.get(first.namespace) or amounts['']}"
    reason = f"only Deployments outside {SYSTEM} grow; name another workload, as in {example}"
    return [Note(category=NO_EFFECT, subject=f"growth on {listed(names, 3)}", reason=reason, first=True)]


def _set(text: str, documents: Documents) -> Documents:
    return _set_together([text], documents)


def _set_together(texts: Sequence[str], documents: Documents) -> Documents:
    """*documents* with fields of one object set; only the object with all of them has to be valid."""
    assignments = [_assignment(text, documents) for text in texts]
    index = assignments[0][0]
    changed = documents[index]
    for text, (_, steps, value) in zip(texts, assignments, strict=True):
        with _about(text):
            changed = with_field(changed, steps, value)
    with _about(" and ".join(texts)):
        return _with_change(documents, index, changed)


@contextmanager
def _about(text: str) -> Iterator[None]:
    """Errors within name the assignment *text*."""
    try:
        yield
    except ScenarioError as error:
        raise ScenarioError(Argument("sets", text), str(error)) from None


def _assignment(text: str, documents: Documents) -> tuple[int, Steps, Any]:
    """Which of *documents*, which field of it and which value ``WORKLOAD:PATH=VALUE`` means."""
    target, equals, value = text.partition("=")
    name, colon, path = target.partition(":")
    steps = steps_of(path)
    if not (equals and colon and steps):
        example = "deploy/web:spec.template.spec.containers[0].resources.requests.cpu=2"
        raise ScenarioError(Argument("sets", text), f"expected WORKLOAD:PATH=VALUE, for example {example}")
    return index_of(documents, name, Argument("sets", text)), steps, _value(value)


def steps_of(path: str) -> Steps:
    """The steps of ``spec.containers[web].image``; a key with dots stands in brackets, too."""
    return [(field or None, item or None) for field, item in _STEP.findall(path)]


def _value(text: str) -> Any:
    """A number, true, false, a list or a mapping where it is JSON, else the text itself."""
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        return text


def with_field(document: Document, steps: Steps, value: Any) -> Document:
    """*document* with one field set, or ``REMOVED``; mappings on the way are made where they lack.

    Only the parts on the way are copied: equal parts, as the resources of two containers, may be one value.
    """
    changed = document.with_value(copy.copy(document.value))
    holder, path = changed.value, list[Any]()
    for field, item in steps[:-1]:
        key = _key(changed, holder, field, item, path)
        path.append(key)
        holder[key] = copy.copy(holder[key] if isinstance(holder, list) else holder.get(key, {}))
        holder = holder[key]
    key = _key(changed, holder, *steps[-1], path)
    holder[key] = value
    if value is REMOVED:
        del holder[key]
    return changed


def _with_change(documents: Documents, index: int, changed: Document) -> Documents:
    """*documents* with *changed* at *index*; raises ScenarioError for what an API server refuses of the change."""
    check_change(documents[index], changed)
    return [*documents[:index], changed, *documents[index + 1 :]]


def _key(document: Document, holder: Any, field: str | None, item: str | None, path: list[Any]) -> Any:
    """A mapping's key, or the place of a list's item that is named by number, or by its ``name`` or ``step``."""
    if field is not None and isinstance(holder, dict):
        return field
    if item is not None and isinstance(holder, dict) and (item in holder or "." in item):
        return item
    if item is not None and isinstance(holder, list):
        names = [entry.get("name", entry.get("step")) if isinstance(entry, dict) else None for entry in holder]
        if item in names:
            return names.index(item)
        if item.isdecimal() and int(item) < len(holder):
            return int(item)
        near = nearest_name(item, [name for name in names if isinstance(name, str)])
        hint = f"; did you mean [{near}]?" if near else ""
        raise document.error(path, f"no item [{item}] among {len(holder)}{hint}")
    raise document.error(path, f"expected a {'mapping' if field else 'list'} to step into by {field or f'[{item}]'}")


# ---- finding them ---------------------------------------------------------------------------------------------------


def index_of(documents: Documents, name: str, where: Argument, *, kind: str = "") -> int:
    """The last document that *name* means, as ``choose`` reads it; without a kind, a workload or one of *kind*.

    Raises ScenarioError about *where*.
    """
    known = _indexes(documents, kind)
    plain = [target for target in known if target.kind in ((kind,) if kind else WORKLOADS)]
    target = choose(name, plain, where) or choose(name, (target for target in known if "/" in name), where)
    if target is None:
        written = name if "/" in name or not kind else f"{kind.lower()}/{name}"
        names = [target.written.removeprefix("default/") for target in known]
        if not kind and (near := nearest_name(name, [one.key for one in plain])):
            names = [near] if name.partition("/")[0] == near.partition("/")[0] else names
        raise ScenarioError(where, f"there is no {written!r}; {unknown_name(written, names)}")
    return known[target][-1]


def _indexes(documents: Documents, kind: str = "") -> dict[Target, list[int]]:
    """Where the documents of each object are, of those of *kind* if it is given."""
    known: dict[Target, list[int]] = {}
    for index, document in enumerate(documents):
        if kind and document.kind != kind:
            continue
        value = document.value if isinstance(document.value, dict) else {}
        metadata = value.get("metadata")
        metadata = metadata if isinstance(metadata, dict) else {}
        own, space = str(value.get("kind", "")), "" if value.get("kind") == "Node" else "default"
        target = Target(kind=own, name=str(metadata.get("name", "")), namespace=str(metadata.get("namespace") or space))
        known.setdefault(target, []).append(index)
    return known


def _spec(document: Document) -> dict[str, Any]:
    spec = document.value.get("spec") if isinstance(document.value, dict) else None
    return spec if isinstance(spec, dict) else {}
