"""Date the raises of configured limits. Each raise lasts a year, so that a plan does not list one every month."""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from functools import partial
from typing import NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.capacity.changes import change_quota
from gxsim.analysis.capacity.pool_limits import CLUSTER_RESOURCES
from gxsim.analysis.fit.placement.required_quotas import round_quota
from gxsim.analysis.fixes.edits.replica_growth import ReplicaCap
from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.rates import GrowthRate
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.node_pools.capacity import ClusterTotals, PoolUsage
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.node_pool import NodePool, Scaler
from gxsim.util.units import Quantity

LEAD_MONTHS = 12
REPLICAS = "replicas"

PoolSizes = dict[str, Counter[str]]


class Raise(NamedTuple):
    """New ``limits`` from ``month`` on. The first is exceeded in that month, and the others within the year."""

    month: int
    limits: Quantities


def find_raises(limits: Quantities, needed: Callable[[int], Quantities], months: int) -> Iterator[Raise]:
    """Yield each raise of *limits* up to *months*. *needed* gives the amounts of a month, also beyond the last."""
    limits = dict(limits)

    def find_exceeded(month: int) -> Quantities:
        amounts = {name: amount for name, amount in needed(month).items() if name in limits}
        return {name: amount for name, amount in amounts.items() if amount.value > limits[name].value}

    for month in range(months + 1):
        if exceeded := find_exceeded(month):
            names = sorted(exceeded, key=lambda name: limits[name].value / exceeded[name].value)
            amounts = {name: exceeded[name] for name in names}
            for later in range(month + 1, month + LEAD_MONTHS + 1):  # A peak may need more than the months after it.
                for name, amount in find_exceeded(later).items():
                    amounts[name] = max(amount, amounts.get(name, amount), key=lambda quantity: quantity.value)
            raised = {name: round_quota(name, amount) for name, amount in amounts.items()}
            limits |= raised
            yield Raise(month, raised)


def plan_quotas(admission: Admission, needed: Callable[[str, int], Quantities], months: int) -> Iterator[PlanStep]:
    """Yield the steps for all ResourceQuotas. *needed* gives the amounts of a ``namespace/name`` in a month."""
    for namespace, quotas in sorted(admission.quotas.items()):
        for name, quota in sorted(quotas.items()):
            key = f"{namespace}/{name}"
            for entry in find_raises(quota.hard, partial(needed, key), months):
                yield _build_step(StepKind.QUOTA, key, entry, change_quota(key, entry.limits))


def plan_max_replicas(hpa: HorizontalPodAutoscaler, needed: Callable[[int], int], months: int) -> Iterator[PlanStep]:
    """Yield the steps for *hpa*, given the replicas that are *needed* in a month."""
    for entry in find_raises(_count(REPLICAS, hpa.max_replicas), lambda month: _count(REPLICAS, needed(month)), months):
        yield _build_hpa_step(hpa, entry)


def plan_requested_replicas(caps: Iterable[ReplicaCap], month: int) -> list[PlanStep]:
    """Return the steps in *month* that let HPAs run the replicas which were asked for."""
    return [_build_hpa_step(cap.hpa, Raise(month, _count(REPLICAS, cap.wanted))) for cap in caps]


def _build_hpa_step(hpa: HorizontalPodAutoscaler, entry: Raise) -> PlanStep:
    _, namespace, workload = hpa.target
    fields = [f"{namespace}/hpa/{hpa.name}:spec.maxReplicas"]
    if hpa.owner and hpa.owner.kind == "ScaledObject":  # KEDA would revert a change of the HPA alone
        fields.insert(0, f"{namespace}/scaledobject/{hpa.owner.name}:spec.maxReplicaCount")
    changes = [Change("set", f"{field}={entry.limits[REPLICAS].value}") for field in fields]
    return _build_step(StepKind.MAX_REPLICAS, f"{namespace}/{workload}", entry, changes)


