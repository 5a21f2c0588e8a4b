"""The targets of a job: what discovery lists, after relabeling, and where a request to each arrives."""

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import Labels, labels_of
from gxsim.model.prometheus.prometheus import KUBELET, ScrapeConfig
from gxsim.monitoring.base.addresses import host_and_port, node_ip, pod_ip, template_of
from gxsim.monitoring.base.exporter import NONE, Endpoint
from gxsim.monitoring.base.processes import ON_ALL_NODES, PORTS, endpoint_of, endpoints_of, ports_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, any_of, steps
from gxsim.monitoring.scrape.discovery import ADDRESS, ROLES, Discovered, Pairs, discovered
from gxsim.monitoring.scrape.policy_blocks import blocks_to, blocks_to_api_server
from gxsim.monitoring.scrape.reachability import (
    Destination,
    Route,
    addressed,
    names_api_server,
    reaches,
    reaches_api_server,
    runs,
)
from gxsim.monitoring.scrape.relabel import drops_all, relabeled
from gxsim.util.units import duration_s

KNOWN_ROLES = ("static", "process", *ROLES)
PATH, SCHEME, INTERVAL, PROBED = "__metrics_path__", "__scheme__", "__scrape_interval__", "__param_target"
NODE_PROXY = re.compile(r"/api/v1/nodes/(?:https?:)?([^/:]+)(?::(\d+))?/proxy(/.*)")  # of the API server
OTHER_PROXY = re.compile(r"/api/v1/namespaces/([^/]+)/(pods|services)/(?:https?:)?([^/:]+)(?::(\d+))?/proxy(/.*)")


class Request(NamedTuple):
    """What relabeling makes of a target: the *labels* of its series, and what is asked where.

    *probed* is the parameter ``target``, and *interval* the label
    ``__scrape_interval__`` where relabeling has set it.
    """

    labels: Labels
    address: str
    scheme: str
    path: str
    probed: str
    interval: str


class Listing(NamedTuple):
    """A target while *listed* is 1; *origins* are the entries of discovery that became it."""

    request: Request
    listed: Signal
    origins: tuple[Discovered, ...]
    is_static: bool


def listings(run: Run, job: ScrapeConfig) -> list[Listing]:
    """The targets of *job* as the API has them; entries that relabeling makes equal are one target."""
    return run.once(_listings, job)


def as_seen_by(run: Run, pod: int, listing: Listing) -> Signal:
    """1 while the Prometheus in *pod* has *listing*: without the API server it keeps its targets, or starts without."""
    watches = reaches_api_server(run, pod)
    if listing.is_static or (len(watches.values) == 1 and watches.values[0]):
        return listing.listed
    times_s, is_current = run.once(_renewals, pod)
    all_s = np.union1d(times_s, listing.listed.times_s)
    moment = np.searchsorted(times_s, all_s, side="right") - 1
    is_watching = watches.at(all_s) > 0
    last = np.maximum.accumulate(np.where(is_current[moment], np.arange(len(all_s)), 0))
    return steps(all_s, (is_watching & (listing.listed.at(all_s) > 0))[last])


def destination_of(run: Run, listing: Listing, from_pod: int) -> Destination:
    """Where the requests of the Prometheus in *from_pod* to *listing* arrive, with their path and parameter."""
    request = listing.request
    host, port = host_and_port(request.address)
    if request.path.startswith("/api/v1/") and "/proxy/" in request.path and names_api_server(run, host):
        return _through_api_server(run, request, from_pod)._replace(blocks=run.once(blocks_to_api_server, from_pod))
    own = dict(filter(None, (_at_origin(run, origin, request) for origin in listing.origins)))
    if own:
        routes = tuple(Route(endpoint, reaches(run, from_pod, endpoint)) for endpoint in own)
        doubt = next(filter(None, own.values()), "")
        blocks = tuple(block for endpoint in own for block in blocks_to(run, from_pod, endpoint))
        destination = Destination(doubt=doubt) if doubt else Destination(routes, blocks=blocks)
    else:
        destination = addressed(run, host, port or _usual_port(request), from_pod=from_pod)
    return _asked(destination, request.path, request.probed, ALWAYS)


def interval_s(job: ScrapeConfig, request: Request) -> float:
    """The time between two scrapes: that of *job*, unless relabeling has set another."""
    try:
        return duration_s(request.interval) if request.interval else job.interval_s
    except ValueError:
        return job.interval_s


def _renewals(run: Run, pod: int) -> tuple[np.ndarray, np.ndarray]:
    """(changes,) times, and whether from each on *pod* has no old list: it watches the API, or has just started."""
    watches, is_running = reaches_api_server(run, pod), runs(run, pod)
    times_s = np.union1d(watches.times_s, is_running.times_s)
    return times_s, (watches.at(times_s) > 0) | (is_running.at(times_s) == 0)


def _listings(run: Run, job: ScrapeConfig) -> list[Listing]:
    entries: dict[tuple[Request, bool], list[Discovered]] = {}
    for request, origin, is_static in _requests(run, job):
        entries.setdefault((request, is_static), []).append(origin)
    return [
        Listing(request, any_of(*(origin.listed for origin in origins)), tuple(origins), is_static)
        for (request, is_static), origins in entries.items()
    ]


