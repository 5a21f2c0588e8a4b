"""A Scenario's ``unavailable`` counts failovers, but neither overloads nor time at risk."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from tests.support import builders as b
from tests.support.cases.effects import EFFECT_CASES, NODES
from tests.support.small_runs import stop


def run(effect, faults, service):
    scenario = b.document("Scenario", "test", horizon="40m", faults=faults, expect=[f"unavailable({service}) < 1s"])
    return gxsim.simulate([*NODES, *EFFECT_CASES[effect].objects, scenario])


@pytest.mark.slow_variations
@pytest.mark.parametrize("failures", [1, 2])
def test_each_failover_counts(failures):
    faults = [stop("1m", "5m", nodes=["a"]), stop("20m", "5m", nodes=["b"])]
    result = run(Effect.FAILS_OVER, faults[:failures], "shop/cache")
    failover_s = max(impact.downtime_s for impact in result.impacts if impact.effect is Effect.FAILS_OVER)
    assert result.verdicts[0].observed == pytest.approx(failures * failover_s)
    assert not result.verdicts[0].holds


@pytest.mark.slow
def test_a_failover_during_an_outage_counts_once():
    result = run(Effect.FAILS_OVER, [stop("60s", "5m", nodes=["a"]), stop("61s", "5m", nodes=["b", "c"])], "shop/cache")
    (service,) = result.tables["services"].rows()
    assert service["failing_s"] <= result.verdicts[0].observed <= service["failing_s"] + 1


@pytest.mark.slow
@pytest.mark.parametrize("effect", [Effect.OVERLOADED, Effect.AT_RISK], ids=str)
def test_lesser_harm_does_not_count(effect):
    result = run(effect, [stop("1m", "10m", nodes=["a"])], "shop/web")
    assert effect in {impact.effect for impact in result.impacts}
    assert result.verdicts[0].observed == 0
