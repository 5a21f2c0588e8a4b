"""Find the pods that are not replaced after a failure, even if their Service keeps an endpoint."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from functools import cached_property
from typing import Annotated

from msgspec import structs

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, MissingPods
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.outage_reasons import find_endpoint_losses, find_uncertain_workloads
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.analysis.fit.placement.admission_denials import describe_denial, find_permanent_denial, locate_denial
from gxsim.analysis.fit.placement.replacement_fit import KUBELET
from gxsim.analysis.fit.placement.restart_tables import describe_restart_obstacle
from gxsim.analysis.fit.placement.restarts import ADMISSION, SCHEDULER, VOLUME, RestartObstacle
from gxsim.analysis.fit.placement.unschedulable import explain_blockers
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import NO_OWNER, pod_workload_key
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.denial import QUOTA_EXCEEDED, WEBHOOK
from gxsim.model.k8s.names import is_in_namespace, split_key
from gxsim.simulation.dependencies.graph import Vertex, group_vertex
from gxsim.simulation.dependencies.outages import evaluated_groups
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.causes import ADMISSION_CAUSES
from gxsim.simulation.results.pod_reasons import owner_blocker
from gxsim.simulation.results.unrecovered import UnrecoveredRow


class MissingPodsRow(Row, frozen=True):
    """Pods that are not replaced, excluding those that only wait for their node to be repaired."""

    workload: Annotated[str, "Namespace and name of the workload"]
    kind: Annotated[str, "Kind of the workload"]
    pods: Annotated[int, "Number of pods missing for this reason"]
    for_good: Annotated[bool, "Whether they stay missing even after repair"]
    cause: Annotated[str, "Category of the cause, as in the table unrecovered"]
    why: Annotated[Reason | str, "Explanation, with field, file and line if admission rejects the pods"]
    leaves: Annotated[str, "State of their consensus group, if it has no member to spare"]
    is_outage: Annotated[bool, "Whether this is why the Service or workload is down at the end"]


MISSING_PODS = TableSchema.of(MissingPodsRow, "missing_pods", given_by=("gxsim lose",))
# Repairing the failure does not resolve these causes.
PERMANENT_CAUSES = (
    Cause.ADMISSION,
    Cause.QUOTA,
    Cause.BARE_POD,
    Cause.UNSIMULATED_OWNER,
    Cause.DATA_LOST,
    Cause.GATED,
    Cause.CONFIGURATION,
)
# These are permanent only if they persist after the repair.
PLACEMENT_CAUSES = (Cause.UNSCHEDULABLE, Cause.MISSING_PVC, Cause.IMAGE_NEVER_PULLED, Cause.LOCAL_IMAGE)
START_CAUSES = (Cause.HOST_PATH, Cause.IMAGE, Cause.IMAGE_DISK, Cause.REGISTRY, Cause.POD_NETWORK)  # on the new node
BLOCKING_CAUSES = frozenset((*PERMANENT_CAUSES, *ADMISSION_CAUSES, *PLACEMENT_CAUSES, *START_CAUSES))
NODE_BOUND_CAUSES = (Cause.VOLUME, Cause.VOLUME_ZONE, Cause.TERMINATION, Cause.TOLERATION, Cause.NODE_NAME)
CAUSE_BY_STAGE = {
    ADMISSION: Cause.ADMISSION,
    SCHEDULER: Cause.UNSCHEDULABLE,
    VOLUME: Cause.VOLUME,
    KUBELET: Cause.CONFIGURATION,
}


def detect_missing_pods(failure: SimulatedFailure) -> Iterator[Impact]:
    """Yield the workloads that lack pods at the end. Pods that only wait for the repair of their node do no harm."""
    uncertain, missing = failure.derive(find_uncertain_workloads), failure.derive(missing_pods_table)
    for pods in missing.records():
        severity = Verdict.UNKNOWN if pods.workload in uncertain else None
        payload = MissingPods(pods.pods, pods.kind, pods.cause, pods.for_good, pods.leaves, pods.is_outage)
        subject, details = _refer_to_workload(failure, pods.kind, pods.workload), structs.asdict(pods)
        yield Impact(subject, Effect.PODS_MISSING, pods.why, payload, severity=severity, extra_details=details)
    if not failure.nodes:  # pods that are made to fail wait for no node
        return
    replicas = [row for row in failure.unrecovered if row.kind in SCALABLE_KINDS and _has_stopped(failure, row)]
    first_rows = {row.workload: row for row in reversed(replicas)}
    stopped = Counter[str]()
    for row in replicas:
        stopped[row.workload] += row.pods - row.never_up
    for pods in missing.records():
        stopped[pods.workload] -= pods.pods
    for workload, count in (+stopped).items():
        if workload in failure.derive(_find_worse_than_baseline):
            row = first_rows[workload]
            subject, payload = _refer_to_workload(failure, row.kind, workload), MissingPods(count, row.kind, row.cause)
            yield Impact(subject, Effect.PODS_MISSING, row.why, payload, severity=Verdict.OK)


def _refer_to_workload(failure: SimulatedFailure, kind: str, workload: str) -> ObjectRef:
    """Refer to *workload*. Its kind stays open if the graph knows it under that of its controller."""
    vertex = Vertex(kind, *split_key(workload))
    return ObjectRef(*vertex) if vertex in failure.health.graph.workloads else object_ref(workload)


def missing_pods_table(failure: SimulatedFailure) -> Table[MissingPodsRow]:
    """Tabulate the pods that are not replaced, by workload and cause."""
    losses = failure.derive(find_endpoint_losses).values()
    down = {workload for loss in losses if loss.is_permanent for workload in loss.workloads}
    diagnostics = {vertex.key for vertex in failure.health.graph.diagnostics}
    return MISSING_PODS.build(row for row in _MissingPodFinder(failure).rows(down) if row.workload not in diagnostics)


def _has_stopped(failure: SimulatedFailure, unrecovered: UnrecoveredRow) -> bool:
    """Return True if a row of the table ``unrecovered`` has a replica that served until the failure or later."""
    return unrecovered.pods > unrecovered.never_up and unrecovered.since_s >= failure.lost_s


def _find_worse_than_baseline(failure: SimulatedFailure) -> Collection[str]:
    """Return the workloads that lack more pods at the end than they do in the baseline."""
    return _count_by_workload(failure.unrecovered) - _count_by_workload(failure.baseline.unrecovered)


def is_waiting_for_repair(unrecovered: UnrecoveredRow) -> bool:
    """Return True if the pod in a typed row of ``unrecovered`` is tied to a failed node, and returns with it."""
    why = unrecovered.why
    is_static = isinstance(why, Reason) and why.code is ReasonCode.STATIC_POD
    return is_static or unrecovered.cause in NODE_BOUND_CAUSES


class _MissingPodFinder:
    """Build the table ``missing_pods``. In its methods, *unrecovered* is a row of the table of that name."""

    def __init__(self, failure: SimulatedFailure):
        self.failure, self.state = failure, failure.state

    def _find_owner(self, unrecovered: UnrecoveredRow) -> int:
        workload = Vertex(unrecovered.kind, *split_key(unrecovered.workload))
        return max(self.failure.health.graph.workloads.get(workload, ()), default=NO_OWNER)

    def rows(self, down: Collection[str]) -> list[MissingPodsRow]:
        """Return one row per workload and cause, permanently missing pods first."""
        failure, is_repaired = self.failure, self.failure.duration_s is not None
        on_unknown_nodes = {pod_workload_key(self.state, pod) for pod in failure.on_unknown_node.nonzero()[0].tolist()}
        groups: dict[tuple[str, str, str], MissingPodsRow] = {}
        for unrecovered in failure.unrecovered:
            name, count = unrecovered.workload, unrecovered.pods - unrecovered.never_up
            if not _has_stopped(failure, unrecovered):
                continue
            if name in on_unknown_nodes or not is_in_namespace(name, failure.namespace):
                continue
            reason, obstacle = self._replacement_blocker(unrecovered), self._preexisting_obstacle(unrecovered)
            cause, denial = (reason.cause, reason.denial) if reason else (unrecovered.cause, None)
            if obstacle and not denial:
                cause = CAUSE_BY_STAGE[obstacle.stage]
            if not (is_repaired or obstacle or cause in BLOCKING_CAUSES):
                continue
            if cause == Cause.UNSCHEDULABLE and (pinned := self._pinned_by_operator(unrecovered)):
                reason, cause = pinned, pinned.cause
            key = name, unrecovered.kind, cause
            if key not in groups:
                is_permanent = cause in PERMANENT_CAUSES or (is_repaired and cause in PLACEMENT_CAUSES)
                groups[key] = MissingPodsRow(
                    workload=name,
                    kind=unrecovered.kind,
                    pods=0,
                    for_good=bool(obstacle) or is_permanent,
                    cause=cause,
                    why=self._explain(unrecovered, reason, obstacle),
                    leaves=self._quorum_warnings.get(name, ""),
                    is_outage=name in down and (cause == unrecovered.cause or not (denial or obstacle)),
                )
            groups[key] = structs.replace(groups[key], pods=groups[key].pods + count)
        rows = (row for row in groups.values() if row.workload in failure.derive(_find_worse_than_baseline))
        return sorted(rows, key=lambda row: (not row.for_good, not row.leaves, row.workload))

    def _pinned_by_operator(self, unrecovered: UnrecoveredRow) -> Reason | None:
        """Return a reason if an operator ties the Pending pod to one node, so that no other node would help."""
        pod = self._pods.get((unrecovered.workload, unrecovered.pod))
        template = None if pod is None else self.state.template_of(pod)
        if template and template.managed and len(allowed_nodes(template, self.state.nodes)) == 1:
            return Reason(ReasonCode.PINNED_BY_OPERATOR, template.managed.profile.title)
        return None

    def _preexisting_obstacle(self, unrecovered: UnrecoveredRow) -> RestartObstacle | None:
        """Return what would have blocked the replacement even before the failure.

        Return None if nothing would, or if the original pod has not been deleted.
        """
        workload, pod = unrecovered.workload, self._pods.get((unrecovered.workload, unrecovered.pod))
        if pod is not None and pod < len(self.failure.start.state.pod_names) and not self.state.pod_terminating[pod]:
            return None
        by_pod = self._obstacles.get(workload, {})
        is_named = unrecovered.kind == "StatefulSet" and pod is not None
        return by_pod.get(unrecovered.pod) if is_named else next(iter(by_pod.values()), None)

    @cached_property
    def _obstacles(self) -> dict[str, dict[str, RestartObstacle]]:
        """The obstacles to recreating pods before the failure, by workload and pod name.

        Webhook and quota denials are left to the run, which shows whether a webhook responds and how much quota is
        freed.
        """
        state, obstacles = self.failure.start.state, defaultdict[str, dict[str, RestartObstacle]](dict)
        for pod, obstacle in self.failure.restart_checks.obstacles.items():
            if obstacle.stops and not (obstacle.denial and obstacle.denial.rule in (WEBHOOK, QUOTA_EXCEEDED)):
                obstacles[pod_workload_key(state, pod)][state.pod_names[pod]] = obstacle
        return obstacles

    def _replacement_blocker(self, unrecovered: UnrecoveredRow) -> Reason | None:
        """Return the admission denial or missing controller that prevents a replacement, or None.

        For a Terminating pod, this is what would block the replacement once the pod is gone.
        """
        owner = self._find_owner(unrecovered)
        is_rejected = unrecovered.cause in ADMISSION_CAUSES and owner != NO_OWNER
        if is_rejected and (rejection := self.failure.pod_reasons.last_rejection(owner)):
            return rejection
        pod = self._pods.get((unrecovered.workload, unrecovered.pod))
        if pod is not None and self.state.pod_terminating[pod]:
            if owner == NO_OWNER and (bare := owner_blocker(self.state, pod)):
                return bare
            controller = int(self.state.pod_owner[pod])
            if controller != NO_OWNER and (denial := find_permanent_denial(self.state, self._admission, controller)):
                return Reason(ReasonCode.REJECTED_BY_ADMISSION, details={"message": str(denial), "denial": denial})
        return None

    def _explain(
        self, unrecovered: UnrecoveredRow, reason: Reason | None, obstacle: RestartObstacle | None
    ) -> Reason | str:
        """Explain a missing pod, naming the rejected field or the scheduling constraint where there is one."""
        if obstacle:
            return describe_restart_obstacle(self._written, obstacle)
        if reason and reason.denial:
            namespace, name = split_key(unrecovered.workload)
            field = locate_denial(self.state.cluster, reason.denial, (unrecovered.kind, namespace, name))
            return describe_denial(self._written, reason.denial, field)
        pod = self._pods.get((unrecovered.workload, unrecovered.pod))
        if unrecovered.cause == Cause.UNSCHEDULABLE and pod is not None and not self._pinned_by_operator(unrecovered):
            still_down = self.failure.nodes if self.failure.duration_s is None else ()
            return explain_blockers(self._scheduler.decide(pod), [self.state.nodes[node].name for node in still_down])
        return reason or unrecovered.why

    @cached_property
    def _scheduler(self) -> Framework:
        return Framework(self.state, self.failure.start.case.profile)

    @cached_property
    def _admission(self) -> Admission:
        return Admission(self.state)

    @cached_property
    def _written(self) -> SourceLocations:
        """The lookup for the file and line of each field in the input."""
        return SourceLocations(self.failure.start.case)

    @cached_property
    def _pods(self) -> dict[tuple[str, str], int]:
        """The rows of the pods that exist but do not serve at the end, by workload and pod name."""
        is_serving = self.state.pod_active & self.state.pod_ready & self.state.pod_serving
        pods = (self.state.pod_exists & ~is_serving).nonzero()[0].tolist()
        return {(pod_workload_key(self.state, pod), self.state.pod_names[pod]): pod for pod in pods}

    @cached_property
    def _quorum_warnings(self) -> dict[str, str]:
        """A description of each consensus group that ends with no member to spare, by the workloads of its members."""
        health, warnings = self.failure.health, dict[str, str]()
        for name, votes in evaluated_groups(health):
            if (up := int(votes.up[-1])) <= votes.quorum and up < votes.members:
                status = "has no member to spare" if up == votes.quorum else "has lost quorum"
                workloads = (pod_workload_key(self.state, pod) for pod in health.intrinsic.pods(group_vertex(name)))
                warnings |= dict.fromkeys(workloads, f"{name} {status} ({up} of {votes.members} voters left)")
        return warnings


def _count_by_workload(rows: Collection[UnrecoveredRow]) -> Counter[str]:
    """Sum the column ``pods`` of *rows* by workload."""
    counts = Counter[str]()
    for row in rows:
        counts[row.workload] += row.pods
    return counts
