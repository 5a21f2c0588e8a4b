"""Judge routine maintenance for the commands that are not about one drain."""

from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.questions.drain.upgrade import upgrade
from gxsim.loader.case import Case
from gxsim.model.spec.suite import Disruption


def judge_upgrade(case: Case, judge: Judge, namespace: str = "") -> JudgedFailure:
    """Drain and reboot every node in turn, as ``gxsim drain --all`` does. A blocked drain leaves targets undecided."""
    plan = upgrade(case, advise=False, namespace=namespace, suite=judge.suite)
    judgements = judge.judge(plan.judged_impacts, Disruption.DRAIN)
    assert plan.beginning is not None
    name = "drain --all" if plan.done else "drain --all, which is blocked"
    # The assessment has the gaps about unseen input too, and knows which of them matter to its targets.
    has_gap = any(not gap.may_hide_pods for gap in plan.beginning.gaps)
    return JudgedFailure(name, Disruption.DRAIN, judgements, is_incomplete=not plan.done or has_gap)
