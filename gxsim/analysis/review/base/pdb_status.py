"""Compute how many evictions the PDBs of a workload allow once all its pods are ready."""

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
    """The PDBs of a workload, and how many of the *pods* that they cover are *allowed* to be evicted at once.

    It *is_ambiguous* if a pod matches several PDBs. *failure* says why the disruption controller cannot count the pods.
    """

    budgets: tuple[PodDisruptionBudget, ...]
    allowed: int
    pods: int
    is_ambiguous: bool = False
    failure: str = ""

    @property
    def keys(self) -> list[Key]:
        return [(BUDGET, pdb.namespace, pdb.name) for pdb in self.budgets]

    @property
    def written(self) -> str:
        """The limits of the PDBs as text, such as ``minAvailable 2``."""
        return listed([" ".join(map(str, bound_of(pdb))) for pdb in self.budgets])

    @property
    def fix(self) -> str:
        """The remediation that lets drains proceed."""
        names = listed([pdb.name for pdb in self.budgets])
        if self.is_ambiguous:
            return f"Change PDBs {names} so that each pod matches only one"
        if self.failure or not self.pods:
            return f"Limit the selector of PDB {names} to the pods of one Deployment or StatefulSet"
        return f"Relax PDB {names}, or run more ready replicas than it requires"

    @property
    def refusal(self) -> str:
        """A sentence on which PDBs allow no eviction, and why."""
        names = listed([pdb.name for pdb in self.budgets])
        budgets = f"PDBs {names} allow" if self.budgets[1:] else f"PDB {names} allows"
        if self.is_ambiguous:
            return f"{budgets} no eviction: a pod may have only one PDB"
        if self.failure or not self.pods:
            why = self.failure or "its pods have no controller"
            return f"{budgets} no eviction: {self.written} requires a replica count, but {why}"
        return f"{budgets} no eviction: {self.written} of {self.pods}"


def bound_of(pdb: PodDisruptionBudget) -> tuple[str, int | str]:
    """Return the name and value of the PDB's limit, such as ("minAvailable", 2)."""
    if pdb.max_unavailable is None:
        return "minAvailable", pdb.min_available or 0
    return "maxUnavailable", pdb.max_unavailable


def allowed_of(pdb: PodDisruptionBudget, pods: int) -> int:
    """Return how many of *pods* ready pods the PDB allows to be evicted at once."""
    return max(0, pods - desired_healthy(pdb, pods))


def guard_of(side: Side, key: Key) -> Guard:
    """Return the PDB coverage of a workload. One without scheduled pods is evaluated from its template."""
    state, pods, owner = side.state, side.pods.get(key, []), side.workloads.get(key)
    if not pods and owner and owner.replicas:
        return _guard(side, [selecting(state, key[1], owner.workload.template.labels)], owner.replicas)
    return guard_of_pods(side, pods)


def guard_of_pods(side: Side, pods: list[int]) -> Guard:
    """Return the PDB coverage of *pods* (row indices)."""
    templates = (side.state.templates[row] for row in dict.fromkeys(side.state.pod_template[pods].tolist()))
    return _guard(
        side, [selecting(side.state, template.namespace, template.labels) for template in templates], len(pods)
    )


def strictest(side: Side, coverage: Guard) -> Guard:
    """Reduce *coverage* to its one PDB that allows the fewest evictions."""
    alone = (_guard(side, [[pdb]], coverage.pods) for pdb in coverage.budgets)
    return min(alone, key=lambda single: single.allowed) if coverage.budgets[1:] else coverage


def _guard(side: Side, pdbs_by_template: list[list[PodDisruptionBudget]], pods: int) -> Guard:
    """Build the coverage of so many *pods* from the PDBs that match each of their templates."""
    pdbs = tuple({id(pdb): pdb for matching in pdbs_by_template for pdb in matching}.values())
    if not pdbs:
        return Guard((), pods, pods)
    expected, failures = zip(*(_expected(side, pdb) for pdb in pdbs), strict=True)
    # The API refuses to evict a pod that has more than one budget (pkg/registry/core/pod/storage/eviction.go).
    is_ambiguous, failure = any(matching[1:] for matching in pdbs_by_template), max(failures)
    allowed = 0 if is_ambiguous or failure else min(map(allowed_of, pdbs, expected))
    return Guard(pdbs, allowed, max(expected), is_ambiguous, failure)


def _expected(side: Side, pdb: PodDisruptionBudget) -> tuple[int, str]:
    """Return how many pods the PDB expects once all workloads are at full size, and why it cannot count them."""
    state, selector = side.state, pdb.selector
    owners = side.in_namespace.get(pdb.namespace, ())
    selected = {
        owner.full_key: owner for owner in owners if selector and selector.matches(owner.workload.template.labels)
    }
    replicas = sum(owner.replicas for owner in selected.values() if owner.kind in WITH_REPLICAS)
    if goes_by_scale(pdb):
        status, daemons = budget_status(state, pdb), [] if state.nodes else _daemon_sets(state, set(selected))
        failure = status.failure or without_scale(state, set(daemons), any_static=False)
        return max(status.expected_pods, replicas), failure
    covered = roots(state)[state.pod_active & np.isin(state.pod_template, covered_templates(state, pdb))].tolist()
    keys = (None if row == NO_OWNER else state.owners[row].full_key for row in covered)
    long_running = (key for key in keys if key is None or key[0] not in TO_AN_END)
    return replicas + sum(key is None or key not in selected or key[0] not in WITH_REPLICAS for key in long_running), ""


def _daemon_sets(state: ClusterState, keys: set[Key]) -> list[int]:
    """Return the row indices of the DaemonSets among *keys*. They have pods as soon as there is a node."""
    daemon_set_keys = {key for key in keys if key[0] == "DaemonSet"}
    return (
        [row for row, owner in enumerate(state.owners) if owner.full_key in daemon_set_keys] if daemon_set_keys else []
    )
