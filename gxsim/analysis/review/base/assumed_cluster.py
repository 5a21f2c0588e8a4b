"""Let ``check`` and ``diff`` judge the resilience of manifests that come without nodes."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from gxsim.analysis.core.initial_state import build_unscheduled_state
from gxsim.analysis.edits.placement_diff import Difference
from gxsim.errors import ScenarioError
from gxsim.kube.scheduler.plugin import ResourceScore
from gxsim.kube.scheduler.registry import PLUGINS, score_weights
from gxsim.loader.apply.assumed_storage import with_working_storage
from gxsim.loader.case import Case
from gxsim.loader.nodes.assumed_nodes import build_assumed_nodes, is_assumed
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.scheduler_profile import SchedulerProfile, WorkloadKey
from gxsim.model.k8s.volume_drivers import UNKNOWN_DISKS, is_exclusive, known_driver
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import FROM_OBJECTS, GROUP, Vertex

CAPACITY_NOT_JUDGED = "Capacity was not judged: the input has no nodes, so three ample zones are assumed"
UNLESS_NODE_LOCAL = " unless its storage is node-local"  # qualifies a finding if ``is_multi_attach_assumed``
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


def with_assumption(notes: Iterable[Note]) -> tuple[Note, ...]:
    """Return *notes* with one on the assumed cluster in place of those on missing StorageClasses."""
    return *(note for note in notes if STORAGE_CLASS not in note.missing), NOTE


def has_assumed_nodes(cluster: Cluster) -> bool:
    """Return True if gxsim made up the nodes of *cluster*, so that its capacity means nothing."""
    return bool(cluster.nodes) and is_assumed(cluster.nodes[0])


def is_multi_attach_assumed(cluster: Cluster, template: PodTemplate) -> bool:
    """Return True if the nodes are made up, and no ReadWriteOnce PVC of *template* is known to need attaching.

    The volumes may then be node-local, which draws all their pods to one node and avoids a Multi-Attach error.
    """
    if not has_assumed_nodes(cluster):
        return False
    claims = [claim for claim in cluster.claims if claim.key in template.claim_keys and is_exclusive(claim)]
    names = {claim.storage_class for claim in claims}
    provisioners = {known.provisioner for known in cluster.storage_classes if known.name in names}
    drivers = [None if name == UNKNOWN_DISKS else known_driver(name) for name in provisioners]
    return None in drivers and not any(driver.attaches for driver in drivers if driver)


def without_capacity(difference: Difference) -> Difference:
    """Return *difference* without the rows on capacity and cost, which made-up nodes cannot show."""
    tables: dict[str, Any] = {
        name: getattr(difference, name).schema.table(()) for name in ("nodes", "survival", "cost")
    }
    return replace(difference, **tables)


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
