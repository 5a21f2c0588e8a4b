"""Simulate transactions through a channel: outbox, endorsement, ordering, commit and projection.

Time advances in spans. Each stage processes a span's transactions at once, in order, and keeps its state for the next
span. A limit on commands in flight (the *slots*) is checked after a span. If it was exceeded, the span is repeated
block by block, because only a commit frees a slot. Once the slots are reused at a regular interval, a whole span is
predicted, simulated at once and then verified.
"""

import copy
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, fields, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import NO_TRANSACTIONS, Channel, Transactions, TransactionSpan, concatenate
from gxsim.fabric.leader_terms import PersistentStreams, taken_s
from gxsim.fabric.peers import Endorsers, Peers
from gxsim.fabric.submitters import Submitters
from gxsim.model.spec.ledger import ENVELOPE, LOST, PERSISTENT
from gxsim.traffic.vectorized.servers import IntermittentServers
from gxsim.util.kernels.batching import BlockCutterState, Blocks, cut_blocks
from gxsim.util.kernels.intervals import at, running_max
from gxsim.util.kernels.mvcc import draw_keys, validate_transactions
from gxsim.util.kernels.uptime import ALWAYS, next_up

ROUNDING_S = 1e-6
MAX_KEYS_AT_ONCE = 1_000_000  # bounds the memory of the MVCC check
MAX_BLOCKWISE_CELLS = 16  # keeps block-by-block spans short, as the slow mode may soon be unnecessary
TIME_TOLERANCE = 1e-13  # relative error between the same sum in two orders


@dataclass(frozen=True, slots=True, kw_only=True)
class CommittedBlocks:
    """A batch of committed blocks: their transactions (``rows``), ordering times and sizes.

    ``delivered_s`` and ``peer_s`` have shape (peers, blocks) and give each peer's delivery and commit times.
    """

    rows: Transactions
    block_s: NDArray
    sizes: NDArray
    delivered_s: NDArray
    peer_s: NDArray


class Slots:
    """A limit of ``count`` commands in flight, set by a gateway or by submitters that wait for each commit.

    Each command takes the earliest free slot. ``free_s`` holds the sorted release times that are known so far. A
    *round* is ``count`` consecutive commands, and ``used_s`` holds the slot release times used by the last two rounds.
    """

    def __init__(self, count: int):
        self.count, self.free_s, self.used_s = count, np.full(count, -np.inf), np.empty(0)

    def begin_s(self, ready_s: NDArray) -> NDArray:
        """Return when the first commands, ready at *ready_s*, can be sent without exceeding the concurrency limit.

        The result omits the commands that wait for a slot whose release time is not known yet.
        """
        count = min(len(ready_s), len(self.free_s))
        return np.maximum(ready_s[:count], self.free_s[:count])

    def take(self, free_s: NDArray) -> None:
        """Occupy the ``len(free_s)`` earliest slots, and remember that they became free at *free_s*."""
        self.free_s, self.used_s = self.free_s[len(free_s) :], np.append(self.used_s, free_s)[-2 * self.count :]

    def forget_rounds(self) -> None:
        """Discard the history of slot reuse, so that ``round_s`` is None until there is a new one."""
        self.used_s = np.empty(0)

    @property
    def round_s(self) -> float | None:
        """The period with which every slot was last reused; None if the slots differ or the history is too short."""
        if not 0 < 2 * self.count == len(self.used_s) or not np.isfinite(self.used_s).all():
            return None
        before_s, last_s = self.used_s.reshape(2, -1)
        round_s = float((last_s - before_s).mean())
        return round_s if round_s > 0 and _are_close(before_s + round_s, last_s) else None

    def predict_free_s(self, round_s: float, until_s: float) -> NDArray:
        """Predict when slots become free until past *until_s*, assuming that each is reused every *round_s*."""
        last_s = self.used_s[self.count :]
        rounds = max(int((until_s - last_s[0]) / round_s), 0) + 2
        return (last_s + round_s * np.arange(1, rounds + 1)[:, None]).ravel()

    def matches_prediction(self, predicted_s: NDArray, begun: int) -> bool:
        """Return True if the next *begun* slots, and one more if known, really became free at *predicted_s*."""
        free_s = self.free_s[: begun + 1]
        return begun <= len(free_s) and _are_close(free_s, predicted_s[: len(free_s)])

    def release(self, times_s: NDArray) -> None:
        """Make one slot available at each of *times_s*."""
        if len(times_s):
            self.free_s = np.sort(np.concatenate([self.free_s, times_s]), kind="stable")  # merges sorted runs

    def had_capacity_for(self, begun_s: NDArray) -> bool:
        """Return True if the commands that started at *begun_s* stayed within the concurrency limit.

        Call this after releasing their slots.
        """
        return len(begun_s) <= len(self.free_s) and bool((self.free_s[: len(begun_s)] <= begun_s).all())


