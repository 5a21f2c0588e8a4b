"""Merge the results of several runs, for the fields that drain plans and upgrade plans share."""

from typing import Any, Protocol

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.drain.jobs import wider_jobs
from gxsim.analysis.drain.outages import wider_quorums, wider_services
from gxsim.analysis.drain.ranges import lower_s, upper_s
from gxsim.analysis.drain.times import both_assumed
from gxsim.model.base.table import Table


class Plan(Protocol):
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


def wider_fields(plan: Plan, other: Plan, *, services: str, is_run: bool) -> dict[str, Any]:
    """Return the shared fields of *plan*, widened to include *other*: another seed if *is_run*, otherwise other
    timings.

    *services* names the field that holds the ``services_away`` table, which is widened too.
    """
    # Damage that appears only with extreme start-up or shutdown times is possible, not certain.
    verdict = other.verdict if is_run else min(other.verdict, Verdict.UNKNOWN)
    return {
        "verdict": max(plan.verdict, verdict),
        services: wider_services(getattr(plan, services), getattr(other, services), is_run=is_run),
        "quorums": wider_quorums(plan.quorums, other.quorums, is_run=is_run),
        "jobs": wider_jobs(plan.jobs, other.jobs, is_run=is_run),
        "assumed": both_assumed(plan.assumed, other.assumed),
        "is_drawn": plan.is_drawn or other.is_drawn,
        "done_runs": plan.done_runs + (other.done_runs if is_run else 0),
        "fastest_duration_s": lower_s(plan.fastest_duration_s, other.fastest_duration_s),
        "slowest_duration_s": upper_s(plan.slowest_duration_s, other.slowest_duration_s),
    }
