"""The table that compares a cluster with and without its plan."""

from types import SimpleNamespace

import pytest

from gxsim.analysis.fixes.advice.whole_plan import Standings
from gxsim.report.common.plan_file import tabulate_standings


def standing(cost_per_month):
    totals = SimpleNamespace(nodes=3, cost_per_month=cost_per_month, currency="USD")
    applications = SimpleNamespace(failing_applications=())
    return SimpleNamespace(totals=totals, down_until_repair=(), has_targets=False, without_users=lambda: applications)


@pytest.mark.parametrize(("costs", "last_cell"), [((None, None, None), "3"), ((200, 200, None), "200 USD")])
def test_costs_have_a_column_only_if_one_is_known(costs, last_cell):
    grid = tabulate_standings(Standings(*map(standing, costs)))
    assert (grid.rows[0][-1].text, len(grid.rows[0])) == (last_cell, len(grid.columns))
