"""Replay recordings of nginx's ``limit_req``, and compare every decision using the clock that nginx itself read."""

from collections.abc import Iterator, Sequence
from typing import Literal

import numpy as np
from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck, RecordingFamily, RecordingFormat
from gxsim.util.kernels.ratelimit import LimitZone, RateLimit, limit_requests

LIMITS = {
    "none": RateLimit(rate_milli=10_000),
    "b20": RateLimit(rate_milli=10_000, burst=20),
    "b20nd": RateLimit(rate_milli=10_000, burst=20, delay=20),
    "b20d8": RateLimit(rate_milli=10_000, burst=20, delay=8),
}


class LimitedRequest(Struct):
    """One request, and nginx's decision on it."""

    seq: str
    config: Literal["none", "b20", "b20nd", "b20d8"]
    ip: str
    ngx_clock_ms: int
    limit_req_status: str
    excess_milli: int
    delay_ms: int


def replay(rows: Sequence[LimitedRequest]) -> Iterator[ConformanceCheck]:
    """Replay *rows* through the ``limit_req`` model, and check each verdict, excess over the rate, and delay."""
    limit = LIMITS[rows[0].config]
    addresses = {ip: number for number, ip in enumerate(dict.fromkeys(row.ip for row in rows))}
    keys = np.array([addresses[row.ip] for row in rows])
    clock_ms = np.array([row.ngx_clock_ms for row in rows])
    decided = limit_requests(limit, clock_ms, keys, LimitZone.empty(len(addresses)))
    for number, row in enumerate(rows):
        recorded = (row.limit_req_status != "REJECTED", row.excess_milli, row.delay_ms)
        actual = (bool(decided.accepted[number]), int(decided.excess[number]), int(decided.delay_ms[number]))
        detail = f"(accepted, excess, delay) {actual}, recorded {recorded}"
        yield ConformanceCheck(f"{row.seq} request {number}", actual == recorded, detail)


_FORM = RecordingFormat.table(LimitedRequest, replay, *LimitedRequest.__struct_fields__)
FAMILY = RecordingFamily(name="rate_limit", bound=1.0, forms=(_FORM,))
