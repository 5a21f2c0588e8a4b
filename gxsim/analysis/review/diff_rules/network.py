"""Report the effects of a change on network policies: denied connections, lost isolation and unmatched policies."""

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
ABOVE_OTHER_SCRAPES = 1e-6  # extra weight that ranks the summary of denied scrapes first


def network_findings(change: Change) -> tuple[list[Finding], Table, list[Note]]:
    """Return the findings, the table ``connection_changes``, and notes on the assumptions behind them."""
    sides = NetworkSides(change)
    may_change_connections = _as_policies_see(sides.old) != _as_policies_see(sides.new)
    blocks = changed_blocks(sides) if may_change_connections else []
    has_other_links = change.has_other_model or any(key[0] in ("ConfigMap", *OPERATOR_KINDS) for key in change.edits)
    check_links = may_change_connections or has_other_links
    denials, notes = cuts_of(sides, blocks, of_links=check_links) if sides.new.policies else ([], [])
    notes += _unjudged_closings(sides, blocks)
    findings = [*_of_cuts(sides, denials), *_idle_policies(sides)]
    findings += _of_openings(sides, [block for block in blocks if block.opens])
    if (
        blocks
        or findings
        or any(key_of_policy(policy) in change.edits for policy in sides.new.state.cluster.network_policies)
    ):
        notes += sides.new.policies.notes
        if lacks_policies(sides.new.state.cluster, sides.new.parties.workloads.values()):
            assumption = "only those in the manifests are checked; others could allow the denied traffic"
            notes.append(unknown_without("NetworkPolicy", "NetworkPolicies", assumption))
    return findings, changes_table(sides, blocks), notes


def _unjudged_closings(sides: NetworkSides, blocks: Sequence[Block]) -> Iterator[Note]:
    """Note the callers that lose connections and whose dependencies are unknown."""
    sources = dict.fromkeys(source.vertex for block in blocks if not block.opens for source in block.sources)
    if names := [vertex.key for vertex in sources if sides.new.graph.known.get(vertex) == graph.UNKNOWN]:
        how = "declare them in a Model" if sides.new.parties.services else "add the Services to the input"
        reason = f"dependencies of {listed(names, 2)} are unknown; {how}"
        yield Note(category=UNKNOWN, subject="use of closed connections", reason=reason, first=True)


def _as_policies_see(side: NetworkSide) -> object:
    """Return everything that decides which connections are allowed, for comparison between sides."""
    cluster = side.state.cluster
    policies = [replace(policy, source="") for policy in side.policies.in_force]
    services = {
        (service.key, service.type, service.selector, service.ports, service.external_traffic_policy)
        for service in cluster.services
    }
    return policies, cluster.namespaces, side.parties.workloads, services


def _located(finding: Finding, cause: Cause) -> Finding:
    return replace(finding, cause=cause.key or finding.cause, file=cause.file, line=cause.line)


# ---- denied connections ----


def _of_cuts(sides: NetworkSides, denials: Sequence[Cut]) -> Iterator[Finding]:
    """Report one finding per edit and source. Denied DNS lookups get one finding per edit and namespace."""
    groups = defaultdict[tuple[Cause, str, str, bool, bool, bool], list[Cut]](list)
    for denial in denials:
        is_lookup = denial.target is sides.new.connections.dns
        name = denial.source.vertex.namespace if is_lookup else _about(denial).vertex.key
        groups[
            _cause_of(sides, denial), denial.severity, name, is_lookup, denial.may, is_lookup or denial.is_used
        ].append(denial)
    scrape_summaries = _blind_scrapers(denials)
    for (cause, severity, _, is_lookup, *_), group in groups.items():
        group.sort(key=_weight, reverse=True)
        finding = _of_group(sides, cause, group, is_lookup=is_lookup, severity=severity)
        if any(map(_ends_scrapes, group)) and (scrape_summary := scrape_summaries.pop(finding.object, "")):
            message = f"{scrape_summary}. {finding.message[0].upper()}{finding.message[1:]}"
            weight = finding.weight + ABOVE_OTHER_SCRAPES
            finding = replace(finding, message=message, summary=f"{finding.object} {scrape_summary}", weight=weight)
        yield finding


def _ends_scrapes(denial: Cut) -> bool:
    return denial.purpose == OF_SCRAPES and not denial.may and bool(denial.target.vertex.namespace)


