"""The storage forecast: what fills each volume and disk, dates, backups, statements, and the command."""

import dataclasses
import json
import tracemalloc
from pathlib import Path
from unittest.mock import patch

import numpy as np
import pytest
from typer.testing import CliRunner

from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.fabric.inputs import input_table
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import Container
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup, Growth, HostGrowth, Series, StorageStatement
from gxsim.simulation.storage import growth_paths
from gxsim.simulation.storage.byte_format import format_byte_range, format_bytes_like, format_decimal_bytes, format_size
from gxsim.simulation.storage.estimates import check_statements
from gxsim.simulation.storage.forecast import (
    Forecast,
    estimate_moves,
    find_needed_resizes,
    forecast_plan,
    forecast_storage,
    restart_times_by_pvc,
)
from gxsim.simulation.storage.growth_drivers import (
    BackupCopies,
    DataSource,
    RandomDraws,
    count_series_targets,
    driver_levels,
    traffic_growths,
)
from gxsim.simulation.storage.plan import PlanScope, StoragePlan, StorageRow, build_storage_plan
from gxsim.simulation.storage.volume_locations import find_volume_locations
from gxsim.util.kernels.growth import accumulate_growth, backup_sizes, oldest_kept
from gxsim.util.rng import Streams
from tests.support.loading import scenario_case
from tests.support.messages import Like
from tests.support.model_builders import deployment, node, running, template

DAY_S, GB = 86_400.0, 1e9
DATABASE, DISK = "backend-mainnet/postgres-data-postgres-0", "srv1089618"


@pytest.fixture(scope="module")
def case() -> Case:
    return scenario_case("gx/node-loss")


@pytest.fixture(scope="module")
def state(case: Case) -> ClusterState:
    return build_initial_state(case, case.placement)[0]


def rows(growth: Growth) -> Model:
    return Model(growth=(growth,))


def growth(low: float, high: float, **given: object) -> Growth:
    named = {"name": "rows", "namespace": "backend-mainnet", "workload": "postgres", "ordinal": 0, "source": "test"}
    return Growth(**{**named, "per_day_bytes": (int(low), int(high)), **given})


def made(state: ClusterState, model: Model, **given: object) -> Forecast:
    return forecast_storage(state, model, Streams(1), **{"paths": 400, "horizon_days": 400, **given})


def row(found: Forecast, name: str) -> int:
    return [one.name for one in found.rows].index(name)


@pytest.mark.slow
def test_places_are_the_claims_that_one_node_holds(state: ClusterState) -> None:
    found = {place.claim: place for place in find_volume_locations(state)}
    database = found[DATABASE]
    assert (database.workload, database.ordinal, state.nodes[database.node].name) == ("postgres", 0, DISK)
    assert len(found) == 27
    assert not database.expansion.is_allowed


def test_a_fixed_rate_fills_a_claim_on_the_day_that_division_says(state: ClusterState) -> None:
    found = made(state, rows(growth(GB, GB)))
    at = row(found, DATABASE)
    assert found.dates[0, at].tolist() == [92.0] * 3  # 0.85 · 100 Gi / 1 GB = 91.3
    assert found.dates[1, at].tolist() == [108.0] * 3
    assert found.reached[1, at] == 1.0


@pytest.mark.slow
def test_a_range_gives_dates_at_the_quantiles_of_the_rate(state: ClusterState) -> None:
    found = made(state, rows(growth(GB, 2 * GB)), paths=20_000)
    dates = found.dates[1, row(found, DATABASE)]
    expected = 107.374 / np.array([1.9, 1.5, 1.1])
    assert np.allclose(dates, np.ceil(expected), atol=1)  # 20 000 paths: a day of spread


@pytest.mark.slow
def test_a_distribution_decides_how_far_dates_spread(state: ClusterState) -> None:
    width = {}
    for distribution in ("uniform", "triangular", "lognormal"):
        found = made(state, rows(growth(GB, 2 * GB, distribution=distribution)), paths=5000)
        early, _, late = found.dates[1, row(found, DATABASE)]
        width[distribution] = late - early
    assert width["triangular"] < width["uniform"] < width["lognormal"]


