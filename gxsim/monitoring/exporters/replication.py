"""PostgreSQL replication metrics of postgres-exporter: roles, lag and replication slots.

Names and definitions follow collector/pg_replication.go and pg_replication_slots.go in
prometheus-community/postgres_exporter. Since its version 0.14, ``pg_replication_lag_seconds`` is 0 while a standby
receives no WAL.
"""

import math
import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.kube.datastores.resolution import index_declared_stores
from gxsim.kube.kubelet.disks import Replication
from gxsim.kube.kubelet.replication_slots import ReplicationSlot, promote_standby
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, any_of, counter, interval_signal, step_signal
from gxsim.monitoring.exporters.databases import server_metric
from gxsim.monitoring.exporters.exported_databases import POSTGRESQL
from gxsim.monitoring.exporters.programs import image_version
from gxsim.monitoring.scrape.reachability import pod_responds, reaches
from gxsim.simulation.storage.standbys import ReplicatedStore, replicated_stores

# The releases that added the lag, made it 0 once all received WAL is replayed, and added last_replay_seconds.
WITH_LAG, ZERO_IF_REPLAYED, WITH_LAST_REPLAY = (0, 13), (0, 14), (0, 17)


class StoreMember(NamedTuple):
    """A member of a replicated store, with the rows of the *pods* that have used its PVC.

    *is_primary* and *streams* are 0/1 signals. A standby streams while it receives WAL from the primary.
    """

    pods: list[int]
    is_primary: Signal
    streams: Signal


class ReplicationGroup(NamedTuple):
    """The *servers* of a replicated *store*. *writes* is 1 while the primary is serving."""

    store: ReplicatedStore
    servers: list[StoreMember]
    writes: Signal


def _primary(replication: Replication, serving: list[Signal]) -> Signal:
    """Return the index of the primary over time, given a signal per member that is 1 while it is *serving*."""
    changes_s = np.unique(np.concatenate([signal.times_s for signal in serving]).clip(min=0.0))
    times_s = np.union1d(changes_s, changes_s + replication.failover_s)
    times_s, slot, primaries = times_s[np.isfinite(times_s)], ReplicationSlot(), []
    for time_s, serves in zip(
        times_s.tolist(), np.array([signal.at(times_s) > 0 for signal in serving]).T, strict=True
    ):
        promote_standby(replication, slot, serves.tolist(), time_s)
        primaries.append(slot.primary)
    return step_signal(times_s, primaries)


def _pods_by_pvc(run: MonitoredRun) -> dict[str, list[int]]:
    pods: dict[str, list[int]] = {}
    for pod in range(len(run.state.pod_names)):
        template = run.state.template_of(pod)
        for key in template.claim_keys:
            pods.setdefault(key, []).append(pod)
    return pods


def _replication_group(run: MonitoredRun, store: ReplicatedStore) -> ReplicationGroup:
    """Derive the roles and streaming state of the members of *store*."""
    members = [run.cached(_pods_by_pvc)[member.claim] for member in store.members]
    serving = [any_of(*(run.column("pod_serving", pod) for pod in pods)) for pods in members]
    primary = _primary(store.replication(), serving)
    leads = [step_signal(primary.times_s, primary.values == index) for index in range(len(members))]
    writing = [all_of(*pair) for pair in zip(leads, serving, strict=True)]

    def streams(index: int) -> Signal:
        connections = (
            all_of(
                writing[other],
                pod_responds(run, standby_pod),
                reaches(run, standby_pod, ScrapeEndpoint(pod=pod, port=POSTGRESQL.port)),
            )
            for other, pods in enumerate(members)
            if other != index and not writing[other].is_never
            for pod in pods
            for standby_pod in members[index]
        )
        return all_of(serving[index], any_of(*connections))

    servers = [StoreMember(pods, leads[index], streams(index)) for index, pods in enumerate(members)]
    return ReplicationGroup(store, servers, any_of(*writing))


