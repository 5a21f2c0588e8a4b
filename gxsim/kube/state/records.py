"""Typed records in which components keep the state that does not fit in columns.

A record is a dataclass that holds no reference to a component, and it is copied with the ClusterState. A component
fetches its record when it is constructed, so it resumes where its predecessor stopped. A record that is lost when a
process restarts names that process in the class variable ``process``. A record with an entry for every pod defines a
``copy`` method that shares the entries. One that grows during a run, and that scheduling does not read, sets the class
variable ``is_history``.
"""

import copy
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, fields, is_dataclass
from functools import cache
from typing import Any, ClassVar

from msgspec import Struct

from gxsim.kube.state.columns import Event

TOLERANCE_S = 1e-6  # Tolerance for floating-point rounding when comparing times.
CONTROLLERS, SCHEDULER = "kube-controller-manager", "kube-scheduler"  # Processes that can restart.
APISERVER, ETCD = "kube-apiserver", "etcd"
IMMUTABLE_TYPES = frozenset({int, float, bool, str, tuple, type(None)})


class Records:
    """A store of records, keyed by class and an optional name."""

    def __init__(self) -> None:
        self._records: dict[tuple[type, str], Any] = {}

    @property
    def kinds(self) -> frozenset[type]:
        """The classes of the stored records."""
        return frozenset(kind for kind, _ in self._records)

    def get_or_create[Record](
        self, kind: type[Record], make: Callable[[], Record] | None = None, *, name: str = ""
    ) -> Record:
        """Return the record of class *kind*, creating it on first use with *make* or the class's constructor."""
        record = self._records.get((kind, name))
        if record is None:
            record = self._records[kind, name] = (make or kind)()
        return record

    def read[Record](self, kind: type[Record]) -> Record:
        """Return the record of class *kind*, or a default instance without storing it if there is none."""
        return self._records.get((kind, "")) or kind()

    def store(self, record: object) -> None:
        """Replace the record of the same class by *record*."""
        self._records[type(record), ""] = record

    def take(self, kinds: Collection[type]) -> dict[tuple[type, str], Any]:
        """Remove the records of the classes *kinds*, and return them by class and name."""
        return {key: self._records.pop(key) for key in [key for key in self._records if key[0] in kinds]}

    def put(self, records: Mapping[tuple[type, str], Any]) -> None:
        """Store *records*, given as ``take`` returns them."""
        self._records |= records

    def forget(self, process: str) -> None:
        """Drop the records of *process*, which has exited."""
        self._records = {
            key: record for key, record in self._records.items() if getattr(record, "process", "") != process
        }

    def copy(self, *, with_history: bool = True) -> Records:
        clone = Records()
        clone._records = {
            key: copy_record(record)
            for key, record in self._records.items()
            if with_history or not getattr(record, "is_history", False)
        }
        return clone


def copy_record(value: Any) -> Any:
    """Deep-copy a record or a value inside one, sharing immutable parts."""
    if isinstance(value, list):
        return [
            item if type(item) in IMMUTABLE_TYPES or isinstance(item, tuple) else copy_record(item) for item in value
        ]
    if isinstance(value, dict):
        clone = value.copy() if type(value) is dict else copy.copy(value)  # Preserves dict subclasses.
        if not IMMUTABLE_TYPES.issuperset(map(type, value.values())):
            for key, item in value.items():
                clone[key] = copy_record(item)
        return clone
    if hasattr(value, "copy"):  # Includes arrays and sets.
        return value.copy()
    kind: type = type(value)
    if names := _mutable_fields(kind):
        record = copy.copy(value) if isinstance(value, Struct) or hasattr(value, "__dict__") else object.__new__(kind)
        for name in names:
            item = getattr(value, name)
            setattr(record, name, item if type(item) in IMMUTABLE_TYPES else copy_record(item))
        return record
    return value


@cache
def _mutable_fields(kind: type) -> tuple[str, ...]:
    """Return the field names of a mutable Struct or dataclass, or an empty tuple for any other class."""
    if issubclass(kind, Struct):
        config = kind.__struct_config__
        return kind.__struct_fields__ if config.eq and not config.frozen else ()
    return tuple(attribute.name for attribute in fields(kind)) if is_dataclass(kind) and kind.__hash__ is None else ()


class SharedGroups[Key, Group: list[Any] | dict[Any, Any]](dict[Key, Group]):
    """A dictionary of lists or dictionaries that its copies share. Change a group only through ``edit``."""

    def __init__(self, create_group: Callable[..., Group]):
        self._create_group: Callable[..., Group] = create_group
        self._unshared: set[Key] = set()

    def edit(self, key: Key) -> Group:
        """Return the group of *key* for modification. It is created or copied if necessary."""
        if key not in self._unshared or key not in self:
            self[key] = self._create_group(self.get(key, ()))
            self._unshared.add(key)
        return self[key]

    def copy(self) -> SharedGroups[Key, Group]:
        clone: SharedGroups[Key, Group] = SharedGroups(self._create_group)
        clone.update(self)
        self._unshared.clear()
        return clone


@dataclass(slots=True)
class LogCursor:
    """A reader's position in one of the state's change logs."""

    seen: int = 0

    def read_new[Entry](self, entries: list[Entry]) -> list[Entry]:
        """Return the distinct entries added since the last call, in order."""
        if self.seen == len(entries):
            return []
        fresh = list(dict.fromkeys(entries[self.seen :]))
        self.seen = len(entries)
        return fresh


@dataclass(slots=True)
class NodeLogCursor:
    """A reader's position in the change log of nodes."""

    seen: int = -1

    def read_new[Entry](self, entries: list[int], node_count: int) -> Sequence[int]:
        """Return the sorted rows of the nodes changed since the last call.

        The first call returns all *node_count* rows.
        """
        seen, self.seen = self.seen, len(entries)
        if seen == len(entries):
            return ()
        return range(node_count) if seen < 0 else sorted(set(entries[seen:]))


@dataclass(slots=True)
class WorkQueueState:
    """State of one controller's work queue.

    ``failures`` counts consecutive failed syncs, and ``later`` is a heap of (time, owner).
    """

    process: ClassVar[str] = CONTROLLERS
    pods: LogCursor = field(default_factory=LogCursor)
    owners: LogCursor = field(default_factory=LogCursor)
    failures: dict[int, int] = field(default_factory=dict)
    later: list[tuple[float, int]] = field(default_factory=list)
    retry_s: dict[int, float] = field(default_factory=dict)  # owner -> end of its back-off
    refused: dict[int, tuple[Event, ...]] = field(default_factory=dict)  # owner -> Events of its last failed sync
    busy_s: dict[int, float] = field(default_factory=dict)  # owner -> when the writes of its last sync complete
