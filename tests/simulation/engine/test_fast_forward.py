"""Idle retries are skipped: a year takes as many steps as a day, with the same result as simulating each one."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

from gxsim.analysis.base.runs.runner import RunSpec, simulate_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.kubelet.disks import DiskContents, Disks
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.fast_forward import FastForward
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.cases.admission import NOT_ITSELF, configuration
from tests.support.cases.downtime import ON_A, named, on_a
from tests.support.cases.engine import history
from tests.support.random_faults import HOUR_S, SMALL, USAGE, random_cluster, random_faults
from tests.support.sampling import examples
from tests.support.small_runs import Object, app, node, stop, write

DAY_S = 24 * HOUR_S


class Lasting(NamedTuple):
    """A state that lasts until its *fault* ends; the Event with this *reason* comes again and again in it."""

    objects: list[Object]
    fault: Object
    reason: str


def job() -> Object:
    pod = {"containers": [{"name": "c", "image": "c:1"}], "restartPolicy": "Never"}
    spec = {"template": {"spec": pod}, "activeDeadlineSeconds": 400 * 86_400}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"}, "spec": spec}


LOST = stop("1m", None, nodes=["a"])
GATE = {"service": {"namespace": "default", "name": "gate"}}
WORKLOADS = [*app("web"), *app("db", kind="StatefulSet"), *app("agent", kind="DaemonSet"), job()]
STATES = {
    "Pending": Lasting(app("web", **ON_A), LOST, "FailedScheduling"),
    "quota": Lasting([*WORKLOADS, named("v1", "ResourceQuota", hard={"pods": "0"})], LOST, "FailedCreate"),
    "webhook": Lasting(
        [*app("gate", 1, **ON_A), *app("web", 4), configuration(clientConfig=GATE, objectSelector=NOT_ITSELF)],
        LOST,
        "FailedCreate",
    ),
    "budget": Lasting(
        [*app("web", **ON_A), named("policy/v1", "PodDisruptionBudget", maxUnavailable=0, selector={})],
        on_a("NodeChaos", "node-drain"),
        "EvictionRefused",
    ),
    "DiskPressure": Lasting(app("web", **ON_A), on_a("IOChaos", "disk-fill", percent="97%"), "FailedScheduling"),
    "full disk": Lasting(app("web", **ON_A), on_a("IOChaos", "disk-fill", percent="100%"), "FailedScheduling"),
    "MemoryPressure": Lasting(
        app("web", **ON_A), on_a("StressChaos", "memory-stress", size="8150Mi"), "EvictionThresholdMet"
    ),
}
Play = Callable[..., tuple[Timeline, int]]


@pytest.fixture
def played(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Play:
    """Plays a lasting state up to a horizon, and returns the Timeline and the number of steps."""
    steps, settle = list[float](), Simulation.settle
    monkeypatch.setattr(Simulation, "settle", lambda run, **how: (steps.append(run.env.now), settle(run, **how)))

    def run(lasting: Lasting, horizon_s: float, **fault: str) -> tuple[Timeline, int]:
        objects = [node("a"), node("b"), *lasting.objects]
        case = resolve_case(
            write(tmp_path, objects, [lasting.fault | fault], "1d", kubelet={"memoryAvailable": "100Mi"})
        )
        steps.clear()
        future = next(
            simulate_failures(
                case, (), [RunSpec(faults=case.scenario.faults, horizon_s=horizon_s)], progress=lambda _: None
            )
        )
        return future.timeline, len(steps)

    return run


def all_of(timeline: Timeline) -> dict[str, list[tuple]]:
    """Its history, and the last time of each Event."""
    return history(timeline, -1.0) | {"last": sorted((*e[1:5], round(e.last_s or 0, 5)) for e in timeline.events)}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", STATES)
def test_a_year_takes_as_many_steps_as_a_day(played: Play, name: str) -> None:
    days = 3 if name == "MemoryPressure" else 365  # each look under it leaves an Event of its own
    (day, steps), (year, same) = (played(STATES[name], horizon_s) for horizon_s in (DAY_S, days * DAY_S))
    assert same == steps < 200
    tries = [sum(event.count for event in run.events if event.reason == STATES[name].reason) for run in (day, year)]
    assert tries[1] == pytest.approx(days * tries[0], rel=0.25)
    assert tries[0] > 80


@pytest.mark.slow
@pytest.mark.parametrize("name", STATES)
def test_a_leap_counts_what_steps_would_have_done(played: Play, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    end_s = 0.5 * HOUR_S if name in ("budget", "DiskPressure", "full disk", "MemoryPressure") else 3 * HOUR_S
    leaping, few = played(STATES[name], end_s + HOUR_S, duration=f"{end_s:.0f}s")
    monkeypatch.setattr(FastForward, "skip_idle_retries", lambda *_: False)
    stepping, many = played(STATES[name], end_s + HOUR_S, duration=f"{end_s:.0f}s")
    assert all_of(leaping) == all_of(stepping)
    assert few < many


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(12)))
def test_leaps_change_no_random_run(monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    def run() -> Timeline:
        rng = np.random.default_rng(seed)
        state = ClusterState(random_cluster(rng))
        initialize_state(state, framework := Framework(state))
        faults = random_faults(rng, [node.name for node in state.nodes])
        # With short pauses there is much to leap over between the faults.
        pauses = ControlPlane(requeue_cap_s=20.0, unschedulable_flush_s=20.0, unschedulable_flush_period_s=7.0)
        setup = Setup(control_plane=pauses, usage=USAGE)
        simulation = Simulation(state, framework=framework, streams=Streams(seed), setup=setup, faults=faults)
        return simulation.run(SMALL.faults_s + HOUR_S)

    leaping = run()
    monkeypatch.setattr(FastForward, "skip_idle_retries", lambda *_: False)
    assert all_of(leaping) == all_of(run())


@pytest.mark.slow
@pytest.mark.parametrize("name", ["DiskPressure", "full disk"])
def test_disks_that_are_left_alone_while_they_have_room_do_the_same(played, name, monkeypatch):
    spared, steps = played(STATES[name], HOUR_S, duration="20m")
    monkeypatch.setattr(Disks, "look_ahead", lambda *_: None)
    watched, same = played(STATES[name], HOUR_S, duration="20m")
    assert (all_of(spared), steps) == (all_of(watched), same)


@pytest.mark.parametrize(
    ("change", "have_room"),
    [
        (lambda disks: disks.add(1, 7e8, 50.0), True),
        (lambda disks: disks.add(1, 8e8, 50.0), False),
        (lambda disks: disks.set_write_rate("log", 0, 1e7, 50.0), True),
        (lambda disks: disks.set_write_rate("log", 0, 1e7, 10.0), False),
        (lambda disks: disks.take_inodes(0, 0.1), False),
    ],
)
def test_disks_have_room_until_a_change_brings_a_threshold_into_the_run(change, have_room):
    two = np.ones(2)
    disks = Disks(
        DiskContents(disk_bytes=1e9 * two, used_bytes=0 * two, host_rate_bytes=1e6 * two, unused_image_bytes=two)
    )
    disks.look_ahead(100.0, 1e8)
    change(disks)
    assert disks.never_fill == have_room
