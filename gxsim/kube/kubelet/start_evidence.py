"""Decide whether the input shows how long the application in a pod takes to start.

The simulation counts an unknown start time as zero. Whatever promises a recovery time has to ask here first.
"""

from enum import Enum, auto

from gxsim.kube.demand.containers import is_sidecar
from gxsim.kube.kubelet.pod_timing import ObservedStartups, PodLifecycles
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import PodTemplate

ASSUMED_START_S = 60.0  # assumed: an application whose start time is unknown listens within this time


class StartEvidence(Enum):
    """The source of a start time, or the reason why there is none."""

    CONFIGURED = auto()  # in the Model's podTimings
    OBSERVED = auto()  # a probed pod of the snapshot shows it
    UNMEASURED = auto()  # a probe keeps requests away from a starting pod, but no pod shows for how long
    UNPROBED = auto()  # the pod is Ready, and gets requests, as soon as its containers run

    @property
    def is_known(self) -> bool:
        return self in (StartEvidence.CONFIGURED, StartEvidence.OBSERVED)


def find_start_evidence(
    state: ClusterState, timings: PodLifecycles, owner: int, template: PodTemplate
) -> StartEvidence:
    """Return what is known about the start time of the pods of *template*, whose top-level *owner* is a row."""
    if is_unprobed(timings, template):
        return StartEvidence.UNPROBED
    if timings.has_ready_time(template):
        return StartEvidence.CONFIGURED
    return StartEvidence.OBSERVED if is_start_observed(state, owner) else StartEvidence.UNMEASURED


def is_unprobed(timings: PodLifecycles, template: PodTemplate) -> bool:
    """Return True if neither a probe nor the Model says when pods of *template* respond."""
    return not (timings.has_ready_time(template) or has_start_probe(template))


def is_start_observed(state: ClusterState, owner: int) -> bool:
    """Return True if a pod of the top-level *owner* shows a plausible start time, which a probe has measured."""
    observed = state.records.get_or_create(ObservedStartups).by_owner.get(owner)
    if observed is None or observed.shown_s is None or observed.template is None:
        return False
    return has_start_probe(observed.template)


def has_start_probe(template: PodTemplate) -> bool:
    """Return True if pods of *template* become Ready only once their application responds.

    The probe of a proxy or an exporter says nothing about the application. An operator adds its own probes, and a
    readiness gate waits for a load balancer's health check.
    """
    if template.managed or (template.manifest.get("spec") or {}).get("readinessGates"):
        return True
    applications = [spec for spec in template.containers if not is_sidecar(spec)] or template.containers
    return any(container.readiness_probe or container.startup_probe for container in applications)