def _requests(run: Run, job: ScrapeConfig) -> Iterator[tuple[Request, Discovered, bool]]:
    for discovery in (one for one in job.discoveries if one.role in KNOWN_ROLES):
        for group in discovered(run, discovery):
            for origin in () if group.known and _drops_group(job, group.labels, group.known) else group.targets():
                if origin.listed.is_never or (run.focus and _is_out_of_focus(run, origin)):
                    continue
                if discovery.selectors and not relabeled(dict((*group.labels, *origin.labels)), discovery.selectors):
                    continue
                if request := _request(job, group.labels, origin.labels):
                    yield request, origin, discovery.role == "static"


def _is_out_of_focus(run: Run, origin: Discovered) -> bool:
    """Whether *origin* is a process that every node has, on a node that is not in the Focus."""
    if endpoint := origin.endpoint:
        return endpoint.process in ON_ALL_NODES and not run.shows_node(endpoint.node)
    pods, addresses = run.once(_out_of_focus)
    if origin.pod != NONE:
        return origin.pod in pods
    host, port = host_and_port(dict(origin.labels)[ADDRESS])
    return host in addresses and any(port in PORTS[process] for process in ON_ALL_NODES)


def _out_of_focus(run: Run) -> tuple[set[int], set[str]]:
    """The pods of those processes, and the addresses of their nodes."""
    endpoints = [one for process in ON_ALL_NODES for one in endpoints_of(run, process) if not run.shows_node(one.node)]
    return {one.pod for one in endpoints}, {node_ip(run, one.node) for one in endpoints}


@lru_cache(maxsize=2**17)
def _drops_group(job: ScrapeConfig, labels: Pairs, known: tuple[str, ...]) -> bool:
    return drops_all(dict(labels), known, job.relabelings)


@lru_cache(maxsize=2**16)
def _request(job: ScrapeConfig, of_group: Pairs, own: Pairs) -> Request | None:
    """Source: PopulateLabels in prometheus scrape/target.go."""
    defaults = {"job": job.job_name, PATH: job.metrics_path, SCHEME: job.scheme}
    defaults |= {f"__param_{name}": value for name, value in job.params.items()}
    labels = relabeled(defaults | {name: value for name, value in (*of_group, *own) if value}, job.relabelings)
    if labels is None or ADDRESS not in labels or "/" in labels[ADDRESS]:
        return None
    public = {"instance": labels[ADDRESS]} | {name: value for name, value in labels.items() if name[:2] != "__"}
    scheme, path, probed, interval = (labels.get(name, "") for name in (SCHEME, PATH, PROBED, INTERVAL))
    return Request(labels_of(public), labels[ADDRESS], scheme, f"/{path.lstrip('/')}", probed, interval)


def _usual_port(request: Request) -> int:
    return 443 if request.scheme == "https" else 80


def _at_origin(run: Run, origin: Discovered, request: Request) -> tuple[Endpoint, str] | None:
    """The endpoint that discovery meant, and why it does not answer; None where *request* goes elsewhere."""
    if origin.endpoint is not None:
        return (origin.endpoint, "") if request.address == dict(origin.labels)[ADDRESS] else None
    host, port = host_and_port(request.address)
    if origin.pod == NONE or host != pod_ip(run, origin.pod):
        return None
    template, usual = template_of(run, origin.pod), _usual_port(request)
    declared = {own.number for own in ports_of(template)}
    if template.host_network and port and port not in declared:
        taken = addressed(run, host, port, from_pod=NONE)
        if not taken.doubt and taken.routes:
            return None
    is_open = port or usual in declared
    doubt = "" if is_open else f"it has no port, and its pod does not declare {usual}, so it is assumed to be down"
    return endpoint_of(run, origin.pod, port or usual), doubt


def _through_api_server(run: Run, request: Request, from_pod: int) -> Destination:
    """Where the proxy of the API server passes *request* on to."""
    is_passed = all_of(runs(run, from_pod), reaches_api_server(run, from_pod))
    if (match := NODE_PROXY.fullmatch(request.path)) and match[1] in run.state.node_index:
        return _asked(
            addressed(run, match[1], int(match[2] or PORTS[KUBELET][0]), from_pod=NONE), match[3], "", is_passed
        )
    if match := OTHER_PROXY.fullmatch(request.path):
        namespace, resource, name, port, path = match.groups()
        if resource == "services":
            destination = addressed(run, f"{name}.{namespace}.svc", int(port or 80), from_pod=NONE)
        else:
            endpoints = [endpoint_of(run, pod, int(port or 80)) for pod in run.once(_pods).get((namespace, name), ())]
            destination = Destination(tuple(Route(one, reaches(run, NONE, one)) for one in endpoints))
        return _asked(destination, path, request.probed, is_passed)
    doubt = f"the backend of {request.path} is unknown; it is assumed to be up while the API server is"
    return Destination((Route(Endpoint(), is_passed),), doubt)


def _pods(run: Run) -> Mapping[tuple[str, str], list[int]]:
    pods: dict[tuple[str, str], list[int]] = {}
    for pod, name in enumerate(run.state.pod_names):
        pods.setdefault((template_of(run, pod).namespace, name), []).append(pod)
    return pods


def _asked(destination: Destination, path: str, probed: str, is_passed: Signal) -> Destination:
    routes = (
        Route(endpoint._replace(path=path, target=probed), all_of(answered, is_passed))
        for endpoint, answered in destination.routes
    )
    return destination._replace(routes=tuple(routes))
