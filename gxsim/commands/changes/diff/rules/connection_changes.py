"""Find the connections that a change opens and closes between workloads that exist on both sides."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.connectivity.open_ports import uniform_blocks
from gxsim.analysis.connectivity.peers import OUTSIDE, ConnectionPeer, PeerAbbreviator, external_host
from gxsim.analysis.outage.cluster_network import ClusterNetwork
from gxsim.commands.changes.diff.rules.connection_table import CLOSES, CONNECTION_CHANGES, OPENS, ConnectionChangeRow
from gxsim.commands.changes.diff.rules.network_change import EditLocation, NetworkChange
from gxsim.commands.changes.review.findings import qualified_name
from gxsim.kube.netpol.connections import OpenPorts, PortSet
from gxsim.kube.netpol.ranges import ALL_PORTS, NO_PORTS
from gxsim.model.base.table import Joined, Table
from gxsim.model.k8s.network_policy import EGRESS, INGRESS

MAX_CAUSES = 500  # rows for which the causing edit is looked up


class ConnectionChange(NamedTuple):
    """Ports that the change opens or closes from every one of *sources* to every one of *targets*.

    Unless it *is_certain*, this holds only for some of their pods or addresses.
    """

    opens: bool
    sources: list[ConnectionPeer]
    targets: list[ConnectionPeer]
    ports: PortSet
    is_certain: bool

    def cause(self, sides: NetworkChange) -> EditLocation:
        """Return the edit responsible for the first source and target."""
        return sides.find_cause(self.sources[0], self.targets[0], self.ports, opens=self.opens)


def common_workloads(sides: NetworkChange) -> list[ConnectionPeer]:
    """List the workloads of the new side that also exist on the old side."""
    return [party for vertex, party in sides.new.parties.workloads.items() if vertex in sides.old.parties.workloads]


def find_connection_changes(sides: NetworkChange) -> list[ConnectionChange]:
    """List all connections that the change opens, then all that it closes.

    External hosts are represented by one host for any address, plus one per added or removed ipBlock range.
    """
    workloads = common_workloads(sides)
    hosts = [OUTSIDE, *map(external_host, sorted(_cidrs(sides.old) ^ _cidrs(sides.new)))]
    parties = [*workloads, *hosts]
    old_parties = [*(sides.old.parties.workloads[workload.vertex] for workload in workloads), *hosts]
    old, new = sides.old.connections.matrix(old_parties, old_parties), sides.new.connections.matrix(parties, parties)
    both = old.codes.astype(np.int64) * len(new.ports) + new.codes
    distinct = np.unique(both)
    pair_codes, first_host = np.searchsorted(distinct, both), len(workloads)
    pairs = [(old.ports[code // len(new.ports)], new.ports[code % len(new.ports)]) for code in distinct.tolist()]
    blocks = []
    for opens in (True, False):
        numbers: dict[tuple[PortSet, bool], int] = {}
        differences = (_newly_open_ports(*(pair if opens else pair[::-1])) for pair in pairs)
        codes = np.array(
            [numbers.setdefault(opened, len(numbers)) if opened[0] else -1 for opened in differences], np.int32
        )[pair_codes]
        codes[first_host:, first_host:] = -1
        for lines in (codes[first_host:], codes.T[first_host:]):  # do not repeat for each range what holds for any host
            lines[1:][lines[1:] == lines[0]] = -1
        changes = list(numbers)
        for rows, columns, code in uniform_blocks(codes):
            blocks.append(
                ConnectionChange(opens, [parties[at] for at in rows], [parties[at] for at in columns], *changes[code])
            )
    return blocks


def _newly_open_ports(before: OpenPorts, after: OpenPorts) -> tuple[PortSet, bool]:
    """Return the ports that become possibly or surely allowed, and whether all go from denied to surely allowed."""
    ports = (after.possible - before.possible) | (after.certain - before.certain)
    return ports, ports - (after.certain - before.possible) == NO_PORTS


def _cidrs(side: ClusterNetwork) -> set[str]:
    """Return the CIDRs in the ipBlocks of the enforced policies, except those for all addresses."""
    rules = (
        rule
        for policy in side.policies.in_force
        for direction in (INGRESS, EGRESS)
        for rule in policy.rules(direction) or ()
    )
    blocks = (block for rule in rules if rule.peers for block in rule.peers.blocks)
    return {cidr for block in blocks for cidr in (block.cidr, *block.excepted) if not cidr.endswith("/0")}


def format_ports(ports: PortSet) -> str:
    """Format *ports* in the shortest way, such as ``TCP 80``, ``all ports`` or ``all but TCP 80``."""
    return "all ports" if ports == ALL_PORTS else min(str(ports), f"all but {ALL_PORTS - ports}", key=len)


def changes_table(sides: NetworkChange, blocks: Sequence[ConnectionChange]) -> Table[ConnectionChangeRow]:
    """Build the table ``connection_changes``."""
    names = PeerAbbreviator(list(sides.new.parties.workloads.values()))

    def rows(blocks: Iterable[ConnectionChange]) -> Iterator[ConnectionChangeRow]:
        for number, block in enumerate(blocks):
            key, location = block.cause(sides) if number < MAX_CAUSES else EditLocation()
            yield ConnectionChangeRow(
                change=OPENS if block.opens else CLOSES,
                from_=Joined(tuple(names.abbreviate(block.sources))),
                to=Joined(tuple(names.abbreviate(block.targets))),
                ports=format_ports(block.ports),
                is_certain=block.is_certain,
                pairs=len(block.sources) * len(block.targets),
                cause=f"{key[0]} {qualified_name(key)}" if key else "",
                file=location.file,
                line=location.line,
            )

    return CONNECTION_CHANGES.build(rows(blocks))
