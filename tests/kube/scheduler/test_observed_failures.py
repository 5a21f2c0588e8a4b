"""A pod that has long been unschedulable stays Pending even if the snapshot shows capacity for it."""

from typing import Any

import pytest

from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING, ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams
from tests.support import builders

Object = dict[str, Any]


def node(name: str, **metadata: str) -> Object:
    heartbeat = "2026-01-01T12:00:00Z"
    return builders.node(name, memory=None, hostname_label=False, ready=True, heartbeat=heartbeat, metadata=metadata)


def pod(name: str, cpu: str, on: str = "", refused: str = "") -> Object:
    """A pod that runs on a node, or one that the scheduler refuses since the time *refused*."""
    condition = {"type": "Ready", "status": "True"}
    if refused:
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
        condition |= {"message": "0/2 nodes are available: 2 Insufficient cpu.", "lastTransitionTime": refused}
    metadata = {"creationTimestamp": "2026-01-01T08:00:00Z"}
    obj = builders.pod(name, on or None, containers=[builders.container(image=None, cpu=cpu)], metadata=metadata)
    return obj | {"status": {"phase": "Running" if on else "Pending", "conditions": [condition]}}


def state_of(*objects: Object) -> ClusterState:
    state = ClusterState(assemble_cluster([node("a", uid="1"), node("b", uid="2"), *objects]))
    initialize_state(state, Framework(state))
    return state


@pytest.mark.parametrize(("leaves", "placed"), [("", False), ("small", False), ("large", True)])
def test_it_is_placed_when_as_much_leaves_a_node(leaves: str, placed: bool) -> None:
    """Who holds the room is not in the snapshot, such as pods of other namespaces."""
    refused = pod("web", "500m", refused="2026-01-01T09:00:00Z")
    state = state_of(pod("small", "100m", on="a"), pod("large", "1", on="a"), refused)
    assert state.pod_node[2] == PENDING
    assert [(note.subject, "Insufficient cpu" in note.reason) for note in state.notes] == [("Pod default/web", True)]
    simulation = Simulation(state, framework=Framework(state), streams=Streams(1))
    if leaves:
        simulation.at(10.0, lambda sim: delete_pod(sim.state, state.pod_names.index(leaves), 10.0))
    simulation.run(3600.0)
    assert (state.pod_node[2] != PENDING) == placed


def test_a_pod_refused_a_moment_ago_may_be_placed_at_once() -> None:
    """The scheduler tries each pod again within 5 minutes, whatever happened."""
    state = state_of(pod("web", "500m", refused="2026-01-01T11:59:30Z"))
    assert state.pod_node[0] != PENDING


def test_a_node_that_is_added_takes_it() -> None:
    state = state_of(node("new"), pod("web", "500m", refused="2026-01-01T09:00:00Z"))
    assert state.nodes[state.pod_node[0]].name == "new"
