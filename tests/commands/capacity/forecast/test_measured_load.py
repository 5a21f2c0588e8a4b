"""Plans at the measured rate of the load, and plans that it outgrows."""

import math

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support.answers import screen
from tests.support.cases.load import load_cluster, usage_csv, web


def traffic(percent, peak_milli=400, days=28):
    """Return a pod's usage by day, with quiet nights and weekends. It peaks at *peak_milli* today."""

    def usage(day):
        cycle = math.sin(math.pi * day) ** 2 * (0.6 if day % 7 >= 5 else 1) * (1 + 0.005 * math.sin(17 * int(day)))
        return peak_milli * cycle * (1 + percent / 100) ** ((day - days) / 30.4375), 100

    return usage


def growing_case(folder, percent, peak_milli=400, days=28):
    pod = traffic(percent, peak_milli, days)
    usage = usage_csv(days, 4 * 3600, web_0=pod, web_1=pod)
    return load_cluster(folder, *web(None, on=["a1", "b1"]), usage=usage, nodes=["a1", "b1", "c1"])


def forecast(case, **options):
    return gxsim.forecast(case, horizon_days=92, **options)


@pytest.mark.slow_variations
@pytest.mark.parametrize("load", ["measured", "shop=measured", "shop/web = Measured"])
def test_the_plan_follows_the_measured_rate(tmp_path, load):
    result = forecast(growing_case(tmp_path, 10, peak_milli=100), load=load)
    assert result.load_growth.measured_rate.percent == pytest.approx(10, abs=1)
    assert [row["demand"] for row in result.tables["pool_months"].rows()][3] == pytest.approx(1.1**3, rel=0.03)
    assert (result.verdict, result.trends.unplanned) == (Verdict.OK, [])


@pytest.mark.slow_variations
@pytest.mark.parametrize(("percent", "days"), [(0, 28), (10, 1)])
def test_without_clear_growth_the_plan_is_unknown(tmp_path, percent, days):
    result = forecast(growing_case(tmp_path, percent, days=days), load="measured")
    assert (result.verdict, result.plan.rate.percent) == (Verdict.UNKNOWN, 0)
    assert "--load" in screen(result)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("options", "peak_milli", "verdict"),
    [
        ({"growth": "1%/month"}, 450, Verdict.AT_RISK),
        ({"load": "1%/month"}, 450, Verdict.AT_RISK),
        ({"load": "1%/month"}, 100, Verdict.WARNING),
    ],
)
def test_a_lower_rate_does_not_hide_the_measured_one(tmp_path, options, peak_milli, verdict):
    result = forecast(growing_case(tmp_path, 10, peak_milli), **options)
    [growth] = result.trends.unplanned
    assert (growth.planned_percent, growth.measured.percent) == pytest.approx((1, 10), abs=1)
    assert result.verdict is verdict
    assert "--load measured" in screen(result)


def test_a_higher_rate_covers_the_measured_one(tmp_path):
    result = forecast(growing_case(tmp_path, 5), growth="20%/quarter")
    assert (result.verdict, result.trends.unplanned) == (Verdict.OK, [])


@pytest.mark.slow
def test_the_rate_of_one_namespace_does_not_cover_another(tmp_path):
    objects = [*web(None, on=["a1"]), *web(None, on=["b1"], key="blog/front")]
    usage = usage_csv(28, 4 * 3600, web_0=traffic(5), front_0=traffic(5, 50)).replace("shop/front", "blog/front")
    result = forecast(load_cluster(tmp_path, *objects, usage=usage), growth="shop=10%/month")
    assert [(growth.measured.name, growth.planned_percent) for growth in result.trends.unplanned] == [("blog/front", 0)]


@pytest.mark.slow
def test_a_high_rate_for_a_small_namespace_does_not_cover_the_total(tmp_path):
    objects = [*web(None, on=["a1"]), *web(None, on=["b1"], key="blog/front")]
    usage = usage_csv(28, 4 * 3600, web_0=traffic(5), front_0=traffic(5, 50)).replace("shop/front", "blog/front")
    result = forecast(load_cluster(tmp_path, *objects, usage=usage), growth="blog=18%/month")
    growth = result.trends.unplanned[0]
    assert (growth.measured.name, growth.planned_percent) == ("", pytest.approx(18 * 50 / 450, abs=0.1))


def test_a_constant_workload_does_not_dilute_the_planned_rate(tmp_path):
    objects = [*web(None, on=["a1"]), *web(None, on=["b1"], key="blog/front")]
    usage = usage_csv(28, 4 * 3600, web_0=traffic(10), front_0=lambda day: (200, 100))
    case = load_cluster(tmp_path, *objects, usage=usage.replace("shop/front", "blog/front"))
    assert forecast(case, growth="shop=11%/month").trends.unplanned == []


def test_no_trend_names_the_rate_that_it_cannot_exclude(tmp_path):
    result = forecast(growing_case(tmp_path, 0))
    [rate] = [limit.rate for limit in result.trends.limits if limit.rate]
    assert (result.verdict, rate.percent) == (Verdict.OK, 0)
    assert 0 < rate.max_percent < 5
    assert f"{rate.max_percent:g}% a month" in screen(result)
