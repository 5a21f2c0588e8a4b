"""Measures of network, call and request latency in the baseline.

Most latencies rest on assumed inputs. Each therefore also has a lower bound from the speed of light in fiber, which
can contradict a claim whatever those inputs are.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import replace
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.audit.baseline_run import CALM_S, NO_NETWORK, calm_run, open_delays, straight
from gxsim.analysis.audit.lines import entry_lines, model_lines
from gxsim.analysis.audit.measure import Measure, Measured, Range, is_chosen, not_measured
from gxsim.analysis.audit.quantities import DURATION, figure
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.scenario.request_model import with_requests
from gxsim.loader.case import Case
from gxsim.loader.files.fields import unknown_name
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Station
from gxsim.simulation.dependencies.delays import node_delays
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.results.tables import ALL, path_table
from gxsim.traffic.run import run_traffic
from gxsim.traffic.topology.endpoints import service_endpoints
from gxsim.util.rng import Streams
from gxsim.util.units import listed

T = TypeVar("T")
REQUESTS = 30_000  # per run; chosen to give a mean within a few percent
SAMPLED = 0.9  # fraction of a sampled minimum that counts as a bound; chosen as several standard errors
INSTANT_S = 1e-9
MEAN, P99 = "mean", "p99"
WITHOUT_NETWORK = not_measured("No Model gives the locations of the nodes or their delays.", lacking=NO_NETWORK)


def named(name: str, known: Mapping[str, T], kind: str) -> T:
    """Look up *name* in *known*. Raises ValueError that calls it a *kind* and suggests the nearest name."""
    if name not in known:
        raise ValueError(f"there is no {kind} {name!r}; {unknown_name(name, known)}")
    return known[name]


def in_ms(time_s: float) -> str:
    """Format a time in milliseconds, such as ``149.1 ms``."""
    return f"{figure(1000 * time_s)} ms"


def at_least(least_s: float, value_s: float | None) -> Range | None:
    """Return the bounds from *least_s* to infinity, or None if the Model's own *value_s* is below that limit."""
    return (least_s, math.inf) if value_s is None or least_s <= value_s else None


# ---- between nodes --------------------------------------------------------------------------------------------------


def _delay_within_node(subject: Subject) -> Measured:
    """Measure the one-way delay between two pods on one node."""
    if (network := subject.case.model.network) is None:
        return WITHOUT_NETWORK
    return Measured(
        value=network.same_node_delay_s,
        evidence=f"The Model sets a one-way delay of {in_ms(network.same_node_delay_s)} within a node.",
        depends_on="network.sameNodeDelay of the Model, which is assumed" if is_chosen(network.source) else "",
        read_from=model_lines(subject, "network", "sameNodeDelay"),
    )


def _delay_between_nodes(subject: Subject) -> Measured:
    """Measure the one-way delay between the two nodes that are farthest apart."""
    network, nodes = subject.case.model.network, list(subject.case.cluster.nodes)
    if network is None:
        return WITHOUT_NETWORK
    if len(nodes) < 2:
        return not_measured("The input has fewer than two nodes.", lacking="a second node")
    delays_s = np.where(np.eye(len(nodes), dtype=bool), -1.0, node_delays(network, nodes))
    source, target = np.unravel_index(delays_s.argmax(), delays_s.shape)
    value_s, least_s = float(delays_s[source, target]), float(node_delays(straight(network), nodes)[source, target])
    light = f"; the speed-of-light minimum is {in_ms(least_s)}" if least_s > 0 else ""
    return Measured(
        value=value_s,
        evidence=f"One way from {nodes[source].name} to {nodes[target].name} takes {in_ms(value_s)}{light}.",
        depends_on=open_delays(network),
        bounds=at_least(least_s, value_s),
        read_from=model_lines(subject, "network"),
    )


# ---- calls ----------------------------------------------------------------------------------------------------------


def calm_health(subject: Subject) -> Health:
    """Return the health of the baseline run. Call it through ``cached``."""
    return Health(subject.once(calm_run).timeline, subject.case.model)


