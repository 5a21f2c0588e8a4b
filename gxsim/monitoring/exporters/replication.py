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

from gxsim.kube.kubelet.disks import Replication
from gxsim.kube.kubelet.replication_slots import Slot, promote
from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.exporter import Endpoint, Exporter, Exposed, Metric
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, any_of, counter, steps, within
from gxsim.monitoring.exporters.databases import of_servers
from gxsim.monitoring.exporters.exported_databases import POSTGRESQL
from gxsim.monitoring.exporters.programs import release
from gxsim.monitoring.scrape.reachability import reaches, runs
from gxsim.simulation.storage.standbys import ReplicatedStore, replicated_stores

# The releases that added the lag, made it 0 once all received WAL is replayed, and added last_replay_seconds.
WITH_LAG, ZERO_IF_REPLAYED, WITH_LAST_REPLAY = (0, 13), (0, 14), (0, 17)


class Server(NamedTuple):
    """A member of a replicated store, with the rows of the *pods* that have used its PVC.

    *is_primary* and *streams* are 0/1 signals. A standby streams while it receives WAL from the primary.
    """

    pods: list[int]
    is_primary: Signal
    streams: Signal


class Standbys(NamedTuple):
    """The *servers* of a replicated *store*. *writes* is 1 while the primary is serving."""

    store: ReplicatedStore
    servers: list[Server]
    writes: Signal


def _primary(replication: Replication, serving: list[Signal]) -> Signal:
    """Return the index of the primary over time, given a signal per member that is 1 while it is *serving*."""
    changes_s = np.unique(np.concatenate([signal.times_s for signal in serving]).clip(min=0.0))
    times_s = np.union1d(changes_s, changes_s + replication.failover_s)
    times_s, slot, primaries = times_s[np.isfinite(times_s)], Slot(), []
    for time_s, serves in zip(
        times_s.tolist(), np.array([signal.at(times_s) > 0 for signal in serving]).T, strict=True
    ):
        promote(replication, slot, serves.tolist(), time_s)
        primaries.append(slot.primary)
    return steps(times_s, primaries)


def _pods_of_claims(run: Run) -> dict[str, list[int]]:
    pods: dict[str, list[int]] = {}
    for pod in range(len(run.state.pod_names)):
        template = template_of(run, pod)
        for key in template.claim_keys:
            pods.setdefault(key, []).append(pod)
    return pods


def _standbys(run: Run, store: ReplicatedStore) -> Standbys:
    """Derive the roles and streaming state of the members of *store*."""
    members = [run.once(_pods_of_claims)[member.claim] for member in store.members]
    serving = [any_of(*(run.column("pod_serving", pod) for pod in pods)) for pods in members]
    primary = _primary(store.replication(), serving)
    leads = [steps(primary.times_s, primary.values == index) for index in range(len(members))]
    writing = [all_of(*pair) for pair in zip(leads, serving, strict=True)]

    def streams(index: int) -> Signal:
        connections = (
            all_of(
                writing[other],
                runs(run, standby_pod),
                reaches(run, standby_pod, Endpoint(pod=pod, port=POSTGRESQL.port)),
            )
            for other, pods in enumerate(members)
            if other != index and not writing[other].is_never
            for pod in pods
            for standby_pod in members[index]
        )
        return all_of(serving[index], any_of(*connections))

    servers = [Server(pods, leads[index], streams(index)) for index, pods in enumerate(members)]
    return Standbys(store, servers, any_of(*writing))


def _servers(run: Run) -> dict[int, tuple[Standbys, Server]]:
    """Map the pod row of each replicated PostgreSQL server to its group and member."""
    stores = replicated_stores(run.state, run.case.model)
    groups = (_standbys(run, store) for store in stores if store.members[0].software.name == "PostgreSQL")
    return {pod: (group, server) for group in groups for server in group.servers for pod in server.pods}


def _is_alone(run: Run, pod: int) -> bool:
    """Return True if the Model says that the server in *pod* has no standby."""
    workload = run.health.own.pod_workloads[pod]
    stores = (
        store for store in run.case.model.stores if store.in_force and store.is_about(workload.namespace, workload.name)
    )
    return next((not store.replicas for store in stores), False)


def _time_while(condition: Signal) -> Signal:
    """Return the seconds for which *condition* has held without interruption."""
    return counter(condition, condition.times_s[condition.values == 0])


def _stated_lag_s(group: Standbys) -> float:
    """Return the midpoint of the store's configured ``replicaLag``."""
    return sum(group.store.store.replica_lag_s) / 2


def _last_replay_s(group: Standbys, server: Server) -> Signal:
    """Return the seconds since *server* last replayed WAL, or 0 while it is the primary."""
    is_standby = server.is_primary.scaled(-1, 1)
    without_wal_s = _time_while(all_of(is_standby, server.streams.scaled(-1, 1)))
    return without_wal_s.scaled(1, _stated_lag_s(group)).during(is_standby, 0.0)


