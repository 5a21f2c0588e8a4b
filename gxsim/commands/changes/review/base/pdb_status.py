"""Compute how many evictions the PDBs of a workload allow once all its pods are ready."""

from typing import NamedTuple

import numpy as np

from gxsim.analysis.fixes.remediation.causes import BlockingPdb
from gxsim.analysis.fixes.remediation.drain_remedies import pdb_remedy
from gxsim.analysis.fixes.remediation.overlapping_pdbs import choose_pdb_to_keep, propose_single_pdb
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_narrower_pdb
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.findings import Key, qualified_name
from gxsim.kube.controllers.disruption.pdb import (
    compute_pdb_status,
    covered_templates,
    desired_healthy,
    find_scale_error,
    pdbs_for_labels,
    pdbs_for_pod,
    uses_controller_scale,
)
from gxsim.kube.controllers.operators.pdb_release import is_released_on_cordon
from gxsim.kube.state import NO_OWNER, pod_top_owners
from gxsim.model.k8s.cluster import SCALABLE_KINDS, PodDisruptionBudget
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.units import listed

PDB_KIND = "PodDisruptionBudget"


class PdbCoverage(NamedTuple):
    """The PDBs of a workload, and how many of the *pods* that they cover are *allowed* to be evicted at once.

    It *is_ambiguous* if a pod matches several PDBs. *failure* says why the disruption controller cannot count the pods.
    """

    pdbs: tuple[PodDisruptionBudget, ...]
    allowed: int
    pods: int
    is_ambiguous: bool = False
    failure: str = ""

    @property
    def keys(self) -> list[Key]:
        return [(PDB_KIND, pdb.namespace, pdb.name) for pdb in self.pdbs]

    @property
    def limit_text(self) -> str:
        """The limits of the PDBs as text, such as ``minAvailable 2``."""
        return listed([" ".join(map(str, pdb_limit(pdb))) for pdb in self.pdbs])

    @property
    def block_reason(self) -> str:
        """A sentence on which PDBs allow no eviction, and why."""
        names = listed([pdb.name for pdb in self.pdbs])
        budgets = f"PDBs {names} allow" if self.pdbs[1:] else f"PDB {names} allows"
        if self.is_ambiguous:
            return f"{budgets} no eviction: a pod may have only one PDB"
        if self.failure or not self.pods:
            why = self.failure or "its pods have no controller"
            return f"{budgets} no eviction: {self.limit_text} requires a replica count, but {why}"
        return f"{budgets} no eviction: {self.limit_text} of {self.pods}"


def find_pdb_fix(side: ClusterView, key: Key, coverage: PdbCoverage) -> Proposal | str:
    """Return what lets drains evict the workload *key*. A PDB that an operator may own is never relaxed."""
    names, owner = listed([pdb.name for pdb in coverage.pdbs]), side.workloads.get(key)
    if coverage.is_ambiguous:
        kept = choose_pdb_to_keep(side.state, coverage.pdbs)
        alone = _coverage(side, [[kept]], coverage.pods)
        single = propose_single_pdb(side.state, coverage.pdbs, kept, qualified_name(key))
        if alone.allowed:
            return single
        further = find_pdb_fix(side, key, alone)
        return single.followed_by(further if isinstance(further, Proposal) else Proposal.from_text(further))
    if remedy := _find_operator_remedy(side, key, coverage.pdbs[0]):
        return remedy
    if operator := coverage.pdbs[0].owner:
        return f"Find out what PDB {names} protects; its operator ({operator.kind} {operator.name}) maintains it"
    if owner is None or owner.workload.operator_owner:
        return f"Find out what PDB {names} protects; an operator may own it"
    if narrower := propose_narrower_pdb(side.state, coverage.pdbs[0], owner.workload):
        return narrower
    if coverage.failure or not coverage.pods:
        return f"Limit the selector of PDB {names} to the pods of one Deployment or StatefulSet"
    return side.propose_fix(BlockingPdb(owner.workload, coverage.pdbs[0]))


def _find_operator_remedy(side: ClusterView, key: Key, pdb: PodDisruptionBudget) -> Proposal | None:
    """Return what ``drain`` advises for the pod of *key* that *pdb* holds, if a known operator maintains that."""
    state = side.state
    pods = side.pods.get(key) or [pod for pod, name in enumerate(state.pod_names) if name == key[2]]
    for pod in pods:
        group, node = state.template_of(pod).managed, int(state.pod_node[pod])
        if group and group.maintains(pdb.namespace, pdb.name) and node >= 0 and pdb in pdbs_for_pod(state, pod):
            return pdb_remedy(state, pod, [node], side.placed.case)
    return None


