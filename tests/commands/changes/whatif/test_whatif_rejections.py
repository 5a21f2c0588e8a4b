"""Pods and objects that a provisioner, a kubelet or the API server rejects do not count as running."""

from pathlib import Path

import pytest

import gxsim
from tests.support.cases.usage import METRICS, cluster
from tests.support.cases.web_app import api_object, claim, deployment, node, saved, service


def with_volume(volume: dict) -> dict:
    web = deployment()
    web["spec"]["template"]["spec"]["volumes"] = [{"name": "data", **volume}]
    return web


@pytest.mark.slow_variations
@pytest.mark.parametrize("mode", ["Immediate", "WaitForFirstConsumer"])
@pytest.mark.parametrize(
    ("provisioner", "spec", "node_name"),
    [
        ("rancher.io/local-path", {"accessModes": ["ReadWriteMany"]}, ""),
        ("ebs.csi.aws.com", {"accessModes": ["ReadWriteMany"]}, ""),
        ("ebs.csi.aws.com", {"selector": {"matchLabels": {"a": "b"}}}, ""),
        ("efs.csi.aws.com", {"accessModes": ["ReadWriteMany"]}, "a"),
    ],
)
def test_a_claim_that_its_provisioner_refuses_leaves_its_pod_pending(
    tmp_path: Path, mode, provisioner, spec, node_name
):
    disk = api_object("storage.k8s.io/v1", "StorageClass", provisioner=provisioner, volumeBindingMode=mode)
    data = claim("1Gi")
    data["spec"] |= spec
    web = with_volume({"persistentVolumeClaim": {"claimName": "web"}})
    placed = gxsim.place(saved(tmp_path, "c.json", node("a"), disk | {"metadata": {"name": "disk"}}, data, web))
    assert list(placed.pods().columns["node"]) == [node_name]
    assert any(provisioner in note.reason and "web" in note.subject for note in placed.notes) == (not node_name)


def test_a_disk_that_a_pod_names_itself_is_listed(tmp_path: Path) -> None:
    web = with_volume({"awsElasticBlockStore": {"volumeID": "vol-1"}})
    notes = gxsim.place(saved(tmp_path, "c.json", node("a"), web)).notes
    assert any("awsElasticBlockStore" in note.reason for note in notes)


@pytest.mark.slow
def test_root_under_run_as_non_root_stops_a_rollout(tmp_path: Path) -> None:
    change = 'deploy/web:spec.template.spec.securityContext={"runAsNonRoot":true,"runAsUser":0}'
    answer = gxsim.whatif(saved(tmp_path, "c.json", node("a"), deployment()), set=[change])
    assert list(answer.tables["unready_rollouts"].columns["stuck"]) == [True]


def test_of_two_services_with_one_node_port_the_second_is_refused(tmp_path: Path) -> None:
    services = [service(name, type="NodePort", ports=[{"port": 80, "nodePort": 30080}]) for name in "ab"]
    case = gxsim.load(saved(tmp_path, "c.json", node("a"), *services))
    assert [kept.name for kept in case.cluster.services] == ["a"]


def test_a_node_cannot_be_emptied_where_its_pods_exceed_the_memory_of_another(tmp_path: Path) -> None:
    answer = gxsim.whatif(saved(tmp_path, "c.json", *cluster(), *METRICS), scale="deploy/web=2")
    assert [(row["can"], row["out_of_memory"]) for row in answer.emptying.rows()] == [(False, "b"), (False, "a")]


@pytest.mark.parametrize("provisioner", ["disk.acme.io", "disk.csi.acme.io"])
def test_a_volume_of_an_unknown_driver_stays_attached_whatever_its_name(tmp_path: Path, provisioner: str) -> None:
    disk = api_object("storage.k8s.io/v1", "StorageClass", provisioner=provisioner) | {"metadata": {"name": "disk"}}
    web = with_volume({"persistentVolumeClaim": {"claimName": "web"}})
    answer = gxsim.lose(saved(tmp_path, "c.json", node("a"), node("b"), disk, claim("1Gi"), web, service()), "a")
    assert "stay attached" in str(answer.lost[0].why)


