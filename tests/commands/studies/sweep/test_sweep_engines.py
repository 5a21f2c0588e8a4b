"""A study on real worker processes and on a real Dask cluster, whose workers are killed."""

import os
import pickle
import signal
import sys
from pathlib import Path

import psutil
import pytest

import gxsim
from gxsim.analysis.base.runs import parallel
from gxsim.commands.studies.sweep.rounds import TaskFactory
from gxsim.commands.studies.sweep.store import RunStore
from gxsim.commands.studies.sweep.worker import KILLED, RunOutcome
from tests.support.dask_cluster import local_dask_cluster
from tests.support.studies import GRACE, REPLICAS, scenario, study

pytestmark = pytest.mark.slow
KILLER = 3, 1  # the point and its run


class Deadly:
    """Kills the process that unpickles it."""

    def __reduce__(self):
        return signal.raise_signal, (int(signal.SIGKILL),)


def play(folder, **options):
    answer = gxsim.sweep("study.yaml", out=folder, **options)
    gxsim.write(answer, Path(folder))
    return answer


def contents(folder):
    return {file.relative_to(folder): file.read_bytes() for file in Path(folder).rglob("*.*")}


@pytest.fixture
def serial(tmp_path, monkeypatch):
    """The answer of the study in this process, with its files in the folder serial."""
    monkeypatch.chdir(tmp_path)
    scenario()
    study(GRACE, REPLICAS, runs=3)
    return play("serial", jobs=1)


def after_fifth_run(monkeypatch, action):
    add, kept = RunStore.add, []

    def add_and_act(store, key, *arguments, **keywords):
        add(store, key, *arguments, **keywords)
        kept.append(key)
        if len(kept) == 5:
            action()

    monkeypatch.setattr(RunStore, "add", add_and_act)


@pytest.fixture
def on_spawned(monkeypatch):
    """The options of the study, and a function that gives the process ids of its workers."""
    monkeypatch.setattr(parallel, "can_fork", lambda: False)

    def workers():
        return [child.pid for child in psutil.Process().children() if "LokyProcess" in str(child.cmdline())]

    return {"jobs": 2}, workers


@pytest.fixture
def on_forks(monkeypatch):
    """The same for forked workers."""
    if sys.platform != "linux":
        pytest.skip("workers are forked only on Linux")
    monkeypatch.setattr(parallel, "can_fork", lambda: True)
    others = set(psutil.Process().children())
    return {"jobs": 2}, lambda: [child.pid for child in set(psutil.Process().children()) - others]


@pytest.fixture
def on_dask(tmp_path):
    """The same for a Dask cluster."""
    with local_dask_cluster(tmp_path) as (address, workers):
        yield {"dask": address}, lambda: workers


@pytest.mark.parametrize("engine", ["on_forks", "on_spawned", "on_dask"])
def test_killed_workers_cost_only_the_run_that_kills_each(engine, serial, request, monkeypatch):
    options, workers = request.getfixturevalue(engine)
    after_fifth_run(monkeypatch, lambda: os.kill(workers()[0], signal.SIGKILL))
    play("killed", **options)
    assert contents("killed") == contents("serial")

    def task(tasks, *run, usual=TaskFactory.task):
        return usual(tasks, *run)._replace(point=pickle.dumps(Deadly())) if run == KILLER else usual(tasks, *run)

    monkeypatch.setattr(TaskFactory, "task", task)
    answer = play("deadly", **options)
    failed = [(row["error"], row["command"]) for row in answer.failed_runs.rows()]
    assert failed == [(RunOutcome.parse(KILLED).error, "gxsim sweep study.yaml --point 3 --seed 2")]
    assert [*answer.runs.rows()] == [row for row in serial.runs.rows() if (row["point"], row["seed"]) != (3, 2)]


@pytest.mark.usefixtures("serial")
def test_ctrl_c_loses_no_finished_run_and_leaves_no_worker(on_forks, monkeypatch):
    after_fifth_run(monkeypatch, lambda: signal.default_int_handler(signal.SIGINT, None))
    with pytest.raises(KeyboardInterrupt):
        play("stopped", jobs=2)
    assert not on_forks[1]()
    assert play("stopped", resume=True, jobs=1).resumed == 5
    assert contents("stopped") == contents("serial")
