"""The decisions by which ``size`` arrives at its result, each over the values that it needs."""

from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.capacity.load_relief import Lever, LoadReliever
from gxsim.analysis.capacity.sizing.limit import LOSS, RESERVE, RESOURCE, STAYING, SizeLimit
from gxsim.analysis.capacity.sizing.result import REMOVED
from gxsim.analysis.capacity.sizing.verification import SavingViolation, Situation
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fit.placement.place import place_case
from gxsim.commands.capacity.size.load_sizing import _find_exceeded_quotas, qualify_for_load, size_for_load
from gxsim.commands.capacity.size.resilience_table import (
    RESILIENCE,
    ResilienceRow,
    _level_row,
    add_resilience_table,
    describe_mix,
    is_mix_brief,
    keep_all_nodes,
    total_monthly_cost,
)
from gxsim.commands.capacity.size.shape_plans import MAX_SHAPES, build_shape_plans
from gxsim.commands.capacity.size.size import (
    MAX_WITHHELD,
    _add_cost_change,
    _has_spare_worker,
    _list_options,
    _right_size,
)
from gxsim.model.base.object_ref import ObjectRef
from gxsim.util.units import Quantity
from tests.support import builders as b
from tests.support.cases import loads
from tests.support.cases.sizings import (
    CLUSTER,
    adding,
    build_sizing,
    lose_largest_node,
    mix,
    not_fitting,
    place_cluster,
    removing,
    verified,
)


def harm_to(name):
    return verified(SavingViolation(Situation.NODE, Impact(ObjectRef("Deployment", "shop", name), Effect.DOWN), "a"))


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (True, [("--new-nodes", "")]),
        (False, []),
        (None, []),
        ("", []),
        (0, [("--new-nodes", "0")]),
        (["a", Path("b"), {"kind": "Suite"}], [("--new-nodes", "a"), ("--new-nodes", "b")]),
    ],
)
def test_only_arguments_with_a_spelling_are_repeated(value, words):
    assert [(option.name, option.value or "") for option in _list_options({"new_nodes": value})] == words


@pytest.mark.parametrize(("names", "has_spare"), [("", False), ("b", False), ("ab", True), ("bc", True)])
def test_a_spare_is_kept_only_if_the_replaced_nodes_have_one_today(names, has_spare):
    assert _has_spare_worker(place_cluster().case, set(names)) is has_spare


@pytest.mark.parametrize(
    ("culprits", "lacks_memory", "lacks_spare", "kept"),
    [
        ("", False, False, ""),
        ("a", False, False, "a"),
        ("z", False, False, "abcde"),
        ("abcde"[:MAX_WITHHELD], False, False, "abcde"[:MAX_WITHHELD]),
        ("abcde"[: MAX_WITHHELD + 1], False, False, "abcde"),
        ("a", True, False, "a"),
        ("a", False, True, "a"),
        ("a", True, True, ""),
    ],
)
def test_workloads_keep_their_requests_until_the_plan_adds_no_harm(culprits, lacks_memory, lacks_spare, kept):
    def change(unchanged):
        names = sorted({f"shop/{name}" for name in "abcde"} - unchanged)
        resizes = [SimpleNamespace(workload=SimpleNamespace(key=name)) for name in names]
        plan = SimpleNamespace(resizes=resizes, steps=names, table=None, decisions_table=None, usage=None)
        return SimpleNamespace(right_sizing=plan, harmed=[name for name in culprits if f"shop/{name}" not in unchanged])

    def solve(changed):
        fields = removing(most_saved=None if lacks_spare else 0.0)
        return build_sizing(fields | harm_to(changed.harmed[0]) if changed.harmed else fields)

    _, resized = _right_size(change, solve, lacks_memory=lacks_memory)
    assert "".join(name for name in "abcde" if f"shop/{name}" not in resized) == kept


@pytest.mark.parametrize(
    ("rows", "is_brief"),
    [
        ([mix(1, name, plan=REMOVED) for name in "abcdef"], True),
        ([mix(1, name, plan=REMOVED) for name in "abcdefg"], False),
        ([mix(1, zone=zone) for zone in "wxyz"], True),
        ([mix(1, name) for name in "abc"], True),
        ([mix(1, name) for name in "abcd"], False),
        ([mix(1, "a", zone="x"), mix(1, "b", zone="y")], False),
    ],
)
def test_a_sentence_names_only_a_brief_mix(rows, is_brief):
    assert is_mix_brief(rows) is is_brief


@pytest.mark.parametrize(
    ("zones", "ending"),
    [({"": 2}, "large"), ({"x": 2}, "in zone x"), ({"x": 1, "y": 1}, "x and y)"), ({"x": 2, "y": 1}, "1 in zone y)")],
)
def test_zones_share_a_count_only_if_they_get_equally_many(zones, ending):
    assert describe_mix([mix(nodes, zone=zone) for zone, nodes in zones.items()]).endswith(ending)


