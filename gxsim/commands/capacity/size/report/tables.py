"""The tables of ``gxsim size`` on nodes and requests."""

from dataclasses import replace

from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.commands.capacity.size.resilience_table import is_mix_brief
from gxsim.model.base.table import Table
from gxsim.report.capacity.result_grid import result_grid
from gxsim.report.capacity.totals_change import format_change
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.units import human_bytes, human_cpu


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
