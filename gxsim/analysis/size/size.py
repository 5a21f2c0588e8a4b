"""Find the cheapest nodes to add for a set of workloads, or the existing nodes that can be removed."""

import math
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from operator import is_
from pathlib import Path

import numpy as np

from gxsim.analysis.binpacking.groups import PackingProblem, build_packing_problem
from gxsim.analysis.binpacking.kinds import FailureTolerance, is_pinned
from gxsim.analysis.binpacking.patterns import Floats
from gxsim.analysis.core.case import Input, resolve_case, without_autoscaling
from gxsim.analysis.core.input_summary import InputSummary, rejected_pods_table
from gxsim.analysis.core.pinned_pods import is_pinned_to_nodes
from gxsim.analysis.core.reschedule import belongs_to_node, pods_on_nodes
from gxsim.analysis.core.result import CommandResult
from gxsim.analysis.core.rollout import roll_out
from gxsim.analysis.drain.node_removal import find_running_jobs
from gxsim.analysis.edits.edits import notes_on_growth, parse_edits
from gxsim.analysis.edits.rebuild import build_edited_cluster
from gxsim.analysis.edits.revisions import Revision, apply_changes
from gxsim.analysis.headroom.headroom import reschedule_stranded_pods
from gxsim.analysis.placement.cost import COST
from gxsim.analysis.placement.local_images import notes_on_images
from gxsim.analysis.placement.place import BATCH_KINDS, Placed, place_case
from gxsim.analysis.placement.replacement_admission import find_rejected_replacements
from gxsim.analysis.placement.unschedulable import explain_denial
from gxsim.analysis.size.feasibility import (
    Shortage,
    enumerate_failures,
    find_shortage,
    find_unattached_pods,
)
from gxsim.analysis.size.limit import LOSS, LimitFinder, SizeLimit, surviving_nodes
from gxsim.analysis.size.mix_search import Counts, MixSearch, MixSearchResult
from gxsim.analysis.size.node_removal_search import RemovalPlan, plan_node_removal
from gxsim.analysis.size.pool_limits import POOL_LIMITS, PoolLimits
from gxsim.analysis.size.pools import NodePool, NodePools, build_pools, load_shapes, strip_nodes, with_network_disks
from gxsim.analysis.size.repacking import unbind_movable_pods
from gxsim.analysis.size.resilience_table import LEVELS, RESILIENCE, Rows, build_resilience_row, build_unreachable_row
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import PENDING, ClusterState, pod_workload_key
from gxsim.kube.state.usage import Overuse, find_worst_overuse
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.nodes.node_shape import DEFAULTS, split_shape
from gxsim.loader.nodes.prices import HOURS_PER_MONTH, Price, assume_common_currency, checked_price, monthly_cost
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NO_EFFECT, NOT_MODELLED, UNKNOWN, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import SCALABLE_KINDS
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
class Sizing(CommandResult):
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
    pool_limits : Table or None
        The limits of node pools that the cheapest plan breaks. The recommended plan keeps the upper limits. If none
        can, ``state`` is None. The table is None without node pools.
    resilience, levels
        With ``resilience=True``, a table with one row per failure, and the full result for each row by its name.
    """

    mixes: Table
    packing: Table
    beginning: InputSummary
    survive: FailureTolerance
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
    limit: SizeLimit | None = None
    overuse: Overuse | None = None  # on the recommended nodes
    refusal: str = ""  # why no further node can be removed, if the cause is not a shortage
    interrupted_jobs: tuple[str, ...] = ()  # Jobs with a running pod on a node that can be removed
    grown: tuple[int, int] | None = None  # all replicas, before and after growth
    keeps_room: bool = False  # whether the bound reserves capacity for some of the ``waiting_pods``
    not_replaced: Mapping[str, str] = field(default_factory=dict)  # why replacement pods are rejected, by workload
    is_loss_asked: bool = False  # if False, ``survive`` is only the default N-1 margin for removals
    counts: tuple[int, ...] = field(default=(), repr=False)  # the recommended nodes to add, by shape
    pool_limits: Table | None = None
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
        return [pod_workload_key(state, pod) for pod in find_unattached_pods(state)] if state else []

    @property
    def is_proven(self) -> bool:
        """Whether it is proven that no packing fits on cheaper nodes than the recommended ones."""
        if self.is_enough:
            return self.most_saved is not None and is_at_bound(self.cost_of(REMOVED), self.most_saved)
        return self.state is not None and is_at_bound(self.cost_of(SCHEDULED), self.bound)

    @property
    def waiting_pods(self) -> list[str]:
        """The pods that cannot leave a failed node: they are bare, have a volume there, or select it by name."""
        if (state := self.state) is None:
            return []
        displaced = (
            (pod, *failure)
            for failure in enumerate_failures(state, self.survive)
            for pod in pods_on_nodes(state, failure[0])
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


def is_at_bound(cost: float, bound: float) -> bool:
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
    autoscaling: bool = True,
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
    autoscaling : bool, default True
        Keep the plan within the limits of the node pools. With False, they are ignored.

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
    tolerance = _parse_survive(as_list(survive))
    texts, notes = load_shapes(shapes_file, as_list(shapes)) if shapes_file else (as_list(shapes), [])
    case = resolve_case(
        paths, node_shapes, variables, scheduler, strict=strict, rolls_out=False, autoscaling=autoscaling
    )
    is_loaded = isinstance(getattr(paths, "case", paths), Case)
    case = _daemon_sets_first(case if is_loaded else _without_new_nodes(case, roll_out))
    scaled = _apply_replica_changes(case, {"scale": as_list(scale)})
    grown = _apply_replica_changes(scaled, {"grow": as_list(growth)})
    changed = _apply_replica_changes(grown, {"scale": _max_replica_scales(case) if max_replicas else ()})
    notes += notes_on_growth(as_list(growth), changed.cluster)
    if case.cluster.nodes and changed is not case:
        notes.append(NO_PREEMPTION)
    case = _daemon_sets_first(changed)
    if not (texts or case.cluster.nodes):
        raise ScenarioError("size", "the input has no node; give a shape, such as ", Argument("shape", "m6i.xlarge"))
    if max_replicas and not case.cluster.autoscalers:
        reason = "the input has no HPA"
        notes.append(Note(category=NO_EFFECT, subject="scaling to maxReplicas", reason=reason, first=True))
    problem = _SizingProblem(replace(case, notes=(*case.notes, *notes)), texts, new_nodes=new_nodes)
    if (answer := problem.solve(tolerance)) is None:
        raise ScenarioError(Argument("survive", "zone"), f"{NO_ZONE}; give one, such as zone=a")
    answer = replace(answer, grown=_replicas_changed(scaled, grown), is_loss_asked=any(tolerance))
    return _add_resilience_table(answer, problem) if resilience and not answer.is_interrupted else answer


def _without_new_nodes(case: Case, change: Callable[[Case], Case]) -> Case:
    """Apply *change* to *case* while its node pools stand still, so that the plan shows all nodes that are needed."""
    if not case.cluster.node_pools:
        return change(case)
    changed, old = change(without_autoscaling(case)), case.cluster
    notes = (*case.notes, *(note for note in changed.notes if note.category != NOT_MODELLED))
    cluster = replace(changed.cluster, node_pools=old.node_pools, unmodelled=old.unmodelled, notes=old.notes)
    return replace(changed, cluster=cluster, model=case.model, notes=tuple(dict.fromkeys(notes)))


class _SizingProblem:
    """Sizes one Case with the given *shapes* for different failures, sharing the work that they have in common."""

    def __init__(self, case: Case, shapes: Sequence[str], *, new_nodes: bool):
        self._case, self._shapes, self._new_nodes = case, shapes, new_nodes
        self._searches: dict[tuple[tuple[str, int], ...], _PoolSearch] = {}

    def solve(self, tolerance: FailureTolerance) -> Sizing | None:
        """Return the sizing that survives *tolerance*, or None if that is a zone failure and there are no zones."""
        case, needs_zones = self._case, tolerance.zone or _has_zone_rules(self._case)
        pools, notes = build_pools(self._shapes, case.cluster, needs_zones=needs_zones, keeps_nodes=not self._new_nodes)
        if tolerance.zone and not any(pool.zone for pool in pools):
            return None
        answer = self._search(pools, notes).solve(tolerance)
        if self._new_nodes or not case.cluster.node_pools:
            return answer
        limits = PoolLimits(case.cluster, pools)
        if answer.is_enough:
            return replace(answer, pool_limits=limits.check_removal([row["shape"] for row in answer.rows_of(REMOVED)]))
        broken = limits.check_addition(answer.counts) if answer.counts else POOL_LIMITS.table(())
        if len(broken):
            answer = self._solve_within(limits, pools, notes, answer)
        unknown = limits.notes(answer.counts) if answer.counts else ()
        return replace(answer, pool_limits=broken, beginning=answer.beginning.with_notes(unknown))

    def _solve_within(
        self, limits: PoolLimits, pools: Sequence[NodePool], notes: Sequence[Note], cheapest: Sizing
    ) -> Sizing:
        """Find a plan that keeps the *limits*, which the *cheapest* plan breaks. Its state is None if there is none."""
        best, caps = cheapest, limits.cap_each()
        for is_relaxed in (True, False):  # At first, each shape may use up its pool's limit by itself.
            capped = [pool._replace(max_nodes=cap) for pool, cap in zip(pools, caps, strict=True)]
            answer = self._search(capped, notes).solve(cheapest.survive) if any(caps) else None
            if answer is None or answer.state is None:
                break
            if not len(limits.check_addition(answer.counts)):
                return answer if is_relaxed else replace(answer, bound=best.bound)
            best, caps = answer, limits.cap_together(answer.counts)
        return Sizing(
            mixes=MIXES.table(()),
            packing=PACKING.table(()),
            beginning=cheapest.beginning,
            survive=cheapest.survive,
            present=cheapest.present,
            bound=cheapest.bound,
            is_interrupted=bool(answer and answer.is_interrupted),
        )

    def _search(self, pools: Sequence[NodePool], notes: Sequence[Note]) -> "_PoolSearch":
        """Return the search among *pools*, on which there are *notes*."""
        case = self._case
        if (key := tuple((pool.shape, pool.max_nodes) for pool in pools)) not in self._searches:
            stuck = {
                pod.key
                for pod in case.cluster.pods
                if (pod.uid or pod.owner or pod.unschedulable) and not pod.node_name
            }
            case = self._without_nodes if self._new_nodes else case
            self._searches[key] = _PoolSearch(replace(case, notes=(*case.notes, *notes)), pools, stuck)
        return self._searches[key]

    @cached_property
    def _without_nodes(self) -> Case:
        """The Case without its nodes. Zonal PVs keep the zones that they get on the current nodes."""
        case = self._case
        has_disks = any(map(zone_of, case.cluster.nodes)) and _has_pvcs(case)
        return strip_nodes(with_network_disks(case, place_case(case).state) if has_disks else case)


class _PoolSearch:
    """Sizes one Case with a fixed set of node *pools*. *stuck* names the pods that the snapshot shows as Pending."""

    def __init__(self, case: Case, pools: Sequence[NodePool], stuck: Collection[str]):
        self._case, self._pools, self._stuck = case, NodePools(case, pools), stuck
        self._probe, self._ignored, self._notes = _build_probe(self._pools, stuck)
        self._additions: dict[FailureTolerance, Sizing] = {}
        self._removals: dict[FailureTolerance, Sizing] = {}

    @step(SIMULATE, "numbers of nodes")
    def solve(self, tolerance: FailureTolerance) -> Sizing:
        """Return the nodes to remove if the existing ones survive *tolerance*, and otherwise the nodes to add.

        Removals always leave capacity for at least one node failure.
        """
        if self._pools.present and not find_shortage(self._present[1], self._case.profile, tolerance, self._ignored):
            answers, find, tolerance = (
                self._removals,
                self._plan_removal,
                tolerance._replace(nodes=max(tolerance.nodes, 1)),
            )
        else:
            answers, find = self._additions, self._plan_addition
        if tolerance not in answers:
            answer = find(tolerance, [*self._notes, *_nodes_without_zone(self._case, tolerance)])
            overused = find_worst_overuse(answer.state, self._case.model.usage) if answer.state else None
            answers[tolerance] = replace(
                answer, overuse=overused, not_replaced=_describe_rejected_replacements(answer.state)
            )
        return answers[tolerance]

    @cached_property
    def _present(self) -> tuple[Placed, ClusterState]:
        """The placement on the existing nodes, and its state once the pods of NotReady nodes are rescheduled."""
        placed = place_case(self._pools.case([0] * len(self._pools.pools)))
        return placed, reschedule_stranded_pods(placed.state, self._case.profile)

    def _plan_removal(self, tolerance: FailureTolerance, notes: list[Note]) -> Sizing:
        """Find the existing nodes that can be removed while *tolerance* is still survived."""
        case, (placed, state) = self._case, self._present
        nodes, assumed = assume_common_currency(case.cluster.nodes)
        costs, prices = _node_costs(nodes, notes := [*notes, *assumed])
        with_disks = with_network_disks(case, state)
        probe = (
            self._probe
            if with_disks is case
            else _build_probe(NodePools(with_disks, self._pools.pools), self._stuck)[0]
        )
        plan = plan_node_removal(case, state, probe, costs=costs, survive=tolerance, ignored=self._ignored)
        finder = LimitFinder(plan.state, case.profile, tolerance, self._ignored)
        limit = finder.for_shortage(plan.shortage) if plan.shortage else finder.for_remaining_nodes(case.model)
        if plan.bound is None and limit and limit.kind == LOSS:  # a single node, and no failure was requested
            limit = None
        answer = _removal_to_sizing(
            plan, nodes, tolerance, _beginning(placed, notes).with_change(state, plan.state), prices
        )
        jobs = set[str]().union(*find_running_jobs(state, [nodes[node].name for node in plan.nodes]).values())
        return replace(answer, limit=limit, interrupted_jobs=tuple(sorted(jobs)), refusal=plan.refusal)

    def _plan_addition(self, tolerance: FailureTolerance, notes: list[Note]) -> Sizing:
        """Find the cheapest nodes to add so that *tolerance* is survived."""
        costs, prices = _node_costs([pool.node for pool in self._pools.pools], notes)
        result = MixSearch(self._pools, self._probe, costs=costs, survive=tolerance, ignored=self._ignored).run()
        notes += _notes_on_disks(self._pools.pools, self._probe)
        answer = _addition_to_sizing(result, self._pools, tolerance, notes, prices)
        if answer.state is None or result.scheduled is None or result.is_interrupted:
            return answer
        finder = LimitFinder(answer.state, self._case.profile, tolerance, self._ignored)
        has_other_shapes = any(
            packed and not scheduled for packed, scheduled in zip(result.packed or (), result.scheduled, strict=False)
        )
        shortage = None if has_other_shapes else result.shortage
        limit = finder.for_shortage(shortage) if shortage else finder.for_mix(self._pools, result.scheduled)
        probe, waiting = self._probe, set(answer.waiting_pods)
        unpinned = (group for group in probe.groups if not is_pinned(probe.state, group, to_zone=tolerance.zone))
        reserves_capacity = result.bound > 0 and any(
            probe.state.pod_key(pod) in waiting for group in unpinned for pod in group.pods
        )
        return replace(answer, limit=limit, keeps_room=reserves_capacity)


def _describe_rejected_replacements(state: ClusterState | None) -> dict[str, str]:
    """Return why admission would reject the replacement pods of each affected workload."""
    if state is None:
        return {}
    denials = (
        (pod, denial) for pod, denial in find_rejected_replacements(state).items() if not belongs_to_node(state, pod)
    )
    return dict(sorted((pod_workload_key(state, pod), str(explain_denial(denial))) for pod, denial in denials))


def _notes_on_disks(pools: Sequence[NodePool], probe: PackingProblem) -> list[Note]:
    """Return a note on the default disk size if pods request ephemeral storage and a shape has no ``storage``."""
    is_requested = any(group.template.requests.get("ephemeral-storage") for group in probe.groups)
    if not (is_requested and any(not pool.like and "storage" not in dict(split_shape(pool.shape)) for pool in pools)):
        return []
    reason = f"{DEFAULTS['storage']}; set storage= in a shape"
    return [Note(category=ASSUMED, subject="disks of new nodes", reason=reason, first=True)]


def _add_resilience_table(answer: Sizing, problem: _SizingProblem) -> Sizing:
    """Add the ``resilience`` table and its notes to *answer*. Ctrl-C keeps the rows computed so far."""
    levels, rows, is_interrupted = dict[str, Sizing](), list[dict[str, object]](), False
    for name, tolerance in LEVELS.items():
        try:
            level = None if is_interrupted else problem.solve(tolerance)
        except KeyboardInterrupt:
            level, is_interrupted = None, True
        if level is None:
            rows.append(build_unreachable_row(name, "the search was stopped" if is_interrupted else NO_ZONE))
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
    """Build the ``resilience`` row for the failure *name* from *level*, the nodes found to survive it."""
    state, shortage, limit = level.state, level.shortage, level.limit
    if state is None and level.pool_limits:
        return build_unreachable_row(name, f"it exceeds the limit of node pool {level.pool_limits.columns['pool'][0]}")
    if state is None:
        return build_unreachable_row(
            name, _describe_shortage(shortage) if shortage else "DaemonSet pods leave no capacity on any node"
        )
    return build_resilience_row(
        name,
        [state.nodes[node] for node in np.flatnonzero(state.node_exists).tolist()],
        added=level.rows_of(SCHEDULED),
        removed=level.rows_of(REMOVED),
        proven=None if level.is_enough and level.most_saved is None else level.is_proven,
        limited_by=(limit.name or limit.kind) if limit else "",
    )


def _describe_shortage(shortage: Shortage) -> str:
    """Describe which workload has Pending pods and why, and after which failure if there is one."""
    why = (
        f"{shortage.workload}: {shortage.reason or ''}" if surviving_nodes(shortage.state).any() else "no node is left"
    )
    return f"without {shortage.lost}, {why}" if shortage.lost else why


def _nodes_without_zone(case: Case, tolerance: FailureTolerance) -> list[Note]:
    """Return a note on the nodes without a zone label, if a zone failure must be survived."""
    names = [node.name for node in case.cluster.nodes if tolerance.zone and not zone_of(node)]
    if not names:
        return []
    reason = f"no {ZONE} label, so they survive any zone failure: {listed(names, 3)}"
    return [Note(category=ASSUMED, subject=counted(len(names), "node"), reason=reason, first=True)]


def _parse_survive(texts: Sequence[str]) -> FailureTolerance:
    """Combine the values of ``--survive``, such as ``node=2`` and ``zone``. Raises ScenarioError."""
    survive = FailureTolerance()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", text.strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive


def _apply_replica_changes(case: Case, changes: Mapping[str, Sequence[str]]) -> Case:
    """Return *case* with the replica *changes* applied.

    They are rolled out without preemption if the case has nodes.
    """
    if not any(changes.values()):
        return case
    if case.cluster.nodes:
        without_preemption = replace(case, profile=replace(case.profile, preemption=False))
        return replace(
            _without_new_nodes(without_preemption, partial(apply_changes, changes=changes)), profile=case.profile
        )
    first = Revision.first(case)
    documents = first.apply_edits(parse_edits(changes)).documents
    cluster = build_edited_cluster(case.cluster, first.documents, documents, model=case.model)
    notes = tuple(dict.fromkeys((*case.notes, *cluster.notes)))
    return replace(case, cluster=cluster, objects=tuple(documents), notes=notes)


def _max_replica_scales(case: Case) -> list[str]:
    """Return a ``scale`` argument that sets each active HPA's workload to its maxReplicas."""
    active = {workload.full_key for workload in case.cluster.workloads if workload.replicas}
    hpas = (hpa for hpa in case.cluster.autoscalers if hpa.target in active)
    return [f"{hpa.target[1]}/{hpa.target[0].lower()}/{hpa.target[2]}={hpa.max_replicas}" for hpa in hpas]


