"""The tables of ``gxsim headroom``."""

from dataclasses import replace
from functools import partial

from gxsim.analysis.capacity.requests.request_advice import RAISE, UsageAdviceRow
from gxsim.analysis.fit.placement.resource_measures import VOLUMES
from gxsim.analysis.fixes.edits.percentile_requests import P95
from gxsim.commands.capacity.headroom.fits import FitCount, HeadroomRow, read_fit_count, stops_scheduling
from gxsim.commands.capacity.headroom.result import FREE_MEASURES, PREEMPTION, QUOTA, FreeCapacityRow, Headroom
from gxsim.commands.capacity.headroom.shapes import SHAPES, SMALLEST, ExtraNodeRow
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_nodes
from gxsim.report.common.scheduler_reasons import short_limits, violation_labels
from gxsim.report.common.unknown import UNKNOWN_CELL, disk_cell
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, heading, keep_constant_columns, row
from gxsim.report.text.table_drawing import DrawnColumn, draw_table
from gxsim.util.units import human_bytes, human_cpu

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
    usable = [node for node in result.nodes.records() if node.node in result.candidate_nodes]
    return draw_table(
        result.nodes,
        "Free capacity",
        (Heading("Node"), lambda node: join_nodes([node.node], 46)),
        (Heading("Free CPU", numeric=True), lambda node: human_cpu(node.free_cpu_milli or 0) if usable else "–"),
        (
            Heading("Free memory", numeric=True),
            lambda node: human_bytes(node.free_memory_bytes or 0) if usable else "–",
        ),
        (Heading("New pods that fit", numeric=True), lambda node: Cell(str(node.takes), "" if node.takes else "warn")),
        (Heading("Limited by"), lambda node: violation_labels(result.violations[node.node]) or "–"),
        rows=sorted(usable or result.nodes.records(), key=lambda node: -node.takes),
    )


def situations_grid(result: Headroom) -> Grid:
    """Tabulate how many more copies fit now, at peak and with nodes down, by requests, usage, limits and so on."""
    fits = {(fit.situation, fit.counting): fit for fit in result.fits.records()}
    measures = {
        measure: title
        for measure, title in MEASURES.items()
        if ("now", measure) in fits and fits["now", measure].fits is not None
    }
    if not result.is_limited_by_disk:
        measures.pop(VOLUMES, None)
    rows = []
    for situation, title in SITUATIONS.items():
        if (fit := fits.get((situation, "requests"))) is None:
            continue
        if capacity := read_fit_count(fit):
            counts = (_count_cell(fits.get((situation, measure))) for measure in measures)
            pending = Cell(str(fit.pending), "bad" if fit.pending else "")
            rows.append(row(title, *counts, pending, limit_text(capacity) or "–", capacity.failed_nodes or "–"))
        if stops_scheduling(fit):
            cause = "control plane down" if fit.losses_of_control_plane else "webhook down"
            rows.append(row(title, *(Cell("0", "bad") for _ in measures), "–", cause, fit.worst_loss))
    columns = (
        Heading("More pods that fit"),
        *(Heading(title, True, keep_if_constant=True) for title in measures.values()),
        Heading("Pending", numeric=True),
        Heading("Limited by"),
        Heading("Worst failure", min_terminal_width=110 if result.p95 else 0),
    )
    title = f"Additional {result.nouns[1]} that fit"
    return Grid(name="headroom", title=title, columns=columns, rows=tuple(rows))


def _count_cell(fit: HeadroomRow | None) -> Cell:
    if fit is None:
        return Cell("–")
    if (capacity := read_fit_count(fit)) is None:
        return UNKNOWN_CELL
    return Cell(
        f"≥ {capacity.count}" if capacity.is_lower_bound else str(capacity.count), "" if capacity.count else "bad"
    )


def nodes_grid(result: Headroom) -> Grid:
    """Tabulate what is free on every node by requests, limits and usage."""
    legend = "A negative amount means that the pods add up to more than the node has."
    if any(map(_has_oversized_volumes, result.nodes.records())):
        legend += " Free disk is unknown where local PVs exceed the ephemeral storage; they may be on other disks."
    return draw_table(
        result.nodes,
        "Free CPU and memory",
        "node",
        *(
            (Heading(f"Free by {measure}", numeric=True), partial(_free_cell, result, measure))
            for measure in FREE_MEASURES
        ),
        ("free_disk_bytes", _free_disk_cell),
        "free_pods",
        ("binds", lambda node: violation_labels(result.violations[node.node]) or "–"),
        legend=legend,
    )


