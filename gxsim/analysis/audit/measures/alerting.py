"""Measures of alert behavior, in the baseline and during one failure."""

import math
import re
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.measures.monitoring import WITHOUT_RULES, rule_named, setup_of
from gxsim.analysis.audit.quantities import DURATION, NAMES, TRUTH
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.core.result import by_name
from gxsim.analysis.core.runner import Start
from gxsim.analysis.outage.standard_failures import DURATION_S, HORIZON_S, WARM_UP_S, standard_failures, standard_faults
from gxsim.analysis.scenario.alert_runs import AlertRuns
from gxsim.loader.files.fields import unknown_name
from gxsim.model.prometheus.alert_verdicts import FIRES, UNKNOWN, WITHOUT_NEED
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.monitoring.diagnosis.alert_tables import alert_tables
from gxsim.monitoring.diagnosis.known_metrics import MISNAMED
from gxsim.monitoring.diagnosis.watch import alerting_rules
from gxsim.monitoring.exporters.registry import EXPORTERS
from gxsim.util.units import human_duration, listed

Row = dict[str, Any]
_FULL_DISK = re.compile(r"disk of (\S+) at (100|\d?\d)%")
# Prefixes of the metrics that gxsim derives from a Model, and that no known program exports.
OF_THE_MODEL = ("fabric_", "http_", "outbox_", "projector_", "database_query_")
WITHOUT_NODES = not_measured("The input has no nodes, so nothing runs.", lacking="the nodes")


class Seen(NamedTuple):
    """The row of a *rule* in the table ``alert_rules``, and its rows in ``alerts`` that the failure caused."""

    rule: Row
    alerts: list[Row]
    command: str


def _runs(subject: Subject) -> AlertRuns:
    return AlertRuns(Start(subject.case), HORIZON_S)


def _faults(runs: AlertRuns, failure: str) -> tuple[Fault, ...]:
    """Build the faults of a standard *failure*, or of ``disk of NODE at 90%``. Raises ValueError."""
    state = runs.start.settled
    if disk := _FULL_DISK.fullmatch(failure):
        if disk[1] not in (nodes := [node.name for node in state.nodes]):
            raise ValueError(f"the input has no node {disk[1]!r}; {unknown_name(disk[1], nodes)}")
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
    if failure not in known:
        raise ValueError(f"unknown failure {failure!r}; {unknown_name(failure, known)}")
    return standard_faults(state, known[failure])


def _tables(subject: Subject, failure: str) -> dict[str, list[Row]]:
    """Return the rows of the ``gxsim alerts`` tables for one *failure*, or for the baseline if it is empty."""
    runs = subject.once(_runs)
    outcomes = runs.outcomes(runs.run(_faults(runs, failure))) if failure else []
    tables = by_name(*alert_tables(runs.calm, outcomes, is_matrix=not failure))
    return {name: list(table.rows()) for name, table in tables.items()}


def _of_alert(measure: Callable[[Seen, str], Measured], subject: Subject, alert: str, failure: str = "") -> Measured:
    """Simulate *failure* and apply *measure* to the outcome of *alert*, if the input allows it."""
    if not (written := rule_named(subject, alert)):
        return WITHOUT_RULES
    if not subject.case.cluster.nodes:
        return WITHOUT_NODES
    tables = subject.once(_tables, failure)
    rule = next(row for row in tables["alert_rules"] if row["alert"] == alert)
    if _FULL_DISK.fullmatch(failure):
        command = ""
    else:
        command = subject.command("alerts", "--matrix") if failure else subject.command("alerts")
    if rule["verdict"] == UNKNOWN:
        return not_measured(f"{alert}: {rule['why']}.", lacking="series that gxsim does not simulate", command=command)
    alerts = [row for row in tables["alerts"] if row["alert"] == alert and row["failure"]]
    return replace(measure(Seen(rule, alerts, command), failure), read_from=(written.source,))


def _story(outcome: Seen, failure: str) -> str:
    """Describe when the alert fires after *failure*, or why it does not."""
    rule = outcome.rule
    if not outcome.alerts:
        return f"No alert for {failure}: {rule['why']}."
    more = f"; {rule['why']}" if rule["verdict"] == FIRES and rule["why"] else ""
    return f"{rule['alert']} fires {human_duration(rule['least_after_s'])} after {failure}{more}."


def _fires_for(outcome: Seen, failure: str) -> Measured:
    """Measure whether the alert fires during *failure*."""
    return Measured(value=bool(outcome.alerts), evidence=_story(outcome, failure), command=outcome.command)


