"""Compare results that are extrapolated from a sample with those of full simulations."""

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.traffic import sampling
from gxsim.traffic.results.all_tables import traffic_tables
from gxsim.traffic.run import run_traffic
from gxsim.traffic.vectorized.tally import ANSWERED
from gxsim.util.rng import Streams
from tests.support.small_world import EAST, WEST, path, small_world

STEPS = ["proxy", "default/front", "default/back"]
SHARES = {"read": 0.3, "write": 0.7}
RATE, HORIZON_S = 500, 600  # `back` gets 350 calls per second, so 5.71ms saturate its two servers
SLOW = pytest.mark.slow


@pytest.fixture(autouse=True)
def small_samples(monkeypatch):
    """Scale the thresholds down to runs of 300,000 requests."""
    monkeypatch.setattr(sampling, "SMALL_SAMPLE", 30_000)
    monkeypatch.setattr(sampling, "MEDIUM_SAMPLE", 50_000)
    monkeypatch.setattr(sampling, "MIN_REQUESTS_BETWEEN_GAPS", 3_000)
    monkeypatch.setattr(sampling, "LARGE_SAMPLE", 100_000)
    monkeypatch.setattr(sampling, "MIN_PATH_REQUESTS", 1_000)


def users(**fields):
    places = (("east", EAST, "one", 0.7), ("west", WEST, "two", 0.3))
    return [
        {"name": name, **place, "edge": edge, "rate": share * RATE, "clients": 9, "source": "chosen", **fields}
        for name, place, edge, share in places
    ]


def stations(**back):
    usual = {"serviceTime": "2ms", "servers": 4, "source": "chosen"}
    return [{**usual, "step": "default/back", "servers": 2, **back}, {**usual, "step": "*"}]


def paths(**fields):
    read, write = ({"share": share, **fields} for share in SHARES.values())
    return [path("read", STEPS[:2], **read), path("write", STEPS, writes=True, **write)]


class World:
    def __init__(self, folder, **changes):
        model = {"populations": users(), "stations": stations(), "paths": paths()}
        self.case = small_world(folder, **(model | changes))
        self.timeline = simulate(self.case).timeline

    def run(self, **options):
        return run_traffic(self.case.model, self.timeline, Streams(1), **options)

    def run_in_full(self):
        traffic = self.run(keep_writes=True)
        assert traffic.simulated_requests == traffic.tally.sent.sum()
        return traffic

    def compare(self):
        """Return the tables of a sampled and of a full run, once the sample's counts are shown to be consistent."""
        sampled, full = self.run(), self.run_in_full()
        tally = sampled.tally
        assert sampled.simulated_requests < full.simulated_requests / 2
        assert tally.sent.sum() == tally.attempts.sum() == pytest.approx(RATE * HORIZON_S, rel=0.002)
        np.testing.assert_array_equal(tally.outcomes.sum(axis=1), tally.sent)
        np.testing.assert_array_equal(tally.histograms.sum(axis=2), tally.outcomes[:, ANSWERED])
        np.testing.assert_array_equal(sampled.slots.edges_s, full.slots.edges_s)
        state = self.timeline.state
        return [{table.name: table for table in traffic_tables(traffic, state)} for traffic in (sampled, full)]


def assert_columns_agree(sampled, full, table, columns, **tolerance):
    for column in columns:
        assert list(sampled[table].columns[column]) == pytest.approx(list(full[table].columns[column]), **tolerance)


STEADY = [
    pytest.param({}, id="vectorized"),
    pytest.param({"stations": stations(holds=True)}, id="event loop", marks=SLOW),
    pytest.param({"stations": stations(places=3)}, id="frequent failures", marks=SLOW),
    pytest.param({"stations": stations(cpuBound=True), "limits": {"cpu": "2"}}, id="shared CPU", marks=SLOW),
    pytest.param({"loss": ("one", "10s", "20s")}, id="after a failure", marks=SLOW),
]


