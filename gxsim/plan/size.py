"""How many nodes some pods need, and which are cheapest: the function behind ``gxsim size``."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from gxsim.errors import Argument, ScenarioError
from gxsim.garbage import collector_paused
from gxsim.loader.case import Case
from gxsim.loader.inputs import items_of
from gxsim.loader.prices import Price, checked_price, per_month
from gxsim.model.node import Node
from gxsim.model.notes import LEFT_OUT, UNKNOWN, Note
from gxsim.model.volume_drivers import ZONE
from gxsim.observe.answer import Answer
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.packing.groups import Waiting, waiting_in
from gxsim.packing.kinds import Survive
from gxsim.packing.patterns import Floats
from gxsim.plan.cost import COST
from gxsim.plan.edited import edited_cluster
from gxsim.plan.edits import edits
from gxsim.plan.fewer_nodes import Removal, removal
from gxsim.plan.headroom import without_stranded
from gxsim.plan.mix_search import Counts, Findings, MixSearch
from gxsim.plan.place import TO_AN_END, Placed, place_case
from gxsim.plan.pools import Pool, Pools, pools_of, shapes_in, without_nodes
from gxsim.plan.repacking import unbound
from gxsim.plan.revisions import Revision, changed_case
from gxsim.plan.scale_down import belongs_to_node
from gxsim.plan.scheduled import Shortage, shortage_of
from gxsim.state import PENDING, ClusterState, workload_of
from gxsim.study.beginning import Beginning, refused_pods
from gxsim.study.case import Input, case_of
from gxsim.units import counted, listed

SCHEDULED, PACKED, NEXT, REMOVED = "scheduler", "packing", "next best", "remove"
MIXES = TableSchema(
    "mixes",
    "The nodes to add or to remove, by shape and zone",
    (
        Column(
            "plan",
            str,
            "scheduler: kube-scheduler places every pod; packing: cheaper, if pods are packed; next best; remove",
            "Plan",
        ),
        Column("shape", str, "Machine type, name or CPU of the shape; for remove the name of the node", "Shape"),
        Column("zone", str, "Its zone; empty: it has none", "Zone"),
        Column("nodes", int, "How many", "Nodes"),
        Column("cpu_milli", int, "CPU that each can give to pods", "CPU"),
        Column("memory_bytes", int, "Memory that each can give to pods", "Memory"),
        COST["cost_per_month"],
        COST["currency"],
        Column("option", str, "The option with which place and whatif show it", "Option"),
    ),
    given_by=("gxsim size",),
)
PACKING = TableSchema(
    "packing",
    "Where each pod runs in the plan packing; the filters of the scheduler have passed each",
    (Column("pod", str, "Namespace and name of the pod", "Pod"), Column("node", str, "Its node", "Node")),
    given_by=("gxsim size",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Sizing(Answer):
    """``mixes`` has the nodes of each plan. ``state`` is the cluster with those of the answer; None: none is enough.

    Costs are prices for an hour where the answer ``is_priced``, else numbers of nodes. No further nodes that cost less
    than ``bound`` hold the pods, and no removal saves more than ``most_saved``. ``present`` counts the nodes of the
    input. ``shortage`` is what the scheduler leaves Pending with the packing, with one more node removed, or at best.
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
    shortage: Shortage | None = None
    is_interrupted: bool = False

    @property
    def passed(self) -> bool:
        """Whether nodes were found on which the scheduler places every pod, and admission refuses none."""
        return self.state is not None and not len(self.beginning.refused)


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
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Sizing:
    """The cheapest nodes of *shapes* for the pods of *paths*; the fewest where prices do not compare.

    A shape is a machine type or amounts as in ``node_shapes``, with ``price``, ``zone`` and ``max``; *shapes_file* is a
    CSV file of them. *survive* is ``node``, ``node=2`` or ``zone``. *scale* and *growth* change replicas as in
    ``whatif``, and *max_replicas* sets those of autoscalers. Nodes of the input stay, unless *new_nodes* plans without
    them: the answer is how many to add, or which can go. The other arguments are as for ``place``.
    Raises ScenarioError.
    """
    loss, own = _survive(items_of(survive)), shapes_in(shapes_file) if shapes_file else {}
    texts = [own.get(text.lower(), text) for text in items_of(shapes)] or [*own.values()]
    case = case_of(paths, node_shapes, variables, scheduler, strict=strict)
    case = _changed(case, scale=items_of(scale), growth=items_of(growth), max_replicas=max_replicas)
    given = case.cluster.nodes
    if not (texts or given):
        raise ScenarioError(
            "size", "the input has no node; name what to buy, such as ", Argument("shape", "m6i.xlarge")
        )
    pools, notes = pools_of(texts, case.cluster, needs_zones=loss.zone or _has_zone_rules(case))
    if loss.zone and not any(pool.zone for pool in pools):
        raise ScenarioError(Argument("survive", "zone"), "no node and no shape has a zone; give one, such as zone=a")
    stuck = {pod.key for pod in case.cluster.pods if (pod.uid or pod.unschedulable) and not pod.node_name}
    case = without_nodes(case) if new_nodes else case
    market = Pools(replace(case, notes=(*case.notes, *notes)), pools)
    probe, left_out, notes = _probe(market, stuck)
    if market.present:
        placed = place_case(market.case([0] * len(pools)))
        state = without_stranded(placed.state, case.profile)
        if shortage_of(state, case.profile, loss, left_out) is None:
            spare = loss._replace(nodes=max(loss.nodes, 1))
            costs, prices = _costs(given, notes)
            gone = removal(case, state, probe, costs=costs, survive=spare, left_out=left_out)
            return _with_fewer(gone, given, spare, _beginning(placed, notes), prices)
    costs, prices = _costs([pool.node for pool in pools], notes)
    found = MixSearch(market, probe, costs=costs, survive=loss, left_out=left_out).findings()
    return _with_more(found, market, loss, notes, prices)


