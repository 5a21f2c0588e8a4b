"""Failed requests of ``gxsim paths``: how many, for how long, and why."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.analysis.questions.scenario.traffic_problems import LOAD_RISES, POOL_SEPARATOR, step_name
from gxsim.commands.traffic.paths.failure_groups import FailureGroup
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.report.text.formatting import approximate_duration, counted, listed, percent, plural, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.traffic.results.callers import CALLERS, NO_POD_AT_CALLER
from gxsim.traffic.results.failure_causes import LoadIncrease, find_failure_causes
from gxsim.traffic.results.growing_queues import GROWING_QUEUES
from gxsim.traffic.results.tables import FAILURES


def describe_failures(result: PathsAnswer, groups: Sequence[FailureGroup]) -> str:
    """Return the headline for a run with failed requests."""
    sent = int(result.traffic.tally.sent.sum())
    certain = sum(group.failed for group in groups if group.is_certain)
    possible = sum(group.failed for group in groups) - certain
    if not certain:
        return f"{possible:,} of {sent:,} requests ({format_share(possible, sent)}) may fail."
    text = f"{certain:,} of {sent:,} requests ({format_share(certain, sent)}) {plural(certain, 'fails', 'fail')}"
    if possible:
        text += f" and {possible:,} more may"
    if groups[0].cause == "edge_down" and (users := result.locked_out):
        return f"Users in {listed(users, 2)} are locked out; {text}."
    if not (down := result.down_paths):
        return f"{text}."
    paths = len(result.traffic.plan.routes)
    subject = f"{down} of {paths} paths" if paths > 1 else "the only request path"
    return f"{text}; {subject} {plural(down, 'goes', 'go')} down."


def describe_incident(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on the failures that begin during the run: when, for how long, and after which fault."""
    failures = result.failures
    later = [counts for key, counts in failures.counts.items() if not key.from_start]
    if not later or not (counts := np.sum(later, axis=0)).any():
        return
    lasts_s = float(failures.slots.lengths_s[failures.failing_slots(counts)].sum())
    begin = time_of_day(failures.span_s(counts)[0], result.case.scenario.clock_s)
    when = f"for {approximate_duration(lasts_s)} from {begin}" if lasts_s else f"at {begin}"
    if counts[-1] and any(queue.endless for queue in GROWING_QUEUES.read(result.tables)):
        when = f"from {begin} and do not recover"
    triggers = list(dict.fromkeys(find_triggers(result)))
    yield f"Requests fail {when}, after {listed(triggers, 2)}." if triggers else f"Requests fail {when}."


def find_triggers(result: PathsAnswer) -> Iterator[str]:
    """Yield a description of each fault and load peak that may have caused requests to fail."""
    faults = result.health.timeline.fault_events
    for cause in find_failure_causes(result.failures, faults, result.tables.get("overloads")):
        if isinstance(cause, LoadIncrease):
            yield LOAD_RISES[cause.kind].format(cause.population)
        else:
            yield f"{cause.action} of {listed(cause.targets, 2)}" if cause.targets else cause.action


def failures_grid(result: PathsAnswer, groups: Sequence[FailureGroup]) -> Grid:
    """Tabulate the failure *groups*. Steps lose their namespace if they share one."""
    namespaces = {group.step.partition("/")[0] for group in groups if "/" in group.step}
    namespace = namespaces.pop() if len(namespaces) == 1 and not result.scope.namespace else ""
    sent, clock_s = int(result.traffic.tally.sent.sum()), result.case.scenario.clock_s
    rows = tuple(
        row(
            step_name(group.step.replace(f"{namespace}/", "") if namespace else group.step) or _unnamed_step(group),
            Cell(f"{group.failed:,}", "bad" if group.is_certain else "warn"),
            format_share(group.failed, sent),
            time_of_day(group.from_s, clock_s) if group.from_s else "start",
            group.paths[0] if len(group.paths) == 1 else counted(len(group.paths), "path"),
            describe_cause(result, group),
        )
        for group in groups
    )
    is_certain = all(group.is_certain for group in groups)
    columns = (
        Heading(f"Step in {namespace}" if namespace else "Step"),
        Heading("Failed requests" if is_certain else "Requests that may fail", numeric=True),
        Heading("Share of all requests", numeric=True),
        Heading("First failure", min_terminal_width=110),
        Heading("Path", min_terminal_width=130),
        Heading("Cause"),
    )
    return Grid(name="request_failures", title="Failed requests", columns=columns, rows=rows)


def _unnamed_step(group: FailureGroup) -> str:
    return "(entry point)" if group.cause == "edge_down" else "–"


def describe_cause(result: PathsAnswer, group: FailureGroup) -> str:
    """Return the cause of a failure *group* in a few words."""
    text = FAILURES[group.cause]
    databases = result.beginning.separate_databases
    if group.cause == "full" and POOL_SEPARATOR in group.step:
        text = "connection pool exhausted"
    elif group.cause == "needs_unmet" and any(
        split.service == group.step and split.without_data for split in databases
    ):
        text = "some replicas lack the data"
    elif group.cause == "no_connection":
        for caller in CALLERS.read(result.tables):
            if (caller.step, caller.cause) == (group.step, NO_POD_AT_CALLER) and 2 * caller.requests > group.failed:
                text = "no endpoint on the caller's node"
    if group.is_certain:
        return text
    return f"{text} ({'if not cached' if group.cause == 'no_lookup' else 'inferred call'})"


def format_share(part: float, whole: float) -> str:
    """Format a share without rounding it to 0% or 100%."""
    share = 100 * part / whole
    if 99.5 <= share < 100:
        return ">99%"
    return percent(share) if share >= 0.1 else "<0.1%"
