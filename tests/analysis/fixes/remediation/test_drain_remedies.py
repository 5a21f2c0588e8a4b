"""The fixes for a drain that is blocked, or that evicts all replicas at once."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.drain_remedies import pdb_remedy
from gxsim.analysis.fixes.remediation.fixes import IMAGE_CONDITION
from tests.support import builders as k8s


def build_cluster(on, *others, spare_cpu="2", image="web:1"):
    web = k8s.deployment("shop/web", containers=[k8s.container(image=image, cpu="1")])
    nodes = k8s.node("a", ready=True), k8s.node("b", cpu=spare_cpu, ready=True)
    return k8s.snapshot(*nodes, *k8s.running(web, on), k8s.service("shop/web"), *others)


def find_remedy(on, **options):
    start = SimulationStart(gxsim.load(build_cluster(on, k8s.pdb("shop/web", minAvailable=len(on)), **options)))
    return pdb_remedy(start.state, 0, [0], start.case)


@pytest.mark.parametrize(("image", "conditions"), [("web:1", ()), ("bitnami/nginx:1.25", (IMAGE_CONDITION,))])
def test_a_further_replica_needs_an_image_that_can_be_pulled(image, conditions):
    remedy = find_remedy(["a"], image=image)
    assert (remedy.replicas, remedy.conditions) == (2, conditions)


def test_several_replicas_without_capacity_for_another_get_a_setting():
    remedy = find_remedy(["a", "b"], spare_cpu="1")
    assert remedy.edits[-1].value.endswith(":spec.maxUnavailable=1")


@pytest.mark.slow
def test_the_only_replica_gets_the_node_that_a_second_one_lacks():
    plan = gxsim.drain(build_cluster(["a"], k8s.pdb("shop/web", minAvailable=1), spare_cpu="500m"), "a")
    fix = next(plan.tables["fixes"].rows())
    assert (fix["label"], "spec.replicas=2" in fix["options"], "--with node=a" in fix["options"]) == ("Fix", True, True)


@pytest.mark.slow
def test_replicas_that_a_drain_evicts_together_get_a_pdb():
    fix, need = gxsim.drain(build_cluster(["a", "a"]), "a").tables["fixes"].rows()
    assert need["label"] == "Needs"  # the snapshot has no PDBs
    assert (fix["label"], fix["options"], fix["after"]) == ("Fix", "--with budget=shop/web", 0)


@pytest.mark.parametrize("has_cordoned", [False, True])
def test_a_pdb_that_waits_for_a_pending_pod_gets_no_new_node_while_another_is_cordoned(has_cordoned):
    cordoned = [k8s.node("c", ready=True, unschedulable=True)] if has_cordoned else []
    objects = build_cluster(["a", "b"], k8s.pdb("shop/web", minAvailable=1), *cordoned, spare_cpu="500m")
    last = [obj for obj in objects if obj["kind"] == "Pod"][-1]
    del last["spec"]["nodeName"]
    last["status"] = {"phase": "Pending"}
    objects[0].setdefault("spec", {})["unschedulable"] = True
    start = SimulationStart(gxsim.load(objects))
    assert pdb_remedy(start.state, 0, [0], start.case).new_nodes == ([] if has_cordoned else ["a"])


@pytest.mark.parametrize(("on", "is_relaxed"), [(["a", "b"], True), (["a"], False)])
def test_the_pdb_of_several_replicas_is_relaxed_if_a_further_one_is_rejected(on, is_relaxed):
    scaled, *fallbacks = find_remedy(on).candidates
    assert scaled.replicas == len(on) + 1
    edits = [edit.value for fallback in fallbacks for edit in fallback.edits]
    assert ("shop/pdb/web:spec.maxUnavailable=1" in edits) == is_relaxed


@pytest.mark.slow
@pytest.mark.parametrize(("on", "gets_pdb"), [("aa", True), ("a", False)])
def test_the_replicas_of_an_unknown_operator_get_a_pdb_of_their_own(on, gets_pdb):
    owner = {"apiVersion": "example.com/v1", "kind": "Domain", "name": "shop", "uid": "d", "controller": True}
    container = k8s.container(readinessProbe={"initialDelaySeconds": 60, "tcpSocket": {"port": 80}})
    web = k8s.deployment("shop/web", containers=[container], metadata={"ownerReferences": [owner]})
    cluster = k8s.snapshot(k8s.node("a"), k8s.node("b", cpu="2"), *k8s.running(web, on), k8s.service("shop/web"))
    texts = gxsim.drain(cluster, "a").tables["fixes"].columns["text"]
    assert ("minAvailable: 1" in texts[0]) == gets_pdb


@pytest.mark.slow
def test_a_pod_that_no_snapshot_reports_gets_the_fix_for_its_missing_image():
    node = k8s.node("a")
    node["status"]["images"] = [{"names": ["other:1"]}]
    web = k8s.deployment("shop/web", containers=[k8s.container(image="web:1", imagePullPolicy="Never")])
    result = gxsim.survive([node, web, k8s.service("shop/web")], sizes=1, score=False)
    assert any("Load the image web:1" in text for text in result.tables["fixes"].columns["text"])