def _replicas_changed(old: Case, new: Case) -> tuple[int, int] | None:
    """Return the total replicas of all top-level workloads before and after, or None if they are equal."""

    def count(case: Case) -> int:
        replicated = (workload for workload in case.cluster.workloads if workload.kind in SCALABLE_KINDS)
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


def _has_pvcs(case: Case) -> bool:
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
def _build_probe(pools: NodePools, stuck: Collection[str]) -> tuple[PackingProblem, frozenset[str], list[Note]]:
    """Build the packing problem for the existing nodes plus one node of each pool.

    Also return the names of the pods that new nodes cannot help, and a note on them. Such a pod has a scheduling gate,
    belongs to an existing node, or is *stuck* in the snapshot and fits on no empty node. Raises ScenarioError if no pod
    is left.
    """
    case = pools.case([1] * len(pools.pools))
    state = unbind_movable_pods(case)
    is_on_existing_node = state.pod_ordinal < pools.present
    rows = [pod for pod in state.pending_pods() if belongs_to_node(state, pod) and is_on_existing_node[pod]]
    rows += [pod for pod in state.pending_pods() if state.templates[state.pod_template[pod]].scheduling_gates]
    problem = build_packing_problem(state, case.profile)
    hopeless = (pod for group in problem.groups if not group.allowed.any() for pod in group.pods)
    rows += [pod for pod in hopeless if state.pod_key(pod) in stuck]
    names = sorted(set(map(state.pod_key, rows)))
    groups = (group._replace(pods=[pod for pod in group.pods if pod not in rows]) for group in problem.groups)
    groups = (group for group in groups if group.pods)
    problem = problem._replace(groups=[group for group in groups if not belongs_to_node(state, group.pods[0])])
    for pod in (pod for pod in state.pending_pods() if belongs_to_node(state, pod) and not is_on_existing_node[pod]):
        for group in problem.groups:  # a node is useless if its own DaemonSet pods do not fit
            group.allowed[state.pod_ordinal[pod]] = False
    if not problem.groups and (rejected := next(rejected_pods_table(state).rows(), None)):
        raise ScenarioError(
            "size", f"admission rejects all pods, such as those of {rejected['workload']}: {rejected['why']}"
        )
    if not problem.groups:
        raise ScenarioError("size", "the input has no pods that could run on other nodes; give manifests or a snapshot")
    subject, reason = counted(len(names), "pod"), f"these nodes would not help: {listed(names, 3)}"
    notes = [Note(category=LEFT_OUT, subject=subject, reason=reason, first=True)] if names else []
    return problem, frozenset(names), notes


