"""Faults that fill a node's disk: an amount or up to a share of the disk, at once or at a rate; or inodes."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from gxsim.kube.kubelet.disks import HOST
from gxsim.kube.state import PENDING, ClusterState
from gxsim.model.base.fields import spec
from gxsim.model.spec.fault import Effect, Fault
from gxsim.simulation.engine.components import DISK
from gxsim.simulation.faults.kind import FaultContext, FaultKind


@dataclass(frozen=True, slots=True, kw_only=True)
class PodDiskFill:
    """``size`` is written, or as much as lets ``percent`` of the disk be used."""

    size_bytes: float | None = spec(None, doc="Amount of data to write, such as 900G", gt=0)
    used_fraction: float | None = spec(None, doc="Disk usage to reach, such as 97%", gt=0, name="percent")
    rate_bytes_per_s: float | None = spec(None, doc="Write rate per second. By default the disk fills at once", gt=0)

    def __post_init__(self) -> None:
        if (self.size_bytes is None) == (self.used_fraction is None):
            raise ValueError("set either size (such as 900G) or percent (such as 97%)")

    def fill(self, context: FaultContext, node: int, pod: int = HOST) -> None:
        """Begin to write to the disk of *node*."""
        storage, now = context.components.storage, context.now
        amount_bytes = self.size_bytes or 0.0
        if self.used_fraction is not None:
            used_bytes = storage.disks.used_bytes(node, now)
            amount_bytes = max(0.0, self.used_fraction * float(storage.disks.disk_bytes[node]) - used_bytes)
        rate_bytes = math.inf if self.rate_bytes_per_s is None else self.rate_bytes_per_s
        storage.disks.fill(context.fault.name, node, amount_bytes, now, rate_bytes, pod=pod)


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskFill(PodDiskFill):
    inodes_fraction: float = spec(0.0, doc="Percentage of the disk's inodes to consume", ge=0)

    def __post_init__(self) -> None:
        if not self.inodes_fraction:
            PodDiskFill.__post_init__(self)


def fill_disk(context: FaultContext, node: int) -> None:
    """Something outside pods begins to write; from now on the kubelets watch their disks."""
    context.components.storage.watch(context.now)
    _take_inodes(context, node, context.parameters.inodes_fraction)
    context.parameters.fill(context, node)


def empty_disk(context: FaultContext, node: int) -> None:
    """What the fault has written is removed."""
    _take_inodes(context, node, -context.parameters.inodes_fraction)
    context.components.storage.disks.empty(context.fault.name, node, context.now)


def _take_inodes(context: FaultContext, node: int, share: float) -> None:
    """Use or free a *share* of the inodes; the level ``("inodes_used", node)`` of the Timeline is that in use."""
    if share:
        disks = context.components.storage.disks
        disks.take_inodes(node, share)
        context.components.raised["inodes_used", context.state.nodes[node].name] = float(disks.inodes_used[node])


def fill_by_pod(context: FaultContext, pod: int) -> None:
    """A pod begins to write to its containers' layers, its logs or its emptyDirs; ``storage_limits`` may end it."""
    context.components.storage.watch(context.now)
    node = int(context.state.pod_node[pod])
    if node != PENDING:
        context.parameters.fill(context, node, pod)


def empty_by_pod(context: FaultContext, pod: int) -> None:
    """The pod removes what it wrote, unless that went with it."""
    node = int(context.state.pod_node[pod])
    context.components.storage.disks.empty(context.fault.name, node, context.now, pod=pod)


def check_disks(state: ClusterState, _: Fault, __: PodDiskFill, nodes: Sequence[int]) -> tuple[str, str] | None:
    """Each of *nodes* has to say how large its disk is."""
    for node in (state.nodes[row] for row in nodes):
        if DISK not in node.capacity and DISK not in node.allocatable:
            return "selector", f"node {node.name} does not report its {DISK} capacity"
    return None


KINDS = (
    FaultKind(
        kind="IOChaos",
        action="disk-fill",
        targets="nodes",
        effect=Effect.TAKES_SPACE,
        begins="{t}: disk fills up",
        ends="{t}: disk space freed",
        parameters=DiskFill,
        check=check_disks,
        begin=fill_disk,
        end=empty_disk,
    ),
    FaultKind(
        kind="PodChaos",
        action="pod-disk-fill",
        targets="pods",
        effect=Effect.TAKES_SPACE,
        begins="{t}: fills the disk of its node",
        ends="{t}: disk fill ended",
        parameters=PodDiskFill,
        # pods may come to any node
        check=lambda state, fault, parameters, _: check_disks(state, fault, parameters, range(len(state.nodes))),
        begin=fill_by_pod,
        end=empty_by_pod,
    ),
)
