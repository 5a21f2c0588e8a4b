"""Report where pods run, and why some have no node."""

from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from gxsim.analysis.base.fix_table import Fix, list_finding_fixes, select_fixes
from gxsim.analysis.fit.placement.devices import build_device_table
from gxsim.analysis.fit.placement.inventory import CLUSTER_TABLES
from gxsim.analysis.fit.placement.job_fit import JobFit, describe_job_fit
from gxsim.analysis.fit.placement.place import Placed, PlacedPodRow, PlacementProblem
from gxsim.analysis.inputs.input_summary import REJECTED_PODS, RejectedPodsRow
from gxsim.model.k8s.names import is_in_namespace, namespace_in
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.capacity.devices import describe_devices, device_grids
from gxsim.report.capacity.names import first_that_fits, join_names, join_nodes, shared_namespace, title_with_namespace
from gxsim.report.capacity.rejections import describe_rejection
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.document import tables_document
from gxsim.report.common.scheduler_reasons import short_refusal
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.units import human_bytes, human_cpu

Row = Mapping[str, Any]
Rows = Sequence[Row]
NAMES_WIDTH = 42


def place_answer(
    placed: Placed, namespace: str = "", *, has_scheduler_config: bool = False, changed: Container[str] = ()
) -> Answer:
    """Report the placement, with the *changed* workloads before the others. With a *namespace*, only its pods count."""
    pods = [pod for pod in placed.pods().records() if is_in_namespace(pod.pod, namespace)]
    rejected = [entry for entry in placed.refused().records() if is_in_namespace(entry.workload, namespace)]
    problems = list(_problems(placed, pods, rejected, namespace))
    jobs = [counted(count, kind) for kind, count in placed.unplaced(namespace).items()]
    devices, job_fits = build_device_table(placed.state), placed.find_oversized_jobs(namespace)
    headline = f"{'; '.join(problems)}." if problems else _all_placed(pods, namespace)
    if job_fits and not problems:
        headline = f"Job {job_fits[0].job.key}: {describe_job_fit(job_fits[0])}."
    assumed = []
    if has_scheduler_config and any(pod.node_name for pod in placed.state.cluster.pods):
        assumed.append("Running pods stay on their nodes. The scheduler configuration places only new pods.")
    not_checked = [f"The future pods of {listed(jobs)} are not placed, and may not fit."] if jobs else []
    fixes = replace(placed, namespace=namespace).fixes
    has_problems = bool(problems or job_fits)
    return Answer(
        verdict=placed.verdict_in(namespace),
        headline=headline,
        blocks=list(_build_blocks(placed, pods, rejected, job_fits, list_finding_fixes(fixes))) if has_problems else (),
        table=_workloads_grid(pods, rejected, changed),
        foot=Foot(findings=[*describe_devices(devices)], assumed=assumed, not_checked=not_checked),
        details=lambda: [
            _pods_grid(placed),
            _rejected_grid(placed),
            _node_requests_grid(placed),
            *device_grids(devices),
        ],
        document=lambda: tables_document("PlaceResult", {**placed.tables, fixes.name: fixes}.values()),
        main_table="placement",
        extra_tables={name: partial(build, placed) for name, build in CLUSTER_TABLES.items()},
        list_tables=lambda: placed.tables,
        cluster_wide_parts="node totals",
        reports_baseline=True,
        beginning=placed.summary_in(namespace),
    )


def _all_placed(pods: Sequence[PlacedPodRow], namespace: str) -> str:
    """Return the headline for a placement without Pending pods."""
    where = f" in {namespace}" if namespace else ""
    if not pods:
        return f"There are no pods{where}."
    nodes = counted(len({pod.node for pod in pods}), "node")
    return f"{counted(len(pods), 'pod')}{where} {plural(len(pods), 'is', 'are')} placed on {nodes}; none is Pending."


def _problems(
    placed: Placed, pods: Sequence[PlacedPodRow], rejected: Sequence[RejectedPodsRow], namespace: str
) -> Iterator[str]:
    """Yield headline clauses on Pending and rejected pods, volumes that cannot attach, and overfull nodes."""
    where = f" in {namespace}" if namespace else ""
    if pending := sum(not pod.node for pod in pods):
        yield f"{pending} of {counted(len(pods), 'pod')}{where} {plural(pending, 'is', 'are')} Pending"
    if missing := sum(workload.missing for workload in rejected):
        yield f"{counted(missing, 'pod')} {plural(missing, 'is', 'are')} rejected by admission"
    if unattached := placed.unattached_in(namespace):
        yield f"{counted(unattached, 'pod')} cannot attach a volume that another node holds"
    if overfull := list(placed.overfull):
        yield f"{counted(len(overfull), 'node')} cannot fit the pods that the Placement assigns"


