"""Measures of network, call and request latency in the baseline.

Most latencies rest on assumed inputs. Each therefore also has a lower bound from the speed of light in fiber, which
can contradict a claim whatever those inputs are.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import replace
from itertools import combinations

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, simulate_failures
from gxsim.analysis.questions.scenario.request_model import complete_request_model
from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, Range, is_assumed, not_measured
from gxsim.commands.studies.audit.quantities import DURATION, format_number
from gxsim.commands.studies.audit.source_lines import entry_lines, model_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.model.spec.call_tree import Call
from gxsim.model.spec.model import Model, Network
from gxsim.model.spec.request_paths import Station
from gxsim.simulation.dependencies.delays import node_delays
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.results.tables import ALL, path_table
from gxsim.traffic.run import run_traffic
from gxsim.traffic.topology.endpoints import service_endpoints
from gxsim.util.rng import Streams
from gxsim.util.units import listed

REQUESTS_PER_RUN = 30_000  # per run; chosen to give a mean within a few percent
SAMPLED_BOUND_FACTOR = 0.9  # fraction of a sampled minimum that counts as a bound; chosen as several standard errors
INSTANT_S = 1e-9
MEAN, P99 = "mean", "p99"
NO_NETWORK = "the delays between nodes (network of a Model)"
WITHOUT_NETWORK = not_measured("No Model gives the locations of the nodes or their delays.", lacking=NO_NETWORK)

BASELINE_S = 600.0  # chosen: long enough for quantiles at a few writes per second
CABLES = "the length of the cables"
MEASURES = MeasureTopic()


def look_up[T](name: str, known: Mapping[str, T], kind: str) -> T:
    """Look up *name* in *known*. Raises ValueError that calls it a *kind* and suggests the nearest name."""
    if name not in known:
        raise ValueError(f"there is no {kind} {name!r}; {suggest_name(name, known)}")
    return known[name]


def format_ms(time_s: float) -> str:
    """Format a time in milliseconds, such as ``149.1 ms``."""
    return f"{format_number(1000 * time_s)} ms"


def lower_bound_range(least_s: float, value_s: float | None) -> Range | None:
    """Return the range (*least_s*, inf), or None if the Model's own *value_s* is below *least_s*."""
    return (least_s, math.inf) if value_s is None or least_s <= value_s else None


def simulate_baseline(subject: AuditSubject) -> CompletedRun:
    """Simulate the cluster for ``BASELINE_S`` without the faults of its Scenario. Call it through ``cached``."""
    with subject.case.located():
        return next(simulate_failures(subject.case, (), [RunSpec(faults=(), horizon_s=BASELINE_S)], every_job=True))


def describe_assumed_delays(network: Network) -> str:
    """Describe what is assumed about the delays between nodes. Return "" if the Model has values for all."""
    links = network.links if network.delays == "links" else ()
    linked = {frozenset(link.between) for link in links}
    if any(frozenset((first.name, second.name)) not in linked for first, second in combinations(network.regions, 2)):
        return CABLES
    return "the assumed delays" if is_assumed(network.source, *(link.source for link in links)) else ""


def with_minimum_delays(network: Network) -> Network:
    """Return *network* with the lowest possible delays: fiber along the great circle, and none within a region."""
    return replace(network, delays="distance", route_factor=1.0, same_node_delay_s=0.0, same_region_delay_s=0.0)


# ---- between nodes --------------------------------------------------------------------------------------------------


@MEASURES.declare("delay_within_node", DURATION, "One-way delay between two pods of one node")
def _measure_delay_within_node(subject: AuditSubject) -> Measurement:
    """Measure the one-way delay between two pods on one node."""
    if (network := subject.case.model.network) is None:
        return WITHOUT_NETWORK
    return Measurement(
        value=network.same_node_delay_s,
        evidence=f"The Model sets a one-way delay of {format_ms(network.same_node_delay_s)} within a node.",
        depends_on="network.sameNodeDelay of the Model, which is assumed" if is_assumed(network.source) else "",
        read_from=model_lines(subject, "network", "sameNodeDelay"),
    )


