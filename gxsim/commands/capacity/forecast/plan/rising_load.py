"""The demand of ``--load`` in a plan: more traffic on the same workloads, and what must be raised to carry it."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from functools import cache, partial

from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load_relief import (
    CONTAINER_FIELDS,
    Lever,
    LoadReliever,
    Relief,
    is_tied_to_node,
    list_active_pods,
)
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas
from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.hourly_bill import HourlyShares, MeasuredWeek
from gxsim.commands.capacity.forecast.plan.limits import LEAD_MONTHS, REPLICAS, plan_max_replicas, plan_quotas
from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.timeline import DemandTimeline
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.apiserver.quota import add_usage
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.workloads.missing_pods import next_pod
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import PENDING, ClusterState, pod_top_owner
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.util.units import Quantity

UNCAPPED_REPLICAS = 100_000


class RisingLoad:
    """Raises the load in *scope* on *cluster* along *timeline*. *required* are the quota limits that today's pods need.

    HPAs and quotas hold nothing back during the pass. Their raises are dated afterwards, from what was needed.
    """

    def __init__(
        self,
        cluster: PlannedCluster,
        scope: LoadScope,
        timeline: DemandTimeline,
        reliever: LoadReliever,
        required: RequiredQuotas,
    ):
        self._cluster, self._scope, self._timeline, self._rate = cluster, scope, timeline, timeline.rate
        self._reliever, self._required = reliever, required
        self._meter = LoadMeter(
            cluster.case.model, trial_state(cluster.state), cluster.case.began_unix_s, node_memory=True
        )
        self._steps: dict[tuple[int, Lever, str, str], PlanStep] = {}
        self._attempts = Counter[int]()
        self._replicas: dict[int, dict[str, int]] = {}  # by month and workload
        self._added = Counter[int]()  # replicas by owner; like those of HPAs, they are placed afresh after each change
        self._quota_usage = defaultdict[str, dict[int, Quantities]](dict)  # by quota and month
        self._surging: set[tuple[str, str, str]] = set()  # Deployments whose rollouts need quota for one more pod
        self._placer = self._build_placer(self._meter.state)
        self._hpas = list(self._find_following_hpas())
        for hpa in self._hpas:
            self._change_hpa(hpa, max_replicas=UNCAPPED_REPLICAS)
        self._read_changes()

    def grow(self, month: int) -> None:
        factor, state = self._timeline.factor(month), self._cluster.state
        wanted = [*self._added.items(), *self._placer.count_new_pods(factor)]
        self._replicas[month] = {key: steady.replicas for key, steady in self._placer.steady_states(factor).items()}
        self._cluster.floating = [pod for row, count in wanted for pod in _list_replicas(state, row, count)]

    def review(self, month: int, scheduled: ClusterState) -> bool:
        self._attempts[month] += 1
        factor = self._timeline.factor(month)
        lead = self._rate.factor(month + LEAD_MONTHS) / self._rate.factor(month)
        placer = self._build_placer(scheduled)
        reliefs = self._reliever.find_reliefs(placer, factor, lead=lead, attempt=self._attempts[month])
        for relief in reliefs:
            self._add_step(month, relief)
        raises = [relief for relief in reliefs if relief.lever is not Lever.DECIDE]
        for relief in raises:
            self._apply(relief)
        if raises:
            self._read_changes()
            self.grow(month)
        else:
            self._record_quotas(month, scheduled)
        return bool(raises)

    def find_hourly_shares(self, month: int, scheduled: ClusterState, week: MeasuredWeek) -> HourlyShares:
        return week.find_shares(
            scheduled, self._placer.demand.with_load(self._scope.times(self._timeline.factor(month)))
        )

    def finish(self, daemons_by_month: Sequence[int]) -> Iterable[PlanStep]:
        months, steps = len(daemons_by_month) - 1, list(self._steps.values())
        for hpa in self._hpas:
            steps += plan_max_replicas(hpa, partial(self._count_replicas, "/".join(hpa.target[1:]), months), months)
        return [*steps, *plan_quotas(Admission(self._cluster.state), cache(partial(self._sum_quota, months)), months)]

    def _build_placer(self, state: ClusterState) -> LoadPlacer:
        case = self._cluster.case
        return LoadPlacer(state, case.model, case.profile, self._scope, meter=self._meter.with_state(state))

    def _read_changes(self) -> None:
        """Measure from the changed workloads and HPAs on. The meter keeps what it has learnt from today's pods."""
        self._placer = self._build_placer(trial_state(self._cluster.state))
        self._meter = self._placer.meter

    def _find_following_hpas(self) -> Iterator[HorizontalPodAutoscaler]:
        """Yield the HPAs whose maxReplicas rises with the load. One that watches memory might take any number."""
        rows = self._placer.demand.rows
        for key, steady in self._placer.steady_states(1.0).items():
            is_following = key in rows and self._placer.follows[rows[key]]
            if is_following and steady.hpa.max_replicas > 1 and not steady.is_held_by_memory:
                yield steady.hpa

    # ---- changing the cluster

    def _apply(self, relief: Relief) -> None:
        state, workload = self._cluster.state, relief.cause.workload
        assert workload is not None
        if relief.lever is Lever.MIN_REPLICAS and (hpa := relief.cause.hpa):
            self._change_hpa(hpa, min_replicas=relief.amount, max_replicas=max(hpa.max_replicas, relief.amount))
            return
        pods = list_active_pods(state)[workload.full_key]
        owner = pod_top_owner(state, pods[0])
        if relief.lever is Lever.REPLICAS:
            self._added[owner] = relief.amount - len(pods)
            self._change_workload(owner, replace(workload, replicas=relief.amount))
            return
        self._change_workload(owner, replace(workload, template=relief.resize(workload.template)))
        self._surging |= {workload.full_key} if workload.kind == "Deployment" else set()
        resize = cache(relief.resize)
        for pod in pods:
            node, template = int(state.pod_node[pod]), resize(state.template_of(pod))
            # Even a new limit replaces the pod, and the scheduler need not choose the same node again.
            stays = node != PENDING and is_tied_to_node(state, pod)
            state.delete(pod, keep_claims=True)
            owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
            replacement = state.create(state.pod_names[pod], template, owner=owner, ordinal=ordinal)
            if stays:
                state.bind(replacement, node)

    def _change_workload(self, owner: int, changed: Workload) -> None:
        state = self._cluster.state
        workloads = (changed if old.full_key == changed.full_key else old for old in state.cluster.workloads)
        state.cluster = replace(state.cluster, workloads=tuple(workloads))
        state.apply(owner, changed)

    def _change_hpa(self, hpa: HorizontalPodAutoscaler, max_replicas: int, min_replicas: int | None = None) -> None:
        state = self._cluster.state
        changed = replace(hpa, max_replicas=max_replicas, min_replicas=min_replicas or hpa.min_replicas)
        hpas = (changed if old.key == hpa.key else old for old in state.cluster.autoscalers)
        state.cluster = replace(state.cluster, autoscalers=tuple(hpas))

    # ---- steps

    def _add_step(self, month: int, relief: Relief) -> None:
        """Record *relief*. It replaces an earlier attempt of this month, but keeps the cause of that."""
        shortage = relief.cause
        kind = CauseKind.OBJECTIVE if relief.objective else CauseKind.LOAD
        name = relief.objective or shortage.limited_by.value
        cause = Cause(kind=kind, name=name, failure=relief.failure, shortage=shortage)
        subject = shortage.subject
        amounts, place = {}, cause.name
        if relief.lever is not Lever.DECIDE:
            place = relief.container.name if relief.container else ""
            amounts = {".".join(CONTAINER_FIELDS.get(relief.lever, [REPLICAS])): relief.quantity}
        key = month, relief.lever, str(subject), place
        earlier = self._steps.get(key)
        changes = relief.changes
        if earlier:
            cause = earlier.cause
            changes += earlier.changes[len(changes) :]
        kind_of_step = StepKind(relief.lever)
        step = PlanStep(
            kind=kind_of_step, month=month, subject=str(subject), cause=cause, amounts=amounts, changes=changes
        )
        self._steps[key] = step

    def _record_quotas(self, month: int, state: ClusterState) -> None:
        admission, pods = Admission(state), list_active_pods(state) if self._surging else {}
        for namespace in list(admission.quotas):
            usage = admission.quota_usage(state, namespace, 0.0)
            for key in (key for key in self._surging if key[1] == namespace):
                usage = add_usage(usage, admission.pod_demands(state.template_of(pods[key][-1])))
            for name, amounts in usage.items():
                self._quota_usage[f"{namespace}/{name}"][month] = dict(amounts)

    def _count_replicas(self, workload: str, months: int, month: int) -> int:
        """Return the most replicas that *workload* needs up to *month*. Beyond *months*, they follow the rate."""
        replicas = max(self._replicas[earlier][workload] for earlier in range(min(month, months) + 1))
        return round(replicas * self._rate.factor(max(month, months)) / self._rate.factor(months))

    def _sum_quota(self, months: int, key: str, month: int) -> Quantities:
        """Return what the quota *key* must allow in *month*. Beyond *months*, all that has grown follows the rate."""
        usage = self._quota_usage[key]
        scale = Fraction(self._rate.factor(max(month, months)) / self._rate.factor(months))
        needed = dict(self._required.get(key, {}))
        for resource, amount in usage.get(min(month, months), {}).items():
            if resource in needed or amount != usage[0].get(resource):
                needed[resource] = Quantity(amount.value * scale, amount.family)
            else:
                needed[resource] = amount
        return needed


def _list_replicas(state: ClusterState, owner: int, count: int) -> Iterator[NewPod]:
    """Yield *count* more pods for the top-level *owner*, as admission has stored its last one."""
    controller = state.owners[owner]
    pods = list_active_pods(state).get(controller.full_key, [])
    for number in range(len(pods), len(pods) + count):
        if controller.kind == "StatefulSet":
            yield next_pod(state, owner, controller.workload.first_ordinal + number)
        elif pods:
            name, template = f"{controller.name}-load-{number}", state.template_of(pods[-1])
            yield NewPod(owner=int(state.pod_owner[pods[-1]]), name=name, template=template)
