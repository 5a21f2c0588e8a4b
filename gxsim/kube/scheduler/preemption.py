"""DefaultPreemption: choose a node and the lower-priority pods to preempt there, respecting PDBs where possible."""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import lru_cache
from weakref import WeakKeyDictionary

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.decision import NO_VICTIMS, NOT_HELPFUL, Diagnosis, Nomination, VictimsByNode
from gxsim.kube.scheduler.status import UNRESOLVABLE, Rejection
from gxsim.kube.scheduler.trial import FitTrial, rank_in_runs
from gxsim.kube.state import PENDING, PHASE_RUNNING, ClusterState
from gxsim.kube.state.label_index import build_selector_index, pod_index_keys
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.fit_error import FitError, count_violations
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.util.rng import Streams

NAME = "DefaultPreemption"
_NO_PDB, _UNSEEN = -1, -2
_NEVER = "not eligible due to preemptionPolicy=Never."
_WAITING = "not eligible due to terminating pod on the nominated node."


class _PDBMatcher:
    """Matches pod templates with the (namespace, selector) of each PDB."""

    def __init__(self, selectors: tuple[tuple[str, LabelSelector | None], ...]):
        self.selectors, self._index = selectors, build_selector_index(selectors)
        self._known = WeakKeyDictionary[PodTemplate, list[int]]()

    def __reduce__(self) -> tuple[object, ...]:
        return _PDBMatcher, (self.selectors,)  # weak references cannot be pickled

    def match(self, template: PodTemplate) -> list[int]:
        """Return the indices of the PDBs that cover the pods of *template*."""
        indices, labels = self._known.get(template), template.labels
        if indices is None:
            indices = []
            for index in self._index.lookup(pod_index_keys(template.namespace, labels)) if labels else ():
                _, selector = self.selectors[index]
                if selector and selector.requirements and selector.matches(labels):
                    indices.append(index)
            self._known[template] = indices
        return indices


# A search creates a scheduler for each node that it drains, and all of them see the same PDBs and templates.
_get_matcher = lru_cache(maxsize=1)(_PDBMatcher)


class PreemptionPDBs:
    """Finds the preemptions that violate a PDB. As in kube-scheduler, a PDB with an empty selector covers no pod."""

    def __init__(self, state: ClusterState):
        self._state = state
        self._pdbs: Sequence[PodDisruptionBudget] = ()
        self._allowed = np.zeros(0, np.int64)
        self._matcher = _PDBMatcher(())
        self._covering = np.zeros((0, 1), np.intp)  # By template row: the indices of its PDBs, padded with _NO_PDB.

    def find_violations(self, pods: NDArray[np.intp], pdbs: Sequence[PodDisruptionBudget]) -> NDArray[np.bool_]:
        """Return a mask of the *pods* whose eviction violates one of *pdbs* if each node's are evicted in order."""
        self._read(pdbs)
        covering = self._look_up(self._state.pod_template[pods])
        positions, columns = np.nonzero(covering >= 0)
        if not len(positions):
            return np.zeros(len(pods), bool)
        indices = covering[positions, columns]
        keys = indices * len(self._state.nodes) + self._state.pod_node[pods[positions]]
        order = np.argsort(keys, kind="stable")
        earlier = rank_in_runs(keys[order])  # The evictions that count against the same PDB on the same node.
        violates = np.zeros(len(pods), bool)
        violates[positions[order][earlier >= self._allowed[indices[order]]]] = True
        return violates

    def _read(self, pdbs: Sequence[PodDisruptionBudget]) -> None:
        """Load the allowed disruptions. Selector matches stay cached unless the selectors changed."""
        if pdbs is self._pdbs:
            return
        self._pdbs, self._allowed = pdbs, np.array([pdb.disruptions_allowed for pdb in pdbs], np.int64)
        selectors = tuple([(pdb.namespace, pdb.selector) for pdb in pdbs])
        if selectors != self._matcher.selectors:
            self._matcher, self._covering = _get_matcher(selectors), self._covering[:0]

    def _look_up(self, templates: NDArray[np.int32]) -> NDArray[np.intp]:
        """Return the rows of ``_covering`` for *templates*, and fill in those that are new."""
        if added := len(self._state.templates) - len(self._covering):
            self._covering = np.pad(self._covering, ((0, added), (0, 0)), constant_values=_UNSEEN)
        unseen = np.unique(templates[self._covering[templates, 0] == _UNSEEN])
        self._covering[unseen] = _NO_PDB
        for row in unseen.tolist():
            if indices := self._matcher.match(self._state.templates[row]):
                if (wider := len(indices) - self._covering.shape[1]) > 0:
                    self._covering = np.pad(self._covering, ((0, 0), (0, wider)), constant_values=_NO_PDB)
                self._covering[row, : len(indices)] = indices
        return self._covering[templates]


