"""Count the additional pods, replicas or tenants that fit: now, at peak, and at N-1 and N-2.

If a failure takes down the control plane or a required webhook, nothing can be scheduled and the headroom is 0. The
worst of the other failures is reported beside it, because that is what a larger node would change.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.core.arguments import accept_case_keyword, unknown_label_error
from gxsim.analysis.core.case import Input, resolve_case
from gxsim.analysis.core.input_summary import InputSummary, missing_storage_class_notes
from gxsim.analysis.core.missing_kinds import add_missing_kind_notes
from gxsim.analysis.core.parallel import Nodes, map_failures
from gxsim.analysis.core.pinned_pods import is_pinned_to_nodes
from gxsim.analysis.core.reschedule import is_reschedulable, pods_on_nodes, simulate_rescheduling
from gxsim.analysis.core.result import CommandResult
from gxsim.analysis.edits.percentile_requests import P95, percentile_coverage, resize_to_p95
from gxsim.analysis.headroom.failure_cases import FailureCases, select_failure_cases
from gxsim.analysis.headroom.free_capacity import (
    DEFAULT_SEARCH,
    SEARCH_LIMIT,
    Capacity,
    CapacityAfterFailures,
    SearchOptions,
    count_capacity,
    count_quota_capacity,
    plain_pod_template,
)
from gxsim.analysis.headroom.peak import AUTOSCALERS, Peak, scale_to_peak
from gxsim.analysis.headroom.pool_limits import Bound, PoolHeadroom, count_at_pool_limits
from gxsim.analysis.headroom.preemption import evict_preemptible_pods
from gxsim.analysis.headroom.request_advice import REQUESTS_AND_USAGE, request_advice
from gxsim.analysis.headroom.requested_increment import (
    build_pod_increment,
    build_replica_increment,
    build_tenant_increment,
    load_increment_objects,
    median_pod,
)
from gxsim.analysis.headroom.shapes import CandidateNode, clone_removed_nodes, parse_candidate_node, shape_table
from gxsim.analysis.headroom.tenant import add_missing_storage_classes, extract_tenant
from gxsim.analysis.placement.increments import Increment, PodIncrement, ReplicaIncrement, Tenant
from gxsim.analysis.placement.local_images import notes_on_images
from gxsim.analysis.placement.place import place
from gxsim.analysis.placement.resource_measures import (
    REQUESTS,
    USAGE,
    VOLUMES,
    RequestRewriter,
    ResourceMeasure,
    compute_free_resources,
    resource_measures,
)
from gxsim.analysis.placement.unschedulable import INELIGIBLE_NODES, explain_denial
from gxsim.analysis.placement.webhook_failures import WebhookFailures
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import CPU, MEMORY, PENDING, PODS, READY, STORAGE, ClusterState
from gxsim.kube.state.usage import UsageCoverage, has_pod_usage, usage_coverage
from gxsim.loader.apply.storage_classes import NO_CLASS
from gxsim.loader.case import Case
from gxsim.loader.cost_warnings import ADMITTED_POD_S, LONG_S, warn_of_cost
from gxsim.loader.files.fields import as_list
from gxsim.loader.nodes.typed_nodes import notes_on_types
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.fit_error import Violation
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.reasons.pools import refusal_reason
from gxsim.simulation.results.nodes import has_disk_size
from gxsim.util.units import counted, listed

MEASURES, QUOTA = ("requests", "limits", USAGE, VOLUMES), "quota"
PREEMPTION, POOL_LIMITS = "preemption", "pool-limits"
GIVEN_BY = ("gxsim headroom",)
FITS = TableSchema(
    "headroom",
    "Copies that fit by each measure in each situation, with the worst node failure and the limiting constraint",
    (
        Column(
            "counting",
            str,
            "Measure: requests, limits, usage, volumes or quota; with --usage also p95; "
            "preemption (now and n-1) is by requests if pods of lower priority are preempted",
        ),
        Column(
            "situation",
            str,
            "now, peak, n-1 (one node down) or n-2 (two nodes down); with a node autoscaler also pool-limits",
            "Situation",
        ),
        Column("fits", int, "Copies that fit; empty: usage, a disk size or a pool's limit is unknown"),
        Column("limited", bool, "Whether the search stopped at its limit, so more may fit"),
        Column("worst_loss", str, "Nodes whose failure leaves the fewest copies; any: all are equal", "Worst failure"),
        Column("pending", int, "Pods without a node before any copy is added"),
        Column("binds", str, "Constraint that rejects the next copy", "Limited by"),
        Column("quota", str, "ResourceQuota that has too little left for the next copy; empty: none"),
        Column("quota_resources", str, "Resources of which that quota has too little left"),
        Column("losses_asked", int, "Node failures that were checked"),
        Column("losses", int, "Possible node failures"),
        Column("losses_of_control_plane", int, "Checked failures that take down the control plane"),
        Column("other_fits", int, "Copies that fit after the worst other failure; empty: there is none, or unknown"),
        Column("other_worst_loss", str, "Nodes of that failure; any: all are equal"),
        Column("other_binds", str, "Constraint that rejects the next copy after that failure"),
        Column("losses_of_webhooks", int, "Other checked failures after which a webhook rejects the copies"),
    ),
    GIVEN_BY,
)
FREE_ON_NODES = TableSchema(
    "nodes",
    "Free capacity of each node (negative if overcommitted), and the new pods that fit on it",
    (
        Column("node", str, "Name of the node", "Node"),
        *(
            Column(f"{name}_{amount}", int, f"Free {resource} by {name}; empty: unknown")
            for name in ("requests", "limits", "usage")
            for amount, resource in (("cpu_milli", "CPU"), ("memory_bytes", "memory"))
        ),
        Column("disk_bytes", int, "Free disk after volumes; empty: the disk size is unknown", "Disk"),
        Column("pods", int, "Free pod slots", "Pods"),
        Column("takes", int, "Pods of the copies that are placed on it", "New pods"),
        Column("binds", str, "Why the next pod does not fit", "Limited by"),
    ),
    GIVEN_BY,
)
DOMAINS = TableSchema(
    "domains",
    "Free capacity and new pods, grouped by a node label",
    (
        Column("label", str, "Key of the label"),
        Column("value", str, "Value of the label", "Value"),
        Column("nodes", int, "Nodes with that value", "Nodes"),
        Column("pods", int, "Pods of the copies that are placed there", "New pods"),
        Column("requests_cpu_milli", int, "Unrequested CPU before the copies", "Free CPU"),
        Column("requests_memory_bytes", int, "Unrequested memory before the copies", "Free memory"),
    ),
    GIVEN_BY,
)
CLOUD_HAS_CAPACITY = Note(category=ASSUMED, subject="new nodes", reason="the cloud has capacity and quota", first=True)
DOMAIN_LABELS = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")


class RequestedShare(NamedTuple):
    """The most requested of CPU and memory on the nodes that a copy may use.

    ``nodes`` is ``worker`` or ``schedulable``, or empty if the copy may use every node.
    """

    resource: str = "cpu"
    share: float = 0.0
    nodes: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Headroom(CommandResult):
    """The result of ``headroom``.

    Attributes
    ----------
    name : str
        Description of one copy. ``nouns`` has its singular and plural for use in a sentence.
    fits : Table
        Copies that fit by each measure in each situation, with the worst node failure.
    nodes, domains : Table
        Free capacity and new pods, per node and per value of a node label.
    shapes : Table
        Additional copies that fit with one more node of each shape.
    autoscalers : Table
        Replicas of each HPA that fit at peak.
    requests : Table
        Requests and usage of each workload.
    usage : UsageCoverage
        Number of pods with known usage.
    p95 : UsageCoverage or None
        Number of pods with a known 95th percentile. None unless ``usage=True`` was passed.
    at_pool_limits : PoolHeadroom or None
        Copies that fit once the node pools have grown. None if the cluster has no node autoscaler.
    """

    name: str
    fits: Table
    nodes: Table
    domains: Table
    shapes: Table
    autoscalers: Table = field(default_factory=lambda: AUTOSCALERS.table(()))
    requests: Table = field(default_factory=lambda: REQUESTS_AND_USAGE.table(()))
    beginning: InputSummary | None = None
    usage: UsageCoverage = UsageCoverage()
    nouns: tuple[str, str] = ("copy", "copies")
    is_of_tenant: bool = False
    p95: UsageCoverage | None = None
    at_pool_limits: PoolHeadroom | None = None
    is_default_pod: bool = False
    pods_without_requests: int = 0
    requested: RequestedShare = RequestedShare()
    # by node: why it rejects the next copy
    violations: Mapping[str, tuple[Violation, ...]] = field(default_factory=dict)
    candidate_nodes: frozenset[str] = frozenset()  # not excluded by a taint, a cordon or node affinity
    # by measure: the most Pending pods after one node failure that another node could take
    movable_pending: Mapping[str, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Situation:
    """The capacity by each measure in one situation: now, at peak, or after ``failed_nodes`` fail.

    ``pending`` counts the existing pods without a node. ``by_quota`` is what quotas admit, or None if none applies.
    """

    name: str
    capacities: Sequence[Capacity]
    failed_nodes: Nodes = ()
    pending: int = 0
    pinned: int = 0  # of those, the pods that only the failed nodes can run
    by_quota: Capacity | None = None


@dataclass(slots=True)
class _WorstCase:
    """The lowest capacity by one measure over all situations of one kind, such as all N-1 failures.

    ``pending`` and ``max_fits`` are maxima over the ``checked`` situations. ``is_unknown`` is True if a result depends
    on an unknown disk size.
    """

    capacity: Capacity = field(
        default_factory=lambda: Capacity(fits=-1, by_node=np.zeros(0, np.int64), codes=np.zeros(0, np.int64))
    )
    failed_nodes: tuple[int, ...] = ()
    pending: int = 0
    movable_pending: int = 0
    checked: int = 0
    max_fits: int = 0
    is_unknown: bool = False

    def update(self, situation: _Situation, capacity: Capacity) -> None:
        """Record the *capacity* of one more *situation*, and keep it if it is the lowest so far."""
        self.checked += 1
        self.pending = max(self.pending, situation.pending)
        self.movable_pending = max(self.movable_pending, situation.pending - situation.pinned)
        self.max_fits = max(self.max_fits, capacity.fits)
        if self.capacity.fits < 0 or capacity.fits < self.capacity.fits:
            self.capacity, self.failed_nodes = capacity, situation.failed_nodes


@accept_case_keyword
def headroom(
    paths: Input,
    *,
    podspec: str | Path | None = None,
    workload: str = "",
    mix: str | Path | Sequence[str | Path] = (),
    tenant: str | Sequence[str] = (),
    buy: str | Sequence[str] = (),
    namespace: str = "",
    by: str = "",
    max_limit: int = 1000,
    ignore_quota: bool = False,
    usage: bool = False,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
) -> Headroom:
    """Count how many more pods, replicas or tenants fit: now, at peak, and with one or two nodes down.

    Give at most one of *podspec*, *workload*, *mix* and *tenant*. The default is a pod with the median requests.
    Manifests are admitted as the cluster would admit new objects.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot, a Scenario or a loaded Case. ``case`` is an alias.
    podspec : path, optional
        Manifest of one Pod or workload whose pods are counted.
    workload : str, optional
        Existing workload whose replicas are counted, as ``[namespace/][kind/]name``.
    mix : path or list of paths, optional
        Manifests of a tenant whose complete copies are counted.
    tenant : str or sequence of str, optional
        Existing namespaces whose complete copies are counted.
    buy : str or sequence of str, optional
        Machine types, node shapes or node names to compare as one additional node.
    namespace : str, optional
        Size the default pod from this namespace, and apply its quotas.
    by : str, optional
        Node label to group the result by. Defaults to the zone or region.
    max_limit : int, default 1000
        Maximum number of copies that are placed one by one.
    ignore_quota : bool, default False
        Ignore ResourceQuotas.
    usage : bool, default False
        Answer by actual usage, and add the measure ``p95``: what fits if pods requested their 95th percentile.
    node_shapes, scheduler, variables, strict : optional
        See ``place``.
    autoscaling : bool, default True
        Also count at the limits of the autoscaled node pools. With False, the cluster has a fixed size.

    Returns
    -------
    Headroom
        The copies that fit, what limits them, and which node would add capacity.

    Raises
    ------
    ScenarioError
        If the input is invalid, or more than one kind of copy is given.

    Examples
    --------
    >>> result = gxsim.headroom("shop.yaml", workload="shop/web")
    >>> {row["situation"]: row["fits"] for row in result.fits.rows() if row["counting"] == "requests"}
    {'now': 5, 'peak': 4, 'n-1': 2, 'n-2': 0}
    """
    is_loaded = isinstance(paths, Case)  # variables and strict then apply only to podspec and mix
    case = resolve_case(
        paths,
        node_shapes,
        None if is_loaded else variables,
        scheduler,
        strict=strict and not is_loaded,
        autoscaling=autoscaling,
    )
    mix, quotas = as_list(mix), not ignore_quota
    objects, notes = load_increment_objects(
        case, podspec=podspec, workload=workload, mix=mix, variables=variables, strict=strict
    )
    classes = (*case.cluster.storage_classes, *objects.storage_classes)
    placed = place(replace(case, cluster=replace(case.cluster, storage_classes=classes)))
    if tenant and (podspec or workload or mix):
        raise ScenarioError(Argument("tenant"), "cannot be combined with a podspec, workload or mix")
    if tenant:
        objects, size_note = extract_tenant(placed, as_list(tenant))
        objects, class_notes = add_missing_storage_classes(objects, placed.state.cluster)
        notes = (*notes, size_note, *class_notes)
        if class_notes:
            cluster = replace(case.cluster, storage_classes=(*classes, *objects.storage_classes))
            placed = place(replace(case, cluster=cluster, notes=tuple(note for note in case.notes if note != NO_CLASS)))
    if podspec:
        increment: Increment = build_pod_increment(objects)
    elif mix or tenant:
        increment = build_tenant_increment(objects, placed.state, quotas=quotas)
        notes = (*notes, *increment.notes())
    else:
        increment = (
            build_replica_increment(placed.state, workload)
            if workload
            else median_pod(placed.state, namespace=namespace)
        )
    search = SearchOptions(profile=placed.framework.profile, max_copies=max_limit, quotas=quotas)
    offers = [
        *clone_removed_nodes(case.removed.nodes),
        *(parse_candidate_node(placed.state, shape) for shape in as_list(buy)),
    ]
    notes = (*notes, *notes_on_types(node for _, node in offers))
    answer = compute_headroom(placed.state, increment, placed.case.model, search, label=by, offers=offers, usage=usage)
    with_copy = _with_copy(placed.state, increment)
    new_volumes = missing_storage_class_notes(placed.case.cluster, with_copy)
    initial = add_missing_kind_notes(placed.beginning, placed.state, at_peak=True)
    initial = initial.with_external_controllers(placed.state, ())
    if answer.at_pool_limits and answer.at_pool_limits.new_nodes:
        notes = (*notes, CLOUD_HAS_CAPACITY)
    if stranded := _stranded_pods(placed.state):
        nodes = listed([placed.state.nodes[node].name for node in _host_nodes(placed.state, stranded)])
        subject = f"{counted(len(stranded), 'pod')} of {nodes}"
        reason = "not Ready; rescheduled first"
        notes = (*notes, Note(category=ASSUMED, subject=subject, reason=reason, first=True))
    return replace(answer, beginning=initial.with_notes((*notes, *new_volumes, *notes_on_images(with_copy))))


def reschedule_stranded_pods(state: ClusterState, profile: SchedulerProfile) -> ClusterState:
    """Return *state* with the pods of NotReady nodes rescheduled onto the other nodes."""
    stranded = _stranded_pods(state)
    if not stranded:
        return state
    return simulate_rescheduling(state, _host_nodes(state, stranded), profile, moving=stranded).state


def _stranded_pods(state: ClusterState) -> list[int]:
    """Return the indices of the pods on NotReady nodes that will be evicted and rescheduled."""
    not_ready = np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()
    return [pod for pod in pods_on_nodes(state, not_ready) if is_reschedulable(state, pod, not_ready)]


def _host_nodes(state: ClusterState, pods: list[int]) -> list[int]:
    return sorted(set(state.pod_node[pods].tolist()))


def _with_copy(state: ClusterState, increment: Increment) -> ClusterState:
    """Return a copy of *state* with the pods and PVCs of one more *increment*, as far as admission accepts them."""
    trial = state.copy()
    with suppress(AdmissionError):
        increment.create(trial, Admission(trial), 1, RequestRewriter(REQUESTS))
    return trial


def compute_headroom(
    state: ClusterState,
    increment: Increment,
    model: Model | None = None,
    search: SearchOptions = DEFAULT_SEARCH,
    *,
    label: str = "",
    offers: Sequence[CandidateNode] = (),
    usage: bool = False,
) -> Headroom:
    """Compute the headroom of *state* for *increment*, in every situation and by every measure.

    Each of *offers* is also tried as an additional node. *label* is the node label to group by, and *usage* adds the
    measure ``p95``. Raises ScenarioError if no node has *label*.
    """
    model = model or Model()
    state = reschedule_stranded_pods(state, search.profile)
    measures, profile, at_peak = resource_measures(model), search.profile, scale_to_peak(state, search.profile)
    worst: dict[tuple[str, str], _WorstCase] = {}
    template = plain_pod_template(increment, profile)
    if template is not None and search.quotas and Admission(state).quotas.get(template.namespace):
        _warn_if_quota_check_slow(state, increment, search)
    coverage = usage_coverage(state, model.usage)
    if coverage.is_unknown:  # the result would only repeat that by requests
        measures = tuple(measure for measure in measures if measure.name != USAGE)
    losses = select_failure_cases(state, model, WebhookFailures(state, model, increment, profile))
    has_no_disk_size = ~has_disk_size(state)
    for situation in evaluate_situations(state, increment, measures, search, at_peak=at_peak, losses=losses):
        for measure, capacity in zip(measures, situation.capacities, strict=True):
            recorded = _record(worst, measure.name, situation, capacity)
            if measure.name == VOLUMES and recorded.is_short_of(state.resources[STORAGE], has_no_disk_size):
                worst[VOLUMES, situation.name].is_unknown = True
        if situation.by_quota is not None:
            worst.setdefault((QUOTA, situation.name), _WorstCase()).update(situation, situation.by_quota)
    p95 = percentile_coverage(state, model) if usage else None
    if p95 and p95.known:
        for situation in _with_percentile_requests(state, increment, model, search=search, losses=losses):
            _record(worst, P95, situation, situation.capacities[0])
    for situation in _with_preemption(state, increment, search=search, losses=losses[:1]):
        _record(worst, PREEMPTION, situation, situation.capacities[0])
    now = worst[REQUESTS.name, "now"].capacity
    violations = {node: now.violations_on(node) for node in np.flatnonzero(state.node_exists).tolist()}
    candidates = [
        node
        for node, reasons in violations.items()
        if now.by_node[node] or INELIGIBLE_NODES.isdisjoint(reason.constraint for reason in reasons)
    ]
    is_bound = state.pod_active & (state.pod_node != PENDING)
    requests = state.template_requests[state.pod_template[is_bound]][:, [CPU, MEMORY]]
    at_pool_limits = count_at_pool_limits(state, increment, now, search)
    return Headroom(
        name=increment.name,
        fits=_fits_table(state, worst, losses, at_pool_limits, has_p95=usage),
        at_pool_limits=at_pool_limits,
        nodes=_node_table(state, measures, now, model),
        domains=_domain_table(state, now, label),
        shapes=shape_table(state, increment, now, search, offers),
        autoscalers=at_peak.autoscalers,
        requests=request_advice(state, model.usage),
        usage=coverage,
        nouns=_nouns(increment),
        is_of_tenant=isinstance(increment, Tenant),
        p95=p95,
        is_default_pod=isinstance(increment, PodIncrement) and bool(increment.size),
        pods_without_requests=int(np.count_nonzero(~requests.any(axis=1))),
        requested=_requested_share(state, model, candidates),
        violations={state.nodes[node].name: reasons for node, reasons in violations.items()},
        candidate_nodes=frozenset(state.nodes[node].name for node in candidates),
        movable_pending={measure: entry.movable_pending for (measure, name), entry in worst.items() if name == "n-1"},
    )


def _requested_share(state: ClusterState, model: Model, candidates: list[int]) -> RequestedShare:
    """Return the more heavily requested of CPU and memory on the *candidates* nodes, with its share of allocatable."""
    shares = state.requested[candidates].sum(axis=0) / np.maximum(state.allocatable[candidates].sum(axis=0), 1)
    resource = max((CPU, MEMORY), key=shares.__getitem__)
    excluded, nodes = set(np.flatnonzero(state.node_exists).tolist()).difference(candidates), ""
    if excluded:
        nodes = "worker" if excluded == set(control_plane_roles(state, model).nodes) else "schedulable"
    return RequestedShare(state.resources[resource], float(shares[resource]), nodes)


def _record(
    worst: dict[tuple[str, str], _WorstCase], measure: str, situation: _Situation, capacity: Capacity
) -> Capacity:
    """Record *capacity* in *worst*, the lowest results by (measure, situation name), and return the value used.

    That value is capped by the current headroom where an increase is only apparent. A node failure may free capacity by
    preempting large pods, but copies have to fit before it happens. Nor is it an increase if the scheduler happens to
    choose the node to which a volume is attached.
    """
    if situation.name != "now":
        current = worst[measure, "now"].capacity
        if capacity.fits > current.fits and (situation.failed_nodes or current.has_multi_attach_error):
            capacity = current
    worst.setdefault((measure, situation.name), _WorstCase()).update(situation, capacity)
    return capacity


def _nouns(increment: Increment) -> tuple[str, str]:
    """Return the singular and plural name of one copy, such as ``replica of Deployment shop/web``."""
    if isinstance(increment, PodIncrement) and increment.size:
        return f"pod {increment.size}", f"pods {increment.size}"
    if isinstance(increment, Tenant):
        return f"copy of {increment.name}", f"copies of {increment.name}"
    noun, link = ("replica", "of") if isinstance(increment, ReplicaIncrement) else ("pod", "like")
    return f"{noun} {link} {increment.name}", f"{noun}s {link} {increment.name}"


def evaluate_situations(
    state: ClusterState,
    increment: Increment,
    measures: Sequence[ResourceMeasure],
    search: SearchOptions,
    *,
    at_peak: Peak,
    losses: Sequence[FailureCases],
) -> Iterator[_Situation]:
    """Yield how many copies of *increment* fit by each of *measures*: now, at peak, and after each node failure.

    *at_peak* is the cluster after ``scale_to_peak``. Failures in *losses* that take down the control plane or a webhook
    are skipped. Quotas are not rechecked after a failure, because replacement pods use the same quota as the pods they
    replace.
    """
    count_only = replace(search, by_node=False)  # only the current result by requests shows where copies go
    grown = increment.at_peak() if isinstance(increment, Tenant) else increment
    for name, variant, copy_unit, pending in (
        ("now", state, increment, 0),
        ("peak", at_peak.state, grown, at_peak.pending),
    ):
        capacities = [
            count_capacity(variant, copy_unit, measure, search if (name, measure) == ("now", REQUESTS) else count_only)
            for measure in measures
        ]
        by_quota = count_quota_capacity(variant, copy_unit, max_copies=search.max_copies) if search.quotas else None
        yield _Situation(name=name, capacities=capacities, pending=pending, by_quota=by_quota)
    yield from _evaluate_failures(state, increment, measures, search=count_only, losses=losses)


def _with_percentile_requests(
    state: ClusterState, increment: Increment, model: Model, *, search: SearchOptions, losses: Sequence[FailureCases]
) -> Iterator[_Situation]:
    """Yield the capacity now and after each failure in *losses*, with all pods requesting their p95 usage."""
    resized_state, measure, pending = resize_to_p95(state, model, search.profile)
    count_only = replace(search, by_node=False)
    yield _Situation(
        name="now", capacities=[count_capacity(resized_state, increment, measure, count_only)], pending=pending
    )
    for situation in _evaluate_failures(resized_state, increment, [measure], search=count_only, losses=losses):
        yield replace(situation, pending=situation.pending + pending)


def _with_preemption(
    state: ClusterState, increment: Increment, *, search: SearchOptions, losses: Sequence[FailureCases]
) -> Iterator[_Situation]:
    """Yield the headroom now and after each node failure in *losses* if the copies preempt every pod that they may.

    Yield nothing if no pod can be preempted, or if a Multi-Attach error limits the copies.
    """
    if (cleared := evict_preemptible_pods(state, increment, search.profile)) is None:
        return
    count_only = replace(search, by_node=False)
    now = count_capacity(cleared, increment, REQUESTS, count_only)
    if not now.has_multi_attach_error:  # free capacity does not attach a volume
        yield _Situation(name="now", capacities=[now])
        yield from _evaluate_failures(cleared, increment, [REQUESTS], search=count_only, losses=losses)


def _evaluate_failures(
    state: ClusterState,
    increment: Increment,
    measures: Sequence[ResourceMeasure],
    *,
    search: SearchOptions,
    losses: Sequence[FailureCases],
) -> Iterator[_Situation]:
    """Yield the capacity by each measure after each failure in *losses* that leaves scheduling intact."""
    names = {failed_nodes: cases.name for cases in losses for failed_nodes in cases.schedulable}
    capacities = CapacityAfterFailures(state, increment, measures, search)

    def evaluate(failed_nodes: Nodes) -> _Situation:
        rescheduled = simulate_rescheduling(state, failed_nodes, search.profile)
        unplaced = (decision.pod for decision in rescheduled.pending)
        return _Situation(
            name=names[failed_nodes],
            capacities=capacities.after(rescheduled),
            failed_nodes=failed_nodes,
            pending=len(rescheduled.pending),
            pinned=sum(is_pinned_to_nodes(rescheduled.state, pod, failed_nodes) for pod in unplaced),
        )

    yield from map_failures(evaluate, list(names))


def _warn_if_quota_check_slow(state: ClusterState, increment: Increment, search: SearchOptions) -> None:
    """Warn if so many plain pods fit that checking a large quota for each will be slow."""
    fits = count_capacity(state, increment, REQUESTS, replace(search, quotas=False)).fits
    if (
        fits * ADMITTED_POD_S >= LONG_S
        and (by_quota := count_quota_capacity(state, increment)) is not None
        and by_quota.limited
    ):
        warn_of_cost(f"checking quotas for up to {fits:,} copies", fits * ADMITTED_POD_S)


def _fits_table(
    state: ClusterState,
    worst: Mapping[tuple[str, str], _WorstCase],
    losses: Sequence[FailureCases],
    at_pool_limits: PoolHeadroom | None,
    *,
    has_p95: bool,
) -> Table:
    """Build the ``headroom`` table from the *worst* result for each (measure, situation)."""
    by_situation = {cases.name: cases for cases in losses}
    rows: list[dict[str, Any]] = []
    for situation in ("now", "peak", *by_situation):
        measures = list(MEASURES)
        if (QUOTA, situation) in worst:
            measures.append(QUOTA)
        if has_p95 and situation != "peak":
            measures.append(P95)
        if (PREEMPTION, situation) in worst:
            measures.append(PREEMPTION)
        for measure in measures:
            row = _fits_row(state, worst.get((measure, situation)))
            if situation in by_situation:
                row |= _failure_cells(state, row, by_situation[situation])
            if measure in (USAGE, P95) and (measure, "now") not in worst:
                row |= {"fits": None, "worst_loss": "", "binds": "", "pending": rows[-1]["pending"]}
            rows.append({"counting": measure, "situation": situation, **row})
    if at_pool_limits:
        rows.append({**rows[0], "situation": POOL_LIMITS, **_pool_limit_cells(at_pool_limits)})
    return FITS.table(rows)


def _pool_limit_cells(result: PoolHeadroom) -> dict[str, Any]:
    """Return the cells of the ``FITS`` row at the pools' limits that differ from those of the current cluster."""
    quota = result.denial.exceeded_quota if result.denial else ""
    binds: object = {Bound.UNLIMITED: "no pool limit", Bound.SEARCH_LIMIT: SEARCH_LIMIT}.get(result.bound, "")
    if result.denial:
        binds = explain_denial(result.denial)
    elif result.refusal:
        binds = refusal_reason(result.refusal)
    return {
        "fits": None if result.bound is Bound.UNKNOWN else result.fits,
        "limited": result.bound in (Bound.SEARCH_LIMIT, Bound.UNLIMITED),
        "binds": binds,
        "quota": quota,
        "quota_resources": ", ".join(result.denial.resources) if result.denial and quota else "",
    }


