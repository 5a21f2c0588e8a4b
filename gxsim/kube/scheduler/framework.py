"""The scheduling framework: filter nodes, score them, pick the best, and bind the pod."""

from collections.abc import Callable, Generator, Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache, partial
from itertools import pairwise, product
from operator import attrgetter
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.active_plugins import ActivePlugins, WeightedScore
from gxsim.kube.scheduler.batch import prepare_batch
from gxsim.kube.scheduler.binding_log import BindingLog
from gxsim.kube.scheduler.cached_scores import INFEASIBLE, CachedScores
from gxsim.kube.scheduler.caches import DemandCache, FailureCache, PinnedPods
from gxsim.kube.scheduler.decision import Decision, Diagnosis, Nomination, SchedulingExplanation
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.observed_failures import OBSERVED_REJECTION, ObservedRejections, nodes_still_rejecting
from gxsim.kube.scheduler.plugin import Demand, FilterContext
from gxsim.kube.scheduler.plugins.scheduling_gates import gated_rejection
from gxsim.kube.scheduler.preemption import DefaultPreemption
from gxsim.kube.scheduler.redundancy import RedundancyTieBreaker
from gxsim.kube.scheduler.status import ALL, Rejection
from gxsim.kube.scheduler.trial import FitTrial
from gxsim.kube.scheduler.volumes import PodVolumes, bind_volumes
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.control_plane import NodeReservations
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE, SchedulerProfile
from gxsim.util.rng import Streams

_MIN_BATCH_SIZE = 8  # Smaller batches are faster one by one.
_MAX_BATCH_SIZE = 1024
_MAX_UNDONE_BINDINGS = 20_000  # Temporary pods may lengthen the binding log by this much before it is rebuilt.


