"""Read traces from CSV files: the times and durations of faults, and recorded request times or rates."""

import dataclasses
from operator import itemgetter
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.csv_tables import read_table
from gxsim.loader.files.documents import Document
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import Model
from gxsim.model.spec.users import Population, Trace

COLUMNS = ("begin_s", "duration_s")


def with_fault_traces(faults: tuple[Fault, ...], folder: Path, digests: dict[str, str]) -> tuple[Fault, ...]:
    """Return *faults* with their trace files, relative to *folder*, loaded. Raises ScenarioError."""
    loaded = []
    for index, fault in enumerate(faults):
        if fault.trace_file:
            trace = _read_fault_trace(folder / fault.trace_file, f"faults[{index}].traceFile", digests)
            fault = dataclasses.replace(fault, trace=trace)
        loaded.append(fault)
    return tuple(loaded)


def reject_empty_traces(scenario: Document) -> None:
    """Raise ScenarioError for a fault with ``trace: []``, which would otherwise start immediately."""
    for i, fault in enumerate(scenario.value["spec"].get("faults") or ()):
        if fault.get("trace") == []:
            problem = "must not be empty; list the start and duration of each occurrence, or remove the fault"
            raise scenario.error(("spec", "faults", i, "trace"), problem)


def _read_fault_trace(file: Path, field: str, digests: dict[str, str]) -> tuple[tuple[float, float], ...]:
    """Return the start and duration in seconds of each occurrence in *file*."""
    table = read_table(file, COLUMNS, field=field, digests=digests)
    begins_s, durations_s = map(table.numbers, COLUMNS)
    return tuple(zip(begins_s, durations_s, strict=True))


def with_request_traces(model: Model, document: Document, digests: dict[str, str]) -> Model:
    """Return *model* with its trace files loaded and each traced population's mean rate set.

    A path is relative to the file that contains it. Raises ScenarioError for a missing file or column, or a non-numeric
    value.
    """
    populations = []
    for number, population in enumerate(model.populations):
        written, _ = document.written_at(("spec", "populations", number, "trace", "file"))
        populations.append(_with_trace(population, Path(written.file).parent, f"populations[{number}].trace", digests))
    return dataclasses.replace(model, populations=tuple(populations))


def _with_trace(population: Population, folder: Path, path: str, digests: dict[str, str]) -> Population:
    """Return *population* with its request trace, if any, loaded and its rate set to the trace's mean.

    The trace file is read relative to *folder*, and its digest is recorded in *digests*. Errors name the field *path*.
    """
    trace = population.trace
    if trace is None:
        return population
    if trace.file:
        trace = _read_request_trace(trace, folder / trace.file, path, digests)
    else:
        trace = dataclasses.replace(trace, column="")
    span_s = (max(trace.times_s) - trace.begin_s) / trace.speed
    if span_s < 0 or (span_s == 0 and trace.begin_s):
        raise ScenarioError(f"{path}.begin", f"must be earlier than the end of the trace ({max(trace.times_s):g} s)")
    if span_s == 0 and not trace.rates:
        raise ScenarioError(path, "all requests are at 0 s; use rates for a constant rate")
    if trace.rates:
        trace = _sort_by_time(trace)
        durations_s = [later - earlier for earlier, later in zip(trace.times_s, trace.times_s[1:], strict=False)]
        requests = sum(rate * seconds for rate, seconds in zip(trace.rates, durations_s, strict=False))
        rate = trace.speed * (requests / sum(durations_s) if sum(durations_s) else trace.rates[0])
    else:
        rate = sum(time_s >= trace.begin_s for time_s in trace.times_s) / span_s
    return dataclasses.replace(population, trace=trace, rate=rate)


def _read_request_trace(trace: Trace, file: Path, path: str, digests: dict[str, str]) -> Trace:
    """Return *trace* with the times and rates from *file*."""
    columns = [name for name in (trace.column, trace.rate_column) if name]
    table = read_table(file, columns, field=path, digests=digests)
    rates = table.rates_per_s(trace.rate_column) if trace.rate_column else ()
    times_s, column = tuple(table.times_s(trace.column)), table.title(trace.column)
    return dataclasses.replace(trace, file="", column=column, times_s=times_s, rates=tuple(rates))


def _sort_by_time(trace: Trace) -> Trace:
    """Sort the rates of *trace* by time. The sort is stable, so the later of two rates at one time applies."""
    times_s, rates = zip(*sorted(zip(trace.times_s, trace.rates, strict=True), key=itemgetter(0)), strict=True)
    return dataclasses.replace(trace, times_s=times_s, rates=rates)
