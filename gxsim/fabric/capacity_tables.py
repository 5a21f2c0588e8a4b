"""Tables of a channel's capacity, per stage and overall, with ranges and bottlenecks."""

from dataclasses import replace
from typing import Annotated

import numpy as np

from gxsim.fabric.capacity import (
    MAX_LOCAL_ROUND_TRIP_S,
    cost_range,
    gateway_rejection_rate,
    stage_limits,
    with_chaincode_at,
    without_faults,
)
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import speed_at
from gxsim.fabric.saturation import HighLatency, LowLatency, simulate_latency_range_s
from gxsim.fabric.tables import GIVEN_BY, LedgerChannelRow
from gxsim.model.base.table import Joined, Table, TableSchema

KINDS = "submitter, gateway, endorsement, order, validation, database or projector"
LowRate = Annotated[float, "Capacity with peers at the slow end of their range", "At least"]
HighRate = Annotated[float, "Capacity with peers at the fast end of their range", "At most"]
LimitKind = Annotated[str, f"Bottleneck: {KINDS}", "Limited by"]
LimitCause = Annotated[str, "The values that determine this limit", "Cause"]


class StageCapacityRow(LedgerChannelRow, frozen=True):
    """Transactions per second that each stage of the channel can sustain, by its costs alone."""

    stage: Annotated[str, "Stage of the pipeline, such as endorsement", "Stage"]
    per_s: Annotated[float, "Maximum commands per second", "Capacity"]
    low_per_s: LowRate
    high_per_s: HighRate
    limit: LimitKind
    cause: LimitCause


LEDGER_CAPACITY = TableSchema.of(StageCapacityRow, "ledger_capacity", given_by=GIVEN_BY)


class LedgerLimitRow(LedgerChannelRow, frozen=True):
    """Baseline capacity of each channel, its bottleneck, and the uncertainty of the estimate."""

    per_s: Annotated[float, "Commands per second that the slowest stage sustains"]
    low_per_s: LowRate
    high_per_s: HighRate
    limit: LimitKind
    cause: LimitCause
    low_limit: Annotated[str, "Bottleneck with slow peers"]
    low_cause: Annotated[str, "The values that determine this limit"]
    unmeasured: Annotated[Joined, "Conditions that no published benchmark covers; they widen the range"]
    own_range: Annotated[bool, "Whether the range comes from costs.scale in the Model"]
    low_latency_s: LowLatency
    high_latency_s: HighLatency
    refuses_from_per_s: Annotated[float | None, "Rate at which the gateway starts rejecting; empty: not below capacity"]
    submitters: Annotated[int, "Commands that are prepared at a time"]
    waiting_per_s: Annotated[float | None, "Capacity if each submitter waited for its commit; empty: they already do"]
    local_low_latency_s: Annotated[float | None, "low_latency_s with chaincode beside each peer; empty: it is nearby"]
    local_high_latency_s: Annotated[float | None, "high_latency_s with chaincode beside each peer"]


LEDGER_LIMIT = TableSchema.of(LedgerLimitRow, "ledger_limit", given_by=GIVEN_BY)


def stage_capacities(channel: Channel) -> Table[StageCapacityRow]:
    """Build the ``ledger_capacity`` table with the maximum rate of each stage, lowest first."""
    channel = without_faults(channel)
    costs = cost_range(channel)
    low, high = ({limit.stage: limit.rate for limit in stage_limits(end)} for end in (costs.slowest, costs.fastest))
    return LEDGER_CAPACITY.build(
        StageCapacityRow(
            channel=channel.ledger.name,
            stage=limit.stage,
            per_s=limit.rate,
            low_per_s=low[limit.stage],
            high_per_s=high[limit.stage],
            limit=limit.kind,
            cause=limit.cause,
        )
        for limit in stage_limits(channel)
    )


def limit_table(channel: Channel, rate: float) -> Table[LedgerLimitRow]:
    """Build the one-row ``ledger_limit`` table for *channel*. Latencies are for *rate* commands per second."""
    channel = without_faults(channel)
    ledger, costs = channel.ledger, cost_range(channel)
    limit, low, high = (stage_limits(variant)[0] for variant in (channel, costs.slowest, costs.fastest))
    waiting = replace(channel, ledger=replace(ledger, waits_for_commit=True))
    rejection_rate = gateway_rejection_rate(channel, speed_at(channel, 0.0)) if channel.can_fill_gateway else np.inf
    low_latency_s, high_latency_s = simulate_latency_range_s(channel, rate, is_random=True)
    local_low_s, local_high_s = _try_local_chaincode(channel, rate)
    row = LedgerLimitRow(
        channel=ledger.name,
        per_s=limit.rate,
        low_per_s=low.rate,
        high_per_s=high.rate,
        limit=limit.kind,
        cause=limit.cause,
        low_limit=low.kind,
        low_cause=low.cause,
        unmeasured=Joined(tuple(costs.unmeasured), "; "),
        own_range=costs.is_configured,
        low_latency_s=low_latency_s,
        high_latency_s=high_latency_s,
        refuses_from_per_s=rejection_rate if rejection_rate < limit.rate else None,
        submitters=ledger.costs.submitters,
        waiting_per_s=None if ledger.waits_for_commit else stage_limits(waiting)[0].rate,
        local_low_latency_s=local_low_s,
        local_high_latency_s=local_high_s,
    )
    return LEDGER_LIMIT.build([row])


def _try_local_chaincode(channel: Channel, rate: float) -> tuple[float | None, float | None]:
    """Return the range of the mean latency with chaincode beside each peer, if it is distant now."""
    delays_s = [channel.delay_s(f"chaincode/{name}", np.zeros(1))[0] for name in channel.ledger.endorsers]
    if 2 * (max(delays_s) - channel.ledger.costs.hop_s) <= MAX_LOCAL_ROUND_TRIP_S:
        return None, None
    return simulate_latency_range_s(with_chaincode_at(channel, None), rate, is_random=True)
