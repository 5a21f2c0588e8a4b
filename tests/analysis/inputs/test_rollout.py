"""Manifests that change a live workload are rolled out as far as its controller gets."""

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.model.k8s.pod import PodAffinity
from tests.support import builders
from tests.support.cases.recordings import Teller
from tests.support.cases.web_app import container, node, web_deployment, web_pod

NEW, TOO_LARGE = "registry.example/web:2", {"requests": {"cpu": "100"}}
Placed = Callable[..., dict[str, str]]


def workload(kind: str, image: str = "registry.example/web:1", resources: dict | None = None, **spec: object) -> dict:
    made = {**web_deployment(image, replicas=3, **spec), "kind": kind}
    if resources:
        made["spec"]["template"]["spec"]["containers"] = [{**container(image), "resources": resources}]
    return made


live = partial(builders.with_metadata, uid="web")


def numbered(number: int, on: str, **labels: str) -> dict:
    """A pod of the StatefulSet web."""
    made = web_pod(number, on)
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web", "uid": "web", "controller": True}
    given = {"app": "web", "controller-revision-hash": "web-1", **labels}
    made["metadata"] |= {"name": f"web-{number}", "labels": given, "ownerReferences": [owner]}
    return made


@pytest.fixture
def pods_after(tmp_path: Path) -> Placed:
    """The image and node of each pod of web after a manifest is applied beside three pods on a, b and b."""

    def ask(running: dict, manifest: dict) -> dict[str, str]:
        make = numbered if running["kind"] == "StatefulSet" else web_pod
        items = [node("a"), node("b"), node("c"), live(running), *(make(i, on) for i, on in enumerate("abb"))]
        files = tmp_path / "cluster.json", tmp_path / "web.json"
        files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        files[1].write_text(json.dumps(manifest))
        state = gxsim.place(files).state
        found = {}
        for row in range(len(state.pod_names)):
            if state.pod_exists[row]:
                on = state.nodes[state.pod_node[row]].name if state.pod_node[row] >= 0 else "Pending"
                image = state.templates[state.pod_template[row]].containers[0].image
                found[state.pod_names[row]] = f"{image.rpartition(':')[2]} on {on}"
        return found

    return ask


def test_a_stuck_rollout_keeps_the_old_pods(pods_after: Placed) -> None:
    after = pods_after(workload("Deployment"), workload("Deployment", NEW, TOO_LARGE))
    assert sorted(after.values()) == ["1 on a", "1 on b", "1 on b", "2 on Pending"]  # maxSurge 25 % of 3 is 1


def test_recreate_ends_the_old_pods_before_it_gets_stuck(pods_after: Placed) -> None:
    recreate = {"strategy": {"type": "Recreate"}}
    after = pods_after(workload("Deployment", **recreate), workload("Deployment", NEW, TOO_LARGE, **recreate))
    assert sorted(after.values()) == ["2 on Pending"] * 3


def test_a_stateful_set_gets_stuck_at_its_last_ordinal(pods_after: Placed) -> None:
    after = pods_after(workload("StatefulSet"), workload("StatefulSet", NEW, TOO_LARGE))
    assert after == {"web-0": "1 on a", "web-1": "1 on b", "web-2": "2 on Pending"}


def test_on_delete_replaces_no_pod(pods_after: Placed) -> None:
    by_hand = {"updateStrategy": {"type": "OnDelete"}}
    after = pods_after(workload("StatefulSet", **by_hand), workload("StatefulSet", NEW, **by_hand))
    assert after == {"web-0": "1 on a", "web-1": "1 on b", "web-2": "1 on b"}


def test_a_partition_keeps_the_pods_below_it(pods_after: Placed) -> None:
    below = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}}
    after = pods_after(workload("StatefulSet", **below), workload("StatefulSet", NEW, **below))
    assert after == {"web-0": "1 on a", "web-1": "1 on b", "web-2": "2 on c"}


