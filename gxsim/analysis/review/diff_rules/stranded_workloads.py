"""Find workloads that can no longer be rescheduled after a node failure, even if the change does not edit them."""

from collections import Counter, defaultdict
from collections.abc import Collection

import numpy as np

from gxsim.analysis.core.reschedule import MAX_NODE_SETS
from gxsim.analysis.review.base.change import ClusterView
from gxsim.analysis.review.base.next_pod import FreeSlots
from gxsim.analysis.review.findings import Key
from gxsim.kube.state import PODS


def find_newly_stranded(old: ClusterView, new: ClusterView, crowded: Collection[str]) -> dict[str, set[Key]]:
    """Map each node to the workloads of which its failure leaves half or more Pending in *new* but not in *old*.

    Only the nodes whose pods have the fewest alternatives are tested, and the *crowded* ones, whose failure leaves more
    pods Pending than before.
    """
    stranded = {}
    for node in dict.fromkeys([*_tight_nodes(old, new)[:MAX_NODE_SETS], *crowded]):
        if (workloads := _stranded(new, node)) and (workloads := workloads - _stranded(old, node)):
            stranded[node] = workloads
    return stranded


def _stranded(side: ClusterView, node: str) -> set[Key]:
    """Return the workloads of which at least half the pods stay Pending if *node* fails."""
    if node not in side.state.node_index:
        return set()
    pending = side.pending_after_failure((side.state.node_index[node],))
    return {key for key, pods in pending.items() if 2 * pods >= len(side.pods.get(key, ()))}


def _tight_nodes(old: ClusterView, new: ClusterView) -> list[str]:
    """List the nodes whose failure is most likely to leave half of a workload's pods Pending, most likely first.

    Such a node runs at least half of a workload of which fewer extra pods fit than before, and fewer on the other nodes
    than this node has pods.
    """
    state, before, after = new.state, FreeSlots(old.state), FreeSlots(new.state)
    fewest, pods_on = defaultdict[int, float](lambda: np.inf), state.requested[:, PODS].tolist()
    max_pods = max(pods_on, default=0)
    for key, pods in new.pods.items():
        if not pods or key[0] == "DaemonSet":
            continue
        template = state.templates[state.pod_template[pods[-1]]]
        slots, total = after.count(template)
        if total - slots.max() >= max_pods or total >= before.count(template)[1]:
            continue
        for node, count in Counter(state.pod_node[pods].tolist()).items():
            if 2 * count >= len(pods) and total - slots[node] < pods_on[node]:
                fewest[node] = min(fewest[node], (total - slots[node]) / count)
    return [state.nodes[node].name for node in sorted(fewest, key=lambda node: (fewest[node], node))]
