"""The input of the ``diff`` rules: the cluster before and after a change, and after a plain restart of the same pods.

The restart is the baseline. Damage that it causes too is not blamed on the change.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, fields, replace
from functools import cached_property, partial
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.base.runs.failures import Failure, FailureKey, failures_by_key
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.capacity.sizing.sizer import size_for_node_failure
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.failures.targets.importance import Importance
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.outcomes import Rescheduling
from gxsim.analysis.fit.placement.job_fit import build_hook_owner
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fixes.edits.keep_placement import place_sides, roll_out_templates
from gxsim.analysis.fixes.edits.rollout_result import RolloutResult
from gxsim.analysis.fixes.edits.rollouts import build_still_waiting_rows, summarise_rollout
from gxsim.analysis.fixes.overlay.state_overlay import as_snapshot_case
from gxsim.analysis.fixes.remediation.causes import Cause, Unschedulable, is_quota_full, lacks_node
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.replica_trials import WantedReplicas
from gxsim.analysis.fixes.remediation.unblock import SharedUnblocker, Unblocker, WorkloadUnblocker
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.review.base.edits import ObjectEdit, ObjectEdits
from gxsim.commands.changes.review.base.failure_causes import measure_causes
from gxsim.commands.changes.review.base.selectable_pods import SelectablePods
from gxsim.commands.changes.review.base.shortfalls import FailureShortfall, find_shortage
from gxsim.commands.changes.review.findings import Key
from gxsim.commands.changes.review.source.both_sides import ChangeInputs
from gxsim.kube.apiserver.pod_references import find_absent_references, is_missing
from gxsim.kube.apiserver.pod_security_enforcement import pod_security_denial
from gxsim.kube.controllers.admission.sidecar_injection import inject_sidecars
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import NO_OWNER, Owner, pod_top_owners
from gxsim.loader.apply.immutable_fields import RejectedUpdate, find_left_out_objects, find_rejected_updates
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.scenario.replaced_entries import follow_replacements
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.never_ready import find_broken_liveness_probes, why_never_ready
from gxsim.model.k8s.pod import Container, PodAffinityTerm, PodTemplate, TopologySpreadConstraint
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.faults.operations import RESTARTED_AT
from gxsim.simulation.reasons import brief_text
from gxsim.util.grouping import group_by
from gxsim.util.nested_fields import field_at

# Template fields that do not affect scheduling or runtime behaviour. Labels matter only if something selects them.
INERT_FIELDS = (
    "labels",
    "annotations",
    "manifest",
    "written",
    "saved_needs",
    "saved_store_settings",
    "store_annotation",
)
CONTAINER_FIELDS = ("containers", "init_containers", "requests", "limits", "scored_requests")
NODE_SELECTION_FIELDS = (
    "node_selector",
    "node_affinity",
    "preferred_node_terms",
    "pod_affinity",
    "pod_anti_affinity",
    "topology_spread_constraints",
)
# Node labels in these domains have an effect even if no selector names them.
WELL_KNOWN_LABEL_DOMAINS = ("kubernetes.io", "k8s.io", "k3s.io", "gxsim")
CONFIG_VOLUME_TYPES = ("configMap", "secret", "projected", "downwardAPI")  # volume types


class ClusterView:
    """A placed cluster with its top-level workloads indexed by key.

    All rules share its ``fit_checker`` of node failures. A cluster that *is_as_given* comes straight from the input.
    Its failures start from its snapshot, to compare with those after a rollout.
    """

    def __init__(self, placed: Placed, *, is_as_given: bool = False):
        self.placed, self.state, self._is_as_given = placed, placed.state, is_as_given
        top_level_owners = (owner for owner in self.state.owners if owner.parent == NO_OWNER and not owner.deleted)
        self.workloads: dict[Key, Owner] = {owner.full_key: owner for owner in top_level_owners}
        self.fit_checker = FitChecker(self.state, placed.framework.profile)
        self._shortages: dict[Nodes, FailureShortfall] = {}

    @cached_property
    def hooks(self) -> dict[Key, Owner]:
        """The Jobs and Pods that Helm or Argo CD runs during an install or upgrade. They have no pods in ``state``."""
        return {job.full_key: build_hook_owner(job) for job in self.state.cluster.hook_jobs}

    @cached_property
    def workloads_and_hooks(self) -> dict[Key, Owner]:
        """Everything with a pod template. A hook replaces the Job that its last run left in a snapshot."""
        return self.workloads | self.hooks

    @cached_property
    def classifier(self) -> ImpactClassifier:
        """The entry points and impact classes of this cluster."""
        return ImpactClassifier(self.placed.case, self.state)

    @cached_property
    def importance(self) -> Importance:
        """The importance of each workload of this cluster, regardless of recovery targets."""
        return Importance(self.classifier, Applications(self.classifier))

    @cached_property
    def sweep(self) -> FailureSweep:
        """The evaluator of this cluster's failures. It requires nodes."""
        if self._is_as_given:
            return FailureSweep(SimulationStart(as_snapshot_case(self.placed)), measure=measure_causes)
        return FailureSweep(SimulationStart(self.placed.case, state=self.state), measure=measure_causes)

    @cached_property
    def failures(self) -> dict[FailureKey, Failure]:
        """The failure of each node and zone, for ``sweep``."""
        return failures_by_key(self.sweep.start.state)

    def find_fatal_failures(self, vertex: Vertex) -> list[FailureKey]:
        """List the nodes, and then the zones, whose failure takes down *vertex* or puts it at risk in the graph."""
        screen = self.sweep.screen
        return [key for key, failure in self.failures.items() if vertex in screen.impact(failure.nodes).broken]

    def propose_fix(self, cause: Cause) -> Proposal:
        """Return the fix for *cause* in this cluster, with what its new pods need."""
        return self._workload_unblocker.propose_fix(cause)

    def propose_for_rollout(self, key: Key, replicas: int = 0) -> Proposal | None:
        """Return the quota and nodes that the workload *key* needs for its pods, or more *replicas*, and a rollout."""
        return self._rollout_unblocker.propose_for_replicas(WantedReplicas(self.owner_rows[key], replicas))

    def has_skipped_rollout(self, key: Key) -> bool:
        """Return True if ``propose_for_rollout`` gave nothing for *key* only because its budget was spent."""
        return self._rollout_unblocker.has_skipped(WantedReplicas(self.owner_rows[key]))

    @cached_property
    def _workload_unblocker(self) -> WorkloadUnblocker:
        return WorkloadUnblocker(self.unblocker)

    @cached_property
    def _rollout_unblocker(self) -> WorkloadUnblocker:
        """It has its own budget, so that many single replicas do not cost a stalled rollout its fix."""
        return WorkloadUnblocker(self.unblocker)

    @cached_property
    def owner_rows(self) -> dict[Key, int]:
        """The row index of each of ``workloads``."""
        owners = enumerate(self.state.owners)
        return {owner.full_key: row for row, owner in owners if self.workloads.get(owner.full_key) is owner}

    @property
    def unblocker(self) -> Unblocker:
        """Proposes the fix for pods that are Pending in this cluster, now or after a failure."""
        return Unblocker(self.state, self.placed.case.model, self.placed.framework.profile)

    def propose_for_failures(self, nodes: Sequence[str]) -> Proposal:
        """Return the steps after which the failure of none of the named *nodes*, worst first, leaves a pod Pending."""
        failures = [(self.state.node_index[name],) for name in nodes]
        sizer = partial(size_for_node_failure, self.placed.case, len(self.state.pod_names))
        if proposal := replace(self.unblocker, sizer=sizer, awaits_repair=False).propose_for_nodes(failures):
            return proposal
        # The loop leaves out placeholders and pods that are tied to their node, so give the cause of the first.
        after = self.fit_checker.reschedule(failures[0])
        for decision in after.pending:
            if decision.fit_error:
                cause = Unschedulable.of_pod(after.state, decision.pod, decision.fit_error, failures[0])
                return self.propose_fix(cause)
        return Proposal(Remedy.NODES, nodes[0])

    def fail_nodes(self, nodes: Nodes) -> Rescheduling:
        """Reschedule the pods of the failed *nodes* (row indices) on a copy, and record which stay Pending."""
        rescheduling = self.fit_checker.reschedule(nodes)
        self._shortages[nodes] = find_shortage(self.state, rescheduling)
        return rescheduling

    def shortage_after(self, key: FailureKey) -> FailureShortfall:
        """Return what the cluster lacks once the pods of the node or zone *key*, if it has one, are rescheduled."""
        if (failure := self._placed_failures.get(key)) is None:
            return FailureShortfall({}, [])
        if failure.nodes not in self._shortages:
            self.fail_nodes(failure.nodes)
        return self._shortages[failure.nodes]

    @cached_property
    def _placed_failures(self) -> dict[FailureKey, Failure]:
        """Like ``failures``, with the node rows of ``state``."""
        return failures_by_key(self.state)

    @cached_property
    def pods(self) -> dict[Key, list[int]]:
        """The row indices of each workload's scheduled pods."""
        state, pods = self.state, {key: list[int]() for key in self.workloads}
        rows = state.bound_pods()
        for pod, root in zip(rows.tolist(), pod_top_owners(state)[rows].tolist(), strict=True):
            if root != NO_OWNER:
                pods.setdefault(state.owners[root].full_key, []).append(pod)
        return pods

    @cached_property
    def surplus(self) -> list[int]:
        """The scheduled pods that Deployments have beyond their replica count because a rollout has stalled."""
        deployments = {key: owner for key, owner in self.workloads.items() if key[0] == "Deployment"}
        return [pod for key, owner in deployments.items() for pod in self.pods[key][owner.replicas :]]

    @cached_property
    def requested(self) -> np.ndarray:
        """The total requests of scheduled pods per resource, excluding surplus pods."""
        templates = (self.state.templates[row] for row in self.state.pod_template[self.surplus].tolist())
        return self.state.requested.sum(axis=0) - sum(
            self.state.request_vector(template, template.requests) for template in templates
        )

    @cached_property
    def selectable(self) -> SelectablePods:
        """The pods that selectors can match."""
        return SelectablePods(self.state)

    @cached_property
    def workloads_by_namespace(self) -> dict[str, list[Owner]]:
        """The workloads of each namespace."""
        return dict(group_by(self.workloads.values(), lambda owner: owner.namespace))

    def owning_workloads(self, pods: Collection[int]) -> tuple[Key, ...]:
        """Return the distinct top-level workloads that own *pods* (row indices)."""
        rows = dict.fromkeys(self._roots[list(pods)].tolist())
        return tuple(self.state.owners[row].full_key for row in rows if row != NO_OWNER)

    @cached_property
    def _roots(self) -> np.ndarray:
        """The row index of each pod's top-level owner."""
        return pod_top_owners(self.state)


