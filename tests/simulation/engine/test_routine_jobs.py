"""Counting routine CronJob runs gives the same Jobs, pods and outages as simulating each of them."""

import math
import random
from pathlib import Path
from typing import Any

import pytest

from benchmarks.production import write_cluster
from gxsim.analysis.base.runs import runner
from gxsim.analysis.base.runs.failures import zone_failures
from gxsim.analysis.base.runs.runner import CompletedRun, SimulationStart
from gxsim.analysis.base.runs.tables import RunTables
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep, build_faults
from gxsim.analysis.failures.outage.impact import impacts_table
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain import upgrade as upgrade_command
from gxsim.analysis.questions.drain.upgrade_run import UpgradeMethod, rerun_upgrade
from gxsim.kube.controllers.common.informer import WorkQueue
from gxsim.kube.state.workloads import Jobs
from gxsim.simulation.engine.routine_jobs import KnownPodGroups
from tests.support.cases.downtime import named
from tests.support.sampling import examples, slow_except
from tests.support.small_runs import Object, app, node, stop, write

NODES = [node(name) for name in "abc"]
SCHEDULES = ("* * * * *", "*/2 * * * *", "*/5 * * * *", "*/5 * * * *", "1-59/7 * * * *", "@every 200s")


def cron_job(name: str, schedule: str, cpu: str = "100m", pod: Object | None = None, **spec: Any) -> Object:
    container = {"name": "c", "image": "c:1", "resources": {"requests": {"cpu": cpu}}}
    pod_spec = {"containers": [container], "restartPolicy": "Never"} | (pod or {})
    job = {"template": {"metadata": {"labels": {"job": name}}, "spec": pod_spec}, "backoffLimit": 0}
    spec |= {"schedule": schedule, "jobTemplate": {"spec": job}}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec}


def random_case(folder: Path, rng: random.Random) -> Path:
    """CronJobs of all sizes beside a Deployment that fills up to half of the cluster, and one node failure."""
    objects, timings = [*NODES, *app("web", rng.randint(1, 4)), *app("db", 1, kind="StatefulSet")], []
    objects[len(NODES)]["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1500m"}}
    for name in ("x", "y", "z")[: rng.randint(1, 3)]:
        pod = {"nodeSelector": {"kubernetes.io/hostname": rng.choice("abc")}} if rng.random() < 0.3 else {}
        policy = rng.choice(("Allow", "Forbid", "Replace"))
        cpu = rng.choice(("100m", "100m", "1", "2500m"))
        objects.append(cron_job(name, rng.choice(SCHEDULES), cpu, pod, concurrencyPolicy=policy))
        timings.append({"labels": {"job": name}, "run": f"{rng.choice((5, 20, 20, 45, 150))}s", "source": "chosen"})
    fault = stop(f"{rng.randint(10, 900)}s", rng.choice((None, "2m", "10m")), nodes=[rng.choice("abc")])
    return write(folder, objects, [fault], "30m", podTimings=timings)


def fail(start: SimulationStart) -> CompletedRun:
    spec = runner.RunSpec(faults=start.case.scenario.faults, horizon_s=start.case.scenario.horizon_s)
    return next(runner.simulate_failures(start, (), [spec]))


def upgrade(start: SimulationStart) -> CompletedRun:
    return rerun_upgrade(UpgradeMethod(away_s=400, timeout_s=600), start)


def count(run: CompletedRun) -> int:
    return len(run.state.records.read(Jobs).counted)


def assert_same_tables(start: SimulationStart, fast: CompletedRun, full: CompletedRun) -> None:
    """Times may differ by the random spread of the pods' start times."""
    assert count(full) == 0
    tables = [RunTables(start.case, run.timeline) for run in (fast, full)]
    for name in ("jobs", "cron_jobs", "services", "pods"):
        actual, expected = (list(by_name[name].rows()) for by_name in tables)
        if name == "jobs":
            actual, expected = (sorted(rows, key=lambda row: row["job"]) for rows in (actual, expected))
        assert actual == [pytest.approx(row, abs=0.1) for row in expected], name


@pytest.mark.parametrize("seed", slow_except((0,), range(examples(30))))
@pytest.mark.parametrize("simulate", [fail, upgrade])
def test_the_tables_equal_those_of_the_full_simulation(simulate, seed, tmp_path, monkeypatch):
    start = SimulationStart(resolve_case(random_case(tmp_path, random.Random(seed))))
    fast = simulate(start)
    monkeypatch.setattr(runner, "has_only_node_faults", lambda _: False)
    assert_same_tables(start, fast, simulate(start))


