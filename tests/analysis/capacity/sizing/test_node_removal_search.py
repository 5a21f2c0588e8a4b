"""What the search for nodes to remove remembers about those that stay."""

import math
from unittest.mock import Mock

import numpy as np
import pytest

import gxsim
from gxsim.analysis.capacity.reserves import NO_RESERVES, RemovalGuard
from gxsim.analysis.capacity.sizing import node_removal_search
from gxsim.analysis.capacity.sizing.node_removal_search import RemovalSearch
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.sampling import FailureTolerance
from tests.support import builders as b


def test_the_shortage_is_that_of_the_dearest_node():
    db = b.running(b.deployment("shop/db", cpu="6"), ["large"])
    web = b.running(b.deployment("shop/web", cpu="3"), ["small"])
    case = gxsim.load([*b.snapshot(b.node("large", cpu="8"), b.node("small", cpu="4")), *db, *web])
    state = place_case(case).state
    guard, costs = RemovalGuard(state, NO_RESERVES), np.array([2.0, 1.0])
    search = RemovalSearch(
        case, state, costs, FailureTolerance(), (), unsafe={}, simulates=False, verifier=None, guard=guard
    )
    assert not list(search.remove_nodes([0, 1], math.inf))
    assert search.shortage.workload == "shop/db"