@pytest.mark.slow
def test_a_finished_rollout_is_not_repeated(tmp_path: Path) -> None:
    items = [node("a"), node("b"), live(workload("StatefulSet")), *(numbered(i, "aba"[i]) for i in range(3))]
    service = {"selector": {"app": "web", "role": "primary"}, "ports": [{"port": 80}]}
    items[3]["metadata"]["labels"]["role"] = "primary"  # set by an operator, on web-0
    items.append(
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": "web", "namespace": "shop", "uid": "s"},
            "spec": service,
        }
    )
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(workload("StatefulSet", NEW)))
    answer = gxsim.lose(files, "b")
    found = next(answer.services.rows())
    assert (found["answering_at_start"], found["none_s"]) == (
        1,
        0,
    )  # its successor got the label that the operator sets


@pytest.mark.parametrize(("image", "stays"), [("registry.example/web:1", True), ("registry.example/web:3", False)])
def test_a_rollback_keeps_the_old_pods_where_only_they_tell_of_their_replica_set(
    tmp_path: Path, image: str, stays: bool
) -> None:
    """A rollout to web:2 is stuck, as its image cannot be pulled, and the snapshot has no ReplicaSets."""
    stuck = waiting("b", "ImagePullBackOff")
    stuck["metadata"] |= {"name": "web-7f8b-1", "labels": {"app": "web", "pod-template-hash": "7f8b"}}
    stuck["metadata"]["ownerReferences"] = [{**stuck["metadata"]["ownerReferences"][0], "name": "web-7f8b", "uid": "2"}]
    stuck["spec"]["containers"] = [container(NEW)]
    items = [
        node("a"),
        node("b"),
        node("c"),
        live(web_deployment(NEW, replicas=2)),
        web_pod(2, "a"),
        web_pod(3, "a"),
        stuck,
    ]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(web_deployment(image, replicas=2)))
    nodes = {row["pod"]: row["node"] for row in gxsim.place(files).pods().rows()}
    assert (nodes == {"shop/web-5d9c-2": "a", "shop/web-5d9c-3": "a"}) == stays
    assert gxsim.lose(files, "a", duration_s=600).is_outage == stays


def test_volumes_that_the_input_lacks_stay_unknown(tmp_path: Path) -> None:
    store = web_pod(7, "c")
    store["metadata"] |= {"name": "store", "labels": {}, "ownerReferences": []}
    store["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    items = [
        node("a"),
        node("b"),
        node("c"),
        live(workload("Deployment")),
        *(web_pod(i, "abb"[i]) for i in range(3)),
        store,
    ]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(workload("Deployment", NEW)))
    notes = gxsim.lose(files, "c").beginning.notes
    assert "PersistentVolume of shop/data" in [note.subject for note in notes]


def test_a_new_workload_preempts_those_of_lower_priority(tmp_path: Path) -> None:
    urgent = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    fill = workload("Deployment", resources={"requests": {"cpu": "3"}})
    fill["spec"]["replicas"] = 1
    running = web_pod(0, "a")
    running["spec"]["containers"] = fill["spec"]["template"]["spec"]["containers"]
    new = workload("Deployment", resources={"requests": {"cpu": "2"}})
    new["metadata"] = {"name": "pay", "namespace": "shop"}
    new["spec"] |= {"replicas": 1, "selector": {"matchLabels": {"app": "pay"}}}
    new["spec"]["template"]["metadata"] = {"labels": {"app": "pay"}}
    new["spec"]["template"]["spec"]["priorityClassName"] = "high"
    files = tmp_path / "cluster.json", tmp_path / "pay.json"
    files[0].write_text(
        json.dumps({"apiVersion": "v1", "kind": "List", "items": [node("a"), live(fill), running, urgent]})
    )
    files[1].write_text(json.dumps(new))
    placed = gxsim.place(files)
    nodes = {row["pod"].partition("-")[0]: row["node"] for row in placed.pods().rows()}
    assert nodes == {"shop/pay": "a", "shop/web": ""}
    assert [note.reason for note in placed.case.notes if note.subject == "Deployment shop/web"] == [
        "1 pod preempted by the manifests beside the snapshot"
    ]


