"""Fields that recent Kubernetes versions have added are read, and versions that gxsim does not know are named."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.place.report import place_answer
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.fit_error import Constraint
from tests.support import builders as b
from tests.support.answers import caveats


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def place(*objects, version="v1.37.0"):
    nodes = [b.node("a", cpu="2", version=version), b.node("b", cpu="8", version=version)]
    return gxsim.place(b.write_yaml("all.yaml", [*nodes, *objects]))


def test_new_fields_are_no_misspellings():
    mount = {"name": "scratch", "mountPath": "/tmp", "bindMountOptions": ["noexec"]}
    container = b.container(volumeMounts=[mount], readinessProbe={"httpGet": {"port": 80, "protocol": "HTTP2"}})
    volumes = [{"name": "scratch", "emptyDir": {"mode": 0o700}}]
    pod_spec = {"volumes": volumes, "schedulingGroup": {"podGroupName": "web"}}
    placed = place(b.deployment("shop/web", containers=[container], pod_spec=pod_spec))
    assert (placed.verdict, placed.gaps) == (Verdict.OK, ())


@pytest.mark.parametrize(
    ("policy", "version", "is_gap"), [("gang", None, True), ("basic", None, False), ("gang", "v1.37.0", False)]
)
def test_the_gang_policy_of_a_job_is_a_gap_unless_its_gate_is_off(policy, version, is_gap):
    template = {"spec": {"containers": [b.container()], "restartPolicy": "Never"}}
    spec = {"template": template, "scheduling": {"schedulingPolicy": {policy: {}}}}
    placed = place(b.resource("Job", "ml/train", "batch/v1", spec=spec), version=version)
    reasons = [note.gap.reason for note in placed.beginning.notes if note.gap]
    assert reasons == ([GapReason.GANG_SCHEDULING] if is_gap else [])


@pytest.mark.parametrize(("version", "is_named"), [("v1.38.9", False), ("v1.39.0", True)])
def test_a_newer_version_is_a_caveat(version, is_named):
    placed = place(b.deployment("shop/web"), version=version)
    assert (any("after Kubernetes 1.38" in text for text in caveats(place_answer(placed))), placed.verdict) == (
        is_named,
        Verdict.OK,
    )


@pytest.mark.parametrize(
    ("allocated", "reason", "overhead", "expected"),
    [
        ("3", "Deferred", {}, 3000),
        ("1", "Deferred", {}, 2000),
        ("1", "Infeasible", {}, 1000),
        ("2100m", "Deferred", {"cpu": "100m"}, 2100),
    ],
)
def test_a_pod_level_resize_holds_the_larger_amount(allocated, reason, overhead, expected):
    pod = b.live(b.pod("shop/web", "b", resources={"requests": {"cpu": "2"}}, overhead=overhead))
    pod["status"]["allocatedResources"] = {"cpu": allocated}
    pod["status"]["conditions"].append({"type": "PodResizePending", "status": "True", "reason": reason})
    [loaded] = gxsim.load(b.write_list("all.json", [b.live(b.node("b")), pod])).cluster.pods
    assert loaded.template.requests["cpu"] == expected


@pytest.mark.parametrize(("is_required", "cpu", "node"), [(False, "1", "b"), (True, "1", "a"), (True, "3", None)])
def test_a_csi_driver_can_keep_pods_off_nodes_that_lack_it(is_required, cpu, node):
    driver, api = "disk.example.com", "storage.k8s.io/v1"
    disk = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "csi": {"driver": driver, "volumeHandle": "1"},
    }
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    placed = place(
        b.resource("CSIDriver", driver, api, spec={"preventPodSchedulingIfMissing": is_required}),
        b.resource("CSINode", "a", api, spec={"drivers": [{"name": driver, "nodeID": "a"}]}),
        b.resource("CSINode", "b", api, spec={"drivers": []}),
        b.resource("PersistentVolume", "disk", spec=disk | {"claimRef": {"namespace": "shop", "name": "data"}}),
        b.pvc("shop/data", bound_to="disk"),
        b.deployment("shop/web", cpu=cpu, pod_spec={"volumes": volumes}),
    )
    assert [name or None for name in placed.pods().columns["node"]] == [node]
    assert (Constraint.CSI_DRIVER_MISSING.value.format(driver) in str(placed.pods().columns)) == (node is None)
