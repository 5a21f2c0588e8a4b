"""The CPU demand of workloads, what their pods can get, and where their HPAs settle."""

from pathlib import Path

import numpy as np
import pytest

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.utilisation.meter import LoadMeter, find_ready_pods
from gxsim.analysis.fit.utilisation.table import Load
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.kube.controllers.hpa.steady_state import SettledHpa, find_steady_states
from gxsim.kube.demand.supply import CpuSupply
from gxsim.kube.demand.workloads import HPA_STATUS, CpuDemand, build_demand
from gxsim.loader.case import Case
from gxsim.model.k8s.metrics import LoadFactors, Usage
from tests.support.builders import Object
from tests.support.cases.load import cpu_hpa, limited, load_cluster, pod_metrics, web

QUEUE = {"type": "External", "external": {"metric": {"name": "queue"}, "target": {"type": "Value", "value": "5"}}}
MEMORY = {
    "type": "Resource",
    "resource": {"name": "memory", "target": {"type": "Utilization", "averageUtilization": 80}},
}
REQUEST = "shop/deploy/web:spec.template.spec.containers[0].resources.requests.cpu"


def demand_of(case: Case, factor: float = 1.0) -> CpuDemand:
    return build_demand(case.cluster, case.model.usage).with_load(LoadFactors(factor))


def supply_of(case: Case, *failed: str, factor: float = 1.0) -> CpuSupply:
    state = SimulationStart(case).state.copy()
    for name in failed:
        state.fail(state.node_index[name])
    return LoadMeter(case.model, state).measure(find_ready_pods(state), Load(usage=factor)).cpu


def steady_state(case: Case, factor: float = 1.0) -> SettledHpa:
    return find_steady_states(case.cluster, demand_of(case, factor), case.model.control_plane)["shop/web"]


def test_demand_is_the_sum_of_the_pods_and_survives_scaling(tmp_path: Path) -> None:
    case = load_cluster(tmp_path, *web([800, 1000, 900, 900, 900, 900]))
    assert demand_of(case).cpu_milli.tolist() == [5400]
    assert demand_of(apply_changes(case, {"scale": "shop/web=3"})).cpu_milli.tolist() == [5400]


def test_the_model_overrides_measurements(tmp_path: Path) -> None:
    usage = Usage(namespace="shop", workload="w*", cpu_milli=100, memory_bytes=0, source="test")
    assert build_demand(load_cluster(tmp_path, *web(900)).cluster, [usage]).cpu_milli.tolist() == [600]


@pytest.mark.parametrize(
    ("current", "total"),
    [({"averageValue": "300m"}, [1800]), ({"averageUtilization": 50}, [3000]), ({"averageValue": "x"}, []), (7, [])],
)
def test_the_status_of_an_hpa_gives_the_demand(tmp_path: Path, current: object, total: list[int]) -> None:
    status = {"currentMetrics": [{"type": "Resource", "resource": {"name": "cpu", "current": current}}]}
    demand = demand_of(load_cluster(tmp_path, *web(None), cpu_hpa(10) | {"status": status}))
    assert demand.cpu_milli.tolist() == total
    assert all(entry.source == HPA_STATUS for entry in demand.entries)


def test_a_series_counts_at_its_busy_time_with_the_pods_of_that_time(tmp_path: Path) -> None:
    rows = [(0, "0", 200), (3600, "0", 700), (3600, "zzzzz", 600), (7200, "0", 300)]
    lines = [
        f"{1_700_000_000 + at},shop,web-5d9c{'-' if pod == '0' else 'b-'}{pod},{cpu}m,1Mi" for at, pod, cpu in rows
    ]
    case = load_cluster(tmp_path, *web(None, on=["a1"]), usage="\n".join(["time,namespace,pod,cpu,memory", *lines]))
    (entry,) = (demand := demand_of(case)).entries
    assert (entry.total_milli, entry.busy_unix_s) == (1300, 1_700_003_600)
    assert entry.series.pods.tolist() == [1, 2, 1]
    assert demand.at(1_700_007_200).cpu_milli.tolist() == [300]


def test_a_spike_of_one_minute_is_not_the_busy_time(tmp_path: Path) -> None:
    values = [100] * 10 + [1000] + [100] * 30 + [400] * 20 + [100] * 20 + [1000]
    lines = [f"{1_700_000_000 + 60 * minute},shop,web,{cpu}m,1Mi" for minute, cpu in enumerate(values)]
    case = load_cluster(tmp_path, *web(None), usage="\n".join(["time,namespace,workload,cpu,memory", *lines]))
    assert demand_of(case).cpu_milli.tolist() == [2400]


def test_load_factors_multiply_and_skip_daemon_sets_unless_named(tmp_path: Path) -> None:
    demand = demand_of(load_cluster(tmp_path, *web(100), *web(10, kind="DaemonSet", key="shop/agent")))
    factors = demand.with_load(LoadFactors(2, {"shop": 3})).factors
    assert (factors[demand.rows["shop/web"]], factors[demand.rows["shop/agent"]]) == (6, 1)
    assert demand.with_load(LoadFactors(workloads={"shop/agent": 5})).factors[demand.rows["shop/agent"]] == 5


def test_survivors_share_the_demand_within_their_limits(tmp_path: Path) -> None:
    supply = supply_of(load_cluster(tmp_path, *web(900)), "a1", "a2")
    assert (supply.demand_milli[0], supply.available_milli[0], supply.pods[0]) == (5400, 4000, 4)
    assert not supply.is_node_bound[0]


