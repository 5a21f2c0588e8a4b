"""Tables of a channel's capacity, per stage and overall, with ranges and bottlenecks."""

from dataclasses import replace

import numpy as np

from gxsim.fabric.capacity import gateway_rejection_rate, stage_limits, with_chaincode_at, without_faults
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import speed_at
from gxsim.fabric.ranges import MAX_LOCAL_ROUND_TRIP_S, cost_range
from gxsim.fabric.saturation import HIGH_LATENCY, LOW_LATENCY, simulate_latency_range_s
from gxsim.fabric.tables import CHANNEL, GIVEN_BY
from gxsim.model.base.table import Column, Joined, Table, TableSchema

KINDS = "submitter, gateway, endorsement, order, validation, database or projector"
LOW = Column("low_per_s", float, "Capacity with peers at the slow end of their range", "At least")
HIGH = Column("high_per_s", float, "Capacity with peers at the fast end of their range", "At most")
LIMIT = Column("limit", str, f"Bottleneck: {KINDS}", "Limited by")
CAUSE = Column("cause", str, "The values that determine this limit", "Cause")

LEDGER_CAPACITY = TableSchema(
    "ledger_capacity",
    "Transactions per second that each stage of the channel can sustain, by its costs alone",
    (
        CHANNEL,
        Column("stage", str, "Stage of the pipeline, such as endorsement", "Stage"),
        Column("per_s", float, "Maximum commands per second", "Capacity"),
        LOW,
        HIGH,
        LIMIT,
        CAUSE,
    ),
    GIVEN_BY,
)
LEDGER_LIMIT = TableSchema(
    "ledger_limit",
    "Baseline capacity of each channel, its bottleneck, and the uncertainty of the estimate",
    (
        CHANNEL,
        Column("per_s", float, "Commands per second that the slowest stage sustains"),
        LOW,
        HIGH,
        LIMIT,
        CAUSE,
        Column("low_limit", str, "Bottleneck with slow peers"),
        Column("low_cause", str, "The values that determine this limit"),
        Column("unmeasured", str, "Conditions that no published benchmark covers; they widen the range"),
        Column("own_range", bool, "Whether the range comes from costs.scale in the Model"),
        LOW_LATENCY,
        HIGH_LATENCY,
        Column("refuses_from_per_s", float, "Rate at which the gateway starts rejecting; empty: not below capacity"),
        Column("submitters", int, "Commands that are prepared at a time"),
        Column("waiting_per_s", float, "Capacity if each submitter waited for its commit; empty: they already do"),
        Column("local_low_latency_s", float, "low_latency_s with chaincode beside each peer; empty: it is nearby"),
        Column("local_high_latency_s", float, "high_latency_s with chaincode beside each peer"),
    ),
    GIVEN_BY,
)


def stage_capacities(channel: Channel) -> Table:
    """Build the ``ledger_capacity`` table with the maximum rate of each stage, lowest first."""
    channel = without_faults(channel)
    costs = cost_range(channel)
    low, high = ({limit.stage: limit.rate for limit in stage_limits(end)} for end in (costs.slowest, costs.fastest))
    return LEDGER_CAPACITY.table(
        {
            "channel": channel.ledger.name,
            "stage": limit.stage,
            "per_s": limit.rate,
            "low_per_s": low[limit.stage],
            "high_per_s": high[limit.stage],
            "limit": limit.kind,
            "cause": limit.cause,
        }
        for limit in stage_limits(channel)
    )


def limit_table(channel: Channel, rate: float) -> Table:
    """Build the one-row ``ledger_limit`` table for *channel*. Latencies are for *rate* commands per second."""
    channel = without_faults(channel)
    ledger, costs = channel.ledger, cost_range(channel)
    limit, low, high = (stage_limits(variant)[0] for variant in (channel, costs.slowest, costs.fastest))
    waiting = replace(channel, ledger=replace(ledger, waits_for_commit=True))
    rejection_rate = gateway_rejection_rate(channel, speed_at(channel, 0.0)) if channel.can_fill_gateway else np.inf
    low_latency_s, high_latency_s = simulate_latency_range_s(channel, rate, is_random=True)
    local_low_s, local_high_s = _try_local_chaincode(channel, rate)
    row = {
        "channel": ledger.name,
        "per_s": limit.rate,
        "low_per_s": low.rate,
        "high_per_s": high.rate,
        "limit": limit.kind,
        "cause": limit.cause,
        "low_limit": low.kind,
        "low_cause": low.cause,
        "unmeasured": Joined(tuple(costs.unmeasured), "; "),
        "own_range": costs.is_configured,
        "low_latency_s": low_latency_s,
        "high_latency_s": high_latency_s,
        "refuses_from_per_s": rejection_rate if rejection_rate < limit.rate else None,
        "submitters": ledger.costs.submitters,
        "waiting_per_s": None if ledger.waits_for_commit else stage_limits(waiting)[0].rate,
        "local_low_latency_s": local_low_s,
        "local_high_latency_s": local_high_s,
    }
    return LEDGER_LIMIT.table([row])


def _try_local_chaincode(channel: Channel, rate: float) -> tuple[float | None, float | None]:
    """Return the range of the mean latency with chaincode beside each peer, if it is distant now."""
    delays_s = [channel.delay_s(f"chaincode/{name}", np.zeros(1))[0] for name in channel.ledger.endorsers]
    if 2 * (max(delays_s) - channel.ledger.costs.hop_s) <= MAX_LOCAL_ROUND_TRIP_S:
        return None, None
    return simulate_latency_range_s(with_chaincode_at(channel, None), rate, is_random=True)
