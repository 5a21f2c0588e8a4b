"""Explain why an alerting rule does not fire, or fires late.

The cause may be an error, the ``limit`` of its group, a subexpression that returns nothing, or a reset of its ``for``
timer. An alert is late if that timer restarts, or if its series arrive late.
"""

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.alert_verdicts import (
    API_SERVER_DOWN,
    CAUSES,
    ERROR,
    FOR_TOO_LONG,
    NO_MATCH,
    NO_SERIES,
    PENDING,
    PROMETHEUS_DOWN,
    SERIES_ENDS,
    VALUE,
)
from gxsim.model.prometheus.labels import NAME, Labels
from gxsim.model.prometheus.prometheus import PrometheusRule
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.signals import Signal, any_of, interval_signal
from gxsim.monitoring.diagnosis.known_metrics import (
    exporters_with_metric,
    is_exposed,
    matching_targets,
    rule_with_dependencies,
    scraped_selectors,
)
from gxsim.monitoring.diagnosis.observation import Firing, PrometheusReplica
from gxsim.monitoring.exporters.kube_state.server import KUBE_STATE_OBJECTS
from gxsim.monitoring.promql.series import Bools, Ints, QueryError, Vectors
from gxsim.monitoring.promql.syntax import (
    COMPARISONS,
    Binary,
    Expression,
    FunctionCall,
    RangeSelector,
    Subquery,
    VectorSelector,
    children,
    find_selectors,
    parse,
)
from gxsim.monitoring.promql.templates import uses_value
from gxsim.monitoring.rules.alert_states import Activation
from gxsim.monitoring.scrape.policy_blocks import explain_block
from gxsim.monitoring.scrape.reachability import reaches_api_server
from gxsim.util.units import human_duration, listed

MIN_GAP_S = 60.0  # Assumed. Shorter gaps are within the jitter of scrape and evaluation phases.
MAX_HANDOVER_S = 600.0  # Assumed: eviction from a failed node plus the start of a replacement pod.


def explain_over_limit(replicas: Sequence[PrometheusReplica], rule: PrometheusRule, from_s: float, to_s: float) -> str:
    """Explain that *rule* or a recording rule behind it exceeds its ``limit`` between two times, or return ""."""
    for replica, limited_rule, times_ms in _over_limit(replicas, rule):
        first, stop = np.searchsorted(times_ms, [replica.run.unix_ms(from_s), replica.run.unix_ms(to_s)], side="right")
        if first < stop:
            duration = human_duration(min(to_s - from_s, int(stop - first) * replica.interval_s(limited_rule)))
            return f"for {duration} {_describe_limit(replica, limited_rule)}"
    return ""


def explain_dropped(replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing) -> str:
    """Explain that *firing* ended because *rule* exceeded its ``limit``, or return ""."""
    for replica, limited_rule, times_ms in _over_limit(replicas, rule) if firing.is_cut_off else ():
        if limited_rule == rule and replica.run.unix_ms(firing.ended_s) in times_ms:
            return _describe_limit(replica, rule)
    return ""


def _over_limit(
    replicas: Sequence[PrometheusReplica], rule: PrometheusRule
) -> Iterator[tuple[PrometheusReplica, PrometheusRule, np.ndarray]]:
    """Yield each replica and rule, among *rule* and its dependencies, with its times over the limit in Unix ms."""
    for replica in replicas:
        over_limit_ms = replica.evaluated.over_limit_ms
        dependencies = rule_with_dependencies(replica, rule) if over_limit_ms else ()
        for dependency in dependencies:
            if dependency in over_limit_ms:
                yield replica, dependency, over_limit_ms[dependency]


def _describe_limit(replica: PrometheusReplica, rule: PrometheusRule) -> str:
    group = replica.groups[rule]
    what = "it has more alerts" if rule.is_alert else f"{rule.name} has more series"
    return f"{what} than limit: {group.limit} of the group {group.name} allows, so Prometheus drops all of them"


