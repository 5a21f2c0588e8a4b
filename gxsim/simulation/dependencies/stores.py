"""Datastores that serve only with a majority of their members, and what needs them.

Their members are the pods of a StatefulSet, of a controller that keeps them as one does, or of a Deployment each;
``datastores.catalog`` identifies them. Elections, and Raft groups with fewer members than the datastore has, are
not looked at.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from gxsim.kube.datastores.catalog import Quorum, datastores_of
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.storage_systems import storage_system
from gxsim.model.spec.model import ConsensusGroup, Model


class Store(NamedTuple):
    """A datastore that needs a majority of its *voters*, which are rows of owners."""

    name: str  # namespace/name
    kind: str
    quorum: Quorum
    voters: tuple[int, ...]


def store_of(template: PodTemplate, *, has_volume: bool) -> tuple[str, Quorum] | None:
    """The name and quorum of the datastore in which pods of *template*, each with a volume or without, vote."""
    for datastore in datastores_of(template, has_volume=has_volume):
        if datastore.quorum and datastore.quorum.has_member(template, has_volume=has_volume):
            return datastore.name, datastore.quorum
    return None


@dataclass(slots=True)
class FoundStores:
    """The stores, and at which length of the log of owners they were found; a record of the state."""

    stores: tuple[Store, ...] = ()
    revised: int = 0


def stores(state: ClusterState) -> list[Store]:
    """The datastores of the cluster that need a majority."""
    found = state.records.take(FoundStores)
    if found.revised != len(state.revised):
        found.stores, found.revised = tuple(_find_stores(state)), len(state.revised)
    return list(found.stores)


def _find_stores(state: ClusterState) -> list[Store]:
    rows: dict[str, list[int]] = {}
    kinds: dict[str, tuple[str, Quorum]] = {}
    for row, owner in enumerate(state.owners):
        has_volume = bool(owner.template.lasting_claims or owner.workload.claim_templates)
        store = None if owner.deleted else store_of(owner.template, has_volume=has_volume)
        if store and owner.kind == ("Deployment" if store[1].deployments else "StatefulSet"):
            name = f"{owner.namespace}/{store[1].deployments or owner.name}"
            kinds[name] = store
            rows.setdefault(name, []).extend([row, *_arbiters(state, row)])
    return [Store(name, *kinds[name], tuple(voters)) for name, voters in rows.items()]


def voting_groups(state: ClusterState, model: Model) -> list[ConsensusGroup]:
    """The consensus groups of *model*, and as such the other datastores whose members vote only with their log."""
    groups = list(model.consensus_groups)
    for store in stores(state):
        template = state.owners[store.voters[0]].template
        is_stated = any(group.selects_pod(template.namespace, template.labels) for group in model.consensus_groups)
        if _has_fixed_voters(state, store) and member_count(state, store) > 1 and not is_stated:
            labels, source = template.labels, store.quorum.source
            groups += [
                ConsensusGroup(name=store.name, namespace=template.namespace, pod_selector=labels, source=source)
            ]
    return groups


def group_of(state: ClusterState, model: Model, store: Store) -> str:
    """The name of the consensus group in which the members of *store* vote: that of *model*, or else its own."""
    template = state.owners[store.voters[0]].template
    stated = (group for group in model.consensus_groups if group.selects_pod(template.namespace, template.labels))
    return next((group.name for group in stated), store.name)


def has_several(state: ClusterState, store: Store) -> bool:
    """Whether *store* is to have more than one member, so that it has a majority to lose."""
    return member_count(state, store) > 1 or bool(store.quorum.deployments)


def store_names(state: ClusterState, model: Model) -> list[str]:
    """Namespace and name of those with several members that are no group of *model*."""
    several = (store for store in stores(state) if member_count(state, store) > 1)
    return [store.name for store in several if group_of(state, model, store) == store.name]


def claims_on(state: ClusterState, stores: Iterable[Store]) -> dict[str, Store]:
    """The claims, by ``namespace/name``, whose volumes are those of one of *stores*, which is a storage system then.

    Rook calls the namespace of a Ceph cluster ``clusterID`` in its volumes.
    """
    claims = {}
    for store in stores:
        for volume in state.storage.volumes.values():
            system = storage_system(volume)
            cluster = ((volume.spec.get("csi") or {}).get("volumeAttributes") or {}).get("clusterID")
            if system and system.name == store.kind and cluster in (None, store.name.partition("/")[0]):
                claims[volume.claim] = store
    return claims


def member_count(state: ClusterState, store: Store) -> int:
    """How many members with a vote *store* is to have; fixed voters keep theirs when they are scaled away."""
    if _has_fixed_voters(state, store):
        return _most_members(state, store)
    return sum(state.owners[voter].replicas for voter in store.voters)


def notes_on_removed_members(state: ClusterState, model: Model) -> Iterator[Note]:
    """A note on each store that was scaled down until *state*, and whose majority is that of the members left."""
    for store in stores(state):
        if not store.quorum.deployments and group_of(state, model, store) == store.name:
            left, most = member_count(state, store), _most_members(state, store)
            if 0 < left < most:
                yield Note(
                    category=ASSUMED,
                    subject=f"members removed by scaling down {store.kind} {store.name}",
                    value="deregistered first",
                    reason=f"quorum is based on {left} members, not {most}; declare the group in consensusGroups to "
                    "keep their votes",
                )


def _has_fixed_voters(state: ClusterState, store: Store) -> bool:
    """Whether nothing adds or removes a member of *store* when its pod comes or goes, as Bitnami's scripts do."""
    containers = state.owners[store.voters[0]].template.containers
    return store.quorum.needs_log and len(store.voters) == 1 and not any("bitnami" in c.image for c in containers)


def _most_members(state: ClusterState, store: Store) -> int:
    """How many members the StatefulSets of *store* have had or are to have."""
    had = {state.pod_names[pod] for pod in np.flatnonzero(np.isin(state.pod_owner, store.voters)).tolist()}
    owners = (state.owners[voter] for voter in store.voters)
    return len(had.union(owner.pod_name(ordinal) for owner in owners for ordinal in owner.ordinals))


def _arbiters(state: ClusterState, row: int) -> list[int]:
    """The rows of the arbiters of the owner *row*, which vote as well.

    Bitnami's chart and Percona's operator call them ``NAME-arbiter``, the operator of MongoDB ``NAME-arb``.
    """
    owner = state.owners[row]
    arbiters = {f"{owner.name}-arbiter", f"{owner.name}-arb"}
    return [
        index
        for index, other in enumerate(state.owners)
        if other.namespace == owner.namespace and other.name in arbiters
    ]
