"""Share a database's connection limit among the connection pools of the pods that call it."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.connections import ConnectionLimit, connection_limit
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import service_membership
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Station
from gxsim.traffic.topology.endpoints import ReplicaLifetimes, edge_endpoints, service_replicas


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolSizes:
    """The ``connections`` (times, replicas) that each calling replica gets from each of ``times_s`` on.

    This exists only if the database at some time accepts too few for pools of the size ``wanted``. A limit that is not
    configured is the database's default. A configuration file may raise it, so it restricts no request.
    """

    times_s: NDArray
    connections: NDArray
    wanted: int
    accepted: ConnectionLimit

    def at(self, time_s: float) -> NDArray:
        """Return the number of connections that each calling pod has at *time_s*."""
        return self.connections[np.searchsorted(self.times_s, time_s, side="right") - 1]


def pool_sizes(model: Model, timeline: Timeline, step: str) -> dict[str, PoolSizes]:
    """Return the pooled connections to *step* by caller name. Empty if its limit is unknown or never reached."""
    station = model.find_station(step)
    accepted = step_connection_limit(timeline.state, station, step) if station is not None and station.pool else None
    database = _step_replicas(model, timeline, step) if accepted is not None else None
    if station is None or accepted is None or database is None:
        return {}
    candidates = {name: _step_replicas(model, timeline, name) for name in callers_by_step(model).get(step, ())}
    callers = {name: replicas for name, replicas in candidates.items() if replicas is not None}
    if not callers:
        return {}
    participants = (database, *callers.values())
    times_s = np.unique(
        np.concatenate([[0.0], *(ends for lifetimes in participants for ends in (lifetimes.begin_s, lifetimes.end_s))])
    )
    times_s = times_s[np.isfinite(times_s)]
    wanted = station.pool * np.hstack([replicas.is_alive(times_s) for replicas in callers.values()])
    granted = granted_connections(wanted, accepted.max_connections * database.is_alive(times_s).sum(axis=1))
    if (granted == wanted).all():
        return {}
    ends = np.cumsum([len(replicas.node) for replicas in callers.values()])
    return {
        name: PoolSizes(times_s=times_s, connections=part, wanted=station.pool, accepted=accepted)
        for name, part in zip(callers, np.split(granted, ends[:-1], axis=1), strict=True)
    }


def granted_connections(wanted: NDArray, accepted: Sequence[int] | NDArray) -> NDArray:
    """Return the (times, replicas) connections granted out of those *wanted*, given the limit *accepted* (times,).

    A pod keeps its connections, even idle ones, so a later pod gets only those that are free. Pods that connect at the
    same time get equal shares. While the database has no pod, pools limit nothing, and afterwards all pods reconnect.
    """
    granted, kept = wanted.copy(), np.zeros(wanted.shape[1], np.int64)
    for moment, limit in enumerate(accepted):
        kept = np.minimum(kept, wanted[moment])
        if kept.sum() > limit:
            kept = _share_round_robin(kept, limit)
        else:
            kept = kept + _share_round_robin(wanted[moment] - kept, limit - kept.sum())
        if limit:
            granted[moment] = kept
    return granted


def _share_round_robin(wanted: NDArray, free: int) -> NDArray:
    """Hand out *free* connections to the pods in turn, up to the number that each *wanted*. Return the counts."""
    taken = np.zeros_like(wanted)
    while free and len(short := np.flatnonzero(taken < wanted)[:free]):
        more = np.minimum(free // len(short), (wanted - taken)[short])
        taken[short] += more
        free -= int(more.sum())
    return taken


def _step_replicas(model: Model, timeline: Timeline, step: str) -> ReplicaLifetimes | None:
    """Return the pod or host lifetimes of the Service or edge proxy named *step*, or None if there is neither."""
    for edge in model.edges:
        if edge.name == step:
            return edge_endpoints(timeline, edge).replicas
    for service in timeline.state.cluster.services:
        if service.key == step:
            return service_replicas(timeline, service)
    return None


def callers_by_step(model: Model) -> Mapping[str, list[str]]:
    """Map each called step to the names of its callers, including those on paths without requests."""
    callers: dict[str, list[str]] = {}
    for path in model.paths:
        for step, caller in ((call.step, path.steps[call.caller]) for call in path.calls[1:]):
            if caller not in callers.setdefault(step, []):
                callers[step].append(caller)
    return callers


def step_connection_limit(state: ClusterState, station: Station, step: str) -> ConnectionLimit | None:
    """Return the connection limit per pod of *step*: the Model's, else the lowest of its pod templates, else None."""
    if station.max_connections is not None:
        return ConnectionLimit(station.max_connections, is_configured=True)
    return min(_template_limits(state, step), default=None)


def _template_limits(state: ClusterState, step: str) -> Iterator[ConnectionLimit]:
    """Yield the connection limit of each pod template behind the Service *step* that runs a known database."""
    for service in state.cluster.services:
        if service.key == step:
            for index in np.unique(state.pod_template[service_membership(state, service).ever]).tolist():
                accepted = connection_limit(state.templates[index], state.cluster.configurations)
                if accepted is not None:
                    yield accepted
