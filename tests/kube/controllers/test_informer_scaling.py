"""The cost of a simulation step grows linearly with the number of live or changed pods."""

import cProfile
import pstats
from collections.abc import Callable
from functools import partial
from pathlib import Path
from unittest import mock

import numpy as np
import pytest

import gxsim
from benchmarks.realistic import write_cluster
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.common.informer import Informer
from gxsim.kube.controllers.workloads.replica_set import is_active
from gxsim.kube.kubelet.disks import Disks
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PHASE_FAILED, PHASE_RUNNING, ClusterState
from gxsim.simulation import simulator
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.cases.downtime import ON_A, named, on_a
from tests.support.messages import Like
from tests.support.random_faults import SMALL, USAGE, random_cluster, random_faults
from tests.support.small_runs import app, node, write

TOLERANT = [node("a"), *app("web", 20, tolerations=[{"operator": "Exists"}], **ON_A)]
FULL = on_a("IOChaos", "disk-fill", percent="100%")


def calls(work: Callable[[], object]) -> int:
    """How many calls of gxsim's functions *work* takes."""
    profile, folder = cProfile.Profile(), str(Path(gxsim.__file__).parent)
    profile.runcall(work)
    rows = pstats.Stats(profile).stats  # type: ignore[attr-defined]
    return sum(row[1] for (file, _, _), row in rows.items() if file.startswith(folder))


def rejecting(folder: Path, horizon_s: float, fault: dict = FULL, **model: object) -> ClusterState:
    """The end of a run in which a node with a full disk rejects pod after pod."""
    case = resolve_case(write(folder, TOLERANT, [fault], "1d", **model))
    return next(simulate_failures(case, (), [RunSpec(faults=case.scenario.faults, horizon_s=horizon_s)])).state


@pytest.mark.slow
def test_pods_that_have_ended_cost_nothing_later(tmp_path: Path) -> None:
    rejecting(tmp_path, 1)  # imports
    first, second, third = (calls(partial(rejecting, tmp_path, horizon_s)) for horizon_s in (120, 150, 180))
    assert 0 < third - second < 1.1 * (second - first)


@pytest.mark.slow
def test_a_drain_of_one_workload_with_one_budget_costs_its_evictions(tmp_path: Path) -> None:
    def drain(nodes: int) -> None:
        budget = named("policy/v1", "PodDisruptionBudget", maxUnavailable=1, selector={})
        write(tmp_path, [*(node(f"n{i}") for i in range(nodes)), *app("web", 4 * nodes), budget], [], "1h")
        gxsim.upgrade(tmp_path / "cluster.yaml")

    drain(2)  # imports
    first, second, third = (calls(partial(drain, nodes)) for nodes in (4, 8, 12))
    assert 0 < third - second < 1.05 * (second - first)


@pytest.mark.slow
def test_rejected_pods_beyond_the_threshold_are_collected_oldest_first(tmp_path: Path) -> None:
    state = rejecting(tmp_path, 200, controlPlane={"terminatedPodGcThreshold": 50})
    exists = state.pod_exists[state.pod_phase == PHASE_FAILED]
    assert 50 <= exists.sum() < len(exists) / 2
    assert exists[-50:].all()
    assert not exists[:50].any()


@pytest.mark.slow
def test_rejections_without_end_are_announced_and_bounded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(simulator, "PODS_PER_CHECK", 100)
    rejecting(tmp_path, 30 * 86_400, FULL | {"duration": "10s"})
    assert not caplog.messages
    monkeypatch.setattr(simulator, "MAX_PODS", 300)
    monkeypatch.setattr(simulator, "REJECTED_POD_S", 1.0)
    with pytest.raises(ScenarioError, match=r"horizon: .* default/web; .* 300"):
        rejecting(tmp_path, 86_400)
    (message,) = caplog.messages
    assert message == Like("...default/web... 300 ... 5m ...")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_the_informer_has_the_pods_that_a_search_finds(monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    settle = Simulation.settle

    def settle_and_compare(run: Simulation, **how: bool) -> None:
        settle(run, **how)
        informer = state.records.get_or_create(Informer)
        informer.sync(state)
        for owner in range(len(state.owners)):
            active = [pod for pod in informer.pods_of(owner) if is_active(state, pod)]
            replicas = informer.replicas_of(state, owner)
            assert (list(replicas.active), replicas.ready) == (active, {pod for pod in active if state.pod_ready[pod]})
        for row in range(len(state.nodes)):
            live = [pod for pod in informer.pods_on(row) if state.pod_phase[pod] <= PHASE_RUNNING]
            assert informer.live_on(state, row) == live

    monkeypatch.setattr(Simulation, "settle", settle_and_compare)
    rng = np.random.default_rng(seed)
    state = ClusterState(random_cluster(rng))
    initialize_state(state, framework := Framework(state))
    faults, setup = random_faults(rng, [node.name for node in state.nodes]), Setup(usage=USAGE)
    Simulation(state, framework=framework, streams=Streams(seed), setup=setup, faults=faults).run(SMALL.faults_s)


@pytest.mark.slow
def test_growing_network_volumes_cost_a_step_only_where_their_use_changes(tmp_path: Path) -> None:
    write_cluster(tmp_path, 30)
    grown = SimulationStart(resolve_case(tmp_path / "run.yaml"))
    with mock.patch.object(Disks, "set_write_rate", autospec=True, side_effect=Disks.set_write_rate) as set_rate:
        next(simulate_failures(grown, (), [RunSpec(faults=grown.case.scenario.faults, horizon_s=1200)]))
    assert 0 < set_rate.call_count < 5 * len(grown.contents.network_volumes)
