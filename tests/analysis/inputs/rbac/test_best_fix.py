"""The single change that is proposed against privilege escalation must close every path of some workload."""

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.commands.changes.review.base.inspection import Inspection
from tests.support.cases.security import PRIVILEGED, binding, deployment, node


@pytest.mark.parametrize(("container", "helped"), [(None, 1), (PRIVILEGED, None)], ids=["token", "token and host"])
def test_no_change_is_proposed_if_each_leaves_another_path(container, helped):
    web = deployment("shop/web", container, nodeName="a")
    case = gxsim.load([node("a", is_server=True), node("b"), web, binding("shop/web", "cluster-admin")])
    escalation = Inspection(place_case(case), case.objects).escalation
    assert {path.group.name for path in escalation.paths.values()} == {"shop/web"}
    best = escalation.find_best_fix(list(escalation.paths))
    assert (best and len(best[1])) == helped
