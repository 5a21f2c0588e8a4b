"""Dicts and DataFrames give the same answers as the files that they stand for."""

import shutil

import numpy as np
import pandas as pd
import pytest
import yaml

import gxsim
from tests.support.cases.shop import CLUSTER
from tests.support.replays import karpenter_cluster

OBJECTS = [document for document in yaml.safe_load_all(CLUSTER) if document]
TIMES = pd.date_range("2026-03-09", periods=3, freq="5min", tz="Europe/Berlin")
CART = next(item for item in OBJECTS if (item["kind"], item["metadata"]["name"]) == ("Deployment", "cart"))
USAGE = pd.DataFrame({"time": TIMES, "workload": "shop/cart", "cpu": [0.1, 0.3, 0.2], "memory": 2**28})


def scaled_cart(replicas):
    return CART | {"spec": CART["spec"] | {"replicas": replicas}}


def document(kind, **spec):
    return {"apiVersion": "gxsim/v1alpha1", "kind": kind, "metadata": {"name": "test"}, "spec": spec}


@pytest.mark.slow
def test_dicts_load_like_a_file(tmp_path):
    (tmp_path / "c.yaml").write_text(CLUSTER)
    expected = gxsim.cluster(tmp_path / "c.yaml").pods
    pd.testing.assert_frame_equal(gxsim.cluster(OBJECTS).pods, expected)
    pd.testing.assert_frame_equal(gxsim.cluster(*OBJECTS).pods, expected)
    assert gxsim.place(OBJECTS).table("placement").node.tolist() == expected.node.tolist()


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "usage",
    [USAGE, USAGE.set_index(["time", "workload"]), USAGE.set_index("time").rename_axis(None), USAGE.to_dict("list")],
    ids=["columns", "index", "unnamed index", "dict"],
)
def test_a_frame_of_usage_loads_like_a_csv_file(usage, tmp_path):
    USAGE.to_csv(tmp_path / "usage.csv", index=False)
    expected = gxsim.cluster(OBJECTS, usage=tmp_path / "usage.csv").workloads
    assert expected.set_index("workload").usage_memory_bytes["shop/cart"] > 0
    pd.testing.assert_frame_equal(gxsim.cluster(OBJECTS, usage=usage).workloads, expected)


@pytest.mark.parametrize(
    ("usage", "problem"),
    [
        (pd.DataFrame({"web": [1.0]}, TIMES[:1]), "expected usage with the columns .*; got time, web"),
        (USAGE[:0], "no rows"),
        (USAGE.assign(cpu=-1), "implausible usage"),
        (True, "expected a file, a DataFrame"),
    ],
)
def test_wrong_usage_is_explained(usage, problem):
    with pytest.raises(gxsim.ScenarioError, match=problem):
        gxsim.cluster(OBJECTS, usage=usage)


@pytest.mark.slow
def test_an_applied_dict_is_copied_and_lasts_into_a_scenario():
    cart = scaled_cart(np.int64(4))
    changed = gxsim.cluster(OBJECTS).apply(cart)
    cart["spec"]["replicas"] = 1
    scenario = document("Scenario", horizon="1m", expect=["pending == 0"])
    workloads = changed.run(scenario, advise=False).answer.case.cluster.workloads
    assert [workload.replicas for workload in workloads if workload.name == "cart"] == [4]


@pytest.mark.slow
def test_a_scenario_builds_on_the_bundled_cluster_unless_that_has_faults():
    scenario = document("Scenario", horizon="1m", expect=["pending == 0"])
    case = gxsim.cluster("gx").run(scenario, advise=False).answer.case
    assert (case.scenario.base, case.scenario.horizon_s, len(case.cluster.nodes)) == ("gx", 60, 4)
    with pytest.raises(gxsim.ScenarioError, match="second Scenario in addition to gx/node-loss"):
        gxsim.cluster("gx/node-loss").run(scenario)


@pytest.mark.slow
def test_a_frame_is_replayed():
    time = pd.date_range("2026-03-09", periods=12, freq="5min")
    usage = pd.DataFrame({"time": time, "workload": "shop/web", "cpu": 1.5, "memory": 2**28})
    assert gxsim.cluster(karpenter_cluster(), usage=usage).replay().summary.node_hours.item() == 2


@pytest.mark.slow
def test_both_sides_of_a_diff_are_dicts():
    findings = gxsim.diff(OBJECTS, [scaled_cart(0) if item is CART else item for item in OBJECTS]).findings.rows()
    assert [(row["object"], row["after"]) for row in findings if row["rule"] == "replicas"] == [("shop/cart", "0")]


@pytest.mark.slow
def test_a_frame_lists_the_node_shapes():
    shapes = pd.DataFrame({"allocatable_cpu_milli": 4000, "allocatable_memory_mib": 16384}, index=["dear", "cheap"])
    shapes = shapes.rename_axis("type").assign(price_per_hour=[0.3, 0.1])
    mixes = gxsim.cluster(OBJECTS).size(shapes_file=shapes, apply=scaled_cart(4), new_nodes=True).mixes
    assert mixes["shape"][0] == "cheap"


@pytest.mark.slow
def test_claims_are_a_dict():
    claims = [{"id": f"is-{pods}", "value": pods, "measure": "pods(shop/cart)"} for pods in (2, 3)]
    result = gxsim.audit(OBJECTS, claims=document("Claims", claims=claims))
    assert result.table("claims").verdict.tolist() == ["holds", "contradicted"]


@pytest.mark.slow
def test_the_workers_of_a_sweep_get_the_dicts(tmp_path):
    study = document("Study", axes=[{"field": "model:kubelet.start", "values": ["1s", "9s"]}])
    (tmp_path / "study.yaml").write_text(yaml.safe_dump(study))
    inputs = [*OBJECTS, document("Scenario", horizon="1m"), tmp_path / "study.yaml"]
    local, parallel = (gxsim.sweep(inputs, jobs=jobs, runs=2).table("runs") for jobs in (1, 2))
    assert len(local) >= 2
    pd.testing.assert_frame_equal(parallel, local)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("helm"), reason="needs helm")
def test_helm_values_apply_in_order_whether_dicts_or_files(tmp_path):
    chart, file = tmp_path / "chart", tmp_path / "values.yaml"
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: cart, version: 1.0.0}")
    (chart / "templates/cart.yaml").write_text(yaml.safe_dump(scaled_cart("N")).replace(": N", ": {{ .Values.pods }}"))
    file.write_text("pods: 5")
    assert gxsim.load(chart, values=[file, {"pods": 3}]).cluster.workloads[0].replicas == 3
    assert gxsim.cluster(chart, values=[{"pods": 3}, file]).case.cluster.workloads[0].replicas == 5


@pytest.mark.slow
def test_a_bundled_scenario_may_be_given_with_its_own_cluster():
    assert gxsim.load(["gx/node-loss", "gx"]).scenario.name == gxsim.load("gx/node-loss").scenario.name
    with pytest.raises(gxsim.ScenarioError, match=r"^gx: found a second Scenario in addition to gx/cloud"):
        gxsim.load(["gx/cloud", "gx"])
