"""What ``--out`` collects of the tried fixes."""

from dataclasses import replace

import gxsim
from gxsim.analysis.advice.advice_tables import advised_plan
from gxsim.analysis.advice.whole_plan import Step, WholePlan
from gxsim.analysis.advice.written_fixes import collect_fixes
from gxsim.analysis.base.fix_table import Effort, Label, list_fixes
from gxsim.analysis.remediation.fixes import list_fix_changes
from tests.support import builders as k8s

NODES = [k8s.node("a", cpu="2"), k8s.node("b", cpu="4")]
CLUSTER = k8s.snapshot(*NODES, *k8s.running(k8s.deployment("shop/web"), ["a"]), k8s.service("shop/web"))


def test_the_plan_counts_its_migrations():
    efforts = Effort.SETTING, Effort.SETTING, Effort.MIGRATION
    assert WholePlan(tuple(Step("Do it.", (), effort) for effort in efforts)).migrations == 1


def test_the_plan_has_standings_only_if_all_failures_are_to_be_checked():
    result = gxsim.lose(CLUSTER, "a", advise=True)
    arguments = result.case, advised_plan(result.advice).patches, advised_plan(result.advice), list_fixes(result.fixes)
    assert collect_fixes(*arguments, checks_all_failures=False).whole.standings is None
    assert collect_fixes(*arguments, checks_all_failures=True).whole.standings is not None


def test_the_patches_of_a_failure_are_its_tried_fixes_and_no_others():
    result = gxsim.lose(CLUSTER, "a")
    [fix] = (fix for fix in list_fixes(result.fixes) if fix.label is Label.FIX)
    plan = result.advice.plan
    assert plan.patches
    assert tuple(list_fix_changes(plan.fixes, result.case.cluster)) == fix.changes
    assert result.advice.search_plan([replace(fix, label=Label.TO_DO)]).patches == ()
