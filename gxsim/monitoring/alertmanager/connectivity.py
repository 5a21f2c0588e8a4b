"""Connectivity from Prometheus to Alertmanager and from Alertmanager to receivers, and why it fails."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.model.prometheus.alertmanager import Integration
from gxsim.model.prometheus.prometheus import ALERTMANAGER, Alertmanager
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.processes import PORTS
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, all_of, any_of, constant
from gxsim.monitoring.scrape.policy_blocks import (
    PolicyBlock,
    blocks_to,
    blocks_to_api_server,
    blocks_to_dns,
    explain_block,
)
from gxsim.monitoring.scrape.reachability import (
    EXTERNAL_HOST_ASSUMPTION,
    pod_responds,
    reaches,
    resolve_address,
    resolves_dns,
    service_at,
)
from gxsim.monitoring.scrape.replicas import workload_pods
from gxsim.monitoring.scrape.scraped import ScrapedReplica
from gxsim.monitoring.scrape.targets import list_targets, listed_for_pod, resolve_target
from gxsim.util.units import listed

HTTPS, CUSTOM_PORT_INTEGRATIONS = 443, ("webhook", "email")  # All other integrations call a public HTTPS API.


class NotificationDependency(NamedTuple):
    """A dependency of a notification, available while *met* is 1.

    *failure* completes the sentence "Alertmanager …" when it is not. *is_unknown* is set if the input cannot decide
    whether it is available. *blocks* are the NetworkPolicy denials that affect it.
    """

    met: Signal
    failure: str
    is_unknown: bool = False
    blocks: tuple[PolicyBlock, ...] = ()

    def explain_failure(self, run: MonitoredRun, time_s: float) -> str:
        """Return the clause that names the denying NetworkPolicy at *time_s*, or else the general *failure* clause."""
        return explain_block(run, self.blocks, time_s) or self.failure


def post_connectivity(run: MonitoredRun, alertmanager: Alertmanager, scraped: ScrapedReplica) -> dict[int, Signal]:
    """Map each pod row of *alertmanager* to a signal that is 1 while the replica *scraped* can post to it.

    The key is ``NONE`` if the input lacks the pods.
    """
    signals = defaultdict[int, list[Signal]](list)
    for sender in dict.fromkeys(scraped.pods or (NONE,)):
        for pod, signal in _connectivity_from(run, alertmanager, sender):
            signals[pod].append(signal)
    return {pod: any_of(*signals[pod]) for pod in signals}


def _connectivity_from(run: MonitoredRun, alertmanager: Alertmanager, sender: int) -> Iterator[tuple[int, Signal]]:
    """Yield pod rows of *alertmanager*, each with a signal that is 1 while pod *sender* can post to it."""
    if alertmanager.why_without_alerts:
        return
    pods = workload_pods(run, alertmanager.workload) if alertmanager.workload else [NONE]
    if alertmanager.targets is None:
        yield from ((pod, reaches(run, sender, _api_endpoint(pod))) for pod in pods)
        return
    for listing in list_targets(run, alertmanager.targets):
        for endpoint, answered in resolve_target(run, listing, sender).routes:
            posts = all_of(answered, listed_for_pod(run, sender, listing))
            yield from ((pod, all_of(posts, pod_responds(run, pod))) for pod in pods if endpoint.pod in (pod, NONE))


def blocks_to_alertmanager(run: MonitoredRun, alertmanager: Alertmanager, sender: int) -> Iterator[PolicyBlock]:
    """Yield the NetworkPolicy denials that keep pod *sender* from discovering or posting to *alertmanager*."""
    if alertmanager.targets is None:
        for pod in workload_pods(run, alertmanager.workload):
            yield from blocks_to(run, sender, _api_endpoint(pod))
        return
    for listing in list_targets(run, alertmanager.targets):
        yield from resolve_target(run, listing, sender).blocks
        yield from () if listing.is_static else run.cached(blocks_to_api_server, sender)


def _api_endpoint(pod: int) -> ScrapeEndpoint:
    return ScrapeEndpoint(pod=pod, process=ALERTMANAGER, port=PORTS[ALERTMANAGER][0])


def notification_dependencies(run: MonitoredRun, pod: int, integration: Integration) -> list[NotificationDependency]:
    """Return the dependencies of the Alertmanager in *pod* for notifying through *integration*, most basic first."""
    host = integration.host
    lookups = NotificationDependency(
        resolves_dns(run, pod), "cannot reach cluster DNS", blocks=run.cached(blocks_to_dns, pod)
    )
    destination = resolve_address(run, host, integration.port, from_pod=pod) if host else None
    if destination is None or destination.assumption == EXTERNAL_HOST_ASSUMPTION:
        port = integration.port or (0 if integration.kind in CUSTOM_PORT_INTEGRATIONS else HTTPS)
        external = ScrapeEndpoint(port=port, host=host if is_ip_address(host) else "")
        egress = NotificationDependency(
            reaches(run, pod, external), "cannot reach external hosts", blocks=blocks_to(run, pod, external)
        )
        return [egress] if is_ip_address(host) else [egress, lookups]
    if destination.assumption and not destination.routes:
        failure = f"may not reach the address of its {integration.kind} integration: {destination.assumption}"
        return [NotificationDependency(constant(0.0), failure, is_unknown=True)]
    service = service_at(run, host, "" if pod == NONE else run.state.template_of(pod).namespace)
    target = f"Service {service.key}" if service else "the address"
    failure = f"gets no answer from {target} of its {integration.kind} integration"
    return [NotificationDependency(destination.answered, failure, blocks=destination.blocks)]


def describe_alertmanager(run: MonitoredRun, pod: int) -> str:
    """Describe the Alertmanager in *pod* for a message, such as ``Alertmanager monitoring/alertmanager-main-0``."""
    return "Alertmanager" + (
        "" if pod == NONE else f" {run.state.template_of(pod).namespace}/{run.state.pod_names[pod]}"
    )


def explain_unreachable(run: MonitoredRun, alertmanager: Alertmanager, time_s: float, senders: Iterable[int]) -> str:
    """Return a clause that explains why no pod of *alertmanager* gets alerts from the pods *senders* at *time_s*."""
    if alertmanager.why_without_alerts:
        return alertmanager.why_without_alerts
    blocks = (block for sender in senders for block in blocks_to_alertmanager(run, alertmanager, sender))
    if denial := explain_block(run, blocks, time_s):
        return f"Prometheus {denial}"
    if (workload := alertmanager.workload) is None:
        return "Prometheus is cut off from Alertmanager"
    pods = [pod for pod in workload_pods(run, workload) if run.column("pod_exists", pod).at(time_s)]
    if not pods:
        return f"Alertmanager {workload.namespace}/{workload.name} has no pod"
    return listed([f"{describe_alertmanager(run, pod)} {describe_pod_state(run, pod, time_s)}" for pod in pods])


def describe_pod_state(run: MonitoredRun, pod: int, time_s: float) -> str:
    """Return a clause on why the Alertmanager in *pod* gets no alerts at *time_s*, such as "is Pending"."""
    node = int(run.column("pod_node", pod).at(time_s))
    if node == NONE:
        return "is Pending"
    name = run.state.nodes[node].name
    if run.column("node_down", node).at(time_s):
        if pod_responds(run, pod).at(time_s):
            return f"is on node {name}, which is cut off"
        return f"is on the failed node {name}"
    return "is not discovered or not reached by Prometheus" if pod_responds(run, pod).at(time_s) else "is down"
