"""Show the limits on load as one table, lowest first."""

import math
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.load.load_result import (
    LIMITS,
    LOAD,
    N_MINUS_1,
    NOW,
    ZONE_DOWN,
    FullAt,
    LimitRow,
    LoadLimit,
    LoadLimits,
    format_multiple,
)
from gxsim.commands.capacity.headroom.result import FirstLimit, Headroom
from gxsim.kube.demand.containers import find_main_container, long_running_containers
from gxsim.model.k8s.pod import Container
from gxsim.report.capacity.load import format_factor, name_bottleneck
from gxsim.report.capacity.names import join_names, shared_namespace
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.results.overloads import Basis, Bottleneck, Resource, Shortage
from gxsim.util.sentences import join_sentences
from gxsim.util.units import human_cpu

if TYPE_CHECKING:
    from gxsim.analysis.latency.highest_load import ObjectiveLimit

TITLES = {
    NOW: "Load that fits",
    N_MINUS_1: "Load that fits if a node fails",
    ZONE_DOWN: "Load that fits if a zone fails",
}
SITUATIONS = {NOW: "no node fails", N_MINUS_1: "worst node down", ZONE_DOWN: "worst zone down"}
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
    resource = RESOURCES[cause.resource].format(place=cause.place)
    user = str(cause.subject) if first.workloads[1:] else "it"
    if throttled and cause.workload:
        resource = f"its limit of {human_cpu(throttled.limits['cpu'])} CPU"
        user = f"a pod of {user}" if first.workloads[1:] else "a pod"
        if container := name_container(first, throttled):
            user = f"{container} in {user}" if first.workloads[1:] else container
    same = (row for row in load.rows if any(other[:2] == cause[:2] for other in row.causes))
    entry = next(same, None)
    if entry and math.isfinite(entry.used):
        sentences = [f"At {load.reference}, {user} uses {format_used(entry)} of {resource} if no node fails."]
    else:
        sentences = [f"At that load, {user} runs out of {resource}."]
    sentences.append("Some pods get more load than others." if cause.has_hot_pods else "")
    sentences.append(OBSTACLES.get(cause.bottleneck, ""))
    if limit.has_unknown_processes:
        sentences.append("gxsim assumes one process per pod; with more, the limit is higher.")
    return join_sentences(sentences)


def name_container(first: FirstLimit, throttled: Container | None) -> str:
    """Name the *throttled* container of the *first* limit, such as "the sidecar metrics". Empty if it runs alone."""
    workload = first.limit.overloaded[0].cause.workload
    if not (throttled and workload and long_running_containers(workload.template)[1:]):
        return ""
    is_main = throttled.name == find_main_container(workload.template).name
    return f"the {'container' if is_main else 'sidecar'} {throttled.name}"


def summary_grid(result: Headroom, load: LoadLimits) -> Grid:
    """Tabulate the load and the further pods that fit in each situation."""
    fits, rows = result.by_requests, []
    counts = {NOW: str(fits.now), N_MINUS_1: "none" if fits.fatal_failure else str(fits.n_minus_1 or "none")}
    for situation, limit in load.limits.items():
        cause = limit.overloaded[0].cause if limit.overloaded else None
        rows.append(
            row(
                SITUATIONS[situation],
                Cell(_format_load(limit, load), "bad" if limit.factor < 1 else ""),
                name_bottleneck(cause.limited_by) if cause else "–",
                counts.get(situation, "not counted"),
            )
        )
    columns = (
        Heading("Situation"),
        Heading("Load that fits", keep_if_constant=True),
        Heading("Limited by", keep_if_constant=True),
        Heading("More pods that fit", numeric=True, keep_if_constant=True),
    )
    return Grid(name=LOAD.name, title="What fits", columns=columns, rows=tuple(rows), min_rows=len(rows))


def _format_load(limit: LoadLimit, load: LoadLimits) -> str:
    bound = "at least " if limit.is_lower_bound else ""
    if limit.factor:
        return f"{bound}{format_multiple(limit.factor)} {load.reference}"
    names = join_names([str(entry.workload) for entry in limit.overloaded], MAX_NAME_LENGTH)
    return f"none for {names}" if names else "none"


def name_cause(cause: Shortage) -> str:
    """Name the limit that *cause* reaches."""
    return name_limit(LimitRow(causes=[cause], basis=cause.basis or Basis.ASSUMED_RATE, used=0.0, full_at={}))


def format_full_at(full_at: FullAt) -> str:
    return f">{full_at.factor:g}x" if full_at.is_lower_bound else format_factor(full_at)


def format_used(limit: LimitRow) -> str:
    return f"{limit.used:.0%}" if math.isfinite(limit.used) else "all"


def _factor_cell(full_at: FullAt) -> Cell:
    """Format the multiple of today's load that fills a limit."""
    text = f"{'over ' if full_at.is_lower_bound else ''}{full_at.factor:g} times" if full_at.factor else "none"
    return Cell(text, "bad" if full_at.factor < 1 else "")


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
