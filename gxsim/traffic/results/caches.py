"""Build the table of cache pods that start cold during a run, with the time at which each is warm."""

import math

from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.traffic.simulated import Traffic

CACHES = TableSchema(
    "caches",
    "Cache pods that start during the run. A cache is warm once it holds the pages for 99% of its former hits",
    (
        Column("step", str, "Step of a request path: the cache", "Cache"),
        Column("pod", str, "Name of the pod", "Pod"),
        Column(
            "pages",
            int,
            "Size of the working set in pages; empty: unknown, and the cache is assumed to be warm",
            "Pages",
        ),
        Column("empty_s", float, "When the pod starts with an empty cache", "Starts"),
        Column("warm_s", float, "When the cache is warm; empty: not before the pod or the run ends", "Warm"),
    ),
    given_by=("gxsim run", "gxsim paths"),
)


def cache_table(traffic: Traffic) -> Table:
    """Build the ``caches`` table, with one row for each start of a cache pod during the run."""
    rows = []
    for stop, warm_s in zip(traffic.plan.stops, traffic.tally.warm_s, strict=True):
        replicas = stop.endpoints.replicas
        for replica, begin_s in enumerate(replicas.begin_s.tolist() if stop.station.hit_ratio else ()):
            if 0 < begin_s < traffic.horizon_s:
                rows.append(
                    {
                        "step": stop.name,
                        "pod": replicas.names[replicas.owner[replica]],
                        "pages": stop.station.pages or None,
                        "empty_s": begin_s,
                        "warm_s": float(warm_s[replica]) if math.isfinite(warm_s[replica]) else None,
                    }
                )
    return CACHES.table(rows)