def _workloads_grid(pods: Sequence[PlacedPodRow], rejected: Sequence[RejectedPodsRow], changed: Container[str]) -> Grid:
    """Tabulate Pending and *rejected* pods by their cause, then those with a node by workload, *changed* ones first."""
    pending: Counter[tuple[str, str]] = Counter()
    nodes = defaultdict(list)
    for pod in pods:
        if pod.node:
            nodes[pod.workload].append(pod.node)
        else:
            pending[pod.workload, short_refusal(pod.why)] += 1
    unplaced = defaultdict[tuple[str, str], Counter[str]](Counter)  # pods per workload, by namespace and cause
    for (name, why), count in pending.most_common():
        unplaced[namespace_in(name), f"Pending: {why}"][name] += count
    for entry in rejected:
        name = entry.workload
        unplaced[namespace_in(name), f"Rejected: {describe_rejection(entry.why)}"][name] += entry.missing
    namespace = shared_namespace([*(pod.workload for pod in pods), *(entry.workload for entry in rejected)])
    rows = []
    for (_, cause), counts in unplaced.items():
        rows.append(row(_name_workloads(list(counts), namespace), str(counts.total()), Cell(cause, "bad")))
    for name, hosts in sorted(nodes.items(), key=lambda entry: entry[0] not in changed):
        short_names = sorted(shorten_node_names(hosts).values())
        rows.append(row(_name_workloads([name], namespace), str(len(hosts)), join_nodes(short_names, 46)))
    columns = (Heading(title_with_namespace("Workload", namespace)), Heading("Pods", numeric=True), Heading("Nodes"))
    return Grid(name="placement", title="Workloads", columns=columns, rows=tuple(rows))


def _name_workloads(keys: Sequence[str], shared: str) -> str:
    """Name the workloads *keys* of one namespace, which is left out if it is the *shared* one of the table."""
    if shared or len(keys) == 1:
        return join_names(keys, NAMES_WIDTH, shared)
    return first_that_fits(", ".join(keys), f"{len(keys)} workloads in {namespace_in(keys[0])}", max_length=NAMES_WIDTH)


def _build_blocks(
    placed: Placed,
    pods: Sequence[PlacedPodRow],
    rejected: Sequence[RejectedPodsRow],
    job_fits: Sequence[JobFit],
    fixes: Sequence[Fix],
) -> Iterator[Block]:
    """Yield a block on the Pending pods, on each cause of rejections, and on each other problem."""
    if pending := [pod for pod in pods if not pod.node]:
        names = join_names([pod.workload for pod in pending], NAMES_WIDTH)
        yield Block(
            title=f"{names}: {counted(len(pending), 'pod')} Pending",
            why=f"For pod {pending[0].pod}, {short_refusal(pending[0].why)}.",
            fixes=select_fixes(fixes, [PlacementProblem.PENDING]),
        )
    for fix in fixes:
        if entries := [entry for entry in rejected if entry.workload in fix.subjects]:
            names = join_names([entry.workload for entry in entries], NAMES_WIDTH)
            yield Block(
                title=f"{names}: {counted(sum(entry.missing for entry in entries), 'pod')} rejected by admission",
                why=f"The API server answers: {describe_rejection(entries[0].why).rstrip('.')}.",
                fixes=[fix],
            )
    if unattached := select_fixes(fixes, [PlacementProblem.UNATTACHED]):
        why = "A ReadWriteOnce volume attaches to one node, and its pods are on several."
        yield Block(title="Pods that share a volume: some cannot start", why=why, fixes=unattached)
    if overfull := placed.overfull:
        node, lacking = next(iter(overfull.items()))
        yield Block(
            title=f"{join_nodes(list(overfull), 50)}: too small for the pods that the Placement assigns",
            why=f"{node} lacks {lacking}, so the kubelet would reject pods.",
            fixes=select_fixes(fixes, [PlacementProblem.OVERFULL]),
        )
    for fit in job_fits:
        job, why = f"Job {fit.job.key}", describe_job_fit(fit)
        title = f"{job}: cannot start" if fit.cannot_start else f"{job}: cannot run all its pods at once"
        yield Block(title=title, why=f"{why[0].upper()}{why[1:]}.", fixes=select_fixes(fixes, [job]))


def _rejected_grid(placed: Placed) -> Grid:

    columns = (heading(REJECTED_PODS[name])._replace(keep_if_constant=True) for name in ("workload", "missing", "why"))
    return draw_table(placed.refused(), "Rejected by admission", *columns)


def _pods_grid(placed: Placed) -> Grid:
    """Tabulate every pod with its node, Pending pods first."""
    return draw_table(placed.pods(), "Pods", "pod", (Heading("Node", keep_if_constant=True), _node_cell))


def _node_cell(pod: PlacedPodRow) -> Cell:
    if not pod.node:
        return Cell(f"Pending: {pod.why}", "bad")
    return Cell(f"{pod.node} (Terminating)" if pod.terminating else pod.node)


def _node_requests_grid(placed: Placed) -> Grid:
    """Tabulate the requests on each node against what it can allocate."""
    return draw_table(
        placed.nodes(),
        "Nodes",
        "node",
        "pods",
        (
            "requests_cpu_milli",
            lambda node: _requests_text(node.requests_cpu_milli, node.allocatable_cpu_milli, human_cpu),
        ),
        (
            "requests_memory_bytes",
            lambda node: _requests_text(node.requests_memory_bytes, node.allocatable_memory_bytes, human_bytes),
        ),
    )


def _requests_text(requested: int, allocatable: int | None, format_amount: Callable[[int], str]) -> str:
    share = f" ({requested / allocatable:.0%})" if allocatable else ""
    return f"{format_amount(requested)} of {format_amount(allocatable or 0)}{share}"
