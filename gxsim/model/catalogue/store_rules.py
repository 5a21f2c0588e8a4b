"""The fields by which a catalogue entry says what decides a datastore's availability."""

import sys
from dataclasses import dataclass
from enum import Enum, auto


class Form(Enum):
    """The format of a setting's value. Every value is read as a number, and a switch as 0 or 1."""

    COUNT = auto()
    DURATION = auto()  # in seconds
    SIZE = auto()  # in bytes
    SWITCH = auto()  # yes, on, true, or one of the setting's ``words``
    WORD = auto()  # one of the setting's ``words``, possibly in a list
    PRESENCE = auto()  # 1 if the setting occurs at all
    HOST_RANGE = auto()  # the number of hosts in an address such as db-{0...3}.db, which needs no key


class Scope(Enum):
    """A place in which a setting is looked for."""

    ANYWHERE = auto()
    POD_SPEC = auto()  # in arguments and variables only, because a script may treat each pod differently
    COMMAND = auto()  # also in the scripts that a container runs, but not in its configuration files
    PRE_STOP = auto()  # in preStop hooks and the scripts that they run
    READINESS = auto()  # in the store's readiness probe and its scripts, such as "readinessProbe tcpSocket PORT"


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """A setting of a datastore.

    Attributes
    ----------
    name
        What annotations and snapshots call it.
    keys
        Its names as a flag or in a file. Case is ignored, and ``-``, ``_`` and ``.`` are interchangeable.
    variables
        The environment variables that set it.
    yaml_path, flags_only
        Its field in a mounted YAML file, which overrides the flags, and the texts in images that lack that field.
    position
        How many words stand between a key and the value.
    unit
        The seconds or bytes of a number without a unit.
    words, other_words
        The number for each word, and for any word that is not listed.
    images
        The value that applies in place of ``default`` if the image contains this text.
    is_lower_worse
        Where several files disagree, the worse value counts. That is the highest one by default.
    doubt, advised
        If set, a value below 2 (a switch: off) settles nothing, because the real one may be chosen outside the
        manifests. ``doubt`` says so as a clause, and ``advised`` is the value that makes the store redundant.
    how_to_change
        A sentence for a fix, if the setting has a bound, or if an edit of the usual file does not change it.
    """

    name: str
    default: float
    form: Form = Form.COUNT
    scope: Scope = Scope.ANYWHERE
    keys: tuple[str, ...] = ()
    variables: tuple[str, ...] = ()
    yaml_path: tuple[str, ...] = ()
    flags_only: tuple[str, ...] = ()
    position: int = 0
    unit: float = 1.0
    words: tuple[tuple[str, float], ...] = ()
    other_words: float = 0.0
    images: tuple[tuple[str, float], ...] = ()
    is_lower_worse: bool = False
    doubt: str = ""
    advised: float = 0.0
    how_to_change: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ImageLayout:
    """The directory in which Docker's official *images* of these names keep a store's data by default.

    Attributes
    ----------
    directory
        The path, in which ``{major}`` stands for the major version.
    volume
        The VOLUME that the image declares for it.
    majors, when
        The layout applies only to these major versions, and only if this setting is on.
    generated_file
        The entry point writes the path into this file, unless the file exists.
    rejected_mount
        The entry point exits if a volume is mounted here, unless a variable moves the directory.
    """

    images: tuple[str, ...]
    directory: str
    volume: str = ""
    majors: range = range(sys.maxsize)
    when: Setting | None = None
    generated_file: str = ""
    rejected_mount: str = ""


@dataclass(frozen=True, slots=True)
class DataDirectory:
    """A directory that a store cannot do without, and the *setting* that moves it.

    The first of the *layouts* that applies gives its default. If it *is_tied_to_major*, a server cannot read what
    another major version has written.
    """

    setting: Setting
    layouts: tuple[ImageLayout, ...] = ()
    is_tied_to_major: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadinessChecks:
    """The readiness probes that are known to pass or fail while the peers of a member are down.

    Attributes
    ----------
    needs_peers
        The probe fails without peers.
    made_local
        It has an option that cancels ``needs_peers``.
    only_at_start
        It stops asking for peers once it has passed.
    recognised
        It passes without peers, unless it also matches ``needs_peers``.
    has_probe
        There is a probe at all.
    needs_majority
        The peers must be a majority. Otherwise one is enough, and the member that stopped last needs none.
    """

    needs_peers: Setting
    made_local: Setting
    only_at_start: Setting
    recognised: Setting
    has_probe: Setting
    needs_majority: bool

    @property
    def settings(self) -> list[Setting]:
        """All settings that it mentions."""
        return [self.needs_peers, self.made_local, self.only_at_start, self.recognised, self.has_probe]


