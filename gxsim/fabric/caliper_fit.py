"""Classify the rounds of a Caliper report, and fit a channel's ``costs.scale`` to one of them.

The report is assumed to be measured on the channel as the Model describes it, without faults and with other channels at
their mean rates. Only throughput is fitted, not latency.
"""

import math
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_FLOOR, Context
from functools import partial
from typing import Annotated, Any

from gxsim.errors import Argument, ScenarioError
from gxsim.fabric.caliper import LATENCY_STEP_S, RATE_STEP, CaliperReport, CaliperRound
from gxsim.fabric.capacity import (
    COMMIT,
    StageLimit,
    bisect_highest,
    commit_latency_s,
    cost_range,
    stage_limits,
    with_cost_scale,
    without_faults,
)
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import speed_at
from gxsim.fabric.sharing import share_peer_resources
from gxsim.fabric.tables import LedgerChannelRow
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.ledger import GATEWAY
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import write_rate
from gxsim.util.units import human_duration, listed

# What a round measures.
CAPACITY, LOWER_BOUND, QUERY, NOTHING = "capacity", "lower bound", "query", "nothing"
# These controllers wait for completions or slow down (packages/caliper-core/lib/worker/rate-control).
CLOSED_LOOP = ("fixed-load", "fixed-backlog", "fixed-feedback-rate", "maximum-rate")
CLIENT_OVERHEAD_S = 0.3  # assumed latency that a busy worker and the chaincode can add without queueing
MAX_OVERRUN_SHARE = 0.02  # assumed fraction of the sending time; a round that ends within it has kept up
MANY_FAILED = 0.05  # assumed fraction of a round's transactions
RATE_TOLERANCE = 1.05  # rates within this factor count as equal
MIN_SIZE_IN_NAME = 10  # a smaller number in a round's name is assumed to be a sequence number
MIN_SCALE, MAX_SCALE = 0.01, 10_000.0  # the limits of costs.scale
# Stages that Caliper's transactions pass, besides validation and commit. They bypass outbox, submitter and projector.
CALIPER_STAGES = (GATEWAY, "endorsement", "ordering", "consensus")
_READS = re.compile(r"quer(y\w*|ies)|read(s|all\w*|asset\w*)?|get|list|search|find|fetch|lookup|retrieve|history")
_WRITES = re.compile(r"create|update|delete|put|set|add|insert|transfer|mint|open|init|register|issue|change|modify")


class LedgerFitRow(LedgerChannelRow, frozen=True):
    """With `--fit`: the Caliper round that was used, and the peer costs fitted to it."""

    report: Annotated[str, "Report file"]
    round: Annotated[str, "Name of the round"]
    measured_per_s: Annotated[float, "Successful transactions per second"]
    lower_bound: Annotated[bool, "Whether the peers may commit more, so that capacity remains a range"]
    limited_by: Annotated[str, "Another stage that allows about the measured rate; empty: none"]
    scale_low: Annotated[float | None, "The first value for costs.scale; empty: the round changes nothing"]
    scale_high: Annotated[float | None, "The second value for costs.scale"]
    contradicts: Annotated[str, "Fields of the Model that rule out the measured rate; empty: none"]
    remedy: Annotated[str, "What to set instead"]


LEDGER_FIT = TableSchema.of(LedgerFitRow, "ledger_fit", given_by=("gxsim ledger",))


