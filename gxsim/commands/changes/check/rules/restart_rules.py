"""Report running pods that could not be recreated if they were deleted."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import chain

import numpy as np

from gxsim.analysis.fit.placement.replacement_fit import KUBELET
from gxsim.analysis.fit.placement.restart_tables import format_object_field
from gxsim.analysis.fit.placement.restarts import (
    ADMISSION,
    CONTROLLER,
    SCHEDULER,
    VOLUME,
    RestartObstacle,
    workload_key,
)
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, qualified_name
from gxsim.kube.state import ORIGIN_PLACEMENT, pod_top_owners
from gxsim.kube.state.selection import all_member_pods, service_member_periods
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.denial import POD_SECURITY, WEBHOOK
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.webhook import WEBHOOK_KINDS
from gxsim.simulation.dependencies.quorum_stores import find_quorum_stores, is_replicated
from gxsim.simulation.raft.members import member_pods
from gxsim.util.units import counted, listed

RULE = "restart"
LAST_ENDPOINT, QUORUM, ALL_ENDPOINTS = 3.0, 2.0, 1.0  # weights; the number of pods adds less than 1
BY_STAGE = {ADMISSION: "rejected", SCHEDULER: "no node fits", VOLUME: "no volume", KUBELET: "fails at the kubelet"}


def restart_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report one finding per workload and obstacle, except for rejections that the pod-security rule reports."""
    state, pods_by_obstacle = inspection.state, defaultdict[tuple[Key, str, ObjectField, bool], list[int]](list)
    obstacles = inspection.restarts.obstacles
    failures = chain.from_iterable(inspection.pod_security_failures)
    insecure = {failure.group.workload for failure in failures if failure.is_rejected}
    for pod, obstacle in sorted(obstacles.items()):
        workload = workload_key(state, pod)
        if not (obstacle.denial and obstacle.denial.rule == POD_SECURITY and workload in insecure):
            pods_by_obstacle[workload, obstacle.stage, obstacle.place, obstacle.stops].append(pod)
    impacts = _RestartImpact(inspection)
    findings = (_finding(inspection, key[0], pods, impacts) for key, pods in pods_by_obstacle.items())
    yield from sorted(findings, key=lambda finding: (-finding.weight, finding.object))


def _finding(inspection: Inspection, workload: Key, pods: list[int], impacts: _RestartImpact) -> Finding:
    """Build the finding on *pods* of one workload that share an obstacle."""
    obstacle, state = inspection.restarts.obstacles[pods[0]], inspection.state
    weight, impact = impacts.assess(pods)
    subject = counted(len(pods), "running pod") if pods[1:] else f"pod {state.pod_names[pods[0]]}"
    count, is_bare = counted(len(pods), "pod"), obstacle.stage == CONTROLLER
    name, field = qualified_name(workload), format_object_field(obstacle.place)
    problem = f"cannot restart ({_obstacle_summary(obstacle)})" if obstacle.stops else "may not restart"
    fix: Proposal | str = f"Correct {field}"
    if obstacle.fit_error and obstacle.place.key[0] == "Node":  # its taint or cordon is there for a reason
        fix = inspection.side.propose_fix(Unschedulable.of_pod(state, pods[0], obstacle.fit_error))
    if obstacle.denial and obstacle.denial.rule == WEBHOOK and obstacle.denial.advice:
        fix = obstacle.denial.advice[0].upper() + obstacle.denial.advice[1:]
    if is_bare:
        problem, fix = "bare pod, not recreated", f"Run {name} under a controller"
    finding = Finding.on_workload(
        workload,
        RULE,
        ERROR if obstacle.stops else WARNING,
        f"{subject}{impact} {_effect(obstacle)}: {obstacle.reason}",
        after=obstacle.reason,
        summary=f"{'bare pod' if is_bare else f'{count} of'} {name} {_effect(obstacle)}",
        problem=obstacle.summary or problem,
        fix=obstacle.fix or fix,
        cause=obstacle.place.key,
        path=obstacle.place.path,
        root_cause=None if obstacle.place.key == workload else obstacle.place.key,
        weight=weight + len(pods) / (len(pods) + 1),
        obstacle=_obstacle_summary(obstacle) if obstacle.stops else "",
    )
    pod_place = ObjectField(("Pod", workload[1], state.pod_names[pods[0]]))
    return inspection.with_location(finding, [obstacle.place, ObjectField(workload), pod_place])


def _obstacle_summary(obstacle: RestartObstacle) -> str:
    """Name in a few words what prevents a pod from being recreated, such as ``quota full``."""
    if obstacle.denial and obstacle.denial.exceeded_quota:
        return "quota full"
    if obstacle.constraint is Constraint.PVC_NOT_FOUND:
        return "PVC not found"
    return BY_STAGE[obstacle.stage]


