"""The plan of ``survive``, which is made from its table ``fixes`` on first use."""

from dataclasses import dataclass, field, fields, replace
from functools import cached_property

from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.base.runs.failures import MAX_WARM_UP_S, FailureKind
from gxsim.analysis.base.runs.parallel import WorkerChoice, get_workers
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.commands.failures.survive.measures import measure_failure
lazy from gxsim.analysis.fixes.advice.patch_plan import FixPlan, plan_fixes
lazy from gxsim.analysis.fixes.advice.whole_plan import PlanChecker
lazy from gxsim.analysis.fixes.remediation.outcomes import Outcomes

HORIZON_S = 3600.0


@dataclass(eq=False)
class LazyPlan:
    """The plan of the *fixes* for the failures that *sweep* has evaluated under *suite*."""

    sweep: FailureSweep
    suite: Suite
    fixes: LazyFixes
    workers: WorkerChoice = field(default_factory=get_workers)

    def __getstate__(self) -> dict[str, object]:
        return {part.name: getattr(self, part.name) for part in fields(self)}  # The plan is searched for again.

    @cached_property
    def outcomes(self) -> Outcomes:
        """The node and zone failures without any fix. They cover all namespaces, and last until repair."""
        asked = self.sweep
        sweep = FailureSweep(
            asked.start,
            horizon_s=HORIZON_S,
            warm_up_s=MAX_WARM_UP_S,
            tolerance=self.suite.error_tolerance,
            measure=measure_failure,
        )
        sweep.borrow_runs(asked, asked.simulated)
        nodes = [failure.name for failure in asked.simulated if failure.kind is FailureKind.NODE]
        return Outcomes(sweep, self.suite, also=nodes)

    @cached_property
    def planned(self) -> FixPlan:
        thorough = self.fixes if self.fixes.advise else replace(self.fixes, advise=True)  # a screen tries only a few
        fixes = list_fixes(thorough.table)
        with self.workers.use():
            return plan_fixes(self.sweep.start.case, fixes, PlanChecker(self.outcomes), self.sweep.namespace)
