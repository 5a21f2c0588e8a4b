"""Basic fault types: levels, workflows, traces, disks, memory, and invalid faults."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gxsim.errors import ScenarioError
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PHASE_FAILED, PHASE_SUCCEEDED, ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.loader.scenario.traces import with_fault_traces
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.metrics import Usage
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.control_plane_recovery import (
    etcd_reached_time_s,
    informer_relist_time_s,
    leader_exit_time_s,
    lease_acquired_time_s,
    resolve_partitions,
)
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.faults.targets import pick_by_mode
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import pod_table
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support import builders
from tests.support.messages import Like

GIBIBYTE = 2**30
PODS = FaultSelector(namespaces=("app",))


def workload(kind: str, name: str, *, limit: str = "", **spec: object) -> dict:
    labels = {"app": name}
    limits = {"limits": {"memory": limit}} if limit else {}
    pod: dict = {"containers": [{"name": "c", "resources": {"requests": {"cpu": "100m"}, **limits}}]}
    if kind == "Job":
        pod["restartPolicy"] = "Never"
    return builders.workload(kind, f"app/{name}", labels=labels, pod_spec=pod, **spec)


def test_a_random_percentage_hits_at_most_that_share() -> None:
    fault = Fault(name="kill", kind="PodChaos", action="pod-kill", mode="random-max-percent", value="40")
    keys = np.arange(100, dtype=np.uint64)
    hit = [len(pick_by_mode(range(100), fault, Streams(1), keys, count)) for count in range(50)]
    assert max(hit) <= 40
    assert len(set(hit)) > 10


@pytest.mark.parametrize(
    ("mode", "value", "problem"),
    [
        ("fixed", -1, "a number of targets such as 2, got -1"),
        ("fixed", "2.5", "a number of targets such as 2, got '2.5'"),
        ("fixed", "", "a number of targets such as 2, got ''"),
        ("fixed-percent", 200, "a percentage from 0 to 100, got 200"),
        ("random-max-percent", "-5%", "a percentage from 0 to 100, got '-5%'"),
    ],
)
def test_a_number_of_targets_that_cannot_be_is_refused(mode: str, value: int | str, problem: str) -> None:
    fault = Fault(kind="PodChaos", action="pod-kill", selector=PODS, mode=mode, value=value)
    assert refusal(fault) == Like(f"faults[0].value: mode {mode} ... {problem}")


@pytest.mark.parametrize(("mode", "value", "count"), [("fixed", "7", 7), ("fixed-percent", "29%", 29)])
def test_a_number_of_targets_may_be_text(mode: str, value: str, count: int) -> None:
    fault = Fault(name="kill", kind="PodChaos", action="pod-kill", mode=mode, value=value)
    assert len(pick_by_mode(range(100), fault, Streams(1), np.arange(100, dtype=np.uint64))) == count


def simulate(
    *faults: Fault, objects: tuple[dict, ...] = (), until_s: float = 600.0, usage: Sequence[Usage] = ()
) -> tuple[ClusterState, Timeline]:
    nodes = [
        {
            "kind": "Node",
            "metadata": {"name": f"n{i}", "labels": {"kubernetes.io/hostname": f"n{i}"}},
            "status": {"capacity": {"cpu": "4", "memory": "8Gi", "pods": "20", "ephemeral-storage": "100Gi"}},
        }
        for i in range(3)
    ]
    state = ClusterState(assemble_cluster([*nodes, workload("Deployment", "web", replicas=2, limit="512Mi"), *objects]))
    framework = Framework(state)
    initialize_state(state, framework)
    sim = Simulation(state, framework=framework, streams=Streams(1), faults=faults, setup=Setup(usage=usage))
    return state, sim.run(until_s)


def refusal(fault: Fault) -> str:
    with pytest.raises(ScenarioError) as error:
        simulate(fault)
    return str(error.value)


# ---- memory and disks ------------------------------------------------------------------------------------------------


def test_memory_beyond_its_limit_kills_a_container_again_and_again() -> None:
    stress = Fault(
        kind="StressChaos", action="memory-stress", selector=PODS, parameters={"size": "1Gi"}, at_s=10, duration_s=60
    )
    state, _ = simulate(stress)
    assert {e.reason for e in state.events} >= {"OOMKilling"}
    assert (state.pod_restarts[:2] >= 3).all()
    assert state.pod_ready[:2].all()


def test_memory_within_its_limit_is_a_level_only() -> None:
    stress = Fault(
        name="s", kind="StressChaos", action="memory-stress", selector=PODS, parameters={"size": "256Mi"}, duration_s=60
    )
    state, timeline = simulate(stress)
    assert not state.pod_restarts.any()
    assert timeline.levels("memory-stress", "s")[1].tolist() == [256 * 2**20, 0.0]


def test_a_memory_stress_without_a_size_is_refused() -> None:
    fault = Fault(kind="StressChaos", action="memory-stress", selector=PODS)
    assert refusal(fault) == Like("faults[0].parameters: ...'size'...512Mi")


def test_a_wrong_time_of_a_memory_stress_is_refused() -> None:
    fault = Fault(kind="StressChaos", action="memory-stress", selector=PODS, parameters={"size": "1Gi", "time": "soon"})
    expected = "faults[0].parameters.time: expected a duration such as 250ms, 5m or 2h, got 'soon'"
    assert refusal(fault) == expected


def test_a_wrong_oom_score_is_refused() -> None:
    selector, parameters = FaultSelector(nodes=("n0",)), {"size": "1Gi", "oomScoreAdj": 2000}
    fault = Fault(kind="StressChaos", action="node-memory-hog", selector=selector, parameters=parameters)
    expected = "faults[0].parameters.oomScoreAdj: expected at most 1,000, got 2,000"
    assert refusal(fault) == expected


def test_the_kernel_kills_while_the_api_server_is_away() -> None:
    away = Fault(
        name="away",
        kind="ComponentChaos",
        action="component-stop",
        parameters={"component": "kube-apiserver"},
        at_s=10,
        duration_s=60,
    )
    stress = Fault(
        name="s", kind="StressChaos", action="memory-stress", selector=PODS, parameters={"size": "1Gi"}, at_s=20
    )
    state, timeline = simulate(away, stress, until_s=60)
    assert [e.time_s for e in state.events if e.reason == "OOMKilling"][:2] == [20.0, 20.0]
    assert not timeline.at("pod_serving", 20.0)[:2].any()
    assert timeline.at("pod_ready", 20.0)[:2].all()  # nobody can be told


def test_a_pod_never_begins_above_its_limit_whatever_the_model_states() -> None:
    stated = Usage(namespace="app", workload="web", cpu_milli=0, memory_bytes=GIBIBYTE, source="chosen")
    state, _ = simulate(usage=[stated])
    assert not state.events


def test_pods_get_ready_within_a_period_of_their_probe_each_in_its_own_phase() -> None:
    probed = workload("Deployment", "probed", replicas=8)
    spec = probed["spec"]["template"]["spec"]
    spec["containers"][0] |= {
        "startupProbe": {"periodSeconds": 10, "failureThreshold": 30},
        "readinessProbe": {"periodSeconds": 10},
    }
    kill = Fault(kind="PodChaos", action="pod-kill", selector=FaultSelector(label_selectors={"app": "probed"}), at_s=10)
    states = [simulate(kill, objects=(probed,))[0] for _ in range(2)]
    waited = []
    for state in states:
        made = np.flatnonzero(state.pod_active & (state.pod_created_s == 10.0))
        waited.append((state.pod_ready_since_s[made] - state.pod_started_s[made]).tolist())
    assert len(waited[0]) == 8
    assert 0 <= min(waited[0]) < 4 < 6 < max(waited[0]) <= 10
    assert waited[0] == waited[1]  # the phases are drawn from the seed


def test_a_leak_that_reaches_its_limit_begins_anew_after_the_restart() -> None:
    leak = Usage(
        namespace="app",
        workload="web",
        cpu_milli=0,
        memory_bytes=GIBIBYTE // 4,
        memory_per_day_bytes=24 * 9 * GIBIBYTE // 4,  # a quarter of a gibibyte is left: 400 s
        source="chosen",
    )
    state, _ = simulate(usage=[leak], until_s=900)
    assert [e.time_s for e in state.events if e.reason == "OOMKilling"] == pytest.approx([400, 400, 801, 801], abs=0.01)


def test_a_full_disk_evicts_and_a_freed_one_takes_pods_again() -> None:
    full = Fault(
        kind="IOChaos",
        action="disk-fill",
        selector=FaultSelector(nodes=("n0",)),
        parameters={"size": "99Gi"},
        at_s=10,
        duration_s=120,
    )
    state, _ = simulate(full, until_s=1200)
    assert (state.pod_phase[state.pod_node == 0] == PHASE_FAILED).any()
    assert not any(state.taints)
    assert np.count_nonzero(state.pod_active) == 2


# ---- composition ----------------------------------------------------------------------------------------------------


def stop(node: str, **when: float) -> Fault:
    return Fault(kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=(node,)), **when)


def down(timeline: Timeline, node: int) -> list[tuple[float, float]]:
    times, values = timeline.changes("node_down").for_row(node)
    return list(zip(times.tolist(), values.tolist(), strict=True))


def test_serial_steps_wait_for_one_another() -> None:
    steps = (
        stop("n0", duration_s=10),
        Fault(kind="Workflow", action="suspend", duration_s=5),
        stop("n1", duration_s=10),
    )
    _, timeline = simulate(Fault(kind="Workflow", action="serial", at_s=100, steps=steps))
    assert down(timeline, 0) == [(100.0, 1), (110.0, 0)]
    assert down(timeline, 1) == [(115.0, 1), (125.0, 0)]


def test_parallel_steps_begin_together_and_a_series_goes_on_after_the_longest() -> None:
    both = Fault(kind="Workflow", action="parallel", steps=(stop("n0", duration_s=10), stop("n1", duration_s=30)))
    _, timeline = simulate(Fault(kind="Workflow", action="serial", at_s=100, steps=(both, stop("n2", duration_s=10))))
    assert (down(timeline, 0)[0], down(timeline, 1)[0]) == ((100.0, 1), (100.0, 1))
    assert down(timeline, 2) == [(130.0, 1), (140.0, 0)]


def test_overlapping_faults_of_one_node_count() -> None:
    _, timeline = simulate(stop("n0", at_s=10, duration_s=100), stop("n0", at_s=50, duration_s=10))
    assert down(timeline, 0) == [(10.0, 1), (50.0, 2), (60.0, 1), (110.0, 0)]


def test_a_step_that_repeats_itself_is_refused() -> None:
    fault = Fault(kind="Workflow", action="serial", steps=(stop("n0", mtbf_s=10.0),))
    assert refusal(fault) == Like("faults[0].steps[0].mtbf: ...")


def test_steps_of_anything_else_are_refused() -> None:
    fault = Fault(kind="ComponentChaos", action="quorum-loss", steps=(stop("n0"),))
    assert refusal(fault) == "faults[0].steps: only a Workflow has steps"


def test_times_come_from_a_trace_file(tmp_path: Path) -> None:
    (tmp_path / "outages.csv").write_text("begin_s,duration_s\n100,10\n200,5\n")
    fault = Fault(kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=("n0",)), trace_file="outages.csv")
    digests: dict[str, str] = {}
    (traced,) = with_fault_traces((fault,), tmp_path, digests)
    _, timeline = simulate(traced)
    assert down(timeline, 0) == [(100.0, 1), (110.0, 0), (200.0, 1), (205.0, 0)]
    assert list(digests) == [str(tmp_path / "outages.csv")]


def test_outages_of_a_trace_that_overlap_begin_and_end_as_written() -> None:
    trace = ((300.0, 60.0), (100.0, 50.0), (120.0, 10.0), (100.0, 50.0), (360.0, 40.0))
    outage = Fault(kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=("n0",)), trace=trace)
    _, timeline = simulate(outage)
    assert down(timeline, 0) == [(100.0, 1), (150.0, 0), (300.0, 1), (400.0, 0)]


def test_outages_of_chosen_nodes_that_overlap_are_two() -> None:
    outage = Fault(kind="NodeChaos", action="node-stop", mode="one", trace=((100.0, 50.0), (120.0, 50.0)))
    _, timeline = simulate(outage)
    changes = sorted(time_s for node in range(3) for time_s, _ in down(timeline, node))
    assert changes == [100.0, 120.0, 150.0, 170.0]


def test_a_trace_file_with_other_columns_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "outages.csv"
    file.write_text("begin,end\n1,2\n")
    with pytest.raises(ScenarioError) as error:
        with_fault_traces((Fault(kind="NodeChaos", action="node-stop", trace_file="outages.csv"),), tmp_path, {})
    expected = Like(f"faults[0].traceFile: {file}:1: ...'begin_s'...'begin'?")
    assert str(error.value) == expected


def test_a_command_that_finds_no_api_server_is_given_again() -> None:
    away = Fault(
        kind="ComponentChaos",
        action="component-stop",
        parameters={"component": "kube-apiserver"},
        at_s=10,
        duration_s=30,
    )
    scale = Fault(
        kind="Operation",
        action="scale",
        selector=FaultSelector(workloads=("Deployment/web",)),
        parameters={"replicas": 3},
        at_s=20,
    )
    state, _ = simulate(away, scale, until_s=200)
    created = state.pod_created_s[state.pod_created_s > 0]
    assert len(created) == 1
    assert created[0] >= 45.0  # it answers 5 s after its start at 40


# ---- jobs -----------------------------------------------------------------------------------------------------------


def test_a_job_runs_its_pods_to_the_end_as_many_at_once_as_it_may() -> None:
    job = workload("Job", "load", completions=3, parallelism=2)
    state, _ = simulate(objects=(job,))
    rows = [p for p, name in enumerate(state.pod_names) if name.startswith("load-")]
    assert [int(state.pod_phase[p]) for p in rows] == [PHASE_SUCCEEDED] * 3
    assert [float(state.pod_created_s[p]) for p in rows] == pytest.approx([0.0, 0.0, 63.0])
    assert [e.reason for e in state.events if e.kind == "Job"][-1] == "Completed"


def test_a_job_gives_up_after_its_back_off_limit() -> None:
    job = workload("Job", "load", completions=1, parallelism=1, backoffLimit=1)
    kills = Fault(
        kind="PodChaos",
        action="container-kill",
        selector=FaultSelector(label_selectors={"app": "load"}),
        schedule_s=20.0,
    )
    state, _ = simulate(kills, objects=(job,))
    rows = [p for p, name in enumerate(state.pod_names) if name.startswith("load-")]
    assert [int(state.pod_phase[p]) for p in rows] == [PHASE_FAILED] * 2
    assert [e.reason for e in state.events if e.kind == "Job"][-1] == "BackoffLimitExceeded"


def test_only_a_pod_that_did_not_end_well_is_lost() -> None:
    job = workload("Job", "load", completions=2, parallelism=1)
    stop = Fault(kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=("n0", "n1", "n2")), at_s=30.0)
    for faults, lost in (((), 0), ((stop,), 1)):
        _state, timeline = simulate(*faults, objects=(job,))
        assert pod_table(timeline, PodReasons(timeline)).columns["workload"].count("app/load") == lost


# ---- arithmetic of outages ------------------------------------------------------------------------------------------


def test_a_leader_exits_after_its_deadline_and_waits_out_the_old_lease() -> None:
    parameters = ControlPlane()
    assert leader_exit_time_s(parameters, 100.0) == 112.0
    assert lease_acquired_time_s(parameters, 160.0) == 177.0


def test_a_process_restarted_without_etcd_hangs_until_the_timeout_or_the_reconnection() -> None:
    parameters = ControlPlane()
    assert etcd_reached_time_s(parameters, 0.0, 10.0) == 17.0  # etcd was back before the restart
    assert etcd_reached_time_s(parameters, 0.0, 60.0) == pytest.approx(77.0, abs=0.2)
    assert etcd_reached_time_s(parameters, 0.0, 80.0) == 82.0  # back in the pause before the second restart
    assert etcd_reached_time_s(parameters, 0.0, 135.0) == 142.0  # the second hang times out


@pytest.mark.parametrize(("back_s", "measured_s"), [(12.0, 17.4), (30.0, 46.3), (55.0, 77.0)])
def test_the_api_server_reconnects_to_etcd_with_back_off(back_s: float, measured_s: float) -> None:
    """The times are those at which /readyz of Kubernetes 1.34.3 passed again after etcd was killed at 0 s."""
    parameters = ControlPlane(
        renew_deadline_s=4.0, retry_period_s=1.0, supervisor_restart_s=1.0, request_timeout_s=90.0
    )
    assert etcd_reached_time_s(parameters, 0.0, back_s) == pytest.approx(measured_s, rel=0.03)


def test_an_informer_lists_again_at_its_second_try_after_pauses_that_double() -> None:
    parameters = ControlPlane()
    assert informer_relist_time_s(parameters, 0.0, 2.0, 0.0) == pytest.approx(2.4 + 3.2)
    assert informer_relist_time_s(parameters, 0.0, 100.0, 0.0) == pytest.approx(0.8 * 63 + 30 * 3)
    assert informer_relist_time_s(parameters, 0.0, 4.0, 0.0, starting_s=2.0) == pytest.approx(4.0 + 3.2)


@pytest.mark.parametrize(
    ("cut", "down_nodes", "expected"),
    [
        (({0}, {1, 2, 3}), (), ({0}, True)),
        (({0, 1}, {2, 3}), (), ({2, 3}, True)),
        (({3}, {0, 1, 2}), (), ({3}, True)),
        (({0}, {1, 2, 3}), (1,), ({0}, False)),
    ],
)
def test_the_side_with_the_majority_of_etcd_lives(cut: tuple, down_nodes: tuple, expected: tuple) -> None:
    up = np.array([node not in down_nodes for node in range(4)])
    found = resolve_partitions([(frozenset(cut[0]), frozenset(cut[1]))], [0, 1, 2], up)
    assert found == (frozenset(expected[0]), expected[1])


def test_a_healed_network_has_a_leader_again() -> None:
    assert resolve_partitions([], [0, 1, 2], np.array([False, False, False])) == (frozenset(), True)


# ---- when faults come ------------------------------------------------------------------------------------------------


def begins_s(*faults: Fault, until_s: float = 600.0) -> list[float]:
    _, timeline = simulate(*faults, until_s=until_s)
    return [event.time_s for event in timeline.fault_events if event.begins]


def test_a_schedule_keeps_its_period_whatever_a_fault_takes() -> None:
    kill = Fault(kind="PodChaos", action="pod-kill", mode="one", selector=PODS, at_s=60, schedule_s=100, duration_s=30)
    assert begins_s(kill) == [60, 160, 260, 360, 460, 560]
    pauses = (Fault(kind="Workflow", action="suspend", duration_s=40), replace(kill, at_s=0, schedule_s=None))
    workflow = Fault(kind="Workflow", action="serial", steps=pauses, at_s=10, schedule_s=200)
    assert begins_s(workflow) == [50, 250, 450]


def test_steps_that_begin_together_are_all_over_before_the_workflow_goes_on() -> None:
    def stop(at_s: float, duration_s: float | None) -> Fault:
        selector = FaultSelector(nodes=("n0",))
        return Fault(kind="NodeChaos", action="node-stop", selector=selector, at_s=at_s, duration_s=duration_s)

    together = Fault(kind="Workflow", action="parallel", steps=(stop(0, 50), stop(20, 100), stop(30, None)))
    workflow = Fault(kind="Workflow", action="serial", steps=(together, stop(5, 10)), at_s=100)
    assert begins_s(workflow) == [100, 120, 130, 225]