@pytest.mark.parametrize("seed", slow_except((0,), range(examples(18))))
def test_a_counted_run_needs_no_sync(seed, tmp_path, monkeypatch):
    start = SimulationStart(resolve_case(random_case(tmp_path, random.Random(seed))))
    fast = fail(start)
    monkeypatch.setattr(WorkQueue, "postpone", lambda *_: None)
    synced = fail(start)
    assert fast.timeline.events == synced.timeline.events
    assert fast.state.records.read(Jobs) == synced.state.records.read(Jobs)


def test_a_run_that_inherits_the_groups_of_pods_equals_the_first(tmp_path):
    start = start_with(tmp_path, [cron_job("x", "*/5 * * * *"), cron_job("y", "*/10 * * * *", "1")])
    first, second = fail(start), fail(start)
    assert start.settled.records.read(KnownPodGroups).by_templates
    assert first.timeline.events == second.timeline.events
    assert first.state.records.read(Jobs) == second.state.records.read(Jobs)


def start_with(folder: Path, objects: list[Object], at: str = "7m", **model: Any) -> SimulationStart:
    model.setdefault("podTimings", [{"run": "20s", "source": "chosen"}])
    return SimulationStart(
        resolve_case(write(folder, [*NODES, *objects], [stop(at, None, nodes=["a"])], "1h", **model))
    )


def test_only_the_first_run_of_an_undisturbed_cron_job_is_simulated(tmp_path):
    start = start_with(tmp_path, [cron_job("x", "*/5 * * * *")])
    run = fail(start)
    [row] = RunTables(start.case, run.timeline)["cron_jobs"].rows()
    assert (row["started"], row["succeeded"], count(run)) == (11, 11, 10)


@pytest.mark.slow
def test_a_job_on_the_failing_node_is_simulated_and_fails(tmp_path):
    start = start_with(tmp_path, [cron_job("x", "*/5 * * * *")], at="15m10s")
    outcomes = RunTables(start.case, fail(start).timeline)["jobs"].columns["outcome"]
    assert list(outcomes[:4]) == ["complete", "complete", "cannot end", "complete"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("others", "model"),
    [
        ([named("v1", "ResourceQuota", hard={"pods": "10"})], {}),
        ([named("v1", "Service", selector={"job": "x"}, ports=[{"port": 80}])], {}),
        ([named("policy/v1", "PodDisruptionBudget", minAvailable=1, selector={})], {}),
        ([], {"podTimings": [{"run": "20s", "start": ["1s", "30s"], "source": "chosen"}]}),
        ([], {"podTimings": [{"run": "20s", "exitCodes": [1], "source": "chosen"}]}),
    ],
)
def test_jobs_that_can_differ_or_that_something_counts_are_all_simulated(others, model, tmp_path):
    assert count(fail(start_with(tmp_path, [cron_job("x", "*/5 * * * *"), *others], **model))) == 0


@pytest.mark.slow
@pytest.mark.parametrize("cpu_percent", [60, 95])
def test_jobs_are_counted_while_node_pools_are_idle(cpu_percent, tmp_path, monkeypatch):
    write_cluster(tmp_path, 6, has_karpenter=True, cpu_share=cpu_percent / 100)
    sweep = FailureSweep(SimulationStart(resolve_case(tmp_path / "snapshot.json")))
    start, faults = sweep.start, build_faults(sweep.start.settled, sweep.node_sets(1)[-1], 60.0, None)
    spec = runner.RunSpec(faults=faults, horizon_s=3600.0)
    fast = next(runner.simulate_failures(start, (), [spec]))
    monkeypatch.setattr(runner, "has_only_node_faults", lambda _: False)
    full = next(runner.simulate_failures(start, (), [spec]))
    assert count(fast) > 0
    assert len(fast.state.nodes) == len(full.state.nodes)
    assert_same_tables(start, fast, full)


def assert_same_impacts(sweep: FailureSweep, failures, monkeypatch) -> None:
    fast = sweep.evaluate_all(failures)
    monkeypatch.setattr(runner, "has_only_node_faults", lambda _: False)
    full = FailureSweep(sweep.start, horizon_s=sweep.baseline.timeline.horizon_s).evaluate_all(failures)
    for actual, expected in zip(fast, full, strict=True):
        rows = [pytest.approx(row, abs=0.1) for row in impacts_table(expected.impacts).rows()]
        assert list(impacts_table(actual.impacts).rows()) == rows, actual.label


@pytest.mark.parametrize("seed", slow_except((0,), range(examples(10))))
def test_jobs_learned_from_the_baseline_change_no_impact(seed, tmp_path, monkeypatch):
    sweep = FailureSweep(SimulationStart(resolve_case(random_case(tmp_path, random.Random(seed)))), horizon_s=1200)
    assert_same_impacts(sweep, sweep.node_sets(1), monkeypatch)


