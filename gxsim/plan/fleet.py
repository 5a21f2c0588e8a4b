"""Several clusters side by side: what one lost node stops, the room without it, what blocks a drain."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, NamedTuple

from gxsim.loader.case import Case
from gxsim.observe.answer import Answer
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.plan.damage import ONE_NODE, REGIONS
from gxsim.plan.drain import drain
from gxsim.plan.headroom import headroom
from gxsim.plan.snapshot_pair import taken_unix_s
from gxsim.plan.survive import Survival
from gxsim.progress import SIMULATE, step

CLUSTERS = TableSchema(
    "clusters",
    "One row for each of several clusters, worst first; the figures are those of survive, headroom and drain for it",
    (
        Column("cluster", str, "Its file, as it was named", "Cluster"),
        Column("safe", bool, "Whether no Service fails before a loss, and the loss of no single node stops anything"),
        Column("nodes", int, "Nodes that it has"),
        Column("unsafe_nodes", tuple, "Nodes whose loss stops a Service, a quorum or the control plane, worst first"),
        Column("unsafe_regions", tuple, "The same of regions"),
        Column("failing_services", tuple, "Services that the loss of the first of these nodes stops"),
        Column("failing_before", tuple, "Services that fail before any loss"),
        Column("owners", tuple, "Values of --owner-label of what fails before or by the loss of one node", "Owners"),
        Column("room", int, "Pods of the median size that fit by requests after the worst loss of one node"),
        Column("room_limited", bool, "Whether more may fit, as the search ended there"),
        Column("room_limited_by", str, "What keeps the next of them out"),
        Column("room_lost", str, "The node of that loss; any: all are equal"),
        Column("room_otherwise", int, "Where that loss takes the control plane: the room after the worst other one"),
        Column("pending", int, "Pods without a node after that loss"),
        Column("blocked_nodes", tuple, "Nodes whose drain does not end, each drained alone"),
        Column("drain_blockers", tuple, "Pods that block these drains, each with the cause"),
        Column("taken", str, "When the snapshot was taken, in UTC; empty: the input is no snapshot"),
        Column("age_s", float, "How long ago that is; empty: the input is no snapshot", "Age"),
    ),
    given_by=("gxsim survive",),
)


ROOM = {  # the column of headroom's table behind each, and the value for a cluster of one node
    "room": ("fits", 0),
    "room_limited": ("limited", False),
    "room_limited_by": ("binds", "no node is left"),
    "room_lost": ("worst_loss", ""),
    "room_otherwise": ("other_fits", None),
    "pending": ("pending", None),
}


class Member(NamedTuple):
    """One of the clusters: its *row* of the table, and its *survival* of the loss of single nodes and regions."""

    row: dict[str, Any]
    survival: Survival


@dataclass(frozen=True, slots=True, kw_only=True)
class Fleet(Answer):
    """The table ``clusters``, and its ``members`` in the same order."""

    clusters: Table
    members: tuple[Member, ...]


def fleet(
    names: Sequence[str], load: Callable[[str], Case], survive: Callable[[Case], Survival], *, now_unix_s: float
) -> Fleet:
    """Ask each of the clusters *names* on its own; only one of them is held in memory at a time."""
    members = [_member(name, load(name), survive, now_unix_s) for name in dict.fromkeys(names)]
    members.sort(key=_severity, reverse=True)
    return Fleet(clusters=CLUSTERS.table(member.row for member in members), members=tuple(members))


def _severity(member: Member) -> tuple[Any, ...]:
    """What fails now weighs most, then the worst loss of a node, the share of unsafe nodes, and room and drains."""
    row, unsafe = member.row, member.survival.unsafe(ONE_NODE)
    return (
        not row["safe"],
        len(row["failing_before"]),
        row["nodes"] == 1,
        unsafe[0].severity[:3] if unsafe else (),
        len(unsafe) / row["nodes"],
        row["pending"] or 0,
        len(row["blocked_nodes"]),
        -(row["room"] or 0),
    )


def _member(name: str, case: Case, survive: Callable[[Case], Survival], now_unix_s: float) -> Member:
    with step(SIMULATE, name):
        survival = survive(case)
        unsafe = survival.unsafe(ONE_NODE)
        owners = {owner for damage in unsafe for owner in survival.owners_of(damage.outages)}
        row = {
            "cluster": name,
            "safe": survival.is_safe,
            "nodes": len(survival.nodes),
            "unsafe_nodes": survival.nodes if len(survival.nodes) == 1 else tuple(damage.lost for damage in unsafe),
            "unsafe_regions": tuple(damage.lost for damage in survival.unsafe(REGIONS)),
            "failing_services": tuple(outage.name for damage in unsafe[:1] for outage in damage.services),
            "failing_before": tuple(survival.failing_before.columns["service"]),
            "owners": tuple(sorted({*owners, *survival.failing_before.columns["owner"]} - {""})),
            **_room(case),
            **_drains(case, survival.nodes),
            **_age(case, now_unix_s),
        }
    return Member(row, survival)


def _room(case: Case) -> Mapping[str, Any]:
    rows = (row for row in headroom(case).fits.rows() if (row["counting"], row["situation"]) == ("requests", "n-1"))
    row = next(rows, None)
    return {name: row[column] if row else alone for name, (column, alone) in ROOM.items()}


def _drains(case: Case, nodes: Sequence[str]) -> Mapping[str, Any]:
    blocked, blockers = [], list[str]()
    for node in nodes:
        plan = drain(case, node, with_range=False)
        if not plan.done:
            blocked.append(node)
            blockers += [f"{row['pod']} ({row['cause']})" for row in plan.obstacles.rows() if row["blocks"]]
    return {"blocked_nodes": tuple(blocked), "drain_blockers": tuple(dict.fromkeys(blockers))}


def _age(case: Case, now_unix_s: float) -> Mapping[str, Any]:
    if case.cluster.taken_unix_s is None:
        return {"taken": "", "age_s": None}
    taken_s = taken_unix_s(case)
    taken = datetime.fromtimestamp(taken_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return {"taken": taken, "age_s": float(round(now_unix_s - taken_s))}
