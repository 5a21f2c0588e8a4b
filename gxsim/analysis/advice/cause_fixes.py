"""The fixes for the root causes of a sweep of failures, for a caller that has no screen to fill."""

from collections.abc import Iterable

from gxsim.analysis.advice.adviser import Adviser
from gxsim.analysis.advice.failure_trials import FailureTrials
from gxsim.analysis.advice.risk_fixes import RiskFixes
from gxsim.analysis.advice.try_fix import TrialBudget
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.risk_records import list_cause_risks, record_cause
from gxsim.analysis.targets.root_causes import RootCause


def fix_root_causes(
    assessment: Assessment,
    start: SimulationStart,
    budget: TrialBudget | None = None,
    *,
    causes: Iterable[RootCause] | None = None,
    sweep: FailureSweep | None = None,
) -> list[Fix]:
    """Return the fixes for *causes*, or for all open ones, in the cluster at *start*. *sweep* has its failures.

    The ``subjects`` of each include the names of the objects in which its causes begin.
    """
    risks = list_cause_risks(assessment) if causes is None else [record_cause(assessment, cause) for cause in causes]
    adviser, trials = Adviser(assessment.judge, budget=budget), FailureTrials(assessment, start, sweep)
    return RiskFixes(risks, assessment, adviser, trials, budget).find()
