"""Empty the cells of the traffic tables that would show an assumed service time as a latency or a capacity.

This module picks the rows. Each type of row knows its own cells, in ``without_latency`` or ``without_capacity``.
"""

import copy

from gxsim.model.base.table import Table
from gxsim.model.spec.request_paths import UNKNOWN_SERVERS
from gxsim.traffic.results.assumed_steps import find_untimed_paths, find_untimed_steps
from gxsim.traffic.topology.routes import TrafficPlan
lazy from gxsim.traffic.results.growing_queues import GrowingQueueRow
lazy from gxsim.traffic.results.overloads import StepOverloadRow
lazy from gxsim.traffic.results.saturation import SaturationRow
lazy from gxsim.traffic.results.tables import (
    DelayModelRow,
    NodeTrafficRow,
    PathRow,
    StationRow,
    TrafficIntervalRow,
    WaterfallRow,
)


def hide_assumed_latency[R: (PathRow, DelayModelRow)](table: Table[R], plan: TrafficPlan) -> Table[R]:
    """Empty the latencies in *table*, except in the rows of the paths of *plan* that have all their service times."""
    untimed = find_untimed_paths(plan)
    if not untimed:
        return table
    timed = {route.path.name for route in plan.routes} - untimed
    return table.schema.build(row if row.path in timed else row.without_latency() for row in table.records())


def hide_assumed_intervals(table: Table[TrafficIntervalRow], plan: TrafficPlan) -> Table[TrafficIntervalRow]:
    """Empty all latencies if any path lacks a service time, because each row covers all paths."""
    if not find_untimed_paths(plan):
        return table
    return table.schema.build(row.without_latency() for row in table.records())


def hide_assumed_steps[R: (WaterfallRow, StationRow, GrowingQueueRow, SaturationRow)](
    table: Table[R], plan: TrafficPlan
) -> Table[R]:
    """Empty the cells that follow from an assumed service time, in a *table* by step."""
    steps = find_untimed_steps(plan)
    return table.schema.build(row.without_capacity() if row.step in steps else row for row in table.records())


def hide_assumed_stations(table: Table[StationRow], plan: TrafficPlan) -> Table[StationRow]:
    """Empty the cells that follow from an assumed service time, or from the stand-in for unknown workers."""
    if _has_stand_in_servers(plan):
        rows = (row.without_capacity() if row.servers_per_pod == UNKNOWN_SERVERS else row for row in table.records())
        table = table.schema.build(rows)
    return hide_assumed_steps(table, plan)


def hide_assumed_saturation(table: Table[SaturationRow], plan: TrafficPlan) -> Table[SaturationRow]:
    """Empty the same steps as ``hide_assumed_stations``, and rank them last."""
    if _has_stand_in_servers(plan):
        rows = (row.without_capacity() if row.pod_servers == UNKNOWN_SERVERS else row for row in table.records())
        table = _rank_known_steps(table.schema.build(rows))
    return _rank_known_steps(hide_assumed_steps(table, plan)) if find_untimed_steps(plan) else table


def hide_assumed_nodes(table: Table[NodeTrafficRow], plan: TrafficPlan) -> Table[NodeTrafficRow]:
    """Empty the busy cores of the nodes that run a pod with an assumed service time."""
    if not find_untimed_steps(plan):
        return table
    assumed = (stop for stop in plan.stops if stop.station.assumed)
    nodes = {plan.node_names[node] for stop in assumed for node in stop.endpoints.replicas.node}
    return table.schema.build(row.without_capacity() if row.node in nodes else row for row in table.records())


def hide_assumed_overloads(table: Table[StepOverloadRow], plan: TrafficPlan) -> Table[StepOverloadRow]:
    """Empty the capacity of the overloads whose limit is a placeholder."""
    if not find_untimed_steps(plan):
        return table
    return table.schema.build(row.without_capacity() if row.assumed else row for row in table.records())


def _has_stand_in_servers(plan: TrafficPlan) -> bool:
    return any(stop.station.has_stand_in_servers for stop in plan.stops)


def _rank_known_steps(saturation: Table[SaturationRow]) -> Table[SaturationRow]:
    """Move the steps of unknown capacity to the end, and make the first of the others the bottleneck."""
    steps = sorted(saturation.records(), key=lambda step: step.saturation_rate is None)
    return saturation.schema.build(
        copy.replace(step, bottleneck=position == 0 and step.saturation_rate is not None)
        for position, step in enumerate(steps)
    )
