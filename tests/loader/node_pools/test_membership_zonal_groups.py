"""Node groups that differ only by zone form one pool, and their names keep working."""

import json
import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fit.placement.reserves import measure_reserves
from gxsim.cli import app as cli
from gxsim.kube.state import ClusterState
from gxsim.loader.node_pools.membership import find_pools, strip_zone
from gxsim.model.spec.suite import read_expectation
from tests.support.builders import deployment, document, node, snapshot, write_list
from tests.support.node_pools import (
    app,
    autoscaler_status,
    eks_node,
    karpenter_node,
    node_pool,
    requirement,
)

GROUP, ZONE, TYPE = "kops.k8s.io/instancegroup", "topology.kubernetes.io/zone", "node.kubernetes.io/instance-type"
STORED = Path(__file__).parents[2] / "testdata" / "zonal_groups"
TAINT = [{"key": "db", "effect": "NoSchedule"}]


def member(group, zone, number=1, labels=None, **options):
    return node(f"{group}-{zone}{number}", zone=f"eu-west-1{zone}", labels={GROUP: group, **(labels or {})}, **options)


def selecting(key, value):
    return deployment("shop/web", 1, pod_spec={"nodeSelector": {key: value}})


def list_pools(tmp_path, objects, shapes=()):
    state = ClusterState(gxsim.load(write_list(tmp_path / "c.json", objects), node_shapes=shapes).cluster)
    return {pool.name: [part.name for part in pool.parts] for pool in find_pools(state)}


@pytest.mark.parametrize(
    ("name", "zone", "stem"),
    [
        ("nodes-eu-west-1a", "eu-west-1a", "nodes"),
        ("ng-1a-private", "eu-west-1a", "ng-private"),
        ("data-a", "us-central1-a", "data"),
        ("eu-west-1a_apps", "eu-west-1a", "apps"),
        ("apps2", "westeurope-2", "apps"),
        ("blue", "eu-west-1a", "blue"),
    ],
)
def test_the_zone_is_stripped_from_a_name(name, zone, stem):
    assert strip_zone(name, zone) == stem


APPS_A, APPS_B = member("apps-a", "a"), member("apps-b", "b", cpu="8")
TOGETHER, APART = {"apps": ["apps-a", "apps-b"]}, {"apps-a": [], "apps-b": []}
POOLS = {
    "names that differ by zone": ([APPS_A, APPS_B], TOGETHER),
    "a pod selects a zone": ([APPS_A, APPS_B, selecting(ZONE, "eu-west-1a")], TOGETHER),
    "a pod selects a group": ([APPS_A, APPS_B, selecting(GROUP, "apps-a")], APART),
    "a pod selects a type": ([APPS_A, member("apps-b", "b", labels={TYPE: "big"}), selecting(TYPE, "big")], APART),
    "a taint": ([APPS_A, member("apps-b", "b", taints=TAINT)], APART),
    "a group in two zones": ([APPS_A, member("apps-a", "c"), APPS_B], APART),
    "two sets of groups": (
        [APPS_A, APPS_B, member("jobs-a", "a"), member("jobs-b", "b")],
        TOGETHER | {"jobs": ["jobs-a", "jobs-b"]},
    ),
    "one of three is selected": (
        [APPS_A, APPS_B, member("apps-c", "c"), selecting(GROUP, "apps-c")],
        {"apps-a+apps-b": ["apps-a", "apps-b"], "apps-c": []},
    ),
    "the short name is taken": (
        [APPS_A, APPS_B, member("apps", "c", taints=TAINT)],
        {"apps": [], "apps-a+apps-b": ["apps-a", "apps-b"]},
    ),
    "other names, equal machines": ([member("ng-7", "a"), member("ng-8", "b")], {"ng-7+ng-8": ["ng-7", "ng-8"]}),
    "other names and machines": ([member("ng-7", "a"), member("ng-8", "b", cpu="8")], {"ng-7": [], "ng-8": []}),
    "the same zone": ([member("blue", "a"), member("green", "a")], {"blue": [], "green": []}),
}


@pytest.mark.parametrize(("objects", "pools"), POOLS.values(), ids=POOLS)
def test_groups_share_a_pool_if_they_differ_only_by_zone(tmp_path, objects, pools):
    assert list_pools(tmp_path, objects) == pools


@pytest.mark.parametrize(("zones", "pools"), [(("a", "b"), ["one+two"]), (("ab", "ab"), ["one", "two"])])
def test_a_karpenter_pool_is_zonal_only_if_it_offers_one_zone(tmp_path, zones, pools):
    nodes = [karpenter_node("a", "one", zone="a"), karpenter_node("b", "two", zone="b")]
    managers = [node_pool("one", requirement(ZONE, *zones[0])), node_pool("two", requirement(ZONE, *zones[1]))]
    assert list(list_pools(tmp_path, snapshot(*nodes, *managers))) == pools


def test_a_node_from_a_shape_joins_the_pool_and_the_group_of_its_zone(tmp_path):
    case = gxsim.load(write_list(tmp_path / "c.json", [APPS_A, APPS_B]), node_shapes="cpu=2,memory=4Gi,zone=eu-west-1b")
    (pool,) = find_pools(ClusterState(case.cluster))
    assert (len(pool.nodes), [len(part.nodes) for part in pool.parts]) == (3, [1, 2])


