"""The risks of ``survive``, and its table ``fixes``."""

from collections.abc import Iterator

from gxsim.analysis.advice.adviser import Adviser
from gxsim.analysis.advice.candidate import Finding
from gxsim.analysis.advice.failure_trials import FailureTrials
from gxsim.analysis.advice.risk_fixes import PENDING_PODS, RiskFixes, build_manual_finding, build_other_findings
from gxsim.analysis.advice.try_fix import TrialBudget
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.outage.damage import SPOT_POOLS, ZONES
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.targets.risk_records import RiskRecord, list_cause_risks
from gxsim.analysis.targets.stakes import MAX_BLOCKS
from gxsim.commands.failures.survive.planning import propose_for_spot
from gxsim.commands.failures.survive.result import Survival

# The subjects of the fixes that belong to no root cause.
ONLY_NODE, SPOT_NODES, LUCK = "the only node", "Spot nodes", "luck"
ADD_SECOND_NODE = "Add a second node. Then ask again, to see which workloads also need a second replica"


def list_survival_risks(result: Survival) -> list[RiskRecord]:
    """Return the open root causes of *result*, and what only a zone failure does."""
    damages = (*result.single_points(ZONES), *result.overloading(ZONES))
    # With targets, a zone counts only where one asks for it.
    zones = set() if result.judge.suite.relaxes else {damage.failure.name for damage in damages}
    return list_cause_risks(result.assessment, zones)


def find_survival_fixes(result: Survival, sweep: FailureSweep, budget: TrialBudget | None) -> list[Fix]:
    """Return the fixes of *result*, whose failures *sweep* has evaluated."""
    trials = FailureTrials(result.assessment, sweep.start, sweep)
    adviser = Adviser(result.judge, start=result.start)
    fixes = RiskFixes(list_survival_risks(result), result.assessment, adviser, trials, budget)
    return fixes.find(list(_list_other_findings(result, fixes)))


def _list_other_findings(result: Survival, fixes: RiskFixes) -> Iterator[Finding]:
    if result.has_one_node and not result.runs_nothing:
        yield build_manual_finding(ONLY_NODE, ADD_SECOND_NODE)
    # Counting the nodes takes further runs, and a full screen has no space for them.
    if len(fixes.groups) <= MAX_BLOCKS or (fixes.budget and fixes.budget.is_unlimited):
        proposal = result.propose_for_pending()
        if proposal and not fixes.has_block_for(proposal):
            yield from build_other_findings(PENDING_PODS, [proposal], fixes.adviser)
    if result.verdict is not Verdict.OK:
        proposal = propose_for_spot(result.single_points(SPOT_POOLS), result.judge)
        yield from build_other_findings(SPOT_NODES, [proposal], fixes.adviser)
    if not result.verdict.is_error:
        yield from build_other_findings(LUCK, fixes.adviser.propose_for_cluster(result.assessment), fixes.adviser)
