"""The same seed reproduces a run byte for byte, and another seed gives another run."""

import hashlib
import os
import subprocess
import sys

import pytest

from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.inputs.case import load
from gxsim.kube.state.timeline import QUANTITIES
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.paths import ROOT

DAY_S = 86_400.0


def digest(seed: int) -> str:
    """Everything a month of random failures of the documented cluster leaves behind."""
    case, streams = load(ROOT / "scenarios" / "node-loss.yaml"), Streams(seed)
    state, framework = build_initial_state(case, case.placement, streams)
    nodes = FaultSelector(nodes=tuple(node.name for node in state.nodes))
    api = {"component": "kube-apiserver"}
    faults = [
        Fault(name="node", kind="NodeChaos", action="node-stop", selector=nodes, mtbf_s=10 * DAY_S, mttr_s=3600.0),
        Fault(name="cut", kind="NetworkChaos", action="partition", selector=nodes, mtbf_s=10 * DAY_S, mttr_s=900.0),
        Fault(name="pod", kind="PodChaos", action="pod-kill", mode="one", mtbf_s=DAY_S),
        Fault(
            name="api", kind="ComponentChaos", action="component-stop", parameters=api, mtbf_s=5 * DAY_S, mttr_s=120.0
        ),
    ]
    sim = Simulation(
        state, framework=framework, streams=streams, faults=faults, setup=Setup(etcd_members=nodes.nodes[:3])
    )
    timeline = sim.run(30 * DAY_S)
    found = hashlib.sha256(repr((state.events, state.pod_names, timeline.degradations)).encode())
    for quantity in QUANTITIES:
        changes = timeline.changes(quantity)
        found.update(changes.times_s.tobytes() + changes.rows.tobytes() + changes.values.tobytes())
    for key in timeline.level_keys:
        found.update("/".join(key).encode() + b"".join(part.tobytes() for part in timeline.levels(*key)))
    return found.hexdigest()


@pytest.fixture(scope="module")
def of_seed_1() -> str:
    return digest(1)


@pytest.mark.slow
def test_the_same_seed_gives_the_same_bytes_in_one_process(of_seed_1: str) -> None:
    assert digest(1) == of_seed_1


@pytest.mark.slow
@pytest.mark.parametrize("hash_seed", ["1", "2"])
def test_the_same_seed_gives_the_same_bytes_in_another_process(hash_seed: str, of_seed_1: str) -> None:
    # The order of sets of strings differs from one hash seed to the next: nothing may depend on it.
    command = [
        sys.executable,
        "-c",
        "from tests.analysis.questions.scenario.test_replay import digest; print(digest(1))",
    ]
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
    told = subprocess.run(command, cwd=ROOT, env=environment, check=True, capture_output=True, text=True)
    assert told.stdout.strip() == of_seed_1


@pytest.mark.slow
def test_another_seed_gives_another_run(of_seed_1: str) -> None:
    assert digest(2) != of_seed_1
