"""Scale-up gives the results of the autoscalers' own tests. Each test or case names its original.

The originals are in cluster-autoscaler 1.36 (estimator, expander/waste, core/scaleup/orchestrator, clusterstate) and in
Karpenter's pkg/controllers/provisioning.
"""

from collections import Counter

import pytest

from gxsim.kube.node_pools.scale_up import plan_scale_up
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.node_pool import NODE_POOL_LABEL, RefusalCause
from tests.support import builders
from tests.support.builders import HOSTNAME, ZONE, anti_affinity, container, daemon_set, node, running
from tests.support.fake_cloud import (
    ARCH,
    GPU,
    TYPE,
    ZONES,
    group_node,
    instance_type,
    karpenter_node,
    karpenter_pool,
    load_state,
    node_group,
)

FULL_NODE = node("other", pods="0", hostname_label=False)
AMD64 = {"nodeSelector": {ARCH: "amd64"}}


def pending(count=1, name="new", **options):
    """Build a Deployment whose *count* pods are yet to be scheduled."""
    return builders.deployment(name, count, **options)


def spread(key, max_skew=1, **fields):
    rule = {"topologyKey": key, "maxSkew": max_skew, "whenUnsatisfiable": "DoNotSchedule", **fields}
    return {"topologySpreadConstraints": [{**rule, "labelSelector": {"matchLabels": {"app": "new"}}}]}


def with_port(port, **requests):
    return [container(**requests, ports=[{"containerPort": port, "hostPort": port}])]


def requiring(key, *values):
    terms = [{"matchExpressions": [{"key": key, "operator": "In", "values": [*values]}]}]
    return {
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    }


def sizes(plan):
    return Counter(planned.pool.name for planned in plan.nodes)


def types(plan):
    return Counter(planned.node.labels[TYPE] for planned in plan.nodes)


def causes(plan):
    return Counter(refusal.cause for refusals in plan.refusals.values() for refusal in refusals)


# ---- cluster-autoscaler

