"""The report of ``gxsim ledger``: stalls, write latency and capacity of each Fabric channel."""

import math
from collections.abc import Iterator, Sequence
from functools import partial

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.impact import Impact, worst_verdict
from gxsim.analysis.scenario.traffic_problems import format_rate
from gxsim.commands.traffic.ledger.fixes import CALIBRATION, identify_impact
from gxsim.commands.traffic.ledger.ledger import LedgerAnswer
from gxsim.commands.traffic.ledger.report import ledger_fit
from gxsim.commands.traffic.ledger.report.channel_failures import ChannelText, describe_channel_impact, stall_range
from gxsim.fabric.backlog import STALLED
from gxsim.fabric.caliper_fit import CaliperFit
from gxsim.fabric.capacity_tables import LEDGER_LIMIT
from gxsim.fabric.elections import find_elections, list_leaders
from gxsim.fabric.inputs import LEDGER_INPUTS
from gxsim.fabric.interruptions import LedgerInterruption, Stage, find_interruptions
from gxsim.fabric.series import LedgerSeries
from gxsim.fabric.tables import LEDGER_LATENCY, get_channel_row
from gxsim.model.base.notes import ABOUT_DELAYS, ABOUT_SERVICES
from gxsim.model.spec.ledger import GATEWAY
from gxsim.report.common.answer import Answer, Detail, Essential, verdict_tone
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.common.faults import describe_faults
from gxsim.report.common.ranges import request_range_grids
from gxsim.report.sections.channel_grids import (
    channel_grids,
    format_latency_range,
    latency_caveats,
    rate_range,
    saturation_grid,
)
from gxsim.report.text.formatting import approximate_duration, counted, duration, listed, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, gxsim_command, join_sentences

TIMED_EFFECTS = (Effect.DOWN, Effect.AT_RISK, Effect.STALLS, Effect.PROJECTION_LAGS)  # reported by their duration


def ledger_answer(result: LedgerAnswer, *, has_rates: bool = False) -> Answer:
    """Report the worst problem of any Hyperledger Fabric channel.

    With *has_rates*, the main table shows the write rates that the user asked for instead of the channel summary.
    """
    run, fit = result.result, result.fit
    problems = result.problems
    ledgers = sorted(run.ledgers, key=lambda series: -worst_verdict(problems[series.name]))
    summary = _summary_grid(result, ledgers)
    build_sweep = partial(saturation_grid, result.saturation, " ".join(latency_caveats(run.ledgers)))
    foot = Foot(
        checked=[*_describe_run(result, ledgers), *_describe_capacity(result, ledgers[0].name, has_rates=has_rates)],
        assumed=list(_list_assumptions(result, ledgers[0].name)),
        not_checked=list(_list_doubts(result)),
        next_step=_find_next_step(result),
    )
    caveats = [str(sentence) for sentence in (*foot.assumed, *foot.not_checked)]
    return Answer(
        verdict=result.verdict,
        headline=_describe_worst(result, ledgers[0].name),
        blocks=[*_impact_blocks(result), *([_fit_block(result, fit)] if fit else ()), *_chaincode_blocks(result)],
        table=build_sweep() if has_rates else summary,
        foot=foot,
        details=lambda: [
            *(ledger_fit.fit_grids(fit) if fit else ()),
            *request_range_grids(result.ranges, run.seed, result.runs),
            *channel_grids(run),
            summary if has_rates else build_sweep(),
        ],
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "LedgerResult", result.tables.values(), scenario=run.case.scenario.name, caveats=caveats
        ),
        main_table="ledger_latency",
        beginning=run.beginning,
        about=(ABOUT_SERVICES, ABOUT_DELAYS),
        cluster_wide_parts="the latency and capacity of shared channels",
        has_own_rows=True,
    )


def _describe_worst(result: LedgerAnswer, channel: str) -> str:
    if impacts := result.impacts:
        return _describe_impact(result, impacts[0]).statement
    if result.fit:
        return ledger_fit.describe_fit(result.fit)
    return mark_assumed(_describe_healthy(result), _find_assumption(result, channel))


def _impact_blocks(result: LedgerAnswer) -> Iterator[Block]:
    """Yield a block for each kind of impact on each channel. The first does not repeat the headline."""
    fixes, groups = list_fixes(result.fixes), group_by(result.impacts, identify_impact)
    for position, (key, impacts) in enumerate(groups.items()):
        texts = [_describe_impact(result, impact) for impact in impacts]
        sentences = list(dict.fromkeys(sentence for text in texts for sentence in (text.statement, text.cause)))
        if position == 0 and any(sentences[1:]):
            del sentences[0]
        yield Block(
            title=f"Channel {impacts[0].name}: {texts[0].outcome}",
            why=join_sentences(sentences),
            fixes=select_fixes(fixes, [key]),
            tone=verdict_tone(impacts[0].verdict),
        )


