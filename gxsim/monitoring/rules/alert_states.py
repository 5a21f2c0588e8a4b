"""Derive the pending and firing periods of alerts from the results of their expression.

Source: rules/alerting.go in Prometheus.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import NAME, Labels, to_labels
from gxsim.model.prometheus.prometheus import PrometheusRule
from gxsim.monitoring.promql.series import Ints
from gxsim.monitoring.rules.results import EvaluationSchedule, ResultRuns, RuleResults, assign_rows


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Activation:
    """One alert, from the evaluation that made it pending until it ended. Times are Unix milliseconds.

    *labels* are the alert's labels, including ``alertname``. *series* and *value* are the result of the expression when
    the alert started firing or, if it never fired, when it became pending. *firing_ms* is None if it never fired, and
    *ended_ms* is None if it is still active at the end. *is_cut_off* means that it was forgotten, as when Prometheus
    stops, so no resolution is sent.
    """

    rule: PrometheusRule
    labels: Labels
    series: Labels
    value: float
    pending_ms: int
    firing_ms: int | None
    ended_ms: int | None
    interval_ms: int
    is_cut_off: bool = False


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class RuleEvaluation:
    """The result of evaluating all rules of one Prometheus replica.

    *activations* is sorted by rule and time. *errors* holds the first error of each rule that failed. *unsupported*
    maps the rules that gxsim cannot evaluate to the missing feature; whether they fire is unknown. *over_limit_ms*
    holds the evaluation times at which a rule exceeded its group's ``limit``.
    """

    activations: tuple[Activation, ...]
    errors: Mapping[PrometheusRule, str] = field(default_factory=dict)
    unsupported: Mapping[PrometheusRule, str] = field(default_factory=dict)
    over_limit_ms: Mapping[PrometheusRule, Ints] = field(default_factory=dict)


ALERTS, ALERTS_FOR_STATE = "ALERTS", "ALERTS_FOR_STATE"
EVALUATIONS_BEFORE_RESTORE = 2  # Group.run in rules/group.go. These evaluations write neither series.


@dataclass(frozen=True, slots=True, kw_only=True)
class ForRestoreSettings:
    """How Prometheus restores ``for`` timers after a restart. The defaults are those of ``--rules.alert.for-*``."""

    outage_tolerance_ms: int = 3_600_000
    grace_period_ms: int = 600_000


class AlertEpisode(NamedTuple):
    """One active period of the alert in *row*, as indices into the schedule.

    The alert is active from *first* up to but excluding *stop*, and fires from *firing* on. *firing* equals *stop* if
    it never fires. ``for`` counts from *active_ms*. If *cut_off_ms* is set, the alert is forgotten then without being
    resolved.
    """

    row: int
    first: int
    firing: int
    stop: int
    active_ms: int
    cut_off_ms: int | None


class AlertStates:
    """The episodes of all alerts of *rule*. At *cleared_ms* the rule exceeds its limit and loses all alerts."""

    def __init__(
        self, rule: PrometheusRule, results: RuleResults, *, cleared_ms: Ints, restore: ForRestoreSettings | None
    ):
        self._results, self._restore = results, restore
        self._for_ms, self._keep_ms = round(rule.for_s * 1000), round(rule.keep_firing_for_s * 1000)
        self._times_ms = results.schedule.times_ms
        self._process_starts = results.schedule.lifetime_bounds()
        self._cut_offs = _find_cut_offs(results.schedule, cleared_ms)
        self._stops = np.union1d(np.array([*self._cut_offs], np.int64), [len(self._times_ms)])
        first = np.searchsorted(self._times_ms, results.runs.start_ms)
        spans = sorted(zip(results.runs.row.tolist(), first.tolist(), results.runs.count.tolist(), strict=True))
        self.episodes = [
            *self._find_episodes(row, [(first, first + count) for _, first, count in row_spans])
            for row, row_spans in groupby(spans, key=lambda span: span[0])
        ]

    def _find_episodes(self, row: int, spans: Sequence[tuple[int, int]]) -> Iterator[AlertEpisode]:
        """Yield the episodes of the alert in *row*.

        *spans* are the index ranges in which its expression has a result.
        """
        stored: AlertEpisode | None = None  # The last episode that wrote ALERTS_FOR_STATE.
        position = 0
        while position < len(spans):
            first = spans[position][0]
            bound = int(self._stops[np.searchsorted(self._stops, first, side="right")])
            position, stop = _join_adjacent_spans(spans, position, bound)
            firing, active_ms = self._find_firing_start(first, stop, stored)
            while firing < stop < bound and self._keep_ms:
                resolved = min(self._first_from(self._times_ms[stop] + self._keep_ms), bound)
                if position == len(spans) or spans[position][0] > min(resolved, bound - 1):
                    stop = resolved
                    break
                position, stop = _join_adjacent_spans(spans, position, bound)
            episode = AlertEpisode(row, first, firing, stop, active_ms, self._cut_offs.get(stop))
            if self._first_written(first) < stop:
                stored = episode
            yield episode

    def _find_firing_start(self, first: int, stop: int, stored: AlertEpisode | None) -> tuple[int, int]:
        """Return the index of the evaluation at which an alert fires, and the start of its ``for`` timer in Unix ms.

        The alert is active from the evaluation *first* until before *stop*. The index is *stop* if it never fires.
        *stored* is the episode from which the timer may be restored after a restart.
        """
        active_ms = int(self._times_ms[first])
        firing, written = self._first_from(active_ms + self._for_ms), self._first_written(first)
        if stored and first < written <= min(stop, firing):
            restored_ms = self._restored_ms(stored, int(self._times_ms[written - 1]))
            if restored_ms is not None:
                return min(max(self._first_from(restored_ms + self._for_ms), written), stop), restored_ms
        return min(firing, stop), active_ms

    def _restored_ms(self, stored: AlertEpisode, now_ms: int) -> int | None:
        """Return the restored start of the ``for`` timer after a restart, or None if it starts over.

        *stored* is the alert's last active period that wrote ALERTS_FOR_STATE, and *now_ms* is the time of the restore.
        Times are Unix milliseconds. Source: ``RestoreForState`` in rules/group.go.
        """
        restore, down_ms = self._restore, int(self._times_ms[stored.stop - 1])
        if not restore or stored.cut_off_ms is None or self._for_ms < restore.grace_period_ms:
            return None
        if now_ms - down_ms > restore.outage_tolerance_ms:
            return None
        down_ms, active_ms = down_ms // 1000 * 1000, stored.active_ms // 1000 * 1000
        remaining_ms = self._for_ms - (down_ms - active_ms)
        if remaining_ms <= 0:
            return active_ms
        return now_ms + max(remaining_ms, restore.grace_period_ms) - self._for_ms

    def _first_from(self, time_ms: int) -> int:
        """Return the index of the first evaluation at or after *time_ms*."""
        return int(np.searchsorted(self._times_ms, time_ms))

    def _first_written(self, index: int) -> int:
        """Return the first evaluation from *index* on that writes the ALERTS series."""
        if not self._restore:
            return index
        process_start = int(self._process_starts[np.searchsorted(self._process_starts, index, side="right") - 1])
        return max(index, process_start + EVALUATIONS_BEFORE_RESTORE)

    def results(self, name: str) -> RuleResults:
        """Return the samples of the metric *name*, which is ALERTS or ALERTS_FOR_STATE."""
        labels, spans = [], []
        for row, first, firing, stop, active_ms, _ in self.episodes:
            written = self._first_written(first)
            states = [("pending", written, firing, 1), ("firing", max(written, firing), stop, 1)]
            for state, begin, end, value in states if name == ALERTS else [("", written, stop, active_ms // 1000)]:
                if begin < end:
                    labels.append(to_labels({**dict(self._results.labels[row]), NAME: name, "alertstate": state}))
                    spans.append((self._times_ms[begin], self._times_ms[end - 1], value))
        row_index: dict[Labels, int] = {}
        schedule, (start_ms, last_ms, values) = self._results.schedule, np.array(spans, np.int64).reshape(-1, 3).T
        count = (last_ms - start_ms) // schedule.interval_ms + 1
        runs = ResultRuns(assign_rows(labels, row_index), start_ms, count, values.astype(float), np.zeros(len(count)))
        return RuleResults([*row_index], runs, schedule)


def _find_cut_offs(schedule: EvaluationSchedule, cleared_ms: Ints) -> dict[int, int]:
    """Find where Prometheus drops all alerts of a rule, because it exits or the rule exceeds its limit at *cleared_ms*.

    Map the index of the next evaluation to the earliest such time in Unix milliseconds.
    """
    ends_ms = np.array([end for _, end in schedule.lives_ms[:-1]], np.int64)
    cuts = [
        *zip(schedule.lifetime_bounds()[1:-1].tolist(), ends_ms.tolist(), strict=True),
        *zip(np.searchsorted(schedule.times_ms, cleared_ms).tolist(), cleared_ms.tolist(), strict=True),
    ]
    return dict(sorted(cuts, reverse=True))


def _join_adjacent_spans(spans: Sequence[tuple[int, int]], position: int, bound: int) -> tuple[int, int]:
    """Join ``spans[position]`` with the ranges of evaluations that follow it without a gap and start before *bound*.

    Return the position of the next unjoined span, and the exclusive end of the joined range.
    """
    stop = spans[position][1]
    position += 1
    while position < len(spans) and spans[position][0] == stop < bound:
        stop = spans[position][1]
        position += 1
    return position, stop
