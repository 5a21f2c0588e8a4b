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

from gxsim.analysis.core.arguments import no_label, takes_case
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning, notes_on_new_volumes
from gxsim.analysis.core.missing_kinds import with_missing_kinds
from gxsim.analysis.core.parallel import Nodes, for_each_loss
from gxsim.analysis.core.reschedule import is_reschedulable, pods_on, simulate_rescheduling
from gxsim.analysis.core.result import Answer
from gxsim.analysis.edits.percentile_requests import P95, percentile_coverage, resized
from gxsim.analysis.headroom.failure_cases import NodeLosses, node_losses
from gxsim.analysis.headroom.free_capacity import (
    DEFAULT_SEARCH,
    Room,
    RoomsAfterLosses,
    Search,
    admitted,
    plain_pod,
    room,
)
from gxsim.analysis.headroom.peak import AUTOSCALERS, Peak, peak
from gxsim.analysis.headroom.preemption import evict_preemptible_pods
from gxsim.analysis.headroom.request_advice import REQUESTS_AND_USAGE, request_advice
from gxsim.analysis.headroom.requested_increment import median_pod, pod_of, replica_of, requested_objects, tenant_of
from gxsim.analysis.headroom.shapes import Offer, offer, replacements, shape_table
from gxsim.analysis.headroom.tenant import own_tenant, with_lacking_classes
from gxsim.analysis.placement.image_places import notes_on_images
from gxsim.analysis.placement.increments import Increment, OnePod, OneReplica, Tenant
from gxsim.analysis.placement.place import place
from gxsim.analysis.placement.resource_measures import (
    REQUESTS,
    USAGE,
    VOLUMES,
    Recount,
    ResourceMeasure,
    free,
    resource_measures,
)
from gxsim.analysis.placement.unschedulable import INELIGIBLE_NODES
from gxsim.analysis.placement.webhook_losses import WebhookLosses
from gxsim.analysis.size.feasibility import is_pinned_to_nodes
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.scheduler import Profile
from gxsim.kube.state import CPU, MEMORY, PENDING, PODS, READY, STORAGE, ClusterState
from gxsim.kube.state.usage import UsageCoverage, has_pod_usage, usage_coverage
from gxsim.loader.apply.storage_classes import NO_CLASS
from gxsim.loader.case import Case
from gxsim.loader.cost_warnings import ADMITTED_POD_S, LONG_S, warn_of_cost
from gxsim.loader.files.fields import items_of
from gxsim.loader.nodes.typed_nodes import notes_on_types
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.fit_error import Violation
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.results.nodes import has_disk_size
from gxsim.util.units import counted, listed

MEASURES, QUOTA = ("requests", "limits", USAGE, VOLUMES), "quota"
PREEMPTION = "preemption"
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
        Column("situation", str, "now, peak, n-1 (one node down) or n-2 (two nodes down)", "Situation"),
        Column("fits", int, "Copies that fit; empty: usage or a disk size is unknown"),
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
DOMAIN_LABELS = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")


