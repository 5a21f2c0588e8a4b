"""Which verdicts stop a pipeline."""

import pytest

from gxsim.analysis.base.gate import fails_gate
from gxsim.analysis.base.verdict import Verdict
from gxsim.errors import ScenarioError


@pytest.mark.parametrize(
    ("verdict", "misses_target", "fails_by_default", "failing_levels"),
    [
        (Verdict.OK, False, False, []),
        (Verdict.OK, True, False, [None, "error", "warning"]),
        (Verdict.WARNING, False, False, ["warning"]),
        (Verdict.WARNING, False, True, [None, "warning"]),
        (Verdict.UNKNOWN, False, False, ["warning"]),
        (Verdict.AT_RISK, False, False, ["error", "warning"]),
        (Verdict.OUTAGE, False, True, [None, "error", "warning"]),
    ],
)
def test_the_levels_that_fail(verdict, misses_target, fails_by_default, failing_levels):
    for level in (None, "error", "warning", "never"):
        fails = fails_gate(verdict, level, misses_target=misses_target, fails_by_default=fails_by_default)
        assert fails == (level in failing_levels), level


def test_an_unknown_level_is_refused():
    with pytest.raises(ScenarioError, match="error, warning, never"):
        fails_gate(Verdict.OK, "always", misses_target=False, fails_by_default=False)