@pytest.mark.parametrize(("costs", "total"), [([], 0), ([10.0, 5.0], 15), ([10.0, None], None), ([None], None)])
def test_a_mix_has_a_cost_only_if_all_its_nodes_have_one(costs, total):
    assert total_monthly_cost([mix(1, cost=cost) for cost in costs]) == total


@pytest.mark.parametrize(
    ("fields", "cells"),
    [
        (adding(mix(2, cost=146.0)) | {"limit": SizeLimit(RESOURCE, "cpu")}, (3, 2, 146, "USD", True, "cpu")),
        (adding(mix(2)) | {"limit": SizeLimit(LOSS), "bound": 1.0}, (3, 2, None, "", False, LOSS)),
        (adding(mix(1)) | {"limit": SizeLimit(RESERVE, "r")}, (3, 1, None, "", True, "r")),
        (removing("c", cost=73.0) | {"limit": SizeLimit(STAYING)}, (3, -1, -73, "USD", True, STAYING)),
        (removing(most_saved=None), (3, 0, 0, "", None, "")),
        (not_fitting(lose_largest_node), (None, None, None, "", None, "")),
    ],
)
def test_the_row_of_a_level_of_resilience(fields, cells):
    row = _level_row("node", build_sizing(fields))
    assert (row.nodes, row.nodes_added, row.cost_added_per_month, row.currency, row.proven, row.limited_by) == cells
    assert row.why_not.startswith("without a, shop/db") is (row.nodes is None)


@pytest.mark.parametrize(
    ("third", "nodes", "is_interrupted"),
    [
        (adding(mix(3)), [1, 2, 3, 4], False),
        (None, [1, 2, None, 4], False),
        (adding(mix(3)) | {"is_interrupted": True}, [1, 2, 3, None], True),
        (KeyboardInterrupt, [1, 2, None, None], True),
    ],
)
def test_an_interruption_keeps_the_levels_so_far(third, nodes, is_interrupted):
    outcomes = iter([adding(mix(1)), adding(mix(2)), third, adding(mix(4))])

    def solve(_):
        if (fields := next(outcomes)) is KeyboardInterrupt:
            raise KeyboardInterrupt
        return fields and build_sizing(fields)

    result = add_resilience_table(build_sizing(removing()), SimpleNamespace(solve=solve))
    assert (result.resilience.columns["nodes_added"], result.is_interrupted) == (nodes, is_interrupted)
    assert [level.is_loss_asked for level in result.levels.values()][:2] == [False, True]


def test_only_the_levels_that_remove_nodes_are_withheld():
    levels = RESILIENCE.build(ResilienceRow("node", nodes=9, nodes_added=added) for added in (-1, 0, 1, None))
    kept = keep_all_nodes(levels, place_cluster().case.cluster.nodes)
    assert (kept.columns["nodes"], kept.columns["nodes_added"]) == ([3, 9, 9, 9], [0, 0, 1, None])


@pytest.mark.parametrize(
    ("shapes", "is_compared"),
    [
        (["cpu=2,zone=a", "cpu=2,zone=b,price=1"], False),
        (["cpu=2", "cpu=4"], True),
        (["cpu=2,name=a", "cpu=4,name=a"], False),
        ([f"cpu={cpu + 1}" for cpu in range(MAX_SHAPES)], True),
        ([f"cpu={cpu + 1}" for cpu in range(MAX_SHAPES + 1)], False),
    ],
)
def test_shapes_are_compared_only_if_a_few_differ(shapes, is_compared):
    assert (build_shape_plans(shapes, solve=None) is not None) is is_compared


def test_sound_plans_come_first_and_then_the_cheapest():
    plans = {
        "harmful": adding(mix(1, cost=1.0)) | harm_to("web"),
        "small": not_fitting(),
        "many": adding(mix(2)),
        "few": adding(mix(1)),
        "dear": adding(mix(1, cost=9.0)),
        "cheap": adding(mix(2, cost=5.0)),
    }
    table = build_shape_plans([f"name={name}" for name in plans], lambda alone: build_sizing(plans[alone[0][5:]]))
    assert table.columns["shape"] == ["cheap", "dear", "few", "many", "harmful", "small"]
    assert table.columns["nodes"] == [2, 1, 1, 2, 1, None]


