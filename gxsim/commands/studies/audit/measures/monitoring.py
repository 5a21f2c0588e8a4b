"""Measures of the monitoring configuration: scrape jobs, rules, routes and dashboards."""

import json
from collections.abc import Iterator
from contextlib import suppress
from fnmatch import fnmatchcase

from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.quantities import DURATION, NAMES, NUMBER, SHARE, TEXT, TRUTH, ValueKind
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.files.fields import suggest_name
from gxsim.model.prometheus.alertmanager import AlertmanagerRoute, Routing
from gxsim.model.prometheus.prometheus import MonitoringSetup, PrometheusRule
from gxsim.monitoring.config.monitoring_programs import PROMETHEUS_SIGNATURE, find_programs
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.diagnosis.observation import alerting_rules
from gxsim.monitoring.promql.go_time import parse_duration_ms
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import Binary, Expression, Number, find_selectors, format_promql_duration, parse
from gxsim.util.units import human_duration, listed

RETENTION = "storage.tsdb.retention.time"
SECONDS_PER_UNIT = {"_seconds": 1.0, "_milliseconds": 1e-3}  # by the unit suffix of a metric name
WITHOUT_RULES = not_measured("The input has no alerting rule.", lacking="the Prometheus rules")
WITHOUT_ROUTES = not_measured("The input has no Alertmanager routes.", lacking="Alertmanager's configuration")
MEASURES = MeasureTopic()


def read_monitoring(subject: AuditSubject) -> MonitoringSetup:
    """Read the monitoring configuration of *subject*. Call it through ``cached``."""
    return monitoring_setup(subject.case)


def find_alert_rule(subject: AuditSubject, alert: str) -> PrometheusRule | None:
    """Return the rule of *alert*, or None if the input has no rules. Raises ValueError unless exactly one matches."""
    rules = alerting_rules(subject.cached(read_monitoring))
    matching = [rule for rule in rules if rule.name == alert]
    if rules and not matching:
        raise ValueError(f"the input has no such alert; {suggest_name(alert, [rule.name for rule in rules])}")
    if len(matching) > 1:
        raise ValueError(f"{len(matching)} rules have this name; expected one")
    return matching[0] if matching else None


@MEASURES.declare("scrape_interval(JOBS)", DURATION, "Scrape interval of each job")
def _measure_scrape_interval(subject: AuditSubject, pattern: str) -> Measurement:
    """Measure the scrape interval of each Prometheus job that matches *pattern*."""
    jobs = [job for prometheus in subject.cached(read_monitoring).prometheuses for job in prometheus.jobs if job.source]
    if not jobs:
        return not_measured("The input does not say what Prometheus scrapes.", lacking="Prometheus's configuration")
    if not (matching := [job for job in jobs if any(fnmatchcase(job.job_name, glob) for glob in pattern.split())]):
        raise ValueError(f"no job matches; {suggest_name(pattern, [job.job_name for job in jobs])}")
    intervals_s = sorted({job.interval_s for job in matching})
    every = listed([*map(human_duration, intervals_s)])
    evidence = f"Prometheus scrapes {listed([job.job_name for job in matching], 3)} every {every}."
    lines = tuple(job.source for job in matching)
    return Measurement(value=(intervals_s[0], intervals_s[-1]), is_per_object=True, evidence=evidence, read_from=lines)


@MEASURES.declare("metrics_retention", DURATION, "Retention time in the flags of Prometheus")
def _measure_metrics_retention(subject: AuditSubject) -> Measurement:
    """Measure the retention time in the flags of each Prometheus."""
    programs = [
        program for program in find_programs(subject.case.cluster, PROMETHEUS_SIGNATURE) if RETENTION in program.options
    ]
    if not programs:
        return not_measured(f"No Prometheus of the input has --{RETENTION}.", lacking="the flags of Prometheus")
    try:
        kept_s = [parse_duration_ms(program.options[RETENTION]) / 1000 for program in programs]
    except (ValueError, OverflowError) as error:
        return not_measured(f"--{RETENTION} is {error}, which is not a duration.", lacking="the value of this option")
    evidence = f"{programs[0].subject} runs with --{RETENTION}={programs[0].options[RETENTION]}."
    lines = tuple(program.source for program in programs)
    return Measurement(value=(min(kept_s), max(kept_s)), is_per_object=True, evidence=evidence, read_from=lines)


@MEASURES.declare("alert_rule(ALERT)", TEXT, "Expression and `for` duration, such as `up == 0 for 5m`")
def _measure_alert_rule(subject: AuditSubject, alert: str) -> Measurement:
    """Measure the expression of *alert* with its ``for`` duration, as one line."""
    if not (rule := find_alert_rule(subject, alert)):
        return WITHOUT_RULES
    text = " ".join(rule.expr.split())
    if rule.for_s:
        text += f" for {format_promql_duration(round(1000 * rule.for_s))}"
    return Measurement(
        value=text, evidence=f"The rule is in {rule.source.rpartition('/')[2]}.", read_from=(rule.source,)
    )


def _find_comparisons(subject: AuditSubject, metric: str) -> Iterator[tuple[PrometheusRule, Expression, str, float]]:
    """Yield (rule, expression, operator, number) for each rule that compares *metric* with a number."""
    for rule in alerting_rules(subject.cached(read_monitoring)):
        with suppress(QueryError):
            match parse(rule.expr):
                case Binary(operator=">" | ">=" | "<" | "<=" as operator, left=value, right=Number(value=bound)):
                    if any(selector.name.removesuffix("_bucket") == metric for selector in find_selectors(value)):
                        yield rule, value, operator, bound


