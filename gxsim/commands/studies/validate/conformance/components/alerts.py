"""Replay recordings of Prometheus 2.42 evaluating alert rules, and compare state and value at every evaluation."""

import math
from collections.abc import Iterator, Sequence
from typing import Literal

import numpy as np
from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    Count,
    NotNegative,
    RecordingFamily,
    RecordingFormat,
)
from gxsim.model.prometheus.labels import NAME, Labels, format_series, to_labels
from gxsim.model.prometheus.prometheus import PrometheusRule, RuleGroup
from gxsim.monitoring.promql.series import Ints, QueryError, TimeSeries
from gxsim.monitoring.promql.store import SeriesStore
lazy from gxsim.monitoring.promql.engine import PromQLEngine
lazy from gxsim.monitoring.rules.manager import evaluate_groups

VERSION = 2
# The sweeps only name their rule. These are its expression and ``for`` duration from the rules.yml beside them.
SWEPT_RULES = {
    "PodCrashLoop": ("increase(kube_pod_container_status_restarts_total[10m]) > 5", 300),
    "PostgreSQLDown": ('up{job="postgres-exporter"} == 0', 60),
    "APIErrorRateHigh": ('rate(http_requests_total{status=~"5.."}[5m]) > 0.01', 300),
}
Transitions = list[tuple[float, str]]


class RecordedAlert(Struct):
    """The state transitions of one label set, and the values of the rule's left-hand side."""

    labels: dict[str, str]
    transitions: list[tuple[float, Literal["pending", "firing", "resolved", "dropped"]]]
    values: list[tuple[float, float]] | None = None
    max_value: float | None = None


class RecordedSeries(Struct):
    """The samples of one time series."""

    metric: str
    labels: dict[str, str]
    samples: list[tuple[float, float | Literal["stale"]]]


class EvaluationCase(Struct, kw_only=True):
    """Rule evaluations from 0 to *duration_s*, and the resulting alerts."""

    id: str
    eval_interval_s: Count
    duration_s: Count
    alerts: list[RecordedAlert]


class ExplicitCase(EvaluationCase, kw_only=True):
    """A case that lists all its samples."""

    series: list[RecordedSeries]


class SweptCase(EvaluationCase, kw_only=True):
    """A case with one series that is scraped without gaps."""

    rule: Literal["PodCrashLoop", "PostgreSQLDown", "APIErrorRateHigh"]
    metric: str
    labels: dict[str, str]
    scrape_interval_s: Count
    first_scrape_s: NotNegative
    last_scrape_s: Count
    value_changes: list[tuple[float, float]]


class RuleRecording(Struct):
    """The cases of one rule."""

    rule: str
    expr: str
    for_s: NotNegative
    value_expr: str
    cases: list[ExplicitCase]


class TimingSweep(Struct):
    """Cases that differ only in their timing."""

    cases: list[SweptCase]


def replay_timelines(recording: RuleRecording) -> Iterator[ConformanceCheck]:
    """Check the alert states and the expression values of each case."""
    rule = PrometheusRule(name=recording.rule, expr=recording.expr, for_s=recording.for_s)
    for case in recording.cases:
        yield from _check_case(case, rule, recording.value_expr, [_to_series(series) for series in case.series])


def replay_sweep(recording: TimingSweep) -> Iterator[ConformanceCheck]:
    """Check the alert states of each case, and the maximum value if it is recorded."""
    for case in recording.cases:
        expr, for_s = SWEPT_RULES[case.rule]
        times_s = np.arange(case.first_scrape_s, case.last_scrape_s + 1, case.scrape_interval_s)
        changes_s, values = np.array([(-math.inf, math.nan), *case.value_changes]).T
        labels = to_labels({**case.labels, NAME: case.metric})
        series = TimeSeries.from_samples(
            labels, times_s * 1000, values[np.searchsorted(changes_s, times_s, "right") - 1]
        )
        yield from _check_case(
            case, PrometheusRule(name=case.rule, expr=expr, for_s=for_s), expr.rsplit(" ", 2)[0], [series]
        )


