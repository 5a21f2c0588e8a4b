"""Which data fills which volume and disk: from the cluster and the model to rows of weights over drivers."""

import dataclasses
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.kubelet.disks import NETWORK, disk_bytes
from gxsim.kube.state import ClusterState
from gxsim.loader.scenario.kinds import API_VERSION
from gxsim.model.spec.model import Model, Monitoring
from gxsim.model.spec.storage import Backup, Growth, HostGrowth, SampleStore
from gxsim.simulation.storage.databases import prometheus_block_s
from gxsim.simulation.storage.drivers import (
    DAY_S,
    MONTH_DAYS,
    Copies,
    Draws,
    Middles,
    Source,
    coupled,
    interval_s,
    series_of,
)
from gxsim.simulation.storage.unused_images import UnusedImages, image_bytes
from gxsim.simulation.storage.volume_locations import Place, container_counts, empty_dir_counts, places

Filled = tuple[str, int]  # what is filled: a place, space for copies, a node, or AWAY
AWAY: Filled = ("away", 0)
ETCD: Filled = ("etcd", 0)


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """Something that data fills: a volume, space for copies, a node's disk, all disks, the quota of etcd; or copies
    away from all nodes.

    What has no size of its own, such as the last, has an infinite one; a size that the input does not give is NaN.
    *promised_bytes* are the claims on a node's disk, which share it whatever they add up to.
    """

    name: str
    kind: str  # volume | copies | node | cluster | away | etcd
    node: str  # empty for a network volume
    workload: str
    size_bytes: float
    promised_bytes: float = 0.0
    expandable: bool = False
    holds: tuple[str, ...] = ()  # names of what grows there
    has_unknown_claims: bool = False  # of a disk: no growth is about some of its volumes
    has_unknown_host: bool = False  # of a disk: no hostGrowth is about its system, images and logs
    unused_images: UnusedImages | None = None  # of a disk of known size whose kubelet removes some

    @property
    def is_growth_unknown(self) -> bool:
        """Whether it is a volume or a disk that no growth of the Model is about."""
        return (self.kind == "volume" or self.has_unknown_claims or self.has_unknown_host) and not self.holds


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """Rows, drivers and which fills which: ``weights`` is (rows, drivers).

    ``lead_days`` are the days before day 0 that copies on the nodes reach back to; those elsewhere begin with them.
    """

    rows: tuple[Row, ...]
    drivers: tuple[Source | Copies, ...]
    weights: NDArray
    lead_days: int = 0

    def of_rows(self, rows: Sequence[int]) -> "Plan":
        """Some of the *rows*, with the drivers that these need."""
        weights = self.weights[list(rows)]
        needed = set(np.flatnonzero(weights.any(axis=0)).tolist())
        copies = [driver for number in needed if isinstance(driver := self.drivers[number], Copies)]
        numbers = sorted(needed.union(source for driver in copies for source, _ in driver.of))
        places = {number: place for place, number in enumerate(numbers)}
        drivers = tuple(
            dataclasses.replace(driver, of=tuple((places[source], times) for source, times in driver.of))
            if isinstance(driver := self.drivers[number], Copies)
            else driver
            for number in numbers
        )
        return dataclasses.replace(
            self, rows=tuple(self.rows[row] for row in rows), drivers=drivers, weights=weights[:, numbers]
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Disks:
    """The ``places`` and the rows of the ``nodes`` to plan; of all nodes their sizes, and ``counts`` of what grows."""

    places: Sequence[Place]
    nodes: Sequence[int]
    size_bytes: NDArray[np.float64]  # NaN: unknown
    counts: Mapping[str, NDArray[np.int64]]  # by ``each`` of a hostGrowth

    @classmethod
    def of(cls, state: ClusterState) -> "Disks":
        """All of *state*."""
        return cls(
            places=places(state, network=True),
            nodes=range(len(state.nodes)),
            size_bytes=np.array([size_bytes or np.nan for size_bytes in disk_bytes(state).tolist()]),
            counts={"container": container_counts(state), "emptyDir": empty_dir_counts(state)},
        )

    def around(self, place: Place) -> "Disks":
        """The node of *place* with all its volumes; a network volume alone."""
        if place.node == NETWORK:
            return dataclasses.replace(self, places=[place], nodes=[])
        beside = [other for other in self.places if other.node == place.node]
        return dataclasses.replace(self, places=beside, nodes=[place.node])


def _how_to_state_growth(state: ClusterState) -> str:
    """A command that writes a Model in which the largest claim of a workload grows, or else the disk of each node."""
    used = [place for place in places(state, network=True) if place.workload]
    field, entry = "hostGrowth", "name: logs"
    if used:
        largest = max(used, key=lambda place: place.size_bytes)
        field, entry = "growth", f'name: data, namespace: "{largest.namespace}", workload: "{largest.workload}"'
    spec = f"{{{field}: [{{{entry}, perDay: [100Mi, 500Mi], source: guess}}]}}"
    model = f"{{apiVersion: {API_VERSION}, kind: Model, metadata: {{name: growth}}, spec: {spec}}}"
    how = f"Add {field} with your own perDay to your Model. To create one, run this and add -f growth.yaml"
    return f"{how}: echo '{model}' > growth.yaml"


def plan(
    state: ClusterState, model: Model, draws: Draws | Middles, *, from_traffic: bool = False, disks: Disks | None = None
) -> Plan:
    """Rows and drivers of the cluster as it stands; *from_traffic* takes growth per write wherever the model gives it.

    Growth that is given per write alone follows the traffic anyway. With *disks*, only these are planned. Raises
    ScenarioError where no growth is stated at all.
    """
    if not (model.growth or model.host_growth):
        raise ScenarioError("model", f"no growth is configured. {_how_to_state_growth(state)}")
    builder = _Builder(state, disks or Disks.of(state), draws, model.control_plane.etcd_quota_bytes)
    for growth in coupled(model, every=from_traffic).growth:
        builder.grow(growth)
    if model.monitoring is not None and model.monitoring.store is not None:
        builder.store_samples(model.monitoring, model.monitoring.store)
    for host in model.host_growth:
        builder.grow_hosts(host)
    for number, place in enumerate(builder.places):
        for backup in place.backups(model.backups):
            builder.copy(number, backup)
    return _with_unused_images(builder.plan(), state, model)


def _with_unused_images(planned: Plan, state: ClusterState, model: Model) -> Plan:
    (unused, _, share), limit = image_bytes(state, model.host_growth), model.kubelet.image_gc_high

    def with_images(row: Row) -> Row:
        if row.kind != "node" or limit >= 1 or np.isnan(row.size_bytes) or not share[at := state.node_index[row.name]]:
            return row
        images = UnusedImages(bytes=float(unused[at]), share=float(share[at]), limit=limit)
        return dataclasses.replace(row, unused_images=images)

    return dataclasses.replace(planned, rows=tuple(map(with_images, planned.rows)))


class _Builder:
    """Collects drivers and what they fill; copies come after all sources, places first among the rows."""

    def __init__(self, state: ClusterState, disks: Disks, draws: Draws | Middles, etcd_quota_bytes: int | None):
        self.state, self.draws, self.etcd_quota_bytes = state, draws, etcd_quota_bytes
        self.disks, self.places, self.counts = disks, disks.places, disks.counts
        self._in_namespace = defaultdict[str, list[int]](list)
        for number, place in enumerate(self.places):
            self._in_namespace[place.namespace].append(number)
        self._drivers: list[Source | Copies] = []
        self._sources = defaultdict[str, list[tuple[int, Source]]](list)  # those of the drivers, by their name
        self._reserved: list[Row] = []
        self._away: dict[str, tuple[Backup, dict[int, float]]] = {}  # what copies off the nodes hold, by their name
        self._filled: dict[Filled, dict[int, float]] = {}  # drivers and times, by what they fill

    def fill(self, what: Filled, driver: int, times: float = 1.0) -> None:
        """Let *driver* fill something, so many times."""
        drivers = self._filled.setdefault(what, {})
        drivers[driver] = drivers.get(driver, 0.0) + times

    def grow(self, growth: Growth) -> None:
        """Take in an entry of ``growth``."""
        between, name = self.draws.between, growth.name
        driver = self._source(
            Source(
                name=name,
                per_day=between(f"growth/{name}", growth.per_day_bytes, growth.distribution),
                trend=np.expm1(np.log1p(between(f"trend/{name}", growth.per_month)) / MONTH_DAYS),
                level=between(f"level/{name}", growth.level_bytes),
                age_days=growth.age_s / DAY_S,
                retention_days=_days(growth.retention_s),
                purge_days=growth.purge_every_s / DAY_S,
                saved=growth.saved,
            )
        )
        times = float(self.counts["container"].sum()) if growth.each == "container" else 1.0
        for number in self._in_namespace[growth.namespace]:
            if self.places[number].grows(growth):
                self.fill(("place", number), driver, times)

    def grow_hosts(self, host: HostGrowth) -> None:
        """Take in an entry of ``hostGrowth``."""
        driver = self._source(
            Source(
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

    def store_samples(self, monitoring: Monitoring, store: SampleStore) -> None:
        """Take in the samples of Prometheus, whose amount follows from the series."""
        samples = np.zeros(self.draws.paths)
        for series in store.series:
            count = self.draws.between(f"series/{series.job}/{series.each}", series.count)
            samples += count * series_of(self.state, series) * DAY_S / interval_s(monitoring, series.job)
        none = np.zeros(self.draws.paths)
        driver = self._source(
            Source(
                name="samples",
                per_day=samples * self.draws.between("sample size", store.sample_size_bytes),
                trend=none,
                level=none,
                retention_days=_days(store.retention_s),
                purge_days=prometheus_block_s(store.retention_s) / DAY_S,
            )
        )
        for number, place in enumerate(self.places):
            if (place.namespace, place.workload) == (store.namespace, store.workload):
                self.fill(("place", number), driver)

    def copy(self, number: int, backup: Backup) -> None:
        """Take in the copies of a place: away from it, in reserved space on its node, or beside the data."""
        place = self.places[number]
        drivers = self._filled.get(("place", number), {}).items()
        data = {driver: times for driver, times in drivers if getattr(self._drivers[driver], "saved", False)}
        if not data:
            return
        if backup.off_node:
            total = self._away.setdefault(backup.name, (backup, {}))[1]
            for driver, times in data.items():
                total[driver] = total.get(driver, 0.0) + times
            return
        driver = self._copies(backup, data)
        if backup.reserved_bytes is None:
            self.fill(("place", number), driver)
            return
        self.fill(("copies", len(self._reserved)), driver)
        self._reserved.append(self._row(place, "copies", f"{place.claim} ({backup.name})", backup.reserved_bytes))

    def _source(self, source: Source) -> int:
        """The driver of *source*, which is taken in when none is like it."""
        for number, known in self._sources[source.name]:
            if known.is_like(source):
                return number
        self._sources[source.name].append((len(self._drivers), source))
        self._drivers.append(source)
        return len(self._drivers) - 1

    def _copies(self, backup: Backup, data: Mapping[int, float]) -> int:
        """The driver of the copies of *data*, which is taken in when it is new."""
        of = tuple(data.items())
        for number, known in enumerate(self._drivers):
            if isinstance(known, Copies) and (known.name, known.of) == (backup.name, of):
                return number
        self._drivers.append(
            Copies(
                name=backup.name,
                of=of,
                every_days=backup.every_s / DAY_S,
                keep=backup.keep,
                ratio=self.draws.between(f"copy/{backup.name}", backup.size_ratio),
                away=backup.off_node,
            )
        )
        return len(self._drivers) - 1

    def plan(self) -> Plan:
        """Everything collected, with the sums over nodes, over the cluster, and of the copies away from both."""
        for backup, data in self._away.values():
            self.fill(AWAY, self._copies(backup, data))
        rows = [self._row(place, "volume", place.claim, place.size_bytes) for place in self.places] + self._reserved
        filled = [("place", i) for i in range(len(self.places))] + [("copies", i) for i in range(len(self._reserved))]
        weights = [self._weights(what) for what in filled]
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
            disk = _sum_row(name, "node", float(disks[i]), float(promised[i]), unknown=name in unknown)
            rows.append(dataclasses.replace(disk, has_unknown_host=("node", node) not in self._filled))
        cluster = _sum_row("cluster", "cluster", float(disks.sum()), float(promised.sum()), unknown=bool(unknown))
        rows.append(dataclasses.replace(cluster, has_unknown_host=any(row.has_unknown_host for row in rows)))
        table = [*weights, *on_nodes, on_nodes.sum(axis=0)]
        if AWAY in self._filled:
            rows.append(_sum_row("copies away from the nodes", "away", np.inf))
            table.append(self._weights(AWAY))
        if ETCD in self._filled and self.etcd_quota_bytes is not None:
            rows.append(_sum_row("etcd's database", "etcd", float(self.etcd_quota_bytes)))
            table.append(self._weights(ETCD))
        names = [driver.name for driver in self._drivers]
        local = [copies for copies in self._drivers if isinstance(copies, Copies) and not copies.away]
        return Plan(
            rows=tuple(_holding(row, names, row_weights) for row, row_weights in zip(rows, table, strict=True)),
            drivers=tuple(self._drivers),
            weights=np.array(table),
            lead_days=int(np.ceil(max((copies.every_days * (copies.keep + 1) for copies in local), default=0.0))),
        )

    def _weights(self, what: Filled) -> NDArray:
        drivers = self._filled.get(what, {})
        weights = np.zeros(len(self._drivers))
        weights[list(drivers)] = list(drivers.values())
        return weights

    def _row(self, place: Place, kind: str, name: str, size_bytes: int) -> Row:
        return Row(
            name=name,
            kind=kind,
            node=place.node_name(self.state),
            workload=f"{place.namespace}/{place.workload}",
            size_bytes=float(size_bytes or np.nan),
            expandable=place.expandable,
        )


def _days(seconds: float | None) -> float | None:
    return None if seconds is None else seconds / DAY_S


def _sum_row(name: str, kind: str, size_bytes: float, promised_bytes: float = 0.0, *, unknown: bool = False) -> Row:
    return Row(
        name=name,
        kind=kind,
        node=name if kind == "node" else "",
        workload="",
        size_bytes=size_bytes,
        promised_bytes=promised_bytes,
        has_unknown_claims=unknown,
    )


def _holding(row: Row, names: Sequence[str], filled: NDArray) -> Row:
    drivers = dict.fromkeys(names[driver] for driver in np.flatnonzero(filled).tolist())
    return dataclasses.replace(row, holds=tuple(drivers))
