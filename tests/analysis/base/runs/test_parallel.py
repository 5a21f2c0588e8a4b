"""``map_runs`` starts workers only where they pay, and they change no answer."""

import os
import pickle
import signal
import sys
from contextlib import closing

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs import parallel
from gxsim.analysis.base.runs.parallel import (
    AUTOMATIC,
    FORK_S,
    MAX_WORKERS,
    SPAWN_S,
    WorkerChoice,
    get_workers,
    keep_workers,
    map_as_finished,
    map_runs,
    start_runs,
    use_workers,
)
from gxsim.analysis.base.runs.work_budget import WORK_PER_S
from gxsim.cli import app
from gxsim.simulation.simulator import Simulation
from gxsim.util.lost_result import Lost
from gxsim.util.process_pool import pack_function, unpack_function
from tests.support.paths import ROOT

SHOP = str(ROOT / "docs/example/shop.yaml")
needs_fork = pytest.mark.skipif(sys.platform != "linux", reason="workers are forked only on Linux")


@pytest.fixture
def started(monkeypatch):
    """The number of workers and the items of each map that leaves this process, on a machine with 16 processors."""
    maps = []

    def record(function, items, workers, dask):
        maps.append((workers, list(items)))
        yield from map(function, items)

    monkeypatch.setattr(parallel, "_map_in_workers", record)
    monkeypatch.setattr(parallel, "can_fork", lambda: True)
    monkeypatch.setattr(parallel, "cpu_count", lambda: 16)
    return maps


@pytest.mark.parametrize(
    ("jobs", "expected_s", "forks", "workers"),
    [
        (0, 1.9 * FORK_S, True, 0),
        (0, 2 * FORK_S, True, 2),
        (0, 3 * FORK_S, True, 3),
        (0, 1.9 * SPAWN_S, False, 0),
        (0, 3 * SPAWN_S, False, 3),
        (0, 1000, True, MAX_WORKERS),
        (1, 1000, True, 0),
        (12, 0.01, True, 12),
        (12, 0, True, 0),
        (30, 1000, False, 20),
    ],
)
def test_workers_start_once_they_pay_or_are_asked_for(started, monkeypatch, jobs, expected_s, forks, workers):
    monkeypatch.setattr(parallel, "can_fork", lambda: forks)
    with use_workers(jobs):
        assert list(map_runs(abs, range(20), expected_s * WORK_PER_S)) == list(range(20))
    assert started == ([(workers, list(range(20)))] if workers else [])


def test_one_processor_starts_no_worker(started, monkeypatch):
    monkeypatch.setattr(parallel, "cpu_count", lambda: 1)
    assert (list(map_runs(abs, [-1, -2], 1000 * WORK_PER_S)), started) == ([1, 2], [])


def test_little_work_does_not_pay_for_counting_the_processors(started, monkeypatch):
    monkeypatch.setattr(parallel, "cpu_count", lambda: pytest.fail("that imports joblib"))
    assert (list(map_runs(abs, [-1, -2], FORK_S * WORK_PER_S)), started) == ([1, 2], [])


@pytest.mark.parametrize("dask", ["", "scheduler"])
def test_a_scheduler_is_checked_before_the_block(monkeypatch, dask):
    checked = []
    monkeypatch.setattr(parallel, "check_dask", checked.append)
    with use_workers(dask=dask):
        assert checked == ([dask] if dask else [])
        assert get_workers() == WorkerChoice(dask=dask)


def test_the_first_calls_show_that_the_rest_needs_workers(started, monkeypatch):
    clock_s = [0.0]
    monkeypatch.setattr(parallel.time, "thread_time", lambda: clock_s[0])

    def take_an_eighth_of_a_second(item):
        clock_s[0] += 0.125
        return item

    assert list(map_runs(take_an_eighth_of_a_second, range(14))) == list(range(14))
    assert started == [(3, list(range(2, 14)))]


@needs_fork
@pytest.mark.parametrize("jobs", [1, 2])
def test_started_runs_go_to_a_worker_even_alone_and_otherwise_wait_until_they_are_read(monkeypatch, jobs):
    monkeypatch.setattr(parallel, "can_fork", lambda: True)
    calls = []
    with use_workers(jobs), start_runs(lambda item: calls.append(item) or os.getpid(), ["a"], 1) as pids:
        assert calls == []
        assert (list(pids) == [os.getpid()]) is (jobs == 1)


@needs_fork
def test_only_early_workers_yield_to_the_run_of_this_process(monkeypatch):
    monkeypatch.setattr(parallel, "can_fork", lambda: True)
    with use_workers(2):
        with start_runs(os.nice, [0], 1) as niceness:
            assert list(niceness) == [min(19, os.nice(0) + parallel.EARLY_NICENESS)]
        assert list(map_runs(os.nice, [0, 0], 1)) == [os.nice(0)] * 2


def test_busy_workers_count_against_the_limit(started, monkeypatch):
    monkeypatch.setattr(parallel, "count_busy_forks", lambda: 1)
    with use_workers(3):
        assert list(map_runs(abs, range(5), work=1)) == list(range(5))
    assert started == [(2, list(range(5)))]


def test_a_worker_starts_no_workers_of_its_own(started):
    with use_workers(2):
        assert list(map_runs(lambda size: sum(map_runs(abs, range(size), work=1)), [3, 4], work=1)) == [3, 6]
    assert started == [(2, [3, 4])]


