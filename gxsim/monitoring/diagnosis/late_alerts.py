"""Explain why an alert fires later than its rule implies: its ``for`` timer restarts, or its series arrive late."""

from collections.abc import Iterable, Sequence

from gxsim.model.prometheus.prometheus import PrometheusRule
from gxsim.monitoring.base.signals import Signal, any_of, interval_signal
from gxsim.monitoring.diagnosis.known_metrics import matching_targets, scraped_selectors
from gxsim.monitoring.diagnosis.observation import Firing, PrometheusReplica
from gxsim.monitoring.rules.alert_states import Activation
from gxsim.util.units import human_duration, listed

MIN_GAP_S = 60.0  # Assumed. Shorter gaps are within the jitter of scrape and evaluation phases.
MAX_HANDOVER_S = 600.0  # Assumed: eviction from a failed node plus the start of a replacement pod.


def explain_late(replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing, from_s: float) -> str:
    """Explain what delays the first *firing* of *rule* for a failure that starts at *from_s*, or return ""."""
    span_s = from_s, firing.pending_s
    if (
        gap_s := _uncovered_s((interval_signal(replica.scraped.lifetimes_s) for replica in replicas), *span_s)
    ) >= MIN_GAP_S:
        return f"Prometheus is down for {human_duration(gap_s)}"
    if broken := _explain_timer_reset(replicas, rule, firing, from_s):
        return f"{broken}, which restarts for: {human_duration(rule.for_s)}"
    for selector in (selector for selector in scraped_selectors(replicas[0], rule) if selector.name != "up"):
        targets = [target for replica in replicas for target in matching_targets(replica, selector)]
        is_back = any(target.up.at(firing.pending_s) > 0 for target in targets)
        if is_back and (gap_s := _uncovered_s((target.up for target in targets), *span_s)) >= MIN_GAP_S:
            return f"no target with {selector.name} answers for {human_duration(gap_s)}"
    return ""


def _uncovered_s(conditions: Iterable[Signal], from_s: float, to_s: float) -> float:
    """Return the seconds between *from_s* and *to_s* during which none of *conditions* holds."""
    intervals = any_of(*conditions).intervals()
    return to_s - from_s - sum(max(0.0, min(end_s, to_s) - max(start_s, from_s)) for start_s, end_s in intervals)


def first_pending_s(replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing) -> float:
    """Return when the alert first became pending, before any Prometheus restart or new target reset it."""
    pending_s = firing.pending_s
    for activation in _earlier_activations(replicas, rule, firing):
        ended_s = replicas[0].run.time_s(activation.ended_ms or 0)
        if (activation.is_cut_off or activation.labels != firing.labels) and ended_s >= pending_s - MAX_HANDOVER_S:
            pending_s = replicas[0].run.time_s(activation.pending_ms)
    return pending_s


def _explain_timer_reset(
    replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing, from_s: float
) -> str:
    """Explain what last reset the ``for`` timer of *firing* after *from_s*, or return "" if nothing did."""
    last = next(iter(_earlier_activations(replicas, rule, firing)), None)
    if not last or last.firing_ms is not None or last.pending_ms < replicas[0].run.unix_ms(from_s):
        return ""
    if changed := _changed_labels(last, firing):
        return f"its series come from a new target, with another {listed(sorted(changed))}"
    return "Prometheus restarts while it is pending" if last.is_cut_off else "the condition is interrupted"


def _earlier_activations(
    replicas: Sequence[PrometheusReplica], rule: PrometheusRule, firing: Firing
) -> list[Activation]:
    """Return the activations that preceded *firing*, latest first: of the same alert, or from an older target."""
    pending_ms, firing_ms = map(replicas[0].run.unix_ms, (firing.pending_s, firing.firing_s))
    earlier = (
        activation
        for replica in replicas
        for activation in replica.activations.get(rule, ())
        if activation.pending_ms < pending_ms
    )
    if not (
        ended := [
            activation for activation in earlier if activation.ended_ms is not None and activation.ended_ms <= firing_ms
        ]
    ):
        return []
    instance = ("instance", dict(firing.labels).get("instance"))
    targets = [target for replica in replicas for target in replica.scraped.targets if instance in target.labels]
    listed_s = min((target.listed.intervals()[0][0] for target in targets if not target.listed.is_never), default=0.0)
    target_labels = {name for target in targets for name, _ in target.labels} - {"job"}

    def is_same(activation: Activation) -> bool:
        is_older = activation.pending_ms < replicas[0].run.unix_ms(listed_s)
        return activation.labels == firing.labels or (is_older and _changed_labels(activation, firing) <= target_labels)

    return sorted(filter(is_same, ended), key=lambda activation: -activation.pending_ms)


def _changed_labels(activation: Activation, firing: Firing) -> set[str]:
    """Return the names of the labels in which *activation* and *firing* differ."""
    return {name for name, _ in set(activation.labels) ^ set(firing.labels)}
