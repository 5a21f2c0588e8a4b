"""The screen and the sweep, compared with exhaustive simulation."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import BEGIN_S, fail_nodes, node_failures, zone_failures
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage import failure_sweep, service_impact
from gxsim.analysis.failures.outage.failure_screen import FailureRisk
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.service_impact import FailureRuns, simulate_impact
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.survive import damage_search
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.builders import Object
from tests.support.random_clusters import random_cluster
from tests.support.sampling import examples


def app(name: str, on: str, **options) -> list[Object]:
    """Build a Service and a running Deployment with a pod on each of the one-letter nodes *on*."""
    return [*builders.running(builders.deployment(name, **options), on=on), builders.service(f"default/{name}")]


def write_cluster(folder: Path, objects: list[Object], nodes: str = "abcdef", **model) -> list[Path]:
    snapshot = builders.snapshot(*(builders.node(name, ready=True) for name in nodes), *objects)
    return [
        builders.write_list(folder / "cluster.json", snapshot),
        builders.write_yaml(folder / "model.yaml", [builders.document("Model", "test", **model)]),
    ]


def sweep_of(paths: list[Path], **options) -> FailureSweep:
    return FailureSweep(SimulationStart(resolve_case(paths)), **options)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(30, few=12)))
def test_screen_matches_exhaustive_simulation(tmp_path, seed):
    sweep = sweep_of(random_cluster(seed).write(tmp_path))
    screen, pairs = sweep.screen, sweep.node_sets(2)
    for failure in (*sweep.node_sets(1), *pairs, *zone_failures(sweep.start.state)):
        health = sweep.simulate(failure)
        simulated = {outage.vertex for outage in sweep.find_outages(health)}
        assert screen.impact(failure.nodes).down <= simulated, failure
        if not screen.may_hide_outages(failure.nodes):
            assert screen.impact(failure.nodes).down == simulated, failure
    assert {pair.nodes for pair in pairs if screen.risk(pair) == FailureRisk.OUTAGE} <= screen.candidate_pairs()


@pytest.mark.slow
@pytest.mark.parametrize("enumerated", [0, 5000], ids=["derived pairs", "enumerated pairs"])
def test_survive_reports_dangerous_failures_beyond_its_budget(tmp_path, monkeypatch, enumerated):
    monkeypatch.setattr(failure_sweep, "MAX_ENUMERATED", enumerated)
    control_plane = [builders.node(name, control_plane=True, ready=True) for name in "xyz"]
    objects = [*control_plane, *app("east", "a"), *app("west", "b"), *app("cart", "cd"), *app("web", "def")]
    needs = [{"from": "Deployment/web", "to": f"Service/{name}", "group": "backend"} for name in ("east", "west")]
    result = gxsim.survive(write_cluster(tmp_path, objects, needs=needs), most=1, jobs=1, score=False)

    singles = {damage.label: damage for damage in result.unsafe()}
    added = {pair.label: [outage.name for outage in pair.added_impacts(singles)] for pair in result.unsafe("2 nodes")}
    assert {lost: names for lost, names in added.items() if names} == {
        "a, b": ["default/web"],
        "c, d": ["default/cart"],
        **{pair: ["cluster", "etcd"] for pair in ("x, y", "x, z", "y, z")},
    }
    rows = {row["lost"]: row for row in result.matrix.rows()}
    assert [lost for lost, row in rows.items() if row["method"] == "simulated"] == ["a", "x, y"]
    assert [rows["b"][column] for column in ("method", "unsafe", "longest_outage_s")] == ["screened", True, None]
    assert result.resilient_percent == 50
    shown = render(result)
    pairs = next(grid for grid in shown.details() if grid.title == "Failure of two nodes")
    assert ({risk.short_name for risk in shown.risks}, len(pairs.rows)) == ({"east", "west"}, 5)


@pytest.mark.slow
def test_only_risky_failures_are_simulated_by_default(tmp_path, monkeypatch):
    monkeypatch.setattr(damage_search, "MAX_EXHAUSTIVE", 0)
    paths = write_cluster(tmp_path, [*app("db", "a"), *app("web", "bc")], nodes="abcde")
    screened, exhaustive = (gxsim.survive(paths, most=most, jobs=1) for most in (0, 100))
    assert (screened.asked, exhaustive.asked) == ({"1 node": 1, "2 nodes": 1}, {"1 node": 5, "2 nodes": 10})
    for column in ("unsafe", "failing_services", "services_interrupted"):
        first, second = ({row["lost"]: row[column] for row in each.matrix.rows()} for each in (screened, exhaustive))
        assert first == second


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["preemption", "memory"])
def test_outage_that_the_graph_cannot_show_is_worth_simulating(tmp_path, cause):
    pod_spec = {"affinity": builders.anti_affinity("web")}
    if cause == "preemption":
        web = app("web", "ab", cpu="3", pod_spec=pod_spec | {"priority": 9, "priorityClassName": "high"})
        paths = write_cluster(tmp_path, [builders.priority_class("high", 9), *web, *app("db", "c", cpu="3")], "abc")
    else:
        usage = [
            {"namespace": "default", "workload": name, "cpu": "1", "memory": memory, "source": "test"}
            for name, memory in (("web", "4Gi"), ("db", "6Gi"))
        ]
        paths = write_cluster(tmp_path, [*app("web", "ab", pod_spec=pod_spec), *app("db", "c")], "abc", usage=usage)
    sweep = sweep_of(paths)
    failure = node_failures(sweep.start.state)[0]
    assert [outage.name for outage in sweep.find_outages(sweep.simulate(failure))] == ["default/db"]
    assert sweep.screen.risk(failure) == FailureRisk.HIDDEN_OUTAGE
    assert gxsim.survive(paths, sizes=1, most=1).matrix.columns["method"] == ["simulated", *["inconclusive"] * 2]


def test_pair_that_prolongs_an_outage_is_worth_simulating(tmp_path):
    sweep = sweep_of(write_cluster(tmp_path, [*app("db", "a", cpu="3"), *app("web", "cd", cpu="3")], "abcd"))
    single, pair = (fail_nodes(sweep.start.state, nodes) for nodes in ((0,), (0, 1)))
    assert [sweep.find_outages(sweep.simulate(failure))[0].is_permanent for failure in (single, pair)] == [False, True]
    assert sweep.screen.risk(pair) == FailureRisk.LONGER_OUTAGE


@pytest.mark.slow
def test_verdict_is_unknown_while_a_node_is_inconclusive(tmp_path):
    control_plane = [builders.node(name, control_plane=True, ready=True) for name in "xyz"]
    paths = write_cluster(tmp_path, [*control_plane, *app("web", "ab")], "ab")
    assert [gxsim.survive(paths, sizes=1, most=most).verdict for most in (1, 3)] == [Verdict.UNKNOWN, Verdict.OK]


@pytest.mark.parametrize(("is_starting", "begin_s"), [(False, BEGIN_S), (True, 60)])
def test_failures_wait_only_for_pods_that_are_starting(tmp_path, is_starting, begin_s):
    paths = write_cluster(tmp_path, app("web", "a", replicas=2 if is_starting else 1), "ab")
    sweep = sweep_of(paths, warm_up_s=60)
    assert (sweep.begin_s, bool(sweep.screen.impact((0,)).down)) == (begin_s, not is_starting)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(8, few=4)))
def test_screening_does_not_change_the_score(tmp_path, monkeypatch, seed):
    runs = FailureRuns(SimulationStart(resolve_case(random_cluster(seed).write(tmp_path))))
    simulated = runs.evaluate()
    monkeypatch.setattr(service_impact, "MAX_EXHAUSTIVE", 0)
    assert runs.evaluate() == simulated


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(8, few=4)))
def test_pod_failures_that_share_a_fault_have_the_impact_of_separate_runs(tmp_path, seed):
    runs = FailureRuns(SimulationStart(resolve_case(random_cluster(seed).write(tmp_path))))
    shared = {failure: impact for failure, impact in zip(runs.failures, runs.evaluate(), strict=True) if failure.pods}
    assert shared == {failure: simulate_impact(runs.sweep, failure, runs.working) for failure in shared}
    assert runs._shortcut_impacts


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "nodes", "percent"),
    [
        (app("web", "ab"), "ab", 100),
        ([*app("web", "ab"), *app("db", "a")], "ab", 50),
        ([*app("web", "ab"), builders.service("default/no-pods")], "ab", 50),
        ([*app("web", "ab"), builders.service("default/external", selector=None)], "ab", 100),
        (app("web", "aa"), "a", 0),
        (app("web", "ab")[:-1], "ab", None),
    ],
)
def test_resilient_percent(tmp_path, objects, nodes, percent):
    assert gxsim.survive(write_cluster(tmp_path, objects, nodes), sizes=1).resilient_percent == percent


@pytest.mark.parametrize(("options", "is_shared"), [({}, True), ({"duration_s": 60.0}, False)])
def test_a_sweep_borrows_only_runs_that_equal_its_own(tmp_path, options, is_shared):
    start = SimulationStart(resolve_case(write_cluster(tmp_path, app("web", "a"), nodes="ab")))
    lender = FailureSweep(start, measure=lambda run: {"is_lent": True})
    borrower, failure = FailureSweep(start, **options), node_failures(start.state)[0]
    borrower.borrow_runs(lender, [failure])
    assert ("is_lent" in borrower.evaluate(failure).metrics) == is_shared
