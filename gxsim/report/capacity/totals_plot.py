"""Draw the table ``totals``: CPU, memory and cost side by side, with a row for each group."""

from collections.abc import Sequence

from matplotlib.axes import Axes

from gxsim.analysis.fit.placement.grouping import GroupKind
from gxsim.analysis.fit.placement.totals import CapacityTotals, GroupRow, TotalsRow
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.group_cells import name_groups
from gxsim.report.capacity.totals import is_absent, list_absent_groups, list_groups, sum_rows
from gxsim.report.capacity.totals_change import TotalsChange, find_usable, format_change
from gxsim.report.charts.bar_rows import FEW_ROWS, Bar, BarRow, Key, count_lines, draw_rows
from gxsim.report.charts.canvas import Canvas
from gxsim.report.text.formatting import counted
from gxsim.util.units import human_bytes, human_cpu

FREE, REQUESTED, USED = Key("idle", "line"), Key("requested", "whole"), Key("used", "answering")
BEFORE, AFTER, ABSENT = Key("before", "down"), Key("after", "whole"), Key("down or Pending", "bad")
USED_HEIGHT, BEFORE_HEIGHT = 0.5, 0.3
MAX_ABSENT_ROWS = 3  # of those that are down, and of those that are Pending
BAR_SHARE = 0.55  # of the width of a panel; the rest is for the texts
PANELS = {"cpu_milli": ("CPU requested (cores)", 1000), "memory_bytes": ("Memory requested (GiB)", 2**30)}


def draw_totals(result: CapacityTotals, canvas: Canvas) -> None:
    """Draw what each group has, requests and uses, or its change. On the user's own axes, only CPU is drawn."""
    if result.totals_change is None:
        panels = _build_panels(result, canvas)
    else:
        panels = _build_change_panels(TotalsChange.of(result), canvas)
    axes = canvas.add_panels([count_lines(max(map(len, panels.values())))], columns=len(panels))
    for ax, (title, rows) in zip(axes, panels.items(), strict=False):
        _draw_panel(canvas, ax, rows, title)
        ax.tick_params(axis="y", labelleft=ax is axes[0])


def _build_change_panels(change: TotalsChange, canvas: Canvas) -> dict[str, list[BarRow]]:
    groups = change.list_groups(FEW_ROWS)
    labels = [", ".join(filter(None, names)) for names in name_groups(change.grouping, groups)]
    panels: dict[str, list[BarRow]] = {}
    for amount, (title, unit) in PANELS.items():
        panels[title] = []
        for label, group in zip(labels, groups, strict=True):
            old, new = (row.get_amounts(amount).requests / unit for row in (group.old, group.new))
            allocatable = (find_usable(group.new, amount) or 0) / unit
            bars = [
                Bar(new, allocatable, FREE),
                Bar(0, new, _choose_key(group, AFTER)),
                Bar(0, old, BEFORE, BEFORE_HEIGHT),
            ]
            text = format_change(_format_number(old), _format_number(new))
            if any(change.list_allocatable(group, amount)):
                shares = change.format_requests(group, amount)
                text = shares if change.grouping.is_of_nodes else f"{text} ({shares})"
            panels[title].append(BarRow(label, bars, text))
    if change.grouping.node_key and not change.grouping.is_of_nodes:
        canvas.notes.append(f"Shares are of the whole {change.grouping.node_key.noun}.")
    return panels


def _choose_key(group: GroupRow, usual: Key = REQUESTED) -> Key:
    return ABSENT if is_absent(group) else usual