def pinned(replicas: int = 1, container: dict | None = None, **spec) -> dict:
    web = deployment()
    web["spec"]["replicas"] = replicas
    web["spec"]["template"]["spec"] |= {"nodeName": "a", **spec}
    web["spec"]["template"]["spec"]["containers"][0] |= container or {}
    return web


@pytest.mark.parametrize(
    ("web", "reason"),
    [
        (pinned(container={"resources": {"requests": {"cpu": "800"}}}), "OutOfcpu"),
        (pinned(2, {"ports": [{"containerPort": 80, "hostPort": 80}]}), "NodePorts"),
        (pinned(nodeSelector={"disk": "ssd"}), "NodeAffinity"),
    ],
)
def test_the_kubelet_rejects_a_pod_that_names_its_node_and_does_not_fit(tmp_path: Path, web, reason) -> None:
    placed = gxsim.place(saved(tmp_path, "c.json", node("a"), node("b"), web))
    assert placed.waiting == 1
    assert any(f"rejects new pods ({reason})" in note.reason for note in placed.beginning.notes)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("provisioner", "mode", "spec", "why"),
    [
        ("ebs.csi.aws.com", "WaitForFirstConsumer", {"nodeName": "a"}, "WaitForFirstConsumer"),
        ("rancher.io/local-path", "Immediate", {}, "unbound immediate"),
    ],
)
def test_a_claim_whose_class_does_not_suit_its_pod_gets_no_volume(tmp_path: Path, provisioner, mode, spec, why) -> None:
    disk = api_object("storage.k8s.io/v1", "StorageClass", provisioner=provisioner, volumeBindingMode=mode)
    web = with_volume({"persistentVolumeClaim": {"claimName": "web"}})
    web["spec"]["template"]["spec"] |= spec
    present = saved(tmp_path, "c.json", node("a"), disk | {"metadata": {"name": "disk"}})
    answer = gxsim.whatif(present, apply=saved(tmp_path, "new.json", claim("1Gi"), web))
    assert why in answer.tables["unready_rollouts"].columns["why"][0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("field", "value", "why"),
    [
        ("image", "registry.io/app:", "InvalidImageName"),
        ("image", "registry.io/App:1", "InvalidImageName"),
        ("image", '"registry.io/app:1 "', "trailing whitespace"),
        ("readinessProbe", '{"httpGet": {"port": "http"}}', "http"),
        ("image", "Registry.io:5000/app:V1", None),
        ("livenessProbe", '{"httpGet": {"port": "http"}}', None),
    ],
)
def test_a_slip_in_a_container_stops_its_rollout(tmp_path: Path, field, value, why) -> None:
    change = f"deploy/web:spec.template.spec.containers[0].{field}={value}"
    answer = gxsim.whatif(saved(tmp_path, "c.json", node("a"), deployment()), set=[change])
    assert [why in text for text in answer.tables["unready_rollouts"].columns["why"]] == ([True] if why else [])


@pytest.mark.parametrize(("letters", "refused"), [(52, 0), (56, 1)])
def test_a_stateful_set_with_too_long_a_name_gets_no_pods(tmp_path: Path, letters, refused) -> None:
    store = deployment() | {"kind": "StatefulSet", "metadata": {"name": "a" * letters}}
    assert len(gxsim.place(saved(tmp_path, "c.json", node("a"), store)).refused()) == refused


def test_pods_that_tolerate_everything_do_not_move_to_the_node_that_is_emptied(tmp_path: Path) -> None:
    web = pinned(2, {"ports": [{"containerPort": 80}], "resources": {"requests": {"cpu": "1"}}}, nodeName="")
    web["spec"]["template"]["spec"]["tolerations"] = [{"operator": "Exists"}]
    nodes = [node(name) | {"status": {"allocatable": {"cpu": "1", "memory": "8Gi", "pods": "9"}}} for name in "ab"]
    assert gxsim.whatif(saved(tmp_path, "c.json", *nodes, web)).emptying.columns["pending"] == [1, 1]
