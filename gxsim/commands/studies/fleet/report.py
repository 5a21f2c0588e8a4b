"""The report of ``gxsim survive`` for several clusters."""

from collections.abc import Mapping
from pathlib import Path

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import ONE_NODE, REGIONS, ZONES, EvaluationMethod
from gxsim.commands.failures.survive.report.score import score_notes
from gxsim.commands.failures.survive.report.screen import ABOUT_SURVIVAL, survive_headline
from gxsim.commands.failures.survive.report.table import area_noun, describe_impact
from gxsim.commands.failures.survive.score import format_score
from gxsim.commands.studies.fleet.fleet import CLUSTERS, Fleet, FleetClusterRow, FleetMember
from gxsim.report.common.answer import Answer, with_prefix
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.caveats import describe_notes, input_gaps
from gxsim.report.common.document import tables_document
from gxsim.report.common.gaps import describe_gap
from gxsim.report.common.unknown import AT_LEAST, UNKNOWN_CELL
from gxsim.report.failures.impacts import ShortNames
from gxsim.report.text.formatting import DAY_S, counted, duration, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.util.sentences import gxsim_command

NAME_AND_IMPACT_WIDTH = 52  # what the other columns and the gaps leave of 100
MIN_IMPACT_WIDTH = 24
COLUMN_TITLES = (
    "Cluster",
    "Nodes unsafe to lose",
    "Worst impact",
    "More pods that fit with 1 node down",
    "Drains",
    "Age of snapshot",
)


def fleet_answer(fleet: Fleet) -> Answer:
    """Report one row per cluster, worst first."""
    names, inputs = _short_names(fleet), sum(map(_describe_input, fleet.members), Foot())
    warnings = [str(sentence) for sentence in (*inputs.not_checked, *inputs.assumed)]
    worst = next((member for member in fleet.members if member.survival.verdict.is_error), None)
    blocks, next_step = [], None
    if worst:
        title = f"{names[worst.row.cluster]}: the cluster that is most at risk"
        blocks.append(Block(title=title, why=survive_headline(worst.survival), tone="bad"))
        next_step = NextStep("See its risks and their fixes", gxsim_command("survive", worst.row.cluster))
    if fleet.errors:
        title = f"Could not analyse {listed([names[name] for name in fleet.errors], 3)}"
        blocks.append(Block(title=title, why=next(iter(fleet.errors.values())), tone="bad"))
    namespace = fleet.members[0].survival.namespace if fleet.members else ""
    scope = [f"Showing {namespace} only; the control plane, headroom and drains are cluster-wide."] if namespace else []
    return Answer(
        verdict=fleet.verdict,
        headline=_headline(fleet),
        table=_main_grid(fleet, names),
        blocks=blocks,
        foot=Foot(checked=scope, next_step=next_step) + inputs,
        inputs=[member.survival.beginning for member in fleet.members if member.survival.beginning],
        details=lambda: [_details_grid(fleet, names)],
        list_tables=lambda: fleet.tables,
        document=lambda: tables_document("SurviveClustersResult", fleet.tables.values(), warnings=warnings),
    )


def _headline(fleet: Fleet) -> str:
    if not fleet.members:
        return "No cluster could be analysed."
    clusters = counted(len(fleet.members), "analysed cluster" if fleet.errors else "cluster")
    unsafe = [member.survival for member in fleet.members if member.survival.verdict.is_error]
    unknown = sum(member.survival.verdict is Verdict.UNKNOWN for member in fleet.members)
    if unknown and not unsafe:
        return f"Whether a node is a single point of failure is unknown in {unknown} of {clusters}."
    if not unsafe:
        return f"No node is a single point of failure in {clusters}."
    is_by_node = all(survival.single_points() or len(survival.nodes) == 1 for survival in unsafe)
    problem = "a single point of failure" if is_by_node else "an outage or a single point of failure"
    return f"{len(unsafe)} of {clusters} {plural(len(unsafe), 'has', 'have')} {problem}."


def _describe_input(member: FleetMember) -> Foot:
    """Return the caveats on the input and the score of one cluster, each after its name."""
    foot = Foot(not_checked=[member.owner_label_error])
    if (beginning := member.survival.beginning) is not None:
        problems = [describe_gap(gap, beginning).problem for gap in beginning.gaps]
        foot += Foot(not_checked=[*problems, *input_gaps(beginning, ABOUT_SURVIVAL)]) + describe_notes(beginning.notes)
    foot += Foot(not_checked=list(score_notes(member.score)))
    name = member.row.cluster
    return Foot(
        assumed=[with_prefix(f"{name}: ", sentence) for sentence in foot.assumed],
        not_checked=[with_prefix(f"{name}: ", sentence) for sentence in (*foot.findings, *foot.not_checked)],
    )


def _short_names(fleet: Fleet) -> dict[str, str]:
    """Map each cluster's path to a display name: the file name alone, or the whole path for a directory.

    If two display names would be equal, all clusters keep their whole paths.
    """
    files = [cluster.cluster for cluster in fleet.clusters.records()]
    names = {name: name if Path(name).is_dir() else Path(name).name for name in files}
    return names if len(set(names.values())) == len(names) else {name: name for name in names}


