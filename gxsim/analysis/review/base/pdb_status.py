"""What the disruption budgets of a workload allow once all its pods are ready."""

from typing import NamedTuple

import numpy as np

from gxsim.analysis.review.base.change import Side
from gxsim.analysis.review.findings import Key
from gxsim.kube.controllers.disruption.pdb import (
    budget_status,
    covered_templates,
    desired_healthy,
    goes_by_scale,
    selecting,
    without_scale,
)
from gxsim.kube.state import NO_OWNER, ClusterState, roots
from gxsim.model.k8s.cluster import WITH_REPLICAS, PodDisruptionBudget
from gxsim.simulation.dependencies.workloads import TO_AN_END
from gxsim.util.units import listed

BUDGET = "PodDisruptionBudget"


class Guard(NamedTuple):
    """The *budgets* of a workload allow so many evictions at once of the *pods* that they cover, if all are ready.

    It *is_ambiguous* where one pod has several. *failure* is why the disruption controller cannot count the pods.
    """

    budgets: tuple[PodDisruptionBudget, ...]
    allowed: int
    pods: int
    is_ambiguous: bool = False
    failure: str = ""

    @property
    def keys(self) -> list[Key]:
        return [(BUDGET, one.namespace, one.name) for one in self.budgets]

    @property
    def written(self) -> str:
        """``minAvailable 2``, of each budget."""
        return listed([" ".join(map(str, bound_of(one))) for one in self.budgets])

    @property
    def fix(self) -> str:
        """Say how to let drains proceed."""
        names = listed([budget.name for budget in self.budgets])
        if self.is_ambiguous:
            return f"Change PDBs {names} so that each pod matches only one"
        if self.failure or not self.pods:
            return f"Limit the selector of PDB {names} to the pods of one Deployment or StatefulSet"
        return f"Relax PDB {names}, or run more ready replicas than it requires"

    @property
    def refusal(self) -> str:
        """Which budgets allow no eviction, and why."""
        names = listed([one.name for one in self.budgets])
        budgets = f"PDBs {names} allow" if self.budgets[1:] else f"PDB {names} allows"
        if self.is_ambiguous:
            return f"{budgets} no eviction: a pod may have only one PDB"
        if self.failure or not self.pods:
            why = self.failure or "its pods have no controller"
            return f"{budgets} no eviction: {self.written} requires a replica count, but {why}"
        return f"{budgets} no eviction: {self.written} of {self.pods}"


def bound_of(budget: PodDisruptionBudget) -> tuple[str, int | str]:
    """The field that *budget* sets, and its value."""
    if budget.max_unavailable is None:
        return "minAvailable", budget.min_available or 0
    return "maxUnavailable", budget.max_unavailable


def allowed_of(budget: PodDisruptionBudget, pods: int) -> int:
    """How many of so many ready *pods* *budget* lets go at once."""
    return max(0, pods - desired_healthy(budget, pods))


def guard_of(side: Side, key: Key) -> Guard:
    """The guard of the workload *key*; of one that runs no pod, as its template is written."""
    state, pods, owner = side.state, side.pods.get(key, []), side.workloads.get(key)
    if not pods and owner and owner.replicas:
        return _guard(side, [selecting(state, key[1], owner.workload.template.labels)], owner.replicas)
    return guard_of_pods(side, pods)


def guard_of_pods(side: Side, pods: list[int]) -> Guard:
    """The guard of the pods in these rows."""
    templates = (side.state.templates[row] for row in dict.fromkeys(side.state.pod_template[pods].tolist()))
    return _guard(side, [selecting(side.state, one.namespace, one.labels) for one in templates], len(pods))


def strictest(side: Side, guard: Guard) -> Guard:
    """The guard of that one budget of *guard* which allows least."""
    alone = (_guard(side, [[budget]], guard.pods) for budget in guard.budgets)
    return min(alone, key=lambda one: one.allowed) if guard.budgets[1:] else guard


def _guard(side: Side, of_pods: list[list[PodDisruptionBudget]], pods: int) -> Guard:
    budgets = tuple({id(budget): budget for own in of_pods for budget in own}.values())
    if not budgets:
        return Guard((), pods, pods)
    expected, failures = zip(*(_expected(side, budget) for budget in budgets), strict=True)
    # The API refuses to evict a pod that has more than one budget (pkg/registry/core/pod/storage/eviction.go).
    is_ambiguous, failure = any(own[1:] for own in of_pods), max(failures)
    allowed = 0 if is_ambiguous or failure else min(map(allowed_of, budgets, expected))
    return Guard(budgets, allowed, max(expected), is_ambiguous, failure)


def _expected(side: Side, budget: PodDisruptionBudget) -> tuple[int, str]:
    """How many pods *budget* expects once each workload has its replicas, and why it cannot tell."""
    state, selector = side.state, budget.selector
    owners = side.in_namespace.get(budget.namespace, ())
    whole = {one.full_key: one for one in owners if selector and selector.matches(one.workload.template.labels)}
    replicas = sum(one.replicas for one in whole.values() if one.kind in WITH_REPLICAS)
    if goes_by_scale(budget):
        status, daemons = budget_status(state, budget), [] if state.nodes else _daemon_sets(state, set(whole))
        failure = status.failure or without_scale(state, set(daemons), any_static=False)
        return max(status.expected_pods, replicas), failure
    covered = roots(state)[state.pod_active & np.isin(state.pod_template, covered_templates(state, budget))].tolist()
    keys = (None if row == NO_OWNER else state.owners[row].full_key for row in covered)
    lasting = (key for key in keys if key is None or key[0] not in TO_AN_END)
    return replicas + sum(key is None or key not in whole or key[0] not in WITH_REPLICAS for key in lasting), ""


def _daemon_sets(state: ClusterState, keys: set[Key]) -> list[int]:
    """The rows of the DaemonSets among *keys*, which have pods once there is a node."""
    own = {key for key in keys if key[0] == "DaemonSet"}
    return [row for row, owner in enumerate(state.owners) if owner.full_key in own] if own else []
