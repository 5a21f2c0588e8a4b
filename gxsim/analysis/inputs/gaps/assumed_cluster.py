"""Let commands judge the resilience of manifests that come without nodes."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

import numpy as np

from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.inputs.gaps.gaps import node_refs, workload_refs
from gxsim.errors import ScenarioError
from gxsim.kube.scheduler.plugin import ResourceScore
from gxsim.kube.scheduler.registry import PLUGINS, score_weights
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import pods_on_unknown_nodes
from gxsim.loader.apply.assumed_storage import with_working_storage
from gxsim.loader.case import Case
from gxsim.loader.nodes.assumed_nodes import build_assumed_nodes, is_assumed
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Gap, GapReason, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.scheduler_profile import SchedulerProfile, WorkloadKey
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import FROM_OBJECTS, GROUP, Vertex
from gxsim.util.units import listed

STORAGE_CLASS = "StorageClass"
NOTE = Note(
    category=ASSUMED,
    subject="nodes",
    reason="three zones with ample capacity, the labels that the pods select, and working storage",
)


def on_assumed_nodes(*cases: Case) -> tuple[Case, ...]:
    """Return *cases* on the same made-up nodes, or unchanged if any of them describes real nodes or running pods.

    Pods that back each other up share a node or zone there only if their own rules say so. Where they run does not
    depend on other workloads. The same holds for pods that share a ReadWriteOnce PVC. The first case is the baseline.
    """
    if any(_refers_to_nodes(case) for case in cases):
        return cases
    nodes = build_assumed_nodes([case.cluster for case in cases])
    assumed = [
        replace(
            case,
            cluster=replace(with_working_storage(case.cluster, cases[0].cluster), nodes=nodes),
            notes=with_assumption(case.notes),
        )
        for case in cases
    ]
    # One scheduler places the old pods and rolls out the new ones, so it needs the groups of all sides.
    groups = tuple(sorted({group for case in assumed for group in _find_redundancy_groups(case)}))
    return tuple(
        replace(case, profile=replace(_without_resource_scores(case.profile), redundancy_groups=groups))
        for case in assumed
    )


def lacks_nodes(case: Case) -> bool:
    """Return True if *case* has workloads, but describes neither nodes nor running pods."""
    return bool(case.cluster.workloads or case.cluster.pods) and not _refers_to_nodes(case)


def with_nodes_assumed(case: Case) -> Case:
    """Return *case* on made-up nodes if it has workloads and no nodes, with a note that is shown beside the verdict."""
    if not lacks_nodes(case):
        return case
    [assumed] = on_assumed_nodes(case)
    shown = replace(NOTE, code=NoteCode.ASSUMED_NODES)
    return replace(assumed, notes=(shown, *(note for note in assumed.notes if note is not NOTE)))


def with_assumption(notes: Iterable[Note]) -> tuple[Note, ...]:
    """Return *notes* with one on the assumed cluster in place of those on missing StorageClasses."""
    return *(note for note in notes if STORAGE_CLASS not in note.missing), NOTE


def has_assumed_nodes(cluster: Cluster) -> bool:
    """Return True if gxsim made up the nodes of *cluster*, so that its capacity means nothing."""
    return bool(cluster.nodes) and is_assumed(cluster.nodes[0])


def notes_on_chosen_nodes(state: ClusterState, nodes: Collection[int]) -> Iterator[Note]:
    """Yield a gap if an answer is about some assumed *nodes* only. A real node may run any of the other pods."""
    if has_assumed_nodes(state.cluster) and 0 < len(nodes) < len(state.nodes):
        gap = Gap(tuple(sorted(node_refs(state, nodes))), GapReason.ASSUMED_NODE)
        yield Note(category=UNKNOWN, subject="the pods of an assumed node", reason="gxsim chose them", gap=gap)


def notes_on_unknown_placement(state: ClusterState, nodes: Collection[int]) -> Iterator[Note]:
    """Yield a gap if only some real *nodes* are drained, and gxsim has chosen where the pods of a snapshot run."""
    if has_assumed_nodes(state.cluster) or not 0 < len(nodes) < len(state.nodes):
        return
    names = listed([state.nodes[node].name for node in nodes], 2)
    if workloads := workload_refs(state, np.flatnonzero(pods_on_unknown_nodes(state)).tolist()):
        gap = Gap(tuple(sorted(workloads)), GapReason.UNKNOWN_PLACEMENT, names)
        yield Note(category=UNKNOWN, subject=f"the pods on {names}", reason="gxsim chose them", gap=gap)


def _without_resource_scores(profile: SchedulerProfile) -> SchedulerProfile:
    """Return *profile* without the scores by which the requests of unrelated pods would steer a pod."""
    by_requests = {plugin.name for plugin in PLUGINS if issubclass(plugin, ResourceScore)}
    weights = {name: weight for name, weight in score_weights(profile).items() if name not in by_requests}
    return replace(profile, scores=weights)


def _find_redundancy_groups(case: Case) -> Iterator[tuple[WorkloadKey, ...]]:
    """Yield the workloads of each Service, consensus group and set of alternative dependencies that has several."""
    state = build_unscheduled_state(case)
    try:
        graph = get_graph(state, case.model)
    except ScenarioError:  # Raised again where the graph is needed. That spares a change that repairs the Model.
        return
    members = defaultdict[Vertex, list[Vertex]](list)
    alternatives = defaultdict[tuple[Vertex, str], list[Vertex]](list)
    for dependency in graph.dependencies:
        if dependency.group:
            alternatives[dependency.source, dependency.group].append(dependency.target)
        elif dependency.target.kind == GROUP and dependency.origin == FROM_OBJECTS and dependency.is_direct:
            members[dependency.target].append(dependency.source)  # other edges come from its clients
    groups = [*graph.backends.values(), *members.values()]
    for targets in alternatives.values():
        groups.append(graph.with_dependencies(targets, lambda edge: edge.source not in graph.workloads))
    for group in groups:
        workloads = set[WorkloadKey]()
        for vertex in graph.workloads.keys() & group:
            owners = [state.owners[row].full_key for row in graph.workloads[vertex]]
            workloads.update(owners or [(vertex.kind, vertex.namespace, vertex.name)])
        if len(workloads) > 1:
            yield tuple(sorted(workloads))


def _refers_to_nodes(case: Case) -> bool:
    cluster = case.cluster
    has_live_pods = bool(cluster.pods_of_absent_nodes) or any(pod.uid for pod in cluster.pods)
    return bool(cluster.nodes or has_live_pods or case.placement or case.model.control_plane.servers)
