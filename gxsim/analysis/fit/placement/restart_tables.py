"""Report the pods that could not be recreated, as tables and as text."""

from typing import Annotated

from gxsim.analysis.fit.placement.admission_denials import describe_denial, format_field_path, with_source_location
from gxsim.analysis.fit.placement.restarts import RestartChecks, RestartObstacle, workload_key
from gxsim.kube.state import ClusterState, pod_workload_key, pod_workload_kind
from gxsim.loader.case import Case
from gxsim.loader.source_locations import ObjectField, SourceLocations
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.names import is_in_namespace


class NotRestartableRow(Row, frozen=True):
    """Running pods that could not be recreated, each checked alone; for a failure, the affected pods."""

    pod: Annotated[str, "Namespace and name of the running pod", "Pod"]
    workload: Annotated[str, "Namespace and name of its workload", "Workload"]
    kind: Annotated[str, "Kind of the workload"]
    node: Annotated[str, "The node on which it runs"]
    stage: Annotated[str, "controller, admission, scheduler, volume or kubelet: the first obstacle", "Stage"]
    stops: Annotated[bool, "Whether the controller's new pod does not start; else this is a warning"]
    reason: Annotated[str, "Message of the API server, the scheduler or the kubelet", "Reason"]
    field: Annotated[str, "The field to change, and its object", "Field"]
    file: Annotated[str, "The file of that object; empty: it is not in the input", "File"]
    line: Annotated[int | None, "The line of that field, or of its nearest parent", "Line"]


NOT_RESTARTABLE = TableSchema.of(
    NotRestartableRow, "not_restartable", given_by=("gxsim check", "gxsim lose", "gxsim survive")
)


def build_not_restartable_table(
    case: Case, state: ClusterState, restarts: RestartChecks, namespace: str = ""
) -> Table[NotRestartableRow]:
    """Build the ``not_restartable`` table, restricted to *namespace* if it is given."""
    pods = [pod for pod in restarts.obstacles if is_in_namespace(state.pod_key(pod), namespace)]
    if not pods:
        return NOT_RESTARTABLE.build(())
    written, rows = SourceLocations(case), []
    places = {place: written.field_location(*place) for place in {restarts.obstacles[pod].place for pod in pods}}
    for pod in sorted(pods, key=state.pod_key):
        obstacle = restarts.obstacles[pod]
        file, _, line = places[obstacle.place].rpartition(":")
        rows.append(
            NotRestartableRow(
                pod=state.pod_key(pod),
                workload=pod_workload_key(state, pod),
                kind=pod_workload_kind(state, pod),
                node=state.nodes[state.pod_node[pod]].name,
                stage=obstacle.stage,
                stops=obstacle.stops,
                reason=obstacle.reason,
                field=format_object_field(obstacle.place),
                file=file,
                line=int(line) if line else None,
            )
        )
    return NOT_RESTARTABLE.build(rows)


def format_object_field(place: ObjectField) -> str:
    """Format a field with its object, such as ``spec.hard of ResourceQuota shop/team``."""
    subject = f"{place.key[0]} {'/'.join(filter(None, place.key[1:]))}"
    return f"{format_field_path(place.path)} of {subject}" if place.path else subject


def describe_restart_obstacle(written: SourceLocations, obstacle: RestartObstacle) -> str:
    """Describe *obstacle* with its source, as in ``quota team rejects new pods (spec.hard in quota.yaml:7)``."""
    if obstacle.denial:
        return describe_denial(written, obstacle.denial, obstacle.place)
    return with_source_location(written, obstacle.reason, obstacle.place)


def find_irreplaceable_workloads(
    case: Case, state: ClusterState, restarts: RestartChecks, namespace: str = ""
) -> dict[str, str]:
    """Return why the Ready pods of each replicated workload could not be replaced, by ``namespace/name``."""
    first: dict[str, RestartObstacle] = {}
    for pod, obstacle in sorted(restarts.obstacles.items()):
        kind, workload_namespace, name = workload_key(state, pod)
        if obstacle.stops and state.pod_ready[pod] and kind in SCALABLE_KINDS and namespace in ("", workload_namespace):
            first.setdefault(f"{workload_namespace}/{name}", obstacle)
    written = SourceLocations(case)
    return {name: describe_restart_obstacle(written, obstacle) for name, obstacle in sorted(first.items())}
