"""Explain why no node fits a pod, node by node, and why admission rejects it."""

from collections import defaultdict
from collections.abc import Collection, Iterable

from gxsim.analysis.fit.placement.new_node import NewNodePrediction, NewNodePredictor
from gxsim.kube.scheduler import Decision, Framework, SchedulerProfile
from gxsim.kube.scheduler.status import Rejection
from gxsim.kube.state import ClusterState
from gxsim.loader.objects.node_autoscalers import FARGATE
from gxsim.model.k8s.denial import (
    INVALID,
    LIMIT_RANGE,
    OPERATOR,
    POD_SECURITY,
    QUOTA_EXCEEDED,
    QUOTA_UNSPECIFIED,
    WEBHOOK,
    Denial,
)
from gxsim.model.k8s.fit_error import NODE_AFFINITY_CONSTRAINTS, Constraint, Violation, count_violations
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.pools import refusal_reason
from gxsim.util.units import listed

INELIGIBLE_NODES = {Constraint.TAINT, Constraint.CORDON, *NODE_AFFINITY_CONSTRAINTS}  # never candidates for the pod
CONDITION_TAINT_CODES = {
    "node.kubernetes.io/unreachable": ReasonCode.NODES_NOT_READY,
    "node.kubernetes.io/not-ready": ReasonCode.NODES_NOT_READY,
    "node.kubernetes.io/unschedulable": ReasonCode.NODES_CORDONED,
}
CONSTRAINT_CODES = {
    Constraint.CORDON: ReasonCode.NODES_CORDONED,
    Constraint.POD_COUNT: ReasonCode.NODES_AT_POD_LIMIT,
    Constraint.VOLUME_COUNT: ReasonCode.NODES_AT_VOLUME_LIMIT,
    Constraint.CSI_DRIVER_MISSING: ReasonCode.NODES_WITHOUT_VOLUME,
    Constraint.VOLUME_NODE_AFFINITY: ReasonCode.NODES_WITHOUT_VOLUME,
    Constraint.REJECTED_IN_SNAPSHOT: ReasonCode.NODES_REJECTED_IN_SNAPSHOT,
    Constraint.CONFLICTING_NODE_AFFINITY: ReasonCode.NODES_NOT_SELECTED,
    **dict.fromkeys(NODE_AFFINITY_CONSTRAINTS, ReasonCode.NODES_NOT_SELECTED),
}
DENIAL_CODES = {
    QUOTA_EXCEEDED: ReasonCode.QUOTA_EXCEEDED,
    QUOTA_UNSPECIFIED: ReasonCode.QUOTA_NEEDS_RESOURCES,
    OPERATOR: ReasonCode.OPERATOR_NOT_RUNNING,
    WEBHOOK: ReasonCode.WEBHOOK_UNAVAILABLE,
    INVALID: ReasonCode.INVALID_WITH_DEFAULTS,
    LIMIT_RANGE: ReasonCode.LIMIT_RANGE_VIOLATED,
}


def explain_denial(denial: Denial) -> Reason:
    """Summarise an admission error by naming the quota, webhook or other rule behind it."""
    code = DENIAL_CODES.get(denial.rule, ReasonCode.API_SERVER_REJECTS)
    if denial.rule == POD_SECURITY and denial.advice:
        code = ReasonCode.POD_SECURITY_VIOLATED
    kind = "claims" if denial.plural == "persistentvolumeclaims" else "pods"
    return Reason(code, denial.rule_name, {"kind": kind, "denial": denial})


def explain_node_autoscaling(state: ClusterState, pod: int) -> Reason | None:
    """Return a reason if Fargate or a node autoscaler could start a node for the pod."""
    return _explain_possible_node(NewNodePredictor(state).predict(pod))


def explain_new_node(state: ClusterState, pod: int) -> Reason | None:
    """Return why the pod gets no new node from its cluster's autoscaler, or else that it may get one."""
    return explain_prediction(NewNodePredictor(state).predict(pod))


def explain_prediction(prediction: NewNodePrediction) -> Reason | None:
    """Return the reason of ``explain_new_node`` for an existing *prediction*."""
    return refusal_reason(prediction.refusal) if prediction.refusal else _explain_possible_node(prediction)


def _explain_possible_node(prediction: NewNodePrediction) -> Reason | None:
    if prediction.autoscaler == FARGATE:
        return Reason(ReasonCode.FARGATE_STARTS_NODE)
    return Reason(ReasonCode.AUTOSCALER_MAY_ADD_NODE, prediction.autoscaler) if prediction.is_possible else None


def limiting_reason(groups: Iterable[tuple[Iterable[Violation], int]]) -> Reason | None:
    """Summarise the violations of groups of nodes, the most common first."""
    counts = sorted(count_violations(groups), key=lambda entry: -entry[1])
    return Reason(ReasonCode.LIMITED_BY_NODES, details={"counts": tuple(counts)}) if counts else None


def why_no_node_fits(state: ClusterState, profile: SchedulerProfile, pod: int, failed_nodes: Collection[str]) -> Reason:
    """Group the nodes that have not failed by the constraint that really keeps the pod off them."""
    return explain_blockers(Framework(state, profile).decide(pod), failed_nodes)


def explain_blockers(decision: Decision, failed_nodes: Collection[str]) -> Reason:
    """Return the reason of ``why_no_node_fits`` for an existing *decision*, so that pods can share a scheduler."""
    groups, failed = defaultdict[Reason, list[str]](list), set(failed_nodes)
    by_rejection: dict[Rejection, list[str]] = {}  # the same lists as in groups
    for node, rejection in decision.blockers.items():
        if node not in failed:
            if (group := by_rejection.get(rejection)) is None:
                group = by_rejection[rejection] = groups[_node_reason(rejection)]
            group.append(node)
    code = ReasonCode.NO_NODE_FITS if groups else ReasonCode.NO_NODES
    if {reason.code for reason in groups} == {ReasonCode.NODES_NOT_SELECTED}:
        code = ReasonCode.SELECTOR_MATCHES_NO_NODE
    reasons = tuple(reason.with_details(nodes=tuple(nodes)) for reason, nodes in groups.items())
    details = {"noun": "other node" if failed_nodes else "node", "reasons": reasons}
    return Reason(code, details=details, attempt=decision.fit_error)


def _node_reason(rejection: Rejection) -> Reason:
    """Convert the scheduler's *rejection* of one node into a reason by which nodes can be grouped."""
    constraint, names = rejection.violations[0]
    if constraint is Constraint.TAINT:
        key, value = names
        if key in CONDITION_TAINT_CODES:
            return Reason(CONDITION_TAINT_CODES[key])
        return Reason(ReasonCode.NODES_TAINTED, f"{key}={value}" if value else key)
    if rejection.is_capacity_shortage and (resources := [name for name in rejection.lacking if name != "pods"]):
        return Reason(ReasonCode.NODES_LACK_RESOURCES, listed(resources), {"resources": tuple(resources)})
    if constraint in CONSTRAINT_CODES:
        return Reason(CONSTRAINT_CODES[constraint])
    rules = ", ".join(violation.text(subject="") for violation in rejection.violations)
    return Reason(ReasonCode.NODES_VIOLATE_RULE, rules)
