"""Find the stores that an upgrade or a node failure restarts, and that stay sealed until somebody enters their keys."""

from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.datastores.settings import Origin
from gxsim.kube.state import ClusterState, pod_top_owners
from gxsim.model.base.object_ref import ObjectRef


class SealedStore(NamedTuple):
    """The *workload* of a store without auto-unseal. That *is_certain* unless its configuration cannot be read."""

    workload: ObjectRef
    is_certain: bool


def find_sealed_stores(state: ClusterState, nodes: Collection[int]) -> tuple[SealedStore, ...]:
    """Return the stores without auto-unseal that have a pod on one of the rows *nodes*."""
    sealed = []
    for store in find_stores(state):
        if not store.rules.restarts_sealed:
            continue
        pods = state.pod_active & np.isin(pod_top_owners(state), store.members)
        if np.isin(state.pod_node[pods], list(nodes)).any():
            assert store.rules.replication.auto_unseal
            origin = store.rules.values[store.rules.replication.auto_unseal.name].origin
            workload = ObjectRef(*state.owners[store.members[0]].workload.full_key)
            sealed.append(SealedStore(workload, is_certain=origin is not Origin.UNREADABLE))
    return tuple(sealed)
