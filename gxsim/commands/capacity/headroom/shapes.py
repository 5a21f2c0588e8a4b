"""Find which additional node would add headroom: a clone of an existing node, or the smallest one that helps."""

import math
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction
from itertools import zip_longest
from typing import Annotated

from gxsim.analysis.capacity.copies.free_capacity import MAX_COPIES, Capacity, SearchOptions, count_capacity
from gxsim.analysis.fit.buying.copies import choose_copied_nodes
from gxsim.analysis.fit.buying.offers import rank_existing_shapes
from gxsim.analysis.fit.buying.trial_nodes import with_node
from gxsim.analysis.fit.placement.cost import Currency, MonthlyCost, summarise_cost
from gxsim.analysis.fit.placement.increments import Increment, Tenant
from gxsim.analysis.fit.placement.resource_measures import REQUESTS, RequestRewriter
from gxsim.analysis.fit.placement.unschedulable import limiting_reason
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.scheduler import DEFAULT_PROFILE, place
from gxsim.kube.state import CPU, MEMORY, PODS, STORAGE, ClusterState
from gxsim.loader.node_pools.node_sets import find_copied_node, resolve_shape
from gxsim.loader.nodes.cloned_nodes import new_node_like
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.node_shape import MIN_CPU_MILLI, MIN_MEMORY_BYTES, SOURCE, build_nodes
from gxsim.loader.nodes.typed_nodes import ExistingNode
from gxsim.loader.operators.instance_managers import build_instance_managers
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.node import HOSTNAME, HUGE_PAGES, Node, is_extended, labels_for_clone
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.nodes import has_disk_size
from gxsim.util.units import format_quantity

MAX_SHAPES = 3
MAX_EXTRA_NODES = 10  # tried in order to fit one more copy
SMALLEST = "smallest for one more copy"


class ExtraNodeRow(Row, frozen=True):
    """Additional copies that fit with one more node of each shape; the first row is the smallest that fits a copy."""

    like: Annotated[str, "Node or shape that the new node is modelled on", "One more node like"]
    cpu_milli: Annotated[int, "Allocatable CPU", "CPU"]
    memory_bytes: Annotated[int, "Allocatable memory", "Memory"]
    disk_bytes: Annotated[int | None, "Allocatable ephemeral storage; empty: unknown", "Disk"]
    pods: Annotated[int, "Pod slots"]
    extended: Annotated[str, "Extended resources and huge pages, in the syntax of --add-node", "Other"]
    more: Annotated[int, "Additional copies that fit, after Pending pods are placed", "Extra that then fit"]
    machine_type: Annotated[str, "Its machine type; empty: it has none", "Machine type"]
    cost_per_month: MonthlyCost
    currency: Currency
    nodes_for_one: Annotated[
        int | None,
        f"Such nodes needed for one more copy; empty: over {MAX_EXTRA_NODES}, or over one and not searched",
        "Nodes needed for one more",
    ]
    blocked: Annotated[str, f"Workload of the copy that does not fit even with {MAX_EXTRA_NODES} such nodes"]
    blocked_by: Annotated[Reason | str, "Why the last of these nodes rejects it"]


SHAPES = TableSchema.of(ExtraNodeRow, "shapes", given_by=("gxsim headroom",))


CandidateNode = tuple[str, Node]  # the name of the node or shape that it is modelled on, and the node to add


def parse_candidate_node(state: ClusterState, shape: str) -> CandidateNode:
    """Build the candidate node for *shape*: a node shape, machine type, node or pool.

    Raises ScenarioError if invalid.
    """
    where = Argument("buy", shape)
    if copied := choose_copied_nodes(shape, where, state.cluster):
        return copied[0].name, new_node_like(copied[0])
    plain = resolve_shape(where, [*map(ExistingNode.from_node, state.nodes)])[0]
    if like := find_copied_node(Argument("buy", plain), state.node_index):
        return like, new_node_like(state.nodes[state.node_index[like]])
    try:
        return shape, build_nodes(plain, state.node_index)[0]
    except ScenarioError as error:
        raise ScenarioError(where, *error.args[1:]) from None


def clone_removed_nodes(removed: Sequence[Node]) -> list[CandidateNode]:
    """Return a candidate clone for each of the first ``MAX_SHAPES`` nodes that a change has *removed*."""
    return [(node.name, new_node_like(node)) for node in removed[:MAX_SHAPES]]


def shape_table(
    state: ClusterState,
    increment: Increment,
    now: Capacity,
    search: SearchOptions,
    offers: Sequence[CandidateNode] = (),
) -> Table[ExtraNodeRow]:
    """Build the ``shapes`` table: the smallest node that fits one more copy, the most common shapes, and *offers*.

    ``more`` is the gain over the current capacity *now*, after the new node has taken its DaemonSet pods and any
    Pending pods. The table is empty if the current capacity already exceeds ``MAX_COPIES``.
    """
    search = replace(search, max_copies=MAX_COPIES, by_node=False)
    if now.limited:
        now = count_capacity(state, increment, REQUESTS, search)
    if now.limited:
        return SHAPES.build(())
    candidates = [*_build_smallest_node(state, increment), *_clone_common_nodes(state), *offers]
    rows = []
    for like, node in dict(candidates).items():
        larger = with_node(state, node, search.profile, like)
        place(larger, profile=search.profile)
        fits = count_capacity(larger, increment, REQUESTS, search).fits
        amounts, cost = larger.allocatable[-1], summarise_cost([node])
        more = max(0, fits - now.fits)
        should_search = isinstance(increment, Tenant) or like in dict(offers)
        needed, final_capacity = 1 if more else None, None
        if should_search and not more:
            needed, final_capacity = _count_nodes_for_one_copy(larger, increment, (like, node), now, search)
        rows.append(
            ExtraNodeRow(
                like=like,
                cpu_milli=int(amounts[CPU]),
                memory_bytes=int(amounts[MEMORY]),
                disk_bytes=int(amounts[STORAGE]) if like == SMALLEST or has_disk_size(larger)[-1] else None,
                pods=int(amounts[PODS]),
                extended=_format_extended_resources(larger),
                more=more,
                nodes_for_one=needed,
                blocked=final_capacity.workload if final_capacity else "",
                blocked_by=_explain_newest_node(final_capacity) if final_capacity else "",
                machine_type=machine_type_of(node.labels),
                cost_per_month=cost.cost_per_month,
                currency=cost.currency,
            )
        )
    return SHAPES.build(rows)


