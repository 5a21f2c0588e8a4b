"""Node pools are read from NodePools, the status ConfigMap, flags, node labels and the Model."""

import math

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import LEFT_OUT, NOT_MODELLED
from gxsim.model.k8s.node_pool import Cloud, NodeBudget, Scaler, StartTimeSource
from tests.support.builders import document, node, resource, snapshot, write_yaml
from tests.support.node_pools import (
    TYPE,
    autoscaler,
    autoscaler_status,
    cloud_node,
    eks_node,
    karpenter_node,
    node_claim,
    node_pool,
    requirement,
    status_map,
)

CA_IMAGE = "registry.k8s.io/autoscaling/cluster-autoscaler:v1.31.0"


@pytest.fixture
def load(tmp_path):
    def load(*objects, model=None, **options):
        files = [write_yaml(tmp_path / "cluster.yaml", snapshot(*objects))]
        if model is not None:
            files.append(write_yaml(tmp_path / "model.yaml", [document("Model", **model)]))
        return gxsim.load(files, **options)

    return load


def pools_of(case):
    return {pool.name: pool for pool in case.cluster.node_pools}


def test_a_node_pool_gives_limits_disruption_settings_and_the_median_start_time(load):
    disruption = {"consolidateAfter": "Never", "budgets": [{"nodes": "0", "reasons": ["Drifted"]}]}
    claims = [node_claim(f"claim-{seconds}", seconds) for seconds in (40, 70, 400)]
    case = load(karpenter_node("a"), node_pool(limits={"cpu": 40, "memory": "1Ti"}, disruption=disruption), *claims)
    (pool,) = case.cluster.node_pools
    assert (pool.scaler, pool.limits) == (Scaler.KARPENTER, {"cpu": 40_000, "memory": 2**40})
    assert (pool.start_s, pool.start_source) == (70, StartTimeSource.MEASURED)
    assert pool.disruption.consolidate_after_s == math.inf
    assert pool.disruption.budgets == (NodeBudget(nodes=0, reasons=("Drifted",)),)
    assert case.cluster.unmodelled == ()


def test_offerings_satisfy_the_requirements_in_the_zones_of_the_node_class(load):
    subnets = {"subnets": [{"zone": "a"}, {"zone": "b"}, {"zone": "c"}]}
    pool = node_pool(
        "general",
        requirement("karpenter.k8s.aws/instance-family", "m5", "r5"),
        requirement("karpenter.k8s.aws/instance-cpu", "8", operator="Lt"),
        requirement("topology.kubernetes.io/zone", "a", operator="NotIn"),
        requirement("karpenter.sh/capacity-type", "on-demand"),
        types=(),
    )
    node_class = resource("EC2NodeClass", "default", "karpenter.k8s.aws/v1", status=subnets)
    (pool,) = load(karpenter_node("a"), pool, node_class).cluster.node_pools
    offered = {(offering.node.labels[TYPE], offering.zone): offering.node for offering in pool.offerings}
    assert offered.keys() == {(t, zone) for t in ("m5.large", "m5.xlarge", "r5.large", "r5.xlarge") for zone in "bc"}
    assert offered["m5.xlarge", "b"].allocatable["cpu"] == 4000  # of the present node, not of the table
    assert offered["r5.xlarge", "c"].labels["topology.ebs.csi.aws.com/zone"] == "c"
    assert pool.has_unknown_offerings


@pytest.mark.parametrize("objects", [[], [resource("NodePool", "general", "karpenter.sh/v1")]])
def test_the_limit_is_unknown_without_the_spec_of_the_node_pool(load, objects):
    assert pools_of(load(karpenter_node("a"), *objects))["general"].limits is None


def test_the_node_pool_of_another_project_is_not_read(load):
    case = load(node("a"), resource("NodePool", "other", "hypershift.openshift.io/v1beta1", spec={"replicas": 2}))
    assert (case.cluster.node_pools, [entry.kind for entry in case.cluster.unmodelled]) == ((), ["NodePool"])


