"""Metrics of kube-scheduler, kube-controller-manager and kube-proxy: uptime, leader election and Pending pods."""

from collections.abc import Iterator

import numpy as np

from gxsim.kube.state import PENDING
from gxsim.model.prometheus.prometheus import CONTROLLER_MANAGER, KUBE_PROXY, SCHEDULER
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, combine, sum_signals
from gxsim.monitoring.exporters.components import (
    COMPONENT_ASSUMPTIONS,
    COMPONENT_METRICS,
    can_authenticate_scrapes,
    component_runs,
)
from gxsim.monitoring.exporters.hosts import endpoint_node

TOKEN_CACHE_S = 10.0  # CacheTTL of NewDelegatingAuthenticationOptions in apiserver pkg/server/options/authentication.go


def _answers(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while the process runs and can verify the token of a scrape."""
    return component_runs(run, endpoint).during(run.cached(can_authenticate_scrapes, TOKEN_CACHE_S), 0.0)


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
    answers=_answers,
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
    answers=_answers,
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
