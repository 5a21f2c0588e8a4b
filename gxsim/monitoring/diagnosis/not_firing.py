"""Why an alerting rule does not fire: the part of its expression that gives nothing, or what ends its wait."""

import math
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.alert_rules import Rule
from gxsim.model.prometheus.alert_verdicts import (
    API_AWAY,
    CAUSES,
    ERROR,
    FOR_TOO_LONG,
    NO_MATCH,
    NO_SERIES,
    PENDING,
    PROMETHEUS_AWAY,
    SERIES_ENDS,
    VALUE,
)
from gxsim.model.prometheus.labels import NAME, Labels
from gxsim.monitoring.base.exporter import NONE
from gxsim.monitoring.base.signals import any_of
from gxsim.monitoring.diagnosis.known_metrics import exporters_of, is_exposed, scraped_selectors, targets_of
from gxsim.monitoring.diagnosis.limits import why_over_limit
from gxsim.monitoring.diagnosis.watch import Replica
from gxsim.monitoring.exporters.kube_state.server import OBJECTS
from gxsim.monitoring.promql.series import Bools, Ints
from gxsim.monitoring.promql.syntax import (
    COMPARISONS,
    Binary,
    Call,
    Expression,
    Range,
    Selector,
    Subquery,
    children,
    parse,
    selectors,
)
from gxsim.monitoring.promql.templates import uses_value
from gxsim.monitoring.promql.vectors import QueryError, Vectors
from gxsim.monitoring.rules.activation import Activation
from gxsim.monitoring.scrape.policy_blocks import why_blocked
from gxsim.monitoring.scrape.reachability import reaches_api_server
from gxsim.util.units import human_duration, listed

DENSE = 120  # evaluations from the beginning of a failure that are looked at, and as many over the rest of it
LONGEST_PART = 60  # characters of an expression within a sentence
MATCHERS = re.compile(r'(?<=\w)\{(?:"(?:\\.|[^"\\])*"|[^}"])*\}')
MIRRORED = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}


class Silence(NamedTuple):
    """One of ``CAUSES``, and the clause that says *why*; of two with one cause the smaller *distance* is nearer."""

    cause: str
    why: str
    distance: float = 0.0

    @property
    def rank(self) -> tuple[int, float]:
        return CAUSES.index(self.cause), self.distance


def why_silent(replica: Replica, rule: Rule, from_s: float, to_s: float) -> Silence:
    """Why *rule* does not fire on *replica* between these times of its run."""
    if crowded := why_over_limit([replica], rule, from_s, to_s):
        return Silence(ERROR, crowded)
    if rule in replica.evaluated.errors and rule not in replica.evaluated.crowded_ms:
        return Silence(ERROR, f"Prometheus cannot evaluate it: {replica.evaluated.errors[rule]}")
    times_s = _times_s(replica, rule, from_s, to_s)
    runs = _runs(replica, times_s)
    if runs.mean() < 0.5:
        return _away(replica, from_s, to_s)
    times_ms = np.array([*map(replica.run.unix_ms, times_s[runs].tolist())])
    try:
        look = _Look(replica, parse(rule.expr), times_ms, replica.run.unix_ms(from_s))
        if pending := _only_pending(replica, rule, from_s, to_s):
            silence: Silence | None = _why_not_long_enough(look, rule, pending)
        elif reads_stale_objects(replica, rule, from_s, to_s):
            return Silence(API_AWAY, "kube-state-metrics reports stale values while the API server is down")
        else:
            silence = look.why_empty(look.whole)
    except QueryError as error:
        return Silence(ERROR, f"Prometheus cannot evaluate it: {error}")
    if silence is None:
        return Silence(FOR_TOO_LONG, "it holds only between two evaluations", 1.0)
    refused = _refused_scrape(replica, rule, (from_s + to_s) / 2) if silence.cause == SERIES_ENDS else ""
    return silence._replace(why=refused or silence.why)


def _refused_scrape(replica: Replica, rule: Rule, time_s: float) -> str:
    """That a network policy refuses a scrape at *time_s* whose series *rule* reads; empty where none does."""
    for selector in (one for one in scraped_selectors(replica, rule) if one.name != "up"):
        down = (target for target in targets_of(replica, selector) if target.blocks and not target.up.at(time_s))
        if why := why_blocked(replica.run, (block for target in down for block in target.blocks), time_s):
            return f"{selector.name} is not scraped, as Prometheus {why}"
    return ""


