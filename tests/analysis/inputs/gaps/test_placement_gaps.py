"""An answer that starts a pod where the input shows that it may not start cannot be OK."""

import pytest

import gxsim
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.healthy_snapshot import application, deployment, gap_reasons, nodes, server, snapshot

OS = "kubernetes.io/os"
ON_LINUX = {"nodeSelector": {OS: "linux"}}


def with_windows_node(**options):
    return [*nodes(labels={OS: "linux"}), b.node("win", cpu="32", ready=True, labels={OS: "windows"}, **options)]


@pytest.mark.parametrize(
    ("pod_spec", "node_options", "gaps"),
    [
        ({}, {}, {"other-os"}),
        (ON_LINUX, {}, set()),
        ({}, {"taints": [{"key": "os", "value": "windows", "effect": "NoSchedule"}]}, set()),
        ({}, {"taints": [{"key": "os", "value": "windows", "effect": "PreferNoSchedule"}]}, {"other-os"}),
    ],
)
def test_a_linux_pod_may_be_rescheduled_on_windows(pod_spec, node_options, gaps):
    objects = snapshot(*application(pod_spec=pod_spec), on=with_windows_node(**node_options))
    assert gap_reasons(gxsim.lose(objects, "n1")) == gaps


def test_an_image_that_runs_on_both_systems_is_no_gap():
    assert not gxsim.lose(snapshot(*application(on=("n1", "win")), on=with_windows_node()), "n1").gaps


def has_other_os_gap(cluster, workload):
    return "other-os" in gap_reasons(gxsim.whatif(snapshot(on=cluster), apply=[workload]))


@pytest.mark.slow_variations
@pytest.mark.parametrize(("system", "is_gap"), [("windows", True), ("linux", False)])
def test_a_pod_that_declares_its_os_may_land_on_linux(system, is_gap):
    assert has_other_os_gap(nodes(labels={OS: "linux"}), deployment(pod_spec={"os": {"name": system}})) == is_gap


@pytest.mark.slow
def test_a_pod_that_selects_windows_nodes_is_built_for_them():
    assert not has_other_os_gap(with_windows_node(), deployment(pod_spec={"nodeSelector": {OS: "windows"}}))


def test_a_daemon_set_is_not_moved_to_another_os():
    objects = [*with_windows_node(), deployment(), b.workload("DaemonSet", "shop/agent", None)]
    gaps = [note.gap for note in gxsim.place(objects).notes if note.gap and note.gap.reason.value == "other-os"]
    assert [ref.name for gap in gaps for ref in gap.objects] == ["web"]


@pytest.mark.slow
def test_the_change_that_adds_the_selector_closes_the_gap():
    objects = snapshot(*application(), on=with_windows_node())
    assert gap_reasons(gxsim.whatif(objects, scale="shop/web=3")) == {"other-os"}
    assert not gxsim.whatif(objects, apply=[deployment(pod_spec=ON_LINUX)]).gaps
    assert not gxsim.headroom(objects).gaps


@pytest.mark.parametrize(("cidr", "gaps"), [("10.0.0.0/30", {"pod-addresses"}), ("10.0.0.0/28", set())])
def test_a_node_without_free_addresses_still_gets_pods(cidr, gaps):
    cluster = [*nodes()[:2], b.node("n3", cpu="32", ready=True, podCIDR=cidr)]
    assert gap_reasons(gxsim.lose(snapshot(*application(), on=cluster), "n1")) == gaps


@pytest.mark.slow_variations
def test_addresses_can_run_out_during_a_drain():
    cluster = [*nodes()[:2], b.node("n3", cpu="32", memory="64Gi", ready=True, podCIDR="10.0.0.0/29")]
    objects = snapshot(*application(on=(*["n1"] * 10, "n2")), on=cluster)
    assert "pod-addresses" in gap_reasons(gxsim.drain(objects, ["n1"]))


@pytest.mark.parametrize(("is_read_only", "gaps"), [(False, {"inline-disk"}), (True, set())])
def test_a_disk_without_a_pvc_may_stay_attached(is_read_only, gaps):
    volume = {"name": "data", "gcePersistentDisk": {"pdName": "data", "readOnly": is_read_only}}
    objects = snapshot(*application(on=("n1",), pod_spec={"volumes": [volume]}))
    assert gap_reasons(gxsim.lose(objects, "n1")) == gaps


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("extender", "gaps"),
    [
        ({"filterVerb": "filter"}, {"scheduler-extender"}),
        ({"filterVerb": "filter", "managedResources": [{"name": "example.com/gpu"}]}, set()),
        ({"prioritizeVerb": "score", "weight": 1}, set()),
    ],
)
def test_an_extender_that_filters_the_pods_is_a_gap(tmp_path, extender, gaps):
    header = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    file = b.write_yaml(tmp_path / "scheduler.yaml", [header | {"extenders": [{"urlPrefix": "http://x", **extender}]}])
    assert gap_reasons(gxsim.whatif(snapshot(*application()), scale="shop/web=3", scheduler=file)) == gaps


