"""The OperatorProfile document: what an operator does when the pods that it manages fail or are drained.

A profile is data over six mechanisms: a role moves between pods, an action needs the operator or the API server, a PDB
is released, a volume depends on pods, and the operator recreates or migrates pods. The built-in profiles are documents
too.
"""

from collections.abc import Collection, Mapping
from dataclasses import astuple, dataclass
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from gxsim.model.base.fields import spec
from gxsim.model.k8s.remedy_entry import RemedyEntry
from gxsim.model.k8s.replica_storage import ReplicaStorage

KIND = "OperatorProfile"
CONDITION_FIELDS = ("status.conditions.type", "status.conditions.status")

READINESS, LOCK = "Readiness", "Lock"  # how a failed leader is detected
BLOCK, ALLOW, DELETE = "Block", "Allow", "Delete"
BLOCK_IF_IN_USE, MOVE, MOVE_ALL = "BlockIfInUse", "Move", "MoveAll"  # what a drain does to the copies of volumes
NEVER, AFTER_DETACH, BY_FAILURE_DOMAIN = "Never", "AfterDetach", "ByFailureDomain"  # when a PDB is released
SERVER, REPLICAS, STRIPES = "Server", "Replicas", "Stripes"  # how pods provide a volume
ON_SAME_NODE = "OnSameNode"
MIGRATE, MIGRATE_IF_POSSIBLE = "Migrate", "MigrateIfPossible"


