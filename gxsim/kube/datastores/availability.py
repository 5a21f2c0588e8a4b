"""Apply the catalogue's rules to a datastore's values: how many members it needs, and how long a failover takes."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import NamedTuple

from gxsim.kube.datastores.settings import Origin, Value
from gxsim.model.catalogue.software import Datastore
from gxsim.model.catalogue.store_rules import Form, Promoter, Replication, Setting
from gxsim.model.catalogue.store_settings import DEFAULT_PARITY, FAILOVER, MAX_ERASURE_SET, NO_FAILOVER
from gxsim.util.kernels.quorum import majority


class PeerNeed(Enum):
    """When the readiness probe of a store's member fails without peers."""

    NONE = auto()
    UNKNOWN = auto()  # the probe is not recognised, and runs assume that it passes
    AT_START = auto()  # until it has passed once
    ALWAYS = auto()

    @property
    def is_known(self) -> bool:
        """True if the probe is known to need peers."""
        return self in (PeerNeed.AT_START, PeerNeed.ALWAYS)


class RequiredMembers(NamedTuple):
    """The *members* that a store needs, and the *setting* that makes it more than a majority, if any."""

    members: int
    setting: Setting | None = None


class Timeout(NamedTuple):
    """The *setting* that says how long a store waits for its failed leader, and its value."""

    setting: Setting
    value_s: float

    @property
    def name(self) -> str:
        """The setting as its user writes it."""
        return (*self.setting.keys, *self.setting.variables, self.setting.name)[0]


@dataclass(frozen=True, slots=True, eq=False)
class StoreRules:
    """The way in which one datastore replicates, with the ``values`` of its settings.

    ``sentinels`` are the rules of another workload that detects its failures. Each member has ``drives`` volumes.
    """

    replication: Replication
    values: Mapping[str, Value]
    sentinels: StoreRules | None = None
    drives: int = 1

    def number(self, setting: Setting) -> float:
        """Return the value of *setting*. If that is open, assume the one that makes the store redundant, if any."""
        if self.is_open(setting) and setting.advised:
            return setting.advised
        number = self.values[setting.name].number
        return setting.default if number is None else number

    def is_on(self, setting: Setting | None) -> bool:
        """Return True if the store has this switch, and it is on."""
        return setting is not None and bool(self.values[setting.name].number)

    def is_open(self, setting: Setting) -> bool:
        """Return True if the input does not settle *setting*."""
        number, origin = self.values[setting.name]
        if origin is Origin.DECLARED:
            return False
        if origin is Origin.UNREADABLE or number is None:
            return True
        return bool(setting.doubt) and number < (1 if setting.form is Form.PRESENCE else 2)

    def find_requirement(self, members: int, voters: int) -> RequiredMembers:
        """Return how many of its *members* the store certainly needs for writes. *voters* includes any arbiters."""
        rules = self.replication
        candidates = [RequiredMembers(int(majority(voters)) if voters else 1)]
        if rules.min_voters:
            candidates.append(RequiredMembers(int(self.number(rules.min_voters)), rules.min_voters))
        if rules.sync_replicas:
            candidates.append(RequiredMembers(self.count_sync_replicas() + 1, rules.sync_replicas))
        if (erasure := rules.erasure) and members:
            servers = min(members, max(int(self.number(erasure.pool)), 0) or members)
            parity, set_size = int(self.number(erasure.parity)), int(self.number(erasure.set_size))
            spare_servers = count_spare_servers(servers, self.drives, parity, set_size)
            candidates.append(RequiredMembers(members - spare_servers, erasure.parity))
        if rules.clustered and not self.number(rules.clustered):
            candidates.append(RequiredMembers(members, rules.clustered))
        spare = self.count_spare_copies()
        # Otherwise it depends on which members share a shard.
        if rules.copies and spare is not None and (spare == 0 or self.count_copies() == members):
            setting = min(rules.copies.settings, key=self.number)
            if isinstance(rules.copies.needed, Setting) and self.count_copies() != 1:
                setting = rules.copies.needed
            candidates.append(RequiredMembers(members - spare, setting))
        highest = max(candidates, key=lambda candidate: candidate.members)
        return highest._replace(members=min(highest.members, max(members, 1)))

    @property
    def restarts_sealed(self) -> bool:
        """True if a member that restarts serves only once somebody has unsealed it."""
        return self.replication.auto_unseal is not None and not self.is_on(self.replication.auto_unseal)

    def count_sync_replicas(self) -> int:
        """Return the number of replicas without which a write blocks."""
        rules = self.replication
        if rules.sync_replicas is None or not all(map(self.is_on, rules.sync_conditions)):
            return 0
        return int(self.number(rules.sync_replicas))

    def count_copies(self) -> int | None:
        """Return how many members hold each piece of data, or None if all do."""
        copies = self.replication.copies
        if copies is None:
            return None
        return int(min(map(self.number, copies.settings))) + copies.extra

    def count_spare_copies(self) -> int | None:
        """Return how many copies of its data the store can lose and still write, or None if all members have one."""
        copies, count = self.replication.copies, self.count_copies()
        if copies is None or count is None:
            return None
        if isinstance(copies.needed, Setting):
            needed = int(self.number(copies.needed))
        else:
            needed = copies.needed or int(majority(count))
        return max(0, count - needed)

    def failover_s(self, *, is_clean: bool) -> float:
        """Return how long writes pause after the leader has crashed, or was stopped cleanly."""
        for handover in self.replication.handovers if is_clean else ():
            if all(map(self.is_on, handover.conditions)):
                return handover.pause_s
        detection_s = 0.0
        for term in self.replication.detection:
            detection_s += math.prod(self.number(factor) if isinstance(factor, Setting) else factor for factor in term)
        declared_s = self.values[FAILOVER.name].number
        if declared_s is None:
            return detection_s + self.replication.promotion_s
        origins = {self.values[setting.name].origin for setting in self.replication.detection_settings}
        return max(declared_s, detection_s) if Origin.CONFIGURED in origins else declared_s

    def find_timeout(self, *, is_clean: bool) -> Timeout | None:
        """Return the longest timeout in ``failover_s``. Return None if a handover or a declared time decides that."""
        if self.sentinels:
            return self.sentinels.find_timeout(is_clean=False)
        rules = self.replication
        if (is_clean and self.can_hand_over) or self.failover_s(is_clean=False) == self.values[FAILOVER.name].number:
            return None
        durations = [setting for setting in rules.detection_settings if setting.form is Form.DURATION]
        timeouts = [Timeout(setting, self.number(setting)) for setting in durations]
        return max(timeouts, key=lambda timeout: timeout.value_s, default=None)

    def list_open_settings(self, *, is_clean: bool) -> list[Setting]:
        """List the settings that decide what the loss of one member does, and that the input does not settle."""
        rules = self.replication
        settings = list(rules.data_settings)
        if self.is_on(rules.sync_replicas):
            settings += rules.sync_conditions
        if not (is_clean and self.can_hand_over) and self.is_open(FAILOVER):
            settings += rules.detection_settings if rules.promoter is Promoter.MEMBERS else [FAILOVER]
        return [setting for setting in dict.fromkeys(settings) if self.is_open(setting)]

    @property
    def can_hand_over(self) -> bool:
        """True if a leader that is stopped cleanly steps down without a timeout."""
        return any(all(map(self.is_on, handover.conditions)) for handover in self.replication.handovers)

    def classify_probe(self) -> PeerNeed:
        """Return what the readiness probe of a member needs from its peers."""
        checks, clustered = self.replication.readiness, self.replication.clustered
        is_separate = clustered is not None and self.values[clustered.name].origin is Origin.DEFAULT
        if checks is None or is_separate or self.is_on(checks.made_local):
            return PeerNeed.NONE
        if self.is_on(checks.needs_peers):
            return PeerNeed.AT_START if self.is_on(checks.only_at_start) else PeerNeed.ALWAYS
        is_declared_local = self.values[checks.needs_peers.name].origin is Origin.DECLARED
        if is_declared_local or self.is_on(checks.recognised) or not self.is_on(checks.has_probe):
            return PeerNeed.NONE
        return PeerNeed.UNKNOWN

    @property
    def is_time_assumed(self) -> bool:
        """True if the failover time is neither fitted to measurements nor declared."""
        return not self.replication.is_measured and self.is_open(FAILOVER)


