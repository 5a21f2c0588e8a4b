"""Datastores: standbys and replication slots, crash recovery times, full disks, and unknown inputs."""

import math
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.simulation.storage.databases import prometheus_block_s
from tests.support.answers import screen
from tests.support.cases.storage import DAY_S, GI, PG, WAL, first, replicated, scenario, stop

DUMP = {"name": "dump", "every": "6h", "keep": 1, "restore": ["10m", "30m"], **PG}
CRASH = {"kind": "PodChaos", "action": "container-kill", "selector": {"pods": {"default": ["pg-0"]}}, "at": "1h"}
QUOTA = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {persistentvolumeclaims: '1'}}}"


@pytest.mark.slow_variations
def test_the_slot_of_a_lost_standby_fills_the_disk_of_the_primary(tmp_path: Path) -> None:
    disk = first(gxsim.run(scenario(tmp_path, replicated(), stop("b"), horizon="292h")), "disks", node="a")
    assert disk["pressure_from_s"] == pytest.approx((1 + (0.95 * 160 - 18.5) / 12) * DAY_S, abs=60)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("store", "fault", "more", "node", "kept_gi"),
    [
        ({}, stop("b", duration="2d"), {}, "a", 24),
        ({"slots": False}, stop("b"), {}, "a", 0),
        ({}, stop("b"), {"image": "mysql"}, "a", 0),
        ({"maxSlotWalKeep": "30Gi"}, stop("b"), {}, "a", 30),
        ({}, stop("b"), {"args": "[-c, max_slot_wal_keep_size=20GB]"}, "a", 20),
        ({"slotTimeout": "12h"}, stop("b"), {}, "a", 6),
        ({}, stop("a", duration="2d"), {}, "b", 0),
        ({"failover": ["0s", "0s"]}, stop("a", duration="2d"), {}, "b", 24),
        ({"failover": ["30s", "60s"]}, stop("a", duration="2d"), {}, "b", 24),
    ],
)
def test_kept_wal_goes_when_the_standby_is_back_or_its_slot_is_dropped(
    tmp_path: Path, store: dict[str, Any], fault: dict[str, Any], more: dict[str, str], node: str, kept_gi: float
) -> None:
    disk = first(gxsim.run(scenario(tmp_path, replicated(**store), fault, **more)), "disks", node=node)
    assert (disk["used_most_bytes"] / GI, disk["used_end_bytes"] / GI) == pytest.approx((18.5 + kept_gi, 18.5), abs=0.1)


@pytest.mark.parametrize(("store", "days"), [({}, 12), ({"maxSlotWalKeep": "30Gi"}, math.inf)])
def test_the_forecast_says_when_a_lost_standby_fills_the_disk(tmp_path: Path, store: dict, days: float) -> None:
    answer = gxsim.forecast(scenario(tmp_path, replicated(**store)), horizon_days=60, paths=100)
    assert first(answer, "lost_standbys")["p50_disk_full_days"] == days


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("store", "timings", "ready_s"),
    [
        ({"wal": [0, "1Gi"]}, [{"ready": "20s"}], 20.0),
        ({"recovery": ["100s", "200s"]}, [{"ready": "20s"}], 100.0),
        ({"recovery": ["100s", "100s"]}, [], 100.0),
    ],
)
def test_a_crash_takes_as_long_in_a_run_as_its_table_says(
    tmp_path: Path, store: dict[str, Any], timings: list[Any], ready_s: float
) -> None:
    model = {"stores": [{"name": "one", **PG, **store}], "podTimings": timings}
    result = gxsim.run(scenario(tmp_path, model, CRASH))
    assert first(result, "volumes")["crash_outage_s"] == ready_s + 10.0
    assert ready_s <= first(result, "services", service="default/primary")["none_s"] <= ready_s + 10.0


def test_data_that_is_gone_with_its_disk_is_never_served_again(tmp_path: Path) -> None:
    volume = first(gxsim.run(scenario(tmp_path, {"stores": [{"name": "one", **PG}], "backups": [DUMP]})), "volumes")
    assert (volume["disk_loss_s"], volume["disk_outage_s"]) == (math.inf, math.inf)
    assert (volume["backup"], volume["backup_off_node"]) == (DUMP["name"], False)


@pytest.mark.parametrize("model", [{}, {"stores": [{"name": "one", **PG}]}])
def test_without_backups_in_the_model_the_loss_of_a_disk_is_unknown(tmp_path: Path, model: dict[str, Any]) -> None:
    volume = first(gxsim.run(scenario(tmp_path, model)), "volumes")
    assert (volume["backup"], volume["disk_loss_s"], volume["disk_outage_s"]) == (None, None, None)


def test_without_a_rate_the_time_of_a_restore_is_unknown(tmp_path: Path) -> None:
    assert first(gxsim.run(scenario(tmp_path, replicated())), "volumes")["disk_outage_s"] is None


def test_redis_loses_nothing_when_its_pod_is_deleted(tmp_path: Path) -> None:
    model = {"stores": [{"name": "rdb", "persistence": "snapshot", **PG}], "backups": [DUMP]}
    volume = first(gxsim.run(scenario(tmp_path, model, image="redis:7")), "volumes")
    assert (volume["stop_loss_s"], volume["crash_loss_s"]) == (0.0, 6 * 3600.0)


def test_a_disk_of_unknown_size_is_not_full(tmp_path: Path) -> None:
    share = {"text": "half", "figure": "claimsShare", "share": [0.5, 0.5], "source": "test"}
    answer = gxsim.forecast(scenario(tmp_path, {"growth": [WAL], "storageStatements": [share]}, disk=""), paths=100)
    disk = first(answer, "disks", name="a")
    assert (disk["size_bytes"], disk["p50_full_days"], disk["full_probability"]) == (None, None, None)
    assert (answer.purchases, answer.statements[0].derived) == ([], "unknown")


def test_statements_count_the_claims_that_a_quota_refuses(tmp_path: Path) -> None:
    claims = {"text": "both", "figure": "claims", "amount": ["300Gi", "300Gi"], "source": "test"}
    answer = gxsim.forecast(scenario(tmp_path, {"growth": [WAL], "storageStatements": [claims]}, more=QUOTA), paths=100)
    assert answer.statements[0].verdict == "holds"


def test_services_fail_with_a_full_disk_and_may_fail_with_a_full_claim(tmp_path: Path) -> None:
    model = {
        "growth": [{"name": "rows", "perDay": ["1Gi", "1Gi"], "ordinal": 0, **PG}],
        "needs": [{"from": "Deployment/web", "to": "Service/primary"}],
    }
    answer = gxsim.forecast(scenario(tmp_path, model), paths=100)
    assert [(row["name"], row["service"], row["state"]) for row in answer.tables["failing_services"].rows()] == [
        ("default/data-pg-0", "default/primary", "may fail"),
        ("default/data-pg-0", "default/web", "may fail"),
        ("a", "default/primary", "fails"),
        ("a", "default/web", "fails"),
    ]


@pytest.mark.slow
def test_the_headline_names_the_writes_that_decide_it() -> None:
    answer = gxsim.forecast("gx/node-loss", horizon_days=730, paths=100, from_traffic=True)
    assert "0.25 writes/s" in screen(answer, verbose=True)


def test_prometheus_keeps_a_block_beyond_its_retention() -> None:
    assert [prometheus_block_s(days * DAY_S) / DAY_S for days in (30, 1000)] == [3, 31]
