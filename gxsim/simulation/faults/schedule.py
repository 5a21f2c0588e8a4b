"""When a fault happens, whatever the fault is."""

import math
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.model.spec.fault import Fault
from gxsim.util.rng import Streams

Trace = tuple[tuple[float, float], ...]  # begin and duration of each occurrence


class Occurrence(NamedTuple):
    """When a fault begins, and how long it lasts; None: for ever."""

    begin_s: float
    duration_s: float | None


def check_times(fault: Fault, path: str) -> None:
    """Raise ScenarioError where *fault* says twice when it happens, or says what nothing would read."""
    fields = {"trace": bool(fault.trace or fault.trace_file), "mtbf": fault.mtbf_s, "schedule": fault.schedule_s}
    stated = [name for name, value in fields.items() if value]
    if len(stated) > 1:
        raise ScenarioError(f"{path}.{stated[1]}", f"conflicts with {stated[0]}; set only one of them")
    if fault.mttr_s is not None and fault.mtbf_s is None:
        raise ScenarioError(f"{path}.mttr", "requires mtbf; add mtbf, or use duration instead")
    for i, moment in enumerate(fault.trace):
        if not all(0 <= value < math.inf for value in moment):
            problem = f"expected a non-negative start time and duration, got {', '.join(f'{v:g}' for v in moment)}"
            raise ScenarioError(f"{path}.trace[{i}]", problem)


def occurrence(fault: Fault, count: int, over_s: float, streams: Streams, key: int) -> Occurrence | None:
    """The occurrence of *fault* after *count* others, the last of which was over at *over_s*; None after the last one.

    Its trace is in order. Random times are drawn for the object with this *key*, or for the fault as a whole.
    """
    if fault.trace:
        if count >= len(fault.trace):
            return None
        begin_s, duration_s = fault.trace[count]
        return Occurrence(max(over_s, begin_s), duration_s)
    if fault.mtbf_s is not None:
        return _random(fault, fault.mtbf_s, count, over_s, streams, key)
    if fault.schedule_s is not None:
        begin_s = fault.at_s + count * fault.schedule_s
        return Occurrence(max(over_s, begin_s), min(fault.duration_s or 0.0, fault.schedule_s))
    return Occurrence(fault.at_s, fault.duration_s) if count == 0 else None


def united(trace: Trace) -> Trace:
    """The times of *trace*, in order, with those that overlap as one: for a fault that always has the same targets."""
    result: list[tuple[float, float]] = []
    for begin_s, duration_s in trace:
        last_s = sum(result[-1]) if result else -1.0
        if begin_s <= last_s:
            first_s = result.pop()[0]
            begin_s, duration_s = first_s, max(last_s, begin_s + duration_s) - first_s
        result.append((begin_s, duration_s))
    return tuple(result)


def side_by_side(trace: Trace) -> list[Trace]:
    """The times of *trace*, in order, as traces without overlaps: for a fault that has other targets each time."""
    result: list[list[tuple[float, float]]] = []
    for moment in trace:
        free = next((times for times in result if sum(times[-1]) <= moment[0]), None)
        if free is None:
            result.append(free := [])
        free.append(moment)
    return [tuple(times) for times in result]


def _random(fault: Fault, mtbf_s: float, count: int, over_s: float, streams: Streams, key: int) -> Occurrence:
    """Exponential times to failure and to repair; a fixed ``duration`` stands for a missing ``mttr``.

    Each has a purpose of its own, so that variants that differ in the repair only meet the same times to failure.
    """
    works_s, repair_s = (
        -math.log1p(-streams.draw_one(f"faults/{fault.name}/{purpose}", key, count)) * mean_s
        for purpose, mean_s in (("failure", mtbf_s), ("repair", fault.mttr_s or 0.0))
    )
    starts_s = max(over_s, fault.at_s) if count == 0 else over_s
    return Occurrence(starts_s + works_s, fault.duration_s if fault.mttr_s is None else repair_s)
