"""Simulated failures and drains agree with the scheduler's predictions without a clock."""

import dataclasses
import multiprocessing
import os
import signal
import subprocess
import sys
import time

import numpy as np
import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

import gxsim
from gxsim.analysis.base.fix_table import list_finding_fixes
from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.fit.displaced_pods import is_reschedulable
from gxsim.analysis.fit.engines.reschedule import simulate_rescheduling
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.analysis.fixes.edits.keep_placement import place_case, roll_out_change
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.failures.survive.survive import survive
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import Cluster, PodDisruptionBudget
from gxsim.model.spec.model import Model
from gxsim.model.spec.scenario import Scenario
from gxsim.simulation.reasons import Cause
from tests.support import builders
from tests.support.answers import fix_of
from tests.support.loading import scenario_case
from tests.support.messages import Like
from tests.support.model_builders import (
    HOSTNAME,
    LOCAL_PATH,
    apart,
    daemon_set,
    deployment,
    node,
    selecting,
    stateful_set,
    template,
)


def case(cluster: Cluster) -> Case:
    return Case(scenario=Scenario(name="test", manifests=()), cluster=cluster, model=Model())


def left_by_the_scheduler(state: ClusterState, lost: tuple[int, ...]) -> tuple[int, int]:
    """Pods without room, and pods that wait for a volume of the lost nodes, without any clock."""
    here = np.flatnonzero(state.pod_active & np.isin(state.pod_node, lost) & (state.pod_owner != NO_OWNER))
    kept = [int(pod) for pod in here if state.owners[state.pod_owner[pod]].workload.kind != "DaemonSet"]
    return len(simulate_rescheduling(state, lost).pending), sum(not is_reschedulable(state, pod, lost) for pod in kept)


@pytest.mark.slow
@settings(max_examples=20)
@given(
    st.lists(st.integers(2, 6), min_size=2, max_size=4),
    st.lists(st.tuples(st.integers(1, 5), st.booleans(), st.booleans()), min_size=1, max_size=3),
)
def test_survival_on_the_clock_agrees_with_the_scheduler(cores: list[int], apps: list[tuple[int, bool, bool]]) -> None:
    """All pods ask for one core: the order in which they come back decides nothing, unless rules keep some apart."""
    workloads = [daemon_set("agent", template("agent", 0, 64))]
    for i, (replicas, exclusive, stateful) in enumerate(apps):
        rules = {"pod_anti_affinity": apart(f"app-{i}")} if exclusive else {}
        make = stateful_set if stateful else deployment
        workloads.append(make(f"app-{i}", replicas, template(f"app-{i}", 1000, 64, **rules)))
    nodes = tuple(node(f"node-{i}", 1000 * count) for i, count in enumerate(cores))
    placed = place_case(case(Cluster(nodes=nodes, workloads=tuple(workloads), storage_classes=(LOCAL_PATH,))))
    assume(not placed.waiting)  # who waits from the start is in the race for what a loss leaves
    asked = roll_out_change(
        placed, placed.case.cluster
    ).placed.case  # from here on pods lie where they lie, whoever breaks ties
    state, _ = build_initial_state(asked, asked.placement)
    matrix = survive(asked, sizes=(1,), jobs=1, score=False).matrix
    rows = {row["lost"]: row for row in matrix.rows()}
    for lost in choose_node_sets(state, 1):
        row = rows[state.nodes[lost[0]].name]
        owners = {int(o) for o in state.pod_owner[np.isin(state.pod_node, lost)] if state.owners[o].kind != "DaemonSet"}
        if len(owners) < 2 or not any(state.owners[o].template.pod_anti_affinity.required for o in owners):
            assert (row["pods_pending"], row["pods_waiting"]) == left_by_the_scheduler(state, lost)


