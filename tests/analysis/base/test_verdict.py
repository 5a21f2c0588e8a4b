"""The order of verdicts."""

import math

import pytest

from gxsim.analysis.base.verdict import Verdict, derive_verdict

EFFECTS = {
    "ok": {"downtimes_s": [0.0]},
    "warning": {"has_warnings": True},
    "unknown": {"is_uncertain": True},
    "at-risk": {"is_at_risk": True},
    "degraded": {"is_degraded": True},
    "blocked": {"is_blocked": True},
    "outage": {"downtimes_s": [0.0, 24.0]},
    "permanent-outage": {"downtimes_s": [24.0, math.inf]},
}


def test_each_effect_outranks_all_lesser_ones():
    effects = {}
    for name, effect in EFFECTS.items():
        effects |= effect
        assert str(derive_verdict(**effects)) == name


@pytest.mark.parametrize("verdict", Verdict)
def test_only_known_damage_is_an_error(verdict):
    assert verdict.is_error == (str(verdict) not in ("ok", "warning", "unknown"))
