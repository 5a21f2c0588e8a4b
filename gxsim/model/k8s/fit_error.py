"""Why the scheduler finds no node for a pod, as values from which kube-scheduler's messages are derived."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum, unique
from functools import cached_property, lru_cache
from typing import NamedTuple

from gxsim.model.base.table import TypedCell


@unique
class Constraint(Enum):
    """A condition that a node or pod fails. The value is the message in pkg/scheduler/framework/plugins."""

    RESOURCE = "Insufficient {}"
    POD_COUNT = "Too many pods"
    HOST_PORT = "{subject}didn't have free ports for the requested pod ports"
    VOLUME_COUNT = "{subject}exceed max volume count"
    CSI_DRIVER_MISSING = "{} CSI driver is not installed on the node"
    CORDON = "{subject}were unschedulable"
    TAINT = "{subject}had untolerated taint {{{}: {}}}"
    NODE_NAME = "{subject}didn't match the requested node name"
    NODE_AFFINITY = "{subject}didn't match Pod's node affinity/selector"
    NODE_AFFINITY_BY_NAME = "{subject}didn't satisfy plugin(s) [NodeAffinity]"
    ENFORCED_NODE_AFFINITY = "{subject}didn't match scheduler-enforced node affinity"
    CONFLICTING_NODE_AFFINITY = "pod affinity terms conflict"
    POD_AFFINITY = "{subject}didn't match pod affinity rules"
    POD_ANTI_AFFINITY = "{subject}didn't match pod anti-affinity rules"
    EXISTING_POD_ANTI_AFFINITY = "{subject}didn't satisfy existing pods anti-affinity rules"
    TOPOLOGY_SPREAD = "{subject}didn't match pod topology spread constraints"
    TOPOLOGY_LABEL = "{subject}didn't match pod topology spread constraints (missing required label)"
    VOLUME_NODE_AFFINITY = "{subject}didn't match PersistentVolume's node affinity"
    VOLUME_ZONE = "{subject}had no available volume zone"
    NO_MATCHING_PV = "{subject}didn't find available persistent volumes to bind"
    STORAGE_CAPACITY = "{subject}did not have enough free storage"
    BOUND_PV_MISSING = "{subject}unavailable due to one or more pvc(s) bound to non-existent pv(s)"
    DISK_CONFLICT = "{subject}had no available disk"
    READ_WRITE_ONCE_POD = (
        "{subject}unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already "
        "in-use by another pod"
    )
    PV_NOT_FOUND = 'persistentvolume "{}" not found'
    PVC_NOT_FOUND = 'persistentvolumeclaim "{}" not found'
    PVC_LOST = 'persistentvolumeclaim "{}" bound to non-existent persistentvolume "{}"'
    PVC_DELETING = 'persistentvolumeclaim "{}" is being deleted'
    EPHEMERAL_PVC_PENDING = 'waiting for ephemeral volume controller to create the persistentvolumeclaim "{}"'
    PVC_UNBOUND = "pod has unbound immediate PersistentVolumeClaims"
    DEVICES = "cannot allocate all claims"
    CLAIM_ELSEWHERE = "resourceclaim not available on the node"
    SCHEDULING_GATES = "waiting for scheduling gates: [{}]"
    PREEMPTION_NOT_HELPFUL = "Preemption is not helpful for scheduling"
    NO_PREEMPTION_VICTIMS = "No preemption victims found for incoming pod"
    # kube-scheduler has no message for these.
    REJECTED_IN_SNAPSHOT = "{subject}rejected a similar pod in the snapshot"
    POLICY = "{subject}didn't pass the policy {}"
    MULTI_ATTACH = "{subject}would fit, but cannot attach the pod's ReadWriteOnce volume"
    IMAGE_DISK = "{subject}have no disk for the pod's images"
    DEVICE_OBJECT_MISSING = "{} {} does not exist"
    OTHER = "{}"


CAPACITY_CONSTRAINTS = frozenset(
    {Constraint.RESOURCE, Constraint.POD_COUNT, Constraint.HOST_PORT, Constraint.VOLUME_COUNT, Constraint.DEVICES}
)
NODE_AFFINITY_CONSTRAINTS = frozenset(
    {Constraint.NODE_AFFINITY, Constraint.NODE_AFFINITY_BY_NAME, Constraint.ENFORCED_NODE_AFFINITY}
)
INTER_POD_CONSTRAINTS = frozenset(
    {
        Constraint.POD_AFFINITY,
        Constraint.POD_ANTI_AFFINITY,
        Constraint.EXISTING_POD_ANTI_AFFINITY,
        Constraint.TOPOLOGY_SPREAD,
    }
)


class Violation(NamedTuple):
    """A failed constraint and the names in its message, such as a resource, or a taint's key and value."""

    constraint: Constraint
    names: tuple[str, ...] = ()

    @classmethod
    def insufficient(cls, resource: str) -> Violation:
        """Return the violation of a node that has too little of the resource."""
        return cls(Constraint.POD_COUNT) if resource == "pods" else cls(Constraint.RESOURCE, (resource,))

    def text(self, subject: str = "node(s) ") -> str:
        """Format the message. *subject* is the phrase for the nodes, which defaults to kube-scheduler's ``node(s)``."""
        return self.constraint.value.format(*self.names, subject=subject)

    def __str__(self) -> str:
        return self.text()


