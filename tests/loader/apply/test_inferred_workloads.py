"""Manifests next to a snapshot are applied before any question is answered."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.changes.whatif.whatif import whatif
from tests.support.cases.web_app import IMAGE, container, node, web_deployment, web_pod
from tests.support.messages import Like


@pytest.fixture(params=[True, False], ids=["with the Deployment", "pods only"])
def snapshot(tmp_path: Path, request: pytest.FixtureRequest) -> Path:
    """Three pods of web on a and b; c is empty."""
    items = [node("a"), node("b"), node("c"), web_pod(1, "a"), web_pod(2, "b"), web_pod(3, "b")]
    if request.param:
        live = web_deployment(replicas=3)
        items.append({**live, "metadata": {**live["metadata"], "uid": "web"}})
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return file


def placed(snapshot: Path, manifest: dict) -> tuple[list[str], list[str]]:
    """The nodes of the pods of web, and what the notes say of it."""
    file = snapshot.with_name("web.json")
    file.write_text(json.dumps(manifest))
    found = gxsim.place([snapshot, file])
    return sorted(found.pods().columns["node"]), [
        n.reason for n in found.case.notes if n.subject == "Deployment shop/web"
    ]


def test_the_same_manifest_changes_nothing(snapshot: Path) -> None:
    assert placed(snapshot, web_deployment(replicas=3)) == (["a", "b", "b"], [])


def test_a_manifest_without_replicas_leaves_their_number(snapshot: Path) -> None:
    assert placed(snapshot, web_deployment())[0] == ["a", "b", "b"]


def test_fewer_replicas_leave_where_most_run_together(snapshot: Path) -> None:
    assert placed(snapshot, web_deployment(replicas=2)) == (["a", "b"], ["it is scaled from 3 pods to 2"])


def test_kubectl_refuses_a_manifest_with_an_unknown_field(snapshot: Path) -> None:
    """``--validate=strict`` is its default (AddValidateFlags in kubectl pkg/cmd/util/helpers.go)."""
    nodes, (reason,) = placed(snapshot, web_deployment("registry.example/web:2", replicas=5, replica=5))
    assert nodes == ["a", "b", "b"]
    assert reason.startswith("spec.replica: unknown field; did you mean 'replicas'?")


def test_what_belongs_to_a_namespace_that_the_cluster_lacks_is_refused(snapshot: Path) -> None:
    spaces = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": n, "uid": n}} for n in ("kube-system", "shop")
    ]
    snapshot.with_name("namespaces.json").write_text(json.dumps(spaces))
    manifest = web_deployment()
    manifest["metadata"]["namespace"] = "pay"
    snapshot.with_name("pay.json").write_text(json.dumps(manifest))
    found = gxsim.place([snapshot, snapshot.with_name("namespaces.json"), snapshot.with_name("pay.json")])
    (note,) = (note for note in found.case.notes if note.subject == "Deployment pay/web")
    assert 'namespaces "pay" not found' in note.reason
    assert len(found.pods()) == 3


def test_another_image_has_all_pods_placed_anew(snapshot: Path) -> None:
    nodes, (reason,) = placed(snapshot, web_deployment("registry.example/web:2", replicas=3))
    assert nodes == ["a", "b", "c"]
    assert reason == "a manifest changes its pod template: 3 new pods"


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "field",
    [
        {
            "topologySpreadConstraints": [
                {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway"}
            ]
        },
        {
            "tolerations": [
                {
                    "key": "node.kubernetes.io/unreachable",
                    "operator": "Exists",
                    "effect": "NoExecute",
                    "tolerationSeconds": 20,
                }
            ]
        },
        {"tolerations": [{"key": "team", "operator": "Exists"}]},
        {"nodeSelector": {"disk": "ssd"}},
    ],
    ids=lambda field: next(iter(field)),
)
def test_all_that_decides_where_pods_run_is_a_change(snapshot: Path, field: dict) -> None:
    manifest = web_deployment(replicas=3)
    manifest["spec"]["template"]["spec"] |= field
    assert placed(snapshot, manifest)[1][0].startswith("a manifest changes its pod template")


def live_deployment(tmp_path: Path, spec: dict, metadata: dict | None = None) -> Path:
    """A snapshot of web whose Deployment has *spec* in its template; only *metadata* may tell which tool gave it."""
    live = web_deployment(replicas=3)
    live["spec"]["template"]["spec"] |= spec
    live["metadata"] |= {"uid": "web", **(metadata or {})}
    file = tmp_path / "cluster.json"
    file.write_text(
        json.dumps([node("a"), node("b"), node("c"), web_pod(1, "a"), web_pod(2, "b"), web_pod(3, "b"), live])
    )
    return file


def test_what_others_added_to_the_live_template_is_no_change(tmp_path: Path) -> None:
    sidecar = {"containers": [container(IMAGE), {**container("proxy:1"), "name": "proxy"}]}
    assert placed(live_deployment(tmp_path, sidecar), web_deployment(replicas=3))[0] == ["a", "b", "b"]


def helm_owns(*fields: str) -> list[dict]:
    """``managedFields`` of a Deployment whose chart gave these fields of the pods' spec."""
    template = {"f:spec": {f"f:{name}": {} for name in fields}}
    return [
        {"manager": "helm", "operation": "Update", "fieldsV1": {"f:spec": {"f:selector": {}, "f:template": template}}}
    ]


