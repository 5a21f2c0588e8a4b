"""Monitoring that does nothing: monitors and rules that are not selected or select nothing, and alerts on no object."""

import re
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from itertools import takewhile
from typing import NamedTuple

from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.label_index import Labelled, Member, Spellings
from gxsim.analysis.review.check_rules.selections import (
    BLIND,
    LEFTOVER,
    Miss,
    Selections,
    Verdict,
    Verdicts,
    missed_port,
)
from gxsim.analysis.review.findings import ALERT, Finding
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import UNKNOWN, Note
from gxsim.model.prometheus.alert_rules import Rule
from gxsim.model.prometheus.labels import Matcher
from gxsim.model.prometheus.prometheus import IdleObject, MonitorSelection, Prometheus
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.config.operator_selection import labels_in
from gxsim.monitoring.config.rule_files import PROMETHEUS_RULE
from gxsim.monitoring.config.stock_jobs import job_labels, jobs_named_in
from gxsim.monitoring.diagnosis.not_firing import missed_parts
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import Binary, Call, Expression, Selector, children, parse, selectors

OF_KUBERNETES = ("kube_", "container_", "kubelet_")  # beginnings of metrics whose labels name objects
KINDS = {  # by the labels that name them
    "deployment": "Deployment",
    "statefulset": "StatefulSet",
    "daemonset": "DaemonSet",
    "cronjob": "CronJob",
    "horizontalpodautoscaler": "HorizontalPodAutoscaler",
    "poddisruptionbudget": "PodDisruptionBudget",
    "persistentvolumeclaim": "PersistentVolumeClaim",
    "pod": "Pod",
    "container": "Pod",
}
# How the names of pods end that do not exist yet.
POD_ENDS = {"Deployment": "-5d8f7c9b6d-x2x4z", "StatefulSet": "-0", "CronJob": "-29000000-x2x4z", "Pod": ""}
_LITERAL = re.compile(r"[\w-]*(?![*?{])")


def monitoring_verdicts(selections: Selections) -> Verdicts:
    """The findings on monitors and alerting rules."""
    try:
        setup = monitoring_setup(selections.inspection.case)
    except ScenarioError as error:
        yield Note(category=UNKNOWN, subject="selectors of monitors and alerts", reason=str(error))
        return
    documents = selections.inspection.documents
    services = Labelled(Member(key, labels_in(one)) for key, one in documents.items() if key[0] == "Service")
    has_ruler = any(key[0] == "ThanosRuler" for key in documents)  # which loads rules, too
    yield from (_of_object(selections, one) for one in setup.idle if not (has_ruler and one.key[0] == PROMETHEUS_RULE))
    for monitor in setup.monitors:
        is_of_pods = monitor.key[0] == "PodMonitor"
        yield from (
            _of_pod_monitor(selections, monitor) if is_of_pods else _of_service_monitor(selections, monitor, services)
        )
    names = _Names(selections)
    for prometheus in setup.prometheuses:
        yield from _of_rules(names, prometheus)


def _at(selections: Selections, finding: Finding, source: str) -> Finding:
    file, line = selections.inspection.locate_source(source)
    return replace(finding, file=file, line=line)


# ---- monitors -------------------------------------------------------------------------------------------------------


def _of_object(selections: Selections, idle: IdleObject) -> Finding:
    finding = selections.finding(Place(idle.key), f"the {idle.key[0]} {idle.effect}", f": {idle.reason}", BLIND)
    return _at(selections, finding, idle.source)


def _of_service_monitor(selections: Selections, monitor: MonitorSelection, services: Labelled) -> Verdicts:
    place, namespaces = Place(monitor.key, ("spec", "selector")), monitor.namespaces or None
    if any(services.matching(monitor.selector, namespaces)):
        return
    near, what = services.nearest(monitor.selector, namespaces), "ServiceMonitor selects no Service"
    is_typo = bool(near and near.is_typo)
    doubt = "" if is_typo else selections.why_more(monitor.key[1], namespaces, "Services")
    if not is_typo and any(selections.cluster.lacks("Service", one) for one in namespaces or [""]):
        doubt = "the snapshot lacks the Services"
    if doubt:
        yield selections.unknown(place, "no Service in the input matches", doubt)
    else:
        details = f" ({Miss(monitor.selector, near)}): it has no targets"
        yield selections.finding(place, what, details, BLIND if is_typo else LEFTOVER)


