"""Find what a failure takes down until repair however many nodes there are, because its pods cannot move."""

from collections.abc import Iterator
from functools import cached_property
from typing import Annotated

import numpy as np

from gxsim.analysis.base.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.capacity.spare_replicas import PodMask
from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node, is_pinned_to_nodes, rescheduling_blocker
from gxsim.analysis.fit.sampling import MAX_CHECKED_FAILURES, FailureTolerance, enumerate_failures, name_failure
from gxsim.analysis.fixes.edits.stand_ins import is_stand_in
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owners, pod_workload_key, pod_workload_kind
from gxsim.kube.state.selection import pods_on_nodes, service_pod_mask
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.quorum_stores import count_required, find_quorum_stores
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.reasons import ReasonCode, brief_text
from gxsim.util.kernels.quorum import majority

CONTROL_PLANE = "the control plane"


class PinnedOutageRow(Row, frozen=True):
    """What a failure that the plan keeps capacity for takes down until repair, however many nodes there are."""

    workload: Annotated[str, f"Namespace and name of the workload, or {CONTROL_PLANE}", "Workload"]
    failure: Annotated[str, "The first failure of nodes or a zone that does so", "Goes down with"]
    why: Annotated[str, "Why no other node helps", "Why"]


PINNED_OUTAGES = TableSchema.of(PinnedOutageRow, "pinned_outages", given_by=("gxsim size", "gxsim forecast"))
# An operator may move the first kind of pod, and the second only serves its node.
NO_OUTAGE = (ReasonCode.UNSIMULATED_OWNER, ReasonCode.OPERATOR_POD_ON_NODE)


def find_pinned_outages(
    state: ClusterState, model: Model, survive: FailureTolerance, suite: Suite
) -> Table[PinnedOutageRow]:
    """Build the table ``pinned_outages`` for the failures to *survive*, without those that *suite* accepts."""
    finder, exceptions = _OutageFinder(state, model), ExceptionTracker(suite)
    rows: dict[str, PinnedOutageRow] = {}
    for nodes, zone in enumerate_failures(state, survive, MAX_CHECKED_FAILURES):
        for workload, why in finder.find_outages(nodes, zone):
            if workload not in rows and not exceptions.find(workload, "zone-loss" if zone else "node-loss"):
                rows[workload] = PinnedOutageRow(workload=workload, failure=name_failure(state, nodes, zone), why=why)
    return PINNED_OUTAGES.build(rows[name] for name in sorted(rows, key=lambda name: (name != CONTROL_PLANE, name)))


class _OutageFinder:
    def __init__(self, state: ClusterState, model: Model):
        self._state, self._model, self._owners = state, model, pod_top_owners(state)
        is_stuck = state.details.pod_stuck[: len(state.pod_active)]
        self._is_serving = state.pod_active & (state.pod_node != PENDING) & ~is_stuck
        self._control_plane = ControlPlaneFailures(state, model)

    def find_outages(self, nodes: Nodes, zone: str) -> Iterator[tuple[str, str]]:
        """Yield each workload that stays down without *nodes*, which make up *zone* unless that is empty, and why."""
        state = self._state
        if cause := self._control_plane.root_cause(nodes):
            yield CONTROL_PLANE, cause
        pods = (pod for pod in pods_on_nodes(state, nodes) if self._is_serving[pod] and not belongs_to_node(state, pod))
        pinned = [pod for pod in pods if is_pinned_to_nodes(state, pod, nodes, is_zone=bool(zone))]
        is_left = self._is_serving.copy()
        is_left[pinned] = False
        for pod in pinned:
            workload = pod_workload_key(state, pod)
            blocker = rescheduling_blocker(state, pod, nodes, NodeDisruption.DRAIN)
            if is_stand_in(workload) or pod_workload_kind(state, pod) in BATCH_KINDS:
                continue
            if not (blocker and blocker.code in NO_OUTAGE) and self._is_down(pod, is_left):
                yield workload, brief_text(blocker) or "its pods select only this node"

    def _is_down(self, pod: int, is_left: PodMask) -> bool:
        """Return True if the pods in *is_left* do not do the work of *pod*."""
        for is_voter, required in self._quorums:
            if is_voter[pod]:
                return int(np.count_nonzero(is_voter & is_left)) < required
        state, owner = self._state, self._owners[pod]
        if owner != NO_OWNER and is_left[self._owners == owner].any():
            return False
        namespace = state.template_of(pod).namespace
        services = (service for service in state.cluster.services if service.namespace == namespace)
        memberships = [is_member for service in services if (is_member := service_pod_mask(state, service))[pod]]
        if not memberships:
            return bool(owner != NO_OWNER)  # Nobody calls such a bare pod.
        return not all((is_member & is_left).any() for is_member in memberships)

    @cached_property
    def _quorums(self) -> list[tuple[PodMask, int]]:
        """The voters of each quorum, and how many of them it needs."""
        state, quorums = self._state, []
        for store in find_quorum_stores(state, self._model):
            quorums.append((np.isin(self._owners, list(store.voters)), count_required(state, store)))
        for group in self._model.consensus_groups:
            selects = np.array([group.selects_pod(template.namespace, template.labels) for template in state.templates])
            is_voter = state.pod_active & selects[state.pod_template]
            quorums.append((is_voter, int(majority(int(np.count_nonzero(is_voter))))))
        return quorums