def _effect(obstacle: RestartObstacle) -> str:
    """Return the phrase for what happens to a deleted pod, such as ``could not be recreated``."""
    if obstacle.stage == CONTROLLER:
        return "would not be recreated"
    return "could not be recreated" if obstacle.stops else "may not restart as before"


class _RestartImpact:
    """Estimates the impact on Services and quorums of pods that are not replaced."""

    def __init__(self, inspection: Inspection):
        self.state, self.model = inspection.state, inspection.case.model

    def assess(self, pods: Sequence[int]) -> tuple[float, str]:
        """Return the ranking weight of losing *pods*, and a bracketed remark on the impact (empty if there is none)."""
        counts = Counter(service for pod in pods for service in self._services.get(pod, ()))
        emptied_services = sorted((count, name) for (name, ready), count in counts.items() if count == ready)
        if emptied_services and emptied_services[0][0] == 1:
            return LAST_ENDPOINT, f" (the only ready endpoint of Service {emptied_services[0][1]})"
        if group := next((self._quorums[pod] for pod in pods if pod in self._quorums), ""):
            return QUORUM, f" (part of the quorum of {group})"
        if emptied_services:
            return ALL_ENDPOINTS, f" (all ready endpoints of Service {emptied_services[0][1]})"
        return 0.0, ""

    @cached_property
    def _services(self) -> dict[int, list[tuple[str, int]]]:
        """The Services of each ready pod, with their number of ready endpoints."""
        services = defaultdict[int, list[tuple[str, int]]](list)
        for name, periods in service_member_periods(self.state, self.state.cluster.services).items():
            ready = [pod for pod in all_member_pods(periods) if self.state.pod_ready[pod]]
            for pod in ready:
                services[pod].append((name, len(ready)))
        return services

    @cached_property
    def _quorums(self) -> dict[int, str]:
        """The name of the consensus group or datastore in which each pod votes."""
        state = self.state
        stores = (store for store in find_quorum_stores(state) if is_replicated(state, store))
        voters = {owner: store.name for store in stores for owner in store.voters}
        names = {pod: voters[root] for pod, root in enumerate(pod_top_owners(state).tolist()) if root in voters}
        for group in (group for group in self.model.consensus_groups if group.namespace):
            names |= dict.fromkeys(np.flatnonzero(member_pods(state, group)).tolist(), group.name)
        return names


def describe_restart_gaps(inspection: Inspection, namespace: str) -> Iterator[str]:
    """Yield a sentence on running pods that need objects missing from the input. An empty *namespace* means all."""
    state, restarts = inspection.state, inspection.restarts
    running = [pod for pod in restarts.running if is_in_namespace(state.pod_key(pod), namespace)]
    unknown = [restarts.unknown[pod] for pod in running if pod in restarts.unknown]
    if unknown:
        counts = Counter([*sorted({required.kind for required in objects}) for objects in unknown]).most_common()
        missing = listed([_plural_kind(kind) for kind, _ in counts], 3)
        pods = f"{len(unknown)} of {counted(len(running), 'running pod')}"
        if len(unknown) == len(running):
            pods = "the only running pod" if len(running) == 1 else f"all {len(running)} running pods"
        their = "its" if len(unknown) == 1 else "their"
        yield f"It is unknown whether {pods} can restart (the input lacks {their} {missing})"


def describe_missing_nodes(inspection: Inspection) -> Iterator[str]:
    """Yield a sentence on pods bound to nodes that the input lacks."""
    if pods := inspection.cluster.pods_of_absent_nodes:
        nodes = listed(sorted({pod.node_name for pod in pods}), 2)
        yield f"Restarts of {counted(len(pods), 'pod')} are unchecked (the input lacks {nodes})"


def restart_notes(inspection: Inspection) -> Iterator[Note]:
    """Yield the assumptions behind the restart findings, such as admission objects that the snapshot lacks."""
    cluster = inspection.cluster
    if not inspection.restarts.running:
        if not cluster.pods_of_absent_nodes:
            reason = "not checked, because the input has no running pods"
            yield Note(category=ASSUMED, subject="pod restarts", reason=reason)
        return
    if (inspection.state.pod_origin[inspection.restarts.running] == ORIGIN_PLACEMENT).any():
        reason = "they are running, and the Secrets and other objects that they need exist"
        yield Note(category=ASSUMED, subject="pods of the Placement", reason=reason)
    kinds = [_plural_kind(kind) for kind in cluster.missing_kinds("ResourceQuota", "LimitRange")]
    if all(map(cluster.lacks, WEBHOOK_KINDS)):
        kinds.append("admission webhooks")
    if kinds:
        yield Note(category=ASSUMED, subject=listed(kinds), reason="not in the snapshot, so they reject no pod")


def _plural_kind(kind: str) -> str:
    return f"{kind}es" if kind.endswith("s") else f"{kind}s"
