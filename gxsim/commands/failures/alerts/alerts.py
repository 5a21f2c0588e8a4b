"""Find which alerts fire after which failure and who is notified. This is the function behind ``gxsim alerts``."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import numpy as np

from gxsim.analysis.base.fix_table import Fix, Label, tabulate_fixes
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.runs.parallel import map_failures
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import estimate_work
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage import standard_failures as standard
from gxsim.analysis.failures.outage.denied_connections import denied_monitoring_table, uncertain_denial_notes
from gxsim.analysis.failures.outage.standard_failures import standard_failures, standard_faults
from gxsim.analysis.inputs.case import Input, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.gaps import touches_of_run
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.scenario.alert_runs import AlertRuns
from gxsim.analysis.questions.scenario.expectations import evaluate_expectations
from gxsim.analysis.questions.scenario.monitored import summarise_monitored_input
from gxsim.commands.failures.alerts.result import AlertConcern, Alerting, judge_failure
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.base.input_limits import LIMIT_FACTOR, format_limit
from gxsim.model.base.table import AnyTable
from gxsim.model.spec.expectation import ALERT_METRICS
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.diagnosis.alert_tables import alert_tables, attribution_notes
from gxsim.monitoring.diagnosis.outcomes import FailureOutcome
from gxsim.simulation.results.lags import lag_table
from gxsim.simulation.results.scope import resolve_scope
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed

MAX_MATRIX_SIZE = 1_000_000 * LIMIT_FACTOR  # Failures times pods in the cluster.
ACTIONS = {
    AlertConcern.STALE_DATA: "Alert on the lag of the data, and route that alert to a receiver.",
    AlertConcern.DENIED_CONNECTIONS: "Allow the denied connections in your NetworkPolicies.",
    AlertConcern.FALSE_ALARMS: "Change the expression or threshold, so that the alert fires only in a failure.",
}


def alerts(
    paths: Input,
    *,
    matrix: bool | None = None,
    seed: int | None = None,
    namespace: str = "",
    prometheus_version: int | None = None,
    node_shapes: str | Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
) -> Alerting:
    """Simulate failures and report which alerts fire, when, and which receivers are notified.

    The cluster is scraped as its Prometheus would scrape it, the rules are evaluated, and the alerts are routed as
    Alertmanager would route them. An alert that also fires without faults is not counted for a failure. Times in a real
    cluster can differ by up to a scrape interval plus an evaluation interval.

    Parameters
    ----------
    paths : str, Path, Case or a sequence of paths
        Manifests, a snapshot or a Scenario, plus any rule files, ``prometheus.yml`` and ``alertmanager.yml``.
    matrix : bool, optional
        Simulate the standard failures one at a time instead of the Scenario's faults: each node, zone, workload and
        control-plane component fails for an hour. By default, this is done if the input has no Scenario.
    seed : int, optional
        Random seed. Defaults to that of the Scenario.
    namespace : str, optional
        Limit the standard failures to the workloads of this namespace and their nodes.
    prometheus_version : {2, 3}, optional
        Major version of Prometheus. Defaults to the version in the input, or else 3.
    node_shapes, variables, strict
        As for ``load``.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    Alerting
        The tables ``alerts``, ``alert_failures``, ``silent_rules``, ``alert_rules`` and ``receivers``, and the verdicts
        on the Scenario's alert expectations.

    Raises
    ------
    ScenarioError
        If the input is invalid, has no nodes, or has too many standard failures for its number of pods.

    Examples
    --------
    >>> from pathlib import Path
    >>> rule = "{alert: TargetDown, expr: up == 0, for: 5m}"
    >>> _ = Path("rules.yaml").write_text("groups: [{name: nodes, rules: [" + rule + "]}]")
    >>> result = gxsim.alerts(["shop.yaml", "rules.yaml"])
    >>> [(row["alert"], row["verdict"]) for row in result.alert_rules.rows()]
    [('TargetDown', 'fires')]
    """
    case = resolve_case(
        paths, LoadOptions(node_shapes, variables=variables, strict=strict, autoscaling=autoscaling)
    ).with_seed(seed)
    if not case.cluster.nodes:
        problem = "the input has no nodes; add the cluster's Node objects, or define nodes with "
        raise ScenarioError("nodes", problem, EXAMPLE)
    case.check_names(*case.scenario.data_plane)
    resolve_scope(case, namespace)  # Raises if the input lacks the namespace.
    with case.located():
        is_matrix = case.document is None if matrix is None else matrix
        runs = AlertRuns(
            SimulationStart(case), standard.HORIZON_S if is_matrix else case.scenario.horizon_s, prometheus_version
        )
        if is_matrix:
            return _simulate_matrix(runs, namespace)
        with step(SIMULATE, "alerts"):
            run = runs.run(case.scenario.faults) if case.scenario.faults else runs.baseline.watch.run
            tables: dict[str, Any] = tables_by_name(
                *alert_tables(runs.baseline, runs.outcomes(run)), *_denied_tables(runs, run)
            )
            if len(lags := lag_table(run.health)):
                tables |= tables_by_name(lags)
        verdicts = evaluate_expectations(case.scenario.expect, tables, measures=ALERT_METRICS)
    result = Alerting(
        **tables,
        beginning=_beginning(runs, tables).with_touches(touches_of_run(run.health, namespace)),
        case=case,
        horizon_s=runs.horizon_s,
        verdicts=verdicts,
        absent=runs.find_absent_prometheus(run),
    )
    return replace(result, fixes=tabulate_fixes([*find_fixes(result), *list_gap_needs(result.beginning)]))


def _simulate_matrix(runs: AlertRuns, namespace: str) -> Alerting:
    """Simulate each standard failure, limited to *namespace* if set, and build the result."""
    start = runs.start
    failures = standard_failures(start.settled, namespace)
    if (pods := int(np.count_nonzero(start.state.pod_active))) * len(failures) > MAX_MATRIX_SIZE:
        problem = (
            f"{len(failures):,} failures of {pods:,} pods are too many: gxsim simulates "
            f"{format_limit(MAX_MATRIX_SIZE)} failures times pods; select a namespace, or write a Scenario"
        )
        raise ScenarioError(Argument("namespace"), problem)
    work = len(failures) * estimate_work(start.state)
    outcomes = map_failures(partial(_simulate_failure, runs), failures, "failures", work)
    tables: dict[str, Any] = tables_by_name(
        *alert_tables(runs.baseline, outcomes, is_matrix=True), *_denied_tables(runs, runs.baseline.watch.run)
    )
    result = Alerting(
        **tables,
        beginning=_beginning(runs, tables).with_node_failures(start.state, namespace),
        case=start.case,
        horizon_s=runs.horizon_s,
        kinds={failure.title: failure.kind.value for failure in failures},
        absent=runs.find_absent_prometheus(runs.baseline.watch.run),
    )
    return replace(result, fixes=tabulate_fixes([*find_fixes(result), *list_gap_needs(result.beginning)]))


def _denied_tables(runs: AlertRuns, run: MonitoredRun) -> list[AnyTable]:
    """Return the table of denied monitoring connections as a list, which is empty without NetworkPolicies."""
    return [denied_monitoring_table(run, runs.setup)] if run.health.denials else []


@collector_paused()
def _simulate_failure(runs: AlertRuns, failure: Failure) -> FailureOutcome:
    """Simulate one standard *failure* and return its outcome under the failure's title."""
    outcome = runs.outcomes(runs.run(standard_faults(runs.start.settled, failure)))[0]
    return outcome._replace(failure=outcome.failure._replace(name=failure.title, subjects=frozenset()))