@dataclass(frozen=True, kw_only=True)
class ReviewedChange:
    """The edits between two inputs, and the three clusters that the rules compare.

    *rollout* leads from ``old`` to ``new``. *restart* leads from ``old`` to ``restarted``: it only replaces the pods of
    the workloads in *replaced*, whose templates change. *predecessors* maps each renamed workload to its old key.
    """

    sides: ChangeInputs
    edits: ObjectEdits
    refused: dict[Key, RejectedUpdate]
    replaced: tuple[Key, ...]
    rollout: RolloutResult
    restart: RolloutResult
    old: ClusterView
    new: ClusterView
    restarted: ClusterView
    predecessors: dict[Key, Key]
    expired: tuple[Key, ...] = ()  # edited Jobs that their TTL is assumed to have deleted

    def old_key(self, key: Key) -> Key:
        """Return the key that a workload had before the change, which differs if it was renamed or changed kind."""
        return self.predecessors.get(key, key)

    @cached_property
    def new_stores(self) -> dict[Key, Key]:
        """The new store of each old workload that ``gxsim/replaces`` names. The old one may still run."""
        return _pair_stores(self.old, self.new)

    @property
    def is_restart(self) -> bool:
        """Whether the change only replaces pods with equivalent ones."""
        return self.rollout is self.restart

    @property
    def has_assumed_nodes(self) -> bool:
        """True if the nodes are assumed, so that capacity and cost cannot be judged."""
        return has_assumed_nodes(self.sides.new.cluster)

    @cached_property
    def unblocker(self) -> SharedUnblocker:
        """Proposes the fix for all pods that are Pending or rejected after the change, or that wait behind those."""
        rows = self.new.owner_rows
        blocked = (row for row in self.rollout.unready if lacks_node(row.why) or is_quota_full(row.why))
        keys = (row.workload.key for row in blocked)
        return SharedUnblocker(self.new.unblocker, (rows[key] for key in keys if key in rows))

    @cached_property
    def changes_model(self) -> bool:
        """Whether the Model changes, either as written or through the control-plane nodes inferred from the input."""
        return _models_differ(self.sides)

    @property
    def changes_load(self) -> bool:
        return self.sides.old.cluster.load != self.sides.new.cluster.load

    @cached_property
    def changes_nodes(self) -> bool:
        """Whether nodes are added, removed or edited, ignoring labels that nothing selects."""
        changed_labels = set[str]()
        for old, new in (edit for key, edit in self.edits.items() if key[0] == "Node"):
            if not (old and new) or _without_labels(old.value) != _without_labels(new.value):
                return True
            before, after = (document.value["metadata"].get("labels") or {} for document in (old, new))
            changed_labels |= {key for key in {*before, *after} if before.get(key) != after.get(key)}
        rules = _node_selection_text(self.old) + _node_selection_text(self.new) if changed_labels else ""
        return any(key.partition("/")[0].endswith(WELL_KNOWN_LABEL_DOMAINS) or key in rules for key in changed_labels)

    def is_only_restarted(self, key: Key) -> bool:
        """Return True if the workload's template changes only in fields that have no simulated effect."""
        return self.restarted.workloads[key].workload.template is self.new.workloads[key].workload.template

    def is_harmless(self, key: Key) -> bool:
        """Return True if the workload's edit affects neither the scheduling nor the behaviour of its pods."""
        selected = _selected_labels(self.old.state.cluster) | _selected_labels(self.new.state.cluster)
        old, new = (
            _significant_fields(side.workloads[key].workload.template, selected) for side in (self.old, self.new)
        )
        return old == new and _is_equal_except_template(self.old, self.new, key)

    @cached_property
    def external_objects(self) -> set[Key]:
        """The ServiceAccounts, ConfigMaps and Secrets that the input lacks and that unedited workloads already need.

        They evidently exist in the cluster.
        """
        cluster = self.old.state.cluster
        templates = (owner.workload.template for key, owner in self.old.workloads.items() if key not in self.edits)
        absent = (required for template in templates for required in find_absent_references(cluster, template))
        return {required[:3] for required in absent if not required.key and not is_missing(cluster, required)}

    @cached_property
    def workloads_without_pods(self) -> dict[Key, tuple[str, str]]:
        """The (status, reason) of each affected workload that wants pods but runs none before or after the change."""
        podless = [key for key in self.affected_workloads if key in self.old.workloads and key[0] != "CronJob"]
        podless = [key for key in podless if not (self.old.pods[key] or self.new.pods[key])]
        rows = build_still_waiting_rows(self.old.placed, self.new.placed) if podless else ()
        reasons = {row.workload.key: brief_text(row.why) for row in rows}
        state = self.new.state
        pending = self.new.owning_workloads(state.pending_pods())
        waiting = {
            key: ("no node fits its pods, before or after the change", "") for key in podless if key[0] == "DaemonSet"
        }
        for key in (key for key in podless if key in reasons):
            why, status = reasons[key], "Pending" if key in pending else "rejected"
            waiting[key] = f"its pods are {status} before and after the change", why
        return waiting

    def keeps_scheduling_rules(self, key: Key) -> bool:
        """Return True if the workload has at least as many pods as before, and only their containers change."""
        if not (key in self.old.workloads and key in self.new.workloads):
            return False
        before, after = (side.workloads[key].workload.template for side in (self.old, self.new))
        old, new = (_significant_fields(template, {*before.labels, *after.labels}) for template in (before, after))
        is_same = all(old[name] == new[name] for name in old if name not in CONTAINER_FIELDS)
        return is_same and len(self.new.pods[key]) >= len(self.old.pods[key])

    def changes_only_resources(self, key: Key) -> bool:
        """Return True if the workload's pods start and are scheduled as before, apart from their resources."""
        if not self.keeps_scheduling_rules(key):
            return False
        old, new = (_without_resources(side.workloads[key].workload.template) for side in (self.old, self.new))
        return old == new

    @property
    def edited_hooks(self) -> list[Key]:
        """The new and edited hooks."""
        return [key for key in self.new.hooks if key in self.edits]

    @cached_property
    def affected_workloads(self) -> list[Key]:
        """The new side's workloads that an edit may affect: those in its namespace, or all if it is cluster-scoped."""
        if self.is_restart:
            return []
        namespaces = {namespace for _, namespace, _ in self.edits}
        return [key for key in self.new.workloads if not namespaces or "" in namespaces or key[1] in namespaces]


