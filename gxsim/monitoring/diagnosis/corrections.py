"""Rules that are broken in a known way, each with what to write instead."""

import math
import re
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from gxsim.model.prometheus.alert_rules import Rule
from gxsim.model.prometheus.labels import NAME, Matcher
from gxsim.monitoring.diagnosis.known_metrics import targets_of
from gxsim.monitoring.diagnosis.not_firing import waits_for_0
from gxsim.monitoring.diagnosis.watch import Replica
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
from gxsim.monitoring.promql.vectors import QueryError
from gxsim.util.units import counted, human_duration

RATES = ("rate", "irate", "increase", "delta", "idelta", "deriv")  # they need two samples
SCRAPES_IN_WINDOW = 4  # robustperception.io/what-range-should-i-use-with-rate; Grafana's $__rate_interval
CPU, MEMORY_LIMIT = "container_cpu_usage_seconds_total", "container_spec_memory_limit_bytes"
RESTARTS, OUTBOX = "kube_pod_container_status_restarts_total", "outbox_command_queue_depth"
HEIGHTS = ("fabric_ledger_height", "ledger_blockchain_height")
DATABASE_UP = ("pg_up", "redis_up", "mysql_up", "mongodb_up", "couchdb_httpd_up")
STATUS_LABELS = ("status", "code", "status_code")
PER_SECOND = re.compile(r"per sec|/s\b|\brps\b|\bcores?\b", re.IGNORECASE)  # in annotations that mean no share


class Correction(NamedTuple):
    """What is wrong with a rule, and the *rule* to write in its place; *change* says what differs.

    One that is not *plain* is worth a word only where it does better in a run.
    """

    problem: str
    rule: Rule
    change: str
    is_plain: bool = True


class Threshold(NamedTuple):
    """A *rule* of *replica* that compares a *value* with a number."""

    replica: Replica
    rule: Rule
    value: Expression
    operator: str
    bound: float

    def corrected(self, problem: str, expression: str, *, is_plain: bool = True) -> Correction:
        """The rule with another *expression*."""
        return Correction(problem, replace(self.rule, expr=expression), f"expr: {expression}", is_plain)

    def rate(self, *functions: str) -> Range | None:
        """The window of the value, where that is one of these *functions* of it and nothing more."""
        is_rate = isinstance(self.value, Call) and self.value.function in functions
        return next((one for one in walk(self.value) if isinstance(one, Range)), None) if is_rate else None

    @property
    def may_mean_share(self) -> bool:
        """Whether the bound looks like a share, and the annotations do not say that it is none."""
        is_share = self.operator in (">", ">=") and 0 < self.bound < 1
        return is_share and not any(map(PER_SECOND.search, self.rule.annotations.values()))

    @property
    def waits_for_0(self) -> bool:
        return waits_for_0(self.operator, self.bound)

    @property
    def comparison(self) -> str:
        """``> 0.8``"""
        return f"{self.operator} {Number(self.bound)}"


def correction_of(replica: Replica, rule: Rule) -> Correction | None:
    """The first correction of *rule*, by the targets and series of *replica* in a run without faults."""
    try:
        expression = parse(rule.expr)
    except QueryError:
        return None
    found = [_value_in_label(rule), _short_window(replica, rule, expression)]
    if isinstance(expression, Binary) and isinstance(expression.right, Number) and not expression.is_bool:
        threshold = Threshold(replica, rule, expression.left, expression.operator, expression.right.value)
        found += (check(threshold) for check in OF_THRESHOLDS)
    return next(filter(None, found), None)


def _value_in_label(rule: Rule) -> Correction | None:
    if not (changing := [name for name, text in rule.labels.items() if uses_value(text)]):
        return None
    kept = {name: text for name, text in rule.labels.items() if name not in changing}
    problem = f"its label {changing[0]} contains the value, so every change creates a new alert"
    return Correction(problem, replace(rule, labels=kept), f"{changing[0]} under annotations, not under labels")


def _short_window(replica: Replica, rule: Rule, expression: Expression) -> Correction | None:
    for call in (one for one in walk(expression) if isinstance(one, Call) and one.function in RATES):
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
    return max((one.job.interval_s for one in targets_of(replica, window.selector)), default=0.0)


def _up_is_0(threshold: Threshold) -> Selector | None:
    """The selector of a rule ``up{…} == 0``."""
    value = threshold.value
    return value if threshold.waits_for_0 and isinstance(value, Selector) and value.name == "up" else None


def _exporter_for_database(threshold: Threshold) -> Correction | None:
    if not (up := _up_is_0(threshold)) or not (targets := targets_of(threshold.replica, up)):
        return None
    own = ({name for one in target.exporters for name in one.metrics if name in DATABASE_UP} for target in targets)
    if not (names := sorted(set.intersection(*own))):
        return None
    database = replace(up, matchers=(Matcher(NAME, "=", names[0]), *up.matchers[1:]))
    problem = f"it watches the exporter, whose up stays 1 while the database is down; {names[0]} reports the database"
    is_watched = any(names[0] in other.expr for other in threshold.replica.groups)
    return threshold.corrected(problem, f"{database} == 0 or {up} == 0", is_plain=not is_watched)


