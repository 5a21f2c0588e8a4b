"""The names, the order and the exceptions of the limits on load."""

import pytest

from gxsim.analysis.capacity.load.load_result import (
    N_MINUS_1,
    ZONE_DOWN,
    LoadLimit,
    LoadLimits,
    LoadScope,
    OverloadedWorkload,
)
from gxsim.analysis.failures.targets.judge import Status
from gxsim.commands.capacity.headroom.quotas import TIGHT_QUOTAS, TightQuotaRow
from gxsim.commands.capacity.headroom.report.limits import (
    describe_objective,
    explain_limit,
    find_binding_objective,
    limits_grid,
    list_stopped_workloads,
    name_limit,
    summary_grid,
)
from gxsim.commands.capacity.headroom.result import FirstLimit
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.results.overloads import Bottleneck, Resource, Shortage
from tests.support.cases.headroom import (
    WEBHOOK_DOWN,
    build_result,
    fits,
    limit,
    limit_row,
    load,
    objective,
    outage,
    shortage,
)

DATABASE, OCR = ObjectRef("StatefulSet", "shop", "db"), ObjectRef("Deployment", "shop", "ocr")
NODE_DOWN = LoadLimit(factor=2.0, overloaded=[OverloadedWorkload(OCR, Shortage(OCR, Resource.CPU_LIMIT))])


@pytest.mark.parametrize(
    ("zone", "stopped"),
    [
        (LoadLimit(factor=3.0), ["shop/ocr"]),
        (LoadLimit(factor=2.0), []),
        (LoadLimit(factor=1.5, stranded=frozenset({DATABASE})), ["shop/db"]),
    ],
)
def test_more_load_with_a_zone_down_leaves_out_what_limits_it_with_a_node_down(zone, stopped):
    limits = LoadLimits(scope=LoadScope(), limits={N_MINUS_1: NODE_DOWN, ZONE_DOWN: zone}, coverage=1.0)
    assert (list_stopped_workloads(limits, ZONE_DOWN), list_stopped_workloads(limits, N_MINUS_1)) == (stopped, [])


@pytest.mark.parametrize(
    ("causes", "name"),
    [
        ([shortage()], "CPU limits of shop/web"),
        ([shortage(), shortage("cart")], "CPU limits of shop/web, shop/cart"),
        ([shortage(), shortage("cart"), shortage("search")], "CPU limits of 3 workloads"),
        ([shortage(bottleneck=Bottleneck.QUOTA)], "CPU of shop/web at the quota"),
        ([shortage(resource=Resource.WORKERS, bottleneck=Bottleneck.QUOTA)], "concurrency limit of shop/web"),
        ([shortage(has_hot_pods=True)], "CPU of the busiest pod of shop/web"),
        ([shortage(resource=Resource.CONNECTION_POOL, place="shop/db")], "connection pool of shop/web to shop/db"),
        (
            [shortage(resource=Resource.CONNECTION_POOL, place="shop/postgres-primary-pooler")],
            "connection pool of web to postgres-primary-pooler",
        ),
    ],
)
def test_the_name_of_a_limit(causes, name):
    assert name_limit(limit_row(2.0, causes=causes)) == name


@pytest.mark.parametrize(
    ("objectives", "factor"),
    [
        ([objective(None)], None),
        ([objective(0.99)], None),
        ([objective(1.0)], 1.0),
        ([objective(2.0)], None),
        ([objective(1.5, is_lower_bound=True)], None),
        ([objective(1.8), objective(1.6)], 1.6),
        ([objective(1.8, failure="node")], None),
        ([objective(1.4, failure="node")], 1.4),
    ],
)
def test_an_objective_binds_if_it_holds_today_and_ends_before_an_overload(objectives, factor):
    binding = find_binding_objective(load(2.0, 1.5, objectives=objectives))
    assert (binding and binding.factor) == factor


