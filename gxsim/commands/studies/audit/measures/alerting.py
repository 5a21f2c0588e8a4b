"""Measures of alert behavior, in the baseline and during one failure."""

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.standard_failures import (
    DURATION_S,
    HORIZON_S,
    WARM_UP_S,
    standard_failures,
    standard_faults,
)
from gxsim.analysis.questions.scenario.alert_runs import AlertRuns
from gxsim.commands.studies.audit.measure import MeasureFunction, Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.measures.monitoring import WITHOUT_RULES, find_alert_rule, read_monitoring
from gxsim.commands.studies.audit.measures.selection import check_word
from gxsim.commands.studies.audit.quantities import DURATION, NAMES, TRUTH
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.table import AnyTable
from gxsim.model.prometheus.alert_verdicts import FIRES, UNKNOWN, WITHOUT_NEED
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.monitoring.diagnosis.alert_tables import ALERTS, RULES, AlertRow, AlertRuleRow, alert_tables
from gxsim.monitoring.diagnosis.known_metrics import MISNAMED
from gxsim.monitoring.diagnosis.observation import alerting_rules
from gxsim.monitoring.exporters.registry import EXPORTERS
from gxsim.util.units import human_duration, listed

_FULL_DISK = re.compile(r"disk of (\S+) at (100|\d?\d)%")
# Prefixes of the metrics that gxsim derives from a Model, and that no known program exports.
MODEL_METRIC_PREFIXES = ("fabric_", "http_", "outbox_", "projector_", "database_query_")
WITHOUT_NODES = not_measured("The input has no nodes, so nothing runs.", lacking="the nodes")
MEASURES = MeasureTopic()


class AlertOutcome(NamedTuple):
    """The row of a *rule* in the table ``alert_rules``, and its rows in ``alerts`` that the failure caused."""

    rule: AlertRuleRow
    alerts: list[AlertRow]


def _alert_runs(subject: AuditSubject) -> AlertRuns:
    return AlertRuns(SimulationStart(subject.case), HORIZON_S)


def _build_faults(runs: AlertRuns, failure: str) -> tuple[Fault, ...]:
    """Build the faults of a standard *failure*, or of ``disk of NODE at 90%``. Raises ValueError."""
    state = runs.start.settled
    if disk := _FULL_DISK.fullmatch(failure):
        if disk[1] not in (nodes := [node.name for node in state.nodes]):
            raise ValueError(f"the input has no node {disk[1]!r}; {suggest_name(disk[1], nodes)}")
        fill = Fault(
            name="fill",
            kind="IOChaos",
            action="disk-fill",
            selector=FaultSelector(nodes=(disk[1],)),
            parameters={"percent": f"{disk[2]}%"},
            at_s=WARM_UP_S,
            duration_s=DURATION_S,
        )
        return (fill,)
    known = {standard.title: standard for standard in standard_failures(state)}
    check_word(failure, known, "failure")
    return standard_faults(state, known[failure])


def _build_alert_tables(subject: AuditSubject, failure: str) -> Mapping[str, AnyTable]:
    """Return the rows of the ``gxsim alerts`` tables for one *failure*, or for the baseline if it is empty."""
    runs = subject.cached(_alert_runs)
    outcomes = runs.outcomes(runs.run(_build_faults(runs, failure))) if failure else []
    return tables_by_name(*alert_tables(runs.baseline, outcomes, is_matrix=not failure))


def _on_alert_outcome(measure: Callable[[AlertOutcome, str], Measurement]) -> MeasureFunction:
    """Make *measure* take an alert and a failure, which is simulated for its outcome if the input allows it."""

    def wrapper(subject: AuditSubject, alert: str, failure: str = "") -> Measurement:
        if not (written := find_alert_rule(subject, alert)):
            return WITHOUT_RULES
        if not subject.case.cluster.nodes:
            return WITHOUT_NODES
        tables = subject.cached(_build_alert_tables, failure)
        rule = next(row for row in RULES.read(tables) if row.alert == alert)
        if _FULL_DISK.fullmatch(failure):
            command = ""
        else:
            command = subject.command("alerts", "--matrix") if failure else subject.command("alerts")
        if rule.verdict == UNKNOWN:
            return not_measured(f"{alert}: {rule.why}.", lacking="series that gxsim does not simulate", command=command)
        alerts = [row for row in ALERTS.read(tables) if row.alert == alert and row.failure]
        return replace(measure(AlertOutcome(rule, alerts), failure), command=command, read_from=(written.source,))

    return wrapper


def _describe_firing(outcome: AlertOutcome, failure: str) -> str:
    """Describe when the alert fires after *failure*, or why it does not."""
    rule = outcome.rule
    if not outcome.alerts:
        return f"No alert for {failure}: {rule.why}."
    more = f"; {rule.why}" if rule.verdict == FIRES and rule.why else ""
    return f"{rule.alert} fires {human_duration(rule.least_after_s or 0.0)} after {failure}{more}."


