"""Show the limits on load as one table, lowest first."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.load.load_result import (
    LIMITS,
    LOAD,
    N_MINUS_1,
    NOW,
    ZONE_DOWN,
    FullAt,
    LimitRow,
    LoadLimits,
)
from gxsim.commands.capacity.headroom.result import FirstLimit, Headroom
from gxsim.kube.demand.containers import long_running_containers
from gxsim.model.k8s.pod import Container
from gxsim.report.capacity.load import (
    DOMAINS,
    describe_interrupted,
    describe_stopped,
    name_bottleneck,
    name_overloaded,
)
from gxsim.report.capacity.names import join_names, shared_namespace
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Cell, Grid, Heading, Wrapping, row
from gxsim.simulation.results.overloads import Basis, Bottleneck, Resource, Shortage
from gxsim.util.sentences import join_sentences
from gxsim.util.units import human_cpu
lazy from gxsim.analysis.questions.latency.highest_load import ObjectiveLimit

TITLES = {
    NOW: "Load that fits",
    N_MINUS_1: "If a node fails",
    ZONE_DOWN: "If a zone fails",
}
NAMES = {
    Resource.CPU_LIMIT: "CPU limits of {objects}",
    Resource.NODE_CPU: "node CPU for {objects}",
    Resource.PROCESSES: "one core per process of {objects}",
    Resource.MEMORY_LIMIT: "memory limits of {objects}",
    Resource.NODE_MEMORY: "node memory for {objects}",
    Resource.WORKERS: "concurrency limit of {objects}",
    Resource.CONNECTION_POOL: "connection pool of {objects} to {place}",
    Resource.MAX_CONNECTIONS: "max connections of {place}",
    Resource.LEDGER: "writes to ledger {objects}",
}
# Why a workload that is short of CPU gets no further pods.
QUALIFIERS = {
    Bottleneck.MAX_REPLICAS: "at maxReplicas",
    Bottleneck.QUOTA: "at the quota",
    Bottleneck.ADMISSION: "with pods rejected",
    Bottleneck.NODES: "on full nodes",
    Bottleneck.UNKNOWN_POOL: "on full nodes",
    Bottleneck.POOL_LIMIT: "at the node pool's limit",
}
# The same for a block, whose title names the workloads.
RESOURCES = {
    Resource.CPU_LIMIT: "the CPU limit",
    Resource.NODE_CPU: "the CPU of the busiest node",
    Resource.PROCESSES: "the one core that each process can use",
    Resource.MEMORY_LIMIT: "the memory limit",
    Resource.NODE_MEMORY: "the memory of the node",
    Resource.WORKERS: "the concurrency limit",
    Resource.CONNECTION_POOL: "the connection pool to {place}",
    Resource.MAX_CONNECTIONS: "the connections that {place} accepts",
    Resource.LEDGER: "the write rate of the ledger",
}
OBSTACLES = {
    Bottleneck.MAX_REPLICAS: "Its HPA adds pods only up to maxReplicas.",
    Bottleneck.QUOTA: "A quota rejects further pods.",
    Bottleneck.ADMISSION: "Admission rejects further pods.",
    Bottleneck.NODES: "No node has capacity for further pods.",
    Bottleneck.UNKNOWN_POOL: "No node has capacity for further pods, unless a pool adds one.",
    Bottleneck.POOL_LIMIT: "The node pool is then at its limit.",
    Bottleneck.SURVIVORS: "The surviving pods must take the load of the failed ones.",
}
MAX_NAME_LENGTH = 26
MAX_MAIN_LIMITS = 3


def name_limit(limit: LimitRow) -> str:
    """Name *limit*, such as "CPU limits of 20 workloads" or "CPU of shop/web at maxReplicas"."""
    cause, names = limit.causes[0], list(dict.fromkeys(str(cause.object) for cause in limit.causes))
    shared = shared_namespace([*names, cause.place]) if cause.resource is Resource.CONNECTION_POOL else ""
    is_long = len(cause.place) > MAX_NAME_LENGTH  # then the called step loses its namespace too
    objects = join_names(names, MAX_NAME_LENGTH, shared if is_long else "")
    if len(names) > 1 and len(", ".join(names)) > MAX_NAME_LENGTH and cause.resource is not Resource.LEDGER:
        objects = f"{len(names)} workloads"
    if cause.resource.is_cpu and cause.bottleneck in QUALIFIERS:
        return f"CPU of {objects} {QUALIFIERS[cause.bottleneck]}"
    if cause.has_hot_pods:
        return f"CPU of the busiest pod of {objects}"
    return NAMES[cause.resource].format(objects=objects, place=join_names([cause.place], MAX_NAME_LENGTH))


def explain_limit(load: LoadLimits, first: FirstLimit, throttled: Container | None) -> str:
    """Say how much of the *first* limit is used now, and why no more pods help. *throttled* has that CPU limit."""
    limit, cause = first.limit, first.limit.overloaded[0].cause
    if cause.is_down:
        subject = str(cause.subject) if first.workloads[1:] else "It"
        return join_sentences([f"{subject} has no running pod.", OBSTACLES.get(cause.bottleneck, "")])
    user, resource = f"a pod of {cause.subject}" if first.workloads[1:] else "a pod", RESOURCES[cause.resource]
    if throttled and cause.workload:
        resource = f"its limit of {human_cpu(throttled.limits['cpu'])} CPU"
        if long_running_containers(cause.workload.template)[1:]:
            user = f"the {throttled.name} container in {user}"
    entry = next((row for row in load.rows if any(other[:2] == cause[:2] for other in row.causes)), None)
    usage = f"uses {format_used(entry)} of" if entry else "runs out of"
    when = f"At {load.reference} with all nodes up" if entry else "At that load"
    sentences = [f"{when}, {user} {usage} {resource.format(place=cause.place)}.", OBSTACLES.get(cause.bottleneck, "")]
    if cause.has_hot_pods:
        sentences.append("Some pods get more load than others.")
    if limit.has_unknown_processes:
        sentences.append("gxsim assumes one process per pod; with more, the limit is higher.")
    return join_sentences(sentences)


def summary_grid(result: Headroom, load: LoadLimits) -> Grid:
    """Tabulate the load and the further pods that fit in each situation. Each cell says what it leaves out."""
    rows = []
    for situation, limit in load.limits.items():
        name = "no node fails"
        if situation != NOW:
            which = "a different" if load.list_stops(situation) and limit.factor else "worst"
            name = f"{which} {DOMAINS[situation]} down"
        carried = Cell(_describe_load(load, situation), "bad" if limit.factor < 1 else "")
        bottleneck = name_bottleneck(limit.overloaded[0].bottleneck) if limit.overloaded else "–"
        rows.append(row(name, carried, bottleneck, _describe_pods(result, situation)))
    titles = ("Situation", "Load that fits", "Limited by", f"More pods ({result.pod_size})")
    columns = tuple(Heading(title, keep_if_constant=True, wrapping=Wrapping.WORDS) for title in titles)
    return Grid(name=LOAD.name, title="What fits", columns=columns, rows=tuple(rows), min_rows=len(rows))


def list_stopped_workloads(load: LoadLimits, situation: str) -> list[str]:
    """List the workloads that the factor of *situation* leaves out, because they serve no load after that failure."""
    limit, node = load.limits[situation], load.limits.get(N_MINUS_1)
    stopped = set(limit.stranded)
    if situation == ZONE_DOWN and node and limit.factor > node.factor:  # A zone failure includes that of the node.
        stopped.update(entry.workload for entry in node.overloaded)
    return sorted(map(str, stopped))


def _describe_load(load: LoadLimits, situation: str) -> str:
    limit = load.limits[situation]
    if not limit.factor:
        return f"{name_overloaded(limit)} can serve none; the rest is not checked" if limit.overloaded else "none"
    text = _factor_cell(FullAt(limit.factor, limit.is_lower_bound)).text
    if stopped := list_stopped_workloads(load, situation):
        text = f"{describe_stopped(stopped)}; {text} for the rest"
    if limit.factor < 1 <= limit.sustained.factor:
        return f"{text} until pods are replaced"
    return f"{text}, but {describe_interrupted(limit)}" if limit.interrupted and not stopped else text


def _describe_pods(result: Headroom, situation: str) -> str:
    fits = result.by_requests
    if situation == ZONE_DOWN:
        return "not checked"
    if situation == NOW:
        quota = result.tight_quotas.records()[0] if result.tight_quotas else None
        exception = f", but a quota allows {quota.more_pods} in {quota.namespace}" if quota else ""
        return f"{fits.now}{exception}"
    if fits.fatal_failure or not fits.n_minus_1:
        return "none"
    pending = f", but {counted(fits.pending, 'existing pod')} cannot be rescheduled" if fits.pending else ""
    return f"{fits.n_minus_1}{pending}"


def name_cause(cause: Shortage) -> str:
    """Name the limit that *cause* reaches."""
    return name_limit(LimitRow(causes=[cause], basis=cause.basis or Basis.ASSUMED_RATE, used=0.0, full_at={}))


def format_full_at(full_at: FullAt) -> str:
    if full_at.is_lower_bound:
        return f">{full_at.factor:g}x"
    return f"{full_at.factor:g}x" if full_at.factor else "none"


def format_used(limit: LimitRow) -> str:
    return f"{limit.used:.0%}" if math.isfinite(limit.used) else "all"


def _factor_cell(full_at: FullAt) -> Cell:
    """Format the multiple of today's load that fills a limit."""
    if full_at.factor < 1:
        return Cell(f"{full_at.factor:.0%}" if full_at.factor else "none", "bad")
    return Cell(f"{'over ' if full_at.is_lower_bound else ''}{full_at.factor:g} times")


