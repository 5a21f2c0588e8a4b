"""The storage part of a Model: data growth, backups and durability."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields
from fnmatch import fnmatchcase
from typing import Any

from gxsim.model.base.fields import spec, yaml_name

_ETCD = re.compile(r"\betcd\b", re.IGNORECASE)
_NOT_DATABASE = re.compile(r"snapshot|backup|\bwal\b|\blogs?\b", re.IGNORECASE)  # etcd's files other than its database
WAL_NAME = re.compile(r"(?<![a-z])(wal|xlog)s?(?![a-z])|write.ahead", re.IGNORECASE)


class _Default(float):
    """A default value, as distinct from the same number in a document."""


class _EntryWithRanges:
    """Base of the dataclasses whose ranges must have their lower bound first."""

    __slots__ = ()

    def __post_init__(self: Any) -> None:
        for field in fields(self):
            value = getattr(self, field.name)
            if isinstance(value, tuple) and len(value) == 2 and not isinstance(value[0], str) and value[0] > value[1]:
                problem = f"the lower bound must come first, got [{value[0]:g}, {value[1]:g}]"
                raise ValueError(f"{yaml_name(field.name)}: {problem}")


@dataclass(frozen=True, slots=True, kw_only=True)
class Growth(_EntryWithRanges):
    """The growth of each volume of a workload. Data older than `retention` is removed.

    Entries with the same name grow at the same rate, like one ledger that is stored on every orderer and peer.
    """

    name: str = spec(doc="Name of the data. A name containing `WAL` marks the log that a replication slot retains")
    namespace: str = spec(doc="Namespace of the workload")
    workload: str = spec(doc="Name of the workload. Shell patterns such as orderer* are allowed")
    ordinal: int | None = spec(
        None, doc="Ordinal of the only StatefulSet pod whose volume grows. Defaults to all pods", ge=0
    )
    per_day_bytes: tuple[int, int] = spec(
        (0, 0), doc="Minimum and maximum growth per day. By default it is derived from perWrite and the traffic", ge=0
    )
    per_write_bytes: tuple[int, int] | None = spec(
        None,
        doc="Minimum and maximum growth per write on the request paths. If perDay is also set, used only by "
        "forecast --traffic",
        ge=0,
        small=True,
    )
    distribution: str = spec(
        "uniform",
        doc="Distribution of the rate over its range. triangular peaks in the middle; lognormal treats the range "
        "as p10 to p90",
        choices=("uniform", "triangular", "lognormal"),
    )
    each: str = spec(
        "volume",
        doc="Whether the growth is per volume, or per container whose logs the volume stores",
        choices=("volume", "container"),
    )
    per_month: tuple[float, float] = spec(
        (0.0, 0.0), doc="Minimum and maximum monthly increase of the rate. 0.02 means 2%", gt=-1
    )
    level_bytes: tuple[int, int] = spec((0, 0), doc="Minimum and maximum fixed size, in addition to the growth", ge=0)
    age_s: float = spec(0.0, doc="Age of the data at the start of the run", ge=0)
    saved: bool = spec(True, doc="Whether backups include this data. Set it to false for a WAL, for example")
    retention_s: float | None = spec(
        None, doc="Retention period. Defaults to that in the flags of Prometheus; other data is kept forever", gt=0
    )
    purge_every_s: float = spec(86400.0, doc="Interval at which expired data is purged", gt=0)
    source: str = spec("", doc="Source of these values")

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.distribution == "lognormal" and 0 in (self._rates_bytes()[0], (self.per_write_bytes or (1,))[0]):
            raise ValueError("distribution: lognormal requires rates above 0; use a lower bound such as 1M")

    @property
    def is_wal(self) -> bool:
        """True if the entry's name denotes a write-ahead log, and it grows and has a retention."""
        return bool(WAL_NAME.search(self.name)) and self.retention_s is not None and self._rates_bytes()[1] > 0

    def _rates_bytes(self) -> tuple[int, int]:
        """Return the growth range per day, or per write if no daily growth is configured."""
        return self.per_day_bytes if self.per_day_bytes[1] else self.per_write_bytes or (0, 0)


@dataclass(frozen=True, slots=True, kw_only=True)
class MeanWrites:
    """The long-term mean of the writes on the request paths, if the populations' rates describe a peak.

    Data growth per write follows this mean. Requests, latency and capacity are simulated at the populations' rates.
    """

    rate: float = spec(doc="Writes per second, averaged over months", gt=0)
    source: str = spec("", doc="Source of this value")


