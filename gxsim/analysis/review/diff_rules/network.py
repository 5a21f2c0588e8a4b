"""Findings on network policies: needed connections that a change cuts, isolation that it ends, and idle policies."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.connectivity.one_connection import lacks_policies
from gxsim.analysis.connectivity.peers import OUTSIDE, Party
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.review.base.change import Change
from gxsim.analysis.review.base.network import NetworkSide, key_of_policy
from gxsim.analysis.review.diff_rules.connection_changes import (
    Block,
    changed_blocks,
    changes_table,
    common_workloads,
    ports_text,
)
from gxsim.analysis.review.diff_rules.cut_connections import OF_SCRAPES, Cut, cuts_of
from gxsim.analysis.review.diff_rules.network_sides import Cause, NetworkSides
from gxsim.analysis.review.findings import CUT, ERROR, WARNING, Finding, idle_selector
from gxsim.loader.files.monitoring_files import OPERATOR_KINDS
from gxsim.model.base.notes import UNKNOWN, Note, unknown_without
from gxsim.model.base.table import Table
from gxsim.model.k8s.network_policy import EGRESS, INGRESS, OF_PLUGIN, NetworkPolicy
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.util.units import counted, listed

OPENED = "isolation"
MOST_NAMED = 3
ABOVE_OTHER_SCRAPES = 1e-6  # the weight of the finding that sums them up


def network_findings(change: Change) -> tuple[list[Finding], Table, list[Note]]:
    """The findings, the table of what *change* opens and closes, and notes on what these rest on."""
    sides = NetworkSides(change)
    is_seen_differently = _as_policies_see(sides.old) != _as_policies_see(sides.new)
    blocks = changed_blocks(sides) if is_seen_differently else []
    has_other_links = change.has_other_model or any(key[0] in ("ConfigMap", *OPERATOR_KINDS) for key in change.edits)
    of_links = is_seen_differently or has_other_links
    cuts, notes = cuts_of(sides, blocks, of_links=of_links) if sides.new.policies else ([], [])
    notes += _unjudged_closings(sides, blocks)
    findings = [*_of_cuts(sides, cuts), *_idle_policies(sides)]
    findings += _of_openings(sides, [block for block in blocks if block.opens])
    if (
        blocks
        or findings
        or any(key_of_policy(one) in change.edits for one in sides.new.state.cluster.network_policies)
    ):
        notes += sides.new.policies.notes
        if lacks_policies(sides.new.state.cluster, sides.new.parties.workloads.values()):
            taken = "only those in the manifests are checked; others could allow the denied traffic"
            notes.append(unknown_without("NetworkPolicy", "NetworkPolicies", taken))
    return findings, changes_table(sides, blocks), notes


def _unjudged_closings(sides: NetworkSides, blocks: Sequence[Block]) -> Iterator[Note]:
    """That connections close for callers of which it is not known what they call."""
    sources = dict.fromkeys(one.vertex for block in blocks if not block.opens for one in block.sources)
    if names := [one.key for one in sources if sides.new.graph.known.get(one) == graph.UNKNOWN]:
        how = "declare them in a Model" if sides.new.parties.services else "add the Services to the input"
        reason = f"dependencies of {listed(names, 2)} are unknown; {how}"
        yield Note(category=UNKNOWN, subject="use of closed connections", reason=reason, first=True)


def _as_policies_see(side: NetworkSide) -> object:
    """All that decides which connections are allowed."""
    cluster = side.state.cluster
    policies = [replace(policy, source="") for policy in side.policies.in_force]
    services = {(one.key, one.type, one.selector, one.ports, one.external_traffic_policy) for one in cluster.services}
    return policies, cluster.namespaces, side.parties.workloads, services


def _located(finding: Finding, cause: Cause) -> Finding:
    return replace(finding, cause=cause.key or finding.cause, file=cause.file, line=cause.line)


# ---- cuts -----------------------------------------------------------------------------------------------------------


def _of_cuts(sides: NetworkSides, cuts: Sequence[Cut]) -> Iterator[Finding]:
    """One finding for all targets that one edit takes from a source, and one for all of a namespace that lose DNS."""
    groups = defaultdict[tuple[Cause, str, str, bool, bool, bool], list[Cut]](list)
    for cut in cuts:
        is_lookup = cut.target is sides.new.connections.dns
        name = cut.source.vertex.namespace if is_lookup else _about(cut).vertex.key
        groups[_cause_of(sides, cut), cut.severity, name, is_lookup, cut.may, is_lookup or cut.is_used].append(cut)
    blind = _blind_scrapers(cuts)
    for (cause, severity, _, is_lookup, *_), own in groups.items():
        own.sort(key=_weight, reverse=True)
        finding = _of_group(sides, cause, own, is_lookup=is_lookup, severity=severity)
        if any(map(_ends_scrapes, own)) and (lost := blind.pop(finding.object, "")):
            message = f"{lost}. {finding.message[0].upper()}{finding.message[1:]}"
            weight = finding.weight + ABOVE_OTHER_SCRAPES
            finding = replace(finding, message=message, summary=f"{finding.object} {lost}", weight=weight)
        yield finding


def _ends_scrapes(cut: Cut) -> bool:
    return cut.purpose == OF_SCRAPES and not cut.may and bool(cut.target.vertex.namespace)


def _blind_scrapers(cuts: Sequence[Cut]) -> dict[str, str]:
    """What each Prometheus loses by all *cuts* together, as a sentence about it."""
    targets, sentences = defaultdict[str, set[Vertex]](set), {}
    for cut in filter(_ends_scrapes, cuts):
        targets[cut.source.vertex.key].add(cut.target.vertex)
    for name, own in targets.items():
        namespaces = sorted({one.namespace for one in own})
        where = f"{counted(len(own), 'workload')} in {counted(len(namespaces), 'namespace')}"
        sentences[name] = f"cannot scrape {where}, so their alerts cannot fire"
    return sentences


def _weight(cut: Cut) -> float:
    """The largest share of a path or channel that fails, and 1 more where calls are known to be made."""
    return cut.is_used + max((float(bool(cut.stopped)), *(share for _, share in cut.shares)))


def _about(cut: Cut) -> Party:
    """The side of *cut* that a finding names as its object: one that is in a namespace."""
    return cut.source if cut.source.vertex.namespace else cut.target


def _cause_of(sides: NetworkSides, cut: Cut) -> Cause:
    before, after = (side.connection(cut.source, cut.target, None) for side in (sides.old, sides.new))
    closed = before.ports.possible - after.ports.certain if before and after else None
    return sides.cause(cut.source, cut.target, closed or None, opens=False)


def _of_group(sides: NetworkSides, cause: Cause, cuts: Sequence[Cut], *, is_lookup: bool, severity: str) -> Finding:
    first = cuts[0]
    pair, likewise = _of_lookups(cuts) if is_lookup else _of_pairs(cuts)
    purpose = f" ({first.purpose})" if first.purpose and not first.shares else ""
    effects = "; ".join(filter(None, (_shares(cuts, is_certain=severity == ERROR), _stopped(cuts))))
    pair += f" ({first.organisation})" if first.organisation and not likewise else ""
    policies = (one.title for one in sides.new.policies.in_force if key_of_policy(one) == cause.key)
    deleted = _deleted_policy(sides, cause)
    subject = f"deleting {deleted}" if deleted else next(policies, "a NetworkPolicy")
    caller, predicate, why = first.why
    why = f"{deleted} is deleted, and {why}" if deleted and why else why
    head = f"{'it' if _about(first) is first.source else caller} {predicate}"
    finding = Finding(
        object=_about(first).vertex.key,
        rule=CUT,
        severity=severity,
        before="allowed" if sides.old.own(first.source) else "",
        after="may be denied" if first.may else "denied",
        message=". ".join((head + likewise + purpose, *(one[0].upper() + one[1:] for one in (why, effects) if one))),
        summary=f"{subject} {'may cut off' if first.may else 'cuts off'} {pair}{f': {effects}' if effects else ''}",
        workloads=tuple(dict.fromkeys(key for cut in cuts for key in cut.placed)),
        weight=_weight(first),
        effect=Verdict.PERMANENT_OUTAGE,
    )
    return _located(finding, cause)


def _deleted_policy(sides: NetworkSides, cause: Cause) -> str:
    """The title of the policy that is the *cause*, if the change deletes it; else empty."""
    if any(key_of_policy(one) == cause.key for one in sides.new.state.cluster.network_policies):
        return ""
    return next((one.title for one in sides.old.policies.in_force if key_of_policy(one) == cause.key), "")


def _of_lookups(cuts: Sequence[Cut]) -> tuple[str, str]:
    """``web and cart from DNS``, and the clause on all *cuts* but the first."""
    sources = [*dict.fromkeys(cut.source.vertex.name for cut in cuts)]
    likewise = f"; also affects {listed(sources[1:], MOST_NAMED)}" if sources[1:] else ""
    return f"{listed(sources, MOST_NAMED)} from DNS", likewise


def _of_pairs(cuts: Sequence[Cut]) -> tuple[str, str]:
    """``outside from web, and web from cart and db``: each source with its own targets; and that clause."""
    targets = defaultdict[Vertex, dict[str, None]](dict)
    for cut in cuts:
        targets[cut.source.vertex][cut.target.vertex.name] = None
    named = [(source.name, listed([*names], MOST_NAMED)) for source, names in targets.items()]
    further = [*targets[cuts[0].source.vertex]][1:]
    others = [f"to {listed(further, MOST_NAMED)}"] if further else []
    others += [f"from {source} to {names}" for source, names in named[1:]]
    likewise = f"; also denied {', and '.join(others)}" if others else ""
    return ", and ".join(f"{source} from {names}" for source, names in named), likewise


def _stopped(cuts: Sequence[Cut]) -> str:
    """Such as ``channel pay stops``."""
    names = [*dict.fromkeys(name for cut in cuts for name in cut.stopped)]
    if not names:
        return ""
    return f"channels {listed(names, MOST_NAMED)} stop" if names[1:] else f"channel {names[0]} stops"


def _shares(cuts: Sequence[Cut], *, is_certain: bool) -> str:
    """Such as ``100% of purchase requests fail``."""
    by_path, paths = defaultdict[str, float](float), defaultdict[str, list[str]](list)
    for path, share in (one for cut in cuts for one in cut.shares):
        by_path[path] = min(1.0, by_path[path] + share)
    for path, share in sorted(by_path.items(), key=lambda item: -item[1]):
        paths[f"{100 * share:.3g}%"].append(path)
    parts = [f"{share} of {listed(names, MOST_NAMED)} requests" for share, names in paths.items()]
    return f"{listed(parts, MOST_NAMED)} {'fail' if is_certain else 'may fail'}" if parts else ""


# ---- openings -------------------------------------------------------------------------------------------------------


def _of_openings(sides: NetworkSides, blocks: Sequence[Block]) -> Iterator[Finding]:
    """Workloads that lose their isolation, and others that hosts outside may newly connect to."""
    groups = defaultdict[tuple[Cause, str, str], list[Party]](list)
    free = set[Party]()
    for party in common_workloads(sides) if blocks else ():
        before = sides.old.parties.workloads[party.vertex]
        for side in (INGRESS, EGRESS):
            if sides.old.connections.is_isolated(before, side) and not sides.new.connections.is_isolated(party, side):
                groups[sides.cause_of_freedom(party, side), party.vertex.namespace, side].append(party)
                free |= {party} if side == INGRESS else set()
    for (cause, _, side), parties in groups.items():
        yield _opened(cause, parties, ("isolated", "not isolated"), f"the {side} of {{}} is no longer isolated")
    for block in blocks:
        hosts = [source for source in block.sources if source.is_outside]
        by_namespace = defaultdict[str, list[Party]](list)
        for target in (one for one in block.targets if hosts and not one.is_outside and one not in free):
            by_namespace[target.vertex.namespace].append(target)
        for targets in by_namespace.values():
            cause = sides.cause(hosts[0], targets[0], block.ports, opens=True)
            ranges = [one.key for one in hosts if one != OUTSIDE]
            who = "external hosts" if hosts[0] == OUTSIDE and (block.is_certain or not ranges) else listed(ranges)
            ports = ports_text(block.ports)
            yield _opened(cause, targets, ("denied", "allowed"), f"{who} can now connect to {{}} on {ports}")


def _opened(cause: Cause, parties: Sequence[Party], states: tuple[str, str], sentence: str) -> Finding:
    """The finding on *parties* of one namespace, whose names stand at ``{}`` in *sentence*."""
    text = sentence.format(listed([party.key for party in parties], MOST_NAMED))
    name, (before, after) = parties[0].key, states
    finding = Finding(
        object=name, rule=OPENED, severity=WARNING, before=before, after=after, message=text, summary=text
    )
    return _located(finding, cause)


# ---- selectors ------------------------------------------------------------------------------------------------------


def _idle_policies(sides: NetworkSides) -> Iterator[Finding]:
    """Policies that newly select no pod; one for all pods of a namespace may be there before them."""
    idle_before = set(map(key_of_policy, _idle(sides.old)))
    for policy in _idle(sides.new):
        key = key_of_policy(policy)
        if key not in idle_before:
            selected = _selected(sides.old, policy)
            cause = sides.first([key, *(party.vertex for party in selected)])
            yield _located(idle_selector(key, policy.kind, summary=policy.title), cause)


def _idle(side: NetworkSide) -> list[NetworkPolicy]:
    ends = (end for party in side.parties.workloads.values() for end in party.ends)
    selecting = {id(one) for end in ends for name in (INGRESS, EGRESS) for one in side.policies.selecting(end, name)}
    own = (one for one in side.policies.in_force if one.subject.pods.requirements and one.tier != OF_PLUGIN)
    return [one for one in own if id(one) not in selecting and (one.ingress, one.egress) != (None, None)]


def _selected(side: NetworkSide, policy: NetworkPolicy) -> list[Party]:
    parties = (one for one in side.parties.workloads.values() if policy.namespace in ("", one.vertex.namespace))
    return [one for one in parties if any(policy.subject.pods.matches(dict(end.labels)) for end in one.ends)]
