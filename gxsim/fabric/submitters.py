"""Simulate a channel's submitters, which poll the outbox and turn each command into a proposal."""

import copy
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import NO_TRANSACTIONS, Channel, Transactions, concatenate
from gxsim.traffic.vectorized.servers import IntermittentServers
from gxsim.util.kernels.batching import poll_times
from gxsim.util.kernels.uptime import Windows, intersect_windows, within


def filter_by_path_health(
    sent_s: Iterable[NDArray], paths: Sequence[tuple[float, Windows]], rng: np.random.Generator
) -> Iterator[NDArray]:
    """Yield the chunks of *sent_s* without the commands whose request path is down, which never reach the outbox.

    *paths* holds each path's traffic share and availability windows. Without paths, all commands are kept.
    """
    total = sum(share for share, _ in paths)
    for chunk in sent_s:
        working = sum(share * within(chunk, works) for share, works in paths)
        yield chunk[rng.random(len(chunk)) * total < working] if paths else chunk


CHUNK_SIZE = 2000  # commands or polls processed per step, so that a long backlog stays one cheap array


class Submitters:
    """The submitters' queues. Commands move from the outbox or ``retries`` to ``queued``, and then to ``ready``."""

    def __init__(self, channel: Channel):
        self.channel = channel
        self.outbox_s = np.empty(0)  # creation times, including future ones
        self.retries = self.queued = self.ready = NO_TRANSACTIONS
        self.has_new_retries = False
        self.polls = 0  # outbox polls so far
        self.servers = IntermittentServers(channel.submitting, channel.ledger.costs.submitters)
        self.polling_windows = intersect_windows(
            intersect_windows(channel.submitting, channel.leader_terms.accepting), channel.open_windows("submit")
        )

    @property
    def is_steady(self) -> bool:
        """Whether this time span has no new resubmissions, and no queued ones that are already in a block."""
        return not self.has_new_retries and not self._has_duplicates()

    def _has_duplicates(self) -> bool:
        """Return True if a queued resubmission has an earlier attempt that is already in a block."""
        return any((rows.original_s < np.inf).any() for rows in (self.retries, self.queued, self.ready))

    def write(self, created_s: NDArray) -> None:
        """Add commands with the sorted creation times *created_s* to the outbox."""
        self.outbox_s = np.concatenate([self.outbox_s, created_s])

    def schedule_retry(self, rows: Transactions) -> None:
        """Schedule *rows* for resubmission once their commit timeout expires."""
        self.has_new_retries |= len(rows) > 0
        ready_s = rows.answered_s + self.channel.ledger.patience.commit_timeout_s
        self.retries = replace(rows, arrival_s=ready_s).pick(np.argsort(ready_s, kind="stable")).merged(self.retries)

    def begin_span(self, now_s: float) -> None:
        """Start a span at *now_s*, dropping the resubmissions whose earlier attempt has committed by then."""
        self.has_new_retries = False
        if self._has_duplicates():
            self.retries = self.retries.pick(self.retries.original_s > now_s)
            self.queued = self.queued.pick(self.queued.original_s > now_s)

    def prepare_all(self, until_s: float) -> None:
        """Poll the outbox and prepare every command that can be ready before *until_s*."""
        self._poll_outbox(self._polls_until(until_s))
        self._propose(len(self.queued), until_s)

    def prepare(self, count: int, until_s: float) -> None:
        """Poll the outbox and prepare proposals until at least *count* commands are ready, or *until_s* is reached.

        Deferring the rest does not change their times.
        """
        last = self._polls_until(until_s)
        while len(self.ready) < count:
            while len(self.queued) < CHUNK_SIZE and self.polls < last:
                self._poll_outbox(min(self.polls + CHUNK_SIZE, last))
            if not self._propose(max(CHUNK_SIZE, count - len(self.ready)), until_s):
                return

    def take(self, count: int) -> Transactions:
        """Remove and return the first *count* ready commands."""
        rows, self.ready = self.ready.split_at(count)
        return rows

    def _polls_until(self, until_s: float) -> int:
        """Count the outbox polls from time 0 to *until_s*."""
        return int(np.floor(until_s / self.channel.ledger.poll_s))

    def _poll_outbox(self, last: int) -> None:
        """Run the outbox polls up to the number *last*. Each fetches the commands that have been due the longest."""
        ledger = self.channel.ledger
        if last <= self.polls:
            return
        polls_s, self.polls = np.arange(self.polls + 1, last + 1) * ledger.poll_s, last
        batch = np.where(within(polls_s, self.polling_windows), ledger.costs.outbox_batch, 0)
        max_commands = int(batch.sum())  # no more than this many need to be merged
        created = min(max_commands, int(np.searchsorted(self.outbox_s, polls_s[-1], side="right")))
        oldest = self.retries.pick(slice(0, max_commands)).merged(Transactions.from_created(self.outbox_s[:created]))
        taken_s = poll_times(oldest.arrival_s, polls_s, batch)
        rows = replace(oldest.pick(slice(0, len(taken_s))), taken_s=taken_s)
        retried = int((rows.attempts > 0).sum())
        self.retries, self.outbox_s = self.retries.pick(slice(retried, None)), self.outbox_s[len(rows) - retried :]
        self.queued = concatenate([self.queued, rows])

    def _propose(self, max_count: int, until_s: float) -> int:
        """Prepare up to *max_count* queued commands before *until_s*, and return how many became ready."""
        if not len(self.queued):
            return 0
        submit_s, taken_s, trial = self.channel.ledger.costs.submit_s, self.queued.taken_s, copy.deepcopy(self.servers)
        proposed_s = trial.serve(taken_s[: min(max_count, int(taken_s.searchsorted(until_s)))], submit_s)
        count = int(np.searchsorted(proposed_s, until_s))
        if count == len(proposed_s):
            self.servers = trial
        else:
            proposed_s = self.servers.serve(taken_s[:count], submit_s)
        rows, self.queued = self.queued.split_at(count)
        self.ready = concatenate([self.ready, replace(rows, proposed_s=proposed_s)])
        return count
