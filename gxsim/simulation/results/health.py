"""The tables ``health``, ``failing`` and ``uptime``: when and why each object in the dependency graph was unhealthy."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.model.base.table import AnyTable, Joined, Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, GROUP, PATH, SERVICE, Vertex
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.outages import CALLED_KINDS, Outage, called_or_dependent, find_outages
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES, is_selector
from gxsim.simulation.dependencies.root_cause import RootCauseFinder, immediate_reason
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.services import SERVICES
from gxsim.util.kernels.intervals import durations, runs, total_duration_s
from gxsim.util.units import human_duration, listed

RETRY, WAIT = "retry", "wait"  # what may rescue the requests of a failing path
CHAIN_SEPARATOR = " > "
Why = Annotated[Reason | str, "Explanation of the cause", "Why"]
FirstCause = Annotated[str, "Root cause, as namespace/Kind/name", "Root cause"]
Chain = Annotated[Joined, "Dependency chain from this object to the root cause, separated by >"]
UPTIME_KINDS = (PATH, CHANNEL, CONTROL_PLANE.kind, GROUP, SERVICE)  # in row order


class HealthRow(Row, frozen=True):
    """Intervals in which an object in the dependency graph is degraded, is down or may be down."""

    object: Annotated[str, "Namespace and name of the object", "Object"]
    kind: Annotated[str, "Kind of the object, such as Service, Deployment, Volume, Path or Channel", "Kind"]
    from_s: Annotated[float, "Start of the interval", "From"]
    to_s: Annotated[float, "End of the interval, or of the run", "To"]
    state: Annotated[str, "degraded, may fail (through an uncertain dependency) or fails", "State"]
    why: Why
    first_cause: FirstCause
    chain: Chain


HEALTH = TableSchema.of(HealthRow, "health", given_by=("gxsim run", "gxsim explain", "gxsim paths", "gxsim ledger"))


class FailingRow(Row, frozen=True):
    """Request paths, channels, DNS, Services and workloads without a Service that go down or may go down."""

    object: Annotated[str, "Namespace and name of the object", "Object"]
    kind: Annotated[str, "Kind of the object", "Kind"]
    state: Annotated[str, "Worst state: may fail or fails", "State"]
    failing_s: Annotated[float, "Total time in that state; inf if it has not ended when the run does", "For"]
    may_fail_s: Annotated[float, "Total further time for which it may be down"]
    from_s: Annotated[float, "Time when that state first began", "From"]
    to_s: Annotated[float | None, "Time when that state last ended; empty if it did not end"]
    by_itself: Annotated[
        bool, "Whether the object itself had no ready endpoints or pods, as opposed to a failed dependency"
    ]
    needs: Annotated[str, "Failed dependency, if any, as namespace/Kind/name"]
    why: Why
    first_cause: FirstCause
    chain: Chain
    other_causes: Annotated[str, "Other root causes, if any, and the time attributed to each"]
    cut: Annotated[str, "For a channel, the partition or network policy that blocks it, if any"]


FAILING = TableSchema.of(
    FailingRow, "failing", given_by=("gxsim run", "gxsim lose", "gxsim drain", "gxsim paths", "gxsim ledger")
)


class HealthCause(NamedTuple):
    """The cells that explain why an object is unhealthy. They are empty if it is not explained."""

    needs: str = ""
    why: Reason | str = ""
    first_cause: str = ""
    chain: Joined = Joined()


def health_table(
    health: Health, vertices: Iterable[Vertex] | None = None, *, explains: bool = True
) -> Table[HealthRow]:
    """Build the table ``health`` for *vertices* (default: all) in time order. *explains* adds root causes."""
    finder, rows = RootCauseFinder(health), []
    for vertex in health.vertices if vertices is None else vertices:
        for interval in health.intervals(vertex):
            cause = _find_cause(finder, vertex, interval.from_s) if explains else HealthCause()
            rows.append(
                HealthRow(
                    object=vertex.key,
                    kind=vertex.kind,
                    from_s=interval.from_s,
                    to_s=interval.to_s,
                    state=STATES[interval.state],
                    why=cause.why,
                    first_cause=cause.first_cause,
                    chain=cause.chain,
                )
            )
    return HEALTH.build(sorted(rows, key=lambda row: (row.from_s, row.kind, row.object)))


def failing_table(health: Health, from_s: float, *, explains: bool = True) -> Table[FailingRow]:
    """Build the table ``failing`` of all outages that begin at *from_s* or later."""
    outages = find_outages(health, from_s=from_s, vertices=called_or_dependent(health), include_at_risk=True)
    return outage_table(health, outages, from_s, explains=explains)


def outage_table(
    health: Health, outages: Iterable[Outage], from_s: float, *, explains: bool = True
) -> Table[FailingRow]:
    """Build the table ``failing`` from the *outages* of a failure at *from_s*; *explains* adds root causes."""
    finder, rows = RootCauseFinder(health), []
    for outage in outages:
        vertex = outage.vertex
        at_risk = (interval for interval in health.intervals(vertex, from_s) if interval.state == MAY_FAIL)
        cause, other_causes, cut = _explain_outage(finder, outage) if explains else (HealthCause(), "", "")
        rows.append(
            FailingRow(
                object=outage.name,
                kind=vertex.kind,
                state=STATES[FAILS if outage.is_certain else MAY_FAIL],
                failing_s=math.inf if outage.is_permanent else outage.observed_s,
                may_fail_s=total_duration_s(at_risk) if outage.is_certain else outage.observed_s,
                from_s=outage.start_s,
                to_s=outage.end_s,
                by_itself=bool(health.intrinsic(vertex).at(outage.start_s) == FAILS),
                needs=cause.needs,
                why=cause.why,
                first_cause=cause.first_cause,
                chain=cause.chain,
                other_causes=other_causes,
                cut=cut,
            )
        )
    return FAILING.build(sorted(rows, key=_sort_key))


def _explain_outage(finder: RootCauseFinder, outage: Outage) -> tuple[HealthCause, str, str]:
    """Return the main cause of *outage*, a summary of its other causes, and what blocks a channel's connections."""
    vertex, intervals = outage.vertex, outage.intervals
    cause = _find_main_cause(finder, vertex, intervals)
    cut = finder.describe_network_block(finder.chain(vertex, intervals[0].from_s)) if vertex.kind == CHANNEL else ""
    return cause, _other_root_causes(finder, vertex, intervals, cause), cut


