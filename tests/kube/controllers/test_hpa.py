"""HPAs in a run: the examples from the Kubernetes documentation, a slow reference implementation, and the reports."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.controllers.hpa.replica_calculator import PodTotals, Tolerances, recommend_by_pods
from gxsim.kube.state.autoscaling import SyncHistories
from gxsim.loader.case import Case
from gxsim.model.k8s.hpa import HpaMetric
from gxsim.model.spec.rates import request_rates, visits_by_step
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from tests.reference import autoscaler as twin
from tests.support import builders
from tests.support.cases.engine import compare
from tests.support.cases.web_app import autoscaler, live, node, pod, requesting, saved
from tests.support.messages import Like

Object = dict[str, Any]
SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
}
AVERAGE = {"type": "AverageValue", "averageValue": "10"}
RATE = {"type": "Pods", "pods": {"metric": {"name": "rps"}, "target": AVERAGE}}
MEMORY = {
    "type": "Resource",
    "resource": {"name": "memory", "target": {"type": "Utilization", "averageUtilization": 80}},
}
AT_ONCE = {"scaleDown": {"stabilizationWindowSeconds": 0}}
SENT_S = [*(np.arange(1200) / 20).tolist(), *(60 + np.arange(2400) / 40).tolist()]
BURST = [{"at": "10m", "duration": "10m", "factor": 3}]


def cpu(**target: object) -> Object:
    target = {"type": "AverageValue" if "averageValue" in target else "Utilization", **target}
    return {"type": "Resource", "resource": {"name": "cpu", "target": target}}


def scaler(*metrics: Object, least: int = 1, most: int = 100, **spec: object) -> Object:
    manifest = autoscaler(least, most)
    manifest["spec"] |= {"metrics": list(metrics), **spec}
    return manifest


def own(kind: str, **spec: object) -> Object:
    return builders.document(kind, "test", **spec)


def case(
    folder: Path,
    *objects: Object,
    replicas: int = 2,
    request: str = "100m",
    users: Object,
    station: Object | None = None,
    model: Object | None = None,
    horizon: str = "30m",
    faults: tuple[Object, ...] = (),
) -> Case:
    """Two nodes of 4 cores and the Deployment web, where a visit takes 5 ms of CPU and counts as the metric rps."""
    costs = {"cpuTime": "5ms", "rateMetrics": ["rps"]} if station is None else station
    spec = {
        "populations": [{"name": "all", "latitude": 0, "longitude": 0, "edge": "a", "source": "test", **users}],
        "paths": [{"name": "page", "steps": ["shop/web"], "share": 1, "source": "test"}],
        "stations": [{"step": "*", "serviceTime": "5ms", "servers": 100, "source": "test", **costs}],
    }
    has_web = any(obj["kind"] in ("Deployment", "StatefulSet") for obj in objects)
    web = [] if has_web else [requesting(request, replicas=replicas)]
    (folder / "model.json").write_text(json.dumps(own("Model", **spec | (model or {}))))
    (folder / "scenario.json").write_text(json.dumps(own("Scenario", horizon=horizon, faults=list(faults))))
    cluster = saved(folder, "cluster.json", node("a"), node("b"), SERVICE, *web, *objects)
    return resolve_case([cluster, folder / "model.json", folder / "scenario.json"])


def scalings(given: Case, *faults: Any) -> list[Object]:
    loss = RunSpec(faults=(*given.scenario.faults, *faults), horizon_s=given.scenario.horizon_s)
    return list(next(simulate_failures(given, (), [loss], ["scalings"])).tables["scalings"].rows())


def sizes(given: Case, *faults: Any) -> list[int]:
    return [row["replicas"] for row in scalings(given, *faults)]


def reasons(given: Case) -> list[str]:
    return [note.reason for note in gxsim.place(given).notes if note.subject == "HorizontalPodAutoscaler shop/web"]


# ---- "Horizontal Pod Autoscaling" and its walkthrough in the documentation of Kubernetes ----------------------------


@pytest.mark.parametrize(("milli", "after"), [(200, [8]), (50, [2]), (110, []), (90, []), (111, [5])])
def test_replicas_go_by_the_ratio_of_metric_and_target(tmp_path: Path, milli: int, after: list[int]) -> None:
    users = {"rate": 4 * milli / 5}
    assert sizes(case(tmp_path, scaler(cpu(averageValue="100m")), replicas=4, users=users)) == after


def test_the_walkthrough_ends_at_seven_replicas_and_goes_back_to_one(tmp_path: Path) -> None:
    users = {"rate": 122, "bursts": [{"at": "5m", "duration": "1h", "factor": 0}]}  # 305 % of 200m
    given = case(tmp_path, scaler(cpu(averageUtilization=50), most=10), replicas=1, request="200m", users=users)
    rows = scalings(given)
    assert [(row["replicas"], row["limited_by"]) for row in rows] == [(4, "policy"), (7, ""), (1, "minReplicas")]
    assert rows[0]["value"] == 305
    assert 585 <= rows[-1]["time_s"] <= 600


@pytest.mark.slow
def test_eighty_replicas_go_by_a_tenth_a_minute_and_below_forty_by_four(tmp_path: Path) -> None:
    policies = [
        {"type": "Pods", "value": 4, "periodSeconds": 60},
        {"type": "Percent", "value": 10, "periodSeconds": 60},
    ]
    given = scaler(RATE, behavior={"scaleDown": {"policies": policies}})
    rows = scalings(case(tmp_path, given, replicas=80, request="10m", users={"rate": 100}))
    assert [row["replicas"] for row in rows] == [72, 64, 57, 51, 45, 40, 36, 32, 28, 24, 20, 16, 12, 10]
    assert np.diff([row["time_s"] for row in rows]) == pytest.approx(60)


def test_the_metric_that_asks_for_most_decides(tmp_path: Path) -> None:
    (row,) = scalings(case(tmp_path, scaler(cpu(averageUtilization=70), RATE), users={"rate": 40}))
    assert (row["replicas"], row["reason"]) == (4, "pods metric rps above target")


@pytest.mark.parametrize(
    ("percent", "missing", "unready", "replicas"),
    [(100, 0, 0, 4), (100, 2, 0, 4), (60, 0, 2, 4), (150, 0, 2, 6), (10, 1, 0, 3), (40, 2, 0, 4), (10, 0, 2, 1)],
)
def test_missing_and_unready_pods_damp_a_change(percent: int, missing: int, unready: int, replicas: int) -> None:
    metric = HpaMetric(source="Resource", name="cpu", target_type="Utilization", target=50)
    groups = {"missing": PodTotals(missing, 100 * missing), "unready": PodTotals(unready, 100 * unready)}
    measured, tolerances = PodTotals(2, 200, 2 * percent), Tolerances(0.1, 0.1)
    recommendation = recommend_by_pods(metric, 2 + missing + unready, tolerances, measured=measured, **groups)
    assert recommendation is not None
    assert recommendation.replicas == replicas


# ---- the clock ------------------------------------------------------------------------------------------------------


def random_rules(rng: np.random.Generator) -> Object:
    policies = [
        {"type": kind, "value": int(rng.integers(1, most)), "periodSeconds": int(rng.choice([15, 40, 60, 200]))}
        for kind, most in (("Pods", 5), ("Percent", 100))
    ]
    return {
        "stabilizationWindowSeconds": int(rng.choice([0, 20, 60, 300])),
        "selectPolicy": str(rng.choice(["Max", "Min", "Disabled"], p=[0.45, 0.45, 0.1])),
        "policies": policies[: rng.integers(1, 3)],
    }


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(16))
def test_scalings_are_those_of_a_twin_that_syncs_every_15_seconds(tmp_path: Path, seed: int) -> None:
    rng = np.random.default_rng(seed)
    behavior = {"behavior": {"scaleUp": random_rules(rng), "scaleDown": random_rules(rng)}} if seed % 4 else {}
    manifest = scaler(cpu(averageUtilization=50), least=2, most=12, **behavior)
    changes = zip(rng.integers(0, 3000, 12).tolist(), rng.uniform(0.1, 3.0, 12).tolist(), strict=True)
    profile = [{"at": f"{at_s}s", "factor": factor} for at_s, factor in dict(changes).items()]
    given = case(tmp_path, manifest, replicas=4, users={"rate": 50, "profile": profile, "bursts": BURST}, horizon="1h")
    future = next(simulate_failures(given, (), [RunSpec(faults=(), horizon_s=3600.0)], ["scalings"]))

    def ratio(time_s: float, pods: int) -> float:
        return int(5 * float(request_rates(given.model.populations[0], np.array([time_s]), 0.0)[0]) / pods) / 50

    first_s = future.state.records.get_or_create(SyncHistories).by_key["shop/web"].phase_s
    rows = [row for row in future.tables["scalings"].rows() if row["replicas"] != row["replicas_before"]]
    expected = twin.scalings(manifest["spec"], 4, ratio, first_s=first_s, until_s=3600.0)
    assert [(round(row["time_s"], 3), row["replicas"]) for row in rows] == [(round(t, 3), n) for t, n in expected]


def test_a_year_in_which_no_decision_changes_takes_no_turn_of_the_clock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    profile = [{"at": f"{hour}:00", "factor": 1 + hour / 500} for hour in range(24)]
    given = case(tmp_path, scaler(RATE), users={"rate": 20, "profile": profile}, horizon="365d")
    times_s, settle = list[float](), Simulation.settle
    monkeypatch.setattr(Simulation, "settle", lambda run, **why: (times_s.append(run.env.now), settle(run, **why)))
    assert sizes(given) == []
    assert max(times_s) < 600


def test_a_profile_is_followed_every_day_also_after_a_long_pause(tmp_path: Path) -> None:
    profile = [{"at": "8:00", "factor": 2}, {"at": "20:00", "factor": 1}]
    users = {"rate": 20, "profile": profile, "bursts": [{"at": "0s", "duration": "2d", "factor": 0}]}
    result = gxsim.run(case(tmp_path, scaler(RATE, least=2), users=users, horizon="4d"))
    assert result.tables["scalings"].columns["replicas"] == [4, 2, 4, 2]


@pytest.mark.parametrize("stop_s", [5.0, 610.0, 1300.0])
def test_a_copy_of_the_state_goes_on_as_the_run_does(tmp_path: Path, stop_s: float) -> None:
    start = SimulationStart(case(tmp_path, scaler(RATE), users={"rate": 20, "bursts": BURST}))
    state = start.state.copy()
    timeline = compare(state, start.create_scheduler(state), stop_s, 1800.0, setup=Setup(model=start.case.model))
    assert sum(event.reason == "SuccessfulRescale" for event in timeline.events) == 3


@pytest.mark.parametrize("component", ["kube-apiserver", "kube-controller-manager"])
def test_nothing_is_scaled_while_the_control_plane_is_down(tmp_path: Path, component: str) -> None:
    fault = {"name": "down", "kind": "ComponentChaos", "action": "component-stop", "at": "9m", "duration": "5m"}
    fault |= {"parameters": {"component": component}}
    rows = scalings(case(tmp_path, scaler(RATE), users={"rate": 20, "bursts": BURST}, faults=(fault,)))
    assert 840 < rows[0]["time_s"] < 900


def test_no_recommendation_stands_while_the_api_server_is_away(tmp_path: Path) -> None:
    fault = {"name": "down", "kind": "ComponentChaos", "action": "component-stop", "at": "15m", "duration": "10m"}
    fault |= {"parameters": {"component": "kube-apiserver"}}
    model, users = {"controlPlane": {"leaderElection": False}}, {"rate": 20, "bursts": BURST}
    last = scalings(case(tmp_path, scaler(RATE), users=users, model=model, faults=(fault,)))[-1]
    assert (last["replicas"], 1500 < last["time_s"] < 1700) == (2, True)  # once it watches again, not 5m later


def test_an_autoscaler_undoes_the_operation_scale(tmp_path: Path) -> None:
    fault = {"name": "scale", "kind": "Operation", "action": "scale", "at": "10m", "parameters": {"replicas": 8}}
    fault |= {"selector": {"namespaces": ["shop"], "workloads": ["web"]}}
    (row,) = scalings(case(tmp_path, scaler(RATE), users={"rate": 20}, faults=(fault,)))
    assert (row["replicas_before"], row["replicas"], row["time_s"] < 616) == (8, 2, True)


def test_the_pods_that_a_lost_node_leaves_carry_its_share_and_ask_for_no_more(tmp_path: Path) -> None:
    given = case(tmp_path, scaler(cpu(averageUtilization=50), behavior=AT_ONCE), replicas=4, users={"rate": 40})
    assert sizes(given, node_stop_fault(["b"], 60.0, None)) == []


def test_no_cpu_is_known_while_the_metrics_server_is_down(tmp_path: Path) -> None:
    names = json.dumps([requesting("10m"), SERVICE]).replace('"web"', '"metrics-server"').replace("shop", "kube-system")
    deployment, service = json.loads(names)
    deployment["spec"]["template"]["spec"]["nodeSelector"] = {"name": "c"}
    host = node("c") | {"metadata": {"name": "c", "labels": {"name": "c"}}}
    web = requesting("100m", replicas=2)
    users = {"rate": 20, "bursts": BURST}
    given = case(tmp_path, web, host, deployment, service, scaler(cpu(averageUtilization=50)), users=users)
    assert scalings(given, node_stop_fault(["c"], 60.0, 900.0))[0]["time_s"] > 960


# ---- where the metric comes from ------------------------------------------------------------------------------------


def test_visits_go_by_shares_and_hit_ratios(tmp_path: Path) -> None:
    paths = [
        {"name": "page", "steps": ["nginx", "shop/web"], "share": 0.75, "source": "test"},
        {"name": "api", "steps": ["shop/web"], "share": 0.25, "source": "test"},
    ]
    model = {"paths": paths, "edges": [{"name": "nginx", "nodes": ["a"], "source": "test"}]}
    given = case(tmp_path, users={"rate": 1}, station={"hitRatio": 0.8}, model=model)
    assert visits_by_step(given.model) == pytest.approx({"nginx": 0.75, "shop/web": 0.75 * 0.2 + 0.25})


@pytest.mark.parametrize(
    "trace", ["time_s,rate\n0,20\n60,40\n120,0", "time_s\n" + "\n".join(map(str, SENT_S))], ids=["rates", "times"]
)
def test_a_trace_is_followed(tmp_path: Path, trace: str) -> None:
    (tmp_path / "trace.csv").write_text(trace)
    users = {"trace": {"file": "trace.csv"} | ({"rateColumn": "rate"} if "rate" in trace else {})}
    up, down = scalings(case(tmp_path, scaler(RATE), users=users))
    assert (up["replicas"], down["replicas"]) == (4, 1)
    assert 60 <= up["time_s"] <= 90


@pytest.mark.parametrize("target", [AVERAGE, {"type": "Value", "value": "20"}])
def test_an_external_metric_is_the_rate_of_the_whole_step(tmp_path: Path, target: Object) -> None:
    metric = {"type": "External", "external": {"metric": {"name": "rps"}, "target": target}}
    first = scalings(case(tmp_path, scaler(metric, most=4), users={"rate": 40}))[0]
    assert (first["recommended"], first["reason"]) == (4, "external metric rps(nil) above target")


def test_usage_grows_with_the_rate_and_a_snapshot_stays_until_that_changes(tmp_path: Path) -> None:
    usage = [{"namespace": "shop", "workload": "web", "cpu": "50m", "memory": "1Mi", "source": "test"}]
    pods = [pod(0), pod(1)]
    for running in pods:
        running["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "100m"}}
    snapshot = [live(requesting("100m", replicas=2)), live(scaler(cpu(averageUtilization=50))), *pods]
    rows = scalings(case(tmp_path, *snapshot, users={"rate": 7, "bursts": BURST}, station={}, model={"usage": usage}))
    assert [row["replicas"] for row in rows] == [4, 6, 2]
    assert rows[0]["time_s"] > 600


@pytest.mark.parametrize(
    ("target", "reason"),
    [
        ({"averageUtilization": 50}, "cpu container resource utilization (percentage of request) above target"),
        ({"averageValue": "50m"}, "cpu resource above target"),
    ],
)
def test_the_cpu_of_a_container_is_followed(tmp_path: Path, target: Object, reason: str) -> None:
    metric = {"type": "ContainerResource", "containerResource": cpu(**target)["resource"] | {"container": "web"}}
    (row,) = scalings(case(tmp_path, scaler(metric), users={"rate": 40}))
    assert (row["replicas"], row["reason"]) == (4, reason)


def test_a_pod_uses_no_more_than_its_limit(tmp_path: Path) -> None:
    web = requesting("100m", replicas=2)
    web["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"cpu": "100m"}
    rows = scalings(case(tmp_path, web, scaler(cpu(averageUtilization=80)), users={"rate": 100}))
    assert [(row["value"], row["replicas"]) for row in rows] == [(100, 3), (100, 4), (100, 5), (100, 7)]


def test_autoscaling_v1_and_the_default_metric_go_by_cpu(tmp_path: Path) -> None:
    old = autoscaler(1) | {"apiVersion": "autoscaling/v1"}
    old["spec"]["targetCPUUtilizationPercentage"] = 60
    assert [sizes(case(tmp_path, one, users={"rate": 48})) for one in (old, autoscaler(1))] == [[4], [3]]


def test_beside_an_unknown_metric_the_replicas_of_the_start_stay(tmp_path: Path) -> None:
    assert sizes(case(tmp_path, scaler(RATE, MEMORY), replicas=3, users={"rate": 20, "bursts": BURST})) == [6, 3]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("manifest", "options", "why"),
    [
        (scaler(MEMORY), {}, "memory ..."),
        (scaler(RATE), {"station": {}}, "rps ...rateMetrics"),
        (scaler(RATE), {"users": {"rate": 0}}, "no request rate ... all"),
        (autoscaler(), {"station": {}}, "...cpuTime..."),
        (autoscaler(), {"request": "0"}, "...CPU request..."),
        (live(autoscaler()), {}, "...autoscaling/v2..."),
        (live(scaler({"type": "Pods"})), {}, "...autoscaling/v2..."),
    ],
)
def test_an_autoscaler_whose_metric_is_unknown_stays_and_is_listed(
    tmp_path: Path, manifest: Object, options: Object, why: str
) -> None:
    given = case(tmp_path, manifest, **{"users": {"rate": 500}} | options)
    assert sizes(given) == []
    assert reasons(given) == [Like(f"...minReplicas and maxReplicas...: {why}")]


# ---- reports --------------------------------------------------------------------------------------------------------


def test_scalings_show_what_limits_an_autoscaler(tmp_path: Path) -> None:
    result = gxsim.run(case(tmp_path, scaler(RATE, most=6), request="2", users={"rate": 30, "bursts": BURST}))
    rows = list(result.tables["scalings"].rows())
    assert (rows[0]["replicas_before"], rows[0]["replicas"], rows[0]["from_start"]) == (2, 3, True)
    (limited,) = (row for row in rows if row["limited_by"] == "maxReplicas")
    assert (int(limited["time_s"]), limited["replicas"], limited["recommended"], limited["pending"]) == (602, 6, 9, 2)
    assert "2 Insufficient cpu" in limited["why_pending"]
    assert (int(rows[-1]["time_s"]), rows[-1]["replicas"]) == (1487, 3)
    assert result.tables["events"].columns["message"].count("New size: 3; reason: All metrics below target") == 1


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_pods_that_an_autoscaler_takes_away_are_not_lost(tmp_path: Path, kind: str) -> None:
    web, manifest = requesting("100m", replicas=4) | {"kind": kind}, scaler(RATE)
    manifest["spec"]["scaleTargetRef"]["kind"] = kind
    tables = gxsim.run(case(tmp_path, web, manifest, users={"rate": 20, "bursts": BURST})).tables
    assert tables["scalings"].columns["replicas"] == [2, 4, 6, 2]
    assert (len(tables["pods"]), tables["services"].columns["degraded_s"]) == (0, [0.0])


@pytest.mark.slow
def test_lose_says_what_autoscalers_do_after_the_loss(tmp_path: Path) -> None:
    answer = gxsim.lose(case(tmp_path, scaler(RATE), request="1", users={"rate": 20, "bursts": BURST}), "b")
    assert answer.scalings.columns["replicas"] == [4, 6, 2]
    assert 2 in answer.scalings.columns["pending"]
