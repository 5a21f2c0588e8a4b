"""Find what a plan makes worse: more replicas fill more disks, and take capacity that the failure of a zone needs."""

from collections.abc import Collection, Iterator
from math import inf
from typing import Annotated

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.advice.whole_plan import WholePlan
from gxsim.commands.changes.advise.further_risks import FORECAST_PATHS
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.storage.forecast import FULL, P50, forecast_storage, has_hard_limit
from gxsim.simulation.storage.growth_drivers import DAY_S
from gxsim.simulation.storage.plan import has_storage_growth
from gxsim.util.rng import Streams

ZONE_DOWNTIME, TIME_TO_FULL = "downtime in a zone failure", "time until full"


class DrawbackRow(Row, frozen=True):
    """What is worse with the whole plan than without it."""

    object: Annotated[str, "The Service, workload, node or PVC"]
    metric: Annotated[str, f"Either {ZONE_DOWNTIME} or {TIME_TO_FULL}, which is the median"]
    zone: Annotated[str, "The zone that fails; empty for a disk"]
    before_s: Annotated[float | None, "The time without the plan; inf if it is permanent, or beyond three years"]
    after_s: Annotated[float | None, "The time with the plan; empty if the harm has no known duration"]


DRAWBACKS = TableSchema.of(DrawbackRow, "drawbacks", given_by=("gxsim advise",))
MIN_SPEEDUP = 1.1  # chosen: a smaller change of a date is within the noise of the forecast


def tabulate_drawbacks(today: SimulationStart, plan: WholePlan, fixed: Collection[str]) -> Table[DrawbackRow]:
    """Build the table ``drawbacks`` for *plan* in the cluster *today*. It keeps the *fixed* disks from filling."""
    rows = []
    for zone, (before, after) in plan.trade_offs:
        before_s = before.downtime_s if before else 0.0
        rows.append(DrawbackRow(after.name, ZONE_DOWNTIME, zone, before_s=before_s, after_s=after.downtime_s))
    if plan.outcomes:
        rows += (row for row in _list_earlier_disks(today, plan.outcomes.start) if row.object not in fixed)
    return DRAWBACKS.build(rows)


def _list_earlier_disks(today: SimulationStart, planned: SimulationStart) -> Iterator[DrawbackRow]:
    """Yield the disks and volumes of *today* that fill up sooner once it is *planned*, soonest first."""
    after = _forecast_full_days(planned)
    if not any(days < inf for days in after.values()):
        return
    before = _forecast_full_days(today)
    for (kind, name), days in sorted(after.items(), key=lambda item: item[1]):
        if days * MIN_SPEEDUP < before.get((kind, name), 0.0):
            yield DrawbackRow(name, TIME_TO_FULL, zone="", before_s=before[kind, name] * DAY_S, after_s=days * DAY_S)


def _forecast_full_days(cluster: SimulationStart) -> dict[tuple[str, str], float]:
    """Return the days until each hard limit is reached, by its kind and name."""
    state, case = cluster.state, cluster.case
    if not has_storage_growth(state, case.model):
        return {}
    levels = forecast_storage(state, case.model, Streams(case.scenario.seed), paths=FORECAST_PATHS)
    days = np.nan_to_num(levels.dates[FULL, :, P50], nan=inf, posinf=inf).tolist()  # NaN: nothing known fills it
    return {(disk.kind, disk.name): full for disk, full in zip(levels.rows, days, strict=True) if has_hard_limit(disk)}
