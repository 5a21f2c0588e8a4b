"""N empty nodes join the cluster as it runs today, and then no pod is Pending. With one node fewer, some pod is.

Every plan is replayed with ``add_node``. ``GXSIM_PLAN_SEEDS=20`` tries more clusters.
"""

import os
import random
from collections import Counter

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.mix_search import _CaseExpansion
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.capacity.forecast.plan.steps import StepKind
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support import node_pools as pools
from tests.support.unequal import unequal_cluster

SEEDS = range(int(os.environ.get("GXSIM_PLAN_SEEDS", "2")))
CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
AUTOSCALER_IMAGE = "registry.k8s.io/autoscaling/cluster-autoscaler:v1.32.0"


def fill(rng, objects, *, memory=False):
    """Add Deployments that request four fifths of the workers' CPU, or of their *memory*."""
    workers = [item for item in objects if item["kind"] == "Node" and item["metadata"]["name"].startswith("w")]
    resource = "memory" if memory else "cpu"
    total = sum(int(node["status"]["allocatable"][resource].removesuffix("Gi")) for node in workers)
    for number in range(3):
        size = rng.choice([1, 1.5, 3] if memory else [0.4, 0.75, 1.5])
        requests = {"cpu": "50m", "memory": f"{size * 1024:.0f}Mi"} if memory else {"cpu": f"{size * 1000:.0f}m"}
        objects.append(b.deployment(f"shop/app{number}", max(1, round(0.8 * total / 3 / size)), **requests))
    return objects


def autoscaled_cluster(rng):
    sizes = ["2", "4", rng.choice(["4", "8"])]
    nodes = [
        pools.eks_node(f"w{number}", "apps", {}, cpu=cpu, memory="16Gi", instance_type=f"t{cpu}")
        for number, cpu in enumerate(sizes)
    ]
    on = [f"w{number}" for number, cpu in enumerate(sizes) for _ in range(int(cpu))]
    autoscaler = pools.autoscaler("cluster-autoscaler", AUTOSCALER_IMAGE, ["w0"])
    return [pools.autoscaler_status(apps=(1, 3, 20)), *nodes, *pools.app("web", on, cpu="800m"), *autoscaler]


def build_question(kind, rng):
    """Return the objects of a cluster that needs nodes, and the options of ``size``."""
    if kind == "autoscaled":
        return autoscaled_cluster(rng), {}
    objects = fill(rng, unequal_cluster(rng), memory=kind == "memory")
    if kind == "reserve":
        objects.append(b.document("Suite", "goals", expect=["cpu_percent(*, node) < 60"]))
    if kind == "pending":
        objects.append(b.deployment("shop/large", 2, cpu="1800m"))
    options = {
        "scale": {"scale": ["app0=16", "app2=12"]},
        "apply": {"apply": [b.deployment("shop/new", 8, cpu="600m"), b.deployment("shop/large", 2, cpu="1800m")]},
        "growth": {"growth": "60%"},
        "pending": {"growth": "60%"},
    }
    return objects, options.get(kind, {})


def count_planned(sizing):
    options = (row["option"].removeprefix("--add-node ").rpartition(",count=") for row in sizing.rows_of("scheduler"))
    return Counter({shape: int(count) for shape, _, count in options})


def is_enough(path, nodes, **options):
    add_node = [f"{shape},count={count}" for shape, count in nodes.items()]
    return gxsim.size(path, survive="node", add_node=add_node, **options).is_enough


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", ["cpu", "memory", "autoscaled", "reserve", "scale", "apply", "growth", "pending"])
def test_the_planned_nodes_suffice_and_one_fewer_does_not(tmp_path, kind, seed):
    objects, options = build_question(kind, random.Random(f"{kind}/{seed}"))
    path = b.write_list(tmp_path / "cluster.json", objects)
    planned = count_planned(gxsim.size(path, survive="node", **options))
    assert planned
    assert is_enough(path, planned, **options)
    assert [shape for shape in planned if is_enough(path, planned - Counter([shape]), **options)] == []


def one_large_pod(**pod_spec):
    """Build twelve workers of two sizes with small pods, and a pod that takes most of a common one."""
    nodes = [b.node(f"w{number:02d}", cpu="4" if number else "5", memory="16Gi") for number in range(12)]
    database = b.deployment("shop/db", 1, cpu="2500m", pod_spec=pod_spec)
    return [*nodes, b.priority_class("high", 1000), database, b.deployment("shop/web", 66, cpu="500m")]


@pytest.mark.slow
def test_capacity_that_rollouts_would_fill_is_a_warning_and_no_purchase():
    sizing = gxsim.size(one_large_pod(), survive="node")
    assert (sizing.added_nodes, sizing.fragile_workloads, sizing.preemption_saving) == (1, ("shop/db",), None)


@pytest.mark.slow
def test_only_new_nodes_places_the_manifests_afresh():
    objects = [b.node("small", cpu="2"), b.node("large", cpu="4"), b.deployment("shop/web", 5, cpu="1")]
    joined = gxsim.size(objects, survive="node").state
    assert joined.requested[2:].sum() == 0
    assert gxsim.size(objects, survive="node", new_nodes=True).state.requested[:, 0].all()


