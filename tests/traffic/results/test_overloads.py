"""Test the timing, cause and summary of temporary overloads. Three pods serve 50 requests per second each."""

from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind, find_problems
from gxsim.commands.report.render import render
from gxsim.commands.traffic.paths.report.request_failures import find_triggers
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.traffic.results.tables import QUANTILES
from tests.support.answers import grid_rows
from tests.support.cases.traffic import ingress, own, service, written

Object = dict[str, Any]
BURST = {"rate": 60, "bursts": [{"at": "3m", "duration": "20s", "factor": 3}]}
RETRIES = {"attempts": 3, "backoff": "100ms", "source": "chosen"}
PATIENT = {"patience": "1s"}
ROLLOUT = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["web"]}, "at": "1m"}
GRACEFUL = {"acceptsWhileStopping": True, "endpointDelay": "0s"}


def scale(replicas: int, at: str) -> Object:
    return ROLLOUT | {"action": "scale", "at": at, "parameters": {"replicas": replicas}}


def shop(folder: Path, *users: Object, station: Any = (), path: Any = (), **scenario: Any) -> Path:
    place = {"latitude": 50, "longitude": 8, "source": "chosen"}
    model = own(
        "Model",
        populations=[{"name": name, **place, **one} for name, one in zip("uv", users, strict=False)],
        paths=[{"name": "p", "steps": ["shop/web"], "share": 1, "source": "chosen", **dict(path)}],
        stations=[{"step": "shop/web", "serviceTime": "20ms", "source": "chosen", **dict(station)}],
    )
    return written(folder, service("web", replicas=3), model, own("Scenario", **{"horizon": "5m", **scenario}))


def overloads(answer: PathsAnswer, *columns: str) -> list[tuple[Any, ...]]:
    return [tuple(row[name] for name in columns) for row in answer.tables["overloads"].rows()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("users", "cause"),
    [
        (BURST, "burst"),
        (
            {"rate": 60, "profile": [{"at": f"{at}s", "factor": f} for at, f in ((0, 1), (180, 3), (200, 1))]},
            "profile",
        ),
        ({"trace": {"times": ["0s", "180s", "200s"], "rates": [60, 180, 60]}}, "trace"),
    ],
)
def test_an_overload_has_the_time_and_the_rate_of_the_peak(tmp_path: Path, users: Object, cause: str) -> None:
    answer = gxsim.paths(shop(tmp_path, users))
    columns = ("cause", "from_s", "to_s", "offered_rate", "saturation_rate")
    assert overloads(answer, *columns) == [(cause, 180, 200, 180, pytest.approx(150))]
    (step,) = answer.tables["saturation"].rows()
    assert (step["peak_from_s"], step["peak_percent"]) == (180, pytest.approx(120))


@pytest.mark.slow
@pytest.mark.parametrize("horizon", ["5m", "2h"])
def test_failures_begin_with_their_burst_and_end_with_its_backlog(tmp_path: Path, horizon: str) -> None:
    answer = gxsim.paths(shop(tmp_path, BURST, path=PATIENT, horizon=horizon))
    (failures,) = answer.tables["request_failures"].rows()
    assert (failures["from_start"], failures["from_s"], failures["to_s"]) == (False, 180, pytest.approx(210, abs=10))


@pytest.mark.slow
def test_retries_keep_up_the_overload_that_a_burst_begins(tmp_path: Path) -> None:
    users = {"rate": 100, "bursts": [{"at": "1m", "duration": "20s", "factor": 2}], "retries": RETRIES}
    answer = gxsim.paths(shop(tmp_path, users, path=PATIENT))
    assert overloads(answer, "cause", "from_s", "to_s") == [("burst", 60, 80), ("retries", 80, 300)]
    assert overloads(answer, "retried_rate")[1] == (pytest.approx(400, rel=0.03),)
    assert set(find_triggers(answer)) == {"a burst from u"}
    assert ProblemKind.RETRY_STORM in {problem.kind for problem in find_problems(answer.tables)}


@pytest.mark.slow
def test_a_harmless_rollout_is_not_named_for_the_failures_of_a_burst(tmp_path: Path) -> None:
    answer = gxsim.paths(shop(tmp_path, BURST, station=GRACEFUL, path=PATIENT, faults=[ROLLOUT]))
    assert set(find_triggers(answer)) == {"a burst from u"}


