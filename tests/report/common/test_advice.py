"""Recovery actions become ranked fixes, with safeguards before destructive commands."""

import pytest

from gxsim.analysis.advice.advice_tables import ADVICE
from gxsim.analysis.outage.impact import ImpactClass
from gxsim.analysis.remediation.fixes import CONTROL_PLANE_FIXES, NODE_FIXES, Shorthand
from gxsim.analysis.remediation.plan import FixCell
from gxsim.analysis.remediation.recovery_actions import RECOVERY_ACTIONS, RESTORE, TAINT, RecoveryScript
from gxsim.analysis.remediation.remedy import OPTIONS, Remedy
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.table import Joined
from gxsim.report.common.advice import describe_benefit, instruction, recovery_fixes, short_instruction


def change(name, kind):
    return FixCell(
        (Shorthand(kind, ObjectTarget(kind="Deployment", name=name, namespace="shop"), "key"),), (OPTIONS[kind],)
    )


def advice(name, kind=Remedy.REPLICA, before_s=360.0, after_s=0.0, **cells):
    return {
        "object": f"shop/{name}",
        "kind": "Service",
        "is_tried": True,
        "workload": f"shop/{name}",
        "impact_class": ImpactClass.ORDINARY,
        "change": change(name, kind) if kind else FixCell((), ()),
        "none_s": float("inf") if before_s is None else before_s,
        "none_with_change_s": float("inf") if after_s is None else after_s,
        "options": f"--with {OPTIONS.get(kind)}=shop/{name}",
        "caveat": Joined(),
        "tried": "",
        "lost_before": "",
    } | cells


def action(name, kind, script, *, is_under_way=False):
    return {
        "object": f"shop/{name}",
        "kind": "Service",
        "action": kind,
        "nodes": Joined(("a",)),
        "is_under_way": is_under_way,
        "at_s": 50.0,
        "left_s": float("inf"),
        "left_with_action_s": 10.0,
        "restore_s": None,
        "is_best": True,
        "commands": script,
        "risk": Joined(("a risk",)),
    }


def tables(changes=(), actions=()):
    return {ADVICE.name: ADVICE.table(changes), RECOVERY_ACTIONS.name: RECOVERY_ACTIONS.table(actions)}


@pytest.mark.parametrize(("after_s", "shows_benefit"), [(None, False), (0.0, True)])
def test_unchanged_downtime_is_not_shown_as_a_benefit(after_s, shows_benefit):
    assert ("→" in describe_benefit([advice("db", before_s=None, after_s=after_s)])) == shows_benefit


def test_actions_rank_ongoing_then_permanent_then_temporary_outages():
    script = RecoveryScript((), ("x",))
    actions = [
        action("brief", TAINT, script) | {"left_s": 360.0},
        action("stuck", RESTORE, script),
        action("now", RESTORE, script, is_under_way=True),
    ]
    fixes = recovery_fixes(tables(actions=actions))
    assert all(name in fix.text for name, fix in zip(["now", "stuck", "brief"], fixes, strict=True))


@pytest.mark.parametrize(("after_s", "is_contingency"), [(0.0, True), (None, False)])
def test_the_taint_is_only_a_contingency_if_a_change_prevents_the_outage(after_s, is_contingency):
    changes, actions = [advice("db", before_s=None, after_s=after_s)], [action("db", TAINT, RecoveryScript((), ("x",)))]
    (fix,) = recovery_fixes(tables(changes, actions))
    assert fix.is_contingency == is_contingency


def test_all_safeguards_precede_the_destructive_commands():
    actions = [action(name, RESTORE, RecoveryScript((f"retain {name}",), (f"delete {name}",))) for name in "ab"]
    (fix,) = recovery_fixes(tables(actions=actions))
    assert (fix.safeguard, fix.commands) == (["retain a", "retain b", "# A risk."], ["delete a", "delete b"])
    assert fix.is_destructive


@pytest.mark.parametrize("kind", [*NODE_FIXES, *CONTROL_PLANE_FIXES, Remedy.MOVE_VOLUME])
def test_every_fix_without_a_patch_has_an_instruction(kind):
    for text in (instruction(change("db", kind), "db"), short_instruction(change("db", kind))):
        assert text[0].islower()
        assert "{" not in text
