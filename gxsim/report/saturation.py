"""Capacity in words and as a grid: which pod saturates first, by which limit, and which queues grow."""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.observe.saturation import SATURATION
from gxsim.observe.table import Table
from gxsim.report.grid import Cell, Grid, Heading, heading, row
from gxsim.report.words import counted, duration, latency, percent
from gxsim.traffic.capacity import CPU, MAX_CONNECTIONS, POOL

Row = Mapping[str, Any]
BRIEF_S = 10.0  # chosen: a queue that grows for less is in the table only


def capacity_sentences(tables: Mapping[str, Table], *, only_warnings: bool = False) -> list[str]:
    """Which queue grows, what saturates first, what is left without a node or a cache, and what to change.

    *tables* are those of a run or of ``paths``. With *only_warnings*, what carries the load is left out.
    """
    return [*queue_sentences(tables), *limit_sentences(tables.get("saturation"), only_warnings=only_warnings)]


def queue_sentences(tables: Mapping[str, Table]) -> list[str]:
    """The queue that grows fastest, an endless one before others; nothing where none grows."""
    queues = list(tables["growing_queues"].rows()) if "growing_queues" in tables else []
    queues = [one for one in queues if one["endless"] or one["to_s"] - one["from_s"] >= BRIEF_S]
    if not queues:
        return []
    end_s = max(tables["traffic_over_time"].columns["to_s"])
    queue = min(queues, key=lambda one: (not one["endless"], one["to_s"] < end_s))
    from_start = any(one["step"] == queue["step"] and one["from_s"] == 0 for one in queues)
    growth = f"by {_number(queue['growth_rate'])} requests a second"
    if queue["to_s"] < end_s:
        course = f"grows {growth} from {duration(queue['from_s'])} to {duration(queue['to_s'])} into the run"
    elif from_start:
        course = f"grows without end, {growth}"
    else:
        course = f"still grows at the end of the run, {growth}"
    place = f"for the connections of {_pod(queue)} to {_called(queue)}" if _is_pool(queue) else f"at {_pod(queue)}"
    others = {(one["step"], one["pod"]) for one in queues if one["to_s"] == queue["to_s"]}
    more = f" So {'does' if len(others) == 2 else 'do'} {counted(len(others) - 1, 'other queue')}."
    rates = f"it is sent {_number(queue['offered_rate'])}/s and serves {_number(queue['served_rate'])}/s"
    return [f"The queue {place} {course}: {rates}.{more if len(others) > 1 else ''}"]


def limit_sentences(table: Table | None, *, only_warnings: bool = False) -> list[str]:
    """The sentences of ``capacity_sentences`` that come from the *table* ``saturation``."""
    steps = list(table.rows()) if table is not None else []
    if not steps:
        return []
    offered = steps[0]["offered_rate"]
    limits = [*_bottleneck(steps[0]), *_without_cache(steps), *_shortage(steps)]
    sentences = [text for rate, text in limits if rate <= offered or not only_warnings]
    return sentences if only_warnings else [*sentences, *_without_node(steps)]


def _bottleneck(step: Row) -> Iterator[tuple[float, str]]:
    rate, pod = step["saturation_rate"], f"{_pod(step)} on {step['node']}".removesuffix(f" on {step['pod']}")
    if math.isinf(rate):
        return
    load = f"at {_number(rate)} requests a second; you have {_number(step['offered_rate'])}"
    servers, taken = step["pod_servers"], latency(step["taken_s"])
    if _is_pool(step):
        text = f"The pool of {pod} is full {load}. It has {counted(round(servers), 'connection')} to {_called(step)}"
        text += ", which accepts no more" if step["limit"] == MAX_CONNECTIONS else ""
        text += f", and a call holds one for {taken}."
    elif step["limit"] == MAX_CONNECTIONS:
        text = f"The connections of {pod} are all in use {load}. It accepts {servers:g}, each for {taken} a visit."
    elif step["limit"] == CPU:
        text = f"The CPU of {pod} is saturated {load}. It has {servers:.3g} CPU, and a visit computes for {taken}."
    else:
        text = f"The servers of {pod} are all busy {load}. It has {servers:g}, and a visit takes one for {taken}."
    if step["later_rate"] is not None:
        later = f"{counted(step['later_pods'], 'pod')} that it has later carry {_number(step['later_rate'])}"
        scaled = f" That is before {step['step'].partition(' > ')[0]} is scaled up: the {later}."
        text += " The pods that come later add nothing to that." if _are_idle(step) else scaled
    is_short = max(rate, step["later_rate"] or 0.0) <= step["offered_rate"]
    yield rate, f"{text} {_change(step)}" if is_short else text


def _change(step: Row) -> str:
    """What the busiest pod of *step* needs for the offered rate."""
    if step["limit"] == MAX_CONNECTIONS:
        return _more_connections(step)
    needed = step["pod_servers"] * step["offered_rate"] / (step["later_rate"] or step["saturation_rate"] or 1.0)
    other = "" if _are_idle(step) else ", or add replicas"
    if step["limit"] == CPU:
        return f"Give it more than {needed:.3g} CPU{other}."
    field = "the pool" if step["limit"] == POOL else "its servers"
    return f"Raise {field} to more than {math.floor(needed + 1e-9)}{other}."


