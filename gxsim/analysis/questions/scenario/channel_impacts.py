"""The impacts on a Fabric channel that only its simulated writes show. ``impacts.py`` adds the stalls."""

from collections.abc import Iterator

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Count, Effect, Elapsed, ReadConflicts, WriteLoad
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.questions.scenario.result import Result
from gxsim.fabric.backlog import STALLED
from gxsim.fabric.capacity_tables import LedgerLimitRow
from gxsim.fabric.inputs import LEDGER_INPUTS
from gxsim.fabric.saturation import LoadTestRow
from gxsim.fabric.series import LedgerSeries
from gxsim.fabric.tables import get_channel_row
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import CHANNEL

MAX_CONFLICT_SHARE = 0.01  # assumed: fewer read conflicts are only a warning
MAX_PROJECTOR_LAG_S = 60.0  # assumed: users notice if a read does not show their write after this long


def find_write_impacts(result: Result, series: LedgerSeries) -> Iterator[Impact]:
    """Yield duplicate, conflicting and late writes, and stale reads.

    A write that is lost with a leader is no impact, because clients resubmit it under every policy.
    """
    channel = ObjectRef(CHANNEL, "", series.name)
    if series.applied_twice:
        yield Impact(channel, Effect.WRITES_REPEATED, payload=Count(series.applied_twice))
    if series.void:
        rate = get_channel_row(LEDGER_INPUTS, result.tables, series.name).writes_per_s
        yield _conflicts(channel, series.void / max(int(series.committed.sum()), series.void), rate)
    lag_s = float(series.projector_lag_s.max())
    if series.longest_pause(STALLED):  # it explains timeouts, and any lag but that of a stopped projector
        lag_s = max((pause.duration_s for pause in series.projector_pauses if pause.state == STALLED), default=0.0)
    elif series.timed_out:
        yield Impact(channel, Effect.WRITES_TIME_OUT, payload=Count(series.timed_out))
    if lag_s > MAX_PROJECTOR_LAG_S:
        yield Impact(channel, Effect.PROJECTION_LAGS, payload=Elapsed(lag_s))


def find_capacity_impacts(limit: LedgerLimitRow, rate: float) -> Iterator[Impact]:
    """Yield an impact if *rate* reaches the range of capacities in *limit*, a row of the table ``ledger_limit``."""
    if rate >= limit.low_per_s:
        yield Impact(
            ObjectRef(CHANNEL, "", limit.channel),
            Effect.SATURATED,
            payload=WriteLoad(rate, limit.low_limit),
            severity=Verdict.AT_RISK if rate < limit.high_per_s else None,
        )


def find_load_test_impacts(limit: LedgerLimitRow, load: LoadTestRow) -> Iterator[Impact]:
    """Yield the impacts at a rate that the user asked about, given its rows of the limit and saturation tables."""
    channel, rate = ObjectRef(CHANNEL, "", load.channel), load.offered_per_s
    if load.saturated or load.failed_per_s:
        yield Impact(channel, Effect.SATURATED, payload=WriteLoad(rate, limit.limit, load.failed_per_s or 0.0))
    else:
        yield from find_capacity_impacts(limit, rate)
    if load.conflicts_per_s:
        yield _conflicts(channel, load.conflicts_per_s / load.committed_per_s, rate)


def _conflicts(channel: ObjectRef, share: float, rate: float) -> Impact:
    severity = Verdict.WARNING if share < MAX_CONFLICT_SHARE else None
    return Impact(channel, Effect.WRITES_CONFLICT, payload=ReadConflicts(share, rate), severity=severity)