class SimulatedChange(NamedTuple):
    """A change that is already simulated, and the updates that the API server rejected on the way."""

    old: ClusterView
    rollout: RolloutResult
    rejected: Mapping[Key, RejectedUpdate]


def simulate_change(sides: ChangeInputs, applied: SimulatedChange | None = None) -> ReviewedChange:
    """Simulate the rollout of the change between *sides* and, as a baseline, a plain restart of the same pods.

    If the rollout is already simulated, pass it as *applied*. Raises ScenarioError if neither side has nodes.
    """
    objects, edits = (sides.old.objects, sides.new.objects), ObjectEdits(sides)
    left_out, updates = find_left_out_objects(*objects, sides.new.cluster.notes), find_rejected_updates(*objects)
    if applied:
        left_out |= {key: update for key, update in applied.rejected.items() if key not in updates}
    expired = tuple(key for key in updates if _has_expired(key, edits))
    rejected = left_out | {key: update for key, update in updates.items() if key not in expired}
    before, rollout = (applied.old.placed, applied.rollout) if applied else place_sides(sides.old, sides.new, rejected)
    old = applied.old if applied else ClusterView(before, is_as_given=not rollout.is_given)
    new = ClusterView(rollout.placed)
    if rollout.is_given:
        rollout = replace(summarise_rollout(before, None, rollout.placed), is_given=True)
    templates = {} if rollout.is_given else dict(_restarted_templates(old, new))
    only_restarted = {key for key, template in templates.items() if template is new.workloads[key].workload.template}
    is_plain_restart = edits and all(
        key in only_restarted and _is_equal_except_template(old, new, key) for key in edits
    )
    if is_plain_restart and not rejected and not _models_differ(sides):
        restart = rollout
    elif templates:
        edits_only_templates = edits.keys() == templates.keys() and not rejected
        restart = roll_out_templates(before, templates, rollout.start if edits_only_templates else None)
    else:
        restart = RolloutResult(placed=before)
    restarted = next((side for side in (old, new) if side.placed is restart.placed), None)
    predecessors = dict(_find_predecessors(old, new, edits)) | dict(_find_renamed_hooks(old, new, edits))
    edits |= {key: ObjectEdit(edits[before].old, edits[key].new) for key, before in predecessors.items()}
    return ReviewedChange(
        predecessors=predecessors,
        expired=expired,
        sides=sides,
        edits=edits,
        refused=rejected,
        replaced=tuple(templates),
        rollout=rollout,
        restart=restart,
        old=old,
        new=new,
        restarted=restarted or ClusterView(restart.placed),
    )


