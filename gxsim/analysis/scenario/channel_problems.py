"""Find what is wrong with a Hyperledger Fabric channel in a run."""

from collections.abc import Iterator
from typing import NamedTuple

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.scenario.traffic_problems import Row, format_rate
from gxsim.fabric.backlog import STALLED, Pause
from gxsim.fabric.series import LedgerSeries
from gxsim.model.spec.ledger import LOST
from gxsim.simulation.dependencies.graph import CHANNEL
from gxsim.simulation.dependencies.propagation import FAILS, STATES
from gxsim.util.units import approximate_duration, time_of_day

MAX_CONFLICT_SHARE = 0.01  # assumed: fewer read conflicts are only a warning
MAX_PROJECTOR_LAG_S = 60.0  # assumed: users notice if a read does not show their write after this long


class ChannelProblem(NamedTuple):
    """Something wrong with a channel. The worst one becomes the headline."""

    verdict: Verdict
    text: str
    cause: str = ""
    fix: str = ""


def channel_row(result: Result, table: str, channel: str) -> Row:
    """Return the first row about *channel* in the result table named *table*."""
    return next(values for values in result.tables[table].rows() if values["channel"] == channel)


def find_channel_problems(result: Result, series: LedgerSeries) -> Iterator[ChannelProblem]:
    """Yield the problems of the channel in *series*: lost or duplicate writes, outages, overload, lag, no commits."""
    name = series.name
    if series.lost and series.ledger.resubmission == LOST:
        text = f"Channel {name} loses {series.lost:,} acknowledged writes when its leader fails."
        yield ChannelProblem(Verdict.DATA_LOSS, text, fix="Make clients resubmit uncommitted envelopes.")
    yield from _outages(result, series)
    if series.applied_twice:
        text = f"Channel {name} applies {series.applied_twice:,} writes twice."
        yield ChannelProblem(Verdict.DEGRADED, text, fix="Resubmit the original envelope, not a new transaction.")
    limit, rate = (
        channel_row(result, "ledger_limit", name),
        channel_row(result, "ledger_inputs", name)["writes_per_s"],
    )
    yield from _overloads(limit, rate)
    if series.void:
        yield _conflicts(name, series.void / max(int(series.committed.sum()), series.void), rate)
    if series.timed_out and not series.longest_pause(STALLED):
        text = f"Channel {name} commits {series.timed_out:,} writes after their clients have timed out."
        yield ChannelProblem(Verdict.DEGRADED, text)
    lag_s = float(series.projector_lag_s.max())
    if lag_s > MAX_PROJECTOR_LAG_S and not series.longest_pause(STALLED):
        text = f"The projector of channel {name} falls {approximate_duration(lag_s)} behind, so reads miss new writes."
        yield ChannelProblem(Verdict.DEGRADED, text)
    if not series.committed.sum() and not series.longest_pause(STALLED):
        yield ChannelProblem(Verdict.UNKNOWN, f"Channel {name} commits no writes in this run.")


def find_load_problems(limit: Row, load: Row) -> Iterator[ChannelProblem]:
    """Yield the problems at a rate that the user asked about, given its rows of the limit and saturation tables."""
    name, rate = load["channel"], load["offered_per_s"]
    if load["saturated"] or load["failed_per_s"]:
        failing = f"{format_rate(load['failed_per_s'])} fail" if load["failed_per_s"] else "its backlog keeps growing"
        text = f"Channel {name} does not sustain {format_rate(rate)}: {failing}."
        yield ChannelProblem(Verdict.DEGRADED, text, fix=f"Add {limit['limit']} capacity, or lower the write rate.")
    else:
        yield from _overloads(limit, rate)
    if load["conflicts_per_s"]:
        yield _conflicts(name, load["conflicts_per_s"] / load["committed_per_s"], rate)


def _overloads(limit: Row, rate: float) -> Iterator[ChannelProblem]:
    if rate >= limit["low_per_s"]:
        verdict, verb = (Verdict.DEGRADED, "is") if rate >= limit["high_per_s"] else (Verdict.AT_RISK, "may be")
        text = f"Channel {limit['channel']} {verb} overloaded: load {format_rate(rate)}, capacity {rate_range(limit)}."
        yield ChannelProblem(verdict, text, fix=f"Add {limit['low_limit']} capacity, or lower the write rate.")


def _conflicts(name: str, share: float, rate: float) -> ChannelProblem:
    verdict, amount = Verdict.DEGRADED, f"{share:.0%}"
    if share < MAX_CONFLICT_SHARE:
        verdict, amount = Verdict.WARNING, f"under {MAX_CONFLICT_SHARE:.0%}"
    text = f"Channel {name} rejects {amount} of its writes at {format_rate(rate)} because of read conflicts."
    return ChannelProblem(verdict, text, fix="Spread writes over more keys, or shorten batchTimeout.")


def stall_range(stall: Pause) -> str:
    """Format the duration of *stall*, as a range if it depends on Fabric's random picks."""
    longest = approximate_duration(stall.duration_s)
    if stall.shortest_s is None:
        return longest
    if stall.shortest_s < 1:
        return f"up to {longest}"
    return " to ".join(dict.fromkeys([approximate_duration(stall.shortest_s), longest]))


def _outages(result: Result, series: LedgerSeries) -> Iterator[ChannelProblem]:
    """Yield the longest stall of a channel, or else its outage according to the dependency graph, if any."""
    name, clock_s = series.name, result.case.scenario.clock_s
    failures = (failure for failure in result.tables["failing"].rows() if failure["kind"] == CHANNEL)
    failure = next((failure for failure in failures if failure["object"] == name), None)
    cause = ""
    if failure and (root := failure["cut"] or failure["first_cause"]):
        is_indirect = not failure["cut"] and failure["needs"] not in ("", root)
        cause = f"Root cause: {root}, which takes down {failure['needs']}." if is_indirect else f"Root cause: {root}."
    if stall := series.longest_pause(STALLED):
        count = sum(pause.state == STALLED for pause in series.pauses)
        text = f"Channel {name} stalls {f'{count:,} times, at worst ' if count > 1 else ''}"
        text += f"for {stall_range(stall)} from {time_of_day(stall.from_s, clock_s)}"
        ending = " and does not catch up in this run" if stall.caught_up_s is None else ""
        yield ChannelProblem(Verdict.OUTAGE, f"{text}{ending}.", cause)
    elif failure and failure["failing_s"]:
        verdict, verb = (Verdict.OUTAGE, "is") if failure["state"] == STATES[FAILS] else (Verdict.AT_RISK, "may be")
        text = f"Channel {name} {verb} unavailable for {approximate_duration(failure['failing_s'])}."
        yield ChannelProblem(verdict, text, cause)


def rate_range(limit: Row, low: str = "low_per_s", high: str = "high_per_s") -> str:
    """Format the range of a capacity as ``57-208/s``."""
    slowest, fastest = format_rate(limit[low]), format_rate(limit[high])
    return fastest if slowest == fastest else f"{slowest.removesuffix('/s')}-{fastest}"
