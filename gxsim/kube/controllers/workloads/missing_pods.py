"""Build the pods that a controller would create next, for any workload kind."""

from collections.abc import Callable, Iterator, Sequence

from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.workloads.daemon_set import missing_daemons, new_daemon
from gxsim.kube.controllers.workloads.job import missing_job_pods
from gxsim.kube.controllers.workloads.replica_set import missing_replicas, new_replica
from gxsim.kube.controllers.workloads.stateful_set import missing_ordinals, new_stateful_set_pod
from gxsim.kube.state import ClusterState

MISSING: dict[str, Callable[[ClusterState, int, Sequence[int]], Iterator[NewPod]]] = {
    "ReplicaSet": missing_replicas,
    "StatefulSet": missing_ordinals,
    "DaemonSet": missing_daemons,
    "Job": missing_job_pods,
}


def missing_pods(state: ClusterState, owner: int, pods: Sequence[int] = ()) -> Iterator[NewPod]:
    """Yield the pods that *owner* would create, given its existing *pods*.

    Deployments and CronJobs yield nothing because they create other owners. Create each pod before taking the next,
    since its name depends on the earlier ones.
    """
    missing = MISSING.get(state.owners[owner].kind)
    return missing(state, owner, pods) if missing else iter(())


def next_pod(state: ClusterState, owner: int, ordinal: int = -1, pods: Sequence[int] = ()) -> NewPod:
    """Build the pod that *owner* would create for *ordinal*, whether or not it is missing.

    *pods* are its existing pods.
    """
    kind = state.owners[owner].kind
    if kind == "StatefulSet":
        return new_stateful_set_pod(state, owner, ordinal, pods)
    return new_daemon(state, owner, ordinal) if kind == "DaemonSet" else new_replica(state, owner)
