"""Keep a restarted member of a datastore from becoming Ready while it waits for peers that do not run.

A new store needs no peer, nor does the member that was the last to stop. Source: RabbitMQ's clustering guide, 'Schema
Syncing from Online Peers'. In a Raft group with a fixed member list, such as etcd, the last member needs a peer too.
"""

import math

import numpy as np
from msgspec import Struct

from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.state import ClusterState


class AwaitedPeers(Struct):
    """State record of the pod rows that are ``waiting``, and the names of the ``last_up`` members by owner row."""

    waiting: set[int] = set()
    last_up: dict[int, frozenset[str]] = {}


def is_waiting_for_peers(state: ClusterState, pod: int) -> bool:
    """Return True if the readiness probe of *pod* fails until another member of its store runs."""
    return pod in state.records.get_or_create(AwaitedPeers).waiting


class PeerWaits:
    """Controller that follows the members of each store that ``has_start_deadlock``."""

    def __init__(self, state: ClusterState):
        self.record = state.records.get_or_create(AwaitedPeers)
        self._find_waiting(state)  # notes the members that are up before the first fault

    def reconcile(self, state: ClusterState, now: float) -> bool:
        waiting = self._find_waiting(state)
        changed = sorted(waiting ^ self.record.waiting)
        for pod in changed:
            state.details.pod_answers_s[pod] = now
            state.touched.append(pod)
        self.record.waiting = waiting
        return bool(changed)

    def due(self, state: ClusterState, now: float) -> float:
        return math.inf

    def _find_waiting(self, state: ClusterState) -> set[int]:
        """Update which members were last up, and return the pods that have no running peer but need one."""
        waiting, last_up = set(), self.record.last_up
        for store in (store for store in find_stores(state) if store.has_start_deadlock):
            owner, needs_quorum = store.members[0], store.group is not None and len(store.listed_pods) > 1
            pods = np.flatnonzero(state.pod_exists & (state.pod_owner == owner))
            serving = pods[state.are_serving(pods)].tolist()
            if up := frozenset(state.pod_names[pod] for pod in serving if state.pod_ready[pod]):
                last_up[owner] = up
            for pod in pods[~state.pod_ready[pods]].tolist():
                needs_peer = owner in last_up and (needs_quorum or last_up[owner] != {state.pod_names[pod]})
                if needs_peer and set(serving) <= {pod}:
                    waiting.add(pod)
        return waiting
