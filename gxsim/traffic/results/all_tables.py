"""Collect the tables of simulated traffic, without the cells that rest on an assumed service time."""

from gxsim.kube.state import ClusterState
from gxsim.model.base.table import AnyTable
from gxsim.traffic.results import placeholders
from gxsim.traffic.results.caches import cache_table
from gxsim.traffic.results.callers import caller_tables
from gxsim.traffic.results.denied_calls import denied_call_tables
from gxsim.traffic.results.growing_queues import find_growing_queues, growing_queue_table
from gxsim.traffic.results.overloads import Overloads
from gxsim.traffic.results.saturation import saturation_table
from gxsim.traffic.results.tables import (
    node_traffic_table,
    path_table,
    station_table,
    time_series_table,
    waterfall_table,
)
from gxsim.traffic.simulated import Traffic


def traffic_tables(traffic: Traffic, state: ClusterState, *, shown: Traffic | None = None) -> list[AnyTable]:
    """Build all tables of a simulated *traffic*. If *shown* is given, the tables by path cover only its routes."""
    overloads = Overloads(traffic)
    queues, overloaded = find_growing_queues(overloads), overloads.table()
    shown, plan = shown or traffic, traffic.plan
    return [
        placeholders.hide_assumed_latency(path_table(shown, queues), shown.plan),
        placeholders.hide_assumed_steps(waterfall_table(traffic), plan),
        placeholders.hide_assumed_stations(station_table(traffic), plan),
        placeholders.hide_assumed_nodes(node_traffic_table(traffic, state), plan),
        placeholders.hide_assumed_saturation(saturation_table(traffic, overloaded), plan),
        placeholders.hide_assumed_intervals(time_series_table(shown, queues), shown.plan),
        cache_table(traffic),
        *([placeholders.hide_assumed_steps(growing_queue_table(traffic, queues), plan)] if queues else []),
        *([placeholders.hide_assumed_overloads(overloaded, plan)] if len(overloaded) else []),
        *caller_tables(traffic, state),
        *denied_call_tables(shown),
    ]
