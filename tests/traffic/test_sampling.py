"""Test that sampling a steady period keeps the totals and stays within the confidence intervals."""

import numpy as np
import pytest

from gxsim.analysis.scenario.simulate import simulate
from gxsim.traffic import sampling
from gxsim.traffic.results.tables import path_table, station_table
from gxsim.traffic.run import run_traffic
from gxsim.traffic.vectorized.tally import ANSWERED
from gxsim.util.rng import Streams
from tests.support.small_world import EAST, WEST, path, small_world

pytestmark = pytest.mark.slow

STEPS = ["proxy", "default/front", "default/back"]
FAILURE = ("one", "500s", "30s")


@pytest.fixture(autouse=True)
def small_samples(monkeypatch):
    """Scale the thresholds down to runs of 600,000 requests."""
    monkeypatch.setattr(sampling, "MIN_REFERENCE_REQUESTS", 30_000)
    monkeypatch.setattr(sampling, "MIN_WINDOW_REQUESTS", 5_000)
    monkeypatch.setattr(sampling, "MIN_WINDOW_GROUP_REQUESTS", 100)


def users(**fields):
    places = (("east", EAST, "one", 700), ("west", WEST, "two", 300))
    return [
        {"name": name, **place, "edge": edge, "rate": rate, "clients": 9, "source": "chosen", **fields}
        for name, place, edge, rate in places
    ]


def stations(**back):
    usual = {"serviceTime": "1ms", "servers": 4, "source": "chosen"}
    return [{**usual, "step": "default/back", "servers": 2, **back}, {**usual, "step": "*"}]


def runner(folder, **changes):
    model = {
        "populations": users(),
        "stations": stations(),
        "paths": [path("read", STEPS[:2], share=0.3), path("write", STEPS, share=0.7, writes=True)],
    }
    case = small_world(folder, loss=FAILURE, **(model | changes))
    timeline = simulate(case).timeline
    return lambda **options: run_traffic(case.model, timeline, Streams(1), **options)


MODELS = {
    "vectorized": {},
    "event loop": {"stations": stations(holds=True)},
    "frequent failures": {"stations": stations(places=3)},
    "shared CPU": {"stations": stations(cpuBound=True), "limits": {"cpu": "2"}},
}


@pytest.mark.parametrize("name", MODELS)
def test_a_sample_agrees_with_the_full_simulation(tmp_path, name):
    run = runner(tmp_path, **MODELS[name])
    sampled, full = run(), run(keep_writes=True)
    assert full.simulated_requests == full.tally.sent.sum() > 2 * sampled.simulated_requests

    tally = sampled.tally
    np.testing.assert_array_equal(tally.sent, full.tally.sent)
    np.testing.assert_array_equal(tally.attempts, full.tally.attempts)
    np.testing.assert_array_equal(tally.outcomes.sum(axis=1), tally.sent)
    np.testing.assert_array_equal(tally.histograms.sum(axis=2), tally.outcomes[:, ANSWERED])

    covered = []
    for row, expected in zip(path_table(sampled).rows(), path_table(full).rows(), strict=True):
        if row["phase"] != "before":
            assert row == pytest.approx(expected)
            continue
        assert row["mean_s"] == pytest.approx(expected["mean_s"], rel=0.02)
        covered.append(row["answered_low_percent"] <= expected["answered_percent"] <= row["answered_high_percent"])
        for quantile in ("p50", "p99"):
            covered.append(row[f"{quantile}_low_s"] <= expected[f"{quantile}_s"] <= row[f"{quantile}_high_s"])
    assert np.mean(covered) >= 0.95

    for row, expected in zip(station_table(sampled).rows(), station_table(full).rows(), strict=True):
        for column in ("visits_per_second", "utilisation_percent", "busiest_percent"):
            assert row[column] == pytest.approx(expected[column], rel=0.02)


UNSTEADY = {
    "near saturation": {"stations": stations(serviceTime="2.6ms")},
    "overloaded": {"stations": stations(serviceTime="4ms")},
    "rare failures": {"stations": stations(places=6)},
    "slow calls": {"stations": stations(serviceTime="100ms", servers=200)},
    "pauses": {"stations": stations(changes=[{"at": "200s", "duration": "1s", "source": "chosen"}])},
    "retries": {"populations": users(retries={"attempts": 1, "source": "chosen"})},
    "a rate limit with a long memory": {
        "edges": [{"name": "proxy", "nodes": ["one", "two"], "rateLimit": 200, "burst": 100, "source": "chosen"}]
    },
}


@pytest.mark.parametrize("name", UNSTEADY)
def test_every_request_is_simulated_without_a_steady_state(tmp_path, name):
    traffic = runner(tmp_path, **UNSTEADY[name])(until_s=400.0)
    assert traffic.simulated_requests == traffic.tally.sent.sum()


def test_a_burst_is_simulated_in_full(tmp_path):
    traffic = runner(tmp_path, populations=users(bursts=[{"at": "250s", "duration": "5s", "factor": 4}]))()
    edges_s = traffic.slots.edges_s
    is_near = (edges_s[1:] > 245) & (edges_s[:-1] < 265)
    assert (traffic.simulated_share[is_near] == 1).all()
    assert traffic.simulated_share[edges_s[1:] < 245].min() < 0.5


def test_quantiles_need_simulated_observations(tmp_path):
    run = runner(tmp_path)
    sampled, full = (
        next(row for row in path_table(traffic).rows() if (row["path"], row["population"]) == ("read", "east"))
        for traffic in (run(), run(keep_writes=True))
    )
    assert sampled["answered"] == full["answered"] > 100_000
    assert full["p99_9_s"] is not None
    assert sampled["p99_9_s"] is None
