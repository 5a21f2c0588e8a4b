"""Partitions that the control plane does not detect, between a caller and a consensus group or an ExternalName."""

from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support.cases.dependencies import PROBE, application, intervals, need, node, own, scenario, shop, stop
from tests.support.cases.web_app import saved

ON_GROUP = {"from": "Deployment/web", "to": "ConsensusGroup/ensemble"}
CUT = [(600, 1200, "fails")]


def cut(some: str, others: str) -> dict:
    ends = {"selector": {"nodes": list(some)}, "target": {"nodes": list(others)}}
    return {"kind": "NetworkChaos", "action": "partition", **ends, "at": "10m", "duration": "10m"}


def ensemble(folder: Path, *needs: dict, image: str = "a", **web: object) -> list[Path]:
    """Members on a, b and c behind the Service zk, and web on d; the control plane is on e."""
    members, service = application("zk", "a", image=image)
    apart = {"labelSelector": {"matchLabels": {"app": "zk"}}, "topologyKey": "kubernetes.io/hostname"}
    members["spec"]["template"]["spec"] |= {
        "nodeSelector": {"for": "zk"},
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}},
    }
    members |= {"kind": "StatefulSet", "spec": members["spec"] | {"replicas": 3, "serviceName": "zk"}}
    nodes = [node(name) for name in "abcde"]
    nodes[4]["metadata"]["labels"]["node-role.kubernetes.io/control-plane"] = ""
    for one in nodes[:3]:
        one["metadata"]["labels"]["for"] = "zk"
    cluster = saved(folder, "cluster.json", *nodes, members, service, *application("web", "d", **web))
    group = {"name": "ensemble", "namespace": "shop", "podSelector": {"app": "zk"}, "source": "chosen"}
    return [cluster, own(folder, "Model", "needs.json", needs=list(needs), consensusGroups=[group])]


@pytest.mark.slow_variations
@pytest.mark.parametrize("stated", [ON_GROUP, need("web", "zk")])
@pytest.mark.parametrize(("some", "others", "fails"), [("d", "abc", True), ("cd", "ab", True), ("d", "ab", False)])
def test_a_caller_needs_a_member_that_has_a_majority(tmp_path: Path, stated: dict, some, others, fails) -> None:
    result = gxsim.run(scenario(ensemble(tmp_path, stated), cut(some, others)))
    assert intervals(result, "shop/web") == (CUT if fails else [])
    assert intervals(result, "shop/zk") == []


def test_a_probe_that_asks_the_group_fails_on_the_side_without_a_majority(tmp_path: Path) -> None:
    files = ensemble(tmp_path, ON_GROUP | {"kind": "ready"}, readinessProbe=PROBE)
    assert gxsim.run(scenario(files, cut("cd", "ab"), expect=["no_endpoint(shop/web) > 9m"])).passed


@pytest.mark.parametrize("kind", ["answer", "ready"])
def test_a_cut_is_seen_through_an_external_name(tmp_path: Path, kind: str) -> None:
    spec = {"type": "ExternalName", "externalName": "db.shop.svc.cluster.local"}
    alias = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "pg", "namespace": "shop"}, "spec": spec}
    files = shop(tmp_path, need("web", "pg", kind), more=[alias], readinessProbe=PROBE)
    result = gxsim.run(scenario(files, cut("a", "b"), expect=["unavailable(shop/web) > 9m"]))
    assert result.passed
    assert [row["first_cause"] for row in result.tables["failing"].rows()] == ["Link/partition-0"]


def test_lose_names_the_caller_of_a_store_without_its_majority(tmp_path: Path) -> None:
    answer = gxsim.lose(ensemble(tmp_path, ON_GROUP, image="zookeeper:3.9"), ["a", "b"])
    web = next(row for row in answer.failing_objects.rows() if row["object"] == "shop/web")
    assert (web["state"], web["by_itself"], web["needs"]) == ("fails", False, "ConsensusGroup/ensemble")


@pytest.mark.slow
def test_restarts_of_one_pod_are_not_counted_as_pods(tmp_path: Path) -> None:
    files = shop(tmp_path, need("web", "db", "alive"), livenessProbe=PROBE)
    pods = gxsim.run(scenario(files, stop("b"))).tables["pods"].columns["pod"]
    assert len(pods) > len(set(pods)) == 2


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", ["ready", "alive", "start"])
def test_pods_notice_a_service_that_fails_through_a_cut(tmp_path: Path, kind: str) -> None:
    files = shop(tmp_path, need("web", "api", kind), need("api", "db"), readinessProbe=PROBE, livenessProbe=PROBE)
    kill = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["web"]}, "at": "11m"}
    assert gxsim.run(scenario(files, cut("a", "b"), kill, expect=["no_endpoint(shop/web) > 5m"])).passed


@pytest.mark.slow
def test_a_fault_whose_target_is_what_it_selects_is_among_those(tmp_path: Path) -> None:
    members = {"workloads": ["sts/zk"]}
    apart = cut("a", "b") | {"selector": members, "target": members}
    assert gxsim.run(scenario(ensemble(tmp_path, ON_GROUP), apart, expect=["unavailable(shop/web) > 9m"])).passed
    with pytest.raises(ScenarioError, match="needs two sides"):
        gxsim.run(scenario(ensemble(tmp_path), cut("abc", "abc")))


def test_pods_that_two_cuts_keep_from_a_database_have_a_link_as_their_first_cause(tmp_path: Path) -> None:
    web, service = application("web", "a", readinessProbe=PROBE)
    apart = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
    web["spec"]["replicas"] = 2
    web["spec"]["template"]["spec"] |= {
        "nodeSelector": {"for": "web"},
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}},
    }
    nodes = [node(name) for name in "abc"]
    for one in nodes[:2]:
        one["metadata"]["labels"]["for"] = "web"
    cluster = saved(tmp_path, "cluster.json", *nodes, web, service, *application("db", "c"))
    files = [cluster, own(tmp_path, "Model", "needs.json", needs=[need("web", "db", "ready")])]
    failing = gxsim.run(scenario(files, cut("a", "c"), cut("b", "c"))).tables["failing"]
    assert {row["first_cause"].partition("/")[0] for row in failing.rows()} == {"Link"}