@pytest.mark.slow_variations
@pytest.mark.parametrize("strategy", ["RollingUpdate", "Recreate"])
@pytest.mark.parametrize("replicas", [1, 2, 5])
def test_a_workload_is_scaled_and_then_rolled(pods_after: Placed, strategy: str, replicas: int) -> None:
    """The number alone changes first (isScalingEvent), also where it is what a rollout allows in addition."""
    manifest = workload("Deployment", NEW, strategy={"type": strategy})
    manifest["spec"]["replicas"] = replicas
    after = pods_after(workload("Deployment", strategy={"type": strategy}), manifest)
    assert [image.partition(" ")[0] for image in after.values()] == ["2"] * replicas


def test_a_new_pod_of_a_store_has_its_data_on_the_claim(tmp_path: Path) -> None:
    claims = [{"metadata": {"name": "data"}, "spec": {"resources": {"requests": {"storage": "1Gi"}}}}]
    old, new = (workload("StatefulSet", image, volumeClaimTemplates=claims) for image in ("postgres:16", "postgres:17"))
    old["spec"]["replicas"] = new["spec"]["replicas"] = 1
    running = numbered(0, "a")
    running["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data-web-0"}}]
    running["spec"]["containers"] = old["spec"]["template"]["spec"]["containers"]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [node("a"), live(old), running]}))
    files[1].write_text(json.dumps(new))
    answer = gxsim.lose(files, "a")
    assert (len(answer.empty_dirs), answer.unknown_volumes) == (0, 1)  # the input lacks the claim and its volume


@pytest.mark.parametrize(("image", "available"), [(NEW, False), ("registry.example/web:1", True)])
def test_the_status_of_a_deployment_says_nothing_of_a_template_that_a_manifest_changes(
    tmp_path: Path, image: str, available: bool
) -> None:
    """Condition Progressing with reason NewReplicaSetAvailable is about the template that ran before."""
    running = live(workload("Deployment"))
    running["metadata"]["generation"] = 1
    progress = {"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}
    running["status"] = {"observedGeneration": 1, "conditions": [progress]}
    items = [node("a"), node("b"), running, *(web_pod(i, "a") for i in range(3))]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(workload("Deployment", image)))
    (after,) = [one for one in resolve_case(files).cluster.workloads if one.kind == "Deployment"]
    assert after.was_available is available


def service(**selector: str) -> dict:
    return builders.service("shop/web", selector=selector, ports=None)


@pytest.mark.slow
@pytest.mark.parametrize(
    "manifest",
    [
        workload("Deployment", NEW, TOO_LARGE, strategy={"type": "Recreate"}),
        {**workload("Deployment"), "spec": {**workload("Deployment")["spec"], "replicas": 0}},
        service(app="wbe"),
        {**service(app="web"), "spec": {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": "http"}]}},
    ],
    ids=["no node takes the new pods", "no replicas", "another selector", "a port that its pods do not name"],
)
def test_a_service_that_the_manifests_take_down_is_an_outage(tmp_path: Path, manifest: dict) -> None:
    """It is one before anything is lost, and the loss of the empty node c must not look as if all were well."""
    items = [node("a"), node("b"), node("c"), live(workload("Deployment")), *(web_pod(i, "a") for i in range(3))]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    web = service(app="web")
    web["metadata"]["uid"] = "service"
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*items, web]}))
    files[1].write_text(json.dumps(manifest))
    before, after = gxsim.lose(files[0], "c", duration_s=600), gxsim.lose(files, "c", duration_s=600)
    assert (before.is_outage, before.taken_down) == (False, ())
    assert (after.is_outage, after.taken_down) == (True, ("shop/web",))