@pytest.mark.slow
def test_survival_of_the_documented_cluster_agrees_wherever_its_control_plane_lives() -> None:
    asked = scenario_case("gx/node-loss")
    state, _ = build_initial_state(asked, asked.placement)
    found = survive(asked, jobs=1, score=False)
    rows = {row["lost"]: row for row in found.matrix.rows()}
    for size in (1, 2):
        for lost in choose_node_sets(state, size):
            row = rows[", ".join(state.nodes[n].name for n in lost)]
            if "etcd" not in row["quorum_lost"]:  # without it nothing is evicted, and nothing is made anew
                assert (row["pods_pending"], row["pods_waiting"]) == left_by_the_scheduler(state, lost)
    assert {row["lost"] for row in rows.values() if row["quorum_lost"]} == {
        "srv1089618, srv1089624",
        "srv1089618, srv1092158",
        "srv1089624, srv1092158",
    }
    assert sorted(row["lost"] for row in rows.values() if row["loss"] == "region") == [
        "americas (1)",
        "asia-southeast (1)",
        "europe (2)",
    ]
    assert len(found.failing_before) == 4  # Services whose workloads have no replicas
    assert [row["lost"] for row in rows.values() if not row["unsafe"]] == ["srv1117946"]  # the planned worker


@pytest.mark.skipif(sys.platform == "win32", reason="Windows keeps no signal from a process")
def test_ctrl_c_is_left_to_the_parent_of_spawned_workers(monkeypatch) -> None:
    """A terminal sends it to them too; each would print a traceback."""
    monkeypatch.setattr("gxsim.analysis.base.runs.parallel.can_fork", lambda: False)
    told: list[int] = []

    def interrupt_workers(done: int, _: int) -> None:
        workers = multiprocessing.active_children()
        told.append(len(workers))
        for worker in workers:
            os.kill(worker.pid or 0, signal.SIGINT)

    asked = case(two_on_each())
    found = survive(asked, sizes=(1,), jobs=2, progress=interrupt_workers)
    assert set(told) == {2}
    assert found.matrix.columns == survive(asked, sizes=(1,), jobs=1).matrix.columns


@pytest.mark.slow
def test_nodes_that_come_back_leave_nothing_lacking() -> None:
    pod = template("web", 1000, 64, pod_anti_affinity=apart("web"))
    asked = case(Cluster(nodes=(node("a"), node("b")), workloads=(deployment("web", 2, pod),)))
    assert survive(asked, sizes=(1,), score=False).matrix.columns["pods_short"] == [1, 1]  # anti-affinity
    assert survive(asked, sizes=(1,), duration_s=600.0, score=False).matrix.columns["pods_short"] == [0, 0]


def test_a_drain_ends_when_the_last_pod_is_gone() -> None:
    pod = template("web", 1000, 64)
    plan = drain(case(Cluster(nodes=(node("a"), node("b")), workloads=(deployment("web", 2, pod),))), ["a"])
    assert plan.done
    assert plan.duration_s is not None
    assert 0 < plan.duration_s < 60
    assert [(row["successor_node"], row["outcome"]) for row in plan.pods.rows()] == [("b", "moved")]
    assert len(plan.obstacles) == 0


def test_a_budget_that_lets_nobody_go_blocks_a_drain() -> None:
    pod = template("web", 1000, 64)
    budget = PodDisruptionBudget(namespace="default", name="all", selector=selecting("web"), min_available=2)
    cluster = Cluster(
        nodes=(node("a"), node("b")), workloads=(deployment("web", 2, pod),), disruption_budgets=(budget,)
    )
    plan = drain(case(cluster), ["a"], timeout_s=120.0)
    assert (plan.done, plan.duration_s) == (False, None)
    assert [row["why"] for row in plan.obstacles.rows()] == [
        "never evicted: Cannot evict pod as it would violate the pod's disruption budget. "
        "The disruption budget all needs 2 healthy pods and has 2 currently"
    ]


