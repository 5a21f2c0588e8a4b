"""The answer of ``gxsim survive`` for several clusters."""

from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from gxsim.plan.damage import ONE_NODE, REGIONS
from gxsim.plan.fleet import Fleet, Member
from gxsim.report.footer import input_lines
from gxsim.report.grid import Cell, Grid, Heading, row
from gxsim.report.survive import outage_names, single_node_sentences
from gxsim.report.unknown import AT_LEAST, UNKNOWN_CELL
from gxsim.report.words import DAY_S, counted, duration, listed

LEGEND = (
    "Room: pods of the median size that fit after the worst loss of one node. Drain: each node alone. Age: of the "
    "snapshot. gxsim survive, headroom and drain with -f FILE give the details."
)


def fleet_sentences(fleet: Fleet) -> list[str]:
    """How many clusters are not safe, and the answer for the worst of them."""
    unsafe = [member.row["cluster"] for member in fleet.members if not member.row["safe"]]
    if not unsafe:
        return [f"Each of the {len(fleet.members)} clusters can lose any one node: no Service or known quorum stops."]
    verb = "does" if len(unsafe) == 1 else "do"
    count = f"{len(unsafe)} of {counted(len(fleet.members), 'cluster')} {verb} not survive every loss of one node"
    return [
        f"Look at {_short_names(fleet)[unsafe[0]]} first: {count}.",
        *single_node_sentences(fleet.members[0].survival),
    ]


def fleet_notes(fleet: Fleet, about: Collection[str], *, full: bool) -> list[str]:
    """What the input of each cluster lacks, behind its name."""
    return [
        f"{member.row['cluster']}: {line}"
        for member in fleet.members
        if member.survival.beginning is not None
        for line in input_lines(member.survival.beginning, about=about, full=full)
    ]


def fleet_grids(fleet: Fleet) -> list[Grid]:
    """One row for each cluster, worst first."""
    has_owners = any(member.survival.owner_label for member in fleet.members)
    names = _short_names(fleet)
    titles = ("Cluster", "One lost node stops", *["Owners"] * has_owners, "Room", "Drain blocked by", "Age")
    rows = tuple(
        row(
            names[member.row["cluster"]],
            _stops(member),
            *[listed(member.row["owners"], 3) if member.row["owners"] else "–"] * has_owners,
            _room(member.row),
            _drain(member.row),
            _age(member.row["age_s"]),
        )
        for member in fleet.members
    )
    return [Grid(name="clusters", title="Clusters", legend=LEGEND, columns=tuple(map(Heading, titles)), rows=rows)]


def _short_names(fleet: Fleet) -> dict[str, str]:
    """The files of the clusters without their folders, unless that makes two of them equal."""
    names = {name: Path(name).name if Path(name).is_file() else name for name in fleet.clusters.columns["cluster"]}
    return names if len(set(names.values())) == len(names) else {name: name for name in names}


def _stops(member: Member) -> Cell:
    survival, before = member.survival, member.row["failing_before"]
    parts = [f"{counted(len(before), 'Service')} failing before"] if before else []
    if survival.runs_nothing:
        parts.append("no pod runs")
    elif len(survival.nodes) == 1:
        parts.append("everything: it has one node")
    elif unsafe := survival.unsafe(ONE_NODE):
        share = f"{len(unsafe)} of {len(survival.nodes)} nodes unsafe"
        parts[:0] = [f"{listed(outage_names(unsafe[0].outages), 2)} ({unsafe[0].lost})", share]
    if not parts and (regions := survival.unsafe(REGIONS)):
        return Cell(f"nothing; {counted(len(regions), 'region')} unsafe", "warn")
    return Cell("; ".join(parts), "bad") if parts else Cell("nothing", "good")


def _room(cluster: Mapping[str, Any]) -> Cell:
    if cluster["room"] is None:
        return UNKNOWN_CELL
    text = f"{AT_LEAST * cluster['room_limited']}{cluster['room']}"
    if cluster["room_otherwise"] is not None:
        text += f" without {cluster['room_lost']}, else {cluster['room_otherwise']}"
    text += f", {cluster['pending']} Pending" if cluster["pending"] else ""
    return Cell(text, "warn" if cluster["pending"] or not cluster["room"] else "")


def _drain(cluster: Mapping[str, Any]) -> Cell:
    if not cluster["blocked_nodes"]:
        return Cell("nothing", "good")
    blockers = listed(cluster["drain_blockers"], 2) if cluster["drain_blockers"] else "the time-out"
    return Cell(f"{blockers}; {counted(len(cluster['blocked_nodes']), 'node')}", "warn")


def _age(age_s: float | None) -> Cell:
    if age_s is None:
        return Cell("no snapshot", "quiet")
    if age_s < 0:
        return Cell("in the future", "warn")
    return Cell(f"{age_s // DAY_S:.0f}d" if age_s >= DAY_S else duration(age_s))
