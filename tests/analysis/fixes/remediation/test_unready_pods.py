"""The cause behind a pod that is on a node but not Ready."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unready_pods import propose_for_unready
from tests.support import builders as k8s

NODES = [k8s.node("a", ready=True, heartbeat="2026-01-01T02:00:00Z"), k8s.node("b", cpu="2", ready=True)]
LIMITED = {"resources": {"limits": {"memory": "128Mi"}}}


def waiting(manifest, reason, *, container="main", exit_reason="", ran_s=5):
    """Return the objects of *manifest* with one pod on node a, whose *container* waits for this *reason*."""
    *owners, pod = k8s.running(manifest, ["a"])
    status = {"name": container, "ready": False, "state": {"waiting": {"reason": reason}} if reason else {}}
    if exit_reason:
        run = {"reason": exit_reason, "startedAt": k8s.CREATED, "finishedAt": f"2026-01-01T00:00:{ran_s:02}Z"}
        status |= {"restartCount": 9, "lastState": {"terminated": run}}
    pod["status"] = {
        "phase": "Running" if container == "main" and (exit_reason or not reason) else "Pending",
        "startTime": k8s.CREATED,
        "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": k8s.CREATED}],
        "containerStatuses" if container == "main" else "initContainerStatuses": [status],
    }
    return [*owners, pod]


def web(**fields):
    return k8s.deployment("shop/web", containers=[k8s.container(**fields)])


def propose(*objects):
    start = SimulationStart(gxsim.load(k8s.snapshot(*NODES, *objects)))
    return propose_for_unready(start.state, start.case, list(start.state.pod_names).index("web-5d9c-0"))


@pytest.mark.parametrize(
    ("fields", "exit_reason", "remedy"),
    [
        (LIMITED, "OOMKilled", Remedy.OOM_LIMIT),
        ({}, "OOMKilled", Remedy.OOM_REQUEST),
        (LIMITED, "Error", Remedy.READ_LOGS),
    ],
)
def test_an_oom_kill_is_found_behind_a_crash_loop_and_never_tried(fields, exit_reason, remedy):
    proposal = propose(*waiting(web(**fields), "CrashLoopBackOff", exit_reason=exit_reason))
    assert (proposal.remedy, proposal.edits, proposal.fixes) == (remedy, (), ())


def test_the_logs_are_those_of_the_container_that_crashes():
    manifest = k8s.deployment("shop/web", pod_spec={"initContainers": [k8s.container("migrate")]})
    proposal = propose(*waiting(manifest, "CrashLoopBackOff", container="migrate", exit_reason="Error"))
    assert proposal.details["command"] == "kubectl logs --previous web-5d9c-0 -c migrate -n shop"


@pytest.mark.parametrize(("ran_s", "is_suspect"), [(3, False), (12, True), (25, False), (43, True)])
def test_a_liveness_probe_is_suspected_only_if_the_run_ended_when_it_would_kill(ran_s, is_suspect):
    manifest = web(livenessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 5})
    proposal = propose(*waiting(manifest, "CrashLoopBackOff", exit_reason="Error", ran_s=ran_s))
    assert bool(proposal.hint) == is_suspect


@pytest.mark.parametrize(("image", "remedy"), [("web:1", Remedy.IMAGE), ("bitnami/redis:7", Remedy.WITHDRAWN_IMAGE)])
def test_an_image_that_cannot_be_pulled_is_named(image, remedy):
    proposal = propose(*waiting(web(image=image), "ImagePullBackOff"))
    assert (proposal.remedy, proposal.details["image"]) == (remedy, image)


@pytest.mark.parametrize(("sources", "objects"), [([{"secretRef": {"name": "db"}}], "Secret shop/db"), ([], None)])
def test_a_configuration_error_names_the_objects_that_the_pod_reads(sources, objects):
    assert propose(*waiting(web(envFrom=sources), "CreateContainerConfigError")).details.get("objects") == objects


@pytest.mark.parametrize(("reason", "exit_reason"), [("CrashLoopBackOff", "Error"), ("", "")])
@pytest.mark.parametrize("is_down", [True, False])
def test_a_database_that_is_down_comes_before_its_client(reason, exit_reason, is_down):
    client = web(env=[{"name": "DATABASE_URL", "value": "postgres://db.shop.svc:5432/shop"}])
    store = k8s.stateful_set("shop/db")
    database = waiting(store, "CrashLoopBackOff", exit_reason="Error") if is_down else k8s.running(store, ["b"])
    proposal = propose(*waiting(client, reason, exit_reason=exit_reason), *database, k8s.service("shop/db", 5432))
    assert proposal.details.get("service") == ("shop/db" if is_down else None)


@pytest.mark.parametrize(("image", "culprit"), [("calico/node:v3.27", "kube-system/agent"), ("logger:1", "shop/web")])
def test_a_crashing_network_plugin_is_found_behind_a_pod_without_a_sandbox(image, culprit):
    agent = k8s.daemon_set("kube-system/agent", containers=[k8s.container(image=image)], pod_spec={"hostNetwork": True})
    proposal = propose(*waiting(web(), "ContainerCreating"), *waiting(agent, "CrashLoopBackOff", exit_reason="Error"))
    assert proposal.name == culprit