@pytest.mark.parametrize(
    ("objectives", "words"),
    [
        ([objective(3.0), objective(1.0)], "holds up to 1 times the load."),
        ([objective(0.5, Status.VIOLATED, cause=shortage())], "is missed: 500ms, limited by CPU limits of shop/web."),
        ([objective(0.9, Status.UNDECIDED)], "is undecided"),
        ([objective(None)], "is met"),
    ],
)
def test_the_worst_objective_is_described(objectives, words):
    [sentence] = describe_objective(load(objectives=objectives))
    assert words in sentence


@pytest.mark.parametrize(
    ("node_down", "fields", "situation", "carried", "tone"),
    [
        (1.0, {}, "worst node down", "1 times", ""),
        (0.5, {}, "worst node down", "50%", "bad"),
        (limit(0.5, recovered=limit(1.0)), {}, "worst node down", "50% until pods are replaced", "bad"),
        (
            limit(1.5, interrupted=frozenset({DATABASE})),
            {},
            "worst node down",
            "1.5 times, but shop/db is down at least until pods are replaced",
            "",
        ),
        (0.0, {}, "worst node down", "shop/web can serve none; the rest is not checked", "bad"),
        (1.5, {"outages": [outage()]}, "a different node down", "1.5 times", ""),
        (LoadLimit(factor=0.0), {"outages": [outage()]}, "worst node down", "none", "bad"),
        (
            limit(1.5, stranded=frozenset({DATABASE})),
            {},
            "worst node down",
            "shop/db is down; 1.5 times for the rest",
            "",
        ),
    ],
)
def test_the_load_with_a_node_down(node_down, fields, situation, carried, tone):
    now, cells = summary_grid(build_result(), load(2.0, node_down, **fields)).rows
    assert (now[0].text, cells[0].text, cells[1].text, cells[1].tone) == ("no node fails", situation, carried, tone)


@pytest.mark.parametrize(
    ("rows", "text"),
    [
        (fits(), "3"),
        (fits(5, None), "none"),
        (fits(5, 0, **WEBHOOK_DOWN), "none"),
        (fits(pending=1), "3, but 1 existing pod cannot be rescheduled"),
    ],
)
def test_the_pods_beside_the_load(rows, text):
    grid = summary_grid(build_result(rows), load(2.0, 1.5, 1.2))
    assert [cells[3].text for cells in grid.rows] == ["5", text, "not checked"]


def test_a_tight_quota_qualifies_the_pods_that_fit():
    result = build_result(tight_quotas=TIGHT_QUOTAS.build([TightQuotaRow("shop", "team", "pods", 80.0, 4)]))
    assert summary_grid(result, load()).rows[0][3].text == "5, but a quota allows 4 in shop"


def test_the_main_limits_include_the_lowest_after_a_failure_and_the_objectives():
    rows = [limit_row(2.0, 1.8), limit_row(3.0, 2.8), limit_row(4.0, 3.8), limit_row(5.0, 1.5)]
    grid = limits_grid(load(2.0, 1.5, rows=rows, objectives=[objective(3.0), objective(1.2, failure="node")]))
    factors = [tuple(cell.text.removesuffix(" times") for cell in cells[2:4]) for cells in grid.rows]
    assert factors == [("–", "1.2"), ("2", "1.8"), ("3", "–"), ("3", "2.8"), ("5", "1.5"), ("4", "3.8")]
    assert grid.minor_rows == 1


@pytest.mark.parametrize(
    ("cause", "rows", "sentences"),
    [
        (shortage(), [limit_row(2.0)], "At today's load with all nodes up, a pod uses 50% of the CPU limit."),
        (shortage("cart"), [limit_row(2.0)], "At that load, a pod runs out of the CPU limit."),
        (
            shortage(bottleneck=Bottleneck.NODES, is_down=True),
            [limit_row(2.0)],
            "It has no running pod. No node has capacity for further pods.",
        ),
    ],
)
def test_a_limit_is_explained_by_its_own_row(cause, rows, sentences):
    assert explain_limit(load(rows=rows), FirstLimit("now", limit(2.0, cause)), None) == sentences
