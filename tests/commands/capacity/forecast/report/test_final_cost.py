"""The table of a plan ends at a higher monthly cost than its total includes, and the screen says why."""

import pytest

import gxsim
from gxsim.commands.capacity.forecast.report.budget import plan_headline
from gxsim.commands.capacity.forecast.report.plan import plan_grid
from gxsim.loader.nodes.prices import format_money
from tests.support.answers import screen, unwrapped
from tests.support.builders import deployment, node, write_yaml


def priced_node(name, pool, cpu, price):
    return node(name, cpu=cpu, labels={"pool": pool}, metadata={"annotations": {"gxsim/price": price}})


@pytest.mark.slow
def test_a_step_at_the_horizon_is_in_the_table_but_not_in_the_total(tmp_path):
    objects = [priced_node("a", "a", "2", "0.1USD"), priced_node("b", "b", "8", "0.5USD")]
    for pool, replicas in (("a", 4), ("b", 8)):
        objects.append(deployment(f"shop/{pool}", replicas, cpu="500m", pod_spec={"nodeSelector": {"pool": pool}}))
    path = write_yaml(tmp_path / "c.yaml", objects)
    result = gxsim.forecast(path, growth="10%/month", horizon_days="2y")
    plan = result.plan
    final = format_money(plan.bill_in(plan.months), "")
    assert plan.bill_in(plan.months) > plan.bill_in(plan.months - 1)
    assert f"to {format_money(plan.bill_in(plan.months - 1), 'USD')} a month" in plan_headline(plan, None)
    assert f"leaves out the final bill of {final} USD" in unwrapped(screen(result))
    assert plan_grid(plan, None).rows[-1][-1].text == f"{final} USD"
