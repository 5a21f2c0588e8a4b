"""Find the scrapes and notifications that NetworkPolicies deny during a run."""

from collections.abc import Iterable, Iterator

from gxsim.kube.state import workload_of
from gxsim.model.prometheus.prometheus import KUBE_STATE_METRICS, MonitoringSetup, Prometheus
from gxsim.monitoring.alertmanager.links import blocks_of_posts, needs
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.exporters.exported_databases import blocks_of_exporter
from gxsim.monitoring.scrape.policy_blocks import Block, blocks_to_api_server, while_offered
from gxsim.monitoring.scrape.replicas import pods_of
from gxsim.monitoring.scrape.targets import destination_of, listings
from gxsim.simulation.dependencies.pod_links import Refused, while_placed


def refused_scrapes(run: Run, setup: MonitoringSetup) -> Iterator[Refused]:
    """Yield the denied connections from each Prometheus to its targets and the API server.

    Connections from its exporters to what they read are included.
    """
    return _by_workloads(run, (block for prometheus in setup.prometheuses for block in _of_scrapes(run, prometheus)))


def refused_notifications(run: Run, setup: MonitoringSetup) -> Iterator[Refused]:
    """Yield the denied connections from each Prometheus to its Alertmanagers, and from those to receivers."""
    return _by_workloads(
        run, (block for prometheus in setup.prometheuses for block in _of_notifications(run, prometheus))
    )


def _of_scrapes(run: Run, prometheus: Prometheus) -> Iterator[Block]:
    for pod in pods_of(run, prometheus.workload):
        for listing in (listing for job in prometheus.jobs for listing in listings(run, job)):
            destination = destination_of(run, listing, pod)
            yield from while_offered(run, destination.blocks, listing.listed)
            yield from () if listing.is_static else run.once(blocks_to_api_server, pod)
            for endpoint, _ in destination.routes:
                yield from blocks_of_exporter(run, endpoint)
                if endpoint.process == KUBE_STATE_METRICS:
                    yield from run.once(blocks_to_api_server, endpoint.pod)


def _of_notifications(run: Run, prometheus: Prometheus) -> Iterator[Block]:
    for alertmanager in prometheus.alertmanagers:
        for sender in pods_of(run, prometheus.workload):
            yield from blocks_of_posts(run, alertmanager, sender)
        receivers = alertmanager.routing.receivers.values() if alertmanager.routing else ()
        for pod in pods_of(run, alertmanager.workload):
            dependencies = (
                dependency
                for receiver in receivers
                for integration in receiver
                for dependency in run.once(needs, pod, integration)
            )
            yield from (block for dependency in dependencies for block in dependency.blocks)


def _by_workloads(run: Run, blocks: Iterable[Block]) -> Iterator[Refused]:
    """Convert distinct *blocks* to denials between workloads, limited to the time when both pods are scheduled."""
    for block in dict.fromkeys(blocks):
        sides = ([pod] for pod in (block.caller, block.endpoint.pod) if pod != NONE)
        for denial in while_placed(run.timeline, [block.refusal], *sides):
            yield Refused(workload_of(run.state, block.caller), block.target(run), block.port, denial)