def _are_idle(step: Row) -> bool:
    """Whether *step* is scaled up, and carries no more for it."""
    return step["later_rate"] is not None and step["later_rate"] <= step["saturation_rate"] * 1.01


def _lowest(steps: Sequence[Row], column: str) -> Row | None:
    """The step with the lowest rate in *column*, if that is below the bottleneck's."""
    lower = [step for step in steps if step[column] is not None and step[column] < steps[0]["saturation_rate"]]
    return min(lower, key=lambda step: step[column], default=None)


def _without_cache(steps: Sequence[Row]) -> Iterator[tuple[float, str]]:
    if step := _lowest(steps, "rate_without_cache"):
        rate, offered = step["rate_without_cache"], step["offered_rate"]
        name = f"the pool of {_pod(step)}" if _is_pool(step) else step["step"]
        text = f"Without its cache {name} carries {_number(rate)} requests a second; you have {_number(offered)}."
        change = " Give it the capacity for that, or fill a new cache before it gets requests."
        yield rate, text + (change if rate <= offered < steps[0]["saturation_rate"] else "")


def _shortage(steps: Sequence[Row]) -> Iterator[tuple[float, str]]:
    if step := _lowest(steps, "short_rate"):
        rate, pod, database = step["short_rate"], _pod({**step, "pod": step["short_pod"]}), _called(step)
        when = f" {duration(step['short_from_s'])} into the run" if step["short_from_s"] else ""
        gets = f"only {counted(step['short_connections'], 'connection')}" if rate else "no connection"
        full = f", all in use at {_number(rate)} requests a second" if rate else ""
        if step["short_by_default"]:
            cause, change = f"If {database} has its default max_connections", "State maxConnections at its station."
        else:
            cause, change = f"As {database} accepts no more", _more_connections(step)
        yield rate, f"{cause}, {pod} gets {gets}{when}{full}. {change}"


def _more_connections(step: Row) -> str:
    other = "shrink the pools that hold idle connections" if _is_pool(step) else "let callers wait in pools"
    return f"Raise max_connections of {_called(step)}, or {other}."


def _without_node(steps: Sequence[Row]) -> Iterator[str]:
    """What the worst node leaves; a step that is passed over has the rate of a later one, which stands before it."""
    if step := _lowest(steps, "rate_without_it"):
        rate = step["rate_without_it"]
        left = f"saturates at {_number(rate)} requests a second" if rate else "carries no request"
        yield f"Without node {step['worst_node']}, {step['step']} {left}."


def _is_pool(step: Row) -> bool:
    return " > " in step["step"]


def _called(step: Row) -> str:
    return str(step["step"].rpartition(" > ")[2])


def _pod(step: Row) -> str:
    """``pod default/web-0``, or ``nginx on node-1`` for the host of an edge."""
    return f"pod {step['pod']}" if "/" in step["pod"] else f"{step['step'].partition(' > ')[0]} on {step['pod']}"


def _number(rate: float) -> str:
    return f"{rate:.0f}" if rate >= 9.95 else f"{rate:.2g}"


def saturation_grid(table: Table) -> Grid:
    """One row per step, the bottleneck first, under the sentences on its limits."""
    has_cache = any(rate is not None for rate in table.columns["rate_without_cache"])
    rows = tuple(
        row(
            Cell(step["step"], "warn" if step["bottleneck"] else ""),
            f"{step['visits_per_request']:.2f}",
            f"{step['servers']:g}",
            step["limit"],
            step["pod"].rpartition("/")[2],
            _rate_cell(step, "saturation_rate"),
            percent(step["now_percent"]),
            *([_rate_cell(step, "rate_without_cache")] if has_cache else []),
            _rate_cell(step, "rate_without_it", f" without {step['worst_node']}"),
        )
        for step in table.rows()
    )
    columns = (
        heading(SATURATION["step"]),
        heading(SATURATION["visits_per_request"], 150),
        heading(SATURATION["servers"], 110),
        heading(SATURATION["limit"]),
        heading(SATURATION["pod"], 130),
        heading(SATURATION["saturation_rate"]),
        heading(SATURATION["now_percent"]),
        *([heading(SATURATION["rate_without_cache"])] if has_cache else []),
        Heading("Worst node lost"),
    )
    legend = "Rates are requests of all paths together at which the busiest pod of the start is always busy."
    note = " ".join(limit_sentences(table))
    return Grid(name="saturation", title="Capacity", note=note, legend=legend, columns=columns, rows=rows)


def _rate_cell(step: Row, column: str, suffix: str = "") -> Cell:
    rate = step[column]
    if rate is None or math.isinf(rate):
        return Cell("–", "quiet")
    return Cell(f"{_number(rate)}/s{suffix}", "bad" if rate <= step["offered_rate"] else "")
