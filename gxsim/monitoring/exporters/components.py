"""Metrics of kube-scheduler, kube-controller-manager and kube-proxy, and those that all Kubernetes components share."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import PENDING
from gxsim.model.k8s.release import Release
from gxsim.model.prometheus.prometheus import API_SERVER, CONTROLLER_MANAGER, ETCD, KUBE_PROXY, KUBELET, SCHEDULER
from gxsim.model.spec.model import ConsensusGroup
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.processes import process_nodes
from gxsim.monitoring.base.run import MonitoredRun, host_runs, is_partitioned
from gxsim.monitoring.base.signals import Signal, combine, constant, counter, interval_signal, step_signal, sum_signals
from gxsim.monitoring.exporters.hosts import endpoint_node, kubelet_runs, rising_edges_s, start_time
from gxsim.monitoring.promql.series import Floats

CALL_RATE = 1.0  # Assumed reads per second of each process. Writes have the same rate.
COMPONENT_ASSUMPTIONS = {
    "rest_client_requests_total": (
        f"each process sends {CALL_RATE:g} read and {CALL_RATE:g} write per second to the API server"
    ),
    "process_start_time_seconds": "processes started three days before the run",
}
TOKEN_CACHE_S = 10.0  # CacheTTL of NewDelegatingAuthenticationOptions in apiserver pkg/server/options/authentication.go
KUBELET_TOKEN_CACHE_S = 120.0  # CacheTTL of Authentication.Webhook in pkg/kubelet/apis/config/v1beta1/defaults.go


class EtcdFailures(NamedTuple):
    """Signals that are 1 while API requests *time_out* on etcd, and while etcd *rejects_writes* over its quota."""

    time_out: Signal
    rejects_writes: Signal


def etcd_group(run: MonitoredRun) -> ConsensusGroup | None:
    """Return the consensus group of the control plane, or None if its members do not run on nodes."""
    return next((group for group in run.case.model.consensus_groups if group.control_plane), None)


def is_fault_active(run: MonitoredRun, action: str, component: str) -> Signal:
    """Return a signal that is 1 while a ComponentChaos fault with *action* is active on *component*."""
    events = [event for event in run.timeline.fault_events if event.action == action and component in event.targets]
    return step_signal([event.time_s for event in events], np.cumsum([2 * event.begins - 1 for event in events]) > 0)


def process_runs(run: MonitoredRun, process: str, node: int) -> Signal:
    """Return a signal that is 1 while *process* runs on *node*.

    In K3s, all components exit together with the kubelet and the etcd member.
    """
    is_single_process = run.case.model.control_plane.single_process
    if node >= 0 and (is_single_process or process == KUBELET):
        conditions = [run.cached(kubelet_runs, node)]
    else:
        conditions = [run.cached(host_runs, node)]
    if node >= 0 and process == ETCD:
        conditions.append(run.level("server", run.state.nodes[node].name, before=1.0))
    if process not in (KUBELET, KUBE_PROXY):
        conditions.append(run.cached(is_fault_active, "component-stop", process).scaled(-1.0, 1.0))
    return combine(lambda *runs: np.min(runs, axis=0), *conditions)


def component_runs(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while the process of *endpoint* runs."""
    return run.cached(process_runs, endpoint.process, endpoint_node(run, endpoint))


