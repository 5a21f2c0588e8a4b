"""Tables about alerts: what fires for each failure, who is notified, and which rules are broken."""

from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from pathlib import PurePath

from gxsim.commands.failures.alerts.result import Alerting, judge_failure
from gxsim.model.prometheus.alert_verdicts import FIRES, NEVER, VERDICTS, WITHOUT_NEED
from gxsim.monitoring.diagnosis.alert_tables import (
    ALERTS,
    FAILURES,
    SILENT,
    AlertFailureRow,
    AlertRow,
    AlertRuleRow,
)
from gxsim.report.text.formatting import approximate_range, duration, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.grouping import group_by

RULE_TONES: dict[str, Tone] = {FIRES: "good", WITHOUT_NEED: "bad", NEVER: "warn"}
RULE_LABELS = {WITHOUT_NEED: "false alarm", NEVER: "never fires"}


def coverage_grid(result: Alerting) -> Grid:
    """Tabulate the first alert and notification of each failure. Standard failures that fare alike share a row."""

    def outcome(failure: AlertFailureRow) -> tuple[object, ...]:
        kind = result.kinds.get(failure.failure) or failure.failure
        return kind, judge_failure(failure), bool(failure.services), tuple(failure.alerts[:1])

    failures = sorted(
        result.alert_failures.records(), key=lambda failure: (-judge_failure(failure), -len(failure.services))
    )
    rows = []
    for group in group_by(failures, outcome).values():
        first = group[0]
        rows.append(
            row(
                _first_of([failure.failure for failure in group]),
                Cell(str(len(first.services)), "bad" if first.services else "quiet"),
                first.alerts[0] if first.alerts else Cell("none", "bad" if first.services else "warn"),
                _delays(failure.fires_after_s for failure in group),
                _notified(group, is_unknown=first.is_unknown) if first.alerts else "–",
            )
        )
    columns = (
        Heading("Failure"),
        Heading("Services down", numeric=True, min_terminal_width=104),
        Heading("First alert"),
        Heading("Fires after", numeric=True),
        Heading("Notifies after", numeric=True),
    )
    return Grid(name=FAILURES.name, title="Coverage", columns=columns, rows=tuple(rows))


def firing_grid(result: Alerting) -> Grid:
    """Tabulate the alerts by rule and receiver, those of failures first."""
    alerts = sorted(result.alerts.records(), key=lambda alert: not alert.failure)
    rows = []
    for group in group_by(alerts, lambda alert: (bool(alert.failure), alert.alert, alert.receiver)).values():
        first, subjects = group[0], [alert.subject for alert in group if alert.subject]
        rows.append(
            row(
                first.alert,
                _first_of(subjects) or "–",
                _delays(alert.fires_after_s for alert in group) if first.failure else Cell("false alarm", "warn"),
                first.receiver or "–",
                _notified(group, is_unknown=first.notifications is None),
            )
        )
    timing = (Heading("Fires after", numeric=True), Heading("Receiver"), Heading("Notifies after", numeric=True))
    columns = (Heading("Alert"), Heading("Subject", min_terminal_width=110), *timing)
    return Grid(name=ALERTS.name, title="Alerts", columns=columns, rows=tuple(rows))


def rules_grid(result: Alerting) -> Grid:
    """Tabulate the verdict on each rule."""
    return draw_table(
        result.alert_rules,
        "Rules",
        "alert",
        (
            "verdict",
            lambda rule: Cell(RULE_LABELS.get(rule.verdict, rule.verdict), RULE_TONES.get(rule.verdict, "quiet")),
        ),
        ("failures", lambda rule: str(rule.failures or "–")),
        "why",
        rows=sorted(result.alert_rules.records(), key=lambda rule: VERDICTS.index(rule.verdict)),
    )


