"""The decisions that ``Headroom`` derives from its counts, and the rows that hold those counts."""

from collections import Counter

import numpy as np
import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.copies.free_capacity import SEARCH_LIMIT, Capacity
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.capacity.load.load_basis import LoadBasis
from gxsim.analysis.capacity.pending_pods import PendingCounts, tabulate_pending
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fit.placement.memory_pressure import FullNode
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand
from gxsim.analysis.fixes.remediation.propose import propose_control_plane
from gxsim.commands.capacity.headroom.pool_limits import Bound, PoolHeadroom
from gxsim.commands.capacity.headroom.result import build_fits_table
from gxsim.commands.capacity.headroom.situations import Situation, WorstCase, record_worst_case
from gxsim.model.k8s.fit_error import Constraint, Violation
from gxsim.simulation.results.overloads import Bottleneck
from tests.support.cases.headroom import (
    BY_USAGE,
    CONTROL_PLANE_DOWN,
    GROWING_POOL,
    QUOTA,
    WEBHOOK_DOWN,
    build_result,
    fits,
    hpas,
    limit,
    load,
    objective,
    pending_pods,
    placed,
    shortage,
)

UNKNOWN_POOL = {"at_pool_limits": PoolHeadroom(0, 0, Bound.UNKNOWN)}
HAS_FIX = {"pending_fix": propose_control_plane()}


def capacity(count, **fields):
    return Capacity(fits=count, by_node=np.zeros(2, np.int64), codes=np.full(2, -1), **fields)


@pytest.mark.parametrize(
    ("rows", "fields", "harm"),
    [
        (fits(1, 1), {}, Verdict.OK),
        (fits(1, 0), {}, Verdict.WARNING),
        (fits(0, 0), {}, Verdict.AT_RISK),
        (fits(5, None), {}, Verdict.AT_RISK),
        (fits(pending=1), {}, Verdict.AT_RISK),
        (fits(pending=1), {"movable_pending": {"requests": 0}}, Verdict.OK),
        (fits(5, 0, **WEBHOOK_DOWN), {}, Verdict.AT_RISK),
        (fits(5, 0, now_fields=QUOTA), {}, Verdict.OK),
        (fits() + fits(0, 0, "usage"), {}, Verdict.WARNING),
        (fits() + fits(0, 0, "volumes"), {}, Verdict.WARNING),
        (fits() + fits(1, 0, "usage"), {}, Verdict.OK),
        (fits() + fits(0, 0, "usage"), BY_USAGE, Verdict.AT_RISK),
        (fits(0, 0) + fits(counting="usage"), BY_USAGE, Verdict.OK),
        (fits(), BY_USAGE, Verdict.UNKNOWN),
        (fits(), {"has_unknown_nodes": True}, Verdict.UNKNOWN),
        (fits(), {"autoscalers": hpas(10)}, Verdict.OK),
        (fits(), {"autoscalers": hpas(9)}, Verdict.WARNING),
        (fits(), {"autoscalers": hpas(9), "namespace": "other"}, Verdict.OK),
        (fits(), GROWING_POOL, Verdict.OK),
        (fits(0, 0), GROWING_POOL, Verdict.WARNING),
        (fits(0, 0), UNKNOWN_POOL, Verdict.UNKNOWN),
        (fits(0, 0), {"at_pool_limits": PoolHeadroom(0, 0)}, Verdict.AT_RISK),
        (fits(5, 0, **CONTROL_PLANE_DOWN), GROWING_POOL, Verdict.AT_RISK),
        (fits(0, 0) + fits(0, 0, "usage"), GROWING_POOL | BY_USAGE, Verdict.AT_RISK),
        (fits(), {"full_nodes": (FullNode("a", 0.95, None),)}, Verdict.WARNING),
        (fits(), {"added": AddedDemand(replicas=1, stand_ins=0, caps=(), quotas={}, quota_usage={})}, Verdict.OK),
        (
            fits(),
            {"added": AddedDemand(replicas=1, stand_ins=0, caps=(), quotas={"shop/team": {}}, quota_usage={})},
            Verdict.AT_RISK,
        ),
        (fits(), {"load": load(1.2)}, Verdict.OK),
        (fits(), {"load": load(0.9)}, Verdict.DEGRADED),
        (fits(), {"load": load(0.9, coverage=0.5)}, Verdict.WARNING),
        (fits(0, 0), {"load": load(1.2)}, Verdict.AT_RISK),
    ],
)
def test_harm(rows, fields, harm):
    assert build_result(rows, **fields).harm is harm


