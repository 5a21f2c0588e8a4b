"""Jobs and CronJobs under failure: their tables, messages and expectations."""

from pathlib import Path
from typing import Any

import pytest
import yaml

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from gxsim.errors import ScenarioError
from gxsim.simulation.results.cron_jobs import STILL_RUNNING
from tests.support import builders
from tests.support.messages import Like

Object = dict[str, Any]
HOUR_S = 3600
POD = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "a:1"}]}
ON_W1 = {"preferredDuringSchedulingIgnoredDuringExecution": [
    {"weight": 100, "preference": {"matchExpressions": [{"key": "name", "operator": "In", "values": ["w1"]}]}}
]}  # fmt: skip
HALF_AN_HOUR = {"podTimings": [{"namespaces": ["default"], "run": "30m"}]}


def node(name: str) -> Object:
    server = name == "cp"
    labels = {"name": name} | ({"node-role.kubernetes.io/control-plane": "true"} if server else {})
    taints = [{"key": "server", "effect": "NoSchedule"}] if server else []
    return builders.node(name, labels=labels, hostname_label=False, taints=taints)


def job(name: str, **spec: Any) -> Object:
    template = {"spec": POD | {"affinity": {"nodeAffinity": ON_W1}}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template, **spec}}


def cron_job(name: str, schedule: str, job_spec: Object | None = None, **spec: Any) -> Object:
    spec |= {"schedule": schedule, "jobTemplate": {"spec": job(name, **job_spec or {})["spec"]}}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec}


def document(kind: str, spec: Object) -> Object:
    return builders.document(kind, "jobs", **spec)


def stop(*nodes: str, **when: str) -> list[Object]:
    return [{"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": list(nodes)}, **when}]


def files(folder: Path, objects: list[Object], model: Object | None) -> list[Path]:
    (folder / "cluster.yaml").write_text(builders.dump_yaml([*map(node, ("cp", "w1", "w2")), *objects]))
    (folder / "model.yaml").write_text(yaml.safe_dump(document("Model", model or {})))
    return [folder / "cluster.yaml", folder / "model.yaml"]


def run(folder: Path, objects: list[Object], model: Object | None = None, **spec: Any) -> Result:
    files(folder, objects, model)
    spec |= {"manifests": ["cluster.yaml"], "model": "model.yaml", "clock": "18:00"}
    (folder / "scenario.yaml").write_text(yaml.safe_dump(document("Scenario", spec)))
    return gxsim.simulate(folder / "scenario.yaml")


def cron_jobs(result: Result) -> dict[str, Object]:
    return {row["cron_job"].removeprefix("default/"): row for row in result.tables["cron_jobs"].rows()}


def backup() -> Object:
    """Its Job waits for the end of a pod that is deleted, which a lost node does not confirm."""
    return cron_job("backup", "5 * * * *", {"podReplacementPolicy": "Failed"}, concurrencyPolicy="Forbid")


def test_after_a_night_off_the_last_run_is_made_up_for_unless_its_deadline_has_passed(tmp_path: Path) -> None:
    objects = [
        cron_job("hourly", "30 * * * *"),
        cron_job("invoice", "30 2 * * *"),
        cron_job("report", "30 2 * * *", startingDeadlineSeconds=600),
        cron_job("paused", "30 2 * * *", suspend=True),
    ]
    result = run(tmp_path, objects, horizon="14h", faults=stop("cp", "w1", "w2", at="1h", duration="12h"))
    rows = cron_jobs(result)
    assert [rows["hourly"][name] for name in ("due", "started", "late", "skipped_controller_away")] == [14, 3, 1, 11]
    assert rows["invoice"]["most_late_s"] == pytest.approx(4.5 * HOUR_S, abs=180)
    assert (rows["report"]["skipped_deadline"], rows["paused"]["skipped_suspended"]) == (1, 1)
    assert rows["invoice"]["made_up_s"] == pytest.approx(13 * HOUR_S, abs=180)
    assert "startingDeadlineSeconds" in rows["report"]["why_skipped"]


