"""Sum capacity, requests, usage and cost by pool, namespace or any other group.

A pod is charged for the larger of its request and its usage, so one without requests is not free. CPU, memory and GPUs
weigh the same in the price of a node. Whatever no pod is charged for is idle.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.fit.placement.cost import COST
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
from gxsim.analysis.fit.placement.resource_table import EXTENDED, IDLE, LIMITS, REQUESTS, RESOURCE, Cells, PodResources
from gxsim.analysis.fit.placement.storage_requests import StorageClassRow, StorageRequestRow
from gxsim.analysis.fit.placement.storage_supply import SupplyRow
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import CPU, MEMORY
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.nodes.unknown_sizes import has_made_up_size, require_node_sizes
from gxsim.model.base.notes import Action
from gxsim.model.base.table import Column, Table, TableSchema
lazy from gxsim.analysis.fit.placement.storage_requests import build_storage_tables

AMOUNT_UNITS = {"cpu": "cpu_milli", "memory": "memory_bytes"}
TOTALS = TableSchema(
    "totals",
    "Capacity, requests, usage and cost by group. The costs add up to that of the nodes",
    (
        Column("by", str, "What the groups are: pool, node, zone, namespace, workload, application or labels"),
        Column(
            "group",
            str,
            f"Its name; {IDLE}: what no pod is charged for; {PENDING_GROUP}: pods without a node; "
            f"{DOWN_GROUP}: nodes that are not Ready, and their pods; {NO_GROUP}: those without the label",
        ),
        Column("nodes", int, "Nodes in the group; empty: it is a group of pods"),
        Column("pods", int, "Pods in the group, or on its nodes"),
        Column("pods_without_usage", int, "Those of them whose usage is unknown; they are charged for their requests"),
        Column("allocatable_cpu_milli", int, "Allocatable CPU; empty: it is a group of pods"),
        Column("allocatable_memory_bytes", int, "Allocatable memory; empty: it is a group of pods"),
        *REQUESTS,
        *LIMITS,
        Column("usage_cpu_milli", int, "CPU that the pods with known usage use; empty: there are none"),
        Column("usage_memory_bytes", int, "Memory that the pods with known usage use; empty: there are none"),
        Column(f"allocatable_{RESOURCE}", int, "Allocatable amount of each extended resource"),
        EXTENDED,
        Column(
            "cost_per_month",
            float,
            "The price of its nodes, or its pods' share of theirs by the larger of request and usage; empty: unknown",
        ),
        Column("idle_cost_per_month", float, "The part of the cost that no pod is charged for; empty: unknown"),
        Column("unused_cost_per_month", float, "The part of the cost that is requested but not used; empty: unknown"),
        COST["currency"],
        Column("subgroup", str, "Its value of the second key; empty: there is one key"),
        Column("kind", str, "The kinds of its workloads"),
        Column("nodes_spanned", int, "Nodes that hold its pods"),
        Column("unused_cpu_milli", int, "CPU that each pod requests above its usage, summed; empty: none is measured"),
        Column("unused_memory_bytes", int, "The same for memory"),
        Column("pods_without_cpu_limit", int, "Pods with a container that has no CPU limit"),
        Column("pods_without_memory_limit", int, "Pods with a container that has no memory limit"),
        Column("nodes_cordoned", int, "Its Ready nodes that are cordoned; empty: it is a group of pods"),
        Column("cordoned_cpu_milli", int, "Allocatable CPU that is free on those, which no new pod can have"),
        Column("cordoned_memory_bytes", int, "The same for memory"),
    ),
    given_by=("gxsim headroom",),
)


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

    totals: Table
    totals_by_pool: Table[PoolTotalsRow]
    storage_requests: Table[StorageRequestRow]
    storage_by_class: Table[StorageClassRow]
    storage_supply: Table[SupplyRow]
    totals_change: Table | None = None
    moves_by_group: Table | None = None
    before: CapacityTotals | None = field(default=None, repr=False)
    when: str = ""
    grouping: Grouping = Grouping()
    sort_by: str = ""
    node_groups: Mapping[str, Cells] = field(default_factory=dict, repr=False)  # see ``NodeCharges.sum_node_groups``
    prices: PriceBasis = field(default=PriceBasis(), repr=False)
    beginning: InputSummary | None = None


def sum_capacity(placed: Placed, grouping: Grouping, namespace: str = "", sort_by: str = "") -> CapacityTotals:
    """Sum the capacity of *placed*. Groups of pods can be limited to a *namespace*. Raises ScenarioError."""
    require_node_sizes(placed.state.cluster)
    charges, storage = NodeCharges(placed), build_storage_tables(placed, grouping, namespace)
    return CapacityTotals(
        totals=sort_groups(charges.tabulate(grouping, namespace), sort_by),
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


def sort_groups(table: Table, column: str) -> Table:
    """Sort *table* by the numbers in *column*, if any: largest first, before the groups in brackets.

    Raises ScenarioError for another column.
    """
    if not column:
        return table
    numbers = [known.name for known in table.schema.columns if known.type in (int, float)]
    if column not in numbers:
        problem = f"the table {table.name} has no such column of numbers; {suggest_name(column, numbers)}"
        raise ScenarioError(Argument("sort_by", str(column)), problem)
    rows = sorted(table.rows(), key=lambda row: (rank_brackets(row), -(row[column] or 0)))
    return table.schema.table(rows)


def rank_brackets(row: Mapping[str, Any]) -> int:
    """Return 0 for a *row* of named groups, and a higher number for each kind of group in brackets."""
    brackets = (NO_GROUP, DOWN_GROUP, PENDING_GROUP, IDLE)
    return max((rank for rank, name in enumerate(brackets, 1) if name in (row["group"], row["subgroup"])), default=0)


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

    def tabulate(self, grouping: Grouping, namespace: str = "") -> Table:
        """Build the table ``totals``. With *namespace*, groups of pods count only its pods, and nothing is idle."""
        resources = self._resources
        names = GroupNames(self._case, self._state, resources.pods, grouping)
        nodes, pods = defaultdict[Group, list[int]](list), defaultdict[Group, list[int]](list)
        for pod, cells in resources.pods.items():
            if grouping.is_of_nodes or namespace in ("", cells["namespace"]):
                pods[names.of_pod(pod)].append(pod)
        if grouping.is_of_nodes:
            for node in self.idle_shares:
                nodes[names.of_node(node)].append(node)
        elif not namespace:
            nodes[IDLE, ""] = list(self.idle_shares)

        rows = []
        for group in dict.fromkeys([*nodes, *pods]):
            row: Cells = {"by": str(grouping), "group": group[0], "subgroup": group[1], **self._sum_pods(pods[group])}
            members = nodes[group] if grouping.is_of_nodes else []
            row |= self._sum_capacity(members) | self._sum_cordoned(members)
            rows.append(row | self._sum_costs(pods[group], nodes[group]))
        rows.sort(key=_rank)
        if grouping.then:  # The rows of one group stay together.
            groups = list(dict.fromkeys(row["group"] for row in rows))
            rows.sort(key=lambda row: (rank_absence(row), groups.index(row["group"])))
        return resources.table(TOTALS, rows)

    def sum_node_groups(self, grouping: Grouping) -> dict[str, Cells]:
        """Return the totals of each group of nodes that a key of pods subdivides. Empty for other groupings."""
        if grouping.is_of_nodes or grouping.node_key is None:
            return {}
        return {row["group"]: row for row in self.tabulate(grouping.node_key).rows()}

    def _divide(self, node: int) -> None:
        state, pods, priced = self._state, self._resources.pods_by_node[node], self._resources.priced
        requests = state.requests_of(pods).astype(float)
        used = requests.copy()  # What is not measured counts as used in full.
        for position, pod in enumerate(pods):
            row = self._resources.pods[pod]
            if row["usage_cpu_milli"] is not None:
                used[position, [CPU, MEMORY]] = row["usage_cpu_milli"], row["usage_memory_bytes"]
        charged = np.maximum(requests, used)
        whole = np.maximum(state.allocatable[node], charged.sum(axis=0))  # so that idle is never negative
        offered = [resource for resource in priced if whole[resource]]
        weights = 1 / (whole[offered] * len(offered))
        charged_shares = charged[:, offered] @ weights
        self._charged_shares.update(zip(pods, charged_shares.tolist(), strict=True))
        self._unused_shares.update(zip(pods, ((charged - used)[:, offered] @ weights).tolist(), strict=True))
        self.idle_shares[node] = max(0.0, 1 - float(charged_shares.sum()))

    def _sum_pods(self, pods: Sequence[int]) -> Cells:
        state, rows = self._state, [self._resources.pods[pod] for pod in pods]
        measured = [row for row in rows if row["usage_cpu_milli"] is not None]
        cells = self._resources.total(pods) | {"pods": len(pods), "pods_without_usage": len(pods) - len(measured)}
        cells["kind"] = ", ".join(sorted({row["kind"] for row in rows}))
        cells["nodes_spanned"] = len({row["node"] for row in rows} - {""})
        for resource, unit in AMOUNT_UNITS.items():
            unused = (max(0, row[f"requests_{unit}"] - row[f"usage_{unit}"]) for row in measured)
            cells[f"usage_{unit}"] = sum(row[f"usage_{unit}"] for row in measured) if measured else None
            cells[f"unused_{unit}"] = sum(unused) if measured else None
            cells[f"pods_without_{resource}_limit"] = sum(
                any(resource not in container.limits for container in state.template_of(pod).containers) for pod in pods
            )
        return cells

    def _sum_capacity(self, nodes: Sequence[int]) -> Cells:
        columns = {"cpu_milli": CPU, "memory_bytes": MEMORY}
        columns |= {name: self._state.resources.index(name) for name in self._resources.extended}
        if not nodes:
            return {"nodes": None} | {f"allocatable_{name}": None for name in columns}
        sums, is_down = sum_nodes(self._state, nodes), bool(name_absence(self._state, nodes[0]))
        cells: Cells = {"nodes": len(nodes)}
        if any(has_made_up_size(self._state.nodes[node]) for node in nodes):
            return cells | {f"allocatable_{name}": None for name in columns}
        for name, resource in columns.items():
            cells[f"allocatable_{name}"] = 0 if is_down else int(sums.allocatable[resource])
            if not is_down:
                cells[f"requests_{name}"] = int(sums.requested[resource])
        return cells

    def _sum_cordoned(self, nodes: Sequence[int]) -> Cells:
        if not nodes:
            return dict.fromkeys(("nodes_cordoned", "cordoned_cpu_milli", "cordoned_memory_bytes"))
        state = self._state
        cordoned = [node for node in nodes if state.unschedulable[node] and not name_absence(state, node)]
        free = np.maximum(state.allocatable[cordoned] - state.requested[cordoned], 0).sum(axis=0)
        return {
            "nodes_cordoned": len(cordoned),
            "cordoned_cpu_milli": int(free[CPU]),
            "cordoned_memory_bytes": int(free[MEMORY]),
        }

    def _sum_costs(self, pods: Sequence[int], idle_nodes: Collection[int]) -> Cells:
        """Price the shares of *pods*, and the idle rest of *idle_nodes*."""
        costs = self._resources.node_costs
        hosts = {pod: int(self._state.pod_node[pod]) for pod in pods if pod in self._charged_shares}
        # Pending pods cost nothing, in the currency of the cluster.
        nodes = {*hosts.values(), *idle_nodes} or self.idle_shares.keys()
        prices = {node: price for node in nodes if (price := costs[node].cost_per_month) is not None}
        currencies = {costs[node].currency for node in nodes}
        if len(prices) < len(nodes) or len(currencies) != 1:
            return {"cost_per_month": None, "idle_cost_per_month": None, "unused_cost_per_month": None, "currency": ""}

        def price_shares(shares: Mapping[int, float]) -> float:
            return float(sum(prices[node] * shares[pod] for pod, node in hosts.items()))

        idle = float(sum(prices[node] * self.idle_shares[node] for node in idle_nodes))
        is_measured = any(self._resources.pods[pod]["usage_cpu_milli"] is not None for pod in pods)
        return {
            "cost_per_month": round(idle + price_shares(self._charged_shares), 4),
            "idle_cost_per_month": round(idle, 4),
            "unused_cost_per_month": round(price_shares(self._unused_shares), 4) if is_measured else None,
            "currency": currencies.pop(),
        }


def find_fullest_resource(row: Mapping[str, int]) -> tuple[str, float]:
    """Return the more requested of ``cpu`` and ``memory`` in a *row* of ``totals``, and its share of the capacity."""
    shares = {}
    for resource, amount in AMOUNT_UNITS.items():
        allocatable = row[f"allocatable_{amount}"]
        shares[resource] = row[f"requests_{amount}"] / allocatable if allocatable else 0.0
    return max(shares.items(), key=lambda entry: entry[1])


def _rank(row: Cells) -> tuple[int, float, float, int, str, str]:
    """Sort groups of nodes fullest first and groups of pods dearest first, before what is down, Pending or idle."""
    _, share = find_fullest_resource(row)
    cost = row["cost_per_month"] or 0.0
    return rank_absence(row), -share, -cost, -row["requests_cpu_milli"], row["group"], row["subgroup"]


def rank_absence(row: Mapping[str, Any]) -> int:
    """Rank *row* like ``rank_brackets``, but with the pods that lack a label among the named groups."""
    return max(1, rank_brackets(row))
