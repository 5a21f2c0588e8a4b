"""Network policies whose subject, peers or named ports match nothing, and rules that make others idle."""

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
Targets = tuple[PodSelection, ...]  # of the connections of a rule: the subject for ingress, the peers for egress
MissedName = Callable[[Targets, PolicyPort], tuple[str, str]]


def policy_verdicts(selections: Selections) -> Verdicts:
    """The findings on all policies whose rules are read; one for all pods of a namespace may be there before them."""
    policies = [one for one in selections.cluster.network_policies if one.tier != OF_PLUGIN]
    missed_name = cache(partial(_missed_name, selections))
    for policy in policies:
        key = _key(policy)
        place = Place(key, ("spec", "podSelector" if policy.tier == NAMESPACED else "subject"))
        if idle := _missed(selections, key, policy.subject, selections.pods.named(key)):
            meant = idle[1].near if idle[1].is_mistake else None
            effect = f"it does not apply to {name_of(meant.member.key)}" if meant else "it has no effect"
            yield _idle(selections, place, policy.kind, idle, (effect, UNPROTECTED if meant else LEFTOVER))
            continue
        for side in PEERS:
            for index, rule in enumerate(policy.rules(side) or ()):
                yield from _of_peers(selections, policy, rule, ("spec", side, index, PEERS[side]))
                targets = (policy.subject,) if side == INGRESS else rule.peers.pods if rule.peers else (EVERY_POD,)
                ports = Place(key, ("spec", side, index, "ports"))
                yield from _of_ports(selections, ports, rule, targets=targets, missed_name=missed_name)
    yield from _allowing_all(selections, [one for one in policies if one.tier == NAMESPACED])


def _key(policy: NetworkPolicy) -> Key:
    return policy.kind, policy.namespace, policy.name


def _namespaces(selections: Selections, selection: PodSelection) -> Namespaces:
    return [selection.namespace] if selection.namespace else selections.namespaces_of(selection.namespaces)


def _missed(
    selections: Selections, key: Key, selection: PodSelection, likely: Sequence[Member] = ()
) -> tuple[str, Miss] | None:
    """``namespace`` or ``pod``, whichever *selection* matches none of, and how it misses; None where it matches."""
    if not selection.namespace and (miss := selections.missed_namespaces(selection.namespaces)):
        return "namespace", miss
    if not selection.pods.requirements:
        return None
    miss = selections.missed(key, selection.pods, _namespaces(selections, selection), likely)
    return ("pod", miss) if miss else None


def _idle(
    selections: Selections, place: Place, subject: str, idle: tuple[str, Miss], effect: tuple[str, float]
) -> Verdict:
    noun, miss = idle
    if noun == "pod":
        return selections.idle(place, subject, miss, *effect)
    if miss.doubt:
        return selections.unknown(place, f"{miss} matches no namespace of the input", miss.doubt)
    return selections.finding(place, f"{subject} selects no namespace", f" ({miss}): {effect[0]}", effect[1])


def _of_peers(selections: Selections, policy: NetworkPolicy, rule: PolicyRule, path: FieldPath) -> Verdicts:
    key, peers = _key(policy), rule.peers.pods if rule.peers else ()
    document = selections.inspection.documents.get(key)
    written = (at_path(document.value, path) if document else None) or ()
    positions = [
        at for at, one in enumerate(written) if not any(map(one.get, ("ipBlock", "networks", "nodes", "domainNames")))
    ]
    for number, peer in enumerate(peers):
        place = Place(key, (*path, *positions[number : number + 1]))
        if idle := _missed(selections, key, peer):
            meant = idle[1].near if idle[1].is_mistake else None
            verb = "allow" if rule.action == ACCEPT else "apply to"
            effect = (
                f"it does not {verb} {name_of(meant.member.key)}" if meant else f"it does not {verb} any connection"
            )
            weight = (OUTAGE if rule.action == ACCEPT else UNPROTECTED) if meant else LEFTOVER
            if peer.namespace and (whole := _meant_together(selections, peer, peers)):
                effect = f"the previous peer allows every pod in {whole}. Remove the dash to combine both selectors"
                idle, weight = (idle[0], idle[1]._replace(doubt="")), UNPROTECTED
            yield _idle(selections, place, f"a peer of {rule.path}", idle, (effect, weight))
        elif peer == EVERY_POD and (others := [one for one in peers if one.pods.requirements]):
            what = f"a peer of {rule.path} selects every pod in the cluster"
            details = f" (namespaceSelector: {{}}): the peer {selector_text(others[0].pods)} has no effect"
            yield selections.finding(place, what, details, LEFTOVER)


def _meant_together(selections: Selections, peer: PodSelection, peers: Sequence[PodSelection]) -> str:
    """The namespace with the pods of *peer* that the one before it selects as a whole; empty without one."""
    for before in (one for one in peers[: peers.index(peer)][-1:] if not one.namespace and not one.pods.requirements):
        for member in selections.pods.selected(peer.pods, _namespaces(selections, before)):
            return member.key[1]
    return ""


def _of_ports(
    selections: Selections, place: Place, rule: PolicyRule, *, targets: Targets, missed_name: MissedName
) -> Verdicts:
    """The named ports of *rule*, which stand at *place*, that none of its *targets* has."""
    for index, port in enumerate(rule.ports):
        missed, doubt = missed_name(targets, port) if port.name else ("", "")
        own, what = Place(place.key, (*place.path, index)), f"no target of {rule.path} has a port named {port.name}"
        if doubt:
            yield selections.unknown(own, what, doubt)
        elif missed:
            weight = OUTAGE if all(one.pods.requirements for one in targets) else LEFTOVER
            fix = f"Correct the port name in {place.key[0]} {name_of(place.key)}"
            yield selections.finding(own, what, f" ({missed}): the rule matches no traffic", weight, fix=fix)


def _missed_name(selections: Selections, targets: Targets, port: PolicyPort) -> tuple[str, str]:
    """What *targets* have in place of the name of *port*, and why they may have it all the same; empty if they do."""
    scopes = {one: _namespaces(selections, one) for one in targets}
    members = [member for one, scope in scopes.items() for member in selections.pods.selected(one.pods, scope)]
    if not (missed := missed_port(members, port.name, port.protocol)):
        return "", ""
    is_shown = all(one.namespace or selections.shows_all(scope) for one, scope in scopes.items())
    return missed, selections.why_more_ports(members) if is_shown else "the input may lack the pods"


def _allowing_all(selections: Selections, policies: Sequence[NetworkPolicy]) -> Iterator[Finding]:
    """Rules that allow everything for all pods of a namespace in which other policies are to refuse something."""
    restricting: Mapping[tuple[str, str], list[str]] = defaultdict(list)
    for policy, side in ((policy, side) for policy in policies for side in PEERS if policy.restricts(side)):
        restricting[policy.namespace, side].append(policy.name)
    for policy, side in ((one, side) for one in policies if not one.subject.pods.requirements for side in PEERS):
        for index, rule in enumerate(policy.rules(side) or ()):
            if rule.peers is None and not rule.ports and (others := restricting[policy.namespace, side]):
                what = f"{rule.path} allows all traffic in the namespace"
                details = f", which overrides {listed(others, 3)}"
                fix = f"Restrict or delete {rule.path} of {policy.title}"
                yield selections.finding(Place(_key(policy), ("spec", side, index)), what, details, LEFTOVER, fix=fix)
