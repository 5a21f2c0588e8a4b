"""``paths`` says how far its capacity extrapolates, and when the number of processes decides it."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support.answers import caveats, screen, unwrapped
from tests.support.traced_shop import Span, load_shop

pytestmark = pytest.mark.slow

# At 50 requests a second, web uses a fifth of a core.
REQUESTS = [(number / 50, Span("web", 0, 400)) for number in range(200)]
MODEL = {
    "usage": [{"namespace": "shop", "workload": "web", "cpu": "200m", "memory": "9Mi", "source": "measured"}],
    "traces": {"answerTimeout": "2s"},
}
ONE_MINUTE = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": {"horizon": "1m"}}


def ask(folder, rate, **web):
    return gxsim.paths(load_shop(folder, REQUESTS, MODEL, [ONE_MINUTE], limit="4", **web), rate=rate, advise=False)


@pytest.mark.parametrize(
    ("rate", "verdict"), [(150, Verdict.OK), (192, Verdict.WARNING), (330, Verdict.OUTAGE), (500, Verdict.OUTAGE)]
)
def test_an_event_loop_carries_one_core_of_work_within_a_range(tmp_path, rate, verdict):
    result = ask(tmp_path, rate, command="node server.js")
    assert result.capacity_range == pytest.approx((50, 187.5, 250, 475))
    assert (result.verdict, result.bottleneck.saturation_rate) == (verdict, pytest.approx(250))
    assert "at most 250" not in screen(result)
    assert ("uncertain" in screen(result)) == (187.5 < rate < 475)


@pytest.mark.parametrize(("rate", "verdict"), [(150, Verdict.OK), (420, Verdict.UNKNOWN), (1200, Verdict.OUTAGE)])
def test_unknown_processes_matter_between_one_core_and_the_limit(tmp_path, rate, verdict):
    result = ask(tmp_path, rate, language="nodejs")
    assert result.verdict is verdict
    assert ("model:software+=" in screen(result)) == (verdict is Verdict.UNKNOWN)
    assert [gap.reason.value for gap in result.gaps] == (["unknown-processes"] if verdict is Verdict.UNKNOWN else [])


def test_more_load_on_an_event_loop_needs_usage(tmp_path):
    result = gxsim.paths(load_shop(tmp_path, REQUESTS, command="node server.js"), rate=100, advise=False)
    assert (result.verdict, result.unchecked_cpu_limits) == (Verdict.UNKNOWN, ["shop/web"])


def test_headroom_gives_the_same_range(tmp_path):
    row = next(gxsim.headroom(load_shop(tmp_path, REQUESTS, MODEL, command="node server.js")).tables["load"].rows())
    assert (row["factor_low"], row["factor"], row["factor_high"]) == (3.75, 5, 9.5)


def test_plans_give_the_range_and_say_when_the_load_is_inside_it(tmp_path):
    idle = [{**MODEL["usage"][0], "workload": name, "cpu": "1m"} for name in ("cart", "db")]
    case = load_shop(tmp_path, REQUESTS, {"usage": [*MODEL["usage"], *idle]}, command="node server.js")
    rates = ("1%/month", "20%/month")
    near, far = (" ".join(caveats(gxsim.forecast(case, load=rate, horizon_days=365))) for rate in rates)
    assert ("3.8 to 9.5" in near, "uncertain" in near, "uncertain" in far) == (True, False, True)
    assert "3 to 7.6 times" in unwrapped(screen(gxsim.size(case, load="4x")))
    assert "likely 0.94 to 2.4" in unwrapped(screen(gxsim.headroom(gxsim.cluster(case).load(4))))


def test_a_cpu_time_that_the_model_states_gets_no_range(tmp_path):
    model = {"stations": [{"step": "shop/web", "cpuTime": "4ms"}]}
    case = load_shop(tmp_path, REQUESTS, model, [ONE_MINUTE], command="node server.js")
    result, row = gxsim.paths(case, advise=False), next(gxsim.headroom(case).tables["load"].rows())
    assert (result.bottleneck.saturation_rate, result.capacity_range) == (pytest.approx(250), None)
    assert (row["factor"], row["factor_low"]) == (5, None)
