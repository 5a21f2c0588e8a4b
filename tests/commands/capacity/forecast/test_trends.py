"""Forecasts from measured history, without a Model."""

import math

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from tests.support.answers import grid_rows, screen, unwrapped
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
    assert "about 3 days" in screen(result).splitlines()[0]


def test_a_run_starts_from_the_measured_level(tmp_path):
    case = volume_case(tmp_path, document("Scenario", "idle", horizon="20m"), now_gib=99.99)
    assert gxsim.run(case).verdict is Verdict.PERMANENT_OUTAGE


@pytest.mark.parametrize("command", [forecast, gxsim.check])
def test_levels_that_match_no_pvc_are_a_gap(tmp_path, command):
    result = command(volume_case(tmp_path, now_gib=97, pvc="other"))
    assert "unread-disks" in [gap.reason.value for gap in result.beginning.gaps]
    assert screen(result).startswith("UNKNOWN")


def test_configured_growth_starts_from_the_measured_level(tmp_path):
    growth = {"name": "data", "namespace": "shop", "workload": "db", "perDay": ["2Gi", "2Gi"], "source": "plan"}
    result = forecast(volume_case(tmp_path, document("Model", "growth", growth=[growth]), now_gib=80))
    assert (full_days(result), result.is_trend_first) == (10, False)


@pytest.mark.parametrize(
    ("options", "verdict"),
    [
        ({"now_gib": 94, "days": 1}, Verdict.UNKNOWN),
        ({"now_gib": 94, "per_day_gib": 0}, Verdict.OK),
        ({"now_gib": 95, "per_day_gib": 0}, Verdict.WARNING),
    ],
)
def test_short_or_flat_history_gives_no_date(tmp_path, options, verdict):
    result = forecast(volume_case(tmp_path, **options))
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
    if result.origin:  # A plan has a calendar.
        days = (days - np.datetime64(result.origin)) / np.timedelta64(1, "D")
    assert np.interp(lines["limit"].get_ydata()[0], peaks_gib, days) == pytest.approx(4, abs=1e-3)
    assert lines["measured"].get_ydata()[-1] == pytest.approx(760 / 1024, rel=0.01)


@pytest.mark.slow
def test_a_small_growing_workload_is_not_hidden_by_a_large_one(tmp_path):
    def growing(day):
        return (335 + 10 * day) * math.sin(math.pi * day) ** 2, 100  # 400m at the last noon

    objects = [*web(None, on=["a1", "b1"]), *web(None, on=["c1"], key="shop/big", limit=None)]
    usage = usage_csv(7, web_0=growing, web_1=growing, big_0=lambda day: (3000, 100))
    result = forecast(load_cluster(tmp_path, *objects, usage=usage, cpu="32"))
    assert dates(result) == pytest.approx({("load-n-1", "shop/web"): 10, ("load", "shop/web"): 60}, rel=0.05)
    limit = result.trends.reached[1]
    assert (limit.enters_range_within(30), limit.enters_range_within(40)) == (False, True)  # 1.88x after 35 days
    assert f"{limit.capacity_range.describe(' to ')} times" in unwrapped(screen(result, verbose=True))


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


def pvc_series(metric, levels_gib):
    return daily_series(
        f"kubelet_volume_stats_{metric}", levels_gib, namespace="shop", persistentvolumeclaim="data-db-0"
    )


def test_a_volume_that_was_full_is_a_warning(tmp_path):
    used = pvc_series("used_bytes", [40, 40, 40, 100, 40, 40, 40, 40])
    result = forecast(load_cluster(tmp_path, *database("a1"), usage=answer(used)))
    assert result.verdict is Verdict.WARNING
    assert [(limit.level, limit.peak_share) for limit in result.trends.near] == [(40 * GI, 1)]