def _build_panels(result: CapacityTotals, canvas: Canvas) -> dict[str, list[BarRow]]:
    all_groups = list_groups(result)
    max_rows = canvas.max_rows if result.grouping.is_of_nodes else min(canvas.max_rows, FEW_ROWS)
    groups = all_groups[:max_rows]
    if others := all_groups[max_rows:]:  # A bar for their sum would dwarf the rest.
        canvas.notes.append(_describe_others(others))
    groups += list_absent_groups(result, MAX_ABSENT_ROWS)
    names = (", ".join(filter(None, names)) for names in name_groups(result.grouping, groups))
    labels = [_label(name, group, result.grouping.kind) for name, group in zip(names, groups, strict=True)]

    panels = {}
    for amount, (title, unit) in PANELS.items():
        panels[title] = [
            _build_amount_row(label, group, amount, unit) for label, group in zip(labels, groups, strict=True)
        ]
    total = sum_rows(all_groups, "")
    if total.cost_per_month:
        panels[f"{total.currency or 'Cost'} a month"] = list(map(_build_cost_row, labels, groups, strict=True))
        if result.prices.spot:
            canvas.notes.append("Spot nodes are counted at on-demand prices.")
    if total.usage_cpu_milli is not None and total.pods_without_usage:
        canvas.notes.append(f"The usage of {counted(total.pods_without_usage, 'pod')} is unknown.")
    return panels


def _describe_others(groups: Sequence[TotalsRow]) -> str:
    total = sum_rows(groups, "")
    amounts = f"{human_cpu(total.requests_cpu_milli)} CPU and {human_bytes(total.requests_memory_bytes)}"
    cost = f" ({format_money(total.cost_per_month, total.currency)} a month)" if total.cost_per_month else ""
    return f"Not shown: {len(groups)} more{cost}, with requests of {amounts}."


def _draw_panel(canvas: Canvas, ax: Axes, rows: Sequence[BarRow], title: str) -> None:
    """Write each text at the end of its bar. At the edge of the panel, it would seem to belong to the next one."""
    draw_rows(canvas, ax, [row._replace(text="") for row in rows], title)
    ends = [max(bar.end for bar in row.bars) for row in rows]
    for y, (row, end) in enumerate(zip(rows, ends, strict=True)):
        ax.annotate(row.text, (end, y), (4, 0), textcoords="offset points", va="center", size="small")
    ax.set_xlim(0, max(ends, default=0) / BAR_SHARE or 1)
    ax.set_xticks([])
    ax.xaxis.set_label_position("top")
    ax.set_xlabel(title, loc="left")
    ax.spines["bottom"].set_visible(False)


def _label(name: str, group: TotalsRow, kind: GroupKind) -> str:
    return f"{name} ({counted(group.nodes, 'node')})" if group.nodes and kind is not GroupKind.NODE else name


def _build_amount_row(label: str, group: TotalsRow, amount: str, unit: int) -> BarRow:
    amounts = group.get_amounts(amount)
    allocatable, requested = (amounts.allocatable or 0) / unit, amounts.requests / unit
    used = (amounts.usage or 0) / unit
    bars = [Bar(requested, allocatable, FREE), Bar(0, requested, _choose_key(group)), Bar(0, used, USED, USED_HEIGHT)]
    if allocatable:
        text = f"{requested / allocatable:.0%} of {_format_number(allocatable)}"
    elif used > requested:
        text = f"{_format_number(requested)}, uses {_format_number(used)}"
    else:
        text = _format_number(requested)
    return BarRow(label, bars, text)


def _build_cost_row(label: str, group: TotalsRow) -> BarRow:
    cost, idle, unused = group.cost_per_month, group.idle_cost_per_month, group.unused_cost_per_month
    if cost is None or idle is None:
        return BarRow(label, [Bar(0, 0, REQUESTED)], "")
    bars = [Bar(cost - idle, cost, FREE), Bar(0, cost - idle, _choose_key(group))]
    if unused is not None:
        bars.append(Bar(0, cost - idle - unused, USED, USED_HEIGHT))
    idle_text = f" ({_format_number(idle)} idle)" if group.nodes else ""
    return BarRow(label, bars, _format_number(cost) + idle_text)


def _format_number(number: float) -> str:
    return f"{number:,.0f}" if number >= 100 else f"{round(number, 1 if number >= 1 else 2):g}"
