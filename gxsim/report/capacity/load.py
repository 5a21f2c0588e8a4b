"""Report the largest load factors and what limits them, for ``headroom``, ``forecast`` and ``size``."""

import math
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.load.load_basis import Unseen, UsageSource
from gxsim.analysis.capacity.load.load_result import (
    FACTORS,
    LOAD,
    N_MINUS_1,
    NOW,
    ZONE_DOWN,
    FullAt,
    LoadLimit,
    LoadLimits,
    LoadOverload,
    PathOutage,
    format_multiple,
)
from gxsim.analysis.runs.failures import FailureKind
from gxsim.model.k8s.node_names import with_node_noun
from gxsim.report.capacity.extrapolation import INSIDE_RANGE
from gxsim.report.capacity.names import join_names, join_nodes, shared_namespace
from gxsim.report.common.answer import Essential
from gxsim.report.common.assumed import assumed_caveats
from gxsim.report.common.block import Block, NextStep
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.results.overloads import Bottleneck, Resource
from gxsim.util.sentences import Option, Sentence, capitalise, gxsim_command
from gxsim.util.units import human_cpu

FAILURES = {N_MINUS_1: "a node", ZONE_DOWN: "a zone"}
SITUATIONS = {NOW: "no node failing", N_MINUS_1: "a node down", ZONE_DOWN: "a zone down"}
LIMITS = {
    Bottleneck.CPU_LIMIT: "CPU",
    Bottleneck.BUSY_NODES: "CPU",
    Bottleneck.SURVIVORS: "CPU",
    Bottleneck.MAX_REPLICAS: "an HPA's maximum",
    Bottleneck.QUOTA: "a quota",
    Bottleneck.ADMISSION: "admission",
    Bottleneck.NODES: "node capacity",
    Bottleneck.POOL_LIMIT: "a node pool",
    Bottleneck.UNKNOWN_POOL: "node capacity",
    Resource.PROCESSES: "processes",
    Resource.MEMORY_LIMIT: "memory",
    Resource.NODE_MEMORY: "memory",
    Resource.WORKERS: "workers",
    Resource.CONNECTION_POOL: "a connection pool",
    Resource.MAX_CONNECTIONS: "max connections",
    Resource.LEDGER: "the ledger",
}
# Values of result tables that do not explain themselves on a screen.
BOTTLENECKS: dict[str, str] = {
    Bottleneck.BUSY_NODES: "node CPU",
    Bottleneck.MAX_REPLICAS: "HPA maxReplicas",
    Bottleneck.SURVIVORS: "CPU of surviving pods",
    Bottleneck.NODES: "node capacity",
    Resource.WORKERS: "concurrency limit",
}


def name_bottleneck(bottleneck: str) -> str:
    """Name the value of a ``Bottleneck`` or a ``Resource`` for a screen."""
    return BOTTLENECKS.get(bottleneck, bottleneck)


def format_factor(limit: LoadLimit | FullAt) -> str:
    """Format the factor of *limit*, such as ``2.4x``."""
    if limit.is_lower_bound:
        return f"at least {limit.factor:g}x"
    return f"{limit.factor:g}x" if limit.factor else "none"


def load_headline(load: LoadLimits, *, ignores_objective: bool = False) -> str:
    """Say how much load is carried with all nodes up, and with a node down. A zone counts only if less than all is."""
    subject = f"namespace {load.scope.namespace}" if load.scope.namespace else "the cluster"
    if load.stops_all_requests:
        return f"All requests fail now, so {subject} has no headroom for load."
    subject = f"Without that objective, {subject}" if ignores_objective else capitalise(subject)
    now, carried = load.limits[NOW], _describe_carried(load, subject)
    shortfalls = []
    for situation, what in FAILURES.items():
        limit = load.limits.get(situation)
        if not (limit and now.factor) or (load.list_stops(situation) and not limit.factor):
            continue
        failure = f"another {what.removeprefix('a ')}" if load.list_stops(situation) else what
        if limit.factor >= 1:
            carried += f", or {format_multiple(limit.factor)} with {failure} down" if situation == N_MINUS_1 else ""
        elif limit.factor:
            shortfalls.append(f"With {failure} down, only {limit.factor:.0%} of {load.reference} fits.")
        else:
            names = join_names([str(entry.workload) for entry in limit.overloaded], 36)
            shortfalls.append(f"With {failure} down, {names or 'it'} may carry no load at all.")
    if now.overloaded and len(load.limits) == 1:
        carried += f", limited by {name_limit_kind(now)}"
    return " ".join([f"{carried}.", *shortfalls])


