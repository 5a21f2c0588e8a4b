"""Which pods and outages the expectations of a scenario count."""

from pathlib import Path

import pytest

from gxsim.analysis.questions.scenario.expectations import MEASURERS, evaluate_expectations
from gxsim.analysis.questions.scenario.result import Result
from gxsim.model.spec.expectation import Expectation
from gxsim.simulation.results.placement import _enforcing_rule
from tests.support.builders import Object, resource
from tests.support.cases.runs import run_of, scale, served
from tests.support.cases.versions import fault, operation, pod_spec, workload


def measured(result: Result, measure: str, argument: str = "") -> float:
    expectation = Expectation.parse(f"{measure}({argument}) <= 1s" if argument else f"{measure} == 0")
    return float(MEASURERS[measure](result.tables, expectation))


def test_a_pod_that_is_replaced_during_a_stuck_rollout_is_not_stuck(tmp_path: Path) -> None:
    release = operation("rolling-update", "Deployment/web", "1m", newPods="crash")
    kill = {"kind": "PodChaos", "action": "pod-kill", "at": "5m", "selector": {"nodes": ["b"]}}
    result = run_of(tmp_path, workload("Deployment", "web", replicas=3), faults=(release, kill))
    assert result.tables["workloads"].columns["answering_end"] == [3]
    assert len(result.tables["pods"]) == 1
    assert measured(result, "stuck") == 0
    assert measured(result, "without", "default/web") < 60


@pytest.mark.parametrize("nodes", [["a"], ["a", "b"], ["a", "a", "b"]])
def test_a_rule_that_forces_a_placement_has_its_price_beside_it(nodes: list[str]) -> None:
    assert "failover" in _enforcing_rule("Deployment", nodes)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("text", "holds", "is_known"),
    [("< 1h", False, False), ("== 0s", False, True), ("< 1m", False, True), (">= 5m", True, True)],
)
def test_a_service_that_never_serves_is_not_hidden_by_another(
    tmp_path: Path, text: str, holds: bool, is_known: bool
) -> None:
    tables = run_of(tmp_path, *served("cart", "b"), *served("big", "nowhere")).tables
    (verdict,) = evaluate_expectations((Expectation.parse(f"unavailable(default/*) {text}"),), tables)
    assert (verdict.holds, not verdict.why_unknown) == (holds, is_known)


FULL = workload("Deployment", "web", pod_spec(cpu="3"), replicas=3)  # one on each node, and no capacity for a fourth


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("web", "faults", "pending", "stuck", "without_s"),
    [
        (resource("Pod", "web", spec=pod_spec(cpu="9")), (), 1, 1, 1200),
        (FULL, (scale("5m", 5),), 2, 2, 900),
        (FULL, (scale("5m", 5), scale("8m", 3)), 0, 0, 0),
        (FULL, (scale("1m", 1), scale("15m", 3)), 0, 0, 0),
        (FULL, (operation("rolling-update", "Deployment/web", "1m"),), 1, 0, 0),
        (FULL, (fault("node-stop", "b"),), 1, 1, 1100),
        (workload("StatefulSet", "web", replicas=3), (scale("1m", 1, "sts"), scale("15m", 3, "sts")), 0, 0, 0),
        (workload("Deployment", "web", pod_spec("b")), (fault("node-stop", "b"), scale("5m", 0)), 0, 0, 200),
    ],
)
def test_expectations_count_pods_that_are_desired_and_missing(
    tmp_path: Path, web: Object, faults: tuple[Object, ...], pending: int, stuck: int, without_s: float
) -> None:
    result = run_of(tmp_path, web, faults=faults)
    assert (measured(result, "pending"), measured(result, "stuck")) == (pending, stuck)
    assert measured(result, "without", "default/web") == pytest.approx(without_s, abs=1)


@pytest.mark.slow
@pytest.mark.parametrize("measure", ["unavailable", "no_endpoint", "without"])
def test_an_outage_that_outlasts_the_run_is_below_no_bound(tmp_path: Path, measure: str) -> None:
    result = run_of(tmp_path, *served("cart", "b"), faults=(fault("node-stop", "b"),))
    bounds = tuple(Expectation.parse(f"{measure}(default/cart) {bound}") for bound in ("< 3h", "< 1m", "> 1m"))
    open_ended, failed, held = evaluate_expectations(bounds, result.tables)
    assert (open_ended.holds, open_ended.observed) == (False, "unknown")
    assert "default/cart" in open_ended.why_unknown
    assert (failed.holds, failed.why_unknown, held.holds) == (False, "", True)


@pytest.mark.parametrize("policy", ["Always", "Never"])
def test_a_bare_pod_that_fits_nowhere_is_pending(tmp_path, policy):
    result = run_of(tmp_path, resource("Pod", "big", spec=pod_spec(cpu="9", restartPolicy=policy)), faults=())
    assert measured(result, "pending") == 1


def test_a_failed_bare_pod_is_stuck(tmp_path):
    result = run_of(tmp_path, resource("Pod", "solo", spec=pod_spec("b", restartPolicy="Never")))
    assert measured(result, "stuck") == 1
