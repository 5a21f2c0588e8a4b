"""Report the largest load factors and what limits them, for ``headroom``, ``forecast`` and ``size``."""

import math
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from gxsim.analysis.core.failures import FailureKind
from gxsim.analysis.headroom.load_limits import (
    FACTORS,
    LOAD,
    N_MINUS_1,
    NOW,
    ZONE_DOWN,
    LoadLimit,
    LoadLimits,
    LoadOverload,
)
from gxsim.analysis.remediation.propose import propose_for_overload
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.common.answer import Fix
from gxsim.report.common.proposals import proposal_fix
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.util.units import human_cpu

FAILURES = {N_MINUS_1: "a node", ZONE_DOWN: "a zone"}
SITUATIONS = {NOW: "all nodes up", N_MINUS_1: "a node down", ZONE_DOWN: "a zone down"}


def format_factor(limit: LoadLimit) -> str:
    """Format the factor of *limit*, such as ``2.4x``."""
    if limit.is_lower_bound:
        return f"at least {limit.factor:g}x"
    return f"{limit.factor:g}x" if limit.factor else "none"


def load_headline(load: LoadLimits) -> str:
    """Say how much load is carried in each situation."""
    now = load.limits[NOW]
    subject = f"Namespace {load.scope.namespace}" if load.scope.namespace else "The cluster"
    amount = f"only {now.factor:g}x" if now.factor < 1 else format_factor(now)
    basis = "this load" if load.is_multiplied else "today's load"
    others = [
        f"{format_factor(load.limits[name])} with {what} down" for name, what in FAILURES.items() if name in load.limits
    ]
    rest = f"; {', '.join(others)}." if others else "."
    return f"{subject} carries {amount} {basis}{rest}"


def describe_situation(situation: str, limit: LoadLimit) -> str:
    """Name the nodes that are down in *situation*, for a table."""
    if situation == NOW:
        return "all up"
    if limit.failure is None:
        return f"any {FAILURES[situation].removeprefix('a ')} down"
    is_zone = limit.failure.kind is FailureKind.ZONE
    return f"zone {limit.failure.name} down" if is_zone else f"{join_nodes([limit.failure.name], 22)} down"


def bottleneck_cells(limit: LoadLimit) -> tuple[str, str]:
    """Return the workloads that set *limit*, and what limits the worst one."""
    if limit.is_lower_bound:
        return "–", "–"
    return join_names([str(entry.workload) for entry in limit.overloaded], 40), limit.overloaded[0].bottleneck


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
    columns = (Heading("Nodes"), Heading("Max load", numeric=True, keep_if_constant=True), *bottleneck_headings())
    return Grid(name=LOAD.name, title="Largest load", columns=columns, rows=rows)


def bottleneck_headings() -> tuple[Heading, Heading]:
    return Heading("First overloaded", keep_if_constant=True), Heading("Limited by", keep_if_constant=True)


def recovery_facts(load: LoadLimits) -> Iterator[str]:
    """Yield the higher load that is carried after a failure, once its pods run elsewhere."""
    recovered = [(name, limit.recovered) for name, limit in load.limits.items() if limit.recovered]
    if factors := [f"{format_factor(limit)} with {FAILURES[name]} down" for name, limit in recovered]:
        yield f"Once pods are replaced, it carries {listed(factors)}."


def interruption_facts(load: LoadLimits) -> Iterator[str]:
    """Yield the workloads that the smallest failure leaves without a pod, which the factors do not show."""
    for name, what in FAILURES.items():
        if name in load.limits and (interrupted := sorted(map(str, load.limits[name].interrupted))):
            yield f"At any load, losing {what} can take down {join_names(interrupted, 36)} (see gxsim survive)."
            return


def format_coverage(share: float) -> str:
    """Format *share* as a percentage, rounded down so that 100% means all."""
    return f"{math.floor(100 * share + 1e-9)}%"


def coverage_fact(load: LoadLimits) -> str:
    """Say for how much of the requested CPU the usage is known, and at which time it was taken."""
    busy = ""
    if load.busy_unix_s is not None:
        busy = f"; load is that of the busy time, {datetime.fromtimestamp(load.busy_unix_s, UTC):%Y-%m-%d %H:%M} UTC"
    return f"Usage covers {format_coverage(load.coverage)} of the requested CPU{busy}."


def load_fixes(load: LoadLimits) -> Iterator[Fix]:
    """Yield the remedy for the lowest limit."""
    sustained = [limit.sustained for limit in load.limits.values() if limit.sustained.factor < 1]
    lowest = sustained[0] if sustained else min(load.limits.values(), key=lambda limit: limit.factor)
    for entry in lowest.overloaded[:1]:
        yield proposal_fix(propose_for_overload(entry.cause))


def load_caveats(load: LoadLimits) -> Iterator[str]:
    """Yield the workloads that a failure takes down at any load, and the factors that depend on scheduling order."""
    for name, what in FAILURES.items():
        if name in load.limits and (stranded := sorted(map(str, load.limits[name].stranded))):
            yield f"Not counted with {what} down: {join_names(stranded, 45)} (cannot move)."
            break
    if contested := [SITUATIONS[name] for name, limit in load.limits.items() if limit.is_contested]:
        situations = "" if len(contested) == len(load.limits) else f" with {listed(contested, conjunction='or')}"
        yield f"The maximum load{situations} depends on scheduling order."


def overload_command(load: LoadLimits) -> Sequence[str]:
    """Return the command that simulates the lowest limit being exceeded, or nothing if there is no limit."""
    lowest = min(load.limits.values(), key=lambda limit: limit.factor)
    if lowest.is_lower_bound:
        return ()
    above = next(factor for factor in FACTORS if factor > max(1.05 * lowest.factor, 0.99) or factor == FACTORS[-1])
    name = load.scope.workload or load.scope.namespace
    option = () if above == 1 else ("--load", f"{name}={above:g}x".removeprefix("="))
    if lowest.failure:
        return "lose", lowest.failure.key.target, *option
    return ("whatif", *option) if option else ()


def describe_overload(overload: LoadOverload | None) -> Iterator[str]:
    """Yield a sentence on the *overload* of a sizing plan, if there is one."""
    if overload:
        names = join_names([str(entry.workload) for entry in overload.workloads], 36)
        when = ""
        if overload.failure:
            when = " with a zone down" if overload.failure.kind is FailureKind.ZONE else " after a node failure"
        yield f"This load overloads {names}{when}, limited by {overload.workloads[0].bottleneck}."


def shortfall_facts(overload: LoadOverload | None) -> Iterator[str]:
    """Yield a sentence if the nodes of a sizing plan have less CPU than its load needs."""
    if overload and overload.demand_milli > overload.allocatable_milli:
        needed, allocatable = human_cpu(overload.demand_milli), human_cpu(overload.allocatable_milli)
        nodes = "surviving nodes" if overload.failure else "nodes"
        yield f"The load needs {needed} CPU, and the {nodes} have {allocatable}. Raise requests, then size again."


def overload_fixes(overload: LoadOverload | None) -> Iterator[Fix]:
    """Yield the remedy for the worst workload of *overload*, if there is one."""
    for entry in overload.workloads[:1] if overload else ():
        yield proposal_fix(propose_for_overload(entry.cause))
