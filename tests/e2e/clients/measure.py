"""Summarise the client's log: for how long each application was down, and for how long it had errors."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import groupby
from typing import NamedTuple

MIN_DOWN_S = 5  # a shorter run of failures is not downtime
EPISODE_GAP_S = 10  # failures that are closer belong to one episode
MIN_ERROR_SHARE = 0.2  # an episode with fewer failures does not count


class Mode(StrEnum):
    NEW = "new"
    KEEP_ALIVE = "keep"


PERIOD_S = {Mode.NEW: 0.5, Mode.KEEP_ALIVE: 1.0}  # between two requests to one Service


class Request(NamedTuple):
    time_s: float
    has_failed: bool


@dataclass(frozen=True, kw_only=True)
class Measurement:
    """The experience of one client. The fields are those of ``new`` and ``keep_alive`` in rows.json."""

    down_s: int
    error_s: int
    share_failed: float  # within the episodes
    failed: int
    sent: int
    episodes: list[list[int]]  # the times of the first and the last failure
    recovered: bool


def parse_log(lines: Iterable[str], start: float = 0.0) -> dict[tuple[str, Mode], list[Request]]:
    """Group the requests by application and mode, in the order in which they were sent. Times count from *start*."""
    log = defaultdict(list)
    for line in lines:
        sent_at, application, mode, _source, outcome, _pod = line.split(",")
        log[application, Mode(mode)].append(Request(float(sent_at) - start, outcome != "200"))
    return {key: sorted(requests) for key, requests in log.items()}


def measure(requests: Sequence[Request], mode: Mode) -> Measurement:
    """Summarise the sorted *requests* to one application."""
    period_s = PERIOD_S[mode]
    episodes = _find_episodes(requests)
    error_s, failed, sent_in_episodes = 0.0, 0, 0
    for failures in episodes:
        sent = sum(failures[0] <= request.time_s <= failures[-1] for request in requests)
        if len(failures) >= MIN_ERROR_SHARE * sent:
            error_s += failures[-1] - failures[0] + period_s
        failed += len(failures)
        sent_in_episodes += sent
    return Measurement(
        down_s=round(_sum_downtime_s(requests, period_s)),
        error_s=round(error_s),
        share_failed=round(failed / sent_in_episodes, 2) if failed else 0,
        failed=failed,
        sent=len(requests),
        episodes=[[round(failures[0]), round(failures[-1])] for failures in episodes],
        recovered=not episodes or requests[-1].time_s - episodes[-1][-1] >= EPISODE_GAP_S,
    )


def _find_episodes(requests: Sequence[Request]) -> list[list[float]]:
    """Return the times of the failures in each episode."""
    episodes: list[list[float]] = []
    for time_s, has_failed in requests:
        if not has_failed:
            continue
        if not episodes or time_s - episodes[-1][-1] >= EPISODE_GAP_S:
            episodes.append([])
        episodes[-1].append(time_s)
    return episodes


def _sum_downtime_s(requests: Sequence[Request], period_s: float) -> float:
    downtime_s = 0.0
    for has_failed, group in groupby(requests, lambda request: request.has_failed):
        run = list(group)
        length_s = run[-1].time_s - run[0].time_s + period_s
        if has_failed and length_s >= MIN_DOWN_S:
            downtime_s += length_s
    return downtime_s
