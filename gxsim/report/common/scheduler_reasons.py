"""Abbreviate the scheduler's reasons: ``CPU`` for ``4 Insufficient cpu``."""

from collections.abc import Iterable

from gxsim.analysis.placement.unschedulable import INELIGIBLE_NODES
from gxsim.kube.state.usage import Overuse
from gxsim.model.k8s.fit_error import NODE_AFFINITY_CONSTRAINTS, Constraint, FitError, Violation
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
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


def overuse_sentences(overuse: Overuse | None) -> list[str]:
    """Warn if a plan that fits by requests overloads a node by actual usage."""
    if overuse is None:
        return []
    effect = "throttled" if overuse.resource == "cpu" else "killed or evicted"
    nodes = overuse.node if overuse.nodes == 1 else f"{overuse.node} (worst of {overuse.nodes})"
    return [f"Pods would use {overuse.share:.0%} of the {resource_label(overuse.resource)} of {nodes} and be {effect}."]


def resource_label(resource: str) -> str:
    """Name a resource as operators do, such as ``CPU`` for ``cpu``."""
    return RESOURCE_LABELS.get(resource, resource)


def constraint_label(violation: Violation) -> str:
    """Name a violated constraint in a word or two."""
    if violation.constraint is Constraint.RESOURCE:
        return resource_label(violation.names[0])
    return CONSTRAINT_LABELS.get(violation.constraint, str(violation))


def violation_labels(violations: Iterable[Violation]) -> str:
    """Name the constraints that one node violates, as in ``CPU, memory``."""
    return ", ".join(dict.fromkeys(map(constraint_label, violations)))


def short_limits(*limits: Reason | str, all_nodes: bool = False) -> str:
    """Summarise what limits the number of pods, as in ``CPU and memory``.

    Ineligible nodes count only with ``all_nodes``, or if there are no others.
    """
    counts = [count for limit in limits if isinstance(limit, Reason) for count in limit.details["counts"]]
    others = dict.fromkeys(limit for limit in limits if isinstance(limit, str))
    return listed([*_labels(counts, all_nodes), *others])


def short_refusal(why: Reason | str, *, all_nodes: bool = True) -> str:
    """Summarise why a pod is Pending or rejected, as in ``no node fits (CPU and taints)``."""
    if isinstance(why, Reason) and why.code is ReasonCode.REJECTED_BY_QUOTA and why.denial:
        return why.denial.summary
    if (error := filter_error(why)) is None:
        return brief_text(why)
    return f"no node fits ({error.pod_violation or listed(_labels(error.blocking, all_nodes))})"


def filter_error(why: Reason | str) -> FitError | None:
    """Return the scheduling attempt behind a ``why`` cell, if the filters rejected every node."""
    error = why.fit_error if isinstance(why, Reason) else None
    return error if error and error.node_count and not error.is_gated else None


def _labels(counts: Iterable[tuple[Violation, int]], all_nodes: bool) -> list[str]:
    """List the violated constraints. Those of ineligible nodes count only with *all_nodes*, or if no others exist.

    Cordons then come last of all, because the failed or drained nodes are cordoned in the simulation.
    """
    violations = [violation for violation, _ in counts]
    eligible = [violation for violation in violations if all_nodes or violation.constraint not in INELIGIBLE_NODES]
    uncordoned = [violation for violation in violations if violation.constraint is not Constraint.CORDON]
    return list(dict.fromkeys(map(constraint_label, eligible or uncordoned or violations)))
