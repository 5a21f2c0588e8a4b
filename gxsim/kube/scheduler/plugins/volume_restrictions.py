"""VolumeRestrictions: reject conflicting mounts of in-tree disks, and shared use of ReadWriteOncePod PVCs."""

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.binding_log import BindingLog, Increment, PodTally
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugin import (
    NODE_CHANGED,
    POD_REMOVED,
    VOLUME_CHANGED,
    Demand,
    FilterContext,
    Handle,
    PodFilter,
    PreFilter,
)
from gxsim.kube.scheduler.signatures import DISKS
from gxsim.kube.scheduler.status import (
    UNRESOLVABLE,
    UNSCHEDULABLE,
    FilterVerdict,
    Rejection,
    Rows,
    first_rejection_verdict,
)
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector

VolumeSource = Mapping[str, Any]
_EXCLUSIVE = "ReadWriteOncePod"


class VolumeConflicts(PodTally):
    """Counts the pods per node that mount one of the template's disks, and all users of its *exclusive* PVCs."""

    def __init__(
        self,
        nodes: NodeTable,
        bindings: BindingLog,
        template: PodTemplate,
        exclusive: frozenset[str],
    ):
        self._disks = [v for v in template.volumes if not DISKS.isdisjoint(v)]
        self._namespace = template.namespace
        self._exclusive = exclusive
        self._on_node = np.zeros(nodes.count + 1, np.int64)
        self.disks = self._on_node[:-1]  # (nodes,)
        self._nodes = nodes.rows
        self._in_use = np.zeros(2, np.int64)
        signatures = bindings.signatures
        among = [signatures.with_disks] if self._disks else []
        if exclusive:
            among += signatures.for_selector(template.namespace, LabelSelector())
        super().__init__(bindings, among)

    @property
    def claims_in_use(self) -> bool:
        """True if a bound pod already uses one of the template's ReadWriteOncePod PVCs."""
        return bool(self._in_use[0])

    def increments(self, signature: int) -> Iterator[Increment]:
        other = self._templates[signature]
        if any(disks_conflict(disk, volume) for disk in self._disks for volume in other.volumes):
            yield Increment(self._on_node, self._nodes, 1)
        if other.namespace == self._namespace:
            shared = self._exclusive.intersection(other.claims)
            if shared:
                yield Increment(self._in_use, np.zeros_like(self._nodes), len(shared))


class VolumeRestrictions(PreFilter, PodFilter):
    name = "VolumeRestrictions"
    retry_on = frozenset({POD_REMOVED, VOLUME_CHANGED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._bindings = handle.bindings

    def pre_filter(self, template: PodTemplate) -> Rejection | None:
        """Reject a pod if one of its PVCs does not exist."""
        for name in template.persistent_claims:
            if f"{template.namespace}/{name}" not in self._nodes.state.storage.claims:
                return Rejection.of(self.name, UNRESOLVABLE, Constraint.PVC_NOT_FOUND, name)
        return None

    def prepare(self, demand: Demand) -> VolumeConflicts | None:
        """Return counters of the pods that conflict with this pod's in-tree disks or ReadWriteOncePod PVCs.

        Return None if it has neither.
        """
        template, claims = demand.template, self._nodes.state.storage.claims
        if not template.claims and not template.volumes:
            return None
        exclusive = frozenset(
            name
            for name in template.claims
            if (claim := claims.get(f"{template.namespace}/{name}")) and _EXCLUSIVE in claim.access_modes
        )
        if not exclusive and all(map(DISKS.isdisjoint, template.volumes)):
            return None
        return VolumeConflicts(self._nodes, self._bindings, template, exclusive)

    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        conflicts: VolumeConflicts = demand.prepared[self.name]
        disk = Rejection.of(self.name, UNSCHEDULABLE, Constraint.DISK_CONFLICT)
        claim = Rejection.of(self.name, UNSCHEDULABLE, Constraint.READ_WRITE_ONCE_POD)
        on_node: NDArray[np.bool_] = conflicts.disks[rows] > 0
        return first_rejection_verdict({disk: on_node, claim: np.full(len(on_node), conflicts.claims_in_use)})


def disks_conflict(left: VolumeSource, right: VolumeSource) -> bool:
    """Return True if two volume sources conflict. Two read-only mounts of a disk are allowed, except on EBS."""
    return any(kind in left and kind in right and _SAME[kind](left[kind], right[kind]) for kind in DISKS)


def _both_read_only(left: VolumeSource, right: VolumeSource) -> bool:
    return bool(left.get("readOnly") and right.get("readOnly"))


def _same_rbd(left: VolumeSource, right: VolumeSource) -> bool:
    """Return True if two RBD volumes conflict: same pool and image, a common monitor, and not both read-only."""
    monitors = set(left.get("monitors") or ()) & set(right.get("monitors") or ())
    images = [(source.get("pool") or "rbd", source.get("image")) for source in (left, right)]
    return bool(monitors) and images[0] == images[1] and not _both_read_only(left, right)


_SAME = {
    "gcePersistentDisk": lambda a, b: a["pdName"] == b["pdName"] and not _both_read_only(a, b),
    "awsElasticBlockStore": lambda a, b: a["volumeID"] == b["volumeID"],
    "iscsi": lambda a, b: a["iqn"] == b["iqn"] and not _both_read_only(a, b),
    "rbd": _same_rbd,
}
