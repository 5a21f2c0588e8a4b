"""What the rounds of a user's Caliper report say of a channel, and the ``costs.scale`` that follows from one."""

import math
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_FLOOR, Context
from functools import partial
from typing import Any

from gxsim.errors import Argument, ScenarioError
from gxsim.fabric.caliper import LATENCY_STEP_S, RATE_STEP, CaliperReport, Round
from gxsim.fabric.capacity import COMMIT, HALVINGS, Limit, commit_latency_s, limits, scaled, without_faults
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import pace_at
from gxsim.fabric.ranges import cost_range
from gxsim.fabric.sharing import sharing_peers
from gxsim.fabric.tables import CHANNEL
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.ledger import GATEWAY
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import write_rate
from gxsim.util.units import human_duration, listed

# What a round says of the channel.
CAPACITY, LOWER_BOUND, QUERY, NOTHING = "capacity", "lower bound", "query", "nothing"
# They send a transaction when another is done, or slow down (packages/caliper-core/lib/worker/rate-control).
CLOSED_LOOP = ("fixed-load", "fixed-backlog", "fixed-feedback-rate", "maximum-rate")
CLIENT_S = 0.3  # chosen: what a busy worker and the chaincode may add to a latency without any queue
BEHIND = 0.02  # chosen: of the time of sending; a round that ends later by less has kept up
MANY_FAILED = 0.05  # chosen: of the transactions of a round
NEAR = 1.05  # chosen: rates within this factor are the same one
LEAST_SIZE = 10  # chosen: a smaller number in the name of a round counts rounds
LEAST_SCALE, MOST_SCALE = 0.01, 10_000.0  # chosen; the bound of costs.scale
# The stages beside validation and commit that Caliper's transactions pass; outbox, submitter and projector they do not.
PASSED = (GATEWAY, "endorsement", "ordering", "consensus")
_READS = re.compile(r"quer(y\w*|ies)|read(s|all\w*|asset\w*)?|get|list|search|find|fetch|lookup|retrieve|history")
_WRITES = re.compile(r"create|update|delete|put|set|add|insert|transfer|mint|open|init|register|issue|change|modify")

LEDGER_FIT = TableSchema(
    "ledger_fit",
    "With `--fit`: the Caliper round that was used, and the peer costs fitted to it",
    (
        CHANNEL,
        Column("report", str, "Report file"),
        Column("round", str, "Name of the round"),
        Column("measured_per_s", float, "Successful transactions per second"),
        Column("lower_bound", bool, "Whether the peers may commit more, so that capacity remains a range"),
        Column("limited_by", str, "Another stage that allows about the measured rate; empty: none"),
        Column("scale_low", float, "The first value for costs.scale; empty: the round changes nothing"),
        Column("scale_high", float, "The second value for costs.scale"),
        Column("contradicts", str, "Fields of the Model that rule out the measured rate; empty: none"),
        Column("remedy", str, "What to set instead"),
    ),
    given_by=("gxsim ledger",),
)
LEDGER_FIT_ROUNDS = TableSchema(
    "ledger_fit_rounds",
    "With `--fit`: each round of the Caliper report, and whether and why it was used",
    (
        Column("number", int, "Position in the report, from 1", "#"),
        Column("round", str, "Name of the round", "Round"),
        Column("line", int, "Line in the report"),
        Column("succeeded", int, "Successful transactions"),
        Column("failed", int, "Failed transactions", "Failed"),
        Column("sent_per_s", float, "Caliper's Send Rate", "Sent"),
        Column("throughput_per_s", float, "Caliper's Throughput, which counts failed transactions from version 0.4 on"),
        Column("succeeded_per_s", float, "Successful transactions", "Succeeded"),
        Column("latency_s", float, "Their mean latency", "Latency"),
        Column("controller", str, "Its rate controller; empty: the report does not say"),
        Column("shows", str, "What the round measures: capacity, lower bound, query or nothing", "Shows"),
        Column("evidence", str, "Evidence for that"),
        Column("used", bool, "Whether the costs are fitted to it"),
        Column("reason", str, "Why the round was used or skipped", "Reason"),
    ),
    given_by=("gxsim ledger",),
)


