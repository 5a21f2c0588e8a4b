"""Reasons why node pools add no node for a Pending pod, and their fixes."""

from collections.abc import Iterable

from gxsim.model.base.model_options import ADD_POOL
from gxsim.model.k8s.node_pool import CLUSTER_LIMIT_FLAGS, NODE_COUNT, PoolRefusal, RefusalCause
from gxsim.simulation.reasons.catalogue import ReasonCode
from gxsim.simulation.reasons.reason import Reason
from gxsim.util.sentences import Sentence, format_sentence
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
NO_POOL_FITS = (
    "no autoscaled pool has a node that fits"  # in place of one pool's mismatch, which speaks only for itself
)
REMEDIES = {
    RefusalCause.AT_LIMIT: "Raise the limit of node pool {pool} to at least {needed}",
    RefusalCause.AT_CLUSTER_LIMIT: "Raise cluster-autoscaler's limit on the whole cluster",
    RefusalCause.AUTOSCALER_DOWN: "Run 2 replicas of the autoscaler, on nodes that it does not manage",
    RefusalCause.UNKNOWN_LIMIT: (
        Sentence("Run gxsim snapshot with full read access, or give the limit of {pool}: ", ADD_POOL)
    ),
    RefusalCause.UNKNOWN_SHAPE: Sentence("Give the node shapes of {pool}: ", ADD_POOL),
    RefusalCause.UNKNOWN_ZONE: "Split node group {pool} into one group per zone",
}


def refusal_reason(refusal: PoolRefusal) -> Reason:
    """Return the reason for one pool's *refusal*, which its detail ``refusal`` holds."""
    violations = ", ".join(violation.text(subject="") for violation in refusal.violations) or "no known type fits"
    limit = " and ".join(format_limit(item.resource, item.amount) for item in refusal.pool_limits if item.is_reached)
    if refusal.limit:
        limit = f"{format_limit(*refusal.limit)} ({CLUSTER_LIMIT_FLAGS[refusal.limit[0]]})"
    return Reason(CODES[refusal.cause], refusal.pool, {"violations": violations, "limit": limit, "refusal": refusal})


def refusal_remedy(refusal: PoolRefusal) -> str:
    """Return what to do about *refusal*, or "" if there is no standard fix."""
    needed = (format_limit(limit.resource, limit.raise_for(1)) for limit in refusal.pool_limits if limit.is_reached)
    fields = {"pool": refusal.pool.partition("/")[0], "needed": " and ".join(needed)}
    return format_sentence(REMEDIES.get(refusal.cause, ""), fields)


def decisive_refusal(refusals: Iterable[PoolRefusal]) -> PoolRefusal | None:
    """Return the refusal of the pool that comes closest to taking the pod, or None if there are no refusals."""
    return min(refusals, key=lambda refusal: RELEVANCE[refusal.cause], default=None)


def format_limit(resource: str, amount: int) -> str:
    """Format an *amount* of a pool's limited *resource*, such as ``16 CPU``."""
    if resource == NODE_COUNT:
        return counted(amount, "node")
    return {"cpu": f"{human_cpu(amount)} CPU", "memory": human_bytes(amount)}.get(resource, f"{amount} {resource}")
