"""Measures of the monitoring configuration: scrape jobs, rules, routes and dashboards."""

import json
from collections.abc import Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import partial

from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.quantities import DURATION, NAMES, NUMBER, SHARE, TEXT, TRUTH, Kind
from gxsim.analysis.audit.subject import Subject
from gxsim.loader.files.fields import unknown_name
from gxsim.model.prometheus.alertmanager import Route, Routing
from gxsim.model.prometheus.prometheus import MonitoringSetup, Rule
from gxsim.monitoring.config.monitoring_programs import PROMETHEUS_SIGNS, programs_of
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.diagnosis.watch import alerting_rules
from gxsim.monitoring.promql.go_time import duration_ms
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import Binary, Expression, Number, duration_text, parse, selectors
from gxsim.util.units import human_duration, listed

RETENTION = "storage.tsdb.retention.time"
SECONDS_IN = {"_seconds": 1.0, "_milliseconds": 1e-3}  # by the unit suffix of a metric name
WITHOUT_RULES = not_measured("The input has no alerting rule.", lacking="the Prometheus rules")
WITHOUT_ROUTES = not_measured("The input has no Alertmanager routes.", lacking="Alertmanager's configuration")


def setup_of(subject: Subject) -> MonitoringSetup:
    """Read the monitoring configuration of *subject*. Call it through ``cached``."""
    return monitoring_setup(subject.case)


def rule_named(subject: Subject, alert: str) -> Rule | None:
    """Return the rule of *alert*, or None if the input has no rules. Raises ValueError unless exactly one matches."""
    rules = alerting_rules(subject.once(setup_of))
    matching = [rule for rule in rules if rule.name == alert]
    if rules and not matching:
        raise ValueError(f"the input has no such alert; {unknown_name(alert, [rule.name for rule in rules])}")
    if len(matching) > 1:
        raise ValueError(f"{len(matching)} rules have this name; expected one")
    return matching[0] if matching else None


def _scrape_interval(subject: Subject, pattern: str) -> Measured:
    """Measure the scrape interval of each Prometheus job that matches *pattern*."""
    jobs = [job for prometheus in subject.once(setup_of).prometheuses for job in prometheus.jobs if job.source]
    if not jobs:
        return not_measured("The input does not say what Prometheus scrapes.", lacking="Prometheus's configuration")
    if not (matching := [job for job in jobs if any(fnmatchcase(job.job_name, glob) for glob in pattern.split())]):
        raise ValueError(f"no job matches; {unknown_name(pattern, [job.job_name for job in jobs])}")
    intervals_s = sorted({job.interval_s for job in matching})
    every = listed([*map(human_duration, intervals_s)])
    evidence = f"Prometheus scrapes {listed([job.job_name for job in matching], 3)} every {every}."
    lines = tuple(job.source for job in matching)
    return Measured(value=(intervals_s[0], intervals_s[-1]), of_each=True, evidence=evidence, read_from=lines)


def _metrics_retention(subject: Subject) -> Measured:
    """Measure the retention time in the flags of each Prometheus."""
    programs = [
        program for program in programs_of(subject.case.cluster, PROMETHEUS_SIGNS) if RETENTION in program.options
    ]
    if not programs:
        return not_measured(f"No Prometheus of the input has --{RETENTION}.", lacking="the flags of Prometheus")
    try:
        kept_s = [duration_ms(program.options[RETENTION]) / 1000 for program in programs]
    except (ValueError, OverflowError) as error:
        return not_measured(f"--{RETENTION} is {error}, which is not a duration.", lacking="the value of this option")
    evidence = f"{programs[0].subject} runs with --{RETENTION}={programs[0].options[RETENTION]}."
    lines = tuple(program.source for program in programs)
    return Measured(value=(min(kept_s), max(kept_s)), of_each=True, evidence=evidence, read_from=lines)


def _alert_rule(subject: Subject, alert: str) -> Measured:
    """Measure the expression of *alert* with its ``for`` duration, as one line."""
    if not (rule := rule_named(subject, alert)):
        return WITHOUT_RULES
    text = " ".join(rule.expr.split())
    if rule.for_s:
        text += f" for {duration_text(round(1000 * rule.for_s))}"
    return Measured(value=text, evidence=f"The rule is in {rule.source.rpartition('/')[2]}.", read_from=(rule.source,))


def _comparisons(subject: Subject, metric: str) -> Iterator[tuple[Rule, Expression, str, float]]:
    """Yield (rule, expression, operator, number) for each rule that compares *metric* with a number."""
    for rule in alerting_rules(subject.once(setup_of)):
        with suppress(QueryError):
            match parse(rule.expr):
                case Binary(operator=">" | ">=" | "<" | "<=" as operator, left=value, right=Number(value=bound)):
                    if any(selector.name.removesuffix("_bucket") == metric for selector in selectors(value)):
                        yield rule, value, operator, bound