@dataclass(frozen=True, slots=True, kw_only=True)
class PodMatch:
    """Identifies pods. A pod must meet every condition that is set."""

    labels: Mapping[str, str] = spec(factory=dict, doc="Labels that the pod must have. Values may contain * wildcards")
    without_labels: Mapping[str, str] = spec(factory=dict, doc="Labels of which the pod must have none")
    images: tuple[str, ...] = spec(
        (), doc="Patterns, one of which a container's image must match, without registry, path and tag"
    )
    owners: tuple[str, ...] = spec((), doc="Kinds, one of which must own the pod or its workload")
    priority_classes: tuple[str, ...] = spec((), doc="PriorityClasses, one of which the pod must have")
    bare: bool = spec(False, doc="Whether it must be a pod without an owner, which the operator creates itself")

    def __post_init__(self) -> None:
        if not (self.labels or self.images or self.owners):
            raise ValueError("this would match every pod; set labels, images or owners")
        for pattern in self.images:
            if (name := pattern.rsplit("/", 1)[-1].split("@")[0].split(":")[0]) != pattern:
                raise ValueError(f"images: write {name!r} instead of {pattern!r}, without registry, path and tag")

    def has_labels(self, labels: Mapping[str, str]) -> bool:
        """Return True if a pod with these *labels* meets the conditions on labels."""
        has_all = all(key in labels and fnmatchcase(labels[key], value) for key, value in self.labels.items())
        excluded = self.without_labels.items()
        return has_all and not any(key in labels and fnmatchcase(labels[key], value) for key, value in excluded)

    def matches(
        self, labels: Mapping[str, str], images: Collection[str], owners: Collection[str], priority_class: str = ""
    ) -> bool:
        """Return True for a pod with these *labels* and image names. *owners* are its own kind and its owners'."""
        return (
            self.has_labels(labels)
            and (not self.images or any(fnmatchcase(image, pattern) for image in images for pattern in self.images))
            and (not self.owners or any(kind in self.owners for kind in owners))
            and (not self.priority_classes or priority_class in self.priority_classes)
            and (not self.bare or set(owners) == {"Pod"})
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Failover:
    """The promotion of a standby after the leader fails."""

    detection: str = spec(
        READINESS,
        choices=(READINESS, LOCK),
        doc="Readiness: the leader counts as failed once its pod is not Ready. Lock: as soon as it stops serving",
    )
    delay_s: float = spec(0.0, ge=0, doc="Wait after detection, such as the TTL of the lock. A deleted pod skips it")
    promotion_s: float = spec(10.0, gt=0, doc="Time from then until the new leader serves")
    needs_operator: bool = spec(True, doc="Whether failover waits for a running operator pod")
    needs_old_leader: bool = spec(
        False,
        doc="Whether the role's label stays while the leader's pod is down, so that its Service waits for it",
    )
    caveat: str = spec("", doc="A known way in which the failover can fail. Answers about node failures show it")


@dataclass(frozen=True, slots=True, kw_only=True)
class Switchover:
    """A planned change of leader when its node is cordoned."""

    downtime_s: float = spec(10.0, ge=0, doc="Time without a leader")
    single_pod: str = spec(
        BLOCK,
        choices=(BLOCK, DELETE),
        doc="For a group of one pod. Block: its PDB blocks the drain. Delete: the operator deletes the pod",
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderLock:
    """A lock that the leader must renew, or it steps down."""

    needs_api_server: bool = spec(True, name="needsAPIServer", doc="Whether the lock is stored in the Kubernetes API")
    retry_s: float = spec(10.0, ge=0, doc="How long the leader continues without the API server")
    failsafe: bool = spec(False, doc="Whether it continues for as long as all other members answer")


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderRole:
    """A leader role that moves between the pods of a group. Services and PDBs that select its label follow it."""

    labels: tuple[str, ...] = spec(doc="Keys of the labels that show the role")
    leader: tuple[str, ...] = spec(doc="Label values that mark the leader")
    standby: str = spec("", doc="Label value of the other pods. By default they lack the label")
    failover: Failover = spec(Failover(), doc="What happens when the leader fails")
    switchover: Switchover | None = spec(None, doc="What happens when its node is cordoned. By default nothing")
    lock: LeaderLock | None = spec(None, doc="The lock that the leader holds, if any")

    def __post_init__(self) -> None:
        for name in ("labels", "leader"):
            if not getattr(self, name):
                raise ValueError(f"{name}: expected at least one entry")

    def marks_leader(self, labels: Mapping[str, str]) -> bool:
        """Return True if a pod with these *labels* is the leader."""
        return any(labels.get(key) in self.leader for key in self.labels)


@dataclass(frozen=True, slots=True, kw_only=True)
class Recreation:
    """The replacement of bare pods, and of those that a custom resource owns. It requires a running operator."""

    like: str = spec(
        "StatefulSet",
        choices=("StatefulSet", "ReplicaSet", ON_SAME_NODE),
        doc="StatefulSet: under the same name, once the old pod is gone. ReplicaSet: at once, under a new name. "
        "OnSameNode: once its node is Ready and uncordoned",
    )
    force_delete: bool = spec(False, doc="Whether the operator force-deletes the pod as soon as its node is NotReady")


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveMigration:
    """The move of a group's only pod off a drained node: a second pod takes over without downtime."""

    on_eviction: str | None = spec(
        None,
        choices=(MIGRATE, MIGRATE_IF_POSSIBLE, BLOCK, DELETE),
        doc="Migrate: a pod that cannot migrate blocks the drain. MigrateIfPossible: it is deleted. By default, a pod "
        "migrates if it has a PDB",
    )
    possible: bool | None = spec(None, doc="Whether the pod can migrate. By default, a drain of its node is UNKNOWN")

    @property
    def holds_eviction(self) -> bool:
        """True if the pod is known to stay until it has migrated."""
        return self.on_eviction in (MIGRATE, BLOCK) or (self.on_eviction == MIGRATE_IF_POSSIBLE and bool(self.possible))


@dataclass(frozen=True, slots=True, kw_only=True)
class ManagedPDBs:
    """The PDBs that the operator maintains for these pods. gxsim never advises editing them."""

    names: tuple[str, ...] = spec(("*",), doc="Patterns for their names")
    release: str = spec(
        NEVER,
        choices=(NEVER, AFTER_DETACH, BY_FAILURE_DOMAIN),
        doc="AfterDetach: a pod on a cordoned node may go once the operator's volumes are detached there. "
        "ByFailureDomain: once one pod is down, the others in its failure domain may go",
    )
    last_copy: str = spec(
        BLOCK,
        choices=(BLOCK, ALLOW, BLOCK_IF_IN_USE, MOVE, MOVE_ALL),
        doc="With AfterDetach, whether the last copy of a volume blocks the drain. BlockIfInUse: only while a pod on "
        "another node uses it. Move: the operator moves it, if another node can take it. MoveAll: so for every copy",
    )
    opt_out: str = spec("", doc="The setting with which the operator removes them, to name in a fix")

    def has_name(self, name: str) -> bool:
        return any(fnmatchcase(name, pattern) for pattern in self.names)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaResources:
    """Custom resources that record where each copy of a volume is."""

    resource: str = spec(doc="Their kind and API group, such as Replica.longhorn.io")
    volume_field: str = spec(doc="Dotted path of the field with the volume's handle")
    node_field: str = spec(doc="Dotted path of the field with the node's name")
    failed_field: str = spec("", doc="Dotted path of a field that is not empty if the copy has failed")
    healthy_field: str = spec("", doc="Dotted path of a field that is empty until the copy has all data")

    @property
    def read_fields(self) -> list[str]:
        """The dotted paths that are set."""
        return [path for path in (self.volume_field, self.node_field, self.failed_field, self.healthy_field) if path]


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvidedVolumes:
    """The volumes whose I/O depends on these pods. An attribute is a volumeAttribute or a StorageClass parameter."""

    drivers: tuple[str, ...] = spec(doc="Patterns for the names of the CSI drivers")
    layout: str = spec(
        choices=(SERVER, REPLICAS, STRIPES),
        doc="Server: one of the pods must serve. Replicas: whole copies are on some nodes, and one is enough. "
        "Stripes: each volume is spread over all pods, and needs minCopies of each part",
    )
    namespace_attribute: str = spec("", doc="Attribute that names the pods' namespace, if several installations exist")
    name_attribute: str = spec(
        "", doc="Attribute that names the pool (Stripes) or group (Server). By default the volume's handle does"
    )
    recovery_s: float = spec(0.0, ge=0, doc="With Server, how long clients still wait after a pod serves again")
    copies: int = spec(3, ge=1, doc="Number of copies")
    copies_attribute: str = spec("", doc="Attribute that overrides copies")
    min_copies: int | None = spec(
        None, ge=1, doc="With Stripes, the copies that I/O needs. By default half, rounded up"
    )
    local_attributes: Mapping[str, str] = spec(
        factory=dict, doc="With Replicas, attributes of a volume whose only copy is on the node of its pod"
    )
    replicas: ReplicaResources | None = spec(None, doc="With Replicas, where to read the locations of the copies")
    force_delete: tuple[str, ...] = spec(
        (),
        choices=("Deployment", "StatefulSet"),
        doc="Workloads whose Terminating pods the operator removes from a NotReady node, with their attachments",
    )

    def has_driver(self, driver: str) -> bool:
        return any(fnmatchcase(driver, pattern) for pattern in self.drivers)

    def is_local(self, attributes: Mapping[str, str]) -> bool:
        """Return True if a volume with these *attributes* has its only copy on the node of its pod."""
        return bool(self.local_attributes) and self.local_attributes.items() <= attributes.items()


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredData:
    """The datastore that these pods run. Fields that are not set come from the known datastore of that name."""

    name: str = spec(doc="Name of the program, such as PostgreSQL")
    full_disk: str = spec("", doc="Why it exits on a full disk, in the words of an answer")
    votes: bool = spec(False, doc="Whether a majority of the pods is needed")
    without_quorum: str = spec("", doc="What happens without that majority. By default, reads and writes fail")
    serves_without_quorum: bool = spec(False, doc="Some requests still succeed then, so it only may go down")
    quorum_name: str = spec("", doc="Name of the quorum, if each member is a Deployment of its own")
    sync_standbys: int | None = spec(None, ge=0, doc="Number of synchronous standbys")
    sync_strict: bool = spec(True, doc="Whether that number still applies while standbys are down, which blocks writes")
    sync_commit: bool = spec(True, doc="Whether commits wait for the synchronous standbys")
    slots: bool | None = spec(None, doc="Whether the leader retains WAL for a standby that is down")
    max_slot_wal_keep: str = spec("", doc="Limit of that WAL as PostgreSQL writes it, such as 10GB")


@dataclass(frozen=True, slots=True, kw_only=True)
class Override:
    """Replaces a default of the component by a field of a custom resource, or by an environment variable."""

    set: str = spec(doc="Dotted path of the component's field, such as role.failover.delay")
    resource: str = spec(
        "", doc="Kind and API group, such as Cluster.postgresql.cnpg.io. It applies to the group or pool of its name"
    )
    name: str = spec("", doc="Read only the resource with this name, and apply it to all groups in its namespace")
    env: str = spec("", doc="Name of an environment variable. With field, its value is parsed as JSON")
    field: str = spec("", doc="Dotted path of the value, such as spec.failoverDelay. A bare duration is in seconds")
    condition: str = spec("", doc="Instead of field, the type of a status condition whose status is the value")
    values: Mapping[str, Any] = spec(factory=dict, doc="Translates the values found. Keys may contain * wildcards")

    def __post_init__(self) -> None:
        if bool(self.resource) == bool(self.env):
            raise ValueError("set either resource or env")
        if self.resource and "." not in self.resource:
            raise ValueError(f"resource: add the API group, as in '{self.resource}.example.com'")
        if self.resource and not (self.field or self.condition):
            raise ValueError("missing field 'field': the dotted path of the value in the resource")


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Component:
    """One kind of pod that the operator manages. gxsim never advises scaling, moving or editing such pods."""

    name: str = spec(doc="What one pod is called in answers, such as OSD")
    match: PodMatch = spec(doc="Its pods. The first matching component applies")
    group_label: str = spec(
        "", doc="Label whose value names a group, such as one database cluster. By default each namespace has one"
    )
    group_by_owner: bool = spec(False, doc="Whether the custom resource that owns a pod names its group instead")
    failure_domain_label: str = spec("", doc="Pod label that names its failure domain. By default its node does")
    internal: bool = spec(
        False,
        doc="Whether one pod going down is no outage. The component fails with its quorum or volumes or, if it has "
        "neither, when no pod is left for its Services",
    )
    background: bool = spec(False, doc="Whether the pods serve only the operator, so that a pause goes unnoticed")
    role: LeaderRole | None = spec(None, doc="A leader role that moves between the pods")
    recreate: Recreation | None = spec(None, doc="How the operator replaces the pods")
    migration: LiveMigration | None = spec(None, doc="How the operator moves a pod in a drain. It needs recreate")
    pdbs: ManagedPDBs | None = spec(None, doc="The operator's PDBs")
    volumes: ProvidedVolumes | None = spec(None, doc="The volumes that the pods provide")
    datastore: StoredData | None = spec(None, doc="The datastore that the pods run. By default their image decides")
    stores_data: bool = spec(True, doc="Set to false if the pods only share the image of a datastore")
    overrides: tuple[Override, ...] = spec((), doc="Settings of the cluster that replace defaults. Later ones win")
    remedies: tuple[RemedyEntry, ...] = spec((), doc="The changes that end its risks, which answers propose and try")
    assumes: str = spec("", doc="An assumption to list in answers about clusters with these pods")

    @property
    def has_internal_services(self) -> bool:
        """True if its Services have no outages of their own, because its quorum or its volumes stand for them."""
        return self.internal and (self.volumes is not None or (self.datastore is not None and self.datastore.votes))

    source: str = spec("", doc="Documentation or source code that the entry is based on")

    def __post_init__(self) -> None:
        is_grouped = self.group_label or self.group_by_owner
        if self.migration and not (is_grouped and self.recreate and self.recreate.like == "StatefulSet"):
            raise ValueError("a migration needs a groupLabel that names one pod, and recreate: {like: StatefulSet}")
        if self.role and not self.group_label:
            raise ValueError("missing field 'groupLabel': a role needs the label that tells groups apart")
        if self.volumes and self.volumes.layout == SERVER and not self.group_label:
            raise ValueError("missing field 'groupLabel': the Server layout needs the label that names what is served")


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class OperatorProfile:
    """An operator's behaviour when its pods fail or are drained. It replaces a built-in profile of the same name."""

    name: str = spec("", doc="Set from metadata.name")
    title: str = spec(doc="The operator's name in answers")
    operator: tuple[PodMatch, ...] = spec(
        (), doc="The operator's own pods. If the input has none, the operator is assumed to be running"
    )
    single_operator: bool = spec(False, doc="Whether the operator must run as one replica, as it elects no leader")
    components: tuple[Component, ...] = spec(doc="The kinds of pods that it manages")

    @property
    def resource_fields(self) -> dict[str, list[str]]:
        """The dotted paths that the profile reads from each custom resource, by ``Kind.group``."""
        paths: dict[str, list[str]] = {}
        for component in self.components:
            for override in component.overrides:
                if override.resource:
                    read = CONDITION_FIELDS if override.condition else (override.field,)
                    paths.setdefault(override.resource, []).extend(read)
            if component.volumes and (replicas := component.volumes.replicas):
                paths.setdefault(replicas.resource, []).extend(replicas.read_fields)
        return {resource: list(dict.fromkeys(fields)) for resource, fields in paths.items()}


class VolumeCopies(NamedTuple):
    """The nodes with the copies of one volume. An ``unfinished`` one is being rebuilt, or has never been started."""

    healthy: tuple[str, ...] = ()
    unfinished: tuple[str, ...] = ()
    failed: tuple[str, ...] = ()

    @property
    def usable(self) -> tuple[str, ...]:
        """The nodes that can serve the volume. One that has never been attached is empty, so all its copies can."""
        return self.healthy if self.healthy or self.failed else self.unfinished


class GroupKey(NamedTuple):
    """Identifies a ManagedGroup across separately loaded inputs."""

    profile: str
    component: str
    namespace: str
    name: str


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class ManagedGroup:
    """The pods of one component that belong together, such as the instances of one database cluster.

    Attributes
    ----------
    name
        The pods' owner or the value of their ``groupLabel``, or else the component's name.
    component
        The component, with the overrides for this group applied.
    pools
        The component with the overrides of each custom resource that a volume may name, by the resource's name.
    copies
        The copies of each volume, by its handle, as far as the input shows them.
    storage
        The disks that hold those copies.
    """

    profile: OperatorProfile
    namespace: str
    name: str
    component: Component
    pools: Mapping[str, Component]
    copies: Mapping[str, VolumeCopies]
    storage: ReplicaStorage

    @property
    def key(self) -> GroupKey:
        return GroupKey(self.profile.name, self.component.name, self.namespace, self.name)

    def find_copy_nodes(self, handle: str) -> tuple[str, ...]:
        """Return the nodes with a usable copy of the volume *handle*; none if the input does not show them."""
        return self.copies.get(handle, VolumeCopies()).usable

    def has_same_settings(self, other: ManagedGroup) -> bool:
        """Return True if *other* was read from resources with the same settings."""
        if (self.copies, self.storage) != (other.copies, other.storage) or self.pools.keys() != other.pools.keys():
            return False
        pairs = [(self.component, other.component), *((pool, other.pools[name]) for name, pool in self.pools.items())]
        return all(ours is theirs or astuple(ours) == astuple(theirs) for ours, theirs in pairs)

    def maintains(self, namespace: str, pdb_name: str) -> bool:
        """Return True if a PDB of this name that selects the group's pods is the operator's."""
        pdbs = self.component.pdbs
        return pdbs is not None and namespace == self.namespace and pdbs.has_name(pdb_name)
