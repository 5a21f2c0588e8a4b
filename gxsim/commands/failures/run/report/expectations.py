"""The verdict on the expectations of a scenario. This decides the exit code."""

from collections.abc import Iterator
from fnmatch import fnmatchcase

from gxsim.analysis.questions.scenario.expectations import ExpectationResult
from gxsim.analysis.questions.scenario.result import Result
from gxsim.report.common.ranges import span
from gxsim.report.text.formatting import counted, duration, listed
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.results.health import services_without_pods
from gxsim.simulation.results.jobs import describe_assumed_run_times
from gxsim.simulation.results.ranges import EXPECTATION, index_ranges

SERVICE_MEASURES = ("unavailable", "no_endpoint")
MAX_NAMES = 2


def describe_expectations(result: Result) -> str:
    """State in one sentence whether the expectations hold, or return an empty string if there are none."""
    count = len(result.verdicts)
    if failed := result.failed_expectations:
        names = listed([f"{item.expectation.text} ({_outcome(result, item)})" for item in failed], MAX_NAMES)
        return f"{len(failed)} of {counted(count, 'expectation')} failed: {names}."
    if not count:
        return f"No expectation applies to namespace {result.namespace}." if result.not_judged else ""
    held = {1: "The expectation holds", 2: "Both expectations hold"}.get(count, f"All {count} expectations hold")
    if result.runs > 1:
        held += f" in all {result.runs} runs"
    return f"{held}, so the scenario passes despite the damage." if result.verdict.is_error else f"{held}."


def _outcome(result: Result, verdict: ExpectationResult) -> str:
    if verdict.why_unknown:
        return "unknown"
    if seeds := result.failed_seeds.get(verdict.expectation.text):
        which = "including this one" if seeds[0] == result.seed else f"first with --seed {seeds[0]}"
        return f"in {len(seeds)} of {result.runs} runs, {which}"
    return f"observed {verdict.observed_text}"


def expectation_caveats(result: Result) -> Iterator[str]:
    """Yield what could change whether the expectations hold."""
    for verdict in result.verdicts:
        text = verdict.expectation.text
        if verdict.why_unknown:
            yield f"{text} is unknown: {verdict.why_unknown}."
        if at_risk := [f"{name} ({duration(time_s)})" for name, time_s in verdict.may_fail_s.items()]:
            yield f"{text} ignores possible downtime: {listed(at_risk, MAX_NAMES)}."
    patterns = {item.expectation.argument for item in result.verdicts if item.expectation.measure in SERVICE_MEASURES}
    if empty := [
        name for name in services_without_pods(result.tables) if any(fnmatchcase(name, glob) for glob in patterns)
    ]:
        yield f"These Services have no pods, so no expectation covers them: {listed(empty, MAX_NAMES)}."
    if result.not_judged:
        yield f"gxsim skipped {counted(len(result.not_judged), 'expectation')} about other namespaces."


def describe_assumed_runs(result: Result) -> Iterator[str]:
    """Yield a sentence on the assumed run times of the Jobs that expectations judge."""
    if run_times_s := {name: time_s for item in result.verdicts for name, time_s in item.assumed_run_s.items()}:
        yield f"The expectations rest on {describe_assumed_run_times(run_times_s)}."


def expectations_grid(result: Result) -> Grid:
    """Tabulate the expectations, failed ones first."""
    ranges, failed, rows = index_ranges(result.tables.get("ranges")), result.failed_expectations, []
    for verdict in sorted(result.verdicts, key=lambda verdict: verdict not in failed):
        expectation, observed = verdict.expectation, verdict.observed_text
        metric = ranges.get((EXPECTATION, expectation.text, expectation.measure))
        if metric and span(metric):
            observed += f", {span(metric)}"
        outcome = Cell("fails", "bad") if verdict in failed else Cell("holds", "good")
        if seeds := result.failed_seeds.get(expectation.text):
            outcome = Cell(f"fails in {len(seeds)} of {result.runs} runs", "bad")
        rows.append(row(expectation.text, observed, outcome, expectation.source))
    rows += [row(text, "–", Cell("other namespace", "quiet"), "") for text in result.not_judged]
    columns = (
        Heading("Expectation"),
        Heading("Observed", True),
        Heading("Result", keep_if_constant=True),
        Heading("Source"),
    )
    return Grid(name="expectations", title="Expectations", columns=columns, rows=tuple(rows))
