"""A manifest that only sets a few fields of an existing object is a patch, and does not stand for that object."""

import pytest

import gxsim
from gxsim.analysis.inputs.gaps.assumed_cluster import lacks_nodes
from gxsim.model.base.notes import LEFT_OUT, NO_EFFECT
from gxsim.model.k8s.node import HOSTNAME
from tests.support import builders as b
from tests.support.cases.remediation import printed

WEB = b.deployment("shop/web", 2)
NODES = [b.node("a", cpu="4"), b.node("b", cpu="2")]
LABEL = b.resource("Node", "a", labels={"example.com/gpu": "true"})
TAINT = b.resource("Node", "a", spec={"taints": [{"key": "gpu", "effect": "NoSchedule"}]})
FLUX_PATCH = {"kustomize.toolkit.fluxcd.io/ssa": "Merge"}
ARGO_PATCH = {"argocd.argoproj.io/sync-options": "ServerSideApply=true,Validate=false"}


@pytest.mark.parametrize("patch", [LABEL, TAINT])
def test_nodes_are_assumed_beside_a_node_patch(patch):
    case = gxsim.load([patch, WEB])
    assert lacks_nodes(case)
    assert [note.subject for note in case.notes if note.category == NO_EFFECT] == ["Node a"]


@pytest.mark.parametrize(
    "node",
    [
        b.live(LABEL),
        b.with_metadata(LABEL, creationTimestamp="2026-01-01T00:00:00Z"),
        b.resource("Node", "a", labels={HOSTNAME: "a"}),
        b.resource("Node", "a", spec={"podCIDR": "10.42.0.0/24"}),
        b.resource("Node", "a", spec={"providerID": "k3s://a"}),
    ],
    ids=["uid", "creation time", "label of a kubelet", "pod network", "provider"],
)
def test_an_exported_node_without_a_status_is_a_node(node):
    assert [node.has_unknown_size for node in gxsim.load([node, WEB]).cluster.nodes] == [True]


@pytest.mark.parametrize("nodes", [NODES, b.snapshot(*NODES)], ids=["written", "exported"])
def test_patches_are_merged_into_their_node_in_any_order(tmp_path, nodes):
    b.write_yaml(tmp_path / "a-label.yaml", [LABEL])
    b.write_yaml(tmp_path / "nodes.yaml", nodes)
    b.write_yaml(tmp_path / "taint.yaml", [TAINT, b.resource("Node", "gone")])
    case = gxsim.load(tmp_path)
    patched, other = case.cluster.nodes
    assert (patched.allocatable["cpu"], patched.labels["example.com/gpu"], len(patched.taints)) == (4000, "true", 1)
    assert (other.name, other.taints) == ("b", ())
    assert not any(note.gap for note in case.notes)


def test_a_patched_node_can_be_copied_and_removed():
    cluster = gxsim.cluster(*NODES, LABEL, WEB).add_nodes("a").remove("a")
    nodes = {node.allocatable["cpu"]: node.labels.get("example.com/gpu") for node in cluster.case.cluster.nodes}
    assert (len(cluster.case.cluster.nodes), nodes) == (2, {2000: None, 4000: "true"})


def test_a_snapshot_keeps_a_node_and_its_patch(tmp_path):
    files = [b.write_yaml(tmp_path / "nodes.yaml", NODES), b.write_yaml(tmp_path / "label.yaml", [LABEL, WEB])]
    assert printed("snapshot", str(tmp_path / "out.json"), *(f"-f{file}" for file in files)).exit_code == 0
    node = gxsim.load(tmp_path / "out.json").cluster.nodes[0]
    assert (node.allocatable["cpu"], node.labels["example.com/gpu"]) == (4000, "true")


def test_a_patch_does_not_add_to_node_shapes():
    assert len(gxsim.load([LABEL, WEB], "count=2,cpu=4,memory=8Gi").cluster.nodes) == 2


@pytest.mark.slow_variations
@pytest.mark.parametrize(("nodes", "lacking"), [([], ("Node a",)), (NODES, ())])
def test_a_taint_for_an_unknown_node_cannot_be_judged(nodes, lacking):
    assert gxsim.diff([*nodes, WEB], [*nodes, WEB, TAINT]).lacking == lacking


@pytest.mark.parametrize(
    ("annotations", "category"), [(FLUX_PATCH, NO_EFFECT), (ARGO_PATCH, NO_EFFECT), ({}, LEFT_OUT)]
)
def test_a_server_side_patch_of_an_add_on_is_not_rejected(annotations, category):
    metadata = {"annotations": annotations}
    patch = b.resource("Deployment", "kube-system/coredns", "apps/v1", metadata=metadata, spec={"replicas": 5})
    notes = gxsim.load([*NODES, WEB, patch]).notes
    assert [note.category for note in notes if "coredns" in note.subject] == [category]


def test_a_whole_workload_may_use_server_side_apply():
    assert len(gxsim.load([*NODES, b.with_metadata(WEB, annotations=ARGO_PATCH)]).cluster.workloads) == 1
