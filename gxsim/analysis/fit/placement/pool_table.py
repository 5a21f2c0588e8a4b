"""Build the table ``totals_by_pool``: the requests of each pool, with all nodes up and with its worst node down."""

import math
from collections.abc import Collection
from typing import Annotated, NamedTuple

from gxsim.analysis.fit.placement.pool_requests import PoolMeter, find_worst
from gxsim.kube.state import CPU, MEMORY
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.suite import Disruption

RESOURCES = {"cpu": CPU, "memory": MEMORY}


class PoolTotalsRow(Row, frozen=True):
    """Requests as a share of each node pool, fullest first. Pods that are Pending for lack of capacity count."""

    pool: Annotated[str, "Name of the pool, as a Suite's reserve matches it", "Pool"]
    nodes: Annotated[int, "Nodes in the pool", "Nodes"]
    is_control_plane: Annotated[bool, "Whether these are the tainted control-plane nodes"]
    allocatable_cpu_milli: Annotated[int, "Allocatable CPU"]
    allocatable_memory_bytes: Annotated[int, "Allocatable memory"]
    requested_cpu_milli: Annotated[int, "Requested CPU"]
    requested_memory_bytes: Annotated[int, "Requested memory"]
    cpu_percent: Annotated[float | None, "Requested CPU with all nodes up; empty: no node is Ready"]
    memory_percent: Annotated[float | None, "Requested memory with all nodes up; empty: no node is Ready"]
    cpu_n1_percent: Annotated[float | None, "Requested CPU with the worst node down; empty: no node is left"]
    memory_n1_percent: Annotated[float | None, "Requested memory with the worst node down; empty: no node is left"]


POOLS = TableSchema.of(PoolTotalsRow, "totals_by_pool", given_by=("gxsim headroom",))


class RequestedShare(NamedTuple):
    """The more requested of CPU and memory in the fullest pool that a copy may use.

    ``pool`` is its name, and empty if the cluster has only one.
    """

    resource: str = "cpu"
    share: float = 0.0
    pool: str = ""


def build_pool_table(meter: PoolMeter) -> Table[PoolTotalsRow]:
    """Tabulate the pools of *meter*. The control plane comes last."""
    ranked = []
    for pool in meter.pools:
        situations = list(meter.measure_failures(pool, Disruption.NODE))
        now = situations[-1]
        row = PoolTotalsRow(
            pool=pool.name,
            nodes=len(pool.nodes),
            is_control_plane=pool.is_control_plane,
            allocatable_cpu_milli=int(now.allocatable[CPU]),
            allocatable_memory_bytes=int(now.allocatable[MEMORY]),
            requested_cpu_milli=int(now.requested[CPU]),
            requested_memory_bytes=int(now.requested[MEMORY]),
            cpu_percent=_to_percent(now.share(CPU)),
            memory_percent=_to_percent(now.share(MEMORY)),
            cpu_n1_percent=_to_percent(find_worst(situations, CPU).share(CPU)),
            memory_n1_percent=_to_percent(find_worst(situations, MEMORY).share(MEMORY)),
        )
        ranked.append(((pool.is_control_plane, -max(now.share(CPU), now.share(MEMORY))), row))
    return POOLS.build(row for _, row in sorted(ranked, key=lambda entry: entry[0]))


def find_requested_share(meter: PoolMeter, candidates: Collection[int]) -> RequestedShare:
    """Return the highest share among the pools that have one of the *candidates* nodes."""
    shares = []
    for pool in meter.pools:
        if not set(candidates).isdisjoint(pool.nodes):
            now = meter.measure(pool)
            for name, resource in RESOURCES.items():
                shares.append(RequestedShare(name, now.share(resource), pool.name if meter.pools[1:] else ""))
    return max(shares, key=lambda requested: requested.share, default=RequestedShare())


def _to_percent(share: float) -> float | None:
    return round(100 * share, 6) if math.isfinite(share) else None