@pytest.mark.slow
def test_a_fault_is_named_for_the_overload_of_the_pods_that_it_leaves(tmp_path: Path) -> None:
    faults = [ROLLOUT, scale(2, "3m")]
    answer = gxsim.paths(shop(tmp_path, {"rate": 110}, station=GRACEFUL, path={"patience": "2s"}, faults=faults))
    assert overloads(answer, "cause", "pods", "saturation_rate") == [("less capacity", 2, pytest.approx(100))]
    assert set(find_triggers(answer)) == {"scale of shop/web"}


@pytest.mark.slow
def test_a_few_failures_from_the_start_on_do_not_hide_those_of_a_burst(tmp_path: Path) -> None:
    answer = gxsim.paths(shop(tmp_path, BURST, path={"patience": "150ms"}))
    rows = answer.tables["request_failures"].rows()
    assert [(row["from_start"], row["from_s"]) for row in rows] == [(False, 180), (True, 0)]


@pytest.mark.slow
def test_the_population_whose_burst_overloads_is_named(tmp_path: Path) -> None:
    other = {"rate": 20, "bursts": [{"at": "1m", "duration": "20s", "factor": 2}]}
    assert overloads(gxsim.paths(shop(tmp_path, other, BURST)), "population", "offered_rate") == [("v", 200)]


@pytest.mark.slow
def test_a_run_finds_the_overload(tmp_path: Path) -> None:
    result = gxsim.simulate(shop(tmp_path, BURST, dataPlane=["traffic"]))
    assert overloads(result, "cause", "from_s", "to_s") == [("burst", 180, 200)]
    assert find_problems(result.tables)[0][:3] == (ProblemKind.OVERLOAD, Verdict.DEGRADED, "shop/web")


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "time"), [(150, "20ms"), (156, "20ms"), (3.6, "1s")])
def test_all_queues_grow_at_or_above_capacity(tmp_path: Path, rate: float, time: str) -> None:
    tables = gxsim.paths(shop(tmp_path, {"rate": rate}, station={"serviceTime": time})).tables
    assert list(tables["growing_queues"].columns["endless"]) == [True] * 3
    assert all(row.is_endless(name) for row in tables["paths"].records() for name in QUANTILES)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("users", "faults"),
    [
        ({"rate": 149}, []),
        ({"rate": 100, "bursts": [{"at": "4m20s", "duration": "20s", "factor": 5}]}, []),
        ({"rate": 200}, [scale(6, "1m")]),
        ({"users": 300, "think": "1s"}, []),
    ],
)
def test_no_queue_grows_for_ever_where_the_lasting_load_is_served(tmp_path: Path, users: Object, faults: Any) -> None:
    tables = gxsim.paths(shop(tmp_path, users, faults=faults)).tables
    assert not any(tables["paths"].columns["endless_queue_percent"])


@pytest.mark.slow
def test_the_pods_of_a_rollout_are_not_counted_together(tmp_path: Path) -> None:
    tables = gxsim.paths(shop(tmp_path, {"rate": 10}, station=GRACEFUL, faults=[ROLLOUT])).tables
    assert list(tables["stations"].columns["pods"]) == [3]


@pytest.mark.slow
def test_calls_that_get_no_connection_in_time_fail_at_their_pool(tmp_path: Path) -> None:
    stations = [
        {"step": "shop/db", "serviceTime": "100ms", "servers": 9, "pool": 1, "poolTimeout": "1s", "source": "x"}
    ]
    answer = gxsim.paths(
        written(tmp_path, service("web", "db"), service("db"), own("Model", stations=stations)), rate=20
    )
    failure = next(iter(answer.tables["request_failures"].rows()))
    assert (failure["step"], failure["cause"]) == ("shop/web > shop/db", "full")
    assert grid_rows(render(answer).table)[0]["Cause"] == "connection pool exhausted"


def test_a_route_to_a_service_that_selects_no_pod_is_said_first(tmp_path: Path) -> None:
    parts = service("web", selector={"app": "wbe"}), service("api"), ingress("web"), ingress("api")
    answer = render(gxsim.paths(written(tmp_path, *parts)))
    assert answer.verdict is Verdict.PERMANENT_OUTAGE
    assert "shop/web" in answer.headline
