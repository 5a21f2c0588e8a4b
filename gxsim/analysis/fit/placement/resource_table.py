"""Tabulate what each pod requests, uses and costs. The node, pod and workload tables are sums over these rows."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from gxsim.analysis.fit.placement.cost import COST, summarise_cost
from gxsim.analysis.fit.placement.devices import ACCELERATOR
from gxsim.analysis.fit.placement.grouping import Grouping, group_nodes, name_absence
from gxsim.analysis.fit.placement.place import PODS_PLACED, Placed
from gxsim.kube.demand.loaded_usage import LoadedUsage
from gxsim.kube.state import CPU, MEMORY, PENDING, ClusterState
from gxsim.model.base.table import Column, Table, TableSchema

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
RESOURCES = TableSchema(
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


class PodResources:
    """The requests, limits, usage and cost of the pods of a placed cluster.

    ``pods`` has a row for each pod that is Pending or holds resources, by its index. ``extended`` names the extended
    resources that a node offers or a pod requests. ``priced`` lists the resources that share the price of a node.
    """

    def __init__(self, placed: Placed):
        self._state = state = placed.state
        is_present = state.allocatable.any(axis=0) | state.template_requests.any(axis=0)
        present = (state.resources[column] for column in np.flatnonzero(is_present))
        self.extended = [name for name in present if "/" in name or name.startswith("hugepages-")]
        self._requests = {"requests_cpu_milli": CPU, "requests_memory_bytes": MEMORY}
        self._requests |= {f"requests_{name}": state.resources.index(name) for name in self.extended}
        self.node_costs = [summarise_cost([node]) for node in state.nodes]
        self.priced = [CPU, MEMORY, *(i for i, name in enumerate(state.resources) if ACCELERATOR.fullmatch(name))]
        self._usage = LoadedUsage(placed.case.model.usage)
        indices = {state.pod_key(pod): pod for pod in np.flatnonzero(state.pod_exists).tolist()}
        self.pods = {indices[row["pod"]]: row | self._pod_cells(indices[row["pod"]]) for row in placed.pods().rows()}
        self.pods_by_node = defaultdict[int, list[int]](list)
        for pod in self.pods:
            self.pods_by_node[int(state.pod_node[pod])].append(pod)

    def table(self, schema: TableSchema, rows: Sequence[Mapping[str, Any]]) -> Table:
        """Build a table of those cells of *rows* that *schema* declares, with columns for each extended resource."""
        schema = schema.for_each(RESOURCE, self.extended)
        return schema.table({column.name: row[column.name] for column in schema.columns} for row in rows)

    def total(self, pods: Sequence[int]) -> Cells:
        """Sum the rows of *pods*. Usage is None unless known for all running pods, and cost unless known for all."""
        rows = [self.pods[pod] for pod in pods]
        running = [self.pods[pod] for pod in pods if self._is_running(pod)]
        cells: Cells = {name: sum(row[name] for row in rows) for name in self._requests}
        for column in LIMITS:
            cells[column.name] = sum(row[column.name] or 0 for row in rows) or None
        for column in USAGE:
            amounts = [row[column.name] for row in running]
            cells[column.name] = sum(amounts) if amounts and None not in amounts else None
        costs = [row["cost_per_month"] for row in rows]
        currencies = {row["currency"] for row in rows if row["node"]}
        is_priced = None not in costs and len(currencies) <= 1
        cells["cost_per_month"] = float(sum(costs)) if is_priced else None
        cells["currency"] = min(currencies, default="") if is_priced else ""
        return cells

    def idle_cost(self, node: int) -> float | None:
        """Return the part of the monthly cost of *node* that no pod's requests account for, or None without a price."""
        cost = self.node_costs[node].cost_per_month
        if cost is None:
            return None
        return float(max(0.0, cost - sum(self.pods[pod]["cost_per_month"] for pod in self.pods_by_node[node])))

    def _is_running(self, pod: int) -> bool:
        """Return False also on a node that is down, whose pods the API server still lists as Running."""
        return bool(self._state.pod_running[pod]) and not name_absence(self._state, int(self._state.pod_node[pod]))

    def _pod_cells(self, pod: int) -> Cells:
        state = self._state
        template, requests = state.template_of(pod), state.requests_of(pod)
        usage = self._usage.for_pod(state, pod) if self._is_running(pod) else None
        cells = {
            "namespace": template.namespace,
            "labels": Labels(template.labels),
            "ready": bool(state.pod_ready[pod]),
            **{name: int(requests[column]) for name, column in self._requests.items()},
            "limits_cpu_milli": template.limits.get("cpu"),
            "limits_memory_bytes": template.limits.get("memory"),
            "usage_cpu_milli": usage.cpu_milli if usage else None,
            "usage_memory_bytes": usage.memory_bytes if usage else None,
            "cost_per_month": 0.0,
            "currency": "",
        }
        if (node := int(state.pod_node[pod])) != PENDING:
            cost = self.node_costs[node].cost_per_month
            cells["cost_per_month"] = None if cost is None else cost * _share_of_node(state, pod, self.priced)
            cells["currency"] = self.node_costs[node].currency
        return cells


def resource_table(placed: Placed) -> Table:
    """Build the ``resources`` table. An idle row has no requests, so that sums of requests stay right."""
    resources = PodResources(placed)
    idle = (
        resources.total([])
        | {"namespace": IDLE, "workload": IDLE, "kind": "", "pod": "", "node": node.name, "labels": Labels()}
        | {"cost_per_month": resources.idle_cost(index), "currency": resources.node_costs[index].currency}
        for index, node in enumerate(placed.state.nodes)
    )
    pools = {placed.state.nodes[node].name: pool for node, pool in group_nodes(placed.state, Grouping()).items()}
    rows = [row | {"pool": pools.get(row["node"], "")} for row in (*resources.pods.values(), *idle)]
    return resources.table(RESOURCES, rows)


def _share_of_node(state: ClusterState, pod: int, columns: list[int]) -> float:
    """Return the mean share that *pod* requests of those resource *columns* that its node has.

    On an overcommitted node, the shares are of the total requests, so that they never exceed 1 together.
    """
    node = state.pod_node[pod]
    totals = np.maximum(state.allocatable[node, columns], state.requested[node, columns])
    shares = state.template_requests[state.pod_template[pod], columns][totals > 0] / totals[totals > 0]
    return float(shares.mean()) if len(shares) else 0.0
