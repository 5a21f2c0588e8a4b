"""The verdict on one connection: allowed or refused, by which policy and rule, and in words."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePath

from gxsim.kube.netpol.peer_classes import MAYBE, NO
from gxsim.kube.netpol.ranges import NO_PORTS, PortSet
from gxsim.kube.netpol.tiers import Decision, Side, ports_of
from gxsim.model.k8s.network_policy import ACCEPT, DENY, EGRESS, INGRESS, OF_PLUGIN, NetworkPolicy, PolicyRule

Clause = tuple[str | NetworkPolicy, ...]  # a policy stands for its namespace and name

MOST_NAMED = 3  # policies in a clause
TO_IT = {INGRESS: "ingress to it", EGRESS: "egress to it"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Verdict:
    """A connection is not ``allowed`` only where it is refused for certain; one that may be is not ``is_certain``.

    ``side`` is the one that refuses or may refuse, the egress if both do. ``policies`` decide: those whose ``rules``
    apply, each rule with its policy, or those that isolate the side. ``near_miss`` is a rule for the same peer and
    other ports. In ``clause``, "it" is the target.
    """

    allowed: bool
    is_certain: bool = True
    side: str = ""
    policies: tuple[NetworkPolicy, ...] = ()
    rules: tuple[tuple[NetworkPolicy, PolicyRule], ...] = ()
    near_miss: tuple[NetworkPolicy, PolicyRule] | None = None
    clause: Clause

    @property
    def why(self) -> str:
        """The reason as text."""
        return "".join(part if isinstance(part, str) else part.key for part in self.clause)

    @property
    def why_with_sources(self) -> str:
        """The reason with file and line after the first mention of each policy."""
        texts = []
        for index, part in enumerate(self.clause):
            if isinstance(part, str):
                texts.append(part)
            elif part.source and part not in self.clause[:index]:
                texts.append(f"{part.key} ({PurePath(part.source).name})")
            else:
                texts.append(part.key)
        return "".join(texts)


NO_POLICY = Verdict(allowed=True, clause=("no policy restricts it",))
NOT_ENFORCED = Verdict(allowed=True, clause=("the network plugin does not enforce policies",))
ITSELF = Verdict(allowed=True, clause=("a pod can always reach itself",))
OWN_NODE = Verdict(allowed=True, clause=("a node can always reach its own pods",))


def verdict_of(egress: Side, ingress: Side, asked: PortSet) -> Verdict:
    """The verdict on a connection to any of the ports *asked*."""
    leaving, arriving = egress.open_ports(), ingress.open_ports()
    both = leaving.within(arriving)
    if ports := both.certain & asked:
        return _acceptance((egress, ingress), _first(ports))
    if ports := both.possible & asked:
        return _doubt(ingress if _first(ports) <= leaving.certain else egress, _first(ports))
    if ports := leaving.possible & asked:
        return _refusal(ingress, ports)
    return _refusal(egress, asked)


def unless_on_one_node(verdict: Verdict) -> Verdict:
    """The *verdict* for a source on the network of a node that may be that of the target."""
    if verdict.allowed:
        return verdict
    return replace(
        verdict, allowed=True, is_certain=False, clause=(*verdict.clause, ", unless both run on the same node")
    )


def _first(ports: PortSet) -> PortSet:
    return PortSet((ports.edges[0], ports.edges[0] + 1))


def _about(side: Side, ports: PortSet) -> list[Decision]:
    return [decision for decision in side.decisions() if decision.ports & ports]


def _acceptance(sides: Iterable[Side], port: PortSet) -> Verdict:
    by_side = {side.name: [one for one in _about(side, port) if one.action == ACCEPT and one.rule] for side in sides}
    accepting = {name: max(found, key=lambda one: one.match) for name, found in by_side.items() if found}
    if not accepting:
        return NO_POLICY
    why = _join([(*_by_rule(decision), f" allows the {name}") for name, decision in accepting.items()])
    return _with_deciders(Verdict(allowed=True, clause=why), list(accepting.values()))


def _refusal(side: Side, ports: PortSet) -> Verdict:
    denials = [decision for decision in _about(side, ports) if decision.action == DENY]
    denials = [one for one in denials if one.policies[0].tier != OF_PLUGIN]
    denial = next((one for one in denials if one.match != MAYBE), denials[0])
    verdict = _with_deciders(Verdict(allowed=False, side=side.name, clause=()), [denial])
    if denial.rule:
        return replace(verdict, clause=(*_by_rule(denial), f" denies {TO_IT[side.name]}"))
    why = (*_titles(denial.policies), f" {'does' if len(denial.policies) == 1 else 'do'} not allow {TO_IT[side.name]}")
    if not any(policy.rules(side.name) for policy in denial.policies):
        return replace(verdict, clause=why)
    if (near_miss := _near_miss(side, denial.policies)) is None:
        return replace(verdict, clause=(*why, " from this source") if side.name == INGRESS else why)
    policy, rule = near_miss
    place: Clause = (rule.path,) if len(denial.policies) == 1 else (f"{rule.path} of ", policy)
    return replace(
        verdict, near_miss=near_miss, clause=(*why, " on this port (", *place, f" allows {_ports_text(rule, side)})")
    )


def _near_miss(side: Side, policies: Sequence[NetworkPolicy]) -> tuple[NetworkPolicy, PolicyRule] | None:
    """The rule of *policies* that matches the peer; one that selects pods rather than one for many peers."""
    rules = [(one, rule) for one in policies for rule in one.rules(side.name) or () if side.match(rule.peers) != NO]
    return min(rules, key=lambda pair: not (pair[1].peers and pair[1].peers.pods), default=None)


def _ports_text(rule: PolicyRule, side: Side) -> str:
    ports = ports_of(rule.ports, side.named_ports)
    if ports != NO_PORTS:
        return str(ports)
    return f"the port named {', '.join(port.name for port in rule.ports)}, which it does not have"


def _doubt(side: Side, port: PortSet) -> Verdict:
    decisions = [decision for decision in _about(side, port) if decision.policies]
    unread = [one for one in decisions if one.policies[0].tier == OF_PLUGIN]
    unmatched = [one for one in decisions if one.match == MAYBE]
    why: Clause
    if unread:
        why = *_titles(unread[0].policies[:1]), f" (rules not simulated) may allow or deny {TO_IT[side.name]}"
    elif unmatched:
        why = *_by_rule(unmatched[0]), f" depends on {_unknown(unmatched[0], side)}"
    else:
        ruled = [one.policies[0] for one in decisions if one.rule]
        tied = [a for a in ruled if any(a is not b and (a.tier, a.priority) == (b.tier, b.priority) for b in ruled)]
        why = *_titles(tied), f" have the same priority and disagree on {TO_IT[side.name]}"
    verdict = Verdict(allowed=True, is_certain=False, side=side.name, clause=why)
    return _with_deciders(verdict, [*unread, *unmatched, *decisions])


def _unknown(decision: Decision, side: Side) -> str:
    """What the input would have to say for the rule of *decision* to match or not."""
    peers = decision.rule.peers if decision.rule else None
    assert peers is not None
    kinds = {"address": peers.blocks, "node": peers.nodes, "domain name": peers.domain_names}
    what = [name for name, given in kinds.items() if given] or ["namespace labels"]
    return f"the {' or '.join(what)} of the {'source' if side.name == INGRESS else 'target'}, which is not in the input"


def _with_deciders(verdict: Verdict, decisions: Sequence[Decision]) -> Verdict:
    policies = dict.fromkeys(policy for decision in decisions for policy in decision.policies)
    rules = dict.fromkeys((decision.policies[0], decision.rule) for decision in decisions if decision.rule)
    return replace(verdict, policies=tuple(policies), rules=tuple(rules))


def _by_rule(decision: Decision) -> Clause:
    """Such as ``ingress[0] of NetworkPolicy shop/cart``."""
    assert decision.rule is not None
    name = f" ({decision.rule.name})" if decision.rule.name else ""
    return f"{decision.rule.path}{name} of ", *_titles(decision.policies[:1])


def _titles(policies: Iterable[NetworkPolicy]) -> Clause:
    """Such as ``NetworkPolicies shop/a and shop/b``."""
    first, *others = dict.fromkeys(policies)
    if not others:
        return f"{first.kind} ", first
    keys: list[Clause] = [(policy,) for policy in (first, *others)]
    if len(keys) > MOST_NAMED:
        keys[MOST_NAMED - 1 :] = [(f"{len(keys) - MOST_NAMED + 1} more",)]
    return f"{first.kind.removesuffix('y')}ies ", *_join(keys)


def _join(clauses: Sequence[Clause]) -> Clause:
    """Join *clauses* as in ``a, b and c``."""
    joined = clauses[0]
    for number, clause in enumerate(clauses[1:], 2):
        joined += (" and " if number == len(clauses) else ", ", *clause)
    return joined
