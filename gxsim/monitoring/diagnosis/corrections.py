"""Detect common mistakes in alerting rules and propose a corrected rule, which is evaluated in the same runs."""

import math
import re
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from gxsim.model.prometheus.labels import NAME, Matcher
from gxsim.model.prometheus.prometheus import PrometheusRule
from gxsim.monitoring.diagnosis.known_metrics import matching_targets
from gxsim.monitoring.diagnosis.not_firing import is_zero_test
from gxsim.monitoring.diagnosis.observation import PrometheusReplica
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import (
    Aggregation,
    Binary,
    Expression,
    FunctionCall,
    Number,
    RangeSelector,
    VectorSelector,
    find_selectors,
    format_promql_duration,
    parse,
    walk,
)
from gxsim.monitoring.promql.templates import uses_value
from gxsim.util.units import counted, human_duration

RATES = ("rate", "irate", "increase", "delta", "idelta", "deriv")  # Functions that need two samples.
SCRAPES_IN_WINDOW = 4  # robustperception.io/what-range-should-i-use-with-rate; Grafana's $__rate_interval
CPU, MEMORY_LIMIT = "container_cpu_usage_seconds_total", "container_spec_memory_limit_bytes"
RESTARTS, OUTBOX = "kube_pod_container_status_restarts_total", "outbox_command_queue_depth"
HEIGHTS = ("fabric_ledger_height", "ledger_blockchain_height")
DATABASE_UP = ("pg_up", "redis_up", "mysql_up", "mongodb_up", "couchdb_httpd_up")
STATUS_LABELS = ("status", "code", "status_code")
# Annotations that describe an absolute value, not a ratio.
PER_SECOND = re.compile(r"per sec|/s\b|\brps\b|\bcores?\b", re.IGNORECASE)


class Correction(NamedTuple):
    """The *problem* with a rule, the corrected *rule*, and a description of the *change*.

    Unless *is_clear_mistake* is set, it is reported only if it performs better in a run.
    """

    problem: str
    rule: PrometheusRule
    change: str
    is_clear_mistake: bool = True


class ThresholdRule(NamedTuple):
    """A *rule* of *replica* that has the form ``value operator bound``."""

    replica: PrometheusReplica
    rule: PrometheusRule
    value: Expression
    operator: str
    bound: float

    def corrected(self, problem: str, expression: str, *, is_clear_mistake: bool = True) -> Correction:
        """Build a Correction that replaces the rule's expression with *expression*."""
        return Correction(problem, replace(self.rule, expr=expression), f"expr: {expression}", is_clear_mistake)

    def range_argument(self, *functions: str) -> RangeSelector | None:
        """Return the range selector if the value is a direct call of one of *functions*, or None otherwise."""
        is_rate = isinstance(self.value, FunctionCall) and self.value.function in functions
        return next((node for node in walk(self.value) if isinstance(node, RangeSelector)), None) if is_rate else None

    @property
    def may_mean_ratio(self) -> bool:
        """True if the bound looks like a ratio and the annotations do not describe an absolute value."""
        is_share = self.operator in (">", ">=") and 0 < self.bound < 1
        return is_share and not any(map(PER_SECOND.search, self.rule.annotations.values()))

    @property
    def tests_for_zero(self) -> bool:
        """True if the comparison holds once a normally positive value drops to 0."""
        return is_zero_test(self.operator, self.bound)

    @property
    def comparison(self) -> str:
        """The operator and bound, such as ``> 0.8``."""
        return f"{self.operator} {Number(self.bound)}"


def find_correction(replica: PrometheusReplica, rule: PrometheusRule) -> Correction | None:
    """Return the first applicable correction of *rule*, or None. *replica* must be from the baseline run."""
    try:
        expression = parse(rule.expr)
    except QueryError:
        return None
    corrections = [_fix_value_in_label(rule), _fix_short_window(replica, rule, expression)]
    if isinstance(expression, Binary) and isinstance(expression.right, Number) and not expression.is_bool:
        threshold = ThresholdRule(replica, rule, expression.left, expression.operator, expression.right.value)
        corrections += (check(threshold) for check in THRESHOLD_FIXES)
    return next(filter(None, corrections), None)


def _fix_value_in_label(rule: PrometheusRule) -> Correction | None:
    """Correct a rule with ``$value`` in a label, which creates a new alert at every change."""
    if not (changing := [name for name, text in rule.labels.items() if uses_value(text)]):
        return None
    kept = {name: text for name, text in rule.labels.items() if name not in changing}
    problem = f"its label {changing[0]} contains the value, so every change creates a new alert"
    return Correction(problem, replace(rule, labels=kept), f"{changing[0]} under annotations, not under labels")


