"""How many nodes some pods need, and which are cheapest: the function behind ``gxsim size``."""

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
    """``mixes`` has the nodes of each plan. ``state`` is the cluster with those of the answer; None: none is enough.

    Costs are prices for an hour where the answer ``is_priced``, else numbers of nodes. No further nodes that cost less
    than ``bound`` hold the pods, and no removal saves more than ``most_saved``. ``present`` counts the nodes of the
    input. ``shortage`` is what the scheduler leaves Pending with the packing, with one more node removed, or at best.
    ``limit`` is why fewer nodes do not do. If it was asked for, ``resilience`` has a row for each loss, and ``levels``
    the whole answer for each, by the name of the row.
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
    is_enough: bool = False  # whether the nodes of the input are
    is_at_most: bool = False  # whether a shape has all the nodes that it may have, and too few
    fits_no_node: bool = False  # whether the pods of the shortage fit none even alone
    shortage: Shortage | None = None
    is_interrupted: bool = False
    limit: Limit | None = None
    overuse: Overuse | None = None  # on the nodes of the answer
    refusal: str = ""  # why one more node cannot be removed, if not for a shortage
    interrupted_jobs: tuple[str, ...] = ()  # Jobs with a running pod on a node that can be removed
    grown: tuple[int, int] | None = None  # all replicas, before and after growth
    keeps_room: bool = False  # whether the bound asks room after a loss for some of the ``waiting_pods``
    not_replaced: Mapping[str, str] = field(default_factory=dict)  # workloads whose lost pods stay away, and why
    is_loss_asked: bool = False  # else ``survive`` is only what the nodes that can go leave room for
    resilience: Table | None = None
    levels: Mapping[str, "Sizing"] = field(default_factory=dict, repr=False)

    @property
    def passed(self) -> bool:
        """Whether nodes were found on which the scheduler places every pod, and admission or a volume stops none."""
        is_refused = len(self.beginning.refused) or (self.is_loss_asked and self.not_replaced)
        return self.state is not None and not is_refused and not self.unattached

    @property
    def unattached(self) -> list[str]:
        """The workload of each pod that has a node and does not start, as another node has its volume."""
        state = self.state
        return [workload_of(state, pod) for pod in unattached_pods(state)] if state else []

    @property
    def is_proven(self) -> bool:
        """Whether no packing does with cheaper nodes than those of the answer."""
        if self.is_enough:
            return self.most_saved is not None and is_at(self.cost_of(REMOVED), self.most_saved)
        return self.state is not None and is_at(self.cost_of(SCHEDULED), self.bound)

    @property
    def waiting_pods(self) -> list[str]:
        """The pods that wait for a lost node: they have no controller or a volume there, or name it."""
        if (state := self.state) is None:
            return []
        lost = ((pod, *loss) for loss in losses_of(state, self.survive) for pod in pods_on(state, loss[0]))
        pods = {pod for pod, nodes, zone in lost if is_pinned_to_nodes(state, pod, nodes, is_zone=bool(zone))}
        return sorted(state.pod_key(pod) for pod in pods if not belongs_to_node(state, pod))

    def rows_of(self, plan: str) -> Rows:
        """The rows of ``mixes`` that belong to *plan*."""
        return [one for one in self.mixes.rows() if one["plan"] == plan]

    def cost_of(self, plan: str) -> float:
        """That of the nodes of *plan*, in the unit of the bound."""
        costs = (
            one["cost_per_month"] / HOURS_PER_MONTH if self.is_priced else one["nodes"] for one in self.rows_of(plan)
        )
        return float(sum(costs))


def is_at(cost: float, bound: float) -> bool:
    """Whether *cost* is the *bound*, but for rounding."""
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
    """The cheapest nodes of *shapes* for the pods of *paths*; the fewest where prices do not compare.

    A shape is a machine type or amounts as in ``node_shapes``, with ``price``, ``zone`` and ``max``; *shapes_file* is a
    CSV file of them. *survive* is ``node``, ``node=2`` or ``zone``. *scale* and *growth* change replicas as in
    ``whatif``, and *max_replicas* sets those of autoscalers. Nodes of the input stay, unless *new_nodes* plans without
    them: the answer is how many to add, or which can go. *resilience* adds the table of that name and its ``plot()``:
    the answer for no loss, one node, two nodes and a zone. The other arguments are as for ``place``.
    Raises ScenarioError.
    """
    loss = _survive(items_of(survive))
    texts, notes = shapes_with(shapes_file, items_of(shapes)) if shapes_file else (items_of(shapes), [])
    case = _daemon_sets_first(case_of(paths, node_shapes, variables, scheduler, strict=strict))
    scaled = _changed(case, {"scale": items_of(scale)})
    grown = _changed(scaled, {"grow": items_of(growth)})
    changed = _changed(grown, {"scale": _at_maximum(case) if max_replicas else ()})
    notes += notes_on_growth(items_of(growth), changed.cluster)
    notes += [NO_PREEMPTION] * bool(case.cluster.nodes and changed is not case)
    case = _daemon_sets_first(changed)
    if not (texts or case.cluster.nodes):
        raise ScenarioError("size", "the input has no node; give a shape, such as ", Argument("shape", "m6i.xlarge"))
    if max_replicas and not case.cluster.autoscalers:
        reason = "the input has no HPA"
        notes.append(Note(category=NO_EFFECT, subject="scaling to maxReplicas", reason=reason, first=True))
    question = _Question(replace(case, notes=(*case.notes, *notes)), texts, new_nodes=new_nodes)
    if (answer := question.answer(loss)) is None:
        raise ScenarioError(Argument("survive", "zone"), f"{NO_ZONE}; give one, such as zone=a")
    answer = replace(answer, grown=_replicas_changed(scaled, grown), is_loss_asked=any(loss))
    return _with_levels(answer, question) if resilience and not answer.is_interrupted else answer


class _Question:
    """The nodes of *shapes* for the pods of *case*, for any loss; what losses have in common is computed once."""

    def __init__(self, case: Case, shapes: Sequence[str], *, new_nodes: bool):
        self._case, self._shapes, self._new_nodes = case, shapes, new_nodes
        self._markets: dict[tuple[str, ...], _Market] = {}

    def answer(self, loss: Survive) -> Sizing | None:
        """None for the loss of a zone where there is none."""
        case, needs_zones = self._case, loss.zone or _has_zone_rules(self._case)
        pools, notes = pools_of(self._shapes, case.cluster, needs_zones=needs_zones, keeps_nodes=not self._new_nodes)
        if loss.zone and not any(pool.zone for pool in pools):
            return None
        if (key := tuple(pool.shape for pool in pools)) not in self._markets:
            stuck = {
                pod.key
                for pod in case.cluster.pods
                if (pod.uid or pod.owner or pod.unschedulable) and not pod.node_name
            }
            case = self._without_nodes if self._new_nodes else case
            self._markets[key] = _Market(replace(case, notes=(*case.notes, *notes)), pools, stuck)
        return self._markets[key].answer(loss)

    @cached_property
    def _without_nodes(self) -> Case:
        case = self._case
        has_disks = any(map(zone_of, case.cluster.nodes)) and _has_claims(case)
        return without_nodes(with_network_disks(case, place_case(case).state) if has_disks else case)


class _Market:
    """The nodes of *case* and the *pools* to buy from; the pods that are *stuck* are Pending in a snapshot."""

    def __init__(self, case: Case, pools: Sequence[Pool], stuck: Collection[str]):
        self._case, self._pools, self._stuck = case, Pools(case, pools), stuck
        self._probe, self._left_out, self._notes = _probe(self._pools, stuck)
        self._more: dict[Survive, Sizing] = {}
        self._fewer: dict[Survive, Sizing] = {}

    @step(SIMULATE, "numbers of nodes")
    def answer(self, loss: Survive) -> Sizing:
        """The nodes that can go where those of the input survive *loss*, else the nodes to add."""
        if self._pools.present and not shortage_of(self._present[1], self._case.profile, loss, self._left_out):
            answers, find, loss = self._fewer, self._to_remove, loss._replace(nodes=max(loss.nodes, 1))
        else:
            answers, find = self._more, self._to_add
        if loss not in answers:
            answer = find(loss, [*self._notes, *_nodes_without_zone(self._case, loss)])
            overused = overuse(answer.state, self._case.model.usage) if answer.state else None
            answers[loss] = replace(answer, overuse=overused, not_replaced=_not_replaced(answer.state))
        return answers[loss]

    @cached_property
    def _present(self) -> tuple[Placed, ClusterState]:
        placed = place_case(self._pools.case([0] * len(self._pools.pools)))
        return placed, without_stranded(placed.state, self._case.profile)

    def _to_remove(self, loss: Survive, notes: list[Note]) -> Sizing:
        case, (placed, state) = self._case, self._present
        nodes, assumed = in_one_currency(case.cluster.nodes)
        costs, prices = _costs(nodes, notes := [*notes, *assumed])
        with_disks = with_network_disks(case, state)
        probe = self._probe if with_disks is case else _probe(Pools(with_disks, self._pools.pools), self._stuck)[0]
        gone = removal(case, state, probe, costs=costs, survive=loss, left_out=self._left_out)
        fewer = Fewer(gone.state, case.profile, loss, self._left_out)
        limit = fewer.limit_of(gone.shortage) if gone.shortage else fewer.limit_of_rest(case.model)
        if gone.bound is None and limit and limit.kind == LOSS:  # a single node, of which no loss was asked
            limit = None
        answer = _with_fewer(gone, nodes, loss, _beginning(placed, notes).with_change(state, gone.state), prices)
        jobs = set[str]().union(*running_jobs(state, [nodes[node].name for node in gone.nodes]).values())
        return replace(answer, limit=limit, interrupted_jobs=tuple(sorted(jobs)), refusal=gone.refusal)

    def _to_add(self, loss: Survive, notes: list[Note]) -> Sizing:
        costs, prices = _costs([pool.node for pool in self._pools.pools], notes)
        found = MixSearch(self._pools, self._probe, costs=costs, survive=loss, left_out=self._left_out).findings()
        notes += _notes_on_disks(self._pools.pools, self._probe)
        answer = _with_more(found, self._pools, loss, notes, prices)
        if answer.state is None or found.scheduled is None or found.is_interrupted:
            return answer
        fewer = Fewer(answer.state, self._case.profile, loss, self._left_out)
        has_other_shapes = any(one and not own for one, own in zip(found.packed or (), found.scheduled, strict=False))
        shortage = None if has_other_shapes else found.shortage
        limit = fewer.limit_of(shortage) if shortage else fewer.limit_of_mix(self._pools, found.scheduled)
        probe, waiting = self._probe, set(answer.waiting_pods)
        free = (group for group in probe.groups if not tied_pods(probe.state, group, to_zone=loss.zone))
        keeps_room = found.bound > 0 and any(probe.state.pod_key(pod) in waiting for one in free for pod in one.pods)
        return replace(answer, limit=limit, keeps_room=keeps_room)


def _not_replaced(state: ClusterState | None) -> dict[str, str]:
    """Who refuses the pods that would take the places of lost ones, by workload."""
    if state is None:
        return {}
    denials = ((pod, denial) for pod, denial in refused_replacements(state).items() if not belongs_to_node(state, pod))
    return dict(sorted((workload_of(state, pod), str(who_refuses(denial))) for pod, denial in denials))


def _notes_on_disks(pools: Sequence[Pool], probe: Waiting) -> list[Note]:
    """What shapes without ``storage`` are taken to have, where pods request some."""
    is_asked = any(group.template.requests.get("ephemeral-storage") for group in probe.groups)
    if not (is_asked and any(not pool.like and "storage" not in dict(written_fields(pool.shape)) for pool in pools)):
        return []
    reason = f"{DEFAULTS['storage']}; set storage= in a shape"
    return [Note(category=ASSUMED, subject="disks of new nodes", reason=reason, first=True)]


def _with_levels(answer: Sizing, question: _Question) -> Sizing:
    """*answer* with the table ``resilience`` and the notes of all its rows; Ctrl-C keeps the rows so far."""
    levels, rows, is_interrupted = dict[str, Sizing](), list[dict[str, object]](), False
    for name, loss in LEVELS.items():
        try:
            level = None if is_interrupted else question.answer(loss)
        except KeyboardInterrupt:
            level, is_interrupted = None, True
        if level is None:
            rows.append(unreached_row(name, "the search was stopped" if is_interrupted else NO_ZONE))
        else:
            levels[name], is_interrupted = replace(level, is_loss_asked=any(loss)), level.is_interrupted
            rows.append(_level_row(name, level))
    notes = dict.fromkeys(note for level in levels.values() for note in level.notes if note not in answer.notes)
    return replace(
        answer,
        beginning=answer.beginning.with_notes([note for note in notes if note.first]),
        price_dates=tuple(sorted({date for one in (answer, *levels.values()) for date in one.price_dates})),
        is_interrupted=is_interrupted,
        resilience=RESILIENCE.table(rows),
        levels=levels,
    )


def _level_row(name: str, level: Sizing) -> dict[str, object]:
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
    return f"without {shortage.lost}, " * bool(shortage.lost) + why


def _nodes_without_zone(case: Case, loss: Survive) -> list[Note]:
    names = [node.name for node in case.cluster.nodes if loss.zone and not zone_of(node)]
    reason = f"no {ZONE} label, so they survive any zone failure: {listed(names, 3)}"
    return [Note(category=ASSUMED, subject=counted(len(names), "node"), reason=reason, first=True)] * bool(names)


def _survive(texts: Sequence[str]) -> Survive:
    survive = Survive()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", text.strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive


def _changed(case: Case, changes: Mapping[str, Sequence[str]]) -> Case:
    """*case* with other replicas; without nodes there is nothing to roll out."""
    if not any(changes.values()):
        return case
    if case.cluster.nodes:
        waiting = replace(case, profile=replace(case.profile, preemption=False))
        return replace(changed_case(waiting, changes), profile=case.profile)
    first = Revision.first(case)
    documents = first.edited(edits(changes)).documents
    cluster = edited_cluster(case.cluster, first.documents, documents, model=case.model)
    notes = tuple(dict.fromkeys((*case.notes, *cluster.notes)))
    return replace(case, cluster=cluster, objects=tuple(documents), notes=notes)


def _at_maximum(case: Case) -> list[str]:
    """The most replicas of each autoscaler that acts, as ``scale`` takes them."""
    there = {workload.full_key for workload in case.cluster.workloads if workload.replicas}
    scalers = (one for one in case.cluster.autoscalers if one.target in there)
    return [f"{one.target[1]}/{one.target[0].lower()}/{one.target[2]}={one.most}" for one in scalers]


def _replicas_changed(old: Case, new: Case) -> tuple[int, int] | None:
    """Return the total replicas of all top-level workloads before and after, or None if they are equal."""

    def count(case: Case) -> int:
        replicated = (workload for workload in case.cluster.workloads if workload.kind in WITH_REPLICAS)
        return sum(workload.replicas for workload in replicated if workload.kind != "ReplicaSet" or not workload.owner)

    before, after = count(old), count(new)
    return None if before == after else (before, after)


def _daemon_sets_first(case: Case) -> Case:
    """*case* with the DaemonSets of its manifests before other workloads: a node that joins gets their pods first."""
    given = case.cluster.workloads
    workloads = tuple(sorted(given, key=lambda one: one.kind != "DaemonSet" or one.created_unix_s is not None))
    if all(map(is_, workloads, given)):
        return case
    reason = "their pods are on each node first; place takes the manifests in their order"
    notes = tuple(dict.fromkeys((*case.notes, Note(category=ASSUMED, subject="DaemonSets", reason=reason))))
    return replace(case, cluster=replace(case.cluster, workloads=workloads), notes=notes)


def _has_claims(case: Case) -> bool:
    return bool(case.cluster.claims) or any(one.claim_templates for one in case.cluster.workloads)


def _has_zone_rules(case: Case) -> bool:
    """Whether some pods get no node that has no zone, or are to be in different ones."""
    templates = case.cluster.templates
    terms = (term for one in templates for term in (*one.pod_affinity.required, *one.pod_anti_affinity.required))
    rules = (rule for one in templates for rule in one.topology_spread_constraints)
    hard = (rule for rule in rules if rule.when_unsatisfiable == "DoNotSchedule")
    return ZONE in {*(term.topology_key for term in terms), *(rule.topology_key for rule in hard)}


@step(PLACE)
def _probe(market: Pools, stuck: Collection[str]) -> tuple[Waiting, frozenset[str], list[Note]]:
    """The pods on the nodes of the input and one of each pool; those for which no node is bought, and a note on them.

    These have a scheduling gate, belong to a node of the input, or are *stuck* in a snapshot and fit no empty node.
    """
    case = market.case([1] * len(market.pools))
    state = unbound(case)
    is_old = state.pod_ordinal < market.present
    rows = [pod for pod in state.pending_pods() if belongs_to_node(state, pod) and is_old[pod]]
    rows += [pod for pod in state.pending_pods() if state.templates[state.pod_template[pod]].scheduling_gates]
    waiting = waiting_in(state, case.profile)
    hopeless = (pod for group in waiting.groups if not group.allowed.any() for pod in group.pods)
    rows += [pod for pod in hopeless if state.pod_key(pod) in stuck]
    names = sorted(set(map(state.pod_key, rows)))
    groups = (group._replace(pods=[pod for pod in group.pods if pod not in rows]) for group in waiting.groups)
    groups = (group for group in groups if group.pods)
    waiting = waiting._replace(groups=[group for group in groups if not belongs_to_node(state, group.pods[0])])
    for pod in (pod for pod in state.pending_pods() if belongs_to_node(state, pod) and not is_old[pod]):
        for group in waiting.groups:  # a node that its DaemonSets do not fit is of no use
            group.allowed[state.pod_ordinal[pod]] = False
    if not waiting.groups and (refused := next(refused_pods(state).rows(), None)):
        raise ScenarioError(
            "size", f"admission rejects all pods, such as those of {refused['workload']}: {refused['why']}"
        )
    if not waiting.groups:
        raise ScenarioError("size", "the input has no pods that could run on other nodes; give manifests or a snapshot")
    subject, reason = counted(len(names), "pod"), f"these nodes would not help: {listed(names, 3)}"
    return (
        waiting,
        frozenset(names),
        [Note(category=LEFT_OUT, subject=subject, reason=reason, first=True)] * bool(names),
    )


def _costs(nodes: Sequence[Node], notes: list[Note]) -> tuple[Floats, list[Price]]:
    """(nodes,) the prices for an hour, and these; else 1 for each and no price. *notes* receives why."""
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
    gone: Removal, nodes: Sequence[Node], survive: Survive, beginning: Beginning, prices: Sequence[Price]
) -> Sizing:
    plans = ((REMOVED, gone.nodes), (REMOVED_IF_PACKED, gone.packed))
    chosen = ((plan, nodes[row]) for plan, rows in plans for row in rows)
    return Sizing(
        mixes=MIXES.table(
            _row(plan, one, 1, shape=one.name, option=f"--remove-node {one.name}") for plan, one in chosen
        ),
        packing=_packing_table(gone.packing),
        beginning=beginning,
        survive=survive,
        present=len(nodes),
        state=gone.state,
        is_priced=bool(prices),
        price_dates=_dates(nodes if prices else [nodes[row] for row in (*gone.nodes, *gone.packed)]),
        most_saved=gone.bound,
        is_enough=True,
        shortage=gone.shortage,
        is_interrupted=gone.is_interrupted,
    )


def _with_more(found: Findings, market: Pools, survive: Survive, notes: list[Note], prices: Sequence[Price]) -> Sizing:
    def rows(plan: str, counts: Counts | None) -> list[dict[str, object]]:
        chosen: list[tuple[Pool, int]] = [*zip(market.pools, counts, strict=True)] if counts else []
        option = "--add-node" if market.present else "--node-shape"
        return [
            _row(plan, pool.node, count, shape=pool.label, option=f"{option} {pool.shape},count={count}")
            for pool, count in sorted(chosen, key=lambda one: -one[1])
            if count
        ]

    placed = found.placed or place_case(market.case(found.largest or [1] * len(market.pools)))
    tried = zip(market.pools, found.largest or (), strict=False)
    has_nodes = found.shortage is None or bool(nodes_left(found.shortage.state).any())  # else no max is the cause
    return Sizing(
        mixes=MIXES.table(
            [*rows(SCHEDULED, found.scheduled), *rows(PACKED, found.packed), *rows(NEXT, found.runner_up)]
        ),
        packing=_packing_table(found.packing),
        beginning=_beginning(placed, notes),
        survive=survive,
        present=market.present,
        state=without_stranded(placed.state, placed.case.profile) if found.scheduled else None,
        is_priced=bool(prices),
        price_dates=_dates(pool.node for pool in market.pools),
        bound=found.bound,
        shortage=found.shortage,
        is_at_most=has_nodes and any(count == pool.most for pool, count in tried),
        is_interrupted=found.is_interrupted,
        fits_no_node=found.fits_no_node,
    )


def _packing_table(packing: ClusterState | None) -> Table:
    bound = np.flatnonzero(packing.pod_active & (packing.pod_node != PENDING)).tolist() if packing else []
    places = sorted((packing.pod_key(pod), packing.nodes[packing.pod_node[pod]].name) for pod in bound if packing)
    return PACKING.table({"pod": pod, "node": node} for pod, node in places)


def _beginning(placed: Placed, notes: Sequence[Note]) -> Beginning:
    """That of *placed* with *notes*, and with those on Jobs that have no pods and on images."""
    running = {workload_of(placed.state, pod) for pod in np.flatnonzero(placed.state.pod_active).tolist()}
    jobs = (one for one in placed.case.cluster.workloads if one.kind in TO_AN_END and not one.finished)
    names = sorted({one.key for one in jobs if one.owner is None} - running)
    reason = f"not running now: {listed(names, 3)}"
    of_jobs = [Note(category=LEFT_OUT, subject="Jobs and CronJobs", reason=reason, first=True)] * bool(names)
    beginning = placed.beginning.with_external_controllers(placed.state, ())
    return beginning.with_notes([*notes, *of_jobs, *notes_on_images(placed.state)])


def _dates(nodes: Iterable[Node]) -> tuple[str, ...]:
    """Those of the list prices of *nodes*."""
    return tuple(sorted({price.listed for price in map(checked_price, nodes) if price} - {""}))