NodeCounts = tuple[tuple[Violation, int], ...]  # each violation with the number of nodes that have it


def count_violations(groups: Iterable[tuple[Iterable[Violation], int]]) -> NodeCounts:
    """Count the nodes per violation from (violations, node count) pairs, sorted like kube-scheduler's message."""
    counts: dict[Violation, int] = {}
    for violations, node_count in groups:
        for violation in violations if node_count else ():
            counts[violation] = counts.get(violation, 0) + node_count
    return tuple(sorted(counts.items(), key=_format_node_count))


@lru_cache(maxsize=1024)  # the Pending pods of a large failure repeat few of them very often
def _format_node_count(item: tuple[Violation, int]) -> str:
    violation, count = item
    return f"{count} {violation}"


def format_node_counts(counts: Iterable[tuple[Violation, int]]) -> str:
    """Format counts as ``1 Insufficient cpu, 3 Too many pods``."""
    return ", ".join(map(_format_node_count, counts))


@dataclass(frozen=True)
class FitError(TypedCell):
    """A failed scheduling attempt.

    kube-scheduler stops at the first filter that rejects a node; ``reported`` counts those violations. A full node
    thereby hides rules that reject the pod however much capacity is free. ``hidden`` counts these rules, and
    ``blocking`` is ``reported`` with them in place of the shortages. A ``pod_violation`` holds for every node.
    """

    node_count: int
    reported: NodeCounts = ()
    hidden: NodeCounts = ()
    blocking: NodeCounts = ()
    pod_violation: Violation | None = None
    preemption_message: str = ""

    def __str__(self) -> str:
        return self.message

    @cached_property
    def constraints(self) -> frozenset[Constraint]:
        """The constraints that block the pod, including rules that a node's lack of capacity hides in the message."""
        return frozenset(violation.constraint for violation, _ in self.blocking)

    @property
    def is_gated(self) -> bool:
        return Constraint.SCHEDULING_GATES in self.constraints

    @property
    def summary(self) -> str:
        """The ``0/N nodes are available: ...`` part of the message or its equivalent, without a full stop."""
        if self.is_gated:
            return str(self.pod_violation)
        if not self.node_count:
            return "no nodes available to schedule pods"
        violations = self.pod_violation or format_node_counts(self.reported)
        return f"0/{self.node_count} nodes are available: {violations}".rstrip()

    @cached_property
    def message(self) -> str:
        """The message of the FailedScheduling event, exactly as kube-scheduler writes it."""
        has_full_stop = self.node_count and (self.reported or self.pod_violation) and not self.is_gated
        return f"{self.summary}{'.' if has_full_stop else ''} {self.preemption_message}".rstrip()
