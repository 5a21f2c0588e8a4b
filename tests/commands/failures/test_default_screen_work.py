"""The default screens of the failure commands skip what they would hide. Verdicts and other outputs stay."""

import json
from functools import partial

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim import cli
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.outage.damage import TWO_NODES, EvaluationMethod
from gxsim.commands.failures.survive.report.table import coverage_caveats
from gxsim.commands.failures.survive.result import Survival
from tests.support import builders as b

pytestmark = pytest.mark.usefixtures("short_losses")
STOP = {"name": "stop", "kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "1m"}
NODE_STOP = {
    "apiVersion": "gxsim/v1alpha1",
    "kind": "Scenario",
    "metadata": {"name": "stop"},
    "spec": {"horizon": "10m", "faults": [STOP]},
}


def load(tmp_path, *objects):
    nodes = [b.node("a", cpu="4"), b.node("b", cpu="2"), b.node("c", cpu="1")]
    return gxsim.load(b.write_list(tmp_path / "cluster.json", b.snapshot(*nodes, *objects)))


def app(name, nodes, cpu="100m", image="shop/web:1"):
    workload = b.deployment(f"shop/{name}", len(nodes), containers=[b.container(image=image, cpu=cpu)])
    return [*b.running(workload, nodes), b.service(f"shop/{name}")]


@pytest.mark.parametrize(("nodes", "brief", "pairs"), [("a", True, 0), ("a", False, 3), ("ab", True, 3)])
def test_pairs_wait_until_single_failures_need_no_fix(tmp_path, nodes, brief, pairs):
    result = gxsim.survive(load(tmp_path, *app("web", nodes)), brief=brief, score=False, advise=False)
    assert result.verdict.is_error == (len(nodes) == 1)
    assert result.count(TWO_NODES, *EvaluationMethod) == pairs
    assert coverage_caveats(result) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(("max_blocks", "advise", "is_sized"), [(0, None, False), (1, None, True), (0, True, True)])
def test_no_nodes_are_sized_for_a_full_screen(tmp_path, monkeypatch, max_blocks, advise, is_sized):
    monkeypatch.setattr("gxsim.analysis.fixes.advice.risk_fixes.MAX_BLOCKS", max_blocks)
    sized = []
    monkeypatch.setattr(Survival, "propose_for_pending", lambda result: sized.append(result))
    result = gxsim.survive(load(tmp_path, *app("web", "a")), sizes=1, score=False, advise=advise)
    assert len(result.fixes)
    assert bool(sized) == is_sized


@pytest.mark.parametrize(("brief", "work", "is_compared"), [(True, 0, False), (True, 1000, True), (False, 0, True)])
def test_costly_races_are_skipped_after_a_certain_outage(
    tmp_path, monkeypatch, few_scheduling_orders, brief, work, is_compared
):
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.BRIEF_WORK", work)
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.ORDERS_WORK", 60)  # one further run, but not both
    case = load(tmp_path, *app("web", "a", "1500m"), *app("api", "a", "1600m"))
    result = gxsim.lose(case, "a", advise=False, brief=brief)
    assert result.is_outage
    assert any(note.subject == "one scheduling order" for note in result.beginning.notes) != is_compared


def test_races_that_can_change_the_verdict_are_never_skipped(tmp_path, monkeypatch, few_scheduling_orders):
    limits = []
    monkeypatch.setattr(WorkBudget, "limit_to", lambda budget, work: limits.append(work))
    result = gxsim.lose(load(tmp_path, *app("web", "ab")), "a", advise=False, brief=True)
    assert (result.verdict.is_error, limits) == (False, [])


def run_node_stop(case, brief):
    objects = [*(document.value for document in case.objects), NODE_STOP]
    return gxsim.run(objects, advise=False, brief=brief)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "ask", [gxsim.check, partial(gxsim.drain, nodes="a"), run_node_stop], ids=["check", "drain", "run"]
)
@pytest.mark.parametrize("brief", [True, False])
def test_a_brief_answer_has_no_fix_for_a_risk_without_a_block(tmp_path, ask, brief):
    staging = [*b.running(b.deployment("staging/api", 1), "a"), b.service("staging/api")]
    fixes = list_fixes(ask(load(tmp_path, *app("web", "a"), *staging), brief=brief).fixes)
    advised = {name for name in ("shop/web", "staging/api") if any(name in fix.workloads for fix in fixes)}
    assert advised == ({"shop/web"} if brief else {"shop/web", "staging/api"})


def test_a_limit_never_raises_a_budget():
    budget = WorkBudget(100, spent=30)
    budget.limit_to(500)
    assert budget.remaining == 70
    budget.limit_to(20)
    assert budget.remaining == 20


@pytest.mark.parametrize(
    "arguments", [["lose", "a"], ["headroom"], ["check"], ["drain", "a"], ["drain", "--all"], ["run", "stop.json"]]
)
@pytest.mark.parametrize(
    ("options", "is_brief"), [([], True), (["-v"], False), (["-o", "json"], False), (["--out", "report"], False)]
)
def test_only_the_default_screen_is_brief(tmp_path, monkeypatch, arguments, options, is_brief):
    asked = []

    def stop(*_, brief, **__):
        asked.append(brief)
        raise SystemExit

    monkeypatch.setattr("gxsim.cli.commands.lose.simulate_failure", stop)
    monkeypatch.setattr("gxsim.cli.commands.headroom.find_headroom", stop)
    monkeypatch.setattr("gxsim.cli.commands.check.check_cluster", stop)
    monkeypatch.setattr("gxsim.cli.commands.drain.plan_drain", stop)
    monkeypatch.setattr("gxsim.cli.commands.drain.upgrade", stop)
    monkeypatch.setattr("gxsim.cli.commands.run.run_scenario", stop)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "stop.json").write_text(json.dumps(NODE_STOP))
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(b.node("a"), *app("web", "a")))
    CliRunner().invoke(cli.app, [*arguments, "-f", str(path), *options])
    assert asked == [is_brief]
