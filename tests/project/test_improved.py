"""The bundled ``gx/improved`` meets its goals, ``gx`` misses each of them, and the case study quotes both."""

import math
from dataclasses import replace
from functools import cache

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.fabric.backlog import STALLED
from gxsim.util.units import approximate_duration
from tests.support.answers import screen
from tests.support.loading import scenario_case
from tests.support.paths import ROOT

DESIGNS = ("gx", "gx/improved")
SERVERS = ("srv1089618", "srv1089624", "srv1092158")
NODES = (*SERVERS, "srv1117946")
RECOVERY_S = 120.0
ROUTED_PERCENT = 92.0  # the other requests go to Services that have no workload in either design
SAMPLING_PERCENT = 5.0  # rate limiting, and the noise of one reporting interval


def assert_quoted(label: str, before: object, after: object) -> None:
    """Assert that the comparison in the case study has this row."""
    assert f"| {label} | {before} | {after} |" in (ROOT / "docs/fabric/gx-case-study.md").read_text(encoding="utf-8")


@cache
def fail_node(design: str, node: str) -> Result:
    """Run the Scenario ``gx/improved-node-loss`` on the cluster *design*, with *node* as the failed node."""
    scenario = scenario_case("gx/improved-node-loss").scenario
    (fault,) = scenario.faults
    fault = replace(fault, selector=replace(fault.selector, nodes=(node,)))
    return simulate(replace(scenario_case(design), scenario=replace(scenario, faults=(fault,))))


@cache
def lose_node(design: str, node: str):
    return gxsim.lose(scenario_case(design), node, advise=False)


def request_recovery_s(result: Result) -> float:
    """Return the time from the failure until the last interval in which requests fail."""
    intervals = (row for row in result.tables["traffic_over_time"].rows() if row["population"] == "all")
    ends_s = [
        row["to_s"] for row in intervals if row["rate"] and row["answered_percent"] < ROUTED_PERCENT - SAMPLING_PERCENT
    ]
    failed_s = result.case.scenario.faults[0].at_s
    return max(ends_s, default=failed_s) - failed_s


@pytest.mark.slow
def test_both_designs_have_the_same_nodes_and_assumptions() -> None:
    before, after = scenario_case("gx"), scenario_case("gx/improved")
    assert [(node.name, node.allocatable) for node in after.cluster.nodes] == [
        (node.name, node.allocatable) for node in before.cluster.nodes
    ]
    redesigned = ("name", "dns", "ledgers", "growth", "backups", "stores")
    assert replace(after.model, **{name: getattr(before.model, name) for name in redesigned}) == before.model
    deployed = [entry for entry in before.model.growth if entry.namespace in before.cluster.namespaces]
    assert [replace(entry, ordinal=None) for entry in deployed] == list(after.model.growth)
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
def test_the_case_study_quotes_the_downtime() -> None:
    result = fail_node("gx/improved", SERVERS[0])
    (requests,) = (impact for impact in result.impacts if impact.effect is Effect.REQUESTS_FAIL)
    (channel,) = (impact for impact in result.impacts if impact.object.kind == "Channel")
    assert requests.downtime_s == pytest.approx(request_recovery_s(result), abs=10)
    assert channel.downtime_s == pytest.approx(result.ledgers[0].longest_pause(STALLED).duration_s, abs=0.5)
    assert f"fail for {approximate_duration(requests.downtime_s)} (assumed rate); channel mainnet stalls" in screen(
        result
    )
    assert_quoted("**Downtime** of requests", "until repair", f"{5 * round(requests.downtime_s / 5)} s")
    assert_quoted("Downtime of the ledger", "until repair", f"up to {5 * round(channel.downtime_s / 5)} s")


@pytest.mark.slow
@pytest.mark.parametrize("node", SERVERS)
def test_lose_promises_no_shorter_stall_than_the_ledger_has(node: str) -> None:
    (channel,) = (impact for impact in lose_node("gx/improved", node).impacts if impact.object.kind == "Channel")
    assert fail_node("gx/improved", node).ledgers[0].longest_pause(STALLED).duration_s <= max(channel.downtimes_s)