def count_spare_servers(servers: int, drives: int, parity: int, set_size: int = 0) -> int:
    """Return how many of its *servers*, with *drives* each, an erasure-coded store can lose in the worst case.

    A negative *parity* stands for the default. Without a *set_size*, an erasure set is the largest that spreads evenly
    over the servers (possibleSetCountsWithSymmetry in MinIO). It needs all its data shards, and more than half of its
    drives.
    """
    sizes = [size for size in range(1, MAX_ERASURE_SET + 1) if servers * drives % size == 0]
    set_size = set_size or max(size for size in sizes if size % servers == 0 or servers % size == 0)
    spare_drives = min(DEFAULT_PARITY if parity < 0 else parity, (set_size - 1) // 2)
    return spare_drives // math.ceil(set_size / servers)


def select_rules(datastore: Datastore, values: Mapping[str, Value]) -> StoreRules:
    """Return the rules of the way in which *datastore* replicates, given the *values* of its settings."""
    for replication in datastore.replication:
        if replication.when is None or values[replication.when.name].number:
            if not holds_data(datastore, values):
                replication = replace(replication, copies=None)
            return StoreRules(replication, values)
    return StoreRules(NO_FAILOVER, values)


def holds_data(datastore: Datastore, values: Mapping[str, Value]) -> bool:
    """Return False for a member of *datastore* that is known only to vote or to route."""
    if datastore.holds_data is None:
        return True
    number, origin = values[datastore.holds_data.name]
    return bool(number) or origin is Origin.UNREADABLE
