"""The titles of a run's charts. Each states what its chart shows."""

from collections.abc import Sequence

from gxsim.analysis.scenario.result import Result
from gxsim.report.failures.user_rows import UserRow
from gxsim.report.text.formatting import listed, percent
from gxsim.simulation.results.nodes import NODES
from gxsim.simulation.results.quorum import QuorumSeries
from gxsim.simulation.results.services import ServiceEndpointsRow
from gxsim.simulation.results.workloads import NODE_LOSSES
from gxsim.util.kernels.quorum import majority
from gxsim.util.units import counted, plural, time_of_day

MAX_NAMES = 2


def describe_users(result: Result, rows: Sequence[UserRow], *, has_ledger: bool) -> str:
    """Say between which times the requests and writes of *rows* fail."""
    periods_s: list[tuple[float, float]] = []
    for row in rows:
        periods_s += [*row.down, *row.stalled]
        if row.errors:
            periods_s += [(segment.from_s, segment.to_s) for segment in row.errors.segments]
    subject = "User requests or ledger writes" if has_ledger else "User requests"
    if not periods_s:
        return subject
    verb = "fail" if any(row.down or row.errors for row in rows) else "may stall"
    first_s, last_s = min(from_s for from_s, _ in periods_s), max(to_s for _, to_s in periods_s)
    clock_s = result.case.scenario.clock_s
    end = "the end of the run" if last_s >= result.timeline.horizon_s else time_of_day(last_s, clock_s)
    return f"{subject} {verb} between {time_of_day(first_s, clock_s)} and {end}"


def describe_services(services: Sequence[ServiceEndpointsRow]) -> str:
    """Count the *services*, which are rows of the table ``services``, that lose all or some of their endpoints."""
    down = sum(1 for service in services if service.none_s)
    degraded = len(services) - down
    if not down:
        return f"{counted(degraded, 'Service')} {plural(degraded, 'loses', 'lose')} some endpoints"
    text = f"{counted(down, 'Service')} {plural(down, 'loses', 'lose')} all endpoints"
    return f"{text}, and {degraded} {plural(degraded, 'loses', 'lose')} some" if degraded else text


def describe_errors(rows: Sequence[UserRow]) -> str:
    """Name the object of *rows* with the highest share of failed connections."""
    peaks = {row.label: row.errors.peak for row in rows if row.errors}
    label = max(peaks, key=peaks.__getitem__, default="")
    return f"Up to {percent(100 * peaks.get(label, 0))} of new connections to {label} fail"


def describe_nodes(result: Result) -> str:
    """Say which nodes and how many pods fail."""
    nodes = list(dict.fromkeys(failure.node for failure in NODE_LOSSES.read(result.tables)))
    if nodes:
        return f"{listed(nodes, MAX_NAMES)} {plural(len(nodes), 'goes', 'go')} down"
    return "No node goes down"


def describe_quorum(groups: Sequence[QuorumSeries]) -> str:
    """Name the *groups* that have too few members up at some time."""
    if names := [group.name for group in groups if group.up.min() < majority(group.voters)]:
        return f"Too few members are up for a quorum in {listed(names, MAX_NAMES)}"
    return "Every consensus group has a majority of its members up"


def describe_ledgers(result: Result) -> str:
    """Name the channel with the largest backlog."""
    worst = max(result.ledgers, key=lambda series: series.most_outbox.max(), default=None)
    if worst is None or worst.most_outbox.max() < 1:
        return "No channel builds up a backlog"
    return f"The backlog of channel {worst.name} peaks at {counted(round(worst.most_outbox.max()), 'command')}"


def describe_node_load(result: Result) -> str:
    """Name the node and the resource of which the highest share is requested."""
    shares = []
    for row in NODES.read(result.tables):
        for resource, load in (("CPU", row.cpu), ("memory", row.memory)):
            if load.allocatable:
                shares.append((100 * load.requests / load.allocatable, resource, row.node))
    if not shares:
        return "No node has allocatable CPU or memory"
    share, resource, node = max(shares)
    return f"Requests reach {percent(share)} of the {resource} of {node}"