def test_a_night_without_any_backup_is_told_as_one(tmp_path: Path) -> None:
    expect = ["succeeded(default/backup) == 0", "missed(default/*) == 7", "without_success(default/backup) == 8h"]
    result = run(tmp_path, [backup()], HALF_AN_HOUR, horizon="8h", faults=stop("w1", at="10m"), expect=expect)
    assert [verdict.holds for verdict in result.verdicts] == [True] * 3
    assert result.tables["jobs"].columns["outcome"] == ["cannot end"]
    row = cron_jobs(result)["backup"]
    assert (row["due"], row["skipped"], row["succeeded"]) == (8, 7, 0)
    assert row["why_skipped"] == Like("...Terminating on w1")


def test_the_reason_for_skipped_runs_is_known_after_the_node_is_back(tmp_path: Path) -> None:
    result = run(tmp_path, [backup()], HALF_AN_HOUR, horizon="8h", faults=stop("w1", at="10m", duration="4h"))
    assert cron_jobs(result)["backup"]["why_skipped"] == Like("...Terminating on w1")


def test_lose_tells_of_the_cron_jobs_that_the_loss_hurts_and_of_no_other(tmp_path: Path) -> None:
    anyway = cron_job("slow", "40 * * * *", {"activeDeadlineSeconds": 60})
    answer = gxsim.lose(files(tmp_path, [backup(), anyway], HALF_AN_HOUR), "w1", at="00:10")
    assert answer.hurt_jobs == {"default/backup"}
    assert len(answer.table("cron_jobs")) == 2


@pytest.mark.slow
@pytest.mark.parametrize("schedule", ["*/5 * * * *", "@every 7m"])
def test_a_cron_job_that_runs_as_planned_is_no_news(tmp_path: Path, schedule: str) -> None:
    result = run(tmp_path, [cron_job("fetch", schedule)], {"kubelet": {"run": "20s"}}, horizon="1h")
    row = cron_jobs(result)["fetch"]
    assert row["due"] == row["succeeded"] > 7
    assert not len(result.tables["pods"])
    assert not len(result.tables["incident"])


def test_pods_that_the_next_job_replaces_are_not_lost(tmp_path: Path) -> None:
    result = run(tmp_path, [cron_job("sync", "*/10 * * * *", concurrencyPolicy="Replace")], HALF_AN_HOUR, horizon="1h")
    assert not len(result.tables["pods"])
    assert result.tables["jobs"].columns["outcome"].count("replaced") >= 4
    assert cron_jobs(result)["sync"]["succeeded"] == 0


def test_a_job_counts_as_failed_also_while_its_pod_is_terminating(tmp_path: Path) -> None:
    expect = ["failed(default/migrate) == 1", "completed_after(default/migrate) > 9h"]
    objects = [job("migrate", backoffLimit=0)]
    assert run(tmp_path, objects, HALF_AN_HOUR, horizon="1h", faults=stop("w1", at="10m"), expect=expect).passed


def test_an_assumed_run_time_is_recorded(tmp_path: Path) -> None:
    result = run(tmp_path, [job("migrate")], horizon="2h", expect=["completed_after(default/migrate) < 2h"])
    assert result.passed
    assert result.tables["jobs"].columns["assumed_run_s"] == [60]


@pytest.mark.parametrize(
    ("measure", "problem"), [("missed", "no CronJob matches"), ("failed", "no CronJob or unfinished Job matches")]
)
def test_an_unknown_name_is_refused_with_the_nearest(tmp_path: Path, measure: str, problem: str) -> None:
    with pytest.raises(ScenarioError, match=f"{problem}; did you mean 'default/backup'"):
        run(tmp_path, [backup()], horizon="1m", expect=[f"{measure}(default/bakup) == 0"])


