"""Object count quotas on ReplicaSets and Jobs, explicit priority and overhead, and volumes held by another node."""

import json
from pathlib import Path

import pytest

import gxsim
from tests.support.messages import Like

IMAGE = "deploy/web:spec.template.spec.containers[0].image=i:2"


def obj(api_version: str, kind: str, name: str, **fields: object) -> dict:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}


def pod_spec(cpu: str = "100m", **more: object) -> dict:
    return {"containers": [{"name": "c", "image": "i:1", "resources": {"requests": {"cpu": cpu}}}], **more}


def web(spec: dict, replicas: int = 2, **more: object) -> dict:
    template = {"metadata": {"labels": {"app": "web"}}, "spec": spec}
    fields = {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": template, **more}
    return obj("apps/v1", "Deployment", "web", spec=fields)


def quota(key: str, most: int) -> dict:
    return obj("v1", "ResourceQuota", "q", spec={"hard": {key: str(most)}})


def file(folder: Path, *objects: dict) -> Path:
    status = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}}
    nodes = [obj("v1", "Node", name, status=status) for name in ("n1", "n2")]
    (folder / "all.yaml").write_text("\n---\n".join(map(json.dumps, (*nodes, *objects))))
    return folder / "all.yaml"


@pytest.mark.parametrize(("most", "pods"), [(0, 0), (1, 2)])
def test_a_deployment_has_no_pods_without_its_replica_set(tmp_path: Path, most: int, pods: int) -> None:
    placed = gxsim.place(file(tmp_path, quota("count/replicasets.apps", most), web(pod_spec())))
    assert (len(list(placed.pods().rows())), placed.waiting) == (pods, 2 - pods)


@pytest.mark.slow_variations
@pytest.mark.parametrize("strategy", ["RollingUpdate", "Recreate"])
@pytest.mark.parametrize(("most", "stuck"), [(1, [True]), (2, [])])
def test_a_rollout_needs_a_second_replica_set(tmp_path: Path, strategy: str, most: int, stuck: list[bool]) -> None:
    path = file(tmp_path, quota("count/replicasets.apps", most), web(pod_spec(), strategy={"type": strategy}))
    rows = gxsim.whatif(path, set=IMAGE).difference.unready_rollouts.rows()
    assert [row["stuck"] and "count/replicasets.apps=1" in row["why"] for row in rows] == stuck


def test_a_cron_job_tells_that_its_job_is_refused(tmp_path: Path) -> None:
    job = {"spec": {"template": {"spec": pod_spec(restartPolicy="Never")}}}
    cron = obj("batch/v1", "CronJob", "c", spec={"schedule": "*/5 * * * *", "jobTemplate": job})
    file(tmp_path, quota("count/jobs.batch", 0), cron)
    scenario = obj("gxsim/v1alpha1", "Scenario", "s", spec={"manifests": ["all.yaml"], "horizon": "6m"})
    (tmp_path / "s.yaml").write_text(json.dumps(scenario))
    events = str(list(gxsim.simulate(tmp_path / "s.yaml").tables["events"].rows()))
    assert "Error creating job: jobs.batch" in events
    assert "SuccessfulCreate" not in events


@pytest.mark.parametrize(("key", "listed"), [("count/controllerrevisions.apps", True), ("count/jobs.batch", False)])
def test_keys_that_are_not_counted_are_listed(tmp_path: Path, key: str, listed: bool) -> None:
    notes = gxsim.place(file(tmp_path, quota(key, 1), web(pod_spec()))).beginning.notes
    assert any(key in note.reason for note in notes) == listed


def with_volume(folder: Path, cpu: str, replicas: int) -> Path:
    disks = obj("storage.k8s.io/v1", "StorageClass", "x", provisioner="ebs.csi.aws.com")
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}, "storageClassName": "x"}
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]
    claim = obj("v1", "PersistentVolumeClaim", "c", spec=spec)
    return file(folder, disks, claim, web(pod_spec(cpu, volumes=volumes), replicas))


@pytest.mark.slow
def test_a_volume_in_use_gives_no_room_at_peak_or_after_a_loss(tmp_path: Path) -> None:
    rows = gxsim.headroom(with_volume(tmp_path, "100m", 1), workload="web").fits.rows()
    fits = {row["situation"]: row["fits"] for row in rows if row["counting"] == "requests"}
    assert (fits["now"], fits["peak"], fits["n-1"]) == (0, 0, 0)


def test_place_flags_pods_whose_volume_is_elsewhere(tmp_path: Path) -> None:
    placed = gxsim.place(with_volume(tmp_path, "3", 2))
    assert len(placed.pods()) == 2
    assert [note.reason for note in placed.notes if note.first] == [Like("...ReadWriteOnce...attached...")]


@pytest.mark.parametrize(
    ("stated", "why"),
    [
        ({"priority": 5}, "the integer value of priority (5) must not be provided"),
        ({"overhead": {"cpu": "1"}}, "Pod Overhead set without corresponding RuntimeClass"),
        ({"overhead": {"cpu": "2"}, "runtimeClassName": "kata"}, "Pod's Overhead doesn't match"),
        ({"overhead": {"cpu": "1000m"}, "runtimeClassName": "kata"}, ""),
        ({"overhead": {"cpu": "1"}, "runtimeClassName": "unknown"}, ""),
    ],
)
def test_a_stated_priority_or_overhead_is_refused(tmp_path: Path, stated: dict, why: str) -> None:
    kata = obj("node.k8s.io/v1", "RuntimeClass", "kata", handler="kata", overhead={"podFixed": {"cpu": "1"}})
    bare = obj("v1", "Pod", "bare", spec=pod_spec(**stated))
    placed = gxsim.place(file(tmp_path, kata, web(pod_spec(**stated)), bare))
    assert [why in row["why"] for row in placed.refused().rows()] == [True] * bool(why)
    assert len(list(placed.pods().rows())) == (0 if why else 3)


def test_a_volume_of_an_assumed_class_is_attached_to_one_node_too(tmp_path: Path) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}}
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]
    objects = obj("v1", "PersistentVolumeClaim", "c", spec=spec), web(pod_spec("3", volumes=volumes), 2)
    (tmp_path / "all.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    assert gxsim.place(gxsim.load(tmp_path / "all.yaml", node_shapes=["count=2,cpu=4,memory=8Gi"])).unattached == 1


def test_an_autoscaler_is_limited_by_a_volume_that_one_node_has(tmp_path: Path) -> None:
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 12}
    (tmp_path / "more").mkdir()
    autoscaler = file(tmp_path / "more", obj("autoscaling/v2", "HorizontalPodAutoscaler", "web", spec=spec))
    (row,) = gxsim.headroom([with_volume(tmp_path, "100m", 1), autoscaler]).tables["autoscalers"].rows()
    assert row["fit"] < 12
    assert "ReadWriteOnce" in row["limited_by"]
