"""From the client's log to a scored row. These tests need no cluster."""

import gzip
import json

import pytest

from tests.e2e.clients.__main__ import report
from tests.e2e.clients.measure import Mode, Request, measure, parse_log
from tests.e2e.clients.recording import PREDICTIONS, ROWS, Action, Record, save_outcome, score_saved_predictions
from tests.e2e.clients.scoring import TARGETS_S, Mistake


def send(has_failed, first_s=0, last_s=100):
    """Return two requests per second. *has_failed* takes the time of one."""
    return [Request(tick / 2, has_failed(tick / 2)) for tick in range(2 * first_s, 2 * last_s)]


@pytest.mark.parametrize(
    ("has_failed", "down_s", "error_s", "share_failed", "recovered"),
    [
        pytest.param(lambda t: False, 0, 0, 0, True, id="no failure"),
        pytest.param(lambda t: 10 <= t < 40, 30, 30, 1, True, id="outage"),
        pytest.param(lambda t: 10 <= t < 14, 0, 4, 1, True, id="too short for downtime"),
        pytest.param(lambda t: 10 <= t < 60 and t % 1 == 0, 0, 50, 0.51, True, id="every other request"),
        pytest.param(lambda t: 10 <= t < 60 and t % 5 == 0, 0, 0, 0.11, True, id="too few to count"),
        pytest.param(lambda t: 10 <= t < 20 or 50 <= t < 60, 20, 20, 1, True, id="two outages"),
        pytest.param(lambda t: 10 <= t < 20 or 25 <= t < 35, 20, 25, 0.8, True, id="a short pause"),
        pytest.param(lambda t: t >= 10, 90, 90, 1, False, id="permanent"),
    ],
)
def test_measurements(has_failed, down_s, error_s, share_failed, recovered):
    seen = measure(send(has_failed), Mode.NEW)
    assert (seen.down_s, seen.error_s, seen.share_failed, seen.recovered) == (down_s, error_s, share_failed, recovered)


def test_requests_are_ordered_by_the_time_they_were_sent():
    lines = ["101.0,web,new,1,200,web-a", "100.5,web,new,0,TimeoutError,-", "102.0,web,keep,0,503,web-a"]
    assert parse_log(lines, start=100) == {
        ("web", Mode.NEW): [Request(0.5, True), Request(1.0, False)],
        ("web", Mode.KEEP_ALIVE): [Request(2.0, True)],
    }


def save_drain(folder, failures):
    """Save a drain for which gxsim has predicted that ``web`` meets every target."""
    folder.mkdir()
    row = {"application": "web", "failure": "drain", "status": "met", "downtime_s": 3.0, "permanent": False}
    predictions = {target_s: {"applications": [row], "interrupted_services": []} for target_s in TARGETS_S}
    (folder / PREDICTIONS).write_bytes(gzip.compress(json.dumps(predictions).encode()))
    lines = []
    for application, has_failed in failures.items():
        for request in send(has_failed, first_s=-20):
            outcome = "TimeoutError" if request.has_failed else "200"
            lines += [f"{1000 + request.time_s},{application},{mode},0,{outcome},-" for mode in Mode]
    record = Record(
        action=Action.DRAIN,
        question="",
        predicted=990,
        start=1000,
        watch_s=100,
        failed_node="node-1",
        seed=0,
        is_cut_short=False,
        outside_load_cores=0,
    )
    save_outcome(folder, record, lines)


def test_a_saved_prediction_is_scored_against_the_log(tmp_path):
    save_drain(tmp_path / "drain", {"web": lambda t: 0 <= t < 40})
    (row,) = score_saved_predictions(tmp_path / "drain")
    assert row.mistakes == {10: Mistake.FALSE_PASS_DOWN}


def test_only_an_application_that_fails_just_before_the_action_is_dropped(tmp_path):
    save_drain(tmp_path / "drain", {"web": lambda t: t < -10, "broken": lambda t: t < -3})
    rows = json.loads((tmp_path / "drain" / ROWS).read_text())
    assert [(row["application"], row["new"]["failed"]) for row in rows] == [("web", 0)]


def test_a_run_without_all_trials_is_incomplete(tmp_path, capsys):
    save_drain(tmp_path / "drain", {"web": lambda t: False})
    assert report(tmp_path) == 2
    assert "Right: 1 of 1 rows" in capsys.readouterr().out
