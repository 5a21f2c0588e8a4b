"""Apply the labels and limit of one rule to its query results, and derive its alerts and series."""

from collections.abc import Callable, Mapping
from functools import cache

import numpy as np

from gxsim.model.prometheus.labels import NAME, Labels, to_labels
from gxsim.monitoring.promql.series import TimeSeries
from gxsim.monitoring.promql.templates import uses_value
from gxsim.monitoring.rules.alert_states import Activation, AlertStates, ForRestoreSettings
from gxsim.monitoring.rules.dependencies import ScheduledRule
from gxsim.monitoring.rules.results import ResultRuns, RuleResults, assign_rows, expand_counts
from gxsim.monitoring.rules.sampling import ExpressionSampler

ExpandTemplate = Callable[
    [str, Mapping[str, str], float], str
]  # Expands a template with the labels and value of a series.


class RuleOutput:
    """The alerts and series of one rule at all its evaluations. *error* is that of the first failed evaluation."""

    def __init__(
        self,
        scheduled: ScheduledRule,
        sampler: ExpressionSampler,
        *,
        expand: ExpandTemplate,
        restore: ForRestoreSettings | None,
        step_by_step: bool,
    ):
        self._scheduled, self._sampler, self._expand = scheduled, sampler, expand
        rule = scheduled.rule
        self._labels_use_value = rule.is_alert and any(map(uses_value, rule.labels.values()))
        needs_values = self._labels_use_value or not rule.is_alert
        self._selected = sampler.results(needs_values=needs_values, step_by_step=step_by_step)
        if self._labels_use_value:
            self._selected = self._selected._replace(
                runs=_split_into_constant_runs(self._selected.runs, scheduled.interval_ms)
            )
        self._relabeled = results = self._with_labels(self._selected)
        kind = "alert" if rule.is_alert else "rule"
        error = f"vector contains metrics with the same labelset after applying {kind} labels"
        results = results.with_failures(results.runs.overlaps_ms(scheduled.interval_ms), error)
        over_limit_ms = (
            results.runs.over_limit_ms(results.schedule, scheduled.limit) if scheduled.limit else np.empty(0, np.int64)
        )
        self.results = results.with_failures(over_limit_ms, f"exceeded limit of {scheduled.limit}")
        self.error, self.over_limit_ms = self.results.error, over_limit_ms
        self._states = (
            AlertStates(rule, self.results, cleared_ms=over_limit_ms, restore=restore) if rule.is_alert else None
        )
        self.series: Callable[[str], list[TimeSeries]] = cache(self._series)

    def activations(self) -> list[Activation]:
        """Return every activation of the rule's alerts, in chronological order."""
        if not self._states or not self._states.episodes:
            return []
        episodes = sorted(self._states.episodes, key=lambda episode: (episode.first, self.results.labels[episode.row]))
        times_ms = self.results.schedule.times_ms
        sampled_ms = times_ms[
            [episode.firing if episode.firing < episode.stop else episode.first for episode in episodes]
        ]
        series = self._source_labels([episode.row for episode in episodes], sampled_ms.tolist())
        values = self._sampler.values_at(series, sampled_ms).tolist()

        def at(index: int, stop: int) -> int | None:
            return int(times_ms[index]) if index < stop else None

        return [
            Activation(
                rule=self._scheduled.rule,
                labels=self.results.labels[episode.row],
                series=labels,
                value=value,
                pending_ms=int(times_ms[episode.first]),
                firing_ms=at(episode.firing, episode.stop),
                ended_ms=at(episode.stop, len(times_ms)) if episode.cut_off_ms is None else episode.cut_off_ms,
                interval_ms=self._scheduled.interval_ms,
                is_cut_off=episode.cut_off_ms is not None,
            )
            for episode, labels, value in zip(episodes, series, values, strict=True)
        ]

    def _series(self, name: str) -> list[TimeSeries]:
        """Return the series that the rule writes under the metric *name*."""
        return (self._states.results(name) if self._states else self.results).series(self._scheduled.query_offset_ms)

    def _source_labels(self, rows: list[int], times_ms: list[int]) -> list[Labels]:
        """Return the labels of the query result behind each alert in *rows*, at the matching one of *times_ms*."""
        runs = self._relabeled.runs
        order = np.lexsort((runs.start_ms, runs.row))
        bounds = np.searchsorted(runs.row[order], np.arange(len(self._relabeled.labels) + 1))
        last_ms = runs.last_ms(self._scheduled.interval_ms)

        def find_source(row: int, time_ms: int) -> Labels:
            row_runs = order[bounds[row] : bounds[row + 1]]
            run = row_runs[np.argmax((runs.start_ms[row_runs] <= time_ms) & (time_ms <= last_ms[row_runs]))]
            return self._selected.labels[int(self._selected.runs.row[run])]

        return list(map(find_source, rows, times_ms, strict=True))

    def _with_labels(self, results: RuleResults) -> RuleResults:
        """Apply the labels of the rule to each run of *results*."""
        runs, row_index = results.runs, dict[Labels, int]()
        if self._labels_use_value:
            pairs = zip(runs.row.tolist(), runs.value.tolist(), strict=True)
            rows = assign_rows([self._output_labels(results.labels[row], value) for row, value in pairs], row_index)
        else:
            used, used_index = np.unique(runs.row, return_inverse=True)
            rows = assign_rows([self._output_labels(results.labels[row], 0.0) for row in used.tolist()], row_index)[
                used_index
            ]
        return results._replace(labels=[*row_index], runs=runs._replace(row=rows))

    def _output_labels(self, labels: Labels, value: float) -> Labels:
        """Return the labels of the alert or recorded series for a query result with *labels* and *value*."""
        rule, series_labels = self._scheduled.rule, dict(labels)
        if not rule.is_alert:
            return to_labels({**series_labels, NAME: rule.name, **rule.labels})
        expanded = {
            name: self._expand(text, series_labels, value) if "{{" in text else text
            for name, text in rule.labels.items()
        }
        return to_labels({**series_labels, NAME: "", **expanded, "alertname": rule.name})


def _split_into_constant_runs(runs: ResultRuns, interval_ms: int) -> ResultRuns:
    """Split each run whose value changes into one constant run per evaluation."""
    run, k = expand_counts(np.where(runs.increment != 0, runs.count, 1))
    row, start_ms, count, value, increment = runs.take(run)
    count = np.where(increment != 0, 1, count)
    return ResultRuns(row, start_ms + k * interval_ms, count, value + k * increment, np.zeros(len(run)))