def test_a_job_whose_pod_never_starts_is_no_routine(tmp_path: Path) -> None:
    never = backup()
    containers = [{"name": "main", "image": "a:1", "imagePullPolicy": "Never"}]
    never["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"] = containers
    row = cron_jobs(run(tmp_path, [never], HALF_AN_HOUR, horizon="3h"))["backup"]
    assert (row["due"], row["skipped"], row["why_skipped"]) == (3, 2, Like("...does not start for 2h5..."))


def test_runs_that_are_all_skipped_for_one_long_job_are_told(tmp_path: Path) -> None:
    row = cron_jobs(run(tmp_path, [backup()], {"kubelet": {"run": "9h"}}, horizon="3h"))["backup"]
    assert (row["due"], row["skipped"], row["succeeded"], row["why_skipped"]) == (3, 2, 0, STILL_RUNNING)


def test_a_pod_that_succeeds_behind_a_cut_completes_a_job_that_waits_for_it(tmp_path: Path) -> None:
    cut = {"kind": "NetworkChaos", "action": "partition", "selector": {"nodes": ["w1"]}, "at": "15m", "duration": "1h"}
    result = run(tmp_path, [job("once", podReplacementPolicy="Failed")], HALF_AN_HOUR, faults=[cut], horizon="3h")
    (row,), (pod,) = result.tables["jobs"].rows(), result.tables["pods"].rows()
    assert (row["outcome"], row["succeeded_pods"], row["failed_pods"]) == ("complete", 1, 0)
    assert (pod["outcome"], pod["lost_s"] + pod["without_s"]) == ("no longer wanted", row["ended_s"])


@pytest.mark.slow
def test_the_pod_of_a_failed_job_is_not_stuck_once_a_later_job_completes(tmp_path: Path) -> None:
    backup, fault = cron_job("backup", "0 19 * * *", {"backoffLimit": 0}), stop("w1", at="70m", duration="1h")
    fates = [
        next(run(tmp_path, [backup], HALF_AN_HOUR, faults=fault, horizon=horizon).tables["pods"].rows())
        for horizon in ("10h", "2d")
    ]
    assert [pod["outcome"] for pod in fates] == ["stuck", "no longer wanted"]
    assert fates[0]["without_s"] == fates[1]["without_s"] < 2 * HOUR_S


@pytest.mark.slow
def test_several_runs_give_the_range_of_jobs_that_complete_and_fail(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("joblib.cpu_count", lambda: 1)
    objects = [cron_job("backup", "0 * * * *", {"backoffLimit": 0}), job("once", backoffLimit=0)]
    run(tmp_path, objects, HALF_AN_HOUR, faults=stop("w1", mtbf="1h", mttr="10m"), horizon="5h")
    singles = [cron_jobs(gxsim.run(tmp_path / "scenario.yaml", seed=seed))["backup"] for seed in range(1, 7)]
    result = gxsim.run(tmp_path / "scenario.yaml", seed=1, runs=6)
    failed = next(
        row for row in result.tables["ranges"].rows() if (row["kind"], row["measure"]) == ("CronJob", "failed")
    )
    counts = [cron["failed"] for cron in singles]
    assert min(counts) == failed["low"] < failed["high"] == max(counts)
    assert ("default/once", "succeeded") in {(row["object"], row["measure"]) for row in result.tables["ranges"].rows()}


def test_a_job_whose_program_fails_is_not_interrupted(tmp_path: Path) -> None:
    model = {"podTimings": [{"namespaces": ["default"], "run": "1m", "exitCodes": [3]}]}
    result = run(tmp_path, [job("once", backoffLimit=1)], model, horizon="1h")
    assert result.tables["jobs"].columns["why"] == ["2 of its pods fail with exit code 3"]


@pytest.mark.slow
def test_every_run_has_its_gaps_in_writes(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("joblib.cpu_count", lambda: 1)
    run(tmp_path, [], faults=stop("cp", at="10m", duration="20m"), horizon="1h")
    rows = gxsim.run(tmp_path / "scenario.yaml", runs=3).tables["ranges"].rows()
    assert [row["low"] for row in rows if row["measure"] == "write_gap"] == [pytest.approx(1200, abs=10)]
