"""The share of failed connections, which is computed without requests, agrees with the requests of ``paths``."""

import math
import random

import pytest

import gxsim
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.error_series import ErrorSeries
from tests.support import builders as b
from tests.support.cases.connection_errors import NODES, as_input, station, tier, users_model

SIGMAS = 4.5
DELAY_S = 2.0  # simulated callers learn of a change this much later


def random_scenario(seed):
    """Return tiers on random nodes, two paths through them, and the failure of node a or a partition."""
    rng = random.Random(seed)
    names = ["front", "cache", "api", "db"]
    tiers = [obj for name in names for obj in tier(name, [*rng.choices("abc", k=rng.randint(1, 3)), rng.choice("bc")])]
    front, cache, api, db = (f"shop/{name}" for name in names)
    timeouts = {"connectTimeout": "100ms", "answerTimeout": "100ms"}
    paths = [
        {"name": "read", "steps": ["proxy", front, cache, db], "share": 0.6, **timeouts},
        {"name": "write", "steps": ["proxy", front, api, db], "share": 0.4, "repeats": {db: 2}, **timeouts},
    ]
    paths[1]["retries"] = rng.randint(0, 1) if seed % 4 == 3 else 0
    stations = [station(cache, hitRatio=0.5, passedOver=rng.random() < 0.5), *map(station, ("proxy", front, api, db))]
    dns = {"name": "shop.example.com", "ttl": rng.choice(["0s", "60s", "120s"]), "change": "30s"}
    dns |= {"overstaying": rng.choice([0, 0.3]), "overstay": "200s"}
    fault = {"kind": "NodeChaos", "action": "node-stop"}
    if seed % 2:
        fault = {"kind": "NetworkChaos", "action": "partition", "target": {"nodes": ["b", "c"]}}
    fault |= {"selector": {"nodes": ["a"]}, "at": "30s", "duration": rng.choice(["150s", "240s"])}
    model = users_model([], rate=40, paths=paths, stations=stations, dns=dns)
    spec = model["spec"]
    if seed % 3 == 1:
        spec["edges"][0]["healthCheck"] = {"interval": "10s"}
    elif seed % 3 == 2:  # no proxy, and one population that may enter at any node
        del spec["edges"], spec["populations"][0]["edge"]
        stations.remove(station("proxy"))
        for path in paths:
            path["steps"].remove("proxy")
    return [*NODES, *tiers, model, b.document("Scenario", "test", horizon="6m", faults=[fault])]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(9))
def test_each_population_fails_as_often_as_its_simulated_requests(seed):
    objects = as_input(random_scenario(seed))
    errors = gxsim.simulate(objects, seed=seed).errors
    rows = gxsim.paths(objects, seed=seed, advise=False).tables["traffic_over_time"].rows()
    rows = [row for row in rows if row["population"] in ("at-a", "at-b") and row["rate"]]
    assert min(row["answered_percent"] for row in rows) < 80
    for row in rows:
        series = errors.get(ObjectRef("Entry", "", row["population"]), ErrorSeries())
        from_s, to_s = row["from_s"], row["to_s"]
        expected = [series.mean(from_s - delay_s, to_s - delay_s) for delay_s in (-0.5, 0.0, DELAY_S)]
        sent = row["rate"] * (to_s - from_s)
        noise = SIGMAS * math.sqrt(max(share * (1 - share) for share in expected) / sent) + 2 / sent
        assert min(expected) - noise <= 1 - row["answered_percent"] / 100 <= max(expected) + noise, (row, series)