class DefaultPreemption:
    """Chooses victims. Ties go by row and node name, or are random if *ties* is given, as in kube-scheduler."""

    def __init__(self, state: ClusterState, ties: Streams | None = None):
        self._state, self._ties = state, ties
        self._priorities = np.zeros(0, np.int64)  # By template row, for the templates seen so far.
        self._pod_priorities = np.zeros(0, np.int64)  # Likewise by pod row.
        self._pdbs = PreemptionPDBs(state)

    def nominate(
        self,
        pod: int,
        trial: FitTrial,
        diagnosis: Diagnosis,
        nominated: int,
        get_pdbs: Callable[[], Sequence[PodDisruptionBudget]],
    ) -> Nomination:
        """Choose the node and the victims with which preemption makes *pod* fit at the lowest cost.

        *trial* is a dry run for that pod, and *diagnosis* holds each node's rejection of it. *nominated* is its earlier
        nominated node, or PENDING. *get_pdbs* returns the PDBs with their current status. Nothing is evicted here. If
        preemption does not help, the result has the node PENDING and kube-scheduler's message.
        """
        template = trial.demand.template
        problem = self._ineligible(template, diagnosis, nominated)
        if problem:
            return Nomination(PENDING, message=f"preemption: {problem}", keeps_earlier=True)
        pods, rejection_counts = self._find_potential_victims(trial, diagnosis)
        victims = None
        if len(pods):
            victims, rejections = self._select_victims(trial, pods, get_pdbs())
            rejection_counts.update(rejections)
        if victims is None or not len(victims.nodes):
            reported = count_violations((rejection.violations, count) for rejection, count in rejection_counts.items())
            return Nomination(PENDING, message=f"preemption: {FitError(diagnosis.node_count, reported).message}")
        tied = self._cheapest(victims)
        best = tied[0]
        if self._ties:  # pickOneNodeForPreemption takes the first of them in the order of a Go map
            keys = self._state.node_draw_key[victims.nodes[tied]] ^ self._state.pod_draw_key[pod]
            best = tied[int(self._ties.draw("scheduler/preemption-node", keys).argmin())]
        chosen = victims.candidate(best)
        return Nomination(chosen.node, chosen.victims, victims, tuple(victims.nodes[tied].tolist()))

    def _ineligible(self, template: PodTemplate, diagnosis: Diagnosis, nominated: int) -> str:
        """Return why the pod may not preempt others, or an empty string if it may.

        It may not if its preemptionPolicy is Never, or while lower-priority pods are terminating on its *nominated*
        node (PENDING if none), unless *diagnosis* shows that preemption cannot help on that node.
        """
        if template.preemption_policy == "Never":
            return _NEVER
        if nominated == PENDING:
            return ""
        rejection = diagnosis.rejection_for(nominated)
        if rejection is not None and rejection.code == UNRESOLVABLE:
            return ""
        state = self._state
        pods = np.flatnonzero(state.pod_node == nominated)
        pods = pods[state.pod_terminating[pods] & state.pod_exists[pods] & (state.pod_phase[pods] <= PHASE_RUNNING)]
        is_waiting = any(state.templates[row].priority < template.priority for row in state.pod_template[pods].tolist())
        return _WAITING if is_waiting else ""

    def _find_potential_victims(
        self, trial: FitTrial, diagnosis: Diagnosis
    ) -> tuple[NDArray[np.intp], Counter[Rejection]]:
        """Return the lower-priority pods on the nodes where preemption may help, and counts of the other rejections.

        The pods are sorted by node, and then by importance: descending priority, then earliest start.
        """
        pod_node, lower_priority = self._state.pod_node, self._lower_priority_pods(trial.demand.template.priority)
        is_resolvable = diagnosis.resolvable()
        resolvable = int(np.count_nonzero(is_resolvable))
        lower_priority = lower_priority[is_resolvable[pod_node[lower_priority]]]
        nodes = np.flatnonzero(np.bincount(pod_node[lower_priority]))
        rejection_counts = Counter(
            {NOT_HELPFUL: diagnosis.node_count - resolvable, NO_VICTIMS: resolvable - len(nodes)}
        )
        if not len(nodes):
            return lower_priority, rejection_counts
        without = trial.diagnose_without(lower_priority)
        for rejection, count in zip(without.rejections, np.bincount(without.codes[nodes])[1:].tolist(), strict=False):
            rejection_counts[rejection] += count
        lower_priority = lower_priority[without.codes[pod_node[lower_priority]] == 0]
        started_s = self._state.pod_started_s[lower_priority]
        priorities = self._priorities[self._state.pod_template[lower_priority]]
        sort_keys = [np.where(np.isnan(started_s), np.inf, started_s), -priorities, pod_node[lower_priority]]
        if self._ties:  # status.startTime has whole seconds, so pods often tie
            sort_keys.insert(0, self._ties.draw("scheduler/victims", self._state.pod_draw_key[lower_priority]))
        return lower_priority[np.lexsort(sort_keys)], rejection_counts

    def _lower_priority_pods(self, priority: int) -> NDArray[np.intp]:
        """Return the rows of the bound, unfinished pods whose priority is below *priority*."""
        state = self._state
        unseen = state.templates[len(self._priorities) :]
        if unseen:
            self._priorities = np.append(self._priorities, [template.priority for template in unseen])
        lower_priority = self._priorities < priority
        if not np.count_nonzero(lower_priority):
            return np.zeros(0, np.intp)
        if len(self._pod_priorities) < len(state.pod_template):
            added = self._priorities[state.pod_template[len(self._pod_priorities) :]]
            self._pod_priorities = np.append(self._pod_priorities, added)
        is_bound = (state.pod_node >= 0) & state.pod_exists & (state.pod_phase <= PHASE_RUNNING)
        return (is_bound & (self._pod_priorities < priority)).nonzero()[0]

    def _select_victims(
        self, trial: FitTrial, pods: NDArray[np.intp], pdbs: Sequence[PodDisruptionBudget]
    ) -> tuple[VictimsByNode, list[Rejection]]:
        """Choose which of *pods* to preempt on each node. Also return the rejection of each node where none helps.

        All of them are removed and as many as possible are then reprieved, starting with those that would violate a
        PDB.
        """
        nodes, violates = self._state.pod_node[pods], self._pdbs.find_violations(pods, pdbs)
        order, is_victim = np.argsort(2 * nodes + ~violates, kind="stable"), np.zeros(len(pods), bool)
        is_victim[order], rejections = trial.find_victims(pods[order])
        starts = np.flatnonzero(np.diff(nodes[is_victim], prepend=-1))
        violations = np.add.reduceat(violates[is_victim].astype(np.int64), starts)
        without_victims = np.count_nonzero(np.diff(nodes, prepend=-1)) - len(starts) - len(rejections)
        victims = VictimsByNode(
            nodes[is_victim][starts], pods[is_victim], np.append(starts, is_victim.sum()), violations
        )
        return victims, rejections + [NO_VICTIMS] * without_victims

    def _cheapest(self, victims: VictimsByNode) -> list[int]:
        """Return the positions of the nodes with the lowest cost, sorted by name (pickOneNodeForPreemption).

        It compares PDB violations, the highest victim priority, the sum of priorities and the number of victims, and
        finally prefers the latest start of the top victim.
        """
        state, starts, counts = self._state, victims.bounds[:-1], np.diff(victims.bounds)
        priorities = self._priorities[state.pod_template[victims.pods]]
        started_s = state.pod_started_s[victims.pods[starts]]
        started_s[np.isnan(started_s)] = np.inf
        total = np.add.reduceat(priorities, starts) + 2**31 * counts
        tied = np.arange(len(starts))
        for cost in (victims.violations, priorities[starts], total, counts, -started_s):
            if len(tied) > 1:
                costs = cost[tied]
                tied = tied[costs == costs[costs.argmin()]]
        return sorted(tied.tolist(), key=lambda position: state.nodes[victims.nodes[position]].name.encode())