def test_a_lognormal_rate_cannot_be_nothing() -> None:
    with pytest.raises(ValueError, match=r"distribution: lognormal .*above 0"):
        growth(0, GB, distribution="lognormal")


def test_what_is_not_reached_within_the_horizon_has_no_date(state: ClusterState) -> None:
    found = made(state, rows(growth(GB, GB)), horizon_days=107)
    assert np.isinf(found.dates[1, row(found, DATABASE)]).all()
    assert found.reached[1, row(found, DATABASE)] == 0.0


def test_retention_stops_growth(state: ClusterState) -> None:
    found = made(state, rows(growth(GB, GB, retention_s=90 * DAY_S)))
    assert found.levels_bytes[row(found, DATABASE), -1].tolist() == [90 * GB] * 3


@pytest.mark.slow
def test_entries_of_one_name_grow_alike_and_others_do_not(state: ClusterState) -> None:
    everywhere = {"namespace": "fabric", "ordinal": None}
    ledgers = tuple(
        growth(GB, 3 * GB, name="ledger", workload=pattern, **everywhere) for pattern in ("orderer*", "peer*")
    )
    together = made(state, Model(growth=ledgers), paths=4000)
    apart = made(state, Model(growth=(ledgers[0], dataclasses.replace(ledgers[1], name="other"))), paths=4000)
    cluster = row(together, "cluster")
    width = [float(np.ptp(found.levels_bytes[cluster, -1])) for found in (together, apart)]
    assert width[0] == pytest.approx(9 * 0.8 * 2 * GB * 400, rel=0.05)  # nine ledgers, P10 to P90 of an even range
    assert width[1] < 0.9 * width[0]


def test_a_node_holds_the_sum_of_its_volumes_and_of_what_lies_outside_them(state: ClusterState) -> None:
    host = HostGrowth(name="images", level_bytes=(7, 7), source="test")
    logs = HostGrowth(name="logs", each="container", level_bytes=(10, 10), source="test")
    planned = build_storage_plan(
        state, Model(growth=(growth(5, 5),), host_growth=(host, logs)), RandomDraws(Streams(1), 3)
    )
    drivers = driver_levels(planned.drivers, np.array([0.0, 1.0]), slice(0, 3))
    filled = np.einsum("rd,dpt->rpt", planned.weights, drivers)
    by_name = dict(zip([one.name for one in planned.rows], filled[:, 0, 1], strict=True))
    containers = sum(len(state.templates[t].containers) for t in state.pod_template)
    assert by_name["srv1117946"] < by_name["srv1092158"]
    assert by_name["cluster"] == 5 + 4 * 7 + 10 * containers
    assert by_name["cluster"] == sum(by_name[node.name] for node in state.nodes)


def test_a_disk_names_first_what_grows_fastest_on_it(state: ClusterState) -> None:
    rates = {"images": 1, "logs": 30, "cache": 7}
    hosts = tuple(HostGrowth(name=name, per_day_bytes=(rate, rate), source="test") for name, rate in rates.items())
    planned = build_storage_plan(state, Model(host_growth=hosts), RandomDraws(Streams(1), 3))
    assert {row.holds for row in planned.rows if row.kind == "node"} == {("logs", "cache", "images")}


def test_a_cluster_without_nodes_stores_nothing() -> None:
    system = HostGrowth(name="system", level_bytes=(3, 10), source="chosen")
    found = build_storage_plan(ClusterState(Cluster()), Model(host_growth=(system,)), RandomDraws(Streams(1), 3))
    assert [row.name for row in found.rows] == ["cluster"]


def test_copies_lie_in_their_reserved_space_and_on_the_node(state: ClusterState) -> None:
    backup = Backup(
        name="dump",
        namespace="backend-mainnet",
        workload="postgres",
        every_s=DAY_S,
        keep=3,
        restore_s=(0, 0),
        size_ratio=(0.5, 0.5),
        reserved_bytes=1000,
        source="test",
    )
    found = made(state, dataclasses.replace(rows(growth(100, 100)), backups=(backup,)), horizon_days=30)
    copies = row(found, f"{DATABASE} (dump)")
    assert found.levels_bytes[copies, -1, 1] == 0.5 * 100 * (30 + 29 + 28)
    assert found.levels_bytes[row(found, DISK), -1, 1] == 100 * 30 + 0.5 * 100 * (30 + 29 + 28)
    beside = dataclasses.replace(backup, reserved_bytes=None)
    found = made(state, dataclasses.replace(rows(growth(100, 100)), backups=(beside,)), horizon_days=30)
    assert found.levels_bytes[row(found, DATABASE), -1, 1] == 100 * 30 + 0.5 * 100 * (30 + 29 + 28)


