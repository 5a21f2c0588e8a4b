"""Draw the table ``idle``: a bar for each pool, divided by the reason for which the capacity stays."""

from gxsim.analysis.capacity.sizing.idle_table import IdlePart
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.commands.capacity.size.report.idle import IdleUnit, group_by_part, name_part
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, draw_bar_chart
from gxsim.report.charts.canvas import Canvas

COLOURS = {
    IdlePart.REMOVABLE: "good",
    IdlePart.WITHHELD: "warn",
    IdlePart.FAILOVER: "arrived",
    IdlePart.PINNED: "waiting",
    IdlePart.STRANDED: "down",
}
MIN_LABELLED_SHARE = 0.07  # of the longest bar


def draw_idle(result: Sizing, canvas: Canvas) -> None:
    """Draw the idle capacity of each pool of *result*, which must have the table ``idle``."""
    idle = result.idle
    assert idle is not None
    unit, parts = IdleUnit.of(idle), group_by_part(idle)
    keys = {}
    for part, entries in parts.items():
        keys[part] = Key(f"{name_part(part, result)} ({unit.format(unit.sum(entries))})", COLOURS[part])

    rows = []
    for pool in dict.fromkeys(idle.columns["pool"]):
        entries = [entry for entry in idle.rows() if entry["pool"] == pool and entry["percent"]]
        bars, end = [], 0.0
        for entry in entries:
            bars.append(Bar(end, end + entry[unit.column], keys[IdlePart(entry["part"])]))
            end = bars[-1].end
        percent = sum(entry["percent"] for entry in entries)
        rows.append(
            BarRow(pool, bars or [Bar(0, 0, Key("", "line"))], f"{unit.format(end)} ({percent:.0f}% of the pool)")
        )
    rows.sort(key=lambda row: -row.bars[-1].end)

    per_month = f"{unit.currency} a month".strip()
    total = unit.format(unit.sum(list(idle.rows())))
    worth = f"{total} {per_month}" if unit.is_money else f"{total} nodes"
    saving = unit.format(unit.sum(parts[IdlePart.REMOVABLE])) if IdlePart.REMOVABLE in parts else "none"
    subject = "With the new requests, idle capacity" if result.requests else "Idle capacity"
    canvas.title = f"{subject} is worth {worth}, of which {saving} can go now."
    if unit.is_money and result.prices.spot:
        canvas.notes.append("Spot nodes are counted at on-demand prices.")
    ax = draw_bar_chart(canvas, rows, f"idle, in {per_month if unit.is_money else 'nodes'}")
    for y, row in enumerate(rows[: canvas.max_rows]):
        for bar in row.bars:
            if bar.end - bar.start > MIN_LABELLED_SHARE * rows[0].bars[-1].end:
                text, middle = unit.format(bar.end - bar.start), (bar.start + bar.end) / 2
                ax.annotate(text, (middle, y), ha="center", va="center", size="small", color="black")