def _blind_scrapers(denials: Sequence[Cut]) -> dict[str, str]:
    """Return a phrase for each Prometheus that sums up all the targets that it can no longer scrape."""
    targets, sentences = defaultdict[str, set[Vertex]](set), {}
    for denial in filter(_ends_scrapes, denials):
        targets[denial.source.vertex.key].add(denial.target.vertex)
    for name, lost_targets in targets.items():
        namespaces = sorted({target.namespace for target in lost_targets})
        where = f"{counted(len(lost_targets), 'workload')} in {counted(len(namespaces), 'namespace')}"
        sentences[name] = f"cannot scrape {where}, so their alerts cannot fire"
    return sentences


def _weight(denial: Cut) -> float:
    """Return the largest failing share of a path or channel, plus 1 if the connection is known to be used."""
    return denial.is_used + max((float(bool(denial.stopped)), *(share for _, share in denial.shares)))


def _about(denial: Cut) -> Party:
    """Return the end to name as the finding's object: the source, unless it is outside the cluster."""
    return denial.source if denial.source.vertex.namespace else denial.target


def _cause_of(sides: NetworkSides, denial: Cut) -> Cause:
    before, after = (side.connection(denial.source, denial.target, None) for side in (sides.old, sides.new))
    closed = before.ports.possible - after.ports.certain if before and after else None
    return sides.cause(denial.source, denial.target, closed or None, opens=False)


def _of_group(sides: NetworkSides, cause: Cause, denials: Sequence[Cut], *, is_lookup: bool, severity: str) -> Finding:
    """Build the finding on *denials* that share a cause and are sorted by weight."""
    first = denials[0]
    pair, likewise = _of_lookups(denials) if is_lookup else _of_pairs(denials)
    purpose = f" ({first.purpose})" if first.purpose and not first.shares else ""
    effects = "; ".join(filter(None, (_shares(denials, is_certain=severity == ERROR), _stopped(denials))))
    pair += f" ({first.organisation})" if first.organisation and not likewise else ""
    policies = (policy.title for policy in sides.new.policies.in_force if key_of_policy(policy) == cause.key)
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
        message=". ".join(
            (
                head + likewise + purpose,
                *(sentence[0].upper() + sentence[1:] for sentence in (why, effects) if sentence),
            )
        ),
        summary=f"{subject} {'may cut off' if first.may else 'cuts off'} {pair}{f': {effects}' if effects else ''}",
        workloads=tuple(dict.fromkeys(key for denial in denials for key in denial.placed)),
        weight=_weight(first),
        effect=Verdict.PERMANENT_OUTAGE,
    )
    return _located(finding, cause)


def _deleted_policy(sides: NetworkSides, cause: Cause) -> str:
    """Return the title of the policy behind *cause* if the change deletes it, and otherwise an empty string."""
    if any(key_of_policy(policy) == cause.key for policy in sides.new.state.cluster.network_policies):
        return ""
    return next((policy.title for policy in sides.old.policies.in_force if key_of_policy(policy) == cause.key), "")


def _of_lookups(denials: Sequence[Cut]) -> tuple[str, str]:
    """Return a phrase such as ``web and cart from DNS``, and a clause on all denials after the first."""
    sources = [*dict.fromkeys(denial.source.vertex.name for denial in denials)]
    likewise = f"; also affects {listed(sources[1:], MOST_NAMED)}" if sources[1:] else ""
    return f"{listed(sources, MOST_NAMED)} from DNS", likewise


def _of_pairs(denials: Sequence[Cut]) -> tuple[str, str]:
    """Return a phrase such as ``web from cart and db`` for all sources, and a clause on the denials after the first."""
    targets = defaultdict[Vertex, dict[str, None]](dict)
    for denial in denials:
        targets[denial.source.vertex][denial.target.vertex.name] = None
    named = [(source.name, listed([*names], MOST_NAMED)) for source, names in targets.items()]
    further = [*targets[denials[0].source.vertex]][1:]
    others = [f"to {listed(further, MOST_NAMED)}"] if further else []
    others += [f"from {source} to {names}" for source, names in named[1:]]
    likewise = f"; also denied {', and '.join(others)}" if others else ""
    return ", and ".join(f"{source} from {names}" for source, names in named), likewise


def _stopped(denials: Sequence[Cut]) -> str:
    """Describe the channels that stop, such as ``channel pay stops``; empty if none does."""
    names = [*dict.fromkeys(name for denial in denials for name in denial.stopped)]
    if not names:
        return ""
    return f"channels {listed(names, MOST_NAMED)} stop" if names[1:] else f"channel {names[0]} stops"