def test_a_node_that_a_failure_needs_does_not_end_a_long_search(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.capacity.sizing.node_removal_search.MAX_CHECKPOINTS", 1)
    nodes = [b.node("large", cpu="8"), b.node("spare", cpu="8"), b.node("small", cpu="2")]
    case = gxsim.load([*b.snapshot(*nodes), *b.running(b.deployment("shop/db", cpu="6"), ["large"])])
    state = place_case(case).state
    spare, small = state.node_index["spare"], state.node_index["small"]
    guard, costs = RemovalGuard(state, NO_RESERVES), np.array([node.allocatable["cpu"] for node in state.nodes], float)
    search = RemovalSearch(
        case, state, costs, FailureTolerance(nodes=1), (), unsafe={}, simulates=False, verifier=None, guard=guard
    )
    assert list(search.remove_nodes([spare, small], math.inf)) == [small]


@pytest.mark.parametrize(("cpu", "removed"), [("6", ["small"]), ("1", ["large", "small"])])
def test_a_long_search_keeps_the_node_that_an_idle_workload_needs(monkeypatch, cpu, removed):
    monkeypatch.setattr(node_removal_search, "MAX_CHECKPOINTS", 1)
    nodes = [b.node("large", cpu="8"), b.node("small", cpu="2"), b.node("kept", cpu="4")]
    case = gxsim.load([*b.snapshot(*nodes), b.deployment("shop/idle", replicas=0, cpu=cpu)])
    state = place_case(case).state
    guard, costs = RemovalGuard(state, NO_RESERVES), np.array([node.allocatable["cpu"] for node in state.nodes], float)
    search = RemovalSearch(case, state, costs, FailureTolerance(), (), guard=guard)
    removals = search.remove_nodes([state.node_index["large"], state.node_index["small"]], math.inf)
    assert [state.nodes[node].name for node in removals] == removed


@pytest.mark.parametrize(("filler_cpu", "removed"), [("3", ["cheap"]), ("500m", ["cheap", "dear"])])
def test_a_node_that_some_order_needs_does_not_keep_those_of_other_pools(monkeypatch, filler_cpu, removed):
    monkeypatch.setattr(node_removal_search, "DRAIN_WORK", 0)
    monkeypatch.setattr(node_removal_search, "_is_heterogeneous", lambda *_: False)  # no second search
    objects = []
    for pool, nodes, cpu in [("dear", 4, "4"), ("cheap", 3, "2")]:
        price = {"annotations": {"gxsim/price": f"{cpu} EUR"}}
        objects += [b.node(f"{pool}-{n}", cpu=cpu, labels={"pool": pool}, metadata=price) for n in range(nodes)]
    pods = {"big": ("dear-0", "3"), "small": ("dear-0", "1"), "one": ("dear-1", "1"), "filler": ("dear-2", filler_cpu)}
    for name, (node, cpu) in (pods | {"other": ("cheap-0", "1")}).items():
        in_pool = {"nodeSelector": {"pool": node.partition("-")[0]}}
        objects += b.running(b.deployment(f"shop/{name}", cpu=cpu, pod_spec=in_pool), [node])
    rows = gxsim.size(b.snapshot(*objects), survive="node").rows_of("remove")
    assert sorted({row["shape"].partition("-")[0] for row in rows}) == removed


def test_an_interrupt_between_two_checkpoints_keeps_the_removals_of_the_last(monkeypatch):
    monkeypatch.setattr(node_removal_search, "DRAIN_WORK", 0)
    monkeypatch.setattr(node_removal_search, "MAX_CHECKPOINTS", 3)
    delete_node = node_removal_search._delete_node

    def interrupt_once(state, node):
        if np.count_nonzero(state.node_exists) == 3:  # The fourth removal is the second of its batch.
            monkeypatch.setattr(node_removal_search, "_delete_node", delete_node)
            raise KeyboardInterrupt
        return delete_node(state, node)

    monkeypatch.setattr(node_removal_search, "_delete_node", interrupt_once)
    nodes = [b.node(f"n{cpu}", cpu=str(cpu)) for cpu in range(2, 8)]
    result = gxsim.size(b.snapshot(*nodes, *b.running(b.deployment("shop/web", cpu="1"), ["n2"])), survive="node=0")
    assert len(result.rows_of("remove")) == 2


def test_a_stalled_search_tries_one_node_of_each_kind_in_a_batch(monkeypatch):
    monkeypatch.setattr(node_removal_search, "MAX_CHECKPOINTS", 2)
    objects = [b.node("spare", cpu="2")]
    for number in range(5):
        in_pool = {"nodeSelector": {"pool": "full"}}
        objects.append(b.node(f"full-{number}", cpu="4", labels={"pool": "full"}))
        objects += b.running(b.deployment(f"shop/app-{number}", cpu="3", pod_spec=in_pool), [f"full-{number}"])
    case = gxsim.load(b.snapshot(*objects))
    state = place_case(case).state
    guard, costs = RemovalGuard(state, NO_RESERVES), np.array([node.allocatable["cpu"] for node in state.nodes], float)
    tried, delete_node = [], node_removal_search._delete_node

    def record(state, node):
        tried.append(state.nodes[node].name)
        return delete_node(state, node)

    monkeypatch.setattr(node_removal_search, "_delete_node", record)
    search = RemovalSearch(case, state, costs, FailureTolerance(), (), guard=guard)
    assert list(search.remove_nodes(range(6), math.inf)) == [state.node_index["spare"]]
    assert tried == ["full-4", "full-3", "full-2", "full-1", "spare"]


@pytest.mark.parametrize(("simulates", "removed"), [(False, []), (True, [1])])
def test_the_estimate_of_a_drain_rules_out_a_removal_only_until_it_is_simulated(monkeypatch, simulates, removed):
    case = gxsim.load(b.snapshot(b.node("kept"), b.node("spare")))
    state = place_case(case).state
    verifier = Mock()
    verifier.prepare.return_value = Mock(case=case, peak=Mock(case=case))
    verifier.verify.return_value.added = None
    guard = RemovalGuard(state, NO_RESERVES)
    search = RemovalSearch(
        case, state, np.ones(2), FailureTolerance(), (), simulates=simulates, verifier=verifier, guard=guard
    )
    assert list(search.remove_nodes([1], math.inf)) == [1]
    estimate = search.state

    def reject_estimate(_, after):
        return "rejected" if after is estimate else ""

    monkeypatch.setattr(node_removal_search, "_describe_new_rejection", reject_estimate)
    assert search.verified_plan().nodes == removed