def _survive(texts: Sequence[str]) -> Survive:
    survive = Survive()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", text.strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive


def _changed(case: Case, *, scale: Sequence[str], growth: Sequence[str], max_replicas: bool) -> Case:
    """*case* with other replicas; without nodes there is nothing to roll out."""
    there = {workload.full_key for workload in case.cluster.workloads if workload.replicas}
    scalers = (one for one in case.cluster.autoscalers if max_replicas and one.target in there)
    most = [f"{one.target[1]}/{one.target[0].lower()}/{one.target[2]}={one.most}" for one in scalers]
    for changes in ({"scale": scale}, {"grow": growth}, {"scale": most}):
        if case.cluster.nodes and any(changes.values()):
            case = changed_case(case, changes)
        elif any(changes.values()):
            first = Revision.first(case)
            documents = first.edited(edits(changes)).documents
            cluster = edited_cluster(case.cluster, first.documents, documents)
            notes = tuple(dict.fromkeys((*case.notes, *cluster.notes)))
            case = replace(case, cluster=cluster, objects=tuple(documents), notes=notes)
    return case


def _has_zone_rules(case: Case) -> bool:
    """Whether some pods get no node that has no zone, or are to be in different ones."""
    templates = case.cluster.templates
    terms = (term for one in templates for term in (*one.pod_affinity.required, *one.pod_anti_affinity.required))
    rules = (rule for one in templates for rule in one.topology_spread_constraints)
    hard = (rule for rule in rules if rule.when_unsatisfiable == "DoNotSchedule")
    return ZONE in {*(term.topology_key for term in terms), *(rule.topology_key for rule in hard)}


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
            "size", f"admission refuses all pods, such as those of {refused['workload']}: {refused['why']}"
        )
    if not waiting.groups:
        raise ScenarioError("size", "the input has no pods that could run on other nodes; give manifests or a snapshot")
    subject, reason = counted(len(names), "pod"), f"Pending for a reason that no such node ends: {listed(names, 3)}"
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
        why = "they are in several currencies" if len(known) == len(prices) else "some shapes have none"
        notes.append(Note(category=UNKNOWN, subject="prices", reason=f"{why}, so that nodes are counted", first=True))
    return np.ones(len(nodes)), []


def _row(plan: str, node: Node, count: int, *, shape: str, option: str) -> dict[str, object]:
    price = checked_price(node)
    cost = per_month([price])
    return {
        "plan": plan,
        "shape": shape,
        "zone": node.labels.get(ZONE, ""),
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
    chosen = (nodes[row] for row in gone.nodes)
    return Sizing(
        mixes=MIXES.table(_row(REMOVED, one, 1, shape=one.name, option=f"--remove-node {one.name}") for one in chosen),
        packing=PACKING.table(()),
        beginning=beginning,
        survive=survive,
        present=len(nodes),
        state=gone.state,
        is_priced=bool(prices),
        price_dates=_dates(prices),
        most_saved=gone.bound,
        is_enough=True,
        shortage=gone.shortage,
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

    placed = place_case(market.case(found.scheduled or found.largest or [1] * len(market.pools)))
    tried = zip(market.pools, found.largest or (), strict=False)
    packing = found.packing
    bound = np.flatnonzero(packing.pod_active & (packing.pod_node != PENDING)).tolist() if packing else []
    places = sorted((packing.pod_key(pod), packing.nodes[packing.pod_node[pod]].name) for pod in bound if packing)
    return Sizing(
        mixes=MIXES.table(
            [*rows(SCHEDULED, found.scheduled), *rows(PACKED, found.packed), *rows(NEXT, found.runner_up)]
        ),
        packing=PACKING.table({"pod": pod, "node": node} for pod, node in places),
        beginning=_beginning(placed, notes),
        survive=survive,
        present=market.present,
        state=without_stranded(placed.state, placed.case.profile) if found.scheduled else None,
        is_priced=bool(prices),
        price_dates=_dates(prices),
        bound=found.bound,
        shortage=found.shortage,
        is_at_most=any(count == pool.most for pool, count in tried),
        is_interrupted=found.is_interrupted,
    )


def _beginning(placed: Placed, notes: Sequence[Note]) -> Beginning:
    """That of *placed* with *notes*, and with one on the Jobs that have no pods."""
    running = {workload_of(placed.state, pod) for pod in np.flatnonzero(placed.state.pod_active).tolist()}
    jobs = (one for one in placed.case.cluster.workloads if one.kind in TO_AN_END and not one.finished)
    names = sorted({one.key for one in jobs if one.owner is None} - running)
    reason = f"no node is planned for pods that run to an end and do not run now: {listed(names, 3)}"
    of_jobs = [Note(category=LEFT_OUT, subject="Jobs and CronJobs", reason=reason, first=True)] * bool(names)
    return placed.beginning.with_notes([*notes, *of_jobs])


def _dates(prices: Sequence[Price]) -> tuple[str, ...]:
    return tuple(sorted({price.listed for price in prices} - {""}))