DENSE_EVALUATIONS = 120  # Evaluations examined at the start of a failure, and again over the rest of it.
MAX_QUOTED_LENGTH = 60  # Characters of an expression quoted in a message.
MATCHERS = re.compile(r'(?<=\w)\{(?:"(?:\\.|[^"\\])*"|[^}"])*\}')
MIRRORED = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}


class NotFiringReason(NamedTuple):
    """Why a rule does not fire: one of ``CAUSES`` and a clause that explains it.

    Among reasons with the same cause, a smaller *distance* is closer to firing.
    """

    cause: str
    why: str
    distance: float = 0.0

    @property
    def rank(self) -> tuple[int, float]:
        """A sort key that puts the most relevant cause first."""
        return CAUSES.index(self.cause), self.distance


def explain_not_firing(replica: PrometheusReplica, rule: PrometheusRule, from_s: float, to_s: float) -> NotFiringReason:
    """Explain why *rule* does not fire on *replica* from *from_s* to *to_s*, in seconds of its run."""
    if over_limit := explain_over_limit([replica], rule, from_s, to_s):
        return NotFiringReason(ERROR, over_limit)
    if rule in replica.evaluated.errors and rule not in replica.evaluated.over_limit_ms:
        return NotFiringReason(ERROR, f"Prometheus cannot evaluate it: {replica.evaluated.errors[rule]}")
    times_s = _probe_times_s(replica, rule, from_s, to_s)
    is_running = _is_running(replica, times_s)
    if is_running.mean() < 0.5:
        return _prometheus_down(replica, from_s, to_s)
    times_ms = np.array([*map(replica.run.unix_ms, times_s[is_running].tolist())])
    try:
        inspector = _ExpressionInspector(replica, parse(rule.expr), times_ms, replica.run.unix_ms(from_s))
        if pending := _only_pending(replica, rule, from_s, to_s):
            silence: NotFiringReason | None = _explain_only_pending(inspector, rule, pending)
        elif reads_stale_objects(replica, rule, from_s, to_s):
            return NotFiringReason(
                API_SERVER_DOWN, "kube-state-metrics reports stale values while the API server is down"
            )
        else:
            silence = inspector.explain_empty(inspector.whole)
    except QueryError as error:
        return NotFiringReason(ERROR, f"Prometheus cannot evaluate it: {error}")
    if silence is None:
        return NotFiringReason(FOR_TOO_LONG, "it holds only between two evaluations", 1.0)
    denied = _explain_denied_scrape(replica, rule, (from_s + to_s) / 2) if silence.cause == SERIES_ENDS else ""
    return silence._replace(why=denied or silence.why)


def _explain_denied_scrape(replica: PrometheusReplica, rule: PrometheusRule, time_s: float) -> str:
    """Explain that a NetworkPolicy denies a scrape that *rule* depends on at *time_s*, or return ""."""
    for selector in (selector for selector in scraped_selectors(replica, rule) if selector.name != "up"):
        down = (target for target in matching_targets(replica, selector) if target.blocks and not target.up.at(time_s))
        if denial := explain_block(replica.run, (block for target in down for block in target.blocks), time_s):
            return f"{selector.name} is not scraped, as Prometheus {denial}"
    return ""


def reads_stale_objects(replica: PrometheusReplica, rule: PrometheusRule, from_s: float, to_s: float) -> bool:
    """Return True if *rule* reads kube-state-metrics and the API server is down for most of the period."""
    if reaches_api_server(replica.run, NONE).at(_probe_times_s(replica, rule, from_s, to_s)).mean() >= 0.5:
        return False
    names = (selector.name for selector in scraped_selectors(replica, rule))
    return any(name in KUBE_STATE_OBJECTS.metrics and replica.scraped.store.series_named(name) for name in names)


