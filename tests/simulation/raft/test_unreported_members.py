"""Members that lose only the API server keep their quorum."""

import numpy as np
import pytest

from gxsim.kube.state.control_plane import ControlPlaneStatus
from gxsim.kube.state.degradation import PARTITION, Degradation, FaultTargets
from gxsim.simulation.dependencies.graph import group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.raft.members import find_unreported_members
from tests.support import builders as b
from tests.support import small_runs
from tests.support.cases import datastores as d
from tests.support.cases.small_states import add_pods, record_steps, three_nodes

CONTROL_PLANE = b.node("cp", labels={"node-role.kubernetes.io/control-plane": ""})


@pytest.mark.slow_variations
@pytest.mark.parametrize("image", ["etcd", "zookeeper"])
@pytest.mark.parametrize(
    ("near", "far", "fewest"), [(["a", "b"], ["cp"], 3), (["a", "b", "c"], ["cp"], 3), (["a", "b"], ["c", "cp"], 1)]
)
def test_a_member_votes_while_it_reaches_the_others(tmp_path, image, near, far, fewest):
    cut = {"kind": "NetworkChaos", "action": "partition", "selector": {"nodes": near}, "target": {"nodes": far}}
    objects = [CONTROL_PLANE, *map(b.node, "abc"), *d.store(d.container(image))]
    for pod in (obj for obj in objects if obj["kind"] == "Pod"):
        pod["spec"]["tolerations"] = [{"operator": "Exists"}]
    result = small_runs.run(tmp_path, objects, [cut | {"at": "0s", "duration": "3m"}], "10m")
    assert Health(result.timeline, result.case.model).intrinsic.votes(group_vertex("shop/db")).up.min() == fewest


def list_voting(*events):
    """Return after which of the *events* the member on a votes unreported. The node c runs the control plane."""
    state = three_nodes()
    state.relabel(2, {b.CONTROL_PLANE: ""})
    add_pods(state, "ab")

    def set_cut_off(timeline, now, is_cut_off=True):
        (state.fail if is_cut_off else state.repair)(0)
        state.records.get_or_create(ControlPlaneStatus).ever_cut_off = frozenset({0})
        timeline.level(("cut_off", "a"), now, is_cut_off)

    def degrade(far, action=PARTITION, direction="both"):
        ends = {"near": FaultTargets(nodes=(0,)), "far": FaultTargets(nodes=(far,)), "direction": direction}
        return lambda _, now: state.degrade(Degradation(fault="test", action=action, amount=0.1, begin_s=now, **ends))

    steps = {
        "cut": set_cut_off,
        "heal": lambda timeline, now: set_cut_off(timeline, now, False),
        "fail": lambda *_: state.fail(0),
        "repair": lambda *_: state.repair(0),
        "unready": lambda *_: state.mark_pod_not_ready(0),
        "ready": lambda _, now: state.mark_pod_ready(0, now),
        "terminate": lambda _, now: state.terminate(0, now),
        "crash": lambda *_: state.crash(0),
        "restart": lambda _, now: state.start(0, now, answering=False),
        "stall": lambda *_: state.stall(0),
        "lose c": degrade(2),
        "lose b": degrade(1),
        "lose b one way": degrade(1, direction="from"),
        "delay b": degrade(1, "delay"),
    }
    times_s, is_unreported = find_unreported_members(record_steps(state, *map(steps.get, events)), np.arange(2))
    assert not is_unreported[:, 1].any()
    rows = np.searchsorted(times_s, 10.0 * np.arange(1, len(events) + 1), side="right") - 1
    return [event for event, votes in zip(events, is_unreported[rows, 0], strict=True) if votes]


@pytest.mark.parametrize(
    ("events", "voting"),
    [
        (["cut", "unready", "terminate"], ["cut", "unready", "terminate"]),
        (["cut", "unready", "heal", "ready"], ["cut", "unready", "heal"]),
        (["cut", "unready", "heal", "terminate"], ["cut", "unready", "heal"]),
        (["cut", "unready", "heal", "crash"], ["cut", "unready", "heal"]),
        (["cut", "heal", "unready"], ["cut"]),
        (["cut", "heal", "fail"], ["cut"]),
        (["cut", "lose c", "delay b"], ["cut", "lose c", "delay b"]),
        *((["cut", event], ["cut"]) for event in ("fail", "crash", "restart", "stall", "lose b", "lose b one way")),
        (["cut", "fail", "repair"], ["cut"]),
        (["unready", "cut"], []),
        (["terminate", "cut"], []),
        (["fail"], []),
    ],
)
def test_a_member_votes_unreported_only_while_nothing_but_the_api_server_is_lost(events, voting):
    assert list_voting(*events) == voting
