"""Find the connections that a change opens and closes, and the edit that is behind each."""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import product
from typing import NamedTuple

import numpy as np

from gxsim.analysis.failures.outage.cluster_network import ClusterNetwork, policy_key
from gxsim.analysis.inputs.connectivity.connection import Ruling
from gxsim.analysis.inputs.connectivity.open_ports import uniform_blocks
from gxsim.analysis.inputs.connectivity.peers import OUTSIDE, ConnectionPeer, PeerAbbreviator, external_host
from gxsim.commands.changes.diff.rules.connection_table import CLOSES, CONNECTION_CHANGES, OPENS, ConnectionChangeRow
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.edits import differing_path
from gxsim.commands.changes.review.file_line import NOWHERE, FileLine
from gxsim.commands.changes.review.findings import FieldPath, Key, qualified_name
from gxsim.kube.netpol.connections import OpenPorts, PortSet
from gxsim.kube.netpol.ranges import ALL_PORTS, NO_PORTS
from gxsim.loader.files.documents import split_path
from gxsim.model.base.table import Joined, Table
from gxsim.model.k8s.network_policy import ACCEPT, DENY, EGRESS, INGRESS, NetworkPolicy
from gxsim.util.nested_fields import field_at

MAX_CAUSES = 500  # rows for which the causing edit is looked up


class EditLocation(NamedTuple):
    """An edited object, with the file and line of the edit. *key* is None if the cause is unknown."""

    key: Key | None = None
    location: FileLine = NOWHERE


class NetworkChange:
    """The ``old`` and ``new`` network of a *change*."""

    def __init__(self, change: ReviewedChange):
        self.change, self.old = change, ClusterNetwork(change.old.placed.case, change.old.state)
        self.new = ClusterNetwork(change.new.placed.case, change.new.state, self.old.parties.placed_pods())

    @cached_property
    def edits_only_policies(self) -> bool:
        """Whether the change edits nothing but network policies."""
        change = self.change
        policies = (policy for side in (self.old, self.new) for policy in side.state.cluster.network_policies)
        return not (change.changes_model or change.replaced) and {*map(policy_key, policies)}.issuperset(change.edits)

    def has_changed_policies(self, party: ConnectionPeer) -> bool:
        """Return True if the policies that select the pods of *party* differ between the sides or are edited."""
        for end, direction in product(party.ends, (INGRESS, EGRESS)):
            old, new = ([*map(policy_key, side.policies.selecting(end, direction))] for side in (self.old, self.new))
            if old != new or any(key in self.change.edits for key in new):
                return True
        return False

    def find_cause(
        self, source: ConnectionPeer, target: ConnectionPeer, asked: PortSet | None, *, opens: bool
    ) -> EditLocation:
        """Find the edit that opens (if *opens*) or closes the ports *asked* from *source* to *target*.

        A rule is preferred, then an isolating policy, then an object whose labels or ports changed.
        """
        before, after = (side.connection(source, target, asked) for side in (self.old, self.new))
        closed = before if opens else after
        denying_sides = {ruling.side for ruling in closed.rulings if ruling.action == DENY} if closed else set()
        action = ACCEPT if opens else DENY
        new_rulings = [ruling for ruling in (after.rulings if after else ()) if ruling.action == action]
        old_rulings = [ruling for ruling in (before.rulings if before else ()) if ruling.action != action]
        rulings = [*((ruling, True) for ruling in new_rulings), *((ruling, False) for ruling in old_rulings)]
        for ruling, is_new in sorted(rulings, key=lambda entry: (entry[0].rule is None, _has_rules(entry[0]))):
            if ruling.policy and ruling.side in (denying_sides or {ruling.side}):
                key, path = policy_key(ruling.policy), split_path(ruling.rule.path) if ruling.rule else []
                if key in self.change.edits:
                    return self.locate(key, ("spec", *path), is_new=is_new)
        policies = (policy for side in (self.old, self.new) for policy in self._selecting(side, source, target))
        return self.locate_first_edit([*self._objects(source, target), *map(policy_key, policies)])

    def find_isolation_cause(self, party: ConnectionPeer, direction: str) -> EditLocation:
        """Find the edit after which no policy isolates the workload *party* in *direction*."""
        for policy in (policy for end in party.ends for policy in self.new.policies.selecting(end, direction)):
            rules = (rule for rule in policy.rules(direction) or () if rule.peers is None and not rule.ports)
            if policy_key(policy) in self.change.edits and (rule := next(rules, None)):
                return self.locate(policy_key(policy), ("spec", *split_path(rule.path)))
        ends = self.old.parties.workloads[party.vertex].ends
        policies = (policy_key(policy) for end in ends for policy in self.old.policies.selecting(end, direction))
        return self.locate_first_edit([*policies, *self._objects(party)])

    def locate_first_edit(self, keys: Iterable[Key]) -> EditLocation:
        """Return the location of the first of *keys* that is edited."""
        key = self.change.edits.first(keys)
        return self.locate(key, ()) if key else EditLocation()

    def locate(self, key: Key, path: FieldPath, *, is_new: bool = True) -> EditLocation:
        """Locate the differing line at or below *path* in the edited object *key*.

        *is_new* says whether *path* refers to the new document or the old one.
        """
        old, new = self.change.edits[key]
        if old and new:
            before, after = field_at(old.value, *path), field_at(new.value, *path)
            if before == after or not (is_new or after):
                path, before, after = (), old.value, new.value
            path = (*path, *differing_path(before, after))
        document = new or old
        assert document is not None
        return EditLocation(key, self.change.sides.locate(document, () if path == ("spec",) else path))

    def _objects(self, *parties: ConnectionPeer) -> list[Key]:
        """List the workloads, Services and Namespaces whose labels and ports decide how policies treat *parties*."""
        backends = [backend.vertex for party in parties for backend in self.new.parties.backends(party.vertex)]
        vertices = [*backends, *(party.vertex for party in parties)]
        return [*vertices, *(("Namespace", "", vertex.namespace) for vertex in vertices)]

    @staticmethod
    def _selecting(side: ClusterNetwork, source: ConnectionPeer, target: ConnectionPeer) -> list[NetworkPolicy]:
        sides = side.policies.sides(source.ends[0], target.ends[0])
        return [policy for policy_side in sides for policy in policy_side.policies]


def _has_rules(ruling: Ruling) -> bool:
    """Return True if the ruling's policy has rules for its direction. One without any exists only to isolate."""
    return bool(ruling.policy and ruling.policy.rules(ruling.side))


class ConnectionChange(NamedTuple):
    """Ports that the change opens or closes from every one of *sources* to every one of *targets*.

    Unless it *is_certain*, this holds only for some of their pods or addresses.
    """

    opens: bool
    sources: list[ConnectionPeer]
    targets: list[ConnectionPeer]
    ports: PortSet
    is_certain: bool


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
    rules = (*(policy.rules(direction) or ()) for policy in side.policies.in_force for direction in (INGRESS, EGRESS))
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
            key, location = EditLocation()
            if number < MAX_CAUSES:
                key, location = sides.find_cause(block.sources[0], block.targets[0], block.ports, opens=block.opens)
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
