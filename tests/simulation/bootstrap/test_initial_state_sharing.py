"""Runs share one initial state. Each costs only what it changes, keeps no memory, and equals a fresh run."""

import cProfile
import gc
import pstats
import weakref
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from benchmarks.realistic import write_cluster
from gxsim.analysis.base.runs.runner import SimulationStart, create_simulation
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.survive.survive import survive
from gxsim.kube.kubelet import kubelet
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.cases.engine import history
from tests.support.random_faults import HOUR_S, SMALL, USAGE, random_cluster, random_faults
from tests.support.sampling import examples
from tests.support.small_runs import app, node, write


@pytest.fixture(scope="module")
def realistic(tmp_path_factory: pytest.TempPathFactory) -> Case:
    write_cluster(folder := tmp_path_factory.mktemp("realistic"), 6)
    return resolve_case(folder / "cluster.yaml")


def calls_of(function: Callable[[], object]) -> int:
    with cProfile.Profile() as profile:
        function()
    return pstats.Stats(profile).total_calls  # type: ignore[attr-defined]


@pytest.mark.slow
@pytest.mark.parametrize("action", ["node-stop", "node-drain", "node-reboot"])
def test_steps_cost_the_same_whatever_else_the_cluster_has(tmp_path: Path, action: str) -> None:
    def calls(others: int) -> int:
        near, far = ({"nodeSelector": {"pool": pool}} for pool in ("near", "far"))
        objects = [node("a", pool="near"), node("b", pool="near"), *app("web", 6, **near), *app("d", kind="DaemonSet")]
        for other in range(others):
            objects += [node(f"far-{other}", pool="far"), *app(f"far-{other}", 5, **far)]
        shared = SimulationStart(resolve_case(write(tmp_path, objects, [], "1h")))
        fault = Fault(kind="NodeChaos", action=action, selector=FaultSelector(nodes=("a",)), at_s=60, duration_s=600)
        faults = [replace(fault, name=f"{at_s}", at_s=at_s) for at_s in (60.0, 1000.0, 2000.0)]
        # Without the first fault, for which caches fill.
        runs = [create_simulation(shared, shared.settled.copy(), Streams(1), own) for own in (faults[:1], faults)]
        first, every = (calls_of(lambda run=run: run.run(HOUR_S)) for run in runs)
        return every - first

    assert calls(40) < 1.25 * calls(4)


def test_a_future_does_not_look_at_the_pods_of_the_start_again(realistic: Case) -> None:
    shared = SimulationStart(realistic)
    cold, warm = (create_simulation(shared, state.copy(), Streams(1), ()) for state in (shared.state, shared.settled))
    assert calls_of(warm.settle) < calls_of(cold.settle) / 5


def random_run(seed: int, *, shares_start: bool = False) -> dict[str, list[tuple]]:
    rng = np.random.default_rng(seed)
    state = ClusterState(random_cluster(rng))
    initialize_state(state, Framework(state))
    faults, options = random_faults(rng, [node.name for node in state.nodes]), {"setup": Setup(usage=USAGE)}
    if shares_start:
        Simulation(state, framework=Framework(state), streams=Streams(seed), **options).settle()
        state = state.copy()
    run = Simulation(state, framework=Framework(state), streams=Streams(seed), faults=faults, **options)
    return history(run.run(SMALL.faults_s + HOUR_S), -1.0)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(10)))
def test_a_settled_start_and_pods_at_rest_change_no_run(monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    quick = random_run(seed, shares_start=True)
    monkeypatch.setattr(kubelet, "_is_steady", lambda state, pod: False)
    assert quick == random_run(seed)


@pytest.fixture
def copies(monkeypatch: pytest.MonkeyPatch) -> list[weakref.ref[ClusterState]]:
    """All copies of states that are made."""
    made, copy = list[weakref.ref[ClusterState]](), ClusterState.copy

    def watched(state: ClusterState) -> ClusterState:
        made.append(weakref.ref(twin := copy(state)))
        return twin

    monkeypatch.setattr(ClusterState, "copy", watched)
    return made


@pytest.mark.slow
def test_survive_holds_one_future_at_a_time(realistic: Case, copies: list[weakref.ref[ClusterState]]) -> None:
    held = list[int]()
    gc.disable()  # as good as the command line's rare searches for garbage
    try:
        survive(realistic, sizes=1, jobs=1, progress=lambda *_: held.append(sum(ref() is not None for ref in copies)))
    finally:
        gc.enable()
    assert set(held) <= {2, 3}  # with the settled start and the baseline


@pytest.mark.slow
def test_a_region_of_one_node_is_not_played_again(tmp_path: Path, copies: list[weakref.ref[ClusterState]]) -> None:
    case = resolve_case(write(tmp_path, [node("a", region="x"), node("b", region="y"), *app("web")], [], "1h"))
    assert survive(case, sizes=1, jobs=1).matrix.columns["lost"] == ["a", "b", "x (1)", "y (1)"]
    assert len(copies) == 1 + 1 + 1 + 2  # the start, the baseline, the screen, and two failures


@pytest.mark.slow
def test_any_number_of_workers_gives_the_same_answer(realistic: Case) -> None:
    alone, together = (survive(realistic, sizes=1, jobs=jobs) for jobs in (1, 2))
    assert len(alone.tables["impacts"])
    assert repr([alone.matrix.columns, alone.tables["impacts"].columns]) == repr(
        [together.matrix.columns, together.tables["impacts"].columns]
    )