@pytest.mark.slow
@pytest.mark.parametrize("changes", STEADY)
def test_a_steady_state_has_the_percentiles_of_the_full_simulation(tmp_path, changes):
    sampled, full = World(tmp_path, **changes).compare()
    covered = []
    for row, expected in zip(sampled["paths"].rows(), full["paths"].rows(), strict=True):
        assert (row["mean_s"] or 0) == pytest.approx(expected["mean_s"] or 0, rel=0.04)
        assert row["answered_percent"] == pytest.approx(expected["answered_percent"], abs=1)
        for name in ("p50", "p90", "p99"):
            if row[f"{name}_low_s"]:
                covered.append(row[f"{name}_low_s"] <= expected[f"{name}_s"] <= row[f"{name}_high_s"])
    assert len(covered) > 20
    assert np.mean(covered) >= 0.9
    assert_columns_agree(sampled, full, "stations", ("visits_per_second", "utilisation_percent"), rel=0.03)
    assert_columns_agree(sampled, full, "traffic_over_time", ("from_s", "to_s"))
    assert sampled.keys() == full.keys()


OVERLOADED = [
    pytest.param({"stations": stations(serviceTime="8ms")}, id="timeouts"),
    pytest.param({"stations": stations(serviceTime="8ms", places=20)}, id="bounded queue", marks=SLOW),
    pytest.param({"stations": stations(serviceTime="8ms", holds=True)}, id="event loop", marks=SLOW),
    pytest.param(
        {"stations": stations(serviceTime="4ms", cpuBound=True), "limits": {"cpu": "1"}}, id="CPU", marks=SLOW
    ),
]


@pytest.mark.slow
@pytest.mark.parametrize("changes", OVERLOADED)
def test_an_overload_fails_the_share_of_the_full_simulation(tmp_path, changes):
    sampled, full = World(tmp_path, paths=paths(answerTimeout="5s"), **changes).compare()
    assert min(full["paths"].columns["answered_percent"]) < 75
    assert sampled.keys() == full.keys()
    assert_columns_agree(sampled, full, "paths", ("answered_percent", "endless_queue_percent"), abs=2)
    assert_columns_agree(sampled, full, "traffic_over_time", ("answered_percent",), abs=10)
    assert_columns_agree(sampled, full, "stations", ("utilisation_percent",), abs=1)
    if "limits" in changes:  # the full run caps this queue to save memory, so the closed form is the reference
        assert max(sampled["stations"].columns["wait_s"]) == pytest.approx(0.4 * HORIZON_S / 2, rel=0.1)
        return
    assert_columns_agree(sampled, full, "stations", ("wait_s",), rel=0.1, abs=0.001)
    assert_columns_agree(sampled, full, "waterfall", ("wait_s",), rel=0.1, abs=0.001)
    if "growing_queues" in full:
        assert_columns_agree(sampled, full, "growing_queues", ("growth_rate", "endless"), rel=0.1)


