"""Word an impact on a Fabric channel: what stops, and why."""

from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.outage.effects import Effect, Elapsed, WriteLoad
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.scenario.traffic_problems import format_rate
from gxsim.commands.traffic.ledger.fixes import find_channel_failure, find_projection
from gxsim.fabric.backlog import Pause
from gxsim.fabric.capacity_tables import LEDGER_LIMIT
from gxsim.fabric.interruptions import Stage, find_interruptions
from gxsim.fabric.series import LedgerSeries
from gxsim.fabric.tables import get_channel_row
from gxsim.report.failures.effects import NAMES, describe_effect
from gxsim.report.sections.channel_grids import rate_range
from gxsim.util.sentences import as_sentence
from gxsim.util.units import approximate_duration, time_of_day


class ChannelText(NamedTuple):
    """The *outcome* of one impact in a few words, and the sentences on it."""

    outcome: str
    statement: str
    cause: str = ""


def describe_channel_impact(impact: Impact, run: Result) -> ChannelText:
    """Word *impact*, which is on one of the channels of *run*."""
    series = next(series for series in run.ledgers if series.name == impact.name)
    if impact.effect in (Effect.DOWN, Effect.AT_RISK, Effect.STALLS):
        return _describe_outage(impact, run, series)
    if impact.effect is Effect.PROJECTION_LAGS:
        return _describe_lag(impact, run, series)
    if impact.effect is Effect.SATURATED:
        return _describe_saturation(impact, run)
    wording = describe_effect(impact)
    clause = wording.clause.replace(NAMES, f"channel {impact.name}")
    outcome = "loses writes" if impact.verdict is Verdict.DATA_LOSS else "does not commit all writes in time"
    if impact.effect is Effect.NO_COMMITS:
        outcome = "commits no write"
    return ChannelText(outcome, as_sentence(clause))


def stall_range(stall: Pause) -> str:
    """Format the duration of *stall*, as a range if it depends on Fabric's random picks."""
    longest = approximate_duration(stall.duration_s)
    if stall.shortest_s is None:
        return longest
    if stall.shortest_s < 1:
        return f"up to {longest}"
    return " to ".join(dict.fromkeys([approximate_duration(stall.shortest_s), longest]))


def _describe_outage(impact: Impact, run: Result, series: LedgerSeries) -> ChannelText:
    statement = _state_outage(impact, series, run.case.scenario.clock_s)
    if impact.effect is Effect.STALLS:
        return ChannelText("stalls", statement)
    outcome = "goes down" if impact.is_certain else "may go down"
    failure = find_channel_failure(run, series.name)
    if failure is None:  # it is down from the start
        return ChannelText(outcome, statement, f"Root cause: {impact.origin} is down." if impact.origin else "")
    if failure.cut:
        return ChannelText(outcome, statement, f"Root cause: {failure.cut}.")
    root = failure.first_cause
    consequence = "" if failure.needs in ("", root) else f", which takes down {failure.needs}"
    return ChannelText(outcome, statement, root and f"Root cause: {root}{consequence}.")


def _state_outage(impact: Impact, series: LedgerSeries, clock_s: float) -> str:
    stalls = [stall for stall in find_interruptions(series) if stall.stage is not Stage.PROJECTOR]
    if not stalls:
        verb = "is" if impact.is_certain else "may be"
        return f"Channel {series.name} {verb} unavailable for {approximate_duration(impact.observed_s)}."
    stage, longest, _ = stalls[0]
    count = f"{len(stalls):,} times, at worst " if stalls[1:] else ""
    when = f"{count}for {stall_range(longest)} from {time_of_day(longest.from_s, clock_s)}"
    if stage is Stage.EVENT_PEER:
        effect = "still puts writes into blocks, but they stay unconfirmed and reads are stale"
        return f"Channel {series.name} {effect}: its event peer stalls {when}."
    if str(impact.root_object) == series.ledger.outbox:
        return f"Channel {series.name} stalls {when}: nothing commits, and new writes fail."
    return f"Channel {series.name} stalls {when}: nothing commits."


def _describe_lag(impact: Impact, run: Result, series: LedgerSeries) -> ChannelText:
    lag = approximate_duration(impact.payload_as(Elapsed).took_s or 0.0)
    statement = f"Channel {series.name} still commits writes, but reads are stale: its projector falls {lag} behind."
    projection = find_projection(run, series.name)
    cause = projection.cut or projection.first_cause
    return ChannelText("reads are stale", statement, cause and f"Root cause: {cause}.")


def _describe_saturation(impact: Impact, run: Result) -> ChannelText:
    load = impact.payload_as(WriteLoad)
    rate = format_rate(load.rate)
    cause = f"The stage that limits it is {load.stage}."
    if load.failed_per_s is not None:
        outcome = f"{format_rate(load.failed_per_s)} fail" if load.failed_per_s else "its backlog keeps growing"
        return ChannelText("is overloaded", f"Channel {impact.name} does not sustain {rate}: {outcome}.", cause)
    verb = "may be" if impact.verdict is Verdict.AT_RISK else "is"
    limit = get_channel_row(LEDGER_LIMIT, run.tables, impact.name)
    capacity = rate_range(limit.low_per_s, limit.high_per_s)
    statement = f"Channel {impact.name} {verb} overloaded: load {rate}, capacity {capacity}."
    return ChannelText(f"{verb} overloaded", statement, cause)
