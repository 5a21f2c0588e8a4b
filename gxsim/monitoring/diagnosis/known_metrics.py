"""What gxsim knows of the metrics that a rule reads, and what their values rest on."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from difflib import get_close_matches
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.model.prometheus.alert_rules import Rule
from gxsim.model.prometheus.labels import NAME
from gxsim.monitoring.base.exporter import Exporter
from gxsim.monitoring.diagnosis.watch import Replica
from gxsim.monitoring.exporters.registry import EXPORTERS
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
from gxsim.monitoring.promql.vectors import QueryError
from gxsim.monitoring.scrape.scraped import Target
from gxsim.util.units import listed

OF_PROMETHEUS = ("up", "ALERTS", "ALERTS_FOR_STATE")  # it writes these itself
OF_ANY_PROGRAM = ("http_", "process_")  # beginnings of the names that client libraries give to every application
MISSPELT = 0.95  # likeness from which two names differ by a letter or two
# Names in §8.1 of the report on the documented cluster that kube-state-metrics does not have, with those that it has
MISNAMED = {"kube_pvc_status_phase": "kube_persistentvolumeclaim_status_phase"}
# Every cluster has these metrics; gxsim has them only where the input gives this
FROM_INPUT = {"node_filesystem_*": "the size of the nodes' disks", "kube_*_created": "when objects were created"}


class Assumption(NamedTuple):
    """What the values of a *metric* rest on."""

    metric: str
    reason: str


def rules_behind(replica: Replica, rule: Rule) -> list[Rule]:
    """*rule*, then the recording rules that it reads."""
    rules = [rule]
    for one in rules:
        with suppress(QueryError):
            for selector in selectors(parse(one.expr)):
                rules += (other for other in replica.recording_rules.get(selector.name, ()) if other not in rules)
    return rules


def expressions_of(replica: Replica, rule: Rule) -> Iterator[Expression]:
    """The expression of *rule*, then those of the recording rules that it reads."""
    for one in rules_behind(replica, rule):
        with suppress(QueryError):
            yield parse(one.expr)


def scraped_selectors(replica: Replica, rule: Rule) -> list[Selector]:
    """The selectors of *rule*, with those of the recording rules that it reads in place of theirs."""
    every = (selector for expression in expressions_of(replica, rule) for selector in selectors(expression))
    return list(dict.fromkeys(selector for selector in every if selector.name not in replica.recording_rules))


def fires_for_absence(replica: Replica, rule: Rule) -> bool:
    """Whether *rule* may fire only because series are missing that are not simulated."""

    def is_unknown(part: Expression) -> bool:
        return bool(why_unknown(replica, replace(rule, expr=str(part))))

    def stands_in(part: Expression) -> bool:
        if isinstance(part, Call):
            return part.function in ("absent", "absent_over_time", "scalar") and is_unknown(part)
        if isinstance(part, Binary) and part.operator == "unless":
            return is_unknown(part.right)
        is_default = isinstance(part, Binary) and part.operator == "or" and not _filters(part.right)
        return is_default and is_unknown(children(part)[0])

    return any(stands_in(part) for whole in expressions_of(replica, rule) for part in walk(whole))


def _filters(part: Expression) -> bool:
    """Whether *part* is a condition of its own."""
    return isinstance(part, Binary) and part.operator in (*COMPARISONS, "and")


def why_unknown(replica: Replica, rule: Rule) -> str:
    """Why gxsim cannot tell whether *rule* would fire; empty where it can."""
    if rule in replica.evaluated.unsupported:
        return replica.evaluated.unsupported[rule]
    return next(filter(None, (_why_unknown(replica, one) for one in scraped_selectors(replica, rule))), "")


def _why_unknown(replica: Replica, selector: Selector) -> str:
    name, store = selector.name, replica.scraped.store
    if setting := _unfollowed(replica, selector):
        return f"not simulated: the targets by {setting}"
    if name in OF_PROMETHEUS:
        return ""
    if not name:
        return "" if store.select(selector.matchers) else f"not simulated: the metrics of {selector}"
    targets = [target for target in replica.scraped.targets if _may_have(target, selector)]
    exporters = dict.fromkeys(one for target in targets for one in target.exporters)
    if cause := next(filter(None, (_by_pattern(one.not_simulated, name) for one in exporters)), ""):
        return f"not simulated: {cause} ({name})"
    if lacking := _lacking_part(replica, selector):
        return f"not simulated: {selector}; {lacking}"
    if store.select(selector.matchers):
        return ""
    if (lacking := _by_pattern(FROM_INPUT, name)) and is_exposed(replica, name) and not store.named(name):
        return f"missing from the input: {lacking} ({name})"
    if not exporters_of(name):
        return f"not simulated: the metric {name}{_if_misspelt(replica, name)}"
    if name.startswith(OF_ANY_PROGRAM) and (others := [one for one in targets if not _exposes(one, name)]):
        return f"not simulated: {name} of the job {dict(others[0].labels).get('job', others[0].job.job_name)}"
    return ""


def _unfollowed(replica: Replica, selector: Selector) -> str:
    """A setting by which a job that *selector* names has targets that gxsim does not know."""
    jobs = (job for job in replica.scraped.prometheus.jobs if job.unfollowed)
    named = [matcher for matcher in selector.matchers if matcher.name == "job"]
    return next((job.unfollowed for job in jobs if named and all(one.matches(job.job_name) for one in named)), "")


def _if_misspelt(replica: Replica, name: str) -> str:
    """A clause with the known metric whose name is nearly *name*; empty where there is none."""
    known = sorted({*replica.recording_rules, *(metric for one in EXPORTERS for metric in one.metrics)})
    near = [MISNAMED[name]] if name in MISNAMED else get_close_matches(name, known, n=1, cutoff=MISSPELT)
    return f"; if that is meant to be {near[0]}, the rule never fires" if near else ""


def _lacking_part(replica: Replica, selector: Selector) -> str:
    """What there is of a metric that is simulated in part, if *selector* asks for other series or labels."""
    exporters = (one for target in targets_of(replica, selector) for one in target.exporters)
    if not (part := next(filter(None, (_by_pattern(one.in_part, selector.name) for one in exporters)), "")):
        return ""
    store = replica.scraped.store
    known = {name for series in store.named(selector.name) for name, _ in series.labels}
    if known and (lacking := sorted({matcher.name for matcher in selector.matchers} - known)):
        return f"its simulated series lack the label{'s' * (len(lacking) > 1)} {listed(lacking)}"
    labels = {name for series in store.select(selector.matchers) for name, _ in series.labels}
    return "" if labels and all(matcher.name in labels for matcher in selector.matchers) else part


def exporters_of(name: str) -> list[Exporter]:
    """The exporters that have the metric *name*."""
    return [exporter for exporter in EXPORTERS if name in exporter.metrics]


def _exposes(target: Target, name: str) -> bool:
    return any(name in exporter.metrics for exporter in target.exporters)


def is_exposed(replica: Replica, name: str) -> bool:
    """Whether some target of *replica* has the metric *name*."""
    return any(_exposes(target, name) for target in replica.scraped.targets)


def _may_have(target: Target, selector: Selector) -> bool:
    """Whether the labels of *target* allow series that *selector* selects."""
    labels = dict(target.labels)
    return all(one.matches(labels[one.name]) for one in selector.matchers if one.name in labels and one.name != NAME)


def targets_of(replica: Replica, selector: Selector) -> list[Target]:
    """The targets whose series *selector* may select."""
    own = (one for one in replica.scraped.targets if selector.name == "up" or _exposes(one, selector.name))
    return [target for target in own if _may_have(target, selector)]


def assumptions_of(replica: Replica, rule: Rule) -> Iterator[Assumption]:
    """What the series that *rule* reads rest on."""
    for selector in scraped_selectors(replica, rule):
        for exporter in dict.fromkeys(one for target in targets_of(replica, selector) for one in target.exporters):
            is_own = selector.name in exporter.metrics or selector.name in exporter.assumptions
            if is_own and (reason := exporter.assumption(selector.name)):
                yield Assumption(selector.name, reason)


def _by_pattern(texts: Mapping[str, str], name: str) -> str:
    return next((text for pattern, text in texts.items() if fnmatchcase(name, pattern)), "")