def _node_costs(nodes: Sequence[Node], notes: list[Note]) -> tuple[Floats, list[Price]]:
    """Return the hourly cost of each of *nodes*, and their prices.

    If the prices cannot be compared, return a cost of 1 for each node and no prices, and append the reason to *notes*.
    """
    prices = [*map(checked_price, nodes)]
    known = [price for price in prices if price]
    if monthly_cost(prices) is not None and any(price.per_hour for price in known):
        return np.array([price.per_hour for price in known]), known
    if known:
        why = "they are all 0" if monthly_cost(prices) is not None else "they are in several currencies"
        why = why if len(known) == len(prices) else "some shapes have none"
        notes.append(
            Note(category=UNKNOWN, subject="prices", reason=f"{why}, so the node count is minimised", first=True)
        )
    return np.ones(len(nodes)), []


def _mix_row(plan: str, node: Node, count: int, *, shape: str, option: str) -> dict[str, object]:
    """Build a ``mixes`` row for *count* nodes like *node*, which *plan* adds or removes.

    *shape* is their display name, and *option* is the command-line option that makes the change.
    """
    price = checked_price(node)
    cost = monthly_cost([price])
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


def _removal_to_sizing(
    removal_plan: RemovalPlan,
    nodes: Sequence[Node],
    survive: FailureTolerance,
    beginning: InputSummary,
    prices: Sequence[Price],
) -> Sizing:
    """Convert a *removal_plan* for the existing *nodes* into a Sizing.

    *beginning* summarises the input. *prices* is empty if the search counted nodes instead of costs.
    """
    plans = ((REMOVED, removal_plan.nodes), (REMOVED_IF_PACKED, removal_plan.packed))
    chosen = ((plan, nodes[row]) for plan, rows in plans for row in rows)
    return Sizing(
        mixes=MIXES.table(
            _mix_row(plan, node, 1, shape=node.name, option=f"--remove-node {node.name}") for plan, node in chosen
        ),
        packing=_packing_table(removal_plan.packing),
        beginning=beginning,
        survive=survive,
        present=len(nodes),
        state=removal_plan.state,
        is_priced=bool(prices),
        price_dates=_price_dates(
            nodes if prices else [nodes[row] for row in (*removal_plan.nodes, *removal_plan.packed)]
        ),
        most_saved=removal_plan.bound,
        is_enough=True,
        shortage=removal_plan.shortage,
        is_interrupted=removal_plan.is_interrupted,
    )


