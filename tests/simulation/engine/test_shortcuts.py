"""The shortcuts that make a run cost what it touches give the same results as doing all the work."""

from dataclasses import replace

import numpy as np
import pytest

from gxsim.analysis.base.runs.runner import node_stop_fault
from gxsim.kube.apiserver.quota import add_usage, usage_by_quota
from gxsim.kube.controllers.admission.admission import Admission, AdmissionCache
from gxsim.kube.controllers.workloads.stateful_set import StatefulSet
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PHASE_SUCCEEDED, ClusterState, pod_top_owner, pod_top_owners
from gxsim.kube.state.selection import service_member_periods, service_pod_mask
from gxsim.kube.state.timeline import QUANTITIES, Timeline
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.node import Taint
from gxsim.model.spec.model import Model
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.dependencies import propagation
from gxsim.simulation.dependencies.endpoints import ServiceSeries
from gxsim.simulation.dependencies.graph import DNS, SERVICE, Dependency, Graph, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import find_outages
from gxsim.simulation.dependencies.propagation import PropagatedStates, StateSeries
from gxsim.simulation.engine.components import Components
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.engine.wakeups import Wakeups
from gxsim.simulation.results import unrecovered
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import pod_table
from gxsim.simulation.results.services import service_table
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support.cases.engine import history, pods, small_cluster
from tests.support.random_faults import USAGE, Size, random_cluster, random_faults
from tests.support.sampling import examples

SIZE = Size(faults_s=1800.0)
END_S = 2400.0
EFFECTS = ("NoSchedule", "NoExecute", "PreferNoSchedule")
SEEDS = [pytest.param(seed, marks=[pytest.mark.slow] if seed else []) for seed in range(examples(18))]


def random_state(rng: np.random.Generator) -> ClusterState:
    state = ClusterState(random_cluster(rng, SIZE))
    initialize_state(state, Framework(state))
    return state


def random_simulation(seed: int) -> Simulation:
    rng = np.random.default_rng(seed)
    state = random_state(rng)
    nodes = [node.name for node in state.nodes]
    setup = Setup(
        control_plane=ControlPlane(leader_election=bool(rng.random() < 0.5), leader=str(rng.choice(["", nodes[0]]))),
        usage=USAGE,
        etcd_members=tuple(nodes[:3]) if rng.random() < 0.5 else (),
    )
    faults = random_faults(rng, nodes, SIZE)
    return Simulation(state, framework=Framework(state), streams=Streams(seed), setup=setup, faults=faults)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_pods_that_are_sampled_singly_have_the_history_of_those_in_bulk(monkeypatch, seed):
    singly = random_simulation(seed).run(END_S)
    monkeypatch.setattr("gxsim.kube.state.timeline._FEW_PODS", 0)
    assert history(singly, -1.0) == history(random_simulation(seed).run(END_S), -1.0)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_a_run_equals_one_that_calls_every_controller_in_every_round(monkeypatch, seed):
    lazy = random_simulation(seed).run(END_S)
    monkeypatch.setattr(Wakeups, "_get_watches", lambda _, controllers: [None] * len(controllers))
    monkeypatch.setattr(Components, "steady_inputs", lambda _: None)
    eager = random_simulation(seed).run(END_S)
    assert history(lazy, -1.0) == history(eager, -1.0)
    assert (lazy.events, lazy.pod_names) == (eager.events, eager.pod_names)


def test_a_controller_sleeps_until_an_object_of_its_kind_changes(monkeypatch):
    state = ClusterState(small_cluster())
    initialize_state(state, Framework(state))
    calls_s, reconcile = [], StatefulSet.reconcile
    monkeypatch.setattr(StatefulSet, "reconcile", lambda *args: calls_s.append(args[-1]) or reconcile(*args))
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    simulation.at(100.0, lambda _: state.terminate(pods(state, "web")[0], 100.0))
    simulation.at(500.0, lambda _: state.terminate(pods(state, "db")[0], 500.0))
    simulation.run(600.0)
    assert {time_s for time_s in calls_s if time_s < 500.0} == {0.0, 100.0}
    assert max(calls_s) > 500.0


@pytest.mark.parametrize("seed", SEEDS)
def test_the_timeline_holds_every_column_at_every_step(monkeypatch, seed):
    columns, record = {}, Timeline.record

    def record_all(timeline, now):
        record(timeline, now)
        columns[now] = [getattr(timeline.state, quantity).copy() for quantity in QUANTITIES]

    monkeypatch.setattr(Timeline, "record", record_all)
    timeline = random_simulation(seed).run(END_S)
    for time_s, expected in columns.items():
        for quantity, column in zip(QUANTITIES, expected, strict=True):
            recorded = timeline.at(quantity, time_s)[: len(column)]
            assert (recorded.tolist(), recorded.dtype) == (column.tolist(), column.dtype), (quantity, time_s)


