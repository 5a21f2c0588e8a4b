"""Show how full each limit is as a table of bars. It is plain HTML, which is quick enough to follow a slider."""

import math
from collections.abc import Iterator, Sequence
from html import escape
from itertools import chain

from gxsim.analysis.capacity.load.load_result import LOW_FACTOR
from gxsim.commands.capacity.headroom.fullness import Fullness, Level
from gxsim.commands.capacity.headroom.report.limits import name_limit
from gxsim.kube.state import CPU, MEMORY, PODS
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.charts.palette import LIGHT
from gxsim.report.html import CELL_STYLE, SIGNS, TABLE_STYLE, paragraph
from gxsim.report.text.printable import printable
from gxsim.util.units import counted

MAX_QUOTAS, MAX_POOLS, MAX_NAMES_LENGTH = 3, 3, 24
MAX_TOOLTIP_LENGTH = 600
BAR_WIDTH_EM = 9
REQUESTS = {CPU: "CPU requests", MEMORY: "memory requests", PODS: "pod slots"}


def describe_fullest(fullness: Fullness, factor: float) -> str:
    """Name the fullest limit at *factor*, in the worse situation that serves requests."""
    candidates = []
    for limit, levels in fullness.limits:
        for position, level in enumerate(levels):
            if level.share is not None:
                candidates.append(((level.is_overloaded, level.share, -position), limit))
    if not candidates:
        return "No workload with a known load has a Ready pod."
    (is_overloaded, share, is_after_failure), limit = max(candidates, key=lambda candidate: candidate[0])
    when = "after the failure" if is_after_failure else "if no node fails"
    state = "Overloaded" if is_overloaded else "Fullest"
    return f"{state} at {factor:g}x load {when}: {name_limit(limit)} ({_format_share(share)}, {limit.basis})."


def describe_fullest_pool(fullness: Fullness) -> str:
    """Name the resource and the pool of which pods request most, after the failure if there is one."""
    fullest = max(chain.from_iterable(fullness.pools), key=lambda requests: requests.shares[-1])
    when = "after the failure" if fullness.failed_nodes else "if no node fails"
    return f"Fullest pool {when}: {fullest.pool} ({REQUESTS[fullest.column]}, {_format_share(fullest.shares[-1])})."


def fullness_html(fullness: Fullness, failure: str, *, has_outage: bool) -> str:
    """Tabulate *fullness* with and without the nodes that *failure* names.

    If that *has_outage*, its bars are grey, because less load arrives.
    """
    titles, rows, notes = ["No node fails"], [], []
    if fullness.failed_nodes:
        titles.append(f"Without {failure}")
    has_outage = has_outage or bool(fullness.stopped_paths)
    if fullness.limits:
        rows += [_heading("Limit on load", *titles, "Basis"), *_load_rows(fullness, has_outage=has_outage)]
        if fullness.failed_nodes:
            notes.append("The load is shown right after the failure, before any failover or replacement pod.")
    rows += [
        _heading("Limit on new pods", *titles, "Fullest part"),
        *_reservation_rows(fullness, has_outage=has_outage),
    ]
    if has_outage:
        notes.append("Grey bars are not spare capacity, because part of the cluster is down.")
    if omitted := fullness.omitted + len(fullness.quotas[MAX_QUOTAS:]) + sum(map(len, fullness.pools[MAX_POOLS:])):
        overloaded = f", {fullness.omitted_overloads} of them overloaded" if fullness.omitted_overloads else ""
        notes.append(f"Not shown: {counted(omitted, 'further limit')}{overloaded}.")
    region = 'style="overflow-x:auto" tabindex="0" role="group" aria-label="How full each limit is"'
    table = f'<div {region}><table style="{TABLE_STYLE}">{"".join(rows)}</table></div>'
    return table + paragraph([" ".join(notes)] if notes else [], small=True)


def _load_rows(fullness: Fullness, *, has_outage: bool) -> Iterator[str]:
    for limit, levels in fullness.limits:
        if not fullness.serves_nothing:
            bars = _bars(levels, has_outage=has_outage)
        elif fullness.failed_nodes:
            bars = [_bar(levels[0]), _problem("all requests fail")]
        else:
            bars = [_problem("all requests fail")]
        objects = join_names([str(cause.object) for cause in limit.causes], MAX_TOOLTIP_LENGTH)
        yield _row(name_limit(limit), bars, limit.basis.value, tooltip=objects)


def _reservation_rows(fullness: Fullness, *, has_outage: bool) -> Iterator[str]:
    def draw(shares: Sequence[float]) -> list[str]:
        return _bars([Level(share, share > 1) for share in shares], has_outage=has_outage)

    for quota in fullness.quotas[:MAX_QUOTAS]:
        name = quota.name if quota.name == quota.namespace else f"{quota.namespace}/{quota.name}"
        bars = [_bar(Level(quota.share, quota.share >= 1)), *(["–"] if fullness.failed_nodes else [])]
        yield _row(f"quota {name}", bars, f"{quota.resource}: {quota.used} of {quota.hard}")
    for requests in chain.from_iterable(fullness.pools[:MAX_POOLS]):
        fullest = f"{requests.fullest_share:.0%} on {join_nodes([requests.fullest_node], MAX_NAMES_LENGTH)}"
        yield _row(f"{REQUESTS[requests.column]} of pool {requests.pool}", draw(requests.shares), fullest)


def _bars(levels: Sequence[Level], *, has_outage: bool) -> list[str]:
    return [*map(_bar, levels[:-1]), _bar(levels[-1], is_grey=has_outage)]


def _bar(level: Level, *, is_grey: bool = False) -> str:
    if level.share is None:
        return _problem("down")
    colour, label = "answering", _format_share(level.share)
    if level.is_overloaded:
        colour, label = "bad", _problem(label)
    elif is_grey:
        colour = "down"
    elif level.share * LOW_FACTOR > 1:
        colour = "warn"
    fill = f"display:block;height:100%;width:{min(level.share, 1):.0%};background:{LIGHT[colour]}"
    track = f"display:inline-block;vertical-align:middle;height:0.9em;width:{BAR_WIDTH_EM}em;background:#8883"
    return f'<span style="{track}"><span style="{fill}"></span></span> {label}'


def _format_share(share: float) -> str:
    return f"{share:.0%}" if math.isfinite(share) else "no capacity"


def _problem(text: str) -> str:
    return f'<b style="color:{LIGHT["bad"]}">{SIGNS["bad"]}</b> <b>{text}</b>'


def _heading(*titles: str) -> str:
    return f"<tr>{''.join(_cell('th', escape(printable(title)), 'padding-top:0.7em') for title in titles)}</tr>"


def _row(name: str, bars: Sequence[str], detail: str, tooltip: str = "") -> str:
    middle = "".join(_cell("td", bar, "white-space:nowrap") for bar in bars)
    cells = _cell("td", escape(printable(name))) + middle + _cell("td", escape(printable(detail)))
    return f'<tr title="{escape(printable(tooltip))}">{cells}</tr>'


def _cell(tag: str, html: str, style: str = "") -> str:
    return f'<{tag} style="text-align:left;{CELL_STYLE};{style}">{html}</{tag}>'
