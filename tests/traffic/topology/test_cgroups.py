"""The CPU time of visits, and the quotas and nodes that limit it."""

import numpy as np
import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import resolve_case
from gxsim.traffic.capacity import compute_capacity
from gxsim.traffic.run import run_traffic
from gxsim.traffic.topology.routes import plan_traffic
from gxsim.traffic.vectorized.tally import VISITS, WAIT
from gxsim.util.kernels.histogram import quantile
from gxsim.util.rng import Streams
from tests.support import builders
from tests.support.cases.call_trees import app, call, plan_shop, station, write_shop

WEB, BOTH = {"tree": call("web")}, {"tree": call("web", call("api"))}
WAITING = station("*", "50ms", servers=64)
ALIAS = builders.service("shop/api", selector={"app": "web"})


def usage(cpu):
    return [{"namespace": "shop", "workload": "*", "cpu": cpu, "memory": "100Mi"}]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "path", "visit_ms"),
    [
        (app("web", 3), WEB, 30),
        (app("web", 3, kind="StatefulSet"), WEB, 30),
        (app("web", 3, kind="StatefulSet", selector={"statefulset.kubernetes.io/pod-name": "web-0"}), WEB, 10),
        ([*app("web", 3), ALIAS], BOTH, 15),
        ([*app("web", 3), ALIAS], {"tree": call("web", call("api", cpuTime="10ms"))}, 20),
    ],
)
def test_cpu_time_is_the_usage_of_the_selected_pods_per_visit(tmp_path, objects, path, visit_ms):
    plan, _ = plan_shop(write_shop(tmp_path, objects, path, [WAITING], usage=usage("200m")))
    assert 1000 * plan.stops[0].cpu.visit_s == pytest.approx(visit_ms)


def test_each_workload_of_a_service_keeps_its_own_cost(tmp_path):
    stable, service = app("web", limit=0.5)
    pod = stable["spec"]["template"]["spec"]
    canary = builders.workload("Deployment", "shop/canary", labels={"app": "web", "track": "canary"}, pod_spec=pod)
    used = [usage(cpu)[0] | {"workload": name} for name, cpu in (("web", "100m"), ("canary", "400m"))]
    plan, timeline = plan_shop(write_shop(tmp_path, [stable, canary, service], WEB, [WAITING], usage=used))
    visit_s = plan.stops[0].cpu.visit_s
    assert sorted(visit_s) == pytest.approx([0.01, 0.04])
    assert compute_capacity(plan).saturation_rate[0] == pytest.approx(20 * 500 / 400)
    waits_s = run_traffic(plan.model, timeline, Streams(1)).tally.replicas[0][WAIT].sum(axis=1)
    assert waits_s[visit_s.argmax()] > 10 * waits_s[visit_s.argmin()]


@pytest.mark.slow
def test_the_base_of_a_series_uses_quota_but_is_no_cost_of_a_visit(tmp_path):
    rows = ["time,namespace,workload,cpu"]
    for hour, load in enumerate([1] * 12 + [4] * 12):
        time = 1_700_000_000 + 3600 * hour
        rows += [f"{time},shop,web,{300 + 100 * load}m", f"{time},shop,api,{100 * load}m"]
    (tmp_path / "usage.csv").write_text("\n".join(rows))
    file = write_shop(tmp_path, [*app("web", limit=1), *app("api")], WEB, [WAITING])
    plan, _ = plan_shop([file, tmp_path / "usage.csv"])
    assert plan.stops[0].cpu.visit_s == pytest.approx(0.4 / 20)
    assert compute_capacity(plan).saturation_rate[0] == pytest.approx(0.7 / 0.02)


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "changes"), [(40, {}), (None, {"load": "2x"}), (None, {"scale": "shop/web=5"})])
def test_a_question_does_not_change_the_cost_of_a_visit(tmp_path, rate, changes):
    file = write_shop(tmp_path, app("web", 2), WEB, [WAITING], usage=usage("100m"))
    answer = gxsim.paths(apply_changes(resolve_case(file), changes), rate=rate, advise=False)
    assert answer.traffic.plan.stops[0].cpu.visit_s == pytest.approx(0.01)


def test_usage_belongs_to_the_rate_before_a_load_factor(tmp_path):
    plan, timeline = plan_shop(write_shop(tmp_path, app("web"), WEB, [WAITING], usage=usage("100m")))
    assert plan_traffic(plan.model, timeline, load_factor=2).stops[0].cpu.visit_s == pytest.approx(0.1 / 10)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("limit", "cores", "binds"), [(2, 8, False), (None, 8, False), (0.3, 8, True), (2, 1, True)])
