"""Metrics of the control plane's etcd members: leadership, disk latency and peer round trips.

Names, labels and buckets follow metrics.go in server/etcdserver, server/etcdserver/api/rafthttp, server/storage/wal and
server/storage/backend of etcd-io/etcd.
"""

from collections.abc import Iterator

import numpy as np

from gxsim.kube.state.degradation import DISK_SLOW, OUTSIDE, change_times, links_at
from gxsim.model.prometheus.prometheus import ETCD
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun, is_partitioned
from gxsim.monitoring.base.signals import HISTORY_S, Signal, combine, constant, counter, step_signal
from gxsim.monitoring.exporters.components import (
    PROCESS_METRICS,
    component_runs,
    etcd_failures,
    etcd_group,
    is_fault_active,
    process_runs,
    restarts_s,
)
from gxsim.monitoring.exporters.histograms import Observations, histogram
from gxsim.monitoring.exporters.hosts import degradation_amount, endpoint_node, event_counter
from gxsim.simulation.dependencies.delays import node_delays
from gxsim.simulation.raft.members import member_nodes
from gxsim.simulation.raft.profiles import PROFILES
from gxsim.simulation.results.consensus import LEADERS

DISK_BOUNDS_S = tuple(0.001 * 2**power for power in range(14))
ROUND_TRIP_BOUNDS_S = tuple(0.0001 * 2**power for power in range(16))
# Assumed. Each of two probers records a peer every 30 s, or every 5 s while probes fail (rafthttp/probing_status.go).
PROBE_RATE = 1 / 5
WRITE_RATE, MIN_ROUND_TRIP_S = 10.0, 0.0005  # Assumed.
NO_LEADER, ELSEWHERE = -2, -1  # Sentinels for the row of the leader's node.


def _leader_node(run: MonitoredRun) -> Signal:
    """Return the row of the etcd leader's node over time, from the ``leaders`` table.

    It is NO_LEADER while there is no leader, and ELSEWHERE while the leader is not on a node of the cluster.
    """
    group = etcd_group(run)
    if group is None:
        leader = constant(ELSEWHERE)
    else:
        terms = [row for row in LEADERS.read(run.tables) if row.group == group.name]
        rows = [run.state.node_index.get(row.leader, ELSEWHERE) if row.leader else NO_LEADER for row in terms]
        leader = step_signal([row.from_s for row in terms], rows)
    faults = (run.cached(is_fault_active, action, ETCD) for action in ("quorum-loss", "component-stop"))
    return leader.during(combine(lambda lost, stopped: lost + stopped == 0, *faults), NO_LEADER)


def _known_leader(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    """Return the row of the leader's node as the member at *endpoint* sees it, or NO_LEADER."""
    is_reached = is_partitioned(run, endpoint_node(run, endpoint)).scaled(-1.0, 1.0)
    return run.cached(_leader_node).during(is_reached, NO_LEADER).during(component_runs(run, endpoint), NO_LEADER)


def _has_leader(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    yield ExposedSeries({}, combine(lambda leader: leader != NO_LEADER, _known_leader(run, endpoint)))


def _is_leader(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    yield ExposedSeries(
        {}, combine(lambda leader: leader == endpoint_node(run, endpoint), _known_leader(run, endpoint))
    )


def _leader_changes(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Count the leaders that the member has learned of, including the first after each start."""
    times_s, leaders, _ = _known_leader(run, endpoint)
    seen = event_counter(times_s[leaders != NO_LEADER], restarts_s(run, endpoint))
    yield ExposedSeries({}, combine(np.nan_to_num, seen))


def _failed_proposals(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the counter of failed proposals, which grows by WRITE_RATE per second while etcd requests time out."""
    time_out = run.cached(etcd_failures, endpoint_node(run, endpoint)).time_out
    yield ExposedSeries({}, counter(time_out.scaled(WRITE_RATE), restarts_s(run, endpoint)))


def _writes(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[Observations]:
    """Yield the rate and latency of the member's disk writes."""
    duration_s = degradation_amount(run, DISK_SLOW, endpoint_node(run, endpoint)).scaled(
        1.0, PROFILES["etcd"].persist_s
    )
    yield Observations({}, constant(WRITE_RATE), duration_s, restarts_s(run, endpoint))


def _round_trips(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[Observations]:
    """Yield the rate and round-trip time of the answered probes to each other member."""
    group, node, degradations = etcd_group(run), endpoint_node(run, endpoint), run.timeline.degradations
    peers = [peer for peer in member_nodes(run.state, group) if peer != node] if group and node >= 0 else []
    times_s = np.append(-HISTORY_S, change_times(degradations))
    for peer in peers:
        ends = np.array([node, peer])
        delays_s = node_delays(run.case.model.network, [run.state.nodes[end] for end in ends])
        baseline_s = max(MIN_ROUND_TRIP_S, delays_s[0, 1] + delays_s[1, 0])
        links = [links_at(degradations, time_s, ends, np.full(2, OUTSIDE)) for time_s in times_s]
        passes = step_signal(times_s, [link.passes.all() for link in links])
        rate = passes.during(run.cached(process_runs, ETCD, peer), 0.0).scaled(PROBE_RATE)
        duration_s = step_signal(times_s, [baseline_s + link.delay_s.sum() for link in links])
        yield Observations(
            {"To": f"{int(run.state.node_draw_key[peer]):x}"}, rate, duration_s, restarts_s(run, endpoint)
        )


ETCD_METRICS = Exporter(
    name=ETCD,
    serves=lambda run, endpoint: endpoint.process == ETCD,
    answers=component_runs,
    metrics={
        **PROCESS_METRICS,
        "etcd_server_has_leader": _has_leader,
        "etcd_server_is_leader": _is_leader,
        "etcd_server_leader_changes_seen_total": _leader_changes,
        "etcd_server_proposals_failed_total": _failed_proposals,
        **histogram("etcd_disk_wal_fsync_duration_seconds", DISK_BOUNDS_S, _writes),
        **histogram("etcd_disk_backend_commit_duration_seconds", DISK_BOUNDS_S, _writes),
        **histogram("etcd_network_peer_round_trip_time_seconds", ROUND_TRIP_BOUNDS_S, _round_trips),
    },
    not_simulated={
        "etcd_mvcc_db_total_size_*": "the size of the etcd database during a run",
        "etcd_server_quota_backend_bytes": "the size of the etcd database during a run",
        "etcd_network_peer_sent_failures_total": "individual messages between etcd members",
        "grpc_server_*": "individual etcd requests",
    },
    assumptions={
        "etcd_server_has_leader": "during quorum-loss all members keep running without a leader",
        "etcd_server_proposals_failed_total": f"each member receives {WRITE_RATE:g} writes per second",
        "etcd_disk_*": (
            f"each member writes {WRITE_RATE:g} times per second; a write takes 2 ms plus any disk-slow delay"
        ),
        "etcd_network_peer_round_trip_*": (
            "round-trip time follows the Model's network and the faults, and is at least 0.5 ms"
        ),
    },
)
