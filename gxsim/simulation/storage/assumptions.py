"""What a forecast rests on and what it leaves out, in words."""

from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.simulation.storage.amounts import span
from gxsim.simulation.storage.databases import DEAD_ROW_SHARE
from gxsim.simulation.storage.drivers import DAY_S, coupled, writes_per_day
from gxsim.simulation.storage.plan import Row
from gxsim.simulation.storage.volume_locations import places

MOST_NAMED = 2  # entries of growth beside a date


def deciding_inputs(row: Row, state: ClusterState, model: Model, *, from_traffic: bool) -> list[str]:
    """The inputs that decide when *row* is full: the rate of writes, the fastest growth, and the copies kept there."""
    there = [p for p in places(state, network=True) if p.node_name(state) == row.node]
    there = [p for p in there if row.kind == "node" or row.name.partition(" ")[0] == p.claim]
    pairs = zip(model.growth, coupled(model, every=from_traffic).growth, strict=True)
    growth = [(stated, taken) for stated, taken in pairs if any(place.grows(taken) for place in there)]
    rates = {taken.name: taken.per_day_bytes for _, taken in growth}
    rates |= _host_rates(row, state, model)
    fastest = sorted((name for name in rates if rates[name][1]), key=lambda name: -sum(rates[name]))[:MOST_NAMED]
    by_traffic = any(stated.per_day_bytes != taken.per_day_bytes for stated, taken in growth)
    backups = {b.name: b for place in there for b in place.backups(model.backups) if b.name in row.holds}
    return [
        *([f"{writes_per_day(model) / DAY_S:.3g} writes/s"] if by_traffic else []),
        *(f"{span(*rates[name])} of {name} per day" for name in fastest),
        *(f"{backup.keep} copies of {backup.name}" for backup in backups.values()),
    ]


def _host_rates(row: Row, state: ClusterState, model: Model) -> dict[str, tuple[int, int]]:
    """By name, the lowest and highest growth a day of the hostGrowth entries that select the node of *row*."""
    rates = dict[str, tuple[int, int]]()
    if row.kind != "node":
        return rates
    labels = state.nodes[state.node_index[row.name]].labels
    for host in model.host_growth:
        if host.name in row.holds and host.node_selector.items() <= labels.items():
            least, most = rates.get(host.name, (0, 0))
            rates[host.name] = least + host.per_day_bytes[0], most + host.per_day_bytes[1]
    return rates


def left_out(state: ClusterState, model: Model) -> list[str]:
    """Sentences on what takes space in the volumes and is not counted."""
    purged = [growth for growth in model.growth if growth.retention_s and growth.saved and not growth.is_wal]
    there = places(state, network=True)
    names = (g.name for p in there if p.software.name == "PostgreSQL" for g in purged if p.grows(g))
    if not any(names):
        return []
    return [
        f"Dead PostgreSQL rows are not included. They can add up to {100 * DEAD_ROW_SHARE:.0f}% until autovacuum runs."
    ]


def without_store(state: ClusterState, model: Model) -> list[str]:
    """The workloads with a volume on a node that no Store is about, as ``namespace/name``."""
    workloads = dict.fromkeys((place.namespace, place.workload) for place in places(state) if place.workload)
    return ["/".join(key) for key in workloads if not any(store.is_about(*key) for store in model.stores)]
