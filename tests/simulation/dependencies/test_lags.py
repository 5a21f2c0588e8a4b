"""Probes that fail only once a projection, replica or cache lags by more than a limit."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support.builders import Object
from tests.support.cases.dependencies import PROBE, intervals, need, scenario, shop, stop
from tests.support.cases.ledger import CUT, FRESH, channel, partition, policy
from tests.support.messages import Like

PROBES_S = 15  # within which two probes fail, or one passes, and the endpoint follows


def outages(result, service: str) -> list[tuple[int, int]]:
    return [(from_s, to_s) for from_s, to_s, state in intervals(result, service) if state == "fails"]


def about(*times_s: float) -> tuple:
    return tuple(pytest.approx(time_s + PROBES_S / 2, abs=PROBES_S / 2) for time_s in times_s)


def chain(result, name: str) -> list[str]:
    return next(row for row in result.tables["failing"].rows() if row["object"] == name)["chain"].split(" > ")


@pytest.mark.slow
def test_pods_are_unready_from_the_limit_until_the_projector_is_back(tmp_path: Path) -> None:
    result = gxsim.run(scenario(channel(tmp_path, FRESH), CUT))
    assert outages(result, "shop/api") == [about(1800, 2400)]
    assert chain(result, "shop/api") == [
        "shop/Service/api",
        "Projection/trade",
        "shop/Deployment/projector",
        "Link/cut",
    ]


@pytest.mark.slow
def test_a_projection_that_catches_up_in_time_begins_to_age_anew(tmp_path: Path) -> None:
    cuts = (CUT | {"name": at, "at": at, "duration": "15m"} for at in ("5m", "21m"))
    assert intervals(gxsim.run(scenario(channel(tmp_path, FRESH), *cuts)), "shop/api") == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("more", "ledger", "first_cause"),
    [([policy("projector", "views")], {}, "shop/NetworkPolicy/cut"), ([], {"rate": 0}, "Projection/trade")],
)
def test_the_age_at_the_start_counts_while_no_event_is_saved(
    tmp_path: Path, more: list[Object], ledger: Object, first_cause: str
) -> None:
    result = gxsim.run(scenario(channel(tmp_path, FRESH, more=more, projectionAge="15m", **ledger)))
    assert outages(result, "shop/api") == [(*about(300), 3600)]
    assert chain(result, "shop/api")[-1] == first_cause


@pytest.mark.slow
def test_the_first_event_ends_the_age_of_the_start(tmp_path: Path) -> None:
    files = channel(tmp_path, FRESH, projectionAge="15m")
    assert outages(gxsim.run(scenario(files, CUT)), "shop/api") == [about(1800, 2400)]
    assert outages(gxsim.run(scenario(files, CUT | {"at": "0s"})), "shop/api") == [about(300, 1800)]


@pytest.mark.slow
@pytest.mark.parametrize(("cut", "until_s"), [(("projector", "gateway"), 2400), (("api", "outbox"), 3600)])
def test_pods_that_alone_write_come_back_only_if_an_event_waits(tmp_path: Path, cut: tuple, until_s: int) -> None:
    writes = {
        "edges": [{"name": "nginx", "nodes": ["a"], "source": "chosen"}],
        "populations": [{"name": "eu", "latitude": 50, "longitude": 9, "edge": "a", "rate": 1, "source": "chosen"}],
        "paths": [{"name": "buy", "share": 1, "writes": True, "steps": ["shop/api", "shop/outbox"], "source": "x"}],
    }
    files = channel(tmp_path, FRESH, model=writes, rate=None)
    result = gxsim.run(scenario(files, partition(*cut, at="10m", duration="30m")))
    assert outages(result, "shop/api")[-1][1:] == about(until_s)


@pytest.mark.slow
@pytest.mark.parametrize("target", ["Service/db", "Deployment/db"])
def test_any_target_may_fail_for_as_long_as_the_probe_allows(tmp_path: Path, target: str) -> None:
    files = shop(tmp_path, need("web", "db", "ready", olderThan="4m") | {"to": target}, readinessProbe=PROBE)
    result = gxsim.run(scenario(files, stop("b")))
    ((_, back_s),) = outages(result, "shop/db")
    assert outages(result, "shop/web") == [about(840, back_s)]
    assert chain(result, "shop/web")[-1] == "Node/b"
    assert intervals(gxsim.run(scenario(files, stop("b", duration="2m"))), "shop/web") == []


@pytest.mark.slow
def test_a_single_pod_that_is_cut_off_from_its_peer_is_unready_alone(tmp_path: Path) -> None:
    files = channel(tmp_path, need("api", "gateway", "ready", olderThan="5m"))
    result = gxsim.run(scenario(files, partition("api", "gateway", at="10m", duration="10m", mode="one")))
    ((from_s, to_s, state),) = intervals(result, "shop/api")
    assert ((from_s, to_s), state) == (about(900, 1200), "degraded")


@pytest.mark.slow
def test_a_liveness_probe_restarts_its_pod_only_after_the_limit(tmp_path: Path) -> None:
    result = gxsim.run(scenario(channel(tmp_path, FRESH | {"kind": "alive"}), CUT))
    assert 1800 < intervals(result, "shop/api")[0][0] < 1800 + PROBES_S
    assert chain(result, "shop/api")[-1] == "Link/cut"


@pytest.mark.parametrize(
    ("entry", "problem"),
    [
        (FRESH | {"kind": "answer"}, "kind: ready or kind: alive"),
        (FRESH | {"olderThan": "0s"}, "olderThan"),
        (FRESH | {"to": "Projection/trad"}, "Projection/trade"),
        ({"from": "Deployment/api", "to": "Projection/trade", "kind": "ready"}, "requires olderThan"),
    ],
)
def test_a_limit_that_means_nothing_is_refused(tmp_path: Path, entry: Object, problem: str) -> None:
    with pytest.raises(ScenarioError, match=problem):
        gxsim.run(scenario(channel(tmp_path, entry)))


@pytest.mark.slow
@pytest.mark.parametrize("leg", [("submitter", "gateway"), ("endorser", "chaincode"), ("gateway", "orderer")])
@pytest.mark.parametrize("by_policy", [False, True])
def test_a_channel_that_commits_nothing_lets_its_projection_age(tmp_path: Path, leg: tuple, by_policy: bool) -> None:
    files = channel(tmp_path, FRESH, more=[policy(*leg)] * by_policy)
    result = gxsim.run(scenario(files, *[partition(*leg, at="0s")] * (not by_policy)))
    assert outages(result, "shop/api") == [(*about(1200), 3600)]


@pytest.mark.slow
def test_the_age_is_a_measure_without_a_data_plane(tmp_path: Path) -> None:
    expect = ["projection_age(trade) >= 29m", "projection_age(trade) <= 31m", "projection_age(trade) <= 29m"]
    result = gxsim.run(scenario(channel(tmp_path), CUT, expect=expect))
    assert [verdict.holds for verdict in result.verdicts] == [True, True, False]


def test_an_age_that_still_grows_keeps_no_bound(tmp_path: Path) -> None:
    fault = partition("projector", "gateway", at="10m")
    assert not gxsim.run(scenario(channel(tmp_path), fault, expect=["projection_age(trade) <= 2h"])).verdicts[0].holds


@pytest.mark.slow
def test_a_lag_has_its_interval_its_cause_and_the_unready_pods(tmp_path: Path) -> None:
    (lag,) = gxsim.run(scenario(channel(tmp_path, FRESH), CUT)).tables["lags"].rows()
    assert [lag[name] // 60 for name in ("from_s", "limit_s", "to_s")] == [10, 30, 40]
    assert (lag["workload"], lag["pods"], lag["replicas"]) == ("shop/api", 3, 3)
    assert lag["cut"] == Like("fault cut ... shop/projector ... shop/gateway")


@pytest.mark.slow
def test_run_lose_and_alerts_say_what_comes_after_their_end(tmp_path: Path) -> None:
    rule = {"alert": "NodeDown", "expr": 'kube_node_status_condition{condition="Ready",status="true"} == 0'}
    rules = tmp_path / "rules.json"
    rules.write_text(json.dumps({"groups": [{"name": "nodes", "rules": [rule]}]}))
    files = channel(tmp_path, FRESH | {"olderThan": "24h"})
    lost = gxsim.lose(files, "b")
    files = scenario(files, partition("projector", "gateway", at="0s"))
    for table in (lost.lags, gxsim.run(files).tables["lags"], gxsim.alerts([*files, rules]).tables["lags"]):
        (lag,) = table.rows()
        assert (lag["workload"], lag["pods"], lag["to_s"]) == ("shop/api", 3, None)
        assert lag["limit_s"] == pytest.approx(86_400, abs=60)