@pytest.mark.parametrize(
    "objects", [web(900, kind="StatefulSet"), web(900, kind="DaemonSet"), web([10, 10, 900, 10, 10, 10])]
)
def test_shards_daemons_and_standbys_keep_their_own_usage(tmp_path: Path, objects: list[Object]) -> None:
    supply = supply_of(load_cluster(tmp_path, *objects), "a1", "a2")
    assert (supply.demand_milli / supply.available_milli).tolist() == [0.9]


def test_a_pod_without_a_limit_gets_what_others_leave_idle(tmp_path: Path) -> None:
    pods = web(1000, on=["a1", "a1"], request="100m", limit=None)
    case = load_cluster(tmp_path, *pods, *web(500, on=["a1"], key="shop/db"))
    row = demand_of(case).rows["shop/web"]
    assert supply_of(case).available_milli[row] == 3500


def test_a_full_node_is_shared_by_requests(tmp_path: Path) -> None:
    small, large = web(1000, on=["a1"], limit=None), web(1000, on=["a1"], request="3", limit=None, key="shop/db")
    case = load_cluster(tmp_path, *small, *large)
    supply, rows = supply_of(case, factor=5), demand_of(case).rows
    assert np.allclose(supply.available_milli[[rows["shop/web"], rows["shop/db"]]], [1000, 3000])
    assert supply.is_node_bound.all()


def test_an_idle_sidecar_does_not_lend_its_limit(tmp_path: Path) -> None:
    objects = web(None, on=["a1"], containers=[limited("1", "1"), limited("100m", "2", "proxy")])
    case = load_cluster(tmp_path, *objects, pod_metrics("shop/web-5d9c-0", main=900, proxy=100))
    supply = supply_of(case)
    assert supply.demand_milli[0] / supply.available_milli[0] == pytest.approx(0.9)


@pytest.mark.parametrize(
    ("factor", "replicas", "wanted"), [(1, 6, 6), (1.09, 6, 6), (3, 18, 18), (0.5, 3, 3), (10, 30, 60)]
)
def test_an_hpa_settles_at_its_target(tmp_path: Path, factor: float, replicas: int, wanted: int) -> None:
    steady = steady_state(load_cluster(tmp_path, *web(600, limit=None), cpu_hpa(30)), factor)
    assert (steady.replicas, steady.wanted, steady.is_capped, steady.underived) == (replicas, wanted, wanted > 30, ())


@pytest.mark.parametrize(("metric", "underived"), [(QUEUE, ("queue",)), (MEMORY, ())])
def test_another_metric_holds_the_current_replicas(tmp_path: Path, metric: Object, underived: tuple[str]) -> None:
    case = load_cluster(tmp_path, *web(600), cpu_hpa(30, 60, metric))
    assert [steady_state(case, factor)[1::2] for factor in (0.5, 2)] == [(6, underived), (12, underived)]


@pytest.mark.parametrize(("policy", "replicas"), [("Max", 12), ("Disabled", 6)])
def test_small_steps_stop_within_the_tolerance(tmp_path: Path, policy: str, replicas: int) -> None:
    hpa = cpu_hpa(30)
    rules = {"selectPolicy": policy, "policies": [{"type": "Pods", "value": 2, "periodSeconds": 15}]}
    hpa["spec"]["behavior"] = {"scaleUp": rules}
    assert steady_state(load_cluster(tmp_path, *web(600, limit=None), hpa), 2.1).replicas == replicas  # not 13


def test_an_hpa_cannot_be_derived_without_usage(tmp_path: Path) -> None:
    assert steady_state(load_cluster(tmp_path, *web(None), cpu_hpa(30)), 2)[1:] == (6, 6, ("cpu",), None)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("used", "changes", "replicas"),
    [
        (600, {"set": f"{REQUEST}=600m"}, 10),
        (600, {"scale": "shop/web=3"}, 6),
        (600, {"scale": "shop/web=9"}, 9),
        (100, {"set": "shop/deploy/web:spec.template.spec.containers[0].image=a:2"}, 6),
    ],
)
def test_an_hpa_follows_only_the_edits_that_move_it(tmp_path: Path, used: int, changes: Object, replicas: int) -> None:
    case = apply_changes(load_cluster(tmp_path, *web(used), cpu_hpa(30)), changes)
    assert [w.replicas for w in case.cluster.workloads if w.kind == "Deployment"] == [replicas]


@pytest.mark.parametrize("time", ["", "2026-01-01T00:00:0{}Z"])
@pytest.mark.parametrize(("measured", "total"), [(9, 5400), (1, 1200)])
def test_demand_counts_measured_pods_beyond_the_replicas(tmp_path: Path, time: str, measured: int, total: int) -> None:
    rows = [f"shop,web-6d8f9c7b5d-bcdf{i},600m,1Mi" + (time and f",{time.format(i)}") for i in range(measured)]
    usage = "\n".join(["namespace,pod,cpu,memory" + (time and ",time"), *rows, ""])
    case = load_cluster(tmp_path, *web(None, on=["a1", "b1"]), cpu_hpa(12), usage=usage)
    assert demand_of(case).cpu_milli.tolist() == [total]
    assert steady_state(case).replicas == total // 600


def test_pods_that_replace_each_other_between_samples_count_once(tmp_path: Path) -> None:
    pods = [f"web-{revision}-bcdf{i}" for revision in ("6d8f9c7b5d", "7f6d5c4b9d") for i in range(3)]
    rows = [f"shop,{pod},600m,1Mi" for pod in (*pods, "db-0", "db-0")]
    objects = [*web(None, on=["a1"]), *web(None, on=["b1"], kind="StatefulSet", key="shop/db")]
    demand = demand_of(load_cluster(tmp_path, *objects, usage="\n".join(["namespace,pod,cpu,memory", *rows, ""])))
    assert demand.cpu_milli[demand.rows["shop/web"]] == 1800