@pytest.mark.parametrize(
    ("pool", "text"),
    [
        (node_pool(limits={"cpu": "many"}), "many"),
        (node_pool(weight="heavy"), "heavy"),
        (node_pool("general", requirement("team", "x", operator="Within")), "Within"),
        (node_pool(disruption={"budgets": [{"nodes": "150%"}]}), "150%"),
        (node_pool(disruption={"consolidateAfter": "soon"}), "soon"),
        (status_map("nodeGroups: [{name: a, health: {maxSize: lots}}]"), "lots"),
        (status_map("nodeGroups: [unclosed"), "unclosed"),
    ],
)
def test_malformed_data_is_reported_at_its_line_and_leaves_the_limit_unknown(load, tmp_path, pool, text):
    member = karpenter_node("a") if pool["kind"] == "NodePool" else eks_node("a")
    case = load(member, pool)
    lines = (tmp_path / "cluster.yaml").read_text().splitlines()
    (note,) = (note for note in case.notes if note.category == LEFT_OUT)
    assert text in lines[int(note.source.rpartition(":")[2]) - 1]
    assert [(pool.limits, bool(pool.autoscaler)) for pool in case.cluster.node_pools] == [(None, True)]
    with pytest.raises(ScenarioError, match=r"cluster\.yaml:\d+"):
        load(member, pool, strict=True)


def test_left_out_features_are_named(load):
    flexible = requirement("karpenter.sh/capacity-type", "reserved", "spot") | {"minValues": 2}
    case = load(karpenter_node("a"), node_pool("general", flexible))
    reasons = [
        note.reason for note in case.notes if (note.category, note.subject) == (NOT_MODELLED, "NodePool general")
    ]
    assert [reason.partition(";")[0] for reason in reasons] == ["minValues", "capacity reservations"]


def test_the_status_limits_the_groups_that_it_lists(load):
    status = autoscaler_status(workers=(1, 3, 5), gpu=(0, 0, 2))
    pools = pools_of(load(eks_node("a"), eks_node("b"), eks_node("c", "workers-2"), status))
    assert (pools["workers"].min_nodes, pools["workers"].max_nodes, pools["workers"].unregistered) == (1, 5, 1)
    assert (pools["workers-2"].scaler, pools["workers-2"].keeps_size) == (Scaler.CLOUD, True)
    assert (pools["gpu"].max_nodes, pools["gpu"].offerings) == (2, ())


def test_the_text_status_before_1_30_and_the_defaults_of_aks(load):
    text = (
        "Cluster-autoscaler status at 2024-01-01:\nNodeGroups:\n  Name:        aks-user-12345678-vmss\n"
        "  Health:      Healthy (ready=1 registered=1 longUnregistered=0 cloudProviderTarget=1 "
        "(minSize=1, maxSize=7))\n"
        "  ScaleUp:     Backoff (ready=1 cloudProviderTarget=1)\n"
    )
    (pool,) = load(cloud_node("a", {"agentpool": "user"}, provider="azure"), status_map(text)).cluster.node_pools
    assert (pool.cloud, pool.max_nodes, pool.is_backing_off) == (Cloud.AKS, 7, True)
    assert not pool.autoscaler.flags.skip_nodes_with_local_storage


def test_flags_give_limits_and_settings(load):
    flags = ("--nodes=2:9:workers", "--scan-interval", "1m", "--balance-similar-node-groups")
    (pool,) = load(eks_node("a"), *autoscaler("scaler", CA_IMAGE, ["a"], *flags)).cluster.node_pools
    settings = pool.autoscaler.flags
    assert (pool.min_nodes, pool.max_nodes, pool.autoscaler.workload) == (2, 9, "kube-system/scaler")
    assert (settings.scan_interval_s, settings.balance_similar_node_groups, settings.expander) == (60, True, "random")


def test_an_autoscaler_without_status_leaves_the_limit_unknown(load):
    (pool,) = load(eks_node("a"), *autoscaler("scaler", CA_IMAGE, ["a"])).cluster.node_pools
    assert (pool.scaler, pool.limits) == (Scaler.CLUSTER_AUTOSCALER, None)


