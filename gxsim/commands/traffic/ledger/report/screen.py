"""The report of ``gxsim ledger``: stalls, write latency and capacity of each Fabric channel."""

import math
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, Elapsed, WriteLoad
from gxsim.analysis.failures.outage.impact import Impact, worst_verdict
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.traffic_problems import format_rate
from gxsim.commands.traffic.ledger.fixes import CALIBRATION, find_channel_failure, find_projection, identify_impact
from gxsim.commands.traffic.ledger.ledger import LedgerAnswer
from gxsim.fabric.backlog import STALLED, Pause
from gxsim.fabric.caliper_fit import CAPACITY, MANY_FAILED, CaliperFit
from gxsim.fabric.capacity import PROJECTOR, SUBMITTER
from gxsim.fabric.capacity_tables import LEDGER_LIMIT, LedgerLimitRow
from gxsim.fabric.inputs import LEDGER_INPUTS
from gxsim.fabric.interruptions import LedgerInterruption, Stage, find_elections, find_interruptions, list_leaders
from gxsim.fabric.series import LedgerSeries
from gxsim.fabric.tables import LEDGER_LATENCY, get_channel_row
from gxsim.model.base.notes import ABOUT_DELAYS, ABOUT_SERVICES
from gxsim.model.spec.ledger import GATEWAY
from gxsim.model.spec.model import Model
from gxsim.report.common.answer import Answer, Detail, Essential, verdict_tone
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.common.faults import describe_faults
from gxsim.report.common.ranges import request_range_grids
from gxsim.report.failures.effects import NAMES, describe_effect
from gxsim.report.sections.channel_grids import (
    channel_grids,
    format_known_rate,
    format_latency_range,
    latency_caveats,
    rate_range,
    saturation_grid,
)
from gxsim.report.text.formatting import approximate_duration, counted, duration, listed, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, as_sentence, gxsim_command, join_sentences

TIMED_EFFECTS = (Effect.DOWN, Effect.AT_RISK, Effect.STALLS, Effect.PROJECTION_LAGS)  # reported by their duration
MAX_PLAUSIBLE_SCALE = 5.0  # beyond this factor, the Model probably describes other peers or transactions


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
            *(fit_grids(fit) if fit else ()),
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
        return describe_fit(result.fit)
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
    conflicts = list(fit_conflicts(fit, get_channel_row(LEDGER_LIMIT, result.result.tables, fit.channel)))
    outcome = "the Model contradicts the benchmark" if conflicts else "calibrated for this run only"
    measured = [describe_fit(fit)] if result.impacts else []  # otherwise it is the headline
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
        yield from list_fit_assumptions(result.result.case.model)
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
        yield from list_fit_doubts(result.fit, run.case.model)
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


def describe_fit(fit: CaliperFit) -> str:
    """Say which round was used and what it shows."""
    bound = "at least " if fit.costs.is_lower_bound else ""
    measured = fit.used.round
    return f"Round {measured.name!r} shows that the peers of {fit.channel} commit {bound}{format_rate(measured.rate)}."


def fit_conflicts(fit: CaliperFit, limit: LedgerLimitRow) -> Iterator[str]:
    """Yield what keeps the simulated channel, with its capacity *limit*, below the measured rate."""
    measured = format_rate(fit.used.round.rate)
    for conflict in fit.costs.contradictions:
        yield f"The measured {measured} contradicts {conflict.field}, which allows {format_rate(conflict.limit.rate)}."
    if limit.low_per_s < 0.95 * fit.used.round.rate and limit.low_limit in (SUBMITTER, PROJECTOR):
        yield f"The Model's {limit.low_limit} allows only {format_rate(limit.low_per_s)}; Caliper bypasses it."


def list_fit_doubts(fit: CaliperFit, model: Model) -> Iterator[str]:
    """Yield reasons to doubt the fit, the most specific first."""
    measured, scale = fit.used.round, fit.costs.scale
    ledger = next(ledger for ledger in model.ledgers if ledger.name == fit.channel)
    if fit.doubt:
        yield Sentence("This round would be skipped without ", Option("--round"), f": {fit.doubt}.")
    if measured.config.channel not in ("", fit.channel):
        yield f"The benchmark config names channel {measured.config.channel}."
    if fit.used.shows == CAPACITY and measured.failed > MANY_FAILED * measured.succeeded:
        yield "Capacity is higher if the failed transactions were in blocks too."
    contradicted = {conflict.field for conflict in fit.costs.contradictions}
    if scale and ledger.costs.commit_s is not None and "costs.commit" not in contradicted:
        yield "costs.commit is set and was not scaled; remove it to fit all costs."
    elif scale and not 1 / MAX_PLAUSIBLE_SCALE < scale[1] < MAX_PLAUSIBLE_SCALE:
        yield "The fitted costs are far from published ones; check CPUs, keysWritten and costs.transaction."
    if fit.report.config_problem:
        yield f"The benchmark config could not be read ({fit.report.config_problem})."


def list_fit_assumptions(model: Model) -> Iterator[str]:
    """Yield what every fit assumes."""
    yield "The benchmark matches the Model's peers, blocks and transactions."
    if len(model.ledgers) > 1:
        yield "Other channels ran at their mean rates during the benchmark."


def fit_grids(fit: CaliperFit) -> list[Grid]:
    """Tabulate the round that was used, and why each of the others was not."""
    measured, other_limit = fit.used.round, fit.costs.limited_by
    values = {
        "report": fit.report.file,
        "round": f"{measured.number} ({measured.name})",
        "failed transactions": f"{measured.failed:,} of {measured.failed + measured.succeeded:,}",
        "mean latency": duration(measured.mean_latency_s),
        "shows": f"{fit.used.shows}: {fit.used.evidence}",
        "also limited by": other_limit.stage if other_limit else "",
        "costs.scale": str(list(fit.costs.scale)) if fit.costs.scale else "unchanged",
    }
    facts = tuple(row(name, value) for name, value in values.items() if value)
    _, rounds = fit.tables
    return [
        Grid(name="ledger_fit", title="Calibration", columns=(Heading("Item"), Heading("Value")), rows=facts),
        draw_table(
            rounds,
            "Caliper rounds",
            "number",
            "round",
            ("sent_per_s", lambda round_: format_known_rate(round_.sent_per_s)),
            ("succeeded_per_s", lambda round_: format_known_rate(round_.succeeded_per_s)),
            "shows",
            (
                "reason",
                lambda round_: Cell(f"used: {round_.reason}", "good") if round_.used else f"skipped: {round_.reason}",
            ),
            legend=Sentence("Select another with ", Option("--round"), "."),
        ),
    ]