@pytest.mark.slow
def test_nodes_without_obstacles_are_drained_first() -> None:
    pod = template("web", 1000, 64, pod_anti_affinity=apart("web"))
    cluster = Cluster(nodes=(node("a"), node("b"), node("c", 500)), workloads=(deployment("web", 2, pod),))
    plan = drain(case(cluster), ["a", "c"], timeout_s=120.0)
    assert plan.nodes.columns["node"] == ["c", "a"]
    assert plan.nodes.columns["ends_s"] == [0.0, plan.nodes.columns["ends_s"][1]]
    assert plan.nodes.columns["starts_s"][1] > 0.0
    why = plan.obstacles.columns["why"][0]
    assert "didn't match pod anti-affinity rules" in why


@pytest.mark.slow
def test_a_drain_of_the_documented_cluster_waits_for_two_budgets() -> None:
    plan = drain(scenario_case("gx/node-drain"), ["srv1089618"])
    held = [row["pod"] for row in plan.obstacles.rows() if row["why"].startswith("never evicted")]
    assert [name.rpartition("-")[0].rpartition("-")[0] for name in held] == [
        "backend-mainnet/outbox-submitter",
        "backend-mainnet/projector",
    ]
    pinned = [row["pod"] for row in plan.obstacles.rows() if row["cause"] == Cause.VOLUME]
    assert "backend-mainnet/postgres-0" in pinned
    assert len(pinned) == 9


def test_a_node_that_is_not_there_cannot_be_drained() -> None:
    with pytest.raises(ScenarioError) as refused:
        drain(case(Cluster(nodes=(node("a"), node("b")))), ["c"])
    assert str(refused.value) == Like("c: ...a, b")


def test_faults_of_the_scenario_itself_are_left_out() -> None:
    objects = [builders.node("a", cpu="8"), builders.node("b", cpu="4"), builders.node("c", cpu="2")]
    objects += [builders.deployment("shop/web", 3, cpu="1"), builders.service("shop/web")]
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "0s"}
    with_fault, without = (
        gxsim.survive([*objects, builders.document("Scenario", faults=faults)], sizes=1, score=False).matrix.columns
        for faults in ([fault], [])
    )
    assert with_fault == without


def test_a_pod_of_higher_priority_takes_the_place_of_another_after_a_loss() -> None:
    low, high = template("low", 3000, 64), template("high", 3000, 64, priority=1000)
    cluster = Cluster(nodes=(node("a"), node("b")), workloads=(deployment("high", 1, high), deployment("low", 1, low)))
    state, _ = build_initial_state(case(cluster), None)
    where = {state.pod_names[pod].partition("-")[0]: int(state.pod_node[pod]) for pod in range(2)}
    loss = simulate_rescheduling(state, (where["high"],))
    loss.state.check()
    assert [loss.state.pod_names[new].partition("-")[0] for _, new in loss.moved] == ["high"]
    assert [loss.state.pod_names[decision.pod].partition("-")[0] for decision in loss.pending] == ["low"]


@pytest.mark.slow
def test_a_loss_that_is_thought_through_changes_nothing() -> None:
    asked = scenario_case("gx/node-loss")
    state, _ = build_initial_state(asked, asked.placement)
    before = (state.requested.copy(), state.pod_node.tolist(), state.unschedulable.tolist(), list(state.storage.claims))
    loss = simulate_rescheduling(state, (0, 1))
    loss.state.check()
    state.check()
    assert (state.requested == before[0]).all()
    assert (state.pod_node.tolist(), state.unschedulable.tolist(), list(state.storage.claims)) == before[1:]
    assert loss.affected_count == len(loss.moved) + len(loss.pending) + loss.staying_count


def two_on_each(**of_a: str) -> Cluster:
    pod = template("web", 1000, 64)
    nodes = tuple(dataclasses.replace(node(n), labels={**node(n).labels, **of_a}) for n in "ab")
    return Cluster(nodes=nodes, workloads=(deployment("web", 2, pod),))


