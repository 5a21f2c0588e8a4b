"""The availability of each request path, channel, consensus group and Service as a share of the run."""

from collections.abc import Mapping

import numpy as np

from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, GROUP, PATH, SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL
from gxsim.util.kernels.intervals import durations, runs

KINDS = (PATH, CHANNEL, CONTROL_PLANE.kind, GROUP, SERVICE)  # in row order
UPTIME = TableSchema(
    "uptime",
    "Availability of request paths, channels, the control plane, consensus groups and Services",
    (
        Column("object", str, "Namespace and name of the object", "Object"),
        Column("kind", str, "Kind of the object", "Kind"),
        Column("available_percent", float, "Percentage of the run in which it was not known to be down", "Available"),
        Column("failing_s", float, "Total downtime; for a consensus group, time without quorum", "Total downtime"),
        Column("outages", int, "Number of outages", "Outages"),
        Column("longest_s", float, "Duration of the longest outage", "Longest"),
        Column("may_fail_s", float, "Additional time in which it may be down", "May be down"),
        Column("available_low_percent", float, "Minimum availability across runs; empty for a single run"),
        Column("available_high_percent", float, "Maximum availability across runs"),
        Column("available_mean_percent", float, "Mean availability across runs"),
    ),
)


def uptime_table(health: Health) -> Table:
    """Build the table ``uptime`` for one run."""
    horizon_s, rows = health.timeline.horizon_s, []
    for vertex in (vertex for kind in KINDS for vertex in health.graph.vertices_by_kind(kind)):
        times_s, states = health.status(vertex)
        durations_s = durations(times_s, horizon_s)
        outages_s = [float(durations_s[first:past].sum()) for first, past in zip(*runs(states == FAILS), strict=True)]
        rows.append(
            {
                "object": vertex.key,
                "kind": vertex.kind,
                "available_percent": 100 * (1 - sum(outages_s) / horizon_s),
                "failing_s": float(sum(outages_s)),
                "outages": int(np.count_nonzero(outages_s)),
                "longest_s": max(outages_s, default=0.0),
                "may_fail_s": float(durations_s[states == MAY_FAIL].sum()),
                **dict.fromkeys(("available_low_percent", "available_high_percent", "available_mean_percent")),
            }
        )
    return UPTIME.table(rows)


def services_without_pods(tables: Mapping[str, Table]) -> list[str]:
    """Return the Services that are down for the whole run because they select no pod. ``services`` omits them."""
    with_pods = set(tables["services"].columns["service"])
    down = (row for row in tables["uptime"].rows() if row["kind"] == SERVICE and not row["available_percent"])
    return [row["object"] for row in down if row["object"] not in with_pods]
