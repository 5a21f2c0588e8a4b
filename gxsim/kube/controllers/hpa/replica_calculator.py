"""Compute the replica count that one metric recommends (pkg/controller/podautoscaler/replica_calculator.go)."""

import math
from typing import NamedTuple

from gxsim.model.k8s.hpa import UTILIZATION, VALUE, HpaMetric


class Tolerances(NamedTuple):
    """The fractions by which a metric may be below or above its target without causing a rescale."""

    down: float
    up: float

    def cover(self, ratio: float) -> bool:
        """Return True if *ratio*, the metric's value divided by its target, is within tolerance."""
        return 1.0 - self.down <= ratio <= 1.0 + self.up


class PodTotals(NamedTuple):
    """A number of pods, with their total requests and total metric value in thousandths."""

    pods: int = 0
    requests_milli: int = 0
    values_milli: int = 0

    def plus(self, other: PodTotals) -> PodTotals:
        return PodTotals(
            self.pods + other.pods, self.requests_milli + other.requests_milli, self.values_milli + other.values_milli
        )


class Recommendation(NamedTuple):
    """The ``replicas`` that ``metric`` recommends at ``value``, which is in the unit of the metric's target."""

    replicas: int
    metric: HpaMetric
    value: int | None


def recommend_by_pods(
    metric: HpaMetric,
    replicas: int,
    tolerances: Tolerances,
    *,
    measured: PodTotals,
    missing: PodTotals,
    unready: PodTotals,
) -> Recommendation | None:
    """Recommend a replica count from a per-pod metric, or return None if no pod is *measured*.

    *replicas* is the current count. Pods that are *missing* the metric or *unready* are counted conservatively, which
    damps the change (GetResourceReplicas and calcPlainMetricReplicas).
    """
    if not measured.pods:
        return None
    value = _mean(metric, measured)
    ratio, counted = value / metric.target, measured
    if ratio > 1.0:
        counted = measured.plus(missing).plus(unready)  # Assume that they use nothing.
    elif ratio < 1.0:
        is_utilization = metric.target_type == UTILIZATION
        full = (
            missing.requests_milli * max(100, metric.target) // 100 if is_utilization else missing.pods * metric.target
        )
        counted = measured.plus(missing._replace(values_milli=full))
    damped = _mean(metric, counted) / metric.target
    desired = math.ceil(damped * counted.pods)
    reverses = counted != measured and ((ratio - 1.0) * (damped - 1.0) < 0 or (damped - 1.0) * (desired - replicas) < 0)
    return Recommendation(replicas if reverses or tolerances.cover(damped) else desired, metric, value)


def _mean(metric: HpaMetric, group: PodTotals) -> int:
    """Return the average value or utilization of *metric* over *group*, rounded down as in metrics/utilization.go."""
    if metric.target_type == UTILIZATION:
        return group.values_milli * 100 // group.requests_milli
    return group.values_milli // group.pods


def recommend_by_total(
    metric: HpaMetric, replicas: int, tolerances: Tolerances, *, total_milli: int, pods: int, ready: int
) -> Recommendation:
    """Recommend a replica count from an Object or External metric.

    *replicas* is the current desired count, *pods* the number of active pods, and *ready* how many of them are Ready.
    Sources: getUsageRatioReplicaCount and GetObjectPerPodMetricReplicas.
    """
    ratio = total_milli / metric.target
    if metric.target_type == VALUE:
        if replicas and tolerances.cover(ratio):
            return Recommendation(replicas, metric, total_milli)
        return Recommendation(math.ceil(ratio * (ready if replicas else 1)), metric, total_milli)
    desired = pods if pods and tolerances.cover(ratio / pods) else math.ceil(ratio)
    return Recommendation(desired, metric, math.ceil(total_milli / pods) if pods else None)