class CaliperRoundRow(Row, frozen=True):
    """With `--fit`: each round of the Caliper report, and whether and why it was used."""

    number: Annotated[int, "Position in the report, from 1", "#"]
    round: Annotated[str, "Name of the round", "Round"]
    line: Annotated[int, "Line in the report"]
    succeeded: Annotated[int, "Successful transactions"]
    failed: Annotated[int, "Failed transactions", "Failed"]
    sent_per_s: Annotated[float | None, "Caliper's Send Rate", "Sent"]
    throughput_per_s: Annotated[
        float | None, "Caliper's Throughput, which counts failed transactions from version 0.4 on"
    ]
    succeeded_per_s: Annotated[float | None, "Successful transactions", "Succeeded"]
    latency_s: Annotated[float | None, "Their mean latency", "Latency"]
    controller: Annotated[str, "Its rate controller; empty: the report does not say"]
    shows: Annotated[str, "What the round measures: capacity, lower bound, query or nothing", "Shows"]
    evidence: Annotated[str, "Evidence for that"]
    used: Annotated[bool, "Whether the costs are fitted to it"]
    reason: Annotated[str, "Why the round was used or skipped", "Reason"]


LEDGER_FIT_ROUNDS = TableSchema.of(CaliperRoundRow, "ledger_fit_rounds", given_by=("gxsim ledger",))


