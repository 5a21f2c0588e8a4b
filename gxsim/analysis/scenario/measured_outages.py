"""Replace the dependency graph's downtimes by those of the simulated requests and ledger writes."""

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from gxsim.analysis.outage.channel_stalls import extend_outage, find_channel_outage, with_channel_stalls
from gxsim.analysis.outage.effects import Effect, FailedRequests, MeasuredStall
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.scenario.result import Result
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import SOONEST_S
from gxsim.simulation.dependencies.graph import CHANNEL, ENTRY, PATH
from gxsim.simulation.dependencies.health import Health

MAX_FAILED_PERCENT = 5.0  # users have recovered once no more than this fail beyond the usual share
NOISE_SIGMAS = 4.0


def with_measured_outages(impacts: Sequence[Impact], result: Result, health: Health) -> list[Impact]:
    """Return *impacts* with the downtimes that the data plane of *result* shows for channels and users."""
    if result.ledgers:
        impacts = _with_write_impacts(_with_simulated_stalls(impacts, result), result)
    else:
        impacts = with_channel_stalls(impacts, health, SOONEST_S, result.seed)
    is_felt = any(impact.is_down and impact.object.kind in (PATH, ENTRY) for impact in impacts)
    return list(_with_failed_requests(impacts, result)) if result.traffic and is_felt else impacts


def _with_simulated_stalls(impacts: Sequence[Impact], result: Result) -> list[Impact]:
    from gxsim.fabric.backlog import STALLED  # start-up time: most runs have no ledger

    impacts = list(impacts)
    for series in result.ledgers:
        if not (longest := series.longest_pause(STALLED)):
            continue
        measured = MeasuredStall(int(series.most_outbox.max()))
        stalls_s = tuple((pause.from_s, pause.to_s) for pause in series.pauses if pause.state == STALLED)
        if down := find_channel_outage(impacts, series.name):
            impacts.remove(down)
            impacts.append(
                replace(extend_outage(down, np.array(stalls_s), result.timeline.horizon_s), payload=measured)
            )
        elif not any(item.effect is Effect.DOWN and item.vertex == (CHANNEL, "", series.name) for item in impacts):
            channel = ObjectRef(CHANNEL, "", series.name)
            impacts.append(
                Impact(channel, Effect.STALLS, "", measured, downtime_s=longest.duration_s, stalls_s=stalls_s)
            )
    return impacts


def _with_write_impacts(impacts: Sequence[Impact], result: Result) -> list[Impact]:
    """Add what the simulated writes show, unless the dependency graph has found it already."""
    from gxsim.analysis.scenario.channel_impacts import find_write_impacts  # start-up time: most runs have no ledger

    known = {(impact.object, impact.effect) for impact in impacts}
    measured = (impact for series in result.ledgers for impact in find_write_impacts(result, series))
    return [*impacts, *(impact for impact in measured if (impact.object, impact.effect) not in known)]


def _with_failed_requests(impacts: Sequence[Impact], result: Result) -> Iterator[Impact]:
    from gxsim.analysis.scenario.traffic_problems import all_users  # start-up time: most runs have no traffic

    for impact in impacts:
        if impact.is_down and impact.object.kind == ENTRY and (failing := _find_failing(result, [impact.name])):
            windows = np.array([(row["from_s"], row["to_s"]) for row in failing])
            yield extend_outage(impact, windows, result.timeline.horizon_s)
        elif impact.effect is Effect.REQUESTS_FAIL and (
            failing := _find_failing(result, all_users(result.tables["paths"]))
        ):
            answered = np.average([row["answered_percent"] for row in failing], weights=[*map(_count_sent, failing)])
            has_ended = failing[-1]["to_s"] < result.timeline.horizon_s
            failed = impact.payload_as(FailedRequests)._replace(
                failed_percent=100 - float(answered), is_measured=has_ended
            )
            yield replace(impact, payload=failed, downtime_s=sum(row["to_s"] - row["from_s"] for row in failing))
        else:
            yield impact


def _find_failing(result: Result, populations: Collection[str]) -> list[dict[str, Any]]:
    """Return the rows of ``traffic_over_time`` in which *populations* fail more often than before the faults."""
    rows = [
        row for row in result.tables["traffic_over_time"].rows() if row["population"] in populations and row["rate"]
    ]
    before = [row for row in rows if row["phase"] == "before"]
    if not before:
        return []
    usual = float(np.average([row["answered_percent"] for row in before], weights=[*map(_count_sent, before)]))

    def is_failing(row: dict[str, Any]) -> bool:
        noise = NOISE_SIGMAS * math.sqrt(max(usual * (100 - usual), 0.0) / _count_sent(row))
        return row["phase"] != "before" and usual - row["answered_percent"] > max(MAX_FAILED_PERCENT, noise)

    return list(filter(is_failing, rows))


def _count_sent(row: dict[str, Any]) -> float:
    return float(row["rate"] * (row["to_s"] - row["from_s"]))
