"""The detail tables of a drain or an upgrade."""

import math
from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.questions.drain.blockers import OBSTACLES
from gxsim.analysis.questions.drain.downtime import DowntimeRange
from gxsim.analysis.questions.drain.drain_plan import DrainPlan, DrainRow
from gxsim.analysis.questions.drain.evictions import NEW_NODE, NOT_READY, EvictionRow
from gxsim.analysis.questions.drain.outages import QUORUMS, SERVICES_AWAY
from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan, UpgradeRow
from gxsim.commands.failures.drain.report.drain_outages import UNTIL, Plan
from gxsim.report.common.ranges import grid_of_ranges
from gxsim.report.text.formatting import listed, time_range
from gxsim.report.text.grid import Cell, Grid, Heading, headings, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.sentences import Code, Sentence

ROLES = {"server": "control plane", "worker": "worker"}


def detail_grids(plan: Plan) -> Iterator[Grid]:
    """Yield the nodes, obstacles, Services, quorums and evictions of *plan*."""
    yield _drains_grid(plan) if isinstance(plan, DrainPlan) else upgrades_grid(plan)
    yield from (_obstacles_grid(plan), _services_grid(plan), _quorums_grid(plan))
    if isinstance(plan, DrainPlan):
        yield from (_earlier_recovery_grid(plan), _evictions_grid(plan), _commands_grid(plan))
    if plan.ranges is not None:
        yield grid_of_ranges(plan.ranges, plan.seed, plan.runs)


def _first_run_legend(plan: Plan) -> str:
    return f"Rows are those of the first run (seed {plan.seed})." if plan.runs > 1 else ""


def _drains_grid(plan: DrainPlan) -> Grid:
    drain_time = Heading("Drain time", True, keep_if_constant=True), _drain_time_cell
    legend = _first_run_legend(plan)
    return draw_table(plan.nodes, "Drain order", "node", "evicted", "with_local_data", drain_time, legend=legend)


def _drain_time_cell(node: DrainRow) -> Cell:
    return Cell(time_range([node.fastest_drain_s, node.slowest_drain_s]), "bad" if node.ends_s is None else "")


def upgrades_grid(plan: UpgradePlan) -> Grid:
    """Tabulate the nodes in the order of the upgrade."""
    is_blocked = any(node.blocked for node in plan.nodes.records())
    return draw_table(
        plan.nodes,
        "Upgrade order",
        "node",
        ("role", lambda node: ROLES[node.role]),
        "evicted",
        ("drain_s", lambda node: time_range([node.fastest_drain_s, node.slowest_drain_s])),
        ("ends_s", lambda node: time_range([node.fastest_ends_s, node.slowest_ends_s])),
        ("outcome", _outcome_cell),
        legend="Times leave out the wait for blocked drains." if is_blocked else "",
    )


def _outcome_cell(node: UpgradeRow) -> Cell:
    text = f"blocked, then {node.outcome}" if node.blocked else node.outcome
    if node.stays_cordoned:
        text += ", stays cordoned"
    return Cell(text, "bad" if node.blocked or node.ends_s is None else "")


def _obstacles_grid(plan: Plan) -> Grid:
    groups = defaultdict(list)
    for obstacle in sorted(plan.obstacles.records(), key=lambda obstacle: not obstacle.blocks):
        groups[obstacle.blocks, obstacle.node, str(obstacle.why)].append(obstacle.pod)
    rows = tuple(
        row(", ".join(pods) or "–", node, Cell("yes", "bad") if blocks else "no", why)
        for (blocks, node, why), pods in groups.items()
    )
    columns = (Heading("Pods"), Heading("Node"), Heading("Blocks"), Heading("Cause", keep_if_constant=True))
    title = "Blockers and side effects"
    return Grid(name=OBSTACLES.name, title=title, legend=_first_run_legend(plan), columns=columns, rows=rows)


def _describe_downtime(downtime: DowntimeRange) -> str:
    if downtime.fastest_s == math.inf:
        return "does not recover"
    return time_range([downtime.fastest_s, None if downtime.slowest_s == math.inf else downtime.slowest_s])


def _services_grid(plan: Plan) -> Grid:
    """Tabulate the Services that are down or at risk during the drain or upgrade, with downtime and root cause."""
    rows = tuple(
        row(
            service.name,
            Cell("down", "bad") if service.is_certain else Cell("may go down", "warn"),
            _describe_downtime(service.downtime),
            f"{service.downtime.runs} of {plan.runs}" if plan.runs > 1 else "",
            service.first_cause,
            listed(service.downtime.all_nodes, 2) if service.downtime.all_nodes else "",
        )
        for service in plan.observed.services
    )
    titles = ("Service", "State", "Downtime", "Runs", "Root cause")
    columns = (*map(Heading, titles), Heading("While upgrading", min_terminal_width=120))
    return Grid(name=SERVICES_AWAY.name, title="Services", columns=columns, rows=rows)


def _quorums_grid(plan: Plan) -> Grid:
    """Tabulate the fewest members up and the time without quorum of each consensus group, except the API server."""
    rows = tuple(
        row(
            *map(str, (group.name, group.members, group.needed, group.lowest_up)),
            Cell(_describe_downtime(group.downtime), "bad") if group.downtime.occurs else "–",
            listed(group.downtime.all_nodes, 2) if group.downtime.all_nodes else "",
        )
        for group in plan.observed.quorums
        if not group.is_api_server
    )
    counts = headings(QUORUMS, "group", "members", "needed", "fewest_up")
    columns = (*counts, Heading("Without quorum"), Heading("While upgrading"))
    return Grid(name=QUORUMS.name, title="Quorum", columns=columns, rows=rows)


def _earlier_recovery_grid(plan: DrainPlan) -> Grid:
    return draw_table(
        plan.services.keep(lambda service: bool(service.earlier)),
        "Services that may recover earlier",
        (Heading("Service"), lambda service: service.service),
        (Heading("Note", keep_if_constant=True), lambda service: service.earlier),
    )


def _evictions_grid(plan: DrainPlan) -> Grid:
    return draw_table(
        plan.pods,
        "Evicted pods",
        "pod",
        "evicted_s",
        ("successor_node", lambda pod: pod.successor_node or Cell(pod.outcome, "warn")),
        ("without_s", _unavailability_cell),
        legend=_first_run_legend(plan),
    )


def _unavailability_cell(pod: EvictionRow) -> Cell:
    if pod.outcome == NOT_READY:
        return Cell(NOT_READY, "quiet")
    if pod.until:
        return Cell("until its node starts" if pod.cause == NEW_NODE else UNTIL[pod.until], "warn")
    if pod.fastest_without_s in (None, math.inf):
        return Cell("–")
    return Cell(time_range([pod.fastest_without_s, pod.slowest_without_s]))


def _commands_grid(plan: DrainPlan) -> Grid:
    rows = tuple(row(Sentence(Code(command))) for command in plan.commands)
    return Grid(name="commands", title="Commands", columns=(Heading("kubectl"),), rows=rows)