def _addition_to_sizing(
    result: MixSearchResult, pools: NodePools, survive: FailureTolerance, notes: list[Note], prices: Sequence[Price]
) -> Sizing:
    """Convert the *result* of a search for nodes to add into a Sizing."""

    def rows(plan: str, counts: Counts | None) -> list[dict[str, object]]:
        chosen: list[tuple[NodePool, int]] = [*zip(pools.pools, counts, strict=True)] if counts else []
        option = "--add-node" if pools.present else "--node-shape"
        return [
            _mix_row(plan, pool.node, count, shape=pool.label, option=f"{option} {pool.shape},count={count}")
            for pool, count in sorted(chosen, key=lambda entry: -entry[1])
            if count
        ]

    placed = result.placed or place_case(pools.case(result.largest or [1] * len(pools.pools)))
    tried = zip(pools.pools, result.largest or (), strict=False)
    has_nodes = result.shortage is None or bool(
        surviving_nodes(result.shortage.state).any()
    )  # otherwise max is not the cause
    return Sizing(
        mixes=MIXES.table(
            [*rows(SCHEDULED, result.scheduled), *rows(PACKED, result.packed), *rows(NEXT, result.runner_up)]
        ),
        packing=_packing_table(result.packing),
        beginning=_beginning(placed, notes),
        survive=survive,
        present=pools.present,
        state=reschedule_stranded_pods(placed.state, placed.case.profile) if result.scheduled else None,
        is_priced=bool(prices),
        price_dates=_price_dates(pool.node for pool in pools.pools),
        bound=result.bound,
        counts=tuple(map(int, result.scheduled or ())),
        shortage=result.shortage,
        is_at_most=has_nodes and any(count == pool.max_nodes for pool, count in tried),
        is_interrupted=result.is_interrupted,
        fits_no_node=result.fits_no_node,
    )


