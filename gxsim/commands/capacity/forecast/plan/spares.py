"""Decide which replicas may stay Pending after a failure, and plan the optional spare nodes that would run them.

A spare is never bought. It would absorb later growth, and so hide the nodes that growth needs.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from gxsim.analysis.capacity.sizing.limit import surviving_nodes
from gxsim.analysis.capacity.spare_replicas import SpareReplicas
from gxsim.analysis.fit.buying.buyer import NodeBuyer
from gxsim.analysis.fit.buying.market import Counts
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.expansion import MonthExpansion
from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind, build_node_step
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.plugins.inter_pod_affinity import InterPodAffinity
from gxsim.kube.scheduler.plugins.node_resources_fit import NodeResourcesFit
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import PENDING, ClusterState, pod_top_owner, pod_top_owners, pod_workload_key
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.fit_error import Constraint, Violation


class OptionalReplicas:
    """Selects the Pending replicas of *cluster* that are worth no purchase.

    Only required anti-affinity blocks such a replica, and at least half of its workload still runs. The members of a
    quorum need a majority.
    """

    def __init__(self, cluster: PlannedCluster):
        self._cluster = cluster
        self.spares = SpareReplicas(cluster.state, cluster.case.model)

    def select(
        self, before: ClusterState, after: ClusterState, pods: Sequence[int], *, needed: Collection[str] = ()
    ) -> list[int]:
        """Return the optional ones of the *pods* that are Pending *after* a failure. *needed* workloads have none."""
        by_owner: dict[int, bool] = {}
        optional = []
        for pod in pods:
            template = after.template_of(pod)
            if not template.pod_anti_affinity.required or template.pod_affinity.required:
                continue
            owner = pod_top_owner(after, pod)
            if owner not in by_owner:
                by_owner[owner] = pod_workload_key(after, pod) not in needed and self._keeps_enough(before, after, pod)
            if by_owner[owner] and self._is_blocked_only_by_anti_affinity(after, pod):
                optional.append(pod)
        return optional

    def _keeps_enough(self, before: ClusterState, after: ClusterState, pod: int) -> bool:
        """Return True if enough replicas of the workload of *pod* still run *after* the failure."""
        is_running = after.pod_active & (after.pod_node != PENDING) & surviving_nodes(after)[after.pod_node]
        owner = pod_top_owner(after, pod)
        return self.spares.has_enough_replicas(before, owner, after.template_of(pod), pod_top_owners(after)[is_running])

    def _is_blocked_only_by_anti_affinity(self, state: ClusterState, pod: int) -> bool:
        """Return True if anti-affinity keeps *pod* off every node that its other rules allow, however empty."""
        profile, is_surviving = self._cluster.profile, surviving_nodes(state)

        def has_node_without(*plugins: str) -> bool:
            filters = tuple(name for name in enabled_filters(profile) if name not in plugins)
            return bool((Framework(state, replace(profile, filters=filters)).feasible(pod) & is_surviving).any())

        if has_node_without(NodeResourcesFit.name):
            return False
        return has_node_without(NodeResourcesFit.name, InterPodAffinity.name)


class SparePlanner:
    """Plans the spare nodes with which the optional replicas of *cluster* would *survive* these failures too.

    ``workloads`` are those that the spares in ``steps`` are for. *unhelped* is as for ``MonthExpansion``.
    """

    def __init__(self, cluster: PlannedCluster, survive: FailureTolerance, unhelped: Collection[tuple[str, str]]):
        self._cluster, self._survive, self._unhelped = cluster, survive, unhelped
        self.replicas = OptionalReplicas(cluster)
        self.workloads: list[str] = []
        self.steps: list[PlanStep] = []
        self._without_spare: dict[str, str] = {}  # the kind of failure, by workload
        self._counts: Counts = (0,) * len(cluster.offers)

    def plan(self, month: int, optional: Mapping[str, str]) -> None:
        """Add the spares of *month*. *optional* has the failure after which each workload lacks optional replicas."""
        wanted = sorted(optional.keys() - {*self.workloads, *self._without_spare})
        while wanted:
            select = partial(self.replicas.select, needed=wanted)
            with_spares = self._cluster.with_nodes(self._counts)
            expansion = MonthExpansion(with_spares, self._survive, self._unhelped, select, is_thorough=True)
            buyer = NodeBuyer(expansion, expansion.market, np.ones(len(expansion.nothing)))
            if (counts := buyer.buy(expansion.nothing)) is not None:
                self._add(month, counts, {workload: optional[workload] for workload in wanted})
                return
            shortage = expansion.find_shortage(buyer.largest or expansion.nothing)
            hopeless = shortage.workload if shortage and shortage.workload in wanted else wanted[0]
            self._without_spare[hopeless] = optional[hopeless]
            wanted.remove(hopeless)

    def list_notes(self) -> Iterator[Note]:
        """Yield a note on each workload that lacks optional replicas with any number of nodes."""
        for workload, failure in self._without_spare.items():
            reason = f"it keeps enough replicas after the failure of a {'zone' if failure == 'zone' else 'node'}"
            yield Note(category=ASSUMED, subject=f"anti-affinity of {workload} needs no step", reason=reason)

    def _add(self, month: int, counts: Counts, failures: Mapping[str, str]) -> None:
        cluster, state = self._cluster, self._cluster.state
        homes = {pod_workload_key(state, pod): cluster.home_of(state, pod) for pod in state.bound_pods().tolist()}
        self.workloads += failures
        self._counts = tuple(old + new for old, new in zip(self._counts, counts, strict=True))
        for entry, count in zip(cluster.offers, counts, strict=True):
            if not count:
                continue
            workload = next((workload for workload in failures if homes.get(workload) == entry.pool), min(failures))
            cause = Cause(
                kind=CauseKind.RULE,
                name=InterPodAffinity.name,
                failure=failures[workload],
                workload=workload,
                violation=Violation(Constraint.POD_ANTI_AFFINITY),
            )
            self.steps.append(build_node_step(StepKind.SPARE, month, entry.pool, [(entry.offer, count)], cause))