def _describe_carried(load: LoadLimits, subject: str) -> str:
    """Phrase the factor with all nodes up, such as "The cluster can carry at most 2 times today's load"."""
    now = load.limits[NOW]
    amount = f"{format_multiple(now.factor)} {load.reference}"
    if not now.factor:
        return f"{subject} cannot carry {load.reference}"
    if now.is_lower_bound:
        return f"{subject} reaches no known limit at {amount}"
    if now.has_unknown_processes:
        qualifier = "perhaps only " if load.is_tight else "about "
    elif load.range:
        qualifier = "about "
    elif load.basis.is_upper_bound:
        qualifier = "at most "
    elif now.factor < 1:
        qualifier = "only "
    else:
        qualifier = "about " if load.assumption else ""
    return f"{subject} can carry {qualifier}{amount}"


def describe_outages(load: LoadLimits) -> str:
    """Say which failure stops requests at any load, for a headline."""
    worst = load.outages[0]
    count = sum(outage.is_total == worst.is_total for outage in load.list_stops(worst.situation))
    nodes = f"any one of {count} {'zones' if worst.situation == ZONE_DOWN else 'nodes'}"
    losing = f"Losing {nodes if count > 1 else _name_failure(worst)}"
    if worst.is_total:
        return f"{losing} stops all requests."
    if worst.locked_out:
        return f"{losing} locks out users."
    return f"{losing} {'stops' if worst.is_certain else 'may stop'} some requests."


def _name_failure(outage: PathOutage) -> str:
    name = outage.failure.name
    return f"zone {name}" if outage.situation == ZONE_DOWN else join_nodes([name], 22)


def describe_outage(outage: PathOutage) -> str:
    """Say what stays down after the failure of *outage*."""
    losing = f"Losing {_name_failure(outage)}"
    if outage.locked_out:
        return f"{losing} locks out {join_names(outage.locked_out, 40)} until repair."
    return f"{losing} {_describe_effect(outage)} until repair (cause: {_name_causes(outage)})."


def _describe_effect(outage: PathOutage) -> str:
    paths = f"path {outage.paths[0]}" if len(outage.paths) == 1 else counted(len(outage.paths), "path")
    return f"{'stops' if outage.is_certain else 'may stop'} {'all requests' if outage.is_total else paths}"


def _name_causes(outage: PathOutage) -> str:
    names = [str(cause) for cause in outage.causes]
    namespace = shared_namespace(names)
    return listed([name.removeprefix(f"{namespace}/") for name in names], 2)


def name_limit_kind(limit: LoadLimit) -> str:
    """Name what sets *limit* in a word or two, such as "CPU"."""
    return LIMITS[limit.overloaded[0].bottleneck] if limit.overloaded else ""


def describe_situation(situation: str, limit: LoadLimit) -> str:
    """Name the nodes that are down in *situation*, for a table."""
    if situation == NOW:
        return "none fails"
    if limit.failure is None:
        return f"any {FAILURES[situation].removeprefix('a ')} down"
    is_zone = limit.failure.kind is FailureKind.ZONE
    return f"zone {limit.failure.name} down" if is_zone else f"{join_nodes([limit.failure.name], 22)} down"


def bottleneck_cells(limit: LoadLimit) -> tuple[str, str]:
    """Return the workloads that set *limit*, and what limits the worst one."""
    if not limit.overloaded:
        return "–", "–"
    names = dict.fromkeys(str(entry.workload) for entry in limit.overloaded)
    return join_names(list(names), 40), name_bottleneck(limit.overloaded[0].bottleneck)


def load_grid(load: LoadLimits) -> Grid:
    """Tabulate the largest factor of each situation."""
    rows = tuple(
        row(
            describe_situation(situation, limit),
            Cell(format_factor(limit), "bad" if limit.factor < 1 else ""),
            *bottleneck_cells(limit),
        )
        for situation, limit in load.limits.items()
    )
    columns = (Heading("Nodes"), Heading("Load that fits", numeric=True, keep_if_constant=True), *bottleneck_headings())
    return Grid(name=LOAD.name, title="Largest load", columns=columns, rows=rows)


