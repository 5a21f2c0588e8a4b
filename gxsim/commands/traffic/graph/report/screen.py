"""The report of ``gxsim graph``: what each workload depends on."""

from collections import Counter
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.commands.traffic.graph.graph import (
    DENIED,
    DEPENDENCIES,
    DEPENDENCY_COVERAGE,
    UNCONFIRMED,
    GraphAnswer,
    describe_origin,
    describe_policy_denial,
    format_vertex,
)
from gxsim.model.base.notes import ABOUT_SERVICES
from gxsim.model.spec.dependencies import START
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import counted, duration, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, headings, row
from gxsim.simulation.dependencies.graph import FROM_OBJECTS, INFERRED, UNKNOWN, Dependency
from gxsim.util.grouping import group_by

MAX_TARGETS_LENGTH = 45  # characters, so that a row fits one line


def graph_answer(result: GraphAnswer) -> Answer:
    """List the dependencies of each workload, starting with those that a NetworkPolicy denies."""
    edges = [edge for edge in result.edges if edge.origin != FROM_OBJECTS]
    return Answer(
        verdict=result.verdict,
        headline=graph_headline(result),
        blocks=list(_list_blocks(result)),
        table=_summary_grid(edges, result.denied),
        details=lambda: [_denied_grid(result), _dependencies_grid(result), _workloads_grid(result)],
        list_tables=lambda: result.tables,
        document=lambda: tables_document("GraphResult", result.tables.values()),
        beginning=result.beginning,
        about=(ABOUT_SERVICES,),
        reports_baseline=True,
        is_namespace_filtered=True,
    )


def graph_headline(result: GraphAnswer) -> str:
    """Return a sentence that counts the configured and inferred dependencies, and those that NetworkPolicies deny."""
    edges = [edge for edge in result.edges if edge.origin != FROM_OBJECTS]
    if not edges:
        return "No dependencies are configured or could be inferred."
    inferred = sum(edge.origin == INFERRED or edge.is_observed for edge in edges)
    total = f"{len(edges)} {plural(len(edges), 'dependency', 'dependencies')}"
    observed = sum(edge.is_observed for edge in edges)
    origins = f"{len(edges) - inferred} configured, {inferred - observed} inferred"
    if observed:
        origins += f", {observed} observed"
    if denied := result.denied:
        return f"NetworkPolicies deny {len(denied)} of {total} ({origins})."
    return f"Found {total} for {counted(len(result.known), 'workload')}: {origins}."


def _list_blocks(result: GraphAnswer) -> Iterator[Block]:
    """Yield a block on the denied dependencies, and one on those that are unknown or only inferred."""
    fixes = list_fixes(result.fixes)
    if denied := result.denied:
        connections = list(dict.fromkeys(f"{edge.source.key} → {edge.target.key}" for edge in denied))
        _, why = describe_policy_denial(denied[0], result.graph)
        title = f"{listed(connections, 2)}: denied by NetworkPolicies"
        yield Block(title=title, why=f"{why.rstrip('.')}.", fixes=select_fixes(fixes, [DENIED]))
    needs = select_fixes(fixes, [UNCONFIRMED])
    if unknown := [workload.key for workload in result.unknown_workloads]:
        title = f"{len(unknown)} of {counted(len(result.known), 'workload')}: dependencies unknown"
        why = f"No host name was found in the manifests of {listed(unknown, 3)}, so gxsim may miss outages there."
        yield Block(title=title, why=why, fixes=needs)
    elif needs:
        why = (
            "They were found as host names in the manifests, so gxsim reports an outage through them only as possible."
        )
        yield Block(title="Inferred dependencies: not confirmed", why=why, fixes=needs)


def _summary_grid(edges: Sequence[Dependency], denied: Sequence[Dependency]) -> Grid:
    """Tabulate the dependencies *edges* with one row per dependent object, those with a *denied* dependency first."""
    denied_edges = set(denied)
    by_source = group_by(sorted(edges, key=lambda edge: edge not in denied_edges), lambda edge: edge.source)
    namespaces = {source.namespace for source in by_source}
    shared = namespaces.pop() if len(namespaces) == 1 else ""
    rows = []
    for source, outgoing in sorted(by_source.items(), key=lambda item: (item[1][0] not in denied_edges, -len(item[1]))):
        names = list(
            dict.fromkeys(edge.target.name + (" (denied)" if edge in denied_edges else "") for edge in outgoing)
        )
        texts = [listed(names, count) for count in range(max(len(names), 2), 1, -1)]
        targets = next((text for text in texts if len(text) <= MAX_TARGETS_LENGTH), texts[-1])
        name = source.key if source.namespace else format_vertex(source)
        inferred = sum(edge.origin == INFERRED or edge.is_observed for edge in outgoing)
        rows.append(
            row(
                source.name if shared else name,
                f"{inferred} of {len(outgoing)}",
                Cell(targets, "bad" if outgoing[0] in denied_edges else ""),
            )
        )
    columns = (
        Heading(f"Object ({shared})" if shared else "Object"),
        Heading("Unconfirmed dependencies", numeric=True, min_terminal_width=104),
        Heading("Depends on"),
    )
    return Grid(name="dependency_summary", title="Dependencies by object", columns=columns, rows=tuple(rows))


def _denied_grid(result: GraphAnswer) -> Grid:
    denials = ((edge, *describe_policy_denial(edge, result.graph)) for edge in result.edges)
    rows = dict.fromkeys(row(edge.source.key, edge.target.key, state, why) for edge, state, why in denials if state)
    columns = (Heading("From"), Heading("To"), Heading("Denied"), Heading("Reason"))
    legend = "A denied dependency that was only inferred is removed from the graph."
    return Grid(name="refused", title="Denied by NetworkPolicies", legend=legend, columns=columns, rows=tuple(rows))


def _dependencies_grid(result: GraphAnswer) -> Grid:
    group_sizes = Counter((edge.source, edge.group) for edge in result.graph.dependencies)
    rows = []
    for edge in result.edges:
        target = (
            format_vertex(edge.target) if edge.target.namespace == edge.source.namespace else edge.target.qualified_name
        )
        kind = f"{edge.kind}, start" if edge.start and edge.kind != START else edge.kind
        if edge.group:
            kind += f" ({edge.enough} of {group_sizes[edge.source, edge.group]})"
        if edge.older_than_s:
            kind += f" (after {duration(edge.older_than_s)})"
        rows.append(
            row(edge.source.namespace, format_vertex(edge.source), target, kind, describe_origin(edge), edge.why)
        )
    columns = headings(DEPENDENCIES, "namespace", "from", "to", "kind", "source", "why")
    return Grid(name="dependencies", title="Dependencies", columns=columns, rows=tuple(rows))


def _workloads_grid(result: GraphAnswer) -> Grid:
    """Tabulate whether the dependencies of each workload are known."""
    rows = tuple(
        row(workload.namespace, format_vertex(workload), Cell(state, "warn" if state == UNKNOWN else ""))
        for workload, state in result.known.items()
    )
    columns = (*headings(DEPENDENCY_COVERAGE, "namespace", "workload"), Heading("Dependencies"))
    legend = "Dependencies are unknown if their host names may be built into the image."
    return Grid(name="workloads", title="Workloads", legend=legend, columns=columns, rows=rows)