def reads_stale_objects(replica: Replica, rule: Rule, from_s: float, to_s: float) -> bool:
    """Whether *rule* reads what kube-state-metrics says, and no API server answers for most of that time."""
    if reaches_api_server(replica.run, NONE).at(_times_s(replica, rule, from_s, to_s)).mean() >= 0.5:
        return False
    names = (one.name for one in scraped_selectors(replica, rule))
    return any(name in OBJECTS.metrics and replica.scraped.store.named(name) for name in names)


def why_unscraped(replica: Replica, rule: Rule) -> str:
    """That *rule* holds because it misses targets which no job has; empty where it does not."""
    with suppress(QueryError):
        for missed in missed_parts(parse(rule.expr)):
            own = [*selectors(missed)]
            if own and all(one.name == "up" and not replica.scraped.store.select(one.matchers) for one in own):
                return f"no job scrapes a target of {own[0]}"
    return ""


def missed_parts(part: Expression) -> Iterator[Expression]:
    """The parts of *part* whose absence makes it hold."""
    if isinstance(part, Call) and part.function.startswith("absent"):
        yield part.arguments[0]
    elif isinstance(part, Binary) and part.operator == "unless":
        yield part.right
    elif isinstance(part, Binary):
        for side in children(part):
            yield from missed_parts(side)


def waits_for_0(operator: str, bound: float) -> bool:
    """Whether a comparison of something that is 1 or more while all is well holds once it is 0."""
    return (operator, bound) in (("==", 0), ("<=", 0), ("<", 1), ("!=", 1))


def _only_pending(replica: Replica, rule: Rule, from_s: float, to_s: float) -> list[Activation]:
    """The activations of *rule* that begin between these times and never fire."""
    from_ms, to_ms = replica.run.unix_ms(from_s), replica.run.unix_ms(to_s)
    own = replica.activations.get(rule, ())
    return [one for one in own if one.firing_ms is None and from_ms <= one.pending_ms <= to_ms]


def _times_s(replica: Replica, rule: Rule, from_s: float, to_s: float) -> np.ndarray:
    dense_s = min(to_s, from_s + DENSE * replica.interval_s(rule))
    return np.union1d(np.linspace(from_s, dense_s, DENSE + 1)[1:], np.linspace(dense_s, to_s, DENSE * (dense_s < to_s)))


def _runs(replica: Replica, times_s: np.ndarray) -> Bools:
    """(times,) whether the Prometheus of *replica* runs."""
    lives_s = np.array(replica.scraped.lives_s, float).reshape(-1, 2)
    return np.asarray(((lives_s[:, :1] <= times_s) & (times_s < lives_s[:, 1:])).any(axis=0))


def _away(replica: Replica, from_s: float, to_s: float) -> Silence:
    running_s = sum(max(0.0, min(end_s, to_s) - max(start_s, from_s)) for start_s, end_s in replica.scraped.lives_s)
    keys = {replica.run.state.pod_key(pod) for pod in replica.scraped.pods}
    events = (one for one in replica.run.timeline.events if one.reason == "Preempted" and from_s <= one.time_s < to_s)
    how = "is preempted and " * any(event.name in keys for event in events)
    away = human_duration(to_s - from_s - running_s)
    return Silence(PROMETHEUS_AWAY, f"Prometheus {replica.scraped.name} {how}is down for {away}")


def _why_not_long_enough(look: "_Look", rule: Rule, pending: Sequence[Activation]) -> Silence:
    end_ms = look.replica.run.unix_ms(look.replica.run.timeline.horizon_s)

    def held_s(one: Activation) -> float:
        return ((end_ms if one.ended_ms is None else one.ended_ms - one.interval_ms) - one.pending_ms) / 1000

    longest = max(pending, key=held_s)
    wait, distance = f"for: {human_duration(rule.for_s)}", 1 - held_s(longest) / rule.for_s if rule.for_s else 0.0
    if changing := [name for name, text in rule.labels.items() if uses_value(text)]:
        return Silence(FOR_TOO_LONG, f"the label {changing[0]} contains the value, so every change restarts {wait}")
    if longest.ended_ms is None:
        return Silence(PENDING, f"it is still pending when the run ends, and has {wait}", distance)
    if longest.is_cut_off:
        return Silence(PROMETHEUS_AWAY, f"Prometheus {look.replica.scraped.name} stops before {wait} has passed")
    targets = (one for selector in scraped_selectors(look.replica, rule) for one in targets_of(look.replica, selector))
    lookback_s = look.replica.scraped.prometheus.lookback_s
    if (interval_s := max((one.job.interval_s for one in targets), default=0.0)) > lookback_s:
        every, counts = human_duration(interval_s), human_duration(lookback_s)
        why = f"it is scraped every {every} and a sample counts for {counts}, so every gap restarts {wait}"
        return Silence(FOR_TOO_LONG, f"{why}; last_over_time() bridges that", distance)
    if ended := look.ended_series(rule, longest.series):
        return ended
    held = f"for {human_duration(held_s(longest))} at most" if held_s(longest) > 0 else "at single evaluations"
    return Silence(FOR_TOO_LONG, f"it holds {held}, and has {wait}", distance)


