"""Advice on node pools is tried: their limits, minDomains, and on-demand nodes for a store."""

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.usable_nodes import needs_min_domains
from gxsim.errors import ScenarioError
from gxsim.model.k8s.node_pool import GIB, PoolLimit
from tests.support import builders as k8s
from tests.support.node_pools import SPOT, app, autoscaler_status, eks_node, karpenter_node, node_pool, requirement

HOSTNAME = "kubernetes.io/hostname"
IN_POOL = {"nodeSelector": {"karpenter.sh/nodepool": "general"}}
SMALL = k8s.node("small", cpu="1", memory="2Gi", zone="b", ready=True)


def list_tried(result):
    return {row["options"]: row["text"] for row in result.fixes.rows() if row["label"] == "Fix"}


def pending(replicas=1):
    objects = k8s.running(k8s.deployment("shop/batch", cpu="3"), [None] * replicas)
    for pod in objects[2:]:
        pod["status"] = {"phase": "Pending"}
    return objects


@pytest.mark.parametrize(
    ("limit", "nodes", "expected"),
    [
        (PoolLimit("cpu", 12, 8, 4), 1, 12),
        (PoolLimit("cpu", 12, 8, 4), 2, 20),
        (PoolLimit("cpu", 4, 8, 4), 1, 12),  # the limit was lowered after the nodes had started
        (PoolLimit("memory", 16 * GIB, 15 * GIB, 7 * GIB + 1), 1, 24 * GIB),
    ],
)
def test_a_limit_is_raised_only_if_the_new_nodes_exceed_it(limit, nodes, expected):
    assert limit.raise_for(nodes) == expected


@pytest.mark.slow
@pytest.mark.parametrize(("memory", "raised"), [("32Gi", {"cpu", "memory"}), ("500Gi", {"cpu"})])
def test_each_limit_that_binds_is_raised_at_once(memory, raised):
    nodes = k8s.snapshot(
        SMALL, karpenter_node("a"), karpenter_node("b"), node_pool(limits={"cpu": 8, "memory": memory})
    )
    options, *_ = list_tried(gxsim.check([*nodes, *app("api", "ab"), *pending()]))
    assert {name for name in ("cpu", "memory") if f"spec.limits[{name}]" in options} == raised
    assert "--with" not in options


@pytest.mark.slow
def test_the_maximum_of_a_node_group_is_tried():
    nodes = k8s.snapshot(SMALL, eks_node("a"), eks_node("b"), autoscaler_status(workers=(1, 2, 2)))
    objects = [*nodes, *app("api", "ab"), *pending()]
    assert "--with max-nodes=workers:3" in list_tried(gxsim.check(objects))
    for text, problem in {"workers": "POOL:COUNT", "worker:3": "autoscaled pool", "workers:0": "minimum"}.items():
        with pytest.raises(ScenarioError, match=problem):
            gxsim.whatif(objects, changes=f"max-nodes={text}")


@pytest.mark.parametrize(
    ("names", "key", "zones", "expected"),
    [
        ("a", HOSTNAME, "a", True),
        ("ab", HOSTNAME, "a", False),
        ("ab", k8s.ZONE, "ab", True),
        ("a", k8s.ZONE, "a", False),
    ],
)
def test_min_domains_is_needed_only_for_a_second_domain_that_a_pool_can_add(names, key, zones, expected):
    nodes = k8s.snapshot(SMALL, *map(karpenter_node, names), node_pool("general", requirement(k8s.ZONE, *zones)))
    cluster = gxsim.load([*nodes, *app("api", "a", pod_spec=IN_POOL)]).cluster
    assert needs_min_domains(cluster, cluster.workloads[0].template, key) == expected


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "is_tried"), [(100, True), (4, False)])
def test_replicas_on_the_only_node_of_a_pool_get_min_domains_if_it_can_grow(limit, is_tried):
    nodes = k8s.snapshot(SMALL, karpenter_node("a"), node_pool(limits={"cpu": limit}))
    result = gxsim.survive([*nodes, *app("api", "aa", cpu="100m", pod_spec=IN_POOL)], sizes=1, score=False)
    assert ("minDomains 2" in list_tried(result).get("--with spread=shop/api", "")) == is_tried


def store_on_spot(volume):
    program = k8s.container(cpu="2") | {"image": "redis:8", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    store = k8s.stateful_set("shop/cache", containers=[program], pod_spec={"volumes": [{"name": "data", **volume}]})
    nodes = SMALL, karpenter_node("a", labels=SPOT), karpenter_node("b", labels=SPOT), node_pool()
    return [*k8s.snapshot(*nodes, k8s.service("shop/cache")), *k8s.running(store, "ab")]


@pytest.mark.slow
def test_a_store_that_a_reclaim_takes_whole_is_moved_to_on_demand_nodes():
    nodes = SMALL, karpenter_node("a", labels=SPOT), karpenter_node("b", labels=SPOT), node_pool()
    store = k8s.stateful_set("shop/index", cpu="2", storage=k8s.pvc_spec(storageClassName="disk"))
    objects = [*k8s.snapshot(*nodes, k8s.service("shop/index"), k8s.storage_class("disk", "disk.example.com"))]
    objects += k8s.running(store, "ab")
    assert "NotIn" in next(iter(list_tried(gxsim.lose(objects, selector="karpenter.sh/capacity-type=spot"))))
    result = gxsim.survive(objects, sizes=1, score=False)
    [fix] = (row for row in result.fixes.rows() if "failure_kind=spot" in row["where"])
    assert (fix["label"], fix["after"], "NotIn" in fix["options"]) == ("Fix", 0, True)
    assert "--with spread=shop/index" in fix["options"]  # both pods would fit on one new node
    assert "ScheduleAnyway" not in fix["text"]


@pytest.mark.slow
def test_no_rollout_is_advised_that_would_leave_data_on_a_spot_node():
    result = gxsim.survive(store_on_spot({"hostPath": {"path": "/data"}}), sizes=1, score=False)
    [fix] = (row for row in result.fixes.rows() if "on-demand" in row["text"])
    assert (fix["label"], fix["options"]) == ("To do", "")
