"""kube-state-metrics series match the statuses in real snapshots and the API state after faults."""

import gzip
import json

import numpy as np
import pytest

from gxsim.monitoring.base.exporter import ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.exporters.kube_state.pod_status import pod_uid
from gxsim.monitoring.exporters.kube_state.server import KUBE_STATE_OBJECTS
from tests.support.cases.monitoring import CLUSTER, JOB, plain, run_of
from tests.support.paths import TESTS

pytestmark = pytest.mark.every_case

SNAPSHOTS = TESTS / "truth/snapshot"
ENDPOINT = ScrapeEndpoint(process="kube-state-metrics")


def sums(run: MonitoredRun, name: str, *times_s: float, **labels: str) -> list[float]:
    chosen = [
        one for one in KUBE_STATE_OBJECTS.metrics[f"kube_{name}"](run, ENDPOINT) if labels.items() <= one.labels.items()
    ]
    return np.nansum([np.zeros(len(times_s)), *(one.signal.at(times_s) for one in chosen)], axis=0).tolist()


def operation(action: str, target: str, **parameters: object) -> dict:
    return {
        "kind": "Operation",
        "action": action,
        "selector": {"workloads": [target]},
        "parameters": parameters,
        "at": "10m",
    }


@pytest.fixture(scope="module")
def node_loss(tmp_path_factory) -> MonitoredRun:
    loss = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "10m"}
    return run_of(tmp_path_factory.mktemp("loss"), CLUSTER, loss)


@pytest.mark.parametrize(
    ("name", "labels", "expected"),
    [
        ("node_status_condition", {"condition": "Ready", "status": "true"}, [3, 3, 2, 2]),
        ("node_spec_taint", {"effect": "NoSchedule"}, [0, 0, 1, 1]),
        ("deployment_status_replicas_available", {}, [3, 3, 2, 3]),
        ("statefulset_status_replicas_ready", {}, [3, 3, 2, 2]),
        ("daemonset_status_desired_number_scheduled", {}, [3, 3, 2, 2]),
        ("daemonset_status_number_misscheduled", {}, [0, 0, 1, 1]),
        ("poddisruptionbudget_status_pod_disruptions_allowed", {}, [1, 1, 0, 0]),
        ("pod_container_status_running", {"container": "db"}, [3, 3, 3, 3]),
        ("endpoint_address", {"ready": "true"}, [3, 3, 2, 3]),
        ("resourcequota", {"type": "used"}, [9, 9, 9, 8]),
        ("job_failed", {"condition": "true"}, [0, 0, 0, 1]),
    ],
)
def test_a_lost_node_shows_as_the_control_plane_learns_of_it(node_loss, name, labels, expected):
    assert sums(node_loss, name, 0, 620, 700, 3000, **labels) == expected


@pytest.mark.parametrize(
    "name", ["created", "status_scheduled_time", "start_time", "container_state_started", "status_ready_time"]
)
def test_a_pod_of_a_manifest_is_three_days_old_and_its_successor_is_new(node_loss, name):
    own = (
        one for one in KUBE_STATE_OBJECTS.metrics[f"kube_pod_{name}"](node_loss, ENDPOINT) if "web" in one.labels["pod"]
    )
    before, after = np.array([one.signal.at([0, 3000]) for one in own]).T - node_loss.case.began_unix_s
    assert before[~np.isnan(before)].tolist() == [-3 * 86400] * 3
    assert 900 < np.nanmax(after) < 1100


@pytest.mark.parametrize("phase", ["Running", "Pending", "Succeeded"])
def test_a_pod_of_a_snapshot_has_its_own_times(tmp_path, phase):
    ready = {"type": "Ready", "status": str(phase == "Running"), "lastTransitionTime": "2026-03-10T00:00:00Z"}
    status = {"phase": phase, "startTime": "2026-03-01T00:01:00Z", "conditions": [ready]}
    pod = plain("v1", "Pod", "old", spec={"nodeName": "a", **JOB["template"]["spec"]}, status=status)
    pod["metadata"]["creationTimestamp"] = "2026-03-01T00:00:00Z"
    run = run_of(tmp_path, [CLUSTER[0], pod])
    assert sums(run, "pod_created", 0) + sums(run, "pod_start_time", 0) == [1772323200, 1772323260]