@MEASURES.declare("delay_between_nodes", DURATION, "One-way delay between the two nodes that are farthest apart")
def _measure_delay_between_nodes(subject: AuditSubject) -> Measurement:
    """Measure the one-way delay between the two nodes that are farthest apart."""
    network, nodes = subject.case.model.network, list(subject.case.cluster.nodes)
    if network is None:
        return WITHOUT_NETWORK
    if len(nodes) < 2:
        return not_measured("The input has fewer than two nodes.", lacking="a second node")
    delays_s = np.where(np.eye(len(nodes), dtype=bool), -1.0, node_delays(network, nodes))
    source, target = np.unravel_index(delays_s.argmax(), delays_s.shape)
    value_s, least_s = (
        float(delays_s[source, target]),
        float(node_delays(with_minimum_delays(network), nodes)[source, target]),
    )
    light = f"; the speed-of-light minimum is {format_ms(least_s)}" if least_s > 0 else ""
    return Measurement(
        value=value_s,
        evidence=f"One way from {nodes[source].name} to {nodes[target].name} takes {format_ms(value_s)}{light}.",
        depends_on=describe_assumed_delays(network),
        bounds=lower_bound_range(least_s, value_s),
        read_from=model_lines(subject, "network"),
    )


# ---- calls ----------------------------------------------------------------------------------------------------------


def baseline_health(subject: AuditSubject) -> Health:
    """Return the health of the baseline run. Call it through ``cached``."""
    return Health(subject.cached(simulate_baseline).timeline, subject.case.model)


def _calls_by_node_pair(subject: AuditSubject, caller: str, service: str) -> Mapping[tuple[int, int], float]:
    """Return the relative call volume from *caller* to *service*, by (source node, target node).

    Every pod calls equally often, and spreads its calls evenly over the endpoints that kube-proxy offers it.
    """
    health = subject.cached(baseline_health)
    callers = {key: service_vertex(key) for key in health.intrinsic.services} | {
        vertex.key: vertex for vertex in health.graph.workloads
    }
    pods = health.intrinsic.pods(look_up(caller, callers, "workload or Service"))
    endpoints = service_endpoints(health.timeline, look_up(service, health.intrinsic.services, "Service"))
    is_serving = health.timeline.at("pod_serving", 0.0)[pods] > 0
    calls = defaultdict[tuple[int, int], float](float)
    for node, count in Counter(health.timeline.at("pod_node", 0.0)[pods][is_serving].tolist()).items():
        targets = endpoints.seen_from(node).target[0]
        hosts = endpoints.replicas.node[targets[targets >= 0]].tolist()
        for host in hosts:
            calls[node, host] += count / len(hosts)
    return calls


@MEASURES.declare(
    "call_latency(CALLER, SERVICE, [STATISTIC])",
    DURATION,
    "Round trip (`mean` or `p99`) from a workload's pods to a Service's pods as placed, plus the mean service time",
)
def _measure_call_latency(subject: AuditSubject, caller: str, service: str, statistic: str = MEAN) -> Measurement:
    """Measure the mean or p99 round trip from the pods of *caller* to *service*, plus its mean service time."""
    look_up(statistic, dict.fromkeys((MEAN, P99)), "statistic")
    calls, model = _calls_by_node_pair(subject, caller, service), subject.case.model
    if model.network is None:
        return WITHOUT_NETWORK
    if not calls:
        return not_measured(f"No pod of {caller} reaches a ready pod of {service}.", lacking="ready pods at both ends")
    nodes, ends, shares = (
        subject.cached(simulate_baseline).state.nodes,
        tuple(np.transpose([*calls])),
        np.array([*calls.values()]),
    )

    def round_trip_s(delays_s: NDArray) -> float:
        if statistic == MEAN:
            return float(np.average(2 * delays_s, weights=shares))
        return float(np.quantile(2 * delays_s, 0.99, weights=shares, method="inverted_cdf"))

    light_s, station = node_delays(with_minimum_delays(model.network), nodes)[ends], model.find_station(service)
    service_s = station.service_time_s if station and not station.assumed else 0.0
    value_s, least_s = round_trip_s(node_delays(model.network, nodes)[ends]) + service_s, round_trip_s(light_s)
    evidence = f"All calls stay in their region; the Model has {format_ms(service_s)} of service time and no queueing."
    if least_s:
        evidence = (
            f"{shares[light_s > 0].sum() / shares.sum():.0%} of the calls from {_without_namespace(caller)} "
            f"to {_without_namespace(service)} leave their region; "
            f"the speed-of-light round trip is {format_ms(least_s)} ({statistic})."
        )
    station_lines = entry_lines(subject, "stations", "serviceTime", step=station.step) if station else ()
    open_inputs = filter(
        None, (describe_assumed_delays(model.network), f"the service time of {_without_namespace(service)}")
    )
    return Measurement(
        value=value_s,
        evidence=evidence,
        depends_on=listed([*open_inputs]),
        bounds=lower_bound_range(least_s, value_s),
        read_from=(*model_lines(subject, "network"), *station_lines),
    )


def _without_namespace(key: str) -> str:
    return key.rpartition("/")[2]


# ---- requests -------------------------------------------------------------------------------------------------------


_REQUEST_SECTIONS = ("network", "populations", "paths", "stations")


