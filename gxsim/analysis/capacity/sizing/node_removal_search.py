"""Find the nodes that can be removed while every pod still fits, also after a failure.

A node also stays if one of its pods cannot be evicted or recreated, or if its pods would exceed another node's CPU at
their usage, or its memory at their peak. It stays if the next pod of an idle CronJob needs it. No node is removed while
any node lacks memory at the peak.
"""

import math
from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import batched, compress
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK, WorkBudget, estimate_work
from gxsim.analysis.base.state.pdb_eviction import eviction_blocker
from gxsim.analysis.capacity.feasibility import find_overload, find_unattached_pods
from gxsim.analysis.capacity.future_pods import describe_lost_capacity, explain_next_pods
from gxsim.analysis.capacity.reserves import NO_RESERVES, RemovalGuard, Reserves
from gxsim.analysis.capacity.sizing.orders import CheckedPlan, OrderScreen
from gxsim.analysis.capacity.sizing.repacking import COST_ROUNDING, ConsolidationSearch
from gxsim.analysis.capacity.sizing.verification import SavingsVerifier, SavingVerification, SavingViolation
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fit.buying.trial_nodes import add_copies
from gxsim.analysis.fit.checker import FitChecker, find_shortage
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node, can_be_emptied
from gxsim.analysis.fit.orders import OrderTrial
from gxsim.analysis.fit.outcomes import PendingPods, nodes_out_of_memory
from gxsim.analysis.fit.packing.groups import Floats, PackingProblem
from gxsim.analysis.fit.placement.movable import find_removable_nodes
from gxsim.analysis.fit.placement.starved_pods import find_cpu_shortages
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.edits.edits import join_removals, parse_edits
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.inputs.input_summary import rejected_pods_table
from gxsim.analysis.questions.drain.node_removal import (
    describe_data_loss,
    describe_obstacle,
    find_running_jobs,
    judge_removal,
)
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError, find_webhook_denial
from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations, find_observed_denial
from gxsim.kube.scheduler import Framework, trial_state
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.usage import find_worst_overuse
from gxsim.loader.case import Case
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.node import HOSTNAME
from gxsim.simulation.reasons import Reason
from gxsim.util.progress import SIMULATE, step

DRAIN_WORK = DEFAULT_WORK // 6  # Beyond this, the removals are rolled out together instead of one by one.
FINISHED_PODS_PER_WORK = 2  # assumed: rebuilding a pod and its Job from their documents costs half an Event
MAX_CHECKPOINTS = 40  # roughly; the states of a long search whose failures are checked, and that it can step back to
MAX_RETRIES = 3  # with other nodes, after a removal that puts replicas together


class RemovalPlan(NamedTuple):
    """The indices of the removable ``nodes``, in order of removal, and the resulting ``state``.

    ``shortage`` is why no further node can be removed. ``bound`` is an upper bound on the savings of any packing, or
    None if the cluster cannot survive the failure as it is. If a packing saves more than the scheduler does,
    ``packed`` lists the nodes that it removes.
    """

    nodes: list[int]
    state: ClusterState
    shortage: PendingPods | None
    bound: float | None
    packed: Sequence[int] = ()
    is_interrupted: bool = False
    refusal: str = ""  # why no further node is removed, if the cause is not a shortage
    verification: SavingVerification | None = None
    violation: SavingViolation | None = None  # that the next removal would add
    orders: CheckedPlan | None = None  # in which ``state`` has held, if it lacks any nodes

    @property
    def hold(self) -> str:
        """What stopped the search before the nodes were full. It is empty if nothing did."""
        if self.bound is None and self.shortage:
            return f"a failure already leaves pods of {self.shortage.workload} Pending"
        return f"with one node fewer, {self.refusal}" if self.refusal else ""


class _OrderObstacle(NamedTuple):
    """A ``shortage`` that only some orders of pods have."""

    shortage: PendingPods

    def __str__(self) -> str:
        return f"losing {self.shortage.lost} leaves {self.shortage.workload} Pending in some orders of pods"


Obstacle = PendingPods | _OrderObstacle | SavingViolation | str  # what rules out a removal


