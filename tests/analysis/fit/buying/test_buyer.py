"""The nodes that are bought are enough, and no shape alone is cheaper."""

import random
from collections import Counter
from itertools import compress, product

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing import mix_search
from gxsim.analysis.fit.buying.buyer import SINGLE_SHAPE_TRIES, NodeBuyer, approach_from_below, bisect, gallop
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.expansion import MonthExpansion
from tests.support import builders as b
from tests.support.unequal import crowded_cluster, tainted_pool, zonal_store

NODES = [b.node("a", zone="a"), b.node("small", cpu="2", zone="a"), b.node("b", zone="b")]


@pytest.fixture
def write(tmp_path):
    return lambda *objects: b.write_list(tmp_path / "cluster.json", objects)


def buy(path, survive):
    placed = gxsim.place(path)
    cluster = PlannedCluster(placed.case, placed.state)
    expansion = MonthExpansion(cluster, survive, (), is_thorough=True)
    counts = NodeBuyer(expansion, expansion.market, np.ones(len(cluster.offers))).buy(expansion.nothing)
    return counts and {entry.offer.like: count for entry, count in zip(cluster.offers, counts, strict=True) if count}


def test_nodes_go_to_the_smallest_zone_of_the_pool_that_lacks_them(write):
    path = write(*NODES, *tainted_pool(random.Random(0)), b.deployment("shop/web", 13, cpu="1"))
    assert buy(path, FailureTolerance()) == {"b": 1}


def test_spare_nodes_are_not_bought_in_the_zone_that_fails(write):
    small = [b.node(f"b{number}", cpu="2", zone="b") for number in range(3)]
    path = write(b.node("a", cpu="16", zone="a"), *small, b.deployment("shop/web", 9, cpu="1"))
    assert buy(path, FailureTolerance(zone=True)) == {"b0": 2}


class ZonalNeed:
    """Some pods need a node anywhere, and then one pod needs *in_b* nodes in zone b, which also hold the others."""

    def __init__(self, expansion, in_b):
        self.shortage, self.in_b = expansion.find_shortage(expansion.nothing), in_b
        self.is_in_b = np.array([offer.zone == "b" for offer in expansion.market.offers])

    def find_shortage(self, counts):
        self.has_any = any(counts)
        return None if self.has_any and self.is_in_b @ counts >= self.in_b else self.shortage

    def is_ruled_out(self, counts):
        return False

    def select_offers(self, candidates, shortage):
        return candidates & self.is_in_b if self.has_any else candidates


@pytest.mark.parametrize(("in_b", "zones"), [(0, ["a"]), (1, ["b"])])
def test_a_node_that_one_zone_needs_replaces_the_one_bought_before(write, in_b, zones):
    nodes = [b.node("a", zone="a"), b.node("b", zone="b"), b.node("b2", zone="b")]
    placed = gxsim.place(write(*nodes, b.deployment("shop/web", 13, cpu="1")))
    expansion = MonthExpansion(PlannedCluster(placed.case, placed.state), FailureTolerance(), (), is_thorough=True)
    market = expansion.market
    counts = NodeBuyer(ZonalNeed(expansion, in_b), market, np.ones(len(market.offers))).buy(market.nothing)
    assert [offer.zone for offer, count in zip(market.offers, counts, strict=True) for _ in range(count)] == zones


def test_a_new_node_gets_its_daemon_before_the_pods_that_wait_for_it(write):
    agent = b.running(b.workload("DaemonSet", "ops/agent", cpu="1"), ["a"])
    del agent[0]["metadata"]["creationTimestamp"]  # as for a manifest whose pods an earlier step has placed
    waiting = b.pod("shop/wide", cpu="3500m")
    state = gxsim.place(write(b.node("a"), b.node("new"), *agent, waiting)).state
    assert [state.pod_key(pod) for pod in state.pending_pods()] == ["shop/wide"]


def test_nothing_is_bought_for_a_pod_that_no_node_takes(write):
    assert buy(write(*NODES, b.deployment("shop/huge", 1, cpu="9")), FailureTolerance()) is None


def test_a_plan_buys_the_last_nodes_of_a_shape_that_runs_out(write):
    path = write(*NODES, b.deployment("shop/web", 20, cpu="1"))
    plan = gxsim.forecast(path, growth="1%/year", horizon_days=31, shapes="cpu=4,memory=8Gi,zone=b,max=1").plan
    assert [(step.kind, step.nodes) for step in plan.steps if step.month == 0] == [("decide", 0), ("nodes", 1)]


