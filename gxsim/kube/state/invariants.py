"""Check the invariants of a ClusterState during a run, at a constant cost per step."""

from operator import attrgetter

from gxsim.kube.state.cluster_state import ClusterState

CHECKED = attrgetter(  # All columns that ``ClusterState.check`` reads.
    *"pod_exists pod_node pod_phase pod_template pod_ready pod_running pod_stalled node_down node_kubelet_down".split(),
    *"requested scored_requested template_requests template_scored".split(),
)
PODS_PER_STEP = 32  # Each simulation step pays for checking this many pods.


class Checker:
    """Repeatedly checks the invariants of one state, skipping the check if its columns have not changed."""

    def __init__(self, state: ClusterState):
        self._state = state
        self._agreed: list[bytes] = []
        self._steps = 0  # Steps since the last check.

    def step(self) -> None:
        """Count a simulation step, and run a check every ``pods // PODS_PER_STEP`` steps."""
        self._steps += 1
        if self._steps >= len(self._state.pod_names) // PODS_PER_STEP:
            self.check()

    def check(self) -> None:
        """Raise InvariantError if the columns are inconsistent."""
        columns, self._steps = [column.tobytes() for column in CHECKED(self._state)], 0
        if columns != self._agreed:
            self._state.check()
            self._agreed = columns
