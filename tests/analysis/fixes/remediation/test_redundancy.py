"""Proposed and simulated fixes choose replicas and spread constraints by one rule."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.causes import TooFewPods
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from gxsim.analysis.fixes.remediation.propose import propose_fix
from gxsim.analysis.fixes.remediation.redundancy import find_redundancy_obstacle, list_redundancy_fixes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.state import pod_top_owner
from tests.support import builders as b

NODES = [b.node("a", cpu="8", zone="x"), b.node("b", zone="y"), b.node("c", cpu="2", zone="z")]
REPLICA, SPREAD, ZONE_SPREAD = Remedy.REPLICA, Remedy.SPREAD, Remedy.ZONE_SPREAD


def app(name, on, build=b.deployment):
    return [*b.running(build(f"shop/{name}", len(on), cpu="100m"), on), b.service(f"shop/{name}")]


def choose(objects, cause, **model):
    """Return the kinds of fixes for the workload of the first pod, and the fix that is proposed for *cause*."""
    placed = gxsim.place([*b.snapshot(*NODES, *objects), b.document("Model", **model)])
    state, model = placed.state, placed.case.model
    workload = state.owners[pod_top_owner(state, 0)].workload
    obstacle = find_redundancy_obstacle(cause, workload, state, model)
    options = [] if obstacle else list_redundancy_fixes(cause, workload, state)
    proposal = propose_fix(cause, state, model) if cause.failed else None
    return [[fix.kind for fix in fixes] for fixes in options], proposal


@pytest.mark.parametrize(
    ("on", "cause", "expected"),
    [
        ("a", TooFewPods([0], [0]), [[REPLICA, SPREAD], [REPLICA]]),
        ("a", TooFewPods([0], [0], is_zonal=True), [[REPLICA, ZONE_SPREAD], [REPLICA]]),
        ("aa", TooFewPods([0, 1], [0, 1]), [[SPREAD]]),
        ("aab", TooFewPods([0, 1, 2], [0, 1], is_quorum=True), [[SPREAD]]),
    ],
)
def test_the_first_choice_is_proposed(on, cause, expected):
    options, proposal = choose(app("web", on), cause)
    assert options == expected
    assert [fix.kind for fix in proposal.fixes] == expected[0]


def test_pods_that_the_failure_spares_are_not_spread():
    assert choose(app("web", "a"), TooFewPods([0], []))[0] == [[REPLICA]]
    assert choose(app("web", "aa"), TooFewPods([0, 1], []))[0] == []


def test_a_workload_is_not_spread_if_clients_reach_one_of_its_pods():
    options, proposal = choose(app("web", "ab"), TooFewPods([0], [0]))
    assert options == []
    assert proposal.has_objection(ObjectionCode.ONE_PRIMARY)


def test_a_member_of_a_quorum_gets_no_second_replica():
    members = [*app("first", "a"), *app("second", "a"), *app("third", "b")]
    options, proposal = choose(members, TooFewPods([0, 1, 2], [0, 1], is_quorum=True))
    assert options == []
    assert proposal.has_objection(ObjectionCode.MEMBERS_TOGETHER)


def test_pods_without_the_data_are_not_spread():
    stores = [{"name": "separate", "namespace": "shop", "workload": "db", "podsWithData": ["db-0"]}]
    options, proposal = choose(app("db", "aa", b.stateful_set), TooFewPods([0, 1], [0, 1]), stores=stores)
    assert options == []
    assert proposal.has_objection(ObjectionCode.LOCAL_DATA)


def test_a_workload_that_its_hpa_has_scaled_to_one_pod_gets_a_minimum_and_a_spread():
    placed = gxsim.place([*NODES, b.deployment("shop/web", 1, cpu="100m"), b.hpa("shop/web", 1)])
    state = placed.state
    workload = replace(state.owners[pod_top_owner(state, 0)].workload, replicas=3)
    [first, _] = list_redundancy_fixes(TooFewPods([0], [0]), workload, state)
    assert [fix.kind for fix in first] == [REPLICA, SPREAD]
