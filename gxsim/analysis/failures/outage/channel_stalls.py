"""Extend the outages of Fabric channels by the time that their connections take to notice a failure.

The dependency graph knows only when each component is up. ``gxsim ledger`` finds longer stalls, so every other command
reports a range that encloses them.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.ledger import Ledger
from gxsim.simulation.dependencies.delays import node_delays
from gxsim.simulation.dependencies.graph import CHANNEL, group_vertex, service_vertex
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.raft.profiles import group_profile
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.kernels.uptime import Windows, union_windows
from gxsim.util.rng import Streams
lazy from gxsim.fabric.assembly import build_channel
lazy from gxsim.fabric.backlog import normal_latency_limit_s
lazy from gxsim.fabric.stalls import find_certain_stalls, find_hung_windows, find_possible_stalls, overlap_s
lazy from gxsim.simulation.engine.raft_groups import simulate_elections


def with_channel_stalls(impacts: Iterable[Impact], health: Health, from_s: float, seed: int) -> list[Impact]:
    """Return *impacts* with the stalls that the faults in *health* can cause from *from_s* on."""
    impacts = list(impacts)
    for ledger in health.model.ledgers:
        down = find_channel_outage(impacts, ledger.name)
        if (down and down.is_permanent) or not (down or _is_disturbed(ledger, health, from_s)):
            continue
        if stall := _bound_stall(ledger, down, health, from_s, seed):
            impacts = [*(impact for impact in impacts if impact is not down), stall]
    return impacts


def predict_channel_stalls(health: Health, nodes: Collection[int]) -> Iterator[Impact]:
    """Yield a stall of unknown length for each channel with an orderer, a peer or chaincode on *nodes*."""
    state = health.timeline.state
    for ledger in health.model.ledgers:
        if any(state.pod_active[pod] and state.pod_node[pod] in nodes for pod in _list_servers(ledger, health)):
            yield Impact(ObjectRef(CHANNEL, "", ledger.name), Effect.STALLS, Reason(ReasonCode.CONNECTIONS_HANG))


def find_channel_outage(impacts: Iterable[Impact], name: str) -> Impact | None:
    """Return the impact that takes the channel *name* down according to the dependency graph, if any."""
    channel = ObjectRef(CHANNEL, "", name)
    return next((impact for impact in impacts if impact.is_down and impact.object == channel), None)


def extend_outage(impact: Impact, windows: Windows, horizon_s: float) -> Impact:
    """Return *impact* with its object also down during *windows*."""
    assert impact.outage is not None
    known = np.array([interval[:2] for interval in impact.outage.intervals])
    merged = union_windows([known, windows.clip(0, horizon_s)])
    intervals = tuple(HealthInterval(from_s, to_s, FAILS) for from_s, to_s in merged.tolist())
    outage = replace(impact.outage, intervals=intervals, is_permanent=intervals[-1].to_s >= horizon_s)
    return replace(impact, outage=outage, downtime_s=None if impact.downtime_s is None else outage.downtime_s)


def _list_servers(ledger: Ledger, health: Health) -> list[int]:
    """List the pods of the orderers, peers and chaincode of *ledger*; none if the input lacks its orderers."""
    orderers = health.intrinsic.pods(group_vertex(ledger.orderers))
    services = (*ledger.peers, ledger.chaincode) if orderers else ()
    return [*orderers, *(pod for service in services for pod in health.intrinsic.pods(service_vertex(service)))]


def _is_disturbed(ledger: Ledger, health: Health, from_s: float) -> bool:
    pods, serving = _list_servers(ledger, health), health.timeline.changes("pod_serving")
    has_stopped = np.isin(serving.rows, pods) & (serving.values == 0) & (serving.times_s >= from_s)
    return bool(has_stopped.any() or (pods and any(cut.severs for cut in health.timeline.degradations)))


def _bound_stall(ledger: Ledger, down: Impact | None, health: Health, from_s: float, seed: int) -> Impact | None:
    """Return the outage *down* of *ledger*, or else a new stall, with the range that its connections allow."""

    timeline, horizon_s = health.timeline, health.timeline.horizon_s
    group = health.intrinsic.groups[group_vertex(ledger.orderers)]
    delays_s = node_delays(health.model.network, timeline.state.nodes)
    (history,) = simulate_elections(timeline, [group], delays_s, Streams(seed))
    channel = build_channel(ledger, history, health, delays_s)
    possible = find_possible_stalls(channel, group_profile(group).election_timeout_s)
    possible = possible[(possible[:, 0] >= from_s) & (possible[:, 0] < horizon_s)]
    if not len(possible):
        return down
    shortest_s = overlap_s(find_certain_stalls(channel), possible[0, 0], horizon_s)
    if down:
        longest = extend_outage(down, possible, horizon_s)
        if longest.downtime_s is None:
            return longest
        return replace(longest, downtime_range_s=(max(shortest_s, down.observed_s), longest.downtime_s))
    longest_s = overlap_s(possible, from_s, np.inf)
    # nothing stalls in this run, but another orderer could have been the leader
    is_election = overlap_s(find_hung_windows(channel), from_s, horizon_s) <= normal_latency_limit_s(channel)
    if is_election and all(np.isinf(orderer.up[:, 1]).all() for orderer in channel.orderers):
        return None
    return Impact(
        ObjectRef(CHANNEL, "", ledger.name),
        Effect.STALLS,
        Reason(ReasonCode.ORDERERS_ELECT if is_election else ReasonCode.CONNECTIONS_HANG),
        downtime_s=longest_s,
        downtime_range_s=(shortest_s, longest_s),
        stalls_s=tuple((start_s, min(end_s, horizon_s)) for start_s, end_s in possible.tolist()),
        severity=Verdict.WARNING if is_election else None,
    )
