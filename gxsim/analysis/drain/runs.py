"""Merge the results of several runs, for the fields that drain plans and upgrade plans share."""

from typing import Any, Protocol

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.drain.jobs import widen_jobs
from gxsim.analysis.drain.outages import widen_quorums, widen_services
from gxsim.analysis.drain.pod_timings import merge_assumed
from gxsim.analysis.drain.ranges import max_duration_s, min_duration_s
from gxsim.model.base.table import Table


class MaintenancePlan(Protocol):
    """The fields that ``DrainPlan`` and ``UpgradePlan`` have in common."""

    @property
    def verdict(self) -> Verdict: ...
    @property
    def quorums(self) -> Table: ...
    @property
    def jobs(self) -> Table: ...
    @property
    def assumed(self) -> str: ...
    @property
    def is_drawn(self) -> bool: ...
    @property
    def done_runs(self) -> int: ...
    @property
    def fastest_duration_s(self) -> float | None: ...
    @property
    def slowest_duration_s(self) -> float | None: ...


def widen_shared_fields(
    plan: MaintenancePlan, other: MaintenancePlan, *, services: str, is_run: bool
) -> dict[str, Any]:
    """Merge the fields that drain and upgrade plans share, so that their ranges cover both *plan* and *other*.

    *other* used another seed if *is_run* is set, and otherwise other pod timings. *services* names the field that holds
    the table of Service downtime, which is merged too. The result maps field names to their new values.
    """
    # Damage that appears only with extreme start-up or shutdown times is possible, not certain.
    verdict = other.verdict if is_run else min(other.verdict, Verdict.UNKNOWN)
    return {
        "verdict": max(plan.verdict, verdict),
        services: widen_services(getattr(plan, services), getattr(other, services), is_run=is_run),
        "quorums": widen_quorums(plan.quorums, other.quorums, is_run=is_run),
        "jobs": widen_jobs(plan.jobs, other.jobs, is_run=is_run),
        "assumed": merge_assumed(plan.assumed, other.assumed),
        "is_drawn": plan.is_drawn or other.is_drawn,
        "done_runs": plan.done_runs + (other.done_runs if is_run else 0),
        "fastest_duration_s": min_duration_s(plan.fastest_duration_s, other.fastest_duration_s),
        "slowest_duration_s": max_duration_s(plan.slowest_duration_s, other.slowest_duration_s),
    }
