"""Compare the pooled connections that pods keep to a database with the number that it accepts."""

from collections.abc import Iterator, Mapping
from typing import Annotated, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.connections import ConnectionLimit
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.endpoints import ServiceSeries, running_series
from gxsim.traffic.topology.pool_sizes import callers_by_step, step_connection_limit
from gxsim.util.kernels.intervals import at


class ConnectionPoolRow(Row, frozen=True):
    """Pooled connections to each step (`pool` in the Model), compared with the number that its pods accept."""

    step: Annotated[str, "Step of a request path: the Service that is called", "Service"]
    callers: Annotated[str, "Callers that keep connections open", "Callers"]
    at_start: Annotated[int, "Connections that are open at the start", "At start"]
    most: Annotated[int, "Peak number of connections that the callers need", "Peak"]
    accepted: Annotated[int, "Connections that its pods accept then", "Accepted"]
    by_default: Annotated[
        bool, "Whether the limit is the database's default, because neither the Model nor the pod sets it"
    ]
    refused_from_s: Annotated[float | None, "When the first connection is refused; empty: never", "Refused from"]
    refused_for_s: Annotated[float, "How long connections are refused"]


CONNECTIONS = TableSchema.of(ConnectionPoolRow, "connections", given_by=("gxsim run", "gxsim paths"))


class PoolDemand(NamedTuple):
    """The connections ``wanted`` by the ``callers`` of ``step``, and its pods (``servers``), at each of ``times_s``."""

    step: str
    callers: tuple[str, ...]
    accepted: ConnectionLimit
    times_s: NDArray
    wanted: NDArray
    servers: NDArray


def connection_table(timeline: Timeline, model: Model) -> Table[ConnectionPoolRow] | None:
    """Build the ``connections`` table for the steps with a pool and a known limit. Return None if there are none.

    A caller holds its connections from start-up until it ends, whether or not it is ready or gets requests.
    """
    rows = [_compare_with_limit(pools, timeline.horizon_s) for pools in connection_pools(timeline, model)]
    return CONNECTIONS.build(rows) if rows else None


def connection_pools(timeline: Timeline, model: Model) -> Iterator[PoolDemand]:
    """Yield the demand for connections to each step that has a pool size and a known connection limit."""
    state = timeline.state
    for step, callers in callers_by_step(model).items():
        station = model.find_station(step)
        accepted = step_connection_limit(state, station, step) if station is not None and station.pool else None
        if station is None or accepted is None:
            continue
        services = [service for service in state.cluster.services if service.key in (step, *callers)]
        series = {running.name: running for running in running_series(timeline, services)} if services else {}
        if step not in series:
            continue
        times_s = np.unique(
            np.concatenate([[0.0], *(series[name].times_s for name in (step, *callers) if name in series)])
        )
        wanted = station.pool * np.sum([_count_pods(model, series, caller, times_s) for caller in callers], axis=0)
        yield PoolDemand(step, tuple(callers), accepted, times_s, wanted, _count_pods(model, series, step, times_s))


def _compare_with_limit(pools: PoolDemand, horizon_s: float) -> ConnectionPoolRow:
    """Compare the connections that *pools* want with the limit of their database.

    A limit of 0 means that the database has no pod, which does not count as refusing connections.
    """
    wanted, limit = pools.wanted, pools.accepted.max_connections * pools.servers
    exceeds = (wanted > limit) & (limit > 0)
    peak = int(np.argmax(np.where(exceeds.any() & ~exceeds, -1, wanted)))
    lasts_s = np.diff(np.append(pools.times_s, horizon_s))
    return ConnectionPoolRow(
        step=pools.step,
        callers=", ".join(pools.callers),
        at_start=int(wanted[0]),
        most=int(wanted[peak]),
        accepted=int(limit[peak]),
        by_default=not pools.accepted.is_configured,
        refused_from_s=float(pools.times_s[np.argmax(exceeds)]) if exceeds.any() else None,
        refused_for_s=float(lasts_s[exceeds].sum()),
    )


def _count_pods(model: Model, series: Mapping[str, ServiceSeries], name: str, times_s: NDArray) -> NDArray:
    """Return how many pods of the Service *name*, or hosts of the edge proxy *name*, run at each of *times_s*."""
    if name in series:
        return at(series[name].times_s, series[name].believed, times_s).astype(np.int64)
    nodes = next((len(edge.nodes) for edge in model.edges if edge.name == name), 0)
    return np.full(len(times_s), nodes)
