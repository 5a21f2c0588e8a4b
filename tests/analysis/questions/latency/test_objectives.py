"""Objectives against the closed forms of M/M/1, whose latency is exponential with the mean 1 / (mu - lambda)."""

import math
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.questions.latency.highest_load import LoadSearch
from gxsim.analysis.questions.latency.objectives import ObjectiveMeter
from gxsim.model.spec.suite import is_target, read_expectation
from gxsim.simulation.results.overloads import Resource
from tests.support import builders
from tests.support.cases.objectives import exception, shop, suite, web

EXAMPLE = Path(gxsim.__file__).parents[1] / "docs" / "example-traces"


def p99_s(rate_per_pod):
    return math.log(100) / (20 - rate_per_pod)


def judge(objects, text, *exceptions):
    tracker = ExceptionTracker(resolve_suite(None, suite(text, exceptions=list(exceptions))))
    return ObjectiveMeter(gxsim.load(objects), exceptions=tracker).judge(read_expectation(text))


def test_an_objective_is_no_recovery_target():
    objective = read_expectation("p99(GET /a, node) < 1s")
    assert (objective.argument, objective.failure, objective.value) == ("GET /a", "node", 1.0)
    assert not is_target(objective)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("p99(all) > 1s", "upper bound"),
        ("answered(all) < 99%", "lower bound"),
        ("answered(all) > 100%", "can be met"),
        ("p99(all, zone) < 1s", "unknown failure"),
        ("p99 < 1s", "requires a name"),
    ],
)
def test_a_meaningless_objective_is_rejected(text, problem):
    with pytest.raises(ValueError, match=problem):
        read_expectation(text)


@pytest.mark.parametrize(("text", "status"), [("p99(all) < 600ms", Status.MET), ("p99(page) < 350ms", Status.VIOLATED)])
def test_the_value_is_that_of_the_queue(text, status):
    result = judge(shop(), text)
    assert result.status is status
    assert result.estimate.value == pytest.approx(p99_s(10), rel=0.1)


def test_the_load_is_that_of_the_daily_peak():
    profile = [{"at": "00:00", "factor": 0.5}, {"at": "18:00", "factor": 2}]
    result = judge(shop(rate=10, users={"profile": profile}), "p99(all) < 1s")
    assert result.estimate.value == pytest.approx(p99_s(10), rel=0.1)


@pytest.mark.slow
def test_a_bound_within_sampling_error_decides_nothing():
    result = judge(shop(), f"p99(all) < {1000 * p99_s(10):.0f}ms")
    assert result.is_close_call


def test_an_overload_has_no_finite_latency():
    result = judge(shop(rate=50), "p99(all) < 10m")
    assert (result.status, result.estimate.value) == (Status.VIOLATED, math.inf)
    assert result.cause.resource is Resource.WORKERS


def test_the_survivors_of_a_node_take_the_load_and_are_not_replaced():
    result = judge(shop(web(replicas=3), rate=24), "p99(all, node) < 450ms")
    assert result.status is Status.VIOLATED
    assert result.estimate.value == pytest.approx(p99_s(12), rel=0.1)


def test_the_worst_node_is_that_with_the_most_pods():
    second = web("other", 1, "a")[0]
    second["spec"]["template"]["metadata"]["labels"] = {"app": "web", "on": "a"}
    second["spec"]["selector"] = {"matchLabels": {"on": "a"}}
    result = judge(shop(web(replicas=2, node="c"), [second], rate=10), "p99(all, node) < 1s")
    assert (result.status, result.failed_node) == (Status.MET, "c")
    assert result.estimate.value == pytest.approx(p99_s(10), rel=0.1)


def fast_and_slow_steps():
    """Build a fast step that is 76% busy without ``a``, and a slow one that is 70% busy without ``c``."""
    fast = [web("web", 1, "a"), web("spare", 1, "b")[:1]]
    slow = [web("export", 1, "c"), web("other", 1, "b")[:1]]
    for (deployment, *_), name in zip((fast[1], slow[1]), ("web", "export"), strict=True):
        deployment["spec"]["template"]["metadata"]["labels"] = {"app": name, "on": "b"}
        deployment["spec"]["selector"] = {"matchLabels": {"app": name, "on": "b"}}
    *cluster, model = shop(*fast, *slow, rate=83)
    model["spec"]["paths"] = [
        {"name": "page", "steps": ["shop/web"], "share": 76 / 83},
        {"name": "export", "steps": ["shop/export"], "share": 7 / 83},
    ]
    model["spec"]["stations"] = [
        {"step": "shop/web", "serviceTime": "10ms"},
        {"step": "shop/export", "serviceTime": "100ms"},
    ]
    return [*cluster, model]


@pytest.mark.slow
def test_every_class_of_node_is_simulated_whichever_step_is_busiest():
    result = judge(fast_and_slow_steps(), "p99(all, node) < 500ms")
    assert (result.status, len(result.simulated_nodes)) == (Status.VIOLATED, 3)
    assert result.failed_node != "a"


def test_equal_nodes_are_simulated_once():
    assert len(judge(shop(web(replicas=3), rate=10), "p99(all, node) < 1s").simulated_nodes) == 1


def test_nodes_with_equal_pods_differ_if_a_survivor_has_a_busy_neighbour():
    workloads = web(replicas=3), web("batch", 1, "b")
    *cluster, model = shop(*workloads, rate=100, servers=16, cpuBound=True)
    model["spec"]["paths"] = [
        {"name": "page", "steps": ["shop/web"], "share": 0.4},
        {"name": "batch", "steps": ["shop/batch"], "share": 0.6},
    ]
    steady = ObjectiveMeter(gxsim.load([*cluster, model])).steady
    assert sorted(steady.start.state.nodes[node].name for node, _ in steady.list_distinct_nodes(["page"])) == ["a", "b"]


