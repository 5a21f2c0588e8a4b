"""Build the table of cache pods that start cold during a run, with the time at which each is warm."""

import math
from typing import Annotated

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.traffic.simulated import Traffic


class CacheStartRow(Row, frozen=True):
    """Cache pods that start during the run. A cache is warm once it holds the pages for 99% of its former hits."""

    step: Annotated[str, "Step of a request path: the cache", "Cache"]
    pod: Annotated[str, "Name of the pod", "Pod"]
    pages: Annotated[
        int | None, "Size of the working set in pages; empty: unknown, and the cache is assumed to be warm", "Pages"
    ]
    empty_s: Annotated[float, "When the pod starts with an empty cache", "Starts"]
    warm_s: Annotated[float | None, "When the cache is warm; empty: not before the pod or the run ends", "Warm"]


CACHES = TableSchema.of(CacheStartRow, "caches", given_by=("gxsim run", "gxsim paths"))


def cache_table(traffic: Traffic) -> Table[CacheStartRow]:
    """Build the ``caches`` table, with one row for each start of a cache pod during the run."""
    rows = []
    for stop, warm_s in zip(traffic.plan.stops, traffic.tally.warm_s, strict=True):
        replicas = stop.endpoints.replicas
        for replica, begin_s in enumerate(replicas.begin_s.tolist() if stop.station.hit_ratio else ()):
            if 0 < begin_s < traffic.horizon_s:
                rows.append(
                    CacheStartRow(
                        step=stop.name,
                        pod=replicas.names[replicas.owner[replica]],
                        pages=stop.station.pages or None,
                        empty_s=begin_s,
                        warm_s=float(warm_s[replica]) if math.isfinite(warm_s[replica]) else None,
                    )
                )
    return CACHES.build(rows)
