"""The report of ``gxsim quorum``: which failures each consensus group survives."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.scenario.quorum import QuorumAnswer
from gxsim.model.base.notes import ABOUT_DELAYS
from gxsim.report.common.answer import Answer, Fix
from gxsim.report.common.document import tables_document
from gxsim.report.sections import quorum
from gxsim.report.sections.refused_connections import refusals_grid
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row

Group = Mapping[str, Any]
MIN_REDUNDANT_MEMBERS = 3


def quorum_answer(result: QuorumAnswer, *, members: bool = False) -> Answer:
    """Report the weakest group first. With *members*, the table lists every combination of failed members."""
    tables = result.tables
    groups = sorted(tables["consensus_groups"].rows(), key=lambda g: (g["tolerates_nodes"], g["tolerates_members"]))
    critical_nodes = _find_critical_nodes(result, groups)
    denials = tables.get("refused_connections")
    denied = sum(denials.columns["is_certain"]) if denials else 0
    first_node = next((nodes[0] for nodes in critical_nodes.values()), "")
    by_member = quorum.subsets_grid(tables, "members")
    return Answer(
        verdict=result.verdict,
        headline=_headline(groups),
        table=by_member if members and by_member.rows else _summary_grid(groups, critical_nodes),
        facts=[f"NetworkPolicies deny {counted(denied, 'connection')} between members."] if denied else [],
        fixes=[
            *([Fix("Allow traffic between the members in the NetworkPolicies.")] if denied else []),
            *_fixes(groups),
        ],
        next_command=["lose", first_node] if first_node else (),
        caveats=list(_caveats(tables, groups)),
        about=(ABOUT_DELAYS,),
        details=lambda: [
            quorum.groups_grid(tables),
            refusals_grid(denials, 0.0),
            quorum.subsets_grid(tables, "nodes"),
            quorum.failover_grid(tables),
            quorum.round_trip_grid(tables),
        ],
        document=lambda: tables_document("QuorumResult", tables.values(), scenario=result.case.scenario.name),
        main_table="consensus_groups",
        beginning=result.beginning,
        reports_baseline=True,
        cluster_wide_parts="node groups and the control plane",
        has_own_rows=True,
    )


def _find_critical_nodes(result: QuorumAnswer, groups: Sequence[Group]) -> dict[str, list[str]]:
    """Map each group that has quorum to the nodes whose failure alone would break it."""
    at_risk = {group["group"] for group in groups if group["tolerates_nodes"] == 0}
    node_names = {node.name for node in result.case.cluster.nodes}
    nodes = defaultdict(list)
    for subset in result.tables["quorum_subsets"].rows():
        is_single_node = subset["losing"] == "nodes" and subset["lost"] in node_names
        if is_single_node and not subset["quorum"] and subset["group"] in at_risk:
            nodes[subset["group"]].append(subset["lost"])
    return dict(nodes)


def _headline(groups: Sequence[Group]) -> str:
    """Return the headline for the consensus *groups*, which must be sorted weakest first."""

    def subject(affected: Sequence[Group]) -> str:
        return affected[0]["group"] if len(affected) == 1 else f"{len(affected)} of {len(groups)} consensus groups"

    if down := [group for group in groups if group["tolerates_members"] < 0]:
        return f"{subject(down)} {plural(len(down), 'has', 'have')} no quorum."
    missing = sum(group["members"] - group["up"] for group in groups)
    already = f"; {counted(missing, 'member')} {plural(missing, 'is', 'are')} down" if missing else ""
    if fragile := [group for group in groups if group["tolerates_nodes"] == 0]:
        return f"One node failure can stop {subject(fragile)}{already}."
    count = groups[0]["tolerates_nodes"]
    failure = "any one node fails" if count == 1 else f"any {count} nodes fail"
    keeps = f"{groups[0]['group'] if len(groups) == 1 else 'Every consensus group'} keeps quorum"
    return f"{keeps} if {failure}{already}."


def _summary_grid(groups: Sequence[Group], critical_nodes: Mapping[str, Sequence[str]]) -> Grid:
    rows = []
    for group in groups:
        nodes = critical_nodes.get(group["group"], ())
        weakness = f"any of its {len(nodes)} nodes" if len(nodes) > 1 else "".join(nodes)
        if group["tolerates_nodes"] < 0:
            weakness = "already lost"
        rows.append(
            row(
                group["group"],
                quorum.members_cell(group),
                quorum.tolerance_cell(group["tolerates_members"]),
                quorum.commit_range(group),
                quorum.failover_cell(group["mean_gap_s"]),
                Cell(weakness, "bad") if weakness else counted(group["tolerates_nodes"] + 1, "failed node"),
            )
        )
    columns = (
        Heading("Group"),
        Heading("Up", numeric=True),
        Heading("Spare members", numeric=True),
        Heading("Commit", numeric=True, min_terminal_width=110),
        Heading("Failover", numeric=True, min_terminal_width=104),
        Heading("Loses quorum with"),
    )
    return Grid(name="consensus_groups", title="Quorum", columns=columns, rows=tuple(rows))


def _fixes(groups: Sequence[Group]) -> Iterator[Fix]:
    """Return fixes for the complete consensus *groups* that have too few members, or cannot survive a node failure."""
    names = defaultdict(list)
    for group in groups:
        if group["up"] < group["members"]:
            continue
        if group["members"] < MIN_REDUNDANT_MEMBERS:
            names[f"Grow {{}} to {MIN_REDUNDANT_MEMBERS} members on separate nodes."].append(group["group"])
        elif group["tolerates_nodes"] == 0:
            names["Spread the members of {} across more nodes."].append(group["group"])
    return (Fix(template.format(listed(affected, 2))) for template, affected in names.items())


def _caveats(tables: quorum.Tables, groups: Sequence[Group]) -> Iterator[str]:
    yield "Other groups are checked only if the Model lists them under consensusGroups."
    if assumptions := quorum.timing_assumptions(tables):
        yield assumptions
    if any(group["least_commit_s"] is None and group["members"] > 1 and group["heartbeat_s"] for group in groups):
        yield "Commit latency is unknown because the Model has no network."
