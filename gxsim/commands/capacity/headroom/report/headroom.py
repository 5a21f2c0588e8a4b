"""The tables of ``gxsim headroom``."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from gxsim.analysis.capacity.requests.request_advice import RAISE, REQUESTS_AND_USAGE, reference_usage
from gxsim.analysis.edits.percentile_requests import P95
from gxsim.analysis.placement.resource_measures import VOLUMES
from gxsim.commands.capacity.headroom.fits import FitCount, read_fit_count, stops_scheduling
from gxsim.commands.capacity.headroom.result import FREE_ON_NODES, FREE_PREFIXES, PREEMPTION, QUOTA, Headroom
from gxsim.commands.capacity.headroom.shapes import SHAPES, SMALLEST
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_nodes
from gxsim.report.capacity.result_grid import result_grid
from gxsim.report.common.scheduler_reasons import short_limits, violation_labels
from gxsim.report.common.unknown import UNKNOWN_CELL, disk_cell
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, heading, headings, row
from gxsim.util.units import human_bytes, human_cpu

Row = Mapping[str, Any]
SITUATIONS = {
    "now": "no node fails",
    "peak": "HPAs, rollouts and Jobs at peak",
    "n-1": "1 node down",
    "n-2": "2 nodes down",
}
MEASURES = {
    "requests": "By requests",
    "usage": "By usage",
    P95: "By p95 usage",
    "limits": "By limits",
    "volumes": "By disk",
    QUOTA: "By quota",
    PREEMPTION: "By preempting",
}


def limit_text(capacity: FitCount) -> str:
    """Name what rejects the next copy, or return an empty string."""
    if capacity.is_quota:
        return f"quota {capacity.quota} ({capacity.quota_resources})"
    return short_limits(capacity.binds, all_nodes=capacity.situation == "now" and not capacity.count)


def free_capacity_grid(result: Headroom) -> Grid:
    """Tabulate the free capacity of the nodes that the pod may use. Those that take the most copies come first."""
    nodes = [node for node in result.nodes.rows() if node["node"] in result.candidate_nodes]
    rows = tuple(
        row(
            join_nodes([node["node"]], 46),
            human_cpu(node["free_cpu_milli"]) if nodes else "–",
            human_bytes(node["free_memory_bytes"]) if nodes else "–",
            Cell(str(node["takes"]), "" if node["takes"] else "warn"),
            violation_labels(result.violations[node["node"]]) or "–",
        )
        for node in sorted(nodes or result.nodes.rows(), key=lambda node: -node["takes"])
    )
    amounts = (Heading(title, numeric=True) for title in ("Free CPU", "Free memory", "New pods that fit"))
    columns = (Heading("Node"), *amounts, Heading("Limited by"))
    return Grid(name=FREE_ON_NODES.name, title="Free capacity", columns=columns, rows=rows)


def situations_grid(result: Headroom) -> Grid:
    """Tabulate how many more copies fit now, at peak and with nodes down, by requests, usage, limits and so on."""
    fits = {(fit["situation"], fit["counting"]): fit for fit in result.fits.typed_rows()}
    measures = {
        measure: title
        for measure, title in MEASURES.items()
        if ("now", measure) in fits and fits["now", measure]["fits"] is not None
    }
    if not result.is_limited_by_disk:
        measures.pop(VOLUMES, None)
    rows = []
    for situation, title in SITUATIONS.items():
        if (fit := fits.get((situation, "requests"))) is None:
            continue
        if capacity := read_fit_count(fit):
            counts = (_count_cell(fits.get((situation, measure))) for measure in measures)
            pending = Cell(str(fit["pending"]), "bad" if fit["pending"] else "")
            rows.append(row(title, *counts, pending, limit_text(capacity) or "–", capacity.failed_nodes or "–"))
        if stops_scheduling(fit):
            cause = "control plane down" if fit["losses_of_control_plane"] else "webhook down"
            rows.append(row(title, *(Cell("0", "bad") for _ in measures), "–", cause, fit["worst_loss"]))
    columns = (
        Heading("More pods that fit"),
        *(Heading(title, True, keep_if_constant=True) for title in measures.values()),
        Heading("Pending", numeric=True),
        Heading("Limited by"),
        Heading("Worst failure", min_terminal_width=110 if result.p95 else 0),
    )
    title = f"Additional {result.nouns[1]} that fit"
    return Grid(name="headroom", title=title, columns=columns, rows=tuple(rows))


def _count_cell(fit: Row | None) -> Cell:
    if fit is None:
        return Cell("–")
    if (capacity := read_fit_count(fit)) is None:
        return UNKNOWN_CELL
    return Cell(
        f"≥ {capacity.count}" if capacity.is_lower_bound else str(capacity.count), "" if capacity.count else "bad"
    )


def nodes_grid(result: Headroom) -> Grid:
    """Tabulate what is free on every node by requests, limits and usage."""
    measures = tuple(FREE_PREFIXES)
    rows = tuple(
        row(
            node["node"],
            *(_free_cell(node, measure, is_usable=node["node"] in result.candidate_nodes) for measure in measures),
            UNKNOWN_CELL if _has_oversized_volumes(node) else disk_cell(node["free_disk_bytes"]),
            str(node["free_pods"]),
            violation_labels(result.violations[node["node"]]) or "–",
        )
        for node in result.nodes.rows()
    )
    columns = (
        Heading("Node"),
        *(Heading(f"Free by {measure}", numeric=True) for measure in measures),
        *headings(FREE_ON_NODES, "free_disk_bytes", "free_pods", "binds"),
    )
    legend = "A negative amount means that the pods add up to more than the node has."
    if any(map(_has_oversized_volumes, result.nodes.rows())):
        legend += " Free disk is unknown where local PVs exceed the ephemeral storage; they may be on other disks."
    return Grid(name=FREE_ON_NODES.name, title="Free CPU and memory", legend=legend, columns=columns, rows=rows)


def _has_oversized_volumes(node: Row) -> bool:
    return node["free_disk_bytes"] is not None and node["free_disk_bytes"] < 0


def _free_cell(node: Row, measure: str, *, is_usable: bool) -> Cell:
    prefix = FREE_PREFIXES[measure]
    cpu_milli, memory_bytes = node[f"{prefix}_cpu_milli"], node[f"{prefix}_memory_bytes"]
    if cpu_milli is None or memory_bytes is None:
        return UNKNOWN_CELL
    tone: Tone = "warn" if min(cpu_milli, memory_bytes) < 0 else ""
    return Cell(f"{human_cpu(cpu_milli)} CPU, {human_bytes(memory_bytes)}" if is_usable or tone else "–", tone)


def requests_grid(result: Headroom) -> Grid:
    """Tabulate the workloads whose requests are far from their usage."""
    rows = tuple(
        row(
            workload["workload"],
            str(workload["pods"]),
            f"{human_cpu(reference_usage(workload, 'cpu_milli'))} of {human_cpu(workload['requests_cpu_milli'])}",
            f"{human_bytes(reference_usage(workload, 'memory_bytes'))} "
            f"of {human_bytes(workload['requests_memory_bytes'])}",
            _advice_cell(workload),
            workload["source"],
        )
        for workload in result.requests.rows()
        if workload["cpu_advice"] or workload["memory_advice"]
    )
    columns = (
        *headings(REQUESTS_AND_USAGE, "workload", "pods"),
        Heading("CPU used of requested", numeric=True),
        Heading("Memory used of requested", numeric=True),
        Heading("To do", keep_if_constant=True),
        Heading("Source", min_terminal_width=120),
    )
    legend = "Usage is p95 where known, otherwise that of the busiest pod; measure a week before you lower a request."
    return Grid(name=REQUESTS_AND_USAGE.name, title="Requests to change", legend=legend, columns=columns, rows=rows)


def _advice_cell(workload: Row) -> Cell:
    advice = {"memory": workload["memory_advice"], "CPU": workload["cpu_advice"]}
    text = ", ".join(f"{verb} {resource}" for resource, verb in advice.items() if verb)
    return Cell(text, "warn" if advice["memory"] == RAISE else "")


def domains_grid(result: Headroom) -> Grid:
    """Tabulate the free capacity of each topology domain."""
    grid = result_grid(
        result.domains, "Topology domains", "value", "nodes", "pods", "free_cpu_milli", "free_memory_bytes"
    )
    label = next(iter(result.domains.columns["label"]), "")
    return replace(grid, columns=(Heading(f"Domain ({label})"), *grid.columns[1:]))


def shapes_grid(result: Headroom) -> Grid:
    """Tabulate the copies that one more node of each shape adds."""
    shapes = [shape for shape in result.shapes.rows() if shape["more"] or shape["like"] != SMALLEST]
    cells = [_shape_cells(shape) for shape in shapes]
    names = ["like", "cpu_milli", "memory_bytes", "disk_bytes", "more"]
    if any(shape["extended"] for shape in shapes):
        names.append("extended")
    if any((shape["nodes_for_one"] or 0) > 1 for shape in shapes):
        names.append("nodes_for_one")
    if any(shape["cost_per_month"] is not None for shape in shapes):
        names += ["machine_type", "cost_per_month"]
    rows = tuple(row(*(shape[name] for name in names)) for shape in cells)
    columns = tuple(heading(SHAPES[name])._replace(keep_if_constant=name == "more") for name in names)
    return Grid(name=SHAPES.name, title="With one more node", columns=columns, rows=rows)


def _shape_cells(shape: Row) -> dict[str, str | Cell]:
    return {
        "like": "(smallest useful node)" if shape["like"] == SMALLEST else join_nodes([shape["like"]], 28),
        "cpu_milli": human_cpu(shape["cpu_milli"]),
        "memory_bytes": human_bytes(shape["memory_bytes"]),
        "disk_bytes": disk_cell(shape["disk_bytes"]),
        "more": Cell(f"+{shape['more']}", "good") if shape["more"] > 0 else Cell("none", "warn"),
        "extended": shape["extended"].replace(",", " ") or "–",
        "nodes_for_one": str(shape["nodes_for_one"] or "–"),
        "machine_type": shape["machine_type"] or "–",
        "cost_per_month": format_money(shape["cost_per_month"], shape["currency"]),
    }
