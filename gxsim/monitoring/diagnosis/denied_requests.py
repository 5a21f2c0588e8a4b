"""Find the scrapes and notifications that NetworkPolicies deny during a run."""

from collections.abc import Iterable, Iterator

from gxsim.kube.state import pod_workload_key
from gxsim.model.prometheus.prometheus import KUBE_STATE_METRICS, MonitoringSetup, Prometheus
from gxsim.monitoring.alertmanager.connectivity import blocks_to_alertmanager, notification_dependencies
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.exporters.exported_databases import blocks_to_database
from gxsim.monitoring.scrape.policy_blocks import PolicyBlock, blocks_to_api_server, clip_to_offered
from gxsim.monitoring.scrape.replicas import workload_pods
from gxsim.monitoring.scrape.targets import list_targets, resolve_target
from gxsim.simulation.dependencies.pod_connections import DeniedConnection, clip_to_scheduled_pods


def denied_scrapes(run: MonitoredRun, setup: MonitoringSetup) -> Iterator[DeniedConnection]:
    """Yield the denied connections from each Prometheus to its targets and the API server.

    Connections from its exporters to what they read are included.
    """
    return _to_workload_denials(
        run, (block for prometheus in setup.prometheuses for block in _scrape_blocks(run, prometheus))
    )


def denied_notifications(run: MonitoredRun, setup: MonitoringSetup) -> Iterator[DeniedConnection]:
    """Yield the denied connections from each Prometheus to its Alertmanagers, and from those to receivers."""
    return _to_workload_denials(
        run, (block for prometheus in setup.prometheuses for block in _notification_blocks(run, prometheus))
    )


def _scrape_blocks(run: MonitoredRun, prometheus: Prometheus) -> Iterator[PolicyBlock]:
    """Yield the NetworkPolicy denials that affect the discovery, scrapes and exporters of *prometheus*."""
    for pod in workload_pods(run, prometheus.workload):
        for listing in (listing for job in prometheus.jobs for listing in list_targets(run, job)):
            destination = resolve_target(run, listing, pod)
            yield from clip_to_offered(run, destination.blocks, listing.listed)
            yield from () if listing.is_static else run.cached(blocks_to_api_server, pod)
            for endpoint, _ in destination.routes:
                yield from blocks_to_database(run, endpoint)
                if endpoint.process == KUBE_STATE_METRICS:
                    yield from run.cached(blocks_to_api_server, endpoint.pod)


def _notification_blocks(run: MonitoredRun, prometheus: Prometheus) -> Iterator[PolicyBlock]:
    """Yield the NetworkPolicy denials from *prometheus* to its Alertmanagers, and from those to their receivers."""
    for alertmanager in prometheus.alertmanagers:
        for sender in workload_pods(run, prometheus.workload):
            yield from blocks_to_alertmanager(run, alertmanager, sender)
        receivers = alertmanager.routing.receivers.values() if alertmanager.routing else ()
        for pod in workload_pods(run, alertmanager.workload):
            dependencies = (
                dependency
                for receiver in receivers
                for integration in receiver
                for dependency in run.cached(notification_dependencies, pod, integration)
            )
            yield from (block for dependency in dependencies for block in dependency.blocks)


def _to_workload_denials(run: MonitoredRun, blocks: Iterable[PolicyBlock]) -> Iterator[DeniedConnection]:
    """Convert distinct *blocks* to denials between workloads, limited to the time when both pods are scheduled."""
    for block in dict.fromkeys(blocks):
        sides = ([pod] for pod in (block.caller, block.endpoint.pod) if pod != NONE)
        for denial in clip_to_scheduled_pods(run.timeline, [block.refusal], *sides):
            yield DeniedConnection(
                pod_workload_key(run.state, block.caller), block.describe_target(run), block.port, denial
            )
