"""Report what the pods of an input without nodes request."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import list_finding_fixes
from gxsim.analysis.capacity.demand import DemandLevel, RequestedPods, sum_demands
from gxsim.commands.capacity.headroom.demand import DEMAND, DemandSummary
from gxsim.model.k8s.node import is_extended
from gxsim.report.capacity.demand import describe_requests, describe_total
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import counted, listed
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.units import human_bytes, human_cpu

TITLES = {
    DemandLevel.NOW: "Requests now",
    DemandLevel.HPA_MAX: "With HPAs at maxReplicas",
    DemandLevel.PEAK: "At peak, with rollouts and Jobs",
}


def demand_answer(result: DemandSummary) -> Answer:
    """Report the requests today, at the maxima of HPAs and at peak, by node selector."""
    now, at_max = (sum_demands(result.workloads, level) for level in (DemandLevel.NOW, DemandLevel.HPA_MAX))
    headline = describe_total(now, result.beginning)
    levels = [DemandLevel.NOW, DemandLevel.PEAK]
    if at_max.pods > now.pods:
        if at_max.requests != now.requests:
            headline += f"; {describe_requests(at_max.requests)} with every HPA at its maximum"
        levels.insert(1, DemandLevel.HPA_MAX)
    return Answer(
        verdict=result.verdict,
        headline=f"{headline}.",
        bound=f"{headline}.",
        table=_demand_grid(result, levels),
        blocks=list(_list_rejection_blocks(result)),
        foot=Foot(
            findings=[*_describe_devices(result.workloads), *_describe_node_count(result.workloads)],
            not_checked=list(_describe_missing_requests(result.workloads)),
        ),
        list_tables=lambda: result.tables,
        document=lambda: tables_document("HeadroomResult", result.tables.values(), increment=""),
        main_table=DEMAND.name,
        beginning=result.beginning,
        reports_baseline=True,
        is_namespace_filtered=True,
    )


def _demand_grid(result: DemandSummary, levels: Sequence[DemandLevel]) -> Grid:
    rows = []
    for (is_per_node, selector), demands in result.groups.items():
        nodes = f"each node {selector}".strip() if is_per_node else selector or "any node"
        totals = [sum_demands(demands, level).requests for level in levels]
        sizes = [
            (demand.template.requests.get("cpu", 0), demand.template.requests.get("memory", 0)) for demand in demands
        ]
        largest = _format_size(max(cpu for cpu, _ in sizes), max(memory for _, memory in sizes))
        cells = [_format_size(total["cpu"], total["memory"]) for total in totals]
        rows.append(row(nodes, str(sum_demands(demands, DemandLevel.NOW).pods), *cells, largest))
    titles = ("Pods", *(TITLES[level] for level in levels), "Largest pod")
    amounts = (Heading(title, numeric=True, keep_if_constant=True) for title in titles)
    columns = (Heading("Runs on", keep_if_constant=True), *amounts)
    return Grid(name=DEMAND.name, title="Requested CPU/memory", columns=columns, rows=tuple(rows))


def _format_size(cpu_milli: int, memory_bytes: int) -> str:
    return f"{human_cpu(cpu_milli)} CPU, {human_bytes(memory_bytes)}" if cpu_milli or memory_bytes else "none"


def _list_rejection_blocks(result: DemandSummary) -> Iterator[Block]:
    """Yield one block for the workloads that share a fix."""
    for fix in list_finding_fixes(result.fixes):
        rejected = [entry for entry in result.rejected if entry.workload in fix.subjects]
        rejected.sort(key=lambda entry: entry.admitted - entry.wanted)
        stops = [
            f"{entry.workload} stops at {entry.admitted} of {counted(entry.wanted, 'replica')}" for entry in rejected
        ]
        title = f"{join_names([entry.workload for entry in rejected], 44)}: admission rejects replicas"
        yield Block(title=title, why=f"{listed(stops, 3)}: {rejected[0].denial.summary.rstrip('.')}.", fixes=[fix])


def _describe_devices(demands: Sequence[RequestedPods]) -> Iterator[str]:
    now, _, peak = (sum_demands(demands, level).requests for level in DemandLevel)
    for device in sorted(filter(is_extended, +peak)):
        later = f", and {peak[device]} at peak" if peak[device] > now[device] else ""
        yield f"Pods also request {now[device]} {device}{later}."


def _describe_node_count(demands: Sequence[RequestedPods]) -> Iterator[str]:
    """Name the workload that needs the most nodes, whatever their size."""
    spread = [demand for demand in demands if demand.needs_own_node and demand.pods[DemandLevel.HPA_MAX] > 1]
    if not spread:
        return
    widest = max(spread, key=lambda demand: demand.pods[DemandLevel.HPA_MAX])
    now, at_max = widest.pods[DemandLevel.NOW], widest.pods[DemandLevel.HPA_MAX]
    later = f", and {at_max} at its HPA's maximum" if at_max > now else ""
    yield f"{widest.key} allows one pod per node, so it needs {counted(now, 'node')}{later}."


def _describe_missing_requests(demands: Sequence[RequestedPods]) -> Iterator[str]:
    lacking = []
    for demand in demands:
        if demand.pods[DemandLevel.NOW] and not any(map(demand.template.requests.get, ("cpu", "memory"))):
            lacking.append(demand)
    if lacking:
        lacking.sort(key=lambda demand: -demand.pods[DemandLevel.NOW])
        pods = counted(sum_demands(lacking, DemandLevel.NOW).pods, "pod")
        names = listed([demand.key for demand in lacking], 2)
        yield Essential(f"No requests are set for {pods} of {names}, so the sums are too low.")
