"""``headroom`` and ``forecast --growth`` on manifests without nodes, and on node shapes that lack a selected label."""

import json
from functools import partial

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.node_selection import format_node_selector
from gxsim.cli import app
from gxsim.commands.capacity.forecast.demand import forecast_demand
from gxsim.commands.capacity.forecast.question import parse_plan_question
from gxsim.commands.capacity.headroom.demand import summarise_demand
from gxsim.model.base.notes import GapReason
from tests.support import builders as b

GI = 2**30
SHAPE = "count=3,cpu=16,memory=64Gi"
TRAINER = b.container(resources={"requests": {"cpu": "2", "memory": "4Gi"}, "limits": {"nvidia.com/gpu": "1"}})
MANIFESTS = [
    b.deployment("shop/web", 3, cpu="1500m", memory="1Gi"),
    b.hpa("shop/web", 3, 8),
    b.resource("ResourceQuota", "shop/compute", spec={"hard": {"requests.cpu": "10"}}),
    b.stateful_set("ml/trainer", 2, containers=[TRAINER], pod_spec={"nodeSelector": {"pool": "gpu"}}),
    b.service("ml/trainer"),
    b.daemon_set("ml/agent", cpu="100m"),
]


@pytest.fixture
def manifests(tmp_path):
    return b.write_yaml(tmp_path / "app.yaml", MANIFESTS)


def ask(*words):
    result = CliRunner().invoke(app, [*map(str, words), "-o", "rows"], catch_exceptions=False)
    assert result.exit_code == 0
    return json.loads(result.stdout)


def test_demand_is_summed_by_selector_and_level(manifests):
    result = summarise_demand(gxsim.load(manifests))
    assert [tuple(row.values()) for row in result.tables["demand"].rows()][:7] == [
        ("", False, "now", 3, 4500, 3 * GI, ""),
        ("", False, "hpa-max", 8, 12_000, 8 * GI, ""),
        ("", False, "peak", 10, 15_000, 10 * GI, ""),
        *(("pool=gpu", False, level, 2, 4000, 8 * GI, "nvidia.com/gpu=2") for level in ("now", "hpa-max", "peak")),
        ("", True, "now", 1, 100, 0, ""),
    ]
    assert [rejection[:3] for rejection in result.rejected] == [("shop/web", 6, 8)]
    assert (result.verdict, [gap.reason for gap in result.gaps]) == (Verdict.UNKNOWN, [GapReason.NO_NODES])


def test_rejected_pods_count_with_the_defaults_of_a_limit_range(tmp_path):
    limits = b.resource(
        "LimitRange", "a/small", spec={"limits": [{"type": "Container", "defaultRequest": {"cpu": "1"}}]}
    )
    quota = b.resource("ResourceQuota", "a/few", spec={"hard": {"pods": "2"}})
    case = gxsim.load(b.write_yaml(tmp_path / "app.yaml", [limits, quota, b.deployment("a/web", 5)]))
    result = summarise_demand(case)
    assert (result.tables["demand"].columns["cpu_milli"][0], result.rejected[0][:3]) == (5000, ("a/web", 2, 5))
    forecast = forecast_demand(case, parse_plan_question(["100%/year"]), horizon_days="1y")
    assert (forecast.requests[0]["cpu"], forecast.requests[12]["cpu"], forecast.steps[0].month) == (5000, 10_000, 0)


def test_linux_and_zones_do_not_make_a_pool(tmp_path):
    labels = {"kubernetes.io/os": "linux", "topology.kubernetes.io/zone": "a"}
    terms = [{"matchExpressions": [{"key": "disk", "operator": "NotIn", "values": [name]}]} for name in ("a", "b")]
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    objects = [
        b.deployment("a/any", pod_spec={"nodeSelector": labels}),
        b.deployment("a/some", pod_spec={"nodeSelector": labels, "affinity": affinity}),
    ]
    workloads = gxsim.load(b.write_yaml(tmp_path / "app.yaml", objects)).cluster.workloads
    assert [format_node_selector(workload.template) for workload in workloads] == ["", "disk!=a or disk!=b"]


def test_requests_grow_and_the_quota_is_dated(manifests):
    result = forecast_demand(gxsim.load(manifests), parse_plan_question(["100%/year"]), horizon_days="2y")
    assert [result.requests[month]["cpu"] for month in (0, 12, 24)] == [8500, 17_000, 34_000]
    first = result.steps[0]  # The seventh pod of 1.5 CPUs exceeds the quota.
    assert (first.subject, first.month, result.plan) == ("shop/compute", 13, None)


@pytest.mark.slow
def test_nodes_start_from_the_plan_of_size(tmp_path):
    case = gxsim.load(b.write_yaml(tmp_path / "app.yaml", MANIFESTS[:1]))
    plan = forecast_demand(case, parse_plan_question(["100%/year"], shapes=["m6i.xlarge"]), horizon_days="1y").plan
    today = gxsim.size(case, "m6i.xlarge", survive="node").planned_nodes
    assert (today, plan.count_nodes(0), plan.count_nodes(12)) == (3, 3, 4)  # two pods per node, and a spare node


