"""Runs that are repeated many times free their states without the garbage collector, which rarely runs."""

import math
import weakref

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.capacity.sizing import node_removal_search
from gxsim.analysis.capacity.sizing.verification import SavingsVerifier
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.inputs.rollout import simulate_rollout
from gxsim.analysis.inputs.rollout_run import ManifestRollout, simulate_rollout_baseline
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


def test_the_synced_state_lasts_only_as_long_as_its_start(case):
    with collector_paused():
        start = SimulationStart(case)
        state = weakref.ref(start.synced)
        del start
        assert state() is None


def test_the_state_of_the_baseline_of_a_rollout_is_freed(case):
    with collector_paused():
        state = weakref.ref(simulate_rollout_baseline(SimulationStart(case), 60.0).state)
        assert state() is None


@pytest.mark.parametrize("finds_outages", [True, False])
def test_a_revision_keeps_its_run_only_to_find_outages(case, monkeypatch, finds_outages):
    states = record_rollout_states(monkeypatch)
    with collector_paused():
        revision = Revision.first(case, finds_outages=finds_outages).apply_changes({"scale": "shop/web=3"})
        assert revision.placed.state.pod_active.sum() == 3
        assert [state() is not None for state in states] == [finds_outages]


def test_size_frees_the_drain_of_a_large_cluster_before_it_verifies_the_saving(monkeypatch):
    states, verify, kept = record_rollout_states(monkeypatch), SavingsVerifier.verify, []

    def count_and_verify(*arguments):
        kept.append(sum(state() is not None for state in states))
        return verify(*arguments)

    monkeypatch.setattr(node_removal_search, "DRAIN_WORK", 0)
    monkeypatch.setattr(SavingsVerifier, "verify", count_and_verify)
    nodes = [b.node(f"n{cpu}", cpu=str(cpu)) for cpu in (2, 3, 4)]
    result = gxsim.size(b.snapshot(*nodes, *b.running(b.deployment("shop/web", cpu="1"), ["n2"])), survive="node=0")
    assert result.rows_of("remove")
    assert states
    assert kept == [0]


def record_rollout_states(monkeypatch):
    """Return a list that receives a weak reference to the final state of each rollout."""
    states, run = [], ManifestRollout.__init__

    def run_and_record(rollout, *arguments, **options):
        run(rollout, *arguments, **options)
        states.append(weakref.ref(rollout.state))

    monkeypatch.setattr(ManifestRollout, "__init__", run_and_record)
    return states