def test_every_metric_has_rising_times(node_loss):
    for metric in KUBE_STATE_OBJECTS.metrics.values():
        assert all((np.diff(one.signal.times_s) > 0).all() for one in metric(node_loss, ENDPOINT))


def test_a_bad_release_loops_and_exceeds_its_deadline(tmp_path):
    run = run_of(tmp_path, CLUSTER, operation("rollout-restart", "default/Deployment/web", newPods="crash"))
    assert sums(run, "pod_container_status_waiting_reason", 0, 1700, reason="CrashLoopBackOff") == [0, 1]
    assert sums(run, "deployment_status_replicas_updated", 0, 1700) == [3, 1]
    assert sums(run, "deployment_status_condition", 0, 900, 1700, condition="Progressing", status="false") == [0, 0, 1]


def test_the_current_revision_follows_a_complete_update(tmp_path):
    run = run_of(tmp_path, CLUSTER, operation("rollout-restart", "default/StatefulSet/db"))
    assert sums(run, "statefulset_status_replicas_updated", 0, 600.1, 3000) == [3, 0, 3]
    assert sums(run, "statefulset_status_replicas_current", 0, 3000) == [3, 3]


def test_restarts_do_not_show_while_the_api_server_is_away(tmp_path):
    away = {"kind": "ComponentChaos", "action": "component-stop", "parameters": {"component": "kube-apiserver"}}
    crash = {"kind": "PodChaos", "action": "container-kill", "selector": {"pods": {"default": ["db-0"]}}, "at": "15m"}
    run = run_of(tmp_path, CLUSTER, {**away, "at": "10m", "duration": "10m"}, crash)
    assert sums(run, "pod_container_status_restarts_total", 1100, 1500) == [0, 1]


def test_an_autoscaler_and_its_target_have_the_same_replicas(tmp_path):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    autoscaler = plain(
        "autoscaling/v2", "HorizontalPodAutoscaler", "web", spec={"scaleTargetRef": target, "maxReplicas": 5}
    )
    run = run_of(tmp_path, [*CLUSTER, autoscaler], operation("scale", "default/Deployment/web", replicas=9))
    assert sums(run, "horizontalpodautoscaler_status_current_replicas", 0, 700) == [3, 5]


def test_a_release_has_labels_only_on_request(node_loss):
    assert not list(
        KUBE_STATE_OBJECTS.metrics["kube_pod_labels"](node_loss, ENDPOINT._replace(image="kube-state-metrics:v2.16.0"))
    )


STATUS_FIELDS = {
    "Deployment": {"status_replicas_available": "availableReplicas", "status_replicas_updated": "updatedReplicas"},
    "StatefulSet": {"status_replicas_ready": "readyReplicas", "status_replicas_updated": "updatedReplicas"},
    "DaemonSet": {
        "status_desired_number_scheduled": "desiredNumberScheduled",
        "status_number_available": "numberAvailable",
        "status_number_misscheduled": "numberMisscheduled",
        "status_updated_number_scheduled": "updatedNumberScheduled",
    },
    "PodDisruptionBudget": {"status_current_healthy": "currentHealthy", "status_desired_healthy": "desiredHealthy"},
}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["healthy", "node_lost_75s", "node_lost_400s"])
def test_statuses_at_the_start_are_those_of_a_real_cluster(tmp_path, name):
    objects = json.loads(gzip.decompress((SNAPSHOTS / f"{name}.json.gz").read_bytes()))["items"]
    run, real, simulated = run_of(tmp_path, objects, horizon="1m"), {}, {}
    for item in objects:
        kind, metadata = item["kind"].lower(), item["metadata"]
        for metric, field in STATUS_FIELDS.get(item["kind"], {}).items():
            labels, key = {kind: metadata["name"], "namespace": metadata["namespace"]}, (kind, metadata["name"], field)
            real[key], simulated[key] = item["status"].get(field, 0), sums(run, f"{kind}_{metric}", 0, **labels)[0]
    assert real
    assert simulated == real


def test_each_simulated_pod_has_a_uid_of_its_own(node_loss):
    uids = [pod_uid(node_loss, pod) for pod in range(len(node_loss.state.pod_names))]
    assert all(uids)
    assert len(set(uids)) == len(uids)
