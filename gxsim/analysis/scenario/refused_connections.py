"""What the network policies of a run refuse, gathered from all parts that make connections."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.model.base.notes import UNKNOWN, Note
from gxsim.model.base.table import Table
from gxsim.model.prometheus.prometheus import MonitoringSetup
from gxsim.model.spec.model import Model
from gxsim.monitoring.config.monitoring_programs import ALERTMANAGER_SIGNS, PROMETHEUS_SIGNS, programs_of
from gxsim.simulation.dependencies.graph import FROM_CHANNELS, FROM_PATHS, GROUP, PATH, Dependency
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.pod_links import Refused, refused_on
from gxsim.simulation.dependencies.refused_calls import refused_calls
from gxsim.simulation.results.refused_connections import (
    CONSENSUS,
    KINDS,
    LEDGER,
    NEED,
    NOTIFICATION,
    REQUEST,
    SCRAPE,
    refusal_table,
)

if TYPE_CHECKING:
    from gxsim.monitoring.base.run import Run


def refused_connections(case: Case, health: Health) -> tuple[Table, list[Note]]:
    """The table ``refused_connections`` of the run of *health*, and notes on what it rests on or lacks."""
    return _gathered(case, health, refused_calls(health))


def refused_links(case: Case, health: Health) -> Table:
    """The same table, which may lack the rows of needs and requests, as these take long to find."""
    has_outbox = any(ledger.outbox for ledger in health.model.ledgers)
    return _gathered(case, health, refused_calls(health) if has_outbox else ())[0]


def _gathered(case: Case, health: Health, of_needs: Iterable[tuple[Dependency, Refused]]) -> tuple[Table, list[Note]]:
    calls = [(_kind_of(dependency, health.model), one) for dependency, one in of_needs]
    calls += [(LEDGER, one) for one in _of_channels(health)]
    calls += [(CONSENSUS, one) for links in health.own.voter_links.values() for one in links.refused()]
    by_kind: dict[str, Iterable[Refused]] = {kind: [one for own, one in calls if own == kind] for kind in KINDS}
    notes = [note for group, links in health.own.voter_links.items() for note in links.notes(group.key)]
    try:
        by_kind |= _of_monitoring_pods(case, health)
    except ScenarioError:
        reason = "the monitoring configuration has an error; see gxsim alerts"
        notes.append(Note(category=UNKNOWN, subject="denied scrapes and notifications", reason=reason))
    return refusal_table(by_kind, health.timeline.horizon_s, case.file_names), notes


def refused_in_monitoring(run: Run, setup: MonitoringSetup) -> Table:
    """The same table with only the scrapes and notifications of *setup*."""
    return refusal_table(_of_monitoring(run, setup), run.timeline.horizon_s, run.case.file_names)


def notes_on_doubts(table: Table) -> Iterator[Note]:
    """A note on each connection of *table* that only may be refused."""
    for row in (row for row in table.rows() if not row["is_certain"]):
        subject = f"whether {row['caller']} may connect to {row['target']} on {row['port']}"
        yield Note(category=UNKNOWN, subject=subject, reason=f"{row['why']}; simulated as allowed")


def _kind_of(dependency: Dependency, model: Model) -> str:
    """The kind of its rows; empty for one whose connections a path, a channel or a group lists more exactly."""
    if dependency.source.kind == PATH:
        return REQUEST
    if dependency.origin == FROM_CHANNELS:
        return LEDGER if any(dependency.target.key == ledger.outbox for ledger in model.ledgers) else ""
    return "" if dependency.origin == FROM_PATHS or dependency.target.kind == GROUP else NEED


def _of_monitoring_pods(case: Case, health: Health) -> dict[str, Iterable[Refused]]:
    """Nothing unless a workload runs Prometheus or Alertmanager, as only the connections of their pods are judged."""
    if not any(programs_of(case.cluster, signs) for signs in (PROMETHEUS_SIGNS, ALERTMANAGER_SIGNS)):
        return {}
    from gxsim.monitoring.base.run import Run
    from gxsim.monitoring.config.monitoring_setup import (
        monitoring_setup,  # start-up time: many clusters have no monitoring
    )

    return _of_monitoring(Run(case=case, health=health, tables={}), monitoring_setup(case))


def _of_monitoring(run: Run, setup: MonitoringSetup) -> dict[str, Iterable[Refused]]:
    from gxsim.monitoring.diagnosis.refused_requests import refused_notifications, refused_scrapes  # start-up time

    return {SCRAPE: refused_scrapes(run, setup), NOTIFICATION: refused_notifications(run, setup)}


def _of_channels(health: Health) -> Iterator[Refused]:
    for ledger in health.model.ledgers:
        from gxsim.fabric.links import channel_links  # start-up time: most clusters have no channel

        for _, link in channel_links(ledger, health):
            yield from refused_on(health.timeline, health.refusals, link)
