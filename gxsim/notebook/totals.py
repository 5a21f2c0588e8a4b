"""Summarise a cluster in one line and one small table."""

from collections.abc import Callable, Sequence

from gxsim.analysis.fit.placement.cost import summarise_cost
from gxsim.analysis.fit.placement.place import NodeRequestsRow, Placed
from gxsim.kube.state import PODS
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.devices import count_gpus_by_node, sum_devices
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.util.units import counted, human_bytes, human_cpu


def totals_line(placed: Placed) -> str:
    """Summarise a cluster in one line: its nodes and pods, the share of resources requested, and the cost if known."""
    records, cost = placed.nodes().records(), summarise_cost(placed.state.nodes)
    nodes, pods = counted(len(records), "node"), counted(sum(node.pods for node in records), "pod")
    if not_ready := sum(not node.ready for node in placed.state.nodes):
        nodes += f" ({not_ready} NotReady)"
    if placed.waiting:
        pods += f" ({placed.waiting} more Pending or rejected)"
    if any(node.allocatable_cpu_milli is None for node in records):
        line = f"{nodes}, {pods}. The size of the nodes is unknown."
    else:
        amounts = _sum_resources(_list_ready_nodes(placed)).values()
        cpu, memory = (_percent(requested, allocatable) for allocatable, requested, _ in amounts)
        line = f"{nodes}, {pods}. Requested: {cpu} of CPU, {memory} of memory."
    if cost.cost_per_month is not None:
        line += f" Cost: {format_money(cost.cost_per_month, cost.currency)} per month."
    return line


def totals_grid(placed: Placed) -> Grid | None:
    """Tabulate the allocatable, requested and free resources of the Ready nodes. Return None if a size is unknown."""
    nodes, rows = _list_ready_nodes(placed), []
    is_ready = [node.ready for node in placed.state.nodes]
    if any(node.allocatable_cpu_milli is None for node in nodes):
        return None
    amounts = _sum_resources(nodes)
    pods = int(placed.state.allocatable[is_ready, PODS].sum()), sum(node.pods for node in nodes)
    gpus = sum_devices([gpus for node, gpus in count_gpus_by_node(placed.state).items() if is_ready[node]])
    counts = {"GPUs": (gpus.allocatable, gpus.used, str)} if gpus.allocatable else {}
    for title, (allocatable, requested, to_text) in (amounts | counts | {"Pods": (*pods, str)}).items():
        free = Cell(to_text(allocatable - requested), "bad" if requested > allocatable else "")
        rows.append(row(title, to_text(allocatable), to_text(requested), _percent(requested, allocatable), free))
    titles = ("Allocatable", "Requested", "Share", "Free")
    columns = (Heading("Resource"), *(Heading(title, numeric=True, keep_if_constant=True) for title in titles))
    return Grid(name="totals", title="All nodes" if all(is_ready) else "Ready nodes", columns=columns, rows=tuple(rows))


def _list_ready_nodes(placed: Placed) -> list[NodeRequestsRow]:
    """Return the rows of the table ``nodes`` for the nodes that are Ready. The others have no capacity."""
    return placed.nodes().select([node.ready for node in placed.state.nodes]).records()


def _sum_resources(nodes: Sequence[NodeRequestsRow]) -> dict[str, tuple[int, int, Callable[[int], str]]]:
    """Return the allocatable and the requested CPU and memory of *nodes*, and their formats, by title."""
    cpu_milli = sum(node.allocatable_cpu_milli or 0 for node in nodes)
    memory_bytes = sum(node.allocatable_memory_bytes or 0 for node in nodes)
    return {
        "CPU": (cpu_milli, sum(node.requests_cpu_milli for node in nodes), human_cpu),
        "Memory": (memory_bytes, sum(node.requests_memory_bytes for node in nodes), human_bytes),
    }


def _percent(part: int, whole: int) -> str:
    return f"{part / whole:.0%}" if whole else "–"
