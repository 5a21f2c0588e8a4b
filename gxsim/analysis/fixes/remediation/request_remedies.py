"""Suggest remedies, by rule and without simulating them, for the Services at which requests failed."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Annotated

import numpy as np

from gxsim.analysis.fixes.remediation.safety import check_edit, shared_volumes
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.controllers.disruption.pdb import pdbs_for_labels
from gxsim.kube.kubelet.node_local_data import host_paths
from gxsim.kube.kubelet.pod_timing import StopSignals
from gxsim.kube.state import ClusterState
from gxsim.kube.state.ownership import pod_workload
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import Workload
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.dependencies.graph import DNS, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.results.request_failures import RequestFailureRow
from gxsim.traffic.topology.endpoints import REFUSED, EndpointHistory, service_endpoints
from gxsim.traffic.topology.keepalive import keepalive_settings
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.util.units import human_duration


class RequestRemedyRow(Row, frozen=True):
    """Problems of the Services at which requests fail, with remedies; most failed requests first."""

    step: Annotated[str, "The Service", "Step"]
    finding: Annotated[str, "The problem", "Finding"]
    remedy: Annotated[
        str,
        "A rule-based remedy that was not simulated, or a pointer to `advice`; empty if no change is safe",
        "Change",
    ]
    failed: Annotated[int, "Requests that fail there, for any cause", "Failed"]


REMEDIES = TableSchema.of(RequestRemedyRow, "remedies", given_by=("gxsim paths",))
ENDPOINT_CAUSES = {"no_endpoint", "refused", "no_connection", "no_answer", "timed_out", "no_lookup"}
ONE_REPLICA = "one replica"
SEE_ADVICE = "see the table advice"  # that table has simulated fixes
SHARED_ADDRESS = (
    "raise the limit, or let it see their own addresses by externalTrafficPolicy: Local, the PROXY protocol or "
    "X-Forwarded-For"
)
DEAD_ENDPOINTS = (
    "dead endpoints until the node is marked NotReady",
    "set a short connect timeout, and retry on another endpoint",
)
DEAD_CONNECTIONS = (
    "keep-alive connections to unresponsive pods",
    "set a short request timeout, and retry on a new connection",
)
NO_REPLICAS = "scaled to 0"
KEEP_REPLICA = "keep a replica for as long as it is called"


def remedy_table(failures: Table[RequestFailureRow], plan: TrafficPlan, health: Health) -> Table[RequestRemedyRow]:
    """Build the table ``remedies`` from the request *failures* of *plan*."""
    endpoints = {stop.name: stop.endpoints for stop in plan.stops if stop.edge is None and not stop.is_pool}
    dns = next((dependency.target.key for dependency in health.graph.direct_dependencies(DNS)), "")
    failed, causes = Counter[str](), defaultdict[str, set[str]](set)
    lost_in_flight = Counter[str]()
    with_own_timeout = {stop.name for stop in plan.stops if stop.station.upstream or stop.station.retries}
    for row in failures.records():
        step = dns if row.cause == "no_lookup" else row.step
        if row.cause == "timed_out" and step not in with_own_timeout:
            continue  # The step was slow, which says nothing about its endpoints.
        if row.cause in ENDPOINT_CAUSES and step:
            failed[step] += row.failed
            causes[step].add(row.cause)
        elif row.cause == "lost":
            lost_in_flight[step] += row.failed
    for service in health.timeline.state.cluster.services:
        if service.key in failed and service.key not in endpoints:
            endpoints[service.key] = service_endpoints(health.timeline, service)
    keep_alive_steps = {
        stop.name
        for index, stop in enumerate(plan.stops)
        if (keeping := keepalive_settings(plan, index)) and keeping.response_timeout_s
    }
    rows = [
        RequestRemedyRow(step=step, finding=finding, remedy=remedy, failed=count)
        for step, count in failed.most_common()
        if step in endpoints
        for finding, remedy in _diagnose_service(
            health, service_vertex(step), endpoints[step], causes[step], is_kept=step in keep_alive_steps
        )
    ]
    rows += [
        RequestRemedyRow(step=step, finding=finding, remedy=remedy, failed=count + failed[step])
        for step, count in lost_in_flight.items()
        if step in endpoints
        for finding, remedy in _check_grace_period(health, endpoints[step])
    ]
    rows += _rate_limit_rows(failures, plan)
    return REMEDIES.build(sorted(rows, key=lambda row: row.failed, reverse=True))


def _rate_limit_rows(failures: Table[RequestFailureRow], plan: TrafficPlan) -> Iterator[RequestRemedyRow]:
    """Yield a row for each rate limit on a request path that had rate-limited requests."""
    routes, failed = {route.path.name: route for route in plan.routes}, Counter[tuple[str, float, bool]]()
    for row in (row for row in failures.records() if row.cause == "rate_limited"):
        route = routes[row.path]
        for step, stop in enumerate(plan.stops[number] for number in route.stops):
            limits = [*(route.path.rate_limits if step == 0 else ()), stop.station.rate_limit]
            rates = [limit.rate for limit in limits if limit]
            if rates:
                failed[stop.name, min(rates), step in route.client_ip_steps] += row.failed
            if stop.edge is not None and stop.edge.rate_limit:
                failed[stop.name, stop.edge.rate_limit, True] += row.failed
    for (name, rate, sees_users), count in failed.items():
        finding = f"a rate limit of {rate:.3g}/s for each address{'' if sees_users else ', which users share'}"
        remedy = "raise the limit or its burst" if sees_users else SHARED_ADDRESS
        yield RequestRemedyRow(step=name, finding=finding, remedy=remedy, failed=count)


def _check_grace_period(health: Health, endpoints: EndpointHistory) -> Iterator[tuple[str, str]]:
    """Yield a finding and a remedy if a pod was killed because its grace period ran out."""
    state, replicas = health.timeline.state, endpoints.replicas
    signals_s = state.records.get_or_create(StopSignals).signal_s
    for pod, end_s in zip(replicas.pod.tolist(), replicas.end_s.tolist(), strict=True):
        grace_s = float(state.pod_grace_s[pod])
        template = state.template_of(pod)
        sleep_s = min(max((container.pre_stop_s for container in template.containers), default=0.0), grace_s)
        if pod in signals_s and grace_s - sleep_s - 1e-6 <= end_s - signals_s[pod] < np.inf:
            finding = f"a grace period of {human_duration(grace_s)}, after which pods are killed mid-request"
            sleep = f"the preStop sleep of {human_duration(sleep_s)} plus " if sleep_s else ""
            remedy = f"raise terminationGracePeriodSeconds above {sleep}the longest request"
            workload = pod_workload(state, pod)
            yield finding, _if_editable([workload] if workload else [], remedy)
            return


def _diagnose_service(
    health: Health, service: Vertex, endpoints: EndpointHistory, causes: set[str], *, is_kept: bool
) -> Iterator[tuple[str, str]]:
    """Yield (finding, remedy) pairs for a Service whose requests failed for the given *causes*.

    *is_kept* means that its callers use keep-alive connections.
    """
    state, graph, replicas = health.timeline.state, health.graph, endpoints.replicas
    rows = (row for workload in graph.backends[service] for row in graph.workloads[workload])
    workloads = [state.owners[row].workload for row in rows]
    nodes = replicas.node[replicas.begin_s <= 0]
    if (
        not len(nodes)
        and workloads
        and not any(workload.replicas or workload.kind == "DaemonSet" for workload in workloads)
    ):
        yield NO_REPLICAS, _if_editable(workloads, KEEP_REPLICA)
        return
    if not len(nodes):
        yield "no ready pod at the start", "see why with gxsim place"
        return
    effects = {event.effect for event in health.timeline.fault_events}
    # More replicas do not help if callers have merely not learned of a ready pod. The table callers covers that.
    is_empty = ((endpoints.target >= 0).sum(axis=1) == 0) & ~endpoints.stopping.any(axis=1)
    down_masks = [health.timeline.at("node_down", time_s)[nodes] > 0 for time_s in endpoints.times_s[is_empty].tolist()]
    if _is_scaled_to_zero(health.timeline, workloads, endpoints):
        yield NO_REPLICAS, _if_editable(workloads, KEEP_REPLICA)
    elif _is_recreated(health, workloads) and is_empty.any() and FaultEffect.CHANGES_OBJECTS in effects:
        # A rolling update runs old and new pods side by side.
        has_data = any(map(shared_volumes, workloads)) or any(host_paths(state, pod) for pod in replicas.pod.tolist())
        remedy = "" if has_data else "use RollingUpdate, which keeps pods running"
        yield "the strategy Recreate", _if_editable(workloads, remedy)
    elif is_empty.any() and (only := _only_node(state, workloads)):
        yield f"a selector that allows only {only}", SEE_ADVICE
    elif is_empty.any() and len(nodes) == 1:
        yield ONE_REPLICA, SEE_ADVICE
    elif len(set(nodes.tolist())) == 1 and any(is_down.all() for is_down in down_masks):
        yield f"all its replicas on {state.nodes[nodes[0]].name}", SEE_ADVICE
    elif causes & {"no_connection", "timed_out"} and FaultEffect.STOPS_NODES in effects:
        yield DEAD_CONNECTIONS if is_kept else DEAD_ENDPOINTS
    elif "no_connection" in causes and health.intrinsic.services[service.key].external_traffic_policy == "Local":
        yield (
            "externalTrafficPolicy Local, so that a node without a pod gets requests until its health checks fail",
            _if_editable(
                workloads,
                "let pods sleep for longer than that in preStop, with a grace period and minReadySeconds to match",
            ),
        )
    elif is_kept and causes & {"no_connection", "no_answer"}:
        yield DEAD_CONNECTIONS
    has_pdb = any(pdbs_for_labels(state, workload.namespace, workload.template.labels) for workload in workloads)
    if is_empty.any() and len(nodes) > 1 and FaultEffect.DRAINS_NODES in effects and not has_pdb:
        yield "no PodDisruptionBudget", SEE_ADVICE
    if not any(container.readiness_probe for workload in workloads for container in workload.template.containers):
        if "refused" in causes and _is_endpoint_too_early(endpoints):
            yield (
                "no readiness probe",
                _if_editable(workloads, "add one, so that a new pod gets requests only once it answers"),
            )
        elif "no_answer" in causes:
            yield "no readiness probe", _if_editable(workloads, "add one, so that a pod that hangs gets no requests")


def _if_editable(workloads: list[Workload], remedy: str) -> str:
    """Drop a *remedy* that edits *workloads* if an owner would revert it."""
    return "" if any(map(check_edit, workloads)) else remedy


def _only_node(state: ClusterState, workloads: list[Workload]) -> str:
    """Return the name of the only node, of several, that the selectors of *workloads* allow; otherwise empty."""
    allowed = {row for workload in workloads for row in allowed_nodes(workload.template, state.nodes)}
    return state.nodes[allowed.pop()].name if len(allowed) == 1 < len(state.nodes) else ""


def _is_scaled_to_zero(timeline: Timeline, workloads: list[Workload], endpoints: EndpointHistory) -> bool:
    """Return True if a ``scale`` operation on one of *workloads* deletes all pods of *endpoints* within a second."""

    def has_pods(time_s: float) -> bool:
        is_active = timeline.at("pod_exists", time_s) & ~timeline.at("pod_terminating", time_s)
        return bool(is_active[endpoints.replicas.pod].any())

    keys = {workload.key for workload in workloads}
    scales = (
        event for event in timeline.fault_events if event.action == "scale" and not keys.isdisjoint(event.targets)
    )
    return any(has_pods(event.time_s - 1e-6) and not has_pods(event.time_s + 1.0) for event in scales)


def _is_recreated(health: Health, workloads: list[Workload]) -> bool:
    """Return True if one of *workloads* has the Recreate strategy and has had several revisions."""
    state = health.timeline.state
    revisions = Counter(state.owners[owner.parent].workload.full_key for owner in state.owners if owner.parent >= 0)
    return any(workload.update_strategy == "Recreate" and revisions[workload.full_key] > 1 for workload in workloads)


def _is_endpoint_too_early(endpoints: EndpointHistory) -> bool:
    """Return True if a pod became an endpoint while it still refused connections, and then began to serve."""
    replicas = endpoints.replicas
    for owner, begin_s in zip(replicas.owner.tolist(), replicas.begin_s.tolist(), strict=True):
        before = np.searchsorted(endpoints.times_s, begin_s) - 1
        if before >= 0 and (endpoints.target[before, :-1][endpoints.owner[before] == owner] == REFUSED).any():
            return True
    return False
