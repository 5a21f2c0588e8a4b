"""The dependency graph as a Model that the user can correct."""

from collections.abc import Callable, Iterator
from dataclasses import fields

from gxsim.commands.traffic.graph.graph import GraphAnswer, format_vertex
from gxsim.loader.scenario.kinds import API_VERSION
from gxsim.model.base.fields import unit_of, yaml_name
from gxsim.model.spec import dependencies as kinds
from gxsim.model.spec.dependencies import NOTHING, Need
from gxsim.report.common.model_file import file_value, scalar
from gxsim.simulation.dependencies.declared import INFERRED_KINDS
from gxsim.simulation.dependencies.graph import INFERRED, Dependency, Vertex

HOW_TO_CORRECT = """\
# The dependencies of each workload. Correct this list and pass it back with -f; unchanged, it changes no result.
#   label: inferred  Found in the manifests, so an outage is only possible. Remove the label to confirm it.
#   label: observed  The same, but seen by tracing or a service mesh.
#   kind: none       Marks a wrong dependency. A deleted entry would be inferred again.
#   to: nothing      The workload has no dependencies other than those listed.
# Other kinds: answer, start, ready, alive, degrades, asynchronous, telemetry (docs/concepts/simulation.md)."""


def model_lines(answer: GraphAnswer) -> Iterator[str]:
    """Yield a Model with all dependencies. Workloads with unknown dependencies appear as comments."""
    entries = need_entries(answer)
    yield from HOW_TO_CORRECT.splitlines()
    yield from (f"apiVersion: {API_VERSION}", "kind: Model", "metadata: {name: needs}", "spec:")
    yield "  needs:" if entries else "  needs: []  # remove the brackets before you add an entry"
    yield from (f"    - {entry}" for entry in entries)
    if unknown := unknown_need_entries(answer):
        yield "    # Dependencies unknown: uncomment each entry, and replace `nothing` with a Service if there is one."
        yield from (f"    # - {entry}" for entry in unknown)


def need_entries(answer: GraphAnswer) -> list[str]:
    """Return the configured and inferred dependencies, each as one line of YAML."""
    configured = [
        need for need in answer.needs if not (need.label in kinds.UNCONFIRMED_LABELS and need.kind in INFERRED_KINDS)
    ]
    name_of = _workload_namer(answer)
    inferred = dict.fromkeys(
        _entry(_need(edge, name_of(edge.source))) for edge in answer.edges if edge.origin == INFERRED
    )
    return [*dict.fromkeys(entry for entry in map(_entry, configured) if entry not in inferred), *inferred]


def unknown_need_entries(answer: GraphAnswer) -> list[str]:
    """Return a `to: nothing` entry for each workload whose dependencies are unknown."""
    name_of = _workload_namer(answer)
    return [_entry(Need(workload=name_of(workload), to=NOTHING)) for workload in answer.unknown_workloads]


def _workload_namer(answer: GraphAnswer) -> Callable[[Vertex], str]:
    """Return a function that names a workload, with its namespace only if the graph has several."""
    spans_namespaces = len({workload.namespace for workload in answer.graph.workloads}) > 1
    return lambda workload: workload.qualified_name if spans_namespaces else format_vertex(workload)


def _need(edge: Dependency, workload: str) -> Need:
    """Convert the dependency *edge* of *workload* to a Model entry that is labelled as inferred or observed."""
    return Need(
        workload=workload,
        to=format_vertex(edge.target),
        namespace="" if edge.target.namespace == edge.source.namespace else edge.target.namespace,
        kind=edge.kind,
        start=edge.start,
        group=edge.group,
        enough=edge.enough,
        label=kinds.OBSERVED if edge.is_observed else kinds.INFERRED,
        source=edge.why,
    )


def _entry(need: Need) -> str:
    """Format *need* as one line of YAML. Fields at their default are omitted, except for the kind."""
    default = Need(workload="", to="", kind=kinds.ANSWER if need.to == NOTHING else "")
    pairs = []
    for field in fields(Need):
        if (value := getattr(need, field.name)) != getattr(default, field.name):
            key = yaml_name(field.name, field.metadata["name"])
            pairs.append(f"{key}: {scalar(file_value(value, unit_of(field.name)))}")
    return "{" + ", ".join(pairs) + "}"
