"""Sum capacity, requests, usage and cost by pool, namespace or any other group.

A pod is charged for the larger of its request and its usage, so one without requests is not free. CPU, memory and GPUs
weigh the same in the price of a node. Whatever no pod is charged for is idle.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Annotated, NamedTuple

import numpy as np
from msgspec import structs

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.fit.placement.cost import Currency
from gxsim.analysis.fit.placement.grouping import (
    DOWN_GROUP,
    NO_GROUP,
    PENDING_GROUP,
    Group,
    Grouping,
    GroupNames,
    name_absence,
)
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.pool_requests import PoolMeter, sum_nodes
from gxsim.analysis.fit.placement.pool_table import PoolTotalsRow, build_pool_table
from gxsim.analysis.fit.placement.price_basis import PriceBasis, find_price_basis
from gxsim.analysis.fit.placement.resource_table import EXTENDED, IDLE, LIMITS, REQUESTS, RESOURCE, PodResources
from gxsim.analysis.fit.placement.storage_requests import StorageClassRow, StorageRequestRow, build_storage_tables
from gxsim.analysis.fit.placement.storage_supply import SupplyRow
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import CPU, MEMORY
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.nodes.unknown_sizes import has_made_up_size, require_node_sizes
from gxsim.model.base.notes import Action
from gxsim.model.base.table import AnyTable, Repeated, Row, Table, TableSchema

AMOUNT_UNITS = {"cpu": "cpu_milli", "memory": "memory_bytes"}


class GroupAmounts(NamedTuple):
    """The columns of ``totals`` that are about one resource."""

    allocatable: int | None
    requests: int
    limits: int | None = None
    usage: int | None = None
    cordoned: int | None = None


class TotalsRow(Row, frozen=True):
    """Capacity, requests, usage and cost by group. The costs add up to that of the nodes."""

    by: Annotated[str, "What the groups are: pool, node, zone, namespace, workload, application or labels"]
    group: Annotated[
        str,
        f"Its name; {IDLE}: what no pod is charged for; {PENDING_GROUP}: pods without a node; "
        f"{DOWN_GROUP}: nodes that are not Ready, and their pods; {NO_GROUP}: those without the label",
    ]
    nodes: Annotated[int | None, "Nodes in the group; empty: it is a group of pods"]
    pods: Annotated[int, "Pods in the group, or on its nodes"]
    pods_without_usage: Annotated[int, "Those of them whose usage is unknown; they are charged for their requests"]
    allocatable_cpu_milli: Annotated[int | None, "Allocatable CPU; empty: it is a group of pods"]
    allocatable_memory_bytes: Annotated[int | None, "Allocatable memory; empty: it is a group of pods"]
    requests_cpu_milli: Annotated[int, REQUESTS[0].meaning]
    requests_memory_bytes: Annotated[int, REQUESTS[1].meaning]
    limits_cpu_milli: Annotated[int | None, LIMITS[0].meaning]
    limits_memory_bytes: Annotated[int | None, LIMITS[1].meaning]
    usage_cpu_milli: Annotated[int | None, "CPU that the pods with known usage use; empty: there are none"]
    usage_memory_bytes: Annotated[int | None, "Memory that the pods with known usage use; empty: there are none"]
    allocatable_extended: Annotated[
        Mapping[str, int | None], Repeated(f"allocatable_{RESOURCE}"), "Allocatable amount of each extended resource"
    ]
    requests_extended: Annotated[Mapping[str, int | None], Repeated(EXTENDED.name), EXTENDED.meaning]
    cost_per_month: Annotated[
        float | None,
        "The price of its nodes, or its pods' share of theirs by the larger of request and usage; empty: unknown",
    ]
    idle_cost_per_month: Annotated[float | None, "The part of the cost that no pod is charged for; empty: unknown"]
    unused_cost_per_month: Annotated[
        float | None, "The part of the cost that is requested but not used; empty: unknown"
    ]
    currency: Currency
    subgroup: Annotated[str, "Its value of the second key; empty: there is one key"]
    kind: Annotated[str, "The kinds of its workloads"]
    nodes_spanned: Annotated[int, "Nodes that hold its pods"]
    unused_cpu_milli: Annotated[
        int | None, "CPU that each pod requests above its usage, summed; empty: none is measured"
    ]
    unused_memory_bytes: Annotated[int | None, "The same for memory"]
    pods_without_cpu_limit: Annotated[int, "Pods with a container that has no CPU limit"]
    pods_without_memory_limit: Annotated[int, "Pods with a container that has no memory limit"]
    nodes_cordoned: Annotated[int | None, "Its Ready nodes that are cordoned; empty: it is a group of pods"]
    cordoned_cpu_milli: Annotated[int | None, "Allocatable CPU that is free on those, which no new pod can have"]
    cordoned_memory_bytes: Annotated[int | None, "The same for memory"]

    def get_amounts(self, amount: str) -> GroupAmounts:
        """Return the columns whose names end with *amount*: a value of ``AMOUNT_UNITS``, or an extended resource."""
        if amount in self.requests_extended:
            return GroupAmounts(self.allocatable_extended[amount], self.requests_extended[amount] or 0)
        return GroupAmounts(*(getattr(self, f"{measure}_{amount}") for measure in GroupAmounts._fields))


TOTALS = TableSchema.of(TotalsRow, "totals", given_by=("gxsim headroom",))


class GroupChange(NamedTuple):
    """The totals of a group before and after a failure or a change."""

    group: str
    subgroup: str
    old: TotalsRow
    new: TotalsRow


class GroupMoveRow(Row, frozen=True):
    """Pods that have moved, by the first key that is of nodes, or else by pool."""

    old: Annotated[str, f"The group of the node that they left; {PENDING_GROUP}: they had none", "From"]
    new: Annotated[str, f"The group of the node of their replacements; {PENDING_GROUP}: these have none", "To"]
    pods: Annotated[int, "Their number", "Pods moved"]
    to_new_nodes: Annotated[int, "Those of them on nodes that did not exist before", "To new nodes"]


type GroupRow = TotalsRow | GroupChange


@dataclass(frozen=True, slots=True, kw_only=True)
class CapacityTotals(CommandResult):
    """The capacity of a cluster, by group. It has no verdict.

    Attributes
    ----------
    totals : Table
        Capacity, requests, usage and cost of each group. Groups of nodes are sorted fullest first, and groups of pods
        dearest first.
    totals_by_pool : Table
        The requested share of each node pool, with all nodes up and with its worst node down.
    storage_requests, storage_by_class, storage_supply : Table
        What PVCs request by group, each StorageClass beside its supply, and each disk or pool of the cluster's own.
    totals_change, moves_by_group : Table or None
        After a failure or a change: the totals before and after, and the pods that have moved. The other tables then
        describe the cluster afterwards.
    before : CapacityTotals or None
        The totals before it.
    when : str
        The moment that counts as afterwards, such as "1h into the failure".
    """

    totals: Table[TotalsRow]
    totals_by_pool: Table[PoolTotalsRow]
    storage_requests: Table[StorageRequestRow]
    storage_by_class: Table[StorageClassRow]
    storage_supply: Table[SupplyRow]
    totals_change: Table[Row] | None = None
    moves_by_group: Table[GroupMoveRow] | None = None
    changes: Sequence[GroupChange] = field(default=(), repr=False)  # the rows of ``totals_change``
    before: CapacityTotals | None = field(default=None, repr=False)
    when: str = ""
    grouping: Grouping = Grouping()
    sort_by: str = ""
    node_groups: Mapping[str, TotalsRow] = field(default_factory=dict, repr=False)  # see ``sum_node_groups``
    prices: PriceBasis = field(default=PriceBasis(), repr=False)
    beginning: InputSummary | None = None


def sum_capacity(placed: Placed, grouping: Grouping, namespace: str = "", sort_by: str = "") -> CapacityTotals:
    """Sum the capacity of *placed*. Groups of pods can be limited to a *namespace*. Raises ScenarioError."""
    require_node_sizes(placed.state.cluster)
    charges, storage = NodeCharges(placed), build_storage_tables(placed, grouping, namespace)
    totals = charges.tabulate(grouping, namespace)
    return CapacityTotals(
        totals=totals.schema.build(sort_groups(totals.records(), totals, sort_by)),
        sort_by=sort_by,
        node_groups=charges.sum_node_groups(grouping),
        totals_by_pool=build_pool_table(PoolMeter(placed.state)),
        storage_requests=storage.requests,
        storage_by_class=storage.by_class,
        storage_supply=storage.supply,
        grouping=grouping,
        prices=find_price_basis(placed.state.nodes),
        beginning=placed.beginning.measuring_capacity().touching(Action.MEASURE),
    )


def sort_groups[G: GroupRow](groups: list[G], table: AnyTable, column: str) -> list[G]:
    """Sort the *groups* of *table* by the numbers in *column*, if any: largest first, before the groups in brackets.

    Raises ScenarioError for another column.
    """
    if not column:
        return groups
    numbers = [known.name for known in table.schema.columns if known.type in (int, float)]
    if column not in numbers:
        problem = f"the table {table.name} has no such column of numbers; {suggest_name(column, numbers)}"
        raise ScenarioError(Argument("sort_by", str(column)), problem)
    cells = zip(groups, table.columns[column], strict=True)
    return [group for group, _ in sorted(cells, key=lambda cell: (rank_brackets(cell[0]), -(cell[1] or 0)))]


def rank_brackets(row: GroupRow) -> int:
    """Return 0 for a *row* of named groups, and a higher number for each kind of group in brackets."""
    brackets = (NO_GROUP, DOWN_GROUP, PENDING_GROUP, IDLE)
    return max((rank for rank, name in enumerate(brackets, 1) if name in (row.group, row.subgroup)), default=0)


class NodeCharges:
    """Divides each node of a placed cluster among its pods. ``idle_shares`` has the rest of each node, by its row."""

    def __init__(self, placed: Placed):
        self._case, self._state = placed.case, placed.state
        self._resources = PodResources(placed)
        self._charged_shares: dict[int, float] = {}
        self._unused_shares: dict[int, float] = {}
        self.idle_shares: dict[int, float] = {}
        for node in np.flatnonzero(self._state.node_exists).tolist():
            self._divide(node)

    def tabulate(self, grouping: Grouping, namespace: str = "") -> Table[TotalsRow]:
        """Build the table ``totals``. With *namespace*, groups of pods count only its pods, and nothing is idle."""
        resources = self._resources
        names = GroupNames(self._case, self._state, resources.pods, grouping)
        nodes, pods = defaultdict[Group, list[int]](list), defaultdict[Group, list[int]](list)
        for pod in resources.pods:
            if grouping.is_of_nodes or namespace in ("", self._state.template_of(pod).namespace):
                pods[names.of_pod(pod)].append(pod)
        if grouping.is_of_nodes:
            for node in self.idle_shares:
                nodes[names.of_node(node)].append(node)
        elif not namespace:
            nodes[IDLE, ""] = list(self.idle_shares)

        rows = []
        for group in dict.fromkeys([*nodes, *pods]):
            row = self._sum_pods(pods[group], grouping, group)
            if grouping.is_of_nodes and nodes[group]:
                row = self._add_capacity(row, nodes[group])
            rows.append(self._add_costs(row, pods[group], nodes[group]))
        rows.sort(key=_rank)
        if grouping.then:  # The rows of one group stay together.
            groups = list(dict.fromkeys(row.group for row in rows))
            rows.sort(key=lambda row: (rank_absence(row), groups.index(row.group)))
        return TOTALS.for_each(RESOURCE, resources.extended).build(rows)

    def sum_node_groups(self, grouping: Grouping) -> dict[str, TotalsRow]:
        """Return the totals of each group of nodes that a key of pods subdivides. Empty for other groupings."""
        if grouping.is_of_nodes or grouping.node_key is None:
            return {}
        return {row.group: row for row in self.tabulate(grouping.node_key).records()}

    def _divide(self, node: int) -> None:
        state, pods, priced = self._state, self._resources.pods_by_node[node], self._resources.priced
        requests = state.requests_of(pods).astype(float)
        used = requests.copy()  # What is not measured counts as used in full.
        for position, pod in enumerate(pods):
            row = self._resources.amounts[pod]
            if row.usage_cpu_milli is not None:
                used[position, [CPU, MEMORY]] = row.usage_cpu_milli, row.usage_memory_bytes
        charged = np.maximum(requests, used)
        whole = np.maximum(state.allocatable[node], charged.sum(axis=0))  # so that idle is never negative
        offered = [resource for resource in priced if whole[resource]]
        weights = 1 / (whole[offered] * len(offered))
        charged_shares = charged[:, offered] @ weights
        self._charged_shares.update(zip(pods, charged_shares.tolist(), strict=True))
        self._unused_shares.update(zip(pods, ((charged - used)[:, offered] @ weights).tolist(), strict=True))
        self.idle_shares[node] = max(0.0, 1 - float(charged_shares.sum()))

    def _sum_pods(self, pods: Sequence[int], grouping: Grouping, group: Group) -> TotalsRow:
        """Return the row of a *group*, still without capacity and costs."""
        resources, total = self._resources, self._resources.total(pods)
        measured = [row for pod in pods if (row := resources.amounts[pod]).usage_cpu_milli is not None]
        usage_cpu, unused_cpu = _sum_usage([(row.requests_cpu_milli, row.usage_cpu_milli or 0) for row in measured])
        usage_memory, unused_memory = _sum_usage(
            [(row.requests_memory_bytes, row.usage_memory_bytes or 0) for row in measured]
        )
        return TotalsRow(
            by=str(grouping),
            group=group[0],
            subgroup=group[1],
            kind=", ".join(sorted({resources.pods[pod].kind for pod in pods})),
            pods=len(pods),
            pods_without_usage=len(pods) - len(measured),
            pods_without_cpu_limit=self._count_unlimited(pods, "cpu"),
            pods_without_memory_limit=self._count_unlimited(pods, "memory"),
            nodes_spanned=len({resources.pods[pod].node for pod in pods} - {""}),
            requests_cpu_milli=total.requests_cpu_milli,
            requests_memory_bytes=total.requests_memory_bytes,
            requests_extended=total.requests_extended,
            allocatable_extended=dict.fromkeys(resources.extended),
            limits_cpu_milli=total.limits_cpu_milli,
            limits_memory_bytes=total.limits_memory_bytes,
            usage_cpu_milli=usage_cpu,
            usage_memory_bytes=usage_memory,
            unused_cpu_milli=unused_cpu,
            unused_memory_bytes=unused_memory,
            currency="",
            cost_per_month=None,
            idle_cost_per_month=None,
            unused_cost_per_month=None,
            nodes=None,
            nodes_cordoned=None,
            allocatable_cpu_milli=None,
            allocatable_memory_bytes=None,
            cordoned_cpu_milli=None,
            cordoned_memory_bytes=None,
        )

    def _count_unlimited(self, pods: Sequence[int], resource: str) -> int:
        templates = map(self._state.template_of, pods)
        return sum(any(resource not in container.limits for container in pod.containers) for pod in templates)

    def _add_capacity(self, row: TotalsRow, nodes: Sequence[int]) -> TotalsRow:
        state = self._state
        cordoned = [node for node in nodes if state.unschedulable[node] and not name_absence(state, node)]
        free = np.maximum(state.allocatable[cordoned] - state.requested[cordoned], 0).sum(axis=0)
        row = structs.replace(row, nodes=len(nodes), nodes_cordoned=len(cordoned))
        row = structs.replace(row, cordoned_cpu_milli=int(free[CPU]), cordoned_memory_bytes=int(free[MEMORY]))
        if any(has_made_up_size(state.nodes[node]) for node in nodes):
            return row
        extended = {name: state.resources.index(name) for name in self._resources.extended}
        if name_absence(state, nodes[0]):
            row = structs.replace(row, allocatable_cpu_milli=0, allocatable_memory_bytes=0)
            return structs.replace(row, allocatable_extended=dict.fromkeys(extended, 0))
        sums = sum_nodes(state, nodes)
        return structs.replace(
            row,
            allocatable_cpu_milli=int(sums.allocatable[CPU]),
            allocatable_memory_bytes=int(sums.allocatable[MEMORY]),
            allocatable_extended={name: int(sums.allocatable[column]) for name, column in extended.items()},
            requests_cpu_milli=int(sums.requested[CPU]),
            requests_memory_bytes=int(sums.requested[MEMORY]),
            requests_extended={name: int(sums.requested[column]) for name, column in extended.items()},
        )

    def _add_costs(self, row: TotalsRow, pods: Sequence[int], idle_nodes: Collection[int]) -> TotalsRow:
        """Price the shares of *pods*, and the idle rest of *idle_nodes*."""
        costs = self._resources.node_costs
        hosts = {pod: int(self._state.pod_node[pod]) for pod in pods if pod in self._charged_shares}
        # Pending pods cost nothing, in the currency of the cluster.
        nodes = {*hosts.values(), *idle_nodes} or self.idle_shares.keys()
        prices = {node: price for node in nodes if (price := costs[node].cost_per_month) is not None}
        currencies = {costs[node].currency for node in nodes}
        if len(prices) < len(nodes) or len(currencies) != 1:
            return row

        def price_shares(shares: Mapping[int, float]) -> float:
            return float(sum(prices[node] * shares[pod] for pod, node in hosts.items()))

        idle = float(sum(prices[node] * self.idle_shares[node] for node in idle_nodes))
        is_measured = row.usage_cpu_milli is not None
        return structs.replace(
            row,
            cost_per_month=round(idle + price_shares(self._charged_shares), 4),
            idle_cost_per_month=round(idle, 4),
            unused_cost_per_month=round(price_shares(self._unused_shares), 4) if is_measured else None,
            currency=currencies.pop(),
        )


def _sum_usage(pods: Sequence[tuple[int, int]]) -> tuple[int | None, int | None]:
    """Return what *pods* use, and what they request above that. Each is a pair of request and usage."""
    if not pods:
        return None, None
    return sum(used for _, used in pods), sum(max(0, requested - used) for requested, used in pods)


def find_fullest_resource(row: TotalsRow) -> tuple[str, float]:
    """Return the more requested of ``cpu`` and ``memory`` in a *row* of ``totals``, and its share of the capacity."""
    shares = {}
    for resource, amount in AMOUNT_UNITS.items():
        amounts = row.get_amounts(amount)
        shares[resource] = amounts.requests / amounts.allocatable if amounts.allocatable else 0.0
    return max(shares.items(), key=lambda entry: entry[1])


def _rank(row: TotalsRow) -> tuple[int, float, float, int, str, str]:
    """Sort groups of nodes fullest first and groups of pods dearest first, before what is down, Pending or idle."""
    _, share = find_fullest_resource(row)
    cost = row.cost_per_month or 0.0
    return rank_absence(row), -share, -cost, -row.requests_cpu_milli, row.group, row.subgroup


def rank_absence(row: GroupRow) -> int:
    """Rank *row* like ``rank_brackets``, but with the pods that lack a label among the named groups."""
    return max(1, rank_brackets(row))
