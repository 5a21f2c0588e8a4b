"""The availability of each request path, channel, consensus group and Service as a share of the run."""

from collections.abc import Mapping
from typing import Annotated

import numpy as np

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, GROUP, PATH, SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL
from gxsim.simulation.results.services import SERVICES
from gxsim.util.kernels.intervals import durations, runs

KINDS = (PATH, CHANNEL, CONTROL_PLANE.kind, GROUP, SERVICE)  # in row order


class UptimeRow(Row, frozen=True):
    """Availability of request paths, channels, the control plane, consensus groups and Services."""

    object: Annotated[str, "Namespace and name of the object", "Object"]
    kind: Annotated[str, "Kind of the object", "Kind"]
    available_percent: Annotated[float, "Percentage of the run in which it was not known to be down", "Available"]
    failing_s: Annotated[float, "Total downtime; for a consensus group, time without quorum", "Total downtime"]
    outages: Annotated[int, "Number of outages", "Outages"]
    longest_s: Annotated[float, "Duration of the longest outage", "Longest"]
    may_fail_s: Annotated[float, "Additional time in which it may be down", "May be down"]
    available_low_percent: Annotated[float | None, "Minimum availability across runs; empty for a single run"]
    available_high_percent: Annotated[float | None, "Maximum availability across runs"]
    available_mean_percent: Annotated[float | None, "Mean availability across runs"]


UPTIME = TableSchema.of(UptimeRow, "uptime")


def uptime_table(health: Health) -> Table[UptimeRow]:
    """Build the table ``uptime`` for one run."""
    horizon_s, rows = health.timeline.horizon_s, []
    for vertex in (vertex for kind in KINDS for vertex in health.graph.vertices_by_kind(kind)):
        times_s, states = health.status(vertex)
        durations_s = durations(times_s, horizon_s)
        outages_s = [float(durations_s[first:past].sum()) for first, past in zip(*runs(states == FAILS), strict=True)]
        rows.append(
            UptimeRow(
                object=vertex.key,
                kind=vertex.kind,
                available_percent=100 * (1 - sum(outages_s) / horizon_s),
                failing_s=float(sum(outages_s)),
                outages=int(np.count_nonzero(outages_s)),
                longest_s=max(outages_s, default=0.0),
                may_fail_s=float(durations_s[states == MAY_FAIL].sum()),
                available_low_percent=None,
                available_high_percent=None,
                available_mean_percent=None,
            )
        )
    return UPTIME.build(rows)


def services_without_pods(tables: Mapping[str, Table]) -> list[str]:
    """Return the Services that are down for the whole run because they select no pod. ``services`` omits them."""
    with_pods = {row.service for row in SERVICES.read(tables)}
    down = (row for row in UPTIME.read(tables) if row.kind == SERVICE and not row.available_percent)
    return [row.object for row in down if row.object not in with_pods]
