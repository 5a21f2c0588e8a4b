"""The Service tables: how long each Service was degraded or down, when, and which share of connections failed."""

from collections.abc import Mapping
from typing import Annotated

import numpy as np
from msgspec import structs
from numpy.typing import NDArray

from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.endpoints import DEGRADED, NONE, STATES, WHOLE, ServiceSeries, classify_endpoints
from gxsim.simulation.dependencies.error_series import ErrorSeries
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.util.kernels.intervals import durations, runs


class ServiceEndpointsRow(Row, frozen=True):
    """Downtime, degradation and undetected endpoint failures of each Service."""

    service: Annotated[str, "Namespace and name of the Service", "Service"]
    answering_at_start: Annotated[int, "Working endpoints at the start; for lose, just before the failure"]
    fewest_answering: Annotated[int, "Minimum number of working endpoints"]
    degraded_s: Annotated[float, "Time with some working endpoints, but fewer than at the start", "Degraded"]
    none_s: Annotated[float, "Time with no working endpoints", "Down"]
    none_from_s: Annotated[float | None, "Start of the first such interval, if any", "Down from"]
    none_to_s: Annotated[
        float | None, "End of the last such interval; empty if it lasts until the end of the run", "To"
    ]
    believed_none_s: Annotated[float, "Time with no ready endpoints in the EndpointSlices", "Reported down"]
    believed_none_from_s: Annotated[float | None, "Start of the first such interval, if any", "Reported from"]
    believed_none_to_s: Annotated[
        float | None, "End of the last such interval; empty if it lasts until the end of the run", "To"
    ]
    undetected_s: Annotated[float, "Time in which failed endpoints still received traffic", "Undetected"]
    misdirected_percent: Annotated[float, "Peak percentage of connections sent to failed endpoints", "Misdirected"]
    failing_s: Annotated[float, "Total downtime, including that caused by dependencies"]
    availability_percent: Annotated[float, "Percentage of the run in which the Service was up"]
    scaled_to_zero_s: Annotated[float, "Part of `none_s` in which all its workloads were scaled to 0"]


SERVICES = TableSchema.of(ServiceEndpointsRow, "services")


class ServiceIntervalRow(Row, frozen=True):
    """Intervals in which a Service had fewer working endpoints than at the start."""

    service: Annotated[str, "Namespace and name of the Service"]
    from_s: Annotated[float, "Start of the interval"]
    to_s: Annotated[float, "End of the interval, or of the run"]
    state: Annotated[
        str, "Actual state: degraded (fewer working endpoints than at the start) or none (no working endpoints)"
    ]
    believed: Annotated[str, "State according to the EndpointSlices: whole, degraded or none"]
    knowledge: Annotated[str, "not yet detected (failed endpoints still receive traffic) or known"]
    answering: Annotated[int, "Minimum number of working endpoints in the interval"]
    answering_at_start: Annotated[int, "Working endpoints at the start"]


SERVICE_INTERVALS = TableSchema.of(ServiceIntervalRow, "service_intervals")


def service_table(
    series: list[ServiceSeries], horizon_s: float, health: Health | None = None
) -> Table[ServiceEndpointsRow]:
    """Build the table ``services`` for a run that ends at *horizon_s*. Without *health*, ignore dependencies."""
    rows, known = [], dict[tuple, ServiceEndpointsRow]()
    for service in series:
        from_s = float(service.times_s[0])
        dependency_downtime_s = health.dependency_downtime_s(service_vertex(service.name), from_s) if health else 0.0
        if len(service.times_s) > 1 or service.autoscaled is not None:
            rows.append(_service_row(service, horizon_s, dependency_downtime_s))
            continue
        # Most Services never change, and those with equal counts differ only in name.
        counts = service.answering_at_start, service.believed.item(), service.answering.item()
        if (key := (from_s, counts, service.added, dependency_downtime_s)) not in known:
            known[key] = _service_row(service, horizon_s, dependency_downtime_s)
        rows.append(structs.replace(known[key], service=service.name))
    return SERVICES.build(rows)


