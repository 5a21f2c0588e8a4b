"""A cluster with a set of fixes rolled out, and the checks on it that need no failure to be simulated."""

from collections import Counter, defaultdict
from functools import cached_property

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.outcomes import pending_despite_pools
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.fixes import Shorthands, list_fix_changes
from gxsim.errors import ScenarioError
from gxsim.kube.state import NO_OWNER, PENDING, pod_top_owners, pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget

ANY_KIND = ""  # of a target that stands for all workloads with its name
MAX_HEADROOM_CHECKS = 16  # the largest and fullest nodes, whose failure the fixes must leave capacity for
MAX_REPLACEMENT_CHECKS = 3  # the nodes of one workload whose failure tests its new spread rule


class Trial:
    """*case* with the options of *fixes* applied, computed on first use. Pass *start* if that is at hand already.

    Trials with the same *origin*, the first revision of *case*, share its placement.
    """

    def __init__(
        self,
        case: Case,
        fixes: Shorthands,
        start: SimulationStart | None = None,
        *,
        origin: Revision | None = None,
    ):
        self.case, self.fixes, self._start = case, fixes, start
        self._pending: dict[str, Counter[str]] = {}
        known_state = start.state if start and not fixes else None
        self.origin = origin or Revision.first(case, known_state=known_state, finds_outages=False)

    @cached_property
    def start(self) -> SimulationStart:
        """The cluster after the rollout. Raises ScenarioError if a fix cannot be applied."""
        if self._start:
            return self._start
        revision = self.origin.apply_edits(parse_edits(list_fix_changes(self.fixes, self.case.cluster)))
        for update in revision.refused.values():
            raise ScenarioError(revision.name, f"the result is invalid: {update.subject}: {update.why}")
        return revision.checked_start

    def list_pods(self, target: ObjectTarget) -> list[int]:
        """Return the rows of the active pods of *target*."""
        return self.pods.get((target.kind, target.key), [])

    def shares_one_node(self, target: ObjectTarget) -> bool:
        """Return True if *target* has several pods, and at most one node runs any."""
        pods = self.list_pods(target)
        return len(pods) > 1 and len(set(self.start.state.pod_node[pods].tolist()) - {PENDING}) <= 1

    def list_displaced(self, before: Trial) -> list[str]:
        """Return the keys of the Deployments and StatefulSets with a pod that is no longer where it was *before*."""
        return sorted({key for key, _ in before.placement - self.placement})

    @cached_property
    def placement(self) -> Counter[tuple[str, str]]:
        """The pods of the Deployments and StatefulSets, counted by the key of their workload and their node."""
        state = self.start.state
        return Counter(
            (key, state.nodes[row].name)
            for (kind, key), pods in self.pods.items()
            if kind in ("Deployment", "StatefulSet")
            for row in state.pod_node[pods].tolist()
            if row != PENDING
        )

    @cached_property
    def costliest_nodes(self) -> list[str]:
        """The names of the nodes whose failure removes the most capacity."""
        state = self.start.state
        return [state.nodes[row].name for (row,) in choose_node_sets(state, 1, MAX_HEADROOM_CHECKS)]

    def find_pending(self, node: str) -> Counter[str]:
        """Count, by workload, the pods that stay Pending once those of *node* are rescheduled."""
        if node not in self._pending:
            state, profile = self.start.state, self.case.profile
            result = FitChecker(state, profile).reschedule([state.node_index[node]])
            decisions = pending_despite_pools(result, profile)
            self._pending[node] = Counter(pod_workload_key(result.state, decision.pod) for decision in decisions)
        return self._pending[node]

    def find_unreplaced_node(self, target: ObjectTarget) -> str:
        """Name a node of *target* whose failure leaves one of its pods Pending, or return ""."""
        state = self.start.state
        rows = sorted(set(state.pod_node[self.list_pods(target)].tolist()) - {PENDING})
        nodes = (state.nodes[row].name for row in rows[:MAX_REPLACEMENT_CHECKS])
        return next((node for node in nodes if self.find_pending(node)[target.key]), "")

    @cached_property
    def pods(self) -> dict[tuple[str, str], list[int]]:
        """The rows of the active pods, by the kind and key of their workload."""
        state, pods = self.start.state, defaultdict[tuple[str, str], list[int]](list)
        owners = pod_top_owners(state)
        for pod in np.flatnonzero(state.pod_active & (owners != NO_OWNER)).tolist():
            owner = state.owners[owners[pod]]
            pods[owner.kind_in_cluster, owner.key].append(pod)
            pods[ANY_KIND, owner.key].append(pod)
        return dict(pods)
