"""``gxsim reach``: which connections the network policies allow.

Firewalls, loadBalancerSourceRanges and whether a process listens on the port are not modelled.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.case import Input, Scheduler, resolve_case
from gxsim.analysis.inputs.connectivity.connection import (
    ALLOWED,
    DENIED,
    PARTLY,
    ConnectionResult,
    Ruling,
    evaluate_connection,
    lacks_policies,
    parse_ports,
    port_verdict,
    service_ports,
    to_service_ports,
    unknown_connection,
)
from gxsim.analysis.inputs.connectivity.expected_connections import (
    FAILS,
    HOLDS,
    ExpectedConnectionRow,
    check_expected_connections,
)
from gxsim.analysis.inputs.connectivity.open_ports import (
    CLOSED,
    DNS_PORT,
    ConnectionEvaluator,
    PortMatrix,
    is_proxied,
)
from gxsim.analysis.inputs.connectivity.peers import OUTSIDE, ConnectionPeer, ConnectionPeers
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.input_summary import PENDING_PODS, REJECTED_PODS, InputSummary
from gxsim.commands.traffic.reach.fixes import find_fixes
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.netpol.connections import OpenPorts, PortSet
from gxsim.kube.netpol.ranges import ALL_PORTS
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Action, NoGap, Note, missing_kind_note
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.dependencies.graph import service_vertex

MAX_CONNECTIONS = 500_000  # rows; this many take about 200 MB of memory as JSON


class ReachableRow(Row, frozen=True):
    """Pairs that can connect; with both --from and --to, that pair even if denied."""

    from_: Annotated[str, "Source workload as namespace/name, or a pod, node, address or outside"]
    from_kind: Annotated[str, "Kind of the source"]
    to: Annotated[str, "Target in the same form, or a Service"]
    to_kind: Annotated[str, "Kind of the target"]
    verdict: Annotated[str, "allowed, denied, partly allowed or unknown"]
    ports: Annotated[str, "Ports that are certainly open to all pods, such as TCP 80,443"]
    maybe_ports: Annotated[str, "Other ports that may be open, or are open to only some pods or addresses"]


CONNECTIONS = TableSchema.of(ReachableRow, "connections", given_by=("gxsim reach",))


class IsolationRow(Row, frozen=True):
    """Network isolation of each workload."""

    workload: Annotated[str, "Namespace and name of the workload"]
    kind: Annotated[str, "Kind of the workload"]
    ingress_isolated: Annotated[bool, "Whether a policy restricts the connections to its pods"]
    egress_isolated: Annotated[bool, "Whether a policy restricts the connections from its pods"]
    sources: Annotated[int, "Number of workloads that can connect to it"]
    targets: Annotated[int, "Number of workloads that it can connect to"]
    without_dns: Annotated[bool, "Whether policies deny its lookups to cluster DNS"]

    def is_isolated(self, side: str) -> bool:
        """Return True if a policy restricts the *side*, ingress or egress."""
        return self.ingress_isolated if side == INGRESS else self.egress_isolated


ISOLATION = TableSchema.of(IsolationRow, "isolation", given_by=("gxsim reach",))


class RulingRow(Row, frozen=True):
    """Policies and rules that decide one connection."""

    side: Annotated[str, "egress of the source, or ingress of the target"]
    action: Annotated[str, "Accept, Deny or Pass"]
    ports: Annotated[str, "Ports of the target pods"]
    policy: Annotated[str, "Kind and name of the policy; empty if none restricts this side"]
    rule: Annotated[str, "Rule, such as ingress[0]; empty if the policy isolates the side and no rule matches"]
    file: Annotated[str, "The file of the policy"]
    line: Annotated[int | None, "The line of the rule, or else of the policy"]


RULINGS = TableSchema.of(RulingRow, "rulings", given_by=("gxsim reach --from A --to B",))


class ReachMatrix(Struct, frozen=True, kw_only=True):
    """The open ports, among those asked for, of every pair of *sources* and *targets*."""

    sources: Sequence[ConnectionPeer]
    targets: Sequence[ConnectionPeer]
    matrix: PortMatrix

    @property
    def are_open(self) -> NDArray[np.bool_]:
        """A (sources, targets) mask of the pairs that may have an open port."""
        return self.matrix.where(ALL_PORTS)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReachResult(CommandResult):
    """The result of ``reach``: one ``connection``, the ``expected`` ones, or all ``pairs`` with their ``isolation``.

    ``source``, ``target`` and ``asked`` (the ports) repeat the query. ``policies`` counts the enforced policies.
    ``is_known`` is False if a snapshot lacks the NetworkPolicies.
    """

    beginning: InputSummary
    policies: int
    is_known: bool = True
    namespace: str = ""
    source: ConnectionPeer | None = None
    target: ConnectionPeer | None = None
    asked: PortSet | None = None
    connection: ConnectionResult | None = None
    expected: Table[ExpectedConnectionRow] | None = None
    pairs: ReachMatrix | None = field(default=None, repr=False)
    isolation: Table[IsolationRow] | None = None
    fixes: Table[FixRow] = field(default_factory=lambda: tabulate_fixes(()))

    @property
    def allowed(self) -> bool | None:
        """Whether the single connection is allowed for all pods; None if unknown or if the query has no single one."""
        if self.connection is None or self.connection.verdict == UNKNOWN:
            return None
        return self.connection.verdict == ALLOWED

    @property
    def fails(self) -> bool:
        """Whether the single connection is not allowed, an expectation does not hold, or the answer is unknown."""
        if self.expected is not None:
            return any(line.verdict != HOLDS for line in self.expected.records())
        return not self.allowed if self.connection else not self.is_known

    def __bool__(self) -> bool:
        """Return True if the connection is allowed, all expectations hold, or any pair may connect.

        Unknown is False.
        """
        return not self.fails and (self.pairs is None or bool(self.pairs.are_open.any()))

    @property
    def sources_without_dns(self) -> list[str]:
        """The source of the single connection, or else all workloads, whose DNS lookups a policy denies."""
        if self.connection:
            return [self.connection.source.key] if self.connection.without_dns else []
        workloads = () if self.isolation is None else self.isolation.records()
        return [workload.workload for workload in workloads if workload.without_dns]

    @property
    def has_too_many(self) -> bool:
        """Whether more than MAX_CONNECTIONS pairs may connect."""
        return self.pairs is not None and int(np.count_nonzero(self.pairs.are_open)) > MAX_CONNECTIONS

    @property
    def connections(self) -> Table[ReachableRow]:
        """The pairs that may connect. Raises ScenarioError if there are more than MAX_CONNECTIONS."""
        if self.has_too_many:
            problem = f"more than {MAX_CONNECTIONS:,} pairs can connect; narrow the query with "
            raise ScenarioError(
                "connections", problem, Argument("namespace", "NAME"), ", or ask for the table isolation"
            )
        if connection := self.connection:
            ports = _format_open_ports(connection.ports, connection.asked)
            return CONNECTIONS.build([_connection_row(connection.source, connection.target, connection.verdict, ports)])
        return CONNECTIONS.build(_rows(self.pairs, self.asked) if self.pairs else ())

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The tables by name. ``connections`` is omitted if it would be too large."""
        if self.expected is not None:
            return tables_by_name(self.expected, self.fixes)
        rulings = RULINGS.build(map(_ruling_row, self.connection.rulings)) if self.connection else None
        tables = (None if self.has_too_many else self.connections, rulings, self.isolation, self.fixes)
        return tables_by_name(*(table for table in tables if table is not None))

    @property
    def harm(self) -> Verdict | None:
        """BLOCKED if the connection is denied or an expectation fails. A listing has none, unless it is UNKNOWN."""
        if self.expected is not None:
            outcomes = {line.verdict for line in self.expected.records()}
            return derive_verdict(is_blocked=FAILS in outcomes, is_uncertain=UNKNOWN in outcomes)
        if self.connection is None:
            return Verdict.UNKNOWN if self.pairs is None else None
        return derive_verdict(
            is_blocked=self.connection.verdict == DENIED,
            is_degraded=self.connection.verdict == PARTLY,
            is_uncertain=self.connection.verdict == UNKNOWN,
            has_warnings=bool(self.connection.without_dns),
        )