def _fits_row(state: ClusterState, outcome: _WorstCase | None) -> dict[str, Any]:
    """Build the cells of a ``FITS`` row, assuming that scheduling works. *outcome* is None if nothing was computed."""
    worst = outcome or _WorstCase()
    denial = worst.capacity.denial
    quota = denial.exceeded_quota if denial else ""
    row = {
        "fits": worst.capacity.fits if outcome else None,
        "limited": worst.capacity.limited,
        "worst_loss": "any"
        if worst.checked > 1 and worst.capacity.fits == worst.max_fits
        else _join_node_names(state, worst.failed_nodes),
        "pending": worst.pending,
        "binds": worst.capacity.limited_by,
        "quota": quota,
        "quota_resources": ", ".join(denial.resources) if denial and quota else "",
        "losses_asked": 1,
        "losses": 1,
        "losses_of_control_plane": 0,
        "other_fits": None,
        "other_worst_loss": "",
        "other_binds": "",
        "losses_of_webhooks": 0,
    }
    return row | {"fits": None, "worst_loss": "", "binds": ""} if worst.is_unknown else row


def _failure_cells(state: ClusterState, row: Mapping[str, Any], failures: FailureCases) -> dict[str, Any]:
    """Return the cells to add to the N-1 or N-2 *row* for its *failures*.

    If one of them takes down the control plane or a webhook, no copy fits and the row's result moves to ``other_…``.
    """
    counts = {
        "losses_asked": len(failures.schedulable) + len(failures.control_plane_down) + len(failures.webhook_down),
        "losses": math.comb(int(np.count_nonzero(state.node_exists)), failures.size),
        "losses_of_control_plane": len(failures.control_plane_down),
        "losses_of_webhooks": len(failures.webhook_down),
    }
    if not failures.why:
        return counts
    return counts | {
        "fits": 0,
        "limited": False,
        "worst_loss": _join_node_names(state, (failures.control_plane_down or failures.webhook_down)[0]),
        "binds": failures.why,
        "quota": "",
        "quota_resources": "",
        "other_fits": row["fits"],
        "other_worst_loss": row["worst_loss"],
        "other_binds": f"quota {row['quota']}: {row['quota_resources']}" if row["quota"] else row["binds"],
    }