@pytest.mark.slow
def test_the_case_study_quotes_the_data_loss() -> None:
    tables = (lose_node(design, SERVERS[0]).tables["data_recovery"] for design in DESIGNS)
    before, after = ({row["workload"]: row["writes_lost_s"] for row in table.rows()} for table in tables)
    for store in ("backend-mainnet/postgres", "backend-mainnet/redis"):
        assert before[store] == math.inf
        assert_quoted("**Data loss** of PostgreSQL and Redis", "everything", f"{after[store]:.0f} s")
    assert_quoted(
        "Data loss of the root CA", *(f"{lost_s['fabric/ca-root'] / 3600:.0f} h" for lost_s in (before, after))
    )


@pytest.mark.slow
def test_the_case_study_quotes_the_commit_latency() -> None:
    limits = (row for design in DESIGNS for row in fail_node(design, SERVERS[0]).tables["ledger_limit"].rows())
    assert_quoted(
        "**Latency** of a commit, mean",
        *(f"{row['low_latency_s']:.1f} to {row['high_latency_s']:.1f} s" for row in limits),
    )


@pytest.mark.slow
def test_every_drain_finishes_only_in_the_improved_design() -> None:
    before, after = (
        [node for node in NODES if not gxsim.drain(case, node, with_range=False, advise=False).done]
        for case in map(scenario_case, DESIGNS)
    )
    assert after == []
    assert_quoted("Nodes whose drain is blocked", len(before), len(after))


@pytest.mark.slow
def test_the_disks_last_three_years_only_in_the_improved_design() -> None:
    before_days, after_days = (
        min(disk["p50_full_days"] for disk in gxsim.forecast(case).tables["disks"].rows() if disk["name"] in NODES)
        for case in map(scenario_case, DESIGNS)
    )
    assert after_days == math.inf
    assert_quoted("First full disk, at the median", f"{before_days / 30.44:.0f} months", "after 3 years")


@pytest.mark.slow
def test_the_case_study_quotes_the_latency_by_region() -> None:
    cells: dict[str, list[str]] = {}
    for case in map(scenario_case, DESIGNS):
        result = gxsim.paths(replace(case, scenario=replace(case.scenario, horizon_s=1800.0)), advise=False)
        for row in result.tables["paths"].where(lambda row: row["path"] == "all").rows():
            cells.setdefault(row["population"], []).append(f"{1000 * row['p50_s']:.0f}, {1000 * row['p99_s']:.0f} ms")
    assert_quoted("Latency in Asia, median and p99", *cells["asia"])
    assert_quoted("Latency in EMEA", *cells["emea"])
    assert_quoted("Latency in the Americas", *cells["americas"])


@pytest.mark.slow
def test_the_case_study_quotes_the_load_headroom() -> None:
    loads = [gxsim.headroom(scenario_case(design)).load for design in DESIGNS]
    stops = (sum(outage.is_total for outage in load.list_stops("n-1")) for load in loads)
    assert list(stops) == [1, 0]
    assert [load.limits["now"].factor for load in loads] == [1.42, 1.43]
    factors = (f"{load.limits['n-1'].factor:.2f}x" for load in loads)
    assert_quoted("**Headroom** with another node down, at the assumed usage", *factors)


@pytest.mark.slow
def test_lose_says_that_dns_caches_prolong_the_outage() -> None:
    assert "DNS caches still name the failed node" in screen(lose_node("gx/improved", SERVERS[1]))


@pytest.mark.slow
def test_the_advice_knows_what_is_redundant_already() -> None:
    options = " ".join(gxsim.lose(scenario_case("gx/improved"), SERVERS[0]).tables["fixes"].columns["options"])
    assert "postgres-primary" not in options  # it fails over
    assert "couchdb-peer0-org1" not in options  # it has only lost redundancy