def test_only_cpu_that_may_run_out_needs_the_event_loop(tmp_path, limit, cores, binds):
    stations = [WAITING | {"cpuTime": "5ms"}]
    plan, _ = plan_shop(write_shop(tmp_path, app("web", limit=limit), WEB, stations, cores=[cores]))
    assert plan.needs_event_loop == binds


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "low_s", "high_s"), [("6ms", 0.0058, 0.0062), ("35ms", 0.205, 0.305)])
def test_a_request_runs_at_full_speed_until_the_quota_is_used(tmp_path, cpu, low_s, high_s):
    stations = [station("web", cpu, scv=0, cpuBound=True)]
    plan, timeline = plan_shop(write_shop(tmp_path, app("web", limit=0.1), WEB, stations, rate=0.1, horizon="10m"))
    tally = run_traffic(plan.model, timeline, Streams(1)).tally
    assert low_s < quantile(tally.histograms.sum(axis=(0, 1)), 0.5) < high_s


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "path", "time", "saturation"),
    [
        pytest.param(app("web", limit=0.2), WEB, "50ms", 10, id="limit"),
        pytest.param(app("web", limit=0.2), WEB, "100us", 10, id="background work"),
        pytest.param([*app("web", limit=0.4), ALIAS], BOTH, "50ms", 10, id="two Services of one pod"),
        pytest.param([*app("web"), *app("api", request="30m")], BOTH, "20ms", 25, id="two pods of one node"),
    ],
)
def test_throughput_ends_where_the_cpu_does(tmp_path, objects, path, time, saturation):
    stations = [station("*", time, scv=0, servers=8, holds=True, cpuTime="20ms")]
    file = write_shop(tmp_path, objects, path, stations, rate=1.5 * saturation, cores=[1], horizon="40s")
    answer = gxsim.paths(file, advise=False)
    tally, bottleneck = answer.traffic.tally, next(iter(answer.tables["saturation"].rows()))
    assert (bottleneck["limit"], bottleneck["saturation_rate"]) == ("CPU", pytest.approx(saturation))
    assert np.sum(tally.replicas[0][VISITS]) / tally.last_s[0][0] == pytest.approx(saturation, rel=0.03)
    assert answer.tables["growing_queues"].columns["limit"][0] == "CPU"


@pytest.mark.slow_variations
@pytest.mark.parametrize(("fields", "saturation"), [({}, 400), ({"servers": 1}, 100), ({"holds": True}, 100)])
def test_workers_limit_a_cpu_bound_station_that_has_any(tmp_path, fields, saturation):
    stations = [station("web", "10ms", cpuBound=True, **fields)]
    plan, _ = plan_shop(write_shop(tmp_path, app("web", limit=4), WEB, stations))
    assert compute_capacity(plan).saturation_rate[0] == pytest.approx(saturation)


@pytest.mark.slow
@pytest.mark.parametrize(("work", "latency_s"), [("finished", 2.0), ("resumed", 3.0), ("restarted", 3.5), ("lost", 0)])
def test_a_pause_interrupts_a_computing_request(tmp_path, work, latency_s):
    changes = [{"at": "1500ms", "duration": "1s", "work": work}]
    stations = [station("web", "2s", scv=0, servers=2, cpuTime="1s", changes=changes)]
    users = [{"name": "one", "trace": {"times": ["1s"]}}]
    plan, timeline = plan_shop(write_shop(tmp_path, app("web"), WEB, stations, cores=[1], populations=users))
    assert plan.stops[0].may_wait_for_cpu
    assert run_traffic(plan.model, timeline, Streams(1)).tally.latency_s.sum() == pytest.approx(latency_s)


@pytest.mark.slow
def test_a_long_overload_keeps_a_bounded_backlog_and_still_fails(tmp_path, monkeypatch):
    monkeypatch.setattr("gxsim.traffic.loop.build.MIN_BACKLOG", 1)
    monkeypatch.setattr("gxsim.traffic.loop.build.MAX_CALLS", 400)
    path, stations = WEB | {"answerTimeout": "1s"}, [station("web", "20ms", servers=4, cpuBound=True)]
    tables = gxsim.paths(write_shop(tmp_path, app("web", limit=0.2), path, stations, horizon="2m"), advise=False).tables
    assert max(tables["paths"].columns["answered_percent"]) < 3
    assert tables["growing_queues"].columns["served_rate"][0] == pytest.approx(10, rel=0.1)
