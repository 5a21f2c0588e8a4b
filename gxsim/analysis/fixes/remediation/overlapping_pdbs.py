"""Leave a pod under one PDB, without taking the protection of any other pod. Start with ``propose_single_pdb``."""

import json
from collections.abc import Sequence
from functools import reduce

from gxsim.analysis.fixes.remediation.changes import PDB, set_field
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import check_edit
from gxsim.kube.controllers.disruption.pdb import compute_pdb_status, pdbs_for_labels
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.units import listed


def choose_pdb_to_keep(state: ClusterState, pdbs: Sequence[PodDisruptionBudget]) -> PodDisruptionBudget:
    """Choose among overlapping *pdbs*: an operator's, the most specific, or else the strictest that lets a pod go."""

    def rank(pdb: PodDisruptionBudget) -> tuple[bool, int, bool, int, str]:
        allowed = compute_pdb_status(state, pdb).disruptions_allowed
        return not check_edit(pdb), len(_list_protected(state, pdb)), not allowed, allowed, pdb.name

    return min(pdbs, key=rank)


def propose_single_pdb(
    state: ClusterState, pdbs: Sequence[PodDisruptionBudget], kept: PodDisruptionBudget, name: str
) -> Proposal:
    """Return the steps after which, of the *pdbs* of the workload *name*, only *kept* selects its pods."""
    steps = []
    for pdb in pdbs:
        if pdb == kept:
            continue
        ref, details = ObjectRef(PDB, pdb.namespace, pdb.name), {"pdb": pdb.name, "kept": kept.name}
        others = [owner for owner in _list_protected(state, pdb) if not _selects(state, kept, owner)]
        if not others:
            steps.append(Proposal(Remedy.DELETE_PDB, name, details, subject=ref))
            continue
        details["others"] = listed([owner.key for owner in others], 2)
        if check_edit(pdb) or (label := _find_separating_label(state, pdb, others)) is None:
            steps.append(Proposal(Remedy.SEPARATE_PDB, name, details, subject=ref))
            continue
        key, value = label
        edit = set_field(ref, f"spec.selector.matchLabels[{key}]", json.dumps(value))
        details["label"] = f"{key}={value}"
        steps.append(Proposal(Remedy.LABEL_FOR_PDB, name, details, edits=(edit,), subject=ref))
    return reduce(Proposal.followed_by, steps)


def _list_protected(state: ClusterState, pdb: PodDisruptionBudget) -> list[Owner]:
    """Return the long-running workloads whose pods *pdb* selects."""
    return [
        owner
        for owner in state.owners
        if owner.parent == NO_OWNER and not owner.deleted and owner.kind not in BATCH_KINDS
        if _selects(state, pdb, owner)
    ]


def _selects(state: ClusterState, pdb: PodDisruptionBudget, owner: Owner) -> bool:
    return owner.namespace == pdb.namespace and pdb in pdbs_for_labels(state, owner.namespace, owner.template.labels)


def _find_separating_label(
    state: ClusterState, pdb: PodDisruptionBudget, wanted: Sequence[Owner]
) -> tuple[str, str] | None:
    """Return a label that the pods of all *wanted* workloads have, and no others of *pdb*, if there is one."""
    keys = {owner.full_key for owner in wanted}
    unwanted = [owner for owner in _list_protected(state, pdb) if owner.full_key not in keys]
    # Only the labels in a selector are sure to outlast the next release.
    selector = wanted[0].workload.selector
    for key in sorted(rule.key for rule in (selector.requirements if selector else ())):
        value = wanted[0].template.labels.get(key)
        is_shared = all(owner.template.labels.get(key) == value for owner in wanted)
        if value and is_shared and all(owner.template.labels.get(key) != value for owner in unwanted):
            return key, value
    return None