def test_a_choice_lasts_for_its_block_and_for_the_functions_that_keep_it():
    with use_workers(3), use_workers():
        later = keep_workers(get_workers)
    assert (get_workers(), later()) == (AUTOMATIC, WorkerChoice(jobs=3))


@pytest.mark.slow
def test_tables_that_are_read_later_keep_the_jobs_of_survive(started):
    result = gxsim.survive(SHOP, sizes=1, jobs=2, advise=False)
    started.clear()
    assert result.score.percent is not None
    assert {workers for workers, _ in started} == {2}


@pytest.mark.parametrize(("jobs", "dask"), [(-1, ""), (1.5, ""), (2, "tcp://127.0.0.1:8786")])
def test_an_invalid_choice_is_rejected(jobs, dask):
    with pytest.raises(gxsim.ScenarioError, match="either a number"), use_workers(jobs, dask):
        pass


@pytest.mark.slow
@pytest.mark.parametrize("forks", [pytest.param(True, marks=needs_fork), False], ids=["forked", "spawned"])
def test_this_process_takes_over_from_a_worker_that_is_killed(monkeypatch, forks):
    monkeypatch.setattr(parallel, "can_fork", lambda: forks)
    parent = os.getpid()

    def double(item):
        if item == 2 and os.getpid() != parent:
            os.kill(os.getpid(), signal.SIGKILL)
        return 2 * item

    with use_workers(2):
        assert list(map_runs(double, range(5), work=1)) == [0, 2, 4, 6, 8]


@needs_fork
def test_the_error_of_a_worker_is_raised_here(monkeypatch):
    monkeypatch.setattr(parallel, "can_fork", lambda: True)
    with use_workers(2), pytest.raises(ZeroDivisionError):
        list(map_runs(lambda item: 1 / item, [2, 0, 1], work=1))


@needs_fork
@pytest.mark.parametrize("items", [range(8), [2]])
def test_long_work_loses_only_the_items_that_kill_two_workers(monkeypatch, tmp_path, items):
    monkeypatch.setattr(parallel, "can_fork", lambda: True)
    parent, mark = os.getpid(), tmp_path / "killed once"

    def double(item):
        assert os.getpid() != parent
        if item == 0 and not mark.exists():
            mark.touch()
            signal.raise_signal(signal.SIGKILL)
        if item in (2, 3, 4):
            signal.raise_signal(signal.SIGKILL)
        return 2 * item

    with use_workers(2):
        finished = sorted(map_as_finished(double, items))
    assert finished == [(item, Lost.RESULT if item in (2, 3, 4) else 2 * item) for item in items]


@needs_fork
@pytest.mark.slow
def test_an_upgrade_starts_its_other_pod_timings_beside_its_first_run(monkeypatch):
    def ask(jobs):
        with use_workers(jobs):
            plan = gxsim.upgrade(SHOP, advise=False)
        return list(plan.nodes.rows()), list(plan.services.rows()), plan.impacts

    expected, simulated, usual = ask(1), [], Simulation.__init__
    monkeypatch.setattr(parallel, "can_fork", lambda: True)
    monkeypatch.setattr(
        Simulation, "__init__", lambda *args, **kwargs: simulated.append(kwargs["setup"]) or usual(*args, **kwargs)
    )
    assert ask(2) == expected
    assert any(row["slowest_ends_s"] > row["ends_s"] for row in expected[0])
    assert {setup.pod_timings for setup in simulated} == {()}


@pytest.mark.slow
def test_a_map_of_spawned_workers_ends_early_without_a_warning(monkeypatch, recwarn):
    monkeypatch.setattr(parallel, "can_fork", lambda: False)
    with use_workers(2), closing(map_runs(abs, range(-50, 0), work=1)) as results:
        assert next(results) == 50
    assert not recwarn


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "lose worker-2 --scale shop/web=9 --runs 3",
        "drain worker-2 --scale shop/web=9 --runs 3",
        "drain --all --scale shop/web=9 --runs 3",
        "whatif --remove-node worker-3 --scale shop/web=9",
        "availability",
        "check",
        "headroom",
        "size --scale shop/web=40 --shape m5.large --shape m5.xlarge",
        "survive",
    ],
)
def test_what_workers_get_can_be_pickled_and_gives_the_same_answer(monkeypatch, command):
    def ask(jobs):
        result = CliRunner().invoke(app, [*command.split(), "-f", SHOP, "-o", "json", "--jobs", jobs])
        assert result.stdout.startswith("{"), result.exception
        return result.stdout

    def map_copies(function, items, workers, dask):
        copy = unpack_function(pack_function(function))
        results = [pickle.dumps(copy(pickle.loads(pickle.dumps(item)))) for item in reversed(items)]
        sent.append(len(items))
        yield from map(pickle.loads, reversed(results))

    expected, sent = ask("1"), []
    monkeypatch.setattr(parallel, "_count_workers", lambda choice, count, expected_s: min(choice.jobs, count))
    monkeypatch.setattr(parallel, "_map_in_workers", map_copies)
    monkeypatch.setattr(parallel, "can_fork", lambda: False)
    assert ask("2") == expected
    assert sent