def _fires_after(outcome: Seen, failure: str) -> Measured:
    """Measure the time from *failure* until the alert fires, which is infinite if it never does."""
    after_s = outcome.rule["least_after_s"] if outcome.alerts else math.inf
    return Measured(value=after_s, evidence=_story(outcome, failure), command=outcome.command)


def _notified_of(outcome: Seen, failure: str) -> Measured:
    """Measure which receivers are notified of the alert during *failure*."""
    if not (sent := [row for row in outcome.alerts if row["notified_after_s"] is not None]):
        why = next((f"No one is notified: {row['why_not']}." for row in outcome.alerts if row["why_not"]), "")
        is_unknown = any(row["notifications"] is None for row in outcome.alerts)
        return Measured(
            value=None if is_unknown else frozenset(),
            evidence=why or _story(outcome, failure),
            command=outcome.command,
            depends_on="the Alertmanager, which the input does not show" if is_unknown else "",
        )
    first = min(sent, key=lambda row: row["notified_after_s"])
    after = human_duration(first["notified_after_s"])
    evidence = f"{first['receiver']} is notified of {first['alert']} {after} after {failure}."
    return Measured(value=frozenset(row["receiver"] for row in sent), evidence=evidence, command=outcome.command)


def _fires_without_need(outcome: Seen, _: str) -> Measured:
    """Measure whether the alert fires in the baseline."""
    is_false_alarm = outcome.rule["verdict"] == WITHOUT_NEED
    why = outcome.rule["why"] if is_false_alarm else "it does not fire without a failure"
    return Measured(value=is_false_alarm, evidence=f"I{why[1:]}.", command=outcome.command)


def _needs_correction(outcome: Seen, _: str) -> Measured:
    """Measure whether the alert's rule has a known defect."""
    problem = outcome.rule["problem"]
    evidence = f"{outcome.rule['alert']}: {problem or 'no known defect'}."
    return Measured(value=bool(problem), evidence=evidence, command=outcome.command)


def _is_scraped(subject: Subject, metric: str) -> Measured:
    """Measure whether Prometheus has series of *metric* in the baseline."""
    if metric in MISNAMED:
        return Measured(
            value=False, evidence=f"No known exporter has {metric}; the correct name is {MISNAMED[metric]}."
        )
    if not alerting_rules(subject.once(setup_of)):
        return not_measured("The input has no Prometheus with rules.", lacking="Prometheus's configuration")
    if not subject.case.cluster.nodes:
        return WITHOUT_NODES
    names, replicas = {metric, f"{metric}_count"}, subject.once(_runs).calm.watch.replicas
    series = (
        sample_series for replica in replicas for name in names for sample_series in replica.scraped.store.named(name)
    )
    if not (jobs := sorted({dict(sample_series.labels).get("job", "a recording rule") for sample_series in series})):
        is_known = any(names & exporter.metrics.keys() for exporter in EXPORTERS)
        why = f"No target has {metric} in a run without faults." if is_known else f"gxsim does not simulate {metric}."
        return not_measured(why, lacking="which metrics the applications export")
    if metric.startswith(OF_THE_MODEL):
        evidence = f"{listed(jobs, 3)} would scrape {metric}, which the Model's applications are assumed to export."
        return Measured(value=True, evidence=evidence, depends_on="whether the applications export it under this name")
    return Measured(value=True, evidence=f"Prometheus has {metric} from {listed(jobs, 3)}.")


_IN_FAILURE = ("ALERT", "FAILURE")
MEASURES = {
    "fires_for": Measure(
        TRUTH,
        _IN_FAILURE,
        "Whether the alert fires in a one-hour failure, named as in `gxsim alerts --matrix` or `disk of NODE at 90%`",
        partial(_of_alert, _fires_for),
    ),
    "fires_after": Measure(
        DURATION, _IN_FAILURE, "Time from the failure until the alert fires", partial(_of_alert, _fires_after)
    ),
    "notified_of": Measure(NAMES, _IN_FAILURE, "Receivers that are notified", partial(_of_alert, _notified_of)),
    "fires_without_need": Measure(
        TRUTH, ("ALERT",), "Whether the alert fires without any failure", partial(_of_alert, _fires_without_need)
    ),
    "needs_correction": Measure(
        TRUTH,
        ("ALERT",),
        "Whether the rule has a known defect, such as a rate instead of a ratio",
        partial(_of_alert, _needs_correction),
    ),
    "is_scraped": Measure(TRUTH, ("METRIC",), "Whether Prometheus has series with this name", _is_scraped),
}