def _calls(subject: Subject, caller: str, service: str) -> Mapping[tuple[int, int], float]:
    """Return the relative call volume from *caller* to *service*, by (source node, target node).

    Every pod calls equally often, and spreads its calls evenly over the endpoints that kube-proxy offers it.
    """
    health = subject.once(calm_health)
    callers = {key: service_vertex(key) for key in health.own.services} | {
        vertex.key: vertex for vertex in health.graph.workloads
    }
    pods = health.own.pods(named(caller, callers, "workload or Service"))
    endpoints = service_endpoints(health.timeline, named(service, health.own.services, "Service"))
    is_serving = health.timeline.at("pod_serving", 0.0)[pods] > 0
    calls = defaultdict[tuple[int, int], float](float)
    for node, count in Counter(health.timeline.at("pod_node", 0.0)[pods][is_serving].tolist()).items():
        targets = endpoints.seen_from(node).target[0]
        hosts = endpoints.replicas.node[targets[targets >= 0]].tolist()
        for host in hosts:
            calls[node, host] += count / len(hosts)
    return calls


def _call_latency(subject: Subject, caller: str, service: str, statistic: str = MEAN) -> Measured:
    """Measure the mean or p99 round trip from the pods of *caller* to *service*, plus its mean service time."""
    named(statistic, dict.fromkeys((MEAN, P99)), "statistic")
    calls, model = _calls(subject, caller, service), subject.case.model
    if model.network is None:
        return WITHOUT_NETWORK
    if not calls:
        return not_measured(f"No pod of {caller} reaches a ready pod of {service}.", lacking="ready pods at both ends")
    nodes, ends, shares = subject.once(calm_run).state.nodes, tuple(np.transpose([*calls])), np.array([*calls.values()])

    def round_trip_s(delays_s: NDArray) -> float:
        if statistic == MEAN:
            return float(np.average(2 * delays_s, weights=shares))
        return float(np.quantile(2 * delays_s, 0.99, weights=shares, method="inverted_cdf"))

    light_s, station = node_delays(straight(model.network), nodes)[ends], model.station_of(service)
    service_s = station.service_time_s if station and not station.assumed else 0.0
    value_s, least_s = round_trip_s(node_delays(model.network, nodes)[ends]) + service_s, round_trip_s(light_s)
    evidence = f"All calls stay in their region; the Model has {in_ms(service_s)} of service time and no queueing."
    if least_s:
        evidence = (
            f"{shares[light_s > 0].sum() / shares.sum():.0%} of the calls from {_own(caller)} to {_own(service)} leave "
            f"their region; the speed-of-light round trip is {in_ms(least_s)} ({statistic})."
        )
    station_lines = entry_lines(subject, "stations", "serviceTime", step=station.step) if station else ()
    open_inputs = filter(None, (open_delays(model.network), f"the service time of {_own(service)}"))
    return Measured(
        value=value_s,
        evidence=evidence,
        depends_on=listed([*open_inputs]),
        bounds=at_least(least_s, value_s),
        read_from=(*model_lines(subject, "network"), *station_lines),
    )


def _own(key: str) -> str:
    return key.rpartition("/")[2]


# ---- requests -------------------------------------------------------------------------------------------------------


_OF_REQUESTS = ("network", "populations", "paths", "stations")


def _with_requests(subject: Subject) -> Case:
    """Return the Case with its request paths, derived if the Model has none. Raises ScenarioError."""
    case = with_requests(subject.case)
    case.check_names("traffic")
    return case


def _at_its_fastest(model: Model) -> Model:
    """Return *model* with minimum delays, instant steps, and equal request rates on all paths and from all users."""
    assert model.network is not None
    paths = [path for path in model.paths if path.share > 0]
    stations = [
        Station(
            step=station.step,
            service_time_s=INSTANT_S,
            hit_ratio=station.hit_ratio,
            passed_over=station.passed_over,
            upstream=station.upstream,
            source=station.source,
        )
        for station in model.stations
    ]
    rate = REQUESTS / CALM_S / len(model.populations)
    return replace(
        model,
        network=straight(model.network),
        edges=tuple(replace(edge, rate_limit=None) for edge in model.edges),
        stations=tuple(stations),
        paths=tuple(replace(path, share=1 / len(paths), rate_limits=()) for path in paths),
        populations=tuple(
            replace(population, rate=rate, users=0, think_s=0.0, profile=(), bursts=(), trace=None, retries=None)
            for population in model.populations
        ),
    )


