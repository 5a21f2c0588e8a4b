"""Test that the event loop, compiled or interpreted, matches the vectorized engine on plans that both support."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gxsim.traffic.loop import event_heap as agenda
from gxsim.traffic.loop.run import EventLoopEngine
from gxsim.traffic.loop.structs import EventQueue, new_event
from gxsim.traffic.vectorized.flow import VectorizedEngine
from gxsim.util.kernels.histogram import bin_index, bin_indices
from tests.support.cases.engine import player
from tests.support.small_world import EAST, WEST, network, path, small_world

STEPS = ["proxy", "default/front", "default/back"]
FRONT, BACK = ({"namespaces": ["default"], "labelSelectors": {"app": app}} for app in ("front", "back"))
KILL = {"kind": "PodChaos", "action": "pod-kill", "selector": FRONT, "mode": "one", "at": "20s"}
SHORT = {"connectTimeout": "2s", "answerTimeout": "3s"}


def stations(**front: Any) -> list[dict]:
    usual = {"serviceTime": "30ms", "servers": 2, "source": "chosen"}
    return [{**usual, "step": "default/front", **front}, {**usual, "step": "*", "servers": 4}]


def link(action: str, **fields: Any) -> dict:
    return {"kind": "NetworkChaos", "action": action, "selector": {"nodes": ["one"]}, "at": "9s", **fields}


def change(work: str, **fields: Any) -> list[dict]:
    return [{"at": "5s", "every": "7s", "duration": "500ms", "work": work, "source": "chosen", **fields}]


def users(**fields: Any) -> list[dict]:
    both = (("east", EAST, "one"), ("west", WEST, "two"))
    return [{"name": n, **at, "edge": e, "rate": 40, "clients": 9, "source": "c", **fields} for n, at, e in both]


WORLDS = {
    "a pod is killed": {"faults": [KILL], "stations": stations(scv=0.25)},
    "a node is lost and the name follows": {
        "loss": ("one", "10s", "15s"),
        "paths": [path("page", STEPS[1:], retries=1, **SHORT)],
        "dns": {"name": "a.example", "ttl": "4s", "change": "2s", "source": "chosen"},
        "populations": users(skew=1),
    },
    "a pod hangs": {
        "faults": [KILL | {"action": "pod-unresponsive", "duration": "9s"}],
        "paths": [path("page", STEPS, patience="400ms", **SHORT)],
        "stations": stations(scv=4),
    },
    "links are slow and lossy": {
        "faults": [
            link("delay", parameters={"latency": "30ms", "jitter": "9ms"}),
            link("loss", parameters={"loss": 9}),
        ],
        "stations": stations(distribution="lognormal"),
    },
    "pods are cut off from each other": {
        "faults": [link("partition", selector=FRONT, target=BACK, duration="9s")],
        "paths": [path("page", STEPS, **SHORT)],
    },
    "places and a rate limit": {
        "stations": stations(places=3, distribution="empirical", samples=["10ms", "70ms"]),
        "edges": [{"name": "proxy", "nodes": ["one", "two"], "rateLimit": 4, "burst": 3, "delay": 1, "source": "c"}],
        "populations": users(),
    },
    "kept connections": {"faults": [KILL], "stations": stations(connections=3)},
    "kept connections to a lost node": {
        "loss": ("one", "10s", "15s"),
        "paths": [path("page", STEPS, retries=1, **SHORT)],
        "stations": stations(connections=9),
    },
    "turns": {"stations": stations(balancing="roundRobin")},
    "a shared CPU": {"stations": stations(cpuBound=True), "limits": {"cpu": "1500m"}},
    **{f"work is {work}": {"stations": stations(changes=change(work))} for work in ("resumed", "restarted", "lost")},
    "servers change": {"stations": stations(changes=change("finished", servers=1, pods="*"), serviceTime="9ms")},
    "a cache is passed over": {
        "faults": [KILL],
        "stations": stations(hitRatio=0.7, passedOver=True),
        "paths": [path("page", STEPS, callers={"default/back": "proxy"}, writes=True)],
    },
    **{
        f"{count} of two answers": {
            "faults": [KILL],
            "paths": [path("page", STEPS, parallel=[{"steps": STEPS[1:], "waitFor": count}])],
        }
        for count in (1, 2)
    },
}


def played(folder: Path, world: dict, until_s: float):
    return player(small_world(folder, network=network("links"), **world), until_s)


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in WORLDS if name != "a shared CPU"])
def test_the_loop_counts_what_the_arrays_do(tmp_path: Path, name: str) -> None:
    play = played(tmp_path, WORLDS[name], 40.0)
    arrays, loop = play(VectorizedEngine), play(EventLoopEngine, (0.3, 20.001))
    assert arrays["sent"].sum() > 3000
    assert list(loop) == list(arrays)
    for figure, wanted in arrays.items():
        np.testing.assert_allclose(loop[figure], wanted, rtol=1e-9, atol=1e-9, err_msg=figure)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["links are slow and lossy", "work is resumed", "a shared CPU", "1 of two answers"])
def test_machine_code_does_what_python_does(tmp_path: Path, name: str) -> None:
    play = played(tmp_path, WORLDS[name], 12.0)
    python, compiled = play(EventLoopEngine, compiled=False), play(EventLoopEngine)
    for figure, wanted in python.items():
        np.testing.assert_array_equal(compiled[figure], wanted, err_msg=figure)


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 9), st.none() | st.integers(0, 5))))
def test_events_come_in_order_of_time_whatever_is_moved_and_removed(steps: list[tuple[int, int | None]]) -> None:
    listed, events, wanted = EventQueue(), [new_event() for _ in range(10)], {}
    for number, at_s in steps:
        wanted.pop(number, None)
        if at_s is None:
            agenda.cancel(listed, events[number])
        else:
            agenda.reschedule_event(listed, events[number], at_s)
            wanted[number] = at_s
    found = []
    while listed.first is not None:
        found.append(events.index(listed.first))
        agenda.cancel(listed, listed.first)
    assert found == sorted(wanted, key=wanted.get)


@pytest.mark.slow
@given(st.floats(0, 1e6))
def test_one_duration_has_the_bin_that_it_has_in_an_array(duration_s: float) -> None:
    assert bin_index(duration_s) == bin_indices(np.array([duration_s]))[0]
