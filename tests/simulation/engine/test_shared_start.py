"""A run that reads the indexes of its start gives the same results as one that reads the whole cluster."""

import random
import weakref
from collections import defaultdict
from dataclasses import astuple

import numpy as np
import pytest

from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep, build_faults
from gxsim.analysis.failures.outage.standard_failures import standard_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.survive.measures import measure_failure
from gxsim.kube.controllers.common.informer import Informer
from gxsim.kube.controllers.hpa.controller import KnownHPAs
from gxsim.kube.demand.supply import InitialCpuColumns, build_cpu_model
from gxsim.kube.state import NO_OWNER
from gxsim.kube.state.ownership import children_of, desired_replicas, owners_of_kind
from gxsim.kube.state.selection import (
    ONLY_WITH_SERVICE,
    find_pods_named,
    long_running_services,
    long_running_workloads,
    workloads_without_service,
)
from gxsim.model.k8s.pod import REVISION_LABEL
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.endpoints import InitialSeries
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.intrinsic_health import IntrinsicHealth
from gxsim.simulation.dependencies.outages import find_outages, outage_candidates
from gxsim.util.gc_tuning import collector_paused
from tests.support import builders as b
from tests.support.cases.engine import history
from tests.support.random_snapshots import RandomSnapshot
from tests.support.sampling import examples

SEEDS = range(examples(24))


def build_start(seed, folder):
    """Add the objects whose Services and workloads need special care to a random snapshot."""
    snapshot = RandomSnapshot(seed)
    owned = b.service("shop/owned", selector={"app": "owned"})
    owned["metadata"]["ownerReferences"] = [
        {"apiVersion": "v1", "kind": "Pod", "name": "x", "uid": "x", "controller": True}
    ]
    twin = b.stateful_set("shop/alder", 1)
    twin["spec"]["selector"]["matchLabels"] = twin["spec"]["template"]["metadata"]["labels"] = {"app": "twin"}
    others = [
        owned,
        b.deployment("shop/owned"),
        b.deployment("shop/worker"),
        twin,
        b.service("shop/empty"),
        b.pod("shop/bare"),
    ]
    files = [b.write_list(folder / "snapshot.json", snapshot.objects), b.write_list(folder / "others.json", others)]
    return SimulationStart(resolve_case(files))


def draw_faults(seed, start):
    draw = random.Random(seed)
    node = draw.choice(start.state.nodes).name
    faults = [node_stop_fault([node], draw.choice([0.0, 60.0]), draw.choice([None, 400.0]))]
    if draw.random() < 0.6:
        scaled = FaultSelector(workloads=("Deployment/alder",))
        replicas = {"replicas": draw.randint(0, 5)}
        faults.append(Fault(kind="Operation", action="scale", selector=scaled, parameters=replicas, at_s=100.0))
    return tuple(faults)


def run(start, faults):
    return next(simulate_failures(start, (), [RunSpec(faults=faults, horizon_s=700.0)])).timeline


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", SEEDS)
def test_a_run_with_the_records_of_its_start_equals_one_without(seed, tmp_path, monkeypatch):
    start = build_start(seed, tmp_path)
    faults, model = draw_faults(seed, start), start.case.model
    quick = Health(run(start, faults), model)
    quick_outages = find_outages(quick, include_at_risk=True, include_preexisting=True)

    assert len(start.settled.records.take([InitialSeries, InitialCpuColumns, KnownHPAs])) >= 2
    monkeypatch.setattr(IntrinsicHealth, "steady_services", frozenset())
    plain = Health(run(start, faults), model)

    assert quick.timeline.events == plain.timeline.events
    assert history(quick.timeline, -1.0) == history(plain.timeline, -1.0)
    np.testing.assert_equal([*map(astuple, quick.services)], [*map(astuple, plain.services)])
    candidates = outage_candidates(plain)
    assert quick_outages == find_outages(plain, vertices=candidates, include_at_risk=True, include_preexisting=True)
    cpu, plain_cpu = (build_cpu_model(health.timeline.state, model) for health in (quick, plain))
    np.testing.assert_equal((cpu.rows, cpu.limit), (plain_cpu.rows, plain_cpu.limit))


