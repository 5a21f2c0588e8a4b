"""Why an alert fires later than its rule suggests: its wait begins anew, or its series come late."""

from collections.abc import Iterable, Sequence

from gxsim.model.alert_rules import Rule
from gxsim.monitoring.activation import Activation
from gxsim.monitoring.known_metrics import scraped_selectors, targets_of
from gxsim.monitoring.signals import Signal, any_of, within
from gxsim.monitoring.watch import Firing, Replica
from gxsim.units import human_duration, listed

SHORTEST_GAP_S = 60.0  # chosen: a shorter one is within what the phases of scrapes and evaluations change


def why_late(replicas: Sequence[Replica], rule: Rule, firing: Firing, from_s: float) -> str:
    """What holds up the first *firing* of *rule* for a failure that begins at *from_s*; empty if nothing does."""
    span_s = from_s, firing.pending_s
    if (gap_s := _without_s((within(one.scraped.lives_s) for one in replicas), *span_s)) >= SHORTEST_GAP_S:
        return f"Prometheus does not run for {human_duration(gap_s)}"
    if broken := _broken_wait(replicas, rule, firing, from_s):
        return f"{broken}, so that for: {human_duration(rule.for_s)} begins anew"
    for selector in (one for one in scraped_selectors(replicas[0], rule) if one.name != "up"):
        targets = [target for replica in replicas for target in targets_of(replica, selector)]
        is_back = any(target.up.at(firing.pending_s) > 0 for target in targets)
        if is_back and (gap_s := _without_s((target.up for target in targets), *span_s)) >= SHORTEST_GAP_S:
            return f"no target with {selector.name} answers for {human_duration(gap_s)}"
    return ""


def _without_s(conditions: Iterable[Signal], from_s: float, to_s: float) -> float:
    """For how long none of the *conditions* holds between these times."""
    intervals = any_of(*conditions).intervals()
    return to_s - from_s - sum(max(0.0, min(end_s, to_s) - max(start_s, from_s)) for start_s, end_s in intervals)


def _broken_wait(replicas: Sequence[Replica], rule: Rule, firing: Firing, from_s: float) -> str:
    """What ended the last wait of an alert about the same object before that of *firing* began."""
    run, labels = replicas[0].run, dict(firing.labels)
    earlier = [
        one
        for replica in replicas
        for one in replica.activations.get(rule, ())
        if one.firing_ms is None and run.unix_ms(from_s) <= one.pending_ms < run.unix_ms(firing.pending_s)
    ]
    targets = (dict(target.labels) for replica in replicas for target in replica.scraped.targets)
    own = next((target for target in targets if target.get("instance") == labels.get("instance")), {})
    for one in sorted(earlier, key=lambda one: -one.pending_ms):
        if one.labels == firing.labels:
            return "Prometheus restarts while it is pending" if one.is_cut_off else "it holds with a break"
        is_succeeded = one.ended_ms is not None and one.ended_ms <= run.unix_ms(firing.firing_s)
        if is_succeeded and (changed := _changed(one, labels)) <= own.keys():
            return f"its series come from a new target, with another {listed(sorted(changed))}"
    return ""


def _changed(activation: Activation, labels: dict[str, str]) -> set[str]:
    """The names of the *labels* in which *activation* differs."""
    return {name for name, _ in set(activation.labels) ^ labels.items()}
