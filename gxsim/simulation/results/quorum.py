"""The quorum of each consensus group over time, and how many further failures it tolerates."""

from dataclasses import dataclass
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.dependencies.voter_links import members_under_policies
from gxsim.simulation.raft.members import Members
from gxsim.util.kernels.quorum import majority, tolerated_members, tolerated_nodes


class QuorumIntervalRow(Row, frozen=True):
    """Quorum and remaining fault tolerance of each consensus group over time."""

    group: Annotated[str, "Name of the consensus group", "Group"]
    from_s: Annotated[float, "Start of the interval", "From"]
    to_s: Annotated[float, "End of the interval, or of the run", "To"]
    up: Annotated[int, "Members that are up", "Up"]
    voters: Annotated[int, "Voting members"]
    needed: Annotated[int, "Members required for quorum", "Needed"]
    quorum: Annotated[bool, "Whether the group has quorum", "Quorum"]
    tolerates_members: Annotated[int, "Additional member failures tolerated; -1 without quorum", "Tolerates members"]
    tolerates_nodes: Annotated[int, "Additional failures of any nodes tolerated; -1 without quorum", "Tolerates nodes"]


QUORUM = TableSchema.of(QuorumIntervalRow, "quorum")


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumSeries:
    """The number of a group's voters that are up, in total (changes,) and by node (changes, nodes).

    The voters are a fixed set of pods or nodes. A voter whose pod admission rejected is down. A member is up while its
    process runs, its node is reachable and NetworkPolicies let it connect. Election gaps are not included.
    """

    name: str
    voters: int
    times_s: NDArray
    up: NDArray
    up_by_node: NDArray

    @property
    def tolerates_members(self) -> NDArray:
        """The number of further member failures tolerated at each change; -1 without quorum."""
        voters = np.arange(self.voters) < self.up[:, None]
        return tolerated_members(voters)

    @property
    def tolerates_nodes(self) -> NDArray:
        """The number of further node failures tolerated in the worst case; -1 without quorum."""
        return tolerated_nodes(self.up_by_node, self.voters, self.up - self.up_by_node.sum(axis=1))


def quorum_series(timeline: Timeline, groups: tuple[ConsensusGroup, ...]) -> list[QuorumSeries]:
    """Return the series of each of *groups* over the run, skipping groups without members."""
    state = timeline.state
    histories = (members_under_policies(timeline, group) for group in groups)
    return [_series(group_members, len(state.nodes)) for group_members in histories if group_members.names]


def _series(group_members: Members, nodes: int) -> QuorumSeries:
    """Count the voters of one group that are up over time, in total and on each of the cluster's *nodes* nodes."""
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


def quorum_table(series: list[QuorumSeries], horizon_s: float) -> Table[QuorumIntervalRow]:
    """Build the table ``quorum``, with one row per group and interval of constant fault tolerance."""
    rows = []
    for group in series:
        columns = np.column_stack([group.up, group.tolerates_members, group.tolerates_nodes])
        changed = np.ones(len(columns), bool)
        changed[1:] = (columns[1:] != columns[:-1]).any(axis=1)
        starts = group.times_s[changed]
        for start, end, (up, member_tolerance, node_tolerance) in zip(
            starts, [*starts[1:], horizon_s], columns[changed], strict=True
        ):
            needed = int(majority(group.voters))
            rows.append(
                QuorumIntervalRow(
                    group=group.name,
                    from_s=float(start),
                    to_s=float(end),
                    up=int(up),
                    voters=group.voters,
                    needed=needed,
                    quorum=bool(up >= needed),
                    tolerates_members=int(member_tolerance),
                    tolerates_nodes=int(node_tolerance),
                )
            )
    return QUORUM.build(rows)
