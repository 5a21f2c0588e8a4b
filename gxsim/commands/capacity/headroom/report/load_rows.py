"""Bars for the load that the cluster carries."""

from gxsim.analysis.capacity.load.load_result import N_MINUS_1, NOW, ZONE_DOWN, LoadLimits
from gxsim.commands.capacity.headroom.report.limits import format_full_at, format_used, name_limit
from gxsim.report.capacity.load import SITUATIONS
from gxsim.report.charts.bar_rows import TIP_SHARE, Bar, BarRow, Key

CARRIED = {
    NOW: Key("no node fails", "whole"),
    N_MINUS_1: Key("a node down", "answering"),
    ZONE_DOWN: Key("a zone down", "arrived"),
}
EXCESS_LOAD = Key("not carried", "bad")
AXIS_RANGE = 4  # bars end at this multiple of the first limit


def build_load_rows(load: LoadLimits) -> list[BarRow]:
    """Return a row for each limit, with the load that fills it in each situation."""
    rows, end = [], AXIS_RANGE * max(load.limits[NOW].factor, 1)
    for limit in load.rows:
        bars, texts = [], []
        for position, (situation, full) in enumerate(limit.full_at.items()):
            is_open = situation == NOW and (full.is_lower_bound or full.factor > end)
            height = 1 - position / len(limit.full_at)
            length = min(full.factor, end if situation == NOW else (1 - TIP_SHARE) * end)
            bars += [Bar(0, length, CARRIED[situation], height, is_open), Bar(full.factor, 1, EXCESS_LOAD, height)]
            factor = format_full_at(full)
            if situation == NOW:
                texts.append(f"full at {factor}")
            elif factor != format_full_at(limit.full_at[NOW]):
                texts.append(f"{factor} with {SITUATIONS[situation]}")
        rows.append(BarRow(name_limit(limit), bars, f"{format_used(limit)} used, {'; '.join(texts)}"))
    return rows