def restarts_s(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Floats:
    """Return the times at which the process of *endpoint* started during the run."""
    process_starts_s = rising_edges_s(component_runs(run, endpoint))
    return (
        process_starts_s if endpoint.pod == NONE else np.union1d(process_starts_s, run.container_starts_s(endpoint.pod))
    )


def has_api_server(run: MonitoredRun) -> Signal:
    """Return a signal that is 1 while any API server runs, with or without etcd."""
    nodes = process_nodes(run, API_SERVER)
    outside = [NONE] if run.case.model.control_plane.servers_outside or not nodes else []
    return combine(np.sign, sum_signals(run.cached(process_runs, API_SERVER, node) for node in (*nodes, *outside)))


def can_authenticate_scrapes(run: MonitoredRun, cached_s: float) -> Signal:
    """Return a signal that is 1 while a process can verify a scrape's token, by API review or from its cache.

    A review needs no etcd because it reads listers (pkg/controller/serviceaccount/tokengetter.go). The last review is
    assumed to happen just before the API servers stop, so the full *cached_s* applies.
    """
    return interval_signal((begin_s, end_s + cached_s) for begin_s, end_s in run.cached(has_api_server).intervals())


def etcd_failures(run: MonitoredRun, node: int) -> EtcdFailures:
    """Return when etcd makes the requests of the API server on *node* fail."""
    is_full = run.cached(is_fault_active, "etcd-nospace", ETCD)
    time_out = combine(
        lambda writes, full, cut_off: ((writes == 0) & (full == 0)) | (cut_off > 0),
        run.level("etcd_quorum", before=1.0),
        is_full,
        is_partitioned(run, node),
    )
    return EtcdFailures(time_out, is_full.during(time_out.scaled(-1.0, 1.0), 0.0))


def _client_request_rates(run: MonitoredRun, node: int, is_api_server: bool) -> Mapping[tuple[str, str], Signal]:
    """Return the API request rates of a process on *node* by method and status code. An API server calls itself."""
    failures = run.cached(etcd_failures, node if is_api_server else NONE)
    reaches = constant(1.0)
    if not is_api_server:
        reaches = run.cached(has_api_server).during(is_partitioned(run, node).scaled(-1.0, 1.0), 0.0)
    reads = failures.time_out.scaled(-1.0, 1.0)
    shares = {
        ("GET", "200"): reads,
        ("GET", "504"): failures.time_out,
        ("PUT", "200"): combine(np.subtract, reads, failures.rejects_writes),
        ("PUT", "500"): failures.rejects_writes,
        ("PUT", "504"): failures.time_out,
    }
    calls = {key: share.during(reaches, 0.0).scaled(CALL_RATE) for key, share in shares.items()}
    return calls | {(method, "<error>"): reaches.scaled(-CALL_RATE, CALL_RATE) for method in ("GET", "PUT")}


def _client_requests(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield ``rest_client_requests_total`` for each method and code that ever occurs."""
    node, is_api_server = endpoint_node(run, endpoint), endpoint.process == API_SERVER
    calls = run.cached(_client_request_rates, node if is_partitioned(run, node).values.any() else NONE, is_api_server)
    for (method, code), rate in calls.items():
        if rate.values.any():
            yield ExposedSeries({"code": code, "method": method}, counter(rate, restarts_s(run, endpoint)))


def _build_info(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the version from the image tag, else from the kubelet of the same node, else of the first node."""
    node, nodes = endpoint_node(run, endpoint), run.state.nodes
    tag = endpoint.image.partition("@")[0].rpartition("/")[2].partition(":")[2]
    for version in (tag, nodes[max(node, 0)].kubelet_version):
        try:
            minor = Release.parse(version).minor
        except ValueError:
            continue
        yield ExposedSeries({"git_version": version, "major": "1", "minor": str(minor)}, constant(1.0))
        return


def _start_time(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    yield ExposedSeries({}, start_time(run, restarts_s(run, endpoint)))


PROCESS_METRICS: dict[str, MetricFunction] = {"process_start_time_seconds": _start_time}
COMPONENT_METRICS: dict[str, MetricFunction] = {
    **PROCESS_METRICS,
    "kubernetes_build_info": _build_info,
    "rest_client_requests_total": _client_requests,
}


def answers_with_token(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while the process runs and can verify the token of a scrape."""
    cached_s = KUBELET_TOKEN_CACHE_S if endpoint.process == KUBELET else TOKEN_CACHE_S
    return component_runs(run, endpoint).during(run.cached(can_authenticate_scrapes, cached_s), 0.0)


def _is_leader(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while the process holds its Lease. Without leader election it is always 1."""
    node, is_elected = endpoint_node(run, endpoint), run.case.model.control_plane.leader_election
    leader, renews = run.level("control_plane_leader"), run.level("apiserver_up")
    return combine(lambda leaders, is_up: ((leaders == node) & (is_up > 0)) | (not is_elected), leader, renews)


def _leader_status(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield ``leader_election_master_status``, or nothing if leader election is disabled."""
    if run.case.model.control_plane.leader_election:
        yield ExposedSeries({"name": endpoint.process}, _is_leader(run, endpoint))


def _unbound_pods(run: MonitoredRun) -> Signal:
    """Count the pods that exist but have no node."""
    bindings = run.timeline.changes("pod_node")
    created = run.timeline.changes("pod_exists")
    created_s = np.full(len(run.state.pod_names), np.inf)
    np.minimum.at(created_s, created.rows, created.times_s)
    bound_at_creation = bindings.rows[bindings.times_s <= created_s[bindings.rows]]
    return sum_signals(
        combine(
            lambda node, exists: (node == PENDING) & (exists > 0),
            run.column("pod_node", pod),
            run.column("pod_exists", pod),
        )
        for pod in np.setdiff1d(created.rows, bound_at_creation).tolist()
    )


def _pending_pods(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield ``scheduler_pending_pods``: the pods without a node on the leading scheduler, and 0 on the others."""
    yield ExposedSeries({"queue": "unschedulable"}, run.cached(_unbound_pods).during(_is_leader(run, endpoint), 0.0))


SCHEDULER_METRICS = Exporter(
    name=SCHEDULER,
    serves=lambda run, endpoint: endpoint.process == SCHEDULER and endpoint.path.endswith("/metrics"),
    answers=answers_with_token,
    metrics={
        **COMPONENT_METRICS,
        "leader_election_master_status": _leader_status,
        "scheduler_pending_pods": _pending_pods,
    },
    not_simulated={"scheduler_*_duration_seconds_*": "scheduling latency"},
    assumptions={**COMPONENT_ASSUMPTIONS, "scheduler_pending_pods": "every unscheduled pod counts as unschedulable"},
)
CONTROLLER_MANAGER_METRICS = Exporter(
    name=CONTROLLER_MANAGER,
    serves=lambda run, endpoint: endpoint.process == CONTROLLER_MANAGER and endpoint.path.endswith("/metrics"),
    answers=answers_with_token,
    metrics={**COMPONENT_METRICS, "leader_election_master_status": _leader_status},
    not_simulated={"workqueue_*": "controller work queues"},
    assumptions=COMPONENT_ASSUMPTIONS,
)
KUBE_PROXY_METRICS = Exporter(
    name=KUBE_PROXY,
    serves=lambda run, endpoint: endpoint.process == KUBE_PROXY and endpoint.path.endswith("/metrics"),
    answers=component_runs,
    metrics=COMPONENT_METRICS,
    not_simulated={"kubeproxy_*": "kube-proxy sync duration"},
    assumptions=COMPONENT_ASSUMPTIONS,
)
