"""A run resumes from kubectl's output: the same pods leave a failed node at the same time and are replaced."""

import json
import os

import numpy as np
import pytest

from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, ClusterState, pod_workload_key
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.api_objects import api_objects
from tests.support.random_faults import random_cluster
from tests.support.sampling import examples

SEEDS = int(os.environ.get("GXSIM_EXPORT_SEEDS", examples(25)))
LOST_S, UNTIL_S = 100.0, 900.0
TAKEN_UNIX_S = 1_767_225_600.0


def lasting(state: ClusterState, pod: int) -> bool:
    owner = int(state.pod_owner[pod])
    return owner == NO_OWNER or state.owners[owner].kind != "Job"


def evictions(simulation: Simulation, began_s: float) -> dict[str, float]:
    """When each pod that lasts began to terminate, on the clock of the first run."""
    state, changes = simulation.state, simulation.timeline.changes("pod_terminating")
    rows = zip(changes.times_s.tolist(), changes.rows.tolist(), changes.values.tolist(), strict=True)
    return {state.pod_key(pod): began_s + time_s for time_s, pod, value in rows if value and lasting(state, pod)}


def outcome(state: ClusterState) -> dict[str, tuple[int, int]]:
    """Pods that run and pods that terminate, by workload."""
    found: dict[str, tuple[int, int]] = {}
    for pod in np.flatnonzero(state.pod_exists).tolist():
        if lasting(state, pod):
            ready, terminating = found.get(pod_workload_key(state, pod), (0, 0))
            ends = bool(state.pod_terminating[pod])
            found[pod_workload_key(state, pod)] = (
                ready + (bool(state.pod_ready[pod]) and not ends),
                terminating + ends,
            )
    return found


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_run_goes_on_from_what_kubectl_prints_after_the_loss_of_a_node(seed: int) -> None:
    rng = np.random.default_rng(seed)
    given = random_cluster(rng)
    loss = Fault(name="loss", kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=("n1",)), at_s=LOST_S)
    stop_s = float(rng.uniform(LOST_S + 60.0, 400.0))  # it has been noticed: before that, JSON does not show it
    state = ClusterState(given)
    framework = Framework(state)
    initialize_state(state, framework)
    whole = Simulation(state, framework=framework, streams=Streams(seed), faults=[loss])
    written: list[str] = []
    whole.at(stop_s, lambda sim: written.append(json.dumps(api_objects(sim.state, stop_s, TAKEN_UNIX_S))))
    whole.run(UNTIL_S)
    read = ClusterState(assemble_cluster(json.loads(written[0])["items"]))
    initialize_state(read, Framework(read))
    again = Simulation(read, framework=Framework(read), streams=Streams(seed))
    again.run(UNTIL_S - stop_s)
    expected, found = evictions(whole, 0.0), evictions(again, stop_s)
    assert found.keys() >= {pod for pod, time_s in expected.items() if time_s > stop_s}
    for pod, time_s in expected.items():
        assert time_s <= stop_s or found[pod] == pytest.approx(time_s, abs=2.0)  # JSON has whole seconds
    assert outcome(read) == outcome(state)