def _fit_block(result: LedgerAnswer, fit: CaliperFit) -> Block:
    conflicts = list(ledger_fit.fit_conflicts(fit, get_channel_row(LEDGER_LIMIT, result.result.tables, fit.channel)))
    outcome = "the Model contradicts the benchmark" if conflicts else "calibrated for this run only"
    measured = [ledger_fit.describe_fit(fit)] if result.impacts else []  # otherwise it is the headline
    why = join_sentences([*measured, *conflicts]) or "gxsim fitted the peers' costs, but does not edit the Model."
    fixes = select_fixes(list_fixes(result.fixes), [CALIBRATION])
    return Block(title=f"Channel {fit.channel}: {outcome}", why=why, fixes=fixes)


def _chaincode_blocks(result: LedgerAnswer) -> Iterator[Block]:
    """Yield a block for each healthy channel whose peers call their chaincode over the network."""
    for limit in LEDGER_LIMIT.read(result.result.tables):
        if fixes := select_fixes(list_fixes(result.fixes), [limit.channel]):
            local = format_latency_range(limit.local_low_latency_s, limit.local_high_latency_s)
            today = format_latency_range(limit.low_latency_s, limit.high_latency_s)
            why = (
                f"Peers call the chaincode over the network. Without that, mean latency would be {local}, not {today}."
            )
            yield Block(title=f"Channel {limit.channel}: distant chaincode adds latency", why=why, fixes=fixes)


def _find_next_step(result: LedgerAnswer) -> NextStep | None:
    if result.verdict >= Verdict.OUTAGE and len(result.impacts) == 1:
        return NextStep("See what else goes down", gxsim_command("run"))
    return None


def _has_leader_fault(result: LedgerAnswer) -> bool:
    return any(fault.selector.leader_of for fault in result.result.case.scenario.faults)


def _describe_run(result: LedgerAnswer, ledgers: Sequence[LedgerSeries]) -> list[str]:
    """Name the faults of the run, and what the elections cost each channel, beginning with the worst."""
    run = result.result
    if not run.case.scenario.faults:
        return []
    sentences: list[str] = [Essential(describe_faults(run))]
    for series in ledgers:
        if text := _describe_elections(series, run.case.scenario.clock_s):
            text = f"Channel {series.name}. {text}" if ledgers[1:] else text
            # Without impacts, nothing else tells what the fault did.
            is_the_answer = series is ledgers[0] and (_has_leader_fault(result) or not result.impacts)
            sentences.append(Essential(text) if is_the_answer else text)
    return sentences


def _find_assumption(result: LedgerAnswer, channel: str) -> Assumption | None:
    """Return the assumption behind the write rate of *channel*, unless the question is about other rates."""
    beginning = result.result.beginning
    return beginning.assumed.writes.get(channel) if beginning and not result.rates else None


def _describe_impact(result: LedgerAnswer, impact: Impact) -> ChannelText:
    """Word *impact*, marking any count or rate of writes that is assumed."""
    text = describe_channel_impact(impact, result.result)
    if impact.effect in TIMED_EFFECTS:
        return text
    return text._replace(statement=mark_assumed(text.statement, _find_assumption(result, impact.name)))


def _describe_healthy(result: LedgerAnswer) -> str:
    ledgers = result.result.ledgers
    if result.rates:
        subject = f"Channel {ledgers[0].name}" if len(ledgers) == 1 else "Each channel"
        return f"{subject} sustains {format_rate(max(result.rates)).replace('/s', ' writes/s')}."
    rate = format_rate(sum(inputs.writes_per_s for inputs in LEDGER_INPUTS.read(result.tables)))
    subject = f"Channel {ledgers[0].name} sustains" if len(ledgers) == 1 else f"All {len(ledgers)} channels sustain"
    return f"{subject} {rate.replace('/s', ' writes/s')} for {duration(float(ledgers[0].time_s[-1]))} without a stall."


def _describe_capacity(result: LedgerAnswer, channel: str, *, has_rates: bool) -> list[str]:
    """Give the bottleneck and the latency of *channel*. They are details if the answer is about a failure."""
    limit = get_channel_row(LEDGER_LIMIT, result.result.tables, channel)
    sentences = [f"Bottleneck: {limit.cause}."]
    if not has_rates and (latency := format_latency_range(limit.low_latency_s, limit.high_latency_s)):
        sentences.append(Detail(f"Mean commit latency of {channel} without faults: {latency}."))
    is_saturated = any(impact.effect is Effect.SATURATED for impact in result.impacts)
    is_about_capacity = is_saturated or has_rates or not (result.impacts or result.result.case.scenario.faults)
    return sentences if is_about_capacity else [*map(Detail, sentences)]


