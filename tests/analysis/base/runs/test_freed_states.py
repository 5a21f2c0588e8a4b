"""Runs that are repeated many times free their states without the garbage collector, which rarely runs."""

import math
import weakref

import pytest

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.inputs.rollout import simulate_rollout
from gxsim.analysis.questions.drain.upgrade_run import UpgradeMethod, rerun_upgrade
from gxsim.simulation.dependencies.build import get_graph
from gxsim.util.gc_tuning import collector_paused
from tests.support import builders as b

DENY_ALL = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "metadata": {"namespace": "shop", "name": "deny-all"},
    "spec": {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]},
}


@pytest.fixture
def case(tmp_path):
    objects = [b.node("a", cpu="2"), b.node("b", cpu="4"), b.deployment("shop/web", 2), DENY_ALL]
    return resolve_case(b.write_list(tmp_path / "cluster.json", objects))


def test_an_initial_state_lasts_only_as_long_as_its_start(case):
    with collector_paused():
        start = SimulationStart(case)
        get_graph(start.state, case.model)
        state = weakref.ref(start.state)
        assert state() is not None
        del start
        assert state() is None


def test_the_state_of_an_upgrade_is_freed(case):
    with collector_paused():
        run = rerun_upgrade(UpgradeMethod(away_s=60, timeout_s=math.inf), SimulationStart(case))
        state = weakref.ref(run.state)
        del run
        assert state() is None


def test_the_state_of_a_rollout_is_freed(case):
    with collector_paused():
        _, rollout = simulate_rollout(case, resumes=True)
        state = weakref.ref(rollout.state)
        del rollout
        assert state() is None