def pdb_limit(pdb: PodDisruptionBudget) -> tuple[str, int | str]:
    """Return the name and value of the PDB's limit, such as ("minAvailable", 2)."""
    if pdb.max_unavailable is None:
        return "minAvailable", pdb.min_available or 0
    return "maxUnavailable", pdb.max_unavailable


def allowed_evictions(pdb: PodDisruptionBudget, pods: int) -> int:
    """Return how many of *pods* ready pods the PDB allows to be evicted at once."""
    return max(0, pods - desired_healthy(pdb, pods))


def workload_pdb_coverage(side: ClusterView, key: Key) -> PdbCoverage:
    """Return the PDB coverage of a workload. One without scheduled pods is evaluated from its template."""
    state, pods, owner = side.state, side.pods.get(key, []), side.workloads.get(key)
    if not pods and owner and owner.replicas:
        return _coverage(side, [pdbs_for_labels(state, key[1], owner.workload.template.labels)], owner.replicas)
    return pod_pdb_coverage(side, pods)


def pod_pdb_coverage(side: ClusterView, pods: list[int]) -> PdbCoverage:
    """Return the PDB coverage of *pods* (row indices). A pod that its operator releases for a drain can be evicted."""
    coverage = _template_coverage(side, pods)
    held = pods if coverage.allowed else [pod for pod in pods if not is_released_on_cordon(side.state, pod)]
    if len(held) < len(pods) and (not held or _template_coverage(side, held).allowed):
        return coverage._replace(allowed=1)
    return coverage


def _template_coverage(side: ClusterView, pods: list[int]) -> PdbCoverage:
    templates = (side.state.templates[row] for row in dict.fromkeys(side.state.pod_template[pods].tolist()))
    return _coverage(
        side, [pdbs_for_labels(side.state, template.namespace, template.labels) for template in templates], len(pods)
    )


def strictest_pdb(side: ClusterView, coverage: PdbCoverage) -> PdbCoverage:
    """Reduce *coverage* to its one PDB that allows the fewest evictions."""
    alone = (_coverage(side, [[pdb]], coverage.pods) for pdb in coverage.pdbs)
    return min(alone, key=lambda single: single.allowed) if coverage.pdbs[1:] else coverage


def _coverage(side: ClusterView, pdbs_by_template: list[list[PodDisruptionBudget]], pods: int) -> PdbCoverage:
    """Work out how many evictions the PDBs allow for a group of pods.

    *pdbs_by_template* lists the PDBs that match each of their templates. *pods* is their count, all of which may be
    evicted if there is no PDB.
    """
    pdbs = tuple({id(pdb): pdb for matching in pdbs_by_template for pdb in matching}.values())
    if not pdbs:
        return PdbCoverage((), pods, pods)
    expected, failures = zip(*(_expected_pods(side, pdb) for pdb in pdbs), strict=True)
    # The API refuses to evict a pod that has more than one budget (pkg/registry/core/pod/storage/eviction.go).
    is_ambiguous, failure = any(matching[1:] for matching in pdbs_by_template), max(failures)
    allowed = 0 if is_ambiguous or failure else min(map(allowed_evictions, pdbs, expected, strict=True))
    return PdbCoverage(pdbs, allowed, max(expected), is_ambiguous, failure)


def _expected_pods(side: ClusterView, pdb: PodDisruptionBudget) -> tuple[int, str]:
    """Return the PDB's ``expectedPods`` once all workloads are at full size, and the error in counting them, if any."""
    state, selector = side.state, pdb.selector
    owners = side.workloads_by_namespace.get(pdb.namespace, ())
    selected = {
        owner.full_key: owner for owner in owners if selector and selector.matches(owner.workload.template.labels)
    }
    replicas = sum(owner.replicas for owner in selected.values() if owner.kind in SCALABLE_KINDS)
    if uses_controller_scale(pdb):
        status = compute_pdb_status(state, pdb)
        # Without nodes, a DaemonSet has no pods yet. It gets them with the first node.
        daemons = {side.owner_rows[key] for key in selected if key[0] == "DaemonSet" and not state.nodes}
        failure = status.failure or find_scale_error(state, daemons, any_static=False)
        return max(status.expected_pods, replicas), failure
    covered = pod_top_owners(state)[
        state.pod_active & np.isin(state.pod_template, covered_templates(state, pdb))
    ].tolist()
    keys = (None if row == NO_OWNER else state.owners[row].full_key for row in covered)
    long_running = (key for key in keys if key is None or key[0] not in BATCH_KINDS)
    return replicas + sum(
        key is None or key not in selected or key[0] not in SCALABLE_KINDS for key in long_running
    ), ""