def _of_pod_monitor(selections: Selections, monitor: MonitorSelection) -> Verdicts:
    key, namespaces = monitor.key, monitor.namespaces or None
    if miss := selections.missed(key, monitor.selector, namespaces, selections.pods.named(key)):
        weight = BLIND if miss.is_mistake else LEFTOVER
        yield selections.idle(Place(key, ("spec", "selector")), "PodMonitor", miss, "it has no targets", weight)
        return
    members = [*selections.pods.selected(monitor.selector, namespaces)]
    for index, name in enumerate(monitor.ports):
        if name and (missed := missed_port(members, name, "")):
            place = Place(key, ("spec", "podMetricsEndpoints", index, "port"))
            what = f"PodMonitor port {name} matches no container port"
            if doubt := selections.why_more_ports(members):
                yield selections.unknown(place, what, doubt)
            else:
                yield selections.finding(place, what, f" ({missed}): that endpoint has no targets", BLIND)


# ---- alerting rules -------------------------------------------------------------------------------------------------


class Unmatched(NamedTuple):
    """No *noun* has *matcher*, which misspells *near*, if any; *doubt* says why the cluster may have one."""

    matcher: Matcher
    noun: str
    near: str
    doubt: str


class _Values:
    """The *values* that a label has."""

    def __init__(self, values: Iterable[str] = ()):
        self._values = sorted(set(values))

    def has(self, matcher: Matcher) -> bool:
        """Whether *matcher* passes one; only those are tried that begin as it does."""
        start = _beginning(matcher)
        later = (self._values[at] for at in range(bisect_left(self._values, start), len(self._values)))
        return any(map(matcher.matches, takewhile(lambda value: value.startswith(start), later)))

    def misspelt(self, matcher: Matcher) -> str:
        """The value that *matcher* misspells; empty without one."""
        return next(iter(self._spellings.like(_beginning(matcher).rstrip("-"))), "")

    @cached_property
    def _spellings(self) -> Spellings:
        return Spellings(self._values)


def _beginning(matcher: Matcher) -> str:
    """How all values begin that *matcher* passes."""
    if matcher.operator == "=":
        return matcher.value
    literal = None if "|" in matcher.value else _LITERAL.match(matcher.value)
    return literal.group() if literal else ""


class _Names:
    """What the labels of series can name in the cluster of *selections*."""

    def __init__(self, selections: Selections):
        self.selections = selections
        self.namespaces = _Values(selections.cluster.namespaces)

    def of(self, label: str, namespace: str) -> _Values:
        """The values of *label* in *namespace*, or without one in all."""
        return self._by_label.get((label, namespace)) or _Values()

    @cached_property
    def _by_label(self) -> Mapping[tuple[str, str], _Values]:
        names = defaultdict[tuple[str, str], list[str]](list)
        for label, namespace, name in self._all():
            names[label, namespace].append(name)
            names[label, ""].append(name)
        return {key: _Values(own) for key, own in names.items()}

    def _all(self) -> Iterator[tuple[str, str, str]]:
        inspection, pods = self.selections.inspection, self.selections.pods
        yield from ((kind.lower(), namespace, name) for kind, namespace, name in (*inspection.documents, *pods.first))
        yield from (
            ("persistentvolumeclaim", one.namespace, one.name) for one in inspection.state.storage.claims.values()
        )
        for (kind, namespace, name), _, template in pods.members:
            yield "workload", namespace, name
            if template is None:
                yield from (
                    ("pod", namespace, f"{kind.lower()}-{name}-0"),
                    ("statefulset", namespace, f"{kind.lower()}-{name}"),
                )
                yield from (("container", namespace, one) for one in (kind.lower(), "config-reloader"))
            else:
                yield "pod", namespace, name + POD_ENDS.get(kind, "-x2x4z")
                yield from (
                    ("container", namespace, one.name) for one in (*template.containers, *template.init_containers)
                )
        yield from (("pod", key[1], name) for key, names in pods.pods.items() for name in names)


def _jobs(selections: Selections, prometheus: Prometheus) -> _Values | None:
    """All values that the label ``job`` may have; None where they are not known."""
    copies = []
    for job in prometheus.jobs:
        if job.unfollowed or (job.honor_labels and re.search("federate|push", job.metrics_path + job.job_name)):
            return None
        own = (*job.relabelings, *job.metric_relabelings)
        is_known = job.job_name.startswith("serviceMonitor/")
        for one in (one for one in own if one.target_label == "job" and one.source_labels):
            if one.replacement not in ("$1", "${1}") or one.source_labels[1:] or one.regex not in ("(.*)", "(.+)"):
                return None
            copies += [one] * (not (is_known and "_service_" in one.source_labels[0]))
    if not prometheus.has_all_jobs:
        return None
    return _Values((*job_labels(prometheus.jobs), *prometheus.service_jobs, *(_metadata(selections) if copies else ())))