def _target_disappears(threshold: Threshold) -> Correction | None:
    value = threshold.value
    up = value.expression if isinstance(value, Aggregation) else value
    if not threshold.waits_for_0 or [one.name for one in selectors(up)] != ["up"]:
        return None
    problem = "a target that drops out of discovery has no up series"
    problem = problem if isinstance(up, Selector) else "a sum or count of no series is empty, not 0"
    return threshold.corrected(problem, f"{value} {threshold.comparison} or absent({up})", is_plain=False)


def _cores_for_share(threshold: Threshold) -> Correction | None:
    """For the rate of the CPU's time, also in a sum and times 100."""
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
    used, by = (
        replace(window, selector=containers),
        f"sum by ({', '.join(labels or ('namespace', 'pod', 'container'))})",
    )
    quota, period = (_renamed(containers, f"container_spec_cpu_{name}") for name in ("quota", "period"))
    problem = f"it compares cores with a share: {Number(cores.bound)} cores, whatever the limit is"
    return threshold.corrected(
        problem, f"{by} (rate({used})) / {by} ({quota} / {period}){percent} {threshold.comparison}"
    )


def _rate_for_ratio(threshold: Threshold) -> Correction | None:
    window = threshold.rate("rate", "irate")
    if not window or not threshold.may_mean_share:
        return None
    others = tuple(one for one in window.selector.matchers if one.name not in STATUS_LABELS)
    if others == window.selector.matchers:
        return None
    series = threshold.replica.scraped.store.named(window.selector.name)
    by = "sum by (service)" if any("service" in dict(one.labels) for one in series) else "sum by (job)"
    every = replace(window, selector=replace(window.selector, matchers=others))
    problem = f"it compares a rate with a ratio: {Number(threshold.bound)} errors per second, regardless of traffic"
    return threshold.corrected(problem, f"{by} (rate({window})) / {by} (rate({every})) {threshold.comparison}")


def _limit_of_0(threshold: Threshold) -> Correction | None:
    ratio = threshold.value
    if not (isinstance(ratio, Binary) and ratio.operator == "/" and threshold.operator in (">", ">=")):
        return None
    if not (isinstance(limit := ratio.right, Selector) and limit.name == MEMORY_LIMIT):
        return None
    limited = replace(ratio, right=Binary(">", _with_containers(limit), Number(0)))
    problem = "it divides by a limit that is 0 when unset, which gives +Inf"
    return threshold.corrected(problem, f"{limited} {threshold.comparison}")


def _too_many_restarts(threshold: Threshold) -> Correction | None:
    window = threshold.rate("increase", "delta")
    if not window or window.selector.name != RESTARTS or not threshold.operator.startswith(">"):
        return None
    range_s, back_off_s = window.range_ms / 1000, threshold.replica.run.case.model.kubelet.crash_backoff_cap_s
    most, interval_s = math.ceil(range_s / back_off_s), _scrape_interval_s(threshold.replica, window)
    sampled_s = (range_s // interval_s - 1) * interval_s if interval_s else range_s
    if range_s < back_off_s or most * range_s >= threshold.bound * sampled_s:  # it extrapolates to the whole window
        return None
    reason = Matcher("reason", "=", "CrashLoopBackOff")
    waiting = _renamed(window.selector, "kube_pod_container_status_waiting_reason", reason)
    problem = (
        f"it can hold only early in a crash loop: once the back-off has grown to {human_duration(back_off_s)}, "
        f"a container has at most {counted(most, 'restart')} in {duration_text(window.range_ms)}"
    )
    return threshold.corrected(problem, f"max_over_time({waiting}[5m]) >= 1")


def _idle_ledger(threshold: Threshold) -> Correction | None:
    window = threshold.rate("delta", "increase", "rate", "changes")
    if not window or window.selector.name not in HEIGHTS or (threshold.operator, threshold.bound) != ("==", 0):
        return None
    if not threshold.replica.scraped.store.named(OUTBOX):
        return None
    problem = "Fabric cuts no empty blocks, so an idle ledger looks like a stalled one"
    return threshold.corrected(problem, f"{threshold.value} == 0 and on () sum({OUTBOX}) > 0", is_plain=False)


def _raw_counter(threshold: Threshold) -> Correction | None:
    counter = threshold.value
    if not (isinstance(counter, Selector) and counter.name.endswith("_total") and threshold.operator in (">", ">=")):
        return None
    problem = "it compares a counter that never decreases, so the alert never resolves"
    return threshold.corrected(problem, f"increase({Range(counter, 900_000)}) {threshold.comparison}")


def _milliseconds_for_seconds(threshold: Threshold) -> Correction | None:
    in_ms = re.compile(rf"\b{re.escape(str(Number(threshold.bound)))} ?(ms|millisecond)")
    is_in_seconds = any("_seconds" in one.name for one in selectors(threshold.value))
    is_scaled = any(isinstance(one, Number) and one.value in (1000, 0.001) for one in walk(threshold.value))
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
    """*selector* without the series that cAdvisor has for whole pods and for the node."""
    if any(matcher.name == "container" for matcher in selector.matchers):
        return selector
    return replace(selector, matchers=(*selector.matchers, Matcher("container", "!=", "")))


def _renamed(selector: Selector, name: str, *more: Matcher) -> Selector:
    others = (matcher for matcher in selector.matchers if matcher.name != NAME)
    return replace(selector, matchers=(Matcher(NAME, "=", name), *others, *more))
