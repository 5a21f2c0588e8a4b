"""Empty the cells of the traffic tables that would show an assumed service time as a latency or a capacity."""

from collections.abc import Container, Iterable

from msgspec import structs

from gxsim.model.base.table import AnyTable, Row, Table
from gxsim.model.spec.request_paths import UNKNOWN_SERVERS
from gxsim.traffic.results.assumed_steps import find_untimed_paths, find_untimed_steps
from gxsim.traffic.topology.routes import TrafficPlan
lazy from gxsim.traffic.results.saturation import SaturationRow

PERIOD_COLUMNS = ("lasts_s", "from_s", "to_s")  # the other durations in a table by path are latencies
STEP_COLUMNS = {
    "waterfall": ("wait_s", "service_s"),
    "stations": ("servers_per_pod", "utilisation_percent", "busiest_percent", "wait_s", "theory_wait_s"),
    "saturation": (
        *("servers", "pod_servers", "taken_s", "now_percent", "peak_percent"),
        *("saturation_rate", "rate_without_it", "rate_without_cache", "short_rate", "later_rate"),
    ),
    "growing_queues": ("served_rate", "growth_rate"),
}


def hide_assumed_latency[R: Row](table: Table[R], plan: TrafficPlan) -> Table[R]:
    """Empty the latencies in *table*, except in the rows of the paths of *plan* that have all their service times."""
    untimed = find_untimed_paths(plan)
    if not untimed:
        return table
    timed = {route.path.name for route in plan.routes} - untimed
    latencies = [name for name in table.columns if name.endswith("_s") and name not in PERIOD_COLUMNS]
    return table.schema.table(
        row if row.get("path") in timed else row | dict.fromkeys(latencies) for row in table.rows()
    )


def hide_assumed_capacity(table: AnyTable, plan: TrafficPlan) -> AnyTable:
    """Empty the cells of a *table* by step or node that follow from an assumed station. Other tables are unchanged."""
    table, steps = _hide_unknown_servers(table, plan), find_untimed_steps(plan)
    if not steps:
        return table
    if table.name == "traffic_nodes":
        assumed = (stop for stop in plan.stops if stop.station.assumed)
        nodes = {plan.node_names[node] for stop in assumed for node in stop.endpoints.replicas.node}
        return _empty_cells(table, ("busy_cores", "busy_percent"), "node", nodes)
    if table.name == "overloads":
        return _empty_cells(table, ("saturation_rate", "pod_servers", "taken_s"), "assumed", {True})
    if table.name in STEP_COLUMNS:
        table = _empty_cells(table, STEP_COLUMNS[table.name], "step", steps)
    return _rank_known_steps(table) if table.name == "saturation" else table


def _hide_unknown_servers(table: AnyTable, plan: TrafficPlan) -> AnyTable:
    """Empty the cells that follow from the stand-in for an unknown number of workers."""
    if not any(stop.station.has_stand_in_servers for stop in plan.stops):
        return table
    if table.name == "saturation":
        return _rank_known_steps(_empty_cells(table, STEP_COLUMNS[table.name], "pod_servers", {UNKNOWN_SERVERS}))
    if table.name == "stations":
        return _empty_cells(table, STEP_COLUMNS[table.name], "servers_per_pod", {UNKNOWN_SERVERS})
    return table


def _empty_cells(table: AnyTable, columns: Iterable[str], key: str, values: Container[object]) -> AnyTable:
    """Empty the *columns* of the rows that have one of *values* in the column *key*."""
    empty = dict.fromkeys(columns)
    return table.schema.table(row | empty if row[key] in values else row for row in table.rows())


def _rank_known_steps(saturation: Table[SaturationRow]) -> Table[SaturationRow]:
    """Move the steps of unknown capacity to the end, and make the first of the others the bottleneck."""
    steps = sorted(saturation.records(), key=lambda step: step.saturation_rate is None)
    return saturation.schema.build(
        structs.replace(step, bottleneck=position == 0 and step.saturation_rate is not None)
        for position, step in enumerate(steps)
    )
