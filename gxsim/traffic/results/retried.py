"""Find paths whose requests succeed, after a retry or a wait, although the dependency graph shows an outage."""

from typing import Annotated

import numpy as np

from gxsim.model.base.table import AnyTable, Row, TableSchema
from gxsim.simulation.dependencies.graph import PATH
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.results.health import RETRY, WAIT
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.routes import RequestRoute, TrafficPlan
from gxsim.traffic.vectorized.tally import ANSWERED
from gxsim.util.kernels.uptime import UpTime

NEARLY_ALL = 0.9  # assumed: a few requests always succeed at the edges of an outage


class BridgedPathRow(Row, frozen=True):
    """Paths that are down in the dependency graph, although over 10% of their requests succeed or none is sent;
    absent if there are none.
    """

    path: Annotated[str, "Name of the request path", "Path"]
    sent: Annotated[int, "Requests sent while the path is down", "Sent"]
    failed: Annotated[int, "Requests that fail in that time", "Failed"]
    by: Annotated[str, f"What lets the other requests succeed: {RETRY}, {WAIT}, both or neither"]


BRIDGED = TableSchema.of(BridgedPathRow, "bridged", given_by=("gxsim run", "gxsim paths"))


def bridged_tables(traffic: Traffic, health: Health) -> list[AnyTable]:
    """Return a list with the ``bridged`` table of requests that succeed during an outage, or [] if there are none.

    A reporting interval that overlaps an outage only partly contributes that part of its requests.
    """
    plan, slots, tally, rows = traffic.plan, traffic.slots, traffic.tally, []
    paths = {vertex.key: vertex for vertex in health.graph.vertices if vertex.kind == PATH}
    for route, sent, answered in zip(plan.routes, tally.sent, tally.outcomes[:, ANSWERED], strict=True):
        intervals = health.intervals(paths[route.path.name]) if route.path.name in paths else ()
        if not (outages := [(interval.from_s, interval.to_s) for interval in intervals if interval.state == FAILS]):
            continue
        outage_share = np.diff(UpTime(np.array(outages)).to_uptime(slots.edges_s)) / slots.lengths_s
        during = sent.reshape(-1, len(outage_share)) * outage_share
        failed = round(np.minimum((sent - answered).reshape(during.shape), during).sum())
        if not failed or failed < NEARLY_ALL * round(during.sum()):
            by = " ".join(_bridging_mechanisms(plan, route))
            rows.append(BridgedPathRow(path=route.path.name, sent=round(during.sum()), failed=failed, by=by))
    return [BRIDGED.build(rows)] if rows else []


def _bridging_mechanisms(plan: TrafficPlan, route: RequestRoute) -> list[str]:
    """List what can let requests of *route* succeed during an outage: retries, waiting, both or neither.

    Caches are not listed, because the graph does not treat what is behind a cache as a dependency.
    """
    stations = [plan.stops[index].station for index in route.stops]
    retry_policies = [*(station.retries for station in stations), *(users.retries for users in plan.model.populations)]
    mechanisms = {
        RETRY: route.path.retries > 0 or any(retries and retries.attempts for retries in retry_policies),
        WAIT: any(station.holds or station.changes for station in stations),
    }
    return [name for name, applies in mechanisms.items() if applies]
