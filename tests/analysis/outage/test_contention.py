"""The workloads that compete for capacity are exactly those whose outcome depends on scheduling order."""

import random
from itertools import permutations
from pathlib import Path

import numpy as np
import pytest

import gxsim
from gxsim.analysis.core.case import resolve_case
from gxsim.analysis.core.initial_state import build_initial_state
from gxsim.analysis.core.reschedule import simulate_rescheduling
from gxsim.analysis.outage.contention import find_contending_workloads
from gxsim.kube.state import pod_workload_key
from tests.support.cases.shop import deployment, node


@pytest.mark.parametrize(("pods", "room"), [(10, 1), (10, 9)])
def test_all_equal_pods_compete_for_too_few_places(tmp_path: Path, pods: int, room: int) -> None:
    """More of them than orders are tried."""
    names = [f"app-{number}" for number in range(pods)]
    text = node(0, "a", cpu=f"{room}00m") + node(1, "a") + "".join(deployment(name, [1]) for name in names)
    (tmp_path / "cluster.yaml").write_text(text)
    answer = gxsim.lose(tmp_path / "cluster.yaml", "node-1", duration_s=3600)
    assert len(answer.lost) == pods
    assert answer.contending == tuple(f"shop/{name}" for name in names)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_they_are_those_that_the_order_of_pods_treats_differently(tmp_path: Path, seed: int) -> None:
    """The slow version tries all orders."""
    sizes = random.Random(seed)
    text = node(0, "a", cpu=f"{sizes.randint(1, 6) * 50}m") + node(1, "b") + node(2, "a", cpu="150m")
    for number in range(5):
        text += deployment(f"app-{number}", [1]).replace("100m", f"{sizes.choice([50, 100, 200])}m")
    (tmp_path / "cluster.yaml").write_text(text)
    case = resolve_case(tmp_path / "cluster.yaml")
    state, _ = build_initial_state(case, None)
    pods = np.flatnonzero(state.pod_active).tolist()
    pending = []
    for order in permutations(pods):
        loss = simulate_rescheduling(state, [1], case.profile, moving=order)
        pending.append({pod_workload_key(loss.state, decision.pod) for decision in loss.pending})
    by_chance = set.union(*pending) - set.intersection(*pending)
    assert find_contending_workloads(state, case.profile, [1], pods) == sorted(by_chance)


def test_a_pod_that_follows_another_waits_for_it_and_does_not_compete(tmp_path: Path) -> None:
    """InterPodAffinity has pods tried again once another was placed (EventsToRegister)."""
    rule = "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}"
    affinity = f", affinity: {{podAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: [{rule}]}}}}"
    text = node(0, "a", cpu="250m") + node(1, "a") + deployment("web", [1]) + deployment("cart", [1], spec=affinity)
    (tmp_path / "cluster.yaml").write_text(text)
    assert not gxsim.lose(tmp_path / "cluster.yaml", "node-1", duration_s=3600).contending


def test_a_pod_that_is_evicted_earlier_has_the_room_for_certain(tmp_path: Path) -> None:
    toleration = "{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}"
    cart = deployment("cart", [1], spec=f", tolerations: [{toleration}]")
    (tmp_path / "cluster.yaml").write_text(node(0, "a", cpu="150m") + node(1, "a") + deployment("web", [1]) + cart)
    assert not gxsim.lose(tmp_path / "cluster.yaml", "node-1", duration_s=3600).contending