@pytest.mark.parametrize(
    ("spec", "metadata", "kept"),
    [
        pytest.param({"nodeSelector": {"disk": "ssd"}}, {}, "nodeSelector", id="node selector"),
        pytest.param({"containers": [container(IMAGE), {"name": "proxy"}]}, {}, "container proxy", id="sidecar"),
        pytest.param(
            {"containers": [{**container(IMAGE), "resources": {"requests": {"cpu": "100m", "memory": "1Gi"}}}]},
            {},
            "resources of container web",
            id="resources",
        ),
        pytest.param(
            {"volumes": [{"name": "media", "hostPath": {"path": "/mnt"}}, {"name": "tmp", "emptyDir": {}}]},
            {},
            "volume media",
            id="hostPath",
        ),
        pytest.param({"restartPolicy": "Always", "schedulerName": "default-scheduler"}, {}, "", id="defaults"),
        pytest.param(
            {"nodeSelector": {"disk": "ssd"}}, {"managedFields": helm_owns("nodeSelector")}, "", id="known to be Helm's"
        ),
    ],
)
def test_what_helm_may_remove_of_the_live_template_is_named(
    tmp_path: Path, spec: dict, metadata: dict, kept: str
) -> None:
    snapshot, manifest = live_deployment(tmp_path, spec, metadata), tmp_path / "web.json"
    manifest.write_text(json.dumps(web_deployment(replicas=3)))
    cluster = resolve_case([snapshot, manifest]).cluster
    found = [note.reason for note in cluster.notes if note.reason.startswith("keeps ")]
    assert found == [Like(f"keeps {kept} although ...")] * bool(kept)
    web = next(workload for workload in cluster.workloads if workload.kind == "Deployment")
    assert bool(web.template.node_selector) == (kept == "nodeSelector")


@pytest.mark.parametrize("autoscaled", [True, False])
def test_replicas_that_only_the_live_object_has_are_named_unless_an_autoscaler_sets_them(
    tmp_path: Path, autoscaled: bool
) -> None:
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    autoscaler = {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"scaleTargetRef": target, "minReplicas": 1, "maxReplicas": 5},
    }
    manifests = tmp_path / "web.json"
    manifests.write_text(json.dumps([web_deployment(), *[autoscaler] * autoscaled]))
    notes = resolve_case([live_deployment(tmp_path, {}), manifests]).cluster.notes
    assert any(note.reason.startswith("keeps replicas ") for note in notes) != autoscaled


@pytest.mark.parametrize(
    ("metadata", "nodes"),
    [({"annotations": {"meta.helm.sh/release-name": "web"}}, ["a", "b", "c"]), ({}, ["a", "b", "b"])],
    ids=["helm upgrade removes what was there", "kubectl apply leaves it, and the server refuses both"],
)
def test_a_manifest_that_cannot_be_merged_holds_as_it_is_written_where_helm_applies_it(
    tmp_path: Path, metadata: dict, nodes: list[str]
) -> None:
    probes = [{"tcpSocket": {"port": 80}}, {"httpGet": {"port": 80}}]  # a server takes one of them only
    old, new = ({"containers": [{**container(IMAGE), "readinessProbe": probe}]} for probe in probes)
    manifest = web_deployment(replicas=3)
    manifest["spec"]["template"]["spec"] |= new
    assert placed(live_deployment(tmp_path, old, metadata), manifest)[0] == nodes


def test_an_annotation_of_the_template_is_a_change(tmp_path: Path) -> None:
    manifest = web_deployment(replicas=3)
    manifest["spec"]["template"]["metadata"]["annotations"] = {"checksum/config": "2"}
    assert placed(live_deployment(tmp_path, {}), manifest)[0] == ["a", "b", "c"]


def without_namespace(name: str = "web") -> dict:
    return {**web_deployment(replicas=1), "metadata": {"name": name}}


def test_a_manifest_without_a_namespace_updates_the_live_one_and_the_notes_say_so(snapshot: Path) -> None:
    file = snapshot.with_name("web.json")
    file.write_text(json.dumps(without_namespace()))
    found = gxsim.place([snapshot, file])
    assert len(found.pods()) == 1
    notes = {note.subject: note.reason for note in found.beginning.notes}
    assert notes["manifests without a namespace"] == Like("applied in shop...")


@pytest.mark.parametrize("metadata", [{"name": "other"}, {"name": "web", "namespace": "default"}])
def test_a_new_name_or_a_stated_namespace_needs_no_note(snapshot: Path, metadata: dict) -> None:
    file = snapshot.with_name("web.json")
    file.write_text(json.dumps({**without_namespace(), "metadata": metadata}))
    assert not [note for note in gxsim.place([snapshot, file]).case.notes if "without a namespace" in note.subject]


