"""Which devices are in use. Allocations follow from the input's ResourceClaims and the journal of bindings.

A pod gets its devices when it is bound. A claim frees them when its last pod has finished or is deleted. The journal
is read only when somebody asks, so a cluster without claims does no work here.

Like kube-scheduler, ``allocate`` takes the first solution of a depth-first search over the claims, their requests and
the node's devices (Allocate in k8s.io/dynamic-resource-allocation structured/internal/stable/allocator_stable.go). It
skips solutions that only exchange equivalent devices.
"""

from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.devices.inventory import DeviceInventory, NodeDevice, PodClaims, SelectedClaim
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.devices import Allocation, Attribute, Device, DeviceID, ResourceClaim
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate

OTHER_USER = -1  # stands for the users of a claim that are not pods of the input
MatchAttribute = tuple[int, int, str]  # the index of the claim, that of its matchAttribute, and the attribute


@dataclass(slots=True)
class DeviceAllocations:
    """State record of the allocated claims. Get it with ``current_allocations``.

    Attributes
    ----------
    allocated, users
        The allocation and the pod rows of each allocated claim, by key.
    keys_by_pod
        The claims of each bound pod.
    restored
        The (claim, pod) keys of the input's reservations that have been applied.
    unaccounted
        The bound pods whose devices are unknown.
    changes
        A log of the allocations that were made or freed.
    """

    inventory: DeviceInventory
    allocated: dict[str, Allocation] = field(default_factory=dict)
    users: dict[str, frozenset[int]] = field(default_factory=dict)
    in_use: set[DeviceID] = field(default_factory=set)
    keys_by_pod: dict[int, tuple[str, ...]] = field(default_factory=dict)
    restored: set[tuple[str, str]] = field(default_factory=set)
    unaccounted: set[int] = field(default_factory=set)
    changes: list[Allocation] = field(default_factory=list)
    journal_seen: int = 0
    label_revision: int = 0

    @classmethod
    def initial(cls, state: ClusterState) -> DeviceAllocations:
        """Return the allocations before any pod of *state* is bound."""
        allocations = cls(DeviceInventory(state.cluster, state.nodes), label_revision=state.label_revision)
        for claim in state.cluster.resource_claims:
            if claim.allocation and (claim.has_other_users or not claim.pods):
                allocations._add(claim.key, claim.allocation)
                allocations.users[claim.key] = frozenset([OTHER_USER] if claim.has_other_users else [])
        return allocations

    def copy(self) -> DeviceAllocations:
        return replace(
            self,
            allocated=self.allocated.copy(),
            users=self.users.copy(),
            in_use=self.in_use.copy(),
            keys_by_pod=self.keys_by_pod.copy(),
            restored=self.restored.copy(),
            unaccounted=self.unaccounted.copy(),
            changes=self.changes.copy(),
        )

    def find_violation(self, claims: PodClaims, node: int) -> Constraint | None:
        """Return why a pod with these *claims* cannot get its devices on the *node* row, or None if it can."""
        waiting = []
        for claim in claims.claims:
            if claim.key not in self.allocated:
                waiting.append(claim)
            elif not self._is_available(self.allocated[claim.key], node):
                return Constraint.CLAIM_ELSEWHERE
        return Constraint.DEVICES if self._search(waiting, node) is None else None

    def catch_up(self, state: ClusterState) -> None:
        """Apply the changes of nodes and the bindings since the last call."""
        if state.label_revision != self.label_revision or state.cluster is not self.inventory.cluster:
            self.inventory, self.label_revision = DeviceInventory(state.cluster, state.nodes), state.label_revision
        if self.journal_seen == len(state.journal):
            return
        bindings = [
            entry for entry in state.journal[self.journal_seen :] if state.template_of(entry.pod).resource_claims
        ]
        self.journal_seen = len(state.journal)
        for pod, node, sign in bindings if self.inventory.claims_by_pod else ():  # before others can take the devices
            if sign > 0:
                self._restore(state.pod_key(pod), pod, node)
        for pod, node, sign in bindings:
            if sign > 0 and pod not in self.keys_by_pod:
                self.reserve(state.template_of(pod), pod, node)
            elif sign < 0:
                self._release(pod)

    def reserve(self, template: PodTemplate, pod: int, node: int) -> None:
        """Allocate the claims of *pod* on *node*, except for shared ones that are allocated already."""
        pod_claims = self.inventory.claims_of(template)
        by_key = {claim.key or f"{pod}#{number}": claim for number, claim in enumerate(pod_claims.claims)}
        waiting = {key: claim for key, claim in by_key.items() if key not in self.allocated}
        allocations = self._search(list(waiting.values()), node)
        if allocations is None or not by_key:
            self.unaccounted.add(pod)
            return
        for key, allocation in zip(waiting, allocations, strict=True):
            self._add(key, allocation)
        self._use(pod, tuple(by_key))

    def _search(self, claims: Sequence[SelectedClaim], node: int) -> list[Allocation] | None:
        return allocate(claims, self.inventory.by_node[node], self.in_use) if claims else []

    def _is_available(self, allocation: Allocation, row: int) -> bool:
        node = self.inventory.nodes[row]
        return all(selector.matches(node.name, node.labels) for selector in allocation.node_selectors)

    def _restore(self, pod_key: str, pod: int, node: int) -> None:
        """Give *pod* the claims that the input has reserved for it, unless it is a later pod of the same name."""
        claims = self.inventory.claims_by_pod.get(pod_key, [])
        if not claims or not all(self._can_restore(claim, pod_key, node) for claim in claims):
            return
        for claim in claims:
            self.restored.add((claim.key, pod_key))
            if claim.allocation and claim.key not in self.allocated:
                self._add(claim.key, claim.allocation)
        self._use(pod, tuple(claim.key for claim in claims))

    def _can_restore(self, claim: ResourceClaim, pod_key: str, node: int) -> bool:
        if claim.allocation is None or (claim.key, pod_key) in self.restored:
            return False
        return self._is_available(claim.allocation, node)

    def _add(self, key: str, allocation: Allocation) -> None:
        self.allocated[key], self.users[key] = allocation, frozenset()
        self.in_use.update(allocation.devices)
        self.changes.append(allocation)

    def _use(self, pod: int, keys: tuple[str, ...]) -> None:
        self.keys_by_pod[pod] = keys
        for key in keys:
            self.users[key] |= {pod}

    def _release(self, pod: int) -> None:
        self.unaccounted.discard(pod)
        for key in self.keys_by_pod.pop(pod, ()):
            self.users[key] -= {pod}
            if not self.users[key]:
                del self.users[key]
                self.changes.append(self.allocated.pop(key))
                self.in_use.difference_update(self.changes[-1].devices)


