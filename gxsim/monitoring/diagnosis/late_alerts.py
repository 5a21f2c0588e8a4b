"""Why an alert fires later than its rule suggests: its wait begins anew, or its series come late."""

from collections.abc import Iterable, Sequence

from gxsim.model.prometheus.alert_rules import Rule
from gxsim.monitoring.base.signals import Signal, any_of, within
from gxsim.monitoring.diagnosis.known_metrics import scraped_selectors, targets_of
from gxsim.monitoring.diagnosis.watch import Firing, Replica
from gxsim.monitoring.rules.activation import Activation
from gxsim.util.units import human_duration, listed

SHORTEST_GAP_S = 60.0  # chosen: a shorter one is within what the phases of scrapes and evaluations change
LONGEST_HANDOVER_S = 600.0  # chosen: the eviction from a lost node and the start of a new pod


def why_late(replicas: Sequence[Replica], rule: Rule, firing: Firing, from_s: float) -> str:
    """What holds up the first *firing* of *rule* for a failure that begins at *from_s*; empty if nothing does."""
    span_s = from_s, firing.pending_s
    if (gap_s := _without_s((within(one.scraped.lives_s) for one in replicas), *span_s)) >= SHORTEST_GAP_S:
        return f"Prometheus is down for {human_duration(gap_s)}"
    if broken := _broken_wait(replicas, rule, firing, from_s):
        return f"{broken}, which restarts for: {human_duration(rule.for_s)}"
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


def first_pending_s(replicas: Sequence[Replica], rule: Rule, firing: Firing) -> float:
    """When the alert of *firing* became pending, before a restart of Prometheus or a new target began it anew."""
    pending_s = firing.pending_s
    for one in _earlier(replicas, rule, firing):
        ended_s = replicas[0].run.time_s(one.ended_ms or 0)
        if (one.is_cut_off or one.labels != firing.labels) and ended_s >= pending_s - LONGEST_HANDOVER_S:
            pending_s = replicas[0].run.time_s(one.pending_ms)
    return pending_s


def _broken_wait(replicas: Sequence[Replica], rule: Rule, firing: Firing, from_s: float) -> str:
    """What ended the last wait of the alert of *firing* after *from_s*; empty where it waited only once."""
    last = next(iter(_earlier(replicas, rule, firing)), None)
    if not last or last.firing_ms is not None or last.pending_ms < replicas[0].run.unix_ms(from_s):
        return ""
    if changed := _changed(last, firing):
        return f"its series come from a new target, with another {listed(sorted(changed))}"
    return "Prometheus restarts while it is pending" if last.is_cut_off else "the condition is interrupted"


def _earlier(replicas: Sequence[Replica], rule: Rule, firing: Firing) -> list[Activation]:
    """The activations that *firing* succeeds, the latest first: of the same alert, or of it from an older target."""
    pending_ms, firing_ms = map(replicas[0].run.unix_ms, (firing.pending_s, firing.firing_s))
    own = (one for replica in replicas for one in replica.activations.get(rule, ()) if one.pending_ms < pending_ms)
    if not (ended := [one for one in own if one.ended_ms is not None and one.ended_ms <= firing_ms]):
        return []
    instance = ("instance", dict(firing.labels).get("instance"))
    targets = [target for replica in replicas for target in replica.scraped.targets if instance in target.labels]
    listed_s = min((target.listed.intervals()[0][0] for target in targets if not target.listed.is_never), default=0.0)
    of_target = {name for target in targets for name, _ in target.labels} - {"job"}

    def is_same(one: Activation) -> bool:
        is_older = one.pending_ms < replicas[0].run.unix_ms(listed_s)
        return one.labels == firing.labels or (is_older and _changed(one, firing) <= of_target)

    return sorted(filter(is_same, ended), key=lambda one: -one.pending_ms)


def _changed(activation: Activation, firing: Firing) -> set[str]:
    """The names of the labels in which the two differ."""
    return {name for name, _ in set(activation.labels) ^ set(firing.labels)}
