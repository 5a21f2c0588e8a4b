"""Unset control plane settings come from the cluster's version and distribution, and are reported."""

import json
from pathlib import Path

import pytest

from gxsim.analysis.inputs.case import load
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.control_plane import defaults as assumed
from gxsim.loader.control_plane.defaults import with_cluster_defaults
from gxsim.loader.control_plane.releases import DEFAULT_RELEASE
from gxsim.loader.control_plane.version_concerns import RuleContext, answers_about
from gxsim.loader.control_plane.versions import RULES, VersionRule
from gxsim.model.base.notes import ABOUT_NODE_FAILURE, ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.release import DISTRIBUTIONS, Release
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.model.spec.model import Model
from tests.support import builders
from tests.support.messages import Like

NODE = """\
apiVersion: v1
kind: Node
metadata: {{name: {name}, labels: {{{role}: ""}}}}
status:
  capacity: {{cpu: "4", memory: 8Gi, pods: "110"}}
  allocatable: {{cpu: "4", memory: 7Gi, pods: "110"}}
  nodeInfo: {{kubeletVersion: "{version}"}}
"""
CONTROL_PLANE, WORKER = "node-role.kubernetes.io/control-plane", "example.org/worker"


def case(folder: Path, versions: dict[str, str], model: str = "") -> Case:
    """Nodes by name and version, the first one a server; *model* are lines of a model file."""
    roles = [CONTROL_PLANE] + [WORKER] * len(versions)
    nodes = [
        NODE.format(name=name, role=role, version=version)
        for (name, version), role in zip(versions.items(), roles, strict=False)
    ]
    (folder / "nodes.yaml").write_text("---\n".join(nodes))
    (folder / "model.yaml").write_text(f"apiVersion: gxsim/v1alpha1\nkind: Model\nspec: {{{model}}}\n")
    spec = "{manifests: [nodes.yaml], model: model.yaml}"
    (folder / "scenario.yaml").write_text(f"apiVersion: gxsim/v1alpha1\nkind: Scenario\nspec: {spec}\n")
    return load(folder / "scenario.yaml")


def of_nodes(*nodes: Node) -> RuleContext:
    return RuleContext(cluster=Cluster(nodes=nodes))


def note(case: Case, subject: str) -> Note | None:
    return next((note for note in case.notes if note.category == ASSUMED and note.subject == subject), None)


@pytest.mark.parametrize(("version", "grace_s"), [("v1.31.9", 40), ("v1.32.0", 50), ("v1.23.5+012e945", 40)])
def test_the_grace_period_of_nodes_follows_their_version(tmp_path: Path, version: str, grace_s: float) -> None:
    found = case(tmp_path, {"cp-1": version})
    assert found.model.control_plane.node_monitor_grace_period_s == grace_s
    said = note(found, "controlPlane.nodeMonitorGracePeriod")
    assert said is not None
    assert (said.value, said.source) == (f"{grace_s}s", f"{tmp_path}/nodes.yaml:1")
    assert f"cp-1 runs {version}" in said.reason


@pytest.mark.parametrize(
    ("path", "value", "text"),
    [
        ("kubelet.crashBackoffCap", 60.0, "1m"),
        ("kubelet.memoryAvailable", 2**20, "1Mi"),
        ("controlPlane.burstReplicas", 250, "250"),
        ("controlPlane.leader", "cp-1", "cp-1"),
    ],
)
def test_a_default_is_listed_in_the_unit_of_its_field(
    monkeypatch: pytest.MonkeyPatch, path: str, value: float | str, text: str
) -> None:
    rule = VersionRule(
        name="a", values={path: value}, concerns=answers_about(ABOUT_NODE_FAILURE), effect="b", source="c"
    )
    monkeypatch.setattr(assumed, "RULES", (rule,))
    assert [note.value for note in with_cluster_defaults(Model(), RuleContext())[1]] == [text]


def test_a_stated_grace_period_stays_even_if_it_is_the_default_of_another_version(tmp_path: Path) -> None:
    found = case(tmp_path, {"cp-1": "v1.31.9"}, "controlPlane: {nodeMonitorGracePeriod: 50s}")
    assert found.model.control_plane.node_monitor_grace_period_s == 50
    assert note(found, "controlPlane.nodeMonitorGracePeriod") is None


def test_the_version_of_servers_counts_before_that_of_other_nodes(tmp_path: Path) -> None:
    assert case(tmp_path, {"cp-1": "v1.31.9", "a": "v1.33.0"}).model.control_plane.node_monitor_grace_period_s == 40


def test_a_version_in_the_model_counts_before_that_of_nodes(tmp_path: Path) -> None:
    found = case(tmp_path, {"cp-1": "v1.31.9"}, "kubernetes: v1.33.5+k3s1")
    assert found.model.control_plane == ControlPlane(pod_level_resources=False)
    with pytest.raises(ScenarioError, match=r"spec\.kubernetes: .*'newest'"):
        case(tmp_path, {"cp-1": "v1.31.9"}, "kubernetes: newest")


