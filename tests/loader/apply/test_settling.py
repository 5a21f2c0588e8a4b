"""Terminating pods on Ready nodes leave before a snapshot is judged, and the pods that wait for them start."""

from datetime import UTC, datetime

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.kube.state import PENDING, pod_workload_key
from gxsim.loader.apply.settling import unsettle
from tests.support import builders as b

NOW_UNIX_S = 1_900_000_000
APART = {"affinity": b.anti_affinity("web")}


def at(offset_s):
    return datetime.fromtimestamp(NOW_UNIX_S + offset_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def nodes(ready="True"):
    """Build two unequal nodes, whose heartbeats give the snapshot its time. *ready* is the condition of ``b``."""
    built = b.snapshot(b.node("a", cpu="4"), b.node("b", cpu="2"))
    for node, status in zip(built, ("True", ready), strict=True):
        node["status"]["conditions"] = [{"type": "Ready", "status": status, "lastHeartbeatTime": at(0)}]
    return built


def terminate(pod, grace_ends_s=20):
    pod["metadata"] |= {"deletionTimestamp": at(grace_ends_s), "deletionGracePeriodSeconds": 30}


def unschedule(pod, waited_s):
    del pod["spec"]["nodeName"]
    rejected = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    pod["status"] = {"phase": "Pending", "conditions": [rejected | {"lastTransitionTime": at(-waited_s)}]}


def rollout(*, grace_ends_s=20, waited_s=10, ready="True", pod_spec=APART):
    """Build a Deployment with one pod on ``a``, one that terminates on ``b``, and its Pending replacement."""
    *owners, kept, old, new = b.running(b.deployment("shop/web", 2, cpu="1", pod_spec=pod_spec), "abb")
    terminate(old, grace_ends_s)
    unschedule(new, waited_s)
    return [*nodes(ready), *owners, kept, old, new]


def list_pods(objects):
    """Return the workload, node and readiness of each pod at time 0 that is not terminating."""
    state, pods = gxsim.place(objects).state, []
    for pod in state.pod_active.nonzero()[0].tolist():
        node = "" if state.pod_node[pod] == PENDING else state.node_name(state.pod_node[pod])
        pods.append((pod_workload_key(state, pod), node, bool(state.pod_ready[pod])))
    return sorted(pods)


BOTH_RUN = [("shop/web", "a", True), ("shop/web", "b", True)]
ONE_WAITS = [("shop/web", "", False), ("shop/web", "a", True)]


@pytest.mark.parametrize(("grace_ends_s", "expected"), [(20, BOTH_RUN), (-299, BOTH_RUN), (-301, ONE_WAITS)])
def test_a_pod_leaves_until_five_minutes_after_its_grace_period(grace_ends_s, expected):
    assert list_pods(rollout(grace_ends_s=grace_ends_s)) == expected


def test_a_pod_on_a_failed_node_stays():
    assert not gxsim.load(rollout(ready="Unknown")).cluster.departed_pods


def test_a_pod_starts_however_long_it_has_waited_for_the_old_one():
    assert list_pods(rollout(waited_s=3600)) == BOTH_RUN


def test_a_pod_that_the_old_one_did_not_block_stays_pending():
    assert list_pods(rollout(waited_s=3600, pod_spec=None)) == ONE_WAITS


@pytest.mark.parametrize("build", [b.stateful_set, b.daemon_set, b.deployment])
def test_the_controller_replaces_a_departed_pod(build):
    objects = b.running(build("shop/web", cpu="1", pod_spec=APART), "ab")
    terminate(objects[-1])
    assert list_pods([*nodes(), *objects]) == BOTH_RUN


def test_a_pod_that_was_scaled_away_is_not_replaced():
    objects = b.running(b.stateful_set("shop/web", 1, cpu="1"), "ab")
    terminate(objects[-1])
    assert list_pods([*nodes(), *objects]) == [("shop/web", "a", True)]


def test_a_recreate_rollout_starts_its_new_pods():
    deployment, replica_set, old = b.running(b.deployment("shop/web", cpu="1", strategy={"type": "Recreate"}), "b")
    deployment["spec"]["template"]["spec"]["containers"] = [b.container(cpu="3")]
    deployment["status"], replica_set["spec"]["replicas"] = {}, 0
    terminate(old)
    assert list_pods([*nodes(), deployment, replica_set, old]) == [("shop/web", "a", True)]


def test_an_operator_recreates_a_pod_with_a_fixed_name():
    options = {"owner": b.owner_reference("Broker", "web", "uid"), "labels": {"app": "web"}, **APART}
    pods = b.snapshot(b.pod("shop/web-0", "a", **options), b.pod("shop/web-1", "b", **options))
    terminate(pods[1])
    assert list_pods([*nodes(), *pods]) == BOTH_RUN


@pytest.mark.parametrize(("grace_ends_s", "is_ready"), [(20, True), (-600, False)])
def test_a_pod_that_waits_for_the_volume_of_a_departed_pod_starts(grace_ends_s, is_ready):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    *owners, old, new = b.running(b.deployment("shop/web", 1, pod_spec={"volumes": volumes}), "ba")
    terminate(old, grace_ends_s)
    new["status"] = {"phase": "Pending"}
    assert list_pods([*nodes(), *owners, old, new]) == [("shop/web", "a", is_ready)]


def test_an_edit_does_not_bring_the_departed_pod_back():
    assert gxsim.size(rollout(), set="deployment/web:metadata.labels.team=shop").added_nodes == 0


def test_unsettle_returns_the_pods_as_recorded():
    pods = unsettle(gxsim.load(rollout()).cluster).pods
    assert sorted((pod.node_name, pod.terminating) for pod in pods) == [("", False), ("a", False), ("b", True)]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("grace_ends_s", "levels"), [(20, []), (-600, ["error", "warning"])])
def test_check_reports_only_a_stuck_pod_and_the_one_that_waits_for_it(grace_ends_s, levels):
    findings = gxsim.check(rollout(grace_ends_s=grace_ends_s)).findings.rows()
    assert sorted(row["severity"] for row in findings if row["rule"] == "not-ready") == levels


def test_an_operator_does_not_recreate_a_pod_that_runs_once():
    pod = b.live(b.pod("shop/build-1", "b", owner=b.owner_reference("Build", "build", "uid"), restartPolicy="Never"))
    terminate(pod)
    assert gxsim.load([*nodes(), pod]).cluster.pods == ()


@pytest.mark.parametrize(("name", "problem"), [("web-5d9c-1", "is terminating"), ("other/web-5d9c-1", "not found")])
def test_explain_says_where_a_departed_pod_is(name, problem):
    with pytest.raises(ScenarioError, match=problem):
        gxsim.explain(rollout(), name)
