"""How many more fit: of a pod, a workload or a tenant; now, at peak, and with one or two nodes less."""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.core.arguments import no_label, takes_case
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.missing_kinds import with_missing_kinds
from gxsim.analysis.core.new_volumes import notes_on_new_volumes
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
    """``fits``: copies by counting and situation, the worst loss of each; ``nodes``: what is left on each node.

    ``domains`` (label given or found) and ``shapes`` say where they go, and which nodes would make room.
    ``autoscalers`` has how many of their replicas fit at peak, ``requests`` what workloads request and use.
    ``beginning`` is that of the cluster that was asked; ``usage`` says of how many of its pods the usage is known.
    ``nouns`` name one copy and several in a sentence. ``p95`` says of how many pods the 95th percentile is known;
    it is None unless the question was by usage.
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
    violations: Mapping[str, tuple[Violation, ...]] = field(default_factory=dict)  # by node, against the next copy
    candidate_nodes: frozenset[str] = frozenset()  # not excluded by a taint, a cordon or node affinity


@dataclass(frozen=True, slots=True, kw_only=True)
class _Situation:
    """The ``rooms`` by each counting in one state: without the nodes ``lost``, where ``pending`` pods find no place.

    ``let_in`` is what quotas admit, where they see the copies.
    """

    name: str
    rooms: Sequence[Room]
    lost: Nodes = ()
    pending: int = 0
    let_in: Room | None = None


@dataclass(slots=True)
class _Worst:
    """The worst answer by one counting in one kind of situation, and most pods pending in any such situation.

    ``is_unknown``: in one of them the answer depends on the size of a disk that is not known.
    """

    room: Room = field(
        default_factory=lambda: Room(fits=-1, by_node=np.zeros(0, np.int64), codes=np.zeros(0, np.int64))
    )
    lost: tuple[int, ...] = ()
    pending: int = 0
    asked: int = 0
    most: int = 0
    is_unknown: bool = False

    def take(self, situation: _Situation, answer: Room) -> None:
        self.asked += 1
        self.pending = max(self.pending, situation.pending)
        self.most = max(self.most, answer.fits)
        if self.room.fits < 0 or answer.fits < self.room.fits:
            self.room, self.lost = answer, situation.lost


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
    """How many more fit into the cluster at *paths*: manifests, or one scenario, which starts as it says.

    One of *podspec* (a manifest), *workload* (``[namespace/][kind/]name``), *mix* (manifests of a tenant) and *tenant*
    (namespaces of the cluster) says what; without, it is a pod of the median size, that of *namespace* and within its
    quotas if one is given. Manifests are admitted as that cluster admits new objects. *buy* are machine types or shapes
    of a further node to compare. *by* is a node label to tell domains apart by; *scheduler* and *variables* are as for
    ``place``, as is ``case``, another name of *paths*. *usage* answers by what pods use, and adds the counting ``p95``:
    what fits if they requested the 95th percentile of that. Raises ScenarioError.
    """
    is_loaded = isinstance(paths, Case)  # variables and strict are then those of the manifests asked for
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
        objects, size = own_tenant(placed, items_of(tenant))
        objects, of_classes = with_lacking_classes(objects, placed.state.cluster)
        notes = (*notes, size, *of_classes)
        if of_classes:
            cluster = replace(case.cluster, storage_classes=(*classes, *objects.storage_classes))
            placed = place(replace(case, cluster=cluster, notes=tuple(one for one in case.notes if one != NO_CLASS)))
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
    started = with_missing_kinds(placed.beginning, placed.state, at_peak=True)
    started = started.with_external_controllers(placed.state, ())
    if stranded := _stranded_pods(placed.state):
        nodes = listed([placed.state.nodes[node].name for node in _nodes_of(placed.state, stranded)])
        subject = f"{counted(len(stranded), 'pod')} of {nodes}"
        reason = "not Ready; rescheduled first"
        notes = (*notes, Note(category=ASSUMED, subject=subject, reason=reason, first=True))
    return replace(answer, beginning=started.with_notes((*notes, *new_volumes, *notes_on_images(with_copy))))


def without_stranded(state: ClusterState, profile: Profile) -> ClusterState:
    """*state* once the pods of nodes that are not Ready are made anew on the others."""
    stranded = _stranded_pods(state)
    return (
        simulate_rescheduling(state, _nodes_of(state, stranded), profile, moving=stranded).state if stranded else state
    )


def _stranded_pods(state: ClusterState) -> list[int]:
    """The pods of nodes that are not Ready which will be evicted and made anew."""
    away = np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()
    return [pod for pod in pods_on(state, away) if is_reschedulable(state, pod, away)]


def _nodes_of(state: ClusterState, pods: list[int]) -> list[int]:
    return sorted(set(state.pod_node[pods].tolist()))


def _with_copy(state: ClusterState, increment: Increment) -> ClusterState:
    """*state* with the claims of one more copy, as far as quotas let them in."""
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
    """Ask for *increment* in every situation and by every counting, and with each of the *offers* as a further node.

    *usage* adds the counting ``p95``. Raises ScenarioError for a *label* no node has.
    """
    model = model or Model()
    state = without_stranded(state, search.profile)
    measures, profile, at_peak = resource_measures(model), search.profile, peak(state, search.profile)
    worst: dict[tuple[str, str], _Worst] = {}
    single = plain_pod(increment, profile)
    if single is not None and search.quotas and Admission(state).quotas.get(single.namespace):
        _warn_of_quota(state, increment, search)
    coverage = usage_coverage(state, model.usage)
    if coverage.is_unknown:  # requests would stand in for all of it
        measures = tuple(counting for counting in measures if counting.name != USAGE)
    losses = node_losses(state, model, WebhookLosses(state, model, increment, profile))
    sizeless = ~has_disk_size(state)
    for situation in situations(state, increment, measures, search, at_peak=at_peak, losses=losses):
        for counting, answer in zip(measures, situation.rooms, strict=True):
            recorded = _record(worst, counting.name, situation, answer)
            if counting.name == VOLUMES and recorded.lacks(state.resources[STORAGE], sizeless):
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
    requests = state.template_requests[state.pod_template[state.pod_active]][:, [CPU, MEMORY]]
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
    )


def _requested_share(state: ClusterState, model: Model, candidates: list[int]) -> RequestedShare:
    shares = state.requested[candidates].sum(axis=0) / np.maximum(state.allocatable[candidates].sum(axis=0), 1)
    resource = max((CPU, MEMORY), key=shares.__getitem__)
    excluded, nodes = set(np.flatnonzero(state.node_exists).tolist()).difference(candidates), ""
    if excluded:
        nodes = "worker" if excluded == set(control_plane_roles(state, model).nodes) else "schedulable"
    return RequestedShare(state.resources[resource], float(shares[resource]), nodes)


def _record(worst: dict[tuple[str, str], _Worst], counting: str, situation: _Situation, capacity: Room) -> Room:
    """Add *capacity* to *worst* and return it, capped by the current headroom where a gain is only apparent.

    A node failure may free capacity by preempting large pods, but copies have to fit before it happens. Nor is it a
    gain if the scheduler happens to choose the node to which a volume is attached.
    """
    if situation.name != "now":
        current = worst[counting, "now"].room
        if capacity.fits > current.fits and (situation.lost or current.is_unattached):
            capacity = current
    worst.setdefault((counting, situation.name), _Worst()).take(situation, capacity)
    return capacity


def _nouns(increment: Increment) -> tuple[str, str]:
    """``replica of Deployment shop/web`` and ``replicas of Deployment shop/web``."""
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
    """The room ``now``, at ``peak``, and after each of *losses* that leaves the scheduler.

    Quotas are the same after a loss: what is made anew takes the quota of what is gone.
    """
    counts = replace(search, by_node=False)  # where copies go is shown of those that fit now by requests alone
    grown = increment.at_peak() if isinstance(increment, Tenant) else increment
    for name, then, asked, pending in (("now", state, increment, 0), ("peak", at_peak.state, grown, at_peak.pending)):
        rooms = [
            room(then, asked, counting, search if (name, counting) == ("now", REQUESTS) else counts)
            for counting in measures
        ]
        let_in = admitted(then, asked, most=search.most) if search.quotas else None
        yield _Situation(name=name, rooms=rooms, pending=pending, let_in=let_in)
    yield from _after_each_loss(state, increment, measures, search=counts, losses=losses)


def _with_percentile_requests(
    state: ClusterState, increment: Increment, model: Model, *, search: Search, losses: Sequence[NodeLosses]
) -> Iterator[_Situation]:
    """The room ``now`` and after each of *losses*, once all pods request the 95th percentile of their usage."""
    then, counting, pending = resized(state, model, search.profile)
    counts = replace(search, by_node=False)
    yield _Situation(name="now", rooms=[room(then, increment, counting, counts)], pending=pending)
    for situation in _after_each_loss(then, increment, [counting], search=counts, losses=losses):
        yield replace(situation, pending=situation.pending + pending)


def _with_preemption(
    state: ClusterState, increment: Increment, *, search: Search, losses: Sequence[NodeLosses]
) -> Iterator[_Situation]:
    """Yield the headroom now and after each of *losses* if the copies preempt every pod that they may."""
    if (cleared := evict_preemptible_pods(state, increment, search.profile)) is None:
        return
    counts = replace(search, by_node=False)
    now = room(cleared, increment, REQUESTS, counts)
    if not now.is_unattached:  # free capacity does not attach a volume
        yield _Situation(name="now", rooms=[now])
        yield from _after_each_loss(cleared, increment, [REQUESTS], search=counts, losses=losses)


def _after_each_loss(
    state: ClusterState,
    increment: Increment,
    measures: Sequence[ResourceMeasure],
    *,
    search: Search,
    losses: Sequence[NodeLosses],
) -> Iterator[_Situation]:
    names = {lost: of_size.name for of_size in losses for lost in of_size.scheduling}
    after_losses = RoomsAfterLosses(state, increment, measures, search)

    def without(lost: Nodes) -> _Situation:
        loss = simulate_rescheduling(state, lost, search.profile)
        return _Situation(name=names[lost], rooms=after_losses.after(loss), lost=lost, pending=len(loss.pending))

    yield from for_each_loss(without, list(names))


def _warn_of_quota(state: ClusterState, increment: Increment, search: Search) -> None:
    """Warn where so many plain pods fit that asking a wide quota for each of them takes long."""
    fits = room(state, increment, REQUESTS, replace(search, quotas=False)).fits
    if fits * ADMITTED_POD_S >= LONG_S and (let_in := admitted(state, increment)) is not None and let_in.limited:
        warn_of_cost(f"checking quotas for up to {fits:,} copies", fits * ADMITTED_POD_S)


def _fits_table(
    state: ClusterState, worst: Mapping[tuple[str, str], _Worst], losses: Sequence[NodeLosses], *, has_p95: bool
) -> Table:
    by_situation = {of_size.name: of_size for of_size in losses}
    rows: list[dict[str, Any]] = []
    for situation in ("now", "peak", *by_situation):
        further = [QUOTA] * ((QUOTA, situation) in worst) + [P95] * (has_p95 and situation != "peak")
        if (PREEMPTION, situation) in worst:
            further.append(PREEMPTION)
        for counting in (*MEASURES, *further):
            row = _fits_row(state, worst.get((counting, situation)))
            if situation in by_situation:
                row |= _after_losses(state, row, by_situation[situation])
            if counting in (USAGE, P95) and (counting, "now") not in worst:
                row |= {"fits": None, "worst_loss": "", "binds": "", "pending": rows[-1]["pending"]}
            rows.append({"counting": counting, "situation": situation, **row})
    return FITS.table(rows)


def _fits_row(state: ClusterState, outcome: _Worst | None) -> dict[str, Any]:
    """The columns of a row of FITS where the scheduler works; *outcome* is None where nothing was asked."""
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


def _after_losses(state: ClusterState, row: Mapping[str, Any], losses: NodeLosses) -> dict[str, Any]:
    """The columns of *row* that count *losses*; where one takes the control plane or a webhook, no copy fits."""
    counts = {
        "losses_asked": len(losses.scheduling) + len(losses.stopping) + len(losses.refusing),
        "losses": math.comb(int(np.count_nonzero(state.node_exists)), losses.size),
        "losses_of_control_plane": len(losses.stopping),
        "losses_of_webhooks": len(losses.refusing),
    }
    if not losses.why:
        return counts
    return counts | {
        "fits": 0,
        "limited": False,
        "worst_loss": _names(state, (losses.stopping or losses.refusing)[0]),
        "binds": losses.why,
        "quota": "",
        "quota_resources": "",
        "other_fits": row["fits"],
        "other_worst_loss": row["worst_loss"],
        "other_binds": f"quota {row['quota']}: {row['quota_resources']}" if row["quota"] else row["binds"],
    }


def _names(state: ClusterState, nodes: tuple[int, ...]) -> str:
    return ", ".join(state.nodes[node].name for node in nodes)


def _node_table(state: ClusterState, measures: Sequence[ResourceMeasure], now: Room, model: Model) -> Table:
    """What is left on each node by every counting, in base units; by usage None where that of no pod there is known."""
    bound = state.pod_active & (state.pod_node != PENDING)
    unknown = set(state.pod_node[bound].tolist()) - set(
        state.pod_node[bound & has_pod_usage(state, model.usage)].tolist()
    )
    free_amounts = {counting.name: free(state, counting) for counting in measures}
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
    """Where the copies that fit now go, and what is left there before, by the values of a node label."""
    label = label or next((key for key in DOMAIN_LABELS if any(key in node.labels for node in state.nodes)), "")
    if label and not any(label in node.labels for node in state.nodes):
        raise no_label(Argument("by"), label, state.nodes)
    free_amounts = state.allocatable - state.requested
    rows = []
    for value in sorted({node.labels[label] for node in state.nodes if label in node.labels}):
        inside = np.array([node.labels.get(label) == value for node in state.nodes], bool) & state.node_exists
        free_there = free_amounts[inside].sum(axis=0)
        rows.append(
            {
                "label": label,
                "value": value,
                "nodes": int(inside.sum()),
                "pods": int(now.by_node[inside].sum()),
                "requests_cpu_milli": int(free_there[CPU]),
                "requests_memory_bytes": int(free_there[MEMORY]),
            }
        )
    return DOMAINS.table(rows)
