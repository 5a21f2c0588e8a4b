"""Ranges of drain times over pod timings and seeds, and Jobs that a drain fails."""

import json
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from gxsim import ScenarioError, drain, upgrade
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders as k8s
from tests.support.answers import outcomes
from tests.support.builders import pdb
from tests.support.cases.capacity import PROBE, job, timings, workers, workload, written


def impacts(plan) -> dict[str, str]:
    """Return the worst impact on each object."""
    return dict(reversed(outcomes(render(plan, with_fixes=False))))


@pytest.mark.slow
def test_stated_ranges_give_the_times_of_their_ends(tmp_path: Path) -> None:
    def plan_with(**times: Any) -> Any:
        return drain(written(tmp_path, *workers(2), *workload("web", 1, readinessProbe=PROBE), timings(**times)), "n1")

    plan = plan_with(stop=["5s", "25s"], ready=["20s", "8m"])
    assert (plan.fastest_duration_s, plan.slowest_duration_s) == (5.0, 25.0)
    assert 5 < plan.duration_s < 25
    assert plan.services.columns["fastest_none_s"] == plan_with(stop="5s", ready="20s").services.columns["none_s"]
    assert plan.services.columns["slowest_none_s"] == plan_with(stop="25s", ready="8m").services.columns["none_s"]
    assert plan.is_drawn


@pytest.mark.slow
def test_a_service_that_only_slow_starts_take_away_is_named_with_its_longest_outage(tmp_path: Path) -> None:
    web = workload("web", 2, readinessProbe=PROBE)
    plan = upgrade(written(tmp_path, *workers(2), *web, timings(stop=["1s", "25s"], ready=["20s", "8m"])), surge=1)
    # The second pod is evicted 5 minutes after the quickest drain, 3 minutes before the first successor is Ready.
    assert plan.services.columns["slowest_away_s"] == [pytest.approx(180, abs=5)]
    assert impacts(plan)["web"].startswith("down for up to ~3m (")  # the share of the runs whose starts are slow enough


def test_the_start_of_a_daemon_set_after_a_reboot_is_a_range(tmp_path: Path) -> None:
    service, deployment = workload("ingress", 1, startupProbe=PROBE | {"failureThreshold": 60})
    del deployment["spec"]["replicas"]
    row = next(upgrade(written(tmp_path, *workers(1), service, deployment | {"kind": "DaemonSet"})).services.rows())
    assert row["slowest_away_s"] - row["fastest_away_s"] == pytest.approx(58, abs=3)


@pytest.mark.slow
def test_a_majority_that_only_slow_starts_cost_is_named(tmp_path: Path) -> None:
    store = workload("zk", 3, image="zookeeper:3.9", readinessProbe=PROBE, local=True)
    store = [one | {"provisioner": "ebs.csi.aws.com"} if "provisioner" in one else one for one in store]
    plan = upgrade(written(tmp_path, *workers(3), *store, timings(ready=["1s", "6m"])), surge=1)
    assert plan.keeps_quorum is False
    assert impacts(plan)["zk"].startswith("down for up to ~3m (")


@pytest.mark.slow
def test_a_drain_of_two_members_names_the_lost_majority(tmp_path: Path) -> None:
    plan = drain(written(tmp_path, *workers(3), *workload("zk", 3, local=True, image="zookeeper:3.9")), ["n1", "n2"])
    assert impacts(plan)["zk"] == "down until uncordon"


@pytest.mark.slow
def test_a_time_out_that_only_slow_starts_reach_is_named(tmp_path: Path) -> None:
    objects = *workload("web", 2, readinessProbe=PROBE), pdb("web", maxUnavailable=1), timings(ready=["1s", "130s"])
    plan = drain(written(tmp_path, *workers(4), *objects), ["n1", "n2"], timeout_s="2m")
    assert (plan.done_runs, plan.slowest_duration_s) == (1, None)
    assert render(plan, with_fixes=False).verdict >= Verdict.WARNING


@pytest.mark.slow
@pytest.mark.parametrize("nodes", ["--all", "n1 n2"])
def test_runs_keep_the_first_one_and_name_the_seed_of_the_longest(tmp_path: Path, nodes: str) -> None:
    path = written(tmp_path, *workers(3), *workload("web", 3), timings(stop=["5s", "25s"]))

    def document(words: str) -> Any:
        return json.loads(CliRunner().invoke(app, ["drain", *f"{nodes} {words} -o json -f".split(), str(path)]).stdout)

    several = document("--seed 5 --runs 4")
    assert several["duration_s"] == document("--seed 5")["duration_s"]
    columns = several["tables"]["ranges"]["columns"]
    figure = {name: values[columns["measure"].index("duration")] for name, values in columns.items()}
    assert several["fastest_duration_s"] <= figure["low"] < figure["high"] <= several["slowest_duration_s"]
    assert document(f"--seed {figure['high_seed']}")["duration_s"] == figure["high"]


@pytest.mark.slow
def test_a_single_run_says_that_it_is_one(tmp_path: Path) -> None:
    path = written(tmp_path, *workers(2), *workload("web", 1))
    assert [plan.beginning.one_run.seed for plan in (drain(path, "n1"), upgrade(path))] == [1, 1]


def test_no_run_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match=r"runs.*\b0"):
        drain(written(tmp_path, *workers(1)), "n1", runs=0)


@pytest.mark.slow
def test_jobs_that_fail_for_good_are_named_and_those_that_are_tried_again_are_not(tmp_path: Path) -> None:
    path = written(tmp_path, *workers(1), job("migrate"), job("patient", backoffLimit=6), timings(run="2h"))
    for plan in (upgrade(path), drain(path, "n1")):
        assert plan.jobs.columns["object"] == ["default/migrate"]
        assert impacts(plan)["migrate"] == "Job fails"


def test_a_job_that_fails_anyway_is_not_put_down_to_the_upgrade(tmp_path: Path) -> None:
    path = written(tmp_path, *workers(1), job("broken"), timings(run="10s", exitCodes=[1]))
    assert not len(upgrade(path, surge=1).jobs)


def test_an_assumed_run_time_does_not_hide_a_job_that_would_fail(tmp_path: Path) -> None:
    plan = upgrade(written(tmp_path, *workers(1), job("migrate")), surge=1)
    assert impacts(plan) == {"migrate": "Job may fail"}
    assert plan.jobs.columns["assumed_run_s"] != [None]


def test_a_pod_that_outlasts_the_slowest_drain_is_not_missing() -> None:
    queue = k8s.stateful_set("shop/queue", 2, pod_spec={"terminationGracePeriodSeconds": 86400})
    plan = drain([*workers(2), queue], "n1")
    assert (len(plan.pods), plan.slowest_duration_s) == (1, None)
    assert not any(impact.missing_pods for impact in plan.impacts)


def test_a_cloudnative_pg_instance_does_not_use_its_whole_stop_delay() -> None:
    spec = {"instances": 2, "storage": {"size": "1Gi"}}
    database = k8s.resource("Cluster", "shop/db", "postgresql.cnpg.io/v1", spec=spec)
    assert 180 <= drain([*workers(2), database], "n1").slowest_duration_s < 240
