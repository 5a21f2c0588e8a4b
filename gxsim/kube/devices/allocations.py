"""Which devices are in use. Allocations follow from the input's ResourceClaims and the journal of bindings.

A pod gets its devices when it is bound. A claim frees them when its last pod has finished or is deleted. The journal
is read only when somebody asks, so a cluster without claims does no work here.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from gxsim.kube.devices.inventory import DeviceInventory, PodClaims, SelectedClaim
from gxsim.kube.devices.search import allocate
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.devices import Allocation, DeviceID, ResourceClaim
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate

OTHER_USER = -1  # stands for the users of a claim that are not pods of the input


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