def bottleneck_headings() -> tuple[Heading, Heading]:
    return Heading("First overloaded", keep_if_constant=True), Heading("Limited by", keep_if_constant=True)


def describe_recovery(load: LoadLimits) -> Iterator[str]:
    """Yield the higher load that is carried after a failure, once its pods run elsewhere."""
    recovered = [(name, limit.recovered) for name, limit in load.limits.items() if limit.recovered]
    if factors := [f"{format_multiple(limit.factor)} with {FAILURES[name]} down" for name, limit in recovered]:
        yield f"Once the failed pods are replaced, the load that fits rises to {listed(factors)}."


def describe_interruptions(load: LoadLimits) -> Iterator[str]:
    """Yield the workloads that the smallest failure leaves without a pod, which the factors do not show."""
    for name, what in FAILURES.items():
        if name in load.limits and (interrupted := sorted(map(str, load.limits[name].interrupted))):
            names = counted(len(interrupted), "workload") if interrupted[2:] else listed(interrupted)
            outages = f"At any load, {names} can go down if {what} fails; "
            yield Sentence(outages, gxsim_command("survive"), " ranks such outages.")
            return


def format_coverage(share: float) -> str:
    """Format *share* as a percentage, rounded down so that 100% means all."""
    return f"{math.floor(100 * share + 1e-9)}%"


def describe_coverage(load: LoadLimits) -> str:
    """Say where the usage is from, how much of the requested CPU it covers, and at which time it was taken."""
    if load.basis.source is UsageSource.NONE:
        return "This rests on the Model's request rates alone; no usage is known."
    busy = ""
    if load.busy_unix_s is not None:
        moment = datetime.fromtimestamp(load.busy_unix_s, UTC)
        busy = f". Today's load is that of a busy time, {moment:%Y-%m-%d %H:%M} UTC"
    usage = f"{load.basis.source.capitalize()} usage covers {format_coverage(load.coverage)} of the requested CPU"
    return f"{usage}, so other pods may reach a limit sooner{busy}." if load.coverage < 1 else f"{usage}{busy}."


def describe_unseen_limits(load: LoadLimits) -> Iterator[str]:
    """Yield the limits that may come first, but that the input does not show."""
    steps = join_names(load.basis.unknown_steps, 30)
    nouns = {
        Unseen.MEMORY_GROWTH: "memory",
        Unseen.STATIONS: f"worker threads in {steps}" if steps else "worker threads",
    }
    if names := list(dict.fromkeys(nouns.get(limit, str(limit)) for limit in load.basis.unseen)):
        resources = listed(names, 6, conjunction="or")
        yield f"The real limit may be lower: the input does not show at what load {resources} would run out."


def list_load_assumptions(load: LoadLimits) -> Iterator[str]:
    """Yield the assumed usage or rate, and how uncertain an extrapolated factor is. They belong under ``Assumed``."""
    yield from assumed_caveats(load.assumption)
    if extent := load.range:
        extrapolated = f"Usage is extrapolated from a lower load, so the figure {extent.estimate:g}"
        yield f"{extrapolated} could be anywhere from {extent.describe(' to ')}."
        if extent.includes(1.0):
            yield Essential(INSIDE_RANGE)


def list_load_gaps(load: LoadLimits) -> Iterator[str]:
    """Yield the failures and workloads that the factors leave out. They belong under ``Not checked``."""
    if stops := load.list_stops(N_MINUS_1) or load.list_stops(ZONE_DOWN):
        failures = listed([_name_failure(stop) for stop in stops], 2)
        yield f"The load that fits ignores the failure of {failures}, which stops requests at any load."
    for name, what in FAILURES.items():
        if name in load.limits and (stranded := sorted(map(str, load.limits[name].stranded))):
            names = join_names(stranded, 44)
            yield f"The load that fits with {what} down ignores {names}, whose pods cannot move to another node."
            break
    node, zone = load.limits.get(N_MINUS_1), load.limits.get(ZONE_DOWN)
    if node and zone and zone.factor > node.factor and not zone.stranded:
        yield Essential(
            "The load that fits with a zone down is higher than with a node down, but ignores what is then down."
        )
    if contested := [SITUATIONS[name] for name, limit in load.limits.items() if limit.is_contested]:
        situations = "" if len(contested) == len(load.limits) else f" with {listed(contested, conjunction='or')}"
        yield f"The load that fits{situations} depends on where new pods land; the lowest result is shown."


