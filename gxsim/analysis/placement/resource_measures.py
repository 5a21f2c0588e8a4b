"""Count pods against node capacity by different measures: requests, limits, usage or local volume size."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.core.reschedule import Rescheduling
from gxsim.kube.controllers.admission.observed_mutations import AdmittedPods
from gxsim.kube.scheduler import Profile, place, provisioned_volume, trial_state
from gxsim.kube.state import CPU, MEMORY, NO_OWNER, PENDING, PHASE_RUNNING, ClusterState, workload_of
from gxsim.kube.state.usage import PodUsage, host_usage
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import Usage
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model

Amounts = Mapping[str, int]
# the last argument is the workload as ``namespace/name``
AmountsOf = Callable[[ClusterState, PodTemplate, str], Amounts]
ByNode = Callable[[ClusterState], Mapping[int, Amounts]]
ByPod = Callable[[ClusterState, Sequence[int]], Mapping[int, Amounts]]  # takes and returns pod indices
USAGE, VOLUMES = "usage", "volumes"


def _nothing(state: ClusterState, pods: Sequence[int] = ()) -> Mapping[int, Amounts]:
    return {}


@dataclass(frozen=True, slots=True, kw_only=True)
class ResourceMeasure:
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
    amounts: AmountsOf
    of_nodes: ByNode
    of_pods: ByPod = _nothing
    real: bool = False
    counts_pending: bool = False

    def beside_amounts(self, state: ClusterState) -> Mapping[int, Amounts]:
        """Return, by node index, the resources taken beyond the ``amounts`` of its pods: overhead plus adjustments."""
        taken = defaultdict[int, Counter[str]](Counter)
        for node, overhead in self.of_nodes(state).items():
            taken[node].update(overhead)
        for pod, adjustment in self.of_pods(state, _bound(state).tolist()).items():
            taken[int(state.pod_node[pod])].update(adjustment)
        return taken


def resource_measures(model: Model) -> tuple[ResourceMeasure, ...]:
    """Return the measures requests, limits, usage and volumes. A missing limit or usage falls back to the request."""
    pod_usage = PodUsage(model.usage)

    def usage(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
        entry = pod_usage.of_workload(state, workload)
        return {**_without_disk(template.requests), **(_used(entry) if entry else {})}

    def host_overhead(state: ClusterState) -> Mapping[int, Amounts]:
        used = enumerate(host_usage(state, model.host_usage).tolist())
        return {node: {"cpu": cpu, "memory": memory} for node, (cpu, memory) in used if cpu or memory}

    def measured_adjustments(state: ClusterState, pods: Sequence[int]) -> Mapping[int, Amounts]:
        by_pod = {}
        for pod in pods if state.cluster.measured.pods else ():
            if entry := pod_usage.of_pod(state, pod):
                workload_amounts = usage(state, state.templates[state.pod_template[pod]], workload_of(state, pod))
                by_pod[pod] = {name: amount - workload_amounts.get(name, 0) for name, amount in _used(entry).items()}
        return by_pod

    return (
        REQUESTS,
        ResourceMeasure(name="limits", amounts=_limits, of_nodes=_nothing),
        ResourceMeasure(
            name=USAGE, amounts=usage, of_nodes=host_overhead, of_pods=measured_adjustments, counts_pending=True
        ),
        ResourceMeasure(name=VOLUMES, amounts=_disk, of_nodes=_unclaimed_disk),
    )


def _used(entry: Usage) -> dict[str, int]:
    return {"cpu": entry.cpu_milli, "memory": entry.memory_bytes}


def _without_disk(amounts: Amounts) -> Amounts:
    """Return *amounts* without ephemeral storage. Extended resources stay, because a pod holds them even if unused."""
    return {name: amount for name, amount in amounts.items() if name != "ephemeral-storage"}


def _limits(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
    return {**_without_disk(template.requests), **_without_disk(template.limits)}


def _disk(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
    """Return the local disk that a pod takes: its ephemeral storage request plus its PVCs on single-node volumes."""
    total = template.requests.get("ephemeral-storage", 0)
    for key in template.claim_keys:
        pvc = state.storage.claims.get(key)
        if pvc is None:
            continue
        volume = state.storage.volumes.get(pvc.volume)
        if volume is None and any(
            storage_class.name == pvc.storage_class for storage_class in state.cluster.storage_classes
        ):
            volume = provisioned_volume(state, pvc, 0)
        total += pvc.size_bytes if volume is not None and len(disk_nodes(state, volume)) == 1 else 0
    return {"ephemeral-storage": total} if total else {}


def _unclaimed_disk(state: ClusterState) -> Mapping[int, Amounts]:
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


def _bound(state: ClusterState) -> NDArray[np.intp]:
    """Return the indices of the pods that hold resources on a node."""
    return np.flatnonzero(_holds_resources(state) & (state.pod_node != PENDING))


REQUESTS = ResourceMeasure(
    name="requests", amounts=lambda state, template, _: template.requests, of_nodes=_nothing, real=True
)


class Recount:
    """Rewrites pod templates so that they request what they take by a measure. Results are cached."""

    def __init__(self, measure: ResourceMeasure):
        self.counting = measure
        self._made: dict[tuple[PodTemplate, str], PodTemplate] = {}

    def template(self, state: ClusterState, template: PodTemplate, workload: str) -> PodTemplate:
        """Return *template* with its requests replaced by its amounts as a pod of *workload* (``namespace/name``)."""
        if self.counting.real:
            return template
        key = (template, workload)
        if key not in self._made:
            amounts = dict(self.counting.amounts(state, template, workload))
            scored = (amounts.get("cpu", 0), amounts.get("memory", 0))
            self._made[key] = replace(template, requests=amounts, scored_requests=scored)
        return self._made[key]

    def state(self, state: ClusterState) -> ClusterState:
        """Return a copy of *state* in which every pod stays on its node and requests its amounts by the measure.

        Node overhead is subtracted from allocatable. Finished pods are omitted.
        """
        if self.counting.real:
            return trial_state(state)
        extra = self.counting.beside_amounts(state)
        nodes = tuple(_without_own_usage(node, extra.get(row, {})) for row, node in enumerate(state.nodes))
        clone = emptied(state, replace(state.cluster, nodes=nodes))
        populate(clone, state, partial(self.template, state))
        return clone


def _without_own_usage(node: Node, amounts: Amounts) -> Node:
    return replace(node, allocatable={name: amount - amounts.get(name, 0) for name, amount in node.allocatable.items()})


def populate(
    clone: ClusterState, state: ClusterState, rewrite: Callable[[PodTemplate, str], PodTemplate], *, first: int = 0
) -> None:
    """Copy the unfinished pods of *state* into *clone*, each on its node, starting at the pod index *first*.

    *rewrite* maps a pod's template and workload to its new template.
    """
    pods = first + np.flatnonzero(_holds_resources(state)[first:])
    rows: dict[tuple[int, int, int], int] = {}  # template indices in the clone, by template and owner (or pod, if bare)
    templates = []
    for pod, index, owner in zip(
        pods.tolist(), state.pod_template[pods].tolist(), state.pod_owner[pods].tolist(), strict=True
    ):
        key = (index, owner, pod if owner == NO_OWNER else -1)
        if key not in rows:
            rows[key] = clone.template(rewrite(state.templates[index], workload_of(state, pod)))
        templates.append(rows[key])
    clone.create_like(state, pods, templates)


def emptied(state: ClusterState, cluster: Cluster) -> ClusterState:
    """Return a state with the current nodes, owners, PVCs and PVs of *state*, but without pods.

    *cluster* is the cluster of *state*, possibly with other allocatable resources or with more nodes appended.
    """
    clone = ClusterState(cluster)
    for node in range(len(state.nodes)):
        _copy_marks(clone, state, node)
    for owner in state.owners:
        clone.own(owner.copy())
    clone.records.take(AdmittedPods).workloads.update(state.records.take(AdmittedPods).workloads)
    for key in clone.storage.claims.keys() - state.storage.claims.keys():
        clone.storage.delete_claim(key)
    for pvc in state.storage.claims.values():
        clone.storage.put_claim(pvc)
    for name in clone.storage.volumes.keys() - state.storage.volumes.keys():
        clone.storage.delete_volume(name)
    for volume in state.storage.volumes.values():
        clone.storage.put_volume(volume)
    return clone


def _copy_marks(clone: ClusterState, state: ClusterState, node: int) -> None:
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


def free(state: ClusterState, measure: ResourceMeasure) -> NDArray[np.int64]:
    """Return the free capacity by *measure*, with shape (nodes, resources). It is negative on an overcommitted node."""
    return Counted(state, measure).free


def with_pending_bound(
    state: ClusterState, measure: ResourceMeasure, profile: Profile, failed_nodes: Collection[int] = ()
) -> ClusterState:
    """Return *state* with its Pending pods scheduled by *measure* instead of by requests, as far as they fit.

    No pod goes to one of *failed_nodes*.
    """
    if not (pending := state.pending_pods()):
        return state
    trial, result, recount = trial_state(state), trial_state(state), Recount(measure)
    for node, overhead in measure.of_nodes(state).items():
        trial.allocatable[node] = np.maximum(state.allocatable[node] - state.vector(overhead), 0)
    trial.requested[:] = trial.allocatable - free(state, measure)  # node scores follow the measure too
    trial.scored_requested[:] = trial.requested[:, [CPU, MEMORY]]
    trial.allocatable[[*failed_nodes]] = 0
    originals = {}
    for pod in pending:
        template = recount.template(state, state.templates[state.pod_template[pod]], workload_of(state, pod))
        originals[trial.create(state.pod_names[pod], template, owner=int(state.pod_owner[pod]))] = pod
    for decision in place(trial, originals, profile=replace(profile, preemption=False)):
        if decision.scheduled:
            result.bind(originals[decision.pod], decision.node)
    return result


def _by_template(state: ClusterState, measure: ResourceMeasure) -> NDArray[np.int64]:
    """Return the amounts of one pod of each template by *measure*, with shape (templates, resources).

    A template is measured as the workload of its first bound pod. Templates without a bound pod get zeros.
    """
    bound, amounts = _bound(state), np.zeros_like(state.template_requests)
    indices, firsts = np.unique(state.pod_template[bound], return_index=True)
    for index, pod in zip(indices.tolist(), bound[firsts].tolist(), strict=True):
        template = state.templates[index]
        amounts[index] = state.requests_of(template, measure.amounts(state, template, workload_of(state, pod)))
    return amounts


class Moves(NamedTuple):
    """The indices of the pods that a node failure ``deleted``, and of their ``new`` replacements that got a node."""

    gone: NDArray[np.intp]
    new: NDArray[np.intp]


def moves_of(state: ClusterState, rescheduled: Rescheduling) -> Moves | None:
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
    return Moves(deleted, new[after.pod_node[new] != PENDING])


class Counted:
    """A state counted by one measure, which is updated incrementally after a node failure.

    Only the pods that move are recounted. If *moves* is None, pods or volumes changed too, and everything is recounted.
    """

    def __init__(self, state: ClusterState, measure: ResourceMeasure):
        self.state, self.counting, self.recount = state, measure, Recount(measure)

    @cached_property
    def free(self) -> NDArray[np.int64]:
        """The free capacity by the measure, with shape (nodes, resources)."""
        state = self.state
        if self.counting.real:
            return state.allocatable - state.requested
        free_amounts, bound = state.allocatable.copy(order="K"), _bound(state)
        np.subtract.at(free_amounts, state.pod_node[bound], self._of_pods(state, bound))
        for node, overhead in self.counting.of_nodes(state).items():
            free_amounts[node] -= state.vector(overhead)
        return free_amounts

    @cached_property
    def _of_templates(self) -> NDArray[np.int64]:
        return _by_template(self.state, self.counting)

    @cached_property
    def _twin(self) -> ClusterState:
        return self.recount.state(self.state)

    def free_after(self, rescheduled: Rescheduling, moves: Moves | None) -> NDArray[np.int64]:
        """Return the free capacity, with shape (nodes, resources), once a failure's pods are *rescheduled*."""
        before, after = self.state, rescheduled.state
        if self.counting.real or moves is None:
            return free(after, self.counting)
        free_amounts = self.free.copy(order="K")
        np.add.at(free_amounts, before.pod_node[moves.gone], self._of_pods(before, moves.gone))
        np.subtract.at(free_amounts, after.pod_node[moves.new], self._of_pods(after, moves.new))
        return free_amounts

    def state_after(self, rescheduled: Rescheduling, moves: Moves | None) -> ClusterState:
        """Return the *rescheduled* state with rewritten requests, like ``RequestRewriter.state`` except for pod
        indices.
        """
        before, after = self.state, rescheduled.state
        if self.counting.real or moves is None:
            return self.recount.state(after)
        clone = trial_state(self._twin)
        for row in np.flatnonzero(~after.pod_exists[np.flatnonzero(_holds_resources(before))]).tolist():
            clone.delete(row, keep_claims=True)
        populate(clone, after, partial(self.recount.template, after), first=len(before.pod_names))
        for node in rescheduled.nodes:
            _copy_marks(clone, after, node)
        for sign, state, pods in ((1, before, moves.gone), (-1, after, moves.new)):
            for pod, adjustment in self.counting.of_pods(state, pods.tolist()).items():
                node = int(state.pod_node[pod])
                offered = {name: amount for name, amount in adjustment.items() if name in state.nodes[node].allocatable}
                clone.allocatable[node] += sign * clone.vector(offered)
        return clone

    def _of_pods(self, state: ClusterState, pods: NDArray[np.intp]) -> NDArray[np.int64]:
        """Return the amounts of *pods*, with shape (pods, resources).

        *pods* are ascending indices into *state*. Their templates must have a bound pod in the original state.
        """
        amounts = self._of_templates[state.pod_template[pods]]
        for pod, adjustment in self.counting.of_pods(state, pods.tolist()).items():
            amounts[pods.searchsorted(pod)] += state.vector(adjustment)
        return amounts