class PoolPeaks:
    """The largest size that each autoscaled group of *pools* needs in each month, with or without a failure."""

    def __init__(self, state: ClusterState):
        self._groups = [group for group in state.cluster.node_pools if group.autoscaler]
        self._today = measure_pools(state)
        self._peaks = defaultdict[int, dict[str, Counter[str]]](lambda: defaultdict(Counter))

    def record(self, month: int, sizes: PoolSizes) -> None:
        """Record that the groups have these *sizes* at some time in *month*."""
        for name, total in sizes.items():
            self._peaks[month][name] |= total

    def is_far_from_limits(self, state: ClusterState) -> bool:
        """Return True if every group in *state* could replace all of its nodes within the known limits."""
        sizes = measure_pools(state)
        for group in self._groups:
            limits = [(group.name, resource, limit) for resource, limit in (group.limits or {}).items()]
            for name, resource in CLUSTER_RESOURCES.items():
                if resource in group.cluster_maxima:
                    limits.append((name, resource, group.cluster_maxima[resource]))
            if any(2 * sizes[name][resource] > limit for name, resource, limit in limits):
                return False
        return True

    def plan(self, rate: GrowthRate, months: int) -> Iterator[PlanStep]:
        """Yield the raises of the groups' limits. Beyond *months*, sizes are extended at *rate*."""
        maxima: dict[str, int] = {}
        for group in self._groups:
            limits = _to_quantities(group.limits or {})
            for entry in find_raises(limits, self._extend(group.name, rate, months), months):
                yield _build_step(StepKind.POOL_LIMIT, group.name, entry, _change_limits(group, entry.limits))
            maxima |= group.cluster_maxima
        for name, resource in CLUSTER_RESOURCES.items():
            if resource in maxima:
                limits = _to_quantities({resource: maxima[resource]})
                for entry in find_raises(limits, self._extend(name, rate, months), months):
                    yield _build_step(StepKind.POOL_LIMIT, name, entry, [])

    def find_growing_without_limit(self) -> Sequence[str]:
        """Name the pools that must grow, and whose limit is not in the input."""
        unknown = [group for group in self._groups if group.limits is None]
        return sorted(
            {g.family for g in unknown for peaks in self._peaks.values() if peaks[g.name] - self._today[g.name]}
        )

    def _extend(self, name: str, rate: GrowthRate, months: int) -> Callable[[int], Quantities]:
        def needed(month: int) -> Quantities:
            peak = Counter[str]()
            for earlier in range(min(month, months) + 1):
                peak |= self._peaks[earlier][name]
            scale = rate.factor(max(0, month - months))
            grown = (resource for resource in peak if peak[resource] > self._today[name][resource])
            return _to_quantities({resource: math.ceil(peak[resource] * scale) for resource in grown})

        return needed


def measure_pools(state: ClusterState) -> PoolSizes:
    """Return the resources of each autoscaled group in *state*, and those of the whole cluster if it has a limit."""
    groups = [group for group in state.cluster.node_pools if group.autoscaler]
    sizes = {group.name: PoolUsage(state, group).total for group in groups}
    if any(group.cluster_maxima for group in groups):
        sizes |= dict.fromkeys(CLUSTER_RESOURCES, ClusterTotals.from_state(state).total)
    return sizes


def _change_limits(group: NodePool, limits: Quantities) -> list[Change]:
    """Return the change of a Karpenter NodePool. The limits of other groups are set in the cloud."""
    if group.scaler is not Scaler.KARPENTER or group.disruption is None:
        return []
    return [Change("set", f"nodepool/{group.name}:spec.limits[{name}]={amount}") for name, amount in limits.items()]


def _build_step(kind: StepKind, subject: str, entry: Raise, changes: list[Change]) -> PlanStep:
    cause = Cause(kind=CauseKind.LIMIT, name=next(iter(entry.limits)))
    return PlanStep(kind=kind, month=entry.month, subject=subject, cause=cause, amounts=entry.limits, changes=changes)


def _count(resource: str, number: int) -> Quantities:
    return {resource: Quantity(Fraction(number))}


def _to_quantities(amounts: Mapping[str, int]) -> Quantities:
    return {name: Quantity(Fraction(amount, 1000 if name == "cpu" else 1)) for name, amount in amounts.items()}
