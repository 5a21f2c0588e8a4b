"""Problems that request traffic reveals, each with its fix: overloads, idle pods, cold caches and retry storms."""

import math
from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.safety import check_scale_up
from gxsim.kube.demand.processes import ProcessLimit, find_pod_process_limit
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner
from gxsim.kube.state.selection import find_pods_named
from gxsim.model.base.table import AnyTable, Table
from gxsim.model.catalogue.lookup import find_software, guess_datastore
from gxsim.model.catalogue.software import Category
from gxsim.traffic.capacity import CPU, MAX_CONNECTIONS, POOL
from gxsim.traffic.results.caches import CACHES
from gxsim.traffic.results.callers import AFFINITY, CALLERS, KEPT, NO_POD_AT_CALLER, NOT_READY, STOPPING, CallerRow
from gxsim.traffic.results.connections import CONNECTIONS
from gxsim.traffic.results.growing_queues import GROWING_QUEUES, GrowingQueueRow
from gxsim.traffic.results.overloads import BRIEF_S, OVERLOADS, RETRIES, StepOverloadRow
from gxsim.traffic.results.saturation import SATURATION, SaturationRow
from gxsim.traffic.results.tables import ALL, PATHS, STATIONS, PathRow, StationRow, TrafficIntervalRow, WaterfallRow
from gxsim.traffic.topology.configured_load import BURST, PROFILE, TRACE
from gxsim.util.grouping import group_by
from gxsim.util.units import approximate_duration, counted, human_duration, listed, plural, time_of_day

Tables = Mapping[str, AnyTable]
LOAD_RISES = {BURST: "a burst from {}", PROFILE: "a peak in the profile of {}", TRACE: "a peak in the trace of {}"}
NEAR_SATURATION_PERCENT = 80.0  # at this load, requests to a single server wait four times their service time
MIN_AMPLIFICATION = 1.5  # calls per request, relative to the baseline
SLEEP_STEP_S = 5  # the suggested preStop sleep is the next multiple of this above the endpoint delay
POOL_SEPARATOR = " > "  # in step names: `caller > database` is a connection pool


class ProblemKind(StrEnum):
    """What is wrong at a step of a request path."""

    OVERLOAD = "overload"
    RETRY_STORM = "retry storm"
    GROWING_QUEUE = "growing queue"
    NEAR_SATURATION = "near saturation"
    CACHE_DEPENDENCE = "depends on cache"
    CONNECTION_LIMIT = "connection limit"
    STALE_ENDPOINTS = "stale endpoints"
    UNREADY_ENDPOINTS = "unready endpoints"
    NO_LOCAL_ENDPOINT = "no local endpoint"
    IDLE_PODS = "idle pods"
    COLD_CACHE = "cold cache"
    RETRY_AMPLIFICATION = "retry amplification"


class Problem(NamedTuple):
    """A problem at one step. ``text`` and ``fix`` are single sentences; the fix follows a rule and is not simulated."""

    kind: ProblemKind
    verdict: Verdict
    step: str
    text: str
    fix: str = ""


def find_problems(tables: Tables, clock_s: float = 0.0, state: ClusterState | None = None) -> list[Problem]:
    """List the problems in the traffic *tables* of a run, worst first.

    A fix offers more replicas only if the run's *state* shows that they are safe.
    """
    if "paths" not in tables:
        return []
    overloads = _significant_overloads(tables)
    overloaded = {overload.step for overload in overloads}
    problems = [
        *(_overload(overload, clock_s, state) for overload in overloads),
        *_growing_queues(tables, overloaded),
        *_connection_limits(tables, clock_s),
        *map(_routing_problem, sorted(CALLERS.read(tables), key=lambda caller: -caller.requests)),
        *_thin_margins(tables, overloaded, state),
        *_cold_caches(tables),
        *_amplified_calls(tables),
    ]
    return sorted(dict.fromkeys(problems), key=lambda problem: -problem.verdict)


def all_users(table: Table[PathRow] | Table[WaterfallRow] | Table[TrafficIntervalRow]) -> set[str]:
    """Return the population that stands for all users in *table*: ``all``, or the only one."""
    names = {row.population for row in table.records()}
    return {ALL} if ALL in names else names


def format_rate(per_s: float) -> str:
    """Format a rate as ``1,200/s`` or ``0.35/s``."""
    return f"{per_s:,.0f}/s" if per_s >= 9.95 else f"{per_s:.2g}/s"


def step_name(step: str) -> str:
    """Return the name of a step, with connection pools spelled out: ``shop/web → db pool``."""
    caller, _, callee = step.rpartition(POOL_SEPARATOR)
    if not caller:
        return step
    return f"{caller} → {callee.removeprefix(caller.partition('/')[0] + '/')} pool"