class _Look:
    """The parts of the *whole* expression of a rule at *times_ms*, which follow a failure that begins at *from_ms*."""

    def __init__(self, replica: Replica, whole: Expression, times_ms: Ints, from_ms: int):
        self.replica, self.whole, self._times_ms, self._from_ms = replica, whole, times_ms, from_ms
        self._entered = set[Rule]()

    def why_empty(self, part: Expression) -> Silence | None:
        """Why *part* gives nothing at any of the times; None where it gives something."""
        if isinstance(part, Range | Subquery):
            return None if self._has_any(Call("count_over_time", (part,))) else self.why_empty(children(part)[0])
        if self._has_any(part):
            return None
        if isinstance(part, Selector):
            return self._why_no_series(part)
        if isinstance(part, Call) and part.function.startswith("absent"):
            return Silence(VALUE, f"{_short(part.arguments[0])} is never absent", math.inf)
        needed = children(part)[:1] if isinstance(part, Binary) and part.operator == "unless" else children(part)
        if causes := [cause for cause in map(self.why_empty, needed) if cause]:
            return min(causes, key=lambda cause: cause.rank)
        return self._why_no_result(part) if isinstance(part, Binary) else _too_few_samples(part)

    def ended_series(self, rule: Rule, labels: Labels) -> Silence | None:
        """That the series ends from which *rule* made the alert with *labels*; None where it goes on."""
        own = dict(labels)
        for selector in scraped_selectors(self.replica, rule):
            vectors = self._evaluate(selector, with_beginning=True)
            rows = [row for row, each in enumerate(vectors.labels) if _agree(each, own) and vectors.present[row, 0]]
            if rows and vectors.present[rows].any(axis=0).mean() < 0.5:
                return _ends(selector)
        return None

    def _evaluate(self, part: Expression, *, with_beginning: bool = False) -> Vectors:
        times_ms = np.append(self._from_ms, self._times_ms) if with_beginning else self._times_ms
        return self.replica.engine.evaluate(part, times_ms)

    def _name(self, part: Expression) -> str:
        """*part* within a sentence about its rule."""
        return "its value" if isinstance(self.whole, Binary) and part == self.whole.left else _short(part)

    def _has_any(self, part: Expression) -> bool:
        return not _is_vector(part) or bool(self._evaluate(part).present.any())

    def _why_no_series(self, selector: Selector) -> Silence:
        name, store = selector.name, self.replica.scraped.store
        if self._evaluate(selector, with_beginning=True).present.any():
            return _ends(selector)
        if name != "up" and self._is_unanswered(selector):
            return Silence(SERIES_ENDS, f"no target with {name} answers")
        if series := store.named(name):
            return _why_not_selected(selector, [dict(one.labels) for one in series])
        for rule in (rule for rule in self.replica.recording_rules.get(name, ()) if rule not in self._entered):
            self._entered.add(rule)
            if cause := self.why_empty(parse(rule.expr)):
                return cause
        if (exporters := exporters_of(name)) and not is_exposed(self.replica, name):
            return Silence(NO_SERIES, f"no series: Prometheus scrapes no {exporters[0].name}, which has {name}")
        return Silence(NO_SERIES, f"no series of {_short(selector)}")

    def _is_unanswered(self, selector: Selector) -> bool:
        """Whether the targets that have the series of *selector* answer at some time, and mostly not at these."""
        up = any_of(*(target.up for target in targets_of(self.replica, selector)))
        times_s = [*map(self.replica.run.time_s, self._times_ms.tolist())]
        return not up.is_never and bool(up.at(times_s).mean() < 0.5)

    def _why_no_result(self, part: Binary) -> Silence:
        if part.operator == "unless":
            return Silence(NO_MATCH, f"unless {_short(part.right)} removes all that it finds")
        is_filter = part.operator in (*COMPARISONS, "and")
        if not is_filter and self._evaluate(part, with_beginning=True).present.any():
            return _ends(part)
        left, right = self._evaluate(part.left), self._evaluate(part.right)
        if part.operator in COMPARISONS and (left.is_scalar or right.is_scalar):
            if left.is_scalar:
                part = replace(
                    part, left=part.right, right=part.left, operator=MIRRORED.get(part.operator, part.operator)
                )
                left, right = right, left
            return self._series_that_end(part, right) or _nearest_value(
                self._name(part.left), part.operator, left, right
            )
        if part.operator in COMPARISONS and self._has_any(compared := replace(part, is_bool=True)):
            counts = self._evaluate(compared, with_beginning=True).present.sum(axis=0)
            if counts[0] and (counts == 0).mean() > 0.5:
                return _ends(part.left)
            return Silence(VALUE, f"{self._name(part.left)} is never {part.operator} {_short(part.right)}", math.inf)
        return Silence(NO_MATCH, f"no series of {_short(part.left)} matches one of {_short(part.right)}")

    def _series_that_end(self, comparison: Binary, bound: Vectors) -> Silence | None:
        """That series end where *comparison* waits for 0, or that all of them do; None where they go on."""
        vectors = self._evaluate(comparison.left, with_beginning=True)
        counts = vectors.present.sum(axis=0)
        is_less = counts < counts[0] if waits_for_0(comparison.operator, bound.values[0, 0]) else counts == 0
        return _ends(comparison.left) if counts[0] and is_less.mean() > 0.5 else None


