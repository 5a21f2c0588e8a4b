"""Find the highest load that meets an objective. Each factor is applied as ``--load`` applies it, so HPAs follow.

The search assumes that a cluster which meets an objective also meets it at any lower load.
"""

import math
from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.questions.latency.objectives import ObjectiveMeter, ObjectiveResult
from gxsim.model.spec.expectation import Expectation
from gxsim.simulation.results.overloads import Shortage

RESOLUTION = 1.04  # a factor is found to within this multiple, as sampling error hides less
MIN_FACTOR = 0.1  # an objective that this load misses counts as met by none


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectiveLimit:
    """The highest ``factor`` on the load that surely meets the objective of ``today``.

    It is None if ``today`` says why it cannot be known, and 0 if no load meets the objective. ``cause`` is the
    limit that delays requests most just above it. If it ``is_lower_bound``, the search ended at its highest factor.
    """

    today: ObjectiveResult
    factor: float | None = None
    cause: Shortage | None = None
    is_lower_bound: bool = False

    @property
    def objective(self) -> Expectation:
        return self.today.objective


class LoadSearch:
    """Measures objectives under factors on the load in *scope*, starting from the cluster of *meter*."""

    def __init__(self, meter: ObjectiveMeter, scope: LoadScope):
        self._scope, self._meters = scope, {1.0: meter}

    def get_meter(self, factor: float) -> ObjectiveMeter:
        """Return the meter of the cluster at *factor* times the load."""
        if factor not in self._meters:
            first, name = self._meters[1.0], self._scope.workload or self._scope.namespace
            case = apply_changes(first.case, {"load": f"{name}={factor:g}x".removeprefix("=")})
            self._meters[factor] = ObjectiveMeter(case, exceptions=first.exceptions, today=first.today)
        return self._meters[factor]

    def _find_doubt(self, factor: float, result: ObjectiveResult) -> str:
        """Say why the objective may be missed at *factor*, although *result* meets it."""
        if factor <= 1:  # today's result covers it
            return ""
        return result.why_unknown or self.get_meter(factor).find_unmeasured(result)

    def find_limit(self, objective: Expectation, factors: Sequence[float]) -> ObjectiveLimit:
        """Return the highest of the ascending *factors* that meets *objective*."""
        meter = self._meters[1.0]
        today = meter.judge(objective)
        if today.estimate is None or meter.today.contradiction or objective.ambiguity:
            return ObjectiveLimit(today=today)
        if today.lost_steps:
            return ObjectiveLimit(today=today, factor=0.0)
        candidates = sorted({1.0, *(factor for factor in factors if factor >= MIN_FACTOR)})
        low, high, index = -1, len(candidates), candidates.index(1.0)
        missed = today
        while True:
            factor = candidates[index]
            result = today if factor == 1 else self.get_meter(factor).measure(objective, until_missed=True)
            if result.estimate and all(map(objective.holds, result.estimate)):
                if why_unknown := self._find_doubt(factor, result):
                    return ObjectiveLimit(today=replace(today, status=Status.UNDECIDED, why_unknown=why_unknown))
                low = index
            else:
                high, missed = index, result
            is_resolved = low >= 0 and high < len(candidates) and candidates[high] <= RESOLUTION * candidates[low]
            if high - low == 1 or is_resolved:
                break
            middle = math.sqrt(candidates[max(low, 0)] * candidates[min(high, len(candidates) - 1)])
            index = min(max(bisect_right(candidates, middle) - 1, low + 1), high - 1)
        limit = ObjectiveLimit(today=today, factor=candidates[low] if low >= 0 else 0.0)
        if high == len(candidates):
            return replace(limit, is_lower_bound=True)
        return replace(limit, cause=self.get_meter(candidates[high]).find_binding(missed))