@dataclass(frozen=True, slots=True)
class RoundAssessment:
    """What a ``round`` measures (capacity, a lower bound, a query or nothing), with the ``evidence``."""

    round: CaliperRound
    shows: str
    evidence: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Contradiction:
    """A Model ``field`` that implies a ``limit`` below the measured rate, with the fix."""

    field: str
    limit: StageLimit
    remedy: str


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerCosts:
    """The fitted range for ``costs.scale``, or None if the channel's current range already covers the measured rate.

    ``limited_by`` is another stage whose limit is close to the measured rate.
    """

    scale: tuple[float, float] | None
    is_lower_bound: bool
    limited_by: StageLimit | None
    contradictions: tuple[Contradiction, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class CaliperFit:
    """The assessment of every round in a ``report``, the round ``used`` with the ``reason``, and the fitted ``costs``.

    ``doubt`` says why that round would have been skipped if the user had not selected it.
    """

    report: CaliperReport
    channel: str
    readings: tuple[RoundAssessment, ...]
    used: RoundAssessment
    reason: str
    doubt: str
    costs: PeerCosts

    @property
    def tables(self) -> tuple[Table[LedgerFitRow], Table[CaliperRoundRow]]:
        """The tables ``ledger_fit`` and ``ledger_fit_rounds``."""
        costs = self.costs
        low, high = costs.scale or (None, None)
        row = LedgerFitRow(
            channel=self.channel,
            report=self.report.file,
            round=self.used.round.name,
            measured_per_s=self.used.round.rate,
            lower_bound=costs.is_lower_bound,
            limited_by=costs.limited_by.stage if costs.limited_by else "",
            scale_low=low,
            scale_high=high,
            contradicts="; ".join(contradiction.field for contradiction in costs.contradictions),
            remedy="; ".join(contradiction.remedy for contradiction in costs.contradictions),
        )
        return LEDGER_FIT.build([row]), LEDGER_FIT_ROUNDS.build(map(self._row, self.readings))

    def _row(self, reading: RoundAssessment) -> CaliperRoundRow:
        """Build the ``ledger_fit_rounds`` row for the round that *reading* assesses."""
        round_ = reading.round
        return CaliperRoundRow(
            number=round_.number,
            round=round_.name,
            line=round_.line,
            succeeded=round_.succeeded,
            failed=round_.failed,
            sent_per_s=round_.send_rate,
            throughput_per_s=round_.throughput,
            succeeded_per_s=None if round_.throughput is None else round_.rate,
            latency_s=round_.mean_latency_s,
            controller=round_.config.controller,
            shows=reading.shows,
            evidence=reading.evidence,
            used=reading is self.used,
            reason=self._reason(reading),
        )

    def _reason(self, reading: RoundAssessment) -> str:
        """Explain why the round of *reading* was used or skipped."""
        if reading is self.used:
            return self.reason
        if reading.shows in (QUERY, NOTHING):
            return reading.evidence
        if reading.round.rate < self.used.round.rate:
            return "its throughput was lower"
        return "another round was used" if reading.shows == CAPACITY else "it was not at capacity"


def fit_report(
    report: CaliperReport, channels: Sequence[Channel], model: Model, *, round_name: str = "", channel_name: str = ""
) -> CaliperFit:
    """Fit the peer costs of one of *channels* to *report*.

    *round_name* and *channel_name* override the automatic choice.

    *channels* are those of *model*, before ``share_peer_resources``. Raises ScenarioError for an unknown round or
    channel, or if no round commits transactions.
    """
    selected = _select_rounds(report, round_name)
    names = [channel.ledger.name for channel in channels]
    name = _select_channel(selected, names, channel_name)
    peers = _ScaledChannel(tuple(map(without_faults, channels)), names.index(name), model)
    others = set(names) - {name}
    readings = [_assess_round(round_, peers.channel(1.0), others) for round_ in report.rounds]
    candidates = [reading for reading in readings if reading.round in selected]
    doubts: dict[int, str] = {}
    if round_name and not any(reading.shows in (CAPACITY, LOWER_BOUND) for reading in candidates):
        doubts = {reading.round.number: reading.evidence for reading in candidates if reading.round.rate}
        candidates = [
            _assess_load(reading.round, peers.channel(1.0)) if reading.round.rate else reading for reading in candidates
        ]
    used, reason = _choose_round(report.file, candidates, is_chosen=bool(round_name))
    readings[used.round.number - 1] = used
    return CaliperFit(
        report=report,
        channel=name,
        readings=tuple(readings),
        used=used,
        reason=reason,
        doubt=doubts.get(used.round.number, ""),
        costs=_fit_peer_costs(peers, used, f"{report.file}:{used.round.line}"),
    )


# ---- selecting a round and a channel --------------------------------------------------------------------------------


def _select_rounds(report: CaliperReport, name: str) -> list[CaliperRound]:
    """Return the rounds called *name*, or else the one with that number. An empty name selects all rounds."""
    rounds = [round_ for round_ in report.rounds if name in ("", round_.name)]
    rounds = rounds or [round_ for round_ in report.rounds if name == str(round_.number)]
    if not rounds:
        known = list(dict.fromkeys(round_.name for round_ in report.rounds))
        raise ScenarioError(Argument("fit_round"), f"{report.file} has no round {name!r}; {suggest_name(name, known)}")
    return rounds


def _select_channel(rounds: Sequence[CaliperRound], names: Sequence[str], requested: str) -> str:
    """Return the measured channel: *requested*, the one that *rounds* name, or the only one in *names*.

    Raises ScenarioError if it is unknown or ambiguous.
    """
    if requested and requested not in names:
        raise ScenarioError(
            Argument("fit_channel"), f"there is no channel {requested!r}; {suggest_name(requested, names)}"
        )
    in_report = [name for name in names if any(round_.config.channel == name for round_ in rounds)]
    choices = [requested] if requested else in_report or names
    if len(choices) > 1:
        problem = f"the {'report' if in_report else 'model'} has the channels {listed(choices, len(choices))}"
        raise ScenarioError(
            Argument("fit"), f"{problem}; select the measured one: ", Argument("fit_channel", choices[0])
        )
    return choices[0]


def _choose_round(file: str, readings: Sequence[RoundAssessment], *, is_chosen: bool) -> tuple[RoundAssessment, str]:
    """Choose the fastest round at capacity, or else the fastest that writes, and return it with the reason.

    Throughput falls above capacity, so a round with the same workload that sent less but committed more takes
    precedence. *is_chosen* means that the user selected the rounds.
    """
    writing = [reading for reading in readings if reading.shows in (CAPACITY, LOWER_BOUND)]
    if not writing:
        why = listed([f"{reading.round.name!r} ({reading.evidence})" for reading in readings])
        advice = ("; if a round does write, select it: ", Argument("fit_round", "NAME"))
        problem = f"expected a round that commits transactions, got {why}"
        raise ScenarioError(file, problem, *(advice if any(reading.round.rate for reading in readings) else ()))
    at_capacity = [reading for reading in writing if reading.shows == CAPACITY]
    best = max(at_capacity or writing, key=lambda reading: reading.round.rate)
    sent = best.round.send_rate or 0.0
    slower = (
        reading
        for reading in writing
        if RATE_TOLERANCE * reading.round.rate < sent and _workload_key(reading.round) == _workload_key(best.round)
    )
    peak = max(slower, key=lambda reading: reading.round.rate, default=best)
    if at_capacity and peak.round.rate > best.round.rate:
        evidence = f"round {best.round.number} sent more and committed less"
        return RoundAssessment(peak.round, CAPACITY, evidence), "it has the highest rate before the channel fell behind"
    if len(at_capacity or writing) == 1:
        only = "it is the only round " + ("that writes" if len(writing) == 1 else "at capacity")
        return best, "it was selected with --round" if is_chosen and len(writing) == 1 else only
    return best, "it has the highest rate of the rounds " + ("at capacity" if at_capacity else "that write")


def _workload_key(round_: CaliperRound) -> object:
    """Return a key shared by rounds that differ only in load: module and arguments, or else sizes in the name."""
    if any(round_.config.workloads):
        return round_.config.workloads, round_.config.arguments
    numbers = re.finditer(r"(\d{1,9})[ _-]?([kmg]i?b?\b|b\b|bytes?|keys?|assets?)?", round_.name, re.IGNORECASE)
    return [
        number[0]
        for number in numbers
        if number[2]
        or not (int(number[1]) < MIN_SIZE_IN_NAME or math.isclose(int(number[1]), round_.send_rate or 0, rel_tol=0.2))
    ]


# ---- assessing one round --------------------------------------------------------------------------------------------


def _assess_round(round_: CaliperRound, channel: Channel, other_channels: set[str]) -> RoundAssessment:
    """Decide whether *round_* measures the capacity of *channel*, a lower bound, queries or nothing."""
    if not round_.succeeded:
        return RoundAssessment(round_, NOTHING, "no transaction succeeded")
    if not round_.rate:
        return RoundAssessment(round_, NOTHING, "it has no Throughput")
    if round_.config.channel in other_channels:
        return RoundAssessment(round_, NOTHING, f"its config names the channel {round_.config.channel}")
    evidence = _find_query_evidence(round_, channel)
    return RoundAssessment(round_, QUERY, evidence) if evidence else _assess_load(round_, channel)


def _find_query_evidence(round_: CaliperRound, channel: Channel) -> str:
    """Return the evidence that *round_* only runs queries, or an empty string if it writes."""
    config, ledger = round_.config, channel.ledger
    if config.is_read_only:
        return "its config has readOnly: true"
    by_name = ((name, _is_query_name(name)) for name in (round_.name, *config.workloads) if config.is_read_only is None)
    name, reads = next(((name, reads) for name, reads in by_name if reads is not None), ("", config.is_read_only))
    if reads:
        return "its name is that of a query" if name == round_.name else f"its workload {name} has the name of a query"
    # At an even rate, a transaction waits for half of its block's fill time. Bursts may halve that again.
    min_latency_s = (
        _block_fill_s(channel, max(round_.send_rate or 0.0, round_.throughput or 0.0)) / 4 + ledger.costs.write_s
    )
    if round_.mean_latency_s is not None and round_.mean_latency_s + LATENCY_STEP_S / 2 < min_latency_s:
        blocks = f"batchTimeout {human_duration(ledger.batch_timeout_s)} and blocks of {channel.full_block:,}"
        return f"its latency of {human_duration(round_.mean_latency_s)} is too short for {blocks}"
    if reads is None and round_.min_latency_s is not None and round_.min_latency_s < LATENCY_STEP_S:
        return f"its minimum latency, under {human_duration(LATENCY_STEP_S)}, is too short for a block"
    return ""


def _is_query_name(name: str) -> bool | None:
    """Return True if *name* suggests a query, False for a write, and None if it is unclear.

    Fabric's gateway calls these evaluate and submit.
    """
    words = _words(name)
    if {"evaluate", "readonly"} & set(words):
        return True
    if {"submit", "invoke", "write", "writes"} & set(words):
        return False
    verbs = (word for word in words if _READS.fullmatch(word) or _WRITES.fullmatch(word))
    return next((bool(_READS.fullmatch(word)) for word in verbs), None)


def _words(name: str) -> list[str]:
    """Split *name* into lowercase words, also at camelCase boundaries."""
    return re.findall(r"[^\W\d_]+", re.sub("(?<=[a-z])(?=[A-Z])", " ", name).lower())


def _block_fill_s(channel: Channel, rate: float) -> float:
    """Return how long the first transaction of a block waits until the block is cut, at *rate* per second."""
    return min(channel.ledger.batch_timeout_s, (channel.full_block - 1) / rate)


def _assess_load(round_: CaliperRound, channel: Channel) -> RoundAssessment:
    """Decide whether a writing round saturated *channel* or only gives a lower bound.

    Without queueing, a transaction waits until its block is cut, and at most as long again for a peer that keeps up.
    """
    config, fill_s = round_.config, _block_fill_s(channel, round_.rate)
    overhead_s = CLIENT_OVERHEAD_S + commit_latency_s(channel, speed_at(channel, 0.0), 1)
    latency_s, sent = round_.mean_latency_s or 0.0, round_.send_rate or math.inf
    if _has_fallen_behind(round_, channel.ledger.batch_timeout_s + fill_s + overhead_s):
        return RoundAssessment(round_, CAPACITY, "the channel fell behind the send rate")
    has_queue = latency_s > 2 * fill_s + overhead_s and round_.rate * latency_s > channel.full_block
    has_failures = round_.failed > MANY_FAILED * (round_.succeeded + round_.failed)
    is_held_back = config.rate is not None and config.rate > RATE_TOLERANCE * sent
    is_open_loop = config.controller in ("fixed-rate", "linear-rate") and not is_held_back
    # Without a named controller the rate may have been fixed, so require an extra batch timeout as evidence.
    is_certain = bool(config.controller) or latency_s > 2 * fill_s + overhead_s + channel.ledger.batch_timeout_s
    if has_queue and (has_failures or (is_certain and not is_open_loop)):
        return RoundAssessment(
            round_, CAPACITY, f"its latency of {human_duration(latency_s)} shows that blocks waited in a queue"
        )
    if has_failures:
        evidence = "the report does not say whether its transactions failed because of the load"
    elif config.controller in CLOSED_LOOP:
        evidence = f"{config.controller} had too few transactions in flight to form a queue"
    elif is_held_back:
        evidence = f"Caliper's workers did not reach their {config.rate:,g}/s, and no queue formed"
    elif has_queue and not config.controller:
        evidence = "the channel kept up, and only report.html says whether the rate was fixed"
    elif sent > RATE_TOLERANCE * round_.rate:
        evidence = "only the wait for its last transactions keeps it below the send rate"
    else:
        evidence = "the channel kept up with the send rate"
    return RoundAssessment(round_, LOWER_BOUND, evidence)


def _has_fallen_behind(round_: CaliperRound, idle_s: float) -> bool:
    """Return True if *round_* ended more than *idle_s*, the latency of an idle channel, after its last send.

    Send Rate covers the sending time, and Throughput the time until the last response. A backlog raises the mean
    latency to half of the difference, which a few timeouts do not.
    """
    if not round_.send_rate or not round_.throughput:
        return False
    sending_s = (round_.succeeded + round_.failed) / max(round_.send_rate - RATE_STEP / 2, RATE_STEP / 2)
    after_s = round_.counted / (round_.throughput + RATE_STEP / 2) - sending_s
    longest_s = after_s if round_.failed else min(after_s, round_.max_latency_s or after_s)
    is_backlog = round_.mean_latency_s is None or round_.mean_latency_s > longest_s / 8
    return after_s > idle_s + MAX_OVERRUN_SHARE * sending_s and is_backlog


# ---- fitting the scale ----------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class _ScaledChannel:
    """Evaluates the measured channel, ``channels[index]``, for any scale of peer costs."""

    channels: tuple[Channel, ...]
    index: int
    model: Model

    def with_change(self, change: Callable[[Channel], Channel]) -> _ScaledChannel:
        """Return a copy with *change* applied to the measured channel."""
        channels = tuple(change(channel) if i == self.index else channel for i, channel in enumerate(self.channels))
        return replace(self, channels=channels)

    def with_ledger_fields(self, **fields: Any) -> _ScaledChannel:
        """Return a copy with these *fields* set on the measured channel's ledger."""
        return self.with_change(lambda channel: replace(channel, ledger=replace(channel.ledger, **fields)))

    def channel(self, scale: float) -> Channel:
        """Return the measured channel at this cost *scale*, as seen by Caliper's workers, which never wait."""
        channels = (
            self.with_ledger_fields(waits_for_commit=False).with_change(partial(with_cost_scale, scale=scale)).channels
        )
        return share_peer_resources(channels, [write_rate(self.model, channel.ledger) for channel in channels])[
            self.index
        ]

    def limit(self, stage: str, scale: float) -> StageLimit:
        """Return the limit of *stage* at this cost *scale*. A stage that does not apply has an infinite rate."""
        unlimited = StageLimit(stage=stage, rate=math.inf, kind=stage, cause="")
        return next((limit for limit in stage_limits(self.channel(scale)) if limit.stage == stage), unlimited)

    def max_scale_for(self, stage: str, rate: float, max_scale: float = MAX_SCALE) -> float:
        """Return the highest cost scale, up to *max_scale*, at which *stage* sustains *rate*."""
        if self.limit(stage, max_scale).rate >= rate:
            return max_scale
        return bisect_highest(lambda scale: self.limit(stage, scale).rate >= rate, MIN_SCALE, max_scale)


def _fit_peer_costs(peers: _ScaledChannel, used: RoundAssessment, source: str) -> PeerCosts:
    """Fit the highest peer costs at which the channel sustains the rate of the round *used*.

    For a lower bound, the range also includes faster peers. *source* is the round's file and line, for errors.
    """
    rate, ledger = used.round.rate, peers.channels[peers.index].ledger
    published = cost_range(peers.with_ledger_fields(costs=replace(ledger.costs, scale=None)).channels[peers.index])
    _, spread = published.slowest.ledger.costs.scale or (1.0, 1.0)
    fastest = 1 / spread
    peers, contradictions = _drop_contradicted_costs(peers, rate, source)
    highest = by_peers = peers.max_scale_for(COMMIT, rate)
    if used.shows == CAPACITY and by_peers == MAX_SCALE:
        raise ScenarioError(
            source, f"Throughput: no costs of the peers of {ledger.name} explain as little as {rate:.3g}/s"
        )
    limited_by = None
    for stage in CALIPER_STAGES:
        at_fit, likely, at_best = (peers.limit(stage, min(by_peers, scale)) for scale in (by_peers, 1.0, fastest))
        bypasses_gateway = (
            stage == GATEWAY and used.shows == CAPACITY and _exceeds_gateway(used.round, peers.channel(1.0))
        )
        if RATE_TOLERANCE * at_best.rate < rate or (
            bypasses_gateway and at_fit.rate < rate < likely.rate / RATE_TOLERANCE
        ):
            contradictions.append(_build_contradiction(peers, at_fit, rate, by_peers))
            continue
        by_stage = peers.max_scale_for(stage, min(rate, at_best.rate), by_peers)
        highest = min(highest, by_stage)
        if likely.rate <= RATE_TOLERANCE * rate and (stage != "endorsement" or ledger.costs.endorse_servers):
            limited_by = limited_by or peers.limit(stage, min(by_stage, 1.0))
    highest, is_lower_bound = _rounded_down(highest, 5), used.shows == LOWER_BOUND or limited_by is not None
    low, high = ledger.costs.scale or (fastest, spread)
    scale: tuple[float, float] | None = (highest, highest)
    if is_lower_bound:
        scale = None if highest >= high else (_rounded_down(min(low, highest / spread), 3), highest)
    return PeerCosts(
        scale=scale, is_lower_bound=is_lower_bound, limited_by=limited_by, contradictions=tuple(contradictions)
    )


def _drop_contradicted_costs(
    peers: _ScaledChannel, rate: float, source: str
) -> tuple[_ScaledChannel, list[Contradiction]]:
    """Unset the configured costs that keep *peers* from committing *rate* transactions per second at any scale.

    Return the channel without those costs, and a Contradiction for each. Raises ScenarioError, attributed to *source*,
    if that is not enough.
    """
    ledger = peers.channels[peers.index].ledger
    configured = tuple(name for name in ("commit_s", "block_s") if getattr(ledger.costs, name) is not None)
    for fields in ((), *((name,) for name in configured), configured):  # as few as possible
        absent: dict[str, Any] = dict.fromkeys(fields)
        relaxed = peers.with_ledger_fields(costs=replace(ledger.costs, **absent))
        if relaxed.limit(COMMIT, MIN_SCALE).rate >= rate:
            limit, names = peers.limit(COMMIT, MIN_SCALE), [f"costs.{name.removesuffix('_s')}" for name in fields]
            return relaxed, [Contradiction(field=name, limit=limit, remedy=f"remove {name}") for name in names]
    best = relaxed.limit(COMMIT, MIN_SCALE)
    raise ScenarioError(
        source,
        f"Throughput: expected at most {best.rate:,.0f}/s, which the peers of {ledger.name} commit at "
        f"{MIN_SCALE:.0%} of the published costs ({best.cause}), got {rate:,.0f}/s; "
        "is the round a query, or was it measured on another network?",
    )


def _exceeds_gateway(round_: CaliperRound, channel: Channel) -> bool:
    """Return True if, by Little's law, *round_* had more transactions in flight than the gateway allows."""
    return round_.rate * (round_.mean_latency_s or 0.0) > RATE_TOLERANCE * channel.gateway_limit


def _build_contradiction(peers: _ScaledChannel, limit: StageLimit, rate: float, scale: float) -> Contradiction:
    """Return the Model field behind *limit*, with a fix that would allow *rate* at this cost *scale*."""
    if limit.stage == GATEWAY:

        def is_too_low(gateway_limit: float) -> bool:
            return peers.with_ledger_fields(gateway_limit=int(gateway_limit)).limit(GATEWAY, scale).rate < rate

        min_limit = math.floor(bisect_highest(is_too_low, 1, 1e7) + 1.01)
        remedy = f"set gatewayLimit to at least {min_limit} as on your peers, or to 0 if clients use no gateway"
        return Contradiction(field="gatewayLimit", limit=limit, remedy=remedy)
    if limit.stage == "ordering":
        remedy = f"set costs.order: {_rounded_down(1000 / rate, 2):g}ms or less"
        return Contradiction(field="costs.order", limit=limit, remedy=remedy)
    if limit.stage == "consensus":
        remedy = "set maxMessageCount, preferredMax, maxInflightBlocks and costs.write to match your orderers"
        return Contradiction(field="the orderers' blocks", limit=limit, remedy=remedy)
    servers = math.ceil((peers.channel(scale).ledger.costs.endorse_servers or 1) * rate / limit.rate)
    remedy = f"set costs.endorseServers: {servers} or more, or a shorter costs.endorse"
    return Contradiction(field="costs.endorseServers", limit=limit, remedy=remedy)


def _rounded_down(value: float, digits: int) -> float:
    """Round *value* down to *digits* significant digits, so that the printed value reproduces the result in a Model."""
    return float(Context(prec=digits, rounding=ROUND_FLOOR).create_decimal(repr(value)))
