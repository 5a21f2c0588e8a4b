"""Resolve the selector ``leaderOf``: the member that leads a Raft group at the moment a fault starts.

Elections do not feed back into the cluster, so they are simulated after a run. To find the leader during a run, they
are simulated over the Timeline so far. The random numbers are the same, so the final leader history agrees.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.files.fields import suggest_name
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.simulation.faults.fault_kind import FaultKind
from gxsim.simulation.faults.targets import ZONE_CHAOS
from gxsim.simulation.raft.members import count_members_up
from gxsim.util.rng import Streams


class RaftLeader(NamedTuple):
    """The rows of the node and the pod of a leader. ``pod`` is None if the members run directly on nodes."""

    node: int
    pod: int | None


def find_led_group(state: ClusterState, groups: Sequence[ConsensusGroup], name: str, path: str) -> ConsensusGroup:
    """Return the group *name*. Raise ScenarioError at *path* unless a fault can hit its leader."""
    by_name = {group.name: group for group in groups}
    if name not in by_name:
        hint = suggest_name(name, list(by_name)) if by_name else "add it to consensusGroups in the Model"
        raise ScenarioError(path, f"consensus group {name!r} not found; {hint}")
    group = by_name[name]
    if group.outside:
        raise ScenarioError(path, f"the leader of {name} may be outside the cluster; name a member instead")
    _, voters = count_members_up(state, group)
    if not voters:
        raise ScenarioError(path, f"consensus group {name} has no members in the input; add their manifests")
    return group


def narrow_to_group(
    state: ClusterState, fault: Fault, kind: FaultKind, groups: Sequence[ConsensusGroup], path: str
) -> Fault:
    """Validate the ``leaderOf`` of *fault*, and make a fault that can hit nodes or pods hit what the members are."""
    if fault.target is not None and fault.target.leader_of:
        raise ScenarioError(f"{path}.target.leaderOf", "only valid in selector; swap selector and target")
    selector, path = fault.selector, f"{path}.selector.leaderOf"
    if not selector.leader_of:
        return fault
    group = find_led_group(state, groups, selector.leader_of, path)
    if fault.kind == ZONE_CHAOS or selector.failure_domains:
        raise ScenarioError(path, "selects one node or pod, not a zone or failure domain; use NodeChaos or PodChaos")
    if kind.targets in ("components", "workloads", "the cluster"):
        raise ScenarioError(path, f"{kind.action} targets {kind.targets}, not a node or pod")
    if kind.targets == "pods" and not group.namespace:
        raise ScenarioError(path, f"the members of {group.name} are nodes, not pods; use NodeChaos")
    if kind.targets == "nodes" or not group.namespace:
        return fault
    return replace(fault, selector=replace(selector, namespaces=selector.namespaces or (group.namespace,)))


def find_leader(timeline: Timeline, model: Model, group: ConsensusGroup, streams: Streams) -> RaftLeader | None:
    """Return the leader of *group* at the end of *timeline*, or None. The run's *streams* stay unused."""
    from gxsim.simulation.dependencies.delays import delays_by_region
    from gxsim.simulation.engine.raft_groups import simulate_elections  # deferred: most runs hold no election

    delays_s = delays_by_region(model.network, timeline.state.nodes)
    for history in simulate_elections(timeline, [group], delays_s, Streams(streams.seed, streams.replication)):
        member, members = int(history.leader[-1]), history.members
        if member >= 0:
            pod = int(members.pod[-1, member]) if group.namespace else None
            return RaftLeader(int(members.node[-1, member]), pod)
    return None