def _metadata(selections: Selections) -> Iterator[str]:
    """What relabeling may copy into a label: names of objects and containers, values of labels and annotations."""
    for key, document in selections.inspection.documents.items():
        yield from key[1:]
        if key[0] == "Service":
            yield from labels_in(document).values()
            yield from map(str, (document.value["metadata"].get("annotations") or {}).values())
    for _, labels, template in selections.pods.members:
        yield from labels.values()
        yield from (*template.annotations.values(), *(one.name for one in template.containers)) if template else ()


def _of_rules(names: _Names, prometheus: Prometheus) -> Verdicts:
    rules = [rule for group in prometheus.groups for rule in group.rules]
    recorded = {"ALERTS", *(rule.name for rule in rules if not rule.is_alert)}
    jobs = _jobs(names.selections, prometheus)
    if jobs is None and any(jobs_named_in(prometheus.groups)):
        reason = f"the input does not show all job labels of Prometheus {prometheus.name}"
        yield Note(category=UNKNOWN, subject="jobs in alerting rules", reason=reason)
    for group, rule in ((own, one) for own in prometheus.groups for one in own.rules if one.is_alert):
        with suppress(QueryError):
            whole, seen = parse(rule.expr), set[Matcher]()
            for selector in (one for one in selectors(whole) if one.name not in recorded):
                for miss in (one for one in _unmatched(names, jobs, selector) if one.matcher not in seen):
                    seen.add(miss.matcher)
                    yield _on_alert(
                        names.selections, rule, miss, effect=_effect(whole, selector), namespace=group.namespace
                    )


def _unmatched(names: _Names, jobs: _Values | None, selector: Selector) -> Iterator[Unmatched]:
    """The matchers of *selector* that name nothing."""
    selections = names.selections
    if any(one.name == "cluster" for one in selector.matchers):  # it may be about another
        return
    naming = [one for one in selector.matchers if one.operator in ("=", "=~") and not one.matches("")]
    naming = [one for one in naming if "{{" not in one.value and "${" not in one.value]
    is_of_objects = selector.name.startswith(OF_KUBERNETES)
    for matcher in (one for one in naming if one.name == "job" and jobs and not jobs.has(one)):
        yield Unmatched(matcher, "job", jobs.misspelt(matcher) if jobs else "", "")
    for matcher in (one for one in naming if one.name == "namespace" and not names.namespaces.has(one)):
        near = names.namespaces.misspelt(matcher)
        is_known = near or (selections.has_all_namespaces and (is_of_objects or selector.name == "up"))
        yield Unmatched(matcher, "namespace", near, "" if is_known else "the input may lack it")
        return
    namespace = next((one.value for one in naming if one[:2] == ("namespace", "=")), "")
    for matcher in (one for one in naming if is_of_objects and one.name in KINDS and one.value != "POD"):
        if not (values := names.of(matcher.name, namespace)).has(matcher):
            near = (names.of("workload", namespace) if matcher.name == "pod" else values).misspelt(matcher)
            doubt = "" if near else selections.why_more(namespace, [namespace] if namespace else None, "objects")
            if selections.cluster.lacks(KINDS[matcher.name], namespace):
                doubt = "the snapshot lacks that kind"
            elif matcher.name == "container" and not near and not selections.shows_all([namespace]):
                doubt = "a webhook may add it"
            yield Unmatched(matcher, matcher.name if KINDS[matcher.name] == "Pod" else KINDS[matcher.name], near, doubt)


def _effect(whole: Expression, selector: Selector) -> str:
    """What follows for an alert with the expression *whole* if *selector* gives nothing."""
    if _needs(whole, selector):
        return "it never fires"
    if any(selector in selectors(part) for part in missed_parts(whole)):
        return "it always treats these series as absent"
    return "that part of the expression never matches"


def _needs(part: Expression, selector: Selector) -> bool:
    """Whether *part* gives nothing without series of *selector*."""
    if isinstance(part, Call) and part.function in ("absent", "absent_over_time", "scalar", "vector"):
        return False
    if isinstance(part, Binary) and part.operator in ("or", "unless"):
        return _needs(part.left, selector) and (part.operator == "unless" or _needs(part.right, selector))
    return part == selector or any(_needs(child, selector) for child in children(part))


def _on_alert(selections: Selections, rule: Rule, miss: Unmatched, *, effect: str, namespace: str) -> Verdict:
    matcher, noun, near, doubt = miss
    if doubt:
        reason = f"no {noun} in the input has {matcher}; {doubt}"
        return Note(category=UNKNOWN, subject=f"selector of alert {rule.name}", reason=reason, source=rule.source)
    details = f" ({matcher}; did you mean {near}?): {effect}" if near else f" ({matcher}): {effect}"
    place, weight = Place(("Alert", namespace, rule.name)), BLIND if near else LEFTOVER
    finding = selections.finding(place, f"alert matches no {noun}", details, weight, rule=ALERT)
    return _at(selections, replace(finding, cause=None), rule.source)