def _service_row(service: ServiceSeries, horizon_s: float, dependency_downtime_s: float) -> ServiceEndpointsRow:
    """Build the table row that sums up how long *service* was degraded or down until *horizon_s*.

    The ``believed_`` columns follow the endpoints that Kubernetes reports, not those that really answer. Downtime
    caused by dependencies also counts towards ``failing_s`` and the availability.
    """
    durations_s = durations(service.times_s, horizon_s)
    actual = classify_endpoints(service, service.answering)
    is_down = actual == NONE
    none_s, none_from_s, none_to_s = time_in_condition(service, is_down, horizon_s)
    is_reported_down = classify_endpoints(service, service.believed) == NONE
    believed_none_s, believed_none_from_s, believed_none_to_s = time_in_condition(service, is_reported_down, horizon_s)
    misdirected = np.divide(
        service.undetected, service.believed, out=np.zeros(len(durations_s)), where=service.believed > 0
    )
    availability_percent = float("nan")
    if service.answering_at_start or (service.added and service.answering.any()):
        availability_percent = float(100 * (1 - (durations_s[is_down].sum() + dependency_downtime_s) / horizon_s))
    return ServiceEndpointsRow(
        service=service.name,
        answering_at_start=service.answering_at_start,
        fewest_answering=int(service.answering.min()),
        degraded_s=float(durations_s[actual == DEGRADED].sum()),
        none_s=none_s,
        none_from_s=none_from_s,
        none_to_s=none_to_s,
        believed_none_s=believed_none_s,
        believed_none_from_s=believed_none_from_s,
        believed_none_to_s=believed_none_to_s,
        undetected_s=float(durations_s[service.undetected > 0].sum()),
        misdirected_percent=float(100 * misdirected.max()),
        failing_s=none_s + dependency_downtime_s,
        availability_percent=availability_percent,
        scaled_to_zero_s=service.scaled_to_zero_s,
    )


def time_in_condition(
    service: ServiceSeries, holds: NDArray[np.bool_], horizon_s: float
) -> tuple[float, float | None, float | None]:
    """Return the total time, first start and last end of the condition *holds*, a mask over the changes of *service*.

    The end is None if the condition holds at the horizon. Both times are None if it never holds.
    """
    if not holds.any():
        return 0.0, None, None
    durations_s = durations(service.times_s, horizon_s)
    first, past = runs(holds & (durations_s > 0))
    if not len(first):
        return 0.0, None, None
    until_s = float(np.append(service.times_s, horizon_s)[past[-1]])
    return float(durations_s[holds].sum()), float(service.times_s[first[0]]), until_s if until_s < horizon_s else None


def service_interval_table(series: list[ServiceSeries], horizon_s: float) -> Table[ServiceIntervalRow]:
    """Build the table ``service_intervals``: when each Service lacked endpoints, and whether that was known."""
    rows = []
    for service in series:
        actual = classify_endpoints(service, service.answering)
        if (actual == WHOLE).all():
            continue
        believed, is_undetected = classify_endpoints(service, service.believed), service.undetected > 0
        ends = np.append(service.times_s[1:], horizon_s)
        has_duration = ends > service.times_s
        code = np.where(has_duration & (actual != WHOLE), 1 + 2 * (3 * actual + believed) + is_undetected, 0)
        edges = np.flatnonzero(np.diff(code, prepend=-1))
        for first, past in zip(edges.tolist(), [*edges[1:].tolist(), len(code)], strict=True):
            if code[first]:
                rows.append(
                    ServiceIntervalRow(
                        service=service.name,
                        from_s=float(service.times_s[first]),
                        to_s=float(ends[past - 1]),
                        state=STATES[actual[first]],
                        believed=STATES[believed[first]],
                        knowledge="not yet detected" if is_undetected[first] else "known",
                        answering=int(service.answering[first:past].min()),
                        answering_at_start=service.answering_at_start,
                    )
                )
    return SERVICE_INTERVALS.build(sorted(rows, key=lambda row: (row.from_s, row.service, row.to_s)))


class ConnectionErrorRow(Row, frozen=True):
    """One row per period in which new connections of a user population, or to a host or Service, fail. A host or
    Service that is only ever up or down has no rows.
    """

    object: Annotated[ObjectRef, "Namespace and name of the host or Service, or the name of the population"]
    kind: Annotated[str, "Kind of the object, such as Host or Service"]
    from_s: Annotated[float, "When the period begins"]
    to_s: Annotated[float, "When it ends, or the end of the run"]
    first_percent: Annotated[float, "Share of new connections that fail when it begins"]
    last_percent: Annotated[float, "Share that fail when it ends; the share changes linearly in between"]


CONNECTION_ERRORS = TableSchema.of(ConnectionErrorRow, "connection_errors", given_by=("gxsim run", "gxsim lose"))


def connection_error_table(errors: Mapping[ObjectRef, ErrorSeries]) -> Table[ConnectionErrorRow]:
    """Build the table ``connection_errors``."""
    return CONNECTION_ERRORS.build(
        ConnectionErrorRow(
            object=ref,
            kind=ref.kind,
            from_s=segment.from_s,
            to_s=segment.to_s,
            first_percent=100 * segment.first,
            last_percent=100 * segment.last,
        )
        for ref, series in errors.items()
        for segment in series.segments
    )
