"""Describe the inputs that decide a storage forecast, and what it leaves out."""

from typing import NamedTuple

from gxsim.kube.datastores.resolution import index_variants
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.metrics import MEASURED
from gxsim.model.spec.model import Model
from gxsim.simulation.storage.byte_format import format_byte_range
from gxsim.simulation.storage.databases import DEAD_ROW_SHARE
from gxsim.simulation.storage.growth_drivers import DAY_S, with_traffic_growth, writes_per_day
from gxsim.simulation.storage.plan import StorageRow
from gxsim.simulation.storage.volume_locations import VolumeLocation, find_volume_locations

MAX_LISTED_ENTRIES = 2  # growth entries listed next to a date
PER_DAY, PER_WRITE = "perDay=[1G,2G]", "perWrite=[1k,2k]"


class AssumedGrowth(NamedTuple):
    """An entry of the Model whose daily growth was not measured. *assignment* is an example of how to change it."""

    assignment: str
    name: str
    per_day_bytes: tuple[int, int]
    source: str


def find_assumed_growth(
    row: StorageRow, state: ClusterState, model: Model, *, from_traffic: bool
) -> AssumedGrowth | None:
    """Return the fastest growth in the Model that fills *row*, unless it is measured."""
    locations, hosts = _find_locations(row, state), _host_rates(row, state, model)
    entries = [
        AssumedGrowth(
            f"growth[{growth.name}].{PER_DAY if growth in model.growth else PER_WRITE}",
            growth.name,
            growth.per_day_bytes,
            growth.source,
        )
        for growth in with_traffic_growth(model, every=from_traffic).growth
        if any(location.matches_growth(growth) for location in locations)
    ]
    for host in model.host_growth:
        if host.name in hosts:
            assignment = f"hostGrowth[{host.name}].{PER_DAY}"
            entries.append(AssumedGrowth(assignment, host.name, hosts[host.name], host.source))
    growing = (entry for entry in entries if entry.per_day_bytes[1])
    fastest = max(growing, key=lambda entry: sum(entry.per_day_bytes), default=None)
    return None if fastest is None or fastest.source.startswith(MEASURED) else fastest


def _find_locations(row: StorageRow, state: ClusterState) -> list[VolumeLocation]:
    locations = [p for p in find_volume_locations(state, network=True) if p.node_name(state) == row.node]
    return [p for p in locations if row.kind == "node" or row.name.partition(" ")[0] == p.claim]


def deciding_inputs(row: StorageRow, state: ClusterState, model: Model, *, from_traffic: bool) -> list[str]:
    """Describe the inputs that decide when *row* is full: the write rate, fastest growth and retained backups."""
    locations = _find_locations(row, state)
    pairs = zip(model.growth, with_traffic_growth(model, every=from_traffic).growth, strict=True)
    growth = [
        (configured, effective)
        for configured, effective in pairs
        if any(location.matches_growth(effective) for location in locations)
    ]
    rates = {effective.name: effective.per_day_bytes for _, effective in growth}
    rates |= _host_rates(row, state, model)
    fastest = sorted((name for name in rates if rates[name][1]), key=lambda name: -sum(rates[name]))[
        :MAX_LISTED_ENTRIES
    ]
    by_traffic = any(configured.per_day_bytes != effective.per_day_bytes for configured, effective in growth)
    backups = {b.name: b for location in locations for b in location.backups(model.backups) if b.name in row.holds}
    return [
        *([f"{writes_per_day(model) / DAY_S:.3g} writes/s"] if by_traffic else []),
        *(f"{format_byte_range(*rates[name])} of {name} per day" for name in fastest),
        *(f"{backup.keep} copies of {backup.name}" for backup in backups.values()),
    ]


def _host_rates(row: StorageRow, state: ClusterState, model: Model) -> dict[str, tuple[int, int]]:
    """Map the name of each hostGrowth entry on the node of *row* to its lowest and highest bytes per day."""
    rates = dict[str, tuple[int, int]]()
    if row.kind != "node":
        return rates
    labels = state.nodes[state.node_index[row.name]].labels
    for host in model.host_growth:
        if host.name in row.holds and host.node_selector.items() <= labels.items():
            low, high = rates.get(host.name, (0, 0))
            rates[host.name] = low + host.per_day_bytes[0], high + host.per_day_bytes[1]
    return rates


def uncounted_data_caveats(state: ClusterState, model: Model) -> list[str]:
    """Return a caveat for each kind of data that takes space in the volumes but is not counted."""
    purged = [growth for growth in model.growth if growth.retention_s and growth.saved and not growth.is_wal]
    locations = find_volume_locations(state, network=True)
    names = (g.name for p in locations if p.software.name == "PostgreSQL" for g in purged if p.matches_growth(g))
    if not any(names):
        return []
    return [
        f"Dead PostgreSQL rows are not included. They can add up to {100 * DEAD_ROW_SHARE:.0f}% until autovacuum runs."
    ]


def workloads_without_store(state: ClusterState, model: Model) -> list[str]:
    """Return the ``namespace/name`` of each workload with a node-local volume but no Store entry in *model*."""
    workloads = dict.fromkeys(
        (location.namespace, location.workload) for location in find_volume_locations(state) if location.workload
    )
    variants = index_variants(state, model)
    return ["/".join(key) for key in workloads if key not in variants]