class RequestedShare(NamedTuple):
    """The most requested of CPU and memory on the nodes that a copy may use.

    ``nodes`` is ``worker`` or ``schedulable``, or empty if the copy may use every node.
    """

    resource: str = "cpu"
    share: float = 0.0
    nodes: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Headroom(Answer):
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
    """

    name: str
    fits: Table
    nodes: Table
    domains: Table
    shapes: Table
    autoscalers: Table = field(default_factory=lambda: AUTOSCALERS.table(()))
    requests: Table = field(default_factory=lambda: REQUESTS_AND_USAGE.table(()))
    beginning: Beginning | None = None
    usage: UsageCoverage = UsageCoverage()
    nouns: tuple[str, str] = ("copy", "copies")
    is_of_tenant: bool = False
    p95: UsageCoverage | None = None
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
    rooms: Sequence[Room]
    lost: Nodes = ()
    pending: int = 0
    pinned: int = 0  # of those, the pods that only the failed nodes can run
    let_in: Room | None = None


@dataclass(slots=True)
class _Worst:
    """The lowest capacity by one measure over all situations of one kind, such as all N-1 failures.

    ``pending`` and ``max_fits`` are maxima over the ``checked`` situations. ``is_unknown`` is True if a result depends
    on an unknown disk size.
    """

    room: Room = field(
        default_factory=lambda: Room(fits=-1, by_node=np.zeros(0, np.int64), codes=np.zeros(0, np.int64))
    )
    lost: tuple[int, ...] = ()
    pending: int = 0
    movable_pending: int = 0
    asked: int = 0
    most: int = 0
    is_unknown: bool = False

    def take(self, situation: _Situation, capacity: Room) -> None:
        """Record the *capacity* of one more *situation*, and keep it if it is the lowest so far."""
        self.asked += 1
        self.pending = max(self.pending, situation.pending)
        self.movable_pending = max(self.movable_pending, situation.pending - situation.pinned)
        self.most = max(self.most, capacity.fits)
        if self.room.fits < 0 or capacity.fits < self.room.fits:
            self.room, self.lost = capacity, situation.lost


@takes_case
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
    case = case_of(paths, node_shapes, None if is_loaded else variables, scheduler, strict=strict and not is_loaded)
    mix, quotas = items_of(mix), not ignore_quota
    objects, notes = requested_objects(
        case, podspec=podspec, workload=workload, mix=mix, variables=variables, strict=strict
    )
    classes = (*case.cluster.storage_classes, *objects.storage_classes)
    placed = place(replace(case, cluster=replace(case.cluster, storage_classes=classes)))
    if tenant and (podspec or workload or mix):
        raise ScenarioError(Argument("tenant"), "cannot be combined with a podspec, workload or mix")
    if tenant:
        objects, size_note = own_tenant(placed, items_of(tenant))
        objects, class_notes = with_lacking_classes(objects, placed.state.cluster)
        notes = (*notes, size_note, *class_notes)
        if class_notes:
            cluster = replace(case.cluster, storage_classes=(*classes, *objects.storage_classes))
            placed = place(replace(case, cluster=cluster, notes=tuple(note for note in case.notes if note != NO_CLASS)))
    if podspec:
        increment: Increment = pod_of(objects)
    elif mix or tenant:
        increment = tenant_of(objects, placed.state, quotas=quotas)
        notes = (*notes, *increment.notes())
    else:
        increment = replica_of(placed.state, workload) if workload else median_pod(placed.state, namespace=namespace)
    search = Search(profile=placed.framework.profile, most=max_limit, quotas=quotas)
    offers = [*replacements(case.removed.nodes), *(offer(placed.state, shape) for shape in items_of(buy))]
    notes = (*notes, *notes_on_types(node for _, node in offers))
    answer = headroom_of(placed.state, increment, placed.case.model, search, label=by, offers=offers, usage=usage)
    with_copy = _with_copy(placed.state, increment)
    new_volumes = notes_on_new_volumes(placed.case.cluster, with_copy)
    initial = with_missing_kinds(placed.beginning, placed.state, at_peak=True)
    initial = initial.with_external_controllers(placed.state, ())
    if stranded := _stranded_pods(placed.state):
        nodes = listed([placed.state.nodes[node].name for node in _nodes_of(placed.state, stranded)])
        subject = f"{counted(len(stranded), 'pod')} of {nodes}"
        reason = "not Ready; rescheduled first"
        notes = (*notes, Note(category=ASSUMED, subject=subject, reason=reason, first=True))
    return replace(answer, beginning=initial.with_notes((*notes, *new_volumes, *notes_on_images(with_copy))))


def without_stranded(state: ClusterState, profile: Profile) -> ClusterState:
    """Return *state* with the pods of NotReady nodes rescheduled onto the other nodes."""
    stranded = _stranded_pods(state)
    if not stranded:
        return state
    return simulate_rescheduling(state, _nodes_of(state, stranded), profile, moving=stranded).state


def _stranded_pods(state: ClusterState) -> list[int]:
    """Return the indices of the pods on NotReady nodes that will be evicted and rescheduled."""
    not_ready = np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()
    return [pod for pod in pods_on(state, not_ready) if is_reschedulable(state, pod, not_ready)]


def _nodes_of(state: ClusterState, pods: list[int]) -> list[int]:
    return sorted(set(state.pod_node[pods].tolist()))


def _with_copy(state: ClusterState, increment: Increment) -> ClusterState:
    """Return a copy of *state* with the pods and PVCs of one more copy of *increment*, as far as admission accepts
    them.
    """
    trial = state.copy()
    with suppress(Refused):
        increment.create(trial, Admission(trial), 1, Recount(REQUESTS))
    return trial


def headroom_of(
    state: ClusterState,
    increment: Increment,
    model: Model | None = None,
    search: Search = DEFAULT_SEARCH,
    *,
    label: str = "",
    offers: Sequence[Offer] = (),
    usage: bool = False,
) -> Headroom:
    """Compute the headroom of *state* for *increment*, in every situation and by every measure.

    Each of *offers* is also tried as an additional node. *label* is the node label to group by, and *usage* adds the
    measure ``p95``. Raises ScenarioError if no node has *label*.
    """
    model = model or Model()
    state = without_stranded(state, search.profile)
    measures, profile, at_peak = resource_measures(model), search.profile, peak(state, search.profile)
    worst: dict[tuple[str, str], _Worst] = {}
    template = plain_pod(increment, profile)
    if template is not None and search.quotas and Admission(state).quotas.get(template.namespace):
        _warn_of_quota(state, increment, search)
    coverage = usage_coverage(state, model.usage)
    if coverage.is_unknown:  # the result would only repeat that by requests
        measures = tuple(measure for measure in measures if measure.name != USAGE)
    losses = node_losses(state, model, WebhookLosses(state, model, increment, profile))
    has_no_disk_size = ~has_disk_size(state)
    for situation in situations(state, increment, measures, search, at_peak=at_peak, losses=losses):
        for measure, capacity in zip(measures, situation.rooms, strict=True):
            recorded = _record(worst, measure.name, situation, capacity)
            if measure.name == VOLUMES and recorded.lacks(state.resources[STORAGE], has_no_disk_size):
                worst[VOLUMES, situation.name].is_unknown = True
        if situation.let_in is not None:
            worst.setdefault((QUOTA, situation.name), _Worst()).take(situation, situation.let_in)
    p95 = percentile_coverage(state, model) if usage else None
    if p95 and p95.known:
        for situation in _with_percentile_requests(state, increment, model, search=search, losses=losses):
            _record(worst, P95, situation, situation.rooms[0])
    for situation in _with_preemption(state, increment, search=search, losses=losses[:1]):
        _record(worst, PREEMPTION, situation, situation.rooms[0])
    now = worst[REQUESTS.name, "now"].room
    violations = {node: now.against(node) for node in np.flatnonzero(state.node_exists).tolist()}
    candidates = [
        node
        for node, reasons in violations.items()
        if now.by_node[node] or INELIGIBLE_NODES.isdisjoint(reason.constraint for reason in reasons)
    ]
    is_bound = state.pod_active & (state.pod_node != PENDING)
    requests = state.template_requests[state.pod_template[is_bound]][:, [CPU, MEMORY]]
    return Headroom(
        name=increment.name,
        fits=_fits_table(state, worst, losses, has_p95=usage),
        nodes=_node_table(state, measures, now, model),
        domains=_domain_table(state, now, label),
        shapes=shape_table(state, increment, now, search, offers),
        autoscalers=at_peak.autoscalers,
        requests=request_advice(state, model.usage),
        usage=coverage,
        nouns=_nouns(increment),
        is_of_tenant=isinstance(increment, Tenant),
        p95=p95,
        is_default_pod=isinstance(increment, OnePod) and bool(increment.size),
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


def _record(worst: dict[tuple[str, str], _Worst], measure: str, situation: _Situation, capacity: Room) -> Room:
    """Add *capacity* to *worst* and return it, capped by the current headroom where a gain is only apparent.

    A node failure may free capacity by preempting large pods, but copies have to fit before it happens. Nor is it a
    gain if the scheduler happens to choose the node to which a volume is attached.
    """
    if situation.name != "now":
        current = worst[measure, "now"].room
        if capacity.fits > current.fits and (situation.lost or current.is_unattached):
            capacity = current
    worst.setdefault((measure, situation.name), _Worst()).take(situation, capacity)
    return capacity


def _nouns(increment: Increment) -> tuple[str, str]:
    """Return the singular and plural name of one copy, such as ``replica of Deployment shop/web``."""
    if isinstance(increment, OnePod) and increment.size:
        return f"pod {increment.size}", f"pods {increment.size}"
    if isinstance(increment, Tenant):
        return f"copy of {increment.name}", f"copies of {increment.name}"
    noun, link = ("replica", "of") if isinstance(increment, OneReplica) else ("pod", "like")
    return f"{noun} {link} {increment.name}", f"{noun}s {link} {increment.name}"


def situations(
    state: ClusterState,
    increment: Increment,
    measures: Sequence[ResourceMeasure],
    search: Search,
    *,
    at_peak: Peak,
    losses: Sequence[NodeLosses],
) -> Iterator[_Situation]:
    """Yield the capacity by each measure now, at peak, and after each failure in *losses* that leaves scheduling
    intact.

    Quotas are not rechecked after a failure, because replacement pods use the same quota as the pods they replace.
    """
    count_only = replace(search, by_node=False)  # only the current result by requests shows where copies go
    grown = increment.at_peak() if isinstance(increment, Tenant) else increment
    for name, variant, copy_unit, pending in (
        ("now", state, increment, 0),
        ("peak", at_peak.state, grown, at_peak.pending),
    ):
        capacities = [
            room(variant, copy_unit, measure, search if (name, measure) == ("now", REQUESTS) else count_only)
            for measure in measures
        ]
        by_quota = admitted(variant, copy_unit, most=search.most) if search.quotas else None
        yield _Situation(name=name, rooms=capacities, pending=pending, let_in=by_quota)
    yield from _after_each_loss(state, increment, measures, search=count_only, losses=losses)


def _with_percentile_requests(
    state: ClusterState, increment: Increment, model: Model, *, search: Search, losses: Sequence[NodeLosses]
) -> Iterator[_Situation]:
    """Yield the capacity now and after each failure in *losses*, with all pods requesting their p95 usage."""
    resized_state, measure, pending = resized(state, model, search.profile)
    count_only = replace(search, by_node=False)
    yield _Situation(name="now", rooms=[room(resized_state, increment, measure, count_only)], pending=pending)
    for situation in _after_each_loss(resized_state, increment, [measure], search=count_only, losses=losses):
        yield replace(situation, pending=situation.pending + pending)


def _with_preemption(
    state: ClusterState, increment: Increment, *, search: Search, losses: Sequence[NodeLosses]
) -> Iterator[_Situation]:
    """Yield the headroom now and after each of *losses* if the copies preempt every pod that they may."""
    if (cleared := evict_preemptible_pods(state, increment, search.profile)) is None:
        return
    count_only = replace(search, by_node=False)
    now = room(cleared, increment, REQUESTS, count_only)
    if not now.is_unattached:  # free capacity does not attach a volume
        yield _Situation(name="now", rooms=[now])
        yield from _after_each_loss(cleared, increment, [REQUESTS], search=count_only, losses=losses)


def _after_each_loss(
    state: ClusterState,
    increment: Increment,
    measures: Sequence[ResourceMeasure],
    *,
    search: Search,
    losses: Sequence[NodeLosses],
) -> Iterator[_Situation]:
    """Yield the capacity by each measure after each failure in *losses* that leaves scheduling intact."""
    names = {failed_nodes: cases.name for cases in losses for failed_nodes in cases.scheduling}
    capacities = RoomsAfterLosses(state, increment, measures, search)

    def evaluate(failed_nodes: Nodes) -> _Situation:
        rescheduled = simulate_rescheduling(state, failed_nodes, search.profile)
        unplaced = (decision.pod for decision in rescheduled.pending)
        return _Situation(
            name=names[failed_nodes],
            rooms=capacities.after(rescheduled),
            lost=failed_nodes,
            pending=len(rescheduled.pending),
            pinned=sum(is_pinned_to_nodes(rescheduled.state, pod, failed_nodes) for pod in unplaced),
        )

    yield from for_each_loss(evaluate, list(names))


def _warn_of_quota(state: ClusterState, increment: Increment, search: Search) -> None:
    """Warn if so many plain pods fit that checking a large quota for each will be slow."""
    fits = room(state, increment, REQUESTS, replace(search, quotas=False)).fits
    if fits * ADMITTED_POD_S >= LONG_S and (by_quota := admitted(state, increment)) is not None and by_quota.limited:
        warn_of_cost(f"checking quotas for up to {fits:,} copies", fits * ADMITTED_POD_S)


def _fits_table(
    state: ClusterState, worst: Mapping[tuple[str, str], _Worst], losses: Sequence[NodeLosses], *, has_p95: bool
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
                row |= _after_losses(state, row, by_situation[situation])
            if measure in (USAGE, P95) and (measure, "now") not in worst:
                row |= {"fits": None, "worst_loss": "", "binds": "", "pending": rows[-1]["pending"]}
            rows.append({"counting": measure, "situation": situation, **row})
    return FITS.table(rows)


def _fits_row(state: ClusterState, outcome: _Worst | None) -> dict[str, Any]:
    """Build the cells of a ``FITS`` row, assuming that scheduling works. *outcome* is None if nothing was computed."""
    worst = outcome or _Worst()
    denial = worst.room.denial
    quota = denial.exceeded_quota if denial else ""
    row = {
        "fits": worst.room.fits if outcome else None,
        "limited": worst.room.limited,
        "worst_loss": "any" if worst.asked > 1 and worst.room.fits == worst.most else _names(state, worst.lost),
        "pending": worst.pending,
        "binds": worst.room.binds,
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


def _after_losses(state: ClusterState, row: Mapping[str, Any], failures: NodeLosses) -> dict[str, Any]:
    """Return the cells to add to the N-1 or N-2 *row* for its *failures*.

    If one of them takes down the control plane or a webhook, no copy fits and the row's result moves to ``other_…``.
    """
    counts = {
        "losses_asked": len(failures.scheduling) + len(failures.stopping) + len(failures.refusing),
        "losses": math.comb(int(np.count_nonzero(state.node_exists)), failures.size),
        "losses_of_control_plane": len(failures.stopping),
        "losses_of_webhooks": len(failures.refusing),
    }
    if not failures.why:
        return counts
    return counts | {
        "fits": 0,
        "limited": False,
        "worst_loss": _names(state, (failures.stopping or failures.refusing)[0]),
        "binds": failures.why,
        "quota": "",
        "quota_resources": "",
        "other_fits": row["fits"],
        "other_worst_loss": row["worst_loss"],
        "other_binds": f"quota {row['quota']}: {row['quota_resources']}" if row["quota"] else row["binds"],
    }


def _names(state: ClusterState, nodes: tuple[int, ...]) -> str:
    return ", ".join(state.nodes[node].name for node in nodes)


def _node_table(state: ClusterState, measures: Sequence[ResourceMeasure], now: Room, model: Model) -> Table:
    """Build the table of free capacity per node by each measure, in millicores and bytes.

    Capacity by usage is None for a node on which no pod has known usage. *now* is the current capacity by requests.
    """
    bound = state.pod_active & (state.pod_node != PENDING)
    unknown = set(state.pod_node[bound].tolist()) - set(
        state.pod_node[bound & has_pod_usage(state, model.usage)].tolist()
    )
    free_amounts = {measure.name: free(state, measure) for measure in measures}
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
        row["binds"] = "; ".join(map(str, now.against(node)))
        rows.append(row)
    return FREE_ON_NODES.table(rows)


def _domain_table(state: ClusterState, now: Room, label: str) -> Table:
    """Build the table of free capacity and new pods per value of the node *label* (by default the zone or region)."""
    label = label or next((key for key in DOMAIN_LABELS if any(key in node.labels for node in state.nodes)), "")
    if label and not any(label in node.labels for node in state.nodes):
        raise no_label(Argument("by"), label, state.nodes)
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