def _has_expired(key: Key, edits: ObjectEdits) -> bool:
    """Return True if *key* is a Job that its TTL has presumably deleted, because no snapshot shows it."""
    old = edits[key].old if key[0] == "Job" and key in edits else None
    if old is None or field_at(old.value, "spec", "ttlSecondsAfterFinished") is None:
        return False
    live = (document.identity for document in edits.sides.old.objects if document.kind == "Job" and document.is_live)
    return not field_at(old.value, "spec", "suspend") and all(identity and identity[1:] != key for identity in live)


def _pair_stores(old: ClusterView, new: ClusterView) -> dict[Key, Key]:
    successors = {replacement.old_key: replacement.full_key for replacement in new.state.cluster.replacements}
    return {key: successors[owner.key] for key, owner in old.workloads.items() if owner.key in successors}


def _find_predecessors(old: ClusterView, new: ClusterView, edits: ObjectEdits) -> Iterator[tuple[Key, Key]]:
    """Yield (new key, old key) for each added workload that replaces a removed one.

    Workloads are matched by name, pod labels or Service. Jobs are also matched by image name, because Jobs with a
    version in their name have nothing else in common. A store that migrates is no rename: it runs other software, so
    its fields are not compared.
    """
    stores = _pair_stores(old, new)
    removed = [key for key in edits if key in old.workloads and key not in new.workloads and key not in stores]
    added = [key for key in edits if key in new.workloads and key not in old.workloads and key not in stores.values()]
    for key in added:
        scores = {
            old_key: _similarity(old, old_key, new, key)
            for old_key in removed
            if old_key[1] == key[1] and (old_key[0] in BATCH_KINDS) == (key[0] in BATCH_KINDS)
        }
        best = max(scores, key=scores.__getitem__, default=None)
        if best is not None and any(scores[best]):
            removed.remove(best)
            yield key, best


