"""Rules that give more results than the ``limit`` of their group allows, as the reason of what an alert does."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.model.prometheus.alert_rules import Rule
from gxsim.monitoring.diagnosis.known_metrics import rules_behind
from gxsim.monitoring.diagnosis.watch import Firing, Replica
from gxsim.util.units import human_duration


def why_over_limit(replicas: Sequence[Replica], rule: Rule, from_s: float, to_s: float) -> str:
    """That *rule*, or a recording rule that it reads, exceeds its limit between these times; empty where none does."""
    for replica, own, times_ms in _over_limit(replicas, rule):
        first, stop = np.searchsorted(times_ms, [replica.run.unix_ms(from_s), replica.run.unix_ms(to_s)], side="right")
        if first < stop:
            lasts = human_duration(min(to_s - from_s, int(stop - first) * replica.interval_s(own)))
            return f"for {lasts} {_exceeds(replica, own)}"
    return ""


def why_dropped(replicas: Sequence[Replica], rule: Rule, firing: Firing) -> str:
    """That *firing* ends as its *rule* exceeds its limit; empty where it does not."""
    for replica, own, times_ms in _over_limit(replicas, rule) if firing.is_cut_off else ():
        if own == rule and replica.run.unix_ms(firing.ended_s) in times_ms:
            return _exceeds(replica, rule)
    return ""


def _over_limit(replicas: Sequence[Replica], rule: Rule) -> Iterator[tuple[Replica, Rule, np.ndarray]]:
    for replica in replicas:
        crowded_ms = replica.evaluated.crowded_ms
        behind = rules_behind(replica, rule) if crowded_ms else ()
        yield from ((replica, own, crowded_ms[own]) for own in behind if own in crowded_ms)


def _exceeds(replica: Replica, rule: Rule) -> str:
    group = replica.groups[rule]
    what = "it has more alerts" if rule.is_alert else f"{rule.name} has more series"
    return f"{what} than limit: {group.limit} of the group {group.name} allows, so Prometheus drops all of them"
