"""What each command says on the day before a recorded incident, and the rules behind that on other clusters."""

import json
import shlex
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app as command_line
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.loader.scenario.kinds import BEFORE, BEFORE_FOLDER, bundled_files, bundled_folder, scenario_names
from tests.support.answers import risks, screen, unwrapped
from tests.support.builders import dump_yaml
from tests.support.cases.admission import no_claim, quota_of_pods, recording
from tests.support.cases.security import SNAPSHOT
from tests.support.small_runs import Object, app, node, write

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

QUESTIONS = yaml.safe_load((bundled_folder() / BEFORE_FOLDER / "questions.yaml").read_text())
GB = 10**9


@pytest.mark.slow
@pytest.mark.parametrize("question", QUESTIONS, ids=lambda question: question["command"])
def test_the_output_predicts_the_incident(question: dict[str, Any]) -> None:
    ended = CliRunner().invoke(command_line, shlex.split(question["command"])[1:], env={"COLUMNS": "100"})
    text = " ".join(ended.stdout.split())
    assert [words for words in question["says"] if words not in text] == [], ended.output


def test_each_state_is_asked_and_none_is_listed_as_a_scenario() -> None:
    asked = {word for question in QUESTIONS for word in question["command"].split() if word.startswith(BEFORE)}
    assert asked == {name for name in bundled_files() if name.startswith(BEFORE)}
    assert asked.isdisjoint(scenario_names())


def test_a_slip_in_the_name_of_a_day_gets_the_nearest() -> None:
    with pytest.raises(ScenarioError, match="gx/before/2025-11-17-taint"):
        gxsim.check("gx/before/2025-11-17-tiant")


@pytest.mark.slow
@pytest.mark.skipif(not SNAPSHOT.exists(), reason="needs the recorded snapshot")
def test_check_shows_each_reason_why_pods_could_not_start_again(tmp_path: Path) -> None:
    snapshot = json.loads(recording())
    for change in (no_claim, quota_of_pods(-1)):
        change(snapshot["items"])
    (tmp_path / "cluster.json").write_text(json.dumps(snapshot))
    answer = render(gxsim.check(tmp_path / "cluster.json"))
    findings = {risk.harm for risk in risks(answer)}
    assert findings >= {"cannot restart (quota full)", "cannot restart (PVC not found)"}
    assert "found errors for loki" in unwrapped(screen(answer))  # a tool gets no block, but its error is named


def calling(folder: Path, host: str) -> Path:
    (web, service), objects = app("web"), [node("a"), node("b"), *app("db")]
    web["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "DB_HOST", "value": host}]
    (file := folder / f"{host}.yaml").write_text(dump_yaml([*objects, web, service]))
    return file


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "severities"),
    [
        ("db", "db.staging.svc", ["error"]),
        ("example.com", "db.staging.svc", ["warning"]),
        ("db", "db.default.svc.cluster.local", []),
        ("db", "queue.other-team.svc", []),
        ("db.staging.svc", "db.staging.svc,db", []),
    ],
)
def test_diff_names_a_new_address_that_no_service_has(
    tmp_path: Path, old: str, new: str, severities: list[str]
) -> None:
    findings = gxsim.diff(calling(tmp_path, old), calling(tmp_path, new)).findings.rows()
    assert [row["severity"] for row in findings if row["after"] == "no Service staging/db"] == severities


def forecast_of_images(folder: Path, share: float, **model: Any) -> Any:
    disk: Object = node("a")
    disk["status"]["capacity"] = disk["status"]["allocatable"] | {"ephemeral-storage": str(100 * GB)}
    images = {"name": "images", "level": [50.5 * GB] * 2, "perDay": [GB, GB], "unusedShare": [share, share]}
    scenario = write(folder, [disk, *app("web")], [], "1h", hostGrowth=[images | {"source": "test"}], **model)
    return gxsim.forecast(scenario, horizon_days=150, paths=10)


@pytest.mark.parametrize(("share", "high", "days"), [(0, 0.85, 50), (0.4, 0.85, 117), (0.4, 1, 50)])
def test_a_disk_is_full_later_by_the_images_that_the_kubelet_removes(
    tmp_path: Path, share: float, high: float, days: int
) -> None:
    disks = forecast_of_images(tmp_path, share, kubelet={"imageGcHigh": high}).tables["disks"].rows()
    assert next((row["p50_alert_days"], row["p50_full_days"]) for row in disks if row["name"] == "a") == (35, days)


def test_a_run_removes_the_unused_share_of_new_images_as_the_forecast_does(tmp_path: Path) -> None:
    disk: Object = node("a")
    disk["status"]["capacity"] = disk["status"]["allocatable"] | {"ephemeral-storage": str(100 * GB)}
    images = {"name": "images", "level": [50 * GB] * 2, "perDay": [100 * GB] * 2, "unusedShare": [0.5, 0.5]}
    scenario = write(tmp_path, [disk, *app("web")], [], "30h", hostGrowth=[images | {"source": "test"}])
    (row,) = gxsim.run(scenario).tables["disks"].rows()
    assert row["used_most_bytes"] == pytest.approx(0.5 * (50 + 125) * GB, rel=0.01)


@pytest.mark.slow
def test_a_service_that_nothing_calls_stands_after_pods_that_could_not_start_again() -> None:
    errors = [one["rule"] for one in gxsim.check("gx/before/2025-12-12").findings.rows() if one["severity"] == "error"]
    assert errors[0] != errors[-1] == "separate-databases"


def test_the_limit_for_images_is_that_of_the_kubelet(tmp_path: Path) -> None:
    limit = forecast_of_images(tmp_path, 0.4, kubelet={"imageGcHigh": 0.9}).image_limit
    assert (limit.days, limit.per_day_bytes) == (40, pytest.approx(GB))


def test_the_limit_for_images_is_no_day_to_resize(tmp_path: Path) -> None:
    (text,) = forecast_of_images(tmp_path, 0.4).fixes.columns["text"]
    assert "before it is full" in str(text)


@pytest.mark.slow
def test_a_date_assumes_the_growth_of_its_own_node() -> None:
    answer = gxsim.forecast("gx/operated", horizon_days=200, paths=10)
    assert answer.assumes[answer.levels.first_full()[0]][0] == "4.29 GB of images per day"


@pytest.mark.slow
def test_check_names_the_requests_that_stop_with_a_node_first() -> None:
    messages = [row["message"] for row in gxsim.check("gx/operated").findings.rows() if row["object"] == "srv1117946"]
    assert any("takes down all requests" in message for message in messages)
