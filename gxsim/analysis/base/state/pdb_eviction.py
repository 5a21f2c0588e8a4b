"""Predict whether a PodDisruptionBudget (PDB) blocks an eviction, without running the simulation."""

from gxsim.kube.controllers.disruption.eviction import check_eviction
from gxsim.kube.controllers.disruption.pdb import PDBStatuses, compute_pdb_status, pdbs_for_pod
from gxsim.kube.controllers.operators.copy_eviction import plan_copy_eviction
from gxsim.kube.controllers.operators.pdb_release import is_released_on_cordon
from gxsim.kube.state import ClusterState
from gxsim.kube.state.operators import is_operator_running
from gxsim.kube.state.roles import current_leader
from gxsim.model.k8s.operator_profile import AFTER_DETACH
from gxsim.simulation.reasons import Reason, ReasonCode


def eviction_blocker(state: ClusterState, pod: int) -> Reason | None:
    """Return why the pod cannot be evicted when its node is drained now, or None if it can.

    The detail ``pdbs`` holds the PDBs that select the pod. ``rescheduling_blocker`` tells what follows an eviction.
    """
    rejection = check_eviction(state, pod, state.records.get_or_create(PDBStatuses))
    if rejection is None or is_released_on_cordon(state, pod):
        return None
    if len(rejection.pdbs) > 1:
        return Reason(ReasonCode.MULTIPLE_PDBS, details={"pdbs": rejection.pdbs})
    return Reason(ReasonCode.PDB_EXHAUSTED, rejection.pdbs[0].name, {"pdbs": rejection.pdbs})


def explain_pdb(state: ClusterState, pod: int) -> Reason:
    """Return the setting or the operator's rule by which a PDB blocks the eviction of *pod* in *state*."""
    pdbs = pdbs_for_pod(state, pod)
    if len(pdbs) != 1:
        return Reason(ReasonCode.MULTIPLE_PDBS, details={"pdbs": tuple(pdbs)})
    pdb, group = pdbs[0], state.template_of(pod).managed
    status = compute_pdb_status(state, pdb)
    if group and group.maintains(pdb.namespace, pdb.name):
        title, release = group.profile.title, group.component.pdbs and group.component.pdbs.release
        eviction = plan_copy_eviction(state, pod)
        if eviction.pvcs:
            code = ReasonCode.COPY_CANNOT_MOVE if eviction.lacks_disk else ReasonCode.HOLDS_LAST_COPY
            place = f"on {state.nodes[state.pod_node[pod]].name}"
            return Reason(code, details={"pvcs": eviction.pvcs, "operator": title, "place": place})
        is_primary = group.component.role is not None and pod == current_leader(state, group)
        if (is_primary or release) and not is_operator_running(state, group):
            return Reason(ReasonCode.PDB_AWAITS_OPERATOR, title)
        if is_primary:
            return Reason(ReasonCode.PDB_AWAITS_SWITCHOVER, title)
        if release == AFTER_DETACH:
            return Reason(ReasonCode.PDB_AWAITS_DETACH, title)
    if status.failure:
        return Reason(ReasonCode.PDB_FAILS_TO_SYNC, pdb.name, {"message": status.failure})
    setting = f"maxUnavailable {pdb.max_unavailable}"
    if pdb.max_unavailable is None:
        setting = f"minAvailable {pdb.min_available}"
    details = {"setting": setting, "healthy": status.current_healthy, "expected": status.expected_pods}
    if pdb.max_unavailable in (0, "0%") or pdb.min_available == "100%":
        return Reason(ReasonCode.PDB_ALLOWS_NOTHING, pdb.name, details)
    lacks_pods = status.current_healthy < status.expected_pods
    return Reason(ReasonCode.PDB_LACKS_READY_PODS if lacks_pods else ReasonCode.PDB_NEEDS_ALL_PODS, pdb.name, details)
