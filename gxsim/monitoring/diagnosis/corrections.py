"""Detect common mistakes in alerting rules and propose a corrected rule, which is evaluated in the same runs."""

import math
import re
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from gxsim.model.prometheus.labels import NAME, Matcher
from gxsim.model.prometheus.prometheus import Rule
from gxsim.monitoring.diagnosis.known_metrics import targets_of
from gxsim.monitoring.diagnosis.not_firing import waits_for_0
from gxsim.monitoring.diagnosis.watch import Replica
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import (
    Aggregation,
    Binary,
    Call,
    Expression,
    Number,
    Range,
    Selector,
    duration_text,
    parse,
    selectors,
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
    rule: Rule
    change: str
    is_plain: bool = True


class Threshold(NamedTuple):
    """A *rule* of *replica* that has the form ``value operator bound``."""

    replica: Replica
    rule: Rule
    value: Expression
    operator: str
    bound: float

    def corrected(self, problem: str, expression: str, *, is_clear_mistake: bool = True) -> Correction:
        """Build a Correction that replaces the rule's expression with *expression*."""
        return Correction(problem, replace(self.rule, expr=expression), f"expr: {expression}", is_clear_mistake)

    def rate(self, *functions: str) -> Range | None:
        """Return the range selector if the value is a direct call of one of *functions*, or None otherwise."""
        is_rate = isinstance(self.value, Call) and self.value.function in functions
        return next((node for node in walk(self.value) if isinstance(node, Range)), None) if is_rate else None

    @property
    def may_mean_share(self) -> bool:
        """True if the bound looks like a ratio and the annotations do not describe an absolute value."""
        is_share = self.operator in (">", ">=") and 0 < self.bound < 1
        return is_share and not any(map(PER_SECOND.search, self.rule.annotations.values()))

    @property
    def waits_for_0(self) -> bool:
        """True if the comparison holds once a normally positive value drops to 0."""
        return waits_for_0(self.operator, self.bound)

    @property
    def comparison(self) -> str:
        """The operator and bound, such as ``> 0.8``."""
        return f"{self.operator} {Number(self.bound)}"


def correction_of(replica: Replica, rule: Rule) -> Correction | None:
    """Return the first applicable correction of *rule*, or None. *replica* must be from the baseline run."""
    try:
        expression = parse(rule.expr)
    except QueryError:
        return None
    corrections = [_value_in_label(rule), _short_window(replica, rule, expression)]
    if isinstance(expression, Binary) and isinstance(expression.right, Number) and not expression.is_bool:
        threshold = Threshold(replica, rule, expression.left, expression.operator, expression.right.value)
        corrections += (check(threshold) for check in OF_THRESHOLDS)
    return next(filter(None, corrections), None)


def _value_in_label(rule: Rule) -> Correction | None:
    """Correct a rule with ``$value`` in a label, which creates a new alert at every change."""
    if not (changing := [name for name, text in rule.labels.items() if uses_value(text)]):
        return None
    kept = {name: text for name, text in rule.labels.items() if name not in changing}
    problem = f"its label {changing[0]} contains the value, so every change creates a new alert"
    return Correction(problem, replace(rule, labels=kept), f"{changing[0]} under annotations, not under labels")


def _short_window(replica: Replica, rule: Rule, expression: Expression) -> Correction | None:
    """Widen a rate window that is shorter than two scrape intervals to four intervals."""
    for call in (node for node in walk(expression) if isinstance(node, Call) and node.function in RATES):
        if isinstance(window := call.arguments[0], Range):
            interval_s = _scrape_interval_s(replica, window)
            if window.range_ms < 2000 * interval_s:
                wider = replace(window, range_ms=round(1000 * SCRAPES_IN_WINDOW * interval_s))
                text = str(expression).replace(str(window), str(wider))
                problem = (
                    f"{call.function} needs two samples, and a window of {duration_text(window.range_ms)} "
                    f"may hold only one at a scrape interval of {human_duration(interval_s)}"
                )
                return Correction(problem, replace(rule, expr=text), f"expr: {text}")
    return None


def _scrape_interval_s(replica: Replica, window: Range) -> float:
    """Return the longest scrape interval among the targets that *window* reads, or 0 if there are none."""
    return max((target.job.interval_s for target in targets_of(replica, window.selector)), default=0.0)


def _up_is_0(threshold: Threshold) -> Selector | None:
    """Return the selector of a rule of the form ``up{…} == 0``, or None for any other rule."""
    value = threshold.value
    return value if threshold.waits_for_0 and isinstance(value, Selector) and value.name == "up" else None


def _exporter_for_database(threshold: Threshold) -> Correction | None:
    """Add ``pg_up == 0`` or its equivalent to a rule that watches only the ``up`` of a database exporter."""
    if not (up := _up_is_0(threshold)) or not (targets := targets_of(threshold.replica, up)):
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


def _target_disappears(threshold: Threshold) -> Correction | None:
    """Add ``absent(up)`` to a rule that waits for ``up`` to be 0, since a dropped target has no series."""
    value = threshold.value
    up = value.expression if isinstance(value, Aggregation) else value
    if not threshold.waits_for_0 or [selector.name for selector in selectors(up)] != ["up"]:
        return None
    problem = "a target that drops out of discovery has no up series"
    problem = problem if isinstance(up, Selector) else "a sum or count of no series is empty, not 0"
    return threshold.corrected(problem, f"{value} {threshold.comparison} or absent({up})", is_clear_mistake=False)


def _cores_for_share(threshold: Threshold) -> Correction | None:
    """Divide by the CPU limit in a rule that compares used cores with a ratio, even within a sum or times 100."""
    value, percent = threshold.value, ""
    if isinstance(value, Binary) and value.operator == "*" and Number(100) in (value.left, value.right):
        value, percent = value.left if value.right == Number(100) else value.right, " * 100"
    labels = value.labels if isinstance(value, Aggregation) and not value.is_without else ()
    value = value.expression if isinstance(value, Aggregation) and labels else value
    cores = threshold._replace(value=value, bound=threshold.bound / (100 if percent else 1))
    window = cores.rate("rate", "irate")
    if not window or window.selector.name != CPU or not cores.may_mean_share:
        return None
    containers = _with_containers(window.selector)
    used = replace(window, selector=containers)
    by = f"sum by ({', '.join(labels or ('namespace', 'pod', 'container'))})"
    quota, period = (_renamed(containers, f"container_spec_cpu_{name}") for name in ("quota", "period"))
    problem = f"it compares cores with a share: {Number(cores.bound)} cores, whatever the limit is"
    return threshold.corrected(
        problem, f"{by} (rate({used})) / {by} ({quota} / {period}){percent} {threshold.comparison}"
    )


def _rate_for_ratio(threshold: Threshold) -> Correction | None:
    """Divide by all requests in a rule that compares errors per second with a ratio."""
    window = threshold.rate("rate", "irate")
    if not window or not threshold.may_mean_share:
        return None
    others = tuple(matcher for matcher in window.selector.matchers if matcher.name not in STATUS_LABELS)
    if others == window.selector.matchers:
        return None
    series = threshold.replica.scraped.store.named(window.selector.name)
    by = "sum by (service)" if any("service" in dict(entry.labels) for entry in series) else "sum by (job)"
    all_requests = replace(window, selector=replace(window.selector, matchers=others))
    problem = f"it compares a rate with a ratio: {Number(threshold.bound)} errors per second, regardless of traffic"
    return threshold.corrected(problem, f"{by} (rate({window})) / {by} (rate({all_requests})) {threshold.comparison}")


def _limit_of_0(threshold: Threshold) -> Correction | None:
    """Exclude containers without a limit from a rule that divides by the memory limit."""
    ratio = threshold.value
    if not (isinstance(ratio, Binary) and ratio.operator == "/" and threshold.operator in (">", ">=")):
        return None
    if not (isinstance(limit := ratio.right, Selector) and limit.name == MEMORY_LIMIT):
        return None
    limited = replace(ratio, right=Binary(">", _with_containers(limit), Number(0)))
    problem = "it divides by a limit that is 0 when unset, which gives +Inf"
    return threshold.corrected(problem, f"{limited} {threshold.comparison}")


def _too_many_restarts(threshold: Threshold) -> Correction | None:
    """Use CrashLoopBackOff in a rule that requires more restarts than the maximum back-off allows."""
    window = threshold.rate("increase", "delta")
    if not window or window.selector.name != RESTARTS or not threshold.operator.startswith(">"):
        return None
    range_s, back_off_s = window.range_ms / 1000, threshold.replica.run.case.model.kubelet.crash_backoff_cap_s
    max_restarts, interval_s = math.ceil(range_s / back_off_s), _scrape_interval_s(threshold.replica, window)
    sampled_s = (range_s // interval_s - 1) * interval_s if interval_s else range_s
    # increase() extrapolates to the whole window.
    if range_s < back_off_s or max_restarts * range_s >= threshold.bound * sampled_s:
        return None
    reason = Matcher("reason", "=", "CrashLoopBackOff")
    waiting = _renamed(window.selector, "kube_pod_container_status_waiting_reason", reason)
    problem = (
        f"it can hold only early in a crash loop: once the back-off has grown to {human_duration(back_off_s)}, "
        f"a container has at most {counted(max_restarts, 'restart')} in {duration_text(window.range_ms)}"
    )
    return threshold.corrected(problem, f"max_over_time({waiting}[5m]) >= 1")


def _idle_ledger(threshold: Threshold) -> Correction | None:
    """Require a non-empty outbox in a rule that mistakes an idle ledger for a stalled one."""
    window = threshold.rate("delta", "increase", "rate", "changes")
    if not window or window.selector.name not in HEIGHTS or (threshold.operator, threshold.bound) != ("==", 0):
        return None
    if not threshold.replica.scraped.store.named(OUTBOX):
        return None
    problem = "Fabric cuts no empty blocks, so an idle ledger looks like a stalled one"
    return threshold.corrected(problem, f"{threshold.value} == 0 and on () sum({OUTBOX}) > 0", is_clear_mistake=False)


def _raw_counter(threshold: Threshold) -> Correction | None:
    """Use ``increase`` in a rule that compares the raw value of a counter."""
    counter = threshold.value
    if not (isinstance(counter, Selector) and counter.name.endswith("_total") and threshold.operator in (">", ">=")):
        return None
    problem = "it compares a counter that never decreases, so the alert never resolves"
    return threshold.corrected(problem, f"increase({Range(counter, 900_000)}) {threshold.comparison}")


def _milliseconds_for_seconds(threshold: Threshold) -> Correction | None:
    """Convert the threshold of a rule that gives milliseconds for a metric in seconds."""
    in_ms = re.compile(rf"\b{re.escape(str(Number(threshold.bound)))} ?(ms|millisecond)")
    is_in_seconds = any("_seconds" in selector.name for selector in selectors(threshold.value))
    is_scaled = any(isinstance(node, Number) and node.value in (1000, 0.001) for node in walk(threshold.value))
    if not is_in_seconds or is_scaled or not any(map(in_ms.search, threshold.rule.annotations.values())):
        return None
    text = str(Binary(threshold.operator, threshold.value, Number(threshold.bound / 1000)))
    return threshold.corrected("its threshold is in milliseconds, and its metric in seconds", text)


OF_THRESHOLDS: tuple[Callable[[Threshold], Correction | None], ...] = (
    _exporter_for_database,
    _target_disappears,
    _cores_for_share,
    _rate_for_ratio,
    _limit_of_0,
    _too_many_restarts,
    _idle_ledger,
    _raw_counter,
    _milliseconds_for_seconds,
)


def _with_containers(selector: Selector) -> Selector:
    """Restrict *selector* to containers, excluding cAdvisor's series for whole pods and the node."""
    if any(matcher.name == "container" for matcher in selector.matchers):
        return selector
    return replace(selector, matchers=(*selector.matchers, Matcher("container", "!=", "")))


def _renamed(selector: Selector, name: str, *extra: Matcher) -> Selector:
    """Return *selector* for the metric *name*, with the *extra* matchers added."""
    others = (matcher for matcher in selector.matchers if matcher.name != NAME)
    return replace(selector, matchers=(Matcher(NAME, "=", name), *others, *extra))