def _place_objectives(load: LoadLimits, limits: Sequence[LimitRow]) -> Iterator[tuple[int, ObjectiveLimit]]:
    """Yield each objective, highest first, with the number of *limits* that are full before it is missed."""
    for limit in sorted(load.objectives, key=lambda limit: limit.factor or 0.0)[::-1]:
        yield sum(other.full_at[NOW].factor < (limit.factor or 0.0) for other in limits), limit


def _objective_row(load: LoadLimits, limit: ObjectiveLimit) -> tuple[Cell, ...]:
    factor = Cell("unknown", "warn")
    if limit.factor is not None:
        factor = _factor_cell(FullAt(limit.factor, limit.is_lower_bound))
    own = N_MINUS_1 if limit.objective.failure and N_MINUS_1 in load.limits else NOW
    factors = (factor if situation == own else "–" for situation in load.limits)
    return row(limit.objective.text, limit.today.value_text, *factors, "simulated")


def find_binding_objective(load: LoadLimits) -> ObjectiveLimit | None:
    """Return the objective that holds today and is missed first, if that happens before anything is overloaded."""
    binding = []
    for limit in load.objectives:
        situation = N_MINUS_1 if limit.objective.failure and N_MINUS_1 in load.limits else NOW
        if limit.factor and 1 <= limit.factor < load.limits[situation].factor and not limit.is_lower_bound:
            binding.append(limit)
    return min(binding, key=lambda limit: limit.factor or 0.0, default=None)