@pytest.mark.parametrize(
    ("kind", "fields", "harm", "needs_nodes"),
    [
        ("waiting", {}, Verdict.AT_RISK, True),
        ("waiting", GROWING_POOL, Verdict.WARNING, True),
        ("stuck", {}, Verdict.WARNING, False),
    ],
)
def test_pods_that_are_pending_today(kind, fields, harm, needs_nodes):
    result = build_result(**{kind: pending_pods()}, **fields)
    assert (result.harm, result.harm_of_headroom, result.needs_nodes) == (harm, Verdict.OK, needs_nodes)


@pytest.mark.parametrize(
    ("rows", "fields", "lacks_capacity"),
    [
        (fits(1, 1), {}, False),
        (fits(1, 0), {}, True),
        (fits(1, None), {}, True),
        (fits(pending=1), {}, True),
        (fits(0, 0, now_fields=QUOTA), {}, False),
        (fits(1, 0), {"has_unknown_nodes": True}, False),
        (fits(1, 0), GROWING_POOL, False),
        (fits(1, 0), GROWING_POOL | BY_USAGE, True),
        (fits(1, 0), HAS_FIX, False),
        (fits(1, 0), HAS_FIX | {"is_of_tenant": True}, True),
        (fits(1, None), HAS_FIX | {"is_of_tenant": True}, True),
        (fits(1, 1, pending=1), HAS_FIX | {"is_of_tenant": True}, False),
    ],
)
def test_lack_of_capacity(rows, fields, lacks_capacity):
    assert build_result(rows, **fields).lacks_capacity == lacks_capacity


@pytest.mark.parametrize(
    ("constraints", "is_blocked"),
    [((), True), ((Constraint.HOST_PORT,), True), ((Constraint.HOST_PORT, Constraint.RESOURCE), False)],
)
def test_rules_block_copies_only_if_they_exclude_every_candidate(constraints, is_blocked):
    violations = {node: (Violation(constraint),) for node, constraint in zip("ab", constraints, strict=False)}
    assert build_result(violations=violations, candidate_nodes=frozenset(violations)).is_blocked_by_rules == is_blocked


@pytest.mark.parametrize(
    ("by_requests", "by_usage", "by_disk", "exhausted"),
    [(5, 1, 1, []), (5, 0, 1, ["usage"]), (5, None, 0, ["volumes"]), (0, 0, 0, [])],
)
def test_exhausted_measures(by_requests, by_usage, by_disk, exhausted):
    rows = fits(by_requests) + fits(by_usage, None, "usage") + fits(by_disk, None, "volumes")
    assert build_result(rows).exhausted_measures == exhausted


@pytest.mark.parametrize(
    ("fields", "situation"),
    [
        ({}, None),
        ({"load": load(2.0, 1.0)}, "now"),
        ({"load": load(2.0, 0.99)}, "n-1"),
        ({"load": load(0.9, 0.5)}, "now"),
        ({"load": load(1.0, 0.5)}, "n-1"),
        ({"load": load(2.0, limit(0.5, recovered=limit(1.0)), 0.9)}, "zone"),
        ({"load": load(2.0, limit(0.5, recovered=limit(1.0)), limit(0.7, recovered=limit(1.5)))}, "n-1"),
        ({"load": load(stops_all_requests=True)}, None),
        ({"load": load(coverage=0.5)}, None),
        ({"load": load(coverage=0.5, basis=LoadBasis(has_rates=True))}, "now"),
        ({"load": load(), **BY_USAGE}, None),
    ],
)
def test_first_limit(fields, situation):
    first = build_result(**fields).first_limit
    assert (first and first.situation) == situation


@pytest.mark.parametrize(
    ("causes", "situation"),
    [
        ([shortage(bottleneck=Bottleneck.NODES)], "now"),
        ([shortage()], "n-1"),
        ([shortage("cart", bottleneck=Bottleneck.NODES)], "n-1"),
        ([shortage(bottleneck=Bottleneck.NODES), shortage("cart")], "n-1"),
    ],
)
def test_an_overload_that_only_follows_from_pending_pods_is_not_the_first_limit(causes, situation):
    pending = tabulate_pending([PendingCounts("a", Counter({"shop/web": 1}))])
    assert build_result(load=load(2.0, limit(0.5, *causes)), pending_pods=pending).first_limit.situation == situation


@pytest.mark.parametrize(
    ("objectives", "factor"),
    [
        ([objective(2.0)], None),
        ([objective(0.3, Status.UNDECIDED), objective(0.8, Status.VIOLATED)], 0.8),
        ([objective(0.8, Status.VIOLATED), objective(0.5, Status.VIOLATED)], 0.5),
    ],
)
def test_missed_objective(objectives, factor):
    missed = build_result(load=load(objectives=objectives)).missed_objective
    assert (missed and missed.factor) == factor


