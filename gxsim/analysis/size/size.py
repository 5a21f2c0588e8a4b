"""Find the cheapest nodes to add for a set of workloads, or the existing nodes that can be removed."""

import math
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from operator import is_
from pathlib import Path

import numpy as np

from gxsim.analysis.binpacking.groups import Waiting, waiting_in
from gxsim.analysis.binpacking.kinds import Survive, tied_pods
from gxsim.analysis.binpacking.patterns import Floats
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning, refused_pods
from gxsim.analysis.core.reschedule import belongs_to_node, pods_on
from gxsim.analysis.core.result import Answer
from gxsim.analysis.drain.left_on_nodes import running_jobs
from gxsim.analysis.edits.edited import edited_cluster
from gxsim.analysis.edits.edits import edits, notes_on_growth
from gxsim.analysis.edits.revisions import Revision, changed_case
from gxsim.analysis.headroom.headroom import without_stranded
from gxsim.analysis.placement.cost import COST
from gxsim.analysis.placement.image_places import notes_on_images
from gxsim.analysis.placement.place import TO_AN_END, Placed, place_case
from gxsim.analysis.placement.replacements import refused_replacements
from gxsim.analysis.placement.unschedulable import who_refuses
from gxsim.analysis.size.feasibility import Shortage, is_pinned_to_nodes, losses_of, shortage_of, unattached_pods
from gxsim.analysis.size.fewer_nodes import Removal, removal
from gxsim.analysis.size.levels import LEVELS, RESILIENCE, Rows, level_row, unreached_row
from gxsim.analysis.size.limit import LOSS, Fewer, Limit, nodes_left
from gxsim.analysis.size.mix_search import Counts, Findings, MixSearch
from gxsim.analysis.size.pools import Pool, Pools, pools_of, shapes_with, with_network_disks, without_nodes
from gxsim.analysis.size.repacking import unbound
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import PENDING, ClusterState, workload_of
from gxsim.kube.state.usage import Overuse, overuse
from gxsim.loader.case import Case
from gxsim.loader.files.fields import items_of
from gxsim.loader.nodes.node_shape import DEFAULTS, written_fields
from gxsim.loader.nodes.prices import HOURS_PER_MONTH, Price, checked_price, in_one_currency, per_month
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NO_EFFECT, UNKNOWN, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import WITH_REPLICAS
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.progress import PLACE, SIMULATE, step
from gxsim.util.units import counted, listed

