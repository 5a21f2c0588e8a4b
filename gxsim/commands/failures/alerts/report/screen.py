"""The report of ``gxsim alerts``: which failures notify someone, and which go unnoticed."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from pathlib import PurePath
from typing import NamedTuple

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage import standard_failures as standard
from gxsim.commands.failures.alerts.result import AlertConcern, Alerting, judge_failure
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE, ABOUT_NODE_FAILURE, ABOUT_OUTAGES, GapReason
from gxsim.model.prometheus.alert_verdicts import FIRES, NEVER, UNKNOWN, VERDICTS, WITHOUT_NEED
from gxsim.model.spec.expectation import ALERT_METRICS
from gxsim.monitoring.diagnosis.alert_tables import (
    ALERTS,
    FAILURES,
    SILENT,
    AlertFailureRow,
    AlertRow,
    AlertRuleRow,
)
from gxsim.monitoring.diagnosis.outcomes import MAX_EXPLAINED_FAILURES
from gxsim.report.common.answer import Answer, Detail, verdict_tone
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.sections.refused_connections import refusals_grid
from gxsim.report.text.formatting import approximate_duration, approximate_range, counted, duration, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.report.text.junit import JUnitCase
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, as_sentence, capitalise, gxsim_command

MAX_REMARKS = 3  # on late or undelivered alerts
TRY_STANDARD_FAILURES = NextStep("Try the standard failures", gxsim_command("alerts", Option("--matrix")))
RULE_TONES: dict[str, Tone] = {FIRES: "good", WITHOUT_NEED: "bad", NEVER: "warn"}
RULE_LABELS = {WITHOUT_NEED: "false alarm", NEVER: "never fires"}


class Statement(NamedTuple):
    """A sentence on one *concern*, which is bad news unless it *holds*.

    With a *title*, it needs an action, and becomes a block that says *why*.
    """

    concern: AlertConcern | None
    text: str
    title: str = ""
    why: str = ""
    holds: bool = False


def alerts_answer(result: Alerting) -> Answer:
    """Report failed expectations and missed outages first, then false alarms and broken rules."""
    failures = result.alert_failures.records()
    statements = [*_expectations(result), *_missing_prometheus(result), *_coverage(result, failures), *_lags(result)]
    statements = statements or [_no_failures(result)]
    statements += _side_findings(result)
    concerns = result.concerns
    statements = sorted(dict.fromkeys(statements), key=lambda item: -concerns[item.concern] if item.concern else 0)
    grids = [coverage_grid(result), firing_grid(result), rules_grid(result)]
    if len(failures) <= 1 and any(alert.failure for alert in result.alerts.records()):
        grids.insert(0, grids.pop(1))
    main, *others = [grid for grid in grids if grid.rows] or grids
    remarks = [statement for statement in statements[1:] if not statement.title]
    if is_doubted := _is_delivery_unknown(result):  # the gap then heads the screen, and no notification has held
        remarks = [item for item in statements if not (item.title or (item.holds and item.concern))]
    return Answer(
        verdict=result.verdict,
        status="" if result.passed else "FAILED",
        headline=statements[0].text,
        bound="Alerts may not arrive." if is_doubted else "",
        blocks=list(_list_blocks(result, statements)),
        table=main,
        foot=Foot(
            findings=[statement.text for statement in remarks if not statement.holds],
            checked=[statement.text for statement in remarks if statement.holds],
            assumed=list(_list_assumptions(result, failures)),
            not_checked=list(_list_omissions(result, failures)),
            more=list(_point_to_reasons(result)),
            next_step=None if failures or result.absent else TRY_STANDARD_FAILURES,
        ),
        details=lambda: [
            _expectations_grid(result),
            *others,
            refusals_grid(result.refused_connections, result.case.scenario.clock_s),
            *alert_detail_grids(result),
        ],
        list_tables=lambda: result.tables,
        document=lambda: tables_document("AlertsResult", result.tables.values(), passed=result.passed),
        main_table=FAILURES.name if result.kinds else ALERTS.name,
        beginning=result.beginning,
        about=(ABOUT_NODE_FAILURE, ABOUT_CONTROL_PLANE, *ABOUT_OUTAGES),
        is_namespace_filtered=bool(result.kinds),
    )


def _is_delivery_unknown(result: Alerting) -> bool:
    """Return True if the verdict is UNKNOWN only because NetworkPolicies may deny a monitoring connection."""
    reasons = {gap.reason for gap in result.gaps}
    is_uncertain = result.refused_connections is not None and not all(
        denial.is_certain for denial in result.refused_connections.records()
    )
    return result.verdict is Verdict.UNKNOWN and is_uncertain and reasons == {GapReason.UNCERTAIN_CONNECTION}


def alerts_checks(result: Alerting) -> list[JUnitCase]:
    """Return one JUnit test case per expectation, or a skipped one if there are none."""
    suite = result.case.scenario.name
    if not result.verdicts:
        return [JUnitCase(suite, "expectations", skipped="no expectation such as fires(NAME) <= 10m was checked")]
    checks = []
    for outcome in result.verdicts:
        observed = f"observed: {outcome.observed_text}"
        failure = "" if outcome.holds else outcome.why_unknown or observed
        checks.append(JUnitCase(suite, outcome.expectation.text, failure=failure, detail=observed))
    return checks


def _list_blocks(result: Alerting, statements: Sequence[Statement]) -> Iterator[Block]:
    fixes = list_fixes(result.fixes)
    for concern, text, title, why, _ in statements:
        if concern and title:
            tone = verdict_tone(result.concerns[concern])
            yield Block(title=title, why=why or text, fixes=select_fixes(fixes, [concern.name]), tone=tone)


def _expectations(result: Alerting) -> Iterator[Statement]:
    """Yield a statement on the failed expectations, if there are any."""
    if failed := [outcome for outcome in result.verdicts if not outcome.holds]:
        first = f"{failed[0].expectation.text} (observed: {failed[0].observed_text})"
        total = f"{len(failed)} of {counted(len(result.verdicts), 'expectation')}"
        yield Statement(AlertConcern.EXPECTATIONS, f"{total} {plural(len(failed), 'fails:', 'fail, such as')} {first}.")


def _expectations_grid(result: Alerting) -> Grid:
    rows = tuple(
        row(
            outcome.expectation.text,
            Cell("passed", "good") if outcome.holds else Cell("failed", "bad"),
            outcome.why_unknown or outcome.observed_text,
        )
        for outcome in result.verdicts
    )
    columns = (Heading("Expectation"), Heading("Result"), Heading("Observed"))
    return Grid(name="expectations", title="Expectations", columns=columns, rows=rows)


def _missing_prometheus(result: Alerting) -> Iterator[Statement]:
    """Yield a statement on each Prometheus that is not running, with why it is Pending if that is known."""
    diagnoses = {pod.pod: str(pod.diagnosis).rstrip(".") for pod in result.beginning.pending.records()}
    for prometheus in result.absent:
        state = "is Pending" if prometheus.pending else "is not running"
        effect = "no alert can fire" if prometheus.is_last else "its alerts cannot fire"
        reasons = (f"{pod}: {diagnoses[pod]}." for pod in prometheus.pending if pod in diagnoses)
        yield Statement(
            AlertConcern.ABSENT_PROMETHEUS,
            f"Prometheus {prometheus.name} {state}, so {effect}.",
            f"Prometheus {prometheus.name}: {state}",
            next(reasons, "It has no ready pod, even without a failure."),
        )


def _coverage(result: Alerting, failures: Sequence[AlertFailureRow]) -> Iterator[Statement]:
    """Yield a statement on how many *failures* notify someone, and why the worst one does not."""
    if not failures:
        return
    worst = max(failures, key=lambda failure: (judge_failure(failure), len(failure.services)))
    text = _describe_failure(worst) if len(failures) == 1 else _count_notifications(failures)
    if worst.notified_after_s is not None or result.absent:
        yield Statement(AlertConcern.COVERAGE, text, holds=judge_failure(worst) is Verdict.OK)
        return
    outcome = "may notify no one" if judge_failure(worst) is Verdict.UNKNOWN else "notifies no one"
    why = as_sentence(worst.why_not) if worst.why_not else _describe_failure(worst)
    yield Statement(AlertConcern.COVERAGE, text, f"{capitalise(worst.failure)}: {outcome}", why)


def _count_notifications(failures: Sequence[AlertFailureRow]) -> str:
    counts = Counter(map(judge_failure, failures))
    missed = sum(failure.notified_after_s is None and judge_failure(failure) != Verdict.UNKNOWN for failure in failures)
    if missed:
        outages = counts[Verdict.AT_RISK]
        damage = f"; {outages} of them {plural(outages, 'takes', 'take')} down a Service" if outages else ""
        return f"{missed} of {len(failures)} failures {plural(missed, 'notifies', 'notify')} no one{damage}."
    if unknown := counts[Verdict.UNKNOWN]:
        return f"Whether anyone is notified is unknown for {unknown} of {len(failures)} failures."
    slowest = approximate_duration(max(failure.notified_after_s or 0.0 for failure in failures))
    return f"All {len(failures)} failures notify a receiver, the slowest after {slowest}."


def _describe_failure(failure: AlertFailureRow) -> str:
    """Say in one sentence whether an alert fires for *failure*, and who is notified how soon."""
    name = failure.failure
    if not failure.alerts:
        damage = f", which takes down {counted(len(failure.services), 'Service')}" if failure.services else ""
        return f"No alert fires for the {name}{damage}."
    if failure.notified_after_s is not None:
        delay = approximate_duration(failure.notified_after_s)
        too_late = "" if judge_failure(failure) is Verdict.OK else ", when it is already over"
        return f"Receiver {failure.receiver} is notified {delay} after the {name}{too_late}."
    outcome = "its receiver is unknown" if failure.is_unknown else "no one is notified"
    return f"{failure.alerts[0]} fires for the {name}, but {outcome}."


def _lags(result: Alerting) -> Iterator[Statement]:
    """Yield a statement on whether anyone is notified when workloads get stale data.

    Stale data needs its own statement because it is not listed as a failure.
    """
    if result.lags is None:
        return
    workloads = list(dict.fromkeys(lag.workload for lag in result.lags.records()))
    stale = f"{listed(workloads, 2)} {plural(len(workloads), 'gets', 'get')} stale data"
    concern, title = AlertConcern.STALE_DATA, f"{listed(workloads, 2)}: stale data"
    if sent := next((alert for alert in result.relevant_alerts if alert.notified_after_s is not None), None):
        yield Statement(concern, f"{stale}; {sent.receiver} is notified of {sent.alert}.", holds=True)
    elif result.concerns[concern] is Verdict.UNKNOWN:
        why = "An alert fires, but its receiver is unknown."
        yield Statement(concern, f"{stale}; who is notified is unknown.", f"{title} may go unnoticed", why)
    else:
        why = "No alert reaches a receiver while the data is stale."
        yield Statement(concern, f"{stale}, and no one is notified.", f"{title} goes unnoticed", why)


def _no_failures(result: Alerting) -> Statement:
    """Return the headline for a scenario in which nothing fails."""
    quiet = "" if _rules_with(result, WITHOUT_NEED) else ", and there is no false alarm"
    return Statement(None, f"Nothing fails in the {duration(result.horizon_s)} of this scenario{quiet}.", holds=True)


def _side_findings(result: Alerting) -> Iterator[Statement]:
    """Yield statements on denied connections, faulty alerts and rules, and passed expectations."""
    denials = result.refused_connections.records() if result.refused_connections else []
    if denied := sum(denial.is_certain for denial in denials):
        text = f"NetworkPolicies deny {counted(denied, 'monitoring connection')}."
        yield Statement(AlertConcern.DENIED_CONNECTIONS, text, "Monitoring: cannot scrape or notify everywhere")
    if noisy := _rules_with(result, WITHOUT_NEED):
        text = f"{listed(noisy, 3)} {plural(len(noisy), 'fires', 'fire')} while nothing is wrong."
        why = f"{plural(len(noisy), 'It fires', 'They fire')} in a run without any failure."
        yield Statement(AlertConcern.FALSE_ALARMS, text, f"{listed(noisy, 3)}: false alarm", why)
    for position, (name, problem, why) in enumerate(() if result.kinds else alert_remarks(result)):
        text = f"{name} {problem}: {why}."
        yield Statement(None, text if position < MAX_REMARKS else Detail(text))
    if broken := result.broken_rules:
        count = f"{len(broken)} of {counted(len(result.alert_rules), 'rule')} {plural(len(broken), 'has', 'have')}"
        why = f"{broken[0].alert}: {broken[0].problem.rstrip('.')}."
        yield Statement(AlertConcern.BROKEN_RULES, f"{count} a mistake.", f"{count} a mistake", why)
    if silent := _rules_with(result, NEVER):
        yield Statement(None, f"{listed(silent, 2)} never {plural(len(silent), 'fires', 'fire')} in this simulation.")
    if result.verdicts and result.passed:
        yield Statement(None, f"{counted(len(result.verdicts), 'expectation')} passed.", holds=True)


def _rules_with(result: Alerting, verdict: str) -> list[str]:
    """Return the distinct alert names of the rules that have *verdict*."""
    return list(dict.fromkeys(rule.alert for rule in result.alert_rules.records() if rule.verdict == verdict))


def _list_assumptions(result: Alerting, failures: Sequence[AlertFailureRow]) -> Iterator[str]:
    alerting = (failure for failure in failures if failure.alerts)
    doubts = (failure.prometheus_doubt or failure.alertmanager_doubt for failure in alerting)
    if doubt := next(filter(None, doubts), ""):
        yield f"{doubt}."
    if guessed := list(dict.fromkeys(alert.alert for alert in result.alerts.records() if alert.other_causes)):
        yield f"{listed(guessed, 2)} may be caused by another failure than the one shown."
    if result.kinds:
        yield f"Each failure lasts {duration(standard.DURATION_S)}; none fills memory or disks, or adds load."


def _list_omissions(result: Alerting, failures: Sequence[AlertFailureRow]) -> Iterator[str]:
    if unknown := len(_rules_with(result, UNKNOWN)):
        rules = f"{counted(unknown, 'rule')} {plural(unknown, 'reads', 'read')}"
        yield f"{rules} metrics that are not simulated, so more alerts may fire."
    expectations = result.case.scenario.expect
    if result.kinds:
        if skipped := sum(expectation.measure in ALERT_METRICS for expectation in expectations):
            yield Sentence(Option("--matrix"), f" skips the Scenario's faults and {counted(skipped, 'expectation')}.")
    elif len(failures) > MAX_EXPLAINED_FAILURES and not result.verdicts:
        yield f"Silent rules are explained for the first {MAX_EXPLAINED_FAILURES} failures only."
    elif skipped := len(expectations) - len(result.verdicts):
        yield Sentence(
            "Use ", gxsim_command("run"), f" to check the Scenario's {counted(skipped, 'other expectation')}."
        )


def _point_to_reasons(result: Alerting) -> Iterator[str]:
    contents = ["the corrected rules"] if result.broken_rules else []
    if _rules_with(result, NEVER):
        contents.append("why rules stay silent")
    if contents:
        yield Sentence("Add ", Option("-v"), f" to see {listed(contents)}.")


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
