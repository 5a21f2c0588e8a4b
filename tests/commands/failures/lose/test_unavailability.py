"""How the targets of ``lose`` are described to the search for fixes."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.commands.failures.lose.result import find_unavailability
from gxsim.loader.scenario.targets import POOL, ObjectTarget
from gxsim.model.k8s.selectors import LabelSelector, Requirement
from tests.support import builders as b

ZONE = "topology.kubernetes.io/zone"
NODE_A = ObjectTarget(kind="Node", name="a", nodes=(0,))


@pytest.fixture(scope="module")
def state():
    return SimulationStart(gxsim.load(b.snapshot(b.node("a", cpu="2"), b.node("b")))).state


@pytest.mark.parametrize(
    ("targets", "expected"),
    [
        ([NODE_A], Unavailability((0,))),
        ([ObjectTarget(kind="Zone", name="x", nodes=(1, 0)), NODE_A], Unavailability((0, 1), is_zonal=True)),
        ([ObjectTarget(kind=POOL, name="workers", nodes=(0, 1))], Unavailability((0, 1), pool="workers")),
        ([ObjectTarget(kind=POOL, name="workers", nodes=(1,))], Unavailability((1,))),
        ([ObjectTarget(kind="Node", name="a", nodes=(0,), is_reclaimed=True)], Unavailability((0,), is_reclaim=True)),
        ([ObjectTarget(kind="Deployment", name="web", namespace="shop", owners=(0,))], Unavailability()),
    ],
)
def test_the_targets_say_what_a_fix_must_survive(state, targets, expected):
    assert find_unavailability(state, targets, None) == expected


@pytest.mark.parametrize(
    ("keys", "is_zonal"), [([ZONE], True), ([ZONE, "disk"], False), (["disk"], False), ([], False)]
)
def test_a_selector_is_zonal_only_if_it_selects_by_the_zone_alone(state, keys, is_zonal):
    selector = LabelSelector(tuple(Requirement(key, "In", ("x",)) for key in keys))
    assert find_unavailability(state, [NODE_A], selector) == Unavailability((0,), is_zonal, selector=selector)