def test_a_misspelt_label_gets_a_suggestion() -> None:
    with pytest.raises(ScenarioError) as refused:
        survive(case(two_on_each(rack="1")), sizes=(1,), label="rak", score=False)
    assert str(refused.value) == "label: no node has the label 'rak'; did you mean 'rack'?"


def test_nothing_can_be_lost_without_a_node() -> None:
    with pytest.raises(ScenarioError) as refused:
        survive(case(Cluster(nodes=())), score=False)
    assert str(refused.value).startswith("survive: the input has no node and no workload;")


def test_progress_is_told_after_each_loss_whoever_plays_it() -> None:
    told: list[tuple[int, int]] = []
    for jobs in (1, 2):
        survive(case(two_on_each()), sizes=(1,), jobs=jobs, progress=lambda done, total: told.append((done, total)))
    assert told == [(1, 2), (2, 2)] * 2


@pytest.mark.slow
def test_what_is_missing_after_a_loss_has_its_cause() -> None:
    pod = template("web", 3000, 64)
    asked = case(Cluster(nodes=(node("a"), node("b")), workloads=(deployment("web", 2, pod),)))
    rows = list(survive(asked, sizes=(1,), score=False).matrix.rows())
    assert [row["causes"] for row in rows] == ["1 nothing fits"] * 2
    limits = Cluster(
        nodes=(node("a", 3000), node("b", 3000)), workloads=(deployment("web", 2, template("web", 1000, 64)),)
    )
    over = list(survive(case(limits), sizes=(1,), score=False).matrix.rows())
    assert [row["over"] for row in over] == ["limits of cpu on b (133%)", "limits of cpu on a (133%)"]


def test_the_fullest_of_the_nodes_that_are_left_is_named() -> None:
    on = {name: template(name, cpu, 64, node_selector={HOSTNAME: name}) for name, cpu in (("b", 1600), ("c", 1800))}
    full = Cluster(
        nodes=(node("a"), node("b", 3000), node("c", 3000), node("d")),
        workloads=tuple(deployment(name, 1, pod) for name, pod in on.items()),
    )
    row = next(row for row in survive(case(full), sizes=(1,), score=False).matrix.rows() if row["lost"] == "a")
    assert row["over"] == "limits of cpu on c (120%)"


def held_by(**budget: int | str) -> Cluster:
    pod = template("web", 1000, 64)
    held = PodDisruptionBudget(namespace="default", name="all", selector=selecting("web"), **budget)
    return Cluster(nodes=(node("a"), node("b")), workloads=(deployment("web", 2, pod),), disruption_budgets=(held,))


def test_a_blocked_drain_says_what_to_scale_and_how_long_it_takes_then() -> None:
    plan = drain(case(held_by(min_available=2)), ["a"], timeout_s=120.0)
    assert plan.obstacles.columns["remedy"] == [
        "Change default/web: replicas 2 → 3 until the drain is over "
        "(kubectl scale --namespace default deployment/web --replicas=3)"
    ]
    assert not plan.done
    assert plan.helped_s is not None
    assert plan.helped_s < 60


def test_a_budget_in_percent_allows_an_eviction_once_there_are_enough_replicas() -> None:
    plan = drain(case(held_by(min_available="80%")), ["a"], timeout_s=120.0)
    assert plan.obstacles.columns["remedy"] == [
        "Change default/web: replicas 2 → 5 until the drain is over "
        "(kubectl scale --namespace default deployment/web --replicas=5)"
    ]


def test_a_budget_that_no_replica_helps_has_to_be_edited() -> None:
    plan = drain(case(held_by(max_unavailable=0)), ["a"], timeout_s=120.0)
    assert plan.obstacles.columns["remedy"] == ["Change PDB maxUnavailable 0 → 1 in all"]
    assert plan.helped_s is None
    full = dataclasses.replace(held_by(min_available=2), nodes=(node("a", 1500), node("b", 1500)))
    plan = drain(case(full), ["a"], timeout_s=120.0)
    assert plan.obstacles.columns["remedy"][-1] == (Like("Give PDB all maxUnavailable: 1 ...no capacity..."))


