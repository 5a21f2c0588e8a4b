"""Which further node would make room: one like those there are, or the smallest that does."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction

import numpy as np

from gxsim.analysis.headroom.free_capacity import MOST, Room, Search, room
from gxsim.analysis.placement.cost import COST, cost_of
from gxsim.analysis.placement.increments import Increment, Tenant
from gxsim.analysis.placement.resource_measures import REQUESTS, Recount, emptied, populate
from gxsim.analysis.placement.unschedulable import limiting_reason
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.controllers.volume.ephemeral_claims import trial_pod
from gxsim.kube.controllers.workloads.daemon_set import missing_daemons
from gxsim.kube.scheduler import DEFAULT_PROFILE, Profile, place
from gxsim.kube.state import CPU, MEMORY, PODS, STORAGE, ClusterState
from gxsim.loader.nodes.cloned_nodes import is_lasting
from gxsim.loader.nodes.csi_nodes import with_csi_nodes
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.node_shape import LEAST_CPU_MILLI, LEAST_MEMORY_BYTES, SOURCE, nodes_of_shape, written_fields
from gxsim.loader.nodes.typed_nodes import Present, without_types
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.node import HOSTNAME, HUGE_PAGES, Node, is_extended, labels_of_twin
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.nodes import has_disk_size
from gxsim.util.units import format_quantity

MOST_SHAPES = 3
MOST_FURTHER = 10  # nodes that are tried for one copy
SMALLEST = "smallest for one more copy"
SHAPES = TableSchema(
    "shapes",
    "Additional copies that fit with one more node of each shape; the first row is the smallest that fits a copy",
    (
        Column("like", str, "Node or shape that the new node is modelled on", "Node like"),
        Column("cpu_milli", int, "Allocatable CPU", "CPU"),
        Column("memory_bytes", int, "Allocatable memory", "Memory"),
        Column("disk_bytes", int, "Allocatable ephemeral storage; empty: unknown", "Disk"),
        Column("pods", int, "Pod slots"),
        Column(
            "extended",
            str,
            "Extended resources and huge pages, in the syntax of --add-node",
            "Other",
        ),
        Column("more", int, "Additional copies that fit, after Pending pods are placed", "More copies"),
        Column("machine_type", str, "Its machine type; empty: it has none", "Machine type"),
        COST["cost_per_month"],
        COST["currency"],
        Column(
            "nodes_for_one",
            int,
            f"Such nodes needed for one more copy; empty: over {MOST_FURTHER}, or over one and not searched",
            "Nodes per copy",
        ),
        Column("blocked", str, f"Workload of the copy that does not fit even with {MOST_FURTHER} such nodes"),
        Column("blocked_by", str, "Why the last of these nodes rejects it"),
    ),
    given_by=("gxsim headroom",),
)


Offer = tuple[str, Node]  # a further node, and the node or shape that it is like


def offer(state: ClusterState, shape: str) -> Offer:
    """The further node that *shape* means, which may be a machine type or the name of a node. Raises ScenarioError."""
    where = Argument("buy", shape)
    plain = without_types(where, [*map(Present.of, state.nodes)])[0]
    like = dict(written_fields(plain)).get("like", "").removeprefix("node/")
    if like in state.node_index:
        return like, new_node_like(state.nodes[state.node_index[like]])
    try:
        return shape, nodes_of_shape(plain, state.node_index)[0]
    except ScenarioError as error:
        raise ScenarioError(where, *error.args[1:]) from None


def replacements(removed: Sequence[Node]) -> list[Offer]:
    """New nodes like the first that a change has *removed*."""
    return [(node.name, new_node_like(node)) for node in removed[:MOST_SHAPES]]


def shape_table(
    state: ClusterState, increment: Increment, now: Room, search: Search, offers: Sequence[Offer] = ()
) -> Table:
    """One row per node to add: the smallest that lets one more copy in, the commonest shapes, and the *offers*.

    ``more`` copies fit with it than now, its DaemonSet pods and the Pending pods that it takes deducted;
    0 where no node of this shape helps. There is no row where more fit now than are ever counted.
    """
    if now.limited and (now := room(state, increment, REQUESTS, replace(search, most=MOST, by_node=False))).limited:
        return SHAPES.table(())
    candidates = [*_least(state, increment), *_existing(state), *offers]
    rows = []
    for like, node in dict(candidates).items():
        larger = with_node(state, node, like=like, profile=search.profile)
        place(larger, profile=search.profile)
        fits = room(larger, increment, REQUESTS, replace(search, most=MOST, by_node=False)).fits
        amounts, cost = larger.allocatable[-1], cost_of([node])
        more = max(0, fits - now.fits)
        is_asked = isinstance(increment, Tenant) or like in dict(offers)
        needed, last = 1 if more else None, None
        if is_asked and not more:
            needed, last = _nodes_for_one(larger, increment, (like, node), now, search)
        rows.append(
            {
                "like": like,
                "cpu_milli": int(amounts[CPU]),
                "memory_bytes": int(amounts[MEMORY]),
                "disk_bytes": int(amounts[STORAGE]) if like == SMALLEST or has_disk_size(larger)[-1] else None,
                "pods": int(amounts[PODS]),
                "extended": _extended(larger),
                "more": more,
                "nodes_for_one": needed,
                "blocked": last.workload if last else "",
                "blocked_by": _against_newest(last) if last else "",
                "machine_type": machine_type_of(node.labels),
                "cost_per_month": cost["cost_per_month"],
                "currency": cost["currency"],
            }
        )
    return SHAPES.table(rows)


def _nodes_for_one(
    larger: ClusterState, increment: Increment, added: Offer, now: Room, search: Search
) -> tuple[int, None] | tuple[None, Room]:
    """How many nodes like the one *added* to make *larger* let one more copy in; else the room with MOST_FURTHER."""
    like, node = added
    for count in range(2, MOST_FURTHER + 1):
        name = f"{node.name}-{count}"
        twin = replace(node, name=name, labels=labels_of_twin(node.labels, node.name, name))
        larger = with_node(larger, twin, like=like, profile=search.profile)
        place(larger, profile=search.profile)
        last = room(larger, increment, REQUESTS, replace(search, most=now.fits + 1, by_node=False))
        if last.fits > now.fits:
            return count, None
    return None, last


def _against_newest(last: Room) -> Reason | str:
    """``binds`` of the node that was added last; of all nodes where that one was not asked."""
    return limiting_reason([(last.against(-1), 1)]) or last.binds


def _extended(state: ClusterState) -> str:
    """What the last node can give to pods beside CPU, memory, disk and pods: ``nvidia.com/gpu=8,hugepages-2Mi=1Gi``."""
    amounts = zip(state.resources[PODS + 1 :], state.allocatable[-1, PODS + 1 :].tolist(), strict=True)
    return ",".join(
        f"{name}={format_quantity(Fraction(amount), 'binary' if name.startswith(HUGE_PAGES) else 'decimal')}"
        for name, amount in amounts
        if amount and is_extended(name)
    )


def with_node(state: ClusterState, node: Node, *, like: str = "", profile: Profile = DEFAULT_PROFILE) -> ClusterState:
    """*state* with one node more, on which DaemonSets have their pods; nothing else moves.

    It can attach as many volumes as the node that it is *like*, or else as a node made from a shape.
    """
    csi_nodes = (replace(csi, name=node.name) for csi in state.cluster.csi_nodes if csi.name == like)
    cluster = replace(state.cluster, nodes=(*state.nodes, node), csi_nodes=(*state.cluster.csi_nodes, *csi_nodes))
    if like not in state.node_index:
        cluster, _ = with_csi_nodes(cluster, [node])
    larger = emptied(state, cluster)
    populate(larger, state, lambda template, workload: template)
    daemon_sets = [row for row, owner in enumerate(larger.owners) if owner.kind == "DaemonSet"]
    pods = [pod for row in daemon_sets for pod in missing_daemons(larger, row, nodes=[len(state.nodes)])]
    rows = [trial_pod(larger, pod.name, pod.template, owner=pod.owner, ordinal=pod.ordinal) for pod in pods]
    place(larger, rows, profile=profile)
    return larger


def _existing(state: ClusterState) -> list[tuple[str, Node]]:
    """A twin of one node of each of the commonest shapes: its labels but the host name, no taints of its trouble."""
    shapes: dict[tuple, list[int]] = {}
    for node in np.flatnonzero(state.node_exists).tolist():
        labels = {k: v for k, v in state.nodes[node].labels.items() if k != HOSTNAME}
        key = (tuple(state.allocatable[node]), tuple(sorted(labels.items())), new_node_like(state.nodes[node]).taints)
        shapes.setdefault(key, []).append(node)
    commonest = sorted(shapes.values(), key=lambda nodes: (-len(nodes), nodes[0]))[:MOST_SHAPES]
    return [(state.nodes[nodes[0]].name, new_node_like(state.nodes[nodes[0]])) for nodes in commonest]


def new_node_like(node: Node) -> Node:
    """A healthy node of the same pool and zone as *node*."""
    name = f"{node.name}-twin"
    labels = labels_of_twin(node.labels, node.name, name)
    taints = tuple(taint for taint in node.taints if is_lasting(taint.key))
    return replace(node, name=name, uid="", labels=labels, taints=taints, unschedulable=False, condition="True")


def _least(state: ClusterState, increment: Increment) -> list[tuple[str, Node]]:
    """The smallest node without labels or taints that takes one copy and the DaemonSet pods of any such node.

    It has at least the CPU and memory that a shape must have, also for pods that request none.
    """
    bare = with_node(state, _node({"cpu": 2**40, "memory": 2**60, "ephemeral-storage": 2**60, "pods": 2**30}))
    daemons = bare.requested[-1].copy()
    trial = bare.copy()
    try:
        pods = increment.create(trial, Admission(trial), 1, Recount(REQUESTS))
    except Refused:
        return []
    total = daemons + trial.template_requests[trial.pod_template[pods]].sum(axis=0)
    extended = Counter(dict(zip(bare.resources, daemons.tolist(), strict=True)))
    for pod in pods:  # by name: the cluster may have no such resource yet
        extended.update(trial.templates[trial.pod_template[pod]].requests)
    others = {name: amount for name, amount in extended.items() if is_extended(name)}
    amounts = {
        "cpu": 100 * math.ceil(max(total[CPU], LEAST_CPU_MILLI) / 100),
        "memory": 2**26 * math.ceil(max(total[MEMORY], LEAST_MEMORY_BYTES) / 2**26),
        "ephemeral-storage": int(total[STORAGE]),
        "pods": int(total[PODS]),
    }
    return [(SMALLEST, _node(amounts | others))]


def _node(amounts: dict[str, int]) -> Node:
    name = "further-node"
    return Node(name=name, labels={HOSTNAME: name}, allocatable=amounts, capacity=amounts, source=SOURCE)
