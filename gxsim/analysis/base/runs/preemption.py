"""Find which workload preempted a pod in a run, and what kept its own pod off the nodes."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from gxsim.kube.state import ClusterState, Event, owner_name, pod_workload_kind
from gxsim.kube.state.selection import find_pods_named
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import TypedCell
from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS, INTER_POD_CONSTRAINTS, Constraint, FitError, Violation
from gxsim.model.k8s.names import name_in
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.util.grouping import group_by
from gxsim.util.kernels.pressure import CRITICAL_PRIORITY

# Preemption only removes pods, so it cannot satisfy other constraints, such as a taint or a pod affinity.
SHORTAGES = CAPACITY_CONSTRAINTS - {Constraint.HOST_PORT}
CONFLICTS = INTER_POD_CONSTRAINTS - {Constraint.POD_AFFINITY} | {Constraint.HOST_PORT, Constraint.READ_WRITE_ONCE_POD}


@dataclass(frozen=True, slots=True)
class Preemptor(TypedCell):
    """A *workload* whose pod preempts others. A table shows its name.

    The pod lacks the resources in *shortages*, or the rules in *conflicts* keep it away from its victims. A pod
    that *is_essential* belongs to its node or the system, and must not be made to wait.
    """

    workload: ObjectRef
    priority_class: str = ""
    shortages: tuple[Violation, ...] = ()
    conflicts: tuple[Violation, ...] = ()
    is_essential: bool = False

    @classmethod
    def of_pod(cls, state: ClusterState, pod: int, error: FitError | None) -> Preemptor:
        """Describe *pod*, which preempts after the scheduling attempt *error*."""
        template, kind = state.template_of(pod), pod_workload_kind(state, pod)
        return cls(
            ObjectRef(kind, template.namespace, owner_name(state, pod)),
            template.priority_class_name,
            shortages=_select_violations(error, SHORTAGES),
            conflicts=_select_violations(error, CONFLICTS),
            is_essential=kind == "DaemonSet" or template.priority >= CRITICAL_PRIORITY,
        )

    def __str__(self) -> str:
        return str(self.workload)


def _select_violations(error: FitError | None, constraints: frozenset[Constraint]) -> tuple[Violation, ...]:
    violations = (violation for violation, _ in error.blocking) if error else ()
    return tuple(violation for violation in violations if violation.constraint in constraints)


def find_preemptors(state: ClusterState, events: Iterable[Event]) -> dict[int, Preemptor]:
    """Map the row of each pod that *events* show as preempted to its preemptor. *state* is that after the run."""
    errors: dict[str, FitError] = {}
    preemptions = []
    for event in events:
        if event.fit_error:
            errors[event.name] = event.fit_error
        elif event.reason == "Preempted":
            preemptions.append((event, errors.get(event.related)))
    names = {name_in(key) for event, _ in preemptions for key in (event.name, event.related)}
    rows = group_by(find_pods_named(state, names), state.pod_key)  # a StatefulSet reuses its pod names

    def find_pod(key: str, time_s: float) -> int:
        return max((pod for pod in rows[key] if state.pod_created_s[pod] <= time_s), default=rows[key][0])

    return {
        find_pod(event.name, event.time_s): Preemptor.of_pod(state, find_pod(event.related, event.time_s), error)
        for event, error in preemptions
    }


def find_service_preemptors(health: Health, services: Collection[str]) -> dict[str, Preemptor]:
    """Map those of *services* whose pods are preempted in the run *health* to the first preemptor of each."""
    by_pod = find_preemptors(health.timeline.state, health.timeline.events) if services else {}
    by_service: dict[str, Preemptor] = {}
    for service in services if by_pod else ():
        members = set(health.intrinsic.pods(service_vertex(service)))
        if victims := [pod for pod in by_pod if pod in members]:
            by_service[service] = by_pod[victims[0]]
    return by_service
