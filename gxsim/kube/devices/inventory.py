"""The devices that each node can use, and those that the claims of a pod select. Nothing here depends on their use.

Devices that pods request as an extended resource count as allocatable resources of their nodes. That is exact only
while nothing else takes the same devices. Otherwise no node gets the resource, and ``explain_unsimulated_claims``
reports a gap. Source: ExtendedResourceName in k8s.io/api resource/v1/types.go.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from gxsim.kube.devices.cel import SelectorError, is_selected
from gxsim.model.base.notes import NoteCode
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.devices import (
    DEVICE_CLASS,
    EXTENDED_DEVICES_MINOR,
    RESOURCE_CLAIM,
    ClaimSpec,
    Device,
    DeviceID,
    DeviceRequest,
    PodClaim,
    ResourceClaim,
    ResourceSlice,
)
from gxsim.model.k8s.fit_error import Constraint, Violation
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.release import Release
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement
from gxsim.util.grouping import group_by


class NodeDevice(NamedTuple):
    """A device that a node can use. ``node_selector`` matches all nodes that can, and None stands for every node."""

    id: DeviceID
    device: Device
    node_selector: NodeSelector | None
    is_local: bool


class SelectedClaim(NamedTuple):
    """A claim of a pod, with the devices that each request selects. ``key`` is empty unless the claim is shared."""

    key: str
    spec: ClaimSpec
    selected: tuple[frozenset[Device], ...]


@dataclass(frozen=True, slots=True, eq=False)
class PodClaims:
    """The claims of a pod. It has none if a ``violation`` keeps it off all nodes, or if they are ``unsimulated``."""

    claims: tuple[SelectedClaim, ...] = ()
    violation: Violation | None = None
    unsimulated: str = ""


class _UnsimulatedError(Exception):
    """The input does not show which devices a claim gets. The message says why."""


class DeviceInventory:
    """The devices of *nodes* by row, in the order in which the scheduler tries them. Copies of a state share it."""

    def __init__(self, cluster: Cluster, nodes: Sequence[Node]):
        self.cluster, self.nodes = cluster, list(nodes)
        slices = list(_current_slices(cluster.resource_slices))
        self._devices = [device for resource_slice in slices for device in resource_slice.devices]
        by_node = defaultdict[str, list[ResourceSlice]](list)
        for resource_slice in slices:
            by_node[resource_slice.node_name].append(resource_slice)
        self.by_node = [tuple(_devices_of(node, by_node)) for node in nodes]
        self.rows_by_device = defaultdict[DeviceID, list[int]](list)
        for row, devices in enumerate(self.by_node):
            for device in devices:
                self.rows_by_device[device.id].append(row)
        self.claims_by_pod = defaultdict[str, list[ResourceClaim]](list)  # the allocated claims of the input
        for claim in cluster.resource_claims:
            for name in claim.pods if claim.allocation else ():
                self.claims_by_pod[f"{claim.namespace}/{name}"].append(claim)
        self._classes = {device_class.name: device_class for device_class in cluster.device_classes}
        self._claims = {claim.key: claim.spec for claim in cluster.resource_claims}
        self._templates = {template.key: template.spec for template in cluster.resource_claim_templates}
        self._selections: dict[tuple[str, ...], frozenset[Device]] = {(): frozenset(self._devices)}
        self._pod_claims: dict[tuple[str, tuple[PodClaim, ...]], PodClaims] = {}

    def claims_of(self, template: PodTemplate) -> PodClaims:
        """Return the claims of the pods of *template*. Pods with equal claims get the same object."""
        key = template.namespace, template.resource_claims
        if key not in self._pod_claims:
            try:
                self._pod_claims[key] = self._resolve(*key)
            except _UnsimulatedError as error:
                self._pod_claims[key] = PodClaims(unsimulated=str(error))
        return self._pod_claims[key]

    def select_class(self, name: str) -> frozenset[Device] | None:
        """Return the devices that the DeviceClass *name* offers to new pods, or None if that is unknown."""
        try:
            return self._select(DeviceRequest(name="", device_class=name))
        except _UnsimulatedError:
            return None

    def _resolve(self, namespace: str, references: Iterable[PodClaim]) -> PodClaims:
        if not self.cluster.resource_slices:
            raise _UnsimulatedError("the input has no ResourceSlices")
        claims: list[SelectedClaim] = []
        for kind, name, origin in references:
            key, is_shared = f"{namespace}/{name}", kind == RESOURCE_CLAIM
            spec = (self._claims if is_shared else self._templates).get(f"{origin or namespace}/{name}")
            if spec is None:
                return self._missing(kind, name, origin or namespace)
            if spec.unsimulated:
                raise _UnsimulatedError(f"{kind} {name} uses {spec.unsimulated}")
            for request in spec.requests:
                if request.device_class not in self._classes:
                    return self._missing(DEVICE_CLASS, request.device_class)
            if not (is_shared and any(claim.key == key for claim in claims)):
                claims.append(SelectedClaim(key if is_shared else "", spec, tuple(map(self._select, spec.requests))))
        if any(map(self._may_abort_search, claims)):
            raise _UnsimulatedError("allocationMode All meets devices that break its matchAttribute")
        return PodClaims(tuple(claims))

    def _may_abort_search(self, claim: SelectedClaim) -> bool:
        """Return True if a request for all devices can break a constraint.

        kube-scheduler then gives up on the pod, even if another node would do.
        """
        for attribute, names in claim.spec.constraints:
            pairs = zip(claim.spec.requests, claim.selected, strict=True)
            constrained = [(request, selected) for request, selected in pairs if not names or request.name in names]
            if all(request.count for request, _ in constrained):
                continue
            selected = frozenset[Device]().union(*(selected for _, selected in constrained))
            for devices in self.by_node:
                values = {entry.device.attributes.get(attribute) for entry in devices if entry.device in selected}
                if len(values) > 1 or None in values:
                    return True
        return False

    def _missing(self, kind: str, name: str, namespace: str = "") -> PodClaims:
        rejected = (*note.objects for note in self.cluster.notes if note.code is NoteCode.INVALID_SELECTOR)
        is_rejected = any((ref.kind, ref.name) == (kind, name) and ref.namespace in ("", namespace) for ref in rejected)
        if not (is_rejected or self.cluster.has_exported(kind, namespace)):
            raise _UnsimulatedError(f"{kind} {name} is not in the input")
        return PodClaims(violation=Violation(Constraint.DEVICE_OBJECT_MISSING, (kind, name)))

    def _select(self, request: DeviceRequest) -> frozenset[Device]:
        """Return the devices that pass the selectors of the class, and then those of *request*."""
        selectors = (*self._classes[request.device_class].selectors, *request.selectors)
        for end in range(1, len(selectors) + 1):
            if selectors[:end] not in self._selections:
                remaining = self._selections[selectors[: end - 1]]
                devices = (device for device in self._devices if device in remaining)
                self._selections[selectors[:end]] = frozenset(_passing(selectors[end - 1], devices))
        selected = self._selections[selectors]
        if features := {device.unsimulated for device in selected} - {""}:
            raise _UnsimulatedError(f"devices of class {request.device_class} have {min(features)}")
        tainted = {device for device in selected if device.is_tainted}
        if tainted and request.count is None:
            raise _UnsimulatedError("allocationMode All meets tainted devices")
        return selected - tainted if tainted else selected


def _passing(selector: str, devices: Iterable[Device]) -> Iterator[Device]:
    """Yield the *devices* that pass *selector*. It runs once for devices with equal properties."""
    results: dict[tuple[object, ...], bool] = {}
    reads_attributes, reads_capacity = "attributes" in selector, "capacity" in selector
    for device in devices:
        attributes = device.attributes.items() if reads_attributes else ()
        key = device.driver, *attributes, *(device.capacity.items() if reads_capacity else ())
        if key not in results:
            try:
                results[key] = is_selected(selector, device)
            except SelectorError as error:  # kube-scheduler gives up on the pod if it happens to try this device
                raise _UnsimulatedError(f"a selector fails on {device.driver} device {device.name}: {error}") from None
        if results[key]:
            yield device


def _current_slices(slices: Iterable[ResourceSlice]) -> Iterator[ResourceSlice]:
    """Yield the slices of each pool's newest generation. The devices of an inconsistent pool are marked."""
    ordered = sorted(slices, key=lambda entry: (entry.driver, entry.pool, entry.name))
    for pool in group_by(ordered, lambda entry: (entry.driver, entry.pool)).values():
        generation = max(resource_slice.generation for resource_slice in pool)
        current = [resource_slice for resource_slice in pool if resource_slice.generation == generation]
        names = [device.name for resource_slice in current for device in resource_slice.devices]
        if len(current) >= current[0].slice_count and len(set(names)) == len(names):
            yield from current
            continue
        for resource_slice in current:
            marked = (replace(device, unsimulated="an incomplete or invalid pool") for device in resource_slice.devices)
            yield replace(resource_slice, devices=tuple(marked))