def explain_unscraped(replica: PrometheusReplica, rule: PrometheusRule) -> str:
    """Explain that *rule* holds because no job scrapes the targets that it expects, or return ""."""
    with suppress(QueryError):
        for missed in absence_operands(parse(rule.expr)):
            missed_selectors = [*find_selectors(missed)]
            if missed_selectors and all(
                selector.name == "up" and not replica.scraped.store.select(selector.matchers)
                for selector in missed_selectors
            ):
                return f"no job scrapes a target of {missed_selectors[0]}"
    return ""


def absence_operands(part: Expression) -> Iterator[Expression]:
    """Yield the subexpressions that *part* tests for absence, with ``absent*()`` or on the right of ``unless``."""
    if isinstance(part, FunctionCall) and part.function.startswith("absent"):
        yield part.arguments[0]
    elif isinstance(part, Binary) and part.operator == "unless":
        yield part.right
    elif isinstance(part, Binary):
        for side in children(part):
            yield from absence_operands(side)


def is_zero_test(operator: str, bound: float) -> bool:
    """Return True if the comparison holds once a value that is normally at least 1 drops to 0."""
    return (operator, bound) in (("==", 0), ("<=", 0), ("<", 1), ("!=", 1))


def _only_pending(replica: PrometheusReplica, rule: PrometheusRule, from_s: float, to_s: float) -> list[Activation]:
    """Return the activations of *rule* that start between *from_s* and *to_s* and never fire."""
    from_ms, to_ms = replica.run.unix_ms(from_s), replica.run.unix_ms(to_s)
    activations = replica.activations.get(rule, ())
    return [
        activation
        for activation in activations
        if activation.firing_ms is None and from_ms <= activation.pending_ms <= to_ms
    ]


def _probe_times_s(replica: PrometheusReplica, rule: PrometheusRule, from_s: float, to_s: float) -> np.ndarray:
    """Choose the times at which to examine *rule*: each evaluation at first, then evenly over the rest."""
    dense_s = min(to_s, from_s + DENSE_EVALUATIONS * replica.interval_s(rule))
    sparse_count = DENSE_EVALUATIONS if dense_s < to_s else 0
    return np.union1d(np.linspace(from_s, dense_s, DENSE_EVALUATIONS + 1)[1:], np.linspace(dense_s, to_s, sparse_count))


def _is_running(replica: PrometheusReplica, times_s: np.ndarray) -> Bools:
    """Return whether the Prometheus of *replica* is running at each of *times_s*."""
    lifetimes_s = np.array(replica.scraped.lifetimes_s, float).reshape(-1, 2)
    return np.asarray(((lifetimes_s[:, :1] <= times_s) & (times_s < lifetimes_s[:, 1:])).any(axis=0))


def _prometheus_down(replica: PrometheusReplica, from_s: float, to_s: float) -> NotFiringReason:
    """Explain for how long the Prometheus of *replica* is down in the period, and whether it was preempted."""
    running_s = sum(max(0.0, min(end_s, to_s) - max(start_s, from_s)) for start_s, end_s in replica.scraped.lifetimes_s)
    keys = {replica.run.state.pod_key(pod) for pod in replica.scraped.pods}
    events = (
        event for event in replica.run.timeline.events if event.reason == "Preempted" and from_s <= event.time_s < to_s
    )
    how = "is preempted and " if any(event.name in keys for event in events) else ""
    downtime = human_duration(to_s - from_s - running_s)
    return NotFiringReason(PROMETHEUS_DOWN, f"Prometheus {replica.scraped.name} {how}is down for {downtime}")


