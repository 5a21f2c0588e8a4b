"""The initial state reproduces a snapshot exactly: its pods, owners and nodes."""

from dataclasses import replace
from typing import Any

import pytest

from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.common.sync_offsets import draw_sync_offsets
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, ORIGIN_SCHEDULER, ORIGIN_SNAPSHOT, ClusterState
from gxsim.kube.state.workloads import Jobs
from gxsim.loader.case import Case
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet
from gxsim.model.spec.model import Model
from gxsim.model.spec.placement import PlacedPods, Placement
from gxsim.model.spec.scenario import Scenario
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.unrecovered import unrecovered_table
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support import builders

Object = dict[str, Any]
SPEC = {"containers": [{"name": "main", "image": "web:1", "resources": {"requests": {"cpu": "500m"}}}]}
TEMPLATE = {"metadata": {"labels": {"app": "web"}}, "spec": SPEC}


def node(name: str, ready: str = "True", **fields: Any) -> Object:
    return builders.node(name, memory=None, hostname_label=False, ready=ready, **fields)


def workload(kind: str, name: str = "web", **fields: Any) -> Object:
    return builders.workload(kind, name, labels={"app": "web"}, **{"template": TEMPLATE} | fields)


def pod(name: str, on: str = "a", owner: str = "", phase: str = "Running", **labels: str) -> Object:
    """A pod of a snapshot; *owner* is ``Kind/name``."""
    kind, _, of = owner.partition("/")
    labels = {"app": "web"} | {key.replace("_", "-"): value for key, value in labels.items()}
    reference = builders.owner_reference(kind, of) if owner else None
    return builders.pod(name, on, labels=labels, owner=reference, phase=phase, ready=phase == "Running", **SPEC)


def state_of(*objects: Object) -> ClusterState:

    return build_initial_state(
        Case(scenario=Scenario(name="test", manifests=()), cluster=assemble_cluster(objects), model=Model()), None
    )[0]


def active(state: ClusterState) -> dict[str, str]:
    return {
        state.pod_names[pod]: state.nodes[state.pod_node[pod]].name
        for pod in range(len(state.pod_names))
        if state.pod_active[pod]
    }


def owner_kind(state: ClusterState, name: str) -> str:
    owner = state.pod_owner[state.pod_names.index(name)]
    return "" if owner == NO_OWNER else state.owners[owner].kind


def test_finished_pods_hold_nothing_and_take_no_replicas_place() -> None:
    evicted = pod("web-77-old", owner="ReplicaSet/web-77", phase="Failed", pod_template_hash="77")
    runs = pod("web-77-new", owner="ReplicaSet/web-77", pod_template_hash="77")
    state = state_of(node("a"), workload("Deployment", replicas=1), evicted, runs, pod("job-1", phase="Succeeded"))
    assert active(state) == {"web-77-new": "a"}
    assert state.requested[0, 0] == 500
    assert state.pod_exists.all()


def test_a_deployment_adopts_replica_sets_and_pods_without_owner_references() -> None:
    """As anonymised exports have them (ControllerRefManager in pkg/controller/controller_ref_manager.go)."""
    labels = {"app": "web", "pod-template-hash": "77"}
    replica_set = workload("ReplicaSet", "web-77", replicas=2, selector={"matchLabels": labels})
    replica_set["spec"]["template"] = {"metadata": {"labels": labels}, "spec": SPEC}
    pods = [pod(f"web-77-{end}", pod_template_hash="77") for end in ("x", "y")]
    state = state_of(node("a"), workload("Deployment", replicas=2), replica_set, *pods)
    assert active(state) == {"web-77-x": "a", "web-77-y": "a"}
    assert [owner.parent for owner in state.owners] == [NO_OWNER, 0]


@pytest.mark.parametrize("owned", [True, False])
def test_pods_whose_replica_set_is_not_in_the_input_count_once(owned: bool) -> None:
    owner = "ReplicaSet/web-77" if owned else ""
    pods = [pod(f"web-77-{end}", owner=owner, pod_template_hash="77") for end in ("x", "y")]
    state = state_of(node("a"), workload("Deployment", replicas=2), *pods)
    assert set(active(state)) == {"web-77-x", "web-77-y"}
    assert not state.notes


