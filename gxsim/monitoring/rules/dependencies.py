"""Dependencies between rules, which determine the order in which they can be evaluated."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from gxsim.model.prometheus.labels import NAME
from gxsim.model.prometheus.prometheus import PrometheusRule
from gxsim.monitoring.promql.syntax import Expression, RangeSelector, Subquery, VectorSelector, children, find_selectors
from gxsim.monitoring.rules.alert_states import ALERTS, ALERTS_FOR_STATE
from gxsim.util.graph_search import reachable


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class ScheduledRule:
    """A rule with the settings of its group. If two rules are due at once, the lower *position* runs first."""

    rule: PrometheusRule
    expression: Expression
    position: int
    interval_ms: int
    phase_ms: int
    query_offset_ms: int
    limit: int

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the metrics that the rule writes."""
        return (ALERTS, ALERTS_FOR_STATE) if self.rule.is_alert else (self.rule.name,)

    def may_write(self, selector: VectorSelector) -> bool:
        """Return True if *selector* may match a series that this rule writes."""
        rule = self.rule
        fixed = {name: text for name, text in rule.labels.items() if not (rule.is_alert and "{{" in text)}
        if rule.is_alert:
            fixed["alertname"] = rule.name
        return any(
            all(matcher.matches(labels[matcher.name]) for matcher in selector.matchers if matcher.name in labels)
            for labels in ({**fixed, NAME: name} for name in self.names)
        )

    def delay_ms(self, writer: ScheduledRule) -> int:
        """Return how much older than this rule's query time a sample of the rule *writer* must be to exist already.

        The delay is the difference of their query offsets, plus 1 ms if both can be due at once and *writer* does not
        run first. It is never negative.
        """
        may_coincide = (self.phase_ms - writer.phase_ms) % math.gcd(self.interval_ms, writer.interval_ms) == 0
        is_later = may_coincide and writer.position >= self.position
        return max(writer.query_offset_ms - self.query_offset_ms + is_later, 0)


def find_writers(rules: Sequence[ScheduledRule]) -> dict[ScheduledRule, list[ScheduledRule]]:
    """Map each of *rules* to the rules whose series it may read, in evaluation order."""
    by_name: dict[str, list[ScheduledRule]] = {"": list(rules)}
    for rule in rules:
        for name in rule.names:
            by_name.setdefault(name, []).append(rule)

    def writers(reader: ScheduledRule) -> list[ScheduledRule]:
        read = find_selectors(reader.expression)
        writing = {rule for selector in read for rule in by_name.get(selector.name, ()) if rule.may_write(selector)}
        return sorted(writing, key=lambda rule: rule.position)

    return {rule: writers(rule) for rule in rules}


def find_upstream(
    rules: Iterable[ScheduledRule], writers: dict[ScheduledRule, list[ScheduledRule]]
) -> set[ScheduledRule]:
    """Return the rules that *rules* depend on, directly or transitively."""
    return set(reachable((writer for rule in rules for writer in writers[rule]), writers.__getitem__))


def reach_ms(expression: Expression) -> int:
    """Return how far into the past the ranges and offsets of *expression* reach."""
    node_ms = expression.range_ms if isinstance(expression, RangeSelector | Subquery) else 0
    node_ms += max(expression.offset_ms, 0) if isinstance(expression, VectorSelector | Subquery) else 0
    return node_ms + max(map(reach_ms, children(expression)), default=0)
