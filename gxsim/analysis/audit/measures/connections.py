"""What the network policies allow, as measures."""

from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from functools import partial
from itertools import product

import numpy as np

from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.quantities import NAMES, TRUTH
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.connectivity.expected_connections import pairs_by_verdict, parties_matching
from gxsim.analysis.connectivity.one_connection import (
    ALLOWED,
    DENIED,
    Written,
    connection_of,
    lacks_policies,
    read_ports,
)
from gxsim.analysis.connectivity.open_ports import Connections, of_all
from gxsim.analysis.connectivity.peers import Parties, Party
from gxsim.errors import ScenarioError
from gxsim.kube.netpol.connections import PortSet
from gxsim.kube.netpol.peers import End
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.workloads import POD
from gxsim.util.units import counted, listed

Sides = tuple[Sequence[Party], Sequence[Party]]
WITHOUT_POLICIES = not_measured("The snapshot does not show the NetworkPolicies.", lacking="the NetworkPolicies")


def _connections(subject: Subject) -> Connections:
    return Connections(Parties(subject.placed.state))


def _written(subject: Subject) -> Written:
    return Written(subject.case)


def _between(measure: Callable[..., Measured], subject: Subject, source: str, target: str, *more: str) -> Measured:
    """*measure* of the parties that *source* and *target* name, where the input has them and their policies."""
    parties = subject.once(_connections).parties
    if lacking := [*dict.fromkeys(filter(None, map(parties.lacking_namespace, f"{source} {target}".split())))]:
        return not_measured(f"The input has no workload in {listed(lacking)}.", lacking="their manifests")
    try:
        sources, targets = (parties_matching(parties, side.split(), "") for side in (source, target))
        if not (sources and targets):
            raise ValueError("expected a name on both sides, such as shop/web, shop/* or outside")
        if lacks_policies(subject.case.cluster, [*sources, *targets]):
            return WITHOUT_POLICIES
        return measure(subject, (sources, targets), *more)
    except ScenarioError as error:
        raise ValueError(error.problem) from None


def _command(subject: Subject, source: Party, target: Party, ports: str = "") -> str:
    return subject.command("reach", "--from", source.key, "--to", target.key, *("--port", ports) * bool(ports))


def _all_are(expected: str, subject: Subject, sides: Sides, ports: str = "") -> Measured:
    """Whether each pair of *sides* has the *expected* verdict."""
    connections, written = subject.once(_connections), subject.once(_written)
    groups = list(pairs_by_verdict(connections, written, sides, asked=read_ports(ports) if ports else None, where=""))
    wrong = sorted((one for one in groups if one.verdict != expected), key=lambda one: one.verdict == UNKNOWN)
    verdict, source, target, asked, _ = (wrong or groups)[0]
    pair = f"{source.key} → {target.key}" + f" on {ports}" * bool(ports)
    command = _command(subject, source, target, ports)
    if not wrong:
        others = sum(one.pairs for one in groups) - 1
        evidence = f"{pair} is {expected}" + f", like {counted(others, 'other pair')}" * bool(others)
        return Measured(value=True, evidence=f"{evidence}.", command=command)
    why = connection_of(connections, written, source=source, target=target, asked=asked).why
    if verdict == UNKNOWN:
        return not_measured(f"{pair}: {why}.", lacking="the addresses or nodes of the pods", command=command)
    return Measured(value=False, evidence=f"{pair} is {verdict}: {why}.", command=command)


def _open_ports(subject: Subject, sides: Sides) -> Measured:
    codes, ports = subject.once(_connections).matrix(*sides)
    own = [ports[code] for code in np.unique(codes).tolist()]
    certain, pairs = of_all(own).certain, product(*sides)
    first = next((pair for pair in pairs if pair[0].key != pair[1].key), (sides[0][0], sides[1][0]))
    others = f", like {counted(codes.size - 1, 'other pair')}," * (codes.size > 1)
    return Measured(
        value=_port_names(certain),
        evidence=f"{first[0].key} → {first[1].key}{others} has these ports open: {certain}.",
        command=_command(subject, *first),
        depends_on="" if all(one.possible == certain for one in own) else "the pair: some have more ports open",
    )


def _port_names(ports: PortSet) -> frozenset[str]:
    """``443``, ``3001-3007``, ``53/UDP``."""
    return frozenset(
        f"{first}{f'-{last}' * (last > first)}{f'/{protocol}' * (protocol != 'TCP')}"
        for protocol, first, last in ports.ranges()
    )


def _denies_by_default(subject: Subject, patterns: str) -> Measured:
    connections = subject.once(_connections)
    known, chosen = connections.parties.namespaces, dict[str, None]()
    for pattern in patterns.split() or [""]:
        if not (found := [name for name in known if fnmatchcase(name, pattern)]):
            raise ValueError(f"no namespace with a workload matches {pattern!r}; {unknown_name(pattern, known)}")
        chosen |= dict.fromkeys(found)
    pods = [Party(Vertex(POD, name, ""), (End(namespace=name),)) for name in chosen]
    if lacks_policies(subject.case.cluster, pods):
        return WITHOUT_POLICIES
    is_closed = [all(connections.is_isolated(pod, side) for side in (INGRESS, EGRESS)) for pod in pods]
    if opened := [name for name, closed in zip(chosen, is_closed, strict=True) if not closed]:
        evidence = f"In {listed(opened)}, policies leave the ingress or egress of a pod without labels unrestricted."
    else:
        evidence = f"In {listed([*chosen])}, policies restrict ingress and egress even of a pod without labels."
    command = subject.command("reach", "-n", (opened or [*chosen])[0])
    return Measured(value=not opened, evidence=evidence, command=command)


MEASURES = {
    "may_connect": Measure(
        TRUTH,
        ("FROM", "TO", "[PORTS]"),
        "whether policies let each of FROM connect to each of TO; names as in `reach --expect`, with spaces between",
        partial(_between, partial(_all_are, ALLOWED)),
    ),
    "is_blocked": Measure(
        TRUTH,
        ("FROM", "TO", "[PORTS]"),
        "whether policies let none of FROM connect to any of TO, on these ports or on any",
        partial(_between, partial(_all_are, DENIED)),
    ),
    "open_ports": Measure(
        NAMES,
        ("FROM", "TO"),
        "the ports of each of TO that are open to each of FROM, such as 443, 3001-3007 or 53/UDP",
        partial(_between, _open_ports),
    ),
    "denies_by_default": Measure(
        TRUTH,
        ("NAMESPACES",),
        "whether policies restrict both ingress and egress of a new pod without labels in each of them",
        _denies_by_default,
    ),
}