def plan_node_removal(
    case: Case,
    state: ClusterState,
    probe: PackingProblem,
    *,
    costs: Floats,
    survive: FailureTolerance,
    ignored: Collection[str],
    verifier: SavingsVerifier,
    reserves: Reserves = NO_RESERVES,
    orders: OrderScreen,
) -> RemovalPlan:
    """Remove nodes from *state* one by one: the most expensive by *costs* first, then the emptiest.

    Control-plane nodes, entry points, NotReady nodes and nodes with a local PV or a pinned pod are kept. *probe* is the
    packing problem of all pods, used for the bound. Pods in *ignored* may be Pending. Ctrl-C returns the nodes found so
    far, once they pass the *verifier*. *state* is *case* at its peak. The *reserves* may forbid removals.
    Its nodes must survive the failures, and the remaining ones do so in all *orders* of pods.
    """
    removable = find_removable_nodes(state, case.model, ())
    candidates = [node for node in np.flatnonzero(removable).tolist() if can_be_emptied(state, node)]
    packings, unsafe = ConsolidationSearch(probe, candidates, costs, survive), find_unsafe_nodes(state, candidates)
    # Each rollout also rebuilds and keeps the finished pods that a quota counts.
    finished_work = int(np.count_nonzero(state.pod_exists & ~state.pod_active)) // FINISHED_PODS_PER_WORK
    simulates = (estimate_work(state) + finished_work) * len(packings.removed) <= DRAIN_WORK
    guard = RemovalGuard(state, reserves)
    new_search = partial(
        RemovalSearch,
        case,
        state,
        costs,
        survive,
        ignored,
        unsafe=unsafe,
        simulates=simulates,
        verifier=verifier,
        guard=guard,
        orders=orders,
    )
    search = new_search()
    plan = None
    with step(SIMULATE, "removable nodes", lambda: min(1.0, search.saved / (packings.bound or 1))) as progress:
        try:
            for _ in search.remove_nodes(candidates, packings.bound):
                progress.subject = f"removable nodes, gap {1 - (costs.sum() - packings.bound) / search.cost_left:.1%}"
            plan = search.verified_plan()
            for _ in range(MAX_RETRIES if simulates else 0):
                plan = search.retry_with_other_nodes(plan, candidates, packings.bound)
            packing = None if plan.refusal else packings.find_packing(float(costs[plan.nodes].sum()))
            if (
                packing
                and unsafe.keys().isdisjoint(packing.removed)
                and not find_worst_overuse(packing.state, case.model.usage)
                and not guard.find_miss(packing.state)
                and not find_overload(packing.state, case, survive)
            ):
                plan = plan._replace(packed=packing.removed)
            if _is_heterogeneous(state, candidates, costs) and costs[plan.nodes].sum() * COST_ROUNDING < packings.bound:
                plan = _try_packed_nodes(plan, new_search(), packings)
        except KeyboardInterrupt:
            plan = (plan or search.verified_plan())._replace(is_interrupted=True)
    return plan._replace(bound=packings.checked_bound(float(costs[plan.nodes].sum())))


def find_unsafe_nodes(state: ClusterState, nodes: Sequence[int]) -> dict[int, str]:
    """Return the nodes whose drain is blocked or destroys data, each with the reason."""
    lost = describe_data_loss(state, [state.nodes[node].name for node in nodes])
    unsafe = {state.node_index[name]: why for name, why in lost}
    for pod, blocker in find_blocked_evictions(state, nodes):
        unsafe.setdefault(int(state.pod_node[pod]), f"{state.pod_key(pod)} blocks the drain: {blocker}")
    return unsafe


def find_blocked_evictions(state: ClusterState, nodes: Sequence[int]) -> Iterator[tuple[int, Reason]]:
    """Yield each pod that a PDB keeps a drain of *nodes* from evicting now, and why."""
    for pod in pods_on_nodes(state, nodes):
        if not belongs_to_node(state, pod) and (blocker := eviction_blocker(state, pod)):
            yield pod, blocker


def _is_heterogeneous(state: ClusterState, nodes: Sequence[int], costs: Floats) -> bool:
    """Return True if *nodes* differ in cost or size, so that it matters which of them are removed."""
    return len({(costs[node], state.allocatable[node].tobytes()) for node in nodes}) > 1


def _find_kind(state: ClusterState, row: int) -> Hashable:
    """Return what the scheduler sees of a node, apart from its name and its pods."""
    node = state.nodes[row]
    labels = frozenset(label for label in node.labels.items() if label[0] != HOSTNAME)
    return state.allocatable[row].tobytes(), node.taints, labels