def test_copies_off_the_node_and_of_what_they_leave_out_take_nothing(state: ClusterState) -> None:
    backup = Backup(
        name="dump",
        namespace="backend-mainnet",
        workload="postgres",
        every_s=DAY_S,
        keep=3,
        restore_s=(0, 0),
        source="t",
    )
    away = dataclasses.replace(rows(growth(100, 100)), backups=(dataclasses.replace(backup, off_node=True),))
    unsaved = dataclasses.replace(rows(growth(100, 100, saved=False)), backups=(backup,))
    for model in (away, unsaved):
        found = made(state, model, horizon_days=30)
        assert found.levels_bytes[row(found, DISK), -1, 1] == 3000
    found = made(state, away, horizon_days=30)
    elsewhere = row(found, "copies away from the nodes")
    assert found.levels_bytes[elsewhere, -1, 1] == 100 * (30 + 29 + 28)
    assert np.isinf(found.dates[:, elsewhere]).all()


def test_growth_from_the_traffic_is_bytes_per_write_times_writes(case: Case, state: ClusterState) -> None:
    entry = growth(1, 1, per_write_bytes=(1000, 1000))
    model = dataclasses.replace(rows(entry), populations=case.model.populations, paths=case.model.paths)
    found = made(state, model, from_traffic=True, horizon_days=10)
    assert found.levels_bytes[row(found, DATABASE), -1, 1] == pytest.approx(10 * 36.0 * DAY_S * 1000)


def test_growth_given_per_write_alone_follows_the_traffic_unasked(case: Case, state: ClusterState) -> None:
    entry = growth(0, 0, per_write_bytes=(1000, 1000))
    model = dataclasses.replace(rows(entry), populations=case.model.populations, paths=case.model.paths)
    found = made(state, model, horizon_days=10)
    assert found.levels_bytes[row(found, DATABASE), -1, 1] == pytest.approx(10 * 36.0 * DAY_S * 1000)


def test_growth_per_write_follows_the_mean_rather_than_the_peak(case: Case, state: ClusterState) -> None:
    model = dataclasses.replace(case.model, growth=(growth(0, 0, per_write_bytes=(1000, 1000)),), backups=())
    levels = made(state, model, horizon_days=10)
    assert levels.levels_bytes[row(levels, DATABASE), -1, 1] == pytest.approx(10 * 0.25 * DAY_S * 1000)


def test_growth_per_day_and_per_write_agree_in_the_bundled_cluster(case: Case) -> None:
    couplings = traffic_growths(case.model)
    assert {coupling.growth.name for coupling in couplings} == {"ledger", "state", "transactions"}
    for coupling in couplings:
        assert sum(coupling.by_traffic_bytes) == pytest.approx(sum(coupling.growth.per_day_bytes), rel=0.01)
    (inputs,) = input_table(case.model, case.model.ledgers).rows()
    assert (inputs["writes_per_s"], inputs["contradicted_by"]) == (pytest.approx(36), "")


def test_growth_per_write_alone_needs_paths_that_write(state: ClusterState) -> None:
    with pytest.raises(ScenarioError, match=r"^growth rows: .*perDay$"):
        made(state, rows(growth(0, 0, per_write_bytes=(1000, 1000))))


def test_what_is_stated_and_what_the_traffic_makes_of_it_stand_side_by_side(case: Case) -> None:
    told = {one.growth.name: one for one in traffic_growths(case.model)}
    assert told["ledger"].by_traffic_bytes == (86_400_000, 216_000_000)
    assert told["ledger"].growth.per_day_bytes == (100_000_000, 200_000_000)


@pytest.mark.slow
def test_the_same_seed_gives_the_same_forecast(case: Case, state: ClusterState) -> None:
    one, other = (forecast_storage(state, case.model, Streams(7), paths=300, horizon_days=200) for _ in range(2))
    assert np.array_equal(one.levels_bytes, other.levels_bytes)
    assert np.array_equal(one.dates, other.dates)


