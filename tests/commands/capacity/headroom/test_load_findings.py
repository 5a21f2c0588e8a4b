"""The raise that ``headroom`` proposes for the first limit on load, and whether the raise is enough."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.fix_table import MeasuredFinding
from gxsim.commands.capacity.headroom.load_findings import build_load_finding, falls_short
from tests.support import builders as b


@pytest.fixture(scope="module")
def finding():
    resources = {"requests": {"cpu": "500m"}, "limits": {"cpu": "1"}}
    web = b.deployment("shop/web", 2, containers=[b.container(resources=resources)])
    model = b.document("Model", usage=[{"namespace": "shop", "workload": "web", "cpu": "900m", "memory": "100Mi"}])
    case = gxsim.load([b.node("a", cpu="8"), b.node("b", cpu="6"), b.node("c", cpu="4"), web, model])
    result = gxsim.headroom(case)
    return build_load_finding(result.load, result.first_limit, gxsim.place(case))


def test_the_workload_at_its_limit_is_raised_before_size_is_suggested(finding):
    raised, referral = finding.candidates
    assert (raised.workloads, bool(raised.changes)) == ({"shop/web"}, True)
    assert (referral.changes, referral.commands[0].arguments) == ((), ("size",))


@pytest.mark.parametrize(("percent", "is_short"), [(80.0, False), (100.0, False), (125.0, True)])
def test_a_raise_falls_short_only_if_the_load_still_exceeds_the_limit(finding, percent, is_short):
    measured = MeasuredFinding(finding.measures[0], 150.0, percent)
    assert falls_short(replace(finding.candidates[0], findings=(measured,))) == is_short
