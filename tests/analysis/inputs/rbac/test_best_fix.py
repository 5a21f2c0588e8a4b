"""The single change that is proposed against privilege escalation must close every path of some workload."""

import pytest

import gxsim
from tests.support.cases.security import PRIVILEGED, binding, deployment, node


@pytest.mark.parametrize(("container", "helped"), [(None, 1), (PRIVILEGED, None)], ids=["token", "token and host"])
def test_no_change_is_proposed_if_each_leaves_another_path(container, helped):
    web = deployment("shop/web", container, nodeName="a")
    checked = gxsim.check([node("a", is_server=True), node("b"), web, binding("shop/web", "cluster-admin")])
    assert set(checked.escalation_paths.columns["workload"]) == {"shop/web"}
    assert (checked.best_cut and checked.best_cut.workloads) == helped