def _shares(denials: Sequence[Cut], *, is_certain: bool) -> str:
    """Describe the failing requests, such as ``100% of purchase requests fail``; empty if none fail."""
    by_path, paths = defaultdict[str, float](float), defaultdict[str, list[str]](list)
    for path, share in (path_share for denial in denials for path_share in denial.shares):
        by_path[path] = min(1.0, by_path[path] + share)
    for path, share in sorted(by_path.items(), key=lambda entry: -entry[1]):
        paths[f"{100 * share:.3g}%"].append(path)
    parts = [f"{share} of {listed(names, MOST_NAMED)} requests" for share, names in paths.items()]
    return f"{listed(parts, MOST_NAMED)} {'fail' if is_certain else 'may fail'}" if parts else ""


# ---- opened connections ----


def _of_openings(sides: NetworkSides, blocks: Sequence[Block]) -> Iterator[Finding]:
    """Warn of workloads that lose their isolation, and of others that external hosts can newly reach."""
    groups = defaultdict[tuple[Cause, str, str], list[Party]](list)
    unisolated = set[Party]()
    for party in common_workloads(sides) if blocks else ():
        before = sides.old.parties.workloads[party.vertex]
        for direction in (INGRESS, EGRESS):
            if sides.old.connections.is_isolated(before, direction) and not sides.new.connections.is_isolated(
                party, direction
            ):
                groups[sides.cause_of_freedom(party, direction), party.vertex.namespace, direction].append(party)
                if direction == INGRESS:
                    unisolated.add(party)
    for (cause, _, direction), parties in groups.items():
        yield _opened(cause, parties, ("isolated", "not isolated"), f"the {direction} of {{}} is no longer isolated")
    for block in blocks:
        hosts = [source for source in block.sources if source.is_outside]
        by_namespace = defaultdict[str, list[Party]](list)
        for target in (party for party in block.targets if hosts and not party.is_outside and party not in unisolated):
            by_namespace[target.vertex.namespace].append(target)
        for targets in by_namespace.values():
            cause = sides.cause(hosts[0], targets[0], block.ports, opens=True)
            ranges = [host.key for host in hosts if host != OUTSIDE]
            who = "external hosts" if hosts[0] == OUTSIDE and (block.is_certain or not ranges) else listed(ranges)
            ports = ports_text(block.ports)
            yield _opened(cause, targets, ("denied", "allowed"), f"{who} can now connect to {{}} on {ports}")


def _opened(cause: Cause, parties: Sequence[Party], states: tuple[str, str], sentence: str) -> Finding:
    """Build the warning on *parties* of one namespace, whose names replace ``{}`` in *sentence*."""
    text = sentence.format(listed([party.key for party in parties], MOST_NAMED))
    name, (before, after) = parties[0].key, states
    finding = Finding(
        object=name, rule=OPENED, severity=WARNING, before=before, after=after, message=text, summary=text
    )
    return _located(finding, cause)


# ---- selectors ----


def _idle_policies(sides: NetworkSides) -> Iterator[Finding]:
    """Warn of policies that newly select no pod. One for a whole namespace is exempt, as it may precede the pods."""
    unmatched_before = set(map(key_of_policy, _idle(sides.old)))
    for policy in _idle(sides.new):
        key = key_of_policy(policy)
        if key not in unmatched_before:
            selected = _selected(sides.old, policy)
            cause = sides.first([key, *(party.vertex for party in selected)])
            yield _located(idle_selector(key, policy.kind, summary=policy.title), cause)


def _idle(side: NetworkSide) -> list[NetworkPolicy]:
    """List the enforced policies whose non-empty pod selector matches no workload."""
    ends = (end for party in side.parties.workloads.values() for end in party.ends)
    selecting = {
        id(policy)
        for end in ends
        for direction in (INGRESS, EGRESS)
        for policy in side.policies.selecting(end, direction)
    }
    with_selector = (
        policy for policy in side.policies.in_force if policy.subject.pods.requirements and policy.tier != OF_PLUGIN
    )
    return [
        policy
        for policy in with_selector
        if id(policy) not in selecting and (policy.ingress, policy.egress) != (None, None)
    ]


def _selected(side: NetworkSide, policy: NetworkPolicy) -> list[Party]:
    """List the workloads on *side* whose labels match the subject of *policy*."""
    parties = (party for party in side.parties.workloads.values() if policy.namespace in ("", party.vertex.namespace))
    return [party for party in parties if any(policy.subject.pods.matches(dict(end.labels)) for end in party.ends)]
