"""Apply the ``monitoring`` and ``alerts`` sections of a Model where the cluster's configuration is silent."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.prometheus.alertmanager import Routing
from gxsim.model.prometheus.prometheus import PrometheusRule, RuleGroup, ScrapeConfig
from gxsim.model.spec.model import Model, Monitoring
from gxsim.monitoring.config.alertmanager_configuration import routing_from_mapping
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.prometheus_servers import PrometheusServer
from gxsim.monitoring.config.rule_files import read_expression
from gxsim.util.units import listed

_PROMETHEUS_FIELDS = ("scrapeInterval", "evaluationInterval", "jobs")
_ALERTMANAGER_FIELDS = ("routes", "groupBy", "groupWait", "groupInterval", "repeatInterval")


@dataclass(frozen=True, slots=True)
class ModelMonitoring:
    """A *model* together with its raw *spec*, which shows which fields are set."""

    model: Model
    spec: ConfigNode

    @classmethod
    def from_case(cls, case: Case) -> ModelMonitoring:
        """Read the Model of *case*."""
        document = next(
            (candidate for candidate in case.own_documents if candidate.kind == "Model"), Document(None, "Model")
        )
        return cls(case.model, ConfigNode.root(document)["spec"])

    @property
    def monitoring(self) -> Monitoring:
        return self.model.monitoring or Monitoring()

    def evaluation_interval_s(self, default_s: float) -> float:
        """Return the rule evaluation interval from the Model, or *default_s* if it sets none."""
        return self.monitoring.evaluation_interval_s if self.spec["monitoring"]["evaluationInterval"] else default_s

    def with_interval(self, job: ScrapeConfig) -> ScrapeConfig:
        """Apply the Model's scrape interval to the assumed *job*."""
        common_s = self.monitoring.scrape_interval_s if self.spec["monitoring"]["scrapeInterval"] else job.interval_s
        interval_s = next(
            (configured.interval_s for configured in self.monitoring.jobs if configured.job == job.job_name), common_s
        )
        return replace(job, interval_s=interval_s, timeout_s=min(job.timeout_s, interval_s))

    def groups(self, present: Sequence[RuleGroup], notes: list[Note]) -> list[RuleGroup]:
        """Return the Model's alerts as a rule group, except those named like an alert in the *present* groups.

        A skipped alert that differs from its namesake gets a note in *notes*. Raise ScenarioError for invalid PromQL.
        """
        known = [rule for group in present for rule in group.rules if rule.is_alert]
        rules = []
        for rule in self._rules():
            namesakes = [other for other in known if other.name == rule.name]
            if not namesakes:
                rules.append(rule)
            elif all(_comparison_key(other) != _comparison_key(rule) for other in namesakes):
                reason = f"the rule of this name at {namesakes[0].source} differs and takes precedence"
                subject = f"alert {rule.name} of the Model"
                notes.append(Note(category=NO_EFFECT, subject=subject, reason=reason, source=rule.source, first=True))
        return [RuleGroup(name=self.model.name, rules=tuple(rules), source=self.spec["alerts"].source)] if rules else []

    def routing(self) -> Routing | None:
        """Build a Routing from the Model's routes, where the first match wins. Return None if it has no routes."""
        monitoring = self.monitoring
        if not monitoring.routes:
            return None
        waits_s = monitoring.group_wait_s, monitoring.group_interval_s, monitoring.repeat_interval_s
        names = dict.fromkeys(("null", *(route.receiver for route in monitoring.routes)))
        receivers = [{"name": name, "webhook_configs": [] if name == "null" else [{}]} for name in names]
        route = {
            "receiver": "null",
            "group_by": list(monitoring.group_by),
            "routes": [
                {"receiver": model_route.receiver, "match": dict(model_route.labels)}
                for model_route in monitoring.routes
            ],
            **{
                name: f"{round(wait_s * 1000)}ms"
                for name, wait_s in zip(("group_wait", "group_interval", "repeat_interval"), waits_s, strict=True)
            },
        }
        return routing_from_mapping({"route": route, "receivers": receivers}, self.spec["monitoring"]["routes"].source)

    def unused_field_notes(self, servers: Sequence[PrometheusServer], *, is_routed: bool) -> Iterator[Note]:
        """Yield a note on the Model's monitoring fields that have no effect on *servers*.

        *is_routed* says whether any server uses the Model's routes.
        """
        part = self.spec["monitoring"]
        unused = [*(_PROMETHEUS_FIELDS if all(server.is_configured for server in servers) else ())]
        unused += () if is_routed else _ALERTMANAGER_FIELDS
        if names := [name for name in unused if part[name]]:
            reason = "the configuration of Prometheus and Alertmanager in the input takes precedence"
            if not self.monitoring.routes and not set(names) & set(_PROMETHEUS_FIELDS):
                reason = "the Model has no routes"
            subject = f"{listed(names, len(names))} of the Model's monitoring"
            yield Note(category=NO_EFFECT, subject=subject, reason=reason, source=part.source)

    def _rules(self) -> Iterator[PrometheusRule]:
        for index, alert in enumerate(self.model.alerts):
            part = ConfigNode(self.spec.document, alert.expr, ("spec", "alerts", index, "expr"))
            source = self.spec.document.at(part.path[:-1])
            yield PrometheusRule(
                name=alert.alert, expr=read_expression(part), for_s=alert.for_s, labels=alert.labels, source=source
            )


def _comparison_key(rule: PrometheusRule) -> tuple[object, ...]:
    """Return a key under which rules compare equal if their expression, ``for`` and labels are the same."""
    return rule.expr.split(), rule.for_s, dict(rule.labels)
