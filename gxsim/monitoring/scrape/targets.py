"""Turn discovery results into the relabeled targets of a job, and find the endpoint behind each."""

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import Labels, to_labels
from gxsim.model.prometheus.prometheus import KUBELET, ScrapeConfig
from gxsim.monitoring.base.addresses import node_ip, pod_ip, split_host_port
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.processes import ON_ALL_NODES, PORTS, declared_ports, endpoint_at_port, process_endpoints
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, any_of, step_signal
from gxsim.monitoring.scrape.discovery import ADDRESS, ROLES, DiscoveredTarget, LabelPairs, discover_targets
from gxsim.monitoring.scrape.policy_blocks import blocks_to, blocks_to_api_server
from gxsim.monitoring.scrape.reachability import (
    Destination,
    EndpointRoute,
    find_possible_pods,
    is_api_server_host,
    pod_responds,
    reaches,
    reaches_api_server,
    resolve_address,
)
from gxsim.monitoring.scrape.relabel import FILTER_ACTIONS, apply_relabelings, drops_all
from gxsim.util.grouping import group_by
from gxsim.util.units import duration_s

POD_ROLES = ("pod", "endpoints", "endpointslice")
KNOWN_ROLES = ("static", "process", *ROLES)
PATH, SCHEME, INTERVAL, PROBED = "__metrics_path__", "__scheme__", "__scrape_interval__", "__param_target"
# Of the discovered labels that differ between the pods of one template, apart from their own address.
REPLICA_LABEL_SUFFIXES = ("_pod_name", "_pod_uid", "_node_name", "_host_ip", "_address_target_name")
NODE_PROXY = re.compile(r"/api/v1/nodes/(?:https?:)?([^/:]+)(?::(\d+))?/proxy(/.*)")  # Proxy paths of the API server.
OTHER_PROXY = re.compile(r"/api/v1/namespaces/([^/]+)/(pods|services)/(?:https?:)?([^/:]+)(?::(\d+))?/proxy(/.*)")


class ScrapeRequest(NamedTuple):
    """A target after relabeling: the *labels* of its series and the URL that is scraped.

    *probed* is the ``target`` parameter. *interval* is ``__scrape_interval__`` if relabeling set it.
    """

    labels: Labels
    address: str
    scheme: str
    path: str
    probed: str
    interval: str


class TargetListing(NamedTuple):
    """A target that exists while *listed* is 1. *origins* are the discovered targets that were relabeled into it."""

    request: ScrapeRequest
    listed: Signal
    origins: tuple[DiscoveredTarget, ...]
    is_static: bool


def list_targets(run: MonitoredRun, job: ScrapeConfig) -> list[TargetListing]:
    """Return the targets of *job* according to the API server. Entries that are equal after relabeling are merged."""
    return run.cached(_list_targets, job)


def listed_for_pod(run: MonitoredRun, pod: int, listing: TargetListing) -> Signal:
    """Return a signal that is 1 while the Prometheus in *pod* knows the target *listing*.

    While the API server is unreachable, Prometheus keeps its last targets. If it restarts meanwhile, it has none.
    """
    watches = reaches_api_server(run, pod)
    if listing.is_static or (len(watches.values) == 1 and watches.values[0]):
        return listing.listed
    times_s, is_current = run.cached(_discovery_freshness, pod)
    all_s = np.union1d(times_s, listing.listed.times_s)
    moment = np.searchsorted(times_s, all_s, side="right") - 1
    is_watching = watches.at(all_s) > 0
    last = np.maximum.accumulate(np.where(is_current[moment], np.arange(len(all_s)), 0))
    return step_signal(all_s, (is_watching & (listing.listed.at(all_s) > 0))[last])


def resolve_target(run: MonitoredRun, listing: TargetListing, from_pod: int) -> Destination:
    """Resolve *listing* to the endpoints that the Prometheus in *from_pod* scrapes, with path and probe target."""
    request = listing.request
    host, port = split_host_port(request.address)
    if request.path.startswith("/api/v1/") and "/proxy/" in request.path and is_api_server_host(run, host):
        return _resolve_proxied(run, request, from_pod)._replace(blocks=run.cached(blocks_to_api_server, from_pod))
    discovered_endpoints = dict(
        filter(None, (_discovered_endpoint(run, origin, request) for origin in listing.origins))
    )
    if discovered_endpoints:
        routes = tuple(EndpointRoute(endpoint, reaches(run, from_pod, endpoint)) for endpoint in discovered_endpoints)
        assumption = next(filter(None, discovered_endpoints.values()), "")
        blocks = tuple(block for endpoint in discovered_endpoints for block in blocks_to(run, from_pod, endpoint))
        destination = Destination(assumption=assumption) if assumption else Destination(routes, blocks=blocks)
    else:
        destination = resolve_address(run, host, port or _default_port(request), from_pod=from_pod)
    return _with_request(destination, request.path, request.probed, ALWAYS)