def _find_renamed_hooks(old: ClusterView, new: ClusterView, edits: ObjectEdits) -> Iterator[tuple[Key, Key]]:
    """Yield (new key, old key) for each hook whose name changes with the version or revision of its chart."""
    removed = [key for key in old.hooks if edits.removes(key)]
    for key in (key for key in new.hooks if key in edits and key not in old.hooks):
        images = _container_images(new, key)
        alike = [other for other in removed if other[:2] == key[:2] and _container_images(old, other) == images]
        if alike:
            best = max(alike, key=lambda other: _stem(other[2]) == _stem(key[2]))
            removed.remove(best)
            yield key, best


def _similarity(old: ClusterView, before: Key, new: ClusterView, key: Key) -> tuple[bool, ...]:
    """Test the signs that the new workload *key* replaces the old workload *before*, strongest first.

    They are: same name, same Job apart from a version in its name, matched by the old selector, shared Service, and
    Jobs with the same images.
    """
    selector, labels = old.workloads[before].workload.selector, new.workloads[key].workload.template.labels
    has_service = not _selecting_services(old, before).isdisjoint(_selecting_services(new, key))
    is_same_job = before[0] == key[0] == "Job" and _container_images(old, before) == _container_images(new, key)
    has_same_stem = is_same_job and _stem(before[2]) == _stem(key[2])
    is_selected = selector is not None and selector.matches(labels)
    return before[2] == key[2], has_same_stem, is_selected, has_service, is_same_job


