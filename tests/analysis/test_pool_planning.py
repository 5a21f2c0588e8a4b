"""``headroom``, ``size``, ``explain`` and the scale-down of ``whatif`` in clusters with node pools."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app as cli
from gxsim.commands.report.render import render
from tests.support.answers import assert_fits_screen, screen
from tests.support.builders import anti_affinity, deployment, pod, snapshot, write_list, write_yaml
from tests.support.node_pools import (
    app,
    autoscaler,
    autoscaler_status,
    cloud_node,
    eks_node,
    karpenter_node,
    node_pool,
    status_map,
)

NODES = snapshot(karpenter_node("a"), karpenter_node("b", zone="b"))  # 4 CPUs each
WEB = app("web", ["a", "a", "b"], cpu="1800m")


def karpenter_cluster(folder, *objects, **spec):
    return write_list(folder / "cluster.json", [*NODES, *(objects or WEB), *snapshot(node_pool(**spec))])


def at_limits(result):
    return next((row["fits"], row["limited"]) for row in result.fits.rows() if row["situation"] == "pool-limits")


# ---- headroom


@pytest.mark.slow
def test_headroom_at_the_limits_agrees_with_whatif(tmp_path):
    path = karpenter_cluster(tmp_path, limits={"cpu": "20"})
    fits = gxsim.headroom(path, workload="web").at_pool_limits.fits
    assert [gxsim.whatif(path, scale=f"web={3 + fits + extra}").more_waiting() for extra in (0, 1)] == [0, 1]


@pytest.mark.slow
def test_headroom_follows_anti_affinity(tmp_path):
    apart = app("web", ["a"], cpu="100m", pod_spec={"affinity": anti_affinity("web")})
    result = gxsim.headroom(karpenter_cluster(tmp_path, *apart, limits={"cpu": "20"}), workload="web")
    assert at_limits(result) == (4, False)


@pytest.mark.slow
def test_headroom_with_an_unknown_limit_is_unknown(tmp_path):
    path = write_list(tmp_path / "cluster.json", [*NODES, *app("web", "ab")])
    result = gxsim.headroom(path, workload="web")
    assert (at_limits(result), render(result).verdict) == ((None, False), Verdict.UNKNOWN)
    assert gxsim.headroom(path, workload="web", autoscaling=False).at_pool_limits is None


# ---- size


def added(result):
    return sum(row["nodes"] for row in result.rows_of("scheduler"))


@pytest.mark.slow
@pytest.mark.parametrize("shapes", [(), "m5.xlarge"])
def test_size_keeps_the_limit(tmp_path, shapes):
    path = karpenter_cluster(tmp_path, limits={"cpu": "16"})
    within, beyond = (gxsim.size(path, shapes, scale=f"web={replicas}") for replicas in (8, 12))
    assert (within.passed, added(within), len(within.pool_limits)) == (True, 2, 0)
    assert (beyond.passed, added(beyond)) == (False, 0)
    assert [*beyond.pool_limits.rows()] == [
        {"pool": "general", "resource": "cpu", "limit": 16_000, "needed": 24_000, "nodes": 4}
    ]
    assert added(gxsim.size(path, shapes, scale="web=12", autoscaling=False)) == 4


@pytest.mark.slow
def test_size_turns_to_a_dearer_pool(tmp_path):
    nodes = snapshot(eks_node("a", "cheap"), eks_node("b", "dear", instance_type="r5.xlarge", memory="32Gi"))
    objects = [*nodes, *app("web", "ab"), *snapshot(autoscaler_status(cheap=(1, 1, 2), dear=(1, 1, 9)))]
    result = gxsim.size(write_list(tmp_path / "cluster.json", objects), scale="web=6")
    assert {row["shape"]: row["nodes"] for row in result.rows_of("scheduler")} == {"m5.xlarge": 1, "r5.xlarge": 3}
    assert result.pool_limits.columns["pool"] == ["cheap"]


@pytest.mark.slow
def test_size_counts_the_nodes_that_manifests_need(tmp_path):
    manifest = write_yaml(tmp_path / "new.yaml", [deployment("shop/batch", 2, cpu="3")])
    assert added(gxsim.size([karpenter_cluster(tmp_path), manifest])) == 2


@pytest.mark.slow
def test_size_names_the_minimum_that_a_removal_breaks(tmp_path):
    nodes = snapshot(*map(eks_node, "abcd"))
    objects = [*nodes, *app("web", "a", cpu="1"), *snapshot(autoscaler_status(workers=(3, 4, 9)))]
    result = gxsim.size(write_list(tmp_path / "cluster.json", objects))
    assert [(row["limit"], row["needed"]) for row in result.pool_limits.rows()] == [(3, 2)]


@pytest.mark.slow
def test_size_keeps_max_nodes_total(tmp_path):
    scaler = autoscaler("cluster-autoscaler", "cluster-autoscaler:v1.33.0", ["a"], "--max-nodes-total=4")
    objects = [*snapshot(*map(eks_node, "ab"), autoscaler_status(workers=(1, 2, 9))), *app("web", "ab"), *scaler]
    path = write_list(tmp_path / "cluster.json", objects)
    within, beyond = (gxsim.size(path, scale=f"web={replicas}") for replicas in (4, 5))
    assert (within.passed, added(within), beyond.passed) == (True, 2, False)
    assert [*beyond.pool_limits.rows()] == [
        {"pool": "workers", "resource": "cluster-nodes", "limit": 4, "needed": 5, "nodes": 3}
    ]


@pytest.mark.slow
def test_size_counts_the_new_nodes_of_a_gke_pool_in_all_zones(tmp_path):
    labels = {"cloud.google.com/gke-nodepool": "main"}
    nodes = [cloud_node(f"gke-c-main-{zone}-x", labels, provider="gce", zone=zone) for zone in "ab"]
    health = {"minSize": 1, "cloudProviderTarget": 1, "maxSize": 2}
    groups = [{"name": f"zones/{zone}/instanceGroups/gke-c-main-{zone}-grp", "health": health} for zone in "ab"]
    status = status_map(json.dumps({"nodeGroups": groups}))
    objects = [*snapshot(*nodes, status), *app("web", [node["metadata"]["name"] for node in nodes])]
    result = gxsim.size(write_list(tmp_path / "cluster.json", objects), scale="web=5")
    assert (result.passed, set(result.pool_limits.columns["nodes"])) == (False, {3})


# ---- explain


def with_pending(folder, cpu="3", pod_spec=None, **spec):
    """Return a Case in which a pod of ``batch`` is Pending, before any pool has reacted."""
    nodes = [karpenter_node("a"), karpenter_node("b")]
    objects = [
        *nodes,
        node_pool(**spec),
        deployment("api", 2, cpu="3"),  # placed first, by name
        deployment("batch", 1, cpu=cpu, pod_spec=pod_spec),
    ]
    return write_yaml(folder / "cluster.yaml", objects)


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ({"limits": {"cpu": "8"}}, "at-limit"),
        ({"cpu": "5"}, "mismatch"),
        ({"pod_spec": {"nodeSelector": {"team": "a"}}}, "mismatch"),
        ({"cpu": "900", "types": ()}, "unknown-shape"),
    ],
)
def test_explain_names_the_refusal(tmp_path, options, cause):
    result = gxsim.explain(with_pending(tmp_path, **options), "batch")
    assert (result.pool_refusals.columns["cause"], len(result.new_nodes)) == ([cause], 0)
    assert_fits_screen(screen(result))


def test_explain_names_the_new_node(tmp_path):
    path = with_pending(tmp_path)
    result = gxsim.explain(path, "batch")
    assert (result.new_nodes.columns["instance_type"], len(result.pool_refusals)) == (["m5.xlarge"], 0)
    assert gxsim.explain(path, "batch", autoscaling=False).new_nodes is None


# ---- scale-down


def scale_down(folder, objects):
    result = gxsim.whatif(write_list(folder / "cluster.json", objects))
    assert_fits_screen(screen(result))
    kept = {row["node"]: row["keep_autoscaler"] for row in result.emptying.rows()}
    return {
        row["node"]: (row["action"], row["causes"], kept[row["node"]] and "kept") for row in result.scale_down.rows()
    }


def group_cluster(*arguments, minimum=1, status=True):
    nodes = snapshot(*map(eks_node, "abc"), eks_node("system", "system", taints=[{"key": "x", "effect": "NoSchedule"}]))
    web = app("web", "abc", cpu="400m", pod_spec={"volumes": [{"name": "tmp", "emptyDir": {}}]})
    sizes = snapshot(autoscaler_status(workers=(minimum, 3, 9), system=(1, 1, 1))) if status else []
    image = "registry.k8s.io/autoscaling/cluster-autoscaler:v1.34.0"
    return [*nodes, *web, *sizes, *autoscaler("cluster-autoscaler", image, ["system"], *arguments)]


NO_STORAGE_RULE = "--skip-nodes-with-local-storage=false"
REMOVED = "remove", "", ""


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("cluster", "expected"),
    [
        (group_cluster(), 3 * [("keep", "local-storage", "kept")]),
        (group_cluster(NO_STORAGE_RULE), [REMOVED, REMOVED, ("keep", "at-minimum", "")]),
        (group_cluster(NO_STORAGE_RULE, minimum=0), [REMOVED, REMOVED, ("keep", "no-fit", "")]),
        (group_cluster(NO_STORAGE_RULE, minimum=3), 3 * [("keep", "at-minimum", "kept")]),
        (group_cluster(NO_STORAGE_RULE, "--scale-down-enabled=false"), 3 * [("keep", "disabled", "kept")]),
        (
            group_cluster(NO_STORAGE_RULE, "--scale-down-utilization-threshold=0.05"),
            3 * [("keep", "utilisation", "kept")],
        ),
        (group_cluster(NO_STORAGE_RULE, status=False), 3 * [("unknown", "unknown-settings", None)]),
    ],
)
def test_the_flags_of_cluster_autoscaler_decide(tmp_path, cluster, expected):
    outcomes = scale_down(tmp_path, cluster)
    assert [outcomes[name] for name in "abc"] == expected


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("disruption", "expected"),
    [
        ({}, ["remove", "remove"]),
        ({"consolidationPolicy": "WhenEmpty"}, ["not-empty", "remove"]),
        ({"consolidateAfter": "Never"}, ["disabled", "disabled"]),
        ({"budgets": [{"nodes": "0", "reasons": ["Underutilized"]}]}, ["node-budget", "remove"]),
    ],
)
def test_the_node_pool_decides(tmp_path, disruption, expected):
    objects = [*NODES, *snapshot(eks_node("fixed"), node_pool(disruption=disruption)), *app("web", "a")]
    outcomes = scale_down(tmp_path, objects)
    assert [outcomes[name][1] or outcomes[name][0] for name in ("a", "b", "fixed")] == [*expected, "not-autoscaled"]


@pytest.mark.slow
def test_an_anonymised_snapshot_keeps_what_protects_a_pod(tmp_path):
    marks = {
        "a": {"karpenter.sh/do-not-disrupt": "4h"},
        "c": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "on-completion"},
    }
    pods = [pod(f"on-{name}", name, metadata={"annotations": mark}) for name, mark in marks.items()]
    objects = snapshot(karpenter_node("a"), eks_node("c"), node_pool(), autoscaler_status(workers=(0, 1, 2)), *pods)
    given, saved = write_list(tmp_path / "cluster.json", objects), tmp_path / "saved.json"
    assert CliRunner().invoke(cli, ["snapshot", str(saved), "-f", str(given), "--anonymise"]).exit_code == 0
    assert sorted(gxsim.whatif(saved).scale_down.columns["causes"]) == ["do-not-disrupt", "runs-to-completion"]


@pytest.mark.slow
@pytest.mark.parametrize(("budget", "merged"), [("3", ["b, c", "a, c", "a, b"]), ("1", ["", "", ""])])
def test_nodes_merge_into_a_cheaper_one_within_the_budget(tmp_path, budget, merged):
    pool = node_pool(types=["m5.xlarge", "m5.2xlarge"], disruption={"budgets": [{"nodes": budget}]})
    objects = [*snapshot(*map(karpenter_node, "abc"), pool), *app("web", "abc", cpu="2100m")]
    table = gxsim.whatif(write_list(tmp_path / "cluster.json", objects)).scale_down
    assert [*table.columns["merged_with"]] == merged