def _fix_short_window(replica: PrometheusReplica, rule: PrometheusRule, expression: Expression) -> Correction | None:
    """Widen a rate window that is shorter than two scrape intervals to four intervals."""
    for call in (node for node in walk(expression) if isinstance(node, FunctionCall) and node.function in RATES):
        if isinstance(window := call.arguments[0], RangeSelector):
            interval_s = _scrape_interval_s(replica, window)
            if window.range_ms < 2000 * interval_s:
                wider = replace(window, range_ms=round(1000 * SCRAPES_IN_WINDOW * interval_s))
                text = str(expression).replace(str(window), str(wider))
                problem = (
                    f"{call.function} needs two samples, and a window of {format_promql_duration(window.range_ms)} "
                    f"may hold only one at a scrape interval of {human_duration(interval_s)}"
                )
                return Correction(problem, replace(rule, expr=text), f"expr: {text}")
    return None


def _scrape_interval_s(replica: PrometheusReplica, window: RangeSelector) -> float:
    """Return the longest scrape interval among the targets that *window* reads, or 0 if there are none."""
    return max((target.job.interval_s for target in matching_targets(replica, window.selector)), default=0.0)


def _up_selector(threshold: ThresholdRule) -> VectorSelector | None:
    """Return the selector of a rule of the form ``up{…} == 0``, or None for any other rule."""
    value = threshold.value
    return value if threshold.tests_for_zero and isinstance(value, VectorSelector) and value.name == "up" else None


def _fix_exporter_up(threshold: ThresholdRule) -> Correction | None:
    """Add ``pg_up == 0`` or its equivalent to a rule that watches only the ``up`` of a database exporter."""
    if not (up := _up_selector(threshold)) or not (targets := matching_targets(threshold.replica, up)):
        return None
    up_metrics = (
        {name for exporter in target.exporters for name in exporter.metrics if name in DATABASE_UP}
        for target in targets
    )
    if not (names := sorted(set.intersection(*up_metrics))):
        return None
    database = replace(up, matchers=(Matcher(NAME, "=", names[0]), *up.matchers[1:]))
    problem = f"it watches the exporter, whose up stays 1 while the database is down; {names[0]} reports the database"
    is_watched = any(names[0] in other.expr for other in threshold.replica.groups)
    return threshold.corrected(problem, f"{database} == 0 or {up} == 0", is_clear_mistake=not is_watched)


def _fix_missing_absent(threshold: ThresholdRule) -> Correction | None:
    """Add ``absent(up)`` to a rule that waits for ``up`` to be 0, since a dropped target has no series."""
    value = threshold.value
    up = value.expression if isinstance(value, Aggregation) else value
    if not threshold.tests_for_zero or [selector.name for selector in find_selectors(up)] != ["up"]:
        return None
    problem = "a target that drops out of discovery has no up series"
    problem = problem if isinstance(up, VectorSelector) else "a sum or count of no series is empty, not 0"
    return threshold.corrected(problem, f"{value} {threshold.comparison} or absent({up})", is_clear_mistake=False)


def _fix_cores_as_ratio(threshold: ThresholdRule) -> Correction | None:
    """Divide by the CPU limit in a rule that compares used cores with a ratio, even within a sum or times 100."""
    value, percent = threshold.value, ""
    if isinstance(value, Binary) and value.operator == "*" and Number(100) in (value.left, value.right):
        value, percent = value.left if value.right == Number(100) else value.right, " * 100"
    labels = value.labels if isinstance(value, Aggregation) and not value.is_without else ()
    value = value.expression if isinstance(value, Aggregation) and labels else value
    cores = threshold._replace(value=value, bound=threshold.bound / (100 if percent else 1))
    window = cores.range_argument("rate", "irate")
    if not window or window.selector.name != CPU or not cores.may_mean_ratio:
        return None
    containers = _with_containers(window.selector)
    used = replace(window, selector=containers)
    by = f"sum by ({', '.join(labels or ('namespace', 'pod', 'container'))})"
    quota, period = (_with_metric_name(containers, f"container_spec_cpu_{name}") for name in ("quota", "period"))
    problem = f"it compares cores with a share: {Number(cores.bound)} cores, whatever the limit is"
    return threshold.corrected(
        problem, f"{by} (rate({used})) / {by} ({quota} / {period}){percent} {threshold.comparison}"
    )


def _fix_rate_as_ratio(threshold: ThresholdRule) -> Correction | None:
    """Divide by all requests in a rule that compares errors per second with a ratio."""
    window = threshold.range_argument("rate", "irate")
    if not window or not threshold.may_mean_ratio:
        return None
    others = tuple(matcher for matcher in window.selector.matchers if matcher.name not in STATUS_LABELS)
    if others == window.selector.matchers:
        return None
    series = threshold.replica.scraped.store.series_named(window.selector.name)
    by = "sum by (service)" if any("service" in dict(entry.labels) for entry in series) else "sum by (job)"
    all_requests = replace(window, selector=replace(window.selector, matchers=others))
    problem = f"it compares a rate with a ratio: {Number(threshold.bound)} errors per second, regardless of traffic"
    return threshold.corrected(problem, f"{by} (rate({window})) / {by} (rate({all_requests})) {threshold.comparison}")


