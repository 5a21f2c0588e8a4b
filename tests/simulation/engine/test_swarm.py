"""Random clusters under random faults keep their invariants. A failure reports its seed."""

import os

import numpy as np
import pytest

from gxsim.kube.kubelet.memory import MemoryUse, NodeMemory
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, PENDING, READY, ClusterState
from gxsim.kube.state.workloads import Jobs
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.random_faults import (
    HOUR_S,
    MEBIBYTE,
    SMALL,
    USAGE,
    Size,
    random_cluster,
    random_faults,
)
from tests.support.sampling import examples

SEEDS = int(os.environ.get("GXSIM_SWARM_SEEDS", examples(60)))


LARGE = Size(nodes=30, deployments=12, replicas=15, faults=40, faults_s=12 * HOUR_S, quiet_s=6 * HOUR_S)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
def test_whatever_happens_the_state_stays_consistent_and_the_cluster_recovers(seed: int) -> None:
    check(seed, SMALL)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS // 10))
def test_so_does_a_larger_cluster_after_half_a_day_of_faults(seed: int) -> None:
    check(seed, LARGE)


def check(seed: int, size: Size) -> None:
    """Break a random cluster, wait until all faults are over and some time more, and demand that nothing is left."""
    rng = np.random.default_rng(seed)
    given = random_cluster(rng, size)
    state = ClusterState(given)
    framework = Framework(state, ties=Streams(seed))
    initialize_state(state, framework)
    nodes = [node.name for node in state.nodes]
    simulation = Simulation(
        state,
        framework=framework,
        streams=Streams(seed),
        setup=Setup(
            control_plane=ControlPlane(
                leader_election=bool(rng.random() < 0.5), leader=str(rng.choice(["", nodes[0]]))
            ),
            kubelet=Kubelet(memory_available_bytes=int(rng.choice([0, 100 * MEBIBYTE]))),
            usage=USAGE,
            etcd_members=tuple(nodes[:3]) if rng.random() < 0.5 else (),
        ),
        faults=random_faults(rng, nodes, size),
    )
    end_s = _run(simulation, size)
    assert (state.node_ready == READY).all()
    assert not any(state.taints)
    assert not state.unschedulable.any()
    lasting = state.pod_exists & ~of_jobs(state)
    assert not (lasting & state.pod_terminating).any()
    settled = lasting & state.pod_active & (state.pod_node != PENDING) & ~state.pod_ready  # evicted ones stay as Failed
    assert not settled.any(), [state.pod_key(int(pod)) for pod in np.flatnonzero(settled)]
    anew = NodeMemory(state, MemoryUse.from_hosts(state), USAGE)
    anew.sync(state)
    for node in range(len(nodes)):
        kept = simulation.components.memory.available_bytes(state, node, end_s)
        assert kept == anew.available_bytes(state, node, end_s)
    wrong = missing(state) + unfinished(simulation)
    assert wrong == [] or "q" in {quota["metadata"]["name"] for quota in given.quotas}, wrong


def _run(simulation: Simulation, size: Size) -> float:
    """Run until nothing has been wrong for the quiet time of *size*, and return when that was.

    Faults end later than they say where an operator could not begin them because no API server answered.
    """
    busy_s = size.faults_s

    def is_over(now: float) -> bool:
        nonlocal busy_s
        if simulation.faults.runs.by_key:
            busy_s = max(busy_s, now)
        return now >= busy_s + size.quiet_s

    simulation.run(10 * size.faults_s, is_over=is_over)  # every change is checked on the way
    return float(simulation.env.now)


def of_jobs(state: ClusterState) -> np.ndarray:
    """(pods,) True for pods that come and go by themselves."""
    return np.array([owner != NO_OWNER and state.owners[owner].kind == "Job" for owner in state.pod_owner], bool)


def unfinished(simulation: Simulation) -> list[str]:
    """Jobs of the start that are not over, and CronJobs that run more at once than they may."""
    state, ended = (
        simulation.state,
        {j for j, s in simulation.state.records.get_or_create(Jobs).statuses.items() if s.ended_s is not None},
    )
    open_jobs = [j for j, o in enumerate(state.owners) if o.kind == "Job" and not o.deleted and j not in ended]
    wrong = [f"Job {state.owners[job].name} goes on" for job in open_jobs if state.owners[job].parent == NO_OWNER]
    for row, owner in enumerate(state.owners):
        cron = owner.workload.cron if owner.kind == "CronJob" else None
        running = [job for job in open_jobs if state.owners[job].parent == row]
        if cron is not None and cron.concurrency_policy != "Allow" and len(running) > 1:
            wrong.append(f"CronJob {owner.name} has {len(running)} Jobs")
    return wrong


def missing(state: ClusterState) -> list[str]:
    """Workloads that have fewer or more pods than they want.

    A StatefulSet that starts its pods in order makes no further one while one is Pending, as in a full cluster.
    """
    wrong = []
    for row, owner in enumerate(state.owners):
        pods = state.pod_active & (state.pod_owner == row)
        active = int(np.count_nonzero(pods))
        in_order = owner.kind == "StatefulSet" and owner.workload.pod_management_policy == "OrderedReady"
        if in_order and active < owner.replicas and (state.pod_node[pods] == PENDING).any():
            continue
        if owner.kind in ("ReplicaSet", "StatefulSet") and active != owner.replicas:
            wrong.append(f"{owner.kind} {owner.name}: {active} of {owner.replicas}")
        if owner.kind == "DaemonSet" and active != len(state.nodes):
            wrong.append(f"DaemonSet {owner.name}: {active} of {len(state.nodes)}")
    return wrong
