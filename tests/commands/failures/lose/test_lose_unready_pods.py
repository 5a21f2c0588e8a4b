"""Pods that are running but not Ready in a snapshot: which become ready, and what is assumed."""

from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.lose.lose import lose
from gxsim.commands.failures.lose.result import LossAnswer
from tests.support import builders
from tests.support.messages import Like
from tests.support.outages import outage_reasons

Object = dict[str, Any]
TAKEN = datetime(2026, 1, 1, 12, tzinfo=UTC)
HOUR_S = 3600.0


def ago(seconds: float) -> str:
    return f"{TAKEN - timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"


def node(name: str) -> Object:
    ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": ago(0), "lastTransitionTime": ago(99 * HOUR_S)}
    return builders.node(name, memory=None, hostname_label=False, status={"conditions": [ready]})


def template(revision: str) -> Object:
    container = {"name": "web", "image": f"web:{revision}", "readinessProbe": {"tcpSocket": {"port": 80}}}
    return {"metadata": {"labels": {"app": "web", "pod-template-hash": revision}}, "spec": {"containers": [container]}}


def web(
    on: str, age_s: float, container: Object, *, ready: bool = False, since_s: float, revision: str = "1"
) -> Object:
    """A pod of the Deployment, whose Ready condition is as it is for *since_s*."""
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": f"web-{revision}", "controller": True}
    made = template(revision)
    condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": ago(since_s)}
    pending = "running" not in container["state"] and "lastState" not in container
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": made["metadata"]
        | {"name": f"web-{revision}-{on}", "creationTimestamp": ago(age_s), "ownerReferences": [owner]},
        "spec": {**made["spec"], "nodeName": on},
        "status": {
            "phase": "Pending" if pending else "Running",
            "startTime": ago(age_s),
            "conditions": [condition],
            "containerStatuses": [{"name": "web", "ready": ready, "restartCount": 0, **container}],
        },
    }


def running(since_s: float, restarts: int = 0, last_run_s: float = 0.0, paused_s: float = 0.0) -> Object:
    """A container that runs for *since_s*, and what came before that."""
    ended_s = since_s + paused_s
    end = {"exitCode": 1, "startedAt": ago(ended_s + last_run_s), "finishedAt": ago(ended_s)}
    last = {"lastState": {"terminated": end}} if restarts and last_run_s else {}
    return {"restartCount": restarts, "state": {"running": {"startedAt": ago(since_s)}}, **last}


HEALTHY = web("w-1", 24 * HOUR_S, running(24 * HOUR_S - 1), ready=True, since_s=24 * HOUR_S - 6)  # ready after 5 s


def loss_of_w1(folder: Path, *pods: Object, revision: str = "1", status: Object | None = None) -> LossAnswer:
    """What the loss of w-1 means for a Deployment with HEALTHY and *pods*."""
    metadata = {"name": "web", "creationTimestamp": ago(99 * HOUR_S)}
    selector = {"matchLabels": {"app": "web"}}
    made = template(revision)
    made["metadata"] = {"labels": {"app": "web"}}
    spec = {"replicas": 2, "selector": selector, "template": made}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    deployment["status"] = status or {}
    file = folder / "snapshot.yaml"
    objects = [node("w-1"), node("w-2"), node("w-3"), deployment, HEALTHY, *pods]
    file.write_text(builders.dump_yaml(objects))
    return lose(resolve_case(file), "w-1")


def none_s(found: LossAnswer) -> float:
    return next(iter(found.workloads.rows()))["none_s"]


