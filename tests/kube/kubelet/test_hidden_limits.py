"""Limits that the scheduler cannot see: the addresses of the Amazon VPC CNI, and disk for images."""

import math

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.capacity.headroom.fits import read_fit_count
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.kube.state.pod_addresses import INSTANCE_TYPE, VpcCni, pod_addresses
from gxsim.loader.nodes.machine_types import machine_types
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.simulation.dependencies.outages import find_outages
from tests.support import builders as b
from tests.support.cases.startup import app, cni
from tests.support.outages import outage_reasons

GI = 2**30


def aws_nodes(instance_type="m5.large", pods="110"):
    return [b.node(name, pods=pods, labels={INSTANCE_TYPE: instance_type}) for name in ("n1", "n2", "n3")]


def fits_now(path, **options):
    rows = gxsim.headroom(path, **options).tables["headroom"].records()
    return read_fit_count(next(row for row in rows if row.situation == "now"))


def test_default_addresses_agree_with_the_pod_limits_of_eks():
    vpc_cni = VpcCni(PodTemplate(namespace=""), {})
    for name, machine in machine_types().items():
        count = vpc_cni.count_addresses(Node(name="node", labels={INSTANCE_TYPE: name}))
        is_limited = machine.provider == "aws" and int(machine.vcpu) <= 32
        assert count == (int(machine.max_pods) - 2 if is_limited else None), name


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("nodes", "objects", "expected"),
    [
        (aws_nodes(), cni(), 27),
        (aws_nodes(), cni(AWS_VPC_K8S_CNI_CUSTOM_NETWORK_CFG="true"), 18),
        (aws_nodes(), cni(MAX_ENI="1"), 9),
        (aws_nodes("t3.medium", "250"), cni(ENABLE_PREFIX_DELEGATION="true"), 240),
        (aws_nodes(), cni(ENABLE_PREFIX_DELEGATION="true"), None),
        (aws_nodes(), cni(ENABLE_IPv6="true"), None),
        (aws_nodes(), cni("cilium/cilium:1"), None),
        (aws_nodes(pods="29"), cni(), None),
        (aws_nodes(), [*cni(), *app("shop/web", ["n2"] * 28)], None),
    ],
)
def test_addresses_follow_the_settings_of_aws_node(tmp_path, nodes, objects, expected):
    snapshot = b.snapshot(*nodes, *objects)
    for listed in (snapshot, anonymise_snapshot(snapshot, SnapshotHeader()).objects):
        limits = pod_addresses(resolve_case(b.write_list(tmp_path / "cluster.json", listed)).cluster)
        assert list(limits.values()) == ([expected] * 3 if expected else [])


@pytest.mark.parametrize(
    ("name", "max_pods"), [("g4dn.4xlarge", 29), ("g5.xlarge", 58), ("m4.large", 20), ("t2.xlarge", 44)]
)
def test_addresses_of_other_families_agree_with_the_pod_limits_of_eks(name, max_pods):
    node = Node(name="node", labels={INSTANCE_TYPE: name})
    assert VpcCni(PodTemplate(namespace=""), {}).count_addresses(node) == max_pods - 2


@pytest.mark.slow
def test_addresses_cap_headroom(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(*aws_nodes(), *cni(), *app("shop/web", ["n1"] * 5)))
    assert fits_now(path, workload="shop/web").count == 3 * 27 - 5


def with_images(tmp_path, disk, **options):
    """Write a cluster in which n1 has a large disk, and each node runs a pod whose image takes 12 GiB."""
    nodes = [
        b.node(name, pods="10", disk=size, status={"images": [{"names": [f"a.io/{image}:1"], "sizeBytes": 12 * GI}]})
        for name, size, image in (("n1", "100Gi", "model"), ("n2", disk, "other"))
    ]
    objects = [*app("ml/model", ["n1"], "a.io/model:1", **options), *app("ml/other", ["n2"], "a.io/other:1")]
    return b.write_list(tmp_path / "cluster.json", b.snapshot(*nodes, *objects))


@pytest.mark.slow_variations
@pytest.mark.parametrize(("disk", "fits"), [("18Gi", False), ("25Gi", True), ("10Gi", True), (None, True)])
def test_a_pod_starts_only_if_its_image_fits(tmp_path, disk, fits):
    """A node that lists more than its disk holds, such as 12 GiB on 10, keeps its images elsewhere."""
    result = gxsim.lose(with_images(tmp_path, disk), "n1", advise=False)
    (outage,) = find_outages(result.health)
    assert math.isfinite(outage.downtime_s) == fits
    assert ("NO_DISK_FOR_IMAGES" in outage_reasons(result, "ml/model")) != fits


@pytest.mark.slow
def test_image_disk_caps_headroom(tmp_path):
    assert [fits_now(with_images(tmp_path, disk), workload="ml/model").count for disk in ("18Gi", "25Gi")] == [9, 18]
    apart = {"pod_spec": {"affinity": b.anti_affinity("model")}}
    counts = [fits_now(with_images(tmp_path, disk, **apart), workload="ml/model").count for disk in ("18Gi", "25Gi")]
    assert counts == [0, 1]
