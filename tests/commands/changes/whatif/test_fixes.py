"""The fixes of ``gxsim whatif`` hold when they are added to its options."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes, select_fixes
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from tests.support import builders as b

NODES = [b.node("a", cpu="4"), b.node("b", cpu="2")]
SHOP = [*NODES, b.deployment("shop/web", 2, cpu="1"), b.service("shop/web")]


def with_fix(given, fix):
    options = {name: [value] for name, value in given.items()}
    for change in fix.changes:
        options.setdefault(change.option, []).append(change.value)
    return options


@pytest.mark.parametrize(("replicas", "option"), [(7, "add_node"), (1, "scale")])
def test_a_fix_ends_the_errors_of_the_change(replicas, option):
    given = {"scale": f"shop/web={replicas}"}
    result = gxsim.whatif(SHOP, **given)
    fix = list_fixes(result.fixes)[0]
    assert (fix.label, fix.changes[0].option) == (Label.FIX, option)
    assert result.verdict.is_error
    assert not gxsim.whatif(SHOP, **with_fix(given, fix)).verdict.is_error


def test_a_safe_change_has_no_fixes():
    assert len(gxsim.whatif(SHOP, add_node="like=a").tables["fixes"]) == 0


def test_a_later_outage_that_lasts_for_want_of_a_control_plane_has_its_fix():
    role = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    nodes = [b.node(name, cpu=cpu, labels=role, ready=True) for name, cpu in (("a", "2"), ("b", "4"), ("c", "8"))]
    web = [*b.running(b.deployment("shop/web"), "b"), b.service("shop/web")]
    result = gxsim.whatif(b.snapshot(*nodes, *web), remove_node="a")
    outage = next(finding for finding in result.review.all_findings if finding.object == "shop/web")
    [fix] = select_fixes(list_fixes(result.fixes), [outage.key])
    [risk] = render(result).risks
    assert outage.fix.remedy is Remedy.CONTROL_PLANE
    assert (risk.fixes, "shop/web" in risk.breaks) == ((fix,), True)