@pytest.mark.slow
@pytest.mark.parametrize("cpu_percent", [95, 75, 60, 85][: examples(4, few=2)])
def test_learned_jobs_change_no_impact_in_a_production_cluster(cpu_percent, tmp_path, monkeypatch):
    write_cluster(tmp_path, 9, cpu_share=cpu_percent / 100)
    case = resolve_case([tmp_path / "snapshot.json", tmp_path / "top.txt"]).with_seed(cpu_percent)
    sweep = FailureSweep(SimulationStart(case), horizon_s=1800)
    nodes = random.Random(cpu_percent).sample(sweep.node_sets(1), 3)
    assert_same_impacts(sweep, [*nodes, zone_failures(sweep.start.state)[0]], monkeypatch)


def test_a_failure_simulates_no_job_that_the_baseline_has_shown_to_be_routine(tmp_path):
    sweep = FailureSweep(start_with(tmp_path, [cron_job("x", "10,30 * * * *")]))
    failure = sweep.inspect(sweep.node_sets(1)[0])
    assert (count(failure.run), len(failure.state.pod_names)) == (2, 0)


def retrying(cron: Object, **job_spec: Any) -> Object:
    cron["spec"]["jobTemplate"]["spec"] |= {"backoffLimit": 6} | job_spec
    return cron


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("job_spec", "run", "is_omitted"),
    [
        ({}, "20s", True),
        ({"backoffLimit": 0}, "20s", False),
        ({"activeDeadlineSeconds": 60}, "20s", False),
        (
            {"podFailurePolicy": {"rules": [{"action": "FailJob", "onPodConditions": [{"type": "DisruptionTarget"}]}]}},
            "20s",
            False,
        ),
        ({}, "400s", False),
    ],
)
def test_only_jobs_that_survive_an_eviction_are_left_out(job_spec, run, is_omitted, tmp_path):
    objects = [retrying(cron_job("x", "*/10 * * * *"), **job_spec)]
    start = start_with(tmp_path, objects, podTimings=[{"run": run, "source": "chosen"}])
    upgraded = rerun_upgrade(UpgradeMethod(away_s=400, timeout_s=600, routine_jobs_until_s=0.0), start)
    assert bool(upgraded.state.records.read(Jobs).omitted) == is_omitted


def upgrade_with_and_without_jobs(path: Path, monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    plans = []
    for until_s in (math.inf, 0.0):
        monkeypatch.setattr(upgrade_command, "affordable_jobs_s", lambda _, until_s=until_s: until_s)
        plans.append(upgrade_command.upgrade(path, advise=False))
    return plans


def mentions_omitted_jobs(plan: Any) -> bool:
    return any("CronJob" in note.subject and "--runs" in note.reason for note in plan.beginning.notes)


@pytest.mark.parametrize("seed", slow_except((), range(examples(18))))
def test_leaving_out_jobs_never_changes_the_verdict_of_an_upgrade(seed, tmp_path, monkeypatch):
    rng = random.Random(seed)
    objects = [*NODES, *app("web", rng.randint(1, 4))]
    objects[len(NODES)]["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1500m"}}
    for name in "xy":
        cron = cron_job(name, rng.choice(SCHEDULES[:3]), rng.choice(("100m", "1", "2500m")))
        objects.append(retrying(cron, backoffLimit=rng.choice((0, 6, 6))))
    path = write(tmp_path, objects, [], "30m", podTimings=[{"run": "45s", "source": "chosen"}])
    full, short = upgrade_with_and_without_jobs(path, monkeypatch)
    assert short.verdict == full.verdict
    if not short.verdict.is_error:
        assert not mentions_omitted_jobs(short)
        assert [list(table.rows()) for table in short.tables.values()] == [
            list(table.rows()) for table in full.tables.values()
        ]


@pytest.mark.slow
@pytest.mark.parametrize("cpu_percent", [82, 60][: examples(2, few=1)])
def test_an_upgrade_without_later_jobs_says_so_and_finds_the_same_outages(cpu_percent, tmp_path, monkeypatch):
    write_cluster(tmp_path, 8, cpu_share=cpu_percent / 100)
    full, short = upgrade_with_and_without_jobs(tmp_path / "snapshot.json", monkeypatch)
    assert (mentions_omitted_jobs(full), mentions_omitted_jobs(short)) == (False, True)
    down = [{row["service"] for row in plan.services.rows() if row["state"] == "fails"} for plan in (full, short)]
    assert down[0] == down[1]