def reach(
    paths: Input,
    source: str = "",
    target: str = "",
    port: int | str | None = None,
    *,
    namespace: str = "",
    expect: str | Path | None = None,
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> ReachResult:
    """Check whether the network policies allow a connection, and find the rules that decide it.

    Parameters
    ----------
    paths : Case, str, Path or sequence of paths
        A snapshot or manifests. Nodes are not required.
    source, target : str, optional
        A workload, a Service (``svc/cart``), a pod, a node, an address, a CIDR or ``outside``. If one is omitted, all
        workloads take its place.
    port : int or str, optional
        The ports, such as ``443``, ``53/UDP`` or ``3001-3007,8080``. By default any open port counts.
    namespace : str, optional
        Look names up in this namespace first, and list only the pairs that have a workload in it.
    expect : str or Path, optional
        A file of lines such as ``shop/web -> shop/cart on 8080 allowed``, to check instead of a single query.
    node_shapes, scheduler, variables, strict : optional
        As for ``load``.

    Returns
    -------
    ReachResult
        ``allowed`` (True, False, or None if unknown) and the tables ``connections``, ``rulings``, ``isolation`` or
        ``expected_connections``, depending on the query.

    Raises
    ------
    ScenarioError
        If the input is invalid, or a name or port is unknown.

    Examples
    --------
    >>> gxsim.reach("shop.yaml", "web", "svc/cart", 8080).allowed
    True
    """
    asked = _parse_port_argument(port)
    if expect is not None and (source or target or asked or namespace):
        raise ScenarioError(Argument("expect"), "cannot be combined with a source, target, port or namespace")
    case = resolve_case(paths, LoadOptions(node_shapes, scheduler, variables, strict=strict))
    if namespace and namespace not in case.cluster.namespaces:
        hint = suggest_name(namespace, sorted(case.cluster.namespaces))
        raise ScenarioError(Argument("namespace", namespace), f"the input has no such namespace; {hint}")
    placed = place_case(case)
    parties, locations = ConnectionPeers(placed.state), SourceLocations(case)
    connections = ConnectionEvaluator(parties)
    beginning = placed.beginning.touching(Action.READ_RULES)
    answer = ReachResult(beginning=beginning, policies=len(parties.policies.in_force), namespace=namespace)
    if expect is not None:
        answer = replace(answer, expected=check_expected_connections(connections, locations, Path(expect).expanduser()))
        return _with_fixes(_with_notes(answer, connections))
    source_party = parties.resolve(source, Argument("source", source), namespace) if source else None
    target_party = parties.resolve(target, Argument("target", target), namespace) if target else None
    if target_party:
        if target in (target_party.key, target_party.vertex.name):
            target_party = _disambiguate_by_port(parties, target_party, asked)
        asked = to_service_ports(target_party, asked, locations, Argument("port", str(port)))
    involved = (source_party, target_party) if source_party and target_party else (*parties.workloads.values(),)
    is_known = not lacks_policies(placed.state.cluster, involved)
    answer = replace(answer, source=source_party, target=target_party, asked=asked, is_known=is_known)
    if source_party and target_party and not is_known:
        answer = replace(answer, connection=unknown_connection(source_party, target_party, asked))
    elif source_party and target_party:
        connection = evaluate_connection(connections, locations, source=source_party, target=target_party, asked=asked)
        answer = replace(answer, connection=connection)
    elif is_known:
        answer = _with_pairs(answer, connections)
    return _with_fixes(_with_notes(answer, connections))


def _with_fixes(answer: ReachResult) -> ReachResult:
    fixes = find_fixes(answer.connection, answer.expected, answer.sources_without_dns, is_known=answer.is_known)
    return replace(answer, fixes=tabulate_fixes([*fixes, *list_gap_needs(answer.beginning)]))


def _parse_port_argument(port: int | str | None) -> PortSet | None:
    try:
        return None if port is None else parse_ports(str(port))
    except ValueError as error:
        raise ScenarioError(Argument("port"), str(error)) from None


def _disambiguate_by_port(parties: ConnectionPeers, workload: ConnectionPeer, asked: PortSet | None) -> ConnectionPeer:
    """Choose between *workload* and the Service of the same name in front of it, by the ports *asked*.

    Return the Service if all these ports are Service ports and none is a targetPort, and otherwise *workload*.
    """
    service = parties.services.get(service_vertex(workload.vertex.key))
    if asked is None or service is None or not is_proxied(service) or workload not in parties.backends(service.vertex):
        return workload
    ports = service_ports(service, None)
    service_port_set = PortSet.union(PortSet.of(port.protocol, port.port) for port in ports)
    numbers = ((port.protocol, end.resolve_target_port(port)) for port in ports for end in workload.ends)
    pod_port_set = PortSet.union(PortSet.of(protocol, number) for protocol, number in numbers if number)
    return service if asked <= service_port_set - pod_port_set else workload


def _with_pairs(answer: ReachResult, connections: ConnectionEvaluator) -> ReachResult:
    """Add the connection matrix to *answer*: one row if it has a source, one column if a target, else all pairs."""
    workloads, source, target = list(connections.parties.workloads.values()), answer.source, answer.target
    in_namespace = [party for party in workloads if answer.namespace in ("", party.vertex.namespace)]
    everything = [*(in_namespace if source or target else workloads), OUTSIDE]
    sources, targets = [source] if source else everything, [target] if target else everything
    codes, ports = connections.matrix(sources, targets)
    asked = answer.asked or ALL_PORTS
    ports = [*(OpenPorts(open_ports.certain & asked, open_ports.possible & asked) for open_ports in ports), CLOSED]
    codes[np.ix_([party.is_outside for party in sources], [party.is_outside for party in targets])] = len(ports) - 1
    if answer.namespace and not (source or target):
        is_other = [party.vertex.namespace != answer.namespace for party in everything]
        codes[np.ix_(is_other, is_other)] = len(ports) - 1
    pairs = ReachMatrix(sources=sources, targets=targets, matrix=PortMatrix(codes, ports))
    isolation = None if source or target else ISOLATION.build(_isolation_rows(connections, pairs, answer.namespace))
    return replace(answer, pairs=pairs, isolation=isolation)


def _isolation_rows(connections: ConnectionEvaluator, pairs: ReachMatrix, namespace: str) -> Iterator[IsolationRow]:
    """Yield the rows of the table ``isolation``. The last source and target in *pairs* is ``outside``."""
    workloads, are_open = pairs.sources[:-1], pairs.are_open[:-1, :-1]
    sources, targets, dns_denied = are_open.sum(axis=0), are_open.sum(axis=1), connections.dns_denied(workloads)
    for row, party in enumerate(workloads):
        if namespace in ("", party.vertex.namespace):
            yield IsolationRow(
                workload=party.key,
                kind=party.vertex.kind,
                ingress_isolated=connections.is_isolated(party, INGRESS),
                egress_isolated=connections.is_isolated(party, EGRESS),
                sources=int(sources[row]),
                targets=int(targets[row]),
                without_dns=bool(dns_denied[row]),
            )


def _with_notes(answer: ReachResult, connections: ConnectionEvaluator) -> ReachResult:
    """Add the notes on policies to *answer*, and drop those on pod health, which does not affect connectivity."""
    cluster = connections.parties.state.cluster
    beginning = replace(answer.beginning, refused=REJECTED_PODS.build(()), unready_services=())
    notes = [*connections.policies.notes]
    if lacks_policies(cluster, connections.parties.workloads.values()):
        notes.append(
            missing_kind_note(
                "NetworkPolicy", "NetworkPolicies", "which connections are allowed is unknown", gap=NoGap.JUDGED
            )
        )
    if connections.is_dns_assumed and answer.sources_without_dns:
        reason = f"not in the input; assumed to have the label k8s-app=kube-dns in kube-system, and UDP {DNS_PORT.port}"
        notes.append(Note(category=ASSUMED, subject="DNS pods", reason=reason))
    if not cluster.nodes:
        beginning = replace(beginning, pending=PENDING_PODS.build(()))
    return replace(answer, beginning=beginning.with_notes(notes))


def _connection_row(
    source: ConnectionPeer, target: ConnectionPeer, verdict: str, ports: tuple[str, str]
) -> ReachableRow:
    return ReachableRow(source.key, source.vertex.kind, target.key, target.vertex.kind, verdict, *ports)


def _format_open_ports(ports: OpenPorts, asked: PortSet | None) -> tuple[str, str]:
    """Format the ports among *asked* that are surely open, and those that are only possibly open."""
    certain, maybe = (port_set & (asked or ALL_PORTS) for port_set in (ports.certain, ports.possible - ports.certain))
    return str(certain) if certain else "", str(maybe) if maybe else ""


def _rows(pairs: ReachMatrix, asked: PortSet | None) -> Iterator[ReachableRow]:
    """Yield a row of the table ``connections`` for each pair that may have an open port."""
    # A large cluster has many pairs, so each text is formatted once and shared.
    cells = [(port_verdict(ports, asked), *_format_open_ports(ports, asked)) for ports in pairs.matrix.ports]
    targets = [(target.key, target.vertex.kind) for target in pairs.targets]
    for source, codes, are_open in zip(pairs.sources, pairs.matrix.codes, pairs.are_open, strict=True):
        named = source.key, source.vertex.kind
        for column in np.flatnonzero(are_open).tolist():
            yield ReachableRow(*named, *targets[column], *cells[codes[column]])


def _ruling_row(ruling: Ruling) -> RulingRow:
    file, _, line = ruling.place.rpartition(":")
    return RulingRow(
        side=ruling.side,
        action=ruling.action,
        ports=str(ruling.ports),
        policy=ruling.policy.title if ruling.policy else "",
        rule=ruling.rule.path if ruling.rule else "",
        file=file,
        line=int(line) if line.isdecimal() else None,
    )