def current_allocations(state: ClusterState) -> DeviceAllocations:
    """Return the up-to-date allocations of *state*."""
    allocations = state.records.get_or_create(DeviceAllocations, lambda: DeviceAllocations.initial(state))
    allocations.catch_up(state)
    return allocations


def explain_unsimulated_claims(state: ClusterState, template: PodTemplate) -> str:
    """Return why it is unknown where pods of *template* get their devices, or "" if that is simulated."""
    for device_class in state.cluster.device_classes if state.cluster.resource_slices else ():
        for resource in device_class.extended_resources:
            if resource in template.requests and not any(node.allocatable.get(resource) for node in state.nodes):
                return f"DeviceClass {device_class.name} may provide {resource} as an extended resource"
    if not template.resource_claims:
        return ""
    allocations = current_allocations(state)
    if reason := allocations.inventory.claims_of(template).unsimulated:
        return reason
    if allocations.unaccounted:
        return f"the devices of pod {state.pod_key(min(allocations.unaccounted))} are unknown"
    return ""


class _Request(NamedTuple):
    """A request of the claim with index ``claim`` for ``needed`` of the ``candidates``, which index the devices."""

    claim: int
    needed: int
    candidates: list[int]
    constraints: list[MatchAttribute]


def allocate(
    claims: Sequence[SelectedClaim], devices: Sequence[NodeDevice], in_use: Container[DeviceID]
) -> list[Allocation] | None:
    """Return an allocation for each of *claims* from the *devices* that are not *in_use*, or None if there is none."""
    requests = []
    for number, claim in enumerate(claims):
        for request, selected in zip(claim.spec.requests, claim.selected, strict=True):
            matching = [index for index, device in enumerate(devices) if device.device in selected]
            free = [index for index in matching if devices[index].id not in in_use]
            needed = request.count or max(1, len(matching))
            if len(free) < needed:
                return None
            constraints = [
                (number, index, constraint.attribute)
                for index, constraint in enumerate(claim.spec.constraints)
                if not constraint.requests or request.name in constraint.requests
            ]
            requests.append(_Request(number, needed, free, constraints))
    slots = [request for request in requests for _ in range(request.needed)]
    if len(requests) == 1 and not requests[0].constraints:
        chosen: list[int] | None = requests[0].candidates[: len(slots)]
    else:
        chosen = _Search(devices, requests, slots).extend([], {})
    if chosen is None:
        return None
    by_claim: list[list[NodeDevice]] = [[] for _ in claims]
    for slot, index in zip(slots, chosen, strict=True):
        by_claim[slot.claim].append(devices[index])
    return [_as_allocation(allocated) for allocated in by_claim]


