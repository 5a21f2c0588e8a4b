"""Present the dependency graph of a cluster as tables."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated

from gxsim.analysis.base.fix_table import Fix, FixRow, Label, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.case import Input, Scheduler, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.load_options import LoadOptions
from gxsim.model.base.notes import Action
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.names import namespace_in
from gxsim.model.spec.dependencies import OBSERVED, Need
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import FROM_OBJECTS, INFERRED, UNKNOWN, Dependency, Graph, Vertex
from gxsim.simulation.dependencies.propagation import DEGRADED, FAILS, MAY_FAIL
from gxsim.util.sentences import Option, Sentence, gxsim_command


class DependencyRow(Row, frozen=True):
    """The dependencies of each workload, Service, group, channel and path."""

    namespace: Annotated[str, "Namespace of the dependant; empty: it is in none", "Namespace"]
    from_: Annotated[str, "Kind and name of the dependant", "From"]
    to: Annotated[str, "Kind and name of the dependency", "To"]
    to_namespace: Annotated[str, "Namespace of the dependency; empty: it is in none"]
    kind: Annotated[str, "Kind of dependency, as under needs in a Model", "Kind"]
    start: Annotated[bool, "Whether pods wait for it before they start"]
    group: Annotated[str, "Dependencies of one object in the same group are alternatives; empty: none"]
    enough: Annotated[int, "How many of the group are enough"]
    older_than_s: Annotated[float | None, "For how long the target may fail before the probe does; empty: not at all"]
    source: Annotated[str, "Where it comes from: model, paths, channels, observed, inferred or objects", "Source"]
    why: Annotated[str, "Where it is written", "Why"]
    refused: Annotated[
        str,
        "Whether NetworkPolicies deny it: yes, in part, perhaps, or removed for an inferred one; empty: no",
        "Refused",
    ]
    refused_by: Annotated[str, "Which policy does so, in a sentence", "By"]


DEPENDENCIES = TableSchema.of(DependencyRow, "dependencies", given_by=("gxsim graph",))
DENIAL_LABELS = {FAILS: "yes", DEGRADED: "in part", MAY_FAIL: "perhaps"}
REMOVED = "removed"
DENIED, UNCONFIRMED = "denied", "unconfirmed"  # the subjects of the fixes


class DependencyCoverageRow(Row, frozen=True):
    """How much is known about the dependencies of each workload."""

    namespace: Annotated[str, "Its namespace", "Namespace"]
    workload: Annotated[str, "Its kind and name", "Workload"]
    needs: Annotated[str, "all stated, model, inferred, none found or unknown", "Needs"]
    dependencies: Annotated[int, "Number of configured or inferred dependencies", "Edges"]


DEPENDENCY_COVERAGE = TableSchema.of(DependencyCoverageRow, "workloads", given_by=("gxsim graph",))


@dataclass(frozen=True, slots=True, kw_only=True)
class GraphAnswer(CommandResult):
    """The result of ``graph``.

    ``edges`` and ``known`` hold the data behind the tables ``dependencies`` and ``workloads``. ``needs`` holds the
    dependencies that the Model configures.
    """

    dependencies: Table[DependencyRow]
    workloads: Table[DependencyCoverageRow]
    fixes: Table[FixRow] = field(default_factory=lambda: tabulate_fixes(()))
    beginning: InputSummary
    graph: Graph = field(repr=False)
    edges: tuple[Dependency, ...] = field(repr=False)
    known: Mapping[Vertex, str] = field(repr=False)
    needs: tuple[Need, ...] = field(repr=False)

    @property
    def denied(self) -> list[Dependency]:
        """The configured or inferred dependencies that a NetworkPolicy certainly denies."""
        edges = (edge for edge in self.edges if edge.origin != FROM_OBJECTS)
        return [
            edge for edge in edges if describe_policy_denial(edge, self.graph)[0] not in ("", DENIAL_LABELS[MAY_FAIL])
        ]

    @property
    def unknown_workloads(self) -> list[Vertex]:
        """The workloads whose dependencies are neither configured nor visible in their manifests."""
        return [workload for workload, state in self.known.items() if state == UNKNOWN]

    @property
    def harm(self) -> Verdict | None:
        """The verdict on the ``denied`` dependencies. UNKNOWN if no dependency was found, and otherwise None."""
        if self.unknown_workloads and all(edge.origin == FROM_OBJECTS for edge in self.edges):
            return Verdict.UNKNOWN
        sources = {edge.source.namespace for edge in self.denied}
        if any(namespace_in(service) in sources for service in self.beginning.refused_services):
            return Verdict.PERMANENT_OUTAGE
        return Verdict.WARNING if sources else None


def graph(
    paths: Input,
    *,
    namespace: str = "",
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> GraphAnswer:
    """List the dependencies of each workload, as configured in a Model, inferred from manifests or observed.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot, a Model, a bundled Scenario or a loaded Case, and saved Prometheus responses with call
        metrics. The input needs no nodes.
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
    case = resolve_case(paths, LoadOptions(node_shapes, scheduler, variables, strict=strict))
    if namespace and namespace not in case.cluster.namespaces:
        hint = suggest_name(namespace, sorted(case.cluster.namespaces))
        raise ScenarioError(Argument("namespace", namespace), f"the input has no such namespace; {hint}")
    placed = place_case(case)
    full_graph = get_graph(placed.state, case.model)
    all_edges = (*full_graph.dependencies, *full_graph.restrictions.removed)
    edges = [edge for edge in all_edges if namespace in ("", edge.source.namespace, edge.target.namespace)]
    edges.sort(
        key=lambda edge: (
            edge.origin == FROM_OBJECTS,
            not edge.source.namespace,
            *_sort_key(edge.source),
            *_sort_key(edge.target),
        )
    )
    known = {
        workload: full_graph.known[workload]
        for workload in sorted(full_graph.known, key=_sort_key)
        if namespace in ("", workload.namespace)
    }
    workloads = (
        DependencyCoverageRow(
            namespace=workload.namespace,
            workload=format_vertex(workload),
            needs=needs,
            dependencies=sum(
                dependency.origin != FROM_OBJECTS for dependency in full_graph.direct_dependencies(workload)
            ),
        )
        for workload, needs in known.items()
    )
    result = GraphAnswer(
        dependencies=DEPENDENCIES.build(_dependency_row(edge, full_graph) for edge in edges),
        workloads=DEPENDENCY_COVERAGE.build(workloads),
        beginning=placed.beginning.with_graph(full_graph).touching(Action.READ_RULES),
        graph=full_graph,
        edges=tuple(edges),
        known=known,
        needs=case.model.needs,
    )
    return replace(result, fixes=tabulate_fixes([*_find_fixes(result), *list_gap_needs(result.beginning)]))


