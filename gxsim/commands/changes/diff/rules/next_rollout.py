"""Report new workloads whose update strategy stops a Service in every later rollout.

Their first rollout replaces no pod, so the simulation cannot show this. ``surge``, ``unready_pods`` and
``pdbs_and_quotas`` report the next rollouts that stall.
"""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.placement.rollout_bounds import find_rollout_bounds
from gxsim.analysis.remediation.causes import RolloutDowntime
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, new_workloads
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import SurgeCheck, rollout_bounds, workload_size
from gxsim.commands.changes.review.findings import INFO, WARNING, Finding, Key
from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.volume_drivers import is_exclusive
from gxsim.util.units import listed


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
