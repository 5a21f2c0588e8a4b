"""Rules of the node lifecycle controller and of rollouts that no recording covers."""

import math
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.studies.validate.conformance.kubernetes.failures import simulated_pods
from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import WRITE_S, FailureRecording
from gxsim.commands.studies.validate.conformance.kubernetes.failures_replay import FailureReplay, FittedPhases
from tests.support.cases.consensus import ETCD, play, slow
from tests.support.cases.consensus import workload as voters
from tests.support.cases.recordings import document
from tests.support.cases.versions import Site, event_times_s, fault, operation, pod_spec, workload
from tests.support.small_runs import app, node, run, stop

pytestmark = pytest.mark.every_case

VERSION = "v1.36.2"
UNREACHABLE = ("node.kubernetes.io/unreachable", "NoExecute")
EXCLUDED: dict[str, Any] = {"node.kubernetes.io/exclude-disruption": ""}
NO_MORE_PODS = {"kind": "Operation", "action": "quota", "at": "50s", "parameters": {"name": "q", "pods": 0}}


def tainted_s(result: Result, name: str) -> list[float]:
    """When the node got the taint that evicts."""
    if ("taint", name, *UNREACHABLE) not in result.timeline.level_keys:
        return []
    times_s, values = result.timeline.levels("taint", name, *UNREACHABLE)
    return times_s[values > 0].tolist()


def deleted_s(result: Result) -> list[float]:
    return sorted(result.timeline.changes("pod_terminating").for_row(pod)[0][-1] for pod in deleted(result))


def deleted(result: Result) -> list[int]:
    changes = result.timeline.changes("pod_terminating")
    return [
        pod
        for pod in range(len(result.state.pod_names))
        if changes.for_row(pod)[1].any() or not result.state.pod_exists[pod]
    ]


# ---- lost nodes -----------------------------------------------------------------------------------------------------


def test_zones_that_stay_lost_evict_when_one_node_of_a_lost_cluster_is_back(tmp_path: Path) -> None:
    nodes = [node(name, zone=name) for name in "abc"]
    faults = [stop("1m", "10m", nodes=["a"]), stop("1m", None, nodes=["b", "c"])]
    result = run(tmp_path, [*nodes, *app("web", 3)], faults, "20m")
    for name in "bc":  # the next pass, and 10 s for the first token
        assert 670 <= tainted_s(result, name)[-1] <= 676


def test_a_node_that_has_waited_longer_for_its_taint_is_queued_anew_with_the_others(tmp_path: Path) -> None:
    """Which is first is chance in Kubernetes, and goes by name here."""
    faults = [stop("1m", "9m", nodes=list("defg")), stop("4m", None, nodes=["c"]), stop("6m", None, nodes=["b"])]
    result = run(tmp_path, [node(name) for name in "abcdefg"], faults, "15m")
    assert tainted_s(result, "c")[0] - tainted_s(result, "b")[0] == pytest.approx(10)


@pytest.mark.parametrize(("labels", "tainted"), [({}, False), (EXCLUDED, True)])
def test_an_excluded_node_does_not_count_for_the_disruption_of_its_zone(
    tmp_path: Path, labels: dict[str, Any], tainted: bool
) -> None:
    nodes = [node("a"), node("b", **labels), node("c"), node("d")]
    result = run(tmp_path, nodes, [stop("1m", None, nodes=["b", "c", "d"])], "10m")
    assert all(tainted_s(result, name) for name in "bcd") == tainted


def test_a_zone_of_excluded_nodes_evicts_at_the_normal_rate(tmp_path: Path) -> None:
    nodes = [node("a", zone="1"), *(node(name, zone="2", **EXCLUDED) for name in "bcd")]
    result = run(tmp_path, nodes, [stop("1m", None, nodes=["b", "c", "d"])], "10m")
    assert np.diff(sorted(tainted_s(result, name)[0] for name in "bcd")) == pytest.approx([10, 10])


def test_a_slow_pass_marks_the_pods_of_a_node_one_after_another(tmp_path: Path) -> None:
    site = Site(tmp_path, VERSION, servers=0, model={"controlPlane": {"nodeMonitorMarking": "2s"}})
    result = site.run(workload("Deployment", "web", pod_spec("b"), replicas=4), faults=[fault("node-crash", "b")])
    assert np.diff(event_times_s(result, "NodeNotReady")) == pytest.approx([0.5] * 4)


# ---- Deployments ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("kind", "rounds"), [("Deployment", True), ("StatefulSet", True), ("DaemonSet", False)])
def test_min_ready_seconds_count_from_the_whole_second_but_for_a_daemon_set(
    tmp_path: Path, kind: str, rounds: bool
) -> None:
    web = workload(kind, "web", minReadySeconds=10, **({} if kind == "DaemonSet" else {"replicas": 2}))
    result = Site(tmp_path, VERSION).run(web, faults=[operation("rollout-restart", f"{kind}/web", "100400ms")])
    ready_s = min(time_s for time_s in result.state.pod_ready_since_s.tolist() if time_s > 100)
    assert ready_s % 1 > 0.01
    following_s = next(time_s for time_s in deleted_s(result) if time_s > ready_s)
    assert following_s == pytest.approx((math.floor(ready_s) if rounds else ready_s) + 10)


