"""Compute when a fault occurs: once, on a schedule, from a trace, or at random by MTBF and MTTR."""

import math
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.model.spec.fault import Fault
from gxsim.util.rng import Streams

Trace = tuple[tuple[float, float], ...]  # the start time and duration of each occurrence


class Occurrence(NamedTuple):
    """When a fault starts and how long it lasts. A duration of None is permanent."""

    begin_s: float
    duration_s: float | None


def check_times(fault: Fault, path: str) -> None:
    """Raise ScenarioError if the timing fields of *fault* conflict, are unused or are invalid."""
    fields = {"trace": bool(fault.trace or fault.trace_file), "mtbf": fault.mtbf_s, "schedule": fault.schedule_s}
    configured = [name for name, value in fields.items() if value]
    if len(configured) > 1:
        raise ScenarioError(f"{path}.{configured[1]}", f"conflicts with {configured[0]}; set only one of them")
    if fault.mttr_s is not None and fault.mtbf_s is None:
        raise ScenarioError(f"{path}.mttr", "requires mtbf; add mtbf, or use duration instead")
    for i, moment in enumerate(fault.trace):
        if not all(0 <= value < math.inf for value in moment):
            problem = f"expected a non-negative start time and duration, got {', '.join(f'{v:g}' for v in moment)}"
            raise ScenarioError(f"{path}.trace[{i}]", problem)


def next_occurrence(fault: Fault, count: int, over_s: float, streams: Streams, key: int) -> Occurrence | None:
    """Return occurrence number *count* (from 0) of *fault*, or None if there are no more.

    The previous occurrence ended at *over_s*. A trace must be sorted. Random times are drawn for *key*, which
    identifies one target or the fault as a whole.
    """
    if fault.trace:
        if count >= len(fault.trace):
            return None
        begin_s, duration_s = fault.trace[count]
        return Occurrence(max(over_s, begin_s), duration_s)
    if fault.mtbf_s is not None:
        return _draw_occurrence(fault, fault.mtbf_s, count, over_s, streams, key)
    if fault.schedule_s is not None:
        begin_s = fault.at_s + count * fault.schedule_s
        return Occurrence(max(over_s, begin_s), min(fault.duration_s or 0.0, fault.schedule_s))
    return Occurrence(fault.at_s, fault.duration_s) if count == 0 else None


def merge_overlaps(trace: Trace) -> Trace:
    """Merge the overlapping occurrences of a sorted *trace*, for a fault that always hits the same targets."""
    result: list[tuple[float, float]] = []
    for begin_s, duration_s in trace:
        last_s = sum(result[-1]) if result else -1.0
        if begin_s <= last_s:
            first_s = result.pop()[0]
            begin_s, duration_s = first_s, max(last_s, begin_s + duration_s) - first_s
        result.append((begin_s, duration_s))
    return tuple(result)


def split_overlaps(trace: Trace) -> list[Trace]:
    """Split a sorted *trace* into traces without overlaps, for a fault that picks new targets each time."""
    result: list[list[tuple[float, float]]] = []
    for moment in trace:
        free = next((times for times in result if sum(times[-1]) <= moment[0]), None)
        if free is None:
            result.append(free := [])
        free.append(moment)
    return [tuple(times) for times in result]


def _draw_occurrence(fault: Fault, mtbf_s: float, count: int, over_s: float, streams: Streams, key: int) -> Occurrence:
    """Draw exponential times to failure and to repair. Without ``mttr``, the fixed ``duration`` applies.

    The two use separate random streams, so variants that differ only in repair time get the same times to failure.
    """
    works_s, repair_s = (
        -math.log1p(-streams.draw_one(f"faults/{fault.name}/{purpose}", key, count)) * mean_s
        for purpose, mean_s in (("failure", mtbf_s), ("repair", fault.mttr_s or 0.0))
    )
    starts_s = max(over_s, fault.at_s) if count == 0 else over_s
    return Occurrence(starts_s + works_s, fault.duration_s if fault.mttr_s is None else repair_s)
