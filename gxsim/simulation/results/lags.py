"""The tables of data staleness: the age of each channel's projection, and lags that ``olderThan`` probes check."""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.model.base.table import SOONEST_S, Row, Table, TableSchema
from gxsim.model.spec.dependencies import PROJECTION
from gxsim.model.spec.ledger import Ledger
from gxsim.simulation.dependencies.channels import projection_dependencies
from gxsim.simulation.dependencies.graph import CHANNEL, PATH, Dependency, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.lags import EVERY_POD, Lag, Lags, ProjectionState, pipeline_stages
from gxsim.simulation.dependencies.propagation import FAILS, align_series
from gxsim.simulation.dependencies.root_cause import CausalStep, RootCauseFinder

WRITES, COMMITS, PROJECTS = "writes", "commits", "projector"
StalledStage = Annotated[
    str, "Stalled stage of a projection: writes, commits or its projector; empty for other targets"
]
FirstCause = Annotated[str, "Root cause, if any, as namespace/Kind/name"]
Cut = Annotated[str, "Partition or network policy that blocks the data, if any"]


class ProjectionRow(Row, frozen=True):
    """Longest time in which each channel's projector stored no event, according to the dependency graph."""

    channel: Annotated[str, "Name of the channel", "Channel"]
    oldest_s: Annotated[float, "Maximum age of the projection; 0 if events arrived throughout", "Oldest"]
    from_s: Annotated[float | None, "Time of the last event before the gap; negative if before the run", "From"]
    to_s: Annotated[float | None, "Time of the next event; empty if not during the run", "To"]
    stage: StalledStage
    first_cause: FirstCause
    cut: Cut


PROJECTIONS = TableSchema.of(ProjectionRow, "projections")


class LagRow(Row, frozen=True):
    """Intervals in which pods lagged behind a source that their probe checks with olderThan."""

    workload: Annotated[str, "Namespace and name of the workload with the probe", "Workload"]
    probe: Annotated[str, "ready or alive", "Probe"]
    target: Annotated[str, "Source that the probe checks, as namespace/Kind/name", "Source"]
    from_s: Annotated[float, "Start of the lag; negative if before the run", "From"]
    to_s: Annotated[float | None, "End of the lag; empty if not during the run", "To"]
    limit_s: Annotated[float, "Time when the probe starts failing if the lag persists; may be after the run", "Limit"]
    pods: Annotated[int, "Number of lagging pods", "Pods"]
    replicas: Annotated[int, "Replicas of the workload when the lag or the run ends"]
    stage: StalledStage
    first_cause: FirstCause
    cut: Cut


LAGS = TableSchema.of(LagRow, "lags", given_by=("gxsim run", "gxsim lose", "gxsim alerts"))


def projection_table(health: Health) -> Table[ProjectionRow]:
    """Build the table ``projections``, with one row per channel in the input."""
    finder, horizon_s, rows = RootCauseFinder(health), health.timeline.horizon_s, []
    for ledger in health.model.ledgers:
        if Vertex(CHANNEL, "", ledger.name) not in health.graph.vertices:
            continue
        dependencies = list(projection_dependencies(ledger, health.model, health.graph.workloads))
        longest = max(
            _pauses(ledger, dependencies, health), key=lambda pause: min(pause[1], horizon_s) - pause[0], default=None
        )
        row = ProjectionRow(channel=ledger.name, oldest_s=0.0, from_s=None, to_s=None, stage="", first_cause="", cut="")
        if longest:
            from_s, to_s = longest
            oldest_s, cause = min(to_s, horizon_s) - from_s, _explain_projection(finder, dependencies, from_s)
            row = ProjectionRow(ledger.name, oldest_s, *_span(from_s, to_s), *cause)
        rows.append(row)
    return PROJECTIONS.build(rows)


def lag_table(health: Health) -> Table[LagRow]:
    """Build the table ``lags``, ordered by when each probe fails and then by the share of requests affected.

    A lag of all pods hides the lags of single pods that start at the same time.
    """
    record, finder = health.timeline.state.records.get_or_create(Lags), RootCauseFinder(health)
    lags, pods_by_lag = [*record.ended, *record.ongoing.values()], defaultdict[Lag, list[int]](list)
    workload_wide = {(lag.dependency, lag.since_s) for lag in lags if lag.pod == EVERY_POD}
    for lag in (lag for lag in lags if lag.pod == EVERY_POD or (lag.dependency, lag.since_s) not in workload_wide):
        pods_by_lag[lag._replace(pod=EVERY_POD)].append(lag.pod)
    rows = [_row(lag, pods, finder) for lag, pods in pods_by_lag.items()]
    shares = _request_shares(health)
    distinct = dict[LagRow, LagRow]()  # of several limits on one probe, the shortest decides
    for row in sorted(rows, key=lambda row: (row.limit_s, -shares[row.workload], row.workload, row.target)):
        distinct.setdefault(structs.replace(row, limit_s=0.0), row)
    return LAGS.build(distinct.values())