@pytest.mark.slow
@pytest.mark.parametrize(
    "manifest",
    [workload("Deployment", NEW, TOO_LARGE, strategy={"type": "Recreate"}), web_deployment(replicas=0)],
    ids=["no node takes the new pods", "no replicas"],
)
def test_a_workload_without_a_service_that_a_manifest_takes_down_is_an_outage(tmp_path: Path, manifest: dict) -> None:
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    items = [node("a"), node("b"), node("c"), live(workload("Deployment")), *(web_pod(i, "a") for i in range(3))]
    items.append({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default", "uid": "default"}})
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(manifest))
    answer = gxsim.lose(files, "c", duration_s=600)
    assert (answer.is_outage, answer.taken_down) == (True, ("shop/web",))
    assert not gxsim.lose(files, "c", duration_s=600, namespace="default").is_outage


def waiting(on: str = "", reason: str = "") -> dict:
    """A second pod of web, which has waited for an hour: for a node, or on its node for the *reason*."""
    made = web_pod(1, on)
    if on:
        container = {"name": "web", "ready": False, "restartCount": 0, "state": {"waiting": {"reason": reason}}}
        made["status"] = {"phase": "Pending", "startTime": "2026-03-01T09:00:00Z", "containerStatuses": [container]}
        return made
    refused = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "Insufficient cpu."}
    made["status"] = {"phase": "Pending", "conditions": [{**refused, "lastTransitionTime": "2026-03-01T09:00:00Z"}]}
    return made


def outages(folder: Path, items: list[dict], manifest: dict) -> list[bool]:
    """Whether the loss of a, with a pod of web, takes web down: without the *manifest*, and with it."""
    files = folder / "cluster.json", folder / "change.json"
    items = [node("a"), node("b"), live(web_deployment(replicas=2)), web_pod(0, "a"), *items]
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(manifest))
    return [gxsim.lose(given, "a", duration_s=600, namespace="shop").is_outage for given in (files[0], files)]


@pytest.mark.slow
def test_a_manifest_that_makes_room_lets_pods_start_that_waited_for_it(tmp_path: Path) -> None:
    large = workload("Deployment", NEW, {"requests": {"cpu": "3950m"}})
    large["spec"]["replicas"] = 1
    large["metadata"] = {"name": "large", "namespace": "jobs"}
    holder = web_pod(0, "b")
    holder["metadata"] |= {"name": "large-5d9c-0", "namespace": "jobs", "uid": "holder"}
    holder["metadata"]["ownerReferences"] = [{**holder["metadata"]["ownerReferences"][0], "name": "large-5d9c"}]
    holder["spec"] |= large["spec"]["template"]["spec"]
    removed = {**large, "spec": {**large["spec"], "replicas": 0}}
    assert outages(tmp_path, [live(large), holder, waiting()], removed) == [True, False]


@pytest.mark.slow
def test_a_manifest_with_the_missing_configuration_lets_pods_start(tmp_path: Path) -> None:
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "shop"}}
    assert outages(tmp_path, [waiting("b", "CreateContainerConfigError")], settings) == [True, False]


@pytest.mark.slow
def test_a_larger_quota_admits_the_pods_that_were_refused(tmp_path: Path) -> None:
    def quota(pods: int) -> dict:
        metadata = {"name": "team", "namespace": "shop"}
        return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"pods": pods}}}

    assert outages(tmp_path, [live(quota(1))], quota(9)) == [True, False]


@pytest.mark.slow
def test_new_pods_take_as_long_to_be_ready_as_those_before_the_change(tmp_path: Path) -> None:
    """The image alone is new; those of the snapshot were ready 200 s after their start."""
    slow = web_pod(0, "a")
    slow["status"]["conditions"][0]["lastTransitionTime"] = "2026-03-01T10:03:20Z"
    started = {"running": {"startedAt": "2026-03-01T10:00:00Z"}}
    slow["status"]["containerStatuses"] = [{"name": "web", "ready": True, "restartCount": 0, "state": started}]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    items = [node("a"), node("b"), live(web_deployment(replicas=1)), slow]
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(web_deployment(NEW, replicas=1)))
    on = gxsim.place(files).pods().columns["node"][0]
    (without,), (changed,) = (
        gxsim.lose(given, node, duration_s=3600).lost_workloads for given, node in ((files[0], "a"), (files, on))
    )
    assert without.none_s > 200
    assert changed.none_s == pytest.approx(without.none_s, abs=15)


