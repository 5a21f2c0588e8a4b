"""``check --out`` lists the exceptions for errors before those for warnings."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.check.check import propose_for_check
from tests.support import builders as b


@pytest.mark.slow
def test_errors_come_first():
    nodes = [b.node("a", cpu="2"), b.node("b", cpu="8")]
    no_request = [b.deployment("shop/api", 2), b.hpa("shop/api", 2)]
    blocks_drains = [b.deployment("shop/web", 2), b.pdb("shop/web", maxUnavailable=0)]
    case = gxsim.load([*nodes, *no_request, *blocks_drains])
    proposed = propose_for_check(gxsim.check(case), lambda suite: gxsim.check(case, suite=suite))
    assert [exception.object for exception in proposed.exceptions[:2]] == ["shop/web", "shop/api"]
    assert proposed.verdict is Verdict.OK
