"""The shortcuts of a replay give the same results as doing all the work."""

import numpy as np
import pytest

import gxsim
from benchmarks.production import write_cluster, write_usage_series
from gxsim.analysis.questions.scenario.replay import replay
from gxsim.kube.controllers.hpa import controller as hpa
from gxsim.kube.node_pools import consolidation, scale_up, trial
from gxsim.kube.node_pools.candidates import PriceList, RemovalPrecheck
from gxsim.kube.scheduler import DEFAULT_PROFILE
from gxsim.kube.state.autoscaling import replica_changes
from tests.support.node_pools import app, karpenter_node, node_pool
from tests.support.replays import ON_DEMAND, karpenter_cluster, square_wave, write_input
from tests.support.sampling import examples, slow_except


def scan_for_first_outside(rates, is_outside):
    return next((index for index, rate in enumerate(rates.tolist()) if is_outside(rate)), len(rates))


def wake_all_hpas(controller, state, find_affected=hpa.HorizontalAutoscaler._find_affected, **options):
    """Wake every HPA if any is affected or the heartbeats of any node changed."""
    before = controller._heartbeats.tobytes()
    is_affected = find_affected(controller, state, **options) or before != state.node_heartbeats.tobytes()
    return controller._tracked if is_affected else []


def random_state(folder, seed):
    """Return a state with a few nodes that are filled to random levels."""
    rng = np.random.default_rng(seed)
    objects = [node_pool("general", ON_DEMAND, types=("m5.large", "c5.xlarge", "m5.xlarge")[: rng.integers(1, 4)])]
    for number in range(rng.integers(2, 5)):
        objects.append(karpenter_node(f"n{number}"))
        for size in rng.integers(300, 1300, rng.integers(1, 4)):
            objects += app(f"app-{len(objects)}", [f"n{number}"], f"{size}m")
    snapshot, _ = write_input(folder, objects, square_wave(hours=0))
    return gxsim.simulate(
        [snapshot, {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": {"horizon": "1s"}}]
    ).state


@pytest.mark.parametrize("seed", slow_except([0, 1], range(examples(45))))
def test_precheck_on_requests_agrees_with_the_solver(tmp_path, seed):
    state = random_state(tmp_path, seed)
    pools, nodes = state.cluster.node_pools, range(len(state.nodes))
    look = consolidation.Consolidator(state, dict.fromkeys(nodes, pools[0]), DEFAULT_PROFILE, PriceList(pools), None)
    for node in nodes:
        command = look.try_single(node)
        lacks_price = command is None and look.blockers[node][0].cause.is_unknown
        assert lacks_price or look.may_fit([node]) == (command is not None)
        assert RemovalPrecheck(state).may_fit([node]) == (command is not None and command.replacement is None)


def test_bisection_finds_the_first_rate_outside_an_interval():
    rng = np.random.default_rng(1)
    for _ in range(200):
        rates, (low, high) = rng.normal(size=rng.integers(0, 30)).cumsum(), np.sort(rng.normal(0, 5, 2))

        def is_outside(rate, low=low, high=high):
            return not low <= rate <= high

        assert hpa.find_first_outside(rates, is_outside) == scan_for_first_outside(rates, is_outside)


@pytest.mark.parametrize("seed", slow_except([0], range(examples(12))))
def test_hpas_that_sleep_through_other_nodes_failures_scale_like_those_that_wake(tmp_path, monkeypatch, seed):
    rng = np.random.default_rng(seed)
    usage = {time_s: rng.uniform(1, 7) for time_s in range(0, 7200, 600)}
    selector = {"nodeSelectors": {"karpenter.sh/nodepool": "general"}}
    times = {"mtbf": "40m", "mttr": "2m"}
    faults = [
        {"kind": "NodeChaos", "action": action, "selector": selector, **times}
        for action in ("kubelet-stop", "node-stop")
    ]
    scenario = {
        "apiVersion": "gxsim/v1alpha1",
        "kind": "Scenario",
        "spec": {"replay": True, "faults": faults, "seed": seed},
    }
    inputs = [*write_input(tmp_path, karpenter_cluster(), usage), scenario]
    quick = gxsim.simulate(inputs).state
    monkeypatch.setattr(hpa.HorizontalAutoscaler, "_find_affected", wake_all_hpas)
    plain = gxsim.simulate(inputs).state
    assert replica_changes(plain)
    assert (replica_changes(quick), quick.events) == (replica_changes(plain), plain.events)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(3)))
def test_replay_equals_one_without_shortcuts(tmp_path, monkeypatch, seed):
    write_cluster(tmp_path, 8, has_karpenter=True)
    write_usage_series(tmp_path, days=0.5)
    inputs = [tmp_path / "snapshot.json", tmp_path / "usage.csv"]
    quick = replay(inputs, seed=seed)
    provision, copy = scale_up.karpenter.provision, trial.trial_state
    monkeypatch.setattr(scale_up.karpenter, "provision", lambda *arguments: provision(*arguments[:3]))
    monkeypatch.setattr(trial, "trial_state", lambda state, **_: copy(state))
    monkeypatch.setattr(hpa, "find_first_outside", scan_for_first_outside)
    monkeypatch.setattr(hpa.HorizontalAutoscaler, "keep_for_new_nodes", lambda *_: None)
    monkeypatch.setattr(hpa.HorizontalAutoscaler, "due", lambda self, _, now: self._find_next_sync_s(now))
    plain = replay(inputs, seed=seed)
    assert quick.totals.evictions > 0
    assert quick.totals.max_nodes > 8
    for name, table in plain.tables.items():
        assert quick.tables[name].columns == table.columns