def with_failed_pull():
    objects = snapshot(*application(on=("n1", "n2", "n3")))
    waiting = {"name": "main", "ready": False, "restartCount": 0, "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    pod = next(obj for obj in objects if obj["metadata"]["name"] == "web-5d9c-2")
    pod["status"] = {"phase": "Pending", "containerStatuses": [waiting]}
    return objects


def test_a_replacement_may_not_pull_what_a_sibling_cannot():
    result = gxsim.drain(with_failed_pull(), ["n1"])
    assert (result.verdict, gap_reasons(result)) == ("unknown", {"failed-pull"})


@pytest.mark.slow
def test_a_failed_pull_concerns_only_that_image():
    assert not gxsim.whatif(with_failed_pull(), scale="kube-system/add-on=3").gaps
    assert not gxsim.whatif(with_failed_pull(), apply=[deployment(replicas=3, container=server(image="a:2"))]).gaps


@pytest.mark.parametrize(("replicas", "gaps"), [("1", {"unlocated-copy"}), ("2", set())])
def test_the_only_replica_of_a_volume_may_be_on_any_node(replicas, gaps):
    csi = {"driver": "io.openebs.csi-mayastor", "volumeHandle": "x", "volumeAttributes": {"repl": replicas}}
    volume = b.local_pv("pv", "n1", bound_to="shop/data", csi=csi)
    del volume["spec"]["local"], volume["spec"]["nodeAffinity"]
    mount = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    objects = snapshot(*application(on=("n1",), pod_spec=mount), volume, b.pvc("shop/data", bound_to="pv"))
    assert gap_reasons(gxsim.lose(objects, "n2")) == gaps


@pytest.mark.slow_variations
@pytest.mark.parametrize(("cpu", "gaps"), [("2", {"overcommitted-node"}), ("3500m", set())])
def test_a_node_that_shrinks_below_its_pods_rejects_some(cpu, gaps):
    objects = snapshot(*application(container=server(cpu="3")))
    assert gap_reasons(gxsim.whatif(objects, apply=[b.node("n1", cpu=cpu)])) == gaps


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "gaps"), [("64Mi", {"unmeasured-limit"}), ("128Mi", set())])
def test_only_usage_shows_that_pods_fit_below_their_old_request(limit, gaps):
    smaller = deployment(container=server(resources={"requests": {"memory": "64Mi"}, "limits": {"memory": limit}}))
    assert gap_reasons(gxsim.whatif(snapshot(*application()), apply=[smaller])) == gaps
    assert gap_reasons(gxsim.diff([deployment()], [smaller])) == gaps


@pytest.mark.parametrize(("on", "gaps"), [(["n1", "n1"], {"overcommitted-node"}), (["n2", "n2"], set())])
def test_a_placement_cannot_overfill_a_node(on, gaps):
    placement = b.document("Placement", pods=[{"namespace": "shop", "deployment": "web", "nodes": on}])
    assert gap_reasons(gxsim.lose([*nodes(), deployment(container=server(cpu="3")), placement], "n3")) == gaps


@pytest.mark.parametrize(
    ("mode", "classes", "verdict"),
    [
        ("ReadWriteOnce", [], "unknown"),
        ("ReadWriteOnce", [b.storage_class("fast", "ebs.csi.aws.com")], "ok"),
        ("ReadWriteMany", [], "ok"),
    ],
)
def test_a_volume_of_which_nothing_is_known_may_be_local(mode, classes, verdict):
    claim = {"storageClassName": "fast", "accessModes": [mode]}
    cache = b.stateful_set("shop/cache", 2, storage=b.pvc_spec(**claim), containers=[server()])
    pvcs = [b.pvc(f"shop/data-cache-{index}", bound_to=f"pv-{index}", **claim) for index in range(2)]
    result = gxsim.lose(snapshot(*b.running(cache, ["n1", "n2"]), *pvcs, *classes), "n1", duration_s=20)
    assert result.verdict == verdict
    assert ("Data loss is unknown" in screen(result)) == (verdict == "unknown")


@pytest.mark.slow
def test_a_drain_needs_to_know_which_pods_are_on_the_node():
    objects = snapshot(*application())
    without_pods = [obj for obj in objects if obj["kind"] not in ("Pod", "ReplicaSet")]
    assert gap_reasons(gxsim.drain(without_pods, ["n1"])) == {"unknown-placement"}
    assert not gxsim.drain(objects, ["n1"]).gaps


@pytest.mark.parametrize(("policy", "gaps"), [("Local", {"local-traffic"}), ("Cluster", set())])
def test_a_moved_caller_needs_an_endpoint_on_its_node(policy, gaps):
    agent = b.running(deployment("shop/agent", 1), ["n1"])
    caller = application(on=("n1", "n2"), container=server(env=[{"name": "AGENT_URL", "value": "http://agent:80"}]))
    cluster = [b.node("n1", ready=True, unschedulable=True), *nodes()[1:]]
    objects = snapshot(*agent, b.service("shop/agent", internalTrafficPolicy=policy), *caller, on=cluster)
    assert gap_reasons(gxsim.drain(objects, ["n2"])) == gaps


@pytest.mark.slow_variations
@pytest.mark.parametrize(("priority", "gaps"), [(5, {"unread-input"}), (0, set())])
def test_an_explicit_priority_needs_a_class_with_that_value(priority, gaps):
    added = deployment("shop/new", pod_spec={"priority": priority})
    assert gap_reasons(gxsim.whatif(snapshot(*application()), apply=[added])) == gaps
