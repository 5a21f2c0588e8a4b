"""A fix that is left when the budget ends is still given, and is never shown as verified."""

import pytest

import gxsim
from benchmarks.production import write_cluster
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.fixes.advice.patch_plan import plan_fixes
from gxsim.analysis.fixes.advice.question import Question
from gxsim.analysis.fixes.advice.try_fix import TrialBudget
from gxsim.analysis.fixes.remediation.fixes import NOT_SIMULATED
from gxsim.commands.report.render import render
from tests.support.answers import fix_of
from tests.support.builders import deployment, node, pdb, running, service, snapshot, write_list
from tests.support.node_pools import app, cloud_node

NODES = [node(name, ready=True, zone=name) for name in "abc"]
WEB = [*running(deployment("shop/web", cpu="100m"), "a"), service("shop/web")]


@pytest.fixture
def without_budget(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.fixes.advice.risk_fixes.TrialBudget", lambda *_: TrialBudget(0, 0))
    monkeypatch.setattr("gxsim.analysis.questions.drain.fixes.choose_budget", lambda _: TrialBudget(0, 0))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("simulate", "kinds"),
    [
        (lambda path, **options: gxsim.lose(path, "node/a", **options), "spread"),
        (lambda path, **options: gxsim.lose(path, "zone/a", **options), "zone-spread"),
        (lambda path, **options: gxsim.drain(path, "a", **options), "spread"),
        (gxsim.upgrade, "spread"),
    ],
)
@pytest.mark.usefixtures("without_budget")
def test_a_proposed_fix_is_marked_has_no_patch_and_ends_the_outage(simulate, kinds, tmp_path, monkeypatch):
    path = write_list(tmp_path / "cluster.json", snapshot(*NODES, *WEB))
    monkeypatch.setattr(Question, "apply_changes", lambda *_: pytest.fail("a fix was rolled out"))
    result = simulate(path)
    [row] = result.advice["advice"].records()
    assert row.options.startswith(f"--with replica=shop/web --with {kinds}=shop/web")
    assert (row.is_tried, row.none_with_change_s) == (False, None)
    assert plan_fixes(gxsim.load(path), list_fixes(result.fixes), None).patches.patches == ()
    [risk] = render(result).risks
    assert NOT_SIMULATED in fix_of(risk)
    assert result.verdict.is_error
    assert not simulate(path, changes=row.options.split()[1::2], advise=False).verdict.is_error


@pytest.mark.parametrize(
    ("drained", "pdbs", "adds_pdb"),
    [("ab", [], True), ("a", [], False), ("ab", [pdb("shop/web", maxUnavailable="50%")], False)],
)
@pytest.mark.usefixtures("without_budget")
def test_a_second_replica_comes_with_a_pdb_if_several_nodes_are_drained(tmp_path, drained, pdbs, adds_pdb):
    path = write_list(tmp_path / "cluster.json", snapshot(*NODES, *WEB, *pdbs))
    [row] = gxsim.drain(path, list(drained)).advice["advice"].records()
    assert row.options.startswith("--with replica=shop/web")
    assert ("--with budget=shop/web" in row.options) is adds_pdb


@pytest.mark.parametrize(
    ("labels", "pdbs", "adds_pdb"),
    [
        ({"eks.amazonaws.com/nodegroup": "spot"}, [], True),
        ({"eks.amazonaws.com/nodegroup": "spot"}, [pdb("shop/web", maxUnavailable="100%")], True),
        ({}, [], False),  # nothing drains the nodes on the notice
    ],
)
@pytest.mark.usefixtures("without_budget")
def test_a_pdb_is_proposed_if_reclaimed_nodes_are_drained(tmp_path, labels, pdbs, adds_pdb):
    spot = [cloud_node(name, {"eks.amazonaws.com/capacityType": "SPOT", **labels}) for name in "ab"]
    objects = [*snapshot(*spot, node("c", cpu="8", ready=True), *pdbs), *app("web", "ab", cpu="100m")]
    result = gxsim.lose(write_list(tmp_path / "cluster.json", objects), selector="eks.amazonaws.com/capacityType=SPOT")
    [row] = result.advice["advice"].records()
    assert (row.options == "--with budget=shop/web") is adds_pdb


@pytest.mark.usefixtures("without_budget")
def test_an_unsafe_fix_is_not_proposed(tmp_path):
    singleton = deployment("shop/web", cpu="100m")
    singleton["spec"]["strategy"] = {"type": "Recreate"}
    objects = snapshot(*NODES, *running(singleton, "a"), service("shop/web"))
    result = gxsim.lose(write_list(tmp_path / "cluster.json", objects), "node/a")
    [row] = result.advice["advice"].records()
    assert row.options == ""
    assert "if two pods may overlap" in row.change


@pytest.mark.slow
@pytest.mark.usefixtures("without_budget")
def test_advise_simulates_whatever_the_budget(tmp_path, monkeypatch):
    path = write_list(tmp_path / "cluster.json", snapshot(*NODES, *WEB))
    [row] = gxsim.lose(path, "node/a").advice["advice"].rows()
    assert not row["is_tried"]
    [row] = gxsim.lose(path, "node/a", advise=True).advice["advice"].rows()
    assert (row["is_tried"], row["none_with_change_s"]) == (True, 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    "simulate", [gxsim.upgrade, lambda path, **options: gxsim.lose(path, "zone/eu-west-1a", **options)]
)
@pytest.mark.usefixtures("without_budget")
def test_proposed_fixes_end_their_outages_where_capacity_is_ample(simulate, tmp_path):
    write_cluster(tmp_path, 6, cpu_share=0.3)
    rows = [row for row in simulate(tmp_path / "snapshot.json").advice["advice"].records() if row.options]
    assert len(rows) > 5
    changes = [value for row in rows for value in row.options.split()[1::2]]
    after = simulate(tmp_path / "snapshot.json", changes=changes).advice["advice"]
    assert not set(after.columns["workload"]) & {str(row.workload) for row in rows}
