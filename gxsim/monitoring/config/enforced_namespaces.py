"""Apply ``enforcedNamespaceLabel``, which confines each monitor and rule to its own namespace.

Sources: pkg/namespacelabeler in prometheus-operator, and PromQLEnforcer in prom-label-proxy.
"""

from contextlib import suppress
from dataclasses import replace

from gxsim.loader.files.documents import Document
from gxsim.model.prometheus.labels import Matcher
from gxsim.model.prometheus.prometheus import PrometheusRule, RuleGroup, ScrapeConfig
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.monitoring_objects import resource_key
from gxsim.monitoring.config.relabelings import set_label
from gxsim.monitoring.promql.series import NotSupported
from gxsim.monitoring.promql.syntax import VectorSelector, map_selectors, parse


def enforce_on_job(job: ScrapeConfig, monitor: Document, prometheus: ConfigNode) -> ScrapeConfig:
    """Add the enforced namespace label of the Prometheus spec *prometheus* to a *job* of *monitor*."""
    if not (matcher := _namespace_matcher(monitor, prometheus)):
        return job
    last = set_label(matcher.name, matcher.value)
    return replace(job, relabelings=(*job.relabelings, last), metric_relabelings=(*job.metric_relabelings, last))


def enforce_on_group(group: RuleGroup, rules: Document, prometheus: ConfigNode) -> RuleGroup:
    """Add the enforced namespace label to the selectors and labels of a *group* from the PrometheusRule *rules*."""
    matcher = _namespace_matcher(rules, prometheus)
    return replace(group, rules=tuple(_enforce_on_rule(rule, matcher) for rule in group.rules)) if matcher else group


def _enforce_on_rule(rule: PrometheusRule, namespace_matcher: Matcher) -> PrometheusRule:
    """Return *rule* with the namespace label forced onto all its selectors and its own labels."""

    def enforce(selector: VectorSelector) -> VectorSelector:
        others = (matcher for matcher in selector.matchers if matcher.name != namespace_matcher.name)
        return replace(selector, matchers=(*others, namespace_matcher))

    with suppress(NotSupported):  # Such a rule is never evaluated.
        rule = replace(rule, expr=str(map_selectors(parse(rule.expr), enforce)))
    return replace(rule, labels={**rule.labels, namespace_matcher.name: namespace_matcher.value})


def _namespace_matcher(document: Document, prometheus: ConfigNode) -> Matcher | None:
    """Return the namespace matcher to enforce on *document*, or None if there is none or the object is excluded."""
    if not (label := prometheus["enforcedNamespaceLabel"].text()):
        return None
    kind, namespace, name = resource_key(document)
    excluded = [
        (entry["resource"].text(), entry["namespace"].text(), entry["name"].text() or name)
        for entry in prometheus["excludedFromEnforcement"].entries()
    ]
    excluded += (
        ("prometheusrules", entry["ruleNamespace"].text(), entry["ruleName"].text())
        for entry in prometheus["prometheusRulesExcludedFromEnforce"].entries()
    )
    return None if (f"{kind.lower()}s", namespace, name) in excluded else Matcher(label, "=", namespace)