@pytest.mark.parametrize(
    ("version", "policy", "wait_s"),
    [("v1.33.5", "Parallel", 0), ("v1.33.5", "OrderedReady", 30), ("v1.34.0", "Parallel", 30)],
)
def test_parallel_stateful_sets_ignored_min_ready_seconds(
    tmp_path: Path, version: str, policy: str, wait_s: int
) -> None:
    db = workload("StatefulSet", "db", replicas=2, minReadySeconds=30, podManagementPolicy=policy)
    result = Site(tmp_path, version).run(db, faults=[operation("rollout-restart", "StatefulSet/db", "100s")])
    ready_s = min(time_s for time_s in result.state.pod_ready_since_s.tolist() if time_s > 100)
    assert deleted_s(result)[-1] - ready_s == pytest.approx(wait_s, abs=1)


def test_a_ready_pod_is_progress_before_it_is_available(tmp_path: Path) -> None:
    web = workload("Deployment", "web", replicas=1, minReadySeconds=50, progressDeadlineSeconds=60)
    site = Site(tmp_path, VERSION, model={"podTimings": [{"start": "30s"}]})
    result = site.run(web, faults=[operation("rollout-restart", "Deployment/web", "100s")])
    assert deleted_s(result)[0] > 160
    assert event_times_s(result, "ProgressDeadlineExceeded") == []


def test_an_undo_goes_back_to_the_revision_that_an_earlier_undo_took_up(tmp_path: Path) -> None:
    steps = ("rollout-restart", "rollout-undo") * 2
    faults = [operation(action, "Deployment/web", f"{number}m") for number, action in enumerate(steps, 1)]
    state = Site(tmp_path, VERSION).run(workload("Deployment", "web"), faults=faults).state
    assert state.pod_owner[state.pod_active].tolist() == [state.pod_owner[0]]


@pytest.mark.slow
def test_the_steps_of_a_rollout_wait_for_the_writes_of_a_slow_etcd(tmp_path: Path) -> None:
    web = voters(kind="Deployment")
    restart = operation("rollout-restart", f"Deployment/{web['metadata']['name']}", "200s")
    result = play(tmp_path, slow("abc", "0.8s"), restart, members=web, consensusGroups=[ETCD])
    second_s = np.sort(result.state.pod_created_s[result.state.pod_created_s > 0])[1]
    assert second_s - deleted_s(result)[0] == pytest.approx(0.8, abs=0.01)


@pytest.mark.slow
def test_of_pods_that_get_ready_together_the_first_lets_one_old_pod_go_and_the_next_step_the_others() -> None:
    replayed = FailureReplay(
        FailureRecording(document("p_rollout_stuck__r4_deployment_scaled_during_rollout")), FittedPhases()
    ).run()
    times_s = sorted(time_s for pod in simulated_pods(replayed) for time_s in pod.milestones["deletion"])
    assert np.diff([time_s for time_s in times_s if 17 < time_s < 18]) == pytest.approx([4 * WRITE_S, 0])


# ---- DaemonSets and StatefulSets ------------------------------------------------------------------------------------


def test_a_daemon_set_whose_new_pod_is_refused_deletes_no_further_old_one(tmp_path: Path) -> None:
    faults = [NO_MORE_PODS, operation("rollout-restart", "DaemonSet/agent", "100s")]
    assert Site(tmp_path, VERSION).run(workload("DaemonSet", "agent"), faults=faults).state.pod_active.sum() == 2


def test_a_node_that_lacks_its_pod_is_unavailable_when_another_node_changes(tmp_path: Path) -> None:
    cordons = [fault("node-cordon", name, at=f"{200 + number}s") for number, name in enumerate("abc")]
    faults = [NO_MORE_PODS, operation("rollout-restart", "DaemonSet/agent", "100s"), *cordons]
    assert Site(tmp_path, VERSION).run(workload("DaemonSet", "agent"), faults=faults).state.pod_active.sum() == 2


def test_a_surge_deletes_the_old_pod_of_a_node_that_should_have_none(tmp_path: Path) -> None:
    strategy = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    taint = fault("node-taint", "b", at="50s", parameters={"key": "k", "effect": "NoSchedule"})
    faults = [taint, operation("rollout-restart", "DaemonSet/agent", "100s")]
    state = Site(tmp_path, VERSION).run(workload("DaemonSet", "agent", updateStrategy=strategy), faults=faults).state
    assert sorted(state.nodes[row].name for row in state.pod_node[state.pod_exists]) == ["a", "c"]


def test_a_daemon_set_deletes_the_pending_pod_of_a_deleted_node(tmp_path: Path) -> None:
    agent = workload("DaemonSet", "agent", pod_spec("b", cpu="5"))
    result = Site(tmp_path, VERSION).run(agent, faults=[fault("node-delete", "b")])
    assert result.state.pod_exists.tolist() == [False]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("lost", "going"), [(("db-2",), ["db-2"]), (("db-1",), ["db-1", "db-2"]), (("db-1", "db-2"), [])]
)
def test_an_ordered_stateful_set_shrinks_by_an_unhealthy_pod_only_if_it_is_the_first_such(
    tmp_path: Path, lost: tuple[str, ...], going: list[str]
) -> None:
    site, db = Site(tmp_path, VERSION, servers=0), workload("StatefulSet", "db", replicas=3)
    state = site.run(db, faults=[]).state
    crash = fault("node-crash", *(state.nodes[state.pod_node[state.pod_names.index(pod)]].name for pod in lost))
    result = site.run(db, faults=[crash, operation("scale", "StatefulSet/db", "200s", replicas=1)])
    assert [result.state.pod_names[pod] for pod in deleted(result)] == going