def test_a_deployment_scaled_after_the_snapshot_gets_the_further_pods() -> None:
    pods = [pod(f"web-77-{end}", owner="ReplicaSet/web-77", pod_template_hash="77") for end in ("x", "y")]
    state = state_of(node("a"), workload("Deployment", replicas=4), *pods)
    assert len(active(state)) == 4
    assert state.pod_origin.tolist() == [ORIGIN_SNAPSHOT] * 2 + [ORIGIN_SCHEDULER] * 2


POLICY = 'pods "web-77-" is forbidden: violates PodSecurity "restricted:latest": runAsNonRoot != true'
QUOTA = 'pods "web-77-" is forbidden: exceeded quota: small, requested: pods=1, used: pods=1, limited: pods=1'


def refused(kind: str, message: str, pods: int, name: str = "web") -> Object:
    """A workload that wants 3 pods and has these, as its status says."""
    condition = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": message}
    counts = {"replicas": pods, "updatedReplicas": pods}
    return workload(kind, name, replicas=3) | {"status": {**counts, "conditions": [condition]}}


@pytest.mark.parametrize("message", [POLICY, QUOTA])
def test_pods_that_the_cluster_refuses_are_not_made(message: str) -> None:
    runs = pod("web-77-x", owner="ReplicaSet/web-77", pod_template_hash="77")
    assert set(active(state_of(node("a"), refused("ReplicaSet", message, 1, "web-77"), runs))) == {"web-77-x"}
    assert not active(state_of(node("a"), refused("Deployment", message, 0)))
    assert not active(state_of(node("a"), refused("ReplicationController", message, 0)))


def test_pods_are_refused_where_status_counts_fewer_than_wanted() -> None:
    daemons = workload("DaemonSet") | {"status": {"currentNumberScheduled": 1, "desiredNumberScheduled": 2}}
    state = state_of(node("a"), node("b"), daemons, pod("web-x", owner="DaemonSet/web"))
    assert active(state) == {"web-x": "a"}
    event = {
        "kind": "Event",
        "metadata": {"name": "db.1"},
        "reason": "FailedCreate",
        "involvedObject": {"kind": "StatefulSet", "namespace": "default", "name": "web"},
        "message": f"create Pod web-1 in StatefulSet web failed error: {POLICY}",
    }
    ordered = workload("StatefulSet", replicas=2) | {"status": {"replicas": 1}}
    state = state_of(node("a"), ordered, pod("web-0", owner="StatefulSet/web"), event)
    assert active(state) == {"web-0": "a"}
    assert [one.message for one in state.events] == [f"create Pod web-1 in StatefulSet web failed error: {POLICY}"]


def test_a_quota_of_the_input_decides_by_itself() -> None:
    quota = {"kind": "ResourceQuota", "metadata": {"name": "small"}, "spec": {"hard": {"pods": "2"}}}
    runs = pod("web-77-x", owner="ReplicaSet/web-77", pod_template_hash="77")
    assert len(active(state_of(node("a"), quota, refused("ReplicaSet", QUOTA, 1, "web-77"), runs))) == 2


@pytest.mark.parametrize(("message", "left"), [(POLICY, 0), (QUOTA, 1)])
def test_a_lost_pod_frees_its_share_of_a_quota_and_nothing_else(message: str, left: int) -> None:
    runs = pod("web-77-x", owner="ReplicaSet/web-77", pod_template_hash="77")
    state = state_of(node("a"), refused("ReplicaSet", message, 1, "web-77"), runs)
    delete_pod(state, 0, 0.0)
    Simulation(state, framework=Framework(state), streams=Streams(1)).run(1800.0)
    assert len(active(state)) == left


def live(one: Object, revision: str = "1", image: str = "", **status: int) -> Object:
    """An object of a running cluster; a ReplicaSet belongs to the Deployment ``web``."""
    metadata = {**one["metadata"], "uid": one["metadata"]["name"], "creationTimestamp": "2026-01-01T00:00:00Z"}
    metadata["annotations"] = {"deployment.kubernetes.io/revision": revision}
    if one["kind"] == "ReplicaSet":
        metadata["ownerReferences"] = [{"kind": "Deployment", "name": "web", "controller": True}]
    spec = {**one["spec"]}
    if image:
        spec["template"] = {**TEMPLATE, "spec": {"containers": [{**SPEC["containers"][0], "image": image}]}}
    return {**one, "metadata": metadata, "spec": spec, "status": {"observedGeneration": 1, **status}}


