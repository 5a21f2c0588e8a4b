"""Present the dependency graph of a cluster as tables."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from gxsim.analysis.core.arguments import takes_case
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.result import Answer
from gxsim.analysis.placement.place import place_case
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.dependencies import Need
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import FROM_OBJECTS, Dependency, Graph, Vertex
from gxsim.simulation.dependencies.states import DEGRADED, FAILS, MAY_FAIL

DEPENDENCIES = TableSchema(
    "dependencies",
    "The dependencies of each workload, Service, group, channel and path",
    (
        Column("namespace", str, "Namespace of the dependant; empty: it is in none", "Namespace"),
        Column("from", str, "Kind and name of the dependant", "From"),
        Column("to", str, "Kind and name of the dependency", "To"),
        Column("to_namespace", str, "Namespace of the dependency; empty: it is in none"),
        Column("kind", str, "Kind of dependency, as under needs in a Model", "Kind"),
        Column("start", bool, "Whether pods wait for it before they start"),
        Column("group", str, "Dependencies of one object in the same group are alternatives; empty: none"),
        Column("enough", int, "How many of the group are enough"),
        Column("older_than_s", float, "For how long the target may fail before the probe does; empty: not at all"),
        Column("source", str, "Where it comes from: model, paths, channels, inferred or objects", "Source"),
        Column("why", str, "Where it is written", "Why"),
        Column(
            "refused",
            str,
            "Whether NetworkPolicies deny it: yes, in part, perhaps, or removed for an inferred one; empty: no",
            "Refused",
        ),
        Column("refused_by", str, "Which policy does so, in a sentence", "By"),
    ),
    given_by=("gxsim graph",),
)
REFUSED = {FAILS: "yes", DEGRADED: "in part", MAY_FAIL: "perhaps"}
REMOVED = "removed"
KNOWN_NEEDS = TableSchema(
    "workloads",
    "How much is known about the dependencies of each workload",
    (
        Column("namespace", str, "Its namespace", "Namespace"),
        Column("workload", str, "Its kind and name", "Workload"),
        Column("needs", str, "all stated, model, inferred, none found or unknown", "Needs"),
        Column("dependencies", int, "Number of configured or inferred dependencies", "Edges"),
    ),
    given_by=("gxsim graph",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class GraphAnswer(Answer):
    """The result of ``graph``.

    ``edges`` and ``known`` hold the data behind the tables ``dependencies`` and ``workloads``. ``needs`` holds the
    dependencies that the Model configures.
    """

    dependencies: Table
    workloads: Table
    beginning: Beginning
    graph: Graph = field(repr=False)
    edges: tuple[Dependency, ...] = field(repr=False)
    known: Mapping[Vertex, str] = field(repr=False)
    needs: tuple[Need, ...] = field(repr=False)


@takes_case
def graph(
    paths: Input,
    *,
    namespace: str = "",
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> GraphAnswer:
    """List the dependencies of each workload, as configured in a Model or inferred from host names in manifests.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot, a Model, a bundled Scenario or a loaded Case. The input needs no nodes.
    namespace : str, optional
        Keep only the dependencies from or to this namespace.
    node_shapes, scheduler, variables, strict : optional
        See ``load``.

    Returns
    -------
    GraphAnswer
        The dependencies, and how much is known about those of each workload.

    Raises
    ------
    ScenarioError
        If the input is invalid or has no such namespace.

    Examples
    --------
    >>> result = gxsim.graph("shop.yaml")
    >>> inferred = [row for row in result.dependencies.rows() if row["source"] == "inferred"]
    >>> [row["to"] for row in inferred if row["from"] == "Deployment/web"]
    ['Service/cart', 'Service/postgres']
    """
    case = case_of(paths, node_shapes, variables, scheduler, strict=strict)
    if namespace and namespace not in case.cluster.namespaces:
        hint = unknown_name(namespace, sorted(case.cluster.namespaces))
        raise ScenarioError(Argument("namespace", namespace), f"the input has no such namespace; {hint}")
    placed = place_case(case)
    full_graph = graph_of(placed.state, case.model)
    all_edges = (*full_graph.dependencies, *full_graph.restrictions.removed)
    edges = [edge for edge in all_edges if namespace in ("", edge.source.namespace, edge.target.namespace)]
    edges.sort(
        key=lambda edge: (
            edge.origin == FROM_OBJECTS,
            not edge.source.namespace,
            *_order(edge.source),
            *_order(edge.target),
        )
    )
    known = {
        workload: full_graph.known[workload]
        for workload in sorted(full_graph.known, key=_order)
        if namespace in ("", workload.namespace)
    }
    workloads = (
        {
            "namespace": workload.namespace,
            "workload": with_kind(workload),
            "needs": needs,
            "dependencies": sum(dependency.origin != FROM_OBJECTS for dependency in full_graph.needs(workload)),
        }
        for workload, needs in known.items()
    )
    return GraphAnswer(
        dependencies=DEPENDENCIES.table(_row(edge, full_graph) for edge in edges),
        workloads=KNOWN_NEEDS.table(workloads),
        beginning=placed.beginning.with_graph(full_graph),
        graph=full_graph,
        edges=tuple(edges),
        known=known,
        needs=case.model.needs,
    )


def with_kind(vertex: Vertex) -> str:
    """Format *vertex* as ``Kind/name``, such as ``Service/db``."""
    return f"{vertex.kind}/{vertex.name}"


def _order(vertex: Vertex) -> tuple[str, str, str]:
    return vertex.namespace, vertex.name, vertex.kind


def refusal_of(dependency: Dependency, graph: Graph) -> tuple[str, str]:
    """Return whether NetworkPolicies deny *dependency* (as in the column ``refused``) and why, or two empty strings."""
    denial = graph.restrictions.refused.get(dependency)
    if denial is None:
        return "", ""
    return REMOVED if dependency in graph.restrictions.removed else REFUSED[denial.state], denial.why


def _row(dependency: Dependency, graph: Graph) -> dict[str, object]:
    refused, refused_by = refusal_of(dependency, graph)
    return {
        "namespace": dependency.source.namespace,
        "from": with_kind(dependency.source),
        "to": with_kind(dependency.target),
        "to_namespace": dependency.target.namespace,
        "kind": dependency.kind,
        "start": dependency.is_at_start,
        "group": dependency.group,
        "enough": dependency.enough,
        "older_than_s": dependency.older_than_s,
        "source": dependency.origin,
        "why": dependency.why,
        "refused": refused,
        "refused_by": refused_by,
    }