def _devices_of(node: Node, slices_by_node: dict[str, list[ResourceSlice]]) -> Iterator[NodeDevice]:
    """Yield the devices of *node*, then the network-attached ones. A copy of a node has devices like the original's."""
    only_here = NodeSelector((NodeSelectorTerm(fields=(Requirement("metadata.name", "In", (node.name,)),)),))
    original = node.devices_of or node.name
    for local in slices_by_node.get(original, ()):
        pool = local.pool if original == node.name else f"{local.pool} on {node.name}"
        for device in local.devices:
            yield NodeDevice(DeviceID(local.driver, pool, device.name), device, only_here, is_local=True)
    for shared in slices_by_node.get("", ()):
        if shared.node_selector is None or shared.node_selector.matches(node.name, node.labels):
            for device in shared.devices:
                device_id = DeviceID(shared.driver, shared.pool, device.name)
                yield NodeDevice(device_id, device, shared.node_selector, is_local=False)


def with_extended_devices(cluster: Cluster) -> Cluster:
    """Return *cluster* with the requested extended resources of its DeviceClasses on the nodes that have devices."""
    if not cluster.resource_slices or any(template.resource_claims for template in cluster.templates):
        return cluster
    requested = {resource for template in cluster.templates for resource in template.requests}
    offers = [
        (resource, device_class.name)
        for device_class in cluster.device_classes
        for resource in device_class.extended_resources
        if resource in requested
    ]
    if not offers:
        return cluster
    inventory = DeviceInventory(cluster, cluster.nodes)
    resources: dict[Device, str] = {}
    for resource, class_name in offers:
        devices = inventory.select_class(class_name)
        if devices is None or resource in resources.values() or not devices.isdisjoint(resources):
            return cluster
        resources |= dict.fromkeys(devices, resource)
    nodes = []
    for node, entries in zip(cluster.nodes, inventory.by_node, strict=True):
        counts = Counter(resources[entry.device] for entry in entries if entry.is_local and entry.device in resources)
        nodes.append(_with_resources(node, counts) if counts and _has_feature(node) else node)
    return replace(cluster, nodes=tuple(nodes))


def _with_resources(node: Node, counts: Counter[str]) -> Node:
    """Add *counts* to the resources of *node*, except for those that a device plugin provides there."""
    added = {resource: count for resource, count in counts.items() if not node.allocatable.get(resource)}
    return replace(node, allocatable={**node.allocatable, **added}, capacity={**node.capacity, **added})


def _has_feature(node: Node) -> bool:
    try:
        return Release.parse(node.kubelet_version).minor >= EXTENDED_DEVICES_MINOR
    except ValueError:
        return False