def _find_fixes(result: GraphAnswer) -> Iterator[Fix]:
    """Yield what to do about denied dependencies, and how to complete the graph."""
    if result.denied:
        action = "Allow the connections that are intended in the NetworkPolicies. "
        yield Fix(Label.TO_DO, Sentence(action, gxsim_command("reach"), " shows what is open."), (DENIED,))
    if result.unknown_workloads or any(edge.origin == INFERRED for edge in result.edges):
        save = Sentence("Save the graph with ", Option("-o", "yaml"))
        yield Fix(
            Label.NEEDS, Sentence(save, ", correct it, and pass it back with ", Option("-f"), "."), (UNCONFIRMED,)
        )


def format_vertex(vertex: Vertex) -> str:
    """Format *vertex* as ``Kind/name``, such as ``Service/db``."""
    return f"{vertex.kind}/{vertex.name}"


def describe_origin(dependency: Dependency) -> str:
    """Return where *dependency* comes from, as in the column ``source``."""
    return OBSERVED if dependency.is_observed else dependency.origin


def _sort_key(vertex: Vertex) -> tuple[str, str, str]:
    return vertex.namespace, vertex.name, vertex.kind


def describe_policy_denial(dependency: Dependency, graph: Graph) -> tuple[str, str]:
    """Return whether NetworkPolicies deny *dependency* (as in the column ``refused``) and why, or two empty strings."""
    denial = graph.restrictions.denied.get(dependency)
    if denial is None:
        return "", ""
    return REMOVED if dependency in graph.restrictions.removed else DENIAL_LABELS[denial.state], denial.why


def _dependency_row(dependency: Dependency, graph: Graph) -> DependencyRow:
    """Build the table row for *dependency*, including whether NetworkPolicies deny it and why."""
    refused, refused_by = describe_policy_denial(dependency, graph)
    return DependencyRow(
        namespace=dependency.source.namespace,
        from_=format_vertex(dependency.source),
        to=format_vertex(dependency.target),
        to_namespace=dependency.target.namespace,
        kind=dependency.kind,
        start=dependency.is_startup_dependency,
        group=dependency.group,
        enough=dependency.enough,
        older_than_s=dependency.older_than_s,
        source=describe_origin(dependency),
        why=dependency.why,
        refused=refused,
        refused_by=refused_by,
    )
