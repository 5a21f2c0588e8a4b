"""The detail tables on nodes: failures, quorum, load and N-1 headroom."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.questions.scenario.failure_headroom import HEADROOM, FailureHeadroomRow
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.cells import time_cell, time_column
from gxsim.kube.state import READY
from gxsim.model.base.table import Table
from gxsim.report.common.unknown import (
    AT_LEAST,
    NO_VALUE,
    UNKNOWN_CELL,
    disk_cell,
    groups_note,
    percent_cell,
    usage_note,
)
from gxsim.report.text.formatting import duration, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.results.nodes import NODES, NodeLoadRow, initial_usage_coverage
from gxsim.simulation.results.quorum import QUORUM, QuorumIntervalRow
from gxsim.simulation.results.workloads import NODE_LOSSES, NodeLossRow
from gxsim.util.grouping import group_by
from gxsim.util.units import human_bytes, human_cpu

MAX_NODES = 10  # in a chart
HIGH_PERCENT, FULL_PERCENT = 80.0, 100.0


class RankedNodes(NamedTuple):
    """All node ``names``. The load of the first ``changed`` of them changes during the run."""

    names: list[str]
    changed: int

    @property
    def shown(self) -> list[str]:
        """The nodes to display: all in a small cluster, otherwise those that change, or the fullest if none does."""
        return self.names if len(self.names) <= MAX_NODES else self.names[: min(self.changed or MAX_NODES, MAX_NODES)]


def rank_nodes(nodes: Sequence[NodeLoadRow]) -> RankedNodes:
    """Rank the nodes of the table ``nodes``: those whose load changes first, then the fullest first."""
    loads = group_by(nodes, lambda load: load.node)
    changed = {node for node in loads if len(set(map(_reserved_amounts, loads[node]))) > 1}
    names = sorted(loads, key=lambda node: (node not in changed, -max(map(_requested_share, loads[node]))))
    return RankedNodes(names, len(changed))


def _reserved_amounts(load: NodeLoadRow) -> tuple[int, ...]:
    cpu, memory = load.cpu, load.memory
    return load.pods_running, load.volumes_bytes, cpu.requests, cpu.limits, memory.requests, memory.limits


def _requested_share(load: NodeLoadRow) -> float:
    if load.allocatable_cpu_milli is None:
        return 0.0
    return max(resource.requests / (resource.allocatable or 1) for resource in (load.cpu, load.memory))


def is_down_from_start(result: Result, failure: NodeLossRow) -> bool:
    """Return True if a row of ``node_losses`` is about a node that was already NotReady."""
    node = result.state.node_index[failure.node]
    return bool(failure.lost_s <= 0 and result.timeline.at("node_ready", 0.0)[node] != READY)


def node_grids(result: Result) -> Iterator[Grid]:
    """Yield the tables on nodes and the consensus groups on them."""
    for build in (_failures, _quorum, _load, _headroom):
        yield build(result)


def _failures(result: Result) -> Grid:
    """Tabulate when each node fails, is marked NotReady and recovers."""

    def detection(failure: NodeLossRow) -> Cell:
        if is_down_from_start(result, failure):
            return Cell("already NotReady", "quiet")
        if failure.noticed_s is None:
            return Cell("never", "bad")
        return Cell(duration(failure.noticed_s - failure.lost_s))

    failures = NODE_LOSSES.read(result.tables)
    return draw_table(
        NODE_LOSSES.build(failures),
        "Failed nodes",
        "node",
        ("lost_s", lambda failure: time_cell(failure.lost_s, result)),
        (Heading("Detected after"), detection),
        time_column("NotReady", failures, lambda failure: failure.noticed_s, result),
        time_column("Recovered", failures, lambda failure: failure.back_s, result),
        time_column("Ready", failures, lambda failure: failure.believed_back_s, result),
    )


def _quorum(result: Result) -> Grid:
    """Tabulate the members that are up and the failures tolerated by each consensus group, per interval."""

    def tolerance(count: int) -> Cell:
        return NO_VALUE if count < 0 else Cell(str(count), "" if count else "warn")

    groups: Table[QuorumIntervalRow] = result.tables[QUORUM.name]
    return draw_table(
        groups,
        "Quorum",
        "group",
        ("from_s", lambda group: time_cell(group.from_s, result)),
        ("to_s", lambda group: time_cell(group.to_s, result)),
        (Heading("Up"), lambda group: f"{group.up} of {group.voters}"),
        ("quorum", lambda group: Cell("kept", "good") if group.quorum else Cell("lost", "bad")),
        (Heading("Spare members"), lambda group: tolerance(group.tolerates_members)),
        (Heading("Spare nodes"), lambda group: tolerance(group.tolerates_nodes)),
        legend=groups_note([group.group for group in groups.records()]),
    )


def _load(result: Result) -> Grid:
    """Tabulate the requests, limits and usage of each node as percentages of allocatable."""
    nodes = NODES.read(result.tables)
    loads, rows = group_by(nodes, lambda load: load.node), []
    for node in rank_nodes(nodes).names:
        moments = loads[node]
        is_partial = any(load.pods_with_usage < load.pods_running for load in moments)
        for label, title, resources, to_text in (
            (node, "cpu", [load.cpu for load in moments], human_cpu),
            ("", "memory", [load.memory for load in moments], human_bytes),
        ):
            requests = _shares([_percent(load.requests, load.allocatable) for load in resources])
            limits = _shares([_percent(load.limits, load.allocatable) for load in resources], may_exceed=True)
            usage = _shares([_percent(load.usage, load.allocatable) for load in resources], is_partial=is_partial)
            size = resources[0].allocatable
            rows.append(row(label, title, UNKNOWN_CELL if size is None else to_text(size), requests, limits, usage))
        volumes = _shares([_percent(load.volumes_bytes, load.allocatable_disk_bytes) for load in moments])
        rows.append(row("", "volumes", disk_cell(moments[0].allocatable_disk_bytes), volumes, "", ""))
    times_s = {load.moment: load.time_s for load in nodes}
    times = ", ".join(time_of_day(time_s, result.case.scenario.clock_s) for time_s in times_s.values())
    amounts = (Heading(title, numeric=True) for title in ("Allocatable", "Requests", "Limits", "Usage"))
    return Grid(
        name="nodes",
        title="Node load",
        legend=f"Percent of allocatable at {times}. {usage_note(initial_usage_coverage(nodes), 'count as 0')}".strip(),
        columns=(Heading("Node"), Heading("Resource"), *amounts),
        rows=tuple(rows),
    )


def _shares(shares: Sequence[float | None], *, may_exceed: bool = False, is_partial: bool = False) -> Cell:
    """Format percentages at several moments: ``45→0→45%``. Limits get a milder tone, as they *may_exceed* 100%."""
    highest = max((share for share in shares if share is not None), default=None)
    if highest is None:
        return UNKNOWN_CELL
    tone: Tone = ""
    if highest > FULL_PERCENT:
        tone = "warn" if may_exceed else "bad"
    elif highest >= HIGH_PERCENT and not may_exceed:
        tone = "warn"
    text = "→".join(UNKNOWN_CELL.text if share is None else f"{share:.0f}" for share in shares)
    return Cell(f"{AT_LEAST if is_partial else ''}{text}{'' if shares[-1] is None else '%'}", tone)


def _percent(amount: int | None, total: int | None) -> float | None:
    if amount is None or total is None:
        return None
    return 100.0 * amount / total if total else 0.0


def _headroom(result: Result) -> Grid:
    """Tabulate whether the pods of each node could be rescheduled if it failed at the start of the run."""

    def worst_first(failure: FailureHeadroomRow) -> tuple[float, ...]:
        fullest = max(failure.largest_cpu_percent or 0.0, failure.largest_memory_percent or 0.0)
        return -failure.pending, not failure.first_refusal, -fullest

    failures = sorted(HEADROOM.read(result.tables), key=worst_first)
    has_sizes = any(failure.largest_cpu_percent is not None for failure in failures)
    return draw_table(
        HEADROOM.build(failures),
        "N-1 headroom at the start",
        (Heading("Failed node"), lambda failure: failure.node_lost),
        "pods",
        (Heading("Rescheduled"), lambda failure: f"{failure.placed} of {failure.to_move}"),
        (Heading("Pending"), lambda failure: Cell(str(failure.pending), "bad" if failure.pending else "")),
        (Heading("Max CPU", numeric=has_sizes), lambda failure: percent_cell(failure.largest_cpu_percent)),
        (Heading("Max memory", numeric=has_sizes), lambda failure: percent_cell(failure.largest_memory_percent)),
        Heading("Why", column="first_refusal"),
    )
