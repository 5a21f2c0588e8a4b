"""Find where pods run under a load factor once HPAs, the scheduler and node pools have caught up, without a clock.

The load rises first, and nodes fail afterwards. HPAs never scale in. As in a simulated rollout, one workload
after the other gets all its new pods. Where pods compete for capacity, ``LoadPlacer.reordered`` tries other orders.
"""

import copy
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, lru_cache, partial
from itertools import cycle
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import is_pinned_to_nodes, list_reschedulable_pods
from gxsim.analysis.fit.outcomes import Rescheduling, state_for_autoscalers
from gxsim.analysis.fit.utilisation.meter import TODAY, LoadMeter
from gxsim.analysis.fit.utilisation.table import Load, Pods, Utilisation
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.kube.controllers.admission.admission import AdmissionError
from gxsim.kube.controllers.hpa.steady_state import SettledHpa, find_steady_states
from gxsim.kube.demand.supply import NO_ROW, CpuModel
from gxsim.kube.node_pools.scale_up import PlannedNode, can_trigger_scale_up, plan_scale_up
from gxsim.kube.scheduler import SchedulerProfile, trial_state
from gxsim.kube.state import CPU, PENDING, READY, ClusterState, pod_top_owners
from gxsim.kube.state.node_pools import NO_NODE, Launch, PoolActivity
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import PoolRefusal, RefusalCause
from gxsim.model.spec.model import Model
from gxsim.simulation.reasons.pools import decisive_refusal
from gxsim.simulation.results.overloads import Bottleneck, Shortage
from gxsim.util.rng import Streams
lazy from gxsim.analysis.fit.placement.later_pods import find_autoscaled_workloads
lazy from gxsim.analysis.fit.placement.scale_up import ReplicaFactory

CACHED_PLACEMENTS = 3  # each holds a copy of the state


class _NewNodes(NamedTuple):
    """The ``nodes`` that pools add, the index of one for each pod row in ``hosts``, and why other pods get none."""

    nodes: Sequence[Node]
    hosts: Mapping[int, int]
    refusals: Mapping[int, Sequence[PoolRefusal]]


@dataclass(frozen=True, kw_only=True, eq=False)
class LoadPlacement:
    """The node of each pod of ``meter.state``, which is PENDING if it does not run.

    By row of the demand, ``stops`` says why a workload lacks pods. ``stranded`` are the pods that only failed nodes can
    run, which no capacity would help. If it ``is_contested``, several workloads got new pods and not all fit.
    """

    meter: LoadMeter
    nodes: NDArray[np.int64]
    is_broken: NDArray[np.bool_]
    stops: Mapping[int, Bottleneck] = field(default_factory=dict)
    stranded: Sequence[int] = ()
    is_contested: bool = False
    failed_nodes: Nodes = ()

    @property
    def cpu(self) -> CpuModel:
        return self.meter.cpu

    def measure(self, load: Load) -> Utilisation:
        """Return how full each limit is if these pods carry *load*."""
        return self.meter.measure(self._pods, load)

    def measure_pods(self, load: Load) -> tuple[Utilisation, NDArray[np.float64]]:
        """Like ``measure``, but also return the millicores that each pod needs."""
        return self.meter.measure_pods(self._pods, load)

    def measure_busiest_node(self, rows: Sequence[int], load: Load = TODAY) -> float:
        """Return the share of its CPU that *load* needs on the busiest node of the workloads in *rows*."""
        cpu, running = self.cpu, self._pods.running
        used_milli = np.minimum(self.measure_pods(load)[1], cpu.usable)
        shares = (cpu.host + np.bincount(self.nodes[running], used_milli[running], len(cpu.host))) / cpu.capacity
        return float(shares[self.nodes[running & np.isin(cpu.rows, rows)]].max(initial=0.0))

    @cached_property
    def _pods(self) -> Pods:
        running = self.nodes != PENDING
        return Pods(self.nodes, running, running & ~self.is_broken, self.failed_nodes)

    def without(self, failed_nodes: Nodes) -> LoadPlacement:
        """Return the placement right after *failed_nodes* fail, before any pod is replaced."""
        nodes = np.where(np.isin(self.nodes, failed_nodes), PENDING, self.nodes)
        return replace(self, nodes=nodes, stops={}, failed_nodes=failed_nodes)

    @cached_property
    def pods_by_key(self) -> dict[str, int]:
        state = self.cpu.state
        return {state.pod_key(pod): pod for pod in np.flatnonzero(state.pod_active).tolist()}


