"""Find the nodes that can be removed while every pod still fits, also after a failure."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.analysis.binpacking.groups import Waiting
from gxsim.analysis.binpacking.kinds import Survive
from gxsim.analysis.binpacking.patterns import Floats
from gxsim.analysis.core.eviction import eviction_blocker
from gxsim.analysis.core.input_summary import refused_pods
from gxsim.analysis.core.reschedule import (
    Disruption,
    belongs_to_node,
    nodes_out_of_memory,
    pods_on,
    simulate_rescheduling,
)
from gxsim.analysis.drain.left_on_nodes import lost_at_once, on_its_node, running_jobs
from gxsim.analysis.edits.edits import edits
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.placement.movable import nodes_that_may_go
from gxsim.analysis.placement.starved_pods import find_cpu_shortages
from gxsim.analysis.size.feasibility import Shortage, is_pinned_to_nodes, shortage_of, unattached_pods
from gxsim.analysis.size.fewest_nodes import ROUNDING, FewestNodes
from gxsim.kube.controllers.admission.admission import Admission, Refused, failed_call
from gxsim.kube.controllers.admission.observed_mutations import admitted, refused_template
from gxsim.kube.state import CPU, MEMORY, ClusterState, workload_of
from gxsim.kube.state.usage import overuse
from gxsim.loader.case import Case
from gxsim.model.k8s.denial import Denial
from gxsim.util.progress import SIMULATE, step

PODS_BY_ROLLOUTS = 6000  # pods times removals, up to which each removal is also simulated in full
MOST_REFUSALS = 8  # after which the search of a large cluster stops


class Removal(NamedTuple):
    """The indices of the removable ``nodes``, in order of removal, and the resulting ``state``.

    ``shortage`` is why no further node can be removed. ``bound`` is an upper bound on the savings of any packing, or
    None if the cluster cannot survive the failure as it is. If a ``packing`` saves more than the scheduler does,
    ``packed`` lists the nodes that it removes.
    """

    nodes: list[int]
    state: ClusterState
    shortage: Shortage | None
    bound: float | None
    packed: Sequence[int] = ()
    packing: ClusterState | None = None
    is_interrupted: bool = False
    refusal: str = ""  # why no further node is removed, if the cause is not a shortage


def removal(
    case: Case, state: ClusterState, probe: Waiting, *, costs: Floats, survive: Survive, left_out: Collection[str]
) -> Removal:
    """Remove nodes from *state* one by one: the most expensive by *costs* first, then the emptiest.

    Control-plane nodes, entry points, NotReady nodes and nodes with a local PV or a pinned pod are kept. *probe* is the
    packing problem of all pods, used for the bound. Pods in *ignored* may be Pending. Ctrl-C returns the nodes found so
    far, once they pass the failure check.
    """
    if shortage := shortage_of(state, case.profile, survive, left_out):
        return Removal([], state, shortage, None)
    removable = nodes_that_may_go(state, case.model, ())
    candidates = [node for node in np.flatnonzero(removable).tolist() if can_be_emptied(state, node)]
    packings, unsafe = FewestNodes(probe, candidates, costs, survive), _find_unsafe_nodes(state, candidates)
    simulates = int(np.count_nonzero(state.pod_active)) * len(packings.gone) <= PODS_BY_ROLLOUTS
    new_search = partial(_Emptying, case, state, costs, survive, left_out, unsafe=unsafe, simulates=simulates)
    search = new_search()
    plan = None
    with step(SIMULATE, "removable nodes", lambda: min(1.0, search.saved / (packings.bound or 1))) as progress:
        try:
            for _ in search.take_out(candidates, packings.bound):
                progress.subject = f"removable nodes, gap {1 - (costs.sum() - packings.bound) / search.cost_left:.1%}"
            plan = search.checked()
            packing = None if plan.refusal else packings.packing(float(costs[plan.nodes].sum()))
            if packing and unsafe.keys().isdisjoint(packing.gone) and not overuse(packing.state, case.model.usage):
                plan = plan._replace(packed=packing.gone, packing=packing.state)
            if _differ(state, candidates, costs) and costs[plan.nodes].sum() * ROUNDING < packings.bound:
                plan = _or_as_packed(plan, new_search(), packings)
        except KeyboardInterrupt:
            plan = (plan or search.checked())._replace(is_interrupted=True)
    return plan._replace(bound=packings.checked_bound(float(costs[plan.nodes].sum())))


def _find_unsafe_nodes(state: ClusterState, nodes: Sequence[int]) -> dict[int, str]:
    """Return the nodes whose drain is blocked or destroys data, each with the reason."""
    lost = lost_at_once(state, [state.nodes[node].name for node in nodes])
    unsafe = {state.node_index[name]: why for name, why in lost}
    for pod in pods_on(state, nodes):
        if not belongs_to_node(state, pod) and (blocker := eviction_blocker(state, pod)):
            unsafe.setdefault(int(state.pod_node[pod]), f"{state.pod_key(pod)} blocks the drain: {blocker}")
    return unsafe


def _differ(state: ClusterState, nodes: Sequence[int], costs: Floats) -> bool:
    """Return True if *nodes* differ in cost or size, so that it matters which of them are removed."""
    return len({(costs[node], state.allocatable[node].tobytes()) for node in nodes}) > 1


def _or_as_packed(plan: Removal, search: "_Emptying", packings: FewestNodes) -> Removal:
    """Rerun *search* on the nodes that the best packing removes. Return that result if it saves more than *plan*."""
    for _ in search.take_out(plan.packed or packings.gone, packings.bound):
        pass
    other, costs = search.checked(), search.costs
    if (saved := costs[other.nodes].sum()) <= costs[plan.nodes].sum() * ROUNDING:
        return plan
    saves_less_than_packing = saved * ROUNDING < costs[list(plan.packed)].sum()
    return other._replace(packed=plan.packed, packing=plan.packing) if saves_less_than_packing else other


class _Emptying:
    """Greedily removes nodes whose pods fit elsewhere, except the *unsafe* ones.

    With *simulates*, each removal must also pass a full simulation, as in ``whatif``.
    """

    def __init__(
        self,
        case: Case,
        state: ClusterState,
        costs: Floats,
        survive: Survive,
        ignored: Collection[str],
        *,
        unsafe: Mapping[int, str],
        simulates: bool,
    ):
        self._unsafe = unsafe
        self._revisions = [Revision.first(case)] if simulates else []  # by the number of removed nodes
        self.case, self.costs, self.survive, self.left_out = case, costs, survive, ignored
        self._gone, self._states = list[int](), {0: state}  # checkpoints, by the number of removed nodes
        self._shortage: Shortage | None = None
        self._successors, self._refusal = _Successors(state), ""

    @property
    def saved(self) -> float:
        return float(self.costs[self._gone].sum())

    @property
    def cost_left(self) -> float:
        return float(self.costs.sum()) - self.saved or 1.0

    def take_out(self, nodes: Collection[int], max_saved: float) -> Iterator[None]:
        """Try to remove each of *nodes* without saving more than *max_saved*, and yield after each success.

        In a large cluster, the failure check is deferred to ``verified_plan``.
        """
        state, costs, removed, profile = self._states[0], self.costs, self._gone, self.case.profile
        load = (state.requested / np.maximum(state.allocatable, 1))[:, [CPU, MEMORY]].max(axis=1)
        checkpoint_interval, shortages = max(1, len(nodes) // 40), 0
        with_jobs = {state.node_index[name] for name in running_jobs(state, state.node_index)}
        for node in sorted(nodes, key=lambda node: (-costs[node], node in with_jobs, load[node], -node)):
            if self.saved + costs[node] > max_saved * ROUNDING or not can_be_emptied(state, node):
                continue
            if blocker := self._unsafe.get(node) or self._successors.refusal(node):
                self._refusal = blocker
                continue
            drained = simulate_rescheduling(state, [node], profile, disruption=Disruption.DRAIN)
            after = _delete_node(drained.state, node)
            if failure := shortage_of(
                after, profile, self.survive if checkpoint_interval == 1 else Survive(), self.left_out
            ):
                self._shortage, shortages = self._shortage or failure, shortages + 1
                if shortages >= MOST_REFUSALS and checkpoint_interval > 1:
                    break
                continue
            if overcommitted := nodes_out_of_memory(drained, self.case.model):
                self._refusal = f"{overcommitted[0]} runs out of memory at the pods' actual usage"
                continue
            changed = [node, *(int(after.pod_node[replacement]) for _, replacement in drained.moved)]
            cpu_shortage = next(find_cpu_shortages(state, after, self.case.model, changed), "")
            if blocker := cpu_shortage or _newly_unattached(state, after) or self._try_removal(state.nodes[node].name):
                self._refusal = blocker
                continue
            state, shortages, self._shortage = after, 0, None
            removed.append(node)
            self._states[len(removed)] = state
            if (len(removed) - 1) % checkpoint_interval:
                del self._states[len(removed) - 1]
            yield

    def _try_removal(self, name: str) -> str:
        """Simulate the next removal and return the damage that rules it out. Without damage, keep the result."""
        if not self._revisions:
            return ""
        revision = self._revisions[-1].edited(edits({"remove_node": name}))
        outcome = revision.rolled_out
        if outage := next((gap for gap in outcome.interruptions if gap.is_permanent), None):
            return f"{outage.name} stays down"
        if outcome.unready:
            return f"pods of {outcome.unready[0]['workload']} do not become Ready"
        if obstacle := next(iter(outcome.removals[0].obstacles), None):
            return on_its_node(name, obstacle.pod, obstacle.why)
        self._revisions.append(revision)
        return ""

    def checked(self) -> Removal:
        """Return the largest checkpoint of removals that survives every failure and causes no new rejection or attach
        error.
        """
        state, states, shortage, blocker = self._states[0], self._states, self._shortage, self._refusal
        revisions = self._revisions
        for count in sorted(states, reverse=True)[:-1]:
            current = revisions[count].placed.state if revisions else states[count]
            if problem := _newly_refused(state, current) or _newly_unattached(state, current):
                blocker, shortage = problem, None
                continue
            failure = shortage_of(current, self.case.profile, self.survive, self.left_out)
            if not (failure := failure or (self._after_removal(revisions[count]) if revisions else None)):
                return Removal(self._gone[:count], current, shortage, None, refusal=blocker)
            blocker, shortage = "", failure
        return Removal([], state, shortage, None, refusal=blocker)

    def _after_removal(self, revision: Revision) -> Shortage | None:
        """Return a shortage if ``whatif`` would leave pods Pending after removing any one further node from *revision*.

        Its controllers recreate pods in a different order than the quick check. Large clusters are not checked.
        """
        state, profile = revision.placed.state, self.case.profile
        nodes = np.flatnonzero(nodes_that_may_go(state, self.case.model, ())).tolist()
        if int(np.count_nonzero(state.pod_active)) * len(nodes) > PODS_BY_ROLLOUTS:
            return None
        for name in (state.nodes[node].name for node in nodes if can_be_emptied(state, node)):
            after = revision.edited(edits({"remove_node": name})).placed.state
            if shortage := shortage_of(after, profile, Survive(), self.left_out):
                return shortage._replace(lost=name)
        return None


class _Successors:
    """Checks whether admission accepts the replacements of evicted pods, without simulating time."""

    def __init__(self, state: ClusterState):
        self._state, self._trial = state, state.copy()
        self._admission = Admission(self._trial)

    def refusal(self, node: int) -> str:
        """Describe why admission rejects the replacement of a pod on *node*, or return an empty string.

        Call this at most once for each node.
        """
        state = self._state
        for pod in pods_on(state, [node]):
            if not belongs_to_node(state, pod) and (denial := self._denial(pod)):
                return f"admission rejects a pod of {workload_of(state, pod)} ({denial})"
        return ""

    def _denial(self, pod: int) -> Denial | None:
        """Replace *pod* in the trial state, transferring its quota usage, and return the denial if the replacement is
        rejected.
        """
        state, trial, owner = self._state, self._trial, int(self._state.pod_owner[pod])
        name, template = state.pod_names[pod], state.owners[owner].template
        stored, observed = admitted(state, owner, template), refused_template(state, owner)
        denial = observed.denial if observed and observed.share is None else failed_call(state, stored)
        trial.delete(pod)
        try:
            self._admission.check_pod(trial, name, template, now=0.0, owner=owner)
        except Refused as rejection:
            denial = rejection.denial
        trial.create(name, state.templates[state.pod_template[pod]] if denial else stored, now=0.0, owner=owner)
        return denial


def _newly_unattached(before: ClusterState, after: ClusterState) -> str:
    """Describe a workload with more Multi-Attach errors *after* than *before*, or return an empty string."""
    new = Counter(workload_of(after, pod) for pod in unattached_pods(after))
    increase = new and new - Counter(workload_of(before, pod) for pod in unattached_pods(before))
    return f"a pod of {min(increase)} cannot start because its volume is attached to another node" if increase else ""


def _newly_refused(before: ClusterState, after: ClusterState) -> str:
    """Describe a workload with more rejected pods *after* than *before*, or return an empty string."""
    missing = {row["workload"]: row["missing"] for row in refused_pods(before).rows()}
    rows = (row for row in refused_pods(after).rows() if row["missing"] > missing.get(row["workload"], 0))
    return next((f"admission rejects a pod of {row['workload']} ({row['why']})" for row in rows), "")


def can_be_emptied(state: ClusterState, node: int) -> bool:
    """Return True if every pod on *node* is a DaemonSet or static pod, or can run on another node."""
    pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
    unavailable = [node, *np.flatnonzero(~state.node_exists).tolist()]
    return all(
        belongs_to_node(state, pod) or not is_pinned_to_nodes(state, pod, unavailable, is_zone=True) for pod in pods
    )


def _delete_node(state: ClusterState, node: int) -> ClusterState:
    """Delete *node* and its remaining pods from *state* in place, and return *state*."""
    for pod in np.flatnonzero(state.pod_exists & (state.pod_node == node)).tolist():
        state.delete(pod)
    state.remove_node(node)
    return state
