"""The duration of simulated database queries, as the calling pods report it."""

from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.call_tree import USER
from gxsim.monitoring.base.addresses import pod_template
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import counter, step_signal
from gxsim.monitoring.exporters.exported_databases import DATABASES
from gxsim.monitoring.exporters.requests import HTTP_METRICS, steps_by_pod
from gxsim.monitoring.exporters.simulated_calls import pod_share, sum_by_slot
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.traffic.topology.routes import RequestRoute
from gxsim.traffic.vectorized.tally import SERVICE, TRAVEL, VISITS, WAIT

DURATION = "database_query_duration_seconds"


def _is_database(run: MonitoredRun, step: str) -> bool:
    """Return True if the pods of the Service *step* run a database other than Redis."""
    pods = run.health.intrinsic.pods(service_vertex(step))[:1] if "/" in step else []
    return any(
        engine.runs_in(pod_template(run, pod)) for pod in pods for engine in DATABASES if engine.prefix != "redis"
    )


def _caller(route: RequestRoute, position: int) -> str:
    """Return the Service that makes call *position* of *route*, skipping connection pools, or "" for a user."""
    position = route.callers[position]
    while position != USER and route.steps[position] not in route.path.steps:
        position = route.callers[position]
    return "" if position == USER else route.steps[position]


def _queries(run: MonitoredRun, step: str) -> list[NDArray]:
    """Return the traffic totals of each database call that the Service *step* makes on a request path.

    Each array has the rows VISITS, TRAVEL, WAIT and SERVICE, and a column per user population and reporting interval.
    """
    assert run.traffic is not None
    return [
        sums[position]
        for route, sums in zip(run.traffic.plan.routes, run.traffic.tally.steps, strict=True)
        for position, called in enumerate(route.steps)
        if _caller(route, position) == step and called in route.path.steps and run.cached(_is_database, called)
    ]


def _tally_counter(*rows: int) -> MetricFunction:
    """Build a counter metric over a pod's database queries that adds up the given *rows* of the traffic totals.

    VISITS counts the queries. TRAVEL, WAIT and SERVICE are the parts of their duration in seconds.
    """

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        if (traffic := run.traffic) is None:
            return
        for step in run.cached(steps_by_pod)[endpoint.pod]:
            if queries := run.cached(_queries, step):
                amounts = sum_by_slot(traffic, np.array(queries)[:, rows]) * pod_share(traffic, step, endpoint.pod)
                rate = step_signal(traffic.slots.edges_s[:-1], amounts / traffic.slots.lengths_s)
                yield ExposedSeries(
                    {"service": service_vertex(step).name}, counter(rate, run.container_starts_s(endpoint.pod))
                )

    return metric


QUERY_METRICS = Exporter(
    name="database client",
    serves=HTTP_METRICS.serves,
    metrics={f"{DURATION}_sum": _tally_counter(TRAVEL, WAIT, SERVICE), f"{DURATION}_count": _tally_counter(VISITS)},
    not_simulated=dict.fromkeys((DURATION, f"{DURATION}_bucket"), "query latency quantiles"),
    partly_simulated={f"{DURATION}_*": "it requires `dataPlane: [traffic]`, and its only label is service"},
    assumptions={
        f"{DURATION}_*": (
            "a query is a simulated database call, timed from getting a connection until the database finishes; a "
            "Service's queries are split among its pods in proportion to their requests"
        )
    },
)