def test_a_manifest_that_replaces_all_pods_of_a_namespace_leaves_its_services_known(tmp_path: Path) -> None:
    metadata = {"name": "web", "namespace": "shop"}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata}
    service["spec"] = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
    other = web_pod(5, "b")
    other["metadata"] |= {"namespace": "kube-system", "ownerReferences": []}
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    items = [node("a"), node("b"), live(web_deployment(replicas=1)), live(service), web_pod(0, "a"), other]
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps(web_deployment(NEW, replicas=1)))
    (on,) = [row["node"] for row in gxsim.place(files).pods().rows() if row["pod"].startswith("shop/")]
    assert [row.service for row in gxsim.lose(files, on, duration_s=600).lost] == ["shop/web"]


def stored(kind: str, name: str, **fields: object) -> dict:
    version = "storage.k8s.io/v1" if kind == "StorageClass" else "v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "shop"}, **fields}


SIZE = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
SHARE = {"accessModes": ["ReadWriteMany"], "capacity": {"storage": "2Gi"}, "nfs": {"server": "nas", "path": "/a"}}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "is_outage"),
    [
        ([stored("StorageClass", "longhorn", provisioner="driver.longhorn.io")], False),
        ([stored("PersistentVolume", "share", spec={**SHARE, "storageClassName": "longhorn"})], False),
        ([stored("PersistentVolume", "share", spec={**SHARE, "storageClassName": "other"})], True),
    ],
    ids=["a volume is made", "a volume is there", "no volume fits"],
)
def test_a_new_claim_that_waits_for_no_pod_is_bound_at_once(
    tmp_path: Path, objects: list[dict], is_outage: bool
) -> None:
    """volumeBindingMode Immediate is the default (kubernetes pkg/apis/storage/v1/defaults.go)."""
    claim = stored("PersistentVolumeClaim", "data", spec={**SIZE, "storageClassName": "longhorn"})
    manifest = web_deployment(NEW, replicas=1)
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    manifest["spec"]["template"]["spec"]["volumes"] = [volume]
    manifest["spec"]["strategy"] = {"type": "Recreate"}
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    other = stored("StorageClass", "unused", provisioner="kubernetes.io/no-provisioner")
    items = [node("a"), node("b"), live(web_deployment(replicas=1)), web_pod(0, "a"), live(other), *map(live, objects)]
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps([claim, manifest]))
    answer = gxsim.lose(files, "b" if is_outage else "a", duration_s=60)
    assert bool(answer.taken_down) == is_outage


def test_a_new_claim_keeps_the_volume_that_the_manifest_has_for_it(tmp_path: Path) -> None:
    """A volume made by hand and a claim without a class, as for a share of a NAS."""
    volume = stored("PersistentVolume", "share", spec=SHARE)
    claim = stored("PersistentVolumeClaim", "data", spec={**SIZE, "storageClassName": ""})
    manifest = web_deployment(NEW, replicas=1)
    manifest["spec"]["template"]["spec"]["volumes"] = [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    items = [node("a"), node("b"), live(web_deployment(replicas=1)), web_pod(0, "a")]
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps([volume, claim, manifest]))
    storage = gxsim.place(files).state.storage
    assert [(volume.name, volume.claim.partition("/")[2]) for volume in storage.volumes.values()] == [("share", "data")]