def _threshold(kind: Kind, subject: Subject, metric: str) -> Measured:
    """Measure the thresholds that alerting rules apply to *metric*, as a number, duration or share (*kind*)."""
    scale = next((size for unit, size in SECONDS_IN.items() if metric.endswith(unit)), None)
    if kind is DURATION and scale is None:
        raise ValueError(f"expected a metric whose name ends with {' or '.join(SECONDS_IN)}")
    if not (comparisons := list(_comparisons(subject, metric))):
        return not_measured(f"No Prometheus rule has a threshold on {metric}.", lacking="alerts outside Prometheus")
    rule, value, operator, bound = comparisons[0]
    if kind is SHARE and not (isinstance(value, Binary) and value.operator == "/"):
        why = f"{rule.name} compares {metric} with {bound:g} directly, not as a ratio."
        return not_measured(why, lacking="alerts outside Prometheus")
    bounds = [1 - threshold if kind is SHARE and "<" in sign else threshold for _, _, sign, threshold in comparisons]
    scale = scale if scale and kind is DURATION else 1.0
    evidence = f"{rule.name} fires for a {'share' if kind is SHARE else 'value'} of {metric} {operator} {bound:g}."
    return Measured(value=(scale * min(bounds), scale * max(bounds)), evidence=evidence, read_from=(rule.source,))


def _routings(subject: Subject) -> list[Routing]:
    """Return the configuration of each Alertmanager that has a root route."""
    routings = (
        alertmanager.routing
        for prometheus in subject.once(setup_of).prometheuses
        for alertmanager in prometheus.alertmanagers
    )
    return [routing for routing in routings if routing and not routing.lacks_root]


def _routes(subject: Subject, labels: str) -> list[Route]:
    """Return the routes that an alert with *labels*, written as ``severity=critical team=shop``, ends at."""
    pairs = [label.partition("=") for label in labels.split()]
    if not all(name and sign for name, sign, _ in pairs):
        raise ValueError("expected space-separated labels such as severity=critical")
    roots = (routing.route for routing in _routings(subject))
    return [path[-1] for root in roots for path in root.paths({name: value for name, _, value in pairs})]


def _time_of_route(field: str, subject: Subject, labels: str = "") -> Measured:
    """Measure a timer *field*, such as ``group_wait``, of the routes of an alert with *labels*."""
    if not (routes := _routes(subject, labels)):
        return WITHOUT_ROUTES
    times_s = sorted({getattr(route, f"{field}_s") for route in routes})
    which = f"route for {labels}" if labels else "default route"
    evidence = f"Alertmanager's {which} has {field} {listed([*map(human_duration, times_s)])}."
    lines = tuple(routing.source for routing in _routings(subject))
    return Measured(value=(times_s[0], times_s[-1]), of_each=True, evidence=evidence, read_from=lines)


def _routed_to(subject: Subject, labels: str = "") -> Measured:
    """Measure the receivers of an alert with *labels*."""
    if not (receivers := frozenset(route.receiver for route in _routes(subject, labels))):
        return WITHOUT_ROUTES
    evidence = f"Alertmanager routes an alert with {labels or 'no labels'} to {listed(sorted(receivers))}."
    return Measured(
        value=receivers, evidence=evidence, read_from=tuple(routing.source for routing in _routings(subject))
    )


def _dashboards(subject: Subject) -> dict[str, tuple[str, str]]:
    """Map the lowercase title of each Grafana dashboard to the ConfigMap that holds it, and to its ``file:line``."""
    holders = {}
    for document in subject.case.objects:
        if document.identity and document.identity[1] == "ConfigMap":
            for text in (document.value.get("data") or {}).values():
                with suppress(ValueError, TypeError):
                    match json.loads(text):
                        case {"title": str(title), "panels": _}:
                            holders[title.casefold()] = "/".join(document.identity[2:]), document.source
    return holders


def _has_dashboard(subject: Subject, title: str) -> Measured:
    """Measure whether a ConfigMap holds the dashboard *title*. If none does, the result is unknown."""
    if location := subject.once(_dashboards).get(title.casefold()):
        holder, line = location
        return Measured(value=True, evidence=f"ConfigMap {holder} has the dashboard {title!r}.", read_from=(line,))
    why = f"No ConfigMap has a dashboard {title!r}; Grafana may have it in its own database."
    return not_measured(why, lacking="the dashboards that Grafana stores")


MEASURES = {
    "scrape_interval": Measure(DURATION, ("JOBS",), "Scrape interval of each job", _scrape_interval),
    "metrics_retention": Measure(DURATION, (), "Retention time in the flags of Prometheus", _metrics_retention),
    "alert_rule": Measure(TEXT, ("ALERT",), "Expression and `for` duration, such as `up == 0 for 5m`", _alert_rule),
    "alert_threshold": Measure(
        NUMBER, ("METRIC",), "Threshold that a rule applies to the metric", partial(_threshold, NUMBER)
    ),
    "alert_threshold_time": Measure(
        DURATION, ("METRIC",), "Threshold on a metric in seconds or milliseconds", partial(_threshold, DURATION)
    ),
    "alert_threshold_share": Measure(
        SHARE,
        ("METRIC",),
        "Threshold on a ratio; for a lower limit such as `< 0.15`, its complement",
        partial(_threshold, SHARE),
    ),
    "routed_to": Measure(NAMES, ("[LABELS]",), "Receivers of an alert with labels such as `team=shop`", _routed_to),
    **{
        field: Measure(DURATION, ("[LABELS]",), f"The {field} of the alert's routes", partial(_time_of_route, field))
        for field in ("group_wait", "group_interval", "repeat_interval")
    },
    "has_dashboard": Measure(TRUTH, ("TITLE",), "Whether a ConfigMap has this Grafana dashboard", _has_dashboard),
}