def _find_main_cause(finder: RootCauseFinder, vertex: Vertex, intervals: Sequence[HealthInterval]) -> HealthCause:
    """Return the cause of the first of *intervals*, or for a request path of the longest."""
    if vertex.kind == PATH:
        return _main_root_cause(finder, vertex, max(intervals, key=lambda interval: interval.to_s - interval.from_s))
    return _find_cause(finder, vertex, intervals[0].from_s)


def dependent_counts(failing: Iterable[FailingRow]) -> Counter[str]:
    """Count, for each object, how many others are certainly down because of it, directly or indirectly."""
    chains = (row.chain.items for row in failing if row.state == STATES[FAILS])
    return Counter(name for chain in chains for name in chain[1:])


def count_dependents(health: Health, from_s: float) -> Counter[str]:
    """Return the ``dependent_counts`` of the outages from *from_s* on, without building the table ``failing``."""
    finder, outages = RootCauseFinder(health), find_outages(health, from_s=from_s, vertices=called_or_dependent(health))
    chains = (_find_main_cause(finder, outage.vertex, outage.intervals).chain.items for outage in outages)
    return Counter(name for chain in chains for name in chain[1:])


def is_policy(qualified_name: str) -> bool:
    """Return True if a qualified name such as ``shop/NetworkPolicy/deny`` names a network policy of any kind."""
    return qualified_name.rpartition("/")[0].endswith("NetworkPolicy")


def find_permanent_policy_outages(health: Health, failing: Table[FailingRow]) -> dict[Vertex, HealthCause]:
    """Map the objects in *failing* that a network policy keeps down at the end to their causes."""
    if not health.denials:
        return {}
    finder = RootCauseFinder(health)
    permanent = {(row.kind, row.object) for row in failing.records() if row.to_s is None}
    vertices = (v for v in health.graph.vertices if (v.kind, v.key) in permanent and health.status(v).states[-1])
    at_end = {vertex: _find_cause(finder, vertex, health.timeline.horizon_s) for vertex in vertices}
    return {vertex: cause for vertex, cause in at_end.items() if is_policy(cause.first_cause)}