@dataclass(frozen=True, slots=True, kw_only=True)
class HostGrowth(_EntryWithRanges):
    """Data on a node's disk outside volumes, such as images, logs, etcd and the system. All matching entries add up."""

    name: str = spec(
        doc="Name of the data. A growing entry with `etcd` in its name is the etcd database, limited by "
        "`controlPlane.etcdQuota`"
    )
    node_selector: Mapping[str, str] = spec(doc="Node labels to match. Empty matches all nodes", factory=dict)
    each: str = spec(
        "node",
        doc="Whether the amounts are per node, per container or per emptyDir. The last two are freed with their pod",
        choices=("node", "container", "emptyDir"),
    )
    level_bytes: tuple[int, int] = spec((0, 0), doc="Minimum and maximum initial size", ge=0)
    unused_share: tuple[float, float] = spec(
        (0.0, 0.0), doc="Minimum and maximum fraction that image garbage collection can reclaim", ge=0, le=1
    )
    per_day_bytes: tuple[int, int] = spec((0, 0), doc="Minimum and maximum growth per day", ge=0)
    retention_s: float | None = spec(None, doc="Retention period. By default data is kept forever", gt=0)
    source: str = spec("", doc="Source of these values")

    @property
    def is_etcd_database(self) -> bool:
        """True if the entry grows and its name refers to etcd's database."""
        named = _ETCD.search(self.name) and not _NOT_DATABASE.search(self.name)
        return bool(named) and self.per_day_bytes[1] > 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Backup(_EntryWithRanges):
    """A backup schedule and its restore time."""

    name: str = spec(doc="Name of the backup")
    namespace: str = spec(doc="Namespace of the workload")
    workload: str = spec(doc="Name of the workload. Shell patterns such as orderer* are allowed")
    every_s: float = spec(doc="Interval between backups", gt=0)
    keep: int = spec(doc="Number of backups retained", ge=1)
    restore_s: tuple[float, float] = spec(doc="Minimum and maximum restore time", ge=0)
    size_ratio: tuple[float, float] = spec(
        (1.0, 1.0), doc="Minimum and maximum ratio of backup size to data size", gt=0
    )
    copy_s: tuple[float, float] = spec((0.0, 0.0), doc="Minimum and maximum time to take a backup", ge=0)
    replicated: bool = spec(False, doc="Whether other members hold the same data")
    off_node: bool = spec(False, doc="Whether backups survive the failure of the volume's node")
    reserved_bytes: int | None = spec(None, doc="Space reserved for backups, if any", gt=0)
    source: str = spec("", doc="Source of these values")

    def matches_workload(self, namespace: str, workload: str) -> bool:
        """Return True if the entry matches this workload."""
        return self.namespace == namespace and fnmatchcase(workload, self.workload)


@dataclass(frozen=True, slots=True, kw_only=True)
class Store(_EntryWithRanges):
    """The durability and replication of a workload's data. The first matching entry applies."""

    name: str = spec(doc="Name of the variant, such as independent or streaming replica")
    namespace: str = spec(doc="Namespace of the workload")
    workload: str = spec(doc="Name of the workload. Shell patterns such as orderer* are allowed")
    in_force: bool = spec(True, doc="Whether this variant is deployed. Set it to false to compare a planned variant")
    persistence: str = spec(
        "log",
        doc="Where acknowledged writes are persisted: in a log, or only in the latest snapshot",
        choices=("log", "snapshot"),
    )
    process_loss_s: tuple[float, float] = spec(
        (0.0, 0.0), doc="Window of acknowledged writes lost when the process is killed", ge=0
    )
    power_loss_s: tuple[float, float] = spec(
        (0.0, 0.0), doc="Window of acknowledged writes lost when the host fails", ge=0
    )
    recovery_s: tuple[float, float] = spec(
        (0.0, 0.0),
        doc="Crash recovery time, from process start to serving. Counts as part of podTimings.ready, if that is set",
        ge=0,
    )
    wal_bytes: tuple[int, int] | None = spec(
        None, doc="Size of PostgreSQL's WAL since the last checkpoint. Replaying it adds to the recovery time", ge=0
    )
    replicas: int = spec(0, doc="Number of additional copies on other nodes, such as standbys or group members", ge=0)
    pods_with_data: tuple[str, ...] | None = spec(
        None, doc="Pods that hold the data, if there are no replicas. Requests to other pods fail. By default none fail"
    )
    replica_lag_s: tuple[float, float] = spec((0.0, 0.0), doc="Replication lag", ge=0)
    failover_s: tuple[float, float] | None = spec(
        None, doc="Automatic failover time. By default no replica is promoted", ge=0
    )
    archive_lag_s: tuple[float, float] | None = spec(
        None, doc="Lag of the off-node log archive. By default there is no archive", ge=0
    )
    restore_rate_bytes: tuple[int, int] | None = spec(
        None,
        doc="Bytes per second at which a backup or member is restored. By default the backup's restore time applies",
        gt=0,
    )
    no_backup: bool = spec(
        False, doc="Whether the store is known to have no backup. Otherwise a Model without backups leaves this unknown"
    )
    slots: bool | None = spec(
        None, doc="Whether the primary retains WAL for a replica that is down. Defaults to true for PostgreSQL"
    )
    max_slot_wal_keep_bytes: int | None = spec(
        None,
        doc="WAL size at which a slot is dropped. Defaults to max_slot_wal_keep_size in the settings, or else "
        "unlimited",
        ge=0,
    )
    slot_timeout_s: float | None = spec(
        None,
        doc="Time after which the slot of a failed replica is dropped. By default only Patroni drops it",
        gt=0,
    )
    quota_bytes: int | None = spec(
        None, doc="Database size at which etcd rejects writes. Defaults to its --quota-backend-bytes", gt=0
    )
    source: str = spec("", doc="Source of these values")

    def matches_workload(self, namespace: str, workload: str) -> bool:
        """Return True if the entry matches this workload."""
        return self.namespace == namespace and fnmatchcase(workload, self.workload)

    def lacks_data(self, pod: str, workload: str) -> bool:
        """Return True if ``podsWithData`` excludes *pod*. A Deployment's pods are listed by the *workload* name."""
        return self.pods_with_data is not None and not {pod, workload} & {*self.pods_with_data}


