"""The members of a consensus group, and when each of them was up.

Members are identified by pod name and fixed at the start, so a replacement pod is the same voter. They keep voting
while their nodes cannot reach the API server, although the rest of the simulation counts such nodes as failed.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.member import MEMBER_KINDS
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.state import PENDING, ClusterState, pod_top_owner
from gxsim.kube.state.control_plane import BrokenComponents, ControlPlaneStatus
from gxsim.kube.state.degradation import OUTSIDE, change_times
from gxsim.kube.state.records import ETCD
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.raft.lost_voters import voter_logs, voter_name_for_pod
from gxsim.util.kernels.intervals import at, combine

POD_COLUMNS = ("pod_serving", "pod_running", "pod_stalled", "pod_node")
VOTING_COLUMNS = ("pod_serving", "pod_ready", "pod_terminating", "pod_running", "pod_answering", "pod_stalled")


@dataclass(frozen=True, slots=True, kw_only=True)
class Members:
    """The fixed set of voters of a group over time. Arrays are (changes, members), and hold from ``times_s`` on.

    StatefulSet pods are members even before they are created. A pod that started without its voter's log is neither
    up nor running (see ``lost_voters``).

    Attributes
    ----------
    running
        Whether the member's process runs. etcd on a node exits while it cannot write.
    up
        Whether it runs and is reachable. A member that policies cut off from the largest part is not up.
    node
        The row of its current or last node; PENDING if it was never scheduled or runs outside the cluster.
    pod
        The row of its pod; OUTSIDE if it has none.
    passes
        A (changes, sender, receiver) mask that is False where a NetworkPolicy blocks messages; None if none does.
    """

    group: ConsensusGroup
    names: tuple[str, ...]
    times_s: NDArray
    up: NDArray
    running: NDArray
    node: NDArray
    pod: NDArray
    passes: NDArray | None = None


def member_history(timeline: Timeline, group: ConsensusGroup) -> Members:
    """Return the history of the pods or nodes that *group* selects. It may have no members."""
    inside = _pod_member_history(timeline, group) if group.namespace else _node_member_history(timeline, group)
    return _add_external_members(inside, group.outside) if group.outside else inside


def count_members_up(state: ClusterState, group: ConsensusGroup) -> tuple[int, int]:
    """Return how many members of *group* are up in *state*, and the total number of voters."""
    nodes, voters = live_voter_nodes(state, group)
    return len(nodes), voters


def live_voter_nodes(
    state: ClusterState, group: ConsensusGroup, without: NDArray[np.bool_] | None = None
) -> tuple[list[int], int]:
    """Return the node row of each member of *group* that is up, and the total number of voters.

    Members outside the cluster have the row PENDING. The pods in the mask *without* count as down.
    """
    if group.namespace:
        up = [int(state.pod_node[pod]) for pod in live_voter_pods(state, group, without)]
        inside = len(voter_names(state, group, np.flatnonzero(member_pods(state, group))))
    else:
        nodes, stopped = member_nodes(state, group), state.records.read(ControlPlaneStatus).stopped
        stopped = stopped.union(_find_broken_members(state, group))
        up, inside = [node for node in nodes if state.node_down[node] == 0 and node not in stopped], len(nodes)
    return [*up, *[PENDING] * group.outside], inside + group.outside


def _find_broken_members(state: ClusterState, group: ConsensusGroup) -> Collection[int]:
    """Return the rows of the nodes whose member of *group* the snapshot shows as broken. That needs no run."""
    return state.records.read(BrokenComponents).nodes(ETCD) if group.control_plane else ()


def live_voter_pods(state: ClusterState, group: ConsensusGroup, without: NDArray[np.bool_] | None = None) -> list[int]:
    """Return one serving pod row for each voter of *group* that is up, ignoring pods in the mask *without*."""
    is_up, lost_s = member_pods(state, group) & state.pod_serving, voter_logs(state, group).lost_s
    serving = np.flatnonzero(is_up if without is None else is_up & ~without).tolist()
    return list({voter_name_for_pod(state, pod): pod for pod in serving if pod not in lost_s}.values())


def member_pods(state: ClusterState, group: ConsensusGroup) -> NDArray[np.bool_]:
    """Return a mask over all pods that selects the past and present member pods of *group*."""
    matches = np.zeros(len(state.templates), bool)
    for row in state.templates_in(group.namespace):
        matches[row] = group.selects_pod(group.namespace, state.templates[row].labels)
    return matches[state.pod_template]


def member_nodes(state: ClusterState, group: ConsensusGroup) -> list[int]:
    """Return the rows of the nodes that *group* names or selects, sorted by name; empty for a group of pods."""
    if group.namespace:
        return []
    if group.nodes:
        return [state.node_index[name] for name in sorted(group.nodes) if name in state.node_index]
    rows = [row for row, node in enumerate(state.nodes) if group.selects_node(node.labels)]
    return sorted(rows, key=lambda row: state.nodes[row].name)


def voter_names(state: ClusterState, group: ConsensusGroup, rows: NDArray) -> set[str]:
    """Return the voter names of *group*: those of the pod *rows*, and the members that have no pod."""
    names = {voter_name_for_pod(state, int(row)) for row in rows}
    for store in find_stores(state):
        if store.group_name == group.name:
            names |= store.listed_pods
    with_pods = {pod_top_owner(state, int(row)) for row in rows}
    stopped = set()
    for row, owner in enumerate(state.owners):
        if owner.kind not in MEMBER_KINDS or not group.selects_pod(owner.namespace, owner.template.labels):
            continue
        if owner.kind == "StatefulSet" and owner.replicas:
            names.update(map(owner.pod_name, owner.ordinals))
        elif row not in with_pods and not owner.deleted:
            stopped.add(owner.pod_name(owner.workload.first_ordinal) if owner.kind == "StatefulSet" else owner.name)
    # Scaling a member to zero does not remove it from the configuration. A group without any pod is switched off.
    return names | stopped if names else names


def _pod_member_history(timeline: Timeline, group: ConsensusGroup) -> Members:
    """Build the history of a group whose members are pods."""
    state = timeline.state
    member_rows = np.flatnonzero(member_pods(state, group))
    names = sorted(voter_names(state, group, member_rows))
    is_member = np.zeros(len(state.pod_names), bool)
    is_member[member_rows] = True
    picked = [timeline.changes(quantity).for_rows(is_member) for quantity in POD_COLUMNS]
    times_s, rows, values = combine(picked, [0, 0, 0, PENDING])
    lost_s = voter_logs(state, group).lost_s
    unreported_s, is_unreported = find_unreported_members(timeline, member_rows)
    grid = np.unique(np.concatenate([unreported_s, times_s]))
    is_unreported = is_unreported[np.searchsorted(unreported_s, grid, side="right") - 1]
    up, running = np.zeros((2, len(grid), len(names)), bool)
    node, pod = np.full((len(grid), len(names)), PENDING), np.full((len(grid), len(names)), OUTSIDE)
    for row, has_peers in zip(member_rows, is_unreported.T, strict=True):  # replacements have higher rows
        points, member = rows == row, names.index(voter_name_for_pod(state, int(row)))
        if not points.any():
            continue  # never scheduled during the run
        last = np.searchsorted(times_s[points], grid, side="right") - 1
        serving, runs, stalled, node_rows = np.where(last[:, None] >= 0, values[points][last], [0, 0, 0, PENDING]).T
        has_log = grid < lost_s.get(int(row), np.inf)
        up[:, member] |= ((serving > 0) | has_peers) & has_log
        running[:, member] |= (runs > 0) & (stalled == 0) & has_log
        node[:, member] = np.where(node_rows != PENDING, node_rows, node[:, member])
        pod[:, member] = np.where(node_rows != PENDING, row, pod[:, member])
    return Members(group=group, names=tuple(names), times_s=grid, up=up, running=running, node=node, pod=pod)


def _node_member_history(timeline: Timeline, group: ConsensusGroup) -> Members:
    """Build the history of a group whose members run directly on nodes."""
    state = timeline.state
    nodes = member_nodes(state, group)
    down = timeline.changes("node_down")
    names = tuple(state.nodes[node].name for node in nodes)
    etcd_levels = [timeline.levels("server", name) for name in names]  # 1 while the node's etcd can write
    cut_off = [timeline.levels("cut_off", name) for name in names]
    changes_s = [times_s for times_s, _ in (*etcd_levels, *cut_off)]
    grid = np.unique(np.concatenate([[0.0], down.times_s[np.isin(down.rows, nodes)], *changes_s]))
    up, running = np.ones((2, len(grid), len(nodes)), bool)
    for member, node in enumerate(nodes):
        faults, writes = at(*down.for_row(node), grid), at(*etcd_levels[member], grid, 1) > 0
        writes &= node not in _find_broken_members(state, group)
        up[:, member] = (faults == 0) & writes
        running[:, member] = (faults == at(*cut_off[member], grid)) & writes  # being cut off counts as one fault
    on_nodes, no_pods = np.tile(np.array(nodes, np.int64), (len(grid), 1)), np.full(up.shape, OUTSIDE)
    return Members(group=group, names=names, times_s=grid, up=up, running=running, node=on_nodes, pod=no_pods)


def _add_external_members(inside: Members, count: int) -> Members:
    """Append *count* external members, which are always up, to the history *inside*."""

    def widened(columns: NDArray, value: int) -> NDArray:
        return np.pad(columns, ((0, 0), (0, count)), constant_values=value)

    return replace(
        inside,
        names=(*inside.names, *(f"outside-{number}" for number in range(1, count + 1))),
        up=widened(inside.up, True),
        running=widened(inside.running, True),
        node=widened(inside.node, PENDING),
        pod=widened(inside.pod, OUTSIDE),
    )


def find_unreported_members(timeline: Timeline, pods: NDArray[np.intp]) -> tuple[NDArray, NDArray[np.bool_]]:
    """Return times from 0, and a (times, pods) mask of the member *pods* that vote without being Ready and serving.

    They were up when their node was cut off, still run, and reach all nodes but those of the control plane. After the
    partition, that holds until they are Ready again or terminate.
    """
    state = timeline.state
    if not (len(pods) and state.records.read(ControlPlaneStatus).ever_cut_off):
        return np.zeros(1), np.zeros((1, len(pods)), bool)
    nodes, cuts = state.pod_node[pods].clip(min=0), [cut for cut in timeline.degradations if cut.severs]
    changes_s = [timeline.changes(column).times_s for column in (*VOTING_COLUMNS, "node_down")]
    times_s = np.unique(np.concatenate([[0.0], change_times(cuts), *changes_s]))
    is_cut_off = np.array([at(*timeline.levels("cut_off", state.nodes[node].name), times_s) for node in nodes]).T
    workers = [row for row, node in enumerate(state.nodes) if not has_control_plane_label(node.labels)]
    other_nodes, other_pods = np.append(nodes, workers).astype(int), np.append(pods, [OUTSIDE] * len(workers))
    is_isolated = np.zeros(is_cut_off.shape, bool)
    for cut in cuts:
        ends = (nodes[:, None], pods[:, None]), (other_nodes, other_pods)
        is_apart = cut.affects_link(*ends[0], *ends[1]) | cut.affects_link(*ends[1], *ends[0])
        is_isolated |= cut.is_active_at(times_s)[:, None] & is_apart.any(axis=1)
    is_unreported = np.zeros(is_cut_off.shape, bool)
    was_up, was_unreported = timeline.at("pod_ready", 0.0)[pods] > 0, np.zeros(len(pods), bool)
    columns = [_read_rows(timeline, column, pods, times_s) > 0 for column in VOTING_COLUMNS]
    node_down = _read_rows(timeline, "node_down", nodes, times_s)
    for step in range(len(times_s)):
        serves, is_ready, terminates, runs, answers, is_stalled = (column[step] for column in columns)
        is_up = serves & is_ready & ~terminates
        is_only_cut_off = (is_cut_off[step] > 0) & (node_down[step] == 1) & ~is_isolated[step]
        keeps_voting = (was_up | was_unreported) & is_only_cut_off & runs & answers & ~is_stalled
        is_unreported[step] = ~is_up & (keeps_voting | (was_unreported & serves & ~terminates))
        was_up, was_unreported = is_up, is_unreported[step]
    return times_s, is_unreported


def _read_rows(timeline: Timeline, column: str, rows: NDArray, times_s: NDArray) -> NDArray:
    """Return *column* with the shape (times, rows). Before its first change, a row is 0."""
    return np.array([at(*timeline.changes(column).for_row(row), times_s) for row in rows.tolist()]).T