def test_another_entry_does_not_shift_the_draws_of_the_first(state: ClusterState) -> None:
    first = rows(growth(GB, 2 * GB))
    second = growth(GB, 5 * GB, name="other", workload="redis", ordinal=None)
    alone, beside = made(state, first), made(state, dataclasses.replace(first, growth=(second, *first.growth)))
    assert np.array_equal(alone.levels_bytes[row(alone, DATABASE)], beside.levels_bytes[row(beside, DATABASE)])


def test_a_purchase_is_due_at_the_cautious_date_and_lasts_to_the_horizon(state: ClusterState) -> None:
    bought = find_needed_resizes(made(state, rows(growth(GB, GB))), {DATABASE: 8.0})
    assert [one.row.name for one in bought] == [DATABASE]
    assert bought[0].by_days == 92
    assert bought[0].needed_bytes == pytest.approx(400 * GB / 0.85)
    assert bought[0].move is not None
    assert bought[0].move.downtime_s == pytest.approx((92 * GB / 500e6 + 8.0, 92 * GB / 100e6 + 8.0))


def test_a_move_takes_the_copy_of_the_level_and_a_restart(state: ClusterState) -> None:
    found = estimate_moves(made(state, rows(growth(GB, GB))), {DATABASE: 8.0}, days=100.0)
    assert len(found) == 27  # every volume is local, so none can be expanded
    assert (found[0].claim, found[0].level_bytes) == (DATABASE, pytest.approx(100 * GB))
    assert found[0].copy_s == pytest.approx((200.0, 1000.0))
    assert np.isnan(found[-1].downtime_s).all()  # no growth says what it holds


def test_the_restart_of_a_pod_is_what_its_timings_say(case: Case, state: ClusterState) -> None:
    found = restart_times_by_pvc(state, case.model)
    assert found[DATABASE] == 2.0 + case.model.kubelet.start_s + 3.0  # stop and ready of the model's app: postgres
    assert len(found) == 27


def test_a_node_shows_what_its_claims_promise_beside_its_disk(state: ClusterState, case: Case) -> None:
    found = made(state, case.model, paths=100)
    promised = {one.name: one.promised_bytes / 2**30 for one in found.rows if one.kind == "node"}
    # The claims of the documented placement, and 50Gi for dumps beside the only database that is written to.
    assert promised == {"srv1089618": 490.0, "srv1089624": 480.0, "srv1092158": 540.0, "srv1117946": 0.0}


def test_a_statement_about_what_is_only_partly_there_is_not_judged(state: ClusterState, case: Case) -> None:
    both = ("backend-mainnet", "backend-testnet")
    model = dataclasses.replace(case.model, storage_statements=(said("claims", namespaces=both, amount_bytes=(1, 1)),))
    assert check_statements(state, model)[0].arithmetic == Like("not fully deployed...")


def test_a_forecast_needs_some_growth(state: ClusterState) -> None:
    with pytest.raises(ScenarioError, match="no growth"):
        made(state, Model())


@pytest.mark.parametrize(("each", "series"), [("node", 2), ("pod", 3), ("container", 6), ("target", 7)])
def test_series_grow_with_what_they_are_for(each: str, series: int) -> None:
    pod = template("web", 100, 64, containers=(Container(name="web"), Container(name="exporter")))
    there = running(Cluster(nodes=(node("a"), node("b")), workloads=(deployment("web", 3, pod),)))
    assert count_series_targets(there, Series(job="any", each=each, targets=7, count=(1, 1), source="test")) == series


# ---- statements -----------------------------------------------------------------------------------------------------


def said(figure: str, **given: object) -> StorageStatement:
    return StorageStatement(text="stated", figure=figure, source="test", **given)