def test_the_node_at_which_users_enter_is_simulated():
    result = judge(shop(web(replicas=3), rate=10, users={"edge": "b"}), "answered(all, node) >= 99%")
    assert (result.status, result.failed_node) == (Status.VIOLATED, "b")


def test_each_node_is_simulated_if_routing_depends_on_placement():
    deployment, service = web(replicas=3)
    service["spec"]["internalTrafficPolicy"] = "Local"
    objects = shop(web("front", 3), [deployment, service], rate=10, steps=("shop/front", "shop/web"))
    assert len(ObjectiveMeter(gxsim.load(objects)).steady.list_distinct_nodes(["page"])) == 3


def test_unsimulated_nodes_leave_an_objective_undecided(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.questions.latency.objectives.MAX_FAILED_NODES", 1)
    result = judge(fast_and_slow_steps(), "p99(all, node) < 10s")
    assert (result.status, result.is_close_call) == (Status.UNDECIDED, False)


@pytest.mark.parametrize(("bound", "status"), [("0.999", Status.UNDECIDED), ("0.999%", Status.MET), ("99", Status.MET)])
def test_a_bound_that_may_be_a_ratio_is_not_met(bound, status):
    result = judge(shop(), f"answered(all) >= {bound}")
    assert result.status is status
    assert ("99.9% or 0.999%" in result.why_unknown) == (status is Status.UNDECIDED)


@pytest.mark.parametrize(("bound", "is_ambiguous"), [("1", True), ("1.0", True), ("1%", False), ("1.5", False)])
def test_a_bare_one_may_be_a_ratio(bound, is_ambiguous):
    assert read_expectation(f"answered(all) >= {bound}").may_be_ratio == is_ambiguous


@pytest.mark.slow
def test_a_ratio_passes_neither_in_a_scenario_nor_as_a_score():
    scenario = builders.document("Scenario", horizon="10s", dataPlane=["traffic"], expect=["answered(all) >= 0.999"])
    (expected,) = gxsim.run([*shop(), scenario], advise=False).verdicts
    assert (expected.holds, "99.9%" in expected.why_unknown) == (False, True)
    findings = gxsim.check(shop(), suite=suite("score >= 0.9")).all_findings
    assert ["90% or 0.9%" in finding.message for finding in findings if finding.rule == "expectation"] == [True]


@pytest.mark.slow
def test_the_worst_node_for_answered_is_that_with_the_fewest_successes():
    *cluster, model = shop(web("often", 1, "a"), web("rarely", 1, "b"), web(replicas=2, node="c"), rate=10)
    model["spec"]["paths"] = [
        {"name": "often", "steps": ["shop/often"], "share": 0.6},
        {"name": "rarely", "steps": ["shop/rarely"], "share": 0.1},
        {"name": "page", "steps": ["shop/web"], "share": 0.3},
    ]
    result = judge([*cluster, model], "answered(all, node) >= 10%")
    assert (result.status, result.failed_node) == (Status.MET, "a")
    assert result.estimate.value == pytest.approx(40, abs=3)


@pytest.mark.slow_variations
@pytest.mark.parametrize("text", ["p99(all, node) < 10s", "answered(all, node) >= 99%"])
def test_a_node_that_stops_the_path_violates_it_unless_the_outage_is_accepted(text):
    objects = shop(web(replicas=3), web("db", 1, "b"), rate=5, steps=("shop/web", "shop/db"))
    result = judge(objects, text)
    assert (result.status, result.failed_node, result.lost_steps) == (Status.VIOLATED, "b", ("shop/db",))
    result = judge(objects, text, exception("shop/db", "node-loss"))
    assert result.status is Status.MET
    assert result.failed_node in ("a", "c")


@pytest.mark.slow_variations
def test_an_exception_accepts_an_objective_only_in_its_failure():
    for_node = exception("path/all", "expectation", failure="node")
    assert judge(shop(rate=10), "p99(all, node) < 100ms", for_node).status is Status.ACCEPTED
    assert judge(shop(rate=10), "p99(all) < 100ms", for_node).status is Status.VIOLATED


def test_without_requests_or_service_times_it_is_undecided():
    *cluster, model = shop()
    del model["spec"]["stations"]
    for objects in (cluster, [*cluster, model]):
        result = judge(objects, "p99(all) < 1s")
        assert (result.status, result.estimate) == (Status.UNDECIDED, None)


@pytest.mark.slow
def test_a_simulation_that_contradicts_the_traces_decides_nothing():
    busier = builders.document("Model", traces={"sampledShare": 0.05})
    files = [EXAMPLE / name for name in ("manifests.yaml", "traces.jsonl.gz", "usage.csv")]
    for text in ("p99(all) < 1m", "p99(all) < 1ms"):
        result = judge([*files, busier], text)
        assert result.status is Status.UNDECIDED
        assert "does not match the traces" in result.why_unknown


@pytest.mark.slow
def test_the_highest_load_is_that_of_the_queue():
    search = LoadSearch(ObjectiveMeter(gxsim.load(shop(rate=10))), LoadScope())
    limit = search.find_limit(read_expectation(f"p99(all) < {1000 * p99_s(12):.0f}ms"), [i / 20 for i in range(80)])
    assert 2.1 <= limit.factor <= 2.45  # exactly 2.4
    assert (str(limit.cause.object), limit.cause.resource) == ("shop/web", Resource.WORKERS)
