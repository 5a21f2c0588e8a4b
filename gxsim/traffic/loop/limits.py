"""nginx's limit_req for one request, by the rule that ``kernels.ratelimit`` has for arrays of them."""

import math

from gxsim.traffic.loop.structs import Limit


def held_back_s(limit: Limit, zone: int, address: int, now_s: float) -> float:
    """For how long a request from *address* is held back; inf where it is refused."""
    now_ms, stored = int(now_s * 1000), limit.excess[zone, address]  # one more than the excess: 0 is no entry
    passed_ms = max(now_ms - limit.last_ms[zone, address], 0)
    excess = max(stored - 1 - limit.rate_milli * passed_ms // 1000 + 1000, 0) if stored else 0
    if excess > limit.burst * 1000:
        return math.inf
    limit.excess[zone, address] = excess + 1
    limit.last_ms[zone, address] += passed_ms
    return (max(excess - limit.delay * 1000, 0) * 1000 // limit.rate_milli) / 1000
