"""The nodes of a cluster that can go, so that every pod still has a node, also after a loss."""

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
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.controllers.admission.observed_denials import refused_template
from gxsim.kube.controllers.admission.observed_mutations import admitted
from gxsim.kube.controllers.admission.webhook_calls import failed_call
from gxsim.kube.state import CPU, MEMORY, ClusterState, workload_of
from gxsim.kube.state.usage import overuse
from gxsim.loader.case import Case
from gxsim.model.k8s.denial import Denial
from gxsim.util.progress import SIMULATE, step

PODS_BY_ROLLOUTS = 6000  # chosen: pods of the cluster times removals that are also played on the clock
MOST_REFUSALS = 8  # of nodes in a row that cannot be emptied for lack of room, after which no more are tried


class Removal(NamedTuple):
    """The rows of the *nodes* that go, in their order, and the *state* then; *shortage* is why no further one does.

    No packing saves more than *bound*, which is None where the cluster lacks room for a loss as it is. Where a
    *packing* saves more than the scheduler, *packed* are the nodes that it does without.
    """

    nodes: list[int]
    state: ClusterState
    shortage: Shortage | None
    bound: float | None
    packed: Sequence[int] = ()
    packing: ClusterState | None = None
    is_interrupted: bool = False
    refusal: str = ""  # why no further node is removed, if not for a shortage


def removal(
    case: Case, state: ClusterState, probe: Waiting, *, costs: Floats, survive: Survive, left_out: Collection[str]
) -> Removal:
    """Take nodes out of the *state* of *case* one by one, the dearest by *costs* (nodes,) and then the emptiest first.

    Servers and entries stay, and so do nodes that are not Ready, and those with a volume or a pod that cannot leave.
    Ctrl-C ends the search with the nodes so far, once their losses are played.
    """
    if lacking := shortage_of(state, case.profile, survive, left_out):
        return Removal([], state, lacking, None)
    may_go = nodes_that_may_go(state, case.model, ())
    free_nodes = [node for node in np.flatnonzero(may_go).tolist() if can_be_emptied(state, node)]
    packings, unsafe = FewestNodes(probe, free_nodes, costs, survive), _find_unsafe_nodes(state, free_nodes)
    simulates = int(np.count_nonzero(state.pod_active)) * len(packings.gone) <= PODS_BY_ROLLOUTS
    new_search = partial(_Emptying, case, state, costs, survive, left_out, unsafe=unsafe, simulates=simulates)
    emptying = new_search()
    found = None
    with step(SIMULATE, "removable nodes", lambda: min(1.0, emptying.saved / (packings.bound or 1))) as shown:
        try:
            for _ in emptying.take_out(free_nodes, packings.bound):
                shown.subject = f"removable nodes, gap {1 - (costs.sum() - packings.bound) / emptying.cost_left:.1%}"
            found = emptying.checked()
            packing = None if found.refusal else packings.packing(float(costs[found.nodes].sum()))
            if packing and unsafe.keys().isdisjoint(packing.gone) and not overuse(packing.state, case.model.usage):
                found = found._replace(packed=packing.gone, packing=packing.state)
            if _differ(state, free_nodes, costs) and costs[found.nodes].sum() * ROUNDING < packings.bound:
                found = _or_as_packed(found, new_search(), packings)
        except KeyboardInterrupt:
            found = (found or emptying.checked())._replace(is_interrupted=True)
    return found._replace(bound=packings.checked_bound(float(costs[found.nodes].sum())))


def _find_unsafe_nodes(state: ClusterState, nodes: Sequence[int]) -> dict[int, str]:
    """Return the nodes whose drain is blocked or destroys data, each with the reason."""
    lost = lost_at_once(state, [state.nodes[node].name for node in nodes])
    unsafe = {state.node_index[name]: why for name, why in lost}
    for pod in pods_on(state, nodes):
        if not belongs_to_node(state, pod) and (blocker := eviction_blocker(state, pod)):
            unsafe.setdefault(int(state.pod_node[pod]), f"{state.pod_key(pod)} blocks the drain: {blocker}")
    return unsafe


def _differ(state: ClusterState, nodes: Sequence[int], costs: Floats) -> bool:
    """Whether it matters which of *nodes* go."""
    return len({(costs[node], state.allocatable[node].tobytes()) for node in nodes}) > 1


def _or_as_packed(found: Removal, emptying: "_Emptying", packings: FewestNodes) -> Removal:
    """*found*, unless the scheduler saves more with the nodes that the best packing does without."""
    for _ in emptying.take_out(found.packed or packings.gone, packings.bound):
        pass
    other, costs = emptying.checked(), emptying.costs
    if (saved := costs[other.nodes].sum()) <= costs[found.nodes].sum() * ROUNDING:
        return found
    is_less = saved * ROUNDING < costs[list(found.packed)].sum()
    return other._replace(packed=found.packed, packing=found.packing) if is_less else other