def describe_objective(load: LoadLimits) -> Iterator[str]:
    """Yield a sentence on the objective that is worst today, or else on the one that a rising load misses first."""
    for limit in sorted(load.objectives, key=lambda limit: (-limit.today.verdict, limit.factor or 0.0))[:1]:
        today, text = limit.today, limit.objective.text
        if today.verdict is Verdict.UNKNOWN or limit.factor is None:
            yield f"{text} is {today.status}: {today.describe()}."
            continue
        if limit.factor >= 1:
            text += f" holds {'beyond' if limit.is_lower_bound else 'up to'} {limit.factor:g} times the load"
        else:
            text += f" is missed: {today.describe()}"
        if cause := limit.cause:
            text += f", limited by {name_cause(cause)}"
        yield f"{text}."


def limits_grid(load: LoadLimits) -> Grid:
    """Tabulate how full each limit is today, and the load that fills it in each situation.

    The main limits come first, and a default screen leaves out the others.
    """
    main = _select_main_limits(load)
    others = [limit for limit in load.rows if limit not in main]
    rows = list(map(_limit_row, main))
    for position, objective in _place_objectives(load, main):
        rows.insert(position, _objective_row(load, objective))
    numbers = ("Used now", *(TITLES[situation] for situation in load.limits))
    columns = (
        Heading("Limit on load", keep_if_constant=True),
        *(Heading(title, numeric=True, keep_if_constant=True) for title in numbers),
        Heading("Based on", keep_if_constant=True),
    )
    minor = list(map(_limit_row, others))
    return Grid(name=LIMITS.name, title="Limits on load", columns=columns, rows=(*rows, *minor), minor_rows=len(minor))


def _select_main_limits(load: LoadLimits) -> list[LimitRow]:
    """Return ``MAX_MAIN_LIMITS`` of the limits in their order, among them the lowest in each situation."""
    positions = range(len(load.rows))
    lowest = []
    for situation in load.limits:
        factors = {index: load.rows[index].full_at[situation].factor for index in positions}
        lowest += sorted(factors, key=factors.__getitem__)[:1]
    chosen = list(dict.fromkeys([*lowest, *positions]))[:MAX_MAIN_LIMITS]
    return [load.rows[index] for index in sorted(chosen)]


def _limit_row(limit: LimitRow) -> tuple[Cell, ...]:
    return row(name_limit(limit), format_used(limit), *map(_factor_cell, limit.full_at.values()), limit.basis.value)
