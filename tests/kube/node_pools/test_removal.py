"""The back-offs of node removal in a replay."""

import pytest

import gxsim
from gxsim.analysis.base.runs import runner
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.questions.scenario.replay import replay
from gxsim.kube.node_pools.removal import (
    ADVANCE_SHARE,
    MAX_DRAIN_S,
    MIN_BACK_OFF_S,
    MIN_PAUSE_S,
    RETRY_ALL_S,
    TRIAL_WORK,
    Consolidation,
    NodeRemover,
)
from gxsim.kube.scheduler import DEFAULT_PROFILE
from gxsim.kube.state.node_pools import PoolActivity, RemovalSetup, ScaleDownActivity
from tests.support.node_pools import app, autoscaler_status, eks_node, karpenter_node, node_pool
from tests.support.replays import ON_DEMAND, karpenter_cluster, square_wave, write_input

START_S = 60.0  # after the validation period


class StuckEvictions:
    """Accepts drains but evicts no pod, as under a PDB that stopped allowing it."""

    def __init__(self):
        self.drains = set()

    def drain(self, state, node, now):
        self.drains.add(node)

    def stop_drain(self, node):
        self.drains.remove(node)


class Autoscaler:
    """A NodeRemover on two nodes with one small pod each. If *is_pinned*, each pod fits only on its own node."""

    def __init__(self, folder, *, is_pinned=False, is_karpenter=False):
        objects = [node_pool("general", ON_DEMAND) if is_karpenter else autoscaler_status(workers=(0, 2, 9))]
        build_node = karpenter_node if is_karpenter else eks_node
        for name in ("web", "cart"):
            pod_spec = {"nodeSelector": {"runs": name}} if is_pinned else {}
            objects += [build_node(name, labels={"runs": name}), *app(name, [name], "500m", pod_spec=pod_spec)]
        snapshot, _ = write_input(folder, objects, {})
        scenario = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": {"horizon": "1s"}}
        self.state, self.evictions = gxsim.simulate([snapshot, scenario]).state, StuckEvictions()
        self.activity = self.state.records.get_or_create(ScaleDownActivity)
        self.remover = NodeRemover(self.state, DEFAULT_PROFILE, self.evictions, RemovalSetup(1000, 1000.0))
        self.remover.reconcile(self.state, 0.0)

    def look(self, now):
        """Let the autoscaler look at *now*, as after a change, and return True if it began a removal."""
        self.activity.look_s = now
        self.activity.unneeded_s = dict.fromkeys((0, 1), -3600.0)
        return self.remover.reconcile(self.state, now)

    def drain_in_vain(self, now):
        """Start a drain that leads to a new node and is given up, and return when it ends."""
        assert self.look(now)
        self.state.records.get_or_create(PoolActivity).launch_count += 1
        assert self.remover.reconcile(self.state, now + MAX_DRAIN_S)
        return now + MAX_DRAIN_S

    def let_requests_fall(self):
        self.activity.peak_requested_milli *= 2


def test_back_off_after_a_failed_trial_doubles(tmp_path):
    autoscaler, now = Autoscaler(tmp_path, is_pinned=True), START_S
    for length_s in (MIN_BACK_OFF_S, 2 * MIN_BACK_OFF_S, 4 * MIN_BACK_OFF_S):
        assert not autoscaler.look(now)
        autoscaler.look(now + length_s - 1)  # Too early for another trial.
        assert autoscaler.activity.back_offs == dict.fromkeys((0, 1), (now + length_s, length_s))
        now += length_s
        assert autoscaler.remover.due(autoscaler.state, now - 1) == now


def test_back_off_starts_anew_when_requests_fall(tmp_path):
    autoscaler = Autoscaler(tmp_path, is_pinned=True)
    autoscaler.look(START_S)
    autoscaler.let_requests_fall()
    autoscaler.look(START_S + 1)
    assert autoscaler.activity.back_offs[0] == (START_S + 1 + MIN_BACK_OFF_S, MIN_BACK_OFF_S)


def test_pause_after_a_drain_that_led_to_a_new_node_doubles(tmp_path):
    autoscaler, now = Autoscaler(tmp_path), START_S
    for length_s in (MIN_PAUSE_S, 2 * MIN_PAUSE_S):
        now = autoscaler.drain_in_vain(now)
        assert not autoscaler.look(now)
        assert autoscaler.remover.due(autoscaler.state, now) == now + length_s
        now += length_s
    assert autoscaler.look(now)
    assert autoscaler.activity.was_throttled


def test_pause_ends_when_requests_fall(tmp_path):
    autoscaler = Autoscaler(tmp_path)
    now = autoscaler.drain_in_vain(START_S)
    assert not autoscaler.look(now)
    autoscaler.let_requests_fall()
    assert autoscaler.look(now + 1)


def test_karpenter_does_not_pause_after_a_drain_that_led_to_a_new_node(tmp_path):
    autoscaler = Autoscaler(tmp_path, is_karpenter=True)
    assert autoscaler.look(autoscaler.drain_in_vain(START_S))
    assert not autoscaler.activity.was_throttled


def test_karpenter_waits_once_its_work_is_used_up(tmp_path):
    autoscaler = Autoscaler(tmp_path, is_karpenter=True)
    autoscaler.state.records.get_or_create(Consolidation).work = 1000 * ADVANCE_SHARE + 499
    assert not autoscaler.look(START_S)
    assert autoscaler.activity.was_throttled
    assert autoscaler.look(500)


@pytest.mark.slow
def test_a_replay_whose_drains_were_delayed_is_unknown(tmp_path, monkeypatch):
    paths = write_input(tmp_path, karpenter_cluster(), square_wave(high=4.0))
    assert replay(paths).verdict is Verdict.OK
    monkeypatch.setattr(runner, "CONSOLIDATION_WORK", 1)
    assert replay(paths).verdict is Verdict.UNKNOWN


def test_karpenter_repeats_a_failed_trial_only_after_a_while(tmp_path):
    autoscaler = Autoscaler(tmp_path, is_pinned=True, is_karpenter=True)
    record, trials = autoscaler.state.records.get_or_create(Consolidation), []
    for now in (START_S, 2 * START_S, RETRY_ALL_S):
        record.work, record.blockers = 0, {}  # as after a change that frees no capacity
        assert not autoscaler.look(now)
        trials.append(record.work // TRIAL_WORK)
    assert trials == [2, 0, 2]


def test_stuck_drain_is_given_up_without_a_pause(tmp_path):
    autoscaler = Autoscaler(tmp_path)
    state, end_s = autoscaler.state, START_S + MAX_DRAIN_S
    assert autoscaler.look(START_S)
    assert not autoscaler.remover.reconcile(state, end_s - 1)
    assert (state.unschedulable.sum(), autoscaler.remover.due(state, START_S)) == (1, end_s)
    assert autoscaler.remover.reconcile(state, end_s)
    assert (state.unschedulable.sum(), autoscaler.evictions.drains, autoscaler.activity.evicted) == (0, set(), [])
    assert autoscaler.look(end_s)
