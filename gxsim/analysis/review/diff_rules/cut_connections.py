"""The connections that something needs, and that network policies refuse after a change and did not before."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.connectivity.one_connection import DENIED
from gxsim.analysis.connectivity.peers import OUTSIDE, Party
from gxsim.analysis.review.base.network import LOOKUPS, NetworkSide
from gxsim.analysis.review.diff_rules.connection_changes import Block
from gxsim.analysis.review.diff_rules.named_callers import closed_to_named
from gxsim.analysis.review.diff_rules.network_sides import NetworkSides
from gxsim.analysis.review.diff_rules.placed_needs import placed_needs
from gxsim.analysis.review.findings import ERROR, WARNING, Key
from gxsim.analysis.scenario.refused_connections import refused_links
from gxsim.analysis.scenario.refused_paths import refused_among, with_all_paths
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import UNKNOWN, Note
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.graph import (
    ALL_STATED,
    CHANNEL,
    DNS,
    EXTERNAL,
    GROUP,
    NONE_FOUND,
    ORGANISATION,
    PATH,
    SERVICE,
    DenialMessage,
    Dependency,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.states import FAILS, failing_by_policies
from gxsim.simulation.results.refused_connections import CONSENSUS, LEDGER, NOTIFICATION, SCRAPE
from gxsim.traffic.refused_paths import ROUNDING, RefusedPath

OF_MEMBERS = "consensus members, assumed to find each other by DNS"
OF_SCRAPES = "a scrape"
OF_LINKS = {  # the severity of each kind, and what is lost with it
    CONSENSUS: (ERROR, "consensus members"),
    LEDGER: (ERROR, "a channel link"),
    SCRAPE: (WARNING, OF_SCRAPES),
    NOTIFICATION: (WARNING, "alert notifications"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Cut:
    """*source* cannot reach *target* any more, or *may* not; *why* says so in a sentence, *purpose* what it is for.

    *shares* has the part of the requests of each path that fails for it. Nothing shows that a call is made
    unless it *is_used*. It depends on where the pods of the workloads *placed* run. The channels *stopped*
    commit nothing without it; its target is a peer of *organisation*, if that is given.
    """

    source: Party
    target: Party
    severity: str
    purpose: str
    why: DenialMessage
    may: bool = False
    shares: tuple[tuple[str, float], ...] = ()
    is_used: bool = True
    placed: tuple[Key, ...] = ()
    stopped: tuple[str, ...] = ()
    organisation: str = ""

    @property
    def pair(self) -> tuple[Vertex, Vertex]:
        return self.source.vertex, self.target.vertex


def cuts_of(sides: NetworkSides, blocks: Sequence[Block], *, of_links: bool) -> tuple[list[Cut], list[Note]]:
    """All cuts, one for each pair, and a note on what cannot be judged; those *of_links* take longer to find."""
    cuts, notes = dict[tuple[Vertex, Vertex], Cut](), list[Note]()
    for cut in (*_of_needs(sides), *_of_lookups(sides), *_of_entries(sides), *(_of_links(sides) if of_links else ())):
        if cut.pair not in cuts or (cuts[cut.pair].severity, cut.severity) == (WARNING, ERROR):
            cuts[cut.pair] = cut
    try:
        for cut in _of_paths(sides) if cuts or of_links else ():
            own = cuts.get(cut.pair, cut)
            shares = tuple(dict.fromkeys((*own.shares, *cut.shares)))
            cuts[cut.pair] = replace(own, shares=shares, severity=min(own.severity, cut.severity))
    except ScenarioError as error:
        if sides.new.case.model.paths:
            notes.append(Note(category=UNKNOWN, subject="requests denied by NetworkPolicies", reason=str(error)))
    reached = {(cut.source.vertex, one.vertex) for cut in cuts.values() for one in _workloads(sides.new, cut.target)}
    others = [*_of_places(sides), *(cut for cut in _of_rules(sides, blocks) if cut.pair not in reached)]
    for cut in others:
        cuts.setdefault(cut.pair, cut)
    return list(cuts.values()), notes


def _workloads(side: NetworkSide, party: Party) -> list[Party]:
    """Those behind the Service *party*, or itself."""
    return side.parties.backends(party.vertex) or [party]


def _of_needs(sides: NetworkSides) -> Iterator[Cut]:
    """Those of the dependency graph; DNS, groups and paths have their own."""
    old = sides.old.graph.restrictions.refused
    before = defaultdict[tuple[Vertex, Vertex], set[int]](set)
    for need, refused in old.items():
        before[need.source, need.target].add(refused.state)
    graph, stopping = sides.new.graph, _stopping_channels(sides)
    for need, refused in graph.restrictions.refused.items():
        if need.target == DNS or need.target.kind == GROUP or need.source.kind == PATH:
            continue
        known = before[Vertex(*sides.change.old_key(need.source)), need.target]
        if known.isdisjoint((refused.state, FAILS)) and (refused.state == FAILS or need.target.kind != EXTERNAL):
            is_needed = need.is_certain and need.kind != TELEMETRY
            is_link, is_of_peer = need.source.kind in (CHANNEL, ORGANISATION), need.source.kind == ORGANISATION
            organisation = f"organisation {need.source.name} of channel {need.source.namespace}" if is_of_peer else ""
            source = sides.new.party(need.caller if is_link and need.caller else need.source)
            above = graph.above([need.source]) if stopping and refused.state == FAILS else ()
            yield Cut(
                source=_workloads(sides.new, source)[0] if is_link else source,
                target=sides.new.party(need.target),
                severity=ERROR if is_needed and refused.state == FAILS else WARNING,
                purpose=f"a peer of {organisation}" if organisation else _purpose(need),
                why=refused.message,
                may=refused.state != FAILS,
                stopped=tuple(one.name for one in above if one in stopping),
                organisation=organisation,
            )


def _stopping_channels(sides: NetworkSides) -> set[Vertex]:
    """Those that fail by policies after the change, and did not before."""
    if not sides.new.graph.of_kind(CHANNEL):
        return set()
    old, new = ({*failing_by_policies(side.graph)} for side in (sides.old, sides.new))
    return {one for one in new - old if one.kind == CHANNEL}


def _purpose(need: Dependency) -> str:
    if need.source.kind == CHANNEL:
        return f"a link of channel {need.source.name}"
    return "a declared dependency" if need.is_certain else "an inferred dependency"


def _of_places(sides: NetworkSides) -> Iterator[Cut]:
    """The needs that are met until pods move."""
    for need, source, target in placed_needs(sides):
        is_lookup = need.target == DNS
        name = "DNS" if is_lookup else target.vertex.name
        why = "the policies allow only some of the nodes and addresses that new pods can get"
        yield Cut(
            source=source,
            target=sides.new.connections.dns if is_lookup else target,
            severity=WARNING,
            purpose="" if is_lookup else _purpose(need),
            why=DenialMessage(source.vertex.name, f"may not reach {name} once its pods are replaced", why),
            may=True,
            placed=tuple(one.vertex for one in (source, *_workloads(sides.new, target))),
        )


def _of_rules(sides: NetworkSides, blocks: Sequence[Block]) -> Iterator[Cut]:
    """What no known need uses, and a rule was written for."""
    for one in closed_to_named(sides, blocks):
        why = DenialMessage(one.source.vertex.name, f"cannot reach {one.target.vertex.name} on {one.asked}", one.why)
        purpose = "a declared port that a rule allowed"
        yield Cut(source=one.source, target=one.target, severity=WARNING, purpose=purpose, why=why, is_used=False)


def _of_lookups(sides: NetworkSides) -> Iterator[Cut]:
    """Only a warning for a workload that is known to call nothing by name, and is no member of a group."""
    before = {party.vertex for party in sides.old.workloads_without_dns()}
    graph, dns = sides.new.graph, sides.new.connections.dns
    for party in sides.new.workloads_without_dns():
        earlier = Vertex(*sides.change.old_key(party.vertex))
        calls, is_member = sides.new.needs_dns(party), party.key in sides.new.members_without_dns
        is_new = earlier not in sides.old.parties.workloads
        if earlier not in before and (calls or not is_new) and (one := sides.new.connection(party, dns, LOOKUPS)):
            is_harmless = not calls and graph.known.get(party.vertex) in (NONE_FOUND, ALL_STATED)
            why = DenialMessage(party.vertex.name, "cannot reach DNS", one.why)
            severity = WARNING if is_harmless else ERROR
            purpose = OF_MEMBERS if is_member else ""
            yield Cut(source=party, target=dns, severity=severity, purpose=purpose, why=why, is_used=calls)


def _of_entries(sides: NetworkSides) -> Iterator[Cut]:
    """From ingress controllers to their backends, and from outside to the Services that are there for it."""
    for call in sides.new.entry_calls(sides.change.sides.new.objects):
        if (after := sides.new.entry_denial(call)) is None:
            continue
        before = sides.old.entry_denial(call)
        if before is None or before.verdict not in (after.verdict, DENIED):
            may = after.verdict != DENIED
            severity = WARNING if may else ERROR
            yield Cut(
                source=call.source, target=call.target, severity=severity, purpose=call.purpose, why=after.why, may=may
            )


def _of_links(sides: NetworkSides) -> Iterator[Cut]:
    """Between members of groups, of channels, and of the monitoring."""
    old, new = (_refused_links(side) for side in (sides.old, sides.new))
    by_key = {party.key: party for party in sides.new.parties.workloads.values()}
    graph, stopping = sides.new.graph, _stopping_channels(sides)
    for (kind, caller, called, port), (is_certain, why) in new.items():
        if old.get((kind, caller, called, port), (None,))[0] not in (is_certain, True):
            source, target = (
                by_key.get(name) or Party(Vertex("", "", name), OUTSIDE.ends) for name in (caller, called)
            )
            severity, purpose = OF_LINKS[kind]
            verb = "cannot" if is_certain else "may not"
            above = graph.above([target.vertex]) if stopping and is_certain and kind == LEDGER else ()
            yield Cut(
                source=source,
                target=target,
                severity=severity if is_certain else WARNING,
                purpose=purpose,
                why=DenialMessage(source.vertex.name, f"{verb} reach {target.vertex.name} on {port}", why),
                may=not is_certain,
                stopped=tuple(one.name for one in above if one in stopping),
            )


def _refused_links(side: NetworkSide) -> dict[tuple[str, str, str, str], tuple[bool, str]]:
    if not side.policies:
        return {}
    rows = (row for row in reversed(list(refused_links(side.case, side.health).rows())) if row["kind"] in OF_LINKS)
    own = (row for row in rows if row["kind"] != CONSENSUS or row["port"].startswith("TCP"))  # lookups have their own
    return {(row["kind"], row["caller"], row["target"], row["port"]): (row["is_certain"], row["why"]) for row in own}


def _concerned_services(sides: NetworkSides) -> set[str] | None:
    """The keys of the Services whose pods have other policies than before, or need such pods; None: any may."""
    if not sides.edits_only_policies or sides.has_other_policies(sides.new.connections.dns):
        return None
    workloads = [vertex for vertex, party in sides.new.parties.workloads.items() if sides.has_other_policies(party)]
    return {one.key for side in (sides.old, sides.new) for one in side.graph.above(workloads) if one.kind == SERVICE}


def _of_paths(sides: NetworkSides) -> Iterator[Cut]:
    """The hops of request paths; raises ScenarioError where these cannot be played."""
    new, case, concerned = sides.new, with_all_paths(sides.new.case), _concerned_services(sides)
    names = {path.name for path in case.model.paths if concerned is None or not concerned.isdisjoint(path.steps)}
    failing, old = [path for path in refused_among(case, new.state, names) if path.share], list[RefusedPath]()
    if failing and sides.old.policies:
        earlier = case if sides.edits_only_policies else with_all_paths(sides.old.case)
        old = refused_among(earlier, sides.old.state, {path.path for path in failing})
    before = {(path.path, hop.denial.caller, hop.denial.step): hop.share for path in old for hop in path.hops}
    for path, hop in ((one, hop) for one in failing for hop in one.hops):
        denial = hop.denial
        if hop.share <= before.get((path.path, denial.caller, denial.step), 0.0) + ROUNDING:
            continue
        target = new.connections.dns if denial.is_lookup else new.party(service_vertex(denial.step))
        callers = new.parties.backends(service_vertex(denial.caller))
        if not callers and denial.is_assumed:
            continue
        for source in callers or [OUTSIDE]:
            name = "DNS" if denial.is_lookup else target.vertex.name
            yield Cut(
                source=source,
                target=target,
                severity=ERROR if hop.certain else WARNING,
                purpose="part of a request path",
                why=DenialMessage(source.vertex.name, f"cannot reach {name}", denial.verdict.why),
                shares=((path.path, hop.share),),
            )
