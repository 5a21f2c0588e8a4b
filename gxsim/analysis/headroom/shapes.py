"""Find which additional node would add headroom: a clone of an existing node, or the smallest one that helps."""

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
MOST_FURTHER = 10  # tried in order to fit one more copy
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


Offer = tuple[str, Node]  # the name of the node or shape that it is modelled on, and the node to add


def offer(state: ClusterState, shape: str) -> Offer:
    """Build the candidate node for *shape*: a node shape, machine type or node name.

    Raises ScenarioError if invalid.
    """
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
    """Return a candidate clone for each of the first ``MAX_SHAPES`` nodes that a change has *removed*."""
    return [(node.name, new_node_like(node)) for node in removed[:MOST_SHAPES]]


def shape_table(
    state: ClusterState, increment: Increment, now: Room, search: Search, offers: Sequence[Offer] = ()
) -> Table:
    """Build the ``shapes`` table: the smallest node that fits one more copy, the most common shapes, and *offers*.

    ``more`` is the gain over the current capacity *now*, after the new node has taken its DaemonSet pods and any
    Pending pods. The table is empty if the current capacity already exceeds ``MAX_COPIES``.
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
        should_search = isinstance(increment, Tenant) or like in dict(offers)
        needed, final_capacity = 1 if more else None, None
        if should_search and not more:
            needed, final_capacity = _nodes_for_one(larger, increment, (like, node), now, search)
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
                "blocked": final_capacity.workload if final_capacity else "",
                "blocked_by": _against_newest(final_capacity) if final_capacity else "",
                "machine_type": machine_type_of(node.labels),
                "cost_per_month": cost["cost_per_month"],
                "currency": cost["currency"],
            }
        )
    return SHAPES.table(rows)


def _nodes_for_one(
    larger: ClusterState, increment: Increment, added: Offer, now: Room, search: Search
) -> tuple[int, None] | tuple[None, Room]:
    """Add clones of the node *added* to *larger*, which already has one, until one more copy fits than *now*.

    Return (number of nodes, None), or (None, the capacity with ``MAX_EXTRA_NODES`` nodes) if that is not enough.
    """
    like, node = added
    for count in range(2, MOST_FURTHER + 1):
        name = f"{node.name}-{count}"
        clone = replace(node, name=name, labels=labels_of_twin(node.labels, node.name, name))
        larger = with_node(larger, clone, like=like, profile=search.profile)
        place(larger, profile=search.profile)
        capacity = room(larger, increment, REQUESTS, replace(search, most=now.fits + 1, by_node=False))
        if capacity.fits > now.fits:
            return count, None
    return None, capacity


def _against_newest(capacity: Room) -> Reason | str:
    """Return why the most recently added node rejects the next copy, or the overall reason if it was not checked."""
    return limiting_reason([(capacity.against(-1), 1)]) or capacity.binds


def _extended(state: ClusterState) -> str:
    """Format the extended resources and huge pages of the last node, such as ``nvidia.com/gpu=8,hugepages-2Mi=1Gi``."""
    amounts = zip(state.resources[PODS + 1 :], state.allocatable[-1, PODS + 1 :].tolist(), strict=True)
    return ",".join(
        f"{name}={format_quantity(Fraction(amount), 'binary' if name.startswith(HUGE_PAGES) else 'decimal')}"
        for name, amount in amounts
        if amount and is_extended(name)
    )


def with_node(state: ClusterState, node: Node, *, like: str = "", profile: Profile = DEFAULT_PROFILE) -> ClusterState:
    """Return a copy of *state* with *node* and its DaemonSet pods added. No other pod moves.

    The node gets the volume attach limits of the existing node named *like*, or else those of a node made from a shape.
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
    """Return a healthy clone of one node for each of the most common node shapes, with that node's name."""
    shapes: dict[tuple, list[int]] = {}
    for node in np.flatnonzero(state.node_exists).tolist():
        labels = {label: value for label, value in state.nodes[node].labels.items() if label != HOSTNAME}
        key = (tuple(state.allocatable[node]), tuple(sorted(labels.items())), new_node_like(state.nodes[node]).taints)
        shapes.setdefault(key, []).append(node)
    commonest = sorted(shapes.values(), key=lambda nodes: (-len(nodes), nodes[0]))[:MOST_SHAPES]
    return [(state.nodes[nodes[0]].name, new_node_like(state.nodes[nodes[0]])) for nodes in commonest]


def new_node_like(node: Node) -> Node:
    """Return a clone of *node* in the same pool and zone that is Ready, schedulable and free of transient taints."""
    name = f"{node.name}-twin"
    labels = labels_of_twin(node.labels, node.name, name)
    taints = tuple(taint for taint in node.taints if is_lasting(taint.key))
    return replace(node, name=name, uid="", labels=labels, taints=taints, unschedulable=False, condition="True")


def _least(state: ClusterState, increment: Increment) -> list[tuple[str, Node]]:
    """Return the smallest node, without labels or taints, that fits one copy and its own DaemonSet pods.

    It has at least the minimum CPU and memory of a node shape. The list is empty if admission rejects the copy.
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
    for pod in pods:  # by name, because the cluster may not have this resource yet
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
