"""Faults that fill a node's disk with data, at once or at a rate, or that exhaust its inodes."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from gxsim.kube.kubelet.disks import HOST
from gxsim.kube.state import PENDING, ClusterState
from gxsim.model.base.fields import spec
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.engine.components import DISK
from gxsim.simulation.faults.kinds import FaultContext, FaultKind


@dataclass(frozen=True, slots=True, kw_only=True)
class PodDiskFill:
    """How much to write: a fixed ``size``, or enough to reach ``percent`` of the disk."""

    size_bytes: float | None = spec(None, doc="Amount of data to write, such as 900G", gt=0)
    used_fraction: float | None = spec(None, doc="Disk usage to reach, such as 97%", gt=0, name="percent")
    rate_bytes_per_s: float | None = spec(None, doc="Write rate per second. By default the disk fills at once", gt=0)

    def __post_init__(self) -> None:
        if (self.size_bytes is None) == (self.used_fraction is None):
            raise ValueError("set either size (such as 900G) or percent (such as 97%)")

    def fill(self, context: FaultContext, node: int, pod: int = HOST) -> None:
        """Start writing to the disk of *node*, on behalf of *pod* or of the host."""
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
    """Start filling the disk of *node* from outside any pod. Disks are simulated from now on."""
    context.components.storage.watch(context.now)
    _take_inodes(context, node, context.parameters.inodes_fraction)
    context.parameters.fill(context, node)


def empty_disk(context: FaultContext, node: int) -> None:
    """Free the space and inodes that the fault has used on *node*."""
    _take_inodes(context, node, -context.parameters.inodes_fraction)
    context.components.storage.disks.empty(context.fault.name, node, context.now)


def _take_inodes(context: FaultContext, node: int, share: float) -> None:
    """Use a *share* of the node's inodes (negative to free them), and record the ``inodes_used`` level."""
    if share:
        disks = context.components.storage.disks
        disks.take_inodes(node, share)
        context.components.extra_levels["inodes_used", context.state.nodes[node].name] = float(disks.inodes_used[node])


def fill_by_pod(context: FaultContext, pod: int) -> None:
    """Start writing to the container layers, logs or emptyDirs of *pod*. Its storage limit may evict it."""
    context.components.storage.watch(context.now)
    node = int(context.state.pod_node[pod])
    if node != PENDING:
        context.parameters.fill(context, node, pod)


def empty_by_pod(context: FaultContext, pod: int) -> None:
    """Free what *pod* wrote, unless that was already deleted with the pod."""
    node = int(context.state.pod_node[pod])
    context.components.storage.disks.empty(context.fault.name, node, context.now, pod=pod)


def check_disks(state: ClusterState, _: Fault, __: PodDiskFill, nodes: Sequence[int]) -> tuple[str, str] | None:
    """Return the offending field and the problem if one of *nodes* does not report its disk size; else None."""
    for node in (state.nodes[row] for row in nodes):
        if DISK not in node.capacity and DISK not in node.allocatable:
            return "selector", f"node {node.name} does not report its {DISK} capacity"
    return None


KINDS = (
    FaultKind(
        kind="IOChaos",
        action="disk-fill",
        targets="nodes",
        effect=FaultEffect.TAKES_SPACE,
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
        effect=FaultEffect.TAKES_SPACE,
        begins="{t}: fills the disk of its node",
        ends="{t}: disk fill ended",
        parameters=PodDiskFill,
        # pods can move to any node
        check=lambda state, fault, parameters, _: check_disks(state, fault, parameters, range(len(state.nodes))),
        begin=fill_by_pod,
        end=empty_by_pod,
    ),
)
