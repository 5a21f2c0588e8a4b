"""Prove that an edit leaves all failures as they were, or at least that of one node.

``has_same_evaluator_input`` decides whether ``survive`` would read the same on both sides. Every edit counts, unless it
is to a value that the evaluator sees only through a reader. Then the reader's results are compared instead. That holds
for the tag of an image, and for the variables of a program that gxsim does not know.

``EditReach`` covers edits to applications, which act on other workloads only through the dependency graph and through
the nodes that their pods occupy. It reads the clusters that ``survive`` assesses, whose placement may differ from that
of the ``ReviewedChange``.

A failure is unaffected if all of this holds:

- On neither side does the node run a workload that is edited or moved, or that shares a quota or a PVC with one.
- The failure harms no such workload on the dependency graph, nor anything that depends on one.
- Screening is conclusive, and every displaced pod fits, also beside the pods that CronJobs and HPAs may add.
- No outage waits for a pod whose start depends on its new node, because of a volume, a cached image or a full disk.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from copy import deepcopy
from functools import cached_property
from typing import Any

import numpy as np

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable
from gxsim.analysis.fit.placement.later_pods import LaterPods
from gxsim.analysis.inputs.gaps.gap_notes import find_gap_notes
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.apiserver.apply import apply_manifest
from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.apiserver.pod_references import find_references, referenced_name
from gxsim.kube.datastores.deciding_values import read_deciding_values
from gxsim.kube.kubelet.image_pulls import Images, explain_disk_shortage, find_fillable_disks
from gxsim.kube.kubelet.node_local_data import host_paths
from gxsim.kube.state import PENDING
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.catalogue.lookup import find_container_software, find_software, guess_datastore
from gxsim.model.k8s.image_names import full_image_name
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.simulation.dependencies.graph import PATH, REGISTRY, SERVICE, Vertex
from gxsim.simulation.dependencies.workloads import pod_workload_vertices
from gxsim.util.nested_fields import field_at

APPLICATION_KINDS = ("Deployment", "StatefulSet")
CONFIG_KINDS = ("ConfigMap", "Secret")


def find_edited_applications(change: ReviewedChange) -> set[Key] | None:
    """Return the workloads whose manifest or configuration *change* edits, or None if it may do more than that."""
    old, new = change.old, change.new
    if change.changes_model or change.rollout.is_given or change.rollout.unready or change.refused:
        return None
    if old.workloads.keys() != new.workloads.keys():
        return None
    edited = set[Key]()
    for key in change.edits:
        if key[0] in APPLICATION_KINDS and key in new.workloads:
            edited.add(key)
        elif key[0] in CONFIG_KINDS and (readers := _find_readers(change, key)):
            edited |= readers
        else:  # Controllers read some ConfigMaps through the API, so one without a reader may affect anything.
            return None
    if any(runs_known_software(side, key) for key in edited for side in (old, new)):
        return None  # It may be an operator, a proxy or a node agent.
    if read_settings(change.sides.old) != read_settings(change.sides.new) or read_cluster(old) != read_cluster(new):
        return None
    return edited


def _find_readers(change: ReviewedChange, configuration: Key) -> set[Key]:
    kind, namespace, name = configuration
    readers = set()
    for owner in change.new.workloads_by_namespace.get(namespace, ()):
        references = find_references(owner.workload.template.manifest.get("spec") or {})
        if any((other, referenced_name(reference)) == (kind, name) for other, reference, _ in references):
            readers.add(owner.full_key)
    return readers


class EditReach:
    """The node failures that edits to the workloads *edited* can affect. *old* and *new* evaluate the two sides."""

    def __init__(self, edited: Collection[Key], old: FailureSweep, new: FailureSweep):
        self._sweep, self._graph = new, new.classifier.graph
        self._old, self._new = old.start.state, new.start.state
        before, after = _count_pods(old), _count_pods(new)
        moved = {workload for workload, _ in (before - after) + (after - before)}
        self._changed = moved | {Vertex(*key) for key in edited}
        self._changed |= self._find_rivals()
        self._nodes = {node for workload, node in (*before, *after) if workload in self._changed}
        self._dependents = set(self._graph.with_dependents(self._changed))
        self._shifts_capacity = bool(moved) or not np.array_equal(self._old.requested, self._new.requested)

    def may_affect(self, failure: Failure) -> bool:
        """Return False if the *failure* of a node does no more harm than before. True is inconclusive."""
        if failure.name in self._nodes or self._affects_all:
            return True
        screen = self._sweep.screen
        disturbed = self._sweep.find_disturbed(failure)
        if not self._dependents.isdisjoint(disturbed):
            return True
        if self._sweep.prove(failure).is_unknown or not screen.all_pods_fit(failure.nodes):
            return True
        if any(self._may_start_differently(pod, failure) for pod in screen.find_awaited_pods(failure.nodes)):
            return True
        return self._has_later_pods and not self._later_pods.all_pods_fit(failure.nodes)

    @cached_property
    def moves_later_pods(self) -> bool:
        """True if new pods of HPAs or CronJobs may get other nodes. Their requests are bounded, but not their usage."""
        return self._shifts_capacity and self._has_later_pods

    @cached_property
    def _has_later_pods(self) -> bool:
        cluster = self._new.cluster
        return bool(cluster.autoscalers) or any(workload.cron for workload in cluster.workloads)

    @cached_property
    def _later_pods(self) -> LaterPods:
        return LaterPods(self._new, self._sweep.start.case)

    @cached_property
    def _affects_all(self) -> bool:
        old, new = self._old, self._new
        if [node.name for node in old.nodes] != [node.name for node in new.nodes]:
            return True
        if any(vertex.kind not in (SERVICE, PATH) for vertex in self._dependents - self._graph.workloads.keys()):
            return True  # The cluster itself needs the workload, for example as a webhook or a registry.
        if old.requested.shape != new.requested.shape:
            return True
        if self.moves_later_pods and (new.requested.sum(axis=0) > old.requested.sum(axis=0)).any():
            return True
        # A node whose agent is not Ready may accept a replacement pod that it cannot start.
        workloads = self._sweep.baseline.intrinsic.pod_workloads
        unready = {workloads[pod] for pod in np.flatnonzero(new.pod_active & ~new.pod_ready).tolist()}
        return any(workload in self._changed or workload.kind == "DaemonSet" for workload in unready)

    def _find_rivals(self) -> set[Vertex]:
        """Return the workloads that share a ResourceQuota or a PVC with a changed one."""
        templates = {
            workload: self._new.owners[row].template for row, workload in self._graph.workloads_by_owner.items()
        }
        limited = {quota["metadata"].get("namespace", "default") for quota in self._new.cluster.quotas}
        limited &= {workload.namespace for workload in self._changed}
        claims = {key for workload in self._changed & templates.keys() for key in templates[workload].claim_keys}
        return {
            workload
            for workload, template in templates.items()
            if workload.namespace in limited or not claims.isdisjoint(template.claim_keys)
        }

    def _may_start_differently(self, pod: int, failure: Failure) -> bool:
        """Return True if it matters which node gets the replacement of *pod*. Any edit may change that choice."""
        state = self._new
        if pod >= len(state.pod_names) or state.pod_node[pod] == PENDING:
            return True  # It was scheduled only just before the failure.
        if not is_reschedulable(state, pod, failure.nodes, NodeDisruption.FAILURE):
            return False
        template = state.template_of(pod)
        if template.claims or host_paths(state, pod) or state.records.read(Images).never_pulled(template):
            return True
        if any(explain_disk_shortage(state, template, node) for node in self._fillable_disks):
            return True
        cached_on = set.intersection(*(self._nodes_by_image[image] for image in _list_images(template)))
        return self._has_slow_pulls and bool(cached_on.difference(failure.nodes))

    @cached_property
    def _fillable_disks(self) -> list[int]:
        return find_fillable_disks(self._new)

    @cached_property
    def _has_slow_pulls(self) -> bool:
        """True if pulling an image may take time, or wait for a registry in the cluster."""
        model = self._sweep.start.case.model
        is_configured = model.kubelet.image_pull_s or any(timing.pull_s for timing in model.pod_timings)
        is_observed = any(pod.pull_s for pod in self._new.cluster.pods)
        return bool(is_configured or is_observed or self._graph.vertices_by_kind(REGISTRY))

    @cached_property
    def _nodes_by_image(self) -> defaultdict[str, set[int]]:
        """The nodes that have each image on either side."""
        nodes, old = defaultdict[str, set[int]](set), self._old
        for node, image in self._sweep.baseline.timeline.state.records.read(Images).pulled:
            nodes[image].add(node)
        for pod in old.bound_pods().tolist():
            for image in _list_images(old.template_of(pod)):
                nodes[image].add(int(old.pod_node[pod]))
        return nodes


def _list_images(template: PodTemplate) -> list[str]:
    return [full_image_name(container.image) for container in (*template.init_containers, *template.containers)]


def _count_pods(sweep: FailureSweep) -> Counter[tuple[Vertex, str]]:
    """Count the scheduled pods by workload and node name."""
    state = sweep.start.state
    workloads = pod_workload_vertices(state, sweep.classifier.graph)
    pods = state.bound_pods().tolist()
    return Counter((workloads[pod], state.nodes[state.pod_node[pod]].name) for pod in pods)


def read_settings(case: Case) -> tuple[object, ...]:
    """Return the input of *case* besides its objects and its Model."""
    cluster, unrendered = case.cluster, [release.key for release in case.unrendered]
    return (
        case.scenario.seed,
        case.scenario.ties,
        case.placement,
        case.profile,
        cluster.load,
        cluster.measured,
        unrendered,
    )


def runs_known_software(side: ClusterView, key: Key) -> bool:
    """Return True if gxsim knows what the workload *key* runs, and so may interpret any of its settings."""
    template, model = side.workloads[key].workload.template, side.placed.case.model
    if template.managed or template.operator_of or template.store_annotation:
        return True
    if template.host_network:  # a node agent, such as a CNI plugin
        return True
    if any(group.selects_pod(template.namespace, template.labels) for group in model.consensus_groups):
        return True
    return bool(find_software(template, side.state.cluster.software) or guess_datastore(template))


def read_cluster(side: ClusterView) -> tuple[object, ...]:
    """Return what the evaluator derives from the images and variables of unknown programs."""
    gaps = {note.gap for note in find_gap_notes(side.placed.case, side.state)}
    return set(side.classifier.graph.dependencies), gaps, side.state.cluster.node_pools


def has_same_evaluator_input(change: ReviewedChange, *, with_zones: bool) -> bool:
    """Return True if the failure of a node, or also of a zone, does the same before and after *change*.

    False is inconclusive.
    """
    has_own_pods = change.rollout.is_given and change.sides.old.cluster is not change.sides.new.cluster
    if has_own_pods or change.changes_model:
        return False
    if read_settings(change.sides.old) != read_settings(change.sides.new):
        return False
    if not change.edits:
        return True
    if not change.is_restart or change.rollout.unready:  # the pods have another shape
        return False
    for key, (old, new) in change.edits.items():
        assert old is not None
        assert new is not None
        before, after = _as_stored(old, new)
        if _read_manifest(change.old, key, before) != _read_manifest(change.new, key, after):
            return False
        old_settings, new_settings = (
            read_deciding_values(side.workloads[key].workload.template, side.state.cluster.configurations)
            for side in (change.old, change.new)
        )
        if old_settings != new_settings:
            return False
        if _is_packed_by_restart(change, key, with_zones=with_zones):
            return False
    return read_cluster(change.old) == read_cluster(change.new)


def _as_stored(old: Document, new: Document) -> tuple[Any, Any]:
    """Return both versions of an object. A manifest that is applied to a live object states only some of its fields."""
    if old.is_live and not new.is_live:
        return default_fields(old.value), default_fields(apply_manifest(old.value, new.value))
    return old.value, new.value


def _read_manifest(side: ClusterView, key: Key, manifest: Any) -> Any:
    """Return a copy of the *manifest* of the workload *key* without the values that ``read_cluster`` stands for."""
    manifest = deepcopy(manifest)
    spec = field_at(manifest, *pod_spec_path(key[0])) or {}
    is_unknown_pod = not runs_known_software(side, key)
    for fields in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        container = Container(name="", image=str(fields.get("image")))
        fields["image"] = container.image.rpartition("/")[0], container.image_name
        if is_unknown_pod and find_container_software(container) is None:
            fields.pop("env", None)
    return manifest


def _is_packed_by_restart(change: ReviewedChange, key: Key, *, with_zones: bool) -> bool:
    """Return True if restarting the workload *key* of a snapshot puts half of its pods on one node, or all in one zone.

    Without a snapshot, ``survive`` places equal pods alike.
    """
    if not any(pod.node_name for pod in change.sides.old.cluster.pods):
        return False
    old, new = (side.state.pod_node[side.pods[key]].tolist() for side in (change.old, change.new))
    fullest_before, fullest = (max(Counter(nodes).values(), default=0) for nodes in (old, new))
    if fullest > fullest_before and 2 * fullest >= len(new):
        return True
    return with_zones and _count_zones(change.new, new) == 1 < _count_zones(change.old, old)


def _count_zones(side: ClusterView, nodes: Iterable[int]) -> int:
    return len({zone_of(side.state.nodes[node]) for node in nodes})
