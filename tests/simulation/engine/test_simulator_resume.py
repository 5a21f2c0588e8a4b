"""A run resumes from the state alone: from a snapshot, or from where another run stopped."""

import os
from dataclasses import replace

import numpy as np
import pytest

from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_SUCCEEDED, UNKNOWN, ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet
from gxsim.model.k8s.node import Taint
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.components import COMPONENTS
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.cases.engine import PHASES, compare, pods, small_cluster, workload
from tests.support.random_faults import HOUR_S, MEBIBYTE, SMALL, USAGE, random_cluster, random_faults
from tests.support.sampling import examples

GIBIBYTE = 2**30
DISK = {"cpu": 4000, "memory": 16 * GIBIBYTE, "pods": 20, "ephemeral-storage": 100 * GIBIBYTE}
SEEDS = int(os.environ.get("GXSIM_CONTINUED_SEEDS", examples(40)))
UNREACHABLE = "node.kubernetes.io/unreachable"


@pytest.fixture
def state() -> ClusterState:
    """Four nodes with every pod running and Ready."""
    state = ClusterState(small_cluster())
    initialize_state(state, Framework(state))
    return state


def run(state: ClusterState, until_s: float) -> Simulation:
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1), phases=PHASES)
    simulation.run(until_s)
    return simulation


def test_a_crash_looping_pod_goes_on_with_its_back_off_and_ends_as_quickly_again(state: ClusterState) -> None:
    pod = pods(state, "db")[0]
    state.crash(pod)
    state.mark_pod_not_ready(pod)
    state.count_exits(pod, 6, -100.0)  # the pause after six exits is 160 s
    state.set_crash_loop(pod, 5.0)
    timeline = run(state, 2000.0).timeline
    times_s, running = timeline.changes("pod_running").for_row(pod)
    starts_s, ends_s = times_s[running == 1], times_s[(running == 0) & (times_s > 0)]
    assert starts_s[0] == pytest.approx(61.0, abs=2.0)
    assert ends_s - starts_s == pytest.approx(5.0, abs=0.1)
    assert np.diff(starts_s)[:2] == pytest.approx([306.0, 306.0], abs=2.0)  # 5 s up, 300 s back-off, the start


def test_a_terminating_pod_ends_with_its_grace_period(state: ClusterState) -> None:
    pod = pods(state, "web")[0]
    state.terminate(pod, -20.0)
    timeline = run(state, 60.0).timeline
    times_s, exists = timeline.changes("pod_exists").for_row(pod)
    assert times_s[exists == 0] == pytest.approx([10.0], abs=0.1)


def test_a_node_lost_minutes_ago_evicts_when_its_tolerations_end(state: ClusterState) -> None:
    pod = pods(state, "web")[0]
    node = int(state.pod_node[pod])
    state.fail(node)
    state.mark_ready(node, UNKNOWN)
    for row in np.flatnonzero(state.pod_node == node).tolist():
        state.crash(row)
        state.mark_pod_not_ready(row)
    for effect in ("NoSchedule", "NoExecute"):
        state.taint(node, Taint(UNREACHABLE, "", effect), -120.0)
    timeline = run(state, 600.0).timeline
    times_s, terminating = timeline.changes("pod_terminating").for_row(pod)
    assert times_s[terminating == 1] == pytest.approx([180.0], abs=0.1)


def test_a_pod_that_a_taint_should_have_evicted_days_ago_stays(state: ClusterState) -> None:
    pod = pods(state, "web")[0]
    state.taint(int(state.pod_node[pod]), Taint("example/kept", "", "NoExecute"), -80_000.0)
    run(state, 3600.0)
    assert state.pod_ready[pod]


# ---- a run that is stopped and goes on is the run without the stop ---------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_run_that_goes_on_from_a_copy_of_its_state_does_what_it_would_have_done(seed: int) -> None:
    rng = np.random.default_rng(seed)
    state = ClusterState(random_cluster(rng))
    framework = Framework(state)
    initialize_state(state, framework)
    nodes = [node.name for node in state.nodes]
    setup = Setup(
        control_plane=ControlPlane(leader_election=bool(rng.random() < 0.5), leader=str(rng.choice(["", nodes[0]]))),
        kubelet=Kubelet(memory_available_bytes=int(rng.choice([0, 100 * MEBIBYTE]))),
        usage=USAGE,
        etcd_members=tuple(nodes[:3]) if rng.random() < 0.5 else (),
    )
    faults = random_faults(rng, nodes)
    stop_s = float(rng.uniform(0.0, SMALL.faults_s))
    compare(state, framework, stop_s, SMALL.faults_s + HOUR_S, seed, setup=setup, faults=faults)


