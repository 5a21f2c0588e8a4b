"""``size --usage`` right-sizes requests before it chooses nodes, and ``size --load`` raises what the load needs."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.result import REMOVED
from gxsim.simulation.results.overloads import Bottleneck
from tests.support.builders import container, node, snapshot, workload, write_list, write_text
from tests.support.cases.load import NODES, cpu_hpa, daily_usage, load_cluster, web

MI = 2**20


def new_requests(result):
    return [(row["workload"], row["new_cpu_milli"], row["new_memory_bytes"] // MI) for row in result.requests.rows()]


def with_memory(memory="4Gi"):
    return web(900, containers=[container(cpu="1", memory=memory)])


@pytest.mark.slow
def test_saving_in_nodes_and_money(tmp_path):
    priced = {"annotations": {"gxsim/price": "0.1USD"}}
    nodes = snapshot(*(node(name, cpu="4", metadata=priced) for name in NODES))
    cluster = write_list(tmp_path / "in.json", [*nodes, *web(200, on=NODES * 2, limit=None)])
    result = gxsim.size([cluster, write_text(tmp_path / "usage.csv", daily_usage(200))], usage=True)
    assert new_requests(result) == [("shop/web", 250, 128)]
    assert (len(result.rows_of(REMOVED)), len(result.with_old_requests.rows_of(REMOVED))) == (4, 2)
    assert result.cost_of(REMOVED) == pytest.approx(0.4)


@pytest.mark.slow
def test_request_under_an_hpa_keeps_its_replicas(tmp_path):
    case = load_cluster(tmp_path, *web(200), cpu_hpa(30, 50, min_replicas=6), usage=daily_usage(200))
    result = gxsim.size(case, usage=True)
    assert [row["new_cpu_milli"] for row in result.requests.rows()] == [
        480
    ]  # 50% at 400m, and 85% of that to scale down
    assert result.state.pod_active.sum() == 6


def test_manifests_without_nodes_are_right_sized(tmp_path):
    deployment = workload("Deployment", "shop/web", replicas=2, containers=[container(cpu="1", memory="128Mi")])
    usage = tmp_path / "usage.csv"
    usage.write_text(daily_usage(200))
    case = gxsim.load([write_list(tmp_path / "web.json", [deployment]), usage])
    result = gxsim.size(case, "cpu=2,memory=4Gi", usage=True)
    assert not result.lacks_usage
    assert new_requests(result) == [("shop/web", 250, 128)]


@pytest.mark.slow
def test_memory_stays_above_the_peak(tmp_path):
    samples = (f"{1_767_225_600 + 3600 * step},shop,web,900m,{1000 if step == 7 else 100}Mi" for step in range(40))
    usage = "\n".join(["time,namespace,workload,cpu,memory", *samples])
    result = gxsim.size(load_cluster(tmp_path, *with_memory(), usage=usage), usage=True)
    assert new_requests(result) == [("shop/web", 1000, 1264)]
    assert list(result.requests.columns["has_history"]) == [True]


@pytest.mark.slow
def test_memory_of_an_oom_killed_workload_stays(tmp_path):
    objects = with_memory()
    exit_state = {"terminated": {"reason": "OOMKilled", "finishedAt": "2026-01-01T00:00:00Z"}}
    pod = next(obj for obj in objects if obj["kind"] == "Pod")
    pod["status"]["containerStatuses"] = [{"name": "main", "ready": True, "restartCount": 1, "lastState": exit_state}]
    result = gxsim.size(load_cluster(tmp_path, *objects, usage=daily_usage(900)), usage=True)
    assert not result.requests
    assert list(result.request_decisions.columns["reason"]) == ["oom killed"]


@pytest.mark.slow
def test_request_below_usage_is_raised_up_to_the_limit(tmp_path):
    result = gxsim.size(load_cluster(tmp_path, *web(900, request="100m")), usage=True)
    assert [row["new_cpu_milli"] for row in result.requests.rows()] == [1000]


def test_no_usage_is_unknown(tmp_path):
    assert gxsim.size(load_cluster(tmp_path, *web(None)), usage=True).verdict is Verdict.UNKNOWN


@pytest.mark.slow
def test_common_changes(tmp_path):
    requests = "shop/web:spec.template.spec.containers[0].resources.requests.cpu=100m"
    result = gxsim.size(load_cluster(tmp_path, *web(None)), set=requests, remove_node="c2")
    assert (result.present, len(result.rows_of(REMOVED))) == (5, 3)


@pytest.mark.slow
def test_plan_holds_the_replicas_that_the_load_needs(tmp_path):
    result = gxsim.size(load_cluster(tmp_path, *web(600), cpu_hpa(8)), load="5x")
    assert [cap.wanted for cap in result.replica_caps] == [pytest.approx(30, rel=0.1)]  # the tolerance of an HPA
    assert (result.needs_nodes, result.overload) == (True, None)


@pytest.mark.slow
def test_overload_that_nodes_do_not_cure(tmp_path):
    result = gxsim.size(load_cluster(tmp_path, *web(600)), load="2x")
    assert (result.verdict, result.overload, result.needs_nodes) == (Verdict.AT_RISK, None, False)
    assert result.load_changes.overload.workloads[0].bottleneck is Bottleneck.CPU_LIMIT
    assert result.load_changes.changes == {"scale": ["shop/deployment/web=8"]}  # 7.2 CPUs and a tenth


@pytest.mark.slow
def test_requests_follow_usage_on_busy_nodes(tmp_path):
    objects = web(900, on=["a1", "a1", "b1", "b1"], kind="StatefulSet", request="500m", limit=None)
    result = gxsim.size(load_cluster(tmp_path, *objects, nodes=["a1", "b1"]), load="3x")
    assert [(row["kind"], row["amount"]) for row in result.tables["load_changes"].rows()] == [("cpu-request", 3.0)]
    assert (sum(row["nodes"] for row in result.rows_of("scheduler")), result.overload) == (2, None)


@pytest.mark.slow
def test_ordinals_behind_a_pending_one_get_nodes(tmp_path):
    case = load_cluster(tmp_path, *web(None, on=["a1"], kind="StatefulSet"), nodes=["a1"])
    assert sum(row["nodes"] for row in gxsim.size(case, scale="shop/web=12").rows_of("scheduler")) == 2


@pytest.mark.slow
def test_no_node_is_removed_that_the_load_needs(tmp_path):
    objects = [obj for name in NODES for obj in web(500, on=[name], key=f"shop/{name}", request="100m", limit=None)]
    case = load_cluster(tmp_path, *objects)
    result = gxsim.size(case, load="3x")  # two pods of 1.5 CPUs fit on a node of 4
    assert result.overload is None
    assert 0 < len(result.rows_of("remove")) <= 2
    overload = gxsim.size(case, load="10x").overload  # Single pods that may not be copied outgrow their nodes.
    assert (overload.demand_milli, overload.allocatable_milli) == (30_000, 24_000)
