"""Compare the pooled connections that pods keep to a database with the number that it accepts."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.connections import ConnectionLimit
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.endpoints import ServiceSeries, running_series
from gxsim.traffic.topology.pool_sizes import callers_by_step, step_connection_limit
from gxsim.util.kernels.intervals import at

CONNECTIONS = TableSchema(
    "connections",
    "Pooled connections to each step (`pool` in the Model), compared with the number that its pods accept",
    (
        Column("step", str, "Step of a request path: the Service that is called", "Service"),
        Column("callers", str, "Callers that keep connections open", "Callers"),
        Column("at_start", int, "Connections that are open at the start", "At start"),
        Column("most", int, "Peak number of connections that the callers need", "Peak"),
        Column("accepted", int, "Connections that its pods accept then", "Accepted"),
        Column(
            "by_default",
            bool,
            "Whether the limit is the database's default, because neither the Model nor the pod sets it",
        ),
        Column("refused_from_s", float, "When the first connection is refused; empty: never", "Refused from"),
        Column("refused_for_s", float, "How long connections are refused"),
    ),
    given_by=("gxsim run", "gxsim paths"),
)


class PoolDemand(NamedTuple):
    """The connections ``wanted`` by the ``callers`` of ``step``, and its pods (``servers``), at each of ``times_s``."""

    step: str
    callers: tuple[str, ...]
    accepted: ConnectionLimit
    times_s: NDArray
    wanted: NDArray
    servers: NDArray


def connection_table(timeline: Timeline, model: Model) -> Table | None:
    """Build the ``connections`` table for the steps with a pool and a known limit. Return None if there are none.

    A caller holds its connections from start-up until it ends, whether or not it is ready or gets requests.
    """
    rows = [
        {
            "step": pools.step,
            "callers": ", ".join(pools.callers),
            "by_default": not pools.accepted.is_configured,
            **_compare_with_limit(
                pools.times_s, pools.wanted, pools.accepted.max_connections * pools.servers, timeline.horizon_s
            ),
        }
        for pools in connection_pools(timeline, model)
    ]
    return CONNECTIONS.table(rows) if rows else None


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


def _compare_with_limit(times_s: NDArray, wanted: NDArray, limit: NDArray, horizon_s: float) -> dict[str, Any]:
    """Return the table cells that compare the connections *wanted* with a database's *limit*.

    Both have one value for each of *times_s*. A limit of 0 means that the database has no pod, which does not count as
    refusing connections.
    """
    exceeds = (wanted > limit) & (limit > 0)
    peak = int(np.argmax(np.where(exceeds.any() & ~exceeds, -1, wanted)))
    lasts_s = np.diff(np.append(times_s, horizon_s))
    return {
        "at_start": int(wanted[0]),
        "most": int(wanted[peak]),
        "accepted": int(limit[peak]),
        "refused_from_s": float(times_s[np.argmax(exceeds)]) if exceeds.any() else None,
        "refused_for_s": float(lasts_s[exceeds].sum()),
    }


def _count_pods(model: Model, series: Mapping[str, ServiceSeries], name: str, times_s: NDArray) -> NDArray:
    """Return how many pods of the Service *name*, or hosts of the edge proxy *name*, run at each of *times_s*."""
    if name in series:
        return at(series[name].times_s, series[name].believed, times_s).astype(np.int64)
    nodes = next((len(edge.nodes) for edge in model.edges if edge.name == name), 0)
    return np.full(len(times_s), nodes)
