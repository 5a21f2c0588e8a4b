"""The bundled ``gx/improved`` meets the goals of the case study, and ``gx`` misses each of them."""

import math
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.remediation.fixes import ObjectionCode
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.scenario.simulate import simulate
from tests.support.answers import screen
from tests.support.loading import scenario_case

SERVERS = ("srv1089618", "srv1089624", "srv1092158")
NODES = (*SERVERS, "srv1117946")
RECOVERY_S = 120.0
ROUTED_PERCENT = 92.0  # the other requests go to Services that have no workload in either design
SAMPLING_PERCENT = 7.0  # rate limiting, and the noise of one reporting interval


def fail_node(design: str, node: str) -> Result:
    """Run the Scenario ``gx/improved-node-loss`` on the cluster *design*, with *node* as the failed node."""
    scenario = scenario_case("gx/improved-node-loss").scenario
    (fault,) = scenario.faults
    fault = replace(fault, selector=replace(fault.selector, nodes=(node,)))
    return simulate(replace(scenario_case(design), scenario=replace(scenario, faults=(fault,))))


def request_recovery_s(result: Result) -> float:
    """Return the time from the failure until the last interval in which the requests of any region fail."""
    intervals = (row for row in result.tables["traffic_over_time"].rows() if row["rate"])
    ends_s = [row["to_s"] for row in intervals if row["answered_percent"] < ROUTED_PERCENT - SAMPLING_PERCENT]
    failed_s = result.case.scenario.faults[0].at_s
    return max(ends_s, default=failed_s) - failed_s


def test_both_designs_have_the_same_nodes_and_assumptions() -> None:
    before, after = scenario_case("gx"), scenario_case("gx/improved")
    assert [(node.name, node.allocatable) for node in after.cluster.nodes] == [
        (node.name, node.allocatable) for node in before.cluster.nodes
    ]
    redesigned = ("name", "dns", "ledgers", "growth", "backups", "stores")
    assert replace(after.model, **{name: getattr(before.model, name) for name in redesigned}) == before.model
    assert [replace(entry, ordinal=None) for entry in before.model.growth] == list(after.model.growth)
    assert replace(after.model.ledgers[0], event_peer=before.model.ledgers[0].event_peer) == before.model.ledgers[0]


@pytest.mark.slow
@pytest.mark.parametrize("node", NODES)
def test_requests_and_writes_recover_within_two_minutes(node: str) -> None:
    result = fail_node("gx/improved", node)
    assert [verdict.expectation.text for verdict in result.verdicts if not verdict.holds or verdict.may_fail_s] == []
    assert request_recovery_s(result) <= RECOVERY_S
    assert all(pause["caught_up_s"] is not None for pause in result.tables["ledger_pauses"].rows())


@pytest.mark.slow
def test_the_documented_design_does_not_recover() -> None:
    result = fail_node("gx", SERVERS[0])
    assert [verdict.expectation.measure for verdict in result.verdicts if verdict.holds] in ([], ["missing"])
    assert request_recovery_s(result) > RECOVERY_S


@pytest.mark.slow
@pytest.mark.parametrize(("design", "blocked"), [("gx", SERVERS), ("gx/improved", ())])
def test_drains_finish_only_in_the_improved_design(design: str, blocked: tuple[str, ...]) -> None:
    drains = {node: gxsim.drain(scenario_case(design), node, with_range=False, advise=False) for node in NODES}
    assert tuple(node for node, drain in drains.items() if not drain.done) == blocked


@pytest.mark.slow
@pytest.mark.parametrize(("design", "full"), [("gx", ["srv1089618"]), ("gx/improved", [])])
def test_no_disk_fills_within_three_years_only_in_the_improved_design(design: str, full: list[str]) -> None:
    disks = gxsim.forecast(scenario_case(design), paths=300).tables["disks"].rows()
    assert [disk["name"] for disk in disks if disk["name"] in NODES and math.isfinite(disk["p50_full_days"])] == full


@pytest.mark.slow
def test_lose_says_that_dns_caches_prolong_the_outage() -> None:
    assert "caches add up to 1m" in screen(gxsim.lose(scenario_case("gx/improved"), SERVERS[1], advise=False))


@pytest.mark.slow
def test_the_advice_knows_what_is_redundant_already() -> None:
    plan = gxsim.lose(scenario_case("gx/improved"), SERVERS[0]).advice.plan
    obstacles = {entry.subject.name: entry.obstacle.code for entry in plan.advice if entry.obstacle}
    assert obstacles["backend-mainnet/postgres-primary"] is ObjectionCode.FAILS_OVER
    assert ObjectionCode.ONE_MEMBER in {decision.reason.code for decision in plan.decisions if decision.reason}