ESTIMATES = {  # node CPU, memory and limit; workloads; expected nodes and pods
    "simple resource-based binpacking": (1000, 2000, 99, [pending(10, cpu="350m", memory="1000Mi")], 5, 10),
    "pods-per-node bound binpacking": (10000, 20000, 99, [pending(20, cpu="110m", memory="100Mi")], 2, 20),
    "hostport conflict forces pod-per-node": (
        1000,
        5000,
        99,
        [pending(8, containers=with_port(5555, cpu="200m"))],
        8,
        8,
    ),
    "limiter cuts binpacking": (1000, 5000, 5, [pending(20, cpu="500m")], 5, 10),
    "hostname topology spreading with maxSkew=2 forces 2 pods/node": (
        *(1000, 5000, 99),
        *([pending(8, cpu="200m", pod_spec=spread(HOSTNAME, 2))], 4, 8),
    ),
    "zonal topology spreading with maxSkew=2 only allows 2 pods to schedule": (
        *(1000, 5000, 99),
        *([pending(8, memory="200Mi", pod_spec=spread(ZONE, 2))], 1, 2),
    ),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", ESTIMATES)
def test_binpacking_estimate(tmp_path, name):
    """TestBinpackingEstimate"""
    cpu_milli, memory_mi, max_nodes, workloads, nodes, pods = ESTIMATES[name]
    old = node("old", cpu="100m", memory="100Mi", zone="jupiter")
    group = node_group("group", cpu_milli, memory_mi, pods=10, zone="mars", max_nodes=max_nodes)
    plan = plan_scale_up(load_state(tmp_path, [old, *workloads], group))
    assert (len(plan.nodes), sum(len(planned.pods) for planned in plan.nodes)) == (nodes, pods)


def test_large_pods_are_packed_first(tmp_path):
    """TestBinpackingEstimate: decreasing ordered pods are processed first"""
    workloads = [pending(10, "little", cpu="50m"), pending(10, "big", cpu="500m")]
    state = load_state(tmp_path, [FULL_NODE, *workloads], node_group("group", 1000, 5000, pods=10, max_nodes=5))
    plan = plan_scale_up(state)
    assert [state.pod_names[pod][:3] for planned in plan.nodes for pod in planned.pods] == 10 * ["big"]


def test_a_spread_with_min_domains_also_uses_the_old_node(tmp_path):
    """TestBinpackingEstimate: hostname topology spreading with maxSkew=1 with a large scaleup

    The original expects 3 nodes, because its estimator counts the old node among the new ones that got pods.
    """
    old = node("old", cpu="100m", memory="100Mi", zone="jupiter")
    workload = pending(12, cpu="20m", memory="100", pod_spec=spread(HOSTNAME, minDomains=3))
    plan = plan_scale_up(load_state(tmp_path, [old, workload], node_group("group", 1000, 5000, pods=10, zone="mars")))
    assert (len(plan.nodes), plan.refusals) == (2, {})


@pytest.mark.parametrize(("groups", "chosen"), [(2, "balanced"), (3, "low-cpu")])
def test_least_waste(tmp_path, groups, chosen):
    """TestLeastWaste"""
    pools = [
        node_group("high-memory", 8000, 32000),
        node_group("balanced", 8000, 16000),
        node_group("low-cpu", 4000, 16000),
    ]
    state = load_state(tmp_path, [FULL_NODE, pending(cpu="500m", memory="1000Mi")], *pools[:groups])
    assert sizes(plan_scale_up(state)) == {chosen: 1}


def busy_node(name, group, cpu_milli, used_milli):
    return [group_node(name, group, cpu_milli), builders.pod(f"on-{name}", name, cpu=f"{used_milli}m")]


def test_the_group_that_fits_grows(tmp_path):
    """TestScaleUpOK"""
    objects = [*busy_node("a", "tiny", 100, 80), *busy_node("b", "large", 1000, 800), pending(cpu="500m")]
    state = load_state(tmp_path, objects, node_group("tiny", 100, 1000), node_group("large", 1000, 1000))
    assert sizes(plan_scale_up(state)) == {"large": 1}


def test_max_nodes_total_caps_the_scale_up(tmp_path):
    """TestScaleUpCapToMaxTotalNodesLimit"""
    objects = [*busy_node("a", "half", 2000, 1000), *busy_node("b", "whole", 4000, 3000), pending(3, cpu="4")]
    groups = [node_group(name, cpu, 1000, max_nodes_total=3) for name, cpu in (("half", 2000), ("whole", 4000))]
    plan = plan_scale_up(load_state(tmp_path, objects, *groups))
    assert (sizes(plan), causes(plan)[RefusalCause.AT_CLUSTER_LIMIT]) == ({"whole": 1}, 2)


def test_no_group_helps_a_pod_that_is_too_large(tmp_path):
    """TestScaleUpNoHelp"""
    state = load_state(tmp_path, [*busy_node("a", "tiny", 100, 80), pending(cpu="500m")], node_group("tiny", 100, 1000))
    plan = plan_scale_up(state)
    assert (plan.nodes, causes(plan)) == ((), {RefusalCause.MISMATCH: 1})


def test_similar_groups_are_balanced(tmp_path):
    """TestScaleUpBalanceGroups"""
    groups = {"one": (1, 1), "two": (1, 2), "three": (1, 5), "four": (3, 5)}  # size and maximum
    nodes = [busy_node(f"{name}-{n}", name, 100, 80) for name, (size, _) in groups.items() for n in range(size)]
    pools = [
        node_group(name, 100, 1000, max_nodes=limit, balance_similar_node_groups=True)
        for name, (_, limit) in groups.items()
    ]
    state = load_state(tmp_path, [*(obj for pair in nodes for obj in pair), pending(2, cpu="80m")], *pools)
    assert sizes(plan_scale_up(state)) == {"two": 1, "three": 1}


def test_unready_nodes_halt_the_autoscaler(tmp_path):
    """TestTooManyUnready"""
    nodes = [group_node(name, name, ready=False, pods="0") for name in "ab"]
    groups = [node_group(name, 1000, 1000, ok_total_unready_count=1, max_total_unready_percentage=10) for name in "ab"]
    plan = plan_scale_up(load_state(tmp_path, [*nodes, pending(cpu="500m")], *groups))
    assert causes(plan) == {RefusalCause.TOO_MANY_UNREADY: 2}


# ---- Karpenter

APART = {"affinity": anti_affinity("new")}
WITH_GPU = [container(resources={"limits": {GPU: "1"}})]
LIMITS = {  # limits, workload, expected pods with and without a node
    "should schedule if limits would be met": ({"cpu": 2000}, pending(cpu="1750m"), 1, 0),
    "should partially schedule if limits would be exceeded": (
        {"cpu": 3000},
        pending(2, cpu="1500m", pod_spec=APART),
        1,
        1,
    ),
    "should not schedule if limits would be exceeded": ({"cpu": 2000}, pending(cpu="2100m"), 0, 1),
    "should not schedule if limits would be exceeded (GPU)": ({"pods": 1}, pending(containers=WITH_GPU), 0, 1),
    "should not schedule if limits would be exceeded (node)": (
        {"nodes": 2},
        pending(3, cpu="1500m", pod_spec=APART),
        2,
        1,
    ),
}


@pytest.mark.parametrize("name", LIMITS)
def test_resource_limits(tmp_path, name):
    """Resource Limits"""
    limits, workload, placed, refused = LIMITS[name]
    plan = plan_scale_up(load_state(tmp_path, [FULL_NODE, workload], karpenter_pool(limits=limits)))
    assert (len(plan.nodes), causes(plan)[RefusalCause.AT_LIMIT]) == (placed, refused)


def test_present_nodes_count_towards_the_limit(tmp_path):
    """Resource Limits: should not schedule when limits are exceeded"""
    objects = [karpenter_node("huge", cpu="100", pods="0"), pending()]
    plan = plan_scale_up(load_state(tmp_path, objects, karpenter_pool(limits={"cpu": 20_000})))
    assert causes(plan) == {RefusalCause.AT_LIMIT: 1}


AGENT = {"cpu": "2", "memory": "2Gi"}
APP = pending(cpu="1", memory="1Gi")
TOLERANT_APP = pending(cpu="1", memory="1Gi", pod_spec={"tolerations": [{"operator": "Exists"}]})
TAINTS = (Taint("team", "a", "NoSchedule"),)
INIT = {"initContainers": [container("init", cpu="3", memory="3Gi")]}
DAEMON_SETS = {  # DaemonSet, workload, fields of the pool, expected instance type
    "should account for daemonsets": (AGENT, APP, {}, "default"),
    "should account for daemonset hostports": (
        *({"containers": with_port(8080, **AGENT)}, pending(containers=with_port(8080, cpu="1", memory="1Gi"))),
        *({}, None),
    ),
    "should account for daemonsets (with startup taint)": (AGENT, APP, {"startup_taints": TAINTS}, "default"),
    "should not schedule if daemonset overhead is too large": (
        {"cpu": "10000", "memory": "10000Gi"},
        pending(),
        {},
        None,
    ),
    "should schedule based on the max resource requests of containers and initContainers": (
        *({"cpu": "1", "memory": "1Gi", "pod_spec": INIT}, pending()),
        *({}, "default"),
    ),
    "should ignore daemonsets without matching tolerations": (AGENT, TOLERANT_APP, {"taints": TAINTS}, "small"),
    "should ignore daemonsets with an invalid selector": (
        *({**AGENT, "pod_spec": {"nodeSelector": {"node": "invalid"}}}, APP),
        *({}, "small"),
    ),
}


@pytest.mark.parametrize("name", DAEMON_SETS)
def test_daemon_set_overhead(tmp_path, name):
    """Daemonsets"""
    agent, workload, fields, expected = DAEMON_SETS[name]
    state = load_state(tmp_path, [FULL_NODE, daemon_set("agent", **agent), workload], karpenter_pool(**fields))
    plan = plan_scale_up(state)
    assert (types(plan), len(plan.refusals)) == (({expected: 1}, 0) if expected else ({}, 1))


def test_the_overhead_is_that_of_the_running_daemon_pod(tmp_path):
    """Daemonsets: should account for overhead using daemonset pod spec instead of daemonset spec"""
    manifest, daemon = running(daemon_set("agent", cpu="4", memory="4Gi"), ["other"])
    daemon["spec"]["containers"] = [container(**AGENT)]
    state = load_state(tmp_path, [node("other", pods="1"), manifest, daemon, APP], karpenter_pool())
    assert types(plan_scale_up(state)) == {"default": 1}


@pytest.mark.parametrize(("selector", "chosen"), [({}, "heavy"), ({NODE_POOL_LABEL: "plain"}, "plain")])
def test_weights(tmp_path, selector, chosen):
    """Weighted NodePools: the highest priority always; the explicitly selected nodepool"""
    pools = karpenter_pool("plain"), karpenter_pool("light", weight=20), karpenter_pool("heavy", weight=100)
    state = load_state(tmp_path, [FULL_NODE, pending(3, pod_spec={"nodeSelector": selector})], *pools)
    assert sizes(plan_scale_up(state)) == {chosen: 1}


BIG = pending(40, "big", memory="1.8G", pod_spec=AMD64)
PACKINGS = {
    "should schedule a small pod on the smallest instance": ([pending(memory="100M")], {"small": 1}),
    "should schedule a small pod on the smallest possible instance type": ([pending(memory="2000M")], {"small": 1}),
    "should schedule multiple small pods on the smallest possible instance type": (
        [pending(5, memory="10M")],
        {"small": 1},
    ),
    "should create new nodes when a node is at capacity": ([BIG], {"default": 20}),
    "should pack small and large pods together": ([BIG, pending(20, memory="400M", pod_spec=AMD64)], {"default": 20}),
    "should not schedule pods that exceed every instance type's capacity": ([pending(memory="2Ti")], {}),
    "should create new nodes when a node is at capacity due to pod limits per node": (
        [pending(25, cpu="1m", pod_spec=AMD64)],
        {"small": 5},
    ),
    "should take into account initContainer resource requests when binpacking": (
        [pending(cpu="1", memory="1Gi", pod_spec={"initContainers": [container("init", cpu="2", memory="1Gi")]})],
        {"default": 1},
    ),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", PACKINGS)
def test_binpacking(tmp_path, name):
    """Binpacking"""
    workloads, expected = PACKINGS[name]
    assert types(plan_scale_up(load_state(tmp_path, [FULL_NODE, *workloads], karpenter_pool()))) == expected


def test_the_cheapest_type_wins_even_if_it_is_the_largest(tmp_path):
    """Binpacking: should select for valid instance types, regardless of price"""
    offered = [instance_type(f"cpu-{cpu}", cpu, cpu, price=price) for cpu, price in ((2, 3.0), (1, 2.0), (4, 1.0))]
    state = load_state(tmp_path, [FULL_NODE, pending(cpu="1m")], karpenter_pool(types=offered))
    assert types(plan_scale_up(state)) == {"cpu-4": 1}


LABELS = {  # labels of the pool, pod spec, expected nodes
    "should schedule unconstrained pods that don't have matching node selectors": ({"team": "a"}, {}, 1),
    "should not schedule pods that have conflicting node selectors": (
        {"team": "a"},
        {"nodeSelector": {"team": "b"}},
        0,
    ),
    "should not schedule pods that have node selectors with undefined key": ({}, {"nodeSelector": {"team": "a"}}, 0),
    "should schedule pods that have matching requirements": ({"team": "a"}, requiring("team", "a", "b"), 1),
    "should not schedule pods that have conflicting requirements": ({"team": "a"}, requiring("team", "b"), 0),
}


@pytest.mark.parametrize("name", LABELS)
def test_custom_constraints(tmp_path, name):
    """Custom Constraints: NodePool with Labels"""
    labels, pod_spec, nodes = LABELS[name]
    plan = plan_scale_up(load_state(tmp_path, [FULL_NODE, pending(pod_spec=pod_spec)], karpenter_pool(labels=labels)))
    assert (len(plan.nodes), len(plan.refusals)) == (nodes, 1 - nodes)


@pytest.mark.parametrize(("zones", "expected"), [(3, [1, 1, 2]), (2, [2, 2]), (1, [4])])
def test_zonal_spread(tmp_path, zones, expected):
    """Topology, Zonal: should balance pods across zones; should respect NodePool zonal constraints (subset)"""
    state = load_state(tmp_path, [FULL_NODE, pending(4, pod_spec=spread(ZONE))], karpenter_pool(zones=ZONES[:zones]))
    pods = Counter(planned.offering.zone for planned in plan_scale_up(state).nodes for _ in planned.pods)
    assert sorted(pods.values()) == expected


MOUNT = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
DISKS = builders.storage_class(
    "disks", "disk.example.com", allowedTopologies=[{"matchLabelExpressions": [{"key": ZONE, "values": [*ZONES[1:]]}]}]
)


def test_a_bound_volume_decides_the_zone(tmp_path):
    """Volume Topology Requirements: should schedule to volume zones if volume already bound"""
    volume = builders.local_pv("disk", ZONES[2], bound_to="default/data")
    volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"][0]["matchExpressions"][0]["key"] = ZONE
    objects = [FULL_NODE, volume, builders.pvc("data", bound_to="disk"), pending(pod_spec=MOUNT)]
    plan = plan_scale_up(load_state(tmp_path, objects, karpenter_pool()))
    assert [planned.offering.zone for planned in plan.nodes] == [ZONES[2]]


def test_the_storage_class_limits_the_zones(tmp_path):
    """Volume Topology Requirements: should schedule to storage class zones if volume does not exist"""
    workload = pending(pod_spec=MOUNT | requiring(ZONE, ZONES[0], ZONES[2]))
    objects = [FULL_NODE, DISKS, builders.pvc("data", storageClassName="disks"), workload]
    plan = plan_scale_up(load_state(tmp_path, objects, karpenter_pool()))
    assert [planned.offering.zone for planned in plan.nodes] == [ZONES[2]]


def test_a_missing_pvc_does_not_hold_up_other_pods(tmp_path):
    """Volume Topology Requirements: should schedule valid pods when a pod with an invalid pvc is encountered"""
    objects = [FULL_NODE, DISKS, builders.pvc("other"), pending(1, "broken", pod_spec=MOUNT), pending()]
    state = load_state(tmp_path, objects, karpenter_pool())
    plan = plan_scale_up(state)
    assert (len(plan.nodes), [state.pod_names[pod][:6] for pod in plan.refusals]) == (1, ["broken"])