def of_set(name: str, revision: str, image: str = "web:1") -> Object:
    one = dated(pod(name, owner=f"ReplicaSet/web-{revision}", pod_template_hash=revision), ready=True)
    one["spec"] = {"containers": [{**SPEC["containers"][0], "image": image}], "nodeName": "a"}
    return one


def test_a_new_pod_of_a_rollout_does_not_exist_before_it_is_made() -> None:
    """The new ReplicaSet was just scaled to 2; its second pod comes in the run, and the rollout goes on."""
    deployment = live(workload("Deployment", replicas=3), "2", "web:2", replicas=3, updatedReplicas=1)
    old = live(workload("ReplicaSet", "web-1", replicas=2), "1", "web:1", replicas=2)
    new = live(workload("ReplicaSet", "web-2", replicas=2), "2", "web:2", replicas=1)
    pods = [of_set("web-1-a", "1"), of_set("web-1-b", "1"), of_set("web-2-c", "2", "web:2")]
    state = state_of(node("a"), deployment, old, new, *pods)
    assert set(active(state)) == {"web-1-a", "web-1-b", "web-2-c"}
    run(state, 600.0)
    assert len(active(state)) == 3
    assert all(name.startswith("web-2-") for name in active(state))


@pytest.mark.parametrize("made", [True, False])
def test_a_recreated_deployment_has_no_pods_while_none_exists(made: bool) -> None:
    """Its old pods are gone; the new ReplicaSet, if it is there yet, has made none."""
    deployment = live(workload("Deployment", replicas=2, strategy={"type": "Recreate"}), str(1 + made), "web:2")
    old = live(workload("ReplicaSet", "web-1", replicas=0), "1", "web:1", replicas=0)
    new = live(workload("ReplicaSet", "web-2", replicas=0), "2", "web:2", replicas=0)
    state = state_of(node("a"), deployment, old, *([new] if made else []), dated(pod("other"), ready=True))
    assert set(active(state)) == {"other"}
    run(state, 600.0)
    images = [state.templates[state.pod_template[row]].containers[0].image for row in range(1, len(state.pod_names))]
    assert images == ["web:2", "web:2"]


def test_a_pod_of_a_stateful_set_that_is_being_replaced_comes_in_the_run() -> None:
    """Its next pod was lost a moment ago, so nothing refuses a new one."""
    pods = [dated(pod("web-0", owner="StatefulSet/web"), ready=True, at="03:00")]
    state = state_of(node("a"), live(workload("StatefulSet", replicas=2), replicas=1), *pods)
    assert set(active(state)) == {"web-0"}
    run(state, 600.0)
    assert set(active(state)) == {"web-0", "web-1"}


def test_pods_that_the_input_lacks_exist_as_far_as_status_counts_them() -> None:
    """Objects of a cluster without its pods: kubectl get deploy,rs."""
    deployment = live(workload("Deployment", replicas=3), replicas=3, updatedReplicas=3)
    whole = live(workload("ReplicaSet", "web-1", replicas=3), replicas=3)
    assert len(active(state_of(node("a"), deployment, whole))) == 3
    assert len(active(state_of(node("a"), deployment))) == 3
    assert len(active(state_of(node("a"), live(workload("Deployment", replicas=3), updatedReplicas=1)))) == 1


@pytest.mark.parametrize(
    ("owner", "names", "kind"),
    [
        ("CloneSet/web", ("web-x7b2d", "web-k9v4c"), "ReplicaSet"),
        ("StrimziPodSet/kafka", ("kafka-1", "kafka-2"), "StatefulSet"),
        ("Domain/shop", ("shop-admin", "shop-server1"), "StatefulSet"),
        ("ReplicaSet/gone", ("gone-x7b2d", "gone-k9v4c"), "ReplicaSet"),
    ],
)
def test_pods_of_unknown_controllers_have_an_assumed_one(owner: str, names: tuple[str, str], kind: str) -> None:
    pods = [pod(name, owner=owner) for name in names]
    if kind == "ReplicaSet":
        for one in pods:
            one["metadata"]["generateName"] = owner.partition("/")[2] + "-"
    state = state_of(node("a"), *pods)
    assert set(active(state)) == set(names)
    assert {owner_kind(state, name) for name in names} == {kind}
    assert [note.subject for note in state.notes] == [owner.replace("/", " default/")]