UNSETTLED = {
    "utilisation of 1.01": {"stations": stations(serviceTime="5.77ms")},
    "a long timeout": {"stations": stations(serviceTime="8ms"), "paths": paths(answerTimeout="150s")},
    "a long queue that fills slowly": {"stations": stations(serviceTime="6ms", places=8_000)},
    "a slow overload beside a settled one": {
        "stations": [
            {"step": "default/front", "serviceTime": "54ms", "servers": 4, "source": "chosen"},
            *stations(serviceTime="20ms"),
        ],
        "paths": [
            path("read", STEPS[:2], share=0.3, answerTimeout="3s"),
            path("write", STEPS[::2], share=0.7, writes=True, answerTimeout="3s"),
        ],
    },
    "near saturation": {"stations": stations(serviceTime="5.2ms")},
    "rare failures": {"stations": stations(places=7)},
    "slow calls": {"stations": stations(serviceTime="1s", servers=1000)},
    "pauses": {"stations": stations(changes=[{"at": "500s", "duration": "1s", "source": "chosen"}])},
    "retries": {"populations": users(retries={"attempts": 1, "source": "chosen"})},
    "a rate limit with a long memory": {
        "edges": [{"name": "proxy", "nodes": ["one", "two"], "rateLimit": 200, "burst": 100, "source": "chosen"}]
    },
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", UNSETTLED)
def test_every_request_is_simulated_until_the_result_settles(tmp_path, name):
    traffic = World(tmp_path, **UNSETTLED[name]).run()
    assert traffic.simulated_requests == traffic.tally.sent.sum()


def profile(*steps):
    return users(profile=[{"at": f"{at_s}s", "factor": factor} for at_s, factor in steps])


CHANGES = [  # with the times between which every request counts
    pytest.param({"loss": ("one", "500s", "30s")}, (450, 600), id="a late fault"),
    pytest.param({"loss": ("one", "500s", "1h")}, (450, 600), id="a permanent failure", marks=SLOW),
    pytest.param(
        {"loss": ("one", "500s", "30s"), "stations": stations(holds=True)}, (450, 600), id="event loop", marks=SLOW
    ),
    pytest.param(
        {"populations": users(bursts=[{"at": "500s", "duration": "5s", "factor": 4}])},
        (450, 560),
        id="a burst",
        marks=SLOW,
    ),
    pytest.param({"populations": profile((0, 1), (250, 3), (300, 1))}, (230, 340), id="an overloaded peak"),
    pytest.param({"populations": profile((0, 1), (250, 2.88), (350, 1))}, (230, 370), id="a slow overload", marks=SLOW),
]


@pytest.mark.slow
@pytest.mark.parametrize(("changes", "whole_s"), CHANGES)
def test_the_time_before_a_change_is_sampled_and_the_change_is_not(tmp_path, changes, whole_s):
    world = World(tmp_path, **changes)
    sampled, full = world.run(), world.run_in_full()
    edges_s = full.slots.edges_s
    np.testing.assert_array_equal(sampled.slots.edges_s, edges_s)
    assert sampled.simulated_share[edges_s[1:] < 200].max() < 0.5
    is_whole = np.tile((edges_s[1:] > whole_s[0]) & (edges_s[:-1] < whole_s[1]), 2)
    np.testing.assert_array_equal(sampled.tally.outcomes[..., is_whole], full.tally.outcomes[..., is_whole])
    np.testing.assert_array_equal(sampled.tally.histograms[:, is_whole], full.tally.histograms[:, is_whole])
    np.testing.assert_allclose(sampled.tally.outcomes.sum(axis=2), full.tally.outcomes.sum(axis=2), rtol=0.01)


@pytest.mark.slow
def test_each_step_of_a_profile_is_sampled_at_its_own_rate(tmp_path, monkeypatch):
    monkeypatch.setattr(sampling, "SMALL_SAMPLE", 4_000)
    steps = [(25 * step, (0.7, 1.3)[step % 2]) for step in range(24)]  # one for each reporting interval
    world = World(tmp_path, populations=profile(*steps))
    sampled, full = world.compare()
    assert_columns_agree(sampled, full, "traffic_over_time", ("rate", "p50_s"), rel=0.1)
    assert_columns_agree(sampled, full, "paths", ("mean_s", "answered_percent"), rel=0.02)
    assert_columns_agree(sampled, full, "stations", ("visits_per_second", "utilisation_percent"), rel=0.03)
    np.testing.assert_array_equal(world.run().tally.histograms, world.run().tally.histograms)


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", ["utilisation of 1.01", "near saturation", "rare failures", "slow calls"])
def test_an_unsettled_period_before_a_fault_is_simulated_in_full(tmp_path, name):
    traffic = World(tmp_path, loss=("one", "500s", "30s"), **UNSETTLED[name]).run()
    assert traffic.simulated_requests == traffic.tally.sent.sum()


@SLOW
def test_a_discarded_sample_does_not_change_the_result(tmp_path):
    world = World(tmp_path, **UNSETTLED["utilisation of 1.01"])
    np.testing.assert_array_equal(world.run().tally.histograms, world.run_in_full().tally.histograms)


@SLOW
def test_requests_close_to_their_timeout_need_a_large_sample(tmp_path):
    traffic = World(tmp_path, paths=paths(patience="50ms")).run(until_s=3_600.0)
    assert sampling.LARGE_SAMPLE < traffic.simulated_requests < traffic.tally.sent.sum()


@pytest.mark.slow
def test_quantiles_need_simulated_observations_and_objectives_get_more(tmp_path):
    world = World(tmp_path)
    p99_s = []
    for traffic in (world.run(), world.run(is_judged=True)):
        rows = traffic_tables(traffic, world.timeline.state)[0].rows()
        p99_s += [row["p99_s"] for row in rows if (row["path"], row["population"]) == ("read", "east")]
    assert p99_s[0] is None
    assert p99_s[1] > 0
