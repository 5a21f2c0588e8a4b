"""Determine whether gxsim simulates the metrics that a rule reads, and what their values assume."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from difflib import get_close_matches
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.model.prometheus.labels import NAME
from gxsim.model.prometheus.prometheus import PrometheusRule
from gxsim.monitoring.base.exporter import Exporter
from gxsim.monitoring.diagnosis.observation import PrometheusReplica
from gxsim.monitoring.exporters.registry import EXPORTERS
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import (
    COMPARISONS,
    Binary,
    Expression,
    FunctionCall,
    VectorSelector,
    children,
    find_selectors,
    parse,
    walk,
)
from gxsim.monitoring.scrape.scraped import ScrapeTarget
from gxsim.util.units import listed

BUILT_IN_METRICS = ("up", "ALERTS", "ALERTS_FOR_STATE")  # Written by Prometheus itself.
GENERIC_PREFIXES = ("http_", "process_")  # Prefixes that client libraries give to every application.
MISSPELLING_CUTOFF = 0.95  # The similarity at which two names differ by a letter or two.
# Wrong kube-state-metrics names in §8.1 of the report on the documented cluster, with the real names.
MISNAMED = {"kube_pvc_status_phase": "kube_persistentvolumeclaim_status_phase"}
# Every cluster has these metrics, but gxsim has them only if the input provides this data.
FROM_INPUT = {"node_filesystem_*": "the size of the nodes' disks", "kube_*_created": "when objects were created"}


class MetricAssumption(NamedTuple):
    """What the simulated values of *metric* assume."""

    metric: str
    reason: str


def rule_with_dependencies(replica: PrometheusReplica, rule: PrometheusRule) -> list[PrometheusRule]:
    """Return *rule* followed by the recording rules that it reads, directly or indirectly."""
    rules = [rule]
    for reader in rules:
        with suppress(QueryError):
            for selector in find_selectors(parse(reader.expr)):
                rules += (other for other in replica.recording_rules.get(selector.name, ()) if other not in rules)
    return rules


def rule_expressions(replica: PrometheusReplica, rule: PrometheusRule) -> Iterator[Expression]:
    """Yield the parsed expressions of *rule* and of the recording rules that it reads."""
    for dependency in rule_with_dependencies(replica, rule):
        with suppress(QueryError):
            yield parse(dependency.expr)


def scraped_selectors(replica: PrometheusReplica, rule: PrometheusRule) -> list[VectorSelector]:
    """Return the selectors of scraped metrics that *rule* reads, looking through recording rules."""
    all_selectors = (*find_selectors(expression) for expression in rule_expressions(replica, rule))
    return list(dict.fromkeys(selector for selector in all_selectors if selector.name not in replica.recording_rules))


def may_fire_on_unsimulated_absence(replica: PrometheusReplica, rule: PrometheusRule) -> bool:
    """Return True if *rule* may fire only because series that gxsim does not simulate are absent."""

    def is_unknown(part: Expression) -> bool:
        return bool(explain_unknown(replica, replace(rule, expr=str(part))))

    def reacts_to_absence(part: Expression) -> bool:
        if isinstance(part, FunctionCall):
            return part.function in ("absent", "absent_over_time", "scalar") and is_unknown(part)
        if isinstance(part, Binary) and part.operator == "unless":
            return is_unknown(part.right)
        is_default = isinstance(part, Binary) and part.operator == "or" and not _is_condition(part.right)
        return is_default and is_unknown(children(part)[0])

    return any(reacts_to_absence(part) for whole in rule_expressions(replica, rule) for part in walk(whole))


def _is_condition(part: Expression) -> bool:
    """Return True if *part* is a comparison or an ``and``, and so a condition of its own."""
    return isinstance(part, Binary) and part.operator in (*COMPARISONS, "and")


def explain_unknown(replica: PrometheusReplica, rule: PrometheusRule) -> str:
    """Explain why gxsim cannot tell whether *rule* would fire, or return "" if it can."""
    if rule in replica.evaluated.unsupported:
        return replica.evaluated.unsupported[rule]
    reasons = (_explain_unknown_selector(replica, selector) for selector in scraped_selectors(replica, rule))
    return next(filter(None, reasons), "")


def _explain_unknown_selector(replica: PrometheusReplica, selector: VectorSelector) -> str:
    """Explain why the series of *selector* are not fully simulated, or return "" if they are."""
    name, store = selector.name, replica.scraped.store
    if setting := _unsupported_discovery(replica, selector):
        return f"not simulated: the targets discovered by {setting}"
    if name in BUILT_IN_METRICS:
        return ""
    if not name:
        return "" if store.select(selector.matchers) else f"not simulated: the metrics of {selector}"
    targets = [target for target in replica.scraped.targets if _may_match(target, selector)]
    exporters = dict.fromkeys(exporter for target in targets for exporter in target.exporters)
    if cause := next(filter(None, (_lookup_glob(exporter.not_simulated, name) for exporter in exporters)), ""):
        return f"not simulated: {cause} ({name})"
    if missing := _explain_partial_metric(replica, selector):
        return f"not simulated: {selector}; {missing}"
    if store.select(selector.matchers):
        return ""
    if (missing := _lookup_glob(FROM_INPUT, name)) and is_exposed(replica, name) and not store.series_named(name):
        return f"missing from the input: {missing} ({name})"
    if not exporters_with_metric(name):
        return f"not simulated: the metric {name}{_misspelling_hint(replica, name)}"
    if name.startswith(GENERIC_PREFIXES) and (others := [target for target in targets if not _exposes(target, name)]):
        return f"not simulated: {name} of the job {dict(others[0].labels).get('job', others[0].job.job_name)}"
    return ""


def _unsupported_discovery(replica: PrometheusReplica, selector: VectorSelector) -> str:
    """Return an unsupported discovery setting of a job that *selector* names, or "" if there is none."""
    jobs = (job for job in replica.scraped.prometheus.jobs if job.unsupported_setting)
    named = [matcher for matcher in selector.matchers if matcher.name == "job"]
    matching = (job for job in jobs if named and all(matcher.matches(job.job_name) for matcher in named))
    return next((job.unsupported_setting for job in matching), "")


def _misspelling_hint(replica: PrometheusReplica, name: str) -> str:
    """Return a clause that suggests a known metric with nearly the same *name*, or ""."""
    known = sorted({*replica.recording_rules, *(metric for exporter in EXPORTERS for metric in exporter.metrics)})
    near = [MISNAMED[name]] if name in MISNAMED else get_close_matches(name, known, n=1, cutoff=MISSPELLING_CUTOFF)
    return f"; if that is meant to be {near[0]}, the rule never fires" if near else ""


def _explain_partial_metric(replica: PrometheusReplica, selector: VectorSelector) -> str:
    """Explain what a partly simulated metric lacks for *selector*, such as a label that it matches on, or return ""."""
    exporters = (exporter for target in matching_targets(replica, selector) for exporter in target.exporters)
    parts = (_lookup_glob(exporter.partly_simulated, selector.name) for exporter in exporters)
    if not (part := next(filter(None, parts), "")):
        return ""
    store = replica.scraped.store
    known = {name for series in store.series_named(selector.name) for name, _ in series.labels}
    if known and (missing := sorted({matcher.name for matcher in selector.matchers} - known)):
        noun = "labels" if len(missing) > 1 else "label"
        return f"its simulated series lack the {noun} {listed(missing)}"
    labels = {name for series in store.select(selector.matchers) for name, _ in series.labels}
    return "" if labels and all(matcher.name in labels for matcher in selector.matchers) else part


def exporters_with_metric(name: str) -> list[Exporter]:
    """Return the exporters that expose the metric *name*."""
    return [exporter for exporter in EXPORTERS if name in exporter.metrics]


def _exposes(target: ScrapeTarget, name: str) -> bool:
    return any(name in exporter.metrics for exporter in target.exporters)


def is_exposed(replica: PrometheusReplica, name: str) -> bool:
    """Return True if any target of *replica* exposes the metric *name*."""
    return any(_exposes(target, name) for target in replica.scraped.targets)


def _may_match(target: ScrapeTarget, selector: VectorSelector) -> bool:
    """Return True if the labels of *target* do not contradict *selector*."""
    labels = dict(target.labels)
    return all(
        matcher.matches(labels[matcher.name])
        for matcher in selector.matchers
        if matcher.name in labels and matcher.name != NAME
    )


def matching_targets(replica: PrometheusReplica, selector: VectorSelector) -> list[ScrapeTarget]:
    """Return the targets of *replica* whose series *selector* may match."""
    exposing = (
        target for target in replica.scraped.targets if selector.name == "up" or _exposes(target, selector.name)
    )
    return [target for target in exposing if _may_match(target, selector)]


def rule_assumptions(replica: PrometheusReplica, rule: PrometheusRule) -> Iterator[MetricAssumption]:
    """Yield the assumptions behind the metrics that *rule* reads."""
    for selector in scraped_selectors(replica, rule):
        exporters = (*target.exporters for target in matching_targets(replica, selector))
        for exporter in dict.fromkeys(exporters):
            is_provider = selector.name in exporter.metrics or selector.name in exporter.assumptions
            if is_provider and (reason := exporter.assumption(selector.name)):
                yield MetricAssumption(selector.name, reason)


def _lookup_glob(texts: Mapping[str, str], name: str) -> str:
    """Return the text of the first glob in *texts* that matches the metric *name*, or ""."""
    return next((text for pattern, text in texts.items() if fnmatchcase(name, pattern)), "")