def _duration_s(interval: StepOverloadRow | GrowingQueueRow) -> float:
    return interval.to_s - interval.from_s


def _significant_overloads(tables: Tables) -> list[StepOverloadRow]:
    """Return the overloads that are more than a brief transient, the largest excess first."""
    overloads = [
        overload
        for overload in OVERLOADS.read(tables)
        if _duration_s(overload) >= BRIEF_S or overload.cause in LOAD_RISES or not overload.ended_by
    ]
    return sorted(overloads, key=_count_excess, reverse=True)


def _count_excess(overload: StepOverloadRow) -> float:
    if overload.assumed or overload.saturation_rate is None:
        return 0.0
    return _duration_s(overload) * (_load(overload) - overload.saturation_rate)


def _load(overload: StepOverloadRow) -> float:
    return overload.offered_rate if overload.retried_rate is None else overload.retried_rate


def _overload(overload: StepOverloadRow, clock_s: float, state: ClusterState | None) -> Problem:
    """Describe an interval in which a step is overloaded. *clock_s* is the time of day at which the run starts."""
    step, name = overload.step, step_name(overload.step)
    when = f"from {time_of_day(overload.from_s, clock_s) if overload.from_s else 'the start'}"
    if overload.ended_by:
        when = f"for {approximate_duration(_duration_s(overload))} {when}"
    if overload.assumed or overload.saturation_rate is None:
        text = f"{name} may be overloaded {when}; its service time is assumed."
        return Problem(ProblemKind.OVERLOAD, Verdict.UNKNOWN, step, text)
    load = f"load {format_rate(_load(overload))}, capacity {format_rate(overload.saturation_rate)}"
    if overload.cause == RETRIES:
        field = "poolTimeout" if POOL_SEPARATOR in step else "places"
        fix = f"Reduce retries to {name}." if overload.bounded else f"Reduce retries, or bound the queue ({field})."
        return Problem(ProblemKind.RETRY_STORM, Verdict.DEGRADED, step, f"Retries overload {name} {when}: {load}.", fix)
    if overload.pods < overload.pods_at_start:
        load += f" with {overload.pods} of {overload.pods_at_start} pods"
    text = f"{name} is overloaded {when}: {load}."
    return Problem(ProblemKind.OVERLOAD, Verdict.DEGRADED, step, text, _capacity_fix(overload, state))


def _find_pod(state: ClusterState, pod_key: str) -> int | None:
    namesakes = find_pods_named(state, {pod_key.rpartition("/")[2]})
    return next((pod for pod in namesakes if state.pod_key(pod) == pod_key), None)


def _can_add_replicas(state: ClusterState, pod: int | None) -> bool:
    """Return True if more replicas could share the load of a pod. Those of a datastore do not, however many it has."""
    if pod is None or pod_top_owner(state, pod) == NO_OWNER:
        return False
    template = state.template_of(pod)
    software = find_software(template, state.cluster.software) or guess_datastore(template)
    is_datastore = software is not None and software.category is Category.DATASTORE
    return not is_datastore and check_scale_up(state, pod) is None


def _capacity_fix(step: StepOverloadRow | SaturationRow, state: ClusterState | None) -> str:
    """Say what the busiest pod of *step* needs to serve the offered rate."""
    if step.limit == MAX_CONNECTIONS:
        caller, _, database = step.step.rpartition(POOL_SEPARATOR)
        return f"Raise max_connections of {database}, or {'shrink the' if caller else 'use'} connection pools."
    assert step.pod_servers is not None  # only an assumed capacity lacks them
    needed = step.pod_servers * step.offered_rate / (step.saturation_rate or 1.0)
    name = step_name(step.step)
    pod = _find_pod(state, step.pod) if state else None
    can_scale = state is not None and _can_add_replicas(state, pod)
    or_replicas = ", or add replicas if it is stateless" if can_scale else ""
    if step.limit == CPU:
        wanted_cores = needed * 100 / NEAR_SATURATION_PERCENT
        if state and 0 < max(node.allocatable.get("cpu", 0) for node in state.nodes) < 1000 * wanted_cores:
            remedy = "add replicas if it is stateless" if can_scale else "use larger nodes or send it less work"
            return f"Each pod of {name} needs {wanted_cores:.3g} CPUs, more than any node has; {remedy}."
        processes = find_pod_process_limit(state, pod) if state and pod is not None else ProcessLimit()
        if step.pod_servers <= processes.milli / 1000 < wanted_cores:
            cores = math.ceil(wanted_cores)
            setting = f"{processes.variable}={cores}" if processes.variable else f"{cores} processes"
            return f"Give each pod of {name} {setting} and as many CPUs{or_replicas}."
        missing_cores = wanted_cores - step.pod_servers
        missing_milli = math.floor(1000 * max(missing_cores, 0.0) + 1e-6)
        amount = f"over {missing_milli}m " if missing_milli else ""
        goal = f"to stay below {NEAR_SATURATION_PERCENT:.0f}% busy"
        return f"Give each pod of {name} {amount}more CPU (by its limit, or on its node) {goal}{or_replicas}."
    if step.limit == POOL:
        return f"Raise the {name} above {counted(math.floor(needed + 1e-9), 'connection')}."
    return f"Raise the concurrency (servers) of {name} above {math.floor(needed + 1e-9)} per pod{or_replicas}."


