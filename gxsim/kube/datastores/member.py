"""Read what the catalogue, an operator profile and the Model say about one workload of a datastore."""

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.datastores.availability import PeerNeed, StoreRules, holds_data, select_rules
from gxsim.kube.datastores.catalog import UNKNOWN, find_datastores, is_voter
from gxsim.kube.datastores.deciding_values import read_deciding_values
from gxsim.kube.datastores.replication import ARBITER_SUFFIXES
from gxsim.kube.datastores.setting_syntax import parse_value
from gxsim.kube.datastores.settings import Origin, Value
from gxsim.kube.datastores.store import DataLimits, Streaming
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.model.catalogue import store_settings as known
from gxsim.model.catalogue.software import Datastore, Quorum
from gxsim.model.k8s.operator_profile import StoredData
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.model.spec.storage import WAL_NAME, SampleStore, Store, find_deployed_store

MEMBER_KINDS = ("Deployment", "StatefulSet")
RELEASE_LABEL = "app.kubernetes.io/instance"


class Declarations(NamedTuple):
    """The parts of a Model that describe datastores."""

    stores: tuple[Store, ...] = ()
    groups: tuple[ConsensusGroup, ...] = ()
    samples: SampleStore | None = None

    @classmethod
    def from_model(cls, model: Model) -> Declarations:
        groups = tuple(group for group in model.consensus_groups if group.namespace)
        return cls(model.stores, groups, model.monitoring.store if model.monitoring else None)

    def find_variants(self, namespace: str, workload: str) -> tuple[Store, ...]:
        return tuple(store for store in self.stores if store.matches_workload(namespace, workload))

    def find_group(self, owner: Owner) -> ConsensusGroup | None:
        return next((group for group in self.groups if group.selects_pod(owner.namespace, owner.template.labels)), None)

    def find_samples(self, owner: Owner) -> SampleStore | None:
        samples = self.samples
        return samples if samples and (samples.namespace, samples.workload) == (owner.namespace, owner.name) else None


class Member(NamedTuple):
    """A workload that runs a datastore, with the Model's entries for it. It has a *quorum* if its pods vote."""

    row: int
    owner: Owner
    datastore: Datastore
    quorum: Quorum | None
    rules: StoreRules
    declared: Store | None
    group: ConsensusGroup | None
    samples: SampleStore | None

    @property
    def is_standby(self) -> bool:
        values, settings = self.rules.values, (known.REPLICA_OF, known.REPLICA_MODE)
        return any(setting.name in values and values[setting.name].number for setting in settings)

    @property
    def is_arbiter(self) -> bool:
        """True if it only votes in the store of another workload."""
        has_data = holds_data(self.datastore, self.rules.values)
        only_votes = self.rules.replication.majority_writes is not None and not has_data
        return self.owner.kind == "StatefulSet" and (only_votes or self.owner.name.endswith(ARBITER_SUFFIXES))


def has_volume(owner: Owner) -> bool:
    """Return True if the pods of *owner* have a PVC. If it is inferred from its pods, only their templates show it."""
    templates = (owner.template, *owner.pod_templates.values())
    return bool(owner.workload.claim_templates) or any(template.persistent_claims for template in templates)


def is_member(owner: Owner, declarations: Declarations) -> bool:
    """Return True if the Model describes *owner* as a store, or the catalogue knows of its replication or limits."""
    if owner.parent != NO_OWNER and owner.kind not in MEMBER_KINDS:
        return False
    if declarations.find_variants(owner.namespace, owner.name) or declarations.find_samples(owner):
        return True
    if owner.kind not in MEMBER_KINDS:
        return False
    for store in find_datastores(owner.template, has_volume=has_volume(owner)):
        if store.quorum or (store.replication and owner.kind == "StatefulSet") or known.RETENTION in store.settings:
            return True
    return False


def read_member(state: ClusterState, row: int, declarations: Declarations) -> Member:
    """Identify the datastore of the owner in *row*. Of several in one pod, the one that votes decides."""
    owner, configurations = state.owners[row], state.cluster.configurations
    entry = find_deployed_store(declarations.stores, owner.namespace, owner.name)
    try:
        values = read_deciding_values(owner.template, configurations, _declared_values(entry))
    except ValueError as error:
        raise ScenarioError(owner.workload.source or owner.subject, str(error)) from None
    has_pvc = has_volume(owner)
    candidates = list(find_datastores(owner.template, has_volume=has_pvc)) or [UNKNOWN]
    datastore, quorum = candidates[0], None
    for other in candidates:
        if other.quorum and is_voter(other.quorum, owner.template, has_volume=has_pvc, configurations=configurations):
            datastore, quorum = other, other.quorum
            break
    drives = max(len(owner.workload.claim_templates), 1)
    rules = _with_profile(replace(select_rules(datastore, values), drives=drives), _find_profile(owner))
    group, samples = declarations.find_group(owner), declarations.find_samples(owner)
    return Member(row, owner, datastore, quorum, rules, entry, group, samples)


def find_peer_need(member: Member) -> PeerNeed:
    """Return what the readiness probe of *member* needs from the other pods of its StatefulSet."""
    owner, replication = member.owner, member.rules.replication
    is_voting = member.quorum is not None or replication.needs_majority
    if owner.kind != "StatefulSet" or replication.readiness is None or not is_voting or member.is_arbiter:
        return PeerNeed.NONE
    if not (replication.readiness.needs_majority or has_volume(owner)):  # Without a PVC, it forgets its peers.
        return PeerNeed.NONE
    need = member.rules.classify_probe()
    if need is PeerNeed.UNKNOWN and owner.template.managed:  # The operator chooses the probe, and restarts the store.
        return PeerNeed.NONE
    return need


