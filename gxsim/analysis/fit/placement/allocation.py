"""Break down each node's resources by namespace."""

from collections import Counter
from typing import Annotated

import numpy as np

from gxsim.analysis.fit.placement.place import Placed, place
from gxsim.analysis.fit.placement.resource_measures import USAGE, resource_measures
from gxsim.analysis.inputs.case import Input
from gxsim.kube.state import CPU, MEMORY, STORAGE, pod_workload_key
from gxsim.kube.state.usage import has_pod_usage
from gxsim.model.base.table import Row, Table, TableSchema


class AllocationRow(Row, frozen=True):
    """Each namespace's share of each node by requests, limits, usage and volumes."""

    node: Annotated[str, "Name of the node"]
    namespace: Annotated[str, "Name of the namespace; (the node itself): what no pod accounts for"]
    counting: Annotated[str, "What is counted: requests, limits, usage or volumes"]
    cpu_milli: Annotated[int | None, "CPU; empty: unknown"]
    memory_bytes: Annotated[int | None, "Memory; empty: unknown"]
    disk_bytes: Annotated[int, "Disk"]
    pods: Annotated[int, "Pods of the namespace on the node"]
    pods_unknown: Annotated[int, "Those of them whose usage is unknown; beside others they count by requests"]


ALLOCATION = TableSchema.of(AllocationRow, "allocation", given_by=("gxsim.allocation()",))
NODE_ITSELF = "(the node itself)"


def allocation(placed: Placed | Input) -> Table[AllocationRow]:
    """Break down each node's resources by namespace, counted by requests, limits, usage and volumes.

    Parameters
    ----------
    placed : Placed, path, list of paths or Case
        A result of ``place``, or any input that ``place`` accepts.

    Returns
    -------
    Table
        One row per node, namespace and measure. Resources that no pod accounts for are listed under the namespace
        ``(the node itself)``.

    Examples
    --------
    >>> table = gxsim.allocation("shop.yaml")
    >>> sum(row["cpu_milli"] for row in table.rows() if row["counting"] == "requests")
    4500
    """
    placed = placed if isinstance(placed, Placed) else place(placed)
    state, rows = placed.state, []
    has_usage = has_pod_usage(state, placed.case.model.usage)
    bound = state.bound_pods().tolist()
    for measure in resource_measures(placed.case.model):
        pods, unknown = Counter[tuple[int, str]](), Counter[tuple[int, str]]()
        taken: dict[tuple[int, str], np.ndarray] = {}
        for node, overhead in measure.node_overhead(state).items():
            taken[node, NODE_ITSELF] = state.vector(overhead)
        adjustments = measure.pod_adjustments(state, bound)
        for pod in bound:
            template = state.template_of(pod)
            key = (int(state.pod_node[pod]), template.namespace)
            amounts = state.vector(measure.amounts(state, template, pod_workload_key(state, pod)))
            taken[key] = taken.get(key, 0) + amounts + state.vector(adjustments.get(pod, {}))
            pods[key] += 1
            unknown[key] += measure.name == USAGE and not has_usage[pod]
        for (node, namespace), total in sorted(taken.items()):
            is_unknown = 0 < unknown[node, namespace] == pods[node, namespace]
            rows.append(
                AllocationRow(
                    node=state.nodes[node].name,
                    namespace=namespace,
                    counting=measure.name,
                    cpu_milli=None if is_unknown else int(total[CPU]),
                    memory_bytes=None if is_unknown else int(total[MEMORY]),
                    disk_bytes=int(total[STORAGE]),
                    pods=pods[node, namespace],
                    pods_unknown=unknown[node, namespace],
                )
            )
    return ALLOCATION.build(rows)
