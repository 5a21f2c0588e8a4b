"""Which pods and which node preemption chooses, and when it is not tried."""

from dataclasses import replace
from unittest import mock

import pytest

from gxsim.kube.decode.pods import decode_pod_template
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.trial import FitTrial
from gxsim.kube.state import PHASE_SUCCEEDED, ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.selectors import LabelSelector, Requirement
from gxsim.util.rng import Streams
from tests.support import builders
from tests.support.cases.small_states import SmallScheduler, node, pod
from tests.support.model_builders import apart, selecting

ZONE = "topology.kubernetes.io/zone"
URGENT = pod("urgent", 1000, priority=100)


def test_nodes_that_stay_shut_without_their_lower_pods_are_counted_at_once():
    state = ClusterState(assemble_cluster([builders.node(f"n{number}", zone="a") for number in range(20)]))
    term = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "db"}}}
    apart = {"priority": 9, "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    db = decode_pod_template("app", {"labels": {"app": "db"}}, apart)
    for number in range(20):
        state.bind(state.create(f"web-{number}", decode_pod_template("app", {}, {})), number)
    state.bind(state.create("db-0", db), 0)
    waiting, budgets = state.create("db-1", db), mock.Mock()
    with mock.patch.object(FitTrial, "remove") as remove:
        decision = Framework(state, budgets=budgets).decide(waiting)
    assert decision.message().endswith("0/20 nodes are available: 20 node(s) didn't match pod anti-affinity rules.")
    assert "preemption: " in decision.message()
    assert (remove.call_count, budgets.call_count) == (0, 0)


def pdb(selector, allowed=0, name="pdb"):
    return PodDisruptionBudget(namespace="default", name=name, selector=selector, disruptions_allowed=allowed)


def full_nodes(on_a, on_b, **options):
    """Fill two unequal nodes, so that URGENT needs all the given pods of a node to go. Each is (priority, start)."""
    scheduler = SmallScheduler(node("a", 1000), node("b", 3000), **options)
    scheduler.create(pod("kept", 2000, priority=100), "b")
    for name, victims in (("a", on_a), ("b", on_b)):
        for priority, started_s in victims:
            scheduler.create(pod(name, 1000 // len(victims), priority=priority), name, started_s)
    return scheduler


@pytest.mark.parametrize(
    ("on_a", "on_b", "chosen"),
    [
        ([(1, 0)], [(1, 0)], "a"),
        ([(2, 0)], [(1, 0), (1, 0)], "b"),
        ([(2, 0), (2, 0)], [(2, 0), (1, 0)], "b"),
        ([(0, 0), (0, 0)], [(0, 0)], "b"),
        ([(1, 5)], [(1, 6)], "b"),
        ([(1, 5)], [(1, None)], "b"),
        ([(100, 0)], [(99, 0)], "b"),
        ([(100, 0)], [(100, 0)], ""),
    ],
    ids=["name", "highest priority", "sum", "count", "latest start", "not started", "only lower", "none lower"],
)
def test_the_node_with_the_least_important_victims_is_chosen(on_a, on_b, chosen):
    assert full_nodes(on_a, on_b).find_victims(URGENT)[0] == chosen


@pytest.mark.parametrize(
    ("pdbs", "chosen"),
    [
        ([pdb(selecting("a"))], "b"),
        ([pdb(selecting("a"), 1)], "b"),
        ([pdb(selecting("a"), 2)], "a"),
        ([pdb(selecting("a"), 2), pdb(selecting("a"), 0, "second")], "b"),
        ([pdb(LabelSelector())], "a"),
        ([pdb(None)], "a"),
        ([pdb(LabelSelector((*selecting("a").requirements, Requirement("tier", "Exists"))))], "a"),
    ],
)
def test_a_node_whose_victims_violate_a_pdb_comes_last(pdbs, chosen):
    scheduler = full_nodes([(1, 0), (1, 0)], [(2, 0)], disruption_budgets=tuple(pdbs))
    assert scheduler.find_victims(URGENT)[0] == chosen


def test_a_pdb_covers_no_pod_without_labels_and_an_empty_selector_none_at_all():
    for selector, labels in [(LabelSelector((Requirement("app", "DoesNotExist"),)), {}), (LabelSelector(), {"a": "b"})]:
        scheduler = SmallScheduler(node("a", 1000), disruption_budgets=(pdb(selector),))
        scheduler.create(pod(cpu=1000, labels=labels), "a")
        [candidate] = scheduler.decide(scheduler.create(URGENT)).nomination.candidates
        assert candidate.violations == 0


def test_a_changed_pdb_is_read_again():
    pdbs = [pdb(selecting("b"))]
    state = full_nodes([(1, 0)], [(2, 0)]).state
    framework = Framework(state, budgets=lambda: list(pdbs))
    assert framework.decide(state.create("first", URGENT)).nomination.node == 0
    pdbs[:] = [pdb(selecting("a"))]
    assert framework.decide(state.create("second", URGENT)).nomination.node == 1


@pytest.mark.parametrize(("pdbs", "victim"), [((), 2), ((pdb(selecting("young")),), 1)])
def test_important_old_and_protected_pods_are_reprieved_first(pdbs, victim):
    scheduler = SmallScheduler(node("a", 3000), disruption_budgets=pdbs)
    for app, priority, started_s in [("important", 2, 9), ("old", 1, 1), ("young", 1, 2)]:
        scheduler.create(pod(app, 1000, priority=priority), "a", started_s)
    assert scheduler.find_victims(URGENT) == ("a", (victim,))


def test_only_bound_and_unfinished_pods_are_victims():
    scheduler = SmallScheduler(node("a", 1000))
    deleted, finished = (scheduler.create(pod(cpu=1000), "a", 0) for _ in range(2))
    scheduler.state.delete(deleted)
    scheduler.state.finish(finished, PHASE_SUCCEEDED)
    scheduler.create(pod(cpu=1000))
    scheduler.create(pod(cpu=1000, priority=100), "a")
    assert (
        scheduler.decide(scheduler.create(URGENT)).message().endswith("1 No preemption victims found for incoming pod.")
    )


def test_the_message_counts_why_each_node_does_not_help():
    scheduler = SmallScheduler(node("a", 500), node("b", 1000), node("c", 2000))
    scheduler.create(pod(cpu=500), "a")
    for name, cpu in (("b", 1000), ("c", 1500)):
        scheduler.create(pod(cpu=cpu, priority=100), name)
    scheduler.create(pod(cpu=500), "c")
    assert scheduler.decide(scheduler.create(URGENT)).nomination.message == (
        "preemption: 0/3 nodes are available: 1 Insufficient cpu, 1 No preemption victims found for incoming pod, "
        "1 Preemption is not helpful for scheduling."
    )


@pytest.mark.parametrize(
    ("change", "waits"),
    [("terminate", True), ("none", False), ("finish", False), ("delete", False), ("cordon", False), ("equal", False)],
)
def test_a_nominated_pod_waits_only_for_lower_pods_that_terminate_on_its_node(change, waits):
    scheduler = full_nodes([(1, 0)], [(1, 0)])
    state, urgent = scheduler.state, scheduler.create(URGENT)
    other = scheduler.create(pod(priority=100 if change == "equal" else 1), "a", 0)
    scheduler.nominate(urgent, 0)
    state.terminate(scheduler.create(pod(), "b"), 0)
    if change != "none":
        state.terminate(other, 0)
    if change == "finish":
        state.finish(other, PHASE_SUCCEEDED)
    elif change == "delete":
        state.delete(other)
    elif change == "cordon":
        state.cordon(0)
    nomination = scheduler.decide(urgent).nomination
    assert (nomination.keeps_earlier, bool(nomination.victims)) == (waits, not waits)


def test_random_ties_reach_each_equal_node_and_each_equal_victim():
    chosen = set()
    for seed in range(16):
        scheduler = SmallScheduler(node("a", 2000), node("b", 2000), ties=Streams(seed))
        for name in "aabb":
            scheduler.create(pod(cpu=1000), name, 0)
        chosen.add(scheduler.find_victims(URGENT))
    assert chosen == {("a", (0,)), ("a", (1,)), ("b", (2,)), ("b", (3,))}


def test_a_terminating_pod_elsewhere_does_not_change_a_random_tie():
    def choose_node(seed, terminating):
        scheduler = SmallScheduler(node("a", 1000), node("b", 1000), node("c", 100), ties=Streams(seed))
        for name in "ab":
            scheduler.create(pod(cpu=1000), name, 0)
        urgent, other = scheduler.create(URGENT), scheduler.create(pod(cpu=10), "c", 0)
        if terminating:
            scheduler.state.terminate(other, 0)
        return scheduler.decide(urgent).nomination.node

    alone, beside = ([choose_node(seed, terminating) for seed in range(16)] for terminating in (False, True))
    assert alone == beside
    assert set(alone) == {0, 1}


def test_a_pod_that_may_not_preempt_has_no_victims():
    assert full_nodes([(1, 0)], [(1, 0)]).find_victims(replace(URGENT, preemption_policy="Never")) == ("", ())


def test_a_pod_without_a_nomination_waits_for_no_other():
    scheduler = full_nodes([(1, 0)], [(1, 0)])
    scheduler.state.terminate(scheduler.create(pod()), 0)
    assert scheduler.find_victims(URGENT) == ("a", (1,))


def test_preemption_fails_if_the_repelling_pod_is_on_another_node():
    scheduler = SmallScheduler(node("a", 1000, "1"), node("b", 2000, "1"))
    for name in "ab":
        scheduler.create(pod("db"), name)
    assert scheduler.find_victims(replace(URGENT, pod_anti_affinity=apart("db", ZONE))) == ("", ())


@pytest.mark.parametrize(("resource", "victims"), [("cpu", (0,)), ("example.com/fpga", ())])
def test_no_preemption_frees_a_resource_that_no_node_offers(resource, victims):
    scheduler = SmallScheduler(node("a", 1000))
    scheduler.create(pod(cpu=1000), "a")
    assert scheduler.find_victims(replace(URGENT, requests={"cpu": 500, resource: 500}))[1] == victims


@pytest.mark.parametrize(("large", "victims"), [("db", ()), ("batch", (0,))])
def test_a_pod_does_not_preempt_the_only_pod_that_it_must_run_beside(large, victims):
    scheduler = SmallScheduler(node("a", 1100, "1"))
    scheduler.create(pod(large, cpu=1000), "a")
    if large != "db":
        scheduler.create(pod("db", cpu=100, priority=100), "a")
    assert scheduler.find_victims(replace(URGENT, pod_affinity=apart("db", ZONE)))[1] == victims
