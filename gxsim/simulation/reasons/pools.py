"""Reasons why node pools add no node for a Pending pod."""

from collections.abc import Iterable

from gxsim.model.k8s.node_pool import NODE_COUNT, PoolRefusal, RefusalCause
from gxsim.simulation.reasons.catalogue import ReasonCode
from gxsim.simulation.reasons.reason import Reason
from gxsim.util.units import counted, human_bytes, human_cpu

# In order of relevance: first the pools that might take the pod, and last those that never could.
CODES = {
    RefusalCause.UNKNOWN_LIMIT: ReasonCode.POOL_LIMIT_UNKNOWN,
    RefusalCause.UNKNOWN_ZONE: ReasonCode.POOL_ZONE_UNKNOWN,
    RefusalCause.UNKNOWN_SHAPE: ReasonCode.POOL_SHAPE_UNKNOWN,
    RefusalCause.AUTOSCALER_DOWN: ReasonCode.POOL_AUTOSCALER_DOWN,
    RefusalCause.TOO_MANY_UNREADY: ReasonCode.POOL_HALTED,
    RefusalCause.AT_LIMIT: ReasonCode.POOL_AT_LIMIT,
    RefusalCause.AT_CLUSTER_LIMIT: ReasonCode.POOL_AT_CLUSTER_LIMIT,
    RefusalCause.FAILING: ReasonCode.POOL_FAILING,
    RefusalCause.POOL_NOT_READY: ReasonCode.POOL_NOT_READY,
    RefusalCause.ZONE_DOWN: ReasonCode.POOL_ZONE_DOWN,
    RefusalCause.EXPENDABLE: ReasonCode.POOL_IGNORES_PRIORITY,
    RefusalCause.FIXED_SIZE: ReasonCode.POOL_FIXED_SIZE,
    RefusalCause.MISMATCH: ReasonCode.POOL_MISMATCH,
}
RELEVANCE = {cause: rank for rank, cause in enumerate(CODES)}


def refusal_reason(refusal: PoolRefusal) -> Reason:
    """Return the reason for one pool's *refusal*."""
    violations = ", ".join(violation.text(subject="") for violation in refusal.violations) or "no known type fits"
    limit = format_limit(*refusal.limit) if refusal.limit else ""
    return Reason(CODES[refusal.cause], refusal.pool, {"violations": violations, "limit": limit})


def decisive_refusal(refusals: Iterable[PoolRefusal]) -> PoolRefusal | None:
    """Return the refusal of the pool that comes closest to taking the pod, or None if there are no refusals."""
    return min(refusals, key=lambda refusal: RELEVANCE[refusal.cause], default=None)


def format_limit(resource: str, amount: int) -> str:
    """Format an *amount* of a pool's limited *resource*, such as ``16 CPU``."""
    if resource == NODE_COUNT:
        return counted(amount, "node")
    return {"cpu": f"{human_cpu(amount)} CPU", "memory": human_bytes(amount)}.get(resource, f"{amount} {resource}")
