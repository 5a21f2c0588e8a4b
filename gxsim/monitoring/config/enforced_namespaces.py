"""Apply ``enforcedNamespaceLabel``, which confines each monitor and rule to its own namespace.

Sources: pkg/namespacelabeler in prometheus-operator, and PromQLEnforcer in prom-label-proxy.
"""

from contextlib import suppress
from dataclasses import replace

from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.loader.files.documents import Document
from gxsim.model.prometheus.labels import Matcher
from gxsim.model.prometheus.prometheus import Rule, RuleGroup, ScrapeConfig
from gxsim.monitoring.config.parts import Part
from gxsim.monitoring.config.relabelings import set_label
from gxsim.monitoring.promql.series import NotSupported
from gxsim.monitoring.promql.syntax import Selector, parse, with_selectors


def enforced_job(job: ScrapeConfig, monitor: Document, prometheus: Part) -> ScrapeConfig:
    """Add the enforced namespace label of the Prometheus spec *prometheus* to a *job* of *monitor*."""
    if not (matcher := _enforced(monitor, prometheus)):
        return job
    last = set_label(matcher.name, matcher.value)
    return replace(job, relabelings=(*job.relabelings, last), metric_relabelings=(*job.metric_relabelings, last))


def enforced_group(group: RuleGroup, rules: Document, prometheus: Part) -> RuleGroup:
    """Add the enforced namespace label to the selectors and labels of a *group* from the PrometheusRule *rules*."""
    matcher = _enforced(rules, prometheus)
    return replace(group, rules=tuple(_enforced_rule(rule, matcher) for rule in group.rules)) if matcher else group


def _enforced_rule(rule: Rule, namespace_matcher: Matcher) -> Rule:
    def enforce(selector: Selector) -> Selector:
        return replace(
            selector,
            matchers=(
                *(matcher for matcher in selector.matchers if matcher.name != namespace_matcher.name),
                namespace_matcher,
            ),
        )

    with suppress(NotSupported):  # Such a rule is never evaluated.
        rule = replace(rule, expr=str(with_selectors(parse(rule.expr), enforce)))
    return replace(rule, labels={**rule.labels, namespace_matcher.name: namespace_matcher.value})


def _enforced(document: Document, prometheus: Part) -> Matcher | None:
    """Return the namespace matcher to enforce on *document*, or None if there is none or the object is excluded."""
    if not (label := prometheus["enforcedNamespaceLabel"].text()):
        return None
    resource, namespace, name = f"{document.kind.lower()}s", namespace_of(document.value), name_of(document.value)
    excluded = [
        (entry["resource"].text(), entry["namespace"].text(), entry["name"].text() or name)
        for entry in prometheus["excludedFromEnforcement"].entries()
    ]
    excluded += (
        ("prometheusrules", entry["ruleNamespace"].text(), entry["ruleName"].text())
        for entry in prometheus["prometheusRulesExcludedFromEnforce"].entries()
    )
    return None if (resource, namespace, name) in excluded else Matcher(label, "=", namespace)
