"""Published Fabric measurements: converting a row to a channel, agreement with gxsim, and the fitted costs.

The table is not part of this project. It is used in place if it is present.
"""

import csv
import runpy
from dataclasses import asdict, replace
from functools import cache
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec import structs

from gxsim.commands.studies.validate.conformance import validate
from gxsim.commands.studies.validate.conformance.components import fabric_performance
from gxsim.commands.studies.validate.conformance.components.fabric_performance import (
    FAMILY,
    RELATIONS,
    check_relations,
    check_row,
    parse_measurement,
)
from gxsim.commands.studies.validate.conformance.components.fabric_performance_rows import (
    SETUP,
    BenchmarkTrial,
    PublishedMeasurement,
    build_trial,
    exclusion_reason,
    simulate_trial,
    trial_capacity,
)
from gxsim.fabric import capacity
from gxsim.fabric.peer_costs import ENVELOPE_BYTES, FITTED, compute_peer_work
from gxsim.model.spec.ledger import CACHED, COUCHDB, LedgerCosts
from tests.support.paths import ROOT

pytestmark = pytest.mark.every_case

TABLE = ROOT.parent / "shared/truth/fabric_performance/results.csv"
needs_table = pytest.mark.skipif(not TABLE.exists(), reason="the published measurements are not beside this checkout")
CELLS = {"fabric_version": "2.2", "phase": "all", "logical_cpus": "8", "achieved_tps": "1500"}
check_row_once = cache(check_row)


def row(**cells: object) -> PublishedMeasurement:
    return parse_measurement(CELLS | {name: str(cell) for name, cell in cells.items()})


def trial(**cells: object) -> BenchmarkTrial:
    return build_trial(row(**cells))


@pytest.fixture(scope="module")
def script() -> SimpleNamespace:
    return SimpleNamespace(**runpy.run_path(str(ROOT / "benchmarks/fit_ledger.py")))


# ---- rows -----------------------------------------------------------------------------------------------------------


def test_source_and_date_decide_nothing() -> None:
    assert row(source="caliper", date="2019") == row()


@pytest.mark.parametrize(
    ("cells", "field", "value"),
    [
        ({"state_database": "couchdb 3.1"}, "state_database", COUCHDB),
        ({"disk": "SSD behind RAID controller"}, "peer_disk", CACHED),
        ({"organisations": 4, "endorsements": 3}, "endorsements", 3),
        ({"organisations": 5, "endorsements": 2}, "endorsements", 2),
        ({"organisations": 5}, "endorsements", 3),
        ({}, "batch_timeout_s", 0.25),
        ({"max_message_count": 10}, "batch_timeout_s", 2.0),
        ({"note": "blocks of 100 to 500"}, "max_message_count", 500),
        ({"note": "blocks of 4 MB"}, "preferred_max_bytes", 4 * 1024**2),
        ({"note": "200 workers, gateway limit 20000"}, "gateway_limit", 20_000),
        ({"in_flight": 100}, "waits_for_commit", True),
    ],
)
def test_columns_and_note_set_the_ledger(cells: dict, field: str, value: object) -> None:
    assert getattr(trial(**cells).channel.ledger, field) == value


@pytest.mark.parametrize(
    ("cells", "burst"),
    [
        ({"submitted_tps": 1500, "note": "Go chaincode, 200 workers"}, 200),
        ({"submitted_tps": 1500}, 1),
        ({"in_flight": 100, "note": "200 workers"}, 1),
    ],
)
def test_workers_at_a_fixed_rate_send_at_the_same_time(cells: dict, burst: int) -> None:
    assert trial(**cells).burst == burst


@pytest.mark.parametrize(
    "cells",
    [
        {"fabric_version": "1.0.5"},
        {"machines": 1},
        {"machines": 2, "peers": 8},
        {"note": "JavaScript chaincode"},
        {"note": "1 of the 2 peers have 2 CPUs"},
        {"in_flight": 10},
    ],
    ids=str,
)
def test_conditions_of_a_measurement_cost_capacity(cells: dict) -> None:
    assert trial_capacity(trial(**cells)) < 0.7 * trial_capacity(trial())


