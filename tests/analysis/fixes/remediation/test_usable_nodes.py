"""An advised topology spread does not let nodes that can never run the pod block it."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.changes import format_changes, list_changes
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode, parse_fixes
from gxsim.analysis.fixes.remediation.patches import build_patches
from gxsim.analysis.fixes.remediation.safety import check_fixes
from tests.support import builders as k8s
from tests.support.node_pools import app, karpenter_node, node_pool, requirement

HARD, SOFT = "DoNotSchedule", "ScheduleAnyway"
GPU = "nvidia.com/gpu"
PRESENT = {"nvidia.com/gpu.present": "true"}
ON_GPU_NODES = {"nodeSelector": {"gpu": "true"}}


def node(name):
    """Build a node such as ``gpu-a1``, ``cpu-b1`` or ``tainted-a1``. A ``known-a1`` has GPUs and their label."""
    kind, _, place = name.partition("-")
    built = k8s.node(name, zone=place[0], ready=True, labels={"gpu": str(kind == "gpu").lower()})
    if kind == "known":
        built["metadata"]["labels"] |= PRESENT
    if kind in ("gpu", "known"):
        built["status"]["allocatable"][GPU] = "2"
    if kind == "tainted":
        built["spec"] = {"taints": [{"key": "dedicated", "effect": "NoSchedule"}]}
    return built


def gpu_cluster(names, **pod_spec):
    """Build the nodes *names*, of which the first runs both pods of a Deployment that needs GPUs."""
    containers = [k8s.container(resources={"limits": {GPU: "1"}})]
    on = names.split()[:1] * 2
    return [*k8s.snapshot(*map(node, names.split())), *app("ocr", on, None, containers=containers, pod_spec=pod_spec)]


def patch_spread(objects, option):
    """Return the constraint that *option* adds, and its description."""
    cluster = gxsim.load(objects).cluster
    workload, fixes = cluster.workloads[0], parse_fixes(f"{option}=ocr", cluster)
    [patch] = build_patches(cluster, workload, fixes)
    rule = patch.spec["template"]["spec"]["topologySpreadConstraints"][-1]
    return rule, format_changes(list_changes(cluster, workload, fixes))


@pytest.mark.parametrize(
    ("option", "names", "pod_spec", "expected"),
    [
        ("spread", "gpu-a1 gpu-a2 cpu-a1", {}, SOFT),
        ("spread", "gpu-a1 gpu-a2", {}, HARD),
        ("spread", "gpu-a1 gpu-a2 tainted-a1", {}, HARD),
        ("spread", "gpu-a1 gpu-a2 cpu-a1", ON_GPU_NODES, HARD),
        ("zone-spread", "gpu-a1 gpu-a2 gpu-b1 gpu-b2 cpu-c1", {}, SOFT),
        ("zone-spread", "gpu-a1 gpu-b1 cpu-a1", {}, SOFT),  # cpu-a1 keeps its zone a domain if gpu-a1 fails
        ("zone-spread", "gpu-a1 gpu-a2 gpu-b1 cpu-a1", {}, HARD),
        ("zone-spread", "gpu-a1 gpu-b1 cpu-c1", ON_GPU_NODES, HARD),
    ],
)
def test_a_spread_is_soft_if_it_counts_a_domain_without_gpus(option, names, pod_spec, expected):
    rule, text = patch_spread(gpu_cluster(names, **pod_spec), option)
    assert (rule["whenUnsatisfiable"], SOFT in text) == (expected, expected == SOFT)


@pytest.mark.parametrize(
    ("option", "names", "selector", "expected"),
    [
        ("spread", "known-a1 cpu-a1", PRESENT, HARD),
        ("zone-spread", "known-a1 known-b1 cpu-c1", PRESENT, HARD),
        ("spread", "known-a1 known-a2", None, HARD),
        ("spread", "known-a1 gpu-a1 cpu-a1", None, SOFT),  # the label would exclude a node with GPUs
    ],
)
def test_a_spread_stays_hard_if_a_known_label_selects_the_gpu_nodes(option, names, selector, expected):
    cluster = gxsim.load(gpu_cluster(names)).cluster
    workload, fixes = cluster.workloads[0], parse_fixes(f"{option}=ocr", cluster)
    [patch] = build_patches(cluster, workload, fixes)
    pod_spec = patch.spec["template"]["spec"]
    [rule] = pod_spec["topologySpreadConstraints"]
    assert (pod_spec.get("nodeSelector"), rule["whenUnsatisfiable"]) == (selector, expected)
    assert ("nodeSelector" in format_changes(list_changes(cluster, workload, fixes))) == bool(selector)


@pytest.mark.parametrize(("cpu", "expected"), [("1", HARD), ("1001m", SOFT)])
def test_a_spread_is_soft_if_it_counts_a_node_that_is_too_small(cpu, expected):
    nodes = k8s.snapshot(k8s.node("a"), k8s.node("b"), k8s.node("small", cpu="1"))
    rule, _ = patch_spread([*nodes, *app("ocr", "aa", cpu)], "spread")
    assert rule["whenUnsatisfiable"] == expected


@pytest.mark.parametrize(
    ("option", "names", "zones", "expected"),
    [
        ("spread", "a", "a", HARD),  # only that makes the pool add a second node
        ("spread", "ab", "a", SOFT),
        ("zone-spread", "a", "ab", HARD),
        ("zone-spread", "a", "a", SOFT),
    ],
)
def test_a_spread_stays_hard_if_a_pool_must_add_the_second_domain(option, names, zones, expected):
    pool = node_pool("general", requirement(k8s.ZONE, *zones))
    nodes = k8s.snapshot(k8s.node("small", cpu="1", zone="b", ready=True), *map(karpenter_node, names), pool)
    rule, _ = patch_spread([*nodes, *app("ocr", "aa", "1500m")], option)
    assert rule["whenUnsatisfiable"] == expected


@pytest.mark.parametrize(
    ("names", "code"), [("gpu-a1 gpu-a2 cpu-a1", ObjectionCode.ALREADY_SET), ("gpu-a1 gpu-a2", None)]
)
def test_a_soft_spread_is_made_hard_only_where_that_is_harmless(names, code):
    rule, _ = patch_spread(gpu_cluster("gpu-a1 cpu-a1"), "spread")
    case = gxsim.load(gpu_cluster(names, topologySpreadConstraints=[rule]))
    objection = check_fixes(SimulationStart(case).state, case.model, parse_fixes("spread=ocr", case.cluster), 0)
    assert (objection and objection.code) == code


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gpu-a1", "known-a1"])
def test_the_advised_spread_lets_the_new_gpu_node_take_both_pods(name):
    objects, changes = gpu_cluster(f"{name} cpu-a1 cpu-a2"), [f"node={name}", "spread=shop/ocr"]
    [fix] = (row for row in gxsim.survive(objects, score=False, advise=True).fixes.rows() if row["label"] == "Fix")
    assert fix["options"] == " ".join(f"--with {change}" for change in changes)
    assert gxsim.lose(objects, name, changes=changes, advise=False).verdict is Verdict.OK