STANDBY_LABEL = "gxsim/standby-of"  # on the pod that --with standby adds as a copy of a workload
STATEMENT_FIELDS = {  # metric -> the field with its documented value; writes are compared with the Model's traffic
    "growth": "amount_bytes",
    "relativeGrowth": "share",
    "claims": "amount_bytes",
    "claimsShare": "share",
    "reach": "time_s",
    "restore": "time_s",
    "fits": "amount_bytes",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageStatement(_EntryWithRanges):
    """A documented storage value, to verify against the manifests and the rest of the Model.

    `figure` selects the metric:

    - `growth`: monthly growth of one copy of the data
    - `relativeGrowth`: monthly growth of the whole cluster, as a fraction
    - `claims`: total size of the PVCs
    - `claimsShare`: that size as a fraction of the nodes' disks
    - `reach`: how far back the retained backups go
    - `restore`: restore time of a backup
    - `fits`: maximum size given the retention or the retained backups
    - `writes`: writes per second that the growth implies, compared with the request paths
    """

    text: str = spec(doc="Text of the statement")
    figure: str = spec(doc="Metric that the statement is about", choices=(*STATEMENT_FIELDS, "writes"))
    namespaces: tuple[str, ...] = spec((), doc="Namespaces that it covers. Defaults to all")
    workload: str = spec("*", doc="Workloads that it covers. Shell patterns are allowed")
    names: tuple[str, ...] = spec((), doc="Growth entries or backups that it covers. Defaults to all")
    node: str = spec("", doc="Single node that it covers. Defaults to all")
    amount_bytes: tuple[int, int] | None = spec(None, doc="Minimum and maximum documented amount", ge=0)
    time_s: tuple[float, float] | None = spec(None, doc="Minimum and maximum documented time", ge=0)
    share: tuple[float, float] | None = spec(None, doc="Minimum and maximum documented fraction", ge=0)
    of_bytes: int | None = spec(None, doc="Base size for relativeGrowth. Defaults to the nodes' disks", gt=0)
    source: str = spec("", doc="Source of the statement")

    def __post_init__(self) -> None:
        super().__post_init__()
        required_field = STATEMENT_FIELDS.get(self.figure)
        if required_field and getattr(self, required_field) is None:
            raise ValueError(f"figure {self.figure} requires the field {yaml_name(required_field)!r}")


@dataclass(frozen=True, slots=True, kw_only=True)
class Series(_EntryWithRanges):
    """The number of time series that Prometheus stores for a job, per target, node, pod or container."""

    job: str = spec(doc="Name of the scrape job")
    each: str = spec(
        "target", doc="Unit that the series count applies to", choices=("target", "node", "pod", "container")
    )
    targets: int = spec(1, doc="Number of targets, if each is target", ge=1)
    count: tuple[int, int] = spec(doc="Minimum and maximum number of series per unit", ge=0)
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class SampleStore(_EntryWithRanges):
    """Prometheus storage. Its size is bytes per sample × samples per second × retention."""

    namespace: str = spec(doc="Namespace of the workload")
    workload: str = spec(doc="Name of the workload")
    retention_s: float = spec(
        _Default(1_296_000.0), doc="Retention period of samples. A flag of the server replaces the default value", gt=0
    )
    sample_size_bytes: tuple[float, float] = spec(
        (1.0, 2.0), doc="Minimum and maximum size of a stored sample", gt=0, small=True
    )
    series: tuple[Series, ...] = spec(doc="Stored series", merge_key=["job", "each"])
    source: str = spec("", doc="Source of these values")

    @property
    def is_retention_configured(self) -> bool:
        return not isinstance(self.retention_s, _Default)


def find_deployed_store(stores: Iterable[Store], namespace: str, workload: str) -> Store | None:
    """Return the first deployed entry of *stores* that matches the workload, or None."""
    return next((store for store in stores if store.in_force and store.matches_workload(namespace, workload)), None)
