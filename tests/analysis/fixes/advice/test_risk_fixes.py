"""Which fixes of a risk make a stopgap for its outage unnecessary."""

import pytest

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.fixes.advice.risk_fixes import _is_setting


@pytest.mark.parametrize(("label", "expected"), [(Label.TO_DO, True), (Label.NO_FIX, False)])
def test_a_setting_whose_trial_has_failed_prevents_no_outage(label, expected):
    assert _is_setting(Fix(label, "Scale it.", changes=(Change("scale", "shop/web=2"),))) is expected