def _request_shares(health: Health) -> defaultdict[str, float]:
    """Return the share of all requests that passes through each workload, by workload key."""
    shares = defaultdict[str, float](float)
    for path in health.model.paths:
        for workload in {
            backend for step in path.steps for backend in health.graph.backends.get(service_vertex(step), ())
        }:
            shares[workload.key] += path.share or 0.0
    return shares


def _row(lag: Lag, pods: Sequence[int], finder: RootCauseFinder) -> LagRow:
    """Build the ``lags`` row for *lag*, which affects *pods*. ``EVERY_POD`` among them means all replicas."""
    health, dependency = finder.health, lag.dependency
    last_s = float(np.nextafter(min(lag.until_s, health.timeline.horizon_s), 0.0))
    is_live = (health.timeline.at("pod_exists", last_s) > 0) & (health.timeline.at("pod_terminating", last_s) == 0)
    replicas = int(is_live[health.intrinsic.pods(dependency.source)].sum())
    if dependency.target.kind == PROJECTION:
        stage, first_cause, cut = _explain_projection(
            finder, health.graph.direct_dependencies(dependency.target), lag.since_s
        )
    else:
        chain = finder.dependency_chain(dependency, max(lag.since_s, SOONEST_S))
        stage, first_cause, cut = "", *_explain_chain(finder, chain)
    from_s, to_s = _span(lag.since_s, lag.until_s)
    return LagRow(
        workload=dependency.source.key,
        probe=dependency.kind,
        target=dependency.target.qualified_name,
        from_s=from_s,
        to_s=to_s,
        limit_s=lag.limit_s,
        pods=replicas if EVERY_POD in pods else len(pods),
        replicas=replicas,
        stage=stage,
        first_cause=first_cause,
        cut=cut,
    )


def _span(from_s: float, to_s: float) -> tuple[float, float | None]:
    """Return the ``from_s`` and ``to_s`` cells of an interval. An infinite end becomes None."""
    return 0.0 if abs(from_s) <= SOONEST_S else from_s, to_s if math.isfinite(to_s) else None


def _pauses(ledger: Ledger, dependencies: Sequence[Dependency], health: Health) -> Iterator[tuple[float, float]]:
    """Yield the (start, end) of each period in which the projection of *ledger* saved no event. The end may be inf."""
    states, projection = health.states, ProjectionState(-ledger.projection_age_s)
    times_s, _ = align_series([states.overall(dependency.target) for dependency in dependencies])
    for time_s in np.unique(np.maximum(times_s, SOONEST_S)).tolist():
        before, projection = projection, projection.advance(pipeline_stages(dependencies, states, time_s), time_s)
        if before.saved_s is not None and before.saved_s != projection.saved_s and time_s > SOONEST_S:
            yield before.saved_s, time_s
    if projection.saved_s is not None:
        yield projection.saved_s, math.inf


def _explain_projection(
    finder: RootCauseFinder, dependencies: Sequence[Dependency], from_s: float
) -> tuple[str, str, str]:
    """Return the stage, root cause and cut of a projection with these *dependencies* that stalls at *from_s*."""
    time_s = max(from_s, SOONEST_S)
    failing = [
        dependency.target for dependency in dependencies if finder.states.overall(dependency.target).at(time_s) == FAILS
    ]
    if not failing:
        return WRITES, "", ""
    first = min(failing, key=lambda vertex: (vertex.kind != CHANNEL, vertex.kind == PATH))
    stage = {CHANNEL: COMMITS, PATH: WRITES}.get(first.kind, PROJECTS)
    return stage, *_explain_chain(finder, finder.chain(first, time_s))


def _explain_chain(finder: RootCauseFinder, chain: Sequence[CausalStep]) -> tuple[str, str]:
    """Return the root cause at the end of *chain*, and what blocks its connections; blank if it is empty."""
    return (chain[-1].vertex.qualified_name, finder.describe_network_block(chain)) if chain else ("", "")
