"""``survive`` prints the same bytes in one process, in forked or spawned workers, and on Dask."""

import os
import signal
import sys
from contextlib import chdir
from pathlib import Path

import nbformat
import pytest
from nbclient import NotebookClient
from typer.testing import CliRunner

import gxsim
from benchmarks.production import write_cluster
from gxsim.analysis.base.runs.engines import map_on_dask
from gxsim.analysis.base.runs.parallel import map_runs
from gxsim.cli import app
from gxsim.util.process_pool import pack_function
from tests.support.dask_cluster import local_dask_cluster
from tests.support.paths import ROOT

pytestmark = pytest.mark.slow
HORIZON_S = 600  # pods are evicted after six minutes
SINGLE_FAILURES = {"sizes": (1,), "score": False, "advise": False, "horizon_s": HORIZON_S}


@pytest.fixture(scope="module")
def snapshot(tmp_path_factory):
    write_cluster(folder := tmp_path_factory.mktemp("cluster"), 4)
    return str(folder / "snapshot.json")


def answer(snapshot, *options):
    command = ["survive", "-f", snapshot, "--no-advise", "--no-score", "--horizon", f"{HORIZON_S}s"]
    result = CliRunner().invoke(app, [*command, "-o", "json", *options])
    assert result.stdout.startswith("{"), result.output
    return result.stdout


@pytest.fixture(scope="module")
def serial(snapshot):
    return answer(snapshot, "--jobs", "1")


@pytest.mark.parametrize("forks", [sys.platform == "linux", False], ids=["forked", "spawned"])
def test_workers_change_no_byte(snapshot, serial, forks, monkeypatch):
    monkeypatch.setattr("gxsim.analysis.base.runs.parallel.can_fork", lambda: forks)
    assert answer(snapshot, "--jobs", "2") == serial


def test_workers_run_in_a_jupyter_kernel(snapshot):
    code = f"""
import multiprocessing
import gxsim

results = [gxsim.survive({snapshot!r}, jobs=jobs, **{SINGLE_FAILURES}) for jobs in (1, 2)]
serial, parallel = (list(result.tables["impacts"].rows()) for result in results)
len(serial) > 0, serial == parallel, len(multiprocessing.active_children())
"""
    cell = nbformat.v4.new_code_cell(code)
    NotebookClient(nbformat.v4.new_notebook(cells=[cell]), timeout=600).execute()
    assert cell.outputs[-1].data["text/plain"] == "(True, True, 2)"


@pytest.fixture(scope="module")
def dask_cluster(tmp_path_factory):
    with local_dask_cluster(tmp_path_factory.mktemp("dask")) as cluster:
        yield cluster


def write_plan(folder, *options):
    """Return the screen and the files of the plan for the manual's example."""
    command = ["survive", "-f", str(ROOT / "docs/example/shop.yaml"), "--no-score", "--out", "plan", *options]
    folder.mkdir()
    with chdir(folder):
        screen = CliRunner().invoke(app, command).stdout
    return screen, {file.relative_to(folder): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


def test_the_plan_is_the_same_on_dask(dask_cluster, tmp_path, monkeypatch):
    address, _ = dask_cluster
    screen, files = write_plan(tmp_path / "here", "--jobs", "1")
    assert Path("plan/plan.yaml") in files
    sweeps = set()

    def record_sweep(function, items, dask):
        sweeps.add(pack_function(function))
        return map_on_dask(function, items, dask)

    monkeypatch.setattr("gxsim.analysis.base.runs.parallel.map_on_dask", record_sweep)
    assert write_plan(tmp_path / "there", "--dask", address) == (screen, files)
    assert len(sweeps) > 1  # the cluster with the plan too


def test_runs_go_to_the_workers_of_dask_and_an_error_is_raised_here(dask_cluster):
    address, workers = dask_cluster
    with gxsim.use_workers(dask=address):
        assert set(map_runs(lambda _: os.getpid(), range(4), work=1)) <= set(workers)
        with pytest.raises(ZeroDivisionError):
            list(map_runs(lambda item: 1 / item, [2, 0, 1], work=1))


def test_dask_gives_the_same_answer_although_a_worker_is_killed(snapshot, serial, dask_cluster):
    address, workers = dask_cluster
    expected = gxsim.survive(snapshot, jobs=1, **SINGLE_FAILURES)
    assert answer(snapshot, "--dask", address) == serial

    def kill_one(done, _):
        if done == 1:
            os.kill(workers.pop(), signal.SIGKILL)

    result = gxsim.survive(snapshot, dask=address, progress=kill_one, **SINGLE_FAILURES)
    assert len(workers) == 1
    for name, table in expected.tables.items():
        assert list(result.tables[name].rows()) == list(table.rows()), name
