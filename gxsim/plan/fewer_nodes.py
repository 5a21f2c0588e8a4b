"""The nodes of a cluster that can go, so that every pod still has a node, also after a loss."""

from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from gxsim.loader.case import Case
from gxsim.loader.servers import ROLES
from gxsim.packing.groups import Waiting
from gxsim.packing.kinds import Kinds, Survive
from gxsim.packing.mixes import Mixes
from gxsim.packing.patterns import Floats
from gxsim.plan.edits import edits
from gxsim.plan.repacking import alike_nodes
from gxsim.plan.revisions import Revision
from gxsim.plan.scale_down import belongs_to_node
from gxsim.plan.scheduled import Shortage, shortage_of
from gxsim.progress import SIMULATE, step
from gxsim.scheduler import Profile
from gxsim.state import CPU, MEMORY, READY, ClusterState
from gxsim.state.volume_nodes import disk_nodes
from gxsim.study.node_loss_headroom import lose, may_move

PODS_BY_ROLLOUTS = 6000  # chosen: pods of the cluster times removals that are also played on the clock
MOST_REFUSALS = 8  # of nodes in a row that cannot be emptied for lack of room, after which no more are tried


class Removal(NamedTuple):
    """The rows of the *nodes* that go, in their order, and the *state* then; *shortage* is why no further one does.

    No packing saves more than *bound*, which is None where the cluster lacks room for a loss as it is.
    """

    nodes: list[int]
    state: ClusterState
    shortage: Shortage | None
    bound: float | None


def removal(
    case: Case, state: ClusterState, probe: Waiting, *, costs: Floats, survive: Survive, left_out: Collection[str]
) -> Removal:
    """Take nodes out of the *state* of *case* one by one, the dearest by *costs* (nodes,) and then the emptiest first.

    Servers stay, and so do nodes that are not Ready, and those with a volume or a pod that cannot leave.
    """
    if lacking := shortage_of(state, case.profile, survive, left_out):
        return Removal([], state, lacking, None)
    with_data = {
        node for volume in state.storage.volumes.values() if volume.claim for node in disk_nodes(state, volume)
    }
    free_nodes = [node for node in range(len(state.nodes)) if node not in with_data and _may_go(state, node)]
    load = (state.requested / np.maximum(state.allocatable, 1))[:, [CPU, MEMORY]].max(axis=1)
    bound = _most_saved(probe, free_nodes, costs, survive)
    gone, refusals, shortage = list[int](), 0, None
    kept = {0: state}  # by the number of nodes that are gone: some of the states on the way
    current, every = state, max(1, len(free_nodes) // 40)
    with step(SIMULATE, "nodes that can go", lambda: min(1.0, float(costs[gone].sum()) / (bound or 1))):
        for node in sorted(free_nodes, key=lambda node: (-costs[node], load[node], -node)):
            if costs[[*gone, node]].sum() > bound * (1 + 1e-9) or not _may_go(current, node):
                continue
            after = _without(current, node, case.profile)
            checked = survive if every == 1 else Survive()
            if failure := shortage_of(after, case.profile, checked, left_out):
                shortage, refusals = shortage or failure, refusals + 1
                if refusals >= MOST_REFUSALS and every > 1:
                    break
                continue
            current, refusals, shortage = after, 0, None
            gone.append(node)
            kept |= {len(gone): current} if len(gone) % every == 0 else {}
        kept[len(gone)] = current
        is_played = int(np.count_nonzero(state.pod_active)) * len(gone) <= PODS_BY_ROLLOUTS
        if is_played:
            first = Revision.first(case)
            revisions = [first := first.edited(edits({"remove_node": state.nodes[node].name})) for node in gone]
        for count in sorted(kept, reverse=True)[:-1]:
            current = revisions[count - 1].placed.state if is_played else kept[count]
            if not (failure := shortage_of(current, case.profile, survive, left_out)):
                return Removal(gone[:count], current, shortage, bound)
            shortage = failure
    return Removal([], state, shortage, bound)


def _may_go(state: ClusterState, node: int) -> bool:
    if state.node_ready[node] != READY or not state.nodes[node].labels.keys().isdisjoint(ROLES):
        return False
    pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
    return all(
        belongs_to_node(state, pod) or may_move(state, pod, [node, *np.flatnonzero(~state.node_exists).tolist()])
        for pod in pods
    )


def _without(state: ClusterState, node: int, profile: Profile) -> ClusterState:
    after = lose(state, [node], profile).state
    for pod in np.flatnonzero(after.pod_exists & (after.pod_node == node)).tolist():
        after.delete(pod)
    after.remove_node(node)
    return after


def _most_saved(probe: Waiting, free_nodes: Collection[int], costs: Floats, survive: Survive) -> float:
    """What no placement saves more than, if only *free_nodes* may go."""
    free = set(free_nodes)
    alike = alike_nodes(probe, range(len(costs)), [(cost, node in free) for node, cost in enumerate(costs.tolist())])
    firsts, most = [nodes[0] for nodes in alike], np.array([len(nodes) for nodes in alike])
    kinds, least = Kinds(probe, firsts, survive), most * [node not in free for node in firsts]
    mixes = Mixes(costs=costs[firsts], least=least, most=most, sizes=np.ones(len(most)), zones=kinds.zones)
    while (kept := mixes.cheapest()) is not None and kinds.rules_out(kept, mixes):
        pass
    return 0.0 if kept is None else float(costs[firsts] @ (most - kept))
