"""The rate limit of nginx (limit_req): a leaky bucket per key, in whole milliseconds and thousandths of a request."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

CLOCK_JUMP_MS = -60_000  # a larger backward jump of the clock counts as one millisecond
NO_ENTRY = -1  # the ``excess`` of a key that is not in the zone
MIN_VECTOR_STRETCHES = 16  # with fewer active stretches, a plain loop is faster than numpy


@dataclass(frozen=True, slots=True, kw_only=True)
class RateLimit:
    """A limit of ``rate_milli`` thousandths of a request per second. Of the ``burst``, those above ``delay`` wait.

    nginx's ``nodelay`` is ``delay = burst``. Without either option, ``delay`` is 0.
    """

    rate_milli: int
    burst: int = 0
    delay: int = 0


@dataclass(frozen=True, slots=True)
class LimitZone:
    """The state of nginx's limit_req zone: the excess of each key, and when it was stored."""

    excess: NDArray
    last_ms: NDArray

    @classmethod
    def empty(cls, keys: int) -> LimitZone:
        return cls(np.full(keys, NO_ENTRY, np.int64), np.zeros(keys, np.int64))


@dataclass(frozen=True, slots=True)
class LimitDecisions:
    """For each request, whether it is accepted, its excess in thousandths of a request, and its delay."""

    accepted: NDArray
    excess: NDArray
    delay_ms: NDArray


def limit_requests(limit: RateLimit, clock_ms: NDArray, keys: NDArray, zone: LimitZone) -> LimitDecisions:
    """Apply *limit* to requests in the order in which nginx handles them, updating *zone* in place.

    A rejected request leaves the bucket unchanged. A pause long enough to drain any bucket starts an independent
    stretch, so stretches are processed in parallel.
    """
    order = _by_key(keys, len(zone.excess))
    key, now = keys[order].astype(np.int64), clock_ms[order].astype(np.int64)
    opens, begins = _stretches(limit, key, now, zone)
    first = np.flatnonzero(begins)
    lengths = np.diff(np.append(first, len(key)))
    known = opens[first] & (zone.excess[key[first]] != NO_ENTRY)
    stored = LimitZone(
        np.where(known, zone.excess[key[first]], NO_ENTRY), np.where(known, zone.last_ms[key[first]], now[first])
    )
    excess, accepted = _run(limit, now, first, lengths, stored)
    ends = np.append(opens[first][1:], True) if len(first) else np.empty(0, bool)
    zone.excess[key[first[ends]]], zone.last_ms[key[first[ends]]] = stored.excess[ends], stored.last_ms[ends]
    result = LimitDecisions(*(np.empty(len(key), kind) for kind in (bool, np.int64, np.int64)))
    result.accepted[order], result.excess[order] = accepted, excess
    delay_ms = np.maximum(result.excess - limit.delay * 1000, 0) * 1000 // limit.rate_milli
    result.delay_ms[:] = np.where(result.accepted, delay_ms, 0)
    return result


def _by_key(keys: NDArray, count: int) -> NDArray:
    """Return a stable sort order by key. Packing the index into the low bits is six times faster than argsort."""
    bits = len(keys).bit_length()
    if count.bit_length() + bits > 62:
        return np.argsort(keys, kind="stable")
    packed = np.sort((keys.astype(np.int64) << bits) | np.arange(len(keys)))
    return packed & ((1 << bits) - 1)


def _stretches(limit: RateLimit, key: NDArray, now: NDArray, zone: LimitZone) -> tuple[NDArray, NDArray]:
    """Return masks of the first request of each key, and of the first request of each independent stretch."""
    opens = np.ones(len(key), bool)
    opens[1:] = key[1:] != key[:-1]
    begins = opens.copy()
    if len(key):
        span = int(now.max() - now.min()) + 1
        latest = np.maximum.accumulate(now - now.min() + key * span) - key * span + now.min()  # per key
        # nginx measures from the stored time, which is still ahead after the clock steps back by up to a minute
        # (ngx_http_limit_req_lookup in src/http/modules/ngx_http_limit_req_module.c).
        np.maximum(latest, zone.last_ms[key], out=latest, where=zone.excess[key] != NO_ENTRY)
        drained_ms = -(-(limit.burst + 1) * 1_000_000 // limit.rate_milli)
        begins[1:] |= now[1:] - latest[:-1] >= drained_ms
    return opens, begins


def _run(
    limit: RateLimit, now: NDArray, first: NDArray, lengths: NDArray, stored: LimitZone
) -> tuple[NDArray, NDArray]:
    """Return the excess and acceptance of every request.

    *stored* has one bucket per stretch, and is updated in place.
    """
    excess, last = stored.excess, stored.last_ms
    request_excess, accepted = np.zeros(len(now), np.int64), np.ones(len(now), bool)
    longest_first = np.argsort(-lengths, kind="stable")
    rank = np.sort(lengths)
    for step in range(int(rank[-1]) if len(rank) else 0):
        count = len(rank) - int(np.searchsorted(rank, step, side="right"))
        if count < MIN_VECTOR_STRETCHES:
            for stretch in longest_first[:count].tolist():
                rest = range(int(first[stretch]) + step, int(first[stretch] + lengths[stretch]))
                _plain(limit, now, rest, stretch, stored, request_excess, accepted)
            break
        stretches = longest_first[:count]
        at = first[stretches] + step
        passed = now[at] - last[stretches]
        passed = np.where(passed < CLOCK_JUMP_MS, 1, np.maximum(passed, 0))
        new = np.maximum(excess[stretches] - limit.rate_milli * passed // 1000 + 1000, 0)
        new[excess[stretches] == NO_ENTRY] = 0
        passes = new <= limit.burst * 1000
        request_excess[at], accepted[at] = new, passes
        excess[stretches] = np.where(passes, new, excess[stretches])
        last[stretches] = np.where(passes & (passed > 0), now[at], last[stretches])
    return request_excess, accepted


def _plain(
    limit: RateLimit,
    now: NDArray,
    rest: range,
    stretch: int,
    stored: LimitZone,
    request_excess: NDArray,
    accepted: NDArray,
) -> None:
    """Process the *rest* of one stretch request by request, writing to the output arrays."""
    excess, last_ms = int(stored.excess[stretch]), int(stored.last_ms[stretch])
    for at, time_ms in zip(rest, now[rest.start : rest.stop].tolist(), strict=True):
        passed = time_ms - last_ms
        passed = 1 if passed < CLOCK_JUMP_MS else max(passed, 0)
        new = 0 if excess == NO_ENTRY else max(excess - limit.rate_milli * passed // 1000 + 1000, 0)
        request_excess[at], accepted[at] = new, new <= limit.burst * 1000
        if accepted[at]:
            excess, last_ms = new, time_ms if passed else last_ms
    stored.excess[stretch], stored.last_ms[stretch] = excess, last_ms
