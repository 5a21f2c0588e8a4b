"""``optimise`` offers no move that ``check`` rates an error."""

import pytest

import gxsim
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as k8s

NODES = [k8s.node(name, ready=True) for name in "abcd"]


def dns(on):
    labels = {"k8s-app": "kube-dns"}
    container = k8s.container(image="registry.k8s.io/coredns/coredns:v1.11.3", cpu="100m")
    workload = k8s.deployment("kube-system/coredns", labels=labels, containers=[container])
    return [*k8s.running(workload, on), k8s.service("kube-system/kube-dns", 53, selector=labels)]


def quorum(on):
    group = {"name": "raft", "namespace": "shop", "podSelector": {"app": "raft"}}
    model = k8s.document("Model", consensusGroups=[group])
    return [*k8s.running(k8s.stateful_set("shop/raft", cpu="100m"), on), model]


def write_cluster(path, objects):
    web = k8s.running(k8s.deployment("shop/web", cpu="100m"), "d")
    live = [obj if obj["kind"] == "Model" else k8s.live(obj) for obj in (*NODES, *web, *objects)]
    return k8s.write_yaml(path, live)


def single_point_errors(path):
    findings = gxsim.check(path).all_findings
    return [finding.object for finding in findings if (finding.rule, finding.severity) == ("single-point", "error")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("build", "on", "code"), [(dns, "ab", ReasonCode.MOVE_STACKS_DNS), (quorum, "abc", ReasonCode.MOVE_STACKS_QUORUM)]
)
def test_emptying_nodes_keeps_critical_pods_apart(build, on, code, tmp_path):
    assert single_point_errors(write_cluster(tmp_path / "stacked.yaml", build("a" * len(on)))) == ["a"]

    result = gxsim.optimise(write_cluster(tmp_path / "before.yaml", build(on)), goal="nodes")

    [goal] = result.goals.where(lambda row: row["goal"] == "nodes").rows()
    assert (goal["now"], goal["reached"], goal["bound"]) == (len(on) + 1, len(on), 1)
    assert {row.why.code for row in result.staying.records()} == {code}
    moved = {row["from_node"]: row["to_node"] for row in result.planned_moves.rows()}
    after = [moved.get(node, node) for node in on]
    assert single_point_errors(write_cluster(tmp_path / "after.yaml", build(after))) == []


@pytest.mark.slow
def test_pods_that_already_share_a_node_may_move(tmp_path):
    result = gxsim.optimise(write_cluster(tmp_path / "cluster.yaml", dns("aa")), goal="nodes")
    assert len(result.staying) == 0
    assert [(row["bound"], row["reached"]) for row in result.goals.rows() if row["goal"] == "nodes"] == [(1, 2)]
