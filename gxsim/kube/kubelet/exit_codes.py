"""Exit codes of containers. gxsim gives all containers of a pod the same one."""

from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.columns import EXIT_KILLED, EXIT_TERMINATED
from gxsim.model.k8s.control_plane import PodTiming


def own_exit_code(state: ClusterState, pod: int, configured: PodTiming) -> int:
    """Return the code with which the pod's containers exit on their own in the current attempt."""
    if not configured.exit_codes or (
        configured.exit_indexes and int(state.pod_ordinal[pod]) not in configured.exit_indexes
    ):
        return 0
    return configured.exit_codes[min(int(state.pod_restarts[pod]), len(configured.exit_codes) - 1)]


def stop_exit_code(state: ClusterState, pod: int, configured: PodTiming, *, is_killed: bool) -> int:
    """Return the exit code of containers that the kubelet stops: 0 for servers, and the signal's code for Jobs.

    *is_killed* means that they outlast the grace period. The Model can configure another code.
    """
    owner = int(state.pod_owner[pod])
    if owner == NO_OWNER or state.owners[owner].kind != "Job":
        return configured.stop_exit_code or 0
    if is_killed:
        return EXIT_KILLED
    return EXIT_TERMINATED if configured.stop_exit_code is None else configured.stop_exit_code