def _is_vector(part: Expression) -> bool:
    """Whether *part* can be empty; a number or a text cannot."""
    return isinstance(part, Selector | Call) or bool(children(part))


def _agree(labels: Labels, others: dict[str, str]) -> bool:
    return all(others.get(name, value) == value for name, value in labels if name != NAME)


def _ends(part: Expression) -> Silence:
    if isinstance(part, Selector) and part.name == "up":
        return Silence(SERIES_ENDS, "the target disappears from discovery, so up is absent instead of 0")
    return Silence(SERIES_ENDS, f"the series of {_short(part)} ends with its target or its object")


def _too_few_samples(part: Expression) -> Silence:
    if any(isinstance(child, Range | Subquery) for child in children(part)):
        return Silence(NO_SERIES, f"the window of {_short(part)} has fewer than two samples")
    return Silence(NO_MATCH, f"{_short(part)} returns no series")


def _why_not_selected(selector: Selector, series: Sequence[dict[str, str]]) -> Silence:
    """The first matcher of *selector* that none of the *series* of its metric passes."""
    for matcher in selector.matchers:
        if not (passed := [labels for labels in series if matcher.matches(labels.get(matcher.name, ""))]):
            values = sorted({labels[matcher.name] for labels in series if matcher.name in labels})
            there = f"only {listed(values, 3)}" if values else f"nor any label {matcher.name}"
            return Silence(NO_SERIES, f"no series of {selector.name} has {matcher}, {there}")
        series = passed
    return Silence(NO_SERIES, f"no series of {_short(selector)} at that time")


def _nearest_value(name: str, operator: str, vectors: Vectors, bound: Vectors) -> Silence:
    """How near *vectors*, which are called *name*, come to the *bound* on the right of the *operator*."""
    threshold, values = float(bound.values[0, -1]), vectors.values[vectors.present]
    wanted = f"never {operator} {number(threshold)}"
    if not len(values := values[~np.isnan(values)]):
        return Silence(VALUE, f"{name} is NaN, {wanted}", math.inf)
    low, high = float(values.min()), float(values.max())
    if low == high:
        nearest, words = low, f"stays at {number(low)}"
    elif operator in MIRRORED:
        is_low = operator.startswith(">")
        nearest, words = (high, f"is {number(high)} at most") if is_low else (low, f"is {number(low)} at least")
    else:
        nearest, words = float(values[np.abs(values - threshold).argmin()]), f"is {number(low)} to {number(high)}"
    return Silence(VALUE, f"{name} {words}, {wanted}", abs(nearest - threshold))


def number(value: float) -> str:
    """A value of a series in three figures, or all of them before the point."""
    return f"{value:,.0f}" if 1000 <= abs(value) < 1e15 else f"{value:.3g}".replace("inf", "Inf")


def _short(part: Expression) -> str:
    """*part* as PromQL, without its matchers or its end where it is long."""
    text = str(part)
    text = text if len(text) <= LONGEST_PART else MATCHERS.sub("", text)
    return text if len(text) <= LONGEST_PART else f"{text[:LONGEST_PART]}…"
