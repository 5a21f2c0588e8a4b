"""A state exported in kubectl's format loads back unchanged, and no pod moves without faults."""

import json
import os

import numpy as np
import pytest

from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, ORIGIN_SCHEDULER, PENDING, ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.api_objects import api_objects
from tests.support.random_faults import HOUR_S, SMALL, USAGE, random_cluster, random_faults
from tests.support.sampling import examples, slow_except

SEEDS = int(os.environ.get("GXSIM_EXPORT_SEEDS", examples(25)))
TAKEN_UNIX_S = 1_767_225_600.0


def shown(state: ClusterState) -> dict[str, tuple]:
    """What a snapshot says of each pod."""
    rows = [pod for pod in range(len(state.pod_names)) if state.pod_exists[pod]]
    return {
        state.pod_key(pod): (
            "" if state.pod_node[pod] == PENDING else state.nodes[state.pod_node[pod]].name,
            int(state.pod_phase[pod]),
            bool(state.pod_ready[pod]),
            bool(state.pod_terminating[pod]),
            int(state.pod_restarts[pod]),
            owner_name(state, int(state.pod_owner[pod])),
        )
        for pod in rows
    }


def owner_name(state: ClusterState, owner: int) -> str:
    """Nothing for the pods of a controller object that is gone."""
    return "" if owner == NO_OWNER or state.owners[owner].deleted else state.owners[owner].name


def again(state: ClusterState, now: float) -> ClusterState:
    """*state* written and read."""
    written = json.dumps(api_objects(state, now, TAKEN_UNIX_S))
    result = ClusterState(assemble_cluster(json.loads(written)["items"]))
    initialize_state(result, Framework(result))
    return result


@pytest.mark.parametrize("seed", slow_except(range(5), range(SEEDS)))
def test_a_written_state_starts_as_it_was(seed: int) -> None:
    rng = np.random.default_rng(seed)
    state = ClusterState(random_cluster(rng))
    framework = Framework(state)
    initialize_state(state, framework)
    nodes = [node.name for node in state.nodes]
    simulation = Simulation(
        state, framework=framework, streams=Streams(seed), setup=Setup(usage=USAGE), faults=random_faults(rng, nodes)
    )
    now = float(rng.uniform(0.0, SMALL.faults_s + HOUR_S))
    simulation.run(now)
    bound = {key: pod for key, pod in shown(state).items() if pod[0] in state.node_index}
    if not all(state.node_exists[state.node_index[node]] for node, *_ in bound.values()):
        return  # pod GC has not taken the pods of a deleted node yet, and a start refuses them
    found = again(state, now)
    assert {key: pod for key, pod in shown(found).items() if key in bound} == bound
    made = [row for row in range(len(found.pod_names)) if found.pod_key(row) not in shown(state)]
    assert (found.pod_origin[made] == ORIGIN_SCHEDULER).all() or (found.pod_node[made] == PENDING).all()
    assert (found.node_ready == state.node_ready[state.node_exists]).all()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
def test_on_a_quiet_day_no_pod_of_a_snapshot_moves(seed: int) -> None:
    rng = np.random.default_rng(1000 + seed)
    state = ClusterState(random_cluster(rng))
    framework = Framework(state)
    initialize_state(state, framework)
    nodes = [node.name for node in state.nodes]
    simulation = Simulation(
        state, framework=framework, streams=Streams(seed), setup=Setup(usage=USAGE), faults=random_faults(rng, nodes)
    )
    quiet_until_s = SMALL.faults_s + SMALL.quiet_s
    simulation.run(quiet_until_s)
    found = again(state, quiet_until_s)
    lasting = lasting_pods(found)
    count = len(found.pod_names)
    timeline = Simulation(found, framework=Framework(found), streams=Streams(seed), setup=Setup(usage=USAGE)).run(
        HOUR_S
    )
    assert found.pod_exists[:count][lasting].all()
    assert not lasting_pods(found)[count:].any()
    for quantity in ("pod_ready", "pod_running", "pod_terminating", "pod_node"):
        changes = timeline.changes(quantity)
        moved = changes.rows[(changes.times_s > 0) & (changes.rows < count)]
        assert not lasting[moved].any(), (quantity, [found.pod_key(pod) for pod in moved if lasting[pod]])


def lasting_pods(state: ClusterState) -> np.ndarray:
    """(pods,) True for pods that are not of a Job."""
    return np.array([owner == NO_OWNER or state.owners[owner].kind != "Job" for owner in state.pod_owner], bool)
