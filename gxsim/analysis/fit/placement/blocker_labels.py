"""Name the scheduler's reasons in a word or two: ``CPU`` for ``4 Insufficient cpu``."""

from collections.abc import Iterable

from gxsim.analysis.fit.placement.unschedulable import CONDITION_TAINT_CODES, INELIGIBLE_NODES
from gxsim.model.k8s.conditions import BY_TAINT
from gxsim.model.k8s.fit_error import NODE_AFFINITY_CONSTRAINTS, Constraint, FitError, Violation
from gxsim.util.units import listed

RESOURCE_LABELS = {"cpu": "CPU", "ephemeral-storage": "disk", "pods": "pod slots"}
CONSTRAINT_LABELS = {
    Constraint.POD_COUNT: "pods per node",
    Constraint.POD_ANTI_AFFINITY: "anti-affinity",
    Constraint.EXISTING_POD_ANTI_AFFINITY: "anti-affinity",
    Constraint.POD_AFFINITY: "pod affinity",
    Constraint.TOPOLOGY_SPREAD: "topology spread",
    Constraint.TOPOLOGY_LABEL: "topology spread",
    Constraint.HOST_PORT: "host ports",
    Constraint.VOLUME_COUNT: "volumes per node",
    Constraint.CSI_DRIVER_MISSING: "a missing CSI driver",
    Constraint.DEVICES: "devices",
    Constraint.CLAIM_ELSEWHERE: "a shared ResourceClaim",
    Constraint.STORAGE_CAPACITY: "storage",
    Constraint.NO_MATCHING_PV: "no matching PV",
    Constraint.PVC_UNBOUND: "unbound PVCs",
    Constraint.VOLUME_NODE_AFFINITY: "volume node affinity",
    Constraint.VOLUME_ZONE: "volume zone",
    Constraint.READ_WRITE_ONCE_POD: "a ReadWriteOncePod volume",
    Constraint.MULTI_ATTACH: "a ReadWriteOnce volume",
    Constraint.POLICY: "the policy",
    Constraint.TAINT: "taints",
    Constraint.CORDON: "cordons",
    **dict.fromkeys(NODE_AFFINITY_CONSTRAINTS, "node affinity"),
}


def resource_label(resource: str) -> str:
    """Name a resource as operators do, such as ``CPU`` for ``cpu``."""
    return RESOURCE_LABELS.get(resource, resource)


def constraint_label(violation: Violation) -> str:
    """Name a violated constraint in a word or two."""
    if violation.constraint is Constraint.RESOURCE:
        return resource_label(violation.names[0])
    if _is_pressure(violation):
        return BY_TAINT[violation.names[0]].type
    return CONSTRAINT_LABELS.get(violation.constraint, str(violation))


def _is_pressure(violation: Violation) -> bool:
    return violation.constraint is Constraint.TAINT and violation.names[0] in BY_TAINT


def _is_eligible(violation: Violation) -> bool:
    """Return True if the pod is meant for the nodes with *violation*. Pressure is a fault of the node, not a rule."""
    return violation.constraint not in INELIGIBLE_NODES or _is_pressure(violation)


def list_blockers(counts: Iterable[tuple[Violation, int]], *, all_nodes: bool) -> list[str]:
    """List the violated constraints. Those of ineligible nodes count only with *all_nodes*, or if no others exist.

    Cordons then come last of all, because the failed or drained nodes are cordoned in the simulation.
    """
    violations = [violation for violation, _ in counts]
    eligible = [violation for violation in violations if all_nodes or _is_eligible(violation)]
    uncordoned = [violation for violation in violations if violation.constraint is not Constraint.CORDON]
    return list(dict.fromkeys(map(constraint_label, eligible or uncordoned or violations)))


def find_decisive_blockers(error: FitError) -> list[tuple[Violation, int]]:
    """Return the violations that each reject every node that the pod may use. They are the real shortage."""
    eligible = [entry for entry in error.blocking if _is_eligible(entry[0])]
    candidates = error.node_count - sum(count for _, count in error.blocking) + sum(count for _, count in eligible)
    return [(violation, count) for violation, count in eligible if count >= candidates]


def without_minor_shortages(error: FitError) -> list[tuple[Violation, int]]:
    """Return what blocks the pod. If all its nodes lack one resource, omit those that only some of them lack too."""
    decisive = [entry for entry in find_decisive_blockers(error) if entry[0].constraint is Constraint.RESOURCE]
    if not decisive:
        return list(error.blocking)
    return [entry for entry in error.blocking if entry in decisive or entry[0].constraint is not Constraint.RESOURCE]


def describe_blockers(error: FitError) -> str:
    """Say what rejects a pod on the nodes that are up, as in ``blocked by CPU``. It is empty if none is up."""
    counts = [entry for entry in without_minor_shortages(error) if not _is_unavailable(entry[0])]
    labels = list_blockers(counts, all_nodes=False)
    return f"blocked by {listed(labels)}" if labels else ""


def _is_unavailable(violation: Violation) -> bool:
    if violation.constraint is Constraint.TAINT:
        return violation.names[0] in CONDITION_TAINT_CODES
    return violation.constraint is Constraint.CORDON