@pytest.mark.slow
def test_claims_tell_of_the_provisioner_where_volumes_and_classes_lack(tmp_path: Path) -> None:
    provisioner = {"volume.kubernetes.io/storage-provisioner": "ebs.csi.aws.com"}
    claim = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "shop", "uid": "claim", "annotations": provisioner},
        "spec": {"storageClassName": "gp3", "accessModes": ["ReadWriteOnce"], "volumeName": "pvc-1"},
        "status": {"phase": "Bound"},
    }
    one = web_pod(1, "a")
    one["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    service = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "web", "namespace": "shop", "uid": "web"},
        "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
    }
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps([node("a"), node("b"), one, claim, service]))
    (row,) = gxsim.lose(file, "a", duration_s=7200).lost
    assert str(row.why) == Like("... on a; its volume stays attached...")


def test_what_admission_adds_to_pods_is_no_change(snapshot: Path) -> None:
    bare = web_deployment(replicas=3)
    del bare["spec"]["template"]["spec"]["containers"][0]["resources"]
    if "Deployment" in snapshot.read_text():  # the snapshot's own has no requests either: a LimitRange gave them
        items = [one for one in json.loads(snapshot.read_text())["items"] if one["kind"] != "Deployment"]
        items.append({**bare, "metadata": {**bare["metadata"], "uid": "web"}})
        snapshot.write_text(json.dumps(items))
    assert placed(snapshot, bare) == (["a", "b", "b"], [])


def test_new_pods_get_the_requests_that_admission_gave_to_the_running_ones(snapshot: Path) -> None:
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "team", "namespace": "shop", "uid": "team"},
        "spec": {"hard": {"requests.cpu": "2"}},
    }
    items = [one for one in json.loads(snapshot.read_text())["items"] if one["kind"] != "Deployment"]
    snapshot.write_text(json.dumps(items))
    bare = web_deployment(replicas=4)
    del bare["spec"]["template"]["spec"]["containers"][0]["resources"]
    snapshot.with_name("quota.json").write_text(json.dumps(quota))
    snapshot.with_name("web.json").write_text(json.dumps(bare))
    found = gxsim.place([snapshot, snapshot.with_name("quota.json"), snapshot.with_name("web.json")])
    assert sorted(found.pods().columns["node"]) == ["a", "b", "b", "c"]


def test_a_loss_meets_the_cluster_after_the_rollout(snapshot: Path) -> None:
    file = snapshot.with_name("web.json")
    file.write_text(json.dumps(web_deployment("registry.example/web:2", replicas=1)))
    answer = gxsim.lose([snapshot, file], "b", duration_s=600)
    assert answer.beginning.pods == 1


@pytest.mark.parametrize(
    ("changes", "added"),
    [
        ({"containers": [{**container("mirror.local/web:1"), "resources": {"requests": {"cpu": "100m"}}}]}, ""),
        ({"containers": [container(IMAGE), {"name": "istio-proxy", "image": "istio:1"}]}, ""),
        ({"containers": [{**container(IMAGE), "resources": {"requests": {"cpu": "350m"}}}]}, ""),
        ({"nodeSelector": {"pool": "shop"}, "tolerations": [{"key": "pool"}]}, "nodeSelector and tolerations"),
    ],
    ids=["registry", "sidecar", "VerticalPodAutoscaler", "placement"],
)
def test_what_webhooks_write_into_pods_starts_no_rollout(snapshot: Path, changes: dict, added: str) -> None:
    document = json.loads(snapshot.read_text())
    pods = [one for one in document["items"] if one["kind"] == "Pod"]
    for one in pods:
        one["spec"] |= changes
        one["metadata"]["annotations"] = (
            {"vpaUpdates": "Pod resources updated by web"} if "350m" in str(changes) else {}
        )
    snapshot.write_text(json.dumps(document))
    nodes, notes = placed(snapshot, web_deployment(replicas=3))
    assert nodes == ["a", "b", "b"]
    known = len(pods) < len(document["items"]) - 3  # the snapshot has the Deployment, which tells
    assert notes == ([Like(f"its pods' {added} are ...")] if added and not known else [])


@pytest.mark.slow_variations
@pytest.mark.parametrize(("replicas", "pods"), [(None, 3), (1, 1), (5, 5)])
def test_what_if_begins_where_the_manifests_lead(snapshot: Path, replicas: int | None, pods: int) -> None:
    file = snapshot.with_name("web.json")
    file.write_text(json.dumps(web_deployment(**({"replicas": replicas} if replicas else {}))))
    answer = whatif([snapshot, file], add_node=["cpu=4,memory=8Gi"])
    assert [len(placed.pods()) for placed in (answer.before, answer.after)] == [pods, pods]
    assert len(answer.difference.moves) == 0


@pytest.mark.slow
def test_new_pods_have_other_names_than_those_that_a_rollout_made(snapshot: Path) -> None:
    file = snapshot.with_name("web.json")
    file.write_text(json.dumps(web_deployment("registry.example/web:2", replicas=3)))
    pods = whatif([snapshot, file], scale=["deploy/web=6"]).after.pods().columns["pod"]
    assert len(set(pods)) == len(pods) == 6