@pytest.mark.slow
@pytest.mark.parametrize("stop_s", [50.0, 400.0, 700.0, 1100.0, 1900.0, 2600.0])
def test_disks_that_fill_and_are_emptied_go_on_filling(stop_s: float) -> None:
    given = small_cluster()
    nodes = tuple(replace(node, capacity=DISK, allocatable=DISK) for node in given.nodes)
    state = ClusterState(replace(given, nodes=nodes))
    framework = Framework(state)
    initialize_state(state, framework)
    host = {"selector": FaultSelector(nodes=("n0", "n1")), "parameters": {"size": "120Gi", "rate": "100Mi"}}
    pod = {"selector": FaultSelector(workloads=("Deployment/web",)), "parameters": {"size": "200Gi", "rate": "200Mi"}}
    faults = [
        Fault(name="host", kind="IOChaos", action="disk-fill", at_s=100.0, duration_s=2000.0, **host),
        Fault(name="pod", kind="PodChaos", action="pod-disk-fill", at_s=300.0, duration_s=900.0, **pod),
    ]
    timeline = compare(state, framework, stop_s, 4000.0, faults=faults)
    assert {"NodeHasDiskPressure", "NoSpaceLeft", "Evicted"} <= {event.reason for event in timeline.events}


# ---- static pods, and pods that nothing restarts ---------------------------------------------------------------------


def made_static(state: ClusterState, pod: int) -> int:
    """Let *pod* belong to the kubelet of its node; returns the node."""
    state.pod_static[pod] = True
    state.pod_owner[pod] = NO_OWNER
    return int(state.pod_node[pod])


def test_a_static_pod_outlasts_eviction_and_is_back_with_its_node(state: ClusterState) -> None:
    pod = pods(state, "web")[0]
    node = made_static(state, pod)
    fault = Fault(kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=(f"n{node}",)))
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1), phases=PHASES)
    simulation.at(10.0, lambda sim: sim.begin(fault, node))
    simulation.at(900.0, lambda sim: sim.end(fault, node))
    simulation.run(1000.0)
    assert state.pod_exists[pod]
    assert not state.pod_terminating[pod]
    assert state.pod_ready[pod]
    assert state.pod_restarts[pod] == 1


@pytest.mark.parametrize("action", ["node-drain", "node-delete"])
def test_a_static_pod_runs_on_through_a_drain_and_without_its_node_object(state: ClusterState, action: str) -> None:
    pod = pods(state, "web")[0]
    node = made_static(state, pod)
    fault = Fault(kind="NodeChaos", action=action, selector=FaultSelector(nodes=(f"n{node}",)))
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1), phases=PHASES)
    simulation.at(10.0, lambda sim: sim.begin(fault, node))
    simulation.run(1000.0)
    assert state.pod_running[pod]
    assert not state.pod_terminating[pod]


def test_a_static_pod_starts_again_after_a_reboot_without_an_api_server(state: ClusterState) -> None:
    static = pods(state, "web")[0]
    node = made_static(state, static)
    other = next(pod for pod in pods(state, "agent") if state.pod_node[pod] == node)
    api = Fault(kind="ComponentChaos", action="component-stop", parameters={"component": "kube-apiserver"})
    reboot = Fault(kind="NodeChaos", action="node-reboot", selector=FaultSelector(nodes=(f"n{node}",)))
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1), phases=PHASES)
    simulation.at(10.0, lambda sim: sim.begin(api, COMPONENTS.index("kube-apiserver")))
    simulation.at(20.0, lambda sim: sim.begin(reboot, node))
    simulation.at(50.0, lambda sim: sim.end(reboot, node))
    simulation.run(200.0)
    assert state.pod_running[static]
    assert not state.pod_running[other]


def test_a_pod_that_is_never_restarted_runs_on_unless_a_job_made_it() -> None:
    spec = {"containers": [{"name": "c"}], "restartPolicy": "Never"}
    bare = {"kind": "Pod", "metadata": {"name": "bare", "namespace": "app", "labels": {"app": "bare"}}, "spec": spec}
    state = ClusterState(small_cluster(bare, workload("Job", "once", pod=spec)))
    initialize_state(state, Framework(state))
    run(state, 3600.0)
    assert state.pod_running[state.pod_names.index("bare")]
    once = next(row for row, name in enumerate(state.pod_names) if name.startswith("once"))
    assert state.pod_phase[once] == PHASE_SUCCEEDED


def test_pods_wait_for_a_node_where_the_input_has_none() -> None:
    state = ClusterState(assemble_cluster([workload("Deployment", "web", replicas=2)]))
    initialize_state(state, Framework(state))
    Simulation(state, framework=Framework(state), streams=Streams(1)).run(600.0)
    assert (state.pod_node == PENDING).all()
