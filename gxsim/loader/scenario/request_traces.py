"""Times of requests from CSV files: other people's recordings, read where they are."""

import dataclasses
from operator import itemgetter
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.csv_tables import read_table
from gxsim.loader.files.documents import Document
from gxsim.model.spec.model import Model
from gxsim.model.spec.users import Population, Trace


def with_request_traces(model: Model, document: Document, digests: dict[str, str]) -> Model:
    """*model*, which is that of *document*, with the times of its trace files, and with the rates they come to.

    A path is relative to the file in which it stands. Raises ScenarioError for a file or column that is not there, and
    for a value that is no number.
    """
    populations = []
    for number, population in enumerate(model.populations):
        written, _ = document.written_at(("spec", "populations", number, "trace", "file"))
        populations.append(_recorded(population, Path(written.file).parent, f"populations[{number}].trace", digests))
    return dataclasses.replace(model, populations=tuple(populations))


def _recorded(population: Population, folder: Path, path: str, digests: dict[str, str]) -> Population:
    """*population* with the times of its trace, and the rate that they come to."""
    trace = population.trace
    if trace is None:
        return population
    trace = _read(trace, folder / trace.file, path, digests) if trace.file else dataclasses.replace(trace, column="")
    span_s = (max(trace.times_s) - trace.begin_s) / trace.speed
    if span_s < 0 or (span_s == 0 and trace.begin_s):
        raise ScenarioError(f"{path}.begin", f"must be earlier than the end of the trace ({max(trace.times_s):g} s)")
    if span_s == 0 and not trace.rates:
        raise ScenarioError(path, "all requests are at 0 s; use rates for a constant rate")
    if trace.rates:
        trace = _in_order(trace)
        lasts_s = [later - earlier for earlier, later in zip(trace.times_s, trace.times_s[1:], strict=False)]
        shown = sum(rate * seconds for rate, seconds in zip(trace.rates, lasts_s, strict=False))
        rate = trace.speed * (shown / sum(lasts_s) if sum(lasts_s) else trace.rates[0])
    else:
        rate = sum(time_s >= trace.begin_s for time_s in trace.times_s) / span_s
    return dataclasses.replace(population, trace=trace, rate=rate)


def _read(trace: Trace, file: Path, path: str, digests: dict[str, str]) -> Trace:
    """*trace* with the times and rates of *file*."""
    columns = [name for name in (trace.column, trace.rate_column) if name]
    table = read_table(file, columns, field=path, digests=digests)
    rates = table.rates_per_s(trace.rate_column) if trace.rate_column else ()
    times_s, column = tuple(table.times_s(trace.column)), table.title(trace.column)
    return dataclasses.replace(trace, file="", column=column, times_s=times_s, rates=tuple(rates))


def _in_order(trace: Trace) -> Trace:
    """*trace* with its rates by time; of two rates at one time the later one holds."""
    times_s, rates = zip(*sorted(zip(trace.times_s, trace.rates, strict=True), key=itemgetter(0)), strict=True)
    return dataclasses.replace(trace, times_s=times_s, rates=rates)
