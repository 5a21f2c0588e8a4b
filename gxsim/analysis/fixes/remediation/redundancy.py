"""Choose between a second replica and a spread constraint when a failure leaves too few pods.

``propose`` takes the first safe choice.
"""

from gxsim.analysis.fixes.remediation.causes import TooFewPods
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, Shorthand, Shorthands, target_of
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.datastores.resolution import index_declared_stores
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner
from gxsim.kube.state.volume_nodes import pinning_volumes
from gxsim.model.k8s.cluster import Workload
from gxsim.model.spec.model import Model


def list_redundancy_fixes(cause: TooFewPods, workload: Workload, state: ClusterState) -> list[Shorthands]:
    """List the fixes of *workload* that may end *cause*, which must have no obstacle. Some may be unsafe.

    A second replica comes first together with a spread constraint, so that the result does not rest on the scheduler's
    ties. There is no spread constraint if the failure spares all pods.
    """
    target = target_of(workload)
    spread = Shorthand(Remedy.ZONE_SPREAD if cause.is_zonal else Remedy.SPREAD, target)
    if _lacks_second_replica(cause, workload, state):
        replica = Shorthand(Remedy.REPLICA, target)
        return [(replica, spread), (replica,)] if cause.failed else [(replica,)]
    # A constraint separates only the pods of its own workload, and gains nothing if clients reach just one of them.
    can_spread = workload.replicas > 1 and len(cause.pods) > 1
    return [(spread,)] if can_spread and cause.failed else []


def find_redundancy_obstacle(
    cause: TooFewPods, workload: Workload, state: ClusterState, model: Model
) -> Objection | None:
    """Return why neither a replica nor a spread constraint of *workload* would end *cause*, even if both were safe."""
    store = index_declared_stores(state, model).get((workload.namespace, workload.name))
    if store and store.pods_with_data:  # its other pods lack the data, wherever they run
        return Objection(ObjectionCode.LOCAL_DATA)
    if _lacks_second_replica(cause, workload, state):
        return None
    if sum(bool(pinning_volumes(state, pod)) for pod in cause.failed) > 1:
        return Objection(ObjectionCode.VOLUMES_TOGETHER)
    if workload.replicas < 2 and len(cause.failed) > 1:  # each member of this quorum is a workload of its own
        return Objection(ObjectionCode.MEMBERS_TOGETHER)
    return None


def adds_replica(fixes: Shorthands) -> bool:
    """Return True if one of *fixes* is a second replica."""
    return any(fix.kind == Remedy.REPLICA for fix in fixes)


def is_scaled_to_one(cause: TooFewPods, workload: Workload, state: ClusterState) -> bool:
    """Return True if an HPA has scaled *workload* down to the only pod of *cause*."""
    if len(cause.pods) != 1 or not state.cluster.find_hpas(workload):
        return False
    row = pod_top_owner(state, cause.pods[0])
    return row != NO_OWNER and state.owners[row].replicas < 2


def _lacks_second_replica(cause: TooFewPods, workload: Workload, state: ClusterState) -> bool:
    if cause.is_quorum:  # a copy of a member is no further member
        return False
    return workload.replicas < 2 or is_scaled_to_one(cause, workload, state)