def may_lead_to_pods(run: MonitoredRun, listing: TargetListing, from_pod: int, pods: set[int]) -> bool:
    """Return False if ``resolve_target`` would find none of *pods* behind *listing*. This is much cheaper."""
    if any((origin.endpoint or origin).pod in pods for origin in listing.origins):
        return True
    host, _ = split_host_port(listing.request.address)
    if is_api_server_host(run, host):  # it proxies to any pod
        return True
    return not pods.isdisjoint(find_possible_pods(run, host, from_pod))


@lru_cache(maxsize=2**10)
def tells_replicas_apart(job: ScrapeConfig) -> bool:
    """Return False if neither the name nor the node of a pod decides whether and where *job* scrapes it."""
    discoveries = [discovery for discovery in job.discoveries if discovery.role in POD_ROLES]
    if any(discovery.with_node for discovery in discoveries):
        return True
    selectors = (rule for discovery in discoveries for rule in discovery.selectors)
    derived = set[str]()  # the labels that hold such a name
    for rule in (*selectors, *job.relabelings) if discoveries else ():
        if any(name in derived or name.endswith(REPLICA_LABEL_SUFFIXES) for name in rule.source_labels):
            if rule.action in FILTER_ACTIONS or rule.target_label in (ADDRESS, PATH, PROBED):
                return True
            derived.add(rule.target_label)
    return False


def scrape_interval_s(job: ScrapeConfig, request: ScrapeRequest) -> float:
    """Return the scrape interval of *job*, unless relabeling set a valid one in *request*."""
    try:
        return duration_s(request.interval) if request.interval else job.interval_s
    except ValueError:
        return job.interval_s


def _discovery_freshness(run: MonitoredRun, pod: int) -> tuple[np.ndarray, np.ndarray]:
    """Return change times in seconds, and whether the target list of the Prometheus in *pod* is current from each on.

    The list counts as current while Prometheus watches the API server or is not running. Otherwise it is stale.
    """
    watches, is_running = reaches_api_server(run, pod), pod_responds(run, pod)
    times_s = np.union1d(watches.times_s, is_running.times_s)
    return times_s, (watches.at(times_s) > 0) | (is_running.at(times_s) == 0)


def _list_targets(run: MonitoredRun, job: ScrapeConfig) -> list[TargetListing]:
    entries: dict[tuple[ScrapeRequest, bool], list[DiscoveredTarget]] = {}
    for request, origin, is_static in _relabel_targets(run, job):
        entries.setdefault((request, is_static), []).append(origin)
    return [
        TargetListing(request, any_of(*(origin.listed for origin in origins)), tuple(origins), is_static)
        for (request, is_static), origins in entries.items()
    ]


def _relabel_targets(run: MonitoredRun, job: ScrapeConfig) -> Iterator[tuple[ScrapeRequest, DiscoveredTarget, bool]]:
    """Yield the request, discovered target and is-static flag of each target that survives relabeling."""
    for discovery in (candidate for candidate in job.discoveries if candidate.role in KNOWN_ROLES):
        for group in discover_targets(run, discovery):
            if group.complete_prefixes and _drops_group(job, group.labels, group.complete_prefixes):
                continue
            for origin in group.targets():
                if origin.listed.is_never or (run.focus and _is_out_of_focus(run, origin)):
                    continue
                if discovery.selectors and not apply_relabelings(
                    dict((*group.labels, *origin.labels)), discovery.selectors
                ):
                    continue
                if request := _build_request(job, group.labels, origin.labels):
                    yield request, origin, discovery.role == "static"


def _is_out_of_focus(run: MonitoredRun, origin: DiscoveredTarget) -> bool:
    """Return True if *origin* is a per-node process, such as a kubelet, on a node that gets no series."""
    if endpoint := origin.endpoint:
        return endpoint.process in ON_ALL_NODES and not run.is_node_in_focus(endpoint.node)
    pods, addresses = run.cached(_out_of_focus)
    if origin.pod != NONE:
        return origin.pod in pods
    host, port = split_host_port(dict(origin.labels)[ADDRESS])
    return host in addresses and any(port in PORTS[process] for process in ON_ALL_NODES)


def _out_of_focus(run: MonitoredRun) -> tuple[set[int], set[str]]:
    """Return the pod rows and node IPs of the per-node processes on the nodes that get no series."""
    endpoints = [
        endpoint
        for process in ON_ALL_NODES
        for endpoint in process_endpoints(run, process)
        if not run.is_node_in_focus(endpoint.node)
    ]
    return {endpoint.pod for endpoint in endpoints}, {node_ip(run, endpoint.node) for endpoint in endpoints}