def path_outage_block(load: LoadLimits, fixes: Sequence[Fix]) -> Block | None:
    """Build the block on the worst failure that stops requests at any load, with its rows of *fixes*."""
    if not load.outages:
        return None
    outage = load.outages[0]
    name = _name_failure(outage)
    subject = capitalise(name if outage.situation == ZONE_DOWN else with_node_noun(name), [outage.failure.name])
    if outage.locked_out:
        effect, why = f"locks out {join_names(outage.locked_out, 40)}", "They enter the cluster only there."
    else:
        effect, causes = _describe_effect(outage), [str(cause) for cause in outage.causes]
        why = f"Requests need {listed(causes, 3)}, which then {plural(len(causes), 'stays', 'stay')} down."
        if outage.reason:
            why += f" {causes[0] if causes[1:] else 'It'} does not recover: {brief_text(outage.reason)}."
    others = [_name_failure(other) for other in load.outages[1:] if other.situation == outage.situation]
    if others:
        why += f" The failure of {listed(others, 3, conjunction='or')} also stops requests."
    title = f"{subject}: its failure {effect} until repair, at any load"
    return Block(title=title, why=why, fixes=select_fixes(fixes, [Concern.PATH_OUTAGE]))


def describe_undecided_objectives(load: LoadLimits) -> Iterator[str]:
    """Yield a sentence on each objective that is undecided today, which says why."""
    for limit in load.objectives:
        if limit.today.verdict is Verdict.UNKNOWN:
            yield Essential(f"{limit.objective.text} is undecided: {limit.today.describe()}.")


def overload_step(load: LoadLimits) -> NextStep | None:
    """Return the command that simulates the lowest limit. An outage or a missed objective has its own in a block."""
    lowest = min(load.limits.values(), key=lambda limit: limit.factor)
    if not lowest.overloaded or load.down_paths or load.list_stops(N_MINUS_1):
        return None
    above = next(factor for factor in FACTORS if factor > max(1.05 * lowest.factor, 0.99) or factor == FACTORS[-1])
    name = load.scope.workload or load.scope.namespace
    options = () if above == 1 else (Option("--load", f"{name}={above:g}x".removeprefix("=")),)
    if lowest.failure:
        return NextStep("Simulate the lowest limit", gxsim_command("lose", lowest.failure.key.target, *options))
    if lowest.overloaded[0].bottleneck is Resource.LEDGER:
        return NextStep("See what limits the ledger", gxsim_command("ledger"))
    if lowest.overloaded[0].bottleneck in (Resource.WORKERS, Resource.CONNECTION_POOL, Resource.MAX_CONNECTIONS):
        return NextStep("See how latency rises with the load", gxsim_command("paths", Option("--sweep")))
    return NextStep("Simulate a load just above the limit", gxsim_command("whatif", *options)) if options else None


def describe_overload(overload: LoadOverload | None) -> Iterator[str]:
    """Yield a sentence on the *overload* of a sizing plan, if there is one."""
    if overload:
        names = join_names([str(entry.workload) for entry in overload.workloads], 36)
        when = ""
        if overload.failure:
            when = " with a zone down" if overload.failure.kind is FailureKind.ZONE else " after a node failure"
        yield f"This load overloads {names}{when} (bottleneck: {name_bottleneck(overload.workloads[0].bottleneck)})."


def describe_shortfall(overload: LoadOverload | None) -> Iterator[str]:
    """Yield a sentence if the nodes of a sizing plan have less CPU than its load needs."""
    if overload and overload.demand_milli > overload.allocatable_milli:
        needed, allocatable = human_cpu(overload.demand_milli), human_cpu(overload.allocatable_milli)
        nodes = "surviving nodes" if overload.failure else "nodes"
        yield f"The load needs {needed} CPU, and the {nodes} have {allocatable}."
