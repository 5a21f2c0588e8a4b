"""Tabulate what each pod requests, uses and costs. The node, pod and workload tables are sums over these rows."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from msgspec import Struct, structs

from gxsim.analysis.fit.placement.cost import COST, summarise_cost
from gxsim.analysis.fit.placement.devices import ACCELERATOR
from gxsim.analysis.fit.placement.grouping import Grouping, group_nodes, name_absence
from gxsim.analysis.fit.placement.place import PODS_PLACED, Placed
from gxsim.kube.demand.workloads import LoadedUsage
from gxsim.kube.state import CPU, MEMORY, PENDING, ClusterState
from gxsim.model.base.table import Column, Row, Table, TableSchema
from gxsim.util.grouping import group_by

Cells = dict[str, Any]
GIVEN_BY = ("gxsim.cluster",)
IDLE = "(idle)"
RESOURCE = "RESOURCE"  # stands for the name of each extended resource
NAMESPACE = Column("namespace", str, "Its namespace")
LABELS = Column("labels", dict, "Its labels")
REQUESTS = (
    Column("requests_cpu_milli", int, "CPU that is requested"),
    Column("requests_memory_bytes", int, "Memory that is requested"),
)
USAGE = (
    Column("usage_cpu_milli", int, "CPU that is used, as measured or configured; empty: unknown, or nothing runs"),
    Column(
        "usage_memory_bytes", int, "Memory that is used, as measured or configured; empty: unknown, or nothing runs"
    ),
)
LIMITS = (
    Column("limits_cpu_milli", int, "Sum of the CPU limits that are set; empty: none is"),
    Column("limits_memory_bytes", int, "Sum of the memory limits that are set; empty: none is"),
)
EXTENDED = Column(f"requests_{RESOURCE}", int, "Requested amount of each extended resource, such as nvidia.com/gpu")
POD_COST = (
    Column(
        "cost_per_month",
        float,
        "The node's cost times the mean of the requested shares of its CPU, memory and GPUs; empty: unknown",
    ),
    COST["currency"],
)
RESOURCES = TableSchema[Row](
    "resources",
    "Each pod, and the unrequested rest of each node; the costs add up to that of the nodes",
    (
        Column("namespace", str, f"Namespace of the pod; {IDLE}: the unrequested rest of the node"),
        *(PODS_PLACED[name] for name in ("workload", "kind", "pod", "node")),
        LABELS,
        *REQUESTS,
        *LIMITS,
        *USAGE,
        EXTENDED,
        *POD_COST,
        Column("pool", str, "The pool of its node; empty: it is Pending"),
    ),
    GIVEN_BY,
)


class Labels(dict[str, str]):
    """Labels in one cell. They are hashable, so that pandas can group and deduplicate rows."""

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


class PodAmounts(Struct, frozen=True, kw_only=True):
    """What one or several pods request, use and cost. The columns of the same names say what None means."""

    requests_cpu_milli: int
    requests_memory_bytes: int
    requests_extended: Mapping[str, int]
    limits_cpu_milli: int | None
    limits_memory_bytes: int | None
    usage_cpu_milli: int | None
    usage_memory_bytes: int | None
    cost_per_month: float | None
    currency: str

    def list_cells(self) -> Cells:
        """Return the amounts by column name."""
        return structs.asdict(self) | {f"requests_{name}": amount for name, amount in self.requests_extended.items()}


class PodResources:
    """The requests, limits, usage and cost of the pods of a placed cluster.

    ``pods`` and ``amounts`` have each pod that is Pending or holds resources, by its index. ``extended`` names the
    extended resources that a node offers or a pod requests. ``priced`` lists the resources that share the price of a
    node.
    """

    def __init__(self, placed: Placed):
        self._state = state = placed.state
        is_present = state.allocatable.any(axis=0) | state.template_requests.any(axis=0)
        present = (state.resources[column] for column in np.flatnonzero(is_present))
        self.extended = [name for name in present if "/" in name or name.startswith("hugepages-")]
        self._extended_columns = {name: state.resources.index(name) for name in self.extended}
        self.node_costs = [summarise_cost([node]) for node in state.nodes]
        self.priced = [CPU, MEMORY, *(i for i, name in enumerate(state.resources) if ACCELERATOR.fullmatch(name))]
        self._usage = LoadedUsage(placed.case.model.usage)
        indices = {state.pod_key(pod): pod for pod in np.flatnonzero(state.pod_exists).tolist()}
        self.pods = {indices[row.pod]: row for row in placed.pods().records()}
        self.amounts = {pod: self._measure(pod) for pod in self.pods}
        self.pods_by_node = group_by(self.pods, state.pod_node.item)

    def table(self, schema: TableSchema[Row], rows: Sequence[Cells]) -> Table[Row]:
        """Build a table of those cells of *rows* that *schema* declares, with columns for each extended resource."""
        schema = schema.for_each(RESOURCE, self.extended)
        return schema.table({column.name: row[column.name] for column in schema.columns} for row in rows)

    def list_cells(self, pod: int) -> Cells:
        """Return what the tables ``pods`` and ``resources`` say about *pod*."""
        template, is_ready = self._state.template_of(pod), bool(self._state.pod_ready[pod])
        cells = {"namespace": template.namespace, "labels": Labels(template.labels), "ready": is_ready}
        return structs.asdict(self.pods[pod]) | self.amounts[pod].list_cells() | cells

    def total(self, pods: Sequence[int]) -> PodAmounts:
        """Sum *pods*. Usage is None unless known for all running pods, and cost unless known for all."""
        rows = [self.amounts[pod] for pod in pods]
        running = [self.amounts[pod] for pod in pods if self._is_running(pod)]
        cpu_milli = [row.usage_cpu_milli for row in running if row.usage_cpu_milli is not None]
        memory_bytes = [row.usage_memory_bytes for row in running if row.usage_memory_bytes is not None]
        costs = [row.cost_per_month for row in rows if row.cost_per_month is not None]
        currencies = {self.amounts[pod].currency for pod in pods if self.pods[pod].node}
        is_priced = len(costs) == len(rows) and len(currencies) <= 1
        return PodAmounts(
            requests_cpu_milli=sum(row.requests_cpu_milli for row in rows),
            requests_memory_bytes=sum(row.requests_memory_bytes for row in rows),
            requests_extended={name: sum(row.requests_extended[name] for row in rows) for name in self.extended},
            limits_cpu_milli=sum(row.limits_cpu_milli or 0 for row in rows) or None,
            limits_memory_bytes=sum(row.limits_memory_bytes or 0 for row in rows) or None,
            usage_cpu_milli=sum(cpu_milli) if 0 < len(cpu_milli) == len(running) else None,
            usage_memory_bytes=sum(memory_bytes) if 0 < len(memory_bytes) == len(running) else None,
            cost_per_month=float(sum(costs)) if is_priced else None,
            currency=min(currencies, default="") if is_priced else "",
        )

    def idle_cost(self, node: int) -> float | None:
        """Return the part of the monthly cost of *node* that no pod's requests account for, or None without a price."""
        cost = self.node_costs[node].cost_per_month
        if cost is None:
            return None
        return float(max(0.0, cost - sum(self.amounts[pod].cost_per_month or 0 for pod in self.pods_by_node[node])))

    def _is_running(self, pod: int) -> bool:
        """Return False also on a node that is down, whose pods the API server still lists as Running."""
        return bool(self._state.pod_running[pod]) and not name_absence(self._state, int(self._state.pod_node[pod]))

    def _measure(self, pod: int) -> PodAmounts:
        state = self._state
        template, requests = state.template_of(pod), state.requests_of(pod)
        usage = self._usage.for_pod(state, pod) if self._is_running(pod) else None
        cost: float | None = 0.0
        currency = ""
        if (node := int(state.pod_node[pod])) != PENDING:
            price, currency = self.node_costs[node].cost_per_month, self.node_costs[node].currency
            cost = None if price is None else price * _share_of_node(state, pod, self.priced)
        return PodAmounts(
            requests_cpu_milli=int(requests[CPU]),
            requests_memory_bytes=int(requests[MEMORY]),
            requests_extended={name: int(requests[column]) for name, column in self._extended_columns.items()},
            limits_cpu_milli=template.limits.get("cpu"),
            limits_memory_bytes=template.limits.get("memory"),
            usage_cpu_milli=usage.cpu_milli if usage else None,
            usage_memory_bytes=usage.memory_bytes if usage else None,
            cost_per_month=cost,
            currency=currency,
        )


