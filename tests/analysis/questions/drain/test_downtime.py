"""How the downtime of several simulations is merged into ranges."""

import math

import pytest

from gxsim.analysis.questions.drain.downtime import (
    DowntimeRange,
    QuorumDowntime,
    ServiceDowntime,
    widen_quorums,
    widen_services,
)
from gxsim.analysis.questions.drain.outages import build_services_table


def downtime(length_s, node="a"):
    return DowntimeRange(total_s=length_s, outages=1, fastest_s=length_s, slowest_s=length_s, all_nodes=(node,), runs=1)


def service(length_s, name="shop/web", is_certain=True):
    return ServiceDowntime(name=name, is_certain=is_certain, downtime=downtime(length_s))


@pytest.mark.parametrize(("is_run", "runs"), [(True, 2), (False, 1)])
def test_a_range_covers_both_simulations_and_only_seeds_count_as_runs(is_run, runs):
    merged = downtime(30).widen(downtime(10, "b"), is_run=is_run)
    assert (merged.total_s, merged.fastest_s, merged.slowest_s) == (30, 10, 30)
    assert (merged.all_nodes, merged.runs) == (("a", "b"), runs)


def test_an_outage_in_only_one_simulation_ranges_from_zero():
    merged = widen_services([service(5)], [service(40, "shop/db")], is_run=False)
    ranges = [(item.name, item.downtime.fastest_s, item.downtime.slowest_s) for item in merged]
    assert ranges == [("shop/db", 0, 40), ("shop/web", 0, 5)]
    assert merged[0].downtime.occurs


@pytest.mark.parametrize("step", [1, -1])
def test_time_at_risk_is_no_downtime(step):
    [merged] = widen_services(*[[service(20)], [service(90, is_certain=False)]][::step], is_run=True)
    assert (merged.is_certain, merged.downtime.slowest_s, merged.at_risk_s) == (True, 20, 90)


def test_a_quorum_that_holds_keeps_its_lowest_count():
    first, second = (QuorumDowntime(name="etcd", downtime=DowntimeRange(), fewest_up=up, lowest_up=up) for up in (4, 3))
    [merged] = widen_quorums([first], [second], is_run=True)
    assert (merged.fewest_up, merged.lowest_up, merged.downtime.occurs) == (4, 3, False)


def test_the_table_leaves_an_endless_time_empty():
    [row] = build_services_table(widen_services([service(20)], [service(math.inf)], is_run=True)).rows()
    assert (row["fastest_away_s"], row["slowest_away_s"]) == (20, math.inf)