class LoadPlacer:
    """Places the pods of *state* under factors on the load in *scope*.

    ``follows`` is a mask of the meter's limits that this load fills. A scope of None stands for all except node memory.
    ``has_met_competition`` says whether, in any placement so far, a pod found no node or preempted another.
    *meter* is that of *state*, if the caller has one.
    """

    def __init__(
        self,
        state: ClusterState,
        model: Model,
        profile: SchedulerProfile,
        scope: LoadScope | None,
        began_unix_s: float = 0.0,
        meter: LoadMeter | None = None,
    ):
        self.state, self._model, self._profile = state, model, profile
        self.scope = (scope or LoadScope()).with_requests(state.cluster, model)
        self.meter = meter or LoadMeter(model, state, began_unix_s, node_memory=scope is not None)
        self.demand = self.meter.demand
        self._has_scope = scope is not None
        self._owners = {state.owners[row].key: row for row, _ in find_autoscaled_workloads(state)}
        self._pod_counts = Counter(pod_top_owners(state)[state.pod_active].tolist())
        self.build_load = cache(partial(self.scope.build_load, self.meter))
        self.steady_states = cache(self._find_steady_states)
        self.count_new_pods = cache(self._find_new_pods)
        self.has_met_competition = False
        self._use_order(0)

    @cached_property
    def follows(self) -> NDArray[np.bool_]:
        return self.scope.find_following(self.meter) if self._has_scope else np.ones(len(self.meter.limits), bool)

    def _use_order(self, number: int) -> None:
        self._order, self._ties = number, Streams(number) if number else None
        self.reschedule = lru_cache(1)(self._reschedule)
        self._with_replicas = lru_cache(CACHED_PLACEMENTS)(self._add_replicas)

    def reordered(self, number: int) -> LoadPlacer:
        """Return a placer for the *number*-th other order of workloads, in which ties are broken at random."""
        placer = copy.copy(self)
        placer._use_order(number)
        return placer

    def _schedule(self, state: ClusterState, failed_nodes: Nodes, pods: Sequence[int]) -> Rescheduling:
        """Schedule *pods*, or their replacements. Each other order puts another workload last, the smallest first."""
        if self._ties and pods:
            owners = pod_top_owners(state)
            request_by_owner = {int(owners[pod]): state.template_requests[state.pod_template[pod], CPU] for pod in pods}
            by_size = sorted(request_by_owner, key=request_by_owner.__getitem__)
            last = by_size.pop((self._order - 1) % len(by_size))
            shuffled = self._ties.generator("headroom/order").permutation(by_size).tolist()
            positions = {owner: position for position, owner in enumerate([*shuffled, last])}
            pods = sorted(pods, key=lambda pod: positions[owners[pod]])
        scheduled = FitChecker(state, self._profile).reschedule(failed_nodes, pods, ties=self._ties)
        self.has_met_competition |= bool(scheduled.pending or scheduled.preemptors)
        return scheduled

    def measure(self, factor: float, failed_nodes: Nodes = ()) -> Utilisation:
        """Return how full each limit is at *factor*, right after *failed_nodes* fail. Nothing is simulated."""
        return self.place(factor).without(failed_nodes).measure(self.build_load(factor))

    def _find_steady_states(self, factor: float) -> dict[str, SettledHpa]:
        loaded = self.demand.with_load(self.scope.times(factor))
        return find_steady_states(self.state.cluster, loaded, self._model.control_plane)

    def place(self, factor: float) -> LoadPlacement:
        """Return the placement with all nodes up."""
        return self._with_replicas(self.count_new_pods(factor))

    def _find_new_pods(self, factor: float) -> tuple[tuple[int, int], ...]:
        """Pair the index of each owner that its HPA scales out at *factor* with the number of new pods."""
        wanted = Counter[int]()
        for key, steady in self.steady_states(factor).items():
            owner, row = self._owners.get(key), self.demand.rows.get(key)
            if owner is not None and row is not None and self.follows[row]:
                wanted[owner] = steady.replicas - self._pod_counts[owner]
        return tuple(sorted((+wanted).items()))

    def _add_replicas(self, wanted: tuple[tuple[int, int], ...]) -> LoadPlacement:
        """Create and schedule the *wanted* pods of each owner, in the order in which the controllers would."""
        state, denied = trial_state(self.state), dict[int, Bottleneck]()
        factory, pods = ReplicaFactory(state), []
        for owner, count in wanted:
            try:
                for _ in range(count):
                    pods.append(factory.create(owner))
            except AdmissionError as error:
                stop = Bottleneck.QUOTA if error.denial.exceeded_quota else Bottleneck.ADMISSION
                denied[self.demand.rows[state.owners[owner].key]] = stop
        placement = self._place_on_pools(self._schedule(state, (), pods).state, denied)
        return replace(placement, is_contested=len(wanted) > 1 and bool(placement.stops))

    def _place_on_pools(self, state: ClusterState, denied: Mapping[int, Bottleneck]) -> LoadPlacement:
        """Add to *state* the nodes that pools launch for its Pending pods. *denied* are the stops by admission."""
        pending = [pod for pod in state.pending_pods() if can_trigger_scale_up(state, pod)]
        plan = plan_scale_up(state, pending, self._profile)
        if plan.nodes:
            rows = state.add_nodes([planned.node for planned in plan.nodes])
            for row, planned in zip(rows, plan.nodes, strict=True):
                state.bind_all(list(planned.pods), [row] * len(planned.pods))
            state.allocatable[rows] = state.requested[rows]  # the rest may be needed by DaemonSets
        meter = self.meter.with_state(state)
        is_up = np.append((state.node_down == 0) & (state.node_ready == READY), False)
        nodes = np.where(state.pod_active & is_up[state.pod_node], state.pod_node, PENDING)
        stops = {int(meter.cpu.rows[pod]): _explain_pending(why) for pod, why in plan.refusals.items()}
        is_broken = state.details.pod_stuck[: len(nodes)] & ~state.pod_ready
        return LoadPlacement(meter=meter, nodes=nodes, is_broken=is_broken, stops={**stops, **denied})

    def _reschedule(self, placement: LoadPlacement, failed_nodes: Nodes, *, is_zone: bool) -> LoadPlacement:
        """Return *placement* after *failed_nodes* have failed and their pods have been replaced where possible."""
        before, cpu = placement.cpu.state, placement.cpu
        rescheduled = self._schedule(before, failed_nodes, list_reschedulable_pods(before, failed_nodes))
        after, new, count = rescheduled.state, self._plan_nodes(rescheduled), len(placement.nodes)
        survivors = placement.without(failed_nodes).nodes
        nodes = np.where(after.pod_active[:count], survivors, PENDING)

        def original(pod: int) -> int:  # a replacement has the name of the pod that it replaces
            return pod if pod < count else placement.pods_by_key[after.pod_key(pod)]

        for pod in (count + np.flatnonzero(after.pod_active[count:])).tolist():
            nodes[original(pod)] = after.pod_node[pod]
        for pod, index in new.hosts.items():
            nodes[original(pod)] = len(before.nodes) + index
        left = np.flatnonzero((nodes == PENDING) & (survivors != placement.nodes) & (cpu.rows != NO_ROW)).tolist()
        refusals = {original(pod): refusals for pod, refusals in new.refusals.items()}
        stranded = [
            pod for pod in left if pod not in refusals or is_pinned_to_nodes(before, pod, failed_nodes, is_zone=is_zone)
        ]
        pending = {int(cpu.rows[pod]): _explain_pending(why) for pod, why in refusals.items() if pod not in stranded}
        competitors = set(before.pod_template[survivors != placement.nodes].tolist())
        is_contested = placement.is_contested or (len(competitors) > 1 and bool(pending))
        return replace(
            placement,
            meter=placement.meter.with_nodes(new.nodes) if new.nodes else placement.meter,
            nodes=nodes,
            stops={**placement.stops, **pending},
            stranded=stranded,
            is_contested=is_contested,
            failed_nodes=failed_nodes,
        )

    def _plan_nodes(self, rescheduled: Rescheduling) -> _NewNodes:
        """Find the nodes that pools add or replace for the pods that *rescheduled* leaves Pending."""
        pending = [decision.pod for decision in rescheduled.pending]
        if not (pending and rescheduled.state.cluster.node_pools):
            return _NewNodes((), {}, dict.fromkeys(pending, ()))
        state = state_for_autoscalers(rescheduled, self._profile)
        starting = state.records.read(PoolActivity).starting
        plan = plan_scale_up(state, [*(pod for launch in starting for pod in launch.pods), *pending], self._profile)
        launches: list[Launch | PlannedNode] = [*starting, *plan.nodes]
        hosts = {pod: index for index, launch in enumerate(launches) for pod in launch.pods}
        spare = [index for index, launch in enumerate(starting) if launch.replaces != NO_NODE] or range(len(launches))
        others = (pod for pod in pending if pod not in hosts and pod not in plan.refusals)
        hosts |= zip(others, cycle(spare), strict=False)
        refusals = {pod: plan.refusals[pod] for pod in pending if pod in plan.refusals}
        return _NewNodes([launch.node for launch in launches], hosts, refusals)

    def explain(self, placement: LoadPlacement, utilisation: Utilisation, row: int, factor: float) -> Shortage:
        """Describe the shortage in *row* of *utilisation*, and what keeps its workload from more pods at *factor*."""
        shortage = placement.meter.explain(utilisation, row)
        if shortage.workload is None or (shortage.has_hot_pods and utilisation.pods[row]):  # More pods would not help.
            return shortage
        key = shortage.workload.key
        if key in self.demand.rows and (stop := placement.stops.get(self.demand.rows[key])):
            return shortage._replace(bottleneck=stop, is_down=not utilisation.pods[row])
        steady = self.steady_states(factor).get(key)
        return shortage._replace(bottleneck=Bottleneck.MAX_REPLICAS) if steady and steady.is_capped else shortage


def _explain_pending(refusals: Sequence[PoolRefusal]) -> Bottleneck:
    """Name what keeps a pod Pending that got these *refusals* from the node pools."""
    if any(refusal.cause.is_unknown for refusal in refusals):
        return Bottleneck.UNKNOWN_POOL
    decisive = decisive_refusal(refusals)
    is_limit = decisive is not None and decisive.cause in (RefusalCause.AT_LIMIT, RefusalCause.AT_CLUSTER_LIMIT)
    return Bottleneck.POOL_LIMIT if is_limit else Bottleneck.NODES