def resource_table(placed: Placed) -> Table[Row]:
    """Build the ``resources`` table. An idle row has no requests, so that sums of requests stay right."""
    resources = PodResources(placed)
    idle = (
        resources.total([]).list_cells()
        | {"namespace": IDLE, "workload": IDLE, "kind": "", "pod": "", "node": node.name, "labels": Labels()}
        | {"cost_per_month": resources.idle_cost(index), "currency": resources.node_costs[index].currency}
        for index, node in enumerate(placed.state.nodes)
    )
    pools = {placed.state.nodes[node].name: pool for node, pool in group_nodes(placed.state, Grouping()).items()}
    rows = [row | {"pool": pools.get(row["node"], "")} for row in (*map(resources.list_cells, resources.pods), *idle)]
    return resources.table(RESOURCES, rows)


def _share_of_node(state: ClusterState, pod: int, columns: list[int]) -> float:
    """Return the mean share that *pod* requests of those resource *columns* that its node has.

    On an overcommitted node, the shares are of the total requests, so that they never exceed 1 together.
    """
    node = state.pod_node[pod]
    totals = np.maximum(state.allocatable[node, columns], state.requested[node, columns])
    shares = state.template_requests[state.pod_template[pod], columns][totals > 0] / totals[totals > 0]
    return float(shares.mean()) if len(shares) else 0.0
