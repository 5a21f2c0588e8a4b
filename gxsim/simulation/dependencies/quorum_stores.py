"""Detect datastores that need a quorum of their members to serve.

Members are the pods of a StatefulSet or of a similar controller, or one Deployment each. The catalogue
identifies them. Elections are not modelled, nor are Raft groups that span only part of a datastore.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.kube.datastores.catalog import find_datastores, is_voter
from gxsim.kube.state import ClusterState
from gxsim.kube.state.ownership import live_owners
from gxsim.loader.operators.storage_systems import find_storage_system
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.catalogue.software import Quorum
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import ConsensusGroup, Model

MEMBER_KINDS = ("Deployment", "StatefulSet")
ARBITER_SUFFIXES = ("-arbiter", "-arb")


class QuorumStore(NamedTuple):
    """A datastore that needs a quorum of its *voters*, which are owner rows."""

    name: str  # namespace/name
    kind: str
    quorum: Quorum
    voters: tuple[int, ...]


def detect_quorum_store(template: PodTemplate, *, has_volume: bool) -> tuple[str, Quorum] | None:
    """Return the product name and quorum rule of the datastore in which pods of *template* vote, or None."""
    for datastore in find_datastores(template, has_volume=has_volume):
        if datastore.quorum and is_voter(datastore.quorum, template, has_volume=has_volume):
            return datastore.name, datastore.quorum
    return None


class StoreCache(Struct):
    """State record that caches the stores, with the length of ``state.revised`` when they were found."""

    stores: tuple[QuorumStore, ...] = ()
    revised: int = 0


def find_quorum_stores(state: ClusterState) -> list[QuorumStore]:
    """Return the quorum-based datastores of the cluster. The result is cached until an owner changes."""
    cached = state.records.get_or_create(StoreCache)
    if any(_may_be_voter(state, row, cached.stores) for row in set(state.revised[cached.revised :])):
        cached.stores = tuple(_scan_owners(state))
    cached.revised = len(state.revised)
    return list(cached.stores)


def _may_be_voter(state: ClusterState, row: int, stores: Iterable[QuorumStore]) -> bool:
    """Return True if a change of the owner in *row* may add a store or change one of *stores*."""
    owner = state.owners[row]
    if owner.name.endswith(ARBITER_SUFFIXES) or any(row in store.voters for store in stores):
        return True
    has_volume = bool(owner.template.persistent_claims or owner.workload.claim_templates)
    return owner.kind in MEMBER_KINDS and detect_quorum_store(owner.template, has_volume=has_volume) is not None


def _scan_owners(state: ClusterState) -> list[QuorumStore]:
    """Detect the quorum-based datastores among the workloads of *state*, without using the cache."""
    rows: dict[str, list[int]] = {}
    kinds: dict[str, tuple[str, Quorum]] = {}
    for row in live_owners(state):
        owner = state.owners[row]
        if owner.kind not in MEMBER_KINDS:
            continue
        has_volume = bool(owner.template.persistent_claims or owner.workload.claim_templates)
        store = detect_quorum_store(owner.template, has_volume=has_volume)
        if store and owner.kind == ("Deployment" if store[1].deployments else "StatefulSet"):
            name = f"{owner.namespace}/{store[1].deployments or owner.name}"
            kinds[name] = store
            rows.setdefault(name, []).extend([row, *_arbiters(state, row)])
    return [QuorumStore(name, *kinds[name], tuple(voters)) for name, voters in rows.items()]


def voting_groups(state: ClusterState, model: Model) -> list[ConsensusGroup]:
    """Return the consensus groups of *model*, plus one for each other datastore with fixed voters.

    Members of such a datastore can vote only while they have their Raft log.
    """
    groups = list(model.consensus_groups)
    for store in find_quorum_stores(state):
        template = state.owners[store.voters[0]].template
        is_configured = any(group.selects_pod(template.namespace, template.labels) for group in model.consensus_groups)
        if _has_fixed_voters(state, store) and member_count(state, store) > 1 and not is_configured:
            labels, source = template.labels, store.quorum.source
            groups += [
                ConsensusGroup(name=store.name, namespace=template.namespace, pod_selector=labels, source=source)
            ]
    return groups


def store_group_name(state: ClusterState, model: Model, store: QuorumStore) -> str:
    """Return the name of the Model's consensus group that covers *store*, or else the store's own name."""
    template = state.owners[store.voters[0]].template
    configured = (group for group in model.consensus_groups if group.selects_pod(template.namespace, template.labels))
    return next((group.name for group in configured), store.name)


def is_replicated(state: ClusterState, store: QuorumStore) -> bool:
    """Return True if *store* is meant to have more than one member, so that it has a quorum to lose."""
    return member_count(state, store) > 1 or bool(store.quorum.deployments)


def unconfigured_store_names(state: ClusterState, model: Model) -> list[str]:
    """Return the ``namespace/name`` of each multi-member datastore that is not a consensus group of *model*."""
    replicated = (store for store in find_quorum_stores(state) if member_count(state, store) > 1)
    return [store.name for store in replicated if store_group_name(state, model, store) == store.name]


def find_backed_pvcs(state: ClusterState, stores: Iterable[QuorumStore]) -> dict[str, QuorumStore]:
    """Map the ``namespace/name`` of each PVC whose volume one of *stores* provides to that storage system.

    Rook stores the namespace of a Ceph cluster as ``clusterID`` in its volumes.
    """
    pvcs = {}
    for store in stores:
        for volume in state.storage.volumes.values():
            system = find_storage_system(volume)
            cluster = ((volume.spec.get("csi") or {}).get("volumeAttributes") or {}).get("clusterID")
            if system and system.name == store.kind and cluster in (None, store.name.partition("/")[0]):
                pvcs[volume.claim] = store
    return pvcs


def member_count(state: ClusterState, store: QuorumStore) -> int:
    """Return the desired number of voters of *store*. Fixed voters still count after a scale-down."""
    if _has_fixed_voters(state, store):
        return _peak_member_count(state, store)
    return sum(state.owners[voter].replicas for voter in store.voters)


def removed_member_notes(state: ClusterState, model: Model) -> Iterator[Note]:
    """Yield a note for each scaled-down store whose quorum is based on the remaining members."""
    for store in find_quorum_stores(state):
        if not store.quorum.deployments and store_group_name(state, model, store) == store.name:
            left, peak = member_count(state, store), _peak_member_count(state, store)
            if 0 < left < peak:
                yield Note(
                    category=ASSUMED,
                    subject=f"members removed by scaling down {store.kind} {store.name}",
                    value="deregistered first",
                    reason=f"quorum is based on {left} members, not {peak}; declare the group in consensusGroups to "
                    "keep their votes",
                )


def _has_fixed_voters(state: ClusterState, store: QuorumStore) -> bool:
    """Return True if the membership of *store* does not follow its pods. Bitnami's scripts make it follow."""
    containers = state.owners[store.voters[0]].template.containers
    return store.quorum.needs_log and len(store.voters) == 1 and not any("bitnami" in c.image for c in containers)


def _peak_member_count(state: ClusterState, store: QuorumStore) -> int:
    """Count the distinct members that the StatefulSets of *store* have had or should have."""
    had = {state.pod_names[pod] for pod in np.flatnonzero(np.isin(state.pod_owner, store.voters)).tolist()}
    owners = (state.owners[voter] for voter in store.voters)
    return len(had.union(owner.pod_name(ordinal) for owner in owners for ordinal in owner.ordinals))


def _arbiters(state: ClusterState, row: int) -> list[int]:
    """Return the owner rows of the voting arbiters that belong to the owner *row*.

    Bitnami's chart and Percona's operator name them ``NAME-arbiter``. MongoDB's operator uses ``NAME-arb``.
    """
    owner = state.owners[row]
    arbiters = {owner.name + suffix for suffix in ARBITER_SUFFIXES}
    return [
        index
        for index, other in enumerate(state.owners)
        if other.namespace == owner.namespace and other.name in arbiters
    ]
