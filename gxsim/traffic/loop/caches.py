"""Decide cache hits and misses. A cache that starts cold gains a page once a request that missed it succeeds."""

from gxsim.traffic.loop.draws import draw_key
from gxsim.traffic.loop.structs import LoopCall, LoopReplica
from gxsim.util.kernels.arrays import count_up_to
from gxsim.util.kernels.keyed import uniform

WARM = 0.99  # assumed: a cache is warm once it has regained this share of its hits


def is_hit(call: LoopCall) -> bool:
    """Return True if *call* hits the cache. If it misses only because the cache is cold, record the page in *call*."""
    stop, replica = call.step.stop, call.replica
    if uniform(stop.hit_salt, draw_key(call), 0) >= stop.hit_ratio:
        return False
    if len(replica.pages) == 0:
        return True
    page = min(count_up_to(stop.page_shares, uniform(stop.hit_salt, draw_key(call), 1)), len(replica.pages) - 1)
    if replica.pages[page]:
        return True
    call.cache, call.page, call.page_end = replica, page, call.step.hit_end
    return False


def store_page(cache: LoopReplica, page: int, now_s: float) -> None:
    """Add *page* to *cache*, and record the time if that makes it warm."""
    stop = cache.stop
    if cache.pages[page] or now_s > cache.end_s:
        return
    cache.pages[page] = True
    cache.warmth += stop.page_shares[page] - (stop.page_shares[page - 1] if page else 0.0)
    if cache.warmth >= WARM:
        stop.warm_s[cache.number] = min(stop.warm_s[cache.number], now_s)