def _members_by_pod(run: MonitoredRun) -> dict[int, tuple[ReplicationGroup, StoreMember]]:
    """Map the pod row of each replicated PostgreSQL server to its group and member."""
    stores = [store for store in replicated_stores(run.state, run.case.model) if store.store.declared]
    groups = (_replication_group(run, store) for store in stores if store.members[0].software.name == "PostgreSQL")
    return {pod: (group, server) for group in groups for server in group.servers for pod in server.pods}


def _has_no_standby(run: MonitoredRun, pod: int) -> bool:
    """Return True if the Model says that the server in *pod* has no standby."""
    workload = run.health.intrinsic.pod_workloads[pod]
    store = index_declared_stores(run.state, run.case.model).get((workload.namespace, workload.name))
    return store is not None and not store.replicas


def _time_while(condition: Signal) -> Signal:
    """Return the seconds for which *condition* has held without interruption."""
    return counter(condition, condition.times_s[condition.values == 0])


def _configured_lag_s(group: ReplicationGroup) -> float:
    """Return the midpoint of the store's configured ``replicaLag``."""
    declared = group.store.store.declared
    return sum(declared.replica_lag_s) / 2 if declared else 0.0


def _last_replay_s(group: ReplicationGroup, server: StoreMember) -> Signal:
    """Return the seconds since *server* last replayed WAL, or 0 while it is the primary."""
    is_standby = server.is_primary.scaled(-1, 1)
    without_wal_s = _time_while(all_of(is_standby, server.streams.scaled(-1, 1)))
    return without_wal_s.scaled(1, _configured_lag_s(group)).during(is_standby, 0.0)


def _has_min_version(endpoint: ScrapeEndpoint, first: tuple[int, int]) -> bool:
    """Return True if the exporter's version is *first* or later, or unknown."""
    return (image_version(endpoint) or first) >= first


def _lag_s(endpoint: ScrapeEndpoint, group: ReplicationGroup, server: StoreMember) -> Signal:
    """Return ``pg_replication_lag_seconds`` of *server*, as the exporter version at *endpoint* computes it."""
    if _has_min_version(endpoint, ZERO_IF_REPLAYED):
        return server.streams.scaled(_configured_lag_s(group))
    return _last_replay_s(group, server)


def _role_metric(
    value: Callable[[ScrapeEndpoint, ReplicationGroup, StoreMember], Signal], first: tuple[int, int]
) -> MetricFunction:
    """Build a replication metric with the *value* of the PostgreSQL server that the exporter reads.

    It exists from the exporter's (major, minor) version *first* on, and is 0 on a server without standbys.
    """

    def series(run: MonitoredRun, endpoint: ScrapeEndpoint, pod: int) -> Iterator[ExposedSeries]:
        if not _has_min_version(endpoint, first):
            return
        if member := run.cached(_members_by_pod).get(pod):
            yield ExposedSeries({}, value(endpoint, *member))
        elif _has_no_standby(run, pod):
            yield ExposedSeries({}, NEVER)

    return server_metric(POSTGRESQL, series)


def _has_reached(time_s: Signal, limit_s: float) -> Signal:
    """Return a signal that is 1 while the timer *time_s*, which runs in real time or pauses, has reached *limit_s*."""
    if math.isinf(limit_s):
        return NEVER
    ends_s = np.append(time_s.times_s[1:], np.inf)
    missing_s = (limit_s - time_s.values).clip(min=0.0)
    begins_s = np.where((time_s.slopes > 0) | (time_s.values >= max(limit_s, 1e-9)), time_s.times_s + missing_s, np.inf)
    return interval_signal((begin_s, end_s) for begin_s, end_s in zip(begins_s, ends_s, strict=True) if begin_s < end_s)


