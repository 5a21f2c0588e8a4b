"""Network volumes fill up at their PVC's size, including a primary's during a node failure, and unknown PVCs."""

import math
from pathlib import Path
from typing import Any

import pytest

import gxsim
from tests.support.cases.storage import DAY_S, PG, first, first_level_bytes, replicated, scenario, stop

FULL_DAYS = (150 - 18.5) / 12  # the claim less tables and an hour of WAL, by the WAL of a day


def on_network(path: Path) -> Path:
    cluster = path.with_name("cluster.yaml")
    cluster.write_text(cluster.read_text().replace("rancher.io/local-path", "ebs.csi.aws.com"))
    path.write_text(path.read_text().replace("horizon: 14d", "horizon: 12d"))
    return path


def full_s(path: Path) -> list[float]:
    times_s, writable = gxsim.run(path).timeline.levels("writable_claim", "default/data-pg-0")
    return times_s[writable == 0].tolist()


@pytest.mark.slow
def test_the_slot_of_a_lost_standby_fills_a_network_volume(tmp_path: Path) -> None:
    path = on_network(scenario(tmp_path, replicated(), stop("b")))
    assert full_s(path) == pytest.approx([(1 + FULL_DAYS) * DAY_S], abs=60)


def test_the_return_of_the_standby_frees_a_network_volume(tmp_path: Path) -> None:
    faults = stop("b", at="1h", duration="6d"), stop("b", at="146h")
    assert full_s(on_network(scenario(tmp_path, replicated(), *faults))) == []


@pytest.mark.slow
@pytest.mark.parametrize(("image", "down_days"), [("postgres:17", 0.1), ("mysql", 0.0)])
def test_the_program_decides_what_follows_from_a_full_volume(tmp_path: Path, image: str, down_days: float) -> None:
    rows = {"name": "rows", "level": ["31Gi", "31Gi"], "perDay": ["10Gi", "10Gi"], **PG}
    result = gxsim.run(on_network(scenario(tmp_path, {"growth": [rows]}, image=image)))
    assert first(result, "services", service="default/primary")["none_s"] == pytest.approx(down_days * DAY_S, abs=60)


def test_the_forecast_says_when_a_lost_standby_fills_a_network_volume(tmp_path: Path) -> None:
    answer = gxsim.forecast(on_network(scenario(tmp_path, replicated())), horizon_days=60, paths=100)
    assert first(answer, "lost_standbys")["p50_claim_full_days"] == 11


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("node", "store", "subjects"),
    [
        ("b", {}, ["the disk of a"]),
        ("b", {"maxSlotWalKeep": "30Gi"}, []),
        ("a", {}, []),
        ("a", {"failover": ["30s", "60s"]}, ["the disk of b"]),
    ],
)
def test_a_loss_says_first_which_disk_gets_full(tmp_path: Path, node: str, store: Any, subjects: list[str]) -> None:
    answer = gxsim.lose(scenario(tmp_path, replicated(**store)), node)
    assert [note.subject for note in answer.beginning.notes if note.first] == subjects


def test_what_a_disk_with_unknown_claims_alone_holds_is_unknown(tmp_path: Path) -> None:
    model = {"growth": [{"name": "rows", "perDay": ["1Gi", "1Gi"], "ordinal": 0, **PG}]}
    assert math.isnan(first_level_bytes(gxsim.forecast(scenario(tmp_path, model), paths=100), "b"))


def test_the_chart_of_such_a_disk_says_unknown(tmp_path: Path) -> None:
    model = {"growth": [{"name": "rows", "perDay": ["1Gi", "1Gi"], "ordinal": 0, **PG}]}
    drawn = gxsim.forecast(scenario(tmp_path, model, disk=""), paths=100).plot()
    assert "with unknown disk growth" in drawn.legends[0].get_title().get_text()


@pytest.mark.slow
def test_a_full_volume_is_the_first_cause_of_what_ends_on_it(tmp_path: Path) -> None:
    rows = {"name": "rows", "level": ["31Gi", "31Gi"], "perDay": ["10Gi", "10Gi"], **PG}
    result = gxsim.run(on_network(scenario(tmp_path, {"growth": [rows]})))
    assert first(result, "failing", object="default/primary")["first_cause"].startswith("default/Volume/")