def test_a_drain_is_given_as_commands() -> None:
    pod = template("web", 1000, 64, volumes=({"name": "tmp", "emptyDir": {}},))
    cluster = Cluster(nodes=(node("a"), node("b")), workloads=(deployment("web", 2, pod),))
    assert drain(case(cluster), ["a"]).nodes.columns["command"] == [
        "kubectl drain a --ignore-daemonsets --delete-emptydir-data"
    ]


@pytest.mark.slow
def test_an_argument_may_be_written_as_on_the_command_line() -> None:
    hour = survive(case(two_on_each()), sizes=(1,), duration_s="10m", horizon_s="1h", score=False)
    assert list(hour.matrix.rows()) == list(
        survive(case(two_on_each()), sizes=(1,), duration_s=600, score=False).matrix.rows()
    )
    with pytest.raises(ScenarioError, match="duration_s: expected a duration such as 250ms, 5m or 2h, got '6 moons'"):
        survive(case(two_on_each()), duration_s="6 moons", score=False)


def test_a_label_is_missed_where_nodes_have_none() -> None:
    bare = Cluster(nodes=tuple(dataclasses.replace(node(name), labels={}) for name in "ab"))
    with pytest.raises(ScenarioError, match=r"'rack'.*no labels"):
        survive(case(bare), label="rack", score=False)


@pytest.mark.skipif(sys.platform == "win32", reason="Windows does not say that a parent is gone")
def test_a_worker_ends_with_its_parent() -> None:
    worker = "import os, time; from gxsim.util.process_pool import exit_with_parent; "
    worker += "exit_with_parent(os.getppid()); print('.', flush=True)"
    parent = f"import subprocess, sys; subprocess.run([sys.executable, '-c', {f'{worker}; time.sleep(60)'!r}])"
    began_s = time.monotonic()
    with subprocess.Popen([sys.executable, "-c", parent], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b".\n"
        process.kill()
        assert process.stdout.read() == b""  # returns once the worker has ended, too
    assert time.monotonic() - began_s < 60


def test_the_first_fix_has_the_command_of_the_remedy() -> None:
    [risk] = render(drain(case(held_by(min_available=2)), ["a"], timeout_s=120.0)).risks
    assert "kubectl scale --namespace default deployment/web --replicas=3" in fix_of(risk)


def test_a_cluster_without_zones_names_the_missing_label():
    cluster = gxsim.cluster(builders.node("a"), builders.node("b"), builders.deployment("shop/web", 2))
    (warning,) = cluster.survive(advise=False, score=False).answer.warnings
    assert warning.endswith("topology.kubernetes.io/zone")
    with pytest.raises(ScenarioError, match=r"no node has the label topology\.kubernetes\.io/zone"):
        cluster.lose("zone/a")


@pytest.mark.slow
def test_a_quorum_that_a_policy_prevents_names_that_policy():
    nodes = [builders.node("a"), builders.node("b", cpu="2"), builders.node("c", cpu="3")]
    store = builders.stateful_set(
        "app/store",
        3,
        containers=[builders.container(image="zookeeper:3")],
        storage=builders.pvc_spec(storageClassName="local"),
    )
    spec = {"podSelector": {}, "policyTypes": ["Ingress"]}
    policy = builders.resource("NetworkPolicy", "app/deny", "networking.k8s.io/v1", spec=spec)
    survival = gxsim.survive([*nodes, builders.storage_class("local"), store, policy], score=False)
    assert "app/deny" in survival.down_before["app/store"]
    assert [fix.text for fix in list_finding_fixes(survival.fixes)] == [f"{Remedy.ALLOW_TRAFFIC.action}."]