@pytest.mark.parametrize(
    ("statement", "verdict", "arithmetic"),
    [
        (
            said("growth", names=("rows",), amount_bytes=(15_000_000_000, 20_000_000_000)),
            "contradicted",
            "(rows 1–2 GB) per day × 30.44 days = 30.4–60.9 GB",
        ),
        (
            said("growth", names=("rows",), amount_bytes=(30_000_000_000, 70_000_000_000)),
            "holds",
            "(rows 1–2 GB) per day × 30.44 days = 30.4–60.9 GB",
        ),
        (
            said("growth", names=("rows",), amount_bytes=(50_000_000_000, 70_000_000_000)),
            "depends",
            "(rows 1–2 GB) per day × 30.44 days = 30.4–60.9 GB",
        ),
        (
            said("fits", names=("rows",), amount_bytes=(0, 150_000_000_000)),
            "depends",
            "rows 1–2 GB per day × 91 days = 91–182 GB",
        ),
        (
            said("claims", namespaces=("backend-mainnet",), amount_bytes=(360 * 2**30, 360 * 2**30)),
            "holds",
            "3 × 100Gi + 3 × 20Gi = 360Gi = 387 GB",
        ),
        (
            said("claimsShare", namespaces=("backend-mainnet",), share=(0.3, 0.3)),
            "contradicted",
            "3 × 100Gi + 3 × 20Gi = 387 GB, of 4 TB of disks",
        ),
        (
            said("claims", namespaces=("nowhere",), amount_bytes=(1, 1)),
            "depends",
            Like("not fully deployed..."),
        ),
        (said("reach", names=("dump",), time_s=(30 * DAY_S, 30 * DAY_S)), "contradicted", "30 copies × 6h = 7d12h"),
        (
            said("fits", names=("dump",), amount_bytes=(0, 50 * 2**30)),
            "contradicted",
            "30 copies × 0.25–0.5 × 91–182 GB of data = 0.682–2.73 TB",
        ),
    ],
)
def test_a_statement_is_judged_with_its_arithmetic(
    state: ClusterState, statement: StorageStatement, verdict: str, arithmetic: str
) -> None:
    backup = Backup(
        name="dump",
        namespace="backend-mainnet",
        workload="postgres",
        every_s=6 * 3600.0,
        keep=30,
        restore_s=(0, 0),
        size_ratio=(0.25, 0.5),
        source="test",
    )
    model = rows(growth(GB, 2 * GB, retention_s=90 * DAY_S))
    model = dataclasses.replace(model, backups=(backup,), storage_statements=(statement,))
    (finding,) = check_statements(state, model)
    assert (finding.verdict, finding.arithmetic) == (verdict, arithmetic)


def test_amounts_are_written_in_decimal_units() -> None:
    assert [format_decimal_bytes(x) for x in (0, 999, 1500, 63.7e9, 999.6e9, 1.31e12)] == [
        "0 B",
        "999 B",
        "1.5 kB",
        "63.7 GB",
        "1 TB",
        "1.31 TB",
    ]
    assert format_byte_range(63.7e9, 109.2e9) == "63.7–109 GB"
    assert format_byte_range(5e6, 5e6) == "5 MB"
    assert format_byte_range(167.1 * 2**30, 167.2 * 2**30, like=400 * 2**30) == "167Gi"


def test_a_range_the_wrong_way_round_is_refused() -> None:
    with pytest.raises(ValueError, match=r"^perDay: .*\[5, 1\]$"):
        growth(5, 1)


def test_a_statement_without_its_figure_is_refused() -> None:
    with pytest.raises(ValueError, match=r"^figure reach .*'time'$"):
        said("reach", names=("dump",))


# ---- the verb -------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_verb_writes_a_document_and_a_picture(tmp_path: Path) -> None:
    picture = tmp_path / "levels.svg"
    arguments = ["forecast", "gx/node-loss", "--paths", "100", "--horizon", "90d", "--plot", str(picture), "-o", "json"]
    done = CliRunner().invoke(app, arguments)
    assert done.exit_code == 0, done.output
    tables = json.loads(done.output)["tables"]
    disks = tables["disks"]["columns"]
    assert min(zip(map(float, disks["p50_full_days"]), disks["name"], strict=True))[1].endswith("(pg_dump)")
    assert {"purchases", "statements", "exposures", "second_losses"} <= tables.keys()
    assert "<svg" in picture.read_text()


@pytest.mark.slow
def test_a_horizon_that_is_no_duration_is_refused() -> None:
    done = CliRunner().invoke(app, ["forecast", "gx/node-loss", "--horizon", "soon"])
    assert str(done.exception) == Like("--horizon: ...'soon'")


