"""Decide whether one connection is allowed, and explain which policy and rule decide it."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePath

from gxsim.kube.netpol.peer_classes import MAYBE, NO
from gxsim.kube.netpol.ranges import NO_PORTS, PortSet
from gxsim.kube.netpol.tiers import ConnectionSide, PortDecision, resolve_rule_ports
from gxsim.model.k8s.network_policy import ACCEPT, CNI_TIER, DENY, EGRESS, INGRESS, NetworkPolicy, PolicyRule

Clause = tuple[str | NetworkPolicy, ...]  # Parts of a sentence. A policy is printed as namespace/name.

MAX_NAMED_POLICIES = 3  # Policies named in one clause.
TO_IT = {INGRESS: "ingress to it", EGRESS: "egress to it"}


@dataclass(frozen=True, slots=True, kw_only=True)
class ConnectionVerdict:
    """The verdict on a connection. ``allowed`` is False only if it is certainly denied.

    ``is_certain`` is False if it may be denied. ``side`` is the side that denies or may deny it, or egress if both do.
    ``policies`` are those whose ``rules`` apply, or those that isolate the side. ``near_miss`` is a rule for the same
    peer but other ports. ``clause`` explains the verdict and refers to the target as "it".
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
        """The explanation as text."""
        return "".join(part if isinstance(part, str) else part.key for part in self.clause)

    @property
    def why_with_sources(self) -> str:
        """The explanation with the file and line after the first mention of each policy."""
        texts = []
        for index, part in enumerate(self.clause):
            if isinstance(part, str):
                texts.append(part)
            elif part.source and part not in self.clause[:index]:
                texts.append(f"{part.key} ({PurePath(part.source).name})")
            else:
                texts.append(part.key)
        return "".join(texts)


NO_POLICY = ConnectionVerdict(allowed=True, clause=("no policy restricts it",))
NOT_ENFORCED = ConnectionVerdict(allowed=True, clause=("the network plugin does not enforce policies",))
ITSELF = ConnectionVerdict(allowed=True, clause=("a pod can always reach itself",))
OWN_NODE = ConnectionVerdict(allowed=True, clause=("a node can always reach its own pods",))


def evaluate_connection(egress: ConnectionSide, ingress: ConnectionSide, requested: PortSet) -> ConnectionVerdict:
    """Return the verdict on a connection to any of the *requested* ports, given its two sides."""
    leaving, arriving = egress.open_ports(), ingress.open_ports()
    both = leaving.intersect(arriving)
    if ports := both.certain & requested:
        return _explain_allowed((egress, ingress), _first_port(ports))
    if ports := both.possible & requested:
        return _explain_uncertain(ingress if _first_port(ports) <= leaving.certain else egress, _first_port(ports))
    if ports := leaving.possible & requested:
        return _explain_denied(ingress, ports)
    return _explain_denied(egress, requested)


def allow_if_same_node(verdict: ConnectionVerdict) -> ConnectionVerdict:
    """Make a denial uncertain, for a hostNetwork source that may be on the same node as the target."""
    if verdict.allowed:
        return verdict
    clause = *verdict.clause, ", unless both run on the same node"
    return replace(verdict, allowed=True, is_certain=False, clause=clause)


def _first_port(ports: PortSet) -> PortSet:
    return PortSet((ports.edges[0], ports.edges[0] + 1))


def _decisions_for(side: ConnectionSide, ports: PortSet) -> list[PortDecision]:
    """Return the decisions of *side* that apply to any of *ports*, in evaluation order."""
    return [decision for decision in side.decisions() if decision.ports & ports]


def _explain_allowed(sides: Iterable[ConnectionSide], port: PortSet) -> ConnectionVerdict:
    """Explain which rules allow a connection to *port*."""
    accepting = {}
    for side in sides:
        decisions = [decision for decision in _decisions_for(side, port) if decision.action == ACCEPT and decision.rule]
        if decisions:
            accepting[side.name] = max(decisions, key=lambda decision: decision.match)
    if not accepting:
        return NO_POLICY
    clause = _join([(*_describe_rule(decision), f" allows the {name}") for name, decision in accepting.items()])
    return _with_deciders(ConnectionVerdict(allowed=True, clause=clause), list(accepting.values()))


def _explain_denied(side: ConnectionSide, ports: PortSet) -> ConnectionVerdict:
    """Explain which policy or rule on *side* denies *ports*."""
    denials = [decision for decision in _decisions_for(side, ports) if decision.action == DENY]
    denials = [decision for decision in denials if decision.policies[0].tier != CNI_TIER]
    denial = next((decision for decision in denials if decision.match != MAYBE), denials[0])
    verdict = _with_deciders(ConnectionVerdict(allowed=False, side=side.name, clause=()), [denial])
    if denial.rule:
        return replace(verdict, clause=(*_describe_rule(denial), f" denies {TO_IT[side.name]}"))
    verb = "does" if len(denial.policies) == 1 else "do"
    clause = *_describe_policies(denial.policies), f" {verb} not allow {TO_IT[side.name]}"
    if not any(policy.rules(side.name) for policy in denial.policies):
        return replace(verdict, clause=clause)
    if (near_miss := _near_miss(side, denial.policies)) is None:
        return replace(verdict, clause=(*clause, " from this source") if side.name == INGRESS else clause)
    policy, rule = near_miss
    location: Clause = (rule.path,) if len(denial.policies) == 1 else (f"{rule.path} of ", policy)
    clause = *clause, " on this port (", *location, f" allows {_ports_text(rule, side)})"
    return replace(verdict, near_miss=near_miss, clause=clause)


