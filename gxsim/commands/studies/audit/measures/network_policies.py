"""Measures of the connections that NetworkPolicies allow."""

from collections.abc import Sequence
from itertools import product

import numpy as np

from gxsim.analysis.inputs.connectivity.connection import (
    ALLOWED,
    DENIED,
    evaluate_connection,
    lacks_policies,
    parse_ports,
)
from gxsim.analysis.inputs.connectivity.expected_connections import match_peers, pairs_by_verdict
from gxsim.analysis.inputs.connectivity.open_ports import ConnectionEvaluator, combine_pods
from gxsim.analysis.inputs.connectivity.peers import ConnectionPeer, ConnectionPeers
from gxsim.commands.studies.audit.measure import MeasureFunction, Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.measures.selection import match_patterns
from gxsim.commands.studies.audit.quantities import NAMES, TRUTH
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.errors import ScenarioError
from gxsim.kube.netpol.connections import PortSet
from gxsim.kube.netpol.peers import NetworkPeer
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.workloads import POD
from gxsim.util.units import counted, listed

Sides = tuple[Sequence[ConnectionPeer], Sequence[ConnectionPeer]]
WITHOUT_POLICIES = not_measured("The snapshot does not show the NetworkPolicies.", lacking="the NetworkPolicies")
MEASURES = MeasureTopic()


def _connections(subject: AuditSubject) -> ConnectionEvaluator:
    return ConnectionEvaluator(ConnectionPeers(subject.placed.state))


def _written(subject: AuditSubject) -> SourceLocations:
    return SourceLocations(subject.case)


def _between_peers(measure: MeasureFunction) -> MeasureFunction:
    """Make *measure* take source and target patterns in place of its sides, if the input has their policies."""

    def wrapper(subject: AuditSubject, source: str, target: str, *arguments: str, **bound: str) -> Measurement:
        parties = subject.cached(_connections).parties
        if lacking := [*dict.fromkeys(filter(None, map(parties.lacking_namespace, f"{source} {target}".split())))]:
            return not_measured(f"The input has no workload in {listed(lacking)}.", lacking="their manifests")
        try:
            sources, targets = (match_peers(parties, side.split(), "") for side in (source, target))
            if not (sources and targets):
                raise ValueError("expected a name on both sides, such as shop/web, shop/* or outside")
            if lacks_policies(subject.case.cluster, [*sources, *targets]):
                return WITHOUT_POLICIES
            return measure(subject, (sources, targets), *arguments, **bound)
        except ScenarioError as error:
            raise ValueError(error.problem) from None

    return wrapper


def _reach_command(subject: AuditSubject, source: ConnectionPeer, target: ConnectionPeer, ports: str = "") -> str:
    """Build the ``gxsim reach`` command for one pair."""
    port_option = ("--port", ports) if ports else ()
    return subject.command("reach", "--from", source.key, "--to", target.key, *port_option)


@MEASURES.declare(
    "is_blocked(FROM, TO, [PORTS])",
    TRUTH,
    "Whether policies deny every connection from FROM to TO, on PORTS or on all ports",
    expected=DENIED,
)
@MEASURES.declare(
    "may_connect(FROM, TO, [PORTS])",
    TRUTH,
    "Whether policies allow every FROM to connect to every TO; space-separated names as in `reach --expect`",
    expected=ALLOWED,
)
@_between_peers
def _measure_verdict(subject: AuditSubject, sides: Sides, ports: str = "", *, expected: str) -> Measurement:
    """Measure whether every source-target pair of *sides* has the *expected* verdict, optionally on *ports*."""
    connections, written = subject.cached(_connections), subject.cached(_written)
    groups = list(pairs_by_verdict(connections, written, sides, asked=parse_ports(ports) if ports else None, where=""))
    wrong = sorted((group for group in groups if group.verdict != expected), key=lambda group: group.verdict == UNKNOWN)
    verdict, source, target, asked, _ = (wrong or groups)[0]
    pair = f"{source.key} → {target.key}"
    if ports:
        pair += f" on {ports}"
    command = _reach_command(subject, source, target, ports)
    if not wrong:
        others = sum(group.pairs for group in groups) - 1
        evidence = f"{pair} is {expected}"
        if others:
            evidence += f"; the same holds for {counted(others, 'other pair')}"
        return Measurement(value=True, evidence=f"{evidence}.", command=command)
    why = evaluate_connection(connections, written, source=source, target=target, asked=asked).why
    if verdict == UNKNOWN:
        return not_measured(f"{pair}: {why}.", lacking="the addresses or nodes of the pods", command=command)
    return Measurement(value=False, evidence=f"{pair} is {verdict}: {why}.", command=command)


@MEASURES.declare(
    "open_ports(FROM, TO)", NAMES, "Ports of every TO that are open to every FROM, such as 443, 3001-3007 or 53/UDP"
)
@_between_peers
def _measure_open_ports(subject: AuditSubject, sides: Sides) -> Measurement:
    """Measure the ports that are open for every source-target pair of *sides*."""
    codes, ports = subject.cached(_connections).matrix(*sides)
    port_sets = [ports[code] for code in np.unique(codes).tolist()]
    certain, pairs = combine_pods(port_sets).certain, product(*sides)
    first = next((pair for pair in pairs if pair[0].key != pair[1].key), (sides[0][0], sides[1][0]))
    others = f" and {counted(codes.size - 1, 'other pair')}" if codes.size > 1 else ""
    return Measurement(
        value=_port_names(certain),
        evidence=f"Open ports for {first[0].key} → {first[1].key}{others}: {certain}.",
        command=_reach_command(subject, *first),
        depends_on=""
        if all(port_set.possible == certain for port_set in port_sets)
        else "which pair is meant, because some have more open ports",
    )


def _port_names(ports: PortSet) -> frozenset[str]:
    """Format each range of *ports* as in ``443``, ``3001-3007`` or ``53/UDP``."""
    names = set[str]()
    for protocol, first, last in ports.ranges():
        span = f"{first}-{last}" if last > first else str(first)
        names.add(span if protocol == "TCP" else f"{span}/{protocol}")
    return frozenset(names)


@MEASURES.declare(
    "denies_by_default(NAMESPACES)",
    TRUTH,
    "Whether policies restrict both ingress and egress of an unlabeled pod in each namespace",
)
def _measure_default_deny(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure whether policies isolate ingress and egress of an unlabeled pod in each matching namespace."""
    connections = subject.cached(_connections)
    namespaces = match_patterns(patterns, connections.parties.namespaces, "namespace with a workload")
    pods = [ConnectionPeer(Vertex(POD, name, ""), (NetworkPeer(namespace=name),)) for name in namespaces]
    if lacks_policies(subject.case.cluster, pods):
        return WITHOUT_POLICIES
    is_closed = [all(connections.is_isolated(pod, side) for side in (INGRESS, EGRESS)) for pod in pods]
    if unrestricted := [name for name, closed in zip(namespaces, is_closed, strict=True) if not closed]:
        evidence = f"In {listed(unrestricted)}, ingress or egress of an unlabeled pod is unrestricted."
    else:
        evidence = f"In {listed(namespaces)}, policies restrict ingress and egress even for an unlabeled pod."
    command = subject.command("reach", "-n", (unrestricted or namespaces)[0])
    return Measurement(value=not unrestricted, evidence=evidence, command=command)