@pytest.mark.parametrize(
    ("name", "failed_nodes", "count", "recorded"),
    [("n-1", (0,), 4, 4), ("n-1", (0,), 6, 5), ("peak", (), 6, 6)],
)
def test_a_failure_never_adds_headroom(name, failed_nodes, count, recorded):
    worst = {}
    record_worst_case(worst, "requests", Situation(name="now", capacities=()), capacity(5))
    record_worst_case(
        worst, "requests", Situation(name=name, capacities=(), failed_nodes=failed_nodes), capacity(count)
    )
    assert worst["requests", name].capacity.fits == recorded


@pytest.mark.parametrize(
    ("counts", "unplaced", "worst_node", "stranding"),
    [((3, 2), (0, 0), 1, ()), ((2, 2), (1, 1), 0, (0,)), ((0, 3), (1, 2), 0, (1,))],
)
def test_the_first_of_the_worst_failures_is_kept(counts, unplaced, worst_node, stranding):
    worst = WorstCase()
    for node, (count, pods) in enumerate(zip(counts, unplaced, strict=True)):
        situation = Situation(
            name="n-1", capacities=(), failed_nodes=(node,), pending=pods, unplaced=+Counter(web=pods)
        )
        worst.update(situation, capacity(count))
    assert (worst.failed_nodes, worst.stranding_nodes) == ((worst_node,), stranding)
    assert (worst.max_fits, worst.pending, len(worst.unplaced)) == (max(counts), max(unplaced), 2 if stranding else 0)


@pytest.mark.parametrize(
    ("outcome", "failures", "expected"),
    [
        ({}, {}, {"fits": 3, "worst_loss": "a", "losses_asked": 2, "losses": 2, "bound_fits": None}),
        ({"max_fits": 3}, {}, {"worst_loss": "any"}),
        ({"max_fits": 3, "checked": 1}, {}, {"worst_loss": "a"}),
        ({"is_unknown": True}, {}, {"fits": None, "worst_loss": ""}),
        ({}, {"bounded": {(1,): 2}}, {"fits": 3, "losses_bounded": 1, "bound_fits": 2}),
        ({}, {"bounded": {(1,): 4}}, {"bound_fits": 3}),
        (
            {},
            {"control_plane_down": [(1,)], "webhook_down": [(0,)], "why": "down"},
            {"fits": 0, "worst_loss": "b", "other_fits": 3, "other_worst_loss": "a"},
        ),
        ({}, {"webhook_down": [(1,)], "why": "down"}, {"fits": 0, "worst_loss": "b", "losses_of_webhooks": 1}),
    ],
)
def test_the_row_for_a_node_failure(outcome, failures, expected):
    fields = {"capacity": capacity(3), "failed_nodes": (0,), "checked": 2, "max_fits": 4} | outcome
    cases = FailureCases(size=1, schedulable=[(0,), (1,)], **failures)
    table = build_fits_table(placed().state, {("requests", "n-1"): WorstCase(**fields)}, [cases], None, has_p95=False)
    [row] = (row for row in table.rows() if (row["counting"], row["situation"]) == ("requests", "n-1"))
    assert {column: row[column] for column in expected} == expected


@pytest.mark.parametrize(
    ("bound", "expected"),
    [
        (Bound.EXACT, (7, False, "")),
        (Bound.SEARCH_LIMIT, (7, True, SEARCH_LIMIT)),
        (Bound.UNLIMITED, (7, True, "no pool limit")),
        (Bound.UNKNOWN, (None, False, "")),
    ],
)
def test_the_row_at_the_limits_of_pools(bound, expected):
    row = build_fits_table(placed().state, {}, [], PoolHeadroom(7, 1, bound), has_p95=False).records()[-1]
    assert (row.fits, row.limited, row.binds) == expected


@pytest.mark.parametrize(
    ("recorded", "has_p95", "expected"),
    [
        ([], False, []),
        ([], True, [("p95", "now")]),
        ([("quota", "peak"), ("preemption", "now")], False, [("preemption", "now"), ("quota", "peak")]),
    ],
)
def test_optional_measures_get_a_row_only_where_they_apply(recorded, has_p95, expected):
    worst = {key: WorstCase(capacity(1)) for key in recorded}
    rows = build_fits_table(placed().state, worst, [], None, has_p95=has_p95).records()
    assert [(row.counting, row.situation) for row in rows if row.counting in ("p95", "quota", "preemption")] == expected
