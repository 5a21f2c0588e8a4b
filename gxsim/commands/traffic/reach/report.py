"""The report of ``gxsim reach``: one connection, a file of expectations, or many pairs."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby, islice
from typing import Any

import numpy as np

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.inputs.connectivity.connection import ALLOWED, NOT_IN_SNAPSHOT, ConnectionResult, Ruling
from gxsim.analysis.inputs.connectivity.expected_connections import FAILS, HOLDS, ExpectedConnectionRow
from gxsim.analysis.inputs.connectivity.open_ports import is_proxied, uniform_blocks
from gxsim.analysis.inputs.connectivity.peers import ConnectionPeer, PeerAbbreviator
from gxsim.commands.traffic.reach.fixes import (
    CONNECTION,
    DNS_LOOKUPS,
    EXPECTATIONS,
    MISSING_OBJECTS,
    MISSING_POLICIES,
    list_missing_objects,
)
from gxsim.commands.traffic.reach.reach import CONNECTIONS, ISOLATION, IsolationRow, ReachMatrix, ReachResult
from gxsim.kube.netpol.connections import OpenPorts, PortSet
from gxsim.kube.netpol.ranges import ALL_PORTS
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.network_policy import ACCEPT, DENY, EGRESS, INGRESS
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.sentences import Option, Sentence, as_sentence
from gxsim.util.units import counted

MAX_MATRIX_WORKLOADS = 16  # their columns fit 100 characters
MAX_ROWS = 2_000
MAX_NAMED, MAX_NAMED_IN_DETAILS = 3, 200
EXPECTATION_TONES: dict[str, Tone] = {FAILS: "bad", UNKNOWN: "warn", HOLDS: "good"}  # worst first
SHOW_POLICY = Sentence("Add ", Option("-v"), " for the command that applies the new policy.")
ACTIONS = {ACCEPT: Cell("allows", "good"), DENY: Cell("denies", "bad")}


def reach_answer(reach: ReachResult, *, table: str = "") -> Answer:
    """Report on expected connections, one connection, the peers of one workload, or all pairs, as *reach* holds.

    *table* names the only result table that the caller needs, so the JSON document may omit the others.
    """
    answer = Answer(
        verdict=reach.verdict,
        list_tables=lambda: [reach.connections.name] if reach.has_too_many else reach.tables,
        document=lambda: _document(reach, table),
        beginning=reach.beginning,
        reports_baseline=True,
        is_namespace_filtered=True,
    )
    if reach.expected is not None:
        return _report_expectations(answer, reach, reach.expected)
    if reach.connection is not None:
        return _report_connection(answer, reach, reach.connection)
    if reach.pairs is None:
        return replace(answer, headline=f"Connectivity is unknown: {NOT_IN_SNAPSHOT}.", blocks=[_policies_block(reach)])
    if reach.isolation is None:
        return _report_peers(answer, reach, reach.pairs)
    return _report_overview(answer, reach, reach.pairs, reach.isolation)


def _build_block(reach: ReachResult, subject: str, title: str, why: str) -> Block:
    return Block(title=title, why=why, fixes=select_fixes(list_fixes(reach.fixes), [subject]))


def _policies_block(reach: ReachResult) -> Block:
    why = "Any connection could be denied by a policy that gxsim has not seen."
    return _build_block(reach, MISSING_POLICIES, "NetworkPolicies: not in the snapshot", why)


def _dns_blocks(reach: ReachResult) -> Iterator[Block]:
    if sources := reach.sources_without_dns:
        denial = reach.connection.without_dns if reach.connection else "their NetworkPolicies allow no egress to it"
        title = f"{listed(sources, MAX_NAMED)}: cannot resolve host names"
        yield _build_block(reach, DNS_LOOKUPS, title, f"Cluster DNS is denied: {denial}.")


def _document(reach: ReachResult, table: str) -> dict[str, Any]:
    """Build the JSON document. If *table* names the isolation table, include only that one.

    Otherwise it raises an error if there are too many connections to list.
    """
    if table == ISOLATION.name and reach.isolation is not None:
        return tables_document("ReachResult", [reach.isolation])
    tables = [reach.connections] if reach.has_too_many else reach.tables.values()  # the former raises
    if (connection := reach.connection) is None:
        return tables_document("ReachResult", tables)
    return tables_document(
        "ReachResult", tables, verdict=connection.verdict, why=connection.why, patch=list(connection.patch)
    )


def _format_port_set(ports: PortSet) -> str:
    return "all ports" if ports == ALL_PORTS else str(ports)


def _format_ports(ports: OpenPorts) -> str:
    """Format the ports that are certainly open, then those that may be, as in ``TCP 80, maybe UDP 53``."""
    parts = [_format_port_set(ports.certain)] if ports.certain else []
    if uncertain := ports.possible - ports.certain:
        is_rest = ports.certain and ports.possible == ALL_PORTS
        parts.append(f"maybe {'all others' if is_rest else _format_port_set(uncertain)}")
    return ", ".join(parts)


def _report_connection(answer: Answer, reach: ReachResult, connection: ConnectionResult) -> Answer:
    """Return *answer* with the verdict on one *connection* and the policies that decide it."""
    ports = str(connection.asked or "any port")
    if not connection.asked and connection.ports.certain:
        ports = _format_ports(connection.ports)
    translated = connection.at_pods and connection.at_pods != (connection.asked or connection.ports.certain)
    if is_proxied(connection.target) and translated:
        ports += f" (targetPort {connection.at_pods})"
    headline = f"{connection.source.key} → {connection.target.key} on {ports}"
    if connection.verdict == ALLOWED and connection.without_dns:
        headline += ", but only by IP address"
    columns = tuple(map(Heading, ("Side", "Action", "Ports", "Policy and rule", "Where")))
    rows = tuple(map(_ruling_row, sorted(connection.rulings, key=lambda ruling: ruling.side != EGRESS)))
    return replace(
        answer,
        status=connection.verdict.upper(),
        headline=f"{headline}.",
        table=Grid(name="rulings", title="Policies", columns=columns, rows=rows),
        blocks=[*_connection_blocks(reach, connection), *_dns_blocks(reach)],
        foot=Foot(checked=list(_describe_allowed_ways(connection)), more=[SHOW_POLICY] if connection.patch else []),
    )


def _ruling_row(ruling: Ruling) -> tuple[Cell, ...]:
    """Build the table row that shows how a policy, or the lack of one, treats the egress or ingress side."""
    action = ACTIONS.get(ruling.action, Cell("passes"))
    if ruling.policy is None:
        return row(ruling.side, action, _format_port_set(ruling.ports), "none applies", "")
    rule = ruling.rule.path if ruling.rule else "no rule matches"
    policy = ruling.policy.title.removeprefix("NetworkPolicy ")
    return row(ruling.side, action, _format_port_set(ruling.ports), f"{policy} ({rule})", ruling.place)


def _connection_blocks(reach: ReachResult, connection: ConnectionResult) -> Iterator[Block]:
    """Yield a block on *connection*, unless it is allowed."""
    if not reach.is_known:
        yield _policies_block(reach)
    elif connection.verdict != ALLOWED:
        why = as_sentence(connection.why)
        if connection.asked and connection.rulings and connection.ports.certain:
            why += f" Open ports: {_format_ports(connection.ports)}."
        title = f"Connection from {connection.source.key} to {connection.target.key}: {connection.verdict}"
        yield _build_block(reach, CONNECTION, title, why)


def _describe_allowed_ways(connection: ConnectionResult) -> Iterator[str]:
    """Yield why *connection* is allowed, if the table does not show that, and where it can enter the cluster."""
    if connection.verdict == ALLOWED and connection.why and (connection.entrances or not connection.rulings):
        yield as_sentence(connection.why)
    for (service, port, nodes), node_port in connection.entrances:
        number = f"nodePort {node_port}" if node_port else f"port {port.port}"
        names = listed([node.vertex.name for node in nodes], MAX_NAMED)
        yield f"The entry point is {service.type} Service {service.key}, {number} on {names}."


def _report_expectations(answer: Answer, reach: ReachResult, expected: Table[ExpectedConnectionRow]) -> Answer:
    """Return *answer* with the verdict on the *expected* connections, and a table of the unmet ones."""
    results = sorted(expected.records(), key=lambda result: list(EXPECTATION_TONES).index(result.verdict))
    failing, unknown = (sum(result.verdict == verdict for result in results) for verdict in (FAILS, UNKNOWN))
    total = counted(len(results), "expectation")
    headline = f"{len(results)} of {total} {plural(len(results), 'holds', 'hold')}."
    if failing:
        headline = f"{failing} of {total} {plural(failing, 'fails', 'fail')}."
    elif unknown:
        headline = f"{unknown} of {total} cannot be checked."
    unmet = [result for result in results if result.verdict != HOLDS]
    grid = draw_table(
        expected,
        "Unmet expectations",
        (Heading("Result"), lambda result: Cell(result.verdict, EXPECTATION_TONES[result.verdict])),
        (Heading("Line", True), lambda result: str(result.line)),
        (Heading("Expectation"), lambda result: result.expectation),
        (
            Heading("Pairs that fail", True),
            lambda result: f"{result.failing} of {result.pairs}" if result.pairs else "–",
        ),
        rows=unmet,
    )
    return replace(
        answer,
        status="FAILED" if failing else "",
        headline=headline,
        table=grid,
        blocks=list(_expectation_blocks(reach, expected, unmet)),
        details=lambda: [_expectations_grid(expected)],
    )


def _expectation_blocks(
    reach: ReachResult, expected: Table[ExpectedConnectionRow], unmet: Sequence[ExpectedConnectionRow]
) -> Iterator[Block]:
    """Yield a block on the first expectation that fails, and one on the objects that the input lacks."""
    if unmet and (first := unmet[0]).failing:
        outcome = "fails" if first.verdict == FAILS else "cannot be checked"
        title = f"Line {first.line} ({first.expectation}): {outcome}"
        yield _build_block(reach, EXPECTATIONS if first.verdict == FAILS else MISSING_POLICIES, title, f"{first.why}.")
    if names := list_missing_objects(expected):
        why = "An expectation cannot be checked without the objects that it names."
        yield _build_block(reach, MISSING_OBJECTS, f"{listed(names)}: not in the input", why)


def _expectations_grid(expected: Table[ExpectedConnectionRow]) -> Grid:
    return draw_table(
        expected,
        "All expectations",
        (Heading("Line", True), lambda result: str(result.line)),
        (Heading("Expectation"), lambda result: result.expectation),
        (Heading("Result"), lambda result: Cell(result.verdict, EXPECTATION_TONES[result.verdict])),
        (Heading("Reason or comment"), lambda result: result.why or result.comment),
    )


def _report_peers(answer: Answer, reach: ReachResult, pairs: ReachMatrix) -> Answer:
    """Return *answer* with the workloads that one source can connect to, or that can connect to one target."""
    *workloads_open, is_outside_open = pairs.are_open.ravel().tolist()
    peers = f"{sum(workloads_open)} of {counted(len(workloads_open), 'workload')}"
    if reach.namespace:
        peers += f" in {reach.namespace}"
    port = f" on {reach.asked}" if reach.asked else ""
    party = reach.source or pairs.targets[0]
    if reach.source:
        headline = f"{party.key} can connect to {peers}{port}."
        outside = f"It {'can' if is_outside_open else 'cannot'} connect to external hosts."
    else:
        headline = f"{peers} can connect to {party.key}{port}."
        outside = f"External hosts {'can' if is_outside_open else 'cannot'} connect."
    grid = _ports_grid(pairs, MAX_NAMED)
    peer_column = 1 if reach.source else 0
    rows = tuple((cells[peer_column], cells[-1]) for cells in grid.rows)
    return replace(
        answer,
        headline=headline,
        table=replace(grid, columns=(grid.columns[peer_column], grid.columns[-1]), rows=rows),
        foot=Foot(checked=() if party.is_outside else [outside]),
        details=lambda: [_ports_grid(pairs, MAX_NAMED_IN_DETAILS)],
    )


def _report_overview(answer: Answer, reach: ReachResult, pairs: ReachMatrix, isolation: Table[IsolationRow]) -> Answer:
    """Return *answer* with a summary of which workloads can connect to each other."""
    workloads, in_scope = len(pairs.sources) - 1, len(isolation)
    if not in_scope:
        return replace(answer, headline=f"{reach.namespace or 'The input'} has no workloads.")
    if not reach.policies:
        return replace(
            answer, headline=f"No NetworkPolicy applies: {counted(workloads, 'workload')} can connect freely."
        )
    connected, possible = int(pairs.are_open[:-1, :-1].sum()), workloads**2 - (workloads - in_scope) ** 2
    scope = f" involving {reach.namespace}" if reach.namespace else ""
    port = f" on {reach.asked}" if reach.asked else ""
    policies = f"{reach.policies} {plural(reach.policies, 'policy', 'policies')}"
    is_small = in_scope <= MAX_MATRIX_WORKLOADS

    def details() -> Iterator[Grid]:
        if is_small:
            yield _matrix_grid(pairs, reach.namespace)
        yield _ports_grid(pairs, MAX_NAMED_IN_DETAILS)
        yield _isolation_grid(isolation)

    return replace(
        answer,
        headline=f"{connected:,} of {possible:,} workload pairs{scope} can connect{port} under {policies}.",
        table=_ports_grid(pairs, MAX_NAMED) if is_small else _namespaces_grid(pairs, isolation),
        blocks=list(_dns_blocks(reach)),
        foot=Foot(checked=list(_describe_unrestricted(isolation))),
        details=details,
    )


def _describe_unrestricted(isolation: Table[IsolationRow]) -> Iterator[str]:
    for side, direction in ((INGRESS, "to"), (EGRESS, "from")):
        if names := [workload.workload for workload in isolation.records() if not workload.is_isolated(side)]:
            yield f"No policy restricts connections {direction} {listed(names, MAX_NAMED)}."


def _isolation_grid(isolation: Table[IsolationRow]) -> Grid:
    return draw_table(
        isolation,
        "Isolation",
        (Heading("Workload"), lambda workload: workload.workload),
        (Heading("Ingress"), lambda workload: "isolated" if workload.ingress_isolated else Cell("open", "warn")),
        (Heading("Egress"), lambda workload: "isolated" if workload.egress_isolated else Cell("open", "warn")),
        (Heading("DNS"), lambda workload: Cell("denied", "bad") if workload.without_dns else ""),
    )


def _matrix_cell(ports: OpenPorts) -> Cell:
    if ports.certain:
        return Cell("•", "good")
    return Cell("?", "warn") if ports.possible else Cell("·", "quiet")


def _matrix_grid(pairs: ReachMatrix, namespace: str) -> Grid:
    """Draw which workloads in *namespace* (all if it is empty) and external hosts can connect, from row to column."""
    shown = [
        index
        for index, party in enumerate(pairs.sources)
        if party.is_outside or namespace in ("", party.vertex.namespace)
    ]
    cells = [_matrix_cell(ports) for ports in pairs.matrix.ports]
    rows = tuple(
        row(f"{number:>2} {pairs.sources[index].key}", *(cells[code] for code in pairs.matrix.codes[index, shown]))
        for number, index in enumerate(shown, 1)
    )
    return Grid(
        name=CONNECTIONS.name,
        title="Connectivity from row to column",
        legend="• allowed, · denied, ? partly allowed or unknown.",
        columns=(
            Heading("From"),
            *(Heading(str(number), keep_if_constant=True) for number in range(1, len(shown) + 1)),
        ),
        rows=rows,
    )


def _ports_grid(pairs: ReachMatrix, max_named: int) -> Grid:
    """Tabulate open ports, with one row for all sources that reach the same ports of the same targets.

    *max_named* limits the number of names in a cell.
    """
    short_names = PeerAbbreviator(max(pairs.sources, pairs.targets, key=len))
    blocks = list(islice(uniform_blocks(np.where(pairs.are_open, pairs.matrix.codes, -1)), MAX_ROWS + 1))

    def name(parties: Sequence[ConnectionPeer], indexes: Sequence[int]) -> str:
        if len(parties) == 1:
            return parties[0].key
        return listed(list(short_names.abbreviate(parties[index] for index in indexes)), max_named)

    rows = tuple(
        row(name(pairs.sources, sources), name(pairs.targets, targets), _format_ports(pairs.matrix.ports[code]))
        for sources, targets, code in blocks[:MAX_ROWS]
    )
    return Grid(
        name=CONNECTIONS.name,
        title="Open ports",
        legend=f"Showing the first {MAX_ROWS:,} rows; use -o csv for all." if len(blocks) > MAX_ROWS else "",
        columns=tuple(Heading(title, keep_if_constant=True) for title in ("From", "To", "Ports")),
        rows=rows,
    )


def _namespaces_grid(pairs: ReachMatrix, isolation: Table[IsolationRow]) -> Grid:
    """Tabulate per namespace how many workloads are isolated, and which other namespaces can connect in or out."""
    namespaces = [party.vertex.namespace or "outside" for party in pairs.sources]
    last = len(namespaces) - 1
    starts = [index for index, name in enumerate(namespaces) if index in (0, last) or name != namespaces[index - 1]]
    names = [namespaces[index] for index in starts]
    # A host-network pod always reaches the pods of its node, which says nothing about the policies.
    is_host_network = np.array([[party.ends[0].host_network] for party in pairs.sources])
    are_open = np.where(is_host_network, pairs.matrix.where(ALL_PORTS, certain=True), pairs.are_open)
    are_open = np.logical_or.reduceat(np.logical_or.reduceat(are_open, starts, axis=0), starts, axis=1)

    def name_peers(namespace_index: int, is_open: np.ndarray) -> str:
        peers = [names[index] for index in np.flatnonzero(is_open).tolist() if index != namespace_index]
        return "all" if len(peers) == len(names) - 1 else listed(peers, 2)

    rows = []
    for namespace, group in groupby(isolation.records(), lambda workload: namespace_in(workload.workload)):
        workloads, index = list(group), names.index(namespace)
        isolated = (sum(workload.is_isolated(side) for workload in workloads) for side in (INGRESS, EGRESS))
        shares = (f"{count} of {len(workloads)}" for count in isolated)
        rows.append(row(namespace, *shares, name_peers(index, are_open[:, index]), name_peers(index, are_open[index])))
    columns = (
        Heading("Namespace"),
        Heading("Workloads with restricted ingress", numeric=True),
        Heading("Workloads with restricted egress", numeric=True),
        Heading("Reachable from"),
        Heading("Can reach"),
    )
    return Grid(name=ISOLATION.name, title="Namespaces", columns=columns, rows=tuple(rows))
