"""Compute the network delays between a channel's components over a run, from their nodes and link faults."""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import StepFunction
from gxsim.kube.state.degradation import change_times, links_at
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.ledger import GATEWAY, Ledger
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import Windows, intersect_windows, windows_from_steps

# names of parties, besides the peers' Services
ORDERERS, LEADER, SUBMITTER, PROJECTOR = "orderers", "leader", "submitter", "projector"


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkDelays:
    """The delay of each route over time, and the windows in which it is ``open``.

    A component without pods is assumed to be outside the cluster but nearby.
    """

    delays: Mapping[str, StepFunction]
    open: Mapping[str, Windows]


def network_delays(
    ledger: Ledger,
    history: LeaderHistory,
    pods: Mapping[str, NDArray],
    timeline: Timeline,
    delays_s: NDArray,
) -> NetworkDelays:
    """Compute the mean one-way delay of each route of *ledger*, updated whenever a pod moves or a link changes.

    *pods* has a pod mask for the submitter, the projector and each peer that runs in the cluster. *delays_s* holds the
    one-way delays between nodes, with shape (nodes, nodes).
    """
    routes = {f"endorse/{org}": (SUBMITTER, *peers) for org, peers in ledger.endorsers.items()}
    routes |= {f"relay/{org}": (ledger.event_peer, *peers) for org, peers in ledger.endorsers.items()}
    routes |= {"submit": (SUBMITTER, ORDERERS), "forward": (ORDERERS, LEADER), "event": (ledger.event_peer, PROJECTOR)}
    routes |= {"relay": (ledger.event_peer, ORDERERS), "gateway": (SUBMITTER, ledger.event_peer)}
    routes |= {f"deliver/{peer}": (ORDERERS, peer) for peer in ledger.peers}
    placed, serving = timeline.changes("pod_node"), timeline.changes("pod_serving")
    moved = [
        changes.times_s[np.any([mask[changes.rows] for mask in pods.values()], axis=0)]
        for changes in (placed, serving)
        if pods
    ]
    times_s = np.unique(np.concatenate([[0.0], history.times_s, change_times(timeline.degradations), *moved]))
    route_delays_s = np.full((len(routes), len(times_s)), np.inf)
    last: dict[str, tuple[NDArray, NDArray]] = {}
    for number, time_s in enumerate(times_s.tolist()):
        node, up = timeline.at("pod_node", time_s), timeline.at("pod_serving", time_s) > 0
        serving_pods = {party: np.flatnonzero(mask & up & (node >= 0)) for party, mask in pods.items()}
        current = {party: (node[rows], rows) for party, rows in serving_pods.items() if len(rows)} | _locate_orderers(
            history, time_s
        )
        last |= current
        for route, (source, *others) in enumerate(routes.values()):
            ends = [last[party] for party in others if party in last]
            if source in last and ends:
                targets = tuple(np.concatenate(columns) for columns in zip(*ends, strict=True))
                route_delays_s[route, number] = _mean_delay_s(last[source], targets, time_s, timeline, delays_s)
            elif source not in pods or not any(party in pods for party in others):
                route_delays_s[route, number] = 0.0
    delays = {
        name: (times_s, np.where(np.isfinite(row), row, 0.0)) for name, row in zip(routes, route_delays_s, strict=True)
    }
    relayed = delays.pop("relay")  # an external submitter's messages continue from its gateway
    del delays["gateway"]
    passes = {
        name: windows_from_steps(times_s, np.isfinite(row)) for name, row in zip(routes, route_delays_s, strict=True)
    }
    if ledger.broadcast == GATEWAY:  # the submitter connects to nothing else
        passes |= {f"endorse/{org}": passes[f"relay/{org}"] for org in ledger.endorsers}
        passes["submit"] = intersect_windows(passes["gateway"], passes["relay"])
    return NetworkDelays(delays=delays if SUBMITTER in pods else delays | {"submit": relayed}, open=passes)