@pytest.mark.slow
def test_an_enlarged_mix_gives_way_to_a_cheaper_shape_alone(write, monkeypatch):
    monkeypatch.setattr(mix_search, "MAX_TRIAL_PODS", 0)  # as for many pods, where cheaper mixes are not scheduled
    workloads = [b.deployment(f"shop/w{n}", 5, cpu=cpu) for n, cpu in enumerate(["700m", "1100m", "1900m", "3300m"])]
    shapes = [f"name=cpu{cpu},cpu={cpu},memory=64Gi,price={price}" for cpu, price in ((4, 1), (8, 1.9), (16, 3.9))]
    result = gxsim.size(write(*workloads), shapes, survive="node")
    cost = sum(row["cost_per_month"] for row in result.rows_of("scheduler"))
    assert cost <= min(result.shape_plans.columns["cost_per_month"]) + 0.01


@pytest.mark.slow
def test_the_nodes_are_enough_even_if_they_join_after_the_manifests_are_applied(write):
    nodes = [b.node(f"n{number}", cpu=cpu) for number, cpu in enumerate("488")]
    workloads = [b.deployment(f"shop/w{number}", 2, cpu=cpu) for number, cpu in enumerate(["1500m", "3", "1500m"])]
    # One node would do if it were there first, and the scheduler spread the pods over it.
    assert gxsim.size(write(*nodes, *workloads), "cpu=4,memory=8Gi", survive="node").addition.counts == (2,)


@pytest.mark.slow
def test_headroom_needs_a_node_for_a_pod_that_is_pending_today(write):
    full = [b.deployment("shop/web", 5, cpu="1"), b.deployment("shop/wide", 1, cpu="3500m")]
    result = gxsim.headroom(write(*NODES, b.node("c", zone="c"), *full))
    assert (result.has_waiting_pods, result.needs_nodes, result.verdict) == (True, True, Verdict.AT_RISK)


@pytest.mark.slow
def test_headroom_needs_a_second_node_in_the_zone_of_a_volume(write):
    needs = [gxsim.headroom(write(*NODES, *zonal_store(zone))).needs_nodes for zone in "ab"]
    assert needs == [False, True]


class ScriptedNeed:
    """Each mix leaves the next number of *pending* pods without a node. After the last, all pods fit."""

    def __init__(self, expansion, pending):
        self.shortage, self.pending, self.mixes = expansion.find_shortage(expansion.nothing), iter(pending), []

    def find_shortage(self, counts):
        self.mixes.append(counts)
        pods = self.shortage.pods[: next(self.pending, 0)]
        return self.shortage._replace(pods=pods) if pods else None

    def is_ruled_out(self, counts):
        return True  # so that no node is taken back

    def select_offers(self, candidates, shortage):
        return candidates


@pytest.mark.parametrize(("last_pending", "shapes"), [(1, 1), (2, 2), (3, 2)])
def test_further_shapes_are_bought_only_when_the_cheapest_stops_helping(write, last_pending, shapes):
    placed = gxsim.place(write(b.node("a"), b.node("small", cpu="2"), b.deployment("shop/web", 9, cpu="1")))
    expansion = MonthExpansion(PlannedCluster(placed.case, placed.state), FailureTolerance(), (), is_thorough=True)
    need, market = ScriptedNeed(expansion, [*[2] * SINGLE_SHAPE_TRIES, last_pending]), expansion.market
    NodeBuyer(need, market, np.array([1.0, 10.0])).buy(market.nothing)
    assert np.count_nonzero(need.mixes[-1]) == shapes


class CountedNeed:
    """All pods fit on *needed* new nodes. It records the size of each mix that is scheduled."""

    def __init__(self, expansion, needed):
        self.shortage, self.needed, self.sizes = expansion.find_shortage(expansion.nothing), needed, []

    def find_shortage(self, counts):
        self.sizes.append(sum(counts))
        return None if sum(counts) >= self.needed else self.shortage

    def is_ruled_out(self, counts):
        return False


