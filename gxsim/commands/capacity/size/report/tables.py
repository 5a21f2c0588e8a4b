"""The tables of ``gxsim size`` on nodes, requests and the risks that remain."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.edits.stand_ins import is_stand_in
from gxsim.commands.capacity.size.resilience_table import is_mix_brief
from gxsim.kube.state import PENDING, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.model.base.table import Table
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.report.capacity.result_grid import result_grid
from gxsim.report.capacity.totals_change import format_change
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.units import human_bytes, human_cpu

UNREPLICATED_KINDS = ("Pod", "DaemonSet", "Job", "CronJob")


def nodes_grid(result: Sizing) -> Grid | None:
    """Tabulate the nodes to add or remove, if they are too many for the text of their fix."""
    plan = REMOVED if result.is_enough else SCHEDULED
    if is_mix_brief(result.rows_of(plan)):
        return None
    nodes = result.mixes.where(lambda entry: entry["plan"] == plan)
    names = [
        name for name in ("zone", "nodes", "cpu_milli", "memory_bytes", "cost_per_month") if any(nodes.columns[name])
    ]
    grid = result_grid(nodes, "Nodes", "shape", *names)
    return replace(grid, columns=(Heading("Node to remove" if result.is_enough else "Shape to add"), *grid.columns[1:]))


def requests_grid(requests: Table, title: str) -> Grid:
    """Tabulate old and new *requests*, with the reason if they are left to the user."""
    rows = []
    for entry in requests.rows():
        cpu = format_change(human_cpu(entry["cpu_milli"]), human_cpu(entry["new_cpu_milli"]))
        memory = format_change(human_bytes(entry["memory_bytes"]), human_bytes(entry["new_memory_bytes"]))
        rows.append(row(entry["workload"], cpu, memory, entry.get("why") or human_bytes(entry["peak_memory_bytes"])))
    last = "Why it is left to you" if "why" in requests.columns else "Peak memory used"
    titles = ("Workload", "CPU request (now → new)", "Memory request (now → new)", last)
    columns = tuple(Heading(name, keep_if_constant=True) for name in titles)
    return Grid(name=requests.name, title=title, columns=columns, rows=tuple(rows))


def risks_grid(result: Sizing) -> Grid:
    risks = [(name, f"cannot be recreated: {why}") for name, why in result.not_replaced.items()]
    risks += [(pod, "cannot move: bare pod, pinned or local volume") for pod in result.waiting_pods]
    if result.state is not None:
        risks += [(name, "all replicas are on one node") for name in _colocated_workloads(result.state)]
        risks += [(name, "zone spread has no effect") for name in _list_ineffective_zone_spreads(result.state)]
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


def _list_ineffective_zone_spreads(state: ClusterState) -> list[str]:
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
