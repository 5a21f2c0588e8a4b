"""Report network policies whose subject, peers or named ports match nothing, and rules that override others."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import product

from gxsim.analysis.outage.cluster_network import policy_key
from gxsim.analysis.state.selector_index import LabelledObject, Namespaces, format_selector
from gxsim.commands.changes.check.rules.selector_checker import (
    HARMLESS,
    OUTAGE,
    UNPROTECTED,
    SelectorChecker,
    SelectorMiss,
    SelectorResult,
    SelectorResults,
    describe_missing_port,
)
from gxsim.commands.changes.review.findings import FieldPath, Finding, Key, qualified_name
from gxsim.loader.objects.network_policies import PEERS
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.network_policy import (
    ACCEPT,
    CNI_TIER,
    INGRESS,
    NAMESPACED,
    NetworkPolicy,
    PodSelection,
    PolicyPort,
    PolicyRule,
)
from gxsim.util.units import listed

EVERY_POD = PodSelection()
Targets = tuple[PodSelection, ...]  # the destinations of a rule: the subject for ingress, the peers for egress
MissedName = Callable[[Targets, PolicyPort], tuple[str, str]]


def check_network_policies(checker: SelectorChecker) -> SelectorResults:
    """Check the selectors and named ports of all modelled policies.

    A policy for all pods of a namespace is never reported as unmatched, because it may precede the pods.
    """
    policies = [policy for policy in checker.cluster.network_policies if policy.tier != CNI_TIER]
    missed_name = cache(partial(_find_missing_port, checker))
    for policy in policies:
        key = policy_key(policy)
        place = ObjectField(key, ("spec", "podSelector" if policy.tier == NAMESPACED else "subject"))
        if unmatched := _find_miss(checker, key, policy.subject, checker.pods.with_same_name(key)):
            meant = unmatched[1].near if unmatched[1].is_mistake else None
            effect = f"it does not apply to {qualified_name(meant.member.key)}" if meant else "it has no effect"
            yield _unmatched_result(
                checker, place, policy.kind, unmatched, (effect, UNPROTECTED if meant else HARMLESS)
            )
            continue
        for side in PEERS:
            for index, rule in enumerate(policy.rules(side) or ()):
                yield from _check_peers(checker, policy, rule, ("spec", side, index, PEERS[side]))
                targets = (policy.subject,) if side == INGRESS else rule.peers.pods if rule.peers else (EVERY_POD,)
                ports = ObjectField(key, ("spec", side, index, "ports"))
                yield from _check_named_ports(checker, ports, rule, targets=targets, missed_name=missed_name)
    yield from _check_allow_all(checker, [policy for policy in policies if policy.tier == NAMESPACED])


def _namespaces(checker: SelectorChecker, selection: PodSelection) -> Namespaces:
    return [selection.namespace] if selection.namespace else checker.select_namespaces(selection.namespaces)


def _find_miss(
    checker: SelectorChecker, key: Key, selection: PodSelection, likely: Sequence[LabelledObject] = ()
) -> tuple[str, SelectorMiss] | None:
    """Return ("namespace" or "pod", details) for the part of *selection* that matches nothing, or else None.

    *key* is the policy, and *likely* are the pods that it was probably meant to select.
    """
    if not selection.namespace and (miss := checker.find_namespace_miss(selection.namespaces)):
        return "namespace", miss
    if not selection.pods.requirements:
        return None
    miss = checker.find_pod_miss(key, selection.pods, _namespaces(checker, selection), likely)
    return ("pod", miss) if miss else None


def _unmatched_result(
    checker: SelectorChecker,
    place: ObjectField,
    subject: str,
    unmatched: tuple[str, SelectorMiss],
    effect: tuple[str, float],
) -> SelectorResult:
    """Build the finding or note on a selector that matches nothing.

    *unmatched* is a result of ``_find_miss``. *effect* is the text and ranking weight of the consequence.
    """
    noun, miss = unmatched
    if noun == "pod":
        return checker.report_unmatched(place, subject, miss, *effect)
    if miss.doubt:
        return checker.inconclusive_note(place, f"{miss} matches no namespace of the input", miss.doubt)
    return checker.finding(place, f"{subject} selects no namespace", f" ({miss}): {effect[0]}", effect[1])


def _check_peers(checker: SelectorChecker, policy: NetworkPolicy, rule: PolicyRule, path: FieldPath) -> SelectorResults:
    """Check each pod peer of *rule*, whose list of peers is at *path* in the policy."""
    key, peers = policy_key(policy), rule.peers.pods if rule.peers else ()
    written = checker.inspection.read_field(key, *path) or ()
    positions = [
        index
        for index, entry in enumerate(written)
        if not any(map(entry.get, ("ipBlock", "networks", "nodes", "domainNames")))
    ]
    for number, peer in enumerate(peers):
        place = ObjectField(key, (*path, *positions[number : number + 1]))
        if unmatched := _find_miss(checker, key, peer):
            meant = unmatched[1].near if unmatched[1].is_mistake else None
            verb = "allow" if rule.action == ACCEPT else "apply to"
            effect = f"this peer does not {verb} any connection"
            if meant:
                effect = f"it does not {verb} {qualified_name(meant.member.key)}"
            weight = (OUTAGE if rule.action == ACCEPT else UNPROTECTED) if meant else HARMLESS
            if peer.namespace and (open_namespace := _find_split_peer(checker, peer, peers)):
                effect = (
                    f"the previous peer allows every pod in {open_namespace}. Remove the dash to combine both selectors"
                )
                unmatched, weight = (unmatched[0], unmatched[1]._replace(doubt="")), UNPROTECTED
            yield _unmatched_result(checker, place, f"a peer of {rule.path}", unmatched, (effect, weight))
        elif peer == EVERY_POD and (others := [other for other in peers if other.pods.requirements]):
            what = f"a peer of {rule.path} selects every pod in the cluster"
            details = f" (namespaceSelector: {{}}): the peer {format_selector(others[0].pods)} has no effect"
            yield checker.finding(place, what, details, HARMLESS)


def _find_split_peer(checker: SelectorChecker, peer: PodSelection, peers: Sequence[PodSelection]) -> str:
    """Detect a stray dash that splits a namespaceSelector and a podSelector into two peers.

    Returns the namespace that the previous peer selects as a whole and that has the pods of *peer*, or an empty string.
    """
    for previous in (
        other for other in peers[: peers.index(peer)][-1:] if not other.namespace and not other.pods.requirements
    ):
        for member in checker.pods.selected(peer.pods, _namespaces(checker, previous)):
            return member.key[1]
    return ""


def _check_named_ports(
    checker: SelectorChecker, place: ObjectField, rule: PolicyRule, *, targets: Targets, missed_name: MissedName
) -> SelectorResults:
    """Report the named ports of *rule*, listed at *place*, that none of its *targets* declares.

    *missed_name* looks up one port and returns what ``_find_missing_port`` does.
    """
    for index, port in enumerate(rule.ports):
        missed, doubt = missed_name(targets, port) if port.name else ("", "")
        port_place = ObjectField(place.key, (*place.path, index))
        what = f"no target of {rule.path} has a port named {port.name}"
        if doubt:
            yield checker.inconclusive_note(port_place, what, doubt)
        elif missed:
            weight = OUTAGE if all(target.pods.requirements for target in targets) else HARMLESS
            fix = f"Correct the port name in {place.key[0]} {qualified_name(place.key)}"
            yield checker.finding(port_place, what, f" ({missed}): the rule matches no traffic", weight, fix=fix)


def _find_missing_port(checker: SelectorChecker, targets: Targets, port: PolicyPort) -> tuple[str, str]:
    """Return the port names that *targets* have instead of *port*, and why they might still have it.

    Both strings are empty if a target has the port.
    """
    scopes = {target: _namespaces(checker, target) for target in targets}
    members = [member for target, scope in scopes.items() for member in checker.pods.selected(target.pods, scope)]
    if not (missed := describe_missing_port(members, port.name, port.protocol)):
        return "", ""
    is_shown = all(target.namespace or checker.has_all_pods(scope) for target, scope in scopes.items())
    return missed, checker.explain_injected_ports(members) if is_shown else "the input may lack the pods"


def _check_allow_all(checker: SelectorChecker, policies: Sequence[NetworkPolicy]) -> Iterator[Finding]:
    """Warn of allow-all rules for a whole namespace that override restrictive policies in it."""
    restricting: Mapping[tuple[str, str], list[str]] = defaultdict(list)
    for policy, direction in product(policies, PEERS):
        if policy.restricts(direction):
            restricting[policy.namespace, direction].append(policy.name)
    for policy, direction in product((policy for policy in policies if not policy.subject.pods.requirements), PEERS):
        for index, rule in enumerate(policy.rules(direction) or ()):
            if rule.peers is None and not rule.ports and (others := restricting[policy.namespace, direction]):
                what = f"{rule.path} allows all traffic in the namespace"
                details = f", which overrides {listed(others, 3)}"
                fix = f"Restrict or delete {rule.path} of {policy.title}"
                yield checker.finding(
                    ObjectField(policy_key(policy), ("spec", direction, index)), what, details, HARMLESS, fix=fix
                )