@pytest.fixture
def one_offer(write):
    placed = gxsim.place(write(b.node("a"), b.deployment("shop/web", 9, cpu="1")))
    return MonthExpansion(PlannedCluster(placed.case, placed.state), FailureTolerance(), (), is_thorough=True)


def test_the_first_nodes_that_are_tried_hold_the_sum_of_the_pending_pods(one_offer):
    buyer = NodeBuyer(one_offer, one_offer.market, np.ones(1))
    buyer.buy(one_offer.nothing)
    assert list(buyer.shortages)[:2] == [(0,), (2,)]


def test_every_search_finds_the_smallest_mix_and_one_from_below_accepts_the_fewest(one_offer):
    accepted = Counter()
    for choose_step, needed in product((bisect, gallop, approach_from_below), range(41)):
        need = CountedNeed(one_offer, needed)
        assert NodeBuyer(need, one_offer.market, np.ones(1)).reduce((40,), choose_step=choose_step) == (needed,)
        accepted[choose_step] += sum(size >= needed for size in need.sizes)
    assert accepted[approach_from_below] < accepted[bisect] < accepted[gallop]


@pytest.mark.parametrize(("needed", "sizes"), [(40, [39]), (39, [39, 37, 38])])
def test_trimming_tries_the_smallest_reduction_first(one_offer, needed, sizes):
    need = CountedNeed(one_offer, needed)
    assert NodeBuyer(need, one_offer.market, np.ones(1)).trim((40,)) == (needed,)
    assert need.sizes == sizes


@pytest.mark.slow
def test_an_inexact_search_buys_about_as_few_nodes_in_fewer_trials():
    nodes, trials = Counter(), Counter()
    for seed in range(8):
        placed = gxsim.place(crowded_cluster(random.Random(seed), load=1.2))

        def expand(placed=placed):
            cluster = PlannedCluster(placed.case, placed.state)
            return MonthExpansion(cluster, FailureTolerance(nodes=1), (), is_thorough=True)

        bought = {}
        for is_exact in (True, False):
            expansion = expand()
            buyer = NodeBuyer(expansion, expansion.market, np.ones(len(expansion.nothing)), is_exact=is_exact)
            bought[is_exact] = buyer.buy(expansion.nothing)
            nodes[is_exact] += sum(bought[is_exact])
            trials[is_exact] += len(buyer.shortages)
        assert expand().find_shortage(bought[False]) is None
        assert sum(bought[False]) <= sum(bought[True]) + 1
    assert nodes[False] <= 1.1 * nodes[True]
    assert trials[False] < trials[True]


@pytest.mark.parametrize(("is_exact", "tried"), [(True, [{"a"}, {"b"}]), (False, [{"a"}])])
def test_only_an_exact_search_tries_a_zone_that_the_pod_cannot_use(is_exact, tried):
    in_a = b.deployment("shop/db", 9, cpu="1", pod_spec={"nodeSelector": {b.ZONE: "a"}})
    nodes = [b.node("a", zone="a"), b.node("a2", zone="a"), b.node("b", zone="b")]
    placed = gxsim.place([*nodes, in_a])
    expansion = MonthExpansion(PlannedCluster(placed.case, placed.state), FailureTolerance(), (), is_thorough=True)
    market = expansion.market
    buyer = NodeBuyer(expansion, market, np.ones(len(market.offers)), is_exact=is_exact)
    buyer.buy(market.nothing)
    zones = [{offer.zone for offer in compress(market.offers, counts)} for counts in buyer.shortages if any(counts)]
    assert zones == tried
    assert {market.offers[offer].zone: need.workload for offer, need in buyer.needs.items()} == {"a": "shop/db"}


@pytest.mark.slow
def test_an_inexact_search_skips_the_counts_that_the_pending_pods_rule_out(write):
    placed = gxsim.place(write(b.node("a"), b.deployment("shop/web", 44, cpu="1")))
    sizes = {}
    for is_exact in (True, False):
        expansion = MonthExpansion(PlannedCluster(placed.case, placed.state), FailureTolerance(), (), is_thorough=True)
        buyer = NodeBuyer(expansion, expansion.market, np.ones(1), is_exact=is_exact)
        assert buyer.reduce((12,), choose_step=approach_from_below) == (10,)
        sizes[is_exact] = [sum(counts) for counts in buyer.shortages]
    assert sizes == {True: list(range(11)), False: [0, 10]}