@lru_cache(maxsize=2**17)
def _drops_group(job: ScrapeConfig, labels: LabelPairs, known: tuple[str, ...]) -> bool:
    """Return True if the relabelings of *job* drop every target of a group with the shared *labels*.

    *known* holds the label name prefixes for which *labels* is complete, so that no target adds such a label.
    """
    return drops_all(dict(labels), known, job.relabelings)


@lru_cache(maxsize=2**16)
def _build_request(job: ScrapeConfig, group_labels: LabelPairs, target_labels: LabelPairs) -> ScrapeRequest | None:
    """Relabel one discovered target, or return None if it is dropped.

    Source: PopulateLabels in prometheus scrape/target.go.
    """
    defaults = {"job": job.job_name, PATH: job.metrics_path, SCHEME: job.scheme}
    defaults |= {f"__param_{name}": value for name, value in job.params.items()}
    labels = apply_relabelings(
        defaults | {name: value for name, value in (*group_labels, *target_labels) if value}, job.relabelings
    )
    if labels is None or ADDRESS not in labels or "/" in labels[ADDRESS]:
        return None
    public = {"instance": labels[ADDRESS]} | {name: value for name, value in labels.items() if name[:2] != "__"}
    scheme, path, probed, interval = (labels.get(name, "") for name in (SCHEME, PATH, PROBED, INTERVAL))
    return ScrapeRequest(to_labels(public), labels[ADDRESS], scheme, f"/{path.lstrip('/')}", probed, interval)


def _default_port(request: ScrapeRequest) -> int:
    return 443 if request.scheme == "https" else 80


def _discovered_endpoint(
    run: MonitoredRun, origin: DiscoveredTarget, request: ScrapeRequest
) -> tuple[ScrapeEndpoint, str] | None:
    """Return the endpoint that discovery found and the reason why it does not answer ("" if it does).

    Return None if relabeling redirected *request* to another address.
    """
    if origin.endpoint is not None:
        return (origin.endpoint, "") if request.address == dict(origin.labels)[ADDRESS] else None
    host, port = split_host_port(request.address)
    if origin.pod == NONE or host != pod_ip(run, origin.pod):
        return None
    template, default_port = run.state.template_of(origin.pod), _default_port(request)
    declared = {declared_port.number for declared_port in declared_ports(template)}
    if template.host_network and port and port not in declared:
        on_host = resolve_address(run, host, port, from_pod=NONE)
        if not on_host.assumption and on_host.routes:
            return None
    is_open = port or default_port in declared
    assumption = (
        "" if is_open else f"it has no port, and its pod does not declare {default_port}, so it is assumed to be down"
    )
    return endpoint_at_port(run, origin.pod, port or default_port), assumption


def _resolve_proxied(run: MonitoredRun, request: ScrapeRequest, from_pod: int) -> Destination:
    """Resolve a *request* that the API server proxies to a node, pod or Service."""
    is_proxied = all_of(pod_responds(run, from_pod), reaches_api_server(run, from_pod))
    if (match := NODE_PROXY.fullmatch(request.path)) and match[1] in run.state.node_index:
        return _with_request(
            resolve_address(run, match[1], int(match[2] or PORTS[KUBELET][0]), from_pod=NONE), match[3], "", is_proxied
        )
    if match := OTHER_PROXY.fullmatch(request.path):
        namespace, resource, name, port, path = match.groups()
        if resource == "services":
            destination = resolve_address(run, f"{name}.{namespace}.svc", int(port or 80), from_pod=NONE)
        else:
            endpoints = [
                endpoint_at_port(run, pod, int(port or 80))
                for pod in run.cached(_pods_by_name).get((namespace, name), ())
            ]
            destination = Destination(
                tuple(EndpointRoute(endpoint, reaches(run, NONE, endpoint)) for endpoint in endpoints)
            )
        return _with_request(destination, path, request.probed, is_proxied)
    assumption = f"the backend of {request.path} is unknown; it is assumed to be up while the API server is"
    return Destination((EndpointRoute(ScrapeEndpoint(), is_proxied),), assumption)


def _pods_by_name(run: MonitoredRun) -> Mapping[tuple[str, str], list[int]]:
    names = run.state.pod_names
    return group_by(range(len(names)), lambda pod: (run.state.template_of(pod).namespace, names[pod]))


def _with_request(destination: Destination, path: str, probed: str, condition: Signal) -> Destination:
    """Set *path* and the probe target on each route of *destination*, and limit it to when *condition* is 1."""
    routes = (
        EndpointRoute(endpoint._replace(path=path, target=probed), all_of(answered, condition))
        for endpoint, answered in destination.routes
    )
    return destination._replace(routes=tuple(routes))