def _try_packed_nodes(plan: RemovalPlan, search: RemovalSearch, packings: ConsolidationSearch) -> RemovalPlan:
    """Retry the removal *search* on the nodes that bin packing frees. Return the better of its result and *plan*."""
    for _ in search.remove_nodes(plan.packed or packings.removed, packings.bound):
        pass
    costs = search.costs
    if search.saved <= costs[plan.nodes].sum() * COST_ROUNDING:
        return plan
    other = search.verified_plan()
    if (saved := costs[other.nodes].sum()) <= costs[plan.nodes].sum() * COST_ROUNDING:
        return plan
    saves_less_than_packing = saved * COST_ROUNDING < costs[list(plan.packed)].sum()
    return other._replace(packed=plan.packed) if saves_less_than_packing else other


class RemovalSearch:
    """Greedily removes nodes whose pods fit elsewhere, except the *unsafe* ones.

    With *simulates*, each removal must also pass a full simulation, as in ``whatif``. Only ``verified_plan`` needs the
    *verifier* and the *orders*. ``shortage`` has kept a node since the last removal, and ``blocker`` is the latest
    other reason for keeping one.

    Without *simulates*, the nodes are drained together in the end, which places their pods differently and is costly.
    The search then leaves more slack in each failure that has once left pods Pending, and checks those failures first.

    A large cluster is searched in batches. Once a whole batch has to stay, the next ones skip a node if an emptier one
    of its kind has left pods Pending. Otherwise each node of a full cluster would cost a copy of the state.
    """

    def __init__(
        self,
        case: Case,
        state: ClusterState,
        costs: Floats,
        survive: FailureTolerance,
        ignored: Collection[str],
        *,
        unsafe: Mapping[int, str] = frozendict(),
        simulates: bool = False,
        verifier: SavingsVerifier | None = None,
        guard: RemovalGuard,
        orders: OrderScreen | None = None,
    ):
        self._unsafe, self._verifier, self._guard, self._orders = unsafe, verifier, guard, orders
        self._kept: set[int] = set()  # nodes whose removal the verifier has rejected
        self._tight_failures: dict[tuple[Nodes, str], None] = {}
        self._revisions = [Revision.first(case, known_state=state)] if simulates else []  # by the number of removals
        self.case, self.costs, self.survive, self.ignored = case, costs, survive, ignored
        self.removed: list[int] = []
        self.checkpoints = {0: state}  # by the number of removed nodes
        self._batch_size = 1
        self._is_stalled = False  # the last batch has removed no node
        self.shortage: PendingPods | None = None
        self._describe_rejection, self.blocker = cache(_ReplacementAdmission(state).describe_rejection), ""
        self._next_pods = explain_next_pods(state, case.profile)

    @property
    def state(self) -> ClusterState:
        """The cluster without the nodes removed so far."""
        return self.checkpoints[len(self.removed)]

    @property
    def saved(self) -> float:
        """The total cost of the nodes removed so far."""
        return float(self.costs[self.removed].sum())

    @property
    def cost_left(self) -> float:
        """The total cost of the remaining nodes, or 1 if that is 0."""
        return float(self.costs.sum()) - self.saved or 1.0

    def remove_nodes(self, nodes: Collection[int], max_saved: float) -> Iterator[int]:
        """Try to remove each of *nodes* without saving more than *max_saved*, and yield those that go."""
        state = self.state
        load = (state.requested / np.maximum(state.allocatable, 1))[:, [CPU, MEMORY]].max(axis=1)
        with_jobs = {state.node_index[name] for name in find_running_jobs(state, state.node_index)}
        ordered = sorted(nodes, key=lambda node: (-self.costs[node], node in with_jobs, load[node], -node))
        # The batches never shrink, because a check of the whole cluster costs as much when few removals are repeated.
        self._batch_size, self._is_stalled = max(self._batch_size, len(nodes) // MAX_CHECKPOINTS), False
        for batch in batched(ordered, self._batch_size, strict=False):
            count = len(self.removed)
            after = self._remove_batch(batch, max_saved)
            self.checkpoints[len(self.removed)] = after
            self._is_stalled = len(self.removed) == count
            yield from self.removed[count:]

    def _remove_batch(self, nodes: Sequence[int], max_saved: float) -> ClusterState:
        """Remove *nodes* with one check of the whole cluster at the end. If that fails, check after each node."""
        before, count, shortage, blocker = self.state, len(self.removed), self.shortage, self.blocker
        if len(nodes) > 1:
            after = self._remove_each(nodes, max_saved, is_provisional=True)
            if after is before:
                return before
            if not (self._find_shortage(after, self.survive) or self._describe_stuck_pod(before, after)):
                return after
            del self.removed[count:], self._revisions[count + 1 :]
            self.shortage, self.blocker = shortage, blocker
        return self._remove_each(nodes, max_saved)

    def _remove_each(self, nodes: Sequence[int], max_saved: float, *, is_provisional: bool = False) -> ClusterState:
        """Return the state without those of *nodes* that can go. Provisional removals skip whole-cluster checks."""
        survive = FailureTolerance() if is_provisional else self.survive
        state, costs, removed, profile = self.state, self.costs, self.removed, self.case.profile
        needed_kinds = set[Hashable]()
        for node in nodes:
            if self.saved + costs[node] > max_saved * COST_ROUNDING or not can_be_emptied(state, node):
                continue
            if blocker := self._unsafe.get(node) or self._describe_rejection(node):
                self.blocker = blocker
                continue
            kind = _find_kind(state, node)
            if self._is_stalled and kind in needed_kinds:
                continue
            drained = FitChecker(state, profile, NodeDisruption.DRAIN).reschedule([node])
            after = _delete_node(drained.state, node)
            if failure := self._find_shortage(after, survive):
                self.shortage = self.shortage or failure
                needed_kinds.add(kind)
                continue
            if miss := self._guard.find_miss(after):
                self.blocker = miss.describe_miss()
                continue
            if overcommitted := nodes_out_of_memory(drained, self.case.model):
                self.blocker = f"{overcommitted[0]} runs out of memory at the pods' actual usage"
                continue
            changed = [node, *(int(after.pod_node[replacement]) for _, replacement in drained.moved)]
            cpu_shortage = next(find_cpu_shortages(state, after, self.case.model, changed), "")
            if (
                blocker := cpu_shortage
                or ("" if is_provisional else self._describe_stuck_pod(state, after))
                or self._try_removal(state.nodes[node].name)
            ):
                self.blocker = blocker
                continue
            state, self.shortage = after, None
            removed.append(node)
        return state

    def _find_shortage(self, state: ClusterState, survive: FailureTolerance) -> PendingPods | None:
        """Return pods that lack a node in *state*: after a failure to *survive*, or a tight one in its worst orders."""
        profile = self.case.profile
        failures = [(nodes, zone) for nodes, zone in self._tight_failures if state.node_exists[list(nodes)].all()]
        if failures:
            select = partial(PendingPods.without, ignored=self.ignored)
            trial = OrderTrial(FitChecker(state, profile, NodeDisruption.DRAIN), select, WorkBudget(0))
            for failure in reversed(failures):
                if shortage := trial.try_first_order(*failure) or trial.try_worst_orders(*failure):
                    return shortage
        shortage = find_shortage(state, profile, survive, self.ignored)
        if shortage and shortage.lost and not self._revisions:
            self._tight_failures[shortage.nodes, shortage.zone] = None
        return shortage

    def _describe_stuck_pod(self, before: ClusterState, after: ClusterState) -> str:
        """Describe a moved or future pod that cannot start *after* the removals since *before*, or return ""."""
        return _describe_new_attach_error(before, after) or self._describe_idle_workload(after)

    def _describe_idle_workload(self, state: ClusterState) -> str:
        """Describe a CronJob or other idle workload whose next pod fits today but not in *state*, or return ""."""
        if not self._next_pods:
            return ""
        return next(describe_lost_capacity(self._next_pods, explain_next_pods(state, self.case.profile)), "")

    def _try_removal(self, name: str) -> str:
        """Simulate removing the node *name* after the earlier removals, and describe the damage that rules it out.

        Without damage, keep the result and return an empty string. That is also returned if this search simulates no
        removals.
        """
        if not self._revisions:
            return ""
        revision = self._revisions[-1].apply_edits(parse_edits({"remove_node": name}))
        if not (damage := _describe_drain_damage(revision)):
            self._revisions.append(revision)
        return damage

    def verified_plan(self, fallback: RemovalPlan | None = None) -> RemovalPlan:
        """Return a plan with as many of the removals so far as pass all checks, or else *fallback*, which has fewer.

        It steps back through the saved states, in growing strides once a costly check has rejected some.
        """
        self._step_back(max(self.checkpoints))  # Ctrl-C can leave a batch unfinished.
        best = fallback or RemovalPlan([], self.checkpoints[0], None, None)
        outcomes = {} if self._revisions else self._keep_needed_nodes()
        counts = sorted(count for count in self.checkpoints if count >= len(best.nodes))
        obstacle: Obstacle = self.shortage or self.blocker
        low, high, rejections = 0, len(counts), 0
        while high - low > 1:
            position = max(high - 2 ** max(rejections - 1, 0), (low + high) // 2)
            outcome = outcomes.get(counts[position]) or self._check(counts[position])
            if isinstance(outcome, RemovalPlan):
                low, best = position, outcome
            else:
                high, obstacle = position, outcome
                rejections += isinstance(outcome, SavingViolation) or not self._revisions
        if isinstance(obstacle, PendingPods):
            return best._replace(shortage=obstacle, refusal=self.blocker if high == len(counts) else "", violation=None)
        violation = obstacle if isinstance(obstacle, SavingViolation) else None
        return best._replace(shortage=None, refusal=str(obstacle), violation=violation)

    def _keep_needed_nodes(self) -> dict[int, RemovalPlan | Obstacle]:
        """Take back ever more of the nodes that Pending pods could use, until the drain of the others leaves none.

        Stepping back instead would also give up all later removals, in other pools and zones. Return the outcome of
        ``_check`` for the number of removals that remain.
        """
        stride = 1
        while self.removed:
            outcome = self._check(len(self.removed))
            shortage = outcome.shortage if isinstance(outcome, _OrderObstacle) else outcome
            if not isinstance(shortage, PendingPods) or not (usable := self._list_usable_nodes(shortage)):
                return {len(self.removed): outcome}
            self._take_back(usable[-stride:])
            self.shortage, stride = shortage, 2 * stride
        return {}

    def _list_usable_nodes(self, shortage: PendingPods) -> list[int]:
        """Return the removed nodes whose copy would take the first pod of *shortage*, in order of removal."""
        state, nodes = trial_state(shortage.state), [self.checkpoints[0].nodes[node] for node in self.removed]
        rows = add_copies(state, nodes, shortage.profile)
        return list(compress(self.removed, Framework(state, shortage.profile).feasible(shortage.pods[0])[rows]))

    def _take_back(self, nodes: Sequence[int]) -> None:
        """Undo the removal of *nodes*, and repeat the later removals as far as they still succeed."""
        count = max(count for count in self.checkpoints if count <= self.removed.index(nodes[0]))
        later = [node for node in self.removed[count:] if node not in nodes]
        self._step_back(count)
        for _ in self.remove_nodes(later, math.inf):
            pass

    def _step_back(self, count: int) -> None:
        del self.removed[count:], self._revisions[count + 1 :]
        self.checkpoints = {removed: state for removed, state in self.checkpoints.items() if removed <= count}

    def _check(self, count: int) -> RemovalPlan | Obstacle:
        """Return the plan with the first *count* removals, or what rules it out. The cheap checks come first."""
        if not self._revisions and (obstacle := self._screen(self.checkpoints[count], has_capacity=True)):
            return obstacle
        drained = self._drain(count)
        if isinstance(drained, str):
            return drained
        assert self._verifier is not None
        nodes, (case, state) = self.removed[:count], drained
        changed = self._verifier.prepare(case, state)
        state = state if changed.peak.case is changed.case else changed.peak.state
        if obstacle := self._screen(state):
            return obstacle
        orders = self._orders.check(state) if self._orders else None
        if isinstance(orders, PendingPods):
            return _OrderObstacle(orders)
        verification = self._verifier.verify(changed, self.survive)
        return verification.added or RemovalPlan(nodes, state, None, None, verification=verification, orders=orders)

    def _drain(self, count: int) -> tuple[Case, ClusterState] | str:
        """Return the cluster after the first *count* removals, or describe the lasting damage of draining the nodes.

        The revision is not returned, so that the runs of its drain are freed before the verifier makes its own.
        """
        if self._revisions:
            revision = self._revisions[count]
        else:
            names = [self.checkpoints[0].nodes[node].name for node in self.removed[:count]]
            first = Revision.first(self.case, known_state=self.checkpoints[0])
            revision = first.apply_edits([join_removals("remove nodes", names)])
            if damage := _describe_drain_damage(revision):
                return damage
        return revision.case, revision.placed.state

    def _screen(self, state: ClusterState, *, has_capacity: bool = False) -> PendingPods | str | None:
        """Return what rules out *state* without a run: admission, a Multi-Attach error, a changed load or requests."""
        initial = self.checkpoints[0]
        if problem := _describe_new_rejection(initial, state) or _describe_new_attach_error(initial, state):
            return problem
        if miss := self._guard.find_miss(state):
            return miss.describe_miss()
        if overload := find_overload(state, self.case, self.survive):
            return f"{overload.workloads[0].workload} is overloaded"
        return None if has_capacity else find_shortage(state, self.case.profile, self.survive, self.ignored)

    def retry_with_other_nodes(self, plan: RemovalPlan, nodes: Collection[int], max_saved: float) -> RemovalPlan:
        """If an outage ended *plan*, keep the node whose removal brought it about, and go on with the other *nodes*."""
        count = len(plan.nodes)
        if not plan.violation or plan.violation.impact.effect not in (Effect.DOWN, Effect.AT_RISK):
            return plan
        self._kept.add(self.removed[count])
        self._step_back(count)
        self.shortage, self.blocker = None, plan.refusal
        for _ in self.remove_nodes(set(nodes) - self._kept - set(plan.nodes), max_saved):
            pass
        return self.verified_plan(plan)


def _describe_drain_damage(revision: Revision) -> str:
    """Describe the lasting damage of the node removals in *revision*, or return an empty string."""
    outcome = revision.rolled_out
    if outage := next((gap for gap in outcome.interruptions if gap.is_permanent), None):
        return f"{outage.name} stays down"
    if outcome.unready:
        return f"pods of {outcome.unready[0].workload} do not become Ready"
    for removal in outcome.removals:
        for obstacle in judge_removal(removal):
            return describe_obstacle(obstacle.node, obstacle.pod, obstacle.why)
    return ""


class _ReplacementAdmission:
    """Checks whether admission accepts the replacements of evicted pods, without simulating time."""

    def __init__(self, state: ClusterState):
        self._state, self._trial = state, state.copy()
        self._admission = Admission(self._trial)

    def describe_rejection(self, node: int) -> str:
        """Describe why admission rejects the replacement of a pod on *node*, or return an empty string.

        Call this at most once for each node.
        """
        state = self._state
        for pod in pods_on_nodes(state, [node]):
            if not belongs_to_node(state, pod) and (denial := self._replace_pod(pod)):
                return f"admission rejects a pod of {pod_workload_key(state, pod)} ({denial})"
        return ""

    def _replace_pod(self, pod: int) -> Denial | None:
        """Replace *pod* in the trial state, transferring its quota usage, and return the denial if the replacement is
        rejected.
        """
        state, trial, owner = self._state, self._trial, int(self._state.pod_owner[pod])
        name, template = state.pod_names[pod], state.owners[owner].template
        stored, observed = apply_webhook_mutations(state, owner, template), find_observed_denial(state, owner)
        denial = observed.denial if observed and observed.share is None else find_webhook_denial(state, stored)
        trial.delete(pod)
        try:
            self._admission.check_pod(trial, name, template, now=0.0, owner=owner)
        except AdmissionError as rejection:
            denial = rejection.denial
        trial.create(name, state.template_of(pod) if denial else stored, now=0.0, owner=owner)
        return denial


def _describe_new_attach_error(before: ClusterState, after: ClusterState) -> str:
    """Describe a workload with more Multi-Attach errors *after* than *before*, or return an empty string."""
    new = Counter(pod_workload_key(after, pod) for pod in find_unattached_pods(after))
    increase = new and new - Counter(pod_workload_key(before, pod) for pod in find_unattached_pods(before))
    return f"a pod of {min(increase)} cannot start because its volume is attached to another node" if increase else ""


def _describe_new_rejection(before: ClusterState, after: ClusterState) -> str:
    """Describe a workload with more rejected pods *after* than *before*, or return an empty string."""
    missing = {row.workload: row.missing for row in rejected_pods_table(before).records()}
    rows = (row for row in rejected_pods_table(after).records() if row.missing > missing.get(row.workload, 0))
    return next((f"admission rejects a pod of {row.workload} ({row.why})" for row in rows), "")


def _delete_node(state: ClusterState, node: int) -> ClusterState:
    """Delete *node* and its remaining pods from *state* in place, and return *state*."""
    for pod in np.flatnonzero(state.pod_exists & (state.pod_node == node)).tolist():
        state.delete(pod)
    state.remove_node(node)
    return state
