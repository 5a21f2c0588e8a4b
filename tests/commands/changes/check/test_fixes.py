"""The fixes of ``gxsim check`` hold when the changed cluster is checked again."""

import pytest

import gxsim
from gxsim.analysis.advice.candidate import read_measure
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.edits.revisions import apply_changes
from gxsim.commands.changes.check import fixes
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding
from gxsim.commands.changes.review.fixes import find_new_harm
from tests.support import builders as b

NODES = [b.node(name, cpu=cpu) for name, cpu in (("a", "4"), ("b", "3"), ("c", "2"))]
ALONE = [b.deployment("shop/web", 1), b.service("shop/web")]
GUARDED = [b.deployment("shop/web", 2), b.pdb("shop/web", minAvailable=2)]


@pytest.mark.parametrize("max_pods", [0, 60], ids=["large", "small"])
@pytest.mark.parametrize(("objects", "measure"), [(ALONE, "root_causes.downtime_s"), (GUARDED, "findings")])
def test_a_fix_gains_what_it_says(objects, measure, max_pods, monkeypatch):
    monkeypatch.setattr(fixes, "MAX_RECHECKED_PODS", max_pods)
    case = gxsim.load([*NODES, *objects])
    checked = gxsim.check(case)
    [fix] = list_fixes(checked.fixes)
    [(measured, before, after)] = fix.findings
    assert (fix.label, measured.name, after) == (Label.FIX, measure, 0)
    assert read_measure(measured, checked.tables) == before > 0
    assert read_measure(measured, gxsim.check(apply_changes(case, fix.changes)).tables) == 0
    assert set(checked.findings.columns["fix"]) == {fix.text.removesuffix(".")}


def test_the_verdict_needs_no_trial():
    checked = gxsim.check([*NODES, *GUARDED])
    assert (checked.fails, checked.fixes.is_deferred) == (True, True)


@pytest.mark.parametrize(
    ("rule", "before", "after", "is_harm"),
    [
        ("drain", WARNING, ERROR, True),
        ("not-ready", ERROR, WARNING, False),
        ("not-ready", None, WARNING, True),
        ("cost", None, WARNING, False),
    ],
)
def test_a_new_error_or_disruption_rejects_a_fix(rule, before, after, is_harm):
    key = ("Deployment", "shop", "web")
    old, new = ([Finding.on(key, rule, severity, "text")] if severity else [] for severity in (before, after))
    assert bool(find_new_harm(old, new)) is is_harm


@pytest.mark.parametrize(("cpu", "harms"), [("16", ["down_now"]), ("1", ["outage"])])
def test_the_root_causes_include_what_is_down_already(cpu, harms):
    objects = [b.node("a", cpu="4"), b.node("b", cpu="2"), b.deployment("shop/web", 1, cpu=cpu), b.service("shop/web")]
    causes = gxsim.check(objects).root_causes
    assert [(cause["object"], cause["harm"]) for cause in causes.rows()] == [("shop/web", harm) for harm in harms]
