"""Run the whole monitoring stack over a run: scrape it, evaluate the rules and deliver the alerts."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from gxsim.model.prometheus.labels import Labels
from gxsim.model.prometheus.prometheus import MonitoringSetup, Prometheus, PrometheusRule, RuleGroup
from gxsim.monitoring.alertmanager.notifications import Delivery, deliveries, find_missed_receivers, sent_labels
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.promql.engine import PromQLEngine
from gxsim.monitoring.rules.alert_states import Activation, RuleEvaluation
from gxsim.monitoring.rules.manager import evaluate_run
from gxsim.monitoring.scrape.scraped import ScrapedReplica
from gxsim.monitoring.scraper import scrape_run
from gxsim.util.grouping import group_by


class Firing(NamedTuple):
    """An alert that fires on at least one replica. Times are seconds of the run.

    *rule* is an index into ``alerting_rules``. *ended_s* is infinite if it still fires at the end. *is_cut_off* means
    that it was forgotten, as when its Prometheus stops, instead of being resolved.
    """

    rule: int
    labels: Labels
    value: float
    pending_s: float
    firing_s: float
    ended_s: float
    is_cut_off: bool = False
    deliveries: tuple[Delivery, ...] = ()


def alerting_rules(setup: MonitoringSetup) -> list[PrometheusRule]:
    """Return the distinct alerting rules of *setup*, in order."""
    groups = (group for prometheus in setup.prometheuses for group in prometheus.groups)
    return list(dict.fromkeys(rule for group in groups for rule in group.rules if rule.is_alert))


class PrometheusReplica:
    """One Prometheus replica in *run*, with its scraped *series* and its evaluated rules."""

    def __init__(self, run: MonitoredRun, series: ScrapedReplica):
        self.run, self.scraped, prometheus = run, series, series.prometheus
        self.evaluated = evaluate_run(run, series)
        self.groups = {rule: group for group in prometheus.groups for rule in group.rules}
        self.engine = PromQLEngine(
            series.store,
            version=prometheus.version,
            lookback_ms=round(prometheus.lookback_s * 1000),
            subquery_step_ms=round(prometheus.evaluation_interval_s * 1000),
        )

    @cached_property
    def recording_rules(self) -> Mapping[str, Sequence[PrometheusRule]]:
        """The recording rules, by the name of the metric that they write."""
        return group_by((rule for rule in self.groups if not rule.is_alert), lambda rule: rule.name)

    @cached_property
    def activations(self) -> Mapping[PrometheusRule, Sequence[Activation]]:
        """The activations of each rule that has any."""
        return group_by(self.evaluated.activations, lambda activation: activation.rule)

    def interval_s(self, rule: PrometheusRule) -> float:
        """Return the evaluation interval of *rule*."""
        return self.groups[rule].interval_s or self.scraped.prometheus.evaluation_interval_s

    def evaluate_substitutes(self, substitutes: Mapping[PrometheusRule, PrometheusRule]) -> RuleEvaluation:
        """Evaluate replacement rules on this replica's series.

        *substitutes* maps each original rule to its replacement, which runs with the settings of the original's group.
        """
        in_groups = ((self.groups[rule], substitute) for rule, substitute in substitutes.items() if rule in self.groups)
        groups: tuple[RuleGroup, ...] = tuple(replace(group, rules=(substitute,)) for group, substitute in in_groups)
        return evaluate_run(self.run, replace(self.scraped, prometheus=replace(self.scraped.prometheus, groups=groups)))


class MonitoringObservation:
    """What the monitoring *setup* observes during *run*."""

    def __init__(self, run: MonitoredRun, setup: MonitoringSetup):
        self.run, self.setup, self.rules = run, setup, alerting_rules(setup)
        self._prometheuses = [
            [PrometheusReplica(run, series) for series in scrape_run(run, prometheus)]
            for prometheus in setup.prometheuses
        ]
        self.replicas = [replica for replicas in self._prometheuses for replica in replicas]

    @cached_property
    def firings(self) -> list[Firing]:
        """The alerts that fire at any time from t = 0 on, with their deliveries, sorted by firing time."""
        positions = {rule: position for position, rule in enumerate(self.rules)}
        firings = list[Firing]()
        for replicas in self._prometheuses:
            sent = deliveries(self.run, [(replica.scraped, replica.evaluated) for replica in replicas])
            for replica in replicas:
                replica_firings = self._to_firings(replica.evaluated, positions, sent)
                firings += (_with_missed_receivers(replica.scraped.prometheus, firing) for firing in replica_firings)
        return _merge_firings(firings)

    def substitute_firings(self, substitutes: Mapping[PrometheusRule, PrometheusRule]) -> list[Firing]:
        """Return the alerts that replacement rules would fire, without deliveries.

        *substitutes* maps each original rule to its replacement. Each firing carries the index of the original.
        """
        positions = {substitutes[rule]: position for position, rule in enumerate(self.rules) if rule in substitutes}
        replicas = self.replicas if substitutes else ()
        evaluations = (replica.evaluate_substitutes(substitutes) for replica in replicas)
        return _merge_firings([*self._to_firings(evaluated, positions, {}) for evaluated in evaluations])

    def replicas_evaluating(self, rule: PrometheusRule) -> list[PrometheusReplica]:
        """Return the replicas that evaluate *rule*."""
        return [replica for replica in self.replicas if rule in replica.groups]

    def _to_firings(
        self,
        evaluated: RuleEvaluation,
        positions: Mapping[PrometheusRule, int],
        sent: Mapping[Activation, tuple[Delivery, ...]],
    ) -> Iterator[Firing]:
        """Yield a Firing for each activation in *evaluated* that fires during the run.

        *positions* gives the index of each rule, and *sent* the deliveries of each activation.
        """
        time_s = self.run.time_s
        for activation in evaluated.activations:
            ended_s = math.inf if activation.ended_ms is None else time_s(activation.ended_ms)
            if activation.firing_ms is not None and ended_s > 0:
                times_s = time_s(activation.pending_ms), time_s(activation.firing_ms), ended_s
                yield Firing(
                    positions[activation.rule],
                    activation.labels,
                    activation.value,
                    *times_s,
                    activation.is_cut_off,
                    sent.get(activation, ()),
                )


def _with_missed_receivers(prometheus: Prometheus, firing: Firing) -> Firing:
    """Add an undelivered entry to *firing* for each receiver that its routes narrowly miss."""
    missed = []
    for alertmanager in prometheus.alertmanagers:
        labels = dict(sent_labels(prometheus, firing.labels, alertmanager))
        if alertmanager.routing and labels:
            for receiver, reason in find_missed_receivers(alertmanager.routing, labels).items():
                missed.append(Delivery(receiver=receiver, notified_ms=None, why_not=reason))
    return firing._replace(deliveries=(*firing.deliveries, *missed))


def _merge_firings(firings: Iterable[Firing]) -> list[Firing]:
    """Merge the overlapping *firings* of the same alert on different replicas, and sort by firing time."""
    merged = list[Firing]()
    for firing in sorted(firings, key=lambda firing: (firing.rule, firing.labels, firing.firing_s)):
        if not merged or merged[-1][:2] != firing[:2] or merged[-1].ended_s <= firing.firing_s:
            merged.append(firing)
            continue
        first, last = merged[-1], max(merged[-1], firing, key=lambda candidate: candidate.ended_s)
        combined = _earliest_deliveries((*first.deliveries, *firing.deliveries))
        merged[-1] = first._replace(ended_s=last.ended_s, is_cut_off=last.is_cut_off, deliveries=combined)
    return sorted(merged, key=lambda firing: (firing.firing_s, firing.rule, firing.labels))


def _earliest_deliveries(sent: Sequence[Delivery]) -> tuple[Delivery, ...]:
    """Keep the earliest delivery per receiver. Drop "reached no Alertmanager" if another replica reached one."""
    earliest = dict[str, Delivery]()
    for delivery in sorted(sent, key=lambda delivery: (delivery.notified_ms is None, delivery.notified_ms or 0)):
        earliest.setdefault(delivery.receiver, delivery)
    return tuple(delivery for delivery in earliest.values() if delivery.receiver or len(earliest) == 1)
