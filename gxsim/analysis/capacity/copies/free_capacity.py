"""Count how many copies of an increment fit in one cluster state, and find what limits them."""

import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property, partial
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.capacity.copies.identical_replicas import attachable_copies, is_representative
from gxsim.analysis.fit.outcomes import Rescheduling
from gxsim.analysis.fit.placement.increments import Increment, Tenant, admitted_templates
from gxsim.analysis.fit.placement.resource_measures import (
    REQUESTS,
    Amounts,
    MeasuredState,
    PodMoves,
    RequestRewriter,
    ResourceMeasure,
    bind_pending_by_measure,
    compute_free_resources,
    find_pod_moves,
)
from gxsim.analysis.fit.placement.unschedulable import limiting_reason
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.kubelet.image_pulls import explain_disk_shortage, has_small_disks
from gxsim.kube.scheduler import DEFAULT_PROFILE, Decision, Framework, SchedulerProfile, trial_state
from gxsim.kube.scheduler.plugins.priority_sort import sorted_queue
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import PENDING, PODS, ClusterState, pod_workload_key
from gxsim.model.k8s.denial import WEBHOOK, Denial
from gxsim.model.k8s.fit_error import Constraint, Violation
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.reasons import Reason

RESOURCES_FIT, VOLUME_LIMITS = "NodeResourcesFit", "NodeVolumeLimits"
MAX_COPIES = 10_000
SEARCH_LIMIT = "the limit of the search"
MULTI_ATTACH = Violation(Constraint.MULTI_ATTACH)
NO_IMAGE_DISK = (Violation(Constraint.IMAGE_DISK),)
PLAIN_VOLUMES = frozenset({"emptyDir", "configMap", "secret", "downwardAPI", "projected", "hostPath"})
Violations = tuple[Violation, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Capacity:
    """How many copies of an increment fit, and why the next one does not.

    Attributes
    ----------
    fits : int
        Number of complete copies that fit.
    by_node : ndarray of shape (nodes,)
        Number of new pods on each node.
    codes : ndarray of shape (nodes,)
        Index into ``reasons`` for why each node rejects the next copy, or -1 if it was not checked.
    denial : Denial or None
        The admission decision, if admission rejects the next copy.
    limited : bool
        Whether the search stopped at its limit, so that more may fit.
    workload : str
        The workload whose pod did not fit, if copies were placed one by one.
    """

    fits: int
    by_node: NDArray[np.int64]
    codes: NDArray[np.int64]
    reasons: tuple[Violations, ...] = ()
    denial: Denial | None = None
    limited: bool = False
    workload: str = ""

    def violations_on(self, node: int) -> Violations:
        """Return why *node* rejects the next copy, or an empty tuple if it was not checked."""
        return self.reasons[self.codes[node]] if self.codes[node] >= 0 else ()

    def is_short_of(self, resource: str, nodes: NDArray[np.bool_]) -> bool:
        """Return True if a node in the mask *nodes* has too little *resource* for the next copy."""
        codes = [code for code, reasons in enumerate(self.reasons) if Violation.insufficient(resource) in reasons]
        return bool(codes) and not set(self.codes[nodes].tolist()).isdisjoint(codes)

    @property
    def has_multi_attach_error(self) -> bool:
        """Whether the next copy is scheduled to a node that cannot attach its volume (a Multi-Attach error)."""
        return self.reasons == ((MULTI_ATTACH,),)

    @property
    def limited_by(self) -> Reason | str:
        """The reason why the next copy is rejected: admission, the search limit, or the scheduler's filters."""
        if self.denial or self.limited:
            return _name_limit(self.denial) if self.denial else SEARCH_LIMIT
        nodes = np.bincount(self.codes[self.codes >= 0], minlength=len(self.reasons)).tolist()
        return limiting_reason(zip(self.reasons, nodes, strict=True)) or ""


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchOptions:
    """Options for counting copies: the scheduler ``profile``, and whether ``quotas`` apply.

    ``max_copies`` limits the search unless the increment is a plain pod. If ``by_node`` is False, the result may omit
    which nodes get the copies, which is faster.
    """

    profile: SchedulerProfile = DEFAULT_PROFILE
    max_copies: int = MAX_COPIES
    quotas: bool = True
    by_node: bool = True


DEFAULT_SEARCH = SearchOptions()


class FilterResult(Struct, frozen=True, kw_only=True):
    """The nodes that pass the scheduler's filters for a plain pod, ignoring resources.

    ``codes`` has one entry per node: -1 if it passes, otherwise an index into ``reasons``. If ``is_static``, the result
    does not depend on other pods, so it still holds after a node failure.
    """

    codes: NDArray[np.int64]
    reasons: tuple[Violations, ...]
    is_static: bool


def count_capacity(
    state: ClusterState,
    increment: Increment,
    measure: ResourceMeasure,
    search: SearchOptions = DEFAULT_SEARCH,
    *,
    lost: Collection[int] = (),
    held: Mapping[str, int] | None = None,
) -> Capacity:
    """Count how many copies of *increment* fit in *state* by *measure*. *state* is not modified.

    Copies of a plain pod do not affect each other, so they are counted per node. Others are placed one by one. No copy
    goes to the failed nodes in *lost*, and *held* maps the volumes still attached there to their nodes. Quotas apply
    only to a measure that the cluster enforces.
    """
    if measure.counts_pending:
        state = bind_pending_by_measure(state, measure, search.profile, lost)
    template = plain_pod_template(increment, search.profile)
    if template is None:
        recount = RequestRewriter(measure)
        fitter = _CopyFitter(increment, recount, search, lost, held, partial(count_quota_capacity, state, increment))
        return fitter.fit(recount.state(state))
    amounts = measure.amounts(state, template, f"{template.namespace}/{increment.name}")
    rules = run_filters(state, template, search.profile)
    capacity = _count_by_node(state, template, amounts, compute_free_resources(state, measure), rules, lost)
    return _QuotaAllowance(state, template).cap(capacity) if measure.is_enforced and search.quotas else capacity


class CapacityAfterFailures:
    """Capacity for an increment after different node failures in one state, with the shared work done once."""

    def __init__(
        self, state: ClusterState, increment: Increment, measures: Iterable[ResourceMeasure], search: SearchOptions
    ):
        self._state, self._increment, self._search = state, increment, search
        self._counted = [MeasuredState(state, measure) for measure in measures]
        self._template = plain_pod_template(increment, search.profile)
        self._rules = run_filters(state, self._template, search.profile) if self._template else None
        self._allowance = _QuotaAllowance(state, self._template) if self._template else None

    def after(self, loss: Rescheduling) -> list[Capacity]:
        """Return the capacity by each measure in *loss*, the state after a node failure and rescheduling."""
        capacities = self._count_ignoring_pending(loss, find_pod_moves(self._state, loss))
        for index, measure in enumerate(counted.measure for counted in self._counted):
            if measure.counts_pending and loss.state.pending_pods():
                held = find_attached_volumes(self._state, loss.nodes)
                capacities[index] = count_capacity(
                    loss.state, self._increment, measure, self._search, lost=loss.nodes, held=held
                )
        return capacities

    def _count_ignoring_pending(self, rescheduled: Rescheduling, moves: PodMoves | None) -> list[Capacity]:
        """Return the capacity by each measure, ignoring Pending pods.

        *moves* lists the pods that only changed nodes, or is None if the failure changed more than that.
        """
        template, rules, allowance, search = self._template, self._rules, self._allowance, self._search
        if template is None or rules is None or allowance is None:
            return self._count_complex_copies(rescheduled, moves)
        rules = rules if rules.is_static else run_filters(rescheduled.state, template, search.profile)
        if allowance.has_quotas and self._changes_quota_usage(rescheduled, moves):
            allowance = _QuotaAllowance(rescheduled.state, template)
        state, workload, capacities = rescheduled.state, f"{template.namespace}/{self._increment.name}", []
        for counted in self._counted:
            amounts, free = counted.measure.amounts(state, template, workload), counted.free_after(rescheduled, moves)
            capacity = _count_by_node(state, template, amounts, free, rules, rescheduled.nodes)
            capacities.append(allowance.cap(capacity) if counted.measure.is_enforced and search.quotas else capacity)
        return capacities

    def _count_complex_copies(self, rescheduled: Rescheduling, moves: PodMoves | None) -> list[Capacity]:
        """Do as ``_count_ignoring_pending`` for an increment that is not a plain pod (see ``is_plain``)."""
        lost, held = rescheduled.nodes, find_attached_volumes(self._state, rescheduled.nodes)

        def count_admitted(*, max_copies: int) -> Capacity | None:
            if self._changes_quota_usage(rescheduled, moves):
                return count_quota_capacity(rescheduled.state, self._increment, max_copies=max_copies)
            return self._admitted_by_quota

        capacities = []
        for counted in self._counted:
            fitter = _CopyFitter(self._increment, counted.recount, self._search, lost, held, count_admitted)
            capacities.append(fitter.fit(counted.state_after(rescheduled, moves)))
        return capacities

    def _changes_quota_usage(self, rescheduled: Rescheduling, moves: PodMoves | None) -> bool:
        """Return False if pods only moved. One that stays Terminating without a replacement no longer counts."""
        return moves is None or bool(rescheduled.state.pod_active.sum() != self._state.pod_active.sum())

    @cached_property
    def _admitted_by_quota(self) -> Capacity | None:
        """The copies that ResourceQuotas admit before any failure, or None if no quota applies."""
        return count_quota_capacity(self._state, self._increment, max_copies=self._search.max_copies)


def plain_pod_template(increment: Increment, profile: SchedulerProfile) -> PodTemplate | None:
    """Return the pod template of *increment* if every copy is the same plain pod (see ``is_plain``), otherwise None."""
    return increment.single if increment.single is not None and is_plain(increment.single, profile) else None


def find_attached_volumes(state: ClusterState, nodes: Collection[int]) -> dict[str, int]:
    """Return the volumes in use on *nodes* that no other node can attach, each mapped to its node index."""
    pods = np.flatnonzero(state.pod_active & state.pod_running & np.isin(state.pod_node, [*nodes]))
    return VolumeHolders(state, pods.tolist()).nodes


def is_plain(template: PodTemplate, profile: SchedulerProfile = DEFAULT_PROFILE) -> bool:
    """Return True if copies of *template* compete only for resources, so that their order does not matter."""
    spreads = (*template.topology_spread_constraints, *profile.default_spread)
    return not (
        profile.has_custom_filter
        or template.host_ports
        or template.claims
        or template.resource_claims
        or template.ephemeral_volumes
        or any(PLAIN_VOLUMES.isdisjoint(volume) for volume in template.volumes)
        or template.scheduling_gates
        or template.pod_affinity.required
        or template.pod_anti_affinity.required
        or any(constraint.when_unsatisfiable == "DoNotSchedule" for constraint in spreads)
    )


# ---- plain pods, node by node ---------------------------------------------------------------------------------------


def run_filters(
    state: ClusterState, template: PodTemplate, profile: SchedulerProfile = DEFAULT_PROFILE
) -> FilterResult:
    """Run the scheduler's filters for a plain pod on every node, except the resource check.

    If admission rejects the pod, no node passes.
    """
    admission = Admission(state)
    admission.quotas.clear()  # quotas depend on usage and are checked separately
    all_rejected = np.zeros(len(state.nodes), np.int64)
    if denial := admission.template_denial(state, template):
        violation = Violation(Constraint.OTHER, (_name_limit(denial),))
        return FilterResult(codes=all_rejected, reasons=((violation,),), is_static=True)
    trial = trial_state(state)
    filters = tuple(name for name in enabled_filters(profile) if name != RESOURCES_FIT)
    pod = trial.create("one-more", template)
    diagnosis = Framework(trial, replace(profile, filters=filters, preemption=False)).explain(pod).diagnosis
    if diagnosis.pod is not None:
        return FilterResult(codes=all_rejected, reasons=(diagnosis.pod.violations,), is_static=False)
    codes = np.where(diagnosis.codes > 0, diagnosis.codes - 1, -1)
    reasons = tuple(refusal.violations for refusal in diagnosis.rejections)
    if (is_full := _find_full_disks(state, [template] if has_small_disks(state) else []) & (codes < 0)).any():
        codes, reasons = np.where(is_full, len(reasons), codes), (*reasons, NO_IMAGE_DISK)
    return FilterResult(codes=codes, reasons=reasons, is_static=not _may_match_anti_affinity(state, template))


def _name_limit(denial: Denial) -> str:
    return f"webhook {denial.rule_name}, which is down" if denial.rule == WEBHOOK else denial.problem


def _find_full_disks(state: ClusterState, templates: Sequence[PodTemplate]) -> NDArray[np.bool_]:
    """Return a mask of the nodes that have no disk for the images of any of *templates*."""
    is_full = np.zeros(len(state.nodes), bool)
    for node in range(len(state.nodes)) if templates else ():
        is_full[node] = all(explain_disk_shortage(state, template, node) for template in templates)
    return is_full


def _may_match_anti_affinity(state: ClusterState, template: PodTemplate) -> bool:
    """Return True if the required anti-affinity of a pod in *state* may select pods of *template*."""
    return any(
        (template.namespace in term.namespaces or term.namespace_selector is not None)
        and term.selects(other.labels, template.labels)
        for other in state.templates
        for term in other.pod_anti_affinity.required
    )


def _count_by_node(
    state: ClusterState,
    template: PodTemplate,
    amounts: Amounts,
    free_amounts: NDArray[np.int64],
    filtered: FilterResult,
    failed_nodes: Collection[int],
) -> Capacity:
    """Count the pods of *template* that fit on each node that passes *filtered* and is not in *failed_nodes*.

    Each pod takes *amounts* from *free_amounts*, which has shape (nodes, resources).
    """
    request = state.request_vector(template, amounts)
    (requested,) = (request > 0).nonzero()
    copies = np.maximum(free_amounts.T[requested] // request[requested, None], 0)  # shape (requested resources, nodes)
    is_available = state.node_exists.copy()
    is_available[list(failed_nodes)] = False
    unknown = [name for name, amount in amounts.items() if amount and name not in state.resource_index]
    fewest = copies.min(axis=0) if not unknown else np.zeros(len(is_available), np.int64)
    by_node = np.where(is_available & (filtered.codes < 0), fewest, 0)
    short = (1 << np.arange(len(requested))) @ (copies == fewest)  # one bit for each resource that runs out first
    patterns, names = sorted(set(short.tolist())), [state.resources[resource] for resource in requested.tolist()]
    codes, shortages = np.array(patterns).searchsorted(short), []
    for bits in patterns:
        lacking = [name for bit, name in enumerate(names) if bits >> bit & 1]
        shortages.append(tuple(map(Violation.insufficient, [*unknown, *lacking])))
    return Capacity(
        fits=int(by_node.sum()),
        by_node=by_node,
        codes=np.where(is_available, np.where(filtered.codes >= 0, filtered.codes, codes + len(filtered.reasons)), -1),
        reasons=(*filtered.reasons, *shortages),
    )


class _QuotaAllowance:
    """The number of pods of one template that the namespace's ResourceQuotas still admit, computed incrementally."""

    def __init__(self, state: ClusterState, template: PodTemplate):
        self._template, self._admission = template, Admission(state)
        self.has_quotas = bool(self._admission.quotas.get(template.namespace))
        self._trial = trial_state(state) if self.has_quotas else None
        self._admitted = 0
        self._denial: Denial | None = None

    def cap(self, capacity: Capacity) -> Capacity:
        """Return *capacity*, reduced to the number of pods that the quotas admit."""
        while self._trial is not None and self._denial is None and self._admitted < capacity.fits:
            try:
                self._admission.create_pod(self._trial, f"copy-{self._admitted}", self._template, now=0.0)
                self._admitted += 1
            except AdmissionError as rejection:
                self._denial = rejection.denial
        if self._denial is None or capacity.fits <= self._admitted:
            return capacity
        by_node = np.clip(self._admitted - np.cumsum(capacity.by_node) + capacity.by_node, 0, capacity.by_node)
        return replace(capacity, fits=self._admitted, by_node=by_node, denial=self._denial)


def count_quota_capacity(state: ClusterState, increment: Increment, *, max_copies: int = MAX_COPIES) -> Capacity | None:
    """Count the copies of *increment* that ResourceQuotas admit, up to *max_copies*, ignoring node capacity.

    Return None if no quota applies to them.
    """
    trial = trial_state(state)
    admission, recount = Admission(trial), RequestRewriter(REQUESTS)
    zeros = np.zeros(len(state.nodes), np.int64)
    for number in range(1, max_copies + 1):
        try:
            rows = increment.create(trial, admission, number, recount)
        except AdmissionError as rejection:
            return Capacity(fits=number - 1, by_node=zeros, codes=zeros - 1, denial=rejection.denial)
        namespaces = {trial.templates[index].namespace for index in trial.pod_template[rows]}
        if not any(admission.quotas.get(namespace) for namespace in namespaces):
            return None
        # every later copy gets new namespaces too, so it is admitted as well
        if number > 1 and isinstance(increment, Tenant):
            break
    return Capacity(fits=max_copies, by_node=zeros, codes=zeros - 1, limited=True)


# ---- other increments, one copy at a time ---------------------------------------------------------------------------


class _CopyFitter(NamedTuple):
    """Counts the copies of an ``increment`` that is not a plain pod. Each method may modify the state that it is given.

    ``recount`` has rewritten the requests in that state to the measure in use, and does so for the copies. No copy goes
    to ``failed_nodes``, and ``held`` maps the volumes still attached there to their nodes. ``count_admitted`` returns
    how many copies the quotas admit, and may stop at the limit that it is given.
    """

    increment: Increment
    recount: RequestRewriter
    search: SearchOptions
    failed_nodes: Collection[int]
    held: Mapping[str, int] | None
    count_admitted: Callable[..., Capacity | None]

    @property
    def has_quotas(self) -> bool:
        """True if quotas limit the copies. A quota counts only configured requests and limits."""
        return self.search.quotas and self.recount.measure.is_enforced

    def fit(self, trial: ClusterState) -> Capacity:
        """Count the copies that fit in *trial*: by formula if possible, else by scheduling each."""
        templates = admitted_templates(trial, self.increment, self.recount) if has_small_disks(trial) else []
        is_full = _find_full_disks(trial, templates)
        trial.allocatable[is_full, PODS] = 0
        capacity = None
        if not self.search.by_node and not isinstance(self.increment, Tenant):
            capacity = self._count_copies(trial_state(trial))
        capacity = capacity or self._place_copies(trial)
        if not (is_full := is_full & (capacity.codes >= 0)).any():
            return capacity
        codes = np.where(is_full, len(capacity.reasons), capacity.codes)
        return replace(capacity, codes=codes, reasons=(*capacity.reasons, NO_IMAGE_DISK))

    def _count_copies(self, trial: ClusterState) -> Capacity | None:
        """Count the copies of a single pod without scheduling them one by one, or return None if that is impossible.

        Every node that accepts the first copy takes as many as fit, or one if the copies exclude each other. The result
        equals that of ``_place_copies``, without ``by_node``.
        """
        max_copies = self.search.max_copies
        admission, profile = Admission(trial), replace(self.search.profile, preemption=False)
        admission.quotas.clear()
        try:
            [pod] = self.increment.create(trial, admission, 1, self.recount)
            if not is_representative(trial, pod, profile):
                return None
            if trial.pod_ordinal[pod] >= 0 and max_copies > 1:  # the last name is the longest and may be invalid
                self.increment.create(trial, admission, max_copies, self.recount)
        except AdmissionError:
            return None
        framework = Framework(trial, profile)
        by_filter, attachable = framework.pods_per_node(pod), np.full(len(trial.nodes), math.inf)
        if by_filter.pop(VOLUME_LIMITS, None) is not None:
            attachable = attachable_copies(trial, trial.template_of(pod))
        per_node = min(by_filter.values(), default=math.inf)
        if not per_node or (feasible := framework.feasible(pod))[list(self.failed_nodes)].any():
            return None
        request, free = trial.requests_of(pod), trial.allocatable - trial.requested
        copies = np.maximum(free[:, request > 0] // request[request > 0], 0).min(axis=1) * feasible
        copies = np.minimum(copies, per_node).astype(np.int64)
        fits, zeros = int(copies.sum()), np.zeros(len(trial.nodes), np.int64)
        quota = self.count_admitted(max_copies=min(max_copies, fits + 1)) if self.has_quotas else None
        bound = quota or Capacity(fits=max_copies, by_node=zeros, codes=zeros - 1, limited=True)
        if bound.fits <= np.minimum(copies, attachable).sum():
            return bound
        if (copies >= attachable)[feasible].any():
            return None
        if per_node == 1:
            _bind_clones(trial, pod, np.flatnonzero(copies).tolist())
        else:
            trial.allocatable -= copies[:, None] * request
            framework = Framework(trial, profile)
        decision = framework.decide(pod)  # explains what limits the copies once all nodes are full
        if decision.scheduled:  # the scheduler profile ignores a resource
            return None
        reasons, codes = _encode_violations(decision, zeros - 1, self.failed_nodes)
        return Capacity(fits=fits, by_node=zeros, codes=codes, reasons=reasons)

    def _place_copies(self, trial: ClusterState) -> Capacity:
        """Schedule copies one by one until one is rejected or ``search.max_copies`` fit."""
        search, failed_nodes = self.search, self.failed_nodes
        framework, admission = Framework(trial, replace(search.profile, preemption=False)), Admission(trial)
        if not self.has_quotas:
            admission.quotas.clear()
        by_node, no_codes = np.zeros(len(trial.nodes), np.int64), np.full(len(trial.nodes), -1)
        is_surviving = trial.pod_active & (trial.pod_node != PENDING) & ~np.isin(trial.pod_node, [*failed_nodes])
        # only needed for copies with PVCs
        holders = cache(lambda: VolumeHolders(trial, np.flatnonzero(is_surviving).tolist(), self.held))
        for number in range(1, search.max_copies + 1):
            try:
                rows = self.increment.create(trial, admission, number, self.recount)
            except AdmissionError as rejection:
                return Capacity(fits=number - 1, by_node=by_node, codes=no_codes, denial=rejection.denial)
            chosen_nodes = []
            for pod in sorted_queue(trial, rows):
                decision = framework.decide(pod)
                # a pod that tolerates every taint may get a failed node
                if not decision.scheduled or decision.node in failed_nodes:
                    reasons, codes = _encode_violations(decision, no_codes, failed_nodes)
                    workload = name_in(pod_workload_key(trial, pod))
                    return Capacity(fits=number - 1, by_node=by_node, codes=codes, reasons=reasons, workload=workload)
                framework.bind(pod, decision.node)
                if trial.template_of(pod).claims and holders().take(pod) is not None:
                    codes = np.where(np.arange(len(no_codes)) == decision.node, 0, no_codes)
                    return Capacity(fits=number - 1, by_node=by_node, codes=codes, reasons=((MULTI_ATTACH,),))
                chosen_nodes.append(decision.node)
            np.add.at(by_node, chosen_nodes, 1)
        return Capacity(fits=search.max_copies, by_node=by_node, codes=no_codes, limited=True)


def _bind_clones(trial: ClusterState, pod: int, nodes: list[int]) -> None:
    """Bind a new clone of *pod* to each of *nodes*."""
    first = len(trial.pod_names)
    trial.copy_pods_from(trial, np.full(len(nodes), pod), [int(trial.pod_template[pod])] * len(nodes))
    if nodes:
        trial.bind_all(list(range(first, first + len(nodes))), nodes)


def _encode_violations(
    decision: Decision, no_codes: NDArray[np.int64], failed_nodes: Collection[int]
) -> tuple[tuple[Violations, ...], NDArray[np.int64]]:
    """Return the distinct violations in *decision*, and for each node the index of its violations.

    The index is -1 for *failed_nodes* and nodes that pass. *no_codes* is an array of -1 with one entry per node.
    """
    diagnosis, codes = decision.diagnosis, no_codes.copy()
    if diagnosis is None:
        return (), codes
    indexes: dict[Violations, int] = {}
    for node in np.flatnonzero(diagnosis.codes >= 0).tolist():
        rejection = diagnosis.blocking.rejection_for(node)
        if rejection is not None and node not in failed_nodes:
            codes[node] = indexes.setdefault(rejection.violations, len(indexes))
    return tuple(indexes), codes