def test_a_pod_that_its_controller_names_comes_back_under_the_same_name_once_it_is_gone() -> None:
    """On a dead node it hangs in Terminating, and no second object has its name before."""
    pods = [pod("shop-admin", owner="Domain/shop"), pod("shop-server1", on="b", owner="Domain/shop")]
    over = pod("shop-introspector", owner="Domain/shop", phase="Succeeded")
    state = state_of(node("a"), node("b"), node("c"), *pods, over)
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(1.0, lambda sim: sim.state.fail(1))
    simulation.at(1200.0, lambda sim: sim.state.repair(1))
    simulation.run(1100.0)
    assert (state.pod_names, state.pod_terminating.tolist()) == (
        [one["metadata"]["name"] for one in (*pods, over)],
        [False, True, False],
    )
    simulation.run(1800.0)
    assert active(state).keys() == {"shop-admin", "shop-server1"}
    assert state.pod_exists.tolist() == [True, False, True, True]


def test_static_pods_belong_to_their_node() -> None:
    state = state_of(node("a"), pod("etcd-a", owner="Node/a"))
    assert state.pod_static.tolist() == [True]
    assert owner_kind(state, "etcd-a") == ""


def test_a_node_that_no_longer_answered_is_down_and_one_that_says_not_ready_lives() -> None:
    state = state_of(node("a"), node("b", "Unknown"), node("c", "False", unschedulable=True), node("d", ""))
    assert state.node_down.tolist() == [0, 1, 0, 1]
    assert state.unschedulable.tolist() == [False, False, True, False]


def test_what_a_snapshot_shows_as_stuck_stays_so_until_it_is_replaced() -> None:
    """Not ready for long, refused an image, crash-looping, or kept by a finalizer: nothing heals by itself."""
    crashing = dated(pod("crashing"), ready=False, waiting="CrashLoopBackOff")
    unready = dated(pod("unready"), ready=False)
    refused = dated(pod("refused", phase="Pending"), ready=False, waiting="ImagePullBackOff")
    kept = dated(pod("kept"), ready=True)
    kept["metadata"] |= {"deletionTimestamp": "2026-01-01T01:00:00Z", "deletionGracePeriodSeconds": 30}
    state = state_of(node("a"), crashing, unready, refused, kept, dated(pod("newest"), ready=True, at="03:00"))
    assert dict(zip(state.pod_names, state.pod_ready.tolist(), strict=True)) == {
        "crashing": False,
        "unready": False,
        "refused": False,
        "kept": True,
        "newest": True,
    }
    run(state, 3600.0)
    assert state.pod_exists.all()
    assert state.pod_ready.tolist() == [False, False, False, True, True]
    assert state.pod_restarts[0] > 5


@pytest.mark.parametrize("waiting", ["CrashLoopBackOff", "ImagePullBackOff"])
def test_the_successor_of_a_pod_whose_revision_cannot_run_fails_as_well(waiting: str) -> None:
    """A rollout is stuck: its new pod is replaced, and the old one has to stay."""
    phase = "Running" if waiting == "CrashLoopBackOff" else "Pending"
    old = dated(pod("web-1-a", owner="ReplicaSet/web-1", pod_template_hash="1"), ready=True)
    new = dated(pod("web-2-b", owner="ReplicaSet/web-2", phase=phase, pod_template_hash="2"), ready=False)
    new = dated(new, ready=False, waiting=waiting)
    new["spec"] = {"containers": [{**SPEC["containers"][0], "image": "web:2"}], "nodeName": "a"}
    deployment = workload("Deployment", replicas=1)
    deployment["spec"]["template"] = {**TEMPLATE, "spec": {"containers": new["spec"]["containers"]}}
    state = state_of(node("a"), deployment, old, new)
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(10.0, lambda sim: delete_pod(sim.state, 1, 10.0))
    simulation.run(3600.0)
    assert state.pod_exists.tolist() == [True, False, True]
    assert state.pod_ready.tolist() == [True, False, False]
    assert (state.pod_restarts[2] > 5) == (waiting == "CrashLoopBackOff")
    assert [note.subject for note in state.notes] == ["ReplicaSet default/web-2"]


