"""The arithmetic of ``WorkBudget``, and the repeat runs that it limits."""

import math
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.runs.order_search import MIN_RUNS
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.base.runs.work_budget import WorkBudget, count_work
from gxsim.analysis.failures.outage.races import try_orders
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain_run import simulate_drains
from tests.support import builders


def test_required_work_may_exceed_the_limit():
    budget = WorkBudget(100)
    budget.charge(130)
    assert (budget.remaining, budget.can_afford(1), budget.count_runs(10, 5)) == (0, False, 0)


def test_runs_that_decide_the_verdict_go_beyond_the_limit():
    budget = WorkBudget(100, spent=40)
    assert [budget.count_runs(30, 50, decides_verdict=decides) for decides in (False, True)] == [2, 15]


def test_reserved_work_is_spent_independently():
    budget = WorkBudget(100, spent=40)
    first, second = budget.reserve(50), budget.reserve(50)
    first.charge(500)
    assert (first.limit, second.remaining, budget.spent) == (50, 10, 100)


def test_unlimited_budget_affords_everything():
    budget = WorkBudget(math.inf, spent=10**9)
    assert (budget.count_runs(10**9, 7), budget.reserve(5).remaining) == (7, math.inf)


def web(on: str, **options) -> list[builders.Object]:
    return [*builders.running(builders.deployment("web", **options), on=on), builders.service("default/web")]


def write_snapshot(folder: Path, objects: list[builders.Object]) -> Path:
    snapshot = builders.snapshot(*(builders.node(name, ready=True) for name in "abc"), *objects)
    return builders.write_list(folder / "cluster.json", snapshot)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("on", "runs", "is_repeated"), [("a", 1, False), ("a", 2, True), ("abc", 1, True)])
def test_drain_skips_slow_timings_only_if_the_verdict_is_decided(tmp_path, monkeypatch, on, runs, is_repeated):
    monkeypatch.setattr(WorkBudget, "remaining", 0)
    plan = gxsim.drain(write_snapshot(tmp_path, web(on)), "a", runs=runs, advise=False)
    assert (plan.slowest_duration_s > plan.fastest_duration_s + 10) == is_repeated
    assert any("--runs" in note.reason for note in plan.beginning.notes) != is_repeated


@pytest.mark.parametrize(("decides_verdict", "repeats"), [(True, MIN_RUNS - 1), (False, 0)])
def test_without_budget_orders_are_compared_only_for_the_verdict(tmp_path, decides_verdict, repeats):
    start = SimulationStart(resolve_case(write_snapshot(tmp_path, web("aabbc", cpu="2"))))
    spec, seeds = RunSpec(faults=(node_stop_fault(["a"], 1, None),), horizon_s=600), []

    def simulate(other: SimulationStart):
        seeds.append(other.seed)
        return next(simulate_failures(other, (), [spec])).timeline

    budget = WorkBudget(0)
    orders = try_orders(start, simulate(start), simulate, from_s=1, budget=budget, decides_verdict=decides_verdict)
    assert (len(seeds) - 1, [note.first for note in orders.notes]) == (repeats, [True])


def test_refused_evictions_count_as_work_beyond_their_one_event(tmp_path):
    path = write_snapshot(tmp_path, [*web("ab"), builders.pdb("default/web", minAvailable=2)])
    timeline = simulate_drains(SimulationStart(resolve_case(path)), [0], 600.0).run.timeline
    (refusal,) = (event for event in timeline.events if event.reason == "EvictionRefused")
    assert 1 < timeline.refusal_steps < refusal.count  # most retries are skipped, and cost nothing
    work, timeline.refusal_steps = count_work(timeline), 0
    assert work > count_work(timeline)
