"""Locate the chaincode pod to which each peer keeps its one stream: how far away it is, and when the stream hangs.

A peer dials the chaincode's Service once (core/chaincode/extcc/extcc_handler.go), so kube-proxy picks the pod.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel, StepFunction
from gxsim.fabric.connections import Pick, observe_server, pod_windows
from gxsim.kube.state.columns import ENDPOINT_READY, ENDPOINT_SERVING
from gxsim.kube.state.degradation import change_times, links_at
from gxsim.model.spec.ledger import GATEWAY
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.topology.kube_proxy import EndpointSlices, routing_policy, usable_endpoints, zone_ids
from gxsim.util.kernels.uptime import ALWAYS, Windows, subtract_windows, windows_from_steps

KEEPALIVE_S = 80.0  # not configurable: DefaultKeepaliveOptions in core/container/externalbuilder/instance.go
COLUMNS = ("pod_node", "pod_serving", "pod_endpoint")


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