def _is_since(endpoint: Endpoint, first: tuple[int, int]) -> bool:
    """Return True if the exporter's version is *first* or later, or unknown."""
    return (release(endpoint) or first) >= first


def _lag_s(endpoint: Endpoint, group: Standbys, server: Server) -> Signal:
    """Return ``pg_replication_lag_seconds`` of *server*, as the exporter version at *endpoint* computes it."""
    if _is_since(endpoint, ZERO_IF_REPLAYED):
        return server.streams.scaled(_stated_lag_s(group))
    return _last_replay_s(group, server)


def _of_role(value: Callable[[Endpoint, Standbys, Server], Signal], first: tuple[int, int]) -> Metric:
    """Build a metric that exists from exporter version *first* on. It is 0 on a server without standbys."""

    def series(run: Run, endpoint: Endpoint, pod: int) -> Iterator[Exposed]:
        if not _is_since(endpoint, first):
            return
        if member := run.once(_servers).get(pod):
            yield Exposed({}, value(endpoint, *member))
        elif _is_alone(run, pod):
            yield Exposed({}, NEVER)

    return of_servers(POSTGRESQL, series)


def _after(time_s: Signal, limit_s: float) -> Signal:
    """Return a signal that is 1 while the timer *time_s*, which runs in real time or pauses, has reached *limit_s*."""
    if math.isinf(limit_s):
        return NEVER
    ends_s = np.append(time_s.times_s[1:], np.inf)
    missing_s = (limit_s - time_s.values).clip(min=0.0)
    begins_s = np.where((time_s.slopes > 0) | (time_s.values >= max(limit_s, 1e-9)), time_s.times_s + missing_s, np.inf)
    return within((begin_s, end_s) for begin_s, end_s in zip(begins_s, ends_s, strict=True) if begin_s < end_s)


def _of_slots(value: Callable[[Standbys, Server, Signal], Signal | None]) -> Metric:
    """Build a metric with a series per replication slot of the primary.

    *value* receives the group, the standby and the seconds of WAL that it has missed.
    """

    def series(run: Run, _: Endpoint, pod: int) -> Iterator[Exposed]:
        if not (member := run.once(_servers).get(pod)) or not member[0].store.has_slots:
            return
        group, primary = member
        for standby in (server for server in group.servers if server is not primary):
            is_disconnected = all_of(primary.is_primary, standby.streams.scaled(-1, 1))
            missed_s = counter(
                all_of(is_disconnected, group.writes), is_disconnected.times_s[is_disconnected.values == 0]
            )
            is_dropped = _after(missed_s, group.store.replication().timeout_s)
            if (signal := value(group, standby, missed_s)) is not None:
                name = re.sub(r"\W", "_", run.state.pod_names[standby.pods[0]])
                yield Exposed({"slot_name": name}, signal.during(all_of(primary.is_primary, is_dropped.scaled(-1, 1))))

    return of_servers(POSTGRESQL, series)


def _kept_bytes(group: Standbys, _: Server, missed_s: Signal) -> Signal | None:
    """Return the WAL bytes that a slot retains, absent once it is invalidated.

    Return None if the WAL rate is unknown.
    """
    replication = group.store.replication()
    if not (rate_bytes := replication.wal_rate_bytes):
        return None
    is_invalidated = _after(missed_s, replication.most_bytes / rate_bytes)
    return missed_s.scaled(rate_bytes, rate_bytes * _stated_lag_s(group)).during(is_invalidated.scaled(-1, 1))


_ROLES = (
    "the primary is the pod with that label, or else the first; the first available standby takes over after the "
    "midpoint of the store's `failover`, and the old primary rejoins as a standby"
)
_STREAMING = (
    "a connected standby lags by the midpoint of the store's `replicaLag` and catches up immediately after an outage; "
    "the primary writes continuously"
)
_STORE = "it requires an entry in the Model's `stores`, with `replicas` on separate volumes if there are standbys"

REPLICATION = Exporter(
    name="replication of postgres-exporter",
    serves=lambda _, endpoint: POSTGRESQL.is_exported_at(endpoint),
    metrics={
        "pg_replication_is_replica": _of_role(lambda _, __, server: server.is_primary.scaled(-1, 1), WITH_LAG),
        "pg_replication_lag_seconds": _of_role(_lag_s, WITH_LAG),
        "pg_replication_last_replay_seconds": _of_role(lambda _, *member: _last_replay_s(*member), WITH_LAST_REPLAY),
        "pg_replication_slots_active": _of_slots(lambda _, standby, __: standby.streams),
        "pg_replication_slots_pg_wal_lsn_diff": _of_slots(_kept_bytes),
    },
    not_simulated={
        "pg_replication_lag": "custom exporter queries",
        "pg_replication_slot_*": "replication slot positions and states",
        "pg_replication_slots_[sw]*": "replication slot positions and states",
        "pg_stat_replication_*": "the WAL positions of standbys",
    },
    in_part={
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
