"""What ``survive`` leaves out for speed, compared with full simulation on production-shaped clusters."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from benchmarks.production import write_cluster
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import ONE_NODE, TWO_NODES, EvaluationMethod
from gxsim.analysis.failures.outage.detectors import may_hide_effects
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.standard_failures import DURATION_S
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.failures.targets.importance import Importance
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.inputs.case import resolve_case
from gxsim.cli import app
from gxsim.commands.failures.survive import damage_search
from gxsim.commands.failures.survive.damage_search import DamageSearch
from gxsim.commands.failures.survive.measures import measure_failure
from gxsim.commands.failures.survive.score import compute_score
from tests.support import builders
from tests.support.builders import Object
from tests.support.random_clusters import random_cluster

ASSESS = "gxsim.commands.failures.survive.assess"


def workload(name: str, on: str, **options) -> list[Object]:
    return [*builders.running(builders.deployment(name, **options), on=on), builders.service(f"default/{name}")]


def create_search(sweep: FailureSweep, budget: WorkBudget) -> DamageSearch:
    return DamageSearch(sweep, budget, Importance(sweep.classifier, Applications(sweep.classifier)))


def write_snapshot(folder: Path, objects: list[Object], nodes: str) -> Path:
    snapshot = builders.snapshot(*(builders.node(name, ready=True) for name in nodes), *objects)
    return builders.write_list(folder / "cluster.json", snapshot)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cpu_percent", "seed", "some_are_screened", "graph_misses_some"),
    [(60, 1, True, False), (75, 2, True, False), (82, 3, True, False), (90, 4, False, False), (95, 5, False, True)],
)
def test_screened_failures_match_their_simulation(tmp_path, cpu_percent, seed, some_are_screened, graph_misses_some):
    write_cluster(tmp_path, 12, cpu_share=cpu_percent / 100)
    case = resolve_case([tmp_path / "snapshot.json", tmp_path / "top.txt"]).with_seed(seed)
    sweep = FailureSweep(SimulationStart(case), horizon_s=900)
    damages, missed = create_search(sweep, WorkBudget(0)).damages(sweep.node_sets(1)), 0
    for predicted in damages:
        simulated = sweep.evaluate(predicted.failure)
        predicted_down, down = ({outage.object for outage in damage.outages} for damage in (predicted, simulated))
        assert predicted_down <= down, predicted.label
        if predicted.method == EvaluationMethod.SCREENED:
            assert (predicted_down, simulated.has_preemption, simulated.overloads) == (down, False, ()), predicted.label
        missed += predicted_down != down
    assert any(damage.method == EvaluationMethod.SCREENED for damage in damages) >= some_are_screened
    assert bool(missed) >= graph_misses_some


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_no_budget_turns_a_bad_verdict_into_a_good_one(tmp_path, monkeypatch, seed):
    paths = random_cluster(seed).write(tmp_path)
    complete = gxsim.survive(paths, sizes=1, score=False)
    monkeypatch.setattr(f"{ASSESS}.SWEEP_WORK", 0)
    limited = gxsim.survive(paths, sizes=1, score=False)
    assert limited.verdict in (complete.verdict, Verdict.UNKNOWN)
    assert limited.is_safe <= complete.is_safe


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(4), None], ids=[*"0123", "production"])
def test_reusing_runs_does_not_change_the_score(tmp_path, seed):
    if seed is None:
        write_cluster(tmp_path, 4, cpu_share=0.85)
    paths = [tmp_path / "snapshot.json"] if seed is None else random_cluster(seed).write(tmp_path)
    result = gxsim.survive(paths, sizes=1, zones=True, advise=False)
    assert result.score.percent is not None
    assert list(result.score.services.rows()) == list(compute_score(result.start).services.rows())


@pytest.mark.slow
def test_failure_that_is_neither_proven_nor_simulated_is_not_safe(tmp_path, monkeypatch):
    objects = [*workload("web", "ab", cpu="3"), *workload("db", "cd", cpu="3")]
    path = write_snapshot(tmp_path, objects, "abcd")
    assert gxsim.survive(path, sizes=1).verdict == Verdict.WARNING  # the replacements stay Pending
    monkeypatch.setattr(f"{ASSESS}.SWEEP_WORK", 0)
    monkeypatch.setattr(damage_search, "PRINTED_ROWS", 1)  # so many run whatever the budget
    result = gxsim.survive(path, sizes=1)
    assert (result.verdict, result.inconclusive_nodes, result.is_safe) == (Verdict.UNKNOWN, 3, False)


@pytest.mark.slow
def test_preemption_is_simulated_beyond_the_budget_while_the_verdict_is_open(tmp_path, monkeypatch):
    high = {"priority": 9, "priorityClassName": "high"}
    large_nodes = [builders.node(name, cpu="8", ready=True) for name in "ab"]
    objects = [*workload("web", "aabb", cpu="3500m", pod_spec=high), *workload("db", "cd", cpu="3")]
    path = write_snapshot(tmp_path, [*large_nodes, builders.priority_class("high", 9), *objects], "cd")
    monkeypatch.setattr(f"{ASSESS}.SWEEP_WORK", 40)  # less than a run
    result = gxsim.survive(path, sizes=1)
    assert {damage.label: [outage.name for outage in damage.services] for damage in result.unsafe()} == {
        "a": ["default/db"],
        "b": ["default/db"],
    }


@pytest.mark.slow
def test_only_outages_are_simulated_without_a_budget_and_permanent_ones_lead(tmp_path, monkeypatch):
    store = [*builders.running(builders.stateful_set("store"), on="c"), builders.service("default/store")]
    path = write_snapshot(tmp_path, [*workload("one", "a"), *workload("two", "a"), *store], "abc")
    monkeypatch.setattr(f"{ASSESS}.SWEEP_WORK", 0)
    monkeypatch.setattr(damage_search, "PRINTED_ROWS", 1)
    monkeypatch.setattr(DamageSearch, "estimate_downtimes", lambda *_: None)
    result = gxsim.survive(path)
    assert result.asked == {ONE_NODE: 2, TWO_NODES: 0}
    assert [(damage.label, damage.method) for damage in result.unsafe()] == [("c", "simulated"), ("a", "simulated")]
    assert result.score.is_too_large
    forced = gxsim.survive(path, most=3, score=True)
    assert (forced.asked, forced.score.is_too_large) == ({ONE_NODE: 3, TWO_NODES: 3}, False)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("on", "runs_before", "verdict"), [("a", 0, Verdict.AT_RISK), ("abc", 3, Verdict.OK)])
def test_verdict_is_reported_once_as_soon_as_it_is_certain(tmp_path, monkeypatch, on, runs_before, verdict):
    monkeypatch.setattr(f"{ASSESS}.NOTICEABLE_WORK", 1)
    early = []
    result = gxsim.survive(write_snapshot(tmp_path, workload("web", on), "abc"), on_verdict=early.append)
    assert [(so_far.asked[ONE_NODE], so_far.verdict) for so_far in early] == [(runs_before, verdict)]
    assert result.verdict == verdict


@pytest.mark.slow
def test_a_missed_target_is_reported_after_one_run(tmp_path, monkeypatch):
    monkeypatch.setattr(f"{ASSESS}.NOTICEABLE_WORK", 1)
    early, path = [], write_snapshot(tmp_path, workload("web", "b"), "abc")
    gxsim.survive(path, sizes=1, max_downtime="10s", on_verdict=early.append)
    assert [(so_far.asked[ONE_NODE], so_far.verdict) for so_far in early] == [(1, Verdict.AT_RISK)]


@pytest.mark.slow
def test_early_verdict_goes_to_standard_error_only(tmp_path, monkeypatch):
    path = str(write_snapshot(tmp_path, workload("web", "a"), "abc"))
    commands = (["lose", "a"], ["drain", "a"], ["drain", "--all"], ["survive"])
    quick = [CliRunner().invoke(app, [*command, "-f", path]) for command in commands]
    monkeypatch.setattr("gxsim.report.progress._can_redraw", lambda: True)
    for command, before in zip(commands, quick, strict=True):
        after = CliRunner().invoke(app, [*command, "-f", path])
        assert (after.stdout, after.stderr.count("So far: "), "So far" in before.stderr) == (before.stdout, 1, False)
    assert "So far" not in CliRunner().invoke(app, ["survive", "-o", "json", "-f", path]).stderr


@pytest.mark.slow
def test_other_scheduling_orders_leave_the_budget_to_the_tables(tmp_path):
    high = {"priority": 9, "priorityClassName": "high"}
    objects = [*workload("web", "ab", cpu="3", pod_spec=high), *workload("api", "cd", cpu="3")]
    path = write_snapshot(tmp_path, [builders.priority_class("high", 9), *objects], "abcd")
    sweep = FailureSweep(SimulationStart(resolve_case(path)), measure=measure_failure)
    search, nodes = create_search(sweep, WorkBudget()), sweep.node_sets(1)
    search.simulate(nodes, "node failures")
    spent = search.budget.spent
    assert any(sweep.screen.may_preempt(failure.nodes) for failure in nodes)
    search.compare_orders(nodes, Judge(Suite(), sweep.classifier), is_decided=False)
    assert search.budget.spent == spent


@pytest.mark.slow
@pytest.mark.parametrize(("job_cpu", "preempts"), [("2", True), ("100m", False)])
def test_a_later_job_may_preempt_after_a_failure(tmp_path, job_cpu, preempts):
    high = {"priority": 9, "priorityClassName": "high"}
    pod = {"restartPolicy": "Never", "containers": [builders.container(cpu=job_cpu)], **high}
    spec = {"schedule": "*/10 * * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    cron_job = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "sync"}, "spec": spec}
    objects = [builders.priority_class("high", 9), builders.live(cron_job)]
    objects += [*workload("one", "a", cpu="3"), *workload("two", "b", cpu="3")]
    sweep = FailureSweep(SimulationStart(resolve_case(write_snapshot(tmp_path, objects, "abc"))))
    empty_node = sweep.node_sets(1)[2]
    assert sweep.evaluate(empty_node).has_preemption == preempts
    assert may_hide_effects(sweep.screen, empty_node.nodes) == preempts


@pytest.mark.slow
def test_the_score_reuses_only_runs_that_do_not_depend_on_the_scheduling_order(monkeypatch):
    """After node a fails, api preempts search only if it reaches the scheduler before web."""
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.MAX_RUNS", 8)
    objects = [builders.node("a", cpu="4"), builders.node("b", cpu="3"), builders.node("c", cpu="4")]
    for name, cpu in (("api", "3"), ("web", "1")):
        objects += workload(name, "ac", cpu=cpu, pod_spec={"priority": 9})
    start = SimulationStart(gxsim.load(builders.snapshot(*objects, *workload("search", "b", cpu="2"))))
    sweep = FailureSweep(start, horizon_s=DURATION_S, measure=measure_failure)
    search, nodes = create_search(sweep, WorkBudget()), sweep.node_sets(1)[:2]
    search.simulate(nodes, "node failures")
    search.compare_orders(nodes, Judge(Suite(), sweep.classifier), is_decided=False)
    reused = {failure.name: impact.down for failure, impact in search.impacts_for_score().items()}
    assert reused == {"b": {"default/search"}}
