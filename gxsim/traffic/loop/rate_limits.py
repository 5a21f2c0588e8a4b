"""Apply nginx's limit_req to a single request, by the same rule that ``kernels.ratelimit`` applies to arrays."""

import math

from gxsim.traffic.loop.structs import LoopStep, RateLimitState


def apply_limit_s(limit: RateLimitState, zone: int, address: int, now_s: float) -> float:
    """Count a request against the nginx rate *limit*, and return its delay in seconds, or inf if it is rejected.

    *zone* is the index of the pod or host that keeps the counters, and *address* is the index of the client address.
    """
    now_ms = int(now_s * 1000)
    excess = _excess(limit, zone, address, now_ms)
    if excess > limit.burst * 1000:
        return math.inf
    limit.excess[zone, address] = excess + 1
    limit.last_ms[zone, address] = max(limit.last_ms[zone, address], now_ms)
    return (max(excess - limit.delay * 1000, 0) * 1000 // limit.rate_milli) / 1000


def apply_step_limits_s(step: LoopStep, zone: int, address: int, now_s: float) -> float:
    """Apply all rate limits of a request path *step*. Return the longest delay in seconds, or inf on rejection.

    *zone* is the index of the pod that keeps the counters, and *address* is the index of the client address. A rejected
    request counts against none of the limits (ngx_http_limit_req_handler).
    """
    for number in range(len(step.limits)):
        if _excess(step.limits[number], zone, address, int(now_s * 1000)) > step.limits[number].burst * 1000:
            return math.inf
    held_s = 0.0
    for number in range(len(step.limits)):
        held_s = max(held_s, apply_limit_s(step.limits[number], zone, address, now_s))
    return held_s


def _excess(limit: RateLimitState, zone: int, address: int, now_ms: int) -> int:
    """Return the excess over the rate, in thousandths of a request, if one more request arrives at *now_ms*."""
    stored = limit.excess[zone, address]  # the excess plus one; 0 means no entry
    passed_ms = max(now_ms - limit.last_ms[zone, address], 0)
    return max(stored - 1 - limit.rate_milli * passed_ms // 1000 + 1000, 0) if stored else 0
