"""A datastore that loses quorum has an outage, even if some of its members keep running."""

import json
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.cli import app
from gxsim.commands.failures.survive.survive import survive
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.simulation.dependencies.quorum_stores import detect_quorum_store
from tests.support import builders
from tests.support.cases.shop import NODES, deployment

ETCD = "docker.io/bitnami/etcd:3.5.16"


def store(image: str, nodes: list[int], name: str = "db") -> str:
    """A StatefulSet whose members run on these nodes, with its Service."""
    labels = {"app": name}
    containers = [{"name": "main", "image": image}]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
    spec = {"replicas": len(nodes), "serviceName": name, "selector": {"matchLabels": labels}, "template": template}
    objects = [one("apps/v1", "StatefulSet", name, spec=spec), one("v1", "Service", name, spec={"selector": labels})]
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": name, "uid": name, "controller": True}
    for number, node in enumerate(nodes):
        pod = one("v1", "Pod", f"{name}-{number}", spec={"nodeName": f"node-{node}", "containers": containers})
        pod["metadata"] |= {"labels": labels, "ownerReferences": [owner]}
        pod["status"] = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        objects.append(pod)
    return "".join(f"---\n{json.dumps(each)}\n" for each in objects)


def one(version: str, kind: str, name: str, **fields: Any) -> dict[str, Any]:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "shop", "uid": name}, **fields}


def write(folder: Path, *stores: str) -> Path:
    return builders.write_text(folder / "cluster.yaml", NODES + "".join(stores))


@pytest.mark.slow
def test_a_store_without_a_majority_is_an_outage_although_a_member_runs(tmp_path: Path) -> None:
    """etcd FAQ: a cluster of 3 tolerates 1 failure."""
    path = write(tmp_path, store(ETCD, [1, 1, 2]))
    answer = gxsim.lose(path, "node-1")
    (row,) = answer.lost_majorities.rows()
    assert (row["workload"], row["fewest_ready"], row["members"], row["needed"]) == ("shop/db", 1, 3, 2)
    assert (row["none_to_s"], str(answer.verdict)) == (None, "permanent-outage")
    assert CliRunner().invoke(app, ["lose", "node-1", "-f", str(path)]).exit_code == 1


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("stores", "lost"),
    [
        ([store(ETCD, [0, 1, 2])], "node-1"),
        ([store("nginx:1", [1, 1, 2])], "node-1"),
        ([store(ETCD, [1])], "node-2"),
    ],
)
def test_what_keeps_its_majority_or_needs_none_is_no_outage(tmp_path: Path, stores: list[str], lost: str) -> None:
    assert not gxsim.lose(write(tmp_path, *stores), lost).is_outage


def test_a_store_without_a_member_is_named_once(tmp_path: Path) -> None:
    answer = gxsim.lose(write(tmp_path, store(ETCD, [1, 1, 1])), "node-1")
    assert [row.service for row in answer.lost] == ["shop/db"]
    assert not any(answer.lost_majorities.columns["fewest_ready"])


def template(image: str, container: str = "main", claims: tuple[str, ...] = (), label: str = "=") -> PodTemplate:
    labels = dict([label.split("=")])
    return PodTemplate(
        namespace="a", containers=(Container(name=container, image=image),), claims=claims, labels=labels
    )


@pytest.mark.parametrize(
    ("pod", "name"),
    [
        (template("quay.io/coreos/etcd:v3.5.0"), "etcd"),
        (template("mongo:7", claims=("data",)), "MongoDB"),
        (template("mongo:7"), None),  # a router
        (template("hashicorp/vault:1.17", "vault", ("data",)), "Vault"),
        (template("hashicorp/vault:1.17", "vault-agent", ("data",)), None),  # injected into a pod of something else
        (template("bitnami/kafka:3.7", label="app.kubernetes.io/component=controller-eligible"), "Kafka"),
        (template("bitnami/kafka:3.7", label="app.kubernetes.io/component=broker"), None),
    ],
)
def test_members_are_known_by_image_volume_and_label(pod: PodTemplate, name: str | None) -> None:
    found = detect_quorum_store(pod, has_volume=bool(pod.claims))
    assert (found[0] if found else None) == name


def test_members_may_have_their_volumes_from_claim_templates(tmp_path: Path) -> None:
    claims = '"spec": {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {}}], '
    mongo = store("mongo:7", [1, 1, 2]).replace('"spec": {', claims, 1)
    assert gxsim.lose(write(tmp_path, mongo), "node-1").is_outage


