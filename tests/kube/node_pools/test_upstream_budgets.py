"""Node budgets give the results of Karpenter's pkg/apis/v1/nodepool_budgets_test.go. Each case names its original."""

import math
from dataclasses import replace
from datetime import datetime

import pytest

from gxsim.kube.node_pools.disruption import DRIFTED, EMPTY, UNDERUTILIZED, allowed_disruptions, remaining_disruptions
from gxsim.model.k8s.node_pool import NodeBudget
from tests.support.fake_cloud import karpenter_node, karpenter_pool, load_state

THURSDAY, SUNDAY = "2000-06-15T12:30:30Z", "2024-01-07T00:00:00Z"
REASONS = EMPTY, DRIFTED, UNDERUTILIZED


def budget(nodes, *reasons, schedule="* * * * *", hours=1.0):
    return NodeBudget(nodes=nodes, reasons=reasons, schedule=schedule, duration_s=3600 * hours)


def allowed(budgets, reason=EMPTY, at=THURSDAY):
    return allowed_disruptions(budgets, reason, 100, at and datetime.fromisoformat(at).timestamp())


GENERAL = [budget(10), budget(100), budget("100%")]
SPECIFIC = [budget(15, DRIFTED, UNDERUTILIZED), budget(5, DRIFTED)]
WEEKLY_STOP = budget(0, *REASONS, schedule="@weekly")


def yearly(budgets):
    return [replace(entry, schedule="@yearly") for entry in budgets]


BY_REASON = {
    "should return 0 for all reasons if a budget is active for all reasons": (
        [*GENERAL, budget(0, *REASONS)],
        [0, 0, 0],
    ),
    "should return MaxInt32 for all reasons when there are no active budgets": (
        yearly(GENERAL + SPECIFIC),
        3 * [math.inf],
    ),
    "should ignore reason-defined budgets when inactive": ([*GENERAL, *yearly(SPECIFIC), WEEKLY_STOP], [10, 10, 10]),
    "should return the budget for all disruption reasons when undefined": (GENERAL[:1], [10, 10, 10]),
    "should get the minimum budget for each reason": ([*GENERAL, *SPECIFIC, WEEKLY_STOP, budget(4, EMPTY)], [4, 5, 10]),
    "should return zero values if a schedule is invalid": ([budget(10, schedule="@wrongly")], [0, 0, 0]),
    "should return the string value when a budget is active": ([budget("100%")], [100, 100, 100]),
}


@pytest.mark.parametrize("name", BY_REASON)
def test_allowed_disruptions(name):
    budgets, expected = BY_REASON[name]
    assert [allowed(budgets, reason) for reason in REASONS] == expected


SCHEDULES = {
    "should always consider a schedule and time in UTC": ("@daily", 0.5, "2000-05-31T00:00:00+01:00", False),
    "should return that a schedule is active when schedule and duration are nil": ("", 0, THURSDAY, True),
    "is active when the schedule hit is in the middle of the duration": ("@yearly", 24, "2001-01-01T12:00:00Z", True),
    "is active when the duration is longer than the recurrence": ("@daily", 48, SUNDAY, True),
    "is inactive when the schedule hit is after the duration": ("30 6 * * SUN", 6, SUNDAY, False),
}


@pytest.mark.parametrize("name", SCHEDULES)
def test_schedules(name):
    schedule, hours, at, is_active = SCHEDULES[name]
    assert allowed([budget(7, schedule=schedule, hours=hours)], at=at) == (7 if is_active else math.inf)


@pytest.mark.parametrize(
    ("schedule", "hours", "expected"), [("@daily", 24, 0), ("@daily", 23, math.inf), ("0 0 * * mon-fri", 24, math.inf)]
)
def test_without_a_time_only_permanent_budgets_apply(schedule, hours, expected):
    assert allowed([budget(0, schedule=schedule, hours=hours)], at=None) == expected


@pytest.mark.parametrize(("nodes", "unready", "expected"), [("30%", 0, 3), ("11%", 0, 2), ("30%", 2, 1), ("10%", 2, 0)])
def test_percentages_round_up_and_unready_nodes_count(tmp_path, nodes, unready, expected):
    """The first case is "should only allow 3 empty nodes to be disrupted" in consolidation_test.go."""
    pool = karpenter_pool(disruption={"budgets": (NodeBudget(nodes=nodes),)})
    state = load_state(tmp_path, [karpenter_node(f"n{row}", ready=row >= unready) for row in range(10)], pool)
    assert remaining_disruptions(state, pool, EMPTY, None) == expected
