"""The tables of ``gxsim size`` on nodes, Pending pods and the risks that remain."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any

from gxsim.analysis.buying.shortage import PendingPods
from gxsim.analysis.capacity.sizing.limit import surviving_nodes
from gxsim.analysis.capacity.sizing.result import MIXES, REMOVED, SCHEDULED, Sizing
from gxsim.analysis.edits.stand_ins import is_stand_in
from gxsim.kube.state import PENDING, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.nodes.prices import HOURS_PER_MONTH, format_money
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.report.capacity.names import join_names, shared_namespace, title_with_namespace
from gxsim.report.common.scheduler_reasons import short_refusal
from gxsim.report.text.grid import Cell, Grid, Heading, headings, row
from gxsim.util.sentences import NamedNode, Sentence
from gxsim.util.units import human_bytes, human_cpu

UNREPLICATED_KINDS = ("Pod", "DaemonSet", "Job", "CronJob")


def nodes_grid(result: Sizing) -> Grid:
    """Tabulate the nodes to add or remove, without the columns that have no value."""
    nodes = result.rows_of(REMOVED if result.is_enough else SCHEDULED)
    columns = (Heading("Node to remove" if result.is_enough else "Shape to add"), *_amount_headings())
    rows = [row(_name_shape(entry), *_amount_cells(entry)) for entry in nodes]
    kept = [index for index in range(len(columns)) if any(cells[index].text != "–" for cells in rows)]
    kept = [index for index in kept if not (result.is_enough and columns[index].name == "nodes")]
    return Grid(
        name=MIXES.name,
        title="Nodes",
        columns=tuple(columns[index] for index in kept),
        rows=tuple(tuple(cells[index] for index in kept) for cells in rows),
    )


def _name_shape(entry: Mapping[str, Any]) -> str:
    return Sentence(NamedNode(entry["shape"])) if entry["plan"] == REMOVED else str(entry["shape"])


def _amount_headings() -> tuple[Heading, ...]:
    titles = ("CPU per node", "Memory per node", "Hourly price per node", "Cost per month")
    return (*headings(MIXES, "zone", "nodes"), *(Heading(title, numeric=True) for title in titles))


def _amount_cells(entry: Mapping[str, Any]) -> tuple[str, ...]:
    """Format the zone, node count, CPU, memory, hourly price per node and monthly cost of one row of a sizing plan."""
    sizes = human_cpu(entry["cpu_milli"]), human_bytes(entry["memory_bytes"])
    monthly, currency = entry["cost_per_month"], entry["currency"]
    hourly = "–" if monthly is None else f"{monthly / entry['nodes'] / HOURS_PER_MONTH:.4g} {currency}".strip()
    return (
        entry["zone"] or "–",
        str(entry["nodes"]),
        *sizes,
        hourly,
        "–" if monthly is None else format_money(monthly, currency),
    )


def pending_grid(shortage: PendingPods) -> Grid:
    workloads = [pod_workload_key(shortage.state, pod) for pod in shortage.pods]
    examples, namespace = dict(zip(workloads, shortage.pods, strict=True)), shared_namespace(workloads)
    rows = []
    for workload, count in Counter(workloads).most_common():
        reason = shortage._replace(pods=[examples[workload]]).reason or ""
        cause = (
            short_refusal(reason, all_nodes=not shortage.lost)
            if surviving_nodes(shortage.state).any()
            else "no node is left"
        )
        rows.append(row(join_names([workload], 52, namespace), Cell(str(count), "bad"), cause))
    columns = (
        Heading(title_with_namespace("Workload", namespace)),
        Heading("Pending pods", numeric=True),
        Heading("Cause"),
    )
    return Grid(name="pending", title="Pending pods", columns=columns, rows=tuple(rows))


def plans_grid(result: Sizing) -> Grid:
    rows = tuple(
        row(entry["plan"], entry["shape"], *_amount_cells(entry), entry["option"]) for entry in result.mixes.rows()
    )
    columns = (*headings(MIXES, "plan", "shape"), *_amount_headings(), *headings(MIXES, "option"))
    return Grid(name=MIXES.name, title="All plans", columns=columns, rows=rows)


def risks_grid(result: Sizing) -> Grid:
    risks = [(name, f"cannot be recreated: {why}") for name, why in result.not_replaced.items()]
    risks += [(pod, "cannot move: bare pod, pinned or local volume") for pod in result.waiting_pods]
    if result.state is not None:
        risks += [(name, "all replicas are on one node") for name in _colocated_workloads(result.state)]
        risks += [(name, "zone spread has no effect") for name in list_ineffective_zone_spreads(result.state)]
    risks = [(name, risk) for name, risk in risks if not is_stand_in(name)]
    columns = (Heading("Workload or pod"), Heading("Risk", keep_if_constant=True))
    return Grid(name="risks", title="Risks that remain", columns=columns, rows=tuple(row(*risk) for risk in risks))


def _colocated_workloads(state: ClusterState) -> Iterator[str]:
    """Yield the replicated workloads whose scheduled pods all share one node."""
    has_node = state.pod_active & (state.pod_node != PENDING)
    for pods in pods_by_top_owner(state).values():
        bound = [pod for pod in pods if has_node[pod]]
        is_replicated = len(bound) > 1 and pod_workload_kind(state, bound[0]) not in UNREPLICATED_KINDS
        if is_replicated and len(set(state.pod_node[bound].tolist())) == 1:
            yield pod_workload_key(state, bound[0])


def list_ineffective_zone_spreads(state: ClusterState) -> list[str]:
    """List the replicated workloads with a zone topology spread, if all nodes are in one zone."""
    zones = {zone_of(node) for node, exists in zip(state.nodes, state.node_exists, strict=True) if exists}
    if len(zones) != 1 or not all(zones):
        return []
    return [
        workload.key
        for workload in state.cluster.workloads
        if workload.replicas > 1 and workload.owner is None
        if any(rule.topology_key == ZONE for rule in workload.template.topology_spread_constraints)
    ]