def _explain_only_pending(
    inspector: _ExpressionInspector, rule: PrometheusRule, pending: Sequence[Activation]
) -> NotFiringReason:
    """Explain why none of the *pending* activations of *rule* lasts for its ``for`` duration."""
    end_ms = inspector.replica.run.unix_ms(inspector.replica.run.timeline.horizon_s)

    def held_s(activation: Activation) -> float:
        last_ms = end_ms if activation.ended_ms is None else activation.ended_ms - activation.interval_ms
        return (last_ms - activation.pending_ms) / 1000

    longest = max(pending, key=held_s)
    wait, distance = f"for: {human_duration(rule.for_s)}", 1 - held_s(longest) / rule.for_s if rule.for_s else 0.0
    if changing := [name for name, text in rule.labels.items() if uses_value(text)]:
        return NotFiringReason(
            FOR_TOO_LONG, f"the label {changing[0]} contains the value, so every change restarts {wait}"
        )
    if longest.ended_ms is None:
        return NotFiringReason(PENDING, f"it is still pending when the run ends, and has {wait}", distance)
    if longest.is_cut_off:
        return NotFiringReason(
            PROMETHEUS_DOWN, f"Prometheus {inspector.replica.scraped.name} stops before {wait} has passed"
        )
    targets = (
        *matching_targets(inspector.replica, selector) for selector in scraped_selectors(inspector.replica, rule)
    )
    lookback_s = inspector.replica.scraped.prometheus.lookback_s
    if (interval_s := max((target.job.interval_s for target in targets), default=0.0)) > lookback_s:
        every, lookback = human_duration(interval_s), human_duration(lookback_s)
        reason = f"it is scraped every {every} and a sample counts for {lookback}, so every gap restarts {wait}"
        return NotFiringReason(FOR_TOO_LONG, f"{reason}; last_over_time() bridges that", distance)
    if ended := inspector.explain_ended_series(rule, longest.series):
        return ended
    held = f"for {human_duration(held_s(longest))} at most" if held_s(longest) > 0 else "at single evaluations"
    return NotFiringReason(FOR_TOO_LONG, f"it holds {held}, and has {wait}", distance)