@pytest.mark.parametrize(
    ("cells", "reason"),
    [
        ({"fabric_version": "0.6"}, "release"),
        ({"fabric_version": "1.x"}, "release"),
        ({"fabric_version": "2.2 + state in memory"}, "release"),
        ({"phase": "order"}, "phase"),
        ({"state_database": "RocksDB"}, "state database"),
        ({"logical_cpus": ""}, "neither CPUs nor block size"),
        ({"achieved_tps": "", "latency_avg_s": 3}, "no rate"),
        ({"achieved_tps": "", "latency_avg_s": 3, "submitted_tps": 150, "note": "above saturation"}, "no rate"),
    ],
)
def test_a_row_without_stated_conditions_is_left_out_with_its_reason(cells: dict, reason: str) -> None:
    assert reason in exclusion_reason(row(**cells))


@pytest.mark.parametrize(
    "cells",
    [
        {"fabric_version": "v1.1.0-preview", "latency_median_s": 0.5, "submitted_tps": 1500},
        {"fabric_version": "2.x", "organisations": 100, "peers": 300, "note": "325 channels"},
        {"fabric_version": "3.0", "logical_cpus": 0.5, "payload_bytes": 1e7, "keys_written": 1000},
        {"phase": "commit", "endorsements": 3, "latency_avg_s": 0.1},
        {"phase": "query", "endorsements": 0, "in_flight": 1, "latency_avg_s": 0.1},
        {"phase": "", "logical_cpus": "", "max_message_count": 1, "in_flight": 1, "latency_avg_s": 0.1},
    ],
    ids=str,
)
def test_rows_unlike_the_published_ones_have_a_rate_and_a_latency(cells: dict) -> None:
    outcome = simulate_trial(trial(**{"submitted_tps": 10} | cells))
    assert not exclusion_reason(row(**cells))
    assert min(trial_capacity(trial(**cells)), outcome.rate, outcome.latency_s) > 0


@pytest.mark.parametrize(("factor", "agrees"), [(0.6, False), (0.7, True), (1.4, True), (1.6, False)])
def test_a_rate_agrees_within_a_factor_of_one_and_a_half(factor: float, agrees: bool) -> None:
    assert check_row("", row(achieved_tps=factor * trial_capacity(trial()))).agreed == agrees


@pytest.mark.parametrize(("latency_s", "agrees"), [(0.2, False), (0.5, True), (1.2, False)])
def test_a_latency_at_a_stated_load_agrees_within_a_factor_of_two(latency_s: float, agrees: bool) -> None:
    light = row(submitted_tps=20, achieved_tps=20, max_message_count=100, batch_timeout_s=1, latency_avg_s=latency_s)
    assert check_row("", light).agreed == agrees


@pytest.mark.slow
def test_a_cell_that_cannot_be_read_fails_its_row_alone(tmp_path: Path) -> None:
    with (tmp_path / "other.csv").open("w", newline="") as file:
        csv.writer(file).writerows([CELLS, CELLS.values(), (CELLS | {"logical_cpus": "many"}).values()])
    rows, _ = validate(tmp_path)
    assert (rows.name, rows.checks, rows.agreed) == ("fabric performance", 2, 1)
    assert (rows.worst[0].check, rows.worst[0].detail.split(":")[0]) == ("row 2", "logical_cpus")


def test_couchdb_stores_no_bytes_of_the_envelope() -> None:
    ledger = trial(state_database=COUCHDB, keys_written=0).channel.ledger
    assert LedgerCosts().transaction_bytes == ENVELOPE_BYTES
    assert compute_peer_work(ledger, FITTED, 1.0).database_s == FITTED.couchdb_s