def _free_disk_cell(node: FreeCapacityRow) -> str | Cell:
    return UNKNOWN_CELL if _has_oversized_volumes(node) else disk_cell(node.free_disk_bytes)


def _has_oversized_volumes(node: FreeCapacityRow) -> bool:
    return node.free_disk_bytes is not None and node.free_disk_bytes < 0


def _free_cell(result: Headroom, measure: str, node: FreeCapacityRow) -> Cell:
    cpu_milli, memory_bytes = node.free_by_measure[measure]
    if cpu_milli is None or memory_bytes is None:
        return UNKNOWN_CELL
    tone: Tone = "warn" if min(cpu_milli, memory_bytes) < 0 else ""
    is_usable = node.node in result.candidate_nodes
    return Cell(f"{human_cpu(cpu_milli)} CPU, {human_bytes(memory_bytes)}" if is_usable or tone else "–", tone)


def requests_grid(result: Headroom) -> Grid:
    """Tabulate the workloads whose requests are far from their usage."""

    def format_cpu(workload: UsageAdviceRow) -> str:
        return f"{human_cpu(workload.reference_cpu_milli)} of {human_cpu(workload.requests_cpu_milli)}"

    def format_memory(workload: UsageAdviceRow) -> str:
        return f"{human_bytes(workload.reference_memory_bytes)} of {human_bytes(workload.requests_memory_bytes)}"

    legend = "Usage is p95 where known, otherwise that of the busiest pod; measure a week before you lower a request."
    return draw_table(
        result.requests.keep(lambda workload: any(workload.advice.values())),
        "Requests to change",
        "workload",
        "pods",
        (Heading("CPU used of requested", numeric=True), format_cpu),
        (Heading("Memory used of requested", numeric=True), format_memory),
        (Heading("To do", keep_if_constant=True), _advice_cell),
        (Heading("Source", min_terminal_width=120), lambda workload: workload.source),
        legend=legend,
    )


def _advice_cell(workload: UsageAdviceRow) -> Cell:
    advice = {"memory": workload.memory_advice, "CPU": workload.cpu_advice}
    text = ", ".join(f"{verb} {resource}" for resource, verb in advice.items() if verb)
    return Cell(text, "warn" if advice["memory"] == RAISE else "")


def domains_grid(result: Headroom) -> Grid:
    """Tabulate the free capacity of each topology domain."""
    amounts = ("nodes", "pods", "free_cpu_milli", "free_memory_bytes")
    grid = keep_constant_columns(
        draw_table(result.domains, "Topology domains", ("value", lambda domain: domain.value or "–"), *amounts)
    )
    label = next((domain.label for domain in result.domains.records()), "")
    return replace(grid, columns=(Heading(f"Domain ({label})"), *grid.columns[1:]))


def shapes_grid(result: Headroom) -> Grid:
    """Tabulate the copies that one more node of each shape adds."""
    shapes = [shape for shape in result.shapes.records() if shape.more or shape.like != SMALLEST]
    more = heading(SHAPES["more"])._replace(keep_if_constant=True)
    columns: list[DrawnColumn[ExtraNodeRow]] = [
        ("like", lambda shape: "(smallest useful node)" if shape.like == SMALLEST else join_nodes([shape.like], 28)),
        "cpu_milli",
        "memory_bytes",
        ("disk_bytes", lambda shape: disk_cell(shape.disk_bytes)),
        (more, lambda shape: Cell(f"+{shape.more}", "good") if shape.more > 0 else Cell("none", "warn")),
    ]
    if any(shape.extended for shape in shapes):
        columns.append(("extended", lambda shape: shape.extended.replace(",", " ") or "–"))
    if any((shape.nodes_for_one or 0) > 1 for shape in shapes):
        columns.append("nodes_for_one")
    if any(shape.cost_per_month is not None for shape in shapes):
        columns.append(("machine_type", lambda shape: shape.machine_type or "–"))
        columns.append(("cost_per_month", lambda shape: format_money(shape.cost_per_month, shape.currency)))
    return draw_table(result.shapes, "With one more node", *columns, rows=shapes)