class _Emptying:
    """Removes nodes whose pods fit elsewhere, except *unsafe* ones. With *simulates*, each must pass ``whatif``."""

    def __init__(
        self,
        case: Case,
        state: ClusterState,
        costs: Floats,
        survive: Survive,
        left_out: Collection[str],
        *,
        unsafe: Mapping[int, str],
        simulates: bool,
    ):
        self._unsafe = unsafe
        self._revisions = [Revision.first(case)] if simulates else []  # by the number of removed nodes
        self.case, self.costs, self.survive, self.left_out = case, costs, survive, left_out
        self._gone, self._states = list[int](), {0: state}  # some of those on the way, by the nodes that are gone
        self._shortage: Shortage | None = None
        self._successors, self._refusal = _Successors(state), ""

    @property
    def saved(self) -> float:
        return float(self.costs[self._gone].sum())

    @property
    def cost_left(self) -> float:
        return float(self.costs.sum()) - self.saved or 1.0

    def take_out(self, nodes: Collection[int], most_saved: float) -> Iterator[None]:
        """Yield after each of *nodes* that goes. Of many nodes, losses are left to ``checked``."""
        state, costs, gone, profile = self._states[0], self.costs, self._gone, self.case.profile
        load = (state.requested / np.maximum(state.allocatable, 1))[:, [CPU, MEMORY]].max(axis=1)
        every, refusals = max(1, len(nodes) // 40), 0
        with_jobs = {state.node_index[name] for name in running_jobs(state, state.node_index)}
        for node in sorted(nodes, key=lambda node: (-costs[node], node in with_jobs, load[node], -node)):
            if self.saved + costs[node] > most_saved * ROUNDING or not can_be_emptied(state, node):
                continue
            if refusal := self._unsafe.get(node) or self._successors.refusal(node):
                self._refusal = refusal
                continue
            drained = simulate_rescheduling(state, [node], profile, disruption=Disruption.DRAIN)
            after = _delete_node(drained.state, node)
            if failure := shortage_of(after, profile, self.survive if every == 1 else Survive(), self.left_out):
                self._shortage, refusals = self._shortage or failure, refusals + 1
                if refusals >= MOST_REFUSALS and every > 1:
                    break
                continue
            if full := nodes_out_of_memory(drained, self.case.model):
                self._refusal = f"{full[0]} runs out of memory at the pods' actual usage"
                continue
            changed = [node, *(int(after.pod_node[replacement]) for _, replacement in drained.moved)]
            cpu_shortage = next(find_cpu_shortages(state, after, self.case.model, changed), "")
            if refusal := cpu_shortage or _newly_unattached(state, after) or self._try_removal(state.nodes[node].name):
                self._refusal = refusal
                continue
            state, refusals, self._shortage = after, 0, None
            gone.append(node)
            self._states[len(gone)] = state
            if (len(gone) - 1) % every:
                del self._states[len(gone) - 1]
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
        """The most nodes so far without which the cluster survives each loss; a small one as ``whatif`` leaves it."""
        state, states, shortage, refusal = self._states[0], self._states, self._shortage, self._refusal
        revisions = self._revisions
        for count in sorted(states, reverse=True)[:-1]:
            current = revisions[count].placed.state if revisions else states[count]
            if more := _newly_refused(state, current) or _newly_unattached(state, current):
                refusal, shortage = more, None
                continue
            failure = shortage_of(current, self.case.profile, self.survive, self.left_out)
            if not (failure := failure or (self._after_removal(revisions[count]) if revisions else None)):
                return Removal(self._gone[:count], current, shortage, None, refusal=refusal)
            refusal, shortage = "", failure
        return Removal([], state, shortage, None, refusal=refusal)

    def _after_removal(self, revision: Revision) -> Shortage | None:
        """The first further node without which ``whatif`` leaves pods Pending; its controllers have another order."""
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
    """What admission says of the pods that take the places of those of *state*, without the clock."""

    def __init__(self, state: ClusterState):
        self._state, self._trial = state, state.copy()
        self._admission = Admission(self._trial)

    def refusal(self, node: int) -> str:
        """That admission refuses the successor of a pod of *node*; empty: it does not. Each node is asked for once."""
        state = self._state
        for pod in pods_on(state, [node]):
            if not belongs_to_node(state, pod) and (denial := self._denial(pod)):
                return f"admission rejects a pod of {workload_of(state, pod)} ({denial})"
        return ""

    def _denial(self, pod: int) -> Denial | None:
        """*pod* leaves its share of quotas to its successor, which counts from then on."""
        state, trial, owner = self._state, self._trial, int(self._state.pod_owner[pod])
        name, template = state.pod_names[pod], state.owners[owner].template
        stored, refused = admitted(state, owner, template), refused_template(state, owner)
        denial = refused.denial if refused and refused.share is None else failed_call(state, stored)
        trial.delete(pod)
        try:
            self._admission.check_pod(trial, name, template, now=0.0, owner=owner)
        except Refused as refusal:
            denial = refusal.denial
        trial.create(name, state.templates[state.pod_template[pod]] if denial else stored, now=0.0, owner=owner)
        return denial


def _newly_unattached(before: ClusterState, after: ClusterState) -> str:
    """That more pods wait for the volume of another node *after* than *before*; empty: no more do."""
    new = Counter(workload_of(after, pod) for pod in unattached_pods(after))
    more = new and new - Counter(workload_of(before, pod) for pod in unattached_pods(before))
    return f"a pod of {min(more)} cannot start because its volume is attached to another node" if more else ""


def _newly_refused(before: ClusterState, after: ClusterState) -> str:
    """That admission refuses a pod *after* that it did not refuse *before*; empty: it does not."""
    missing = {row["workload"]: row["missing"] for row in refused_pods(before).rows()}
    rows = (row for row in refused_pods(after).rows() if row["missing"] > missing.get(row["workload"], 0))
    return next((f"admission rejects a pod of {row['workload']} ({row['why']})" for row in rows), "")


def can_be_emptied(state: ClusterState, node: int) -> bool:
    """Whether each pod of *node* ends with it, or may go to another."""
    pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
    gone = [node, *np.flatnonzero(~state.node_exists).tolist()]
    return all(belongs_to_node(state, pod) or not is_pinned_to_nodes(state, pod, gone, is_zone=True) for pod in pods)


def _delete_node(state: ClusterState, node: int) -> ClusterState:
    for pod in np.flatnonzero(state.pod_exists & (state.pod_node == node)).tolist():
        state.delete(pod)
    state.remove_node(node)
    return state
