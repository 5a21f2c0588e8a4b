"""What the nodes of a plan are for."""

import pytest

import gxsim
from gxsim.commands.capacity.size.report.problems import describe_node_count
from tests.support import builders as b
from tests.support.gpus import gpu_app, gpu_node

POOL = "eks.amazonaws.com/nodegroup"


def build_pool(name, cpus):
    """Build nodes that cost 73 a month for each CPU."""
    nodes = (b.node(f"{name}-{number}", cpu=str(cpu), labels={POOL: name}) for number, cpu in enumerate(cpus))
    return [
        b.with_metadata(node, annotations={"gxsim/price": f"{cpu / 10}USD"})
        for node, cpu in zip(nodes, cpus, strict=True)
    ]


def build_app(name, replicas, cpu, pool="web", **pod_spec):
    return b.deployment(f"shop/{name}", replicas, cpu=cpu, pod_spec={"nodeSelector": {POOL: pool}, **pod_spec})


def read_counts(result, pool="web"):
    rows = (row for row in result.node_count.rows() if row["pool"] == pool and row["nodes"])
    return {row["reason"]: round(row["nodes"], 2) for row in rows}


def read_why(result, reason):
    return next(row["why"] for row in result.node_count.rows() if row["reason"] == reason and row["nodes"])


def test_the_rows_lead_from_the_arithmetic_to_the_plan():
    agent = b.daemon_set("kube-system/agent", cpu="500m")
    result = gxsim.size([*build_pool("web", [4, 4, 4]), agent, build_app("web", 10, "1")], survive="node")
    assert read_counts(result) == {"requests": 2.5, "daemon_sets": 0.36, "packing": 1.14, "failure": 1}
    assert sum(result.node_count.columns["cost_per_month"]) == pytest.approx(5 * 292)
    assert describe_node_count(result) == (
        "It takes 5 nodes in all: 2.5 for CPU requests, 0.4 for DaemonSets, 1.1 for gaps too small for a pod and 1 for "
        "a node failure."
    )


def test_a_removal_counts_the_nodes_that_stay_by_their_mean_size():
    result = gxsim.size([*build_pool("web", [8, 4, 2]), build_app("web", 3, "500m")])
    assert [row["shape"] for row in result.rows_of("remove")] == ["web-0"]
    assert read_counts(result) == {"requests": 0.5, "packing": 0.5, "failure": 1}


def test_anti_affinity_is_a_constraint():
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    result = gxsim.size([*build_pool("web", [4, 4, 2, 2]), build_app("web", 3, "500m", affinity=apart)])
    assert read_counts(result) == {"requests": 0.5, "packing": 0.5, "constraints": 2, "failure": 1}
    assert "shop/web" in read_why(result, "constraints")


def test_nodes_with_local_volumes_are_a_constraint():
    disks = [b.local_pv(f"disk-{number}", f"db-{number}", bound_to=f"data/disk-{number}") for number in range(3)]
    disks += [b.pvc(f"data/disk-{number}", bound_to=f"disk-{number}") for number in range(3)]
    result = gxsim.size([*build_pool("db", [2, 4, 4]), *disks, build_app("db", 1, "1", "db")])
    assert read_counts(result, "db") == {"requests": 0.3, "packing": 0.7, "constraints": 2}


@pytest.mark.slow
def test_another_pool_keeps_its_nodes_and_takes_no_pods():
    anywhere = b.running(b.deployment("shop/any", cpu="1"), ["web-0", "web-1", "web-0"])
    objects = b.snapshot(*build_pool("web", [4, 2]), *build_pool("spare", [8, 8]), *anywhere)
    result = gxsim.size(objects, apply=[build_app("new", 6, "1")])
    assert result.sized_node_count.columns["pool"][0] == "web"
    assert sum(read_counts(result).values()) == pytest.approx(2 + result.added_nodes, abs=0.02)
    assert "kept" in read_counts(result, "spare")


def test_a_reserve_keeps_nodes():
    suite = b.document("Suite", "goals", expect=["cpu_percent(*) < 40"])
    result = gxsim.size([*build_pool("web", [4, 4]), build_app("web", 6, "1")], suite=suite)
    assert read_counts(result) == {"requests": 1.5, "packing": 0.5, "kept": 2}


def test_what_preemption_saves_is_charged_to_the_large_pod():
    pods = [build_app("api", 4, "1"), build_app("db", 1, "4")]
    result = gxsim.size(pods, f"cpu=4,memory=16Gi,label:{POOL}=web")
    assert read_counts(result, result.node_count.columns["pool"][0]) == {"requests": 2, "large_pod": 3}
    assert "shop/db" in read_why(result, "large_pod")


@pytest.mark.slow
def test_the_spares_of_a_small_pool_are_for_the_failure():
    """Twelve nodes have more pairs than are tried, and the pair of GPU nodes is the smallest."""
    gpus = [gpu_node("gpu", labels={POOL: "gpu"}), gpu_app("ml/train")]
    result = gxsim.size([*build_pool("web", [4, 8] * 5), build_app("web", 2, "1"), *gpus], survive="node=2")
    assert read_counts(result, "gpu") == {"requests": 1, "failure": 2}


def test_new_nodes_without_a_selected_label_count_with_todays_workers():
    nodes = [b.node(name, labels={"kvm": "true"}) for name in "ab"]
    machine = b.deployment("shop/vm", 1, cpu="1", pod_spec={"nodeSelector": {"kvm": "true"}})
    result = gxsim.size([*nodes, machine, b.deployment("shop/web", 9, cpu="1")], "cpu=4,memory=8Gi")
    assert read_counts(result, "workers") == {"requests": 2.5, "packing": 0.5}
