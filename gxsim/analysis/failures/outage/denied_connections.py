"""Collect the connections that NetworkPolicies deny during a run, from every component that makes connections."""

from collections.abc import Callable, Iterable, Iterator
from operator import attrgetter

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, NoGap, Note
from gxsim.model.base.table import Table
from gxsim.model.prometheus.prometheus import MonitoringSetup
from gxsim.model.spec.model import Model
from gxsim.monitoring.config.monitoring_programs import ALERTMANAGER_SIGNATURE, PROMETHEUS_SIGNATURE, find_programs
from gxsim.simulation.dependencies.graph import FROM_CHANNELS, FROM_PATHS, GROUP, PATH, Dependency
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.policy_denials import DeniedConnection, find_denied_connections
from gxsim.simulation.results.denied_connections import (
    CONSENSUS,
    KINDS,
    LEDGER,
    NEED,
    NOTIFICATION,
    REQUEST,
    SCRAPE,
    DeniedConnectionRow,
    denied_connection_table,
    find_denied_calls,
)
from gxsim.util.sharing import SharedResults
lazy from gxsim.fabric.links import channel_links
lazy from gxsim.monitoring.base.run import MonitoredRun
lazy from gxsim.monitoring.config.monitoring_setup import monitoring_setup
lazy from gxsim.monitoring.diagnosis.denied_requests import denied_notifications, denied_scrapes, may_deny_scrapes_since

DenialsByKind = dict[str, Iterable[DeniedConnection]]

identify_connection = attrgetter("kind", "caller", "target", "port", "is_certain")  # in a row of the table
_SETUPS = SharedResults[SimulationStart, MonitoringSetup | None]()


def denied_connections_table(case: Case, health: Health) -> tuple[Table[DeniedConnectionRow], list[Note]]:
    """Build the table ``refused_connections`` for a run, with notes on its assumptions and gaps."""
    return _collect_denials(case, health, find_denied_calls(health), lambda: _all_monitoring_denials(case, health))


def later_denials_table(run: ObservedRun) -> Table[DeniedConnectionRow]:
    """Return the rows of ``denied_connections_table`` for the connections that are first denied from ``run.from_s`` on.

    Resolving every scrape is a large share of the cost of a failure, so it is left out where it adds no such row.
    """
    calls = list(find_denied_calls(run.health))
    # A denied dependency has no row if the same connection is denied as a scrape, at whatever time.
    has_later_calls = any(connection.denial.from_s >= run.from_s for _, connection in calls)
    since_s = 0.0 if has_later_calls else run.from_s
    table, _ = _collect_denials(run.case, run.health, calls, lambda: _later_monitoring_denials(run, since_s))
    earlier = {identify_connection(row) for row in table.records() if row.from_s < run.from_s}
    return table.keep(lambda row: identify_connection(row) not in earlier)


def denied_links_table(case: Case, health: Health) -> Table[DeniedConnectionRow]:
    """Build the table of denied connections quickly, for ledgers, consensus groups and monitoring only.

    Denied dependencies and requests are included only if a ledger has an outbox, which needs them.
    """
    has_outbox = any(ledger.outbox for ledger in health.model.ledgers)
    calls = find_denied_calls(health) if has_outbox else ()
    return _collect_denials(case, health, calls, lambda: _all_monitoring_denials(case, health))[0]


def _collect_denials(
    case: Case,
    health: Health,
    denied_calls: Iterable[tuple[Dependency, DeniedConnection]],
    find_monitoring_denials: Callable[[], DenialsByKind],
) -> tuple[Table[DeniedConnectionRow], list[Note]]:
    """Combine the *denied_calls* with the denials of ledgers, consensus groups and monitoring."""
    calls = [(_row_kind(dependency, health.model), denial) for dependency, denial in denied_calls]
    calls += [(LEDGER, denial) for denial in _channel_denials(health)]
    for links in health.intrinsic.voter_links.values():
        calls += [(CONSENSUS, denial) for denial in links.denied_connections()]
    by_kind: DenialsByKind = {kind: [denial for call_kind, denial in calls if call_kind == kind] for kind in KINDS}
    notes = [note for group, links in health.intrinsic.voter_links.items() for note in links.notes(group.key)]
    try:
        by_kind |= find_monitoring_denials()
    except ScenarioError:
        reason = "the monitoring configuration has an error; see gxsim alerts"
        subject = "denied scrapes and notifications"
        notes.append(Note(category=UNKNOWN, subject=subject, reason=reason, no_gap=NoGap.NOT_ASKED))
    return denied_connection_table(by_kind, health.timeline.horizon_s, case.file_names), notes


def denied_monitoring_table(run: MonitoredRun, setup: MonitoringSetup) -> Table[DeniedConnectionRow]:
    """Build the table ``refused_connections`` with only the scrapes and notifications of *setup*."""
    return denied_connection_table(_monitoring_denials(run, setup), run.timeline.horizon_s, run.case.file_names)


def uncertain_denial_notes(table: Table[DeniedConnectionRow]) -> Iterator[Note]:
    """Yield a note for each connection in *table* that may or may not be denied."""
    for row in (row for row in table.records() if not row.is_certain):
        subject = f"whether {row.caller} may connect to {row.target} on {row.port}"
        gap = Gap((), GapReason.UNCERTAIN_CONNECTION, f"{row.caller} to {row.target}")
        yield Note(category=UNKNOWN, subject=subject, reason=f"{row.why}; simulated as allowed", gap=gap)


def _row_kind(dependency: Dependency, model: Model) -> str:
    """Return the row kind for a denied *dependency*; empty if a path, channel or group reports it more precisely."""
    if dependency.source.kind == PATH:
        return REQUEST
    if dependency.origin == FROM_CHANNELS:
        return LEDGER if any(dependency.target.key == ledger.outbox for ledger in model.ledgers) else ""
    return "" if dependency.origin == FROM_PATHS or dependency.target.kind == GROUP else NEED


def _read_in_cluster_setup(case: Case) -> MonitoringSetup | None:
    """Read the monitoring configuration, if Prometheus or Alertmanager runs in the cluster."""
    if not any(find_programs(case.cluster, signs) for signs in (PROMETHEUS_SIGNATURE, ALERTMANAGER_SIGNATURE)):
        return None
    return monitoring_setup(case)


def _all_monitoring_denials(case: Case, health: Health) -> DenialsByKind:
    setup = _read_in_cluster_setup(case)
    return _monitoring_denials(MonitoredRun(case=case, health=health, tables={}), setup) if setup else {}


def _later_monitoring_denials(run: ObservedRun, since_s: float) -> DenialsByKind:
    setup = _SETUPS.get(run.start, (), lambda: _read_in_cluster_setup(run.case))
    if not setup:
        return {}
    return _monitoring_denials(MonitoredRun(case=run.case, health=run.health, tables={}), setup, since_s)


def _monitoring_denials(run: MonitoredRun, setup: MonitoringSetup, since_s: float = 0.0) -> DenialsByKind:
    """Return the scrapes and notifications that NetworkPolicies deny in *run*, by kind.

    The scrapes may be left out if each is first denied before *since_s*.
    """
    scrapes = denied_scrapes(run, setup) if may_deny_scrapes_since(run, setup, since_s) else ()
    return {SCRAPE: scrapes, NOTIFICATION: denied_notifications(run, setup)}


def _channel_denials(health: Health) -> Iterator[DeniedConnection]:
    """Yield the connections between the components of each Fabric channel that NetworkPolicies deny."""
    for ledger in health.model.ledgers:
        for _, link in channel_links(ledger, health):
            yield from find_denied_connections(health.timeline, health.denials, link)