def _container_images(side: ClusterView, key: Key) -> list[tuple[str, str]]:
    containers = side.workloads_and_hooks[key].workload.template.containers
    return [(container.name, container.image_name) for container in containers]


def _stem(name: str) -> list[str]:
    """Return the purely alphabetic parts of *name*, which drops versions, revisions and hashes."""
    return [part for part in name.split("-") if part.isalpha()]


def _selecting_services(side: ClusterView, key: Key) -> set[str]:
    """Return the names of the Services that select the pods of the workload *key*."""
    labels = side.workloads[key].workload.template.labels
    services = (service for service in side.state.cluster.services if service.namespace == key[1])
    return {service.name for service in services if service.selector and service.selector.matches(labels)}


def _without_labels(manifest: Any) -> Any:
    return {**manifest, "metadata": {**manifest["metadata"], "labels": None}}


def _node_selection_text(side: ClusterView) -> str:
    """Serialise everything that can refer to a node label, so that label keys can be searched in it."""
    state, case = side.state, side.placed.case
    templates = {*state.templates, *(owner.template for owner in side.workloads.values())}
    pod_rules = {repr([getattr(template, name) for name in NODE_SELECTION_FIELDS]) for template in templates}
    volume_affinities = {volume.node_affinity for volume in state.storage.volumes.values()}
    return repr((pod_rules, volume_affinities, state.cluster.storage_classes, case.profile, case.model))


def _models_differ(sides: ChangeInputs) -> bool:
    """Compare the Models of both sides, ignoring their names and where their dependencies are declared."""
    models = follow_replacements(sides.old.model, sides.new.cluster), sides.new.model
    old, new = (
        (replace(model, name="", needs=()), [asdict(dependency) | {"at": ""} for dependency in model.needs])
        for model in models
    )
    return old != new


