"""Attribute Services and workloads to their owners by a label such as ``team``."""

from collections.abc import Iterable, Mapping

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.table import Joined
from gxsim.simulation.dependencies.graph import GROUP, Graph, Vertex

Labels = Mapping[str, str]


def owners_by_label(case: Case, state: ClusterState, graph: Graph, label: str) -> dict[tuple[str, str], Joined]:
    """Map each namespaced object of *graph*, as (kind, ``namespace/name``), to its values of *label*.

    The label is looked up on the object, then on its workloads, their pod templates and its namespace. An empty *label*
    gives an empty map. Raise ScenarioError if nothing has the label.
    """
    if not label:
        return {}
    object_labels, owners, known_keys = _read_object_labels(case), {}, set[str]()
    for vertex in graph.vertices:
        if not vertex.namespace:
            continue
        workloads = graph.backends.get(vertex, (vertex,))
        if vertex.kind == GROUP:  # a datastore is named after its workload
            workloads = tuple(workload for workload in graph.workloads if workload.key == vertex.key)
        levels = (
            [object_labels.get(vertex, {})],
            [object_labels.get(workload, {}) for workload in workloads],
            [state.owners[row].template.labels for workload in workloads for row in graph.workloads.get(workload, ())],
            [case.cluster.namespaces.get(vertex.namespace, {})],
        )
        known_keys.update(key for level in levels for labels in level for key in labels)
        values = (_label_values(level, label) for level in levels)
        owners[vertex.kind, vertex.key] = next(filter(None, values), Joined())
    if label not in known_keys:
        hint = suggest_name(label, sorted(known_keys)) if known_keys else "they have no labels"
        problem = f"no Service, workload or namespace has the label {label!r}; {hint}"
        raise ScenarioError(Argument("owner_label"), problem)
    return owners


def _label_values(objects: Iterable[Labels], label: str) -> Joined:
    return Joined(tuple(sorted({str(labels[label]) for labels in objects if labels.get(label)})))


def _read_object_labels(case: Case) -> dict[Vertex, Labels]:
    """Return the labels of each input object. If an object is given twice, the later value of a label wins."""
    by_object: dict[Vertex, Labels] = {}
    for document in case.objects:
        metadata = document.value.get("metadata")
        if isinstance(metadata, Mapping) and isinstance(labels := metadata.get("labels"), Mapping):
            vertex = Vertex(str(document.kind), str(metadata.get("namespace") or "default"), str(metadata.get("name")))
            by_object[vertex] = {**by_object.get(vertex, {}), **labels}
    return by_object