@pytest.mark.parametrize("seed", SEEDS)
def test_results_for_the_affected_objects_equal_those_for_all(monkeypatch, seed):
    simulation = random_simulation(seed)
    state = simulation.state
    service_member_periods(state)  # the run then has to extend both indexes
    pod_top_owners(state)
    timeline = simulation.run(SIZE.faults_s)

    def results():
        outages = find_outages(Health(timeline, Model()), include_at_risk=True, include_preexisting=True)
        return outages, list(unrecovered.unrecovered_table(timeline, PodReasons(timeline)).rows())

    quick = results()
    monkeypatch.setattr(Health, "is_unaffected", lambda *_: False)
    monkeypatch.setattr(unrecovered, "pod_table", lambda timeline, reasons, _: pod_table(timeline, reasons))
    assert quick == results()
    assert pod_top_owners(state).tolist() == [pod_top_owner(state, pod) for pod in range(len(state.pod_names))]
    assert service_member_periods(state) == {
        service.key: [(0.0, np.flatnonzero(service_pod_mask(state, service)).tolist())]
        for service in state.cluster.services
    }


@pytest.mark.parametrize("seed", SEEDS)
def test_reusing_the_fates_of_all_pods_changes_no_unrecovered_row(seed):
    simulation = random_simulation(seed)
    simulation.at(SIZE.faults_s / 2, lambda _: simulation.begin(node_stop_fault((), 0.0, None), 0))
    timeline = simulation.run(END_S)
    rows = list(unrecovered.unrecovered_table(timeline, PodReasons(timeline)).rows())
    fates = pod_table(timeline, PodReasons(timeline))
    others = list(unrecovered.unrecovered_table(timeline, PodReasons(timeline), fates).rows())
    assert others == rows


@pytest.mark.parametrize("seed", SEEDS)
def test_unchanged_services_share_rows_only_if_their_counts_are_equal(seed):
    rng = np.random.default_rng(seed)
    series = [
        ServiceSeries(
            name=str(i),
            answering_at_start=start,
            times_s=np.zeros(1),
            believed=np.array([up + down]),
            answering=np.array([up]),
            added=bool(added),
        )
        for i, (start, up, down, added) in enumerate(rng.integers(0, 2, (40, 4)).tolist())
    ]
    alone = [row for service in series for row in service_table([service], END_S).rows()]
    np.testing.assert_equal(list(service_table(series, END_S).rows()), alone)


@pytest.mark.parametrize("seed", range(examples(9)))
def test_a_scheduler_that_follows_taint_changes_agrees_with_a_new_one(seed):
    rng = np.random.default_rng(seed)
    state = random_state(rng)
    pod, framework = state.create("new", state.owners[0].template), Framework(state)
    for _ in range(12):
        node, taint = int(rng.integers(len(state.nodes))), Taint(str(rng.integers(2)), "", str(rng.choice(EFFECTS)))
        if taint in state.taints[node]:
            state.untaint(node, taint.key, taint.effect)
        else:
            state.taint(node, taint)
        followed, fresh = framework.explain(pod), Framework(state).explain(pod)
        assert followed.diagnosis.codes.tolist() == fresh.diagnosis.codes.tolist()
        np.testing.assert_equal(followed.scores, fresh.scores)


@pytest.mark.parametrize("seed", range(examples(30)))
def test_propagation_may_skip_what_no_failure_reaches(monkeypatch, seed):
    rng = np.random.default_rng(seed)
    services, workloads = ([Vertex(kind, "app", str(i)) for i in range(6)] for kind in (SERVICE, "Deployment"))
    edges = [
        Dependency(source=source, target=target, group=group)
        for sources, targets, group in ((services, workloads, "pods"), (workloads, services, ""), (services, [DNS], ""))
        for source in sources
        for target in targets
        if rng.random() < 0.2
    ]
    graph = Graph([*services, *workloads], edges)
    intrinsic = {v: StateSeries.from_changes(np.arange(3.0), rng.integers(0, 4, 3)) for v in graph.vertices}
    quick = PropagatedStates(graph, intrinsic.get)
    monkeypatch.setattr(propagation, "_WIRINGS", {})
    monkeypatch.setattr(propagation._Wiring, "_can_inherit", lambda *_: True)
    monkeypatch.setattr(PropagatedStates, "_find_reached", lambda states: set(states.graph.vertices))
    full = PropagatedStates(graph, intrinsic.get)
    assert all(quick.overall(vertex).equals(full.overall(vertex)) for vertex in graph.vertices)


@pytest.mark.parametrize("seed", range(examples(9)))
def test_copies_share_quota_usage_only_while_they_have_the_same_pods(seed):
    rng = np.random.default_rng(seed)
    start, cache = random_state(rng), AdmissionCache()
    hard = {"pods": "99", "count/pods": "99", "requests.cpu": "99"}
    quota = {"kind": "ResourceQuota", "metadata": {"name": "q", "namespace": "app"}, "spec": {"hard": hard}}
    start.cluster = replace(start.cluster, quotas=(quota,))
    for _ in range(6):
        state = start.copy()
        admission = Admission(state, judgements=cache.copy())
        for pod in rng.permutation(np.flatnonzero(state.pod_active))[:3].tolist():
            changes = [int, int, state.delete, lambda pod, state=state: state.finish(pod, PHASE_SUCCEEDED)]
            rng.choice(changes)(pod)
            admission.charged_pods(state, 0, 0.0)
            expected, quotas = {}, admission.quotas["app"].values()
            for row in state.pod_template[state.pod_active]:
                expected = add_usage(expected, usage_by_quota(quotas, dict(state.templates[row].manifest)))
            used = admission.used["app"]["q"]
            assert [used[name] for name in ("pods", "requests.cpu")] == [
                expected["q"][name] for name in ("pods", "requests.cpu")
            ]
            assert used["count/pods"].value == state.pod_exists.sum()