def _slot_metric(value: Callable[[ReplicationGroup, StoreMember, Signal], Signal | None]) -> MetricFunction:
    """Build a metric with a series per replication slot of the primary.

    *value* receives the group, the standby and the seconds of WAL that it has missed. It returns the slot's signal, or
    None for no series.
    """

    def series(run: MonitoredRun, _: ScrapeEndpoint, pod: int) -> Iterator[ExposedSeries]:
        if not (member := run.cached(_members_by_pod).get(pod)) or not member[0].store.streaming.has_slots:
            return
        group, primary = member
        for standby in (server for server in group.servers if server is not primary):
            is_disconnected = all_of(primary.is_primary, standby.streams.scaled(-1, 1))
            missed_s = counter(
                all_of(is_disconnected, group.writes), is_disconnected.times_s[is_disconnected.values == 0]
            )
            is_dropped = _has_reached(missed_s, group.store.replication().timeout_s)
            if (signal := value(group, standby, missed_s)) is not None:
                name = re.sub(r"\W", "_", run.state.pod_names[standby.pods[0]])
                yield ExposedSeries(
                    {"slot_name": name}, signal.during(all_of(primary.is_primary, is_dropped.scaled(-1, 1)))
                )

    return server_metric(POSTGRESQL, series)


def _retained_wal_bytes(group: ReplicationGroup, _: StoreMember, missed_s: Signal) -> Signal | None:
    """Return the WAL bytes that a slot retains, absent once it is invalidated.

    Return None if the WAL rate is unknown.
    """
    replication = group.store.replication()
    if not (rate_bytes := replication.wal_rate_bytes):
        return None
    is_invalidated = _has_reached(missed_s, replication.max_wal_bytes / rate_bytes)
    return missed_s.scaled(rate_bytes, rate_bytes * _configured_lag_s(group)).during(is_invalidated.scaled(-1, 1))


_ROLES = (
    "the primary is the pod with that label, or else the first; the first available standby takes over after the "
    "midpoint of the store's `failover`, and the old primary rejoins as a standby"
)
_STREAMING = (
    "a connected standby lags by the midpoint of the store's `replicaLag` and catches up immediately after an outage; "
    "the primary writes continuously"
)
_STORE = "it requires an entry in the Model's `stores`, with `replicas` on separate volumes if there are standbys"

REPLICATION_METRICS = Exporter(
    name="replication of postgres-exporter",
    serves=lambda _, endpoint: POSTGRESQL.is_exported_at(endpoint),
    metrics={
        "pg_replication_is_replica": _role_metric(lambda _, __, server: server.is_primary.scaled(-1, 1), WITH_LAG),
        "pg_replication_lag_seconds": _role_metric(_lag_s, WITH_LAG),
        "pg_replication_last_replay_seconds": _role_metric(
            lambda _, *member: _last_replay_s(*member), WITH_LAST_REPLAY
        ),
        "pg_replication_slots_active": _slot_metric(lambda _, standby, __: standby.streams),
        "pg_replication_slots_pg_wal_lsn_diff": _slot_metric(_retained_wal_bytes),
    },
    not_simulated={
        "pg_replication_lag": "custom exporter queries",
        "pg_replication_slot_*": "replication slot positions and states",
        "pg_replication_slots_[sw]*": "replication slot positions and states",
        "pg_stat_replication_*": "the WAL positions of standbys",
    },
    partly_simulated={
        "pg_replication_slots_active": "it requires a store with `replicas` and slots, and its only label is slot_name",
        "pg_replication_slots_*": (
            "it requires a store with `replicas`, slots and a `growth` named WAL, and its only label is slot_name"
        ),
        "pg_replication_last_*": f"{_STORE}, and postgres-exporter 0.17",
        "pg_replication_*": f"{_STORE}, and postgres-exporter 0.13",
    },
    assumptions={
        "pg_replication_is_replica": _ROLES,
        "pg_replication_lag_seconds": (
            f"{_STREAMING}. Since postgres-exporter 0.14 the lag is 0 while a standby receives no WAL"
        ),
        "pg_replication_last_*": f"{_STREAMING}; it is 0 on a promoted standby",
        "pg_replication_slots_*": f"each standby has a slot named after its pod; {_STREAMING}",
    },
)