def test_an_image_that_one_pod_cannot_pull_is_a_gap() -> None:
    """Another pod of the same template runs: the registry may have lost the image, or one node its way there."""
    running = dated(pod("web-1-a", owner="ReplicaSet/web-1", pod_template_hash="1"), ready=True)
    waiting = pod("web-1-b", on="b", owner="ReplicaSet/web-1", phase="Pending", pod_template_hash="1")
    waiting = dated(waiting, ready=False, waiting="ImagePullBackOff")
    state = state_of(node("a"), node("b"), workload("Deployment", replicas=2), running, waiting)
    assert [(note.subject, note.gap.reason.value, note.gap.cause) for note in state.notes] == [
        ("Deployment default/web", "failed-pull", "web-1-b")
    ]


@pytest.mark.parametrize("kind", ["Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job"])
def test_new_pods_get_what_admission_gave_to_the_running_ones(kind: str) -> None:
    """A sidecar, other requests and a node selector, as webhooks of Istio, an autoscaler and a namespace add them."""
    name, owner = ("web-1-a", "ReplicaSet/web-1") if kind == "Deployment" else ("web-0", f"{kind}/web")
    live = pod(name, owner=owner, **({"pod_template_hash": "1"} if kind == "Deployment" else {}))
    main = {**SPEC["containers"][0], "resources": {"requests": {"cpu": "700m"}}}
    proxy = {"name": "istio-proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "100m"}}}
    live["spec"] |= {"containers": [main, proxy], "nodeSelector": {"team": "shop"}}
    machine = node("a")
    machine["metadata"]["labels"] = {"team": "shop"}
    controller = workload(kind)
    controller["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    state = state_of(machine, controller, live)
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(10.0, lambda sim: delete_pod(sim.state, 0, 10.0))
    simulation.run(200.0)
    successor = state.templates[state.pod_template[1]]
    assert [container.name for container in successor.containers] == ["main", "istio-proxy"]
    assert successor.requests == {"cpu": 800}
    assert successor.node_selector == {"team": "shop"}


def test_a_new_revision_gets_the_sidecars_too_and_its_own_requests() -> None:
    live = pod("web-1-a", owner="ReplicaSet/web-1", pod_template_hash="1")
    proxy = {"name": "istio-proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "100m"}}}
    live["spec"] |= {"containers": [*SPEC["containers"], proxy]}
    state = state_of(node("a"), workload("Deployment"), live)
    larger = {"containers": [{**SPEC["containers"][0], "resources": {"requests": {"cpu": "900m"}}}]}
    rolled = decode_pod_template("default", TEMPLATE["metadata"], larger)
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(10.0, lambda sim: sim.state.update_template(0, rolled))
    simulation.run(200.0)
    assert state.templates[state.pod_template[1]].requests == {"cpu": 1000}


def test_a_pod_that_need_not_restart_runs_on_outside_a_job() -> None:
    runs = dated(pod("instance-manager"), ready=True)
    runs["spec"] = {**runs["spec"], "restartPolicy": "Never"}
    state = state_of(node("a"), runs)
    run(state, 7200.0)
    assert state.pod_serving.tolist() == [True]


def dated(one: Object, *, ready: bool, waiting: str = "", at: str = "00:00") -> Object:
    """A pod that started at this hour of a day, and what it says of its container."""
    time = f"2026-01-01T{at}:00Z"
    state = {"waiting": {"reason": waiting}} if waiting else {"running": {"startedAt": time}}
    one["metadata"]["creationTimestamp"] = time
    one["status"] |= {
        "startTime": time,
        "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": time}],
        "containerStatuses": [{"name": "main", "restartCount": 5 if waiting else 0, "state": state}],
    }
    return one


def run(state: ClusterState, until_s: float) -> None:
    Simulation(state, framework=Framework(state), streams=Streams(1)).run(until_s)


def test_a_placement_of_a_pod_that_the_manifests_lack_is_refused() -> None:
    places = Placement(pods=(PlacedPods(namespace="shop", deployment="wbe", nodes=("a",)),))
    case = Case(scenario=Scenario(name="test", manifests=()), cluster=assemble_cluster([node("a")]), model=Model())
    with pytest.raises(ScenarioError, match=r"pods\[0\]: Deployment shop/wbe is not in the manifests"):
        build_initial_state(case, places)


def test_a_placed_pod_whose_claim_has_no_class_has_no_volume() -> None:
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"]}}
    objects = [node("a"), workload("StatefulSet", replicas=1, volumeClaimTemplates=[claim])]
    places = Placement(pods=(PlacedPods(namespace="default", pod="web-0", node="a"),))
    case = Case(scenario=Scenario(name="test", manifests=()), cluster=assemble_cluster(objects), model=Model())
    state, _ = build_initial_state(case, places)
    assert active(state) == {"web-0": "a"}
    assert not state.storage.volumes


def test_a_released_volume_goes_where_its_policy_is_delete() -> None:
    volumes = [
        {
            "apiVersion": "v1",
            "kind": "PersistentVolume",
            "metadata": {"name": name},
            "spec": {"capacity": {"storage": "1Gi"}, "persistentVolumeReclaimPolicy": policy},
            "status": {"phase": "Released"},
        }
        for name, policy in (("kept", "Retain"), ("gone", "Delete"))
    ]
    state = state_of(node("a"), *volumes)
    run(state, 60.0)
    assert list(state.storage.volumes) == ["kept"]


def test_jobs_go_on_from_their_status() -> None:
    """Two of three completions are there, one pod runs, and a finished Job is deleted when its time has come."""
    time = "2026-01-01T00:00:00Z"
    running = workload("Job", "load", completions=3, parallelism=1)
    running["metadata"]["creationTimestamp"] = time
    running["status"] = {"startTime": time, "active": 1, "succeeded": 2}
    over = workload("Job", "hook", ttlSecondsAfterFinished=600)
    condition = {"type": "Complete", "status": "True", "lastTransitionTime": time}
    over["status"] = {"startTime": time, "completionTime": time, "succeeded": 1, "conditions": [condition]}
    pods = [dated(pod("load-c", owner="Job/load"), ready=True), dated(pod("hook-a", phase="Succeeded"), ready=False)]
    pods[0]["spec"] = {**pods[0]["spec"], "restartPolicy": "Never"}
    pods[1]["metadata"]["ownerReferences"] = [{"kind": "Job", "name": "hook", "controller": True}]
    pods[1]["status"]["phase"] = "Succeeded"
    state = state_of(node("a"), running, over, *pods)
    run(state, 3600.0)
    assert state.pod_names == ["load-c", "hook-a"]
    assert state.pod_exists.tolist() == [True, False]
    jobs = {state.owners[row].name: status for row, status in state.records.get_or_create(Jobs).statuses.items()}
    assert (jobs["load"].succeeded, jobs["load"].complete) == (3, True)


def test_a_job_does_not_count_a_terminating_pod_of_a_lost_node_again() -> None:
    time = "2026-01-01T00:00:00Z"
    job = workload("Job", "load", completions=1, parallelism=1, backoffLimit=1)
    job["status"] = {"startTime": time, "active": 1, "failed": 1}
    lost = dated(pod("load-a", "lost", owner="Job/load"), ready=False)
    lost["metadata"] |= {"deletionTimestamp": "2026-01-01T00:05:30Z", "deletionGracePeriodSeconds": 30}
    runs = dated(pod("load-b", owner="Job/load"), ready=True, at="00:06")
    runs["spec"] = {**runs["spec"], "restartPolicy": "Never"}
    state = state_of(node("a"), node("lost", "Unknown"), job, lost, runs)
    run(state, 3600.0)
    assert [status.failed for status in state.records.get_or_create(Jobs).statuses.values()] == [1]
    assert [event.reason for event in state.events if event.kind == "Job"] == ["SuccessCriteriaMet"]


def test_a_cron_job_goes_on_from_its_last_start() -> None:
    """Taken at 0:10, last started at 0:00: the next Job comes at 1:00, and none is made up for."""
    hourly = workload("CronJob", "report", schedule="0 * * * *", jobTemplate={"spec": {"template": TEMPLATE}})
    hourly["metadata"]["creationTimestamp"] = "2025-12-01T00:00:00Z"
    hourly["status"] = {"lastScheduleTime": "2026-01-01T00:00:00Z"}
    state = state_of(node("a"), hourly, dated(pod("web"), ready=True, at="00:10"))
    began_unix_s = state.cluster.taken_unix_s or 0.0
    simulation = Simulation(
        state, framework=Framework(state), streams=Streams(1), setup=Setup(began_unix_s=began_unix_s)
    )
    simulation.run(3600.0)
    assert [round(event.time_s) for event in state.events if event.kind == "CronJob"] == [3000]


def test_a_paused_deployment_is_scaled_and_never_rolled() -> None:
    """Two old pods and a new one, as the pause left them; three more replicas are shared by size."""
    names = {"web-1-a": "1", "web-1-b": "1", "web-2-c": "2"}
    pods = [
        dated(pod(name, owner=f"ReplicaSet/web-{revision}", pod_template_hash=revision), ready=True)
        for name, revision in names.items()
    ]
    pods[2]["spec"] = {"containers": [{**SPEC["containers"][0], "image": "web:2"}], "nodeName": "a"}
    deployment = workload("Deployment", replicas=3, paused=True, strategy={"rollingUpdate": {"maxSurge": 0}})
    deployment["spec"]["template"] = {**TEMPLATE, "spec": {"containers": pods[2]["spec"]["containers"]}}
    state = state_of(node("a"), deployment, *pods)
    run(state, 3600.0)
    assert set(active(state)) == set(names) == set(state.pod_names)
    state.scale(next(row for row, owner in enumerate(state.owners) if owner.kind == "Deployment"), 6)
    run(state, 3600.0)
    assert sorted(owner.replicas for owner in state.owners if owner.kind == "ReplicaSet") == [2, 4]


@pytest.mark.parametrize(("status", "pods"), [({}, 0), ({"replicas": 2, "updatedReplicas": 2}, 2)])
def test_a_deployment_that_was_created_paused_has_no_pods(status: Object, pods: int) -> None:
    """The status of one that had pods before counts them, though the input lacks its ReplicaSet."""
    deployment = workload("Deployment", replicas=2, paused=True) | {"status": status}
    state = state_of(node("a"), deployment)
    run(state, 600.0)
    assert len(active(state)) == pods


def test_a_changed_manifest_beside_a_snapshot_rolls_out_and_an_unchanged_one_does_not() -> None:
    pods = [
        dated(pod(f"web-{n}", owner="StatefulSet/web", controller_revision_hash="web-77"), ready=True) for n in (0, 1)
    ]
    same = state_of(node("a"), workload("StatefulSet", replicas=2), *pods)
    run(same, 600.0)
    assert len(same.pod_names) == 2
    container = {**SPEC["containers"][0], "image": "web:2"}
    changed = workload("StatefulSet", replicas=2, template={**TEMPLATE, "spec": {"containers": [container]}})
    state = state_of(node("a"), changed, *pods)
    run(state, 600.0)
    assert state.pod_names[2:] == ["web-1", "web-0"]


@pytest.mark.parametrize(
    ("strategy", "lost", "label"),
    [
        ({"rollingUpdate": {"partition": 2}}, 0, "old"),
        ({"rollingUpdate": {"partition": 2}}, 1, "old"),
        ({"rollingUpdate": {"partition": 2}}, 2, "new"),
        ({"type": "RollingUpdate"}, 0, "old"),  # web-1 is of the current revision, too
        ({"type": "RollingUpdate"}, 1, "new"),
        ({"type": "OnDelete"}, 0, "new"),
    ],
)
def test_a_pod_lost_in_a_rollout_comes_back_at_the_revision_of_its_ordinal(
    strategy: Object, lost: int, label: str
) -> None:
    """newVersionedStatefulSetPod: below the partition, or below ``status.currentReplicas``, the current revision."""
    stateful_set = workload("StatefulSet", replicas=3, updateStrategy=strategy, podManagementPolicy="Parallel")
    stateful_set["status"] = {"currentRevision": "old", "updateRevision": "new"}
    pods = [
        pod(f"web-{n}", owner="StatefulSet/web", controller_revision_hash="new" if n == 2 else "old") for n in range(3)
    ]
    pods[2]["status"]["conditions"] = [{"type": "Ready", "status": "False"}]  # so that the update goes no further
    state = state_of(node("a"), stateful_set, *pods)
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(0.0, lambda sim: delete_pod(sim.state, lost, 0.0, 0.0))
    simulation.run(60.0)
    template = state.templates[state.pod_template[3]]
    assert (state.pod_names[3], template.labels["controller-revision-hash"]) == (f"web-{lost}", label)


def test_a_rollout_that_begins_in_the_run_keeps_the_old_template_below_the_partition() -> None:
    stateful_set = workload("StatefulSet", replicas=2, updateStrategy={"rollingUpdate": {"partition": 1}})
    state = state_of(node("a"), stateful_set)
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    old = state.owners[0].template
    simulation.at(1.0, lambda sim: sim.state.update_template(0, replace(old, annotations={"new": "yes"})))
    simulation.at(300.0, lambda sim: delete_pod(sim.state, 0, 300.0, 0.0))
    simulation.run(600.0)
    made = {state.pod_names[pod]: state.templates[state.pod_template[pod]].annotations for pod in (2, 3)}
    assert made == {"web-1": {"new": "yes"}, "web-0": {}}


def with_claim(one: Object, claim: str) -> Object:
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": claim}}
    one["spec"] = {**one["spec"], "volumes": [volume]}
    return one


@pytest.mark.parametrize("names", [("pg-1", "pg-2"), ("pg-writer", "pg-reader")])
def test_pods_of_an_operator_keep_their_own_volumes_when_they_are_replaced(names: tuple[str, str]) -> None:
    state = state_of(node("a"), node("b"), *(with_claim(pod(name, owner="Cluster/pg"), name) for name in names))
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(10.0, lambda sim: [delete_pod(sim.state, row, 10.0) for row in (0, 1)] and None)
    simulation.run(120.0)
    claims = [state.templates[template].claims for template in state.pod_template.tolist()]
    assert state.pod_exists.tolist() == [False, False, True, True]
    assert sorted(claims[2:]) == sorted((name,) for name in names)


def test_ordinals_count_from_where_a_stateful_set_says() -> None:
    pods = [pod(f"web-{number}", owner="StatefulSet/web") for number in (5, 6)]
    state = state_of(node("a"), workload("StatefulSet", replicas=3, ordinals={"start": 5}), *pods)
    assert sorted(state.pod_names) == ["web-5", "web-6", "web-7"]
    run(state, 600.0)
    assert len(state.pod_names) == 3


@pytest.mark.parametrize("owner", ["StatefulSet/web", "Cluster/web"])
def test_nothing_is_missing_where_ordinals_do_not_start_at_0(owner: str) -> None:
    pods = [pod(f"web-{number}", owner=owner) for number in (1, 2)]
    sets = [workload("StatefulSet", replicas=2, ordinals={"start": 1})] if owner == "StatefulSet/web" else []
    state = state_of(node("a"), *sets, *pods)
    timeline = Simulation(state, framework=Framework(state), streams=Streams(1)).run(600.0)
    causes = PodReasons(timeline)
    assert not list(unrecovered_table(timeline, causes).rows())


def test_replicas_of_a_snapshot_share_one_template_whatever_a_network_plugin_noted() -> None:
    pods = [pod(f"web-77-{end}", owner="ReplicaSet/web-77", pod_template_hash="77") for end in ("x", "y")]
    for number, one in enumerate(pods):
        one["metadata"]["annotations"] = {"cni.projectcalico.org/podIP": f"10.0.0.{number}/32"}
    state = state_of(node("a"), workload("Deployment", replicas=2), *pods)
    assert state.pod_template[0] == state.pod_template[1]


def test_a_pod_that_a_finalizer_keeps_is_never_placed() -> None:
    kept = pod("kept", phase="Pending")
    del kept["spec"]["nodeName"]
    kept["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    state = state_of(node("a"), kept)
    assert (state.pod_node.tolist(), state.pod_terminating.tolist()) == ([-1], [True])


def test_volumes_of_a_running_pod_exist_though_the_input_lacks_them() -> None:
    """``kubectl get nodes,pods,deploy`` brings no claims: a lost pod comes back all the same, and a note says so."""
    one = with_claim(pod("web-77-x", owner="ReplicaSet/web-77", pod_template_hash="77"), "data")
    template = {**TEMPLATE, "spec": {name: value for name, value in one["spec"].items() if name != "nodeName"}}
    state = state_of(node("a"), node("b"), workload("Deployment", replicas=1, template=template), one)
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(10.0, lambda sim: delete_pod(sim.state, 0, 10.0))
    simulation.run(120.0)
    assert state.pod_ready.tolist() == [False, True]
    assert [note.subject for note in state.notes] == ["PersistentVolume of default/data"]


def test_another_seed_draws_every_phase_anew() -> None:
    state = state_of(node("a"), node("b"))
    drawn = [draw_sync_offsets(Streams(seed), state, ControlPlane(), Kubelet()) for seed in (1, 2)]
    for name in ("monitor_s", "pod_gc_s", "flush_s", "quota_s", "watch_jitter"):
        assert getattr(drawn[0], name) != getattr(drawn[1], name), name
    for name in ("leases_s", "status_s", "reconcile_s", "eviction_s", "image_gc_s", "relist_s"):
        assert (getattr(drawn[0], name) != getattr(drawn[1], name)).all(), name
