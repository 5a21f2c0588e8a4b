"""Reserves with their exceptions, and the removals that they forbid."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.reserves import RemovalGuard, Reserves
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.commands.report.render import render
from tests.support import builders as b

ONE_ZONE = [b.node("large", cpu="8", zone="a"), b.node("small", cpu="2", zone="a"), b.node("medium", zone="a")]
WEB = b.deployment("shop/web", 2, cpu="1")
ACCEPTED = [{"object": "pool/workers", "rule": "expectation", "reason": "A test cluster", "lastDay": "2999-01-01"}]


@pytest.fixture
def write(tmp_path):
    return lambda *objects: b.write_list(tmp_path / "cluster.json", objects)


def build_suite(reserve, exceptions=()):
    return b.document("Suite", expect=[reserve], exceptions=list(exceptions))


@pytest.mark.parametrize(
    ("reserve", "exceptions", "verdict"),
    [
        ("cpu_percent(*, node) < 40", [], Verdict.OK),
        ("cpu_percent(*, node) < 30", [], Verdict.AT_RISK),
        ("cpu_percent(*, node) < 30", ACCEPTED, Verdict.OK),
        ("cpu_percent(wokers) < 30", [], Verdict.UNKNOWN),
    ],
)
def test_headroom_judges_the_reserves(write, reserve, exceptions, verdict):
    result = gxsim.headroom(write(*ONE_ZONE, WEB), suite=build_suite(reserve, exceptions))
    assert (result.reserves.verdict, result.verdict) == (verdict, verdict)
    assert (reserve in render(result).headline) == (verdict is not Verdict.OK)


@pytest.mark.parametrize("exceptions", [[], ACCEPTED])
def test_a_pool_that_a_failure_leaves_without_nodes_keeps_all_of_them(write, exceptions):
    reserves = Reserves.from_suite(resolve_suite(None, build_suite("cpu_percent(*, zone) < 80", exceptions)))
    today, smaller = (gxsim.place(write(*nodes, WEB)).state for nodes in (ONE_ZONE, ONE_ZONE[:2]))
    assert RemovalGuard(today, reserves).find_miss(smaller).pool_name == "workers"


def test_only_an_accepted_miss_lets_another_pool_shrink(write):
    taints = [{"key": "batch", "effect": "NoSchedule"}]
    idle = [b.node("idle0", taints=taints), b.node("idle1", cpu="2", taints=taints)]
    today, smaller = (gxsim.place(write(*ONE_ZONE, *nodes, WEB)).state for nodes in (idle, idle[:1]))
    is_forbidden = []
    for exceptions in ([], ACCEPTED):
        reserves = Reserves.from_suite(resolve_suite(None, build_suite("cpu_percent(workers) < 10", exceptions)))
        is_forbidden.append(RemovalGuard(today, reserves).find_miss(smaller) is not None)
    assert is_forbidden == [True, False]


def test_a_pool_with_an_accepted_miss_takes_no_pods_of_removed_nodes(write):
    reserves = Reserves.from_suite(resolve_suite(None, build_suite("cpu_percent(workers) < 10", ACCEPTED)))
    today = gxsim.place(write(*ONE_ZONE, WEB)).state
    fuller = gxsim.place(write(*ONE_ZONE, b.deployment("shop/web", 3, cpu="1"))).state
    guard = RemovalGuard(today, reserves)
    assert (guard.find_miss(today), guard.find_miss(fuller).pool_name) == (None, "workers")


def test_size_removes_nothing_while_a_reserve_is_missed(write):
    result = gxsim.size(write(*ONE_ZONE, WEB), suite=build_suite("cpu_percent(*, zone) < 80"))
    assert (len(result.reserve_check.missed), result.rows_of("remove")) == (1, [])
