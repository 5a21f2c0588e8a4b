"""Whole runs of a small cluster: what the control plane detects, does and restores over time."""

from dataclasses import replace

import numpy as np
import pytest

from gxsim.errors import ScenarioError
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING, READY, UNKNOWN, ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.cases.engine import NODES, PHASES, pods, simulate_faults, small_cluster
from tests.support.messages import Like


def node_fault(action: str, *nodes: str, **fields: object) -> Fault:
    return Fault(kind="NodeChaos", action=action, selector=FaultSelector(nodes=nodes), **fields)


def first(timeline: Timeline, quantity: str, row: int, value: float) -> float:
    """When *row* first had *value*."""
    times, values = timeline.changes(quantity).for_row(row)
    return float(times[values == value][0])


def test_a_cluster_starts_with_every_pod_running_and_ready() -> None:
    state, _ = simulate_faults(until_s=1.0)
    assert [len(pods(state, app)) for app in ("web", "db", "agent")] == [3, 2, 4]
    assert state.pod_ready.all()
    assert (state.pod_node != PENDING).all()


def test_a_quiet_cluster_needs_no_event() -> None:
    state, timeline = simulate_faults(until_s=1e6)
    assert timeline.times_s().tolist() == [0.0, 1e6]
    assert state.events == []


def test_a_dead_node_is_noticed_one_grace_period_after_the_pass_that_saw_its_last_lease() -> None:
    # Died at 100; last renewal of n0 at 99, seen by the pass at 102, Unknown 50 s later.
    _, timeline = simulate_faults(node_fault("node-stop", "n0", at_s=100.0))
    assert first(timeline, "node_ready", 0, UNKNOWN) == pytest.approx(152.0)


def test_pods_of_a_dead_node_stop_serving_at_once_but_stay_ready_until_it_is_noticed() -> None:
    _, timeline = simulate_faults(node_fault("node-stop", "n0", at_s=100.0), until_s=400.0)
    rows = np.flatnonzero(timeline.at("pod_node", 99.0) == 0)
    assert len(rows) > 0
    assert not timeline.at("pod_serving", 100.0)[rows].any()
    assert timeline.at("pod_ready", 151.0)[rows].all()
    assert not timeline.at("pod_ready", 152.0)[rows].any()


def test_a_replacement_comes_after_the_toleration_and_a_stateful_pod_waits_for_its_node() -> None:
    fault = node_fault("node-stop", "n0", "n1", at_s=100.0, duration_s=1000.0)
    state, timeline = simulate_faults(fault)
    nodes = timeline.at("pod_node", 99.0)
    lost = np.flatnonzero((nodes != PENDING) & (nodes <= 1)).tolist()
    web = [p for p in lost if state.templates[state.pod_template[p]].labels["app"] == "web"]
    created = state.pod_created_s[state.pod_created_s > 100.0]
    assert len(web) > 0
    # the first node is tainted at 152, the second ten seconds later
    assert set(np.round(created[created < 1000.0], 1)) <= {452.0, 462.0}
    db = [p for p in pods(state, "db") if state.pod_created_s[p] > 0]
    assert all(state.pod_created_s[p] == pytest.approx(1101.0) for p in db)
    assert len(db) == len([p for p in lost if state.templates[state.pod_template[p]].labels["app"] == "db"])


def test_daemon_pods_outlive_their_node() -> None:
    state, _ = simulate_faults(node_fault("node-stop", "n0", at_s=100.0, duration_s=1000.0))
    agent = next(p for p in pods(state, "agent") if state.pod_node[p] == 0)
    assert state.pod_created_s[agent] < 0
    assert state.pod_restarts[agent] == 1
    assert state.pod_ready[agent]


def test_a_node_that_is_back_within_its_grace_period_leaves_no_trace_in_the_control_plane() -> None:
    _, timeline = simulate_faults(node_fault("kubelet-stop", "n0", at_s=100.0, duration_s=30.0))
    assert (timeline.changes("node_ready").times_s == 0.0).all()
    assert (timeline.changes("pod_ready").times_s == 0.0).all()


def test_all_taints_are_gone_after_the_return() -> None:
    state, _ = simulate_faults(node_fault("node-stop", "n0", at_s=100.0, duration_s=1000.0))
    assert all(taints == () for taints in state.taints)
    assert (state.node_ready == READY).all()


def test_three_of_four_nodes_lost_at_once_in_one_zone_evict_the_pods_of_one() -> None:
    # Leases were last renewed within one monitor period, so one pass notices all three.
    phases = replace(PHASES, leases_s=np.array([-1.0, -1.5, -2.0, -2.5]))
    state = ClusterState(small_cluster())
    framework = Framework(state)
    initialize_state(state, framework)
    fault = node_fault("node-stop", "n0", "n1", "n2", at_s=100.0)
    sim = Simulation(state, framework=framework, streams=Streams(1), phases=phases, faults=[fault])
    sim.run(3600.0)
    # The taint worker is faster than the pass that cuts its rate, and has one token.
    evicted = np.unique(state.pod_node[state.pod_terminating])
    assert evicted.tolist() == [0]
    assert (state.node_ready[:3] == UNKNOWN).all()