def assumptions(found: LossAnswer) -> list[str]:
    notes = (note for note in found.beginning.notes if not note.missing)
    return [note.reason for note in notes if note.subject.startswith(("Pod", "ReplicaSet"))]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "pod",
    [
        web("w-2", 3 * HOUR_S, running(40, 60, last_run_s=89, paused_s=1), since_s=3 * HOUR_S),
        web("w-2", 3 * HOUR_S, running(9, 40, last_run_s=30, paused_s=300), since_s=309),
        web("w-2", 300, running(9, 4, last_run_s=30, paused_s=80), since_s=89),
        web("w-2", 3 * HOUR_S, running(40, 60), since_s=3 * HOUR_S),
    ],
    ids=["killed by its probe", "ready for a while each time", "young", "without lastState"],
)
def test_a_crash_loop_is_one_while_its_container_runs(tmp_path: Path, pod: Object) -> None:
    """The answer must not depend on the second at which the snapshot was taken: CrashLoopBackOff shows most of them."""
    assert none_s(loss_of_w1(tmp_path, pod)) > 300


def test_a_crash_loop_of_an_init_container_is_one_from_its_beginning(tmp_path: Path) -> None:
    pod = web("w-2", 100, {"state": {"waiting": {"reason": "PodInitializing"}}}, since_s=100)
    waiting = {"state": {"waiting": {"reason": "CrashLoopBackOff"}}, "restartCount": 3, "ready": False}
    pod["status"]["initContainerStatuses"] = [{"name": "migrate", **waiting}]
    assert none_s(loss_of_w1(tmp_path, pod)) > 300


@pytest.mark.parametrize(("age_s", "becomes_ready"), [(10, True), (250, False)])
def test_a_young_pod_may_take_about_as_long_as_others_of_its_workload(
    tmp_path: Path, age_s: float, becomes_ready: bool
) -> None:
    found = loss_of_w1(tmp_path, web("w-2", age_s, running(age_s), since_s=age_s))
    assert (none_s(found) < 300) == becomes_ready
    assert ["become" in reason for reason in assumptions(found)] == [becomes_ready]


def test_a_rollout_goes_on_unless_its_first_pod_takes_longer_than_those_before(tmp_path: Path) -> None:
    """Others were ready after 5 s. Whether an image works that has had longer is not known: no answer rests on it."""
    found = loss_of_w1(tmp_path, web("w-2", 12, running(12), since_s=12, revision="2"), revision="2")
    assert none_s(found) < 30
    assert assumptions(found) == [Like("...12s...become...")]
    found = loss_of_w1(tmp_path, web("w-2", 90, running(90), since_s=90, revision="2"), revision="2")
    assert none_s(found) > 300
    assert assumptions(found) == [Like("...revision...stay...")]


@pytest.mark.parametrize(("on", "lost"), [("w-1", ["default/web"]), ("w-2", [])])
def test_a_loss_takes_what_was_about_to_be_ready(tmp_path: Path, on: str, lost: list[str]) -> None:
    """The only pod of web runs for 3 s when its node fails, or another one."""
    pod = web(on, 3, running(3), since_s=3)
    file = tmp_path / "snapshot.yaml"
    made = template("1")
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": made}
    metadata = {"name": "web", "namespace": "default"}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata}
    service["spec"] = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    file.write_text(builders.dump_yaml([node("w-1"), node("w-2"), service, deployment, pod]))
    found = lose(resolve_case(file), "w-1", duration_s=HOUR_S)
    assert [row.service for row in found.lost] == lost
    assert all("ONLY_POD_AFFECTED" in outage_reasons(found, name) for name in lost)


def test_a_revision_that_its_deployment_has_rolled_out_was_ready(tmp_path: Path) -> None:
    """Its pods were replaced a moment ago, after a drain or a spot interruption."""
    condition = {"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}
    pod = web("w-2", 12, running(12), since_s=12, revision="2")
    found = loss_of_w1(tmp_path, pod, revision="2", status={"conditions": [condition]})
    assert none_s(found) == 0
    assert all("become" in reason for reason in assumptions(found))


def test_a_ready_pod_that_crashed_lately_is_taken_to_stay_ready_and_listed(tmp_path: Path) -> None:
    container = running(9, 40, last_run_s=100, paused_s=300)
    found = loss_of_w1(tmp_path, web("w-2", 3 * HOUR_S, container, ready=True, since_s=9))
    assert none_s(found) == 0
    assert assumptions(found) == [Like("...40...")]
