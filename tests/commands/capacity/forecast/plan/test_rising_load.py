"""Each limit that a rising load reaches gets its own kind of step, in the month that arithmetic gives."""

import math

import pytest

import gxsim
from gxsim.commands.capacity.forecast.plan.steps import CauseKind, StepKind
from gxsim.commands.capacity.forecast.wording.times import Calendar
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases import objectives
from tests.support.cases.load import load_cluster, web

pytestmark = pytest.mark.slow


def plan(case, days=366, **options):
    return gxsim.forecast(case, load="10%/month", horizon_days=days, **options).plan


def month_above(factor):
    return math.floor(math.log(factor, 1.1)) + 1


def test_replicas_are_added_before_the_survivors_are_overloaded(tmp_path):
    first = plan(load_cluster(tmp_path, *web(500)), days=200).steps[0]
    assert (first.kind, first.month, first.cause.failure) == (StepKind.REPLICAS, month_above(5 / 3), "node")
    assert first.changes == [("scale", "shop/deployment/web=8")]  # a seventh would fail together with its neighbour


def test_a_limit_that_replicas_do_not_share_is_raised_for_a_year(tmp_path):
    [step] = plan(load_cluster(tmp_path, *web(500, kind="StatefulSet"))).steps
    assert (step.kind, step.month) == (StepKind.CPU_LIMIT, month_above(2))
    assert float(step.amounts["limits.cpu"].value) == pytest.approx(0.5 * 1.1 ** (step.month + 12), abs=0.1)


def test_a_limit_range_turns_a_raise_into_a_decision(tmp_path):
    policy = b.live(
        b.resource("LimitRange", "shop/small", spec={"limits": [{"type": "Container", "max": {"cpu": "1"}}]})
    )
    [step] = plan(load_cluster(tmp_path, *web(500, kind="StatefulSet"), policy)).steps
    assert (step.kind, step.month, step.subject) == (StepKind.DECIDE, month_above(2), "shop/web")


def test_a_pod_that_outgrows_its_node_takes_a_decision(tmp_path):
    steps = plan(load_cluster(tmp_path, *web(2000, kind="StatefulSet", request="2", limit=None)), days=275).steps
    [step] = [step for step in steps if step.kind is StepKind.DECIDE]
    assert (step.kind, step.month, step.cause.name) == (StepKind.DECIDE, month_above(2), "busy nodes")


def test_a_decision_is_explained_beside_a_disk_forecast(tmp_path):
    spec = {"hostGrowth": [{"name": "logs", "perDay": ["1Mi", "2Mi"]}]}
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "logs"}, "spec": spec}
    case = load_cluster(tmp_path, *web(2000, kind="StatefulSet", request="2", limit=None), model)
    result = gxsim.forecast(case, load="10%/month", horizon_days=275, paths=10)
    assert result.levels.rows
    assert "which it outgrows" in screen(result)


def test_an_objective_is_dated_and_its_station_raised(tmp_path):
    objects = [*objectives.shop(rate=10), objectives.suite("p99(all) < 450ms")]
    result = gxsim.forecast(b.write_list(tmp_path / "in.json", objects), load="10%/month", horizon_days=300)
    [limit], first = result.load_growth.limits.objectives, result.plan.steps[0]
    assert (first.kind, first.cause.kind) == (StepKind.REPLICAS, CauseKind.OBJECTIVE)
    assert first.month == month_above(limit.factor) < month_above(2)  # at which one pod alone is overloaded
    assert 0 < first.cause.shortage.busy_share < 1
    assert f"p99(all) < 450ms: at risk {Calendar.of(result.plan).at(first.month)}" in screen(result)


def test_an_undecided_objective_is_named(tmp_path):
    objects = [*objectives.shop(rate=5), objectives.suite("answered(all) >= 0.999")]
    result = gxsim.forecast(b.write_list(tmp_path / "in.json", objects), load="1%/month", horizon_days=62)
    assert "answered(all) >= 0.999 is undecided" in screen(result)


def test_replicas_under_a_hard_spread_get_larger_instead_of_a_node_each(tmp_path):
    rule = {"topologyKey": "kubernetes.io/hostname", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    rule |= {"labelSelector": web(500)[0]["spec"]["selector"], "nodeTaintsPolicy": "Honor"}
    objects = web(500, pod_spec={"topologySpreadConstraints": [rule]})
    assert plan(load_cluster(tmp_path, *objects), days=200).steps[0].kind is StepKind.CPU_LIMIT


@pytest.mark.parametrize(("large_cpu", "replicas"), [("4", 5), ("8", 6)])
def test_new_replicas_allow_for_the_share_of_the_largest_node(tmp_path, large_cpu, replicas):
    small = ("a1", "a2", "b1", "b2", "c1")
    large = b.live(b.node("c2", cpu=large_cpu, zone="c"))
    case = load_cluster(tmp_path, *web(850, on=small[:4]), large, nodes=small)
    [step] = plan(case, days=31).steps
    # The load is 3.7 cores in a month. Four pods carry it, but 8 of 28 cores may attract two of five.
    assert step.changes == [("scale", f"shop/deployment/web={replicas}")]


@pytest.mark.slow
@pytest.mark.parametrize("applies_steps", [True, False])
def test_an_objective_is_checked_in_the_busiest_month(tmp_path, monkeypatch, applies_steps):
    if not applies_steps:
        monkeypatch.setattr("gxsim.commands.capacity.forecast.plan.steps.CapacityPlan.changes_until", lambda *_: {})
    objects = [*objectives.shop(rate=10), objectives.suite("p99(all) < 450ms")]
    result = gxsim.forecast(b.write_list(tmp_path / "in.json", objects), load="10%/month", horizon_days=300)
    assert [gap.reason.value for gap in result.gaps] == ([] if applies_steps else ["unjudged-objective"])
