"""A peer's and a client's way through an outage, message by message: what the array functions must agree with."""

from collections.abc import Callable

import numpy as np

Window = tuple[float, float]


def holds(windows: list[Window], now: float) -> bool:
    return any(start <= now < end for start, end in windows)


def next_time(windows: list[Window], now: float) -> float:
    """The first moment at or after *now* in a window."""
    return min((max(now, start) for start, end in windows if end > now), default=np.inf)


def persistent(
    sent: list[float], lost: float, noticed: float, back: float, *, timeout: float = 7.0, retry: float = 0.1
) -> list[float]:
    """When messages on one stream are taken: it is served in order, and an unanswered one stops all behind it."""
    taken, free = [], -np.inf
    for one in sent:
        now = tries = max(one, free)
        while lost <= now < back:
            if now < noticed:
                now = tries = free = now + timeout
            else:
                now = tries + retry * np.ceil((back - tries) / retry)
        taken.append(now)
    return taken


def passed_on(received: list[float], windows: list[Window], to: list[Window], delay: float) -> list[float]:
    """When one peer hands each block to another, both being there; inf where it is missed."""
    return [one + delay if holds(windows, one) and holds(to, one + delay) else np.inf for one in received]


def fetched(kept: list[float], source: list[Window], to: list[Window], period: float, until: float) -> list[float]:
    """When a peer that looks on every multiple of *period* gets each block from one other; inf if not by *until*."""
    looks = [k * period for k in range(int(until / period) + 1)]
    together = [look for look in looks if holds(source, look) and holds(to, look)]
    return [next((look for look in together if look >= one), np.inf) for one in kept]


def committed_with_a_limit(
    ready_s: list[float], most: int, size: int, timeout_s: float, block_s: Callable[[int], float]
) -> list[float]:
    """When each command is committed if *most* are under way at a time, and only batches and commits take time."""
    committed_s: list[float] = []
    while len(committed_s) < len(ready_s):
        first, batch = len(committed_s), list[float]()
        for number in range(first, min(first + size, first + most, len(ready_s))):
            sent_s = max(ready_s[number], committed_s[number - most] if number >= most else 0.0)
            if batch and sent_s > batch[0] + timeout_s:
                break
            batch.append(sent_s)
        cut_s = batch[-1] if len(batch) == size else batch[0] + timeout_s
        committed_s += [max(cut_s, committed_s[-1] if committed_s else 0.0) + block_s(len(batch))] * len(batch)
    return committed_s
