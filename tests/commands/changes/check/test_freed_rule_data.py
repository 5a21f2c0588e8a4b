"""``check`` frees what only its rules read before it tries fixes."""

import weakref

import gxsim
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.commands.changes.check import fixes
from gxsim.commands.changes.check.problems import Problems
from gxsim.commands.changes.check.rule_run import RuleRun
from gxsim.util.gc_tuning import collector_paused
from tests.support import builders as k8s


def test_the_escalation_graph_is_freed_and_can_be_built_again():
    case = gxsim.load(k8s.snapshot(k8s.node("a"), *k8s.running(k8s.deployment("shop/web"), ["a"])))
    with collector_paused():
        run = RuleRun(case, Suite(), "")
        graph, paths = weakref.ref(run.inspection.escalation), run.inspection.escalation.paths
        fixes.fix_check(run, Problems(run.acceptance.judge, [], [], ""))
        assert graph() is None
    assert run.inspection.escalation.paths == paths
