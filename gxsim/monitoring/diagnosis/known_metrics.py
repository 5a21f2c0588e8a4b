"""Determine whether gxsim simulates the metrics that a rule reads, and what their values assume."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from difflib import get_close_matches
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.model.prometheus.labels import NAME
from gxsim.model.prometheus.prometheus import Rule
from gxsim.monitoring.base.exporter import Exporter
from gxsim.monitoring.diagnosis.watch import Replica
from gxsim.monitoring.exporters.registry import EXPORTERS
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import (
    COMPARISONS,
    Binary,
    Call,
    Expression,
    Selector,
    children,
    parse,
    selectors,
    walk,
)
from gxsim.monitoring.scrape.scraped import Target
from gxsim.util.units import listed

OF_PROMETHEUS = ("up", "ALERTS", "ALERTS_FOR_STATE")  # Written by Prometheus itself.
OF_ANY_PROGRAM = ("http_", "process_")  # Prefixes that client libraries give to every application.
MISSPELT = 0.95  # The similarity at which two names differ by a letter or two.
# Wrong kube-state-metrics names in §8.1 of the report on the documented cluster, with the real names.
MISNAMED = {"kube_pvc_status_phase": "kube_persistentvolumeclaim_status_phase"}
# Every cluster has these metrics, but gxsim has them only if the input provides this data.
FROM_INPUT = {"node_filesystem_*": "the size of the nodes' disks", "kube_*_created": "when objects were created"}


class Assumption(NamedTuple):
    """What the simulated values of *metric* assume."""

    metric: str
    reason: str


def rules_behind(replica: Replica, rule: Rule) -> list[Rule]:
    """Return *rule* followed by the recording rules that it reads, directly or indirectly."""
    rules = [rule]
    for reader in rules:
        with suppress(QueryError):
            for selector in selectors(parse(reader.expr)):
                rules += (other for other in replica.recording_rules.get(selector.name, ()) if other not in rules)
    return rules


def expressions_of(replica: Replica, rule: Rule) -> Iterator[Expression]:
    """Yield the parsed expressions of *rule* and of the recording rules that it reads."""
    for dependency in rules_behind(replica, rule):
        with suppress(QueryError):
            yield parse(dependency.expr)


def scraped_selectors(replica: Replica, rule: Rule) -> list[Selector]:
    """Return the selectors of scraped metrics that *rule* reads, looking through recording rules."""
    all_selectors = (selector for expression in expressions_of(replica, rule) for selector in selectors(expression))
    return list(dict.fromkeys(selector for selector in all_selectors if selector.name not in replica.recording_rules))


def fires_for_absence(replica: Replica, rule: Rule) -> bool:
    """Return True if *rule* may fire only because series that gxsim does not simulate are absent."""

    def is_unknown(part: Expression) -> bool:
        return bool(why_unknown(replica, replace(rule, expr=str(part))))

    def reacts_to_absence(part: Expression) -> bool:
        if isinstance(part, Call):
            return part.function in ("absent", "absent_over_time", "scalar") and is_unknown(part)
        if isinstance(part, Binary) and part.operator == "unless":
            return is_unknown(part.right)
        is_default = isinstance(part, Binary) and part.operator == "or" and not _filters(part.right)
        return is_default and is_unknown(children(part)[0])

    return any(reacts_to_absence(part) for whole in expressions_of(replica, rule) for part in walk(whole))


def _filters(part: Expression) -> bool:
    """Return True if *part* is a comparison or an ``and``, and so a condition of its own."""
    return isinstance(part, Binary) and part.operator in (*COMPARISONS, "and")


def why_unknown(replica: Replica, rule: Rule) -> str:
    """Explain why gxsim cannot tell whether *rule* would fire, or return "" if it can."""
    if rule in replica.evaluated.unsupported:
        return replica.evaluated.unsupported[rule]
    return next(filter(None, (_why_unknown(replica, selector) for selector in scraped_selectors(replica, rule))), "")


def _why_unknown(replica: Replica, selector: Selector) -> str:
    """Explain why the series of *selector* are not fully simulated, or return "" if they are."""
    name, store = selector.name, replica.scraped.store
    if setting := _unfollowed(replica, selector):
        return f"not simulated: the targets discovered by {setting}"
    if name in OF_PROMETHEUS:
        return ""
    if not name:
        return "" if store.select(selector.matchers) else f"not simulated: the metrics of {selector}"
    targets = [target for target in replica.scraped.targets if _may_have(target, selector)]
    exporters = dict.fromkeys(exporter for target in targets for exporter in target.exporters)
    if cause := next(filter(None, (_by_pattern(exporter.not_simulated, name) for exporter in exporters)), ""):
        return f"not simulated: {cause} ({name})"
    if missing := _lacking_part(replica, selector):
        return f"not simulated: {selector}; {missing}"
    if store.select(selector.matchers):
        return ""
    if (missing := _by_pattern(FROM_INPUT, name)) and is_exposed(replica, name) and not store.named(name):
        return f"missing from the input: {missing} ({name})"
    if not exporters_of(name):
        return f"not simulated: the metric {name}{_if_misspelt(replica, name)}"
    if name.startswith(OF_ANY_PROGRAM) and (others := [target for target in targets if not _exposes(target, name)]):
        return f"not simulated: {name} of the job {dict(others[0].labels).get('job', others[0].job.job_name)}"
    return ""


def _unfollowed(replica: Replica, selector: Selector) -> str:
    """Return an unsupported discovery setting of a job that *selector* names, or "" if there is none."""
    jobs = (job for job in replica.scraped.prometheus.jobs if job.unfollowed)
    named = [matcher for matcher in selector.matchers if matcher.name == "job"]
    return next(
        (job.unfollowed for job in jobs if named and all(matcher.matches(job.job_name) for matcher in named)), ""
    )


def _if_misspelt(replica: Replica, name: str) -> str:
    """Return a clause that suggests a known metric with nearly the same *name*, or ""."""
    known = sorted({*replica.recording_rules, *(metric for exporter in EXPORTERS for metric in exporter.metrics)})
    near = [MISNAMED[name]] if name in MISNAMED else get_close_matches(name, known, n=1, cutoff=MISSPELT)
    return f"; if that is meant to be {near[0]}, the rule never fires" if near else ""


def _lacking_part(replica: Replica, selector: Selector) -> str:
    """Describe the limits of a partly simulated metric if *selector* asks for more, or return ""."""
    exporters = (exporter for target in targets_of(replica, selector) for exporter in target.exporters)
    if not (part := next(filter(None, (_by_pattern(exporter.in_part, selector.name) for exporter in exporters)), "")):
        return ""
    store = replica.scraped.store
    known = {name for series in store.named(selector.name) for name, _ in series.labels}
    if known and (missing := sorted({matcher.name for matcher in selector.matchers} - known)):
        noun = "labels" if len(missing) > 1 else "label"
        return f"its simulated series lack the {noun} {listed(missing)}"
    labels = {name for series in store.select(selector.matchers) for name, _ in series.labels}
    return "" if labels and all(matcher.name in labels for matcher in selector.matchers) else part


def exporters_of(name: str) -> list[Exporter]:
    """Return the exporters that expose the metric *name*."""
    return [exporter for exporter in EXPORTERS if name in exporter.metrics]


def _exposes(target: Target, name: str) -> bool:
    return any(name in exporter.metrics for exporter in target.exporters)


def is_exposed(replica: Replica, name: str) -> bool:
    """Return True if any target of *replica* exposes the metric *name*."""
    return any(_exposes(target, name) for target in replica.scraped.targets)


def _may_have(target: Target, selector: Selector) -> bool:
    """Return True if the labels of *target* do not contradict *selector*."""
    labels = dict(target.labels)
    return all(
        matcher.matches(labels[matcher.name])
        for matcher in selector.matchers
        if matcher.name in labels and matcher.name != NAME
    )


def targets_of(replica: Replica, selector: Selector) -> list[Target]:
    """Return the targets of *replica* whose series *selector* may match."""
    exposing = (
        target for target in replica.scraped.targets if selector.name == "up" or _exposes(target, selector.name)
    )
    return [target for target in exposing if _may_have(target, selector)]


def assumptions_of(replica: Replica, rule: Rule) -> Iterator[Assumption]:
    """Yield the assumptions behind the metrics that *rule* reads."""
    for selector in scraped_selectors(replica, rule):
        for exporter in dict.fromkeys(
            candidate for target in targets_of(replica, selector) for candidate in target.exporters
        ):
            is_provider = selector.name in exporter.metrics or selector.name in exporter.assumptions
            if is_provider and (reason := exporter.assumption(selector.name)):
                yield Assumption(selector.name, reason)


def _by_pattern(texts: Mapping[str, str], name: str) -> str:
    """Return the text of the first glob in *texts* that matches the metric *name*, or ""."""
    return next((text for pattern, text in texts.items() if fnmatchcase(name, pattern)), "")
