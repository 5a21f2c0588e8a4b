"""Count the GPUs and other devices of each node: used, free, and stranded for lack of CPU or memory."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.kube.devices.allocations import current_allocations
from gxsim.kube.state import CPU, MEMORY, ClusterState
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.pod import PodTemplate

# The extended resources of accelerators. Others, such as network interfaces or GPU memory, are not devices to count.
ACCELERATOR = re.compile(r".*/(v?gpu(\.shared)?|mig-.+|tpu|neuron|neuroncore|gaudi)|gpu\.intel\.com/(i915|xe)")
ACCELERATOR_DRIVER = re.compile(r"(gpu|tpu|neuron)\.[^/]+")  # DRA drivers such as gpu.nvidia.com


class DeviceRow(Row, frozen=True):
    """The GPUs and other devices of each node."""

    node: Annotated[str, "Name of the node", "Node"]
    device: Annotated[str, "An extended resource such as nvidia.com/gpu, or a DRA driver", "Device"]
    allocatable: Annotated[int, "Devices that the node offers", "Total"]
    used: Annotated[int, "Those that pods request or claim", "Used"]
    free: Annotated[int, "The others, including stranded ones", "Free"]
    stranded: Annotated[int, "Free devices for which the node has too little CPU or memory left", "Stranded"]


DEVICES = TableSchema.of(DeviceRow, "devices", given_by=("gxsim place", "gxsim headroom", "gxsim size"))


class DeviceUse(NamedTuple):
    """The devices of one type on the node in row ``node``. ``stranded`` is part of ``free``."""

    node: int
    device: str
    allocatable: int
    used: int
    free: int
    stranded: int


def is_accelerator(device: str) -> bool:
    """Return True if the extended resource or DRA driver *device* offers GPUs or the like, and not NICs, say."""
    return bool(ACCELERATOR.fullmatch(device) or ACCELERATOR_DRIVER.fullmatch(device))


def count_devices(state: ClusterState) -> list[DeviceUse]:
    """Count the devices of each existing node, by extended resource or DRA driver. Network devices are left out.

    Free devices are stranded if the node lacks the CPU or memory that pods request with them, even for the pods in the
    cluster that request the least per device. Devices that no pod asks for are never stranded.
    """
    totals = sorted([*_count_extended_resources(state), *_count_dra_devices(state)])
    if not totals:
        return []
    shapes = defaultdict[str, set[tuple[int, int, int]]](set)  # devices, CPU and memory of the pods that use each type
    for template in (*state.templates, *(workload.template for workload in state.cluster.workloads)):
        for device, count in _requested_devices(state, template).items():
            shapes[device].add((count, template.requests.get("cpu", 0), template.requests.get("memory", 0)))
    spare = np.maximum(state.allocatable - state.requested, 0)[:, [CPU, MEMORY]].tolist()
    uses = []
    for node, device, allocatable, used in totals:
        if state.node_exists[node]:
            free = max(0, allocatable - used)
            usable = max((_count_usable(free, shape, spare[node]) for shape in shapes[device]), default=free)
            uses.append(DeviceUse(node, device, allocatable, used, free, free - usable))
    return uses


def build_device_table(state: ClusterState) -> Table[DeviceRow] | None:
    """Build the ``devices`` table, or return None if no node has devices."""
    rows = [DeviceRow(state.nodes[use.node].name, *use[1:]) for use in count_devices(state)]
    return DEVICES.build(rows) if rows else None


def _count_usable(free: int, shape: tuple[int, int, int], spare: Iterable[int]) -> int:
    """Return for how many of the *free* devices the *spare* CPU and memory suffice, at the ratio of the pod *shape*."""
    count, *requests = shape
    return min([free, *(left * count // amount for left, amount in zip(spare, requests, strict=True) if amount)])


def _count_extended_resources(state: ClusterState) -> Iterator[tuple[int, str, int, int]]:
    for column, resource in enumerate(state.resources):
        if ACCELERATOR.fullmatch(resource):
            for node in np.flatnonzero(state.allocatable[:, column]).tolist():
                yield node, resource, state.allocatable.item(node, column), state.requested.item(node, column)


def _count_dra_devices(state: ClusterState) -> Iterator[tuple[int, str, int, int]]:
    if not state.cluster.resource_slices:
        return
    allocations = current_allocations(state)
    for node, devices in enumerate(allocations.inventory.by_node):
        local = [device.id for device in devices if device.is_local and not device.device.unsimulated]
        used = Counter(device.driver for device in local if device in allocations.in_use)
        for driver, total in Counter(device.driver for device in local).items():
            yield node, driver, total, used[driver]


def _requested_devices(state: ClusterState, template: PodTemplate) -> Counter[str]:
    """Count the devices that a pod of *template* asks for, by extended resource or DRA driver."""
    counts = Counter({name: amount for name, amount in template.requests.items() if ACCELERATOR.fullmatch(name)})
    for claim in current_allocations(state).inventory.claims_of(template).claims if template.resource_claims else ():
        for request, selected in zip(claim.spec.requests, claim.selected, strict=True):
            counts.update(dict.fromkeys({device.driver for device in selected}, request.count or 1))
    return +counts