def test_a_model_overrides_and_adds_pools(load):
    added = {"name": "gpu", "nodeSelector": {"pool": "gpu"}, "shapes": ["cpu=8,memory=32Gi,gpu=1"], "maxNodes": 2}
    declared = [{"name": "workers", "maxNodes": 4, "startTime": "45s"}, added | {"taints": ["gpu:NoSchedule"]}]
    pools = pools_of(load(eks_node("a"), model={"nodePools": declared}))
    assert (pools["workers"].scaler, pools["workers"].max_nodes, pools["workers"].start_s) == (
        "cluster-autoscaler",
        4,
        45,
    )
    (offering,) = pools["gpu"].offerings
    assert (offering.zone, offering.node.allocatable["nvidia.com/gpu"], offering.node.taints[0].key) == ("a", 1, "gpu")


@pytest.mark.parametrize(
    ("entry", "field"),
    [({"name": "wrokers"}, "name"), ({"shapes": ["cpu=x"]}, "shapes"), ({"minNodes": 3, "maxNodes": 1}, "minNodes")],
)
def test_an_invalid_pool_in_a_model_is_located(load, entry, field):
    with pytest.raises(ScenarioError, match=rf"model\.yaml:\d+: spec\.nodePools\[0\]\.{field}"):
        load(eks_node("a"), model={"nodePools": [{"name": "workers"} | entry]})


@pytest.mark.parametrize("options", [{"autoscaling": False}, {"model": {"autoscaling": False}}])
def test_without_autoscaling_the_autoscaler_is_not_modelled(load, options):
    cluster = load(karpenter_node("a"), node_pool(), **options).cluster
    assert cluster.node_pools == ()
    assert "karpenter" in [entry.kind for entry in cluster.unmodelled]


def test_new_nodes_have_the_labels_that_all_members_share(load):
    members = [karpenter_node(name, labels={"team": "shop", "rack": name}) for name in ("one", "two")]
    (pool,) = load(*members, node_pool(types=("m6i.8xlarge",))).cluster.node_pools
    labels = pool.offerings[0].node.labels
    assert (labels["team"], labels["karpenter.k8s.aws/ec2nodeclass"], labels[TYPE]) == (
        "shop",
        "default",
        "m6i.8xlarge",
    )
    assert "rack" not in labels


@pytest.mark.parametrize(("labels", "tier"), [({}, None), ({"tier": "silver"}, "silver")])
def test_new_nodes_lack_a_label_that_the_node_pool_no_longer_sets(load, labels, tier):
    member = karpenter_node("one", labels={"team": "shop", "tier": "gold"})
    (pool,) = load(member, node_pool(labels={"tier": "gold"}), node_pool(labels=labels)).cluster.node_pools
    new = pool.offerings[0].node
    assert (new.labels["team"], new.labels.get("tier")) == ("shop", tier)


def test_an_empty_auto_mode_pool_has_the_labels_and_disk_of_auto_mode(load):
    manifest = node_pool(types=("g5.xlarge",))
    manifest["spec"]["template"]["spec"]["nodeClassRef"] = {"kind": "NodeClass", "name": "default"}
    new = load(node("other"), manifest).cluster.node_pools[0].offerings[0].node
    assert new.labels["eks.amazonaws.com/compute-type"] == "auto"
    assert new.labels["eks.amazonaws.com/instance-gpu-name"] == "a10g"
    assert (new.allocatable["nvidia.com/gpu"], new.allocatable["ephemeral-storage"]) == (1, 71 * 2**30)


def test_the_node_class_sets_the_disk_and_the_reservations(load):
    spec = {
        "blockDeviceMappings": [{"deviceName": "/dev/xvda", "ebs": {"volumeSize": "200Gi"}}],
        "kubelet": {"kubeReserved": {"cpu": "500m"}, "systemReserved": {"cpu": "500m", "memory": "1Gi"}},
    }
    node_class = resource("EC2NodeClass", "default", spec=spec) | {"apiVersion": "karpenter.k8s.aws/v1"}
    default, reserved = (
        load(node("other"), node_pool(), *objects).cluster.node_pools[0].offerings[0].node.allocatable
        for objects in ([], [node_class])
    )
    assert (reserved["cpu"], reserved["ephemeral-storage"]) == (3000, 179 * 2**30)
    assert default["memory"] - reserved["memory"] == 2**30
