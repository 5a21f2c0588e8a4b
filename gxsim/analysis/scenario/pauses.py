"""The downtime of Services that keep their ready endpoints, such as that of a failover, for ``unavailable``."""

from collections import defaultdict
from typing import Annotated

import numpy as np

from gxsim.analysis.outage.detectors import detect_pauses
from gxsim.analysis.outage.effects import Pauses
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import SERVICE, Vertex
from gxsim.util.kernels.uptime import union_windows


class ServicePauseRow(Row, frozen=True):
    """Services that stop answering although they have ready endpoints, as in a failover. Only if there are any."""

    service: Annotated[str, "Namespace and name of the Service"]
    paused_s: Annotated[float, "Total length of its pauses, without the time in which it is down anyway"]


PAUSES = TableSchema.of(ServicePauseRow, "pauses", given_by=("gxsim run",))


def pauses_table(run: ObservedRun) -> Table[ServicePauseRow]:
    """Build the table ``pauses``. A pause that rests on an inferred dependency is left out, like time at risk."""
    pauses = defaultdict[Vertex, list[tuple[float, float]]](list)
    for impact in detect_pauses(run):
        if impact.object.kind == SERVICE and impact.is_certain and impact.downtime_s:
            starts_s = impact.payload.starts_s if isinstance(impact.payload, Pauses) else ()
            for start_s in starts_s or (run.from_s,):
                pauses[impact.vertex].append((start_s, start_s + impact.downtime_s))

    rows = []
    for service, periods in sorted(pauses.items()):
        outages = (outage for outage in run.outages if outage.vertex == service and outage.is_certain)
        down = [(interval.from_s, interval.to_s) for outage in outages for interval in outage.intervals]
        rows.append(ServicePauseRow(service=service.key, paused_s=_covered_s([*periods, *down]) - _covered_s(down)))
    return PAUSES.build(rows)


def _covered_s(periods: list[tuple[float, float]]) -> float:
    """Return the time that *periods* cover. Overlaps count once."""
    windows = union_windows([np.array(periods, float).reshape(-1, 2)])
    return float((windows[:, 1] - windows[:, 0]).sum())