def _growing_queues(tables: Tables, overloaded: set[str]) -> Iterator[Problem]:
    """Yield the fastest-growing queue of each step that is not already reported as *overloaded*."""
    reported = set(overloaded)
    for queue in GROWING_QUEUES.read(tables):
        if queue.step in reported or not (queue.endless or _duration_s(queue) >= BRIEF_S):
            continue
        reported.add(queue.step)
        if queue.served_rate is None:
            text = f"The queue at {queue.pod} may grow; that depends on an assumed service time."
            yield Problem(ProblemKind.GROWING_QUEUE, Verdict.UNKNOWN, queue.step, text)
            continue
        lasts = "without bound" if queue.endless else f"for {approximate_duration(_duration_s(queue))}"
        load = f"load {format_rate(queue.offered_rate)}, served {format_rate(queue.served_rate)}"
        text = f"The queue at {queue.pod} grows {lasts}: {load}."
        yield Problem(ProblemKind.GROWING_QUEUE, Verdict.DEGRADED, queue.step, text)


def _connection_limits(tables: Tables, clock_s: float) -> Iterator[Problem]:
    """Yield a problem for each database that accepts fewer connections than its clients' pools need."""
    for database in CONNECTIONS.read(tables):
        if database.refused_from_s is None:
            continue
        step, since = database.step, time_of_day(database.refused_from_s, clock_s)
        verdict, default = (Verdict.AT_RISK, " by default") if database.by_default else (Verdict.DEGRADED, "")
        text = f"{step} accepts {database.accepted} connections{default}; pools need {database.most} from {since}."
        # The setting also counts PostgreSQL's reserved connections, so the peak itself would be too low.
        missing = database.most - database.accepted
        fix = f"Raise max_connections of {step} by {missing}, or shrink the connection pools."
        yield Problem(ProblemKind.CONNECTION_LIMIT, verdict, step, text, fix)


def _thin_margins(tables: Tables, overloaded: set[str], state: ClusterState | None) -> Iterator[Problem]:
    """Yield steps that serve their load, but only barely or only thanks to a cache."""
    steps = SATURATION.read(tables)
    for step in steps:
        name, offered = step_name(step.step), step.offered_rate
        is_nearly_full = step.bottleneck and NEAR_SATURATION_PERCENT <= (step.peak_percent or 0) < 100
        if is_nearly_full and step.step not in overloaded:
            text = f"{name} runs at {step.peak_percent:.0f}% of its capacity at peak load."
            fix = _capacity_fix(step, state) if step.limit == CPU else f"Add capacity to {name}."
            yield Problem(ProblemKind.NEAR_SATURATION, Verdict.WARNING, step.step, text, fix)
        uncached = step.rate_without_cache
        if uncached is not None and uncached <= offered < (steps[0].saturation_rate or 0):
            text = f"Without its cache, {name} serves {format_rate(uncached)}; the load is {format_rate(offered)}."
            fix = f"Add capacity to {name}, or warm new caches before they receive traffic."
            yield Problem(ProblemKind.CACHE_DEPENDENCE, Verdict.AT_RISK, step.step, text, fix)