def _mean_latencies(subject: Subject, is_fastest: bool) -> dict[tuple[str, str], float]:
    """Simulate baseline traffic, and return the mean latency by (path, population).

    With *is_fastest*, use the minimum latency that physics allows.
    """
    case, timeline = subject.once(_with_requests), subject.once(calm_run).timeline
    model = _at_its_fastest(case.model) if is_fastest else case.model
    rate = sum(population.rate + population.users / (population.think_s or 1.0) for population in model.populations)
    until_s = min(CALM_S, REQUESTS / rate) if rate else CALM_S
    with case.located():
        streams = Streams(case.scenario.seed)
        traffic = run_traffic(model, timeline, streams, clock_s=case.scenario.clock_s, until_s=until_s)
    rows = [*path_table(traffic).rows()]
    return {(row["path"], row["population"]): row["mean_s"] for row in reversed(rows) if row["mean_s"] is not None}


def _request_latency(subject: Subject, users: str = ALL, path: str = ALL) -> Measured:
    """Measure the mean baseline latency of the requests of the population *users* on *path*."""
    if (network := subject.case.model.network) is None:
        return WITHOUT_NETWORK
    model = subject.once(_with_requests).model
    named(users, dict.fromkeys((ALL, *(population.name for population in model.populations))), "population")
    named(path, dict.fromkeys((ALL, *(model_path.name for model_path in model.paths))), "path")
    users = model.populations[0].name if len(model.populations) == 1 else users
    value_s = subject.once(_mean_latencies, False).get((path, users))
    if value_s is None:
        return not_measured("No such request succeeds in a run without faults.", lacking="requests that succeed")
    fastest = subject.once(_mean_latencies, True)
    least_s = min(
        (
            mean_s
            for (path_name, population_name), mean_s in fastest.items()
            if users in (ALL, population_name) and path in (ALL, path_name)
        ),
        default=0,
    )
    steps = (step for model_path in model.paths if model_path.share for step in model_path.steps)
    stations = [station for step in steps if (station := model.station_of(step))]
    request_sources = [population.source for population in model.populations]
    request_sources += [model_path.source for model_path in model.paths]
    open_inputs = {
        "the service times": any(station.assumed or is_chosen(station.source) for station in stations),
        "the requests": is_chosen(*request_sources),
        open_delays(network): bool(open_delays(network)),
    }
    return Measured(
        value=None if any(station.assumed for station in stations) else value_s,
        evidence=f"{'Even on the fastest path' if path == ALL else 'On this path'}, the mean speed-of-light "
        f"round trip to the called pods is {in_ms(least_s)}.",
        depends_on=listed([words for words, is_open in open_inputs.items() if is_open]),
        bounds=at_least(SAMPLED * least_s, value_s),
        read_from=tuple(line for part in _OF_REQUESTS for line in model_lines(subject, part)),
    )


MEASURES = {
    "delay_within_node": Measure(DURATION, (), "One-way delay between two pods of one node", _delay_within_node),
    "delay_between_nodes": Measure(
        DURATION, (), "One-way delay between the two nodes that are farthest apart", _delay_between_nodes
    ),
    "call_latency": Measure(
        DURATION,
        ("CALLER", "SERVICE", "[STATISTIC]"),
        "Round trip (`mean` or `p99`) from a workload's pods to a Service's pods as placed, plus the mean service time",
        _call_latency,
    ),
    "request_latency": Measure(
        DURATION,
        ("[USERS]", "[PATH]"),
        "Mean request latency without any failure; USERS and PATH default to `all`",
        _request_latency,
    ),
}