class Framework:
    """Schedules single pods or batches of identical pods against the current state.

    Ties go to the first node by name, so that every command agrees on placement, unless the profile has a
    ``node_order``. If *ties* is given, they are broken randomly as in the real scheduler. *budgets* returns the PDBs
    with their current status for preemption; by default the status in the input is used.
    """

    def __init__(
        self,
        state: ClusterState,
        profile: SchedulerProfile = DEFAULT_PROFILE,
        ties: Streams | None = None,
        budgets: Callable[[], Sequence[PodDisruptionBudget]] | None = None,
    ):
        self.state = state
        self.profile = profile
        self._read_records()
        self._ties = ties
        groups = profile.redundancy_groups
        self._redundancy = None if groups is None else RedundancyTieBreaker(state, groups)
        self._get_pdbs = self._get_current_pdbs = budgets or partial(attrgetter("cluster.disruption_budgets"), state)
        self._rebuild()
        self._node_revision, self._cluster = state.node_revision, state.cluster
        self._terms = 0  # Number of known affinity terms.

    def _read_records(self) -> None:
        promises = self.state.records.get_or_create(NodeReservations)
        self.nominated = promises.nominated  # pod -> node nominated by preemption
        self.assumed = promises.assumed  # pod -> node reserved while its volumes are provisioned
        self._observed_rejections = self.state.records.get_or_create(ObservedRejections)

    def _rebuild(self) -> None:
        """Rebuild the node index, plugins and caches, which all depend on node labels."""
        self._label_revision = self.state.label_revision
        self._nodes = NodeTable(self.state, self.profile.node_order)
        self._bindings = BindingLog(self.state)
        self._max_log_length = 4 * len(self._bindings) + 1000
        self._plugins = ActivePlugins(self._nodes, self._bindings, self.profile)
        self._demands = DemandCache(self._plugins, self._bindings)
        self._pinned = PinnedPods(self._plugins, self.profile)
        self._preemption = DefaultPreemption(self.state, self._ties)
        self._failures = FailureCache(self.state, self._plugins)

    # ---- races with the controllers ----------------------------------------------------------------------------

    def arrival_order(self, pods: Sequence[int]) -> list[int]:
        """Return *pods*, which were created at the same instant, in the order in which they reach the scheduler.

        Their controllers run concurrently, so the order is random if ties are. Otherwise it is the order of creation.
        """
        ordered = sorted(pods)
        if self._ties is None or len(ordered) < 2:
            return ordered
        draws = self._ties.draw("scheduler/arrival", self.state.pod_draw_key[ordered])
        return [ordered[index] for index in draws.argsort().tolist()]

    @contextmanager
    def random_ties(self, ties: Streams) -> Iterator[None]:
        """Within the block, break the ties between nodes with *ties*. This keeps all caches."""
        usual, self._ties = self._ties, ties
        try:
            yield
        finally:
            self._ties = usual

    @contextmanager
    def lagging_pdb_status(self, pods: Sequence[int]) -> Iterator[None]:
        """Let all preemptions by *pods* in the block see the same PDB status. With random ties, half of the blocks do.

        The scheduler reads the status from its informer (getPodDisruptionBudgets in pkg/scheduler/framework/
        preemption). Unlike an eviction, a preemption changes it only once the disruption controller has synced.
        """
        # The draw belongs to the pod of the highest priority, so that pods which preempt nothing do not shift it.
        _, key = max((self.state.template_of(pod).priority, int(self.state.pod_draw_key[pod])) for pod in pods)
        if self._ties is None or self._ties.draw_one("scheduler/pdb-lag", key) < 0.5:
            self._get_pdbs = cache(self._get_current_pdbs)
        try:
            yield
        finally:
            self._get_pdbs = self._get_current_pdbs

    # ---- one attempt -------------------------------------------------------------------------------------------

    def decide(self, pod: int) -> Decision:
        """Choose a node for *pod* without binding it. If none fits, include the diagnosis and preemption result."""
        template = self.state.template_of(pod)
        if template.scheduling_gates and self.profile.scheduling_gates:
            return self._gated(pod, template)
        if template.node_affinity is not None and (node := self._pinned_node(pod, template)) != PENDING:
            return Decision(pod, node, self._nodes.names)
        if self._failures.has_failed_before(pod) and (known := self._find_known_failure(pod)):
            return known
        if not self.assumed:
            return self._choose_node(pod, *self._look_up(pod))
        with self._attempt(pod) as (demand, cached):
            return self._choose_node(pod, demand, cached)

    def _choose_node(self, pod: int, demand: Demand, cached: CachedScores) -> Decision:
        """Filter and score the nodes for *pod*."""
        feasible = self._feasible(pod, demand, cached)
        if not np.count_nonzero(feasible):
            return self._cached_failure(pod, demand)
        return Decision(pod, self._find_best_node(pod, demand, cached, feasible), self._nodes.names)

    def choose_among(self, pod: int, nodes: NDArray[np.bool_]) -> int:
        """Return the node for *pod* if only those in the mask *nodes* had capacity, or PENDING if it fits on none.

        Unlike a cordon, this keeps all caches. It neither diagnoses a failure nor looks for pods to preempt.
        """
        with self._attempt(pod) as (demand, cached):
            feasible = self._feasible(pod, demand, cached) & nodes
            return self._find_best_node(pod, demand, cached, feasible) if np.count_nonzero(feasible) else PENDING

    def _find_best_node(self, pod: int, demand: Demand, cached: CachedScores, feasible: NDArray[np.bool_]) -> int:
        scores = self._plugins.relative_scores(demand, feasible)
        scores = [weighted for weighted in scores if not isinstance(weighted[2], int)]  # Equal scores decide nothing.
        node = self._choose(pod, self._ranked(cached, feasible, scores))
        if node in cached.overrated:
            cached.settle()
            node = self._choose(pod, self._ranked(cached, feasible, scores))
        return node

    def decide_batches(self, pods: Iterable[int]) -> Iterator[list[Decision]]:
        """Yield the scheduling decisions for *pods* in order, with consecutive identical pods in batches.

        The caller must bind each batch before taking the next. Pods in a batch of several always have a node and no
        PVCs.
        """
        rows = list(pods)
        templates, owners = self.state.pod_template[rows], self.state.pod_owner[rows]
        firsts = 1 + np.flatnonzero((templates[1:] != templates[:-1]) | (owners[1:] != owners[:-1]))
        for first, end in pairwise([0, *firsts.tolist(), len(rows)]):
            done = (yield from self._decide_identical(rows[first:end])) if end - first >= _MIN_BATCH_SIZE else 0
            for pod in rows[first + done : end]:
                yield [self.decide(pod)]

    def diagnose(self, pod: int) -> Diagnosis:
        """Return every node's rejection of *pod*, without scoring the nodes or binding it."""
        if not self.assumed:
            return self._diagnose(pod, self._look_up_demand(pod))
        with self._attempt(pod) as (demand, _):
            return self._diagnose(pod, demand)

    def explain(self, pod: int) -> SchedulingExplanation:
        """Return every node's rejection or scores for *pod*, without binding it."""
        with self._attempt(pod) as (demand, cached):
            diagnosis = self._diagnose(pod, demand)
            feasible = self._feasible(pod, demand, cached)
            if not feasible.any():
                return SchedulingExplanation(pod, diagnosis, feasible, {}, np.full(self._nodes.count, -1), ())
            total = np.where(feasible, self._exact_ranks(demand, cached, feasible) // self._nodes.count, -1)
            scores = self._plugins.scores(demand, feasible)
        best = np.flatnonzero(total == total.max())
        by_name = best[np.argsort(self._nodes.rank[best])]
        return SchedulingExplanation(pod, diagnosis, feasible, scores, total, tuple(by_name.tolist()))

    def prepared(self, pod: int, plugin: str) -> Any:
        """Return the data that the named *plugin* keeps for scheduling *pod*, or None if the plugin skips it.

        This is the up-to-date result of the plugin's ``prepare``, such as the pod counts per domain of
        PodTopologySpread.
        """
        return self._look_up_demand(pod).prepared.get(plugin)

    def feasible(self, pod: int) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes on which *pod* fits, or of only its nominated node if that fits."""
        with self._attempt(pod) as (demand, cached):
            return self._feasible(pod, demand, cached)

    def eligible(self, template: PodTemplate) -> NDArray[np.bool_]:
        """Return the mask of nodes that pass the filters on node properties: name, labels, taints and cordons."""
        self._refresh_caches()
        return self._demands.cached_constraints(template).mask

    def eligibility_key(self, template: PodTemplate) -> Hashable:
        """Return a key that is equal for templates with the same ``eligible`` nodes, however the nodes change."""
        return self._plugins.filter_key(template)

    def fits_in_place_of(self, pod: int, others: Iterable[int]) -> list[bool]:
        """Return, for each of the bound pods *others*, whether *pod* would fit on its node if only it were removed."""
        demand = self._look_up_demand(pod)
        trial, fits = FitTrial(self._plugins, self._bindings, demand, {}), []
        for other in others:
            trial.remove(other, node := self.state.pod_node.item(other))
            fits.append(demand.mask.item(node) and trial.admits(node))
            trial.undo()
        return fits

    def pods_per_node(self, pod: int) -> dict[str, float]:
        """Return how many copies of *pod* each inter-pod filter allows per node, by plugin name.

        See ``PodFilter.pods_per_node``. A value may be inf. It is 0 if placing a copy can change the filter's result on
        other nodes, so that no per-node number applies.
        """
        demand = self._look_up_demand(pod)
        return {plugin.name: plugin.pods_per_node(demand) for plugin in demand.filters}

    def preempt(self, pod: int, decision: Decision) -> Nomination | None:
        """Return the preemption nominated in *decision*, or None if preemption does not help or was not needed."""
        nomination = decision.nomination
        return nomination if nomination is not None and nomination.node != PENDING else None

    def bind(self, pod: int, node: int) -> None:
        """Bind the pod's unbound PVCs, then bind *pod* to *node*."""
        self.bind_volumes(pod, node)
        self.state.bind(pod, node)
        self.forget(pod)

    def bind_all(self, decisions: Sequence[Decision]) -> None:
        """Bind the scheduled pods in one batch of *decisions*."""
        if len(decisions) > 1:
            self.state.bind_all([decision.pod for decision in decisions], [decision.node for decision in decisions])
        elif decisions[0].scheduled:
            self.bind(decisions[0].pod, decisions[0].node)

    def volumes_for(self, pod: int, node: int) -> PodVolumes:
        """Return the PVCs that binding *pod* to *node* would bind to existing PVs or provision."""
        template = self.state.template_of(pod)
        return self._plugins.binding.volumes_for(template, node) if template.claims else PodVolumes()

    def bind_volumes(self, pod: int, node: int) -> None:
        """Bind or provision the pod's unbound PVCs for *node*."""
        if self.state.template_of(pod).claims:
            bind_volumes(self.state, self.volumes_for(pod, node), node)

    def nominate(self, pod: int, node: int) -> None:
        """Nominate *node* for *pod*, which then tries it first, while pods of lower priority leave capacity for it.

        Lower-priority pods lose their nominations for that node (getLowerPriorityNominatedPods in
        pkg/scheduler/framework/preemption).
        """
        priority = self._priority(pod)
        for other in [other for other, at in self.nominated.items() if at == node and self._priority(other) < priority]:
            del self.nominated[other]
        self.nominated[pod] = node

    def assume(self, pod: int, node: int) -> None:
        """Reserve capacity on *node* for *pod* while it waits for its volumes."""
        self.assumed[pod] = node

    def forget(self, pod: int) -> None:
        """Clear the pod's nomination and reservation."""
        self.nominated.pop(pod, None)
        self.assumed.pop(pod, None)

    @contextmanager
    def temporary_pods(self) -> Iterator[None]:
        """Undo the creation of pods and PVCs within the block, but keep what is cached about all other pods.

        The block may also move other pods, if it puts them back. It must change nothing else.
        """
        state = self.state
        self._refresh_caches()
        earlier = state.copy()
        try:
            yield
        finally:
            bound = state.bound_pods()
            for pod in bound[bound >= len(earlier.pod_names)].tolist():
                state.unbind(pod)
            self._bindings.catch_up()
            uses_devices = any(template.resource_claims for template in state.templates)  # They are cached by record.
            state.restore(earlier)
            self._read_records()
            if uses_devices or len(self._bindings) > self._max_log_length + _MAX_UNDONE_BINDINGS:
                self._rebuild()
            else:
                self._bindings.resume()
                self._demands.forget_undone()
                self._preemption = DefaultPreemption(state, self._ties)
                self._failures = FailureCache(state, self._plugins)

    # ---- fast paths for identical and pinned pods --------------------------------------------------------------

    def _decide_identical(self, pods: list[int]) -> Generator[list[Decision], None, int]:
        """Yield decisions for the identical *pods* while batching is possible, and return how many were decided.

        After each short batch, exponentially more pods are scheduled singly before batching is tried again.
        """
        done = singles = 0
        while len(pods) - done >= _MIN_BATCH_SIZE and (
            nodes := self._schedule_batch(pods[done : done + _MAX_BATCH_SIZE])
        ):
            yield [Decision(pod, node, self._nodes.names) for pod, node in zip(pods[done:], nodes, strict=False)]
            done += len(nodes)
            singles = 2 * singles + 1 if len(nodes) < _MIN_BATCH_SIZE else 0
            yield from ([self.decide(pod)] for pod in pods[done : done + singles])
            done += singles
        return done

    def _schedule_batch(self, pods: list[int]) -> list[int]:
        """Return the nodes for a leading batch of the identical *pods*, or an empty list if they cannot be batched."""
        template = self.state.template_of(pods[0])
        if template.claims or template.scheduling_gates or self.has_exceptions or self._redundancy:
            return []
        demand, cached = self._look_up(pods[0])
        feasible = self._feasible(pods[0], demand, cached)
        if (batch := prepare_batch(self._plugins, demand, cached, feasible)) is None:
            return []
        return batch.nodes_for(pods, self._exact_ranks(demand, cached, feasible), self._choose if self._ties else None)

    def _pinned_node(self, pod: int, template: PodTemplate) -> int:
        """Return the node that *pod* is pinned to if it certainly fits there, or PENDING to request a full attempt."""
        self._refresh_caches()
        node = self._pinned.pinned_node(template)
        if node == PENDING or self._observed_rejections.requested or self.assumed or node in self.nominated.values():
            return PENDING
        return node if self._pinned.surely_fits(pod, node, self._demands.build_demand) else PENDING

    @property
    def has_exceptions(self) -> bool:
        """True if reservations or observed failures reject pods in ways that the plugins do not see."""
        return bool(self.nominated or self.assumed or self._observed_rejections.requested)

    # ---- filtering and node selection --------------------------------------------------------------------------

    @contextmanager
    def _attempt(self, pod: int) -> Iterator[tuple[Demand, CachedScores]]:
        """Yield the scheduling inputs of *pod*, in whose pod counts and resource scores the assumed pods are bound.

        Source: AssumePod in kubernetes pkg/scheduler/backend/cache.
        """
        if not self.assumed:
            yield self._look_up(pod)
            return
        others = [other for other in self.assumed if other != pod and self._is_waiting(other)]
        self._refresh_caches()
        signatures = self._bindings.signatures_of(self.state.pod_template[others]).tolist()
        demand, cached = self._look_up(pod)
        nodes = [self.assumed[other] for other in others]
        bindings = list(zip(signatures, nodes, strict=True))
        for counts, (signature, node) in product(demand.counts, bindings):
            counts.adjust(signature, node, 1)
        try:
            with cached.counting(others, nodes):
                yield demand, cached
        finally:
            for counts, (signature, node) in product(demand.counts, bindings):
                counts.adjust(signature, node, -1)

    def _is_waiting(self, pod: int) -> bool:
        return bool(self.state.pod_exists.item(pod) and self.state.pod_node.item(pod) == PENDING)

    def _feasible(self, pod: int, demand: Demand, cached: CachedScores) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes on which the pod fits, or of only its nominated node if that fits."""
        feasible = cached.feasible
        for plugin in demand.filters:
            verdict = plugin.filter(demand, ALL, FilterContext(self.state.requested))
            if verdict is not None:
                feasible = feasible & verdict.passes
        if self._observed_rejections.requested:
            feasible = feasible.copy()
            feasible[nodes_still_rejecting(self.state, pod, self._observed_rejections)] = False
        if (self.nominated or self.assumed) and np.count_nonzero(feasible):
            feasible = feasible.copy()
            feasible[list(self._reservation_rejections(pod, demand, feasible))] = False
            nominated_node = self.nominated.get(pod, PENDING)
            if nominated_node != PENDING and feasible[nominated_node]:
                feasible = np.arange(self._nodes.count) == nominated_node
        return feasible

    def _ranked(
        self, cached: CachedScores, feasible: NDArray[np.bool_], scores: list[WeightedScore]
    ) -> NDArray[np.int64]:
        """Return a rank per node: the *cached* rank plus the weighted *scores* that depend on the feasible set.

        A rank encodes the total score with the node name as a tie-breaker, and higher is better. Nodes that are not
        *feasible* get INFEASIBLE.
        """
        ranked = cached.ranked
        for _, weight, score in scores:
            ranked = ranked + score * (weight * self._nodes.count)
        return ranked if feasible is cached.feasible else np.where(feasible, ranked, INFEASIBLE)

    def _exact_ranks(self, demand: Demand, cached: CachedScores, feasible: NDArray[np.bool_]) -> NDArray[np.int64]:
        """Return every node's rank (total score, ties broken by name), computing any that *cached* only estimates."""
        cached.settle()
        return self._ranked(cached, feasible, self._plugins.relative_scores(demand, feasible))

    def _reservation_rejections(self, pod: int, demand: Demand, feasible: NDArray[np.bool_]) -> dict[int, Rejection]:
        """Return the rejection of each *feasible* node on which the pod does not fit beside the reserved pods."""
        reserved = self._reserved_pods(pod)
        trial = FitTrial(self._plugins, self._bindings, demand, reserved, self.assumed)
        return trial.rejections_with_reserved([node for node in reserved if feasible.item(node)])

    def _reserved_pods(self, pod: int) -> dict[int, list[int]]:
        """Return the pods that *pod* must leave capacity for, by node.

        These are all assumed pods, and the nominated pods of equal or higher priority.
        """
        priority = self._priority(pod)
        others: dict[int, list[int]] = {}
        for other, node in {**self.nominated, **self.assumed}.items():
            is_ahead = other in self.assumed or self._priority(other) >= priority
            if is_ahead and other != pod and self._is_waiting(other):
                others.setdefault(node, []).append(other)
        return others

    def _priority(self, pod: int) -> int:
        return self.state.template_of(pod).priority

    def _choose(self, pod: int, ranked: NDArray[np.int64], nodes: NDArray[np.intp] | None = None) -> int:
        """Return the index of a top-scoring node in *ranked*, breaking ties by name, redundancy or a random draw.

        If *ranked* covers only some nodes, *nodes* holds their rows.
        """
        best = int(ranked.argmax())
        if self._ties is None and self._redundancy is None:
            return best
        equal = np.flatnonzero(ranked >= ranked[best] - ranked[best] % self._nodes.count)
        if self._redundancy:  # Such pods are never batched, so *ranked* covers all nodes.
            return self._redundancy.choose(pod, equal, self._nodes, self.assumed)
        if len(equal) == 1 or self._ties is None:
            return best
        keys = self.state.node_draw_key[equal if nodes is None else nodes[equal]] ^ self.state.pod_draw_key[pod]
        return int(equal[self._ties.draw("scheduler/ties", keys).argmin()])

    # ---- failures ----------------------------------------------------------------------------------------------

    def _find_known_failure(self, pod: int) -> Decision | None:
        """Return the failure that an equivalent pod has had since the cluster last changed, if any."""
        if self._is_exceptional(pod):
            return None
        self._refresh_caches()
        return self._failures.find(pod)

    def _cached_failure(self, pod: int, demand: Demand) -> Decision:
        """Diagnose an unschedulable pod, reusing the result for equivalent pods until the cluster changes."""
        if self._is_exceptional(pod):
            return self._diagnose_and_preempt(pod, demand)
        self._failures.classify(pod, demand)
        if known := self._failures.find(pod):
            return known
        decision = self._diagnose_and_preempt(pod, demand)
        if self.preempt(pod, decision) is None:  # The choice of victims also depends on PDBs and start times.
            self._failures.add(decision)
        return decision

    def _is_exceptional(self, pod: int) -> bool:
        """Return True if a reservation or an observed failure may set *pod* apart from equivalent pods."""
        return bool(self._observed_rejections.requested) or pod in self.nominated or pod in self.assumed

    def _diagnose_and_preempt(self, pod: int, demand: Demand) -> Decision:
        """Diagnose an unschedulable pod and look for pods to preempt."""
        diagnosis = self._diagnose(pod, demand)
        decision = Decision(pod, PENDING, self._nodes.names, diagnosis)
        if self.profile.preemption:
            trial = FitTrial(self._plugins, self._bindings, demand, self._reserved_pods(pod), self.assumed)
            nominated = self.nominated.get(pod, PENDING)
            decision.nomination = self._preemption.nominate(pod, trial, diagnosis, nominated, self._get_pdbs)
        return decision

    def _diagnose(self, pod: int, demand: Demand) -> Diagnosis:
        """Find each node's first rejection of *pod*, including observed failures and capacity reserved for others."""
        diagnosis = self._plugins.diagnose(demand, FilterContext(self.state.requested))
        if self._observed_rejections.requested and diagnosis.pod is None:
            rejecting = nodes_still_rejecting(self.state, pod, self._observed_rejections)
            diagnosis = diagnosis.with_rejections(
                {node: OBSERVED_REJECTION for node in rejecting if diagnosis.codes[node] == 0}
            )
        if (self.nominated or self.assumed) and diagnosis.pod is None:
            return diagnosis.with_rejections(self._reservation_rejections(pod, demand, diagnosis.codes == 0))
        return diagnosis

    def _gated(self, pod: int, template: PodTemplate) -> Decision:
        """Build the decision for a pod that its scheduling gates keep Pending."""
        diagnosis = Diagnosis(np.where(self.state.node_exists, 0, -1), (), gated_rejection(template))
        return Decision(pod, PENDING, self._nodes.names, diagnosis, gated=True)

    # ---- caches ------------------------------------------------------------------------------------------------

    def _look_up(self, pod: int) -> tuple[Demand, CachedScores]:
        """Return the scheduling inputs of *pod* and its node scores, both updated to the current state."""
        self._refresh_caches()
        return self._demands.look_up(pod)

    def _look_up_demand(self, pod: int) -> Demand:
        self._refresh_caches()
        return self._demands.look_up_demand(pod)

    def _refresh_caches(self) -> None:
        """Read new bindings, and invalidate the caches affected by changed nodes, objects or affinity terms."""
        state = self.state
        grown = state.node_revision != self._node_revision and len(self._bindings) > self._max_log_length
        if state.label_revision != self._label_revision or grown:  # Rebuilding also truncates a long binding log.
            self._rebuild()
        if state.node_revision != self._node_revision or state.cluster is not self._cluster:
            if state.cluster is not self._cluster:
                self._failures.forget()
            self._node_revision, self._cluster = state.node_revision, state.cluster
            self._demands.forget(nodes_changed=True)
            self._pinned.forget()
            self._plugins.forget()
        self._bindings.catch_up()
        if (terms := len(self._bindings.signatures.terms)) != self._terms:
            self._terms = terms
            self._demands.forget(nodes_changed=False)
            self._failures.forget()
            self._pinned.forget()
