"""Requests that are answered while their path fails by the dependency graph: after a retry, or after a wait."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.graph import PATH
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.states import FAILS
from gxsim.simulation.results.health import RETRY, WAIT
from gxsim.traffic.topology.routes import Plan, Route
from gxsim.traffic.vectorized.tally import ANSWERED
from gxsim.util.kernels.uptime import UpTime

if TYPE_CHECKING:
    from gxsim.traffic.run import Traffic

NEARLY_ALL = 0.9  # chosen: at the ends of an outage some requests are answered in any case
BRIDGED = TableSchema(
    "bridged",
    "Paths that are down in the dependency graph, although over 10% of their requests succeed or none "
    "is sent; absent if there are none",
    (
        Column("path", str, "Name of the request path", "Path"),
        Column("sent", int, "Requests sent while the path is down", "Sent"),
        Column("failed", int, "Requests that fail in that time", "Failed"),
        Column("by", str, f"What lets the other requests succeed: {RETRY}, {WAIT}, both or neither"),
    ),
    given_by=("gxsim run", "gxsim paths"),
)


def bridged_tables(traffic: Traffic, health: Health) -> list[Table]:
    """The table ``bridged``, if it has a row. Failures of a slot count for the part of it that is in an outage."""
    plan, slots, tally, rows = traffic.plan, traffic.slots, traffic.tally, []
    paths = {vertex.key: vertex for vertex in health.graph.vertices if vertex.kind == PATH}
    for route, sent, answered in zip(plan.routes, tally.sent, tally.outcomes[:, ANSWERED], strict=True):
        intervals = health.intervals(paths[route.path.name]) if route.path.name in paths else ()
        if not (outages := [(one.from_s, one.to_s) for one in intervals if one.state == FAILS]):
            continue
        part = np.diff(UpTime(np.array(outages)).worked(slots.edges_s)) / slots.lengths_s
        during = sent.reshape(-1, len(part)) * part
        failed = round(np.minimum((sent - answered).reshape(during.shape), during).sum())
        if not failed or failed < NEARLY_ALL * round(during.sum()):
            by = " ".join(_bridges(plan, route))
            rows.append({"path": route.path.name, "sent": round(during.sum()), "failed": failed, "by": by})
    return [BRIDGED.table(rows)] if rows else []


def _bridges(plan: Plan, route: Route) -> list[str]:
    """What may answer requests of *route* in an outage. No cache does: the graph needs nothing that is behind one."""
    stations = [plan.stops[number].station for number in route.stops]
    callers = [*(one.retries for one in stations), *(users.retries for users in plan.model.populations)]
    has = {
        RETRY: route.path.retries > 0 or any(retries and retries.attempts for retries in callers),
        WAIT: any(one.holds or one.changes for one in stations),
    }
    return [word for word, is_so in has.items() if is_so]