def _with_requests(subject: AuditSubject) -> Case:
    """Return the Case with its request paths, derived if the Model has none. Raises ScenarioError."""
    case = complete_request_model(subject.case)
    case.check_names("traffic")
    return case


def _with_minimum_latency(model: Model) -> Model:
    """Return *model* with minimum delays, instant steps, and equal request rates on all paths and from all users."""
    assert model.network is not None
    paths = [path for path in model.paths if path.share > 0]
    stations = [
        Station(
            step=station.step,
            service_time_s=INSTANT_S,
            cpu_time_s=INSTANT_S,
            hit_ratio=station.hit_ratio,
            passed_over=station.passed_over,
            upstream=station.upstream,
            source=station.source,
        )
        for station in model.stations
    ]
    rate = REQUESTS_PER_RUN / BASELINE_S / len(model.populations)
    return replace(
        model,
        network=with_minimum_delays(model.network),
        edges=tuple(replace(edge, rate_limit=None) for edge in model.edges),
        stations=tuple(stations),
        paths=tuple(
            replace(path, share=1 / len(paths), rate_limits=(), tree=path.tree and _without_times(path.tree))
            for path in paths
        ),
        populations=tuple(
            replace(population, rate=rate, users=0, think_s=0.0, profile=(), bursts=(), trace=None, retries=None)
            for population in model.populations
        ),
    )


def _without_times(call: Call) -> Call:
    calls, parallel = tuple(map(_without_times, call.calls)), tuple(map(_without_times, call.parallel))
    return replace(call, service_time_s=None, cpu_time_s=None, calls=calls, parallel=parallel)


def _mean_latencies(subject: AuditSubject, is_fastest: bool) -> dict[tuple[str, str], float]:
    """Simulate baseline traffic, and return the mean latency by (path, population).

    With *is_fastest*, use the minimum latency that physics allows.
    """
    case, timeline = subject.cached(_with_requests), subject.cached(simulate_baseline).timeline
    model = _with_minimum_latency(case.model) if is_fastest else case.model
    rate = sum(population.rate + population.users / (population.think_s or 1.0) for population in model.populations)
    until_s = min(BASELINE_S, REQUESTS_PER_RUN / rate) if rate else BASELINE_S
    with case.located():
        streams = Streams(case.scenario.seed)
        traffic = run_traffic(model, timeline, streams, clock_s=case.scenario.clock_s, until_s=until_s)
    rows = path_table(traffic).records()
    return {(row.path, row.population): row.mean_s for row in reversed(rows) if row.mean_s is not None}


@MEASURES.declare(
    "request_latency([USERS], [PATH])",
    DURATION,
    "Mean request latency without any failure; USERS and PATH default to `all`",
)
def _measure_request_latency(subject: AuditSubject, users: str = ALL, path: str = ALL) -> Measurement:
    """Measure the mean baseline latency of the requests of the population *users* on *path*."""
    if (network := subject.case.model.network) is None:
        return WITHOUT_NETWORK
    model = subject.cached(_with_requests).model
    look_up(users, dict.fromkeys((ALL, *(population.name for population in model.populations))), "population")
    look_up(path, dict.fromkeys((ALL, *(model_path.name for model_path in model.paths))), "path")
    users = model.populations[0].name if len(model.populations) == 1 else users
    value_s = subject.cached(_mean_latencies, False).get((path, users))
    if value_s is None:
        return not_measured("No such request succeeds in a run without faults.", lacking="requests that succeed")
    fastest = subject.cached(_mean_latencies, True)
    least_s = min(
        (
            mean_s
            for (path_name, population_name), mean_s in fastest.items()
            if users in (ALL, population_name) and path in (ALL, path_name)
        ),
        default=0,
    )
    steps = (step for model_path in model.paths if model_path.share for step in model_path.steps)
    stations = [station for step in steps if (station := model.find_station(step))]
    request_sources = [population.source for population in model.populations]
    request_sources += [model_path.source for model_path in model.paths]
    open_inputs = {
        "the service times": any(station.assumed or is_assumed(station.source) for station in stations),
        "the requests": is_assumed(*request_sources),
        describe_assumed_delays(network): bool(describe_assumed_delays(network)),
    }
    return Measurement(
        value=None if any(station.assumed for station in stations) else value_s,
        evidence=f"{'Even on the fastest path' if path == ALL else 'On this path'}, the mean speed-of-light "
        f"round trip to the called pods is {format_ms(least_s)}.",
        depends_on=listed([words for words, is_open in open_inputs.items() if is_open]),
        bounds=lower_bound_range(SAMPLED_BOUND_FACTOR * least_s, value_s),
        read_from=tuple(line for part in _REQUEST_SECTIONS for line in model_lines(subject, part)),
    )
