"""The data behind the figure of nodes: each node's allocatable resources and its pods."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import CPU, MEMORY, PENDING, PHASE_RUNNING, READY, ClusterState
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.nodes.unknown_sizes import has_made_up_size
from gxsim.report.capacity.devices import DeviceTotals, count_gpus_by_node

LOST, NOT_READY, CORDONED, BACK, ADDED, REMOVED = "down", "NotReady", "cordoned", "recovered", "added", "removed"
NOT_YET = "not added yet"
ABSENT = (NOT_YET, REMOVED)
UNUSABLE = (LOST, NOT_READY, *ABSENT)


class ContentBlock(NamedTuple):
    """A pod with its CPU and memory requests. It ``has_arrived`` if a failure or a change moved it to its node."""

    namespace: str
    requests: tuple[int, int]
    has_arrived: bool = False


class NodeContents(NamedTuple):
    """A node with its allocatable CPU and memory, its pods, its ``condition`` (empty if healthy), GPUs and pool.

    ``offered`` is None if the input does not show the node's size.
    """

    name: str
    offered: tuple[int, int] | None
    blocks: list[ContentBlock]
    condition: str = ""
    gpus: DeviceTotals | None = None
    pool: str = ""

    def requested(self, resource: int) -> int:
        """Return the summed requests of the node's pods. *resource* is 0 for CPU or 1 for memory."""
        return sum(block.requests[resource] for block in self.blocks)


class Contents(NamedTuple):
    """A cluster at one moment. It has a ``heading`` if it is drawn beside another."""

    nodes: list[NodeContents]
    pending: list[ContentBlock]
    heading: str = ""


def collect_contents(
    state: ClusterState,
    *,
    arrived: Collection[str] = (),
    conditions: Mapping[str, str] | None = None,
) -> Contents:
    """Collect the pod requests on each node of *state*, and those of the Pending pods, for drawing.

    *arrived* has the keys of the pods to mark as newly placed. *conditions* maps node names to the condition to show.
    """
    requests = [(cpu, memory) for cpu, memory in state.template_requests[:, [CPU, MEMORY]].tolist()]
    has_node = state.pod_exists & (state.pod_phase <= PHASE_RUNNING) & (state.pod_node != PENDING)
    pods = np.flatnonzero(has_node | state.pod_active)
    blocks: dict[int, list[ContentBlock]] = {node: [] for node in (PENDING, *range(len(state.nodes)))}
    templates = state.templates
    for pod, node, template in np.column_stack([pods, state.pod_node[pods], state.pod_template[pods]]).tolist():
        has_arrived = bool(arrived) and node != PENDING and state.pod_key(pod) in arrived
        blocks[node].append(ContentBlock(templates[template].namespace, requests[template], has_arrived))
    gpus = count_gpus_by_node(state)
    pools, nodes = name_pools(state.nodes, state.cluster), []
    for row, (cpu, memory) in enumerate(state.allocatable[:, [CPU, MEMORY]].tolist()):
        name, condition = state.nodes[row].name, _condition(state, row, conditions or {})
        offered, devices = (None, None) if has_made_up_size(state.nodes[row]) else ((cpu, memory), gpus.get(row))
        nodes.append(NodeContents(name, offered, blocks[row], condition, devices, pools[row]))
    return Contents(nodes, blocks[PENDING])


def _condition(state: ClusterState, node: int, conditions: Mapping[str, str]) -> str:
    """Return the condition to show for *node*: removed, failed, NotReady, cordoned, or its entry in *conditions*."""
    if not state.node_exists[node]:
        return REMOVED
    if (given := conditions.get(state.nodes[node].name, "")) == LOST:
        return LOST
    if state.node_ready[node] != READY:
        return NOT_READY
    return CORDONED if state.unschedulable[node] else given


def contents_before_and_after(before: ClusterState, after: ClusterState) -> tuple[Contents, Contents]:
    """Collect both clusters with the same nodes in the same order. A missing node has no capacity."""

    def bindings(state: ClusterState) -> set[tuple[str, str]]:
        pods = np.flatnonzero(state.pod_exists & (state.pod_node != PENDING)).tolist()
        return {(state.pod_key(pod), state.nodes[state.pod_node[pod]].name) for pod in pods}

    added = dict.fromkeys((node.name for node in after.nodes if node.name not in before.node_index), ADDED)
    arrived = {pod for pod, _ in bindings(after) - bindings(before)}
    old, new = collect_contents(before), collect_contents(after, arrived=arrived, conditions=added)
    names = [*before.node_index, *added]

    def side(contents: Contents, heading: str, lacking: str) -> Contents:
        nodes = {node.name: node for node in contents.nodes}
        all_nodes = [nodes.get(name) or NodeContents(name, (0, 0), [], lacking) for name in names]
        return Contents(all_nodes, contents.pending, heading)

    return side(old, "Before", NOT_YET), side(new, "After", REMOVED)
