"""Of the runs behind a sequence of drains, only the last builds tables."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.questions.drain import drain_run
from tests.support import builders

TIMEOUT_S = 600.0


def load_start() -> SimulationStart:
    nodes = [builders.node(name, ready=True) for name in "abc"]
    web = builders.running(builders.deployment("web"), on="ab")
    return SimulationStart(gxsim.cluster(builders.snapshot(*nodes, *web)).case)


@pytest.fixture
def runs(monkeypatch):
    """The runs that were simulated."""
    completed, simulate = [], drain_run.simulate_failures

    def record(*arguments):
        for run in simulate(*arguments):
            completed.append(run)
            yield run

    monkeypatch.setattr(drain_run, "simulate_failures", record)
    return completed


def test_only_the_last_run_has_tables(runs):
    drain_run.simulate_drains(load_start(), [0, 1], TIMEOUT_S)
    assert [set(run.tables) for run in runs] == [set(), {"pods", "services"}]


def test_a_repeat_in_another_order_has_no_tables(runs):
    drain_run.rerun_drains([0, 1], TIMEOUT_S, load_start())
    assert [run.tables for run in runs] == [{}, {}]
