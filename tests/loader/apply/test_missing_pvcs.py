"""If a snapshot has no PVCs, those of new pods are assumed to exist, with a note."""

import json
from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.fit.placement.place import Placed, place
from gxsim.commands.changes.whatif.whatif import whatif
from gxsim.commands.failures.lose.lose import lose
from gxsim.loader.apply.missing_pvcs import REASON
from tests.support import builders
from tests.support.builders import yaml_stream
from tests.support.cases.shop import NODES, deployment, made

ON_CLAIM = {
    "containers": [{"name": "main", "image": "wiki:1"}],
    "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "wiki"}}],
}
NOT_FOUND = 'persistentvolumeclaim "wiki" not found'
DISK = {"accessModes": ["ReadWriteOnce"], "storageClassName": "x", "capacity": {"storage": "1Gi"}}
IN_ZONE_B = [{"matchExpressions": [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["b"]}]}]


def wiki(replicas: int = 1) -> dict[str, Any]:
    """A new Deployment whose pods have the claim wiki."""
    labels = {"app": "wiki"}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}}
    template = {"metadata": {"labels": labels}, "spec": ON_CLAIM}
    metadata = {"name": "wiki", "namespace": "shop"}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {**spec, "template": template}}


def claim(name: str) -> dict[str, Any]:
    return builders.with_metadata(
        builders.pvc(f"shop/{name}", bound_to=f"pv-{name}"), uid=f"PersistentVolumeClaim-{name}"
    )


def written(folder: Path, *objects: dict[str, Any], running: str = deployment("web", [0, 1])) -> Path:
    return builders.write_text(folder / "cluster.yaml", NODES + running + yaml_stream(*objects))


def nodes(placed: Placed) -> list[str]:
    """The nodes of the new pods."""
    return [row["node"] for row in placed.pods().rows() if row["workload"] == "shop/wiki"]


def notes(placed: Placed) -> list[str]:
    return [note.subject for note in placed.beginning.notes if note.reason == REASON]


@pytest.mark.parametrize("replicas", [1, 3])
def test_a_claim_is_taken_to_exist_where_the_snapshot_has_none(tmp_path: Path, replicas: int) -> None:
    placed = place(written(tmp_path, wiki(replicas)))
    assert "" not in nodes(placed)
    assert len(set(nodes(placed))) == replicas  # what several pods use is on no disk of one node
    assert notes(placed) == ["PersistentVolumeClaim shop/wiki"]


@pytest.mark.parametrize(
    ("objects", "running"),
    [([claim("other")], deployment("web", [0, 1])), ([], "")],
    ids=["a snapshot with claims", "manifests alone"],
)
def test_a_claim_that_an_input_with_claims_lacks_is_not_found(
    tmp_path: Path, objects: list[dict[str, Any]], running: str
) -> None:
    placed = place(written(tmp_path, *objects, wiki(), running=running))
    (row,) = (row for row in placed.pods().rows() if row["workload"] == "shop/wiki")
    assert NOT_FOUND in row["why"]
    assert notes(placed) == []


def test_the_volume_of_a_claim_tells_where_its_pod_can_run(tmp_path: Path) -> None:
    reference = {"kind": "PersistentVolumeClaim", "namespace": "shop", "name": "wiki", "uid": "wiki"}
    spec = {**DISK, "claimRef": reference, "nodeAffinity": {"required": {"nodeSelectorTerms": IN_ZONE_B}}}
    volume = made("PersistentVolume", "pv", spec={**spec, "csi": {"driver": "x", "volumeHandle": "1"}})
    placed = place(written(tmp_path, {**volume, "status": {"phase": "Bound"}}, wiki()))
    assert nodes(placed) in (["node-1"], ["node-2"])
    assert notes(placed) == []


@pytest.mark.slow
def test_a_loss_says_that_the_place_of_the_volume_is_assumed(tmp_path: Path) -> None:
    path = written(tmp_path, wiki())
    (node,) = nodes(place(path))
    answer = lose(path, [node, "zone/a"], duration_s=3600.0)
    (why,) = (row["why"] for row in answer.workloads.rows() if row["workload"] == "shop/wiki")
    assert "assumed" in why
    assert answer.unknown_volumes == 1


@pytest.mark.slow
def test_a_claim_of_a_manifest_had_no_volume_that_the_snapshot_could_lack(tmp_path: Path) -> None:
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "x"}}
    storage_class |= {"provisioner": "x", "volumeBindingMode": "Immediate"}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "x"}
    metadata = {"name": "wiki", "namespace": "shop"}
    new = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}
    running = deployment("web", [0]).replace("  name: web-abc-0\n", "  name: web-abc-0\n  uid: p-0\n")
    snapshot, manifest = written(tmp_path, claim("other"), storage_class, running=running), tmp_path / "wiki.yaml"
    manifest.write_text(yaml_stream(wiki(), new))
    (node,) = nodes(place([snapshot, manifest]))
    assert node
    assert lose([snapshot, manifest], [node], duration_s=3600.0).unknown_volumes == 0


@pytest.mark.slow
def test_whatif_takes_the_claims_of_a_new_manifest_to_exist(tmp_path: Path) -> None:
    manifest = tmp_path / "wiki.yaml"
    manifest.write_text(json.dumps(wiki()))
    answer = whatif(written(tmp_path), apply=[str(manifest)])
    assert nodes(answer.after) != [""]
    assert REASON in [note.reason for note in answer.beginning.notes]


def test_claims_of_one_namespace_do_not_stand_for_those_of_another(tmp_path: Path) -> None:
    """Each file is of one namespace, and only that of pay has claims."""
    pay = tmp_path / "pay.yaml"
    pod = made("Pod", "db", metadata={"namespace": "pay"}, spec={**ON_CLAIM, "nodeName": "node-0"})
    pay.write_text(yaml_stream({**pod, "status": {"phase": "Running"}}, {**claim("wiki"), "metadata": pod["metadata"]}))
    running = deployment("web", [0, 1]).replace("kind: Pod\nmetadata:\n", "kind: Pod\nmetadata:\n  uid: pod\n")
    placed = place([pay, written(tmp_path, wiki(), running=running)])
    assert "" not in nodes(placed)
    assert notes(placed) == ["PersistentVolumeClaim shop/wiki"]
