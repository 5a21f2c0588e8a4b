"""Measures of request routing: node regions, DNS answers, edge rate limits, NodePorts and load balancing."""

import math

from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, is_assumed, not_measured
from gxsim.commands.studies.audit.measures.latency import baseline_health, format_ms, look_up, simulate_baseline
from gxsim.commands.studies.audit.quantities import NUMBER, RATE, TEXT
from gxsim.commands.studies.audit.source_lines import entry_lines, object_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.spec.model import Network
from gxsim.simulation.dependencies.entry_nodes import has_dns_failover
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.traffic.topology.endpoints import service_endpoints

REGION = Network.__dataclass_fields__["region_label"].default
BALANCING = {"random": "random, iptables", "roundRobin": "round robin, IPVS"}  # by ``Station.balancing``
MEASURES = MeasureTopic()


@MEASURES.declare("node_region(NODE)", TEXT, "The region label of a node")
def _measure_node_region(subject: AuditSubject, name: str) -> Measurement:
    """Measure the region label of the node *name*."""
    network = subject.case.model.network
    label = network.region_label if network else str(REGION)
    region = look_up(name, {node.name: node for node in subject.case.cluster.nodes}, "node").labels.get(label)
    if region is None:
        return not_measured(f"{name} has no label {label}.", lacking="the node's region")
    lines = object_lines(subject, "Node", [name], "metadata", "labels", label)
    return Measurement(value=region, evidence=f"{name} has the label {label}={region}.", read_from=lines)


@MEASURES.declare("entry_node(USERS)", TEXT, "The node whose address DNS gives a population, or `any`")
def _measure_entry_node(subject: AuditSubject, name: str) -> Measurement:
    """Measure the node that DNS gives the population *name*, or ``any`` behind a load balancer."""
    model = subject.case.model
    if not model.populations:
        return not_measured("No Model says where users are.", lacking="the DNS answers (populations in a Model)")
    node = look_up(name, {population.name: population for population in model.populations}, "population").edge
    lines = entry_lines(subject, "populations", "edge", name=name)
    if not node:
        return Measurement(
            value="any", evidence=f"In the Model, a load balancer spreads {name} over all nodes.", read_from=lines
        )
    fails_over = (model.dns is not None and has_dns_failover(model.dns)) or any(
        edge.health_check and node in edge.nodes for edge in model.edges
    )
    on_failure = "they fail over to another node" if fails_over else "there is no failover"
    return Measurement(
        value=node, evidence=f"In the Model, DNS sends the users {name} to {node}; {on_failure}.", read_from=lines
    )


@MEASURES.declare("edge_rate_limit(EDGE)", RATE, "Request rate that an edge allows per address")
def _measure_edge_rate_limit(subject: AuditSubject, name: str) -> Measurement:
    """Measure the requests per second that the edge *name* allows from one address."""
    if not subject.case.model.edges:
        return not_measured("No Model has a proxy in front of the cluster.", lacking="the proxy (edges of a Model)")
    edge = look_up(name, {edge.name: edge for edge in subject.case.model.edges}, "edge")
    lines = entry_lines(subject, "edges", "rateLimit", name=name)
    if edge.rate_limit is None:
        return Measurement(value=math.inf, evidence=f"The Model's edge {name} has no rate limit.", read_from=lines)
    burst = f"no burst: a request within {format_ms(1 / edge.rate_limit)} of the last is rejected"
    burst = f"a burst of {edge.burst}" if edge.burst else burst
    evidence = f"The Model's edge {name} allows {edge.rate_limit:g}/s per address, with {burst}."
    return Measurement(value=edge.rate_limit, evidence=evidence, read_from=lines)


@MEASURES.declare("route_port(PATH)", NUMBER, "NodePort of the first Service of a request path; 0: none")
def _measure_node_port(subject: AuditSubject, name: str) -> Measurement:
    """Measure the NodePort of the first Service on the request path *name*, or 0 if it has none."""
    model, health = subject.case.model, subject.cached(baseline_health)
    if not model.paths:
        return not_measured("No Model has request paths.", lacking="the routes of the proxy (paths of a Model)")
    steps, services = look_up(name, {path.name: path for path in model.paths}, "path").steps, health.intrinsic.services
    service = next((services[step] for step in steps if step in services), None)
    if service is None:
        return not_measured(f"The path {name} leads to no Service of the input.", lacking="the Service of the path")
    ports = [*SourceLocations(subject.case).node_ports(service.namespace, service.name).values()]
    lines = (
        *entry_lines(subject, "paths", "steps", name=name),
        *object_lines(subject, "Service", [service.key], "spec", "ports"),
    )
    if not ports and service.type not in EXPOSED:
        return Measurement(
            value=0, evidence=f"The path {name} leads to {service.key}, which has no NodePort.", read_from=lines
        )
    if len(ports) != 1:
        return not_measured(f"{service.key} specifies {len(ports)} NodePorts.", lacking="which port the proxy calls")
    leads = f"The path {name} leads to {service.name}, whose NodePort is {ports[0]}"
    if service_endpoints(subject.cached(simulate_baseline).timeline, service).count[0] or service.outside_endpoints:
        return Measurement(value=ports[0], evidence=f"{leads}.", read_from=lines)
    return Measurement(
        value=ports[0],
        evidence=f"{leads}; it has no ready pod, so every request fails.",
        depends_on=f"a workload behind {service.name}",
        read_from=lines,
    )


@MEASURES.declare(
    "balancing(SERVICE)",
    TEXT,
    "Load balancing of a Service: `random, iptables`, `round robin, IPVS`, `by client address`, or the policy "
    "of an upstream",
)
def _measure_balancing(subject: AuditSubject, name: str) -> Measurement:
    """Measure how connections to the Service *name* are assigned to its pods."""
    service = look_up(name, subject.cached(baseline_health).intrinsic.services, "Service")
    station = subject.case.model.find_station(name)
    lines = (
        *object_lines(subject, "Service", [name], "spec", "sessionAffinity"),
        *(entry_lines(subject, "stations", "balancing", step=station.step) if station else ()),
    )
    if station and station.upstream:
        evidence = f"In the Model, the callers of {name} choose a pod themselves, as an nginx upstream does."
        depends_on = "the assumed upstream" if is_assumed(station.upstream.source) else ""
        return Measurement(value=station.upstream.policy, evidence=evidence, depends_on=depends_on, read_from=lines)
    if service.headless:
        return not_measured(
            f"{name} is headless, so kube-proxy does not balance it.", lacking="how its callers choose a pod"
        )
    if service.session_affinity == "ClientIP":
        return Measurement(
            value="by client address", evidence=f"{name} has sessionAffinity: ClientIP.", read_from=lines
        )
    return Measurement(
        value=BALANCING[station.balancing if station else "random"],
        evidence="kube-proxy's iptables rules pick a random pod per connection; only IPVS uses round robin.",
        depends_on="" if station else "the mode of kube-proxy (balancing of a station in a Model)",
        read_from=lines,
    )