class _ExpressionInspector:
    """Evaluates parts of the *whole* expression of a rule at *times_ms*, after a failure that starts at *from_ms*."""

    def __init__(self, replica: PrometheusReplica, whole: Expression, times_ms: Ints, from_ms: int):
        self.replica, self.whole, self._times_ms, self._from_ms = replica, whole, times_ms, from_ms
        self._entered = set[PrometheusRule]()

    def explain_empty(self, part: Expression) -> NotFiringReason | None:
        """Explain why *part* is empty at all examined times, or return None if it has a result."""
        if isinstance(part, RangeSelector | Subquery):
            if self._has_result(FunctionCall("count_over_time", (part,))):
                return None
            return self.explain_empty(children(part)[0])
        if self._has_result(part):
            return None
        if isinstance(part, VectorSelector):
            return self._explain_no_series(part)
        if isinstance(part, FunctionCall) and part.function.startswith("absent"):
            return NotFiringReason(VALUE, f"{_abbreviate(part.arguments[0])} is never absent", math.inf)
        needed = children(part)[:1] if isinstance(part, Binary) and part.operator == "unless" else children(part)
        if causes := [cause for cause in map(self.explain_empty, needed) if cause]:
            return min(causes, key=lambda cause: cause.rank)
        return self._explain_empty_binary(part) if isinstance(part, Binary) else _too_few_samples(part)

    def explain_ended_series(self, rule: PrometheusRule, labels: Labels) -> NotFiringReason | None:
        """Explain that the series behind the alert of *rule* with *labels* ends, or return None if it continues.

        A series counts as ended if it exists when the failure starts but at fewer than half of the examined times.
        """
        alert_labels = dict(labels)
        for selector in scraped_selectors(self.replica, rule):
            vectors = self._evaluate(selector, with_beginning=True)
            rows = [
                row
                for row, series_labels in enumerate(vectors.labels)
                if _labels_agree(series_labels, alert_labels) and vectors.present[row, 0]
            ]
            if rows and vectors.present[rows].any(axis=0).mean() < 0.5:
                return _series_ends(selector)
        return None

    def _evaluate(self, part: Expression, *, with_beginning: bool = False) -> Vectors:
        """Evaluate *part* at the examined times, preceded by the start of the failure if *with_beginning* is set."""
        times_ms = np.append(self._from_ms, self._times_ms) if with_beginning else self._times_ms
        return self.replica.engine.evaluate(part, times_ms)

    def _describe(self, part: Expression) -> str:
        """Return "its value" if *part* is the left operand of the whole rule, or else its abbreviated PromQL."""
        return "its value" if isinstance(self.whole, Binary) and part == self.whole.left else _abbreviate(part)

    def _has_result(self, part: Expression) -> bool:
        """Return True if *part* returns a sample at any examined time. A number or string always does."""
        return not _is_vector(part) or bool(self._evaluate(part).present.any())

    def _explain_no_series(self, selector: VectorSelector) -> NotFiringReason:
        """Explain why *selector* matches no series at the examined times."""
        name, store = selector.name, self.replica.scraped.store
        if self._evaluate(selector, with_beginning=True).present.any():
            return _series_ends(selector)
        if name != "up" and self._is_unanswered(selector):
            return NotFiringReason(SERIES_ENDS, f"no target with {name} answers")
        if series := store.series_named(name):
            return _explain_unmatched(selector, [dict(entry.labels) for entry in series])
        for rule in (rule for rule in self.replica.recording_rules.get(name, ()) if rule not in self._entered):
            self._entered.add(rule)
            if cause := self.explain_empty(parse(rule.expr)):
                return cause
        if (exporters := exporters_with_metric(name)) and not is_exposed(self.replica, name):
            return NotFiringReason(NO_SERIES, f"no series: Prometheus scrapes no {exporters[0].name}, which has {name}")
        return NotFiringReason(NO_SERIES, f"no series of {_abbreviate(selector)}")

    def _is_unanswered(self, selector: VectorSelector) -> bool:
        """Return True if the targets behind *selector* are up at some time, but down at most examined times."""
        up = any_of(*(target.up for target in matching_targets(self.replica, selector)))
        times_s = [*map(self.replica.run.time_s, self._times_ms.tolist())]
        return not up.is_never and bool(up.at(times_s).mean() < 0.5)

    def _explain_empty_binary(self, part: Binary) -> NotFiringReason:
        """Explain why the binary operation *part* is empty although its operands are not."""
        if part.operator == "unless":
            return NotFiringReason(NO_MATCH, f"unless {_abbreviate(part.right)} removes all that it finds")
        is_filter = part.operator in (*COMPARISONS, "and")
        if not is_filter and self._evaluate(part, with_beginning=True).present.any():
            return _series_ends(part)
        left, right = self._evaluate(part.left), self._evaluate(part.right)
        if part.operator in COMPARISONS and (left.is_scalar or right.is_scalar):
            if left.is_scalar:
                part = replace(
                    part, left=part.right, right=part.left, operator=MIRRORED.get(part.operator, part.operator)
                )
                left, right = right, left
            return self._explain_vanishing_series(part, right) or _explain_closest_value(
                self._describe(part.left), part.operator, left, right
            )
        if part.operator in COMPARISONS and self._has_result(compared := replace(part, is_bool=True)):
            counts = self._evaluate(compared, with_beginning=True).present.sum(axis=0)
            if counts[0] and (counts == 0).mean() > 0.5:
                return _series_ends(part.left)
            return NotFiringReason(
                VALUE, f"{self._describe(part.left)} is never {part.operator} {_abbreviate(part.right)}", math.inf
            )
        return NotFiringReason(
            NO_MATCH, f"no series of {_abbreviate(part.left)} matches one of {_abbreviate(part.right)}"
        )

    def _explain_vanishing_series(self, comparison: Binary, bound: Vectors) -> NotFiringReason | None:
        """Explain that series end instead of satisfying *comparison*, or return None if they continue.

        *bound* is the evaluated threshold on its right side. For a test for 0, it is enough that some series end.
        Otherwise all must.
        """
        vectors = self._evaluate(comparison.left, with_beginning=True)
        counts = vectors.present.sum(axis=0)
        is_less = counts < counts[0] if is_zero_test(comparison.operator, bound.values[0, 0]) else counts == 0
        return _series_ends(comparison.left) if counts[0] and is_less.mean() > 0.5 else None