@pytest.mark.slow
@pytest.mark.parametrize("command", ["size", "forecast"])
def test_the_smaller_count_suffices_with_a_real_priority_class(tmp_path, command):
    def plan(objects):
        if command == "size":
            sizing = gxsim.size(objects, survive="node", growth="2x")
            return sizing.added_nodes, sizing.preemption_saving
        forecast = gxsim.forecast(objects, growth="26%/month", horizon_days=92)
        bought = sum(step.nodes for step in forecast.plan.steps if step.kind is StepKind.NODES)
        return bought, forecast.capacity.demand.preemption_saving

    planned, saving = plan(one_large_pod())
    assert (saving.workloads, saving.planned) == (("shop/db",), planned)
    assert saving.nodes < planned
    preempting = one_large_pod(priorityClassName="high")
    assert is_enough(preempting, saving.by_shape, growth="2x")
    assert not is_enough(preempting, Counter(saving.by_shape) - Counter(list(saving.by_shape)[:1]), growth="2x")
    assert not is_enough(one_large_pod(), saving.by_shape, growth="2x")
    assert plan(preempting)[1] is None


@pytest.mark.slow
def test_a_large_pod_that_is_pending_today_is_named():
    *others, database, _ = one_large_pod()
    on = ["w00", *(f"w{number:02d}" for number in range(12) for _ in range(5))]
    web = b.running(b.deployment("shop/web", cpu="500m"), on)
    forecast = gxsim.forecast([*others, *web, database], growth="26%/month", horizon_days=92)
    assert forecast.capacity.demand.shortages["now"].month == 0
    assert forecast.capacity.demand.preemption_saving.workloads == ("shop/db",)
    assert "shop/db" in render(forecast).headline


def with_mirror(replicas, web_pods):
    """Build three control-plane nodes with a workload that runs once on each, and three unequal workers."""
    tainted = {"labels": {CONTROL_PLANE: ""}, "taints": [{"key": CONTROL_PLANE, "effect": "NoSchedule"}]}
    nodes = [b.node(f"cp{number}", cpu="2", **tainted) for number in range(3)]
    nodes += [b.node(f"w{number}", cpu=cpu) for number, cpu in enumerate("445")]
    pod_spec = {
        "nodeSelector": {CONTROL_PLANE: ""},
        "tolerations": [{"key": CONTROL_PLANE, "operator": "Exists"}],
        "affinity": b.anti_affinity("mirror"),
    }
    mirror = b.deployment("shop/mirror", replicas, cpu="100m", pod_spec=pod_spec)
    return [*nodes, mirror, b.deployment("shop/web", web_pods, cpu="1")]


@pytest.mark.slow_variations
@pytest.mark.every_case
@pytest.mark.parametrize(
    ("replicas", "web_pods", "nodes", "lacking", "harm"),
    [
        (3, 10, 1, {"shop/mirror": False}, Verdict.AT_RISK),
        (3, 8, 0, {"shop/mirror": False}, Verdict.WARNING),
        (4, 10, 1, {"shop/mirror": True}, Verdict.DEGRADED),
        (2, 8, 0, {}, Verdict.OK),
    ],
)
def test_workers_are_sized_although_a_workload_needs_a_control_plane_node(replicas, web_pods, nodes, lacking, harm):
    sizing = gxsim.size(with_mirror(replicas, web_pods), survive="node")
    assert (sizing.added_nodes, sizing.control_plane_workloads, sizing.harm) == (nodes, lacking, harm)
    assert sizing.passed == (replicas < 4)


@pytest.mark.parametrize(("replicas", "nodes"), [(3, "workers"), (2, "nodes")])
def test_new_workers_promise_nothing_for_the_control_plane_nodes(replicas, nodes):
    texts = gxsim.size(with_mirror(replicas, 10), survive="node").fixes.columns["text"]
    assert any(f"(then no more {nodes} are needed" in text for text in texts)


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "lacks_capacity"), [("500m", False), ("3500m", True)])
def test_a_tenant_that_fits_after_a_failure_lacks_no_capacity_beside_a_pending_pod(cpu, lacks_capacity):
    cluster = [*with_mirror(3, 2), b.deployment("tenant/api", 1, cpu=cpu)]
    assert gxsim.headroom(cluster, tenant="tenant").lacks_capacity is lacks_capacity


@pytest.mark.slow
def test_a_fix_copies_no_control_plane_node():
    steps = gxsim.headroom(with_mirror(3, 10)).pending_fix.steps
    assert [(step.remedy, step.like) for step in steps] == [(Remedy.ADD_NODE, "w0"), (Remedy.CONTROL_PLANE_NODE, "")]
    assert "worker" not in steps[1].action


def test_no_search_starts_with_more_nodes_than_pods(monkeypatch):
    tried, find_shortage = [], _CaseExpansion.find_shortage

    def record(expansion, counts):
        tried.append(sum(counts))
        return find_shortage(expansion, counts)

    monkeypatch.setattr(_CaseExpansion, "find_shortage", record)
    nodes = [b.node("ssd", cpu="4", zone="a", labels={"disk": "ssd"}), b.node("plain", cpu="8", zone="b")]
    store = b.deployment("shop/store", 1, cpu="1", pod_spec={"nodeSelector": {"disk": "ssd"}})
    suite = b.document("Suite", "goals", expect=["cpu_percent < 50"])
    objects = [*nodes, store, b.deployment("shop/web", 7, cpu="1"), suite]
    sizing = gxsim.size(objects, ["cpu=4,memory=8Gi", "cpu=8,memory=16Gi"], survive="node")
    assert (sizing.state, sizing.shortage.workload) == (None, "shop/store")
    assert 0 < max(tried) <= 8