def _packing_table(packing: ClusterState | None) -> Table:
    """Build the table of each pod's node in *packing*. It is empty for None."""
    bound = np.flatnonzero(packing.pod_active & (packing.pod_node != PENDING)).tolist() if packing else []
    places = sorted((packing.pod_key(pod), packing.nodes[packing.pod_node[pod]].name) for pod in bound if packing)
    return PACKING.table({"pod": pod, "node": node} for pod, node in places)


def _beginning(placed: Placed, notes: Sequence[Note]) -> InputSummary:
    """Return the input summary of *placed* with *notes*, plus notes on idle Jobs and node-local images."""
    running = {pod_workload_key(placed.state, pod) for pod in np.flatnonzero(placed.state.pod_active).tolist()}
    jobs = (
        workload for workload in placed.case.cluster.workloads if workload.kind in BATCH_KINDS and not workload.finished
    )
    names = sorted({workload.key for workload in jobs if workload.owner is None} - running)
    reason = f"not running now: {listed(names, 3)}"
    job_notes = [Note(category=LEFT_OUT, subject="Jobs and CronJobs", reason=reason, first=True)] if names else []
    beginning = placed.beginning.with_external_controllers(placed.state, ())
    return beginning.with_notes([*notes, *job_notes, *notes_on_images(placed.state)])


def _price_dates(nodes: Iterable[Node]) -> tuple[str, ...]:
    """Return the distinct dates of the list prices of *nodes*."""
    return tuple(sorted({price.listed for price in map(checked_price, nodes) if price} - {""}))
