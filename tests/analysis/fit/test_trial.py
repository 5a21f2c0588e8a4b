"""One scheduler with undo gives each pod the node that a new scheduler on a copy of the cluster gives it.

``GXSIM_PLAN_SEEDS=100`` tries more clusters.
"""

import os
import random
from collections import Counter
from dataclasses import replace

import numpy as np
import pytest

import gxsim
from gxsim.analysis.fit.buying.trial_nodes import add_node, add_nodes, create_pods
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, list_displaced_pods
from gxsim.analysis.fit.engines.reschedule import simulate_rescheduling
from gxsim.analysis.fit.engines.trial import TrialScheduler
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures
from gxsim.analysis.fixes.edits.demand_growth import DemandGrowth
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.kube.scheduler import Framework, place
from gxsim.loader.nodes.cloned_nodes import new_node_like
from tests.support import builders as b
from tests.support import node_pools
from tests.support.unequal import unequal_cluster

SEEDS = range(int(os.environ.get("GXSIM_PLAN_SEEDS", "8")))


def random_rules(rng, name):
    selector = {"labelSelector": {"matchLabels": {"app": name}}}
    spread = {"maxSkew": 1, "topologyKey": b.ZONE, "whenUnsatisfiable": "DoNotSchedule", **selector}
    near_first = {"topologyKey": b.ZONE, "labelSelector": {"matchLabels": {"app": "app0"}}}
    early = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "tolerationSeconds": 30}
    rules = [
        {},
        {"priorityClassName": "high"},
        {"tolerations": [{"operator": "Exists"}]},
        {"tolerations": [early | {"effect": "NoExecute"}]},
        {"affinity": b.anti_affinity(name)},
        {"affinity": b.anti_affinity(name, b.ZONE)},
        {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [near_first]}}},
        {"nodeSelector": {b.HOSTNAME: "w0"}},
        {"topologySpreadConstraints": [spread]},
        {"topologySpreadConstraints": [spread | {"whenUnsatisfiable": "ScheduleAnyway"}]},
        {"topologySpreadConstraints": [spread | {"whenUnsatisfiable": "ScheduleAnyway", "nodeTaintsPolicy": "Honor"}]},
    ]
    return rng.choice(rules)


def place_random_cluster(tmp_path, seed):
    rng = random.Random(seed)
    objects = [*unequal_cluster(rng), b.priority_class("high", 1000)]
    for number in range(rng.randint(3, 6)):
        name, build = f"app{number}", rng.choice([b.deployment, b.stateful_set])
        cpu, memory = rng.choice(["100m", "250m", "500m", "1"]), rng.choice(["256Mi", "512Mi", "2Gi"])
        objects.append(
            build(f"shop/{name}", rng.randint(1, 4), cpu=cpu, memory=memory, pod_spec=random_rules(rng, name))
        )
    return gxsim.place(b.write_list(tmp_path / f"{seed}.json", objects))


def place_afresh(state, pods, profile):
    while any(decision.scheduled for decision in place(state, pods, profile=profile)):
        pods = [pod for pod in pods if pod in state.pending_pods()]


def reschedule(state, profile, nodes, zone, decided=None):
    moving = list_displaced_pods(state, nodes, zone)
    return simulate_rescheduling(state, nodes, profile, moving=moving, disruption=NodeDisruption.DRAIN, decided=decided)


def list_new_nodes(rescheduling):
    return {pod: rescheduling.state.pod_node[replacement] for pod, replacement in rescheduling.moved}


@pytest.mark.slow
def test_placements_and_failures_match_those_of_new_schedulers(tmp_path):
    outcomes = Counter()
    for seed in SEEDS:
        placed = place_random_cluster(tmp_path, seed)
        profile, growth = placed.case.profile, DemandGrowth(placed.state, [""])
        copies = growth.count_copies([1.4])
        new_pods = [*growth.list_whole_pods(copies), *growth.list_partial_pods(copies)]
        originals = [(new_node_like(node), node.name) for node in placed.state.nodes[: seed % 3]]

        afresh = growth.state.copy()
        for node, like in originals:
            add_node(afresh, node, profile, like)
        place_afresh(afresh, create_pods(afresh, new_pods), profile)
        state = growth.state.copy()
        add_nodes(state, originals, profile)
        placer = PodPlacer(state, profile)
        placer.place_pending(create_pods(state, new_pods))
        scheduler = TrialScheduler(placer)

        for nodes, zone in enumerate_failures(afresh, FailureTolerance(nodes=1, zone=True)):
            assert np.array_equal(state.pod_node, afresh.pod_node), seed
            trial = scheduler.try_failure(nodes, list_displaced_pods(state, nodes, zone), NodeDisruption.DRAIN)
            expected = reschedule(afresh, profile, nodes, zone)
            outcomes[trial.all_fit, not expected.pending] += 1
            if trial.all_fit:
                assert (trial.new_nodes, expected.pending) == (list_new_nodes(expected), ()), (seed, nodes)
            resumed = reschedule(state, profile, nodes, zone, trial.new_nodes)
            assert np.array_equal(resumed.state.pod_node, expected.state.pod_node), (seed, nodes)
        state.check()

    # Both outcomes occur, and most failures that leave no pod Pending need no simulation.
    assert outcomes[False, False] > 0
    assert outcomes[True, True] > outcomes[False, True] > 0