def build_crashing_objects(node):
    crashing = b.running(b.deployment("shop/crashing", 1), [node])
    ended = {"exitCode": 1, "startedAt": "2020-01-01T00:00:00Z", "finishedAt": "2020-01-01T00:00:01Z"}
    container = {"name": "main", "ready": False, "restartCount": 9, "lastState": {"terminated": ended}}
    crashing[-1]["status"] |= {
        "containerStatuses": [container | {"state": {"waiting": {"reason": "CrashLoopBackOff"}}}],
        "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": "2020-01-01T01:00:00Z"}],
    }
    return crashing


def build_restless_start(seed, folder):
    """Add a crash-looping pod, which the first sync restarts."""
    snapshot = RandomSnapshot(seed)
    node = next(obj["metadata"]["name"] for obj in snapshot.objects if obj["kind"] == "Node")
    crashing = build_crashing_objects(node)
    objects = [*snapshot.objects, *crashing, b.service("shop/crashing")]
    return SimulationStart(resolve_case(b.write_list(folder / "snapshot.json", objects)))


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", SEEDS)
def test_a_node_failure_after_the_shared_sync_equals_one_with_its_own(seed, tmp_path, monkeypatch):
    start = build_restless_start(seed, tmp_path)
    faults, model = draw_faults(seed, start)[:1], start.case.model
    assert start.settled is start.state
    assert start.copy_state_for(faults).touched == start.synced.touched != start.state.touched
    shared = Health(run(start, faults), model)

    monkeypatch.setattr(SimulationStart, "copy_state_for", lambda start, faults: start.state.copy())
    own = Health(run(start, faults), model)

    assert shared.timeline.events == own.timeline.events
    assert history(shared.timeline, -1.0) == history(own.timeline, -1.0)
    np.testing.assert_equal([*map(astuple, shared.services)], [*map(astuple, own.services)])


def test_a_fault_that_selects_pods_sees_them_before_the_first_sync(tmp_path):
    start = build_restless_start(0, tmp_path)
    kill = Fault(kind="PodChaos", action="pod-kill", selector=FaultSelector(workloads=("Deployment/crashing",)))
    assert start.copy_state_for([kill]).touched == start.state.touched != start.synced.touched


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", SEEDS)
def test_a_standard_failure_equals_one_with_its_own_first_sync(seed, tmp_path, monkeypatch):
    start = build_restless_start(seed, tmp_path)
    by_kind = defaultdict(list)
    for failure in standard_failures(start.state):
        by_kind[failure.kind].append(failure)
    draw = random.Random(seed)
    runs = [build_faults(start.state, draw.choice(failures), 1.0, 300.0) for failures in by_kind.values()]
    shared = [run(start, faults) for faults in runs]

    monkeypatch.setattr(SimulationStart, "copy_state_for", lambda start, faults: start.state.copy())
    for faults, timeline in zip(runs, shared, strict=True):
        own = run(start, faults)
        assert timeline.events == own.events
        assert history(timeline, -1.0) == history(own, -1.0)


def shares_first_sync(start, **fields):
    fault = Fault(kind="PodChaos", action="pod-failure", **fields)
    return start.copy_state_for([fault]).touched == start.synced.touched