def _main_grid(fleet: Fleet, names: Mapping[str, str]) -> Grid:
    width = max(NAME_AND_IMPACT_WIDTH - max(map(len, names.values())), MIN_IMPACT_WIDTH)
    rows = [
        row(
            names[member.row.cluster],
            f"{len(member.row.unsafe_nodes)} of {member.row.nodes}",
            _worst_impact(member, width),
            _headroom_cell(member.row),
            _drain_cell(member.row),
            _age_cell(member.row.age_s),
        )
        for member in fleet.members
    ]
    rows += [row(names[name], "–", Cell("not analysed", "bad"), "–", "–", "–") for name in fleet.errors]
    columns = tuple(map(Heading, COLUMN_TITLES))
    return Grid(name=CLUSTERS.name, title="Clusters", columns=columns, rows=tuple(rows))


def _worst_impact(member: FleetMember, width: int) -> Cell:
    """Return a cell on what is down now in a cluster, or else what its worst node, zone or region failure does.

    *width* is the number of characters available for a list of names.
    """
    survival, label = member.survival, "down now: "
    if survival.runs_nothing:
        return Cell("no pod is running", "" if survival.is_idle else "bad")
    if len(survival.nodes) == 1:
        return Cell("everything (single node)", "bad")
    if survival.single_points() and not survival.down_before:
        return Cell(describe_impact(survival.single_points()[0], ShortNames(survival.start.state), width), "bad")
    if down := [*survival.down_before, *member.row.failing_before]:
        return Cell(label + list_whole_names(down, width - len(label)), "bad")
    if inconclusive := survival.count(ONE_NODE, EvaluationMethod.INCONCLUSIVE):
        return Cell(f"unknown for {counted(inconclusive, 'node')}", "warn")
    areas = [
        counted(count, area_noun(survival, kind))
        for kind in (ZONES, REGIONS)
        if (count := len(survival.single_points(kind)))
    ]
    if areas:
        return Cell(f"none; {listed(areas)} unsafe", "warn")
    return Cell("background workloads pause", "warn") if survival.unsafe() else Cell("none", "good")


def _headroom_cell(cluster: FleetClusterRow) -> Cell:
    """Return a cell with how many more pods fit in *cluster* at N-1, or the number of Pending pods if there are any."""
    if cluster.pending:
        return Cell(f"none; {cluster.pending} Pending", "warn")
    if cluster.room is None:
        return UNKNOWN_CELL
    return Cell(f"{AT_LEAST if cluster.room_limited else ''}{cluster.room}", "" if cluster.room else "warn")


def _drain_cell(cluster: FleetClusterRow) -> Cell:
    """Return a cell with how many nodes of *cluster* cannot be drained, or else "ok" or unknown."""
    if cluster.blocked_nodes:
        return Cell(f"{len(cluster.blocked_nodes)} blocked", "warn")
    return UNKNOWN_CELL if cluster.budgets_unknown or cluster.drains_not_played else Cell("ok", "good")


def _age_cell(age_s: float | None) -> Cell:
    if age_s is None:
        return Cell("–", "quiet")
    if age_s < 0:
        return Cell("future", "warn")
    return Cell(f"{age_s // DAY_S:.0f}d" if age_s >= DAY_S else duration(age_s))


def _details_grid(fleet: Fleet, names: Mapping[str, str]) -> Grid:
    rows = [
        row(names[member.row.cluster], topic, text)
        for member in fleet.members
        for topic, text in _details(member).items()
        if text
    ]
    rows += [row(names[name], "Error", error) for name, error in fleet.errors.items()]
    columns = (Heading("Cluster"), Heading("Topic", keep_if_constant=True), Heading("Detail", keep_if_constant=True))
    return Grid(name=CLUSTERS.name, title="Details", columns=columns, rows=tuple(rows))


def _details(member: FleetMember) -> dict[str, str]:
    """Map each topic of the ``-v`` table to its text for one cluster. The text is "" if there is nothing to say."""
    cluster = member.row
    headroom = f"limited by {cluster.room_limited_by}" if cluster.room_limited_by else ""
    if cluster.room_otherwise is not None:
        headroom = f"none without {cluster.room_lost}, otherwise {counted(cluster.room_otherwise, 'pod')}"
    return {
        "Already down": ", ".join([*cluster.down_before, *cluster.failing_before]),
        "Nodes unsafe to lose": ", ".join(cluster.unsafe_nodes),
        "Zones unsafe to lose": ", ".join([*cluster.unsafe_zones, *cluster.unsafe_regions]),
        "Would go down": ", ".join([*cluster.failing_services, *cluster.failing_workloads]),
        "Owners": ", ".join(cluster.owners),
        "Score": "" if member.score.percent is None else format_score(member.score.percent),
        "Headroom with 1 node down": headroom,
        "Blocked drains": ", ".join(cluster.blocked_nodes),
        "Blocked by": ", ".join(cluster.drain_blockers or cluster.drain_causes),
        "Drains not simulated": str(cluster.drains_not_played or ""),
    }
