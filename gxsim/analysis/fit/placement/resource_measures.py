"""Count pods against node capacity by different measures: requests, limits, usage or local volume size."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.fit.outcomes import Rescheduling
from gxsim.kube.controllers.admission.observed_admission import AdmittedPods
from gxsim.kube.demand.workloads import LoadedUsage
from gxsim.kube.scheduler import SchedulerProfile, place, provisioned_volume, trial_state
from gxsim.kube.state import CPU, MEMORY, NO_OWNER, PENDING, PHASE_RUNNING, ClusterState, pod_workload_key
from gxsim.kube.state.usage import host_usage
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import Usage
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model

Amounts = Mapping[str, int]
# the last argument is the workload as ``namespace/name``
AmountsFunction = Callable[[ClusterState, PodTemplate, str], Amounts]
ByNode = Callable[[ClusterState], Mapping[int, Amounts]]
ByPod = Callable[[ClusterState, Sequence[int]], Mapping[int, Amounts]]  # takes and returns pod indices
USAGE, VOLUMES = "usage", "volumes"


def _no_amounts(state: ClusterState, pods: Sequence[int] = ()) -> Mapping[int, Amounts]:
    return {}


class ResourceMeasure(Struct, frozen=True, kw_only=True):
    """One way to count pods against node capacity.

    Attributes
    ----------
    amounts : callable
        The resources that one pod of a template and workload takes.
    node_overhead : callable
        The resources taken on each node that no pod accounts for.
    pod_adjustments : callable
        How much more individual pods take than ``amounts`` says. Values may be negative.
    is_enforced : bool
        Whether this is what the scheduler and ResourceQuotas count, that is, the configured requests.
    counts_pending : bool
        Whether pods that are Pending by their requests are placed by this measure before any new pod.
    """

    name: str
    amounts: AmountsFunction
    node_overhead: ByNode
    pod_adjustments: ByPod = _no_amounts
    is_enforced: bool = False
    counts_pending: bool = False

    def extra_by_node(self, state: ClusterState) -> Mapping[int, Amounts]:
        """Return, by node index, the resources taken beyond the ``amounts`` of its pods: overhead plus adjustments."""
        taken = defaultdict[int, Counter[str]](Counter)
        for node, overhead in self.node_overhead(state).items():
            taken[node].update(overhead)
        for pod, adjustment in self.pod_adjustments(state, _bound_pods(state).tolist()).items():
            taken[int(state.pod_node[pod])].update(adjustment)
        return taken


def resource_measures(model: Model) -> tuple[ResourceMeasure, ...]:
    """Return the measures requests, limits, usage and volumes. A missing limit or usage falls back to the request."""
    pod_usage = LoadedUsage(model.usage)

    def usage(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
        entry = pod_usage.for_workload(state, workload)
        return {**_without_disk(template.requests), **(_usage_amounts(entry) if entry else {})}

    def host_overhead(state: ClusterState) -> Mapping[int, Amounts]:
        used = enumerate(host_usage(state, model.host_usage).tolist())
        return {node: {"cpu": cpu, "memory": memory} for node, (cpu, memory) in used if cpu or memory}

    def measured_adjustments(state: ClusterState, pods: Sequence[int]) -> Mapping[int, Amounts]:
        by_pod = {}
        for pod in pods if state.cluster.measured.pods else ():
            if entry := pod_usage.for_pod(state, pod):
                typical = usage(state, state.template_of(pod), pod_workload_key(state, pod))
                by_pod[pod] = {name: amount - typical.get(name, 0) for name, amount in _usage_amounts(entry).items()}
        return by_pod

    return (
        REQUESTS,
        ResourceMeasure(name="limits", amounts=_limit_amounts, node_overhead=_no_amounts),
        ResourceMeasure(
            name=USAGE,
            amounts=usage,
            node_overhead=host_overhead,
            pod_adjustments=measured_adjustments,
            counts_pending=True,
        ),
        ResourceMeasure(name=VOLUMES, amounts=_disk_amounts, node_overhead=_unused_volume_amounts),
    )


def _usage_amounts(entry: Usage) -> dict[str, int]:
    return {"cpu": entry.cpu_milli, "memory": entry.memory_bytes}


def _without_disk(amounts: Amounts) -> Amounts:
    """Return *amounts* without ephemeral storage. Extended resources stay, because a pod holds them even if unused."""
    return {name: amount for name, amount in amounts.items() if name != "ephemeral-storage"}


def _limit_amounts(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
    """Return the limits of a pod of *template*, or its requests where it has none, without ephemeral storage."""
    return {**_without_disk(template.requests), **_without_disk(template.limits)}


def _disk_amounts(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
    """Return the local disk that a pod takes: its ephemeral storage request plus its PVCs on single-node volumes."""
    total = template.requests.get("ephemeral-storage", 0)
    for key in template.claim_keys:
        pvc = state.storage.claims.get(key)
        if pvc is None:
            continue
        volume = state.storage.volumes.get(pvc.volume)
        if volume is None and any(entry.name == pvc.storage_class for entry in state.cluster.storage_classes):
            volume = provisioned_volume(state, pvc, 0)
        total += pvc.size_bytes if volume is not None and len(disk_nodes(state, volume)) == 1 else 0
    return {"ephemeral-storage": total} if total else {}


def _unused_volume_amounts(state: ClusterState) -> Mapping[int, Amounts]:
    """Return, by node index, the size of the local PVs that no pod uses."""
    templates = [state.templates[index] for index in np.unique(state.pod_template[_holds_resources(state)]).tolist()]
    used = {key for template in templates for key in template.claim_keys}
    unclaimed_bytes = Counter[int]()
    for volume in state.storage.volumes.values():
        disks = disk_nodes(state, volume) if volume.claim not in used else []
        if len(disks) == 1:
            unclaimed_bytes[disks[0]] += volume.size_bytes
    return {node: {"ephemeral-storage": size} for node, size in unclaimed_bytes.items()}


def _holds_resources(state: ClusterState) -> NDArray[np.bool_]:
    """Return a mask of the pods that exist and have not finished. Terminating pods still hold their requests."""
    return state.pod_exists & (state.pod_phase <= PHASE_RUNNING)


def _bound_pods(state: ClusterState) -> NDArray[np.intp]:
    """Return the indices of the pods that hold resources on a node."""
    return np.flatnonzero(_holds_resources(state) & (state.pod_node != PENDING))


REQUESTS = ResourceMeasure(
    name="requests", amounts=lambda state, template, _: template.requests, node_overhead=_no_amounts, is_enforced=True
)


class RequestRewriter:
    """Rewrites pod templates so that they request what they take by a measure. Results are cached."""

    def __init__(self, measure: ResourceMeasure):
        self.measure = measure
        self._cache: dict[tuple[PodTemplate, str], PodTemplate] = {}

    def template(self, state: ClusterState, template: PodTemplate, workload: str) -> PodTemplate:
        """Return *template* with its requests replaced by what its pod takes by the measure, such as limits or usage.

        *workload* is the ``namespace/name`` of the pod's workload.
        """
        if self.measure.is_enforced:
            return template
        key = (template, workload)
        if key not in self._cache:
            amounts = dict(self.measure.amounts(state, template, workload))
            scored = (amounts.get("cpu", 0), amounts.get("memory", 0))
            self._cache[key] = replace(template, requests=amounts, scored_requests=scored)
        return self._cache[key]

    def state(self, state: ClusterState) -> ClusterState:
        """Return a copy of *state* in which every pod stays on its node and requests its amounts by the measure.

        Node overhead is subtracted from allocatable. Finished pods are omitted.
        """
        if self.measure.is_enforced:
            return trial_state(state)
        extra = self.measure.extra_by_node(state)
        nodes = tuple(_reduce_allocatable(node, extra.get(row, {})) for row, node in enumerate(state.nodes))
        clone = clone_without_pods(state, replace(state.cluster, nodes=nodes))
        copy_pods(clone, state, partial(self.template, state))
        return clone


def _reduce_allocatable(node: Node, amounts: Amounts) -> Node:
    return replace(node, allocatable={name: amount - amounts.get(name, 0) for name, amount in node.allocatable.items()})


def copy_pods(
    clone: ClusterState, state: ClusterState, rewrite: Callable[[PodTemplate, str], PodTemplate], *, first: int = 0
) -> None:
    """Copy the unfinished pods of *state* into *clone*, each on its node, starting at the pod index *first*.

    *rewrite* maps a pod's template and workload to its new template.
    """
    pods = first + np.flatnonzero(_holds_resources(state)[first:])
    rows: dict[tuple[int, int, int], int] = {}  # template indices in the clone, by template and owner (or pod, if bare)
    templates = []
    indices, owners = state.pod_template[pods].tolist(), state.pod_owner[pods].tolist()
    for pod, index, owner in zip(pods.tolist(), indices, owners, strict=True):
        key = (index, owner, pod if owner == NO_OWNER else -1)
        if key not in rows:
            rows[key] = clone.template(rewrite(state.templates[index], pod_workload_key(state, pod)))
        templates.append(rows[key])
    clone.copy_pods_from(state, pods, templates)


def clone_without_pods(state: ClusterState, cluster: Cluster) -> ClusterState:
    """Return a state with the current nodes, owners, PVCs and PVs of *state*, but without pods.

    *cluster* is the cluster of *state*, possibly with other allocatable resources or with more nodes appended.
    """
    clone = ClusterState(cluster)
    for node in range(len(state.nodes)):
        _copy_node_status(clone, state, node)
    for owner in state.owners:
        clone.add_owner(owner.copy())
    clone.records.get_or_create(AdmittedPods).workloads.update(state.records.get_or_create(AdmittedPods).workloads)
    for key in clone.storage.claims.keys() - state.storage.claims.keys():
        clone.storage.delete_claim(key)
    for pvc in state.storage.claims.values():
        clone.storage.put_claim(pvc)
    for name in clone.storage.volumes.keys() - state.storage.volumes.keys():
        clone.storage.delete_volume(name)
    for volume in state.storage.volumes.values():
        clone.storage.put_volume(volume)
    return clone


def _copy_node_status(clone: ClusterState, state: ClusterState, node: int) -> None:
    """Give *node* in *clone* the same deletion, cordon and taints as in *state*."""
    if not state.node_exists[node]:
        clone.remove_node(node)
    if state.unschedulable[node] != clone.unschedulable[node]:
        (clone.cordon if state.unschedulable[node] else clone.uncordon)(node)
    for taint in state.taints[node]:
        if taint not in clone.taints[node]:
            clone.taint(node, taint)
    for taint in set(clone.taints[node]) - set(state.taints[node]):
        clone.untaint(node, taint.key, taint.effect)


def compute_free_resources(state: ClusterState, measure: ResourceMeasure) -> NDArray[np.int64]:
    """Return the free capacity by *measure*, with shape (nodes, resources). It is negative on an overcommitted node."""
    return MeasuredState(state, measure).free


def bind_pending_by_measure(
    state: ClusterState, measure: ResourceMeasure, profile: SchedulerProfile, failed_nodes: Collection[int] = ()
) -> ClusterState:
    """Return *state* with its Pending pods scheduled by *measure* instead of by requests, as far as they fit.

    No pod goes to one of *failed_nodes*.
    """
    if not (pending := state.pending_pods()):
        return state
    trial, result, recount = trial_state(state), trial_state(state), RequestRewriter(measure)
    for node, overhead in measure.node_overhead(state).items():
        trial.allocatable[node] = np.maximum(state.allocatable[node] - state.vector(overhead), 0)
    trial.requested[:] = trial.allocatable - compute_free_resources(state, measure)  # so that scores follow it too
    trial.scored_requested[:] = trial.requested[:, [CPU, MEMORY]]
    trial.allocatable[[*failed_nodes]] = 0
    originals = {}
    for pod in pending:
        template = recount.template(state, state.template_of(pod), pod_workload_key(state, pod))
        originals[trial.create(state.pod_names[pod], template, owner=int(state.pod_owner[pod]))] = pod
    for decision in place(trial, originals, profile=replace(profile, preemption=False)):
        if decision.scheduled:
            result.bind(originals[decision.pod], decision.node)
    return result


def _amounts_by_template(state: ClusterState, measure: ResourceMeasure) -> NDArray[np.int64]:
    """Return the amounts of one pod of each template by *measure*, with shape (templates, resources).

    A template is measured as the workload of its first bound pod. Templates without a bound pod get zeros.
    """
    bound, amounts = _bound_pods(state), np.zeros_like(state.template_requests)
    indices, firsts = np.unique(state.pod_template[bound], return_index=True)
    for index, pod in zip(indices.tolist(), bound[firsts].tolist(), strict=True):
        template = state.templates[index]
        amounts[index] = state.request_vector(template, measure.amounts(state, template, pod_workload_key(state, pod)))
    return amounts


class PodMoves(NamedTuple):
    """The indices of the pods that a node failure ``deleted``, and of their ``new`` replacements that got a node."""

    deleted: NDArray[np.intp]
    new: NDArray[np.intp]


def find_pod_moves(state: ClusterState, rescheduled: Rescheduling) -> PodMoves | None:
    """Return the pods that moved between *state* and the *rescheduled* state after a node failure.

    Return None unless every deleted pod was active on a node and was recreated, and all volumes are unchanged.
    """
    after, rows = rescheduled.state, len(state.pod_names)
    deleted = np.flatnonzero(state.pod_exists & ~after.pod_exists[:rows])
    new = rows + np.flatnonzero(after.pod_exists[rows:])
    is_same = sorted(state.pod_template[deleted].tolist()) == sorted(after.pod_template[new].tolist())
    ran = state.pod_active[deleted] & (state.pod_node[deleted] != PENDING)
    if not (is_same and ran.all() and after.storage.revision == state.storage.revision):
        return None
    return PodMoves(deleted, new[after.pod_node[new] != PENDING])


class MeasuredState:
    """A state counted by one measure, which is updated incrementally after a node failure.

    Only the pods that move are recounted. If *moves* is None, pods or volumes changed too, and everything is recounted.
    """

    def __init__(self, state: ClusterState, measure: ResourceMeasure):
        self.state, self.measure, self.recount = state, measure, RequestRewriter(measure)

    @cached_property
    def free(self) -> NDArray[np.int64]:
        """The free capacity by the measure, with shape (nodes, resources)."""
        state = self.state
        if self.measure.is_enforced:
            return state.allocatable - state.requested
        free_amounts, bound = state.allocatable.copy(order="K"), _bound_pods(state)
        np.subtract.at(free_amounts, state.pod_node[bound], self._pod_amounts(state, bound))
        for node, overhead in self.measure.node_overhead(state).items():
            free_amounts[node] -= state.vector(overhead)
        return free_amounts

    @cached_property
    def _template_amounts(self) -> NDArray[np.int64]:
        return _amounts_by_template(self.state, self.measure)

    @cached_property
    def _rewritten(self) -> ClusterState:
        """A copy of the state in which each pod requests its amounts by the measure, such as its limits or usage."""
        return self.recount.state(self.state)

    def free_after(self, rescheduled: Rescheduling, moves: PodMoves | None) -> NDArray[np.int64]:
        """Return the free capacity, with shape (nodes, resources), once a failure's pods are *rescheduled*.

        *moves*, from ``find_pod_moves``, lets it update only the moved pods. With None, it recomputes everything.
        """
        before, after = self.state, rescheduled.state
        if self.measure.is_enforced or moves is None:
            return compute_free_resources(after, self.measure)
        free_amounts = self.free.copy(order="K")
        np.add.at(free_amounts, before.pod_node[moves.deleted], self._pod_amounts(before, moves.deleted))
        np.subtract.at(free_amounts, after.pod_node[moves.new], self._pod_amounts(after, moves.new))
        return free_amounts

    def state_after(self, rescheduled: Rescheduling, moves: PodMoves | None) -> ClusterState:
        """Return the *rescheduled* state as ``RequestRewriter.state`` would, except for the indices of its pods."""
        before, after = self.state, rescheduled.state
        if self.measure.is_enforced or moves is None:
            return self.recount.state(after)
        clone = trial_state(self._rewritten)
        for row in np.flatnonzero(~after.pod_exists[np.flatnonzero(_holds_resources(before))]).tolist():
            clone.delete(row, keep_claims=True)
        copy_pods(clone, after, partial(self.recount.template, after), first=len(before.pod_names))
        for node in rescheduled.nodes:
            _copy_node_status(clone, after, node)
        for sign, state, pods in ((1, before, moves.deleted), (-1, after, moves.new)):
            for pod, adjustment in self.measure.pod_adjustments(state, pods.tolist()).items():
                node = int(state.pod_node[pod])
                offered = {name: amount for name, amount in adjustment.items() if name in state.nodes[node].allocatable}
                clone.allocatable[node] += sign * clone.vector(offered)
        return clone

    def _pod_amounts(self, state: ClusterState, pods: NDArray[np.intp]) -> NDArray[np.int64]:
        """Return the amounts of *pods*, with shape (pods, resources).

        *pods* are ascending indices into *state*. Their templates must have a bound pod in the original state.
        """
        amounts = self._template_amounts[state.pod_template[pods]]
        for pod, adjustment in self.measure.pod_adjustments(state, pods.tolist()).items():
            amounts[pods.searchsorted(pod)] += state.vector(adjustment)
        return amounts
