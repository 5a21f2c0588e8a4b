"""DynamicResources: a node must have free devices for the pod's ResourceClaims, and reach those already allocated.

As in Kubernetes 1.34, no pod is preempted for its devices. Pods whose claims are not simulated pass.
"""

from collections.abc import Iterable

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.devices.allocations import DeviceAllocations, current_allocations
from gxsim.kube.devices.inventory import PodClaims
from gxsim.kube.scheduler.plugin import (
    NODE_CHANGED,
    POD_REMOVED,
    Demand,
    FilterContext,
    Handle,
    PodFilter,
    PreFilter,
)
from gxsim.kube.scheduler.status import UNRESOLVABLE, FilterVerdict, Rejection, Rows
from gxsim.kube.state import PENDING
from gxsim.kube.state.control_plane import NodeReservations
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate

NAME = "DynamicResources"
_CODES = {None: 0, Constraint.DEVICES: 1, Constraint.CLAIM_ELSEWHERE: 2}
_REJECTIONS = tuple(Rejection.of(NAME, UNRESOLVABLE, constraint) for constraint in _CODES if constraint)


class DynamicResources(PreFilter, PodFilter):
    name = NAME
    retry_on = frozenset({POD_REMOVED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._state = handle.nodes.state
        self._fits: dict[PodClaims, DeviceFit] = {}

    def forget(self) -> None:
        self._fits.clear()

    def pre_filter(self, template: PodTemplate) -> Rejection | None:
        """Reject a pod whose claim, claim template or device class does not exist."""
        if not template.resource_claims:
            return None
        violation = current_allocations(self._state).inventory.claims_of(template).violation
        return Rejection(NAME, UNRESOLVABLE, (violation,)) if violation else None

    def prepare(self, demand: Demand) -> DeviceFit | None:
        if not demand.template.resource_claims:
            return None
        allocations = current_allocations(self._state)
        claims = allocations.inventory.claims_of(demand.template)
        if claims.claims and claims not in self._fits:
            self._fits[claims] = DeviceFit(claims, allocations)
        return self._fits.get(claims)

    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        fit: DeviceFit = demand.prepared[NAME]
        allocations = current_allocations(self._state)
        fit.catch_up(allocations)
        codes = fit.codes
        if assumed := self._assumed_pods():
            allocations, codes = allocations.copy(), codes.copy()
            for pod, template, node in assumed:
                allocations.reserve(template, pod, node)
            fit.update(codes, allocations)
        return FilterVerdict(codes[rows].copy(), _REJECTIONS)

    def _assumed_pods(self) -> list[tuple[int, PodTemplate, int]]:
        """List the pods that hold devices while they wait for their volumes, with their templates and nodes."""
        state = self._state
        assumed = state.records.get_or_create(NodeReservations).assumed
        waiting = (pod for pod in assumed if state.pod_exists[pod] and state.pod_node[pod] == PENDING)
        pods = ((pod, state.template_of(pod), assumed[pod]) for pod in waiting)
        return [(pod, template, node) for pod, template, node in pods if template.resource_claims]


class DeviceFit:
    """The filter's code on each node for one set of claims. Only nodes whose devices change are searched again."""

    def __init__(self, claims: PodClaims, allocations: DeviceAllocations):
        self._claims = claims
        self._shared_keys = [claim.key for claim in claims.claims if claim.key]
        self._shared = [allocations.allocated.get(key) for key in self._shared_keys]
        self._changes_seen = len(allocations.changes)
        self.codes = np.zeros(len(allocations.inventory.nodes), np.int8)
        self._search(self.codes, allocations, range(len(self.codes)))

    def catch_up(self, allocations: DeviceAllocations) -> None:
        if self._changes_seen != len(allocations.changes):
            self.update(self.codes, allocations)
            self._shared = [allocations.allocated.get(key) for key in self._shared_keys]
            self._changes_seen = len(allocations.changes)

    def update(self, codes: NDArray[np.int8], allocations: DeviceAllocations) -> None:
        """Correct *codes* for the changes in *allocations* since the last ``catch_up``."""
        if self._shared != [allocations.allocated.get(key) for key in self._shared_keys]:
            self._search(codes, allocations, range(len(codes)))
            return
        rows_by_device = allocations.inventory.rows_by_device
        devices = (device for change in allocations.changes[self._changes_seen :] for device in change.devices)
        self._search(codes, allocations, {row for device in devices for row in rows_by_device.get(device, ())})

    def _search(self, codes: NDArray[np.int8], allocations: DeviceAllocations, rows: Iterable[int]) -> None:
        for row in rows:
            codes[row] = _CODES[allocations.find_violation(self._claims, row)]
