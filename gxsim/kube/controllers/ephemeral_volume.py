"""The ephemeral volume controller, which retries the creation of rejected PVCs."""

import math

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.volume.ephemeral_claims import AwaitedClaims
from gxsim.kube.state import ClusterState


class EphemeralVolume:
    """Creates a rejected PVC as soon as admission allows it. The real controller's back-off is not modeled."""

    def __init__(self, admission: Admission, awaited: AwaitedClaims):
        self.admission, self.awaited = admission, awaited

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Retry creating the rejected PVCs of the waiting pods, and return True if any was created."""
        if not self.awaited.pods:
            return False
        revision = state.storage.revision
        waiting = (pod for pod in self.awaited.pods if state.pod_exists[pod] and not state.pod_terminating[pod])
        self.awaited.pods = [pod for pod in waiting if self.admission.create_missing_claims(state, pod, now)]
        return state.storage.revision != revision

    def due(self, state: ClusterState, now: float) -> float:
        return math.inf