def _find_cause(finder: RootCauseFinder, vertex: Vertex, time_s: float) -> HealthCause:
    """Return the root cause of *vertex* at *time_s*, and the dependency that it lacks, if any."""
    chain = finder.chain(vertex, time_s)
    first = next(step.dependency for step in chain if not (step.dependency and is_selector(step.dependency)))
    names = tuple(step.vertex.qualified_name for step in chain)
    needs = first.target.qualified_name if first else ""
    return HealthCause(needs, immediate_reason(chain), names[-1], Joined(names, CHAIN_SEPARATOR))


def _main_root_cause(finder: RootCauseFinder, path: Vertex, interval: HealthInterval) -> HealthCause:
    """Return the root cause of *path* at the start of *interval*, or at its middle if that dependency recovered."""
    middle_s = (interval.from_s + interval.to_s) / 2
    dependency = finder.chain(path, interval.from_s)[0].dependency
    persists = dependency is None or finder.states.target_state(dependency).at(middle_s) >= interval.state
    return _find_cause(finder, path, interval.from_s if persists else middle_s)


def _other_root_causes(
    finder: RootCauseFinder, vertex: Vertex, intervals: Sequence[HealthInterval], main: HealthCause
) -> str:
    """Summarise the *intervals* whose root cause differs from the *main* one, as in ``10m due to Link/loss-1``."""
    downtime_s, explanations = defaultdict[str, float](float), dict[str, str]()
    for interval in intervals if len(intervals) > 1 else ():
        cause = _find_cause(finder, vertex, interval.from_s)
        downtime_s[cause.first_cause] += interval.to_s - interval.from_s
        explanations.setdefault(cause.first_cause, "" if cause.why == main.why else f" ({cause.why})")
    downtime_s.pop(main.first_cause, None)
    others = [f"{human_duration(time_s)} due to {name}{explanations[name]}" for name, time_s in downtime_s.items()]
    return listed(others, 3) if others else ""


def _sort_key(row: FailingRow) -> tuple[int, bool, float, str]:
    """Return the sort key of a ``failing`` row: by kind, down before at risk, longest first, then by name."""
    kind = CALLED_KINDS.index(row.kind) if row.kind in CALLED_KINDS else len(CALLED_KINDS)
    return kind, row.state != STATES[FAILS], -round(row.failing_s / 60, 0), row.object


class UptimeRow(Row, frozen=True):
    """Availability of request paths, channels, the control plane, consensus groups and Services."""

    object: Annotated[str, "Namespace and name of the object", "Object"]
    kind: Annotated[str, "Kind of the object", "Kind"]
    available_percent: Annotated[float, "Percentage of the run in which it was not known to be down", "Available"]
    failing_s: Annotated[float, "Total downtime; for a consensus group, time without quorum", "Total downtime"]
    outages: Annotated[int, "Number of outages", "Outages"]
    longest_s: Annotated[float, "Duration of the longest outage", "Longest"]
    may_fail_s: Annotated[float, "Additional time in which it may be down", "May be down"]
    available_low_percent: Annotated[float | None, "Minimum availability across runs; empty for a single run"] = None
    available_high_percent: Annotated[float | None, "Maximum availability across runs"] = None
    available_mean_percent: Annotated[float | None, "Mean availability across runs"] = None


UPTIME = TableSchema.of(UptimeRow, "uptime")


def uptime_table(health: Health) -> Table[UptimeRow]:
    """Build the table ``uptime`` for one run."""
    horizon_s, rows = health.timeline.horizon_s, []
    for vertex in (vertex for kind in UPTIME_KINDS for vertex in health.graph.vertices_by_kind(kind)):
        times_s, states = health.status(vertex)
        durations_s = durations(times_s, horizon_s)
        outages_s = [float(durations_s[first:past].sum()) for first, past in zip(*runs(states == FAILS), strict=True)]
        rows.append(
            UptimeRow(
                object=vertex.key,
                kind=vertex.kind,
                available_percent=100 * (1 - sum(outages_s) / horizon_s),
                failing_s=float(sum(outages_s)),
                outages=int(np.count_nonzero(outages_s)),
                longest_s=max(outages_s, default=0.0),
                may_fail_s=float(durations_s[states == MAY_FAIL].sum()),
            )
        )
    return UPTIME.build(rows)


def services_without_pods(tables: Mapping[str, AnyTable]) -> list[str]:
    """Return the Services that are down for the whole run because they select no pod. ``services`` omits them."""
    with_pods = {row.service for row in SERVICES.read(tables)}
    down = (row for row in UPTIME.read(tables) if row.kind == SERVICE and not row.available_percent)
    return [row.object for row in down if row.object not in with_pods]
