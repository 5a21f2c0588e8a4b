"""Damage that only occurs with other seeds, and Jobs and quorums in drains."""

import re
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any

import pytest

from gxsim import drain, lose, run, upgrade
from gxsim.analysis.failures.outage.find_impacts import OTHER_RUN_VERDICTS
from gxsim.analysis.questions.scenario.impacts import with_impacts
from gxsim.commands.report.render import render
from gxsim.report.failures.effects import describe_effect
from gxsim.simulation.results.ranges import LAST_BACK, NO_MAJORITY, WORKLOAD, flag_metric, range_table
from tests.support import small_runs
from tests.support.answers import fixes, screen
from tests.support.builders import pdb
from tests.support.cases.capacity import PROBE, job, timings, workers, workload, written
from tests.support.cases.runs import effects


def zookeeper(**container: Any) -> list[dict[str, Any]]:
    return workload("zk", 3, local=True, image="zookeeper:3.9", **container)


@pytest.mark.parametrize("measure", OTHER_RUN_VERDICTS)
def test_damage_in_other_runs_counts_and_names_a_seed(quiet_run, measure: str) -> None:
    def impact_with(figures_by_seed):
        tables = {**quiet_run.tables, "ranges": range_table(figures_by_seed)}
        return effects(with_impacts(replace(quiet_run, tables=tables, runs=len(figures_by_seed))))

    damage = {flag_metric(WORKLOAD, "shop/web", measure): 1.0}
    (effect,) = impact_with({1: {}, 2: {}, 3: damage, 4: damage})
    assert effect.verdict is OTHER_RUN_VERDICTS[measure]
    assert re.findall(r"\d", describe_effect(effect).why) == ["2", "4", "3"]  # in 2 of 4 runs, with seed 3
    assert impact_with({1: damage, 2: {}}) == []


@pytest.fixture(scope="module")
def quiet_run(tmp_path_factory):
    return small_runs.run(tmp_path_factory.mktemp("quiet"), [small_runs.node("a")], [], "1m")


@pytest.mark.slow
def test_a_majority_that_only_other_runs_lose_is_named(tmp_path: Path) -> None:
    service, members = workload("zk", 3, image="zookeeper:3.9")
    path = written(tmp_path, *workers(4), service, members | {"kind": "StatefulSet"})
    loss = partial(lose, path, ["n1", "n2"], duration_s="2m")
    is_lost = cache(lambda seed: len(loss(seed=seed).lost_majorities) > 0)
    first = next(seed for seed in range(1, 20) if not is_lost(seed) and is_lost(seed + 1))
    result = loss(seed=first, runs=2)
    (quorum,) = (row for row in result.tables["ranges"].rows() if row["measure"] == NO_MAJORITY)
    assert (quorum["object"], quorum["runs_above_zero"], quorum["high_seed"]) == ("default/zk", 1, first + 1)
    assert f"seed {first + 1}" in screen(result)


@pytest.mark.slow
def test_a_lost_quorum_and_the_order_of_recovery_have_their_ranges(tmp_path: Path) -> None:
    path = written(tmp_path, *workers(3), *zookeeper(), timings(start=["10s", "3m"]))
    for nodes, measure in ((["n1", "n2"], NO_MAJORITY), (["n1", "n2", "n3"], LAST_BACK)):
        ranges = lose(path, nodes, duration_s="2m", runs=3).tables["ranges"].rows()
        assert any(row["low"] < row["high"] for row in ranges if row["measure"] == measure)


@pytest.mark.slow
def test_the_sections_of_a_run_say_that_they_are_of_the_first(tmp_path: Path) -> None:
    objects = [small_runs.node("a"), *small_runs.app("web", 1)]
    result = run(small_runs.write(tmp_path, objects, [small_runs.stop("1m", "2m", nodes=["a"])], "5m"), runs=2)
    of_first_run = {grid.name for grid in render(result, with_fixes=False).details() if "(first run)" in grid.title}
    assert {"incident", "services", "pods", "node_losses"} <= of_first_run
    assert not {"ranges", "uptime"} & of_first_run


def test_the_pod_of_a_job_that_has_not_started_yet_counts_as_evicted(tmp_path: Path) -> None:
    plan = drain(written(tmp_path, *workers(1), job("migrate")), "n1")
    assert (plan.nodes.columns["evicted"], plan.obstacles.columns["cause"]) == ([1], ["failed Job"])


def test_pods_that_their_job_ends_at_its_deadline_are_not_lost(tmp_path: Path) -> None:
    result = small_runs.run(tmp_path, [small_runs.node("a"), job("slow", activeDeadlineSeconds=30)], [], "5m")
    assert result.tables["jobs"].columns["reason"] == ["DeadlineExceeded"]
    assert len(result.tables["pods"]) == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("has_budget", "container", "advice"),
    [(True, {}, {"probe"}), (False, {"readinessProbe": PROBE}, {"PDB"}), (False, {}, {"PDB", "probe"})],
)
def test_a_lost_quorum_is_advised_what_it_lacks(tmp_path: Path, has_budget: bool, container: Any, advice: set) -> None:
    objects = [*zookeeper(**container), *[pdb("zk", maxUnavailable=1)] * has_budget, timings(ready="8m")]
    plan = upgrade(written(tmp_path, *workers(3), *objects))
    assert set(re.findall("PDB|probe", fixes(plan))) == advice
