"""The table of a plan agrees with its headline, and its periods do not overlap."""

from types import SimpleNamespace

import pytest

import gxsim
from gxsim.commands.capacity.forecast.plan.steps import StepKind
from gxsim.commands.capacity.forecast.report.budget import plan_headline
from gxsim.commands.capacity.forecast.report.plan import join_overlapping, plan_grid
from gxsim.loader.nodes.prices import format_money
from tests.support.builders import deployment, node, write_yaml


def priced_node(name, pool, cpu, price):
    return node(name, cpu=cpu, labels={"pool": pool}, metadata={"annotations": {"gxsim/price": price}})


@pytest.mark.slow
def test_a_step_at_the_horizon_gives_the_table_and_the_headline_the_same_final_bill(tmp_path):
    objects = [priced_node("a", "a", "2", "0.1USD"), priced_node("b", "b", "8", "0.5USD")]
    for pool, replicas in (("a", 4), ("b", 8)):
        objects.append(deployment(f"shop/{pool}", replicas, cpu="500m", pod_spec={"nodeSelector": {"pool": pool}}))
    path = write_yaml(tmp_path / "c.yaml", objects)
    result = gxsim.forecast(path, growth="10%/month", horizon_days="2y")
    plan = result.plan
    final = format_money(plan.bill_in(plan.months), "")
    assert plan.bill_in(plan.months) > plan.bill_in(plan.months - 1)
    assert f"to {final} USD a month" in plan_headline(plan, None)
    assert plan_grid(plan, None).rows[-1][-1].text == f"{final} USD"


@pytest.mark.parametrize(
    ("months", "periods"),
    [
        ([(26, 34), (25, 36), (13, 24)], [[(13, 24)], [(25, 36), (26, 34)]]),
        ([(3, 3), (3, 3), (4, 6)], [[(3, 3), (3, 3)], [(4, 6)]]),
        ([(0, 36), (12, 20)], [[(0, 36)], [(12, 20)]]),
    ],
)
def test_rows_that_overlap_share_a_period_unless_one_is_due_now(months, periods):
    groups = [[SimpleNamespace(kind=StepKind.NODES, nodes=1, month=month) for month in span] for span in months]
    assert [[(rows[0].month, rows[-1].month) for rows in period] for period in join_overlapping(groups)] == periods


def test_a_raise_keeps_its_own_month_among_nodes():
    nodes = [SimpleNamespace(kind=StepKind.NODES, nodes=1, month=month) for month in (19, 29)]
    quota = [SimpleNamespace(kind=StepKind.QUOTA, nodes=0, month=22)]
    assert join_overlapping([quota, nodes]) == [[nodes], [quota]]


@pytest.mark.parametrize(
    ("today", "new", "title"),
    [
        ("0.1USD", ",price=0.2USD", "Monthly bill"),
        ("", ",price=0.2USD", "Adds to monthly bill"),
        ("", "", "Total nodes"),
    ],
)
def test_the_last_column_is_as_much_of_the_bill_as_is_known(today, new, title):
    metadata = {"annotations": {"gxsim/price": today}} if today else None
    objects = [node("a", cpu="2", metadata=metadata), node("b", metadata=metadata), deployment("shop/web", 7, cpu="1")]
    result = gxsim.forecast(objects, growth="0%/month", horizon_days=31, shapes=f"cpu=4,memory=8Gi{new}")
    assert plan_grid(result.plan, None).columns[-1].title == title
