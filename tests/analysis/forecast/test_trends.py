"""Forecasts from measured history, without a Model."""

import math

import numpy as np
import pytest

import gxsim
from gxsim.analysis.core.verdict import Verdict
from tests.support.answers import screen
from tests.support.builders import container, document
from tests.support.cases.load import END_S, load_cluster, usage_csv, web
from tests.support.cases.usage import GI, answer, database
from tests.support.figures import plotted_lines


def volume_case(folder, *objects, now_gib, per_day_gib=1, days=4, pvc="data-db-0"):
    labels = {"__name__": "kubelet_volume_stats_used_bytes", "namespace": "shop", "persistentvolumeclaim": pvc}
    values = [[END_S + 3600 * hour, str((now_gib + per_day_gib * hour / 24) * GI)] for hour in range(-24 * days, 1)]
    return load_cluster(folder, *database("a1"), *objects, usage=answer({"metric": labels, "values": values}))


def forecast(case, **options):
    return gxsim.forecast(case, paths=100, horizon_days=400, **options)


def dates(result):
    rows = result.tables["trends"].rows()
    return {(row["kind"], row["object"]): row["probable_days"] for row in rows if row["probable_days"] is not None}


def full_days(result):
    return next(row["p50_full_days"] for row in result.tables["disks"].rows() if row["kind"] == "volume")


def test_a_measured_volume_feeds_the_storage_simulation(tmp_path):
    result = forecast(volume_case(tmp_path, now_gib=97))
    assert dates(result) == {("volume", "shop/data-db-0"): pytest.approx(3)}
    assert (result.verdict, full_days(result)) == (Verdict.AT_RISK, pytest.approx(3))
    assert result.outages[0].fails == ("shop/db",)
    assert "2 to 4 days" in screen(result).splitlines()[0]


def test_a_run_starts_from_the_measured_level(tmp_path):
    case = volume_case(tmp_path, document("Scenario", "idle", horizon="20m"), now_gib=99.99)
    assert gxsim.run(case).verdict is Verdict.PERMANENT_OUTAGE


@pytest.mark.parametrize("command", [forecast, gxsim.check])
def test_levels_that_match_no_pvc_are_a_gap(tmp_path, command):
    result = command(volume_case(tmp_path, now_gib=97, pvc="other"))
    assert [gap.reason.value for gap in result.beginning.gaps] == ["unread-disks"]
    assert screen(result).startswith("UNKNOWN")


def test_configured_growth_starts_from_the_measured_level(tmp_path):
    growth = {"name": "data", "namespace": "shop", "workload": "db", "perDay": ["2Gi", "2Gi"], "source": "plan"}
    result = forecast(volume_case(tmp_path, document("Model", "growth", growth=[growth]), now_gib=80))
    assert (full_days(result), result.is_trend_first) == (10, False)


@pytest.mark.parametrize(("options", "verdict"), [({"days": 1}, Verdict.UNKNOWN), ({"per_day_gib": 0}, Verdict.OK)])
def test_short_or_flat_history_gives_no_date(tmp_path, options, verdict):
    result = forecast(volume_case(tmp_path, now_gib=97, **options))
    assert (result.verdict, dates(result)) == (verdict, {})
    assert screen(result).startswith(verdict.name)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("now_gib", "per_day_gib", "warns"), [(88, 1, True), (70, 1, False), (95, 0, False), (100, 0, True)]
)
def test_check_warns_two_weeks_ahead(tmp_path, now_gib, per_day_gib, warns):
    findings = gxsim.check(volume_case(tmp_path, now_gib=now_gib, per_day_gib=per_day_gib)).all_findings
    assert [finding.object for finding in findings if finding.rule == "disk-full"] == ["shop/data-db-0"] * warns


@pytest.mark.slow_variations
@pytest.mark.parametrize("options", [{}, {"load": "2%/month"}])
def test_a_leak_leads_the_forecast(tmp_path, options):
    objects = web(None, on=["a1"], containers=[container(resources={"limits": {"cpu": "1", "memory": "1000Mi"}})])
    result = forecast(
        load_cluster(tmp_path, *objects, usage=usage_csv(7, web_0=lambda day: (50, 340 + 60 * day))), **options
    )
    assert dates(result) == {("memory", "shop/web"): pytest.approx(4)}
    assert (result.verdict, result.is_trend_first) == (Verdict.AT_RISK, True)
    lines = plotted_lines(result.plot())
    days, peaks_gib = lines["probable peak"].get_data()
    assert np.interp(lines["limit"].get_ydata()[0], peaks_gib, days) == pytest.approx(4)
    assert lines["measured"].get_ydata()[-1] == pytest.approx(760 / 1024, rel=0.01)


@pytest.mark.slow
def test_a_small_growing_workload_is_not_hidden_by_a_large_one(tmp_path):
    def growing(day):
        return (335 + 10 * day) * math.sin(math.pi * day) ** 2, 100  # 400m at the last noon

    objects = [*web(None, on=["a1", "b1"]), *web(None, on=["c1"], key="shop/big", limit=None)]
    usage = usage_csv(7, web_0=growing, web_1=growing, big_0=lambda day: (3000, 100))
    days = dates(forecast(load_cluster(tmp_path, *objects, usage=usage, cpu="32")))
    assert days == pytest.approx({("load-n-1", "shop/web"): 10, ("load", "shop/web"): 60}, rel=0.05)


def daily_series(metric, levels_gib, **labels):
    values = [[END_S + 86_400 * day, str(gib * GI)] for day, gib in enumerate(levels_gib, 1 - len(levels_gib))]
    return {"metric": {"__name__": metric, **labels}, "values": values}


def filling(case):
    return [finding.object for finding in gxsim.check(case).all_findings if finding.rule == "disk-full"]


@pytest.mark.parametrize(("base_gib", "warns"), [(93, True), (20, False)])
def test_fluctuation_near_the_limit_is_not_ok(tmp_path, base_gib, warns):
    levels = [base_gib + extra for extra in (0, 3, 2, 1, 4, 3, 1, 4, 3, 2)]
    used = daily_series("kubelet_volume_stats_used_bytes", levels, namespace="shop", persistentvolumeclaim="data-db-0")
    case = load_cluster(tmp_path, *database("a1"), usage=answer(used))
    result = forecast(case)
    assert (result.verdict, dates(result)) == (Verdict.WARNING if warns else Verdict.OK, {})
    assert result.trends.limits[0].reach_days < 400
    assert filling(case) == ["shop/data-db-0"] * warns


def test_a_node_disk_is_limited_by_its_eviction_threshold(tmp_path):
    usage = answer(
        daily_series("node_filesystem_size_bytes", [100] * 7, node="a1", mountpoint="/"),
        daily_series("node_filesystem_avail_bytes", range(26, 19, -1), node="a1", mountpoint="/"),
    )
    model = document("Model", "kubelet", kubelet={"nodefsAvailable": 0.1})
    case = load_cluster(tmp_path, *database("a1"), model, usage=usage)
    result = forecast(case)
    assert dates(result) == {("node", "a1"): pytest.approx(10)}
    assert pytest.approx(20) in [row["p50_full_days"] for row in result.tables["disks"].rows()]
    assert filling(case) == ["a1"]
