"""Build the storage plan: which growth drivers fill which volumes and disks, as a matrix of weights."""

import dataclasses
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.kubelet.disks import NETWORK, disk_bytes
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model, Monitoring
from gxsim.model.spec.storage import WAL_NAME, Backup, Growth, HostGrowth, SampleStore
from gxsim.simulation.storage.growth_drivers import (
    DAY_S,
    MONTH_DAYS,
    BackupCopies,
    DataSource,
    RandomDraws,
    RangeMedians,
    count_days_to_fill,
    count_series_targets,
    driver_levels,
    measured_source,
    scrape_interval_s,
    stop_growth,
    with_retention,
    with_traffic_growth,
)
from gxsim.simulation.storage.volume_expansion import UNKNOWN_EXPANSION, VolumeExpansion
from gxsim.simulation.storage.volume_locations import (
    VolumeLocation,
    container_counts,
    empty_dir_counts,
    find_volume_locations,
)
from gxsim.util.grouping import group_by
from gxsim.util.sentences import set_in_model

FillTarget = tuple[str, int]  # the kind and index of a fill target: a PVC ("place"), backup space, a node, AWAY or ETCD
OFF_NODE: FillTarget = ("away", 0)
ETCD: FillTarget = ("etcd", 0)
RANKING_PATHS = 16  # enough to tell which driver grows most


@dataclass(frozen=True, slots=True, kw_only=True)
class UnusedImages:
    """The unused images on a disk. The kubelet removes them while disk usage exceeds the fraction *limit*."""

    limit: float

    def usage_after_gc(self, levels_bytes: NDArray, needed_bytes: NDArray, size_bytes: float) -> NDArray:
        """Return the usage of a disk of *size_bytes* after image garbage collection.

        *levels_bytes* is the usage without garbage collection, and *needed_bytes* the part that it cannot remove.
        """
        return np.asarray(np.maximum(np.minimum(levels_bytes, self.limit * size_bytes), needed_bytes))


class ImageBytes(NamedTuple):
    """For each node, the *unused* image bytes at the start, and their growth *per_day*."""

    unused: NDArray[np.float64]
    per_day: NDArray[np.float64]


def unused_image_bytes(state: ClusterState, entries: Sequence[HostGrowth]) -> ImageBytes:
    """Compute each node's unused images from the middle of the ranges in *entries*."""
    unused, per_day = np.zeros((2, len(state.nodes)))
    for entry in (entry for entry in entries if entry.unused_share[1]):
        selected = np.array([entry.node_selector.items() <= node.labels.items() for node in state.nodes], float)
        level, growth = selected * sum(entry.level_bytes) / 2, selected * sum(entry.per_day_bytes) / 2
        unused += level * sum(entry.unused_share) / 2
        per_day += growth * sum(entry.unused_share) / 2
    return ImageBytes(unused, per_day)


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageRow:
    """Something that data fills: a volume, backup space, a node's disk, all disks, etcd's quota or off-node backups.

    *size_bytes* is inf for something without a size limit, and NaN if the input does not give it. *promised_bytes* is
    the total size of the PVCs on a node's disk, which can exceed the disk.
    """

    name: str
    kind: str  # volume | copies | node | cluster | away | etcd
    node: str = ""  # empty for a network volume
    workload: str = ""
    size_bytes: float
    promised_bytes: float = 0.0
    max_bytes: float = np.inf  # for a volume: where the quota or retention of its store ends its growth
    expansion: VolumeExpansion = UNKNOWN_EXPANSION
    holds: tuple[str, ...] = ()  # the names of the drivers that fill it, the fastest growing first
    has_unknown_claims: bool = False  # for a disk: no growth entry covers some of its volumes
    has_unknown_host: bool = False  # for a disk: no hostGrowth entry covers its system, images and logs
    unused_images: UnusedImages | None = None  # for a disk of known size with image garbage collection

    @property
    def expandable(self) -> bool:
        """True for a volume that is known to be resizable in place."""
        return self.expansion.is_allowed

    @property
    def is_growth_unknown(self) -> bool:
        """True for a volume or disk that no growth entry of the Model covers."""
        return (self.kind == "volume" or self.has_unknown_claims or self.has_unknown_host) and not self.holds


