"""Forked workers return each result once, and leave no process behind."""

import os
import signal
import sys
import threading
import time

import psutil
import pytest

from gxsim.util.fork_pool import can_fork, count_busy_forks, start_forks
from gxsim.util.lost_result import Lost

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="workers are forked only on Linux")


@pytest.fixture(autouse=True)
def leaves_no_process():
    before = set(psutil.Process().children())
    yield
    assert set(psutil.Process().children()) <= before


def map_in_forks(function, items, workers):
    with start_forks(function, items, workers) as arrivals:
        results = dict(arrivals)
    return [results[index] for index in range(len(items))]


def test_workers_begin_before_a_result_is_read_and_are_busy_until_they_have_one():
    reader, writer = os.pipe()
    with start_forks(lambda size: os.read(reader, size), [1], 2) as results:
        assert count_busy_forks() == 1
        os.write(writer, b"x")
        while count_busy_forks():
            time.sleep(0.01)
        assert list(results) == [(0, b"x")]
    os.close(reader)
    os.close(writer)


def test_results_come_from_other_processes():
    items, pids = zip(*map_in_forks(lambda item: (item, os.getpid()), range(9), 2), strict=True)
    assert (items, len(set(pids) - {os.getpid()})) == (tuple(range(9)), 2)


@pytest.mark.parametrize(("deadly", "lost"), [({3}, {3}), ({0, 1}, set(range(6)))])
def test_a_killed_worker_loses_its_item_and_the_last_one_all_others(deadly, lost):
    parent = os.getpid()

    def square(item):
        if item in deadly and os.getpid() != parent:
            os.kill(os.getpid(), signal.SIGKILL)
        return item * item

    assert list(map_in_forks(square, range(6), 2)) == [Lost.RESULT if item in lost else item**2 for item in range(6)]


@pytest.mark.slow
def test_an_error_loses_its_item():
    assert map_in_forks(lambda item: 1 / item, [2, 0, 1], 2) == [0.5, Lost.RESULT, 1]


@pytest.mark.slow
def test_workers_ignore_ctrl_c():
    parent = os.getpid()

    def interrupt_worker(_):
        if os.getpid() != parent:
            signal.raise_signal(signal.SIGINT)
        return os.getpid()

    assert Lost.RESULT not in map_in_forks(interrupt_worker, range(4), 2)


def test_ctrl_c_ends_busy_workers():
    parent = os.getpid()

    def interrupt_parent(item):
        if item:
            os.kill(parent, signal.SIGINT)
        time.sleep(60)

    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            list(map_in_forks(interrupt_parent, range(2), 2))
    finally:
        signal.signal(signal.SIGINT, handler)


def test_a_process_with_other_threads_is_not_forked():
    ended = threading.Event()
    thread = threading.Thread(target=ended.wait)
    thread.start()
    is_forked = can_fork()
    ended.set()
    thread.join()
    assert not is_forked
