"""Evaluate rule groups as the ``rules`` package of Prometheus does, but each rule at all its times at once."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial

import numpy as np

from gxsim.model.prometheus.labels import NAME, Labels, to_labels
from gxsim.model.prometheus.prometheus import PrometheusRule, RuleGroup
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import HISTORY_S
from gxsim.monitoring.promql.engine import PromQLEngine
from gxsim.monitoring.promql.series import Ints, NotSupported, QueryError, TimeSeries
from gxsim.monitoring.promql.store import SeriesStore
from gxsim.monitoring.promql.syntax import parse
from gxsim.monitoring.promql.templates import render, uses_value
from gxsim.monitoring.rules.alert_states import Activation, AlertStates, ForRestoreSettings, RuleEvaluation
from gxsim.monitoring.rules.dependencies import ScheduledRule, find_upstream, find_writers, reach_ms
from gxsim.monitoring.rules.results import (
    EvaluationSchedule,
    Lifetimes,
    ResultRuns,
    RuleResults,
    assign_rows,
    expand_counts,
)
from gxsim.monitoring.rules.sampling import ExpressionSampler
from gxsim.monitoring.scrape.scraped import ScrapedReplica
from gxsim.util.rng import object_key

MAX_FIXPOINT_ROUNDS = 400  # For rules that read their own series. Each round fixes at least one more evaluation.
ExpandTemplate = Callable[..., str]  # Expands a template with the *labels* and *value* of a series.


@dataclass(frozen=True, slots=True, kw_only=True)
class _EvaluationSettings:
    """The arguments of ``evaluate_groups``, and a factory that creates the *engine* for a store."""

    engine: Callable[[SeriesStore], PromQLEngine]
    expand: ExpandTemplate
    lives_ms: Lifetimes
    lookback_ms: int
    restore: ForRestoreSettings | None
    is_steady_before: bool
    step_by_step: bool


def evaluate_run(
    run: MonitoredRun, scraped: ScrapedReplica, *, every_rule: bool = False, step_by_step: bool = False
) -> RuleEvaluation:
    """Evaluate the rules of the Prometheus replica *scraped* over *run*.

    An alert that also fires without a fault starts before t = 0. Unless *every_rule* is set, a recording rule that no
    alert reads is evaluated only when its series are requested from the store.
    """
    prometheus, horizon_s = scraped.prometheus, run.timeline.horizon_s
    lives_ms = [(run.unix_ms(start), run.unix_ms(min(end, horizon_s))) for start, end in scraped.lifetimes_s]
    if scraped.lifetimes_s and scraped.lifetimes_s[-1][1] <= horizon_s:  # An empty final lifetime cuts the alerts off.
        lives_ms.append((lives_ms[-1][1] + 1, lives_ms[-1][1]))
    evaluated = evaluate_groups(
        prometheus.groups,
        scraped.store,
        version=prometheus.version,
        lookback_ms=_to_ms(prometheus.lookback_s),
        interval_ms=_to_ms(prometheus.evaluation_interval_s),
        lives_ms=lives_ms,
        phase_ms=lambda group: object_key("", "RuleGroup", group.name),
        external_labels=prometheus.external_labels,
        restore=ForRestoreSettings(
            outage_tolerance_ms=_to_ms(prometheus.outage_tolerance_s), grace_period_ms=_to_ms(prometheus.grace_period_s)
        ),
        is_steady_before=bool(lives_ms) and scraped.lifetimes_s[0][0] <= -HISTORY_S,
        every_rule=every_rule,
        step_by_step=step_by_step,
    )
    active_in_run = (
        alert for alert in evaluated.activations if alert.ended_ms is None or alert.ended_ms >= run.unix_ms(0)
    )
    return replace(evaluated, activations=tuple(active_in_run))


def evaluate_groups(
    groups: Sequence[RuleGroup],
    store: SeriesStore,
    *,
    version: int = 3,
    lookback_ms: int = 300_000,
    interval_ms: int = 60_000,
    lives_ms: Lifetimes,
    phase_ms: Callable[[RuleGroup], int] = lambda group: 0,
    external_labels: Mapping[str, str] = frozendict(),
    restore: ForRestoreSettings | None = None,
    is_steady_before: bool = False,
    every_rule: bool = True,
    step_by_step: bool = False,
) -> RuleEvaluation:
    """Evaluate *groups* on *store*, return their alerts, and add the series that they write to *store*.

    A group is evaluated at the offset that *phase_ms* returns for it plus multiples of its interval, which defaults to
    *interval_ms*. *lives_ms* holds the inclusive start and end of each Prometheus process. Alerts are dropped
    unresolved at the end of every process but the last, and *restore* says how their ``for`` timers are restored, if at
    all. With *is_steady_before*, the first process and the series that start with it are extended as far back as the
    rules read. Without *every_rule*, a recording rule that no alert reads is evaluated only on demand. With
    *step_by_step*, every evaluation is computed and none is interpolated.
    """
    expand = partial(render, external_labels=external_labels, version=version)
    engine = partial(PromQLEngine, version=version, lookback_ms=lookback_ms, subquery_step_ms=interval_ms)
    settings = _EvaluationSettings(
        engine=engine,
        expand=expand,
        lives_ms=lives_ms,
        lookback_ms=lookback_ms,
        restore=restore,
        is_steady_before=is_steady_before,
        step_by_step=step_by_step,
    )
    rules, rejections = _schedule_rules(groups, interval_ms, phase_ms)
    evaluation = _RuleEvaluator(rules, rejections, store, settings)
    outcomes = [evaluation.outcome(scheduled) for scheduled in rules if every_rule or scheduled.rule.is_alert]
    for name in evaluation.names:
        store.record(name, cache(partial(evaluation.written_series, name)))
    activations = tuple(alert for outcome in outcomes if outcome for alert in outcome.activations())
    problems = [(scheduled.rule, problem) for scheduled in rules if (problem := evaluation.problem(scheduled))]
    return RuleEvaluation(
        activations=activations,
        errors={rule: str(problem) for rule, problem in problems if not isinstance(problem, NotSupported)},
        unsupported={rule: str(problem) for rule, problem in problems if isinstance(problem, NotSupported)},
        over_limit_ms=evaluation.over_limit_ms(),
    )


def _schedule_rules(
    groups: Sequence[RuleGroup], interval_ms: int, phase_ms: Callable[[RuleGroup], int]
) -> tuple[list[ScheduledRule], dict[PrometheusRule, QueryError]]:
    """Return the rules of *groups* in order, with their group settings, and the error of each that does not parse."""
    rules: list[ScheduledRule] = []
    rejections: dict[PrometheusRule, QueryError] = {}
    for group in groups:
        group_interval_ms = _to_ms(group.interval_s or 0) or interval_ms
        for rule in group.rules:
            try:
                expression = parse(rule.expr)
            except QueryError as error:
                expression, rejections[rule] = parse("0"), error
            rules.append(
                ScheduledRule(
                    rule=rule,
                    expression=expression,
                    position=len(rules),
                    interval_ms=group_interval_ms,
                    phase_ms=phase_ms(group) % group_interval_ms,
                    query_offset_ms=_to_ms(group.query_offset_s),
                    limit=group.limit,
                )
            )
    return rules, rejections


class _RuleEvaluator:
    """Evaluates each of *rules* on first use, after the rules whose series it reads."""

    def __init__(
        self,
        rules: list[ScheduledRule],
        rejections: dict[PrometheusRule, QueryError],
        store: SeriesStore,
        settings: _EvaluationSettings,
    ):
        self._rules, self._rejections, self._store, self._settings = rules, rejections, store, settings
        self.names = dict.fromkeys(name for scheduled in rules for name in scheduled.names)
        self._all_names = sorted({*store.names, *self.names})
        self._writers = find_writers(rules)
        self._upstream = {scheduled: find_upstream([scheduled], self._writers) for scheduled in rules}
        self._outcomes: dict[ScheduledRule, RuleOutput | None] = {}
        self._warm_up_ms = self._compute_warm_up_ms()
        self._ingested, self._schedule = cache(self._read_input_series), cache(self._build_schedule)
        self._plain_engine = settings.engine(SeriesStore(self._all_names, self._ingested))

    def outcome(self, scheduled: ScheduledRule) -> RuleOutput | None:
        """Evaluate a rule, after the rules that it reads, and return its cached alerts and series.

        Return None if it cannot be evaluated or has no series to read.
        """
        if scheduled not in self._outcomes:
            reached = sorted(self._upstream[scheduled], key=lambda rule: (len(self._upstream[rule]), rule.position))
            cycle = [rule for rule in reached if scheduled in self._upstream[rule]]
            for writer in reached:
                if writer not in cycle:
                    self.outcome(writer)
            if cycle:
                self._iterate_to_fixpoint(cycle)
            else:
                self._outcomes[scheduled] = self._evaluate(scheduled)
        return self._outcomes[scheduled]

    def problem(self, scheduled: ScheduledRule) -> QueryError | None:
        """Return the error that prevents the evaluation of a rule or has failed it so far, or None."""
        outcome = self._outcomes.get(scheduled)
        return QueryError(outcome.error) if outcome and outcome.error else self._rejections.get(scheduled.rule)

    def over_limit_ms(self) -> dict[PrometheusRule, Ints]:
        """Return the times at which each rule evaluated so far exceeded its limit, omitting rules that never did."""
        return {
            scheduled.rule: outcome.over_limit_ms
            for scheduled, outcome in self._outcomes.items()
            if outcome and len(outcome.over_limit_ms)
        }

    def written_series(self, name: str) -> list[TimeSeries]:
        """Return the series that all rules write under the metric *name*."""
        outcomes = [self.outcome(scheduled) for scheduled in self._rules if name in scheduled.names]
        return [series for outcome in outcomes if outcome for series in outcome.series(name)]

    def _iterate_to_fixpoint(self, cycle: list[ScheduledRule]) -> None:
        """Evaluate a *cycle* of rules repeatedly until their results stop changing.

        This converges because a sample depends only on earlier samples.
        """
        for _ in range(MAX_FIXPOINT_ROUNDS):
            before = [self._outcomes.get(scheduled) for scheduled in cycle]
            for scheduled in cycle:
                self._outcomes[scheduled] = self._evaluate(scheduled)
            if all(map(_are_equal, before, map(self._outcomes.get, cycle), strict=True)):
                return
        problem = (
            "gxsim evaluates a rule that reads its own series "
            f"for at most {MAX_FIXPOINT_ROUNDS} consecutive evaluations"
        )
        for scheduled in cycle:
            self._outcomes[scheduled], self._rejections[scheduled.rule] = None, NotSupported(problem)

    def _evaluate(self, scheduled: ScheduledRule) -> RuleOutput | None:
        """Evaluate one rule against the current outcomes of the rules that it reads.

        Record the error if it is rejected.
        """
        for writer in self._writers[scheduled]:
            if isinstance(rejection := self._rejections.get(writer.rule), NotSupported):
                self._rejections.setdefault(scheduled.rule, NotSupported(f"it reads {writer.rule.name}: {rejection}"))
        if scheduled.rule in self._rejections:
            return None
        settings, engine = self._settings, self._plain_engine
        if self._writers[scheduled]:
            engine = settings.engine(SeriesStore(self._all_names, partial(self._visible_series, scheduled)))
        if engine.is_always_empty(scheduled.expression):
            return None
        schedule = self._schedule(scheduled.interval_ms, scheduled.phase_ms, self._warm_up_ms[scheduled])
        try:
            sampler = ExpressionSampler(
                engine, engine.validate(scheduled.expression), schedule, scheduled.query_offset_ms
            )
            return RuleOutput(
                scheduled, sampler, expand=settings.expand, restore=settings.restore, step_by_step=settings.step_by_step
            )
        except QueryError as error:
            self._rejections[scheduled.rule] = error
            return None

    def _visible_series(self, reader: ScheduledRule, name: str) -> list[TimeSeries]:
        """Return the series of the metric *name*, with recorded samples delayed until *reader* can first see them."""
        seen = list(self._ingested(name))
        for writer in self._writers[reader]:
            if name in writer.names and (outcome := self._outcomes.get(writer)):
                delay_ms = reader.delay_ms(writer)
                seen += [replace(series, start_ms=series.start_ms + delay_ms) for series in outcome.series(name)]
        return seen

    def _read_input_series(self, name: str) -> Sequence[TimeSeries]:
        """Return the series of the metric *name* that exist independently of these rules."""
        all_series = self._store.ingested(name) if name in self.names else self._store.series_named(name)
        if not self._settings.is_steady_before:
            return all_series
        return [
            _extend_backwards(series, self._settings.lives_ms[0][0], self._warm_up_ms[None]) for series in all_series
        ]

    def _compute_warm_up_ms(self) -> dict[ScheduledRule | None, int]:
        """Return how long before the first lifetime each rule must start to reach its steady state.

        By then its ``for`` has elapsed and its readers have samples. The key None stands for the series that no rule
        writes.
        """
        leads_ms = dict.fromkeys([None, *self._rules], 0)
        if self._settings.is_steady_before:
            for scheduled in sorted(self._rules, key=lambda rule: -len(self._upstream[rule])):
                leads_ms[scheduled] += _to_ms(scheduled.rule.for_s) + 3 * scheduled.interval_ms
                read_ms = reach_ms(scheduled.expression) + scheduled.query_offset_ms + self._settings.lookback_ms
                writers = (rule for rule in self._writers[scheduled] if scheduled not in self._upstream[rule])
                for writer in (None, *writers):
                    leads_ms[writer] = max(leads_ms[writer], leads_ms[scheduled] + read_ms)
        return leads_ms

    def _build_schedule(self, interval_ms: int, phase_ms: int, warm_up_ms: int) -> EvaluationSchedule:
        """Build a schedule whose first lifetime starts *warm_up_ms* earlier."""
        lives_ms = self._settings.lives_ms
        first = [(start_ms - warm_up_ms, end_ms) for start_ms, end_ms in lives_ms[:1]]
        return EvaluationSchedule.from_lifetimes([*first, *lives_ms[1:]], interval_ms, phase_ms)


def _extend_backwards(series: TimeSeries, begin_ms: int, by_ms: int) -> TimeSeries:
    """Extrapolate *series* at least *by_ms* into the past if it starts with the first scrapes at *begin_ms*."""
    if not len(series.count) or series.count[0] < 2 or series.start_ms[0] > begin_ms + series.step_ms[0]:
        return series
    start_ms, count, value = series.start_ms.copy(), series.count.copy(), series.value.copy()
    added = by_ms // series.step_ms[0] + 1
    start_ms[0] -= added * series.step_ms[0]
    count[0] += added
    value[0] -= added * series.increment[0]
    return replace(series, start_ms=start_ms, count=count, value=value)


def _are_equal(left: RuleOutput | None, right: RuleOutput | None) -> bool:
    """Return True if two outputs of a rule have the same label sets and results, or are both None."""
    if not left or not right:
        return left is right
    columns = zip(left.results.runs, right.results.runs, strict=True)
    return left.results.labels == right.results.labels and all(np.array_equal(*pair, True) for pair in columns)


def _to_ms(duration_s: float) -> int:
    return round(duration_s * 1000)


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
        expanded = {name: self._expand(text, labels=series_labels, value=value) for name, text in rule.labels.items()}
        return to_labels({**series_labels, NAME: "", **expanded, "alertname": rule.name})


def _split_into_constant_runs(runs: ResultRuns, interval_ms: int) -> ResultRuns:
    """Split each run whose value changes into one constant run per evaluation."""
    run, k = expand_counts(np.where(runs.increment != 0, runs.count, 1))
    row, start_ms, count, value, increment = runs.take(run)
    count = np.where(increment != 0, 1, count)
    return ResultRuns(row, start_ms + k * interval_ms, count, value + k * increment, np.zeros(len(run)))
