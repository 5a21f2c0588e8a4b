"""The EndpointSlice controller, which publishes pod readiness to Services (pkg/controller/endpointslice)."""

import math
from dataclasses import dataclass
from typing import ClassVar

from gxsim.kube.controllers.common.informer import LogCursor
from gxsim.kube.state import (
    ENDPOINT_NOT_READY,
    ENDPOINT_READY,
    ENDPOINT_SERVING,
    ENDPOINT_TERMINATING,
    NO_ENDPOINT,
    PHASE_PENDING,
    PHASE_RUNNING,
    ClusterState,
)
from gxsim.kube.state.applied_objects import AppliedObjects
from gxsim.kube.state.records import CONTROLLERS
from gxsim.kube.state.selection import service_index


@dataclass(slots=True)
class PublishedPods(LogCursor):
    """State record of the controller's position in the pod change log."""

    process: ClassVar[str] = CONTROLLERS


class EndpointSlice:
    """Publishes the readiness of each pod behind a Service, except for finished pods and pods without an IP."""

    def __init__(self, state: ClusterState) -> None:
        self._pods = state.records.get_or_create(PublishedPods)
        self._applied = state.records.get_or_create(AppliedObjects)

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Publish the endpoint state of the changed pods, or of all pods after a Service changed.

        Always return False, because no other controller reacts to endpoints.
        """
        for change in self._applied.services:
            if math.isinf(change.seen_s):
                change.seen_s, self._pods.seen = now, 0  # Revisit all pods.
        for pod in self._pods.read_new(state.touched):
            endpoint = _endpoint(state, pod)
            if endpoint != state.pod_endpoint[pod] and self._is_behind_service(state, int(state.pod_template[pod])):
                state.publish(pod, endpoint)
        return False

    def due(self, state: ClusterState, now: float) -> float:
        return math.inf

    def _is_behind_service(self, state: ClusterState, template: int) -> bool:
        """Return True if any Service routes, or has routed during the run, to the pods of the *template* row."""
        if (group := state.templates[template].managed) and (group.component.role or group.component.internal):
            return True  # A Service may route to them in another role, or when a standby takes over.
        earlier = (change.before for change in self._applied.services if change.before)
        is_reached = bool(service_index(state).services_by_template[template])
        return is_reached or any(service.reaches(state.templates[template]) for service in earlier)


def _endpoint(state: ClusterState, pod: int) -> int:
    """Return the pod's endpoint state. It is serving if the pod is Ready, and ready if it is also not terminating."""
    phase = state.pod_phase[pod]
    if not state.pod_exists[pod] or phase > PHASE_RUNNING or (phase == PHASE_PENDING and not _has_ip(state, pod)):
        return NO_ENDPOINT
    ready = bool(state.pod_ready[pod])
    if state.pod_terminating[pod]:
        return ENDPOINT_SERVING if ready else ENDPOINT_TERMINATING
    return ENDPOINT_READY if ready else ENDPOINT_NOT_READY


def _has_ip(state: ClusterState, pod: int) -> bool:
    """Return True if the input shows *pod* with an IP, as a Pending pod has while its init containers run."""
    pods = state.cluster.pods
    return pod < len(pods) and bool(pods[pod].ips) and not pods[pod].placed