def _join_node_names(state: ClusterState, nodes: tuple[int, ...]) -> str:
    return ", ".join(state.nodes[node].name for node in nodes)


def _node_table(state: ClusterState, measures: Sequence[ResourceMeasure], now: Capacity, model: Model) -> Table:
    """Build the table of free capacity per node by each measure, in millicores and bytes.

    Capacity by usage is None for a node on which no pod has known usage. *now* is the current capacity by requests.
    """
    bound = state.pod_active & (state.pod_node != PENDING)
    unknown = set(state.pod_node[bound].tolist()) - set(
        state.pod_node[bound & has_pod_usage(state, model.usage)].tolist()
    )
    free_amounts = {measure.name: compute_free_resources(state, measure) for measure in measures}
    has_size, rows = has_disk_size(state), []
    for node in np.flatnonzero(state.node_exists).tolist():
        row: dict[str, Any] = {"node": state.nodes[node].name}
        for name in ("requests", "limits", "usage"):
            is_known = name in free_amounts and not (name == USAGE and node in unknown)
            row[f"{name}_cpu_milli"] = int(free_amounts[name][node, CPU]) if is_known else None
            row[f"{name}_memory_bytes"] = int(free_amounts[name][node, MEMORY]) if is_known else None
        row["disk_bytes"] = int(free_amounts[VOLUMES][node, STORAGE]) if has_size[node] else None
        row["pods"] = int(free_amounts["requests"][node, PODS])
        row["takes"] = int(now.by_node[node])
        row["binds"] = "; ".join(map(str, now.violations_on(node)))
        rows.append(row)
    return FREE_ON_NODES.table(rows)


def _domain_table(state: ClusterState, now: Capacity, label: str) -> Table:
    """Build the table of free capacity and new pods per value of the node *label* (by default the zone or region)."""
    label = label or next((key for key in DOMAIN_LABELS if any(key in node.labels for node in state.nodes)), "")
    if label and not any(label in node.labels for node in state.nodes):
        raise unknown_label_error(Argument("by"), label, state.nodes)
    free_amounts = state.allocatable - state.requested
    rows = []
    for value in sorted({node.labels[label] for node in state.nodes if label in node.labels}):
        inside = np.array([node.labels.get(label) == value for node in state.nodes], bool) & state.node_exists
        free_in_domain = free_amounts[inside].sum(axis=0)
        rows.append(
            {
                "label": label,
                "value": value,
                "nodes": int(inside.sum()),
                "pods": int(now.by_node[inside].sum()),
                "requests_cpu_milli": int(free_in_domain[CPU]),
                "requests_memory_bytes": int(free_in_domain[MEMORY]),
            }
        )
    return DOMAINS.table(rows)
