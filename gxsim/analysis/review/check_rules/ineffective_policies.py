"""Report network policies whose subject, peers or named ports match nothing, and rules that override others."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial

from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.edits import at_path
from gxsim.analysis.review.base.label_index import Member, Namespaces, selector_text
from gxsim.analysis.review.check_rules.selections import (
    LEFTOVER,
    OUTAGE,
    UNPROTECTED,
    Miss,
    Selections,
    Verdict,
    Verdicts,
    missed_port,
)
from gxsim.analysis.review.findings import FieldPath, Finding, Key, name_of
from gxsim.loader.objects.network_policies import PEERS
from gxsim.model.k8s.network_policy import (
    ACCEPT,
    INGRESS,
    NAMESPACED,
    OF_PLUGIN,
    NetworkPolicy,
    PodSelection,
    PolicyPort,
    PolicyRule,
)
from gxsim.util.units import listed

EVERY_POD = PodSelection()
Targets = tuple[PodSelection, ...]  # the destinations of a rule: the subject for ingress, the peers for egress
MissedName = Callable[[Targets, PolicyPort], tuple[str, str]]


def policy_verdicts(checker: Selections) -> Verdicts:
    """Check the selectors and named ports of all modelled policies.

    A policy for all pods of a namespace is never reported as unmatched, because it may precede the pods.
    """
    policies = [policy for policy in checker.cluster.network_policies if policy.tier != OF_PLUGIN]
    missed_name = cache(partial(_missed_name, checker))
    for policy in policies:
        key = _key(policy)
        place = Place(key, ("spec", "podSelector" if policy.tier == NAMESPACED else "subject"))
        if unmatched := _missed(checker, key, policy.subject, checker.pods.named(key)):
            meant = unmatched[1].near if unmatched[1].is_mistake else None
            effect = f"it does not apply to {name_of(meant.member.key)}" if meant else "it has no effect"
            yield _idle(checker, place, policy.kind, unmatched, (effect, UNPROTECTED if meant else LEFTOVER))
            continue
        for side in PEERS:
            for index, rule in enumerate(policy.rules(side) or ()):
                yield from _of_peers(checker, policy, rule, ("spec", side, index, PEERS[side]))
                targets = (policy.subject,) if side == INGRESS else rule.peers.pods if rule.peers else (EVERY_POD,)
                ports = Place(key, ("spec", side, index, "ports"))
                yield from _of_ports(checker, ports, rule, targets=targets, missed_name=missed_name)
    yield from _allowing_all(checker, [policy for policy in policies if policy.tier == NAMESPACED])


def _key(policy: NetworkPolicy) -> Key:
    return policy.kind, policy.namespace, policy.name


def _namespaces(checker: Selections, selection: PodSelection) -> Namespaces:
    return [selection.namespace] if selection.namespace else checker.namespaces_of(selection.namespaces)


def _missed(
    checker: Selections, key: Key, selection: PodSelection, likely: Sequence[Member] = ()
) -> tuple[str, Miss] | None:
    """Return ("namespace" or "pod", the miss) if *selection* matches no namespace or no pod, and otherwise None."""
    if not selection.namespace and (miss := checker.missed_namespaces(selection.namespaces)):
        return "namespace", miss
    if not selection.pods.requirements:
        return None
    miss = checker.missed(key, selection.pods, _namespaces(checker, selection), likely)
    return ("pod", miss) if miss else None


def _idle(
    checker: Selections, place: Place, subject: str, unmatched: tuple[str, Miss], effect: tuple[str, float]
) -> Verdict:
    """Build the finding or note on a selector that matches nothing. *effect* is its text and weight."""
    noun, miss = unmatched
    if noun == "pod":
        return checker.idle(place, subject, miss, *effect)
    if miss.doubt:
        return checker.unknown(place, f"{miss} matches no namespace of the input", miss.doubt)
    return checker.finding(place, f"{subject} selects no namespace", f" ({miss}): {effect[0]}", effect[1])


def _of_peers(checker: Selections, policy: NetworkPolicy, rule: PolicyRule, path: FieldPath) -> Verdicts:
    """Check each pod peer of *rule*, whose list of peers is at *path* in the policy."""
    key, peers = _key(policy), rule.peers.pods if rule.peers else ()
    document = checker.inspection.documents.get(key)
    written = (at_path(document.value, path) if document else None) or ()
    positions = [
        index
        for index, entry in enumerate(written)
        if not any(map(entry.get, ("ipBlock", "networks", "nodes", "domainNames")))
    ]
    for number, peer in enumerate(peers):
        place = Place(key, (*path, *positions[number : number + 1]))
        if unmatched := _missed(checker, key, peer):
            meant = unmatched[1].near if unmatched[1].is_mistake else None
            verb = "allow" if rule.action == ACCEPT else "apply to"
            effect = (
                f"it does not {verb} {name_of(meant.member.key)}" if meant else f"it does not {verb} any connection"
            )
            weight = (OUTAGE if rule.action == ACCEPT else UNPROTECTED) if meant else LEFTOVER
            if peer.namespace and (open_namespace := _meant_together(checker, peer, peers)):
                effect = (
                    f"the previous peer allows every pod in {open_namespace}. Remove the dash to combine both selectors"
                )
                unmatched, weight = (unmatched[0], unmatched[1]._replace(doubt="")), UNPROTECTED
            yield _idle(checker, place, f"a peer of {rule.path}", unmatched, (effect, weight))
        elif peer == EVERY_POD and (others := [other for other in peers if other.pods.requirements]):
            what = f"a peer of {rule.path} selects every pod in the cluster"
            details = f" (namespaceSelector: {{}}): the peer {selector_text(others[0].pods)} has no effect"
            yield checker.finding(place, what, details, LEFTOVER)


def _meant_together(checker: Selections, peer: PodSelection, peers: Sequence[PodSelection]) -> str:
    """Detect a stray dash that splits a namespaceSelector and a podSelector into two peers.

    Returns the namespace that the previous peer selects as a whole and that has the pods of *peer*, or an empty string.
    """
    for previous in (
        other for other in peers[: peers.index(peer)][-1:] if not other.namespace and not other.pods.requirements
    ):
        for member in checker.pods.selected(peer.pods, _namespaces(checker, previous)):
            return member.key[1]
    return ""


def _of_ports(
    checker: Selections, place: Place, rule: PolicyRule, *, targets: Targets, missed_name: MissedName
) -> Verdicts:
    """Report the named ports of *rule*, listed at *place*, that none of its *targets* declares."""
    for index, port in enumerate(rule.ports):
        missed, doubt = missed_name(targets, port) if port.name else ("", "")
        port_place, what = (
            Place(place.key, (*place.path, index)),
            f"no target of {rule.path} has a port named {port.name}",
        )
        if doubt:
            yield checker.unknown(port_place, what, doubt)
        elif missed:
            weight = OUTAGE if all(target.pods.requirements for target in targets) else LEFTOVER
            fix = f"Correct the port name in {place.key[0]} {name_of(place.key)}"
            yield checker.finding(port_place, what, f" ({missed}): the rule matches no traffic", weight, fix=fix)


def _missed_name(checker: Selections, targets: Targets, port: PolicyPort) -> tuple[str, str]:
    """Return the port names that *targets* have instead of *port*, and why they might still have it.

    Both strings are empty if a target has the port.
    """
    scopes = {target: _namespaces(checker, target) for target in targets}
    members = [member for target, scope in scopes.items() for member in checker.pods.selected(target.pods, scope)]
    if not (missed := missed_port(members, port.name, port.protocol)):
        return "", ""
    is_shown = all(target.namespace or checker.shows_all(scope) for target, scope in scopes.items())
    return missed, checker.why_more_ports(members) if is_shown else "the input may lack the pods"


def _allowing_all(checker: Selections, policies: Sequence[NetworkPolicy]) -> Iterator[Finding]:
    """Warn of allow-all rules for a whole namespace that override restrictive policies in it."""
    restricting: Mapping[tuple[str, str], list[str]] = defaultdict(list)
    for policy, direction in (
        (policy, direction) for policy in policies for direction in PEERS if policy.restricts(direction)
    ):
        restricting[policy.namespace, direction].append(policy.name)
    for policy, direction in (
        (policy, direction) for policy in policies if not policy.subject.pods.requirements for direction in PEERS
    ):
        for index, rule in enumerate(policy.rules(direction) or ()):
            if rule.peers is None and not rule.ports and (others := restricting[policy.namespace, direction]):
                what = f"{rule.path} allows all traffic in the namespace"
                details = f", which overrides {listed(others, 3)}"
                fix = f"Restrict or delete {rule.path} of {policy.title}"
                yield checker.finding(Place(_key(policy), ("spec", direction, index)), what, details, LEFTOVER, fix=fix)
