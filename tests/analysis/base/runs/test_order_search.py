"""How many orders of pods are tried."""

import pytest

from gxsim.analysis.base.runs.order_search import MAX_RUNS, MIN_RUNS, OrderSearch, create_order_budget
from gxsim.analysis.base.runs.work_budget import BRIEF_WORK, ORDERS_WORK, VERDICT_FACTOR, WorkBudget


def search_orders(limit=10_000, *, tight=(), differing=(), decides_verdict=True):
    search = OrderSearch(WorkBudget(limit), 10, decides_verdict=decides_verdict)
    search.record(0 in differing, is_tight=0 in tight)
    for order in search:
        search.record(order in differing, is_tight=order in tight)
    return search.runs, search.is_cut_short


def test_a_few_agreeing_orders_suffice_if_none_is_tight():
    assert search_orders() == (MIN_RUNS, False)


@pytest.mark.parametrize("order", [0, MIN_RUNS - 1])
def test_agreeing_orders_do_not_end_the_search_after_a_tight_one(order):
    assert search_orders(tight=[order]) == (MAX_RUNS, False)


@pytest.mark.parametrize(("differing", "runs"), [((), MIN_RUNS), ((2,), MAX_RUNS)])
def test_a_search_that_trusts_agreement_stops_only_if_the_orders_agree_and_says_so(differing, runs):
    search = OrderSearch(WorkBudget(10_000), 10, trusts_agreement=True)
    search.record(False, is_tight=True)
    for order in search:
        search.record(order in differing, is_tight=True)
    assert (search.runs, len(search.list_notes())) == (runs, runs == MIN_RUNS)


def test_another_outcome_prolongs_the_search():
    assert search_orders(differing=[2]) == (MAX_RUNS, False)


@pytest.mark.parametrize(
    ("limit", "tight", "decides_verdict", "runs"),
    [
        (0, [0], True, MIN_RUNS),
        (0, [0], False, 1),
        (0, [], True, 1),
        (20, [0], False, 3),
        (20, [0], True, 1 + 2 * VERDICT_FACTOR),
    ],
)
def test_the_budget_ends_the_search_later_if_it_decides_the_verdict(limit, tight, decides_verdict, runs):
    assert search_orders(limit, tight=tight, decides_verdict=decides_verdict) == (runs, True)


@pytest.mark.parametrize(
    ("run_work", "is_brief", "limit"),
    [
        (ORDERS_WORK // MAX_RUNS, True, ORDERS_WORK),
        (ORDERS_WORK // MAX_RUNS + 1, True, BRIEF_WORK),
        (ORDERS_WORK // MAX_RUNS + 1, False, ORDERS_WORK),
    ],
)
def test_a_brief_answer_pays_for_all_orders_or_hardly_any(run_work, is_brief, limit):
    assert create_order_budget(run_work, is_brief=is_brief).limit == limit
