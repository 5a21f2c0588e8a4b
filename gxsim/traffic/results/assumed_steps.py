"""Find the paths, steps and limits that rest on an assumed service time."""

from gxsim.model.spec.call_tree import USER
from gxsim.traffic.capacity import CPU
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan


def find_untimed_paths(plan: TrafficPlan) -> set[str]:
    """Return the names of the paths whose latency is unknown, because they call a Service with an assumed time."""
    assumed = {index for index, stop in enumerate(plan.stops) if stop.station.assumed and stop.edge is None}
    return {route.path.name for route in plan.routes if assumed.intersection(route.stops)}


def find_untimed_steps(plan: TrafficPlan) -> set[str]:
    """Return the names of the steps with an assumed service time, and of the workers and pools that wait for those."""
    names = set()
    for route in plan.routes:
        stops = [plan.stops[index] for index in route.stops]
        for step, stop in enumerate(stops):
            if stop.station.assumed:
                callers = (stops[caller] for caller in route.return_path(step, USER))
                names |= {stop.name, *(caller.name for caller in callers if caller.station.holds)}
    return names


def is_limit_assumed(plan: TrafficPlan, stop: RouteStop, limit: str) -> bool:
    """Return True if the rate at which *stop* reaches its *limit* follows from an assumed service time."""
    if limit == CPU:
        return stop.station.assumed and stop.station.cpu_bound
    return stop.station.has_stand_in_servers or stop.name in find_untimed_steps(plan)