def test_an_ok_lists_the_fullest_objects_and_the_unmeasured_pvcs(tmp_path):
    logs = web(None, on=["a1"], pod_spec={"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "logs"}}]})
    result = forecast(volume_case(tmp_path, *logs, now_gib=60, per_day_gib=0))
    assert (result.verdict, result.trends.unmeasured_pvcs) == (Verdict.OK, ["shop/logs"])
    assert [*grid_rows(render(result).table)[0].values()][:3] == ["PVC shop/data-db-0", "60Gi of 100Gi", "60%"]


def test_inodes_run_out_before_bytes(tmp_path):
    inodes = np.arange(90, 97) * 1000 / GI
    series = pvc_series("used_bytes", [10] * 7), pvc_series("inodes_used", inodes), pvc_series("inodes", [1e5 / GI] * 7)
    result = forecast(load_cluster(tmp_path, *database("a1"), usage=answer(*series)))
    assert (result.verdict, dates(result)) == (Verdict.AT_RISK, {("volume-inodes", "shop/data-db-0"): pytest.approx(4)})


def test_the_inodes_of_a_node_are_limited_by_its_eviction_threshold(tmp_path):
    levels = {"size_bytes": [100] * 7, "avail_bytes": [80] * 7, "files": [100] * 7, "files_free": range(21, 14, -1)}
    series = [daily_series(f"node_filesystem_{name}", levels[name], node="a1", mountpoint="/") for name in levels]
    model = document("Model", "kubelet", kubelet={"inodesFree": 0.05})
    result = forecast(load_cluster(tmp_path, *database("a1"), model, usage=answer(*series)))
    assert dates(result) == {("node-inodes", "a1"): pytest.approx(10)}


def memory_case(folder, mib_by_day, limit="1000Mi", pods=1):
    resources = {"limits": {"cpu": "1", "memory": limit} if limit else {"cpu": "1"}, "requests": {"cpu": "100m"}}
    objects = web(None, on=["a1"] * pods, containers=[container(resources=resources)])
    series = {f"web_{pod}": lambda day: (50, mib_by_day(day)) for pod in range(pods)}
    return load_cluster(folder, *objects, usage=usage_csv(7, 900, **series))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("mib_by_day", "verdict"),
    [
        (lambda day: 200 + 200 * (day % 2 if day < 4 else day - 4), Verdict.AT_RISK),
        (lambda day: 200 + 395 * (day % 2), Verdict.WARNING),
        (lambda day: 200 + 300 * (day % 2), Verdict.OK),
        (lambda day: 400 if day < 6.965 else 100 + 16_000 * (day - 6.965), Verdict.OK),
    ],
    ids=["leak to a new high", "teeth near the limit", "teeth far from it", "first hour after a restart"],
)
def test_restarts_do_not_hide_the_peaks_of_memory(tmp_path, mib_by_day, verdict):
    assert forecast(memory_case(tmp_path, mib_by_day)).verdict is verdict


def test_pods_without_limits_fill_their_node_together(tmp_path):
    case = memory_case(tmp_path, lambda day: 1000 + 100 * day, limit=None, pods=3)
    free_mib = case.cluster.nodes[0].allocatable["memory"] / 2**20 - 3 * 1700
    assert dates(forecast(case))["node-memory", "a1"] == pytest.approx(free_mib / 300)


def test_usage_that_matches_no_workload_is_bad_input(tmp_path):
    case = load_cluster(tmp_path, *web(None), usage=usage_csv(1, other_0=lambda day: (50, 100)))
    with pytest.raises(gxsim.ScenarioError, match="no series matches a workload"):
        forecast(case)


def test_usage_of_several_clusters_is_bad_input(tmp_path):
    labels = {"resource": "cpu", "namespace": "shop", "pod": "web-5d9c-0", "container": "main"}
    values = [[END_S - 3600, "0.1"], [END_S, "0.1"]]
    series = [{"metric": labels | {"cluster": name}, "values": values} for name in ("prod", "staging")]
    with pytest.raises(gxsim.ScenarioError, match="mix several clusters"):
        forecast(load_cluster(tmp_path, *web(None), usage=answer(*series)))


@pytest.mark.parametrize("options", [{}, {"growth": "1%/year"}])
def test_trends_are_steps_with_and_without_a_rate(tmp_path, options):
    def list_steps(case):
        rows = forecast(case, **options).tables["plan_steps"].rows()
        return [(row["kind"], row["subject"], row["month"]) for row in rows if row["demand"] is None]

    assert list_steps(volume_case(tmp_path, now_gib=40)) == [("storage", "shop/data-db-0", 1)]  # 85Gi in 45 days
    leak = memory_case(tmp_path, lambda day: 700 + 20 * day)
    assert list_steps(leak) == [("decide", "shop/web", 0)]
