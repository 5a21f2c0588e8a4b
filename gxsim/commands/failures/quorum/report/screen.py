"""The report of ``gxsim quorum``: which failures each consensus group survives."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.failures.outage.effects import CriticalDomain, Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.quorum_domains import Voters
from gxsim.analysis.questions.scenario.quorum_tables import (
    CONSENSUS_GROUPS,
    QUORUM_DOMAINS,
    WORST_MOMENT,
    ConsensusGroupRow,
    QuorumDomainRow,
    WorstMomentRow,
)
from gxsim.commands.failures.quorum.fixes import DENIED_LINKS, SLOW_WRITES
from gxsim.commands.failures.quorum.report import tables as quorum
from gxsim.commands.failures.quorum.result import QuorumAnswer
from gxsim.model.base.model_options import ADD_GROUP
from gxsim.model.base.notes import ABOUT_DELAYS
from gxsim.model.base.table import Table
from gxsim.model.k8s.node import REGION_LABELS, Node
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Answer, Detail
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.failures.effects import UNTIL_THE_END, describe_effect
from gxsim.report.failures.quorum_risks import describe_quorum_risks, name_domains
from gxsim.report.sections.refused_connections import refusals_grid
from gxsim.report.text.formatting import approximate_duration, counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, RowNote, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.dependencies.graph import GROUP
from gxsim.util.sentences import NamedNode, Sentence, as_sentence, gxsim_command
from gxsim.util.units import time_of_day

Group = ConsensusGroupRow | WorstMomentRow


def quorum_answer(result: QuorumAnswer, *, members: bool = False) -> Answer:
    """Report the weakest group first. With *members*, the table lists every combination of failed members.

    After a change or with a Placement, each row says where its members run.
    """
    tables, nodes = result.tables, result.case.cluster.nodes
    rows: Sequence[Group] = WORST_MOMENT.read(tables) if WORST_MOMENT.name in tables else CONSENSUS_GROUPS.read(tables)
    groups = sorted(rows, key=lambda group: (group.tolerates_nodes, group.tolerates_members))
    by_member = quorum.subsets_grid(tables, "members")
    located = result.initial_voters if result.beginning.changes or result.beginning.given else ()
    places = {voters.group: _describe_places(voters, nodes) for voters in located}
    return Answer(
        verdict=result.verdict,
        headline=_describe_worst(result, groups),
        blocks=list(_list_blocks(result, groups)),
        table=by_member if members and by_member.rows else _summary_grid(result, groups, places),
        foot=_build_foot(result, groups),
        about=(ABOUT_DELAYS,),
        details=lambda: [
            quorum.groups_grid(tables),
            _domain_grid(tables[QUORUM_DOMAINS.name]),
            refusals_grid(tables.get("refused_connections"), 0.0),
            quorum.subsets_grid(tables, "nodes"),
            quorum.failover_grid(tables),
            quorum.round_trip_grid(tables),
        ],
        list_tables=lambda: tables,
        document=lambda: tables_document("QuorumResult", tables.values(), scenario=result.case.scenario.name),
        main_table="consensus_groups",
        beginning=result.beginning,
        reports_baseline=True,
        cluster_wide_parts="node groups and the control plane",
        has_own_rows=True,
    )


def _get_time_s(group: Group) -> float:
    """Return when *group* is in this state, which is 0 unless a fault weakens it."""
    return group.time_s if isinstance(group, WorstMomentRow) else 0.0


def _list_downed_members(group: Group) -> tuple[str, ...]:
    """Return the members that are down when a fault has weakened *group*."""
    return group.down if isinstance(group, WorstMomentRow) and group.time_s else ()


def _describe_worst(result: QuorumAnswer, groups: Sequence[Group]) -> str:
    """Return a sentence on the worst kind of impact."""
    if not groups:
        return "No other consensus group was found."
    if outages := result.select_impacts(Effect.DOWN):
        return _describe_outages(outages, len(groups))
    if result.verdict.is_error or not result.impacts:
        if WORST_MOMENT.name in result.tables and groups[0].tolerates_nodes >= 0:
            return f"{_describe_kept_quorum(groups)} {_describe_tolerance(groups)}"
        return _describe_tolerance(groups)
    if denied := result.select_impacts(Effect.DENIED):
        return f"NetworkPolicies deny {counted(len(denied), 'connection')} between members."
    if risks := result.select_impacts(Effect.QUORUM_AT_RISK):
        return describe_quorum_risks(risks)
    if slow := result.select_impacts(Effect.SLOW_WRITES):
        return f"{describe_effect(slow[0]).clause}."
    return _describe_tolerance(groups)


def _describe_kept_quorum(groups: Sequence[Group]) -> str:
    subject = groups[0].group if len(groups) == 1 else "Every consensus group"
    return f"{subject} keeps quorum during the Scenario."


def _describe_outages(outages: Sequence[Impact], group_count: int) -> str:
    down = [impact for impact in outages if impact.object.kind == GROUP] or outages
    longest = max(down, key=lambda impact: impact.downtime_s or 0.0)
    if longest.object.kind != GROUP:
        statement = "etcd accepts no writes, so the control plane is down"
    elif len(down) == 1:
        statement = f"{longest.name} has no quorum"
    else:
        statement = f"{len(down)} of {group_count} consensus groups have no quorum"
    if longest.outage is None:
        return f"{statement}."
    if longest.is_permanent:
        return f"{statement}; the outage lasts {UNTIL_THE_END}."
    return f"{statement} for {'up to ' if down[1:] else ''}{approximate_duration(longest.observed_s)}."


def _describe_tolerance(groups: Sequence[Group]) -> str:
    """Say how many node failures the *groups* survive. They must be sorted weakest first."""
    missing = sum(group.members - group.up for group in groups)
    already = f"; {counted(missing, 'member')} {plural(missing, 'is', 'are')} down" if missing else ""
    if any(_get_time_s(group) for group in groups):
        already += " at the worst moment"
    if fragile := [group for group in groups if group.tolerates_nodes <= 0]:
        subject = fragile[0].group if len(fragile) == 1 else f"{len(fragile)} of {len(groups)} consensus groups"
        return f"One node failure can stop {subject}{already}."
    count = groups[0].tolerates_nodes
    failure = "any one node fails" if count == 1 else f"any {count} nodes fail"
    keeps = f"{groups[0].group if len(groups) == 1 else 'Every consensus group'} keeps quorum"
    return f"{keeps} if {failure}{already}."


def _describe_places(voters: Voters, nodes: Sequence[Node]) -> str:
    """Say where *voters* run, as in "on a (db-0, db-1), b (db-2)"."""
    by_node = defaultdict(list)
    for name, node in zip(voters.names, voters.node.tolist(), strict=True):
        by_node[nodes[node].name if 0 <= node < len(nodes) else "no node"].append(name)
    places = (node if names == [node] else f"{node} ({', '.join(names)})" for node, names in by_node.items())
    return f"on {', '.join(places)}"


def _summary_grid(result: QuorumAnswer, groups: Sequence[Group], places: Mapping[str, str]) -> Grid:
    """Tabulate *groups* with their timings, or with the time of their worst moment if a fault weakens any."""
    initial = {group.group: group for group in CONSENSUS_GROUPS.read(result.tables)}
    is_weakened = any(_get_time_s(group) or group.group not in initial for group in groups)
    rows = []
    for group in groups:
        cells: list[Cell | str] = [quorum.members_cell(group), quorum.tolerance_cell(group.tolerates_members)]
        if is_weakened:
            time_s = _get_time_s(group)
            cells.append(time_of_day(time_s, result.case.scenario.clock_s) if time_s else "start")
        else:
            timings = initial[group.group]
            cells += quorum.commit_range(timings), quorum.failover_cell(timings.mean_gap_s)
        rows.append(row(group.group, *cells, _weakness_cell(result, group)))
    columns = [
        Heading("Group"),
        Heading("Members up", numeric=True),
        Heading("Member failures tolerated", numeric=True),
    ]
    if is_weakened:
        columns.append(Heading("Time of the worst state", numeric=True, keep_if_constant=True))
    else:
        columns.append(Heading("Commit latency", numeric=True, min_terminal_width=110))
        columns.append(Heading("Failover time", numeric=True, min_terminal_width=104))
    name = WORST_MOMENT.name if is_weakened else "consensus_groups"
    columns.append(Heading("Loses quorum if this fails"))
    notes = {cells: (RowNote(places[cells[0].text]),) for cells in rows if cells[0].text in places}
    return Grid(name=name, title="Quorum", columns=tuple(columns), rows=tuple(rows), notes=notes)


def _weakness_cell(result: QuorumAnswer, group: Group) -> Cell:
    """Name the smallest failure that breaks the quorum of *group*."""
    if group.tolerates_nodes < 0:
        return Cell("has no quorum", "bad")
    if risks := [risk for risk in result.select_impacts(Effect.QUORUM_AT_RISK) if risk.name == group.group]:
        return Cell(name_domains(risks), "bad" if risks[0].verdict.is_error else "warn")
    return Cell(f"{counted(group.tolerates_nodes + 1, 'node')} at once")


def _domain_grid(domains: Table[QuorumDomainRow]) -> Grid:
    return draw_table(
        domains,
        "Single failures that break a quorum",
        "group",
        (Heading("Failure"), lambda domain: f"{domain.domain_kind} {domain.domain}"),
        Heading("Members left", numeric=True, column="up"),
        Heading("Members needed", numeric=True, column="needed"),
    )


def _find_next_step(result: QuorumAnswer) -> NextStep | None:
    """Suggest running the Scenario, looking for why members are down, or failing the first critical domain."""
    if WORST_MOMENT.name in result.tables:
        return NextStep("See what else the Scenario stops", gxsim_command("run")) if result.verdict.is_error else None
    if result.select_impacts(Effect.DOWN) or result.select_impacts(Effect.LACKS_MEMBERS):
        return NextStep("See why members are down", gxsim_command("check"))
    risks = result.select_impacts(Effect.QUORUM_AT_RISK)
    if not risks:
        return None
    failure, network = risks[0].payload_as(CriticalDomain).failure, result.case.model.network
    has_own_regions = network is not None and network.region_label not in REGION_LABELS
    if failure.kind is FailureKind.REGION and has_own_regions:  # lose knows only the standard labels
        return NextStep("See what the failure of each region stops", gxsim_command("survive"))
    target = failure.name if failure.kind is FailureKind.NODE else failure.key.target
    return NextStep("See what that failure stops", gxsim_command("lose", target))


def _build_foot(result: QuorumAnswer, groups: Sequence[Group]) -> Foot:
    findings, assumed = [], []
    if down := [name for group in groups for name in _list_downed_members(group)]:
        findings.append(f"Down at the worst moment of the Scenario: {join_names(down, 70)}.")
    if result.assumed_groups:
        names = listed(result.assumed_groups, 2)
        assumed.append(f"The members of {names} form one Raft group per namespace, with default timers.")
    if timing := quorum.timing_assumptions(result.tables):
        assumed.append(timing)
    not_checked = [Sentence("gxsim may not recognise every consensus group. To add one: ", ADD_GROUP)]
    initial = CONSENSUS_GROUPS.read(result.tables)
    if any(group.least_commit_s is None and group.members > 1 and group.heartbeat_s for group in initial):
        not_checked.append(Detail("Commit latency is unknown because the Model has no network."))
    return Foot(findings=findings, assumed=assumed, not_checked=not_checked, next_step=_find_next_step(result))


def _list_blocks(result: QuorumAnswer, groups: Sequence[Group]) -> Iterator[Block]:
    """Yield the blocks of *result*. *groups* are the rows of its groups at their worst moment, weakest first."""
    fixes = list_fixes(result.fixes)
    if denied := result.select_impacts(Effect.DENIED):
        yield Block(
            title="Members: cut off from each other",
            why=f"NetworkPolicies deny {counted(len(denied), 'connection')} between members.",
            fixes=select_fixes(fixes, [DENIED_LINKS]),
            tone="bad",
        )
    for group in groups:
        name = group.group
        group_fixes = select_fixes(fixes, [name])
        impacts = [impact for impact in result.impacts if impact.name == name]
        if group_fixes or any(impact.verdict.is_error for impact in impacts if impact.effect is not Effect.SLOW_WRITES):
            outcome, why = _describe_weakness(result, group)
            is_error = any(impact.verdict.is_error for impact in impacts)
            yield Block(title=f"{name}: {outcome}", why=why, fixes=group_fixes, tone="bad" if is_error else "warn")
    for slow in result.select_impacts(Effect.SLOW_WRITES)[:1]:
        why = f"{describe_effect(slow).clause}."
        yield Block(title=f"{slow.name}: writes are slow", why=why, fixes=select_fixes(fixes, [SLOW_WRITES]))


def _describe_weakness(result: QuorumAnswer, group: Group) -> tuple[str, str]:
    """Return what happens to *group*, and why."""
    name, members, is_by_fault = group.group, group.members, bool(_get_time_s(group))
    if missing := members - group.up:
        down = _list_downed_members(group) if is_by_fault else result.list_down_members(name)
        when = " at the worst moment" if is_by_fault else ""
        why = f"{listed(down, 3) if down else counted(missing, 'member')} {plural(missing, 'is', 'are')} down{when}."
        if group.tolerates_nodes < 0:
            return "has no quorum", f"{why} That leaves {group.up} of {counted(members, 'member')}."
        if group.tolerates_nodes == 0:
            why += " One more node failure can stop the group."
        return f"{missing} of {counted(members, 'member')} {plural(missing, 'is', 'are')} down", why
    if any(impact.name == name for impact in result.select_impacts(Effect.DOWN)):
        return "has no quorum", "Its members run, but they have no stable leader that reaches a majority."
    risks = [risk for risk in result.select_impacts(Effect.QUORUM_AT_RISK) if risk.name == name]
    outcome = f"loses quorum if {name_domains(risks) if risks else 'one member'} fails"
    domain = next((domain for domain in QUORUM_DOMAINS.read(result.tables) if domain.group == name), None)
    if domain is None or not group.tolerates_members:
        return outcome, as_sentence(f"it has {counted(members, 'member')}, and none to spare")
    place = NamedNode(domain.domain) if domain.domain_kind == "node" else domain.domain
    share = f"{members - domain.up} of its {members} members depend on {domain.domain_kind} "
    return outcome, Sentence(share, place, f", and it needs {domain.needed} to be up.")
