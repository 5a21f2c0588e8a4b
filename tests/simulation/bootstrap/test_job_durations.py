"""Job run times are learned from a snapshot, and are unknown where it shows none."""

from functools import partial
from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.lose.lose import lose
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.model.base.notes import ABOUT_RUN_TIMES
from tests.support import builders

Object = dict[str, Any]
ONCE = {
    "backoffLimit": 0,
    "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "dump", "image": "a"}]}},
}
CRON = {"kind": "CronJob", "name": "backup", "controller": True}


node = partial(builders.node, "node-1", memory=None, hostname_label=False, ready=True)


def cron_job() -> Object:
    """A backup at 02:00."""
    spec = {"schedule": "0 2 * * *", "jobTemplate": {"spec": ONCE}}
    made = {"name": "backup", "creationTimestamp": "2026-01-01T00:00:00Z"}
    status = {"lastScheduleTime": "2026-01-09T02:00:00Z"}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": made, "spec": spec, "status": status}


def finished(day: int, minutes: int) -> Object:
    """A Job of the CronJob that took so long."""
    begun = f"2026-01-0{day}T02:00:00Z"
    ended = {"completionTime": f"2026-01-0{day}T02:{minutes}:00Z", "succeeded": 1}
    status = {"startTime": begun, **ended, "conditions": [{"type": "Complete", "status": "True"}]}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": f"backup-{day}", "ownerReferences": [CRON], "creationTimestamp": begun},
        "spec": ONCE,
        "status": status,
    }


def running(name: str, since: str, *owners: Object) -> list[Object]:
    """A Job with its pod, which runs *since* a time of the day of the snapshot."""
    begun, owner = f"2026-01-09T{since}:00Z", {"kind": "Job", "name": name, "controller": True}
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "ownerReferences": list(owners), "creationTimestamp": begun},
        "spec": ONCE,
        "status": {"startTime": begun, "active": 1},
    }
    status = {
        "phase": "Running",
        "startTime": begun,
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": begun}],
        "containerStatuses": [{"name": "dump", "ready": True, "state": {"running": {"startedAt": begun}}}],
    }
    made = {"name": f"{name}-x", "ownerReferences": [owner], "creationTimestamp": begun}
    spec = {"nodeName": "node-1", **ONCE["template"]["spec"]}
    return [job, {"apiVersion": "v1", "kind": "Pod", "metadata": made, "spec": spec, "status": status}]


def clock() -> Object:
    """A pod that was changed at 21:40, when the snapshot was taken."""
    _, pod = running("clock", "21:40")
    del pod["metadata"]["ownerReferences"]
    return pod


def answer(folder: Path, at: str, *objects: Object, **model: Any) -> LossAnswer:
    """What the loss of the only node means at a time of day."""
    own = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "own"}, "spec": model}
    file = folder / "snapshot.yaml"
    file.write_text(builders.dump_yaml([node(), clock(), *objects, own]))
    return lose(resolve_case(file), "node-1", at=at)


def failed(found: LossAnswer) -> list[tuple[str, bool | None]]:
    return [(row["job"], row["still_runs"]) for row in found.failed_jobs.rows()]


def notes(found: LossAnswer) -> list[tuple[str, str, Any]]:
    listed = [one for one in found.beginning.notes if one.about == ABOUT_RUN_TIMES]
    return [(one.category, one.subject, one.value) for one in listed if one.subject != "controlPlane.timeZone"]


@pytest.mark.slow
@pytest.mark.parametrize(("at", "fails"), [("02:10", True), ("02:31", True), ("02:40", False)])
def test_the_next_job_of_a_cron_job_runs_as_long_as_the_longest_before(tmp_path: Path, at: str, fails: bool) -> None:
    found = answer(tmp_path, at, cron_job(), finished(8, 20), finished(9, 32))
    assert [still_runs for _, still_runs in failed(found)] == [True] * fails
    assert notes(found) == [("assumed", "CronJob default/backup", "32m")]


def test_a_job_that_may_still_run_is_named_as_such(tmp_path: Path) -> None:
    found = answer(tmp_path, "22:00", *running("migrate", "21:30"))
    assert failed(found) == [("default/migrate", None)]
    assert notes(found) == [("unknown", "Job default/migrate", None)]


def test_a_job_that_runs_longer_than_those_before_it_may_go_on(tmp_path: Path) -> None:
    found = answer(tmp_path, "22:00", cron_job(), finished(8, 20), *running("backup-9", "02:00", CRON))
    assert failed(found) == [("default/backup", None)]


@pytest.mark.parametrize(("since", "is_overdue"), [("21:19", True), ("21:20", False), ("21:21", False)])
def test_a_job_is_overdue_once_it_has_outlasted_the_longest(tmp_path: Path, since: str, is_overdue: bool) -> None:
    found = answer(tmp_path, "22:00", cron_job(), finished(8, 20), *running("backup-9", since, CRON))
    assert (("unknown", "Job default/backup-9", None) in notes(found)) == is_overdue


def test_a_cron_job_without_a_finished_job_is_named_itself(tmp_path: Path) -> None:
    assert failed(answer(tmp_path, "04:00", cron_job())) == [("default/backup", None)]


def test_the_model_decides_how_long_a_job_runs(tmp_path: Path) -> None:
    found = answer(tmp_path, "02:10", cron_job(), finished(9, 32), podTimings=[{"run": "5m"}])
    assert (failed(found), notes(found)) == ([], [])