def _locate_orderers(history: LeaderHistory, time_s: float) -> dict[str, tuple[NDArray, NDArray]]:
    """Return the node and pod indices of the orderers that are up at *time_s*, and of their leader, by party name."""
    members = history.members
    change = max(int(np.searchsorted(members.times_s, time_s, side="right")) - 1, 0)
    up = members.up[change] & (members.node[change] >= 0)
    nodes = members.node[change][up]
    parties = {ORDERERS: (nodes, members.pod[change][up])} if len(nodes) else {}
    leader = int(at(history.times_s, history.leader, time_s, blank=-1))
    if leader >= 0 and members.node[change][leader] >= 0:
        parties[LEADER] = (members.node[change][[leader]], members.pod[change][[leader]])
    return parties


def _mean_delay_s(
    sources: tuple[NDArray, ...], targets: tuple[NDArray, ...], time_s: float, timeline: Timeline, delays_s: NDArray
) -> float:
    """Return the mean one-way delay from *sources* to *targets*, each given as (nodes, pods).

    Only pairs that can communicate in both directions count. Return inf if there are none.
    """
    node, pod = (np.concatenate(columns) for columns in zip(sources, targets, strict=True))
    links = links_at(timeline.degradations, time_s, node, pod)
    source_rows, target_rows = slice(0, len(sources[0])), slice(len(sources[0]), None)
    passes = links.passes[source_rows, target_rows] & links.passes[target_rows, source_rows].T
    delay_s = delays_s[np.ix_(sources[0], targets[0])] + links.delay_s[source_rows, target_rows]
    return float(delay_s[passes].mean()) if passes.any() else np.inf


def sent_to_old_leader(history: LeaderHistory, submitter: NDArray, timeline: Timeline) -> StepFunction:
    """Return the fraction of submissions that reach a leader without a quorum, as a step function of time.

    A partitioned leader that has not noticed yet acknowledges transactions that it will never order. Each pod in the
    mask *submitter* picks any reachable orderer, and that leader's followers forward to it. A submitter outside the
    cluster reaches every orderer that is up.
    """
    times_s = np.unique(np.concatenate([[0.0], history.times_s, change_times(timeline.degradations)]))
    if not any(degradation.severs for degradation in timeline.degradations):
        return times_s[:1], np.zeros(1)
    return times_s, np.array([_stale_leader_share(history, submitter, timeline, time_s) for time_s in times_s.tolist()])


def _stale_leader_share(history: LeaderHistory, submitter: NDArray, timeline: Timeline, time_s: float) -> float:
    """Return the fraction of submissions at *time_s* that reach a leader without a quorum."""
    members = history.members
    change = max(int(np.searchsorted(members.times_s, time_s, side="right")) - 1, 0)
    up = np.flatnonzero(members.running[change] & (members.node[change] >= 0))
    last = max(int(np.searchsorted(history.times_s, time_s, side="right")) - 1, 0)
    leader = int(history.rival[last]) if history.rival[last] >= 0 else int(history.leader[last])
    if leader not in up or (history.rival[last] < 0 and history.writable[last]):
        return 0.0
    running = timeline.at("pod_running", time_s) > 0
    node = timeline.at("pod_node", time_s)
    clients = np.flatnonzero(submitter & running & (node >= 0))
    ends = np.concatenate([members.node[change][up], node[clients]])
    pods = np.concatenate([members.pod[change][up], clients])
    passes = links_at(timeline.degradations, time_s, ends, pods).passes
    connected = passes & passes.T
    is_follower = connected[: len(up), int(np.flatnonzero(up == leader)[0])]
    if 2 * int(is_follower.sum()) > len(members.names):  # not partitioned; its first commit is still in progress
        return 0.0
    reach = connected[len(up) :, : len(up)] if submitter.any() else np.ones((1, len(up)), bool)
    reachable_count = reach.sum(axis=1)
    shares = (reach & is_follower).sum(axis=1)[reachable_count > 0] / reachable_count[reachable_count > 0]
    return float(shares.mean()) if len(shares) else 0.0
