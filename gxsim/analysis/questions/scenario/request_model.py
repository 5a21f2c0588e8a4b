"""Complete a Model so that requests can be simulated, deriving what it lacks from the dependency graph.

Each assumption is recorded as a note. Assumed stations get so many servers that an invented service time never causes a
request to fail.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Container, Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.base.state.initial_state import build_initial_state, build_unscheduled_state
from gxsim.analysis.inputs.traced_requests import drop_notes_on_used_stations
from gxsim.analysis.questions.scenario.ingress_nginx import IngressProxy
from gxsim.analysis.questions.scenario.request_rates import (
    RATE,
    Rate,
    RequestRates,
    parse_rates,
    path_rates,
    scale_populations,
)
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.files.documents import dotted_path
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.loader.objects.ingresses import find_backends
from gxsim.loader.scenario.references import find_run_problems
from gxsim.model.base.notes import ABOUT_PATHS, ASSUMED, UNKNOWN, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path, Station
from gxsim.model.spec.users import HealthCheck, Population
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.derived_paths import CallGraph
from gxsim.simulation.dependencies.entry_points import UNCALLED, EntryPoint, EntryPointFinder
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.traffic.denied_paths import DeniedPath, find_denied_paths
from gxsim.util.sentences import set_in_model
from gxsim.util.units import counted, human_duration, listed

# These defaults are assumptions.
ASSUMED_RATE = 100.0  # requests per second; lowered for long runs
MAX_REQUESTS = 500_000
CLIENTS = 1_000  # distinct user addresses
SERVICE_TIME_S = 0.01
MIN_SERVERS = 16
MAX_UTILISATION = 0.25  # utilisation of a single pod that takes all the load
SELECTS_NO_POD = "the Service selects no pod of the input"
BASELINE_HORIZON_S = 300.0  # for a run without a Scenario
# ConfigMap keys that let ingress-nginx see the clients' addresses (configmap.md in its documentation).
REAL_ADDRESS_KEYS = ("use-proxy-protocol", "use-forwarded-headers", "enable-real-ip")


def complete_request_model(case: Case, rate: Rate = None) -> Case:
    """Return *case* with defaults for the request paths, users and service times that its Model lacks.

    Configured values are kept. Paths are derived if the Model has none, and for each Service in *rate* that starts no
    path. See ``gxsim.paths`` for *rate*. Raise ScenarioError if it is invalid or no path can be derived.
    """
    rates, configured = _qualify_names(parse_rates(rate), case), case.model
    if not case.cluster.nodes:
        raise ScenarioError("nodes", "the input has no nodes; add some with ", EXAMPLE)
    entries, named = list[EntryPoint](), dict[str, list[int]]()
    if rates.named or not any(path.share > 0 for path in configured.paths):
        case, entries, named = _derive_paths(case, rates)
    is_complete = (
        case.model is configured and configured.populations and all(users.edge for users in configured.populations)
    )
    if case.document is None and not is_complete:
        case = replace(case, scenario=replace(case.scenario, horizon_s=BASELINE_HORIZON_S))
    case = _apply_rates(case, rates, named, is_derived=not configured.paths)
    case = _apply_proxies(add_default_stations(case), entries, configured)
    if case.as_traced:
        case = _apply_traced_proxies(case)
    return drop_notes_on_used_stations(case, configured)


# ---- paths -----------------------------------------------------------------------------------------------------------


def _qualify_names(rates: RequestRates, case: Case) -> RequestRates:
    """Qualify Service names in *rates*, as ``shop/web`` for ``web``. Raise ScenarioError if one is ambiguous."""
    named, paths = dict[str, float](), {path.name for path in case.model.paths}
    for name, rate in rates.named.items():
        keys = [service.key for service in case.cluster.services if service.name == name and name not in paths]
        keys = keys or [name]
        if len(keys) > 1:
            raise ScenarioError(RATE, f"{listed(keys)} are all named {name!r}; use one of these names")
        if keys[0] in named:
            raise ScenarioError(RATE, f"{keys[0]} has two rates; remove one")
        named[keys[0]] = rate
    return rates._replace(named=named)


def _derive_paths(case: Case, rates: RequestRates) -> tuple[Case, list[EntryPoint], dict[str, list[int]]]:
    """Derive the missing paths.

    Return the new Case, their entry points, and the path indices for each name in *rates*.
    """
    state, _ = build_initial_state(case, case.placement)
    model, services = case.model, EntryPointFinder(state, get_graph(state, case.model), find_backends(case.objects))
    detected = {entry.service: entry for entry in services.find_all()}
    proxies = {*services.products, *(entry.proxy for entry in detected.values()), *(edge.name for edge in model.edges)}
    has_paths = any(path.share > 0 for path in model.paths)
    has_rest = rates.total is not None or model.populations or not any(rates.named.values())
    entries = list(detected.values()) if has_rest and not has_paths else []
    for name in rates.named:
        if _find_path_indices(name, model.paths, proxies) or any(entry.service == name for entry in entries):
            continue
        if name not in services.services:
            hint = suggest_name(name, [*services.services, *(path.name for path in model.paths)])
            raise ScenarioError(RATE, f"there is no Service {name!r} with pods; {hint}")
        entries.append(detected.get(name) or EntryPoint(name, "its rate is given"))
    if not entries and not has_paths:
        problem = "the input has no application Service with pods; add Services, or a Model with paths"
        raise ScenarioError("paths", problem)
    if entries:
        calls = CallGraph(services, entries, model.paths)
        share = 0.0 if has_paths else 1 / len(entries)
        derived = [replace(calls.build_path(entry), share=share) for entry in entries]
        names = {path.name for path in derived}
        model = replace(model, paths=(*(path for path in model.paths if path.name not in names), *derived))
        idle = [] if has_paths else [service for service in detected if service not in names]
        notes = [*_entry_notes(services, entries, idle), *_call_notes(derived, calls)]
        case = _mark_routes_modelled(_with_model_and_notes(case, model, notes), services)
    proxies -= {entry.service for entry in entries}
    return case, entries, {name: _find_path_indices(name, model.paths, proxies) for name in rates.named}


def _find_path_indices(name: str, paths: Sequence[Path], proxies: Collection[str]) -> list[int]:
    """Return the indices of the request paths called *name*, or else of those that enter at the Service *name*.

    A path enters at its first step that is not one of the *proxies*. Paths without traffic match only by name.
    """
    called = [next((step for step in path.steps if step not in proxies), path.steps[-1]) for path in paths]
    by_name = [number for number, path in enumerate(paths) if path.name == name]
    entering = [number for number, path in enumerate(paths) if called[number] == name and path.share > 0]
    observed = ((number, path) for number, path in enumerate(paths) if path.observed)
    behind_proxy = [number for number, path in observed if name in path.steps and name not in path.inferred]
    return by_name or entering or behind_proxy


def _mark_routes_modelled(case: Case, services: EntryPointFinder) -> Case:
    """Stop reporting the Ingresses and HTTPRoutes that lead to *services* as not modelled."""
    routes = (backend for backend in services.backends if backend.service in services.services)
    read = {(route.kind, name) for route in routes for name in (route.name, route.name.partition("/")[2])}
    followed = [obj for obj in case.cluster.unmodelled if (obj.kind, obj.name) in read]
    followed_notes = [obj.note for obj in followed]
    cluster = replace(case.cluster, unmodelled=tuple(obj for obj in case.cluster.unmodelled if obj not in followed))
    return replace(case, cluster=cluster, notes=tuple(note for note in case.notes if note not in followed_notes))


def _entry_notes(services: EntryPointFinder, entries: Sequence[EntryPoint], idle: Sequence[str]) -> Iterator[Note]:
    """Yield the assumptions on where users enter. *idle* names the entry Services that get no requests."""
    by_reason = defaultdict[str, list[str]](list)
    for entry in entries:
        by_reason[f"{entry.why}, through {entry.proxy}" if entry.proxy else entry.why].append(entry.service)
    for why, names in by_reason.items():
        yield _assumption_note(f"users call {listed(names, 3)}", why, first=why == UNCALLED)
    if idle:
        yield _assumption_note(f"no user calls {listed(idle, 3)}", "add a total --rate", first=True)
    for entry in entries:
        others = (backend for backend in services.backends if backend.service == entry.service)
        if different := [
            backend.name for backend in others if entry.route and backend.annotations != entry.route.annotations
        ]:
            reason = f"the annotations of {listed(different, 3)} differ"
            yield _assumption_note(f"all requests to {entry.service} arrive through {entry.why}", reason, first=True)
    routed = {backend.service for backend in services.backends}
    if direct := [entry.service for entry in entries if entry.service in routed and not entry.proxy]:
        yield _assumption_note(
            f"the proxy in front of {listed(direct, 3)} never fails", "the input has no Service of its controller"
        )
    selecting = {
        service.key
        for service in services.state.cluster.services
        if service.selector and not services.workloads(service.key)
    }
    if empty := sorted(routed & selecting):
        note = _assumption_note(f"all requests to {listed(empty, 3)} fail at the proxy", SELECTS_NO_POD)
        objects = tuple(ObjectRef("Service", *split_key(key)) for key in empty)
        yield replace(note, code=NoteCode.SELECTS_NO_POD, objects=objects)
    if absent := sorted(routed - services.services.keys() - selecting):
        yield _assumption_note(f"routes to {listed(absent, 3)} get no requests", "no such Service has pods", first=True)
    if services.products and not services.backends:
        remedy = "the input has no Ingress; use gxsim snapshot"
        subject = f"where {next(iter(services.products))} sends requests"
        yield Note(category=UNKNOWN, subject=subject, reason=remedy, about=ABOUT_PATHS, first=True)


def _call_notes(paths: Sequence[Path], calls: CallGraph) -> Iterator[Note]:
    """Yield the assumptions on which dependencies a request calls."""
    if calls.graph.edges:
        inferred = {step for path in paths for step in path.inferred}
        reason = f"the calls to {counted(len(inferred), 'Service')} are inferred" if inferred else "from the Model"
        yield _assumption_note("a request calls each dependency once", reason, first=True)
    for reason, names in calls.omitted.items():
        yield _assumption_note(f"{listed(list(names), 3)} not called", reason)


# ---- users -----------------------------------------------------------------------------------------------------------


def _apply_rates(case: Case, rates: RequestRates, named: Mapping[str, Sequence[int]], *, is_derived: bool) -> Case:
    """Return *case* with its user populations and path shares set to produce the request *rates*.

    *named* maps each name in *rates* to its path indices. *is_derived* means that gxsim derived the paths, so that an
    equal split between them is noted as an assumption.
    """
    model, notes = case.model, list[Note]()
    if model.populations and rates.total is None and not named:
        return case
    total, model_rate = rates.total, sum(users.rate for users in model.populations)
    if total is None and not model.populations and not any(rates.named.values()):
        total = min(ASSUMED_RATE, float(f"{MAX_REQUESTS / case.scenario.horizon_s:.1g}"))
        notes.append(_assumption_note(f"{total:g} requests/s", "set --rate", first=True))
    shares, requested = [path.share for path in model.paths], dict[int, float]()
    for name, numbers in named.items():
        combined_share = sum(shares[number] for number in numbers)
        requested |= {
            number: rates.named[name] * (shares[number] / combined_share if combined_share else 1) for number in numbers
        }
    per_path = path_rates(
        [share * (model_rate if total is None else 1) / (sum(shares) or 1) for share in shares], requested, total
    )
    total = sum(per_path) if total is None else total
    if is_derived and (equal := sum(rate > 0 for number, rate in enumerate(per_path) if number not in requested)) > 1:
        notes.append(
            _assumption_note(f"equal rates for {equal} Services", "set --rate NAMESPACE/SERVICE=N", first=True)
        )
    paths = tuple(replace(path, share=min(rate / total, 1.0)) for path, rate in zip(model.paths, per_path, strict=True))
    if not model.populations:
        model = replace(model, populations=_default_populations(model))
        notes += _population_notes(model.populations, has_network=model.network is not None)
    populations = scale_populations(model.populations, total)
    if not case.model.populations:
        populations = tuple(replace(users, clients=CLIENTS) for users in populations)
    return _with_model_and_notes(
        case, replace(model, paths=paths if named else model.paths, populations=populations), notes
    )


def _default_populations(model: Model) -> tuple[Population, ...]:
    """Create a group of users for each node of the edge proxy at which request paths begin.

    Without such a proxy, create one group behind a load balancer.
    """
    first_steps = {path.steps[0] for path in model.paths if path.share > 0}
    hosts = next((edge.nodes for edge in model.edges if edge.name in first_steps), ("",))
    regions = model.network.regions if model.network else ()
    latitude, longitude = (regions[0].latitude, regions[0].longitude) if regions else (0.0, 0.0)
    return tuple(
        Population(name=host or "users", latitude=latitude, longitude=longitude, edge=host, rate=1.0, source=ASSUMED)
        for host in hosts
    )


def _population_notes(populations: Sequence[Population], *, has_network: bool) -> Iterator[Note]:
    """Yield the assumptions behind the default populations."""
    check = HealthCheck()
    checks = f"it drops a node after {check.failures} failed checks, one every {human_duration(check.interval_s)}"
    if populations[0].edge:
        yield _assumption_note("users are spread evenly over the edge hosts", "the Model has no populations")
    else:
        yield _assumption_note("users reach any node through a load balancer", checks)
    if has_network:
        yield _assumption_note("users are in the first region of the network", "the Model has no populations")


# ---- stations --------------------------------------------------------------------------------------------------------


def add_default_stations(case: Case) -> Case:
    """Assume a service time and concurrency (a ``Station``) for each step of a request path that has none.

    The concurrency is high enough that no request waits.
    """
    model, total = case.model, sum(users.rate for users in case.model.populations)
    paths = [path for path in model.paths if path.share > 0]
    steps = [step for step in dict.fromkeys(s for path in paths for s in path.steps) if not model.find_station(step)]
    waiting = sum(users.users for users in model.populations)
    servers = max(MIN_SERVERS, waiting + math.ceil(total * SERVICE_TIME_S / MAX_UTILISATION))
    stations = [
        Station(step=step, service_time_s=SERVICE_TIME_S, servers=servers, assumed=True, source=ASSUMED)
        for step in steps
    ]
    notes = []
    if steps:
        subject = f"{human_duration(SERVICE_TIME_S)} per call and {servers} concurrent calls per pod"
        notes.append(_assumption_note(subject, f"the Model has no station for {listed(steps, 3)}"))
    return _with_model_and_notes(case, replace(model, stations=(*model.stations, *stations)), notes) if steps else case


# ---- proxies ---------------------------------------------------------------------------------------------------------


def _apply_proxies(case: Case, entries: Sequence[EntryPoint], configured: Model) -> Case:
    """Return *case* with the timeouts, retries and rate limits of the ingress controllers behind *entries*.

    Backends that have an entry in ``stations`` of the user's *configured* Model keep their settings.
    """
    if not entries:
        return case
    model, notes = case.model, list[Note]()
    paths, stations = list(model.paths), list(model.stations)
    numbers = {path.name: number for number, path in enumerate(paths)}
    added = {stations[number].step: number for number in range(len(configured.stations), len(stations))}
    for entry in entries:
        number = numbers[entry.service]
        callers = (path for path in model.paths if path.share > 0 and entry.service in path.steps)
        proxy = IngressProxy(entry, is_shared=any(path.name != entry.service for path in callers))
        if entry.proxy and entry.service in added:
            stations[added[entry.service]] = proxy.configure_station(stations[added[entry.service]])
        if entry.proxy:
            client_address = _sees_client_addresses(case, entry.proxy) or None
            paths[number] = proxy.configure_path(paths[number], client_address=client_address)
        if paths[number].share > 0:
            notes += proxy.notes(has_station=entry.service not in added)
            if paths[number].rate_limits:
                notes.append(_client_address_note(case, paths[number]))
    model = replace(model, paths=tuple(paths), stations=tuple(stations))
    return _with_model_and_notes(case, model, list(dict.fromkeys(notes)))


def _apply_traced_proxies(case: Case) -> Case:
    """Do as ``_apply_proxies`` for traced paths. A backend whose balancing or retries the Model sets keeps them."""
    backends = find_backends(case.objects)
    if not backends:
        return case
    state, model, notes = build_unscheduled_state(case), case.model, list[Note]()
    services = EntryPointFinder(state, get_graph(state, model), backends)
    paths, stations = list(model.paths), list(model.stations)
    for entry in services.find_all():
        hop = entry.proxy, entry.service
        numbers = [number for number, path in enumerate(paths) if path.observed and path.steps[:2] == hop]
        station = model.find_station(entry.service)
        if not (numbers and station):
            continue
        proxy = IngressProxy(entry, is_shared=any(entry.service in path.steps[2:] for path in paths))
        is_set = bool(station.upstream or station.retries or station.connections) or station.balancing != "random"
        if not is_set:
            stations[stations.index(station)] = proxy.configure_station(station)
        client_address = _sees_client_addresses(case, entry.proxy) or None
        for number in numbers:
            paths[number] = proxy.configure_path(paths[number], client_address=client_address)
        notes += proxy.notes(has_station=is_set)
        if paths[numbers[0]].rate_limits:
            notes.append(_client_address_note(case, paths[numbers[0]]))
    model = replace(model, paths=tuple(paths), stations=tuple(stations))
    return _mark_routes_modelled(_with_model_and_notes(case, model, list(dict.fromkeys(notes))), services)


def _sees_client_addresses(case: Case, proxy: str) -> bool:
    """Return True if the *proxy* sees client addresses, through host ports or a setting in a ConfigMap."""
    prefix = ("ConfigMap", proxy.partition("/")[0])
    data = (obj.get("data") for key, obj in case.cluster.configurations.items() if key[:2] == prefix)
    is_configured = any(
        isinstance(settings, dict) and settings.get(key) == "true" for settings in data for key in REAL_ADDRESS_KEYS
    )
    return is_configured or _service(case, proxy).type not in EXPOSED


def _client_address_note(case: Case, path: Path) -> Note:
    """Return a note on which addresses the rate limits of *path* count."""
    proxy = path.steps[0]
    if path.rate_limits[0].client_address or _service(case, proxy).external_traffic_policy == "Local":
        clients = sum(users.clients for users in case.model.populations)
        subject = f"users have {clients:,} address{'' if clients == 1 else 'es'}"
        return _assumption_note(
            subject, f"{proxy} limits each address; see {set_in_model('populations[*].clients=1000')}", first=True
        )
    reason = "externalTrafficPolicy is Cluster; with the PROXY protocol or X-Forwarded-For add its ConfigMap with -f"
    return _assumption_note(
        f"rate limits at {proxy} see node addresses instead of client addresses", reason, first=True
    )


def _service(case: Case, key: str) -> Service:
    return next(service for service in case.cluster.services if service.key == key)


def _assumption_note(subject: str, reason: str, *, first: bool = False) -> Note:
    return Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_PATHS, first=first)


def _with_model_and_notes(case: Case, model: Model, notes: Sequence[Note]) -> Case:
    return replace(case, model=model, notes=(*case.notes, *notes))


def complete_ignoring_policies(case: Case) -> Case:
    """Complete the request model as if there were no NetworkPolicies, so that it includes the calls they deny."""
    unrestricted = replace(case, cluster=replace(case.cluster, network_policies=()))
    return replace(complete_request_model(unrestricted), cluster=case.cluster)


def evaluate_path_denials(case: Case, state: ClusterState, names: Container[str] | None) -> list[DeniedPath]:
    """Return the share of requests that NetworkPolicies deny in *state*, for the paths in *names* (None for all).

    *case* comes from ``complete_ignoring_policies``, and may predate a change that *state* includes. Raise
    ScenarioError if the Model names something that *state* lacks, such as a removed proxy node.
    """
    with case.located():
        for path, problem in find_run_problems(case.model, state.cluster, ["traffic"]):
            raise ScenarioError(dotted_path(path), problem)
        return find_denied_paths(state, case.model, names)