def _routing_problem(caller: CallerRow) -> Problem:
    """Describe how routing leaves pods idle or sends requests where no pod serves, from a row of ``callers``."""
    step, cause, places = caller.step, caller.cause, caller.where.split()
    if cause in (KEPT, AFFINITY):
        pods = counted(len(places), "new pod" if caller.new_pods == len(places) else "pod")
        reason = "sessionAffinity" if cause == AFFINITY else "long-lived connections"
        text = f"{pods} of {step} {plural(len(places), 'stays', 'stay')} idle because of {reason}."
        fix = "" if cause == AFFINITY else f"Set a maximum age for connections to {step}."
        return Problem(ProblemKind.IDLE_PODS, Verdict.WARNING, step, text, fix)
    requests = f"{caller.requests:,} {plural(caller.requests, 'request', 'requests')}"
    if cause == STOPPING and caller.delay_s is not None:
        text = f"Pods of {step} stop before proxies notice ({human_duration(caller.delay_s)}) and refuse {requests}."
        return Problem(ProblemKind.STALE_ENDPOINTS, Verdict.DEGRADED, step, text, _pre_stop_fix(caller))
    if cause == NOT_READY:
        text = f"Unready pods of {step} refuse {requests} because of {NOT_READY}."
        fix = f"Remove {NOT_READY} from {step}; use a headless Service for peers."
        return Problem(ProblemKind.UNREADY_ENDPOINTS, Verdict.DEGRADED, step, text, fix)
    text = f"{listed(places, 2)} {plural(len(places), 'drops', 'drop')} {requests} to {step} ({cause}: Local)."
    if cause == NO_POD_AT_CALLER:
        fix = f"Replace {cause} on {step} with trafficDistribution: PreferSameNode."
    elif caller.delay_s is None:
        fix = "Health-check the nodes from the load balancer (healthCheck on the edge in the Model)."
    else:
        fix = _pre_stop_fix(caller)
    return Problem(ProblemKind.NO_LOCAL_ENDPOINT, Verdict.DEGRADED, step, text, fix)


def _pre_stop_fix(caller: CallerRow) -> str:
    """Say how pods can keep serving until proxies notice that they stop. Empty if they already do."""
    step, delay_s, pre_stop_s, grace_s = caller.step, caller.delay_s, caller.pre_stop_s, caller.grace_s
    if delay_s is None or pre_stop_s is None or grace_s is None:
        return ""
    if pre_stop_s > delay_s:
        if grace_s > delay_s:
            return ""
        return (
            f"Set terminationGracePeriodSeconds: {int(pre_stop_s) + SLEEP_STEP_S} on {step} to cover its preStop sleep."
        )
    sleep_s = SLEEP_STEP_S * (int(delay_s // SLEEP_STEP_S) + 1)
    target = f"{step} (container {caller.container})" if caller.container else step
    grace = f" and terminationGracePeriodSeconds: {sleep_s + SLEEP_STEP_S}" if grace_s <= sleep_s else ""
    return f"Set preStop: sleep {sleep_s}{grace} on {target}."


def _cold_caches(tables: Tables) -> Iterator[Problem]:
    """Yield a problem for each cache that restarts, with the time that it takes to warm up."""
    for step, starts in group_by(CACHES.read(tables), lambda start: start.step).items():
        if starts[0].pages is None:
            text = f"Cache {step} restarts and is assumed to be warm at once (pages is not set)."
        elif max(starts, key=lambda start: start.empty_s).warm_s is None:
            text = f"Cache {step} restarts empty and is still cold at the end of the run."
        else:
            warm_up_s = max(start.warm_s - start.empty_s for start in starts if start.warm_s is not None)
            text = f"Cache {step} restarts empty and takes {approximate_duration(warm_up_s)} to warm up."
        yield Problem(ProblemKind.COLD_CACHE, Verdict.WARNING, step, text)


def _amplified_calls(tables: Tables) -> Iterator[Problem]:
    """Yield the steps that retries call much more often per request while they fail."""
    # The rows for all users together come last, so they win.
    rates = {phase.phase: phase.rate for phase in PATHS.read(tables) if phase.path == ALL}
    stations = [station for station in STATIONS.read(tables) if rates.get(station.phase)]
    usual = {step.step: step.visits_per_request for step in SATURATION.read(tables)}
    for step, phases in group_by(stations, lambda station: station.step).items():
        failing = [phase for phase in phases if _attempts_per_s(phase) > phase.visits_per_second]
        if POOL_SEPARATOR in step or not failing:
            continue
        worst = max(failing, key=_attempts_per_s)
        per_request = _attempts_per_s(worst) / rates[worst.phase]
        baseline = max(_attempts_per_s(phases[0]) / rates[phases[0].phase], usual.get(step, 0.0))
        if per_request >= MIN_AMPLIFICATION * baseline:
            text = f"Retries call {step} {per_request:.1f} times per request while it fails."
            yield Problem(ProblemKind.RETRY_AMPLIFICATION, Verdict.WARNING, step, text)


def _attempts_per_s(station: StationRow) -> float:
    return station.visits_per_second + station.unserved_per_second + station.no_endpoint_per_second