def _beginning(runs: AlertRuns, tables: Mapping[str, AnyTable]) -> InputSummary:
    """Summarize the input and its initial state, adding the notes on monitoring and on the result *tables*."""
    policy_notes = uncertain_denial_notes(tables["refused_connections"]) if "refused_connections" in tables else ()
    return summarise_monitored_input(runs.start, runs.setup).with_notes(
        [*attribution_notes(tables["alerts"]), *runs.notes, *policy_notes]
    )


def find_fixes(result: Alerting) -> Iterator[Fix]:
    """Yield what to do about each concern. While Prometheus is down, missed failures need nothing else."""
    if result.absent:
        yield _to_do("Get Prometheus running before you rely on any alert.", AlertConcern.ABSENT_PROMETHEUS)
    if broken := list(dict.fromkeys(rule.alert for rule in result.broken_rules)):
        yield _to_do(f"Correct {listed(broken, 3)}.", AlertConcern.BROKEN_RULES)
    for concern, action in ACTIONS.items():
        if result.concerns[concern] > Verdict.OK:
            yield _to_do(action, concern)
    if not result.absent:
        yield from _advise_on_coverage(result)


def _advise_on_coverage(result: Alerting) -> Iterator[Fix]:
    """Yield what to do about the worst of the failures that notify no one."""
    worst = result.concerns[AlertConcern.COVERAGE]
    failures = (failure for failure in result.alert_failures.records() if failure.notified_after_s is None)
    missed = [failure for failure in failures if judge_failure(failure) is worst]
    if missed and worst is Verdict.UNKNOWN:
        action = "Cause this failure in a test cluster, and see who is notified. The input cannot settle that."
        yield _to_do(action, AlertConcern.COVERAGE)
        return
    if any(not failure.alerts for failure in missed):
        action = "Alert on Services without ready endpoints, and monitor Prometheus from outside the cluster."
        if worst < Verdict.AT_RISK:
            action = "Add an alert for this failure, unless it needs no response. It takes down no Service."
        yield _to_do(action, AlertConcern.COVERAGE)
    undelivered: dict[str, list[str]] = {}
    for failure in missed:
        if failure.alerts and failure.why_not:
            undelivered.setdefault(failure.why_not, []).extend(failure.alerts)
    for why_not, alerts in undelivered.items():
        names = listed(list(dict.fromkeys(alerts)), 2)
        yield _to_do(f"Repair the delivery of {names}: {why_not}.", AlertConcern.COVERAGE)


def _to_do(action: str, concern: AlertConcern) -> Fix:
    return Fix(Label.TO_DO, action, (concern.name,))