@dataclass(frozen=True, slots=True, kw_only=True)
class StoragePlan:
    """Rows, drivers, and the (rows, drivers) ``weights`` with which each driver fills each row.

    ``lead_days`` is how far before day 0 the on-node backups reach. Off-node backups start on that day too.
    """

    rows: tuple[StorageRow, ...]
    drivers: tuple[DataSource | BackupCopies, ...]
    weights: NDArray
    lead_days: int = 0

    def select_rows(self, rows: Sequence[int]) -> StoragePlan:
        """Return the plan restricted to the given row indices and the data sources and backups that fill those rows."""
        weights = self.weights[list(rows)]
        needed = set(np.flatnonzero(weights.any(axis=0)).tolist())
        copies = [driver for number in needed if isinstance(driver := self.drivers[number], BackupCopies)]
        numbers = sorted(needed.union(source for driver in copies for source, _ in driver.of))
        new_indices = {number: index for index, number in enumerate(numbers)}
        drivers = tuple(
            dataclasses.replace(driver, of=tuple((new_indices[source], times) for source, times in driver.of))
            if isinstance(driver := self.drivers[number], BackupCopies)
            else driver
            for number in numbers
        )
        return dataclasses.replace(
            self, rows=tuple(self.rows[row] for row in rows), drivers=drivers, weights=weights[:, numbers]
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanScope:
    """The PVC ``locations`` and node rows to plan. ``size_bytes`` and ``counts`` are indexed by node row."""

    locations: Sequence[VolumeLocation]
    nodes: Sequence[int]
    size_bytes: NDArray[np.float64]  # NaN if unknown
    counts: Mapping[str, NDArray[np.int64]]  # containers and emptyDirs, keyed by the ``each`` of a hostGrowth

    @classmethod
    def from_state(cls, state: ClusterState, model: Model | None = None) -> PlanScope:
        """Return the scope that covers all nodes and volumes of *state*."""
        return cls(
            locations=find_volume_locations(state, model, network=True),
            nodes=range(len(state.nodes)),
            size_bytes=np.array([size_bytes or np.nan for size_bytes in disk_bytes(state).tolist()]),
            counts={"container": container_counts(state), "emptyDir": empty_dir_counts(state)},
        )

    def narrow_to(self, location: VolumeLocation) -> PlanScope:
        """Narrow the scope to the node of *location* and all its volumes, or to just a network volume."""
        if location.node == NETWORK:
            return dataclasses.replace(self, locations=[location], nodes=[])
        colocated = [other for other in self.locations if other.node == location.node]
        return dataclasses.replace(self, locations=colocated, nodes=[location.node])


def has_storage_growth(state: ClusterState, model: Model) -> bool:
    """Return True if *model* configures growth, or the level of any PVC or disk is measured."""
    measured = state.cluster.measured
    return bool(model.growth or model.host_growth or measured.volumes or measured.node_disks)


def _growth_hint(state: ClusterState) -> str:
    """Return a hint with an option that gives growth to the largest PVC, or else to the nodes."""
    used = [location for location in find_volume_locations(state, network=True) if location.workload]
    field, entry = "hostGrowth", "name: logs"
    if used:
        largest = max(used, key=lambda location: location.size_bytes)
        field, entry = "growth", f'name: data, namespace: "{largest.namespace}", workload: "{largest.workload}"'
    option = set_in_model(f"{field}+={{{entry}, perDay: [100Mi, 500Mi], source: guess}}")
    return f"To plan nodes, add a rate such as --growth 3%/month. For disks, use --prometheus URL, or add {option}"


def build_storage_plan(
    state: ClusterState,
    model: Model,
    draws: RandomDraws | RangeMedians,
    *,
    from_traffic: bool = False,
    disks: PlanScope | None = None,
    measures_nodes: bool = True,
) -> StoragePlan:
    """Build the storage plan of *state*, or of the part in *disks*. Raise ScenarioError if no growth is known.

    Growth that is given only per write always follows the traffic. With *from_traffic*, all growth with a per-write
    rate does. A run clears *measures_nodes*: it needs to know which pod or image owns the data on a node.
    """
    if not has_storage_growth(state, model):
        raise ScenarioError("model", f"no growth is configured. {_growth_hint(state)}")
    builder = _PlanBuilder(
        state, disks or PlanScope.from_state(state, model), draws, model.control_plane.etcd_quota_bytes
    )
    for growth in with_traffic_growth(model, every=from_traffic).growth:
        builder.add_growth(growth)
    if model.monitoring is not None and model.monitoring.store is not None:
        builder.add_samples(model.monitoring, model.monitoring.store)
    for host in model.host_growth:
        builder.add_host_growth(host)
    builder.add_measured_volumes(model.growth)
    builder.apply_size_limits()
    if measures_nodes:
        builder.add_measured_nodes()
    for number, location in enumerate(builder.locations):
        for backup in location.backups(model.backups):
            builder.add_backup(number, backup)
    return _with_unused_images(builder.build(), state, model)


def _with_unused_images(planned: StoragePlan, state: ClusterState, model: Model) -> StoragePlan:
    """Attach image garbage collection to each node row of *planned* that has unused images."""
    images, limit = unused_image_bytes(state, model.host_growth), model.kubelet.image_gc_high
    has_images = (images.unused + images.per_day > 0) & (limit < 1)

    def with_images(row: StorageRow) -> StorageRow:
        if row.kind != "node" or np.isnan(row.size_bytes) or not has_images[state.node_index[row.name]]:
            return row
        return dataclasses.replace(row, unused_images=UnusedImages(limit=limit))

    return dataclasses.replace(planned, rows=tuple(map(with_images, planned.rows)))


class _PlanBuilder:
    """Collects the drivers and what they fill. Add backups after all sources. Volumes come first among the rows."""

    def __init__(
        self, state: ClusterState, disks: PlanScope, draws: RandomDraws | RangeMedians, etcd_quota_bytes: int | None
    ):
        self.state, self.draws, self.etcd_quota_bytes = state, draws, etcd_quota_bytes
        self.disks, self.locations, self.counts = disks, list(disks.locations), disks.counts
        self._in_namespace = group_by(range(len(self.locations)), lambda number: self.locations[number].namespace)
        self._drivers: list[DataSource | BackupCopies] = []
        # the source drivers and their indices, by name
        self._sources = defaultdict[str, list[tuple[int, DataSource]]](list)
        self._quotas: list[StorageRow] = []
        self._max_bytes: dict[int, float] = {}  # by the index of a volume
        self._reserved: list[StorageRow] = []
        self._off_node: dict[str, tuple[Backup, dict[int, float]]] = {}  # the data in off-node backups, by backup name
        self._filled: dict[FillTarget, dict[int, float]] = {}  # the weight of each driver, by fill target

    def fill(self, target: FillTarget, driver: int, times: float = 1.0) -> None:
        """Record that *target* holds *times* more copies of the data source or backup with the index *driver*."""
        drivers = self._filled.setdefault(target, {})
        drivers[driver] = drivers.get(driver, 0.0) + times

    def add_growth(self, growth: Growth) -> None:
        """Add a ``growth`` entry, filling each volume that it covers."""
        between, name = self.draws.between, growth.name
        source = DataSource(
            name=name,
            per_day=between(f"growth/{name}", growth.per_day_bytes, growth.distribution),
            trend=np.expm1(np.log1p(between(f"trend/{name}", growth.per_month)) / MONTH_DAYS),
            level=between(f"level/{name}", growth.level_bytes),
            age_days=growth.age_s / DAY_S,
            retention_days=_days(growth.retention_s),
            purge_days=growth.purge_every_s / DAY_S,
            saved=growth.saved,
        )
        times = float(self.counts["container"].sum()) if growth.each == "container" else 1.0
        for number in self._in_namespace[growth.namespace]:
            if self.locations[number].matches_growth(growth):
                retained = with_retention(source, self.locations[number].limits.retention_s)
                self.fill(("place", number), self._source(retained), times)

    def add_host_growth(self, host: HostGrowth) -> None:
        """Add a ``hostGrowth`` entry, filling each node that it selects."""
        driver = self._source(
            DataSource(
                name=host.name,
                per_day=self.draws.between(f"growth/{host.name}", host.per_day_bytes),
                trend=np.zeros(self.draws.paths),
                level=self.draws.between(f"level/{host.name}", host.level_bytes),
                retention_days=_days(host.retention_s),
                unused_share=sum(host.unused_share) / 2,
            )
        )
        if host.is_etcd_database:
            self.fill(ETCD, driver)
        for node in self.disks.nodes:
            if all(self.state.nodes[node].labels.get(key) == value for key, value in host.node_selector.items()):
                times = float(self.counts[host.each][node]) if host.each in self.counts else 1.0
                self.fill(("node", node), driver, times)

    def add_measured_volumes(self, configured: Sequence[Growth]) -> None:
        """Add what is measured of network volumes, unless it is *configured*.

        For a local volume, the kubelet may report the whole file system that it shares with others.
        """
        for number, location in enumerate(self.locations):
            disk = self.state.cluster.measured.volumes.get(location.claim)
            if disk is None or location.node != NETWORK:
                continue
            if any(any(growth.level_bytes) or growth.age_s for growth in configured if location.matches_growth(growth)):
                continue
            self.locations[number] = dataclasses.replace(
                location, size_bytes=round(disk.capacity_bytes or location.size_bytes)
            )
            grows = ("place", number) not in self._filled
            self._fill_measured(("place", number), measured_source(disk, self.draws, location.limits, grows=grows))

    def apply_size_limits(self) -> None:
        """End the growth of each volume at the limit of its store, and add a row for each quota."""
        by_store = defaultdict[str, list[tuple[float, int, dict[int, float]]]](list)
        for number, location in enumerate(self.locations):
            if location.store is None or np.isinf(location.limits.max_bytes):
                continue
            sources = self._find_database_sources(number)
            weights = {driver: self._filled["place", number][driver] for driver in sources}
            contents = [(source, weights[driver]) for driver, source in sources.items()]
            days = count_days_to_fill(contents, location.limits.max_bytes)
            if sources and np.isfinite(location.limits.quota_bytes):
                by_store[location.store.name].append((days, number, weights))
            if 0 <= days < np.inf:
                self._stop_growth(number, sources, days)
        for name, members in by_store.items():
            _, number, weights = min(members)  # The first member to reach the quota stops all writes.
            self._filled["quota", len(self._quotas)] = weights
            limits = self.locations[number].limits
            self._quotas.append(StorageRow(name=name, kind="etcd", workload=name, size_bytes=limits.quota_bytes))

    def _find_database_sources(self, number: int) -> dict[int, DataSource]:
        """Return the data sources in a volume other than WAL, by their index."""
        sources = {}
        for driver in self._filled.get(("place", number), ()):
            source = self._drivers[driver]
            if isinstance(source, DataSource) and not WAL_NAME.search(source.name):
                sources[driver] = source
        return sources

    def _stop_growth(self, number: int, sources: Mapping[int, DataSource], days: float) -> None:
        """Let the *sources* in a volume grow for *days*, unless the volume is full before that."""
        location, filled = self.locations[number], self._filled["place", number]
        if len(sources) == len(filled):
            self._max_bytes[number] = location.limits.max_bytes
        if location.node != NETWORK or location.limits.max_bytes < location.size_bytes:
            for driver, source in sources.items():
                self.fill(("place", number), self._source(stop_growth(source, days)), filled.pop(driver))

    def add_measured_nodes(self) -> None:
        """Add what is measured of the node disks that no ``hostGrowth`` fills."""
        size_bytes = self.disks.size_bytes.astype(float)
        for node in self.disks.nodes:
            disk = self.state.cluster.measured.node_disks.get(self.state.nodes[node].name)
            if disk and ("node", node) not in self._filled:
                size_bytes[node] = disk.capacity_bytes or size_bytes[node]
                self._fill_measured(("node", node), measured_source(disk, self.draws))
        self.disks = dataclasses.replace(self.disks, size_bytes=size_bytes)

    def _fill_measured(self, target: FillTarget, source: DataSource | None) -> None:
        if source:
            self._drivers.append(source)
            self.fill(target, len(self._drivers) - 1)

    def add_samples(self, monitoring: Monitoring, store: SampleStore) -> None:
        """Add the samples of Prometheus, whose volume follows from its series and scrape intervals."""
        samples = np.zeros(self.draws.paths)
        for series in store.series:
            count = self.draws.between(f"series/{series.job}/{series.each}", series.count)
            samples += (
                count * count_series_targets(self.state, series) * DAY_S / scrape_interval_s(monitoring, series.job)
            )
        zeros = np.zeros(self.draws.paths)
        per_day = samples * self.draws.between("sample size", store.sample_size_bytes)
        source = DataSource(name="samples", per_day=per_day, trend=zeros, level=zeros)
        for number in self._in_namespace[store.namespace]:
            location = self.locations[number]
            if location.workload == store.workload and not location.is_wal_volume:
                self.fill(("place", number), self._source(with_retention(source, location.limits.retention_s)))

    def add_backup(self, number: int, backup: Backup) -> None:
        """Add *backup* of the volume with index *number*: off-node, in reserved space on its node, or in the volume."""
        location = self.locations[number]
        drivers = self._filled.get(("place", number), {}).items()
        data = {driver: times for driver, times in drivers if getattr(self._drivers[driver], "saved", False)}
        if not data:
            return
        if backup.off_node:
            total = self._off_node.setdefault(backup.name, (backup, {}))[1]
            for driver, times in data.items():
                total[driver] = total.get(driver, 0.0) + times
            return
        driver = self._copies(backup, data)
        if backup.reserved_bytes is None:
            self._max_bytes.pop(number, None)
            self.fill(("place", number), driver)
            return
        self.fill(("copies", len(self._reserved)), driver)
        self._reserved.append(self._row(location, "copies", f"{location.claim} ({backup.name})", backup.reserved_bytes))

    def _source(self, source: DataSource) -> int:
        """Add *source* to the plan unless an equivalent one exists, and return its index in ``drivers``."""
        for number, known in self._sources[source.name]:
            if known.is_equivalent(source):
                return number
        self._sources[source.name].append((len(self._drivers), source))
        self._drivers.append(source)
        return len(self._drivers) - 1

    def _copies(self, backup: Backup, data: Mapping[int, float]) -> int:
        """Add the retained copies of *backup* to the plan unless they exist, and return their index in ``drivers``.

        *data* maps the index of each backed-up data source to how many times it is included.
        """
        sources = tuple(data.items())
        for number, known in enumerate(self._drivers):
            if isinstance(known, BackupCopies) and (known.name, known.of) == (backup.name, sources):
                return number
        self._drivers.append(
            BackupCopies(
                name=backup.name,
                of=sources,
                every_days=backup.every_s / DAY_S,
                keep=backup.keep,
                ratio=self.draws.between(f"copy/{backup.name}", backup.size_ratio),
                away=backup.off_node,
            )
        )
        return len(self._drivers) - 1

    def build(self) -> StoragePlan:
        """Build the plan, adding rows for each node, the cluster total, off-node backups and etcd."""
        for backup, data in self._off_node.values():
            self.fill(OFF_NODE, self._copies(backup, data))
        rows = [self._row(location, "volume", location.claim, location.size_bytes) for location in self.locations]
        rows += self._reserved
        for number, max_bytes in self._max_bytes.items():
            rows[number] = dataclasses.replace(rows[number], max_bytes=max_bytes)
        weights = [self._weights(("place", i)) for i in range(len(self.locations))]
        weights += [self._weights(("copies", i)) for i in range(len(self._reserved))]
        positions = {self.state.nodes[node].name: position for position, node in enumerate(self.disks.nodes)}
        on_nodes, promised = np.zeros((len(positions), len(self._drivers))), np.zeros(len(positions))
        for i, node in enumerate(self.disks.nodes):
            on_nodes[i] = self._weights(("node", node))
        for row, row_weights in zip(rows, weights, strict=True):
            if not row.node:
                continue
            on_nodes[positions[row.node]] += row_weights
            promised[positions[row.node]] += np.nan_to_num(row.size_bytes)
        unknown = {row.node for row, held in zip(rows, weights, strict=True) if row.node and not held.any()}
        disks = self.disks.size_bytes[list(self.disks.nodes)]
        for i, node in enumerate(self.disks.nodes):
            name = self.state.nodes[node].name
            disk = StorageRow(
                name=name,
                kind="node",
                node=name,
                size_bytes=float(disks[i]),
                promised_bytes=float(promised[i]),
                has_unknown_claims=name in unknown,
                has_unknown_host=("node", node) not in self._filled,
            )
            rows.append(disk)
        cluster = StorageRow(
            name="cluster",
            kind="cluster",
            size_bytes=float(disks.sum()),
            promised_bytes=float(promised.sum()),
            has_unknown_claims=bool(unknown),
            has_unknown_host=any(row.has_unknown_host for row in rows),
        )
        rows.append(cluster)
        table = [*weights, *on_nodes, on_nodes.sum(axis=0)]
        if OFF_NODE in self._filled:
            rows.append(StorageRow(name="copies away from the nodes", kind="away", size_bytes=np.inf))
            table.append(self._weights(OFF_NODE))
        if ETCD in self._filled and self.etcd_quota_bytes is not None:
            rows.append(StorageRow(name="etcd's database", kind="etcd", size_bytes=float(self.etcd_quota_bytes)))
            table.append(self._weights(ETCD))
        rows += self._quotas
        table += [self._weights(("quota", number)) for number in range(len(self._quotas))]
        names = [driver.name for driver in self._drivers]
        local = [copies for copies in self._drivers if isinstance(copies, BackupCopies) and not copies.away]
        lead_days = int(np.ceil(max((copies.every_days * (copies.keep + 1) for copies in local), default=0.0)))
        growth_bytes = self._measure_first_month(lead_days)
        return StoragePlan(
            rows=tuple(
                _with_driver_names(row, names, row_weights, growth_bytes)
                for row, row_weights in zip(rows, table, strict=True)
            ),
            drivers=tuple(self._drivers),
            weights=np.array(table),
            lead_days=lead_days,
        )

    def _measure_first_month(self, lead_days: int) -> NDArray:
        """Return the mean growth of each data source and backup in the first month, in bytes."""
        days = np.arange(-lead_days, round(MONTH_DAYS) + 1, dtype=float)
        levels = driver_levels(self._drivers, days, slice(0, min(self.draws.paths, RANKING_PATHS)))
        return np.asarray((levels[:, :, -1] - levels[:, :, lead_days]).mean(axis=1))

    def _weights(self, target: FillTarget) -> NDArray:
        """Return how many copies of each data source and backup *target* holds."""
        drivers = self._filled.get(target, {})
        weights = np.zeros(len(self._drivers))
        weights[list(drivers)] = list(drivers.values())
        return weights

    def _row(self, location: VolumeLocation, kind: str, name: str, size_bytes: int) -> StorageRow:
        """Build the plan row for the PVC at *location*, or for its backup space. A *size_bytes* of 0 means unknown."""
        return StorageRow(
            name=name,
            kind=kind,
            node=location.node_name(self.state),
            workload=f"{location.namespace}/{location.workload}",
            size_bytes=float(size_bytes or np.nan),
            expansion=location.expansion,
        )


def _days(seconds: float | None) -> float | None:
    return None if seconds is None else seconds / DAY_S


def _with_driver_names(row: StorageRow, names: Sequence[str], filled: NDArray, growth_bytes: NDArray) -> StorageRow:
    """Return *row* with ``holds`` set to the *names* of the data sources and backups that fill it.

    *filled* has one weight per name, which is 0 for those that do not. Those with the most *growth_bytes* come first.
    """
    by_name = defaultdict[str, float](float)
    for driver in np.flatnonzero(filled).tolist():
        by_name[names[driver]] += filled[driver] * growth_bytes[driver]
    return dataclasses.replace(row, holds=tuple(sorted(by_name, key=lambda name: -by_name[name])))
