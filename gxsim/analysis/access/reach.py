"""Which pod may connect to which: the function behind ``gxsim reach``."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.connectivity.expected_connections import HOLDS, expected_connections
from gxsim.analysis.connectivity.one_connection import (
    ALLOWED,
    Connection,
    Ruling,
    Written,
    connection_of,
    in_terms_of,
    lacks_policies,
    read_ports,
    service_ports,
    unknown_connection,
    verdict_on,
)
from gxsim.analysis.connectivity.open_ports import CLOSED, DNS_PORT, Connections, Matrix, is_proxied, port_at
from gxsim.analysis.connectivity.peers import OUTSIDE, Parties, Party
from gxsim.analysis.core.arguments import takes_case
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import PENDING_PODS, REFUSED_PODS, Beginning
from gxsim.analysis.core.result import Answer, by_name
from gxsim.analysis.placement.place import place_case
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.netpol.connections import OpenPorts, PortSet
from gxsim.kube.netpol.ranges import ALL_PORTS
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Note, unknown_without
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.dependencies.graph import service_vertex

MOST_CONNECTIONS = 500_000  # rows of the table; JSON of as many takes about 200 MB of memory
CONNECTIONS = TableSchema(
    "connections",
    "Pairs that can connect; with both --from and --to, that pair even if denied",
    (
        Column("from", str, "Source workload as namespace/name, or a pod, node, address or outside"),
        Column("from_kind", str, "Kind of the source"),
        Column("to", str, "Target in the same form, or a Service"),
        Column("to_kind", str, "Kind of the target"),
        Column("verdict", str, "allowed, denied, partly allowed or unknown"),
        Column("ports", str, "Ports that are certainly open to all pods, such as TCP 80,443"),
        Column("maybe_ports", str, "Other ports that may be open, or are open to only some pods or addresses"),
    ),
    given_by=("gxsim reach",),
)
ISOLATION = TableSchema(
    "isolation",
    "Network isolation of each workload",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("kind", str, "Kind of the workload"),
        Column("ingress_isolated", bool, "Whether a policy restricts the connections to its pods"),
        Column("egress_isolated", bool, "Whether a policy restricts the connections from its pods"),
        Column("sources", int, "Number of workloads that can connect to it"),
        Column("targets", int, "Number of workloads that it can connect to"),
        Column("without_dns", bool, "Whether policies deny its lookups to cluster DNS"),
    ),
    given_by=("gxsim reach",),
)
RULINGS = TableSchema(
    "rulings",
    "Policies and rules that decide one connection",
    (
        Column("side", str, "egress of the source, or ingress of the target"),
        Column("action", str, "Accept, Deny or Pass"),
        Column("ports", str, "Ports of the target pods"),
        Column("policy", str, "Kind and name of the policy; empty if none restricts this side"),
        Column("rule", str, "Rule, such as ingress[0]; empty if the policy isolates the side and no rule matches"),
        Column("file", str, "The file of the policy"),
        Column("line", int, "The line of the rule, or else of the policy"),
    ),
    given_by=("gxsim reach --from A --to B",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Pairs:
    """The open ports of all pairs of *sources* and *targets*, of those that were asked for."""

    sources: Sequence[Party]
    targets: Sequence[Party]
    matrix: Matrix

    @property
    def are_open(self) -> NDArray[np.bool_]:
        """(sources, targets) whether a port may be open."""
        return self.matrix.where(ALL_PORTS)


@dataclass(frozen=True, slots=True, kw_only=True)
class Reach(Answer):
    """The answer on one ``connection``, on ``expected`` ones, or on ``pairs`` with the ``isolation`` of workloads.

    ``source`` and ``target`` are the parties that were named, ``asked`` the ports, ``policies`` the number of those in
    force. Without ``is_known`` a snapshot lacks the policies.
    """

    beginning: Beginning
    policies: int
    is_known: bool = True
    namespace: str = ""
    source: Party | None = None
    target: Party | None = None
    asked: PortSet | None = None
    connection: Connection | None = None
    expected: Table | None = None
    pairs: Pairs | None = field(default=None, repr=False)
    isolation: Table | None = None

    @property
    def allowed(self) -> bool | None:
        """Whether the one connection is allowed for all pods; None where that is unknown, or none was asked for."""
        if self.connection is None or self.connection.verdict == UNKNOWN:
            return None
        return self.connection.verdict == ALLOWED

    @property
    def fails(self) -> bool:
        """Whether the one connection is not allowed, an expectation does not hold, or the answer is unknown."""
        if self.expected is not None:
            return any(verdict != HOLDS for verdict in self.expected.columns["verdict"])
        return not self.allowed if self.connection else not self.is_known

    def __bool__(self) -> bool:
        """Whether the connection is allowed, or all expectations hold; of pairs, whether any may connect.

        What is unknown is False.
        """
        return not self.fails and (self.pairs is None or bool(self.pairs.are_open.any()))

    @property
    def has_too_many(self) -> bool:
        """Whether more than MOST_CONNECTIONS pairs may connect."""
        return self.pairs is not None and int(np.count_nonzero(self.pairs.are_open)) > MOST_CONNECTIONS

    @property
    def connections(self) -> Table:
        """The pairs that may connect; raises ScenarioError where there are more than MOST_CONNECTIONS."""
        if self.has_too_many:
            problem = f"more than {MOST_CONNECTIONS:,} pairs can connect; narrow the query with "
            raise ScenarioError(
                "connections", problem, Argument("namespace", "NAME"), ", or ask for the table isolation"
            )
        if one := self.connection:
            ports = _cells(one.ports, one.asked) | {"verdict": one.verdict}
            return CONNECTIONS.table([_named(one.source, one.target) | ports])
        return CONNECTIONS.table(_rows(self.pairs, self.asked) if self.pairs else ())

    @property
    def tables(self) -> Mapping[str, Table]:
        """All tables by name; ``connections`` is not among them where it ``has_too_many``."""
        if self.expected is not None:
            return by_name(self.expected)
        rulings = RULINGS.table(map(_ruling_row, self.connection.rulings)) if self.connection else None
        tables = (None if self.has_too_many else self.connections, rulings, self.isolation)
        return by_name(*(table for table in tables if table is not None))


@takes_case
def reach(
    paths: Input,
    source: str = "",
    target: str = "",
    port: int | str | None = None,
    *,
    namespace: str = "",
    expect: str | Path | None = None,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Reach:
    """Whether the network policies of *paths* let *source* connect to *target*, and which of them decide.

    Each is a workload, a Service, a pod, a node, an address, a CIDR or ``outside``; where one is left out, all
    workloads take its place. *port* is such as 443 or ``53/UDP``; without it any port counts. Names are looked up in
    *namespace* first, and pairs are those with a workload in it. *expect* is a file of connections that are to be
    allowed or denied. *paths* need no nodes. The other arguments are those of ``gxsim.load``. Raises ScenarioError.
    """
    asked = _asked(port)
    if expect is not None and (source or target or asked or namespace):
        raise ScenarioError(Argument("expect"), "cannot be combined with a source, target, port or namespace")
    case = case_of(paths, node_shapes, variables, scheduler, strict=strict)
    if namespace and namespace not in case.cluster.namespaces:
        hint = unknown_name(namespace, sorted(case.cluster.namespaces))
        raise ScenarioError(Argument("namespace", namespace), f"the input has no such namespace; {hint}")
    placed = place_case(case)
    parties, written = Parties(placed.state), Written(case)
    connections = Connections(parties)
    answer = Reach(beginning=placed.beginning, policies=len(parties.policies.in_force), namespace=namespace)
    if expect is not None:
        return _with_notes(
            replace(answer, expected=expected_connections(connections, written, Path(expect))), connections
        )
    one = parties.named(source, Argument("source", source), namespace) if source else None
    other = parties.named(target, Argument("target", target), namespace) if target else None
    if other:
        other = _by_port(parties, other, asked) if target in (other.key, other.vertex.name) else other
        asked = in_terms_of(other, asked, written, Argument("port", str(port)))
    concerned = (one, other) if one and other else (*parties.workloads.values(),)
    is_known = not lacks_policies(placed.state.cluster, concerned)
    answer = replace(answer, source=one, target=other, asked=asked, is_known=is_known)
    if one and other and not is_known:
        answer = replace(answer, connection=unknown_connection(one, other, asked))
    elif one and other:
        answer = replace(answer, connection=connection_of(connections, written, source=one, target=other, asked=asked))
    elif is_known:
        answer = _with_pairs(answer, connections)
    return _with_notes(answer, connections)


def _asked(port: int | str | None) -> PortSet | None:
    try:
        return None if port is None else read_ports(str(port))
    except ValueError as error:
        raise ScenarioError(Argument("port"), str(error)) from None


def _by_port(parties: Parties, workload: Party, asked: PortSet | None) -> Party:
    """The Service of the same name as *workload* where only that has the ports *asked*, else *workload*."""
    service = parties.services.get(service_vertex(workload.vertex.key))
    if asked is None or service is None or not is_proxied(service) or workload not in parties.backends(service.vertex):
        return workload
    ports = service_ports(service, None)
    of_service = PortSet.union(PortSet.of(port.protocol, port.port) for port in ports)
    numbers = ((port.protocol, port_at(end, port)) for port in ports for end in workload.ends)
    of_pods = PortSet.union(PortSet.of(protocol, number) for protocol, number in numbers if number)
    return service if asked <= of_service - of_pods else workload


def _with_pairs(answer: Reach, connections: Connections) -> Reach:
    """*answer* with its row, its column, or all pairs."""
    workloads, source, target = list(connections.parties.workloads.values()), answer.source, answer.target
    own = [one for one in workloads if answer.namespace in ("", one.vertex.namespace)]
    everything = [*(own if source or target else workloads), OUTSIDE]
    sources, targets = [source] if source else everything, [target] if target else everything
    codes, ports = connections.matrix(sources, targets)
    asked = answer.asked or ALL_PORTS
    ports = [*(OpenPorts(one.certain & asked, one.possible & asked) for one in ports), CLOSED]
    codes[np.ix_([one.is_outside for one in sources], [one.is_outside for one in targets])] = len(ports) - 1
    if answer.namespace and not (source or target):
        is_other = [one.vertex.namespace != answer.namespace for one in everything]
        codes[np.ix_(is_other, is_other)] = len(ports) - 1
    pairs = Pairs(sources=sources, targets=targets, matrix=Matrix(codes, ports))
    isolation = None if source or target else ISOLATION.table(_isolation(connections, pairs, answer.namespace))
    return replace(answer, pairs=pairs, isolation=isolation)


def _isolation(connections: Connections, pairs: Pairs, namespace: str) -> Iterator[dict[str, Any]]:
    workloads, are_open = pairs.sources[:-1], pairs.are_open[:-1, :-1]
    sources, targets, refused = are_open.sum(axis=0), are_open.sum(axis=1), connections.refused_by_dns(workloads)
    for row, party in enumerate(workloads):
        if namespace in ("", party.vertex.namespace):
            yield {
                "workload": party.key,
                "kind": party.vertex.kind,
                "ingress_isolated": connections.is_isolated(party, INGRESS),
                "egress_isolated": connections.is_isolated(party, EGRESS),
                "sources": int(sources[row]),
                "targets": int(targets[row]),
                "without_dns": bool(refused[row]),
            }


def _with_notes(answer: Reach, connections: Connections) -> Reach:
    """*answer* with the notes on the policies; where pods run or wait says nothing of what they may connect to."""
    cluster = connections.parties.state.cluster
    beginning = replace(answer.beginning, refused=REFUSED_PODS.table(()), unready_services=())
    notes = [*connections.policies.notes]
    if lacks_policies(cluster, connections.parties.workloads.values()):
        notes.append(unknown_without("NetworkPolicy", "NetworkPolicies", "which connections are allowed is unknown"))
    isolation = answer.isolation.columns["without_dns"] if answer.isolation else ()
    if connections.is_dns_assumed and (any(isolation) or (answer.connection and answer.connection.without_dns)):
        reason = f"not in the input; assumed to have the label k8s-app=kube-dns in kube-system, and UDP {DNS_PORT.port}"
        notes.append(Note(category=ASSUMED, subject="DNS pods", reason=reason))
    if not cluster.nodes:
        beginning = replace(beginning, pending=PENDING_PODS.table(()), without_nodes=len(beginning.pending))
    return replace(answer, beginning=beginning.with_notes(notes))


def _named(source: Party, target: Party) -> dict[str, str]:
    return {"from": source.key, "from_kind": source.vertex.kind, "to": target.key, "to_kind": target.vertex.kind}


def _cells(ports: OpenPorts, asked: PortSet | None) -> dict[str, str]:
    certain, maybe = (one & (asked or ALL_PORTS) for one in (ports.certain, ports.possible - ports.certain))
    texts = {"ports": str(certain) if certain else "", "maybe_ports": str(maybe) if maybe else ""}
    return {"verdict": verdict_on(ports, asked), **texts}


def _rows(pairs: Pairs, asked: PortSet | None) -> Iterator[dict[str, str]]:
    cells = [_cells(ports, asked) for ports in pairs.matrix.ports]
    targets = [{"to": one.key, "to_kind": one.vertex.kind} for one in pairs.targets]
    for source, codes, are_open in zip(pairs.sources, pairs.matrix.codes, pairs.are_open, strict=True):
        named = {"from": source.key, "from_kind": source.vertex.kind}
        for column in np.flatnonzero(are_open).tolist():
            yield named | targets[column] | cells[codes[column]]


def _ruling_row(ruling: Ruling) -> dict[str, Any]:
    file, _, line = ruling.place.rpartition(":")
    return {
        "side": ruling.side,
        "action": ruling.action,
        "ports": str(ruling.ports),
        "policy": ruling.policy.title if ruling.policy else "",
        "rule": ruling.rule.path if ruling.rule else "",
        "file": file,
        "line": int(line) if line.isdecimal() else None,
    }