def _count_nodes_for_one_copy(
    larger: ClusterState, increment: Increment, added: CandidateNode, now: Capacity, search: SearchOptions
) -> tuple[int, None] | tuple[None, Capacity]:
    """Count the new nodes of one shape needed to fit one more copy of *increment* (a pod, replica or tenant).

    *added* is the name of the shape and the node to clone. *larger* is the cluster with the first such node, which was
    not enough, and *now* is the capacity without it. Each further clone takes its DaemonSet pods and any Pending pods
    before copies are counted. Return (new nodes including the first, None). If ``MAX_EXTRA_NODES`` are not enough,
    return (None, the capacity with that many), which says what still blocks the copy.
    """
    like, node = added
    for count in range(2, MAX_EXTRA_NODES + 1):
        name = f"{node.name}-{count}"
        clone = replace(node, name=name, labels=labels_for_clone(node.labels, node.name, name))
        larger = with_node(larger, clone, search.profile, like)
        place(larger, profile=search.profile)
        capacity = count_capacity(larger, increment, REQUESTS, replace(search, max_copies=now.fits + 1))
        if capacity.fits > now.fits:
            return count, None
    return None, capacity


def _explain_newest_node(capacity: Capacity) -> Reason | str:
    """Return why the most recently added node rejects the next copy, or the overall reason if it was not checked."""
    return limiting_reason([(capacity.violations_on(-1), 1)]) or capacity.limited_by


def _format_extended_resources(state: ClusterState) -> str:
    """Format the extended resources and huge pages of the last node, such as ``nvidia.com/gpu=8,hugepages-2Mi=1Gi``."""
    amounts = zip(state.resources[PODS + 1 :], state.allocatable[-1, PODS + 1 :].tolist(), strict=True)
    return ",".join(
        f"{name}={format_quantity(Fraction(amount), 'binary' if name.startswith(HUGE_PAGES) else 'decimal')}"
        for name, amount in amounts
        if amount and is_extended(name)
    )


def _clone_common_nodes(state: ClusterState) -> list[tuple[str, Node]]:
    """Return a healthy clone of one node for each of the most common shapes in a pool and zone, with its name.

    Every pool comes before the second shape of any.
    """
    by_pool = defaultdict[str, list[Node]](list)
    for pool, _, node in rank_existing_shapes(state.nodes, state.cluster):
        by_pool[pool].append(node)
    originals = [node for turn in zip_longest(*by_pool.values()) for node in turn if node]
    return [(node.name, new_node_like(node)) for node in originals[:MAX_SHAPES]]


def _build_smallest_node(state: ClusterState, increment: Increment) -> list[tuple[str, Node]]:
    """Build the smallest node that fits one copy of *increment* and its DaemonSet pods.

    It has no taints and only a hostname label. It has at least the minimum CPU and memory of a node shape, rounded up
    to 100m and 64Mi. Return a list of one (name in the table, node) pair, or an empty list if admission rejects the
    copy.
    """
    huge = _build_node({"cpu": 2**40, "memory": 2**60, "ephemeral-storage": 2**60, "pods": 2**30})
    bare = with_node(state, huge, DEFAULT_PROFILE)
    daemons = bare.requested[-1].copy()
    # Longhorn's instance manager requests a share of its node's CPU, not a fixed amount.
    managers = build_instance_managers(state.cluster, [huge])
    proportional_milli = sum(manager.template.requests.get("cpu", 0) for manager in managers)
    daemons[CPU] -= proportional_milli
    usable_share = 1 - proportional_milli / huge.allocatable["cpu"]
    trial = bare.copy()
    try:
        pods = increment.create(trial, Admission(trial), 1, RequestRewriter(REQUESTS))
    except AdmissionError:
        return []
    total = daemons + trial.requests_of(pods).sum(axis=0)
    extended = Counter(dict(zip(bare.resources, daemons.tolist(), strict=True)))
    for pod in pods:  # by name, because the cluster may not have this resource yet
        extended.update(trial.template_of(pod).requests)
    others = {name: amount for name, amount in extended.items() if is_extended(name)}
    amounts = {
        "cpu": 100 * math.ceil(max(round(total[CPU] / usable_share), MIN_CPU_MILLI) / 100),
        "memory": 2**26 * math.ceil(max(total[MEMORY], MIN_MEMORY_BYTES) / 2**26),
        "ephemeral-storage": int(total[STORAGE]),
        "pods": int(total[PODS]),
    }
    return [(SMALLEST, _build_node(amounts | others))]


def _build_node(amounts: dict[str, int]) -> Node:
    name = "further-node"
    return Node(name=name, labels={HOSTNAME: name}, allocatable=amounts, capacity=amounts, source=SOURCE)
