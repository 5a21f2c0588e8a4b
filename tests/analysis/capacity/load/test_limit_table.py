"""The table of limits of ``headroom``, and the failures that stop a path, checked by arithmetic."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load.load_result import N_MINUS_1
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.simulation.results.overloads import Resource
from tests.support.answers import assert_fits_screen, screen
from tests.support.builders import document
from tests.support.cases import loads
from tests.support.cases.load import cpu_hpa, load_cluster, web
from tests.support.node_pools import DEFAULT_TOLERATIONS

THREE = ("a1", "a2", "a3")
MOVABLE = {"tolerations": DEFAULT_TOLERATIONS}
WEB = {"step": "shop/web", "serviceTime": "100ms", "servers": 2}
DB = {"step": "shop/db", "serviceTime": "50ms", "servers": 100, "pool": 3}


def pinned_to(node):
    return MOVABLE | {"nodeSelector": {"kubernetes.io/hostname": node}}


def shop(folder, *, db=MOVABLE, stations=(WEB, DB), path=(), users=({"name": "users", "rate": 30},)):
    """Build three pods of shop/web, which get 30 requests a second, and one of shop/db on a1."""
    paths = [{"name": "buy", "steps": ["shop/web", "shop/db"], "share": 1, **dict(path)}]
    model = document("Model", "requests", populations=list(users), paths=paths, stations=list(stations))
    objects = [*web(250, on=THREE, pod_spec=MOVABLE), *web(100, on=["a1"], key="shop/db", pod_spec=db)]
    return load_cluster(folder, *objects, model, nodes=THREE)


def list_limits(result, *columns):
    return [tuple(row[column] for column in columns) for row in result.tables["load_limits"].rows()]


@pytest.mark.slow
def test_each_limit_has_its_own_factors(tmp_path):
    result = gxsim.headroom(shop(tmp_path))
    assert list_limits(result, "resource", "objects", "used_percent", "factor", "node_down_factor", "basis") == [
        ("station", "shop/web", pytest.approx(50), 2.0, 1.33, "assumed rate"),
        ("CPU limit", "shop/web", pytest.approx(25), 4.0, 2.65, "measured usage"),
        ("connection pool", "shop/web", pytest.approx(100 / 6, rel=1e-4), 6.0, 4.0, "assumed rate"),
        ("CPU limit", "shop/db", pytest.approx(10), 10.0, 10.0, "measured usage"),
        ("station", "shop/db", pytest.approx(1.5), 66.0, 66.0, "assumed rate"),
    ]
    assert (result.verdict, result.load.outages) == (Verdict.OK, [])
    assert "at most" not in screen(result)


@pytest.mark.slow
@pytest.mark.parametrize(("used", "max_replicas", "expected"), [(500, 6, (4.0, False)), (100, 12, (30.0, True))])
def test_a_later_limit_counts_the_pods_that_its_hpa_adds(tmp_path, used, max_replicas, expected):
    """HPAs are followed up to 8x, where the second one has nine of its twelve pods."""
    objects = [*web(500, on=THREE, key="shop/api"), *web(used, on=THREE), cpu_hpa(max_replicas, 27, min_replicas=3)]
    result = gxsim.headroom(load_cluster(tmp_path, *objects, nodes=THREE, cpu="64"))
    assert list_limits(result, "factor", "lower_bound") == [(2.0, False), expected]


@pytest.mark.slow
def test_unknown_workers_make_the_factor_an_upper_bound(tmp_path):
    assert "at most 2 times" in screen(gxsim.headroom(shop(tmp_path, stations=[WEB])))


def test_the_remaining_replicas_take_the_load_of_a_failed_one(tmp_path):
    case = shop(tmp_path)
    placer = LoadPlacer(gxsim.place(case).state, case.model, case.profile, LoadScope())
    row = [limit.resource for limit in placer.meter.limits].index(Resource.WORKERS)
    assert [placer.measure(1.6, failed).saturation[row] for failed in ((), (1,))] == pytest.approx([0.8, 1.2])


@pytest.mark.slow
def test_the_trial_of_a_fix_may_reuse_failures_only_of_the_cluster_as_given(tmp_path):
    case = shop(tmp_path, db=pinned_to("a1"))
    result, sweep = gxsim.headroom(case), FailureSweep(SimulationStart(case))
    [(failure, damage)] = result.load.damages.items()
    assert (result.is_as_given, failure.name) == (True, "a1")
    assert damage.impacts == sweep.evaluate(failure).impacts
    assert not gxsim.headroom(case, growth="100%", usage=True).is_as_given


@pytest.mark.slow
def test_a_failure_that_stops_a_path_leads_and_the_factors_cover_the_others(tmp_path):
    result = gxsim.headroom(shop(tmp_path, db=pinned_to("a1")))
    (outage,), limit = result.tables["path_outages"].rows(), result.load.limits[N_MINUS_1]
    assert (outage["failure"], outage["paths"], outage["causes"]) == ("a1", "buy", "shop/db")
    assert (result.verdict, limit.factor, limit.failure.name) == (Verdict.AT_RISK, 1.33, "a2")
    assert screen(result).startswith("AT RISK  Losing a1 stops all requests.")
    assert_fits_screen(screen(result))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("given", "verdict"),
    [
        ({"stations": [WEB | {"hitRatio": 0.5}, DB]}, Verdict.AT_RISK),
        ({"path": {"inferred": ["shop/db"]}}, Verdict.WARNING),
        (
            {"path": {"steps": [], "tree": {"step": "shop/web", "calls": [{"step": "shop/db", "awaited": False}]}}},
            Verdict.OK,
        ),
    ],
    ids=["behind a cache", "inferred", "not awaited"],
)
def test_the_verdict_depends_on_whether_requests_need_the_lost_step(tmp_path, given, verdict):
    load = gxsim.headroom(shop(tmp_path, db=pinned_to("a1"), **given)).load
    assert load.verdict is verdict
    assert not any(outage.is_total for outage in load.outages)


@pytest.mark.slow
@pytest.mark.parametrize(("entries", "verdict"), [(["a2"], Verdict.AT_RISK), (["a2", "a3"], Verdict.WARNING)])
def test_locked_out_users_are_not_carried(tmp_path, entries, verdict):
    load = gxsim.headroom(shop(tmp_path, users=[{"name": node, "rate": 10, "edge": node} for node in entries])).load
    assert ([outage.failure.name for outage in load.outages], load.verdict) == (entries, verdict)


@pytest.mark.slow
def test_no_load_is_carried_if_every_node_failure_stops_a_path(tmp_path):
    model = document("Model", "requests", paths=[{"name": "buy", "steps": ["shop/a1", "shop/a2"], "share": 1}])
    nodes = THREE[:2]
    objects = [obj for node in nodes for obj in web(100, on=[node], key=f"shop/{node}", pod_spec=pinned_to(node))]
    result = gxsim.headroom(load_cluster(tmp_path, *objects, model, nodes=nodes))
    assert list_limits(result, "factor", "node_down_factor") == [(10.0, 0.0)]
    assert [row["factor"] for row in result.tables["load"].rows() if row["situation"] == N_MINUS_1] == [0.0]
    assert "any one of 2 nodes" in screen(result)


@pytest.mark.slow
def test_workloads_without_limits_show_how_busy_their_nodes_are(tmp_path):
    objects = [*web(500, on=THREE, limit=None), *web(500, on=THREE, limit=None, key="shop/api")]
    result = gxsim.headroom(load_cluster(tmp_path, *objects, nodes=THREE, cpu="4"))
    assert list_limits(result, "resource", "used_percent", "factor") == [("node CPU", 25.0, 4.0)]


@pytest.mark.parametrize("db", [(1, pinned_to("missing")), (0, {})], ids=["Pending", "scaled to 0"])
def test_no_load_is_offered_while_all_requests_fail(db):
    objects = [*loads.service(pod_spec={}), *loads.service("db", *db), loads.traffic(3, WEB, DB)]
    result = gxsim.headroom(loads.cluster(*objects))
    assert (result.verdict, result.load.down_paths) == (Verdict.OUTAGE, ["page"])
    assert "All requests fail now" in screen(result)
    assert "can carry" not in screen(result)


@pytest.mark.slow
def test_the_load_of_the_other_paths_is_offered_if_only_one_is_down():
    paths = [
        {"name": "page", "share": 0.5, "steps": ["shop/web"]},
        {"name": "order", "share": 0.5, "steps": ["shop/web", "shop/db"]},
    ]
    objects = [*loads.service(pod_spec={}), *loads.service("db", 0, {}), loads.traffic(3, WEB, DB, paths=paths)]
    result = gxsim.headroom(loads.cluster(*objects))
    assert (result.verdict, result.load.down_paths) == (Verdict.DEGRADED, ["order"])
    assert [str(cause) for cause in result.load.down_causes] == ["shop/db"]
    assert "Path order is down now" in screen(result)


@pytest.mark.slow
@pytest.mark.parametrize("factor", [1.0, 2.0])
def test_the_explorer_offers_no_load_while_all_requests_fail(factor):
    objects = [*loads.service(pod_spec={}), *loads.service("db", 0, {}), loads.traffic(3, WEB, DB)]
    explorer = gxsim.cluster(loads.cluster(*objects)).explore()
    explorer.view.value, explorer.load.value = "limits", factor
    assert repr(explorer).startswith("OUTAGE  All requests fail now")