@MEASURES.declare(
    "alert_threshold_share(METRIC)",
    SHARE,
    "Threshold on a ratio; for a lower limit such as `< 0.15`, its complement",
    kind=SHARE,
)
@MEASURES.declare(
    "alert_threshold_time(METRIC)", DURATION, "Threshold on a metric in seconds or milliseconds", kind=DURATION
)
@MEASURES.declare("alert_threshold(METRIC)", NUMBER, "Threshold that a rule applies to the metric", kind=NUMBER)
def _measure_threshold(subject: AuditSubject, metric: str, *, kind: ValueKind) -> Measurement:
    """Measure the thresholds that alerting rules apply to *metric*, as a number, duration or share (*kind*)."""
    scale = next((size for unit, size in SECONDS_PER_UNIT.items() if metric.endswith(unit)), None)
    if kind is DURATION and scale is None:
        raise ValueError(f"expected a metric whose name ends with {' or '.join(SECONDS_PER_UNIT)}")
    if not (comparisons := list(_find_comparisons(subject, metric))):
        return not_measured(f"No Prometheus rule has a threshold on {metric}.", lacking="alerts outside Prometheus")
    rule, value, operator, bound = comparisons[0]
    if kind is SHARE and not (isinstance(value, Binary) and value.operator == "/"):
        why = f"{rule.name} compares {metric} with {bound:g} directly, not as a ratio."
        return not_measured(why, lacking="alerts outside Prometheus")
    bounds = [1 - threshold if kind is SHARE and "<" in sign else threshold for _, _, sign, threshold in comparisons]
    scale = scale if scale and kind is DURATION else 1.0
    evidence = f"{rule.name} fires for a {'share' if kind is SHARE else 'value'} of {metric} {operator} {bound:g}."
    return Measurement(value=(scale * min(bounds), scale * max(bounds)), evidence=evidence, read_from=(rule.source,))


def _routings(subject: AuditSubject) -> list[Routing]:
    """Return the configuration of each Alertmanager that has a root route."""
    routings = (
        alertmanager.routing
        for prometheus in subject.cached(read_monitoring).prometheuses
        for alertmanager in prometheus.alertmanagers
    )
    return [routing for routing in routings if routing and not routing.lacks_root]


def _matching_routes(subject: AuditSubject, labels: str) -> list[AlertmanagerRoute]:
    """Return the routes that an alert with *labels*, written as ``severity=critical team=shop``, ends at."""
    pairs = [label.partition("=") for label in labels.split()]
    if not all(name and sign for name, sign, _ in pairs):
        raise ValueError("expected space-separated labels such as severity=critical")
    roots = (routing.route for routing in _routings(subject))
    return [path[-1] for root in roots for path in root.paths({name: value for name, _, value in pairs})]


@MEASURES.declare("routed_to([LABELS])", NAMES, "Receivers of an alert with labels such as `team=shop`")
def _measure_receivers(subject: AuditSubject, labels: str = "") -> Measurement:
    """Measure the receivers of an alert with *labels*."""
    if not (receivers := frozenset(route.receiver for route in _matching_routes(subject, labels))):
        return WITHOUT_ROUTES
    evidence = f"Alertmanager routes an alert with {labels or 'no labels'} to {listed(sorted(receivers))}."
    return Measurement(
        value=receivers, evidence=evidence, read_from=tuple(routing.source for routing in _routings(subject))
    )


@MEASURES.declare(
    "repeat_interval([LABELS])", DURATION, "The repeat_interval of the alert's routes", field="repeat_interval"
)
@MEASURES.declare(
    "group_interval([LABELS])", DURATION, "The group_interval of the alert's routes", field="group_interval"
)
@MEASURES.declare("group_wait([LABELS])", DURATION, "The group_wait of the alert's routes", field="group_wait")
def _measure_route_timer(subject: AuditSubject, labels: str = "", *, field: str) -> Measurement:
    """Measure a timer *field*, such as ``group_wait``, of the routes of an alert with *labels*."""
    if not (routes := _matching_routes(subject, labels)):
        return WITHOUT_ROUTES
    times_s = sorted({getattr(route, f"{field}_s") for route in routes})
    which = f"route for {labels}" if labels else "default route"
    evidence = f"Alertmanager's {which} has {field} {listed([*map(human_duration, times_s)])}."
    lines = tuple(routing.source for routing in _routings(subject))
    return Measurement(value=(times_s[0], times_s[-1]), is_per_object=True, evidence=evidence, read_from=lines)


def _find_dashboards(subject: AuditSubject) -> dict[str, tuple[str, str]]:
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


@MEASURES.declare("has_dashboard(TITLE)", TRUTH, "Whether a ConfigMap has this Grafana dashboard")
def _measure_dashboard(subject: AuditSubject, title: str) -> Measurement:
    """Measure whether a ConfigMap holds the dashboard *title*. If none does, the result is unknown."""
    if location := subject.cached(_find_dashboards).get(title.casefold()):
        holder, line = location
        return Measurement(value=True, evidence=f"ConfigMap {holder} has the dashboard {title!r}.", read_from=(line,))
    why = f"No ConfigMap has a dashboard {title!r}; Grafana may have it in its own database."
    return not_measured(why, lacking="the dashboards that Grafana stores")
