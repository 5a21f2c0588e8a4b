"""Compare both engines with the reference on seeded Models: trees of calls, workers, quotas and shared nodes."""

import math
import random
from contextlib import nullcontext
from functools import cache

import numpy as np
import pytest

from gxsim.traffic.loop.draws import VISIT_SHIFT
from gxsim.traffic.loop.run import EventLoopEngine
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.traffic.vectorized.flow import VectorizedEngine
from gxsim.traffic.vectorized.stages import CALL_DRAW
from gxsim.traffic.vectorized.tally import ANSWERED, FULL, TIMED_OUT, VISITS
from gxsim.util.kernels.keyed import draw_salt, uniform
from gxsim.util.rng import Streams
from tests.reference.call_trees import PERIOD_S, Application, Pod
from tests.support.cases.call_trees import app, call, plan_shop, station, write_shop
from tests.support.sampling import examples

NAMES, CORES, UNTIL_S, TIMEOUT_S = "abcdefgh", 1, 8.0, 0.4


def draw_tree(rng, names, *, repeats, has_spares=False):
    """Draw a tree whose root is the first of *names*, and in which each of the others is called."""
    entries, rest = [], names[1:]
    while rest:
        wait_for, members = rng.choice([0, 0, 1]), []
        for _ in range(rng.choice([1, 2, 3])):
            size = rng.randint(1, 4)
            members += [draw_tree(rng, rest[:size], repeats=repeats, has_spares=wait_for)] if rest else []
            rest = rest[size:]
        if len(members) > 1:
            entries.append({"parallel": members, "waitFor": wait_for or None})
        else:
            entries.append(members[0] | {"awaited": rng.random() < 0.7, "repeats": rng.randint(1, repeats)})
    entries = [{name: value for name, value in entry.items() if value is not None} for entry in entries]
    fields = rng.choice([{}, {"serviceTime": rng.choice([0.005, 0.03])}])
    return call(names[0], *entries, probability=1 if has_spares else rng.choice([1, 1, 0.6]), **fields)


def with_units(value, name=""):
    if isinstance(value, dict):
        return {key: with_units(part, key) for key, part in value.items()}
    if isinstance(value, list):
        return list(map(with_units, value))
    return f"{value}s" if name.endswith("Time") else value


def build_reference(plan, stations, limits, weights):
    salt = cache(lambda purpose, step: draw_salt(Streams(1).take(f"traffic/{purpose}/{step}")))

    def draw(purpose, visit, ident):
        if purpose == "call":
            return uniform(salt("hits", visit["step"]), ident, CALL_DRAW + visit["number"])
        return uniform(salt(purpose, visit["step"]), ident + (visit["visit"] << VISIT_SHIFT))

    pods = {stop.name: [] for stop in plan.stops}
    for stop in plan.stops:
        for replica, node in enumerate(stop.endpoints.replicas.node):
            pod = Pod(node, stop.station.servers, limits[stop.name] or math.inf, weights[stop.name], 0.0, 1.0, 0.0)
            if stop.cpu:
                cgroup = stop.cpu.cgroups[replica]
                pod.period_end_s = -PERIOD_S * Streams(1).take(f"traffic/periods/{cgroup.name}").random()
                pod.smoothing_s, pod.backlog_s = cgroup.smoothing_s, cgroup.initial_background * cgroup.smoothing_s
            pods[stop.name].append(pod)
    return Application({entry["step"]: entry for entry in stations}, pods, CORES, draw)


def compare(folder, rng, tree, stations, engines, *, tolerance=1e-7):
    limits = {entry["step"]: rng.choice([None, 0.2, 0.4]) for entry in stations}
    weights = {entry["step"]: rng.choice([20, 50, 100]) for entry in stations}
    objects = []
    for step, limit in limits.items():
        objects += app(step.removeprefix("shop/"), rng.randint(1, 2), limit=limit, request=f"{weights[step]}m")
    path = {"tree": with_units(tree), "answerTimeout": f"{TIMEOUT_S}s"}
    plan, timeline = plan_shop(write_shop(folder, objects, path, with_units(stations), cores=(CORES, CORES)))
    sent = RequestSource(plan, timeline, 0, 0.0, Streams(1)).requests_before(UNTIL_S)
    reference = build_reference(plan, stations, limits, weights)
    latency_s = reference.run(tree, sent.times_s.tolist(), sent.ident.tolist())
    in_time, failed = latency_s <= TIMEOUT_S, np.isinf(latency_s)
    for engine in engines:
        source = RequestSource(plan, timeline, 0, 0.0, Streams(1))
        running = engine(plan, [source], Streams(1), np.array([0.0, UNTIL_S]), compiled=False)
        with running if engine is EventLoopEngine else nullcontext():
            for until_s in (1.0, 1.01, 5.0, UNTIL_S):
                running.advance(until_s)
            tally = running.finish()
        visits = {stop.name: sums[VISITS].sum() for stop, sums in zip(plan.stops, tally.replicas, strict=True)}
        assert visits == {name: reference.visits[name] for name in visits}
        outcomes = tally.outcomes[0, [ANSWERED, FULL, TIMED_OUT], 0].tolist()
        assert outcomes == [in_time.sum(), failed.sum(), (~in_time & ~failed).sum()]
        assert tally.latency_s.sum() == pytest.approx(latency_s[in_time].sum(), rel=tolerance)
    return plan, set().union(*(node.waited_for for node in reference.nodes.values()))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(18)))
def test_trees_without_feedback_agree_in_both_engines(tmp_path, seed):
    rng = random.Random(seed)
    options = [{}, {"hitRatio": 0.4}, {"places": 2}, {"places": 1, "hitRatio": 0.5, "passedOver": True}]
    stations = [station(name, 0.04, **rng.choice(options)) for name in NAMES]
    tree = draw_tree(rng, NAMES, repeats=1, has_spares=True)
    plan, _ = compare(tmp_path, rng, tree, stations, [VectorizedEngine, EventLoopEngine])
    assert not plan.needs_event_loop


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(18)))
def test_workers_that_compute_and_wait_agree(tmp_path, seed):
    rng = random.Random(seed)
    stations = [station(name, 0.015, servers=rng.randint(2, 6), holds=rng.random() < 0.5) for name in NAMES[:5]]
    stations = [entry | {"cpuTime": rng.choice([0.003, 0.005])} for entry in stations]
    tree = draw_tree(rng, NAMES[:5], repeats=2, has_spares=True)
    tree["calls"].append(call("b", serviceTime=0.01, cpuTime=0.01))
    _, waited_for = compare(tmp_path, rng, tree, stations, [EventLoopEngine], tolerance=1e-5)
    assert waited_for


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(9)))
def test_background_work_agrees(tmp_path, seed):
    """The engine notices a change in the background work of an idle pod only at the next event on its node."""
    stations = [station(name, 0.004, servers=4, cpuTime=0.008) for name in "ab"]
    tree = call("a", call("b"))
    _, waited_for = compare(tmp_path, random.Random(seed), tree, stations, [EventLoopEngine], tolerance=0.005)
    assert waited_for
