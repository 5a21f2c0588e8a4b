"""The Job and CronJob controllers under failure, by the rules of kubernetes pkg/controller/job and cronjob."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.errors import ScenarioError
from gxsim.kube.state import PHASE_FAILED, PHASE_SUCCEEDED
from gxsim.kube.state.workloads import Jobs
from gxsim.loader.objects.objects import parse_workload
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support.builders import Object, resource
from tests.support.cases.versions import Site, cron_job, event_times_s, fault, job, live, pod_spec

KILL = {"kind": "PodChaos", "action": "pod-kill", "selector": {"labelSelectors": {"app": "work"}}, "at": "100s"}
ON_DISRUPTION = {"onPodConditions": [{"type": "DisruptionTarget"}]}


def played(
    folder: Path, *objects: Object, faults: Sequence[Object] = (), horizon: str = "20m", **timing: Any
) -> Result:
    """Pods start in 2 s and run for an hour unless *timing* says otherwise; the first pod runs on node a."""
    model = {"podTimings": [{"start": "2s", "run": "1h", **timing}]}
    return Site(folder, "v1.37.0", servers=0, model=model).run(*objects, faults=faults, horizon=horizon)


def ends(result: Result) -> list[str]:
    return [e.reason for e in result.state.events if e.kind == "Job" and e.reason != "SuccessfulCreate"]


def created_s(result: Result) -> list[float]:
    return [round(time_s, 2) for time_s in result.state.pod_created_s.tolist()]


def policy(action: str, **rule: Any) -> Object:
    return {"podFailurePolicy": {"rules": [{"action": action, **rule}]}}


def codes(operator: str, *values: int, **fields: Any) -> Object:
    return {"onExitCodes": {"operator": operator, "values": list(values), **fields}}


def indexed(completions: int, **spec: Any) -> Object:
    return job(**{"completionMode": "Indexed", "completions": completions, "parallelism": completions, **spec})


def on_failure(**spec: Any) -> Object:
    return job(template={"metadata": {"labels": {"app": "work"}}, "spec": pod_spec(restartPolicy="OnFailure")}, **spec)


def test_the_back_off_doubles_from_the_end_of_each_failed_pod(tmp_path: Path) -> None:
    result = played(tmp_path, job(backoffLimit=3), run="5s", exitCodes=[1])
    assert created_s(result) == [0, 17, 44, 91]
    assert ends(result) == ["FailureTarget", "BackoffLimitExceeded"]


def test_pods_that_fail_together_each_double_the_back_off(tmp_path: Path) -> None:
    assert created_s(played(tmp_path, job(parallelism=3, backoffLimit=4), run="5s", exitCodes=[1]))[3:] == [47] * 3


def test_a_pod_that_is_evicted_from_a_lost_node_is_replaced_after_the_batch_period(tmp_path: Path) -> None:
    result = played(tmp_path, job(), faults=[fault("node-crash", "a")])
    assert created_s(result)[1] == pytest.approx(event_times_s(result, "TaintManagerEviction")[0] + 1, abs=0.01)


def test_a_job_ends_only_when_its_pod_on_a_lost_node_is_gone(tmp_path: Path) -> None:
    result = played(tmp_path, job(backoffLimit=0), faults=[fault("node-stop", "a", duration="15m")])
    assert event_times_s(result, "FailureTarget")[0] < 500
    assert event_times_s(result, "BackoffLimitExceeded") == [1002.0]


def test_with_a_pod_failure_policy_a_pod_on_a_lost_node_is_never_replaced(tmp_path: Path) -> None:
    result = played(tmp_path, job(**policy("Ignore", **ON_DISRUPTION)), faults=[fault("node-crash", "a")])
    assert (created_s(result), ends(result)) == ([0], [])


@pytest.mark.parametrize(("loss", "fails"), [(fault("node-drain", "a"), False), (KILL, True)], ids=["drain", "delete"])
def test_only_a_disruption_is_ignored_by_the_rule_for_it(tmp_path: Path, loss: Object, fails: bool) -> None:
    result = played(tmp_path, job(backoffLimit=0, **policy("Ignore", **ON_DISRUPTION)), faults=[loss])
    assert ("BackoffLimitExceeded" in ends(result)) == fails


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("rule", "end"),
    [
        (policy("FailJob", **codes("In", 42)), ["FailureTarget", "PodFailurePolicy"]),
        (policy("FailJob", **codes("NotIn", 1)), ["FailureTarget", "PodFailurePolicy"]),
        (policy("FailJob", **codes("In", 1)), ["FailureTarget", "BackoffLimitExceeded"]),
        (policy("Ignore", **codes("In", 42, containerName="c")), []),
    ],
)
def test_the_exit_code_chooses_the_rule_of_the_pod_failure_policy(tmp_path: Path, rule: Object, end: list) -> None:
    assert ends(played(tmp_path, job(backoffLimit=1, **rule), run="5s", exitCodes=[42])) == end


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("loss", "timing", "code"),
    [
        (KILL, {}, 143),
        (KILL, {"stop": "5m"}, 137),
        (KILL, {"stopExitCode": 3}, 3),
        ({**KILL, "action": "container-kill"}, {}, 137),
        (fault("node-reboot", "a", duration="20s"), {}, 255),
    ],
)
def test_containers_end_with_the_code_of_what_ended_them(tmp_path: Path, loss: Object, timing: dict, code: int) -> None:
    result = played(tmp_path, job(**policy("FailJob", **codes("In", code))), faults=[loss], **timing)
    assert ends(result)[-1] == "PodFailurePolicy"


def test_a_container_that_ends_while_its_kubelet_is_away_is_counted_at_the_return(tmp_path: Path) -> None:
    result = played(tmp_path, job(), faults=[fault("kubelet-stop", "a", duration="2m")], run="2m")
    assert (created_s(result), event_times_s(result, "Completed")) == ([0], [222.0])


def test_work_that_succeeded_unseen_is_done_again_after_an_eviction(tmp_path: Path) -> None:
    result = played(tmp_path, job(), faults=[fault("kubelet-stop", "a", duration="15m")], run="2m")
    assert result.state.pod_phase.tolist() == [PHASE_SUCCEEDED] * 2


def test_a_reboot_fails_a_pod_that_never_restarts(tmp_path: Path) -> None:
    result = played(tmp_path, job(), faults=[fault("node-reboot", "a", duration="20s")])
    assert (result.state.pod_phase[0], created_s(result)) == (PHASE_FAILED, [0, 122])


@pytest.mark.slow
def test_restarts_on_failure_count_against_the_backoff_limit(tmp_path: Path) -> None:
    assert ends(played(tmp_path, on_failure(backoffLimit=3), run="5s", exitCodes=[1, 1, 0]))[-1] == "Completed"
    result = played(tmp_path, on_failure(backoffLimit=2), run="5s", exitCodes=[1, 1, 0])
    assert (ends(result)[-1], result.state.pod_exists.tolist()) == ("BackoffLimitExceeded", [False])


def test_each_index_has_a_back_off_and_a_limit_of_its_own(tmp_path: Path) -> None:
    result = played(tmp_path, indexed(3, backoffLimitPerIndex=2), run="5s", exitCodes=[1], exitIndexes=[1])
    assert (result.state.pod_ordinal.tolist(), created_s(result)[3:]) == ([0, 1, 2, 1, 1], [17, 44])
    assert ends(result) == ["FailureTarget", "FailedIndexes"]


def test_too_many_failed_indexes_end_a_job_before_its_other_indexes(tmp_path: Path) -> None:
    work = indexed(
        9, parallelism=1, backoffLimitPerIndex=5, maxFailedIndexes=1, **policy("FailIndex", **codes("In", 1))
    )
    result = played(tmp_path, work, run="5s", exitCodes=[1])
    assert (result.state.pod_ordinal.tolist(), ends(result)[-1]) == ([0, 1], "MaxFailedIndexesExceeded")


@pytest.mark.parametrize(
    ("rule", "pods"),
    [
        ({"succeededCount": 2}, 2),
        ({"succeededIndexes": "0,2-3"}, 4),
        ({"succeededIndexes": "2-5", "succeededCount": 1}, 3),
    ],
)
def test_a_success_policy_completes_a_job_early(tmp_path: Path, rule: Object, pods: int) -> None:
    result = played(tmp_path, indexed(9, parallelism=1, successPolicy={"rules": [rule]}), run="5s")
    assert (len(created_s(result)), ends(result)) == (pods, ["SuccessCriteriaMet", "Completed"])


def test_pods_that_a_suspension_deletes_have_not_failed_and_the_deadline_counts_anew(tmp_path: Path) -> None:
    faults = []
    for at, suspend in (("100s", True), ("400s", False)):
        changed = job(backoffLimit=0, activeDeadlineSeconds=200, suspend=suspend)
        (tmp_path / f"{at}.json").write_text(json.dumps(changed))
        faults.append({"kind": "Operation", "action": "apply", "at": at, "parameters": {"file": f"{at}.json"}})
    result = played(tmp_path, job(backoffLimit=0, activeDeadlineSeconds=200), faults=faults)
    assert ends(result) == ["Suspended", "Resumed", "FailureTarget", "DeadlineExceeded"]
    assert event_times_s(result, "FailureTarget") == [600.0]


def test_a_deleted_pod_stays_until_its_job_has_counted_it(tmp_path: Path) -> None:
    forced = {**KILL, "parameters": {"gracePeriodSeconds": 0}}
    times_s, exists = played(tmp_path, job(), faults=[forced]).timeline.changes("pod_exists").for_row(0)
    assert times_s[exists == 0].tolist() == [101.0]


def test_forbid_starts_no_job_while_a_pod_of_the_last_one_is_on_a_lost_node(tmp_path: Path) -> None:
    backup = cron_job("*/10 * * * *", concurrencyPolicy="Forbid")
    result = played(tmp_path, backup, faults=[fault("node-crash", "a", at="11m")], run="2m", horizon="55m")
    assert ends(result) == ["SuccessCriteriaMet"]
    assert len(event_times_s(result, "JobAlreadyActive")) == 4


def test_a_snapshot_says_which_indexes_are_done_and_which_run(tmp_path: Path) -> None:
    status = {"startTime": "2026-01-01T00:00:00Z", "succeeded": 2, "active": 1, "completedIndexes": "0,2"}
    pod = live(
        resource("Pod", "work-1-x", spec=pod_spec(nodeName="b", restartPolicy="Never")), status={"phase": "Running"}
    )
    pod["metadata"] |= {
        "annotations": {"batch.kubernetes.io/job-completion-index": "1"},
        "ownerReferences": [{"apiVersion": "batch/v1", "kind": "Job", "name": "work", "uid": "1", "controller": True}],
    }
    result = played(tmp_path, live(indexed(4), status=status), pod, run="5s")
    assert result.state.pod_ordinal.tolist() == [1, 3]
    assert [status.complete for status in result.state.records.get_or_create(Jobs).statuses.values()] == [True]


def test_an_anonymised_snapshot_keeps_the_policies_and_the_progress_of_a_job() -> None:
    rules = {"successPolicy": {"rules": [{"succeededIndexes": "0,2-3", "succeededCount": 2}]}, "maxFailedIndexes": 1}
    condition = {"type": "FailureTarget", "status": "True", "reason": "MaxFailedIndexesExceeded"}
    status = {"completedIndexes": "0,4-5", "failedIndexes": "1-2", "conditions": [condition]}
    before = live(indexed(9, backoffLimitPerIndex=1, **rules, **policy("FailIndex", **codes("In", 42))), status=status)
    after = parse_workload(anonymise_snapshot([before], SnapshotHeader()).objects[0])
    assert (after.job_rules, after.job_progress) == (
        parse_workload(before).job_rules,
        parse_workload(before).job_progress,
    )


def test_an_exit_code_beyond_255_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match=r"exitCodes\[0\]: .*255"):
        played(tmp_path, job(), exitCodes=[256])
