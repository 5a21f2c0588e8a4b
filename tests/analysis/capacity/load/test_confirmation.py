"""A brief answer confirms the factors after rescheduling only where a screen shows them."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import fail_nodes
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.capacity.load import load_headroom
from gxsim.analysis.capacity.load.load_result import N_MINUS_1, NOW
from gxsim.model.base.notes import GapReason
from tests.support import builders as b


@pytest.fixture(scope="module")
def measured(tmp_path_factory):
    """The placement and the load limits of three pods on unequal nodes."""
    folder = tmp_path_factory.mktemp("confirmation")
    nodes = [b.node("a", cpu="4"), b.node("b", cpu="2"), b.node("c", cpu="2")]
    cluster = b.write_list(
        folder / "cluster.json", b.snapshot(*nodes, *b.running(b.deployment("shop/web", 3, cpu="1"), "abc"))
    )
    usage = folder / "usage.csv"
    usage.write_text("namespace,workload,cpu,memory\nshop,web,300m,100Mi\n")
    case = gxsim.load([cluster, usage])
    return gxsim.place(case), gxsim.headroom(case).load


@pytest.mark.parametrize(
    ("is_brief", "now", "after_failure", "confirms_sustained"),
    [(True, 4.0, 2.0, False), (False, 4.0, 2.0, True), (True, 1.0, 1.0, True), (True, 4.0, 0.5, True)],
)
def test_the_sustained_factor_gets_a_run_if_it_can_matter(
    measured, monkeypatch, is_brief, now, after_failure, confirms_sustained
):
    placed, load = measured
    asked = []

    def confirm(runs, limit, failure, *, is_sustained):
        asked.append(is_sustained)
        return limit if is_sustained else replace(limit, factor=after_failure)

    monkeypatch.setattr(load_headroom._LoadedRuns, "confirm", confirm)
    load = replace(load, limits={**load.limits, NOW: replace(load.limits[NOW], factor=now)})
    confirmed = load_headroom.confirm_load_limits(placed, load, is_brief=is_brief)
    assert confirmed.limits[N_MINUS_1].factor == after_failure
    assert any(asked) == confirms_sustained


@pytest.mark.parametrize(("later_node", "is_at_risk"), [("a", False), ("b", True)])
def test_a_brief_answer_simulates_every_failure_that_sets_a_factor(measured, monkeypatch, later_node, is_at_risk):
    placed, load = measured
    failures = {name: fail_nodes(placed.state, (placed.state.node_index[name],)) for name in "ab"}

    def confirm(runs, limit, failure, *, is_sustained):
        return replace(limit, factor=0.5) if failure == failures["b"] else limit

    monkeypatch.setattr(load_headroom._LoadedRuns, "confirm", confirm)
    limit = load.limits[N_MINUS_1]
    recovered = replace(limit, factor=3.0, failure=failures[later_node], recovered=None)
    limit = replace(limit, factor=2.0, failure=failures["a"], recovered=recovered)
    load = replace(load, limits={**load.limits, N_MINUS_1: limit})
    assert load_headroom.confirm_load_limits(placed, load, is_brief=True).verdict.is_error == is_at_risk


def test_a_factor_that_the_budget_cannot_confirm_is_a_gap(measured):
    placed, load = measured
    confirmed = load_headroom.confirm_load_limits(placed, replace(load, notes=()), WorkBudget(0))
    assert [note.gap.reason for note in confirmed.notes] == [GapReason.UNCONFIRMED_LOAD]