@pytest.mark.parametrize(
    ("arguments", "facts"),
    [
        ({}, {"lacks_n_minus_1", "pending_fix"}),
        ({"shapes": "cpu=8,memory=8Gi"}, {"lacks_n_minus_1"}),
        ({"survive": "node"}, {"has_survive", "is_loss_asked", "needs_nodes", "blocked_replacements"}),
        ({"scale": "db=2"}, {"has_changes", "needs_nodes"}),
        ({"growth": "100%"}, {"has_changes", "needs_nodes", "added"}),
        (
            {"shapes": ["cpu=8,memory=8Gi", "cpu=16,memory=8Gi"], "scale": "db=2"},
            {"has_changes", "needs_nodes", "shape_plans"},
        ),
        pytest.param(
            {"new_nodes": True, "shapes": "cpu=8,memory=8Gi"}, {"cost", "verification"}, marks=pytest.mark.slow
        ),
    ],
)
def test_each_part_of_the_result_is_computed_only_for_its_question(arguments, facts):
    result = gxsim.size(CLUSTER, **arguments)
    flags = {name for name in ("lacks_n_minus_1", "is_loss_asked", "needs_nodes") if getattr(result, name)}
    flags |= {name for name in ("has_changes", "has_survive") if getattr(result.arguments, name)}
    parts = ("pending_fix", "blocked_replacements", "added", "shape_plans", "cost", "verification", "resilience")
    assert flags | {name for name in parts if getattr(result, name) is not None} == facts


@pytest.mark.parametrize(("objects", "cpu_milli"), [([], 1000), ([b.daemon_set("shop/agent", cpu="1")], 1000)])
def test_without_nodes_the_requests_are_summed_apart_from_those_per_node(objects, cpu_milli):
    result = gxsim.size([b.deployment("shop/web", 2, cpu="500m"), *objects])
    assert (result.plans_nodes, result.demand.requests["cpu"]) == (False, cpu_milli)


@pytest.mark.parametrize(
    ("original", "fields", "counts"),
    [
        ("abc", removing(), None),
        ("ab", adding(mix(1)) | {"present": 2}, None),
        ("abcd", removing("d"), [4, 1, 3]),
        ("abcd", not_fitting(), None),
        (
            "abc",
            adding(mix(1)) | {"present": 2},
            [3, 1, 1, 3],
        ),  # The new node has the name of the one that it replaces.
    ],
)
def test_costs_are_compared_only_if_a_node_goes(original, fields, counts):
    nodes = gxsim.load([b.node(name) for name in original]).cluster.nodes
    changed = SimpleNamespace(case=place_cluster().case, removed_nodes=())
    cost = _add_cost_change(build_sizing(fields), nodes, changed).cost
    assert (cost and [row.nodes for row in cost.records() if row.nodes]) == counts


@pytest.mark.parametrize(("max_pods", "is_exceeded"), [(2, True), (3, False), (4, False)])
def test_a_quota_is_raised_only_if_the_pods_exceed_it(max_pods, is_exceeded):
    lifted = b.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": "99"}})
    state = place_case(gxsim.load([*CLUSTER, lifted])).state
    raised = _find_exceeded_quotas(state, {"shop/pods": {"pods": Quantity(Fraction(max_pods))}})
    assert list(raised) == (["shop/pods"] if is_exceeded else [])


def test_no_quota_is_raised_for_a_load_that_raises_no_workload(monkeypatch):
    web = b.running(b.deployment("shop/web", cpu="500m"), ["a", "b", "c"])
    exceeded = b.live(b.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": "2"}}))
    case = gxsim.load(loads.cluster(*web, exceeded, loads.describe("usage", 1)))
    first, decision = gxsim.size(case, survive="nodes=0"), SimpleNamespace(lever=Lever.DECIDE)
    monkeypatch.setattr(LoadReliever, "find_reliefs", lambda *_, **__: [decision])
    sized = size_for_load(SimpleNamespace(case=case), lambda _: first, first.survive, resolve_suite(case, None, None))
    assert (sized.load_changes.reliefs, sized.load_changes.quotas) == ([decision], {})


@pytest.mark.parametrize(("web_cpu", "lacks_n_minus_1", "outages"), [("1", False, ["shop/worker"]), ("3", True, [])])
def test_pinned_outages_are_listed_only_if_the_nodes_survive_a_failure(web_cpu, lacks_n_minus_1, outages):
    web = b.deployment("shop/web", 1, cpu=web_cpu)
    worker = b.deployment("shop/worker", 1, cpu="100m", pod_spec={"nodeSelector": {b.HOSTNAME: "small"}})
    result = gxsim.size([b.node("large", cpu="4"), b.node("small", cpu="2"), web, worker])
    listed = [row.workload for row in result.pinned_outages.records()] if result.pinned_outages else []
    assert (result.lacks_n_minus_1, listed) == (lacks_n_minus_1, outages)


def test_a_result_without_a_plan_is_not_qualified_for_its_load():
    result = build_sizing(not_fitting())
    assert qualify_for_load(result, place_cluster().case, suite=None) is result