def test_thresholds_of_kubelets_follow_the_distribution(tmp_path: Path) -> None:
    plain = case(tmp_path, {"cp-1": "v1.33.5"}, "kubelet: {imagefsAvailable: 0.2}")
    kubelet = plain.model.kubelet
    assert (kubelet.memory_available_bytes, kubelet.nodefs_available, kubelet.imagefs_available) == (
        100 << 20,
        0.1,
        0.2,
    )
    assert not plain.model.control_plane.single_process
    said = note(plain, "kubelet.evictionHard")
    assert said is not None
    assert said.value == "memoryAvailable 100Mi, nodefsAvailable 0.1, inodesFree 0.05, minimumReclaim 0"
    assert case(tmp_path, {"cp-1": "v1.33.5+k3s1"}).model.kubelet == Kubelet()
    rke2 = case(tmp_path, {"cp-1": "v1.33.5+rke2r1"}).model
    assert rke2.kubelet == Kubelet()
    assert (rke2.control_plane.single_process, rke2.control_plane.terminated_pod_gc_threshold) == (False, 1000)


def test_nodes_that_offer_all_their_memory_have_no_threshold_for_it() -> None:
    memory = {"memory": 8 << 30}
    model, _ = with_cluster_defaults(
        Model(), of_nodes(Node(name="a", kubelet_version="v1.33.5", capacity=memory, allocatable=memory))
    )
    assert (model.kubelet.memory_available_bytes, model.kubelet.nodefs_available) == (0, 0.1)


def test_without_a_version_the_defaults_stay_and_are_listed() -> None:
    model, notes = with_cluster_defaults(Model(), of_nodes(Node(name="a"), Node(name="b", kubelet_version="fake")))
    assert model == Model()
    assert {note.reason.split("; ")[1] for note in notes if note.value} == {DEFAULT_RELEASE.reason}


def test_each_setting_has_one_default_in_every_release() -> None:
    for distribution in DISTRIBUTIONS:
        for minor in range(15, 39):
            rules = [rule for rule in RULES if rule.applies(Release(minor, distribution, 0))]
            names = [name for rule in rules for name in (rule.name, *rule.values)]
            assert len(names) == len(set(names))


def test_rules_of_kubelets_follow_the_oldest_node_that_can_be_one(tmp_path: Path) -> None:
    assert case(tmp_path, {"cp-1": "v1.35.1", "a": "v1.34.3"}).model.kubelet.restart_resets_readiness
    assert not case(tmp_path, {"cp-1": "v1.35.1", "a": "v1.19.10-vk-azure"}).model.kubelet.restart_resets_readiness


def test_the_build_of_a_managed_service_on_servers_of_ones_own_has_the_defaults_of_kubeadm(tmp_path: Path) -> None:
    assert case(tmp_path, {"cp-1": "v1.34.1-eks-113cf36"}).model.kubelet.imagefs_available == 0.15
    assert case(tmp_path, {"cp-1": "v1.34.1"}, "kubernetes: v1.34-aks").model.kubelet.imagefs_available == 0


@pytest.mark.parametrize("name", ["Europe", "Mars/Olympus", "../x", "''"])
def test_a_time_zone_that_is_none_is_refused(tmp_path: Path, name: str) -> None:
    with pytest.raises(ScenarioError, match="timeZone: expected a time zone such as Europe/Berlin, got '"):
        case(tmp_path, {"cp-1": "v1.33.5"}, f"controlPlane: {{timeZone: {name}}}")


