"""Benchmark storage forecasts of 10,000 growth paths over three years at daily resolution."""

import numpy as np
import pytest
from pytest_benchmark.fixture import BenchmarkFixture

from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.inputs.case import load
from gxsim.simulation.storage.forecast import forecast_plan, forecast_storage
from gxsim.simulation.storage.growth_drivers import DataSource
from gxsim.simulation.storage.plan import StoragePlan, StorageRow
from gxsim.util.rng import Streams

DAYS, PATHS, DRIVERS = 1096, 10_000, 12


def build_plan(volumes: int) -> StoragePlan:
    """Build *volumes* volumes of distinct sizes, each filled by two growth drivers.

    Every fourth driver has a trend, and every second one a retention period.
    """
    rng = np.random.default_rng(1)
    sources = tuple(
        DataSource(
            name=f"driver {i}",
            per_day=rng.uniform(1e8, 2e8, PATHS),
            trend=rng.uniform(0, 1e-3, PATHS) if i % 4 == 0 else np.zeros(PATHS),
            level=np.zeros(PATHS),
            retention_days=90.0 if i % 2 else None,
        )
        for i in range(DRIVERS)
    )
    weights = np.zeros((volumes, DRIVERS))
    for row in weights:
        row[rng.choice(DRIVERS, 2, replace=False)] = 1.0
    rows = tuple(
        StorageRow(name=f"volume {i}", kind="volume", node="", workload="", size_bytes=3e11 + i, holds=("data",))
        for i in range(volumes)
    )
    return StoragePlan(rows=rows, drivers=sources, weights=weights)


@pytest.mark.parametrize("volumes", [6, 60, 600])
def test_ten_thousand_paths_over_three_years(benchmark: BenchmarkFixture, volumes: int) -> None:
    planned = build_plan(volumes)
    result = benchmark.pedantic(forecast_plan, (planned, DAYS, PATHS), rounds=2 if volumes > 60 else 4, warmup_rounds=1)
    assert result.reached.shape == (2, volumes)


def test_gx_cluster(benchmark: BenchmarkFixture) -> None:
    case = load("gx/node-loss")
    state, _ = build_initial_state(case, case.placement)
    result = benchmark.pedantic(lambda: forecast_storage(state, case.model, Streams(1)), rounds=3, warmup_rounds=1)
    assert np.isfinite(result.dates).any()
