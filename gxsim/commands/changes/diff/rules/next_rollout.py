"""Report later rollouts that would stall for lack of a node, or that stop a Service of a new workload.

The first rollout of a new workload replaces no pod, so the simulation cannot show its downtime. ``unready_pods`` and
``pdbs_and_quotas`` report the next rollouts that stall on a volume or a quota.
"""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.capacity.copies.free_capacity import is_plain
from gxsim.analysis.fit.placement.rollout_bounds import find_rollout_bounds
from gxsim.analysis.fit.placement.unschedulable import explain_node_autoscaling
from gxsim.analysis.fixes.remediation.causes import RolloutDowntime
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, new_workloads
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import (
    FEW_NODES,
    SurgeCheck,
    describe_stuck_rollout,
    needs_surge,
    rollout_bounds,
    workload_size,
)
from gxsim.commands.changes.review.findings import CLUSTER, ERROR, INFO, WARNING, Finding, Key, qualified_name
from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.volume_drivers import is_exclusive
from gxsim.util.units import listed

MAX_NAMED = 3  # if more unedited workloads stall, they share one finding
STALL_EXPLANATION = "With maxUnavailable 0, no old pod stops until a new one is Ready, and no node fits that pod."


def next_rollout_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report each new workload whose rollouts stop all pods of a Service, although the default strategy would not."""
    side = change.new
    for pair in new_workloads(change):
        workload, size = pair.new.workload, workload_size(side, pair.key)
        if pair.key[0] not in ("Deployment", "StatefulSet", "DaemonSet") or not side.pods[pair.key]:
            continue
        if workload.operator_owner:  # its author has no strategy to choose
            continue
        default_unavailable = find_rollout_bounds(_with_default_strategy(workload), size, side.placed.case.model)[1]
        stops_all_pods = default_unavailable < size <= rollout_bounds(side, pair.key)[1]
        if stops_all_pods and (services := _list_services_served_alone(side, pair.key)):
            yield _downtime_finding(pair, size, services)


def _with_default_strategy(workload: Workload) -> Workload:
    if workload.kind == "StatefulSet":
        return replace(workload, update_strategy="RollingUpdate", max_unavailable=1)
    defaults = DEFAULTS[f"RollingUpdate{workload.kind}"]
    return replace(
        workload,
        update_strategy="RollingUpdate",
        max_surge=defaults["maxSurge"],
        max_unavailable=defaults["maxUnavailable"],
    )


def _list_services_served_alone(side: ClusterView, key: Key) -> list[str]:
    """Name the Services all of whose pods belong to the workload *key*."""
    names = []
    for service in side.state.cluster.services:
        if service.namespace == key[1]:
            pods = service_pod_mask(side.state, service).nonzero()[0].tolist()
            if side.owning_workloads(pods) == (key,):
                names.append(service.key)
    return names


def _can_overlap(side: ClusterView, key: Key) -> bool:
    """Return True if a new pod of *key* could start beside the old one, as the default strategy needs for one pod."""
    claims = side.state.storage.claims
    mounted = [claims[name] for name in side.workloads[key].template.persistent_claim_keys if name in claims]
    return not any(map(is_exclusive, mounted)) and not SurgeCheck(side).lacks_surge_node(key)


def _downtime_finding(pair: WorkloadChange, size: int, services: list[str]) -> Finding:
    """Build the warning. It is information if the downtime is plainly chosen, or if the default would stall."""
    workload, side = pair.new.workload, pair.change.new
    pods = "its only pod" if size == 1 else f"all {size} pods"
    is_recreated = workload.update_strategy == "Recreate"
    setting = "strategy Recreate" if is_recreated else f"maxUnavailable: {workload.max_unavailable}"
    severity = INFO if is_recreated or (size == 1 and not _can_overlap(side, pair.key)) else WARNING
    fix = side.propose_fix(RolloutDowntime(workload))
    # Without a surge pod, the default strategy would be the first to run two pods of software that must run once.
    must_not_overlap = fix.remedy is Remedy.PLAN_DOWNTIME and not rollout_bounds(side, pair.key)[0]
    if severity == WARNING and not must_not_overlap:
        fix = Proposal(Remedy.DEFAULT_STRATEGY, pair.name)
    text = f"every later rollout takes down Service {listed(services, 2)}"
    path = ("spec", "strategy" if pair.key[0] == "Deployment" else "updateStrategy")
    finding = pair.finding("strategy", severity, ("", str(size)), text, path=path, fix=fix)
    return replace(
        finding,
        summary=text,
        problem="downtime in every rollout",
        why=f"{setting} stops {pods} before a new one is Ready",
        explanation=f"With {setting}, Kubernetes stops {pods} before a new one is Ready.",
        victims=f"Service {listed(services)}",
    )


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