def test_without_etcd_quorum_nothing_is_noticed_and_nothing_moves() -> None:
    fault = node_fault("node-stop", "n0", "n1", at_s=100.0)
    state, timeline = simulate_faults(fault, etcd_members=("n0", "n1", "n2"))
    assert (state.node_ready == READY).all()
    assert not state.pod_terminating.any()
    assert timeline.levels("etcd_members_up")[1].tolist() == [3.0, 1.0]
    assert timeline.levels("control_plane")[1].tolist() == [1.0, 0.0]


def test_a_killed_pod_is_replaced_at_once() -> None:
    fault = Fault(
        kind="PodChaos",
        action="pod-kill",
        mode="one",
        selector=FaultSelector(label_selectors={"app": "web"}),
        at_s=50.0,
    )
    state, _ = simulate_faults(fault)
    created = [float(state.pod_created_s[p]) for p in pods(state, "web")]
    assert sorted(created)[-1] == 50.0
    assert len(created) == 3


def test_a_killed_container_runs_again_on_the_same_node() -> None:
    fault = Fault(
        kind="PodChaos",
        action="container-kill",
        selector=FaultSelector(namespaces=("app",), pods={"app": ("db-0",)}),
        at_s=50.0,
    )
    state, timeline = simulate_faults(fault)
    db = pods(state, "db")[0]
    assert state.pod_restarts[db] == 1
    assert first(timeline, "pod_restarts", db, 1) == 51.0


@pytest.mark.slow
def test_crash_loop_back_off_doubles_up_to_five_minutes() -> None:
    fault = Fault(
        kind="PodChaos",
        action="container-kill",
        selector=FaultSelector(namespaces=("app",), pods={"app": ("db-0",)}),
        schedule_s=1.5,
    )
    _, timeline = simulate_faults(fault, until_s=2000.0)
    times, values = timeline.changes("pod_restarts").for_row(timeline.pod_names.index("db-0"))
    gaps = np.diff(times[values > 0])
    assert gaps[:7].tolist() == pytest.approx([12.0, 21.0, 42.0, 81.0, 162.0, 301.5, 301.5], abs=1.5)


def test_a_component_outage_starts_the_grace_period_anew() -> None:
    outage = Fault(
        kind="ComponentChaos",
        action="component-stop",
        parameters={"component": "kube-controller-manager"},
        at_s=90.0,
        duration_s=60.0,
    )
    _, timeline = simulate_faults(outage, node_fault("node-stop", "n0", at_s=100.0))
    assert first(timeline, "node_ready", 0, UNKNOWN) == pytest.approx(217.5)  # 17 s for the old lease, 0.5 s to start


def test_an_unknown_node_is_refused_with_the_nearest_name() -> None:
    with pytest.raises(ScenarioError) as error:
        simulate_faults(node_fault("node-stop", "n9"))
    assert str(error.value) == Like("faults[0].selector.nodes[0]: ...'n9'... n0, n1, n2, n3")


def test_an_unknown_action_is_refused_with_the_nearest_name() -> None:
    with pytest.raises(ScenarioError) as error:
        simulate_faults(node_fault("node-stopp", "n0"))
    assert str(error.value) == "faults[0].action: unknown action 'node-stopp'; did you mean 'node-stop'?"


@pytest.mark.slow
def test_the_same_seed_gives_the_same_timeline() -> None:
    def one() -> list[tuple]:
        faults = [node_fault("node-stop", *NODES, mtbf_s=5000.0, mttr_s=600.0)]
        state, timeline = simulate_faults(*faults, until_s=50_000.0, control_plane=ControlPlane())
        changes = timeline.changes("pod_node")
        return [*state.events, changes.times_s.tobytes(), changes.rows.tobytes(), changes.values.tobytes()]

    assert one() == one()


@pytest.mark.parametrize("single_process", [True, False])
def test_a_stopped_kubelet_takes_its_server_along_where_both_are_one_process(single_process: bool) -> None:
    fault = node_fault("kubelet-stop", "n0", "n1", at_s=100.0, duration_s=600.0)
    control_plane = ControlPlane(single_process=single_process)
    _, timeline = simulate_faults(fault, etcd_members=("n0", "n1", "n2"), control_plane=control_plane)
    times_s, quorum = timeline.levels("etcd_quorum")
    expected = [(0.0, 1.0), (100.0, 0.0), (700.0, 1.0)] if single_process else [(0.0, 1.0)]
    assert list(zip(times_s.tolist(), quorum.tolist(), strict=True)) == expected
    unknown = timeline.changes("node_ready").for_row(0)[1].tolist().count(UNKNOWN)
    assert unknown == (0 if single_process else 1)


def test_the_last_node_of_a_cluster_is_tainted_before_evictions_stop_and_its_pods_wait() -> None:
    """Recorded runs do the same: all nodes are dead, and the last one keeps its taint."""
    state = ClusterState(small_cluster(labels={n: {"topology.kubernetes.io/zone": n} for n in NODES}))
    framework = Framework(state)
    initialize_state(state, framework)
    faults = [node_fault("node-stop", n, at_s=100.0 + 600.0 * i, name=n) for i, n in enumerate(NODES)]
    sim = Simulation(state, framework=framework, streams=Streams(1), phases=PHASES, faults=faults)
    sim.run(7200.0)
    web = [pod for pod in pods(state, "web") if not state.pod_terminating[pod]]
    assert len(web) == 3
    assert (state.pod_node[web] == PENDING).all()