def many_volumes(count: int, paths: int, trend: tuple[float, float] = (0.0, 0.0)) -> StoragePlan:
    """Volumes that each grow and are copied by drivers of their own, and the sum of them all."""
    draws, none = RandomDraws(Streams(1), paths), np.zeros(paths)
    sources = [
        DataSource(
            name=f"rows {i}",
            per_day=draws.between(f"rows {i}", (1e6, 9e6)),
            trend=draws.between(f"trend {i}", trend),
            level=none,
        )
        for i in range(count)
    ]
    copies = [
        BackupCopies(name="dump", of=((i, 1.0),), every_days=1, keep=2, ratio=none + 1, away=False)
        for i in range(count)
    ]
    volumes = [
        StorageRow(name=f"{i}", kind="volume", node="", workload="", size_bytes=4e8, holds=("rows",))
        for i in range(count)
    ]
    weights = np.hstack([np.eye(count), np.eye(count)])
    return StoragePlan(
        rows=(*volumes, dataclasses.replace(volumes[0], name="all", size_bytes=count * 4e8)),
        drivers=(*sources, *copies),
        weights=np.vstack([weights, weights.sum(axis=0)]),
        lead_days=3,
    )


@pytest.mark.slow
@pytest.mark.parametrize(("trend", "block_bytes", "blocks"), [((0.0, 0.0), 2**17, 3.5), ((0.0, 0.01), 2**18, 4.5)])
def test_a_forecast_holds_no_more_than_its_blocks(monkeypatch: pytest.MonkeyPatch, trend, block_bytes, blocks) -> None:
    planned = many_volumes(16, 1000, trend)  # the daily levels of its drivers take 2**23 bytes
    whole = forecast_plan(planned, 30, 1000)
    monkeypatch.setattr(growth_paths, "BLOCK_BYTES", block_bytes)
    tracemalloc.start()
    try:
        in_blocks = forecast_plan(planned, 30, 1000)
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < blocks * block_bytes
    for name in ("levels_bytes", "dates", "reached"):
        assert np.array_equal(getattr(in_blocks, name), getattr(whole, name))


@pytest.mark.parametrize(("trend", "curves"), [((0.01, 0.01), 1), ((0.0, 0.01), 200)])
def test_copies_that_many_rows_share_are_worked_out_once(trend, curves) -> None:
    planned = many_volumes(2, 100, trend)
    weights = np.arange(1.0, 10.0)[:, None] * [1, 2, 3, 0] + [0, 0, 0, 1]
    planned = dataclasses.replace(planned, rows=planned.rows[:1] * 9, weights=weights)
    alone = [forecast_plan(planned.select_rows([row]), 100, 100) for row in range(9)]
    with patch.object(growth_paths, "backup_sizes", wraps=backup_sizes) as computed:
        found = forecast_plan(planned, 100, 100)
    assert sum(len(call.args[0]) for call in computed.call_args_list) == curves
    assert np.array_equal(found.levels_bytes, np.concatenate([each.levels_bytes for each in alone]))
    assert np.array_equal(found.dates, np.concatenate([each.dates for each in alone], axis=1))


def test_rows_that_fill_alike_are_worked_out_once() -> None:
    planned = many_volumes(2, 100)
    with patch.object(growth_paths, "first_days_at_limit", wraps=growth_paths.first_days_at_limit) as searched:
        found = forecast_plan(planned.select_rows([0, 1] * 50), 30, 100)
    assert searched.call_count == 2
    assert np.array_equal(found.dates[:, -2:], forecast_plan(planned, 30, 100).dates[:, :2])


def random_plan(rng: np.random.Generator, paths: int) -> StoragePlan:
    sources = [
        DataSource(
            name=f"source {i}",
            per_day=rng.uniform(0, 2, paths),
            trend=rng.uniform(*rng.choice([(0, 0), (0.01, 0.01), (-0.02, 0.02)]), paths),
            level=rng.uniform(0, rng.choice([0, 30]), paths),
            age_days=rng.choice([0, 4.5]),
            retention_days=rng.choice([None, 20]),
            purge_days=rng.choice([1, 7]),
        )
        for i in range(4)
    ]
    copies = [
        BackupCopies(
            name="dump", of=((i, 1.0), (3, 2.0)), every_days=every, keep=3, ratio=rng.random(paths), away=False
        )
        for i, every in enumerate((0.25, 1, 7))
    ]
    rows = [
        StorageRow(name=f"{i}", kind="volume", node="", workload="", size_bytes=size, holds=("data",))
        for i, size in enumerate(rng.uniform(50, 900, rng.integers(1, 8)))
    ]
    weights = rng.choice([0, 0, 1, 2.5], (len(rows), 7))
    return StoragePlan(rows=tuple(rows), drivers=(*sources, *copies), weights=weights, lead_days=28)