def test_a_limit_on_the_nodes_of_a_new_cluster_is_rejected(manifests):
    with pytest.raises(gxsim.ScenarioError, match="max"):
        forecast_demand(
            gxsim.load(manifests), parse_plan_question(["1%/year"], shapes=["m6i.xlarge,max=5"]), horizon_days=31
        )


def test_no_nodes_are_planned_if_some_pods_cannot_run_on_them(manifests):
    assert (
        forecast_demand(
            gxsim.load(manifests), parse_plan_question(["1%/year"], shapes=["m6i.4xlarge"]), horizon_days=31
        ).plan
        is None
    )


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("command", "table"), [(["headroom"], "demand"), (["forecast", "--growth", "3%/month"], "demand_months")]
)
def test_options_work_and_the_other_tables_stay(command, table, manifests, tmp_path):
    answer = ask(*command, "-f", manifests, "-n", "ml", "--scale", "trainer=5", "--out", tmp_path / "out")
    assert (answer["verdict"], answer["tables"][table][0]["cpu_milli"]) == ("unknown", 10_000)
    assert [name for name, rows in answer["tables"].items() if rows] == [table, "fixes"]  # for the quota
    assert (tmp_path / "out" / "report.html").exists()
    with_nodes = ask(*command, "-f", b.write_yaml(tmp_path / "web.yaml", MANIFESTS[:1]), "--node-shape", SHAPE)
    assert with_nodes.keys() <= answer.keys()
    assert with_nodes["tables"].keys() <= answer["tables"].keys()


@pytest.mark.slow
def test_a_label_that_no_shape_has_is_a_gap(tmp_path):
    search = b.deployment("shop/search", 2, cpu="1", pod_spec={"nodeSelector": {"pool": "search"}})
    file = b.write_yaml(tmp_path / "app.yaml", [MANIFESTS[0], search, b.service("shop/search")])
    case = gxsim.load(file, node_shapes=SHAPE)
    for result in (gxsim.headroom(case), gxsim.forecast(case, growth="1%/year", horizon_days=31)):
        assert result.verdict is Verdict.UNKNOWN
        assert [(gap.reason, gap.cause) for gap in result.gaps] == [(GapReason.MISSING_LABEL, "pool=search")]
        assert (len(result.beginning.pending), result.beginning.unready_services) == (0, ())
    assert gxsim.headroom(file, node_shapes=f"{SHAPE},label:pool=search").verdict is Verdict.OK
    real = gxsim.headroom([file, b.write_yaml(tmp_path / "node.yaml", [b.node("real")])], node_shapes=SHAPE)
    assert len(real.beginning.pending) == 2


@pytest.mark.slow
def test_replicas_that_select_a_missing_label_are_not_said_to_fill_the_cluster(tmp_path):
    search = b.deployment("shop/search", 2, cpu="1", pod_spec={"nodeSelector": {"pool": "search"}})
    huge = b.deployment("shop/huge", 0, cpu="20")
    case = gxsim.load(b.write_yaml(tmp_path / "app.yaml", [search, huge]), node_shapes=SHAPE)
    assert gxsim.headroom(case, workload="search").verdict is Verdict.UNKNOWN
    assert gxsim.headroom(case, workload="huge").verdict is Verdict.AT_RISK


def test_a_forecast_without_nodes_asks_for_a_rate(manifests):
    with pytest.raises(gxsim.ScenarioError, match="growth='3%/month'"):
        gxsim.forecast(manifests)


def test_nodes_are_not_advised_for_an_input_without_workloads(tmp_path):
    file = b.write_yaml(tmp_path / "service.yaml", [b.service("shop/web")])
    for ask_about in (gxsim.headroom, partial(gxsim.forecast, growth="3%/month")):
        with pytest.raises(gxsim.ScenarioError, match="no workload"):
            ask_about(file)


def test_a_host_port_or_anti_affinity_needs_a_node_for_each_pod(tmp_path):
    def apart(name, key):
        term = {"topologyKey": key, "labelSelector": {"matchLabels": {"app": name}}}
        affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
        return b.deployment(f"a/{name}", 2, pod_spec={"affinity": affinity})

    proxy = b.deployment("a/proxy", 2, containers=[b.container(ports=[{"containerPort": 80, "hostPort": 80}])])
    objects = [proxy, apart("hosts", "kubernetes.io/hostname"), apart("zones", "topology.kubernetes.io/zone")]
    demands = summarise_demand(gxsim.load(b.write_yaml(tmp_path / "app.yaml", objects))).demands
    assert {demand.key for demand in demands if demand.needs_own_node} == {"a/proxy", "a/hosts"}


def test_quotas_can_be_ignored(manifests):
    assert summarise_demand(gxsim.load(manifests), ignore_quota=True).rejected == ()