# ---- relations ------------------------------------------------------------------------------------------------------


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", RELATIONS)
def test_each_relation_holds(name: str) -> None:
    assert not [str(figure) for figure in RELATIONS[name]() if not figure.holds]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cost", "factor", "relation"),
    [
        ("commit_s", 1.5, 1),
        ("block_s", 2, 2),
        ("couchdb_s_per_key", 0.5, 3),
        ("commit_s_per_byte", 4, 4),
        ("validate_s_per_endorsement", 4, 5),
        ("block_s", 40, 6),
        ("cached_block_s", 200, 7),
        ("validate_s", 10, 8),
    ],
)
def test_a_wrong_cost_breaks_its_relation(
    monkeypatch: pytest.MonkeyPatch, cost: str, factor: float, relation: int
) -> None:
    wrong = replace(FITTED, **{cost: factor * getattr(FITTED, cost)})
    monkeypatch.setattr(fabric_performance, "build_trial", lambda one: build_trial(one, wrong))
    name = list(RELATIONS)[relation - 1]
    monkeypatch.setattr(fabric_performance, "RELATIONS", {name: RELATIONS[name]})
    assert [check.agreed for check in check_relations()] == [False]


# ---- the published table --------------------------------------------------------------------------------------------


@needs_table
@pytest.mark.slow
def test_the_published_rows_agree_as_the_documentation_says(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fabric_performance, "check_row", check_row_once)
    rows, relations = validate(TABLE)
    assert rows.good
    assert (relations.checks, relations.agreed) == (8, 8)
    assert f"{rows.agreed} of {rows.checks} benchmarks agree" in (ROOT / "docs/concepts/accuracy.md").read_text()


@pytest.mark.slow
@needs_table
def test_the_quarter_that_is_kept_away_from_the_fit_agrees_by_itself(script: SimpleNamespace) -> None:
    rows = [one for one in script.read_measurements(TABLE) if one.is_held_out and not exclusion_reason(one.row)]
    assert len(rows) == 68
    assert sum(check_row_once(f"row {one.number}", one.row).agreed for one in rows) >= FAMILY.bound * len(rows)


@needs_table
@pytest.mark.parametrize(
    ("release", "note", "agreed"), [("2.5", "200 workers", [True, True]), ("2.4", "150 workers", [True])]
)
def test_read_write_rows_agree_with_the_inferred_conditions(
    script: SimpleNamespace, release: str, note: str, agreed: list[bool]
) -> None:
    """The docstring of benchmarks/fit_ledger.py derives the block size and the workers."""
    rows = [
        structs.replace(measurement.row, max_message_count=50, note=note)
        for measurement in script.read_measurements(TABLE)
        if measurement.row.fabric_version == release and measurement.row.workload.startswith("read and write")
    ]
    assert [check_row("", inferred).agreed for inferred in rows] == agreed


@needs_table
@pytest.mark.slow
def test_the_script_gives_the_constants_without_the_quarter(script: SimpleNamespace) -> None:
    """The spreads take a further fit for each source; ``make fit`` prints them."""
    constants = script.fit(script.usable(script.read_measurements(TABLE)))
    known = {name: value for name, value in (asdict(FITTED) | asdict(SETUP)).items() if not name.endswith("_spread")}
    assert constants == pytest.approx(known, rel=0.01, abs=0)


@pytest.mark.slow
@needs_table
def test_the_conditions_that_count_as_measured_are_those_of_the_rows(script: SimpleNamespace) -> None:
    rows = [
        one.row
        for one in script.read_measurements(TABLE)
        if not exclusion_reason(one.row) and not one.row.missing_optimizations
    ]
    assert max(one.release for one in rows) == capacity.NEWEST
    assert max(one.release for one in rows if one.state_database == COUCHDB) == capacity.NEWEST_WITH_COUCHDB
    assert max(one.logical_cpus or 0 for one in rows) == capacity.MAX_CPUS
    assert max(one.keys for one in rows) == capacity.MAX_KEYS
    assert max(one.endorsements or 0 for one in rows) == capacity.MAX_ENDORSEMENTS
    assert ENVELOPE_BYTES + max(one.payload_bytes or 0 for one in rows) == pytest.approx(capacity.MAX_BYTES, rel=0.02)