def _fix_zero_limit(threshold: ThresholdRule) -> Correction | None:
    """Exclude containers without a limit from a rule that divides by the memory limit."""
    ratio = threshold.value
    if not (isinstance(ratio, Binary) and ratio.operator == "/" and threshold.operator in (">", ">=")):
        return None
    if not (isinstance(limit := ratio.right, VectorSelector) and limit.name == MEMORY_LIMIT):
        return None
    limited = replace(ratio, right=Binary(">", _with_containers(limit), Number(0)))
    problem = "it divides by a limit that is 0 when unset, which gives +Inf"
    return threshold.corrected(problem, f"{limited} {threshold.comparison}")


def _fix_restart_threshold(threshold: ThresholdRule) -> Correction | None:
    """Use CrashLoopBackOff in a rule that requires more restarts than the maximum back-off allows."""
    window = threshold.range_argument("increase", "delta")
    if not window or window.selector.name != RESTARTS or not threshold.operator.startswith(">"):
        return None
    range_s, back_off_s = window.range_ms / 1000, threshold.replica.run.case.model.kubelet.crash_backoff_cap_s
    max_restarts, interval_s = math.ceil(range_s / back_off_s), _scrape_interval_s(threshold.replica, window)
    sampled_s = (range_s // interval_s - 1) * interval_s if interval_s else range_s
    # increase() extrapolates to the whole window.
    if range_s < back_off_s or max_restarts * range_s >= threshold.bound * sampled_s:
        return None
    reason = Matcher("reason", "=", "CrashLoopBackOff")
    waiting = _with_metric_name(window.selector, "kube_pod_container_status_waiting_reason", reason)
    problem = (
        f"it can hold only early in a crash loop: once the back-off has grown to {human_duration(back_off_s)}, "
        f"a container has at most {counted(max_restarts, 'restart')} in {format_promql_duration(window.range_ms)}"
    )
    return threshold.corrected(problem, f"max_over_time({waiting}[5m]) >= 1")


def _fix_idle_ledger(threshold: ThresholdRule) -> Correction | None:
    """Require a non-empty outbox in a rule that mistakes an idle ledger for a stalled one."""
    window = threshold.range_argument("delta", "increase", "rate", "changes")
    if not window or window.selector.name not in HEIGHTS or (threshold.operator, threshold.bound) != ("==", 0):
        return None
    if not threshold.replica.scraped.store.series_named(OUTBOX):
        return None
    problem = "Fabric cuts no empty blocks, so an idle ledger looks like a stalled one"
    return threshold.corrected(problem, f"{threshold.value} == 0 and on () sum({OUTBOX}) > 0", is_clear_mistake=False)


def _fix_raw_counter(threshold: ThresholdRule) -> Correction | None:
    """Use ``increase`` in a rule that compares the raw value of a counter."""
    counter = threshold.value
    if not (
        isinstance(counter, VectorSelector) and counter.name.endswith("_total") and threshold.operator in (">", ">=")
    ):
        return None
    problem = "it compares a counter that never decreases, so the alert never resolves"
    return threshold.corrected(problem, f"increase({RangeSelector(counter, 900_000)}) {threshold.comparison}")


def _fix_millisecond_threshold(threshold: ThresholdRule) -> Correction | None:
    """Convert the threshold of a rule that gives milliseconds for a metric in seconds."""
    in_ms = re.compile(rf"\b{re.escape(str(Number(threshold.bound)))} ?(ms|millisecond)")
    is_in_seconds = any("_seconds" in selector.name for selector in find_selectors(threshold.value))
    is_scaled = any(isinstance(node, Number) and node.value in (1000, 0.001) for node in walk(threshold.value))
    if not is_in_seconds or is_scaled or not any(map(in_ms.search, threshold.rule.annotations.values())):
        return None
    text = str(Binary(threshold.operator, threshold.value, Number(threshold.bound / 1000)))
    return threshold.corrected("its threshold is in milliseconds, and its metric in seconds", text)


THRESHOLD_FIXES: tuple[Callable[[ThresholdRule], Correction | None], ...] = (
    _fix_exporter_up,
    _fix_missing_absent,
    _fix_cores_as_ratio,
    _fix_rate_as_ratio,
    _fix_zero_limit,
    _fix_restart_threshold,
    _fix_idle_ledger,
    _fix_raw_counter,
    _fix_millisecond_threshold,
)


def _with_containers(selector: VectorSelector) -> VectorSelector:
    """Restrict *selector* to containers, excluding cAdvisor's series for whole pods and the node."""
    if any(matcher.name == "container" for matcher in selector.matchers):
        return selector
    return replace(selector, matchers=(*selector.matchers, Matcher("container", "!=", "")))


def _with_metric_name(selector: VectorSelector, name: str, *extra: Matcher) -> VectorSelector:
    """Return *selector* for the metric *name*, with the *extra* matchers added."""
    others = (matcher for matcher in selector.matchers if matcher.name != NAME)
    return replace(selector, matchers=(Matcher(NAME, "=", name), *others, *extra))
