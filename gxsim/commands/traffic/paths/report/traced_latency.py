"""Show traced beside simulated latency, and say how far the traces support an answer."""

import math
from collections.abc import Iterator

from gxsim.analysis.questions.latency.trace_comparison import TraceComparison, TracedLatencyRow
from gxsim.analysis.questions.scenario.traffic_problems import step_name
from gxsim.commands.traffic.paths.simulate import PathConcern, PathsAnswer
from gxsim.model.base.notes import GapReason, NoteCode
from gxsim.report.common.caveats import note_caveats
from gxsim.report.text.formatting import latency, listed, percent
from gxsim.report.text.grid import Grid, Heading
from gxsim.report.text.table_drawing import DrawnColumn, draw_table
from gxsim.traffic.capacity import CPU, SERVERS
from gxsim.traffic.results.saturation import SATURATION
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import counted


def traced_latency_grid(comparison: TraceComparison, *, is_lower_bound: bool) -> Grid:
    """Tabulate p50 and p99 by path, the busiest first, below the total of several."""
    columns: list[DrawnColumn[TracedLatencyRow]] = [
        (Heading("Path"), lambda path: path.path),
        (Heading("Traced (p50 / p99)"), lambda path: _format_percentiles(path.traced_p50_s, path.traced_p99_s)),
        (Heading("Simulated today"), lambda path: _format_percentiles(path.today_p50_s, path.today_p99_s)),
    ]
    if comparison.is_changed:
        changed = Heading("After the change, at best" if is_lower_bound else "After the change")
        columns.append((changed, lambda path: _format_percentiles(path.changed_p50_s, path.changed_p99_s)))
    *paths, total = comparison.table.records()
    shown = [total, *paths] if len(paths) > 1 else paths
    return draw_table(comparison.table, "Traced and simulated latency", *columns, rows=shown)


def _format_percentiles(p50_s: float | None, p99_s: float | None) -> str:
    if p50_s is None or p99_s is None:
        return "too few"
    return "overloaded" if p99_s == math.inf else f"{_format_latency(p50_s)} / {_format_latency(p99_s)}"


def _format_latency(seconds: float) -> str:
    rounded_s = float(f"{seconds:.2g}")
    return f"{rounded_s:.1f}s" if 1 <= rounded_s < 10 else latency(rounded_s)


def describe_trace_concerns(result: PathsAnswer) -> Iterator[tuple[PathConcern, str]]:
    """Yield a sentence on each concern that arises from traces."""
    if note := result.unusable_traces:
        yield PathConcern.UNUSABLE_TRACES, f"The traces give no latency: {note.reason}."
    if result.rests_on_unmatched_names:
        yield PathConcern.UNMATCHED_NAMES, "Latency is uncertain: some traced programs match no workload."
    comparison = result.traced
    if comparison and comparison.has_few_traces:
        yield PathConcern.FEW_TRACES, f"The answer rests on only {counted(comparison.total.traces, 'trace')}."
    if comparison and comparison.has_many_errors:
        yield PathConcern.TRACED_ERRORS, f"Latency is uncertain: {comparison.error_share:.0%} of the traces are errors."
    if comparison and comparison.slowdown:
        name, from_s, to_s = comparison.slowdown
        text = f"{name} rises from {_format_latency(from_s)} to {_format_latency(to_s)}"
        yield PathConcern.SLOWDOWN, f"{text}{_describe_busiest(result)}."
    if steps := result.unproven_steps:
        text = f"{listed(list(steps), 2)} may run out of workers"
        yield PathConcern.UNKNOWN_WORKERS, f"{text}: the traces show only {max(steps.values())} per pod."
    if limited := result.unchecked_cpu_limits:
        yield PathConcern.UNMEASURED_CPU, f"{listed(limited, 2)} may run out of CPU; the usage is unknown."


def describe_mismatch(comparison: TraceComparison) -> str:
    """Say how the simulation of today differs from the traces."""
    assert comparison.mismatch is not None
    name, traced_s, simulated_s = comparison.mismatch
    if simulated_s == math.inf:
        return "The simulation does not match the traces: it cannot serve the load that they show."
    values = f"{_format_latency(simulated_s)} instead of {_format_latency(traced_s)}"
    return f"The simulation does not match the traces: today's {name} is {values}."


def describe_success(result: PathsAnswer, comparison: TraceComparison) -> str:
    """Give the latency and the busiest step of a run in which all requests succeed."""
    p99_s = comparison.total.changed_p99_s if comparison.is_changed else comparison.total.today_p99_s
    outcome = f"p99 is {_format_latency(p99_s)}" if p99_s else "all requests succeed"
    return f"{outcome}{_describe_busiest(result)}."


def _describe_busiest(result: PathsAnswer) -> str:
    """Return a clause on the utilisation of the bottleneck, unless it is unknown or changes through faults."""
    step = next(iter(SATURATION.read(result.tables)), None)
    if not (step and step.bottleneck) or step.peak_percent is None or result.case.scenario.faults:
        return ""
    name = step_name(step.step).split("/", 1)[-1]
    subjects = {SERVERS: f"{name}'s workers are", CPU: f"{name}'s CPU is"}
    return f"; {subjects.get(step.limit, f'{name} is')} {percent(step.peak_percent)} busy"


def with_traced_load(headline: str, comparison: TraceComparison) -> str:
    """Open *headline* with the load that it applies to."""
    factor = float(f"{comparison.load_factor:.3g}")
    load = "the traced load" if factor == 1 else f"{factor:g}x the traced load"
    return f"At {load}: " + headline


def describe_unmatched_names(result: PathsAnswer) -> Iterator[str]:
    """Yield sentences on the names in traces that match no single object, whose capacity is therefore not simulated."""
    if result.traced or result.unusable_traces:
        yield from note_caveats([note for note in result.beginning.notes if note.code is NoteCode.UNMATCHED_NAMES])


def trace_caveats(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on the Services whose CPU could limit a changed cluster but is unknown."""
    unmeasured = [stop.name for stop in result.unmeasured_stops]
    is_gap = any(gap.reason is GapReason.NO_USAGE for gap in result.gaps)
    if unmeasured and not (result.unchecked_cpu_limits or is_gap):
        problem = f"The CPU of {listed(unmeasured, 2)} is not simulated, and may run out first"
        yield Sentence(problem, "; add usage with ", Option("-f"), ".")