KUBEADM = """\
apiVersion: v1
kind: Pod
metadata:
  name: {process}-cp-1
  namespace: kube-system
  uid: "1"
  annotations: {{kubernetes.io/config.mirror: "1"}}
spec: {{nodeName: cp-1, containers: [{{name: {process}, image: a:1, command: [{process}, --leader-elect, {flag}]}}]}}
status: {{phase: Running}}
"""
WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: a:1}]}}
"""


def with_flags(folder: Path, pods: str, model: str = "") -> Case:
    case(folder, {"cp-1": "v1.33.5"}, model)
    with (folder / "nodes.yaml").open("a") as file:
        file.write(f"---\n{WEB}---\n{pods}")
    return load(folder / "scenario.yaml")


def test_flags_that_static_pods_show_count_before_defaults(tmp_path: Path) -> None:
    flag = "--node-monitor-grace-period=16s"
    pods = KUBEADM.format(process="kube-controller-manager", flag=flag)
    found = with_flags(tmp_path, pods)
    assert found.model.control_plane.node_monitor_grace_period_s == 16
    said = note(found, "--node-monitor-grace-period")
    assert said is not None
    assert (said.value, said.reason) == ("16s", Like("...Pod kube-system/kube-controller-manager-cp-1"))
    assert note(found, "controlPlane.nodeMonitorGracePeriod") is None
    stated = with_flags(tmp_path, pods, "controlPlane: {nodeMonitorGracePeriod: 1m}")
    assert stated.model.control_plane.node_monitor_grace_period_s == 60
    assert note(stated, "--node-monitor-grace-period") is None
    hosted = pods.replace("kube-system", "tenant-a").replace("kubernetes.io/config.mirror", "a")
    assert with_flags(tmp_path, hosted).model.control_plane.node_monitor_grace_period_s == 50


def test_new_pods_tolerate_a_loss_as_long_as_the_api_server_says(tmp_path: Path) -> None:
    found = with_flags(
        tmp_path, KUBEADM.format(process="kube-apiserver", flag="--default-unreachable-toleration-seconds=30")
    )
    web = next(workload for workload in found.cluster.workloads if workload.kind == "Deployment")
    assert {one.key.partition("/")[2]: one.toleration_s for one in web.template.tolerations} == {
        "not-ready": 300,
        "unreachable": 30,
    }


def test_servers_of_k3s_show_their_flags_in_an_annotation(tmp_path: Path) -> None:
    folder = tmp_path
    case(folder, {"cp-1": "v1.33.5+k3s1"})
    arguments = '["server","--kube-controller-manager-arg","node-monitor-grace-period=20s"]'
    text = (folder / "nodes.yaml").read_text()
    (folder / "nodes.yaml").write_text(
        text.replace("name: cp-1,", f"name: cp-1, annotations: {{k3s.io/node-args: '{arguments}'}},")
    )
    assert load(folder / "scenario.yaml").model.control_plane.node_monitor_grace_period_s == 20


@pytest.mark.parametrize("process", ["kube-apiserver", "kube-scheduler"])
def test_feature_gates_of_the_control_plane_count_before_defaults(tmp_path: Path, process: str) -> None:
    gates = "PodLevelResources=true,SchedulerPopFromBackoffQ=false,AnyVolumeDataSource=true"
    found = with_flags(tmp_path, KUBEADM.format(process=process, flag=f'"--feature-gates={gates}"'))
    settings = found.model.control_plane
    assert (settings.pod_level_resources, settings.scheduler_pop_from_backoff) == (True, False)
    assert [note.subject for note in found.notes if note.category == "not modelled"] == [
        "--feature-gates AnyVolumeDataSource"
    ]


def k3s_server(flag, value):
    annotations = {
        "k3s.io/node-args": json.dumps(["server", flag, value], separators=(",", ":")).replace("<", "\\u003c")
    }
    options = {"memory": "10Gi", "disk": "100Gi", "with_capacity": True, "version": "v1.33.5+k3s1"}
    return builders.live(builders.node("cp-1", metadata={"annotations": annotations}, **options))


@pytest.mark.parametrize(("value", "is_dropped"), [("true", False), ("false", True)])
def test_a_field_stays_if_its_feature_gate_is_on(value, is_dropped):
    server = k3s_server("--kube-scheduler-arg", f"feature-gates=GenericWorkload={value}")
    gang = builders.deployment("shop/train", 2, pod_spec={"workloadRef": {"name": "train", "podGroup": "workers"}})
    assert any(note.code is NoteCode.GATED_FIELD for note in load([server, gang]).notes) == is_dropped


@pytest.mark.parametrize(
    ("flag", "expected"),
    [
        ("eviction-hard=memory.available<500Mi,nodefs.available<15%", (500 * 2**20, 0.15, 0.0)),
        ("eviction-hard=memory.available<10%,imagefs.available<20Gi", (2**30, 0.0, 0.2)),
        ("eviction-soft=memory.available<500Mi", (0, 0.05, 0.05)),
    ],
)
def test_the_eviction_thresholds_of_a_k3s_node_count_before_defaults(flag, expected):
    kubelet = load([k3s_server("--kubelet-arg", flag)]).model.kubelet
    assert (kubelet.memory_available_bytes, kubelet.nodefs_available, kubelet.imagefs_available) == expected


@pytest.mark.parametrize(
    "server",
    [
        k3s_server("--kubelet-arg", "eviction-hard=memory.available<500Mi,nodefs.available<15%"),
        k3s_server("--kube-apiserver-arg", "feature-gates=PodLevelResources=true"),
    ],
)
def test_an_anonymised_snapshot_keeps_these_settings(server):
    anonymised = anonymise_snapshot([server], SnapshotHeader()).objects
    models = [load(objects).model for objects in ([server], list(anonymised))]
    assert (models[0].kubelet, models[0].control_plane) == (models[1].kubelet, models[1].control_plane)


@pytest.mark.parametrize(("threshold", "expected"), [("15%", 0.15), ("20Gi", 0.05)])
def test_only_an_eviction_threshold_in_percent_counts_without_the_size_of_the_disk(threshold, expected):
    server = k3s_server("--kubelet-arg", f"eviction-hard=nodefs.available<{threshold}")
    server["status"]["capacity"] = {"cpu": "4", "memory": "10Gi"}
    assert load([server]).model.kubelet.nodefs_available == expected