def _is_equal_except_template(old: ClusterView, new: ClusterView, key: Key) -> bool:
    """Return True if the workload differs between *old* and *new* only in its template, labels, revisions or source."""
    before, after = old.workloads[key].workload, new.workloads[key].workload
    ignored_fields = {
        name: getattr(before, name) for name in ("template", "labels", "source", "update_revision", "current_revision")
    }
    return key[0] in WORKLOADS and replace(after, **ignored_fields) == before


def _restarted_templates(old: ClusterView, new: ClusterView) -> Iterator[tuple[Key, PodTemplate]]:
    """Yield the template for the baseline restart of each workload whose pods the change replaces.

    This is the old template with a restart annotation. If the new template is equivalent it is used instead, so that
    random draws are the same on both sides.
    """
    pairs = {
        key: (old.workloads[key].workload.template, owner.workload.template)
        for key, owner in new.workloads.items()
        if key in old.workloads and owner.kind not in ("Job", "CronJob")
    }
    pairs = {key: (before, after) for key, (before, after) in pairs.items() if not before.is_same_revision(after)}
    selected = _selected_labels(old.state.cluster) | _selected_labels(new.state.cluster) if pairs else set()
    for key, (before, after) in pairs.items():
        has_same_defects = _defects(before, old.state.cluster) == _defects(after, new.state.cluster)
        has_same_local_images = _never_pulled(before, old) == _never_pulled(after, new)
        old_pod, new_pod = inject_sidecars(old.state.cluster, before), inject_sidecars(new.state.cluster, after)
        has_same_fields = _significant_fields(old_pod, selected) == _significant_fields(new_pod, selected)
        if has_same_defects and has_same_local_images and has_same_fields:
            yield key, after
        else:
            yield key, replace(before, annotations={**before.annotations, RESTARTED_AT: "now"})


def _never_pulled(template: PodTemplate, side: ClusterView) -> list[tuple[str, str]]:
    """List the (image, pull policy) pairs that are never pulled, so that the tag decides whether a pod starts."""
    containers = side.state.records.get_or_create(Images).never_pulled(template)
    return [(container.image, container.image_pull_policy) for container in containers]


def _defects(template: PodTemplate, cluster: Cluster) -> tuple[object, ...]:
    """Return a value for comparing the problems of *template* before and after a change.

    It covers readiness, broken liveness probes, missing referenced objects and Pod Security. Missing Secrets are
    ignored, because repositories seldom contain them.
    """
    spec = template.manifest.get("spec") or {}
    missing = {
        required for required in find_absent_references(cluster, template) if required.key or required.kind != "Secret"
    }
    return (
        why_never_ready(spec),
        find_broken_liveness_probes(spec),
        missing,
        pod_security_denial(cluster, template) is None,
    )


def _selected_labels(cluster: Cluster) -> set[str]:
    """Return the pod label keys that any Service, PDB, affinity term or spread constraint selects on."""
    rules: list[PodAffinityTerm | TopologySpreadConstraint] = []
    for template in (workload.template for workload in cluster.workloads):
        rules += template.topology_spread_constraints
        for affinity in (template.pod_affinity, template.pod_anti_affinity):
            rules += [*affinity.required, *affinity.preferred]
    keys = {key for rule in rules for key in rule.match_label_keys}
    selectors = [rule.selector for rule in rules] + [service.selector for service in cluster.services]
    selectors += [pdb.selector for pdb in cluster.disruption_budgets]
    return keys | {requirement.key for selector in selectors if selector for requirement in selector.requirements}


def _without_resources(template: PodTemplate) -> list[Container]:
    containers = (*template.init_containers, *template.containers)
    return [replace(container, image=container.image_name, requests={}, limits={}) for container in containers]


def _significant_fields(template: PodTemplate, selected: Collection[str]) -> dict[str, Any]:
    """Return the template fields that affect scheduling or behaviour, keeping only the *selected* label keys."""
    values = {field.name: getattr(template, field.name) for field in fields(template) if field.name not in INERT_FIELDS}
    for name in ("containers", "init_containers"):
        values[name] = [
            replace(container, image=container.image_name, image_pull_policy="") for container in values[name]
        ]
    return values | {
        "volumes": [volume for volume in template.volumes if volume.keys().isdisjoint(CONFIG_VOLUME_TYPES)],
        "labels": {key: value for key, value in template.labels.items() if key in selected},
    }
