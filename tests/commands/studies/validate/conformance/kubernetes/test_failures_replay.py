"""The replay follows actions that no stored recording has, and matches the right pods."""

from typing import Any

import pytest

from gxsim.commands.studies.validate.conformance.kubernetes.failures import (
    PodMilestones,
    match_pods,
    simulated_jobs,
    simulated_pods,
)
from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import FailureRecording
from gxsim.commands.studies.validate.conformance.kubernetes.failures_replay import (
    FailureReplay,
    FittedPhases,
    ReplayResult,
)
from tests.support.cases.recordings import document, replayed_with

Object = dict[str, Any]


def replayed(recorded: Object, *actions: tuple[float, Object]) -> ReplayResult:
    """*recorded* with *actions* in place of its own, each at its time in seconds."""
    recorded["events"] = [
        {"t_ms": 1000 * time_s, "kind": "Action", "name": "operator", "what": "", "action": action}
        for time_s, action in actions
    ]
    return FailureReplay(FailureRecording(recorded), FittedPhases()).run()


def first_of(recorded: Object, kind: str) -> Object:
    return next(obj for obj in recorded["workloads"] if obj["kind"] == kind)


def patch(kind: str, name: str, **spec: Any) -> Object:
    return {"verb": "patch", "kind": kind, "name": name, "patch": {"spec": spec}}


def release(kind: str, name: str, ready_s: int) -> Object:
    return patch(kind, name, template={"metadata": {"annotations": {"sim/ready": str(ready_s)}}})


def deleted(run: ReplayResult) -> list[PodMilestones]:
    return [pod for pod in simulated_pods(run) if pod.milestones["deletion"]]


def test_the_milestones_of_a_pod_that_gets_ready_late_and_is_replaced_are_in_order() -> None:
    releases = (0.0, release("StatefulSet", "db", 3)), (40.0, release("StatefulSet", "db", 4))
    run = replayed(document("p_rollout_stuck__r8_statefulset_undo_deleted60"), *releases)
    started_s, stopped_s = next(pod for pod in deleted(run) if not pod.initial).milestones["notReady"]
    assert started_s < stopped_s


def test_pods_of_one_burst_and_one_node_are_matched_by_their_binding() -> None:
    def pod(name: str, bound_s: float) -> PodMilestones:
        return PodMilestones(name, "web", "a", False, milestones={"created": [0.0], "bound": [bound_s]})

    matched = match_pods([pod("late", 7.0), pod("early", 1.0)], [pod("early", 1.0), pod("late", 7.0)])
    assert [one.name == other.name for one, other in matched if one and other] == [True, True]


def test_a_pod_of_a_stateful_set_is_deleted_by_its_name_wherever_it_runs_now() -> None:
    delete = {"verb": "delete", "kind": "Pod", "name": "db-3"}
    recorded = document("p_rollout_stuck__r8_statefulset_undo_deleted60")
    cordons = [(0.0, {"verb": "cordon", "node": "cp-3"}), (5.0, {"verb": "uncordon", "node": "cp-3"})]
    other = (10.0, {**delete, "name": "db-0"})
    run = replayed(recorded, *cordons, (1.0, delete), other, (20.0, delete))
    assert sorted(pod.group for pod in deleted(run)) == ["db-0", "db-3", "db-3"]


@pytest.mark.parametrize("kept", range(3))
def test_a_job_keeps_the_recorded_one_of_equal_pods(kept: int) -> None:
    recorded = document("n_job_node_reboot12__r7_parallel3_backoff0")
    for number, pod in enumerate(recorded["summary"]["pods"]):
        pod["deletionTimestamp_ms"] = None if number == kept else 5000.0
    names = {pod.name for pod in deleted(replayed(recorded, (5.0, patch("Job", "work", parallelism=1))))}
    assert names == {pod["name"] for pod in recorded["summary"]["pods"] if pod["deletionTimestamp_ms"]}


def test_a_daemon_set_surges_first_where_the_first_new_pod_was_recorded() -> None:
    recorded = document("p_rollout_node_away__r1_daemonset_surge1_at35")
    pods = recorded["summary"]["pods"]
    last = max((pod for pod in pods if pod.get("created_ms")), key=lambda pod: pod["created_ms"])
    last["created_ms"] = 1000.0
    run = replayed(recorded, (1.0, release("DaemonSet", "agent", 3)))
    assert next(pod.node for pod in simulated_pods(run) if not pod.initial) == last["node"]


def test_the_imitated_kubelet_counts_a_restart_when_it_reports_the_end() -> None:
    recorded = document("n_job_node_reboot12__r4_never_backoff2")
    spec = first_of(recorded, "Job")["spec"]
    spec["backoffLimit"], spec["template"]["spec"]["restartPolicy"] = 0, "OnFailure"
    run = FailureReplay(FailureRecording(recorded), FittedPhases()).run()
    conditions = simulated_jobs(run)["work"]
    assert conditions["FailureTarget=True BackoffLimitExceeded"] == pytest.approx([14.3], abs=0.1)


def test_a_container_that_fails_twice_is_reported_twice_and_then_succeeds() -> None:
    recorded = document("n_job_container_fails__r9_ttl15")
    template = recorded["events"][0]["action"]["object"]["spec"]["template"]
    template["spec"]["restartPolicy"] = "OnFailure"
    template["metadata"]["annotations"] = {"sim/run": "5", "sim/exit": "1,1,0"}
    (pod,) = simulated_pods(FailureReplay(FailureRecording(recorded), FittedPhases()).run())
    assert [round(time_s) for time_s in pod.milestones["notReady"]] == [8, 13, 28]
    assert [round(time_s) for time_s in pod.milestones["finished Succeeded"]] == [28]


def test_a_budget_that_is_patched_lets_a_drain_go_on() -> None:
    run = replayed_with("e_drain_pdb__r2_min3of3_blocks", (7.0, patch("PodDisruptionBudget", "web", minAvailable=2)))
    assert [round(pod.milestones["deletion"][0]) for pod in deleted(run)] == [10]


@pytest.mark.parametrize(("least", "violations"), [(1, 0), (10, 1)])
def test_preemption_goes_by_what_a_budget_allows_now(least: int, violations: int) -> None:
    recorded = document("r_room_capacity__r1_preempt_never")
    del first_of(recorded, "PriorityClass")["preemptionPolicy"]
    spec = {"minAvailable": least, "selector": {"matchLabels": {"app": "batch"}}}
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "batch"}, "spec": spec}
    recorded["workloads"].append(budget)
    stage = FailureReplay(FailureRecording(recorded), FittedPhases())
    state = stage.sim.state
    pod = state.create("important", state.owners[stage.owner("Deployment", "web")].template)
    nomination = stage.sim.components.framework.decide(pod).nomination
    assert min(candidate.violations for candidate in nomination.candidates) == violations