@MEASURES.declare(
    "fires_for(ALERT, FAILURE)",
    TRUTH,
    "Whether the alert fires in a one-hour failure, named as in `gxsim alerts --matrix` or `disk of NODE at 90%`",
)
@_on_alert_outcome
def _measure_fires(outcome: AlertOutcome, failure: str) -> Measurement:
    """Measure whether the alert fires during *failure*."""
    return Measurement(value=bool(outcome.alerts), evidence=_describe_firing(outcome, failure))


@MEASURES.declare("fires_after(ALERT, FAILURE)", DURATION, "Time from the failure until the alert fires")
@_on_alert_outcome
def _measure_firing_delay(outcome: AlertOutcome, failure: str) -> Measurement:
    """Measure the time from *failure* until the alert fires, which is infinite if it never does."""
    after_s = outcome.rule.least_after_s if outcome.alerts else math.inf
    return Measurement(value=after_s, evidence=_describe_firing(outcome, failure))


@MEASURES.declare("notified_of(ALERT, FAILURE)", NAMES, "Receivers that are notified")
@_on_alert_outcome
def _measure_receivers(outcome: AlertOutcome, failure: str) -> Measurement:
    """Measure which receivers are notified of the alert during *failure*."""
    if not (sent := [row for row in outcome.alerts if row.notified_after_s is not None]):
        why = next((f"No one is notified: {row.why_not}." for row in outcome.alerts if row.why_not), "")
        is_unknown = any(row.notifications is None for row in outcome.alerts)
        return Measurement(
            value=None if is_unknown else frozenset(),
            evidence=why or _describe_firing(outcome, failure),
            depends_on="the Alertmanager, which the input does not show" if is_unknown else "",
        )
    first = min(sent, key=lambda row: row.notified_after_s or 0.0)
    after = human_duration(first.notified_after_s or 0.0)
    evidence = f"{first.receiver} is notified of {first.alert} {after} after {failure}."
    return Measurement(value=frozenset(row.receiver for row in sent), evidence=evidence)


@MEASURES.declare("fires_without_need(ALERT)", TRUTH, "Whether the alert fires without any failure")
@_on_alert_outcome
def _measure_false_alarm(outcome: AlertOutcome, _: str) -> Measurement:
    """Measure whether the alert fires in the baseline."""
    is_false_alarm = outcome.rule.verdict == WITHOUT_NEED
    why = outcome.rule.why if is_false_alarm else "it does not fire without a failure"
    return Measurement(value=is_false_alarm, evidence=f"I{why[1:]}.")


@MEASURES.declare(
    "needs_correction(ALERT)", TRUTH, "Whether the rule has a known defect, such as a rate instead of a ratio"
)
@_on_alert_outcome
def _measure_rule_defect(outcome: AlertOutcome, _: str) -> Measurement:
    """Measure whether the alert's rule has a known defect."""
    problem = outcome.rule.problem
    evidence = f"{outcome.rule.alert}: {problem or 'no known defect'}."
    return Measurement(value=bool(problem), evidence=evidence)


@MEASURES.declare("is_scraped(METRIC)", TRUTH, "Whether Prometheus has series with this name")
def _measure_scraped(subject: AuditSubject, metric: str) -> Measurement:
    """Measure whether Prometheus has series of *metric* in the baseline."""
    if metric in MISNAMED:
        return Measurement(
            value=False, evidence=f"No known exporter has {metric}; the correct name is {MISNAMED[metric]}."
        )
    if not alerting_rules(subject.cached(read_monitoring)):
        return not_measured("The input has no Prometheus with rules.", lacking="Prometheus's configuration")
    if not subject.case.cluster.nodes:
        return WITHOUT_NODES
    names, replicas = {metric, f"{metric}_count"}, subject.cached(_alert_runs).baseline.watch.replicas
    series = (
        sample_series
        for replica in replicas
        for name in names
        for sample_series in replica.scraped.store.series_named(name)
    )
    if not (jobs := sorted({dict(sample_series.labels).get("job", "a recording rule") for sample_series in series})):
        is_known = any(names & exporter.metrics.keys() for exporter in EXPORTERS)
        why = f"No target has {metric} in a run without faults." if is_known else f"gxsim does not simulate {metric}."
        return not_measured(why, lacking="which metrics the applications export")
    if metric.startswith(MODEL_METRIC_PREFIXES):
        evidence = f"{listed(jobs, 3)} would scrape {metric}, which the Model's applications are assumed to export."
        return Measurement(
            value=True, evidence=evidence, depends_on="whether the applications export it under this name"
        )
    return Measurement(value=True, evidence=f"Prometheus has {metric} from {listed(jobs, 3)}.")
