"""``survive`` prints the same bytes in one process, in forked or spawned workers, and on Dask."""

import os
import signal
import sys

import nbformat
import pytest
from nbclient import NotebookClient
from typer.testing import CliRunner

import gxsim
from benchmarks.production import write_cluster
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.runs.parallel import map_runs
from gxsim.cli import app
from tests.support.dask_cluster import local_dask_cluster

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
    monkeypatch.setattr("gxsim.util.fork_pool.can_fork", lambda: forks)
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


def test_the_parent_takes_over_from_a_spawned_worker_that_is_killed(monkeypatch):
    monkeypatch.setattr("gxsim.util.fork_pool.can_fork", lambda: False)
    parent = os.getpid()

    def double(item):
        if item == 2 and os.getpid() != parent:
            os.kill(os.getpid(), signal.SIGKILL)
        return 2 * item

    assert list(map_runs(double, range(5), jobs=2, work=0)) == [0, 2, 4, 6, 8]


def test_dask_gives_the_same_answer_although_a_worker_is_killed(snapshot, serial, tmp_path, monkeypatch):
    expected = gxsim.survive(snapshot, jobs=1, **SINGLE_FAILURES)
    simulate = FailureSweep._simulate_damage

    def simulate_only_other_orders(sweep, failure):
        assert sweep.start.case.pod_order, "the first order is left to the workers"
        return simulate(sweep, failure)

    monkeypatch.setattr(FailureSweep, "_simulate_damage", simulate_only_other_orders)
    with local_dask_cluster(tmp_path) as (address, workers):
        assert answer(snapshot, "--dask", address) == serial

        def kill_one(done, _):
            if done == 1:
                os.kill(workers.pop(), signal.SIGKILL)

        result = gxsim.survive(snapshot, dask=address, progress=kill_one, **SINGLE_FAILURES)
    assert len(workers) == 1
    for name, table in expected.tables.items():
        assert list(result.tables[name].rows()) == list(table.rows()), name