# ---- reserves


def measure(tmp_path, reserve, zones="abc"):
    """Measure groups of 4, 8 and 8 CPUs, of which 3, 2 and 1 are requested."""
    groups = {"a": ("4", "3"), "b": ("8", "2"), "c": ("8", "1")}
    objects = []
    for zone in zones:
        size, requested = groups[zone]
        objects += snapshot(member(f"apps-{zone}", zone, cpu=size))
        objects += app(f"web-{zone}", [f"apps-{zone}-{zone}1"], cpu=requested)
    state = gxsim.place(write_list(tmp_path / "c.json", objects)).state
    return {level.pool_name: level.percent for level in measure_reserves(state, [read_expectation(reserve)])}


@pytest.mark.parametrize(
    ("reserve", "levels"),
    [
        ("cpu_percent(*) < 80", {"apps": 30}),
        ("cpu_percent(*, zone) < 80", {"apps": 50}),
        ("cpu_percent(apps-*, zone) < 80", {"apps": 50}),
        ("cpu_percent(apps-a) < 80", {"apps-a": 75}),
        ("cpu_percent(apps-a, zone) < 80", {"apps-a": 75, "apps": 50}),
        ("cpu_percent(jobs) < 80", {}),
    ],
)
def test_the_name_of_a_group_bounds_that_group_and_after_a_failure_its_pool(tmp_path, reserve, levels):
    assert measure(tmp_path, reserve) == levels


@pytest.mark.parametrize("name", ["apps", "apps-a+apps-b"])
def test_a_pool_keeps_its_reserve_when_only_one_group_is_left(tmp_path, name):
    assert measure(tmp_path, f"cpu_percent({name}) < 80", zones="a") == {"apps-a": 75}


def write_eks_cluster(tmp_path, maxima=(9, 9, 9)):
    """Write three groups of two nodes with 4 CPUs. Each node has a pod of 1.75 CPUs."""
    names = [f"{zone}{number}" for zone in "abc" for number in (1, 2)]
    nodes = [eks_node(name, f"apps-{name[0]}", zone=name[0]) for name in names]
    sizes = {f"apps-{zone}": (0, 2, maximum) for zone, maximum in zip("abc", maxima, strict=True)}
    objects = [*snapshot(*nodes, autoscaler_status(**sizes)), *app("web", names, cpu="1750m")]
    return write_list(tmp_path / "c.json", objects)


def count_added(sizing):
    return {row["zone"]: row["nodes"] for row in sizing.mixes.rows() if row["plan"] == "scheduler" and row["nodes"]}


@pytest.mark.slow
def test_size_keeps_the_nodes_that_a_zone_failure_needs(tmp_path):
    sizing = gxsim.size(write_eks_cluster(tmp_path), suite=document("Suite", expect=["cpu_percent(*, zone) < 70"]))
    assert (sizing.passed, sizing.is_enough, sizing.has_saving) == (True, True, False)


@pytest.mark.slow
def test_plans_buy_for_the_group_that_a_reserve_names(tmp_path):
    path, suite = write_eks_cluster(tmp_path), document("Suite", expect=["cpu_percent(apps-b) < 35"])
    assert count_added(gxsim.size(path, suite=suite)) == {"b": 1}
    plan = gxsim.forecast(path, growth="1%/year", horizon_days=31, suite=suite).plan
    assert [step.changes for step in plan.steps if step.nodes] == [[("add_node", "like=b1,count=1")]]


@pytest.mark.slow
def test_each_group_keeps_its_limit(tmp_path):
    path = write_eks_cluster(tmp_path, maxima=(2, 3, 4))
    assert count_added(gxsim.size(path, scale="web=18")) == {"b": 1, "c": 2}
    assert not gxsim.size(path, scale="web=19").passed


# ---- files of release 0.7.0


@pytest.fixture
def stored(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(STORED, tmp_path / "stored"))


@pytest.mark.slow
@pytest.mark.usefixtures("stored")
def test_a_stored_baseline_and_history_go_on():
    options = "--baseline baseline.json --no-speed --history history.jsonl --commit v2"
    assert CliRunner().invoke(cli, f"bench suite.yaml {options}").exit_code == 0
    old, new = (json.loads(line)["cases"]["production"] for line in Path("history.jsonl").read_text().splitlines())
    assert old.keys() <= new.keys()
    for metric in ("pool_cpu_percent nodes-1b", "pool_cpu_percent management"):
        assert new[metric] == old[metric]


@pytest.mark.slow
@pytest.mark.usefixtures("stored")
@pytest.mark.parametrize(
    ("accepted", "passes"), [("nodes-1a", True), ("nodes", True), ("nodes-*", True), ("nodes-1b", False)]
)
def test_an_exception_for_the_full_group_accepts_the_miss_of_its_pool(accepted, passes):
    suite = Path("suite.yaml")
    suite.write_text(suite.read_text().replace("pool/nodes-1a", f"pool/{accepted}"))
    findings = gxsim.check("cluster.yaml", suite=suite).findings.rows()
    severities = {row["object"]: row["severity"] for row in findings if row["rule"] == "expectation"}
    assert severities == {"pool/nodes": "accepted" if passes else "error"}
    assert gxsim.bench(suite, speed=False).passed == passes
    assert bool(gxsim.headroom("cluster.yaml", suite=suite).reserves.missed) != passes