def _is_vector(part: Expression) -> bool:
    """Return True if *part* can be empty, which a number or string cannot."""
    return isinstance(part, VectorSelector | FunctionCall) or bool(children(part))


def _labels_agree(labels: Labels, others: dict[str, str]) -> bool:
    """Return True if no label in *labels*, except the metric name, has a different value in *others*."""
    return all(others.get(name, value) == value for name, value in labels if name != NAME)


def _series_ends(part: Expression) -> NotFiringReason:
    """Build the reason for a rule that does not fire because the series of *part* disappears."""
    if isinstance(part, VectorSelector) and part.name == "up":
        return NotFiringReason(SERIES_ENDS, "the target disappears from discovery, so up is absent instead of 0")
    return NotFiringReason(SERIES_ENDS, f"the series of {_abbreviate(part)} ends with its target or its object")


def _too_few_samples(part: Expression) -> NotFiringReason:
    """Explain why the function or aggregation *part* is empty although its arguments are not."""
    if any(isinstance(child, RangeSelector | Subquery) for child in children(part)):
        return NotFiringReason(NO_SERIES, f"the window of {_abbreviate(part)} has fewer than two samples")
    return NotFiringReason(NO_MATCH, f"{_abbreviate(part)} returns no series")


def _explain_unmatched(selector: VectorSelector, series: Sequence[dict[str, str]]) -> NotFiringReason:
    """Explain which matcher of *selector* is the first to exclude all *series* of its metric."""
    for matcher in selector.matchers:
        if not (passed := [labels for labels in series if matcher.matches(labels.get(matcher.name, ""))]):
            values = sorted({labels[matcher.name] for labels in series if matcher.name in labels})
            there = f"only {listed(values, 3)}" if values else f"nor any label {matcher.name}"
            return NotFiringReason(NO_SERIES, f"no series of {selector.name} has {matcher}, {there}")
        series = passed
    return NotFiringReason(NO_SERIES, f"no series of {_abbreviate(selector)} at that time")


def _explain_closest_value(name: str, operator: str, vectors: Vectors, bound: Vectors) -> NotFiringReason:
    """Describe how close *vectors*, called *name*, come to satisfying ``operator bound``."""
    threshold, values = float(bound.values[0, -1]), vectors.values[vectors.present]
    wanted = f"never {operator} {format_sample_value(threshold)}"
    if not len(values := values[~np.isnan(values)]):
        return NotFiringReason(VALUE, f"{name} is NaN, {wanted}", math.inf)
    low, high = float(values.min()), float(values.max())
    if low == high:
        nearest, words = low, f"stays at {format_sample_value(low)}"
    elif operator in (">", ">="):
        nearest, words = high, f"is {format_sample_value(high)} at most"
    elif operator in ("<", "<="):
        nearest, words = low, f"is {format_sample_value(low)} at least"
    else:
        nearest = float(values[np.abs(values - threshold).argmin()])
        words = f"is {format_sample_value(low)} to {format_sample_value(high)}"
    return NotFiringReason(VALUE, f"{name} {words}, {wanted}", abs(nearest - threshold))


def format_sample_value(value: float) -> str:
    """Format a sample value with three significant digits, or in full from 1,000 on."""
    return f"{value:,.0f}" if 1000 <= abs(value) < 1e15 else f"{value:.3g}".replace("inf", "Inf")


def _abbreviate(part: Expression) -> str:
    """Format *part* as PromQL. If that is too long, drop its matchers and then truncate it."""
    text = str(part)
    text = text if len(text) <= MAX_QUOTED_LENGTH else MATCHERS.sub("", text)
    return text if len(text) <= MAX_QUOTED_LENGTH else f"{text[:MAX_QUOTED_LENGTH]}…"


