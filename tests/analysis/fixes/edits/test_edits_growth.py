"""Growth adds about as much demand as its rate."""

import math
from fractions import Fraction

import numpy as np
import pytest

import gxsim
from gxsim.analysis.fixes.edits.replica_growth import grow_replicas
from tests.support import builders


@pytest.mark.parametrize(
    ("replicas", "cpu_milli", "factor", "expected"),
    [
        ([4], [100], "1.03", [5]),
        ([1, 1, 1, 1], [100] * 4, "1.5", [2, 2, 1, 1]),
        ([1, 1, 1, 1], [0] * 4, "1.5", [2, 2, 1, 1]),
        ([1, 1, 1], [8000, 100, 100], "1.03", [1, 2, 2]),
        ([1, 1], [8000, 100], "1.9", [2, 2]),
        ([0, 1, 10], [100] * 3, "0.1", [0, 1, 1]),
        ([2, 3], [100, 700], "1", [2, 3]),
    ],
)
def test_rounding(replicas, cpu_milli, factor, expected):
    assert grow_replicas(replicas, [{"cpu": amount} for amount in cpu_milli], Fraction(factor)) == expected


@pytest.mark.parametrize("percent", [3, 10, 50, 130])
def test_demand_follows_the_rate(percent):
    rng, factor = np.random.default_rng(percent), 1 + Fraction(percent, 100)
    replicas, cpu_milli = rng.choice([1, 1, 1, 2, 9], 60).tolist(), rng.choice([0, 50, 250, 4000], 60).tolist()
    grown = grow_replicas(replicas, [{"cpu": amount} for amount in cpu_milli], factor)
    assert np.dot(grown, cpu_milli) / np.dot(replicas, cpu_milli) == pytest.approx(float(factor), abs=0.01)
    for before, after in zip(replicas, grown, strict=True):
        assert math.floor(before * factor) <= after <= math.ceil(before * factor)


@pytest.mark.slow
def test_forecast_of_single_replicas_matches_the_closed_form(tmp_path):
    apps = [builders.deployment(f"shop/app{index}", 1, cpu="1") for index in range(5)]
    path = builders.write_list(tmp_path / "cluster.json", [builders.node("a", cpu="8"), *apps])
    months = gxsim.forecast(path, growth="4%/month").tables["months"].columns["month"]
    assert set(months) == {math.ceil(math.log(8 / 5, 1.04))}
