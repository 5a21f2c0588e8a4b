"""What each workload needs: the dependency graph as tables."""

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
    """The tables of a ``graph``. ``edges`` and ``known`` are their rows, ``needs`` is what the Model states."""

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
    """What each workload of *paths* needs: as a Model states it, and as host names in the manifests suggest.

    *paths* are files of any kind, a bundled name or a Case; they need no nodes. *namespace* keeps what is in it, and
    the dependencies on that. The other arguments are those of ``gxsim.load``. Raises ScenarioError.
    """
    case = case_of(paths, node_shapes, variables, scheduler, strict=strict)
    if namespace and namespace not in case.cluster.namespaces:
        hint = unknown_name(namespace, sorted(case.cluster.namespaces))
        raise ScenarioError(Argument("namespace", namespace), f"the input has no such namespace; {hint}")
    placed = place_case(case)
    whole = graph_of(placed.state, case.model)
    every = (*whole.dependencies, *whole.restrictions.removed)
    edges = [d for d in every if namespace in ("", d.source.namespace, d.target.namespace)]
    edges.sort(key=lambda d: (d.origin == FROM_OBJECTS, not d.source.namespace, *_order(d.source), *_order(d.target)))
    known = {w: whole.known[w] for w in sorted(whole.known, key=_order) if namespace in ("", w.namespace)}
    workloads = (
        {
            "namespace": workload.namespace,
            "workload": with_kind(workload),
            "needs": needs,
            "dependencies": sum(dependency.origin != FROM_OBJECTS for dependency in whole.needs(workload)),
        }
        for workload, needs in known.items()
    )
    return GraphAnswer(
        dependencies=DEPENDENCIES.table(_row(edge, whole) for edge in edges),
        workloads=KNOWN_NEEDS.table(workloads),
        beginning=placed.beginning.with_graph(whole),
        graph=whole,
        edges=tuple(edges),
        known=known,
        needs=case.model.needs,
    )


def with_kind(vertex: Vertex) -> str:
    """``Service/db``."""
    return f"{vertex.kind}/{vertex.name}"


def _order(vertex: Vertex) -> tuple[str, str, str]:
    return vertex.namespace, vertex.name, vertex.kind


def refusal_of(dependency: Dependency, graph: Graph) -> tuple[str, str]:
    """Whether network policies refuse *dependency*, in a word, and why; both empty where they do not."""
    refused = graph.restrictions.refused.get(dependency)
    if refused is None:
        return "", ""
    return REMOVED if dependency in graph.restrictions.removed else REFUSED[refused.state], refused.why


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