def _to_series(series: RecordedSeries) -> TimeSeries:
    return TimeSeries.from_samples(
        to_labels({**series.labels, NAME: series.metric}),
        [round(time_s * 1000) for time_s, _ in series.samples],
        [math.nan if value == "stale" else value for _, value in series.samples],
        [value == "stale" for _, value in series.samples],
    )


def _check_case(
    case: EvaluationCase, rule: PrometheusRule, value_expr: str, series: Sequence[TimeSeries]
) -> Iterator[ConformanceCheck]:
    """Evaluate *rule* on *series*, and check its transitions and the values of *value_expr* against *case*."""
    store = SeriesStore()
    store.add(series)
    recorded = {to_labels(alert.labels): alert.transitions for alert in case.alerts if alert.transitions}
    actual = _simulate_transitions(case, rule, store)
    detail = "" if actual == recorded else f"transitions {[*actual.values()]}, recorded {[*recorded.values()]}"
    yield ConformanceCheck(f"{case.id} states", not detail, detail)
    for alert in case.alerts:
        if alert.values is not None or alert.max_value is not None:
            times_ms = np.arange(0, case.duration_s + 1, case.eval_interval_s) * 1000
            detail = _describe_mismatch(alert, _evaluate_values(store, value_expr, to_labels(alert.labels), times_ms))
            name = f"{case.id} values of {format_series(to_labels(alert.labels))}"
            yield ConformanceCheck(name, not detail, detail)


def _simulate_transitions(case: EvaluationCase, rule: PrometheusRule, store: SeriesStore) -> dict[Labels, Transitions]:
    """Evaluate *rule*, and return the (time in seconds, state) transitions of each label set."""
    groups = [RuleGroup(name="recorded", rules=(rule,), interval_s=case.eval_interval_s)]
    transitions: dict[Labels, Transitions] = {}
    for alert in evaluate_groups(groups, store, version=VERSION, lives_ms=[(0, case.duration_s * 1000)]).activations:
        end = "dropped" if alert.firing_ms is None else "resolved"
        states = {alert.pending_ms: "pending", alert.firing_ms: "firing"} | {alert.ended_ms: end}
        alert_transitions = transitions.setdefault(to_labels({**dict(alert.labels), "alertname": ""}), [])
        alert_transitions += [(time_ms / 1000, state) for time_ms, state in states.items() if time_ms is not None]
    return transitions


def _evaluate_values(store: SeriesStore, expression: str, labels: Labels, times_ms: Ints) -> dict[float, float]:
    """Evaluate *expression* at *times_ms*. Return the values of the series with *labels*, by time in seconds."""
    try:
        result = PromQLEngine(store, version=VERSION).evaluate(expression, times_ms)
    except QueryError:
        return {}
    return {
        time_ms / 1000: value
        for series_labels, values, present in zip(result.labels, result.values, result.present, strict=True)
        if to_labels({**dict(series_labels), NAME: ""}) == labels
        for time_ms, value in zip(times_ms[present].tolist(), values[present].tolist(), strict=True)
    }


def _describe_mismatch(alert: RecordedAlert, values: dict[float, float]) -> str:
    """Describe the first of *values* that differs from the recording, or return "" if all agree."""
    if alert.values is None:
        highest = max(values.values(), default=None)
        return "" if _is_close(highest, alert.max_value) else f"at most {highest}, recorded {alert.max_value}"
    recorded = dict(alert.values)
    differing = (
        time_s for time_s in sorted({*values, *recorded}) if not _is_close(values.get(time_s), recorded.get(time_s))
    )
    return next((f"{values.get(time_s)} at {time_s:g} s, recorded {recorded.get(time_s)}" for time_s in differing), "")


def _is_close(actual: float | None, recorded: float | None) -> bool:
    if actual is None or recorded is None:
        return False
    return math.isclose(actual, recorded, rel_tol=1e-9, abs_tol=1e-12) or (math.isnan(actual) and math.isnan(recorded))


_FORMS = (
    RecordingFormat.mapping(RuleRecording, replay_timelines, "rule", "value_expr", "cases"),
    RecordingFormat.mapping(TimingSweep, replay_sweep, "value_changes", "alerts", at=("cases", 0)),
)
FAMILY = RecordingFamily(name="alerts", bound=1.0, forms=_FORMS)
