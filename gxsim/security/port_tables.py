"""The open ports between all classes of sources and all classes of targets, as one array."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.model.network_policy import EGRESS, INGRESS, NetworkPolicy, Peers
from gxsim.security.end_classes import YES, Population
from gxsim.security.ends import NamedPort
from gxsim.security.tiers import OpenPorts, Side

Numbers = dict[OpenPorts, int]  # each with the number that stands for it in an array


def port_table(
    policies: Sequence[NetworkPolicy], sources: Population, targets: Population
) -> tuple[NDArray[np.int32], list[OpenPorts]]:
    """An array (classes of *sources*, classes of *targets*) of places in a list of the distinct open ports."""
    leaving, egress = _side_table(policies, EGRESS, sources, targets)
    arriving, ingress = _side_table(policies, INGRESS, targets, sources)
    pairs = leaving.astype(np.int64) * len(ingress) + arriving.T
    distinct = np.unique(pairs)
    numbers: Numbers = {}
    both = [egress[pair // len(ingress)].within(ingress[pair % len(ingress)]) for pair in distinct.tolist()]
    places = np.array([numbers.setdefault(ports, len(numbers)) for ports in both], np.int32)
    return places[np.searchsorted(distinct, pairs)], list(numbers)


def _side_table(
    policies: Sequence[NetworkPolicy], side: str, subjects: Population, peers: Population
) -> tuple[NDArray[np.int32], list[OpenPorts]]:
    """The same for one *side* alone, (*subjects*, *peers*); subjects that the same policies select share the work."""
    selecting: list[list[int]] = [[] for _ in subjects.classes]
    for number, policy in enumerate(policies):
        for row in subjects.selected(policy.subject) if policy.rules(side) is not None else ():
            selecting[row].append(number)
    groups = defaultdict(list)
    for row, subject in enumerate(subjects.classes):
        groups[tuple(selecting[row]), subject.named_ports if side == INGRESS else None].append(row)
    table = np.empty((len(subjects.classes), len(peers.classes)), np.int32)
    numbers: Numbers = {}
    for (own, named_ports), rows in groups.items():
        table[rows] = _row([policies[number] for number in own], peers, named_ports, numbers)
    return table, list(numbers)


def _row(
    policies: Sequence[NetworkPolicy], peers: Population, named_ports: tuple[NamedPort, ...] | None, numbers: Numbers
) -> NDArray[np.int32]:
    """What *policies* open to each class of *peers*: for the egress where the targets' *named_ports* are theirs, None.

    The rules are asked once for all classes that match them in the same way.
    """
    side = EGRESS if named_ports is None else INGRESS
    rules = [rule for policy in policies for rule in policy.rules(side) or ()]
    matches = {id(rule.peers): peers.matches(rule.peers) for rule in rules}
    has_names = side == EGRESS and any(port.name for rule in rules for port in rule.ports)
    pattern = peers.named_ports if has_names else np.zeros(len(peers.classes), np.intp)
    for count, match in enumerate(matches.values(), 1):
        pattern = pattern * (YES + 1) + match
        if count % 20 == 0:  # before the numbers outgrow their type
            pattern = np.unique(pattern, return_inverse=True)[1]
    _, examples, places = np.unique(pattern, return_index=True, return_inverse=True)
    opened = (
        Side(side, policies, _Matches(matches, peer), named_ports if named_ports is not None else one.named_ports)
        for peer, one in ((peer, peers.classes[peer]) for peer in examples.tolist())
    )
    return np.array([numbers.setdefault(one.open_ports(), len(numbers)) for one in opened], np.int32)[places]


class _Matches:
    """Whether the class in row *peer* is among the peers of a rule, from *matches* by the identity of those."""

    def __init__(self, matches: Mapping[int, NDArray[np.int8]], peer: int):
        self._matches, self._peer = matches, peer

    def __call__(self, peers: Peers | None) -> int:
        return self._matches[id(peers)].item(self._peer)
