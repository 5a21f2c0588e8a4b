"""Tabulate a placement, and the difference between two."""

from collections.abc import Callable, Mapping
from typing import Any

from gxsim.analysis.core.input_summary import REJECTED_PODS
from gxsim.analysis.edits.placement_diff import MOVES, Difference
from gxsim.analysis.placement.place import NODE_REQUESTS, PODS_PLACED, Placed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.util.units import human_bytes, human_cpu

Row = Mapping[str, Any]


def pods_grid(placed: Placed) -> Grid:
    """Tabulate every pod with its node, Pending pods first."""
    rows = tuple(row(pod["pod"], _node_cell(pod)) for pod in placed.pods().rows())
    columns = (*headings(PODS_PLACED, "pod"), Heading("Node", keep_if_constant=True))
    return Grid(name=PODS_PLACED.name, title="Pods", columns=columns, rows=rows)


def _node_cell(pod: Row) -> Cell:
    if not pod["node"]:
        return Cell(f"Pending: {pod['why']}", "bad")
    return Cell(f"{pod['node']} (Terminating)" if pod["terminating"] else pod["node"])


def rejected_grid(placed: Placed) -> Grid:
    """Tabulate the workloads whose pods admission rejects."""
    rows = tuple(
        row(workload["workload"], Cell(str(workload["missing"]), "bad"), workload["why"])
        for workload in placed.refused().rows()
    )
    columns = headings(REJECTED_PODS, "workload", "missing", "why")
    return Grid(name=REJECTED_PODS.name, title="Rejected by admission", columns=columns, rows=rows)


def node_requests_grid(placed: Placed) -> Grid:
    """Tabulate the requests on each node against what it can allocate."""
    rows = tuple(
        row(
            node["node"],
            str(node["pods"]),
            _requests_text(node["requests_cpu_milli"], node["allocatable_cpu_milli"], human_cpu),
            _requests_text(node["requests_memory_bytes"], node["allocatable_memory_bytes"], human_bytes),
        )
        for node in placed.nodes().rows()
    )
    columns = headings(NODE_REQUESTS, "node", "pods", "requests_cpu_milli", "requests_memory_bytes")
    return Grid(name=NODE_REQUESTS.name, title="Nodes", columns=columns, rows=rows)


def _requests_text(requested: int, allocatable: int, format_amount: Callable[[int], str]) -> str:
    share = f" ({requested / allocatable:.0%})" if allocatable else ""
    return f"{format_amount(requested)} of {format_amount(allocatable)}{share}"


def moves_grids(difference: Difference) -> list[Grid]:
    """Tabulate the pods that are moved, created or deleted. The list is empty if there are none."""
    rows = tuple(
        row(
            move["pod"] or move["workload"],
            str(move["pods"]),
            move["old"] or "–",
            Cell(move["new"] or "–", "bad" if move["new"] == "Pending" else ""),
        )
        for move in difference.moves.rows()
    )
    columns = (Heading("Pod or workload"), *headings(MOVES, "pods", "old", "new"))
    return [Grid(name=MOVES.name, title="Pod moves", columns=columns, rows=rows)] if rows else []


def changed_nodes_grid(difference: Difference) -> Grid:
    """Tabulate each node before and after: its pods, its requests, and the pods that its failure leaves Pending."""
    failures = {failure["node_lost"]: failure for failure in difference.survival.rows()}
    rows = []
    for node in difference.nodes.rows():
        failure = failures.get(node["node"], {})
        old, new = failure.get("old_pending"), failure.get("new_pending")
        rows.append(
            row(
                node["node"],
                _change(node["old_pods"], node["new_pods"]),
                _change(_share(node, "old", "cpu_milli"), _share(node, "new", "cpu_milli")),
                _change(_share(node, "old", "memory_bytes"), _share(node, "new", "memory_bytes")),
                Cell(_change(old, new), change_tone((old or 0) - (new or 0))),
            )
        )
    columns = (
        *headings(NODE_REQUESTS, "node", "pods", "requests_cpu_milli", "requests_memory_bytes"),
        Heading("Pending if down", numeric=True),
    )
    return Grid(name=NODE_REQUESTS.name, title="Nodes", columns=columns, rows=tuple(rows))


def change_tone(improvement: float) -> Tone:
    """Return the colour of a value that got better, worse or neither."""
    if not improvement:
        return ""
    return "good" if improvement > 0 else "warn"


def _share(node: Row, side: str, amount: str) -> str | None:
    """Format the requests of *node* as a percentage of allocatable, or return None if nothing is allocatable.

    *side* and *amount* are the prefix and suffix of the columns to read.
    """
    requested, allocatable = node[f"{side}_requests_{amount}"], node[f"{side}_allocatable_{amount}"]
    return f"{requested / allocatable:.0%}" if allocatable else None


def _change(old: object, new: object) -> str:
    return " → ".join(dict.fromkeys("–" if value is None else str(value) for value in (old, new)))
