"""Find the scrapes and notifications that NetworkPolicies deny during a run.

After a failure, only the scrapes that may involve a new pod are resolved. Most new pods are treated like their
predecessors, but an ``ipBlock`` or a relabeling rule can depend on their node.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator

import numpy as np

from gxsim.kube.state import NO_OWNER, pod_workload_key
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.prometheus.prometheus import API_SERVER, KUBE_STATE_METRICS, MonitoringSetup, Prometheus
from gxsim.monitoring.alertmanager.connectivity import blocks_to_alertmanager, notification_dependencies
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.processes import process_endpoints
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.exporters.exported_databases import DATABASES, blocks_to_database
from gxsim.monitoring.scrape.policy_blocks import PolicyBlock, blocks_to_api_server, blocks_to_dns, clip_to_offered
from gxsim.monitoring.scrape.replicas import workload_pods
from gxsim.monitoring.scrape.targets import (
    TargetListing,
    list_targets,
    may_lead_to_pods,
    resolve_target,
    tells_replicas_apart,
)
from gxsim.simulation.dependencies.policy_denials import DeniedConnection, clip_to_scheduled_pods


def denied_scrapes(run: MonitoredRun, setup: MonitoringSetup) -> Iterator[DeniedConnection]:
    """Yield the denied connections from each Prometheus to its targets and the API server.

    Connections from its exporters to what they read are included.
    """
    return _to_workload_denials(run, (*_scrape_blocks(run, prometheus) for prometheus in setup.prometheuses))


def denied_notifications(run: MonitoredRun, setup: MonitoringSetup) -> Iterator[DeniedConnection]:
    """Yield the denied connections from each Prometheus to its Alertmanagers, and from those to receivers."""
    return _to_workload_denials(run, (*_notification_blocks(run, prometheus) for prometheus in setup.prometheuses))


def may_deny_scrapes_since(run: MonitoredRun, setup: MonitoringSetup, since_s: float) -> bool:
    """Return False if each of the ``denied_scrapes`` is first denied before *since_s*. True is inconclusive.

    Under constant policies, a denial begins when the later of its two pods gets a node. Only the targets that can
    involve such a new pod are therefore resolved.
    """
    if since_s <= 0 or not run.health.denials.is_constant:
        return True
    bindings = run.timeline.changes("pod_node")
    new_pods = set(bindings.rows[(bindings.times_s >= since_s) & (bindings.values >= 0)].tolist())
    if not new_pods:
        return False
    if any(server.pod in new_pods for server in process_endpoints(run, API_SERVER)):
        return True
    exporters = _find_database_exporters(run)
    callers = exporters | {pod for prometheus in setup.prometheuses for pod in workload_pods(run, prometheus.workload)}
    callers |= {endpoint.pod for endpoint in process_endpoints(run, KUBE_STATE_METRICS)} - {NONE}
    reaches_own_node = any(run.state.template_of(pod).host_network for pod in callers)  # despite any policy
    jobs = (job for prometheus in setup.prometheuses for job in prometheus.jobs)
    if not (reaches_own_node or any(map(tells_replicas_apart, jobs))):
        new_pods = _without_known_pods(run, new_pods, callers, since_s)
        if not new_pods:
            return False
    involved = new_pods | exporters  # an old exporter may read a new database pod
    for prometheus in setup.prometheuses:
        for pod in workload_pods(run, prometheus.workload):
            if pod in new_pods or run.cached(blocks_to_dns, pod):
                return True
            for listing in _list_all_targets(run, prometheus):
                blocks = _target_blocks(run, listing, pod) if may_lead_to_pods(run, listing, pod, involved) else ()
                if any(block.caller in new_pods or block.endpoint.pod in new_pods for block in blocks):
                    return True
    return False


def _without_known_pods(run: MonitoredRun, pods: set[int], callers: set[int], since_s: float) -> set[int]:
    """Leave out those *pods* that the policies treat like a replica of theirs that is Ready before *since_s*.

    Only the pods *callers* open connections, so it matters for the others only which ports those can reach.
    """
    policies, get_end, owners = run.health.denials.at(since_s), run.health.denials.get_end, run.state.pod_owner

    def classify(pod: int) -> Hashable:
        end = get_end(pod)
        open_ports = (policies.open_ports(get_end(caller), end) for caller in callers)
        treatment = policies.classify(end) if pod in callers else tuple(open_ports)
        return owners.item(pod), end.labels, treatment  # a label tells revisions apart

    is_ready = run.timeline.at("pod_ready", float(np.nextafter(since_s, 0.0))) > 0
    is_replica = np.isin(owners, owners[list(pods)]) & (owners != NO_OWNER)
    known = set(map(classify, np.flatnonzero(is_ready & is_replica).tolist()))
    return {pod for pod in pods if _listens_on_node(run.state.template_of(pod)) or classify(pod) not in known}


def _listens_on_node(template: PodTemplate) -> bool:
    return template.host_network or bool(template.host_ports)


def _find_database_exporters(run: MonitoredRun) -> set[int]:
    """Return the rows of the pods in which a container exports the metrics of a database."""
    pods_by_image = defaultdict[str, list[int]](list)
    for pod in range(len(run.state.pod_names)):
        template = run.state.template_of(pod)
        for container in (*template.containers, *template.init_containers):
            pods_by_image[container.image].append(pod)
    exporters = set[int]()
    for image, pods in pods_by_image.items():
        endpoint = ScrapeEndpoint(pod=pods[0], image=image)
        if any(engine.is_exported_at(endpoint) for engine in DATABASES):
            exporters.update(pods)
    return exporters


def _list_all_targets(run: MonitoredRun, prometheus: Prometheus) -> Iterator[TargetListing]:
    for job in prometheus.jobs:
        yield from list_targets(run, job)


def _scrape_blocks(run: MonitoredRun, prometheus: Prometheus) -> Iterator[PolicyBlock]:
    """Yield the NetworkPolicy denials that affect the discovery, scrapes and exporters of *prometheus*."""
    for pod in workload_pods(run, prometheus.workload):
        for listing in _list_all_targets(run, prometheus):
            yield from _target_blocks(run, listing, pod)


def _target_blocks(run: MonitoredRun, listing: TargetListing, pod: int) -> Iterator[PolicyBlock]:
    """Yield the NetworkPolicy denials that affect one target of the Prometheus in *pod*."""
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
                *run.cached(notification_dependencies, pod, integration)
                for receiver in receivers
                for integration in receiver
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
