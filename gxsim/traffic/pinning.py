"""Connections that stay open: each leads to the pod it was made to, until that closes it."""

import numpy as np
from numpy.typing import NDArray

from gxsim.kernels.balancing import chain_pick
from gxsim.rng import Streams
from gxsim.traffic.endpoints import EMPTY, Endpoints
from gxsim.traffic.routes import Stop


def pinned_at(stop: Stop, nodes: int, streams: Streams) -> dict[bool, NDArray]:
    """``pinned_replicas`` of *stop*, by whether callers are outside the cluster; empty without kept connections."""
    station, endpoints = stop.station, stop.endpoints
    if not station.connections or stop.edge is not None:
        return {}
    rng, in_turn = streams.take(f"traffic/connections/{stop.name}"), station.balancing == "roundRobin"
    inside = pinned_replicas(endpoints, nodes, station.connections, rng, in_turn=in_turn)
    if endpoints.outside is None:
        return {False: inside, True: inside}
    return {False: inside, True: pinned_replicas(endpoints.outside, nodes, station.connections, rng, in_turn=in_turn)}


def pinned_replicas(
    endpoints: Endpoints, nodes: int, connections: int, rng: np.random.Generator, *, in_turn: bool = False
) -> NDArray:
    """(epochs, nodes, connections) the replica of each connection that callers on a node keep open in each epoch.

    A connection is made anew only when its pod stops, or gets SIGTERM, or a partition parts the two: pods that come
    later get none of the old ones. Where the new pick leads nowhere there is no connection (a negative code), and
    visits pick anew each until the next epoch. *in_turn*, each node deals its connections as IPVS does, from any
    endpoint on.
    """
    pinned = np.full((len(endpoints.times_s), nodes, connections), EMPTY)
    open_until_s = np.append(endpoints.accepts_until_s, -np.inf)
    home = np.append(endpoints.replicas.node, 0)
    turns = rng.integers(1 << 30, size=(nodes, 1)) if in_turn else None
    replicas = pinned[0].copy()
    for epoch, time_s in enumerate(endpoints.times_s.tolist()):
        is_open = open_until_s[replicas.clip(min=-1)] > time_s
        for side, _ in endpoints.views:
            is_open[side.nodes] &= ~side.apart[epoch, home[replicas[side.nodes].clip(min=-1)]]
        if turns is None:
            drawn = rng.random((nodes, connections))
        else:
            drawn = turns + np.cumsum(~is_open, axis=1)
            turns = drawn[:, -1:]
        picks = _picks(endpoints, epoch, drawn, in_turn=in_turn)
        for side, view in endpoints.views:
            picks[side.nodes] = _picks(view, epoch, drawn[side.nodes], in_turn=in_turn)
        replicas = pinned[epoch] = np.where(is_open, replicas, picks)
    return pinned


def _picks(endpoints: Endpoints, epoch: int, drawn: NDArray, *, in_turn: bool) -> NDArray:
    """Where new connections lead; *drawn* are their turns, or uniform numbers."""
    count = endpoints.count[epoch]
    return endpoints.target[epoch, drawn % max(count, 1) if in_turn else chain_pick(drawn, count)]
