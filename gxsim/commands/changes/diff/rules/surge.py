"""Report Deployments whose next rollout would stall, because it must surge and no node fits another pod."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.capacity.copies.free_capacity import is_plain
from gxsim.analysis.placement.unschedulable import explain_node_autoscaling
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.commands.changes.diff.rules.workload import WorkloadChange
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.next_pod import (
    FEW_NODES,
    SurgeCheck,
    describe_stuck_rollout,
    needs_surge,
    rollout_bounds,
)
from gxsim.commands.changes.review.findings import CLUSTER, ERROR, WARNING, Finding, Key, qualified_name
from gxsim.util.units import listed

MAX_NAMED = 3  # if more unedited workloads stall, they share one finding
STALL_EXPLANATION = "With maxUnavailable 0, no old pod stops until a new one is Ready, and no node fits that pod."


def surge_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the Deployments whose next rollout stalls for lack of capacity, and did not before the change."""
    old, new, restarted = SurgeCheck(change.old), SurgeCheck(change.new), SurgeCheck(change.restarted)
    unready = {row.workload.key for row in change.rollout.unready}  # reported by the rollout rule
    surging = (key for key in change.new.workloads if needs_surge(change.new, key))
    candidates = (key for key in surging if _may_be_stuck(change, old, new, key))
    stuck = [key for key in candidates if key not in unready and new.is_stuck(key)]
    stuck = [key for key in stuck if not (old.is_stuck(key) or restarted.is_stuck(key))]
    crowded = [key for key in stuck if not (change.changes_nodes or _is_edited(change, key))]
    shared = set(crowded if crowded[MAX_NAMED:] else ())
    yield from (_stall_finding(change, key, new.propose_fix(key)) for key in stuck if key not in shared)
    if shared:
        summary = f"the next rollouts of {listed([*map(qualified_name, crowded)], MAX_NAMED)} stall"
        yield Finding(
            object=CLUSTER,
            rule="strategy",
            severity=WARNING,
            before="goes on",
            after="stuck",
            message=f"{summary} (no node fits a surge pod, and maxUnavailable is 0)",
            fix=replace(new.propose_fix(crowded[0]), alternative=""),
            summary=summary,
            explanation=STALL_EXPLANATION,
        )


def _is_edited(change: ReviewedChange, key: Key) -> bool:
    """Return True if the workload is new, or its replicas, strategy or effective template change."""
    if key not in change.edits or key not in change.old.workloads:
        return key in change.edits
    old, new = ((side.workloads[key].replicas, rollout_bounds(side, key)) for side in (change.old, change.new))
    return old != new or (key in change.replaced and not change.is_only_restarted(key))


def _may_be_stuck(change: ReviewedChange, old: SurgeCheck, new: SurgeCheck, key: Key) -> bool:
    """Return True if the change may leave no capacity for a surge pod of *key*, so that the scheduler must be run.

    In a large cluster, few workloads need that.
    """
    if key in change.edits or key not in change.old.workloads:
        return True
    nodes = new.count_nodes_with_capacity(key)
    if is_plain(change.new.workloads[key].template):
        return nodes <= FEW_NODES and (
            len(change.new.state.nodes) <= FEW_NODES or nodes < old.count_nodes_with_capacity(key)
        )
    return nodes <= FEW_NODES or change.changes_nodes


def _stall_finding(change: ReviewedChange, key: Key, fix: Proposal) -> Finding:
    """Build the finding on one stalled Deployment.

    It is an error if the workload or the nodes are edited, unless the workload is new or an autoscaler may add a node.
    """
    pair, is_edited = WorkloadChange(change, key), _is_edited(change, key)
    has_node_autoscaler = bool(explain_node_autoscaling(change.new.state, change.new.pods[key][-1]))
    is_error = (is_edited or change.changes_nodes) and not pair.is_new and not has_node_autoscaler
    text, detail = describe_stuck_rollout(has_node_autoscaler=has_node_autoscaler)
    finding = pair.finding(
        "strategy", ERROR if is_error else WARNING, ("goes on", "stuck"), text, detail=detail, fix=fix
    )
    finding = replace(finding, depends_on_placement=True, explanation=STALL_EXPLANATION)
    return finding if is_edited else replace(finding, cause=None, workloads=())
