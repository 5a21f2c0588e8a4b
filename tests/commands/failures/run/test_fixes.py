"""Which fixes ``run`` tries by repeating the faults of a Scenario."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from tests.support import builders as k8s
from tests.support.small_runs import stop, write


@pytest.mark.parametrize(("failed_node", "labels"), [("a", [Label.FIX]), ("b", [])])
def test_the_fix_of_an_outage_is_tried(tmp_path, failed_node, labels):
    nodes = k8s.snapshot(k8s.node("a", cpu="4"), k8s.node("b", cpu="2"))
    web = [*k8s.running(k8s.deployment("shop/web"), ["a"]), k8s.service("shop/web")]
    result = gxsim.run(write(tmp_path, [*nodes, *web], [stop("1m", None, nodes=[failed_node])], "15m"))
    assert [fix.label for fix in list_fixes(result.fixes)] == labels
