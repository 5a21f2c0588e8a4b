"""Evaluate the policies on one side of a connection: the Admin tier, then NetworkPolicies, then Baseline.

Source: ClusterNetworkPolicySpec in kubernetes-sigs/network-policy-api apis/v1alpha2.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from itertools import groupby
from typing import NamedTuple

from gxsim.kube.netpol.peer_classes import NO, YES
from gxsim.kube.netpol.peers import NamedPort
from gxsim.kube.netpol.ranges import ALL_PORTS, NO_PORTS, PortSet
from gxsim.model.k8s.network_policy import (
    ACCEPT,
    ADMIN,
    BASELINE,
    CNI_TIER,
    DENY,
    NAMESPACED,
    PASS,
    NetworkPolicy,
    Peers,
    PolicyPort,
    PolicyRule,
)


class OpenPorts(NamedTuple):
    """The ports that are ``certain`` to be allowed, and the superset that is ``possible``."""

    certain: PortSet
    possible: PortSet

    def allow(self, port: int | None, protocol: str = "TCP") -> bool | None:
        """Return whether *port* is allowed, or None if that is uncertain."""
        if self.certain.has(port, protocol):
            return True
        return None if self.possible.has(port, protocol) else False

    def intersect(self, other: OpenPorts) -> OpenPorts:
        """Return the intersection with *other*."""
        return OpenPorts(self.certain & other.certain, self.possible & other.possible)


ALL_OPEN = OpenPorts(ALL_PORTS, ALL_PORTS)


class PortDecision(NamedTuple):
    """An ``action`` (accept, deny or pass) that may apply to ``ports``.

    It comes from a ``rule`` of one of ``policies``, or from the lack of a matching rule. Without ``policies`` it is the
    default accept. ``match`` is how certainly the rule's peers match.
    """

    action: str
    ports: PortSet
    policies: tuple[NetworkPolicy, ...] = ()
    rule: PolicyRule | None = None
    match: int = YES

    @property
    def may_yield_to_unread_policy(self) -> bool:
        """True for a denial by isolation, which any further NetworkPolicy can lift, if there may be unread ones."""
        return self.rule is None and any(policy.has_unread_siblings for policy in self.policies)


@lru_cache(maxsize=16_384)
def resolve_rule_ports(ports: tuple[PolicyPort, ...], named_ports: tuple[NamedPort, ...]) -> PortSet:
    """Resolve a rule's *ports* against the target's *named_ports*. A rule without ports covers all of them."""
    numbered = [PortSet.of(port.protocol, port.first, port.last) for port in ports if not port.name]
    names = {(port.name, port.protocol) for port in ports}
    named = [
        PortSet.of(protocol, number)
        for name, protocol, number in named_ports
        if (name, protocol) in names or (name, "") in names
    ]
    return PortSet.union(numbered + named) if ports else ALL_PORTS


class ConnectionSide(NamedTuple):
    """The ingress or egress side of one connection, with the ``policies`` that select it in priority order.

    ``match`` tests the other endpoint against a rule's peers. ``named_ports`` are those of the target.
    """

    name: str
    policies: Sequence[NetworkPolicy]
    match: Callable[[Peers | None], int]
    named_ports: tuple[NamedPort, ...]

    def open_ports(self) -> OpenPorts:
        """Return the ports that this side allows."""
        ports = {ACCEPT: NO_PORTS, DENY: NO_PORTS, PASS: NO_PORTS}
        for decision in self.decisions():
            ports[decision.action] |= decision.ports
            if decision.may_yield_to_unread_policy:
                ports[ACCEPT] |= decision.ports
        return OpenPorts(ports[ACCEPT] - ports[DENY], ports[ACCEPT])

    def decisions(self) -> list[PortDecision]:
        """Return every decision that may apply, in evaluation order. A port is uncertain if two of them disagree."""
        decisions: list[PortDecision] = []
        remaining = self._evaluate_tier(ADMIN, ALL_PORTS, decisions)
        isolating = tuple(self._policies_in_tier(NAMESPACED))
        for policy in self._policies_in_tier(CNI_TIER):
            actions = {rule.action for rule in policy.rules(self.name) or ()} | (set() if isolating else {DENY})
            decisions += [PortDecision(action, remaining, (policy,)) for action in sorted(actions)]
        if isolating:
            for policy in isolating:
                remaining = self._evaluate_policy(policy, remaining, decisions)
            return [*decisions, PortDecision(DENY, remaining, isolating)]
        remaining = self._evaluate_tier(BASELINE, remaining, decisions)
        return [*decisions, PortDecision(ACCEPT, remaining)]

    def _policies_in_tier(self, tier: str) -> Iterator[NetworkPolicy]:
        return (policy for policy in self.policies if policy.tier == tier)

    def _evaluate_tier(self, tier: str, ports: PortSet, decisions: list[PortDecision]) -> PortSet:
        """Evaluate *tier* by priority, appending to *decisions*. Return the *ports* that may reach the next tier.

        Policies with equal priority may be evaluated in any order.
        """
        first = len(decisions)
        for _, equals in groupby(self._policies_in_tier(tier), lambda policy: policy.priority):
            for remaining in [self._evaluate_policy(policy, ports, decisions) for policy in equals]:
                ports &= remaining
        for decision in decisions[first:]:
            if decision.action == PASS:
                ports |= decision.ports
        return ports

    def _evaluate_policy(self, policy: NetworkPolicy, ports: PortSet, decisions: list[PortDecision]) -> PortSet:
        """Evaluate the rules of *policy*, appending to *decisions*.

        Return the *ports* that no rule certainly decides.
        """
        for rule in policy.rules(self.name) or ():
            match = self.match(rule.peers)
            if match != NO and (taken := ports & resolve_rule_ports(rule.ports, self.named_ports)):
                decisions.append(PortDecision(rule.action, taken, (policy,), rule, match))
                if match == YES:
                    ports -= taken
        return ports