SCHEDULED, PACKED, NEXT, REMOVED = "scheduler", "packing", "next best", "remove"
REMOVED_IF_PACKED = "remove if packed"
NO_PREEMPTION = Note(
    category=ASSUMED, subject="additional replicas", reason="they wait for new nodes and do not preempt"
)
NO_ZONE = "no node and no shape has a zone"
MIXES = TableSchema(
    "mixes",
    "The nodes to add or to remove, by shape and zone",
    (
        Column(
            "plan",
            str,
            "scheduler: kube-scheduler places every pod; packing: cheaper, if pods are packed; next best; remove; "
            "remove if packed",
            "Plan",
        ),
        Column("shape", str, "Machine type, name or CPU of the shape; for remove the name of the node", "Shape"),
        Column("zone", str, "Its zone; empty: it has none", "Zone"),
        Column("nodes", int, "How many", "Nodes"),
        Column("cpu_milli", int, "Allocatable CPU of each", "CPU"),
        Column("memory_bytes", int, "Allocatable memory of each", "Memory"),
        COST["cost_per_month"],
        COST["currency"],
        Column("option", str, "The flag that applies it in place and whatif", "Option"),
    ),
    given_by=("gxsim size",),
)
PACKING = TableSchema(
    "packing",
    "Where each pod runs in the plan packing, or remove if packed; the filters of the scheduler have passed each",
    (Column("pod", str, "Namespace and name of the pod", "Pod"), Column("node", str, "Its node", "Node")),
    given_by=("gxsim size",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Sizing(Answer):
    """The result of ``size``.

    Attributes
    ----------
    mixes : Table
        The nodes to add or remove in each plan.
    state : ClusterState or None
        The cluster with the recommended nodes. None if no set of nodes is enough.
    present : int
        Number of nodes in the input.
    is_priced : bool
        Whether costs are prices per hour. Otherwise they are node counts.
    bound, most_saved : float
        Lower bound on the cost of the nodes to add, and upper bound on the savings of a removal.
    shortage : Shortage or None
        The pods that the scheduler leaves Pending on the packing's nodes, with one more node removed, or at best.
    limit : SizeLimit or None
        Why fewer nodes are not enough.
    resilience, levels
        With ``resilience=True``, a table with one row per failure, and the full result for each row by its name.
    """

    mixes: Table
    packing: Table
    beginning: Beginning
    survive: Survive
    present: int
    state: ClusterState | None = None
    is_priced: bool = False
    price_dates: tuple[str, ...] = ()
    bound: float = 0.0
    most_saved: float | None = None
    is_enough: bool = False  # whether the existing nodes are enough
    is_at_most: bool = False  # whether a shape has reached its max and is still not enough
    fits_no_node: bool = False  # whether the pods of the shortage do not even fit on an empty node
    shortage: Shortage | None = None
    is_interrupted: bool = False
    limit: Limit | None = None
    overuse: Overuse | None = None  # on the recommended nodes
    refusal: str = ""  # why no further node can be removed, if the cause is not a shortage
    interrupted_jobs: tuple[str, ...] = ()  # Jobs with a running pod on a node that can be removed
    grown: tuple[int, int] | None = None  # all replicas, before and after growth
    keeps_room: bool = False  # whether the bound reserves capacity for some of the ``waiting_pods``
    not_replaced: Mapping[str, str] = field(default_factory=dict)  # why replacement pods are rejected, by workload
    is_loss_asked: bool = False  # if False, ``survive`` is only the default N-1 margin for removals
    resilience: Table | None = None
    levels: Mapping[str, "Sizing"] = field(default_factory=dict, repr=False)

    @property
    def passed(self) -> bool:
        """Whether nodes were found on which every pod is admitted, is scheduled and can attach its volumes."""
        is_rejected = len(self.beginning.refused) or (self.is_loss_asked and self.not_replaced)
        return self.state is not None and not is_rejected and not self.unattached

    @property
    def unattached(self) -> list[str]:
        """The workload of each scheduled pod that cannot start because its volume is attached to another node."""
        state = self.state
        return [workload_of(state, pod) for pod in unattached_pods(state)] if state else []

    @property
    def is_proven(self) -> bool:
        """Whether it is proven that no packing fits on cheaper nodes than the recommended ones."""
        if self.is_enough:
            return self.most_saved is not None and is_at(self.cost_of(REMOVED), self.most_saved)
        return self.state is not None and is_at(self.cost_of(SCHEDULED), self.bound)

    @property
    def waiting_pods(self) -> list[str]:
        """The pods that cannot leave a failed node: they are bare, have a volume there, or select it by name."""
        if (state := self.state) is None:
            return []
        displaced = (
            (pod, *failure) for failure in losses_of(state, self.survive) for pod in pods_on(state, failure[0])
        )
        pods = {pod for pod, nodes, zone in displaced if is_pinned_to_nodes(state, pod, nodes, is_zone=bool(zone))}
        return sorted(state.pod_key(pod) for pod in pods if not belongs_to_node(state, pod))

    def rows_of(self, plan: str) -> Rows:
        """Return the rows of ``mixes`` that belong to *plan*."""
        return [row for row in self.mixes.rows() if row["plan"] == plan]

    def cost_of(self, plan: str) -> float:
        """Return the cost of the nodes of *plan*: per hour if ``is_priced``, otherwise as a node count."""
        costs = (
            row["cost_per_month"] / HOURS_PER_MONTH if self.is_priced else row["nodes"] for row in self.rows_of(plan)
        )
        return float(sum(costs))


def is_at(cost: float, bound: float) -> bool:
    """Return True if *cost* equals *bound* within rounding error."""
    return math.isclose(cost, bound, rel_tol=1e-5, abs_tol=1e-6)


@collector_paused()
def size(
    paths: Input,
    shapes: str | Sequence[str] = (),
    *,
    shapes_file: str | Path | None = None,
    survive: str | Sequence[str] = (),
    growth: str | Sequence[str] = (),
    scale: str | Sequence[str] = (),
    max_replicas: bool = False,
    new_nodes: bool = False,
    resilience: bool = False,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Sizing:
    """Find the cheapest nodes on which the scheduler places every pod.

    If the input's nodes are enough, find those that can be removed instead. If prices are missing or in different
    currencies, the number of nodes is minimised.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    shapes : str or sequence of str, optional
        Machine types or node shapes to choose from, optionally with ``price``, ``zone`` and ``max``. Defaults to the
        most common shapes in the cluster.
    shapes_file : path, optional
        CSV file of further machine types.
    survive : str or sequence of str, optional
        Failure after which every pod must still fit: ``"node"``, ``"node=2"`` or ``"zone"``.
    growth, scale : str or sequence of str, optional
        Change replica counts first, like ``grow`` and ``scale`` in ``whatif``.
    max_replicas : bool, default False
        Scale every HPA to its maxReplicas first.
    new_nodes : bool, default False
        Plan a new cluster, without the input's nodes.
    resilience : bool, default False
        Add the ``resilience`` table and its plot: the cost of surviving no failure, one node, two nodes and a zone.
    node_shapes, scheduler, variables, strict : optional
        See ``place``.

    Returns
    -------
    Sizing
        The nodes to add or remove, their cost, and what limits the result.

    Raises
    ------
    ScenarioError
        If the input is invalid, or has neither nodes nor shapes.

    Examples
    --------
    >>> result = gxsim.size("shop.yaml", "m5.xlarge", new_nodes=True)
    >>> sum(row["nodes"] for row in result.rows_of("scheduler"))
    2
    >>> result.is_proven
    True
    """
    tolerance = _survive(items_of(survive))
    texts, notes = shapes_with(shapes_file, items_of(shapes)) if shapes_file else (items_of(shapes), [])
    case = _daemon_sets_first(case_of(paths, node_shapes, variables, scheduler, strict=strict))
    scaled = _changed(case, {"scale": items_of(scale)})
    grown = _changed(scaled, {"grow": items_of(growth)})
    changed = _changed(grown, {"scale": _at_maximum(case) if max_replicas else ()})
    notes += notes_on_growth(items_of(growth), changed.cluster)
    if case.cluster.nodes and changed is not case:
        notes.append(NO_PREEMPTION)
    case = _daemon_sets_first(changed)
    if not (texts or case.cluster.nodes):
        raise ScenarioError("size", "the input has no node; give a shape, such as ", Argument("shape", "m6i.xlarge"))
    if max_replicas and not case.cluster.autoscalers:
        reason = "the input has no HPA"
        notes.append(Note(category=NO_EFFECT, subject="scaling to maxReplicas", reason=reason, first=True))
    problem = _Question(replace(case, notes=(*case.notes, *notes)), texts, new_nodes=new_nodes)
    if (answer := problem.answer(tolerance)) is None:
        raise ScenarioError(Argument("survive", "zone"), f"{NO_ZONE}; give one, such as zone=a")
    answer = replace(answer, grown=_replicas_changed(scaled, grown), is_loss_asked=any(tolerance))
    return _with_levels(answer, problem) if resilience and not answer.is_interrupted else answer


class _Question:
    """Sizes one Case with the given *shapes* for different failures, sharing the work that they have in common."""

    def __init__(self, case: Case, shapes: Sequence[str], *, new_nodes: bool):
        self._case, self._shapes, self._new_nodes = case, shapes, new_nodes
        self._markets: dict[tuple[str, ...], _Market] = {}

    def answer(self, tolerance: Survive) -> Sizing | None:
        """Return the sizing that survives *tolerance*, or None if that is a zone failure and there are no zones."""
        case, needs_zones = self._case, tolerance.zone or _has_zone_rules(self._case)
        pools, notes = pools_of(self._shapes, case.cluster, needs_zones=needs_zones, keeps_nodes=not self._new_nodes)
        if tolerance.zone and not any(pool.zone for pool in pools):
            return None
        if (key := tuple(pool.shape for pool in pools)) not in self._markets:
            stuck = {
                pod.key
                for pod in case.cluster.pods
                if (pod.uid or pod.owner or pod.unschedulable) and not pod.node_name
            }
            case = self._without_nodes if self._new_nodes else case
            self._markets[key] = _Market(replace(case, notes=(*case.notes, *notes)), pools, stuck)
        return self._markets[key].answer(tolerance)

    @cached_property
    def _without_nodes(self) -> Case:
        """The Case without its nodes. Zonal PVs keep the zones that they get on the current nodes."""
        case = self._case
        has_disks = any(map(zone_of, case.cluster.nodes)) and _has_claims(case)
        return without_nodes(with_network_disks(case, place_case(case).state) if has_disks else case)


class _Market:
    """Sizes one Case with a fixed set of node *pools*. *stuck* names the pods that the snapshot shows as Pending."""

    def __init__(self, case: Case, pools: Sequence[Pool], stuck: Collection[str]):
        self._case, self._pools, self._stuck = case, Pools(case, pools), stuck
        self._probe, self._left_out, self._notes = _probe(self._pools, stuck)
        self._more: dict[Survive, Sizing] = {}
        self._fewer: dict[Survive, Sizing] = {}

    @step(SIMULATE, "numbers of nodes")
    def answer(self, tolerance: Survive) -> Sizing:
        """Return the nodes to remove if the existing ones survive *tolerance*, and otherwise the nodes to add.

        Removals always leave capacity for at least one node failure.
        """
        if self._pools.present and not shortage_of(self._present[1], self._case.profile, tolerance, self._left_out):
            answers, find, tolerance = self._fewer, self._to_remove, tolerance._replace(nodes=max(tolerance.nodes, 1))
        else:
            answers, find = self._more, self._to_add
        if tolerance not in answers:
            answer = find(tolerance, [*self._notes, *_nodes_without_zone(self._case, tolerance)])
            overused = overuse(answer.state, self._case.model.usage) if answer.state else None
            answers[tolerance] = replace(answer, overuse=overused, not_replaced=_not_replaced(answer.state))
        return answers[tolerance]

    @cached_property
    def _present(self) -> tuple[Placed, ClusterState]:
        """The placement on the existing nodes, and its state once the pods of NotReady nodes are rescheduled."""
        placed = place_case(self._pools.case([0] * len(self._pools.pools)))
        return placed, without_stranded(placed.state, self._case.profile)

    def _to_remove(self, tolerance: Survive, notes: list[Note]) -> Sizing:
        """Find the existing nodes that can be removed while *tolerance* is still survived."""
        case, (placed, state) = self._case, self._present
        nodes, assumed = in_one_currency(case.cluster.nodes)
        costs, prices = _costs(nodes, notes := [*notes, *assumed])
        with_disks = with_network_disks(case, state)
        probe = self._probe if with_disks is case else _probe(Pools(with_disks, self._pools.pools), self._stuck)[0]
        plan = removal(case, state, probe, costs=costs, survive=tolerance, left_out=self._left_out)
        finder = Fewer(plan.state, case.profile, tolerance, self._left_out)
        limit = finder.limit_of(plan.shortage) if plan.shortage else finder.limit_of_rest(case.model)
        if plan.bound is None and limit and limit.kind == LOSS:  # a single node, and no failure was requested
            limit = None
        answer = _with_fewer(plan, nodes, tolerance, _beginning(placed, notes).with_change(state, plan.state), prices)
        jobs = set[str]().union(*running_jobs(state, [nodes[node].name for node in plan.nodes]).values())
        return replace(answer, limit=limit, interrupted_jobs=tuple(sorted(jobs)), refusal=plan.refusal)

    def _to_add(self, tolerance: Survive, notes: list[Note]) -> Sizing:
        """Find the cheapest nodes to add so that *tolerance* is survived."""
        costs, prices = _costs([pool.node for pool in self._pools.pools], notes)
        result = MixSearch(self._pools, self._probe, costs=costs, survive=tolerance, left_out=self._left_out).findings()
        notes += _notes_on_disks(self._pools.pools, self._probe)
        answer = _with_more(result, self._pools, tolerance, notes, prices)
        if answer.state is None or result.scheduled is None or result.is_interrupted:
            return answer
        finder = Fewer(answer.state, self._case.profile, tolerance, self._left_out)
        has_other_shapes = any(
            packed and not scheduled for packed, scheduled in zip(result.packed or (), result.scheduled, strict=False)
        )
        shortage = None if has_other_shapes else result.shortage
        limit = finder.limit_of(shortage) if shortage else finder.limit_of_mix(self._pools, result.scheduled)
        probe, waiting = self._probe, set(answer.waiting_pods)
        unpinned = (group for group in probe.groups if not tied_pods(probe.state, group, to_zone=tolerance.zone))
        reserves_capacity = result.bound > 0 and any(
            probe.state.pod_key(pod) in waiting for group in unpinned for pod in group.pods
        )
        return replace(answer, limit=limit, keeps_room=reserves_capacity)


def _not_replaced(state: ClusterState | None) -> dict[str, str]:
    """Return why admission would reject the replacement pods of each affected workload."""
    if state is None:
        return {}
    denials = ((pod, denial) for pod, denial in refused_replacements(state).items() if not belongs_to_node(state, pod))
    return dict(sorted((workload_of(state, pod), str(who_refuses(denial))) for pod, denial in denials))


def _notes_on_disks(pools: Sequence[Pool], probe: Waiting) -> list[Note]:
    """Return a note on the default disk size if pods request ephemeral storage and a shape has no ``storage``."""
    is_requested = any(group.template.requests.get("ephemeral-storage") for group in probe.groups)
    if not (
        is_requested and any(not pool.like and "storage" not in dict(written_fields(pool.shape)) for pool in pools)
    ):
        return []
    reason = f"{DEFAULTS['storage']}; set storage= in a shape"
    return [Note(category=ASSUMED, subject="disks of new nodes", reason=reason, first=True)]


def _with_levels(answer: Sizing, problem: _Question) -> Sizing:
    """Add the ``resilience`` table and its notes to *answer*. Ctrl-C keeps the rows computed so far."""
    levels, rows, is_interrupted = dict[str, Sizing](), list[dict[str, object]](), False
    for name, tolerance in LEVELS.items():
        try:
            level = None if is_interrupted else problem.answer(tolerance)
        except KeyboardInterrupt:
            level, is_interrupted = None, True
        if level is None:
            rows.append(unreached_row(name, "the search was stopped" if is_interrupted else NO_ZONE))
        else:
            levels[name], is_interrupted = replace(level, is_loss_asked=any(tolerance)), level.is_interrupted
            rows.append(_level_row(name, level))
    notes = dict.fromkeys(note for level in levels.values() for note in level.notes if note not in answer.notes)
    return replace(
        answer,
        beginning=answer.beginning.with_notes([note for note in notes if note.first]),
        price_dates=tuple(sorted({date for sizing in (answer, *levels.values()) for date in sizing.price_dates})),
        is_interrupted=is_interrupted,
        resilience=RESILIENCE.table(rows),
        levels=levels,
    )


def _level_row(name: str, level: Sizing) -> dict[str, object]:
    """Build the ``resilience`` row called *name* from the sizing *level*."""
    state, shortage, limit = level.state, level.shortage, level.limit
    if state is None:
        return unreached_row(name, _why_not(shortage) if shortage else "DaemonSet pods leave no capacity on any node")
    return level_row(
        name,
        [state.nodes[node] for node in np.flatnonzero(state.node_exists).tolist()],
        added=level.rows_of(SCHEDULED),
        removed=level.rows_of(REMOVED),
        proven=None if level.is_enough and level.most_saved is None else level.is_proven,
        limited_by=(limit.name or limit.kind) if limit else "",
    )


def _why_not(shortage: Shortage) -> str:
    why = f"{shortage.workload}: {shortage.reason or ''}" if nodes_left(shortage.state).any() else "no node is left"
    return f"without {shortage.lost}, {why}" if shortage.lost else why


def _nodes_without_zone(case: Case, tolerance: Survive) -> list[Note]:
    """Return a note on the nodes without a zone label, if a zone failure must be survived."""
    names = [node.name for node in case.cluster.nodes if tolerance.zone and not zone_of(node)]
    if not names:
        return []
    reason = f"no {ZONE} label, so they survive any zone failure: {listed(names, 3)}"
    return [Note(category=ASSUMED, subject=counted(len(names), "node"), reason=reason, first=True)]


def _survive(texts: Sequence[str]) -> Survive:
    survive = Survive()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", text.strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive


def _changed(case: Case, changes: Mapping[str, Sequence[str]]) -> Case:
    """Return *case* with the replica *changes* applied.

    They are rolled out without preemption if the case has nodes.
    """
    if not any(changes.values()):
        return case
    if case.cluster.nodes:
        without_preemption = replace(case, profile=replace(case.profile, preemption=False))
        return replace(changed_case(without_preemption, changes), profile=case.profile)
    first = Revision.first(case)
    documents = first.edited(edits(changes)).documents
    cluster = edited_cluster(case.cluster, first.documents, documents, model=case.model)
    notes = tuple(dict.fromkeys((*case.notes, *cluster.notes)))
    return replace(case, cluster=cluster, objects=tuple(documents), notes=notes)


def _at_maximum(case: Case) -> list[str]:
    """Return a ``scale`` argument that sets each active HPA's workload to its maxReplicas."""
    active = {workload.full_key for workload in case.cluster.workloads if workload.replicas}
    hpas = (hpa for hpa in case.cluster.autoscalers if hpa.target in active)
    return [f"{hpa.target[1]}/{hpa.target[0].lower()}/{hpa.target[2]}={hpa.most}" for hpa in hpas]


def _replicas_changed(old: Case, new: Case) -> tuple[int, int] | None:
    """Return the total replicas of all top-level workloads before and after, or None if they are equal."""

    def count(case: Case) -> int:
        replicated = (workload for workload in case.cluster.workloads if workload.kind in WITH_REPLICAS)
        return sum(workload.replicas for workload in replicated if workload.kind != "ReplicaSet" or not workload.owner)

    before, after = count(old), count(new)
    return None if before == after else (before, after)


def _daemon_sets_first(case: Case) -> Case:
    """Return *case* with its manifests' DaemonSets ordered first, because a new node gets their pods first."""
    given = case.cluster.workloads
    workloads = tuple(
        sorted(given, key=lambda workload: workload.kind != "DaemonSet" or workload.created_unix_s is not None)
    )
    if all(map(is_, workloads, given)):
        return case
    reason = "their pods are on each node first; place takes the manifests in their order"
    notes = tuple(dict.fromkeys((*case.notes, Note(category=ASSUMED, subject="DaemonSets", reason=reason))))
    return replace(case, cluster=replace(case.cluster, workloads=workloads), notes=notes)


def _has_claims(case: Case) -> bool:
    return bool(case.cluster.claims) or any(workload.claim_templates for workload in case.cluster.workloads)


def _has_zone_rules(case: Case) -> bool:
    """Return True if any pod has a required affinity, anti-affinity or spread constraint by zone."""
    templates = case.cluster.templates
    terms = (
        term
        for template in templates
        for term in (*template.pod_affinity.required, *template.pod_anti_affinity.required)
    )
    rules = (rule for template in templates for rule in template.topology_spread_constraints)
    hard = (rule for rule in rules if rule.when_unsatisfiable == "DoNotSchedule")
    return ZONE in {*(term.topology_key for term in terms), *(rule.topology_key for rule in hard)}


@step(PLACE)
def _probe(pools: Pools, stuck: Collection[str]) -> tuple[Waiting, frozenset[str], list[Note]]:
    """Build the packing problem for the existing nodes plus one node of each pool.

    Also return the names of the pods that new nodes cannot help, and a note on them. Such a pod has a scheduling gate,
    belongs to an existing node, or is *stuck* in the snapshot and fits on no empty node. Raises ScenarioError if no pod
    is left.
    """
    case = pools.case([1] * len(pools.pools))
    state = unbound(case)
    is_on_existing_node = state.pod_ordinal < pools.present
    rows = [pod for pod in state.pending_pods() if belongs_to_node(state, pod) and is_on_existing_node[pod]]
    rows += [pod for pod in state.pending_pods() if state.templates[state.pod_template[pod]].scheduling_gates]
    problem = waiting_in(state, case.profile)
    hopeless = (pod for group in problem.groups if not group.allowed.any() for pod in group.pods)
    rows += [pod for pod in hopeless if state.pod_key(pod) in stuck]
    names = sorted(set(map(state.pod_key, rows)))
    groups = (group._replace(pods=[pod for pod in group.pods if pod not in rows]) for group in problem.groups)
    groups = (group for group in groups if group.pods)
    problem = problem._replace(groups=[group for group in groups if not belongs_to_node(state, group.pods[0])])
    for pod in (pod for pod in state.pending_pods() if belongs_to_node(state, pod) and not is_on_existing_node[pod]):
        for group in problem.groups:  # a node is useless if its own DaemonSet pods do not fit
            group.allowed[state.pod_ordinal[pod]] = False
    if not problem.groups and (rejected := next(refused_pods(state).rows(), None)):
        raise ScenarioError(
            "size", f"admission rejects all pods, such as those of {rejected['workload']}: {rejected['why']}"
        )
    if not problem.groups:
        raise ScenarioError("size", "the input has no pods that could run on other nodes; give manifests or a snapshot")
    subject, reason = counted(len(names), "pod"), f"these nodes would not help: {listed(names, 3)}"
    notes = [Note(category=LEFT_OUT, subject=subject, reason=reason, first=True)] if names else []
    return problem, frozenset(names), notes


def _costs(nodes: Sequence[Node], notes: list[Note]) -> tuple[Floats, list[Price]]:
    """Return the hourly cost of each of *nodes*, and their prices.

    If the prices cannot be compared, return a cost of 1 for each node and no prices, and append the reason to *notes*.
    """
    prices = [*map(checked_price, nodes)]
    known = [price for price in prices if price]
    if per_month(prices) is not None and any(price.per_hour for price in known):
        return np.array([price.per_hour for price in known]), known
    if known:
        why = "they are all 0" if per_month(prices) is not None else "they are in several currencies"
        why = why if len(known) == len(prices) else "some shapes have none"
        notes.append(
            Note(category=UNKNOWN, subject="prices", reason=f"{why}, so the node count is minimised", first=True)
        )
    return np.ones(len(nodes)), []


def _row(plan: str, node: Node, count: int, *, shape: str, option: str) -> dict[str, object]:
    """Build a ``mixes`` row for *count* nodes like *node*."""
    price = checked_price(node)
    cost = per_month([price])
    return {
        "plan": plan,
        "shape": shape,
        "zone": zone_of(node),
        "nodes": count,
        "cpu_milli": node.allocatable.get("cpu", 0),
        "memory_bytes": node.allocatable.get("memory", 0),
        "cost_per_month": None if cost is None else round(count * cost, 4),
        "currency": price.currency if price else "",
        "option": option,
    }


def _with_fewer(
    removal_plan: Removal, nodes: Sequence[Node], survive: Survive, beginning: Beginning, prices: Sequence[Price]
) -> Sizing:
    """Convert a *removal_plan* for the existing *nodes* into a Sizing."""
    plans = ((REMOVED, removal_plan.nodes), (REMOVED_IF_PACKED, removal_plan.packed))
    chosen = ((plan, nodes[row]) for plan, rows in plans for row in rows)
    return Sizing(
        mixes=MIXES.table(
            _row(plan, node, 1, shape=node.name, option=f"--remove-node {node.name}") for plan, node in chosen
        ),
        packing=_packing_table(removal_plan.packing),
        beginning=beginning,
        survive=survive,
        present=len(nodes),
        state=removal_plan.state,
        is_priced=bool(prices),
        price_dates=_dates(nodes if prices else [nodes[row] for row in (*removal_plan.nodes, *removal_plan.packed)]),
        most_saved=removal_plan.bound,
        is_enough=True,
        shortage=removal_plan.shortage,
        is_interrupted=removal_plan.is_interrupted,
    )


def _with_more(result: Findings, pools: Pools, survive: Survive, notes: list[Note], prices: Sequence[Price]) -> Sizing:
    """Convert the *result* of a search for nodes to add into a Sizing."""

    def rows(plan: str, counts: Counts | None) -> list[dict[str, object]]:
        chosen: list[tuple[Pool, int]] = [*zip(pools.pools, counts, strict=True)] if counts else []
        option = "--add-node" if pools.present else "--node-shape"
        return [
            _row(plan, pool.node, count, shape=pool.label, option=f"{option} {pool.shape},count={count}")
            for pool, count in sorted(chosen, key=lambda entry: -entry[1])
            if count
        ]

    placed = result.placed or place_case(pools.case(result.largest or [1] * len(pools.pools)))
    tried = zip(pools.pools, result.largest or (), strict=False)
    has_nodes = result.shortage is None or bool(
        nodes_left(result.shortage.state).any()
    )  # otherwise max is not the cause
    return Sizing(
        mixes=MIXES.table(
            [*rows(SCHEDULED, result.scheduled), *rows(PACKED, result.packed), *rows(NEXT, result.runner_up)]
        ),
        packing=_packing_table(result.packing),
        beginning=_beginning(placed, notes),
        survive=survive,
        present=pools.present,
        state=without_stranded(placed.state, placed.case.profile) if result.scheduled else None,
        is_priced=bool(prices),
        price_dates=_dates(pool.node for pool in pools.pools),
        bound=result.bound,
        shortage=result.shortage,
        is_at_most=has_nodes and any(count == pool.most for pool, count in tried),
        is_interrupted=result.is_interrupted,
        fits_no_node=result.fits_no_node,
    )


def _packing_table(packing: ClusterState | None) -> Table:
    bound = np.flatnonzero(packing.pod_active & (packing.pod_node != PENDING)).tolist() if packing else []
    places = sorted((packing.pod_key(pod), packing.nodes[packing.pod_node[pod]].name) for pod in bound if packing)
    return PACKING.table({"pod": pod, "node": node} for pod, node in places)


def _beginning(placed: Placed, notes: Sequence[Note]) -> Beginning:
    """Return the initial placement of *placed* with *notes*, plus notes on idle Jobs and node-local images."""
    running = {workload_of(placed.state, pod) for pod in np.flatnonzero(placed.state.pod_active).tolist()}
    jobs = (
        workload for workload in placed.case.cluster.workloads if workload.kind in TO_AN_END and not workload.finished
    )
    names = sorted({workload.key for workload in jobs if workload.owner is None} - running)
    reason = f"not running now: {listed(names, 3)}"
    job_notes = [Note(category=LEFT_OUT, subject="Jobs and CronJobs", reason=reason, first=True)] if names else []
    beginning = placed.beginning.with_external_controllers(placed.state, ())
    return beginning.with_notes([*notes, *job_notes, *notes_on_images(placed.state)])


def _dates(nodes: Iterable[Node]) -> tuple[str, ...]:
    """Return the distinct dates of the list prices of *nodes*."""
    return tuple(sorted({price.listed for price in map(checked_price, nodes) if price} - {""}))