def test_a_new_pod_waits_for_a_volume_that_another_node_has(tmp_path: Path) -> None:
    """The attach-detach controller reports a Multi-Attach error."""
    metadata = {"name": "data", "namespace": "shop", "uid": "claim"}
    metadata["annotations"] = {"volume.kubernetes.io/storage-provisioner": "ebs.csi.aws.com"}
    spec = {"storageClassName": "gp3", "accessModes": ["ReadWriteOnce"], "volumeName": "pvc-1"}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    running, backup = web_pod(1, "a"), json.loads(json.dumps(workload("Deployment")).replace('"web"', '"backup"'))
    running["spec"]["volumes"] = volumes
    backup["spec"]["replicas"] = 1
    backup["spec"]["template"]["spec"] |= {"volumes": volumes, "nodeName": "b"}
    files = tmp_path / "cluster.json", tmp_path / "backup.json"
    files[0].write_text(json.dumps([node("a"), node("b"), running, {**claim, "status": {"phase": "Bound"}}]))
    files[1].write_text(json.dumps(backup))
    notes = gxsim.place(files).case.notes
    reasons = [note.reason for note in notes if note.subject == "Deployment shop/backup"]
    assert reasons == ["a manifest adds it: 1 pod, 1 not ready as its volume is attached to another node"]


@pytest.mark.parametrize(("provisioner", "count"), [("csi.example.com", 1), ("ebs.csi.aws.com", 0)])
def test_a_class_is_named_where_nothing_tells_which_nodes_reach_its_volumes(
    tmp_path: Path, provisioner: str, count: int
) -> None:
    storage_class = stored("StorageClass", "fast", provisioner=provisioner, volumeBindingMode="WaitForFirstConsumer")
    spec = {**SIZE, "accessModes": ["ReadWriteOnce"], "storageClassName": "fast"}
    manifest = web_deployment(NEW, replicas=1)
    manifest["spec"]["template"]["spec"]["volumes"] = [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]
    files = tmp_path / "cluster.json", tmp_path / "web.json"
    items = [node("a"), node("b"), live(web_deployment(replicas=1)), web_pod(0, "a"), live(storage_class)]
    files[0].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    files[1].write_text(json.dumps([stored("PersistentVolumeClaim", "data", spec=spec), manifest]))
    notes = [note for note in gxsim.place(files).notes if "StorageClass fast" in note.subject]
    assert sum("within their zone" in note.reason for note in notes) == count


@pytest.mark.parametrize(("keys", "updated"), [([], 0), (["pod-template-hash"], 2)])
def test_pods_that_avoid_only_those_of_their_revision_are_updated_beside_the_old_ones(
    keys: list[str], updated: int
) -> None:
    """Two replicas on two nodes, one each. The API server merges ``matchLabelKeys`` into the selector of each pod."""
    selector = {"matchLabels": {"app": "web"}}
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": selector, "matchLabelKeys": keys}
    spread = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    teller = Teller()
    teller.told("nodes 2")
    teller.told("workload Deployment/web replicas=2 maxUnavailable=0 maxSurge=1")
    teller.objects[-2]["spec"]["template"]["spec"]["affinity"] = spread
    teller.told("fault rollout-restart Deployment/web at=10s")
    state, _ = teller.run("2m")
    assert int((state.pod_exists & state.pod_ready & (state.pod_created_s >= 10)).sum()) == updated


def test_the_pods_of_a_template_with_match_label_keys_have_its_terms() -> None:
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "web"}}, "matchLabelKeys": ["hash"]}
    merged = {"matchLabels": {"app": "web"}, "matchExpressions": [{"key": "hash", "operator": "In", "values": ["1"]}]}

    def terms(labels: dict[str, str], term: dict) -> PodAffinity:
        affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
        return decode_pod_template("shop", {"name": "a", "labels": labels}, {"affinity": affinity}).pod_affinity

    assert terms({}, term) == terms({"hash": "1"}, {**term, "labelSelector": merged})


def test_a_rollout_that_takes_hours_finishes(pods_after: Placed) -> None:
    slow = workload("Deployment", NEW, minReadySeconds=3600, progressDeadlineSeconds=7200)
    after = pods_after(workload("Deployment"), slow)
    assert [pod.split()[0] for pod in after.values()] == ["2"] * 3
