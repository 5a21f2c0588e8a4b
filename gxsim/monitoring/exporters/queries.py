"""The duration of simulated database queries, as the calling pods report it."""

from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.request_paths import USER
from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.exporter import Endpoint, Exporter, Exposed, Metric
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import counter, steps
from gxsim.monitoring.exporters.exported_databases import DATABASES
from gxsim.monitoring.exporters.played_calls import by_slot, share_of
from gxsim.monitoring.exporters.requests import REQUESTS, steps_of_pods
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.traffic.topology.routes import Route
from gxsim.traffic.vectorized.tally import SERVICE, TRAVEL, VISITS, WAIT

DURATION = "database_query_duration_seconds"


def _is_database(run: Run, step: str) -> bool:
    """Return True if the pods of *step* run a database other than a cache."""
    pods = run.health.own.pods(service_vertex(step))[:1] if "/" in step else []
    return any(
        engine.runs_in(template_of(run, pod)) for pod in pods for engine in DATABASES if engine.prefix != "redis"
    )


def _caller(route: Route, position: int) -> str:
    """Return the step that makes the call at *position*, directly or through its pool, or "" for a user."""
    position = route.callers[position]
    while position != USER and route.steps[position] not in route.path.steps:
        position = route.callers[position]
    return "" if position == USER else route.steps[position]


def _queries(run: Run, step: str) -> list[NDArray]:
    """Return the tally sums, each of shape (4, keys), of every database call that *step* makes."""
    assert run.traffic is not None
    return [
        sums[position]
        for route, sums in zip(run.traffic.plan.routes, run.traffic.tally.steps, strict=True)
        for position, called in enumerate(route.steps)
        if _caller(route, position) == step and called in route.path.steps and run.once(_is_database, called)
    ]


def _summed(*rows: int) -> Metric:
    """Build a counter of the sum of the tally *rows*, such as visits or waiting time, over all queries of a pod."""

    def metric(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        if (traffic := run.traffic) is None:
            return
        for step in run.once(steps_of_pods)[endpoint.pod]:
            if queries := run.once(_queries, step):
                amounts = by_slot(traffic, np.array(queries)[:, rows]) * share_of(traffic, step, endpoint.pod)
                rate = steps(traffic.slots.edges_s[:-1], amounts / traffic.slots.lengths_s)
                yield Exposed({"service": service_vertex(step).name}, counter(rate, run.starts_s(endpoint.pod)))

    return metric


QUERIES = Exporter(
    name="database client",
    serves=REQUESTS.serves,
    metrics={f"{DURATION}_sum": _summed(TRAVEL, WAIT, SERVICE), f"{DURATION}_count": _summed(VISITS)},
    not_simulated=dict.fromkeys((DURATION, f"{DURATION}_bucket"), "query latency quantiles"),
    in_part={f"{DURATION}_*": "it requires `dataPlane: [traffic]`, and its only label is service"},
    assumptions={
        f"{DURATION}_*": (
            "a query is a simulated database call, timed from getting a connection until the database finishes; a "
            "Service's queries are split among its pods in proportion to their requests"
        )
    },
)