def _declared_values(entry: Store | None) -> dict[str, float]:
    """Translate a Model's *entry* into the names of the catalogue's settings."""
    values: dict[str, float] = {}
    if entry and entry.replicas:
        values |= {"clustered": 1, "copies": entry.replicas + 1, "replicasPerShard": entry.replicas}
    if entry and entry.failover_s:
        values[known.FAILOVER.name] = entry.failover_s[1]
    return values


def _find_profile(owner: Owner) -> StoredData | None:
    managed = owner.template.managed
    return managed.component.datastore if managed else None


def _with_profile(rules: StoreRules, profile: StoredData | None) -> StoreRules:
    """Return *rules* with the settings that an operator takes from its custom resource."""
    if profile is None:
        return rules
    values, replication = dict(rules.values), rules.replication
    if profile.sync_standbys is not None:
        required = profile.sync_standbys if profile.sync_strict and profile.sync_commit else 0
        values[known.OPERATOR_SYNC_STANDBYS.name] = Value(required, Origin.CONFIGURED)
        replication = replace(replication, sync_replicas=known.OPERATOR_SYNC_STANDBYS, sync_conditions=())
    if profile.slots is not None:
        values[known.USE_SLOTS.name] = Value(profile.slots, Origin.CONFIGURED)
        replication = replace(replication, slots=known.USE_SLOTS)
    if profile.max_slot_wal_keep:
        size_bytes = parse_value(known.MAX_SLOT_WAL, [profile.max_slot_wal_keep])
        values[known.MAX_SLOT_WAL.name] = Value(size_bytes, Origin.CONFIGURED)
    return replace(rules, replication=replication, values=values)


# ---- storage ------------------------------------------------------------------------------------------------------


def resolve_limits(member: Member) -> DataLimits:
    """Return the quota and the retention of *member*."""
    rules, limits = member.rules, DataLimits()
    if known.QUOTA in member.datastore.settings:
        declared_bytes = member.declared.quota_bytes if member.declared else None
        if declared_bytes or not rules.is_open(known.QUOTA):
            limits = DataLimits(quota_bytes=declared_bytes or rules.number(known.QUOTA) or known.QUOTA.default)
        else:
            limits = DataLimits(is_quota_unknown=True)
    if known.RETENTION in member.datastore.settings:
        time_s, size_bytes = rules.number(known.RETENTION), rules.number(known.RETENTION_SIZE)
        if not (time_s or size_bytes or rules.is_open(known.RETENTION) or rules.is_open(known.RETENTION_SIZE)):
            time_s = known.DEFAULT_RETENTION_S
        limits = DataLimits(retention_s=time_s or math.inf, retention_bytes=size_bytes or math.inf)
    if member.samples and (member.samples.is_retention_configured or math.isinf(limits.retention_s)):
        limits = replace(limits, retention_s=member.samples.retention_s)
    return limits


def resolve_streaming(member: Member) -> Streaming | None:
    """Return how *member* replicates to standbys. Return None unless it is known to use slots, or has declared ones."""
    rules, declared = member.rules, member.declared
    slots, timeout = rules.replication.slots, rules.replication.slot_timeout
    if slots is None and not (declared and declared.replicas):
        return None
    is_postgres = known.MAX_SLOT_WAL in member.datastore.settings
    streaming = Streaming(
        failover_s=_find_failover_s(member),
        has_slots=rules.is_on(slots) if slots else is_postgres,
        max_wal_bytes=rules.number(known.MAX_SLOT_WAL) if is_postgres else math.inf,
        slot_timeout_s=rules.number(timeout) if timeout and not rules.is_open(timeout) else math.inf,
    )
    return _with_declared_slots(streaming, declared) if declared else streaming


def _find_failover_s(member: Member) -> float:
    """Return the typical time until a standby is promoted; inf if none is."""
    if member.declared and member.declared.failover_s:
        return sum(member.declared.failover_s) / 2
    managed = member.owner.template.managed
    if managed and managed.component.role and (failover := managed.component.role.failover):
        return failover.delay_s + failover.promotion_s
    return member.rules.failover_s(is_clean=False) if member.rules.replication.detection else math.inf


def _with_declared_slots(streaming: Streaming, declared: Store) -> Streaming:
    """Apply a Model's entry. Any of its WAL settings implies slots."""
    if declared.wal_bytes is not None:
        streaming = replace(streaming, has_slots=True)
    if declared.max_slot_wal_keep_bytes is not None:
        streaming = replace(streaming, has_slots=True, max_wal_bytes=declared.max_slot_wal_keep_bytes)
    if declared.slot_timeout_s is not None:
        streaming = replace(streaming, has_slots=True, slot_timeout_s=declared.slot_timeout_s)
    return streaming if declared.slots is None else replace(streaming, has_slots=declared.slots)


def find_wal_pvcs(owner: Owner) -> Iterator[str]:
    """Yield the keys of the PVCs that are named after the WAL, in those pods of *owner* that have another for data."""
    workload = owner.workload
    for ordinal in owner.ordinals:
        names = set(owner.pod_templates.get(ordinal, owner.template).persistent_claims)
        names.update(workload.pvc_name(template, owner.pod_name(ordinal)) for template in workload.claim_templates)
        for_wal = {name for name in names if WAL_NAME.search(name.replace("pgwal", "wal"))}
        if for_wal != names:
            yield from (f"{owner.namespace}/{name}" for name in for_wal)