def alert_detail_grids(result: Alerting) -> list[Grid]:
    """Return the tables that explain broken rules, missed failures, and late or lost notifications."""
    corrections = (
        (
            f"{rule.alert} ({PurePath(rule.source).name})",
            rule.problem,
            _correction_effect(rule),
            rule.corrected,
        )
        for rule in result.alert_rules.records()
        if rule.problem
    )
    missed = (
        (failure.failure, listed(failure.services, 3), failure.why_not)
        for failure in result.alert_failures.records()
        if failure.notified_after_s is None
    )
    alerts = (
        (
            alert.failure or "none",
            f"{alert.alert} {alert.subject}".strip(),
            alert.receiver or "–",
            *map(duration, (alert.fires_after_s, alert.notified_after_s, alert.ends_after_s)),
        )
        for alert in result.alerts.records()
    )
    silent = ((rule.failure, rule.alert, rule.why) for rule in result.silent_rules.records())
    return [
        _grid("corrections", "Corrected rules", ("Rule", "Problem", "Effect", "Change to"), corrections),
        _grid("missed", "Failures without a notification", ("Failure", "Services down", "Reason"), missed),
        _grid("alert_remarks", "Late and undelivered alerts", ("Alert", "Problem", "Reason"), alert_remarks(result)),
        _grid(
            "all_alerts",
            "All alerts",
            ("Failure", "Alert", "Receiver", "Fires after", "Notifies after", "Ends after"),
            alerts,
        ),
        _grid(SILENT.name, "Rules that stay silent", ("Failure", "Alert", "Reason"), silent),
    ]


def alert_remarks(result: Alerting) -> Iterator[tuple[str, str, str]]:
    """Yield name, problem and reason for each alert that is late, ends early, never resolves or is not delivered."""
    alerts = [alert for alert in result.alerts.records() if alert.failure]
    instance, rule = (attrgetter("from_s", "failure", "receiver", name) for name in ("labels", "alert"))
    delivered = {key(alert) for alert in alerts if alert.notified_after_s is not None for key in (instance, rule)}
    for alert in alerts:
        name, receiver = alert.alert, alert.receiver or "any receiver"
        if alert.why_late:
            yield name, "fires late", alert.why_late
        if alert.why_ends:
            yield name, "ends early", alert.why_ends
        if alert.outlasts:
            yield name, "does not resolve", "it still fires after the failure has ended"
        if alert.why_not and alert.notified_after_s is not None:
            yield name, f"reaches {receiver} late", alert.why_not
        elif alert.why_not and alert.notifications is not None and instance(alert) not in delivered:
            yield name, f"is not {'always ' if rule(alert) in delivered else ''}sent to {receiver}", alert.why_not


def _correction_effect(rule: AlertRuleRow) -> str:
    """Say how correcting an alert *rule* changes the failures that it detects and its false alarms."""
    effects = []
    if rule.corrected_failures != rule.failures:
        effects.append(f"failures detected: {rule.failures} → {rule.corrected_failures}")
    if rule.corrected_without_need != (rule.verdict == WITHOUT_NEED):
        effects.append("fires in the baseline" if rule.corrected_without_need else "no false alarm")
    return "; ".join(effects)


def _grid(name: str, title: str, columns: Sequence[str], rows: Iterable[Sequence[str]]) -> Grid:
    unique = dict.fromkeys(row(*cells) for cells in rows)
    return Grid(name=name, title=title, columns=tuple(map(Heading, columns)), rows=tuple(unique))


def _first_of(names: Sequence[str]) -> str:
    return listed(list(dict.fromkeys(names)), 1)


def _delays(after_s: Iterable[float | None]) -> str:
    delays_s = [delay_s for delay_s in after_s if delay_s is not None]
    if not delays_s:
        return "–"
    return approximate_range(delays_s) if max(delays_s) > 0 else "at once"


def _notified(rows: Sequence[AlertRow | AlertFailureRow], *, is_unknown: bool) -> Cell:
    """Format the delay until a notification. Without one, show "never", or "unknown" if *is_unknown*."""
    if any(alert.notified_after_s is not None for alert in rows):
        return Cell(_delays(alert.notified_after_s for alert in rows))
    return Cell("unknown", "warn") if is_unknown else Cell("never", "bad")