def test_a_fault_on_named_pods_shares_the_first_sync_unless_that_changes_them(tmp_path):
    web = b.running(b.deployment("shop/web", 1), ["a"])
    crashing = build_crashing_objects("b")
    objects = b.snapshot(b.node("a", cpu="2"), b.node("b", cpu="4"), *web, *crashing)
    start = SimulationStart(resolve_case(b.write_list(tmp_path / "snapshot.json", objects)))
    healthy, restarted = (FaultSelector(pods={"shop": (app[-1]["metadata"]["name"],)}) for app in (web, crashing))
    assert start.settled is start.state

    assert shares_first_sync(start, selector=healthy)
    assert shares_first_sync(start, selector=FaultSelector(nodes=("a",)))
    assert not shares_first_sync(start, selector=restarted)
    assert not shares_first_sync(start, selector=healthy, target=restarted)
    start.synced.touch_owner(0)
    assert not shares_first_sync(start, selector=healthy)


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", SEEDS)
def test_the_indexes_after_a_run_equal_a_scan_of_all_rows(seed, tmp_path):
    start = build_start(seed, tmp_path)
    health = Health(run(start, draw_faults(seed, start)), start.case.model)
    state = health.timeline.state
    owners = list(enumerate(state.owners))

    for parent in range(NO_OWNER, len(owners)):
        assert list(children_of(state, parent)) == [row for row, owner in owners if owner.parent == parent]
    assert list(owners_of_kind(state, "Job")) == [row for row, owner in owners if owner.kind == "Job"]
    assert desired_replicas(state).tolist() == [0 if owner.deleted else owner.replicas for owner in state.owners]
    names = set(state.pod_names[::3]) | {state.pod_names[-1], "absent"}
    assert find_pods_named(state, names) == [pod for pod, name in enumerate(state.pod_names) if name in names]
    limits = [[template.limits.get(name, 0) for name in ("cpu", "memory")] for template in state.templates]
    assert state.template_limits.tolist() == limits
    for workload in health.graph.workloads:
        pods = [pod for pod, vertex in enumerate(health.intrinsic.pod_workloads) if vertex == workload]
        assert health.intrinsic.pods(workload) == pods
    served = {pod for periods in long_running_services(state).values() for _, pods in periods for pod in pods}
    workloads = long_running_workloads(state, but=ONLY_WITH_SERVICE)
    unselected = [(name, pods) for name, pods in workloads.items() if served.isdisjoint(pods)]
    assert list(workloads_without_service(state).items()) == unselected


@pytest.mark.slow
def test_an_evaluated_failure_is_freed_without_the_garbage_collector(tmp_path):
    states = []

    def measure(failure):
        states.append(weakref.ref(failure.state))
        return measure_failure(failure)

    sweep = FailureSweep(build_start(1, tmp_path), measure=measure)
    with collector_paused():
        for failure in sweep.node_sets(1):
            sweep.evaluate(failure)
            assert states[-1]() is None


def test_a_run_changes_neither_the_owners_nor_the_pod_index_of_its_start(tmp_path):
    start = build_start(1, tmp_path)
    informer = start.settled.records.read(Informer)

    def describe_start():
        return [vars(owner).copy() for owner in start.settled.owners], repr((informer.by_owner, informer.on_node))

    before = describe_start()
    scaled = FaultSelector(workloads=("Deployment/alder",))
    scale = Fault(kind="Operation", action="scale", selector=scaled, parameters={"replicas": 7}, at_s=10.0)
    end = run(start, (scale, node_stop_fault(["node0"], 20.0, None))).state
    assert desired_replicas(end).tolist() != desired_replicas(start.settled).tolist()
    assert describe_start() == before


def test_a_run_that_completes_a_stateful_set_update_leaves_it_unfinished_for_the_next(tmp_path):
    stateful_set, *pods = b.running(b.stateful_set("shop/db", 4), "abcd")
    stateful_set["spec"]["updateStrategy"] = {"type": "RollingUpdate"}
    stateful_set["status"] |= {"currentRevision": "old", "updateRevision": "new"}
    for pod, revision in zip(pods, ["old", "old", "old", "new"], strict=True):
        pod["metadata"]["labels"] = {**pod["metadata"]["labels"], REVISION_LABEL: revision}
    objects = [*b.snapshot(*map(b.node, "abcd")), stateful_set, *pods]
    case = resolve_case([b.write_list(tmp_path / "snapshot.json", objects)])
    start = SimulationStart(case)
    kill = Fault(kind="PodChaos", action="pod-kill", selector=FaultSelector(pods={"shop": ("db-0",)}), at_s=1.0)

    def list_revisions():
        end = run(start, (kill,)).state
        return [end.templates[end.pod_template[pod]].labels[REVISION_LABEL] for pod in find_pods_named(end, {"db-0"})]

    assert list_revisions() == list_revisions() == ["old", "old", "new"]


def test_a_first_sync_that_changes_only_an_owner_is_not_at_rest(tmp_path):
    objects = b.snapshot(b.node("a"), *b.running(b.deployment("shop/web", 1), "a"))
    start = SimulationStart(resolve_case(b.write_list(tmp_path / "snapshot.json", objects)))
    assert start.settled is start.synced
    start.synced.touch_owner(0)
    assert start.settled is start.state
