"""Build a Channel from a simulated run: when its components were available, and the delays between them.

Without its outbox database, no command is written, so nothing piles up. Without chaincode, endorsers or an orderer
quorum, the outbox grows.

Each peer keeps one stream to a chaincode pod. It dials the Service once (core/chaincode/extcc/extcc_handler.go), so
kube-proxy picks the pod.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel, StepFunction
from gxsim.fabric.connections import Pick, Server, observe_server, pod_windows
from gxsim.fabric.leader_terms import extract_leader_terms
from gxsim.fabric.links import allowed_routes
from gxsim.fabric.resources import resource_histories
from gxsim.kube.state.columns import ENDPOINT_READY, ENDPOINT_SERVING
from gxsim.kube.state.degradation import change_times, links_at
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.ledger import COUCHDB, GATEWAY, GOLEVELDB, Ledger, LedgerPatience
from gxsim.model.spec.rates import write_rate, writing_paths
from gxsim.simulation.dependencies.graph import DISK, ENTRY, ORGANISATION, PATH, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.traffic.topology.kube_proxy import EndpointSlices, routing_policy, usable_endpoints, zone_ids
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import (
    ALWAYS,
    Windows,
    intersect_windows,
    subtract_windows,
    union_windows,
    windows_from_steps,
)

# names of parties, besides the peers' Services
ORDERERS, LEADER, SUBMITTER, PROJECTOR = "orderers", "leader", "submitter", "projector"
KEEPALIVE_S = 80.0  # not configurable: DefaultKeepaliveOptions in core/container/externalbuilder/instance.go
COLUMNS = ("pod_node", "pod_serving", "pod_endpoint")


def build_channel(ledger: Ledger, history: LeaderHistory, health: Health, delays_s: NDArray) -> Channel:
    """Build the Channel for *ledger* from the orderers' leader *history* and the *health* of a run.

    *delays_s* holds the one-way delays between nodes, with shape (nodes, nodes). A component that the ledger does not
    name is assumed to be outside the cluster and always available.
    """
    timeline = health.timeline
    pods = {peer: _pod_mask([service_vertex(peer)], health) for peer in ledger.peers}
    pods[SUBMITTER] = _pod_mask(health.graph.workloads_named(ledger.submitter), health)
    pods[PROJECTOR] = _pod_mask(health.graph.workloads_named(ledger.projector), health)
    inside = {party: mask for party, mask in pods.items() if mask.any()}
    delays, open_windows = _network_delays(ledger, history, inside, timeline, delays_s)
    allowed = allowed_routes(ledger, health)
    for name in ledger.endorsers if health.partitions else ():  # the graph knows which peers can reach their chaincode
        endorses = health.up_windows(Vertex(ORGANISATION, ledger.name, name))
        allowed[f"endorse/{name}"] = intersect_windows(allowed.get(f"endorse/{name}", ALWAYS), endorses)

    def if_allowed(route: str, windows: Windows) -> Windows:
        return intersect_windows(windows, allowed[route]) if route in allowed else windows

    databases = {peer: _writable_windows(ledger.state_databases.get(peer, ""), health) for peer in ledger.peers}
    peers = {
        peer: intersect_windows(_writable_windows(peer, health), if_allowed(f"state/{peer}", databases[peer]))
        for peer in ledger.peers
    }
    dead_ends = _find_dead_ends(pods[ledger.event_peer], timeline, ledger.patience)
    peers[ledger.event_peer] = subtract_windows(peers[ledger.event_peer], dead_ends)
    endorsers = [peer for peer, organisation in ledger.peers.items() if organisation]
    selected = tuple(peer for peer in endorsers if (pods[peer] & pods[ledger.event_peer]).any())
    resources = resource_histories(health.model, timeline, ledger, delays_s)
    has_couchdb = ledger.state_databases or any(
        peer_resources.uses_couchdb for peer_history in resources.values() for _, peer_resources in peer_history
    )
    channel = Channel(
        ledger=replace(ledger, state_database=ledger.state_database or (COUCHDB if has_couchdb else GOLEVELDB)),
        leader_terms=extract_leader_terms(history),
        orderers=build_orderers(history, timeline),
        orderer_names=history.members.names,
        outbox=_writable_windows(ledger.outbox, health),
        submitter=_workload_windows(ledger.submitter, health),
        chaincode=health.up_windows(service_vertex(ledger.chaincode)),
        peers=peers,
        peer_servers={
            peer: observe_server(timeline, np.flatnonzero(pods[peer]).tolist(), up) for peer, up in peers.items()
        },
        rate=write_rate(health.model, ledger),
        projector=if_allowed("event", _workload_windows(ledger.projector, health)),
        delays=delays,
        open={route: if_allowed(route, windows) for route, windows in open_windows.items()},
        resources=resources,
        selected_peers=() if ledger.event_peer in endorsers else selected,
        sent_to_old_leader=sent_to_old_leader(history, pods[SUBMITTER], timeline),
    )
    if not health.intrinsic.pods(service_vertex(ledger.chaincode)):
        return channel
    routes = ChaincodeRoutes(channel, health)
    streams = {pick: routes.streams(pick) for pick in Pick}
    return replace(channel, delays={**channel.delays, **routes.delays(delays_s)}, chaincode_streams=streams)


def writing_path_windows(ledger: Ledger, health: Health) -> list[tuple[float, Windows]]:
    """Return the rate and the availability windows of each population on each path that writes to *ledger*."""
    sources = []
    for path in writing_paths(health.model, ledger):
        works = health.up_windows(Vertex(PATH, "", path.name))
        for population in health.model.populations:
            connected = health.up_windows(Vertex(ENTRY, "", population.name))
            sources.append((path.share * population.rate, intersect_windows(works, connected)))
    return sources


def _pod_mask(vertices: list[Vertex], health: Health) -> NDArray:
    """Return a mask of all pods that have ever belonged to the Services or workloads in *vertices*."""
    rows = [pod for vertex in vertices for pod in health.intrinsic.pods(vertex)]
    return np.isin(np.arange(len(health.timeline.state.pod_names)), rows)


def _workload_windows(name: str, health: Health) -> Windows:
    """Return the windows in which any workload called *name* is available. An empty name is always available."""
    if not name:
        return ALWAYS
    return union_windows([health.up_windows(workload) for workload in health.graph.workloads_named(name)])


def _writable_windows(service: str, health: Health) -> Windows:
    """Return the windows in which *service* is available and the disk of at least one of its nodes is writable."""
    vertex, timeline = service_vertex(service), health.timeline
    placed = timeline.changes("pod_node")
    nodes = np.unique(placed.values[_pod_mask([vertex], health)[placed.rows] & (placed.values >= 0)])
    disks = [health.up_windows(Vertex(DISK, "", timeline.node_names[node])) for node in nodes]
    return intersect_windows(health.up_windows(vertex), union_windows(disks) if disks else ALWAYS)


def _find_dead_ends(pods: NDArray, timeline: Timeline, patience: LedgerPatience) -> list[Windows]:
    """Return the windows in which a client of the Service with these *pods* waits for a silent Ready endpoint.

    A client keeps one gRPC connection to a Service that selects several peers (HIGH_AVAILABILITY.md in fabric-samples'
    test-network-k8s). In the worst case that leads to the silent peer, and so does its redial.
    """
    dead_ends = []
    for pod in np.flatnonzero(pods).tolist():
        server = observe_server(timeline, [pod], pod_windows(timeline, "pod_serving", pod))
        waiting = union_windows([server.hangs(patience, is_sending=False), server.redials(patience, is_sending=False)])
        dead_ends.append(intersect_windows(waiting, pod_windows(timeline, "pod_ready", pod)))
    return dead_ends


def build_orderers(history: LeaderHistory, timeline: Timeline) -> tuple[Server, ...]:
    """Return each orderer's serving windows, and how it stopped."""
    members = history.members
    return tuple(
        observe_server(timeline, np.unique(pods[pods >= 0]).tolist(), windows_from_steps(members.times_s, up))
        for pods, up in zip(members.pod.T, members.up.T, strict=True)
    )


