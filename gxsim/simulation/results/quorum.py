"""Consensus groups over time: members up, quorum, and how many further losses each group survives."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.dependencies.voter_links import linked_members
from gxsim.simulation.raft.members import Members
from gxsim.util.kernels.quorum import majority, tolerated_members, tolerated_nodes

QUORUM = TableSchema(
    "quorum",
    "Quorum and remaining fault tolerance of each consensus group over time",
    (
        Column("group", str, "Name of the consensus group", "Group"),
        Column("from_s", float, "Start of the interval", "From"),
        Column("to_s", float, "End of the interval, or of the run", "To"),
        Column("up", int, "Members that are up", "Up"),
        Column("voters", int, "Voting members"),
        Column("needed", int, "Members required for quorum", "Needed"),
        Column("quorum", bool, "Whether the group has quorum", "Quorum"),
        Column(
            "tolerates_members", int, "Additional member failures tolerated; -1 without quorum", "Tolerates members"
        ),
        Column(
            "tolerates_nodes", int, "Additional failures of any nodes tolerated; -1 without quorum", "Tolerates nodes"
        ),
    ),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumSeries:
    """One group's voters over time; ``up`` is (changes,) and ``up_by_node`` is (changes, nodes).

    Voters are a fixed set: the pods (by name) that matching StatefulSets want and that match besides, or the nodes. A
    voter whose pod admission refused counts as down. Each member counts as up while its process runs and its node is
    reachable, and network policies let it connect with the others; an election's own gap is not in here.
    """

    name: str
    voters: int
    times_s: NDArray
    up: NDArray
    up_by_node: NDArray

    @property
    def quorum(self) -> NDArray[np.bool_]:
        return self.up >= majority(self.voters)

    @property
    def tolerates_members(self) -> NDArray:
        """Further members, whichever they are, that may be lost; -1 without quorum."""
        voters = np.arange(self.voters) < self.up[:, None]
        return tolerated_members(voters)

    @property
    def tolerates_nodes(self) -> NDArray:
        """Further nodes, whichever they are, that may be lost; -1 without quorum."""
        return tolerated_nodes(self.up_by_node, self.voters, self.up - self.up_by_node.sum(axis=1))


def quorum_series(timeline: Timeline, groups: tuple[ConsensusGroup, ...]) -> list[QuorumSeries]:
    """The members of each of *groups* over the run; a group that matches nothing has no voters and is left out."""
    state = timeline.state
    each = (linked_members(timeline, group) for group in groups)
    return [_series(group_members, len(state.nodes)) for group_members in each if group_members.names]


def _series(group_members: Members, nodes: int) -> QuorumSeries:
    by_node = np.zeros((len(group_members.times_s), nodes), np.int64)
    moment, member = np.nonzero(group_members.up & (group_members.node >= 0))
    np.add.at(by_node, (moment, group_members.node[moment, member]), 1)
    return QuorumSeries(
        name=group_members.group.name,
        voters=len(group_members.names),
        times_s=group_members.times_s,
        up=group_members.up.sum(axis=1),
        up_by_node=by_node,
    )


def quorum_intervals(series: list[QuorumSeries], horizon_s: float) -> Table:
    """One row per group and interval of equal membership."""
    rows = []
    for group in series:
        columns = np.column_stack([group.up, group.tolerates_members, group.tolerates_nodes])
        changed = np.ones(len(columns), bool)
        changed[1:] = (columns[1:] != columns[:-1]).any(axis=1)
        starts = group.times_s[changed]
        for start, end, (up, of_members, of_nodes) in zip(
            starts, [*starts[1:], horizon_s], columns[changed], strict=True
        ):
            needed = int(majority(group.voters))
            rows.append(
                {
                    "group": group.name,
                    "from_s": float(start),
                    "to_s": float(end),
                    "up": int(up),
                    "voters": group.voters,
                    "needed": needed,
                    "quorum": bool(up >= needed),
                    "tolerates_members": int(of_members),
                    "tolerates_nodes": int(of_nodes),
                }
            )
    return QUORUM.table(rows)