def _summary_grid(result: LedgerAnswer, ledgers: Sequence[LedgerSeries]) -> Grid:
    stages = LEDGER_LATENCY.read(result.tables)
    latencies = {stage.channel: stage for stage in stages if stage.latency == "created_to_committed"}
    interruptions = {series.name: find_interruptions(series) for series in ledgers}
    has_backlog = any(interruptions.values())
    rows = []
    for series in ledgers:
        limit, stall = get_channel_row(LEDGER_LIMIT, result.result.tables, series.name), series.longest_pause(STALLED)
        rate = get_channel_row(LEDGER_INPUTS, result.result.tables, series.name).writes_per_s
        commit = latencies.get(series.name)
        quantiles_s = (commit.median_s, commit.p99_s) if commit else (None, None)
        rows.append(
            row(
                series.name,
                Cell(format_rate(rate), "bad" if rate >= limit.low_per_s else ""),
                rate_range(limit.low_per_s, limit.high_per_s),
                *(Cell("too few writes", "quiet") if value_s is None else duration(value_s) for value_s in quantiles_s),
                Cell(stall_range(stall), "bad") if stall else "none",
                *(_backlog_cells(interruptions[series.name]) if has_backlog else ()),
                limit.limit,
            )
        )
    titles = ["Write rate", "Capacity", "p50 commit", "p99 commit", "Longest stall"]
    if has_backlog:
        titles += ["Queued writes", "Time to catch up"]
    columns = (Heading("Channel"), *(Heading(title, numeric=True) for title in titles), Heading("Bottleneck"))
    return Grid(name="ledger_summary", title="Summary", columns=columns, rows=tuple(rows))


def _backlog_cells(interruptions: Sequence[LedgerInterruption]) -> tuple[str, str]:
    """Return the backlog and the time to catch up after the longest stall, or else after that of the projector."""
    if not interruptions:
        return "", ""
    worst = min(interruptions, key=lambda interruption: interruption.stage is Stage.PROJECTOR)
    catch_up = "not in this run" if worst.catch_up_s is None else approximate_duration(worst.catch_up_s)
    return f"{worst.backlog:,}", catch_up


def _list_assumptions(result: LedgerAnswer, channel: str) -> Iterator[str]:
    if result.fit:
        yield from ledger_fit.list_fit_assumptions(result.result.case.model)
    yield from assumed_caveats(_find_assumption(result, channel))
    if any(pause.shortest_s is not None for series in result.result.ledgers for pause in series.pauses):
        yield "The stall depends on which servers Fabric picked at random. The tables show the worst pick."
    limits = LEDGER_LIMIT.read(result.tables)
    if not all(limit.own_range for limit in limits) and not result.fit:
        yield Sentence("Capacity is estimated from published benchmarks; calibrate it with ", Option("--fit"), ".")
    if any(limit.waiting_per_s is not None for limit in limits):
        yield Sentence("Submitters do not wait for commits. If they do, add ", Option("--waits-for-commit"), ".")


def _list_doubts(result: LedgerAnswer) -> Iterator[str]:
    run = result.result
    if result.fit:
        yield from ledger_fit.list_fit_doubts(result.fit, run.case.model)
    through_gateway = (series for series in run.ledgers if series.ledger.broadcast == GATEWAY)
    if any(stall.stage is Stage.EVENT_PEER for series in through_gateway for stall in find_interruptions(series)[:1]):
        yield "Ordering stops too if the event peer is down and the clients have no other gateway."
    is_about_latency = not (result.impacts or result.fit or run.case.scenario.faults)
    yield from map(Essential if is_about_latency else str, latency_caveats(run.ledgers))
    inputs = LEDGER_INPUTS.read(result.tables)
    if contradicted := [channel.channel for channel in inputs if channel.contradicted_by]:
        names = listed(contradicted, 2)
        yield f"The write rate of {names} contradicts the storage growth in the Model, so one of them is wrong."


def _describe_elections(series: LedgerSeries, clock_s: float) -> str:
    """Say how long the channel had no leader, or that it kept its leader. Return "" if it never had one."""
    elections = find_elections(series.channel)
    if not elections:
        leaders = list_leaders(series.channel)
        hint = f"To hit it, select leaderOf: {series.ledger.orderers}."
        return f"No election: {leaders[0]} stays the Raft leader. {hint}" if leaders else ""
    longest = max(elections, key=lambda election: election.gap_s)
    when = time_of_day(longest.from_s, clock_s)
    if longest.gap_s == math.inf:
        return f"No Raft leader from {when}: {longest.old_leader} has no successor when the run ends."
    label = f"Longest of {len(elections):,} elections" if elections[1:] else "Election"
    outcome = "leads again" if longest.new_leader == longest.old_leader else f"replaces {longest.old_leader}"
    resubmitted = f" ({counted(series.resubmitted, 'write')} resubmitted in this run)" if series.resubmitted else ""
    return f"{label}: {longest.new_leader} {outcome} after {duration(longest.gap_s)}{resubmitted}."