def _network_delays(
    ledger: Ledger,
    history: LeaderHistory,
    pods: Mapping[str, NDArray],
    timeline: Timeline,
    delays_s: NDArray,
) -> tuple[dict[str, StepFunction], dict[str, Windows]]:
    """Compute the mean one-way delay of each route of *ledger* over time, and the windows in which it is open.

    *pods* has a pod mask for the submitter, the projector and each peer that runs in the cluster. *delays_s* holds the
    one-way delays between nodes, with shape (nodes, nodes). A component without pods is assumed to be outside the
    cluster but nearby.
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
    return delays if SUBMITTER in pods else delays | {"submit": relayed}, passes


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


class ChaincodeRoutes:
    """The chaincode pods that the peers of *channel* can be connected to, in each period without changes."""

    def __init__(self, channel: Channel, health: Health):
        ledger, timeline = channel.ledger, health.timeline
        self.channel, self.timeline = channel, timeline
        self.pods = np.array(health.intrinsic.pods(service_vertex(ledger.chaincode)))
        self.gateway_pods = health.intrinsic.pods(service_vertex(ledger.event_peer))
        self.peer_pods: Mapping[str, list[int]] = {
            name: [pod for peer in peers for pod in health.intrinsic.pods(service_vertex(peer))]
            for name, peers in ledger.endorsers.items()
        }
        peers = [pod for pods in self.peer_pods.values() for pod in pods]
        changes = map(timeline.changes, COLUMNS)
        changes_s = [change.times_s[np.isin(change.rows, [*self.pods, *peers])] for change in changes]
        self.times_s = np.unique(np.concatenate([[0.0], change_times(timeline.degradations), *changes_s]))
        # each has the shape (periods, pods of the cluster)
        self.node, self.serving, endpoint = (
            np.array([timeline.at(column, time_s) for time_s in self.times_s.tolist()]) for column in COLUMNS
        )
        slices = EndpointSlices(
            ready=endpoint[:, self.pods] == ENDPOINT_READY,
            terminating=endpoint[:, self.pods] == ENDPOINT_SERVING,
            node=self.node[:, self.pods],
        )
        policy = routing_policy(health.intrinsic.services[ledger.chaincode], external=False)
        zones = zone_ids(timeline.state.nodes)
        # by peer pod: a (periods, chaincode pods) mask of the endpoints that answer it
        self.usable = {
            pod: usable_endpoints(slices, policy, node=int(self.node[:, pod].max()), zones=zones)
            & (self.serving[:, self.pods] > 0)
            & (self.serving[:, [pod]] > 0)
            for pod in peers
        }

    def delays(self, delays_s: NDArray) -> dict[str, StepFunction]:
        """Return the one-way delay from each organisation to its mean, nearest and farthest chaincode pod, by route.

        *delays_s* holds the delays between nodes.
        """
        routes = {}
        for name in self.peer_pods:
            values_s = np.zeros((3, len(self.times_s)))
            for period in range(len(self.times_s)):
                if peers := self._endorsers(name, period):
                    by_peer_s = [self._delays_s(peer, period, delays_s) for peer in peers]
                    summaries_s = [(pods_s.mean(), pods_s.min(), pods_s.max()) for pods_s in by_peer_s]
                    values_s[:, period:] = np.mean(summaries_s, axis=0)[:, None]
            for route, row_s in zip(("chaincode", "nearest", "farthest"), values_s, strict=True):
                routes[f"{route}/{name}"] = (self.times_s, row_s)
        return routes

    def streams(self, pick: Pick) -> dict[str, Windows]:
        """Return the windows in which each organisation has a working stream to the chaincode."""
        streams = {name: self._routed_windows(pods) for name, pods in self.peer_pods.items()}
        patience = replace(self.channel.ledger.patience, keepalive_s=KEEPALIVE_S)
        first = self.channel.gateway_organisation if self.channel.ledger.broadcast == GATEWAY else ""
        dial_s = patience.connect_timeout_s if pick is Pick.WORST else 0.0  # the pod may still be an endpoint
        for pod in self.pods.tolist():
            server = observe_server(self.timeline, [pod], pod_windows(self.timeline, "pod_serving", pod))
            for from_s, to_s in server.silent.tolist():
                sent_s = from_s
                for name in sorted(streams, key=lambda name: name != first):
                    if self._is_connected(name, pod, from_s, pick):
                        end_s = min(server.closed_s(from_s, patience, sent_s) + dial_s, to_s)
                        streams[name] = subtract_windows(streams[name], [np.array([[from_s, end_s]])])
                        if name == first:  # until then, the others get no proposal that would start their timers
                            sent_s = end_s
        return streams

    def _routed_windows(self, peers: Sequence[int]) -> Windows:
        """Return the windows in which one of *peers* can reach a chaincode pod. External peers always can."""
        if not peers:
            return ALWAYS
        return windows_from_steps(self.times_s, np.any([self.usable[peer] for peer in peers], axis=(0, 2)))

    def _endorsers(self, organisation: str, period: int) -> list[int]:
        """Return the pods that endorse for *organisation*. A gateway prefers itself (sorter in gateway/registry.go)."""
        peers = [peer for peer in self.peer_pods[organisation] if self.usable[peer][period].any()]
        gateways = [peer for peer in peers if peer in self.gateway_pods]
        return gateways if gateways and self.channel.ledger.broadcast == GATEWAY else peers

    def _delays_s(self, peer: int, period: int, delays_s: NDArray) -> NDArray:
        """Return half the round trip from the pod *peer* to each chaincode pod that it can be connected to."""
        pods = np.append(peer, self.pods[self.usable[peer][period]])
        nodes = self.node[period, pods]
        added_s = links_at(self.timeline.degradations, float(self.times_s[period]), nodes, pods).delay_s
        return delays_s[nodes[0], nodes[1:]] + (added_s[0, 1:] + added_s[1:, 0]) / 2

    def _is_connected(self, organisation: str, pod: int, stopped_s: float, pick: Pick) -> bool:
        """Return True if the surviving peers of *organisation* use the chaincode *pod* that stops at *stopped_s*."""
        period = int(np.searchsorted(self.times_s, stopped_s))
        peers = [peer for peer in self.peer_pods[organisation] if self.serving[period, peer]]
        choices = [self.pods[self.usable[peer][period - 1]] for peer in peers]
        if not any(pod in pods for pods in choices):
            return False
        return pick is Pick.WORST or not any(self.serving[period, pods].any() for pods in choices)
