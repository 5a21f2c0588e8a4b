"""Share CPUs and gateway concurrency between channels on the same peers, according to their mean rates."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.fabric.capacity import max_in_flight_s, without_faults
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import speed_at
from gxsim.fabric.resources import PeerHost, PeerResources

MIN_SHARE = 0.01  # that a nearly idle channel keeps of a resource which others saturate
Demand = dict[tuple[str, str], float]  # by kind and name: CPUs of a peer, database or node, or gateway requests


def share_peer_resources(channels: Sequence[Channel], rates: Sequence[float]) -> list[Channel]:
    """Return *channels* with their peers' resources reduced by what the other channels use at their *rates*.

    If a resource is oversubscribed, each channel gets a share in proportion to its demand.
    """
    if len(channels) == 1:
        return list(channels)
    demands = [_compute_demand(without_faults(channel), rate) for channel, rate in zip(channels, rates, strict=True)]
    total_demand = {
        key: sum(demand.get(key, 0.0) for demand in demands) for channel_demand in demands for key in channel_demand
    }
    return [
        replace(
            channel,
            resources={
                peer: tuple(
                    (from_s, _available_resources(resources, peer, demand, total_demand))
                    for from_s, resources in history
                )
                for peer, history in channel.resources.items()
            },
        )
        for channel, demand in zip(channels, demands, strict=True)
    ]


def _compute_demand(channel: Channel, rate: float) -> Demand:
    """Return the CPUs and concurrent gateway requests that *channel* needs at *rate*."""
    pace = speed_at(channel, 0.0)
    demand = {("peer", name): rate * peer.computes_s for name, peer in pace.peers.items()}
    demand |= {("database", name): rate * channel.work.database_s * channel.fitted.couchdb_cpus for name in pace.peers}
    demand |= {("node", name): rate * each_s for name, each_s in pace.computes_s.items()}
    if channel.gateway_limit and rate:
        open_requests = rate * max_in_flight_s(channel, pace, rate)
        demand["gateway", channel.ledger.event_peer] = min(open_requests, channel.max_in_flight)
    return demand


def _available_resources(resources: PeerResources, peer: str, demand: Demand, total_demand: Demand) -> PeerResources:
    """Return the part of the *resources* of *peer* that is available to a channel with this *demand*."""

    def available(key: tuple[str, str], amount: float) -> float:
        needed, total = demand.get(key, 0.0), total_demand.get(key, 0.0)
        return max(amount - (total - needed), amount * max(needed / total, MIN_SHARE)) if total else amount

    def host(node: PeerHost | None) -> PeerHost | None:
        return node and PeerHost(node.name, available(("node", node.name), node.cpus))

    gateway_limit = resources.gateway_limit and max(round(available(("gateway", peer), resources.gateway_limit)), 1)
    return replace(
        resources,
        cpus=available(("peer", peer), resources.cpus),
        shares_cpus=available(("peer", peer), resources.cpus) < resources.cpus,
        database_cpus=available(("database", peer), resources.database_cpus),
        host=host(resources.host),
        database_host=host(resources.database_host),
        gateway_limit=gateway_limit,
        shares_gateway=gateway_limit < resources.gateway_limit,
    )