def _are_close(times_s: NDArray, others_s: NDArray) -> bool:
    return bool((np.abs(times_s - others_s) <= TIME_TOLERANCE * others_s).all())


class Pipeline:
    """The state of a channel's pipeline, which ``advance`` moves forward in time.

    ``is_full`` is True while commands wait for a slot. Otherwise they are sent optimistically, without checking slots.
    """

    def __init__(self, channel: Channel, rng: np.random.Generator):
        ledger, costs = channel.ledger, channel.ledger.costs
        self.channel, self.rng = channel, rng
        self.peers = Peers(channel)
        self.now_s = 0.0
        self.submitters = Submitters(channel)
        self.slots, self.has_slots, self.is_full = Slots(channel.max_in_flight), channel.max_in_flight > 0, False
        self.retries = IntermittentServers(ALWAYS)
        self.gateway_fills, self.gateway_limit = channel.can_fill_gateway, channel.gateway_limit
        self.endorsers = Endorsers(channel, self.peers.paces, rng)
        streams = PersistentStreams(costs.submitters, channel.leader_terms, ledger.patience)
        self.streams = streams if ledger.broadcast == PERSISTENT else None
        self.orderers = channel.orderer_pool()
        self.stream_draws = np.empty(0)  # per stream: picks the orderer that it is connected to
        self.in_transit = NO_TRANSACTIONS  # sent, not yet at a leader
        self.orderer = IntermittentServers(channel.ordering)
        self.waiting = NO_TRANSACTIONS  # at a leader, not yet in a block
        self.rules = channel.cutting
        self.term, self.cutter = 0, BlockCutterState()
        self.lost = 0  # in this span: acknowledged, then lost with a leader
        self.held_up = 0  # in this span: commands that had to wait for a slot
        self.left_outbox_s: list[NDArray] = []  # in this span: first acknowledgements
        self.written_s = np.zeros(ledger.keys)  # when each key was last written
        self.project = IntermittentServers(channel.projector)

    def advance(self, until_s: float) -> TransactionSpan | None:
        """Simulate up to *until_s* and return the transactions that entered blocks.

        For speed, this assumes that the limit on commands in flight is not reached, or that commands are admitted at
        regular intervals. Return None if that was wrong. The state is then invalid and must be discarded.
        """
        self.lost, self.held_up, self.left_outbox_s = 0, 0, [np.empty(0)]
        self.submitters.begin_span(self.now_s)
        if self.is_full:
            round_s = self.slots.round_s
            parts = (
                list(self._simulate_blockwise(until_s)) if round_s is None else self._simulate_rounds(round_s, until_s)
            )
            self.is_full = bool(self.held_up or len(self.submitters.ready))
        else:
            self.submitters.prepare_all(until_s)
            begun_s = self._send(self.submitters.take(len(self.submitters.ready)))
            parts = [self._commit(until_s)]
            if self.has_slots and not self.slots.had_capacity_for(begun_s):
                return None
            self.slots.take(self.slots.free_s[: len(begun_s)])
            self.slots.forget_rounds()
        self.now_s = until_s
        return self._build_span(parts) if parts else None

    def backlog_release_s(self) -> float:
        """Return when the submitters resume polling, if the outbox then holds more commands than may be in flight.

        Return inf if it does not, or if they are polling now.
        """
        end_s = float(next_up(np.array([self.now_s]), self.submitters.polling_windows)[0])
        is_long = end_s > self.now_s and 0 < self.slots.count < self.submitters.outbox_s.searchsorted(end_s)
        return end_s if is_long else np.inf

    # ---- while all slots are in use ---------------------------------------------------------------------------------

    def _simulate_rounds(self, round_s: float, end_s: float) -> list[CommittedBlocks]:
        """Simulate up to *end_s* at the concurrency limit, assuming that each slot is free again every *round_s*.

        Return an empty list if that is wrong. A slot's release depends only on earlier commands, so a prediction that
        is consistent with its result is exact.
        """
        submitters, predicted_s = self.submitters, self.slots.predict_free_s(round_s, end_s)
        submitters.prepare(len(predicted_s), end_s)
        ready_s = submitters.ready.proposed_s[: len(predicted_s)]
        free_s = next_up(np.maximum(ready_s, predicted_s[: len(ready_s)]), submitters.servers.windows)
        begin_s = self._throttle_retries(copy.deepcopy(self.retries), free_s)
        sent = int(np.searchsorted(begin_s, end_s))
        begun = self._send_in_slots(begin_s[:sent])
        self._throttle_retries(self.retries, free_s[:sent])
        committed = self._commit(end_s)
        if begun < sent or not submitters.is_steady or not self.slots.matches_prediction(predicted_s, sent):
            return []
        self.slots.take(predicted_s[:sent])
        return [committed]

    def _simulate_blockwise(self, end_s: float) -> Iterator[CommittedBlocks]:
        """Simulate up to *end_s*, alternating between sending the commands that have a slot and cutting blocks.

        If all slots are taken, no command can be sent before the next block is cut, because its commit frees the next
        slot.
        """
        submitters, timeout_s, ordered_s = self.submitters, self.rules.batch_timeout_s, self.now_s
        while True:
            submitters.prepare(len(self.slots.free_s) + 1, end_s)
            free_s = next_up(self.slots.begin_s(submitters.ready.proposed_s), submitters.servers.windows)
            begin_s = self._throttle_retries(copy.deepcopy(self.retries), free_s)
            first_s = begin_s[0] + timeout_s if len(begin_s) and not self._pending else self._batch_timer_s()
            until_s = min(max(first_s, ordered_s), end_s)
            sent = int(np.searchsorted(begin_s, until_s))
            begun = self._send_in_slots(begin_s[:sent])
            self.slots.take(self.slots.free_s[:begun])
            self._throttle_retries(self.retries, free_s[:sent])
            if not len(self.slots.free_s):
                until_s = min(self._next_cut_s(), end_s)
            ordered_s = max(ordered_s, until_s)
            committed = self._commit(ordered_s)
            yield committed
            if not sent and not len(committed.sizes):
                if ordered_s == end_s:
                    return
                ordered_s = min(ordered_s + timeout_s, end_s)

    def _throttle_retries(self, retries: IntermittentServers, free_s: NDArray) -> NDArray:
        """Return when commands are sent, given that the concurrency limit admits them at *free_s*.

        Submitters hold no more prepared commands than the gateway accepts, so a backlog cannot leave in one burst.
        *retries* is the queue that models the submitters' own rate, and is advanced in place.
        """
        costs = self.channel.ledger.costs
        each_s = costs.submit_s / costs.submitters
        if not (each_s and self.gateway_fills):
            return free_s
        return np.maximum(free_s, retries.serve(free_s, each_s) - each_s * (self.gateway_limit + 1))

    @property
    def _pending(self) -> int:
        """The number of transactions that are sent but not yet in a block."""
        return len(self.waiting) + len(self.in_transit)

    def _batch_timer_s(self) -> float:
        """Return when the batch timer of the oldest transaction without a block expires, or inf if there is none."""
        first_s = self.waiting.handled_s[:1] if len(self.waiting) else self.in_transit.arrival_s[:1]
        duration_s = self.channel.ledger.costs.order_s + self.rules.batch_timeout_s + ROUNDING_S
        return float(first_s[0]) + duration_s if len(first_s) else np.inf

    def _next_cut_s(self) -> float:
        """Return the latest time at which the next block is cut, unless the leader is delayed."""
        if self._pending < self.rules.max_message_count or not len(self.in_transit):
            return self._batch_timer_s()
        handled_s = self.in_transit.arrival_s[-1] + self._pending * self.channel.ledger.costs.order_s
        return min(self._batch_timer_s(), float(handled_s) + ROUNDING_S)

    def _send_in_slots(self, begin_s: NDArray) -> int:
        """Send one ready command at each of the times *begin_s*, when the concurrency limit admits it.

        Return how many were really sent, which excludes resubmissions of commands that have committed meanwhile.
        """
        if not len(begin_s):
            return 0
        rows, ledger = self.submitters.take(len(begin_s)), self.channel.ledger
        self.held_up += int((begin_s > rows.proposed_s).sum())
        taken_s = rows.taken_s
        if ledger.waits_for_commit:  # a submitter takes a command when it is done with the one before
            taken_s = np.maximum(taken_s, begin_s - ledger.costs.submit_s)
        return len(self._send(replace(rows, taken_s=taken_s, proposed_s=begin_s)))

    def _release(self, rows: Transactions, notified_s: NDArray | float = np.inf) -> None:
        """Stop counting the transactions *rows* against the limit on commands in flight.

        Each stops counting when its client learns of the commit at *notified_s*, or times out before that.
        """
        if self.has_slots:
            ledger = self.channel.ledger
            ended_s = np.minimum(notified_s, rows.answered_s + ledger.patience.commit_timeout_s)
            self.slots.release(ended_s + (ledger.costs.submit_s if ledger.waits_for_commit else 0.0))

    # ---- from the submitters to the orderers ------------------------------------------------------------------------

    def _send(self, rows: Transactions) -> NDArray:
        """Endorse *rows* and send them to the leader.

        Return the proposal times of those that were not already committed.
        """
        is_uncommitted = rows.original_s > rows.proposed_s  # a client checks for an earlier commit before it resubmits
        rows = rows if is_uncommitted.all() else rows.pick(is_uncommitted)
        begun_s, rows = rows.proposed_s, self._endorse(rows)
        delays_s = self.channel.delay_s("submit", rows.endorsed_s) + self.channel.delay_s("forward", rows.endorsed_s)
        rows, sent_s = self._drop_stale_leader_writes(rows, running_max(rows.endorsed_s + delays_s))
        arrival_s = self._broadcast(np.maximum(sent_s, self.endorsers.after_hung_calls(rows.proposed_s)))
        acknowledged_s, attempts = self._acknowledge(rows, arrival_s), rows.attempts + 1
        rows = replace(
            rows, acknowledged_s=acknowledged_s, answered_s=arrival_s, arrival_s=arrival_s, attempts=attempts
        )
        if (arrival_s[1:] < arrival_s[:-1]).any():
            rows = rows.pick(np.argsort(arrival_s, kind="stable"))
        self.in_transit = self.in_transit.merged(rows)
        return begun_s

    def _acknowledge(self, rows: Transactions, answered_s: NDArray) -> NDArray:
        """Record the commands that leave the outbox because *answered_s* is their first acknowledgement.

        Return the time of the first acknowledgement of each of *rows*.
        """
        first = np.isnan(rows.acknowledged_s)
        self.left_outbox_s.append(answered_s[first])
        return np.where(first, answered_s, rows.acknowledged_s)

    def _endorse(self, rows: Transactions) -> Transactions:
        """Return *rows* with their endorsement and read times. A resubmitted envelope is not endorsed again."""
        needs_endorsement = (rows.attempts == 0) | (self.channel.ledger.resubmission != ENVELOPE)
        if needs_endorsement.all():
            read_s, endorsed_s = self.endorsers.endorse(rows.proposed_s)
        else:
            endorsed_s, read_s = rows.proposed_s.copy(), rows.read_s.copy()
            read_s[needs_endorsement], endorsed_s[needs_endorsement] = self.endorsers.endorse(
                rows.proposed_s[needs_endorsement]
            )
        return replace(rows, endorsed_s=running_max(endorsed_s), read_s=read_s)

    def _drop_stale_leader_writes(self, rows: Transactions, sent_s: NDArray) -> tuple[Transactions, NDArray]:
        """Drop the transactions that a leader without a quorum acknowledges, and schedule them for resubmission.

        Return the other *rows* and their send times.
        """
        share = at(*self.channel.sent_to_old_leader, sent_s)
        if not share.any():
            return rows, sent_s
        is_lost = self.rng.random(len(sent_s)) < share
        lost, lost_s = rows.pick(is_lost), sent_s[is_lost]
        acknowledged_s = self._acknowledge(lost, lost_s)
        tries = replace(lost, acknowledged_s=acknowledged_s, answered_s=lost_s, attempts=lost.attempts + 1)
        self._lose(tries)
        return rows.pick(~is_lost), sent_s[~is_lost]

    def _draws(self, count: int) -> NDArray:
        """Return the random numbers that pick the orderer of the next *count* submissions.

        Each persistent stream keeps its own.
        """
        if self.streams is None:
            return self.rng.random(count)
        if not len(self.stream_draws):
            self.stream_draws = self.rng.random(len(self.streams.held_s))
        return self.stream_draws[self.streams.next_streams(count)]

    def _broadcast(self, sent_s: NDArray) -> NDArray:
        """Return when a leader accepts each submission, after any hung calls and leader elections."""
        if self.orderers.may_hang(sent_s):
            sent_s = self.orderers.passed_s(sent_s, self._draws(len(sent_s)))
        if self.streams is not None:
            return self.streams.taken_s(sent_s)
        return taken_s(sent_s, self.channel.leader_terms, self.channel.ledger.patience)

    # ---- ordering -----------------------------------------------------------------------------------------------

    def _order(self, until_s: float) -> tuple[Transactions, Blocks]:
        """Cut blocks up to *until_s*, across leader changes.

        Return the ordered transactions and the blocks, which index them.
        """
        leader_terms, taken, parts, offset = self.channel.leader_terms, [], [], 0
        while True:
            end_s = min(until_s, float(leader_terms.to_s[self.term]))
            done, blocks = self._order_in_term(end_s)
            taken.append(done)
            parts.append(replace(blocks, first=blocks.first + offset, end=blocks.end + offset) if offset else blocks)
            offset += len(done)
            if until_s < leader_terms.to_s[self.term] or self.term + 1 == len(leader_terms.to_s):
                break
            self.term += 1
            self.cutter = BlockCutterState(taking_from_s=float(leader_terms.from_s[self.term]))
        if len(parts) == 1:
            return taken[0], parts[0]
        return concatenate(taken), Blocks(
            **{name: np.concatenate([getattr(part, name) for part in parts]) for name in Blocks.__slots__}
        )

    def _order_in_term(self, end_s: float) -> tuple[Transactions, Blocks]:
        """Cut the current leader's blocks up to *end_s*, and return their transactions and the blocks.

        If the leader fails, transactions that it has not replicated are resubmitted after the commit timeout.
        """
        leader_terms, costs = self.channel.leader_terms, self.channel.ledger.costs
        due, later = self.waiting.split("handled_s", end_s)
        sizes = np.full(len(due), costs.transaction_bytes)
        blocks, self.cutter = cut_blocks(due.handled_s, sizes, self.rules, end_s, self.cutter)
        lost_s = float(leader_terms.to_s[self.term])
        has_ended = end_s >= lost_s
        if has_ended:  # the next leader commits what was already sent; the rest is lost
            survives = blocks.written_s <= lost_s
            next_term_s = np.append(leader_terms.from_s, np.inf)[self.term + 1]
            committed_s = np.where(blocks.committed_s > lost_s, next_term_s, blocks.committed_s)
            kept = {name: getattr(blocks, name)[survives] for name in Blocks.__slots__}
            blocks = Blocks(**(kept | {"committed_s": committed_s[survives]}))
        done, rest = due.split_at(int(blocks.end[-1]) if len(blocks.end) else 0)
        if has_ended:
            self._lose(rest)
        self.waiting = later if has_ended else concatenate([rest, later])
        return done, blocks

    def _lose(self, rows: Transactions) -> None:
        """Discard the acknowledged *rows*. Their clients resubmit them after the commit timeout."""
        self.lost += len(rows)
        self._release(rows)
        self.submitters.schedule_retry(rows)

    # ---- commit and projection --------------------------------------------------------------------------------------

    def _commit(self, until_s: float) -> CommittedBlocks:
        """Order the transactions that arrive by *until_s*, and commit the resulting blocks on all peers."""
        ledger = self.channel.ledger
        arrived, self.in_transit = self.in_transit.split("arrival_s", until_s)
        handled_s = self.orderer.serve(arrived.arrival_s, ledger.costs.order_s)
        self.waiting = concatenate([self.waiting, replace(arrived, handled_s=handled_s)])
        rows, blocks = self._order(until_s)
        sizes, sent_s = blocks.end - blocks.first, np.maximum.accumulate(blocks.committed_s)
        delivered_s, peer_s = self.peers.commit(sent_s, sizes)
        self._release(rows, np.repeat(self.peers.notified_s(sent_s, peer_s), sizes))
        if ledger.resubmission != LOST:
            seen_s = np.minimum(rows.original_s, np.repeat(peer_s.min(axis=0), sizes))
            impatient = seen_s > rows.answered_s + ledger.patience.commit_timeout_s
            if impatient.any():
                self.submitters.schedule_retry(replace(rows, original_s=seen_s).pick(impatient))
        return CommittedBlocks(
            rows=rows, block_s=blocks.committed_s, sizes=sizes, delivered_s=delivered_s, peer_s=peer_s
        )

    def _build_span(self, parts: list[CommittedBlocks]) -> TransactionSpan:
        """Combine the committed *parts* of a span, validate and project their transactions, and return the result."""
        ledger, ordered = self.channel.ledger, concatenate([part.rows for part in parts])
        block_s, sizes, delivered_s, peer_s = (
            np.concatenate([getattr(part, name) for part in parts], axis=-1)
            for name in ("block_s", "sizes", "delivered_s", "peer_s")
        )
        committed_s = np.repeat(peer_s[self.peers.event], sizes)
        columns = {
            field.name: getattr(ordered, field.name)
            for field in fields(TransactionSpan)
            if field.name in Transactions.__slots__
        }
        return TransactionSpan(
            **columns,
            ordered_s=np.repeat(block_s, sizes),
            delivered_s=np.repeat(delivered_s[self.peers.event], sizes),
            committed_s=committed_s,
            projected_s=self.project.serve(
                running_max(committed_s + self.channel.delay_s("event", committed_s)), ledger.costs.project_s
            ),
            again=ordered.original_s < np.inf,
            valid=self._validate(ordered, np.repeat(self.peers.visible_s(peer_s), sizes)),
            block_s=block_s,
            block_transactions=sizes,
            peer_s=peer_s,
            lost=self.lost,
            refused=self.held_up if self.gateway_fills else 0,
            until_s=self.now_s,
            left_outbox_s=np.concatenate(self.left_outbox_s),
        )

    def _validate(self, ordered: Transactions, visible_s: NDArray) -> NDArray[np.bool_]:
        """Return a mask of the *ordered* transactions that are neither duplicates nor MVCC read conflicts.

        *visible_s* is when each transaction's writes become visible to endorsers.
        """
        valid = ~(ordered.original_s < np.inf)
        if self.channel.ledger.resubmission != ENVELOPE:
            valid |= ordered.original_s <= ordered.endorsed_s
        total, each = self.channel.ledger.keys, self.channel.ledger.keys_written
        if total and each:
            for rows in np.array_split(np.arange(len(valid)), 1 + len(valid) * each // MAX_KEYS_AT_ONCE):
                keys = draw_keys(self.rng, len(rows), each, total)
                valid[rows] &= validate_transactions(keys, ordered.read_s[rows], visible_s[rows], self.written_s)
        return valid


def simulate_transactions(
    channel: Channel, created_s: Iterable[NDArray], horizon_s: float, rng: np.random.Generator | None = None
) -> Iterator[TransactionSpan]:
    """Simulate the commands created at *created_s* (sorted chunks), and yield those that enter blocks.

    Each result covers one time span. Commands still in flight at *horizon_s* are omitted. *rng* picks orderers and
    keys.

    Spans end on multiples of half the commit timeout (*cells*), so a resubmission always falls into a later span. A
    long span is rolled back and shortened if it contains a resubmission or exceeds the limit on commands in flight. If
    commands at that limit are not admitted at the predicted times, the span is repeated block by block.
    """
    cell_s = channel.ledger.patience.commit_timeout_s / 2
    pipeline = Pipeline(channel, rng or np.random.default_rng(0))
    cell, step = 0, 1
    for chunk, until_s in _with_ends(created_s, horizon_s):
        pipeline.submitters.write(chunk)
        last = int(np.ceil(until_s / cell_s)) if until_s == horizon_s else int(until_s // cell_s)
        while cell < last:
            cells = min(step, last - cell, MAX_BLOCKWISE_CELLS if pipeline.is_full else step)
            release_s = pipeline.backlog_release_s()
            if reaches_release := release_s <= (cell + cells) * cell_s:  # a long span across it would be rolled back
                cells = max(1, int(release_s // cell_s) - cell)
            checkpoint = (
                _checkpoint(pipeline) if cells > 1 or not pipeline.is_full or pipeline.slots.round_s else pipeline
            )
            span = pipeline.advance(min((cell + cells) * cell_s, horizon_s))
            if span is None and checkpoint.is_full:
                pipeline = checkpoint
                pipeline.slots.forget_rounds()
                continue
            if span is None or (cells > 1 and not pipeline.submitters.is_steady):
                pipeline, step = checkpoint, max(1, cells // 8)
                pipeline.is_full |= cells == 1
                continue
            yield span
            cell, step = cell + cells, 2 * cells if pipeline.submitters.is_steady and not reaches_release else 1


def _checkpoint(pipeline: Pipeline) -> Pipeline:
    """Return a copy of *pipeline* to roll back to. Large parts that are never modified in place are shared."""
    submitters, peers = pipeline.submitters, pipeline.peers
    rows = (
        submitters.outbox_s,
        submitters.queued,
        submitters.retries,
        submitters.ready,
        pipeline.waiting,
        pipeline.in_transit,
    )
    shared = (
        *rows,
        pipeline.channel,
        pipeline.rules,
        peers.ledger,
        peers.paces,
        peers.up,
        peers.streams,
        peers.periods,
    )
    return copy.deepcopy(pipeline, {id(part): part for part in shared})


def _with_ends(chunks: Iterable[NDArray], horizon_s: float) -> Iterator[tuple[NDArray, float]]:
    """Yield each non-empty chunk with its last time, and finally an empty chunk with *horizon_s*."""
    for chunk in chunks:
        if len(chunk):
            yield chunk, float(chunk[-1])
    yield np.empty(0), horizon_s