def _near_miss(side: ConnectionSide, policies: Sequence[NetworkPolicy]) -> tuple[NetworkPolicy, PolicyRule] | None:
    """Return a rule of *policies* that matches the peer on other ports, preferring one with a pod selector."""
    rules = [
        (policy, rule) for policy in policies for rule in policy.rules(side.name) or () if side.match(rule.peers) != NO
    ]
    return min(rules, key=lambda pair: not (pair[1].peers and pair[1].peers.pods), default=None)


def _ports_text(rule: PolicyRule, side: ConnectionSide) -> str:
    """Describe the ports that *rule* covers, or its named ports if the target has none of them."""
    ports = resolve_rule_ports(rule.ports, side.named_ports)
    if ports != NO_PORTS:
        return str(ports)
    return f"the port named {', '.join(port.name for port in rule.ports)}, which it does not have"


def _explain_uncertain(side: ConnectionSide, port: PortSet) -> ConnectionVerdict:
    """Explain why it is uncertain whether *side* allows *port*."""
    decisions = [decision for decision in _decisions_for(side, port) if decision.policies]
    unsupported = [decision for decision in decisions if decision.policies[0].tier == CNI_TIER]
    unmatched = [decision for decision in decisions if decision.match == MAYBE]
    isolating = [decision for decision in decisions if decision.may_yield_to_unread_policy]
    clause: Clause
    if unsupported:
        policy = _describe_policies(unsupported[0].policies[:1])
        clause = *policy, f" (rules not simulated) may allow or deny {TO_IT[side.name]}"
    elif unmatched:
        clause = *_describe_rule(unmatched[0]), f" depends on {_describe_missing_input(unmatched[0], side)}"
    elif isolating:
        denial = _explain_denied(side, port)
        clause = *denial.clause, ", unless a policy that was not read does"
    else:
        ruled = [decision.policies[0] for decision in decisions if decision.rule]
        tied = [a for a in ruled if any(a is not b and (a.tier, a.priority) == (b.tier, b.priority) for b in ruled)]
        clause = *_describe_policies(tied), f" have the same priority and disagree on {TO_IT[side.name]}"
    verdict = ConnectionVerdict(allowed=True, is_certain=False, side=side.name, clause=clause)
    return _with_deciders(verdict, [*unsupported, *unmatched, *decisions])


def _describe_missing_input(decision: PortDecision, side: ConnectionSide) -> str:
    """Describe the missing information that would decide whether the rule of *decision* matches."""
    peers = decision.rule.peers if decision.rule else None
    assert peers is not None
    kinds = {"address": peers.blocks, "node": peers.nodes, "domain name": peers.domain_names}
    missing = [name for name, given in kinds.items() if given] or ["namespace labels"]
    end = "source" if side.name == INGRESS else "target"
    return f"the {' or '.join(missing)} of the {end}, which is not in the input"


def _with_deciders(verdict: ConnectionVerdict, decisions: Sequence[PortDecision]) -> ConnectionVerdict:
    """Return *verdict* with the policies and rules of *decisions*."""
    policies = dict.fromkeys(policy for decision in decisions for policy in decision.policies)
    rules = dict.fromkeys((decision.policies[0], decision.rule) for decision in decisions if decision.rule)
    return replace(verdict, policies=tuple(policies), rules=tuple(rules))


def _describe_rule(decision: PortDecision) -> Clause:
    """Describe the rule of *decision*, as in ``ingress[0] of NetworkPolicy shop/cart``."""
    assert decision.rule is not None
    name = f" ({decision.rule.name})" if decision.rule.name else ""
    return f"{decision.rule.path}{name} of ", *_describe_policies(decision.policies[:1])


def _describe_policies(policies: Iterable[NetworkPolicy]) -> Clause:
    """List *policies*, as in ``NetworkPolicies shop/a and shop/b``."""
    first, *others = dict.fromkeys(policies)
    if not others:
        return f"{first.kind} ", first
    keys: list[Clause] = [(policy,) for policy in (first, *others)]
    if len(keys) > MAX_NAMED_POLICIES:
        keys[MAX_NAMED_POLICIES - 1 :] = [(f"{len(keys) - MAX_NAMED_POLICIES + 1} more",)]
    return f"{first.kind.removesuffix('y')}ies ", *_join(keys)


def _join(clauses: Sequence[Clause]) -> Clause:
    """Join *clauses* as in ``a, b and c``."""
    joined = clauses[0]
    for number, clause in enumerate(clauses[1:], 2):
        joined += (" and " if number == len(clauses) else ", ", *clause)
    return joined