class Promoter(Enum):
    """Who replaces a failed leader."""

    MEMBERS = auto()  # they elect one, or agents beside them do
    SENTINEL = auto()  # a Sentinel in another workload, if there is one
    UNKNOWN = auto()  # the product does not, so only a declared failover time settles it


@dataclass(frozen=True, slots=True, kw_only=True)
class Copies:
    """The number of members that hold each shard, partition or queue, where that is not all of them.

    The number is the lowest of the ``settings``, plus ``extra``. A write needs ``needed`` of these copies, or a
    majority if that is None. ``zone_aware`` says whether they are kept in different zones.
    """

    settings: tuple[Setting, ...]
    extra: int = 0
    needed: Setting | int | None = None
    zone_aware: Setting


@dataclass(frozen=True, slots=True, kw_only=True)
class ErasureCoding:
    """The servers of the smallest ``pool``, the drives in each of its sets, and how many of those hold ``parity``."""

    pool: Setting
    set_size: Setting
    parity: Setting


@dataclass(frozen=True, slots=True)
class Handover:
    """Writes pause for ``pause_s`` when the leader is stopped cleanly, provided that all ``conditions`` are on."""

    pause_s: float
    conditions: tuple[Setting, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Replication:
    """One way in which the members of a datastore replicate. It applies if the setting ``when`` is on.

    Attributes
    ----------
    name
        The product, if it is not the datastore itself.
    detection, promotion_s
        The pause after a crash is ``promotion_s`` plus the sum of the products in ``detection``.
    handovers
        The first that applies gives the pause after a clean stop. Without one, that costs as much as a crash.
    is_measured
        The times are fitted to ``tests/truth/stores``. Otherwise they are assumed from documented defaults.
    needs_majority
        A majority of the members must be up, although the datastore has no ``quorum`` in its other modes.
    clustered
        Whether the members join each other at all.
    min_voters
        How many voters must agree, if that can be set above a majority.
    sync_replicas, sync_conditions
        How many replicas must confirm a write, provided that all the conditions are on.
    erasure
        How the data is spread over the drives of the members.
    slots, slot_timeout
        Whether the primary retains WAL for a standby that is down, and for how long.
    majority_writes
        Whether a write needs a majority of all voters to store it, which arbiters cannot do.
    is_shard
        Whether the workload is one part of a larger store, which is down without it.
    auto_unseal
        Whether a restarted member serves again without a person.
    readiness
        The known readiness probes, if the members elect a leader among themselves.
    """

    source: str
    name: str = ""
    when: Setting | None = None
    promoter: Promoter = Promoter.MEMBERS
    detection: tuple[tuple[Setting | float, ...], ...] = ()
    promotion_s: float = 5.0  # assumed: from detecting the failure until clients reach the new leader
    handovers: tuple[Handover, ...] = ()
    is_measured: bool = False
    copies: Copies | None = None
    needs_majority: bool = False
    clustered: Setting | None = None
    min_voters: Setting | None = None
    sync_replicas: Setting | None = None
    sync_conditions: tuple[Setting, ...] = ()
    erasure: ErasureCoding | None = None
    slots: Setting | None = None
    slot_timeout: Setting | None = None
    majority_writes: Setting | None = None
    is_shard: Setting | None = None
    auto_unseal: Setting | None = None
    readiness: ReadinessChecks | None = None

    @property
    def detection_settings(self) -> list[Setting]:
        """The settings that decide the pause after a crash."""
        return [factor for term in self.detection for factor in term if isinstance(factor, Setting)]

    @property
    def handover_settings(self) -> list[Setting]:
        """The settings that decide the pause after a clean stop."""
        return [setting for handover in self.handovers for setting in handover.conditions]

    @property
    def data_settings(self) -> list[Setting]:
        """The settings that decide whether the data stays writable without a member."""
        candidates: list[Setting | int | None] = [self.clustered, self.min_voters, self.sync_replicas]
        if self.copies:
            candidates += [*self.copies.settings, self.copies.needed]
        if self.erasure:
            candidates += [self.erasure.pool, self.erasure.set_size, self.erasure.parity]
        return [candidate for candidate in candidates if isinstance(candidate, Setting)]

    @property
    def settings(self) -> list[Setting]:
        """All settings that it mentions."""
        others = [self.when, self.majority_writes, self.is_shard, self.auto_unseal]
        others += [*self.sync_conditions, self.slots, self.slot_timeout]
        if self.readiness:
            others += self.readiness.settings
        if self.copies:
            others.append(self.copies.zone_aware)
        return [*self.data_settings, *self.detection_settings, *self.handover_settings, *filter(None, others)]