@pytest.mark.slow
def test_an_arbiter_votes(tmp_path: Path) -> None:
    """Bitnami's chart of MongoDB has two members with data and an arbiter: two of three votes are left."""
    mongo = store("etcd:3", [0, 1])
    assert gxsim.lose(write(tmp_path, mongo), "node-1").is_outage
    assert not gxsim.lose(write(tmp_path, mongo, store("etcd:3", [2], "db-arbiter")), "node-1").is_outage


@pytest.mark.slow
def test_survive_counts_a_store_without_a_majority(tmp_path: Path) -> None:
    found = survive(resolve_case(write(tmp_path, store(ETCD, [1, 1, 2]))), sizes=[1], score=False)
    assert found.groups == ("shop/db",)
    assert dict(zip(found.matrix.columns["lost"], found.matrix.columns["quorum_lost"], strict=True)) == {
        "node-0": "",
        "node-1": "shop/db",
        "node-2": "",
    }


@pytest.mark.parametrize(
    ("labels", "roles", "is_member"),
    [
        ({}, None, True),  # a node has all roles unless its settings name some
        ({}, "master,data,ingest,", True),
        ({}, "data, ingest", False),
        ({}, "", False),  # only coordinates
        ({"app.kubernetes.io/component": "opensearch-cluster-master"}, None, True),
        ({"app.kubernetes.io/component": "data"}, None, False),
        ({"elasticsearch.k8s.elastic.co/node-master": "false"}, None, False),
    ],
)
def test_nodes_of_elasticsearch_vote_unless_they_have_other_roles_only(
    labels: dict[str, str], roles: str | None, is_member: bool
) -> None:
    container = {"name": "main", "env": [] if roles is None else [{"name": "node.roles", "value": roles}]}
    images = (Container(name="main", image="docker.elastic.co/elasticsearch/elasticsearch:8.5.1"),)
    template = PodTemplate(
        namespace="logging", labels=labels, containers=images, manifest={"spec": {"containers": [container]}}
    )
    assert (detect_quorum_store(template, has_volume=True) is not None) == is_member


def monitor(name: str, node: int) -> str:
    """A monitor of Rook's Ceph cluster: a Deployment of its own."""
    text = deployment(f"rook-ceph-mon-{name}", [node]).replace("image: a:1", "image: quay.io/ceph/ceph:v18.2.4")
    return text.replace(f"app: rook-ceph-mon-{name}", f"app: rook-ceph-mon, mon: {name}")


def ceph(folder: Path, *monitors: int) -> Path:
    """Monitors on these nodes, and ``shop/web`` on node-2 with a volume of their cluster."""
    mount = ", volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"
    claim = one("v1", "PersistentVolumeClaim", "data", spec={"volumeName": "disk", "accessModes": ["ReadWriteOnce"]})
    csi = {"driver": "rook-ceph.rbd.csi.ceph.com", "volumeHandle": "1", "volumeAttributes": {"clusterID": "shop"}}
    disk = {"capacity": {"storage": "1Gi"}, "csi": csi, "accessModes": ["ReadWriteOnce"]}
    disk["claimRef"] = {"namespace": "shop", "name": "data", "uid": "data"}
    storage = [claim, {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "disk"}, "spec": disk}]
    texts = [monitor("abc"[number], node) for number, node in enumerate(monitors)]
    return write(folder, *texts, deployment("web", [2], spec=mount), *(f"---\n{json.dumps(o)}\n" for o in storage))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("monitors", "hanging"), [((1, 1, 2), ("shop/web",)), ((0, 1, 2), ()), ((1,), ("shop/web",)), ((2,), ())]
)
def test_volumes_of_ceph_hang_without_a_majority_of_its_monitors(
    tmp_path: Path, monitors: tuple[int, ...], hanging: tuple[str, ...]
) -> None:
    """Ceph documentation, 'High Availability Monitors'."""
    answer = gxsim.lose(ceph(tmp_path, *monitors), "node-1", duration_s=3600)
    assert answer.hanging == hanging
    assert answer.lost_majorities.columns["workload"] == (["shop/rook-ceph-mon"] if hanging else [])


@pytest.mark.slow
def test_a_drain_says_which_evicted_member_leaves_no_majority(tmp_path: Path) -> None:
    pods = ["shop/rook-ceph-mon-a-abc-0", "shop/rook-ceph-mon-b-abc-0"]
    for monitors, named in (((1, 1, 2), pods), ((0, 1, 2), [])):
        plan = drain(ceph(tmp_path, *monitors), "node-1")
        assert [row["pod"] for row in plan.obstacles.rows() if row["cause"] == "majority"] == named
