"""The demand of ``--growth`` in a plan: more pods each month, and the quotas and HPAs that they outgrow."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.buying.trial_nodes import create_pods
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, sum_quotas
from gxsim.analysis.fixes.edits.demand_growth import DemandGrowth, Floats, GrowingPods
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.events import LaunchedCase, WithheldPods
from gxsim.commands.capacity.forecast.plan.hourly_bill import HourlyShares, MeasuredWeek
from gxsim.commands.capacity.forecast.plan.limits import plan_max_replicas, plan_quotas
from gxsim.commands.capacity.forecast.plan.steps import PlanStep
from gxsim.commands.capacity.forecast.timeline import DemandShare, DemandTimeline, repeated_scope_error
from gxsim.errors import Argument
from gxsim.kube.apiserver.pod_requests import Quantities, add_quantities
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.model.k8s.names import namespace_in

# Up to this many, all new pods are placed afresh after each change, exactly as ``size`` places them. Any more keep the
# nodes that they get.
MAX_FLOATING_PODS = 500


class DeviceDemand(NamedTuple):
    """In ``month``, the rates call for an ``exact`` amount of ``resource``, and the plan counts ``whole`` devices."""

    month: int
    resource: str
    exact: float
    whole: int


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowingWorkloads:
    """The pods of a cluster as every timeline of one question grows them.

    Attributes
    ----------
    growth
        Its state has today's pods, without those that are ``withheld`` until their launch.
    required
        The quota limits that today's pods need.
    scopes, starts
        By workload, the names of the rates and peaks that cover it, and the month from which it runs.
    shares
        As for ``DemandTimeline``.
    """

    growth: DemandGrowth
    required: RequiredQuotas
    withheld: WithheldPods
    scopes: Mapping[str, tuple[str, ...]]
    starts: Mapping[str, int]
    shares: tuple[DemandShare, ...]

    def divide(self, timeline: DemandTimeline) -> DemandTimeline:
        """Return *timeline* with the shares of these workloads."""
        return replace(timeline, shares=self.shares)

    def count_copies(self, timeline: DemandTimeline, month: int, *, with_peaks: bool = True) -> Floats:
        """Return the pods that each group has gained by *month*."""

        def factor_of(group: GrowingPods) -> float:
            scopes, since = self.scopes[group.workload], self.starts[group.workload]
            return timeline.factor(month, scopes, since, with_peaks=with_peaks)

        return self.growth.count_copies_by(factor_of)

    def measure_devices(self, timeline: DemandTimeline, month: int, resource: str) -> DeviceDemand:
        """Return the demand of the growing pods for the device *resource* in *month*."""
        exact = 0.0
        for group in self.growth.groups:
            factor = timeline.factor(month, self.scopes[group.workload], self.starts[group.workload])
            exact += factor * group.count * group.template.requests.get(resource, 0)
        whole = self.growth.count_devices(self.count_copies(timeline, month), resource)
        return DeviceDemand(month, resource, round(exact, 2), whole)


def prepare_workloads(
    state: ClusterState, launched: LaunchedCase, demand: DemandTimeline, required: RequiredQuotas
) -> GrowingWorkloads:
    """Prepare the pods of *state*, which has those of *launched*, for *demand*. Raises ScenarioError."""
    names = demand.names
    exempt = {rate.name for rate in demand.rates if not rate.percent} - {peak.name for peak in demand.peaks}
    starts = {workload: launched.month_of(workload) for workload in launched.launches}
    growth = DemandGrowth(state, names, starts=starts, exempt=exempt)
    rated = [growth.scopes[names.index(rate.name)] for rate in demand.rates]
    for position, rate in enumerate(demand.rates):
        if rated[position] in rated[:position]:  # The two spell one workload differently.
            raise repeated_scope_error(Argument("growth", rate.name), rated[position].workload)
    workloads = dict.fromkeys(group.workload for group in growth.groups)
    scopes = {key: tuple(names[position] for position in growth.find_covering(key)) for key in workloads}
    starts = {workload: launched.month_of(workload) for workload in workloads}
    is_uniform = len(names) == 1 and not launched.launches
    return GrowingWorkloads(
        growth=growth,
        required=required,
        withheld=launched.withhold(growth.state),
        scopes=scopes,
        starts=starts,
        shares=() if is_uniform else tuple(_list_shares(growth.groups, scopes, starts)),
    )


def _list_shares(
    groups: Sequence[GrowingPods], scopes: Mapping[str, tuple[str, ...]], starts: Mapping[str, int]
) -> Iterator[DemandShare]:
    """Yield a share for each namespace whose workloads grow alike, and one for each workload of the others."""
    ways = defaultdict[str, set[tuple[tuple[str, ...], int]]](set)
    for workload, names in scopes.items():
        ways[namespace_in(workload)].add((names, starts[workload]))
    sizes = defaultdict[tuple[str, tuple[str, ...], int], Counter[str]](Counter)
    for group in groups:
        namespace, names = namespace_in(group.workload), scopes[group.workload]
        is_whole_namespace = len(ways[namespace]) == 1 and names[0] in ("", namespace)
        total = sizes[namespace if is_whole_namespace else group.workload, names, starts[group.workload]]
        total.update({resource: group.count * amount for resource, amount in group.template.requests.items()})
        total["pods"] += group.count
    for (name, names, since), total in sorted(sizes.items()):
        yield DemandShare(name, names, since, (total["cpu"], total["memory"], total["pods"]))


class WorkloadGrowth:
    """Adds pods of the *workloads* to *cluster* along *timeline*."""

    def __init__(self, cluster: PlannedCluster, workloads: GrowingWorkloads, timeline: DemandTimeline):
        self._cluster, self._workloads, self._timeline = cluster, workloads, timeline
        growth = self._growth = workloads.growth
        self._settled = np.zeros(len(growth.groups))
        self._hourly_shares: HourlyShares | None = None
        for group in growth.groups:
            if group.stand_in_owner != NO_OWNER:
                cluster.originals[growth.state.owners[group.stand_in_owner].key] = group.workload

    def count_copies(self, month: int) -> Floats:
        return self._workloads.count_copies(self._timeline, month)

    def grow(self, month: int) -> None:
        copies = self.count_copies(month)
        permanent = self._workloads.count_copies(self._timeline, month, with_peaks=False)
        if permanent.sum() > MAX_FLOATING_PODS:  # The pods of a peak always float, so that they can leave again.
            create_pods(self._cluster.state, list(self._growth.list_whole_pods(permanent, self._settled)))
            self._settled = permanent
        pods = self._growth.list_whole_pods(copies, self._settled)
        self._cluster.floating = [*pods, *self._growth.list_partial_pods(copies)]

    def review(self, month: int, scheduled: ClusterState) -> bool:
        return False

    def find_hourly_shares(self, month: int, scheduled: ClusterState, week: MeasuredWeek) -> HourlyShares:
        """Return today's shares in every month, because new pods come and go like their originals."""
        if self._hourly_shares is None:
            today = self._growth.state
            self._hourly_shares = week.find_shares(today, get_demand(today, self._cluster.case.model.usage))
        return self._hourly_shares

    def finish(self, daemons_by_month: Sequence[int]) -> Iterable[PlanStep]:
        return [*self._plan_quotas(daemons_by_month), *self._plan_max_replicas(len(daemons_by_month) - 1)]

    def _plan_quotas(self, daemons_by_month: Sequence[int]) -> Iterator[PlanStep]:
        """Yield the raises of quotas, which launched pods and the DaemonSet pods of new nodes count against too."""
        growth, months = self._growth, len(daemons_by_month) - 1
        admission = Admission(growth.state)

        @cache
        def sum_needed(month: int) -> dict[str, Quantities]:
            added = defaultdict(dict, growth.sum_quota_usage(self.count_copies(month), admission))
            daemons = self._cluster.daemons[: daemons_by_month[min(month, months)]]
            launches = (pods for launch, pods in self._workloads.withheld.items() if launch.month <= month)
            for template in (*daemons, *(pod.template for pods in launches for pod in pods)):
                for name, amounts in admission.pod_demands(template).items():
                    key = f"{template.namespace}/{name}"
                    added[key] = add_quantities(added[key], amounts)
            return sum_quotas(growth.state, added, admission)

        def needed(key: str, month: int) -> Quantities:
            return self._workloads.required.get(key, {}) | sum_needed(month).get(key, {})

        return plan_quotas(admission, needed, months)

    def _plan_max_replicas(self, months: int) -> Iterator[PlanStep]:
        cluster = self._growth.state.cluster
        today = {workload.full_key: workload.replicas for workload in cluster.workloads}
        added = cache(lambda month: self._growth.count_replicas(self.count_copies(month)))

        def needed(target: tuple[str, str, str], month: int) -> int:
            return today[target] + more if (more := added(month)[target]) else 0

        for hpa in cluster.autoscalers:
            if hpa.target in today:
                yield from plan_max_replicas(hpa, partial(needed, hpa.target), months)
