"""Measure what single node failures take down in a case of ``bench``, and compare that with a baseline."""

from collections.abc import Collection, Iterator, Mapping

from gxsim.analysis.outage.comparison import Exemption, SweepImpacts, Tolerance, compare_sweeps
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.outage.impact import Impact, object_ref
from gxsim.analysis.runs.work_budget import WorkBudget
from gxsim.analysis.targets.judge import Judge
from gxsim.analysis.targets.root_causes import find_workload
from gxsim.commands.changes.review.base.failure_causes import NODE_TIMING_TOLERANCE_S
from gxsim.model.spec.suite import Disruption

# The longest downtime of each workload or quorum that goes down: inf until repair, and None if it was not simulated.
Downtimes = Mapping[str, float | None]
PLACEMENT_NOISE = Tolerance(NODE_TIMING_TOLERANCE_S, share=0.1)  # the pods may be on other nodes than in the baseline


def measure_outages(sweep: FailureSweep, judge: Judge) -> Downtimes:
    """Return what the failure of any one node takes down, unless a target or an exception of *judge* allows that.

    Every failure is checked on the dependency graph. Those that take something down are simulated within a budget.
    """
    failures = sweep.node_sets(1)
    harmful = sweep.rank([failure for failure in failures if sweep.predict(failure).felt])
    sweep.evaluate_all(sweep.select_affordable(harmful, WorkBudget().remaining))
    outages: dict[str, list[float | None]] = {}
    for failure in failures:
        own = [impact for impact in sweep.predict(failure).outages if impact.is_felt]
        for judgement in judge.judge(own, Disruption.NODE):
            if not judgement.is_settled:
                name = str(find_workload(judge, judgement.impact.object))
                outages.setdefault(name, []).append(judgement.impact.downtime_s)
    return {name: _find_longest_s(downtimes_s) for name, downtimes_s in sorted(outages.items())}


def _find_longest_s(downtimes_s: Collection[float | None]) -> float | None:
    known_s = [round(downtime_s, 0) for downtime_s in downtimes_s if downtime_s is not None]
    return max(known_s, default=None)


def list_worse_outages(
    before: Downtimes, now: Downtimes, existed: Collection[str], down: Collection[str]
) -> Iterator[str]:
    """Name the outages of *now* that are new or longer. Only what *existed* counts, unless it was *down* already."""
    old = SweepImpacts(_as_impacts(before), down_now=down, names={*existed, *before})
    exempt = (Exemption.NEW_OBJECT, Exemption.DOWN_ALREADY)
    for regression in compare_sweeps(old, SweepImpacts(_as_impacts(now)), PLACEMENT_NOISE, exempt):
        yield regression.after.name


def _as_impacts(downtimes: Downtimes) -> list[Impact]:
    return [Impact(object_ref(name), Effect.DOWN, downtime_s=downtime_s) for name, downtime_s in downtimes.items()]