def explain_late(replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing, from_s: float) -> str:
    """Explain what delays the first *firing* of *rule* for a failure that starts at *from_s*, or return ""."""
    span_s = from_s, firing.pending_s
    if over_limit := explain_over_limit(replicas, rule, *span_s):
        return over_limit
    running = (interval_signal(replica.scraped.lifetimes_s) for replica in replicas)
    if (gap_s := _uncovered_s(running, *span_s)) >= MIN_GAP_S:
        return f"Prometheus is down for {human_duration(gap_s)}"
    if broken := _explain_timer_reset(replicas, rule, firing, from_s):
        return f"{broken}, which restarts for: {human_duration(rule.for_s)}"
    for selector in (selector for selector in scraped_selectors(replicas[0], rule) if selector.name != "up"):
        targets = [target for replica in replicas for target in matching_targets(replica, selector)]
        is_back = any(target.up.at(firing.pending_s) > 0 for target in targets)
        if is_back and (gap_s := _uncovered_s((target.up for target in targets), *span_s)) >= MIN_GAP_S:
            return f"no target with {selector.name} answers for {human_duration(gap_s)}"
    return ""


def _uncovered_s(conditions: Iterable[Signal], from_s: float, to_s: float) -> float:
    """Return the seconds between *from_s* and *to_s* during which none of *conditions* holds."""
    intervals = any_of(*conditions).intervals()
    return to_s - from_s - sum(max(0.0, min(end_s, to_s) - max(start_s, from_s)) for start_s, end_s in intervals)


def first_pending_s(replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing) -> float:
    """Return when the alert first became pending, before any Prometheus restart or new target reset it."""
    pending_s = firing.pending_s
    for activation in _earlier_activations(replicas, rule, firing):
        ended_s = replicas[0].run.time_s(activation.ended_ms or 0)
        if (activation.is_cut_off or activation.labels != firing.labels) and ended_s >= pending_s - MAX_HANDOVER_S:
            pending_s = replicas[0].run.time_s(activation.pending_ms)
    return pending_s


def _explain_timer_reset(
    replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing, from_s: float
) -> str:
    """Explain what last reset the ``for`` timer of *firing* after *from_s*, or return "" if nothing did."""
    last = next(iter(_earlier_activations(replicas, rule, firing)), None)
    if not last or last.firing_ms is not None or last.pending_ms < replicas[0].run.unix_ms(from_s):
        return ""
    if changed := _changed_labels(last, firing):
        return f"its series come from a new target, with another {listed(sorted(changed))}"
    return "Prometheus restarts while it is pending" if last.is_cut_off else "the condition is interrupted"


def _earlier_activations(
    replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing
) -> list[Activation]:
    """Return the activations that preceded *firing*, latest first: of the same alert, or from an older target."""
    pending_ms, firing_ms = map(replicas[0].run.unix_ms, (firing.pending_s, firing.firing_s))
    activations = (*replica.activations.get(rule, ()) for replica in replicas)
    earlier = (activation for activation in activations if activation.pending_ms < pending_ms)
    ended = [
        activation for activation in earlier if activation.ended_ms is not None and activation.ended_ms <= firing_ms
    ]
    if not ended:
        return []
    instance = ("instance", dict(firing.labels).get("instance"))
    targets = [target for replica in replicas for target in replica.scraped.targets if instance in target.labels]
    listed_s = min((target.listed.intervals()[0][0] for target in targets if not target.listed.is_never), default=0.0)
    target_labels = {name for target in targets for name, _ in target.labels} - {"job"}

    def is_same(activation: Activation) -> bool:
        is_older = activation.pending_ms < replicas[0].run.unix_ms(listed_s)
        return activation.labels == firing.labels or (is_older and _changed_labels(activation, firing) <= target_labels)

    return sorted(filter(is_same, ended), key=lambda activation: -activation.pending_ms)


def _changed_labels(activation: Activation, firing: Firing) -> set[str]:
    """Return the names of the labels in which *activation* and *firing* differ."""
    return {name for name, _ in set(activation.labels) ^ set(firing.labels)}