def _as_allocation(devices: Sequence[NodeDevice]) -> Allocation:
    selectors = {id(device.node_selector): device.node_selector for device in devices if device.node_selector}
    return Allocation(tuple([device.id for device in devices]), tuple(selectors.values()))


class _Search:
    """Fills the *slots*, one for each device that *requests* need."""

    def __init__(self, devices: Sequence[NodeDevice], requests: Sequence[_Request], slots: Sequence[_Request]):
        self._slots = slots
        self._attributes = [device.device.attributes for device in devices]
        names = [name for request in requests for _, _, name in request.constraints]
        # Devices of the same type can stand in for each other.
        self._types = [
            (*[index in request.candidates for request in requests], *map(attributes.get, names))
            for index, attributes in enumerate(self._attributes)
        ]

    def extend(self, chosen: list[int], values: dict[MatchAttribute, Attribute]) -> list[int] | None:
        """Complete the *chosen* devices, which have fixed the *values* of some constraints. None if impossible."""
        if len(chosen) == len(self._slots):
            return chosen
        request, failed_types = self._slots[len(chosen)], set()
        previous = chosen[-1] if chosen and self._slots[len(chosen) - 1] is request else -1
        for index in request.candidates:
            if index <= previous or index in chosen or self._types[index] in failed_types:
                continue
            fixed = self._with_device(values, request, index)
            if fixed is not None and (solution := self.extend([*chosen, index], fixed)) is not None:
                return solution
            failed_types.add(self._types[index])
        return None

    def _with_device(
        self, values: dict[MatchAttribute, Attribute], request: _Request, index: int
    ) -> dict[MatchAttribute, Attribute] | None:
        """Return *values* with those of the device *index*, or None if it lacks an attribute or has another value."""
        values = dict(values)
        for constraint in request.constraints:
            value = self._attributes[index].get(constraint[2])
            if value is None or values.setdefault(constraint, value) != value:
                return None
        return values


class DeviceCounts:
    """One resource for each set of devices that a claim of *templates* selects. Shared claims are left out.

    For bin packing, counts that fit are necessary for an allocation, but not sufficient.
    """

    def __init__(self, state: ClusterState, templates: Iterable[PodTemplate]):
        self._state = state
        self._sets = list(dict.fromkeys(selected for template in templates for selected, _ in self._requests(template)))

    def count_requested(self, template: PodTemplate) -> NDArray[np.int64]:
        """Return how many devices of each set a pod of *template* takes at least."""
        requests = list(self._requests(template))
        counts = [sum(count for selected, count in requests if selected <= devices) for devices in self._sets]
        return np.array(counts, np.int64)

    def count_free(self) -> NDArray[np.int64]:
        """Return the free devices of each set, with shape (nodes, sets)."""
        counts = np.zeros((len(self._state.nodes), len(self._sets)), np.int64)
        if self._sets:
            allocations = current_allocations(self._state)
            for row, devices in enumerate(allocations.inventory.by_node):
                free = {device.device for device in devices if device.id not in allocations.in_use}
                counts[row] = [len(free & selected) for selected in self._sets]
        return counts

    def _requests(self, template: PodTemplate) -> Iterator[tuple[frozenset[Device], int]]:
        if not template.resource_claims:
            return
        for claim in current_allocations(self._state).inventory.claims_of(template).claims:
            if not claim.key:
                yield from zip(claim.selected, (request.count or 1 for request in claim.spec.requests), strict=True)