def levels_path_by_path(planned: StoragePlan, horizon_days: int) -> np.ndarray:
    """Compute the (rows, paths, days) levels without sharing any curve."""
    days, levels = np.arange(-planned.lead_days, horizon_days + 1.0), []
    for driver in planned.drivers:
        if isinstance(driver, DataSource):
            cut = oldest_kept(days, driver.retention_days, driver.purge_days)
            grown, purged = (accumulate_growth(driver.per_day, driver.trend, to, driver.age_days) for to in (days, cut))
            levels.append(grown - purged + driver.level[:, None])
        else:
            data = sum(levels[source] * times for source, times in driver.of)
            levels.append(backup_sizes(data, days, every=driver.every_days, keep=driver.keep) * driver.ratio[:, None])
    return np.einsum("rd,dpt->rpt", planned.weights, levels)[:, :, planned.lead_days :]


@pytest.mark.parametrize("seed", range(12))
def test_shared_curves_agree_with_computing_every_path_and_day(seed: int) -> None:
    paths, quantiles = growth_paths.DRAWN_PATHS_AT_ONCE + 1, (0.1, 0.5, 0.9)
    planned = random_plan(np.random.default_rng(seed), paths)
    forecast = forecast_plan(planned, 100, paths)
    for index, levels in enumerate(levels_path_by_path(planned, 100)):
        shown = np.quantile(levels[:, forecast.shown_days], quantiles, axis=0).T
        assert forecast.levels_bytes[index] == pytest.approx(shown, rel=1e-10)
        for limit, share in enumerate((0.85, 1.0)):
            met = levels >= share * planned.rows[index].size_bytes
            days = np.where(met.any(axis=1), met.argmax(axis=1), np.inf)
            assert np.array_equal(forecast.dates[limit, index], np.quantile(days, quantiles, method="inverted_cdf"))
            assert forecast.reached[limit, index] == met.any(axis=1).mean()


def test_the_plan_of_one_node_has_the_rows_that_the_whole_has_for_it(case: Case, state: ClusterState) -> None:
    disks = PlanScope.from_state(state)
    around = disks.narrow_to(next(place for place in disks.locations if place.claim == DATABASE))
    whole, part = (
        build_storage_plan(state, case.model, RandomDraws(Streams(1), 100), disks=planned)
        for planned in (disks, around)
    )
    there = [[i for i, one in enumerate(planned.rows) if one.node == DISK] for planned in (whole, part)]
    found = [
        forecast_plan(planned.select_rows(rows), 400, 100) for planned, rows in zip((whole, part), there, strict=True)
    ]
    assert {one.node for one in part.rows} == {DISK, ""}
    assert found[0].rows == found[1].rows
    assert np.array_equal(found[0].dates, found[1].dates, equal_nan=True)


@pytest.mark.parametrize(
    ("size_bytes", "expected"),
    [(50 * 2**30, "50Gi"), (104_845_292 * 2**10, "100Gi"), (1e12, "1 TB"), (2048e9, "2.05 TB"), (np.nan, "unknown")],
)
def test_a_size_keeps_the_units_that_it_was_written_in(size_bytes, expected):
    assert format_size(size_bytes) == expected


def test_usage_has_the_units_of_the_size_that_it_is_compared_with():
    assert [format_bytes_like(12e9, size) for size in (50 * 2**30, 50e9, np.inf)] == ["11.2Gi", "12 GB", "12 GB"]
    assert format_byte_range(2**29, 3 * 2**30, like=50 * 2**30) == "512Mi–3Gi"
    assert format_bytes_like(np.nan, 50 * 2**30) == "unknown"
