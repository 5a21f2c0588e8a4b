"""Express a placement as node affinity patches, and check what the simulated scheduler makes of them.

The result can be worse than the placement, because affinity names nodes but not how many pods each gets.
"""

from collections import Counter, defaultdict
from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.base.patch import Patch
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.packing.groups import Ints
from gxsim.analysis.fit.packing.layout import LOAD, NODES, ceil_percent
from gxsim.analysis.fit.placement.movable import MovablePods
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.overlay.rebuild import build_edited_cluster
from gxsim.analysis.inputs.edit import Edit
from gxsim.kube.state import CPU, MEMORY, NO_OWNER, PENDING, ClusterState, pod_top_owners, pod_workload_key
from gxsim.model.k8s.node import HOSTNAME, Node

Key = tuple[str, str, str]  # kind, namespace, name
PATCHED_KINDS = ("Deployment", "StatefulSet", "ReplicaSet")
TERMS_PATH = (
    *("spec", "template", "spec", "affinity", "nodeAffinity"),
    *("requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms"),
)


class AffinityPatches(NamedTuple):
    """Strategic merge ``patches`` and the metric (``figure``) that the scheduler reaches with them, or None if pods get
    stuck.

    If the input says where its pods run, the patches are ``rolled_out``, and ``gaps_s`` has the downtime of each
    interrupted Service. Otherwise all pods are placed again. If ``confine`` is True, the patches restrict pods to their
    nodes. Otherwise they only keep pods off the emptied nodes.
    """

    patches: list[dict[str, Any]]
    figure: int | None
    rolled_out: bool = False
    gaps_s: tuple[tuple[str, float], ...] = ()
    confine: bool = True


def build_affinity_patches(
    placed: Placed, pods: MovablePods, goal: str, places: Ints, *, confine: bool
) -> AffinityPatches:
    """Build node affinity patches that steer *pods* to the nodes *places*, and simulate their effect on *goal*.

    With *confine*, each workload is restricted to its nodes. Otherwise it is only kept off the emptied nodes.
    """
    case, layout = placed.case, pods.layout
    is_running = case.placement is not None or any(pod.node_name for pod in case.cluster.pods)
    nodes, moving = placed.state.pod_node.astype(np.int64), np.array(pods.rows, np.intp)
    nodes[moving] = places
    is_moved = (places != layout.places) & (layout.places != PENDING)
    hosts = _hostnames_by_workload(placed.state, nodes, moving[is_moved] if is_running else moving)
    emptied = [_hostname(placed.state.nodes[node]) for node in np.flatnonzero(layout.emptied(places)).tolist()]
    first = Revision.first(case)
    manifests = {document.identity[1:]: document.value for document in first.documents if document.identity}
    changes = []
    for key in sorted(hosts.keys() & manifests.keys()):
        terms = _extend_affinity_terms(manifests[key], *(("In", hosts[key]) if confine else ("NotIn", emptied)))
        changes.append(Patch(*key, _nested(TERMS_PATH[1:], terms)))
    patches = [patch.manifest for patch in changes]
    revision = first.apply_edits([Edit.from_patches("patches", changes)])
    if not is_running:
        cluster = build_edited_cluster(case.cluster, first.documents, revision.documents, model=case.model)
        replaced = place_case(replace(case, cluster=cluster))
        return AffinityPatches(patches, _measure_goal(replaced.state, placed.state, pods, goal), confine=confine)
    gaps_s = tuple((gap.name, gap.downtime_s) for gap in revision.rolled_out.interrupted)
    is_stuck = any(row.stuck for row in revision.rolled_out.unready)
    metric = None if is_stuck else _measure_goal(revision.placed.state, placed.state, pods, goal)
    return AffinityPatches(patches, metric, True, gaps_s, confine)


def _hostnames_by_workload(state: ClusterState, nodes: Ints, pods: Ints) -> dict[Key, list[str]]:
    """Return the hostnames used by each workload that owns one of *pods*.

    *nodes* gives the node of every pod in *state*.
    """
    root, names = pod_top_owners(state), defaultdict[Key, set[str]](set)
    is_selected = state.pod_active & (nodes != PENDING) & (root != NO_OWNER) & np.isin(root, root[pods])
    for pod in np.flatnonzero(is_selected).tolist():
        names[state.owners[root[pod]].full_key].add(_hostname(state.nodes[nodes[pod]]))
    return {key: sorted(hostnames) for key, hostnames in names.items() if key[0] in PATCHED_KINDS}


def _hostname(node: Node) -> str:
    return node.labels.get(HOSTNAME, node.name)


def _extend_affinity_terms(manifest: Any, operator: str, hosts: list[str]) -> list[dict[str, Any]]:
    """Return the required node affinity terms of *manifest*, each extended by an *operator* expression on *hosts*.

    All terms are returned because a patch replaces the whole list.
    """
    for name in TERMS_PATH:
        manifest = (manifest or {}).get(name)
    confined = {"key": HOSTNAME, "operator": operator, "values": hosts}
    return [
        {**term, "matchExpressions": [*(term.get("matchExpressions") or ()), confined]} for term in manifest or [{}]
    ]


def _nested(path: tuple[str, ...], value: Any) -> dict[str, Any]:
    """Wrap *value* in nested dictionaries, one for each key in *path*."""
    return {path[0]: _nested(path[1:], value) if path[1:] else value}


def _measure_goal(state: ClusterState, before: ClusterState, pods: MovablePods, goal: str) -> int | None:
    """Return the metric of *goal* in *state*, or None if it has fewer pods than *before* or a workload has more
    Pending.
    """
    pending = [Counter(pod_workload_key(side, pod) for pod in side.pending_pods()) for side in (before, state)]
    if pending[1] - pending[0] or state.pod_active.sum() < before.pod_active.sum():
        return None
    layout = pods.layout
    if goal == LOAD:
        return ceil_percent((100 * state.requested[:, [CPU, MEMORY]] / layout.allocatable)[state.node_exists].max())
    if goal == NODES:
        running = state.bound_pods().tolist()
        others = [pod for pod in running if not belongs_to_node(state, pod)]
        return layout.metric(goal, state.pod_node[others].astype(np.int64))
    return sum(not state.template_of(pod).scheduling_gates for pod in state.pending_pods())