def has_slack_afresh(state, profile, nodes):
    after = simulate_rescheduling(state, nodes, replace(profile, preemption=False))
    framework = Framework(after.state, profile)
    return not after.pending and all(framework.feasible(pod).any() for pod in list_copies(after))


def list_copies(rescheduling):
    """Return a further Pending pod like each replacement. The failed nodes would take none of them."""
    state = rescheduling.state
    state.allocatable[list(rescheduling.nodes)] = 0
    return [state.create("copy", state.template_of(pod), owner=state.pod_owner[pod]) for _, pod in rescheduling.moved]


@pytest.mark.slow
def test_unreachable_nodes_fail_as_in_new_simulations(tmp_path):
    outcomes = Counter()
    for seed in SEEDS:
        placed = place_random_cluster(tmp_path, seed)
        state, profile = placed.state, placed.case.profile
        checker = FitChecker(state, profile)
        failures = [nodes for nodes, _ in enumerate_failures(state, FailureTolerance(nodes=1, zone=True))]

        counts = checker.count_pending(failures)
        for nodes in failures:
            expected, has_slack = simulate_rescheduling(state, nodes, profile), checker.has_slack(nodes)
            assert counts[nodes] == len(expected.pending), (seed, nodes)
            assert has_slack == has_slack_afresh(state, profile, nodes), (seed, nodes)
            assert np.array_equal(checker.reschedule(nodes).state.pod_node, expected.state.pod_node), (seed, nodes)
            outcomes[bool(expected.pending), has_slack] += 1

    assert outcomes.keys() == {(True, False), (False, False), (False, True)}


@pytest.mark.parametrize(("build", "pending"), [(b.deployment, 1), (b.stateful_set, 0)])
def test_a_terminating_pod_keeps_its_replacement_out_of_its_zone_unless_it_is_force_deleted(tmp_path, build, pending):
    nodes = [b.node("large", cpu="8", zone="a"), b.node("small", cpu="2", zone="a")]
    web = build("shop/web", 1, cpu="1", pod_spec={"affinity": b.anti_affinity("web", b.ZONE)})
    placed = gxsim.place(b.write_list(tmp_path / "cluster.json", [*nodes, web]))
    failure = (placed.state.pod_node.item(0),)

    assert FitChecker(placed.state, placed.case.profile).count_pending([failure]) == {failure: pending}


@pytest.mark.slow
def test_the_scheduler_of_a_plan_places_each_month_as_a_new_one_does(tmp_path):
    for seed in SEEDS:
        placed = place_random_cluster(tmp_path, seed)
        profile, growth = placed.case.profile, DemandGrowth(placed.state, [""])
        cluster, settled, schedulers = PlannedCluster(placed.case, growth.state), np.zeros(len(growth.groups)), []
        for month, factor in enumerate([1.2, 1.7, 1.4, 2.1, 2.3]):
            copies = growth.count_copies([factor])
            if month == 3:  # From now on, these pods keep their nodes.
                create_pods(cluster.state, list(growth.list_whole_pods(copies, settled)))
                settled = copies
            cluster.floating = [*growth.list_whole_pods(copies, settled), *growth.list_partial_pods(copies)]
            lasting = cluster.state.copy()
            place_afresh(lasting, lasting.pending_pods(), profile)
            afresh = lasting.copy()
            place_afresh(afresh, create_pods(afresh, cluster.floating), profile)

            with cluster.schedule() as placer:
                assert np.array_equal(cluster.state.pod_node, afresh.pod_node), (seed, month)
                nodes = (month % len(afresh.nodes),)
                moving = list_displaced_pods(afresh, nodes, "")
                trial = TrialScheduler(placer).try_failure(nodes, moving, NodeDisruption.DRAIN)
            if trial.all_fit:
                assert trial.new_nodes == list_new_nodes(reschedule(afresh, profile, nodes, "")), (seed, month)
            assert np.array_equal(cluster.state.pod_node, lasting.pod_node), (seed, month)
            assert cluster.state.storage.claims == lasting.storage.claims
            cluster.state.check()
            schedulers.append(placer)

        assert len(set(schedulers)) == 1


def test_a_pod_for_which_a_pool_adds_a_node_is_not_pending_although_a_simulation_left_it_so(tmp_path):
    nodes = [node_pools.karpenter_node(name) for name in "ab"]
    karpenter = node_pools.autoscaler("karpenter", "public.ecr.aws/karpenter/controller:1.0.0", "b")
    objects = b.snapshot(*nodes, node_pools.node_pool(), *karpenter, *node_pools.app("web", "ab"))
    placed = gxsim.place(b.write_list(tmp_path / "cluster.json", objects))
    checker, failure = FitChecker(placed.state, placed.case.profile), (placed.state.node_index["a"],)

    assert len(checker.reschedule(failure).pending) == 1
    assert checker.count_pending([failure]) == {failure: 0}