@dataclass(frozen=True, slots=True)
class Reading:
    """What a ``round`` ``shows`` of a channel, and the ``evidence`` for that."""

    round: Round
    shows: str
    evidence: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Contradiction:
    """A ``field`` of the model, whose ``limit`` is below the measured rate, and what to state."""

    field: str
    limit: Limit
    remedy: str


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerCosts:
    """The ``scale`` that follows from a round; None where that is within what the channel carries already.

    ``limited_by`` is another stage that allows about the measured rate.
    """

    scale: tuple[float, float] | None
    is_lower_bound: bool
    limited_by: Limit | None
    contradictions: tuple[Contradiction, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Fit:
    """The ``readings`` of all rounds of a ``report``, the one ``used`` and the ``reason``, and the ``costs`` by it.

    ``doubt`` is why that round would have been left out, had the user not chosen it.
    """

    report: CaliperReport
    channel: str
    readings: tuple[Reading, ...]
    used: Reading
    reason: str
    doubt: str
    costs: PeerCosts

    @property
    def tables(self) -> tuple[Table, Table]:
        """``ledger_fit`` and ``ledger_fit_rounds``."""
        costs = self.costs
        low, high = costs.scale or (None, None)
        row = {
            "channel": self.channel,
            "report": self.report.file,
            "round": self.used.round.name,
            "measured_per_s": self.used.round.rate,
            "lower_bound": costs.is_lower_bound,
            "limited_by": costs.limited_by.stage if costs.limited_by else "",
            "scale_low": low,
            "scale_high": high,
            "contradicts": "; ".join(one.field for one in costs.contradictions),
            "remedy": "; ".join(one.remedy for one in costs.contradictions),
        }
        return LEDGER_FIT.table([row]), LEDGER_FIT_ROUNDS.table(map(self._row, self.readings))

    def _row(self, reading: Reading) -> dict[str, Any]:
        one = reading.round
        return {
            "number": one.number,
            "round": one.name,
            "line": one.line,
            "succeeded": one.succeeded,
            "failed": one.failed,
            "sent_per_s": one.send_rate,
            "throughput_per_s": one.throughput,
            "succeeded_per_s": None if one.throughput is None else one.rate,
            "latency_s": one.mean_latency_s,
            "controller": one.config.controller,
            "shows": reading.shows,
            "evidence": reading.evidence,
            "used": reading is self.used,
            "reason": self._reason(reading),
        }

    def _reason(self, reading: Reading) -> str:
        if reading is self.used:
            return self.reason
        if reading.shows in (QUERY, NOTHING):
            return reading.evidence
        if reading.round.rate < self.used.round.rate:
            return "its throughput was lower"
        return "another round was used" if reading.shows == CAPACITY else "it was not at capacity"


def fit_report(
    report: CaliperReport, channels: Sequence[Channel], model: Model, *, round_name: str = "", channel_name: str = ""
) -> Fit:
    """The costs of the peers of one of *channels*, which are those of *model* before they share their peers.

    Raises ScenarioError for a round or channel that is not there, and where no round says anything of commits.
    """
    asked = _asked_rounds(report, round_name)
    names = [channel.ledger.name for channel in channels]
    name = _channel_name(asked, names, channel_name)
    peers = _Peers(tuple(map(without_faults, channels)), names.index(name), model)
    others = set(names) - {name}
    readings = [_reading(one, peers.channel(1.0), others) for one in report.rounds]
    candidates = [reading for reading in readings if reading.round in asked]
    doubts: dict[int, str] = {}
    if round_name and not any(reading.shows in (CAPACITY, LOWER_BOUND) for reading in candidates):
        doubts = {one.round.number: one.evidence for one in candidates if one.round.rate}
        candidates = [_load(one.round, peers.channel(1.0)) if one.round.rate else one for one in candidates]
    used, reason = _best(report.file, candidates, is_chosen=bool(round_name))
    readings[used.round.number - 1] = used
    return Fit(
        report=report,
        channel=name,
        readings=tuple(readings),
        used=used,
        reason=reason,
        doubt=doubts.get(used.round.number, ""),
        costs=_peer_costs(peers, used, f"{report.file}:{used.round.line}"),
    )


# ---- which round, which channel -------------------------------------------------------------------------------------


def _asked_rounds(report: CaliperReport, name: str) -> list[Round]:
    """Those with the *name*, else the one with that number; all without a name."""
    rounds = [one for one in report.rounds if name in ("", one.name)]
    rounds = rounds or [one for one in report.rounds if name == str(one.number)]
    if not rounds:
        known = list(dict.fromkeys(one.name for one in report.rounds))
        raise ScenarioError(Argument("fit_round"), f"{report.file} has no round {name!r}; {unknown_name(name, known)}")
    return rounds


def _channel_name(rounds: Sequence[Round], names: Sequence[str], asked: str) -> str:
    if asked and asked not in names:
        raise ScenarioError(Argument("fit_channel"), f"there is no channel {asked!r}; {unknown_name(asked, names)}")
    in_report = [name for name in names if any(one.config.channel == name for one in rounds)]
    choices = [asked] if asked else in_report or names
    if len(choices) > 1:
        problem = f"the {'report' if in_report else 'model'} has the channels {listed(choices, len(choices))}"
        raise ScenarioError(
            Argument("fit"), f"{problem}; select the measured one: ", Argument("fit_channel", choices[0])
        )
    return choices[0]


def _best(file: str, readings: Sequence[Reading], *, is_chosen: bool) -> tuple[Reading, str]:
    """The round with the highest rate of those at capacity, else of those that write; and the reason."""
    writing = [reading for reading in readings if reading.shows in (CAPACITY, LOWER_BOUND)]
    if not writing:
        why = listed([f"{one.round.name!r} ({one.evidence})" for one in readings])
        advice = ("; if a round does write, select it: ", Argument("fit_round", "NAME"))
        problem = f"expected a round that commits transactions, got {why}"
        raise ScenarioError(file, problem, *(advice if any(one.round.rate for one in readings) else ()))
    at_capacity = [reading for reading in writing if reading.shows == CAPACITY]
    best = max(at_capacity or writing, key=lambda reading: reading.round.rate)
    sent = best.round.send_rate or 0.0
    slower = (one for one in writing if NEAR * one.round.rate < sent and _work(one.round) == _work(best.round))
    peak = max(slower, key=lambda reading: reading.round.rate, default=best)
    if at_capacity and peak.round.rate > best.round.rate:
        evidence = f"round {best.round.number} sent more and committed less"  # above capacity throughput falls
        return Reading(peak.round, CAPACITY, evidence), "it has the highest rate before the channel fell behind"
    if len(at_capacity or writing) == 1:
        only = "it is the only round " + ("that writes" if len(writing) == 1 else "at capacity")
        return best, "it was selected with --round" if is_chosen and len(writing) == 1 else only
    return best, "it has the highest rate of the rounds " + ("at capacity" if at_capacity else "that write")


def _work(one: Round) -> object:
    """What rounds have in common that differ only in their load: module and arguments, else sizes in their names."""
    if any(one.config.workloads):
        return one.config.workloads, one.config.arguments
    numbers = re.finditer(r"(\d{1,9})[ _-]?([kmg]i?b?\b|b\b|bytes?|keys?|assets?)?", one.name, re.IGNORECASE)
    return [
        number[0]
        for number in numbers
        if number[2]
        or not (int(number[1]) < LEAST_SIZE or math.isclose(int(number[1]), one.send_rate or 0, rel_tol=0.2))
    ]


# ---- what one round shows -------------------------------------------------------------------------------------------


def _reading(one: Round, channel: Channel, other_channels: set[str]) -> Reading:
    if not one.succeeded:
        return Reading(one, NOTHING, "no transaction succeeded")
    if not one.rate:
        return Reading(one, NOTHING, "it has no Throughput")
    if one.config.channel in other_channels:
        return Reading(one, NOTHING, f"its config names the channel {one.config.channel}")
    evidence = _why_a_query(one, channel)
    return Reading(one, QUERY, evidence) if evidence else _load(one, channel)


def _why_a_query(one: Round, channel: Channel) -> str:
    """Empty for a round that writes."""
    config, ledger = one.config, channel.ledger
    if config.is_read_only:
        return "its config has readOnly: true"
    by_name = ((name, _reads(name)) for name in (one.name, *config.workloads) if config.is_read_only is None)
    name, reads = next(((name, reads) for name, reads in by_name if reads is not None), ("", config.is_read_only))
    if reads:
        return "its name is that of a query" if name == one.name else f"its workload {name} has the name of a query"
    # At an even rate a transaction waits for half of the time in which its block fills; bursts may halve that.
    least_s = _fill_s(channel, max(one.send_rate or 0.0, one.throughput or 0.0)) / 4 + ledger.costs.write_s
    if one.mean_latency_s is not None and one.mean_latency_s + LATENCY_STEP_S / 2 < least_s:
        blocks = f"batchTimeout {human_duration(ledger.batch_timeout_s)} and blocks of {channel.full_block:,}"
        return f"its latency of {human_duration(one.mean_latency_s)} is too short for {blocks}"
    if reads is None and one.min_latency_s is not None and one.min_latency_s < LATENCY_STEP_S:
        return f"its minimum latency, under {human_duration(LATENCY_STEP_S)}, is too short for a block"
    return ""


def _reads(name: str) -> bool | None:
    """Whether *name* is that of a query; None where it does not say. The gateway's calls are evaluate and submit."""
    words = _words(name)
    if {"evaluate", "readonly"} & set(words):
        return True
    if {"submit", "invoke", "write", "writes"} & set(words):
        return False
    verbs = (word for word in words if _READS.fullmatch(word) or _WRITES.fullmatch(word))
    return next((bool(_READS.fullmatch(word)) for word in verbs), None)


def _words(name: str) -> list[str]:
    return re.findall(r"[^\W\d_]+", re.sub("(?<=[a-z])(?=[A-Z])", " ", name).lower())


def _fill_s(channel: Channel, rate: float) -> float:
    """For how long the first transaction of a block waits until that is cut."""
    return min(channel.ledger.batch_timeout_s, (channel.full_block - 1) / rate)


def _load(one: Round, channel: Channel) -> Reading:
    """Whether a round that writes was at the capacity of the channel.

    Without a queue a transaction waits until its block is cut, and at most as long again for a peer that keeps up.
    """
    config, fill_s = one.config, _fill_s(channel, one.rate)
    beside_s = CLIENT_S + commit_latency_s(channel, pace_at(channel, 0.0), 1)
    latency_s, sent = one.mean_latency_s or 0.0, one.send_rate or math.inf
    if _fell_behind(one, channel.ledger.batch_timeout_s + fill_s + beside_s):
        return Reading(one, CAPACITY, "the channel fell behind the send rate")
    has_queue = latency_s > 2 * fill_s + beside_s and one.rate * latency_s > channel.full_block
    has_failures = one.failed > MANY_FAILED * (one.succeeded + one.failed)
    is_held_back = config.rate is not None and config.rate > NEAR * sent
    is_open_loop = config.controller in ("fixed-rate", "linear-rate") and not is_held_back
    # Where the report names no controller the rate may have been fixed, so that a batch timeout more is asked for.
    is_certain = bool(config.controller) or latency_s > 2 * fill_s + beside_s + channel.ledger.batch_timeout_s
    if has_queue and (has_failures or (is_certain and not is_open_loop)):
        return Reading(one, CAPACITY, f"its latency of {human_duration(latency_s)} shows that blocks waited in a queue")
    if has_failures:
        return Reading(one, LOWER_BOUND, "the report does not say whether its transactions failed because of the load")
    if config.controller in CLOSED_LOOP:
        return Reading(one, LOWER_BOUND, f"{config.controller} had too few transactions in flight to form a queue")
    if is_held_back:
        return Reading(
            one, LOWER_BOUND, f"Caliper's workers did not reach their {config.rate:,g}/s, and no queue formed"
        )
    if has_queue and not config.controller:
        return Reading(one, LOWER_BOUND, "the channel kept up, and only report.html says whether the rate was fixed")
    if sent > NEAR * one.rate:
        return Reading(one, LOWER_BOUND, "only the wait for its last transactions keeps it below the send rate")
    return Reading(one, LOWER_BOUND, "the channel kept up with the send rate")


def _fell_behind(one: Round, idle_s: float) -> bool:
    """Whether the round ended later after its last transaction was sent than *idle_s*, which an idle channel takes.

    Send Rate is taken over the time of sending, Throughput until the last answer. A backlog makes the mean latency half
    of the time between them; a few transactions that time out do not.
    """
    if not one.send_rate or not one.throughput:
        return False
    sending_s = (one.succeeded + one.failed) / max(one.send_rate - RATE_STEP / 2, RATE_STEP / 2)
    after_s = one.counted / (one.throughput + RATE_STEP / 2) - sending_s
    longest_s = after_s if one.failed else min(after_s, one.max_latency_s or after_s)
    is_backlog = one.mean_latency_s is None or one.mean_latency_s > longest_s / 8
    return after_s > idle_s + BEHIND * sending_s and is_backlog


# ---- the scale ------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class _Peers:
    """The measured one of ``channels``, by its ``index``, with peers of any scale."""

    channels: tuple[Channel, ...]
    index: int
    model: Model

    def changed(self, change: Callable[[Channel], Channel]) -> "_Peers":
        channels = tuple(change(one) if i == self.index else one for i, one in enumerate(self.channels))
        return replace(self, channels=channels)

    def stating(self, **fields: Any) -> "_Peers":
        return self.changed(lambda one: replace(one, ledger=replace(one.ledger, **fields)))

    def channel(self, scale: float) -> Channel:
        """As Caliper's workers meet it, which do not wait as the model's submitters may."""
        channels = self.stating(waits_for_commit=False).changed(partial(scaled, scale=scale)).channels
        return sharing_peers(channels, [write_rate(self.model, one.ledger) for one in channels])[self.index]

    def limit(self, stage: str, scale: float) -> Limit:
        unlimited = Limit(stage=stage, rate=math.inf, kind=stage, cause="")
        return next((limit for limit in limits(self.channel(scale)) if limit.stage == stage), unlimited)

    def slowest(self, stage: str, rate: float, most: float = MOST_SCALE) -> float:
        """The highest scale up to *most* at which *stage* takes *rate*."""
        if self.limit(stage, most).rate >= rate:
            return most
        return _last(lambda scale: self.limit(stage, scale).rate >= rate, LEAST_SCALE, most)


def _peer_costs(peers: _Peers, used: Reading, place: str) -> PeerCosts:
    """The slowest peers with which the channel carries the rate of a round; for a lower bound also faster ones."""
    rate, ledger = used.round.rate, peers.channels[peers.index].ledger
    published = cost_range(peers.stating(costs=replace(ledger.costs, scale=None)).channels[peers.index])
    _, spread = published.slowest.ledger.costs.scale or (1.0, 1.0)
    fastest = 1 / spread
    peers, contradictions = _able_to_commit(peers, rate, place)
    highest = by_peers = peers.slowest(COMMIT, rate)
    if used.shows == CAPACITY and by_peers == MOST_SCALE:
        raise ScenarioError(
            place, f"Throughput: no costs of the peers of {ledger.name} explain as little as {rate:.3g}/s"
        )
    limited_by = None
    for stage in PASSED:
        at_fit, likely, at_best = (peers.limit(stage, min(by_peers, scale)) for scale in (by_peers, 1.0, fastest))
        is_passed_by = stage == GATEWAY and used.shows == CAPACITY and _exceeds_gateway(used.round, peers.channel(1.0))
        if NEAR * at_best.rate < rate or (is_passed_by and at_fit.rate < rate < likely.rate / NEAR):
            contradictions.append(_contradiction(peers, at_fit, rate, by_peers))
            continue
        by_stage = peers.slowest(stage, min(rate, at_best.rate), by_peers)
        highest = min(highest, by_stage)
        if likely.rate <= NEAR * rate and (stage != "endorsement" or ledger.costs.endorse_servers):
            limited_by = limited_by or peers.limit(stage, min(by_stage, 1.0))
    highest, is_lower_bound = _rounded_down(highest, 5), used.shows == LOWER_BOUND or limited_by is not None
    low, high = ledger.costs.scale or (fastest, spread)
    scale: tuple[float, float] | None = (highest, highest)
    if is_lower_bound:
        scale = None if highest >= high else (_rounded_down(min(low, highest / spread), 3), highest)
    return PeerCosts(
        scale=scale, is_lower_bound=is_lower_bound, limited_by=limited_by, contradictions=tuple(contradictions)
    )


def _able_to_commit(peers: _Peers, rate: float, place: str) -> tuple[_Peers, list[Contradiction]]:
    """*peers* without the stated costs with which no scale lets them commit *rate*."""
    ledger = peers.channels[peers.index].ledger
    for fields in _stated_costs(ledger.costs.commit_s, ledger.costs.block_s):
        absent: dict[str, Any] = dict.fromkeys(fields)
        able = peers.stating(costs=replace(ledger.costs, **absent))
        if able.limit(COMMIT, LEAST_SCALE).rate >= rate:
            limit, names = peers.limit(COMMIT, LEAST_SCALE), [f"costs.{name.removesuffix('_s')}" for name in fields]
            return able, [Contradiction(field=name, limit=limit, remedy=f"remove {name}") for name in names]
    best = able.limit(COMMIT, LEAST_SCALE)
    raise ScenarioError(
        place,
        f"Throughput: expected at most {best.rate:,.0f}/s, which the peers of {ledger.name} commit at "
        f"{LEAST_SCALE:.0%} of the published costs ({best.cause}), got {rate:,.0f}/s; "
        "is the round a query, or was it measured on another network?",
    )


def _stated_costs(commit_s: float | None, block_s: float | None) -> Iterator[tuple[str, ...]]:
    """The sets of them to do without, the smallest first."""
    stated = tuple(name for name, value in (("commit_s", commit_s), ("block_s", block_s)) if value is not None)
    yield from ((), *((name,) for name in stated), stated)


def _exceeds_gateway(one: Round, channel: Channel) -> bool:
    """Whether more transactions were under way than the gateway takes, by Little's law."""
    return one.rate * (one.mean_latency_s or 0.0) > NEAR * channel.gateway_limit


def _contradiction(peers: _Peers, limit: Limit, rate: float, scale: float) -> Contradiction:
    if limit.stage == GATEWAY:

        def is_too_low(most: float) -> bool:
            return peers.stating(gateway_limit=int(most)).limit(GATEWAY, scale).rate < rate

        least = math.floor(_last(is_too_low, 1, 1e7) + 1.01)
        remedy = f"set gatewayLimit to at least {least} as on your peers, or to 0 if clients use no gateway"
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


def _last(holds: Callable[[float], bool], low: float, high: float) -> float:
    """The highest value between *low* and *high* that *holds*, where all lower ones do."""
    for _ in range(HALVINGS):
        middle = math.sqrt(low * high)
        low, high = (middle, high) if holds(middle) else (low, middle)
    return low


def _rounded_down(value: float, digits: int) -> float:
    """As it is printed, so that the line in a model gives the same answer."""
    return float(Context(prec=digits, rounding=ROUND_FLOOR).create_decimal(repr(value)))
