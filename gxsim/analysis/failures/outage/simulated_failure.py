"""Simulate one failure and track what happens to the affected pods. All explanations of a failure build on this."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.races import OrderRuns, try_orders
from gxsim.analysis.fit.placement.new_node import is_fargate_pod
from gxsim.analysis.fit.placement.restarts import RestartChecks, check_restarts
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.node_pools.scale_up import can_get_new_nodes, can_trigger_scale_up
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners, pod_workload_key, pod_workload_kind
from gxsim.kube.state.selection import find_pods_named, pods_on_unknown_nodes
from gxsim.loader.scenario.targets import DOMAIN, KINDS, LABELS, POOL, ObjectTarget
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.reasons import Cause, Reason
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import PodFateRow
from gxsim.simulation.results.unrecovered import UnrecoveredRow

PERMANENT_FAILURE_HORIZON_S = 3600.0  # how long a failure that is never repaired is simulated
RECOVERY_S = 1800.0  # how long the simulation continues after a repair
SPOT_INTERRUPTION = "spot-interruption"
MAX_NODE_NAME_LENGTH = 24  # longer node names are left out of outage reasons


KindAndKey = tuple[str, str]  # workloads of two kinds may share a namespace/name


class NotReplaced(NamedTuple):
    """Why a pod is not replaced while the failure lasts."""

    cause: Cause
    why: Reason | str


class SimulatedFailure(ObservedRun):
    """The simulated failure of *targets* at *lost_s*. Get one from ``FailureSweep.inspect``.

    Further runs, such as the baseline, are simulated on demand. Pods and nodes are identified by their rows.

    Attributes
    ----------
    nodes, failed_pods
        The nodes that stop, and the pods that are made unresponsive.
    ends_s
        When the failure is repaired; inf if *duration_s* is None.
    state, timeline
        The cluster at the end of the run, and what the run recorded.
    ready, unready
        Masks of the pods that were serving just before the failure, and of those that ran without serving.
    """

    baseline: ObservedRun

    def __init__(
        self,
        start: SimulationStart,
        run: CompletedRun,
        targets: tuple[ObjectTarget, ...],
        *,
        lost_s: float,
        duration_s: float | None,
        baseline: Callable[[], ObservedRun],
        namespace: str,
        restarts: RestartChecks | None = None,
    ):
        super().__init__(start, Health(run.timeline, start.case.model), lost_s, baseline, namespace)
        self.run, self.targets, self._restarts = run, targets, restarts
        self.lost_s, self.duration_s = lost_s, duration_s
        self.ends_s = np.inf if duration_s is None else lost_s + duration_s
        self.nodes = sorted({row for target in targets for row in target.nodes})
        self.failed_pods = {pod for target in targets for pod in target.pods}
        self.ready, self.unready = self._readiness_before()
        self._unrecovered_cache: dict[float, list[UnrecoveredRow]] = {}

    def _repeat(self, faults: Sequence[Fault], until_s: float) -> CompletedRun:
        return next(simulate_failures(self.start, (), [RunSpec(faults=tuple(faults), horizon_s=until_s)]))

    def _readiness_before(self) -> tuple[NDArray[np.bool_], NDArray[np.bool_]]:
        """Return masks of the pods that were serving just before the failure, and of those running but not serving.

        Terminating pods are in neither, as they no longer count as replicas.
        """
        before_s = float(np.nextafter(self.lost_s, 0.0))
        names = ("pod_running", "pod_ready", "pod_serving", "pod_terminating")
        running, ready, serving, terminating = (self.timeline.at(name, before_s) > 0 for name in names)
        available = ready & serving & ~terminating
        return available, running & ~terminating & ~available

    def filter_by_namespace(self, pods_by_name: Mapping[str, list[int]]) -> dict[str, list[int]]:
        """Keep the entries whose name is in the requested namespace."""
        return {name: pods for name, pods in pods_by_name.items() if is_in_namespace(name, self.namespace)}

    def is_in_scope(self, pod: int) -> bool:
        """Return True if the pod is in the requested namespace and its node is known."""
        return super().is_in_scope(pod) and not self.on_unknown_node[pod]

    @cached_property
    def on_unknown_node(self) -> NDArray[np.bool_]:
        """A mask of the pods that a node failure may or may not affect, because the input does not show their node."""
        return pods_on_unknown_nodes(self.state) & bool(self.nodes)

    @cached_property
    def restart_checks(self) -> RestartChecks:
        """The obstacles to recreating each affected pod that existed before the failure. Bare pods are left out."""
        state = self.start.state
        pods = {*np.flatnonzero(np.isin(state.pod_node, self.nodes)).tolist(), *self.failed_pods}
        owned = (pod for pod in pods if self.is_in_scope(pod) and self.state.pod_owner[pod] != NO_OWNER)
        return self._restarts.limit_to(set(owned)) if self._restarts else check_restarts(self.case, state, owned)

    def surviving_pods(self) -> NDArray[np.bool_]:
        """Return a mask of the pods that were serving before the failure and are not hit by it."""
        surviving = self.ready & ~np.isin(self.timeline.at("pod_node", self.lost_s), self.nodes)
        surviving[list(self.failed_pods)] = False
        return surviving

    @cached_property
    def stopped_pods(self) -> list[int]:
        return self.pods_on_failed_nodes

    def unreachable_toleration_s(self, pod: int) -> float:
        """Return how long the pod stays on an unreachable node before it is evicted."""
        return toleration_s(self.state.template_of(pod).tolerations, [UNREACHABLE])

    @cached_property
    def fates(self) -> dict[int, PodFateRow]:
        """The outcome of each serving pod that the failure stopped: its row of the table ``pods``, by pod index."""
        rows, by_name = self.pods.records(), dict[str, PodFateRow]()
        serving_pods = {pod: self.state.pod_key(pod) for pod in self._find_ready_pods([row.pod for row in rows])}
        for row in rows:
            if row.lost_s >= self.lost_s:
                by_name.setdefault(row.pod_key, row)
        return {pod: by_name[name] for pod, name in serving_pods.items() if name in by_name}

    def _find_ready_pods(self, names: Sequence[str]) -> list[int]:
        """Return the pods with one of *names*, in any namespace, that were serving just before the failure."""
        return [pod for pod in find_pods_named(self.state, set(names)) if self.ready[pod]]

    @property
    def location_phrase(self) -> str:
        """The location of the failure as a phrase: ``on worker-2``, ``in zone a`` or ``on the failed nodes``."""
        if len(self.targets) == 1 and self.targets[0].kind in (*LABELS, DOMAIN, POOL):
            return f"in {KINDS[self.targets[0].kind][0]} {self.targets[0].name}"
        names = [self.state.nodes[row].name for row in self.nodes]
        if len(names) > 1:
            return "on the failed nodes"
        return describe_node_location(names[0])

    @cached_property
    def run_until_repair(self) -> CompletedRun:
        """The run up to the moment of the repair, or the whole run if there is no repair."""
        if self.duration_s is None:
            return self.run
        unrepaired = [replace(fault, duration_s=None) for fault in self.run.spec.faults]
        return self._repeat(unrepaired, self.lost_s + max(self.duration_s, BEGIN_S))

    def unrecovered_after(self, after_s: float) -> list[UnrecoveredRow]:
        """Return the rows of the table ``unrecovered`` at *after_s* after the repair, at most ``RECOVERY_S``."""
        if after_s not in self._unrecovered_cache:
            is_end = after_s >= RECOVERY_S
            run = self.run if is_end else self._repeat(self.run.spec.faults, self.ends_s + after_s)
            self._unrecovered_cache[after_s] = self._unrecovered_rows(run)
        return self._unrecovered_cache[after_s]

    def is_partly_evicted(self) -> bool:
        """Return True if a zone disruption (``ComputeZoneState``) stopped evictions after the first nodes.

        Which nodes come first depends on when each last renewed its Lease.
        """
        if len(self.nodes) < 3 or not any(fate.evicted_s for fate in self.fates.values()):
            return False
        return any(missing.cause == Cause.NOT_EVICTED for missing in self.not_replaced_by_workload.values())

    def try_orders(self, budget: WorkBudget, *, decides_verdict: bool) -> OrderRuns:
        """Repeat the failure in other orders of pods. See ``races.try_orders``."""
        spec = self.run.spec
        return try_orders(
            self.start,
            self.timeline,
            lambda start: next(simulate_failures(start, (), [spec])).timeline,
            from_s=self.lost_s,
            repair_s=None if self.duration_s is None else self.ends_s,
            unavailable=[tuple(self.nodes)] if self.nodes else [],
            only_with_preemption=self._do_pools_cover_all_pods(),
            budget=budget,
            decides_verdict=decides_verdict,
        )

    def _do_pools_cover_all_pods(self) -> bool:
        """Return True if no pod has to win a race, at the end or before the repair.

        If the repair comes before a permanent failure's run would end, order may decide which pods are back by then.
        """
        is_repaired_early = self.ends_s < failure_horizon_s(self.lost_s, None)
        if is_repaired_early or not self.state.cluster.node_pools or not self._do_pools_cover(self.state):
            return False
        return self.duration_s is None or self._do_pools_cover(self.run_until_repair.state)

    def _do_pools_cover(self, state: ClusterState) -> bool:
        """Return True if every new pod in *state* runs and could get a further node."""
        if state.pending_pods():
            return False
        created = np.flatnonzero(state.pod_active & (state.pod_created_s >= self.lost_s)).tolist()
        samples = {int(state.pod_template[pod]): pod for pod in created if can_trigger_scale_up(state, pod)}
        return bool(samples) and can_get_new_nodes(state, [*samples.values()], self.start.case.profile)

    def replacement_denial(self, pods: Sequence[int]) -> Denial | None:
        """Return why admission rejects the replacements of *pods* while the failure lasts, or None if it does not."""
        causes = PodReasons(self.run_until_repair.timeline)
        owners = dict.fromkeys(pod_top_owners(self.state)[list(pods)].tolist())
        return next((denial for owner in owners if (denial := causes.denial(owner))), None)

    def is_waiting_for_own_nodes(self, pods: Sequence[int]) -> bool:
        """Return True if the replacements of *pods* only wait for their per-pod nodes to start, as on Fargate."""
        reasons = (self.not_replaced_by_workload.get(identify_workload(self.state, pod)) for pod in pods)
        causes = {missing.cause for missing in reasons if missing}
        return causes == {Cause.UNSCHEDULABLE} and all(is_fargate_pod(self.state, pod) for pod in pods)

    @cached_property
    def is_repair_moot(self) -> bool:
        """True if the failed nodes were all deleted before their repair, as when a node pool replaces them."""
        if self.duration_s is None or not self.nodes or self.state.node_exists[self.nodes].any():
            return False
        return not self.run_until_repair.state.node_exists[self.nodes].any()

    def why_not_replaced(self, pod: int) -> NotReplaced | None:
        """Return what keeps the pod or its replacement from running just before the repair, or None."""
        workload = identify_workload(self.state, pod)
        of_pod = self.not_replaced_by_pod.get((workload, self.state.pod_names[pod]))
        return of_pod or self.not_replaced_by_workload.get(workload)

    @cached_property
    def not_replaced_by_workload(self) -> dict[KindAndKey, NotReplaced]:
        """The most common reason why pods are not replaced just before the repair, by workload.

        Pods that were ready take precedence: others may have been missing before the failure, for another reason.
        """
        with_named_pods = {workload for workload, _ in self.not_replaced_by_pod}
        counts: dict[KindAndKey, Counter[NotReplaced]] = {}
        for row in self._unrecovered_at_repair:
            workload = row.kind, row.workload
            if workload not in with_named_pods or (workload, row.pod) in self.not_replaced_by_pod:
                counts.setdefault(workload, Counter())[NotReplaced(row.cause, row.why)] += row.pods
        return {name: reasons.most_common(1)[0][0] for name, reasons in counts.items()}

    @cached_property
    def not_replaced_by_pod(self) -> dict[tuple[KindAndKey, str], NotReplaced]:
        """The reason why each formerly ready pod with a stable name is not replaced, by (workload, pod name)."""
        pods = self._find_ready_pods([row.pod for row in self._unrecovered_at_repair])
        ready = {(identify_workload(self.state, pod), self.state.pod_names[pod]) for pod in pods}
        rows = {((row.kind, row.workload), row.pod): row for row in self._unrecovered_at_repair}
        return {key: NotReplaced(row.cause, row.why) for key, row in rows.items() if key in ready}

    @cached_property
    def _unrecovered_at_repair(self) -> list[UnrecoveredRow]:
        return self._unrecovered_rows(self.run_until_repair)

    def _unrecovered_rows(self, run: CompletedRun) -> list[UnrecoveredRow]:
        """Return the rows of the table ``unrecovered``: the pods that are not serving at the end of *run*."""
        if run is self.run:
            return self.unrecovered
        return ObservedRun(self.start, Health(run.timeline, self.case.model), self.lost_s).unrecovered

    @cached_property
    def pods_on_failed_nodes(self) -> list[int]:
        """The pods on the failed nodes that were serving just before the failure."""
        return np.flatnonzero(self.ready & np.isin(self.timeline.at("pod_node", self.lost_s), self.nodes)).tolist()


def identify_workload(state: ClusterState, pod: int) -> KindAndKey:
    """Return the workload of *pod* as the columns ``kind`` and ``workload`` of the table ``unrecovered`` have it."""
    return pod_workload_kind(state, pod), pod_workload_key(state, pod)


def describe_node_location(name: str) -> str:
    """Return the phrase by which reasons refer to the failed node *name*."""
    return f"on {name}" if len(name) <= MAX_NODE_NAME_LENGTH else "on this node"


def build_target_faults(
    state: ClusterState, targets: Sequence[ObjectTarget], lost_s: float, duration_s: float | None
) -> tuple[Fault, ...]:
    """Build the faults that make *targets* fail from the time *lost_s* on, for *duration_s* (None for no repair).

    Nodes stop. Pods keep running but stop responding, because their controllers would replace killed pods at once.
    """
    reclaimed = sorted({row for target in targets if target.is_reclaimed for row in target.nodes})
    targets = [target for target in targets if not target.is_reclaimed]
    areas = {target: fault for target in targets if (fault := area_outage_fault(state, target, lost_s, duration_s))}
    nodes = sorted({row for target in targets if target.kind != DOMAIN and target not in areas for row in target.nodes})
    nodes = [row for row in nodes if row not in reclaimed]
    pods: dict[str, tuple[str, ...]] = {}
    for pod in sorted({row for target in targets for row in target.pods}):
        namespace = state.template_of(pod).namespace
        pods[namespace] = (*pods.get(namespace, ()), state.pod_names[pod])
    faults = [node_stop_fault([state.nodes[row].name for row in nodes], lost_s, duration_s)] if nodes else []
    faults += areas.values()
    if reclaimed:
        faults.append(replace(reclaim_fault(state, reclaimed, lost_s), name="loss/spot"))
    if domains := tuple(target.name for target in targets if target.kind == DOMAIN):
        selector = FaultSelector(failure_domains=domains)
        faults.append(replace(node_stop_fault((), lost_s, duration_s), name="loss/domains", selector=selector))
    if pods:
        failure = partial(Fault, kind="PodChaos", action="pod-failure", at_s=lost_s, duration_s=duration_s)
        faults.append(failure(name="loss/pods", selector=FaultSelector(pods=pods), parameters={"successors": True}))
    return tuple(faults)


def reclaim_fault(state: ClusterState, nodes: Sequence[int], notice_at_s: float) -> Fault:
    """Build the fault in which the cloud gives notice for the Spot *nodes*, and then terminates them."""
    selector = FaultSelector(nodes=tuple(state.nodes[node].name for node in nodes))
    return Fault(name="loss", kind="NodeChaos", action=SPOT_INTERRUPTION, selector=selector, at_s=notice_at_s)


def area_outage_fault(
    state: ClusterState, target: ObjectTarget, lost_s: float, duration_s: float | None
) -> Fault | None:
    """Build the outage of the zone or region *target*, in which node pools can start no node.

    Return None for other targets, and without node pools, where it is enough to stop the nodes.
    """
    kind = target.kind.capitalize()
    if not (state.cluster.node_pools and kind in LABELS and target.nodes):
        return None
    if target.name not in map(state.nodes[target.nodes[0]].labels.get, LABELS[kind]):
        return None  # a group of nodes with some other label
    stop = node_stop_fault([state.nodes[row].name for row in target.nodes], lost_s, duration_s)
    return replace(stop, name=f"loss/{target.name}", kind="ZoneChaos", action=f"{kind.lower()}-outage")


def failure_horizon_s(lost_s: float, duration_s: float | None) -> float:
    """Return when to end the run for a failure that begins at *lost_s*. A *duration_s* of None means no repair."""
    return lost_s + (PERMANENT_FAILURE_HORIZON_S if duration_s is None else duration_s + RECOVERY_S)
