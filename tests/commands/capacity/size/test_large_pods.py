"""When ``size`` examines its large pods, and which change it then prefers."""

from types import SimpleNamespace

import pytest

from gxsim.analysis.capacity.pool_limits import POOL_LIMITS, PoolLimitRow
from gxsim.analysis.capacity.sizing.after_rollouts import RolloutScreen
from gxsim.analysis.fit.buying.offers import Offers, build_offers
from gxsim.commands.capacity.size import large_pods
from tests.support.cases.sizings import (
    NODE,
    adding,
    build_sizing,
    lose_largest_node,
    mix,
    not_fitting,
    place_cluster,
    removing,
)

DB = ("shop/db",)


def build_offer():
    case = place_cluster().case
    return Offers(case, build_offers(["cpu=8,memory=8Gi,zone=x"], case)[0])


@pytest.mark.parametrize(
    ("fields", "examined"),
    [
        (adding(mix(2)), ["saving", "rollouts"]),
        (adding(mix(1)), ["rollouts"]),
        (adding(mix(2), empty_spares=[mix(1)]), ["rollouts"]),
        (adding(mix(2)) | {"pool_limits": POOL_LIMITS.build([PoolLimitRow("web", "nodes", 3, 5, 2)])}, ["rollouts"]),
        (adding(mix(2)) | {"is_interrupted": True}, []),
        (removing(), ["rollouts"]),
        (removing(most_saved=None), []),
        (not_fitting(), []),
    ],
)
def test_only_a_complete_plan_is_examined(monkeypatch, fields, examined):
    steps, case = [], place_cluster().case
    monkeypatch.setattr(large_pods, "_add_preemption_saving", lambda answer, *_: steps.append("saving") or answer)
    monkeypatch.setattr(large_pods, "_find_rollout_risk", lambda *_: steps.append("rollouts"))
    screen = RolloutScreen(profile=case.profile, survive=NODE, ignored=(), offers=build_offer())
    large_pods.explain_large_pods(
        build_sizing(fields), SimpleNamespace(build_rollout_screen=lambda _: screen), case, None
    )
    assert steps == examined


@pytest.mark.parametrize(
    ("with_priority", "with_nodes", "cheapest", "nodes_lacking"),
    [
        (0, 2, (DB, 0), 2),
        (1, 2, (DB, 1), 2),
        (2, 2, ((), 2), 2),
        (None, 2, ((), 2), 2),
        (1, None, (DB, 1), None),
        (None, None, None, None),
    ],
)
def test_priorities_are_preferred_only_if_they_need_fewer_nodes(with_priority, with_nodes, cheapest, nodes_lacking):
    def find_lacking_nodes(state, planned, preempting):
        nodes = with_priority if preempting else with_nodes
        return None if nodes is None else (nodes,)

    screen = SimpleNamespace(
        offers=build_offer(), find_shortages=lambda _: [lose_largest_node()], find_lacking_nodes=find_lacking_nodes
    )
    risk = large_pods._find_rollout_risk(build_sizing(removing()), screen)
    assert (risk.cheapest and (risk.cheapest.preempting, risk.cheapest.count)) == cheapest
    assert (risk.with_nodes is None) is (with_priority == 0 or with_nodes is None)
    assert [(row.workload, row.nodes_lacking) for row in risk.table.records()] == [("shop/db", nodes_lacking)]


@pytest.mark.parametrize(
    ("needed", "after_rollouts", "nodes"),
    [(1, 0, 1), (1, 1, 2), (1, 7, None), (1, None, None), (8, 0, None), (None, 0, None)],
)
def test_preemption_is_offered_only_if_it_still_saves_nodes_after_rollouts(monkeypatch, needed, after_rollouts, nodes):
    monkeypatch.setattr(large_pods, "find_large_workloads", lambda *_: DB)
    placed, offers = place_cluster(), build_offer()
    plan = needed and SimpleNamespace(by_shape={offers.offers[0].shape: needed}, cost=needed, state=placed.state)
    lacking = None if after_rollouts is None else (after_rollouts,)
    screen = SimpleNamespace(offers=offers, find_lacking_nodes=lambda *_: lacking)
    problem = SimpleNamespace(find_cheapest_nodes=lambda _: plan, build_rollout_screen=lambda _: screen)
    answer = build_sizing(adding(mix(8)))
    saving = large_pods._add_preemption_saving(answer, placed.state, placed.case, lambda _: problem).preemption_saving
    assert (saving and saving.nodes) == nodes
