"""PVC, Job and other manifests applied to a snapshot: server-set fields stay, and rejected updates are ignored."""

import gzip
import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.apiserver.merge import strip_server_fields
from gxsim.loader.case import Case
from tests.support import builders
from tests.support.paths import TESTS

Object = dict


def node(name: str) -> Object:
    return builders.node(name, ready=True, metadata={"uid": name})


def written(version: str, kind: str, name: str, spec: Object) -> Object:
    return builders.resource(kind, f"shop/{name}", version, spec=spec)


def live(manifest: Object, status: Object | None = None, **spec: object) -> Object:
    """What a server holds of *manifest*, with the fields of *spec* that it set."""
    metadata = {**manifest["metadata"], "uid": manifest["metadata"]["name"], "resourceVersion": "7"}
    return {**manifest, "metadata": metadata, "spec": {**manifest["spec"], **spec}, "status": status or {}}


POD = {"containers": [{"name": "db", "image": "db:1"}], "volumes": [{"name": "v", "emptyDir": {}}]}
ON_DISK = {**POD, "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}
LABELS = {"matchLabels": {"app": "db"}}
TEMPLATE = {"metadata": {"labels": {"app": "db"}}, "spec": ON_DISK}
CLAIM = written(
    "v1",
    "PersistentVolumeClaim",
    "data",
    {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
)
VOLUME = {
    "apiVersion": "v1",
    "kind": "PersistentVolume",
    "metadata": {"name": "pv-1", "uid": "pv-1"},
    "spec": {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "local",
        "claimRef": {"namespace": "shop", "name": "data", "uid": "data"},
        "local": {"path": "/disk"},
        "nodeAffinity": {
            "required": {
                "nodeSelectorTerms": [
                    {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["a"]}]}
                ]
            }
        },
    },
    "status": {"phase": "Bound"},
}
SET = written("apps/v1", "StatefulSet", "db", {"selector": LABELS, "serviceName": "db", "template": TEMPLATE})
JOB = written("batch/v1", "Job", "migrate", {"template": {"spec": {**POD, "restartPolicy": "Never"}}})
DONE = {
    "succeeded": 1,
    "conditions": [{"type": "Complete", "status": "True"}],
    "completionTime": "2026-01-01T00:00:00Z",
}


def pod(name: str, owner: Object) -> Object:
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"]}
    reference |= {"uid": owner["metadata"]["name"], "controller": True}
    found = live(written("v1", "Pod", name, ON_DISK), {"phase": "Running"}, nodeName="a")
    found["metadata"] |= {"ownerReferences": [reference], "labels": {"app": "db"}}
    found["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
    return found


@pytest.fixture
def snapshot(tmp_path: Path) -> Path:
    """A database on the local disk of node a, and a Job that is over."""
    claim = live(CLAIM, {"phase": "Bound"}, volumeName="pv-1", storageClassName="local", volumeMode="Filesystem")
    items = [node("a"), node("b"), claim, VOLUME, live(SET, {"replicas": 1}), pod("db-0", SET), live(JOB, DONE)]
    items.append(live(written("v1", "Service", "db", {"selector": {"app": "db"}, "ports": [{"port": 5432}]})))
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return file


def beside(snapshot: Path, *manifests: Object) -> list[Path]:
    file = snapshot.with_name("manifests.json")
    file.write_text(json.dumps(list(manifests)))
    return [snapshot, file]


def left_out(case: Case) -> list[tuple[str, str]]:
    return [(note.subject, note.reason) for note in case.notes if note.category == "left out"]


@pytest.mark.slow
def test_a_claim_stays_on_its_volume(snapshot: Path) -> None:
    alone, applied = (gxsim.lose(files, "a", duration_s=7200).lost for files in ([snapshot], beside(snapshot, CLAIM)))
    (row,) = applied
    assert "volume" in str(row.why)
    assert [row] == list(alone)


def test_a_job_that_is_over_does_not_run_again(snapshot: Path) -> None:
    found = gxsim.place(beside(snapshot, JOB))
    assert found.pods().columns["pod"] == ["shop/db-0"]
    assert left_out(found.case) == []


@pytest.mark.parametrize(
    ("manifest", "reason"),
    [
        ({**SET, "spec": {**SET["spec"], "serviceName": "other"}}, "the manifest changes serviceName"),
        (
            {**JOB, "spec": {"template": {"spec": {**JOB["spec"]["template"]["spec"], "hostNetwork": True}}}},
            "spec.template.spec: field is immutable",
        ),
        ({**SET, "spec": {**SET["spec"], "replicas": -1}}, "spec.replicas: Invalid value: -1"),
    ],
    ids=["StatefulSet", "Job", "invalid"],
)
def test_the_live_object_stays_where_a_server_refuses_the_change(snapshot: Path, manifest: Object, reason: str) -> None:
    found = gxsim.place(beside(snapshot, manifest))
    ((subject, why),) = left_out(found.case)
    assert subject == f"{manifest['kind']} shop/{manifest['metadata']['name']}"
    assert reason in why
    assert [(one.uid, one.source) for one in found.case.cluster.workloads] == [
        (one.uid, one.source) for one in resolve_case(snapshot).cluster.workloads
    ]
    assert found.pods().columns["node"] == ["a"]


@pytest.mark.slow
def test_the_manifests_of_a_recorded_cluster_change_nothing(tmp_path: Path) -> None:
    with gzip.open(TESTS / "truth/snapshot/healthy.json.gz", "rt") as file:
        document = json.load(file)
    snapshot, manifests = tmp_path / "cluster.json", tmp_path / "manifests.json"
    snapshot.write_text(json.dumps(document))
    kinds = ("Pod", "ReplicaSet", "Node")  # which others make
    written = [strip_server_fields(one) for one in document["items"] if one["kind"] not in kinds]
    manifests.write_text(json.dumps(written))
    alone, applied = resolve_case(snapshot), resolve_case([manifests, snapshot])
    assert len(written) > 10
    assert [note for note in applied.notes if note not in alone.notes] == []
    assert [(one.uid, one.live) for one in applied.cluster.workloads] == [
        (one.uid, None) for one in alone.cluster.workloads
    ]


def test_a_new_service_gets_no_node_port_of_a_live_one(tmp_path: Path) -> None:
    first, second, third = (
        written("v1", "Service", name, {"type": "NodePort", "ports": [{"port": 80, "nodePort": port}]})
        for name, port in (("old", 30080), ("new", 30080), ("other", 30081))
    )
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [node("a"), live(first)]}))
    case = resolve_case(beside(file, first, second, third))
    assert [service.name for service in case.cluster.services] == ["old", "other"]
    assert left_out(case) == [
        ("Service shop/new", "spec.ports[0].nodePort: Invalid value: 30080: provided port is already allocated")
    ]
