"""What ``--out`` collects of the tried fixes."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Effort, Label, list_fixes
from gxsim.analysis.fixes.advice.patch_plan import collect_fixes, plan_fixes
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.advice.whole_plan import WholePlan, prepare_checker
from gxsim.analysis.fixes.remediation.fixes import list_fix_changes
from tests.support import builders as k8s

NODES = [k8s.node("a", cpu="2"), k8s.node("b", cpu="4")]
CLUSTER = k8s.snapshot(*NODES, *k8s.running(k8s.deployment("shop/web"), ["a"]), k8s.service("shop/web"))


def test_the_plan_counts_its_migrations():
    efforts = Effort.SETTING, Effort.SETTING, Effort.MIGRATION
    assert (
        WholePlan(tuple(NamedStep(name="a", text="Do it.", effort=effort, changes=()) for effort in efforts)).migrations
        == 1
    )


def test_the_plan_has_standings_only_if_all_failures_are_to_be_checked():
    result = gxsim.lose(CLUSTER, "a", advise=True)
    fixes = list_fixes(result.fixes)
    assert collect_fixes(plan_fixes(result.case, fixes, None)).whole.standings is None
    assert collect_fixes(plan_fixes(result.case, fixes, prepare_checker(result.case))).whole.standings is not None


@pytest.fixture(scope="module")
def tried():
    result = gxsim.lose(CLUSTER, "a")
    [fix] = (fix for fix in list_fixes(result.fixes) if fix.label is Label.FIX)
    return result.case, fix


def test_the_patches_of_a_failure_are_its_tried_fixes_and_no_others(tried):
    case, fix = tried
    whole, patches = plan_fixes(case, [fix], None)
    assert tuple(list_fix_changes(patches.fixes, case.cluster)) == whole.changes == fix.changes
    assert ([patch.name for patch in patches.patches], patches.decisions) == (["web"], ())


@pytest.mark.parametrize(
    ("fields", "is_step"),
    [
        ({"label": Label.TO_DO}, False),
        ({"effort": Effort.MIGRATION}, True),
        ({"unconfirmed": frozenset({"shop/web"})}, True),
        ({"changes": (Change("scale", "shop/web=2"),)}, True),
        ({"changes": (Change(WITH, "node=b"),)}, True),
        ({"changes": (Change(WITH, "standby=shop/web"),)}, True),
    ],
)
def test_a_row_that_is_not_safe_to_apply_is_left_to_a_decision(tried, fields, is_step):
    case, fix = tried
    whole, patches = plan_fixes(case, [replace(fix, **fields)], None)
    assert (bool(whole.steps), patches.patches) == (is_step, ())
    assert [decision.name for decision in patches.decisions] == ["shop/web"]
    assert patches.optional_replicas == (("shop/web",) if "unconfirmed" in fields else ())
