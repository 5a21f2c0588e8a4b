"""The tried fixes make a plan even if nothing can be written as a patch."""

import pytest

from gxsim.analysis.advice.cluster_plan import join_plan
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding

SCALE = (Change("scale", "shop/web=2"),)


@pytest.mark.parametrize(("label", "changes"), [(Label.FIX, [SCALE]), (Label.NO_FIX, [])])
def test_a_plan_without_patches_has_the_fixes_that_passed(label, changes):
    gain = MeasuredFinding(Measure("root_causes", "downtime_s", (("object", "shop/web"),)), 300.0, 0.0)
    gains = (gain,) if label is Label.FIX else ()
    plan = join_plan([Fix(label, "Run 2 replicas of web.", ("shop/web",), changes=SCALE, findings=gains)], None)
    assert [step.changes for step in plan.steps] == changes
